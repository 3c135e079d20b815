//! PARTITIONS and PARTITION BY: how the contract places a key ([`placement::Scheme`]).

use super::parse::{MAX_PLACES, MAX_WORD};
use super::{Clause, Contract, PartitionBy, Violation};
use placement::{Scheme, SchemeError};

fn is_name(name: &str) -> Result<(), String> {
    if name.is_empty() || name.contains([':', '=', '{', '}']) {
        return Err(format!("`{name}` is no name: it is the text before the first `:`"));
    }
    Ok(())
}

impl Contract {
    /// Refuses a directory with a place that no key would ever find. Backups may have such ones.
    pub(crate) fn has_only_names(&self) -> Result<(), String> {
        let places = self.places.iter().filter(|_| self.partition_by == PartitionBy::Directory);
        places.filter_map(|it| it.rsplit_once('=')).try_for_each(|(name, _)| is_name(name))
    }

    /// How a key finds its partition. Of a contract without a violation: it has a partition for every key.
    pub(crate) fn scheme(&self) -> Scheme {
        let partitions = self.partitions;
        let bytes = |text: &str| text.as_bytes().to_vec();
        match self.partition_by {
            PartitionBy::Modulo => Scheme::Modulo { partitions },
            PartitionBy::Ring => Scheme::Ring { partitions },
            PartitionBy::Range if self.places.is_empty() => {
                Scheme::Range { bounds: Scheme::even_bounds(partitions) }
            }
            PartitionBy::Range => {
                Scheme::Range { bounds: self.places.iter().map(|bound| bytes(bound)).collect() }
            }
            PartitionBy::Directory => {
                let named = self.places.iter().filter_map(|place| place.rsplit_once('='));
                let table = named.map(|(name, at)| (bytes(name), at.parse().unwrap_or(u32::MAX)));
                Scheme::Directory { partitions, table: table.collect() }
            }
        }
    }

    /// Ranges with one bound more, or one less.
    pub(crate) fn cut(&mut self, all: &[Vec<u8>], at: &str, more: bool) -> Result<(), String> {
        let text = |bound: &Vec<u8>| String::from_utf8_lossy(bound).into_owned();
        let others = all.iter().filter(|bound| bound.as_slice() != at.as_bytes()).map(text);
        self.places = others.chain(more.then(|| at.into())).collect();
        self.places.sort_unstable();
        self.partitions = u32::try_from(self.places.len() + 1).expect("admitted before");
        self.partition_by = PartitionBy::Range;
        self.says(at)
    }

    /// A directory in which a name has this place.
    pub(crate) fn place(&mut self, name: &str, partition: u32) -> Result<(), String> {
        is_name(name)?;
        let is_it = |place: &String| place.rsplit_once('=').is_some_and(|(it, _)| it == name);
        self.places.retain(|place| !is_it(place));
        self.places.push(format!("{name}={partition}"));
        self.places.sort_unstable();
        self.says(name)
    }

    fn places_len(&self) -> usize {
        self.places.join(",").len()
    }

    /// Whether its places are more than one word may be: below feature level 9 no cut leaves them so.
    pub(crate) fn has_many_places(&self) -> bool {
        self.places_len() > MAX_WORD
    }

    /// Whether the text of the contract can name these places: a blank, a comma or the word of a clause would end them.
    fn says(&self, new: &str) -> Result<(), String> {
        let (partitions, partition_by) = (self.partitions, self.partition_by);
        if self.places_len() > MAX_PLACES {
            return Err(format!("with `{new}` more than {MAX_PLACES} bytes would stand after AT"));
        }
        // Older releases drop any white space from the end of the text, and all catalogs must decide alike.
        let is_cut_short = self.places.last().is_some_and(|it| it.ends_with(char::is_whitespace));
        let places = self.places.clone();
        let plain = Contract { partitions, partition_by, places, ..Contract::standard(3) };
        match super::parse(&[plain.to_string()], 3) {
            Ok(parsed) if parsed == plain && !is_cut_short => Ok(()),
            _ => {
                Err(format!("`{new}` cannot stand after AT in a contract: expected one plain word"))
            }
        }
    }

    /// What is wrong with PARTITION BY and its AT.
    pub(super) fn placed(&self) -> Option<Violation> {
        let evenly = |message: String| {
            Some(self.broken(Clause::PartitionBy, message, |step| step.places.clear()))
        };
        let hashed = matches!(self.partition_by, PartitionBy::Modulo | PartitionBy::Ring);
        if hashed && !self.places.is_empty() {
            return evenly("AT is for ranges and directories: a hash places every key".into());
        }
        let scheme = self.scheme();
        if let Scheme::Directory { table, .. } = &scheme {
            let says = |place: &String| {
                let (name, at) = place.rsplit_once('=')?;
                (!name.is_empty()).then(|| at.parse::<u32>().ok()).flatten()
            };
            if let Some(wrong) = self.places.iter().find(|place| says(place).is_none()) {
                return evenly(format!("`{wrong}` says no place: expected name=partition"));
            }
            if table.len() < self.places.len() {
                return evenly("a name has two places".into());
            }
        }
        if scheme.partitions() != self.partitions {
            let (bounds, partitions) = (self.places.len(), scheme.partitions());
            let message = format!("{bounds} bounds make {partitions} ranges");
            return Some(self.broken(Clause::Partitions, message, |step| {
                step.partitions = partitions;
            }));
        }
        match scheme.check() {
            Ok(()) | Err(SchemeError::Empty) => None, // How many there may be is said elsewhere.
            Err(error) => evenly(error.to_string()),
        }
    }
}
