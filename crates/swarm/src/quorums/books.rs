//! What clients wrote of keys with versions side by side, and what a read may show after that.

use super::error;
use check::Outcome;
use std::collections::BTreeSet;

/// What a client wrote: its own number, having seen these.
#[derive(Debug)]
struct Wrote {
    key: u64,
    saw: BTreeSet<u64>,
    /// Whether it deleted, and so is a number that nobody sees.
    deletes: bool,
    outcome: Outcome<()>,
    shown: bool,
}

/// All writes, numbered as they were sent. An error says what was promised and not kept.
#[derive(Debug, Default)]
pub struct Books(Vec<Wrote>);

impl Books {
    /// The number of the next write.
    pub fn number(&self) -> u64 {
        self.0.len() as u64
    }

    /// The next write is on its way.
    pub fn sent(&mut self, key: u64, saw: BTreeSet<u64>, deletes: bool) {
        self.0.push(Wrote { key, saw, deletes, outcome: Outcome::Unknown, shown: false });
    }

    /// A write has its reply.
    pub fn answered(&mut self, number: u64, text: &str) -> Result<(), String> {
        let write = self.write(number).expect("it was sent");
        write.outcome = match (text, write.deletes) {
            ("+OK", false) | (":0" | ":1", true) => Outcome::Ok(()),
            _ => error(text)?,
        };
        write.kept_its_word(number)
    }

    /// The writes of a key that are acknowledged by now.
    pub fn acked(&self, key: u64) -> BTreeSet<u64> {
        let acked = self.of(key).filter(|(_, write)| write.outcome == Outcome::Ok(()));
        acked.map(|(number, _)| number).collect()
    }

    /// The values of a key that anybody has been shown by now.
    pub fn shown(&self, key: u64) -> impl Iterator<Item = u64> {
        self.of(key).filter(|(_, write)| write.shown).map(|(number, _)| number)
    }

    /// A read that had to meet the writes of `floor` has found these `standing`.
    pub fn read(
        &mut self,
        key: u64,
        floor: &BTreeSet<u64>,
        standing: &BTreeSet<u64>,
    ) -> Result<(), String> {
        for number in standing {
            let write = self.write(*number).filter(|it| it.key == key && !it.deletes);
            let write = write.ok_or_else(|| format!("nobody wrote {number} to cart:{key}"))?;
            write.shown = true;
            write.kept_its_word(*number)?;
        }
        // A value that is gone was replaced by one that stands, by a deletion, or by one that is gone in the same way.
        let mut replaced: BTreeSet<u64> = BTreeSet::new();
        for (number, write) in self.of(key).filter(|(_, it)| it.outcome != Outcome::Failed) {
            let (must, stands) = (floor.contains(&number), standing.contains(&number));
            if stands || write.deletes || replaced.contains(&number) {
                replaced.extend(&write.saw);
            } else if must {
                return Err(format!("{number} is lost: cart:{key} has {standing:?}"));
            }
            if let Some(risen) = write.saw.intersection(standing).find(|_| must || stands) {
                return Err(format!("{number} replaced {risen}, which has risen from the dead"));
            }
        }
        Ok(())
    }

    fn write(&mut self, number: u64) -> Option<&mut Wrote> {
        self.0.get_mut(usize::try_from(number).ok()?)
    }

    /// The latest first, so each before all that it saw.
    fn of(&self, key: u64) -> impl Iterator<Item = (u64, &Wrote)> {
        (0..self.number()).rev().zip(self.0.iter().rev()).filter(move |(_, it)| it.key == key)
    }
}

impl Wrote {
    fn kept_its_word(&self, number: u64) -> Result<(), String> {
        if self.shown && self.outcome == Outcome::Failed {
            return Err(format!("{number} was refused, and is there"));
        }
        Ok(())
    }
}
