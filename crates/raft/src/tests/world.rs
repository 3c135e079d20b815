//! Random worlds: loss, duplication, reordering, crashes that lose what was not synced. What figure 3.2 of the thesis
//! promises is checked after every event.

use crate::{Config, Configuration, Inflight, Kind, Mark, Message, Output, Raft, Request};
use alloc::boxed::Box;
use protocol::{Mutant, NodeId, NodeSet, Planted, Prng};
use sim::script::{Event, World};
use std::collections::BTreeMap;
use std::time::Duration;
use std::vec::Vec;

/// A committed entry, as first heard of, and the term of who said so.
struct Fixed {
    term: u64,
    kind: Kind,
    told_in: u64,
}

/// What runs saw; each must be above zero over all seeds.
#[derive(Debug, Default)]
pub(super) struct Seen {
    pub elections: u64,
    pub committed: u64,
    pub reads: u64,
    pub truncated: u64,
    pub installed: u64,
    pub compactions: u64,
    pub lost_records: u64,
    pub restarts: u64,
    /// Changes that were begun, and refused; joint configurations committed; elections for a leader that asked for it;
    /// leaders that their configuration removed.
    pub changes: u64,
    pub refused: u64,
    pub joint: u64,
    pub handed_over: u64,
    pub removed: u64,
    /// Elections that a witness has won.
    pub stood_in: u64,
    /// Entries that came back from a spool; spools that ran full.
    pub unspooled: u64,
    pub overrun: u64,
    /// Chunks that were asked for while others travelled.
    pub together: u64,
}

impl Seen {
    fn add(&mut self, other: &Seen) {
        self.elections += other.elections;
        self.committed += other.committed;
        self.reads += other.reads;
        self.truncated += other.truncated;
        self.installed += other.installed;
        self.compactions += other.compactions;
        self.lost_records += other.lost_records;
        self.restarts += other.restarts;
        self.changes += other.changes;
        self.refused += other.refused;
        self.joint += other.joint;
        self.handed_over += other.handed_over;
        self.removed += other.removed;
        self.stood_in += other.stood_in;
        self.unspooled += other.unspooled;
        self.overrun += other.overrun;
        self.together += other.together;
    }
}

pub(super) struct Trial {
    world: World<Raft>,
    prng: Prng,
    nodes: Vec<NodeId>,
    founders: NodeSet,
    faults: bool,
    /// Whether members change.
    changes: bool,
    witnesses: bool,
    /// How each log was last seen: its commit index, and the terms of the entries after it.
    logs: BTreeMap<NodeId, (u64, Vec<u64>)>,
    mood: Mood,
    chain: Vec<Fixed>,
    leaders: BTreeMap<u64, NodeId>,
    applied: BTreeMap<NodeId, u64>,
    last: BTreeMap<NodeId, u64>,
    /// Context of a read in flight: its node, and what was committed when it was asked.
    reads: BTreeMap<u64, (NodeId, u64)>,
    contexts: u64,
    /// Some of the messages sent, to come again.
    old: Vec<(NodeId, NodeId, Message)>,
    /// What each host has spooled, and answers that are on their way from a host's disk.
    spools: BTreeMap<NodeId, (crate::LogId, Vec<crate::Entry>)>,
    loads: Vec<(NodeId, Request)>,
    pub seen: Seen,
}

/// Of the snapshot up to `index`. Some have enough for several to travel at once.
fn chunks(index: u64) -> u64 {
    if index.is_multiple_of(3) { 12 } else { 3 }
}

/// In worlds with witnesses: one of the founders, and one who may join.
fn is_witness(id: NodeId) -> bool {
    id.0.is_multiple_of(3)
}

/// How one seed's world is: parts in a thousand.
struct Mood {
    lose: u64,
    duplicate: u64,
    /// The newest message overtakes the others.
    overtake: u64,
    crash: u64,
    restart: u64,
    /// A clock runs ahead to its deadline.
    rush: u64,
    compact: u64,
    /// A leader is cut off or crashes, and another stands.
    depose: u64,
    /// A message of long ago arrives again.
    echo: u64,
    /// The most milliseconds that pass at once.
    hop: u64,
}

