//! A disk that fills: writes are refused while there is still room to delete.
//!
//! Replicas hold the same, so their disks fill together; and a log gets shorter only by getting longer first, since
//! its states must be written anew. A node is told how much room it has ([`crate::Request::Space`]), and
//!
//! 1. cleans: when little more is free than its states take, whoever needs the oldest segment moves on (`vacate`), as
//!    in a log-structured file system (Rosenblum and Ousterhout, section 3.3);
//! 2. begins no snapshot that would not fit, and gives up one that no longer does; and a copy that is sent or received
//!    for so long that cleaning could not go on after it; and files that only help to catch up (`scratch`);
//! 3. tells all others when it is [short](Shortage) all the same, and how much it could hold, so that no more is
//!    moved to it ([`Room`]).
//!
//! A gateway refuses a write if no majority of its group has room. It does so before anything is sent: a refusal in
//! the log, as for memory, would fill the disk as well. A minority stops nobody; its nodes end when their disks are
//! full. All this is a hint, on which no promise rests.

mod scratch;

use crate::api::Event;
use crate::catalog::{CATALOG_GROUP, Room};
use crate::message::{Content, GroupId};
use crate::snapshot::Purpose;
use crate::state::{Node, Timer};
use alloc::collections::{BTreeMap, BTreeSet};
use data::Spec;
use protocol::Effects;
use stdx::{Duration, Edition, Instant, Mutant, NodeId, Now, Position};
use storage::Space;
use wire::resp::{Args, Reply};
use wire::wire_enum;

/// A log is cleaned only if it is longer than its states by this part of them: that costs so many times what was
/// logged. As much is left for what is written meanwhile.
const SLACK_PART: u64 = 4;

/// How many bytes of states so many of a disk are enough for.
pub(crate) fn as_states(bytes: u64) -> u64 {
    bytes / (2 * (SLACK_PART + 1)) * SLACK_PART
}

/// What a node's disk has no room for.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Shortage {
    /// It has room.
    #[default]
    Nothing,
    /// Commands that may add.
    Growth,
    /// Any write but a flush: half of the reserve is gone.
    Writes,
}

wire_enum!(Shortage, version 1 {
    1 => Nothing,
    2 => Growth,
    3 => Writes,
});

impl Shortage {
    /// The least at which a command is refused, if it ever is.
    fn refusing(spec: &Spec, args: &Args, is_over_quorums: bool) -> Option<Shortage> {
        match spec.name {
            "flushdb" | "flushall" if !is_over_quorums => None, // There it goes key by key.
            _ if !spec.is_write() => None,
            _ if crate::tables::may_add(spec, args, Edition::NEWEST) => Some(Shortage::Growth),
            _ => Some(Shortage::Writes),
        }
    }
}

/// What a node knows of its own disk and of those of others.
#[derive(Clone, Debug, Default)]
pub(crate) struct Disks {
    own: Option<Space>,
    /// When it was first looked at.
    since: Option<Instant>,
    /// Who is short, this node too, and when that was last said.
    short: BTreeMap<NodeId, (Shortage, Instant)>,
    /// How many bytes of states others could hold, and when they said so.
    capacities: BTreeMap<NodeId, (u64, Instant)>,
    /// Whether the snapshots under way need nearly all the room that is left.
    pub(crate) is_tight: bool,
    cramp: scratch::Cramp,
    /// Groups that write a snapshot as soon as one fits.
    pub(crate) put_off: BTreeSet<GroupId>,
    /// Goes up when replicas are written to.
    pub(crate) writes: u64,
    /// Where the log ended when cleaning last began to go through it; `writes` and the size of the states then.
    lap: (Position, (u64, u64)),
}

impl Disks {
    pub(crate) fn of(&self, node: NodeId) -> Shortage {
        self.short.get(&node).map_or(Shortage::Nothing, |(shortage, _)| *shortage)
    }

    /// Whether any node is short.
    pub(crate) fn is_any_short(&self) -> bool {
        !self.short.is_empty()
    }

    /// That a peer has room again is said once, or never if it was restarted.
    pub(crate) fn forget_older(&mut self, now: Now, age: Duration) {
        self.short.retain(|_, (_, at)| now.mono.since(*at) < age);
        self.capacities.retain(|_, (_, at)| now.mono.since(*at) < age);
    }

