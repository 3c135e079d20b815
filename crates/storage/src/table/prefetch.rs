//! Asking the processor for memory that will be read soon. Unlike a read that nobody needs, it lets the instructions
//! behind it finish meanwhile.

use stdx::Bytes;

/// A processor fetches so many bytes at once.
const LINE: usize = 64;
/// Beyond so many bytes it reads ahead by itself.
const MOST: usize = 8 * LINE;
/// The second cache, which can wait for more lines at a time than the first.
const SECOND: i32 = 1;

fn lines(first: *const u8, len: usize) {
    let (mut line, end) =
        (first.wrapping_sub(first.addr() % LINE), first.wrapping_add(len.min(MOST)));
    while line < end {
        branches::prefetch_read_data::<u8, SECOND>(line);
        line = line.wrapping_add(LINE);
    }
}

/// `value` will be read soon: a hint that changes nothing.
pub fn prefetch<T: ?Sized>(value: &T) {
    lines(core::ptr::from_ref(value).cast(), size_of_val(value));
}

/// As [`prefetch`], with the counts that stand before shared bytes: whoever takes or writes them looks there first.
pub fn prefetch_shared(bytes: &Bytes) {
    const COUNTS: usize = 2 * size_of::<usize>();
    lines(bytes.as_ptr().wrapping_sub(COUNTS), COUNTS + bytes.len());
}
