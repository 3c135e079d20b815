//! Keys change hands between partitions of a keyspace while it is served: a range is cut in two, two are joined, a name
//! of a directory goes elsewhere. All three are one thing: a slice of the keys goes from one group to another.
//! This is how groups with a log do it; over quorums the stages are the same (`quorum::handover`).
//!
//! **Copying ahead**, from epoch `a` on: the old group serves the slice, and copies of it go to the new one. The old
//! group's leader remembers which keys change meanwhile (`data::changes`), and they are copied again, piece by piece,
//! until few are left. No key waits for these copies, so they go no faster than snapshots (`throttle`); unless
//! writers outrun them. Then they go at once, and if that is too slow the writers are slowed down (`gather`).
//!
//! **Handing over**, from `e` on: the catalog says that the slice is between two groups, and gateways hold back
//! requests for it. Its driver closes both groups to requests routed before `e`, copies what has changed
//! last, and settles it at the new group. (Below feature level 3 all is copied now, and nothing ahead.)
//!
//! **Clearing**, from `f` on: the slice is the new group's. The leader closes both to requests routed before `f`, and
//! has the old group forget the slice. On disk it asks for the names first, step by step: replicas have loaded unlike
//! parts of the table, and would not agree where a step ends.
//!
//! **Nothing is lost or seen twice.** A request says by which epoch it was routed, and a closed group refuses older
//! ones ([`CLOSED`]). So once the old group is closed, nobody writes to the slice there, and what is copied then is all
//! there is. Nobody asks the new group before `f`; when `f` begins it has the slice, at a time no earlier than any at
//! which the old one has shown a key to be expired.
//!
//! **Nothing is done twice.** A request keeps its group and its number until that group's log has decided it: executed,
//! and a retry hears the same answer; or refused as stale, and then it is routed anew under a new number. So sessions
//! stay where they are.
//!
//! **Crashes.** Whoever drives next (`driver`) begins the stage anew; every step may be repeated, and by two leaders
//! at once. What an earlier leader has sent may arrive late: a group does what belongs to a stage only while it is
//! closed since the epoch of that very stage and has not settled it, so late pieces never overwrite what was written
//! since. Copies made ahead differ with the time at which they were made, so each attempt at them has an epoch of its
//! own (`Change::CopyAnew`), and begins with an empty slice. What changes is known to one replica, under a name that
//! it draws for the attempt: if another leads, or it was restarted, the copy begins anew, and keys that were
//! being handed over are served again meanwhile.
//!
//! **To give up** is to clear the new group instead of the old one. That of a split is not asked: it may be lost,
//! and is deleted anyhow. All else needs both groups; while one has no quorum the slice waits.

mod driver;

pub(crate) use driver::Attempt;

use crate::catalog::{CATALOG_GROUP, Change, Handover, Keyspace, Reshard};
use crate::contract::TableKind;
use crate::gateway::Owner;
use crate::group::Group;
use crate::machine::CLOSED;
use crate::message::GroupId;
use crate::progress::ITSELF;
use crate::proposal::{Operation, Outcome};
use crate::quorum::is_leaderless;
use crate::state::Node;
use alloc::collections::BTreeMap;
use data::{Lag, Left};
use protocol::Effects;
use stdx::{Bytes, Instant, Mutant, Now, WallClock};
use wire::resp::Reply;

/// How far its driver is with a stage.
#[derive(Clone, Debug, Default)]
pub(crate) struct Progress {
    epoch: u64,
    step: Step,
    /// The one request under way: answers to any other are of an earlier attempt. 0 while it has to wait (`throttle`).
    op: u64,
    /// When the last one was answered.
    answered: Instant,
    /// Copied ahead: under which name the old group remembers what changes, and how many pieces of that have arrived.
    copy: u64,
    pieces: u64,
    /// Where the first pass goes on; 0 when it is over.
    at: u64,
    /// How many pieces of changes since the last of the first pass; after that, since fewer keys were left than ever.
    again: u64,
    fewest: u64,
    lag: Lag,
    /// More than a piece of changes has waited.
    is_busy: bool,
    /// With more changed keys, the first pass lets some of them go first: not all could be remembered to its end.
    crowd: u64,
    /// So many bytes were copied by the first pass, and as changes.
    bytes: u64,
    renewed: u64,
    /// More has changed than is remembered, or nobody remembers: this attempt does not wait for its turn.
    hurries: bool,
}

