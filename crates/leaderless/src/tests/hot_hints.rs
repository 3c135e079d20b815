//! Few keys are written again and again while an owner is away.

use super::away::Cluster;
use super::limits::key;
use crate::Session;

/// Owner 2 has missed so many writes of a hundred keys.
fn hinted(others: u64, writes: u64, session: &mut Session) -> Cluster {
    let mut cluster = Cluster::new(2, others);
    cluster.away = std::vec![2];
    (0..writes).for_each(|nth| cluster.write(1, nth % 100, 2, session));
    cluster
}

#[test]
fn a_hint_does_not_grow_with_the_writes_of_its_key() {
    let session = &mut Session::default();
    let mut cluster = hinted(1, 20_000, session);
    let ranges: usize = cluster.core(3).hints.iter().map(|(_, it)| it.met.pieces()).sum();
    assert!(ranges <= 100 * 16, "{ranges} ranges");
    cluster.away = std::vec![1, 2];
    assert_eq!(cluster.read(3, 0, session).standing.len(), 1, "the session goes on there");
}

#[test]
fn nor_does_an_answer_where_two_take_turns_to_stand_in() {
    let cluster = hinted(2, 20_000, &mut Session::default());
    let ranges = cluster.core(3).look(&key(100)).seen.pieces();
    assert!(ranges < 1_300, "{ranges} ranges");
}

/// What was seen and does not stand counts as replaced: a read would remove it at the owners.
#[test]
fn no_write_of_a_hint_that_is_home_is_said_to_be_seen() {
    for others in [1, 2] {
        let mut cluster = hinted(others, 8_000, &mut Session::default());
        cluster.away.clear();
        assert!(cluster.until(&[3], |it| it.core(3).counts().hints <= 50));
        // Those that are left are written once more.
        cluster.away = std::vec![2];
        let is_kept = |it: &Cluster, nth| !it.core(3).look(&key(nth)).standing.is_empty();
        let (kept, home): (std::vec::Vec<_>, _) = (0..100).partition(|nth| is_kept(&cluster, *nth));
        cluster.fill(1, kept.into_iter(), 2);
        for nth in home {
            let seen = cluster.core(3).look(&key(nth)).seen;
            let dot = |count| clock::Dot { node: protocol::NodeId(1), count };
            assert!(!(nth + 1..=8_000).step_by(100).any(|it| seen.contains(dot(it))), "{nth}");
        }
    }
}
