//! What is committed, who is told: section 3.6.2 and figure 3.7 (figure 8 of the paper).

use crate::state::Role;
use crate::step::Handled;
use crate::{Ignored, Message, Output, Raft};
use protocol::{Effects, Instant, Mutant, NodeId, NodeSet};

impl Raft {
    /// Commits what a majority of each half of the voters holds on disk, if it is of this term. An entry of an
    /// earlier term on a majority can still be replaced (figure 8); it is committed by one of this term above it.
    pub(crate) fn try_commit(&mut self, now: Instant, out: &mut Effects<Raft>) {
        self.note_stored(now);
        let Role::Leader(leader) = &self.role else { return };
        let held = self.commit_for(self.config.id, self.held(leader));
        let own_term = self.log.term_at(held) == Some(self.term)
            || self.config.planted.is(Mutant::CommitEarlierTerm);
        assert!(held <= self.log.last().index, "a majority is ahead of its leader");
        if held <= self.commit || !own_term {
            return;
        }
        self.commit_to(held, out);
        self.note_quickest(now, held, out);
        if self.config.planted.is(Mutant::ConfigurationWhenCommitted) {
            self.follow_configuration(now, out);
        }
        for peer in self.peers() {
            self.tell_commit_soon(peer, now, out);
        }
        self.ask_round(now, out);
        self.advance_change(now, out);
    }

    /// Members whose disks have the log up to `index`, as they have acknowledged to this leader: at least those.
    /// Nobody, if this replica does not lead.
    pub fn holders(&self, index: u64) -> NodeSet {
        let Some(leader) = self.leads() else { return NodeSet::new() };
        let sent = self.config.planted.is(Mutant::NameUnacknowledged);
        let followers = leader.followers.iter().filter(|(_, it)| it.matched >= index || sent);
        let own = (leader.own >= index).then_some(self.config.id);
        followers.map(|(id, _)| *id).chain(own).collect()
    }

    /// Moves the commit index forward and hands the entries over.
    pub(crate) fn commit_to(&mut self, index: u64, out: &mut Effects<Raft>) {
        let index = index.min(self.log.last().index);
        if index <= self.commit {
            return;
        }
        let entries = self.log.between(self.commit, index);
        assert_eq!(entries.len() as u64, index - self.commit, "each index once");
        self.commit = index;
        // Early: counted from acknowledgements that were durable when they were sent; if this replica crashes
        // before its own copy is on disk, the others' still stand.
        out.output_early(Output::Committed { entries });
    }

    /// The leader names an index and no entry. It goes by what this replica has acknowledged, but a disk that was put
    /// back from a copy may hold there what was truncated since. A log that ends in the leader's term is a part of the
    /// leader's (Log Matching); any other hears of the commit by the AppendEntries that it still lacks.
    pub(crate) fn commit_as_told(&mut self, index: u64, out: &mut Effects<Raft>) {
        if self.log.last().term == self.term || self.config.planted.is(Mutant::TrustBareCommit) {
            self.commit_to(index, out);
        }
    }

    /// Has a follower told that has nothing on its way and nothing to come, by a heartbeat that is sooner due for it;
    /// for others the next AppendEntries says it. A message for each commit would cost as much as the entry: only
    /// who cannot wait at all gets one.
    pub(crate) fn tell_commit_soon(&mut self, peer: NodeId, now: Instant, out: &mut Effects<Raft>) {
        let (last, within) = (self.log.last().index, self.config.tell_within);
        let commit = self.commit_for(peer, self.commit);
        let Ok(leader) = self.leader_mut() else { return };
        let progress = &leader.followers[&peer];
        if progress.matched < last || progress.told == commit {
            return;
        }
        if within.is_zero() {
            self.tell_commit(peer, out);
        } else if !self.config.crowded || !self.is_idle(now) {
            self.deadline = self.deadline.min(now + within);
        }
    }

    /// Tells a follower what is committed of all that it is known to match.
    pub(crate) fn tell_commit(&mut self, peer: NodeId, out: &mut Effects<Raft>) {
        let (term, commit) = (self.term, self.commit_for(peer, self.commit));
        let Ok(leader) = self.leader_mut() else { return };
        let Some(progress) = leader.followers.get_mut(&peer) else { return }; // Removed since it asked.
        assert!(progress.told <= commit, "a follower was told what is not committed");
        let commit = commit.min(progress.matched);
        if progress.told < commit {
            progress.told = commit;
            // Early: what is committed stays so whatever this replica forgets.
            out.send_early(peer, Message::Commit { term, commit });
        }
    }

    pub(crate) fn on_commit(
        &mut self,
        now: Instant,
        from: NodeId,
        commit: u64,
        out: &mut Effects<Raft>,
    ) -> Handled {
        self.follow(now, from)?;
        if commit <= self.commit {
            return Err(Ignored::Duplicate);
        }
        self.commit_as_told(commit, out);
        Ok(())
    }
}
