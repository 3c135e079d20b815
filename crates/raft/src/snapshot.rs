//! Log compaction and InstallSnapshot in chunks: chapter 5.
//!
//! The host makes, freezes, stages and applies snapshots; here is only who needs which chunk, and what the log
//! becomes. How many chunks travel at once, `transfer` says. A transfer has a number of its own within the
//! leader's term, so that chunks of an earlier attempt are known by name.

use crate::log::{Log, Room};
use crate::state::{Flow, Incoming, Progress, Role};
use crate::step::Handled;
use crate::transfer::Transfer;
use crate::{Ignored, LogId, Mark, Message, Output, Raft, Record};
use alloc::boxed::Box;
use alloc::vec::Vec;
use protocol::{Effects, Instant, Mutant, NodeId};
use stdx::Bytes;

/// A transfer's number and a chunk's place in it.
type Place = (u64, u64);

/// A transfer that does not move starts over after so many tries.
const TRIES: u32 = 8;
/// It is over when the other side was silent for so many of the longest election timeouts.
const SILENCE: u32 = 10;

impl Raft {
    /// How many bytes of entries stay in memory from now on. A host whose snapshot weighs little need not keep many.
    /// Those that are [old](crate::Request::Age) stay only while there are no more than `with_old`.
    /// For a follower that takes them they stay until a snapshot has them, and `owed` bytes of them beyond that.
    pub fn set_hold(&mut self, bytes: usize, with_old: usize, owed: usize) {
        assert!(with_old <= owed, "less is kept for a follower than for nobody");
        (self.config.hold_bytes, self.old.hold, self.old.owed) = (bytes, with_old, owed);
    }

    /// The entry before the first that is in memory. It is committed.
    pub fn base(&self) -> LogId {
        self.log.base()
    }

    pub(crate) fn on_age(&mut self, now: Instant, upto: u64) -> Handled {
        if upto > self.commit {
            return Err(Ignored::UselessMark);
        }
        self.old.upto = self.old.upto.max(upto);
        assert!(self.old.upto <= self.commit, "an entry is old, and not committed");
        let is_silent =
            |it: &Progress| it.matched < upto && now.since(it.heard) > self.config.election.1;
        let followers = self.leads().into_iter().flat_map(|leader| &leader.followers);
        let silent: Vec<NodeId> =
            followers.filter(|(_, it)| is_silent(it)).map(|(id, _)| *id).collect();
        silent.into_iter().try_for_each(|peer| self.on_unreachable(peer))
    }

    /// Entries after `index` stay in memory beyond the hold, until a snapshot has them or this is called with `None`.
    /// The host bounds how many come.
    pub fn pin(&mut self, index: Option<u64>) {
        self.pinned = index.unwrap_or(u64::MAX);
    }

    /// The host has the chunk for `to` and holds it back on purpose: that is no reason to start over.
    pub fn excuse_transfer(&mut self, to: NodeId) {
        if let Some(Progress { flow: Flow::Snapshot(transfer), .. }) = self.progress_mut(to) {
            transfer.tries = 0;
        }
    }

    /// The host has dropped its view for `to`: the entries since are let go, and a later heartbeat starts over.
    pub fn abandon_transfer(&mut self, to: NodeId) {
        if let Some(progress @ Progress { flow: Flow::Snapshot(_), .. }) = self.progress_mut(to) {
            progress.set_aside(progress.matched + 1);
        }
    }

    /// The host has dropped what it had staged: the next chunk is answered so that the leader starts over.
    pub fn abandon_incoming(&mut self) {
        self.staged = None;
        if let Role::Follower { incoming, .. } = &mut self.role {
            *incoming = None;
        }
    }

    /// The followers that lack entries which have left this leader's memory.
    pub fn left_behind(&self) -> impl Iterator<Item = NodeId> {
        let followers = self.leads().into_iter().flat_map(|leader| leader.followers.iter());
        followers.filter(|(_, it)| it.matched < self.base().index).map(|(id, _)| *id)
    }

