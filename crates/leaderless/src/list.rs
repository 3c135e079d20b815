//! Which keys there are: one step through all of them, in the order of their hashes (SCAN).
//!
//! As many owners as answer a read list what they have, each up to where its list ends. Up to the nearest of these
//! ends all is known that a read of each key by the same owners would find: so a key that was acknowledged before the
//! step, and stays, is in it wherever reads and writes overlap. Whoever stands in for owners is not asked: it has no
//! list.

use crate::operation::{Operation, Task};
use crate::step::Handled;
use crate::table::{Place, place};
use crate::{Ignored, Known, Leaderless, Message, Output};
use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use clock::Dots;
use protocol::{Effects, Mutant, NodeId, Now};
use stdx::Bytes;

/// No list has more keys, but for those of one hash.
const MOST: u64 = 4096;

/// What one owner has.
#[derive(Clone, Debug)]
pub(crate) struct Listed {
    /// Up to this hash it is complete.
    last: u64,
    clock: Dots,
    keys: Vec<(Bytes, Known)>,
}

/// Where a key is in the order in which they are listed.
pub fn hash(key: &[u8]) -> u64 {
    stdx::Digest::of(key)
}

/// What is known of a key but for its values.
pub fn outline(known: &Known) -> Known {
    let mut known = known.clone();
    let values = known.standing.values_mut().filter_map(|version| version.value.as_mut());
    values.for_each(|value| *value = Bytes::from([0u8; 0].as_slice()));
    known
}

impl Leaderless {
    /// The host wants to know the next `most` keys or so, from a hash on.
    pub(crate) fn on_list(
        &mut self,
        now: Now,
        context: u64,
        (first, most): (u64, u64),
        (answers, floor): (usize, Dots),
        out: &mut Effects<Leaderless>,
    ) -> Handled {
        let owners = self.config.owners.len();
        // A list does not say how old it is: under a bound, so many answer that they miss nothing.
        let missed = self.config.staleness.map_or(0, |_| self.config.may_miss());
        let need = answers.max(missed + 1).min(owners);
        let ticket = self.ticket();
        let task = Task::List { need, most, floor, heard: BTreeMap::new() };
        let place = (first, Bytes::from([0u8; 0].as_slice()));
        self.begin(now, ticket, Operation { context, place, asked: Default::default(), task });
        self.list_more(now, ticket, out);
        Ok(())
    }

    /// Asks as many owners as are missing; once some have not answered, all that are left; all, if they are behind.
    pub(crate) fn list_more(&mut self, now: Now, ticket: u64, out: &mut Effects<Leaderless>) {
        let order = self.preference(now);
        let operation = self.operations.get_mut(&ticket).expect("it is under way");
        let Task::List { need, most, heard, .. } = &operation.task else { return };
        assert!(heard.len() <= operation.asked.len(), "more have answered than were asked");
        let is_behind = self.config.weigh(heard.keys().copied()) >= *need;
        let owners = order.into_iter().filter(|id| self.config.votes(*id));
        let left: Vec<NodeId> = owners.filter(|id| is_behind || !heard.contains_key(id)).collect();
        let wanted =
            if operation.asked.is_empty() { self.config.surely(*need) } else { left.len() };
        let (first, most) = (operation.place.0, *most);
        let chosen: Vec<NodeId> = left.into_iter().take(wanted).collect();
        chosen.iter().for_each(|id| _ = operation.asked.insert(*id));
        for id in chosen {
            if id == self.config.id {
                // To oneself: what was not durable when it was read is when this arrives.
                out.send(id, self.listed(ticket, first, most));
            } else {
                // Early: a question promises nothing.
                out.send_early(
                    id,
                    Message::List { ticket, first, most, under: self.config.under() },
                );
            }
        }
    }

    fn listed(&self, ticket: u64, first: u64, most: u64) -> Message {
        let (most, mut last) = (most.clamp(1, MOST), u64::MAX);
        let (mut keys, mut bytes): (Vec<(Bytes, Known)>, usize) = (Vec::new(), 0);
        for ((hash, key), held) in self.table.between(first, u64::MAX) {
            let full = keys.len() as u64 >= most || bytes >= self.config.chunk_bytes;
            if full && keys.last().is_some_and(|(before, _)| self::hash(before) < *hash) {
                last = hash - 1;
                break;
            }
            bytes += key.len() + crate::message::RANGE * crate::log::before(&held.known);
            keys.push((key.clone(), outline(&held.known)));
        }
        assert!(first <= last, "a list that ends before it begins");
        Message::Listed { ticket, last, clock: self.table.clock.all().clone(), keys }
    }

