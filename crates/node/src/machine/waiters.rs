//! Clients that wait for an element (BLPOP and its kind) or an entry (XREAD): part of a group's replicated state.
//!
//! A request that finds nothing to pop stays, in the order in which the log has such requests. Whatever puts an element
//! under an awaited key serves, in the same entry, the one that has waited longest; the time of an entry ends the wait
//! of those whose time is over. So exactly one waiter takes an element, whoever leads, and every replica knows which.
//! Who waits for a stream's entries takes nothing from others, but for consumers of one group: all are served.
//! How each wait ended is kept until its gateway has said that it knows: a retry is answered, never served again.
//! The decision: `docs/decisions/2026-12-17-waiting-in-the-state.md`.
//!
//! Invariant: nobody waits for a key that offers what they wait for.

use super::replies::unshared;
use super::{CLOSED, Keys, Machine, Replies, State};
use crate::group::Asker;
use crate::proposal::{Operation, Outcome, Session};
use alloc::collections::{BTreeMap, BTreeSet, VecDeque};
use data::{Context, Group};
use stdx::{Bytes, Edition, Mutant, NodeId};
use wire::resp::{Args, Reply};
use wire::{Reader, Wire, WireError, wire_struct};

/// The commands that wait in one group have no more bytes than this: they are in the first chunk of its snapshots.
const MOST_BYTES: usize = 8 << 20;
/// One entry makes replies of no more bytes than this for those who wait: on every replica, and at each start.
const MOST_SHOWN: usize = 128 << 20;

impl From<&Session> for Asker {
    fn from(session: &Session) -> Asker {
        Asker { node: session.node, life: session.life, number: session.sequence }
    }
}

/// One that waits.
#[derive(Clone, Debug, PartialEq)]
struct Waiter {
    asker: Asker,
    args: Args,
    /// In the group's time, in milliseconds.
    until: Option<u64>,
}

wire_struct!(Waiter { asker, args, until });

/// The places of those who wait for one key, by their consumer group if they have one. The first of such a line answers
/// for all of it: else each entry of a stream would cost as much as there are idle consumers.
type Lines = BTreeMap<Option<Bytes>, BTreeSet<u64>>;

impl Waiter {
    fn line(&self) -> Option<Bytes> {
        data::consumer_group(&self.args).map(Bytes::from)
    }
}

/// How it was before a change.
#[derive(Clone, Debug, PartialEq)]
enum Before {
    Place(u64, Option<Waiter>),
    Ending(Asker, Option<Outcome>),
}

/// What a rehearsal has to take back: a copy of all would cost each script as much as there are who wait.
#[derive(Clone, Debug, PartialEq)]
struct Undo {
    changes: Vec<Before>,
    news: usize,
    shown: (u64, usize),
}

/// All of a group.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Waiters {
    /// By the entry that brought them: the first has waited longest.
    queue: BTreeMap<u64, Waiter>,
    /// How others ceased to wait, until their gateways say that they know.
    ended: BTreeMap<Asker, Outcome>,
    // From here on derived from the queue.
    places: BTreeMap<Asker, u64>,
    by_key: BTreeMap<Bytes, Lines>,
    by_time: BTreeSet<(u64, u64)>,
    /// Those that put what they take elsewhere.
    movers: BTreeSet<u64>,
    bytes: usize,
    arguments: usize,
    /// Of the replies in `ended`.
    kept: usize,
    /// What ended in the entry being applied, for the gateways.
    news: Vec<(Asker, Outcome)>,
    /// The index of that entry, and the bytes of the replies that it has made.
    shown: (u64, usize),
    undo: Option<Box<Undo>>,
}

impl Wire for Waiters {
    fn encode(&self, out: &mut Vec<u8>) {
        self.queue.encode(out);
        self.ended.encode(out);
    }

    fn decode(from: &mut Reader<'_>) -> Result<Waiters, WireError> {
        let queue: BTreeMap<u64, Waiter> = BTreeMap::decode(from)?;
        let mut waiters = Waiters { ended: BTreeMap::decode(from)?, ..Waiters::default() };
        waiters.kept = waiters.ended.values().map(Outcome::weight).sum();
        queue.into_iter().for_each(|(place, waiter)| waiters.join(place, waiter));
        let twice = waiters.places.len() != waiters.queue.len();
        if twice { Err(WireError::Invalid("who waits")) } else { Ok(waiters) }
    }
}