    /// Whether a follower still takes what was written during its snapshot, and more of it than a compaction would
    /// leave: it would need the next snapshot at once. Entries are taken for equally long.
    pub fn has_convalescent(&self) -> bool {
        let (base, last) = (self.base().index, self.log.last().index);
        let each = self.log.bytes_in_memory() as u64 / (last - base).max(1);
        let kept = self.config.keep_bytes.min(self.old.owed) as u64;
        self.leads().into_iter().flat_map(|leader| leader.followers.values()).any(|it| {
            assert!(it.matched <= last, "a follower has more than its leader");
            let takes = matches!(it.flow, Flow::Replicate { .. }) && it.matched >= base;
            it.has_installed && takes && (last - it.matched) * each > kept
        })
    }

    pub(crate) fn progress_mut(&mut self, to: NodeId) -> Option<&mut Progress> {
        Some(self.leader_mut().ok()?.followers.get_mut(&to)?)
    }

    /// This replica was started again, and its host still has the first `next` chunks of a snapshot up to `index`.
    pub fn has_staged(&mut self, now: Instant, (index, next): (u64, u64)) {
        assert!(index > self.log.last().index, "a snapshot that brings nothing");
        self.staged = Some(((index, next), now));
    }

    /// Whether the rest of a snapshot may still come. If not, the host drops what it has staged.
    pub fn may_receive(&self) -> bool {
        self.staged.is_some() || matches!(self.role, Role::Follower { leader: Some(_), .. })
    }

    /// The leader is missed. Its heartbeats may only be behind chunks on the link, so what has come of a snapshot is
    /// kept for as long as it keeps its view.
    pub(crate) fn suspend_transfer(&mut self, now: Instant) {
        let Role::Follower { leader: Some(_), incoming } = &self.role else {
            self.staged.take_if(|(_, since)| now.since(*since) > self.config.election.1 * SILENCE);
            return;
        };
        let reached = incoming.as_ref().map(|it| (it.mark.index, it.next));
        assert!(reached.is_none_or(|(_, next)| next > 0), "a transfer without a chunk");
        self.staged = reached.or(self.staged.map(|(reached, _)| reached)).map(|it| (it, now));
    }

    /// What the log may keep in memory: followers that take entries, or will after their snapshot, must find them
    /// there or in the spool.
    pub(crate) fn room(&self) -> Room {
        let needed = |progress: &Progress| match &progress.flow {
            Flow::Replicate { .. } => Some(progress.matched),
            Flow::Snapshot(transfer) => transfer.mark.as_ref().map(|mark| mark.index),
            // One lost message must not cost a snapshot.
            Flow::Probe { .. } => Some(progress.matched)
                .filter(|it| progress.has_gap && *it >= self.base().index.max(1)),
        };
        let followers = self.leads().into_iter().flat_map(|leader| &leader.followers);
        let waiting = followers.filter(|(id, _)| !self.spools_for(**id));
        let upto = waiting.filter_map(|(_, it)| needed(it)).fold(self.commit, u64::min);
        // What a witness knows to be committed, nobody needs from it.
        let all = if self.is_a_witness() { 0 } else { self.config.hold_bytes };
        Room { behind: self.config.keep_bytes, all, upto: upto.min(self.pinned), old: self.old }
    }

    /// The host's snapshot reaches up to `mark`: the entries up to it can go.
    pub(crate) fn on_compact(&mut self, mark: Mark, out: &mut Effects<Raft>) -> Handled {
        let ours = mark.index < self.log.base().index
            || self.log.contains(LogId { term: mark.term, index: mark.index });
        // The same mark again is fine: its snapshot was rewritten further on in the node's log.
        if mark.index < self.log.mark().index || mark.index > self.commit || !ours {
            return Err(Ignored::UselessMark);
        }
        // Nor before this log says who its members are: a replica that joined may not know it yet.
        let members = self.configuration_at(mark.index);
        if *mark.configuration != *members || !members.is_valid() {
            return Err(Ignored::Malformed);
        }
        self.log.compact(mark.clone());
        if let Ok(leader) = self.leader_mut() {
            leader.followers.values_mut().for_each(|it| it.has_installed = false);
        }
        self.save_mark(mark, true, out);
        Ok(())
    }

