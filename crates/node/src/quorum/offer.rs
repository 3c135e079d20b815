//! What a keyspace over quorums makes of a command, whatever its arguments: what is refused there, and what KEYSPACE
//! SHOW lists, by one rule over the one table of commands.

use super::plan::siblings;
use crate::contract::Replication;
use data::{Group, Run, Spec};
use leaderless::Failure;
use wire::resp::Reply;

/// What becomes of a command.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Offer {
    /// It runs on what the replicas know of its keys.
    Reads,
    /// It writes a whole value, if its words demand no more.
    Sets,
    /// It deletes.
    Deletes,
    /// It goes through all keys (`walk`).
    Walks,
    /// It deletes all of them.
    Clears,
    /// It does not run: why.
    Refused(&'static str),
}

pub(super) const READS_THEN_WRITES: &str =
    "it reads and then writes: of two at once, at two replicas, one would be lost";
const SCRIPTS: &str = "a script sees one state of all keys, and there is none";
const NO_KEY: &str = "it is about no key of its own";
const WHOLE: &str =
    "a register is written as a whole; to read and write as one step takes consensus";
const READ_WHOLE: &str = "a register is read as a whole";

/// Where versions stand side by side.
pub(super) fn of_versions(spec: &Spec) -> Offer {
    match (spec.run, spec.name) {
        (_, "scan" | "keys" | "dbsize" | "randomkey") => Offer::Walks,
        (_, "flushdb" | "flushall") => Offer::Clears,
        (Run::Read(_), _) if spec.group == Group::Scripting => Offer::Refused(SCRIPTS),
        (Run::Read(_), _) if !spec.keys.is_empty() && !spec.is_etcd() => Offer::Reads,
        (Run::Write(_), "set" | "setex" | "psetex") => Offer::Sets,
        (Run::Write(_), "del" | "unlink") => Offer::Deletes,
        (Run::Write(_), _) => Offer::Refused(READS_THEN_WRITES),
        _ => Offer::Refused(NO_KEY),
    }
}

/// Where each key is a register.
pub(super) fn of_registers(spec: &Spec) -> Offer {
    match (spec.run, spec.name) {
        (_, "get") => Offer::Reads,
        (_, "set") => Offer::Sets,
        (_, "del") => Offer::Deletes,
        (Run::Write(_), _) => Offer::Refused(WHOLE),
        _ => Offer::Refused(READ_WHOLE),
    }
}

/// Names of the commands that concern plain values, under what becomes of them: `reads`, `writes`, `refuses`.
pub(super) fn listed(replication: Replication) -> [(&'static str, String); 3] {
    let offer = match replication {
        Replication::Abd { .. } => of_registers,
        _ => of_versions,
    };
    // `sort_near` and its kind are words between nodes.
    let between_nodes = |name: &str| name.contains("_near") || name.contains("_tag");
    let plain = |spec: &&Spec| {
        matches!(spec.group, Group::String | Group::Bitmap | Group::Generic)
            && !between_nodes(spec.name)
    };
    let names = |wanted: fn(Offer) -> bool| {
        let all = data::table().filter(plain).filter(|spec| wanted(offer(spec)));
        let mut names: Vec<&str> = all.map(|spec| spec.name).collect();
        names.sort_unstable();
        names.join(" ")
    };
    [
        ("reads", names(|offer| matches!(offer, Offer::Reads | Offer::Walks))),
        ("writes", names(|offer| matches!(offer, Offer::Sets | Offer::Deletes | Offer::Clears))),
        ("refuses", names(|offer| matches!(offer, Offer::Refused(_)))),
    ]
}

/// A write asks for fewer acknowledgements than its keyspace needs.
pub(super) fn too_few(name: &str, least: usize) -> Reply {
    Reply::err(format!(
        "ERR keyspace {name} bounds how old a read is (STALENESS): each of its writes waits for W={least} replicas at \
         least"
    ))
}

/// Nothing was written: it is safe to retry, and clients do.
pub(super) fn wrong_clock(name: &str, ahead: i64) -> Reply {
    Reply::err(format!(
        "CLUSTERDOWN the clock of this node is wrong by {} ms: it gives no time to writes to keyspace {name}; \
         ask another node",
        ahead / 1000
    ))
}

/// What a client hears if too few replicas answered.
pub(super) fn sorry(name: &str, key: &[u8], failure: Failure) -> Reply {
    match failure {
        // Nothing was written: it is safe to retry, and clients do.
        Failure::TooFew { have, need } => Reply::err(format!(
            "CLUSTERDOWN no quorum: of keyspace {name} {have} replicas answered, {need} must"
        )),
        Failure::Unknown { have, need } => Reply::err(format!(
            "UNKNOWN outcome: of keyspace {name} {have} replicas have said that they have the write, {need} must; \
             it may last or not"
        )),
        Failure::Stalled => Reply::err(format!(
            "CLUSTERDOWN the disk of this node does not sync: write to keyspace {name} through another"
        )),
        Failure::Siblings(count) => siblings(key, count),
        Failure::Behind => Reply::err(format!(
            "BEHIND keyspace {name}: no replica that answers has seen all that the client has, or is as new as \
             the contract demands; retry later, or elsewhere"
        )),
    }
}
