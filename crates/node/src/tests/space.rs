//! Disks that fill. Each has a capacity, and a test fails as soon as the files of a log are larger.

use super::leaders::Cluster;
use super::*;
use storage::Disk;

const MIB: u64 = 1 << 20;
const RESERVE: u64 = 2 * MIB;
const SHORT: &str = "-OOM disk space is short for keyspace";

struct Filling {
    cluster: Cluster,
    capacity: Vec<u64>,
    /// Whether the files of tables count as well.
    with_tables: bool,
}

impl Filling {
    /// Nodes with disks of so many MiB, and a keyspace `k` on three of them.
    fn new(mebibytes: &[u64], clauses: &str) -> Filling {
        Filling::with(mebibytes, clauses, config)
    }

    fn with(mebibytes: &[u64], clauses: &str, config: impl Fn(u64) -> Config + 'static) -> Filling {
        let count = mebibytes.len() as u64;
        let member = |n: u64| Member { node: NodeId(n), address: address(n) };
        let mut cluster = Cluster::new(count, move |n| Config {
            members: (1..=count).map(member).collect(),
            chunk_bytes: 32 << 10,
            ..config(n)
        });
        cluster.does(format!("KEYSPACE CREATE k {clauses}").trim_end());
        let mut disks = Filling {
            cluster,
            with_tables: false,
            capacity: mebibytes.iter().map(|it| it * MIB).collect(),
        };
        disks.look(600);
        disks
    }

    fn used(&mut self, n: usize) -> u64 {
        let Some((_, log)) = &mut self.cluster.nodes[n] else { return 0 };
        let mut files = log.disk_mut().list().unwrap();
        if self.with_tables {
            files.extend(self.cluster.engines[n].disk().list().unwrap());
        }
        files.iter().map(|(_, len)| len).sum()
    }

    /// What the server does, so many times.
    fn look(&mut self, times: usize) {
        for _ in 0..times {
            for n in 0..self.capacity.len() {
                let free = self.capacity[n].checked_sub(self.used(n)).expect("a disk is full");
                let Some((host, log)) = &mut self.cluster.nodes[n] else { continue };
                host.request(Request::Space(log.ration(free, RESERVE).unwrap())).unwrap();
            }
            self.cluster.pass(5);
        }
    }

    fn says(&mut self, line: &str) -> String {
        self.look(1);
        self.cluster.says_at(0, line)
    }

    /// Whether a value of 16 KiB was written; else it was refused for want of space.
    fn sets(&mut self, key: usize) -> bool {
        let said = self.says(&format!("SET k:{key} {}", "v".repeat(16 << 10)));
        assert!(said == "+OK" || said.starts_with(SHORT), "{said}");
        said == "+OK"
    }

    /// Writes new keys until one is refused even after a rest; how many.
    fn fill(&mut self) -> usize {
        (0..10_000).find(|key| !(0..500).any(|_| self.sets(*key))).expect("no disk holds so many")
    }

    /// Other files take all but so many bytes.
    fn leave(&mut self, n: usize, bytes: u64) {
        let live = self.cluster.nodes[n].as_ref().unwrap().1.live_bytes();
        self.cluster.nodes[n].as_mut().unwrap().1.ration(0, 1 << 40).unwrap();
        self.capacity[n] = self.used(n).max(live + bytes);
    }

    fn partition(&self) -> &crate::Partition {
        &self.cluster.core(0).catalog().get("k").unwrap().partitions[0]
    }

    fn logs(&self) -> Vec<stdx::Position> {
        self.cluster.nodes.iter().flatten().map(|(_, log)| log.next()).collect()
    }
}

#[test]
fn full_disks_refuse_what_adds_and_have_room_again_after_deletions() {
    for clauses in [
        "",
        "PARTITIONS 6",
        "TABLE disk",
        "CONSISTENCY eventual REPLICATION quorum N=3 CONFLICT lww",
        "CONSISTENCY linearizable REPLICATION abd N=3 R=2 W=2",
    ] {
        let mut disks = Filling::new(&[12; 3], clauses);
        let keys = disks.fill();
        assert!((200..260).contains(&keys), "{clauses}: {keys}, of 256 in 2/5 of 10 MiB");
        assert_eq!(disks.says(&format!("GET k:{keys}")), "$-1");
        for n in 0..3 {
            disks.cluster.crash(n);
            disks.cluster.start(n);
        }
        disks.look(600);
        for key in 0..keys / 2 {
            assert_eq!(disks.says(&format!("DEL k:{key}")), ":1", "{clauses}");
        }
        disks.look(600);
        assert!(disks.sets(keys), "{clauses}: {:?}", disks.cluster.core(0).disks);
        assert!(
            (keys / 2..keys).all(|key| disks.says(&format!("GET k:{key}")).starts_with("$16384 v"))
        );
    }
}

