//! Which faults a profile has, how often and for how long.

use crate::setup::{Profile, Workload, ms};
use sim::NemesisConfig;
use stdx::Prng;

/// The faults that are drawn, if any are.
pub(crate) fn nemesis(of: Profile, workload: Workload, prng: &mut Prng) -> Option<NemesisConfig> {
    let none = NemesisConfig {
        gap: (ms(20), ms(prng.range(150, 1_000))),
        lasts: (ms(20), ms(prng.range(150, 1_500))),
        ..NemesisConfig::none()
    };
    let quiet_clock = workload.expires();
    match of {
        Profile::Calm | Profile::Rough | Profile::Restored | Profile::Upgrades => None,
        Profile::Crashes => {
            Some(NemesisConfig { crash: 6, crash_all: 2, pause: 3, slow_disk: 2, ..none })
        }
        Profile::Partitions => Some(NemesisConfig {
            isolate: 4,
            halves: 2,
            one_way: 3,
            bridge: 1,
            clog: 2,
            loss: 2,
            delay: 1,
            ..none
        }),
        Profile::Power => Some(NemesisConfig { crash: 4, slow_disk: 2, ..none }),
        Profile::Clocks => {
            let clock_jump = if quiet_clock { 0 } else { 4 };
            // Pauses too short for an election are the ones after which a leader acts on.
            let short = prng.chance(3, 4);
            let (gap, lasts) =
                if short { ((ms(20), ms(150)), (ms(20), ms(250))) } else { (none.gap, none.lasts) };
            Some(NemesisConfig { gap, lasts, pause: 6, clog: 1, slow_disk: 1, clock_jump, ..none })
        }
        Profile::Churn | Profile::Misreads => Some(NemesisConfig {
            gap: (ms(5), ms(120)),
            lasts: (ms(60), ms(prng.range(200, 600))),
            crash: 4,
            crash_all: 2,
            pause: 6,
            isolate: 6,
            halves: 1,
            one_way: 3,
            clog: 5,
            loss: 4,
            slow_disk: 1,
            ..none
        }),
        Profile::Damaged => Some(NemesisConfig { crash: 4, pause: 3, ..none }),
        Profile::Rot => Some(restarts(prng)),
        Profile::Leases => Some(NemesisConfig {
            gap: (ms(5), ms(100)),
            lasts: (ms(40), ms(prng.range(100, 300))),
            crash: 2,
            pause: 4,
            isolate: 4,
            one_way: 5,
            bridge: 3,
            clog: 5,
            loss: 1,
            ..none
        }),
        Profile::Disks => {
            let disks = NemesisConfig { slow_disk: 2, fail_sync: 3, full_disk: 3, ..none };
            Some(NemesisConfig { crash: 3, crash_all: 1, ..disks })
        }
        Profile::Mixed => {
            let all =
                NemesisConfig { gap: none.gap, lasts: none.lasts, ..NemesisConfig::default() };
            Some(if quiet_clock { NemesisConfig { clock_jump: 0, ..all } } else { all })
        }
    }
}

/// Many short crashes: only a start finds what has rotted.
fn restarts(prng: &mut Prng) -> NemesisConfig {
    NemesisConfig {
        gap: (ms(20), ms(prng.range(150, 600))),
        lasts: (ms(20), ms(prng.range(100, 500))),
        crash: 10,
        crash_all: 1,
        pause: 2,
        isolate: 2,
        clog: 1,
        slow_disk: 1,
        ..NemesisConfig::none()
    }
}

/// Failures that some profiles have in some seeds; and the mix of `Mixed`.
pub(crate) fn mixed(profile: Profile, mut faults: NemesisConfig, mix: &mut Prng) -> NemesisConfig {
    match profile {
        Profile::Crashes if mix.chance(1, 2) => {
            faults.slow_node = 2;
            faults.crash_stop = u64::from(mix.chance(1, 2));
        }
        Profile::Partitions => {
            if mix.chance(1, 2) {
                (faults.send_omission, faults.receive_omission, faults.slow_link) = (2, 2, 2);
            }
            // Whoever leads is gone, or does not know yet that it does not.
            if mix.chance(2, 3) {
                (faults.crash, faults.pause) = (1, 3);
            }
        }
        Profile::Mixed => {
            for weight in faults.weights() {
                if mix.chance(1, 3) {
                    *weight = 0;
                }
            }
            // One at most: with two nodes gone, a keyspace of three may have lost its majority.
            match mix.below(6) {
                0 => faults.crash_stop = 1,
                1 => faults.fail_stop = 1,
                _ => {}
            }
        }
        _ => {}
    }
    faults
}
