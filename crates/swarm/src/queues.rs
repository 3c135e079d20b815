//! [`Workload::Queues`](crate::Workload::Queues): producers push, and workers wait in `BLPOP`.
//!
//! Elements are unique, so no order is searched for. A history of a queue is wrong if an element is made up, is taken
//! twice, overtakes an older one, or lies there while a worker finds nothing (Henzinger, Sezgin and Vafeiadis,
//! *Aspect-Oriented Linearizability Proofs*, CONCUR 2013). The last two say by when an element must be gone; if nobody
//! was seen to take it, a pop of unknown outcome must answer for it.
//!
//! Not noticed: a queue that is never empty during a pop but holds no one element throughout; pushes that overlap and
//! are seen in two orders; a worker that is not woken, unless the element is still there at its timeout.

use crate::judge::Seen;
use crate::model::{Answer, Command, elements};
use crate::workload::{Source, args};
use check::{Key, Outcome};
use std::collections::BTreeMap;
use stdx::Duration;
use wire::resp::Args;

/// What is wrong, and with which operations.
type Wrong = (String, Vec<usize>);

impl Source {
    /// Every third client is a producer: workers mostly find nothing.
    pub(crate) fn of_queue(&mut self, name: &[u8]) -> Args {
        match (self.client % 3, self.prng.below(8)) {
            (0, 0..=3) => args(&[b"RPUSH", name, self.element().as_bytes()]),
            (0, 4..=6) => args(&[b"LRANGE", name, b"0", b"-1"]),
            (0, _) | (_, 0) => args(&[b"LPOP", name]),
            _ => {
                let seconds =
                    self.prng.pick(&["0", "0.005", "0.02", "0.02", "0.1", "0.1", "0.5", "2"]);
                args(&[b"BLPOP", name, seconds.as_bytes()])
            }
        }
    }
}

/// An operation by its number, and between which times it took effect, if it did.
#[derive(Clone, Copy, Debug)]
struct Span {
    number: usize,
    from: u64,
    to: u64,
}

