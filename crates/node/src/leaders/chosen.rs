//! An operator says who is to lead (Ongaro's thesis, section 3.10).
//!
//! The request is a linearizable read. Any other leader hands over and says so, and the gateway asks again: OK comes
//! only from the chosen node, once it is known to have led after the request came. A group takes no writes while it is
//! handed over, so that is done once for a request, however it ends (again only if the answer is lost).
//!
//! The chosen node keeps the group for as long as it leads it and is not slow. That is in its memory only: after an
//! election the rules are back.

use crate::message::GroupId;
use crate::proposal::Outcome;
use crate::state::Node;
use protocol::{Effects, Input};
use stdx::{Mutant, NodeId, Now};
use wire::resp::Reply;

const LAGS: &str = "it has not caught up";

impl Node {
    /// Answers [`crate::Operation::Lead`], which is confirmed.
    pub(crate) fn lead_at(
        &mut self,
        now: Now,
        id: GroupId,
        (node, begun): (NodeId, bool),
        out: &mut Effects<Node>,
    ) -> Outcome {
        let (done, again) = (Outcome::Done(vec![Reply::ok()]), Outcome::NotLeader(None));
        let group = self.groups.get_mut(&id).expect("it was read");
        if !group.raft.is_leading() || group.raft.is_handing_over() {
            return again;
        }
        if node == self.identity.node && group.is_in_doubt() {
            let name = &group.info.keyspace.name;
            let text =
                format!("ERR node {node} leads {name} only until another can: it is in doubt");
            return Outcome::Done(vec![Reply::err(text)]);
        }
        if node == self.identity.node {
            group.chosen = true;
            return done;
        }
        let planted = self.config.planted;
        let is_new = self.is_new_leader(now, &self.groups[&id]);
        let why = match self.heir_on(now, id, node) {
            Err(LAGS) if is_new && !begun => return again, // It has yet to hear those that are further away.
            Err(why) => why,
            Ok(_) if begun && !planted.is(Mutant::HandOverAgain) => {
                "it was asked to take over, in vain"
            }
            Ok(to) => {
                self.drive(now, id, Input::Request(raft::Request::Transfer { to }), out);
                return if planted.is(Mutant::ChosenTooSoon) { done } else { Outcome::Waits };
            }
        };
        let (name, me) = (&self.groups[&id].info.keyspace.name, self.identity.node);
        let text = format!("ERR node {node} cannot lead {name} now: {why}; node {me} does");
        Outcome::Done(vec![Reply::err(text)])
    }

    /// The replica on `node`, if it can take over at once: while a group waits for one that does not, it takes no
    /// writes.
    fn heir_on(&self, now: Now, id: GroupId, node: NodeId) -> Result<NodeId, &'static str> {
        let group = &self.groups[&id];
        let replica = group.info.keyspace.replica_on(node);
        let replica = replica.filter(|replica| group.raft.voters().contains(*replica));
        let replica = replica.ok_or("it has no replica that votes")?;
        if !self.answers(now, node) || self.alive.is_silent(node) {
            return Err("it does not answer");
        }
        if self.alive.is_on_probation(now, node) {
            return Err("it has just been started");
        }
        if self.leaders.peers.get(&node).is_some_and(|(_, standing)| standing.slow) {
            return Err("it is slow, its clock is wrong or it is being stopped");
        }
        if group.raft.shuns(replica) {
            return Err("its replica is in doubt, or is being rebuilt");
        }
        if !group.raft.is_settled() {
            return Err("members are changing");
        }
        group.raft.could_lead(now.mono, replica).then_some(replica).ok_or(LAGS)
    }
}
