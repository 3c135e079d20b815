//! Keyspaces that move: by command, while they are served; what is refused; what a node finds that starts again.

use super::hostile::small;
use super::placement::cluster;
use super::{Trio, config};
use crate::{CATALOG_GROUP, Config, ConnId, DEFAULT_GROUP, GroupId, Request};
use stdx::{Mutant, NodeId, Planted};
use storage::{Log, LogConfig};

impl Trio {
    /// The nodes that hold a replica of the group, and its id.
    pub(super) fn holders(&self, group: GroupId) -> Vec<(u64, u64)> {
        let held = |n: usize| {
            let group = self.nodes[n].0.core().group(group)?;
            Some((n as u64 + 1, group.info.replica.0))
        };
        (0..self.nodes.len()).filter_map(held).collect()
    }

    pub(super) fn start_again(&mut self, n: usize, config: Config) {
        self.restart(n, config);
        for conn in 1..=2 {
            let address = format!("10.0.0.1:{conn}");
            self.ask(n, Request::Open { conn: ConnId(conn), address });
        }
    }

    /// Waits until no node knows of a move under way, and all have heard of every one.
    pub(super) fn moved(&mut self) {
        for _ in 0..20_000 {
            self.turn();
            let catalogs = || {
                let groups = self.nodes.iter().map(|(host, _)| host.core().group(CATALOG_GROUP));
                groups.map(|group| &group.expect("everybody holds it").machine)
            };
            let done = |catalog: &crate::Catalog| catalog.moves().all(|(_, it)| !it.is_underway());
            let applied = catalogs().next().expect("three").applied();
            let level = catalogs().all(|machine| machine.applied() == applied);
            if level && catalogs().all(|machine| machine.as_catalog().is_some_and(done)) {
                return;
            }
        }
        panic!("still on its way: {}", self.run(0, 1, &["KEYSPACE SHOW default"]));
    }
}

#[test]
fn a_keyspace_moves_while_it_is_served() {
    let mut trio = Trio::new();
    assert_eq!(trio.run(0, 1, &["SET a 1", "SET b 1 PX 600000"]), "+OK +OK");
    assert_eq!(trio.holders(DEFAULT_GROUP), [(1, 1), (2, 2), (3, 3)]);
    assert_eq!(trio.run(1, 1, &["KEYSPACE MOVE default TO 2"]), "+OK");
    assert_eq!(trio.run(0, 1, &["INCR a"]), ":2");
    trio.moved();
    assert_eq!(trio.holders(DEFAULT_GROUP), [(2, 2)]);
    for n in 0..3 {
        assert_eq!(trio.run(n, 1, &["GET a", "INCR a"]), format!("$1 {} :{}", n + 2, n + 3));
    }
    // Back, and on to others: who comes again is another replica.
    let even = trio.run(2, 1, &["KEYSPACE MOVE default TO 3,1"]);
    assert_eq!(even, "+OK, but of 2 replicas 2 must agree, so 0 may fail: as with 1");
    trio.moved();
    assert_eq!(trio.holders(DEFAULT_GROUP), [(1, 5), (3, 4)]);
    assert_eq!(trio.run(1, 1, &["GET a", "DBSIZE"]), "$1 5 :2");
    let shown = trio.run(1, 1, &["KEYSPACE SHOW default"]);
    assert!(shown.contains("2 -> 1 3: done"), "{shown}");
    assert!(shown.contains("REPLICATION raft N=2"), "{shown}");
}

#[test]
fn what_cannot_be_moved_is_refused_by_name() {
    let mut trio = Trio::new();
    for (line, expected) in [
        ("KEYSPACE MOVE nowhere TO 1", "no such keyspace: nowhere"),
        ("KEYSPACE MOVE default TO 1,9", "no node 9 in this cluster: it has 1, 2, 3"),
        ("KEYSPACE MOVE default TO 1,1", "node 1 is named twice"),
        ("KEYSPACE MOVE default TO 3,2,1", "keyspace default is on 1, 2, 3 already"),
        ("KEYSPACE MOVE default TO 1,x", "`x` is no node: expected a number such as 2"),
        ("KEYSPACE MOVE default TO 0", "`0` is no node: expected a number such as 2"),
        ("KEYSPACE MOVE default ONTO 1", "usage: KEYSPACE MOVE name TO node[,node ...]"),
        ("KEYSPACE MOVE default CANCEL", "no move of keyspace default is under way"),
    ] {
        let said = trio.run(0, 1, &[line]);
        assert!(said.starts_with("-ERR ") && said.contains(expected), "{line}: {said}");
    }
    assert_eq!(trio.run(0, 1, &["KEYSPACE MOVE default TO 1 2"])[..3], *"+OK");
    let again = trio.run(0, 1, &["KEYSPACE MOVE default TO 1"]);
    assert!(again.contains("is being moved already: 1 2 3 -> 1 2"), "{again}");
    trio.moved();
}

