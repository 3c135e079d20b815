//! What must not stay for good: traces of nodes that are gone, and a log that only idle groups need.

use super::leaders::Cluster;
use super::placement::cluster;
use super::*;
use crate::{Body, DEFAULT_GROUP, LEVEL, Operation, Outcome, Proposal, Session};
use stdx::Edition;

/// Two nodes, of which the first holds and leads all.
fn pair(with: impl Fn(Config) -> Config + 'static) -> Cluster {
    let mut pair = cluster(&["", ""], move |it| with(Config { rebalance: false, ..it }));
    pair.does("KEYSPACE MOVE default TO 1");
    pair.comes_to_rest();
    pair
}

impl Cluster {
    fn until(&mut self, what: &str, holds: impl Fn(&Node) -> bool) {
        let came = (0..60_000).any(|_| {
            self.pass(1);
            holds(self.core(0))
        });
        assert!(came, "never {what}");
    }

    fn strike(&mut self, node: u64) {
        self.does(&format!("NODE DECOMMISSION {node}"));
        self.until("struck out", |it| it.cluster.nodes.is_gone(NodeId(node)));
    }

    fn log_bytes(&self, n: usize) -> u64 {
        self.nodes[n].as_ref().expect("it runs").1.live_bytes()
    }
}

#[test]
fn nothing_is_given_to_clients_of_a_node_that_was_struck_out() {
    let mut pair = pair(|it| it);
    pair.ask(1, "BLPOP jobs 0");
    pair.until("waits", |it| it.awaited.contains(&DEFAULT_GROUP));
    pair.strike(2);
    pair.crash(1);
    assert_eq!(pair.says("RPUSH jobs a"), ":1");
    assert_eq!(pair.says("LLEN jobs"), ":1");
}

#[test]
fn what_they_were_given_is_forgotten_and_what_they_asked_late_is_not_done() {
    let mut pair = pair(|it| it);
    let value = "v".repeat(10_000);
    let kept = |node: &Node| node.groups[&DEFAULT_GROUP].machine.clone().freeze().len();
    // The outcome of a write and the end of a wait, which node 2 does not live to acknowledge.
    pair.does(&format!("SET long {value}"));
    pair.ask(1, "BLPOP jobs 0");
    pair.until("waits", |it| it.awaited.contains(&DEFAULT_GROUP));
    pair.join_crowd(1, 10..11, "SET long x GET");
    pair.pass(100);
    assert_eq!(pair.says(&format!("RPUSH jobs {value}")), ":1");
    // Then the group is found equal, and rests.
    pair.pass(30_000);
    assert!(kept(pair.core(0)) > 2 * value.len());
    let life = pair.core(1).identity.life;
    pair.strike(2);
    pair.crash(1);
    pair.until("forgotten", |it| kept(it) < 1_000);
    pair.pass(30_000);
    assert!(pair.core(0).census.unsettled.is_empty());
    assert_eq!(pair.says("DEL long"), ":1", "who stays is not forgotten");

    let mut machine = pair.core(0).groups[&DEFAULT_GROUP].machine.clone();
    let session = Some(Session { node: NodeId(2), life, sequence: 1, low_water: 1 });
    let body = Body { session, epoch: 0, operation: Operation::Tick };
    let late =
        Proposal { stamp: machine.time(), seed: 0, limit: 0, edition: Edition::NEWEST, body };
    assert_eq!(machine.apply(machine.applied() + 1, &late), Outcome::Forgotten);
}

/// Its writes would be refused for ever, though the list is mended.
#[test]
fn a_founder_that_is_only_missing_from_the_leaders_list_is_not_forgotten() {
    let mut pair = pair(|it| it);
    pair.ask(1, "SET a 1");
    pair.until("written", |it| it.groups[&DEFAULT_GROUP].machine.gateways().any(|it| it.0 == 2));
    let list = crate::Nodes::founding([1, 3].map(|it| (NodeId(it), address(it))));
    assert!(list.is_gone(NodeId(2)));
    assert_eq!(pair.core(0).groups[&DEFAULT_GROUP].remembered_gone(&list).count(), 0);
}

#[test]
fn nothing_is_given_to_clients_of_an_earlier_life_of_a_lone_node() {
    let mut alone = cluster(&[""], |it| it);
    alone.ask(0, "BLPOP jobs 0");
    alone.pass(100);
    alone.crash(0);
    alone.start(0);
    assert_eq!(alone.says("RPUSH jobs a"), ":1");
    assert_eq!(alone.says("LLEN jobs"), ":1");
}

#[test]
fn who_is_left_alone_forgets_what_the_other_has_said_and_raises_the_level() {
    let mut pair = pair(|it| Config { level: LEVEL + 1 - it.node.0 as u16, ..it });
    assert_eq!((pair.core(0).level(), pair.core(0).leaders.held.len()), (LEVEL - 1, 1));
    pair.strike(2);
    pair.until("forgotten", |it| it.leaders.held.is_empty());
    assert_eq!(pair.core(0).level(), LEVEL);
}

#[test]
fn a_move_whose_target_dies_amid_the_change_of_voters_holds_up_no_other() {
    let mut five = cluster(&[""; 5], |it| Config { rebalance: false, ..it });
    five.does("KEYSPACE CREATE k REPLICATION raft N=1");
    five.says("KEYSPACE MOVE k TO 1");
    five.comes_to_rest();
    let id = five.core(0).catalog().get("k").unwrap().partitions[0].group;
    five.does("KEYSPACE MOVE k TO 5");
    five.until("joint", |it| it.groups[&id].raft.configuration().is_joint());
    five.crash(4);
    five.pass(10_000);
    five.strike(3);
}

