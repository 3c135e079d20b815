//! Partitions that are split, joined and given names, while they are served.

use super::placement::cluster;
use super::{Trio, config};
use crate::{Body, CATALOG_GROUP, Config, Item, Machine, Operation, Proposal};
use alloc::collections::{BTreeMap, BTreeSet};
use stdx::NodeId;
use stdx::{Edition, Mutant, Planted, WallClock};
use wire::resp::Reply;

impl Trio {
    /// Waits until no keys are being handed over, all nodes know, and followers have applied what that took.
    pub(super) fn resharded(&mut self) {
        for _ in 0..20_000 {
            self.turn();
            let catalogs = self.nodes.iter().map(|(host, _)| host.core().group(CATALOG_GROUP));
            let mut catalogs = catalogs.map(|group| &group.expect("everybody holds it").machine);
            let rests = |machine: &Machine| {
                machine.as_catalog().is_some_and(|catalog| catalog.reshards().next().is_none())
            };
            if catalogs.all(rests) && self.replicas_are_level() {
                return;
            }
        }
        panic!("still on its way: {}", self.run(0, 1, &["KEYSPACE SHOW orders"]));
    }

    fn replicas_are_level(&self) -> bool {
        let all = || self.nodes.iter().flat_map(|(host, _)| host.core().groups());
        let applied: BTreeMap<_, _> = all().map(|(id, it)| (id, it.machine.applied())).collect();
        all().all(|(id, it)| applied[&id] == it.machine.applied())
    }

    /// A keyspace in one range, with so many keys.
    fn filled(mut self, keys: u32) -> Trio {
        assert_eq!(self.run(0, 1, &["KEYSPACE CREATE orders PARTITION BY range"]), "+OK");
        for key in 0..keys {
            let set = format!("SET orders:{key:03} {key}");
            assert_eq!(self.run((key % 3) as usize, 1, &[&set]), "+OK");
        }
        self
    }

    /// How many keys each partition of `orders` has, by its name.
    pub(super) fn shares(&self) -> Vec<(String, usize)> {
        let core = self.nodes[0].0.core();
        let keyspace = core.catalog().get("orders").expect("declared");
        let keys = |group| core.group(group).and_then(|group| group.machine.keys());
        let share = |it: &crate::Partition| {
            (it.name.clone(), keys(it.group).map_or(0, |keys| keys.db.len()))
        };
        keyspace.partitions.iter().map(share).collect()
    }

    pub(super) fn shares_are(&self, expected: &[(&str, usize)]) {
        let expected: Vec<(String, usize)> =
            expected.iter().map(|(name, keys)| ((*name).into(), *keys)).collect();
        assert_eq!(self.shares(), expected);
    }
}

/// Errors, metrics and `atoll top` call a partition what the catalog calls it now.
#[test]
fn the_first_part_has_a_name_of_its_own() {
    let mut trio = Trio::new().filled(4);
    assert_eq!(trio.run(1, 1, &["KEYSPACE SPLIT orders AT 002"]), "+OK");
    trio.resharded();
    for (host, _) in &trio.nodes {
        let core = host.core();
        for (_, partition) in core.catalog().partitions() {
            let group = core.group(partition.group).expect("everybody holds all");
            assert_eq!(group.info.keyspace.name, partition.name);
        }
    }
}

