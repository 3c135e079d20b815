//! Which peers are alive: one small packet at most to each of them and interval, whatever the number of groups.
//!
//! Quiet groups (`raft::quiet`) have no deadlines: this node listens in their place. When a peer that leads has been
//! silent for the shortest election timeout, or is heard in a new life, the quiet groups that it leads are woken
//! (`PeerDown`). Those led here rest without a peer that nobody hears; when it is heard again, they greet it
//! (`PeerUp`). Any packet of a peer shows that it lives.
//!
//! So it is said only to those who listen, members of a group that is led here, and only if nothing else left for them
//! for an interval ([`Peers::told`]): each interval brings them a packet of one kind or the other, and either may be
//! lost. Of a node that leads nobody, nobody misses a packet; and if a quiet follower still takes it for its leader,
//! that silence wakes it, as it should.
//!
//! How long is silent for long? Each peer has an ear ([`gossip::Ear`]). With [`Detector::Phi`] it learns how the
//! packets of one that leads here arrive, and gives it up at phi 8: after the shortest election timeout where they are
//! steady, later where they are not, and after the longest in any case, as a follower that is awake would. Phi is shown
//! by INFO and `/metrics` for every peer.
//!
//! The packet is `Applying` of a group that there is not ([`ALIVE`] and some below). Release 0.1 ignores that word from
//! a peer, since it is what a node says to itself; newer ones know by it which feature level the sender speaks
//! (`level`), and that it understands quiet groups and reads at followers. Neither is used with a peer that has not
//! said so in its life: nodes of both releases work together.
//! Since a peer in a new life has not heard it, and nobody knows whether it arrived, it is said to each peer in every
//! 16 intervals, or more in a large cluster ([`often`]), whoever leads and whatever else was told.
//!
//! Whether a node answers anybody at all is for `liveness` to say.

use crate::api::{Config, Detector, PeerStatus};
use crate::message::{Content, GroupId};
use crate::state::{Node, Timer};
use alloc::collections::BTreeMap;
use gossip::{Ear, Phi};
use protocol::{Effects, Input};
use raft::Request;
use stdx::{Duration, Instant, Mutant, NodeId, Now};

/// No group has this number.
pub(crate) const ALIVE: GroupId = GroupId::MAX;

/// It is said once in so many intervals at least.
const ANYWAY: u32 = 16;

/// The same among so many nodes. Where there are many, each says it to one other in every second interval: what a node
/// says does not grow with their number.
pub(crate) fn often(nodes: usize) -> u32 {
    let others = u32::try_from(nodes.saturating_sub(1)).unwrap_or(u32::MAX / 4);
    ANYWAY.max(others.saturating_mul(2))
}

/// What is known of the other nodes in this life.
#[derive(Clone, Debug, Default)]
pub(crate) struct Peers(BTreeMap<NodeId, Peer>);

/// What is known of one.
#[derive(Clone, Debug)]
struct Peer {
    ear: Ear,
    silent: bool,
    /// A request has waited for it in vain, and nothing has come since.
    has_failed: bool,
    /// When anything last came over its own link (`detour`).
    came: Instant,
    /// When anything last left for it, and when [`ALIVE`] did.
    told: Instant,
    said: Option<Instant>,
    /// The feature level that it said in its present life; 0 if it said none.
    level: u16,
    /// The number of the last message that was published there in that life, and told here.
    published: u64,
    /// By then its probation is over (`identity`).
    probation: Instant,
}

impl Peer {
    fn new(now: Now, config: &Config) -> Peer {
        let (interval, patience) = (config.heartbeat, config.election.0);
        let detector = match config.detector {
            Detector::Heartbeat => gossip::Detector::Heartbeat { timeout: patience },
            Detector::Swim | Detector::Phi => {
                gossip::Detector::Phi(Phi::patient(interval, patience))
            }
        };
        let ear = Ear::new(now.mono, &detector, interval);
        let never = Instant(0);
        Peer {
            ear,
            silent: false,
            has_failed: false,
            came: never,
            told: never,
            said: None,
            level: 0,
            published: 0,
            probation: never,
        }
    }

