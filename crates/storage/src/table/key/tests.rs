use super::Key;

/// A table compares keys only where their hashes are equal: none of its tests would see a mistake here.
#[test]
fn every_byte_and_the_length_tell_keys_apart() {
    for len in 0..40 {
        let mut bytes = vec![0; len];
        let key = Key::from(&bytes[..]);
        assert!(key.is(&bytes) && !key.is(&vec![0; len + 1]), "{len} bytes");
        for at in 0..len {
            bytes[at] = 1;
            assert!(!key.is(&bytes), "byte {at} of {len}");
            bytes[at] = 0;
        }
    }
}
