//! What a start makes of damage, which stays in the log. Replicas are replaced by hand here, one step at a time; how it
//! goes by itself the scripts `damaged*.txt` tell.

use super::hostile::small;
use super::leaders::{Cluster, planted};
use super::*;
use crate::message::Record;
use sim::disk::Fault;
use stdx::Mutant;

/// The group of the first keyspace that is declared.
const X: u64 = 2;

/// Nobody repairs anything.
pub(super) fn by_hand(config: Config) -> Config {
    Config { level: crate::level::REPAIRS - 1, ..config }
}

fn third() -> Config {
    by_hand(small(1 << 20)(3))
}

/// Flips a bit where the log first says `rotten`.
pub(super) fn rot(disk: SimDisk, _: LogConfig) -> SimDisk {
    flip(disk, b"rotten")
}

pub(super) fn flip(mut disk: SimDisk, bytes: &[u8]) -> SimDisk {
    let find = |slot| {
        let file = format!("wal-{slot:06}");
        let at = disk.content(&file)?.windows(bytes.len()).position(|it| it == bytes)?;
        Some((file, at))
    };
    let (file, at) = (1..6).find_map(find).expect("it was written");
    disk.inject(Fault::BitFlip { file, bit: (at * 8) as u64 });
    disk
}

impl Trio {
    fn with_x(contract: &str, nodes: &str) -> Trio {
        Trio::with_x_after(|_| (), contract, nodes)
    }

    fn with_x_after(first: fn(&mut Trio), contract: &str, nodes: &str) -> Trio {
        let mut trio = Trio::with(256 << 10, |n| by_hand(small(1 << 20)(n)));
        first(&mut trio);
        assert_eq!(trio.run(0, 1, &[&format!("KEYSPACE CREATE x REPLICATION {contract}")]), "+OK");
        trio.run(0, 1, &[&format!("KEYSPACE MOVE x TO {nodes}")]); // Unless it is there.
        trio.turns(3_000);
        for line in ["SET x:0 before", "SET x:1 rotten", "SET x:2 after"] {
            assert_eq!(trio.run(0, 1, &[line]), "+OK");
            trio.turns(2_000);
        }
        trio
    }

    /// An entry of keyspace `x` is damaged in the log of node 3.
    fn with_rot() -> Trio {
        let mut trio = Trio::with_x("raft N=3", "1,2,3");
        trio.restart_third(Planted::NONE, rot);
        assert_eq!(trio.lost(), [X]);
        trio
    }

    fn restart_third(&mut self, planted: Planted, change: fn(SimDisk, LogConfig) -> SimDisk) {
        self.restart_on(2, Config { planted, ..third() }, change);
        self.turns(2_000);
    }

    /// So many times 100 kB.
    fn fill_default(&mut self, times: usize) {
        let line = format!("SET a {}", "v".repeat(100_000));
        (0..times).for_each(|_| assert_eq!(self.run(0, 1, &[&line]), "+OK"));
        self.turns(2_000);
    }

    fn lost(&self) -> Vec<u64> {
        self.nodes[2].0.core().damaged.keys().copied().collect()
    }

    fn move_x(&mut self, to: &str) {
        let said = self.run(0, 1, &[&format!("KEYSPACE MOVE x TO {to}")]);
        assert!(said.starts_with("+OK"), "{said}");
        self.turns(3_000);
    }

    /// Whether node 3 has a replica, with all that was written.
    fn is_repaired(&mut self) -> bool {
        let digest = |n: usize| self.nodes[n].0.core().group(X).map(|it| it.machine.digest());
        self.lost().is_empty() && digest(2).is_some() && digest(2) == digest(0)
    }
}

/// On the real binary two such repairs and a rolling restart left a keyspace without its majority.
#[test]
fn a_repair_outlasts_a_restart() {
    for planted in [Planted::NONE, Planted::one(Mutant::DamageOutlivesReplica)] {
        let mut trio = Trio::with_rot();
        trio.move_x("1,2");
        trio.move_x("1,2,3");
        assert!(trio.is_repaired());
        for _ in 0..2 {
            trio.restart_third(planted, |disk, _| disk);
            assert_eq!(trio.is_repaired(), planted == Planted::NONE);
        }
    }
}

#[test]
fn and_one_between_its_two_moves() {
    let mut trio = Trio::with_rot();
    trio.move_x("1,2");
    trio.restart_third(Planted::NONE, |disk, _| disk);
    trio.move_x("1,2,3");
    assert!(trio.is_repaired());
}

#[test]
fn damage_to_the_new_replica_counts() {
    let mut trio = Trio::with_rot();
    trio.move_x("1,2");
    trio.move_x("1,2,3");
    trio.restart_third(Planted::NONE, rot); // It was sent that entry once more.
    assert_eq!(trio.lost(), [X]);
}

