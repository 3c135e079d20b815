//! What the server does around a node: it looks after the log, and stops the node in good order when told to.

use crate::report::Verdict;
use crate::run::{Run, Token};
use sim::Fault;
use stdx::{Duration, Instant, NodeId};

/// The end of the load calls off a crash that is due, but not what leads up to it.
const LATEST: Duration = Duration::from_millis(100);

impl Run<'_> {
    /// In some worlds every second crash ends a stop, which has come as far as there was time.
    pub(crate) fn plan_stops(&mut self) {
        if self.setup.workload != crate::Workload::Queues && !self.prng.fork(998).chance(1, 4) {
            return;
        }
        for (at, fault) in
            self.plan.faults.iter().filter(|(at, _)| *at + LATEST < self.setup.length)
        {
            let prng = &mut self.prng.fork(998).fork(at.as_nanos() as u64);
            if let Fault::Crash(node) = fault
                && prng.chance(1, 2)
            {
                let ahead = Duration::from_millis(1 << prng.below(9));
                self.world.at(Instant(0) + at.saturating_sub(ahead), Token::Resign(*node).pack());
                self.world
                    .at(Instant(0) + at.saturating_sub(ahead / 2), Token::Drain(*node).pack());
            }
        }
    }

    /// At some ticks one log calls its roll and notes its end.
    pub(crate) fn call_roll(&mut self) -> Result<(), Verdict> {
        let nodes = self.setup.world.nodes;
        let node = NodeId(self.prng.fork(997).fork(self.world.now().0).range(1, 8 * nodes));
        let Some(log) = (node.0 <= nodes).then(|| self.world.log_mut(node)).flatten() else {
            return Ok(());
        };
        if log.call_roll() && !self.vacating.contains(&node) {
            return Err(Verdict::Unsafe(format!(
                "node {node} misses a sound file: {:?}",
                log.scrub(1)
            )));
        }
        let _ = log.note_end(); // After an error the next write fails, and the world asks why.
        Ok(())
    }
}
