//! Which nodes vote in the catalog's group.

use super::Nodes;
use alloc::collections::BTreeSet;
use alloc::vec::Vec;
use stdx::{NodeId, NodeSet};

/// So many replicas of the catalog vote, if there are nodes for it: two may fail. More would only make each change of
/// the catalog wait for more disks.
const VOTERS: usize = 5;

impl Nodes {
    /// Who should vote in the catalog's group, now that `voters` do and only those who are `able` could begin to.
    /// An odd number, [`VOTERS`] at most; zones without a voter come first, then those who vote. Never fewer than there
    /// are, as long as there are nodes for it: it rather waits for one that is able.
    pub fn electorate(&self, voters: &NodeSet, able: impl Fn(NodeId) -> bool) -> NodeSet {
        let odd = |count: usize| count - usize::from(count.is_multiple_of(2) && count > 0);
        let seats = odd(self.members().count().min(VOTERS));
        let staying: Vec<NodeId> =
            self.members().map(|(node, _)| node).filter(|node| voters.contains(*node)).collect();
        if staying.len() == voters.len() && staying.len() >= seats {
            return self.separated(voters, able).unwrap_or_else(|| voters.clone());
        }
        let mut zones: BTreeSet<&str> = staying.iter().map(|node| &*self.all[node].zone).collect();
        let free: Vec<_> = self.members().filter(|(node, _)| !voters.contains(*node)).collect();
        let mut free: Vec<_> = free.into_iter().filter(|(node, _)| able(*node)).collect();
        let mut next = staying;
        next.sort_by_key(|node| !able(*node)); // If some must go, those who are silent.
        while next.len() < seats && !free.is_empty() {
            let at = free.iter().position(|(_, it)| !zones.contains(&*it.zone)).unwrap_or(0);
            let (node, registered) = free.remove(at);
            zones.insert(&registered.zone);
            next.push(node);
        }
        next.truncate(seats.min(odd(next.len())));
        let fewest = voters.len().min(seats);
        if next.len() < fewest { voters.clone() } else { next.into_iter().collect() }
    }

    /// One of two voters in a zone gives its seat to a node in a zone that has none, if there are such.
    fn separated(&self, voters: &NodeSet, able: impl Fn(NodeId) -> bool) -> Option<NodeSet> {
        let seats = |zone: &str| voters.iter().filter(|node| self.all[node].zone == zone).count();
        let zoned = || self.members().filter(|(_, it)| !it.zone.is_empty());
        let (comes, _) = zoned().find(|(node, it)| seats(&it.zone) == 0 && able(*node))?;
        let twice = zoned().filter(|(node, it)| voters.contains(*node) && seats(&it.zone) > 1);
        let (goes, _) = twice.max_by_key(|(node, it)| (seats(&it.zone), !able(*node)))?;
        Some(voters.iter().filter(|node| *node != goes).chain([comes]).collect())
    }
}
