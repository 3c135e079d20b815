//! A command: what it reads or writes in a keyspace over quorums, or why it is refused there.
//!
//! Reads run as they do elsewhere (`data`), on a table that holds nothing but what the replicas said of their keys.
//! Writes set or delete whole values. What reads and then writes is refused: at two replicas at once, one of the two
//! would be lost and nobody told.

use super::numbers::Numbers;
use super::offer::{self, Offer};
use super::walk::{self, Walk};
use crate::contract::Conflict;
use clock::{Dot, Dots};
use data::{Context, Db, Spec};
use leaderless::{Known, Request, Version};
use stdx::{Bytes, NodeId, Now, WallClock};
use wire::resp::{Args, Reply};

/// What is said of one request beside its command: `ATOLL WITH R=1 W=2 CONTEXT=... SET key value`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Options {
    pub(super) answers: Option<usize>,
    /// N: how many are asked at once.
    pub(super) at_once: Option<usize>,
    pub(super) acks: Option<usize>,
    pub(super) saw: Option<Vec<Dot>>,
    /// Not said by the client: what ends a context in this partition (`strays`).
    pub(super) mark: Option<Dot>,
}

/// A command that can be served.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Plan {
    pub(super) options: Options,
    pub(super) keys: Vec<Bytes>,
    pub(super) task: Task,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Task {
    /// Gathers its keys, then runs on them.
    Read(Args),
    /// ATOLL CONTEXT: all versions that stand, and what to say to replace them.
    Versions,
    /// Sets the key.
    Set { value: Bytes, expires: Option<WallClock> },
    /// Deletes the keys, and says how many there were.
    Delete,
    /// Goes through all keys.
    Walk(Walk),
}

/// Where the command begins that ATOLL WITH or ATOLL CONTEXT is about, and the first of its words that belongs to
/// it; none if the words are about something else.
pub(crate) fn addressed(args: &Args) -> Option<usize> {
    if args.is(1, "context") {
        return Some(1);
    }
    let options = (2..args.len()).take_while(|at| args.get(*at).contains(&b'=')).count();
    (args.is(1, "with") && options > 0).then_some(2 + options)
}

/// The command within ATOLL WITH; ATOLL CONTEXT reads like a GET of its key.
pub(crate) fn inner(args: &Args, at: usize) -> Args {
    if args.is(1, "context") {
        return [b"get".as_slice()].into_iter().chain(args.iter().skip(2)).collect();
    }
    args.iter().skip(at).collect()
}

const ONE_KEY: &str = "ERR CONTEXT= goes with one write of one key";

/// Refuses a context for a command that is split: each part alone might have one key. And long options, since each
/// part has a copy of them.
pub(super) fn may_split(args: &Args, at: usize) -> Result<(), Reply> {
    const MOST: usize = 128;
    if Options::parse(args, at)?.saw.is_some() {
        return Err(Reply::err(ONE_KEY));
    }
    if (2..at).map(|at| args.get(at).len()).sum::<usize>() > MOST {
        return Err(Reply::err(format!("ERR expected at most {MOST} bytes of R=, N= and W=")));
    }
    Ok(())
}

impl Options {
    fn parse(args: &Args, upto: usize) -> Result<Options, Reply> {
        let mut options = Options::default();
        for at in 2..upto {
            let text = String::from_utf8_lossy(args.get(at));
            let (name, value) = text.split_once('=').expect("it is an option");
            let number = || value.parse::<usize>().ok().filter(|number| *number > 0);
            let known = match name.to_ascii_uppercase().as_str() {
                "R" => number().map(|number| options.answers = Some(number)),
                "N" => number().map(|number| options.at_once = Some(number)),
                "W" => number().map(|number| options.acks = Some(number)),
                "CONTEXT" => read_context(value).map(|saw| options.saw = Some(saw)),
                _ => None,
            };
            known.ok_or_else(|| {
                Reply::err(format!(
                    "ERR `{text}`: expected R=n, N=n, W=n, or CONTEXT= and what ATOLL CONTEXT said"
                ))
            })?;
        }
        Ok(options)
    }
}

/// `1.7,3.2`, or `-` if nothing stood.
pub(super) fn context(known: &Known) -> String {
    let dots: Vec<String> = known.standing.keys().map(|dot| format!("{dot:?}")).collect();
    if dots.is_empty() { "-".into() } else { dots.join(",") }
}

fn read_context(text: &str) -> Option<Vec<Dot>> {
    /// More versions than ever stand side by side.
    const MOST: usize = 1 << 13;
    if text == "-" {
        return Some(Vec::new());
    }
    let dot = |word: &str| {
        let (node, count) = word.split_once('.')?;
        Some(Dot { node: NodeId(node.parse().ok()?), count: count.parse().ok()? })
    };
    let dots: Vec<Dot> = text.split(',').map(dot).collect::<Option<Vec<Dot>>>()?;
    (dots.len() <= MOST).then_some(dots)
}

