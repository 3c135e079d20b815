//! Replicas that differ are found within a period, kept from clients, and rebuilt.

mod doubt;
mod flips;

use super::{Trio, config, leaders, on_disk};
use crate::compare::PERIOD;
use crate::message::Content;
use crate::proposal::Operation;
use crate::{CATALOG_GROUP, Config, DEFAULT_GROUP, Event, GroupId, Machine, Output};
use protocol::Host;
use stdx::{Mutant, NodeId, Planted};

fn plant(on: u64, mutant: Mutant) -> impl Fn(u64) -> Config {
    move |n| {
        let planted = if n == on { Planted::one(mutant) } else { Planted::NONE };
        Config { planted, misses: (0, 1), ..config(n) }
    }
}

impl Trio {
    fn period(&mut self) {
        (0..PERIOD.as_millis() + 1_000).for_each(|_| self.turn());
    }

    fn machine(&self, n: usize, group: GroupId) -> &Machine {
        &self.nodes[n].0.core().group(group).unwrap().machine
    }

    fn told(&self, n: usize, wanted: impl Fn(&Event) -> bool) -> usize {
        self.events.iter().filter(|(at, event)| *at == n && wanted(event)).count()
    }

    /// Another leader than `n`.
    pub(super) fn depose(&mut self, n: usize, group: GroupId) {
        while self.leader(group) == n {
            self.cut = Some(NodeId(n as u64 + 1));
            (0..2_000).for_each(|_| self.turn());
            self.cut = None;
            (0..200).for_each(|_| self.turn());
            assert_ne!(self.leaders(group), vec![n], "the others have elected one of them");
        }
    }

    fn leaders(&self, group: GroupId) -> Vec<usize> {
        let leads = |n: &usize| self.nodes[*n].0.core().group(group).unwrap().raft.is_leading();
        (0..3).filter(leads).collect()
    }
}

fn writes(trio: &mut Trio, count: usize) {
    for key in 0..count {
        trio.run(key % 3, 1, &[&format!("SET k{key} value-{key}"), &format!("DEL k{}", key / 2)]);
    }
}

const DIVERGED: fn(&Event) -> bool = |event| matches!(event, Event::Diverged { .. });
const REBUILT: fn(&Event) -> bool = |event| matches!(event, Event::Rebuilt { .. });

#[test]
fn a_follower_that_skips_a_command_is_found_and_rebuilt() {
    a_follower_is_rebuilt(plant(2, Mutant::SkipCommand));
}

/// The leader reads what it gives away from disk, and the follower fills a table of its own with it.
#[test]
fn a_follower_with_its_table_on_disk_is_rebuilt_too() {
    let plant = plant(2, Mutant::SkipCommand);
    a_follower_is_rebuilt(|n| on_disk(Config { chunk_bytes: 300, ..plant(n) }));
}

fn a_follower_is_rebuilt(config: impl Fn(u64) -> Config) {
    let mut trio = Trio::with(256 << 10, config);
    trio.run(0, 1, &["SET a 1"]);
    trio.depose(1, DEFAULT_GROUP);
    writes(&mut trio, 40);
    let digest = |trio: &Trio, n| trio.machine(n, DEFAULT_GROUP).digest();
    assert_ne!(digest(&trio, 1), digest(&trio, 0), "the bug has struck");
    trio.period();
    assert_eq!((trio.told(1, DIVERGED), trio.told(1, REBUILT)), (1, 1));
    assert_eq!([0, 2].map(|n| trio.told(n, DIVERGED)), [0, 0]);
    assert_eq!(digest(&trio, 1), digest(&trio, 0), "rebuilt");
    // It is a replica as any again.
    assert_eq!(trio.run(1, 1, &["SET b 2", "GET b"]), "+OK $1 2");
    trio.period();
    assert_eq!(digest(&trio, 1), digest(&trio, 0));
}

#[test]
fn a_leader_that_skips_a_command_leads_no_longer() {
    let mut trio = Trio::with(256 << 10, plant(2, Mutant::SkipCommand));
    trio.run(0, 1, &["SET a 1"]);
    for n in [0, 2] {
        trio.depose(n, DEFAULT_GROUP);
    }
    while trio.leader(DEFAULT_GROUP) != 1 {
        let leader = trio.leader(DEFAULT_GROUP);
        trio.depose(leader, DEFAULT_GROUP);
    }
    writes(&mut trio, 40);
    trio.period();
    trio.period();
    assert_eq!((trio.told(1, DIVERGED), trio.told(1, REBUILT)), (1, 1));
    assert_ne!(trio.leaders(DEFAULT_GROUP), vec![1]);
    let digest = |trio: &Trio, n| trio.machine(n, DEFAULT_GROUP).digest();
    assert_eq!(digest(&trio, 1), digest(&trio, 0));
    assert_eq!(trio.run(1, 1, &["SET b 2", "GET b"]), "+OK $1 2");
}

