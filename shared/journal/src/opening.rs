//! Crash recovery when a journal is opened for writing: confirms that its data is on disk, verifies all
//! records, truncates a torn tail and maps the segments. Any other damage is an error.

use crate::confirm::confirm;
use crate::error::{JournalError, io_at};
use crate::files::{self, Lock, SpareSegment, segment_path, sync_dir};
use crate::header::{Form, HEADER_LEN, Header, Stream, is_segment_len};
use crate::map::SegmentMap;
use crate::retention;
use crate::scan::{Expected, Scanned, scan};
use crate::seals::{self, Seal, SealFile};
use crate::sync::{DiskFiles, Shared};
use crate::watermark::{self, SYNCED, Watermark};
use crate::writer::MappedSegment;
use std::fs::File;
use std::ops::ControlFlow;
use std::path::Path;
use std::sync::Arc;
use wire::Position;

/// The number of records between two progress callbacks.
const RECORDS_PER_REPORT: u64 = 1 << 16;

/// Options for opening a journal.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Options {
    /// The expected cluster: [`wire::cluster_id`] of its name.
    pub cluster: u64,
    /// The expected stream.
    pub stream: Stream,
    /// Length of new segments, in bytes. Existing ones keep theirs.
    pub segment_len: u64,
    /// Whether to create a journal if the directory is empty or missing. If false, opening fails instead.
    pub create: bool,
    /// Whether the page cache has been lost since the journal was written, for example in a reboot.
    ///
    /// If so, unsynced pages may have reached the disk in any order, so the first invalid unsynced record
    /// starts a torn tail even if valid records follow. Otherwise, valid records after an invalid one always
    /// mean damage.
    pub power_cut: bool,
}

/// Result of opening a journal.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Opened {
    /// The sequence number that the next appended message must have.
    pub next: u64,
    /// The position of the last record; for events, only `seq` is set. Everything up to it is synced.
    pub last_position: Position,
    /// Number of segments.
    pub segments: usize,
    /// Number of records.
    pub records: u64,
    /// The length of the torn tail that was truncated, in bytes.
    pub cut_bytes: u64,
    /// The number of intact records discarded because an earlier page was missing. Nonzero only after a power
    /// cut.
    pub cut_records: u64,
    /// The number of whole segments discarded with the torn tail. Nonzero only after a power cut.
    pub cut_segments: usize,
    /// The last record known to have been synced before the journal was opened.
    pub synced_before: Option<u64>,
    /// The number of full segments whose hash (seal) the syncing thread has yet to compute and store.
    pub unsealed: usize,
    /// Whether the stored hashes (seals) of some full segments were lost, because their file is damaged or
    /// missing. Older releases wrote no such file. The hashes are recomputed from the segments' current
    /// contents.
    pub seals_lost: bool,
}

/// Progress of opening a journal.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Progress {
    /// The segment being read, from 0.
    pub segment: usize,
    /// Number of segments.
    pub segments: usize,
    /// Number of records verified so far.
    pub records: u64,
}

/// Parts of an open journal.
pub(crate) struct JournalParts {
    pub(crate) shared: Shared,
    pub(crate) segments: Vec<MappedSegment>,
    pub(crate) last: Position,
}

