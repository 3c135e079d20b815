use super::*;
use crate::api::Address;
use crate::catalog::{Change, Changed, NodeChange};
use crate::contract::Contract;
use stdx::Prng;

const ALL: Able<'_> = &|_| true;

/// A cluster of `zones.len()` nodes that were founded as three, with so many keyspaces declared before the others came.
fn catalog(zones: &[&str], keyspaces: usize) -> Catalog {
    let mut catalog = Catalog::founding(&[1, 2, 3].map(NodeId), &Contract::standard(3));
    for i in 1..keyspaces {
        let name = format!("k{i:03}");
        let create = Change::Create { name: name.clone(), contract: Contract::standard(3) };
        let Changed::Announced(epoch) = catalog.change(create) else { panic!("not announced") };
        catalog.change(Change::Activate { name, epoch });
    }
    for (id, zone) in (1..).zip(zones) {
        let address = Address { peer: format!("{id}:1"), client: format!("{id}:2") };
        if id > 3 {
            let (zone, replaces) = (String::new(), None);
            let invite = NodeChange::Invite { disk: id, address: address.clone(), zone, replaces };
            assert_eq!(catalog.change(Change::Nodes(invite)), Changed::Invited(NodeId(id)));
        }
        let (node, zone) = (NodeId(id), String::from(*zone));
        let present = NodeChange::Present { node, disk: id, address, zone };
        assert_eq!(catalog.change(Change::Nodes(present)), Changed::Decided);
    }
    catalog.check();
    catalog
}

fn carried_out(catalog: &mut Catalog, plan: &[Planned]) {
    for planned in plan {
        assert_eq!(
            catalog.next_move(ALL, &Room::default()).as_ref(),
            Some(planned),
            "the preview is what is done"
        );
        catalog.announce_move(&planned.name, &planned.to);
        assert_eq!(catalog.next_move(ALL, &Room::default()), None, "one at a time");
        let epoch = catalog.epoch;
        catalog.end_move(&planned.name, epoch, false);
        catalog.check();
    }
    assert_eq!(catalog.next_move(ALL, &Room::default()), None);
}

#[test]
fn replicas_are_spread_within_a_tenth() {
    for nodes in [4, 5, 7, 9] {
        let mut catalog = catalog(&vec![""; nodes], 60);
        catalog.change(Change::Nodes(NodeChange::Balance { wanted: true }));
        let plan = catalog.planned(ALL, &Room::default()).0;
        carried_out(&mut catalog, &plan);
        let loads = catalog.loads(ALL);
        let held = loads.values().map(|load| load.replicas);
        let (most, least) = (held.clone().max().unwrap(), held.min().unwrap());
        assert!(most - least <= 1, "{loads:?}");
        // No more is moved than must be.
        let mean = 180 / nodes;
        assert!(plan.len() <= (nodes - 3) * (mean + 1), "{} moves for {nodes} nodes", plan.len());
    }
}

/// Keyspaces without a leader count their epochs in another way.
#[test]
fn a_preview_goes_on_after_keyspaces_over_quorums() {
    let mut catalog = catalog(&[""; 5], 1);
    catalog.change(Change::Raise { level: crate::LEVEL });
    for words in
        ["eventual REPLICATION quorum N=4 CONFLICT lww", "linearizable REPLICATION abd N=4"]
    {
        let words: Vec<&str> = ["CONSISTENCY"].into_iter().chain(words.split(' ')).collect();
        let contract = crate::contract::parse(&words, 5).expect("a contract");
        let name = String::from(words[3]);
        let Changed::Announced(epoch) =
            catalog.change(Change::Create { name: name.clone(), contract })
        else {
            panic!("{name} is not announced")
        };
        catalog.change(Change::Activate { name, epoch });
    }
    let all = |node: &NodeId| catalog.partitions().all(|(_, it)| it.replica_on(*node).is_some());
    let node = (1..=5).map(NodeId).find(all).expect("12 replicas on 5 nodes");
    let leave = NodeChange::Leave { node, heir: None, awaited: true };
    assert_eq!(catalog.change(Change::Nodes(leave)), Changed::Decided);
    assert_eq!(catalog.planned(ALL, &Room::default()).0.len(), 3);
}

#[test]
fn a_node_that_leaves_is_emptied_and_zones_are_kept() {
    let mut catalog = catalog(&["a", "b", "c", "a", "b"], 20);
    let leave = NodeChange::Leave { node: NodeId(2), heir: None, awaited: true };
    assert_eq!(catalog.change(Change::Nodes(leave)), Changed::Decided);
    let plan = catalog.planned(ALL, &Room::default()).0;
    assert_eq!(plan.len(), 20);
    assert!(plan.iter().all(|it| it.to.contains(&NodeId(5))), "the other one in zone b: {plan:?}");
    assert_eq!(
        catalog.next_move(&|node| node.0 != 5, &Room::default()).map(|it| it.to),
        Some([1, 3, 4].map(NodeId).into())
    );
    carried_out(&mut catalog, &plan);
    assert!(!catalog.holds_any(NodeId(2)));
    assert_eq!(
        catalog.change(Change::Nodes(NodeChange::Strike { node: NodeId(2), register: None })),
        Changed::Decided
    );
    assert!(catalog.register().is_gone(NodeId(2)));
    catalog.check();
}

