//! Warming reads what asks will, and little else.

use super::*;

fn keys(range: Range<u32>) -> Vec<Vec<u8>> {
    range.map(|key| key.to_be_bytes().to_vec()).collect()
}

fn by_name(needed: Range<u32>, ahead: Range<u32>) -> Ask {
    let needs = Needs { keys: keys(needed), stretches: Vec::new() };
    Ask::Load {
        table: ID,
        ticket: Ticket(1),
        needs,
        ahead: keys(ahead),
        build: storage::Build::NOTHING,
    }
}

fn by_position(count: usize, values: Option<usize>) -> Ask {
    let needs =
        Needs { keys: Vec::new(), stretches: vec![Stretch { from: 1 << 63, count, values }] };
    Ask::Load {
        table: ID,
        ticket: Ticket(1),
        needs,
        ahead: Vec::new(),
        build: storage::Build::NOTHING,
    }
}

fn overwrite(range: Range<u32>, bytes: usize) -> Ask {
    let entries = keys(range).into_iter().map(|key| (key, Some(vec![8; bytes]))).collect();
    Ask::Write { table: ID, batch: 1, entries }
}

/// With an empty cache of the kernel: how many reads wait for the disk in the warming and afterwards, and the answer.
fn cold(engine: &mut Engine<Counted>, ask: &Ask, warms: bool) -> ([usize; 2], Option<Answer>) {
    engine.disk().cached.clear();
    engine.disk().cold = 0;
    if warms {
        engine.warm(core::slice::from_ref(ask), |it| it.work()).unwrap();
    }
    let ahead = core::mem::take(&mut engine.disk().cold);
    let answer = engine.carry_out(ask.clone()).unwrap();
    ([ahead, engine.disk().cold], answer)
}

#[test]
fn hardly_a_read_is_left_to_wait_by_itself_and_answers_are_the_same() {
    for (count, bytes) in [(12_000, 200), (3_000, 1_000), (2_000, 5_000)] {
        let (mut plain, mut warmed) = (filled(count, bytes), filled(count, bytes));
        let max_bytes = (256 << 10).max(200 * bytes);
        let chunk = || Ask::Chunk { table: ID, max_bytes };
        let asks = [
            by_name(0..50, 50..150),
            by_position(700, None),
            by_position(usize::MAX, Some(max_bytes)),
            Ask::Freeze { table: ID, view: 1 },
            overwrite(0..count / 4, bytes),
            overwrite(0..150, bytes),
            chunk(),
            chunk(),
            Ask::Clear { table: ID },
            chunk(),
        ];
        for (nth, ask) in asks.iter().enumerate() {
            let ([_, needed], expected) = cold(&mut plain, ask, false);
            let ([ahead, left], answer) = cold(&mut warmed, ask, true);
            assert!(answer == expected, "ask {nth}");
            let is_good = left <= needed.div_ceil(10) && ahead <= needed + needed / 2;
            assert!(is_good, "{bytes} bytes, ask {nth}: {ahead} and {left} for {needed}");
        }
    }
}

#[test]
fn few_large_entries_are_warmed_and_none_for_a_scan() {
    let mut engine = filled(100, 200_000);
    for (ask, most) in [(by_name(0..1, 1..100), 6 << 20), (by_position(50, None), 1 << 20)] {
        spent(&engine);
        engine.warm(&[ask], |it| it.work()).unwrap();
        let (read, written) = spent(&engine);
        assert!(read * 4_096 < most && written == 0, "{read}, {written}");
    }
}

/// Afterwards redb says only that something went wrong before.
#[test]
fn damage_that_a_helper_meets_is_told_with_its_place() {
    let mut engine = filled(1_000, 1_000);
    let (file, _) = engine.disk().list().unwrap().remove(0);
    engine.disk().write_at(&file, 200 * 4_096, &[1; 8 * 4_096]).unwrap();
    let error = engine.warm(&[by_name(0..1_000, 0..0)], |it| it.work()).unwrap_err();
    assert!(error.to_string().contains("is not what was written"), "{error}");
}

#[test]
fn many_scans_share_one_bound() {
    let mut engine = filled(3_000, 1_000);
    spent(&engine);
    engine.warm(&vec![by_position(1_000, None); 50], |it| it.work()).unwrap();
    let (read, _) = spent(&engine);
    assert!(read < 5_000, "{read}");
}
