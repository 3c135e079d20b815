use super::*;
use stdx::NodeSet;

/// Nodes 1, 2, ... in these zones.
fn nodes(zones: &[&str]) -> Nodes {
    let mut nodes = Nodes::founding([]);
    for (disk, zone) in (1..).zip(zones) {
        let address = Address { peer: format!("{disk}:1"), client: format!("{disk}:2") };
        let Changed::Invited(node) = nodes.invite(disk, address.clone(), String::new(), None)
        else {
            panic!("not invited");
        };
        assert_eq!(nodes.present(node, disk, address, (*zone).into()), Changed::Decided);
        nodes.check();
    }
    nodes
}

fn set(ids: &[u64]) -> NodeSet {
    ids.iter().copied().map(NodeId).collect()
}

#[test]
fn who_votes() {
    for (count, voters, able, expected) in [
        (1, &[1][..], &[][..], &[1][..]),
        (2, &[1], &[2], &[1]),
        (3, &[1], &[2, 3], &[1, 2, 3]),
        // Two votes are no better than one, and no worse than three that wait for each other.
        (3, &[1], &[2], &[1]),
        (4, &[1, 2, 3], &[4], &[1, 2, 3]),
        (5, &[1, 2, 3], &[4, 5], &[1, 2, 3, 4, 5]),
        (5, &[1, 2, 3], &[4], &[1, 2, 3]),
        (7, &[1, 2, 3, 4, 5], &[6, 7], &[1, 2, 3, 4, 5]),
        // One leaves, one is dead: the third goes on alone.
        (2, &[1, 2, 3], &[1], &[1]),
        (2, &[1, 2, 3], &[2], &[2]),
        // Founded with that many.
        (7, &[1, 2, 3, 4, 5, 6, 7], &[], &[1, 2, 3, 4, 5, 6, 7]),
        (4, &[1, 2, 3, 4], &[], &[1, 2, 3, 4]),
    ] {
        let nodes = nodes(&vec![""; count]);
        let next = nodes.electorate(&set(voters), |node| able.contains(&node.0));
        assert_eq!(next, set(expected), "of {count}, {voters:?} voting, {able:?} able");
    }
}

#[test]
fn votes_are_spread_over_zones() {
    let nodes = nodes(&["a", "a", "a", "b", "c"]);
    assert_eq!(nodes.electorate(&set(&[1]), |_| true), set(&[1, 2, 3, 4, 5]));
    let four = NodeSet::from_iter([NodeId(1)]);
    let able = |node: NodeId| node.0 != 5;
    assert_eq!(nodes.electorate(&four, able), set(&[1, 2, 4]), "three seats: zone b comes first");
    let late = self::nodes(&["a", "a", "b", "c"]);
    for voters in [[1, 2, 3], [1, 3, 4]] {
        assert_eq!(late.electorate(&set(&voters), |_| true), set(&[1, 3, 4]));
    }
    assert_eq!(late.electorate(&set(&[1, 2, 3]), |node| node.0 != 4), set(&[1, 2, 3]));
}
