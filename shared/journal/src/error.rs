//! Errors of a journal. Their messages tell the operator where the fault is and what to do.

use crate::header::Stream;
use crate::seals::Digest;
use std::io;
use std::path::{Path, PathBuf};
use wire::prelude::VERSION;
use wire::{Chain, Epoch, FrameError};

/// Why a journal could not be opened, written or read.
#[derive(Debug, thiserror::Error)]
pub enum JournalError {
    /// A system call failed.
    #[error("cannot {doing} {}: {source}", path.display())]
    Io {
        /// The attempted action.
        doing: &'static str,
        /// The file or directory.
        path: PathBuf,
        /// The underlying I/O error.
        source: io::Error,
    },
    /// There is not enough disk space for a new segment. Nothing was written, and the call may be retried.
    #[error(
        "no space for the next segment of {bytes} bytes in {}: free space on this disk (or raise the quota), then try \
         again; nothing was lost and nothing was half written",
        dir.display()
    )]
    NoSpace {
        /// The journal's directory.
        dir: PathBuf,
        /// Length of a segment, in bytes.
        bytes: u64,
    },
    /// Another process has locked the journal.
    #[error(
        "{} is held by another writer ({holder}): stop that process, or give this node a directory of its own",
        path.display()
    )]
    Locked {
        /// The lock file.
        path: PathBuf,
        /// What the lock file says about its holder.
        holder: String,
    },
    /// There is no journal, and creating one is not allowed.
    #[error("there is no journal in {}: check the path, or allow a new one to be created", dir.display())]
    NotFound {
        /// The directory.
        dir: PathBuf,
    },
    /// The journal exists and is not empty.
    #[error("the journal in {} is not empty: it continues from its end, and cannot begin elsewhere", dir.display())]
    NotEmpty {
        /// The journal's directory.
        dir: PathBuf,
    },
    /// The segment length is not allowed.
    #[error(
        "a segment length of {segment_len} bytes is not allowed: take a multiple of 4096 from 4096 to 2147483648"
    )]
    SegmentLen {
        /// The requested length.
        segment_len: u64,
    },
    /// A segment's header is not valid.
    #[error("{}: {fault}; restore this directory from another logger", file.display())]
    Header {
        /// The segment.
        file: PathBuf,
        /// The fault.
        fault: HeaderFault,
    },
    /// A segment belongs to another cluster.
    #[error(
        "{} belongs to cluster {found:016x}, not to {expected:016x}: the directory or the cluster's name is the wrong one",
        file.display()
    )]
    OtherCluster {
        /// The segment.
        file: PathBuf,
        /// The cluster id in the segment's header.
        found: u64,
        /// The expected cluster.
        expected: u64,
    },
    /// A segment holds events where frames were expected, or vice versa.
    #[error("{} holds {found}, not {expected}: the directory is the wrong one", file.display())]
    OtherStream {
        /// The segment.
        file: PathBuf,
        /// The stream named in the segment's header.
        found: Stream,
        /// The expected stream.
        expected: Stream,
    },
    /// A segment's file length differs from the length in its header.
    #[error(
        "{} has {have} bytes where its header says {need}: it was cut or copied in part; restore it from another logger",
        file.display()
    )]
    Short {
        /// The segment.
        file: PathBuf,
        /// The file's actual length, in bytes.
        have: u64,
        /// The length in its header, in bytes.
        need: u64,
    },
    /// Records are missing between two segments.
    #[error(
        "the segment that begins with number {expected} is missing before {} (which begins with {found}): put it back, \
         or restore this directory from another logger",
        file.display()
    )]
    MissingSegment {
        /// The segment after the missing one.
        file: PathBuf,
        /// The sequence number of the first missing record.
        expected: u64,
        /// The sequence number at which `file` starts.
        found: u64,
    },
    /// A record is invalid, and a torn write at the end of the journal cannot explain it.
    #[error(
        "{}: damage at offset {offset}, number {number}: {fault}. {why}. Set this directory aside and restore it from \
         another logger; deleting segments by hand would lose history",
        file.display()
    )]
    Damaged {
        /// The segment.
        file: PathBuf,
        /// The record's byte offset in the segment.
        offset: u64,
        /// The sequence number expected at that offset.
        number: u64,
        /// What is wrong.
        fault: RecordFault,
        /// Why the fault cannot be a torn write.
        why: &'static str,
    },
    /// The journal ends before the sync watermark, so synced records have been lost.
    #[error(
        "{} ends with number {last}, but {synced} was synced: the disk lost what it had confirmed. Replace the disk and \
         restore this directory from another logger",
        file.display()
    )]
    LostTail {
        /// The last segment.
        file: PathBuf,
        /// The sequence number of the last valid record.
        last: u64,
        /// The sequence number of the last record known to have been synced.
        synced: u64,
    },
    /// A full segment is missing, or its range of records differs from that in its seal, the range and hash
    /// that were recorded when the segment filled up.
    #[error(
        "{} was sealed with the numbers {first} to {last}, and these are not in one segment any more: it was changed or removed. Set \
         this directory aside and restore it from another logger",
        file.display()
    )]
    Unsealed {
        /// The segment's path, which may no longer exist.
        file: PathBuf,
        /// The first sequence number covered by the seal.
        first: u64,
        /// The last sequence number covered by the seal.
        last: u64,
    },
    /// A segment's records are valid, but their hash differs from its seal, the hash that was recorded when
    /// the segment filled up.
    #[error(
        "{}: numbers {first} to {last} are intact, but not what was sealed: the hash of them is {found} and was {sealed}. This \
         segment was rewritten: compare this directory with another logger's",
        file.display()
    )]
    Rewritten {
        /// The segment.
        file: PathBuf,
        /// The sequence number of the segment's first record.
        first: u64,
        /// The sequence number of the segment's last record.
        last: u64,
        /// The hash in the seal.
        sealed: Digest,
        /// The hash of the segment's current records.
        found: Digest,
    },
    /// A message was rejected as invalid or out of sequence. Nothing was written.
    #[error("number {number} was not appended: {fault}")]
    Refused {
        /// The next sequence number that the journal expects.
        number: u64,
        /// The fault in the message.
        fault: RecordFault,
    },
    /// A sync or truncation failed. The on-disk state is unknown, so the journal rejects all further writes.
    #[error(
        "writing {} failed ({reason}) and the journal accepts no more writes: check the disk, restart this node, and let it verify \
         what is there",
        dir.display()
    )]
    Failed {
        /// The journal's directory.
        dir: PathBuf,
        /// The first failure.
        reason: String,
    },
    /// The requested truncation point is outside the journal.
    #[error("cannot truncate after number {number}: the journal holds {first} to {last}")]
    Truncation {
        /// The sequence number of the last record to keep.
        number: u64,
        /// The sequence number of the journal's first record.
        first: u64,
        /// The sequence number of the journal's last record.
        last: u64,
    },
}

