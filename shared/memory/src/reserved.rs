//! A vector that grows in place, inside address space that it reserves up front. Unlike a `Vec`, it therefore
//! never stalls a command to copy its elements, as long as it stays within the reservation.

use super::{HUGE_PAGE_LEN, PAGE_LEN};
use rustix::mm::{Advice, MapFlags, MprotectFlags, ProtFlags, madvise, mmap_anonymous, mprotect, munmap};
use rustix::process::{Resource, getrlimit};
use std::alloc::{Layout, handle_alloc_error};
use std::ffi::c_void;
use std::fmt;
use std::marker::PhantomData;
use std::ops::{Deref, DerefMut};
use std::ptr::{self, NonNull};

/// The minimum capacity after a push has to grow the vector.
const MIN_CAPACITY: usize = 64;
/// Under `ulimit -v`, a vector reserves in advance at most the limit divided by this number, since a process
/// has dozens of these vectors.
const SHARES_OF_LIMIT: usize = 1024;

/// A vector that reserves address space for its expected maximum length, so that it grows without copying its
/// elements. The kernel supplies physical pages on first use. Beyond the reservation, it reallocates like a
/// [`Vec`].
pub struct ReservedVec<T> {
    space: AddressSpace,
    first: NonNull<T>,
    len: usize,
    /// The number of elements whose pages are readable and writable.
    capacity: usize,
    /// The number of elements that fit in the reserved address space.
    most: usize,
    elements: PhantomData<T>,
}

// SAFETY: the vector owns its elements and their memory, as a `Vec` does.
unsafe impl<T: Send> Send for ReservedVec<T> {}
// SAFETY: the vector owns its elements and their memory, as a `Vec` does, and a shared reference to it gives
// only shared access to them.
unsafe impl<T: Sync> Sync for ReservedVec<T> {}

/// A reserved range of virtual addresses, which is unmapped on drop.
struct AddressSpace {
    start: *mut c_void,
    bytes: usize,
}

impl AddressSpace {
    const NONE: Self = Self { start: ptr::null_mut(), bytes: 0 };

    /// Reserves an inaccessible range, which does not count as committed memory. Returns `None` if there is
    /// not enough address space.
    fn reserve(bytes: usize) -> Option<Self> {
        // SAFETY: the kernel chooses addresses that nothing else uses.
        let start = unsafe {
            mmap_anonymous(
                ptr::null_mut(),
                bytes,
                ProtFlags::empty(),
                MapFlags::PRIVATE | MapFlags::NORESERVE,
            )
        };
        Some(Self { start: start.ok()?, bytes })
    }
}

impl Drop for AddressSpace {
    fn drop(&mut self) {
        if self.bytes > 0 {
            // SAFETY: this is exactly the range that was mapped, and its only user, the owning vector, is
            // being dropped too.
            let unmapped = unsafe { munmap(self.start, self.bytes) };
            debug_assert!(unmapped.is_ok(), "the range is the reserved one");
        }
    }
}

impl<T> ReservedVec<T> {
    /// Creates an empty vector with capacity for `capacity` elements and reserved address space for `most`.
    ///
    /// If the address space is limited (`ulimit -v`), the reservation is capped at a small share of that
    /// limit.
    #[must_use]
    pub fn new(capacity: usize, most: usize) -> Self {
        const { assert!(align_of::<T>() <= PAGE_LEN) };
        let mut made = Self {
            space: AddressSpace::NONE,
            first: NonNull::dangling(),
            len: 0,
            capacity: 0,
            most: usize::MAX,
            elements: PhantomData,
        };
        if size_of::<T>() == 0 {
            made.capacity = usize::MAX;
            return made;
        }
        // Reserve extra space so that the first element can be aligned to a huge page.
        let reserve = |elements: usize| {
            let bytes = elements.max(1).checked_mul(size_of::<T>())?.checked_add(HUGE_PAGE_LEN + PAGE_LEN)?;
            Some((AddressSpace::reserve(bytes)?, elements.max(1)))
        };
        let limit = getrlimit(Resource::As).current.and_then(|bytes| usize::try_from(bytes).ok());
        let most = limit.map_or(most, |bytes| most.min(bytes / SHARES_OF_LIMIT / size_of::<T>()));
        let Some((space, most)) = reserve(most.max(capacity)).or_else(|| reserve(capacity)) else {
            handle_alloc_error(Layout::new::<T>())
        };
        let start = space.start.cast::<u8>();
        let first = start.wrapping_add(start.align_offset(HUGE_PAGE_LEN)).cast::<T>();
        made.first = NonNull::new(first).expect("the kernel does not choose the address 0");
        (made.space, made.most) = (space, most);
        made.open(capacity);
        if capacity * size_of::<T>() >= HUGE_PAGE_LEN {
            // Only the initial capacity gets huge pages. Later growth uses normal pages, because zeroing a
            // huge page takes longer than a command should.
            // SAFETY: the vector owns these pages, and the advice changes neither their contents nor their
            // accessibility.
            let advised = unsafe { madvise(first.cast(), capacity * size_of::<T>(), Advice::LinuxHugepage) };
            // Ignore the error from a kernel that does not support huge pages.
            let _ = advised;
        }
        made
    }