#[test]
fn equal_replicas_are_left_alone() {
    let mut trio = Trio::with(256 << 10, |n| Config { misses: (0, 1), ..config(n) });
    writes(&mut trio, 40);
    trio.period();
    writes(&mut trio, 40);
    trio.period();
    assert_eq!(trio.events.iter().filter(|(_, event)| DIVERGED(event)).count(), 0);
    let sums =
        trio.nodes.iter().map(|(host, _)| &host.core().group(DEFAULT_GROUP).unwrap().compared);
    assert!(sums.clone().any(|compared| compared.sums.len() == 3), "nothing was compared");
}

#[test]
fn without_a_majority_nobody_is_believed() {
    let bugs = [Mutant::SkipCommand, Mutant::ForgetSessions];
    let mut trio = Trio::with(256 << 10, |n| {
        let planted = bugs.get(n as usize - 1).map_or(Planted::NONE, |bug| Planted::one(*bug));
        Config { planted, misses: (0, 1), ..config(n) }
    });
    writes(&mut trio, 40);
    trio.period();
    let lost = |event: &Event| matches!(event, Event::NoMajority { .. });
    assert!((0..3).any(|n| trio.told(n, lost) > 0), "{:?}", trio.events);
    assert!((0..3).all(|n| trio.told(n, DIVERGED) == 0));
}

#[test]
fn a_catalog_that_differs_is_rebuilt_too() {
    let mut trio = Trio::with(256 << 10, plant(2, Mutant::SkipCommand));
    trio.run(0, 1, &["KEYSPACE LIST"]);
    trio.depose(1, CATALOG_GROUP);
    for number in 0..18 {
        assert_eq!(trio.run(0, 1, &[&format!("KEYSPACE CREATE k{number}")]), "+OK");
    }
    let digest = |trio: &Trio, n| trio.machine(n, CATALOG_GROUP).digest();
    assert_ne!(digest(&trio, 1), digest(&trio, 0), "the bug has struck");
    trio.period();
    let catalog =
        |event: &Event| matches!(event, Event::Rebuilt { keyspace, .. } if keyspace == "catalog");
    assert_eq!(trio.told(1, catalog), 1);
    assert_eq!(digest(&trio, 1), digest(&trio, 0));
    assert_eq!(trio.run(1, 1, &["SET k17:a 1", "GET k17:a"]), "+OK $1 1");
}

/// Its clients are answered by the leader meanwhile, also those that would be answered here.
#[test]
fn a_replica_in_quarantine_is_not_read() {
    let mut trio = Trio::with(256 << 10, plant(2, Mutant::SkipCommand));
    trio.run(0, 1, &["SET a 1"]);
    trio.depose(1, DEFAULT_GROUP);
    writes(&mut trio, 40);
    let keys: Vec<String> = (0..40).map(|key| format!("k{key}")).collect();
    let all = format!("MGET {}", keys.join(" "));
    let right = trio.run(0, 1, &[&all]);
    assert_ne!(trio.run(1, 1, &["READONLY", &all]), format!("+OK {right}"), "the bug shows");
    while trio.told(1, DIVERGED) == 0 {
        trio.turn();
    }
    assert_eq!(trio.run(1, 1, &[&all]), right);
    trio.period();
    assert_eq!(trio.told(1, REBUILT), 1);
}

#[test]
fn an_answer_about_another_index_is_not_counted() {
    let mut trio = Trio::with(256 << 10, |n| Config { misses: (0, 1), ..config(n) });
    writes(&mut trio, 4);
    trio.period();
    let (leader, follower) = (trio.leader(DEFAULT_GROUP), trio.follower(DEFAULT_GROUP));
    let index = trio.machine(leader, DEFAULT_GROUP).applied() - 1;
    let late = Content::Sum { group: DEFAULT_GROUP, index, sum: 1 };
    let packet = trio.nodes[follower].0.core().packet(late);
    let node = |n: usize| NodeId(n as u64 + 1);
    trio.nodes[leader].0.receive(node(follower), packet);
    (0..100).for_each(|_| trio.turn());
    assert_eq!(trio.told(follower, DIVERGED), 0);
}

