//! Computes the chain of seals from a journal's segments, and compares it with the stored seals and with one that an
//! operator has written down.

use crate::verify::VerifiedJournal;
use journal::{Digest, JournalError, ScannedRecord, Seal, SegmentHasher};
use std::path::{Path, PathBuf};
use std::str::FromStr;

/// Computes seals while a journal is read.
pub(crate) struct SealChain {
    dir: PathBuf,
    /// The stored seals.
    sealed: Vec<Seal>,
    /// Segments that were read to their end.
    ended: Vec<SegmentHash>,
    /// The segment that is being read.
    open: Option<(usize, SegmentHash, SegmentHasher)>,
}

struct SegmentHash {
    file: PathBuf,
    first: u64,
    last: u64,
    hash: Digest,
}

impl SealChain {
    /// Begins with the journal in this directory.
    pub(crate) fn begin(dir: &Path) -> Result<Self, JournalError> {
        let sealed = journal::read_seals(dir)?.seals;
        Ok(Self { dir: dir.into(), sealed, ended: Vec::new(), open: None })
    }

    /// Adds the next record.
    pub(crate) fn add(&mut self, seen: &ScannedRecord<'_>) {
        let number = seen.position.seq.0;
        if self.open.as_ref().is_none_or(|(segment, ..)| *segment != seen.segment) {
            let begun =
                SegmentHash { file: seen.file.into(), first: number, last: number, hash: Digest::default() };
            let before = self.open.replace((seen.segment, begun, SegmentHasher::default()));
            self.ended
                .extend(before.map(|(_, ended, hasher)| SegmentHash { hash: hasher.finish(), ..ended }));
        }
        if let Some((_, open, hasher)) = &mut self.open {
            open.last = number;
            hasher.add(seen.message);
        }
    }

    /// Ends with the seals of all full segments, and the number of archived segments that are missing. `before` is the
    /// number before the first record. A segment that differs from its seal is an error.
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
        for ended in &self.ended {
            if let Some(seal) = held.next() {
                compare(seal, ended)?;
            }
            push(&mut seals, ended.first, ended.last, ended.hash);
        }
        match held.next() {
            None => Ok((seals, unseen)),
            Some(seal) => {
                let file = self.ended.last().map_or(self.dir, |ended| ended.file.clone());
                Err(JournalError::Unsealed { file, first: seal.first, last: seal.last })
            }
        }
    }
}

fn push(seals: &mut Vec<Seal>, first: u64, last: u64, hash: Digest) {
    let before = seals.last().map_or(Digest::default(), |seal| seal.chain);
    seals.push(Seal::after(before, first, last, hash));
}

fn compare(seal: &Seal, ended: &SegmentHash) -> Result<(), JournalError> {
    let Seal { first, last, hash: sealed, .. } = *seal;
    if (first, last) != (ended.first, ended.last) {
        return Err(JournalError::Unsealed { file: ended.file.clone(), first, last });
    }
    if sealed != ended.hash {
        return Err(JournalError::Rewritten {
            file: ended.file.clone(),
            first,
            last,
            sealed,
            found: ended.hash,
        });
    }
    Ok(())
}

/// A seal that an operator has written down, in the form `HEX@NUMBER`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ExpectedSeal {
    /// The chain.
    pub chain: Digest,
    /// The last number that it covers.
    pub upto: u64,
}

/// The text is no seal.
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
    /// There is another seal at that number.
    #[error(
        "numbers up to {upto} have the chain {found}, and {expected} was written down: every record is intact, but the history has \
         changed since. It was rewritten, or the chain is another logger's: each has its own"
    )]
    Chain {
        /// The last number that the chain covers.
        upto: u64,
        /// The chain of the journal.
        found: Digest,
        /// The expected chain.
        expected: Digest,
    },
    /// No full segment ends at that number.
    #[error(
        "no full segment ends with number {upto}{}: this is another logger's chain, or this log was cut or set aside since \
         then (its logger has said so)",
        sealed.map_or_else(|| ", and nothing is sealed".to_owned(), |last| format!(", the last one ends with {last}"))
    )]
    NoSuchEnd {
        /// The expected number.
        upto: u64,
        /// The last sealed number.
        sealed: Option<u64>,
    },
}

impl VerifiedJournal {
    /// Compares the journal with an expected seal.
    ///
    /// # Errors
    /// They differ.
    pub fn compare(&self, expected: &ExpectedSeal) -> Result<(), SealMismatch> {
        let ExpectedSeal { chain: expected, upto } = *expected;
        match self.seals.iter().find(|seal| seal.last == upto) {
            Some(seal) if seal.chain == expected => Ok(()),
            Some(seal) => Err(SealMismatch::Chain { upto, found: seal.chain, expected }),
            None => Err(SealMismatch::NoSuchEnd { upto, sealed: self.seals.last().map(|seal| seal.last) }),
        }
    }
}
