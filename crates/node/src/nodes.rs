//! Nodes come and go: each follows the register that the catalog holds, and tells it about itself.
//!
//! Every node has a replica of the catalog, under its own number. The catalog's leader sees to it that the right ones
//! vote (`Nodes::electorate`), that nodes which leave are emptied and then struck out, and that replicas are spread
//! (`catalog/plan.rs`): one step at a time, each derived from what there is, so it may be taken again by whoever leads
//! then.

use crate::api::{Neighbours, Output};
use crate::catalog::{
    CATALOG_GROUP, Change, NodeChange, Nodes, Planned, Registered, Room, Standing,
};
use crate::gateway::Owner;
use crate::message::{Content, Record};
use crate::progress::Held;
use crate::proposal::Operation;
use crate::state::{Node, Timer};
use core::cmp::Ordering;
use protocol::{Effects, Input};
use stdx::{Mutant, NodeId, NodeSet, Now};

/// Members of the catalog's group: who votes, and who does not.
type Members = (NodeSet, NodeSet);

impl Node {
    /// The catalog has moved.
    pub(crate) fn follow_nodes(&mut self, now: Now, out: &mut Effects<Node>) {
        if self.catalog().register().version() > self.cluster.nodes.version() {
            self.meet_nodes(now, self.catalog().register().clone(), out);
        }
    }

    /// Another says what it holds, and which register it knows.
    pub(crate) fn hear_holds(
        &mut self,
        from: NodeId,
        (version, held): (u64, Held),
        out: &mut Effects<Node>,
    ) {
        self.leaders.held.insert(from, held);
        self.introduce(from, version, out);
    }

    /// Another says which register it knows. Who leads the catalog may have joined while that node was away: it would
    /// refuse to hear the one from whom it would learn that, and somebody else has to tell it. It may even have missed
    /// the feature level from which on it would say what it knows; so it says that to whoever knows more.
    pub(crate) fn introduce(&self, to: NodeId, known: u64, out: &mut Effects<Node>) {
        let version = self.cluster.nodes.version();
        let content = match known.cmp(&version) {
            Ordering::Less => Content::Nodes(self.cluster.nodes.clone()),
            Ordering::Equal => return,
            Ordering::Greater => Content::Holds { version, held: self.held() },
        };
        out.send_early(to, self.packet(content)); // Early: it was committed.
    }

    /// Tells a silent node unasked: all whom it knows may have left, so that it has nobody to ask. The catalog's voters
    /// do, since they may need it to elect a leader.
    pub(crate) fn call_back(&self, now: Now, node: NodeId, out: &mut Effects<Node>) {
        let votes = self.groups[&CATALOG_GROUP].raft.configuration().votes(self.identity.node);
        if votes
            && self.level >= crate::level::INTRODUCE
            && !self.alive.is_heard(now, node, self.lately())
        {
            self.introduce(node, 0, out);
        }
    }

    /// A register is believed of a stranger if it has this node's disk: no other cluster's does.
    pub(crate) fn hear_stranger(&mut self, now: Now, content: &Content, out: &mut Effects<Node>) {
        let is_own = |it: &Registered| it.disk == Some(self.identity.disk);
        if let Content::Nodes(register) = content
            && register.get(self.identity.node).is_some_and(is_own)
            && register.version() > self.cluster.nodes.version()
        {
            // Only now can it speak to those who would know if it has forgotten something.
            self.vouching.begin(now, self.timeouts.owed(&self.config), &self.config);
            self.meet_nodes(now, register.clone(), out);
        }
    }

    /// If a register is newer than what this node knew, it holds from now on.
    pub(crate) fn meet_nodes(&mut self, now: Now, register: Nodes, out: &mut Effects<Node>) {
        if register.version() > self.cluster.nodes.version() {
            self.cluster.nodes = register;
            if !self.config.planted.is(Mutant::BelieveOldFarewell) {
                self.leaders.farewells = NodeSet::default();
            }
            out.persist(Record::Cluster(self.cluster.clone()));
            self.alive.forget(|node| self.cluster.nodes.is_gone(node));
            self.timeouts.forget(|node| self.cluster.nodes.is_gone(node));
            let places = self.cluster.nodes.places();
            if let Some(group) = self.groups.get_mut(&CATALOG_GROUP) {
                group.info.keyspace.members = places;
                self.census.look(CATALOG_GROUP, group); // Its leader may have had no address until now.
            }
            // Early: where others are promises nothing.
            out.output_early(Output::Neighbours(self.neighbours()));
            if self.cluster.nodes.is_gone(self.identity.node) {
                return self.dismissed(out);
            }
            // It may have been alone until now.
            self.listen_on(now);
            self.place_leaders_on(now);
            self.gossip_on(now);
            // One that is gone may have had clients that wait, and an older release.
            self.dismiss_absent(now, out);
            self.note_gone();
            self.raise_level(now, out);
        }
    }

