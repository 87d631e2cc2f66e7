//! A table indexed by number, which grows without moving its entries.

use memory::prefetch;
use std::ops::{Index, IndexMut};

/// The number of entries per chunk.
const CHUNK_LEN: usize = 1 << 10;

/// A table whose entries all start with the same value. Entries within the initial capacity are contiguous.
/// Later ones live in chunks that are allocated on first write, so raising the capacity neither copies nor
/// initialises entries.
#[derive(Clone, Debug, Default)]
pub struct Registry<T> {
    first: Vec<T>,
    further: Vec<Option<Box<[T]>>>,
    len: usize,
    initial: T,
    /// One more than the highest index passed to `mark_used`.
    used: usize,
}

impl<T: Clone> Registry<T> {
    /// A table of `len` entries with the value `initial`.
    pub fn new(len: u32, initial: T) -> Self {
        let len = len as usize;
        Self { first: vec![initial.clone(); len], further: Vec::new(), len, initial, used: 0 }
    }

    /// Raises the number of entries.
    pub fn raise(&mut self, len: u32) {
        self.len = self.len.max(len as usize);
        self.further.resize((self.len - self.first.len()).div_ceil(CHUNK_LEN), None);
    }

    /// Records that this index is in use, raising the high-water mark `used`.
    pub fn mark_used(&mut self, at: u32) {
        self.used = self.used.max(at as usize + 1);
    }

    /// One more than the highest number that is in use; 0 if none is.
    pub fn used(&self) -> usize {
        self.used
    }

    /// Returns `None` if `at` is out of range.
    #[inline]
    pub fn get(&self, at: usize) -> Option<&T> {
        match self.first.get(at) {
            None if at < self.len => Some(self.get_further(at)),
            found => found,
        }
    }

    /// A cheaper `get` that finds only entries within the initial capacity.
    #[inline(always)]
    pub fn near(&self, at: u32) -> Option<&T> {
        self.first.get(at as usize)
    }

    /// A cheaper `get_mut` that finds only entries within the initial capacity.
    #[inline(always)]
    pub fn near_mut(&mut self, at: u32) -> Option<&mut T> {
        self.first.get_mut(at as usize)
    }

    #[inline]
    fn get_further(&self, at: usize) -> &T {
        let at = at - self.first.len();
        self.further[at / CHUNK_LEN].as_ref().map_or(&self.initial, |chunk| &chunk[at % CHUNK_LEN])
    }

    /// Returns `None` if `at` is out of range. Allocates the entry's chunk if needed.
    #[inline(always)]
    pub fn get_mut(&mut self, at: usize) -> Option<&mut T> {
        if at < self.first.len() {
            return self.first.get_mut(at);
        }
        if at < self.len { Some(self.get_further_mut(at)) } else { None }
    }

    #[cold]
    fn get_further_mut(&mut self, at: usize) -> &mut T {
        let at = at - self.first.len();
        let initial = &self.initial;
        let chunk =
            self.further[at / CHUNK_LEN].get_or_insert_with(|| vec![initial.clone(); CHUNK_LEN].into());
        &mut chunk[at % CHUNK_LEN]
    }

    /// All entries, by number.
    pub fn iter(&self) -> impl Iterator<Item = &T> + Clone {
        self.first.iter().chain((self.first.len()..self.len).map(|at| self.get_further(at)))
    }

    /// Iterates over the allocated entries with their indexes. Unallocated chunks are skipped, since they
    /// still have the initial value.
    pub fn iter_mut(&mut self) -> impl Iterator<Item = (usize, &mut T)> {
        let begin = self.first.len();
        let chunks = self.further.iter_mut().enumerate();
        let further = chunks.filter_map(|(nth, chunk)| Some((nth, chunk.as_mut()?)));
        let further = further.flat_map(move |(nth, chunk)| (begin + nth * CHUNK_LEN..).zip(chunk.iter_mut()));
        self.first.iter_mut().enumerate().chain(further)
    }

    /// Prefetches an entry. `at` may be out of bounds.
    #[inline]
    pub fn prefetch(&self, at: usize) {
        prefetch(&self.first, at);
    }
}

impl<T: Clone> Index<usize> for Registry<T> {
    type Output = T;

    #[inline(always)]
    fn index(&self, at: usize) -> &T {
        self.get(at).expect("the number is below the limit")
    }
}

impl<T: Clone> IndexMut<usize> for Registry<T> {
    #[inline(always)]
    fn index_mut(&mut self, at: usize) -> &mut T {
        self.get_mut(at).expect("the number is below the limit")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn entries_begin_with_the_same_value_also_beyond_the_first_length() {
        let mut registry = Registry::new(3, 7_u32);
        registry[1] = 1;
        assert_eq!(registry.get(3), None);
        assert_eq!(registry.get_mut(3), None);
        registry.raise(5_000);
        assert_eq!((registry[1], registry[2], registry[4_999], registry.get(5_000)), (1, 7, 7, None));
        registry[4_000] = 4;
        registry.raise(6_000);
        registry.raise(10);
        registry[5_999] = 5;
        let changed = |number: usize| match number {
            1 => 1,
            4_000 => 4,
            5_999 => 5,
            _ => 7,
        };
        assert!(registry.iter().copied().eq((0..6_000).map(changed)));
        let found: Vec<_> = registry.iter_mut().filter(|(_, entry)| **entry != 7).map(|(at, _)| at).collect();
        assert_eq!(found, [1, 4_000, 5_999]);
        assert_eq!(registry.further.iter().flatten().count(), 2, "chunks without a change are not made");
        registry.prefetch(usize::MAX);
    }
}
