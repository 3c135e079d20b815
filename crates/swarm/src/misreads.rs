//! Logs are scrubbed, and now and then a bit is read wrong (profile `Misreads`): its file must go, and nothing else
//! may be taken for a flaw.
//!
//! The bit is right again afterwards. So any node may crash at any moment of vacating, all of them at once too, and has
//! no excuse for having forgotten anything. A start that does meet damage is the matter of `rot`.
//!
//! In every second of these worlds disks also seem short of room now and then:
//! logs are cleaned and writes refused.

use crate::options::Options;
use crate::report::Verdict;
use crate::run::Run;
use crate::setup::Profile;
use node::Request;
use sim::disk::Fault;
use sim::{SimDisk, What};
use stdx::{NodeId, Prng};
use storage::{Log, Scrubbed};

/// Bytes that are read back in a tick.
const PIECE: u64 = 2048;

/// Scrubs to the end of the pass while a bit is flipped; whether it was found.
fn misread(log: &mut Log<SimDisk>, prng: &mut Prng) -> bool {
    let Some((file, byte)) = log.disk().place(prng.next_u64()) else { return false };
    let flip = Fault::BitFlip { file, bit: byte * 8 };
    log.disk_mut().inject(flip.clone());
    let end =
        std::iter::repeat_with(|| log.scrub(PIECE)).find(|it| !matches!(it, Scrubbed::Sound(_)));
    log.disk_mut().inject(flip);
    end != Some(Scrubbed::Done)
}

impl Options {
    /// The worlds of [`Options::rot`], with logs that are scrubbed.
    pub fn misreads(seed: u64) -> Options {
        Options { profile: Some(Profile::Misreads), ..Options::rot(seed) }
    }
}

impl Run<'_> {
    /// Tells a node how much room it has. While the disk `is_faulty` that changes each second.
    pub(crate) fn ration(&mut self, node: NodeId, is_faulty: bool) {
        const RESERVE: u64 = 1 << 30;
        let looks = self.prng.fork(0).chance(1, 2);
        let mut prng = self.prng.fork(node.0).fork(self.world.now().0 / 1_000_000_000);
        let Some(log) = self.world.log_mut(node).filter(|_| looks) else {
            return;
        };
        let quarters = if is_faulty { *prng.pick(&[0, 3, 1, 6, 6, 40]) } else { 40 };
        // After an error the next write fails, and with it the node.
        if let Ok(space) = log.ration(RESERVE / 4 * quarters, RESERVE) {
            let _ = self.world.request(node, Request::Space(space));
        }
    }

    /// What the server's task does, once a tick. While the disk `is_faulty` it may misread.
    pub(crate) fn scrub(&mut self, node: NodeId, is_faulty: bool) -> Result<(), Verdict> {
        let prng = &mut self.prng.fork(node.0).fork(self.world.now().0);
        let Some(log) = self.world.log_mut(node) else { return Ok(()) };
        match log.scrub(PIECE) {
            Scrubbed::Flawed(flaw) if self.vacating.contains(&node) => {
                let _ = self.world.request(node, Request::Vacate { before: flaw.before });
            }
            Scrubbed::Flawed(flaw) => {
                return Err(Verdict::Unsafe(format!(
                    "node {node} condemns a sound file: {flaw:?}"
                )));
            }
            _ if self.vacating.remove(&node) => self.counters.add("segments vacated", 1),
            _ if is_faulty && prng.chance(1, 4) && misread(log, prng) => {
                self.world.record(Some(node), || What::Note("finds a flaw in its log".into()));
                self.vacating.insert(node);
            }
            Scrubbed::Sound(_) | Scrubbed::Done => {}
        }
        Ok(())
    }
}
