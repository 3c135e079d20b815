//! Backups are taken and restored whatever else goes wrong.

use crate::seeds::hold;
use stdx::{Mutant, Planted};
use swarm::{Options, run_seed};

#[test]
fn backups_amid_faults_are_what_replicas_were() {
    hold(
        0..30,
        &["backups compared", "restores compared", "pieces restored together"],
        Options::backups,
    );
}

#[test]
fn broken_backups_are_found() {
    crate::quiet();
    for mutant in [Mutant::BackupTorn, Mutant::BackupEndsEarly, Mutant::BackupSkipsEntry] {
        let planted = Planted::one(mutant);
        let holds =
            |seed| run_seed(seed, Options { planted, ..Options::backups(seed) }).verdict.is_ok();
        assert!(!(0..100).all(holds), "{mutant:?}");
    }
}
