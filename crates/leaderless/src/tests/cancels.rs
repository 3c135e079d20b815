//! Moves that are given up or undone, while a replica hears nothing of it. The owners are 1, 2 and 3 at first.

use super::away::Cluster;
use super::limits::key;
use crate::{Failure, Ignored, Members, Message, Output, Request};
use clock::Dots;
use protocol::{Input, Mutant, NodeId, NodeSet, Planted};

const ALL: [u64; 4] = [1, 2, 3, 4];
const FIRST: [u64; 3] = [1, 2, 3];

impl Cluster {
    pub(super) fn strict(planted: Planted) -> Cluster {
        let mut cluster = Cluster::new(3, 1);
        for core in &mut cluster.cores {
            (core.config.sloppy, core.config.planted) = (false, planted);
        }
        cluster
    }

    fn tell(&mut self, whom: &[u64], owners: [u64; 3], learner: Option<u64>) {
        let others = ALL.into_iter().filter(|id| !owners.contains(id) && learner != Some(*id));
        let others: NodeSet = others.map(NodeId).collect();
        let (owners, learner) = (owners.into_iter().map(NodeId).collect(), learner.map(NodeId));
        let members = Members { owners, learner, others, ..Members::default() };
        for id in whom {
            self.step(*id, Input::Request(Request::Members(members.clone())));
        }
    }

    /// Replica 1 stands still, while learner 4 is given up, forgets, and is announced again.
    fn begin_anew(&mut self) {
        self.away = std::vec![1];
        self.tell(&[2, 3, 4], FIRST, None);
        assert!(self.until(&[4], |it| it.core(4).clock().is_empty()));
        self.tell(&[2, 3, 4], FIRST, Some(4));
        self.away.clear();
    }

    /// A write reaches only its coordinator and learner 4. If the learner is given up its word comes after that; if it
    /// becomes an owner, before.
    fn outcome_under(mut self, owners: [u64; 3]) -> Output {
        self.tell(&ALL, FIRST, Some(4));
        self.fill(1, 0..1, 2); // From now on it has dots to give.
        self.away = std::vec![2, 3];
        let (key, value, none) = (key(1), Some([7].as_slice().into()), Dots::default);
        let (expires, saw, after, beats) = (None, None, none(), none());
        let write = Request::Write { context: 0, key, value, expires, saw, after, beats, acks: 2 };
        self.step(1, Input::Request(write));
        while self.core(4).counts().keys < 2 {
            self.deliver_one();
        }
        if owners != FIRST {
            self.deliver(&|_| false);
        }
        self.tell(&ALL, owners, None);
        assert!(self.until(&[1], |it| !it.outputs.is_empty()));
        self.outputs.remove(0)
    }
}

/// What `story` gives without the bug, and with it.
pub(super) fn both<T>(mutant: Mutant, story: impl Fn(Cluster) -> T) -> [T; 2] {
    [Planted::NONE, Planted::one(mutant)].map(Cluster::strict).map(story)
}

/// Replica 1 would take over a clock with the write and get no key: to the others that says that it was deleted.
#[test]
fn a_learner_that_forgets_amid_a_comparison_takes_no_write_with_it() {
    let holders = both(Mutant::SweepAcrossForgetting, |mut cluster| {
        cluster.tell(&ALL, FIRST, Some(4));
        cluster.away = std::vec![1];
        cluster.fill(2, 0..1, 2);
        cluster.away = std::vec![2, 3];
        let has_clock =
            |it: &Cluster| it.core(1).sweep.comparison.iter().any(|it| it.said.is_some());
        assert!(cluster.until(&[1], has_clock));
        cluster.begin_anew();
        assert!(cluster.until(&[1], |it| !has_clock(it)));
        cluster.until(&ALL, |_| false);
        ALL.iter().filter(|id| cluster.core(**id).counts().keys == 1).count()
    });
    assert_eq!(holders, [4, 0]);
}

/// What it knew may have gone to owners that the sweep is through with.
#[test]
fn a_sweep_is_not_whole_if_a_learner_forgets_before_its_turn() {
    let is_whole = both(Mutant::SweepAcrossForgetting, |mut cluster| {
        cluster.tell(&ALL, FIRST, Some(4));
        cluster.fill(2, 0..1, 2);
        let with = |it: &Cluster| it.core(1).sweep.comparison.as_ref().map(|it| it.with);
        assert!(cluster.until(&[1], |it| with(it) == Some(NodeId(4))));
        cluster.begin_anew();
        assert!(cluster.until(&[1], |it| with(it).is_none()));
        cluster.core(1).sweep.last.is_some()
    });
    assert_eq!(is_whole, [false, true]);
}

#[test]
fn a_former_owner_that_learns_again_is_not_read() {
    let is_missed = both(Mutant::ReadAtLearner, |mut cluster| {
        cluster.fill(2, 0..1, 3);
        cluster.tell(&FIRST, [1, 2, 4], None);
        assert!(cluster.until(&[3], |it| it.core(3).clock().is_empty()));
        cluster.tell(&FIRST, [1, 2, 4], Some(3));
        cluster.away = std::vec![1, 2];
        let (key, floor) = (key(0), Dots::default());
        let read = Request::Read { context: 0, key, answers: 1, at_once: 0, floor, alone: false };
        cluster.step(4, Input::Request(read));
        assert!(cluster.until(&[4], |it| !it.outputs.is_empty()));
        matches!(&cluster.outputs[0], Output::Read { known, .. } if known.standing.is_empty())
    });
    assert_eq!(is_missed, [false, true]);
}

#[test]
fn nor_does_it_list_or_vouch_for_what_it_has_forgotten() {
    let mut cluster = Cluster::strict(Planted::NONE);
    cluster.fill(2, 0..1, 3);
    assert!(cluster.until(&[3], |it| !it.core(3).compared.is_empty()));
    cluster.tell(&FIRST, [1, 2, 4], None);
    assert!(cluster.until(&[3], |it| it.core(3).clock().is_empty()));
    cluster.tell(&FIRST, [1, 2, 4], Some(3));
    assert!(cluster.core(3).compared.is_empty());
    let message = Message::List { ticket: 1, first: 0, most: 10, under: None };
    cluster.step(3, Input::Message { from: NodeId(4), message });
    assert_eq!(cluster.core(3).ignored(), Some(Ignored::NotAnOwner));
}

#[test]
fn a_learner_that_is_given_up_does_not_count_for_what_it_was_sent() {
    let [sound, planted] = both(Mutant::CountFormerLearner, |cluster| cluster.outcome_under(FIRST));
    assert_eq!(
        sound,
        Output::Failed { context: 0, failure: Failure::Unknown { have: 1, need: 2 } }
    );
    assert!(matches!(planted, Output::Written { .. }));
}

#[test]
fn a_learner_that_becomes_an_owner_counts_for_what_it_has() {
    let outcome = Cluster::strict(Planted::NONE).outcome_under([1, 2, 4]);
    assert!(matches!(outcome, Output::Written { .. }), "{outcome:?}");
}
