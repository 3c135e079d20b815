//! One bit that flips at a leader does not become what a majority holds.

use super::*;
use crate::tests::hostile::small;

const REVISED: fn(&Event) -> bool = |event| matches!(event, Event::SumWrong { .. });
const KEY: &str = "k39";

/// Node 1 leads, and holds a wrong [`KEY`]. Node 3 is cut off, and will need a snapshot.
fn spoilt(config: impl Fn(u64) -> Config) -> Trio {
    let mut trio = Trio::with(256 << 10, config);
    assert_eq!(trio.run(0, 1, &["KEYSPACE LEADER default TO 1"]), "+OK");
    trio.cut = Some(NodeId(3));
    trio.turns(2_000);
    for key in 0..300 {
        assert_eq!(trio.run(0, 1, &[&format!("SET k{} {}", key % 40, "v".repeat(1_000))]), "+OK");
    }
    let oldest = trio.nodes[0].0.core().groups[&DEFAULT_GROUP].raft.entries().next();
    assert!(oldest.is_none_or(|it| it.index > 10), "the log would do");
    trio.spoil(0, KEY);
    trio
}

fn with(planted: Planted) -> impl Fn(u64) -> Config {
    move |n| Config { planted, ..small(4096)(n) }
}

impl Trio {
    /// Which nodes hold the bit, when all are back and have had time.
    fn spoilt_in_the_end(&mut self) -> Vec<usize> {
        self.cut = None;
        (0..5).for_each(|_| self.period());
        let is_received = |event: &Event| matches!(event, Event::Snapshot { received: true, .. });
        assert!(self.told(2, is_received) > 0);
        assert!(self.are_equal(), "{:?}", self.events);
        (0..3).filter(|n| self.is_spoilt(*n)).collect()
    }

    fn is_spoilt(&self, n: usize) -> bool {
        let db = &self.machine(n, DEFAULT_GROUP).keys().unwrap().db;
        db.entry(KEY.as_bytes()).unwrap().version >> 20 > 0
    }

    fn shown(&self, n: usize) -> crate::ReplicaStatus {
        self.group(n).status(stdx::Now::default(), false)
    }

    fn are_fit(&self) -> bool {
        self.nodes.iter().all(|(host, _)| host.core().groups[&DEFAULT_GROUP].is_fit())
    }
}

/// On the real binary the only sound replica was outvoted, and rebuilt from the others.
#[test]
fn a_leader_that_has_found_its_sum_wrong_lets_another_lead_and_fill() {
    for (planted, expected) in [(Planted::NONE, 0), (Planted::one(Mutant::SpreadInDoubt), 3)] {
        let mut trio = spoilt(with(planted));
        (0..2).for_each(|_| trio.period());
        assert_eq!(trio.told(0, REVISED), 1);
        assert_eq!(trio.leaders(DEFAULT_GROUP).contains(&1), planted == Planted::NONE);
        assert_eq!(trio.spoilt_in_the_end().len(), expected);
        assert!(trio.are_fit());
    }
}

#[test]
fn one_that_has_not_found_it_yet_is_told_by_who_gets_its_snapshot() {
    for (planted, expected) in [(Planted::NONE, false), (Planted::one(Mutant::TrustCopies), true)] {
        let mut trio = spoilt(with(planted));
        assert_eq!(trio.told(0, REVISED), 0);
        trio.cut = None;
        let applied = trio.machine(0, DEFAULT_GROUP).applied();
        while trio.machine(2, DEFAULT_GROUP).applied() < applied {
            trio.turn();
        }
        assert_eq!(trio.is_spoilt(2), expected);
        assert!(expected || trio.spoilt_in_the_end().is_empty());
    }
}

/// Nothing scans a table on disk: its copy was found different, and made anew, for ever.
#[test]
fn so_is_one_whose_table_is_on_disk() {
    let mut trio = spoilt(|n| {
        let mut config = on_disk(with(Planted::NONE)(n));
        config.tables.cache = 1 << 20;
        config
    });
    assert_eq!(trio.spoilt_in_the_end(), []);
    assert_eq!([0, 1, 2].map(|n| trio.told(n, DIVERGED)), [1, 0, 0]);
}