impl Mood {
    fn new(prng: &mut Prng, faults: bool) -> Mood {
        if !faults {
            let (lose, duplicate, overtake, crash, rush) = (0, 0, 0, 0, 0);
            return Mood {
                lose,
                duplicate,
                overtake,
                crash,
                restart: 0,
                rush,
                compact: 10,
                depose: 0,
                echo: 0,
                hop: 2,
            };
        }
        Mood {
            lose: *prng.pick(&[0, 20, 150]),
            duplicate: *prng.pick(&[0, 20, 200]),
            overtake: *prng.pick(&[0, 100, 700]),
            crash: *prng.pick(&[0, 2, 10]),
            restart: *prng.pick(&[5, 50]),
            rush: *prng.pick(&[0, 2, 10, 30]),
            compact: *prng.pick(&[0, 2, 20]),
            depose: *prng.pick(&[0, 10, 30]),
            echo: *prng.pick(&[0, 0, 50, 200]),
            hop: *prng.pick(&[20, 60, 300]),
        }
    }
}

impl Trial {
    pub(super) fn new(seed: u64, sort: Sort, planted: Planted) -> Trial {
        let Sort { faults, changes, witnesses, spools } = sort;
        let mut prng = Prng::new(seed);
        let founders: NodeSet = (1..=*prng.pick(&[3, 3, 5])).map(NodeId).collect();
        let spare = if changes { 2 + u64::from(witnesses) } else { 0 };
        let nodes: Vec<NodeId> = (1..=founders.len() as u64 + spare).map(NodeId).collect();
        let voters: NodeSet = nodes.iter().copied().collect();
        let inflight = Inflight { messages: 1 + prng.index(4), bytes: 200 };
        let (append, keep) = (*prng.pick(&[1, 1, 100, 1000]), *prng.pick(&[0, 100]));
        let all = founders.clone();
        let configure = move |id: NodeId| Config {
            priority: if changes { u8::try_from(id.0 % 3).expect("small") } else { 0 },
            max_append_bytes: append,
            max_inflight: inflight,
            keep_bytes: keep,
            spare_for: Duration::from_millis(seed % 2 * 40),
            hold_bytes: if seed.is_multiple_of(3) || spools { 300 } else { usize::MAX },
            spools,
            paces: spools && seed % 4 < 2,
            witnesses: witnesses.then_some(is_witness),
            planted,
            ..Config::new(id, all.clone())
        };
        let world = World::new(&voters, configure, prng.fork(1), planted);
        Trial {
            mood: Mood::new(&mut prng, faults),
            world,
            founders,
            faults,
            changes,
            witnesses,
            logs: nodes.iter().map(|id| (*id, (0, Vec::new()))).collect(),
            chain: Vec::new(),
            leaders: BTreeMap::new(),
            applied: nodes.iter().map(|id| (*id, 0)).collect(),
            last: BTreeMap::new(),
            reads: BTreeMap::new(),
            contexts: 0,
            old: Vec::new(),
            spools: BTreeMap::new(),
            loads: Vec::new(),
            seen: Seen::default(),
            prng,
            nodes,
        }
    }

    /// Faults first, then a healed world that must make progress.
    pub(super) fn run(mut self, steps: usize) -> Seen {
        for step in 0..steps {
            self.act();
            self.judge();
            if step % 32 == 0 {
                self.logs_match();
            }
        }
        self.heal();
        self.seen
    }

    fn act(&mut self) {
        let node = *self.prng.pick(&self.nodes);
        let Mood { crash, restart, rush, compact, depose, .. } = self.mood;
        if self.prng.chance(crash, 1000) {
            self.world.crash(node);
        } else if self.prng.chance(restart, 1000) {
            self.restart(node);
        } else if self.prng.chance(compact, 1000) {
            self.compact(node);
        } else if self.prng.chance(rush, 1000) {
            self.world.deadline(node);
        } else if self.prng.chance(depose, 1000) {
            let stands = |id: &NodeId| self.world.core(*id).is_some_and(|core| !core.is_leading());
            let heirs: Vec<NodeId> = self.nodes.iter().copied().filter(stands).collect();
            if !heirs.is_empty() {
                let heir = *self.prng.pick(&heirs);
                self.depose(heir);
            }
        } else if self.prng.chance(self.mood.echo, 1000) && !self.old.is_empty() {
            // Above all what a leader was told when it led before.
            let leads_again = |(_, to, message): &&(NodeId, NodeId, Message)| {
                let core = self.world.core(*to).filter(|_| message.is_answer());
                core.is_some_and(|it| it.is_leading() && it.term() > message.term())
            };
            for (from, to, message) in
                self.old.iter().filter(leads_again).cloned().collect::<Vec<_>>()
            {
                self.world.inject(from, to, message);
                self.world.deliver(from, to, 0);
            }
            let (from, to, message) = self.prng.pick(&self.old).clone();
            self.world.inject(from, to, message);
        } else if self.faults && self.prng.chance(1, 1000) {
            let peer = *self.prng.pick(&self.nodes);
            self.world.request(node, Request::Unreachable { peer });
        }
        // Without faults time passes only when everything has arrived.
        let busy = self.world.links().next().is_some()
            || self.nodes.iter().any(|id| self.world.is_writing(*id));
        let choices = if busy && !self.faults { 8 } else { 10 };
        match self.prng.below(choices) {
            0..6 => self.network(),
            6..8 => {
                self.world.sync(node);
            }
            8 => self.time(),
            _ => self.ask(),
        }
    }

