//! What it costs that an owner is away for long, and that it comes back. Ranges and bytes are counted, never time.

use super::limits::key;
use crate::{Config, Guarantees, Known, Leaderless, Message, Output, Record, Request, Session};
use clock::Dots;
use protocol::{Effects, Input, NodeId, Now, Position, Prng, Protocol};
use std::collections::VecDeque;
use std::vec::Vec;
use stdx::{Duration, WallClock};

/// Replicas whose messages and disks take no time, and whose timers ring only when they are told to.
pub(super) struct Cluster {
    pub cores: Vec<Leaderless>,
    pub away: Vec<u64>,
    pub logs: Vec<Vec<Record>>,
    /// Of the writes from now on.
    pub expires: Option<WallClock>,
    /// Bytes of all messages.
    pub sent: usize,
    now: Now,
    mail: VecDeque<(NodeId, NodeId, Message)>,
    pub outputs: Vec<Output>,
}

impl Cluster {
    pub(super) fn new(owners: u64, others: u64) -> Cluster {
        let (all, now) = (owners + others, Now::default());
        let ids = |first, last| (first..=last).map(NodeId).collect();
        let core = |id| {
            let config = Config::new(NodeId(id), ids(1, owners), ids(owners + 1, all));
            Leaderless::recover(config, now, Prng::new(id), std::iter::empty())
        };
        let (cores, logs) = (1..=all).map(|id| (core(id), Vec::new())).unzip();
        let (away, expires, sent, mail, outputs) = Default::default();
        Cluster { cores, away, logs, expires, sent, now, mail, outputs }
    }

    pub(super) fn core(&self, id: u64) -> &Leaderless {
        &self.cores[id as usize - 1]
    }

    pub(super) fn restart(&mut self, id: u64) {
        let records = (0..).map(Position).zip(self.logs[id as usize - 1].clone());
        let (config, prng) = (self.core(id).config.clone(), Prng::new(self.core(id).steps));
        self.cores[id as usize - 1] = Leaderless::recover(config, self.now, prng, records);
    }

    pub(super) fn step(&mut self, id: u64, input: Input<Leaderless>) {
        let (core, log) = (&mut self.cores[id as usize - 1], &mut self.logs[id as usize - 1]);
        let mut effects = Effects::new(Position(log.len() as u64));
        core.step(self.now, input, &mut effects);
        core.check();
        let said = effects.drain();
        log.extend(said.records);
        self.outputs.extend(said.early_outputs);
        let sends = said.sends.map(|(_, to, message)| (to, message)).chain(said.early_sends);
        let sends = sends.filter(|(to, _)| !self.away.contains(&to.0));
        self.mail.extend(sends.map(|(to, message)| (NodeId(id), to, message)));
    }

    pub(super) fn deliver_one(&mut self) {
        let (from, to, message) = self.mail.pop_front().expect("something is on its way");
        self.step(to.0, Input::Message { from, message });
    }

    /// What is on its way when it is `done` is lost.
    pub(super) fn deliver(&mut self, done: &impl Fn(&Cluster) -> bool) {
        while let Some((from, to, message)) = self.mail.pop_front() {
            if !done(self) {
                self.sent += wire::encode(&message).len();
                self.step(to.0, Input::Message { from, message });
            }
        }
    }

    /// The timers of these ring, for a hundred seconds at most; whether it was `done` by then.
    pub(super) fn until(&mut self, ids: &[u64], done: impl Fn(&Cluster) -> bool) -> bool {
        (0..1_000).any(|_| {
            self.now.mono = self.now.mono + Duration::from_millis(100);
            self.now.wall.0 += 100_000;
            ids.iter().for_each(|id| self.step(*id, Input::Deadline));
            self.deliver(&done);
            done(self)
        })
    }

    fn ask(&mut self, id: u64, request: Request) -> Output {
        self.step(id, Input::Request(request));
        self.deliver(&|_| false);
        assert!(!self.outputs.is_empty() || self.until(&[id], |it| !it.outputs.is_empty()));
        self.outputs.pop().expect("just seen")
    }

    /// A thousand bytes if they expire, else one.
    pub(super) fn write(&mut self, id: u64, nth: u64, acks: usize, session: &mut Session) {
        let (key, expires) = (key(nth), self.expires);
        let value = Some(std::vec![7; expires.map_or(1, |_| 1_000)].into());
        let (saw, after, beats) = (None, session.past(Guarantees::ALL), Dots::default());
        let write = Request::Write { context: 0, key, value, expires, saw, after, beats, acks };
        match self.ask(id, write) {
            Output::Written { dot, seen, .. } => session.wrote(dot, &seen),
            other => panic!("{other:?}"),
        }
    }

    pub(super) fn fill(&mut self, id: u64, keys: impl Iterator<Item = u64>, acks: usize) {
        keys.for_each(|nth| self.write(id, nth, acks, &mut Session::default()));
    }

