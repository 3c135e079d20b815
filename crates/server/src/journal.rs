//! The log thread: the only place of a node that waits for a disk.

use crate::busy_poll::BusyPoll;
use crate::clock;
use crate::metrics::LogMetrics;
use std::path::Path;
use std::sync::{Arc, mpsc};
use std::thread::JoinHandle;
use std::time::Instant;
use stdx::{Duration, Position};
use storage::{Disk, Log, Scrubbed, Space};
use tokio::sync::{mpsc as wakes, oneshot};
use wire::Batch;

/// What the log thread is asked for.
enum Order {
    Write(Job),
    Scrub(oneshot::Sender<(Scrubbed, Duration)>),
    CallRoll(oneshot::Sender<bool>),
    Ration { folder: Arc<Path>, reserve: u64, tell: oneshot::Sender<Space> },
    End,
}

/// A write.
pub(crate) struct Job {
    /// To append and sync.
    pub(crate) batch: Batch,
    /// The newest release known when the write left. A release rides with the next write, so that it costs no
    /// wake of its own: it only frees space, and space is needed only by the next write.
    pub(crate) release: Option<Position>,
}

/// What a log can do for its thread; a trait so that tests run the shard over a log that fails on demand.
pub(crate) trait Journal: Send + 'static {
    /// Appends `batch` and syncs. An error is final.
    fn write(&mut self, batch: &Batch) -> Result<(), String>;
    /// Nothing before `position` is needed any more.
    fn release(&mut self, position: Position);
    /// Does a bounded piece of preparing what later writes need.
    fn maintain(&mut self) -> Result<(), String>;
    /// Whether [`Journal::maintain`] has nothing to do.
    fn is_prepared(&self) -> bool;
    /// Whether a write may soon have to wait for what [`Journal::maintain`] does.
    fn is_short(&self) -> bool;
    /// Reads back a piece of what is durable.
    fn scrub(&mut self) -> Scrubbed;
    /// Looks for its files; whether [`Journal::scrub`] has a flaw to tell of.
    fn call_roll(&mut self) -> bool;
    /// See [`Log::note_end`]. An error is final.
    fn note_end(&mut self) -> Result<(), String>;
    /// See [`Log::ration`]. An error is final.
    fn ration(&mut self, free: u64, reserve: u64) -> Result<Space, String>;
}

/// Without a write for so long nobody is kept waiting by what is prepared for later.
const IDLE: Duration = Duration::from_millis(20);
/// So much is read back at once.
const SCRUB_BYTES: u64 = 256 << 10;

impl<D: Disk + Send + 'static> Journal for Log<D> {
    fn write(&mut self, batch: &Batch) -> Result<(), String> {
        self.append(batch).map_err(|e| e.to_string())?;
        let durable = self.sync().map_err(|e| e.to_string())?;
        assert_eq!(durable, batch.end(), "the log synced another batch than was written");
        Ok(())
    }

    fn release(&mut self, position: Position) {
        Log::release(self, position);
    }

    fn maintain(&mut self) -> Result<(), String> {
        Log::maintain(self).map_err(|e| e.to_string())
    }

    fn is_prepared(&self) -> bool {
        Log::is_prepared(self)
    }

    fn is_short(&self) -> bool {
        Log::is_short(self)
    }

    fn scrub(&mut self) -> Scrubbed {
        Log::scrub(self, SCRUB_BYTES)
    }

    fn call_roll(&mut self) -> bool {
        Log::call_roll(self)
    }

    fn note_end(&mut self) -> Result<(), String> {
        Log::note_end(self).map_err(|e| e.to_string())
    }

    fn ration(&mut self, free: u64, reserve: u64) -> Result<Space, String> {
        Log::ration(self, free, reserve).map_err(|e| e.to_string())
    }
}

/// The end of the tasks that look after the log.
pub(crate) struct Keeper(mpsc::Sender<Order>);

impl Keeper {
    /// As [`Journal::ration`], with what is free for `folder`; `None` if the thread has ended.
    pub(crate) async fn ration(&self, folder: Arc<Path>, reserve: u64) -> Option<Space> {
        let (tell, told) = oneshot::channel();
        self.0.send(Order::Ration { folder, reserve, tell }).ok()?;
        told.await.ok()
    }

