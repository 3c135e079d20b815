//! A clock that jumps: the node finds out by what the others say, gives up what it leads, and stamps no writes.

use super::quorums::Cluster;
use sim::{Fault, WorldConfig};
use stdx::{Duration, Mutant, NodeId, Now, Planted};

impl Cluster {
    fn leader(&self) -> NodeId {
        let leads = |node: &NodeId| {
            let Some(core) = self.world.core(*node) else { return false };
            let status = core.status(Now::default());
            status.replicas.iter().any(|replica| replica.leading && replica.keyspace == "default")
        };
        self.world.ids().find(leads).expect("somebody leads")
    }
}

/// The clock of whoever leads is ten seconds ahead: who leads then?
fn jump(planted: Planted) -> (Cluster, NodeId, NodeId) {
    let mut cluster = Cluster::sloppy(WorldConfig { planted, ..WorldConfig::default() });
    let create = "KEYSPACE CREATE last CONSISTENCY eventual REPLICATION quorum N=3 CONFLICT lww";
    assert_eq!(cluster.ask(NodeId(1), create), "+OK");
    assert_eq!(cluster.ask(NodeId(1), "SET a 1"), "+OK");
    let before = cluster.leader();
    cluster.world.apply(&Fault::ClockJump(before, 10_000_000));
    cluster.pass(Duration::from_secs(10));
    let after = cluster.leader();
    (cluster, before, after)
}

#[test]
fn whose_clock_is_wrong_leads_nothing_and_stamps_nothing() {
    let (mut cluster, wrong, leader) = jump(Planted::NONE);
    assert_ne!(wrong, leader, "its leases and time stamps are wrong, and it leads");
    for node in [wrong, leader] {
        let nodes = cluster.ask(node, "NODE LIST");
        assert_eq!(nodes.matches("wrong clock").count(), 1, "{nodes}");
    }
    let refused = cluster.ask(wrong, "SET last:1 x");
    assert!(refused.starts_with("-CLUSTERDOWN the clock of this node is wrong by "), "{refused}");
    assert_eq!(cluster.ask(leader, "SET last:1 y"), "+OK");
    assert_eq!(cluster.ask(wrong, "GET last:1"), "$1 y");
    assert!(cluster.ask(wrong, "SET cart:1 x EX 5").starts_with("-CLUSTERDOWN the clock"));
    cluster.world.apply(&Fault::ClockJump(wrong, -10_000_000));
    cluster.pass(Duration::from_secs(10));
    assert_eq!(cluster.ask(wrong, "SET last:1 x"), "+OK");
    assert!(!cluster.ask(leader, "NODE LIST").contains("wrong clock"));
}

#[test]
fn one_that_trusts_its_clock_goes_on_leading() {
    let (_, wrong, leader) = jump(Planted::one(Mutant::TrustClock));
    assert_eq!(wrong, leader);
}

const DAY: i64 = 86_400_000_000;
const KEYS: [&str; 2] = ["k", "last:k"];

impl Cluster {
    /// [`KEYS`] expire in an hour, one under Raft and one over quorums.
    fn with_expiries() -> Cluster {
        let mut cluster = Cluster::sloppy(WorldConfig::default());
        let create =
            "KEYSPACE CREATE last CONSISTENCY eventual REPLICATION quorum N=3 CONFLICT lww";
        for line in [create, "SET k v EX 3600", "SET last:k v EX 3600"] {
            assert_eq!(cluster.ask(NodeId(1), line), "+OK");
        }
        cluster.pass(Duration::from_secs(10));
        cluster
    }

    fn jump_all(&mut self, by: i64) {
        for node in Vec::from_iter(self.world.ids()) {
            self.world.apply(&Fault::ClockJump(node, by));
        }
        self.pass(Duration::from_secs(10));
    }

    fn follows_its_clock(&mut self, node: NodeId) -> bool {
        let seconds: u64 = self.ask(node, "TIME").split(' ').nth(2).unwrap().parse().unwrap();
        seconds.abs_diff(self.world.clock(node).wall.millis() / 1000) < 5
    }

