//! Snapshots: written to the node's log, sent to a lagging follower, received and staged; and which records of
//! the log may go. When one is due, `compaction` says.
//!
//! A snapshot is a sequence of `Chunk` records followed by raft's `Mark` record: it counts from the moment the
//! mark is durable, and because the log keeps the order, the chunks are then durable as well. A chunk follows
//! when the one before it is durable, so our own never holds more than one chunk of the log's bandwidth.

mod crowd;
mod line;
mod stride;

use crate::api::{Config, Event};
use crate::backup::BackedUp;
use crate::machine::Machine;
use crate::message::{Content, GroupId, Record};
use crate::seal::Chunks;
use crate::state::Node;
pub(crate) use crowd::Crowd;
pub(crate) use line::{Claimant, Line};
use protocol::{Effects, Input};
use raft::Mark;
use stdx::{Bytes, Instant, Mutant, NodeId, Now, Position, WallClock};
use storage::Lookup;
use stride::Stride;

/// Chunks that this node writes for itself are smaller by so much: no round trip goes by between two, and while one is
/// made nobody is served.
const OWN_PART: usize = 4;
/// Unless so many times what the group has logged since the last is more: a view makes its writes dearer.
const OUTRUN: usize = 4;
/// A chunk waits behind a round of writes, however large. So that no more than twice the state is logged during a
/// snapshot, it has half as much as was logged since the last, up to so many times its size.
const GROWTH: usize = 8;

/// A frozen view of a group's state, read chunk by chunk.
#[derive(Clone, Debug)]
pub(crate) struct View {
    pub(crate) mark: Mark,
    pub(crate) purpose: Purpose,
    /// How many keys it has, and its time: the state goes on.
    pub(crate) keys: usize,
    pub(crate) time: WallClock,
    /// About how many bytes all its chunks have.
    pub(crate) size: u64,
    /// What its entries sum up to, for whoever is given it; and for a backup, what all of it does.
    pub(crate) entries: Option<u64>,
    pub(crate) sum: Option<u64>,
    chunks: Chunks,
    /// Read, and not sealed yet: that takes knowing whether another follows.
    made: Option<Vec<u8>>,
    /// What follows `made`.
    next: Lookup<Vec<u8>>,
    /// The number of a chunk that is wanted as soon as it can be sealed.
    wanted: Option<u64>,
    /// The chunk given last, for a follower that did not get it.
    given: Option<Bytes>,
    pub(crate) bytes: u64,
    /// How long the group's log was at the last chunk, and how large the next is to be.
    logged: usize,
    chunk_bytes: usize,
    /// Since when its link is measured, with `bytes` then; and what that carried before, in half an election timeout.
    paced: Option<(Instant, u64)>,
    carried: usize,
    /// Of a backup.
    stride: Stride,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Purpose {
    /// Our own log; where its first chunk stands.
    Write { first: Position },
    /// A follower, and raft's name for the transfer.
    Send { to: NodeId, transfer: u64 },
    /// A backup, under its asker's name for it; and since when, for a late retry may freeze another of that name.
    Backup { backup: u64, since: Instant },
}

impl View {
    /// Whether it was frozen for this backup.
    pub(crate) fn serves(&self, backup: u64) -> bool {
        matches!(self.purpose, Purpose::Backup { backup: own, .. } if own == backup)
    }

    /// Whether it was frozen for any backup.
    pub(crate) fn is_backup(&self) -> bool {
        matches!(self.purpose, Purpose::Backup { .. })
    }

    /// The first chunk and the position, as long as nothing later was asked for.
    pub(crate) fn first(&self) -> Option<(Bytes, &Mark)> {
        let first = self.given.clone().filter(|_| self.chunks.next() == 1)?;
        Some((first, &self.mark))
    }