/// Nobody writes, so nothing has changed since all were equal, but for what a restart made of the log.
#[test]
fn a_replica_that_comes_back_different_is_found_in_an_idle_group() {
    let mut trio = Trio::with(256 << 10, |n| Config { misses: (0, 1), ..config(n) });
    writes(&mut trio, 40);
    trio.period();
    let n = trio.follower(DEFAULT_GROUP);
    let buggy = plant(n as u64 + 1, Mutant::SkipCommand)(n as u64 + 1);
    trio.restart_on(n, buggy, |disk, _| disk);
    trio.period();
    trio.period();
    assert_eq!((trio.told(n, DIVERGED), trio.told(n, REBUILT)), (1, 1));
}

impl Trio {
    /// Replicas that were found equal, and that nobody writes to.
    fn found_equal(planted: Planted) -> Trio {
        let mut trio = Trio::with(256 << 10, |n| Config { planted, misses: (0, 1), ..config(n) });
        writes(&mut trio, 40);
        (0..3).for_each(|_| trio.period());
        trio
    }

    /// A bit of a key flips in the memory of `n`.
    fn spoil(&mut self, n: usize, key: &str) {
        self.tamper(n, |core| {
            let group = core.groups.get_mut(&DEFAULT_GROUP).unwrap();
            group.machine.keys_mut().unwrap().db.spoil(key.as_bytes());
        });
        assert!(!self.are_equal());
    }

    pub(super) fn tamper(&mut self, n: usize, with: impl FnOnce(&mut crate::Node)) {
        let (host, log) = self.nodes.remove(n);
        let (durable, mut core) = (host.durable(), host.into_core());
        with(&mut core);
        let host = Host::new(NodeId(n as u64 + 1), core, durable, 1024, Planted::NONE);
        self.nodes.insert(n, (host, log));
    }

    fn are_equal(&self) -> bool {
        let digest = |n| self.machine(n, DEFAULT_GROUP).digest();
        digest(0) == digest(1) && digest(1) == digest(2)
    }
}

/// On the real binary such a replica said that its sum was wrong, and went on serving.
#[test]
fn a_bit_that_flips_in_an_idle_group_is_mended() {
    for planted in [Planted::NONE, Planted::one(Mutant::KeepNewSum)] {
        for whose in [Trio::leader, Trio::follower] {
            let mut trio = Trio::found_equal(planted);
            let n = whose(&trio, DEFAULT_GROUP);
            trio.spoil(n, "k39");
            (0..2).for_each(|_| trio.period());
            let is_mended = trio.told(n, REBUILT) == 1 && trio.are_equal();
            assert_eq!(is_mended, planted == Planted::NONE, "{:?}", trio.events);
        }
    }
}

/// The leader repeats it with each sum that comes, however late.
#[test]
fn a_verdict_on_the_state_that_a_replica_had_before_is_ignored() {
    let mut trio = Trio::found_equal(Planted::NONE);
    let n = trio.follower(DEFAULT_GROUP);
    for times in 1..=2 {
        trio.spoil(n, "k39");
        let mut verdicts = Vec::new();
        while trio.told(n, REBUILT) < times {
            trio.turn();
            let is_verdict = |it: &Content| matches!(it, Content::Diverged { .. });
            verdicts.extend(trio.mail.iter().filter(|it| is_verdict(&it.2.content)).cloned());
        }
        assert!(!verdicts.is_empty());
        trio.mail.extend(verdicts);
        trio.period();
        assert!(trio.told(n, DIVERGED) == times && trio.are_equal(), "{:?}", trio.events);
    }
}

#[test]
fn it_is_mended_whichever_word_is_lost_and_then_all_are_silent_again() {
    let sums = |it: &Content| matches!(it, Content::Sum { .. });
    let verdicts = |it: &Content| matches!(it, Content::Diverged { .. });
    for loses in [sums, verdicts] {
        let mut trio = Trio::found_equal(Planted::NONE);
        let n = trio.follower(DEFAULT_GROUP);
        trio.spoil(n, "k39");
        trio.loses = loses;
        (0..3).for_each(|_| trio.period());
        assert_eq!(trio.told(n, DIVERGED), 0);
        trio.loses = |_| false;
        (0..4).for_each(|_| trio.period());
        assert!(trio.told(n, REBUILT) == 1 && trio.are_equal());
        assert!(trio.nodes.iter().all(|(host, _)| host.core().census.unsettled.is_empty()));
    }
}