#[test]
fn ranges_are_split_and_merged_while_they_are_served() {
    let mut trio = Trio::new().filled(60);
    assert_eq!(trio.run(1, 1, &["KEYSPACE SPLIT orders AT 020"]), "+OK");
    assert_eq!(
        trio.run(0, 1, &["INCR orders:020", "INCR orders:019", "INCR orders:059"]),
        ":21 :20 :60"
    );
    trio.resharded();
    trio.shares_are(&[("orders/0", 20), ("orders/1", 40)]);
    assert_eq!(trio.run(2, 1, &["KEYSPACE SPLIT orders AT 010"]), "+OK");
    trio.resharded();
    // The new one has its place in the order, and a number of its own; the others keep theirs.
    trio.shares_are(&[("orders/0", 10), ("orders/2", 10), ("orders/1", 40)]);
    let shown = trio.run(1, 1, &["KEYSPACE SHOW orders"]);
    assert!(shown.contains("PARTITIONS 3 PARTITION BY range AT 010,020"), "{shown}");
    assert_eq!(trio.run(1, 1, &["MGET orders:000 orders:015 orders:059"]), "*3 $1 0 $2 15 $2 60");
    assert_eq!(trio.run(1, 1, &["KEYSPACE MERGE orders AT 020"]), "+OK");
    assert_eq!(trio.run(0, 1, &["INCR orders:020", "GET orders:015"]), ":22 $2 15");
    trio.resharded();
    trio.shares_are(&[("orders/0", 10), ("orders/2", 50)]);
    assert_eq!(trio.run(1, 1, &["KEYSPACE MERGE orders AT 010"]), "+OK");
    trio.resharded();
    trio.shares_are(&[("orders", 60)]);
    trio.turns(2_000);
    assert!((0..3).all(|n| trio.nodes[n].0.core().groups().count() == 3), "a group is left over");
    for n in 0..3 {
        assert_eq!(trio.run(n, 1, &["SELECT orders", "DBSIZE"]), "+OK :60");
        assert_eq!(trio.run(n, 1, &["MGET orders:000 orders:020"]), "*2 $1 0 $2 22");
    }
}

/// Nobody waits for the copies, so they go as slowly as snapshots do, and all nodes can say how far they are.
#[test]
fn keys_leave_no_faster_than_snapshots() {
    let slow = |n| Config { transfer_rate: 1_000, chunk_bytes: 500, ..config(n) };
    let mut trio = Trio::with(256 << 10, slow).filled(10);
    for key in 10..60 {
        let set = format!("SET orders:{key:03} {}", "v".repeat(300));
        assert_eq!(trio.run(key % 3, 1, &[&set]), "+OK");
    }
    let begun = trio.now;
    assert_eq!(trio.run(1, 1, &["KEYSPACE SPLIT orders AT 020"]), "+OK");
    trio.turns(6_000);
    let shown = trio.run(2, 1, &["KEYSPACE SHOW orders"]);
    assert!(shown.contains("being copied, ") && shown.contains(" KiB sent, about "), "{shown}");
    let asked = trio.now;
    assert_eq!(trio.run(0, 1, &["SET orders:020 1"]), "+OK");
    assert!(trio.now - asked < 100_000_000, "a client has waited for the copy");
    trio.resharded();
    trio.shares_are(&[("orders/0", 20), ("orders/1", 40)]);
    let lasted = (trio.now - begun) / 1_000_000_000;
    assert!((10..20).contains(&lasted), "12 KB took {lasted} s");
}

/// A keyspace that nobody thought of cutting when it was declared has one partition: that is one range.
#[test]
fn default_is_split_too() {
    let mut trio = Trio::new();
    assert_eq!(trio.run(0, 1, &["MSET a 1 b 2 x:1 3 y 4"]), "+OK");
    assert_eq!(trio.run(0, 1, &["KEYSPACE SPLIT default AT b"]), "+OK");
    // Declared meanwhile: its keys are counted where they are then.
    let refused = trio.run(1, 1, &["KEYSPACE CREATE x"]);
    assert!(refused.contains("1 keys of keyspace default"), "{refused}");
    trio.resharded();
    assert_eq!(trio.run(2, 1, &["MGET a b x:1 y", "DBSIZE"]), "*4 $1 1 $1 2 $1 3 $1 4 :4");
    assert!(trio.run(1, 1, &["MSET a 1 b 2"]).contains("CROSSSLOT"));
    assert_eq!(trio.run(2, 1, &["DEL x:1", "KEYSPACE CREATE x", "SET x:1 5"]), ":1 +OK +OK");
    assert_eq!(trio.run(0, 1, &["GET x:1", "DBSIZE"]), "$1 5 :3");
}