impl Waiters {
    /// Whether there is nothing to remember.
    pub(crate) fn is_empty(&self) -> bool {
        self.queue.is_empty() && self.ended.is_empty()
    }

    /// What they add to a snapshot, roughly.
    pub(super) fn bytes(&self) -> u64 {
        (self.bytes + self.kept) as u64
    }

    /// What follows can be [taken back](Waiters::take_back).
    pub(super) fn rehearse(&mut self) {
        let (news, shown) = (self.news.len(), self.shown);
        self.undo = Some(Box::new(Undo { changes: Vec::new(), news, shown }));
    }

    pub(super) fn take_back(&mut self) {
        let Undo { changes, news, shown } = *self.undo.take().expect("it was a rehearsal");
        for before in changes.into_iter().rev() {
            match before {
                Before::Place(place, Some(waiter)) => self.join(place, waiter),
                Before::Place(place, None) => drop(self.leave(place)),
                Before::Ending(name, outcome) => self.set_ending(name, outcome),
            }
        }
        self.news.truncate(news);
        self.shown = shown;
    }

    fn note(&mut self, before: impl FnOnce() -> Before) {
        if let Some(undo) = &mut self.undo {
            undo.changes.push(before());
        }
    }

    fn set_ending(&mut self, name: Asker, outcome: Option<Outcome>) {
        self.kept += outcome.as_ref().map_or(0, Outcome::weight);
        let before = match outcome {
            Some(outcome) => self.ended.insert(name, outcome),
            None => self.ended.remove(&name),
        };
        self.kept -= before.as_ref().map_or(0, Outcome::weight);
        self.note(|| Before::Ending(name, before));
    }

    fn join(&mut self, place: u64, waiter: Waiter) {
        self.note(|| Before::Place(place, None));
        let line = waiter.line();
        for key in data::awaited(&waiter.args) {
            let lines = self.by_key.entry(Bytes::from(key)).or_default();
            lines.entry(line.clone()).or_default().insert(place);
        }
        self.by_time.extend(waiter.until.map(|until| (until, place)));
        if data::awaited(&waiter.args).count() < data::command_keys(&waiter.args).count() {
            self.movers.insert(place);
        }
        self.places.insert(waiter.asker, place);
        self.bytes += waiter.args.bytes_len();
        self.arguments += waiter.args.len();
        self.queue.insert(place, waiter);
    }

    fn leave(&mut self, place: u64) -> Option<Waiter> {
        let waiter = self.queue.remove(&place)?;
        self.note(|| Before::Place(place, Some(waiter.clone())));
        let line = waiter.line();
        for key in data::awaited(&waiter.args) {
            let Some(lines) = self.by_key.get_mut(key) else { continue };
            if lines.get_mut(&line).is_some_and(|it| it.remove(&place) && it.is_empty()) {
                lines.remove(&line);
            }
            if lines.is_empty() {
                self.by_key.remove(key);
            }
        }
        if let Some(until) = waiter.until {
            self.by_time.remove(&(until, place));
        }
        self.movers.remove(&place);
        self.places.remove(&waiter.asker);
        self.bytes -= waiter.args.bytes_len();
        self.arguments -= waiter.args.len();
        Some(waiter)
    }

    /// The wait at `place` is over, and its gateway will hear how.
    fn end(&mut self, place: u64, outcome: Outcome) {
        let Some(waiter) = self.leave(place) else { return };
        self.set_ending(waiter.asker, Some(super::memorable(&outcome).clone()));
        self.news.push((waiter.asker, outcome));
    }

    /// What is known of a request that waits or has waited.
    pub(crate) fn known(&self, name: Asker) -> Option<Outcome> {
        let waits = self.places.contains_key(&name).then_some(Outcome::Waits);
        waits.or_else(|| self.ended.get(&name).cloned())
    }

    /// Ends the wait of those whose time is over.
    pub(crate) fn time_out(&mut self, now_ms: u64) {
        while let Some((until, place)) = self.by_time.first().copied()
            && until <= now_ms
        {
            self.end(place, Outcome::Done(vec![Reply::NullArray]));
        }
    }