    pub(crate) fn hear_capacity(&mut self, now: Now, node: NodeId, bytes: u64) {
        self.capacities.insert(node, (bytes, now.mono));
    }

    pub(crate) fn hear(&mut self, now: Now, node: NodeId, shortage: Shortage) {
        match shortage {
            Shortage::Nothing => self.short.remove(&node),
            _ => self.short.insert(node, (shortage, now.mono)),
        };
    }
}

impl Node {
    /// The machine has looked at the disk.
    pub(crate) fn face_space(&mut self, now: Now, space: Space, out: &mut Effects<Node>) {
        self.disks.own = Some(space);
        self.mind_snapshots(space, out);
        // After a start, entries that are not applied yet would pass for waste.
        let has_settled =
            now.mono.since(*self.disks.since.get_or_insert(now.mono)) > self.leaders_interval() * 2;
        self.drop_scratch(now, space, out);
        if has_settled && !self.is_ample(space) {
            self.end_long_copies(now, space, out);
            self.clean(now, space, out);
        }
        let me = self.identity.node;
        let (before, shortage) = (self.disks.of(me), self.shortage(space));
        self.disks.hear(now, me, shortage);
        self.disks.is_tight =
            shortage == Shortage::Writes && self.groups().any(|(_, it)| it.is_writing());
        if shortage == Shortage::Writes && before != shortage {
            self.timers.no_later(Timer::Leaders, now.mono); // Who leads cannot hold back.
        }
        if shortage != before {
            Node::event(
                out,
                Event::Space { shortage, free: space.free, wanted: self.wanted(space) },
            );
        }
        if shortage.max(before) == Shortage::Nothing {
            return;
        }
        for node in self.cluster.nodes.others(me) {
            if self.alive.level(node).max(self.level) >= crate::level::SHORTAGE {
                out.send_early(node, self.packet(Content::Shortage(shortage))); // Early: it promises nothing.
            }
        }
    }

    /// Bytes that it takes to write all states anew, and the same with slack.
    fn states(&self) -> (u64, u64) {
        let bytes =
            self.groups().map(|(_, it)| it.machine.bytes()).sum::<u64>() + self.quorums.weight;
        (bytes, bytes + bytes / SLACK_PART)
    }

    /// Bytes yet to be written by snapshots that are under way, and by those that a release `before` would take.
    fn owed(&self, before: Option<Position>) -> u64 {
        let owes = |(_, group): (GroupId, &crate::Group)| match &group.view {
            Some(view) if group.is_writing() => view.size.saturating_sub(view.bytes),
            _ if Some(group.oldest_record()) < before => group.machine.bytes(),
            _ => 0,
        };
        self.groups().map(owes).sum()
    }

    /// How much must be free for states to grow. What the log holds counts as theirs, so that the answer is the same
    /// before a snapshot and after it.
    fn wanted(&self, space: Space) -> u64 {
        let for_two = (2 * self.states().1).saturating_sub(space.live);
        space.reserve + for_two.max(self.owed(space.oldest_end))
    }

    /// Whether there is no need to go through all groups.
    fn is_ample(&self, space: Space) -> bool {
        let at_most = self.census.oldest().map_or(0, |it| it.0) + self.quorums.weight;
        space.free > 2 * (space.reserve + at_most + at_most / SLACK_PART)
    }

    fn shortage(&self, space: Space) -> Shortage {
        // Readings waver by a segment.
        let is_below = |bytes: u64, shortage: Shortage| {
            let was = self.disks.of(self.identity.node) >= shortage;
            space.free < bytes + if was { space.reserve / 4 } else { 0 }
        };
        if self.is_ample(space) {
            return Shortage::Nothing;
        }
        let bounds = [
            (Shortage::Writes, space.reserve / 2 + self.owed(None)),
            (Shortage::Growth, self.wanted(space)),
        ];
        bounds
            .into_iter()
            .find(|(it, bytes)| is_below(*bytes, *it))
            .map_or(Shortage::Nothing, |it| it.0)
    }

