//! The leader's side of one snapshot: which of its chunks are on their way (go-back-N).
//!
//! A follower takes chunks in order only, and says which it wants next. With one chunk a round trip, a far follower
//! gets a fraction of what its link carries. With many, entries and heartbeats wait behind them, for a narrow link or a
//! slow disk. So **the window follows the delay**, as in LEDBAT (RFC 6817): it grows while chunks are acknowledged
//! about as soon as the quickest was, and shrinks by as much as they are later. Until the first is late it doubles in a
//! round trip, then it grows by one. Where a chunk takes longer to send and stage than to get there and back, it stays
//! at one.
//!
//! The host is asked for one chunk at a time, and only when all before it have left.
//!
//! Nothing here bears on safety, and a follower cannot tell how large the window is.

use crate::{Config, Mark};
use alloc::collections::VecDeque;
use protocol::{Instant, Mutant};
use stdx::{Bytes, Duration};

/// After a loss so many chunks travel alone, and twice as many after the next: each costs an election timeout, and a
/// follower that has no room drops what it gets.
const WARY: u32 = 32;

/// The sending side of a snapshot.
#[derive(Clone, Debug)]
pub(crate) struct Transfer {
    pub(crate) id: u64,
    /// Chosen by the host with chunk 0.
    pub(crate) mark: Option<Mark>,
    /// The first chunk that is not acknowledged. The last never is: an AppendAck says that it was installed.
    pub(crate) seq: u64,
    /// Those from `seq` on that the host has given, and whether there are no others.
    chunks: VecDeque<Bytes>,
    is_whole: bool,
    /// Whether the host was asked for the one after them.
    is_asked: bool,
    /// For the first of them, which are on their way: when each left, and how many were on their way then.
    flight: VecDeque<(Instant, usize)>,
    /// How many may be.
    window: usize,
    /// The shortest round trip of a chunk.
    quickest: Option<Duration>,
    /// Whether none was late or lost yet, and whether several have ever travelled together.
    is_starting: bool,
    has_overlapped: bool,
    /// Acknowledgements until the window may grow again, and how many it will be after the next loss.
    wary: u32,
    next_wary: u32,
    /// When something of this transfer last moved.
    pub(crate) moved: Instant,
    /// How often that was waited for in vain.
    pub(crate) tries: u32,
}

impl Transfer {
    /// The host is asked for chunk 0.
    pub(crate) fn new(id: u64, now: Instant) -> Transfer {
        Transfer {
            id,
            mark: None,
            seq: 0,
            chunks: VecDeque::new(),
            is_whole: false,
            is_asked: true,
            flight: VecDeque::new(),
            window: 1,
            quickest: None,
            is_starting: true,
            has_overlapped: false,
            wary: 0,
            next_wary: WARY,
            moved: now,
            tries: 0,
        }
    }

    /// The chunk that the host gives next, if there is another.
    pub(crate) fn lacks(&self) -> Option<u64> {
        (!self.is_whole).then_some(self.seq + self.chunks.len() as u64)
    }

    /// Whether it is time to ask for that, with no more than so many bytes on their way.
    pub(crate) fn wants_chunk(&self, most: usize) -> bool {
        let has_room = self.flight.len() < self.window && self.flight.len() == self.chunks.len();
        let bytes = || self.chunks.iter().map(|it| it.len()).sum::<usize>();
        !self.is_asked && !self.is_whole && has_room && bytes() < most.max(1)
    }

    /// The host is asked for this one.
    pub(crate) fn ask(&mut self) -> u64 {
        assert!(!core::mem::replace(&mut self.is_asked, true), "asked for twice");
        self.lacks().expect("a chunk after the last")
    }

    /// Its answer.
    pub(crate) fn load(&mut self, mark: Mark, (bytes, last): (Bytes, bool)) {
        assert!(!self.is_whole, "a chunk after the last");
        self.chunks.push_back(bytes);
        (self.mark, self.is_whole, self.is_asked, self.tries) = (Some(mark), last, false, 0);
    }

    /// The chunk that may leave now, for the first time or once more.
    pub(crate) fn due(&self) -> Option<&Bytes> {
        self.chunks.get(self.flight.len()).filter(|_| self.flight.len() < self.window)
    }