    /// As [`Journal::call_roll`]; the log also notes its end.
    pub(crate) async fn call_roll(&self) -> bool {
        let (tell, told) = oneshot::channel();
        self.0.send(Order::CallRoll(tell)).is_ok() && told.await == Ok(true)
    }

    /// What was found, and how long the thread was busy with it; `None` if that has ended.
    pub(crate) async fn next_piece(&self) -> Option<(Scrubbed, Duration)> {
        let (tell, told) = oneshot::channel();
        self.0.send(Order::Scrub(tell)).ok()?;
        told.await.ok()
    }
}

/// The shard's end.
pub(crate) struct LogThread {
    orders: mpsc::Sender<Order>,
    /// The batch that is durable now, or why it will never be.
    pub(crate) answers: wakes::UnboundedReceiver<Result<Batch, String>>,
    thread: JoinHandle<()>,
}

impl LogThread {
    /// Moves `log` to a thread of its own.
    pub(crate) fn spawn<J: Journal>(
        name: String,
        log: J,
        metrics: LogMetrics,
        poll: BusyPoll,
    ) -> LogThread {
        let (orders, inbox) = mpsc::channel();
        // At most one write is under way (the host's rule) and one order of each task, so neither channel can grow.
        let (answer, answers) = wakes::unbounded_channel();
        let thread = std::thread::Builder::new()
            .name(name)
            .spawn(move || {
                if let Err(reason) = run(log, &inbox, &answer, &metrics, poll) {
                    let _ = answer.send(Err(reason));
                }
            })
            .expect("the machine cannot start another thread");
        LogThread { orders, answers, thread }
    }

    /// Hands over a write. If the thread is gone, its last words are among the answers.
    pub(crate) fn write(&self, job: Job) {
        let _ = self.orders.send(Order::Write(job));
    }

    pub(crate) fn keeper(&self) -> Keeper {
        Keeper(self.orders.clone())
    }

    /// Ends the thread once the write under way is done, and closes the log's files.
    pub(crate) fn join(mut self) {
        let _ = self.orders.send(Order::End);
        if let Err(panic) = self.thread.join() {
            std::panic::resume_unwind(panic);
        }
        if let Some(reason) =
            core::iter::from_fn(|| self.answers.try_recv().ok()).find_map(Result::err)
        {
            tracing::warn!(%reason, "the log has failed while it was closed");
        }
    }
}

fn run<J: Journal>(
    mut log: J,
    inbox: &mpsc::Receiver<Order>,
    answer: &wakes::UnboundedSender<Result<Batch, String>>,
    metrics: &LogMetrics,
    mut poll: BusyPoll,
) -> Result<(), String> {
    loop {
        // Housekeeping fills the time in which nobody waits for a sync.
        let patience = match (log.is_prepared(), log.is_short()) {
            (false, true) => Duration::ZERO,
            (false, false) => IDLE,
            (true, _) => Duration::MAX,
        };
        match next(inbox, patience, &mut poll) {
            Ok(Order::Write(Job { batch, release })) => {
                if let Some(before) = release {
                    log.release(before);
                }
                let started = Instant::now();
                let written = log.write(&batch);
                metrics.wrote(started.elapsed(), batch.bytes_len());
                written?;
                if answer.send(Ok(batch)).is_err() {
                    return log.note_end();
                }
            }
            Ok(Order::Scrub(tell)) => {
                let started = Instant::now();
                let _ = tell.send((log.scrub(), started.elapsed()));
            }
            Ok(Order::CallRoll(tell)) => {
                let _ = tell.send(log.call_roll());
                log.note_end()?;
            }
            Ok(Order::Ration { folder, reserve, tell }) => {
                let _ = tell.send(log.ration(crate::space::free(&folder), reserve)?);
            }
            Err(mpsc::RecvTimeoutError::Timeout) => log.maintain()?,
            Ok(Order::End) | Err(mpsc::RecvTimeoutError::Disconnected) => return log.note_end(),
        }
    }
}

/// The next order, if it comes within `patience`.
fn next(
    inbox: &mpsc::Receiver<Order>,
    patience: Duration,
    poll: &mut BusyPoll,
) -> Result<Order, mpsc::RecvTimeoutError> {
    poll.begin(clock::mono());
    let order = loop {
        match inbox.try_recv() {
            Ok(order) => break Ok(order),
            Err(_) if !patience.is_zero() && poll.again() => {}
            Err(_) => break inbox.recv_timeout(patience),
        }
    };
    poll.end(clock::mono());
    order
}
