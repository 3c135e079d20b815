//! What one entry of the log, or one read, may do. While it is applied its node does nothing else; so does every node
//! with a replica, and again at each start. Redis has `SCRIPT KILL` and a restart for a loop that never ends. Here
//! nobody can take an entry back, and no clock can end it at the same place everywhere: so work is counted.
//!
//! The unit is a byte that is looked at, about a nanosecond. Who takes longer than its arguments are long says so.
//!
//! Invariant: the count follows from the contents and the commands, not from what is in a cache or the shape of a tree.
//! It decides where an entry ends, so **to change a price takes a new [`Edition`]**.

use core::cell::Cell;
use stdx::Edition;
use wire::resp::Reply;

/// After so much a leader gives up a rehearsal, lest it be deposed and the next one begin it anew.
const REHEARSED: u64 = 1 << 29;
/// After so much a command, script or transaction is ended.
const MOST: u64 = 1 << 33;

/// So many bytes are copied or hashed for one unit.
const COPIED: usize = 4;
/// An element that is looked up, sorted, stored or answered.
const ELEMENT: usize = 128;
/// An element of a list that is passed on the way to another.
const PASSED: usize = 8;
/// One that is removed from a collection.
const REMOVED: usize = 32;
/// A byte of a float.
const DIGIT: usize = 2;
/// A pending entry that may be claimed.
const CLAIM: usize = 2_048;
/// An argument that a script passes: as a key it is checked against rights and KEYS, and looked up.
const ARGUMENT: usize = 256;
/// A step of a script.
const STEP: u64 = 32;
/// What it took to build Lua's libraries for each script, as older binaries do.
const SCRIPT: u64 = 1 << 17;

/// How the refusal of a command ends for which its entry has done too much.
pub(crate) const EARLIER_STAYS: &str = "; what was written before stays";

/// Of the entry or read under way: no part of the state. Reads count too, hence the cell.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Work {
    done: Cell<u64>,
    /// So many times a command has not shown all that it was asked for, because that was too long.
    withheld: Cell<u32>,
    /// A command or script has failed at one of our limits.
    is_hindered: Cell<bool>,
    is_rehearsed: bool,
    edition: Edition,
}

impl Work {
    /// After so much no other command of a pipeline is begun.
    pub const ENOUGH: u64 = 1 << 26;

    pub(crate) fn new(edition: Edition, is_rehearsed: bool) -> Work {
        Work { is_rehearsed, edition, ..Work::default() }
    }

    /// So far, in units of about a nanosecond.
    pub fn done(&self) -> u64 {
        self.done.get()
    }

    fn add(&self, units: u64) {
        self.done.set(self.done().saturating_add(units));
    }

    pub(crate) fn bytes(&self, len: usize) {
        self.add(len as u64);
    }

    pub(crate) fn copy(&self, bytes: &[u8]) {
        self.bytes(bytes.len() / COPIED);
    }

    pub(crate) fn element(&self, bytes: &[u8]) {
        self.bytes(ELEMENT + bytes.len() / COPIED);
    }

    pub(crate) fn elements(&self, count: usize) {
        self.bytes(count.saturating_mul(ELEMENT));
    }

    /// So many elements were compared with one that is `sought`.
    pub(crate) fn passed(&self, count: usize, sought: &[u8]) {
        self.bytes(count.saturating_mul(PASSED + sought.len() / 16));
    }

    /// Stored text is read as a float.
    pub(crate) fn float(&self, text: &[u8]) {
        if self.edition >= Edition::Seventh {
            self.bytes(DIGIT * text.len());
        }
    }

    /// So many pending entries were looked up, to be claimed or not.
    pub(crate) fn claims(&self, count: usize) {
        if self.edition >= Edition::Seventh {
            self.bytes(CLAIM * count);
        }
    }

    /// So many entries were handed to a consumer.
    pub(crate) fn deliveries(&self, count: usize) {
        if self.edition >= Edition::Thirteenth {
            self.claims(count);
        }
    }

