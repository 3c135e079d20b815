//! What a table may cost: bytes that it loads, bytes on their way, and what its clients wait for.

use super::*;

const LARGE: usize = 300_000;

fn key(n: u32) -> Bytes {
    Bytes::from(&n.to_le_bytes()[..])
}

fn named(keys: impl IntoIterator<Item = u32>) -> Needs {
    Needs { keys: keys.into_iter().map(|n| key(n).to_vec()).collect(), stretches: Vec::new() }
}

impl Rig {
    /// So many values of so many bytes, none of them in memory.
    pub(super) fn cold(planted: Planted, keys: u32, len: usize) -> Rig {
        let mut rig = Rig::new(planted);
        (0..keys).for_each(|n| rig.write(&key(n), Some(vec![1; len])));
        rig.evict();
        rig
    }

    fn evict(&mut self) {
        self.table.trim(0);
        while self.hear() {
            self.table.trim(0);
        }
        assert_eq!(self.table.in_memory(), 0, "a pin has outlived its load");
    }

    /// How many entries and outlines the engine has read for what is asked.
    fn coming(&mut self) -> usize {
        self.carry_out();
        let count = |answer: &Answer| match answer {
            Answer::Loaded { entries, windows, .. } => {
                entries.len() + windows.iter().map(|it| it.keys.len()).sum::<usize>()
            }
            _ => 0,
        };
        self.answers.iter().map(count).sum()
    }

    /// Whether the step of its answer finds all, although those before keep nothing that they need not.
    fn is_served(&mut self, needs: &Needs, ticket: storage::Ticket) -> bool {
        loop {
            self.table.trim(0);
            self.carry_out();
            if self.table.answer(self.answers.pop_front().unwrap()) == Some(ticket) {
                return self.table.want(needs, &mut Vec::new).is_ok();
            }
        }
    }
}

#[test]
fn what_is_loaded_ahead_stays_until_it_is_used_although_writers_outrun_the_engine() {
    const SHARE: u64 = 1 << 20;
    for waiting in [100, 1_000] {
        let mut rig = Rig::cold(Planted::NONE, 4_000, 1_000);
        let mut loaded = Vec::new();
        for n in 0..4_000 {
            rig.table.trim(SHARE);
            while rig.table.is_behind(SHARE) {
                rig.hear();
                rig.table.trim(SHARE);
            }
            let mut ahead = || named((n + 1..4_000).take(waiting)).keys;
            if let Err(ticket) = rig.table.want(&named([n]), &mut ahead) {
                loaded.push(rig.coming());
                while rig.table.answer(rig.answers.pop_front().unwrap()) != Some(ticket) {}
            }
            rig.table.insert(key(n), vec![2; 1_000]);
        }
        let (loads, keys) = (loaded.len(), loaded.iter().sum::<usize>());
        assert!(loads < 50 && keys < 4_400, "{waiting}: {keys} keys in {loads} loads");
    }
}

#[test]
fn a_value_is_loaded_once_however_many_name_it_and_not_at_all_if_it_is_there() {
    for (planted, loaded) in [(Planted::NONE, 1), (Planted::one(Mutant::LoadEachMention), 200)] {
        let mut rig = Rig::cold(planted, 2, 10);
        rig.read(&key(0));
        while rig.hear() {}
        for _ in 0..10 {
            rig.table.want(&named([0, 1].repeat(10)), &mut Vec::new).unwrap_err();
        }
        assert_eq!(rig.coming(), loaded);
    }
}

#[test]
fn one_answer_brings_all_keys_together_whoever_has_asked_for_them() {
    for (planted, is_served) in [(Planted::NONE, true), (Planted::one(Mutant::EvictPinned), false)]
    {
        let mut rig = Rig::cold(planted, 100, 10);
        rig.write(&key(0), Some(vec![2]));
        let stretches = rig.emptied(&key(7)).stretches;
        for other in [named([1]), Needs { stretches, ..named([2]) }] {
            rig.table.want(&other, &mut Vec::new).unwrap_err();
        }
        let ticket = rig.table.want(&named(0..4), &mut Vec::new).unwrap_err();
        assert_eq!(rig.is_served(&named(0..4), ticket), is_served);
        rig.evict();
    }
}

#[test]
fn what_is_loaded_ahead_is_bounded_in_bytes_and_what_is_needed_is_not() {
    for (cache, needed, loaded) in [(1 << 30, 1, 7), (1 << 30, 10, 10), (1 << 20, 1, 1)] {
        let mut rig = Rig::cold(Planted::NONE, 20, LARGE);
        rig.table.trim(cache);
        rig.table.want(&named(0..needed), &mut || named(0..20).keys).unwrap_err();
        assert_eq!(rig.coming(), loaded);
    }
}

#[test]
fn a_stretch_is_loaded_once_for_a_whole_pipeline() {
    let mut rig = Rig::cold(Planted::NONE, 100, 10);
    let stretches = (1..=100).map(|count| Stretch::outlines(0, count)).collect();
    rig.table.want(&Needs { keys: Vec::new(), stretches }, &mut Vec::new).unwrap_err();
    assert_eq!(rig.coming(), 100);
}

#[test]
fn a_hot_value_does_not_pile_up_before_a_slow_engine() {
    for (planted, copies) in
        [(Planted::NONE, 1), (Planted::one(Mutant::ForgetOverwrittenBatch), 20)]
    {
        let mut rig = Rig::new(planted);
        for time in 0..20 {
            assert!(!rig.table.is_behind(1 << 20));
            rig.write(&key(0), Some(vec![time; LARGE]));
            rig.table.trim(1 << 20);
        }
        assert_eq!(rig.table.take_asks().len(), copies);
    }
}

