//! Operations under way, by ticket: each is looked at again now and then, and given up in the end.

use crate::{Instant, Numbered};
use alloc::boxed::Box;
use alloc::collections::BTreeSet;
use core::ops::Index;

/// Operations with their deadlines: none is without, and no deadline outlives its operation.
#[derive(Clone, Debug)]
pub struct Pending<V> {
    by_ticket: Numbered<u64, Box<Entry<V>>>,
    by_time: BTreeSet<(Instant, u64)>,
}

#[derive(Clone, Debug)]
struct Entry<V> {
    operation: V,
    again: Instant,
    give_up: Instant,
}

/// What time has brought.
#[derive(Debug, PartialEq, Eq)]
pub enum Due<V> {
    /// The operation with this ticket wants a look. There is no further one without [`Pending::remind`].
    Again(u64),
    /// This one is pending no more.
    GivenUp(V),
}

impl<V> Entry<V> {
    fn deadline(&self) -> Instant {
        self.again.min(self.give_up)
    }
}

impl<V> Default for Pending<V> {
    fn default() -> Pending<V> {
        Pending { by_ticket: Numbered::default(), by_time: BTreeSet::new() }
    }
}

impl<V> Pending<V> {
    /// Adds one. Panics if its ticket is taken.
    pub fn begin(&mut self, ticket: u64, operation: V, again: Instant, give_up: Instant) {
        self.put(ticket, Box::new(Entry { operation, again, give_up }));
    }

    /// Takes one out. Panics, as the next two do, if there is none with this ticket.
    pub fn end(&mut self, ticket: u64) -> V {
        self.take(ticket).operation
    }

    /// Gives one another ticket; its deadlines stay.
    pub fn rename(&mut self, before: u64, ticket: u64) {
        let entry = self.take(before);
        self.put(ticket, entry);
    }

    /// Sets when one is looked at again.
    pub fn remind(&mut self, ticket: u64, again: Instant) {
        let entry = self.by_ticket.get_mut(&ticket).expect("it is under way");
        self.by_time.remove(&(entry.deadline(), ticket));
        entry.again = again;
        self.by_time.insert((entry.deadline(), ticket));
    }

    fn put(&mut self, ticket: u64, entry: Box<Entry<V>>) {
        self.by_time.insert((entry.deadline(), ticket));
        let before = self.by_ticket.insert(ticket, entry);
        assert!(before.is_none(), "two operations under ticket {ticket}");
    }

    fn take(&mut self, ticket: u64) -> Box<Entry<V>> {
        let entry = self.by_ticket.remove(&ticket).expect("it is under way");
        self.by_time.remove(&(entry.deadline(), ticket));
        assert_eq!(self.by_time.len(), self.by_ticket.len(), "not one deadline for each");
        entry
    }

    /// The earliest deadline of all.
    pub fn next(&self) -> Option<Instant> {
        self.by_time.first().map(|(at, _)| *at)
    }

    /// One thing that is due by `now`, the earliest first.
    pub fn expired(&mut self, now: Instant) -> Option<Due<V>> {
        let (at, ticket) = *self.by_time.first().filter(|(at, _)| *at <= now)?;
        if self.by_ticket[&ticket].again > at {
            return Some(Due::GivenUp(self.end(ticket)));
        }
        self.remind(ticket, Instant(u64::MAX));
        Some(Due::Again(ticket))
    }

    /// The one with this ticket.
    pub fn get(&self, ticket: &u64) -> Option<&V> {
        self.by_ticket.get(ticket).map(|it| &it.operation)
    }

    /// The same, to change.
    pub fn get_mut(&mut self, ticket: &u64) -> Option<&mut V> {
        self.by_ticket.get_mut(ticket).map(|it| &mut it.operation)
    }

    /// The one with the highest ticket.
    pub fn last(&self) -> Option<&V> {
        self.get(&self.by_ticket.last()?)
    }

    /// All, by ticket.
    pub fn iter(&self) -> impl Iterator<Item = (u64, &V)> {
        self.by_ticket.iter().map(|(ticket, it)| (*ticket, &it.operation))
    }

    /// All, to change.
    pub fn values_mut(&mut self) -> impl Iterator<Item = &mut V> {
        self.by_ticket.values_mut().map(|it| &mut it.operation)
    }

    /// How many there are.
    pub fn count(&self) -> usize {
        self.by_ticket.len()
    }
}

impl<V> Index<&u64> for Pending<V> {
    type Output = V;

    fn index(&self, ticket: &u64) -> &V {
        &self.by_ticket[ticket].operation
    }
}

#[cfg(test)]
mod tests;