#[test]
fn a_move_to_a_dead_node_is_given_up() {
    let mut trio = Trio::new();
    assert_eq!(trio.run(0, 1, &["SET a 1", "KEYSPACE MOVE default TO 1"]), "+OK +OK");
    trio.moved();
    trio.cut = Some(NodeId(3));
    assert_eq!(trio.run(0, 1, &["KEYSPACE MOVE default TO 1,2,3"]), "+OK");
    for _ in 0..3_000 {
        trio.turn();
    }
    let shown = trio.run(0, 1, &["KEYSPACE SHOW default"]);
    assert!(shown.contains("1 -> 1 2 3: new replicas catch up"), "{shown}");
    assert_eq!(trio.run(1, 1, &["INCR a", "KEYSPACE MOVE default CANCEL"]), ":2 +OK");
    trio.cut = None;
    trio.moved();
    // It may have caught up just before it was given up.
    let held = trio.holders(DEFAULT_GROUP).len();
    assert!(held == 1 || held == 3, "{held} replicas");
    assert_eq!(trio.run(2, 1, &["GET a"]), "$1 2");
}

/// What would be done is told before; and what would leave a keyspace without its quorum is not begun.
#[test]
fn a_move_is_previewed_and_refused_if_it_would_stop_the_keyspace() {
    let mut trio = Trio::new();
    assert_eq!(trio.run(0, 1, &["SET a 1"]), "+OK");
    let planned = trio.run(0, 1, &["KEYSPACE MOVE default TO 1,2 DRYRUN"]);
    assert!(planned.contains("default") && planned.contains("$5 1 2 3 $2 to $3 1 2"), "{planned}");
    assert!(!planned.contains("$5 bytes $-1") && !planned.contains("$5 bytes _"), "{planned}");
    assert!(!trio.run(0, 1, &["KEYSPACE SHOW default"]).contains("$4 move"));
    trio.cut = Some(NodeId(3));
    (0..5_000).for_each(|_| trio.turn());
    let refused = trio.run(0, 1, &["KEYSPACE MOVE default TO 1,3"]);
    let why =
        "keyspace default would have no quorum: of its replicas on nodes 1, 3 1 of 2 are up, and 2";
    assert!(refused.contains(why), "{refused}");
    assert_eq!(trio.run(0, 1, &["KEYSPACE MOVE default TO 1"]), "+OK");
    trio.cut = None;
    trio.moved();
}

/// Only the leader's node knows how much has left; all tell.
#[test]
fn how_far_a_move_is_can_be_asked_anywhere() {
    let slow = |n| Config { transfer_rate: 1_000, ..small(2048)(n) };
    let mut trio = Trio::with(64 << 10, slow);
    assert_eq!(trio.run(0, 1, &["KEYSPACE MOVE default TO 1"]), "+OK");
    trio.moved();
    for i in 0..80 {
        let set = format!("SET k{} {}", i % 40, "v".repeat(300));
        assert_eq!(trio.run(0, 1, &[&set]), "+OK");
    }
    assert_eq!(trio.run(0, 1, &["KEYSPACE MOVE default TO 1,2"])[..3], *"+OK");
    (0..5_000).for_each(|_| trio.turn());
    let shown = trio.run(2, 1, &["KEYSPACE SHOW default"]);
    let told = "1 -> 1 2: new replicas catch up, ";
    assert!(shown.contains(told) && shown.contains(" KiB sent to node 2, about "), "{shown}");
    trio.moved();
    assert!(!trio.run(2, 1, &["KEYSPACE SHOW default"]).contains("KiB"));
}

/// Small logs and snapshots: what was deleted is half released when its node starts again.
#[test]
fn what_was_deleted_does_not_come_back() {
    let small = |n| Config { snapshot_bytes: 2_000, ..config(n) };
    let mut trio = Trio::with(64 << 10, small);
    let fill = |trio: &mut Trio| {
        for i in 0..200 {
            let set = format!("SET k{} {}", i % 7, "v".repeat(900));
            assert_eq!(trio.run(i % 3, 1, &[&set]), "+OK");
        }
    };
    fill(&mut trio);
    assert_eq!(trio.run(0, 1, &["KEYSPACE MOVE default TO 1,2"])[..3], *"+OK");
    trio.moved();
    assert_eq!(trio.holders(DEFAULT_GROUP), [(1, 1), (2, 2)]);
    trio.start_again(2, small(3));
    assert_eq!(trio.holders(DEFAULT_GROUP), [(1, 1), (2, 2)]);
    // The base that a start writes does not name what was deleted: the record that does is still needed.
    let (host, log) = &trio.nodes[2];
    let config = LogConfig { segment_bytes: 64 << 10, ..LogConfig::default() };
    let (mut log, _) = Log::open(log.disk().clone(), config).unwrap();
    let mut newest = None;
    log.replay(&mut |at, _, bytes| {
        if let Ok(crate::Record::Moves(_)) = wire::decode_all(bytes) {
            newest = Some(at);
        }
    })
    .unwrap();
    assert!(newest.is_some_and(|at| at >= host.core().base_at), "it may be released: {newest:?}");
    fill(&mut trio);
    assert_eq!(trio.run(0, 1, &["KEYSPACE MOVE default TO 2,3"])[..3], *"+OK");
    trio.moved();
    // Members and voters are known from the log alone, whatever is left of it.
    for n in 0..3 {
        trio.start_again(n, small(n as u64 + 1));
        assert_eq!(trio.holders(DEFAULT_GROUP), [(2, 2), (3, 4)]);
        // One after the other: all that start here draw the same chance, and would always stand at once.
        assert_eq!(trio.run(n, 1, &["DBSIZE"]), ":7");
    }
    fill(&mut trio);
    assert_eq!(trio.run(0, 2, &["DBSIZE"]), ":7");
}

