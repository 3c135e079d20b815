use super::*;

fn bit_by_bit(bytes: &[u8]) -> u32 {
    let shift = |crc: u32, _| (crc >> 1) ^ ((crc & 1) * 0x82f6_3b78);
    !bytes.iter().fold(!0, |crc, byte| (0..8).fold(crc ^ u32::from(*byte), shift))
}

/// The library takes other ways for other lengths and places in memory.
#[test]
fn whole_or_in_two_pieces_it_is_that_of_the_definition() {
    assert_eq!(bit_by_bit(&[0; 32]), 0x8a91_36aa, "the RFC's first example");
    let mut prng = stdx::Prng::new(1);
    let bytes: Vec<u8> = (0..70_000).map(|_| prng.next_u64() as u8).collect();
    for len in (0..1_200).chain([4_096, 65_537]) {
        let whole = &bytes[len % 67..][..len];
        let (head, tail) = whole.split_at(prng.range(0, len as u64) as usize);
        assert_eq!(crc32c(whole), bit_by_bit(whole), "{len} bytes");
        assert_eq!(crc32c_append(crc32c(head), tail), crc32c(whole), "{len} bytes in two");
    }
}
