//! XPENDING, XCLAIM and XAUTOCLAIM: what was not acknowledged, and giving it to somebody else.

use super::groups::edit_for;
use super::{Stream, bulk, ids, shown};
use crate::commands::answer::{Answer, listed};
use crate::commands::repeats::seldom;
use crate::commands::{at_least, integer, syntax};
use crate::value::{Id, Pending};
use crate::view::{View, Writer};
use core::ops::ControlFlow;
use stdx::{Edition, Mutant};
use wire::resp::{Args, Reply};

fn no_group(args: &Args) -> Reply {
    Reply::err(format!(
        "NOGROUP No such key '{}' or consumer group '{}'",
        String::from_utf8_lossy(args.get(1)),
        String::from_utf8_lossy(args.get(2))
    ))
}

fn has_group(stream: Option<&Stream>, args: &Args) -> Result<(), Reply> {
    let found = stream.is_some_and(|stream| stream.group(args.get(2)).is_some());
    if found { Ok(()) } else { Err(no_group(args)) }
}

/// Which pending entries XPENDING is to show.
struct Shown<'a> {
    from: Id,
    to: Id,
    most: usize,
    idle: u64,
    consumer: Option<&'a [u8]>,
}

impl Shown<'_> {
    fn parse(args: &Args) -> Result<Option<Shown<'_>>, Reply> {
        if args.len() == 3 {
            return Ok(None);
        }
        if !(6..=9).contains(&args.len()) {
            return Err(syntax());
        }
        let (mut at, mut idle) = (3, 0);
        if args.is(3, "idle") {
            idle = u64::try_from(integer(args, 4)?).unwrap_or(0);
            if args.len() < 8 {
                return Err(syntax());
            }
            at = 5;
        }
        let most = usize::try_from(integer(args, at + 2)?).unwrap_or(0);
        let (from, to) = ids::interval(args, at, at + 1)?;
        Ok(Some(Shown { from, to, most, idle, consumer: args.try_get(at + 3) }))
    }

    fn of(&self, stream: &Stream, group: &[u8], db: &View<'_>) -> Reply {
        let show = |(id, pending): (Id, Pending)| {
            db.work().elements(1);
            let idle = db.cx().now_ms.saturating_sub(pending.time);
            let both = [Reply::int(idle), Reply::int(pending.count)];
            let names = [bulk(id), Reply::bulk(&pending.consumer)];
            (idle >= self.idle).then(|| Reply::Array(names.into_iter().chain(both).collect()))
        };
        let (from, to) = (self.from, self.to);
        Reply::Array(match self.consumer {
            None => {
                let all = stream.pending(group, from).take_while(|(id, _)| *id <= to);
                all.filter_map(show).take(self.most).collect()
            }
            Some(name) => {
                let all = stream.owned(group, name, from).take_while(|id| *id <= to);
                let all = all.filter_map(|id| Some((id, stream.pends(group, id)?)));
                all.filter_map(show).take(self.most).collect()
            }
        })
    }
}

pub(super) fn xpending(db: &View<'_>, args: &Args) -> Result<Reply, Reply> {
    let wanted = Shown::parse(args)?;
    let (stream, group) = (db.collection::<Stream>(args.get(1))?, args.get(2));
    has_group(stream, args)?;
    let stream = stream.expect("it has the group");
    if let Some(wanted) = wanted {
        return Ok(wanted.of(stream, group, db));
    }
    let Some((first, _)) = stream.pending(group, Id::default()).next() else {
        return Ok(Reply::Array(vec![Reply::int(0), Reply::Null, Reply::Null, Reply::NullArray]));
    };
    let consumers = stream.consumers(group);
    db.work().listed(consumers.len());
    let consumers = consumers.into_iter().filter_map(|(name, _)| {
        let count = stream.owned_len(group, &name);
        let pair = || Reply::Array(vec![Reply::bulk(&name), Reply::bulk(count.to_string())]);
        (count > 0).then(pair)
    });
    Ok(Reply::Array(vec![
        Reply::int(stream.pending_len(group)),
        bulk(first),
        bulk(stream.last_pending(group).unwrap_or(first)),
        Reply::Array(consumers.collect()),
    ]))
}

