//! Trees and collections against vectors.

use crate::value::tree::{Order, Tree};
use crate::value::{List, Value};
use crate::{Db, Kind, SortedSet, execute};
use stdx::Prng;
use storage::hash_of;
use wire::resp::Reply;
use wire::{decode_all, encode};

fn name(prng: &mut Prng, names: u64) -> Vec<u8> {
    let length = if prng.chance(1, 50) { 400 } else { 1 };
    prng.below(names).to_string().repeat(length).into_bytes()
}

/// Every change of a tree changes a vector as well; versions from before stay as they were.
#[test]
fn a_tree_is_a_sequence() {
    for seed in 0..30 {
        let mut prng = Prng::new(seed);
        let mut tree: Tree<1> = Tree::new(Order::Position);
        let (mut model, mut old): (Vec<Vec<u8>>, _) = (Vec::new(), Vec::new());
        let grows = prng.range(2, 4);
        for step in 0..3_000 {
            let at = match prng.below(4) {
                0 => 0,
                1 => model.len(),
                _ => prng.index(model.len() + 1),
            };
            let element = name(&mut prng, 1_000);
            match prng.below(grows + 2) {
                0 if !model.is_empty() => {
                    let from = at.min(model.len() - 1);
                    let most = if prng.chance(1, 30) { model.len() } else { 3 };
                    let to = (from + prng.index(most) + 1).min(model.len());
                    let mut gone = Vec::new();
                    tree.remove(from, to, |[element]| gone.push(element.to_vec()));
                    assert!(model.drain(from..to).eq(gone), "seed {seed}");
                }
                1 if at < model.len() => {
                    tree.replace(at, &[&element]);
                    model[at] = element;
                }
                _ => {
                    tree.insert(at, &[&element]);
                    model.insert(at, element);
                }
            }
            if step % 300 == 0 {
                tree.check();
                old.push((tree.clone(), model.clone()));
            }
        }
        old.push((tree, model));
        for (tree, model) in &old {
            let at = prng.index(model.len() + 1);
            assert!(tree.iter(at).eq(model[at..].iter().map(|one| [&one[..]])), "seed {seed}");
            assert!(tree.iter_back(at).eq(model[..at].iter().rev().map(|one| [&one[..]])));
            assert!(at == model.len() || tree.get(at) == [&model[at][..]]);
            tree.check();
        }
    }
}

#[test]
fn a_tree_finds_what_is_in_order() {
    for seed in 0..30 {
        let mut prng = Prng::new(seed);
        let mut tree: Tree<1> = Tree::new(Order::Hash);
        let mut model = std::collections::BTreeSet::new();
        for _ in 0..4_000 {
            let key = name(&mut prng, 1_500);
            let (at, found) = tree.search(hash_of(&key), &key);
            let place = (hash_of(&key), key.clone());
            assert_eq!(found.is_some(), model.contains(&place), "seed {seed}");
            if found.is_none() {
                tree.insert(at, &[&key]);
                model.insert(place);
            } else if prng.chance(2, 3) {
                tree.remove(at, at + 1, |_| ());
                model.remove(&place);
            }
        }
        assert!(tree.iter(0).eq(model.iter().map(|(_, key)| [&key[..]])), "seed {seed}");
        tree.check();
    }
}

#[test]
fn a_list_knows_its_fingerprint_whatever_made_it() {
    for seed in 0..30 {
        let mut prng = Prng::new(seed);
        let mut list = List::default();
        for _ in 0..400 {
            let len = list.len();
            let (from, element) = (prng.index(len + 1), name(&mut prng, 9));
            match prng.below(8) {
                0 => list.remove(from, len, |_| ()),
                1 => list.remove(0, from, |_| ()),
                2 => list.remove(from, (from + 1).min(len), |_| ()),
                3 if from < len => list.replace(from, &element),
                4 => list.insert(from, &element),
                5 => list.insert(0, &element),
                _ => list.insert(len, &element),
            }
            list.check();
        }
    }
}

/// HSCAN, SSCAN and ZSCAN answer what stays exactly once, while all else comes and goes.
#[test]
fn scans_of_collections_visit_what_stays_exactly_once() {
    for (seed, verbs) in [
        ["hset K X v", "hdel", "hscan"],
        ["sadd K X", "srem", "sscan"],
        ["zadd K 1 X", "zrem", "zscan"],
    ]
    .into_iter()
    .enumerate()
    {
        let (mut prng, mut db, mut index) = (Prng::new(seed as u64), Db::default(), 0);
        let mut run = |line: String| {
            index += 1;
            execute(&mut db, super::at(1, index), &super::args(&line))
        };
        let add = |name: String| verbs[0].replace('K', "k").replace('X', &name);
        (0..900).for_each(|i| _ = run(add(format!("stays:{i}"))));
        let (mut seen, mut cursor) = (Vec::new(), String::from("0"));
        loop {
            let Reply::Array(parts) = run(format!("{} k {cursor} count 40", verbs[2])) else {
                panic!()
            };
            let [Reply::Bulk(next), Reply::Array(found)] = &parts[..] else { panic!("{parts:?}") };
            seen.extend(found.iter().cloned());
            cursor = String::from_utf8(next.to_vec()).unwrap();
            for _ in 0..30 {
                let name = format!("comes:{}", prng.below(300));
                run(if prng.chance(1, 2) { add(name) } else { format!("{} k {name}", verbs[1]) });
            }
            if cursor == "0" {
                break;
            }
        }
        for i in 0..900 {
            let name = Reply::bulk(format!("stays:{i}"));
            assert_eq!(seen.iter().filter(|one| **one == name).count(), 1, "{verbs:?}: {i}");
        }
    }
}

