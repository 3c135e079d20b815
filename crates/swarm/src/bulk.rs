//! [`Workload::Bulk`]: what the others are too small for. Thousands of keys, pipelines and values that fill batches,
//! chunks and windows, keys that expire by the hundred; and in every third seed a long life, with long outages.

use crate::setup::{Draw, Workload};
use crate::workload::{Source, args};
use node::Sizes;
use stdx::{Duration, Prng};
use wire::resp::Args;

/// Bursts go over so many keys.
const KEYS: u64 = 3_000;
/// A life that is long is longer by so much: replicas compare themselves every ten seconds.
const LONG: u32 = 4;

/// Makes what was drawn for a few short keys fit a state of megabytes.
pub(crate) fn enlarge(mut draw: Draw, prng: &mut Prng) -> Draw {
    if draw.setup.workload != Workload::Bulk {
        return draw;
    }
    let node = &mut draw.setup.node;
    node.snapshot_bytes <<= prng.range(4, 7);
    node.chunk_bytes <<= prng.range(6, 8);
    node.transfer_rate <<= 7;
    node.tables.cache <<= 7;
    let Sizes { split_bytes, merge_bytes, .. } = &mut node.sizes;
    (*split_bytes, *merge_bytes) = (*split_bytes << 9, *merge_bytes << 7);
    draw.setup.segment_bytes <<= 4;
    if let Some(faults) = draw.nemesis.as_mut().filter(|_| prng.chance(1, 3)) {
        faults.gap.1 *= LONG;
        faults.lasts.1 *= 2 * LONG;
        draw.setup.length *= LONG;
        draw.think *= LONG;
    }
    draw.think = draw.think.max(Duration::from_millis(20));
    draw
}

impl Source {
    /// Now and then: a request that is large.
    pub(crate) fn bulk(&mut self) -> Option<Vec<Args>> {
        match self.prng.below(40) {
            0 => Some(self.burst()),
            1 => Some(vec![self.long()]),
            _ => None,
        }
    }

    /// Neighbouring keys, more than a batch takes in the longest; those that expire do so together.
    fn burst(&mut self) -> Vec<Args> {
        let (first, most) = (self.prng.below(KEYS), 3 << self.prng.range(2, 9));
        let px = self.prng.chance(1, 3).then(|| self.prng.range(200, 3_000).to_string());
        let (count, reads) = (self.prng.range(most / 2, most), *self.prng.pick(&[0, 1, 4]));
        let mut all = Vec::new();
        for number in first..first + count {
            let name = format!("key{}", number % KEYS).into_bytes();
            all.push(match &px {
                _ if self.prng.chance(reads, 4) => args(&[b"GET", &name]),
                Some(px) => args(&[b"SET", &name, &self.value(), b"PX", px.as_bytes()]),
                None => args(&[b"SET", &name, &self.value()]),
            });
        }
        all
    }

    /// A value that is longer than a chunk, often, and sometimes than a message of entries.
    fn long(&mut self) -> Args {
        let name = format!("long{}", self.prng.below(3)).into_bytes();
        if self.prng.chance(1, 3) {
            return args(&[b"GET", &name]);
        }
        let mut value = self.value().to_vec();
        value.resize(600 << self.prng.range(2, 9), b'.');
        args(&[b"SET", &name, &value])
    }
}