#[test]
fn a_split_or_a_move_that_meets_a_drop_says_so() {
    let mut three = cluster(&[""; 3], |it| Config { rebalance: false, ..it });
    three.does("KEYSPACE CREATE k REPLICATION raft N=1");
    three.says("KEYSPACE MOVE k TO 3");
    three.comes_to_rest();
    three.crash(2);
    three.pass(5_000);
    three.says("KEYSPACE DROP k");
    for line in ["KEYSPACE SPLIT default AT m", "KEYSPACE MOVE k TO 1"] {
        let said = three.says(line);
        assert!(said.contains("k is being dropped"), "{said}");
    }
}

#[test]
fn a_keyspace_shows_which_of_its_nodes_are_down() {
    let mut three = cluster(&[""; 3], |it| Config { rebalance: false, ..it });
    three
        .does("KEYSPACE CREATE q CONSISTENCY eventual REPLICATION quorum N=3 R=2 W=2 PARTITIONS 2");
    three.does("KEYSPACE CREATE k REPLICATION raft N=1");
    three.says("KEYSPACE MOVE k TO 2");
    three.comes_to_rest();
    let shown = |three: &mut Cluster| {
        let says = |name| three.says(&format!("KEYSPACE SHOW {name}")).contains(" down $1 3 ");
        ["q", "q/1", "default", "k"].map(says)
    };
    three.crash(2);
    three.pass(5_000);
    assert_eq!(shown(&mut three), [true, true, true, false]);
    three.start(2);
    three.pass(5_000);
    assert_eq!(shown(&mut three), [false; 4]);
}

#[test]
fn many_idle_groups_move_on_as_fast_as_a_busy_one_writes() {
    let mut alone = cluster(&[""], |it| Config { chunk_bytes: 64 << 10, ..it });
    alone.does("KEYSPACE CREATE idle PARTITIONS 256");
    let longest = (0..300).map(|_| {
        alone.does(&format!("SET hot {}", "v".repeat(32 << 10)));
        alone.log_bytes(0)
    });
    let longest = longest.max().expect("some");
    assert!(longest < 4 << 20, "{longest} bytes, where groups move on after 2 MiB");
}

#[test]
fn a_node_that_only_notes_what_others_write_releases_its_log_and_then_rests() {
    let mut pair = pair(|it| Config { snapshot_bytes: 256 << 10, ..it });
    for _ in 0..200 {
        pair.does("SET a 1");
        pair.pass(400);
    }
    assert!(pair.core(1).groups[&crate::CATALOG_GROUP].snapshots > 0);
    pair.pass(5_000);
    let before = [0, 1].map(|n| pair.log_bytes(n));
    pair.pass(5_000);
    assert_eq!([0, 1].map(|n| pair.log_bytes(n)), before);
}

#[test]
fn nor_is_the_log_kept_for_bounds_that_each_partition_names_anew() {
    for snapshot_bytes in [256 << 10, 16 << 10] {
        let mut alone = cluster(&[""], move |it| Config { snapshot_bytes, ..it });
        let bounds: Vec<String> = (100..130).map(|it| format!("{it}{}", "b".repeat(50))).collect();
        alone.does(&format!("KEYSPACE CREATE o PARTITION BY range AT {}", bounds.join(",")));
        for _ in 0..80 {
            alone.does("KEYSPACE CREATE brief");
            alone.does("KEYSPACE DROP brief");
            alone.pass(100);
            assert!(alone.log_bytes(0) < 2 << 20, "{} bytes", alone.log_bytes(0));
        }
        alone.pass(5_000);
        let before = alone.core(0).logged;
        alone.pass(5_000);
        assert_eq!(alone.core(0).logged, before, "it never rests");
    }
}

#[test]
fn groups_in_memory_take_nothing_of_the_cache_that_a_start_has_for_tables_on_disk() {
    let mut alone = cluster(&[""], |mut config| {
        config.tables.cache = 8 << 20;
        Config { chunk_bytes: 64 << 10, snapshot_bytes: 64 << 10, ..config }
    });
    alone.does("KEYSPACE CREATE idle PARTITIONS 256");
    alone.does("KEYSPACE CREATE d TABLE disk");
    // Only a large table has entries between its snapshot and a note: those are what a start applies.
    let value = "v".repeat(10_000);
    (0..400).for_each(|key| alone.does(&format!("SET d:{key} {value}")));
    assert!((0..2_000).any(|nth| {
        alone.says(&format!("HSET d:hash {} {value}", nth % 40));
        nth > 500 && alone.core(0).groups().any(|(_, it)| it.noted > it.raft.mark().index + 20)
    }));
    alone.crash(0);
    let (mut engine, mut loads) = (engine().0, 0);
    let mut counting = |ask: storage::table::Ask| {
        loads += usize::from(matches!(ask, storage::table::Ask::Load { .. }));
        engine.carry_out(ask).map_err(|it| it.to_string())
    };
    let log = Log::open(alone.down[0].take().unwrap(), LogConfig::default()).unwrap();
    let (config, now) = ((alone.configure)(1), alone.time());
    let node = crate::start(log, config, now, Prng::new(0), Some(&mut counting), &mut |_, _| {});
    let redone: u64 = node.unwrap().host.core().groups().map(|(_, it)| it.redone).sum();
    assert!(redone > 100_000 && loads < 5, "{loads} loads for {redone} bytes of entries");
}
