//! One command over several groups, each key by itself: what each group is asked, and how the answers become one.
//!
//! **SCAN** goes through the hashes of all keys in their order, in all partitions at once. Its cursor is a position in
//! that order and says nothing of partitions, so it means the same on every node and whatever is split, joined or moved
//! meanwhile. Each partition answers the keys of its next few positions; what lies behind the nearest end of these is
//! left for the next step ([`scanned`]).
//!
//! **DBSIZE** and **RANDOMKEY** cost nothing, except in a partition that holds copies of another's keys while they
//! change hands: that one is walked through, step by step ([`Node::tally_on`]).

use super::finish::batch;
use super::route::{Route, locate};
use super::{Busy, Owner, Part, What};
use crate::api::ConnId;
use crate::catalog::{Catalog, Stray};
use crate::message::GroupId;
use crate::proposal::Operation;
use crate::state::Node;
use alloc::collections::BTreeMap;
use data::{Run, Spec};
use protocol::Effects;
use stdx::{Mutant, Now, Planted, Prng};
use wire::resp::{Args, Reply};

/// Where a key is in the order in which its keyspace is scanned.
pub(super) type Order = fn(&[u8]) -> u64;

/// How the parts of one command become one reply.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Merge {
    /// DEL, EXISTS, UNLINK, TOUCH, DBSIZE: the sum.
    Sum,
    /// MGET: each value in the place of its key.
    Place,
    /// FLUSHDB, FLUSHALL: OK if all are.
    AllOk,
    /// KEYSPACE LEADER and REWIND: as well; else how many are.
    Led,
    /// KEYS: all that are found.
    Join,
    /// RANDOMKEY: one of those that the groups drew, the likelier the more keys its group has.
    Draw,
    /// SCAN: what all have before the nearest position at which one of them ended.
    Scan,
}

impl Merge {
    /// Whether it can be a part of a transaction, if its groups are one: not where a cursor needs the gateway.
    pub(super) fn is_atomic(self) -> Result<(), Reply> {
        let scans = self == Merge::Scan;
        let text = "CROSSSLOT SCAN within MULTI needs a keyspace of one partition";
        if scans { Err(Reply::err(text)) } else { Ok(()) }
    }

    /// What a group is asked whose keys are at these places of the command.
    pub(crate) fn share(self, args: &Args, keys: &[usize]) -> Operation {
        match self {
            Merge::Draw => batch(&[core::iter::once("DBSIZE").collect(), args.clone()]),
            _ if keys.is_empty() => batch(core::slice::from_ref(args)),
            _ => {
                let keys = keys.iter().map(|at| args.get(*at));
                batch(&[core::iter::once(args.name()).chain(keys).collect()])
            }
        }
    }

    /// Takes out of the answers to SCAN and KEYS what their groups do not serve.
    pub(super) fn sift(self, parts: &mut [Part], stray: &Stray) {
        for Part { group, replies, .. } in parts {
            let found = match (self, replies.first_mut()) {
                (Merge::Join, found) => found,
                (Merge::Scan, Some(Reply::Array(step))) => step.last_mut(),
                _ => None,
            };
            if let Some(Reply::Array(keys)) = found {
                keys.retain(|key| !matches!(key, Reply::Bulk(key) if stray.has(*group, key)));
            }
        }
    }

    /// One reply from those of all parts.
    pub(super) fn reply(
        self,
        (parts, write, order): (&[Part], bool, Order),
        rng: &mut Prng,
        planted: Planted,
    ) -> Reply {
        let replies = parts.iter().flat_map(|part| &part.replies);
        if let Some(error) = replies.clone().find(|reply| reply.is_error()) {
            let done = replies.clone().filter(|reply| !reply.is_error()).count();
            if let (Merge::Led, 1.., Reply::Error(text)) = (self, done, error) {
                return Reply::err(format!(
                    "{text}; done for {done} of {} partitions",
                    parts.len()
                ));
            }
            // Nothing was done there; but elsewhere it was, or may have been.
            let is_open =
                |it: &Reply| matches!(it, Reply::Error(text) if text.starts_with("UNKNOWN"));
            let elsewhere = done > 0
                || replies.clone().any(is_open)
                || denies(error) && !replies.clone().all(denies);
            let partly = write && elsewhere && !is_open(error);
            return if partly { partly_done(error) } else { error.clone() };
        }
        match self {
            Merge::AllOk | Merge::Led => Reply::ok(),
            Merge::Sum => {
                Reply::Int(parts.iter().filter_map(|it| it.replies.first()).map(number).sum())
            }
            Merge::Place => {
                let values = parts.iter().flat_map(|part| {
                    part.keys.iter().copied().zip(part.replies.first().map_or(&[][..], list))
                });
                let mut values: Vec<(usize, &Reply)> = values.collect();
                values.sort_by_key(|(position, _)| *position);
                Reply::Array(values.into_iter().map(|(_, reply)| reply.clone()).collect())
            }
            Merge::Join => Reply::Array(replies.flat_map(list).cloned().collect()),
            Merge::Draw => drawn(parts, rng),
            Merge::Scan => scanned(parts, order, planted),
        }
    }
}