    /// Whoever leads falls silent, and `heir`, if it is another, stands as soon as a leader is not missed.
    fn depose(&mut self, heir: NodeId) {
        for node in self.nodes.clone() {
            self.world.wait(node, Duration::from_millis(300));
            if node == heir || !self.world.core(node).is_some_and(Raft::is_leading) {
                continue;
            }
            if self.prng.chance(1, 2) {
                self.world.crash(node);
            }
            for to in self.nodes.clone() {
                while self.prng.chance(7, 8) && self.world.lose(node, to, 0) {}
            }
        }
        self.world.deadline(heir);
    }

    fn restart(&mut self, node: NodeId) {
        if self.world.restart(node) {
            let core = self.world.core(node).expect("it is up");
            self.applied.insert(node, core.mark().index);
            self.seen.restarts += 1;
        }
    }

    fn network(&mut self) {
        let links: Vec<((NodeId, NodeId), usize)> = self.world.links().collect();
        if links.is_empty() {
            return;
        }
        let ((from, to), count) = *self.prng.pick(&links);
        const CROWDED: usize = 30;
        let overtakes = self.prng.chance(self.mood.overtake, 1000);
        let place = if overtakes { count - 1 } else { 0 };
        if count > CROWDED || self.prng.chance(self.mood.lose, 1000) {
            let place = self.prng.index(count);
            self.world.lose(from, to, place);
            return;
        }
        if self.prng.chance(self.mood.duplicate, 1000) {
            self.world.duplicate(from, to, place);
        }
        self.world.deliver(from, to, place);
    }

    fn time(&mut self) {
        let span = Duration::from_millis(self.prng.range(0, self.mood.hop));
        for id in self.nodes.clone() {
            self.world.wait(id, span);
            let now = self.world.now(id).expect("a node").mono;
            let due = |core: &Raft| protocol::Protocol::deadline(core).is_some_and(|at| at <= now);
            if self.world.core(id).is_some_and(due) {
                self.world.deadline(id);
            }
        }
    }

    fn ask(&mut self) {
        let leads = |id: &NodeId| self.world.core(*id).is_some_and(Raft::is_leading);
        let leaders: Vec<NodeId> = self.nodes.iter().copied().filter(leads).collect();
        let anyone = leaders.is_empty() || self.prng.chance(1, 10);
        let node = *self.prng.pick(if anyone { &self.nodes } else { &leaders });
        self.contexts += 1;
        let context = self.contexts;
        if self.changes && self.prng.chance(1, 5) {
            self.reorganize(node, context);
        } else if self.prng.chance(1, 2) {
            let burst = if self.prng.chance(1, 8) { 8 } else { 1 };
            for _ in 0..burst {
                let payload = context.to_le_bytes().as_slice().into();
                self.world.request(node, Request::Propose { context, payloads: [payload].into() });
            }
        } else {
            self.reads.insert(context, (node, self.chain.len() as u64));
            self.world.request(node, Request::Read { context });
        }
    }

    fn reorganize(&mut self, node: NodeId, context: u64) {
        let Some(core) = self.world.core(node) else { return };
        let last = core.last_index();
        // Without faults, nobody who would not win.
        let ready =
            |id: &NodeId| self.world.core(*id).is_some_and(|core| core.last_index() == last);
        let others = self.nodes.iter().copied().filter(|id| *id != node);
        let mut heirs: Vec<NodeId> = others.filter(|id| self.faults || ready(id)).collect();
        heirs.truncate(if self.faults { heirs.len() } else { 1 });
        let core = self.world.core(node).expect("it is up");
        let request = match self.witnesses && self.prng.chance(3, 4) {
            true => Some(replacement(&mut self.prng, core.configuration(), &self.nodes, context)),
            false => another(&mut self.prng, core.configuration(), &self.nodes, &heirs, context),
        };
        // One of them will be lost.
        let too_few =
            |it: &Request| matches!(it, Request::Change { voters, .. } if voters.len() < 3);
        if let Some(request) = request.filter(|it| !self.witnesses || !too_few(it)) {
            self.world.request(node, request);
        }
    }

