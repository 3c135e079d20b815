//! Where leaders live: not on a slow node, in the zone that their keyspace prefers, and evenly spread.
//!
//! In every interval ([`Node::place_leaders`]) each node tells [`TOLD`] others, in turn, how it fares ([`Standing`]),
//! and looks at the groups that it leads. A group goes to another of its nodes if that one is
//!
//! 1. better: not `slow` while this one is; or of the zone that the contract prefers (`ZONE eu`) while this one is not;
//! 2. as good, and leads fewer groups: by two at least, and an eighth, so that nothing comes back for one more or
//!    less. The catalog, which everybody has, does not count: the leader of an only keyspace never moves for that.
//!
//! Among several the one that leads the fewest is taken. Leadership is handed over by `raft::handover`, to a replica
//! that has caught up and is not in quarantine (`unfit`), never while members change; [`MOST`] groups at most in an
//! interval. One that would not go is left alone for a while, since a group takes no writes while it is handed over;
//! and a node that won nothing of what it was given is passed over, twice as long each time: it may reach nobody but
//! this one. So is one that comes and goes (`flaps`). An operator's word (`chosen`) goes before zone and evenness, and
//! so does a copy that is made of its keys (`reshard`), for a follower or for a backup.

mod chosen;
mod pulse;
mod slow;
mod unfit;

use crate::catalog::CATALOG_GROUP;
use crate::clocks::Reading;
use crate::contract::TableKind;
use crate::group::Group;
use crate::message::{Content, GroupId};
use crate::progress::{Held, ITSELF, Sending};
use crate::snapshot::Purpose;
use crate::state::{Node, Timer};
use alloc::collections::BTreeMap;
use protocol::{Effects, Input};
use pulse::Pulse;
use raft::Raft;
use slow::Verdict;
use stdx::{Duration, Instant, Mutant, NodeId, NodeSet, Now};
use wire::wire_struct;

/// So many groups are handed over in an interval at most.
const MOST: usize = 64;
/// And by a node that is slow: a pipeline over many groups waits for the last one that it leads.
const MOST_IF_SLOW: usize = 256;
/// So many others are told in an interval: in a large cluster each has its turn in every second one, or third.
const TOLD: usize = 8;
/// In intervals: what was heard of a peer holds so long, and a group that would not go is left alone.
const HOLDS: u32 = 4;
const LEFT_ALONE: u32 = 10;
/// In intervals: a sync that takes longer hangs.
const STUCK: u32 = 2;
/// A node is passed over for 2 to this power of intervals at most.
const MOST_MISSES: u32 = 9;
/// In chunks: a table on disk takes a second or two to apply so much.
const UNAPPLIED: usize = 64;

/// How a node fares as a leader.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Standing {
    /// How many keyspaces' groups it leads.
    pub leads: u64,
    /// How long it takes until its records are durable, or messages wait for it.
    pub delay: Duration,
    /// Whether that is too long, compared with the others; or its clock is wrong (`clocks`).
    pub slow: bool,
    /// Where it stands.
    pub zone: String,
    /// What it sends to new replicas.
    pub sending: Vec<Sending>,
    /// Whether it has no room for more.
    pub full: bool,
    /// Whether it leaves the cluster, knows it, and holds nothing that others may lack.
    pub free: bool,
    /// What its clock shows.
    pub clock: Reading,
}

wire_struct!(Standing { leads, delay, slow, zone, sending, full, free, clock });

/// What a node knows about itself and its peers as leaders.
#[derive(Clone, Debug, Default)]
pub(crate) struct Leaders {
    peers: BTreeMap<NodeId, (Instant, Standing)>,
    sending: Vec<Sending>,
    /// How much each peer holds.
    pub(crate) held: BTreeMap<NodeId, Held>,
    /// Who has said farewell under the present register.
    pub(crate) farewells: NodeSet,
    /// The last that was told how this node fares.
    told: NodeId,
    pub(crate) pulse: Pulse,
    /// How long it took in the last interval.
    pub(crate) delay: Duration,
    slow: Verdict,
    starved: Verdict,
    /// It has stood still, and until then looks often whether it does again.
    watches_until: Instant,
    /// Groups that were to go, and until when they are left alone.
    tried: BTreeMap<GroupId, Instant>,
    /// Who was given which group in the last interval.
    given: Vec<(GroupId, NodeId)>,
    /// How often in a row a node has won nothing of that, and until when it is given no more.
    missed: BTreeMap<NodeId, (u32, Instant)>,
    /// Replicas that have said that they are in quarantine, and until when that holds.
    unfit: BTreeMap<(GroupId, NodeId), Instant>,
    /// This node is about to be stopped.
    resigned: bool,
    /// What the operator has last heard of its log.
    pub(crate) is_stuck: bool,
}

