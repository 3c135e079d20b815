//! The end of a run: the faults cease, and the group must go on, without its best replica if it may.

use super::*;

impl Trial {
    /// With witnesses the full replica that holds most is lost for good: the others must do without it.
    pub(super) fn heal(&mut self) {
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
}
