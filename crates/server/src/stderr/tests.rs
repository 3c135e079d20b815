use super::{MOST, Outlet};

#[test]
fn the_oldest_lines_are_lost_and_told_of_once() {
    let (outlet, mut read) = (Outlet::default(), Vec::new());
    (1..=5).for_each(|nth| outlet.put(&vec![nth; MOST / 2]));
    assert_eq!(outlet.pass_on(&mut read), 3);
    outlet.put(&vec![6; 2 * MOST]);
    assert_eq!(outlet.pass_on(&mut read), 0);
    assert_eq!(read.len(), 3 * MOST);
    read.dedup();
    assert_eq!(read, [4, 5, 6]);
}

#[test]
fn what_a_full_disk_has_lost_is_told_of_when_it_has_room() {
    let outlet = Outlet::default();
    for (room, news) in [(0, 0), (0, 0), (9, 2), (9, 0)] {
        outlet.put(b"leader\n");
        assert_eq!(outlet.pass_on(&mut vec![0; room].as_mut_slice()), news);
    }
    assert_eq!(outlet.queue().lost, 2);
}
