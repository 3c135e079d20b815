//! When a group writes a snapshot (thesis, section 5.1.2), and how much of its log stays in memory until then.
//!
//! Each is weighed against the state, so that what is written anew stays a fixed multiple of what was logged, whatever
//! the size.

use crate::backup::BackedUp;
use crate::catalog::CATALOG_GROUP;
use crate::message::GroupId;
use crate::snapshot::Purpose;
use crate::state::Node;
use protocol::{Effects, Input};
use stdx::{Mutant, Now};

/// So many times the state may be kept in entries for whoever copies it: a follower, or a backup.
pub(crate) const TOO_LONG: u64 = 4;

/// So many times the state a replica takes in entries while it is being rebuilt.
const REBUILD_ROOM: u64 = 2;

/// A table on disk is written anew for a log of this part of it, and no less. More would not be worth it: a start
/// applies the log key by key, which takes several times as long as to load as many bytes of a snapshot.
const REWRITE_PART: u64 = 4;

/// Log of so many bytes stays in memory however small the state is, while it is recent (`window`).
const HOLD: u64 = 16 << 20;

/// A follower that lacks more than this part of the state is served sooner by a snapshot.
const HOLD_PART: u64 = 4;

/// A short entry may be much work, or load a large value, and each start does that again. So much of either counts as a
/// byte of log: by default a snapshot follows half a minute of them.
pub(crate) const WORK_A_BYTE: u64 = 256;
pub(crate) const LOADED_A_BYTE: u64 = 16;

/// A catalog that changes all the time adds so many bytes of snapshots to the log.
const CATALOG_IN_AN_INTERVAL: u64 = 64 << 10;

/// So many groups move on at once at most.
const TOGETHER: usize = 128;

impl Node {
    /// Starts a snapshot of `id` if its log outweighs its state, or if it pins the log of the whole node. What was
    /// logged while the last one was written does not count: else a large table on disk would be frozen for one after
    /// the other, and never for a follower or a backup.
    pub(crate) fn maybe_snapshot(&mut self, now: Now, id: GroupId, out: &mut Effects<Node>) {
        if !self.groups.contains_key(&id) {
            return;
        }
        self.hold_log(id);
        let (least, part) = (self.least(id), self.rewritten_after(id));
        let ((_, in_all), planted) = (self.patience(id), self.config.planted);
        let group = self.groups.get_mut(&id).expect("just seen");
        self.sweep.unstage(group.take_overtaken());
        let excused = if planted.is(Mutant::HogView) { 0 } else { group.meanwhile };
        let log = group.raft.log_bytes().saturating_sub(excused) as u64;
        // The next backup goes on from the log, as far as that reaches.
        let effort = if group.backed_up == BackedUp::Never { group.effort } else { 0 };
        let outweighs = log + group.redone + effort > least.max(part);
        // So much may have been there when the transfer began.
        let before = if planted.is(Mutant::TransferPaysForLog) { 0 } else { part };
        let is_overdue = log > before + in_all;
        if is_overdue {
            self.give_up_sending(id, log, out);
        }
        self.end_needless_transfer(id);
        let group = &self.groups[&id];
        // As after a start: a snapshot would leave most of the log where it is, and slow down its being applied.
        let lags = 2 * group.queue.bytes() as u64 > group.raft.log_bytes() as u64 + group.redone
            && !planted.is(Mutant::SnapshotUnapplied);
        let is_due = outweighs && !lags && group.machine.applied() > group.raft.mark().index;
        let nurses = || {
            group.raft.has_convalescent()
                && !self.on_disk.contains(&id) // There the spool keeps what it lacks.
                && !planted.is(Mutant::CompactBehindTransfer)
        };
        let waits = || !is_overdue && (group.line.is_reserved(now.mono) || nurses());
        if is_due && !waits() && self.may_freeze(id) {
            self.write_snapshot(id, out);
        }
        self.unpin(now, out);
    }