    /// The next chunk is due, and the group's log is so long: how large it is to be.
    pub(crate) fn pace(&mut self, now: Now, logged: usize, config: &Config) {
        if self.made.is_some() {
            return; // It was due before, and has waited for the engine.
        }
        let since = logged.saturating_sub(core::mem::replace(&mut self.logged, logged));
        let usual = config.chunk_bytes;
        let (least, room) = match self.purpose {
            Purpose::Write { .. } => {
                (since.saturating_mul(OUTRUN).clamp(usual / OWN_PART, usual), usize::MAX)
            }
            // Heartbeats wait behind it on the link.
            Purpose::Send { .. } | Purpose::Backup { .. } => {
                (usual, self.carries(now.mono, config))
            }
        };
        let most = if config.planted.is(Mutant::FixedPieces) { usual } else { GROWTH * usual };
        self.chunk_bytes = room.min(since / 2).max(self.stride.bytes).clamp(least, most);
    }

    /// What its link carries in half an election timeout. Several chunks may leave at once, so the last full heartbeat
    /// counts, too.
    fn carries(&mut self, now: Instant, config: &Config) -> usize {
        let (since, before) = *self.paced.get_or_insert((now, self.bytes));
        let bytes = u128::from(self.bytes - before) * (config.usual_election().0 / 2).as_nanos();
        let so_far = usize::try_from(bytes / now.since(since).as_nanos().max(1));
        let so_far = so_far.unwrap_or(usize::MAX);
        if now.since(since) >= config.heartbeat {
            (self.paced, self.carried) = (Some((now, self.bytes)), so_far);
        }
        so_far.min(self.carried)
    }

    /// Makes and seals the next chunk, if there is one; missing while the engine reads it, or the one behind it.
    /// A backup has checksums of its own, and gets it plain.
    fn advance(&mut self, machine: &mut Machine) -> Lookup<Bytes> {
        if self.made.is_none()
            && let Lookup::Ready(next) = &mut self.next
        {
            let Some(content) = next.take() else { return Lookup::Ready(None) };
            self.made = Some(content);
            self.next = machine.chunk(self.chunk_bytes);
        }
        if let Lookup::Missing(ticket) = self.next {
            return Lookup::Missing(ticket);
        }
        let content = self.made.take().expect("made above, or before");
        let sealed = self.chunks.seal(&content, self.is_over());
        let bytes = if self.is_backup() { Bytes::from(content) } else { sealed };
        self.bytes += bytes.len() as u64;
        self.given = Some(bytes.clone());
        Lookup::Ready(Some(bytes))
    }

    /// Whether every chunk was sealed.
    fn is_over(&self) -> bool {
        self.made.is_none() && self.next == Lookup::Ready(None)
    }

    /// Whether the next chunk is on its way from the engine.
    pub(crate) fn is_being_read(&self) -> bool {
        matches!(self.next, Lookup::Missing(_))
    }

    /// Chunk `seq`, and whether it is the last: the next one, or the one given last once more.
    pub(crate) fn give(&mut self, machine: &mut Machine, seq: u64) -> Option<(Bytes, bool)> {
        if seq == self.chunks.next()
            && let Lookup::Missing(_) = self.advance(machine)
        {
            self.wanted = Some(seq);
            return None;
        }
        if seq.checked_add(1) != Some(self.chunks.next()) {
            return None; // Not a chunk that anyone in step could want.
        }
        Some((self.given.clone().expect("given before"), self.is_over()))
    }

    /// As [`View::pace`] and [`View::give`], for one who asks chunk by chunk.
    pub(crate) fn answer(
        &mut self,
        (now, logged, config): (Now, usize, &Config),
        machine: &mut Machine,
        seq: u64,
    ) -> Option<(Bytes, bool)> {
        let is_new = seq == self.chunks.next();
        if is_new {
            self.stride.ask(now.mono, config);
        }
        self.pace(now, logged, config);
        let (bytes, last) = self.give(machine, seq)?;
        if is_new {
            self.stride.give(now.mono, bytes.len());
        }
        Some((bytes, last))
    }
}

/// Where the records of a group begin that the log must keep, beside those of its core.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Kept {
    /// The first chunk of the newest snapshot, or the group's first record.
    pub(crate) first: Position,
    /// How much this node had logged before `first`.
    pub(crate) logged: u64,
}

impl Kept {
    pub(crate) fn new(first: Position, logged: u64) -> Kept {
        Kept { first, logged }
    }
}

