//! Appends to a journal in a backup. Each run begins a new segment, so no segment is written twice.

use super::place::Place;
use anyhow::{Context, ensure};
use journal::{
    Digest, Expected, HEADER_LEN, Header, JournalError, MIN_SEGMENT_LEN, Scanned, Seal, Seals, SegmentHasher,
    Stream,
};
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use wire::Position;

pub(super) const SEALS: &str = "seals";
pub(super) const EXTENT: &str = "EXTENT";
const SUFFIX: &str = ".seg";
/// Keeps a segment small enough for one request, because the bucket's create-if-absent write works only for
/// single-request uploads.
const MAX_SEGMENT_LEN: u64 = 16 << 20;
/// How many old segments per journal each scheduled backup re-verifies.
const CHECKED_PER_TURN: u64 = 8;

/// The existing backup is damaged and cannot be extended.
#[derive(Debug, thiserror::Error)]
#[error("{0}: make a new backup in an empty place")]
pub(super) struct Damaged(String);

/// The existing backup has no frame in common with the cluster's log.
#[derive(Debug, thiserror::Error)]
#[error(
    "it holds the backup of another log. If this cluster has lost its data and begun a new log, stop it and restore that backup. \
     Otherwise, make a new backup in an empty place"
)]
pub(super) struct OtherLog;

/// The range of record numbers that a journal in a backup must contain. Backups from earlier releases do not
/// record it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Extent {
    /// The number of the first record.
    pub first: u64,
    /// The number of the last record. A backup run that was interrupted may have stored later records, which
    /// this extent does not include.
    pub last: u64,
}

impl Extent {
    /// Reads the extent file of the journal in `directory`. Returns `None` if it is missing or unreadable.
    #[must_use]
    pub fn read(directory: &Path) -> Option<Self> {
        let text = std::fs::read_to_string(directory.join(EXTENT)).ok()?;
        let (first, last) = text.trim_end().split_once(' ')?;
        Some(Self { first: first.parse().ok()?, last: last.parse().ok()? })
    }
}

/// Appends frames or events to one journal of a backup, and maintains its seals (chained segment hashes).
pub(super) struct SegmentWriter<'a> {
    place: &'a dyn Place,
    folder: &'static str,
    /// A local directory for the file that is being written.
    scratch: &'a Path,
    /// The header for the next segment. Its `segment_len` is the maximum segment size.
    header: Header,
    /// The seals (chained hashes) of all stored segments, including the last. The stored seals file omits the
    /// last segment's seal, as it does in every journal.
    seals: Vec<Seal>,
    records: Vec<u8>,
    /// Whether this run packs the messages that it appends.
    packs: bool,
    hasher: SegmentHasher,
    last: Position,
    /// The file names that the folder contained when this writer was opened.
    names: Vec<String>,
    /// The range recorded in the folder's extent file, if it has one.
    extent: Option<Extent>,
}

impl<'a> SegmentWriter<'a> {
    /// Opens the stored journal and finds its end. `header` supplies the stream, the cluster and the maximum
    /// segment size.
    pub(super) fn open(
        place: &'a dyn Place,
        folder: &'static str,
        scratch: &'a Path,
        header: Header,
    ) -> anyhow::Result<Self> {
        // Another backup may be running. Download the seals and extent files before listing the segments, so
        // that they cannot refer to a segment missing from the list.
        let (summaries, listed) = (tempfile::tempdir_in(scratch)?, place.list(folder)?);
        for name in listed.iter().filter(|name| [SEALS, EXTENT].contains(&&***name)) {
            place.download(folder, name, &summaries.path().join(name))?;
        }
        let (extent, names) = (Extent::read(summaries.path()), place.list(folder)?);
        let Seals { seals, rest, .. } =
            Seals::from_bytes(&std::fs::read(summaries.path().join(SEALS)).unwrap_or_default());
        ensure!(rest == 0, Damaged(format!("{folder}/{SEALS} is damaged")));
        let sealed = seals.last().map_or(0, |seal| seal.last);
        let unsealed = names.iter().filter(|name| first_number(name).is_some_and(|first| first > sealed));
        let unsealed: Vec<_> = unsealed.cloned().collect();
        let (records, hasher) = Default::default();
        let mut writer = Self {
            place,
            folder,
            scratch,
            header,
            seals,
            records,
            packs: false,
            hasher,
            last: header.before,
            names,
            extent,
        };
        for name in &unsealed {
            let (scanned, hasher) = writer.read_back(name)?;
            let follows = writer.seals.last().is_none_or(|seal| seal.last == scanned.before.seq.0);
            ensure!(follows, Damaged(format!("the segment before {folder}/{name} is missing")));
            (writer.header.before, writer.last, writer.hasher) = (scanned.before, scanned.last, hasher);
            writer.end_segment();
        }
        let has_end = (sealed == 0 || !unsealed.is_empty())
            && extent.is_none_or(|extent| extent.last <= writer.last.seq.0);
        ensure!(has_end, Damaged(format!("the last segment of {folder}/ is missing")));
        Ok(writer)
    }

