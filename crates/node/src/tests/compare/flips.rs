//! One bit flips at any moment of a life drawn from a seed: no other replica ever has it, and in the end none.

use super::*;
use crate::tests::hostile::small;
use crate::tests::losses::on_seeds;
use stdx::Prng;

const KEY: &str = "flipped";
const DEEDS: u64 = 16;

/// Three nodes, and what has befallen them.
struct Life {
    trio: Trio,
    configs: [Config; 3],
    story: Vec<String>,
    /// Where the bit has flipped.
    origin: Option<usize>,
}

impl Life {
    fn new(is_on_disk: bool, planted: Planted) -> Life {
        let configs = [1, 2, 3].map(|n| {
            let config = Config { planted, ..small(4096)(n) };
            let mut config = if is_on_disk { on_disk(config) } else { config };
            config.tables.cache = 1 << 20;
            config
        });
        let mut trio = Trio::with(256 << 10, |n| configs[n as usize - 1].clone());
        writes(&mut trio, 20);
        assert_eq!(trio.run(0, 1, &[&format!("SET {KEY} v")]), "+OK");
        trio.turns(500);
        Life { trio, configs, story: Vec::new(), origin: None }
    }

    fn has_bit(&self, n: usize) -> bool {
        let db = &self.trio.machine(n, DEFAULT_GROUP).keys().unwrap().db;
        db.entry(KEY.as_bytes()).is_some_and(|entry| entry.version >> 20 > 0)
    }

    fn pass(&mut self, millis: u64) -> Result<(), String> {
        for _ in 0..millis {
            self.trio.turn();
            if let Some(n) = (0..3).find(|n| Some(*n) != self.origin && self.has_bit(*n)) {
                return Err(format!("node {} has it too", n + 1));
            }
        }
        Ok(())
    }

    fn flip(&mut self, n: usize) {
        self.origin = Some(n);
        self.story.push(format!("flip at {}", n + 1));
        self.trio.tamper(n, |core| {
            let group = core.groups.get_mut(&DEFAULT_GROUP).unwrap();
            group.machine.keys_mut().unwrap().db.spoil(KEY.as_bytes());
        });
    }

    fn do_anything(&mut self, prng: &mut Prng) -> Result<(), String> {
        let (n, trio) = (prng.below(3) as usize, &mut self.trio);
        let mut say = |line: &str| trio.commands(n, 1, &[line]);
        let deed = match prng.below(10) {
            0 => {
                say(&format!("KEYSPACE LEADER default TO {}", n + 1));
                "lead"
            }
            1 => {
                say("ATOLL REBUILD default");
                "rebuild"
            }
            2 | 3 => {
                trio.restart_on(n, self.configs[n].clone(), |disk, _| disk);
                "restart"
            }
            4 | 5 => {
                trio.cut = Some(NodeId(n as u64 + 1));
                "cut"
            }
            6 => {
                trio.cut = None;
                "heal"
            }
            _ => {
                for key in 0..30 {
                    self.trio.commands(n, 2, &[&format!("SET k{key} {}", "v".repeat(600))]);
                    self.pass(10)?;
                }
                "write"
            }
        };
        let millis = *prng.pick(&[1, 20, 100, 1_000, 1_000, 3_000, 11_000]);
        self.story.push(format!("{deed} {}, {millis} ms", n + 1));
        self.pass(millis)
    }

    fn live(&mut self, prng: &mut Prng, is_on_disk: bool) -> Result<(), String> {
        let flips = prng.below(DEEDS);
        for deed in 0..DEEDS {
            if deed == flips {
                self.flip(prng.below(3) as usize);
            }
            self.do_anything(prng)?;
        }
        self.trio.cut = None;
        self.pass(PERIOD.as_millis() as u64)?;
        // The operator may have distrusted the one that could have mended the others.
        for n in 0..3 {
            if self.trio.group(n).is_quarantined() {
                self.trio.restart_on(n, self.configs[n].clone(), |disk, _| disk);
            }
        }
        self.pass(5 * PERIOD.as_millis() as u64)?;
        let is_fit = |n| self.trio.group(n).is_fit() && !self.trio.group(n).is_disputed();
        // Nothing scans a table on disk.
        let is_left = !is_on_disk && (0..3).any(|n| self.has_bit(n));
        let (are_fit, are_equal) = ((0..3).all(is_fit), self.trio.are_equal());
        if is_left || !are_fit || !are_equal {
            return Err(format!("left: {is_left}, fit: {are_fit}, equal: {are_equal}"));
        }
        Ok(())
    }
}

fn run(seed: u64, planted: Planted) -> Result<(), String> {
    let is_on_disk = seed % 4 == 3;
    let mut life = Life::new(is_on_disk, planted);
    let lived = life.live(&mut Prng::new(seed), is_on_disk);
    lived.map_err(|why| format!("seed {seed}: {why}: {}", life.story.join("; ")))
}

/// Others by `SEEDS=0..5000`.
#[test]
fn a_bit_stays_where_it_has_flipped() {
    on_seeds(|seed| run(seed, Planted::NONE));
}

#[test]
fn it_spreads_where_a_check_is_left_out() {
    use Mutant::{SpreadInDoubt, TrustCopies, TrustOwnSnapshot};
    for mutant in [SpreadInDoubt, TrustCopies, TrustOwnSnapshot] {
        assert!((0..1_000).any(|seed| run(seed, Planted::one(mutant)).is_err()), "{mutant:?}");
    }
}