impl Plan {
    /// What to do for `args`, in the keyspace `name`.
    pub(super) fn of(args: &Args, name: &str, now: Now) -> Result<Plan, Reply> {
        let Some(at) = args.is(0, "atoll").then(|| addressed(args)).flatten() else {
            return Plan::plain(args.clone(), Options::default(), name, now);
        };
        let mut plan = Plan::plain(inner(args, at), Options::parse(args, at)?, name, now)?;
        if args.is(1, "context") {
            plan.task = Task::Versions;
        }
        Ok(plan)
    }

    fn plain(args: Args, options: Options, name: &str, now: Now) -> Result<Plan, Reply> {
        let spec = data::lookup(args.name()).ok_or_else(|| data::unknown(&args))?;
        if !data::arity_ok(spec, &args) {
            return Err(data::misused(spec, &args));
        }
        let offer = offer::of_versions(spec);
        let walk = matches!(offer, Offer::Walks | Offer::Clears)
            .then(|| Walk::of(spec, &args, now))
            .transpose()?;
        let keys: Vec<Bytes> = match &walk {
            Some(_) => walk::anywhere(),
            None => data::keys(spec, &args).map(|at| args.get(at).into()).collect(),
        };
        let task = match offer {
            Offer::Walks | Offer::Clears => Task::Walk(walk.expect("just made")),
            Offer::Reads if !keys.is_empty() => Task::Read(args),
            Offer::Sets if sets_only(&args) => {
                let (value, expires) = written(&args, now)?;
                Task::Set { value, expires }
            }
            Offer::Deletes => Task::Delete,
            Offer::Refused(why) => return Err(refused(spec, name, why)),
            Offer::Reads | Offer::Sets => {
                return Err(refused(spec, name, offer::READS_THEN_WRITES));
            }
        };
        let one = keys.len() == 1 && !matches!(task, Task::Read(_) | Task::Walk(_));
        if options.saw.is_some() && !one {
            return Err(Reply::err(ONE_KEY));
        }
        if options.at_once.is_some() && !matches!(task, Task::Read(_)) {
            return Err(Reply::err(
                "ERR N= goes with reads: a write is sent to all that keep its key",
            ));
        }
        Ok(Plan { options, keys, task })
    }

    /// With these numbers, if it says none itself.
    pub(super) fn with(mut self, numbers: Numbers) -> Plan {
        let Options { answers, at_once, acks, .. } = &mut self.options;
        *answers = answers.or(numbers.answers);
        *at_once = at_once.or(numbers.at_once);
        *acks = acks.or(numbers.acks);
        self
    }

    /// Refuses to wait for more replicas than there are: it would get less than it has asked for.
    pub(super) fn is_within(&self, n: u16, name: &str) -> Result<(), Reply> {
        let Options { answers, acks, .. } = self.options;
        let reads = !matches!(self.task, Task::Set { .. } | Task::Delete);
        let asked = [("R", answers.filter(|_| reads)), ("W", acks.filter(|_| self.writes()))];
        match asked.into_iter().find(|(_, number)| *number > Some(n.into())) {
            Some((which, Some(number))) => {
                Err(Reply::err(format!("ERR {which}={number}: keyspace {name} has N={n} replicas")))
            }
            _ => Ok(()),
        }
    }

    /// Whether it reads any number of keys, and shows none of their values.
    pub(super) fn only_counts(&self) -> bool {
        matches!(&self.task, Task::Read(args) if args.is(0, "exists") || args.is(0, "touch"))
    }

    /// Whether it makes a new version.
    pub(super) fn writes(&self) -> bool {
        match &self.task {
            Task::Set { .. } | Task::Delete => true,
            Task::Walk(walk) => walk.clears(),
            Task::Read(_) | Task::Versions => false,
        }
    }

    /// What the core is asked for one of its keys, outside of any session, where the contract says `r` and `w`.
    pub(super) fn request(&self, context: u64, key: Bytes, (r, w): (u16, u16)) -> Request {
        let (answers, floor) = (self.options.answers.unwrap_or(r.into()), Dots::default());
        let (value, expires) = match &self.task {
            Task::Read(_) | Task::Versions => {
                let at_once = self.options.at_once.unwrap_or(0);
                return Request::Read { context, key, answers, at_once, floor, alone: false };
            }
            Task::Set { value, expires } => (Some(value.clone()), *expires),
            Task::Delete => (None, None),
            Task::Walk(walk) => match walk.lists() {
                Some((first, most)) => {
                    return Request::List { context, first, most, answers, floor };
                }
                None => (None, None),
            },
        };
        let (saw, acks) = (self.options.saw.clone(), self.options.acks.unwrap_or(w.into()));
        let beats =
            if let Task::Walk(walk) = &self.task { walk.seen.clone() } else { Default::default() };
        let after = Default::default();
        Request::Write { context, key, value, expires, saw, after, beats, acks }
    }