    /// After a flush a new snapshot is far shorter than the rest of the one that is being sent.
    fn end_needless_transfer(&mut self, id: GroupId) {
        let group = self.groups.get_mut(&id).expect("just seen");
        if let Some(view) = &group.view
            && let Purpose::Send { to, .. } = view.purpose
            && view.size.saturating_sub(view.bytes)
                > 2 * group.machine.bytes() + self.config.snapshot_bytes / 4
        {
            group.raft.abandon_transfer(to);
            self.end_view(id);
        }
    }

    /// Has the groups move on that keep the log long, oldest first. Small ones go together, up to a chunk: each takes
    /// two syncs, during which a busy group logs megabytes.
    pub(crate) fn unpin(&mut self, now: Now, out: &mut Effects<Node>) {
        self.watch_pins(now);
        let Some((.., oldest)) = self.census.oldest() else { return };
        if !self.is_to_move_on(now, oldest) {
            return;
        }
        let mut bytes = 0;
        for id in self.census.by_age().take(TOGETHER).collect::<Vec<_>>() {
            bytes += self.groups[&id].counted.bytes;
            if id != oldest
                && (bytes > self.config.chunk_bytes as u64 || !self.is_to_move_on(now, id))
            {
                break;
            }
            self.move_on(now, id, out);
        }
    }

    fn is_to_move_on(&mut self, now: Now, id: GroupId) -> bool {
        self.pins(id)
            && !self.halted(id)
            && self.is_unoccupied(id)
            && !self.groups[&id].line.is_reserved(now.mono)
    }

    /// What entries are measured by: the bytes of a group's state that may be in memory, or `snapshot-bytes`.
    fn least(&self, id: GroupId) -> u64 {
        self.config.snapshot_bytes.max(self.groups[&id].state_in_memory(self.cache_limit()))
    }

    /// How many bytes of old entries a group keeps for a follower. One that is slow in one group is so in all.
    fn share_for_followers(&self) -> u64 {
        TOO_LONG * self.config.snapshot_bytes / self.census.len().max(1) as u64
    }

    /// Writes a snapshot early if a follower keeps too many old entries in memory: nothing else lets them go, and each
    /// group would wait for `snapshot-bytes` of its own.
    pub(crate) fn stop_waiting(&mut self, now: Now, id: GroupId, out: &mut Effects<Node>) {
        let group = &self.groups[&id];
        let most = self.share_for_followers().max(TOO_LONG * group.machine.bytes());
        let held = group.raft.bytes_in_memory().min(group.raft.log_bytes());
        let applied = held.saturating_sub(group.queue.bytes()) as u64;
        let is_free = group.raft.is_leading() && !group.line.is_reserved(now.mono);
        if is_free && applied > most.max(self.room_of_old(id)) {
            self.snapshot_now(id, out);
        }
    }

    /// Tells a group's core which entries stay in memory.
    pub(crate) fn hold_log(&mut self, id: GroupId) {
        let share = self.share_for_followers();
        let [room, with_old, share] = [self.log_room(id), self.room_of_old(id), share]
            .map(|it| usize::try_from(it).unwrap_or(usize::MAX));
        let planted = self.config.planted;
        let group = self.groups.get_mut(&id).expect("just seen");
        group.raft.set_hold(room, with_old, with_old.max(share));
        group.raft.pin(group.fetched_at().filter(|_| !planted.is(Mutant::TrimBehindRebuild)));
    }

    /// How many bytes of a group's entries stay in memory.
    fn log_room(&self, id: GroupId) -> u64 {
        let whole = self.config.snapshot_bytes;
        self.room_with(id, whole.min(HOLD), whole)
    }

    /// And how many, where the oldest are not recent. What is kept for backups, a keyspace's partitions share.
    fn room_of_old(&self, id: GroupId) -> u64 {
        let partitions = self.groups[&id].info.keyspace.contract.partitions;
        self.room_with(id, 0, self.config.snapshot_bytes / u64::from(partitions).max(1))
    }