    /// The members as of a committed entry, by what was committed.
    fn members_at(&self, index: u64) -> Configuration {
        let upto = usize::try_from(index).expect("small");
        let brought = self.chain[..upto].iter().rev().find_map(|fixed| match &fixed.kind {
            Kind::Config(members) => Some(members.clone()),
            Kind::Noop | Kind::Command(_) => None,
        });
        brought.map_or_else(|| Configuration::of(self.founders.clone()), |it| *it)
    }

    /// Whoever is told to stand holds all that its leader has.
    fn told_to_stand(&self, from: NodeId, to: NodeId) {
        let (Some(leader), Some(heir)) = (self.world.core(from), self.world.core(to)) else {
            return;
        };
        if leader.is_leading() && heir.term() == leader.term() {
            let last = leader.last_index();
            assert_eq!(heir.term_at(last), leader.term_at(last), "{to} shall lead without {last}");
        }
    }

    fn remember(&mut self, from: NodeId, to: NodeId, message: Message) {
        const KEPT: usize = 64;
        if self.mood.echo == 0 {
            return;
        }
        if self.old.len() < KEPT {
            self.old.push((from, to, message));
        } else if self
            .prng
            .chance(if matches!(message, Message::AppendAck { .. }) { 8 } else { 1 }, 40)
        {
            let place = self.prng.index(KEPT);
            self.old[place] = (from, to, message);
        }
    }

    fn mark(&self, index: u64) -> Mark {
        let at = usize::try_from(index).expect("small") - 1;
        let configuration = self.members_at(index);
        Mark { index, term: self.chain[at].term, configuration: Box::new(configuration) }
    }

    fn compact(&mut self, node: NodeId) {
        let applied = self.applied[&node];
        if applied > 0 && self.world.core(node).is_some_and(|core| core.mark().index < applied) {
            let mark = self.mark(applied);
            self.world.request(node, Request::Compact { mark });
            self.seen.compactions += 1;
        }
    }

    /// Judges what happened since the last call, and plays the hosts' part.
    fn judge(&mut self) {
        if !self.loads.is_empty() && self.prng.chance(1, 3) {
            let (node, answer) = self.loads.remove(0);
            self.world.request(node, answer);
        }
        while !self.world.events.is_empty() {
            for event in std::mem::take(&mut self.world.events) {
                match event {
                    Event::Output(node, output) => self.output(node, output),
                    Event::Crashed(_, lost) => self.seen.lost_records += lost as u64,
                    Event::Sent(from, to, message) => {
                        match message {
                            Message::TimeoutNow { .. } => self.told_to_stand(from, to),
                            Message::Vote { transfer: true, .. } => self.seen.handed_over += 1,
                            _ => {}
                        }
                        self.remember(from, to, message);
                    }
                    Event::Delivered(..)
                    | Event::Dropped(..)
                    | Event::Wrote(..)
                    | Event::Synced(..)
                    | Event::Released(..)
                    | Event::Restarted(..) => {}
                }
            }
        }
        for node in self.nodes.clone() {
            let Some(core) = self.world.core(node) else { continue };
            let (last, before) = (core.last_index(), self.last.get(&node).copied());
            self.seen.truncated += u64::from(before.is_some_and(|before| last < before));
            self.last.insert(node, last);
        }
        self.followers_match();
        if self.witnesses {
            self.nothing_rests_on_a_witness_alone();
        }
    }

    /// Up to where a log holds what is committed.
    fn holds(&self, node: NodeId) -> u64 {
        let (commit, terms) = &self.logs[&node];
        let later = self.chain.iter().skip(usize::try_from(*commit).expect("small"));
        commit + later.zip(terms).take_while(|(fixed, term)| fixed.term == **term).count() as u64
    }

    /// What a voting witness has forgotten, a majority holds without it.
    fn nothing_rests_on_a_witness_alone(&mut self) {
        for node in &self.nodes {
            let Some(core) = self.world.core(*node) else { continue };
            let open = core.commit_index() + 1..=core.last_index();
            let terms = open.filter_map(|index| core.term_at(index)).collect();
            self.logs.insert(*node, (core.commit_index(), terms));
        }
        let voters = self.members_at(self.chain.len() as u64).voters;
        for witness in voters.iter().filter(|id| is_witness(*id)) {
            let Some(forgotten) = self.world.core(witness).map(Raft::commit_index) else {
                continue;
            };
            let holds = |id: &NodeId| !is_witness(*id) && self.holds(*id) >= forgotten;
            let holders: NodeSet = voters.iter().filter(holds).collect();
            let is_stored = protocol::quorum::reached(&voters, &holders);
            assert!(
                is_stored,
                "{witness} may forget {forgotten}, which {holders:?} of {voters:?} hold"
            );
        }
    }

