//! Computes and applies the page-level patch that repairs a damaged segment.

use super::Rebuilt;
use super::salvage::{header_of, read_from_disk, records_of, stored_records};
use super::{DamagedRange, RecordSource, RepairError};
use crate::disk_reader::ALIGNMENT;
use crate::error::{JournalError, io_at};
use crate::header::{Form, is_segment_len};
use crate::segment::{intact_message, message_len, messages, padded_len};
use crate::{HEADER_LEN, Header, MIN_SEGMENT_LEN, Options, Stream, files, retention, seals};
use std::fs::File;
use std::io::Write as _;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use wire::Frame;

/// The pages that must be rewritten to repair a segment.
#[derive(Debug)]
pub struct Patch {
    first: u64,
    segment_len: u64,
    /// For each page: its offset, the correct bytes, and the damaged bytes found on disk.
    pages: Vec<(u64, Vec<u8>, Vec<u8>)>,
}

/// Plans the repair of the segment that starts at record `first`. Returns `None` if the segment is intact.
///
/// `number` is the first record known to be damaged. In the journal's last segment, whose true end is
/// unknown, the repair extends only to the first intact record at or after `number`.
///
/// # Errors
/// The segment cannot be repaired, possibly only because a source is unavailable.
pub fn plan(
    dir: &Path,
    options: &Options,
    first: u64,
    number: u64,
    sources: &mut [Box<dyn RecordSource + '_>],
) -> Result<Option<Patch>, RepairError> {
    let Options { cluster, stream, .. } = *options;
    let Restored { found, header, is_closed, rebuilt: (before, records) } =
        restore(dir, options, first, number, sources)?;

    let form = match header {
        Some((_, form)) => form,
        None => lost_form(dir, options, first, &found, &records)?,
    };
    let mut image = vec![0; HEADER_LEN];
    records.iter().for_each(|message| form.add_record(message, None, &mut image));
    // In the last segment, the image ends with an intact record, and more may follow on the disk. If the image
    // had that record at another offset, the repair would cut them off. That can happen only with packing: the
    // form may be unknown, and another logger's copy of an event may be packed to another length.
    let is_layout_certain = is_closed || header.is_some_and(|(_, form)| form == Form::Plain);
    if !is_layout_certain && !ends_in_place(&image, &found) {
        return Err(RepairError::NoProof);
    }
    let fitting = (image.len() as u64).next_multiple_of(MIN_SEGMENT_LEN);
    let lengths = [
        header.map_or(0, |(header, _)| header.segment_len),
        found.len() as u64,
        options.segment_len,
        fitting,
    ];
    let segment_len = lengths
        .into_iter()
        .find(|len| *len >= fitting && is_segment_len(*len))
        .ok_or(RepairError::NoProof)?;
    image[..HEADER_LEN].copy_from_slice(&Header { stream, cluster, segment_len, before }.encode(form));
    if is_closed {
        image.resize(usize::try_from(segment_len).expect("at most 2 GiB"), 0);
    } else if found.len() as u64 != segment_len {
        // The last segment's file has the wrong length, so it may have lost an unknown number of records.
        return Err(RepairError::NoProof);
    }
    let differing = (0..).step_by(ALIGNMENT).zip(image.chunks(ALIGNMENT)).filter_map(|(at, right)| {
        let was = &found[at.min(found.len())..(at + right.len()).min(found.len())];
        (was != right).then(|| (at as u64, right.to_vec(), was.to_vec()))
    });
    let pages: Vec<_> = differing.collect();
    Ok((!pages.is_empty() || found.len() as u64 != segment_len).then_some(Patch {
        first,
        segment_len,
        pages,
    }))
}

/// Works out the form of a segment whose header is lost. Its seal shows how it is hashed. A journal never returns
/// to an older form, so its neighbours help too. Without evidence of packing, the result is plain, which every release can read.
fn lost_form(
    dir: &Path,
    options: &Options,
    first: u64,
    found: &[u8],
    messages: &[Box<[u8]>],
) -> Result<Form, JournalError> {
    let firsts = files::firsts(dir)?;
    let form_of =
        |other: Option<&u64>| other.and_then(|other| read_header(dir, *other)).map(|(_, form)| form);
    let is_sealed_packed = match seals::read(dir)?.seals.iter().find(|seal| seal.first == first) {
        Some(seal) => seal.hash == super::range::hash_as(Form::SealedPacked, messages),
        None => {
            // A journal's very first segment is plain, whatever its messages allow.
            let before = firsts.range(..first).next_back();
            let path = before.and_then(|before| files::find_segment(dir, *before));
            let bytes = path.map(|path| read_from_disk(&path)).transpose()?.unwrap_or_default();
            let earlier = records_of(&bytes, options.cluster, options.stream, &(0..=first));
            let allowed =
                earlier.values().chain(messages.first()).map(|it| Form::allowed_by(options.stream, it));
            before.is_some() && allowed.max().max(form_of(before)) == Some(Form::SealedPacked)
        }
    };
    if is_sealed_packed {
        return Ok(Form::SealedPacked);
    }
    let is_packed = |other| form_of(other).is_some_and(Form::packs);
    let plain_len = HEADER_LEN + messages.iter().map(|message| padded_len(message.len())).sum::<usize>();
    let overflows = plain_len as u64 > options.segment_len.max(found.len() as u64);
    let was_packed = is_packed(firsts.range(..first).next_back())
        || overflows && is_packed(firsts.range(first + 1..).next())
        || stored_records(found).any(|(_, record)| packing::is_packed(record));
    Ok(if was_packed { Form::Packed } else { Form::Plain })
}

/// Whether the last record of a segment's `image` is at the same offset in the bytes `found` on the disk.
fn ends_in_place(image: &[u8], found: &[u8]) -> bool {
    let at = image.len() - messages(&image[HEADER_LEN..]).last().map_or(0, |last| padded_len(last.len()));
    let last = |bytes: &[u8]| {
        let record = bytes.get(at..image.len())?;
        intact_message(record, &mut Vec::new()).map(|(number, _)| (number, padded_len(message_len(record))))
    };
    last(image) == last(found)
}

/// A segment's on-disk bytes, together with the verified records that it should contain.
struct Restored {
    found: Vec<u8>,
    header: Option<(Header, Form)>,
    /// Whether the segment is sealed or followed by another, so that its last record is known.
    is_closed: bool,
    rebuilt: Rebuilt,
}

fn restore(
    dir: &Path,
    options: &Options,
    first: u64,
    number: u64,
    sources: &mut [Box<dyn RecordSource + '_>],
) -> Result<Restored, RepairError> {
    let Options { cluster, stream, .. } = *options;
    let found =
        files::find_segment(dir, first).map(|path| read_from_disk(&path)).transpose()?.unwrap_or_default();
    let is_ours =
        |header: &Header, first| (header.cluster, header.stream, header.first()) == (cluster, stream, first);
    let header = header_of(&found).filter(|(header, _)| is_ours(header, first));
    let own = records_of(&found, cluster, stream, &(first..=u64::MAX));
    let hash_and_last =
        seals::read(dir)?.seals.iter().find(|seal| seal.first == first).map(|seal| (seal.hash, seal.last));
    let next = files::firsts(dir)?.range(first + 1..).next().copied();
    let (hash, before) = (hash_and_last.map(|(hash, _)| hash), header.map(|(header, _)| header.before));
    let (last, end) = match (hash_and_last, next) {
        (Some((_, last)), _) => (last, None),
        (None, Some(next)) => match read_header(dir, next).filter(|(header, _)| is_ours(header, next)) {
            // The next segment's header is damaged too. Reconstruct that segment first, which yields the
            // verified position at which this one ends.
            None if stream == Stream::Frames => {
                (next - 1, Some(restore(dir, options, next, next, sources)?.rebuilt.0))
            }
            header => (next - 1, header.map(|(header, _)| header.before)),
        },
        (None, None) => {
            let (last, record) = own.range(number..).next().ok_or(RepairError::NoProof)?;
            (
                *last,
                Frame::read(record).ok().filter(|_| stream == Stream::Frames).map(|frame| frame.position()),
            )
        }
    };
    let rebuilt = DamagedRange { stream, first, last, before, end, hash }.rebuild(&own, sources)?;
    Ok(Restored { found, header, is_closed: hash.is_some() || next.is_some(), rebuilt })
}

fn read_header(dir: &Path, first: u64) -> Option<(Header, Form)> {
    let mut bytes = [0; HEADER_LEN];
    File::open(files::find_segment(dir, first)?).ok()?.read_exact_at(&mut bytes, 0).ok()?;
    header_of(&bytes)
}

impl Patch {
    /// Writes and syncs the corrected pages, and returns the segment's path. The caller must prevent a
    /// concurrent truncation. If a crash interrupts the repair, the remaining damage is detected again.
    pub(crate) fn apply(&self, dir: &Path) -> Result<PathBuf, JournalError> {
        let path =
            files::find_segment(dir, self.first).unwrap_or_else(|| files::segment_path(dir, self.first));
        // Saving the damaged pages is best effort: a full disk must not prevent the repair.
        let _ = self.keep_damaged_pages(dir);
        let file = File::options()
            .write(true)
            .create(true)
            .truncate(false)
            .open(&path)
            .map_err(io_at("open", &path))?;
        let mut writes = self.pages.iter().map(|(at, right, _)| file.write_all_at(right, *at));
        writes
            .try_for_each(|written| written)
            .and_then(|()| file.set_len(self.segment_len))
            .map_err(io_at("repair", &path))?;
        file.sync_all().map_err(io_at("sync", &path))?;
        files::sync_dir(path.parent().unwrap_or(dir))?;
        Ok(path)
    }

    /// Appends the damaged pages to `damaged/FIRST.pages`, each preceded by its offset and length as
    /// little-endian u64.
    fn keep_damaged_pages(&self, dir: &Path) -> std::io::Result<()> {
        let damaged = dir.join(retention::DAMAGED);
        std::fs::create_dir_all(&damaged)?;
        let mut file = File::options()
            .append(true)
            .create(true)
            .open(damaged.join(format!("{:020}.pages", self.first)))?;
        let mut kept = self.pages.iter().filter(|(.., was)| !was.is_empty());
        kept.try_for_each(|(at, _, was)| {
            file.write_all(&[&at.to_le_bytes()[..], &(was.len() as u64).to_le_bytes(), was].concat())
        })
    }
}
