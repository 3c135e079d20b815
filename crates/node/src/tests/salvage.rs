//! What is got out of the logs of stopped nodes. Amid all faults: `swarm::salvage`.

use super::leaders::{Cluster, planted};
use super::repairs::flip;
use super::*;
use crate::{Record, Salvage};
use stdx::Mutant;

/// The group of the first keyspace that is declared.
const X: u64 = 2;

fn with_x(contract: &str, snapshot_bytes: u64) -> Cluster {
    let mut cluster =
        Cluster::new(3, move |n| Config { snapshot_bytes, ..planted(Planted::NONE)(n) });
    cluster.pass(2_000);
    cluster.run(0, &format!("KEYSPACE CREATE x {contract}"));
    assert_eq!(String::from_utf8_lossy(&cluster.last), "+OK\r\n");
    cluster.pass(3_000);
    cluster
}

impl Cluster {
    /// As it is now.
    fn copy_of(&self, n: usize) -> SimDisk {
        self.down[n].clone().unwrap_or_else(|| self.nodes[n].as_ref().unwrap().1.disk().clone())
    }

    /// Keys of `x`, each in a batch of its own on every node.
    fn set_each(&mut self, n: usize, keys: impl IntoIterator<Item = impl core::fmt::Display>) {
        for key in keys {
            self.run(n, &format!("SET x:{key} {}", "v".repeat(100)));
            assert_eq!(self.last, b"+OK\r\n");
            self.pass(30);
        }
    }
}

fn read(disks: &[SimDisk], config: &Config) -> Salvage {
    let mut salvage = Salvage::new(config);
    for disk in disks {
        let lenient = LogConfig { may_be_short: true, ..LogConfig::default() }; // As `atoll salvage` does.
        let (mut log, found) = Log::open(disk.clone(), lenient).unwrap();
        salvage.read((&mut log, &found), |_| true).unwrap();
    }
    salvage
}

/// How many keys `x` has, if that is said to be all.
fn whole(disks: &[SimDisk], bug: Planted) -> Option<u64> {
    let salvage = read(disks, &planted(bug)(1));
    let it = salvage.group((X, TableKind::Memory), u64::MAX).unwrap();
    it.is_whole.then(|| it.state.keys())
}

/// The keys of `x` in order, and whether more is known to be missing.
fn salvaged(disks: &[SimDisk], bug: Planted) -> (Vec<String>, bool) {
    let salvage = read(disks, &planted(bug)(1));
    let catalog = salvage.catalog().unwrap().unwrap().state;
    let (x, mut keys, mut breaks) = (catalog.get("x").unwrap(), Vec::new(), false);
    for partition in &x.partitions[..x.scheme.partitions() as usize] {
        let it = salvage.partition(&catalog, (x, partition)).unwrap();
        it.state.each(|key, _| keys.push(String::from_utf8_lossy(&key[2..]).into_owned()));
        breaks |= it.loss.is_some();
    }
    keys.sort();
    (keys, breaks)
}

fn said(disks: &[SimDisk], bug: Planted) -> String {
    let (keys, breaks) = salvaged(disks, bug);
    keys.join(" ") + if breaks { " ..." } else { "" }
}

#[test]
fn one_log_fills_the_holes_of_another() {
    for table in ["TABLE memory", "TABLE disk"] {
        let mut cluster = with_x(table, 1 << 20);
        cluster.set_each(0, ["a", "b", "c", "d", "e"]);
        let disks = [flip(cluster.copy_of(0), b"x:b"), flip(cluster.copy_of(1), b"x:d")];
        assert_eq!(said(&disks[..1], Planted::NONE), "a ...");
        assert_eq!(said(&disks[1..], Planted::NONE), "a b c ...");
        assert_eq!(said(&disks, Planted::NONE), "a b c d e");
        assert_eq!(whole(&disks, Planted::NONE), Some(5));
    }
}

/// Its leader is cut off and takes so many writes; another is elected and commits `kept`. Answers the two.
fn fork(cluster: &mut Cluster, writes: usize) -> (usize, usize) {
    let old = cluster.leaders()[&X];
    cluster.set_each(old, ["a"]);
    let node = |n: usize| NodeId((n % 3) as u64 + 1);
    cluster.sides = vec![[node(old)].into(), [node(old + 1), node(old + 2)].into()];
    for conn in (2..).map(ConnId).take(writes) {
        let host = &mut cluster.nodes[old].as_mut().unwrap().0;
        let set = ["SET", "x:void", "1"].map(str::as_bytes).into_iter().collect();
        host.request(Request::Open { conn, address: String::new() }).unwrap();
        host.request(Request::Commands { conn, commands: vec![set] }).unwrap();
        cluster.pass(10);
    }
    cluster.crash(old);
    cluster.sides.clear();
    cluster.pass(3_000);
    let new = cluster.leaders()[&X];
    cluster.set_each(new, ["kept"]);
    (old, new)
}

/// Adds a batch of one entry of `x`, without a command.
fn with_entry(disk: SimDisk, (term, index): (u64, u64)) -> (SimDisk, Vec<u8>) {
    let entries = vec![raft::Entry { term, index, kind: raft::Kind::Noop }];
    with_record(disk, &Record::Raft { group: X, record: raft::Record::Entries { entries } })
}

