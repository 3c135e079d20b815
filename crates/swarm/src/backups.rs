//! An operator takes one backup after the other, adds entries to each, and restores one, whatever else goes wrong. It
//! checks nothing but what any client would: that no answer is an error.
//!
//! What it gets must sum up to what replicas did at that index. One of a whole keyspace has every key that was there
//! for good when it began. What is restored and backed up again has the keys that went in.

use crate::plan::Request;
use crate::report::Verdict;
use crate::run::{Run, TICK};
use crate::setup::{Draw, Workload};
use crate::workload::args;
use check::Key;
use node::contract::TableKind;
use node::{GroupId, Replay};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use stdx::{Bytes, Duration, NodeId, Prng};
use wire::resp::{Args, Reply};

/// Its number among the clients; even, for who is odd may read from replicas.
pub(crate) const ARCHIVIST: u64 = 62;
/// The keyspace that it restores into.
const COPY: &str = "copy";
/// So many times it asks for entries.
const INCREMENTS: u32 = 4;
/// About so large are the pieces of its restore.
const PIECE: usize = 256;
/// So many are first said in one command; those that its answer does not cover, each alone.
const STRIDE: usize = 3;

/// When it takes a step, and what it begins then if nothing is under way.
pub(crate) fn backups(draw: &Draw, mut prng: Prng) -> Vec<Request> {
    // What is left half restored cannot move; and keys in the copy would keep their prefixes from being declared.
    let restores = !draw.moves && draw.setup.workload != Workload::Keyspaces;
    let gap = Duration::from_millis(prng.range(5, 80));
    let (mut all, mut at) = (Vec::new(), Duration::from_millis(300));
    while at < draw.setup.length {
        let command = if restores && prng.chance(1, 4) {
            said(&format!("RESTORE CREATE {COPY}"))
        } else {
            let name = prng.pick::<&str>(&["default", "default/0", "default/1"]);
            said(&format!("BACKUP BEGIN {name}"))
        };
        all.push(Request { at, client: ARCHIVIST, db: 0, commands: vec![command] });
        at += prng.span(gap / 4, gap);
    }
    all
}

fn said(line: &str) -> Args {
    ["ATOLL"].into_iter().chain(line.split(' ')).collect()
}

/// A map, which RESP2 has as a list.
struct Rows<'a>(&'a [Reply]);