    fn output(&mut self, node: NodeId, output: Output) {
        match output {
            Output::Committed { entries } => self.committed(node, entries),
            Output::Leader { term, leading: true, .. } => {
                self.seen.elections += 1;
                self.seen.stood_in += u64::from(self.witnesses && is_witness(node));
                let first = *self.leaders.entry(term).or_insert(node);
                assert_eq!(first, node, "election safety: two leaders in term {term}");
                self.leader_completeness();
            }
            Output::ReadReady { context, index } => {
                let (asked, needed) = self.reads.remove(&context).expect("a read answered twice");
                assert_eq!(asked, node, "a read answered by another node");
                assert!(!self.witnesses || !is_witness(node), "a read of nothing");
                assert!(index >= needed, "a stale read: {index} < {needed}");
                self.seen.reads += 1;
            }
            Output::ReadRefused { context, .. } => {
                self.reads.remove(&context).expect("a read answered twice");
            }
            Output::NeedChunk { to, transfer, seq } => {
                let core = self.world.core(node).expect("it asks");
                assert!(!core.is_a_witness(), "a snapshot of nothing");
                // A view is frozen with chunk 0; the mark names it from then on.
                let index = core.mark().index.max(core.log.base().index).max(1);
                let is_hollow = core.is_witness(to);
                let index = if is_hollow { core.commit_index() } else { index };
                let mark = self.mark(index);
                let bytes = seq.to_le_bytes().as_slice().into();
                let last = seq + 1 >= chunks(index) || is_hollow;
                let flight = core.leads().and_then(|it| it.followers.get(&to));
                self.seen.together +=
                    u64::from(seq > 0 && flight.is_some_and(|it| it.awaits_answer()));
                self.world.request(node, Request::Chunk { to, transfer, mark, seq, bytes, last });
            }
            Output::Spool { prev, entries } => self.spool(node, prev, entries),
            Output::NeedRoom { to, .. } => self.loads.push((node, Request::Room { to })),
            Output::NeedEntries { to, next } => self.load(node, to, next),
            Output::Chunk { mark, seq, bytes, last, .. } => {
                assert_eq!(*bytes, seq.to_le_bytes(), "a chunk under another's number");
                let is_hollow = self.witnesses && is_witness(node);
                assert_eq!(last, seq + 1 == chunks(mark.index) || is_hollow, "chunk {seq}");
                if last {
                    self.world.request(node, Request::Installed { mark });
                }
            }
            Output::Install { mark } => {
                assert_eq!(self.mark(mark.index), mark, "a snapshot of another history");
                let before = self.applied.insert(node, mark.index);
                assert!(before < Some(mark.index), "a snapshot took {node} backwards");
                self.seen.installed += 1;
            }
            Output::ChangeRefused { .. } => self.seen.refused += 1,
            Output::Appended { .. }
            | Output::Refused { .. }
            | Output::TransferOver { .. }
            | Output::Discard { .. }
            | Output::Leader { .. } => {}
        }
    }

    fn spool(&mut self, node: NodeId, prev: crate::LogId, entries: Vec<crate::Entry>) {
        const ROOM: u64 = 40;
        let (first, held) = self.spools.entry(node).or_default();
        if first.index + held.len() as u64 != prev.index {
            (*first, *held) = (prev, Vec::new());
        }
        held.extend(entries);
        let upto = (first.index + held.len() as u64).saturating_sub(ROOM);
        if self.world.core(node).and_then(Raft::spooled).is_some_and(|after| after < upto) {
            self.seen.overrun += 1;
            self.world.request(node, Request::Unspool { upto });
        }
    }

    /// The answer comes some steps later, perhaps in another term or life.
    fn load(&mut self, node: NodeId, to: NodeId, next: u64) {
        assert!(
            !self.witnesses || !is_witness(to),
            "entries for a witness, which a mark would serve"
        );
        let (first, held) = &self.spools[&node];
        let at = usize::try_from(next - first.index - 1).expect("small");
        let before = at.checked_sub(1).map(|before| &held[before]);
        let prev = before.map_or(*first, |it| crate::LogId { term: it.term, index: it.index });
        let entries: Vec<_> = held[at..].iter().take(1 + self.prng.index(4)).cloned().collect();
        assert!(!entries.is_empty(), "{node} asks for {next}, which it has not spooled");
        self.seen.unspooled += entries.len() as u64;
        self.loads.push((node, Request::Entries { to, prev, entries }));
    }