    /// The group's time goes back to `now_ms`: nobody waits longer than if it had come just now.
    pub(super) fn rewind(&mut self, now_ms: u64) {
        for (until, place) in self.by_time.clone() {
            let waiter = self.leave(place).expect("it waits");
            let patience = data::patience(&waiter.args).ok().flatten().unwrap_or(u64::MAX);
            self.join(
                place,
                Waiter { until: Some(until.min(now_ms.saturating_add(patience))), ..waiter },
            );
        }
    }

    /// When the next one's time is over.
    pub(crate) fn next_timeout(&self) -> Option<u64> {
        self.by_time.first().map(|(until, _)| *until)
    }

    /// The gateway lives another life: nobody waits for what it asked in the one before.
    pub(crate) fn reborn(&mut self, node: NodeId, life: u64) {
        let old = |name: &Asker| name.node == node && name.life < life;
        let from = Asker { node, life: 0, number: 0 };
        while let Some((_, place)) = self.places.range(from..).next().filter(|(n, _)| old(n)) {
            self.leave(*place);
        }
        while let Some(name) = self.ended.range(from..).next().map(|(name, _)| *name).filter(&old) {
            self.set_ending(name, None);
        }
    }

    /// The gateway waits for these no longer, or knows how they ended.
    pub(crate) fn forget(&mut self, names: impl Iterator<Item = Asker>) {
        for name in names {
            self.set_ending(name, None);
            if let Some(place) = self.places.get(&name) {
                self.leave(*place);
            }
        }
    }

    /// Ends the wait of one request, or of all of that gateway's life under number 0.
    pub(crate) fn unblock(&mut self, name: Asker, outcome: &Outcome) {
        let last = if name.number == 0 { u64::MAX } else { name.number };
        let all = self.places.range(name..=Asker { number: last, ..name });
        let places: Vec<u64> = all.map(|(_, place)| *place).collect();
        places.into_iter().for_each(|place| self.end(place, outcome.clone()));
    }

    /// Ends the wait of all.
    pub(crate) fn end_all(&mut self, outcome: &Outcome) {
        while let Some(place) = self.queue.keys().next().copied() {
            self.end(place, outcome.clone());
        }
    }

    /// The gateways, by node and life, for which somebody waits.
    pub(crate) fn gateways(&self) -> impl Iterator<Item = (NodeId, u64)> + '_ {
        let first = self.places.keys().next();
        let next = |asker: &&Asker| {
            let last = Asker { number: u64::MAX, ..**asker };
            self.places.range(last..).next().map(|(asker, _)| asker)
        };
        core::iter::successors(first, next).map(|asker| (asker.node, asker.life))
    }

    /// The first of each line for a key.
    fn heads(&self, key: &[u8]) -> BTreeMap<u64, Option<Bytes>> {
        let lines = self.by_key.get(key).into_iter().flatten();
        lines.filter_map(|(line, places)| Some((*places.first()?, line.clone()))).collect()
    }

    /// Who stands behind `place` in its line.
    fn behind(&self, key: &[u8], (place, line): (u64, &Option<Bytes>)) -> Option<u64> {
        self.by_key.get(key)?.get(line)?.range(place + 1..).next().copied()
    }

    /// Whether [`Waiters::reach`] could add any.
    pub(crate) fn has_movers(&self) -> bool {
        !self.movers.is_empty()
    }

    /// Adds to the keys that an entry names those to which it may move elements by serving who waits: all are made
    /// resident before.
    pub(crate) fn reach(&self, keys: &mut Vec<Vec<u8>>) {
        let (mut asked, mut served, mut at) = (BTreeSet::new(), BTreeSet::new(), 0);
        while let Some(key) = keys.get(at).filter(|_| served.len() < self.movers.len()) {
            at += 1;
            let lines = self.by_key.get_key_value(&key[..]).filter(|(key, _)| asked.insert(*key));
            // Who moves an element is of no consumer group.
            let Some(line) = lines.and_then(|(_, lines)| lines.get(&None)) else { continue };
            for place in line.intersection(&self.movers) {
                if served.insert(place) {
                    keys.extend(data::command_keys(&self.queue[place].args).map(<[u8]>::to_vec));
                }
            }
        }
    }
}

