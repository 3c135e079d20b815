//! Partitions over quorums are split, merged and given names. Histories under faults are judged in `swarm`.

use super::leaders::Cluster;
use super::placement::{cluster, holders, load, rests};
use super::*;
use crate::catalog::Handover;
use stdx::Mutant;

pub(super) const STRICT: &str = "CONSISTENCY eventual REPLICATION quorum N=3 R=2 W=2";
const SLOPPY: &str = "CONSISTENCY eventual REPLICATION quorum N=3 R=1 W=1 SLOPPY";
pub(super) const ABD: &str = "CONSISTENCY linearizable REPLICATION abd N=3";

/// Five nodes, and 100 keys of 500 bytes in `q`, on nodes 2, 3 and 4. What is split off goes to 3, 4 and 5.
pub(super) fn filled(contract: &str, with: impl Fn(Config) -> Config + 'static) -> Cluster {
    let mut cluster = cluster(&[""; 5], move |it| with(Config { rebalance: false, ..it }));
    cluster.does(&format!("KEYSPACE CREATE q {contract}"));
    cluster.fill("q", 100);
    cluster
}

/// Half of the keys take more than ten seconds.
fn slow(config: Config) -> Config {
    Config { transfer_rate: 6_000, ..config }
}

/// Whether `holds` without the bug, and not with it.
#[track_caller]
fn finds(mutant: Mutant, holds: impl Fn(Planted) -> bool) {
    assert!(holds(Planted::NONE), "without a bug");
    assert!(!holds(Planted::one(mutant)), "{mutant:?} hides");
}

impl Cluster {
    fn cuts(&mut self, line: &str) {
        self.does(&format!("KEYSPACE {line}"));
        self.comes_to_rest();
        self.pass(200);
    }

    /// How many keys all replicas over quorums have together.
    fn copies(&self) -> usize {
        let versions = (0..5).flat_map(|n| self.core(n).quorums()).map(|it| it.1.counts().keys);
        let registers = (0..5).flat_map(|n| self.core(n).registers());
        versions.chain(registers.map(|it| it.1.registers().count())).sum()
    }

    pub(super) fn found(&mut self) -> usize {
        (0..100).filter(|key| self.says(&format!("GET q:{key:03}")).starts_with("$500")).count()
    }

    pub(super) fn isolate(&mut self, node: u64) {
        let (alone, others) = (1..=5).map(NodeId).partition(|it| it.0 == node);
        self.sides = vec![alone, others];
    }
}

#[test]
fn keys_go_there_and_back_and_leave_nothing_behind() {
    for contract in [STRICT, ABD] {
        let mut cluster = filled(contract, |it| it);
        let said = cluster.says("KEYSPACE SPLIT q AT 040 DRYRUN");
        assert!(said.contains("keys that would go :60"), "{said}");
        for (line, partitions) in [
            ("SPLIT q AT 040", 2),
            ("SPLIT q AT 020", 3),
            ("MERGE q AT 040", 2),
            ("MERGE q AT 020", 1),
        ] {
            cluster.cuts(line);
            (0..5).for_each(|n| cluster.crash(n));
            (0..5).for_each(|n| cluster.start(n));
            cluster.pass(4_000);
            assert_eq!(holders(&cluster, "q").len(), partitions);
            assert_eq!((cluster.found(), cluster.copies()), (100, 300), "{contract}: {line}");
        }
    }
}

#[test]
fn siblings_and_expiry_go_with_their_name_and_contexts_do_not() {
    let mut cluster =
        filled(&format!("{STRICT} PARTITIONS 2 PARTITION BY directory AT al=0"), |it| it);
    cluster.does("SET q:al:ttl v EX 100");
    cluster.does("SET q:al:cart milk");
    cluster.does("ATOLL WITH CONTEXT=- SET q:al:cart eggs");
    let before = cluster.says("ATOLL CONTEXT q:al:cart");
    cluster.cuts("PLACE q al=1");
    assert!(cluster.says("TTL q:al:ttl").starts_with(":9"));
    let after = cluster.says("ATOLL CONTEXT q:al:cart");
    assert!(after.contains("milk") && after.contains("eggs"), "{after}");
    let set = |read: &str| {
        format!("ATOLL WITH CONTEXT={} SET q:al:cart both", read.split(' ').nth(2).unwrap())
    };
    assert!(cluster.says(&set(&before)).starts_with("-ERR stale context"));
    cluster.does(&set(&after));
    assert_eq!(cluster.says("GET q:al:cart"), "$4 both");
}

