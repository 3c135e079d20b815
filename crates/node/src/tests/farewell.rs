//! A node that leaves is not struck out with a write that only it has.

use super::leaders::Cluster;
use super::placement::cluster;
use super::quorums::DECLARE;
use super::*;
use crate::catalog::{Change, NodeChange};
use crate::gateway::Owner;
use crate::{CATALOG_GROUP, Content};
use leaderless::Leaderless;
use stdx::Mutant;

fn id(n: usize) -> NodeId {
    NodeId(n as u64 + 1)
}

fn versions(cluster: &Cluster, n: usize) -> &Leaderless {
    cluster.core(n).quorums().next().expect("one on every node").1
}

fn is_struck(cluster: &Cluster, n: usize) -> bool {
    cluster.core(0).catalog().register().is_gone(id(n))
}

fn with_and_without(mutant: Mutant) -> [Planted; 2] {
    [Planted::NONE, Planted::one(mutant)]
}

/// Places in a cluster of six. Only the first three hold anything else, and the first is asked.
const OWNER: usize = 3;
const STAND_IN: usize = 4;

/// `cart` has one owner, and goes on without it.
fn with_cart(planted: Planted, replace_after: Option<Duration>) -> Cluster {
    let with = move |it| Config { rebalance: false, planted, replace_after, ..it };
    let mut cluster = cluster(&[""; 6], with);
    cluster.does(&format!("{DECLARE} N=1 R=1 W=1 SLOPPY"));
    for line in
        ["KEYSPACE MOVE default TO 1,2,3".into(), format!("KEYSPACE MOVE cart TO {}", id(OWNER))]
    {
        cluster.says(&line); // It may be there already.
        cluster.comes_to_rest();
    }
    cluster.pass(10_000);
    assert!(versions(&cluster, OWNER).is_owner());
    cluster
}

/// The stand-in, while it hears nobody else, is asked to write.
fn write_alone(cluster: &mut Cluster) -> String {
    cluster.sides =
        vec![[id(STAND_IN)].into(), (0..6).filter(|n| *n != STAND_IN).map(id).collect()];
    cluster.pass(3_000);
    cluster.says_at(STAND_IN, "SET cart:1 milk")
}

/// The owner is down, and the stand-in has the only copy of a write.
fn with_hint(planted: Planted, replace_after: Option<Duration>) -> Cluster {
    let mut cluster = with_cart(planted, replace_after);
    assert_eq!(write_alone(&mut cluster), "+OK");
    cluster.crash(OWNER);
    cluster.sides.clear();
    cluster.pass(5_000);
    assert!(versions(&cluster, STAND_IN).owes());
    cluster
}

fn decommission(cluster: &mut Cluster, more: &str) {
    cluster.does(&format!("NODE DECOMMISSION {}{more}", id(STAND_IN)));
}

#[test]
fn a_stand_in_that_reboots_while_it_leaves_brings_its_writes_home() {
    let outcome = |planted| {
        let mut cluster = with_hint(planted, None);
        decommission(&mut cluster, "");
        cluster.pass(5_000);
        cluster.crash(STAND_IN);
        cluster.pass(20_000);
        let is_awaited = cluster.says("NODE LIST").contains("awaited");
        [OWNER, STAND_IN].into_iter().for_each(|n| cluster.start(n));
        cluster.pass(20_000);
        assert!(is_struck(&cluster, STAND_IN));
        (is_awaited, cluster.says_at(OWNER, "GET cart:1"))
    };
    assert_eq!(
        with_and_without(Mutant::StrikeSilent).map(outcome),
        [(true, "$4 milk".into()), (false, "$-1".into())]
    );
}

#[test]
fn one_that_never_comes_back_is_given_up_by_a_second_order_or_by_time() {
    for replace_after in [None, Some(Duration::from_secs(30))] {
        let mut cluster = with_cart(Planted::NONE, replace_after);
        decommission(&mut cluster, "");
        cluster.crash(STAND_IN);
        cluster.pass(20_000);
        assert!(!is_struck(&cluster, STAND_IN));
        if replace_after.is_none() {
            decommission(&mut cluster, "");
        }
        cluster.pass(20_000);
        assert!(is_struck(&cluster, STAND_IN), "{replace_after:?}");
    }
}

#[test]
fn an_owner_that_was_given_up_and_is_back_is_awaited_again() {
    let mut cluster = with_cart(Planted::NONE, None);
    cluster
        .does("KEYSPACE CREATE wide CONSISTENCY eventual REPLICATION quorum N=5 R=1 W=1 PARTIAL");
    let owns = |cluster: &Cluster, n| {
        let wide = cluster.core(0).catalog().get("wide").expect("declared");
        wide.partitions[0].replica_on(id(n)).is_some()
    };
    let target = (0..6).find(|n| !owns(&cluster, *n)).expect("one of six");
    let leaver = [STAND_IN, 5].into_iter().find(|n| *n != target).expect("two");
    cluster.delays[target] = 60_000; // The move takes its time.
    cluster.crash(leaver);
    cluster.pass(10_000);
    let asked = (0..3).find(|n| *n != target).expect("three");
    assert_eq!(cluster.says_at(asked, &format!("NODE DECOMMISSION {}", id(leaver))), "+OK");
    assert!(cluster.says_at(asked, "NODE LIST").contains("lost"));
    cluster.start(leaver);
    cluster.pass(10_000);
    cluster.crash(leaver);
    cluster.pass(10_000);
    assert!(cluster.says_at(asked, "NODE LIST").contains("awaited"));
}

