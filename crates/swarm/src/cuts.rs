//! What an operator asks: that partitions are split, joined and given names, at any time, whatever else goes wrong; and
//! what goes on beside it.

use crate::options::Options;
use crate::plan::Request;
use crate::setup::{Draw, Profile, Setup, Workload};
use crate::workload::{args, keys};
use node::Sizes;
use stdx::{Duration, Prng};

/// The operator's number among the clients; even, for who is odd may read from replicas.
const OPERATOR: u64 = 54;
/// That of the one who scans.
const SCANNER: u64 = 56;

/// Whether there is an operator who splits keyspaces. If so, some are split by themselves as well.
pub(crate) fn drawn(seed: u64, options: &Options, setup: &mut Setup) -> bool {
    let prng = &mut Prng::new(seed).fork(108);
    let scripted = matches!(setup.profile, Profile::Restored | Profile::Upgrades);
    let cuts = options.cuts.unwrap_or(prng.chance(1, 5) && !scripted);
    if cuts {
        setup.node.sizes = sizes(setup.workload, &mut Prng::new(seed).fork(109));
    }
    cuts
}

/// Where ranges begin. Keys of one transaction stay together: all of them change hands at once.
fn borders(workload: Workload) -> &'static [&'static str] {
    if workload == Workload::Transactions { &["A", "a"] } else { keys(workload, 0) }
}

/// Of every second cluster, ranges are split and merged by themselves, too.
fn sizes(workload: Workload, prng: &mut Prng) -> Sizes {
    if workload == Workload::Transactions || prng.chance(1, 2) {
        return Sizes::default();
    }
    let (split_bytes, merge_bytes) = (prng.range(200, 2_000), prng.range(100, 1_500));
    Sizes { split_bytes, split_rate: prng.range(10, 500), merge_bytes }
}

/// Splits and merges from early on to the end, mostly of `default`, at keys that are used.
pub(crate) fn cuts(draw: &Draw, mut prng: Prng) -> Vec<Request> {
    let gap = Duration::from_millis(prng.range(30, 800));
    let workload = draw.setup.workload;
    let mut all = Vec::new();
    let mut at = Duration::from_millis(200) + prng.span(Duration::ZERO, gap);
    while at < draw.setup.length {
        let key = prng.pick::<&str>(borders(workload)).as_bytes();
        let number = prng.below(u64::from(draw.setup.partitions())).to_string();
        let place = [key, b"=", number.as_bytes()].concat();
        let name: &[u8] =
            if workload == Workload::Keyspaces && prng.chance(1, 4) { b"db1" } else { b"default" };
        let words: &[&[u8]] = match prng.below(12) {
            0 => &[b"SPLIT", name, b"CANCEL"],
            1 | 2 => &[b"PLACE", name, &place],
            3..=7 => &[b"SPLIT", name, b"AT", key],
            _ => &[b"MERGE", name, b"AT", key],
        };
        let command = args(&[&[&b"KEYSPACE"[..]], words].concat());
        all.push(Request { at, client: OPERATOR, db: 0, commands: vec![command] });
        at += prng.span(gap / 4, gap);
    }
    all
}

/// Steps of SCAN, one scan after the other.
pub(crate) fn scans(draw: &Draw, mut prng: Prng) -> Vec<Request> {
    let gap = Duration::from_millis(prng.range(10, 200));
    let mut all = Vec::new();
    let mut at = Duration::from_millis(300);
    while at < draw.setup.length {
        let command = args(&[b"SCAN", b"0", b"COUNT", b"1"]);
        all.push(Request { at, client: SCANNER, db: 0, commands: vec![command] });
        at += prng.span(gap / 4, gap);
    }
    all
}