    /// A packet has come. From one that leads here there is one in each interval at least, so a longer pause says how
    /// they arrive; a shorter one only that there was more to say.
    fn hear(&mut self, now: Instant, interval: Duration, leads: impl FnOnce() -> bool) {
        self.has_failed = false;
        if now.since(self.ear.heard()) * 2 >= interval && leads() {
            self.ear.hear(now);
        } else {
            self.ear.notice(now);
        }
    }

    /// When it is given up: never before a follower could miss its leader, never after each would.
    fn falls_at(&self, election: (Duration, Duration)) -> Instant {
        let heard = self.ear.heard();
        self.ear.silent_at().clamp(heard + election.0, heard + election.1)
    }
}

impl Peers {
    /// How each is heard. One that leads nobody here is expected to speak once in so many intervals (`often`): its
    /// silence is worth so much less.
    pub(crate) fn status(
        &self,
        (now, often): (Now, u32),
        leads: impl Fn(NodeId) -> bool,
    ) -> impl Iterator<Item = PeerStatus> {
        self.0.iter().map(move |(node, peer)| {
            let silence = now.mono.since(peer.ear.heard());
            let weighed = if leads(*node) { silence } else { silence / often };
            let suspicion = peer.ear.level(peer.ear.heard() + weighed);
            PeerStatus { node: *node, suspicion, silence, via: None }
        })
    }

    /// Forgets those who are nodes no more.
    pub(crate) fn forget(&mut self, is_gone: impl Fn(NodeId) -> bool) {
        self.0.retain(|node, _| !is_gone(*node));
    }

    /// Whether a peer understands what release 0.1 does not.
    pub(crate) fn understands(&self, node: NodeId) -> bool {
        self.level(node) > 0
    }

    /// The feature level that a peer has said in its present life; 0 if it has said none.
    pub(crate) fn level(&self, node: NodeId) -> u16 {
        self.0.get(&node).map_or(0, |peer| peer.level)
    }

    /// Whether a peer was started so lately that it may not listen to Raft yet.
    pub(crate) fn is_on_probation(&self, now: Now, node: NodeId) -> bool {
        self.0.get(&node).is_some_and(|peer| now.mono < peer.probation)
    }

    /// Whether nothing was heard of a peer for long.
    pub(crate) fn is_silent(&self, node: NodeId) -> bool {
        self.0.get(&node).is_none_or(|peer| peer.silent)
    }

    /// A request has waited for the peer for so long. If it has said nothing else, others need not find that out.
    pub(crate) fn waited_for(&mut self, now: Now, node: NodeId, waited: Duration) {
        if let Some(peer) = self.0.get_mut(&node) {
            peer.has_failed |= now.mono.since(peer.ear.heard()) >= waited;
        }
    }

    /// Whether it is silent, or has let a request wait.
    pub(crate) fn is_missed(&self, node: NodeId) -> bool {
        self.0.get(&node).is_none_or(|peer| peer.silent || peer.has_failed)
    }

    /// Whether anything was heard of a peer within so long.
    pub(crate) fn is_heard(&self, now: Now, node: NodeId, within: Duration) -> bool {
        self.0.get(&node).is_some_and(|peer| now.mono.since(peer.ear.heard()) < within)
    }

    /// Whether a peer has published this after all that was told of it.
    pub(crate) fn is_published_later(&mut self, node: NodeId, number: u64) -> bool {
        let peer = self.0.get_mut(&node).filter(|peer| peer.published < number);
        peer.map(|peer| peer.published = number).is_some()
    }

    /// When anything of a peer last came that nobody had passed on.
    pub(crate) fn came_directly(&self, node: NodeId) -> Instant {
        self.0.get(&node).map_or(Instant(0), |peer| peer.came)
    }

    /// For how long nothing was heard of a peer; of one that never was, since this was first asked.
    pub(crate) fn silence(&mut self, now: Now, node: NodeId, config: &Config) -> Duration {
        let never = || Peer { silent: true, ..Peer::new(now, config) };
        now.mono.since(self.0.entry(node).or_insert_with(never).ear.heard())
    }

    /// Something leaves for the peer at once. What waits for the disk does not count: a slow one may hold it for long.
    pub(crate) fn told(&mut self, now: Now, node: NodeId) {
        if let Some(peer) = self.0.get_mut(&node) {
            peer.told = now.mono;
        }
    }