/// Else it would forget its keys, as one that was an owner does, while its report makes it one.
#[test]
fn a_learner_that_has_reported_is_one_after_a_start() {
    let learner = |planted| {
        let mut cluster = with_cart(planted, None);
        // A large catalog is seldom saved of its own accord.
        let code = "#!lua name=l\nredis.register_function('f', function() end)\n--";
        let code = format!("{code}{}", "x".repeat(600_000));
        cluster.call(0, &["FUNCTION", "LOAD", &code].map(str::as_bytes).into_iter().collect());
        cluster.pass(15_000);
        cluster.does(&format!("KEYSPACE MOVE cart TO {}", id(STAND_IN)));
        let has_reported = (0..10_000).any(|_| {
            cluster.pass(1);
            cluster.core(STAND_IN).gateway.ops.values().any(|op| matches!(op.owner, Owner::Move(_)))
        });
        assert!(has_reported);
        cluster.crash(STAND_IN);
        cluster.start(STAND_IN);
        versions(&cluster, STAND_IN).members().learner
    };
    assert_eq!(
        with_and_without(Mutant::ReportBeforeSnapshot).map(learner),
        [Some(id(STAND_IN)), None]
    );
}

#[test]
fn without_keyspaces_over_quorums_nobody_waits_for_one_that_falls_silent() {
    let mut cluster = cluster(&[""; 6], |it| Config { rebalance: false, ..it });
    decommission(&mut cluster, "");
    cluster.crash(STAND_IN);
    cluster.pass(20_000);
    assert!(is_struck(&cluster, STAND_IN));
}

#[test]
fn one_that_speaks_and_hears_nobody_is_waited_for_only_where_it_may_have_writes() {
    let plain = cluster(&[""; 6], |it| Config { rebalance: false, ..it });
    let struck = [plain, with_cart(Planted::NONE, None)].map(|mut cluster| {
        cluster.cut = (0..6).filter(|n| *n != STAND_IN).map(|n| (id(n), id(STAND_IN))).collect();
        cluster.pass(15_000);
        decommission(&mut cluster, "");
        cluster.pass(20_000);
        is_struck(&cluster, STAND_IN)
    });
    assert_eq!(struck, [true, false]);
}

#[test]
fn one_that_starts_again_still_takes_no_writes_for_others() {
    let outcome = |planted| {
        let mut cluster = with_cart(planted, None);
        decommission(&mut cluster, "");
        cluster.pass(100);
        assert!(versions(&cluster, STAND_IN).members().leaves);
        cluster.crash(STAND_IN);
        cluster.start(STAND_IN);
        write_alone(&mut cluster) == "+OK"
    };
    assert_eq!(with_and_without(Mutant::ForgetLeaving).map(outcome), [false, true]);
}

#[test]
fn it_says_no_farewell_that_a_crash_would_make_it_forget() {
    let outcome = |planted| {
        let mut cluster = with_cart(planted, None);
        cluster.does("NODE DECOMMISSION 6"); // All founders register, and the register rests.
        cluster.pass(10_000);
        cluster.delays[STAND_IN] = 5_000;
        decommission(&mut cluster, "");
        let is_free = (0..20_000).any(|_| {
            cluster.pass(1);
            cluster.core(STAND_IN).is_free()
        });
        assert!(is_free);
        cluster.pass(3_000);
        cluster.crash(STAND_IN);
        cluster.delays[STAND_IN] = 0;
        cluster.start(STAND_IN);
        write_alone(&mut cluster) == "+OK" && is_struck(&cluster, STAND_IN)
    };
    assert_eq!(with_and_without(Mutant::FarewellBeforeSync).map(outcome), [false, true]);
}

/// It has taken a write between two decommissions.
#[test]
fn a_farewell_is_good_for_one_decommission() {
    let outcome = |planted, is_late: bool| {
        let mut cluster = with_hint(planted, None);
        decommission(&mut cluster, "");
        cluster.pass(20);
        let farewell = Content::Farewell(cluster.core(0).cluster.nodes.version());
        let packet = cluster.core(STAND_IN).packet(farewell);
        let say = |cluster: &mut Cluster| {
            let others = (0..6).filter(|n| *n != STAND_IN);
            cluster.mail.extend(others.map(|n| (id(STAND_IN), id(n), packet.clone())));
        };
        if !is_late {
            say(&mut cluster);
        }
        decommission(&mut cluster, " CANCEL");
        decommission(&mut cluster, "");
        if is_late {
            say(&mut cluster);
        }
        cluster.pass(10_000);
        is_struck(&cluster, STAND_IN)
    };
    for is_late in [false, true] {
        let struck = with_and_without(Mutant::BelieveOldFarewell).map(|it| outcome(it, is_late));
        assert_eq!(struck, [false, true], "{is_late}");
    }
}