impl Machine {
    /// What is known of a request that waits or has waited: it is not executed again.
    pub(crate) fn waited(&self, session: &Session) -> Option<Outcome> {
        let again = self.planted.is(Mutant::WaitAgain);
        self.keys().filter(|_| !again)?.waiters.known(session.into())
    }

    /// Whether a request has waited, and its gateway has yet to say that it knows how that ended.
    pub(crate) fn has_waited(&self, asker: Asker) -> bool {
        self.keys().is_some_and(|it| it.waiters.ended.contains_key(&asker))
    }

    /// What a request's gateway says, by its life or in words, of others that it has made.
    pub(super) fn heed(&mut self, session: &Session, operation: &Operation) {
        let State::Keyspace(keys) = &mut self.state else { return };
        if !keys.waiters.is_empty() {
            keys.waiters.reborn(session.node, session.life);
        }
        let (Operation::Wait { over, .. } | Operation::Leave { over }) = operation else { return };
        self.sessions.forgo(session, over);
        keys.waiters.forget(over.iter().map(|number| Asker { number: *number, ..session.into() }));
    }

    /// Whose wait has ended since it was last asked, and how.
    pub(crate) fn take_news(&mut self) -> Vec<(Asker, Outcome)> {
        self.keys_mut().map_or(Vec::new(), |keys| core::mem::take(&mut keys.waiters.news))
    }
}

/// Whether a command ends no wait, whatever it does. Consumers send these all the time, while thousands of others wait.
fn brings_nothing(spec: &data::Spec) -> bool {
    spec.is_read()
        || ["xack", "xreadgroup", "xclaim", "xautoclaim", "xdel", "xtrim"].contains(&spec.name)
}

impl Keys {
    /// Executes a command that waits if it finds nothing.
    pub(super) fn pop_or_wait(&mut self, cx: Context, asker: Asker, args: &Args) -> Outcome {
        let reply = data::execute(&mut self.db, cx, args);
        if !matches!(reply, Reply::Null | Reply::NullArray) {
            let mut replies = Replies::new(1, &self.db);
            replies.push(reply);
            self.serve(cx, args);
            return Outcome::Done(replies.list);
        }
        // Each argument has its length before it, also one that is empty.
        let counts = self.db.edition() >= Edition::Eighteenth;
        let lengths = if counts { self.waiters.arguments + args.len() } else { 0 };
        if self.waiters.bytes + args.bytes_len() + lengths > MOST_BYTES {
            let text = format!("ERR the commands that wait here have {MOST_BYTES} bytes already");
            return Outcome::Done(vec![Reply::err(text)]);
        }
        let patience = match data::patience(args) {
            Ok(patience) => patience,
            Err(error) => return Outcome::Done(vec![error]),
        };
        let until = patience.map(|millis| cx.now_ms.saturating_add(millis));
        let args = data::settled(&self.db, cx, args);
        self.waiters.join(cx.index, Waiter { asker, args, until });
        Outcome::Waits
    }

