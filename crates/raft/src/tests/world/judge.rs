//! What must hold after every event, and the hosts' part in answer to each output.

use super::*;

impl Trial {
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

    /// Judges what happened since the last call, and plays the hosts' part.
    pub(super) fn judge(&mut self) {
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
    pub(super) fn holds(&self, node: NodeId) -> u64 {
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
    pub(super) fn logs_match(&self) {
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
}
