//! Publish and subscribe: a message goes to whoever listens at that moment, at any node, at most once.
//!
//! Nothing of it is in a log. A message is pushed to the listeners here and sent once to every other node: what is lost
//! on its way, or published while two nodes do not hear each other, is not sent again. Messages of one connection
//! keep their order, at each listener.

use super::{Conn, Gateway, Muted};
use crate::api::{ConnId, Event, Output};
use crate::message::Content;
use crate::state::Node;
use alloc::collections::{BTreeMap, BTreeSet};
use data::Spec;
use protocol::Effects;
use stdx::{Bytes, Mutant, NodeId};
use wire::resp::{Args, Reply, Version};

/// A listener that has so many bytes to read is closed, as by Redis' usual limit.
const SLOW_BYTES: usize = 32 << 20;

/// What one connection listens to has no more bytes than this: some two million channels.
const LISTENS_BYTES: usize = 128 << 20;

/// What a channel or pattern counts for.
fn weight(name: &[u8]) -> usize {
    const EACH: usize = 32;
    EACH + name.len()
}

/// What one listens to.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Kind {
    /// A channel.
    Channel,
    /// Channels by a pattern.
    Pattern,
    /// A sharded channel: its name means another one than the same name without.
    Shard,
}

impl Kind {
    /// By the name of the command.
    fn of(spec: &Spec) -> Kind {
        match spec.name {
            "psubscribe" | "punsubscribe" => Kind::Pattern,
            "ssubscribe" | "sunsubscribe" | "spublish" => Kind::Shard,
            _ => Kind::Channel,
        }
    }

    fn of_channel(sharded: bool) -> Kind {
        if sharded { Kind::Shard } else { Kind::Channel }
    }
}

/// Who listens to what at this node.
#[derive(Clone, Debug, Default)]
pub(crate) struct Listeners(BTreeMap<(Kind, Bytes), BTreeSet<ConnId>>);

impl Listeners {
    /// All channels, or patterns, of a kind.
    fn all(&self, kind: Kind) -> impl Iterator<Item = (&Bytes, &BTreeSet<ConnId>)> {
        let from = (kind, Bytes::default());
        let all = self.0.range(from..).take_while(move |((one, _), _)| *one == kind);
        all.map(|((_, name), conns)| (name, conns))
    }

    fn remove(&mut self, of: &(Kind, Bytes), id: ConnId) {
        if let Some(conns) = self.0.get_mut(of) {
            conns.remove(&id);
            if conns.is_empty() {
                self.0.remove(of);
            }
        }
    }
}

impl Conn {
    /// Says something that answers no command.
    pub(super) fn push(&mut self, items: &[Reply]) {
        wire::resp::push(items, self.version, &mut self.out);
    }

    /// What the answers to SUBSCRIBE and its kind count: patterns and channels together.
    fn listens_to(&self, kind: Kind) -> usize {
        match kind {
            Kind::Shard => self.count(kind),
            Kind::Channel | Kind::Pattern => self.count(Kind::Channel) + self.count(Kind::Pattern),
        }
    }

    /// What it listens to, and whether as a pattern.
    pub(super) fn hears(&self) -> impl Iterator<Item = (&[u8], bool)> {
        let all = self.listens.iter();
        all.flat_map(|(kind, names)| names.iter().map(|name| (&name[..], *kind == Kind::Pattern)))
    }

    /// How many channels of a kind it listens to.
    pub(super) fn count(&self, kind: Kind) -> usize {
        self.listens.get(&kind).map_or(0, BTreeSet::len)
    }

    /// Refuses all of these names unless it may listen to all.
    fn has_room_for(&self, kind: Kind, names: &[Bytes]) -> Result<(), Reply> {
        let is_new = |name: &&Bytes| self.listens.get(&kind).is_none_or(|it| !it.contains(*name));
        let more: usize = names.iter().filter(is_new).map(|name| weight(name)).sum();
        if self.listens_bytes + more <= LISTENS_BYTES {
            return Ok(());
        }
        Err(Reply::err(format!(
            "ERR the subscriptions of one connection would have more than {LISTENS_BYTES} bytes: use another"
        )))
    }

    /// Whether it listens and could not tell messages from replies: it may do little else then.
    pub(super) fn is_confined(&self) -> bool {
        self.version == Version::Resp2 && self.listens.values().any(|names| !names.is_empty())
    }

    /// Refuses a command that is not for a client which listens.
    pub(super) fn only_listens(&self, spec: &Spec, args: &Args) -> Result<(), Reply> {
        let allowed = !self.is_confined()
            || ["ping", "quit", "reset"].contains(&spec.name)
            || spec.name.ends_with("subscribe");
        if allowed {
            return Ok(());
        }
        let mut name = spec.name.to_string();
        if let Some(sub) = args.try_get(1).filter(|_| is_container(spec)) {
            name = format!("{name}|{}", String::from_utf8_lossy(sub).to_lowercase());
        }
        let text = format!(
            "Can't execute '{name}': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed in \
             this context"
        );
        Err(Reply::err(match spec.name {
            "exec" => format!("EXECABORT Transaction discarded because of: {text}"),
            _ => format!("ERR {text}"),
        }))
    }
}