#[test]
fn and_by_a_replica_that_is_rebuilt() {
    let mut trio = Trio::found_equal(Planted::NONE);
    let (leader, n) = (trio.leader(DEFAULT_GROUP), trio.follower(DEFAULT_GROUP));
    trio.spoil(leader, KEY);
    assert_eq!(trio.run(n, 1, &["ATOLL REBUILD default"]), "+OK");
    trio.turns(200);
    assert!(trio.told(leader, REVISED) == 1 && !trio.is_spoilt(n));
    (0..4).for_each(|_| trio.period());
    assert!(trio.are_equal() && !trio.is_spoilt(n) && trio.are_fit(), "{:?}", trio.events);
}

/// The other sound replica never comes back.
#[test]
fn a_state_in_doubt_is_given_only_if_an_operator_trusts_it() {
    let mut trio = spoilt(with(Planted::NONE));
    trio.cut = Some(NodeId(2));
    (0..3).for_each(|_| trio.period());
    let applied = |trio: &Trio, n| trio.machine(n, DEFAULT_GROUP).applied();
    assert!(applied(&trio, 2) < 300 && trio.told(0, REVISED) == 1);
    assert!(trio.run(0, 1, &["KEYSPACE LEADER default TO 1"]).ends_with("it is in doubt"));
    assert!(trio.run(2, 1, &["ATOLL TRUST default"]).contains("does not lead"));
    assert!(trio.run(0, 1, &["SET a 1"]).contains("in doubt at its leader"));
    trio.period();
    assert!(applied(&trio, 2) < 300);
    assert_eq!(trio.run(0, 1, &["ATOLL TRUST default"]), "+OK");
    trio.period();
    assert!(trio.is_spoilt(2) && trio.run(0, 1, &["SET a 1"]) == "+OK");
}

#[test]
fn trust_does_not_hold_against_a_replica_that_was_not_heard_then() {
    let mut trio = spoilt(with(Planted::NONE));
    trio.loses = |it| matches!(it, Content::Sum { .. });
    while trio.told(0, REVISED) == 0 {
        trio.turn();
    }
    assert_eq!(trio.run(0, 1, &["ATOLL TRUST default"]), "+OK");
    trio.loses = |_| false;
    trio.period();
    assert_eq!(trio.spoilt_in_the_end(), []);
}

/// The sum of node 1 is that of its entries, as after a write that has read the wrong one: nobody can say whether it is
/// right or node 2. Node 3 has been back for a while.
fn in_a_tie(planted: Planted) -> Trio {
    let mut trio = spoilt(with(planted));
    trio.tamper(0, |core| {
        let keys = core.groups.get_mut(&DEFAULT_GROUP).unwrap().machine.keys_mut().unwrap();
        while keys.db.check_sum(1 << 20).is_none() {}
    });
    (0..2).for_each(|_| trio.period());
    assert!(trio.told(0, |event| matches!(event, Event::NoMajority { .. })) > 0);
    trio.cut = None;
    (0..2).for_each(|_| trio.period());
    trio
}

#[test]
fn a_tie_is_shown_at_the_leader_until_it_is_decided() {
    let mut trio = in_a_tie(Planted::NONE);
    let shown = |trio: &mut Trio| trio.run(0, 1, &["KEYSPACE SHOW default"]).contains("disputed");
    assert!(shown(&mut trio));
    assert_eq!([0, 1, 2].map(|n| trio.shown(n).disputed), [true, false, false]);
    assert_eq!(trio.run(0, 1, &["KEYSPACE LEADER default TO 1"]), "+OK");
    trio.period();
    assert!(shown(&mut trio), "who is to lead says nothing of who is right");
    assert_eq!(trio.run(0, 1, &["ATOLL TRUST default"]), "+OK");
    trio.spoilt_in_the_end();
    assert!(!shown(&mut trio) && (0..3).all(|n| !trio.shown(n).disputed));
}

