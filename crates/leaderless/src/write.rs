//! Writes: a new dot, what it replaces, and a quorum that has it durably.
//!
//! Any replica coordinates. The dot is its own, so a write may be sent as often as need be and is still one write. The
//! messages leave before this replica's own disk has the write: a dot that is forgotten in a crash is not given again,
//! since the log says beforehand which may be (`counter`), and an acknowledgement counts only from a disk.
//! Only a write that carries a sibling of another node waits, until that sibling is durable here (`fence`).

use crate::operation::{Operation, Task, Then};
use crate::step::Handled;
use crate::table::{Place, place};
use crate::{Failure, Ignored, Known, Leaderless, Message, Output, Version};
use alloc::vec::Vec;
use clock::{Dot, Dots, Hybrid};
use protocol::{Effects, Mutant, NodeId, NodeSet, Now};
use stdx::{Bytes, WallClock};

/// So many bytes of versions stand beside a new one at most.
const BESIDE: usize = 32 << 20;
/// Each counts as so many more than its value: empty ones are bounded, too.
const EACH: usize = 32 << 10;

/// What a client wants written.
#[derive(Clone, Debug)]
pub(crate) struct Wish {
    pub(crate) value: Option<Bytes>,
    pub(crate) expires: Option<WallClock>,
    pub(crate) saw: Option<Vec<Dot>>,
    pub(crate) after: Dots,
    pub(crate) beats: Dots,
    pub(crate) acks: usize,
}

impl Wish {
    /// What must have been seen by whoever says what there is to replace. A write that replaces what nobody here has
    /// met would forget what that had replaced before; and one that comes after another would stand beside it.
    pub(crate) fn floor(&self) -> Dots {
        let mut floor: Dots = self.saw.iter().flatten().copied().collect();
        floor.merge(&self.after);
        floor.merge(&self.beats);
        floor
    }
}

impl Leaderless {
    /// The host wants to write. An owner knows what there is to replace, unless its client knows more; else others are
    /// asked first.
    ///
    /// A value that misses another stands beside it, and a reader is told. A deletion that does is void and nobody is:
    /// so it first asks as many as it has to reach anyway, which meet every write wherever two writes meet.
    pub(crate) fn on_write(
        &mut self,
        now: Now,
        context: u64,
        (key, wish): (&Bytes, Wish),
        out: &mut Effects<Leaderless>,
    ) -> Handled {
        let place = place(key);
        let floor = wish.floor();
        let known = self.table.whole(&place, self.config.spare_ranges, &floor);
        let may_be_void = wish.value.is_none() && wish.saw.is_none() && !self.config.latest_wins;
        let asks = may_be_void && !self.config.planted.is(Mutant::DeleteUnasked);
        let need = if asks { wish.acks.clamp(1, self.config.owners.len()) } else { 1 };
        let is_enough = self.is_owner() && self.config.weigh([self.config.id]) >= need;
        if is_enough && known.seen.covers(&floor) {
            self.write(now, (context, place), wish, &known, out);
        } else {
            self.gather(now, (context, place, need), Then::Write(wish), out);
        }
        Ok(())
    }