/// Once so many pieces of changes have gained nothing, the rest has to wait.
const PIECES: u64 = 1_000;
/// So many of them go between two of the first pass, at most.
const BETWEEN: u64 = 8;
/// A crowd of keys, for each byte of a piece: by default a quarter of what is remembered.
const CROWD: u64 = 4;
/// So many times larger are the pieces of a busy group: each waits behind its writes, whatever it carries.
const BUSY: usize = 4;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
enum Step {
    /// Begin to copy ahead: no earlier attempt counts.
    #[default]
    CopyAnew,
    /// As `Read`, while the old group serves the keys.
    Follow(u64),
    /// Ask the old group for what has changed since.
    Changes,
    /// Give it to the new one; then go on, if there is more.
    Renew {
        time: WallClock,
        chunk: Bytes,
        gone: Vec<Bytes>,
        left: u64,
    },
    CloseOld,
    CloseNew,
    /// Ask the old group for the keys from a position on.
    Read(u64),
    /// Give them to the new one; then go on at a position, unless it is 0.
    Write(WallClock, Bytes, u64),
    Settle,
    /// Have a group forget the keys from a position on: the one that is cleared, or the new one what an earlier attempt
    /// has brought there. On disk it only names them.
    Forget(u64),
    /// Have it forget those that it has named; then go on at a position, unless it is 0.
    Discard(Vec<Bytes>, u64),
    Report,
}

fn number(reply: Option<&Reply>) -> Option<u64> {
    match reply? {
        Reply::Bulk(digits) => core::str::from_utf8(digits).ok()?.parse().ok(),
        _ => None,
    }
}

fn keys(replies: &[Reply]) -> Vec<Bytes> {
    let key = |reply: &Reply| match reply {
        Reply::Bulk(key) => Some(key.clone()),
        _ => None,
    };
    replies.iter().filter_map(key).collect()
}

/// The position of the next step, and the keys that this one has named.
fn named(reply: Option<&Reply>) -> Option<(u64, Vec<Bytes>)> {
    let Some(Reply::Array(step)) = reply else { return None };
    let Some(Reply::Array(names)) = step.get(1) else { return None };
    Some((number(step.first())?, keys(names)))
}

/// The position, or what is left; the time; the keys; and what else there is.
fn piece(reply: Option<&Reply>) -> Option<(u64, WallClock, Bytes, Option<&Reply>)> {
    let Some(Reply::Array(piece)) = reply else { return None };
    let Some(Reply::Bulk(chunk)) = piece.get(2) else { return None };
    let (next, time) = (number(piece.first())?, number(piece.get(1))?);
    Some((next, WallClock(time), chunk.clone(), piece.get(3)))
}

/// Older releases do not say it.
fn lag(reply: Option<&Reply>) -> Option<Lag> {
    let Some(Reply::Array(piece)) = reply else { return None };
    let Some(Reply::Array(lag)) = piece.get(4) else { return None };
    let [keys, bytes, presses] = [0, 1, 2].map(|nth| number(lag.get(nth)));
    Some(Lag { keys: keys?, bytes: bytes?, presses: presses? > 0 })
}

impl Progress {
    fn new(epoch: u64, step: Step, crowd: u64) -> Progress {
        Progress { epoch, step, crowd, fewest: u64::MAX, ..Progress::default() }
    }

    fn attempt(&self) -> Option<Attempt> {
        (self.step != Step::CopyAnew)
            .then_some(Attempt { epoch: self.epoch, answered: self.answered })
    }

    /// So many bytes were copied ahead, of about so many.
    fn copied(&self) -> (u64, u64) {
        // Keys are copied in the order of their hashes, which are spread evenly.
        let pass = (u128::from(self.bytes) << u64::BITS).checked_div(self.at.into());
        let pass = pass.map_or(self.bytes, |it| u64::try_from(it).unwrap_or(u64::MAX));
        let of = pass.saturating_add(self.renewed).saturating_add(self.lag.bytes);
        (self.bytes + self.renewed, of)
    }

    fn piece_bytes(&mut self, chunk_bytes: usize) -> usize {
        self.is_busy |= self.lag.bytes > chunk_bytes as u64;
        if self.is_busy { BUSY * chunk_bytes } else { chunk_bytes }
    }

    fn is_throttled(&self) -> bool {
        !self.hurries && !self.lag.presses
    }

