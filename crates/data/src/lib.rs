//! Values and Redis commands: a deterministic state machine with no clock and no chance of its own.
//!
//! What Redis 7.2 documents is the specification (<https://redis.io/commands>); what differs is said where it
//! differs: decimals in `number`, COPY's DB in `commands/generic`, RANDOMKEY in `commands/scan`.
//!
//! | file | what |
//! | --- | --- |
//! | `entry` | [`Entry`]: a value with its history, and its bytes |
//! | `value/` | [`Value`]: strings, hashes, sets, sorted sets, lists, streams |
//! | `db` | [`Db`]: entries and the index of expiries; [`Flushed`]: what is left of them after FLUSHDB |
//! | `store` | where entries are: in memory, or on disk |
//! | `needs` | what a command could look at, so that it can be loaded first; [`outline`] |
//! | `events` | what happened to which key, for those who listen |
//! | `view` | what a command may do: [`View`] reads, [`Writer`] writes |
//! | `work` | how much it may do: [`Work`] |
//! | `transaction` | commands that share one reply: [`Transaction`] |
//! | `snapshot` | a [`Db`] in chunks, and back |
//! | `slice` | some keys leave a state for another |
//! | `changes` | which of them have changed since |
//! | `sum` | a digest that is kept, not computed |
//! | `spec` | [`Spec`]: one row per command; [`lookup`], [`keys`] |
//! | `commands/` | one file per family: its rows and its functions |
//! | `subcommands` | the rows of `CLIENT KILL` and its kind |
//! | `script/` | what scripts reach: `redis.call`, and which keys |
//! | `etcd` | etcd's KV service: ranges, revisions, transactions |
//! | `name` | names of keyspaces: [`keyspace_of`] |
//! | `rdb/` | values in Redis' own form: DUMP, RESTORE |
//! | `introspect` | the answers of COMMAND, from the table |
//! | `glob` | patterns of KEYS and SCAN |
//! | `number` | integers and floats as Redis reads and writes them |
//!
//! Invariants
//! - The state after [`execute`] depends on the state before, the [`Context`] and the arguments alone: replicas
//!   that apply the same log hold the same bytes ([`Db::digest`]).
//! - An entry has an expiry if and only if the index holds it ([`Db::check`]).
//! - A key that is due at `now_ms` is absent for every command, whether or not it is still stored. A read that
//!   meets one ends in [`Unready::Due`], so that absence is committed before it is shown: a later reader whose clock is
//!   behind must not see the key again.
//! - Execution never misses: [`Db::prepare`] has made every key a command names resident.
#![forbid(unsafe_code)]
extern crate alloc;

mod changes;
mod commands;
mod db;
mod entry;
pub mod etcd;
mod events;
mod glob;
mod introspect;
mod name;
mod needs;
mod number;
mod rdb;
pub mod script;
mod slice;
mod snapshot;
mod spec;
mod store;
mod subcommands;
mod sum;
#[cfg(test)]
mod tests;
mod transaction;
mod value;
mod view;
mod work;

pub use changes::{Attempt, Changed, Lag, Left};
pub use commands::{
    LONGEST_REPLY, awaited, consumer_group, lost, may_queue, may_wait, offers, only, patience,
    settled, with_patience,
};
pub use db::{Burden, Db, Flushed};
pub use entry::Entry;
pub use events::{Classes, Event, FLUSHED};
pub use glob::glob;
pub use introspect::{CATEGORIES, categories, categories_of, flagged_keys, introspect};
pub use name::{MAX_NAME, is_name, keyspace_of};
pub use needs::outline;
pub use number::integer;
pub use snapshot::{Part, entries};
pub use spec::{
    Group, Keys, ReadFn, Run, Spec, WriteFn, arity_ok, command_keys, keys, lookup, misused, table,
    unknown, wrong_arity,
};
pub use subcommands::{Sub, full_name, help, subcommand};
pub use transaction::{Transaction, shortened, too_long};
pub use value::{
    Collection, Hash, Head, Id, Kind, List, Pending, Progress, Set, SortedSet, Stream, Value,
};
pub use view::{View, Writer};
pub use work::Work;

use wire::resp::{Args, Reply};

/// What a command may know besides the state and its arguments. The leader chose it and the log carries it, so
/// that every replica uses the same.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Context {
    /// In a write the group's time, in a read the leader's if that is later: milliseconds since 1970.
    pub now_ms: u64,
    /// The group's time: what is due by it is absent already, committed. Not after `now_ms`; in a write the
    /// same.
    pub committed_ms: u64,
    /// The log index being applied (of the last applied entry, in a read).
    pub index: u64,
    /// For commands that choose.
    pub seed: u64,
    /// So many bytes of the longest reply are for the other commands of its [`Transaction`].
    pub taken: usize,
}

/// Why a read is not answered yet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Unready {
    /// It met a key whose expiry has come but is not committed yet: commit [`Db::expire_due`] at the time of
    /// the read, then read again.
    Due,
    /// It met the end of what was loaded of a table on disk, since keys were removed meanwhile: prepare again
    /// ([`Db::look_again`]).
    Short,
}

/// Executes one command of the table that is not the gateway's, and says what its client hears. Reads work as
/// well, as MULTI needs. Errors change nothing.
pub fn execute(db: &mut Db, cx: Context, args: &Args) -> Reply {
    let spec = match checked(args) {
        Ok(spec) => spec,
        Err(error) => return error,
    };
    match spec.run {
        Run::Read(run) => {
            let view = View::new(db, cx);
            let reply = run(&view, args).unwrap_or_else(|error| error);
            assert!(!view.fell_short(), "prepared for less than it looked at");
            reply
        }
        Run::Write(run) => {
            if let Some(refusal) = db.refusal(spec, args, cx.now_ms) {
                return db.work().hinder(refusal);
            }
            let any_due = db.any_due(cx.now_ms);
            let mut writer = Writer::new(db, cx);
            if any_due {
                keys(spec, args).for_each(|key| writer.purge(args.get(key)));
            }
            let reply = run(&mut writer, args).unwrap_or_else(|error| error);
            db.remains.keep_up_with(args.bytes_len());
            if let Some(heard) = &mut db.heard {
                heard.name(spec, args);
            }
            reply
        }
        Run::Gateway => unknown(args),
    }
}

/// Answers a read-only command without changing anything.
pub fn read(db: &Db, cx: Context, args: &Args) -> Result<Reply, Unready> {
    let spec = match checked(args) {
        Ok(spec) => spec,
        Err(error) => return Ok(error),
    };
    match spec.run {
        Run::Read(run) => {
            let view = View::new(db, cx);
            view.ready(run(&view, args).unwrap_or_else(|error| error))
        }
        Run::Write(_) | Run::Gateway => Ok(unknown(args)),
    }
}

#[inline]
fn checked(args: &Args) -> Result<&'static Spec, Reply> {
    let spec = lookup(args.name()).ok_or_else(|| unknown(args))?;
    if arity_ok(spec, args) { Ok(spec) } else { Err(misused(spec, args)) }
}
