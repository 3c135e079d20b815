//! Replica 4 takes the place of owner 3, and some do not hear of it. A write takes two, and so does a read.

use super::away::Cluster;
use super::cancels::both;
use super::limits::key;
use crate::operation::Task;
use crate::{Configuration, Failure, Ignored, Members, Message, Output, Request};
use clock::Dots;
use protocol::{Input, Mutant, NodeId, NodeSet, Planted};
use std::boxed::Box;
use std::vec::Vec;
use stdx::Duration;

const FIRST: u64 = 0;
const LEARNING: u64 = 1;
const JOINT: u64 = 2;
const LAST: u64 = 3;

fn members(epoch: u64) -> Members {
    let ids = |ids: &[u64]| ids.iter().copied().map(NodeId).collect::<NodeSet>();
    let (owners, others, learner, replaced) = match epoch {
        FIRST => (ids(&[1, 2, 3]), ids(&[4]), None, None),
        LEARNING => (ids(&[1, 2, 3]), ids(&[]), Some(NodeId(4)), None),
        JOINT => (ids(&[1, 2, 3]), ids(&[]), Some(NodeId(4)), Some(NodeId(3))),
        _ => (ids(&[1, 2, 4]), ids(&[3]), None, None),
    };
    Members { epoch, owners, learner, replaced, others, ..Members::default() }
}

impl Cluster {
    fn enter(&mut self, whom: &[u64], epoch: u64) {
        whom.iter().for_each(|id| self.step(*id, Input::Request(Request::Members(members(epoch)))));
    }

    /// With what its host knows then.
    fn restart_under(&mut self, id: u64, epoch: u64) {
        self.cores[id as usize - 1].config = self.core(id).config.clone().among(members(epoch));
        self.restart(id);
    }

    /// The learner meets all but those that are `silent`; then 2 and 4 hear that it is an owner.
    fn move_past(&mut self, silent: &[u64]) {
        self.away = silent.to_vec();
        self.enter(&[4], JOINT);
        let is_over = |it: &Cluster, id| silent.contains(&id) || it.core(4).has_met(NodeId(id));
        assert!(self.until(&[4], |it| (1..=3).all(|id| is_over(it, id))));
        self.enter(&[2, 4], LAST);
    }

    /// While it reaches all but those that are `away`.
    fn begin(&mut self, id: u64, away: &[u64], request: Request) {
        self.away = away.to_vec();
        self.step(id, Input::Request(request));
        self.deliver(&|_| false);
    }

    fn outcome(&mut self, id: u64, away: &[u64], request: Request) -> Output {
        self.begin(id, away, request);
        assert!(self.until(&[id], |it| !it.outputs.is_empty()));
        self.outputs.remove(0)
    }

    /// Whether 1 and 3 acknowledge by themselves what 2 and 4 do not read.
    fn has_two_quorums(&mut self, coordinator: u64) -> bool {
        let is_written =
            matches!(self.outcome(coordinator, &[2, 4], write()), Output::Written { .. });
        is_written && is_missed(&self.outcome(2, &[1, 3], read(2)))
    }
}

fn write() -> Request {
    let (key, value, none) = (key(0), Some([7].as_slice().into()), Dots::default);
    let (expires, saw, after, beats) = (None, None, none(), none());
    Request::Write { context: 0, key, value, expires, saw, after, beats, acks: 2 }
}

fn read(answers: usize) -> Request {
    read_of(answers, 0)
}

fn read_of(answers: usize, at_once: usize) -> Request {
    let (key, floor) = (key(0), Dots::default());
    Request::Read { context: 0, key, answers, at_once, floor, alone: false }
}

fn is_missed(output: &Output) -> bool {
    match output {
        Output::Read { known, .. } => known.standing.is_empty(),
        Output::Listed { keys, .. } => keys.is_empty(),
        _ => false,
    }
}

#[test]
fn former_owners_that_are_cut_off_acknowledge_nothing() {
    let story = |mut cluster: Cluster| {
        cluster.move_past(&[]);
        cluster.has_two_quorums(1)
    };
    assert_eq!(both(Mutant::NoJointQuorum, story), [false, true]);
}

#[test]
fn nor_do_they_read_or_list_past_a_write_of_the_present_ones() {
    let list = Request::List { context: 0, first: 0, most: 9, answers: 2, floor: Dots::default() };
    for request in [read(2), list] {
        let story = |mut cluster: Cluster| {
            cluster.move_past(&[]);
            assert!(matches!(cluster.outcome(2, &[1, 3], write()), Output::Written { .. }));
            cluster.outcome(1, &[2, 4], request.clone())
        };
        let [sound, planted] = both(Mutant::NoJointQuorum, story);
        let failure = Failure::TooFew { have: 1, need: 2 };
        assert_eq!(sound, Output::Failed { context: 0, failure });
        assert!(is_missed(&planted));
    }
}

