//! MULTI, EXEC, DISCARD, WATCH, UNWATCH: one atomic entry in one group's log, or nothing.

use super::pump::Known;
use super::route::{Route, cross, locate, route};
use super::tracking::keys_in;
use super::{Conn, Part, What};
use crate::api::ConnId;
use crate::message::GroupId;
use crate::proposal::{Item, Operation};
use crate::state::Node;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::rc::Rc;
use data::{LONGEST_REPLY, Run, Spec};
use protocol::Effects;
use stdx::{Bytes, Duration, Now};
use wire::resp::{Args, Reply};

/// A transaction is one entry of the log: it has at most this many bytes.
const MULTI_BYTES: usize = 32 << 20;
/// So many of them say how long an argument is.
const LENGTH: usize = 4;

/// A transaction being queued.
#[derive(Clone, Debug, Default)]
pub(crate) struct Multi {
    commands: Vec<(&'static Spec, Args)>,
    bytes: usize,
    /// Whether EXEC may change something.
    pub(super) changes: bool,
    /// A command was refused when it was queued: EXEC will be.
    pub(crate) broken: bool,
}

/// A watched key and where it lives.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Watch {
    /// The keyspace selected when it was watched.
    selected: String,
    group: GroupId,
    key: Bytes,
}

/// The keys that a connection watches.
#[derive(Clone, Debug, Default)]
pub(crate) struct Watches {
    /// With the modify index that was seen first.
    seen: BTreeMap<Watch, u64>,
    /// What they take of an entry.
    bytes: usize,
}

impl Watches {
    /// Once they fit no entry, EXEC will be refused whatever else is watched: so that is not kept.
    fn add(&mut self, watch: Watch, modified: u64) {
        if self.bytes <= MULTI_BYTES && !self.seen.contains_key(&watch) {
            self.bytes += LENGTH + watch.key.len() + size_of::<u64>();
            self.seen.insert(watch, modified);
        }
    }

    pub(crate) fn len(&self) -> usize {
        self.seen.len()
    }

    pub(super) fn clear(&mut self) {
        *self = Watches::default();
    }
}

impl Conn {
    /// Whether a command is queued by an open transaction rather than executed.
    pub(crate) fn queues(&self, spec: &Spec) -> bool {
        !matches!(spec.name, "multi" | "exec" | "discard" | "watch" | "quit" | "reset")
    }

    /// Queues a command of a transaction.
    pub(crate) fn enqueue(&mut self, (spec, args): Known, changes: bool) -> Result<(), Reply> {
        let free = [
            "ping", "echo", "time", "command", "info", "unwatch", "publish", "spublish", "config",
            "auth", "role",
        ];
        let pauses = spec.name == "client" && args.is(1, "pause") && args.len() <= 4;
        let free = pauses || free.contains(&spec.name);
        if matches!(spec.run, Run::Gateway) && !free || spec.is_etcd() {
            let name = spec.name.to_uppercase();
            return Err(Reply::err(format!("ERR {name} is not allowed in transactions")));
        }
        data::may_queue(&args)?;
        let multi = self.multi.as_mut().expect("queued within MULTI");
        // All its scripts run as the user that the connection has at its end.
        let scripts = |(spec, _): &Known| spec.group == data::Group::Scripting;
        if spec.name == "auth" && multi.commands.iter().any(scripts) {
            return Err(Reply::err("ERR AUTH is not allowed behind a script in transactions"));
        }
        multi.bytes += weight(&args);
        if multi.bytes > MULTI_BYTES {
            return Err(too_long());
        }
        multi.changes |= changes;
        multi.commands.push((spec, args.alone()));
        self.reply(&Reply::simple("QUEUED"));
        Ok(())
    }

    /// Notes what WATCH saw of one group's keys.
    pub(crate) fn watched(&mut self, group: GroupId, args: &Args, part: &Part) {
        for (position, reply) in part.keys.iter().zip(&part.replies) {
            if let Reply::Int(modified) = reply {
                let (selected, key) = (self.keyspace.clone(), Bytes::from(args.get(*position)));
                self.watches.add(Watch { selected, group, key }, modified.unsigned_abs());
            }
        }
    }
}

