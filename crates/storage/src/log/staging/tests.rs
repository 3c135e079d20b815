//! Where writes stand in memory.

use super::*;

/// Writes `size` bytes of `byte`; answers where the disk took them from.
fn written(staging: &mut Staging, size: usize, byte: u8) -> usize {
    staging.begin(size as u64).extend(core::iter::repeat_n(byte, size));
    assert_eq!(staging.write(), vec![byte; size]);
    let place = staging.write().as_ptr().addr();
    staging.end();
    place
}

#[test]
fn every_write_begins_at_a_page_and_memory_stays_bounded() {
    let mut staging = Staging::default();
    let sizes = [512, LARGE + 512, LARGE, 300 << 10, AROUND, 3 * AROUND, 700 << 10, 900 << 10];
    for (byte, size) in (1..40).zip(sizes.into_iter().cycle()) {
        assert_eq!(written(&mut staging, size, byte) % PAGE, 0, "{size} bytes");
        assert!(staging.bytes.capacity() <= 2 * AROUND);
    }
}

#[test]
fn large_writes_go_round_and_small_ones_stay() {
    let mut staging = Staging::default();
    let first = written(&mut staging, AROUND, 1);
    let places: Vec<_> = (0..4).map(|_| written(&mut staging, AROUND / 4 + PAGE, 2)).collect();
    let step = AROUND / 4 + PAGE;
    assert_eq!(places, [first, first + step, first + 2 * step, first]);
    assert_eq!([written(&mut staging, 512, 3), written(&mut staging, 512, 4)], [first; 2]);
}