impl Leaders {
    /// What is on its way to new replicas, from here and from others.
    pub(crate) fn sending(&self) -> impl Iterator<Item = &Sending> {
        self.peers.values().flat_map(|(_, peer)| &peer.sending).chain(&self.sending)
    }

    /// Peers that have said lately that they copy keys to this group.
    pub(crate) fn drivers(&self, group: GroupId) -> impl Iterator<Item = NodeId> {
        let drives = move |it: &Sending| (it.group, it.to) == (group, ITSELF);
        self.peers
            .iter()
            .filter(move |(_, (_, peer))| peer.sending.iter().any(drives))
            .map(|(node, _)| *node)
    }

    /// A peer says how it fares.
    fn heard(&mut self, now: Now, from: NodeId, standing: Standing) {
        self.peers.insert(from, (now.mono, standing));
    }

    /// Whether a peer has said lately that it has no room for more.
    pub(crate) fn is_full(&self, node: NodeId) -> bool {
        self.peers.get(&node).is_some_and(|(_, peer)| peer.full)
    }

    /// Whether a peer has said lately that it is to lead nothing.
    pub(crate) fn is_slow(&self, node: NodeId) -> bool {
        self.peers.get(&node).is_some_and(|(_, peer)| peer.slow)
    }

    /// Whether a peer has said lately that it leaves, and holds nothing that others may lack.
    pub(crate) fn is_free(&self, node: NodeId) -> bool {
        self.peers.get(&node).is_some_and(|(_, peer)| peer.free)
    }
}

/// How good a leader a node is for a group: by the first that differs.
type Fitness = (bool, bool);

impl Group {
    /// Since when a backup or a rebuild reads its state, which would begin anew under another leader.
    pub(crate) fn fetched_since(&self) -> Option<Instant> {
        let Purpose::Backup { since, .. } = self.view.as_ref()?.purpose else { return None };
        Some(since)
    }

    fn is_between_leaders(&self) -> bool {
        self.raft.is_handing_over() || self.raft.leader().is_none()
    }
}

impl Node {
    pub(crate) fn leaders_interval(&self) -> Duration {
        self.config.usual_election().1 * 2
    }

    /// See [`Standing::delay`]; nothing, if a peer has not said it lately.
    pub(crate) fn delay_of(&self, node: NodeId) -> Duration {
        let said = self.leaders.peers.get(&node).map(|(_, peer)| peer.delay);
        if node == self.identity.node { self.leaders.delay } else { said.unwrap_or_default() }
    }

    /// Whether a node's disk hangs, or a peer says that it is as late for another reason.
    pub(crate) fn is_stuck(&self, node: NodeId) -> bool {
        let said = self.leaders.peers.get(&node).map(|(_, peer)| peer.delay);
        said.is_some_and(|delay| delay > self.leaders_interval() * STUCK)
            || node == self.identity.node && self.leaders.is_stuck
    }

    /// Whether a group has had its leader for less than the longest election timeout.
    fn is_new_leader(&self, now: Now, group: &Group) -> bool {
        now.mono.since(group.led_since) < self.config.election.1
    }

    /// Whether an input asks a replica to lead though it could not answer: in quarantine, or before its disk has
    /// applied a long log. Its leader sees only that it has that log, and goes on after an election timeout; one that
    /// has to go is relieved all the same, since an election might choose no better.
    pub(crate) fn declines(&self, id: GroupId, input: &Input<Raft>) -> bool {
        let Input::Message { from, message: raft::Message::TimeoutNow { .. } } = input else {
            return false;
        };
        let Some(group) = self.groups.get(&id) else { return false };
        let lags = group.info.table() == TableKind::Disk
            && group.queue.bytes() > UNAPPLIED * self.config.chunk_bytes
            && !self.config.planted.is(Mutant::LeadUnapplied);
        let told = group.info.keyspace.node_of(*from).and_then(|it| self.leaders.peers.get(&it));
        let has_to_go = told.is_some_and(|(_, standing)| standing.slow)
            || group.raft.is_witness(*from)
            || self.catalog().is_moving(id);
        group.is_quarantined() || lags && !has_to_go
    }