    /// Writes, given what is known of the key.
    pub(crate) fn write(
        &mut self,
        now: Now,
        (context, place): (u64, Place),
        wish: Wish,
        known: &Known,
        out: &mut Effects<Leaderless>,
    ) {
        let Known { standing, seen } = known;
        let mut past = seen.clone();
        let ignore = self.config.planted.is(Mutant::IgnoreContext);
        if let Some(saw) = wish.saw.as_ref().filter(|_| !ignore) {
            // What stands and was not seen goes on standing. What was replaced stays so.
            let unseen = standing.keys().filter(|dot| !saw.contains(dot));
            past.subtract(&unseen.copied().collect());
            past.merge(&saw.iter().copied().collect());
        }
        let alive = |version: &&Version| version.at(now.wall).is_some();
        let gone = standing.iter().filter(|(dot, _)| past.contains(**dot)).map(|(_, it)| it);
        let stay = standing.iter().filter(|(dot, _)| !past.contains(**dot)).map(|(_, it)| it);
        let (replaced, beside) = (gone.filter(alive).count(), stay.clone().filter(alive).count());
        // All that stands travels together, deletions and what has expired as well.
        let bytes: usize =
            stay.clone().map(|it| EACH + it.value.as_ref().map_or(0, |it| it.len())).sum();
        if beside >= self.config.max_siblings || bytes >= BESIDE {
            // Early: nothing was done.
            let failure = Failure::Siblings(if bytes >= BESIDE { stay.count() } else { beside });
            return out.output_early(Output::Failed { context, failure });
        }
        // Only now: a dot that names no write is a gap in every clock.
        let Some(dot) = self.next_dot() else {
            return self.wait_for_dot(now, (context, place, wish, known.clone()), out);
        };
        self.reserve_in_time(out);
        let stamp = self.stamp.tick(now.wall);
        let forgets = self.config.planted.is(Mutant::ForgetBefore);
        let after = if forgets { Dots::default() } else { wish.after };
        let version = Version { value: wish.value, expires: wish.expires, stamp, after };
        let mut write = Known::write(dot, version, &past);
        // With its siblings: it says what they have replaced, and one of them may be on no disk yet.
        for (dot, version) in standing.iter().filter(|(it, _)| !past.contains(**it) && **it != dot)
        {
            write.standing.insert(*dot, version.clone());
            write.seen.insert(*dot);
        }
        assert!(write.seen.covers(seen), "a write tells less than its coordinator knows");
        let need = wish.acks.clamp(1, self.config.owners.len());
        assert!(dot.node == self.config.id, "another's dot");
        assert!(write.seen.contains(dot), "a write that has not seen itself");
        let missing = self.config.keepers().iter().map(|id| (id, None)).collect();
        // Another's write must not outlast a crash here in a message only: no fence would stop it.
        let carries = self.fences && write.standing.keys().any(|it| it.node != dot.node);
        let rests_on = if carries { self.records_end(&place) } else { Default::default() };
        let task = Task::Spread {
            need,
            write,
            dot,
            rests_on,
            replaced,
            acks: NodeSet::new(),
            missing,
            begun: now.mono,
            had: Vec::new(),
            answered: None,
        };
        let ticket = self.ticket();
        self.begin(now, ticket, Operation { context, place, asked: NodeSet::new(), task });
        self.spread(now, ticket, out);
    }

    /// Later writes here have later stamps than this one. One from too far in the future moves nothing: whoever gave it
    /// has a wrong clock.
    pub(crate) fn hear(&mut self, now: Now, stamp: Hybrid) {
        let _ = self.stamp.hear(now.wall, stamp, self.config.max_ahead);
    }

    /// As [`Leaderless::hear`], for all that stands.
    pub(crate) fn hear_of(&mut self, now: Now, known: &Known) {
        known.standing.values().for_each(|version| self.hear(now, version.stamp));
    }

    /// Up to which dot all writes that began here have been acknowledged or given up; and a stamp than which nothing
    /// written here from now on, or still on its way, has an earlier one.
    pub(crate) fn outlook(&self) -> (u64, Hybrid) {
        let next = Hybrid { count: self.stamp.count + 1, node: NodeId(0), ..self.stamp };
        let (mut settled, mut horizon) = (self.counter.given, next);
        for (_, operation) in self.operations.iter() {
            let Task::Spread { write, dot, .. } = &operation.task else { continue };
            settled = settled.min(dot.count - 1);
            horizon = horizon.min(write.standing[dot].stamp);
        }
        assert!(settled <= self.counter.given && horizon <= next, "a look into the future");
        (settled, horizon)
    }

    /// Sends a write to the owners that lack it, and to whoever stands in for those that are silent.
    pub(crate) fn spread(&mut self, now: Now, ticket: u64, out: &mut Effects<Leaderless>) {
        let mut order = if self.silent.is_empty() { Vec::new() } else { self.preference(now) };
        order.retain(|id| !self.config.votes(*id) && !self.silent.contains(id));
        let operation = self.operations.get_mut(&ticket).expect("it is under way");
        let Task::Spread { write, missing, acks, rests_on, .. } = &mut operation.task else {
            return;
        };
        assert!(*rests_on <= out.reached(), "a write waits for a record that there is not");
        let waits = *rests_on > out.durable();
        if waits && !operation.asked.is_empty() {
            return; // The first copies have not left yet.
        }
        order.retain(|id| !acks.contains(*id) && !missing.values().any(|by| *by == Some(*id)));
        let mut free = order.into_iter();
        let mut sends: Vec<(NodeId, Option<NodeId>)> = Vec::new();
        for (owner, instead) in missing.iter_mut() {
            sends.push((*owner, None));
            if self.silent.contains(owner) && self.config.owners.contains(*owner) {
                // Whoever was asked and is silent as well is replaced.
                let lost = instead.is_none_or(|by| self.silent.contains(&by));
                *instead = if lost { free.next() } else { *instead };
                sends.extend(instead.map(|by| (by, Some(*owner))));
            }
        }
        sends.iter().for_each(|(to, _)| _ = operation.asked.insert(*to));
        let (place, write) = (operation.place.clone(), write.clone());
        for (to, owed) in sends {
            if to == self.config.id {
                self.take(now, to, (ticket, &place, &write, owed), out);
            } else {
                let (key, known, under) = (place.1.clone(), write.clone(), self.config.under());
                let store = Message::Store { ticket, key, known, owed, is_new: self.fences, under };
                if waits {
                    out.send(to, store);
                } else {
                    out.send_early(to, store); // Early: the head of this file says why.
                }
            }
        }
    }

