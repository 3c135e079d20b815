//! What a script pays, in steps. Prices are a part of what a log means: they change only with the [`Edition`].

use crate::number::{LONGEST, plain};
use crate::table::Table;
use crate::value::Value;
use crate::vm::{Fault, Vm};
use stdx::Edition;

impl Vm<'_> {
    /// Pays for going through `length` of something.
    pub(crate) fn spend(&mut self, length: usize) -> Result<(), Fault> {
        match self.steps.checked_sub(length as u64) {
            Some(rest) => self.steps = rest,
            None => return Err(self.exhausted()),
        }
        self.room(0)
    }

    /// Pays for reading or copying so many bytes, if limits are [strict](Edition::is_strict).
    pub(crate) fn read(&mut self, bytes: usize) -> Result<(), Fault> {
        if self.edition.is_strict() { self.spend(bytes / 16) } else { Ok(()) }
    }

    /// The same for comparing a value with others, at the price that operators pay.
    pub(crate) fn compare(&mut self, value: &Value) -> Result<(), Fault> {
        if let Value::String(text) = value { self.read(text.len() / 4) } else { Ok(()) }
    }

    /// The entry after `key`. What was removed from a list costs nothing to keep, but must be passed.
    pub(crate) fn next(
        &mut self,
        table: &Table,
        key: &Value,
    ) -> Result<Option<(Value, Value)>, Fault> {
        self.compare(key)?;
        let found = match key {
            Value::Number(number) if self.edition.is_strict() => {
                table.next(&Value::Number(plain(*number)))
            }
            key => table.next(key),
        };
        // Whatever is no place in the list comes behind it; older editions take some of that for its beginning.
        let is_exact = self.edition >= Edition::Eighteenth;
        let place = |key: &Value| match *key {
            Value::Number(it) if !is_exact || it >= 1.0 && libm::trunc(it) == it => {
                Some(it as usize)
            }
            _ => None,
        };
        let from = place(key).unwrap_or(if is_exact && !key.is_nil() { table.len() } else { 0 });
        let to = found.as_ref().and_then(|(key, _)| place(key)).unwrap_or(table.len());
        self.spend(1 + to.min(table.len()).saturating_sub(from) / 8)?;
        Ok(found)
    }

    /// Fails if there is no room for so many bytes.
    pub(crate) fn room(&self, bytes: usize) -> Result<(), Fault> {
        if self.heap.has_room(bytes) {
            Ok(())
        } else {
            Err(Fault::Spent("it needs too much memory"))
        }
    }

    pub(crate) fn exhausted(&mut self) -> Fault {
        self.steps = 0;
        Fault::Spent("it takes too many steps")
    }

    /// A string of which nobody knew how long it would be.
    pub(crate) fn string(&mut self, bytes: Vec<u8>) -> Result<Value, Fault> {
        self.spend(bytes.len() / 16)?;
        Ok(self.heap.string(bytes))
    }

    /// The string that `write` makes. What it has written before an error is paid for as well.
    pub(crate) fn build(
        &mut self,
        write: impl FnOnce(&mut Self, &mut Vec<u8>) -> Result<(), Fault>,
    ) -> Result<Value, Fault> {
        let mut out = Vec::new();
        match write(self, &mut out) {
            Ok(()) => self.string(out),
            Err(fault) => Err(self.wasted(out.len(), fault)),
        }
    }

    /// An error after work on so many bytes, which are paid for: it may be caught, and made again.
    pub(crate) fn wasted(&mut self, bytes: usize, fault: Fault) -> Fault {
        match fault {
            Fault::Spent(_) => fault,
            _ => self.read(bytes).err().unwrap_or(fault),
        }
    }

    /// Pays for what was free before the sixth edition.
    pub(crate) fn surcharge(&mut self, steps: usize) -> Result<(), Fault> {
        if self.edition >= Edition::Sixth { self.spend(steps) } else { Ok(()) }
    }

    /// Pays for what was free before the eleventh edition, and needs room for `bytes` from then on.
    #[inline]
    pub(crate) fn toll(&mut self, steps: usize, bytes: usize) -> Result<(), Fault> {
        if self.edition < Edition::Eleventh || steps == 0 && bytes == 0 {
            return Ok(());
        }
        self.spend(steps)?;
        self.room(bytes)
    }

    /// As [`Value::to_number`]. More digits than any number needs may take arithmetic on long integers to round.
    #[inline]
    pub(crate) fn number(&mut self, value: &Value) -> Result<Option<f64>, Fault> {
        const USUAL: usize = 24;
        let number = value.to_number();
        if let Value::String(text) = value {
            let is_slow = number.is_some() && text.len() > USUAL;
            self.surcharge(if is_slow {
                2 * text.len()
            } else {
                1 + text.len().min(LONGEST) / 16
            })?;
            self.toll(number.map_or(0, |_| rounding(text)), 0)?;
        }
        Ok(number)
    }

    /// Pays for making text of a value, if it is a number: by how far that is from 1, unless it is a usual integer.
    pub(crate) fn spell(&mut self, value: &Value) -> Result<(), Fault> {
        spelling(value).map_or(Ok(()), |steps| self.surcharge(steps))
    }
}

/// The steps that it takes to make text of a value, if it is a number.
pub fn spelling(value: &Value) -> Option<usize> {
    let Value::Number(it) = *value else { return None };
    let is_usual = it.abs() < 1e14 && libm::trunc(it) == it;
    Some(if is_usual { 1 } else { 8 + libm::frexp(it).1.unsigned_abs() as usize / 8 })
}

/// For the numbers in a text that have more digits than 64 bits hold: to round one may take 10 us.
pub(crate) fn rounding(text: &[u8]) -> usize {
    let is_long = |run: &&[u8]| {
        let digits = run.iter().filter(|byte| **byte != b'.');
        digits.skip_while(|digit| **digit == b'0').nth(19).is_some()
    };
    256 * text.split(|byte| !byte.is_ascii_digit() && *byte != b'.').filter(is_long).count()
}
