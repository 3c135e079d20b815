//! mimalloc, asked for an alignment only where it would not give it anyway, as `std` asks the system's allocator.
//!
//! Its binding always asks. mimalloc 3 then takes a slow path whenever it has no free block of that size at hand, and
//! adds the alignment to the size. A size that fills its class is so served from the next one, and is never at hand.

use libmimalloc_sys::{mi_malloc, mi_realloc};
use mimalloc::MiMalloc;
use std::alloc::{GlobalAlloc, Layout};

/// Every block is aligned so: while it is free it holds a pointer.
const NATURAL: usize = align_of::<usize>();

pub(crate) struct Allocator;

#[expect(unsafe_code, reason = "no allocator is without")]
// SAFETY: each call goes on to mimalloc with what its caller has vouched for, and mimalloc resizes and frees a block
// whichever of its functions has made it.
unsafe impl GlobalAlloc for Allocator {
    #[inline]
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        match layout.align() {
            ..=NATURAL => unsafe { mi_malloc(layout.size()).cast() },
            _ => unsafe { MiMalloc.alloc(layout) },
        }
    }

    #[inline]
    unsafe fn realloc(&self, block: *mut u8, layout: Layout, size: usize) -> *mut u8 {
        match layout.align() {
            ..=NATURAL => unsafe { mi_realloc(block.cast(), size).cast() },
            _ => unsafe { MiMalloc.realloc(block, layout, size) },
        }
    }

    #[inline]
    unsafe fn alloc_zeroed(&self, layout: Layout) -> *mut u8 {
        unsafe { MiMalloc.alloc_zeroed(layout) }
    }

    #[inline]
    unsafe fn dealloc(&self, block: *mut u8, layout: Layout) {
        unsafe { MiMalloc.dealloc(block, layout) }
    }
}