impl Node {
    /// Ends a transfer whose follower is too slow for what is written meanwhile: our own snapshot cannot be
    /// written while a view is frozen for it, and the log would grow for as long as it likes. The core starts over.
    pub(crate) fn give_up_sending(&mut self, id: GroupId, logged: u64, out: &mut Effects<Node>) {
        let group = self.groups.get_mut(&id).expect("just seen");
        let Some(View { purpose: Purpose::Send { to, .. }, bytes: sent, .. }) =
            group.view.as_deref()
        else {
            return;
        };
        if self.config.planted.is(Mutant::KeepView) {
            return;
        }
        let (served, sent) = (&group.info.keyspace, *sent);
        let (keyspace, node) = (served.name.clone(), served.node_of(*to));
        Node::event(out, Event::Outrun { keyspace, node, sent, logged });
        group.view = None;
        self.sweep.thaw(&mut group.machine);
    }

    fn freeze(&mut self, id: GroupId, purpose: Purpose) {
        let chunk_bytes = self.config.chunk_bytes;
        let is_own = matches!(purpose, Purpose::Write { .. });
        let entries = if is_own { self.sum_for_start(id) } else { self.lend(id) };
        let plain = matches!(purpose, Purpose::Backup { .. });
        let group = self.groups.get_mut(&id).expect("frozen groups exist");
        assert!(group.view.is_none(), "two views of one group");
        group.line.serve(purpose);
        let mark = group.applied_mark();
        let sum = plain.then(|| group.machine.sum());
        let header = match entries.filter(|_| !plain) {
            Some(entries) => Machine::promise(group.machine.freeze(), entries),
            None => group.machine.freeze(),
        };
        // A table on disk has yet to read its first chunk, but it has one if it has a key, or a part of one.
        let empty =
            group.machine.keys().is_none_or(|it| it.db.is_empty() && !it.db.is_assembling());
        let next = if empty { Lookup::Ready(None) } else { group.machine.chunk(chunk_bytes) };
        let mut chunks = Chunks::new(id, mark.index, self.config.planted);
        let sealed = chunks.seal(&header, empty);
        let first = if plain { Bytes::from(header) } else { sealed };
        let (bytes, given) = (first.len() as u64, Some(first));
        let (made, wanted, logged) = (None, None, group.raft.log_bytes());
        let (keys, time) = (group.machine.keys().map_or(0, |it| it.db.len()), group.machine.time());
        let view = View {
            mark,
            purpose,
            keys,
            time,
            size: group.machine.bytes(),
            entries,
            sum,
            chunks,
            made,
            next,
            wanted,
            given,
            bytes,
            logged,
            chunk_bytes,
            paced: None,
            carried: usize::MAX,
            stride: Stride::default(),
        };
        group.view = Some(Box::new(view));
    }

    /// Freezes a view for a backup.
    pub(crate) fn freeze_for(&mut self, now: Now, id: GroupId, backup: u64) {
        self.freeze(id, Purpose::Backup { backup, since: now.mono });
        let group = self.groups.get_mut(&id).expect("just frozen");
        let view = group.view.as_mut().expect("just frozen");
        view.stride.give(now.mono, view.given.as_ref().map_or(0, |head| head.len()));
        if !self.config.planted.is(Mutant::TrimBehindBackup) {
            group.backed_up = BackedUp::Copied;
        }
        self.hold_log(id);
    }

    /// Begins one in the own log.
    pub(crate) fn write_snapshot(&mut self, id: GroupId, out: &mut Effects<Node>) {
        let first = out.reached();
        self.freeze(id, Purpose::Write { first });
        let view = self.groups[&id].view.as_ref().expect("just frozen");
        let bytes = view.given.clone().expect("the header is given first");
        self.logged += bytes.len() as u64;
        out.persist(Record::Chunk { group: id, index: view.mark.index, seq: 0, bytes });
        out.send(self.identity.node, self.packet(Content::ChunkDurable { group: id }));
        if self.config.planted.is(Mutant::ReleaseEarly) {
            out.release(first);
        }
    }

