//! Entries that have left memory while a follower lacks them.
//!
//! A follower that is sent a snapshot needs all that is written meanwhile. Where the state is larger than memory, so is
//! that. A leader whose host *spools* ([`crate::Config::spools`]) hands such entries over as they leave its log, and
//! asks for them again when they are to be sent. The follower gets plain AppendEntries.
//!
//! **The spool holds the entries after [`Raft::spooled`] up to the log's base, all committed.** So they are the same in
//! every term, and nothing is promised on them: the host may forget any at any time, at the price of a snapshot.

use crate::state::{Flow, Progress};
use crate::step::Handled;
use crate::{Entry, Ignored, LogId, Output, Raft};
use alloc::vec::Vec;
use protocol::{Effects, Instant, NodeId};

impl Progress {
    /// Up to where it needs no entries; nothing while its snapshot has no mark.
    fn has(&self) -> Option<u64> {
        match &self.flow {
            Flow::Snapshot(transfer) => transfer.mark.as_ref().map(|mark| mark.index),
            Flow::Probe { .. } | Flow::Replicate { .. } => Some(self.matched),
        }
    }
}

impl Raft {
    /// The host's spool is needed after this index, if at all.
    pub fn spooled(&self) -> Option<u64> {
        self.leads()?.spooled
    }

    /// Whether a follower that answers is amid a snapshot or the spool: under another leader it would begin anew.
    pub fn is_filling(&self, now: Instant) -> bool {
        let is_filled = |it: &Progress| match &it.flow {
            Flow::Snapshot(transfer) => transfer.seq > 0,
            _ => self
                .spooled()
                .is_some_and(|from| (from..self.log.base().index).contains(&it.matched)),
        };
        let mut followers = self.leads().into_iter().flat_map(|it| it.followers.values());
        followers.any(|it| now.since(it.heard) < self.config.election.1 && is_filled(it))
    }

    /// Whether what `peer` lacks goes to the spool. Not for a witness, whose snapshot is a mark and no more.
    pub(crate) fn spools_for(&self, peer: NodeId) -> bool {
        self.config.spools && !self.is_witness(peer)
    }

    /// Entries after this index can be sent to `peer`, from memory or from the spool.
    pub(crate) fn reach(&self, peer: NodeId) -> u64 {
        self.spooled().filter(|_| self.spools_for(peer)).unwrap_or(self.log.base().index)
    }

    /// Entries after this index are kept for a follower, whether it answers or not. The host sets the limit.
    fn owed(&self) -> Option<u64> {
        let followers = self.leads()?.followers.iter().filter(|(id, _)| self.spools_for(**id));
        followers.filter_map(|(id, it)| it.has().filter(|has| *has >= self.reach(*id))).min()
    }

    /// Ends a step: what the log has no room for leaves it, for the spool if it is owed.
    pub(crate) fn trim(&mut self, out: &mut Effects<Raft>) {
        let owed = self.owed();
        if let Some((prev, entries)) = self.log.trim(self.room(), owed) {
            assert!(self.log.base().index <= self.commit, "spooled, and not committed");
            out.output_early(Output::Spool { prev, entries }); // Early: they are committed.
        }
        let base = self.log.base().index;
        if let Ok(leader) = self.leader_mut() {
            assert!(owed.is_none() || owed >= leader.spooled, "the spool grows backwards");
            leader.spooled = owed.filter(|owed| *owed < base);
        }
    }

    /// Asks the host for the entries that `peer` gets next, once.
    pub(crate) fn fetch(&mut self, peer: NodeId, next: u64, out: &mut Effects<Raft>) {
        assert!(self.reach(peer) < next && next <= self.log.base().index, "{next} is not spooled");
        let leader = self.leader_mut().expect("it feeds");
        let progress = leader.followers.get_mut(&peer).expect("a follower for each peer");
        assert_ne!(progress.fetched.replace(next), Some(next), "asked for twice");
        out.output_early(Output::NeedEntries { to: peer, next }); // Early: they are committed.
    }

    pub(crate) fn on_entries_loaded(
        &mut self,
        now: Instant,
        to: NodeId,
        (prev, entries): (LogId, Vec<Entry>),
        out: &mut Effects<Raft>,
    ) -> Handled {
        self.well_formed(prev, &entries)?;
        if entries.last().is_none_or(|last| last.index > self.log.base().index) {
            return Err(Ignored::Malformed);
        }
        let (last, limit) = (self.log.last().index, self.config.max_inflight);
        let progress = self.leader_mut()?.followers.get_mut(&to).ok_or(Ignored::NotAMember)?;
        let next = prev.index + 1;
        progress.fetched.take_if(|asked| *asked == next).ok_or(Ignored::StaleReply)?;
        if progress.takes(last, limit) == Some(next) {
            progress.loaded = Some((prev, entries).into());
        }
        self.feed(to, now, out);
        Ok(())
    }

    /// Who lacks one of them gets a snapshot when it answers again.
    pub(crate) fn on_unspool(&mut self, upto: u64) -> Handled {
        let base = self.log.base().index;
        let spooled = self.leader_mut()?.spooled.as_mut().ok_or(Ignored::StaleReply)?;
        *spooled = upto.clamp(*spooled, base);
        Ok(())
    }
}