#[test]
fn writes_go_on_while_a_table_shrinks_to_a_smaller_share() {
    const SHARE: u64 = 256 << 10;
    let most_batches_waited = |planted| {
        let mut rig = Rig::cold(planted, 4_000, 1_000);
        (0..4_000).for_each(|n| rig.write(&key(n), Some(vec![2; 1_000])));
        rig.table.trim(32 << 20);
        let mut most = 0;
        for n in 4_000..9_000 {
            let waits = |_: &usize| {
                rig.table.trim(SHARE);
                rig.table.is_behind(SHARE) && rig.hear()
            };
            most = most.max((0..1_000).take_while(waits).count());
            rig.write(&key(n), Some(vec![3; 1_000]));
        }
        assert!(rig.table.in_memory() < 2 * SHARE);
        most
    };
    assert!(most_batches_waited(Planted::NONE) <= 2);
    assert!(most_batches_waited(Planted::one(Mutant::ShrinkAtOnce)) > 200);
}

#[test]
fn a_scan_waits_for_what_is_dirty_only_if_many_removals_are_and_some_lie_in_its_way() {
    for (removed, from, is_held) in [(100, 0, false), (5_000, !0 << 60, false), (5_000, 0, true)] {
        let mut rig = Rig::cold(Planted::NONE, 6_000, 1);
        rig.table.trim(32 << 20);
        let first: Vec<Bytes> = rig.model.keys().take(removed).map(|it| it.1.clone()).collect();
        first.iter().for_each(|key| rig.write(key, None));
        let needs = Needs { keys: Vec::new(), stretches: vec![Stretch::outlines(from, 10)] };
        let mut answers = 0;
        for _ in 0..2 {
            while rig.hear() {}
            _ = rig.table.want(&needs, &mut Vec::new);
            answers += (0..1_000).take_while(|_| rig.hear()).count();
        }
        assert!(rig.table.want(&needs, &mut Vec::new).is_ok());
        assert_eq!(answers > 2, is_held, "{removed} removed, from {from}");
        rig.scan(from, 10);
    }
}

/// Replies are part of a replica's digest.
#[test]
fn keys_of_one_hash_are_scanned_in_one_order_whichever_are_in_memory() {
    // XXH3 multiplies the second word by the first, less that of its secret.
    let twin =
        |n| Bytes::from([*b"\xb8\xfe\x6c\x39\x23\xa4\x4b\xbe", [n; 8], [0; 8], [0; 8]].concat());
    assert_eq!(hash_of(&twin(0)), hash_of(&twin(1)));
    for resident in 0..16 {
        let mut rig = Rig::new(Planted::NONE);
        (0..5).for_each(|n| rig.write(&twin(n), Some(vec![n])));
        rig.evict();
        (0..4).filter(|n| resident >> n & 1 == 1).for_each(|n| rig.read(&twin(n)));
        rig.scan(0, 5);
        rig.write(&twin(2), None);
        rig.scan(0, 5);
        rig.evict();
        rig.write(&twin(2), Some(vec![9])); // Between those that the engine has.
        rig.scan(0, 5);
    }
}

/// As when keyspaces are declared and dropped in turn, under writers that outrun the engine.
#[test]
fn a_share_that_falls_and_rises_allows_no_more_than_the_largest_and_in_the_end_the_last() {
    const SHARE: u64 = 256 << 10;
    let mut rig = Rig::new(Planted::NONE);
    let mut keys: Vec<Bytes> = (0..10_000).map(key).collect();
    keys.sort_by_key(|key| core::cmp::Reverse(hash_of(key)));
    let mut fill = |table: &mut CachedTable<Vec<u8>>, limit| {
        table.trim(limit);
        while !table.is_behind(limit) {
            assert!(table.append(keys.pop().unwrap(), vec![1; 1_000]));
            table.trim(limit);
        }
        table.in_memory()
    };
    for limit in [4 * SHARE, SHARE].repeat(4) {
        assert!(fill(&mut rig.table, limit) < 4 * SHARE + 2_000);
    }
    for _ in 0..120 {
        rig.hear();
        fill(&mut rig.table, SHARE);
    }
    assert!(rig.table.in_memory() < SHARE + 2_000);
}

#[test]
fn a_load_that_is_answered_after_a_clearing_brings_no_key_back() {
    let mut rig = Rig::cold(Planted::NONE, 1, 10);
    rig.table.want(&named([0]), &mut Vec::new).unwrap_err();
    rig.table.clear();
    while rig.hear() {}
    assert_eq!(rig.table.get(&key(0)).ready(), None);
}

#[test]
fn a_step_evicts_in_proportion_to_what_it_has_brought() {
    let mut rig = Rig::cold(Planted::NONE, 8_000, 1);
    let load = |rig: &mut Rig, keys| {
        assert!(rig.table.want(&named(keys), &mut Vec::new).is_err() && rig.hear());
    };
    load(&mut rig, 0..4_000);
    let all = rig.table.in_memory();
    assert!(rig.table.trim_some(all));
    // All are used: the hand goes round once, and then half of the way.
    let steps = (0..100).take_while(|_| !rig.table.trim_some(all / 2)).count();
    assert_eq!((steps, rig.table.in_memory()), (6_000 / 256, all / 2));
    load(&mut rig, 4_000..8_000);
    assert!(rig.table.trim_some(all / 2), "loads outrun the hand");
}