    /// Within this time every node tells each other how it fares.
    pub(crate) fn told_within(&self) -> Duration {
        let others = self.cluster.nodes.len().saturating_sub(1);
        let turns = u32::try_from(others.div_ceil(TOLD)).unwrap_or(u32::MAX).max(1);
        self.leaders_interval().saturating_mul(turns)
    }

    /// Whom to tell in this interval.
    fn next_told(&mut self) -> Vec<NodeId> {
        let mut others = self.cluster.nodes.others(self.identity.node);
        let first = others.partition_point(|node| *node <= self.leaders.told);
        others.rotate_left(first);
        others.truncate(TOLD);
        self.leaders.told = others.last().copied().unwrap_or_default();
        others
    }

    /// Arms the interval; a node that never had peers needs none.
    pub(crate) fn place_leaders_on(&mut self, now: Now) {
        let next = now.mono + self.leaders_interval();
        self.timers.set(Timer::Leaders, self.cluster.nodes.had_company().then_some(next));
    }

    /// An interval is over: says how this node fares, and hands over what others should lead.
    pub(crate) fn place_leaders(&mut self, now: Now, out: &mut Effects<Node>) {
        self.place_leaders_on(now);
        self.save_catalog(out);
        let holds = self.told_within() * HOLDS;
        self.leaders.peers.retain(|_, (at, _)| now.mono.since(*at) < holds);
        self.disks.forget_older(now, holds);
        self.leaders.held.retain(|node, _| self.leaders.peers.contains_key(node));
        self.leaders.tried.retain(|_, until| *until > now.mono);
        let delay = self.measure(now, out);
        self.see_who_won(now);
        self.renew_fitness(now, out);
        let me = self.identity.node;
        let leads = self.leads();
        self.look_at_clocks(now, holds, out);
        self.look_at_rates(now, holds, out);
        self.rates.speaks(now);
        let slow = self.has_to_go(now) || self.leaders.slowness() == Some(crate::Slowness::Starved);
        let sending = self.sending(&self.leaders.sending, self.leaders_interval());
        self.leaders.sending.clone_from(&sending);
        let (zone, clock) = (self.config.zone.clone(), self.clocks.reading(now));
        let (full, free) = (self.is_full(), self.is_free());
        let standing = Standing { leads, delay, slow, zone, sending, full, free, clock };
        let own = Content::Holds { version: self.cluster.nodes.version(), held: self.held() };
        for node in self.next_told() {
            self.call_back(now, node, out);
            if self.alive.understands(node) {
                self.alive.told(now, node);
                // Early: a hint that promises nothing.
                out.send_early(node, self.packet(Content::Standing(standing.clone())));
                self.tell_capacity(node, out);
                if self.level >= crate::level::INTRODUCE {
                    out.send_early(node, self.packet(own.clone()));
                }
            }
        }
        self.say_farewell(out);
        let mut all = self.able_peers(now);
        all.insert(me, standing);
        self.hand_out(now, all, out);
    }

    /// See [`Standing::leads`].
    fn leads(&self) -> u64 {
        self.census.led_by(self.identity.node).filter(|id| *id != CATALOG_GROUP).count() as u64
    }

    /// Notes who leads what it was given an interval ago.
    fn see_who_won(&mut self, now: Now) {
        let mut won: BTreeMap<NodeId, bool> = BTreeMap::new();
        for (id, to) in core::mem::take(&mut self.leaders.given) {
            let Some(group) = self.groups.get(&id) else { continue };
            *won.entry(to).or_default() |= group.leader_node() == Some(to);
        }
        let interval = self.leaders_interval();
        for (node, has_won) in won {
            let before = self.leaders.missed.remove(&node).map_or(0, |(misses, _)| misses);
            if !has_won && !self.config.planted.is(Mutant::GiveAgain) {
                let misses = MOST_MISSES.min(before + 1);
                self.leaders.missed.insert(node, (misses, now.mono + interval * (1 << misses)));
            }
        }
    }