#[test]
fn a_slow_merge_tells_how_far_it_is_counts_once_and_can_be_given_up() {
    let mut cluster = filled(&format!("{STRICT} PARTITIONS 2 PARTITION BY range AT 020"), slow);
    cluster.does("SELECT q");
    cluster.does("KEYSPACE MERGE q AT 020");
    let told = (0..50).any(|_| {
        cluster.pass(300);
        cluster.says("KEYSPACE SHOW q").contains(" s left")
    });
    assert!(told && cluster.copies() > 300, "{}", cluster.says("KEYSPACE SHOW q"));
    assert_eq!(cluster.says("DBSIZE"), ":100");
    cluster.cuts("MERGE q CANCEL");
    assert_eq!((holders(&cluster, "q").len(), cluster.found(), cluster.copies()), (2, 100, 300));
}

#[test]
fn what_is_deleted_after_it_was_copied_stays_deleted() {
    finds(Mutant::BuryWhileGiving, |planted| {
        let mut cluster = filled(STRICT, move |it| Config { planted, ..slow(it) });
        cluster.does("KEYSPACE SPLIT q AT 010");
        cluster.pass(2_000);
        assert_eq!(cluster.says("DEL q:010"), ":1");
        cluster.comes_to_rest();
        cluster.says("GET q:010") == "$-1"
    });
}

#[test]
fn a_node_that_is_cut_off_is_waited_for_and_what_it_acknowledges_is_kept() {
    let mut cluster = filled(SLOPPY, slow);
    cluster.does("KEYSPACE SPLIT q AT 050");
    cluster.pass(2_000);
    cluster.isolate(1);
    cluster.pass(30_000);
    cluster.does("SET q:new alone");
    assert_eq!(cluster.says_at(1, "SET q:other many"), "+OK");
    assert!(!rests(cluster.core(1)));
    cluster.sides.clear();
    cluster.comes_to_rest();
    assert_eq!(cluster.says_at(4, "MGET q:new q:other"), "*2 $5 alone $4 many");
}

#[test]
fn a_node_that_starts_alone_knows_where_keys_have_gone() {
    finds(Mutant::ForgetCut, |planted| {
        let mut cluster = filled(SLOPPY, move |it| Config { planted, ..it });
        cluster.cuts("SPLIT q AT 050");
        cluster.crash(2);
        cluster.isolate(3);
        cluster.start(2);
        cluster.says_at(2, "GET q:070").starts_with("$500")
    });
}

#[test]
fn a_session_does_not_miss_what_it_wrote_in_another_partition() {
    finds(Mutant::SessionStaysBehind, |planted| {
        let mut cluster =
            filled(&format!("{SLOPPY} SESSION ryw"), move |it| Config { planted, ..it });
        cluster.cuts("SPLIT q AT 050");
        cluster.isolate(1);
        cluster.says("GET q:070").starts_with("-BEHIND")
    });
}

#[test]
fn a_lost_node_that_is_to_go_ends_the_wait_for_it() {
    let mut cluster = filled(STRICT, slow);
    cluster.does("KEYSPACE SPLIT q AT 050");
    cluster.crash(3);
    cluster.pass(10_000);
    cluster.does("NODE DECOMMISSION 4");
    cluster.comes_to_rest();
    assert_eq!((holders(&cluster, "q").len(), cluster.found()), (1, 100));
}

#[test]
fn what_would_wait_or_break_a_promise_is_refused() {
    let mut cluster = filled(STRICT, |it| it);
    cluster.does(&format!("KEYSPACE CREATE ordered {STRICT} SESSION mw"));
    let said = cluster.says("KEYSPACE SPLIT ordered AT m");
    assert!(said.contains("would not keep its promise"), "{said}");
    cluster.crash(4);
    cluster.pass(10_000);
    let said = cluster.says("KEYSPACE SPLIT q AT m");
    assert!(said.contains("node 5 is silent"), "{said}");
}

#[test]
fn ranges_over_quorums_follow_size_and_load() {
    for contract in [STRICT, ABD] {
        let sizes = crate::Sizes { split_bytes: 40_000, split_rate: 900, merge_bytes: 1_000 };
        let contract = format!("{contract} PARTITION BY range");
        let mut cluster = filled(&contract, move |it| Config { sizes, ..it });
        cluster.does(&format!("KEYSPACE CREATE r {contract}"));
        load(&mut cluster, "r", false);
        assert_eq!((holders(&cluster, "q").len(), cluster.found()), (2, 100), "{contract}");
        assert!(holders(&cluster, "r").len() > 1, "{contract}");
        cluster.pass(30_000);
        assert_eq!(holders(&cluster, "r").len(), 1, "{contract}");
    }
}

