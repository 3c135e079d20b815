//! Anti-entropy: an owner finds out what another one knows and it does not, by their trees (Dynamo, section 4.7).
//!
//! The asker drives: it descends where sums differ and fetches what is there, one question at a time. Whoever answers
//! remembers nothing. What an owner knows is its keys and its clock together, so the asker takes the clock over as
//! well, but only when it has been through all parts: by then it holds everything that the other did when the clock
//! was sent, or something newer. A key that the other does not have is thereby known to have been deleted there, not
//! to be missing.
//!
//! That holds only while the other forgets nothing (`sweep`).
//!
//! Amid writes the trees always differ, by those on their way, and to look for each would take a round trip or two. So
//! a comparison also ends when the asker's clock has overtaken that one: it knows by then all that the other did.

use crate::message::{self, Part};
use crate::step::Handled;
use crate::table::{Place, place, sum};
use crate::tree::LEAVES;
use crate::{Ignored, Known, Leaderless, Message};
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;
use clock::{Dots, Hybrid};
use protocol::{Effects, Instant, Mutant, NodeId, Now};
use stdx::{Bytes, Duration};

/// So many keys are listed in one question.
const KEYS: usize = 1024;
/// And so many are looked at for one answer, however short: each takes the asker some microseconds.
const ANSWERED: usize = 4 * KEYS;

/// What is still to be compared with one owner.
#[derive(Clone, Debug)]
pub(crate) struct Comparison {
    pub(crate) with: NodeId,
    pub(crate) begun: Instant,
    /// Names the question that is open.
    pub(crate) ticket: u64,
    /// How often the open question was asked without an answer.
    pub(crate) tries: u32,
    /// Its clock, and what it had to say of its own writes, as it was at first.
    pub(crate) said: Option<(Dots, u64, Hybrid)>,
    open: Question,
    rest: Vec<Question>,
    /// How long to wait before the open question is asked: what was fetched came faster than it may.
    pub(crate) pause: Duration,
}

#[derive(Clone, Copy, Debug)]
enum Question {
    /// Which parts of this differ?
    Sums(Part),
    /// What is there between two hashes?
    Keys(u64, u64),
}

impl Comparison {
    /// One that begins.
    pub(crate) fn new(with: NodeId, begun: Instant) -> Comparison {
        let open = Question::Sums(Part::ALL);
        let (rest, pause) = (Vec::new(), Duration::ZERO);
        Comparison { with, begun, ticket: 0, tries: 0, said: None, open, rest, pause }
    }

    /// How many times the usual patience the open question has: keys may be long, and who is asked for them has
    /// answered before.
    pub(crate) fn patience(&self) -> u32 {
        if matches!(self.open, Question::Keys(..)) { 4 << self.tries } else { 1 }
    }
}

/// The digest of a range that is to be told apart from another's.
fn listed<'a>(keys: impl Iterator<Item = (&'a Place, u64)>) -> BTreeMap<u64, u64> {
    let mut list = BTreeMap::new();
    for ((hash, _), sum) in keys {
        let all: &mut u64 = list.entry(*hash).or_default();
        *all = all.wrapping_add(sum);
    }
    list
}

impl Leaderless {
    /// Asks the open question, again if need be.
    pub(crate) fn compare(&mut self, out: &mut Effects<Leaderless>) {
        assert!(self.config.owns(), "only owners compare themselves");
        let ticket = self.ticket();
        let Some(comparison) = &mut self.sweep.comparison else { return };
        assert_ne!(comparison.with, self.config.id, "it compares itself with itself");
        if comparison.tries == 0 {
            comparison.ticket = ticket; // Else a long answer may be on its way, and is as good.
        }
        let ticket = comparison.ticket;
        assert!(ticket > 0, "it repeats a question that it never asked");
        let question = match &mut comparison.open {
            Question::Sums(part) => {
                let (sum, stamp) = (self.table.tree.sum(*part), self.stamp);
                Message::Compare { ticket, part: *part, sum, stamp, under: self.config.under() }
            }
            Question::Keys(first, last) => {
                let keys = self.table.between(*first, *last).map(|(p, held)| (p, sum(&held.known)));
                let mut have = listed(keys.take(KEYS + 1));
                if have.len() > KEYS {
                    // The rest is asked for afterwards.
                    let (next, _) = have.pop_last().expect("more than one");
                    comparison.rest.push(Question::Keys(next, *last));
                    *last = next - 1;
                }
                Message::Fetch {
                    ticket,
                    first: *first,
                    last: *last,
                    have: have.into_iter().collect(),
                }
            }
        };
        // Early: a question promises nothing.
        out.send_early(comparison.with, question);
    }

