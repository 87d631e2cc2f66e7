//! A list that grows without moving its elements.

use memory::{ReservedVec, prefetch};
use std::ops::{Deref, DerefMut};

/// The virtual address space reserved for each list, in bytes.
const RESERVED: usize = 8 << 30;

/// A vector that reserves enough address space for the largest possible ledger, so pushing never copies
/// elements. The kernel allocates physical pages on first use.
#[derive(Debug)]
pub(crate) struct GrowingList<T>(ReservedVec<T>);

impl<T> GrowingList<T> {
    pub(crate) fn new() -> Self {
        Self(ReservedVec::with_huge_pages(RESERVED / size_of::<T>()))
    }

    #[inline]
    pub(crate) fn push(&mut self, element: T) {
        self.0.push(element);
    }

    pub(crate) fn pop(&mut self) -> Option<T> {
        self.0.pop()
    }

    /// Prefetches an element. `at` may be out of bounds.
    #[inline]
    pub(crate) fn prefetch(&self, at: usize) {
        prefetch(&self.0, at);
    }
}

impl<T: Clone> Clone for GrowingList<T> {
    fn clone(&self) -> Self {
        let mut copy = Self::new();
        self.iter().for_each(|element| copy.push(element.clone()));
        copy
    }
}

impl<T> Deref for GrowingList<T> {
    type Target = [T];

    #[inline]
    fn deref(&self) -> &[T] {
        &self.0
    }
}

impl<T> DerefMut for GrowingList<T> {
    #[inline]
    fn deref_mut(&mut self) -> &mut [T] {
        &mut self.0
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn elements_stay_where_they_are() {
        const COUNT: u32 = 3 << 20;
        let mut list = GrowingList::new();
        list.push(0_u32);
        let first = std::ptr::from_ref(&list[0]);
        (1..COUNT).for_each(|number| list.push(number));
        assert_eq!(std::ptr::from_ref(&list[0]), first);
        assert!(list.clone().iter().copied().eq(0..COUNT));
        list.prefetch(usize::MAX);
    }
}
