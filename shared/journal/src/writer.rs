//! The writer's side of a journal: append, read back, truncate.

use crate::error::{JournalError, RecordFault, io_at};
use crate::files::{open_to_write, sync_dir};
use crate::header::{HEADER_LEN, Header, Stream};
use crate::map::SegmentMap;
use crate::opening::{self, Opened, Options, Progress, begin_segment};
use crate::segment::{
    RecordIndex, check_event, check_frame, check_record, message_len, messages, padded_len,
};
use crate::sync::{Shared, Syncer};
use std::fs::File;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use wire::{Event, Frame, FrameError, Position};

/// The journal of one stream. Its single writer may also read; another thread has the [`Syncer`].
#[derive(Debug)]
pub struct Journal {
    shared: Arc<Shared>,
    stream: Stream,
    cluster: u64,
    /// Ascending, without gaps, never empty. The last one is being written.
    segments: Vec<MappedSegment>,
    /// Position of the last record, which may be staged.
    last: Position,
    /// Records behind the end of the last segment, which has room for them and has them in its index.
    staged: Vec<u8>,
    /// The number of these records.
    staged_count: u64,
    stats: Stats,
}

/// Staged records are written when they have so many bytes, while they are still in the caches.
const MAX_STAGED_BYTES: usize = 128 << 10;

/// A mapped segment.
#[derive(Debug)]
pub(crate) struct MappedSegment {
    /// Position of the record before the first one.
    pub(crate) before: Position,
    /// Offset behind the last record.
    pub(crate) end: usize,
    pub(crate) index: RecordIndex,
    pub(crate) map: SegmentMap,
    pub(crate) path: PathBuf,
}

/// Counters since the journal was opened.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Stats {
    /// Appended messages.
    pub records: u64,
    /// Length of the appended messages, padding included, in bytes.
    pub bytes: u64,
    /// Segments begun.
    pub segments_begun: u64,
    /// Segments that the writer had to prepare itself, because no spare was ready.
    pub prepared_inline: u64,
    /// Truncations.
    pub truncations: u64,
}

impl MappedSegment {
    fn first(&self) -> u64 {
        self.before.seq.0 + 1
    }

    fn last(&self) -> u64 {
        self.before.seq.0 + self.index.count()
    }

    fn message(&self, offset: usize) -> &[u8] {
        let bytes = &self.map.bytes()[offset..self.end];
        &bytes[..message_len(bytes)]
    }
}

impl Journal {
    /// Locks the directory, verifies every record, cuts a torn end and maps all segments.
    ///
    /// `progress` is called at the start of each segment and periodically within one.
    pub fn open(
        dir: &Path,
        options: &Options,
        progress: &mut dyn FnMut(Progress),
    ) -> Result<(Self, Opened), JournalError> {
        let (parts, opened) = opening::open(dir, options, progress)?;
        let journal = Self {
            shared: Arc::new(parts.shared),
            stream: options.stream,
            cluster: options.cluster,
            segments: parts.segments,
            last: parts.last,
            staged: Vec::with_capacity(MAX_STAGED_BYTES + wire::MAX_MESSAGE_LEN.next_multiple_of(8)),
            staged_count: 0,
            stats: Stats::default(),
        };
        Ok((journal, opened))
    }

    /// Appends one message exactly as it was sent. It must be complete and the next one; a frame must be
    /// stamped after the last one. The message is then *written*; [`Journal::synced`] tells when it is
    /// *synced*. After an error nothing was written.
    ///
    /// # Errors
    /// [`JournalError::Refused`] for a message that is not the next one, [`JournalError::NoSpace`] if no
    /// further segment can be allocated (the call may be repeated), [`JournalError::Failed`] after a failed
    /// sync (final).
    pub fn append(&mut self, message: &[u8]) -> Result<(), JournalError> {
        self.stage(message, check_record(self.stream, self.last, message)).map(|()| self.write_staged())
    }

    /// Like [`Journal::append`], for a frame that was read: its checksum is not computed again. It is only *written* by
    /// [`Journal::write_staged`], in one step with the others. Until then it is lost with the process, and [`Journal::iter_from`],
    /// [`Journal::bytes`] and the [`Syncer`] do not see it.
    ///
    /// # Errors
    /// As there.
    #[inline]
    pub fn stage_frame(&mut self, frame: &Frame<'_>) -> Result<(), JournalError> {
        let checked = match self.stream {
            Stream::Frames => check_frame(self.last, frame),
            Stream::Events => Err(FrameError::UnknownKind { kind: frame.header().kind }.into()),
        };
        self.stage(frame.bytes(), checked)
    }

