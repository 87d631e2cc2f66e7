//! Verifies the checksum, sequence number, epoch and hash chain of every record in a journal. Scans are
//! read-only and take no lock.

use crate::error::{HeaderFault, JournalError, RecordFault};
use crate::files;
use crate::header::{Form, Header, Stream};
use crate::retention;
use crate::segment::{RecordCheck, RecordIndex, SegmentReader};
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use wire::{MAX_FRAME_LEN, Position};

/// The cluster and stream that all segments must belong to. A field that is `None` is taken from the first
/// segment.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Expected {
    /// The cluster id, as computed by [`wire::cluster_id`].
    pub cluster: Option<u64>,
    /// The stream.
    pub stream: Option<Stream>,
}

/// A valid record, as passed to the visitor of a [`scan()`].
#[derive(Clone, Copy, Debug)]
pub struct ScannedRecord<'a> {
    /// The segment's file.
    pub file: &'a Path,
    /// The record's byte offset in the file.
    pub offset: u64,
    /// The record's position in the stream. For events, only `seq` is set.
    pub position: Position,
    /// The message as it was sent. A frame can hold several [commands](wire::Frame::commands).
    pub message: &'a [u8],
    /// Header of the segment.
    pub header: &'a Header,
    /// How the segment stores and hashes its messages.
    pub form: crate::Form,
    /// Index of the segment in this scan, from 0.
    pub segment: usize,
    /// Number of segments in this scan.
    pub segments: usize,
}

/// Result of a [`scan()`].
#[derive(Debug)]
pub struct Scanned {
    /// The stream.
    pub stream: Stream,
    /// The cluster id, as computed by [`wire::cluster_id`].
    pub cluster: u64,
    /// Position of the record before the first one scanned.
    pub before: Position,
    /// Position of the last valid record; `before` if there is none.
    pub last: Position,
    /// Number of valid records.
    pub records: u64,
    /// Set if the scan stopped at invalid data instead of at the clean end of the journal.
    pub stop: Option<Stop>,
    pub(crate) found: Vec<ScannedSegment>,
}

/// Where and why a scan stopped early.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Stop {
    /// The segment.
    pub file: PathBuf,
    /// The byte offset of the fault in the segment.
    pub offset: u64,
    /// The sequence number expected at `offset`.
    pub number: u64,
    /// The fault found there.
    pub fault: RecordFault,
    /// The number of bytes from `offset` through the segment's last nonzero byte.
    pub bytes: u64,
    /// The number of intact messages found after the fault in this segment.
    pub records_behind: u64,
    /// Number of later segments.
    pub segments_behind: usize,
    /// The number of bytes from `offset` to the end of the segment.
    pub room: u64,
}

/// A scanned segment.
#[derive(Debug)]
pub(crate) struct ScannedSegment {
    pub(crate) path: PathBuf,
    pub(crate) header: Header,
    pub(crate) form: Form,
    /// The offset just past the segment's last valid record.
    pub(crate) end: u64,
    pub(crate) index: RecordIndex,
}

impl Scanned {
    /// Number of segments with a valid header.
    #[must_use]
    pub fn segments(&self) -> usize {
        self.found.len()
    }

    /// The sequence number that follows the last valid record.
    #[must_use]
    pub fn next(&self) -> u64 {
        self.last.seq.0 + 1
    }

    /// The length of the torn tail in bytes, or 0 if there is none.
    #[must_use]
    pub fn torn_bytes(&self) -> u64 {
        self.stop.as_ref().map_or(0, |stop| stop.bytes)
    }

