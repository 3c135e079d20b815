//! The story of a write that is a hint for long, while owners sweep: too rare for random worlds.

use crate::{Config, Leaderless, Members, Message, Output, Request};
use protocol::{Mutant, NodeId, NodeSet, Planted, Prng, Protocol};
use sim::script::{Event, World};
use std::time::Duration;
use std::vec::Vec;
use stdx::Bytes;

const HELPER: NodeId = NodeId(4);

/// Three owners and a helper, whose writes are acknowledged by one disk.
struct Story {
    world: World<Leaderless>,
    acknowledged: usize,
}

impl Story {
    fn new(planted: Planted) -> Story {
        let all: NodeSet = (1..=4).map(NodeId).collect();
        let configure = move |id| {
            let owners = (1..=3).map(NodeId).collect();
            let sweep = Duration::from_millis(200);
            Config { sweep, planted, ..Config::new(id, owners, [HELPER].into_iter().collect()) }
        };
        Story { world: World::new(&all, configure, Prng::new(1), planted), acknowledged: 0 }
    }

    fn write(&mut self, value: &[u8]) {
        let (key, value) = (b"k".as_slice().into(), Some(value.into()));
        let (saw, after) = (None, Default::default());
        let write = Request::Write {
            context: 0,
            key,
            value,
            expires: None,
            saw,
            after,
            beats: Default::default(),
            acks: 1,
        };
        self.world.request(HELPER, write);
    }

    fn tell(&mut self, members: &Members) {
        for id in (1..=4).map(NodeId) {
            self.world.request(id, Request::Members(members.clone()));
        }
    }

    /// Time passes, and everything arrives but what is lost.
    fn pass(&mut self, millis: u64, lost: impl Fn(NodeId, &Message) -> bool) {
        for _ in 0..millis / 10 {
            loop {
                let links: Vec<(NodeId, NodeId)> =
                    self.world.links().map(|(link, _)| link).collect();
                let mut moved = !links.is_empty();
                for (from, to) in links {
                    let first = self.world.in_flight(from, to).next().expect("it carries some");
                    if lost(from, first) {
                        self.world.lose(from, to, 0);
                    } else {
                        self.world.deliver(from, to, 0);
                    }
                }
                (1..=4).for_each(|id| moved |= self.world.sync(NodeId(id)));
                let written = |event: &Event<Leaderless>| {
                    matches!(event, Event::Output(_, Output::Written { .. }))
                };
                self.acknowledged += self.world.events.drain(..).filter(written).count();
                if !moved {
                    break;
                }
            }
            for id in (1..=4).map(NodeId) {
                self.world.wait(id, Duration::from_millis(10));
                let now = self.world.now(id).expect("a node").mono;
                if self
                    .world
                    .core(id)
                    .is_some_and(|core| core.deadline().is_some_and(|at| at <= now))
                {
                    self.world.deadline(id);
                }
            }
        }
    }

    /// In the end all owners have what was acknowledged last.
    fn ends_with(mut self, value: &[u8]) {
        self.pass(5_000, |_, _| false);
        for owner in (1..=3).map(NodeId) {
            let known = self.world.core(owner).expect("it is up").look(&b"k".as_slice().into());
            let values: Vec<Option<Bytes>> =
                known.standing.values().map(|v| v.value.clone()).collect();
            assert_eq!(values, [Some(value.into())], "{owner} lacks what was acknowledged");
        }
    }
}

fn stores(from: NodeId, message: &Message) -> bool {
    from == HELPER && matches!(message, Message::Store { .. })
}

/// The owners sweep for long while nothing that the helper stores arrives.
fn a_hint_outlives_many_sweeps(planted: Planted) {
    let mut story = Story::new(planted);
    story.write(b"only");
    story.pass(4_000, stores);
    assert_eq!(story.acknowledged, 1);
    story.ends_with(b"only");
}

#[test]
fn hints_are_kept_until_they_are_home() {
    a_hint_outlives_many_sweeps(Planted::NONE);
}

#[test]
fn who_becomes_an_owner_does_not_sweep_its_own_hints_away() {
    let mut story = Story::new(Planted::NONE);
    story.write(b"only");
    story.pass(4_000, stores);
    assert_eq!(story.acknowledged, 1);
    for id in (1..=4).map(NodeId) {
        let before = story.world.core(id).expect("it is up").members();
        let members = Members { learner: Some(HELPER), others: NodeSet::default(), ..before };
        story.world.request(id, Request::Members(members));
    }
    story.pass(4_000, stores);
    story.ends_with(b"only");
}

/// The helper is an owner for a while, the only one with a write, and asks to leave before any sweep has got through.
fn an_owner_retires_with_the_only_copy(planted: Planted) {
    let mut story = Story::new(planted);
    let before = story.world.core(HELPER).expect("it is up").members();
    let owning =
        Members { owners: (1..=4).map(NodeId).collect(), others: NodeSet::new(), ..before.clone() };
    story.tell(&owning);
    story.write(b"only");
    story.pass(4_000, |_, _| true);
    assert_eq!(story.acknowledged, 1);
    story.tell(&before);
    story.pass(4_000, |_, it| !matches!(it, Message::Leave { .. } | Message::Left { .. }));
    story.ends_with(b"only");
}

#[test]
fn who_retires_is_heard_out() {
    an_owner_retires_with_the_only_copy(Planted::NONE);
}

/// Bugs found by these stories.
pub(super) const MUTANTS: [(Mutant, fn(Planted)); 2] = [
    (Mutant::LeaveUnheard, an_owner_retires_with_the_only_copy),
    (Mutant::CloseDespiteHints, a_hint_outlives_many_sweeps),
];
