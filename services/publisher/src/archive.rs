//! A file with all messages of a feed, for requests that the memory ring cannot serve. It has the usual
//! format of ITCH files, each message behind its length, so other tools can read it. Its beginning can be
//! [removed](market::archived) after a while.

use crate::blocks::{Blocks, LENGTH, messages};
use bus::Session;
use bus::session::SESSION_LEN;
use market::DerivedFile;
use persist::persist;
use std::collections::VecDeque;
use std::io;
use std::path::{Path, PathBuf};
use wire::Nanos;

/// The offset of every `INDEX_INTERVAL`th message is kept in memory, at 8 bytes each.
const INDEX_INTERVAL: u64 = 512;
/// The time between two marks of the file.
const MARK_INTERVAL: Nanos = Nanos(3_600 * Nanos::SECOND.0);
/// The longest message of the bus, with its length.
const MAX_BLOCK_LEN: u64 = (LENGTH + wire::MAX_FRAME_LEN) as u64;

/// The file, with an index of its messages.
#[derive(Debug)]
pub(crate) struct MessageArchive {
    path: PathBuf,
    file: DerivedFile,
    /// The offsets of messages 1, 1 + [`INDEX_INTERVAL`] and so on.
    index: Vec<u64>,
    /// The number of the next message.
    next: u64,
    /// The first message that the file has, and its offset. Earlier ones are in the files of the publisher whose checkpoint this one
    /// began with.
    first: (u64, u64),
    session: [u8; SESSION_LEN],
    /// The time of an event, and an offset before which all messages belong to earlier ones; about one an hour.
    marks: VecDeque<(Nanos, u64)>,
}

/// How far the file of a feed is written.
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
    /// Opens the file before message 1.
    ///
    /// # Errors
    /// It cannot be opened.
    pub(crate) fn open(path: &Path, session: Session) -> io::Result<Self> {
        let file = DerivedFile::open(path, 0)?;
        Ok(Self {
            path: path.into(),
            file,
            index: Vec::new(),
            next: 1,
            first: (1, 0),
            session: session.to_bytes(),
            marks: VecDeque::new(),
        })
    }

    /// How far the file is written.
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

    /// Continues behind these messages. If the file does not have them all, none of them can be read.
    ///
    /// # Errors
    /// The file cannot be opened or extended.
    pub(crate) fn resume(&mut self, progress: ArchiveProgress, session: Session) -> io::Result<()> {
        let ArchiveProgress { length, next, mut first, index, marks } = progress;
        if self.path.metadata()?.len() < length {
            first = (next, length);
        }
        let (path, file) = (self.path.clone(), DerivedFile::open_with_gap(&self.path, length)?);
        *self = Self { path, file, index, next, first, session: session.to_bytes(), marks };
        Ok(())
    }

    /// The present session.
    #[must_use]
    pub(crate) fn session(&self) -> [u8; SESSION_LEN] {
        self.session
    }

    /// Appends messages. From now on all messages belong to their session.
    ///
    /// # Errors
    /// The file cannot be read or written.
    pub(crate) fn append(&mut self, messages: &Blocks, session: Session) -> io::Result<()> {
        self.session = session.to_bytes();
        let mut at = self.file.verified_len();
        for message in messages.iter() {
            if (self.next - 1).is_multiple_of(INDEX_INTERVAL) {
                self.index.push(at);
            }
            at += (LENGTH + message.len()) as u64;
            self.next += 1;
        }
        self.file.append(messages.bytes())
    }

    /// All messages so far belong to events up to this time.
    pub(crate) fn mark(&mut self, at: Nanos) {
        if self.marks.back().is_none_or(|(last, _)| at.since(*last) >= MARK_INTERVAL) {
            // Reading begins at an entry of the index.
            self.marks.push_back((at, self.index.last().copied().unwrap_or(0)));
        }
    }

    /// The offset up to which all messages are older than this.
    pub(crate) fn offset_before(&mut self, time: Nanos) -> Option<u64> {
        let older = self.marks.partition_point(|(at, _)| *at < time);
        // The last of them stands for all others.
        self.marks.drain(..older.saturating_sub(1));
        self.marks.front().filter(|_| older > 0).map(|(_, offset)| *offset)
    }

    /// The number of the next message.
    #[must_use]
    pub(crate) fn next(&self) -> u64 {
        self.next
    }

    /// Reads `count` messages from a number on, or as many as there are; none if they were removed.
    ///
    /// # Errors
    /// The file cannot be read.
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
        let limit = (skipped + count) * MAX_BLOCK_LEN;
        let length = usize::try_from(limit.min(self.file.verified_len() - from)).map_err(io::Error::other)?;
        let mut bytes = vec![0; length];
        match self.file.read(&mut bytes, from) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(found),
            read => read?,
        }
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
            market::archived::remove_beginning(&path, offset).expect("they are removed");
            assert_eq!(archive.read(1, 30).expect("nothing is there"), Blocks::default());
            assert_eq!(archive.read(30_001, 30).expect("it is read"), numbered(30_001..30_031));
            assert_eq!(archive.read(49_990, 30).expect("it is read"), numbered(49_990..50_001));
        }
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
