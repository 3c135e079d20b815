//! The one timer of a shard's loop.

use crate::clock;
use std::future::pending;
use std::pin::Pin;
use stdx::Instant;
use tokio::time::Sleep;

/// Rings no later than it was last asked to. A timer of the runtime that is set to an earlier time than all others
/// costs a system call, and wakes the thread that sets it; a host's deadline moves with almost every step, mostly on.
/// So the timer is set anew only if it would ring too late: ringing early costs one look.
#[derive(Debug)]
pub(crate) struct Alarm {
    timer: Pin<Box<Sleep>>,
    at: Option<Instant>,
}

impl Alarm {
    /// An alarm that never rings.
    pub(crate) fn new() -> Alarm {
        Alarm { timer: Box::pin(tokio::time::sleep(std::time::Duration::ZERO)), at: None }
    }

    /// Is to ring at `deadline` at the latest.
    pub(crate) fn set(&mut self, deadline: Option<Instant>) {
        let Some(deadline) = deadline else { return };
        if self.at.is_some_and(|at| at <= deadline) {
            return;
        }
        let left = deadline.since(clock::mono());
        self.timer.as_mut().reset(tokio::time::Instant::now() + left);
        self.at = Some(deadline);
    }

    /// Until it rings.
    pub(crate) async fn rings(&mut self) {
        if self.at.is_none() {
            pending::<()>().await;
        }
        self.timer.as_mut().await;
        self.at = None;
    }
}