    fn shows_everywhere(&mut self, value: &str) {
        for node in Vec::from_iter(self.world.ids()) {
            assert_eq!(
                KEYS.map(|key| self.ask(node, &format!("GET {key}"))),
                [value; 2],
                "at {node}"
            );
        }
    }
}

#[test]
fn one_clock_that_leaps_expires_nothing_and_does_not_stop_time() {
    for restarts in [false, true] {
        let mut cluster = Cluster::with_expiries();
        for node in Vec::from_iter(cluster.world.ids()) {
            if restarts {
                cluster.world.apply(&Fault::Crash(node));
                cluster.pass(Duration::from_secs(5));
            }
            cluster.world.apply(&Fault::ClockJump(node, DAY));
            if restarts {
                cluster.world.apply(&Fault::Restart(node));
            } else {
                assert_eq!(cluster.ask(node, "SET other 1"), "+OK");
            }
            cluster.pass(Duration::from_secs(20));
            cluster.shows_everywhere("$1 v");
            cluster.world.apply(&Fault::ClockJump(node, -DAY));
            cluster.pass(Duration::from_secs(10));
        }
        for key in KEYS {
            assert_eq!(cluster.ask(NodeId(1), &format!("SET {key} v PX 100")), "+OK");
        }
        cluster.pass(Duration::from_secs(1));
        cluster.shows_everywhere("$-1");
    }
}

#[test]
fn a_power_failure_that_leaves_one_clock_wrong_expires_nothing_and_does_not_stop_time() {
    for (by, back) in [(DAY, 5), (DAY, 3), (-DAY, 5), (DAY, 2)] {
        for wrong in [1, 2].map(NodeId) {
            let mut cluster = Cluster::with_expiries();
            let all = Vec::from_iter(cluster.world.ids());
            cluster.world.apply(&Fault::PowerOff);
            cluster.world.apply(&Fault::ClockJump(wrong, by));
            all.iter().take(back).for_each(|node| cluster.world.apply(&Fault::Restart(*node)));
            cluster.pass(Duration::from_secs(5));
            assert_eq!(cluster.ask(wrong, "SET brief v PX 100"), "+OK");
            cluster.pass(Duration::from_secs(1));
            assert_eq!(
                cluster.ask(wrong, "MGET k brief"),
                "*2 $1 v $-1",
                "{wrong} by {by}, of {back}"
            );
        }
    }
}

#[test]
fn a_clock_that_creeps_ahead_frees_no_value_over_quorums() {
    let mut cluster = Cluster::with_expiries();
    assert_eq!(cluster.ask(NodeId(1), "SET last:k v EX 600"), "+OK");
    // One after the other: a single sound copy would hide it.
    for node in Vec::from_iter(cluster.world.ids()) {
        for _ in 0..15 {
            cluster.creep(node, 1);
            cluster.pass(Duration::from_secs(3));
        }
        cluster.world.apply(&Fault::ClockJump(node, -15 * 50_000_000));
        cluster.pass(Duration::from_secs(10));
    }
    cluster.shows_everywhere("$1 v");
}

#[test]
fn a_lock_lasts_its_time_whichever_way_the_leaders_clock_jumps() {
    for by in [-DAY, -50_000_000, DAY] {
        let mut cluster = Cluster::with_expiries();
        cluster.pass(Duration::from_secs(60)); // The log's time is no floor any more.
        let leader = cluster.leader();
        cluster.world.apply(&Fault::ClockJump(leader, by));
        assert_eq!(cluster.ask(leader, "SET lock a NX EX 30"), "+OK");
        for said in ["$-1", "+OK"] {
            cluster.pass(Duration::from_secs(20));
            assert_eq!(cluster.ask(leader, "SET lock b NX EX 30"), said, "{by}");
        }
    }
}