    /// Another replica wants to know.
    pub(crate) fn on_asked_list(
        &self,
        from: NodeId,
        (ticket, first, most): (u64, u64, u64),
        out: &mut Effects<Leaderless>,
    ) -> Handled {
        if !self.is_read() {
            return Err(Ignored::NotAnOwner);
        }
        out.send(from, self.listed(ticket, first, most));
        Ok(())
    }

    /// An owner has said what it has.
    pub(crate) fn on_listed(
        &mut self,
        now: Now,
        from: NodeId,
        ticket: u64,
        (last, clock, keys): (u64, Dots, Vec<(Bytes, Known)>),
        out: &mut Effects<Leaderless>,
    ) -> Handled {
        let operation = self.operations.get_mut(&ticket).ok_or(Ignored::NotAsked)?;
        let first = operation.place.0;
        let Task::List { need, floor, heard, .. } = &mut operation.task else {
            return Err(Ignored::Malformed);
        };
        if !operation.asked.contains(from) || last < first {
            return Err(Ignored::NotAsked);
        }
        heard.insert(from, Listed { last, clock, keys });
        if self.config.weigh(heard.keys().copied()) < *need {
            return Ok(());
        }
        let mut seen = Dots::default();
        heard.values().for_each(|listed| seen.merge(&listed.clock));
        if !seen.covers(floor) {
            return self.ask_others(now, ticket, out);
        }
        let Operation { context, task, .. } = self.end(ticket);
        let Task::List { heard, need, .. } = task else { unreachable!("just seen") };
        assert!(heard.len() >= need, "too few have answered");
        let ends = heard.values().map(|listed| listed.last);
        let farthest = self.config.planted.is(Mutant::ListFarthest);
        let last = if farthest { ends.max() } else { ends.min() }.expect("somebody has answered");
        let mut after = Dots::default();
        for (_, known) in heard.values().flat_map(|listed| &listed.keys) {
            known.standing.values().for_each(|version| after.merge(&version.after));
        }
        let keys = self.alive(now, heard.into_values().collect(), (first, last));
        assert!(first <= last, "a step that goes back");
        // Early: all of it is durable where it comes from.
        out.output_early(Output::Listed { context, next: last.checked_add(1), keys, seen, after });
        Ok(())
    }

    /// The keys that have a value, by what all these owners know together.
    fn alive(&self, now: Now, lists: Vec<Listed>, (first, last): (u64, u64)) -> Vec<Bytes> {
        let mut all: BTreeMap<Place, Known> = BTreeMap::new();
        let named: Vec<Place> =
            lists.iter().flat_map(|it| it.keys.iter().map(|(key, _)| place(key))).collect();
        let lists = lists.into_iter().map(|Listed { clock, keys, .. }| {
            let keys: BTreeMap<Bytes, Known> = keys.into_iter().collect();
            (clock, keys)
        });
        let lists: Vec<(Dots, BTreeMap<Bytes, Known>)> = lists.collect();
        for at in named.into_iter().filter(|(hash, _)| (first..=last).contains(hash)) {
            all.entry(at).or_insert_with_key(|(_, key)| {
                let mut together = Known::default();
                let named = lists.iter().filter_map(|(_, keys)| keys.get(key));
                let dots = named.flat_map(|known| known.standing.keys().copied());
                for (clock, keys) in &lists {
                    // An owner knows of a key what its clock says, too. That may be long, and only these dots matter.
                    let mut known = keys.get(key).cloned().unwrap_or_default();
                    dots.clone()
                        .filter(|dot| clock.contains(*dot))
                        .for_each(|dot| known.seen.insert(dot));
                    together.merge(&known);
                }
                together
            });
        }
        let shows = |known: &Known| {
            let versions = known.standing.values();
            match self.config.latest_wins {
                true => {
                    versions.max_by_key(|it| it.stamp).is_some_and(|it| it.at(now.wall).is_some())
                }
                false => versions.into_iter().any(|it| it.at(now.wall).is_some()),
            }
        };
        all.into_iter().filter(|(_, known)| shows(known)).map(|((_, key), _)| key).collect()
    }
}
