use super::*;

/// A thread in simulated time, which looks every 10 us.
struct Thread {
    poll: BusyPoll,
    now: Instant,
}

impl Thread {
    fn new(limit: Duration) -> Thread {
        Thread { poll: BusyPoll::new(limit, Polled::default()), now: Instant(0) }
    }

    /// Waits for so many microseconds; for how many of them it polled.
    fn wait(&mut self, micros: u64) -> u64 {
        let began = self.now;
        self.poll.begin(began);
        let mut looks = (0..micros).step_by(10).map(|at| began + Duration::from_micros(at));
        let asleep = looks.position(|at| !self.poll.is_due(at));
        self.now = began + Duration::from_micros(micros);
        self.poll.end(self.now);
        asleep.map_or(micros, |looks| 10 * looks as u64)
    }

    /// The same of these waits, so many times over.
    fn waits(&mut self, waits: &[u64], times: usize) -> u64 {
        waits.repeat(times).into_iter().map(|micros| self.wait(micros)).sum()
    }

    fn busy() -> Thread {
        let mut thread = Thread::new(USUAL);
        thread.waits(&[200], 10_000);
        thread
    }
}

#[test]
fn short_waits_are_soon_polled_to_their_end() {
    let mut thread = Thread::new(USUAL);
    assert_eq!(thread.waits(&[100, 700], 10), 0, "a few requests are no load");
    thread.waits(&[100, 700], 20);
    assert_eq!(thread.waits(&[100, 700], 100), 80_000);
}

#[test]
fn a_pause_is_polled_up_to_the_limit_and_does_not_end_polling() {
    let mut thread = Thread::busy();
    assert_eq!(thread.wait(5_000_000), 1_000);
    assert_eq!(thread.wait(200), 200);
}

#[test]
fn heartbeats_and_their_answers_end_it_and_do_not_begin_it() {
    let mut thread = Thread::busy();
    let beat = [50_000, 100, 20, 20, 20];
    assert!(thread.waits(&beat, 10) < 6_000, "however long it was busy");
    assert_eq!(thread.waits(&beat, 1_000), 0);
}

#[test]
fn a_slow_disk_is_slept_for() {
    assert_eq!(Thread::new(USUAL).waits(&[4_000, 100, 100], 1_000), 0);
}

#[test]
fn so_is_a_client_that_writes_a_few_hundred_times_a_second() {
    let write = [1_800, 0, 0, 300, 0, 200, 0, 0];
    assert_eq!(Thread::new(USUAL).waits(&write, 1_000), 0);
}

#[test]
fn without_a_limit_nothing_is_polled() {
    assert_eq!(Thread::new(Duration::ZERO).waits(&[0, 10, 200], 1_000), 0);
}

#[test]
fn what_was_polled_is_counted_and_what_was_slept_is_not() {
    let mut thread = Thread::busy();
    let before = thread.poll.seconds.get();
    thread.wait(50_000);
    let counted = thread.poll.seconds.get() - before;
    assert!((counted - 990e-6).abs() < 1e-9, "{counted}");
}

#[test]
fn under_a_quota_and_on_one_core_it_is_off() {
    assert_eq!(usual_with(2, 2), USUAL);
    assert_eq!([usual_with(4, 64), usual_with(1, 2), usual_with(1, 1)], [Duration::ZERO; 3]);
}

impl Thread {
    /// A wait in which another keeps the core for so many microseconds, if this one gives way: whether it did.
    fn meets(&mut self, micros: u64) -> bool {
        self.poll.begin(self.now);
        let polls = self.poll.is_due(self.now);
        self.now = self.now + Duration::from_micros(if polls { micros } else { 200 });
        self.poll.end(self.now);
        polls
    }
}

#[test]
fn beside_a_program_that_only_computes_few_requests_wait_for_it() {
    let mut thread = Thread::busy();
    // Most times the core comes back at once: an average would hide the others.
    let meets = |_: &u32| thread.waits(&[200], 49) > 0 && thread.meets(3_000);
    let met = (0..6_000).filter(meets).count();
    assert!((30..=45).contains(&met), "{met} times in a minute");
}

#[test]
fn peers_on_the_same_core_do_not_end_polling() {
    let mut thread = Thread::busy();
    assert!((0..1_000).all(|_| thread.meets(1_200) && thread.waits(&[200], 10) > 0));
}

#[test]
fn it_begins_again_however_long_the_machine_stood_still() {
    let mut thread = Thread::busy();
    assert!(thread.meets(60_000_000));
    assert_eq!(thread.waits(&[200], 24_000), 0);
    thread.waits(&[200], 1_000);
    assert_eq!(thread.wait(200), 200);
}
