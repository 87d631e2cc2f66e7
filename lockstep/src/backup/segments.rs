//! Appends to a journal in a backup. Each run begins a new segment, so no segment is written twice.

use super::place::Place;
use anyhow::{Context, ensure};
use journal::{Digest, Expected, HEADER_LEN, Header, MIN_SEGMENT_LEN, Seal, Seals, SegmentHasher, Stream};
use std::ops::ControlFlow;
use std::path::Path;
use wire::Position;

const SEALS: &str = "seals";
const SUFFIX: &str = ".seg";

/// Writes the segments and seals of one stream.
pub(super) struct SegmentWriter<'a> {
    place: &'a dyn Place,
    folder: &'static str,
    /// A local directory for the file that is being written.
    scratch: &'a Path,
    /// That of the next segment. Its length is the limit.
    header: Header,
    /// The seals of all stored segments. As in every journal, the file has all but the last.
    seals: Vec<Seal>,
    records: Vec<u8>,
    hasher: SegmentHasher,
    last: Position,
}

impl<'a> SegmentWriter<'a> {
    /// Finds the end of what is stored. `header` has the stream, the cluster and the greatest length of a segment.
    pub(super) fn open(
        place: &'a dyn Place,
        folder: &'static str,
        scratch: &'a Path,
        header: Header,
    ) -> anyhow::Result<Self> {
        let names = place.list(folder)?;
        let mut seals = Vec::new();
        if names.iter().any(|name| name == SEALS) {
            place.download(folder, SEALS, &scratch.join(SEALS))?;
            let read = Seals::from_bytes(&std::fs::read(scratch.join(SEALS))?);
            ensure!(read.rest == 0, "{folder}/{SEALS} is damaged: make a new backup in an empty place");
            seals = read.seals;
        }
        let (records, hasher) = Default::default();
        let mut writer = Self { place, folder, scratch, header, seals, records, hasher, last: header.before };
        let sealed = writer.seals.last().map_or(0, |seal| seal.last);
        let mut unsealed = names.iter().filter(|name| first_number(name).is_some_and(|first| first > sealed));
        ensure!(
            sealed == 0 || unsealed.clone().next().is_some(),
            "the last segment of {folder}/ is missing: make a new backup in an empty place"
        );
        unsealed.try_for_each(|name| writer.read_back(name))?;
        Ok(writer)
    }

    /// Checks a stored segment that has no seal, and continues after it.
    fn read_back(&mut self, name: &str) -> anyhow::Result<()> {
        let directory = tempfile::tempdir_in(self.scratch)?;
        self.place.download(self.folder, name, &directory.path().join(name))?;
        let expected = Expected { cluster: Some(self.header.cluster), stream: Some(self.header.stream) };
        let scanned = journal::scan(directory.path(), expected, 0, &mut |record| {
            self.hasher.add(record.message);
            ControlFlow::Continue(())
        });
        let unusable =
            || format!("{}/{name} cannot be continued: make a new backup in an empty place", self.folder);
        let scanned = scanned.with_context(unusable)?;
        let follows = self.seals.last().is_none_or(|seal| seal.last == scanned.before.seq.0);
        ensure!(follows && scanned.stop.is_none() && scanned.records > 0, unusable());
        (self.header.before, self.last) = (scanned.before, scanned.last);
        self.end_segment();
        Ok(())
    }

    /// The position of the last record; for events only its number.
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

    /// Appends a record that was checked to be the next one.
    pub(super) fn append(&mut self, message: &[u8], position: Position) -> anyhow::Result<()> {
        if (HEADER_LEN + self.records.len() + message.len().next_multiple_of(8)) as u64
            > self.header.segment_len
        {
            self.flush()?;
        }
        self.records.extend_from_slice(message);
        self.records.resize(self.records.len().next_multiple_of(8), 0);
        self.hasher.add(message);
        self.last = position;
        Ok(())
    }

    /// Stores what was appended as a segment that is just long enough.
    pub(super) fn flush(&mut self) -> anyhow::Result<()> {
        if self.records.is_empty() {
            return Ok(());
        }
        let segment_len = ((HEADER_LEN + self.records.len()) as u64).next_multiple_of(MIN_SEGMENT_LEN);
        let mut bytes = [&Header { segment_len, ..self.header }.to_bytes()[..], &self.records].concat();
        bytes.resize(usize::try_from(segment_len)?, 0);
        self.store(&format!("{:020}{SUFFIX}", self.header.first()), &bytes)?;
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
        let path = self.scratch.join("next");
        std::fs::write(&path, bytes).with_context(|| format!("cannot write {}", path.display()))?;
        self.place.upload(self.folder, name, &path)
    }
}

/// The header of an empty journal.
pub(super) fn first_header(configuration: &node::Configuration, stream: Stream) -> Header {
    let (cluster, segment_len) = (configuration.cluster_id(), configuration.log.segment);
    Header { stream, cluster, segment_len, before: Position::GENESIS }
}

fn first_number(name: &str) -> Option<u64> {
    name.strip_suffix(SUFFIX)?.parse().ok()
}