#[test]
fn where_no_majority_agrees_the_operator_names_the_wrong_one() {
    let mut trio = Trio::found_equal(Planted::NONE);
    let (leader, n) = (trio.leader(DEFAULT_GROUP), trio.follower(DEFAULT_GROUP));
    let third = 3 - leader - n;
    trio.spoil(n, "k39");
    trio.spoil(third, "k38");
    trio.loses = |it| matches!(it, Content::Diverged { .. });
    trio.period();
    trio.loses = |_| false;
    (0..2).for_each(|_| trio.period());
    assert!(trio.told(leader, |event| matches!(event, Event::NoMajority { .. })) > 0);
    assert_eq!([n, third].map(|it| trio.told(it, REBUILT)), [0, 0]);
    assert_eq!(trio.run(n, 1, &["ATOLL REBUILD default"]), "+OK");
    (0..2).for_each(|_| trio.period());
    assert_eq!([n, third].map(|it| trio.told(it, DIVERGED)), [0, 1], "then two agree");
    assert!(trio.are_equal());
}

#[test]
fn only_a_replica_with_somebody_to_copy_is_rebuilt() {
    let mut trio = Trio::found_equal(Planted::NONE);
    let (leader, n) = (trio.leader(DEFAULT_GROUP), trio.follower(DEFAULT_GROUP));
    assert_eq!(trio.run(0, 1, &["KEYSPACE CREATE two PARTITIONS 2"]), "+OK");
    assert_eq!(trio.run(0, 1, &["KEYSPACE CREATE one REPLICATION raft N=1"]), "+OK");
    let rebuild = |trio: &mut Trio, n, name| trio.run(n, 1, &[&format!("ATOLL REBUILD {name}")]);
    assert!(rebuild(&mut trio, leader, "default").ends_with("let a replica that is right lead"));
    assert_eq!(rebuild(&mut trio, n, "none"), "-ERR no such keyspace: none");
    assert!(rebuild(&mut trio, n, "two").ends_with("say two/0"));
    trio.turns(1_000);
    for n in 0..3 {
        let said = rebuild(&mut trio, n, "one");
        assert!(said.starts_with("-ERR node"), "{said}");
    }
    let began = |event: &Event| matches!(event, Event::Distrusted { .. });
    assert!((0..3).all(|n| trio.told(n, began) == 0));
    let n = trio.follower(CATALOG_GROUP);
    assert_eq!(rebuild(&mut trio, n, "catalog"), "+OK");
    trio.turns(100);
    assert_eq!((trio.told(n, began), trio.told(n, REBUILT)), (1, 1));
}

/// What is wrong must not become what a restart brings back.
#[test]
fn a_replica_in_quarantine_writes_no_snapshot_of_its_own_to_the_end() {
    let small = |n| Config { snapshot_bytes: 1024, chunk_bytes: 100, misses: (0, 1), ..config(n) };
    let mut trio = Trio::with(1 << 20, small);
    let writing = |trio: &Trio, leader: usize| {
        let writes = |n: &usize| trio.nodes[*n].0.core().groups[&DEFAULT_GROUP].view.is_some();
        (0..3).filter(|n| *n != leader).find(writes)
    };
    let begun = (0..500).find_map(|key| {
        trio.run(0, 1, &[&format!("SET k{key} {}", "v".repeat(60))]);
        let leader = trio.leader(DEFAULT_GROUP);
        writing(&trio, leader).map(|n| (n, leader))
    });
    let (n, leader) = begun.expect("a follower writes a snapshot");
    let mark = trio.nodes[n].0.core().groups[&DEFAULT_GROUP].raft.mark().index;
    trio.accuse(n, leader);
    for _ in 0..2 * PERIOD.as_millis() {
        if trio.told(n, REBUILT) > 0 {
            break;
        }
        let group = &trio.nodes[n].0.core().groups[&DEFAULT_GROUP];
        assert_eq!(group.raft.mark().index, mark, "a snapshot of the wrong state is durable");
        trio.turn();
    }
    assert_eq!((trio.told(n, DIVERGED), trio.told(n, REBUILT)), (1, 1));
    assert_eq!(trio.run(n, 1, &["SET b 2", "GET b"]), "+OK $1 2");
}

/// Node 1 leads. Node 2 is in quarantine, and stays there: it asks for the state in vain.
fn in_quarantine() -> Trio {
    let mut trio = Trio::with(256 << 10, plant(2, Mutant::SkipCommand));
    assert_eq!(trio.run(0, 1, &["KEYSPACE LEADER default TO 1"]), "+OK");
    writes(&mut trio, 40);
    trio.loses = |it| matches!(it, Content::Read { body, .. } if matches!(body.operation, Operation::Export(_)));
    trio.period();
    assert_eq!((trio.told(1, DIVERGED), trio.told(1, REBUILT)), (1, 0));
    trio
}

