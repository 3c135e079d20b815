//! The one place where a node's time and its first randomness come from.

use std::io::Read;
use std::time::{SystemTime, UNIX_EPOCH};
use stdx::{Duration, Instant, Now, WallClock};

/// What time it is. The monotonic part is `CLOCK_BOOTTIME`, which counts through suspend: with
/// `CLOCK_MONOTONIC` (that is `std::time::Instant`) a laptop that slept for an hour would still believe in a
/// leader it heard "20 ms ago".
///
/// What is said of the wall clock's error is for those who do not look at it; a core is told what was declared
/// ([`within`]).
pub(crate) fn now() -> Now {
    let mono = mono();
    // A wall clock before 1970 counts as 1970: stamps take the highest seen, so nothing rests on it.
    let wall = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    Now {
        mono,
        wall: WallClock(u64::try_from(wall.as_micros()).unwrap_or(u64::MAX)),
        wall_error: Duration::ZERO,
    }
}

/// The monotonic part alone.
pub(crate) fn mono() -> Instant {
    let mono = rustix::time::clock_gettime(rustix::time::ClockId::Boottime);
    let seconds = u64::try_from(mono.tv_sec).expect("boot time is not negative");
    let nanos = u64::try_from(mono.tv_nsec).expect("a kernel gives nanoseconds below one second");
    Instant(seconds * 1_000_000_000 + nanos)
}

/// How much processor time this thread has had.
pub(crate) fn worked() -> Duration {
    let time = rustix::time::clock_gettime(rustix::time::ClockId::ThreadCPUTime);
    time.try_into().expect("processor time is not negative")
}

/// What time it is on a machine whose wall clock is off by `error` at most.
pub(crate) fn within(error: Duration) -> Now {
    Now { wall_error: error, ..now() }
}

/// Chance from the kernel: the root seed of a node, and its secret. Read from the file rather than through
/// `RandomState`, whose keys count up by one per thread and promise nothing; no library is needed for a few bytes once
/// per start.
pub(crate) fn chance<const N: usize>() -> std::io::Result<[u8; N]> {
    let mut bytes = [0; N];
    std::fs::File::open("/dev/urandom")?.read_exact(&mut bytes)?;
    Ok(bytes)
}