#[test]
fn a_name_of_a_directory_goes_elsewhere() {
    let mut trio = Trio::new();
    let create = "KEYSPACE CREATE orders PARTITIONS 3 PARTITION BY directory AT alice=0";
    assert_eq!(trio.run(0, 1, &[create]), "+OK");
    let keys = ["alice:a", "alice:b", "alice", "alicia", "bob:a"];
    for key in keys {
        assert_eq!(trio.run(1, 1, &[&format!("SET orders:{key} {key}")]), "+OK");
    }
    assert_eq!(trio.run(1, 1, &["KEYSPACE PLACE orders alice=2"]), "+OK");
    assert_eq!(trio.run(1, 1, &["APPEND orders:alice:a !"]), ":8");
    trio.resharded();
    let shown = trio.run(0, 1, &["KEYSPACE SHOW orders"]);
    assert!(shown.contains("directory AT alice=2"), "{shown}");
    let again = trio.run(0, 1, &["KEYSPACE PLACE orders alice=2"]);
    assert!(again.contains("`alice` is in orders/2 already"), "{again}");
    let said = trio.run(2, 1, &["MGET orders:alice:a orders:alice:b orders:alice orders:bob:a"]);
    assert_eq!(said, "*4 $8 alice:a! $7 alice:b $5 alice $5 bob:a");
    assert_eq!(trio.run(2, 1, &["SELECT orders", "DBSIZE"]), "+OK :5");
}

#[test]
fn what_cannot_be_cut_is_refused_by_name() {
    let mut trio = Trio::new().filled(3);
    let create = "KEYSPACE CREATE hashed PARTITIONS 2";
    let registers = "KEYSPACE CREATE lock REPLICATION abd";
    assert_eq!(trio.run(0, 1, &[create, registers]), "+OK +OK");
    for (line, expected) in [
        ("KEYSPACE SPLIT nowhere AT m", "no such keyspace: nowhere"),
        ("KEYSPACE SPLIT hashed AT m", "keyspace hashed is cut by hash or by name"),
        ("KEYSPACE ALTER lock ZONE eu", "not-built"),
        ("KEYSPACE MERGE orders AT m", "no partition of keyspace orders begins at `m`"),
        ("KEYSPACE SPLIT orders AT a,b", "`a,b` cannot stand after AT in a contract"),
        ("KEYSPACE SPLIT orders AT reads", "`reads` cannot stand after AT in a contract"),
        ("KEYSPACE PLACE orders a=1", "keyspace orders is no directory"),
        ("KEYSPACE SPLIT orders CANCEL", "no keys of keyspace orders are being handed over"),
        ("KEYSPACE SPLIT orders ON m", "usage: KEYSPACE SPLIT name AT key"),
    ] {
        let said = trio.run(0, 1, &[line]);
        assert!(said.starts_with("-ERR ") && said.contains(expected), "{line}: {said}");
    }
    assert_eq!(trio.run(0, 1, &["KEYSPACE SPLIT orders AT 001"]), "+OK");
    for line in
        ["KEYSPACE SPLIT orders AT 002", "KEYSPACE DROP orders", "KEYSPACE MOVE orders TO 1"]
    {
        let said = trio.run(0, 1, &[line]);
        assert!(said.contains("being handed over"), "{line}: {said}");
    }
    trio.resharded();
    let again = trio.run(0, 1, &["KEYSPACE SPLIT orders AT 001"]);
    assert!(again.contains("a partition of keyspace orders begins at `001`"), "{again}");
}

/// Redis' guarantee, whatever is cut and joined between two steps.
#[test]
fn a_scan_meets_what_is_there_while_partitions_come_and_go() {
    let mut trio = Trio::new().filled(200);
    (0..3).for_each(|n| assert_eq!(trio.run(n, 1, &["SELECT orders"]), "+OK"));
    let cuts = [
        "SPLIT orders AT 100",
        "SPLIT orders AT 050",
        "MERGE orders AT 100",
        "MERGE orders AT 050",
    ];
    let (mut cursor, mut met, mut steps) = (String::from("0"), BTreeSet::new(), 0);
    loop {
        let (next, keys) = trio.scan(steps % 3, &cursor, 5);
        met.extend(keys);
        let cut = format!("KEYSPACE {}", cuts[steps % 4]);
        assert_eq!(trio.run(steps % 3, 1, &[&cut]), "+OK", "{cut}");
        trio.resharded();
        steps += 1;
        if next == "0" {
            break;
        }
        assert_ne!(next, cursor, "it stands still");
        cursor = next;
    }
    assert!((0..200).all(|key| met.contains(&format!("orders:{key:03}"))), "{} of 200", met.len());
    assert!(steps > 8, "{steps} steps");
}