pub(crate) fn open(
    dir: &Path,
    options: &Options,
    progress: &mut dyn FnMut(Progress),
) -> Result<(JournalParts, Opened), JournalError> {
    if !is_segment_len(options.segment_len) {
        return Err(JournalError::SegmentLen { segment_len: options.segment_len });
    }
    if !dir.is_dir() {
        if !options.create {
            return Err(JournalError::NotFound { dir: dir.into() });
        }
        std::fs::create_dir_all(dir).map_err(io_at("create", dir))?;
        if let Some(parent) = dir.parent().filter(|parent| !parent.as_os_str().is_empty()) {
            sync_dir(parent)?;
        }
    }
    if !options.create && files::list(dir)?.is_empty() {
        return Err(JournalError::NotFound { dir: dir.into() });
    }
    let lock = Lock::take(dir)?;
    files::remove_spares(dir)?;
    let sealed = seals::read(dir)?;
    // Find the last record that is known to have been synced. The watermark file that records this can be
    // stale after a power cut, so also consult the seals, the stored hashes of full segments. Seals are
    // durable, and a segment is sealed only after the record that follows it has been synced.
    let proven = sealed.head().map(|seal| seal.last + 1);
    let synced_before = watermark::read(dir).max(proven);
    confirm(dir, synced_before)?;
    if files::list(dir)?.is_empty() {
        if let Some(synced) = synced_before.filter(|synced| *synced > 0) {
            return Err(JournalError::LostTail { file: dir.into(), last: 0, synced });
        }
        create(dir, options, Position::GENESIS)?;
    }

    let expected = Expected { cluster: Some(options.cluster), stream: Some(options.stream) };
    let (mut records, mut segment) = (0, usize::MAX);
    let mut scanned = scan(dir, expected, 0, &mut |seen| {
        if records % RECORDS_PER_REPORT == 0 || seen.segment != segment {
            segment = seen.segment;
            progress(Progress { segment, segments: seen.segments, records });
        }
        records += 1;
        ControlFlow::Continue(())
    })?;
    retention::check_front(dir, scanned.before.seq.0)?;
    scanned.judge(synced_before, options.power_cut)?;
    let cut_segments = cut_torn_end(dir, &scanned)?;
    let unsealed = unsealed(dir, &scanned, &sealed.seals)?;

    let opened = Opened {
        next: scanned.next(),
        last_position: scanned.last,
        segments: scanned.segments(),
        records: scanned.records,
        cut_bytes: scanned.torn_bytes(),
        cut_records: scanned.stop.as_ref().map_or(0, |stop| stop.records_behind),
        cut_segments,
        synced_before,
        unsealed: unsealed.len(),
        seals_lost: sealed.is_damaged() && !unsealed.is_empty(),
    };
    let watermark = Watermark::open(dir, SYNCED)?;
    let seals = SealFile::open(dir, sealed.seals)?;
    sync_recovered(dir, &scanned, synced_before.unwrap_or(0), &watermark)?;

    let to_read = |path: &Path| File::open(path).map_err(io_at("open", path));
    let mut segments = Vec::with_capacity(scanned.found.len().next_power_of_two());
    let mut active = None;
    let count = scanned.found.len();
    for (nth, found) in scanned.found.drain(..).enumerate() {
        let last = nth + 1 == count;
        let file = if last { files::open_to_write(&found.path)? } else { to_read(&found.path)? };
        let map = if last { SegmentMap::write(&file) } else { SegmentMap::read(&file) };
        let map = map.map_err(io_at("map", &found.path))?;
        let (before, end) = (found.header.before, usize_of(found.end));
        segments.push(MappedSegment {
            before,
            end,
            form: found.form,
            index: found.index,
            map,
            path: found.path,
        });
        active = Some((found.header.first(), Arc::new(file)));
    }
    let active = active.expect("a scan without an error has found at least one segment");
    let last = scanned.last;
    let archived = scanned.before.seq.0;
    let disk_files = DiskFiles { lock, watermark, seals, unsealed, archived, last: last.seq.0, active };
    let shared = Shared::new(dir.into(), options.segment_len, disk_files);
    Ok((JournalParts { shared, segments, last }, opened))
}

/// Makes an empty journal start after `position`; for events, only `seq` is used. Earlier records are treated
/// as if they had been archived elsewhere. A crash during the call leaves an empty journal.
///
/// # Errors
/// [`JournalError::NotEmpty`] if the journal holds records; otherwise the errors of [`crate::Journal::open`].
pub fn begin_behind(dir: &Path, options: &Options, position: Position) -> Result<(), JournalError> {
    let _lock = Lock::take(dir)?;
    let expected = Expected { cluster: Some(options.cluster), stream: Some(options.stream) };
    let scanned = scan(dir, expected, 0, &mut |_| ControlFlow::Break(()))?;
    if scanned.records > 0 || scanned.stop.is_some() {
        return Err(JournalError::NotEmpty { dir: dir.into() });
    }
    files::remove_spares(dir)?;
    retention::note(dir, position.seq.0)?;
    for (_, path) in files::list(dir)? {
        std::fs::remove_file(&path).map_err(io_at("remove", &path))?;
    }
    sync_dir(dir)?;
    create(dir, options, position)
}

/// Creates the first segment of a new journal and syncs it.
fn create(dir: &Path, options: &Options, before: Position) -> Result<(), JournalError> {
    let spare = SpareSegment::prepare(dir, options.segment_len, 0)?;
    let header =
        Header { stream: options.stream, cluster: options.cluster, segment_len: options.segment_len, before };
    let begun = begin_segment(dir, spare, &header, Form::Plain).map_err(|(_, error)| error)?;
    begun.1.sync_all().map_err(io_at("sync", &begun.0.path))?;
    sync_dir(dir)
}

