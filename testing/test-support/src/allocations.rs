//! An allocator that counts, for tests of paths that must not allocate.
//!
//! ```
//! # use test_support::allocations::{self, CountingAllocator};
//! #[global_allocator]
//! static ALLOCATOR: CountingAllocator = CountingAllocator;
//!
//! let before = allocations::count();
//! drop(Box::new(1));
//! assert_eq!(allocations::count() - before, 1);
//! ```

#![allow(unsafe_code, reason = "an allocator is unsafe by its trait")]

use std::alloc::{GlobalAlloc, Layout, System};
use std::cell::Cell;

thread_local! {
    static COUNT: Cell<u64> = const { Cell::new(0) };
    static LIVE_BYTES: Cell<usize> = const { Cell::new(0) };
}

/// The number of allocations and reallocations by this thread.
#[must_use]
pub fn count() -> u64 {
    COUNT.get()
}

/// The bytes that this thread has allocated and not freed.
#[must_use]
pub fn live_bytes() -> usize {
    LIVE_BYTES.get()
}

/// The system's allocator, with counters for each thread.
#[derive(Clone, Copy, Debug)]
pub struct CountingAllocator;

// SAFETY: every call is passed on unchanged to the system's allocator, which keeps the contract. The counters are plain
// thread-local cells without destructors, so counting neither allocates nor unwinds.
unsafe impl GlobalAlloc for CountingAllocator {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        COUNT.set(COUNT.get() + 1);
        LIVE_BYTES.set(LIVE_BYTES.get().wrapping_add(layout.size()));
        // SAFETY: the caller keeps the contract of `alloc`, which is the system's.
        unsafe { System.alloc(layout) }
    }

    unsafe fn dealloc(&self, pointer: *mut u8, layout: Layout) {
        LIVE_BYTES.set(LIVE_BYTES.get().wrapping_sub(layout.size()));
        // SAFETY: `pointer` came from `alloc` or `realloc`, and so from the system's allocator with this layout.
        unsafe { System.dealloc(pointer, layout) }
    }

    unsafe fn realloc(&self, pointer: *mut u8, layout: Layout, new_size: usize) -> *mut u8 {
        COUNT.set(COUNT.get() + 1);
        LIVE_BYTES.set(LIVE_BYTES.get().wrapping_add(new_size).wrapping_sub(layout.size()));
        // SAFETY: as for `dealloc`; the caller keeps the contract of `realloc`, which is the system's.
        unsafe { System.realloc(pointer, layout, new_size) }
    }
}