    /// This node was struck out: whatever it holds is held by others, and nobody hears it.
    pub(crate) fn dismissed(&mut self, out: &mut Effects<Node>) {
        out.persist(Record::Dismissed);
        self.stop(Output::Dismissed, out);
    }

    /// Founders that were struck out and emptied, or were added to the list later, would found a second cluster beside
    /// the first. It stays at level 0 for want of the founder who says so; one that has met all its own goes on.
    /// Nothing is noted: this may be a mix-up.
    pub(crate) fn unwanted(&mut self, out: &mut Effects<Node>) {
        if self.level == 0 && !self.config.members.is_empty() {
            let (node, cluster) = (self.identity.node, &self.config.cluster);
            let why = format!(
                "cluster {cluster} runs at a founder's address, and has no node {node}: it is not founded again. To \
                 join it, empty the folder (what was written here is not there), take `node` and `[[join]]` out of \
                 the configuration, and say `atoll node join`. Else compare `cluster` and `[[join]]` of all founders"
            );
            self.stop(Output::Stop(why), out);
        }
    }

    /// A founder that was struck out before it had heard the cluster's number cannot be sure that it is meant. If it
    /// hears no majority either it ends, or it would acknowledge sloppy writes that nobody ever gets.
    pub(crate) fn former(&mut self, now: Now, out: &mut Effects<Node>) {
        if self.level == 0 {
            self.unwanted(out);
        } else if self.is_apart(now) {
            let (node, cluster) = (self.identity.node, &self.config.cluster);
            let why = format!(
                "cluster {cluster} at a founder's address has taken out its node {node}, and this one hears no \
                 majority. If `atoll node list` there shows your cluster, this node was taken out while it was away \
                 (docs/nodes.md); else two clusters have one name: compare `[[join]]`. The folder is as it was"
            );
            self.stop(Output::Stop(why), out);
        }
    }

    /// Whom this node speaks with. Until all founding nodes have registered, the configuration knows better.
    pub fn neighbours(&self) -> Neighbours {
        let me = self.identity.node;
        let founding = |node: NodeId| {
            let known = self.config.members.iter().find(|member| member.node == node);
            known.map_or_else(String::new, |member| member.address.peer.clone())
        };
        let reached = |(node, registered): (NodeId, &Registered)| {
            let peer = &registered.address.peer;
            (node, if peer.is_empty() { founding(node) } else { peer.clone() })
        };
        let nodes =
            self.cluster.nodes.iter().filter(|(node, _)| *node != me).map(reached).collect();
        let register = &self.cluster.nodes;
        Neighbours { cluster: register.cluster(), next: register.next(), nodes }
    }

    /// Whether others dial an address at which this node no longer is: they hear it, and it hears nobody.
    pub(crate) fn has_moved(&self) -> bool {
        let known = self.cluster.nodes.get(self.identity.node).map(|it| &it.address.peer);
        known.is_some_and(|it| !it.is_empty() && *it != self.config.reached().peer)
    }

    /// On the catalog's leader: whether a node says that it has moved to another member's address, and there is no
    /// majority without the two. Their folders were probably swapped. That would be committed only when it is undone,
    /// and could never be corrected.
    pub(crate) fn is_misplaced(&self, operation: &Operation) -> bool {
        let Operation::Catalog(change) = operation else { return false };
        let Change::Nodes(
            NodeChange::Present { node, address, .. } | NodeChange::Arrive { node, address, .. },
        ) = &**change
        else {
            return false;
        };
        let voters = self.groups[&CATALOG_GROUP].raft.voters();
        let is_needed = |other| {
            let rest = voters.iter().filter(|voter| ![*node, other].contains(voter));
            rest.count() < protocol::quorum::majority(voters.len())
        };
        let there = self.cluster.nodes.iter().filter(|(_, it)| it.address.peer == address.peer);
        let there: Vec<_> = there.collect();
        !address.peer.is_empty() // That is where no node is.
            && there.iter().all(|(other, _)| other != node)
            && there.iter().any(|(other, it)| it.standing == Standing::Member && is_needed(*other))
    }

    /// Whether it may have moved: it would not know of a wrong address that it has told them in its last life, or
    /// when it asked to join. And newcomers have none of a founder that was away when the first of them came.
    pub(crate) fn may_have_moved(&self) -> bool {
        let (register, catalog) = (&self.cluster.nodes, &self.groups[&CATALOG_GROUP]);
        let is_in_doubt = match register.get(self.identity.node) {
            Some(it) if it.disk.is_none() => {
                register.version() > 0 && catalog.leader_node().is_none()
            }
            Some(it) if it.standing != Standing::Invited => catalog.led_last.is_none(),
            _ => self.identity.life > 1 && catalog.led_last.is_none(),
        };
        self.has_moved() || is_in_doubt
    }

