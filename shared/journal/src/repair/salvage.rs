//! Recovers the intact records from segments, including those that follow a damaged region.

use super::{RecordSource, Records};
use crate::disk_reader::{ALIGNMENT, DiskReader};
use crate::error::{JournalError, io_at};
use crate::header::Form;
use crate::segment::{RECORD_ALIGNMENT, intact_message, message_len, padded_len};
use crate::{HEADER_LEN, Header, Stream, files};
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};
use wire::prelude;

/// The size of each read, in bytes.
const READ_LEN: usize = 256 << 10;
/// The filler byte for pages that the disk cannot read. Such a page cannot be mistaken for records or
/// padding.
const UNREADABLE: u8 = 0xFF;

/// Yields every message in `bytes` that has a valid checksum, with its sequence number. Packed records are
/// unpacked. After damage, the search resumes at each 8-byte boundary.
pub fn intact_messages(bytes: &[u8]) -> impl Iterator<Item = (u64, Vec<u8>)> {
    let mut buffer = Vec::new();
    stored_records(bytes).map(move |(number, record)| {
        (number, packing::message_of(record, &mut buffer).expect("the record is intact").to_vec())
    })
}

/// Like [`intact_messages`], but yields the records as they are stored.
pub(super) fn stored_records(mut bytes: &[u8]) -> impl Iterator<Item = (u64, &[u8])> {
    let mut buffer = Vec::new();
    std::iter::from_fn(move || {
        while bytes.len() >= prelude::PRELUDE_LEN {
            let found =
                intact_message(bytes, &mut buffer).map(|(number, _)| (number, &bytes[..message_len(bytes)]));
            let step = found.map_or(RECORD_ALIGNMENT, |(_, record)| padded_len(record.len()));
            bytes = bytes.get(step..).unwrap_or_default();
            if found.is_some() {
                return found;
            }
        }
        None
    })
}

/// Reads a whole file, bypassing the page cache. Unreadable pages are filled with `UNREADABLE`.
pub(super) fn read_from_disk(path: &Path) -> Result<Vec<u8>, JournalError> {
    let disk = DiskReader::open(path).map_err(io_at("open", path))?;
    let len = std::fs::metadata(path).map_err(io_at("look at", path))?.len().min(crate::MAX_SEGMENT_LEN);
    let mut bytes = vec![UNREADABLE; usize::try_from(len).expect("at most 2 GiB")];
    let mut buffer = vec![0; READ_LEN + ALIGNMENT];
    let mut read_into = |to: &mut [u8], at: usize| {
        let read = disk.read(&mut buffer[..to.len().next_multiple_of(ALIGNMENT) + ALIGNMENT], at as u64);
        read.map(|read| to.iter_mut().zip(read).for_each(|(to, from)| *to = *from))
    };
    for (at, piece) in (0..).step_by(READ_LEN).zip(bytes.chunks_mut(READ_LEN)) {
        if read_into(piece, at).is_err() {
            for (at, page) in (at..).step_by(ALIGNMENT).zip(piece.chunks_mut(ALIGNMENT)) {
                // Retry page by page. A page that still fails keeps its filler and is treated as damage.
                let _ = read_into(page, at);
            }
        }
    }
    Ok(bytes)
}

/// Parses the header at the start of a segment's bytes. Returns `None` if it is damaged.
pub(super) fn header_of(bytes: &[u8]) -> Option<(Header, Form)> {
    Header::decode(bytes.first_chunk()?).ok()
}

/// Extracts a segment's intact records in the range `numbers`. Returns none if the header names another
/// cluster or stream.
pub(super) fn records_of(
    bytes: &[u8],
    cluster: u64,
    stream: Stream,
    numbers: &RangeInclusive<u64>,
) -> Records {
    let mut records = Records::new();
    if header_of(bytes).is_none_or(|(header, _)| (header.cluster, header.stream) == (cluster, stream)) {
        let found = intact_messages(bytes.get(HEADER_LEN..).unwrap_or_default());
        for (number, message) in found.filter(|(number, _)| numbers.contains(number)) {
            records.entry(number).or_insert_with(|| message.into());
        }
    }
    records
}

/// Returns a journal's intact records in the range `numbers`, including archived ones. Takes no lock and
/// changes nothing.
///
/// # Errors
/// The directory cannot be read.
pub fn salvage(
    dir: &Path,
    cluster: u64,
    stream: Stream,
    numbers: RangeInclusive<u64>,
) -> Result<Records, JournalError> {
    let firsts = files::firsts(dir)?;
    let from = firsts.range(..=numbers.start()).next_back().copied().unwrap_or(0);
    let mut records = Records::new();
    for first in firsts.range(from..).take_while(|first| *first <= numbers.end()) {
        let Some(path) = files::find_segment(dir, *first) else { continue };
        records.append(&mut records_of(&read_from_disk(&path)?, cluster, stream, &numbers));
    }
    Ok(records)
}

/// A repair source that reads segments from a directory, such as an archive or a backup.
#[derive(Clone, Debug)]
pub struct DirectorySource {
    /// The directory.
    pub dir: PathBuf,
    /// The cluster id, as computed by [`wire::cluster_id`].
    pub cluster: u64,
}

impl RecordSource for DirectorySource {
    fn fetch(&mut self, stream: Stream, numbers: RangeInclusive<u64>) -> Option<Records> {
        Some(salvage(&self.dir, self.cluster, stream, numbers).unwrap_or_default())
    }
}