/// What is under way when nodes stop goes on when they are back; it is in the catalog's snapshot and log.
#[test]
fn a_split_outlives_its_nodes() {
    let small = |n| Config { snapshot_bytes: 2_000, ..config(n) };
    for turns in [0, 1, 2, 3, 5, 8, 12, 17, 25, 40, 60] {
        let mut trio = Trio::with(64 << 10, small).filled(40);
        assert_eq!(trio.run(1, 1, &["KEYSPACE SPLIT orders AT 020"]), "+OK");
        trio.turns(turns);
        for n in 0..3 {
            trio.start_again(n, small(n as u64 + 1));
            // It knows an older catalog at first.
            assert_eq!(trio.run(n, 1, &["GET orders:007"]), "$1 7", "after {turns} turns");
        }
        trio.resharded();
        trio.shares_are(&[("orders/0", 20), ("orders/1", 20)]);
        assert_eq!(trio.run(2, 1, &["INCR orders:019", "INCR orders:020"]), ":20 :21");
    }
}

#[test]
fn who_asks_before_is_told_what_would_go() {
    let mut trio = Trio::new().filled(60);
    let said = trio.run(1, 1, &["KEYSPACE SPLIT orders AT 015 DRYRUN"]);
    for row in ["partition $6 orders", "keys :60", "middle $2 03", "keys that would go :45"] {
        assert!(said.contains(row), "{row}: {said}");
    }
    let said = trio.run(1, 1, &["KEYSPACE MERGE orders AT 015 DRYRUN"]);
    assert!(said.contains("no partition of keyspace orders begins at `015`"), "{said}");
    trio.shares_are(&[("orders", 60)]);
}

/// Too large, it is split in the middle; what is left of two neighbours becomes one again.
#[test]
fn ranges_follow_their_size() {
    let sizes = crate::Sizes { split_bytes: 4_000, split_rate: 0, merge_bytes: 1_000 };
    let mut trio = Trio::with(256 << 10, |n| Config { sizes, ..config(n) }).filled(80);
    for turns in 0.. {
        trio.turns(200);
        if trio.shares().len() > 1 {
            break;
        }
        assert!(turns < 100, "it is not split: {:?}", trio.shares());
    }
    trio.resharded();
    assert_eq!(trio.shares().iter().map(|(_, keys)| keys).sum::<usize>(), 80);
    let shown = trio.run(0, 1, &["KEYSPACE SHOW orders"]);
    assert!(shown.contains("AT 0"), "{shown}");
    for key in 0..78 {
        assert_eq!(trio.run(0, 1, &[&format!("DEL orders:{key:03}")]), ":1");
    }
    for turns in 0.. {
        trio.turns(200);
        if trio.shares().len() == 1 {
            break;
        }
        assert!(turns < 100, "they are not joined: {:?}", trio.shares());
    }
    assert_eq!(trio.run(1, 1, &["MGET orders:077 orders:078 orders:079"]), "*3 $-1 $2 78 $2 79");
}

#[test]
fn a_range_without_a_majority_keeps_no_other_from_being_split() {
    let sizes = crate::Sizes { split_bytes: 4_000, ..Default::default() };
    let mut trio = Trio::with(256 << 10, |n| Config { sizes, ..config(n) });
    assert_eq!(trio.run(0, 1, &["KEYSPACE CREATE lost PARTITION BY range"]), "+OK");
    let mut trio = trio.filled(10);
    trio.loses = |it| matches!(it, crate::Content::Raft { group: 2, .. });
    assert_eq!(trio.run(0, 1, &["SETRANGE orders:001 3500 v"]), ":3501");
    trio.turns(15_000);
    assert!(trio.shares().len() > 1);
    let open = trio.nodes.iter().map(|(host, _)| host.core().gateway.ops.len());
    assert!(open.sum::<usize>() <= 2, "questions pile up");
}

