//! Linearizable registers (`REPLICATION abd`): GET, SET and DEL, each of which takes place at one moment.
//!
//! All else is refused with its reason. What reads and then writes takes consensus. An expiry would be judged by each
//! node's own clock, and what is gone at one node would be back at the next.

use super::answer::{Answer, Basis};
use super::offer::{self, Offer};
use super::plan::{Options, Plan, Task};
use abd::{Failure, Output, Request};
use clock::Dot;
use leaderless::{Known, Version};
use stdx::Bytes;
use wire::resp::{Args, Reply};

/// What a command asks of the registers of keyspace `name`.
pub(super) fn plan(args: &Args, name: &str) -> Result<Plan, Reply> {
    let refused = |what: &str, why: &str| {
        Err(Reply::err(format!(
            "ERR {what} not offered by keyspace {name} (REPLICATION abd): {why}. It offers GET, SET without options, \
             and DEL"
        )))
    };
    if args.is(0, "atoll") {
        return refused(
            "R=, W= and contexts are",
            "its quorums must overlap, and a register has one value",
        );
    }
    let spec = data::lookup(args.name()).ok_or_else(|| data::unknown(args))?;
    if !data::arity_ok(spec, args) {
        return Err(data::misused(spec, args));
    }
    let task = match offer::of_registers(spec) {
        Offer::Reads => Task::Read(args.clone()),
        Offer::Sets if args.len() == 3 => Task::Set { value: args.get(2).into(), expires: None },
        Offer::Sets => {
            let why =
                "an expiry would depend on whose clock is asked, and a condition takes consensus";
            return refused("SET with options is", why);
        }
        Offer::Deletes => Task::Delete,
        Offer::Refused(why) => return refused(&format!("{} is", spec.name.to_uppercase()), why),
        Offer::Walks | Offer::Clears => unreachable!("no register is about others"),
    };
    let keys = data::keys(spec, args).map(|at| args.get(at).into()).collect();
    Ok(Plan { options: Options::default(), keys, task })
}

/// What the core is asked for one key.
pub(super) fn request(context: u64, task: &Task, key: Bytes) -> Request {
    match task {
        Task::Read(_) | Task::Versions => Request::Read { context, key },
        Task::Walk(_) => unreachable!("`plan` offers none"),
        Task::Set { value, .. } => Request::Write { context, key, value: Some(value.clone()) },
        Task::Delete => Request::Write { context, key, value: None },
    }
}

/// What the core has said, in the words of keyspaces that keep versions: a register has one or none.
pub(super) fn answer(output: Output) -> (u64, Answer) {
    match output {
        Output::Read { context, value, tag, holders } => {
            let dot = Dot { node: tag.writer, count: tag.count };
            let version = |value| Version {
                value: Some(value),
                expires: None,
                stamp: Default::default(),
                after: Default::default(),
            };
            let standing = value.map(|value| (dot, version(value))).into_iter().collect();
            let known = Known { standing, ..Known::default() };
            (context, Answer::Known(known, Basis::Tag(tag, holders)))
        }
        // Of what was there a register tells only readers.
        Output::Written { context, tag, holders } => {
            (context, Answer::Written { replaced: 1, basis: Basis::Tag(tag, holders) })
        }
        Output::Failed { context, failure } => {
            let failure = match failure {
                Failure::TooFew { have, need } => leaderless::Failure::TooFew { have, need },
                Failure::Unknown { have, need } => leaderless::Failure::Unknown { have, need },
            };
            (context, Answer::Failed(failure))
        }
    }
}