/// Whatever comes and goes: no number twice, no replica on a node that there is not, every plan ends.
#[test]
fn any_order_of_changes() {
    for seed in 0..60 {
        let prng = &mut Prng::new(seed);
        let mut catalog = catalog(&["a", "b", "a", "", "c"], 6);
        let (mut disk, mut highest) = (100, 5);
        for _ in 0..60 {
            let node = NodeId(prng.range(1, highest));
            let change = match prng.below(6) {
                0 => {
                    disk += 1;
                    let address = Address { peer: format!("{}:1", disk % 7), ..Address::default() };
                    let replaces = prng.chance(1, 4).then_some(node);
                    NodeChange::Invite { disk, address, zone: String::new(), replaces }
                }
                1 => {
                    let known = catalog.register().get(node).cloned();
                    let Some(crate::Registered { disk: Some(disk), address, zone, .. }) = known
                    else {
                        continue;
                    };
                    NodeChange::Present { node, disk, address, zone }
                }
                2 => NodeChange::Leave { node, heir: None, awaited: true },
                3 => NodeChange::Stay { node },
                4 => NodeChange::Strike { node, register: None },
                _ => NodeChange::Balance { wanted: prng.chance(1, 2) },
            };
            if let Changed::Invited(node) = catalog.change(Change::Nodes(change)) {
                assert!(node.0 > highest, "seed {seed}: {node} again");
                highest = node.0;
            }
            catalog.check();
            if prng.chance(1, 3) {
                let plan = catalog.planned(ALL, &Room::default()).0;
                carried_out(&mut catalog, &plan);
            }
        }
    }
}

#[test]
fn no_more_is_planned_for_a_node_than_its_disk_holds() {
    let leave = NodeChange::Leave { node: NodeId(2), heir: None, awaited: true };
    let balance = NodeChange::Balance { wanted: true };
    for (zones, change, waits) in [
        ([""; 4], &leave, true),
        ([""; 4], &balance, false),
        (["a", "a", "b", "c"], &balance, false),
    ] {
        let mut catalog = catalog(&zones, 20);
        catalog.change(Change::Nodes(change.clone()));
        let sizes = catalog.partitions().map(|(_, it)| (it.group, 10)).collect();
        let (plan, rest) =
            catalog.planned(ALL, &Room { capacities: [(NodeId(4), 39)].into(), sizes });
        assert_eq!((plan.len(), rest.is_some()), (3, waits), "{zones:?}");
    }
}

#[test]
fn moves_from_a_node_that_leaves_go_side_by_side_only_while_they_are_known_to_be_small() {
    for (size, expected) in [(Some(0), 32), (Some(5 << 20), 4), (Some(16 << 20), 1), (None, 1)] {
        let mut catalog = catalog(&[""; 4], 40);
        catalog.change(Change::Nodes(NodeChange::Leave {
            node: NodeId(2),
            heir: None,
            awaited: true,
        }));
        let sizes = catalog.partitions().filter_map(|(_, it)| Some((it.group, size?))).collect();
        let (room, mut begun) = (Room { sizes, ..Room::default() }, 0);
        while let Some(planned) = catalog.next_move(ALL, &room) {
            catalog.announce_move(&planned.name, &planned.to);
            begun += 1;
        }
        assert_eq!(begun, expected, "{size:?}");
    }
}

