//! What a replica is told when it starts.

use crate::Drift;
#[cfg(doc)]
use crate::Raft;
use protocol::{NodeId, NodeSet};
use stdx::{Duration, Planted};

/// What a replica is told when it starts.
#[derive(Clone, Debug)]
pub struct Config {
    /// This replica.
    pub id: NodeId,
    /// The group's voters when its log was created, the same for every replica, also for one that joins later (or
    /// empty there: it then knows of no members before its leader's log says so). A recovered [`Mark`] and the
    /// configurations in the log override it.
    pub voters: NodeSet,
    /// Shortest and longest election timeout; each wait is drawn between them.
    pub election: (Duration, Duration),
    /// How often a leader that has nothing to say says so. Well below the shortest election timeout.
    pub heartbeat: Duration,
    /// How long followers may wait to hear that something is committed, if nothing else is to be said to them: they
    /// need it to apply, not to answer. Zero: no time.
    pub tell_within: Duration,
    /// How long after the last commit entries may still be kept from followers that it did not wait for, so that they
    /// get many at once; by so much a commit is late if one of the others stalls. Zero: all go to all at once.
    pub spare_for: Duration,
    /// The host has so many groups at work that their heartbeats would outweigh that work: this one goes quiet as soon
    /// as it may, and tells of commits no sooner. See [`Raft::set_crowded`].
    pub crowded: bool,
    /// The host cannot keep up, or the leader's, and a round trip may take so long: a follower's question is likelier
    /// late than lost, and is repeated only after pauses that double. See [`Raft::set_swamped`].
    pub swamped: Option<Duration>,
    /// Bytes of entries in one AppendEntries (a single larger entry still goes, alone).
    pub max_append_bytes: usize,
    /// What may be on its way to one follower, unacknowledged.
    pub max_inflight: Inflight,
    /// Bytes of entries kept in memory behind a snapshot mark, for followers that are a little slow.
    pub keep_bytes: usize,
    /// Bytes of entries kept in memory in all; beyond it, committed ones go before there is a snapshot of them, except
    /// for followers that take them. A follower that lacks more gets a snapshot. See [`Raft::set_hold`].
    pub hold_bytes: usize,
    /// The host takes what a follower lacks and the log has no room for ([`crate::Output::Spool`]): no entry stays in
    /// memory for a full replica's sake.
    pub spools: bool,
    /// The host says when the link to a follower that is behind has room ([`crate::Output::NeedRoom`]).
    pub paces: bool,
    /// All replicas understand [`crate::Message::Confirm`]. See [`Raft::set_confirms`].
    pub confirms: bool,
    /// And none that is quiet is woken by it. Else a group that is read stays awake, also on a crowded host.
    pub confirms_in_rest: bool,
    /// Whether a leader may answer reads by a lease, and the bound on clocks that this rests on.
    pub lease: Option<Drift>,
    /// The least of the other replicas' shortest election timeouts, if they may differ. See [`Raft::set_promise`].
    pub promise: Duration,
    /// At most this many reads wait for a leader's confirmation; more are refused.
    pub max_reads: usize,
    /// How much this replica is wanted as a leader, compared with the others' (a closer zone gets a higher number). A
    /// leader hands over to a caught-up voter of a higher one; elections do not look at it. Release 0.1 says 0.
    pub priority: u8,
    /// In a group that never had a leader this replica stands at once, so that it need not wait for an election
    /// timeout. At most one of a group; if the others are not there yet, or it dies, they stand as ever.
    pub first: bool,
    /// Which replicas are witnesses, if any are: the same answer everywhere and for ever. At most one votes. Its host
    /// applies nothing, and a snapshot for it or of it has a mark and no state.
    pub witnesses: Option<fn(NodeId) -> bool>,
    /// The host has no state to serve from, for now. Like a witness this replica stands late, and leads only until
    /// another has its log. See [`Raft::set_unfit`].
    pub unfit: bool,
    /// Others of which that is known. See [`Raft::shun`].
    pub shunned: NodeSet,
    /// A named bug, for tests.
    pub planted: Planted,
}

/// Bounds on unacknowledged AppendEntries per follower, and on chunks of a snapshot.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Inflight {
    /// Messages.
    pub messages: usize,
    /// Bytes of entries or chunks.
    pub bytes: usize,
}

impl Config {
    /// The defaults of the product: timeouts of 300 to 600 ms, heartbeats every 50 ms.
    pub fn new(id: NodeId, voters: NodeSet) -> Config {
        Config {
            id,
            voters,
            election: (Duration::from_millis(300), Duration::from_millis(600)),
            heartbeat: Duration::from_millis(50),
            tell_within: Duration::ZERO,
            spare_for: Duration::ZERO,
            crowded: false,
            swamped: None,
            max_append_bytes: 1 << 20,
            max_inflight: Inflight { messages: 16, bytes: 8 << 20 },
            keep_bytes: 16 << 20,
            hold_bytes: usize::MAX,
            spools: false,
            paces: false,
            confirms: true,
            confirms_in_rest: true,
            lease: None,
            promise: Duration::MAX,
            max_reads: 65_536,
            priority: 0,
            first: false,
            witnesses: None,
            unfit: false,
            shunned: NodeSet::new(),
            planted: Planted::NONE,
        }
    }
}