impl Node {
    /// MULTI, EXEC, DISCARD, WATCH and UNWATCH.
    pub(crate) fn transaction(
        &mut self,
        now: Now,
        id: ConnId,
        (spec, args): Known,
        out: &mut Effects<Node>,
    ) -> Result<(), Reply> {
        let conn = self.gateway.conns.get_mut(&id).expect("pumped");
        match (spec.name, conn.multi.is_some()) {
            ("multi", false) => conn.multi = Some(Multi::default()),

            ("discard", true) => {
                conn.multi = None;
                conn.watches.clear();
            }
            ("exec", true) => return self.exec(now, id, args, out),
            ("discard" | "exec", false) => {
                let name = spec.name.to_uppercase();
                return Err(Reply::err(format!("ERR {name} without MULTI")));
            }
            ("unwatch", _) => conn.watches.clear(),
            ("watch", false) => return self.watch(now, id, args, out),
            // Redis answers these and leaves the transaction as it is.
            ("multi", true) => {
                conn.reply(&Reply::err("ERR MULTI calls can not be nested"));
                return Ok(());
            }
            ("watch", true) => {
                conn.reply(&Reply::err("ERR WATCH inside MULTI is not allowed"));
                return Ok(());
            }
            (name, _) => return Err(Reply::err(format!("ERR {name} is no transaction command"))),
        }
        conn.reply(&Reply::ok());
        Ok(())
    }

    fn watch(
        &mut self,
        now: Now,
        id: ConnId,
        args: Args,
        out: &mut Effects<Node>,
    ) -> Result<(), Reply> {
        let conn = &self.gateway.conns[&id];
        let mut places: BTreeMap<GroupId, Vec<usize>> = BTreeMap::new();
        for position in 1..args.len() {
            match locate(self.catalog(), &conn.keyspace, args.get(position))? {
                Route::One(group) => places.entry(group).or_default().push(position),
                route @ (Route::Undeclared(_) | Route::Pure(_) | Route::Soon) => {
                    // A keyspace that is not there yet cannot be watched; declaring it makes it so.
                    self.tell_catalog(now, id, route, vec![args], out);
                    return Ok(());
                }
                Route::Many(..) | Route::Refused(_) => return Err(Reply::err("ERR bad key")),
            }
        }
        let parts = places
            .into_iter()
            .map(|(group, positions)| {
                let keys = positions.iter().map(|i| Bytes::from(args.get(*i))).collect();
                (group, positions, Operation::Modified(keys))
            })
            .collect();
        self.wait(now, id, What::Watch, vec![args]);
        self.send_parts(now, id, false, parts, out);
        Ok(())
    }

    /// A watched key whose prefix has become a keyspace since has another history now.
    fn is_elsewhere(&self, watch: &Watch) -> bool {
        let place = locate(self.catalog(), &watch.selected, &watch.key);
        place != Ok(Route::One(watch.group))
    }

    /// Whether no group would notice that a transaction was routed by an old catalog: none can for FLUSHALL, and
    /// patterns are checked only by fences, where nothing is written.
    fn may_miss_a_keyspace(&self, id: ConnId) -> bool {
        let queued = || self.gateway.conns[&id].multi.iter().flat_map(|multi| &multi.commands);
        let writes = queued().any(|(spec, _)| spec.is_write());
        let is_checked = !writes && self.is_fenced(&self.gateway.conns[&id].keyspace);
        !is_checked
            && queued()
                .any(|(spec, args)| spec.name == "flushall" || self.names_unknown(spec, args))
    }