    /// Returns `Ok` if the journal ends cleanly or in a torn tail that is safe to truncate, and an error if
    /// it is damaged.
    ///
    /// `synced` is the sync watermark, read *before* the scan started. An invalid or missing record at or
    /// below it is damage. Above it, an invalid record is damage if valid records follow, except after a
    /// `power_cut`, when pages may have reached the disk in any order.
    pub fn judge(&self, synced: Option<u64>, power_cut: bool) -> Result<(), JournalError> {
        let Some(stop) = &self.stop else {
            return match (synced, self.found.last()) {
                (Some(synced), Some(found)) if synced > self.last.seq.0 => {
                    Err(JournalError::LostTail { file: found.path.clone(), last: self.last.seq.0, synced })
                }
                _ => Ok(()),
            };
        };
        let confirmed = synced.is_some_and(|synced| stop.number <= synced);
        let headless = stop.fault == RecordFault::EmptyHeader && stop.bytes > 0;
        let followed = stop.records_behind > 0 || stop.segments_behind > 0 || headless;
        let cut = power_cut && synced.is_some();
        let foreign = stop.fault.is_of_another_version();
        if !confirmed && !foreign && (cut || !followed) {
            return Ok(());
        }
        if let RecordFault::EndsEarly { next_first } = stop.fault
            && stop.room < MAX_FRAME_LEN as u64
        {
            return Err(JournalError::MissingSegment {
                file: files::segment_path(stop.file.parent().unwrap_or(Path::new("")), next_first),
                expected: stop.number,
                found: next_first,
            });
        }
        Err(JournalError::Damaged {
            file: stop.file.clone(),
            offset: stop.offset,
            number: stop.number,
            fault: stop.fault,
            why: if foreign {
                "Another build wrote this journal: use that one, or begin with an empty directory"
            } else if confirmed {
                "The disk had confirmed this number"
            } else {
                "Good records or segments follow, so it is not a torn end"
            },
        })
    }
}