#[test]
fn a_witness_does_not_keep_a_partition_in_the_zone_of_its_leaders() {
    for (zones, change) in [
        (&["e", "e", "w", "w", "t"][..], NodeChange::Balance { wanted: true }),
        (&["e", "e", "w", "w", "w", "e"], NodeChange::Balance { wanted: true }),
        (
            &["e", "e", "w", "w", "w", "e"],
            NodeChange::Leave { node: NodeId(1), heir: None, awaited: true },
        ),
    ] {
        let mut catalog = catalog(zones, 1);
        let contract = crate::contract::parse(&["REPLICATION raft N=3 WITNESS ZONE e"], 3).unwrap();
        for name in (0..8).map(|i| format!("k{i}")) {
            let create = Change::Create { name: name.clone(), contract: contract.clone() };
            let Changed::Announced(epoch) = catalog.change(create) else { panic!("not announced") };
            catalog.change(Change::Activate { name: name.clone(), epoch });
            // Where the witness is depends on where it was.
            for to in [[1, 4, 5], [1, 4, 3], [1, 3, 2]] {
                catalog.announce_move(&name, &to.map(NodeId));
                catalog.end_move(&name, catalog.epoch, false);
            }
        }
        let homes = |catalog: &Catalog| -> Vec<[bool; 2]> {
            let declared = catalog.partitions().filter(|(it, _)| it.name != "default");
            let kinds = declared.map(|(_, it)| {
                let home = it.members.iter().filter(|(_, node)| zones[node.0 as usize - 1] == "e");
                [false, true]
                    .map(|kind| home.clone().any(|(id, _)| contract.is_witness(*id) == kind))
            });
            kinds.collect()
        };
        assert!(homes(&catalog).contains(&[true, true]), "{:?}", homes(&catalog));
        let before = homes(&catalog);
        catalog.change(Change::Nodes(change));
        let plan = catalog.planned(ALL, &Room::default()).0;
        carried_out(&mut catalog, &plan);
        let kept = before.iter().zip(homes(&catalog)).all(|([was, _], [is, _])| is || !was);
        assert!(kept && !plan.is_empty(), "{zones:?}: {plan:?}");
    }
}

fn declare(catalog: &mut Catalog, words: &str) {
    let contract =
        crate::contract::parse(&Vec::from_iter(words.split(' ')), 7).expect("a contract");
    let create = Change::Create { name: "k".into(), contract };
    let Changed::Announced(epoch) = catalog.change(create) else { panic!("not announced") };
    catalog.change(Change::Activate { name: "k".into(), epoch });
}

fn rebalance(catalog: &mut Catalog) {
    catalog.change(Change::Nodes(NodeChange::Balance { wanted: true }));
    let plan = catalog.planned(ALL, &Room::default()).0;
    carried_out(catalog, &plan);
}

#[test]
fn no_zone_has_a_majority_of_five_replicas_in_three_zones() {
    let most_in_one = |catalog: &Catalog| {
        let each = catalog.get("k").unwrap().partitions.iter().map(nodes);
        let most = |all: Vec<NodeId>| all.iter().map(|it| catalog.neighbours(*it, &all)).max();
        each.filter_map(most).max().unwrap()
    };
    for (level, at_first) in [(28, 3), (29, 2)] {
        let mut catalog = catalog(&["a", "a", "a", "b", "c", "b", "c"], 1);
        catalog.change(Change::Raise { level });
        declare(&mut catalog, "REPLICATION raft N=5 PARTITIONS 12");
        assert_eq!(most_in_one(&catalog), at_first, "older nodes must place them alike");
        catalog.change(Change::Raise { level: 29 });
        rebalance(&mut catalog);
        assert_eq!(most_in_one(&catalog), 2);
    }
}

#[test]
fn rebalancing_gives_each_partition_a_replica_in_the_zone_of_its_leaders() {
    let mut catalog = catalog(&["a", "b", "c", "d", "a", "b", "c"], 1);
    catalog.change(Change::Raise { level: crate::LEVEL });
    declare(&mut catalog, "PARTITIONS 8");
    let contract =
        Contract { zone: Some("d".into()), ..catalog.get("k").unwrap().contract.clone() };
    assert_eq!(catalog.change(Change::Alter { name: "k".into(), contract }), Changed::Decided);
    let astray = |it: &Catalog| it.partitions().filter(|(k, one)| it.is_astray(k, one)).count();
    assert!(astray(&catalog) > 0);
    rebalance(&mut catalog);
    assert_eq!(astray(&catalog), 0);
}

#[test]
fn what_is_short_of_a_replica_leaves_first_and_beside_an_operators_move() {
    let mut catalog = catalog(&[""; 6], 4);
    for (name, to) in [("k001", [1, 2, 4]), ("k003", [2, 4, 5])] {
        catalog.announce_move(name, &to.map(NodeId));
        catalog.end_move(name, catalog.epoch, false);
    }
    for node in [3, 5].map(NodeId) {
        catalog.change(Change::Nodes(NodeChange::Leave { node, heir: None, awaited: true }));
    }
    let next = |it: &Catalog, able| it.next_move(able, &Room::default()).map(|it| it.name);
    assert_eq!(next(&catalog, ALL).unwrap(), "default");
    assert_eq!(next(&catalog, &|node| node.0 != 5).unwrap(), "k003");
    let replica = catalog.get("k002").unwrap().partitions[0].replica_on(NodeId(1)).unwrap();
    catalog.change(Change::Damaged { replicas: vec![replica] });
    assert_eq!(catalog.announce_move("k001", &[1, 2, 6].map(NodeId)), Changed::Moving(3));
    let planned = catalog.next_move(ALL, &Room::default()).unwrap();
    assert_eq!(planned.name, "k002");
    catalog.announce_move(&planned.name, &planned.to);
    assert_eq!(next(&catalog, ALL), None);
}