    /// It leaves: its number, itself, and whether it is the last.
    pub(crate) fn send(&mut self, now: Instant) -> (u64, Bytes, bool) {
        let bytes = self.due().expect("a chunk is sent again, and was not lost").clone();
        let seq = self.seq + self.flight.len() as u64;
        self.has_overlapped |= !self.flight.is_empty();
        self.flight.push_back((now, self.flight.len() + 1));
        self.moved = now;
        (seq, bytes, self.is_whole && self.flight.len() == self.chunks.len())
    }

    /// How many chunks are on their way.
    pub(crate) fn in_flight(&self) -> usize {
        self.flight.len()
    }

    /// Whether an honest follower may want `next` for having got a chunk that is here.
    pub(crate) fn expects(&self, next: u64) -> bool {
        next > self.seq && next - self.seq <= self.chunks.len() as u64
    }

    /// The follower has all before `next`.
    pub(crate) fn acknowledge(&mut self, now: Instant, next: u64, config: &Config) {
        assert!(self.expects(next), "chunk {next} is not near");
        let count = usize::try_from(next - self.seq).expect("they are in memory");
        let count = count.min(self.chunks.len() - usize::from(self.is_whole));
        if count == 0 {
            return;
        }
        self.chunks.drain(..count);
        (self.seq, self.moved, self.tries) = (self.seq + count as u64, now, 0);
        let newest = self.flight.drain(..count.min(self.flight.len())).next_back();
        if let Some((left, among)) = newest {
            self.adapt(now.since(left), among, config);
        }
    }

    /// A chunk that left as the last of so many `took` so long. It is late if it has waited for half of a round trip,
    /// or of an election timeout. No less: a TCP that paces (BBR) takes a quarter for a chunk that travels alone.
    fn adapt(&mut self, took: Duration, among: usize, config: &Config) {
        let before = self.quickest;
        self.quickest = Some(before.map_or(took, |it| it.min(took)));
        self.wary = self.wary.saturating_sub(1);
        let Some(quickest) = before.filter(|_| self.wary == 0) else { return };
        let target = quickest + quickest.min(config.election.0) / 2;
        let window = if took < target || config.planted.is(Mutant::WindowIgnoresDelay) {
            self.window.max(if self.is_starting { 2 * among } else { among + 1 })
        } else {
            // One that is late alone says nothing of what several would be: the link itself may be starting.
            self.is_starting &= among == 1;
            let fits = among as u128 * target.as_nanos() / took.as_nanos().max(1);
            usize::try_from(fits).expect("no more than there were")
        };
        let is_alone = config.planted.is(Mutant::StopAndWait);
        self.window = if is_alone { 1 } else { window.min(config.max_inflight.messages).max(1) };
    }

    /// The follower lacks a chunk before one that it got; whether that means one which it has acknowledged. It may as
    /// well mean one that travelled with others, and that answer may be slow: so the first must be refused alone, and
    /// at its second try. Till then no more leave.
    pub(crate) fn take_refusal(&mut self) -> bool {
        assert!(self.seq > 0 && !self.flight.is_empty(), "nothing that could be refused");
        self.hold_back();
        !self.has_overlapped || self.flight.len() == 1 && self.tries >= 2
    }

    /// No answer will come: the first chunk goes once more, alone. If there is none, the host is asked again.
    pub(crate) fn go_back(&mut self) {
        if self.flight.is_empty() {
            self.is_asked = false;
            return;
        }
        self.hold_back();
        if core::mem::take(&mut self.flight).len() > 1 {
            self.next_wary = self.next_wary.saturating_mul(2);
        }
    }

    fn hold_back(&mut self) {
        // A chunk that is lost alone is no fault of the window's.
        if self.flight.len() > 1 {
            (self.wary, self.is_starting) = (self.next_wary, false);
        }
        self.window = 1;
    }

    /// What the explorer compares.
    pub(crate) fn facts(&self) -> impl core::hash::Hash {
        let mark = self.mark.as_ref().map(|mark| mark.index);
        (self.id, mark, self.seq, self.chunks.len(), self.flight.len(), self.window)
    }

    pub(crate) fn check(&self) {
        assert!(self.mark.is_some() || self.chunks.is_empty(), "a chunk of nothing");
        assert!(self.flight.len() <= self.chunks.len(), "a chunk travels that cannot go again");
        assert!(!self.is_whole || !self.chunks.is_empty(), "the last chunk was let go");
        assert!(self.window == 1 || self.wary == 0 && self.window > 1, "a window out of turn");
    }
}