#[test]
fn a_sole_voter_whose_clock_is_behind_goes_by_the_others() {
    let mut cluster = Cluster::with_expiries();
    assert_eq!(cluster.ask(NodeId(1), "KEYSPACE CREATE one REPLICATION raft N=1"), "+OK");
    for (by, restarts, millis) in [(DAY, true, 300), (50_000_000, false, 10_000)] {
        for wrong in Vec::from_iter(cluster.world.ids()) {
            cluster.pass(Duration::from_secs(60));
            cluster.world.apply(&Fault::ClockJump(wrong, -by));
            if restarts {
                cluster.world.crash(wrong);
                cluster.world.restart(wrong);
            }
            cluster.pass(Duration::from_millis(millis));
            assert_eq!(cluster.ask(wrong, "SET one:lock a NX EX 30"), "+OK");
            cluster.world.apply(&Fault::ClockJump(wrong, by));
            cluster.pass(Duration::from_secs(10));
            assert_eq!(cluster.ask(wrong, "GET one:lock"), "$1 a", "{wrong} by {by}");
        }
    }
}

#[test]
fn a_clock_that_nobody_has_confirmed_may_be_set_back() {
    let mut cluster = Cluster::with_expiries();
    cluster.world.apply(&Fault::PowerOff);
    cluster.jump_all(DAY);
    cluster.world.restart(NodeId(1));
    cluster.pass(Duration::from_secs(5));
    cluster.jump_all(-DAY);
    assert!(cluster.follows_its_clock(NodeId(1)));
}

#[test]
fn short_jumps_of_all_clocks_are_followed() {
    for by in [-20_000_000, 20_000_000] {
        let mut cluster = Cluster::with_expiries();
        cluster.jump_all(by);
        assert!(cluster.follows_its_clock(NodeId(1)), "{by}");
    }
}

#[test]
fn a_leap_of_all_clocks_is_followed_and_told_of_once_it_is_taken_back() {
    let mut cluster = Cluster::with_expiries();
    cluster.jump_all(DAY);
    cluster.shows_everywhere("$-1");
    assert_eq!(cluster.ask(NodeId(1), "SET last:k w"), "+OK");
    cluster.jump_all(-DAY);
    let leader = cluster.leader();
    assert!(cluster.ask(leader, "KEYSPACE SHOW default").contains("it stands still"));
    let status = cluster.world.core(leader).unwrap().status(cluster.world.clock(leader));
    assert_eq!(status.time_ahead.as_secs() / 3600, 23);
}

/// All clocks were a day ahead while `meanwhile` was said.
fn after_a_leap(before: &[String], meanwhile: &str) -> Cluster {
    let mut cluster = Cluster::with_expiries();
    for line in before {
        assert!(!cluster.ask(NodeId(1), line).starts_with('-'), "{line}");
    }
    cluster.jump_all(DAY);
    assert_eq!(cluster.ask(NodeId(1), meanwhile), "+OK");
    cluster.jump_all(-DAY);
    cluster
}

#[test]
fn a_time_that_is_rewound_goes_on_and_nothing_comes_back_or_goes_sooner() {
    for contract in ["PARTITIONS 2", "TABLE disk"] {
        let create = format!("KEYSPACE CREATE t {contract}");
        let before = [&create, "SET t:{a}brief v EX 600", "SET t:{a}long v EX 100000"];
        let mut cluster = after_a_leap(&before.map(String::from), "SET t:{a}late v EX 600");
        assert_eq!(cluster.ask(NodeId(2), "KEYSPACE REWIND t"), "+OK");
        for _ in 0..2 {
            assert_eq!(cluster.ask(NodeId(3), "SET t:{a}lock v NX EX 1"), "+OK");
            assert_eq!(cluster.ask(NodeId(3), "BLPOP t:{a}queue 2"), "*-1");
            let hours = ["brief", "lock", "long", "late"].map(|key| {
                let ttl = cluster.ask(NodeId(1), &format!("TTL t:{{a}}{key}"));
                ttl[1..].parse::<u64>().ok().map(|seconds| seconds / 3600)
            });
            assert_eq!(hours, [None, None, Some(27), Some(24)]);
            cluster.world.apply(&Fault::PowerOff);
            Vec::from_iter(cluster.world.ids())
                .into_iter()
                .for_each(|it| cluster.world.restart(it));
            cluster.pass(Duration::from_secs(5));
        }
    }
}

