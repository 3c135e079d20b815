//! Nodes are lost for good amid whatever an operator has begun, its targets included: the swarm spares those. No more
//! than every partition can do without. The cluster must get rid of them, with all keys and replicas.
//! Or more than one can do without: then it is dropped `WITHOUT` them, and the others keep all.
//!
//! `SEEDS=100..2000` runs others.

use super::handovers::{ABD, STRICT};
use super::leaders::Cluster;
use super::placement::{cluster, rests};
use super::*;
use alloc::collections::BTreeMap;

const NODES: usize = 7;
const KEYS: u64 = 40;
/// With how many nodes each can do without.
const CONTRACTS: [(&str, usize); 9] = [
    ("REPLICATION raft N=3", 1),
    ("REPLICATION raft N=3 TABLE disk", 1),
    ("REPLICATION raft N=3 WITNESS", 1),
    (STRICT, 1),
    (ABD, 1),
    ("REPLICATION raft N=5", 2),
    ("REPLICATION raft N=5 WITNESS", 2),
    ("CONSISTENCY eventual REPLICATION quorum N=5 R=3 W=3", 2),
    ("CONSISTENCY linearizable REPLICATION abd N=5", 2),
];

struct Trial {
    /// The keyspace that it is about.
    name: &'static str,
    cluster: Cluster,
    prng: Prng,
    /// The operator's node comes first, then one that may be decommissioned, then those that are lost.
    order: Vec<usize>,
    replicas: usize,
    acknowledged: BTreeMap<String, String>,
    story: Vec<String>,
}

impl Trial {
    fn says(&mut self, line: &str) -> String {
        self.cluster.says_at(self.order[0], line)
    }

    fn orders(&mut self, line: &str) {
        let said = self.says(line);
        self.story.push(format!("{} ms: {line}: {said}", self.cluster.now()));
    }

    fn write(&mut self) {
        let key = format!("{}:{:03}.{}", self.name, self.prng.below(KEYS), self.cluster.now());
        let value = key.repeat(40);
        if self.says(&format!("SET {key} {value}")) == "+OK" {
            self.acknowledged.insert(key, value);
        }
    }

    fn catalog(&self) -> &crate::Catalog {
        self.cluster.core(self.order[0]).catalog()
    }

    fn some_move(&mut self) -> String {
        let partition = self.catalog().get(self.name).expect("declared").partitions[0].clone();
        let mut to: Vec<u64> = partition.serving().iter().map(|it| it.1.0).collect();
        for _ in 0..=self.prng.below(2) {
            let free: Vec<u64> = (1..=NODES as u64).filter(|it| !to.contains(it)).collect();
            let at = self.prng.index(to.len());
            to[at] = *self.prng.pick(&free);
        }
        let to: Vec<String> = to.iter().map(u64::to_string).collect();
        format!("KEYSPACE MOVE {} TO {}", partition.name, to.join(","))
    }

    /// Its answer is not waited for: it is said at a node that is about to be lost.
    fn begin_something(&mut self, at: usize, contract: &str) {
        let line = match self.prng.below(12) {
            0 | 1 => format!("KEYSPACE SPLIT {} AT 010", self.name),
            2 | 3 => format!("KEYSPACE MERGE {} AT 020", self.name),
            4 => "NODE REBALANCE".into(),
            5 => format!("KEYSPACE CREATE new {contract}"),
            6 => "KEYSPACE DROP old".into(),
            7 if self.replicas == 3 => format!("NODE DECOMMISSION {}", self.order[1] + 1),
            8 | 9 if self.replicas == 3 => {
                format!("KEYSPACE ALTER q {}", contract.replace("N=3", "N=5"))
            }
            _ => self.some_move(),
        };
        self.story.push(format!("{} ms: {line}", self.cluster.now()));
        self.cluster.ask(at, &line);
    }

    fn some_time(&mut self) {
        let most = *self.prng.pick(&[10, 100, 400, 3_000]);
        self.cluster.pass(self.prng.below(most));
    }

    /// Some of those that stay, at once.
    fn restart_others(&mut self, losses: usize) {
        self.some_time();
        for n in self.order[2 + losses..].iter().copied().filter(|_| self.prng.chance(1, 2)) {
            self.story.push(format!("{} ms: node {} restarts", self.cluster.now(), n + 1));
            self.cluster.crash(n);
            self.cluster.start(n);
        }
    }