fn is_container(spec: &Spec) -> bool {
    ["client", "config", "command", "cluster", "pubsub", "keyspace", "atoll"].contains(&spec.name)
}

impl Gateway {
    /// Tells a connection what it has not asked for. One step may have any amount to tell, so who is found too slow
    /// hears no more from that moment. That leaves no gap: the only way out of `lagging` is to be closed.
    pub(super) fn notify(&mut self, id: ConnId, say: impl FnOnce(&mut Conn)) {
        let Some(conn) = self.conns.get_mut(&id) else { return };
        if self.lagging.contains(&id) {
            return;
        }
        say(conn);
        if !core::mem::replace(&mut conn.is_notified, true) {
            self.ready.push_back(id);
        }
        if conn.given + conn.out.len() > SLOW_BYTES {
            self.lagging.insert(id);
        }
    }

    /// Tells the listeners at this node, and answers how many there are.
    pub(super) fn deliver(&mut self, kind: Kind, channel: &Bytes, message: &Bytes) -> usize {
        self.fan_out.begin();
        let listeners = core::mem::take(&mut self.listeners);
        let mut count = 0;
        let mut tell = |to: &BTreeSet<ConnId>, items: &[Reply]| {
            count += to.len();
            self.tell_each(to, items);
        };
        let bulk = |bytes: &Bytes| Reply::Bulk(bytes.clone());
        if let Some(to) = listeners.0.get(&(kind, channel.clone())) {
            let word = if kind == Kind::Shard { "smessage" } else { "message" };
            tell(to, &[Reply::bulk(word), bulk(channel), bulk(message)]);
        }
        let patterns = listeners.all(Kind::Pattern).filter(|_| kind == Kind::Channel);
        for (pattern, to) in patterns.filter(|(pattern, _)| data::glob(pattern, channel)) {
            tell(to, &[Reply::bulk("pmessage"), bulk(pattern), bulk(channel), bulk(message)]);
        }
        self.listeners = listeners;
        count
    }

    /// A connection listens to nothing any more, and watches nobody.
    pub(super) fn unlisten(&mut self, id: ConnId) {
        self.monitors.remove(&id);
        let Some(conn) = self.conns.get_mut(&id) else { return };
        conn.listens_bytes = 0;
        for (kind, names) in core::mem::take(&mut conn.listens) {
            for name in names {
                self.listeners.remove(&(kind, name), id);
            }
        }
    }
}

impl Node {
    /// SUBSCRIBE, PSUBSCRIBE, SSUBSCRIBE and their opposites: an answer for each channel.
    pub(crate) fn subscribe(&mut self, id: ConnId, spec: &Spec, args: &Args) -> Result<(), Reply> {
        let kind = Kind::of(spec);
        let Gateway { conns, listeners, .. } = &mut self.gateway;
        let conn = conns.get_mut(&id).expect("a connection that is served is open");
        let ends = spec.name.contains("unsubscribe");
        let mut names: Vec<Bytes> = args.iter().skip(1).map(Bytes::from).collect();
        if !ends {
            conn.has_room_for(kind, &names)?;
        }
        if names.is_empty() {
            names.extend(conn.listens.get(&kind).into_iter().flatten().cloned());
        }
        if names.is_empty() {
            let count = Reply::int(conn.listens_to(kind));
            conn.push(&[Reply::bulk(spec.name), Reply::Null, count]);
        }
        for name in names {
            let (of, mine) = ((kind, name.clone()), conn.listens.entry(kind).or_default());
            if ends {
                conn.listens_bytes -= usize::from(mine.remove(&name)) * weight(&name);
                listeners.remove(&of, id);
            } else {
                conn.listens_bytes += usize::from(mine.insert(name.clone())) * weight(&name);
                listeners.0.entry(of).or_default().insert(id);
            }
            let count = Reply::int(conn.listens_to(kind));
            conn.push(&[Reply::bulk(spec.name), Reply::Bulk(name), count]);
        }
        conn.answered += 1;
        if conn.muted == Muted::This {
            conn.muted = Muted::No;
        }
        Ok(())
    }

    /// PUBLISH and SPUBLISH: tells every listener of the cluster; answers how many there are at this node.
    pub(crate) fn publish(&mut self, spec: &Spec, args: &Args, out: &mut Effects<Node>) -> Reply {
        let sharded = Kind::of(spec) == Kind::Shard;
        let (channel, message) = (Bytes::from(args.get(1)), Bytes::from(args.get(2)));
        let count = self.tell_all(sharded, &channel, &message, out);
        self.gateway.fan_out.charge();
        Reply::int(count)
    }

