//! Gateways that ask a group which has a replica here, and what they hear.

mod unclaimed;

use crate::group::Asker;
use crate::message::{Content, GroupId};
use crate::proposal::{Body, Outcome};
use crate::session::LAST_LIFE;
use crate::state::Node;
use protocol::Effects;
use stdx::{NodeId, Now};
pub(crate) use unclaimed::Unclaimed;

impl Node {
    /// Tells the gateway what became of its write: ours directly, another's if this replica leads.
    pub(crate) fn answer_write(
        &mut self,
        now: Now,
        id: GroupId,
        asker: Asker,
        outcome: Outcome,
        out: &mut Effects<Node>,
    ) {
        let is_ours = asker.node == self.identity.node;
        if is_ours && asker.life != self.identity.life || asker.life == LAST_LIFE {
            return;
        }
        let group = &self.groups[&id];
        if group.is_quarantined() {
            return; // What it computes is nobody's answer: that of a sound leader comes.
        }
        if is_ours {
            return self.resolve(now, asker.number, outcome, out);
        }
        let is_retry = matches!(outcome, Outcome::Forgotten);
        let outcome = match outcome {
            Outcome::Forgotten => self.unclaimed.get(id, asker).cloned().unwrap_or(outcome),
            _ => outcome,
        };
        let leads = group.raft.is_leading();
        // A replica beside the gateway mostly has it too, but not one that lags or is quarantined.
        let has_replica = group.full_nodes().any(|node| node == asker.node);
        if !has_replica || leads {
            self.keep_answer(now, id, (asker, has_replica), &outcome);
        }
        if leads && has_replica && !is_retry {
            self.send_answer(id, asker, outcome, out); // In line it would hold up what is waited for.
        } else if leads {
            self.send_back(now, (id, asker, true), outcome, out);
        }
    }

    pub(crate) fn send_answer(
        &self,
        group: GroupId,
        Asker { node, life, number }: Asker,
        outcome: Outcome,
        out: &mut Effects<Node>,
    ) {
        // Early: it speaks of committed state, or of something that was not done here.
        let content = Content::Answer { group, number, life, outcome };
        out.send_early(node, self.packet(content));
    }

    pub(crate) fn answer_read(
        &mut self,
        now: Now,
        id: GroupId,
        asker: Asker,
        outcome: Outcome,
        out: &mut Effects<Node>,
    ) {
        if asker.node == self.identity.node {
            self.resolve(now, asker.number, outcome, out);
        } else {
            self.send_back(now, (id, asker, false), outcome, out);
        }
    }

    /// Another node's gateway asks for a write.
    pub(crate) fn forwarded_write(
        &mut self,
        now: Now,
        id: GroupId,
        from: NodeId,
        body: Body,
        out: &mut Effects<Node>,
    ) {
        let Some(session) = body.session else { return }; // Only what can be told from its retry.
        let asker = Asker { node: from, life: session.life, number: session.sequence };
        if session.node != from {
            return; // Another's session.
        }
        let name = (session.node, session.life, session.sequence);
        if self.groups.get(&id).is_some_and(|group| group.forwarded.contains(&name)) {
            return; // A retry of what is in the log already: its answer comes when it is applied.
        }
        if self.freight.carries(now, asker) {
            return; // Its answer is on its way.
        }
        match self.groups.get(&id) {
            Some(group) if group.raft.is_leading() => {
                if let Some(outcome) = group.waited(&session) {
                    return self.answer_write(now, id, asker, outcome, out);
                }
                if self.takes_writes(group) && !self.is_misplaced(&body.operation) {
                    self.groups.get_mut(&id).expect("just seen").forwarded.insert(name);
                    self.gather_write(id, body);
                }
            }
            group => {
                let leader = group.and_then(|group| group.leader_node());
                self.send_answer(id, asker, Outcome::NotLeader(leader), out);
                self.asked_astray(now, id, out);
            }
        }
    }

    /// Another node's gateway has come here: perhaps since it has waited for the leader in vain, and has no replica
    /// that could stand.
    pub(crate) fn asked_astray(&mut self, now: Now, id: GroupId, out: &mut Effects<Node>) {
        let follows = self.groups.get(&id).filter(|group| !group.raft.is_leading());
        if follows.and_then(|group| group.leader_node()).is_some_and(|it| !self.is_responsive(it)) {
            self.doubt_leader(now, id, out);
        }
    }
}
