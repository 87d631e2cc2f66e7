//! Recomputes a journal's chain of segment hashes (seals). The result is compared with the stored seals, and
//! optionally with a chain hash that an operator recorded earlier.

use crate::verify::VerifiedJournal;
use journal::{Digest, JournalError, ScannedRecord, Seal, SegmentHasher};
use std::path::{Path, PathBuf};
use std::str::FromStr;

/// Computes segment hashes during a journal scan.
pub(crate) struct SealChain {
    dir: PathBuf,
    /// The stored seals.
    sealed: Vec<Seal>,
    /// The hashes of the segments that have been read completely.
    completed_hashes: Vec<SegmentHash>,
    /// The segment being read: its index in the scan, its range so far, and its running hash.
    open: Option<(usize, SegmentHash, SegmentHasher)>,
}

struct SegmentHash {
    file: PathBuf,
    first: u64,
    last: u64,
    hash: Digest,
}

impl SealChain {
    /// Loads the stored seals of the journal in `dir`, ready for a scan.
    pub(crate) fn begin(dir: &Path) -> Result<Self, JournalError> {
        let sealed = journal::read_seals(dir)?.seals;
        Ok(Self { dir: dir.into(), sealed, completed_hashes: Vec::new(), open: None })
    }

    /// Adds the next record.
    pub(crate) fn add(&mut self, seen: &ScannedRecord<'_>) {
        let number = seen.position.seq.0;
        if self.open.as_ref().is_none_or(|(segment, ..)| *segment != seen.segment) {
            let first = seen.header.first();
            let begun = SegmentHash { file: seen.file.into(), first, last: number, hash: Digest::default() };
            let before = self.open.replace((seen.segment, begun, SegmentHasher::new(seen.form)));
            self.completed_hashes.extend(before.map(|(_, completed_hashes, hasher)| SegmentHash {
                hash: hasher.finish(),
                ..completed_hashes
            }));
        }
        if let Some((_, open, hasher)) = &mut self.open {
            open.last = number;
            hasher.add(seen.message);
        }
    }

    /// Finishes the scan. Returns the seals of all full segments and the number of archived segments that
    /// were unavailable. Fails if a segment does not match its stored seal. `before` is the sequence number
    /// that precedes the first scanned record.
    pub(crate) fn end(self, before: u64) -> Result<(Vec<Seal>, usize), JournalError> {
        let mut seals: Vec<Seal> = Vec::new();
        let mut unseen = 0;
        let (archived, held) = self.sealed.split_at(self.sealed.partition_point(|seal| seal.last <= before));
        for seal in archived {
            match journal::archived_segment(&self.dir, seal.first) {
                Some(file) => {
                    let hashed = journal::hash_segment(&file, seal.first)?;
                    compare(
                        seal,
                        &SegmentHash { file, first: seal.first, last: hashed.last, hash: hashed.hash },
                    )?;
                }
                None => unseen += 1,
            }
            push(&mut seals, seal.first, seal.last, seal.hash);
        }
        let mut held = held.iter();
        for completed_hashes in &self.completed_hashes {
            if let Some(seal) = held.next() {
                compare(seal, completed_hashes)?;
            }
            push(&mut seals, completed_hashes.first, completed_hashes.last, completed_hashes.hash);
        }
        match held.next() {
            None => Ok((seals, unseen)),
            Some(seal) => {
                let file = self
                    .completed_hashes
                    .last()
                    .map_or(self.dir, |completed_hashes| completed_hashes.file.clone());
                Err(JournalError::Unsealed { file, first: seal.first, last: seal.last })
            }
        }
    }
}

fn push(seals: &mut Vec<Seal>, first: u64, last: u64, hash: Digest) {
    let before = seals.last().map_or(Digest::default(), |seal| seal.chain);
    seals.push(Seal::after(before, first, last, hash));
}

fn compare(seal: &Seal, completed_hashes: &SegmentHash) -> Result<(), JournalError> {
    let Seal { first, last, hash: sealed, .. } = *seal;
    if (first, last) != (completed_hashes.first, completed_hashes.last) {
        return Err(JournalError::Unsealed { file: completed_hashes.file.clone(), first, last });
    }
    if sealed != completed_hashes.hash {
        return Err(JournalError::Rewritten {
            file: completed_hashes.file.clone(),
            first,
            last,
            sealed,
            found: completed_hashes.hash,
        });
    }
    Ok(())
}

/// A chain hash that an operator recorded earlier, written as `HEX@NUMBER`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ExpectedSeal {
    /// The expected chain hash.
    pub chain: Digest,
    /// The sequence number of the last record that the hash covers.
    pub upto: u64,
}

/// The string is not a seal in the form `HEX@NUMBER`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "write the chain and the number up to which it goes, as in 0123...@4711 (64 hexadecimal digits before the @)"
)]
pub struct InvalidExpectedSeal;

impl FromStr for ExpectedSeal {
    type Err = InvalidExpectedSeal;

    fn from_str(text: &str) -> Result<Self, InvalidExpectedSeal> {
        let (chain, upto) = text.split_once('@').ok_or(InvalidExpectedSeal)?;
        let chain = chain.parse().map_err(|_| InvalidExpectedSeal)?;
        Ok(Self { chain, upto: upto.parse().map_err(|_| InvalidExpectedSeal)? })
    }
}

/// A journal differs from the expected seal.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SealMismatch {
    /// The journal has a different chain hash at the given sequence number.
    #[error(
        "numbers up to {upto} have the chain {found}, and {expected} was written down: every record is intact, but the history has \
         changed since. It was rewritten, or the chain is another logger's: each has its own"
    )]
    Chain {
        /// The sequence number of the last record that the hash covers.
        upto: u64,
        /// The chain hash computed from the journal.
        found: Digest,
        /// The expected chain.
        expected: Digest,
    },
    /// No full segment ends at the given sequence number.
    #[error(
        "no full segment ends with number {upto}{}: this is another logger's chain, or this log was cut or set aside since \
         then (its logger has said so)",
        sealed.map_or_else(|| ", and nothing is sealed".to_owned(), |last| format!(", the last one ends with {last}"))
    )]
    NoSuchEnd {
        /// The sequence number at which a segment was expected to end.
        upto: u64,
        /// The sequence number at which the last full segment ends, if there is one.
        sealed: Option<u64>,
    },
}

impl VerifiedJournal {
    /// Checks the journal against a chain hash that was recorded earlier.
    ///
    /// # Errors
    /// The hash differs, or no full segment ends at the expected sequence number.
    pub fn compare(&self, expected: &ExpectedSeal) -> Result<(), SealMismatch> {
        let ExpectedSeal { chain: expected, upto } = *expected;
        match self.seals.iter().find(|seal| seal.last == upto) {
            Some(seal) if seal.chain == expected => Ok(()),
            Some(seal) => Err(SealMismatch::Chain { upto, found: seal.chain, expected }),
            None => Err(SealMismatch::NoSuchEnd { upto, sealed: self.seals.last().map(|seal| seal.last) }),
        }
    }
}
