//! XREAD and XREADGROUP: what is behind an id, or what no consumer of a group has had.

use super::groups::{edit_for, short};
use super::{Stream, bulk, ids, shown};
use crate::commands::answer::Answer;
use crate::commands::repeats::{Room, seldom};
use crate::commands::{integer, syntax};
use crate::spec::{keys, lookup};
use crate::value::{Id, Pending, Progress};
use crate::view::{View, Writer};
use stdx::Edition;
use wire::resp::{Args, Reply};

/// A client that had to wait is given no more entries than this at once, unless it said how many.
const USUAL_COUNT: &str = "1000";
/// One XREADGROUP hands out no more entries: each takes every replica two microseconds, in which it hears nobody.
const MOST_AT_ONCE: usize = 1 << 16;

/// A command in its parts.
#[derive(Clone, Copy, Debug, Default)]
pub(in crate::commands) struct Reading<'a> {
    /// How many milliseconds it may wait, 0 for ever.
    pub(in crate::commands) block: Option<u64>,
    /// The argument that says so.
    pub(in crate::commands) block_at: usize,
    count: Option<usize>,
    /// The group and the consumer who asks.
    pub(in crate::commands) group: Option<(&'a [u8], &'a [u8])>,
    unacknowledged: bool,
    /// The argument that is the first stream, and how many there are. As many ids follow.
    first: usize,
    streams: usize,
}

/// What a client wants of one stream.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Wish {
    /// Entries behind this one.
    Behind(Id),
    /// `$`: those that are yet to come.
    Last,
    /// `>`: those that its group has not had.
    New,
}

fn timeout(args: &Args, i: usize) -> Result<u64, Reply> {
    let text = |text: &str| Reply::err(format!("ERR timeout is {text}"));
    let millis = integer(args, i).map_err(|_| text("not an integer or out of range"))?;
    u64::try_from(millis).map_err(|_| text("negative"))
}