    /// The reply of a command that reads, from what the replicas know of each key.
    pub(super) fn answer(&self, known: &[Known], lww: bool, now: Now) -> Reply {
        match &self.task {
            Task::Versions => {
                let mut all: Vec<&Version> =
                    known.iter().flat_map(|known| known.standing.values()).collect();
                all.sort_by_key(|version| version.stamp);
                let values = all.into_iter().filter_map(|version| version.at(now.wall)).cloned();
                let mut context = known.first().map(context).unwrap_or_default();
                if let Some(mark) = self.options.mark.filter(|_| context != "-") {
                    context = format!("{context},{mark:?}");
                }
                Reply::Array(
                    [Reply::bulk(context)].into_iter().chain(values.map(Reply::Bulk)).collect(),
                )
            }
            Task::Read(args) if args.is(0, "get") => match visible(&known[0], lww, now.wall) {
                Ok(version) => {
                    version.and_then(|it| it.value.clone()).map_or(Reply::Null, Reply::Bulk)
                }
                Err(count) => siblings(&self.keys[0], count),
            },
            Task::Read(args) => {
                let mut table = Db::default();
                for (key, known) in self.keys.iter().zip(known) {
                    match visible(known, lww, now.wall) {
                        Ok(Some(version)) => put(&mut table, key, version, now),
                        Ok(None) => {}
                        Err(count) => return siblings(key, count),
                    }
                }
                let read = data::read(&table, at(now), args);
                read.unwrap_or_else(|_| Reply::err("TRYAGAIN a key expired while it was read"))
            }
            Task::Set { .. } | Task::Delete | Task::Walk(_) => Reply::ok(),
        }
    }
}

/// The one version that a plain read shows; or how many there are, if nobody has decided between them.
fn visible(known: &Known, lww: bool, now: WallClock) -> Result<Option<&Version>, usize> {
    if lww {
        let latest = known.standing.values().max_by_key(|version| version.stamp);
        return Ok(latest.filter(|version| version.at(now).is_some()));
    }
    let mut alive = known.standing.values().filter(|version| version.at(now).is_some());
    match (alive.next(), alive.count()) {
        (first, 0) => Ok(first),
        (_, more) => Err(1 + more),
    }
}

pub(super) fn siblings(key: &[u8], count: usize) -> Reply {
    let key = String::from_utf8_lossy(key).into_owned();
    Reply::err(format!(
        "SIBLINGS {count} versions of {key} stand side by side: `ATOLL CONTEXT {key}` shows them, and `ATOLL WITH \
         CONTEXT=... SET {key} value` replaces those that it showed"
    ))
}

pub(super) fn at(now: Now) -> Context {
    let millis = now.wall.millis();
    Context { now_ms: millis, committed_ms: millis, ..Context::default() }
}

fn put(table: &mut Db, key: &[u8], version: &Version, now: Now) {
    let value = version.value.as_ref().expect("it is alive");
    let expires = version.expires.map(|at| at.millis().to_string());
    let words = [b"set".as_slice(), key, value];
    let until = expires.as_ref().map(|at| [b"pxat".as_slice(), at.as_bytes()]);
    let args: Args = words.into_iter().chain(until.into_iter().flatten()).collect();
    data::execute(table, at(now), &args);
}

/// Whether a SET writes whatever is there: no NX, XX, GET or KEEPTTL.
fn sets_only(args: &Args) -> bool {
    let mut at = 3;
    while args.is(0, "set") && at < args.len() {
        if ["nx", "xx", "get", "keepttl"].iter().any(|word| args.is(at, word)) {
            return false;
        }
        at += 2;
    }
    true
}

/// The value and expiry that a SET, SETEX or PSETEX writes, or its error: as it runs elsewhere, on an empty table.
fn written(args: &Args, now: Now) -> Result<(Bytes, Option<WallClock>), Reply> {
    if args.len() == 3 {
        return Ok((args.get(2).into(), None)); // SET without options.
    }
    let mut table = Db::default();
    let reply = data::execute(&mut table, at(now), args);
    if reply.is_error() {
        return Err(reply);
    }
    let ask = |name: &[u8]| data::read(&table, at(now), &[name, args.get(1)].into_iter().collect());
    let expires = match ask(b"pexpiretime") {
        Ok(Reply::Int(millis)) if millis > 0 => Some(WallClock::from_millis(millis.unsigned_abs())),
        _ => None,
    };
    match ask(b"get") {
        Ok(Reply::Bulk(value)) => Ok((value, expires)),
        // Its time had passed when it was written.
        _ => Ok((Bytes::from([0u8; 0].as_slice()), Some(WallClock(1)))),
    }
}

fn refused(spec: &Spec, name: &str, why: &str) -> Reply {
    let command = spec.name.to_uppercase();
    Reply::err(format!(
        "ERR {command} is not offered by keyspace {name} (REPLICATION quorum): {why}. It offers SET with \
         EX, PX, EXAT or PXAT, DEL, and what reads given keys"
    ))
}

/// Whether conflicts are decided by stamps.
pub(super) fn is_lww(conflict: Option<&Conflict>) -> bool {
    conflict == Some(&Conflict::Lww)
}