    /// All entries go into one record: at a recovery it replaces those before it whole, or is not there.
    pub(crate) fn on_rewrite(&mut self, after: u64, out: &mut Effects<Raft>) -> Handled {
        if after < self.log.base().index.max(self.log.mark().index) || after > self.commit {
            return Err(Ignored::UselessMark);
        }
        self.save_hard(out);
        let entries = self.log.from(after + 1, usize::MAX);
        if !entries.is_empty() {
            assert_eq!(entries[0].index, after + 1, "what is rewritten leaves a gap");
            self.save_entries(entries, out);
        }
        assert_eq!((self.kept.term, self.kept.vote), (self.term, self.vote), "rewritten otherwise");
        Ok(())
    }

    /// The mark, and with it everything older that a recovery would need; the rest is released.
    fn save_mark(&mut self, mark: Mark, keeps_suffix: bool, out: &mut Effects<Raft>) {
        assert_eq!(self.log.mark(), &mark, "saved before it was taken over");
        let (index, term, vote) = (mark.index, self.term, self.vote);
        let at = out.persist(Record::Mark { mark, term, vote, keeps_suffix });
        self.kept.hard(at, term, vote);
        self.kept.mark(at, index, keeps_suffix);
        out.release(self.kept.oldest().expect("the mark itself is needed"));
    }

    /// The entries `peer` needs are gone: asks the host for the first chunk of a snapshot.
    pub(crate) fn start_transfer(&mut self, peer: NodeId, now: Instant, out: &mut Effects<Raft>) {
        let (has_none, next) = (self.is_a_witness(), self.log.base().index + 1);
        let Ok(leader) = self.leader_mut() else { return };
        let progress = leader.followers.get_mut(&peer).expect("a follower for each peer");
        if has_none {
            // The search for where the logs agree skips whole terms: it may have gone too far.
            progress.flow = Flow::Probe { next, asked: Some(now) };
            return;
        }
        leader.transfers += 1;
        let id = leader.transfers;
        let transfer = Box::new(Transfer::new(id, now));
        (progress.flow, progress.loaded) = (Flow::Snapshot(transfer), None);
        // Early: it asks the host for committed state.
        out.output_early(Output::NeedChunk { to: peer, transfer: id, seq: 0 });
    }

    pub(crate) fn on_chunk_loaded(
        &mut self,
        now: Instant,
        to: NodeId,
        (id, seq): Place,
        mark: Mark,
        chunk: (Bytes, bool),
        out: &mut Effects<Raft>,
    ) -> Handled {
        let (base, commit) = (self.log.base().index, self.commit);
        if mark.index <= commit && !self.lets_skip(to, &mark) {
            return Err(Ignored::UselessMark); // The host is asked again, and may have a later one then.
        }
        let progress = self.leader_mut()?.followers.get_mut(&to).ok_or(Ignored::NotAMember)?;
        let transfer = progress.transfer(id)?;
        if transfer.lacks() != Some(seq) {
            return Err(Ignored::Duplicate);
        }
        let same = transfer.mark.as_ref().is_none_or(|chosen| *chosen == mark);
        let reaches = transfer.mark.is_some() || mark.index >= base;
        if !same || !reaches || mark.index > commit {
            // A view frozen before entries that are gone by now would not help: a new one will.
            self.start_transfer(to, now, out);
            return Err(Ignored::UselessMark);
        }
        transfer.load(mark, chunk);
        self.feed(to, now, out);
        Ok(())
    }