impl<'a> Reading<'a> {
    pub(in crate::commands) fn parse(args: &'a Args) -> Result<Reading<'a>, Reply> {
        let groups = args.is(0, "xreadgroup");
        let only_groups = |what: &str| {
            let text = "option is only supported by XREADGROUP. You called XREAD instead.";
            Err(Reply::err(format!("ERR The {what} {text}")))
        };
        let (mut reading, mut i) = (Reading::default(), 1);
        while i < args.len() {
            let left = args.len() - i - 1;
            match () {
                () if left > 0 && args.is(i, "block") => {
                    i += 1;
                    (reading.block, reading.block_at) = (Some(timeout(args, i)?), i);
                }
                () if left > 0 && args.is(i, "count") => {
                    i += 1;
                    let count = usize::try_from(integer(args, i)?).unwrap_or(0);
                    reading.count = Some(count).filter(|count| *count > 0);
                }
                () if left > 0 && args.is(i, "streams") => {
                    if !left.is_multiple_of(2) {
                        let text = "Unbalanced XREAD list of streams: for each stream key an ID or '$' must be \
                                    specified.";
                        return Err(Reply::err(format!("ERR {text}")));
                    }
                    (reading.first, reading.streams) = (i + 1, left / 2);
                    break;
                }
                () if left > 1 && args.is(i, "group") => {
                    if !groups {
                        return only_groups("GROUP");
                    }
                    short(args.get(i + 2))?;
                    reading.group = Some((args.get(i + 1), args.get(i + 2)));
                    i += 2;
                }
                () if args.is(i, "noack") => {
                    if !groups {
                        return only_groups("NOACK");
                    }
                    reading.unacknowledged = true;
                }
                () => return Err(syntax()),
            }
            i += 1;
        }
        // A group or an option of that name hides the word from who looks for keys: then others were made ready.
        let found = lookup(args.name()).and_then(|spec| keys(spec, args).next());
        if found != Some(reading.first) {
            return Err(syntax());
        }
        seldom("a stream", args.iter().skip(reading.first).take(reading.streams))?;
        if groups && reading.group.is_none() {
            return Err(Reply::err("ERR Missing GROUP option for XREADGROUP"));
        }
        Ok(reading)
    }

    /// Stream by stream: its key, and what is wanted of it.
    fn each(&self, args: &'a Args) -> impl Iterator<Item = Result<(&'a [u8], Wish), Reply>> {
        let (streams, in_group) = (self.streams, self.group.is_some());
        (self.first..self.first + streams).map(move |i| {
            let wish = match args.get(i + streams) {
                b"$" if in_group => {
                    return Err(Reply::err(
                        "ERR The $ ID is meaningless in the context of XREADGROUP: you want to read the history \
                         of this consumer by specifying a proper ID, or use the > ID to get new messages. The $ \
                         ID would just return an empty result set.",
                    ));
                }
                b"$" => Wish::Last,
                b">" if !in_group => {
                    return Err(Reply::err(
                        "ERR The > ID can be specified only when calling XREADGROUP using the GROUP <group> \
                         <consumer> option.",
                    ));
                }
                b">" => Wish::New,
                id => Wish::Behind(ids::strict(id)?),
            };
            Ok((args.get(i), wish))
        })
    }

    /// Whether a stream has what is wanted of it.
    fn is_served(&self, stream: &Stream, wish: Wish) -> bool {
        let behind = match (wish, self.group) {
            (Wish::Behind(_), Some(_)) => return true,
            (Wish::Behind(id), None) => Some(id),
            (Wish::New, Some((group, _))) => stream.group(group).map(|group| group.last),
            _ => None,
        };
        behind.is_some_and(|id| stream.ends().is_some_and(|(_, newest)| newest > id))
    }

    /// Whether `stream` has what is wanted of `key`.
    pub(in crate::commands) fn finds(&self, args: &Args, key: &[u8], stream: &Stream) -> bool {
        let mut all = self.each(args).flatten();
        all.any(|(name, wish)| name == key && self.is_served(stream, wish))
    }

    /// The command of a client that waits from now on: it waits for what is behind the last entry that there is.
    pub(in crate::commands) fn settled(&self, args: &Args, last: impl Fn(&[u8]) -> Id) -> Args {
        let mut words: Vec<Vec<u8>> = args.iter().map(<[u8]>::to_vec).collect();
        for i in self.first..self.first + self.streams {
            if args.get(i + self.streams) == b"$" {
                words[i + self.streams] = last(args.get(i)).to_string().into_bytes();
            }
        }
        if self.count.is_none() {
            let before = self.first - 1;
            words.splice(before..before, [b"COUNT".to_vec(), USUAL_COUNT.into()]);
        }
        words.into_iter().collect()
    }

    /// The same command for one of its streams.
    pub(in crate::commands) fn only(&self, args: &Args, key: &[u8]) -> Args {
        let named = self.first..self.first + self.streams;
        let its = named.filter(|i| args.get(*i) == key);
        let places = its.clone().chain(its.map(|i| i + self.streams));
        (0..self.first).chain(places).map(|i| args.get(i)).collect()
    }
}

/// What a client hears that waits for entries of a group when their stream is gone, or the group.
pub(in crate::commands) fn lost(args: &Args, stream: Option<&Stream>) -> Option<Reply> {
    let (group, _) = Reading::parse(args).ok()?.group?;
    match stream {
        None => Some(Reply::err("UNBLOCKED the stream key no longer exists")),
        Some(stream) if stream.group(group).is_none() => Some(Reply::err(
            "NOGROUP the consumer group this client was blocked on no longer exists",
        )),
        Some(_) => None,
    }
}

fn reply(found: Vec<(Reply, Reply)>) -> Reply {
    if found.is_empty() { Reply::NullArray } else { Reply::Named(found) }
}

/// For the entries of all streams of one command: they may be copies of one.
fn room_for_entries(db: &View<'_>) -> Room {
    if db.edition() < Edition::Fourth {
        Room::of(usize::MAX)
    } else {
        Room::for_copies(db.max_value())
    }
}

pub(super) fn xread(db: &View<'_>, args: &Args) -> Result<Reply, Reply> {
    let reading = Reading::parse(args)?;
    let (mut found, mut room) = (Vec::new(), room_for_entries(db));
    let mut answer = Answer::new(db);
    for (i, one) in (reading.first..).zip(reading.each(args)) {
        // That it is of another type is said before anything about what is wanted of it.
        let stream = db.collection::<Stream>(args.get(i))?;
        let (key, wish) = one?;
        let (Some(stream), Wish::Behind(id)) = (stream, wish) else { continue };
        let Some(from) = id.next().filter(|_| !answer.is_closed()) else { continue };
        answer.name(key);
        let entries = stream.entries(from).take(reading.count.unwrap_or(usize::MAX));
        let entries: Vec<Reply> = entries.map(shown).take_while(|it| answer.takes(it)).collect();
        room.take(db.work(), entries.iter().map(Reply::weight))?;
        if !entries.is_empty() {
            found.push((Reply::bulk(key), Reply::Array(entries)));
        }
    }
    answer.end(db);
    Ok(reply(found))
}

/// A consumer of a group, at a stream.
struct Consumer<'a> {
    stream: &'a mut Stream,
    group: &'a [u8],
    name: &'a [u8],
    now_ms: u64,
    answer: &'a mut Answer,
}