    /// Creates an empty vector with address space for `most` elements, intended for randomly accessed data.
    /// The whole reservation uses huge pages, including later growth. The kernel zeroes each huge page on
    /// first use, which takes tens of microseconds.
    #[must_use]
    pub fn with_huge_pages(most: usize) -> Self {
        let made = Self::new(0, most);
        let bytes = made.most.saturating_mul(size_of::<T>()) & !(PAGE_LEN - 1);
        if !made.space.start.is_null() && bytes >= HUGE_PAGE_LEN {
            // SAFETY: the vector owns these pages, and the advice changes neither their contents nor their
            // accessibility.
            let advised = unsafe { madvise(made.first.as_ptr().cast(), bytes, Advice::LinuxHugepage) };
            // Ignore the error from a kernel that does not support huge pages.
            let _ = advised;
        }
        made
    }

    /// Makes the pages of the first `capacity` elements readable and writable. They must fit in the
    /// reservation.
    fn open(&mut self, capacity: usize) {
        let bytes = (capacity * size_of::<T>()).next_multiple_of(PAGE_LEN);
        if bytes > 0 {
            let access = MprotectFlags::READ | MprotectFlags::WRITE;
            // SAFETY: the range starts on a page boundary inside the reservation. It ends at most one page
            // past the last element, and the reservation includes that extra page.
            if unsafe { mprotect(self.first.as_ptr().cast(), bytes, access) }.is_err() {
                handle_alloc_error(Layout::array::<T>(capacity).unwrap_or(Layout::new::<T>()));
            }
        }
        self.capacity = (bytes / size_of::<T>()).min(self.most);
    }

    /// Ensures capacity for `capacity` elements in total. Unlike in `Vec::reserve`, the count is not
    /// additional.
    pub fn reserve(&mut self, capacity: usize) {
        if capacity <= self.capacity {
            return;
        }
        if capacity <= self.most {
            return self.open(capacity);
        }
        let mut moved = Self::new(capacity, capacity.saturating_mul(2));
        // SAFETY: the two allocations are disjoint and both can hold `len` elements. The old vector's length
        // is zeroed next, so only the new one owns the elements.
        unsafe { ptr::copy_nonoverlapping(self.first.as_ptr(), moved.first.as_ptr(), self.len) };
        moved.len = std::mem::take(&mut self.len);
        *self = moved;
    }

    #[cold]
    fn grow(&mut self) {
        let wanted = self.capacity.saturating_mul(2).max(MIN_CAPACITY);
        let is_within = self.capacity < self.most;
        self.reserve(if is_within { wanted.min(self.most) } else { wanted });
    }

    /// Appends an element.
    #[inline(always)]
    pub fn push(&mut self, element: T) {
        self.push_with(|| element);
    }

    /// Appends an element, constructing it in place.
    #[inline(always)]
    pub fn push_with(&mut self, element: impl FnOnce() -> T) {
        let len = self.len;
        if len == self.capacity {
            self.grow();
        }
        // SAFETY: `len < capacity`, so the slot after the last element is writable.
        unsafe { self.first.add(len).write(element()) };
        self.len = len.wrapping_add(1);
    }

    /// Removes the last element.
    pub fn pop(&mut self) -> Option<T> {
        self.len = self.len.checked_sub(1)?;
        // SAFETY: the element is initialized, and the shortened vector no longer owns it.
        Some(unsafe { self.first.add(self.len).read() })
    }

    /// Shortens the vector to `len` elements and drops the rest.
    pub fn truncate(&mut self, len: usize) {
        let count = self.len.saturating_sub(len);
        if count > 0 {
            self.len = len;
            // SAFETY: the elements are initialized, and the shortened vector no longer owns them.
            unsafe { ptr::slice_from_raw_parts_mut(self.first.add(len).as_ptr(), count).drop_in_place() };
        }
    }

    /// Removes all elements.
    pub fn clear(&mut self) {
        self.truncate(0);
    }