/// What `k` holds after a piece of a slice has come once more, when the group had served its keys for a while: a leader
/// of the catalog that was cut off may have sent it long ago.
fn after_a_late_piece(planted: Planted) -> String {
    let mut machine = Machine::keyspace(data::Db::default(), planted);
    let set = |value: &str| {
        let args = ["SET", "k", value].into_iter().map(str::as_bytes).collect();
        Operation::Batch(vec![Item::Command(args)])
    };
    let mut old = data::Db::default();
    let args = ["SET", "k", "old"].into_iter().map(str::as_bytes).collect();
    data::execute(&mut old, data::Context { index: 1, ..Default::default() }, &args);
    let (chunk, _) = old.slice(0, 1000, &|_| true).expect("in memory");
    let piece = || {
        let (time, chunk) = (WallClock(0), chunk.clone().into());
        Operation::TakeIn { epoch: 5, time, chunk }
    };
    let close = Operation::Fence { name: String::new(), epoch: 5 };
    let all = [close, piece(), Operation::Settle { epoch: 5 }, set("new"), piece()];
    for (index, operation) in (1..).zip(all) {
        let body = Body { session: None, epoch: 9, operation };
        machine.apply(
            index,
            &Proposal {
                stamp: WallClock(index),
                seed: 1,
                limit: 1000,
                edition: Edition::NEWEST,
                body,
            },
        );
    }
    let args = ["GET", "k"].into_iter().map(str::as_bytes).collect();
    let db = &machine.keys().expect("a keyspace").db;
    format!("{:?}", data::read(db, data::Context::default(), &args).expect("nothing is due"))
}

#[test]
fn a_piece_that_comes_late_changes_nothing() {
    let value = |text: &str| format!("{:?}", Reply::bulk(text));
    assert_eq!(after_a_late_piece(Planted::NONE), value("new"));
    assert_eq!(after_a_late_piece(Planted::one(Mutant::TakeLate)), value("old"));
}

/// It was read while the keyspace's time was a year ahead, which `REWIND` has mended since.
#[test]
fn a_piece_that_comes_late_does_not_bring_its_time() {
    let (time, chunk) = (WallClock(1 << 45), stdx::Bytes::default());
    let take_in = Operation::TakeIn { epoch: 5, time, chunk: chunk.clone() };
    for piece in [take_in, Operation::Renew { epoch: 5, time, chunk, gone: Vec::new() }] {
        let has_leapt = |edition, settled| {
            let mut machine = Machine::keyspace(data::Db::default(), Planted::NONE);
            let close = Operation::Fence { name: String::new(), epoch: 5 };
            let all = [close, Operation::Settle { epoch: settled }, piece.clone()];
            for (index, operation) in (1..).zip(all) {
                let (stamp, body) = (WallClock(index), Body { session: None, epoch: 9, operation });
                machine.apply(index, &Proposal { stamp, seed: 1, limit: 1000, edition, body });
            }
            machine.time() == time
        };
        assert!(has_leapt(Edition::NEWEST, 4), "in time");
        assert!(!has_leapt(Edition::NEWEST, 5));
        assert!(has_leapt(Edition::Sixteenth, 5), "logs are replayed as they were applied");
    }
}

#[test]
fn a_leader_whose_catalog_halts_leaves_the_split_to_the_next() {
    let slow = |n| Config { transfer_rate: 1_000, misses: (0, 1), ..config(n) };
    let mut trio = Trio::with(256 << 10, slow).filled(200);
    trio.turns(2_000);
    let leader = trio.leader(CATALOG_GROUP);
    let other = (leader + 1) % 3;
    assert_eq!(trio.run(other, 1, &["KEYSPACE SPLIT orders AT 020"]), "+OK");
    trio.turns(100);
    let now = stdx::Now { mono: stdx::Instant(trio.now), ..Default::default() };
    trio.tamper(leader, |core| {
        assert!(core.catalog().reshards().any(|(_, way)| way.stage == crate::Handover::Ahead));
        let mut out = protocol::Effects::new(stdx::Position(0));
        core.serve_no_more(now, CATALOG_GROUP, "planted".into(), &mut out);
    });
    assert!((0..900).any(|_| {
        trio.turns(100);
        trio.nodes[other].0.core().catalog().reshards().next().is_none()
    }));
    assert_eq!(trio.run(other, 1, &["INCR orders:019", "INCR orders:020"]), ":20 :21");
}

#[test]
fn a_catalog_that_cannot_commit_is_asked_for_one_split() {
    let sizes = crate::Sizes { split_bytes: 2_000, ..Default::default() };
    let mut trio =
        Trio::with(256 << 10, |n| Config { sizes, misses: (0, 1), ..config(n) }).filled(10);
    trio.turns(2_000);
    trio.loses = |it| {
        let crate::Content::Raft { group: CATALOG_GROUP, message, .. } = it else { return false };
        matches!(message, raft::Message::Append { entries, .. } if !entries.is_empty())
    };
    assert_eq!(trio.run(0, 1, &["SETRANGE orders:001 3500 v"]), ":3501");
    trio.turns(15_000);
    let open = trio.nodes.iter().map(|(host, _)| host.core().gateway.ops.len()).sum::<usize>();
    assert!((1..=3).contains(&open), "{open} requests");
}