    /// What is read next while the first pass lasts.
    fn pass_on(&self) -> Step {
        let is_crowded = self.lag.keys > self.crowd && self.again < BETWEEN;
        if is_crowded { Step::Changes } else { Step::Follow(self.at) }
    }

    /// A piece of changes has arrived ahead.
    fn catch_up(&mut self, left: u64) -> Step {
        let in_parts = left == Left::Parts as u64;
        self.again += u64::from(self.again > 0 || !in_parts);
        if in_parts {
            return Step::Changes;
        }
        if self.at > 0 {
            return self.pass_on();
        }
        if self.lag.keys < self.fewest {
            (self.fewest, self.again) = (self.lag.keys, 1);
        }
        let is_over = left == Left::Nothing as u64 || self.again >= PIECES;
        if is_over { Step::Report } else { Step::Changes }
    }

    /// What comes after the present step is answered so; `None` if the answer says nothing.
    fn next(&mut self, reply: Option<&Reply>, stage: Handover, hasty: bool) -> Option<Step> {
        let ahead = stage == Handover::Ahead;
        let forget = |next| match next {
            0 if ahead => Step::Follow(0),
            0 => Step::Report,
            next => Step::Forget(next),
        };
        self.lag = lag(reply).unwrap_or(self.lag);
        Some(match self.step.clone() {
            Step::CopyAnew => {
                let Some(Reply::Int(epoch)) = reply else { return None };
                let anew = Progress::new(epoch.unsigned_abs(), Step::CloseNew, self.crowd);
                *self = Progress { hurries: self.hurries, is_busy: self.is_busy, ..anew };
                Step::CloseNew
            }
            Step::Write(..) | Step::Renew { .. } if reply.is_some_and(Reply::is_error) => {
                Step::CopyAnew
            }
            Step::CloseOld => Step::CloseNew,
            Step::CloseNew => match stage {
                Handover::Between { after: 0 } => Step::Read(0),
                Handover::Between { .. } if hasty => Step::Settle,
                Handover::Between { .. } => Step::Changes,
                Handover::Ahead | Handover::Clearing(_) => Step::Forget(0),
            },
            Step::Follow(_) => {
                let Some((next, time, chunk, copy)) = piece(reply) else {
                    self.hurries = true;
                    return Some(Step::CopyAnew);
                };
                self.copy = number(copy)?;
                self.bytes += chunk.len() as u64;
                (self.at, self.again) = (if hasty { 0 } else { next }, 0);
                Step::Write(time, chunk, next)
            }
            Step::Changes => {
                let Some((left, time, chunk, Some(Reply::Array(gone)))) = piece(reply) else {
                    self.hurries = true;
                    return Some(Step::CopyAnew);
                };
                self.renewed += chunk.len() as u64;
                Step::Renew { time, chunk, gone: keys(gone), left }
            }
            Step::Renew { left, .. } => {
                self.pieces += 1;
                match left {
                    _ if ahead => self.catch_up(left),
                    1.. => Step::Changes,
                    0 => Step::Settle,
                }
            }
            Step::Read(_) => {
                let (next, time, chunk, _) = piece(reply)?;
                Step::Write(time, chunk, next)
            }
            Step::Write(_, _, next) if (next == 0 || hasty) && ahead => Step::Changes,
            Step::Write(_, _, next) if next == 0 || hasty => Step::Settle,
            Step::Write(..) if ahead => self.pass_on(),
            Step::Write(_, _, next) => Step::Read(next),
            Step::Settle => Step::Report,
            Step::Forget(_) => match named(reply) {
                Some((next, keys)) if keys.is_empty() && next > 0 => Step::Forget(next),
                Some((next, keys)) => Step::Discard(keys, next),
                None => forget(number(reply).unwrap_or(0)),
            },
            Step::Discard(_, next) => forget(next),
            Step::Report => return None, // The catalog has moved.
        })
    }
}