#[test]
fn so_is_a_strike() {
    let cluster = cluster(&[""; 6], |it| Config { rebalance: false, ..it });
    let mut catalog = cluster.core(0).catalog().clone();
    let node = (0..6).map(id).find(|it| !catalog.holds_any(*it)).expect("three hold all");
    let leave = || Change::Nodes(NodeChange::Leave { node, heir: None, awaited: true });
    let strike = |version| Change::Nodes(NodeChange::Strike { node, register: Some(version) });
    catalog.change(leave());
    let first = catalog.register().version();
    catalog.change(Change::Nodes(NodeChange::Stay { node }));
    catalog.change(leave());
    catalog.change(strike(first));
    assert!(!catalog.register().is_gone(node));
    catalog.change(strike(catalog.register().version()));
    assert!(catalog.register().is_gone(node));
}

/// Under the next leader the strike could stand before that configuration: a node that is lost then is the second of
/// three old voters.
#[test]
fn no_strike_is_asked_for_before_the_voters_without_the_node_are_committed() {
    let is_asked = |planted| {
        let mut trio = Trio::four(planted);
        let leader = trio.leader(CATALOG_GROUP);
        trio.loses = |content| {
            let Content::Raft { group: CATALOG_GROUP, message, .. } = content else { return false };
            let raft::Message::Append { entries, .. } = message else { return false };
            entries.iter().any(|it| matches!(&it.kind, raft::Kind::Config(it) if !it.is_joint()))
        };
        let order = format!("NODE DECOMMISSION {}", id((leader + 1) % 3));
        assert_eq!(trio.run(leader, 1, &["KEYSPACE DROP account"]), "+OK");
        let others: Vec<String> =
            (0..4).filter(|n| *n != (leader + 1) % 3).map(|n| id(n).to_string()).collect();
        assert_eq!(
            trio.run(leader, 1, &[&format!("KEYSPACE MOVE default TO {}", others.join(","))]),
            "+OK"
        );
        trio.moved();
        assert_eq!(trio.run(leader, 1, &[&order]), "+OK");
        trio.turn_until(|it| {
            it.nodes[leader].0.core().gateway.ops.values().any(|op| op.owner == Owner::Steward)
        })
    };
    assert_eq!(with_and_without(Mutant::StrikeUnsettled).map(is_asked), [false, true]);
}

#[test]
fn of_two_owners_that_leave_the_one_that_is_lost_goes_first() {
    for (quorums, lost) in [("quorum N=2 R=1 W=2", 4), ("quorum N=2 R=1 W=2", 5)] {
        let mut cluster = cluster(&[""; 7], |it| Config { rebalance: false, ..it });
        cluster.does(&format!("KEYSPACE CREATE cart CONSISTENCY eventual REPLICATION {quorums}"));
        cluster.does("SET cart:1 milk");
        let owners = |cluster: &Cluster| versions(cluster, 0).members().owners;
        for (new, kept) in [(4, None), (5, Some(id(4)))] {
            let kept = kept.or(owners(&cluster).iter().find(|it| *it != id(new))).expect("two");
            cluster.says(&format!("KEYSPACE MOVE cart TO {kept},{}", id(new)));
            cluster.comes_to_rest();
        }
        assert_eq!(owners(&cluster), [id(4), id(5)].into_iter().collect());
        let mut catalog = cluster.core(0).catalog().clone();
        for node in [id(4), id(5)] {
            catalog.change(Change::Nodes(NodeChange::Leave { node, heir: None, awaited: true }));
        }
        let (plan, _) = catalog.planned(&|node| node != id(lost), &Default::default());
        let moves: Vec<_> = plan.iter().filter(|it| it.name == "cart").collect();
        assert!(moves.len() == 2 && !moves[0].to.contains(&id(lost)), "{lost}: {plan:?}");
    }
}

#[test]
fn a_decommission_ends_beside_an_older_release_and_across_its_upgrade() {
    for upgrades in [false, true] {
        let level = |it: &Config| if it.node == id(5) { 41 } else { it.level };
        let mut cluster =
            cluster(&[""; 6], move |it| Config { rebalance: false, level: level(&it), ..it });
        cluster.does(&format!("{DECLARE} N=3 R=2 W=2 SLOPPY"));
        cluster.crash(STAND_IN);
        decommission(&mut cluster, "");
        cluster.pass(10);
        let standing = cluster.core(0).cluster.nodes.get(id(STAND_IN)).map(|it| it.standing);
        assert_eq!(standing, Some(crate::Standing::Leaving { heir: None, awaited: false }));
        cluster.start(STAND_IN);
        if upgrades {
            let old = core::mem::replace(&mut cluster.configure, Box::new(config));
            cluster.configure = Box::new(move |n| Config { level: crate::LEVEL, ..old(n) });
            cluster.crash(5);
            cluster.start(5);
        }
        cluster.pass(20_000);
        assert!(is_struck(&cluster, STAND_IN), "{upgrades}");
        assert_eq!(cluster.core(0).level > 41, upgrades);
    }
}
