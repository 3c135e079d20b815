//! An owner over quorums is replaced, and reads go on meeting writes.

use super::*;
use crate::CATALOG_GROUP;
use crate::catalog::{Catalog, Change};
use leaderless::Leaderless;
use stdx::Mutant;

/// Nodes by their places in the trio.
struct Roles {
    /// It hears first that the move is over, and is an owner then.
    leader: usize,
    learner: usize,
    leaver: usize,
    /// The two owners that stay; the leader is not the first.
    stay: [usize; 2],
}

fn id(n: usize) -> NodeId {
    NodeId(n as u64 + 1)
}

impl Trio {
    /// The replica of the only keyspace over quorums.
    pub(super) fn versions(&self, n: usize) -> &Leaderless {
        self.nodes[n].0.core().quorums().next().expect("one on every node").1
    }

    /// Whether it was `done` within ten seconds.
    pub(super) fn turn_until(&mut self, done: impl Fn(&Trio) -> bool) -> bool {
        (0..10_000).any(|_| {
            self.turn();
            done(self)
        })
    }
}

/// Four nodes with one key over quorums, whose move has just been announced.
fn moving(quorums: &str, planted: Planted) -> (Trio, Roles) {
    let mut trio = Trio::four(planted);
    let create = format!("KEYSPACE CREATE cart CONSISTENCY eventual REPLICATION quorum {quorums}");
    assert_eq!(trio.run(0, 1, &[&create, "SET cart:1 milk"]), "+OK +OK");
    trio.turns(1_000);
    let leads = |n: &usize| trio.nodes[*n].0.core().groups[&CATALOG_GROUP].raft.is_leading();
    let leader = (0..4).find(leads).expect("all is calm");
    let (mut owners, others): (Vec<_>, Vec<_>) = (0..4).partition(|n| trio.versions(*n).is_owner());
    owners.sort_by_key(|n| *n == leader);
    let (learner, leaver, stay) = (others[0], owners[0], [owners[1], owners[2]]);
    let to = [learner, stay[0], stay[1]].map(|n| id(n).to_string()).join(",");
    assert_eq!(trio.run(0, 1, &[&format!("KEYSPACE MOVE cart TO {to}")]), "+OK");
    (trio, Roles { leader, learner, leaver, stay })
}

#[test]
fn former_owners_that_are_cut_off_as_a_move_ends_acknowledge_nothing() {
    let outcome = |quorums, planted| {
        let (mut trio, Roles { leader, learner, leaver, stay }) = moving(quorums, planted);
        assert!(trio.turn_until(|it| it.versions(leader).members().owners.contains(id(learner))));
        trio.apart = vec![id(leaver), id(stay[0])];
        let written = trio.run(stay[0], 1, &["SET cart:2 eggs"]);
        assert_eq!(trio.run(leader, 1, &["MGET cart:1 cart:2"]), "*2 $4 milk $-1");
        written
    };
    let refused = outcome("N=3 R=2 W=2 STRICT", Planted::NONE);
    assert!(refused.starts_with("-UNKNOWN"), "{refused}");
    assert_eq!(outcome("N=3 R=2 W=2 STRICT", Planted::one(Mutant::SkipJoint)), "+OK");
    assert_eq!(outcome("N=3 R=2 W=2 SLOPPY", Planted::NONE), "+OK", "it has promised to go on");
}

#[test]
fn a_learner_whose_disk_hangs_becomes_no_owner() {
    let is_owner = |planted| {
        let (mut trio, Roles { leader, learner, .. }) = moving("N=3 R=2 W=2 STRICT", planted);
        assert!(trio.turn_until(|it| it.versions(learner).members().learner.is_some()));
        trio.stuck = Some(learner);
        trio.turn_until(|it| it.versions(leader).members().owners.contains(id(learner)))
    };
    assert_eq!(
        [Planted::NONE, Planted::one(Mutant::ReportBeforeSync)].map(is_owner),
        [false, true]
    );
}

#[test]
fn a_learner_that_is_lost_before_it_has_caught_up_is_in_no_quorum() {
    let (mut trio, Roles { learner, leaver, .. }) = moving("N=3 R=1 W=3 STRICT", Planted::NONE);
    trio.cut = Some(id(learner));
    trio.turns(3_000);
    assert_eq!(trio.run(leaver, 1, &["SET cart:2 eggs", "GET cart:2"]), "+OK $4 eggs");
}

#[test]
fn one_that_is_lost_while_it_is_joint_is_until_the_move_is_given_up() {
    let (mut trio, Roles { learner, leaver, .. }) = moving("N=3 R=1 W=3 STRICT", Planted::NONE);
    assert!(trio.turn_until(|it| it.versions(leaver).members().replaced == Some(id(leaver))));
    trio.cut = Some(id(learner));
    assert!(trio.run(leaver, 1, &["SET cart:2 eggs"]).starts_with("-UNKNOWN"));
    assert!(trio.run(leaver, 1, &["KEYSPACE SHOW cart"]).contains("quorums are joint"));
    assert_eq!(trio.run(leaver, 1, &["KEYSPACE MOVE cart CANCEL", "SET cart:3 tea"]), "+OK +OK");
}

#[test]
fn a_report_from_before_quorums_were_joint_ends_no_move_afterwards() {
    let is_ended = |level| {
        let mut trio = Trio::with(256 << 10, |n| Config { level: 40, ..config(n) });
        let create = "KEYSPACE CREATE cart CONSISTENCY eventual REPLICATION quorum N=2 R=2 W=2";
        trio.turns(2_000);
        assert_eq!(trio.run(0, 1, &[create]), "+OK");
        let mut catalog: Catalog = trio.nodes[0].0.core().catalog().clone();
        let mut nodes = Vec::from_iter(trio.versions(0).members().others.iter());
        nodes.extend(trio.versions(0).members().owners.iter().next());
        catalog.change(Change::Move { name: "cart".into(), nodes });
        let epoch = catalog.moves().next().expect("it is announced").1.epoch;
        catalog.change(Change::Raise { level });
        catalog.change(Change::Moved { name: "cart".into(), epoch, given_up: false });
        catalog.moves().all(|(_, it)| !it.is_underway())
    };
    assert_eq!([40, 41].map(is_ended), [true, false]);
}