    /// State machine safety: each index once per life, in order, and the same everywhere.
    fn committed(&mut self, node: NodeId, entries: Vec<crate::Entry>) {
        let told_in = self.world.core(node).expect("it commits").term();
        for entry in entries {
            let applied = self.applied.get_mut(&node).expect("a node");
            assert_eq!(entry.index, *applied + 1, "{node} committed out of order");
            *applied = entry.index;
            let at = usize::try_from(entry.index).expect("small") - 1;
            if let Kind::Config(members) = &entry.kind
                && at == self.chain.len()
            {
                self.seen.changes += u64::from(!members.is_joint());
                self.seen.joint += u64::from(members.is_joint());
                let leads = self.world.core(node).is_some_and(Raft::is_leading);
                self.seen.removed += u64::from(leads && !members.contains(node));
            }
            if at == self.chain.len() {
                self.chain.push(Fixed { term: entry.term, kind: entry.kind, told_in });
                self.seen.committed += 1;
                if self.faults {
                    self.a_majority_holds(node, (entry.term, entry.index));
                }
                self.leader_completeness();
            } else {
                let fixed = &self.chain[at];
                let same = fixed.term == entry.term && fixed.kind == entry.kind;
                assert!(same, "state machine safety: {node} differs at {}", entry.index);
            }
        }
    }

    /// Whether a node may hold this entry, for all that can be seen.
    fn may_hold(&self, node: NodeId, (term, index): (u64, u64)) -> bool {
        let holds = |it: &Raft| index < it.base().index || it.term_at(index) == Some(term);
        self.world.core(node).is_none_or(holds)
    }

    /// Of the voters as of an entry that `leader` has just committed, or of later ones.
    fn a_majority_holds(&self, leader: NodeId, entry: (u64, u64)) {
        let holders = self.nodes.iter().copied().filter(|id| self.may_hold(*id, entry)).collect();
        let log = &self.world.core(leader).expect("it commits").log;
        let is_held = log.configurations_from(entry.1).any(|it| it.reached(&holders));
        assert!(is_held, "{entry:?} is committed, and only {holders:?} hold it");
    }

    /// What a leader takes a follower to hold, it does, unless it has met a later one.
    fn followers_match(&self) {
        for core in self.nodes.iter().filter_map(|id| self.world.core(*id)) {
            for (id, progress) in core.leads().into_iter().flat_map(|it| &it.followers) {
                let Some(term) = core.term_at(progress.matched) else { continue };
                let has_left = self.world.core(*id).is_some_and(|it| it.term() > core.term());
                assert!(
                    has_left || self.may_hold(*id, (term, progress.matched)),
                    "{id} does not match"
                );
            }
        }
    }

    /// Whoever leads a term holds everything committed in earlier ones.
    fn leader_completeness(&self) {
        for node in &self.nodes {
            let Some(core) = self.world.core(*node).filter(|core| core.is_leading()) else {
                continue;
            };
            for (at, fixed) in self.chain.iter().enumerate().rev().take(20) {
                let index = at as u64 + 1;
                if fixed.told_in <= core.term()
                    && index > core.mark().index.max(core.log.base().index)
                {
                    let held = core.term_at(index);
                    assert_eq!(held, Some(fixed.term), "leader completeness: {node} at {index}");
                }
            }
        }
    }

    /// Log matching: where two logs agree on index and term, they agree on all before.
    fn logs_match(&self) {
        let cores: Vec<&Raft> = self.nodes.iter().filter_map(|id| self.world.core(*id)).collect();
        for (at, a) in cores.iter().enumerate() {
            a.log.check_deep();
            for b in &cores[at + 1..] {
                let mut agreed = false;
                for entry in a.log.entries().collect::<Vec<_>>().into_iter().rev() {
                    let Some(other) = b.log.entries().find(|e| e.index == entry.index) else {
                        continue;
                    };
                    let same = entry == other;
                    assert!(same || entry.term != other.term, "log matching: {entry:?} {other:?}");
                    assert!(same || !agreed, "log matching: differ before an equal entry");
                    agreed |= same;
                }
            }
        }
    }

    /// Whether the group's members, as they are decided, have applied up to `goal`; witnesses wait for the lost.
    fn members_have(&self, goal: u64, lost: Option<NodeId>) -> bool {
        let members = self.members_at(self.chain.len() as u64);
        let excused =
            |id: NodeId| lost.is_some_and(|lost| id == lost || self.witnesses && is_witness(id));
        let have = |id: NodeId| self.applied[&id] >= goal || excused(id);
        !members.is_joint() && members.members().iter().all(have)
    }

