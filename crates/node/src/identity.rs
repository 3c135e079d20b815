//! Who is heard: only a node whose log holds all that it ever promised.
//!
//! A vote or an acknowledgement rests on a position of its sender's log, and leaves when that is durable. So it says
//! which ([`Packet::vouched`]), and whoever hears it remembers the highest of each peer. A node that starts names its
//! life after the place where its recovered log ended ([`next_life`]), and every packet names the life of its sender:
//! there is no message of a life that does not say where that life began, and none is heard, however late, doubled or
//! out of order it comes, before the two are compared. An honest log ends where its node vouched for it or later: a
//! tail torn by a crash was never vouched for, and positions go on counting when old segments are recycled. A log that
//! ends earlier was put back from a copy, or cut by damage: it lacks votes and acknowledgements that others count on.
//!
//! The node is told ([`Content::Disowned`]), notes it and stops; its folder does not open again. A node that was
//! just started is on probation for the shortest election timeout: it hears nothing of Raft, so it neither votes nor
//! acknowledges, and says in each interval that it is there. Any peer that knows better has told it by then.
//!
//! None of this waits for a feature level, which a new cluster lacks until all its founders have met. A log that this
//! version has begun starts with notes, and is vouched for to each peer that understands it. One that release 0.1 has
//! begun is not before level 1: it may go back to that release, whose lives do not say where they began.
//!
//! What is remembered must not cost a record a message. Peers that no promise goes to hear of a log's end by one small
//! packet per shortest election timeout, if it has moved, and all of it is noted in the log as often, if it has
//! changed ([`Node::vouch`]). What this leaves unseen: docs/protocols/raft.md, "Lost and restored disks".

use crate::api::{Config, Event, Output};
use crate::message::{Content, Identity, Packet, Record};
use crate::moves::Moves;
use crate::peers::Peers;
use crate::state::Node;
use alloc::collections::BTreeMap;
use protocol::Effects;
use stdx::{Duration, Instant, Mutant, NodeId, Now, Position, Prng};

/// Packets of an earlier life that come for longer are no late ones.
const OUTLIVED: Duration = Duration::from_secs(10);

/// So many low bits of a life are drawn: two starts from the same log, one of them on a copy, are two lives.
const DRAWN: u32 = 16;

/// The life that begins where the log ends. Above the one before, since that has written its beginning to this log.
pub(crate) fn next_life(before: u64, end: Position, rng: &mut Prng) -> u64 {
    let drawn = rng.next_u64() >> (u64::BITS - DRAWN);
    (end.0 << DRAWN | drawn).max(before + 1)
}

/// Where the log ended when a life began. Release 0.1 counted its lives: they began at the start of the log.
fn began(life: u64) -> Position {
    Position(life >> DRAWN)
}

/// When the probation of a life ends that begins now. The first is no exception: a folder may have been emptied.
pub(crate) fn probation(now: Now, config: &Config) -> Instant {
    if config.planted.is(Mutant::NoProbation) { Instant(0) } else { now.mono + config.election.0 }
}

/// About how much of the log a record of the node's own takes: beside idle groups they may be most of what is logged.
pub(crate) fn weight(record: &Record, config: &Config) -> u64 {
    match record {
        Record::Base { replicas, .. } => {
            let places = replicas.iter().flat_map(|it| &it.keyspace.contract.places);
            let places: u64 = places.map(|it| 1 + it.len() as u64).sum();
            // One is written whenever the log has been cleaned, and must not call for the next cleaning.
            48 * replicas.len() as u64 + places.min(config.snapshot_bytes / 4)
        }
        Record::Moves(Moves { founders, gone }) => 4 * (founders.len() + gone.len()) as u64,
        // Each is a batch. But snapshots make peers write notes: a few of those must not call for the next snapshot.
        Record::Noted { .. } => (config.snapshot_bytes / 64).min(4_096),
        _ => 0,
    }
}

/// So often peers are told where a log ends that does not move.
const TIMES: u32 = 3;

/// What is known of a peer.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Known {
    /// Durably.
    pub(crate) identity: Identity,
    /// Its log must reach this far for ever.
    pub(crate) vouched: Position,
}

/// What a node has said and written down of how far logs reach.
#[derive(Clone, Debug, Default)]
pub(crate) struct Vouching {
    /// Whether the log has notes, so that release 0.1 will never open it.
    is_on: bool,
    /// When this life's probation ends.
    probation: Instant,
    /// When it is next time to.
    next: Instant,
    /// What all peers were told last of this log, and how often: a link may lose it.
    told: (Position, u32),
    /// Peers have vouched for more than was noted.
    news: bool,
    /// Where the notes at the end of this log begin and end, if it ends with notes.
    notes: (Position, Position),
    /// When peers that are not heard were told so.
    disowned: BTreeMap<NodeId, Instant>,
}

impl Vouching {
    pub(crate) fn new(has_notes: bool) -> Vouching {
        Vouching { is_on: has_notes, ..Vouching::default() }
    }