#[test]
fn a_node_that_fails_between_holds_up_nobody_for_long() {
    for contract in [STRICT, ABD] {
        let mut cluster = filled(contract, |it| it);
        cluster.does("KEYSPACE SPLIT q AT 050");
        while !cluster.core(0).catalog().get("q").unwrap().is_between(b"q:070") {
            assert!(!rests(cluster.core(0)), "it is over");
            cluster.pass(1);
        }
        cluster.crash(4);
        cluster.does("SET q:new meanwhile");
        assert!(!rests(cluster.core(0)));
        cluster.start(4);
        cluster.comes_to_rest();
        assert_eq!((cluster.found(), &*cluster.says("GET q:new")), (100, "$9 meanwhile"));
    }
}

/// It has not promised to hold requests back, and owners may not know yet that it is gone.
#[test]
fn a_node_that_is_struck_out_between_does_not_pass_for_drained() {
    for contract in [STRICT, ABD] {
        let request_timeout = Duration::from_secs(12); // Gossip gives a node up sooner.
        let mut cluster =
            cluster(&[""; 7], move |it| Config { rebalance: false, request_timeout, ..it });
        // The first to go changes who votes in the catalog, and another leader would begin anew anyway.
        cluster.does("NODE DECOMMISSION 7");
        cluster.pass(10_000);
        cluster.does(&format!("KEYSPACE CREATE q {contract}"));
        cluster.fill("q", 100);
        cluster.does("KEYSPACE SPLIT q AT 050");
        let leader = cluster.leaders()[&crate::CATALOG_GROUP];
        let stage = |it: &Cluster| Some(it.core(leader).catalog().reshards().next()?.1.stage);
        while stage(&cluster) == Some(Handover::Ahead) {
            cluster.pass(1);
        }
        let idle = NodeId(6); // It neither votes nor holds anything.
        cluster.sides = vec![[idle].into()];
        while cluster.core(0).is_there(cluster.time(), idle) != Ok(false) {
            cluster.pass(1); // Or it would be awaited.
        }
        cluster.ask(0, &format!("NODE DECOMMISSION {idle}"));
        let mut is_struck = false;
        for _ in 0..10_000 {
            let Some(Handover::Between { .. }) = stage(&cluster) else { break };
            is_struck = cluster.core(leader).catalog().register().is_gone(idle);
            cluster.pass(1);
        }
        assert!(is_struck, "{contract}: not struck out between");
        assert_eq!(stage(&cluster), Some(Handover::Ahead), "{contract}: it begins anew");
        cluster.comes_to_rest();
        assert_eq!((holders(&cluster, "q").len(), cluster.found()), (2, 100));
    }
}

/// As seed 602 of a campaign found: a node whose snapshot has all of the catalog hears of no change after its start.
#[test]
fn a_node_goes_by_a_catalog_that_is_all_in_its_snapshot() {
    let mut cluster = filled(STRICT, |it| it);
    cluster.does("CONFIG SET notify-keyspace-events KEA");
    cluster.cuts("SPLIT q AT 050");
    cluster.does("KEYSPACE MOVE q/0 TO 2,3,5");
    cluster.pass(300);
    cluster.crash(4);
    cluster.start(4);
    assert!(cluster.core(4).gateway.notified == cluster.core(0).gateway.notified);
    cluster.comes_to_rest();
}

#[test]
fn default_over_quorums_is_split_and_lets_others_be_declared() {
    let contract = crate::contract::parse(&[STRICT], 5).ok();
    let mut cluster = filled(ABD, move |it| Config { default_contract: contract.clone(), ..it });
    cluster.does("SET z 1");
    cluster.cuts("SPLIT default AT m");
    assert_eq!((holders(&cluster, "default").len(), &*cluster.says("GET z")), (2, "$1 1"));
}

#[test]
fn a_copy_goes_on_from_what_a_new_owner_had_on_disk() {
    let is_whole = |planted, before: u32| {
        let alone = "CONSISTENCY eventual REPLICATION quorum N=1 R=1 W=1";
        let mut cluster = filled(alone, move |it| Config { planted, ..slow(it) });
        (0..before).for_each(|n| cluster.does(&format!("KEYSPACE CREATE other{n}")));
        cluster.does("KEYSPACE SPLIT q AT 010");
        cluster.pass(2_000);
        let taker = *holders(&cluster, "q")[1].first().unwrap() as usize - 1;
        cluster.delays[taker] = 10_000;
        cluster.pass(2_000);
        cluster.crash(taker);
        cluster.delays[taker] = 0;
        cluster.start(taker);
        cluster.comes_to_rest();
        cluster.found() == 100
    };
    // Each keyspace before it makes another node take the keys: if that one leads the catalog, all begins anew.
    finds(Mutant::HandedBeforeSync, |planted| (0..3).all(|before| is_whole(planted, before)));
}