    /// Some owners have not answered for a while.
    pub(crate) fn spread_again(&mut self, now: Now, ticket: u64, out: &mut Effects<Leaderless>) {
        let task = &self.operations.get(&ticket).expect("it is under way").task;
        if let Task::Spread { answered: Some(_), missing, acks, .. } = task {
            // Its client has its answer. Who can stand in is asked once; anti-entropy will tell the rest.
            let asked = missing.values().any(Option::is_some);
            let free = |id| !self.silent.contains(&id) && !acks.contains(id);
            if asked || !self.config.sloppy || !self.config.others.iter().any(free) {
                self.end(ticket);
                return;
            }
        }
        self.spread(now, ticket, out);
    }

    /// Somebody wants something stored here.
    pub(crate) fn on_store(
        &mut self,
        now: Now,
        from: NodeId,
        (ticket, key, known, owed): (u64, &Bytes, &Known, Option<NodeId>),
        out: &mut Effects<Leaderless>,
    ) -> Handled {
        self.hear_of(now, known);
        if !self.config.owns() && !owed.is_some_and(|owner| self.config.keeps(owner)) {
            return Err(Ignored::NotAnOwner);
        }
        self.take(now, from, (ticket, &place(key), known, owed), out);
        Ok(())
    }

    /// Stores, and says so once it is durable.
    pub(crate) fn take(
        &mut self,
        now: Now,
        from: NodeId,
        (ticket, place, known, owed): (u64, &Place, &Known, Option<NodeId>),
        out: &mut Effects<Leaderless>,
    ) {
        match owed {
            None if ticket == 0 && self.is_orphan(place, known) => return,
            // It may be gone without another word, also if an old catalog has it for a learner.
            Some(_) if self.config.leaves && !self.config.owners.contains(self.config.id) => return,
            Some(owner) if !self.config.owns() => {
                if !self.keep_hint(now, place, (known, owner), out) {
                    return; // No room: another may have some.
                }
            }
            _ => self.keep(now, place, known, out),
        }
        if ticket == 0 {
            return;
        }
        if self.config.planted.is(Mutant::StoredBeforeSync) {
            out.send_early(from, Message::Stored { ticket });
        } else {
            out.send(from, Message::Stored { ticket });
        }
    }

    /// A replica has something durably.
    pub(crate) fn on_stored(
        &mut self,
        now: Now,
        from: NodeId,
        ticket: u64,
        out: &mut Effects<Leaderless>,
    ) -> Handled {
        let Some(operation) = self.operations.get_mut(&ticket) else {
            return self.on_handed_over(now, ticket, out);
        };
        if matches!(operation.task, Task::Repair { .. }) {
            return self.on_repaired(from, ticket, out);
        }
        let Task::Spread { acks, missing, begun, had, .. } = &mut operation.task else {
            return Err(Ignored::Malformed);
        };
        if !operation.asked.contains(from) || !acks.insert(from) {
            return Err(Ignored::NotAsked);
        }
        missing.retain(|owner, instead| *owner != from && *instead != Some(from));
        assert!(acks.len() <= operation.asked.len(), "more have it than were asked");
        if self.config.owners.contains(from) {
            had.push(*begun + now.mono.since(*begun) / 2);
        }
        assert!(had.len() <= acks.len(), "owners had it that never said so");
        self.count_acks(now, ticket, out);
        Ok(())
    }

    /// A write is answered when enough have it, and ends when all do.
    pub(crate) fn count_acks(&mut self, now: Now, ticket: u64, out: &mut Effects<Leaderless>) {
        let operation = self.operations.get_mut(&ticket).expect("it is under way");
        let context = operation.context;
        let Task::Spread { need, write, dot, replaced, acks, missing, answered, .. } =
            &mut operation.task
        else {
            return;
        };
        let counted = self.config.tally(acks);
        assert!(counted <= acks.len(), "more count than have it");
        if counted >= *need && answered.is_none() {
            *answered = Some(now.mono);
            // Early: so many disks have it, this one among them only if it said so itself.
            let (dot, replaced, seen) = (*dot, *replaced, write.seen.clone());
            let holds = |id: &NodeId| self.config.counts(*id) || self.config.keeps(*id);
            let holders: NodeSet = acks.iter().filter(holds).collect();
            assert!(holders.len() >= *need, "it names fewer than it has promised");
            out.output_early(Output::Written { context, dot, replaced, seen, holders });
        }
        if missing.is_empty() && answered.is_some() {
            self.end(ticket);
        }
    }
}