/// Passes each valid record to `visit`, starting with the segment that contains record `from` (or the first
/// segment if `from` is 0). Stops when `visit` breaks or a record is invalid.
///
/// An unexpected header is an error. An invalid record yields a [`Stop`], which [`Scanned::judge`]
/// classifies.
///
/// A live journal can be scanned: the scan ends near the writer's position, and a record being written looks
/// like a torn tail. Only a concurrent truncation can look like damage; scan again in that case.
pub fn scan(
    dir: &Path,
    expected: Expected,
    from: u64,
    visit: &mut dyn FnMut(ScannedRecord<'_>) -> ControlFlow<()>,
) -> Result<Scanned, JournalError> {
    let list = if dir.is_dir() { files::list(dir)? } else { Vec::new() };
    walk_over(dir, &list, expected, from, visit)
}

/// Like [`scan()`], but includes archived segments.
///
/// # Errors
/// See [`scan()`].
pub fn scan_with_archive(
    dir: &Path,
    expected: Expected,
    from: u64,
    visit: &mut dyn FnMut(ScannedRecord<'_>) -> ControlFlow<()>,
) -> Result<Scanned, JournalError> {
    let mut list = if dir.is_dir() { files::list(dir)? } else { Vec::new() };
    // List the archive after the live directory, so that a segment archived in between is not missed.
    list.extend(retention::list_archived(dir)?);
    list.sort_unstable_by_key(|(first, _)| *first);
    list.dedup_by_key(|(first, _)| *first);
    walk_over(dir, &list, expected, from, visit)
}

fn walk_over(
    dir: &Path,
    list: &[(u64, PathBuf)],
    expected: Expected,
    from: u64,
    visit: &mut dyn FnMut(ScannedRecord<'_>) -> ControlFlow<()>,
) -> Result<Scanned, JournalError> {
    let not_found = || JournalError::NotFound { dir: dir.into() };
    let list = &list[list.partition_point(|(first, _)| *first <= from).saturating_sub(1)..];
    let (_, first_path) = list.first().ok_or_else(not_found)?;
    let mut scanned: Option<Scanned> = None;
    for (nth, (first, path)) in list.iter().enumerate() {
        let segments_behind = list.len() - nth - 1;
        let Some(mut reader) = SegmentReader::open(path, *first)? else {
            let Some(so_far) = scanned.as_mut() else {
                return Err(JournalError::Header { file: first_path.clone(), fault: HeaderFault::Empty });
            };
            so_far.stop = Some(Stop {
                file: path.clone(),
                offset: 0,
                number: so_far.next(),
                fault: RecordFault::EmptyHeader,
                bytes: SegmentReader::nonzero_end(path)?,
                records_behind: 0,
                segments_behind,
                room: 0,
            });
            break;
        };
        check_header(&reader, expected)?;
        let so_far = match scanned.as_mut() {
            None => scanned.insert(Scanned {
                stream: reader.header.stream,
                cluster: reader.header.cluster,
                before: reader.header.before,
                last: reader.header.before,
                records: 0,
                stop: None,
                found: Vec::new(),
            }),
            Some(so_far) => {
                let same = Expected { cluster: Some(so_far.cluster), stream: Some(so_far.stream) };
                check_header(&reader, same)?;
                if *first > so_far.next() {
                    so_far.stop = Some(ends_early(so_far, *first, segments_behind + 1));
                    break;
                }
                if reader.header.before != so_far.last {
                    return Err(JournalError::Header {
                        file: path.clone(),
                        fault: HeaderFault::NotContinued,
                    });
                }
                so_far
            }
        };
        let place = SegmentPlace { segment: nth, segments: list.len(), segments_behind };
        if walk(&mut reader, so_far, place, visit)?.is_break() || so_far.stop.is_some() {
            break;
        }
    }
    scanned.ok_or_else(not_found)
}

#[derive(Clone, Copy)]
struct SegmentPlace {
    segment: usize,
    segments: usize,
    segments_behind: usize,
}

/// Scans one segment. An early stop is stored in `so_far`.
fn walk(
    reader: &mut SegmentReader,
    so_far: &mut Scanned,
    place: SegmentPlace,
    visit: &mut dyn FnMut(ScannedRecord<'_>) -> ControlFlow<()>,
) -> Result<ControlFlow<()>, JournalError> {
    let header = reader.header;
    let file = reader.path.clone();
    let mut index = RecordIndex::for_segment(header.segment_len);
    let mut flow = ControlFlow::Continue(());
    // The offset of the last retry. An invalid record is re-read once, because a live writer may have
    // completed it meanwhile.
    let mut reread_at = 0;
    while flow.is_continue() {
        let offset = reader.offset;
        let fault = match reader.check_next(so_far.last)? {
            RecordCheck::Valid(position) => {
                let numbers = position.seq.0 - so_far.last.seq.0;
                index.push(offset, numbers);
                so_far.last = position;
                so_far.records += numbers;
                let form = reader.form;
                let message = reader.message(offset)?;
                let SegmentPlace { segment, segments, .. } = place;
                flow = visit(ScannedRecord {
                    file: &file,
                    offset,
                    position,
                    message,
                    header: &header,
                    form,
                    segment,
                    segments,
                });
                continue;
            }
            RecordCheck::End => RecordFault::Hole,
            RecordCheck::Invalid(fault) => fault,
        };
        let remainder = reader.scan_remainder(so_far.next())?;
        if fault == RecordFault::Hole && remainder.nonzero_end == offset {
            break;
        }
        if reread_at != offset {
            reread_at = offset;
            reader.discard_buffer();
            continue;
        }
        so_far.stop = Some(Stop {
            file: file.clone(),
            offset,
            number: so_far.next(),
            fault,
            bytes: remainder.nonzero_end - offset,
            records_behind: remainder.records,
            segments_behind: place.segments_behind,
            room: header.segment_len - offset,
        });
        break;
    }
    so_far.found.push(ScannedSegment { path: file, header, form: reader.form, end: reader.offset, index });
    Ok(flow)
}

fn ends_early(so_far: &Scanned, next_first: u64, segments_behind: usize) -> Stop {
    let found = so_far.found.last().expect("a segment was walked over before this one");
    Stop {
        file: found.path.clone(),
        offset: found.end,
        number: so_far.next(),
        fault: RecordFault::EndsEarly { next_first },
        bytes: 0,
        records_behind: 0,
        segments_behind,
        room: found.header.segment_len - found.end,
    }
}

fn check_header(reader: &SegmentReader, expected: Expected) -> Result<(), JournalError> {
    let (file, header) = (&reader.path, &reader.header);
    match expected.cluster {
        Some(cluster) if cluster != header.cluster => {
            let (file, found) = (file.clone(), header.cluster);
            return Err(JournalError::OtherCluster { file, found, expected: cluster });
        }
        _ => {}
    }
    match expected.stream {
        Some(stream) if stream != header.stream => {
            let (file, found) = (file.clone(), header.stream);
            Err(JournalError::OtherStream { file, found, expected: stream })
        }
        _ => Ok(()),
    }
}