#[test]
fn a_split_is_given_up() {
    let mut trio = Trio::new().filled(40);
    let both = ["KEYSPACE SPLIT orders AT 020", "KEYSPACE SPLIT orders CANCEL"];
    let said = trio.run(1, 1, &both);
    trio.resharded();
    if said == "+OK +OK" {
        trio.shares_are(&[("orders", 40)]);
    }
    assert_eq!(trio.run(2, 1, &["INCR orders:019", "INCR orders:020"]), ":20 :21");
}

#[test]
fn ranges_are_split_however_many_there_are() {
    for level in [8, 9] {
        let mut trio = Trio::with(256 << 10, |n| Config { level, ..config(n) });
        trio.turns(2_000);
        assert_eq!(trio.run(0, 1, &["KEYSPACE CREATE r PARTITIONS 32 PARTITION BY range"]), "+OK");
        let said = trio.run(0, 1, &["SET r:user:9 1", "KEYSPACE SPLIT r AT user:5"]);
        if level == 8 {
            assert!(said.contains("needs feature level 9"), "{said}");
            continue;
        }
        assert_eq!(said, "+OK +OK");
        trio.resharded();
        assert_eq!(trio.run(1, 1, &["GET r:user:9"]), "$1 1");
        // As a backup has it.
        let contract = &trio.nodes[0].0.core().catalog().get("r").unwrap().contract;
        assert_eq!(crate::contract::parse(&[contract.to_string()], 3).as_ref(), Ok(contract));
    }
}

#[test]
fn the_last_partition_is_backed_up_under_the_name_of_its_keyspace() {
    let mut trio = Trio::new();
    trio.turns(2_000);
    assert_eq!(trio.run(0, 1, &["KEYSPACE CREATE r"]), "+OK");
    for cut in ["KEYSPACE SPLIT r AT m", "KEYSPACE MERGE r AT m"] {
        assert_eq!(trio.run(0, 1, &[cut]), "+OK");
        trio.resharded();
    }
    let said = trio.run(0, 1, &["ATOLL BACKUP BEGIN r"]);
    assert!(said.contains("keyspace $1 r "), "{said}");
}

#[test]
fn a_split_waits_for_as_many_nodes_as_it_has_replicas() {
    let mut trio = Trio::after(&[]);
    trio.cut = Some(NodeId(3));
    trio.turns(15_000);
    let heir = crate::Newcomer { replaces: Some(NodeId(3)), ..super::nodes::newcomer(4, 1_004) };
    trio.ask_to_join(0, heir).unwrap();
    let said = trio.run(0, 1, &["KEYSPACE SPLIT default AT m"]);
    assert!(said.contains("more replicas than the 2 nodes"), "{said}");
    assert!(
        trio.run(0, 1, &["KEYSPACE CREATE a"]).starts_with("-ERR N=3"),
        "and so does a new keyspace"
    );
    let said = trio.run(0, 1, &["KEYSPACE EXPLAIN default 3"]);
    assert!(!said.starts_with('-'), "who leaves still votes: {said}");
}

/// A keyspace that is being split, for many seconds.
fn splitting(first: &[&str], name: &str) -> super::leaders::Cluster {
    let mut cluster = cluster(&[""; 3], |it| Config { transfer_rate: 8 << 10, ..it });
    first.iter().for_each(|line| cluster.does(line));
    cluster.fill(name, 300);
    cluster.does(&format!("KEYSPACE SPLIT {name} AT 001"));
    cluster.pass(1_000);
    cluster
}

#[test]
fn a_split_is_given_up_without_its_new_partition() {
    let mut cluster = splitting(&["KEYSPACE CREATE a REPLICATION raft N=1"], "a");
    let partitions = &cluster.core(0).catalog().get("a").unwrap().partitions;
    let [old, new] = [0, 1].map(|nth| partitions[nth].members[0].1.0 as usize - 1);
    cluster.crash(new);
    assert_eq!(cluster.says_at(old, "KEYSPACE SPLIT a CANCEL"), "+OK");
    cluster.pass(3_000);
    assert!(super::placement::rests(cluster.core(old)));
    assert!(cluster.core(old).gateway.ops.is_empty());
    assert!(cluster.says_at(old, "KEYS a:*").starts_with("*300"));
}

