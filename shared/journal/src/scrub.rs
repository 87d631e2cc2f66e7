//! Scrubbing: re-reads a live journal's segments from disk to detect latent damage before the data is needed.

use crate::error::{JournalError, RecordFault};
use crate::seals::{self, Seal, SegmentHasher};
use crate::segment::{RecordCheck, SegmentReader};
use crate::{files, retention, watermark};
use std::path::Path;
use wire::Position;

/// Returns the first sequence number of each segment to scrub. This covers all existing segments, archived or
/// not, and any sealed, unarchived segment that has gone missing.
///
/// # Errors
/// The directory cannot be read.
pub fn segments_to_scrub(dir: &Path) -> Result<Vec<u64>, JournalError> {
    let (sealed, mut firsts) = (seals::read(dir)?.seals, files::firsts(dir)?);
    let archived = retention::archived(dir);
    firsts.extend(sealed.iter().filter(|seal| seal.last > archived).map(|seal| seal.first));
    Ok(firsts.into_iter().collect())
}

/// Re-reads one segment from disk in small steps, to detect latent damage. A sealed segment, which is full
/// and has a stored hash, is verified completely; any other only up to the last synced record. A concurrent
/// truncation or move can cause a false alarm, in which case the subsequent repair finds nothing to fix.
#[derive(Debug)]
pub struct SegmentScrub {
    reader: SegmentReader,
    seal: Option<Seal>,
    /// The last record to verify if the segment has no seal.
    upto: u64,
    last: Position,
    hasher: SegmentHasher,
}

impl SegmentScrub {
    /// The number of bytes read per step. One such read can delay a sync by the writer.
    pub const STEP_LEN: usize = 64 << 10;

    /// Opens the segment that starts at record `first`. Returns `None` if it is legitimately absent, having
    /// been archived or never sealed.
    ///
    /// # Errors
    /// The segment is unexpectedly missing, or its header is damaged.
    pub fn begin(dir: &Path, first: u64) -> Result<Option<Self>, JournalError> {
        let synced = watermark::read(dir).unwrap_or(0);
        let seal = seals::read(dir)?.seals.into_iter().find(|seal| seal.first == first);
        let Some(path) = files::find_segment(dir, first) else {
            return match seal.filter(|seal| seal.last > retention::archived(dir)) {
                Some(Seal { last, .. }) => {
                    Err(JournalError::Unsealed { file: files::segment_path(dir, first), first, last })
                }
                None => Ok(None),
            };
        };
        let Some(mut reader) = SegmentReader::open(&path, first)? else {
            return Err(JournalError::Header { file: path, fault: crate::HeaderFault::Empty });
        };
        reader.bypass_cache(Self::STEP_LEN)?;
        let upto = files::firsts(dir)?.range(first + 1..).next().map_or(synced, |next| synced.min(next - 1));
        Ok(Some(Self {
            last: reader.header.before,
            hasher: SegmentHasher::new(reader.form),
            reader,
            seal,
            upto,
        }))
    }

    /// Checks about [`SegmentScrub::STEP_LEN`] bytes. Returns false at the end of the segment.
    ///
    /// # Errors
    /// The segment is damaged.
    pub fn step(&mut self) -> Result<bool, JournalError> {
        let until = self.reader.offset + Self::STEP_LEN as u64;
        while self.reader.offset < until {
            let (offset, upto) = (self.reader.offset, self.seal.map_or(self.upto, |seal| seal.last));
            if self.last.seq.0 >= upto {
                return self.check_seal().map(|()| false);
            }
            match self.reader.check_next(self.last)? {
                RecordCheck::Valid(position) => {
                    self.hasher.add(self.reader.message(offset)?);
                    self.last = position;
                }
                RecordCheck::End => return Err(self.damaged(RecordFault::Hole)),
                RecordCheck::Invalid(fault) => return Err(self.damaged(fault)),
            }
        }
        Ok(true)
    }

    fn check_seal(&mut self) -> Result<(), JournalError> {
        let Some(Seal { first, last, hash: sealed, .. }) = self.seal else { return Ok(()) };
        let found = std::mem::take(&mut self.hasher).finish();
        if found != sealed {
            return Err(JournalError::Rewritten {
                file: self.reader.path.clone(),
                first,
                last,
                sealed,
                found,
            });
        }
        if self.reader.scan_remainder(last + 1)?.nonzero_end > self.reader.offset {
            return Err(self.damaged(RecordFault::Hole));
        }
        Ok(())
    }

    fn damaged(&self, fault: RecordFault) -> JournalError {
        let SegmentReader { path, offset, .. } = &self.reader;
        let why = "The disk had confirmed this number";
        JournalError::Damaged { file: path.clone(), offset: *offset, number: self.last.seq.0 + 1, fault, why }
    }
}
