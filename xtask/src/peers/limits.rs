//! F and R: what the disk and the loopback take for themselves, the unit of the latency goals.
//!
//! F is the median of three processes that each sync 4 KiB in a file of zeros of its own, at the same time; R that of
//! a round trip of 64 bytes between two threads, wherever the scheduler puts them.

use super::load::Sample;
use std::fs::File;
use std::io::{Read, Write};
use std::net::{TcpListener, TcpStream};
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};
use storage::{Log, LogConfig};

const BLOCK: usize = 4096;
const BLOCKS: u64 = 2048;
const WRITERS: usize = 3;
const SPAN: Duration = Duration::from_millis(800);

/// Measures both; files go to `folder`.
pub(crate) fn measure(folder: &Path) -> Result<Sample, String> {
    let program = std::env::current_exe().map_err(|e| e.to_string())?;
    let mut children = Vec::new();
    for number in 0..WRITERS {
        let file = folder.join(format!("sync-{number}"));
        let mut command = Command::new(&program);
        command.args(["bench-peers", "--sync"]).arg(&file).stdout(Stdio::piped());
        children.push(command.spawn().map_err(|e| e.to_string())?);
    }
    let mut medians = Vec::new();
    for child in children {
        let output = child.wait_with_output().map_err(|e| e.to_string())?;
        let text = String::from_utf8_lossy(&output.stdout);
        medians.push(text.trim().parse::<f64>().map_err(|_| format!("a writer said `{text}`"))?);
    }
    let sync = medians.iter().sum::<f64>() / WRITERS as f64;
    let round_trip = round_trip().map_err(|e| format!("loopback: {e}"))?;
    Ok(Sample { sync, round_trip, ..Sample::default() })
}

/// In microseconds.
fn percentile(mut samples: Vec<Duration>, percent: usize) -> f64 {
    samples.sort();
    samples.get(samples.len() * percent / 100).map_or(f64::NAN, |time| time.as_secs_f64() * 1e6)
}

/// A file of zeros: each call writes its next block, syncs it and says how long that took.
fn bare(path: &Path) -> std::io::Result<impl FnMut() -> std::io::Result<Duration> + use<>> {
    let file = File::create(path)?;
    file.write_all_at(&vec![0; BLOCK * BLOCKS as usize], 0)?;
    file.sync_all()?;
    let mut number = 0;
    Ok(move || {
        number = (number + 1) % BLOCKS;
        let asked = Instant::now();
        file.write_all_at(&[1; BLOCK], number * BLOCK as u64)?;
        file.sync_data().map(|()| asked.elapsed())
    })
}

/// The child's part: the median of its own syncs, in microseconds.
pub(crate) fn sync(path: &Path) -> Result<f64, String> {
    let work = || -> std::io::Result<f64> {
        let syncs = std::iter::repeat_with(bare(path)?);
        let started = Instant::now();
        let samples = syncs.take_while(|_| started.elapsed() < SPAN).collect::<Result<_, _>>()?;
        Ok(percentile(samples, 50))
    };
    work().map_err(|e| format!("{}: {e}", path.display()))
}

/// A node's log commits 64 entries of 256 bytes, and a bare file is synced, in turns: the p99 of each.
pub(crate) fn log_and_bare(folder: &Path) -> Result<(f64, f64), String> {
    in_turns(&folder.join("log")).map_err(|e| format!("the log: {e}"))
}

fn in_turns(folder: &Path) -> Result<(f64, f64), Box<dyn std::error::Error>> {
    const COMMITS: usize = 1_000;
    let (mut log, _) = Log::open(server::FileDisk::open(folder)?.direct(), LogConfig::default())?;
    let mut sync = bare(&folder.join("bare"))?;
    let (mut commits, mut syncs) = (Vec::new(), Vec::new());
    for _ in 0..COMMITS {
        let mut batch = wire::Batch::new(log.next());
        for _ in 0..64 {
            batch.push(1, |out| out.extend_from_slice(&[7; 256]));
        }
        let asked = Instant::now();
        log.append(&batch).and_then(|()| log.sync())?;
        commits.push(asked.elapsed());
        syncs.push(sync()?);
    }
    std::fs::remove_dir_all(folder)?;
    Ok((percentile(commits, 99), percentile(syncs, 99)))
}

fn round_trip() -> std::io::Result<f64> {
    let listener = TcpListener::bind("127.0.0.1:0")?;
    let address = listener.local_addr()?;
    let echo = std::thread::spawn(move || -> std::io::Result<()> {
        let (mut stream, _) = listener.accept()?;
        stream.set_nodelay(true)?;
        let mut bytes = [0; 64];
        while stream.read_exact(&mut bytes).is_ok() {
            stream.write_all(&bytes)?;
        }
        Ok(())
    });
    let mut stream = TcpStream::connect(address)?;
    stream.set_nodelay(true)?;
    let (started, mut samples, mut bytes) = (Instant::now(), Vec::new(), [7; 64]);
    while started.elapsed() < SPAN / 2 {
        let asked = Instant::now();
        stream.write_all(&bytes)?;
        stream.read_exact(&mut bytes)?;
        samples.push(asked.elapsed());
    }
    drop(stream);
    echo.join().expect("the echo does not panic")?;
    Ok(percentile(samples, 50))
}