    fn exec(
        &mut self,
        now: Now,
        id: ConnId,
        args: Args,
        out: &mut Effects<Node>,
    ) -> Result<(), Reply> {
        let conn = &self.gateway.conns[&id];
        let mut queued = conn.multi.iter().flat_map(|multi| &multi.commands);
        let is_doubtful = queued.any(|(spec, args)| self.lacks_function(spec.name, args));
        if !conn.fresh && (is_doubtful || self.may_miss_a_keyspace(id)) {
            self.refresh(now, id, args, out);
            return Ok(());
        }
        let conn = self.conn(id);
        let multi = conn.multi.take().expect("EXEC within MULTI");
        let watches = core::mem::take(&mut conn.watches);
        if multi.broken {
            return Err(Reply::err("EXECABORT Transaction discarded because of previous errors."));
        }
        if watches.seen.keys().any(|watch| self.is_elsewhere(watch)) {
            self.conn(id).reply(&Reply::NullArray);
            return Ok(());
        }
        let mut groups: BTreeSet<GroupId> = watches.seen.keys().map(|watch| watch.group).collect();
        // What the catalog must hear before.
        let mut first = None;
        for (spec, args) in multi.commands.iter().filter(|(spec, _)| !gateway_runs(spec)) {
            let conn = &self.gateway.conns[&id];
            match route(self.catalog(), &conn.keyspace, spec, args) {
                Route::One(group) => _ = groups.insert(group),
                Route::Many(many, merge) => {
                    merge.is_atomic()?;
                    groups.extend(many.iter().map(|(group, _)| *group));
                }
                route @ (Route::Undeclared(_) | Route::Pure(_) | Route::Soon) => {
                    first = Some(route);
                }
                Route::Refused(error) => return Err(error),
            }
        }
        if let Some(first) = first {
            let conn = self.conn(id);
            (conn.multi, conn.watches) = (Some(multi), watches);
            self.tell_catalog(now, id, first, vec![args], out);
            return Ok(());
        }
        if groups.len() > 1 {
            return Err(cross(self.catalog(), groups.into_iter()));
        }
        self.send_exec(now, (id, groups.first().copied()), args, (multi, watches), out)
    }

    /// Has a transaction executed by its group, if it needs one.
    fn send_exec(
        &mut self,
        now: Now,
        (id, group): (ConnId, Option<GroupId>),
        args: Args,
        (multi, watches): (Multi, Watches),
        out: &mut Effects<Node>,
    ) -> Result<(), Reply> {
        let sent = self.as_sent((&multi, &watches), group)?;
        if let Some(group) = group {
            let mut commands = multi.commands.iter();
            if let Err(Reply::Error(why)) =
                commands.try_for_each(|it| self.has_space_for(group, it.0, &it.1))
            {
                return Err(crate::tables::discarded(&why));
            }
            self.track(id, multi.commands.iter().flat_map(|(_, args)| keys_in(group, args)));
        }
        let (user, early) = (self.conn(id).user.clone(), self.gateway.early.get(&id).cloned());
        let Shares { local, deferred, commands, write } = self.divide(now, id, &multi, sent);
        let seen = watches.seen.iter().map(|(watch, seen)| (watch.key.clone(), *seen)).collect();
        let sent = commands.len();
        let operation = Operation::Batch(vec![Item::Exec { watches: seen, commands }]);
        let asked = group.map(|group| (group, self.with_caller(id, group, operation)));
        self.conn(id).user = user; // So far AUTH has only said whose rights count behind it.
        self.gateway.early.extend(early.map(|it| (id, it)));
        let Some((group, operation)) = asked else {
            let reply = self.executed(now, id, Vec::new(), (local, deferred), out);
            self.conn(id).reply(&reply);
            return Ok(());
        };
        let queued = Rc::new((multi, watches));
        self.wait(now, id, What::Exec { local, deferred, sent, queued }, vec![args]);
        self.send_parts(now, id, write, vec![(group, Vec::new(), operation)], out);
        Ok(())
    }

    /// The commands of a transaction as its group is sent them, if they fit an entry with the texts of their scripts
    /// and the keys that are watched.
    fn as_sent(
        &mut self,
        (multi, watches): (&Multi, &Watches),
        group: Option<GroupId>,
    ) -> Result<Vec<Args>, Reply> {
        let mut left = MULTI_BYTES.checked_sub(watches.bytes).ok_or_else(too_long)?;
        let all = multi.commands.iter().map(|(spec, args)| {
            let sent = group.map_or_else(|| args.clone(), |it| self.for_group(it, spec, args));
            left = left.checked_sub(weight(&sent)).ok_or_else(too_long)?;
            Ok(sent)
        });
        all.collect()
    }