    /// Tells the catalog about this node, if it knows something else or nothing. Not before nodes come or go: those
    /// that founded a cluster and stay among themselves have all they need in their configuration, unless they stand
    /// in zones. One that hears nobody cannot go by its own catalog, and `insists`.
    pub(crate) fn register(&mut self, now: Now, insists: bool, out: &mut Effects<Node>) {
        let (node, disk) = (self.identity.node, self.identity.disk);
        let (address, zone) = (self.config.reached(), &self.config.zone);
        let current = |it: &Registered| {
            let here = it.disk == Some(disk) && it.address == *address && it.zone == *zone;
            here && it.standing != Standing::Invited
        };
        let register = self.catalog().register();
        let by_zone = self.level >= crate::level::ZONES.0;
        let wanted = register.version() > 0 || by_zone && !zone.is_empty();
        let told = !insists && (!wanted || register.get(node).is_none_or(current));
        if told || self.gateway.ops.values().any(|op| op.owner == Owner::Register) {
            return;
        }
        let (address, zone) = (address.clone(), zone.clone());
        let change = Change::Nodes(match by_zone && self.config.rebalance {
            true => NodeChange::Arrive { node, disk, address, zone },
            false => NodeChange::Present { node, disk, address, zone },
        });
        self.request(
            now,
            CATALOG_GROUP,
            (Owner::Register, true, Operation::Catalog(Box::new(change))),
            out,
        );
    }

    /// How many nodes may hold replicas of keyspaces. One that is being replaced counts until its heir does: what is
    /// declared meanwhile must not have fewer replicas for good.
    pub(crate) fn holders(&self) -> u16 {
        let is_invited =
            |heir| self.cluster.nodes.get(heir).is_some_and(|it| it.standing == Standing::Invited);
        let members = self.cluster.nodes.iter().filter(|(_, it)| match it.standing {
            Standing::Leaving { heir, .. } => heir.is_some_and(is_invited),
            standing => standing == Standing::Member,
        });
        u16::try_from(members.count()).unwrap_or(u16::MAX)
    }

    /// Has the catalog know this node. On the catalog's leader: goes a step closer to what the register asks for.
    pub(crate) fn drive_nodes(&mut self, now: Now, out: &mut Effects<Node>) {
        self.register(now, false, out);
        let again = now.mono + self.config.usual_election().1;
        let group = &self.groups[&CATALOG_GROUP];
        let is_current = (group.applied_term, group.machine.applied())
            == (group.raft.term(), group.raft.commit_index());
        if group.raft.is_leading() && !is_current && !self.config.planted.is(Mutant::StewardTooSoon)
        {
            // Its register may be one of long ago, without nodes that have joined since.
            return self.timers.set(Timer::Nodes, Some(again));
        }
        let (next, done) = self.next_members(now);
        let restful = self.catalog().register().is_restful();
        let steward = self.leads_catalog() && (!restful || self.config.replace_after.is_some());
        self.timers.set(Timer::Nodes, (!done || steward).then_some(again));
        if steward {
            self.next_step(now, out);
        }
        if let Some((voters, learners)) = next {
            // Refused until they have caught up, and whenever something else is under way; then it is tried again.
            let change = raft::Request::Change { context: 0, voters, learners };
            self.drive(now, CATALOG_GROUP, Input::Request(change), out);
        }
    }

    /// One change at a time, or one wave of moves. A node that holds nothing any more goes; when nothing is left to
    /// even out, that is over.
    fn next_step(&mut self, now: Now, out: &mut Effects<Node>) {
        if self.gateway.ops.values().any(|op| op.owner == Owner::Steward) {
            return;
        }
        let back = self.next_return().map(Change::Nodes);
        let mut changes = back.map_or_else(|| self.next_changes(now), |it| vec![it]);
        if changes.is_empty() {
            changes.extend(self.give_up_lost(now));
        }
        for change in changes {
            let request = (Owner::Steward, true, Operation::Catalog(Box::new(change)));
            self.request(now, CATALOG_GROUP, request, out);
        }
    }

    /// The catalog is led here no more, and whoever leads it plans anew. Sent again after a long cut, these would undo
    /// what operators have done since, or split and merge by what was true then (`resize`).
    pub(crate) fn forget_steps(&mut self) {
        let steps = self.gateway.ops.iter().filter(|(_, op)| {
            op.group == CATALOG_GROUP && matches!(op.owner, Owner::Steward | Owner::Nobody)
        });
        let steps: Vec<u64> = steps.map(|(number, _)| *number).collect();
        steps.into_iter().for_each(|number| _ = self.forget(number));
    }