/// A real bug: the replica came back empty, under its old id, and voted.
#[test]
fn a_replica_stays_lost_when_the_damage_is_released() {
    for planted in [Planted::NONE, Planted::one(Mutant::ForgetDamage)] {
        let mut trio = Trio::with_x("raft N=3", "1,2,3");
        trio.fill_default(12); // Until it has a snapshot.
        trio.restart_third(planted, rot);
        assert_eq!(trio.lost(), [X]);
        for line in ["ACL SETUSER u", "SET a 1", "SET a 2"] {
            assert_eq!(trio.run(0, 1, &[line]), "+OK"); // The catalog gets one, too.
            trio.turns(2_000);
        }
        trio.restart_third(planted, |disk, _| disk);
        assert_eq!(trio.lost() == [X], planted == Planted::NONE);
    }
}

/// Flips a bit of the record that created the replica of `x`.
fn rot_creation(disk: SimDisk, config: LogConfig) -> SimDisk {
    let (mut log, _) = Log::open(disk, config).unwrap();
    let mut created = Vec::new();
    let mut look = |_, _, bytes: &[u8]| {
        if matches!(wire::decode_all(bytes), Ok(Record::Created(_))) {
            created = bytes.to_vec();
        }
    };
    log.replay(&mut look).unwrap();
    flip(log.into_disk(), &created)
}

/// Found by a review. Node 3 does not hear that the entries which declare `x` are committed, while `default` goes on.
#[test]
fn so_does_one_of_which_only_the_damage_tells() {
    for planted in [Planted::NONE, Planted::one(Mutant::ReleaseUnclaimedDamage)] {
        let mut trio = Trio::with_x_after(Trio::swell_the_catalog, "raft N=3", "1,2,3");
        trio.loses = |it| matches!(it, crate::Content::Raft { group: 0, to: NodeId(3), .. });
        trio.restart_third(planted, rot_creation);
        assert_eq!(trio.lost(), []);
        trio.fill_default(60);
        trio.loses = |_| false;
        trio.restart_third(planted, |disk, _| disk);
        assert_eq!(trio.lost() == [X], planted == Planted::NONE);
    }
}

/// On the real binary, damage to a keyspace of 1,024 partitions on two nodes has cost `default` its majority.
#[test]
fn damage_costs_no_group_that_shares_its_bit() {
    let mut trio = Trio::with_x("raft N=3", "1,2,3");
    assert_eq!(trio.run(0, 1, &["KEYSPACE CREATE p PARTITIONS 130"]), "+OK");
    for line in ["SET p:k putrid", "SET x:k mouldy", "SET a 1", "SET a 2"] {
        trio.turns(3_000);
        assert_eq!(trio.run(0, 1, &[line]), "+OK");
    }
    trio.restart_third(Planted::NONE, |disk, _| flip(flip(disk, b"putrid"), b"mouldy"));
    let p = trio.nodes[0].0.core().catalog().get("p").unwrap().partition_of(b"p:k").group;
    assert_eq!(trio.lost(), [X, p]);
}

/// Every 62nd group has the same bit in the mask of a batch.
#[test]
fn a_partition_that_is_declared_afterwards_is_not_damaged() {
    let mut trio = Trio::with_rot();
    assert_eq!(trio.run(0, 1, &["KEYSPACE CREATE p PARTITIONS 70"]), "+OK");
    trio.turns(1_000);
    assert!(trio.nodes[2].0.core().group(X + 62).is_some());
    trio.restart_third(Planted::NONE, |disk, _| disk);
    assert_eq!(trio.lost(), [X]);
}

/// As after a release: the log begins with a batch of `x` alone, and only a `Base` says that it exists.
fn x_first(disk: SimDisk, config: LogConfig) -> SimDisk {
    let mut records = Vec::<Record>::new();
    let (mut old, _) = Log::open(disk, config).unwrap();
    old.replay(&mut |_, _, bytes| records.push(wire::decode_all(bytes).unwrap())).unwrap();
    records.retain(|record| !matches!(record, Record::Created(_)));
    let of_x = |record: &Record| matches!(record, Record::Raft { group: X, .. });
    let (first, second): (Vec<_>, Vec<_>) = records.into_iter().partition(of_x);
    let (mut log, recovery) = Log::open(SimDisk::default(), config).unwrap();
    let mut next = recovery.next;
    for records in [first, second] {
        let mut batch = wire::Batch::new(next);
        for record in records {
            batch.push(protocol::Record::group(&record), |out| wire::Wire::encode(&record, out));
        }
        log.append(&batch).unwrap();
        next = log.sync().unwrap();
    }
    log.into_disk()
}

/// A review found that the first version of the repair took this replica for younger than the damage.
#[test]
fn damage_before_the_first_record_that_can_be_read_counts() {
    let mut trio = Trio::with_x("raft N=3", "1,2,3");
    trio.restart_third(Planted::NONE, |disk, _| disk); // Writes that `Base`.
    trio.restart_on(2, third(), |disk, config| rot(x_first(disk, config), config));
    assert_eq!(trio.lost(), [X]);
}

