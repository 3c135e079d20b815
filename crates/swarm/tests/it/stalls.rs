//! Disks that stall together, amid the faults of any profile.

use crate::seeds::hold;
use swarm::Options;

#[test]
fn promises_are_kept_while_disks_stall() {
    hold(0..48, &["refused for stalled disks"], Options::stalls);
}