    /// The same for an event.
    ///
    /// # Errors
    /// As there.
    #[inline]
    pub fn stage_event(&mut self, event: &Event<'_>) -> Result<(), JournalError> {
        let checked = match self.stream {
            Stream::Events => check_event(self.last, event),
            Stream::Frames => Err(FrameError::UnknownKind { kind: event.header().kind }.into()),
        };
        self.stage(event.bytes(), checked)
    }

    #[inline]
    fn stage(&mut self, message: &[u8], checked: Result<Position, RecordFault>) -> Result<(), JournalError> {
        self.shared.healthy()?;
        let position = checked.map_err(|fault| JournalError::Refused { number: self.next(), fault })?;
        let need = padded_len(message.len());
        if self.active().end + self.staged.len() + need > self.active().map.bytes().len() {
            if HEADER_LEN + need > self.active().map.bytes().len() {
                return Err(JournalError::Refused { number: self.next(), fault: RecordFault::Overrun });
            }
            self.write_staged();
            self.begin_next_segment()?;
        }
        let (active, at) = (self.segments.last_mut().expect("there is always one"), self.staged.len());
        active.index.push((active.end + at) as u64);
        self.staged.extend_from_slice(message);
        self.staged.resize(at + need, 0);
        (self.last, self.staged_count) = (position, self.staged_count + 1);
        if self.staged.len() >= MAX_STAGED_BYTES {
            self.write_staged();
        }
        Ok(())
    }

    /// Writes the staged messages.
    pub fn write_staged(&mut self) {
        let Some(mean_len) = (self.staged.len() as u64).checked_div(self.staged_count) else { return };
        let active = self.segments.last_mut().expect("there is always one");
        let unsynced = self.last.seq.0.saturating_sub(self.shared.synced()) * mean_len;
        active.map.write_records(active.end, &self.staged, unsynced);
        active.end += self.staged.len();
        self.stats.records += std::mem::take(&mut self.staged_count);
        self.stats.bytes += self.staged.len() as u64;
        self.staged.clear();
        self.shared.appended.store(self.last.seq.0, Ordering::Release);
    }

    /// The number of the last message that is written.
    fn written(&self) -> u64 {
        self.last.seq.0 - self.staged_count
    }

    /// The message with this number, read in place.
    #[must_use]
    pub fn get(&self, number: u64) -> Option<&[u8]> {
        if number > self.last.seq.0 {
            return None;
        }
        if let Some(nth) = number.checked_sub(self.written() + 1) {
            return messages(&self.staged).nth(nth as usize);
        }
        let segment = self.segments[..self.segments_up_to(number)].last()?;
        if number > segment.last() || number <= self.shared.archived() {
            return None;
        }
        let offset = segment.index.offset(segment.map.bytes(), number - segment.first())?;
        Some(segment.message(offset))
    }

