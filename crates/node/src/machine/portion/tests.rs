//! A table on disk that keeps nothing in memory, beside a replay of its log.

use super::*;
use crate::machine::NotYet;
use crate::proposal::{Body, Outcome, Session};
use data::Db;
use sim::SimDisk;
use stdx::{Bytes, NodeId, Planted, WallClock};
use storage::{Answer, Ask, Engine, EngineConfig, TableId};
use wire::resp::Args;

const MIB: usize = 1 << 20;

struct Pair {
    far: Machine,
    replay: Machine,
    /// Without one nothing can be loaded.
    engine: Option<Engine<SimDisk>>,
    edition: Edition,
    now: WallClock,
    /// Bytes, for the last request.
    loaded: usize,
}

fn args(line: &str) -> Args {
    line.split(' ').collect()
}

fn pipeline(count: usize, line: impl Fn(usize) -> String) -> Operation {
    Operation::Batch((0..count).map(|n| Item::Command(args(&line(n)))).collect())
}

fn replies(outcome: Outcome) -> Vec<Reply> {
    let Outcome::Done(replies) = outcome else { panic!("{outcome:?}") };
    replies
}

impl Pair {
    /// With keys from `0` on, of a MiB each, which expire together.
    fn new(keys: usize, has_engine: bool) -> Pair {
        let planted = Planted::NONE;
        let config = EngineConfig { page_bytes: 64 << 10, outline: data::outline, planted };
        let db = Db::on_disk(MIB, TableId { group: 1, serial: 1 }, planted);
        let mut pair = Pair {
            far: Machine::keyspace(db, planted),
            replay: Machine::keyspace(Db::as_if_on_disk(), planted),
            engine: has_engine.then(|| Engine::new(SimDisk::new(), config).unwrap()),
            edition: Edition::First,
            now: WallClock(0),
            loaded: 0,
        };
        pair.apply(pipeline(keys, |n| match n {
            0 => format!("SET 0 {} PX 1", "x".repeat(MIB)),
            _ => format!("COPY 0 {n}"),
        }));
        Pair { edition: Edition::NEWEST, ..pair }
    }

    fn serve(&mut self) {
        let db = self.far.table_mut().unwrap();
        for ask in db.take_asks() {
            let answer = match (&mut self.engine, ask) {
                (Some(engine), ask) => engine.carry_out(ask).unwrap().unwrap(),
                (None, Ask::Write { table, batch, .. }) => Answer::Written { table, batch },
                (None, _) => panic!("something is loaded"),
            };
            if let Answer::Loaded { entries, .. } = &answer {
                let len = |it: &storage::Stored| {
                    wire::encode(&it.clone().into_entry::<data::Entry>()).len()
                };
                self.loaded += entries.iter().flat_map(|it| &it.1).map(len).sum::<usize>();
            }
            db.answer(answer);
        }
    }

    fn evict(&mut self) {
        while self.far.in_memory() > self.far.keys().unwrap().db.expiry_bytes() {
            self.far.table_mut().unwrap().trim(0);
            self.serve();
        }
        self.loaded = 0;
    }

    fn apply(&mut self, operation: Operation) -> Vec<Reply> {
        self.evict();
        let index = self.far.applied() + 1;
        let session = Some(Session { node: NodeId(1), life: 1, sequence: index, low_water: 0 });
        let body = Body { session, epoch: 0, operation };
        let proposal =
            Proposal { stamp: self.now, seed: 1, limit: MIB, edition: self.edition, body };
        while self.far.prepare_entry(&proposal, [].iter()).is_err() {
            self.serve();
        }
        let outcome = self.far.apply(index, &proposal);
        assert_eq!(outcome, self.replay.apply(index, &proposal));
        assert_eq!(self.far.sum(), self.replay.sum());
        replies(outcome)
    }

    fn read(&mut self, operation: Operation) -> Vec<Reply> {
        self.evict();
        let body = Body { session: None, epoch: 0, operation };
        loop {
            match self.far.read(self.now, 1, crate::level::LEVEL, &body, 0) {
                Err(NotYet::Missing(_)) => self.serve(),
                outcome => return replies(outcome.unwrap()),
            }
        }
    }
}

#[test]
fn a_pipeline_loads_a_few_long_values_at_a_time() {
    let mut pair = Pair::new(40, true);
    assert_eq!(pair.read(pipeline(32, |n| format!("STRLEN {n}"))), vec![Reply::int(MIB); 8]);
    assert_eq!(pair.loaded / MIB, 8);
    assert_eq!(pair.apply(pipeline(40, |n| format!("PERSIST {n}"))), vec![Reply::int(1); 20]);
    assert_eq!(pair.loaded / MIB, 20);
    pair.edition = Edition::Third;
    assert_eq!(pair.apply(pipeline(40, |n| format!("DEL {n}"))).len(), 40, "as it always was");
}