    fn is_mended(&self, lost: &[usize]) -> bool {
        let (catalog, register) = (self.catalog(), self.catalog().register());
        rests(self.cluster.core(self.order[0]))
            && register.leaving().next().is_none()
            && lost.iter().all(|n| register.is_gone(NodeId(*n as u64 + 1)))
            && catalog.partitions().all(|(of, it)| of.active && it.members.len() >= self.replicas)
    }

    fn mend(&mut self, lost: &[usize], by_hand: bool) -> Result<(), String> {
        for _ in 0..40 {
            self.cluster.pass(3_000);
            if self.is_mended(lost) {
                return Ok(());
            }
            self.write();
            for node in lost.iter().map(|n| NodeId(*n as u64 + 1)) {
                if by_hand && self.catalog().register().is_member(node) {
                    self.orders(&format!("NODE DECOMMISSION {node}"));
                }
            }
        }
        let partitions = self.catalog().partitions().map(|(of, it)| {
            let way = of.reshard.as_ref().map(|it| it.stage);
            format!(
                "{} active {} {:?} {:?} {way:?}",
                it.name,
                of.active,
                it.members,
                it.move_underway()
            )
        });
        let leaving: Vec<_> = self.catalog().register().leaving().collect();
        Err(format!(
            "not mended, with {leaving:?} leaving:\n{}",
            Vec::from_iter(partitions).join("\n")
        ))
    }

    /// Until no node holds anything of it. A move may have taken it out of harm's way: then a `default` stays.
    fn drop_without(&mut self, lost: [usize; 2]) -> Result<(), String> {
        let partitions = self.catalog().get(self.name).expect("declared").partitions.clone();
        let plain = format!("KEYSPACE DROP {}", self.name);
        if self.prng.chance(1, 3) {
            self.orders(&plain);
        }
        let line = format!("{plain} WITHOUT {},{}", lost[0] + 1, lost[1] + 1);
        self.cluster.ask(self.order[1], &line);
        self.restart_others(2);
        self.cluster.pass(3_000); // Its answer shall not be taken for another's.
        for _ in 0..4 {
            self.cluster.pass(3_000);
            let cores = (0..NODES).filter(|n| !lost.contains(n)).map(|n| self.cluster.core(n));
            let holds = |core: &&Node| {
                partitions
                    .iter()
                    .any(|it| core.groups.contains_key(&it.group) || core.quorums.holds(it.group))
                    || core.damaged().next().is_some()
            };
            let is_gone = self.catalog().is_past(partitions[0].group);
            let is_settled = self.catalog().get(self.name).is_none_or(|it| it.active);
            if cores.filter(holds).count() == 0 && is_gone && is_settled {
                self.acknowledged.clear();
                return Ok(());
            }
            match self.says(&line) {
                said if said.contains("has no replica") => self.orders(&plain),
                said if said.contains("unless it has lost") && !is_gone => return Ok(()),
                _ => {}
            }
        }
        Err(format!("not dropped: {:?}", self.catalog().get(self.name)))
    }

    fn read_all(&mut self) -> Result<(), String> {
        self.acknowledged.clone().iter().try_for_each(|(key, value)| {
            let said = self.says(&format!("GET {key}"));
            said.ends_with(value).then_some(()).ok_or(format!("GET {key}: {said}"))
        })
    }
}

fn some_cluster(prng: &mut Prng, by_hand: bool, default: &str) -> Cluster {
    let contract = crate::contract::parse(&[default], 7).expect("a contract");
    let replace_after = (!by_hand).then_some(Duration::from_secs(5));
    let transfer_rate = *prng.pick(&[20_000, 1 << 30]);
    let zones = prng.pick(&[[""; NODES], ["a", "b", "c", "a", "b", "c", "d"]]);
    let detector = *prng.pick(&[crate::Detector::Swim, crate::Detector::Phi]);
    let snapshot_bytes = *prng.pick(&[4 << 10, 1 << 20]);
    cluster(zones, move |it| Config {
        default_contract: Some(contract.clone()),
        detector,
        snapshot_bytes,
        rebalance: false,
        replace_after,
        transfer_rate,
        ..it
    })
}