/// What was done to one list.
#[derive(Debug, Default)]
struct Queue<'a> {
    pushes: BTreeMap<&'a [u8], Span>,
    pops: Vec<(&'a [u8], Span)>,
    /// All that it held at some moment; a pop that finds nothing has seen that too.
    sights: Vec<(Vec<&'a [u8]>, Span)>,
    /// When the pops of unknown outcome began, in order.
    unknown: Vec<u64>,
}

impl Seen {
    /// Judges each list. Clocks, by which timeouts pass, differ by up to `error`.
    pub(crate) fn queues(&self, error: Duration) -> Result<(), Wrong> {
        let timeouts: BTreeMap<usize, u64> = self.expiries.iter().copied().collect();
        let mut queues: BTreeMap<&Key, Queue<'_>> = BTreeMap::new();
        for (number, it) in self.history.operations.iter().enumerate() {
            let queue = queues.entry(&it.op[0].key).or_default();
            let mut span = Span { number, from: it.invoked, to: it.returned.unwrap_or(u64::MAX) };
            let answer = match &it.outcome {
                Outcome::Failed => continue,
                Outcome::Unknown => None,
                Outcome::Ok(answers) => answers.first(),
            };
            match (&it.op[0].command, answer) {
                (Command::Push(element), _) => _ = queue.pushes.insert(element, span),
                (Command::Shift, None) => queue.unknown.push(span.from),
                (Command::Shift, Some(Answer::Value(Some(element)))) => {
                    queue.pops.push((element, span));
                }
                (_, Some(Answer::Value(list))) => {
                    let waited =
                        timeouts.get(&number).map_or(0, |millis| least_wait(*millis, error));
                    span.from = span.from.saturating_add(waited);
                    if span.from > span.to {
                        return Err((format!("operation {number} times out early"), vec![number]));
                    }
                    queue.sights.push((list.iter().flat_map(|it| elements(it)).collect(), span));
                }
                _ => {}
            }
        }
        queues.values_mut().for_each(Queue::date_pushes);
        queues.values().try_for_each(|queue| queue.check_gone(&queue.takers()?))
    }
}

/// Nanoseconds until a timeout of so many `millis` can have passed, on clocks that also run fast by a tenth or two.
fn least_wait(millis: u64, error: Duration) -> u64 {
    let span = (Duration::from_millis(millis) * 4 / 5).saturating_sub(error);
    if millis == 0 { u64::MAX } else { span.as_nanos() as u64 }
}

fn wrong(element: &[u8], how: &str, spans: &[Span]) -> Wrong {
    let numbers: Vec<usize> = spans.iter().map(|it| it.number).collect();
    (format!("element {}{how} (operations {numbers:?})", element.escape_ascii()), numbers)
}

impl<'a> Queue<'a> {
    /// A push has taken effect once its element was seen, whatever its client has heard.
    fn date_pushes(&mut self) {
        let shown = self.sights.iter().flat_map(|(list, at)| list.iter().map(|it| (*it, *at)));
        for (element, at) in shown.chain(self.pops.iter().copied()) {
            self.pushes.entry(element).and_modify(|push| push.to = push.to.min(at.to));
        }
    }

    /// Who took each element, if none is made up or is there twice.
    fn takers(&self) -> Result<BTreeMap<&'a [u8], Span>, Wrong> {
        let pushed = |element: &[u8], by: Span| match self.pushes.get(element) {
            Some(push) if push.from <= by.to => Ok(*push),
            _ => Err(wrong(element, "was not pushed", &[by])),
        };
        let mut takers = BTreeMap::new();
        for (element, pop) in &self.pops {
            pushed(element, *pop)?;
            if let Some(first) = takers.insert(*element, *pop) {
                return Err(wrong(element, "is taken twice", &[first, *pop]));
            }
        }
        for (list, sight) in &self.sights {
            let mut newest = 0;
            for (nth, element) in list.iter().enumerate() {
                let push = pushed(element, *sight)?;
                newest = push.from.max(newest);
                if push.to < newest || list[..nth].contains(element) {
                    return Err(wrong(element, "is out of its place", &[push, *sight]));
                }
                if let Some(pop) = takers.get(element).filter(|pop| pop.to < sight.from) {
                    return Err(wrong(element, "is there though taken", &[*pop, *sight]));
                }
            }
        }
        Ok(takers)
    }

    /// Whether each element that is known to be gone was taken by then.
    fn check_gone(&self, takers: &BTreeMap<&[u8], Span>) -> Result<(), Wrong> {
        let mut lost = Vec::new();
        for (element, push) in &self.pushes {
            let later = self.pops.iter().filter(|(other, _)| push.to < self.pushes[other].from);
            let without = self
                .sights
                .iter()
                .filter(|(list, at)| push.to < at.from && !list.contains(element));
            let is_older = |other: &&[u8]| self.pushes[other].to < push.from;
            if let Some((_, sight)) = without.clone().find(|(list, _)| list.iter().any(is_older)) {
                return Err(wrong(element, "is gone before an older one", &[*push, *sight]));
            }
            let proofs = later.map(|it| it.1).chain(without.map(|it| it.1));
            let Some(proof) = proofs.min_by_key(|it| it.to) else { continue };
            let sights =
                self.sights.iter().filter(|(list, _)| list.contains(element)).map(|it| &it.1);
            if let Some(late) = sights.chain(takers.get(element)).find(|it| proof.to < it.from) {
                return Err(wrong(element, "was passed over", &[*push, proof, *late]));
            }
            if !takers.contains_key(element) {
                lost.push((element, [*push, proof]));
            }
        }
        lost.sort_by_key(|(_, [_, proof])| proof.to);
        let mut unknown = self.unknown.iter();
        let unexplained =
            lost.iter().find(|(_, [_, proof])| unknown.next().is_none_or(|from| proof.to < *from));
        unexplained.map_or(Ok(()), |(element, spans)| Err(wrong(element, "is lost", spans)))
    }
}

#[cfg(test)]
mod tests;