    /// Sets the length to `len`, by truncating or by appending clones of `element`.
    pub fn resize(&mut self, len: usize, element: T)
    where
        T: Clone,
    {
        self.truncate(len);
        self.reserve(len);
        while self.len < len {
            self.push(element.clone());
        }
    }
}

impl ReservedVec<crate::Line> {
    /// Creates a vector of `len` zeroed cache lines. The kernel supplies the pages on first use.
    #[must_use]
    pub fn zeroed(len: usize, has_huge_pages: bool) -> Self {
        let mut made = Self::new(if has_huge_pages { len } else { 0 }, len);
        made.reserve(len);
        // No initialization is needed: fresh anonymous memory is zeroed, which is a valid `Line`.
        made.len = len;
        made
    }
}

impl<T> Drop for ReservedVec<T> {
    fn drop(&mut self) {
        self.clear();
    }
}

impl<T> Deref for ReservedVec<T> {
    type Target = [T];

    #[inline]
    fn deref(&self) -> &[T] {
        // SAFETY: the first `len` elements are initialized, and the slice borrows from the vector.
        unsafe { std::slice::from_raw_parts(self.first.as_ptr(), self.len) }
    }
}

impl<T> DerefMut for ReservedVec<T> {
    #[inline]
    fn deref_mut(&mut self) -> &mut [T] {
        // SAFETY: the first `len` elements are initialized, and the slice borrows the vector exclusively.
        unsafe { std::slice::from_raw_parts_mut(self.first.as_ptr(), self.len) }
    }
}

impl<'a, T> IntoIterator for &'a ReservedVec<T> {
    type Item = &'a T;
    type IntoIter = std::slice::Iter<'a, T>;

    fn into_iter(self) -> Self::IntoIter {
        self.iter()
    }
}

impl<'a, T> IntoIterator for &'a mut ReservedVec<T> {
    type Item = &'a mut T;
    type IntoIter = std::slice::IterMut<'a, T>;

    fn into_iter(self) -> Self::IntoIter {
        self.iter_mut()
    }
}

impl<T: Clone> Clone for ReservedVec<T> {
    fn clone(&self) -> Self {
        let mut copy = Self::new(self.len, self.most);
        self.iter().for_each(|element| copy.push(element.clone()));
        copy
    }
}

impl<T: fmt::Debug> fmt::Debug for ReservedVec<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(self).finish()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::rc::Rc;

    #[test]
    fn elements_stay_where_they_are_within_the_reserved_space() {
        let mut list = ReservedVec::new(10, 3_000_000);
        list.push(0_u64);
        let first = list.as_ptr();
        for number in 1..3_000_000 {
            list.push(number);
        }
        assert_eq!(list.as_ptr(), first);
        assert!(list.iter().copied().eq(0..3_000_000));
        assert_eq!(first as usize % HUGE_PAGE_LEN, 0);
        list.push(3_000_000);
        assert!(list.iter().copied().eq(0..=3_000_000), "beyond it they move");
        list.reserve(9_000_000);
        assert_eq!((list.len(), list[2_999_999]), (3_000_001, 2_999_999));
    }

    #[test]
    fn a_vector_with_huge_pages_grows_like_others() {
        let mut list = ReservedVec::with_huge_pages(1 << 20);
        (0..2 << 20).for_each(|number: u64| list.push(number));
        assert!(list.iter().copied().eq(0..2 << 20));
        assert!(ReservedVec::<()>::with_huge_pages(5).is_empty());
    }

    #[test]
    fn each_element_is_dropped_once() {
        let counted = Rc::new(());
        let mut list = ReservedVec::new(0, 70);
        list.resize(200, Rc::clone(&counted));
        assert_eq!(Rc::strong_count(&counted), 201);
        let copy = list.clone();
        assert_eq!((copy.len(), Rc::strong_count(&counted)), (200, 401));
        assert!(list.pop().is_some());
        list.truncate(50);
        assert_eq!(Rc::strong_count(&counted), 251);
        drop((list, copy));
        assert_eq!(Rc::strong_count(&counted), 1);
    }

    #[test]
    fn an_empty_vector_and_one_of_nothing_can_be_used() {
        let mut none: ReservedVec<u32> = ReservedVec::new(0, 0);
        assert_eq!((none.pop(), none.len()), (None, 0));
        none.push(7);
        assert_eq!(&none[..], [7]);
        let mut units = ReservedVec::new(3, 5);
        units.resize(1_000, ());
        assert_eq!(units.clone().len(), 1_000);
    }
}
