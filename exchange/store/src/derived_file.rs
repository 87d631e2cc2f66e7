//! A file whose contents are derived deterministically from the events, so that a replay produces the same
//! bytes. Retention may have [removed](crate::archived) a prefix of the file.

use crate::archived;
use std::fs::{File, OpenOptions};
use std::io;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

/// An append-only file that tolerates replay: bytes that it already holds are compared instead of rewritten.
/// On a mismatch, caused by a diverged history or a different release, the file is truncated and rewritten
/// from there.
#[derive(Debug)]
pub struct DerivedFile {
    path: PathBuf,
    file: File,
    /// The length of the prefix that is known to match the events. Appends continue here.
    verified: u64,
    length: u64,
    /// The length of the prefix that retention has removed.
    removed: u64,
    /// Buffer for the comparison.
    existing: Vec<u8>,
}

impl DerivedFile {
    /// Opens or creates a file whose first `verified` bytes are known to be valid.
    ///
    /// # Errors
    /// The file cannot be opened.
    pub fn open(path: &Path, verified: u64) -> io::Result<Self> {
        let file = OpenOptions::new().read(true).write(true).create(true).truncate(false).open(path)?;
        let (length, removed) = (file.metadata()?.len(), archived::first_kept(&file)?);
        let (path, verified) = (path.into(), verified.min(length));
        Ok(Self { path, file, verified, length, removed, existing: Vec::new() })
    }

    /// Opens a file for appending at offset `from`. A shorter file is extended with a hole, which is treated
    /// like a removed prefix.
    ///
    /// # Errors
    /// The file cannot be opened or extended.
    pub fn open_with_gap(path: &Path, from: u64) -> io::Result<Self> {
        let mut opened = Self::open(path, from)?;
        if opened.length < from {
            opened.file.set_len(from)?;
            (opened.length, opened.verified, opened.removed) = (from, from, from);
        }
        Ok(opened)
    }

    /// Appends `bytes` after the verified prefix. Bytes that the file already holds are only compared.
    ///
    /// # Errors
    /// The file cannot be read or written.
    pub fn append(&mut self, bytes: &[u8]) -> io::Result<()> {
        let known = usize::try_from(self.length - self.verified).unwrap_or(usize::MAX).min(bytes.len());
        let (again, new) = bytes.split_at(known);
        // Skip bytes in the removed prefix. They cannot be compared, and had been verified before removal.
        let removed = usize::try_from(self.removed.saturating_sub(self.verified)).unwrap_or(usize::MAX);
        let removed = removed.min(known);
        self.existing.resize(known - removed, 0);
        self.file.read_exact_at(&mut self.existing, self.verified + removed as u64)?;
        if self.existing == again[removed..] {
            self.verified += known as u64;
            return self.write(new);
        }
        tracing::warn!(
            file = %self.path.display(), from = self.verified, length = self.length,
            "this file was written from other events or by another release: rewriting it from here on"
        );
        self.file.set_len(self.verified)?;
        self.length = self.verified;
        self.removed = self.removed.min(self.verified);
        self.write(bytes)
    }

    /// The length of the prefix that is known to match the events.
    #[must_use]
    pub fn verified_len(&self) -> u64 {
        self.verified
    }

    /// Reads verified bytes from an offset on.
    ///
    /// # Errors
    /// The file cannot be read, or is too short.
    pub fn read(&self, to: &mut [u8], from: u64) -> io::Result<()> {
        archived::read_open(&self.file, &self.path, to, from)
    }

    fn write(&mut self, bytes: &[u8]) -> io::Result<()> {
        if !bytes.is_empty() {
            self.file.write_all_at(bytes, self.verified)?;
            self.verified += bytes.len() as u64;
            self.length = self.verified;
        }
        Ok(())
    }
}
