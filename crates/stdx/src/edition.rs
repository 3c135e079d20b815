//! Which rules an entry of a log is applied by.

/// A command must do at every replay what it did at first. So what it does changes only with a new edition, which a
/// leader names in its entries once all nodes know it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Edition {
    /// Before feature level 17.
    #[default]
    First,
    /// Level 17: what an entry adds is bounded, and its scripts pay for all they do.
    Second,
    /// Level 18: pending entries of streams and collections on disk are bounded; a plain `string.find` pays only for
    /// what it passes; a script that flushes a table on disk ends the wait of consumers; ranges by rank take
    /// `LIMIT n -1`.
    Third,
    /// Level 19: what an entry loads from disk is bounded, and the work that it does.
    Fourth,
    /// Level 23: a SCAN ends after many keys that are due; long keys count towards what scans load; WATCH takes a key
    /// that is due for one that was removed.
    Fifth,
    /// Level 24: scripts pay for numbers that they read or write as text, and for chains of metatables; escapes in
    /// JSON and results of `struct.unpack` need room; a table's constructor stores no key twice.
    Sixth,
    /// Level 25: a reply that would be too long is refused before anything is removed, or has fewer entries of streams;
    /// SORT and XADD are bounded; XAUTOCLAIM and sums of floats pay for what they look at;
    /// categories of ACL are Redis'.
    Seventh,
    /// Level 27: the commands of a transaction share the room for its reply, and change no key that it could not show;
    /// a single value is weighed before it is taken.
    Eighth,
    /// Level 28: a script or transaction that fails at one of our limits is taken back; the cached code of a library
    /// counts whole in the memory of its function.
    Ninth,
    /// Level 29: WATCH of an absent key knows which keys were removed lately.
    Tenth,
    /// Level 30: RESTORE takes what Redis 7.2 and later write; ZRANK takes WITHSCORE; scripts pay for tables with
    /// holes, long numbers, many arguments and names, and need room for what they quote or decode; who waits is
    /// not looked at after commands that bring nothing.
    Eleventh,
    /// Level 31: a long string is paid for once in an entry, however often its expiry is changed; SORT that does not
    /// sort turns a list around for DESC; ZRANGE refuses options that are repeated.
    Twelfth,
    /// Level 32: XREADGROUP hands out a bounded number of entries, and pays for them; at the ceiling of memory XGROUP
    /// still removes.
    Thirteenth,
    /// Level 33: RANDOMKEY passes a bounded number of due keys, and no more are loaded for it or for SCAN.
    Fourteenth,
    /// Level 37: a DROP, an ALTER or a step of a restore that comes late is mostly seen to be so.
    Fifteenth,
    /// Level 38: at the ceiling of memory a script runs, and is taken back if it would add.
    Sixteenth,
    /// Level 39: a piece of a split or merge that comes late does not bring its time along; a restore refuses
    /// values whose parts do not agree.
    Seventeenth,
    /// Level 44: scripts pay for their results and for the number of their calls' arguments, and no more for a list
    /// when they go through the names beside it; more commands pay for what they pass; empty arguments of those who
    /// wait count; a long error stays one; a restore ends amid no value, and keeps no forged part of one.
    Eighteenth,
}

impl Edition {
    /// From the oldest to the newest.
    pub const ALL: [Edition; 18] = [
        Edition::First,
        Edition::Second,
        Edition::Third,
        Edition::Fourth,
        Edition::Fifth,
        Edition::Sixth,
        Edition::Seventh,
        Edition::Eighth,
        Edition::Ninth,
        Edition::Tenth,
        Edition::Eleventh,
        Edition::Twelfth,
        Edition::Thirteenth,
        Edition::Fourteenth,
        Edition::Fifteenth,
        Edition::Sixteenth,
        Edition::Seventeenth,
        Edition::Eighteenth,
    ];
    /// What a new cluster goes by.
    pub const NEWEST: Edition = Edition::Eighteenth;

    /// Whether entries are bounded (docs/decisions/2026-12-17-scripts.md#strict-entries).
    pub fn is_strict(self) -> bool {
        self >= Edition::Second
    }
}
