//! Memory-mapped files that are shared between processes. They are accessed as atomic 64-bit words, because
//! another process may write to them at any time.
//!
//! A file must not be truncated while it is mapped, since accessing the missing pages raises `SIGBUS`. The
//! files are therefore owned by one user and kept in that user's directory, and the programs that map them
//! only ever unlink them.

use memmap2::{MmapOptions, MmapRaw};
use std::fs::File;
use std::io;
use std::sync::atomic::{AtomicU64, Ordering};

/// Length of a word in bytes.
pub const WORD_LEN: usize = size_of::<u64>();

/// A writable mapping of a shared file.
#[derive(Debug)]
pub struct SharedWords(MmapRaw);

impl SharedWords {
    /// Maps a whole file for reading and writing.
    ///
    /// # Errors
    /// `mmap` fails, or the file is empty.
    pub fn map(file: &File) -> io::Result<Self> {
        MmapOptions::new().map_raw(file).and_then(non_empty).map(Self)
    }

    /// All words.
    #[must_use]
    pub fn words(&self) -> &[AtomicU64] {
        words(&self.0)
    }
}

/// A read-only mapping of a file that other processes write.
#[derive(Debug)]
pub struct ObservedWords(MmapRaw);

impl ObservedWords {
    /// Maps a whole file read-only.
    ///
    /// # Errors
    /// `mmap` fails, or the file is empty.
    pub fn map(file: &File) -> io::Result<Self> {
        MmapOptions::new().map_raw_read_only(file).and_then(non_empty).map(Self)
    }

    /// Number of words.
    #[must_use]
    pub fn count(&self) -> usize {
        words(&self.0).len()
    }

    /// Loads a word with relaxed ordering. Follow it with `fence(Acquire)` if ordering is needed.
    ///
    /// # Panics
    /// If `at` is out of bounds.
    #[must_use]
    #[inline]
    pub fn load(&self, at: usize) -> u64 {
        // Relaxed loads are the only atomic operations allowed on read-only memory.
        words(&self.0)[at].load(Ordering::Relaxed)
    }

    /// Appends the bytes of `count` words, starting at word `at`, to `out`.
    ///
    /// # Panics
    /// If the range is out of bounds.
    pub fn copy(&self, at: usize, count: usize, out: &mut Vec<u8>) {
        let begin = out.len();
        out.resize(begin + count * WORD_LEN, 0);
        let words = &words(&self.0)[at..at + count];
        for (word, bytes) in words.iter().zip(out[begin..].as_chunks_mut::<WORD_LEN>().0) {
            *bytes = word.load(Ordering::Relaxed).to_ne_bytes();
        }
    }
}

fn non_empty(map: MmapRaw) -> io::Result<MmapRaw> {
    if map.len() < WORD_LEN {
        return Err(io::Error::new(io::ErrorKind::UnexpectedEof, "the file is empty"));
    }
    Ok(map)
}

#[inline]
fn words(map: &MmapRaw) -> &[AtomicU64] {
    // SAFETY: the mapping is page-aligned and keeps this length for the lifetime of `map`. Every bit pattern
    // is a valid `AtomicU64`, and concurrent writes by other processes are equivalent to writes by other
    // threads. A read-only mapping is accessed only with relaxed loads, because `ObservedWords` never exposes
    // the slice.
    unsafe { std::slice::from_raw_parts(map.as_ptr().cast::<AtomicU64>(), map.len() / WORD_LEN) }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn file(length: u64) -> (tempfile::TempDir, std::path::PathBuf) {
        let directory = tempfile::tempdir().expect("a directory");
        let path = directory.path().join("words");
        File::create(&path).and_then(|file| file.set_len(length)).expect("a file");
        (directory, path)
    }

    #[test]
    fn what_one_mapping_writes_another_one_reads() {
        let (_directory, path) = file(4096 + 5);
        let own = File::options().read(true).write(true).open(&path).expect("it exists");
        let own = SharedWords::map(&own).expect("mapped");
        let other = ObservedWords::map(&File::open(&path).expect("it exists")).expect("mapped");
        assert_eq!((own.words().len(), other.count()), (512, 512), "whole words only");
        own.words()[511].store(u64::from_ne_bytes(*b"the last"), Ordering::Relaxed);
        assert_eq!(other.load(511), u64::from_ne_bytes(*b"the last"));
        let mut bytes = b"and ".to_vec();
        other.copy(510, 2, &mut bytes);
        assert_eq!(bytes, b"and \0\0\0\0\0\0\0\0the last");
    }

    #[test]
    fn an_empty_file_is_refused() {
        let (_directory, path) = file(0);
        assert!(ObservedWords::map(&File::open(&path).expect("it exists")).is_err());
    }
}