    /// All messages from this number on, in order; from the first one held if that is later.
    #[must_use]
    pub fn iter_from(&self, number: u64) -> Records<'_> {
        let number = number.max(self.first());
        if number > self.written() {
            return Records { segments: &[], offset: HEADER_LEN };
        }
        let segments = &self.segments[self.segments_up_to(number) - 1..];
        let segment = &segments[0];
        let offset = segment.index.offset(segment.map.bytes(), number - segment.first());
        Records { segments, offset: offset.expect("the number is held") }
    }

    /// The first number held; [`Journal::next`] if the journal is empty. It rises when the syncing thread
    /// archives segments.
    #[must_use]
    pub fn first(&self) -> u64 {
        self.held()[0].first()
    }

    /// The number of the next message.
    #[must_use]
    pub fn next(&self) -> u64 {
        self.last.seq.0 + 1
    }

    /// Position of the last message; for events only its number.
    #[must_use]
    pub fn last_position(&self) -> Position {
        self.last
    }

    /// Position of a message held, or of the one before the first; for events only the number.
    #[must_use]
    pub fn position_of(&self, number: u64) -> Option<Position> {
        if number >= self.last.seq.0 {
            return (number == self.last.seq.0).then_some(self.last);
        }
        let before = self.held()[0].before;
        if number == before.seq.0 {
            return Some(before);
        }
        let message = self.get(number)?;
        Some(match self.stream {
            Stream::Frames => wire::Frame::read_verified(message).expect("verified on its way in").position(),
            Stream::Events => Position { seq: wire::Seq(number), ..Position::GENESIS },
        })
    }

    /// The last number that the disk has confirmed. Never above the last one appended.
    #[must_use]
    pub fn synced(&self) -> u64 {
        self.shared.synced()
    }

    /// Checks that no write to the disk has failed since the journal was opened.
    ///
    /// # Errors
    /// [`JournalError::Failed`]: final.
    pub fn healthy(&self) -> Result<(), JournalError> {
        self.shared.healthy()
    }

    /// Whether a sync has failed, in this process or an earlier one, and [`Syncer::forget_failed_sync`] was
    /// not called since. Records that this journal had confirmed may then be lost, although all that it holds
    /// is complete and on the disk.
    #[must_use]
    pub fn has_failed_sync(&self) -> bool {
        self.shared.has_failed_sync()
    }

    /// Length of the records held, padding included, in bytes.
    #[must_use]
    pub fn bytes(&self) -> u64 {
        self.held().iter().map(|segment| (segment.end - HEADER_LEN) as u64).sum()
    }

    /// What the journal has done since it was opened.
    #[must_use]
    pub fn stats(&self) -> Stats {
        self.stats
    }

    /// Number of segments held.
    #[must_use]
    pub fn segments(&self) -> usize {
        self.held().len()
    }

    /// The journal's directory.
    #[must_use]
    pub fn dir(&self) -> &Path {
        &self.shared.dir
    }

    /// The disk's side, for a thread that may block. One is enough. It keeps the directory locked until it is
    /// dropped.
    #[must_use]
    pub fn syncer(&self) -> Syncer {
        Syncer::new(Arc::clone(&self.shared))
    }

    /// Syncs all appended records and the watermark in the calling thread: for an orderly end, or if there is
    /// no syncing thread.
    pub fn sync_now(&mut self) -> Result<u64, JournalError> {
        self.write_staged();
        let synced = self.syncer().sync_once()?;
        self.shared.sync_watermark()?;
        Ok(synced)
    }

    /// Removes all records after `number`. That is synced when this returns, and syncs that were running
    /// confirm nothing.
    ///
    /// # Errors
    /// [`JournalError::Truncation`] if the journal does not hold that number, and nothing happened. Any other
    /// error is final.
    pub fn truncate_after(&mut self, number: u64) -> Result<(), JournalError> {
        self.shared.healthy()?;
        self.write_staged();
        let (first, last) = (self.first(), self.last.seq.0);
        let held = self.position_of(number).filter(|_| number == 0 || number >= first);
        let position = held.ok_or(JournalError::Truncation { number, first, last })?;
        if number == last {
            return Ok(());
        }
        let shared = Arc::clone(&self.shared);
        self.truncate_to(position).map_err(|error| shared.fail(&error))?;
        self.stats.truncations += 1;
        Ok(())
    }

    /// From the end to the front, so that a crash in between leaves a journal that is only longer.
    fn truncate_to(&mut self, position: Position) -> Result<(), JournalError> {
        let number = position.seq.0;
        self.release_archived();
        self.shared.begin_truncation(number).map_err(io_at("lower the watermark in", &self.shared.dir))?;
        let kept = self.segments_up_to(number).max(1);
        while self.segments.len() > kept {
            let segment = self.segments.pop().expect("more than one is left");
            std::fs::remove_file(&segment.path).map_err(io_at("remove", &segment.path))?;
        }
        sync_dir(&self.shared.dir)?;

        let active = self.segments.last_mut().expect("the first segment is always kept");
        let file = if active.map.is_writable() {
            File::options().read(true).write(true).open(&active.path).map_err(io_at("open", &active.path))?
        } else {
            let file = open_to_write(&active.path)?;
            active.map = SegmentMap::write(&file).map_err(io_at("map", &active.path))?;
            file
        };
        let count = number - active.before.seq.0;
        let mut starts = Vec::new();
        let mut offset = active.index.offset(active.map.bytes(), count).expect("no more than there are");
        while offset < active.end {
            starts.push(offset);
            offset += padded_len(message_len(&active.map.bytes()[offset..]));
        }
        for start in starts.into_iter().rev() {
            active.map.zero(start..active.end);
            active.end = start;
        }
        active.index.truncate(count);
        let (first, path) = (active.first(), active.path.clone());
        self.last = position;
        self.shared.end_truncation(number, (first, Arc::new(file))).map_err(io_at("sync", &path))
    }

    /// Continues in the spare segment, or in one prepared here if there is none.
    fn begin_next_segment(&mut self) -> Result<(), JournalError> {
        let spare = match self.shared.take_spare() {
            Some(spare) => spare,
            None => {
                self.stats.prepared_inline += 1;
                self.shared.make_spare()?
            }
        };
        let header = Header {
            stream: self.stream,
            cluster: self.cluster,
            segment_len: spare.segment_len,
            before: self.last,
        };
        self.release_archived();
        let (segment, file) = begin_segment(&self.shared.dir, spare, &header).map_err(|(spare, error)| {
            self.shared.put_spare(*spare);
            error
        })?;
        let ended = self.segments.pop().expect("there is always one");
        let full = (ended.first(), ended.last());
        let (map, pages) = ended.map.finish();
        self.shared.segment_begun(full, pages, (segment.first(), file));
        self.segments.extend([MappedSegment { map, ..ended }, segment]);
        self.stats.segments_begun += 1;
        Ok(())
    }

    /// The segments that are not archived: at least the one being written.
    fn held(&self) -> &[MappedSegment] {
        &self.segments[self.segments_up_to(self.shared.archived())..]
    }

    /// Hands archived segments to the syncing thread.
    fn release_archived(&mut self) {
        let archived = self.segments_up_to(self.shared.archived());
        if archived > 0 {
            self.shared.release_segments(self.segments.drain(..archived));
        }
    }

    /// Number of segments that begin at or before this number.
    fn segments_up_to(&self, number: u64) -> usize {
        self.segments.partition_point(|segment| segment.first() <= number)
    }

    fn active(&self) -> &MappedSegment {
        self.segments.last().expect("there is always one")
    }
}