impl Node {
    /// The keys that stray in the keyspace of a group, as far as is known here.
    fn stray_near(&self, group: GroupId) -> Option<Box<Stray>> {
        let (keyspace, _) = self.catalog().served_by(group)?;
        // Over quorums each part leaves them out by itself.
        keyspace
            .stray()
            .filter(|_| !crate::quorum::is_leaderless(keyspace.contract.replication))
            .map(Box::new)
    }

    /// Asks each group for its share of a command.
    pub(super) fn spread(
        &mut self,
        now: Now,
        id: ConnId,
        (spec, args): (&Spec, Args),
        (groups, merge): (Shares, Merge),
        out: &mut Effects<Node>,
    ) {
        let stray = groups.first().and_then(|(group, _)| self.stray_near(*group));
        self.wait(now, id, What::Spread(merge, stray.clone()), vec![args.clone()]);
        let keys = groups.iter().flat_map(|(group, at)| at.iter().map(|at| (*group, *at)));
        self.track(id, keys.map(|(group, at)| (group, &args, args.get(at))));
        let part = |(group, keys): (GroupId, Vec<usize>)| {
            let counts = keys.is_empty() && matches!(merge, Merge::Sum | Merge::Draw);
            let tally = stray.as_ref().filter(|_| counts).and_then(|it| it.tally(group, 0));
            let share = tally.unwrap_or_else(|| merge.share(&args, &keys));
            (group, keys, share)
        };
        let parts = groups.into_iter().map(part).collect();
        self.send_parts(now, id, matches!(spec.run, Run::Write(_)), parts, out);
    }

    /// Sends the keys of stale parts of a write to where they are now, as far as the catalog here can say.
    pub(super) fn spread_anew(&mut self, now: Now, id: ConnId, out: &mut Effects<Node>) {
        let Some(mut busy) = self.conn(id).busy.take() else { return };
        for nth in 0..busy.parts.len() {
            let Some(epoch) = busy.parts[nth].stale else { continue };
            let (args, keys) = (&busy.commands[0], &busy.parts[nth].keys);
            let route = match keys.is_empty() {
                true => Route::Refused(changed()), // A flush has no keys to follow.
                false if self.catalog().epoch < epoch => Route::Soon,
                false => places(self.catalog(), &self.gateway.conns[&id].keyspace, args, keys),
            };
            let may_go =
                |(group, _): &(GroupId, _)| busy.said.is_none() || self.quorums.holds(*group);
            let shares = match route {
                Route::Soon => continue,
                Route::Many(shares, _) if shares.iter().all(may_go) => shares,
                _ => {
                    let part = &mut busy.parts[nth];
                    (part.op, part.stale, part.replies) = (None, None, vec![changed()]);
                    continue;
                }
            };
            // It stays, without replies: requests know their parts by place.
            (busy.parts[nth].op, busy.parts[nth].stale) = (None, None);
            for (group, keys) in shares {
                let share = self.with_index(id, group, busy.share(&keys));
                let owner = Owner::Conn(id, busy.parts.len());
                let op = Some(self.request_soon(now, group, (owner, true, share)));
                busy.parts.push(Part { op, ..Part::unsent(group, keys) });
            }
        }
        let is_answered = busy.is_answered();
        self.conn(id).busy = Some(busy);
        if is_answered {
            self.complete(now, id, out);
        }
    }

    /// The catalog has changed.
    pub(super) fn spread_all_anew(&mut self, now: Now, out: &mut Effects<Node>) {
        let spreads = |id: &&ConnId| {
            self.gateway.conns[id]
                .busy
                .as_ref()
                .is_some_and(|it| matches!(it.what, What::Spread(..)))
        };
        let waiting: Vec<_> = self.gateway.waiting.iter().filter(spreads).copied().collect();
        waiting.into_iter().for_each(|id| self.spread_anew(now, id, out));
    }