/// Else 1 and 2 would be a quorum that misses theirs.
#[test]
fn the_learner_and_the_owner_that_it_replaces_count_as_one() {
    let mut cluster = Cluster::strict(Planted::NONE);
    cluster.enter(&[1, 2, 3, 4], JOINT);
    let failed = |failure| Output::Failed { context: 0, failure };
    assert_eq!(cluster.outcome(3, &[1, 2], write()), failed(Failure::Unknown { have: 1, need: 2 }));
    assert_eq!(cluster.outcome(3, &[1, 2], read(2)), failed(Failure::TooFew { have: 1, need: 2 }));
}

/// After a start its host may know that it leaves, and still have it for a learner.
#[test]
fn a_learner_that_leaves_stands_in_for_nobody() {
    let keys = |leaves| {
        let mut cluster = Cluster::new(3, 1);
        let members = Members { epoch: 0, leaves, ..members(LEARNING) };
        cluster.step(4, Input::Request(Request::Members(members)));
        cluster.outcome(1, &[2, 3], write());
        cluster.core(4).counts().keys
    };
    assert_eq!([true, false].map(keys), [0, 1]);
}

#[test]
fn whom_the_learner_has_met_before_it_was_joint_it_has_to_meet_again() {
    let mut cluster = Cluster::strict(Planted::NONE);
    cluster.enter(&[4], LEARNING);
    assert!(cluster.until(&[4], |it| it.core(4).has_met(NodeId(1))));
    cluster.enter(&[4], JOINT);
    assert!(!cluster.core(4).has_met(NodeId(1)));
}

/// The catalog never says that quorums are joint, and the host repeats it with each change.
#[test]
fn a_host_that_knows_an_older_configuration_takes_nothing_back() {
    let mut cluster = Cluster::strict(Planted::NONE);
    cluster.enter(&[1], JOINT);
    for epoch in [FIRST, LEARNING] {
        cluster.enter(&[1], epoch);
        assert_eq!(cluster.core(1).members(), members(JOINT));
    }
}

#[test]
fn an_owner_that_was_passed_over_hears_of_it_from_whom_it_asks() {
    let story = |mut cluster: Cluster| {
        cluster.move_past(&[3]);
        cluster.has_two_quorums(3)
    };
    assert_eq!(both(Mutant::AnswerOlderEpoch, story), [false, true]);
}

#[test]
fn an_owner_remembers_the_configuration_though_its_host_does_not() {
    let story = |mut cluster: Cluster| {
        cluster.move_past(&[3]);
        cluster.restart_under(1, FIRST);
        cluster.has_two_quorums(3)
    };
    assert_eq!(both(Mutant::ForgetEpoch, story), [false, true]);
}

#[test]
fn also_one_that_it_was_started_with() {
    let mut cluster = Cluster::strict(Planted::NONE);
    cluster.restart_under(1, JOINT);
    cluster.move_past(&[3]);
    cluster.restart_under(1, FIRST);
    assert!(!cluster.has_two_quorums(3));
}

#[test]
fn a_read_that_waits_for_its_repair_waits_for_both_sides() {
    let mut cluster = Cluster::strict(Planted::NONE);
    cluster.cores[2].config.repairs_first = true;
    assert!(matches!(cluster.outcome(3, &[1, 2, 4], write()), Output::Failed { .. }));
    cluster.enter(&[1, 2, 3, 4], JOINT);
    cluster.away = std::vec![2];
    cluster.step(3, Input::Request(read_of(2, 3)));
    cluster.away = std::vec![2, 4];
    cluster.deliver(&|_| false);
    assert_eq!((cluster.core(1).counts().keys, cluster.outputs.len()), (1, 0));
    cluster.away = std::vec![2];
    assert!(cluster.until(&[3], |it| matches!(it.outputs[..], [Output::Read { .. }])));
}

#[test]
fn an_only_owner_that_is_joint_asks_before_it_replaces() {
    let mut cluster = Cluster::new(1, 1);
    cluster.cores.iter_mut().for_each(|core| core.config.sloppy = false);
    let ([old, new], only) = ([1, 2].map(NodeId), |id| NodeSet::from_iter([id]));
    let (learner, replaced) = (Some(new), Some(old));
    let joint =
        Members { epoch: JOINT, owners: only(old), learner, replaced, ..Members::default() };
    let last = Members { epoch: LAST, owners: only(new), others: only(old), ..Members::default() };
    cluster.step(1, Input::Request(Request::Members(joint)));
    cluster.step(2, Input::Request(Request::Members(last)));
    assert!(matches!(cluster.outcome(2, &[1], write()), Output::Written { .. }));
    assert!(matches!(cluster.outcome(1, &[], write()), Output::Written { replaced: 1, .. }));
}

#[test]
fn an_answer_is_as_old_as_it_is_on_either_side() {
    let mut config = Cluster::strict(Planted::NONE).core(1).config.clone().among(members(JOINT));
    config.acks = 2;
    for seconds in [[0, 5, 1, 9], [0, 5, 9, 1]] {
        let ages = (1..).map(NodeId).zip(seconds.map(Duration::from_secs)).collect();
        assert_eq!(config.age(&ages), Some(Duration::from_secs(5)));
    }
}

