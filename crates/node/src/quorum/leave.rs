//! Replicas whose keyspace was dropped.
//!
//! Any node may acknowledge a write by itself, so one that misses a drop loses what it takes until it hears. Two guards
//! make that rare: nothing is dropped behind the back of a silent node without the operator's word, and a node that
//! starts asks for news before it serves. Neither can be perfect, since a node that is cut off is promised to serve.

use super::is_leaderless;
use crate::api::Event;
use crate::catalog::{CATALOG_GROUP, Change};
use crate::message::GroupId;
use crate::state::{Node, Timer};
use protocol::Effects;
use stdx::{NodeId, Now};
use wire::resp::Reply;

/// For so many of the longest election timeouts a node that has started waits for the catalog's leader.
const ELECTIONS: u32 = 2;

impl Node {
    /// The first step of a life.
    pub(crate) fn expect_news(&mut self, now: Now) {
        let (shortest, longest) = self.config.usual_election();
        let deaf_longer = self.config.election.0 - shortest; // On probation.
        self.quorums.wary_until = now.mono + deaf_longer + ELECTIONS * longest;
    }

    /// Whether requests wait: their keyspace may have been dropped while this node was down (and see `gateway::early`).
    pub(crate) fn awaits_news(&self, now: Now) -> bool {
        now.mono < self.quorums.wary_until && self.census.behind.contains_key(&CATALOG_GROUP)
    }

    /// How a keyspace is dropped, if the operator gives up the nodes that are `lost`.
    pub(crate) fn drop_of(&self, now: Now, name: &str, lost: Vec<NodeId>) -> Result<Change, Reply> {
        let served = self.catalog().get(name).filter(|it| it.active);
        let served = served.filter(|it| is_leaderless(it.contract.replication));
        // Before that level nobody could give the word.
        if let Some(keyspace) = served.filter(|_| self.level >= crate::level::DROP_WITHOUT.0) {
            // One that is leaving counts too: it serves its clients until it is gone.
            let others = self.started().filter(|node| *node != self.identity.node);
            // Patient gossip takes long to give one up.
            let is_patient = self.config.election > self.config.usual_election();
            let is_unheard = |node| is_patient && !self.alive.is_heard(now, node, self.lately());
            let silent: Vec<NodeId> =
                others.filter(|node| !self.answers(now, *node) || is_unheard(*node)).collect();
            if let Some(node) = silent.iter().find(|node| !lost.contains(node)) {
                let all: Vec<String> = silent.iter().map(ToString::to_string).collect();
                return Err(Reply::err(format!(
                    "ERR node {node} does not answer, and may go on taking writes to {name}, which would be lost: \
                     bring it back, or drop the keyspace WITHOUT {}",
                    all.join(",")
                )));
            }
            let mut owners = keyspace.partitions.iter().flat_map(|it| &it.members);
            if !owners.any(|(_, node)| lost.contains(node)) {
                return Ok(Change::Drop { name: name.into() }); // The catalog misses only owners.
            }
        }
        let name = name.into();
        Ok(if lost.is_empty() { Change::Drop { name } } else { Change::DropWithout { name, lost } })
    }

    /// The catalog has moved: replicas of keyspaces that it names no more go, and leave behind that they were here.
    pub(crate) fn leave_quorums(&mut self, out: &mut Effects<Node>) {
        let held = self.quorums.members.keys().copied();
        let gone: Vec<GroupId> = held.filter(|id| self.catalog().is_past(*id)).collect();
        for id in &gone {
            let member = self.quorums.remove(*id).expect("just seen");
            self.timers.set(Timer::Quorum(*id), None);
            self.used -= member.memory;
            self.sweep.pick_up(member.core.dissolve());
            self.moves.gone.insert(*id, member.info.replica);
            let keyspace = member.info.keyspace.name;
            Node::event(out, Event::ReplicaDeleted { keyspace });
        }
        if !gone.is_empty() {
            self.quorums.forget(&gone);
            self.write_base(out);
            self.release_log(out);
        }
    }
}