    /// Another owner asks whether a part is the same here.
    pub(crate) fn on_compare(
        &self,
        from: NodeId,
        (ticket, part, sum): (u64, Part, u64),
        out: &mut Effects<Leaderless>,
    ) -> Handled {
        let keeps = self.config.owns() || self.is_retired();
        if !keeps || part.range().is_none() || part.depth >= LEAVES {
            return Err(Ignored::Malformed);
        }
        let tree = &self.table.tree;
        let sums = (tree.sum(part) != sum).then(|| tree.within(part).collect());
        let (clock, (settled, horizon)) = (self.table.clock.all().clone(), self.outlook());
        let incarnation = self.named_incarnation();
        out.send(from, Message::Compared { ticket, clock, settled, horizon, sums, incarnation });
        Ok(())
    }

    /// The answer: what differs is looked into.
    pub(crate) fn on_compared(
        &mut self,
        now: Now,
        (from, incarnation): (NodeId, Option<u64>),
        ticket: u64,
        said: (Dots, u64, Hybrid),
        sums: Option<Vec<(u64, u64)>>,
        out: &mut Effects<Leaderless>,
    ) -> Handled {
        let Some(comparison) = self.asked(now, (from, incarnation), ticket, out)? else {
            return Ok(());
        };
        let Question::Sums(part) = comparison.open else { return Err(Ignored::Malformed) };
        comparison.said.get_or_insert(said);
        let Some(theirs) = sums else {
            let over = self.has_overtaken(now) || self.next_question(out);
            self.compared(now, over, out);
            return Ok(());
        };
        let theirs: BTreeMap<u64, u64> = theirs.into_iter().filter(|(b, _)| *b < 256).collect();
        let ours: BTreeMap<u64, u64> = self.table.tree.within(part).collect();
        let all: BTreeSet<u64> = theirs.keys().chain(ours.keys()).copied().collect();
        let mut questions = Vec::new();
        for byte in all.into_iter().filter(|byte| theirs.get(byte) != ours.get(byte)) {
            let child = part.child(byte);
            let one_has_none = !theirs.contains_key(&byte) || !ours.contains_key(&byte);
            // Where one side has nothing at all, there is nothing to narrow down.
            questions.push(if child.depth == LEAVES || one_has_none {
                let (first, last) = child.range().expect("a part within a part");
                Question::Keys(first, last)
            } else {
                Question::Sums(child)
            });
        }
        let comparison = self.sweep.comparison.as_mut().expect("just seen");
        self.rng.shuffle(&mut questions);
        comparison.rest.extend(questions);
        let over = self.next_question(out);
        self.compared(now, over, out);
        Ok(())
    }

    /// Another owner asks what is known here of some keys.
    pub(crate) fn on_fetch(
        &self,
        from: NodeId,
        ticket: u64,
        (first, mut last): (u64, u64),
        have: Vec<(u64, u64)>,
        out: &mut Effects<Leaderless>,
    ) -> Handled {
        if !self.config.owns() && !self.is_retired() || first > last {
            return Err(Ignored::Malformed);
        }
        if let Some(((hash, _), _)) = self.table.between(first, last).nth(ANSWERED - 1) {
            last = *hash;
        }
        let have: BTreeMap<u64, u64> = have.into_iter().collect();
        let here = listed(self.table.between(first, last).map(|(p, held)| (p, sum(&held.known))));
        let (mut keys, mut bytes): (Vec<(Bytes, Known)>, usize) = (Vec::new(), 0);
        for ((hash, key), held) in self.table.between(first, last) {
            if have.get(hash) == here.get(hash) {
                continue;
            }
            if bytes >= self.config.chunk_bytes
                && keys.last().is_some_and(|(k, _)| place(k).0 < *hash)
            {
                last = hash - 1;
                break;
            }
            bytes += message::bytes(key, &held.known);
            keys.push((key.clone(), held.known.clone()));
        }
        assert!(first <= last, "an answer that ends before it begins");
        let gone = have.range(first..=last).map(|(hash, _)| *hash);
        let gone = gone.filter(|hash| !here.contains_key(hash)).collect();
        let clock = &self.table.clock;
        let clock = clock.brief(self.config.spare_ranges).unwrap_or(clock.all()).clone();
        let incarnation = self.named_incarnation();
        out.send(from, Message::Fetched { ticket, last, clock, keys, gone, incarnation });
        Ok(())
    }