    /// A step of a tally is answered: it is added to its part, and the next one is asked for. False if keys have
    /// changed hands since the other parts were asked.
    pub(super) fn tally_on(
        &mut self,
        now: Now,
        (id, nth): (ConnId, usize),
        step: &[Reply],
    ) -> bool {
        let mut busy = self.conn(id).busy.take().expect("it waits for this");
        let part = &mut busy.parts[nth];
        let (more, before) = (number(&step[0]), part.replies.first().map_or(0, number));
        let all = before.saturating_add(more);
        let is_drawn = self.rng.below(all.unsigned_abs().max(1)) < more.unsigned_abs();
        let drawn = if is_drawn { Some(step[1].clone()) } else { part.replies.pop() };
        part.replies = vec![Reply::Int(all), drawn.unwrap_or(Reply::Null)];
        let stray = self.stray_near(part.group);
        let same = matches!(&busy.what, What::Spread(_, then) if *then == stray);
        if let Reply::Bulk(next) = &step[2]
            && let Some(next @ 1..) = cursor(next).filter(|_| same)
            && let Some(tally) = stray.and_then(|it| it.tally(part.group, next))
        {
            part.op =
                Some(self.request_soon(now, part.group, (Owner::Conn(id, nth), false, tally)));
        }
        self.conn(id).busy = Some(busy);
        same
    }
}

impl Busy {
    /// Its command for the keys at these places, with what the client has said before it.
    fn share(&self, keys: &[usize]) -> Operation {
        let command = &self.commands[0];
        let said = self.said.as_deref().unwrap_or(command);
        let head = said.iter().take(said.len() - command.len() + 1);
        batch(&[head.chain(keys.iter().map(|at| command.get(*at))).collect()])
    }
}

/// Where the keys live that are at these places of a command.
fn places(catalog: &Catalog, selected: &str, args: &Args, keys: &[usize]) -> Route {
    let mut places: BTreeMap<GroupId, Vec<usize>> = BTreeMap::new();
    for at in keys {
        match locate(catalog, selected, args.get(*at)).unwrap_or_else(Route::Refused) {
            Route::One(group) => places.entry(group).or_default().push(*at),
            other => return other,
        }
    }
    Route::Many(places.into_iter().collect(), Merge::Sum)
}

/// What a part hears whose keys cannot be followed: nothing was done.
fn changed() -> Reply {
    Reply::err("TRYAGAIN keyspaces or their partitions have changed meanwhile")
}

/// Whether an error says that nothing was done.
fn denies(reply: &Reply) -> bool {
    let Reply::Error(text) = reply else { return false };
    ["TRYAGAIN", "CLUSTERDOWN", "BEHIND"].iter().any(|word| text.starts_with(word))
}

/// Of a write of several keys some were not written, as `error` says, which alone would be taken for all.
pub(crate) fn partly_done(error: &Reply) -> Reply {
    let Reply::Error(text) = error else { return error.clone() };
    Reply::err(format!("UNKNOWN outcome: done for some keys; for others: {text}"))
}

/// One step of SCAN: the nearest position at which a partition has more, and all keys before it. No partition has one
/// there that it has not named.
fn scanned(parts: &[Part], order: Order, planted: Planted) -> Reply {
    let steps = parts.iter().filter_map(|part| part.replies.first().map(list));
    let steps = steps.filter_map(|step| match step {
        [Reply::Bulk(next), Reply::Array(found)] => Some((cursor(next)?, found)),
        _ => None,
    });
    let ends = steps.clone().map(|(next, _)| next).filter(|next| *next > 0);
    let end = if planted.is(Mutant::ScanFarthest) { ends.max() } else { ends.min() };
    let before = |key: &&Reply| match (key, end) {
        (Reply::Bulk(key), Some(end)) => order(key) < end,
        _ => true,
    };
    let found = steps.flat_map(|(_, found)| found).filter(before).cloned().collect();
    Reply::Array(vec![Reply::bulk(end.unwrap_or(0).to_string()), Reply::Array(found)])
}

fn cursor(digits: &[u8]) -> Option<u64> {
    core::str::from_utf8(digits).ok()?.parse().ok()
}

fn number(reply: &Reply) -> i64 {
    if let Reply::Int(number) = reply { *number } else { 0 }
}

fn list(reply: &Reply) -> &[Reply] {
    if let Reply::Array(replies) = reply { replies } else { &[] }
}

/// Each part says how many keys it has, and one of them.
fn drawn(parts: &[Part], rng: &mut Prng) -> Reply {
    let count = |part: &Part| part.replies.first().map_or(0, number).unsigned_abs();
    let all: u64 = parts.iter().map(count).sum();
    let mut at = rng.below(all.max(1));
    let found = parts.iter().find(|part| {
        let here = at < count(part);
        at = at.saturating_sub(count(part));
        here
    });
    found.and_then(|part| part.replies.get(1)).cloned().unwrap_or(Reply::Null)
}

/// Which group is asked what.
pub(super) type Shares = Vec<(GroupId, Vec<usize>)>;
