//! Restoring a keyspace: what its replicas do with the pieces of a backup that its log brings.
//!
//! The pieces are entries like any other, so every replica holds them, a snapshot in the middle keeps them, and
//! a restore that was cut off goes on where it was. Until the last one is applied no command is executed: half
//! of a state is never seen, whoever asks.
//! Of several partitions none is served, split or moved before all are filled, since the catalog has the keyspace
//! sealed; and each piece closes its group to gateways that have not heard of that.
//!
//! A restored keyspace begins a history of its own. Its keys count as written at the entries that brought them,
//! since WATCH compares indexes of this log; sessions are not taken over, since they speak of gateways of another
//! cluster, whose lives have nothing to do with the lives of the nodes that bear their numbers here. The time
//! is: a key that had expired there does not come back here.

use crate::machine::{CLOSED, Keys, LIFTED};
use crate::proposal::Outcome;
use data::Part;
use stdx::{Bytes, Edition, Mutant, Planted, WallClock};
use wire::resp::Reply;
use wire::{wire_enum, wire_struct};

/// A piece of a backup.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Load {
    /// Keys. The first one makes the keyspace refuse commands, unless it has none.
    Chunk {
        /// Names the backup and the position in it: pieces of two are never mixed.
        backup: u64,
        /// From 0, without gaps.
        seq: u64,
        /// The time of the state it was made of.
        time: WallClock,
        /// The other keyspaces and their epochs, in the first one: keys with their prefixes do not belong here.
        /// From level 16 on each has [`CLOSED`] too, with the epoch of the catalog by which its keys were checked.
        fences: Vec<(String, u64)>,
        /// As [`data::Db::chunk`] wrote them.
        bytes: Bytes,
    },
    /// All was given: from here on commands are executed.
    Whole {
        /// The backup.
        backup: u64,
        /// How many chunks there were.
        chunks: u64,
    },
}

wire_enum!(Load, version 1 {
    1 => Chunk { backup, seq, time, fences, bytes },
    2 => Whole { backup, chunks },
});

/// How far a keyspace was restored, and from what.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Loading {
    /// The backup.
    pub backup: u64,
    /// The chunk that must come next.
    pub next: u64,
    /// Whether it was the last.
    pub whole: bool,
}

wire_struct!(Loading { backup, next, whole });

/// What a client hears while a keyspace is being restored: safe to retry, since nothing was done.
pub(crate) fn partial() -> Reply {
    Reply::err("TRYAGAIN the keyspace is being restored from a backup")
}

fn refused(text: impl core::fmt::Display) -> Reply {
    Reply::err(format!("ERR restore: {text}"))
}

fn unreadable(seq: u64, error: wire::WireError) -> Reply {
    refused(format_args!("chunk {seq}: {error}"))
}

/// Refuses a key with the prefix of another keyspace.
pub(crate) fn reachable(part: &Part, is_foreign: impl Fn(&str) -> bool) -> Result<(), Reply> {
    match crate::contract::keyspace_of(&part.key).filter(|name| is_foreign(name)) {
        None => Ok(()),
        Some(name) => Err(refused(format_args!(
            "keys begin with `{name}:`, which is a keyspace of its own here: they would be unreachable"
        ))),
    }
}

/// Refuses a count of writes that no key reaches, and that further writes could overflow.
pub(crate) fn countable(part: &Part) -> Result<(), Reply> {
    match part.entry.version {
        ..0x4000_0000_0000_0000 => Ok(()),
        count => Err(refused(format_args!("a key is said to have been written {count} times"))),
    }
}

impl Keys {
    /// Whether only a part of a backup is here.
    pub(crate) fn is_partial(&self, planted: Planted) -> bool {
        self.loading.is_some_and(|loading| !loading.whole) && !planted.is(Mutant::ServePartial)
    }

    /// How far it is, and its time in microseconds: for whoever goes on with a restore.
    pub(crate) fn progress(&self, time: WallClock) -> Reply {
        let (backup, next, whole) =
            self.loading.map_or((0, 0, true), |l| (l.backup, l.next, l.whole));
        let rows = [
            ("keys", Reply::int(self.db.len())),
            ("backup", Reply::bulk(backup.to_string())),
            ("next", Reply::int(next)),
            ("whole", Reply::int(i64::from(whole))),
            ("time", Reply::bulk(time.0.to_string())),
        ];
        Reply::Map(rows.into_iter().map(|(name, value)| (Reply::bulk(name), value)).collect())
    }