    /// When the peer is next to be told that this node lives, if it knows already that this one understands.
    fn due(
        &self,
        node: NodeId,
        listens: bool,
        (interval, anyway): (Duration, Duration),
    ) -> Option<Instant> {
        let Peer { told, said: Some(said), .. } = self.0.get(&node)? else { return None };
        let anyway = *said + anyway;
        Some(if listens { anyway.min(*told + interval) } else { anyway })
    }
}

impl Node {
    /// A packet of `from` was admitted, which `by` has handed over; `before` is the life that was known until then.
    pub(crate) fn hear(
        &mut self,
        now: Now,
        (from, by): (NodeId, NodeId),
        (before, life): (Option<u64>, u64),
        out: &mut Effects<Node>,
    ) {
        let (reborn, back) = (before != Some(life), self.alive.is_silent(from));
        let peer = self.alive.0.entry(from).or_insert_with(|| Peer::new(now, &self.config));
        let leads = || self.census.led_by(from).next().is_some();
        let absences = &mut self.liveness.absences;
        absences.hear(now, &self.config);
        if (reborn || back) && peer.came > Instant(0) {
            let silence = (!reborn).then(|| now.mono.since(peer.ear.heard()));
            absences.returned(now, (from, silence), &self.config);
        }
        peer.hear(now.mono, self.config.heartbeat, leads);
        if by == from {
            peer.came = now.mono;
        }
        if core::mem::take(&mut peer.silent) {
            peer.said = None; // It may have missed this node too, and rest without it.
        }
        if reborn || back {
            self.timeouts.meet(from, reborn, &self.config);
        }
        if reborn {
            // Perhaps with an older binary; and whatever it led, it leads no more.
            (peer.level, peer.said, peer.published) = (0, None, 0);
            peer.probation = crate::identity::probation(now, &self.config);
            self.forget_sums(from);
            self.forget_fitness(from);
            self.rates.forget(from);
            self.tell(now, (from, from), |peer| Request::PeerDown { peer }, out);
        }
        if reborn || back {
            self.greet(now, from, out);
        }
        self.hear_of_life(now, from, out);
    }

    /// A voter asks for a pre-vote. A quiet follower would grant it, though its leader's node is heard: one bad link
    /// would depose the leaders of all idle groups (section 4.2.3). So it wakes that leader instead, by a read. If that
    /// is in vain it is awake, and answers the next time.
    pub(crate) fn asks_leader_first(
        &mut self,
        now: Now,
        id: GroupId,
        asker: NodeId,
        out: &mut Effects<Node>,
    ) -> bool {
        let group = &self.groups[&id];
        let is_heard = |node| self.alive.is_heard(now, node, self.config.election.0 / 2);
        let is_rival =
            group.raft.configuration().votes(asker) && group.raft.leader() != Some(asker);
        let rests = group.raft.is_quiet() && !group.raft.is_leading();
        if !(rests && is_rival && group.leader_node().is_some_and(is_heard)) {
            return false;
        }
        self.ask_commit(now, id, out);
        true
    }

    /// A client has waited in vain for the leader of a group that may be quiet here. The replica is to stand unless it
    /// hears that leader; and a crowded one could answer the client and rest on.
    pub(crate) fn doubt_leader(&mut self, now: Now, id: GroupId, out: &mut Effects<Node>) {
        let rests = |node: &Node| node.groups.get(&id).is_some_and(|it| it.raft.is_quiet());
        if !rests(self) {
            return;
        }
        self.drive(now, id, Input::Request(Request::Unanswered), out);
        let is_mute = self.config.planted.is(Mutant::DoubtInSilence);
        if !rests(self) && self.level >= crate::level::QUIET_READS && !is_mute {
            self.ask_commit(now, id, out);
        }
    }

    /// Groups that are led here may have rested without the peer.
    pub(crate) fn greet(&mut self, now: Now, node: NodeId, out: &mut Effects<Node>) {
        self.tell(now, (self.identity.node, node), |peer| Request::PeerUp { peer }, out);
    }