fn trial(seed: u64) -> Result<(), String> {
    let mut prng = Prng::new(seed);
    let ((contract, losses), by_hand) = (*prng.pick(&CONTRACTS), prng.chance(1, 2));
    let cluster = some_cluster(&mut prng, by_hand, CONTRACTS[0].0);
    let mut order = Vec::from_iter(0..NODES);
    prng.shuffle(&mut order);
    let (lost, replicas) = (order[2..][..losses].to_vec(), 2 * losses + 1);
    let mut trial = Trial {
        name: "q",
        cluster,
        prng,
        order,
        replicas,
        acknowledged: BTreeMap::new(),
        story: Vec::new(),
    };
    for line in [
        &format!("KEYSPACE ALTER default REPLICATION raft N={replicas}"),
        &format!("KEYSPACE CREATE old {contract}"),
        &format!("KEYSPACE CREATE q {contract}"),
        "KEYSPACE SPLIT q AT 020",
    ] {
        trial.cluster.does(line);
        trial.cluster.comes_to_rest();
    }
    (0..KEYS).for_each(|_| trial.write());
    for n in lost.iter().copied() {
        for _ in 0..=trial.prng.below(2) {
            trial.begin_something(n, contract);
            trial.some_time();
        }
        trial.story.push(format!("{} ms: node {} is lost", trial.cluster.now(), n + 1));
        trial.cluster.crash(n);
        // The second may go while the first is being replaced.
        trial.cluster.pass(trial.prng.below(2) * trial.prng.range(4_000, 8_000));
    }
    if trial.prng.chance(1, 2) {
        trial.restart_others(losses);
    }
    let ended = trial.mend(&lost, by_hand).and_then(|()| trial.read_all());
    trial.story.truncate(12);
    ended.map_err(|why| format!("seed {seed}, {contract}\n{}\n{why}", trial.story.join("\n")))
}

/// Two owners of a partition are lost at once, of three or fewer.
fn trial_beyond_repair(name: &'static str, seed: u64) -> Result<(), String> {
    let mut prng = Prng::new(seed);
    let contract =
        if prng.chance(1, 6) { "REPLICATION raft N=2" } else { prng.pick(&CONTRACTS[..5]).0 };
    let by_hand = prng.chance(1, 2);
    let (default, q, kept) = match name {
        "default" => (contract, CONTRACTS[5].0, "q:kept"),
        _ => (CONTRACTS[5].0, contract, "kept"),
    };
    let mut cluster = some_cluster(&mut prng, by_hand, default);
    for line in &[
        format!("KEYSPACE CREATE q {q}"),
        format!("SET {kept} 1"),
        format!("KEYSPACE SPLIT {name} AT 020"),
    ] {
        cluster.does(line);
        cluster.comes_to_rest();
    }
    let mut owners =
        prng.pick(&cluster.core(0).catalog().get(name).unwrap().partitions).members.clone();
    prng.shuffle(&mut owners);
    let lost = [0, 1].map(|nth| owners[nth].1.0 as usize - 1);
    let mut order: Vec<usize> = (0..NODES).filter(|n| !lost.contains(n)).collect();
    prng.shuffle(&mut order);
    order.splice(2..2, lost);
    let mut trial = Trial {
        name,
        cluster,
        prng,
        order,
        replicas: if name == "default" { 2 } else { 5 },
        acknowledged: BTreeMap::new(),
        story: Vec::new(),
    };
    (0..KEYS).for_each(|_| trial.write());
    trial.begin_something(lost[0], "REPLICATION raft N=5");
    trial.some_time();
    lost.iter().for_each(|n| trial.cluster.crash(*n));
    trial.cluster.pass(8_000);
    let ended = trial.drop_without(lost).and_then(|()| {
        trial.orders("ATOLL RESTORE OPEN default");
        trial.mend(&lost, by_hand)?;
        trial.orders("SET anew 2");
        trial.acknowledged.extend([(kept.into(), "1".into()), ("anew".into(), "2".into())]);
        trial.read_all()
    });
    trial.story.truncate(12);
    ended.map_err(|why| format!("seed {seed}, {contract}\n{}\n{why}", trial.story.join("\n")))
}

#[test]
fn nodes_that_are_lost_amid_any_change_are_replaced() {
    on_seeds(trial);
}

#[test]
fn a_keyspace_that_is_lost_amid_any_change_is_dropped_and_its_nodes_can_go() {
    on_seeds(|seed| trial_beyond_repair("q", seed));
}