    /// A chunk of our own snapshot is durable: write the next, or the mark after the last.
    pub(crate) fn chunk_durable(&mut self, now: Now, id: GroupId, out: &mut Effects<Node>) {
        let Some(group) = self.groups.get_mut(&id) else { return };
        let Some(view) = &mut group.view else { return }; // Overtaken by an installed snapshot.
        let Purpose::Write { first } = view.purpose else { return };
        let (seq, index) = (view.chunks.next(), view.mark.index);
        view.pace(now, group.raft.log_bytes(), &self.config);
        let advanced = view.advance(&mut group.machine);
        if let Lookup::Missing(_) = advanced {
            view.wanted = Some(seq);
            return;
        }
        if let Lookup::Ready(Some(bytes)) = advanced {
            view.given = None; // Nobody asks for it again.
            self.logged += bytes.len() as u64;
            out.persist(Record::Chunk { group: id, index, seq, bytes });
            out.send(self.identity.node, self.packet(Content::ChunkDurable { group: id }));
            return;
        }
        let View { mark, bytes, .. } = *group.view.take().expect("just seen");
        self.sweep.thaw(&mut group.machine);
        group.snapshots += 1;
        let keyspace = group.info.keyspace.name.clone();
        let index = mark.index;
        self.drive(now, id, Input::Request(raft::Request::Compact { mark }), out);
        if self.groups[&id].raft.mark().index != index {
            return; // Overtaken: the core has no use for it, and the chunks are needed by nobody.
        }
        Node::event(out, Event::Snapshot { keyspace, index, bytes, received: false });
        self.keep_from(id, first, bytes, out);
        if id == crate::CATALOG_GROUP {
            self.create_quorums(now, out); // Some wait for it.
            self.save_users(out);
        }
    }

    /// Puts `who` in line for the group's next view, or renews its place; whether it is the first.
    pub(crate) fn queue_for_view(&mut self, now: Now, id: GroupId, who: Claimant) -> bool {
        let until = now.mono + self.config.election.1 * 2;
        let line = &mut self.groups.get_mut(&id).expect("just seen").line;
        self.config.planted.is(Mutant::HogView) || line.join(who, now.mono, until)
    }

    /// The group starts from a snapshot now: what is older may go once the mark is durable.
    pub(crate) fn keep_from(
        &mut self,
        id: GroupId,
        first: Position,
        bytes: u64,
        out: &mut Effects<Node>,
    ) {
        let logged = self.logged.saturating_sub(bytes);
        let group = self.groups.get_mut(&id).expect("snapshotted groups exist");
        assert!(first >= group.kept.first, "a snapshot older than the one before");
        group.kept = Kept::new(first, logged);
        (group.meanwhile, group.redone, group.effort) = (group.raft.log_bytes(), 0, 0);
        group.backed_up = group.backed_up.min(BackedUp::Asked);
        group.compared.is_unsaved = false;
        self.census.weigh(id, group);
        self.release_log(out);
    }

    /// Lets the log forget what nobody needs.
    pub(crate) fn release_log(&mut self, out: &mut Effects<Node>) {
        if self.needs_damage() {
            return;
        }
        let oldest = self.groups.values().map(|group| group.oldest_record()).min();
        let oldest = oldest.expect("every node holds the catalog");
        let oldest = self.quorums.oldest().map_or(oldest, |(at, _)| at.min(oldest));
        // `Base` names every group: written anew only if the one there is holds up the rest.
        if oldest > self.base_at {
            self.write_base(out);
        }
        out.release(oldest.min(self.base_at));
    }

    /// All that this node holds.
    fn replicas(&self) -> impl Iterator<Item = &crate::Replica> {
        let quorums = self.quorums.members.values().map(|member| &member.info);
        self.groups.values().map(|group| &group.info).chain(quorums)
    }

    /// Who this node is and what it holds, as one record.
    pub(crate) fn base(&self) -> Record {
        Record::Base {
            identity: self.identity,
            peers: self.peers.values().map(|known| known.identity).collect(),
            replicas: self.replicas().cloned().collect(),
            lost: self.damaged.values().cloned().collect(),
        }
    }