#[test]
fn what_a_learner_answered_before_it_knew_all_does_not_count_afterwards() {
    let story = |mut cluster: Cluster| {
        assert!(matches!(cluster.outcome(2, &[1], write()), Output::Written { .. }));
        cluster.enter(&[1], JOINT);
        cluster.begin(1, &[2, 3], read(2));
        let has_two = |task: &Task| matches!(task, Task::Gather { heard, .. } if heard.len() == 2);
        assert!(cluster.until(&[1], |it| has_two(&it.core(1).operations.last().unwrap().task)));
        assert_eq!(cluster.outputs, []);
        cluster.move_past(&[]);
        cluster.away = std::vec![2, 3];
        cluster.enter(&[1], LAST);
        assert!(cluster.until(&[1], |it| !it.outputs.is_empty()));
        matches!(&cluster.outputs[0], Output::Read { known, .. } if known.standing.len() == 1)
    };
    assert_eq!(both(Mutant::AnswersAcrossEpochs, story), [true, false]);
}

fn bound(cluster: &mut Cluster) {
    for core in &mut cluster.cores {
        (core.config.staleness, core.config.acks) = (Some(Duration::from_secs(30)), 2);
    }
}

#[test]
fn nor_does_a_comparison_with_it_say_how_old_an_answer_is() {
    let story = |mut cluster: Cluster| {
        bound(&mut cluster);
        assert!(matches!(cluster.outcome(2, &[1], write()), Output::Written { .. }));
        cluster.until(&[], |_| false);
        cluster.away = std::vec![2, 3];
        cluster.enter(&[1], JOINT);
        assert!(cluster.until(&[1], |it| it.core(1).compared.contains_key(&NodeId(4))));
        cluster.move_past(&[]);
        cluster.enter(&[1], LAST);
        is_missed(&cluster.outcome(1, &[], read(1)))
    };
    assert_eq!(both(Mutant::AgesAcrossEpochs, story), [false, true]);
}

#[test]
fn former_owners_that_compare_themselves_with_each_other_are_behind() {
    let mut cluster = Cluster::strict(Planted::NONE);
    bound(&mut cluster);
    cluster.move_past(&[]);
    assert!(matches!(cluster.outcome(2, &[1, 3], write()), Output::Written { .. }));
    cluster.away = std::vec![2, 4];
    cluster.until(&[1, 3], |_| false);
    assert!(cluster.core(1).compared.contains_key(&NodeId(3)));
    let failure = Failure::Behind;
    assert_eq!(cluster.outcome(1, &[2, 4], read(1)), Output::Failed { context: 0, failure });
}

/// No timer rings: who is told that it is outdated asks again at once.
#[test]
fn a_joint_configuration_serves_without_any_one_replica_and_without_a_pause() {
    for (away, request) in (2..=4).flat_map(|id| [(id, write()), (id, read_of(2, 3))]) {
        let mut cluster = Cluster::strict(Planted::NONE);
        cluster.enter(&[2, 3, 4], JOINT);
        cluster.begin(1, &[away], request);
        let is_served =
            matches!(cluster.outputs[..], [Output::Read { .. } | Output::Written { .. }]);
        assert!(is_served, "without {away}: {:?}", cluster.outputs);
    }
}

#[test]
fn a_former_owner_that_has_forgotten_its_keys_has_not_forgotten_the_configuration() {
    let mut cluster = Cluster::strict(Planted::NONE);
    cluster.fill(2, 0..1, 3);
    cluster.move_past(&[]);
    cluster.enter(&[1, 3], LAST);
    assert!(cluster.until(&[3], |it| it.core(3).clock().is_empty()));
    // What is before its newest record may be released.
    cluster.logs[2] = Vec::from_iter(cluster.logs[2].pop());
    cluster.restart_under(3, FIRST);
    assert_eq!(cluster.core(3).members(), members(LAST));
}

#[test]
fn a_configuration_that_no_host_makes_is_not_taken_over() {
    let Members { epoch, owners, learner, replaced, .. } = members(JOINT);
    let sound = Configuration { epoch, owners, learner, replaced };
    let unsound = [
        Configuration { owners: NodeSet::new(), replaced: None, ..sound.clone() },
        Configuration { learner: replaced, ..sound.clone() },
        Configuration { learner: None, ..sound.clone() },
        Configuration { replaced: learner, ..sound.clone() },
        Configuration { learner: Some(crate::slice::IMPORTER), ..sound.clone() },
    ];
    let strict = unsound.map(|it| (Cluster::strict(Planted::NONE), it));
    for (mut cluster, configuration) in strict.into_iter().chain([(Cluster::new(3, 1), sound)]) {
        let message = Message::Newer { configuration: Box::new(configuration) };
        cluster.step(1, Input::Message { from: NodeId(2), message });
        assert_eq!(cluster.core(1).ignored(), Some(Ignored::Malformed));
        assert_eq!(cluster.core(1).members(), members(FIRST));
    }
}