#[test]
fn who_waits_in_vain_hears_why_and_a_wrong_clock_rewinds_nothing() {
    let mut cluster = after_a_leap(&[], "SET a 1");
    let leader = cluster.leader();
    assert!(cluster.ask(leader, "BLPOP queue 1").ends_with("stands still (KEYSPACE REWIND)"));
    assert!(cluster.ask(leader, "KEYSPACE REWIND last").contains("over quorums"));
    cluster.world.apply(&Fault::ClockJump(leader, -DAY));
    cluster.pass(Duration::from_secs(10));
    assert!(cluster.ask(leader, "KEYSPACE REWIND default").starts_with("-TRYAGAIN no majority"));
}

impl Cluster {
    /// A clock goes ahead by so many times 50 s, in steps so short that each is followed.
    fn creep(&mut self, node: NodeId, steps: i64) {
        for _ in 0..steps * 125 {
            self.world.apply(&Fault::ClockJump(node, 400_000));
            self.ask(node, "PING");
        }
    }

    fn knows_itself_wrong(&self, node: NodeId) -> bool {
        self.world.core(node).unwrap().status(self.world.clock(node)).clock_ahead_ms != 0
    }
}

#[test]
fn a_node_that_is_known_to_be_wrong_goes_by_the_others_though_it_has_to_lead() {
    [1, 6].into_iter().for_each(goes_by_the_others);
}

fn goes_by_the_others(steps: i64) {
    let mut cluster = Cluster::with_expiries();
    let wrong = Vec::from_iter(cluster.world.ids()).into_iter().find(|it| *it != cluster.leader());
    let wrong = wrong.unwrap();
    assert_eq!(cluster.ask(wrong, "KEYSPACE CREATE one REPLICATION raft N=1"), "+OK");
    cluster.creep(wrong, steps);
    cluster.pass(Duration::from_secs(10));
    for line in ["SET one:lock a NX EX 40", "SET last:k v EX 40", "SET k v EX 40"] {
        assert_eq!(cluster.ask(cluster.leader(), line), "+OK");
    }
    cluster.ask(wrong, &format!("KEYSPACE MOVE one TO {wrong}"));
    cluster.pass(Duration::from_secs(10));
    assert!(cluster.ask(wrong, "KEYSPACE SHOW one").contains(&format!("leader $1 {wrong}")));
    cluster.shows_everywhere("$1 v");
    assert_eq!(cluster.ask(wrong, "SET one:lock b NX EX 40"), "$-1");
    cluster.pass(Duration::from_secs(40));
    assert_eq!(cluster.ask(wrong, "SET one:lock b NX EX 40"), "+OK");
}

#[test]
fn that_witnesses_fall_silent_acquits_no_clock_but_to_be_set_right_does() {
    [1, 6].into_iter().for_each(stays_wrong);
}

fn stays_wrong(steps: i64) {
    let mut cluster = Cluster::with_expiries();
    let wrong = NodeId(1);
    cluster.creep(wrong, steps);
    cluster.pass(Duration::from_secs(10));
    assert!(cluster.knows_itself_wrong(wrong));
    [2, 3].map(NodeId).into_iter().for_each(|node| cluster.world.crash(node));
    cluster.pass(Duration::from_secs(30));
    assert!(cluster.knows_itself_wrong(wrong) && !cluster.follows_its_clock(wrong));
    [4, 5].map(NodeId).into_iter().for_each(|node| cluster.world.crash(node));
    cluster.world.apply(&Fault::ClockJump(wrong, -50_000_000 * steps));
    cluster.pass(Duration::from_secs(5));
    assert!(!cluster.knows_itself_wrong(wrong) && cluster.follows_its_clock(wrong));
}

