//! When the log is read back ([`storage::Log::scrub`]), and who hears of a flaw.

use crate::journal::Keeper;
use crate::metrics::ScrubMetrics;
use crate::served::Served;
use crate::shard::Shard;
use node::Request;
use std::rc::Rc;
use stdx::Duration;
use storage::{Flaw, Scrubbed};

/// The log's thread is left alone for so many times as long as a piece took: commits wait while it reads.
const LEISURE: u32 = 100;
/// The least and the most time between two pieces.
const PAUSE: (Duration, Duration) = (Duration::from_millis(25), Duration::from_secs(10));
/// So often the log looks whether its files are there.
const ROLL_CALL: Duration = Duration::from_secs(5);

/// One pass after the other, with `rest` before each, until the log ends.
pub(crate) async fn run<P: Served>(
    shard: Rc<Shard<P>>,
    log: Keeper,
    rest: Duration,
    metrics: ScrubMetrics,
) {
    let (mut pause, mut known) = (rest, None);
    let mut calls = tokio::time::interval(ROLL_CALL);
    calls.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
    loop {
        let flawed = async {
            calls.tick().await;
            while !log.call_roll().await {
                calls.tick().await;
            }
        };
        let _ = tokio::time::timeout(pause, flawed).await;
        let Some((scrubbed, took)) = log.next_piece().await else { return };
        let mut found = None;
        pause = match scrubbed {
            Scrubbed::Sound(bytes) => {
                metrics.bytes.inc_by(bytes);
                (took * LEISURE).clamp(PAUSE.0, PAUSE.1)
            }
            Scrubbed::Flawed(flaw) => {
                shard.ask(Request::Vacate { before: flaw.before }).await;
                found = Some(flaw);
                PAUSE.0
            }
            Scrubbed::Done => {
                metrics.passes.inc();
                rest
            }
        };
        if found != known {
            report(known.as_ref(), found.as_ref(), &metrics);
            known = found;
        }
    }
}

fn report(gone: Option<&Flaw>, found: Option<&Flaw>, metrics: &ScrubMetrics) {
    metrics.flawed.set(i64::from(found.is_some()));
    if let Some(Flaw { file, .. }) = gone {
        tracing::warn!(file, "the damaged file is gone, and all it held was written anew");
    }
    if let Some(Flaw { file, offset, reason, .. }) = found {
        metrics.flaws.inc();
        tracing::error!(
            file,
            offset,
            reason,
            "the log cannot be read back: writing it anew; do not stop this node until that file is gone"
        );
    }
}