/// Left to itself, that log would grow to four times the states.
#[test]
fn a_log_is_cleaned_so_that_writes_go_on_and_then_rests() {
    let mut disks = Filling::new(&[12; 3], "PARTITIONS 2");
    assert!((0..160).all(|key| disks.sets(key)));
    assert!((0..1_200).all(|_| disks.sets(0)));
    disks.look(1_000);
    let before = disks.logs();
    disks.look(500);
    assert_eq!(disks.logs(), before);
}

#[test]
fn a_log_that_stays_longer_than_was_estimated_is_gone_through_once() {
    let mut cluster = Filling::new(&[12; 3], "").cluster;
    let mut clean = || {
        for _ in 0..100 {
            let (host, log) = cluster.nodes[0].as_mut().unwrap();
            let (live, oldest_end) = (100 * MIB, Some(log.next()));
            let space = storage::Space { free: RESERVE, reserve: RESERVE, live, oldest_end };
            host.request(Request::Space(space)).unwrap();
            cluster.pass(20);
        }
        cluster.core(0).groups().map(|(_, group)| group.snapshots).sum::<u64>()
    };
    let once = clean();
    assert!(once > 0 && clean() == once);
}

#[test]
fn a_minority_without_room_stops_no_write_and_a_majority_does_at_every_node() {
    let mut disks = Filling::new(&[100; 4], "REPLICATION raft N=3");
    let members = &disks.cluster.core(0).catalog().get("k").unwrap().partitions[0].members;
    let members: Vec<usize> = members.iter().map(|(_, node)| node.0 as usize - 1).collect();
    for (short, answer) in [(members[0], "+OK"), (members[1], SHORT)] {
        disks.leave(short, RESERVE);
        disks.look(2);
        (0..4).for_each(|n| assert!(disks.cluster.says_at(n, "SET k:a 1").starts_with(answer)));
    }
    assert_eq!(disks.says("NODE LIST").matches("disk short").count(), 2);
    disks.capacity[members[1]] = 100 * MIB;
    assert!(disks.sets(0));
    // The one that is short is needed now.
    disks.cluster.crash(members[2]);
    disks.look(4_000);
    assert!(disks.cluster.says_at(members[1], "SET k:a 1").starts_with(SHORT));
}

#[test]
fn only_what_adds_is_refused_of_a_pipeline_and_all_of_a_transaction() {
    let mut disks = Filling::new(&[100; 3], "");
    assert_eq!(disks.says("MSET a 1 b 2"), "+OK");
    (0..3).for_each(|n| disks.leave(n, RESERVE));
    disks.look(2);
    let asked = [
        ("STRLEN a", ":1"),
        ("SET a 22", SHORT),
        ("STRLEN a", ":1"),
        ("DEL a", ":1"),
        ("EVAL return(1) 1 a", SHORT),
        ("EVAL_RO return(1) 1 a", ":1"),
        ("MULTI", "+OK"),
        ("DEL b", "+QUEUED"),
        ("INCR a", "+QUEUED"),
        ("EXEC", "-EXECABORT Transaction discarded because of: OOM disk space"),
        ("EXISTS b", ":1"),
    ];
    disks.cluster.heard[0].clear();
    disks.cluster.ask_all(0, &asked.map(|it| it.0));
    disks.look(100);
    let heard: Vec<&str> = disks.cluster.heard[0].lines().collect();
    assert_eq!(heard.len(), asked.len());
    assert!(heard.iter().zip(asked).all(|(said, it)| said.starts_with(it.1)), "{heard:?}");
}

#[test]
fn where_no_snapshot_fits_none_is_begun_and_a_flush_makes_room() {
    let mut disks = Filling::new(&[100; 3], "");
    assert!((0..350).all(|key| disks.sets(key % 200)));
    disks.look(600);
    (0..3).for_each(|n| disks.leave(n, RESERVE / 3));
    disks.look(600);
    for line in ["DEL k:0", "SET k:0 x"] {
        assert!(disks.says(line).ends_with("flush or drop a keyspace, or add space"), "{line}");
    }
    assert_eq!(disks.says("STRLEN k:0"), ":16384");
    assert_eq!(disks.says("FLUSHALL"), "+OK");
    disks.look(600);
    assert!(disks.sets(0));
}