impl Consumer<'_> {
    /// What it was given and has not acknowledged.
    fn history(&mut self, behind: Id, most: usize) -> Vec<Reply> {
        let Some(from) = behind.next() else { return Vec::new() };
        let owned = self.stream.owned(self.group, self.name, from);
        let owned: Vec<Id> = owned.take(most).collect();
        let again = |id: &Id| {
            let entry = self.stream.entries(*id).next().filter(|(found, _)| found == id);
            let is_there = entry.is_some();
            let reply =
                entry.map_or_else(|| Reply::Array(vec![bulk(*id), Reply::NullArray]), shown);
            if !self.answer.takes(&reply) {
                return None;
            }
            if is_there && let Some(before) = self.stream.pends(self.group, *id) {
                let count = before.count.saturating_add(1);
                let pending = Pending { time: self.now_ms, count, ..before };
                self.stream.give(self.group, *id, &pending);
            }
            Some(reply)
        };
        owned.iter().map_while(again).collect()
    }

    /// What no consumer of the group has had.
    fn take(&mut self, mut group: Progress, most: usize, acknowledges: bool) -> Vec<Reply> {
        let Some(from) = group.last.next() else { return Vec::new() };
        let new = self.stream.entries(from).take(most).map(|it| (it.0, shown(it)));
        let (ids, replies): (Vec<Id>, Vec<Reply>) =
            new.take_while(|(_, it)| self.answer.takes(it)).unzip();
        for id in ids {
            self.stream.advance(&mut group, id);
            if acknowledges {
                let pending = Pending { time: self.now_ms, count: 1, consumer: self.name.into() };
                self.stream.give(self.group, id, &pending);
            }
        }
        if !replies.is_empty() {
            self.stream.set_group(self.group, group);
        }
        replies
    }
}

/// Of the entry that a group is given next.
fn next_weight(stream: &Stream, group: &[u8]) -> usize {
    let from = stream.group(group).and_then(|group| group.last.next());
    from.and_then(|from| stream.entries(from).next()).map_or(0, |entry| shown(entry).weight())
}

pub(super) fn xreadgroup(db: &mut Writer<'_>, args: &Args) -> Result<Reply, Reply> {
    let reading = Reading::parse(args)?;
    let (group, name) = reading.group.expect("parsed with a group");
    for (i, one) in (reading.first..).zip(reading.each(args)) {
        // All is looked at before anything is changed.
        let stream = db.collection::<Stream>(args.get(i))?;
        if stream.and_then(|stream| stream.group(group)).is_none() {
            let text = format!(
                "NOGROUP No such key '{}' or consumer group '{}' in XREADGROUP with GROUP option",
                String::from_utf8_lossy(args.get(i)),
                String::from_utf8_lossy(group)
            );
            return Err(Reply::err(text));
        }
        one?;
    }
    let now_ms = db.cx().now_ms;
    let mut share =
        if db.view().edition() < Edition::Thirteenth { usize::MAX } else { MOST_AT_ONCE };
    let (mut found, mut left) = (Vec::new(), room_for_entries(&db.view()));
    let mut answer = Answer::new(&db.view());
    for one in reading.each(args) {
        let (key, wish) = one?;
        let stream = db.collection::<Stream>(key)?;
        let Some(stream) = stream.filter(|it| reading.is_served(it, wish)) else { continue };
        if !answer.is_begun() && !matches!(wish, Wish::Behind(_)) {
            match answer.fits(&db.view(), key.len() + next_weight(stream, group)) {
                Err(refusal) if found.is_empty() => return Err(refusal),
                Err(_) => break,
                Ok(()) => {}
            }
        }
        let most = reading.count.map_or(share, |count| count.min(share));
        let room = if reading.unacknowledged { most } else { db.room_for_pending(group, name) };
        let entries = edit_for(db, key, (group, name), |stream| {
            stream.see(group, name, now_ms);
            let state = stream.group(group).unwrap_or_default();
            let mut consumer = Consumer { stream, group, name, now_ms, answer: answer.name(key) };
            let entries = match wish {
                Wish::Behind(id) => consumer.history(id, most),
                _ => consumer.take(state, most.min(room), !reading.unacknowledged),
            };
            Ok((entries, true))
        })?;
        if entries.is_empty() && answer.is_closed() {
            break; // An empty list would say that nothing is pending.
        }
        let is_full = left.take(db.work(), entries.iter().map(Reply::weight)).is_err();
        db.work().deliveries(entries.len());
        share -= entries.len();
        found.push((Reply::bulk(key), Reply::Array(entries)));
        if is_full || share == 0 {
            break; // No error: it has changed something.
        }
    }
    answer.end(&db.view());
    Ok(reply(found))
}