    /// So many elements were drawn, to be answered or not.
    pub(crate) fn chosen(&self, count: usize) {
        if self.edition >= Edition::Eighth {
            self.elements(count);
        }
    }

    pub(crate) fn removed(&self, count: usize) {
        self.bytes(count * REMOVED);
    }

    /// What was free before the eighteenth edition.
    pub(crate) fn surcharge(&self, units: usize) {
        if self.edition >= Edition::Eighteenth {
            self.bytes(units);
        }
    }

    pub(crate) fn arguments(&self, count: usize) {
        self.surcharge(count * ARGUMENT);
    }

    /// So many groups or consumers of a stream were looked up, to be shown or not.
    pub(crate) fn listed(&self, count: usize) {
        self.surcharge(count * CLAIM);
    }

    /// An element was hashed for its place in a scan.
    pub(crate) fn hashed(&self, bytes: &[u8]) {
        self.surcharge(bytes.len() / COPIED);
    }

    pub(crate) fn script(&self, steps: u64) {
        self.add(SCRIPT + STEP * steps);
    }

    /// A reply was made within a script or a transaction. Those of a pipeline end it by their length.
    pub fn reply(&self, reply: &Reply) {
        match reply {
            Reply::Bulk(bytes) => self.element(bytes),
            Reply::Array(all) | Reply::Set(all) => all.iter().for_each(|it| self.reply(it)),
            Reply::Map(all) | Reply::Pairs(all) | Reply::Named(all) => {
                all.iter().flat_map(|(key, value)| [key, value]).for_each(|it| self.reply(it));
            }
            _ => self.elements(1),
        }
    }

    /// The command shows less than it was asked for, or nothing, because that is too long. It voids a rehearsal:
    /// effects are applied each with all the room, and might take what was left here.
    #[cold]
    pub(crate) fn withhold(&self) {
        if self.edition >= Edition::Eighth {
            self.withheld.update(|times| times.saturating_add(1));
            self.add(if self.is_rehearsed { REHEARSED + 1 } else { 0 });
        }
    }

    /// Whether anything was [withheld](Work::withhold) since this was asked last.
    pub(crate) fn take_withheld(&self) -> bool {
        self.withheld.take() > 0
    }

    /// How many times, since then.
    pub(crate) fn withheld(&self) -> u32 {
        self.withheld.get()
    }

    /// A command or script fails with `error` at a limit that Redis lacks, or has far higher.
    pub(crate) fn hinder<T>(&self, error: T) -> T {
        self.is_hindered.set(true);
        error
    }

    /// Whether one [has](Work::hinder), since this was asked last.
    pub(crate) fn take_hindered(&self) -> bool {
        self.is_hindered.take()
    }

    /// As [`crate::glob`]; false if that is too much.
    pub(crate) fn glob(&self, pattern: &[u8], text: &[u8]) -> bool {
        crate::glob::glob_while(pattern, text, |len| {
            self.bytes(len);
            !self.is_spent()
        })
    }

    /// Whether the rest of a pipeline is left to another entry or read.
    pub fn is_enough(&self) -> bool {
        self.done() > Work::ENOUGH && self.edition >= Edition::Fourth
    }

    /// Whether no more may be done. A rehearsal is void then; else its effects take less, and none is refused.
    pub fn is_spent(&self) -> bool {
        let most = if self.is_rehearsed { REHEARSED } else { MOST };
        self.done() > most && self.edition >= Edition::Fourth
    }

    /// Refuses a command that has changed nothing so far, if no more may be done.
    pub fn check(&self) -> Result<(), Reply> {
        const TEXT: &str = "ERR too much work at once: this command was not done";
        if self.is_spent() {
            Err(self.hinder(Reply::err([TEXT, EARLIER_STAYS].concat())))
        } else {
            Ok(())
        }
    }
}
