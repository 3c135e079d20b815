//! The memory from which the disk takes what is written.

/// A disk takes bytes that begin at a page without copying them first ([`crate::Disk::write_at`]).
const PAGE: usize = 4096;
/// Writes of this size follow one another through [`AROUND`] bytes. What a device has just read is slow to write
/// again: 128 KiB were copied to the same place in 22 us, and to the next in 6.5 (docs/performance.md).
const LARGE: usize = 16 << 10;
const AROUND: usize = 2 << 20;

/// Holds one write at a time.
#[derive(Debug, Default)]
pub(super) struct Staging {
    bytes: Vec<u8>,
    /// Where the write begins.
    start: usize,
}

impl Staging {
    /// Begins a write of `size` bytes: they are to be appended to the answer, and nothing else done with it.
    pub(super) fn begin(&mut self, size: u64) -> &mut Vec<u8> {
        let size = usize::try_from(size).expect("it is in memory already");
        if size < LARGE || self.bytes.len() + size > AROUND {
            self.bytes.clear();
        }
        // Before the place is chosen, since growing moves it.
        self.bytes.reserve(size + PAGE);
        self.start = self.bytes.len() + self.bytes.as_ptr_range().end.align_offset(PAGE);
        self.bytes.resize(self.start, 0);
        &mut self.bytes
    }

    /// What was appended since [`Staging::begin`].
    pub(super) fn write(&self) -> &[u8] {
        &self.bytes[self.start..]
    }

    /// The write is done: a huge one must not pin its size in memory.
    pub(super) fn end(&mut self) {
        if self.bytes.capacity() > 2 * AROUND {
            *self = Staging::default();
        }
    }
}

#[cfg(test)]
mod tests;