#[test]
fn scores_are_in_order() {
    let mut set = SortedSet::default();
    let scores = [f64::NEG_INFINITY, -1e300, -2.5, -0.0, 0.0, 1e-300, 3.0, f64::INFINITY];
    scores.iter().rev().enumerate().for_each(|(i, score)| _ = set.set(&[i as u8], *score));
    let found: Vec<f64> = set.iter(0).map(|(_, score)| score).collect();
    assert_eq!(found, scores);
    assert_eq!((set.bound(0.0, false), set.bound(0.0, true), set.bound(5.0, false)), (3, 5, 7));
}

/// Whatever commands made, its bytes are read as the same value, in one piece or in many.
#[test]
fn values_survive_their_bytes() {
    let mut kinds = std::collections::BTreeSet::new();
    for seed in 0..12 {
        let mut prng = Prng::new(seed);
        let names = if seed % 2 == 0 { 12 } else { 3_000 };
        let workload = super::workload::Workload { names, keys: 2, wrong: 0 };
        let mut db = Db::default();
        (1..800).for_each(|i| _ = execute(&mut db, super::at(1, i), &workload.command(&mut prng)));
        db.check_all();
        db.each(|key, entry| {
            kinds.insert((entry.value.type_name(), entry.value.is_large()));
            let bytes = encode(entry);
            assert_eq!(decode_all(&bytes).as_ref(), Ok(entry), "seed {seed}: {key:?}");
            let (mut next, mut whole) = (Some(0), None::<Value>);
            while let Some(from) = next {
                let mut part = Vec::new();
                next = entry.encode_part(from, 1 + prng.index(200), &mut part);
                let (part, goes_on) =
                    crate::Entry::decode_part(&mut wire::Reader::new(&part)).unwrap();
                assert_eq!(goes_on, next.is_some());
                match &mut whole {
                    None => whole = Some(part.value),
                    Some(whole) => whole.extend(&part.value).unwrap(),
                }
            }
            assert_eq!(whole.as_ref(), Some(&entry.value), "seed {seed}: {key:?}");
        });
    }
    assert_eq!(kinds.len(), 9, "{kinds:?}");
}

#[test]
fn bytes_of_collections() {
    let list = || {
        let mut list = List::default();
        list.insert(0, b"a");
        list.insert(1, b"bc");
        list
    };
    assert_eq!(encode(&list().into_value()), [5, 1, 1, 2, 1, b'a', 2, b'b', b'c']);
    let cases = [
        ("hset k f v", &[2, 1, 0, 1, 1, b'f', 1, b'v'][..]),
        ("sadd k 7 5", &[3, 1, 2, 2, 1, b'7', 1, b'5']),
        ("sadd k a", &[3, 1, 0, 1, 1, b'a']),
        ("zadd k 1.5 a", &[4, 1, 0, 1, 1, b'a', 8, 0xbf, 0xf8, 0, 0, 0, 0, 0, 0]),
        ("rpush k a", &[5, 1, 1, 1, 1, b'a']),
        (
            "xadd k 3-0 f v",
            &[
                &[6, 1, 1, 2, 1, 0, 5, 3, 0, 0, 0, 1][..],
                &[17, 2, 0, 0, 0, 0, 0, 0, 0, 3, 0, 0, 0, 0, 0, 0, 0, 0, 4, 1, b'f', 1, b'v'],
            ]
            .concat(),
        ),
    ];
    for (line, bytes) in cases {
        let mut db = Db::default();
        execute(&mut db, super::at(1, 1), &super::args(line));
        assert_eq!(encode(&db.entry(b"k").unwrap().value), bytes, "{line}");
    }
}

#[test]
fn a_list_has_the_fingerprint_of_its_elements_wherever_it_is_changed() {
    for (len, first, last) in
        (1..12).flat_map(|n| (0..n).flat_map(move |a| (a..n).map(move |b| (n, a, b))))
    {
        let mut list = List::default();
        (0..len).for_each(|at: usize| list.insert(at, &at.to_le_bytes()));
        list.insert(first, b"new");
        list.check();
        list.remove_all(&[first, last + 1]);
        list.check();
    }
}