#[test]
fn a_default_that_is_lost_amid_any_change_makes_way_for_a_new_one() {
    on_seeds(|seed| trial_beyond_repair("default", seed));
}

#[expect(clippy::disallowed_methods, reason = "which seeds to run")]
pub(super) fn on_seeds(trial: fn(u64) -> Result<(), String>) {
    let seeds = std::env::var("SEEDS").unwrap_or("0..40".into());
    let (from, to) = seeds.split_once("..").expect("such as 0..100");
    let seeds = from.parse().expect("a seed")..to.parse().expect("a seed");
    let failed: Vec<String> = seeds.filter_map(|seed| trial(seed).err()).collect();
    assert!(failed.is_empty(), "{} failed:\n{}", failed.len(), failed.join("\n\n"));
}

#[test]
fn a_lost_target_can_go_while_its_move_takes_up_all_nodes() {
    let mut cluster = cluster(&[""; 4], |it| Config { rebalance: false, ..it });
    cluster.crash(3);
    cluster.does("KEYSPACE MOVE default TO 1,2,4");
    cluster.pass(5_000);
    cluster.does("NODE DECOMMISSION 4");
    cluster.pass(10_000);
    assert!(cluster.core(0).catalog().register().is_gone(NodeId(4)) && rests(cluster.core(0)));
}

/// With `q` on the last three: the catalog and `default` can do without them.
fn with_keyspace_aside() -> Cluster {
    aside(Planted::NONE)
}

fn aside(planted: Planted) -> Cluster {
    let mut cluster = cluster(&[""; NODES], move |it| Config { rebalance: false, planted, ..it });
    for line in ["KEYSPACE CREATE q", "SET q:a old", "KEYSPACE MOVE q TO 5,6,7"] {
        cluster.does(line);
        cluster.comes_to_rest();
    }
    cluster
}

#[test]
fn a_drop_without_nodes_is_refused_where_the_operator_must_be_mistaken() {
    let mut cluster = with_keyspace_aside();
    cluster.crash(2);
    cluster.pass(8_000);
    for (rest, why) in [
        ("q WITHOUT 3,7", "node 7 is up"),
        ("q WITHOUT 1", "node 1 is up"),
        ("q WITHOUT 9", "no node 9"),
        ("q WITHOUT x", "is no node"),
        ("q WITHOUT", "usage"),
        ("q WITHOUT 3", "has no replica"),
        ("r WITHOUT 3", "no such keyspace"),
        ("default WITHOUT 3", "cannot be dropped"),
    ] {
        let said = cluster.says(&format!("KEYSPACE DROP {rest}"));
        assert!(said.starts_with("-ERR") && said.contains(why), "{rest}: {said}");
    }
    assert_eq!(cluster.says("GET q:a"), "$3 old");
}

#[test]
fn a_drop_waits_for_a_majority_that_is_silent_and_not_named() {
    let mut cluster = with_keyspace_aside();
    cluster.crash(6);
    cluster.sides = vec![(1..=4).map(NodeId).collect(), (5..=6).map(NodeId).collect()];
    cluster.pass(8_000);
    assert!(cluster.says("KEYSPACE DROP q WITHOUT 7").starts_with("-UNKNOWN"));
    cluster.pass(10_000);
    assert_eq!(cluster.says_at(4, "SET q:a new"), "+OK");
    assert!(cluster.core(0).catalog().is_dropping("q"), "gone, and still written to");
    cluster.sides.clear();
    cluster.pass(10_000);
    assert!(cluster.core(0).catalog().get("q").is_none());
}

#[test]
fn a_declaration_that_would_wait_for_a_lost_keyspace_locks_no_keys_of_default() {
    let mut cluster = with_keyspace_aside();
    ["SET user:1 precious", "SELECT q", "SET foo:1 strays", "SELECT 0"]
        .into_iter()
        .for_each(|it| cluster.does(it));
    (5..7).for_each(|n| cluster.crash(n));
    cluster.pass(8_000);
    let said = cluster.says("KEYSPACE CREATE user");
    assert!(said.starts_with("-CLUSTERDOWN no quorum: keyspace q may have keys"), "{said}");
    assert_eq!(cluster.says("GET user:1"), "$8 precious");
    cluster.does("SELECT 7");
    assert!(cluster.says("SET a 1").contains("keyspace q may have keys"));
    cluster.does("MULTI");
    cluster.says("SET a 1");
    assert!(cluster.says("EXEC").contains("keyspace q may have keys"));
    assert_eq!(cluster.says("SELECT 0"), "+OK");
    cluster.does("KEYSPACE DROP q WITHOUT 6,7");
    cluster.does("KEYSPACE CREATE other");
}