fn with_record(disk: SimDisk, record: &Record) -> (SimDisk, Vec<u8>) {
    let (mut log, _) = Log::open(disk, LogConfig::default()).unwrap();
    append(&mut log, record);
    (log.into_disk(), wire::encode(record))
}

fn append(log: &mut Log<SimDisk>, record: &Record) {
    let mut batch = wire::Batch::new(log.next());
    batch.push(protocol::Record::group(record), |out| wire::Wire::encode(record, out));
    log.append(&batch).and_then(|()| log.sync()).unwrap();
}

#[test]
fn the_most_up_to_date_log_wins_over_the_longest() {
    let mut cluster = with_x("TABLE memory", 1 << 20);
    let (old, new) = fork(&mut cluster, 10);
    let disks = [cluster.copy_of(old), cluster.copy_of(new)];
    assert_eq!(said(&disks[..1], Planted::NONE), "a void");
    assert_eq!(said(&disks, Planted::NONE), "a kept");
    assert_eq!(said(&disks, Planted::one(Mutant::SalvageLongest)), "a void ...");
}

/// The record that overwrote `void` is lost, and the next one has the very index that would follow it.
#[test]
fn indexes_that_fit_across_damage_prove_nothing() {
    let mut cluster = with_x("TABLE memory", 1 << 20);
    let (old, new) = fork(&mut cluster, 1);
    let raft = &cluster.core(new).group(X).unwrap().raft;
    let term = raft.term();
    let first = raft.entries().find(|it| it.term > raft.term_at(2).unwrap()).unwrap();
    assert_eq!(first.term, term);
    let (disk, lost) = with_entry(cluster.copy_of(old), (term, first.index));
    let disks = [flip(with_entry(disk, (term, first.index + 1)).0, &lost), cluster.copy_of(new)];
    assert_eq!(said(&disks[..1], Planted::NONE), "a void ...");
    assert_eq!(said(&disks, Planted::NONE), "a kept");
    assert_eq!(said(&disks, Planted::one(Mutant::SalvageAcrossDamage)), "a kept void");
}

#[test]
fn a_witness_gives_its_log_and_no_state() {
    let mut cluster = with_x("REPLICATION raft N=3 WITNESS", 4 << 10);
    let leader = cluster.leaders()[&X];
    let witness = (0..3).find(|n| cluster.core(*n).group(X).unwrap().info.is_witness()).unwrap();
    let away = 3 - leader - witness;
    cluster.set_each(leader, 0..200);
    cluster.crash(away);
    cluster.pass(2_000);
    cluster.set_each(leader, 200..250);
    let disks = [cluster.copy_of(witness), cluster.copy_of(away)];
    assert_eq!(salvaged(&disks[1..], Planted::NONE).0.len(), 200);
    assert_eq!(salvaged(&disks, Planted::NONE).0.len(), 250);
    assert!(salvaged(&disks, Planted::one(Mutant::SalvageWitness)).0.len() < 250);
}

#[test]
fn at_every_moment_of_a_split_and_a_merge_each_key_is_there_once() {
    let mut cluster = with_x("PARTITION BY range", 1 << 20);
    cluster.set_each(0, ["a", "b", "y", "z"]);
    let mut is_found = false;
    for (line, count) in [("KEYSPACE SPLIT x AT m", 2), ("KEYSPACE MERGE x AT m", 1)] {
        cluster.ask(0, line);
        let is_over = |x: &crate::Keyspace| x.reshard.is_none() && x.partitions.len() == count;
        while !is_over(cluster.core(0).catalog().get("x").unwrap()) {
            cluster.pass(1);
            assert!(cluster.now() < 10_000, "{}", cluster.heard[0]);
            let disks = [cluster.copy_of(1), cluster.copy_of(2)];
            assert_eq!(said(&disks, Planted::NONE), "a b y z");
            is_found = is_found || said(&disks, Planted::one(Mutant::SalvageStrays)) != "a b y z";
        }
    }
    assert!(is_found);
}

/// A review found that these passed for whole.
#[test]
fn a_loss_is_told_though_no_entry_follows_it() {
    let mut cluster = with_x("TABLE memory", 1 << 20);
    cluster.set_each(0, ["a", "b"]);
    cluster.run(0, "SET other 1");
    cluster.pass(100);
    let disks = [flip(cluster.copy_of(0), b"x:b"), cluster.copy_of(1)];
    assert_eq!(said(&disks[..1], Planted::NONE), "a ...");
    assert_eq!(said(&disks, Planted::NONE), "a b");
    let arrives = Record::Chunk { group: X, index: 1_000, seq: 0, bytes: [].into() };
    assert_eq!(said(&[with_record(cluster.copy_of(1), &arrives).0], Planted::NONE), "a b ...");
}

