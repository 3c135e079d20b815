//! Every kind of world beside every other, under every profile of faults.
//!
//! Each other campaign adds one hardship to the usual worlds, so a bug that takes two of them hides from all
//! (docs/decisions/2027-01-08-lives-in-order.md). Here each is there or not as the seed says, and no profile is rarer
//! than another (Groce et al. 2012, "Swarm Testing").

use crate::options::Options;
use crate::setup::{Profile, Workload};
use stdx::Prng;

impl Options {
    /// Two or three hardships at once, in most seeds.
    pub fn crossed(seed: u64) -> Options {
        let prng = &mut Prng::new(seed).fork(124);
        let profile = *prng.pick(&Profile::FAULTY);
        // Their schedules are written for three nodes.
        let scripted = matches!(profile, Profile::Restored | Profile::Upgrades);
        let mut drawn = || prng.chance(1, 4);
        let changes = (drawn() && !scripted).then_some(true);
        let hasty = drawn();
        let (queues, collections) = (drawn() && drawn(), drawn() && drawn());
        let workloads = [
            (hasty, Workload::Append),
            (queues, Workload::Queues),
            (collections, Workload::Collections),
        ];
        Options {
            profile: Some(profile),
            workload: workloads.into_iter().find_map(|(is, workload)| is.then_some(workload)),
            moves: changes,
            joins: changes,
            cuts: changes,
            witness_replica: drawn(),
            rebuilds: drawn(),
            backups: drawn(),
            narrow: drawn(),
            stalls: drawn(),
            sleepy: drawn(),
            starved: drawn(),
            cramped: drawn(),
            uneven: drawn(),
            orders: drawn(),
            ambush: drawn(),
            hasty,
            ..Options::default()
        }
    }
}