    fn mind_snapshots(&mut self, space: Space, out: &mut Effects<Node>) {
        let owed = if self.is_ample(space) { 0 } else { self.owed(None) };
        if space.free < owed + owed.min(space.reserve / 8) {
            let writing = self.groups().filter(|(_, group)| group.is_writing());
            for id in writing.map(|(id, _)| id).collect::<Vec<_>>() {
                self.end_view(id);
                self.disks.put_off.insert(id);
            }
        }
        for id in core::mem::take(&mut self.disks.put_off) {
            if self.groups.contains_key(&id) {
                self.snapshot_now(id, out);
            }
        }
    }

    /// A group cannot move on while it is copied, and so keeps all that any group logs meanwhile. That ends just before
    /// the states would no longer fit, and only if it frees something: a move off a full disk must get to its end.
    fn end_long_copies(&mut self, now: Now, space: Space, out: &mut Effects<Node>) {
        if self.config.planted.is(Mutant::CopyPinsLog) {
            return;
        }
        let is_copied =
            |it: &crate::Group| it.staging.is_some() || it.view.is_some() && !it.is_writing();
        let copied = self
            .groups()
            .filter(|(id, it)| is_copied(it) && !it.is_quarantined() && !self.halted(*id));
        // Entries that are not applied are written anew as well: after a start, those since the last note.
        let copied: Vec<_> = copied.filter_map(|(id, _)| Some((id, self.to_carry(id)?))).collect();
        let carried: u64 = copied.iter().map(|(_, bytes)| bytes).sum();
        let (states, with_slack) = self.states();
        for (id, own) in copied {
            let group = &self.groups[&id];
            let told = self.catalog().partition(id).and_then(|it| self.bytes_told(it));
            let size = told.unwrap_or(group.machine.bytes() + own);
            // The end of one that is received frees the log as well.
            let (staged, to_end) = group
                .staging
                .as_ref()
                .map_or((0, u64::MAX), |it| (it.bytes, it.forecast(size, self.logged)));
            let is_last_chance = space.free < to_end.min(states + carried) + space.reserve / 4 * 3;
            let frees = Some(group.oldest_record()) < space.oldest_end
                && self.logged - group.kept.logged
                    > with_slack + carried + staged + space.reserve / 4;
            if is_last_chance && frees && self.fits_beside(id, own) {
                self.end_copy(now, id, out);
            }
        }
    }

    /// The group moves on instead. A transfer begins anew after that; a backup fails.
    fn end_copy(&mut self, now: Now, id: GroupId, out: &mut Effects<Node>) {
        let group = self.groups.get_mut(&id).expect("just seen");
        if let Some(Purpose::Send { to, .. }) = group.view.as_ref().map(|view| view.purpose) {
            group.raft.abandon_transfer(to);
        }
        group.raft.abandon_incoming();
        group.is_shedding = true;
        self.sweep.unstage(group.staging.take());
        Node::event(out, Event::CopyEnded { keyspace: group.info.keyspace.name.clone() });
        self.end_view(id);
        self.disks.writes += 1; // The other groups have something to clean up after.
        if self.can_move_on(id) {
            self.move_on(now, id, out);
        }
    }

    fn clean(&mut self, now: Now, space: Space, out: &mut Effects<Node>) {
        let (states, with_slack) = self.states();
        let must = space.free < 2 * space.reserve + with_slack && space.live > with_slack;
        // While it is cheap, room is kept for a second try: what a crash leaves of a snapshot cannot be released.
        let is_due = must || space.live > 2 * states;
        let Some(before) = space.oldest_end.filter(|_| is_due) else { return };
        let (Disks { lap, writes, .. }, end) = (&mut self.disks, out.reached());
        if before > lap.0 {
            if lap.1 == (*writes, states) {
                return; // Sizes are estimates: an idle node must not chase its own snapshots.
            }
            *lap = (end, (*writes, states));
        }
        self.vacate(now, before, out);
    }

    /// Whether the disk has room for a snapshot of the group. A small one may take of the last: it frees much.
    pub(crate) fn fits(&self, id: GroupId) -> bool {
        self.fits_beside(id, 0)
    }

    fn fits_beside(&self, id: GroupId, others: u64) -> bool {
        let bytes = self.groups[&id].machine.bytes() + others;
        self.disks.own.is_none_or(|space| {
            self.is_ample(space) || {
                let owed = self.owed(None) + bytes;
                space.free >= owed + owed.min(space.reserve / 4)
            }
        })
    }