#[test]
fn a_declaration_does_not_pass_over_a_keyspace_that_is_dropped_and_not_closed() {
    let declared = |planted| {
        let mut cluster = aside(planted);
        ["SELECT q", "SET foo:1 strays", "SELECT 0"].into_iter().for_each(|it| cluster.does(it));
        cluster.pass(1_000);
        cluster.sides = vec![(1..=5).map(NodeId).collect(), (6..=7).map(NodeId).collect()];
        // Before anybody is known to be silent, so that nothing is refused.
        cluster.ask(1, "KEYSPACE DROP q");
        let is_announced = (0..2_000).any(|_| {
            cluster.pass(1);
            cluster.core(2).catalog().is_dropping("q")
        });
        assert!(is_announced, "{:?}", cluster.heard);
        cluster.ask(2, "KEYSPACE CREATE x");
        cluster.pass(10_000);
        let is_acknowledged = cluster.says("SET x:a 1") == "+OK";
        assert!(cluster.says("KEYSPACE CREATE y").contains("keyspace q may have keys"));
        assert_eq!(cluster.says_at(6, "SELECT q"), "+OK");
        assert_eq!(cluster.says_at(6, "GET x:a"), "$-1");
        cluster.sides.clear();
        cluster.pass(10_000);
        assert!(cluster.core(0).catalog().get("x").is_some_and(|it| it.active));
        is_acknowledged
    };
    assert!(!declared(Planted::NONE));
    assert!(declared(Planted::one(stdx::Mutant::DeclareBesideDrop)), "and is not read at node 7");
}

#[test]
fn nodes_that_return_after_a_drop_without_them_forget_the_keyspace() {
    let mut cluster = with_keyspace_aside();
    let group = cluster.core(0).catalog().get("q").unwrap().partitions[0].group;
    (5..7).for_each(|n| cluster.crash(n));
    cluster.pass(8_000);
    assert!(cluster.says("KEYSPACE DROP q").contains("WITHOUT"));
    cluster.does("KEYSPACE DROP q WITHOUT 6,7");
    cluster.does("SET q:a new");
    (5..7).for_each(|n| cluster.start(n));
    cluster.pass(5_000);
    for n in 0..NODES {
        assert_eq!(cluster.says_at(n, "GET q:a"), "$3 new");
        assert!(!cluster.core(n).groups.contains_key(&group));
    }
}

#[test]
fn a_move_to_fewer_nodes_is_given_up_when_one_that_it_keeps_is_lost() {
    let mut cluster = cluster(&[""; 5], |it| Config { rebalance: false, ..it });
    cluster.delays[3] = 2_000;
    cluster.does("KEYSPACE MOVE default TO 2,4");
    cluster.crash(1);
    cluster.delays[3] = 0;
    cluster.pass(5_000);
    cluster.does("NODE DECOMMISSION 2");
    cluster.pass(15_000);
    assert!(cluster.core(0).catalog().register().is_gone(NodeId(2)) && rests(cluster.core(0)));
}

#[test]
fn the_handover_of_a_keyspace_that_is_dropped_stands_still_and_is_in_snapshots() {
    use crate::catalog::{Catalog, Change, Cut};
    let (name, mut catalog) =
        (|| String::from("q"), with_keyspace_aside().core(0).catalog().clone());
    catalog.change(Change::Cut { name: name(), cut: Cut::Split { at: "m".into() } });
    let epoch = catalog.reshards().next().unwrap().1.epoch;
    catalog.change(Change::DropWithout { name: name(), lost: vec![NodeId(7)] });
    let before = catalog.clone();
    catalog.change(Change::Resharded { name: name(), epoch });
    catalog.change(Change::CopyAnew { name: name(), epoch });
    assert_eq!(catalog, before);
    let mut read: Catalog = wire::decode_all(&wire::encode(&catalog)).unwrap();
    read.complete(catalog.beside()).unwrap();
    assert_eq!(read.get("q").unwrap().reshard, catalog.get("q").unwrap().reshard);
}