/// The start made a sum that fitted the wrong entry, and nothing spoke against the copy that node 3 then got.
#[test]
fn a_start_does_not_make_sound_what_was_wrong_in_its_snapshot() {
    for (is_found, mutant) in [false, true].into_iter().flat_map(|it| [(it, false), (it, true)]) {
        let planted = if mutant { Planted::one(Mutant::TrustOwnSnapshot) } else { Planted::NONE };
        let mut trio = spoilt(with(planted));
        while is_found && trio.told(0, REVISED) == 0 {
            trio.turn();
        }
        let mark = |trio: &Trio| trio.group(0).raft.mark().index;
        let applied = trio.machine(0, DEFAULT_GROUP).applied();
        while mark(&trio) <= applied {
            trio.run(1, 1, &[&format!("SET other {}", "v".repeat(1_000))]);
        }
        assert_eq!(trio.told(0, REVISED), usize::from(is_found));
        trio.restart_on(0, with(planted)(1), |disk, _| disk);
        trio.turns(2_000);
        assert!(trio.is_spoilt(0));
        assert_eq!(trio.shown(0).in_doubt, !mutant);
        if !mutant {
            assert_eq!(trio.spoilt_in_the_end(), []);
            assert!(trio.are_fit());
        }
    }
}

/// A follower is in doubt, and does not hear that all agree with it.
fn needlessly_in_doubt() -> (Trio, usize) {
    let mut trio = Trio::with(256 << 10, with(Planted::NONE));
    writes(&mut trio, 40);
    trio.period();
    let n = trio.follower(DEFAULT_GROUP);
    trio.loses = |it| matches!(it, Content::Agreed { .. });
    trio.tamper(n, |core| {
        let group = core.groups.get_mut(&DEFAULT_GROUP).unwrap();
        group.compared.doubt = Some(group.machine.applied());
    });
    (trio, n)
}

#[test]
fn doubt_that_has_ended_does_not_come_back_with_a_start() {
    let (mut trio, n) = needlessly_in_doubt();
    let before = trio.group(n).snapshots;
    while trio.group(n).snapshots < before + 2 {
        trio.run(n, 1, &[&format!("SET other {}", "v".repeat(1_000))]);
    }
    trio.period();
    assert!(trio.shown(n).in_doubt);
    trio.loses = |_| false;
    (0..3).for_each(|_| trio.period());
    trio.restart_on(n, with(Planted::NONE)(n as u64 + 1), |disk, _| disk);
    trio.turns(10);
    assert_eq!(trio.told(n, REVISED), 0);
    assert!(trio.are_fit());
}

#[test]
fn nor_by_a_snapshot_that_was_being_written_when_it_ended() {
    let (mut trio, n) = needlessly_in_doubt();
    while trio.group(n).view.is_none() {
        trio.run(n, 1, &[&format!("SET other {}", "v".repeat(1_000))]);
    }
    trio.stuck = Some(n);
    trio.loses = |_| false;
    (0..3).for_each(|_| trio.period());
    assert!(!trio.shown(n).in_doubt);
    trio.unstick();
    trio.period();
    assert!(trio.group(n).snapshots > 0);
    trio.restart_on(n, with(Planted::NONE)(n as u64 + 1), |disk, _| disk);
    trio.turns(10);
    assert!(trio.told(n, REVISED) == 0 && trio.are_fit());
}

#[test]
fn an_operator_who_trusts_a_leader_amid_a_tie_has_decided_it() {
    let mut trio = in_a_tie(Planted::NONE);
    assert_eq!(trio.run(0, 1, &["ATOLL TRUST default"]), "+OK");
    assert_eq!(trio.spoilt_in_the_end(), [0, 1, 2]);
    assert!(trio.run(0, 1, &["ATOLL TRUST default"]).contains("nothing speaks against"));
}

#[test]
fn a_leader_does_not_fill_the_voter_that_is_to_decide_between_it_and_another() {
    for planted in [Planted::NONE, Planted::one(Mutant::SpreadInDoubt)] {
        let mut trio = in_a_tie(planted);
        assert_eq!(trio.is_spoilt(1), planted != Planted::NONE, "{:?}", trio.events);
        if planted == Planted::NONE {
            assert_eq!(trio.run(0, 1, &["KEYSPACE LEADER default TO 2"]), "+OK");
            assert_eq!(trio.run(0, 1, &["ATOLL REBUILD default"]), "+OK");
            assert_eq!(trio.spoilt_in_the_end(), []);
        }
    }
}