    /// The first step of a life: until now the node was reading its log, for however long, and nobody could hear it.
    /// Or its first word with peers that it did not know. It lasts as long as is `owed` to leases, at least.
    pub(crate) fn begin(&mut self, now: Now, owed: Duration, config: &Config) {
        self.probation = probation(now, config).max(now.mono + owed);
    }

    /// Whether a peer may yet say that this node has forgotten something.
    pub(crate) fn is_on_probation(&self, now: Now) -> bool {
        now.mono < self.probation
    }

    /// What a message vouches for that leaves when everything before `stamp` is durable. Not for notes at the end: no
    /// promise rests on them, and idle nodes would note each other's notes for ever.
    pub(crate) fn upto(&self, stamp: Position) -> Position {
        if stamp == self.notes.1 { self.notes.0 } else { stamp }
    }

    /// The same of a message to `node` with a level in force; nothing if that could not read it.
    pub(crate) fn to(
        &self,
        node: NodeId,
        stamp: Position,
        (level, alive): (u16, &Peers),
    ) -> Position {
        let is_heard = level > 0 || self.is_on && alive.understands(node);
        if is_heard { self.upto(stamp) } else { Position(0) }
    }
}

impl Node {
    /// Whether to listen to a peer: it must be of this cluster, on the disk and in the life we know of it, or in a
    /// later life that began with all that it has vouched for.
    pub(crate) fn admit(
        &mut self,
        now: Now,
        from: NodeId,
        packet: &Packet,
        out: &mut Effects<Node>,
    ) -> bool {
        let Packet { cluster, disk, life, vouched, .. } = *packet;
        if cluster != self.identity.cluster {
            let name = &self.config.cluster;
            return self.refuse(from, format!("it is not of cluster {name}"), out);
        }
        let nodes = &self.cluster.nodes;
        let Some(registered) = nodes.get(from) else {
            // Of a number that is not known yet the catalog is about to tell.
            if nodes.is_gone(from) && !self.config.planted.is(Mutant::ForgetStruck) {
                if self.seldom(now, from) {
                    // Early: that it was struck out is committed, and for good.
                    let content = Content::Dismissed { disk };
                    out.send_early(from, self.packet(content));
                }
                return self.refuse(from, "it was struck out of this cluster".into(), out);
            }
            self.hear_stranger(now, &packet.content, out);
            return false;
        };
        let another = registered.disk.is_some_and(|registered| registered != disk);
        if another && !self.config.planted.is(Mutant::HearAnyDisk) {
            self.disown(now, from, packet, out);
            return self.refuse(from, "its disk is not the one it is registered with".into(), out);
        }
        if self.config.level == 0 && crate::level::is_news(packet) {
            return self.refuse(from, "it says what this version does not know".into(), out);
        }
        let mut before = Position(0);
        if let Some(known) = self.peers.get_mut(&from) {
            if (known.identity.disk, known.identity.life) == (disk, life) {
                self.vouching.news |= vouched > known.vouched;
                known.vouched = known.vouched.max(vouched);
                if !self.outlived.is_empty() {
                    self.outlived.remove(&from);
                }
                return true;
            }
            let known = *known;
            if !self.is_heir(now, &known, packet, out) {
                return false;
            }
            before = known.vouched;
        }
        let identity = Identity { node: from, cluster, disk, life };
        self.refused.remove(&from); // It is told of again if it is lost again.
        self.peers.insert(from, Known { identity, vouched: before.max(vouched) });
        self.vouching.news |= vouched > before;
        out.persist(Record::Peer(identity));
        true
    }

    /// Whether a packet may be heard before those of its sender that came earlier. Not the first of a life: that is
    /// compared with what the life before has vouched for, and whatever of that still waits is not heard afterwards.
    pub(crate) fn may_pass_promises(&self, from: NodeId, packet: &Packet) -> bool {
        let is_known =
            |it: &Known| (it.identity.disk, it.identity.life) == (packet.disk, packet.life);
        self.peers.get(&from).is_some_and(is_known)
            || self.config.planted.is(Mutant::NewLifeOvertakes)
    }

    /// Whether a packet of another life comes from a later one of the same log.
    fn is_heir(
        &mut self,
        now: Now,
        known: &Known,
        packet: &Packet,
        out: &mut Effects<Node>,
    ) -> bool {
        let Packet { disk, life, .. } = *packet;
        let from = known.identity.node;
        if known.identity.disk != disk {
            self.disown(now, from, packet, out);
            let reason = "its disk is not the one it had: a node that lost its disk has forgotten its \
                          votes and must come back under a new id";
            return self.refuse(from, reason.into(), out);
        }
        if life < known.identity.life {
            // From before its last start, and late; or from a disk that does not know of that start. Only the
            // latter goes on, with nothing of the newer life in between.
            self.disown(now, from, packet, out);
            let since = *self.outlived.entry(from).or_insert(now.mono);
            if now.mono.since(since) > OUTLIVED {
                let reason = "it is in a life that is over: its disk was restored from an older copy and has \
                              forgotten votes and acknowledgements; it must come back under a new id";
                return self.refuse(from, reason.into(), out);
            }
            return false;
        }
        let (end, vouched) = (began(life), known.vouched);
        if end < vouched && !self.config.planted.is(Mutant::HearRestored) {
            self.disown(now, from, packet, out);
            let reason = format!(
                "its log ends at record {}, but it has promised on records up to {}: its disk was restored from an \
                 older copy, or lost its end, and has forgotten votes and acknowledgements; it must come back under a \
                 new id",
                end.0, vouched.0
            );
            return self.refuse(from, reason, out);
        }
        true
    }