    /// In every other world: who has the best log, of those without whom all voters that may yet count have a majority.
    fn dispensable(&self) -> Option<NodeId> {
        let decided = self.chain.len() as u64;
        let cores = || self.nodes.iter().filter_map(|id| self.world.core(*id));
        let open = cores().flat_map(|core| core.log.entries()).filter(|it| it.index > decided);
        let mut all = Vec::from([self.members_at(decided).clone()]);
        all.extend(open.filter_map(|entry| match &entry.kind {
            Kind::Config(members) => Some(Configuration::clone(members)),
            _ => None,
        }));
        let is_spare = |core: &&Raft| {
            let others = self.nodes.iter().copied().filter(|id| *id != core.config.id).collect();
            all.iter().all(|members| members.reached(&others))
        };
        let best = cores().filter(is_spare).max_by_key(|core| core.log.last());
        best.filter(|_| self.faults && decided.is_multiple_of(2)).map(|core| core.config.id)
    }

    /// With witnesses the full replica that holds most is lost for good: the others must do without it.
    fn heal(&mut self) {
        let may_go = |id: &NodeId| self.witnesses && self.faults && !is_witness(*id);
        let lost = self.nodes.iter().copied().filter(may_go).max_by_key(|id| self.holds(*id));
        for node in self.nodes.clone() {
            self.restart(node);
        }
        let lost = lost.or(self.dispensable());
        if let Some(lost) = lost {
            self.world.crash(lost);
        }
        self.mood.hop = 20;
        let (goal, mut context) = (self.chain.len() as u64 + 3, u64::MAX / 2);
        // Half a minute: a candidate whose disk was slow waits for eleven seconds, and may be the only one.
        for _ in 0..3_000 {
            for ((from, to), count) in self.world.links().collect::<Vec<_>>() {
                for _ in 0..count {
                    self.world.deliver(from, to, 0);
                    self.judge();
                }
            }
            for node in self.nodes.clone() {
                self.world.sync(node);
                let short = |core: &Raft| core.is_leading() && core.last_index() < goal;
                if self.world.core(node).is_some_and(short) {
                    context += 1;
                    let payload = [1u8].as_slice().into();
                    self.world
                        .request(node, Request::Propose { context, payloads: [payload].into() });
                }
            }
            self.time();
            self.judge();
            if self.applied.values().max() >= Some(&goal) && self.members_have(goal, lost) {
                self.logs_match();
                return;
            }
        }
        panic!("no progress in a healed world: applied {:?}, goal {goal}", self.applied);
    }
}

/// Another set of members, or another leader: one of `heirs`.
pub(super) fn another(
    prng: &mut Prng,
    now: &Configuration,
    nodes: &[NodeId],
    heirs: &[NodeId],
    context: u64,
) -> Option<Request> {
    let some = |prng: &mut Prng, from: Vec<NodeId>| -> NodeSet {
        from.into_iter().filter(|_| prng.chance(2, 3)).collect()
    };
    let Configuration { voters, learners, .. } = now.clone();
    let members: Vec<NodeId> = voters.iter().chain(learners.iter()).collect();
    Some(match prng.below(8) {
        0..3 => {
            let strangers = nodes.iter().copied().filter(|id| !members.contains(id)).collect();
            let joining = some(prng, strangers);
            let learners = learners.iter().chain(joining.iter()).collect();
            Request::Change { context, voters, learners }
        }
        3..6 => {
            let voters = some(prng, members.clone());
            let rest = members.into_iter().filter(|id| !voters.contains(*id)).collect();
            let learners = some(prng, rest);
            Request::Change { context, voters, learners }
        }
        6 => match heirs {
            [] => return None,
            [only] => Request::Transfer { to: *only },
            _ => Request::Transfer { to: *prng.pick(heirs) },
        },
        _ => Request::StepDown,
    })
}

/// All others learn; once they do, one of them votes instead of a voter of its kind.
fn replacement(prng: &mut Prng, now: &Configuration, nodes: &[NodeId], context: u64) -> Request {
    let mut voters = now.voters.clone();
    if !now.learners.is_empty() {
        let comes = *prng.pick(&Vec::from_iter(now.learners.iter()));
        let alike = Vec::from_iter(voters.iter().filter(|id| is_witness(*id) == is_witness(comes)));
        if !alike.is_empty() {
            voters.remove(*prng.pick(&alike));
        }
        voters.insert(comes);
    }
    let learners = nodes.iter().copied().filter(|id| !voters.contains(*id)).collect();
    Request::Change { context, voters, learners }
}

