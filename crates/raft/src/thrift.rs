//! Thrift: while proposals follow each other closely, they go at once to a majority only, and to the other followers
//! in batches (Moraru, Andersen and Kaminsky, *There Is More Consensus in Egalitarian Parliaments*, SOSP 2013, "the
//! thrifty optimization"). A follower that no commit waits for is spared most of its messages and syncs.
//!
//! The majority is the one that made the last commit. Each batch leaves together with a proposal that goes to all, so
//! the quickest are found anew; if one of them stalls, its commit is late by [`Config::spare_for`] at most.
//!
//! Nothing here bears on safety: to a spared follower the network is slow.

#[cfg(doc)]
use crate::Config;
use crate::Raft;
use crate::state::Flow;
use protocol::{Effects, Instant, Mutant, NodeSet};

/// So many bytes are a batch: beside them a message and a sync cost little.
const BATCH_BYTES: usize = 64 << 10;

/// Whom a leader spares.
#[derive(Clone, Debug, Default)]
pub(crate) struct Thrift {
    /// Whose disks made the last commit.
    pub(crate) quickest: NodeSet,
    /// Followers that are sent no entries for now.
    pub(crate) spared: NodeSet,
    /// When entries last went to all, and how many bytes were proposed since.
    shared: Instant,
    bytes: usize,
}

impl Raft {
    /// Sends a proposal of so many bytes, which begins at `first`, to those who need it now.
    pub(crate) fn feed_enough(
        &mut self,
        now: Instant,
        (first, bytes): (u64, usize),
        out: &mut Effects<Raft>,
    ) {
        let thrift = &self.leads().expect("it has proposed").thrift;
        // Half of the time, so that a batch mostly leaves with a proposal, and the deadline is for stalls.
        let is_soon = now < thrift.shared + self.config.spare_for / 2;
        if !is_soon || thrift.bytes + bytes >= BATCH_BYTES || !self.reached(&thrift.quickest) {
            return self.feed_all(now, out);
        }
        let leader = self.leader_mut().expect("it has proposed");
        assert!(leader.handover.is_none(), "a proposal while the next leader catches up");
        leader.thrift.bytes += bytes;
        for (id, progress) in &leader.followers {
            // Who is behind catches up at its own pace.
            let is_level = matches!(progress.flow, Flow::Replicate { next, .. } if next == first);
            if is_level && !leader.thrift.quickest.contains(*id) {
                leader.thrift.spared.insert(*id);
            }
        }
        self.peers().into_iter().for_each(|peer| self.feed(peer, now, out));
    }

    /// Sends every follower whatever its flow allows: nobody is spared any more.
    pub(crate) fn feed_all(&mut self, now: Instant, out: &mut Effects<Raft>) {
        let Ok(leader) = self.leader_mut() else { return };
        let thrift = &mut leader.thrift;
        (thrift.spared, thrift.shared, thrift.bytes) = (NodeSet::new(), now, 0);
        self.peers().into_iter().for_each(|peer| self.feed(peer, now, out));
    }

    /// When those who are spared get their batch at the latest.
    pub(crate) fn spared_until(&self) -> Option<Instant> {
        let thrift = &self.leads()?.thrift;
        assert!(thrift.bytes < BATCH_BYTES, "more than a batch is held back");
        let owes = !thrift.spared.is_empty() && !self.config.planted.is(Mutant::SpareForEver);
        owes.then(|| thrift.shared + self.config.spare_for)
    }
}