/// It votes for nobody then, so it must lead until the other has its log.
#[test]
fn a_replica_in_quarantine_with_the_longest_log_passes_it_on() {
    let mut trio = in_quarantine();
    trio.cut = Some(NodeId(3));
    assert_eq!(trio.run(0, 1, &["SET last 1"]), "+OK");
    trio.cut = Some(NodeId(1));
    assert_eq!(trio.run(2, 1, &["GET last", "INCR last"]), "$1 1 :2");
    assert_eq!((trio.leaders(DEFAULT_GROUP).last(), trio.told(1, REBUILT)), (Some(&2), 0));
}

#[test]
fn a_replica_that_a_snapshot_has_freed_from_quarantine_may_lead() {
    let mut trio = in_quarantine();
    trio.cut = Some(NodeId(2));
    let set = format!("SET long {}", "v".repeat(100_000));
    (0..40).for_each(|_| assert_eq!(trio.run(0, 1, &[&set]), "+OK"));
    trio.cut = None;
    trio.turns(3_000);
    assert_eq!(trio.run(0, 1, &["KEYSPACE LEADER default TO 2"]), "+OK");
    trio.turns(1_000);
    assert_eq!((trio.leaders(DEFAULT_GROUP), trio.told(1, REBUILT)), (vec![1], 1));
    assert!(trio.received(1));
}

/// More is written while it fetches the state than a log otherwise holds in memory.
#[test]
fn a_replica_is_rebuilt_under_load() {
    let plant = plant(2, Mutant::SkipCommand);
    let small = |n| Config { snapshot_bytes: 32 << 10, chunk_bytes: 4, ..plant(n) };
    let mut trio = Trio::with(256 << 10, small);
    assert_eq!(trio.run(0, 1, &["KEYSPACE LEADER default TO 1"]), "+OK");
    writes(&mut trio, 100);
    while trio.told(1, DIVERGED) == 0 {
        trio.turn();
    }
    let set = format!("SET busy {}", "v".repeat(4_000));
    let sets = (0..500).find(|_| trio.run(0, 1, &[&set]) == "+OK" && trio.told(1, REBUILT) == 1);
    assert!(sets.is_some_and(|sets| sets > 16), "rebuilt after {sets:?} writes");
}

#[test]
fn a_replica_in_quarantine_does_not_take_over() {
    let mut trio = in_quarantine();
    let term = |trio: &Trio| trio.nodes[0].0.core().group(DEFAULT_GROUP).unwrap().raft.term();
    let before = term(&trio);
    assert!(trio.run(2, 1, &["KEYSPACE LEADER default TO 2"]).contains("is being rebuilt"));
    // Nor if its word is lost.
    trio.loses = |it| match it {
        Content::Read { body, .. } => matches!(body.operation, Operation::Export(_)),
        other => matches!(other, Content::Fitness { .. }),
    };
    trio.turns(7_000);
    trio.commands(2, 1, &["KEYSPACE LEADER default TO 2"]);
    trio.turns(1_500);
    let (_, _, said) = trio.replies.last().unwrap();
    assert!(said.ends_with("it was asked to take over, in vain; node 1 does"), "{said}");
    assert_eq!(term(&trio), before);
}

/// Node 1 leads `default` on these nodes, and has just skipped a command.
fn with_wrong_leader(nodes: &str) -> Trio {
    let mut trio = Trio::with(256 << 10, plant(1, Mutant::SkipCommand));
    trio.turns(2_000);
    trio.join(1);
    trio.turns(2_000);
    trio.run(1, 1, &[&format!("KEYSPACE MOVE default TO {nodes}")]);
    trio.moved();
    trio.does(&["KEYSPACE LEADER default TO 1"]);
    for key in 0..34 {
        trio.commands(1, 1 + key % 2, &[&format!("SET k{key} v")]); // One is never answered.
        trio.turns(20);
    }
    trio
}

#[test]
fn a_learner_that_is_silent_does_not_save_a_leader_that_is_wrong() {
    let mut trio = with_wrong_leader("1,2,3");
    trio.cut = Some(NodeId(4));
    trio.does(&["KEYSPACE MOVE default TO 1,2,4"]);
    assert_eq!(trio.group(0).raft.configuration().learners.len(), 1, "too soon for this test");
    trio.period();
    assert_eq!(trio.told(0, DIVERGED), 1);
}