/// Why a segment's header is invalid.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum HeaderFault {
    /// Only zeros: the header was never written.
    #[error("the header is empty")]
    Empty,
    /// The header does not start with the magic bytes.
    #[error("this is not a journal segment")]
    Magic,
    /// The checksum does not match.
    #[error("the header's checksum is wrong")]
    Corrupt,
    /// A format that this build does not read.
    #[error("the format version is {found}, this build reads 1 to 3: use the build that wrote it")]
    Version {
        /// The version in the header.
        found: u16,
    },
    /// The header has an unknown stream, an invalid segment length, or a first sequence number of zero.
    #[error("the header names an unknown stream, an impossible length or an impossible first number")]
    Field,
    /// File name and header disagree.
    #[error("the header says that it begins with number {found}, which does not match the file name")]
    Name {
        /// The first sequence number according to the header.
        found: u64,
    },
    /// The segment does not continue the previous one.
    #[error("it does not continue the segment before: epoch or chain differ")]
    NotContinued,
}

/// Why a record is invalid.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RecordFault {
    /// The message itself is not valid.
    #[error("{0}")]
    Message(#[from] FrameError),
    /// The record is out of sequence.
    #[error("expected number {expected}, found {found}")]
    Number {
        /// The expected sequence number.
        expected: u64,
        /// The sequence number in the message.
        found: u64,
    },
    /// The epoch is lower than the previous one.
    #[error("the epoch falls from {before} to {found}")]
    EpochFalls {
        /// The previous epoch.
        before: Epoch,
        /// The epoch in the frame.
        found: Epoch,
    },
    /// The frame's hash chain does not continue from the previous frame.
    #[error("the chain breaks: the frame does not continue {before:?}, another history was stamped here")]
    ChainBreaks {
        /// The previous frame's chain hash.
        before: Chain,
    },
    /// The record would end beyond its segment.
    #[error("its length runs past the end of the segment")]
    Overrun,
    /// The bytes between the message and the next multiple of eight are not zero.
    #[error("its padding is not zero")]
    Padding,
    /// No record starts here (its length is zero), although data follows or a record is expected.
    #[error("there is no record here, but bytes after it")]
    Hole,
    /// There is a gap between this segment's last record and the next segment's first.
    #[error("the segment ends here, and the next one begins with number {next_first}")]
    EndsEarly {
        /// The sequence number at which the next segment starts.
        next_first: u64,
    },
    /// The segment's header was never written.
    #[error("the segment's header is empty")]
    EmptyHeader,
}

impl RecordFault {
    /// Whether the record has an older wire version that this build cannot read. A torn write cannot cause
    /// this, because it would leave the version zero.
    pub(crate) fn is_of_another_version(&self) -> bool {
        matches!(self, Self::Message(FrameError::Version { found }) if (1..VERSION).contains(found))
    }
}

/// Returns a `map_err` closure that adds the attempted action and the path to an I/O error.
pub(crate) fn io_at<'a>(doing: &'static str, path: &'a Path) -> impl FnOnce(io::Error) -> JournalError + 'a {
    move |source| JournalError::Io { doing, path: path.to_path_buf(), source }
}
