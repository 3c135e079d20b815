//! Linearizable registers go to other nodes, from one epoch to the next (`abd`: `change`).
//!
//! The catalog's number for a move is the epoch that comes after it, whether it is done or given up: the catalog
//! decides once, so an epoch has one set of owners. It announces the move; each owner to be fetches, seals, and says
//! so to the others; whoever of them sees that enough are ready reports it, and with that the catalog opens the epoch.
//!
//! Replicas remember by themselves in which epoch they are. All here is said again after each change of the catalog and
//! each start, and does nothing the second time.

use super::served::{Core, Word};
use crate::catalog::{Move, Partition};
use crate::message::GroupId;
use crate::state::{Node, Timer};
use abd::{Abd, Change, Configuration, Request};
use alloc::string::String;
use protocol::{Effects, Input};
use stdx::{NodeId, NodeSet, Now};

fn nodes(places: &[(NodeId, NodeId)]) -> NodeSet {
    places.iter().map(|(_, node)| *node).collect()
}

/// What the newest move of its partition has to say to a replica, if that is news.
fn news(partition: &Partition, it: &Move, core: &Abd, me: NodeId) -> Option<Request> {
    let (epoch, to) = (it.epoch, nodes(&it.to));
    if epoch <= core.configuration().epoch {
        return None;
    }
    if !it.is_underway() {
        let owners = nodes(&partition.members);
        return Some(Request::Opened(Configuration { epoch, owners }));
    }
    let joins = core.joins().is_some_and(|(joins, _)| joins >= epoch);
    let wanted = to.contains(me) && !joins;
    wanted.then(|| Request::Change(Change { epoch, from: nodes(&it.from), to }))
}

impl Node {
    /// Tells the replicas here what the catalog says of their owners; reports what may open.
    pub(super) fn drive_epochs(&mut self, now: Now, out: &mut Effects<Node>) {
        let me = self.identity.node;
        let core = |id: GroupId| self.quorums.members.get(&id)?.core.registers();
        let moves = self.catalog().moves();
        let news: Vec<(GroupId, Request)> = moves
            .filter_map(|(partition, it)| {
                let core = core(partition.group)?;
                Some((partition.group, news(partition, it, core, me)?))
            })
            .collect();
        for (id, request) in news {
            self.drive_quorum(now, id, Word::Registers(Input::Request(request)), out);
        }
        let members = self.quorums.members.iter();
        let joins = |core: &Core| core.registers().is_some_and(|core| core.joins().is_some());
        let joining: Vec<GroupId> =
            members.filter(|(_, it)| joins(&it.core)).map(|(id, _)| *id).collect();
        if !joining.is_empty() {
            // What is reported may be lost.
            let again = now.mono + self.config.heartbeat;
            let next = self.timers.get(Timer::Move).map_or(again, |at| at.min(again));
            self.timers.set(Timer::Move, Some(next));
        }
        for id in joining {
            self.open_epoch(now, id, out);
        }
    }

    /// Reports to the catalog that enough owners of the epoch to be are ready, if they are.
    pub(super) fn open_epoch(&mut self, now: Now, id: GroupId, out: &mut Effects<Node>) {
        let core = self.quorums.members.get(&id).and_then(|member| member.core.registers());
        let Some(epoch) = core.and_then(Abd::prepared) else { return };
        let partition = self.catalog().partition(id);
        let underway = partition.and_then(|it| Some((it.name.clone(), it.move_underway()?.epoch)));
        if let Some((name, epoch)) = underway.filter(|(_, wanted): &(String, u64)| *wanted == epoch)
        {
            self.report_owners(now, id, (name, epoch), out);
        }
    }

    /// How far the newest move of a partition over quorums is, as far as the replica here knows.
    pub(super) fn owners_progress(&self, partition: &Partition) -> Option<String> {
        let it = partition.newest_move.as_ref()?;
        let core = &self.quorums.members.get(&partition.group)?.core;
        let is_joint = core.versions().is_some_and(|core| core.members().replaced.is_some());
        let core = core.registers();
        let joins = core.and_then(Abd::joins).filter(|_| it.is_underway());
        let how = match joins {
            Some(_) if core.and_then(Abd::prepared).is_some() => {
                "the new owners have all: the catalog is told"
            }
            Some((_, true)) => "the old owners are sealed, the new ones fetch what came last",
            Some((_, false)) => "new owners fetch what the old ones hold",
            None if it.is_underway() && is_joint => {
                "quorums are joint, the new owner fetches what came last"
            }
            None if it.is_underway() => "the new owner catches up",
            None => it.progress(None),
        };
        Some(format!("{}: {it}: {how}", partition.name))
    }
}