#[test]
fn a_new_replica_does_not_decide_between_two_that_differ() {
    let mut trio = with_wrong_leader("1,2");
    trio.period();
    trio.does(&["KEYSPACE MOVE default TO 1,2,3"]);
    trio.period();
    assert_eq!(trio.group(0).raft.voters().len(), 2);
    trio.does(&[
        "KEYSPACE MOVE default CANCEL",
        "KEYSPACE LEADER default TO 2",
        "ATOLL REBUILD default",
    ]);
    trio.does(&["KEYSPACE MOVE default TO 1,2,3"]);
    trio.moved();
}

#[test]
fn nor_does_one_that_replaces_a_third_that_is_down() {
    let mut trio = with_wrong_leader("1,2,3");
    trio.cut = Some(NodeId(3));
    trio.does(&["KEYSPACE MOVE default TO 1,2,4"]);
    trio.period();
    assert_eq!(trio.group(0).raft.configuration().learners.len(), 1);
    let shown = trio.run(0, 1, &["KEYSPACE SHOW default"]);
    assert!(shown.contains("waits: its replicas differ"), "{shown}");
    trio.does(&["KEYSPACE LEADER default TO 2"]);
    trio.period();
    assert_eq!(trio.run(1, 1, &["ATOLL TRUST default"]), "+OK");
    (0..2).for_each(|_| trio.period());
    assert_eq!([0, 1, 3].map(|n| trio.told(n, DIVERGED)), [1, 0, 0]);
}

#[test]
fn a_dispute_ends_when_one_party_is_left() {
    let mut trio = with_wrong_leader("1,2");
    trio.period();
    assert!(trio.group(0).is_disputed());
    trio.does(&["KEYSPACE MOVE default TO 1"]);
    trio.moved();
    trio.period();
    assert!(trio.group(0).raft.is_leading() && !trio.group(0).is_disputed());
}

#[test]
fn a_move_that_waits_for_a_dispute_says_so_and_goes_on_if_the_leader_is_trusted() {
    let mut trio = with_wrong_leader("1,2");
    trio.does(&["KEYSPACE MOVE default TO 1,2,3"]);
    trio.period();
    let shown = trio.run(0, 1, &["KEYSPACE SHOW default"]);
    assert!(shown.contains("waits: its replicas differ"), "{shown}");
    trio.does(&["KEYSPACE LEADER default TO 2"]);
    trio.period();
    assert_eq!(trio.group(1).raft.voters().len(), 2);
    assert_eq!(trio.run(1, 1, &["ATOLL TRUST default"]), "+OK");
    trio.moved();
    (0..2).for_each(|_| trio.period());
    assert_eq!([0, 1, 2].map(|n| trio.told(n, DIVERGED)), [1, 0, 0]);
}

/// Node 3 is filled from the log, and so has the state of node 2: the two would outvote the operator.
#[test]
fn trust_does_not_let_in_a_learner_that_differs_from_the_leader() {
    let mut trio = with_wrong_leader("1,2");
    trio.does(&["KEYSPACE MOVE default TO 1,2,3"]);
    trio.period();
    trio.does(&["ATOLL TRUST default"]);
    (0..2).for_each(|_| trio.period());
    assert_eq!(trio.group(0).raft.voters().len(), 2);
    assert_eq!(trio.run(2, 1, &["ATOLL REBUILD default"]), "+OK");
    (0..2).for_each(|_| trio.period());
    trio.moved();
    (0..2).for_each(|_| trio.period());
    assert_eq!([0, 1].map(|n| trio.told(n, DIVERGED)), [0, 1]);
}

#[test]
fn a_move_does_not_wait_for_the_period_to_learn_of_a_dispute() {
    let mut trio = with_wrong_leader("1,2");
    assert_eq!(trio.told(0, |event| matches!(event, Event::NoMajority { .. })), 0);
    trio.does(&["KEYSPACE MOVE default TO 1,2,3"]);
    trio.period();
    assert_eq!(trio.group(0).raft.voters().len(), 2);
}

#[test]
fn a_dispute_outlasts_lost_sums_and_its_leader() {
    let mut trio = with_wrong_leader("1,2");
    trio.period();
    trio.does(&["KEYSPACE MOVE default TO 1,2,3"]);
    trio.loses = |it| matches!(it, Content::Sum { .. });
    (0..3).for_each(|_| trio.period());
    assert_eq!(trio.group(0).raft.voters().len(), 2);
    trio.restart_on(0, plant(1, Mutant::SkipCommand)(1), |disk, _| disk);
    trio.period();
    trio.loses = |_| false;
    trio.period();
    assert_eq!(trio.group(0).raft.voters().len(), 2);
}

