//! The thread of the tables on disk: the engine reads and writes there, so that a node never waits for it.
//! While pages are cold, helpers [fetch them side by side](storage::Warming).

use crate::disk::{Chill, FileDisk};
use crate::options::{NodeOptions, StartError};
use rayon_core::{ThreadPool, ThreadPoolBuilder};
use std::cell::LazyCell;
use std::sync::{Arc, mpsc};
use std::thread::JoinHandle;
use storage::{Answer, Ask, Disk, Engine, EngineConfig, EngineError};
use tokio::sync::mpsc as wakes;

/// The folder of the tables, within the node's.
const FOLDER: &str = "tables";
/// redb keeps at most so many bytes of pages of one table. A node may have hundreds; the kernel keeps pages for all.
const MOST_PAGES: u64 = 4 << 20;
/// So many reads wait for the disk at once.
const DEPTH: usize = 16;
/// Loads that wait together are warmed together, up to so many keys: the first is answered when all are warm.
const KEYS_TOGETHER: usize = 8 * DEPTH;

/// An engine, and its helpers.
pub(crate) struct Tables<D: Disk + Send + 'static = FileDisk> {
    engine: Engine<D>,
    chill: Arc<Chill>,
    /// Started when pages are first cold; `None` if the machine has no threads to spare.
    helpers: LazyCell<Option<ThreadPool>>,
}

/// The shard's end.
pub(crate) struct TableThread {
    asks: mpsc::Sender<Ask>,
    /// In the order of the asks; an error is the last.
    pub(crate) answers: wakes::UnboundedReceiver<Result<Answer, String>>,
    thread: JoinHandle<()>,
}

impl Tables {
    /// None yet, in a folder of their own: what an earlier life left there is removed.
    pub(crate) fn open(options: &NodeOptions) -> Result<Tables, StartError> {
        let folder = options.dir.join(FOLDER);
        let disk = FileDisk::open(&folder).map_err(StartError::Folder)?;
        let disk = disk.scratch().sparing(crate::descriptors::for_tables());
        let pages = (options.config.tables.cache / 32).min(MOST_PAGES);
        let config = EngineConfig {
            page_bytes: usize::try_from(pages).expect("bounded by a constant"),
            outline: data::outline,
            planted: options.config.planted,
        };
        let chill = Arc::clone(&disk.chill);
        let engine =
            Engine::new(disk, config).map_err(|e| StartError::Log(folder, e.to_string()))?;
        Ok(Tables { engine, chill, helpers: LazyCell::new(helpers) })
    }
}

impl<D: Disk + Send + 'static> Tables<D> {
    /// Does one thing that is asked, for a start.
    pub(crate) fn carry_out(&mut self, ask: Ask) -> Result<Option<Answer>, EngineError> {
        self.warm(std::slice::from_ref(&ask))?;
        self.engine.carry_out(ask)
    }

    fn warm(&mut self, asks: &[Ask]) -> Result<(), EngineError> {
        if !self.chill.is_cold() {
            return Ok(());
        }
        if let [Ask::Load { needs, ahead, .. }] = asks
            && needs.stretches.is_empty()
            && needs.keys.len() + ahead.len() == 1
        {
            self.chill.fade(1); // Nothing could be read beside it, and a plan is not free.
            return Ok(());
        }
        self.engine.warm(asks, |warming| {
            self.chill.fade(warming.trips());
            let depth = self.chill.depth(warming.trips()).min(DEPTH);
            if depth > 1
                && let Some(helpers) = &*self.helpers
            {
                helpers.in_place_scope(|scope| {
                    (1..depth).for_each(|_| scope.spawn(|_| warming.work()));
                    warming.work();
                });
            }
        })
    }

    /// Until nobody asks or listens any more.
    fn serve(
        mut self,
        inbox: &mpsc::Receiver<Ask>,
        answer: &wakes::UnboundedSender<Result<Answer, String>>,
    ) -> Result<(), EngineError> {
        let (mut run, mut next) = (Vec::new(), None);
        while let Some(first) = next.take().or_else(|| inbox.recv().ok()) {
            let mut keys = keys_of(&first);
            run.push(first);
            for ask in inbox.try_iter() {
                keys += keys_of(&ask);
                if keys > KEYS_TOGETHER {
                    next = Some(ask);
                    break;
                }
                run.push(ask);
            }
            self.warm(&run)?;
            for ask in run.drain(..) {
                if self.engine.carry_out(ask)?.is_some_and(|done| answer.send(Ok(done)).is_err()) {
                    return Ok(());
                }
            }
        }
        Ok(())
    }
}

fn helpers() -> Option<ThreadPool> {
    let builder = ThreadPoolBuilder::new().num_threads(DEPTH - 1);
    let pool = builder.thread_name(|_| "atoll-warming".into()).build();
    pool.inspect_err(|error| tracing::warn!(%error, "tables on disk read one page at a time")).ok()
}

/// What an ask counts towards [`KEYS_TOGETHER`]. One that does not go by keys stands alone.
fn keys_of(ask: &Ask) -> usize {
    match ask {
        Ask::Load { needs, ahead, .. } if needs.stretches.is_empty() => {
            (needs.keys.len() + ahead.len()).max(1)
        }
        Ask::Write { entries, .. } => entries.len(),
        _ => KEYS_TOGETHER,
    }
}

impl TableThread {
    /// Moves `tables` to a thread of their own.
    pub(crate) fn spawn(name: String, tables: Tables) -> TableThread {
        // A table bounds what it writes ahead, and a group waits for one load at a time beside its reads, which
        // the gateways bound: neither channel grows without end.
        let (asks, inbox) = mpsc::channel();
        let (answer, answers) = wakes::unbounded_channel();
        let run = move || {
            if let Err(error) = tables.serve(&inbox, &answer) {
                let _ = answer.send(Err(error.to_string()));
            }
        };
        let thread = std::thread::Builder::new()
            .name(name)
            .spawn(run)
            .expect("the machine cannot start another thread");
        TableThread { asks, answers, thread }
    }

    /// Hands over an ask. If the thread is gone, its last words are among the answers.
    pub(crate) fn ask(&self, ask: Ask) {
        let _ = self.asks.send(ask);
    }

    /// Ends the thread and closes the files.
    pub(crate) fn join(self) {
        drop(self.asks);
        if let Err(panic) = self.thread.join() {
            std::panic::resume_unwind(panic);
        }
    }
}

#[cfg(test)]
mod tests;
