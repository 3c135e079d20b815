//! Which groups a batch holds, so that damage to it costs no others.
//!
//! A header has room for a mask of tags modulo 64. The batch *after* it says which tags those are: it stands apart from
//! the damage, and a batch that has none after it is torn, not damaged. A roster only ever narrows a mask, so the log
//! is read as well without it: one that does not verify, or by a release that knows none.

use super::layout::MAGIC;

/// A set of groups, by tag modulo 64.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct GroupMask(pub(crate) u64);

impl GroupMask {
    pub(crate) const NONE: GroupMask = GroupMask(0);
    pub(crate) const ALL: GroupMask = GroupMask(u64::MAX);
    const BITS: u64 = u64::BITS as u64;

    #[must_use]
    pub(crate) fn with(self, tag: u64) -> GroupMask {
        GroupMask(self.0 | 1 << (tag % GroupMask::BITS))
    }
}

/// What is known of the tags of a batch, beyond their mask.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) enum Roster {
    #[default]
    Unknown,
    /// All are below 64: the mask is exact.
    Low,
    /// In ascending order.
    Tags(Vec<u64>),
}

impl Roster {
    /// Of a batch whose records have these tags.
    pub(crate) fn of(tags: impl Iterator<Item = u64>) -> Roster {
        let mut tags: Vec<u64> = tags.collect();
        if tags.iter().all(|tag| *tag < GroupMask::BITS) {
            return Roster::Low;
        }
        tags.sort_unstable();
        tags.dedup();
        let is_writable =
            tags.len() < u16::MAX.into() && !tags.contains(&u64::from_le_bytes(MAGIC));
        if is_writable { Roster::Tags(tags) } else { Roster::Unknown }
    }

    /// What a header says of it: 0, 1, or how many words follow the content.
    pub(crate) fn code(&self) -> u16 {
        match self {
            Roster::Unknown => 0,
            Roster::Low => 1,
            Roster::Tags(tags) => u16::try_from(tags.len() + 1).expect("else it is unknown"),
        }
    }
}

/// The groups that a piece of the log held: perhaps too many, never too few.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Groups {
    pub(super) mask: GroupMask,
    pub(super) roster: Roster,
}

impl Groups {
    /// Whether the group with this tag may be among them.
    pub fn covers(&self, tag: u64) -> bool {
        let is_listed = match &self.roster {
            Roster::Unknown => true,
            Roster::Low => tag < GroupMask::BITS,
            Roster::Tags(tags) => tags.binary_search(&tag).is_ok(),
        };
        is_listed && self.mask.with(tag) == self.mask
    }
}