    /// `args` was executed: whoever waited for what it brought takes it, the longest first.
    pub(super) fn serve(&mut self, cx: Context, args: &Args) {
        if self.waiters.queue.is_empty() {
            return;
        }
        let spec = data::lookup(args.name());
        if self.db.edition() >= Edition::Eleventh && spec.is_some_and(brings_nothing) {
            return;
        }
        let (mut named, is_old) = (BTreeSet::new(), self.db.edition() < Edition::Eighteenth);
        let keys = data::command_keys(args).filter(|key| is_old || named.insert(*key));
        let mut ready: VecDeque<Bytes> = keys.map(Bytes::from).collect();
        let scripted = spec.is_some_and(|spec| spec.group == Group::Scripting);
        let flushes = args.name().to_ascii_lowercase().starts_with(b"flush")
            || scripted && self.db.edition() >= Edition::Third;
        if flushes && self.db.was_cleared_by(cx.index) || scripted && !self.db.misses() {
            // It may have changed keys that it does not name. A script cannot if its table is on disk: they are not
            // at hand, unless it was just emptied.
            ready = self.waiters.by_key.keys().cloned().collect();
        }
        let one = self.db.planted().is(Mutant::EntryWakesOne);
        while let Some(key) = ready.pop_front() {
            self.turn_out(cx, &key);
            let (mut heads, mut last) = (self.waiters.heads(&key), None);
            while self.db.entry(&key).is_some()
                && let Some((place, line)) = heads.pop_first()
            {
                let args = &self.waiters.queue[&place].args;
                let is_offered = data::offers(&self.db, cx, args, &key);
                if is_offered || line.is_none() {
                    heads
                        .extend(self.waiters.behind(&key, (place, &line)).map(|next| (next, line)));
                }
                if !is_offered {
                    continue; // It waits for another type, or its group has had all.
                }
                let args = data::only(args, &key);
                let replies = self.wake(cx, &args, &mut last);
                self.waiters.end(place, Outcome::Done(replies));
                if one && args.is(0, "xread") {
                    break;
                }
                // It may have moved the element to where another waits for it.
                ready.extend(data::command_keys(&args).filter(|to| **to != *key).map(Bytes::from));
            }
        }
    }

    /// Executes the command of one who has waited. One that reads what the `last` reader has shares its bytes.
    fn wake(
        &mut self,
        cx: Context,
        args: &Args,
        last: &mut Option<(Args, Vec<Reply>)>,
    ) -> Vec<Reply> {
        let (index, shown) = self.waiters.shown;
        let shown = if index == cx.index { shown } else { 0 };
        if shown > MOST_SHOWN {
            return vec![Reply::err(
                "TRYAGAIN there is something new, but too many have waited for it",
            )];
        }
        let (replies, bytes) = match last.as_ref().filter(|(read, _)| read == args) {
            Some((_, replies)) => (replies.clone(), 0),
            None => {
                let mut replies = Replies::new(1, &self.db);
                replies.push(data::execute(&mut self.db, cx, args));
                *last = args.is(0, "xread").then(|| (args.clone(), replies.list.clone()));
                (replies.list, replies.bytes)
            }
        };
        self.waiters.shown =
            (cx.index, shown + bytes + replies.iter().map(unshared).sum::<usize>());
        replies
    }

    /// Tells the consumers of groups that wait for a stream that is gone, or whose group is.
    fn turn_out(&mut self, cx: Context, key: &Bytes) {
        let Waiters { by_key, queue, .. } = &self.waiters;
        let mut lost = BTreeMap::new();
        for (_, places) in by_key.get(key).into_iter().flatten().filter(|(line, _)| line.is_some())
        {
            let reply =
                places.first().and_then(|it| data::lost(&self.db, cx, &queue[it].args, key));
            lost.extend(
                reply.iter().flat_map(|reply| places.iter().map(|it| (*it, reply.clone()))),
            );
        }
        for (place, reply) in lost {
            self.waiters.end(place, Outcome::Done(vec![reply]));
        }
    }

    /// Keys with this prefix live elsewhere now: who waits for one must ask there.
    pub(crate) fn turn_away(&mut self, name: &str, epoch: u64) {
        let moved = |key: &[u8]| name == CLOSED || crate::contract::keyspace_of(key) == Some(name);
        let queue = self.waiters.queue.iter();
        let places = queue.filter(|(_, waiter)| data::command_keys(&waiter.args).any(moved));
        let places: Vec<u64> = places.map(|(place, _)| *place).collect();
        places.into_iter().for_each(|place| self.waiters.end(place, Outcome::Stale(epoch)));
    }

    /// Looks at the first who waits.
    pub(super) fn check_waiters(&self, now_ms: u64) {
        assert_eq!(self.waiters.queue.len(), self.waiters.places.len(), "one place each");
        let Some(waiter) = self.waiters.queue.values().next().filter(|_| !self.db.misses()) else {
            return;
        };
        let cx = Context { now_ms, committed_ms: now_ms, ..Context::default() };
        for key in data::awaited(&waiter.args) {
            let offers = data::offers(&self.db, cx, &waiter.args, key);
            assert!(!offers, "{:?} waits for what is there", waiter.asker);
        }
    }
}