/// Returns the (first, last) sequence numbers of the full segments that have no seal (stored hash) yet. Fails
/// if a sealed segment's range does not match its seal.
fn unsealed(dir: &Path, scanned: &Scanned, seals: &[Seal]) -> Result<Vec<(u64, u64)>, JournalError> {
    let ended = scanned.found.split_last().map_or(&[][..], |(_, ended)| ended);
    let ended = ended.iter().map(|found| {
        let before = found.header.before.seq.0;
        (before + 1, before + found.index.count())
    });
    let held = scanned.before.seq.0;
    let mut sealed = seals.iter().skip_while(|seal| seal.last <= held);
    let mut unsealed = Vec::new();
    for (first, last) in ended {
        match sealed.next() {
            None => unsealed.push((first, last)),
            Some(seal) if (seal.first, seal.last) == (first, last) => {}
            Some(seal) => return Err(seal_mismatch(dir, seal)),
        }
    }
    match sealed.next() {
        None => Ok(unsealed),
        Some(seal) => Err(seal_mismatch(dir, seal)),
    }
}

fn seal_mismatch(dir: &Path, seal: &Seal) -> JournalError {
    let Seal { first, last, .. } = *seal;
    JournalError::Unsealed { file: segment_path(dir, first), first, last }
}

/// Turns a preallocated spare file into a segment by writing the header and renaming the file. If the rename
/// fails, the spare is returned with the error.
pub(crate) fn begin_segment(
    dir: &Path,
    mut spare: SpareSegment,
    header: &Header,
    form: Form,
) -> Result<(MappedSegment, Arc<File>), (Box<SpareSegment>, JournalError)> {
    assert_eq!(spare.segment_len, header.segment_len, "a spare is made for this journal");
    spare.map.write_header(0, &header.encode(form));
    let path = segment_path(dir, header.first());
    if let Err(source) = std::fs::rename(&spare.path, &path) {
        return Err((Box::new(spare), io_at("rename a prepared segment to", &path)(source)));
    }
    let SpareSegment { file, map, index, .. } = spare;
    Ok((MappedSegment { before: header.before, end: HEADER_LEN, form, index, map, path }, file))
}

/// Removes everything after the last valid record and returns the number of segments deleted. It works
/// backwards, so that a crash leaves a shorter torn tail rather than a hole.
fn cut_torn_end(dir: &Path, scanned: &Scanned) -> Result<usize, JournalError> {
    let (Some(stop), Some(found)) = (&scanned.stop, scanned.found.last()) else {
        return Ok(0);
    };
    let mut removed = 0;
    for (first, path) in files::list(dir)?.iter().rev() {
        if *first <= found.header.first() {
            break;
        }
        std::fs::remove_file(path).map_err(io_at("remove", path))?;
        removed += 1;
    }
    if removed > 0 {
        sync_dir(dir)?;
    }
    if stop.file == found.path && stop.bytes > 0 {
        let file = files::open_to_write(&found.path)?;
        let mut map = SegmentMap::write(&file).map_err(io_at("map", &found.path))?;
        let mut end = usize_of(stop.offset + stop.bytes);
        while end > usize_of(stop.offset) {
            let start = (end - 1).next_multiple_of(8).saturating_sub(8).max(usize_of(stop.offset));
            map.zero(start..end);
            end = start;
        }
        file.sync_data().map_err(io_at("sync", &found.path))?;
    }
    Ok(removed)
}

/// Syncs the records that an earlier process had not synced, so that all records count as synced.
fn sync_recovered(
    dir: &Path,
    scanned: &Scanned,
    synced: u64,
    watermark: &Watermark,
) -> Result<(), JournalError> {
    for found in &scanned.found {
        if found.header.before.seq.0 + found.index.count() > synced {
            File::open(&found.path).and_then(|file| file.sync_data()).map_err(io_at("sync", &found.path))?;
        }
    }
    watermark
        .write(scanned.last.seq.0)
        .and_then(|()| watermark.sync())
        .map_err(io_at("write", watermark.path()))?;
    sync_dir(dir)
}

fn usize_of(offset: u64) -> usize {
    usize::try_from(offset).expect("a segment is at most 2 GiB")
}