    pub(super) fn read(&mut self, id: u64, nth: u64, session: &mut Session) -> Known {
        let (key, floor) = (key(nth), session.floor(Guarantees::ALL));
        let read = Request::Read { context: 0, key, answers: 1, at_once: 0, floor, alone: false };
        let output = self.ask(id, read);
        let Output::Read { known, .. } = output else { panic!("{output:?}") };
        session.read(&known);
        known
    }
}

/// Two of three owners have a thousand values that expire in a second.
fn cache() -> Cluster {
    let mut cluster = Cluster::new(3, 0);
    (cluster.away, cluster.expires) = (std::vec![3], Some(WallClock(1_000_000)));
    cluster.fill(1, 0..1_000, 2);
    cluster
}

#[test]
fn what_has_expired_is_freed_while_an_owner_is_away() {
    let mut cluster = cache();
    for _ in 0..2 {
        cluster.until(&[1, 2], |_| false);
        let weight = cluster.core(1).log_weight();
        assert!(weight < 80_000, "{weight} bytes");
        assert_eq!(cluster.core(1).counts().tombstones, 1_000, "none goes before all have seen it");
        cluster.restart(1);
    }
    cluster.away.clear();
    assert!(cluster.until(&[1, 2, 3], |it| it.cores.iter().all(|it| it.counts().keys == 0)));
}

#[test]
fn so_it_is_in_hints_and_their_tombstones_go_home() {
    let mut cluster = Cluster::new(3, 1);
    cluster.fill(1, 0..10, 3);
    (cluster.away, cluster.expires) = (std::vec![3], Some(WallClock(1_000_000)));
    cluster.fill(1, 0..2_000, 3);
    cluster.cores[3].trust_clock(false);
    cluster.until(&[4], |_| false);
    assert!(cluster.core(4).log_weight() > 2_000_000);
    for _ in 0..2 {
        cluster.restart(4);
        cluster.until(&[4], |it| it.core(4).log_weight() < 200_000);
        assert!(cluster.core(4).log_weight() < 200_000, "{}", cluster.core(4).log_weight());
        assert_eq!(cluster.core(4).counts().hints, 2_000);
    }
    cluster.away = std::vec![1, 2];
    assert!(cluster.until(&[4], |it| it.core(4).counts().hints == 0));
    let known = &cluster.core(3).table.held(&crate::table::place(&key(5))).unwrap().known;
    assert!(known.standing.values().all(|it| it.value.is_none()), "what it replaced is back");
}

#[test]
fn who_doubts_its_clock_frees_nothing_and_its_tree_is_the_same() {
    let mut cluster = cache();
    cluster.cores[1].trust_clock(false);
    cluster.until(&[1, 2], |_| false);
    assert_eq!([1, 2].map(|id| cluster.core(id).counts().tombstones), [1_000, 0]);
    let [one, two] = [1, 2].map(|id| cluster.core(id).table.tree.sum(crate::Part::ALL));
    assert_eq!(one, two);
}

/// Each time only some hints are looked at.
#[test]
fn hints_go_home_from_among_many_for_another_owner() {
    let mut cluster = Cluster::new(3, 1);
    for (away, keys) in [(2, 0..10), (3, 10..8_010)] {
        cluster.away = std::vec![away];
        cluster.fill(1, keys, 3);
    }
    assert_eq!(cluster.core(4).counts().hints, 8_010);
    assert!(cluster.until(&[4], |it| it.core(4).counts().hints == 8_000));
    cluster.away.clear();
    assert!(cluster.until(&[4], |it| it.core(4).counts().hints == 0));
}

/// They took a tenth of a second for each thousand of the others.
#[test]
fn and_do_not_wait_for_them() {
    let mut cluster = Cluster::new(3, 1);
    for (away, keys) in [(3, 10..20_010), (2, 0..10)] {
        cluster.away = std::vec![away];
        cluster.fill(1, keys, 3);
    }
    cluster.away = std::vec![3];
    cluster.cores[3].silent = [NodeId(3)].into();
    let began = cluster.now.mono;
    while cluster.core(4).hints.iter().any(|(_, it)| it.owed.contains(NodeId(2))) {
        cluster.now.mono = cluster.now.mono.max(cluster.core(4).deadline().unwrap());
        cluster.step(4, Input::Deadline);
        cluster.deliver(&|_| false);
    }
    let took = cluster.now.mono.since(began);
    assert!(took < Duration::from_millis(300), "{took:?}");
}

#[test]
fn short_keys_are_fetched_some_thousands_at_a_time() {
    let mut cluster = Cluster::new(2, 0);
    cluster.fill(1, 0..5_000, 1);
    cluster.cores[0].config.chunk_bytes = 1 << 20;
    let mut first = Some(0);
    let fetch = || {
        let message = Message::Fetch { ticket: 1, first: first?, last: u64::MAX, have: Vec::new() };
        cluster.step(1, Input::Message { from: NodeId(2), message });
        let Some((.., Message::Fetched { keys, last, .. })) = cluster.mail.pop_back() else {
            panic!()
        };
        first = last.checked_add(1);
        Some(keys.len())
    };
    assert_eq!(std::iter::from_fn(fetch).collect::<Vec<_>>(), [4_096, 904]);
}
