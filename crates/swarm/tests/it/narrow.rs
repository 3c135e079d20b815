//! Links that carry less than is sent, amid the faults of any profile.

use crate::seeds::hold;
use swarm::Options;

#[test]
fn promises_are_kept_behind_narrow_links() {
    hold(0..24, &["snapshots installed"], Options::narrow);
    hold(4_718..4_719, &[], Options::narrow); // An only replica was rebalanced to a node that stops for good.
}
