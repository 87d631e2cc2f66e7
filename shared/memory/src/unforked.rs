//! Buffers that are excluded from forked child processes (`MADV_DONTFORK`).

use super::advise;
use rustix::mm::Advice;
use std::ops::{Deref, DerefMut};

/// Smaller buffers are not excluded, because they are not worth a separate kernel mapping.
const MIN_BYTES: usize = 256 << 10;

/// A buffer that is not inherited when the process forks, as it does to write a snapshot. This shortens the
/// fork and avoids copy-on-write faults afterwards. A child that accesses the buffer crashes, so the buffer
/// must not be part of an engine's state.
#[derive(Debug)]
pub struct Unforked<T>(Box<[T]>);

impl<T> Unforked<T> {
    /// Takes ownership of `buffer` and excludes it from future forks.
    #[must_use]
    pub fn new(buffer: Vec<T>) -> Self {
        let made = Self(buffer.into_boxed_slice());
        made.advise(Advice::LinuxDontFork);
        made
    }

    fn advise(&self, advice: Advice) {
        if size_of_val(&*self.0) >= MIN_BYTES {
            advise(self.0.as_ptr().cast(), size_of_val(&*self.0), advice);
        }
    }
}

impl<T> Drop for Unforked<T> {
    /// Makes the pages inheritable again, since the allocator may reuse them for data that a child needs.
    fn drop(&mut self) {
        self.advise(Advice::LinuxDoFork);
    }
}

impl<T: Clone> Clone for Unforked<T> {
    fn clone(&self) -> Self {
        Self::new(self.0.to_vec())
    }
}

impl<T> Deref for Unforked<T> {
    type Target = [T];

    #[inline]
    fn deref(&self) -> &[T] {
        &self.0
    }
}

impl<T> DerefMut for Unforked<T> {
    #[inline]
    fn deref_mut(&mut self) -> &mut [T] {
        &mut self.0
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Whether the mapping that contains `address` is flagged "do not copy on fork".
    fn is_left_out(address: usize) -> bool {
        let mut is_inside = false;
        for line in std::fs::read_to_string("/proc/self/smaps").unwrap().lines() {
            let bound = |text| usize::from_str_radix(text, 16).ok();
            let range = line.split(' ').next().and_then(|range| range.split_once('-'));
            if let Some((from, to)) = range.and_then(|(from, to)| bound(from).zip(bound(to))) {
                is_inside = (from..to).contains(&address);
            } else if is_inside && line.starts_with("VmFlags:") {
                return line.split(' ').any(|flag| flag == "dc");
            }
        }
        false
    }

    #[test]
    fn a_large_buffer_is_left_out_of_forks_while_it_exists() {
        let (large, small) = (Unforked::new(vec![7_u8; MIN_BYTES]), Unforked::new(vec![7_u8; 1 << 14]));
        let middle = |buffer: &[u8]| buffer.as_ptr() as usize + buffer.len() / 2;
        let address = middle(&large);
        assert!(is_left_out(address) && !is_left_out(middle(&small)));
        drop(large);
        assert!(!is_left_out(address));
    }
}