    /// Downloads a segment, checks its records, and hashes them.
    fn read_back(&self, name: &str) -> anyhow::Result<(Scanned, SegmentHasher)> {
        self.visit_segment(name, &mut |_| {})
    }

    /// The position of the oldest record that was stored before this run, if there is one.
    pub(super) fn read_first(&self) -> anyhow::Result<Option<Position>> {
        let mut first = None;
        if let Some(name) = self.names.iter().find(|name| first_number(name).is_some()) {
            self.visit_segment(name, &mut |position| first = first.or(Some(position)))?;
        }
        Ok(first)
    }

    /// Downloads a segment, checks and hashes its records, and passes each record's position to `visit`.
    fn visit_segment(
        &self,
        name: &str,
        visit: &mut dyn FnMut(Position),
    ) -> anyhow::Result<(Scanned, SegmentHasher)> {
        let (directory, mut hasher) = (tempfile::tempdir_in(self.scratch)?, SegmentHasher::default());
        self.place.download(self.folder, name, &directory.path().join(name))?;
        let expected = Expected { cluster: Some(self.header.cluster), stream: Some(self.header.stream) };
        let scanned = journal::scan(directory.path(), expected, 0, &mut |record| {
            if record.offset == HEADER_LEN as u64 {
                hasher = SegmentHasher::new(record.form);
            }
            hasher.add(record.message);
            visit(record.position);
            ControlFlow::Continue(())
        });
        ensure!(!matches!(scanned, Err(JournalError::OtherCluster { .. })), OtherLog);
        let unusable = || Damaged(format!("{}/{name} cannot be continued", self.folder));
        let scanned = scanned.with_context(unusable)?;
        ensure!(scanned.stop.is_none() && scanned.records > 0, unusable());
        Ok((scanned, hasher))
    }

    /// Checks that all earlier segments exist, and re-verifies the few selected by `turn`. Describes the
    /// first missing or damaged one.
    pub(super) fn find_damage(&self, turn: Option<u64>) -> anyhow::Result<Option<String>> {
        let listed = self.names.iter().filter_map(|name| first_number(name)).max();
        let earlier = &self.seals[..self.seals.partition_point(|seal| Some(seal.first) <= listed)];
        let firsts = earlier
            .iter()
            .map(|seal| seal.first)
            .chain(self.extent.map(|extent| extent.first).filter(|first| Some(*first) <= listed));
        if let Some(name) = firsts.map(segment_name).find(|name| self.names.binary_search(name).is_err()) {
            return Ok(Some(format!("{}/{name} is missing", self.folder)));
        }
        let count = earlier.len() as u64;
        for at in turn
            .iter()
            .flat_map(|turn| (0..CHECKED_PER_TURN.min(count)).map(move |at| turn * CHECKED_PER_TURN + at))
        {
            let seal = earlier[(at % count) as usize]; // below the length
            let name = segment_name(seal.first);
            let is_intact = match self.read_back(&name) {
                Ok((_, hasher)) => hasher.finish() == seal.hash,
                Err(error) if error.is::<Damaged>() => false,
                Err(error) => return Err(error),
            };
            if !is_intact {
                return Ok(Some(format!("{}/{name} is damaged", self.folder)));
            }
        }
        Ok(None)
    }

    /// The position of the last record. For events, only `seq` is meaningful.
    pub(super) fn last(&self) -> Position {
        self.last
    }

    pub(super) fn is_empty(&self) -> bool {
        self.seals.is_empty() && self.records.is_empty()
    }

