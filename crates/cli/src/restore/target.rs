//! The keyspace that is restored: closed, filled partition by partition, and opened.

use super::stride::Stride;
use super::{CHUNK, Restore};
use crate::backup::Progress;
use crate::backup::parts::{
    are_alike, confirmed, contract_of, cut_of, is_up_to_date, keyspaces, partitions, table_of,
};
use crate::client::{Client, Fields};
use crate::{Failure, out};
use node::{LEAP, Replay};
use std::collections::VecDeque;
use std::time::{Duration, Instant};
use wire::resp::{ProtocolError, Reply};

/// How long an argument is at most: the least `max-value` there is.
const PART: usize = 1 << 10;
const TOO_LONG: &str = "a value is too long for this cluster: raise `max-value` on every node and run it again, or \
                        give up with --abandon";
/// How long to go on asking a cluster that does not answer.
const PATIENCE: Duration = Duration::from_secs(60);
const PAUSE: Duration = Duration::from_millis(200);

/// The backup without keys, by which half of another is cleared away.
const NOTHING: u64 = 0;

/// What a backup has of a partition.
pub(super) struct Wanted {
    /// Names the backup and the position in it.
    pub(super) id: u64,
    pub(super) at: u64,
    pub(super) keys: u64,
    /// When the next of them expires, since 1970.
    pub(super) expiry: Option<Duration>,
}

/// What the cluster has of it.
struct Status {
    name: String,
    /// The backup that it was filled from last, and which chunk of that is next.
    id: u64,
    next: u64,
    is_whole: bool,
    keys: u64,
    /// The latest that its log has seen, since 1970. Older releases do not say it.
    time: Option<Duration>,
}

impl Status {
    /// Whether clients may have seen or written its keys.
    fn is_taken(&self) -> bool {
        self.is_whole && self.keys > 0
    }
}

/// A keyspace of the cluster, through one node.
pub(super) struct Target<'a> {
    args: &'a Restore,
    name: &'a str,
    client: Client,
}