#[test]
fn the_fewest_replicas_go_first_and_beside_moves_that_keep_the_node() {
    let mut catalog = catalog(&[""; 7], 3);
    for name in ["k001", "k002"] {
        catalog.announce_move(name, &[1, 2, 3, 4, 5].map(NodeId));
        catalog.end_move(name, catalog.epoch, false);
    }
    catalog.announce_move("default", &[1, 2, 3, 4].map(NodeId));
    let replica = catalog.get("k002").unwrap().partitions[0].replica_on(NodeId(1)).unwrap();
    catalog.change(Change::Damaged { replicas: vec![replica] });
    catalog.change(Change::Nodes(NodeChange::Leave {
        node: NodeId(3),
        heir: None,
        awaited: false,
    }));
    let planned = catalog.next_move(&|node| node.0 != 3, &Room::default());
    assert_eq!(planned.unwrap().name, "k002");
}

#[test]
fn a_repair_is_given_up_if_its_node_leaves() {
    let mut catalog = catalog(&[""; 4], 1);
    let replica = catalog.get("default").unwrap().partitions[0].replica_on(NodeId(3)).unwrap();
    catalog.change(Change::Damaged { replicas: vec![replica] });
    assert_eq!(catalog.announce_move("default", &[1, 2, 3].map(NodeId)), Changed::Moving(3));
    assert!(catalog.stalled(ALL).is_none());
    catalog.change(Change::Nodes(NodeChange::Leave { node: NodeId(3), heir: None, awaited: true }));
    assert!(catalog.stalled(ALL).is_some());
}

#[test]
fn a_wave_is_what_would_be_planned_one_by_one() {
    let (mut prng, mut longest) = (Prng::new(1), 0);
    for _ in 0..100 {
        let zones: Vec<&str> = (0..6).map(|_| *prng.pick(&["", "e", "w"])).collect();
        let mut catalog = catalog(&zones, 20);
        for (name, clauses) in [
            ("v", "REPLICATION raft N=3 WITNESS PARTITIONS 30"),
            ("x", "CONSISTENCY eventual REPLICATION quorum N=3 PARTITIONS 2"),
        ] {
            let contract = crate::contract::parse(&[clauses], 6).unwrap();
            let create = Change::Create { name: name.into(), contract };
            let Changed::Announced(epoch) = catalog.change(create) else { panic!("not announced") };
            catalog.change(Change::Activate { name: name.into(), epoch });
        }
        for node in [prng.range(1, 6), prng.range(1, 6)].map(NodeId) {
            catalog.change(Change::Nodes(NodeChange::Leave { node, heir: None, awaited: true }));
        }
        let sizes = catalog.partitions().map(|(_, it)| (it.group, prng.below(1 << 20))).collect();
        let capacities = (1..=6).map(|node| (NodeId(node), prng.below(30 << 20))).collect();
        let room = Room { capacities, sizes };
        let wave = catalog.next_moves(ALL, &room, usize::MAX);
        let one_by_one = core::iter::from_fn(|| {
            let next = catalog.next_move(ALL, &room)?;
            assert_eq!(catalog.announce_move(&next.name, &next.to), Changed::Moving(3));
            Some(next)
        });
        assert_eq!(wave, one_by_one.collect::<Vec<_>>());
        longest = longest.max(wave.len());
    }
    assert_eq!(longest, 32);
}

#[test]
fn the_move_of_a_keyspace_passes_over_no_partition_that_is_going_elsewhere() {
    let all = [1, 2, 3].map(NodeId);
    for (level, first, is_recalled, goes_on) in [
        (crate::LEVEL, &[1, 3][..], false, false),
        (crate::LEVEL, &[1, 2, 3], true, false),
        (crate::LEVEL, &[1, 2, 3], false, true),
        (crate::level::WHOLE_MOVE - 1, &[1, 3], false, true),
    ] {
        let mut catalog = catalog(&[""; 3], 1);
        catalog.change(Change::Raise { level });
        declare(&mut catalog, "REPLICATION raft N=3 PARTITIONS 2");
        catalog.announce_move("k", &all[..2]);
        let begun: Vec<_> = catalog.moves().map(|(of, it)| (of.name.clone(), it.epoch)).collect();
        begun.iter().for_each(|(name, epoch)| catalog.end_move(name, *epoch, false));
        catalog.announce_move("k/0", &Vec::from_iter(first.iter().copied().map(NodeId)));
        if is_recalled {
            catalog.recall_move("k/0");
        }
        assert_eq!(catalog.announce_move("k", &all) == Changed::Moving(3), goes_on, "{first:?}");
    }
}
