//! What was asked for and what was answered, apart from the protocol: who wrote what, having seen what.

use crate::{Known, Output};
use clock::{Dot, Hybrid};
use std::collections::{BTreeMap, BTreeSet};
use std::vec::Vec;
use stdx::{Bytes, Duration};

/// A write as its client knows it.
#[derive(Clone, Debug)]
pub(super) struct Wrote {
    pub key: Bytes,
    pub deletes: bool,
    /// What it may replace.
    pub saw: BTreeSet<Dot>,
    /// What it must.
    pub replaces: BTreeSet<Dot>,
    /// What its client had met before, by key: whoever reads it must not miss that afterwards.
    pub before: BTreeMap<Bytes, BTreeSet<Dot>>,
    /// Whether its coordinator had to find out by itself what there is: then it may replace whatever there was.
    pub blind: bool,
    /// Once it has been given one.
    pub dot: Option<(Dot, Hybrid)>,
    /// Whether it has been on any disk, or is known to have been replaced before it came there.
    pub lasts: bool,
    pub acked: bool,
    /// When.
    pub acked_at: Duration,
}

/// All writes by the number that each carries.
#[derive(Debug, Default)]
pub(super) struct Truth {
    pub writes: BTreeMap<u64, Wrote>,
    dots: BTreeMap<Dot, u64>,
}

impl Truth {
    /// A write was seen, on a disk if it `lasts`.
    pub(super) fn exists(&mut self, number: u64, (dot, stamp): (Dot, Hybrid), lasts: bool) {
        let write = self.writes.get_mut(&number).expect("nobody else writes");
        write.lasts |= lasts;
        match write.dot {
            None => write.dot = Some((dot, stamp)),
            Some((known, _)) => assert_eq!(known, dot, "write {number} has two dots"),
        }
        let key = write.key.clone();
        let before = self.dots.insert(dot, number);
        assert!(
            before.is_none_or(|before| before == number),
            "{before:?} and {number} are {dot:?}"
        );
        // Of two writes of one step the later may be seen first.
        let is_later = |it: &Wrote| it.dot.is_some_and(|(it, _)| it.node == dot.node && it > dot);
        if before.is_none() {
            let blind =
                self.writes.values_mut().filter(|it| it.blind && it.key == key && is_later(it));
            blind.for_each(|write| _ = write.saw.insert(dot));
        }
        if self.writes[&number].blind && before.is_none() {
            // It replaces at most what there was.
            let others = self.writes.values().filter(|write| write.key == key);
            let there: BTreeSet<Dot> = others.filter_map(|w| w.dot).map(|(d, _)| d).collect();
            let write = self.writes.get_mut(&number).expect("just seen");
            write.saw = there.into_iter().filter(|other| *other != dot).collect();
        }
    }

    pub(super) fn acked(&mut self, now: Duration, number: u64, output: &Output) {
        let Output::Written { dot, seen, .. } = output else { return };
        let write = self.writes.get_mut(&number).expect("it was asked for");
        // At once: the next write without a context would hide that it was void.
        let missed = write.replaces.iter().find(|it| write.deletes && !seen.contains(**it));
        assert!(missed.is_none(), "a deletion misses {missed:?}: {write:?}");
        (write.acked, write.lasts, write.acked_at) = (true, true, now);
        assert_eq!(
            write.dot.map(|(dot, _)| dot),
            Some(*dot),
            "write {number} is acknowledged, and nowhere"
        );
    }

