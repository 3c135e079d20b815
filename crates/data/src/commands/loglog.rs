//! HyperLogLog (Flajolet et al. 2007; the estimate is Ertl's, arXiv 1702.01284): how many different elements were
//! added, within a percent, in at most 12 KiB. The hash, the registers and the bytes of the string are those of Redis,
//! so that PFCOUNT answers the same, and a string may come from there or go there.

use super::{key, rows};
use crate::spec::{Group, Run};
use crate::value::Value;
use crate::view::{View, Writer};
use stdx::Bytes;
use wire::resp::{Args, Reply};

rows! { Group::HyperLogLog, level 1;
    "pfadd", -2, "write denyoom fast", &[key("RW insert", 1, 0, 1)], "2.8.9",
        "O(1) to add every element.",
        "Add elements to a HyperLogLog.", Run::Write(pfadd);
    "pfcount", -2, "readonly", &[key("RO access", 1, -1, 1)], "2.8.9",
        "O(1) for each key",
        "Return about how many different elements HyperLogLogs have together.", Run::Read(pfcount);
    "pfmerge", -2, "write denyoom",
        &[key("RW access insert", 1, 0, 1), key("RO access", 2, -1, 1)], "2.8.9",
        "O(N) to merge N HyperLogLogs",
        "Merge HyperLogLogs into one.", Run::Write(pfmerge);
}

/// Bits of a hash that choose a register; the others are counted in it.
const P: u32 = 14;
const REGISTERS: usize = 1 << P;
const Q: usize = 64 - P as usize;
/// `HYLL`, the form, three unused bytes, and eight for a count that is remembered: here it never is.
const HEADER: usize = 16;
const DENSE: u8 = 0;
const SPARSE: u8 = 1;
const DENSE_LEN: usize = HEADER + REGISTERS * 6 / 8;
/// Redis' `hll-sparse-max-bytes`.
const SPARSE_LEN: usize = 3_000;
/// No register of the sparse form is higher.
const SPARSE_MOST: u8 = 32;

/// MurmurHash64A (Appleby), as Redis seeds it.
fn hash(element: &[u8]) -> u64 {
    const M: u64 = 0xc6a4_a793_5bd1_e995;
    let mut hash = 0xadc8_3b19 ^ (element.len() as u64).wrapping_mul(M);
    let mut words = element.chunks_exact(8);
    for word in &mut words {
        let word = u64::from_le_bytes(word.try_into().expect("eight bytes")).wrapping_mul(M);
        hash = (hash ^ (word ^ (word >> 47)).wrapping_mul(M)).wrapping_mul(M);
    }
    let rest = words.remainder();
    if !rest.is_empty() {
        let mut word = [0; 8];
        word[..rest.len()].copy_from_slice(rest);
        hash = (hash ^ u64::from_le_bytes(word)).wrapping_mul(M);
    }
    hash = (hash ^ (hash >> 47)).wrapping_mul(M);
    hash ^ (hash >> 47)
}

/// What a string holds: of each register, the longest run of zeros seen there, and one more.
struct Registers {
    all: Vec<u8>,
    /// Once the string was dense, it stays so.
    dense: bool,
}

impl Registers {
    fn new() -> Registers {
        Registers { all: vec![0; REGISTERS], dense: false }
    }

    fn read(bytes: &[u8]) -> Result<Registers, Reply> {
        let (header, body) = bytes.split_at_checked(HEADER).unwrap_or_default();
        match header {
            [b'H', b'Y', b'L', b'L', DENSE, ..] if bytes.len() == DENSE_LEN => {
                let four = |b: &[u8]| {
                    let word = u32::from_le_bytes([b[0], b[1], b[2], 0]);
                    [0, 6, 12, 18].map(|shift| (word >> shift) as u8 & 63)
                };
                Ok(Registers { all: body.chunks_exact(3).flat_map(four).collect(), dense: true })
            }
            [b'H', b'Y', b'L', b'L', SPARSE, ..] => Registers::sparse(body)
                .ok_or_else(|| Reply::err("INVALIDOBJ Corrupted HLL object detected")),
            _ => Err(Reply::err("WRONGTYPE Key is not a valid HyperLogLog string value.")),
        }
    }

    /// Runs of registers: `00nnnnnn` and `01nnnnnn nnnnnnnn` are zeros, `1vvvvvnn` have a value.
    fn sparse(mut body: &[u8]) -> Option<Registers> {
        let mut all = Vec::with_capacity(REGISTERS);
        while let [first, rest @ ..] = body {
            body = rest;
            let (value, count) = match first >> 6 {
                0 => (0, usize::from(first & 63)),
                1 => {
                    let (low, rest) = rest.split_first()?;
                    body = rest;
                    (0, usize::from(first & 63) << 8 | usize::from(*low))
                }
                _ => ((first >> 2 & 31) + 1, usize::from(first & 3)),
            };
            if all.len() + count >= REGISTERS {
                (all.len() + count + 1 == REGISTERS && body.is_empty()).then_some(())?;
            }
            all.resize(all.len() + count + 1, value);
        }
        (all.len() == REGISTERS).then_some(Registers { all, dense: false })
    }

