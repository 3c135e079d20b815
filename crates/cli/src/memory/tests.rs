use std::hint::black_box;

#[derive(Clone, Copy, Debug, Default, PartialEq)]
#[repr(align(8192))]
struct Wide(u8);

fn stays_aligned<T: Clone + Default>() {
    let mut kept = Vec::new();
    for length in 1..40 {
        let mut block = Vec::<T>::with_capacity(length);
        assert!(black_box(block.as_ptr()).is_aligned());
        block.resize(3 * length, T::default());
        assert!(black_box(block.as_ptr()).is_aligned());
        kept.push(block);
    }
}

#[test]
fn blocks_are_aligned_when_new_and_when_grown() {
    stays_aligned::<u64>();
    stays_aligned::<u128>();
    stays_aligned::<Wide>();
}
