//! How the loop ends: by an order to stop, or because the node was struck out.

use super::{Company, Turns};
use crate::clock;
use crate::served::Served;
use node::Request;
use protocol::Host;
use std::rc::Rc;
use stdx::Duration;
use tokio::sync::mpsc;

/// How long the node may take to say that its clients are gone, and they to hang up.
const FAREWELL: Duration = Duration::from_millis(250);
/// It waits no longer for others to lead in its place, however patient: whoever stops it may kill it after 10 s.
const HANDOVER: Duration = Duration::from_secs(3);

impl<P: Served> Turns<P> {
    /// Turns until `stop`, then hands over, drains and ends the log. One that is dismissed has nobody to hear it.
    pub(crate) async fn run(mut self, mut stop: mpsc::Receiver<Company>, config: &node::Config) {
        let shard = Rc::clone(&self.shard);
        let stopped = async {
            let company = self.until(stop.recv()).await;
            drop(stop);
            self.step_down(company, config).await;
        };
        let is_dismissed = tokio::select! {
            biased;
            () = shard.dismissed.notified() => true,
            () = stopped => false,
        };
        // Or in the last round.
        if is_dismissed || std::pin::pin!(shard.dismissed.notified()).enable() {
            self.progress.dismissed();
        }
        self.log.join();
        self.tables.join();
    }

    async fn step_down(&mut self, company: Option<Company>, config: &node::Config) {
        // Beyond that an election without this node would have been quicker.
        self.resign(config.election.1.min(HANDOVER)).await;
        self.drain(config.request_timeout).await;
        if let Some((others, own)) = company {
            drop(own);
            self.until(others.closed()).await;
        }
    }

    async fn until<T>(&mut self, event: impl Future<Output = T>) -> T {
        tokio::pin!(event);
        loop {
            self.round();
            tokio::select! {
                biased;
                outcome = &mut event => return outcome,
                () = self.wait() => {}
            }
        }
    }

    /// Lets others lead. Clients are served meanwhile, as at any node.
    async fn resign(&mut self, patience: Duration) {
        let until = clock::mono() + patience;
        let mut is_told = false;
        while clock::mono() < until {
            is_told = is_told || self.shard.host.borrow_mut().request(Request::Resign).is_ok();
            self.round();
            let is_busy = |host: &Host<P>| host.ready() || host.core().is_resigning();
            if is_told && !is_busy(&self.shard.host.borrow()) {
                return;
            }
            let _ = tokio::time::timeout(Duration::from_millis(20), self.wait()).await;
        }
    }

    async fn drain(&mut self, patience: Duration) {
        let shard = Rc::clone(&self.shard);
        shard.draining.set(true);
        shard.drained.notify_waiters();
        shard.clients.borrow().values().for_each(|conn| conn.changed.notify_one());
        let (until, mut is_told) = (clock::mono() + patience, false);
        loop {
            is_told = is_told || shard.host.borrow_mut().request(Request::Drain).is_ok();
            self.round();
            let left = until.since(clock::mono());
            if shard.quiet() && !shard.host.borrow().ready() {
                break;
            }
            if left.is_zero() {
                tracing::warn!("closing clients that still wait for answers");
                break;
            }
            let _ = tokio::time::timeout(left.min(Duration::from_millis(20)), self.wait()).await;
        }
        for conn in shard.clients.borrow().values() {
            conn.cut();
        }
        // The node hears of it and says so: elements that its clients waited for go to others.
        let until = clock::mono() + FAREWELL;
        while clock::mono() < until
            && (shard.host.borrow().ready()
                || shard.clients.borrow().len() + shard.lines.count() > 0)
        {
            let _ = tokio::time::timeout(Duration::from_millis(5), self.wait()).await;
            self.round();
        }
    }
}