#[test]
fn and_so_is_a_group_that_is_out_of_step_with_the_catalog() {
    let mut cluster = with_x("PARTITION BY range", 1 << 20);
    cluster.set_each(0, ["a", "z"]);
    let before = cluster.copy_of(0);
    cluster.run(0, "KEYSPACE SPLIT x AT m");
    cluster.pass(3_000);
    let after = cluster.copy_of(0);
    for [catalog, keys] in [[&before, &after], [&after, &before]] {
        let mut salvage = Salvage::new(&planted(Planted::NONE)(1));
        for (disk, of) in [(catalog, crate::CATALOG_GROUP), (keys, X)] {
            let (mut log, found) = Log::open(disk.clone(), LogConfig::default()).unwrap();
            salvage.read((&mut log, &found), |group| group == of).unwrap();
        }
        let catalog = salvage.catalog().unwrap().unwrap().state;
        let it = salvage.partition(&catalog, catalog.served_by(X).unwrap()).unwrap();
        assert_eq!(it.loss, Some(crate::Loss::OutOfStep));
    }
}

/// The third node has `a`, and is down; the others have `b` too.
fn with_laggard() -> (Cluster, SimDisk) {
    let mut cluster = with_x("TABLE memory", 1 << 20);
    cluster.set_each(0, ["a"]);
    cluster.crash(2);
    cluster.pass(3_000);
    cluster.set_each(0, ["b"]);
    cluster.run(0, "SET other 1");
    cluster.pass(1_000);
    let laggard = cluster.copy_of(2);
    (cluster, laggard)
}

#[test]
fn a_state_is_whole_by_the_end_of_one_log_of_every_majority() {
    let (cluster, laggard) = with_laggard();
    let with = |disk| whole(&[laggard.clone(), disk], Planted::NONE);
    assert_eq!(with(cluster.copy_of(0)), Some(2));
    assert_eq!(with(laggard.clone()), None, "one folder, twice");
    assert_eq!(with(flip(cluster.copy_of(0), b"x:b")), None);
    let (longer, last) = with_entry(cluster.copy_of(0), (77, 77));
    let mut broken = flip(longer, &last);
    assert_eq!(with(broken.clone()), None, "rotted");
    storage::Disk::remove(&mut broken, "anchor").unwrap();
    assert_eq!(with(broken), None, "torn, or rotted");
    let disowned = Record::Disowned { by: NodeId(2) };
    assert_eq!(with(with_record(cluster.copy_of(0), &disowned).0), None);
    let salvage = read(&[laggard, cluster.copy_of(0)], &planted(Planted::NONE)(1));
    assert!(salvage.catalog().unwrap().unwrap().is_whole);
}

#[test]
fn not_by_a_lost_replica_whose_damage_is_released() {
    let (cluster, laggard) = with_laggard();
    let (mut log, _) = Log::open(cluster.copy_of(0), LogConfig::default()).unwrap();
    let lost = crate::message::Lost {
        info: cluster.core(0).group(X).unwrap().info.clone(),
        place: "gone".into(),
    };
    let identity = cluster.core(0).identity;
    let base = Record::Base { identity, peers: vec![], replicas: vec![], lost: vec![lost] };
    log.release(log.next());
    append(&mut log, &base);
    let disks = [laggard, log.into_disk()];
    assert_eq!(whole(&disks, Planted::NONE), None);
    assert_eq!(whole(&disks, Planted::one(Mutant::SalvageTrustsLost)), Some(1));
}

#[test]
fn nor_by_a_log_that_another_knows_to_have_been_longer() {
    let mut cluster = with_x("TABLE memory", 1 << 20);
    cluster.set_each(0, ["a"]);
    let older = cluster.copy_of(0);
    cluster.run(0, "SET other 1");
    cluster.pass(2_000);
    cluster.crash(2);
    cluster.pass(3_000);
    cluster.set_each(0, ["b"]);
    let disks = [older, cluster.copy_of(2)];
    assert_eq!(whole(&disks, Planted::NONE), None);
    assert_eq!(whole(&disks, Planted::one(Mutant::SalvageTrustsShort)), Some(1));
}

/// Once the first node may go on alone, the other two cannot speak for the group.
#[test]
fn nor_by_replicas_that_a_move_leaves_behind() {
    let mut cluster = with_x("TABLE memory", 1 << 20);
    cluster.set_each(0, ["a"]);
    cluster.ask(0, "KEYSPACE MOVE x TO 1");
    let mut is_found = false;
    while (1..3).any(|n| cluster.core(n).group(X).is_some()) {
        cluster.pass(1);
        assert!(cluster.now() < 10_000, "{}", cluster.heard[0]);
        if cluster.core(0).group(X).unwrap().raft.configuration().electors().len() == 1 {
            let disks = [cluster.copy_of(1), cluster.copy_of(2)];
            assert_eq!(whole(&disks, Planted::NONE), None);
            is_found |= whole(&disks, Planted::one(Mutant::SalvageOldMembers)).is_some();
        }
    }
    assert!(is_found);
    cluster.set_each(0, ["b"]);
    assert_eq!(whole(&[cluster.copy_of(1), cluster.copy_of(2)], Planted::NONE), None);
    assert_eq!(whole(&[cluster.copy_of(0)], Planted::NONE), Some(2));
}