    fn of<'a>(&'a self, key: &'a Bytes) -> impl Iterator<Item = &'a Wrote> + 'a {
        self.writes.values().filter(move |write| write.key == *key && write.dot.is_some())
    }

    /// By a write that `counts`, or by one that such a write has seen in turn.
    fn is_replaced(&self, key: &Bytes, dot: Dot, counts: impl Fn(&Wrote) -> bool) -> bool {
        let (mut gone, mut next) = (BTreeSet::from([dot]), std::vec![dot]);
        while let Some(dot) = next.pop() {
            for write in self.of(key).filter(|write| write.saw.contains(&dot)) {
                if counts(write) {
                    return true;
                }
                let (by, _) = write.dot.expect("of says so");
                next.extend(gone.insert(by).then_some(by));
            }
        }
        false
    }

    /// Acknowledged so long ago: a read that begins now must know of them.
    pub(super) fn floor(&self, key: &Bytes, (now, lag): (Duration, Duration)) -> Vec<Wrote> {
        self.of(key).filter(|write| write.acked && write.acked_at + lag <= now).cloned().collect()
    }

    /// What a reader got contradicts none of `floor`.
    pub(super) fn meets(&self, known: &Known, floor: &[Wrote]) {
        let is_emptied = |it: &crate::Version| it.value.as_ref().is_some_and(|it| it.is_empty());
        assert!(!known.standing.values().any(is_emptied), "nobody wrote nothing: {known:?}");
        for write in floor {
            let (dot, _) = write.dot.expect("it was acknowledged");
            let gone =
                || known.seen.contains(dot) && self.is_replaced(&write.key, dot, |it| it.lasts);
            let buried = || known.seen.contains(dot) && write.deletes;
            let there = known.standing.contains_key(&dot) || gone() || buried();
            assert!(there, "a read misses {dot:?}, which was acknowledged: {known:?}");
            self.stays_dead(known, write);
        }
    }

    fn stays_dead(&self, known: &Known, write: &Wrote) {
        let risen = known.standing.keys().find(|dot| write.replaces.contains(dot));
        assert!(risen.is_none(), "{risen:?} has risen from the dead: {write:?} replaced it");
    }

    /// What all owners hold of a key in the end.
    pub(super) fn end(&self, key: &Bytes, known: &Known, latest_wins: bool) {
        for write in self.of(key).filter(|write| write.acked) {
            self.stays_dead(known, write);
        }
        // To have been on a disk is not enough: what takes a value away stands in its place, unless it can be beaten.
        let stands = |it: &Wrote| it.dot.is_some_and(|(dot, _)| known.standing.contains_key(&dot));
        let counts = |it: &Wrote| it.lasts && (it.deletes || latest_wins || stands(it));
        let left = self
            .of(key)
            .filter(|w| w.acked && !self.is_replaced(key, w.dot.expect("of").0, counts));
        let left: Vec<&Wrote> = left.collect();
        if !latest_wins {
            for write in left.iter().filter(|write| !write.deletes) {
                let (dot, _) = write.dot.expect("it was acknowledged");
                assert!(known.standing.contains_key(&dot), "{dot:?} is lost: {write:?}, {known:?}");
            }
            return;
        }
        let Some(last) = left.iter().max_by_key(|write| write.dot.map(|(_, stamp)| stamp)) else {
            return;
        };
        let (dot, stamp) = last.dot.expect("it was acknowledged");
        let visible = known.standing.values().max_by_key(|version| version.stamp);
        match visible {
            Some(version) => assert!(
                version.stamp >= stamp,
                "{version:?} is shown, and {dot:?} was later: {last:?}"
            ),
            None => {
                // A deletion counts even if too few had it in time.
                let mut deletions = self.of(key).filter(|write| write.deletes && write.lasts);
                let beaten = deletions.any(|write| write.dot.is_some_and(|(_, s)| s >= stamp));
                assert!(beaten, "{dot:?} was the latest, and is lost: {last:?}");
            }
        }
    }
}

/// What a client knows of a key: the session guarantees are promises about it.
#[derive(Clone, Debug, Default)]
pub(super) struct Past {
    /// Written, read, or met by who wrote what it has read, before that.
    pub met: BTreeSet<Dot>,
    /// Read, and replaced when it read again.
    gone: BTreeSet<Dot>,
}

impl Past {
    pub(super) fn wrote(&mut self, dot: Dot) {
        self.met.insert(dot);
    }

    pub(super) fn read(&mut self, known: &Known) {
        self.met.extend(known.standing.keys());
        let gone = |dot: &&Dot| known.seen.contains(**dot) && !known.standing.contains_key(dot);
        let gone = self.met.iter().filter(gone);
        self.gone.extend(gone.copied().collect::<Vec<Dot>>());
    }

    /// A later read is not older.
    pub(super) fn goes_on(&self, known: &Known) {
        let missed = self.met.iter().find(|dot| !known.seen.contains(**dot));
        assert!(missed.is_none(), "a session misses {missed:?}, which it had met: {known:?}");
        // A tombstone that was forgotten may be back after a restart: nobody sees it.
        let shown =
            |dot: &&Dot| known.standing.contains_key(dot) && known.standing[dot].value.is_some();
        let back = self.gone.iter().find(shown);
        assert!(back.is_none(), "a session meets {back:?} again, which had been replaced");
    }
}

/// Who waits for what.
#[derive(Clone, Debug)]
pub(super) enum Waits {
    /// It must not miss what its client has met; nor, where reads wait for repairs, what anybody was shown.
    Read {
        key: Bytes,
        floor: Vec<Wrote>,
        client: usize,
        past: Past,
        shown: Past,
    },
    Write {
        number: u64,
        client: usize,
    },
}
