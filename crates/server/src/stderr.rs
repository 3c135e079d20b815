//! Standard error, on a thread of its own. Its reader may hang or leave, and its disk be slow or full: that costs
//! lines, never a node.
//!
//! Invariants
//! - Lines leave in order, one to a write. While the process lives, each is written or counted as lost.
//! - The oldest are lost first: the last say why a process ends.
//! - Nobody waits but a process that ends, and that for a second at most: a reader further behind misses the end.
//!
//! Not `tracing-appender`, which bounds lines instead of bytes, drops the newest, and is flushed only by its owner.

use std::collections::VecDeque;
use std::io::{self, Write};
use std::sync::{Condvar, Mutex, MutexGuard, OnceLock, PoisonError};
use std::time::Duration;

/// So many bytes wait at most, beside those that the thread has taken.
const MOST: usize = 1 << 20;
/// How long a process that ends waits for its last words to be taken.
const PATIENCE: Duration = Duration::from_secs(1);

static OUTLET: OnceLock<Outlet> = OnceLock::new();

/// Takes whole lines. It is [`io::Stderr`] until [`detach`].
#[derive(Clone, Copy, Debug)]
pub struct Stderr;

impl Write for Stderr {
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        let Some(outlet) = OUTLET.get() else { return io::stderr().write(line) };
        outlet.put(line);
        Ok(line.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// From now on [`Stderr`] neither waits nor fails; the process is to [`drain`] it before it ends.
pub fn detach() {
    let run = || loop {
        let lines = OUTLET.wait().pass_on(&mut io::stderr());
        if lines > 0 {
            tracing::error!(lines, "messages are missing above: standard error did not take them");
        }
    };
    OUTLET.get_or_init(|| {
        let thread = std::thread::Builder::new().name("stderr".into()).spawn(run);
        thread.expect("the machine cannot start another thread");
        Outlet::default()
    });
}

/// Waits until all that was said is written, for a second at most.
pub fn drain() {
    if let Some(outlet) = OUTLET.get() {
        let is_busy = |it: &mut Queue| it.is_writing || !it.lines.is_empty();
        drop(outlet.moved.wait_timeout_while(outlet.queue(), PATIENCE, is_busy));
    }
}

/// [`drain`]s, and ends the process by `SIGABRT`.
pub fn abort() -> ! {
    if std::process::id() == 1 {
        exit(128 + rustix::process::Signal::ABORT.as_raw()); // It is spared its own signals, and would end by a trap.
    }
    drain();
    std::process::abort()
}

pub(crate) fn exit(code: i32) -> ! {
    drain();
    std::process::exit(code)
}

/// How many lines of this process were not written.
pub(crate) fn lost() -> u64 {
    OUTLET.get().map_or(0, |outlet| outlet.queue().lost)
}

#[derive(Default)]
struct Outlet {
    queue: Mutex<Queue>,
    moved: Condvar,
}

#[derive(Default)]
struct Queue {
    lines: VecDeque<Vec<u8>>,
    bytes: usize,
    is_writing: bool,
    lost: u64,
    /// Of so many of them the reader was told.
    told: u64,
}

impl Outlet {
    fn queue(&self) -> MutexGuard<'_, Queue> {
        self.queue.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn put(&self, line: &[u8]) {
        let mut queue = self.queue();
        queue.bytes += line.len();
        while queue.bytes > MOST
            && let Some(oldest) = queue.lines.pop_front()
        {
            queue.bytes -= oldest.len();
            queue.lost += 1;
        }
        queue.lines.push_back(line.to_vec());
        self.moved.notify_all();
    }

    /// Waits for lines and writes them. Answers how many lost ones are to be told of: none while writes fail, or
    /// that news would be lost and told of without end.
    fn pass_on(&self, to: &mut impl Write) -> u64 {
        let queue = self.moved.wait_while(self.queue(), |it| it.lines.is_empty());
        let mut queue = queue.unwrap_or_else(PoisonError::into_inner);
        (queue.bytes, queue.is_writing) = (0, true);
        let lines = core::mem::take(&mut queue.lines);
        drop(queue);
        let failed = lines.into_iter().filter(|line| to.write_all(line).is_err()).count() as u64;
        let mut queue = self.queue();
        queue.is_writing = false;
        queue.lost += failed;
        let news = if failed == 0 { queue.lost - queue.told } else { 0 };
        queue.told += news;
        self.moved.notify_all();
        news
    }
}

#[cfg(test)]
mod tests;
