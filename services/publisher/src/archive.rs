//! The on-disk copy of a feed, which serves retransmissions too old for the in-memory ring. It uses the
//! standard ITCH file format of length-prefixed messages, so other tools can read it. Retention can
//! [remove](store::archived) the oldest messages.

use crate::blocks::{Blocks, LENGTH, messages};
use crate::checksums::Checksums;
use bus::Session;
use bus::session::SESSION_LEN;
use persist::persist;
use std::collections::VecDeque;
use std::io;
use std::path::{Path, PathBuf};
use store::DerivedFile;
use wire::Nanos;

/// The offset of every `INDEX_INTERVAL`th message is kept in memory, at 8 bytes each.
const INDEX_INTERVAL: u64 = 512;
/// The minimum event time between two entries of `marks`, the time index used for retention.
const MARK_INTERVAL: Nanos = Nanos(3_600 * Nanos::SECOND.0);

/// A feed's message file, with a sparse index from message numbers to offsets.
#[derive(Debug)]
pub(crate) struct MessageArchive {
    path: PathBuf,
    file: DerivedFile,
    pub(crate) checksums: Checksums,
    /// The offsets of messages 1, 1 + [`INDEX_INTERVAL`] and so on.
    index: Vec<u64>,
    /// The number of the next message.
    next: u64,
    /// The number and offset of the first message in this file. A publisher that started from another
    /// publisher's checkpoint does not have the earlier ones.
    first: (u64, u64),
    session: [u8; SESSION_LEN],
    /// The time index for retention, with about one entry per hour. No message before an entry's offset is
    /// newer than the entry's time.
    marks: VecDeque<(Nanos, u64)>,
}

/// The feed file's write position and indexes, as saved in a checkpoint.
#[derive(Clone, Debug)]
pub(crate) struct ArchiveProgress {
    length: u64,
    next: u64,
    first: (u64, u64),
    index: Vec<u64>,
    marks: VecDeque<(Nanos, u64)>,
}

persist!(ArchiveProgress { length, next, first, index, marks });

impl MessageArchive {
    /// Opens the file, positioned to append message 1.
    ///
    /// # Errors
    /// The file cannot be opened.
    pub(crate) fn open(path: &Path, session: Session) -> io::Result<Self> {
        let file = DerivedFile::open(path, 0)?;
        Ok(Self {
            path: path.into(),
            file,
            checksums: Checksums::default(),
            index: Vec::new(),
            next: 1,
            first: (1, 0),
            session: session.to_bytes(),
            marks: VecDeque::new(),
        })
    }

    /// Returns the write position and indexes for a checkpoint.
    #[must_use]
    pub(crate) fn progress(&self) -> ArchiveProgress {
        ArchiveProgress {
            length: self.file.verified_len(),
            next: self.next,
            first: self.first,
            index: self.index.clone(),
            marks: self.marks.clone(),
        }
    }

    /// Resumes appending from a checkpoint. If the file is shorter than the checkpoint expects, all earlier
    /// messages are treated as unavailable.
    ///
    /// # Errors
    /// The file cannot be opened or extended.
    pub(crate) fn resume(&mut self, progress: ArchiveProgress, session: Session) -> io::Result<()> {
        let ArchiveProgress { length, next, mut first, index, marks } = progress;
        if self.path.metadata()?.len() < length {
            first = (next, length);
        }
        let (path, file) = (self.path.clone(), DerivedFile::open_with_gap(&self.path, length)?);
        *self = Self {
            path,
            file,
            checksums: self.checksums.clone(),
            index,
            next,
            first,
            session: session.to_bytes(),
            marks,
        };
        Ok(())
    }

    /// The name of the current MoldUDP64 session.
    #[must_use]
    pub(crate) fn session(&self) -> [u8; SESSION_LEN] {
        self.session
    }

    /// Appends messages. From now on, the whole file is served under `session`, including earlier messages.
    ///
    /// # Errors
    /// The file cannot be read or written.
    pub(crate) fn append(&mut self, messages: &Blocks, session: Session) -> io::Result<()> {
        self.session = session.to_bytes();
        let begin = self.file.verified_len();
        let mut at = begin;
        for message in messages.iter() {
            if (self.next - 1).is_multiple_of(INDEX_INTERVAL) {
                self.index.push(at);
            }
            at += (LENGTH + message.len()) as u64;
            self.next += 1;
        }
        self.file.append(messages.bytes())?;
        self.checksums.append(&self.path, begin, messages.bytes());
        Ok(())
    }

