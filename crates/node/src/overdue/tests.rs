use super::*;

#[test]
fn leaders_go_first_also_new_ones_and_others_do_not_starve() {
    let mut overdue = Overdue::default();
    let waiting = [(1, false), (2, false), (3, false), (4, true), (4, true), (3, true), (5, true)];
    waiting.into_iter().for_each(|(id, leads)| overdue.push(id, leads));
    let served = [4, 3, 2, 1, 0, 3, 3, 3].map(|left| {
        overdue.left = left;
        overdue.pop()
    });
    assert_eq!(served, [Some(4), Some(3), Some(1), Some(2), None, Some(5), Some(3), None]);
    assert!(overdue.all.is_empty());
}