#[test]
fn a_snapshot_that_fits_no_more_is_given_up_and_written_when_it_does() {
    let mut disks = Filling::new(&[100; 3], "");
    assert!((0..300).all(|key| disks.sets(key)));
    disks.look(600);
    let id = disks.partition().group;
    assert!((0..1_000).any(|_| disks.sets(0) && disks.cluster.core(0).groups[&id].is_writing()));
    let before = disks.cluster.core(0).groups[&id].snapshots;
    disks.leave(0, RESERVE / 2);
    disks.look(600);
    assert_eq!(disks.cluster.core(0).groups[&id].snapshots, before);
    disks.capacity[0] = 100 * MIB;
    disks.look(600);
    assert_eq!(disks.cluster.core(0).groups[&id].snapshots, before + 1);
    disks.cluster.crash(0);
    disks.cluster.start(0);
    disks.look(600);
    assert_eq!(disks.cluster.core(0).groups[&id].machine.keys().unwrap().db.len(), 300);
}

#[test]
fn a_follower_without_room_takes_a_snapshot_only_when_it_has_some() {
    let mut disks = Filling::new(&[100; 3], "");
    disks.leave(2, RESERVE);
    disks.cluster.crash(2);
    assert!((0..900).all(|key| disks.sets(key % 300)));
    disks.cluster.start(2);
    disks.look(2_000);
    disks.capacity[2] = 100 * MIB;
    disks.look(2_000);
    let mut held = disks.cluster.core(2).groups().filter_map(|(_, group)| group.machine.keys());
    assert!(held.any(|keys| keys.db.len() == 300));
}

#[test]
fn a_shortage_that_nobody_repeats_is_forgotten() {
    let mut disks = Filling::new(&[100; 3], "");
    (1..3).for_each(|n| disks.leave(n, RESERVE));
    assert!(!disks.sets(0));
    disks.cluster.pass(7_000);
    assert_eq!(disks.cluster.says_at(0, "SET k:a 1"), "+OK");
}

#[test]
fn a_move_to_a_disk_that_is_too_small_is_refused_and_a_planned_one_waits() {
    for clauses in
        ["REPLICATION raft N=3", "CONSISTENCY eventual REPLICATION quorum N=3 CONFLICT lww"]
    {
        let mut disks = Filling::new(&[100; 4], clauses);
        let held = disks.partition().clone();
        let small = (1..=4).find(|n| held.replica_on(NodeId(*n)).is_none()).unwrap();
        let others: Vec<u64> = (1..=4).filter(|n| *n != small).collect();
        assert!((0..200).all(|key| disks.sets(key)));
        disks.capacity[small as usize - 1] = 8 * MIB;
        disks.look(600);
        let said = disks.says(&format!("KEYSPACE MOVE k TO {},{},{small}", others[0], others[1]));
        assert!(
            said.ends_with("has room for 2 MiB more of data, and keyspace k takes 4: add space"),
            "{said}"
        );
        assert_eq!(disks.says(&format!("NODE DECOMMISSION {}", others[2])), "+OK");
        disks.look(2_000);
        assert_eq!(disks.partition().members, held.members);
        disks.capacity[small as usize - 1] = 12 * MIB;
        assert!((0..2_000).any(|_| {
            disks.look(1);
            disks.partition().replica_on(NodeId(small)).is_some()
        }));
    }
}

#[test]
fn a_node_that_is_short_alone_falls_behind_rather_than_give_up_its_snapshot() {
    for leader in [1, 2] {
        let mut disks = Filling::new(&[100; 3], "");
        disks.cluster.does(&format!("KEYSPACE LEADER k TO {leader}"));
        assert!((0..300).all(|key| disks.sets(key)));
        disks.look(600);
        let id = disks.partition().group;
        assert!(
            (0..1_000).any(|_| disks.sets(0) && disks.cluster.core(1).groups[&id].is_writing())
        );
        let before = disks.cluster.core(1).groups[&id].snapshots;
        disks.cluster.delays[1] = 10;
        disks.leave(1, 300 * (16 << 10) + RESERVE / 2);
        assert!((0..400).all(|key| disks.sets(key % 300)));
        assert_ne!(disks.cluster.leaders()[&id], 1);
        assert!(disks.cluster.core(1).groups[&id].snapshots > before);
        // As much as such a state wants.
        disks.capacity[1] = 14 * MIB;
        disks.look(2_000);
        let applied = |n| disks.cluster.core(n).groups[&id].machine.applied();
        assert_eq!(applied(1), applied(0));
    }
}