/// That word may have been long on its way.
#[test]
fn doubt_does_not_end_by_what_was_agreed_before_it() {
    let mut trio = spoilt(with(Planted::NONE));
    let machine = trio.machine(0, DEFAULT_GROUP);
    let old =
        Content::Agreed { group: DEFAULT_GROUP, index: machine.applied(), sum: machine.sum() };
    while trio.told(0, REVISED) == 0 {
        trio.turn();
    }
    let packet = trio.nodes[1].0.core().packet(old);
    trio.nodes[0].0.receive(NodeId(2), packet);
    trio.turns(10);
    assert!(!trio.are_fit());
}

/// A bug in the sum that all replicas share must cost nothing but the alarm.
#[test]
fn doubt_ends_where_a_majority_agrees_though_its_word_is_lost() {
    let mut trio = Trio::with(256 << 10, with(Planted::one(Mutant::SumSkipsRemovals)));
    writes(&mut trio, 40);
    trio.loses = |it| matches!(it, Content::Agreed { .. });
    (0..4).for_each(|_| trio.period());
    assert!((0..3).all(|n| trio.told(n, REVISED) == 1) && !trio.are_fit());
    trio.loses = |_| false;
    (0..2).for_each(|_| trio.period());
    assert!(trio.are_fit() && (0..3).all(|n| trio.told(n, DIVERGED) == 0), "{:?}", trio.events);
}

/// Its followers dropped it, and it was sent again, for ever.
#[test]
fn a_leader_that_holds_a_broken_entry_stops() {
    let mut trio = Trio::found_equal(Planted::NONE);
    let (leader, now) = (trio.leader(DEFAULT_GROUP), stdx::Instant(trio.now));
    let mut out = protocol::Effects::new(trio.nodes[leader].0.durable());
    trio.tamper(leader, |core| {
        let payloads = vec![b"no proposal".as_slice().into()];
        let propose = protocol::Input::Request(raft::Request::Propose { context: 0, payloads });
        let now = stdx::Now { mono: now, ..Default::default() };
        core.drive(now, DEFAULT_GROUP, propose, &mut out);
    });
    trio.turns(2_000);
    let [(n, why)] = &trio.stops[..] else { panic!("{:?}", trio.stops) };
    assert!(*n == leader && why.contains("of keyspace default has changed in memory"), "{why}");
}

impl Trio {
    /// From now on the sum of this node fits a wrong [`KEY`].
    fn mislead(&mut self, n: usize) {
        self.tamper(n, |core| {
            let keys = core.groups.get_mut(&DEFAULT_GROUP).unwrap().machine.keys_mut().unwrap();
            keys.db.spoil(KEY.as_bytes());
            assert!((0..4).any(|_| keys.db.check_sum(1 << 20) == Some(false)));
        });
    }
}

#[test]
fn two_against_two_are_a_dispute_as_well() {
    let mut trio = Trio::with(256 << 10, with(Planted::NONE));
    for _ in 0..2 {
        trio.turns(2_000);
        trio.join(0);
    }
    trio.turns(2_000);
    trio.does(&["KEYSPACE MOVE default TO 1,2,3,4,5"]);
    trio.moved();
    trio.does(&["KEYSPACE LEADER default TO 1"]);
    trio.cut = Some(NodeId(5));
    assert_eq!(trio.run(0, 1, &[&format!("SET {KEY} v")]), "+OK");
    trio.turns(100);
    [0, 1].into_iter().for_each(|n| trio.mislead(n));
    (0..3).for_each(|_| trio.period());
    assert!(trio.shown(0).disputed);
    assert!(trio.told(0, |event| matches!(event, Event::NoMajority { .. })) > 0);
    let now = stdx::Now { mono: stdx::Instant(trio.now), ..Default::default() };
    let rivals: stdx::NodeSet = trio.nodes[0].0.core().rivals(now, DEFAULT_GROUP).collect();
    assert_eq!(rivals.len(), 2, "one may fall silent");
}

/// The other would know of no dispute, and fill the third.
#[test]
fn a_leader_in_a_tie_is_not_moved_to_even_out() {
    let mut trio = in_a_tie(Planted::NONE);
    trio.tamper(0, |core| core.groups.get_mut(&DEFAULT_GROUP).unwrap().chosen = false);
    for name in ["a", "b", "c", "d"] {
        trio.does(&[&format!("KEYSPACE CREATE {name}"), &format!("KEYSPACE LEADER {name} TO 1")]);
    }
    trio.period();
    assert!(trio.shown(0).disputed);
}
