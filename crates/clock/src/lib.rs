//! Clocks that order events, as pure values: no messages, no time of their own.
//!
//! | clock | orders | by | file |
//! | --- | --- | --- | --- |
//! | [`Lamport`] | totally; says nothing about causes | Lamport 1978 | `lamport` |
//! | [`Vector`] | exactly as causes go | Fidge 1988, Mattern 1989 | `vector` |
//! | [`Dotted`] | versions of one value as causes go, for any number of clients | Preguiça et al. 2012 | `dotted` |
//! | [`Hybrid`] | totally, follows causes, stays close to physical time | Kulkarni et al. 2014 | `hybrid` |
//! | [`Interval`] | where physical clocks can be sure, and nothing else | Corbett et al. 2012 (TrueTime) | `interval` |
//!
//! [`Dots`] (`dots`) is a set of events in ranges: what somebody has seen, gaps included. [`Siblings`] (`siblings`) are
//! the versions of a value that nobody has replaced, beside what is known to have happened to it; all copies that have
//! heard of the same writes hold the same siblings, each [`ByDot`] (`by_dot`).
//!
//! Every clock compares by [`Causal::order`]. Laws, as tests: comparing backwards gives the opposite; what comes
//! before is transitive; merging is commutative, associative and idempotent, and never forgets.
#![no_std]
#![forbid(unsafe_code)]
extern crate alloc;
#[cfg(test)]
extern crate std;

mod by_dot;
mod dots;
mod dotted;
mod hybrid;
mod interval;
mod lamport;
mod siblings;
mod vector;

#[cfg(test)]
mod tests;

pub use by_dot::ByDot;
pub use dots::{Dot, Dots};
pub use dotted::Dotted;
pub use hybrid::{Ahead, Hybrid};
pub use interval::Interval;
pub use lamport::Lamport;
pub use siblings::Siblings;
pub use vector::Vector;

/// How one event stands to another.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Order {
    /// It came first.
    Before,
    /// It came later.
    After,
    /// It is the same.
    Equal,
    /// Neither can know of the other, or the clock cannot tell.
    Concurrent,
}

impl Order {
    /// From whether each side has all that the other has.
    fn of(has_other: bool, in_other: bool) -> Order {
        match (has_other, in_other) {
            (true, true) => Order::Equal,
            (true, false) => Order::After,
            (false, true) => Order::Before,
            (false, false) => Order::Concurrent,
        }
    }

    /// As the other side sees it.
    #[must_use]
    pub fn reverse(self) -> Order {
        match self {
            Order::Before => Order::After,
            Order::After => Order::Before,
            Order::Equal | Order::Concurrent => self,
        }
    }
}

impl From<core::cmp::Ordering> for Order {
    fn from(ordering: core::cmp::Ordering) -> Order {
        match ordering {
            core::cmp::Ordering::Less => Order::Before,
            core::cmp::Ordering::Greater => Order::After,
            core::cmp::Ordering::Equal => Order::Equal,
        }
    }
}

/// What events are stamped with.
pub trait Causal {
    /// How `self` stands to `other`, as far as this clock can tell.
    fn order(&self, other: &Self) -> Order;
}