    /// The room for entries, if it is so many bytes for followers and for backups however small the state is.
    fn room_with(&self, id: GroupId, for_followers: u64, for_backups: u64) -> u64 {
        let group = &self.groups[&id];
        let state = group.state_in_memory(self.cache_limit());
        let (for_followers, for_backups) =
            (for_followers.max(state / HOLD_PART), for_backups.max(state));
        // Who copies a state goes on from there with the entries.
        match group.backed_up {
            _ if group.is_being_rebuilt() => REBUILD_ROOM * self.least(id),
            BackedUp::Never => for_followers,
            BackedUp::Asked => for_backups + for_followers,
            BackedUp::Copied if self.config.planted.is(Mutant::HoldWholeBackup) => u64::MAX,
            BackedUp::Copied => TOO_LONG * for_backups,
        }
    }

    /// Whether the entries that follow the state which a replica fetches fill its room, and it can do without more.
    pub(crate) fn has_enough_to_rebuild(&self, id: GroupId) -> bool {
        let (group, planted) = (&self.groups[&id], self.config.planted);
        let commit = group.raft.commit_index();
        // Chunks are reads: before an entry of its term is committed, a leader neither gives nor refuses one.
        let is_served = group.raft.term_at(commit) == Some(group.raft.term())
            || planted.is(Mutant::RebuildStarvesLeader);
        group.fetched_at().is_some_and(|index| index <= commit)
            && is_served
            && group.raft.bytes_in_memory() as u64 > self.log_room(id)
            && !planted.is(Mutant::RebuildTakesAll)
    }

    /// How long the log of a table on disk may grow before a snapshot; nothing if all of it would be in memory: at a
    /// start without notes, or for a backup.
    fn rewritten_after(&self, id: GroupId) -> u64 {
        let group = &self.groups[&id];
        let is_redone = self.notes(id) && self.on_disk.contains(&id);
        let is_held = group.backed_up == BackedUp::Copied;
        let waits = is_redone && !is_held && !self.config.planted.is(Mutant::RewriteLargeTable);
        if waits { group.machine.bytes() / REWRITE_PART } else { 0 }
    }

    /// How many bytes of a group's entries may be kept for a follower: in memory, and with those in the spool.
    pub(crate) fn patience(&self, id: GroupId) -> (u64, u64) {
        let (in_memory, state) = (TOO_LONG * self.least(id), self.groups[&id].machine.bytes());
        let spooled = if self.config.planted.is(Mutant::NoSpool) { 0 } else { state };
        (in_memory, spooled.max(in_memory))
    }

    /// An idle group writes what it has once more, further on in the log: its state, and the entries after that, which
    /// without a majority it may never get to apply. Those go in one record, so not if they are too many.
    pub(crate) fn move_on(&mut self, now: Now, id: GroupId, out: &mut Effects<Node>) {
        let (first, logged, group) = (out.reached(), self.logged, &self.groups[&id]);
        let after = group.machine.applied();
        if self.to_carry(id).is_some_and(|bytes| bytes > 0 || after == 0) {
            self.drive(now, id, Input::Request(raft::Request::Rewrite { after }), out);
        }
        let carried = self.logged - logged;
        self.groups.get_mut(&id).expect("just seen").carried = carried;
        match after {
            0 => self.keep_from(id, first, carried, out), // Its state is that of a new replica.
            _ => self.write_snapshot(id, out),
        }
    }

