use super::*;

#[test]
fn a_small_run_does_not_keep_room_for_what_was_removed() {
    let mut run = Run::<1>::default();
    [&b"done"[..], &[0; 900]].into_iter().for_each(|it| run.insert(run.len(), &[it]));
    run.remove(1, 2, |_| ());
    assert!(run.bytes.capacity() < 100, "{}", run.bytes.capacity());
}

#[test]
fn the_room_of_a_long_element_goes_with_it() {
    let mut run = Run::<1>::default();
    run.insert(0, &[&vec![7; 1 << 20]]);
    run.replace(0, &[b"short"], |_| ());
    assert!(run.bytes.capacity() <= MOST_SLACK, "{}", run.bytes.capacity());
}
