//! CRC-32C (Castagnoli; RFC 3720, appendix B.4), the checksum of all that is stored. An entry goes through it three
//! times on each node, so the library is one that folds with carry-less multiplication where the processor has it.

use crc_fast::{CrcAlgorithm, Digest};

/// The checksum of `bytes`.
pub fn crc32c(bytes: &[u8]) -> u32 {
    crc_fast::crc32_iscsi(bytes)
}

/// The checksum of what has the checksum `before`, followed by `bytes`.
pub fn crc32c_append(before: u32, bytes: &[u8]) -> u32 {
    let mut digest = Digest::new_with_init_state(CrcAlgorithm::Crc32Iscsi, u64::from(!before));
    digest.update(bytes);
    u32::try_from(digest.finalize()).expect("32 bits")
}

#[cfg(test)]
mod tests;