    /// Answers what is answered here, and leaves the rest to the group.
    fn divide(&mut self, now: Now, id: ConnId, multi: &Multi, sent: Vec<Args>) -> Shares {
        let (mut shares, mut shown) = (Shares::default(), 0);
        for (place, ((spec, args), sent)) in multi.commands.iter().zip(sent).enumerate() {
            // What was allowed when it was queued may have been forbidden since.
            let denied = self.catalog().has_users().then(|| self.permit(now, id, spec, args));
            if let Some(Err(denied)) = denied {
                shares.local.push((place, denied));
                continue;
            }
            let acts = matches!(spec.name, "auth" | "client" | "config" | "publish" | "spublish");
            let reply = if !gateway_runs(spec) {
                self.gateway.stats.answered(spec, args, Duration::ZERO, None);
                shares.write |= matches!(spec.run, Run::Write(_));
                shares.commands.push(sent);
                continue;
            } else if spec.name == "auth"
                && let Err(refusal) = self.auth(now, id, args)
            {
                refusal
            } else if acts || !shares.deferred.is_empty() {
                shares.deferred.push((place, args.clone()));
                continue;
            } else {
                self.plain_within(now, (spec, args), &mut shown)
            };
            self.gateway.stats.answered(spec, args, Duration::ZERO, Some(&reply));
            shares.local.push((place, reply));
        }
        shares
    }

    /// As [`Node::plain`], behind replies of so many bytes. A short command may have much to show; what acts is done.
    fn plain_within(&mut self, now: Now, (spec, args): (&Spec, &Args), shown: &mut usize) -> Reply {
        let shows =
            matches!(spec.name, "command" | "info") || spec.name == "config" && args.is(1, "get");
        if shows && *shown > LONGEST_REPLY {
            return not_shown();
        }
        let reply = self.plain(now, spec, args);
        *shown += reply.weight();
        reply
    }

    /// The reply to EXEC, of what a group has `said` to the commands that it was `sent`.
    pub(super) fn exec_answered(
        &mut self,
        now: Now,
        id: ConnId,
        (said, sent): (Option<Reply>, usize),
        own: (Placed<Reply>, Placed<Args>),
        out: &mut Effects<Node>,
    ) -> Reply {
        match said {
            Some(Reply::Array(mut replies)) => {
                replies.resize_with(sent, not_shown);
                self.executed(now, id, replies, own, out)
            }
            Some(Reply::Error(text)) if text.starts_with("ERR done,") => {
                self.executed(now, id, Vec::new(), own, out);
                Reply::Error(text)
            }
            other => other.unwrap_or(Reply::NullArray),
        }
    }

    /// A transaction was executed: does what has waited for that, and puts the replies made here among the group's.
    fn executed(
        &mut self,
        now: Now,
        id: ConnId,
        mut replies: Vec<Reply>,
        (mut local, deferred): (Placed<Reply>, Placed<Args>),
        out: &mut Effects<Node>,
    ) -> Reply {
        let mut shown = local.iter().map(|(_, reply)| reply.weight()).sum();
        for (place, args) in deferred {
            let spec = data::lookup(args.name()).expect("queued under its name");
            let reply = match spec.name {
                "auth" => self.auth(now, id, &args).unwrap_or_else(|error| error),
                "client" => self.pause(now, &args).unwrap_or_else(|error| error),
                "publish" | "spublish" => self.publish(spec, &args, out),
                _ => self.plain_within(now, (spec, &args), &mut shown),
            };
            self.gateway.stats.answered(spec, &args, Duration::ZERO, Some(&reply));
            local.push((place, reply));
        }
        local.sort_by_key(|(place, _)| *place);
        for (place, reply) in local {
            replies.insert(place.min(replies.len()), reply);
        }
        Reply::Array(replies)
    }
}

/// Each with its place in a transaction.
type Placed<T> = Vec<(usize, T)>;

/// Who answers the commands of a transaction.
#[derive(Default)]
struct Shares {
    local: Placed<Reply>,
    /// What has an effect here waits for the group to execute its share; so does what is behind it, and may show it.
    deferred: Placed<Args>,
    commands: Vec<Args>,
    write: bool,
}

fn weight(args: &Args) -> usize {
    args.bytes_len() + LENGTH * args.len()
}

fn too_long() -> Reply {
    Reply::err(format!("ERR transaction of more than {MULTI_BYTES} bytes"))
}

fn not_shown() -> Reply {
    Reply::err("ERR not done: the replies are too long")
}

fn gateway_runs(spec: &Spec) -> bool {
    matches!(spec.run, Run::Gateway)
}