    /// The peer understands what release 0.1 does not, if `word` is a level.
    pub(crate) fn hear_alive(
        &mut self,
        now: Now,
        (from, word): (NodeId, GroupId),
        out: &mut Effects<Node>,
    ) {
        if let Some(level) = crate::level::heard(word).filter(|_| self.config.level > 0) {
            let peer = self.alive.0.entry(from).or_insert_with(|| Peer::new(now, &self.config));
            if core::mem::replace(&mut peer.level, level) == 0
                && level.min(self.config.level) >= crate::level::TIME
            {
                // Early: it promises nothing.
                out.send_early(from, self.packet(Content::Time(now.wall)));
            }
            self.raise_level(now, out);
        }
    }

    /// Tells the core of every group that `leader` leads and the peer is a member of.
    fn tell(
        &mut self,
        now: Now,
        (leader, node): (NodeId, NodeId),
        request: impl Fn(NodeId) -> Request,
        out: &mut Effects<Node>,
    ) {
        let replica = |id: &GroupId| self.groups[id].info.keyspace.replica_on(node);
        let led = self.census.led_by(leader);
        let told: Vec<(GroupId, NodeId)> = led.filter_map(|id| Some((id, replica(&id)?))).collect();
        for (id, replica) in told {
            self.drive(now, id, Input::Request(request(replica)), out);
        }
    }

    /// Says to those who listen, and were told nothing else, that this node lives; notes which leader does not.
    pub(crate) fn alive(&mut self, now: Now, out: &mut Effects<Node>) {
        self.discount_isolation(now);
        self.note_timeout(now, out);
        let (me, interval) = (self.identity.node, self.config.heartbeat);
        let speaks = self.config.level;
        let peers = if speaks > 0 { self.cluster.nodes.others(me) } else { Vec::new() };
        // A node of release 0.1 expects it as often as ever.
        let often = if self.level > 0 { self.often() } else { ANYWAY };
        let mut next = now.mono + interval;
        for node in peers {
            let listens = self.leads_on(node) || self.vouching.is_on_probation(now);
            let due = self.alive.due(node, listens, (interval, interval * often));
            if let Some(at) = due.filter(|at| *at > now.mono) {
                next = next.min(at);
                continue;
            }
            // Early: it promises nothing.
            out.send_early(
                node,
                self.packet(Content::Applying { group: crate::level::word(speaks) }),
            );
            self.tell_timeout(node, out);
            if let Some(peer) = self.alive.0.get_mut(&node) {
                (peer.told, peer.said) = (now.mono, Some(now.mono));
            }
        }
        let awaited =
            self.alive.0.iter().filter(|(node, peer)| !peer.silent && self.leads_here(**node));
        let falls = awaited.map(|(node, peer)| (peer.falls_at(self.config.election), *node));
        let (silent, heard): (Vec<_>, Vec<_>) = falls.partition(|(at, _)| *at <= now.mono);
        next = heard.into_iter().map(|(at, _)| at).fold(next, Instant::min);
        for (_, node) in silent {
            self.alive.0.get_mut(&node).expect("just seen").silent = true;
            self.tell(now, (node, node), |peer| Request::PeerDown { peer }, out);
            if self.is_dead(node) {
                self.given_up(now, node, out); // Gossip said so while it was still heard.
            }
        }
        self.miss_the_dead(now, out);
        self.miss_followers(now, out);
        if self.has_moved() {
            self.register(now, true, out);
        }
        self.renew_detours(now, out);
        self.dismiss_absent(now, out);
        self.vouch(now, out);
        self.listen_until(next);
    }

    /// Gossip says once that a node is dead. One that was still heard here then is given up when it falls silent.
    fn miss_the_dead(&mut self, now: Now, out: &mut Effects<Node>) {
        let heard = self.alive.0.iter().filter(|(_, peer)| !peer.silent).map(|(node, _)| *node);
        let is_due =
            |node: &NodeId| self.is_dead(*node) && !self.alive.is_heard(now, *node, self.lately());
        for node in heard.filter(is_due).collect::<Vec<_>>() {
            self.given_up(now, node, out);
        }
    }

