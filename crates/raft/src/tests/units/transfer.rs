//! How many chunks of a snapshot travel at once, and what a loss does to that.

use super::{Bench, PEER, at, members};
use crate::state::Flow;
use crate::{Mark, Message, Output, Request};
use alloc::boxed::Box;
use protocol::Input;

/// A leader whose follower needs a snapshot, 100 ms there and back, and has acknowledged chunks 0 and 1.
struct Far {
    bench: Bench,
    millis: u64,
}

impl Far {
    fn mark() -> Mark {
        Mark { index: 1, term: 1, configuration: Box::new(members(2)) }
    }

    fn new() -> Far {
        Far::with([100, 100])
    }

    /// Or after so many milliseconds.
    fn with(took: [u64; 2]) -> Far {
        let mut bench = Bench::leader();
        bench.hear(PEER, Message::AppendAck { term: 1, matched: 1 });
        bench.step(at(1000), Input::Request(Request::Compact { mark: Far::mark() }));
        bench.core.progress_mut(PEER).expect("the peer").matched = 0;
        bench.core.start_transfer(PEER, at(1000).mono, &mut bench.out);
        bench.out.drain();
        bench.outputs.push(Output::NeedChunk { to: PEER, transfer: 1, seq: 0 });
        let mut far = Far { bench, millis: 1000 };
        far.serve();
        took.into_iter().zip(1..).for_each(|(after, next)| far.answer(after, next));
        far
    }

    /// As the host.
    fn serve(&mut self) {
        let is_asked = |it: &Output| matches!(it, Output::NeedChunk { transfer: 1, .. });
        while let Some(place) = self.bench.outputs.iter().position(is_asked) {
            let Output::NeedChunk { to, transfer, seq } = self.bench.outputs.remove(place) else {
                panic!("just seen");
            };
            let (mark, bytes) = (Far::mark(), b"z".as_slice().into());
            let chunk = Request::Chunk { to, transfer, mark, seq, bytes, last: false };
            self.bench.step(at(self.millis), Input::Request(chunk));
        }
    }

    fn answer(&mut self, after: u64, next: u64) {
        self.millis += after;
        let message = Message::ChunkAck { term: 1, transfer: 1, next };
        self.bench.step(at(self.millis), Input::Message { from: PEER, message });
        self.serve();
    }

    /// What is on its way turns out to be lost.
    fn lose(&mut self) {
        self.millis += 300;
        let now = at(self.millis).mono;
        self.bench.core.retry_transfer(PEER, now, &mut self.bench.out);
        self.bench.core.feed(PEER, now, &mut self.bench.out);
        self.bench.out.drain();
    }

    /// The transfer's number, its first chunk that is not acknowledged, and how many travel.
    fn stands(&mut self) -> (u64, u64, usize) {
        let flow = &self.bench.core.progress_mut(PEER).expect("the peer").flow;
        let Flow::Snapshot(it) = flow else { panic!("{flow:?}") };
        (it.id, it.seq, it.in_flight())
    }
}

#[test]
fn a_slow_refusal_is_not_taken_for_that_of_the_chunk_that_went_again() {
    let mut far = Far::new();
    assert_eq!(far.stands(), (1, 2, 2));
    far.lose();
    far.answer(1, 0);
    assert_eq!(far.stands(), (1, 2, 1));
    far.lose();
    far.answer(100, 0);
    assert_eq!(far.stands(), (2, 0, 0), "it has lost what it staged");
}

#[test]
fn chunks_travel_alone_for_twice_as_long_after_each_loss() {
    let mut far = Far::new();
    let alone = [(); 3].map(|()| {
        far.lose();
        let is_alone = |_: &u32| {
            let (_, seq, travel) = far.stands();
            (travel == 1).then(|| far.answer(100, seq + 1)).is_some()
        };
        (0..1_000).take_while(is_alone).count()
    });
    assert_eq!(alone, [32, 64, 128]);
}

/// BBR spreads a chunk that travels alone over more than a quarter of the round trip, and speeds up only if more come.
#[test]
fn a_chunk_may_take_half_of_a_round_trip_longer_than_the_quickest() {
    let travel = |took| Far::with(took).stands().2;
    assert_eq!([[200, 255], [200, 305], [2, 4], [1_000, 1_200]].map(travel), [2, 1, 1, 1]);
}

#[test]
fn a_chunk_that_goes_again_is_not_the_last_because_the_last_has_left() {
    let mut far = Far::new();
    let flow = &mut far.bench.core.progress_mut(PEER).expect("the peer").flow;
    let Flow::Snapshot(transfer) = flow else { panic!("{flow:?}") };
    transfer.load(Far::mark(), (b"z".as_slice().into(), true));
    transfer.go_back();
    let (now, config) = (at(2_000).mono, crate::Config::new(PEER, super::voters(2)));
    let sent = [(); 3].map(|()| {
        let (seq, _, last) = transfer.send(now);
        transfer.acknowledge(now, seq + 1, &config);
        (seq, last)
    });
    assert_eq!(sent, [(2, false), (3, false), (4, true)]);
}