    /// Tells every listener of the cluster; how many there are at this node.
    pub(crate) fn tell_all(
        &mut self,
        sharded: bool,
        channel: &Bytes,
        message: &Bytes,
        out: &mut Effects<Node>,
    ) -> usize {
        self.gateway.published += 1;
        let number = self.gateway.published;
        // All of them understand it: the command waits for its feature level.
        for node in self.cluster.nodes.others(self.identity.node) {
            let (channel, message) = (channel.clone(), message.clone());
            let content = match self.level >= crate::level::DETOURS {
                true => Content::Published { number, sharded, channel, message },
                false => Content::Publish { sharded, channel, message },
            };
            // Early: a message that was told to some is promised to nobody.
            out.send_early(node, self.packet(content));
        }
        self.gateway.deliver(Kind::of_channel(sharded), channel, message)
    }

    /// A peer has published. If it numbers its messages, what was overtaken on a detour is lost, and order kept.
    pub(crate) fn hear_published(
        &mut self,
        (from, number): (NodeId, Option<u64>),
        (sharded, channel, message): (bool, Bytes, Bytes),
        out: &mut Effects<Node>,
    ) {
        let any = self.config.planted.is(Mutant::PublishOutOfOrder);
        if number.is_none_or(|number| self.alive.is_published_later(from, number)) || any {
            self.fan_out((Kind::of_channel(sharded), channel, message), out);
        }
    }

    /// Closes the listeners that were found too slow.
    pub(crate) fn shed(&mut self, out: &mut Effects<Node>) {
        for id in core::mem::take(&mut self.gateway.lagging) {
            let Some(conn) = self.gateway.conns.get(&id) else { continue };
            let (client, bytes) = (conn.address.clone(), conn.given + conn.out.len());
            Node::event(out, Event::SlowListener { client, bytes });
            out.output_early(Output::Close { conn: id, flush: false }); // It promises nothing.
            self.closed(id, out);
        }
    }

    /// PUBSUB: who listens at this node.
    pub(crate) fn pubsub(&self, args: &Args) -> Reply {
        let sub = String::from_utf8_lossy(args.get(1)).to_lowercase();
        let listeners = &self.gateway.listeners;
        let kind = if sub.starts_with("shard") { Kind::Shard } else { Kind::Channel };
        match (sub.as_str(), args.len()) {
            ("channels" | "shardchannels", 2 | 3) => {
                let fits =
                    |name: &Bytes| args.try_get(2).is_none_or(|pattern| data::glob(pattern, name));
                let names = listeners.all(kind).map(|(name, _)| name).filter(|name| fits(name));
                Reply::Array(names.map(|name| Reply::Bulk(name.clone())).collect())
            }
            ("numsub" | "shardnumsub", _) => {
                let count = |name: &[u8]| {
                    let conns = listeners.0.get(&(kind, Bytes::from(name)));
                    [Reply::bulk(name), Reply::int(conns.map_or(0, BTreeSet::len))]
                };
                Reply::Array(args.iter().skip(2).flat_map(count).collect())
            }
            ("numpat", 2) => Reply::int(listeners.all(Kind::Pattern).count()),
            ("numpat", _) => {
                Reply::err("ERR wrong number of arguments for 'pubsub|numpat' command")
            }
            ("help", 2) => Reply::Array(HELP.iter().map(|line| Reply::simple(*line)).collect()),
            ("channels" | "shardchannels", _) => Reply::err(format!(
                "ERR unknown subcommand or wrong number of arguments for '{}'. Try PUBSUB HELP.",
                String::from_utf8_lossy(args.get(1))
            )),
            _ => Reply::err(format!(
                "ERR unknown subcommand '{}'. Try PUBSUB HELP.",
                String::from_utf8_lossy(args.get(1))
            )),
        }
    }
}

const HELP: [&str; 14] = [
    "PUBSUB <subcommand> [<arg> [value] [opt] ...]. Subcommands are:",
    "CHANNELS [<pattern>]",
    "    Return the currently active channels matching a <pattern> (default: '*').",
    "NUMPAT",
    "    Return number of subscriptions to patterns.",
    "NUMSUB [<channel> ...]",
    "    Return the number of subscribers for the specified channels, excluding",
    "    pattern subscriptions(default: no channels).",
    "SHARDCHANNELS [<pattern>]",
    "    Return the currently active shard level channels matching a <pattern> (default: '*').",
    "SHARDNUMSUB [<shardchannel> ...]",
    "    Return the number of subscribers for the specified shard level channel(s)",
    "HELP",
    "    Prints this help.",
];