#[test]
fn a_pipeline_that_goes_round_the_same_values_loads_them_once() {
    let mut pair = Pair::new(12, true);
    assert_eq!(pair.read(pipeline(100, |n| format!("STRLEN {}", n % 12))).len(), 100);
    assert_eq!(pair.loaded / MIB, 12);
}

#[test]
fn long_values_expire_a_few_at_a_time() {
    let mut pair = Pair { now: WallClock(1 << 40), ..Pair::new(20, true) };
    for left in [12, 4, 0] {
        pair.apply(Operation::Tick);
        assert_eq!(pair.far.keys().unwrap().db.len(), left);
        assert!(pair.loaded / MIB <= 8);
    }
}

#[test]
fn what_names_too_much_is_refused_and_nothing_is_loaded() {
    let mut pair = Pair::new(514, false);
    let names = Vec::from_iter((0..514).map(|n| n.to_string()));
    let all = |command: &str| args(&format!("{command} {}", names.join(" ")));
    let ends = |replies: Vec<Reply>, code: &str| {
        assert!(
            matches!(replies.last(), Some(Reply::Error(it)) if it.starts_with(code)),
            "{replies:?}"
        );
        replies.len()
    };
    let behind = Item::Command(args("DEL 0"));
    assert_eq!(
        ends(pair.apply(Operation::Batch(vec![Item::Command(all("DEL")), behind])), "OOM"),
        1
    );
    let script = vec![Item::Index, Item::Caller(None), Item::Command(all("EVAL_RO return 514"))];
    assert_eq!(ends(pair.apply(Operation::Batch(script.clone())), "OOM"), 3);
    assert_eq!(ends(pair.read(Operation::Batch(script)), "OOM"), 3);
    let exec = |commands| Operation::Batch(vec![Item::Exec { watches: Vec::new(), commands }]);
    ends(pair.apply(exec(vec![all("DEL")])), "EXECABORT");
    let draws = [vec![args("RANDOMKEY"); 9_000], vec![args("DEL 0"); 600]].concat();
    ends(pair.apply(exec(draws)), "EXECABORT");
    ends(pair.apply(Operation::Wait { args: all("BLPOP 513"), over: Vec::new() }), "OOM");
    let watch = |count| {
        Operation::Modified(names[..count].iter().map(|it| Bytes::from(it.as_bytes())).collect())
    };
    ends(pair.read(watch(514)), "OOM");
    assert!(!pair.far.portion_of_read(&watch(513), 0).is_refused());
    assert_eq!(pair.far.keys().unwrap().db.len(), 514);
}

#[test]
fn what_is_watched_counts_beside_a_light_command() {
    let mut pair = Pair::new(514, false);
    let watches = (0..514).map(|n| (Bytes::from(n.to_string().as_bytes()), 1)).collect();
    let exec = Item::Exec { watches, commands: vec![args("SET a 1")] };
    assert!(matches!(pair.apply(Operation::Batch(vec![exec]))[..], [Reply::Error(_)]));
    let draws = pipeline(40_000, |_| "RANDOMKEY".into());
    assert!(pair.far.portion_of_read(&draws, 0).items < 40_000, "and what goes by position");
}

#[test]
fn time_goes_back_only_when_all_that_was_due_is_gone_and_no_further_than_two_clocks_say() {
    let mut pair = Pair::new(40, true);
    let (hour, second) = (WallClock::from_millis(3_600_000), WallClock::from_millis(1_000));
    pair.now = hour;
    pair.apply(Operation::Tick);
    pair.now = WallClock(0);
    assert!(pair.apply(Operation::Rewind { to: second })[0].is_error());
    (0..4).for_each(|_| _ = pair.apply(Operation::Tick));
    let session = Some(Session { node: NodeId(2), life: 1, sequence: 1, low_water: 0 });
    let operation = Operation::Wait { args: args("BLPOP q 5"), over: Vec::new() };
    let body = Body { session, epoch: 0, operation };
    let mut entry = Proposal { stamp: second, seed: 1, limit: MIB, edition: pair.edition, body };
    let mut waited = pair.replay.clone();
    waited.apply(waited.applied() + 1, &entry);
    entry.body = Body { session: None, epoch: 0, operation: Operation::Rewind { to: second } };
    waited.apply(waited.applied() + 1, &entry);
    assert_eq!(waited.next_timeout(), Some(6_000));
    let near = WallClock(hour.0 - second.0);
    for (now, to, then) in
        [(second, near, hour), (near, second, hour), (WallClock(0), second, second)]
    {
        pair.now = now;
        assert_eq!(pair.apply(Operation::Rewind { to }), [Reply::ok()]);
        assert_eq!(pair.far.time(), then);
    }
}