#[test]
fn a_node_that_starts_with_a_clock_that_has_leapt_stamps_nothing_and_hides_no_key() {
    for (by, down) in [(DAY, 0), (-DAY, 0), (DAY, 2)] {
        let mut cluster = Cluster::with_expiries();
        let wrong = NodeId(1);
        let last = |node| cluster.world.core(node).unwrap().quorums().last().unwrap().1;
        let spare = Vec::from_iter((2..=5).map(NodeId).filter(|it| !last(*it).is_owner()));
        spare.into_iter().take(down).chain([wrong]).for_each(|node| cluster.world.crash(node));
        cluster.pass(Duration::from_secs(1));
        cluster.world.apply(&Fault::ClockJump(wrong, by));
        cluster.world.restart(wrong);
        for _ in 0..20 {
            let said = cluster.ask(wrong, "SET last:new x");
            assert!(said.starts_with("-CLUSTERDOWN the clock"), "{by}, {down} down: {said}");
            assert_eq!(cluster.ask(wrong, "GET last:k"), "$1 v");
            cluster.pass(Duration::from_millis(300));
        }
        cluster.world.apply(&Fault::ClockJump(wrong, -by));
        cluster.pass(Duration::from_secs(5));
        assert_eq!(cluster.ask(wrong, "SET last:new x"), "+OK");
    }
}

#[test]
fn a_time_that_stands_still_for_less_than_a_minute_is_told_of_too() {
    let mut cluster = Cluster::with_expiries();
    cluster.jump_all(55_000_000);
    assert_eq!(cluster.ask(NodeId(1), "SET a 1"), "+OK");
    cluster.jump_all(-55_000_000);
    let leader = cluster.leader();
    assert!(cluster.ask(leader, "BLPOP queue 1").ends_with(" s ahead: it stands still"));
}

#[test]
fn clocks_that_are_wrong_each_in_its_own_way_outvote_nobody() {
    let mut cluster = Cluster::with_expiries();
    for node in 2..=4 {
        cluster.world.apply(&Fault::ClockJump(NodeId(node), DAY * node.cast_signed()));
        cluster.pass(Duration::from_secs(10));
    }
    assert!(cluster.follows_its_clock(NodeId(1)));
    cluster.shows_everywhere("$1 v");
}

#[test]
fn a_short_step_ahead_frees_no_lock_and_wins_no_write() {
    for down in [0, 2] {
        let mut cluster = Cluster::with_expiries();
        let wrong = cluster.leader();
        assert_eq!(cluster.ask(wrong, "KEYSPACE CREATE one REPLICATION raft N=1"), "+OK");
        cluster.ask(wrong, &format!("KEYSPACE MOVE one TO {wrong}"));
        cluster.pass(Duration::from_secs(10));
        [4, 5].map(NodeId).into_iter().take(down).for_each(|node| cluster.world.crash(node));
        cluster.pass(Duration::from_secs(10));
        assert_eq!(cluster.ask(wrong, "SET one:lock a NX EX 30"), "+OK");
        cluster.world.apply(&Fault::ClockJump(wrong, 50_000_000));
        for _ in 0..4 {
            assert_eq!(cluster.ask(wrong, "SET one:lock b NX EX 30"), "$-1", "{down} down");
            assert!(cluster.ask(wrong, "SET last:k w").starts_with("-CLUSTERDOWN the clock"));
            cluster.pass(Duration::from_secs(5));
        }
        assert!(cluster.knows_itself_wrong(wrong));
        cluster.pass(Duration::from_secs(11));
        assert_eq!(cluster.ask(wrong, "SET one:lock b NX EX 30"), "+OK", "{down} down");
    }
}

#[test]
fn a_clock_that_starts_some_seconds_off_is_outvoted_by_the_nodes_that_run() {
    for by in [20_000_000, -20_000_000] {
        let mut cluster = Cluster::with_expiries();
        let wrong = cluster.leader();
        [NodeId(4), NodeId(5), wrong].into_iter().for_each(|node| cluster.world.crash(node));
        cluster.world.apply(&Fault::ClockJump(wrong, by));
        cluster.world.restart(wrong);
        cluster.pass(Duration::from_secs(10));
        assert!(cluster.ask(wrong, "SET last:k w").starts_with("-CLUSTERDOWN the clock"), "{by}");
        assert_ne!(cluster.leader(), wrong);
        for node in (1..=3).map(NodeId) {
            assert_eq!(cluster.knows_itself_wrong(node), node == wrong);
        }
        cluster.world.apply(&Fault::ClockJump(wrong, -by));
        cluster.pass(Duration::from_secs(10));
        assert!(!cluster.ask(wrong, "SET last:k w").contains("the clock"), "{by}");
    }
}