    fn next_changes(&mut self, now: Now) -> Vec<Change> {
        // While no other waits for it, a move has as long as its node: it may be an operator's, for more replicas.
        let patience = self.config.replace_after.filter(|_| self.catalog().register().is_restful());
        let (me, mut awaited) = (self.identity.node, self.catalog().nodes().to_vec());
        awaited
            .retain(|node| *node != me && patience.is_some_and(|it| self.silence(now, *node) < it));
        let catalog = self.catalog();
        let up = |node| node == self.identity.node || self.answers(now, node);
        if let Some(partition) = catalog.stalled(&|node| up(node) || awaited.contains(&node)) {
            return vec![Change::Recall { name: partition.name.clone() }];
        }
        if catalog.register().iter().any(|(node, it)| it.disk.is_none() && up(node)) {
            return Vec::new(); // A founder is about to say in which zone it stands.
        }
        let (room, register) = (self.room(), catalog.register().version());
        let wave = catalog.next_moves(&up, &room, usize::MAX);
        if wave.is_empty() {
            return self
                .next_strike(now)
                .or_else(|| self.balanced(&room))
                .map(Change::Nodes)
                .into_iter()
                .collect();
        }
        let is_known =
            |it: &Planned| !it.to.iter().any(|node| up(*node) && self.awaits_capacity(*node));
        let announce =
            |Planned { name, to: nodes, .. }| match self.level >= crate::level::AS_PLANNED {
                true => Change::MoveAsPlanned { name, nodes, register },
                false => Change::Move { name, nodes },
            };
        wave.into_iter().take_while(is_known).map(announce).collect()
    }

    /// That replicas are spread evenly now, if that was asked for.
    fn balanced(&self, room: &Room) -> Option<NodeChange> {
        let catalog = self.catalog();
        // Nothing is planned for a keyspace while its keys change hands.
        let rests = !catalog.is_busy(&|_| true) && catalog.reshards().next().is_none();
        // Not while it waits for a node: a newcomer may be known before it is heard.
        let is_even = || catalog.next_move(&|_| true, room).is_none();
        let over = rests && catalog.register().is_balancing() && is_even();
        over.then_some(match self.level >= crate::level::ZONES.0 {
            true => NodeChange::Balanced { epoch: catalog.epoch },
            false => NodeChange::Balance { wanted: false },
        })
    }

    /// Where it was so declared, who has been silent for too long leaves, as if somebody had said so, if what it
    /// holds can go elsewhere. If it comes back it is fenced, like any other that was struck out. While another leaves,
    /// only if that cannot without it, or holds no replica any more: it may be waiting with hints for this one.
    fn give_up_lost(&mut self, now: Now) -> Option<Change> {
        let patience = self.config.replace_after?;
        let me = self.identity.node;
        let is_alone = self.catalog().register().leaving().all(|it| !self.catalog().holds_any(it));
        let members: Vec<NodeId> = self.catalog().nodes().to_vec();
        let lost = members.into_iter().find(|node| {
            *node != me
                && self.silence(now, *node) >= patience
                && (is_alone || self.catalog().holds_up_leaving(*node))
                && self.catalog().indispensable(*node, None).is_ok()
                && self.movable(now, *node).is_ok()
        });
        lost.map(|node| Change::Nodes(NodeChange::Leave { node, heir: None, awaited: false }))
    }

    /// Who should be in the catalog's group next, if this node leads it; and whether there is nothing left to do.
    fn next_members(&self, now: Now) -> (Option<Members>, bool) {
        let group = &self.groups[&CATALOG_GROUP];
        if !self.leads_catalog() || self.level < crate::level::NODES.0 {
            return (None, true);
        }
        let register = self.catalog().register();
        let members = |voters: NodeSet| {
            let learners = register.iter().map(|(node, _)| node).filter(|id| !voters.contains(*id));
            let learners = learners.collect();
            (voters, learners)
        };
        let current = group.raft.configuration();
        let is = |next: &Members| (&next.0, &next.1) == (&current.voters, &current.learners);
        let there = |node| node == self.identity.node || self.answers(now, node);
        let mut voters = register.electorate(&current.voters, there);
        // Fewer vote only when those who leave are empty: until then the cluster is as large as it was, and may lose as
        // many.
        let holds = |node| current.voters.contains(node) && self.catalog().holds_any(node);
        let waits = voters.len() < current.voters.len() && register.leaving().any(holds);
        // Who is to vote learns first.
        if waits || voters.iter().any(|node| !current.contains(node)) {
            voters = current.voters.clone();
        }
        let next = members(voters);
        let wanted = members(register.electorate(&current.voters, |_| true));
        let done = is(&wanted) && group.raft.is_settled();
        (Some(next).filter(|next| !is(next)), done)
    }
}
