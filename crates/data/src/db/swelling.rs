//! Commands that add far more than their own bytes, and about how much, before they are executed.

use super::Db;
use crate::spec::Spec;
use wire::resp::Args;

/// Whether it stores what it makes of other keys.
fn copies(spec: &Spec) -> bool {
    spec.keys.len() > 1
        && spec.has("denyoom")
        && spec.keys.iter().any(|it| it.flags.starts_with("RO"))
}

/// About how long a string must be for the offsets that a command writes at.
fn reach(spec: &Spec, args: &Args) -> Option<usize> {
    let number = |text: &[u8]| std::str::from_utf8(text).ok()?.parse::<usize>().ok();
    let of_bits = |at| match args.try_get(at)? {
        [b'#', fields @ ..] => Some(number(fields)?.saturating_mul(8)),
        bits => Some(number(bits)? / 8),
    };
    let writes = |at: &usize| args.is(*at, "set") || args.is(*at, "incrby");
    match spec.name {
        "setrange" => number(args.try_get(2)?),
        "setbit" => of_bits(2),
        "bitfield" => (2..args.len()).filter(writes).filter_map(|at| of_bits(at + 2)).max(),
        _ => None,
    }
}

impl Db {
    /// About how many bytes a command would add beyond its own, rather more than less; 0 for nearly all. Commands
    /// before it that are not executed yet may add up to `ahead` bytes to a value. Always 0 on disk.
    pub fn swelling(&self, args: &Args, ahead: usize) -> usize {
        let spec = crate::lookup(args.name()).filter(|it| crate::arity_ok(it, args));
        let Some(spec) = spec.filter(|_| !self.misses()) else { return 0 };
        let size = |at| self.get(args.get(at)).map_or(0, |it| it.value.bytes_len());
        match reach(spec, args) {
            Some(end) => end.min(self.max_value).saturating_sub(size(1)),
            None if copies(spec) => crate::keys(spec, args).map(size).sum::<usize>().max(ahead),
            None => 0,
        }
    }
}