    /// The leader's core wants a chunk for a follower.
    pub(crate) fn need_chunk(
        &mut self,
        now: Now,
        id: GroupId,
        (to, transfer, seq): (NodeId, u64, u64),
        out: &mut Effects<Node>,
    ) {
        let purpose = Purpose::Send { to, transfer };
        let Some(group) = self.groups.get(&id) else { return }; // Damaged while it waited.
        if seq == 0 && group.raft.term_at(group.machine.applied()).is_none() {
            // The log does not reach back to the state. The core would refuse it and ask again at once, for ever.
            return;
        }
        if group.raft.is_witness(to) {
            return self.send_mark(now, id, (to, transfer), out);
        }
        let viewed = group.view.as_deref().map(|view| view.purpose);
        let has_view = viewed == Some(purpose);
        if !has_view
            && matches!(viewed, Some(Purpose::Send { to: whom, .. }) if whom == to)
            && !self.config.planted.is(Mutant::KeepEarlierView)
        {
            self.end_view(id); // Of an older transfer, which is over.
        }
        let node = self.groups[&id].info.keyspace.node_of(to);
        let is_vain = node.is_some_and(|it| self.takes_no_snapshot(id, it));
        if self.groups[&id].withholds() || self.would_break_tie(now, id, to) {
            return self.transfer_over(id, to, transfer);
        }
        if !has_view && (is_vain || !self.has_room_to_send(id, to)) {
            return; // Not in line either, where it would keep the group from its own snapshots.
        }
        // Later than at its first chunk the view is gone: the core starts over.
        let may_begin =
            !has_view && seq == 0 && self.queue_for_view(now, id, Claimant::Follower(to));
        let waits = self.must_wait(now, id, (to, transfer, seq));
        let group = self.groups.get_mut(&id).expect("just seen");
        if waits && has_view {
            group.raft.excuse_transfer(to);
        }
        if waits || group.is_quarantined() {
            return;
        }
        if may_begin && group.view.is_none() {
            self.freeze(id, purpose);
            self.join_crowd(id, to);
        } else if !has_view {
            return; // The core asks again.
        }
        let group = self.groups.get_mut(&id).expect("its core just spoke");
        let view = group.view.as_mut().expect("just frozen");
        view.pace(now, group.raft.log_bytes(), &self.config);
        let Some((bytes, last)) = view.give(&mut group.machine, seq) else {
            // A new view would wait for the engine all over again.
            if view.is_being_read() && !self.config.planted.is(Mutant::TransferOutwaitsEngine) {
                group.raft.excuse_transfer(to);
            }
            return;
        };
        let mark = view.mark.clone();
        self.sent(now, bytes.len());
        let request = raft::Request::Chunk { to, transfer, mark, seq, bytes, last };
        self.drive(now, id, Input::Request(request), out);
    }

    /// More of a view may have been read from disk: gives it to whoever waits for it.
    pub(crate) fn view_read(&mut self, now: Now, id: GroupId, out: &mut Effects<Node>) {
        let Some(group) = self.groups.get_mut(&id) else { return };
        let Some(view) = &mut group.view else { return };
        if !matches!(view.next, Lookup::Missing(_)) {
            return;
        }
        view.next = group.machine.chunk(view.chunk_bytes);
        if matches!(view.next, Lookup::Missing(_)) {
            return;
        }
        match (view.wanted.take(), view.purpose) {
            (None, _) | (Some(_), Purpose::Backup { .. }) => {} // It asks again.
            (Some(_), Purpose::Write { .. }) => self.chunk_durable(now, id, out),
            (Some(seq), Purpose::Send { to, transfer }) => {
                self.need_chunk(now, id, (to, transfer, seq), out);
            }
        }
    }

    /// A transfer is over: nobody wants its view any more. Nor that of one before it to the same follower, which is
    /// still there if this one never came to stand in line: it would keep every other follower from a snapshot.
    pub(crate) fn transfer_over(&mut self, id: GroupId, to: NodeId, transfer: u64) {
        self.forget_waiting(id, to, transfer);
        let exactly = self.config.planted.is(Mutant::KeepEarlierView);
        let group = self.groups.get_mut(&id).expect("its core just spoke");
        group.line.leave(Claimant::Follower(to));
        if let Some(View { purpose: Purpose::Send { to: whom, transfer: its }, .. }) =
            group.view.as_deref()
            && *whom == to
            && (*its == transfer || !exactly)
        {
            group.view = None;
            self.sweep.thaw(&mut group.machine);
        }
    }
}