    pub(crate) fn ask_for_chunk(&mut self, to: NodeId, out: &mut Effects<Raft>) {
        let progress = self.progress_mut(to).expect("a follower for each peer");
        let Flow::Snapshot(transfer) = &mut progress.flow else { panic!("a chunk of no snapshot") };
        // Early: it asks the host for committed state.
        out.output_early(Output::NeedChunk { to, transfer: transfer.id, seq: transfer.ask() });
    }

    /// The chunk that is due leaves.
    pub(crate) fn send_chunk(&mut self, now: Instant, to: NodeId, out: &mut Effects<Raft>) {
        let (term, round) = (self.term, self.leads().expect("it feeds").reads.round);
        let progress = self.progress_mut(to).expect("a follower for each peer");
        let Flow::Snapshot(transfer) = &mut progress.flow else { panic!("a chunk of no snapshot") };
        let (seq, bytes, last) = transfer.send(now);
        let (id, mark) = (transfer.id, transfer.mark.clone().expect("a chunk has its mark"));
        progress.sent_after = round;
        // Early: committed state, whatever this replica forgets.
        out.send_early(to, Message::Chunk { term, transfer: id, mark, seq, bytes, last });
    }

    /// Once more, if nothing has moved for long: a chunk or its answer was lost, the host was busy with another
    /// snapshot, or the follower's host could not stage it. After some tries the transfer starts over.
    pub(crate) fn retry_transfer(&mut self, to: NodeId, now: Instant, out: &mut Effects<Raft>) {
        let patience = self.config.election.0;
        let progress = self.progress_mut(to).expect("a follower for each peer");
        let Flow::Snapshot(transfer) = &mut progress.flow else { return };
        if transfer.due().is_some() || now.since(transfer.moved) < patience {
            return;
        }
        transfer.moved = now;
        transfer.tries += 1;
        assert!(transfer.tries <= TRIES + 1, "a transfer has outlived its tries");
        if transfer.tries > TRIES {
            return self.start_transfer(to, now, out);
        }
        transfer.go_back();
    }

    /// A follower that has died in mid-transfer must not keep the host's view frozen.
    pub(crate) fn drop_dead_transfers(&mut self, now: Instant, out: &mut Effects<Raft>) {
        let silence = self.config.election.1 * SILENCE;
        let Ok(leader) = self.leader_mut() else { return };
        for (to, progress) in &mut leader.followers {
            if let Flow::Snapshot(transfer) = &progress.flow
                && now.since(progress.heard) > silence
            {
                let over = Output::TransferOver { to: *to, transfer: transfer.id };
                // It probes again when it answers again. Early: it promises nothing.
                let next = progress.matched + 1;
                progress.flow = Flow::Probe { next, asked: Some(now) };
                out.output_early(over);
            }
        }
    }

    pub(crate) fn on_chunk_ack(
        &mut self,
        now: Instant,
        from: NodeId,
        id: u64,
        next: u64,
        out: &mut Effects<Raft>,
    ) -> Handled {
        self.heard_from(from, now)?;
        let Role::Leader(leader) = &mut self.role else { panic!("only a leader hears followers") };
        let transfer = leader.followers.get_mut(&from).expect("just heard").transfer(id)?;
        match next {
            _ if transfer.expects(next) => transfer.acknowledge(now, next, &self.config),
            1.. => return Err(Ignored::StaleReply),
            0 if transfer.seq == 0 || transfer.in_flight() == 0 => return Err(Ignored::StaleReply),
            0 => {
                if transfer.take_refusal() || self.config.planted.is(Mutant::GapStartsOver) {
                    // It has restarted, and lost what it staged.
                    self.start_transfer(from, now, out);
                }
            }
        }
        self.feed(from, now, out);
        Ok(())
    }