/// How entries change hands.
struct Claim<'a> {
    group: &'a [u8],
    consumer: &'a [u8],
    /// Only those that have been pending for so long.
    idle: u64,
    /// When they are said to have been given.
    time: u64,
    count: Option<u64>,
    /// Also those that were pending with nobody.
    force: bool,
    only_ids: bool,
    now_ms: u64,
    /// A planted bug.
    keeps: bool,
}

/// What becomes of an entry that is to be claimed.
enum Claimed {
    Given(Reply),
    /// It was deleted, so nobody has to acknowledge it.
    Gone,
    Not,
}

impl Claim<'_> {
    /// Refuses to claim so many at once that they would take all memory.
    fn admit(&self, db: &Writer<'_>, ids: &[Id]) -> Result<(), Reply> {
        let room = db.room_for_pending(self.group, self.consumer);
        if ids.len() > room {
            let text = format!("OOM no more than {room} entries can be claimed at once");
            return Err(db.work().hinder(Reply::err(text)));
        }
        seldom("an entry", ids.iter())
    }

    /// What would become of an entry.
    fn judge(&self, stream: &Stream, id: Id) -> Claimed {
        let entry = stream.entries(id).next().filter(|(found, _)| *found == id);
        match (entry, stream.pends(self.group, id)) {
            (None, Some(_)) => Claimed::Gone,
            (None, None) => Claimed::Not,
            (_, None) if !self.force => Claimed::Not,
            (_, Some(it)) if self.now_ms.saturating_sub(it.time) < self.idle => Claimed::Not,
            (Some(entry), _) => Claimed::Given(if self.only_ids { bulk(id) } else { shown(entry) }),
        }
    }

    fn give(&self, stream: &mut Stream, id: Id) {
        let before = stream.pends(self.group, id);
        let again = u64::from(!self.only_ids);
        let count = before.map_or(1, |before| before.count).saturating_add(again);
        let count = self.count.unwrap_or(count);
        stream.see(self.group, self.consumer, self.now_ms);
        if !self.keeps {
            let pending = Pending { time: self.time, count, consumer: self.consumer.into() };
            stream.give(self.group, id, &pending);
        }
    }
}

/// An option of XCLAIM that is a number.
fn option(args: &Args, i: usize, name: &str) -> Result<i64, Reply> {
    let text = || Reply::err(format!("ERR Invalid {name} option argument for XCLAIM"));
    integer(args, i).map_err(|_| text())
}

fn idle(args: &Args) -> Result<u64, Reply> {
    let name = String::from_utf8_lossy(args.name()).to_uppercase();
    let text = || Reply::err(format!("ERR Invalid min-idle-time argument for {name}"));
    integer(args, 4).map(|idle| u64::try_from(idle).unwrap_or(0)).map_err(|_| text())
}

pub(super) fn xclaim(db: &mut Writer<'_>, args: &Args) -> Result<Reply, Reply> {
    has_group(db.collection::<Stream>(args.get(1))?, args)?;
    let now_ms = db.cx().now_ms;
    let mut claim = Claim {
        group: args.get(2),
        consumer: args.get(3),
        idle: idle(args)?,
        time: now_ms,
        count: None,
        force: false,
        only_ids: false,
        now_ms,
        keeps: db.planted().is(Mutant::ClaimKeepsOwner),
    };
    let ids: Vec<Id> = (5..args.len()).map_while(|i| ids::strict(args.get(i)).ok()).collect();
    claim.admit(db, &ids)?;
    let (mut last, mut i) = (Id::default(), 5 + ids.len());
    // A time to come, or before 1970, counts as now: clients reckon with their own clocks.
    let sane = |time: Option<i64>| {
        let time = time.and_then(|time| u64::try_from(time).ok());
        time.filter(|time| *time <= now_ms).unwrap_or(now_ms)
    };
    while i < args.len() {
        let more = i + 1 < args.len();
        match () {
            () if args.is(i, "force") => claim.force = true,
            () if args.is(i, "justid") => claim.only_ids = true,
            () if more && args.is(i, "idle") => {
                i += 1;
                claim.time = sane(now_ms.cast_signed().checked_sub(option(args, i, "IDLE")?));
            }
            () if more && args.is(i, "time") => {
                i += 1;
                claim.time = sane(Some(option(args, i, "TIME")?));
            }
            () if more && args.is(i, "retrycount") => {
                i += 1;
                claim.count = u64::try_from(option(args, i, "RETRYCOUNT")?).ok();
            }
            () if more && args.is(i, "lastid") => {
                i += 1;
                last = ids::strict(args.get(i))?;
            }
            () => {
                let option = String::from_utf8_lossy(args.get(i));
                return Err(Reply::err(format!("ERR Unrecognized XCLAIM option '{option}'")));
            }
        }
        i += 1;
    }
    claim_named(db, args.get(1), &claim, &ids, last)
}