    /// The answer: it is taken over, and the next question asked.
    pub(crate) fn on_fetched(
        &mut self,
        now: Now,
        (from, incarnation): (NodeId, Option<u64>),
        (ticket, upto, clock): (u64, u64, Dots),
        (keys, gone): (Vec<(Bytes, Known)>, Vec<u64>),
        out: &mut Effects<Leaderless>,
    ) -> Handled {
        let Some(comparison) = self.asked(now, (from, incarnation), ticket, out)? else {
            return Ok(());
        };
        let Question::Keys(first, last) = comparison.open else { return Err(Ignored::Malformed) };
        if !(first..=last).contains(&upto) {
            return Err(Ignored::Malformed);
        }
        if upto < last {
            comparison.rest.push(Question::Keys(upto + 1, last));
        }
        let bytes = keys.iter().map(|(key, known)| message::bytes(key, known)).sum();
        let pause = self.config.takes(bytes);
        self.sweep.comparison.as_mut().expect("just seen").pause = pause;
        let mut ahead = clock.clone();
        ahead.shed(self.table.clock.all());
        for (key, known) in keys {
            self.hear_of(now, &known);
            self.take_over(now, (&place(&key), known), (&clock, &ahead), out);
        }
        for hash in gone {
            let places: Vec<Place> =
                self.table.between(hash, hash).map(|(p, _)| p.clone()).collect();
            for place in places {
                self.take_over(now, (&place, Known::default()), (&clock, &ahead), out);
            }
        }
        let over = self.has_overtaken(now) || self.next_question(out);
        self.compared(now, over, out);
        Ok(())
    }

    /// Keeps what another knows of a key beside its `clock`. That may be long, and of it only two parts say anything
    /// here: what is `ahead` of this clock, and the dots that stand here.
    fn take_over(
        &mut self,
        now: Now,
        (place, mut known): (&Place, Known),
        (clock, ahead): (&Dots, &Dots),
        out: &mut Effects<Leaderless>,
    ) {
        assert!(self.sweep.comparison.is_some(), "it takes over what it has not asked for");
        let standing = self.table.held(place).into_iter().flat_map(|it| it.known.standing.keys());
        standing.filter(|dot| clock.contains(**dot)).for_each(|dot| known.seen.insert(*dot));
        known.seen.merge(ahead);
        self.keep(now, place, &known, out);
    }

    /// The comparison whose open question is answered; none if that ends it, since the other is another by now.
    fn asked(
        &mut self,
        now: Now,
        (from, incarnation): (NodeId, Option<u64>),
        ticket: u64,
        out: &mut Effects<Leaderless>,
    ) -> Result<Option<&mut Comparison>, Ignored> {
        let comparison = self.sweep.comparison.as_mut().ok_or(Ignored::NotAsked)?;
        if comparison.with != from || comparison.ticket != ticket {
            return Err(Ignored::NotAsked);
        }
        comparison.tries = 0;
        let is_another = *self.sweep.heard.entry(from).or_insert(incarnation) != incarnation;
        if is_another && !self.config.planted.is(Mutant::SweepAcrossForgetting) {
            self.give_up_comparison(now, out);
            return Ok(None);
        }
        Ok(self.sweep.comparison.as_mut())
    }

    /// Whether all has arrived that the other had at first, and more. Trees show what clocks cannot, such as keys that
    /// only one has forgotten: so they are gone through if that is quick, or nothing is written; else at least one
    /// path to its end, another each time.
    fn has_overtaken(&self, now: Now) -> bool {
        let comparison = self.sweep.comparison.as_ref().expect("it was just answered");
        let (theirs, ..) = comparison.said.as_ref().expect("every comparison begins with sums");
        now.mono.since(comparison.begun) > self.config.patience
            && (self.table.clock.all().covers(theirs)
                || self.config.planted.is(Mutant::CompareHalfway))
            && !theirs.covers(self.table.clock.all())
    }

    /// Goes on, or takes over the other's clock; true if that was all.
    fn next_question(&mut self, out: &mut Effects<Leaderless>) -> bool {
        let comparison = self.sweep.comparison.as_mut().expect("it was just answered");
        let early = self.config.planted.is(Mutant::AdoptClockEarly);
        let next = comparison.rest.pop();
        if next.is_none() || early {
            let (clock, ..) = comparison.said.as_ref().expect("every comparison begins with sums");
            self.table.clock.caught_up(clock);
            if !self.table.clock.all().covers(clock) {
                self.table.clock.merge(clock);
                self.write_clock(out);
            }
        }
        let Some(next) = next else { return true };
        let comparison = self.sweep.comparison.as_mut().expect("just seen");
        (comparison.open, comparison.ticket) = (next, 0); // What was asked twice may be answered twice.
        assert!(comparison.pause.is_zero() || self.config.fetch_rate > 0, "it waits for nothing");
        if comparison.pause.is_zero() {
            self.compare(out);
        }
        false
    }
}