    /// How often in a row a node has won nothing, if the group that it was given last may just be due again.
    fn misses_of(&self, now: Now, node: NodeId) -> u32 {
        let rest = self.leaders_interval() * LEFT_ALONE;
        let recent = self.leaders.missed.get(&node).filter(|(_, until)| now.mono < *until + rest);
        recent.map_or(0, |(misses, _)| *misses)
    }

    /// Those who could be given a group. A node that is being stopped cannot wait to hear how they fare: in a rolling
    /// restart it may have begun a moment ago.
    fn able_peers(&self, now: Now) -> BTreeMap<NodeId, Standing> {
        let is_hurried = self.leaders.resigned && !self.config.planted.is(Mutant::ResignToNobody);
        let fares = |node: NodeId| {
            let told = self.leaders.peers.get(&node).map(|(_, standing)| standing.clone());
            let will_do = is_hurried && self.alive.understands(node);
            Some((node, told.or_else(|| will_do.then(Standing::default))?))
        };
        let others = self.cluster.nodes.others(self.identity.node).into_iter();
        let answering = |node: &NodeId| self.answers(now, *node) && !self.alive.is_silent(*node);
        let is_due = |node: &NodeId| {
            self.leaders.resigned
                || self.leaders.slowness().is_some()
                || self.leaders.missed.get(node).is_none_or(|(_, until)| *until <= now.mono)
        };
        others.filter(answering).filter(is_due).filter_map(fares).collect()
    }

    /// This node is about to be stopped. What it leads then has no leader for an election timeout; what it hands over,
    /// for two syncs and round trips.
    pub(crate) fn resign(&mut self, now: Now, out: &mut Effects<Node>) {
        self.leaders.resigned = true;
        self.leaders
            .tried
            .retain(|id, _| self.groups.get(id).is_some_and(|it| it.is_between_leaders()));
        self.place_leaders(now, out);
    }

    /// Whether a group that it hands over for [`crate::Request::Resign`] has no new leader yet: that may need its vote.
    /// Or answers to writes have not left.
    pub fn is_resigning(&self) -> bool {
        let mut handed = self.leaders.tried.keys().filter_map(|id| self.groups.get(id));
        self.leaders.resigned
            && (handed.any(|group| group.is_between_leaders()) || self.freight.owes())
    }

    /// A peer says how it fares.
    pub(crate) fn hear_standing(&mut self, now: Now, from: NodeId, standing: Standing) {
        self.clocks.heard(now, (self.identity.node, from), &standing.clock);
        self.rates.heard(now, (self.identity.node, from), &standing.clock);
        if standing.slow && !self.leaders.is_slow(from) {
            self.hints.retain(|_, leader| *leader != from);
        }
        self.leaders.heard(now, from, standing);
    }

    /// Hands over the groups that one of `all` should lead instead.
    fn hand_out(&mut self, now: Now, mut all: BTreeMap<NodeId, Standing>, out: &mut Effects<Node>) {
        let me = self.identity.node;
        let fewest = all.values().map(|standing| standing.leads).min().unwrap_or(0);
        // Others may be giving to the same node: together no more than half the difference.
        let sharers = 2 * (all.len() as u64 - 1).max(1);
        let mut to_even_out = ((all[&me].leads - fewest) / sharers).max(1);
        let mut moved = 0;
        let most = if self.leaders.slowness().is_some() { MOST_IF_SLOW } else { MOST };
        for id in self.census.led_by(me).collect::<Vec<_>>() {
            if moved == most && !self.leaders.resigned {
                break;
            }
            let group = &self.groups[&id];
            if self.leaders.tried.contains_key(&id) {
                continue;
            }
            let Some((to, better)) = self.heir(now, (id, group), &all) else { continue };
            if !better && to_even_out == 0 {
                continue;
            }
            to_even_out -= u64::from(!better);
            moved += 1;
            for (node, change) in [(me, -1), (to, 1)] {
                let standing = all.get_mut(&node).expect("both are known");
                standing.leads = standing.leads.saturating_add_signed(change);
            }
            let replica = group.info.keyspace.replica_on(to).expect("a member");
            self.leaders.tried.insert(id, now.mono + self.leaders_interval() * LEFT_ALONE);
            self.leaders.given.push((id, to));
            let request = match self.abdicates_for(&all[&to]) {
                true => raft::Request::Abdicate { to: replica },
                false => raft::Request::Transfer { to: replica },
            };
            self.drive(now, id, Input::Request(request), out);
        }
    }