impl Trio {
    /// Tells a node that its disk has so many bytes free.
    fn has_free(&mut self, n: usize, free: u64) {
        let space = storage::Space { free, reserve: 0, live: 1 << 30, oldest_end: None };
        self.ask(n, crate::Request::Space(space));
    }

    /// Node 2 is to get `default` from these nodes, skips a command of its log, and has no room for a snapshot.
    fn with_wrong_heir(from: &str, to: &str) -> Trio {
        let mut trio = Trio::with(256 << 10, plant(2, Mutant::SkipCommand));
        trio.does(&[&format!("KEYSPACE MOVE default TO {from}")]);
        trio.moved();
        (0..40).for_each(|key| trio.does(&[&format!("SET k{key} v")]));
        trio.has_free(1, 0);
        trio.does(&[&format!("KEYSPACE MOVE default TO {to}")]);
        trio
    }
}

#[test]
fn a_learner_that_differs_votes_only_when_it_is_rebuilt_and_that_is_saved() {
    let mut trio = Trio::with_wrong_heir("1,3", "2");
    for leader in [1, 3] {
        trio.turns(1_000);
        trio.does(&[&format!("KEYSPACE LEADER default TO {leader}")]);
        (0..4).for_each(|_| trio.period());
        assert_eq!((trio.told(1, REBUILT), trio.group(1).raft.voters().len()), (1, 2));
    }
    trio.has_free(1, 1 << 30);
    trio.moved();
    trio.restart_on(1, plant(2, Mutant::SkipCommand)(2), |disk, _| disk);
    assert_eq!(trio.run(0, 1, &["DBSIZE"]), ":40");
}

#[test]
fn an_only_replica_is_not_given_up_for_a_copy_that_differs() {
    let mut trio = Trio::with_wrong_heir("1", "2");
    trio.period();
    assert_eq!(trio.run(0, 1, &["DBSIZE", "KEYSPACE MOVE default CANCEL"]), ":40 +OK");
    trio.moved();
}

#[test]
fn a_rebuilt_voter_is_left_alone_only_when_a_start_would_find_it_so() {
    let mut trio = in_quarantine();
    trio.has_free(1, 0);
    trio.loses = |_| false;
    trio.does(&["KEYSPACE MOVE default TO 2"]);
    (0..3).for_each(|_| trio.period());
    assert_eq!((trio.told(1, REBUILT), trio.group(1).raft.voters().len()), (1, 3));
    // Its view is taken when room returns.
    assert!(!trio.run(1, 1, &["ATOLL BACKUP BEGIN default"]).starts_with('-'));
    trio.has_free(1, 1 << 30);
    trio.turns(10);
    trio.run(1, 1, &["ATOLL BACKUP END"]);
    trio.moved();
    trio.restart_on(1, plant(2, Mutant::SkipCommand)(2), |disk, _| disk);
    assert_eq!(trio.run(0, 1, &["DBSIZE"]), ":20");
}

#[test]
fn a_replica_that_a_wrong_catalog_has_deleted_is_replaced() {
    let mut trio = Trio::found_equal(Planted::NONE);
    let n = trio.follower(CATALOG_GROUP);
    trio.tamper(n, |core| {
        _ = core.drop_replica(DEFAULT_GROUP, &mut protocol::Effects::new(stdx::Position(0)));
    });
    assert_eq!(trio.run(n, 1, &["ATOLL REBUILD catalog"]), "+OK");
    trio.does(&["SET a 1"]);
    trio.period();
    assert!(trio.are_equal());
}

#[test]
fn an_only_voter_that_its_learners_outvote_is_rebuilt_from_them() {
    let mut trio = with_wrong_leader("1");
    trio.does(&["KEYSPACE MOVE default TO 1,2,3"]);
    trio.moved();
    trio.period();
    assert_eq!(trio.told(0, REBUILT), 1);
}

#[test]
fn a_learner_that_is_known_to_differ_does_not_join_others_either() {
    let mut trio = Trio::with_wrong_heir("1,3", "1,2,3");
    (0..4).for_each(|_| trio.period());
    assert_eq!(trio.group(0).raft.voters().len(), 2);
}

