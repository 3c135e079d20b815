//! Replicas whose keyspace was dropped.

use crate::api::Event;
use crate::message::GroupId;
use crate::state::{Node, Timer};
use protocol::Effects;

impl Node {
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