#[test]
fn a_follower_that_takes_no_snapshot_does_not_keep_its_leader_from_cleaning() {
    let mut disks = Filling::new(&[12; 3], "");
    disks.leave(2, RESERVE / 2 - 1);
    disks.cluster.crash(2);
    assert!((0..600).all(|key| disks.sets(key % 160)));
    disks.cluster.start(2);
    disks.look(1_000);
    assert!((0..1_200).all(|_| disks.sets(0)));
}

/// The third has an old `k` of 2.5 MiB, and takes ten seconds to get the new one from the first.
fn amid_transfer(mebibytes: &[u64], clauses: &str, planted: Planted) -> Filling {
    let mut tables = config(1).tables;
    tables.cache = MIB / 4;
    let slow = move |n| Config { planted, tables, transfer_rate: MIB / 4, ..config(n) };
    let mut disks = Filling::with(mebibytes, clauses, slow);
    disks.cluster.does("KEYSPACE LEADER k TO 1");
    assert!((0..160).all(|key| disks.sets(key)));
    disks.cluster.crash(2);
    assert!((0..900).all(|key| disks.sets(key % 160))); // More than a spool keeps.
    disks.cluster.start(2);
    disks.has_staged(MIB * 3 / 4);
    disks
}

impl Filling {
    /// Until the third has so many bytes of a snapshot of `k`.
    fn has_staged(&mut self, bytes: u64) {
        let id = self.partition().group;
        let has = (0..4_000).any(|_| {
            self.look(1);
            self.cluster.core(2).groups[&id].staging.as_ref().is_some_and(|it| it.bytes >= bytes)
        });
        assert!(has, "no snapshot comes");
    }

    /// A snapshot of `k` just fits.
    fn squeeze(&mut self, n: usize) {
        self.leave(n, 0);
        self.capacity[n] += 3 * MIB + MIB / 4;
    }

    /// The third gets all of `k`; how many copies were given up until then.
    fn catches_up(&mut self) -> usize {
        self.look(6_000);
        let applied = |n| self.cluster.core(n).groups[&self.partition().group].machine.applied();
        assert_eq!(applied(2), applied(0), "it stays behind: {:?}", self.cluster.core(2).disks);
        let told = self.cluster.told.iter();
        told.filter(|it| matches!(it.1, Output::Event(crate::Event::CopyEnded { .. }))).count()
    }
}

fn writes_beside_a_transfer(mebibytes: &[u64], clauses: &str, planted: Planted) {
    let mut disks = amid_transfer(mebibytes, clauses, planted);
    for _ in 0..1_000 {
        assert_eq!(disks.says(&format!("SET hot {}", "v".repeat(32 << 10))), "+OK");
    }
    assert!(disks.catches_up() > 0);
}

#[test]
fn a_transfer_is_given_up_before_what_others_write_meanwhile_fills_a_disk() {
    for clauses in ["", "TABLE disk"] {
        writes_beside_a_transfer(&[100, 100, 14], clauses, Planted::NONE);
        writes_beside_a_transfer(&[14, 100, 100], clauses, Planted::NONE);
    }
}

#[test]
#[should_panic(expected = "a disk is full")]
fn a_transfer_that_is_never_given_up_fills_a_disk() {
    writes_beside_a_transfer(&[100, 100, 14], "", Planted::one(stdx::Mutant::CopyPinsLog));
}

#[test]
fn a_transfer_between_disks_that_are_just_large_enough_gets_to_its_end() {
    assert_eq!(amid_transfer(&[12, 12, 9], "", Planted::NONE).catches_up(), 0);
}

#[test]
fn a_transfer_whose_rest_fits_is_not_given_up() {
    let mut disks = amid_transfer(&[100; 3], "", Planted::NONE);
    (0..80).for_each(|_| _ = disks.says(&format!("SET hot {}", "v".repeat(32 << 10))));
    disks.has_staged(2 * MIB + MIB / 4);
    disks.squeeze(2);
    assert_eq!(disks.catches_up(), 0);
}

#[test]
fn a_transfer_from_a_full_disk_is_not_given_up_where_that_frees_nothing() {
    let mut disks = amid_transfer(&[100; 3], "", Planted::NONE);
    for _ in 0..8 {
        (0..2).for_each(|n| disks.squeeze(n));
        disks.look(400);
    }
    assert!(disks.catches_up() <= 2, "once by each that may lead");
}

