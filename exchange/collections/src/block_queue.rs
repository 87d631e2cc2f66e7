//! A queue that grows without moving its elements.

use memory::{prefetch, with_huge_pages};
use std::collections::VecDeque;

/// The number of elements per block.
const BLOCK_LEN: usize = 1 << 14;

/// A FIFO queue stored in fixed-size blocks. Drained blocks are reused, so a queue of constant length never
/// allocates.
#[derive(Clone, Debug)]
pub struct BlockQueue<T> {
    /// Full blocks.
    full: VecDeque<Vec<T>>,
    /// The block that is being filled.
    last: Vec<T>,
    /// How many elements of the first block were removed.
    removed: usize,
    len: usize,
    /// Empty blocks.
    spare: Vec<Vec<T>>,
}

impl<T: Copy> BlockQueue<T> {
    /// Preallocates blocks for `capacity` elements.
    pub fn new(capacity: usize) -> Self {
        // The first and the last block may be partly used.
        let count = capacity / BLOCK_LEN + 1;
        let block = |_| with_huge_pages(Vec::with_capacity(BLOCK_LEN));
        let spare = (0..count).map(block).collect();
        Self { full: VecDeque::with_capacity(count), last: block(0), removed: 0, len: 0, spare }
    }

    /// Touches the allocated memory, so that no command waits for a page fault.
    pub fn prefault(&mut self, filler: T) {
        for block in &mut self.spare {
            block.resize(BLOCK_LEN, filler);
            block.clear();
        }
    }

    /// The number of elements.
    #[inline]
    pub fn len(&self) -> usize {
        self.len
    }

    /// Whether there are no elements.
    #[inline]
    pub fn is_empty(&self) -> bool {
        self.len == 0
    }

    /// Appends an element.
    #[inline(always)]
    pub fn push_back(&mut self, element: T) {
        self.push_with(|| element);
    }

    /// Appends an element that is constructed in place.
    #[inline(always)]
    pub fn push_with(&mut self, element: impl FnOnce() -> T) {
        if self.last.len() == BLOCK_LEN {
            self.begin_block();
        }
        memory::push_with(&mut self.last, element);
        self.len = self.len.wrapping_add(1);
        // Prefetch explicitly, because the hardware prefetcher stops at page boundaries.
        prefetch(&self.last, self.last.len().wrapping_add(1));
    }

    #[cold]
    fn begin_block(&mut self) {
        let block = self.spare.pop().unwrap_or_else(|| Vec::with_capacity(BLOCK_LEN));
        self.full.push_back(std::mem::replace(&mut self.last, block));
    }

    /// Removes the first element.
    #[inline]
    pub fn pop_front(&mut self) -> Option<T> {
        let first = *self.full.front().unwrap_or(&self.last).get(self.removed)?;
        self.removed += 1;
        self.len -= 1;
        if self.removed == BLOCK_LEN {
            self.remove_block();
        }
        Some(first)
    }

    #[cold]
    fn remove_block(&mut self) {
        match self.full.pop_front() {
            Some(mut block) => {
                block.clear();
                self.spare.push(block);
            }
            None => self.last.clear(),
        }
        self.removed = 0;
    }

    /// The element at index `behind`, counted from the front.
    #[inline]
    pub fn get(&self, behind: usize) -> Option<&T> {
        let at = self.removed + behind;
        let block =
            if at / BLOCK_LEN == self.full.len() { &self.last } else { self.full.get(at / BLOCK_LEN)? };
        block.get(at % BLOCK_LEN)
    }

    /// The element at index `behind`, counted from the front.
    #[inline]
    pub fn get_mut(&mut self, behind: usize) -> Option<&mut T> {
        let at = self.removed + behind;
        let is_last = at / BLOCK_LEN == self.full.len();
        let block = if is_last { &mut self.last } else { self.full.get_mut(at / BLOCK_LEN)? };
        block.get_mut(at % BLOCK_LEN)
    }

    /// Up to `most` elements from the front. The slice stops early at a block boundary.
    #[inline]
    pub fn front(&self, most: usize) -> &[T] {
        let rest = &self.full.front().unwrap_or(&self.last)[self.removed..];
        &rest[..most.min(rest.len())]
    }

    /// The newest element.
    pub fn last(&self) -> Option<&T> {
        self.get(self.len().checked_sub(1)?)
    }

    /// All elements, the oldest first.
    pub fn iter(&self) -> impl Iterator<Item = &T> + Clone {
        self.full.iter().flatten().chain(&self.last).skip(self.removed)
    }

    /// Removes all elements, and keeps the blocks.
    pub fn clear(&mut self) {
        while !self.full.is_empty() {
            self.remove_block();
        }
        self.last.clear();
        (self.removed, self.len) = (0, 0);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use rand::rngs::SmallRng;
    use rand::{RngExt, SeedableRng};

    #[test]
    fn a_queue_holds_what_was_appended_and_not_removed() {
        let (mut queue, mut known) = (BlockQueue::new(0), VecDeque::new());
        let mut random = SmallRng::seed_from_u64(4);
        for round in 0..40 {
            for number in 0..random.random_range(0..9_000) {
                queue.push_back((round, number));
                known.push_back((round, number));
            }
            for _ in 0..random.random_range(0..9_000) {
                assert_eq!(queue.pop_front(), known.pop_front());
            }
            assert!(queue.iter().eq(known.iter()));
            assert_eq!((queue.len(), queue.last()), (known.len(), known.back()));
            for at in [0, 1, known.len() / 2, known.len(), known.len() + BLOCK_LEN] {
                assert_eq!(queue.get(at), known.get(at));
                assert_eq!(queue.get_mut(at), known.get_mut(at));
            }
            if round == 20 {
                queue.clear();
                known.clear();
            }
        }
    }

    #[test]
    fn a_queue_of_constant_length_needs_no_further_blocks() {
        let mut queue = BlockQueue::new(3 * BLOCK_LEN);
        queue.prefault(1);
        let blocks = queue.full.len() + queue.spare.len();
        for number in 0..20 * BLOCK_LEN {
            if queue.len() == 3 * BLOCK_LEN {
                queue.pop_front();
            }
            queue.push_back(number);
        }
        assert_eq!(queue.full.len() + queue.spare.len(), blocks);
    }
}
