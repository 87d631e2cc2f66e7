//! Low-level memory utilities: vectors that grow without moving, transparent huge pages for large buffers,
//! prefetching, memory shared between processes ([`shared`]), and memory that is freed after its process has
//! exited ([`MemoryKeeper`]).
//!
//! Huge pages reduce TLB misses in a process that accesses hundreds of megabytes at random. They also speed
//! up its exit, since the kernel has fewer pages to free. That matters when an engine dies, because its
//! successor needs the CPU core.
//!
//! Huge page advice and prefetches are only hints. They never change a buffer's contents, and the kernel or
//! CPU may safely ignore them.

#![allow(
    unsafe_code,
    reason = "kernel and processor are advised about memory, and address space is reserved"
)]

mod keeper;
mod reserved;
mod unforked;

pub use keeper::MemoryKeeper;
pub use reserved::ReservedVec;
pub use unforked::Unforked;

pub mod shared;

use rustix::mm::{Advice, madvise};

/// Size of a huge page, in bytes. Smaller buffers are left as they are.
const HUGE_PAGE_LEN: usize = 2 << 20;
/// Size of an ordinary page, in bytes. `madvise` takes an address that is a multiple of it.
const PAGE_LEN: usize = 4 << 10;
/// Size of a cache line, in bytes.
const CACHE_LINE_LEN: usize = 64;

/// Limits the number of malloc arenas under `ulimit -v`. By default glibc reserves a 64 MiB arena per thread,
/// up to eight per core, which could exhaust the address space. Call this before starting any threads.
pub fn fit_allocator_to_address_space() {
    #[cfg(target_env = "gnu")]
    if let Some(limit) = rustix::process::getrlimit(rustix::process::Resource::As).current {
        // Allow one 64 MiB arena per GiB, so that arenas reserve only 1/16 of the address space.
        let arenas = i32::try_from(limit >> 30).unwrap_or(i32::MAX).max(1);
        // SAFETY: `mallopt` only sets an allocator parameter, under the allocator's own lock.
        unsafe { libc::mallopt(libc::M_ARENA_MAX, arenas) };
    }
}

/// Returns the same vector after advising the kernel to back its allocation with huge pages. The kernel
/// decides that when a page is first touched, so call this on a vector that was just allocated.
#[must_use]
pub fn with_huge_pages<T>(buffer: Vec<T>) -> Vec<T> {
    let bytes = buffer.capacity() * size_of::<T>();
    if bytes >= HUGE_PAGE_LEN + buffer.as_ptr().cast::<u8>().align_offset(PAGE_LEN) {
        advise(buffer.as_ptr().cast(), bytes, Advice::LinuxHugepage);
    }
    buffer
}

/// Calls `madvise` on the whole pages within a range. The caller must own the range, and `advice` must
/// preserve the pages' contents.
fn advise(first: *const u8, bytes: usize, advice: Advice) {
    let skipped = first.align_offset(PAGE_LEN);
    let whole = bytes.saturating_sub(skipped) & !(PAGE_LEN - 1);
    // SAFETY: the pages lie within the caller's allocation, and the advice changes neither their contents nor
    // their accessibility in this process.
    let advised = unsafe { madvise(first.wrapping_add(skipped).cast_mut().cast(), whole, advice) };
    // Ignore errors. A kernel that does not support the advice leaves the pages unchanged.
    let _ = advised;
}

/// Appends an element, constructing it in place. [`Vec::push`] would build the element on the stack, keep it
/// there across a possible reallocation, and then copy it.
#[inline(always)]
pub fn push_with<T>(vector: &mut Vec<T>, element: impl FnOnce() -> T) {
    let len = vector.len();
    if len == vector.capacity() {
        std::hint::cold_path();
        vector.reserve(1);
    }
    // SAFETY: the vector has capacity for one more element, which is initialized before the length is
    // increased.
    unsafe {
        vector.as_mut_ptr().add(len).write(element());
        vector.set_len(len.wrapping_add(1));
    }
}

/// Prefetches the cache lines of `elements[at]`. An out-of-bounds `at` is harmless, because the address is
/// never dereferenced.
#[inline(always)]
pub fn prefetch<T>(elements: &[T], at: usize) {
    let first = elements.as_ptr().wrapping_add(at).cast::<u8>();
    for line in 0..size_of::<T>().div_ceil(CACHE_LINE_LEN) {
        prefetch_line(first.wrapping_add(line * CACHE_LINE_LEN));
    }
}

/// Prefetches the cache lines of `bytes`.
#[inline]
pub fn prefetch_bytes(bytes: &[u8]) {
    bytes.chunks(CACHE_LINE_LEN).for_each(|line| prefetch_line(line.as_ptr()));
}

#[inline(always)]
fn prefetch_line(address: *const u8) {
    #[cfg(target_arch = "x86_64")]
    {
        use std::arch::x86_64::{_MM_HINT_T0, _mm_prefetch};
        // SAFETY: the instruction is a hint. It reads nothing that the program can see, and ignores invalid
        // addresses.
        unsafe { _mm_prefetch::<_MM_HINT_T0>(address.cast()) };
    }
    #[cfg(not(target_arch = "x86_64"))]
    let _ = address;
}