impl Node {
    /// Takes up every stage that this node is to drive, drops the others.
    pub(crate) fn drive_reshards(&mut self, now: Now, out: &mut Effects<Node>) {
        self.end_copies();
        self.watch_stages(now);
        self.drive_handovers(now, out);
        let stages = |(it, way): (&Keyspace, &Reshard)| (it.name.clone(), (way.epoch, way.stage));
        let led =
            self.catalog().reshards().filter(|(it, _)| !is_leaderless(it.contract.replication));
        let own = |name| self.gateway.reshards.get(name).and_then(Progress::attempt);
        let led = led.filter(|(it, way)| self.drives(now, way, own(&it.name)));
        let underway: BTreeMap<String, (u64, Handover)> = led.map(stages).collect();
        self.gateway.reshards.retain(|name, _| underway.contains_key(name));
        let open = self.config.planted.is(Mutant::HandOverOpen);
        let close = if open { Step::CloseNew } else { Step::CloseOld };
        let crowd = CROWD * self.config.chunk_bytes as u64;
        for (name, (epoch, stage)) in underway {
            let before = self.gateway.reshards.remove(&name);
            let progress = match (before, stage) {
                // Its answer says by which epoch.
                (Some(it), Handover::Ahead) if it.epoch == epoch || it.step == Step::CopyAnew => {
                    self.gateway.reshards.insert(name, it);
                    continue;
                }
                (Some(it), _) if it.epoch == epoch => {
                    self.gateway.reshards.insert(name, it);
                    continue;
                }
                // What was copied ahead is handed over by whoever copied it.
                (Some(it), Handover::Between { after })
                    if it.epoch == after && it.attempt().is_some() =>
                {
                    Progress { epoch, step: close.clone(), op: 0, ..it }
                }
                (before, Handover::Between { after: 0 } | Handover::Clearing(_)) => {
                    let is_busy = before.is_some_and(|it| it.is_busy);
                    Progress { is_busy, ..Progress::new(epoch, close.clone(), crowd) }
                }
                (_, Handover::Ahead | Handover::Between { .. }) => {
                    Progress::new(epoch, Step::CopyAnew, crowd)
                }
            };
            self.gateway.reshards.insert(name.clone(), progress);
            self.reshard_request(now, &name, out);
        }
    }

    /// No node remembers what changes for a copy that is over.
    fn end_copies(&mut self) {
        let copied = |(_, way): (&Keyspace, &Reshard)| {
            (!matches!(way.stage, Handover::Clearing(_))).then_some(way.from)
        };
        let copied: Vec<GroupId> = self.catalog().reshards().filter_map(copied).collect();
        let over = self.groups.values_mut().filter(|group| !copied.contains(&group.info.group));
        over.filter_map(|group| group.machine.keys_mut()).for_each(|keys| keys.db.unfollow());
    }

    /// Whether keys of a group are being copied ahead. Asked of every group that is led here, also at rest.
    pub(crate) fn is_copied(&self, id: GroupId) -> bool {
        let keyspace = self.catalog().served_by(id).map(|(it, _)| it).filter(|it| it.active);
        let way = keyspace.and_then(|it| it.reshard.as_ref());
        way.is_some_and(|way| way.from == id && way.stage == Handover::Ahead)
    }

    /// Whether keys of a group change too fast for the copy that is made of them ahead.
    pub(crate) fn outruns_copy(&self, group: &Group) -> bool {
        group.machine.keys().is_some_and(|keys| keys.db.outruns_copy())
            && self.is_copied(group.info.group)
            && !self.config.planted.is(Mutant::OutrunCopy)
    }

    /// The copies that this node drives: the group that gets one, how many bytes it has, and about how many it will
    /// have; 0 while that is not known.
    pub(crate) fn copied_ahead(&self) -> impl Iterator<Item = (GroupId, u64, u64)> {
        self.catalog().reshards().filter(|(_, way)| !way.is_anybodys()).filter_map(
            |(keyspace, way)| {
                let led = || self.gateway.reshards.get(&keyspace.name).map(Progress::copied);
                let (bytes, of) = led().or_else(|| self.handed_ahead(keyspace, way))?;
                Some((way.to, bytes, of))
            },
        )
    }

    /// More may be sent to a group.
    pub(crate) fn copy_on(&mut self, now: Now, to: GroupId, out: &mut Effects<Node>) {
        if self.quorums.holds(to) {
            return self.drive_handovers(now, out);
        }
        let way = self.catalog().reshards().find(|(_, way)| way.to == to);
        let Some(name) = way.map(|(keyspace, _)| keyspace.name.clone()) else { return };
        if self.gateway.reshards.get(&name).is_some_and(|progress| progress.op == 0) {
            self.reshard_request(now, &name, out);
        }
    }

