//! How much an old owner gives to those who fetch, how fast, and whether they gain on its writes.
//!
//! One chunk a round trip is on its way to each. Were they all of one size, clients that write more than that would
//! see to it that none is ever the last. Nothing here bears on safety.

use crate::table::Table;
use crate::{Config, Version};
use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use protocol::{NodeId, Position};
use stdx::{Bytes, Duration, Instant};

/// A chunk grows to so many times its usual size: it is taken in one step.
const GROWTH: u64 = 16;
/// In patiences: it does not grow to take longer than this, for all else on a narrow link waits behind it.
const LONGEST: u32 = 4;

type Registers = Vec<(Bytes, Version)>;

/// What an old owner knows of the fetches for one epoch.
#[derive(Clone, Debug)]
pub(crate) struct Pace {
    pub(crate) epoch: u64,
    /// Its records ended here when it was first asked. Later ones go at once, or writes could outrun the copy for ever.
    end: Position,
    /// What was sent has had its time by then.
    paid: Instant,
    takers: BTreeMap<NodeId, Taker>,
}

/// An owner to be, as an old one sees it.
#[derive(Clone, Copy, Debug)]
struct Taker {
    newest: Option<Given>,
    /// Beyond `end` it never lacked fewer bytes of the log.
    least_lag: u64,
    /// When it last came nearer.
    gained: Instant,
}

/// A chunk, when it left for the first time.
#[derive(Clone, Copy, Debug)]
struct Given {
    start: Position,
    at: Instant,
    bytes: u64,
    /// Bytes of all records until then.
    written: u64,
}

impl Given {
    /// The bytes of the chunk after this one: enough to gain on what was written since, if the link bears it.
    fn next_budget(&self, now: Instant, sealed: bool, table: &Table, config: &Config) -> usize {
        assert!(self.written <= table.written(), "what was written is unwritten");
        let usual = config.chunk_bytes as u64;
        // Behind a seal nothing is written, and clients wait for each round trip.
        let wanted = if sealed { u64::MAX } else { usual + 2 * (table.written() - self.written) };
        let took = now.since(self.at).as_micros().max(1) as u64;
        let borne = self.bytes * (config.patience * LONGEST).as_micros() as u64 / took;
        wanted.min(borne).clamp(usual, GROWTH * usual) as usize
    }
}

impl Pace {
    pub(crate) fn new(epoch: u64, end: Position, now: Instant) -> Pace {
        Pace { epoch, end, paid: now, takers: BTreeMap::new() }
    }

    /// When this one last came nearer to having all; none if it has never asked.
    pub(crate) fn gained(&self, taker: NodeId) -> Option<Instant> {
        self.takers.get(&taker).map(|it| it.gained)
    }

    /// The chunk from `start` on, as [`Table::since`] has it; none if it is too soon.
    pub(crate) fn give(
        &mut self,
        now: Instant,
        (to, start, sealed): (NodeId, Position, bool),
        table: &Table,
        config: &Config,
    ) -> Option<(Registers, Position, bool)> {
        let first = Taker { newest: None, least_lag: u64::MAX, gained: now };
        let taker = self.takers.entry(to).or_insert(first);
        let is_repeated = taker.newest.is_some_and(|it| it.start == start);
        let lag = if start < self.end { u64::MAX } else { table.written_from(start) };
        assert!(start < self.end || lag <= table.written(), "it lacks more than there is");
        // Neither can go on for ever. It counts even if it is too soon: that is not the taker's fault.
        if !is_repeated && (start < self.end || lag < taker.least_lag) {
            (taker.gained, taker.least_lag) = (now, lag);
        }
        // Behind a seal clients wait. Who is ignored asks again after its patience, so that much is given ahead.
        let is_paced = config.fetch_rate > 0 && !sealed && start < self.end;
        if is_paced && self.paid > now + config.patience {
            return None;
        }
        // What is asked for again is mostly still on its way: that is not worth a large chunk.
        let before = taker.newest.filter(|_| !is_repeated && !is_paced);
        let budget = before.map(|it| it.next_budget(now, sealed, table, config));
        let (registers, next, last) = table.since(start, budget.unwrap_or(config.chunk_bytes));
        assert!(last || next > start, "a chunk leads nowhere");
        let bytes = registers.iter().map(|(key, it)| (key.len() + it.size()) as u64).sum();
        if !is_repeated {
            taker.newest = Some(Given { start, at: now, bytes, written: table.written() });
        }
        if is_paced {
            let takes = Duration::from_micros(bytes * 1_000_000 / config.fetch_rate);
            self.paid = self.paid.max(now) + takes;
        }
        Some((registers, next, last))
    }
}
