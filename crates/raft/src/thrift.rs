//! Thrift: while proposals follow each other closely, they go at once to a majority only, and to the other followers
//! in batches (Moraru, Andersen and Kaminsky, *There Is More Consensus in Egalitarian Parliaments*, SOSP 2013, "the
//! thrifty optimization"). A follower that no commit waits for is spared most of its messages and syncs.
//!
//! The majority is the one that made the last commit. Each batch leaves together with a proposal that goes to all, so
//! the quickest are found anew. Once nothing was committed for [`Config::spare_for`], because one of them stalls or
//! because there is nothing to commit, all get all.
//!
//! Nothing here bears on safety: to a spared follower the network is slow.

#[cfg(doc)]
use crate::Config;
use crate::Raft;
use crate::state::Flow;
use alloc::vec::Vec;
use protocol::{Effects, Instant, Mutant, NodeId, NodeSet};

/// So many bytes are a batch: beside them a message and a sync cost little.
const BATCH_BYTES: usize = 256 << 10;
/// Or what has gathered in so many times [`Config::spare_for`].
const BATCH_TIMES: u32 = 2;

/// Whom a leader spares.
#[derive(Clone, Debug, Default)]
pub(crate) struct Thrift {
    /// Whose disks made the last commit.
    pub(crate) quickest: NodeSet,
    /// Followers that are sent no entries for now; none of the quickest.
    pub(crate) spared: NodeSet,
    /// When entries last went to all, and how many bytes were proposed since.
    shared: Instant,
    bytes: usize,
    /// The last commit, or when the first was spared if that is later.
    moved: Instant,
}

impl Thrift {
    /// Those who made the last commit can make the next.
    pub(crate) fn check(&self) {
        assert_eq!(self.spared.overlap(&self.quickest), 0, "one of the quickest is spared");
        assert!(self.bytes < BATCH_BYTES, "more than a batch is held back");
    }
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
        let is_soon = now < thrift.shared + self.config.spare_for * BATCH_TIMES;
        if !is_soon || thrift.bytes + bytes >= BATCH_BYTES || !self.reached(&thrift.quickest) {
            return self.feed_all(now, out);
        }
        let leader = self.leader_mut().expect("it has proposed");
        assert!(leader.handover.is_none(), "a proposal while the next leader catches up");
        leader.thrift.bytes += bytes;
        if leader.thrift.spared.is_empty() {
            leader.thrift.moved = now;
        }
        for (id, progress) in &leader.followers {
            // Who is behind catches up at its own pace.
            let is_level = matches!(progress.flow, Flow::Replicate { next, .. } if next == first);
            if is_level && !leader.thrift.quickest.contains(*id) {
                leader.thrift.spared.insert(*id);
            }
        }
        self.peers().into_iter().for_each(|peer| self.feed(peer, now, out));
    }

    /// The log is committed up to `index`. One who has helped may have been spared since it was sent that: it catches
    /// up at once, for the next proposal spares the one that it has beaten, and no majority would be fed.
    pub(crate) fn note_quickest(&mut self, now: Instant, index: u64, out: &mut Effects<Raft>) {
        if self.config.spare_for.is_zero() {
            return;
        }
        let (quickest, planted) = (self.holders(index), self.config.planted);
        let thrift = &mut self.leader_mut().expect("it has committed").thrift;
        let is_back =
            |id: &NodeId| !planted.is(Mutant::SpareTheQuickest) && thrift.spared.remove(*id);
        let back: Vec<NodeId> = quickest.iter().filter(is_back).collect();
        (thrift.quickest, thrift.moved) = (quickest, now);
        back.into_iter().for_each(|peer| self.feed(peer, now, out));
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
        let owes = !thrift.spared.is_empty() && !self.config.planted.is(Mutant::SpareForEver);
        owes.then(|| thrift.moved + self.config.spare_for)
    }
}
