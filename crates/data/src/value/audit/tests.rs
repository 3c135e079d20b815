use super::*;
use crate::{Context, Db, execute};

fn run(db: &mut Db, line: &str) {
    assert!(!execute(db, Context::default(), &line.split(' ').collect()).is_error(), "{line}");
}

/// After so many commands, each with its number for `#`.
fn filled(line: &str, count: usize) -> Db {
    let mut db = Db::default();
    (1..=count).for_each(|it| run(&mut db, &line.replace('#', &it.to_string())));
    db
}

fn flip(db: &mut Db, at: usize, is_index: bool) {
    db.table.change(b"k", |kept| {
        let Value::Collection(collection) = &mut kept.entry.value else { panic!("a string") };
        match &mut **collection {
            Collection::Hash(Hash(Dict::Large(tree))) => tree.flip(at),
            Collection::Set(Set { members: Dict::Large(tree), .. }) => tree.flip(at),
            Collection::SortedSet(set) if is_index => set.by_member.as_mut().unwrap().flip(at),
            Collection::SortedSet(set) => set.by_score.flip(at),
            Collection::List(list) => list.tree.flip(at),
            Collection::Stream(stream) => stream.records.flip(at + 1),
            _ => panic!("it is small"),
        }
    });
}

const KINDS: [&str; 5] = ["HSET k # v", "SADD k m#", "ZADD k # m#", "LPUSH k #", "XADD k # f v"];

/// Beside a twin that gets the same writes, one between any two steps.
#[test]
fn an_element_that_changes_by_itself_makes_the_sum_differ() {
    for (line, at) in KINDS.into_iter().flat_map(|it| [0, 300, 599].map(|at| (it, at))) {
        let (mut db, mut twin) = (filled(line, 600), filled(line, 600));
        flip(&mut db, at, false);
        assert_eq!(db.sum(), twin.sum());
        let mut verdicts = (601..900).filter_map(|it| {
            let [own, twins] = [&mut db, &mut twin].map(|db| {
                run(db, &line.replace('#', &it.to_string()));
                db.check_sum(4_000)
            });
            assert_ne!(twins, Some(false), "{line}");
            own
        });
        assert_eq!([(); 3].map(|()| verdicts.next().unwrap()), [false, true, true], "{line} {at}");
        assert_ne!(db.sum(), twin.sum(), "{line} {at}");
    }
}

#[test]
fn the_index_of_a_sorted_set_is_mended_from_its_members() {
    let mut db = filled(KINDS[2], 600);
    let sum = db.sum();
    flip(&mut db, 7, true);
    assert_eq!([(); 2].map(|()| db.check_sum(usize::MAX)), [Some(false), Some(true)]);
    assert_eq!(db.sum(), sum);
    db.entry(b"k").unwrap().value.check();
}

#[test]
fn a_step_is_bounded_in_bytes_however_they_are_kept() {
    for line in ["SET #", "RPUSH k", "RPUSH #", "HSET k #"] {
        let mut db = filled(&format!("{line} {}", "v".repeat(10_000)), 500);
        let steps = (0..1_000).position(|_| db.check_sum(100_000).is_some()).unwrap();
        assert!((45..120).contains(&steps), "{line}: {steps}");
    }
}

#[test]
fn what_goes_while_it_is_looked_at_raises_no_alarm() {
    for line in ["DEL k", "FLUSHALL", "SET k v", "RENAME k other", "LTRIM k 5 9"] {
        let mut db = filled(KINDS[3], 600);
        assert!(db.check_sum(4_000).is_none() && db.is_audited());
        run(&mut db, line);
        assert!((0..100).all(|_| db.check_sum(4_000) != Some(false)), "{line}");
    }
}