    /// Whether a follower lets the snapshot up to `index` wait. The chunks of transfers that were given up stay in the
    /// log until it has moved on, which it cannot during one: so if they keep the log long, it does between two.
    pub(crate) fn sheds_transfers(
        &mut self,
        now: Now,
        id: GroupId,
        index: u64,
        out: &mut Effects<Node>,
    ) -> bool {
        let is_pinning = self.pins(id);
        let group = self.groups.get_mut(&id).expect("just seen");
        if let Some(given_up) = group.staging.take_if(|it| is_pinning && it.loading.index < index) {
            group.is_shedding = true;
            self.sweep.unstage(Some(given_up));
            if self.can_move_on(id) {
                self.move_on(now, id, out);
            }
        }
        let group = self.groups.get_mut(&id).expect("just seen");
        group.is_shedding &= group.is_writing();
        group.is_shedding
    }

    /// Bytes of the entries that a group has not applied, if they fit into one record.
    pub(crate) fn to_carry(&self, id: GroupId) -> Option<u64> {
        let group = &self.groups[&id];
        let open = group.raft.entries().filter(|entry| entry.index > group.machine.applied());
        let bytes = open.map(|entry| entry.bytes() as u64).sum();
        (bytes <= 2 * self.config.snapshot_bytes).then_some(bytes)
    }

    /// Whether a group could [move on](Node::move_on) now, and would leave no entry behind.
    pub(crate) fn can_move_on(&mut self, id: GroupId) -> bool {
        !self.halted(id) && self.is_unoccupied(id) && self.to_carry(id).is_some()
    }

    /// An interval is over. Raft keeps no commit index on disk: until a node that starts meets a majority of the
    /// catalog, it routes by its snapshot, and calls the functions of that.
    pub(crate) fn save_catalog(&mut self, out: &mut Effects<Node>) {
        let Some(catalog) = self.groups.get(&CATALOG_GROUP) else { return };
        if catalog.machine.applied() <= catalog.raft.mark().index || self.halted(CATALOG_GROUP) {
            return;
        }
        if self.gateway.saves_in == 0 {
            let bytes = catalog.machine.bytes() + self.catalog().shared_bytes() as u64;
            self.gateway.saves_in = bytes.div_ceil(CATALOG_IN_AN_INTERVAL);
        }
        self.gateway.saves_in -= 1;
        if self.gateway.saves_in == 0 && !self.config.planted.is(Mutant::ForgetCut) {
            self.snapshot_now(CATALOG_GROUP, out);
        }
    }

    /// Writes a snapshot if one may be written: what is in memory is not what the log would bring back.
    pub(crate) fn snapshot_now(&mut self, id: GroupId, out: &mut Effects<Node>) {
        if self.may_freeze(id) {
            self.write_snapshot(id, out);
        } else if !self.fits(id) {
            self.disks.put_off.insert(id);
        }
    }

    fn may_freeze(&mut self, id: GroupId) -> bool {
        self.is_unoccupied(id) && self.groups[&id].machine.applied() > 0
    }

    /// Whether a group's state is sound, no snapshot of it or for it is under way, and one would fit.
    fn is_unoccupied(&mut self, id: GroupId) -> bool {
        let group = self.groups.get_mut(&id).expect("just seen");
        self.sweep.unstage(group.take_overtaken());
        group.view.is_none()
            && !group.is_quarantined()
            && group.staging.is_none()
            && group.machine.applied() >= group.raft.mark().index
            && self.fits(id)
    }

    /// Whether the oldest record of a group keeps the log several times as long as it need be. To write all
    /// states anew then costs a quarter of what was logged at most. A small group does not wait for that beside large
    /// ones, but goes as if all were like it: together those cost another quarter at most.
    fn pins(&self, id: GroupId) -> bool {
        let (state, oldest) =
            (self.census.oldest().map_or(0, |it| it.0), self.groups[&id].kept.logged);
        let alike = self.groups[&id].counted.bytes.saturating_mul(self.census.len() as u64);
        let state =
            if self.config.planted.is(Mutant::SmallGroupPins) { state } else { state.min(alike) };
        self.logged - oldest > (2 * self.config.snapshot_bytes).max(4 * state)
    }
}