    fn write(&self) -> Bytes {
        let mut out = b"HYLL".to_vec();
        out.resize(HEADER, 0);
        out[HEADER - 1] = 1 << 7; // No count is remembered.
        if !self.dense && self.all.iter().all(|register| *register <= SPARSE_MOST) {
            out[4] = SPARSE;
            for run in self.all.chunk_by(|one, other| one == other) {
                match run[0] {
                    0 if run.len() <= 64 => out.push(run.len() as u8 - 1),
                    0 => out.extend((0x4000 | (run.len() as u16 - 1)).to_be_bytes()),
                    value => {
                        let part = |part: &[u8]| 0x80 | (value - 1) << 2 | (part.len() as u8 - 1);
                        out.extend(run.chunks(4).map(part));
                    }
                }
            }
            if out.len() <= SPARSE_LEN {
                return Bytes::from(out);
            }
        }
        out.truncate(HEADER);
        out[4] = DENSE;
        for four in self.all.chunks_exact(4) {
            let word = four.iter().rev().fold(0, |word: u32, one| word << 6 | u32::from(*one));
            out.extend(&word.to_le_bytes()[..3]);
        }
        Bytes::from(out)
    }

    /// Adds an element; whether it shows.
    fn add(&mut self, element: &[u8]) -> bool {
        let hash = hash(element);
        let zeros = (hash >> P | 1 << Q).trailing_zeros() as u8 + 1;
        let register = &mut self.all[hash as usize % REGISTERS];
        let shows = zeros > *register;
        *register = zeros.max(*register);
        shows
    }

    fn merge(&mut self, other: &Registers) {
        self.dense |= other.dense;
        self.all.iter_mut().zip(&other.all).for_each(|(one, other)| *one = (*one).max(*other));
    }

    /// The estimate, in the order of additions that Redis has.
    fn count(&self) -> i64 {
        const ALPHA: f64 = 0.721_347_520_444_481_7;
        let m = REGISTERS as f64;
        let mut histogram = [0u32; 64];
        self.all.iter().for_each(|register| histogram[usize::from(*register)] += 1);
        let mut z = m * tau((m - f64::from(histogram[Q + 1])) / m);
        for count in histogram[1..=Q].iter().rev() {
            z = (z + f64::from(*count)) * 0.5;
        }
        z += m * sigma(f64::from(histogram[0]) / m);
        (ALPHA * m * m / z).round() as i64
    }
}

fn sigma(mut x: f64) -> f64 {
    if x == 1.0 {
        return f64::INFINITY;
    }
    let (mut y, mut z) = (1.0, x);
    loop {
        x *= x;
        let before = z;
        z += x * y;
        y += y;
        if before == z {
            return z;
        }
    }
}

fn tau(mut x: f64) -> f64 {
    if x == 0.0 || x == 1.0 {
        return 0.0;
    }
    let (mut y, mut z) = (1.0, 1.0 - x);
    loop {
        x = x.sqrt();
        let before = z;
        y *= 0.5;
        z -= (1.0 - x) * (1.0 - x) * y;
        if before == z {
            return z / 3.0;
        }
    }
}

fn pfadd(db: &mut Writer<'_>, args: &Args) -> Result<Reply, Reply> {
    let key = args.get(1);
    let entry = db.get(key);
    let (mut changed, expiry) = (entry.is_none(), entry.and_then(|entry| entry.expiry));
    db.work().bytes(REGISTERS);
    let mut registers = match entry {
        Some(entry) => Registers::read(entry.string()?)?,
        None => Registers::new(),
    };
    for element in args.iter().skip(2) {
        changed |= registers.add(element);
    }
    if changed {
        db.set(key, Value::String(registers.write()), expiry);
    }
    Ok(Reply::int(i64::from(changed)))
}

fn pfcount(db: &View<'_>, args: &Args) -> Result<Reply, Reply> {
    let mut all = Registers::new();
    for key in args.iter().skip(1) {
        if let Some(bytes) = db.string(key)? {
            db.work().bytes(REGISTERS);
            db.work().check()?;
            all.merge(&Registers::read(bytes)?);
        }
    }
    Ok(Reply::Int(all.count()))
}

fn pfmerge(db: &mut Writer<'_>, args: &Args) -> Result<Reply, Reply> {
    let mut all = Registers::new();
    for key in args.iter().skip(1) {
        if let Some(entry) = db.get(key) {
            db.work().bytes(REGISTERS);
            db.work().check()?;
            all.merge(&Registers::read(entry.string()?)?);
        }
    }
    let key = args.get(1);
    let expiry = db.get(key).and_then(|entry| entry.expiry);
    db.set(key, Value::String(all.write()), expiry);
    Ok(Reply::ok())
}