impl Rows<'_> {
    fn bytes(&self, name: &str) -> Result<Bytes, String> {
        match self.0.chunks_exact(2).find(|row| row[0] == Reply::bulk(name)).map(|row| &row[1]) {
            Some(Reply::Bulk(bytes)) => Ok(bytes.clone()),
            Some(Reply::Int(number)) => Ok(number.to_string().into_bytes().into()),
            _ => Err(format!("a step of a backup has no `{name}`")),
        }
    }

    fn text(&self, name: &str) -> Result<String, String> {
        Ok(String::from_utf8_lossy(&self.bytes(name)?).into_owned())
    }

    fn number(&self, name: &str) -> Result<u64, String> {
        self.text(name)?.parse().map_err(|_| format!("`{name}` of a backup is no number"))
    }

    /// As `LOG` takes it.
    fn place(&self) -> Result<String, String> {
        Ok([self.text("index")?, self.text("term")?, self.text("tail")?].join(" "))
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Step {
    Chunk(u64),
    End,
    /// So many are left.
    Log(u32),
}

#[derive(Debug)]
struct Backup {
    group: GroupId,
    state: Replay,
    place: String,
    next: Step,
}

/// Strings that do not expire, with how often each was written.
type Lasting = BTreeMap<Vec<u8>, (Option<Vec<u8>>, u64)>;

fn lasting(state: &Replay) -> Lasting {
    let mut all = Lasting::new();
    state.each(|key, entry| {
        if entry.expiry.is_none() {
            all.insert(key.into(), (entry.string().ok().map(|it| it.to_vec()), entry.version));
        }
    });
    all
}

/// How far it is.
#[derive(Debug, Default)]
pub(crate) struct Archivist {
    /// Of what the backup is, and the keys that `default` had when it began.
    name: String,
    wanted: BTreeSet<Key>,
    backup: Option<Backup>,
    /// The last one that was whole.
    whole: Option<Replay>,
    /// What is left to say of the restore; and what it brings, until that was seen.
    restore: VecDeque<Args>,
    pub(crate) brought: Option<Lasting>,
    has_restored: bool,
}

impl Archivist {
    /// What it says in place of what its plan has.
    pub(crate) fn said(&mut self, planned: &Args, there: &BTreeSet<Key>) -> Args {
        if let Some(Backup { next, place, .. }) = &self.backup {
            return said(&match next {
                Step::Chunk(seq) => format!("BACKUP CHUNK {seq}"),
                Step::End => "BACKUP END".into(),
                Step::Log(_) => format!("BACKUP LOG {} {place} 0", self.name),
            });
        }
        let restores = planned.is(1, "RESTORE");
        if let Some(state) = self.whole.take_if(|_| restores && !self.has_restored) {
            (self.brought, self.has_restored) = (Some(lasting(&state)), true);
            self.restore = restore(state);
        }
        if let Some(next) = self.restore.front() {
            return next.clone();
        }
        self.name = match &self.brought {
            Some(_) => COPY.into(),
            None if restores => "default".into(),
            None => String::from_utf8_lossy(planned.get(3)).into_owned(),
        };
        self.wanted = there.clone();
        said(&format!("BACKUP BEGIN {}", self.name))
    }

    /// Every step of a restore may be said again; none may be refused for good, but for pieces that go together. Of
    /// those, how many were added.
    fn restored(&mut self, reply: &Reply) -> Result<u64, String> {
        if self.restore.pop_front_if(|step| step.is(2, "CHUNKS")).is_some() {
            let next = if let Reply::Int(next) = reply { *next } else { 0 };
            let seq = |step: &Args| str::from_utf8(step.get(5)).ok()?.parse::<i64>().ok();
            let is_added =
                |step: &mut Args| step.is(2, "CHUNK") && seq(step).is_some_and(|it| it < next);
            return Ok(std::iter::from_fn(|| self.restore.pop_front_if(is_added)).count() as u64);
        }
        match reply {
            Reply::Error(text) if text.starts_with("ERR restore") => return Err(text.clone()),
            Reply::Error(text) if !text.contains("exists already") => {}
            _ => _ = self.restore.pop_front(),
        }
        Ok(0)
    }

    /// Takes the answer to a step of a backup; true if that has made a state.
    fn take(&mut self, rows: &Rows<'_>) -> Result<bool, Box<dyn std::error::Error>> {
        let Some(it) = &mut self.backup else {
            let on_disk = rows.text("contract")?.contains("TABLE disk");
            let table = if on_disk { TableKind::Disk } else { TableKind::Memory };
            let state = Replay::begin(&rows.bytes("chunk")?, rows.number("term")?, table)?;
            let next = if rows.number("keys")? == 0 { Step::End } else { Step::Chunk(1) };
            self.backup =
                Some(Backup { group: rows.number("group")?, state, place: rows.place()?, next });
            return Ok(false);
        };
        it.next = match it.next {
            Step::Chunk(seq) => {
                it.state.load(&rows.bytes("chunk")?)?;
                if rows.number("last")? == 1 { Step::End } else { Step::Chunk(seq + 1) }
            }
            Step::End => Step::Log(INCREMENTS),
            Step::Log(left) => {
                it.state.apply(&rows.bytes("chunk")?, u64::MAX)?;
                it.place = rows.place()?;
                if rows.number("upto")? > it.state.index() {
                    return Ok(false);
                }
                Step::Log(left - 1)
            }
        };
        Ok(matches!(it.next, Step::Log(_)))
    }
}

fn restore(state: Replay) -> VecDeque<Args> {
    let time = state.time().0;
    let step = |name: &str, seq: usize, pieces: &[Vec<u8>]| {
        let head = said(&format!("RESTORE {name} {COPY} 1 {seq} {time}"));
        let parts = pieces.iter().flat_map(|piece| [&[][..], piece]).skip(1);
        args(&head.iter().chain(parts).collect::<Vec<_>>())
    };
    let pieces: Vec<Vec<u8>> = state.chunks(PIECE).collect();
    let mut all = VecDeque::new();
    for seq in 0..pieces.len() {
        if seq % STRIDE == 0 && seq + 1 < pieces.len() {
            all.push_back(step("CHUNKS", seq, &pieces[seq..pieces.len().min(seq + STRIDE)]));
        }
        all.push_back(step("CHUNK", seq, &pieces[seq..=seq]));
    }
    all.push_back(said(&format!("RESTORE WHOLE {COPY} 1 {}", pieces.len())));
    all.push_back(said(&format!("RESTORE OPEN {COPY}")));
    all.push_front(said(&format!("RESTORE CREATE {COPY}")));
    all
}

impl Run<'_> {
    /// In peace, a restore that was begun must come to its end, and be compared.
    pub(crate) fn finish_restore(&mut self) -> Result<(), Verdict> {
        let Some(client) = self.clients.iter().position(|it| it.number == ARCHIVIST) else {
            return Ok(());
        };
        // A founder has died before it was heard: there are no restores in that cluster.
        let is_stunted = |id: &NodeId| self.world.core(*id).is_some_and(|core| core.level() == 0);
        if self.living().iter().all(is_stunted) && self.living().len() < self.world.ids().count() {
            return Ok(());
        }
        let end = self.world.now() + Duration::from_secs(120);
        while self.archivist.brought.is_some() {
            if self.world.now() >= end {
                return Err(Verdict::Stuck(format!(
                    "a restore has {} steps left",
                    self.archivist.restore.len()
                )));
            }
            if !self.clients[client].waits() && self.connected(client) {
                let next = self.archivist.said(&said("BACKUP BEGIN copy"), &self.scan.there);
                self.send(client, 0, &[next]);
            }
            self.go(self.world.now() + TICK)?;
        }
        Ok(())
    }

    /// The archivist is answered.
    pub(crate) fn archived(&mut self, reply: &Reply) -> Result<(), String> {
        let it = &mut self.archivist;
        let rows = match reply {
            _ if !it.restore.is_empty() => {
                self.counters.add("pieces restored together", it.restored(reply)?);
                return Ok(());
            }
            Reply::Error(text) => {
                it.backup.take_if(|_| text.starts_with("ERR") || text.starts_with("GONE"));
                self.counters
                    .add("chunks of another view refused", text.ends_with("as it began").into());
                return Ok(());
            }
            Reply::Array(rows) => Rows(rows),
            _ => Rows(&[]),
        };
        if !it.take(&rows).map_err(|why| format!("a backup makes no state: {why}"))? {
            return Ok(());
        }
        let Backup { group, state, next, .. } = it.backup.as_ref().expect("it has made a state");
        let wrong =
            |how: &str| Err(format!("the backup of {} at {} {how}", it.name, state.index()));
        if let Some(sum) = self.watch.sum_at(*group, state.index()) {
            if sum != state.sum() {
                return wrong("is not what replicas were");
            }
            self.counters.add("backups compared", 1);
        }
        let keys = lasting(state);
        let is_all = it.name == "default" && self.setup.workload != Workload::Keyspaces;
        if is_all && !it.wanted.iter().all(|key| keys.contains_key(&key[..])) {
            return wrong("lacks a key that was there throughout");
        }
        if let Some(brought) = it.brought.take() {
            if brought != keys {
                return wrong("has other keys than were restored");
            }
            self.counters.add("restores compared", 1);
        }
        it.whole = Some(state.clone());
        if *next == Step::Log(0) {
            it.backup = None;
        }
        Ok(())
    }
}