impl<'a> Target<'a> {
    pub(super) fn connect(args: &'a Restore, name: &'a str) -> Result<Target<'a>, Failure> {
        let mut client = Client::connect(&args.addr, &args.login)?;
        is_up_to_date(&mut client)?;
        Ok(Target { args, name, client })
    }

    pub(super) fn keyspaces(&mut self) -> Result<Vec<String>, Failure> {
        keyspaces(&mut self.client)
    }

    /// Sees to it that there is such a keyspace, and closed; false if it is served, and was restored from this before.
    pub(super) fn close(&mut self, contract: &str, wanted: &[Wanted]) -> Result<bool, Failure> {
        let name = self.name;
        if name == "default" {
            return self.close_default(contract, wanted);
        }
        if !self.keyspaces()?.iter().any(|known| known == name) {
            let words: Vec<&[u8]> = contract.split_ascii_whitespace().map(str::as_bytes).collect();
            match self.say("CREATE", name, &words) {
                Err(why) if why.contains("exists already") => {} // It is not listed while it is being declared.
                created => return created.map(|_| true),
            }
        }
        if !self.is_closed()? {
            // If it is cut as the backup is, it was rather opened before all was there than merged and split again.
            let is_alike = are_alike(&partitions(&mut self.client, name)?.cut, cut_of(contract));
            let was_filled =
                |all: &Vec<Status>| is_of(all, wanted) || !is_alike && is_left_of(all, wanted);
            // One over quorums does not know the question.
            let Some(all) = self.statuses().ok().filter(was_filled) else {
                return Err(format!(
                    "keyspace {name} exists already: drop it first; or, to restore only another, name its folder"
                ));
            };
            if !is_of(&all, wanted) {
                out::line(format_args!(
                    "WARNING: partitions of keyspace {name} were merged: only those that are left are known to be of \
                     this backup"
                ));
            }
            self.tell_counts(&all, wanted);
            return Ok(false);
        }
        let own = contract_of(&mut self.client, name)?;
        if !super::means(contract, &own) {
            return Err(format!(
                "keyspace {name} is being restored as `{own}`: say that by --contract, or --abandon it"
            ));
        }
        keeps_expiry(&self.statuses()?, wanted, "--abandon the restore, and run it again")?;
        out::line(format_args!("keyspace {name} is being restored already: going on"));
        Ok(true)
    }

    /// One that is left as it is may have been emptied since, and be the very reason for this restore.
    fn tell_counts(&self, all: &[Status], wanted: &[Wanted]) {
        let (now, then) = (taken(all), wanted.iter().map(|it| it.keys).sum::<u64>());
        out::line(format_args!("keyspace {} holds {now} keys, the backup {then}", self.name));
    }

    /// Every cluster has it: it is filled if all of it is empty.
    fn close_default(&mut self, contract: &str, wanted: &[Wanted]) -> Result<bool, Failure> {
        let (is_closed, all) = (self.is_closed()?, self.statuses()?);
        let has_lost_all = !all.iter().any(Status::is_taken) && wanted.iter().any(|it| it.keys > 0);
        if !is_closed && is_of(&all, wanted) && !has_lost_all {
            self.tell_counts(&all, wanted);
            return Ok(false);
        }
        let own = contract_of(&mut self.client, self.name)?;
        super::is_cut_alike(contract, (self.name, &own))?;
        if (table_of(&super::spelt_out(contract)?), table_of(&own)) == ("disk", "memory") {
            return Err(format!(
                "keyspace default keeps its contract, `{own}`: found the cluster with `TABLE disk`; or, if it \
                 fits, restore its folder alone with --contract 'TABLE memory'"
            ));
        }
        if !super::means(contract, &own) {
            out::line(format_args!("keyspace default keeps its contract, `{own}`"));
        }
        let is_ours =
            all.iter().zip(wanted).all(|(it, wanted)| !it.is_taken() || it.id == wanted.id);
        if is_closed || is_ours && all.iter().any(|it| !it.is_whole) {
            keeps_expiry(&all, wanted, "--abandon the restore, then say KEYSPACE REWIND default")?;
            out::line(format_args!("keyspace default is being restored already: going on"));
            return self.say("CLOSE", self.name, &[]).map(|_| true);
        }
        is_empty(&all)?;
        keeps_expiry(&all, wanted, "say KEYSPACE REWIND default first")?;
        // A key that a client writes just now must not pass for what an earlier restore of this backup has brought.
        all.iter().filter(|it| it.id != NOTHING).try_for_each(|it| self.clear(it))?;
        self.say("CLOSE", self.name, &[])?;
        // A client may have been faster.
        is_empty(&self.statuses()?).or_else(|why| self.open().and(Err(why)))?;
        Ok(true)
    }

    /// The names of the partitions, as long as they are closed and cut as the backup is.
    pub(super) fn partitions(&mut self, contract: &str) -> Result<Vec<String>, Failure> {
        let (name, is_closed) = (self.name, self.is_closed()?);
        let now = partitions(&mut self.client, name)?;
        if !is_closed || !are_alike(&now.cut, cut_of(contract)) {
            return Err(format!("keyspace {name} was opened, split or dropped meanwhile"));
        }
        Ok(now.names)
    }

    /// Serves it, unless it was dropped since its first partition was filled, and another restore has begun.
    pub(super) fn open_filled(&mut self, wanted: &[Wanted]) -> Result<(), Failure> {
        if !is_of(&self.statuses()?, wanted) {
            return Err(format!(
                "keyspace {} was dropped or filled by another meanwhile",
                self.name
            ));
        }
        self.open()
    }

    /// A restore that was cut off early has left a declaration: what for shows only once that is through.
    fn is_closed(&mut self) -> Result<bool, Failure> {
        let name = self.name;
        let mut since = Instant::now();
        loop {
            let shown = confirmed(&mut self.client, name)?;
            let state = shown.text("state")?;
            if state != "being declared" {
                return Ok(state == "being restored");
            }
            if since.elapsed() > PATIENCE && self.args.abandon {
                return Err(format!(
                    "keyspace {name} is still being declared: try again when it is"
                ));
            }
            if since.elapsed() > PATIENCE {
                out::line(format_args!(
                    "keyspace {name} is still being declared: others are searched for its keys"
                ));
                since = Instant::now();
            }
            std::thread::sleep(PAUSE);
        }
    }

    fn status(&mut self, name: &str) -> Result<Status, Failure> {
        let said = self.say("STATUS", name, &[])?;
        let (id, next, keys) = (said.number("backup")?, said.number("next")?, said.number("keys")?);
        let time = said.number("time").ok().map(Duration::from_micros);
        Ok(Status { name: name.into(), id, next, is_whole: said.number("whole")? == 1, keys, time })
    }

    fn statuses(&mut self) -> Result<Vec<Status>, Failure> {
        partitions(&mut self.client, self.name)?.names.iter().map(|it| self.status(it)).collect()
    }

    /// Gives a partition the pieces that it has not.
    pub(super) fn fill(&mut self, name: &str, id: u64, state: Replay) -> Result<(), Failure> {
        let status = self.status(name)?;
        if status.is_taken() {
            let other = format!(
                "keyspace {name} holds {} other keys: --abandon gives the restore up",
                status.keys
            );
            return if status.id == id { Ok(()) } else { Err(other) };
        }
        self.load(&status, (id, state.time().0), state.chunks(CHUNK))
    }

    fn load(
        &mut self,
        to: &Status,
        (id, time): (u64, u64),
        mut chunks: impl Iterator<Item = Vec<u8>>,
    ) -> Result<(), Failure> {
        let next = if to.id == id && !to.is_whole { to.next } else { 0 };
        let mut progress = Progress::new(format!("keyspace {}", to.name));
        let (mut pieces, mut stride) = (VecDeque::new(), Stride::new());
        let (mut seq, mut bytes) = (0, 0);
        loop {
            while stride.has_room(pieces.make_contiguous())
                && let Some(piece) = chunks.next()
            {
                pieces.push_back(piece);
            }
            let done = match &pieces.make_contiguous()[..] {
                [] => break,
                _ if seq < next => 1,
                all => self.give(&to.name, [id, seq, time], all, &mut stride)?,
            };
            bytes += pieces.drain(..done).map(|it| it.len() as u64).sum::<u64>();
            seq += done as u64;
            progress.saw(bytes);
        }
        self.say("WHOLE", &to.name, &[id.to_string().as_bytes(), seq.to_string().as_bytes()])
            .map(|_| ())
    }

    /// Gives the first `pieces`, of which the very first has that `seq`; how many are known to be added. What fails
    /// together is said again alone, where it is seen why.
    fn give(
        &mut self,
        name: &str,
        head @ [_, seq, _]: [u64; 3],
        pieces: &[Vec<u8>],
        stride: &mut Stride,
    ) -> Result<usize, Failure> {
        let pieces = stride.first(pieces);
        let head = head.map(|it| it.to_string());
        let parts = pieces.iter().flat_map(|it| [&[][..]].into_iter().chain(it.chunks(PART)));
        let words: Vec<&[u8]> = head.iter().map(String::as_bytes).chain(parts.skip(1)).collect();
        let began = Instant::now();
        if pieces.len() == 1 {
            self.say("CHUNK", name, &words)?;
        } else {
            let step = ["ATOLL", "RESTORE", "CHUNKS", name].map(str::as_bytes);
            let said = self.client.answer(&[&step, &words[..]].concat());
            let end = seq + pieces.len() as u64;
            if !matches!(said, Ok(Reply::Int(next)) if u64::try_from(next).is_ok_and(|it| it >= end))
            {
                stride.failed();
                return Ok(0);
            }
        }
        stride.done(began.elapsed());
        Ok(pieces.len())
    }

    /// Refused by a partition that is whole and has keys.
    fn clear(&mut self, it: &Status) -> Result<(), Failure> {
        self.load(it, (NOTHING, 0), std::iter::once(node::no_keys()))
    }

    fn open(&mut self) -> Result<(), Failure> {
        self.say("OPEN", self.name, &[])?;
        let _ = is_up_to_date(&mut self.client); // So that it is served here at once.
        Ok(())
    }

    /// Gives up a restore that has not ended. No key goes that a client may have written.
    pub(super) fn abandon(&mut self) -> Result<String, Failure> {
        let is_closed = match self.is_closed() {
            Err(why) if why.contains("no such keyspace") => false,
            other => other?,
        };
        let all = if self.name == "default" { self.statuses()? } else { Vec::new() };
        if !is_closed && all.iter().all(|it| it.is_whole) {
            return Ok("is not being restored: left as it is".into());
        }
        if self.name != "default" {
            return self.client.ask(&["KEYSPACE", "DROP", self.name]).map(|_| "is dropped".into());
        }
        all.iter().filter(|it| !it.is_whole).try_for_each(|it| self.clear(it))?;
        self.open()?;
        Ok(match taken(&all) {
            0 => "is empty, and served again".into(),
            keys => format!(
                "is served again, WITH {keys} KEYS in partitions that were filled: FLUSHDB empties it"
            ),
        })
    }

    /// Asks until it is done: every step may be said twice, so whatever became of the first time is no matter.
    fn say(&mut self, step: &str, name: &str, more: &[&[u8]]) -> Result<Fields, Failure> {
        let words = [&["ATOLL", "RESTORE", step, name].map(str::as_bytes), more].concat();
        let until = Instant::now() + PATIENCE;
        loop {
            let why = match self.client.answer(&words) {
                Ok(Reply::Error(text)) => {
                    if text.ends_with(&ProtocolError::TooBigCommand.to_string()) {
                        return Err(format!("keyspace {name}: {TOO_LONG}"));
                    }
                    let later = ["TRYAGAIN", "CLUSTERDOWN", "UNKNOWN"];
                    if !later.iter().any(|word| text.starts_with(word)) {
                        return Err(text);
                    }
                    text
                }
                Ok(reply) => return Ok(Fields::of(reply)),
                Err(lost) => {
                    if let Ok(client) = Client::connect(&self.args.addr, &self.args.login) {
                        self.client = client;
                    }
                    lost
                }
            };
            if Instant::now() > until {
                return Err(format!("{why}; run it again to go on where it was"));
            }
            std::thread::sleep(PAUSE);
        }
    }
}