    /// Whether an heir that seems late only does so because its answers wait here unread.
    fn abdicates_for(&self, heir: &Standing) -> bool {
        self.leaders.slowness().is_some()
            && self.swamp.holds(self.identity.node)
            && !heir.slow
            && !self.config.planted.is(Mutant::AwaitHeir)
    }

    /// Votes wait for disks: where those of half of the voters hang, a handover would end reads as well.
    fn could_elect(&self, group: &Group, mine: &Standing) -> bool {
        let standing = |node| match node == self.identity.node {
            true => Some(mine),
            false => self.leaders.peers.get(&node).map(|it| &it.1),
        };
        let hangs = |node| standing(node).is_some_and(|it| it.delay > self.config.election.1);
        let able = group.info.keyspace.members.iter().filter(|(_, node)| !hangs(*node));
        group.raft.configuration().reached(&able.map(|(replica, _)| *replica).collect())
    }

    /// Who should lead a group that is led here, if anyone else; and whether that one is better, not only less busy.
    fn heir(
        &self,
        now: Now,
        (id, group): (GroupId, &Group),
        all: &BTreeMap<NodeId, Standing>,
    ) -> Option<(NodeId, bool)> {
        let (me, planted) = (self.identity.node, self.config.planted);
        let zone = group.info.keyspace.contract.zone.as_deref();
        let zone = zone.filter(|_| !planted.is(Mutant::IgnoreZone));
        let fitness = |standing: &Standing| -> Fitness {
            (!standing.slow, zone.is_none_or(|zone| zone == standing.zone))
        };
        let mine = &all[&me];
        let is_unsteady = |node| self.liveness.absences.is_unsteady(now, node, &self.config);
        let able = group.info.keyspace.members.iter().filter_map(|(replica, node)| {
            let standing = all.get(node).filter(|_| *node != me)?;
            let will_do =
                !self.alive.is_on_probation(now, *node) && (mine.slow || !is_unsteady(*node));
            let is_level = group.raft.could_lead(now.mono, *replica);
            let may_be = self.abdicates_for(standing) && group.raft.could_succeed(*replica);
            (will_do && (is_level || may_be)).then_some((*node, standing, is_level))
        });
        // Who has to go cannot wait for one that has missed. Of equals the first.
        let (to, best, _) = able.min_by_key(|(node, standing, is_level)| {
            let is_urgent = mine.slow && !planted.is(Mutant::HeirInQuarantine);
            let misses = if is_urgent { self.misses_of(now, *node) } else { 0 };
            let misses = (!is_level, misses, is_unsteady(*node));
            (standing.slow, misses, core::cmp::Reverse(fitness(standing)), standing.leads, *node)
        })?;
        if self.leaders.resigned {
            return Some((to, true)); // Any is better than none; and one may seem slow only by its own last stop.
        }
        if self.leaders.slowness().is_some() && !self.could_elect(group, mine) {
            return None;
        }
        if group.is_in_doubt() {
            return Some((to, true));
        }
        // A new leader may not have heard yet that it was chosen. Under another, a copy would begin anew.
        let is_copied = self.is_copied(id)
            || group.raft.is_filling(now.mono)
            || group.fetched_since().is_some();
        let is_copied = is_copied && !planted.is(Mutant::UprootCopy);
        // Nor would another know of a dispute: it might be the wrong one, and fill the replica that decides.
        let stays =
            group.chosen || self.is_new_leader(now, group) || is_copied || group.is_disputed();
        if stays && !self.has_to_go(now) && !planted.is(Mutant::OverruleOperator) {
            return None;
        }
        if fitness(best) != fitness(mine) {
            return (fitness(best) > fitness(mine)).then_some((to, true));
        }
        let enough = best.leads.saturating_add(2 + best.leads / 8);
        let busier = mine.leads >= enough && !planted.is(Mutant::HoardLeaders);
        let restless = planted.is(Mutant::RestlessLeaders);
        (id != CATALOG_GROUP && (busier || restless)).then_some((to, false))
    }
}