    /// A quiet leader that is cut off harms nobody but clients who wait to hear of changes: for them it wakes, and
    /// finds out.
    fn miss_followers(&mut self, now: Now, out: &mut Effects<Node>) {
        if !self.tracks_any() {
            return;
        }
        let me = self.identity.node;
        let is_heard = |node| node == me || self.alive.is_heard(now, node, self.lately());
        let missed = |id: GroupId| {
            let group =
                Some(&self.groups[&id]).filter(|it| it.raft.is_quiet() && self.is_tracked(id))?;
            let members = group.info.keyspace.members.iter().copied();
            let (heard, silent): (Vec<_>, Vec<_>) = members.partition(|(_, node)| is_heard(*node));
            let leads = group.raft.configuration().reached(&heard.iter().map(|it| it.0).collect());
            (!leads).then(|| silent.into_iter().map(move |(peer, _)| (id, peer)))
        };
        for (id, peer) in self.census.led_by(me).filter_map(missed).flatten().collect::<Vec<_>>() {
            self.drive(now, id, Input::Request(Request::PeerDown { peer }), out);
        }
    }

    /// Whether the node leads a group that has a replica here.
    fn leads_here(&self, node: NodeId) -> bool {
        self.census.led_by(node).next().is_some()
    }

    /// How the other nodes are heard.
    pub(crate) fn peers_heard(&self, now: Now) -> impl Iterator<Item = PeerStatus> {
        let heard = self.alive.status((now, self.often()), |node| self.leads_here(node));
        heard.map(|peer| PeerStatus { via: self.via(peer.node), ..peer })
    }

    /// In how many intervals each node says at least once to each other that it lives.
    pub(crate) fn often(&self) -> u32 {
        often(self.cluster.nodes.len())
    }

    /// Nobody gets an answer from a peer any more: whatever it leads here is woken, and what is led here counts on it
    /// no more; unless it was heard by this node since.
    pub(crate) fn given_up(&mut self, now: Now, node: NodeId, out: &mut Effects<Node>) {
        let Some(peer) = self.alive.0.get_mut(&node) else { return };
        if now.mono.since(peer.ear.heard()) < self.config.election.0 {
            return;
        }
        if !core::mem::replace(&mut peer.silent, true) {
            self.tell(now, (node, node), |peer| Request::PeerDown { peer }, out);
        }
        self.tell(now, (self.identity.node, node), |peer| Request::PeerDown { peer }, out);
    }

    /// Whether a group that is led here has a replica on the node.
    fn leads_on(&self, node: NodeId) -> bool {
        let mut led = self.census.led_by(self.identity.node);
        led.any(|id| self.groups[&id].info.keyspace.replica_on(node).is_some())
    }

    /// Arms the interval; a node that never had peers needs none.
    pub(crate) fn listen_on(&mut self, now: Now) {
        self.listen_until(now.mono + self.config.heartbeat);
    }

    fn listen_until(&mut self, next: Instant) {
        self.timers.set(Timer::Alive, self.cluster.nodes.had_company().then_some(next));
    }

    /// A group's timer has rung, perhaps early. One that is led here, and whose nodes all understand or are down, may
    /// go quiet when its deadline has passed.
    pub(crate) fn raft_due(&mut self, now: Now, id: GroupId, out: &mut Effects<Node>) {
        use protocol::Protocol;
        let me = self.identity.node;
        let Some(group) = self.groups.get(&id) else { return };
        // Being deaf does not stop a replica that is a majority alone.
        let deadline = group.raft.deadline().map(|at| at.max(self.timeouts.bound_until));
        if deadline.is_none_or(|at| at > now.mono) {
            return self.timers.set(Timer::Raft(id), deadline);
        }
        self.excuse_swamped(now, id, out);
        let group = &self.groups[&id];
        let others = group.info.keyspace.members.iter().filter(|(_, node)| *node != me);
        let agrees = |node| self.alive.understands(node) || self.is_down(node);
        // An entry may turn out to be damaged: the replica is gone then, and its node is not missed.
        let is_done = group.raft.is_leading() && group.queue.is_empty();
        if is_done && others.clone().all(|(_, node)| agrees(*node)) {
            let down = others.filter(|(_, node)| self.is_down(*node));
            let without = down.map(|(replica, _)| *replica).collect();
            self.drive(now, id, Input::Request(Request::GoQuiet { without }), out);
        }
        let due = |group: &crate::Group| group.raft.deadline().is_some_and(|at| at <= now.mono);
        if self.groups.get(&id).is_some_and(|group| due(group)) {
            self.drive(now, id, Input::Deadline, out);
        }
    }
}