    /// Whether a follower takes no entries until this node's snapshots are written. The others go on without it; were
    /// it to give one up, what it has written of it would be in the way of the next.
    pub(crate) fn stays_behind(&self, id: GroupId) -> bool {
        self.disks.is_tight && id != CATALOG_GROUP && self.has_space(id, Shortage::Writes).is_ok()
    }

    /// Whether a node takes no snapshot of the group. A view for it would only keep its leader from cleaning.
    pub(crate) fn takes_no_snapshot(&self, id: GroupId, node: NodeId) -> bool {
        id != CATALOG_GROUP && self.disks.of(node) == Shortage::Writes
    }

    /// With so many bytes of states it would have just what is [wanted](Node::wanted).
    fn capacity(&self) -> Option<u64> {
        let Space { free, live, reserve, .. } = self.disks.own?;
        Some(as_states(free.saturating_add(live).saturating_sub(reserve)))
    }

    pub(crate) fn tell_capacity(&self, to: NodeId, out: &mut Effects<Node>) {
        if let Some(bytes) = self.capacity().filter(|_| self.level >= crate::level::CAPACITY) {
            out.send_early(to, self.packet(Content::Capacity(bytes))); // Early: it promises nothing.
        }
    }

    /// Whether a peer has yet to say how much it holds, and before that how much it could.
    pub(crate) fn awaits_capacity(&self, node: NodeId) -> bool {
        let is_told = self.disks.own.is_some() && self.level >= crate::level::CAPACITY;
        is_told && node != self.identity.node && !self.leaders.held.contains_key(&node)
    }

    /// What placement has to know of disks.
    pub(crate) fn room(&self) -> Room {
        let others = self.disks.capacities.iter().map(|(node, (bytes, _))| (*node, *bytes));
        let capacities = others.chain(self.capacity().map(|it| (self.identity.node, it))).collect();
        let sizes = self
            .catalog()
            .partitions()
            .filter_map(|(_, it)| Some((it.group, self.bytes_of(it).max(self.bytes_told(it))?)));
        Room { capacities, sizes: sizes.collect() }
    }

    /// Refuses a command that its group's disks have no room for.
    #[inline]
    pub(crate) fn has_space_for(
        &self,
        group: GroupId,
        spec: &Spec,
        args: &Args,
    ) -> Result<(), Reply> {
        if !self.disks.is_any_short() {
            return Ok(());
        }
        Shortage::refusing(spec, args, self.quorums.holds(group))
            .map_or(Ok(()), |it| self.has_space(group, it))
    }

    /// Refuses if some members are at least so short, and those left are no majority. Amid a move the new ones do not
    /// count: they have room, but no vote.
    pub(crate) fn has_space(&self, group: GroupId, shortage: Shortage) -> Result<(), Reply> {
        let Some(partition) = self.catalog().partition(group) else { return Ok(()) };
        let (voters, is_short) = (partition.serving(), |node| self.disks.of(node) >= shortage);
        let short = || voters.iter().map(|(_, node)| *node).filter(|node| is_short(*node));
        if short().next().is_none()
            || !partition.lacks_majority(voters, |node| is_short(node) || self.is_dead(node))
        {
            return Ok(());
        }
        let nodes: Vec<String> = short().map(|node| node.to_string()).collect();
        let may_delete =
            shortage == Shortage::Growth && self.has_space(group, Shortage::Writes).is_ok();
        let remedy = if may_delete { "delete keys" } else { "flush or drop a keyspace" };
        Err(Reply::err(format!(
            "OOM disk space is short for keyspace {} (nodes: {}): {remedy}, or add space",
            partition.name,
            nodes.join(", ")
        )))
    }

    /// For `/metrics` and INFO: what this node has no room for, and by how many bytes it has more free than it wants.
    pub(crate) fn headroom(&self) -> Option<(Shortage, i64)> {
        let space = self.disks.own?;
        let bytes = space.free.checked_signed_diff(self.wanted(space)).unwrap_or(i64::MAX);
        Some((self.disks.of(self.identity.node), bytes))
    }
}
