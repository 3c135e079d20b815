//! The phases of a request, and a node that says which of them each of its steps is.

use crate::count;
use node::{Content, Node, Packet, Record, Request};
use protocol::{Digest, Effects, Input, Now, Position, Prng, Protocol, Renaming};
use std::cell::RefCell;
use std::time::Instant;

/// Where time goes, in the order of [`NAMES`].
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Phase {
    Parse,
    Route,
    Propose,
    Append,
    Sync,
    Send,
    Receive,
    Apply,
    Reply,
    /// The client's work, and the harness' own.
    Other,
}

pub(crate) const NAMES: [&str; 9] =
    ["parse", "route", "propose", "append", "sync", "send", "receive", "apply", "reply"];

/// What a phase took.
#[derive(Clone, Copy, Default)]
pub(crate) struct Spent {
    pub(crate) nanos: u64,
    pub(crate) allocations: u64,
}

struct Meter {
    spent: [Spent; NAMES.len() + 1],
    phase: Phase,
    /// When it began, and after how many allocations.
    since: (Instant, u64),
}

thread_local! {
    static METER: RefCell<Meter> = RefCell::new(Meter {
        spent: Default::default(),
        phase: Phase::Other,
        since: (Instant::now(), 0),
    });
}

/// What follows is of this phase; which it was until now.
fn enter(phase: Phase) -> Phase {
    METER.with_borrow_mut(|meter| {
        let now = (Instant::now(), count::calls());
        let (time, calls) = std::mem::replace(&mut meter.since, now);
        let spent = &mut meter.spent[meter.phase as usize];
        spent.nanos += (now.0 - time).as_nanos() as u64;
        spent.allocations += now.1 - calls;
        std::mem::replace(&mut meter.phase, phase)
    })
}

/// Counts `work` as of this phase, but for what names another within it.
pub(crate) fn during<R>(phase: Phase, work: impl FnOnce() -> R) -> R {
    let before = enter(phase);
    let result = work();
    enter(before);
    result
}

/// What each phase took since the last call.
pub(crate) fn take() -> Vec<Spent> {
    METER.with_borrow_mut(|meter| std::mem::take(&mut meter.spent)[..NAMES.len()].to_vec())
}

/// A node, and its effects on their way to the host.
pub(crate) struct Metered(pub(crate) Node, Effects<Node>);

impl Metered {
    pub(crate) fn new(node: Node) -> Metered {
        Metered(node, Effects::new(Position(0)))
    }

    fn run(
        &mut self,
        phase: Phase,
        out: &mut Effects<Metered>,
        work: impl FnOnce(&mut Node, &mut Effects<Node>),
    ) {
        self.1.rebase(out);
        during(phase, || {
            work(&mut self.0, &mut self.1);
            self.0.check();
        });
        let said = self.1.drain();
        said.records.for_each(|record| _ = out.persist(record));
        said.sends.for_each(|(stamp, to, packet)| out.forward(stamp, to, packet));
        said.early_sends.for_each(|(to, packet)| out.send_early(to, packet));
        said.outputs.for_each(|(_, output)| out.output(output));
        said.early_outputs.for_each(|output| out.output_early(output));
        said.release.into_iter().for_each(|before| out.release(before));
    }
}

impl Clone for Metered {
    fn clone(&self) -> Metered {
        Metered::new(self.0.clone())
    }
}

impl Protocol for Metered {
    type Config = node::Start;
    type Message = Packet;
    type Request = Request;
    type Record = Record;
    type Output = node::Output;

    fn recover(
        config: node::Start,
        now: Now,
        rng: Prng,
        records: impl Iterator<Item = (Position, Record)>,
    ) -> Metered {
        Metered::new(Node::recover(config, now, rng, records))
    }

    fn step(&mut self, now: Now, input: Input<Metered>, out: &mut Effects<Metered>) {
        let (phase, input) = match input {
            Input::Request(request) => (Phase::Route, Input::Request(request)),
            Input::Deadline => (Phase::Receive, Input::Deadline),
            Input::Message { from, message } => (phase(&message), Input::Message { from, message }),
        };
        self.run(phase, out, |node, out| node.step(now, input, out));
    }

    fn end_turn(&mut self, now: Now, out: &mut Effects<Metered>) {
        self.run(Phase::Propose, out, |node, out| node.end_turn(now, out));
    }

    fn deadline(&self) -> Option<protocol::Instant> {
        self.0.deadline()
    }

    /// Done with each step, as a part of its phase.
    fn check(&self) {}

    fn digest(&self, names: &Renaming, into: &mut Digest) {
        self.0.digest(names, into);
    }
}

/// Rounds as large as those here are applied in a step of their own; reads, in that which confirms them.
fn phase(packet: &Packet) -> Phase {
    match packet.content {
        Content::Applying { .. } | Content::ChunkDurable { .. } => Phase::Apply,
        Content::Raft { message: raft::Message::Confirmed { .. }, .. } => Phase::Apply,
        _ => Phase::Receive,
    }
}
