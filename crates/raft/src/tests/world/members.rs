//! Changes of members and of leaders, drawn at random.

use super::*;

impl Trial {
    pub(super) fn reorganize(&mut self, node: NodeId, context: u64) {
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
    pub(super) fn members_at(&self, index: u64) -> Configuration {
        let upto = usize::try_from(index).expect("small");
        let brought = self.chain[..upto].iter().rev().find_map(|fixed| match &fixed.kind {
            Kind::Config(members) => Some(members.clone()),
            Kind::Noop | Kind::Command(_) => None,
        });
        brought.map_or_else(|| Configuration::of(self.founders.clone()), |it| *it)
    }
}

/// Another set of members, or another leader: one of `heirs`.
pub(in crate::tests) fn another(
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