/// Whether each partition was filled from this backup, or split off since.
fn is_of(all: &[Status], wanted: &[Wanted]) -> bool {
    let filled = all.iter().filter(|it| it.id != NOTHING);
    filled.map(|it| (it.id, it.is_whole)).eq(wanted.iter().map(|it| (it.id, true)))
}

/// The same of a keyspace that was opened when all were filled: some may have been merged into others since.
fn is_left_of(all: &[Status], wanted: &[Wanted]) -> bool {
    let mut filled = all.iter().filter(|it| it.id != NOTHING).peekable();
    let mut ids = wanted.iter().map(|it| it.id);
    filled.peek().is_some() && filled.all(|it| it.is_whole && ids.any(|id| id == it.id))
}

/// Refuses partitions whose time has leapt past the expiry of keys that they are to get: those would be gone at once.
fn keeps_expiry(all: &[Status], wanted: &[Wanted], remedy: &str) -> Result<(), Failure> {
    for (it, wanted) in all.iter().zip(wanted).filter(|(it, _)| !it.is_taken()) {
        let ahead = it.time.unwrap_or_default().saturating_sub(super::now());
        if ahead > LEAP && wanted.expiry.is_some_and(|at| Some(at) <= it.time) {
            return Err(format!(
                "the time of keyspace {} is {} s ahead of this machine's clock, so keys of the backup would expire at \
                 once: {remedy}",
                it.name,
                ahead.as_secs()
            ));
        }
    }
    Ok(())
}

fn taken(all: &[Status]) -> u64 {
    all.iter().filter(|it| it.is_whole).map(|it| it.keys).sum()
}

fn is_empty(default: &[Status]) -> Result<(), Failure> {
    match taken(default) {
        0 => Ok(()),
        keys => Err(format!("keyspace default holds {keys} keys already")),
    }
}