/// What kind of world a seed is for.
#[derive(Clone, Copy, Debug)]
pub(super) struct Sort {
    /// Messages are lost, nodes crash, clocks run ahead.
    pub faults: bool,
    /// Members change and leaders hand over.
    pub changes: bool,
    /// Some replicas have no state.
    pub witnesses: bool,
    /// Few entries stay in memory, and hosts spool.
    pub spools: bool,
}

pub(super) fn run(seed: u64, sort: Sort, planted: Planted) -> Seen {
    Trial::new(seed, sort, planted).run(if sort.faults { 4000 } else { 6000 })
}

#[test]
fn random_worlds_are_safe_and_recover() {
    let mut sum = Seen::default();
    for seed in 0..300 {
        sum.add(&run(
            seed,
            Sort { faults: true, changes: false, witnesses: false, spools: false },
            Planted::NONE,
        ));
    }
    assert!(sum.elections > 300 && sum.committed > 3000 && sum.reads > 300, "{sum:?}");
    assert!(sum.truncated > 20 && sum.installed > 20 && sum.compactions > 300, "{sum:?}");
    assert!(sum.lost_records > 100 && sum.restarts > 300 && sum.together > 50, "{sum:?}");
}

#[test]
fn groups_whose_members_change_are_safe_and_recover() {
    let mut sum = Seen::default();
    for seed in 0..400 {
        let faults = seed % 4 > 0;
        sum.add(&run(
            seed,
            Sort { faults, changes: true, witnesses: false, spools: false },
            Planted::NONE,
        ));
    }
    assert!(sum.changes > 600 && sum.joint > 300 && sum.refused > 300, "{sum:?}");
    assert!(sum.handed_over > 100 && sum.removed > 30, "{sum:?}");
    assert!(sum.truncated > 20 && sum.installed > 20 && sum.lost_records > 100, "{sum:?}");
}

#[test]
fn groups_with_a_witness_go_on_with_any_majority() {
    let mut sum = Seen::default();
    for seed in 0..240 {
        let sort =
            Sort { faults: seed % 8 > 0, changes: seed % 3 > 0, witnesses: true, spools: false };
        sum.add(&run(seed, sort, Planted::NONE));
    }
    assert!(sum.stood_in > 200 && sum.joint > 40 && sum.installed > 100, "{sum:?}");
}

#[test]
fn followers_that_are_fed_from_a_spool_get_the_same_log() {
    let mut sum = Seen::default();
    for seed in 0..200 {
        let sort =
            Sort { faults: true, changes: seed % 2 > 0, witnesses: seed % 5 == 0, spools: true };
        sum.add(&run(seed, sort, Planted::NONE));
    }
    assert!(sum.unspooled > 1_000 && sum.overrun > 20 && sum.installed > 20, "{sum:?}");
}

#[test]
fn equal_seeds_give_equal_runs() {
    let digest = |seed| {
        let sort = Sort { faults: true, changes: true, witnesses: false, spools: false };
        let mut trial = Trial::new(seed, sort, Planted::NONE);
        let mut into = protocol::Digest::default();
        for _ in 0..1000 {
            trial.act();
            trial.judge();
        }
        for id in &trial.nodes {
            if let Some(core) = trial.world.core(*id) {
                protocol::Protocol::digest(core, &protocol::Renaming::default(), &mut into);
            }
        }
        core::hash::Hasher::finish(&into)
    };
    assert_eq!(digest(7), digest(7));
    assert_ne!(digest(7), digest(8));
}

/// Bugs found in worlds whose members stay.
pub(super) const MUTANTS: [Mutant; 10] = [
    Mutant::InstallOverNewer,
    Mutant::SpareTheQuickest,
    Mutant::VoteTwice,
    Mutant::ForgetVote,
    Mutant::AckBeforeSync,
    Mutant::CommitEarlierTerm,
    Mutant::ReadWithoutQuorum,
    Mutant::ReadBeforeNoop,
    Mutant::TruncateCommitted,
    Mutant::CountStaleAck,
];

/// Bugs found in worlds whose members change.
pub(super) const CHANGE_MUTANTS: [Mutant; 8] = [
    Mutant::CountItselfRemoved,
    Mutant::CountNewHalfOnly,
    Mutant::ConfigurationWhenCommitted,
    Mutant::KeepTruncatedConfiguration,
    Mutant::CountLearners,
    Mutant::CountStrangersVote,
    Mutant::TransferWithoutLog,
    Mutant::LeaveJointEarly,
];

/// Bugs found in worlds with witnesses. Two others take more coincidence than these bring about: they have scripts.
pub(super) const WITNESS_MUTANTS: [Mutant; 1] = [Mutant::WitnessNeverStands];
