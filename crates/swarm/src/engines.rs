//! The engines of tables on disk, one for each life of a node, on scratch disks of their own. What is asked is
//! done at once; the answer is late, as the answer of a thread beside the node would be.

use crate::report::Verdict;
use crate::run::{Run, Token};
use node::TablesConfig;
use node::contract::TableKind;
use sim::SimDisk;
use std::collections::{BTreeMap, VecDeque};
use stdx::{Duration, Instant, NodeId, Planted, Prng};
use storage::{Answer, Ask, Engine, EngineConfig, TableId};

/// Pages of a table that redb keeps: few, so that it reads.
const PAGE_BYTES: usize = 16 << 10;

/// All of them.
#[derive(Debug)]
pub(crate) struct Engines {
    of: BTreeMap<NodeId, Beside>,
    prng: Prng,
    planted: Planted,
}

/// One, and what it has answered that its node has not heard.
#[derive(Debug)]
struct Beside {
    engine: Engine<SimDisk>,
    answers: VecDeque<Answer>,
    /// When the last of them is heard.
    last: Instant,
}

/// One without tables.
pub(crate) fn engine(planted: Planted) -> Engine<SimDisk> {
    let config = EngineConfig { page_bytes: PAGE_BYTES, outline: data::outline, planted };
    Engine::new(SimDisk::new(), config).expect("an empty disk does not fail")
}

impl Engines {
    pub(crate) fn new(seed: u64, planted: Planted) -> Engines {
        Engines { of: BTreeMap::new(), prng: Prng::new(seed).fork(103), planted }
    }

    /// With its node goes all it held.
    pub(crate) fn gone(&mut self, node: NodeId) {
        self.of.remove(&node);
    }

    /// When the answer is heard, if there is one. `filled`: the engine of the node's start, if it had one.
    fn carry_out(
        &mut self,
        node: NodeId,
        (filled, ask): (Option<Engine<SimDisk>>, Ask),
        now: Instant,
    ) -> Result<Option<Instant>, String> {
        let beside = self.of.entry(node).or_insert_with(|| {
            let engine = filled.unwrap_or_else(|| engine(self.planted));
            Beside { engine, answers: VecDeque::new(), last: now }
        });
        let answer = beside.engine.carry_out(ask).map_err(|error| error.to_string())?;
        let Some(answer) = answer else { return Ok(None) };
        beside.answers.push_back(answer);
        let slow = self.prng.chance(1, 20);
        let most = Duration::from_micros(if slow { 20_000 } else { 400 });
        beside.last = beside.last.max(now) + self.prng.span(Duration::from_micros(20), most);
        Ok(Some(beside.last))
    }
}

impl Run<'_> {
    /// Counts the tables to which a start has applied entries.
    pub(crate) fn count_redone(&mut self) {
        for table in std::mem::take(&mut self.world.boot_mut().redone) {
            let what = match table {
                TableKind::Disk => "tables on disk redone",
                TableKind::Memory => "tables in memory redone",
            };
            self.counters.add(what, 1);
        }
    }

    pub(crate) fn asked(&mut self, node: NodeId, ask: Ask) -> Result<(), Verdict> {
        let kind = match &ask {
            Ask::Load { table, .. } if self.is_spool(node, *table) => "loads from a spool",
            Ask::Load { .. } => "loads of tables on disk",
            Ask::Write { .. } => "batches written to tables on disk",
            Ask::Freeze { .. } => "tables on disk frozen",
            Ask::Clear { .. } | Ask::Chunk { .. } | Ask::Thaw { .. } | Ask::Drop { .. } => "other",
        };
        if kind != "other" {
            self.counters.add(kind, 1);
        }
        let filled = self.world.boot_mut().filled.remove(&node);
        if filled.is_some() {
            self.counters.add("tables on disk filled by a start", 1);
        }
        let due = self
            .engines
            .carry_out(node, (filled, ask), self.world.now())
            .map_err(Verdict::Unsafe)?;
        if let Some(due) = due {
            self.world.at(due, Token::Engine(node).pack());
        }
        Ok(())
    }

    fn is_spool(&self, node: NodeId, table: TableId) -> bool {
        let group = self.world.core(node).and_then(|core| core.group(table.group));
        group.is_some_and(|group| group.spool_table() == Some(table))
    }

    /// The node hears the oldest answer; again later, if its queue is full.
    pub(crate) fn engine_done(&mut self, node: NodeId) {
        let Some(beside) = self.engines.of.get_mut(&node) else { return };
        let Some(answer) = beside.answers.pop_front() else { return };
        if !self.world.is_up(node) {
            return;
        }
        if let Err(node::Request::Table(back)) =
            self.world.request(node, node::Request::Table(answer))
        {
            let beside = self.engines.of.get_mut(&node).expect("just seen");
            beside.answers.push_front(back);
            let again = self.world.now() + Duration::from_millis(1);
            self.world.at(again, Token::Engine(node).pack());
        }
    }
}

/// Some clusters have all keys on disk, with so little memory that nearly everything is loaded.
pub(crate) fn tables(prng: &Prng) -> TablesConfig {
    let mut own = prng.fork(7);
    if !own.chance(1, 4) {
        return TablesConfig::default();
    }
    TablesConfig { memory: 0, cache: own.range(1, 4 << 10) }
}