#[test]
fn a_declaration_that_must_wait_for_a_split_keeps_no_key_waiting() {
    let mut cluster = splitting(&["SET user:1 x"], "default");
    let said = cluster.says("KEYSPACE CREATE user");
    assert!(said.starts_with("-CLUSTERDOWN") && said.contains("on their way"), "{said}");
    assert_eq!(cluster.says("GET user:1"), "$1 x");
}

#[test]
fn a_key_that_is_being_copied_expires_once() {
    let sets = (0..20).map(|key| format!("SET brief{key} 1 EX 12")).collect::<Vec<_>>();
    let mut cluster = splitting(&sets.iter().map(String::as_str).collect::<Vec<_>>(), "default");
    cluster.does("CONFIG SET notify-keyspace-events Ex");
    cluster.says_at(1, "SUBSCRIBE __keyevent@0__:expired");
    cluster.pass(13_000);
    assert_eq!(cluster.heard[1].matches("brief").count(), 20);
}

#[test]
fn a_partition_with_copies_of_keys_is_not_backed_up_and_forgets_them_if_the_merge_is_given_up() {
    let mut cluster = splitting(&[], "default");
    cluster.comes_to_rest();
    cluster.does("KEYSPACE MERGE default AT 001");
    cluster.pass(3_000);
    assert!(cluster.says("ATOLL BACKUP BEGIN default/0").ends_with("are changing hands"));
    cluster.does("KEYSPACE MERGE default CANCEL");
    cluster.comes_to_rest();
    assert_eq!(cluster.says("DBSIZE"), ":300");
}

#[test]
fn what_would_be_split_again_is_not_merged() {
    let sizes = crate::Sizes { split_bytes: 4_000, split_rate: 0, merge_bytes: 100_000 };
    let mut trio = Trio::with(256 << 10, |n| Config { sizes, ..config(n) }).filled(80);
    let [first, second] = [(); 2].map(|()| {
        trio.turns(20_000);
        trio.nodes[0].0.core().catalog().epoch
    });
    assert!(first == second && trio.shares().len() > 1);
}

#[test]
fn keys_that_give_no_bound_are_told_of() {
    let sizes = crate::Sizes { split_bytes: 1_000, split_rate: 0, merge_bytes: 0 };
    let mut trio = Trio::with(256 << 10, |n| Config { sizes, ..config(n) });
    trio.does(&["KEYSPACE CREATE r PARTITION BY range"]);
    (0..40).for_each(|n| trio.does(&[&format!("SET r:eu,{n} {}", "v".repeat(100))]));
    trio.turns(10_000);
    let told = trio.events.iter().filter(|(_, it)| matches!(it, crate::Event::Unsplit { .. }));
    assert_eq!(told.count(), 1);
    let words: [&[u8]; 5] = [b"KEYSPACE", b"SPLIT", b"r", b"AT", b"\x80"];
    let said = trio.run_all(0, crate::ConnId(1), vec![words.into_iter().collect()]);
    assert!(said.starts_with("-ERR expected text"), "{said}");
}

#[test]
fn names_that_would_mean_something_else_are_refused() {
    let mut trio = Trio::with(256 << 10, config);
    for (clauses, why) in [
        ("range AT table,", "`table` begins a clause"),
        ("directory AT {al}=0", "`{al}` is no name"),
        ("directory AT al=0,k:bo=1", "`k:bo` is no name"),
    ] {
        let said =
            trio.run(0, 1, &[&format!("KEYSPACE CREATE k PARTITIONS 2 PARTITION BY {clauses}")]);
        assert!(said.starts_with("-ERR") && said.contains(why), "{said}");
    }
    for verb in [b"SETUSER", b"DELUSER"] {
        let words: [&[u8]; 3] = [b"ACL", verb, b"m\xfcller"];
        let said = trio.run_all(0, crate::ConnId(1), vec![words.into_iter().collect()]);
        assert!(said.starts_with("-ERR Usernames must be UTF-8"), "{said}");
    }
    assert_eq!(trio.run(0, 1, &["SELECT 01"]), "-ERR invalid DB index");
}
