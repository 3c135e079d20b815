//! What of a key decides its place.

use xxhash_rust::xxh3::xxh3_128;

/// What of a key counts in a keyspace: not its name.
pub fn own<'a>(keyspace: &str, key: &'a [u8]) -> &'a [u8] {
    let named = key.strip_prefix(keyspace.as_bytes()).and_then(|rest| rest.strip_prefix(b":"));
    named.unwrap_or(key)
}

/// The part of a key that decides its place: what stands between the first `{` and the next `}`, if that is not empty;
/// else the whole key. So `{user7}:cart` and `{user7}:name` are always together (Redis Cluster specification, "Hash
/// tags").
pub fn decisive(key: &[u8]) -> &[u8] {
    let after = |bytes: &[u8], wanted: u8| bytes.iter().position(|byte| *byte == wanted);
    let Some(open) = after(key, b'{') else { return key };
    match after(&key[open + 1..], b'}') {
        None | Some(0) => key,
        Some(length) => &key[open + 1..][..length],
    }
}

/// The name by which a directory places a key: the decisive part of it up to the first `:`.
pub fn name(key: &[u8]) -> &[u8] {
    decisive(key).split(|byte| *byte == b':').next().unwrap_or_default()
}

/// Where a key is on the ring of 2^128 positions.
pub fn position(key: &[u8]) -> u128 {
    xxh3_128(decisive(key))
}