    fn refuse(&mut self, peer: NodeId, reason: String, out: &mut Effects<Node>) -> bool {
        if self.refused.insert(peer) {
            Node::event(out, Event::PeerRefused { peer, reason });
        }
        false
    }

    /// Tells a node in such a life that nobody hears it. If that life is over, nobody hears this either.
    fn disown(&mut self, now: Now, from: NodeId, packet: &Packet, out: &mut Effects<Node>) {
        // Before a level, the disk that was met first may be the wrong one, and has then not outlived its probation.
        let understands =
            self.level > 0 || self.peers.get(&from).is_some_and(|it| it.vouched > Position(0));
        let deaf = !understands || self.config.planted.is(Mutant::HearRestored);
        if deaf || !self.seldom(now, from) {
            return; // Release 0.1 has no ear for it.
        }
        self.send_disowned(from, (packet.disk, packet.life), out);
    }

    /// Whether a node that is not heard is to be told so again.
    fn seldom(&mut self, now: Now, from: NodeId) -> bool {
        let told = self.vouching.disowned.get(&from);
        let due = told.is_none_or(|at| now.mono.since(*at) >= self.config.heartbeat);
        if due {
            self.vouching.disowned.insert(from, now.mono);
        }
        due
    }

    /// A peer has heard more of this node than its log holds.
    pub(crate) fn hear_disowned(
        &mut self,
        by: NodeId,
        (disk, life): (u64, u64),
        out: &mut Effects<Node>,
    ) {
        if (disk, life) == (self.identity.disk, self.identity.life) {
            out.persist(Record::Disowned { by });
            self.stop(Output::Stop(crate::OpenError::Disowned(by).to_string()), out);
        }
    }

    /// Does nothing any more; its machine ends once what was written is durable.
    pub(crate) fn stop(&mut self, why: Output, out: &mut Effects<Node>) {
        self.stopped = true;
        out.output(why);
    }

    /// Nothing wakes it any more.
    pub(crate) fn fall_silent(&mut self) {
        self.said.clear();
        self.timers = Default::default();
    }

    /// Once in a while: says how far this log reaches to those who have heard no promise, and notes what peers have
    /// vouched for.
    pub(crate) fn vouch(&mut self, now: Now, out: &mut Effects<Node>) {
        if !self.vouching.is_on || now.mono < self.vouching.next.max(self.vouching.probation) {
            return;
        }
        self.vouching.next = now.mono + self.config.usual_election().0;
        let upto = self.vouching.upto(out.reached());
        let times = if upto > self.vouching.told.0 { 0 } else { self.vouching.told.1 };
        if times < TIMES {
            self.vouching.told = (upto, times + 1);
            let me = self.identity.node;
            for node in self.cluster.nodes.others(me) {
                let content = Content::Applying { group: crate::level::word(self.config.level) };
                let vouched = self.vouching.to(node, out.reached(), (self.level, &self.alive));
                out.send(node, Packet { vouched, ..self.packet(content) });
            }
        }
        if self.vouching.news {
            self.note(out);
            self.unpin(now, out); // This node may be applying nothing.
        }
    }

    /// Writes down the level in force and how far the logs of peers must reach.
    pub(crate) fn note(&mut self, out: &mut Effects<Node>) {
        let begin = self.vouching.upto(out.reached());
        let vouched = self.peers.iter().map(|(node, known)| (*node, known.vouched)).collect();
        self.persist_own(Record::Noted { level: self.level, vouched }, out);
        self.vouching.notes = (begin, out.reached());
        (self.vouching.is_on, self.vouching.news) = (true, false);
    }

    fn persist_own(&mut self, record: Record, out: &mut Effects<Node>) {
        self.logged += weight(&record, &self.config);
        out.persist(record);
    }

    /// Writes anew who this node is and what it holds: what is older may go.
    pub(crate) fn write_base(&mut self, out: &mut Effects<Node>) {
        // First what was deleted: whoever finds no base after this one must not take it for what there is.
        let before = out.reached();
        if self.moves != Moves::default() {
            self.persist_own(Record::Moves(self.moves.clone()), out);
        }
        // Only a founder has the first register in its configuration; an invitation may bring no later one.
        if self.cluster.nodes.version() > 0 || self.config.members.is_empty() {
            out.persist(Record::Cluster(self.cluster.clone()));
        }
        self.timeouts.record().into_iter().for_each(|record| _ = out.persist(record));
        self.persist_own(self.base(), out);
        self.base_at = before;
        if self.vouching.is_on {
            self.note(out);
        }
    }
}
