//! Strides over links that are described by two numbers.

use super::*;

/// The strides over a link of that round trip, which takes so long for `each` piece; in milliseconds.
fn strides(mut stride: Stride, trip: u64, each: u64) -> Vec<usize> {
    let next = |_| {
        let pieces = stride.pieces;
        stride.done(Duration::from_millis(trip + each * pieces as u64));
        pieces
    };
    (0..WARY + 6).map(next).collect()
}

#[test]
fn pieces_go_together_as_far_as_it_is_distance_that_they_wait_for() {
    for (trip, each, most) in [(200, 3, 16), (1, 3, 1), (100, 50, 4), (1, 800, 2)] {
        let found = strides(Stride::new(), trip, each).into_iter().max();
        assert_eq!(found, Some(most), "{trip} ms and {each} for each");
    }
}

#[test]
fn long_values_count_by_their_length() {
    let stride = Stride { pieces: 4, ..Stride::new() };
    let pieces = [1, 2, 1, 9, 1].map(|it| vec![0; it * CHUNK + 100]);
    assert_eq!([0, 1, 2, 3].map(|from| stride.first(&pieces[from..]).len()), [3, 2, 1, 1]);
    assert_eq!([0, 2, 3].map(|upto| stride.has_room(&pieces[..upto])), [true, true, false]);
}

#[test]
fn after_a_failure_they_go_alone_for_a_while() {
    let mut stride = Stride::new();
    stride.failed();
    assert_eq!(strides(stride, 200, 3)[WARY - 2..], [1, 1, 2, 4, 8, 16, 16, 16]);
}