/// Two new ones that know each other, and hear nothing of whoever may admit them.
#[test]
fn a_replica_that_joins_does_not_stand() {
    let mut trio = Trio::new();
    assert_eq!(trio.run(0, 1, &["SET a 1", "KEYSPACE MOVE default TO 1"]), "+OK +OK");
    trio.moved();
    assert_eq!(trio.run(0, 1, &["KEYSPACE MOVE default TO 2,3"])[..3], *"+OK");
    while trio.holders(DEFAULT_GROUP).len() < 3 {
        trio.turn();
    }
    trio.cut = Some(NodeId(1));
    for _ in 0..5_000 {
        trio.turn();
        for n in 1..3 {
            let group = trio.nodes[n].0.core().group(DEFAULT_GROUP);
            assert!(group.is_some_and(|group| !group.raft.is_leading()), "node {} leads", n + 1);
        }
    }
    trio.cut = None;
    trio.moved();
    assert_eq!(trio.holders(DEFAULT_GROUP), [(2, 4), (3, 5)]);
    assert_eq!(trio.run(0, 1, &["GET a"]), "$1 1");
}

/// How many lead a group of one, when a replica that joins it was started again before it heard anything of it.
fn leaders_after_a_start(planted: Planted) -> usize {
    const GROUP: GroupId = DEFAULT_GROUP + 1;
    let config = |n| Config { planted, ..config(n) };
    let mut trio = Trio::with(64 << 10, config);
    assert_eq!(trio.run(0, 1, &["KEYSPACE CREATE k REPLICATION raft N=1", "SET k:a 1"]), "+OK +OK");
    let (founder, _) = trio.holders(GROUP)[0];
    let new: Vec<usize> = (0..3).filter(|n| *n as u64 + 1 != founder).collect();
    trio.loses = |it| matches!(it, crate::Content::Raft { group: GROUP, .. });
    trio.run(0, 1, &[&format!("KEYSPACE MOVE k TO {},{}", new[0] + 1, new[1] + 1)]);
    while trio.holders(GROUP).len() < 3 {
        trio.turn();
    }
    trio.start_again(new[0], config(new[0] as u64 + 1));
    trio.cut = Some(NodeId(founder));
    trio.loses = |_| false;
    trio.turns(3_000);
    trio.nodes.iter().filter(|(host, _)| host.core().groups[&GROUP].raft.is_leading()).count()
}

#[test]
fn a_replica_that_joins_is_no_voter_after_a_start_either() {
    assert_eq!(leaders_after_a_start(Planted::NONE), 1);
    assert_eq!(leaders_after_a_start(Planted::one(Mutant::ForgetFounders)), 2);
}

#[test]
fn the_head_of_a_snapshot_is_no_ground_for_an_estimate() {
    let after = |bytes| crate::progress::Sending {
        group: 1,
        to: NodeId(3),
        bytes,
        of: 200 << 20,
        rate: bytes,
    };
    assert_eq!(after(240).to_string(), "0 of 200 MiB sent to node 3");
    assert_eq!(after(50 << 20).to_string(), "50 of 200 MiB sent to node 3, about 4 s left");
}

#[test]
fn a_move_without_a_majority_holds_up_no_other() {
    let mut cluster = cluster(&[""; 5], |it| Config { rebalance: false, ..it });
    cluster.does("KEYSPACE CREATE a REPLICATION raft N=1");
    cluster.says("KEYSPACE MOVE a TO 5");
    cluster.comes_to_rest();
    cluster.crash(4);
    cluster.does("KEYSPACE MOVE a TO 4"); // Nobody misses it yet.
    cluster.does("NODE DECOMMISSION 2");
    cluster.pass(30_000);
    assert!(!cluster.core(0).catalog().holds_any(NodeId(2)));
}