    /// Makes an empty journal begin after this position.
    pub(super) fn begin_after(&mut self, position: Position) {
        assert!(self.is_empty());
        (self.header.before, self.last) = (position, position);
    }

    /// Packs the messages of this run, unless some are buffered already. A segment has only one form.
    pub(super) fn start_packing(&mut self) {
        self.packs |= self.records.is_empty();
    }

    /// Appends a record. The caller must have verified that it is the next one.
    pub(super) fn append(&mut self, message: &[u8], position: Position) -> anyhow::Result<()> {
        if (HEADER_LEN + self.records.len() + message.len().next_multiple_of(8)) as u64
            > self.header.segment_len
        {
            self.store_segment()?;
        }
        if self.packs {
            packing::pack(message, &mut self.records);
        } else {
            self.records.extend_from_slice(message);
        }
        self.records.resize(self.records.len().next_multiple_of(8), 0);
        self.hasher.add(message);
        self.last = position;
        Ok(())
    }

    /// Uploads the buffered records as a segment, and then updates the extent file, which records the range
    /// of record numbers in the backup.
    pub(super) fn flush(&mut self) -> anyhow::Result<()> {
        self.store_segment()?;
        let Some(first) =
            self.extent.map(|extent| extent.first).or(self.seals.first().map(|seal| seal.first))
        else {
            return Ok(());
        };
        let extent = Extent { first, last: self.last.seq.0 };
        if self.extent != Some(extent) {
            self.store(EXTENT, format!("{first} {}\n", extent.last).as_bytes())?;
            self.extent = Some(extent);
        }
        Ok(())
    }

    /// Uploads the buffered records as one segment of the smallest size that fits them.
    fn store_segment(&mut self) -> anyhow::Result<()> {
        if self.records.is_empty() {
            return Ok(());
        }
        let segment_len = ((HEADER_LEN + self.records.len()) as u64).next_multiple_of(MIN_SEGMENT_LEN);
        let header = Header { segment_len, ..self.header };
        let header = if self.packs { header.to_packed_bytes() } else { header.to_bytes() };
        let mut bytes = [&header[..], &self.records].concat();
        bytes.resize(usize::try_from(segment_len)?, 0);
        let (name, path) = (segment_name(self.header.first()), self.write_scratch(&bytes)?);
        if !self.place.create(self.folder, &name, &path)? {
            // The segment already exists: either our own request was retried after a lost response, or a
            // concurrent run wrote it first. Continue only if the contents are identical.
            self.place.download(self.folder, &name, &path)?;
            ensure!(
                std::fs::read(&path)? == bytes,
                "another backup has written {}/{name} meanwhile. Nothing is damaged: run this one again when that one has ended",
                self.folder
            );
        }
        let seals: Vec<u8> = self.seals.iter().copied().flat_map(Seal::to_bytes).collect();
        self.end_segment();
        if seals.is_empty() { Ok(()) } else { self.store(SEALS, &seals) }
    }

    fn end_segment(&mut self) {
        let before = self.seals.last().map_or(Digest::default(), |seal| seal.chain);
        let hash = std::mem::take(&mut self.hasher).finish();
        self.seals.push(Seal::after(before, self.header.first(), self.last.seq.0, hash));
        self.header.before = self.last;
        self.records.clear();
    }

    fn store(&self, name: &str, bytes: &[u8]) -> anyhow::Result<()> {
        self.place.upload(self.folder, name, &self.write_scratch(bytes)?)
    }

    fn write_scratch(&self, bytes: &[u8]) -> anyhow::Result<PathBuf> {
        let path = self.scratch.join("next");
        std::fs::write(&path, bytes).with_context(|| format!("cannot write {}", path.display()))?;
        Ok(path)
    }
}

/// The header of an empty journal.
pub(super) fn first_header(configuration: &node::Configuration, stream: Stream) -> Header {
    let (cluster, segment_len) = (configuration.cluster_id(), configuration.log.segment.min(MAX_SEGMENT_LEN));
    Header { stream, cluster, segment_len, before: Position::GENESIS }
}

fn segment_name(first: u64) -> String {
    format!("{first:020}{SUFFIX}")
}

pub(super) fn first_number(name: &str) -> Option<u64> {
    name.strip_suffix(SUFFIX)?.parse().ok()
}