/// Iterator over the messages of a journal, read in place.
#[derive(Clone, Debug)]
pub struct Records<'a> {
    segments: &'a [MappedSegment],
    offset: usize,
}

impl<'a> Iterator for Records<'a> {
    type Item = &'a [u8];

    fn next(&mut self) -> Option<&'a [u8]> {
        loop {
            let (segment, later) = self.segments.split_first()?;
            if self.offset < segment.end {
                let message = segment.message(self.offset);
                self.offset += padded_len(message.len());
                return Some(message);
            }
            (self.segments, self.offset) = (later, HEADER_LEN);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use wire::command::Tick;
    use wire::frame::{self, Origin};
    use wire::{Epoch, Incarnation, MAX_FRAME_LEN, Nanos, NodeId, SourceSeq};

    #[test]
    fn after_a_failed_sync_every_call_returns_the_first_failure() {
        let dir = tempfile::tempdir().unwrap();
        let options =
            Options { cluster: 1, stream: Stream::Frames, segment_len: 4096, create: true, power_cut: false };
        let (mut journal, _) = Journal::open(dir.path(), &options, &mut |_| {}).unwrap();
        let mut syncer = journal.syncer();
        journal.shared.fail(&"input/output error");
        journal.shared.fail(&"something later");
        let mut to = [0; MAX_FRAME_LEN];
        let origin = Origin {
            source: NodeId(1),
            incarnation: Incarnation(0),
            source_seq: SourceSeq(0),
            received: Nanos(0),
        };
        let length = frame::write(&mut to, origin, &Tick {});
        frame::stamp(&mut to[..length], Position::GENESIS, Epoch(1), Nanos(1));
        for refused in [
            journal.append(&to[..length]).unwrap_err(),
            journal.truncate_after(0).unwrap_err(),
            syncer.sync_once().unwrap_err(),
        ] {
            assert!(
                matches!(&refused, JournalError::Failed { reason, .. } if reason == "input/output error"),
                "{refused}"
            );
        }
        assert_eq!((journal.next(), journal.synced()), (1, 0));
    }
}