    /// Applies a piece at `index`; answers the number of the next one.
    pub(crate) fn load(&mut self, index: u64, load: &Load, time: &mut WallClock) -> Reply {
        let done = match load {
            Load::Chunk { backup, seq, time: then, fences, bytes } => {
                self.take_chunk(index, (*backup, *seq), (fences, bytes)).map(|is_new| {
                    if is_new {
                        *time = (*time).max(*then);
                    }
                })
            }
            Load::Whole { .. }
                if self.db.is_assembling() && self.db.edition() >= Edition::Eighteenth =>
            {
                Err(refused(format_args!("the last chunk that is here ends amid a value")))
            }
            Load::Whole { backup, chunks } => match &mut self.loading {
                Some(loading) if loading.backup == *backup && loading.next == *chunks => {
                    loading.whole = true;
                    Ok(())
                }
                other => Err(refused(format_args!("not all {chunks} chunks are here: {other:?}"))),
            },
        };
        match (done, self.loading) {
            (Err(error), _) => error,
            (Ok(()), loading) => Reply::int(loading.map_or(0, |loading| loading.next)),
        }
    }

    /// False if it was added before.
    fn take_chunk(
        &mut self,
        index: u64,
        (backup, seq): (u64, u64),
        (fences, bytes): (&[(String, u64)], &Bytes),
    ) -> Result<bool, Reply> {
        let checked = fences.iter().find(|(name, _)| name == CLOSED).map(|(_, epoch)| *epoch);
        if !self.turn(backup, seq, checked)? {
            return Ok(false);
        }
        if checked.is_some() && self.loading.is_some_and(|it| !it.whole) {
            // What another backup had brought is gone, even if this chunk is refused. Older releases forget that.
            self.loading = Some(Loading { backup, next: seq, whole: false });
        }
        let read = data::entries(bytes).and_then(Iterator::collect);
        let parts: Vec<Part> = read.map_err(|error| unreadable(seq, error))?;
        fences.iter().for_each(|(name, epoch)| self.fence(name, *epoch));
        self.admit(&parts, checked.unwrap_or(0))?;
        // A chunk without keys is all of its backup. Were WHOLE awaited, a late copy would close a served partition.
        if seq == 0 && parts.is_empty() && self.db.edition() >= Edition::Fifteenth {
            self.loading = Some(Loading { backup, next: 1, whole: true });
            return Ok(true);
        }
        self.add(index, (backup, seq), parts).map(|()| true)
    }

    pub(crate) fn fence(&mut self, name: &str, epoch: u64) {
        self.fences.put(name, epoch);
        let prefix = name.trim_start_matches(LIFTED);
        self.db.set_foreign(prefix, self.fences.stands(prefix));
        self.turn_away(name, epoch);
    }

    /// Whether this chunk is the next to be added; false if it was added before.
    fn turn(&mut self, backup: u64, seq: u64, checked: Option<u64>) -> Result<bool, Reply> {
        // What was emptied may be filled from the same backup again; but the keyspace is sealed anew for that. Else
        // this was said twice, and nobody may be left to end what it would begin.
        let is_late = self.db.edition() >= Edition::Fifteenth
            && checked.is_some_and(|epoch| self.fences.later(0, CLOSED) >= Some(epoch));
        let may_begin = |it: Loading| it.whole && self.db.is_empty() && !is_late;
        match self.loading {
            Some(loading) if loading.backup == backup && !may_begin(loading) => {
                if seq > loading.next || (loading.whole && seq == loading.next) {
                    return Err(refused(format_args!("chunk {seq}, expected {}", loading.next)));
                }
                Ok(seq == loading.next)
            }
            // Another backup, after one that was never finished: nothing of that was ever seen.
            Some(loading) if !loading.whole && seq == 0 => {
                self.db.clear();
                Ok(true)
            }
            _ if !self.db.is_empty() => {
                Err(refused(format_args!("the keyspace holds {} keys already", self.db.len())))
            }
            _ if seq != 0 => Err(refused(format_args!("chunk {seq}, expected the first"))),
            _ => Ok(true),
        }
    }

    /// Fences up to the epoch that the gateway has `checked` by may be of keyspaces that were dropped or refused.
    fn admit(&self, parts: &[Part], checked: u64) -> Result<(), Reply> {
        let is_foreign = |name: &str| self.fences.later(checked, name).is_some();
        parts.iter().try_for_each(|part| reachable(part, is_foreign))
    }

    fn add(
        &mut self,
        index: u64,
        (backup, seq): (u64, u64),
        parts: Vec<Part>,
    ) -> Result<(), Reply> {
        // A chunk that cannot be added whole is never passed by: the restore stays unfinished.
        self.loading = Some(Loading { backup, next: seq, whole: false });
        self.waiters.end_all(&Outcome::Done(vec![partial()])); // What they wait for may come, and nobody serve them.
        for part in parts {
            self.db.adopt(part, index).map_err(|error| unreadable(seq, error))?;
        }
        self.loading = Some(Loading { backup, next: seq + 1, whole: false });
        Ok(())
    }
}