    /// Makes the request of the present step, unless it has to wait.
    fn reshard_request(&mut self, now: Now, name: &str, out: &mut Effects<Node>) {
        let way = self.catalog().get(name).and_then(|keyspace| keyspace.reshard.clone());
        let Some(progress) = self.gateway.reshards.get_mut(name) else { return };
        let Some(way) = way.filter(|way| way.epoch == progress.epoch) else { return };
        let Reshard { epoch, slice, from, to, stage, contract } = way;
        let cleared = if let Handover::Clearing(group) = stage { group } else { to };
        let reads =
            matches!(progress.step, Step::Follow(_) | Step::Changes) && progress.is_throttled();
        progress.op = 0;
        if reads && stage == Handover::Ahead && self.must_wait(now, to, (ITSELF, epoch, 0)) {
            return;
        }
        let Some(progress) = self.gateway.reshards.get_mut(name) else { return };
        let (copy, bytes) = (progress.copy, progress.piece_bytes(self.config.chunk_bytes));
        let keyspace = String::from(name);
        let close = || Operation::Fence { name: CLOSED.into(), epoch };
        let (group, write, operation) = match &progress.step {
            Step::CopyAnew => {
                let change = Change::CopyAnew { name: keyspace, epoch };
                (CATALOG_GROUP, true, Operation::Catalog(Box::new(change)))
            }
            Step::Follow(at) => {
                (from, false, Operation::Follow { keyspace, slice, at: *at, bytes, copy })
            }
            Step::Changes => {
                let number = progress.pieces + 1;
                (from, false, Operation::Changes { keyspace, slice, copy, number, bytes })
            }
            Step::Renew { time, chunk, gone, .. } => {
                let (time, chunk, gone) = (*time, chunk.clone(), gone.clone());
                (to, true, Operation::Renew { epoch, time, chunk, gone })
            }
            Step::CloseOld => (from, true, close()),
            Step::CloseNew => (to, true, close()),
            Step::Read(at) => (from, false, Operation::Give { keyspace, slice, at: *at, bytes }),
            Step::Write(time, chunk, _) => {
                let (time, chunk) = (*time, chunk.clone());
                (to, true, Operation::TakeIn { epoch, time, chunk })
            }
            Step::Settle => (to, true, Operation::Settle { epoch }),
            Step::Forget(at) if contract.table == TableKind::Disk => {
                (cleared, false, Operation::Names { keyspace, slice, at: *at, bytes })
            }
            Step::Forget(at) => {
                (cleared, true, Operation::Forget { epoch, keyspace, slice, at: *at })
            }
            Step::Discard(keys, next) => {
                (cleared, true, Operation::Discard { epoch, keys: keys.clone(), last: *next == 0 })
            }
            Step::Report => {
                let change = Change::Resharded { name: keyspace, epoch };
                (CATALOG_GROUP, true, Operation::Catalog(Box::new(change)))
            }
        };
        // The answer may come before the number is known here: it is the next one given out.
        progress.op = self.gateway.next + 1;
        if let Operation::TakeIn { chunk, .. } | Operation::Renew { chunk, .. } = &operation
            && stage == Handover::Ahead
            && progress.is_throttled()
        {
            self.sent(now, chunk.len());
        }
        self.request(now, group, (Owner::Reshard(name.into()), write, operation), out);
    }

    /// A request of a stage is answered.
    pub(crate) fn reshard_step(
        &mut self,
        now: Now,
        (name, number): (&str, u64),
        outcome: &Outcome,
        out: &mut Effects<Node>,
    ) {
        let way = self.catalog().get(name).and_then(|keyspace| keyspace.reshard.as_ref());
        let Some((epoch, stage)) = way.map(|way| (way.epoch, way.stage)) else { return };
        let hasty = self.config.planted.is(Mutant::HandOverEarly);
        let is_undone = self.catalog().undoes_split(name);
        let Some(progress) = self.gateway.reshards.get_mut(name) else { return };
        if progress.op != number {
            return; // Of an earlier attempt.
        }
        if let Outcome::Done(replies) = outcome {
            let anew = progress.step == Step::CopyAnew;
            let next = progress.next(replies.first(), stage, hasty);
            if anew && (next.is_none() || progress.epoch != epoch) {
                // The stage was over, or is again.
                self.gateway.reshards.remove(name);
                return self.drive_reshards(now, out);
            }
            let Some(next) = next else {
                return; // Nothing is concluded from it, and the next leader asks again.
            };
            progress.step = if is_undone { Step::Report } else { next };
            progress.answered = now.mono;
        }
        // What was not done is done anew.
        self.reshard_request(now, name, out);
    }
}
