//! The log thread.

use crate::busy_poll::{BusyPoll, Polled};
use crate::journal::{Job, Journal, LogThread};
use crate::metrics::LogMetrics;
use stdx::{Duration, Position};
use wire::Batch;

/// Fails the write that ends at `fails`.
struct Failing {
    fails: u64,
    chores: u32,
}

impl Journal for Failing {
    fn write(&mut self, batch: &Batch) -> Result<(), String> {
        if batch.end().0 == self.fails { Err("sync log-7: no space".to_owned()) } else { Ok(()) }
    }
    fn release(&mut self, _: Position) {}
    fn maintain(&mut self) -> Result<(), String> {
        self.chores = self.chores.checked_sub(1).expect("asked to prepare what is prepared");
        Ok(())
    }
    fn is_prepared(&self) -> bool {
        self.chores == 0
    }
    fn is_short(&self) -> bool {
        true
    }
    fn scrub(&mut self) -> storage::Scrubbed {
        storage::Scrubbed::Done
    }
    fn ration(&mut self, _: u64, _: u64) -> Result<storage::Space, String> {
        unreachable!("nobody asks")
    }
    fn note_end(&mut self) -> Result<(), String> {
        Ok(())
    }
    fn call_roll(&mut self) -> bool {
        false
    }
}

fn job(first: u64) -> Job {
    let mut batch = Batch::new(Position(first));
    batch.push(0, |out| out.push(1));
    Job { batch, release: None }
}

#[test]
fn each_write_is_answered_and_a_failure_is_the_last_answer() {
    let journal = Failing { fails: 3, chores: 5 };
    let poll = BusyPoll::new(Duration::from_millis(1), Polled::default());
    let mut log = LogThread::spawn("log".to_owned(), journal, LogMetrics::default(), poll);
    for first in 0..2 {
        log.write(job(first));
        assert_eq!(log.answers.blocking_recv(), Some(Ok(job(first).batch)));
    }
    log.write(job(2));
    log.write(job(3));
    assert_eq!(log.answers.blocking_recv(), Some(Err("sync log-7: no space".to_owned())));
    assert_eq!(log.answers.blocking_recv(), None, "nothing is tried after a failed sync");
    log.join();
}

#[test]
fn writes_in_quick_succession_are_polled_for() {
    let (journal, polled) = (Failing { fails: 0, chores: 0 }, Polled::default());
    let poll = BusyPoll::new(Duration::from_millis(10), polled.clone());
    let mut log = LogThread::spawn("log".to_owned(), journal, LogMetrics::default(), poll);
    let has_polled = (0..10_000_000).any(|first| {
        log.write(job(first));
        assert_eq!(log.answers.blocking_recv(), Some(Ok(job(first).batch)));
        polled.get() > 0.0
    });
    assert!(has_polled);
    log.join();
}