#[test]
fn a_follower_that_knows_its_clock_to_be_wrong_lets_the_leader_read() {
    let mut trio = Trio::after(&["SET lock v EX 60"]);
    trio.turns(3_000);
    let n = trio.follower(DEFAULT_GROUP);
    let forwarded = |trio: &Trio| trio.nodes[n].0.core().gateway.counters.forwarded;
    for off in [None, Some(-50_000)] {
        trio.tamper(n, |core| core.clocks.off = off);
        let before = forwarded(&trio);
        trio.run(n, 1, &["READONLY", "TTL lock"]);
        assert_eq!(forwarded(&trio) > before, off.is_some());
    }
}

impl Trio {
    /// With 40 MB under one key, or under as many as `#` stands for.
    fn heavy(command: &str) -> Trio {
        let roomy = |n| Config {
            snapshot_bytes: 1 << 30,
            chunk_bytes: 1 << 20,
            misses: (0, 1),
            ..config(n)
        };
        let mut trio = Trio::with(4 << 20, roomy);
        for key in 0..80 {
            trio.run(
                0,
                1,
                &[&format!("{} {}", command.replace('#', &key.to_string()), "v".repeat(1 << 19))],
            );
        }
        trio
    }

    /// For how many milliseconds of each of the next periods the first node is amid its scan.
    fn scans<const N: usize>(&mut self) -> [usize; N] {
        let mut scans = |_: &u128| {
            self.turn();
            !self.nodes[0].0.core().census.scan.groups.is_empty()
        };
        [(); N].map(|()| (0..PERIOD.as_millis()).filter(&mut scans).count())
    }
}

/// All of them were digested in one step, and by all nodes at once.
#[test]
fn long_strings_are_scanned_a_few_at_a_time_and_to_the_end() {
    let mut trio = Trio::heavy("SET k#");
    let n = trio.follower(DEFAULT_GROUP);
    trio.spoil(n, "k7");
    assert_eq!(trio.scans(), [150, 150, 70]);
    trio.period();
    assert!(trio.told(n, REBUILT) == 1 && trio.are_equal());
}

#[test]
fn a_long_list_is_scanned_without_a_break_and_then_left_alone() {
    assert_eq!(Trio::heavy("RPUSH k").scans(), [390, 0, 0, 390]);
}

#[test]
fn a_turn_ends_with_the_list_that_it_has_begun() {
    let two_elements = format!("RPUSH k# {}", "v".repeat(1 << 20));
    assert_eq!(Trio::heavy(&two_elements).scans(), [160]);
}

#[test]
fn other_keyspaces_do_not_pay_for_it() {
    let mut trio = Trio::heavy("RPUSH k");
    trio.does(&["KEYSPACE CREATE other", "SET other:k v"]);
    assert_eq!(trio.scans(), [390]);
    let n = trio.follower(DEFAULT_GROUP + 1);
    trio.tamper(n, |core| {
        let group = core.groups.get_mut(&(DEFAULT_GROUP + 1)).unwrap();
        group.machine.keys_mut().unwrap().db.spoil(b"other:k");
    });
    assert_eq!(trio.scans(), [0]);
    assert_eq!(trio.told(n, |it| matches!(it, Event::SumWrong { .. })), 1);
}

/// As a leader does whose catalog still has a full replica on that node. The swarm found it.
#[test]
fn a_witness_neither_gives_a_sum_nor_is_outvoted() {
    for bug in [Planted::NONE, Planted::one(Mutant::WitnessSums)] {
        let mut cluster = leaders::Cluster::new(3, leaders::planted(bug));
        cluster.pass(3_000);
        cluster.does("KEYSPACE CREATE k REPLICATION raft N=3 WITNESS");
        cluster.does("SET k:a 1");
        cluster.pass(11_000);
        let (group, leader) = cluster.leaders().pop_last().expect("it is led");
        let is_witness = |n: &usize| cluster.core(*n).groups[&group].info.is_witness();
        let witness = (0..3).find(is_witness).expect("one is");
        let index = cluster.core(leader).groups[&group].machine.applied();
        let tell = |cluster: &mut leaders::Cluster, word| {
            let packet = cluster.core(leader).packet(word);
            cluster.running(witness).0.receive(NodeId(leader as u64 + 1), packet);
            cluster.pass(100);
        };
        tell(&mut cluster, Content::Compare { group, index });
        let sums = cluster.core(leader).groups[&group].compared.sums.len();
        tell(&mut cluster, Content::Diverged { group, index });
        let is_accused =
            |it: &(usize, Output)| matches!(it.1, Output::Event(Event::Diverged { .. }));
        let expected = if bug == Planted::NONE { (2, false) } else { (3, true) };
        assert_eq!((sums, cluster.told.iter().any(is_accused)), expected);
    }
}
