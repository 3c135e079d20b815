//! Beside the workers of `queues`, clients that use what no model here knows: streams, scripts, channels, users. They
//! touch no key that is judged, and their replies are not. But each must come, and the nodes must keep their
//! invariants, stay equal and leave no loose ends.
//!
//! Some keep the queues that they have read (`CLIENT TRACKING`). The probes write to each, so in the end they must have
//! been told to forget all.

use crate::describe;
use crate::run::Run;
use crate::setup::Workload;
use node::{ConnId, Request};
use sim::What;
use std::collections::{BTreeMap, BTreeSet};
use stdx::{NodeId, Prng};
use wire::resp::{Args, Incoming, Reply, ReplyParser};

/// So many are connected at most.
const MOST: usize = 6;

/// One pipeline a line, with `; ` between commands. `@` is the beginning of a key, `§` a keyspace, `%` a digit;
/// `·` and `¶` are a blank and the end of a line within an argument.
const PIPELINES: &str = include_str!("bystanders.txt");

/// Those that are connected.
pub(crate) type Bystanders = BTreeMap<ConnId, Bystander>;

#[derive(Debug)]
pub(crate) struct Bystander {
    pub(crate) node: NodeId,
    replies: ReplyParser,
    /// How many commands are not answered, and what was said last.
    unanswered: usize,
    said: String,
    /// The keys that it keeps, if it is of that kind.
    cache: Option<BTreeSet<Vec<u8>>>,
}

impl Bystander {
    /// What it says next, if anything. Each `second` has a keyspace, which is used in the next: a name that keys of
    /// `default` begin with cannot be declared.
    fn next(&self, second: u64, prng: &mut Prng) -> Option<String> {
        if let Some(cache) = &self.cache {
            let key = prng.pick(crate::workload::keys(Workload::Queues, 0));
            return (!cache.contains(key.as_bytes())).then(|| format!("LRANGE {key} 0 -1"));
        }
        let line = PIPELINES.lines().nth(prng.index(PIPELINES.lines().count()))?;
        let line = line.replace('@', prng.pick::<&str>(&["{t}", "§:{t}"]));
        let line = line
            .replace('§', &format!("x{}", second + u64::from(line.starts_with("KEYSPACE CREATE"))));
        Some(
            line.chars()
                .map(|it| if it == '%' { *prng.pick(&['1', '2', '3']) } else { it })
                .collect(),
        )
    }

    /// How many keys it was told to forget. What it reads after the `load` the probes may have written already.
    fn hear(&mut self, incoming: Incoming, load: bool) -> Result<usize, String> {
        match (&mut self.cache, incoming) {
            (Some(cache), Incoming::Push(push)) => {
                let before = cache.len();
                cache.retain(|key| matches!(&push[1], Reply::Array(keys) if !keys.contains(&Reply::bulk(&key[..]))));
                return Ok(before - cache.len());
            }
            (Some(cache), Incoming::Reply(Reply::Array(_))) if load => {
                cache.extend(self.said.split(' ').nth(1).map(Vec::from));
            }
            // A node that has just started lets that wait for the catalog. Who is not tracked keeps nothing.
            (Some(_), Incoming::Reply(Reply::Error(text)))
                if self.said.starts_with("HELLO") && text.starts_with("CLUSTERDOWN") =>
            {
                self.cache = None;
            }
            (_, Incoming::Reply(Reply::Error(text)))
                if ["ERR syntax", "ERR unknown", "ERR wrong"]
                    .iter()
                    .any(|it| text.starts_with(it)) =>
            {
                return Err(format!("`{}` is answered {text}", self.said));
            }
            _ => {}
        }
        Ok(0)
    }

    /// What its node still owes it.
    pub(crate) fn due(&self) -> Option<String> {
        let kept = self
            .cache
            .iter()
            .flatten()
            .next()
            .map(|key| format!("a client's stale copy of {}", key.escape_ascii()));
        kept.or_else(|| {
            (self.unanswered > 0 && !self.said.contains("never"))
                .then(|| format!("`{}`", self.said))
        })
    }
}

impl Run<'_> {
    /// Once a tick: they come, ask and go.
    pub(crate) fn stand_by(&mut self) {
        let prng = &mut self.prng.fork(999).fork(self.world.now().0);
        if self.bystanders.len() < MOST {
            self.come_by(prng);
        }
        for conn in self.bystanders.keys().copied().collect::<Vec<_>>() {
            let it = &self.bystanders[&conn];
            if it.cache.is_none() && prng.chance(1, 100) {
                self.send_off(conn);
            } else if it.unanswered == 0
                && prng.chance(1, 2)
                && let Some(line) = it.next(self.world.now().0 / 1_000_000_000, prng)
            {
                self.say(conn, line);
            }
        }
    }

    fn come_by(&mut self, prng: &mut Prng) {
        self.conns += 1;
        let (node, conn) = (NodeId(prng.range(1, self.setup.world.nodes)), ConnId(self.conns));
        if self.world.request(node, Request::Open { conn, address: "bystander:1".into() }).is_err()
        {
            return;
        }
        let keeps = self.bystanders.values().filter(|it| it.cache.is_some()).count() < 2
            && self.setup.node.tables.memory == 0; // Else the probes' writes may be refused.
        let (replies, cache) = (ReplyParser::new(), keeps.then(BTreeSet::new));
        self.bystanders
            .insert(conn, Bystander { node, replies, unanswered: 0, said: String::new(), cache });
        let mode = prng.pick(&["", " NOLOOP", " BCAST PREFIX k"]);
        self.say(conn, format!("HELLO 3; CLIENT TRACKING ON{mode}"));
    }

    fn say(&mut self, conn: ConnId, line: String) {
        let it = self.bystanders.get_mut(&conn).expect("it is connected");
        let word = |word: &str| word.replace('·', " ").replace('¶', "\n");
        let commands: Vec<Args> =
            line.split("; ").map(|it| it.split(' ').map(word).collect()).collect();
        self.world.record(Some(it.node), || {
            What::Note(format!("is asked by bystander {}: {line}", conn.0))
        });
        (it.unanswered, it.said) = (commands.len(), line);
        if self.world.request(it.node, Request::Commands { conn, commands }).is_err() {
            self.send_off(conn);
        }
    }

    pub(crate) fn send_off(&mut self, conn: ConnId) {
        if let Some(it) = self.bystanders.remove(&conn) {
            let _ = self.world.request(it.node, Request::Closed { conn }); // Unless it is down.
        }
    }

    /// Takes what a node has written to a connection, if that is one of theirs.
    pub(crate) fn tell_bystander(
        &mut self,
        conn: ConnId,
        bytes: &[u8],
        answered: usize,
    ) -> Result<(), String> {
        let Some(it) = self.bystanders.get_mut(&conn) else { return Ok(()) };
        it.unanswered = it.unanswered.checked_sub(answered).ok_or("a reply to nothing")?;
        self.counters.add("bystanders answered", answered as u64);
        it.replies.feed(bytes);
        while let Some(incoming) = it.replies.next().map_err(|error| error.to_string())? {
            self.world.record(Some(it.node), || {
                What::Note(format!(
                    "tells bystander {}: {}",
                    conn.0,
                    describe::short(format!("{incoming:?}"))
                ))
            });
            self.counters.add("copies invalidated", it.hear(incoming, self.load)? as u64);
        }
        Ok(())
    }
}
