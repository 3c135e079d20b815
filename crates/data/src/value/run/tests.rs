use super::*;

#[test]
fn the_room_of_a_long_element_goes_with_it() {
    let mut run = Run::<1>::default();
    run.insert(0, &[&vec![7; 1 << 20]]);
    run.replace(0, &[b"short"], |_| ());
    assert!(run.bytes.capacity() <= MOST_SLACK, "{}", run.bytes.capacity());
}