/// Claims all of `ids` or none, and moves the group on to `last`.
fn claim_named(
    db: &mut Writer<'_>,
    key: &[u8],
    claim: &Claim<'_>,
    ids: &[Id],
    last: Id,
) -> Result<Reply, Reply> {
    let stream = db.collection::<Stream>(key)?.expect("it has the group");
    let given = ids.iter().filter_map(|id| match claim.judge(stream, *id) {
        Claimed::Given(reply) => Some(reply),
        Claimed::Gone | Claimed::Not => None,
    });
    // Only to weigh them: one that is named twice may not be idle the second time.
    if db.view().edition() >= Edition::Seventh {
        listed(&db.view(), given)?;
    }
    edit_for(db, key, (claim.group, claim.consumer), |stream| {
        let mut group = stream.group(claim.group).expect("looked up before");
        let mut changed = last > group.last;
        if changed {
            group.last = last;
            stream.set_group(claim.group, group);
        }
        let mut given = Vec::new();
        for id in ids {
            match claim.judge(stream, *id) {
                Claimed::Given(reply) => {
                    claim.give(stream, *id);
                    given.push(reply);
                }
                Claimed::Gone => changed |= stream.acknowledge(claim.group, *id),
                Claimed::Not => {}
            }
        }
        changed |= !given.is_empty();
        Ok((Reply::Array(given), changed))
    })
}

pub(super) fn xautoclaim(db: &mut Writer<'_>, args: &Args) -> Result<Reply, Reply> {
    /// So many entries are looked at for each that may be claimed.
    const LOOKED_AT: usize = 10;
    let (idle, from) = (idle(args)?, ids::start(args, 5)?);
    let (mut count, mut only_ids, mut i) = (100, false, 6);
    while i < args.len() {
        match () {
            () if args.is(i, "count") && i + 1 < args.len() => {
                i += 1;
                count = at_least(args, i, 1, "COUNT must be > 0")?;
                if count > usize::MAX >> 5 {
                    return Err(Reply::err("ERR COUNT must be > 0"));
                }
            }
            () if args.is(i, "justid") => only_ids = true,
            () => return Err(syntax()),
        }
        i += 1;
    }
    has_group(db.collection::<Stream>(args.get(1))?, args)?;
    let count = count.min(db.room_for_pending(args.get(2), args.get(3)));
    let now_ms = db.cx().now_ms;
    let claim = Claim {
        group: args.get(2),
        consumer: args.get(3),
        idle,
        time: now_ms,
        count: None,
        force: false,
        only_ids,
        now_ms,
        keeps: db.planted().is(Mutant::ClaimKeepsOwner),
    };
    let (mut answer, mut judged) = (Answer::new(&db.view()), 0);
    let reply = edit_for(db, args.get(1), (claim.group, claim.consumer), |stream| {
        let (mut given, mut gone) = (Vec::new(), Vec::new());
        let most = count.saturating_mul(LOOKED_AT).saturating_add(1);
        let looked: Vec<Id> =
            stream.pending(claim.group, from).take(most).map(|one| one.0).collect();
        let next = looked.iter().enumerate().try_for_each(|(nth, id)| {
            if given.len() + gone.len() == count || nth + 1 == most {
                return ControlFlow::Break(*id);
            }
            judged += 1;
            match claim.judge(stream, *id) {
                Claimed::Given(reply) if answer.takes(&reply) => {
                    claim.give(stream, *id);
                    given.push(reply);
                }
                Claimed::Gone if answer.takes(&bulk(*id)) => {
                    stream.acknowledge(claim.group, *id);
                    gone.push(bulk(*id));
                }
                Claimed::Given(_) | Claimed::Gone => return ControlFlow::Break(*id),
                Claimed::Not => {}
            }
            ControlFlow::Continue(())
        });
        let changed = !given.is_empty() || !gone.is_empty();
        let next = next.break_value().unwrap_or_default();
        Ok((Reply::Array(vec![bulk(next), Reply::Array(given), Reply::Array(gone)]), changed))
    });
    db.work().claims(judged);
    answer.end(&db.view());
    reply
}