/// The number of `u32` words in a cache line.
pub const LINE_WORDS: usize = CACHE_LINE_LEN / size_of::<u32>();

/// An aligned cache line of `u32` words.
#[derive(Clone, Copy, Debug, Default)]
#[repr(C, align(64))]
pub struct Line(pub [u32; LINE_WORDS]);

/// Returns a bitmask in which bit `i` is set if `line[i] & mask == wanted`.
#[inline(always)]
#[must_use]
pub fn matching_words(line: &[u32; LINE_WORDS], mask: u32, wanted: u32) -> u32 {
    #[cfg(target_arch = "x86_64")]
    {
        use std::arch::x86_64::{
            __m128i, _mm_and_si128, _mm_cmpeq_epi32, _mm_loadu_si128, _mm_movemask_epi8, _mm_packs_epi16,
            _mm_packs_epi32, _mm_set1_epi32,
        };
        // SAFETY: every x86-64 CPU supports SSE2. The unaligned loads read exactly the sixteen words of the
        // line, four at a time.
        unsafe {
            let (mask, wanted) = (_mm_set1_epi32(mask.cast_signed()), _mm_set1_epi32(wanted.cast_signed()));
            let words = line.as_ptr().cast::<__m128i>();
            let four =
                |quarter| _mm_cmpeq_epi32(_mm_and_si128(_mm_loadu_si128(words.add(quarter)), mask), wanted);
            // Each comparison yields -1 or 0, so packing the 32-bit lanes into 8 bits loses nothing.
            let (low, high) = (_mm_packs_epi32(four(0), four(1)), _mm_packs_epi32(four(2), four(3)));
            _mm_movemask_epi8(_mm_packs_epi16(low, high)).cast_unsigned()
        }
    }
    #[cfg(not(target_arch = "x86_64"))]
    line.iter().rev().fold(0, |found, word| found << 1 | u32::from(word & mask == wanted))
}

/// Returns a bitmask in which bit `i` is set if `tags[i] == wanted`.
#[inline(always)]
#[must_use]
pub fn matching_tags(tags: &[u16; 10], wanted: u16) -> u32 {
    #[cfg(target_arch = "x86_64")]
    {
        use std::arch::x86_64::{
            _mm_cmpeq_epi16, _mm_loadu_si128, _mm_movemask_epi8, _mm_packs_epi16, _mm_set1_epi16,
        };
        // SAFETY: every x86-64 CPU supports SSE2. The unaligned loads read tags 0 to 7 and 2 to 9, which are
        // in bounds.
        let found = unsafe {
            let eight = |first| {
                _mm_cmpeq_epi16(
                    _mm_loadu_si128(tags.as_ptr().add(first).cast()),
                    _mm_set1_epi16(wanted.cast_signed()),
                )
            };
            _mm_movemask_epi8(_mm_packs_epi16(eight(0), eight(2))).cast_unsigned()
        };
        found & 0xFF | found >> 6 & 0x300
    }
    #[cfg(not(target_arch = "x86_64"))]
    tags.iter().rev().fold(0, |found, tag| found << 1 | u32::from(*tag == wanted))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_of_ten_tags_has_its_own_bit() {
        for bits in 0..1 << 10 {
            let tags = std::array::from_fn(|at| if bits >> at & 1 == 1 { 0x8001 } else { 1 });
            assert_eq!(matching_tags(&tags, 0x8001), bits);
        }
    }

    #[test]
    fn matching_words_are_found_in_every_place() {
        let line: [u32; LINE_WORDS] = std::array::from_fn(|at| (at as u32) << 28 | 7);
        for at in 0..LINE_WORDS {
            assert_eq!(matching_words(&line, 0xF000_0000, line[at] & 0xF000_0000), 1 << at);
        }
        assert_eq!(matching_words(&line, 0xFF, 7), 0xFFFF);
        assert_eq!(matching_words(&line, u32::MAX, 8), 0);
    }

    #[test]
    fn contents_and_capacity_stay_as_they_were() {
        for elements in [0, 1, 1 << 12, 1 << 19, (1 << 19) + 77] {
            let mut buffer = with_huge_pages(vec![7_u64; elements]);
            assert_eq!(buffer.len(), elements);
            buffer.push(8);
            assert!(buffer[..elements].iter().all(|number| *number == 7));
        }
        let buffer = with_huge_pages(Vec::<u8>::with_capacity(5 << 20));
        assert!(buffer.is_empty() && buffer.capacity() >= 5 << 20);
        assert_eq!(with_huge_pages(vec![(); 9]).len(), 9);
    }

    #[test]
    fn any_element_can_be_prefetched_even_one_that_does_not_exist() {
        let elements = [[1_u64; 24]; 3];
        for at in [0, 2, 3, 1 << 40, usize::MAX] {
            prefetch(&elements, at);
        }
        prefetch::<u64>(&[], 0);
        assert_eq!(elements, [[1; 24]; 3]);
    }
}