/// No move gives it a new one there. It must not look as if.
#[test]
fn over_quorums_a_damaged_replica_stays_in_sight() {
    let mut trio = Trio::with_x("abd N=2", "1,3");
    trio.restart_third(Planted::NONE, rot);
    trio.move_x("1,2");
    assert!(trio.run(0, 1, &["KEYSPACE SHOW x"]).contains("done"));
    assert_eq!(trio.lost(), [X]);
    assert_eq!(trio.run(0, 1, &["KEYSPACE DROP x"]), "+OK");
    trio.turns(3_000);
    assert_eq!(trio.lost(), []);
}

/// With a record for each of 1,024, the real binary wrote 100 MB and took 500 MB more memory.
#[test]
fn sound_replicas_are_given_up_by_one_record_and_raise_no_alarm() {
    let mut cluster = Cluster::new(3, planted(Planted::NONE));
    cluster.pass(2_000);
    cluster.run(0, "KEYSPACE CREATE x PARTITIONS 32");
    cluster.pass(2_000); // Damage beside the catalog's snapshot would keep the node from starting.
    (0..100).for_each(|key| cluster.run(0, &format!("SET x:{key} rotten")));
    for _ in 0..3 {
        cluster.pass(1_000);
        cluster.run(0, "INCR after");
    }
    [1, 2].into_iter().for_each(|n| cluster.crash(n));
    (0..100).for_each(|_| cluster.rot(2));
    cluster.start(2);
    cluster.pass(5_000);
    assert!(cluster.core(0).catalog().damaged().len() > 25);
    let before = cluster.core(0).logged;
    cluster.run(0, "KEYSPACE DROP x");
    cluster.pass(10_000);
    assert!(cluster.core(0).catalog().get("x").is_none());
    let written = cluster.core(0).logged - before;
    assert!(written < 20_000 + 4 * 4_096, "{written} bytes, with four notes and the catalog");
    let alarm =
        |it: &(usize, Output)| matches!(it, (0, Output::Event(crate::Event::Damaged { .. })));
    assert!(!cluster.told.iter().any(alarm));
}

/// Of the replicas of `x` one is down and one damaged. It is dropped, and node 1 has just heard that it is lost.
fn dropped_and_lost(bug: Planted) -> Cluster {
    let mut cluster = Cluster::new(3, planted(bug));
    for line in ["KEYSPACE CREATE x", "SET x:k rotten", "INCR after", "INCR after", "INCR after"] {
        cluster.pass(2_000);
        cluster.run(0, line);
    }
    [1, 2].into_iter().for_each(|n| cluster.crash(n));
    cluster.rot(2);
    cluster.start(2);
    cluster.pass(5_000);
    cluster.run(0, "KEYSPACE DROP x");
    while cluster.core(0).catalog().partition(X).is_some_and(|it| !it.is_lost()) {
        cluster.pass(1);
        assert!(cluster.now() < 40_000);
    }
    cluster
}

#[test]
fn a_replica_that_was_given_up_does_not_come_back() {
    for bug in [Planted::NONE, Planted::one(Mutant::GiveUpUnwritten)] {
        let mut cluster = dropped_and_lost(bug);
        cluster.crash(0);
        cluster.start(0);
        assert_eq!(cluster.core(0).group(X).is_none(), bug == Planted::NONE);
    }
}

#[test]
fn a_lost_partition_keeps_its_name_for_longer_than_any_lease() {
    for bug in [Planted::NONE, Planted::one(Mutant::CloseLostAtOnce)] {
        let mut cluster = dropped_and_lost(bug);
        let election = cluster.core(0).config.election.1.as_millis() as u64;
        cluster.pass(election * 3 / 2);
        assert_eq!(cluster.core(0).catalog().get("x").is_some(), bug == Planted::NONE);
        cluster.pass(election * 3);
        assert!(cluster.core(0).catalog().get("x").is_none());
    }
}

#[test]
fn who_began_a_drop_that_another_has_ended_asks_no_more() {
    let mut cluster = Cluster::new(3, planted(Planted::NONE));
    cluster.pass(2_000);
    let first = cluster.leaders()[&crate::CATALOG_GROUP];
    let (holder, third) = ((first + 1) % 3, (first + 2) % 3);
    let node = |n: usize| NodeId(n as u64 + 1);
    cluster.run(first, "KEYSPACE CREATE x REPLICATION raft N=1");
    cluster.run(first, &format!("KEYSPACE MOVE x TO {}", node(holder)));
    cluster.pass(3_000);
    cluster.run(first, "SET x:k v");
    cluster.crash(holder);
    cluster.run(first, "KEYSPACE DROP x");
    assert!(cluster.core(first).gateway.ops.values().any(|op| op.group == X && op.sent));
    cluster.sides = vec![[node(first)].into(), [node(holder), node(third)].into()];
    cluster.start(holder);
    cluster.pass(5_000);
    cluster.sides.clear();
    cluster.pass(5_000);
    assert!(cluster.core(first).catalog().is_past(X));
    assert!(cluster.core(first).gateway.ops.values().all(|op| op.group != X));
}