    pub(crate) fn on_chunk(
        &mut self,
        now: Instant,
        from: NodeId,
        (transfer, seq): Place,
        mark: Mark,
        (bytes, last): (Bytes, bool),
        out: &mut Effects<Raft>,
    ) -> Handled {
        self.follow(now, from)?;
        let term = self.term;
        if self.is_past(&mark) {
            // Never backwards. What is committed here is in the leader's log as well.
            out.send(from, Message::AppendAck { term, matched: self.commit.max(mark.index) });
            return Err(Ignored::UselessMark);
        }
        if mark.term > term || !mark.configuration.is_valid() {
            return Err(Ignored::Malformed);
        }
        let Role::Follower { incoming, .. } = &mut self.role else {
            return Err(Ignored::WrongRole);
        };
        if incoming.as_ref().is_some_and(|known| transfer < known.transfer) {
            return Err(Ignored::StaleReply);
        }
        let known = incoming.as_ref().is_some_and(|known| known.transfer == transfer);
        if !known {
            // What was staged up to this index is of this very transfer, or the checksum over all chunks will say that
            // it is not. If one that was acknowledged is missing, all comes again.
            let staged = self.staged.take().filter(|((index, _), _)| *index == mark.index);
            let next = if seq == 0 { Some(0) } else { staged.map(|((_, next), _)| next) };
            *incoming = next.map(|next| Incoming { transfer, mark: mark.clone(), next });
        }
        let next = match incoming {
            Some(known) if known.mark != mark => return Err(Ignored::Malformed),
            Some(known) if known.next == seq => {
                known.next += 1;
                // Early: staged by the host, promised by nobody until it is installed.
                out.output_early(Output::Chunk { from, mark, seq, bytes, last });
                known.next
            }
            Some(known) if seq < known.next => known.next,
            Some(_) | None => 0,
        };
        out.send(from, Message::ChunkAck { term, transfer, next });
        Ok(())
    }

    fn is_past(&self, mark: &Mark) -> bool {
        let is_old = mark.index <= self.commit && !self.config.planted.is(Mutant::InstallOverNewer);
        is_old || self.keeps_entries(mark)
    }

    /// The host has the whole snapshot on its way to disk: the log starts after it.
    pub(crate) fn on_installed(&mut self, mark: Mark, out: &mut Effects<Raft>) -> Handled {
        let useless = self.is_past(&mark) || mark.term > self.term || self.is_leading();
        if useless || !mark.configuration.is_valid() {
            // Early: it only frees what was staged.
            out.output_early(Output::Discard { mark });
            return Err(Ignored::UselessMark);
        }
        // What follows an entry that both logs hold stands; a log without that entry has nothing committed
        // after it that is not the leader's.
        let keeps_suffix = self.log.contains(LogId { term: mark.term, index: mark.index });
        if keeps_suffix {
            self.log.compact(mark.clone());
        } else {
            self.log = Log::new(mark.clone());
        }
        self.commit = mark.index;
        if let Role::PreCandidate { .. } | Role::Candidate { .. } = self.role {
            // It asked for votes by another log, and perhaps by other members.
            self.role = Role::Follower { leader: None, incoming: None };
        }
        self.save_mark(mark.clone(), keeps_suffix, out);
        let matched = mark.index;
        // Early: the snapshot is committed state; its records precede the mark's in the log.
        out.output_early(Output::Install { mark });
        if let Role::Follower { leader, incoming } = &mut self.role {
            *incoming = None;
            if let Some(leader) = leader {
                out.send(*leader, Message::AppendAck { term: self.term, matched });
            }
        }
        Ok(())
    }
}

impl Progress {
    /// The transfer of this number, if it is under way.
    fn transfer(&mut self, id: u64) -> Result<&mut Transfer, Ignored> {
        match &mut self.flow {
            Flow::Snapshot(transfer) if transfer.id == id => Ok(transfer),
            Flow::Snapshot(_) | Flow::Probe { .. } | Flow::Replicate { .. } => {
                Err(Ignored::StaleReply)
            }
        }
    }
}