    /// Records, for retention, that no message appended so far is newer than `at`.
    pub(crate) fn mark(&mut self, at: Nanos) {
        if self.marks.back().is_none_or(|(last, _)| at.since(*last) >= MARK_INTERVAL) {
            // Retention may later trim the file up to this offset, so take it from the sparse index. A read
            // starts at the preceding index entry, and would fail if the file were trimmed between two
            // entries.
            self.marks.push_back((at, self.index.last().copied().unwrap_or(0)));
        }
    }

    /// Returns an offset before which every message is older than `time`, if one is known.
    pub(crate) fn offset_before(&mut self, time: Nanos) -> Option<u64> {
        let older = self.marks.partition_point(|(at, _)| *at < time);
        // Keep only the newest expired mark, which supersedes the earlier ones.
        self.marks.drain(..older.saturating_sub(1));
        self.marks.front().filter(|_| older > 0).map(|(_, offset)| *offset)
    }

    /// The number of the next message.
    #[must_use]
    pub(crate) fn next(&self) -> u64 {
        self.next
    }

    /// Reads up to `count` messages starting at number `first`. Returns no messages if the range was removed
    /// or is corrupt.
    ///
    /// # Errors
    /// A number does not fit in `usize`.
    pub(crate) fn read(&self, first: u64, count: u64) -> io::Result<Blocks> {
        let mut found = Blocks::default();
        let Some(before) = first.checked_sub(1).filter(|_| (self.first.0..self.next).contains(&first)) else {
            return Ok(found);
        };
        let entry = usize::try_from(before / INDEX_INTERVAL).map_err(io::Error::other)?;
        let (mut from, mut skipped) = (self.index[entry], before % INDEX_INTERVAL);
        if from < self.first.1 {
            (from, skipped) = (self.first.1, first - self.first.0);
        }
        let behind = usize::try_from((before + count).div_ceil(INDEX_INTERVAL)).map_err(io::Error::other)?;
        let end = self.index.get(behind).copied().unwrap_or(self.file.verified_len());
        let Ok(bytes) = self.checksums.read(&self.path, from..end) else { return Ok(found) };
        let skipped = usize::try_from(skipped).map_err(io::Error::other)?;
        let count = usize::try_from(count).map_err(io::Error::other)?;
        messages(&bytes).skip(skipped).take(count).for_each(|message| found.push(message));
        Ok(found)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn session() -> Session {
        Session::new(*b"TST", bus::StreamKind::Market, 1).expect("a name")
    }

    fn open(path: &Path) -> MessageArchive {
        MessageArchive::open(path, session()).expect("it opens")
    }

    fn message(number: u64) -> Vec<u8> {
        number.to_be_bytes().repeat(1 + number as usize % 5)
    }

    fn numbered(numbers: std::ops::Range<u64>) -> Blocks {
        let mut blocks = Blocks::default();
        numbers.for_each(|number| blocks.push(&message(number)));
        blocks
    }

    #[test]
    fn any_message_can_be_read_and_none_is_written_twice() {
        let dir = tempfile::tempdir().expect("a directory");
        let path = dir.path().join("feed.itch");
        for run in 0..3 {
            let mut archive = open(&path);
            for from in (1..5_000).step_by(100 + run) {
                archive
                    .append(&numbered(from..(from + 100 + run as u64).min(5_000)), session())
                    .expect("it is written");
            }
            for first in [1, 2, 512, 513, 514, 1_000, 4_999] {
                let found = archive.read(first, 30).expect("it is read");
                assert_eq!(found, numbered(first..(first + 30).min(5_000)), "from {first} on");
            }
            assert_eq!(archive.read(5_000, 9).expect("nothing is there"), Blocks::default());
        }
        let whole = std::fs::read(&path).expect("it is there");
        assert_eq!(whole, numbered(1..5_000).bytes());
    }

    #[test]
    fn old_messages_can_be_removed_and_the_others_are_read_and_continued() {
        let dir = tempfile::tempdir().expect("a directory");
        let path = dir.path().join("feed.itch");
        for _restart in 0..2 {
            let mut archive = open(&path);
            for hour in 0..50 {
                archive
                    .append(&numbered(1 + hour * 1_000..1 + (hour + 1) * 1_000), session())
                    .expect("it is written");
                archive.mark(Nanos(hour * MARK_INTERVAL.0));
            }
            assert_eq!(archive.offset_before(Nanos(0)), None);
            let offset = archive.offset_before(Nanos(30 * MARK_INTERVAL.0)).expect("there are older ones");
            store::archived::remove_beginning(&path, offset).expect("they are removed");
            assert_eq!(archive.read(1, 30).expect("nothing is there"), Blocks::default());
            assert_eq!(archive.read(30_001, 30).expect("it is read"), numbered(30_001..30_031));
            assert_eq!(archive.read(49_990, 30).expect("it is read"), numbered(49_990..50_001));
        }
    }

    #[test]
    fn damaged_messages_are_not_read_and_all_others_are() {
        use rand::{RngExt, SeedableRng};
        let dir = tempfile::tempdir().expect("a directory");
        let path = dir.path().join("feed.itch");
        let mut archive = open(&path);
        (1..20_001)
            .step_by(100)
            .try_for_each(|from| archive.append(&numbered(from..from + 100), session()))
            .expect("it is written");
        let (intact, mut random) = (numbered(1..20_001), rand::rngs::SmallRng::seed_from_u64(1));
        for round in 0..20 {
            let (mut bytes, at) = (intact.bytes().to_vec(), random.random_range(0..intact.bytes().len()));
            if round % 2 == 0 {
                bytes[at] ^= 1 << random.random_range(0..8);
            } else {
                bytes[at / 4_096 * 4_096..].iter_mut().take(4_096).for_each(|byte| *byte = 0);
            }
            std::fs::write(&path, bytes).expect("it is written");
            let is_missing = |first: &u64| {
                let found = archive.read(*first, 500).expect("it is read");
                assert!(found.count() == 0 || found == numbered(*first..first + 500), "from {first} on");
                found.count() == 0
            };
            // 64 KiB hold 2,520 of these messages.
            assert!((1..=9).contains(&(1..20_001).step_by(500).filter(is_missing).count()));
            assert_eq!(archive.checksums.take_damaged().len(), 1);
        }
    }

    #[test]
    fn the_part_that_a_release_has_written_is_read_and_then_checked_too() {
        let dir = tempfile::tempdir().expect("a directory");
        let path = dir.path().join("feed.itch");
        let mut released = open(&path);
        released.append(&numbered(1..9_000), session()).expect("it is written");
        let mut archive = open(&path);
        archive.resume(released.progress(), session()).expect("it continues");
        archive.append(&numbered(9_000..9_100), session()).expect("it is written");
        assert_eq!(archive.read(8_000, 1_100).expect("it is read"), numbered(8_000..9_100));
        archive.checksums.adopt(&path, &mut |_| true).expect("it is read");
        assert_eq!(archive.read(1, 9_099).expect("it is read"), numbered(1..9_100));
        store::archived::overwrite(&path, &[0xff], 100).expect("it is written");
        assert_eq!(archive.read(1, 10).expect("nothing is there"), Blocks::default());
    }

    #[test]
    fn messages_that_differ_are_replaced() {
        let dir = tempfile::tempdir().expect("a directory");
        let path = dir.path().join("feed.itch");
        open(&path).append(&numbered(1..900), session()).expect("it is written");
        let mut archive = open(&path);
        archive.append(&numbered(1..500), session()).expect("it is the same");
        archive.append(&numbered(700..800), session()).expect("it is written");
        let found = archive.read(499, 3).expect("it is read");
        let now: Vec<_> = found.iter().map(<[u8]>::to_vec).collect();
        assert_eq!(now, [message(499), message(700), message(701)]);
        assert_eq!(
            std::fs::read(&path).expect("it is there"),
            [numbered(1..500).bytes(), numbered(700..800).bytes()].concat()
        );
    }
}