#[test]
fn a_leader_does_not_send_the_rest_of_a_snapshot_that_its_follower_has_given_up() {
    let mut disks = amid_transfer(&[100, 100, 14], "", Planted::NONE);
    let id = disks.partition().group;
    while disks.cluster.core(2).groups[&id].staging.is_some() {
        disks.says(&format!("SET hot {}", "v".repeat(32 << 10)));
    }
    let given_up = disks.cluster.now();
    disks.has_staged(1);
    assert!(disks.cluster.now() - given_up < 2_000, "the rest takes five simulated seconds");
}

#[test]
fn a_spool_for_the_dead_goes_so_that_writes_go_on() {
    let roomy = |n| Config { snapshot_bytes: 8 * MIB, ..config(n) };
    let mut disks = Filling::with(&[24; 3], "TABLE disk", roomy);
    disks.with_tables = true;
    disks.cluster.crash(2);
    disks.look(2_000);
    let refused = (0..2_000).filter(|key| !disks.sets(key % 10)).count();
    let told = |it: &(usize, Output)| matches!(it.1, Output::Event(crate::Event::Unspooled { .. }));
    // Entries come to a spool in bursts, here of more than the reserve.
    assert!(refused < 5 && disks.cluster.told.iter().any(told), "{refused}");
    disks.cluster.start(2);
    disks.catches_up();
}

#[test]
fn a_table_that_fills_the_disk_of_its_receiver_is_removed_and_waits_until_it_fits() {
    let mut disks = amid_transfer(&[100; 3], "TABLE disk", Planted::NONE);
    disks.with_tables = true;
    disks.leave(2, 0);
    disks.capacity[2] += 3 * MIB;
    disks.look(8_000);
    assert!(disks.cluster.core(2).groups[&disks.partition().group].staging.is_none());
    disks.cluster.does("FLUSHALL");
    assert_eq!(disks.catches_up(), 1);
}

#[test]
fn what_was_flushed_is_not_sent_to_its_end() {
    let mut disks = amid_transfer(&[100; 3], "TABLE disk", Planted::NONE);
    disks.cluster.does("FLUSHALL");
    disks.look(600);
    let applied = |n| disks.cluster.core(n).groups[&disks.partition().group].machine.applied();
    assert_eq!(applied(2), applied(0), "the rest would have taken 7 s");
}

#[test]
fn a_table_on_its_way_counts_with_the_files_that_it_will_have() {
    let slow = |n| Config { transfer_rate: MIB / 4, ..config(n) };
    let mut disks = Filling::with(&[100; 4], "TABLE disk", slow);
    disks.cluster.does("KEYSPACE CREATE l TABLE disk");
    for name in ["k", "l"] {
        disks.says(&format!("KEYSPACE MOVE {name} TO 1,2,3"));
        disks.look(1_000);
        (0..128)
            .for_each(|key| _ = disks.says(&format!("SET {name}:{key} {}", "v".repeat(16 << 10))));
    }
    disks.capacity[3] = 18 * MIB; // For 6.4 MiB of states; each takes 3.6.
    disks.look(1_000);
    assert_eq!(disks.says("KEYSPACE MOVE k TO 1,2,4"), "+OK");
    let said = disks.says("KEYSPACE MOVE l TO 1,2,4");
    assert!(said.contains("has room for 2 MiB more"), "{said}");
}

#[test]
fn amid_a_move_only_those_who_vote_count_for_a_majority_with_room() {
    for (short, is_taken) in [(2, false), (1, true)] {
        let mut disks = Filling::new(&[100; 5], "REPLICATION raft N=3");
        disks.says("KEYSPACE MOVE k TO 1,2,3");
        disks.look(600);
        (0..short).for_each(|n| disks.leave(n, RESERVE));
        disks.look(200);
        assert_eq!(disks.sets(0), is_taken);
        // Newcomers have room, but no vote.
        disks.cluster.delays[3..].fill(60_000);
        let to = if is_taken { "2,3,4" } else { "3,4,5" };
        assert_eq!(disks.says(&format!("KEYSPACE MOVE k TO {to}")), "+OK");
        if is_taken {
            disks.cluster.crash(3);
        }
        disks.look(2_000);
        assert!(disks.partition().move_underway().is_some());
        assert_eq!(disks.sets(0), is_taken, "{short} short");
    }
}
