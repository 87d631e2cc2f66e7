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
    /// The operating system refused a call.
    #[error("cannot {doing} {}: {source}", path.display())]
    Io {
        /// The attempted action.
        doing: &'static str,
        /// The file or directory.
        path: PathBuf,
        /// The system's error.
        source: io::Error,
    },
    /// The disk has no room for a whole segment. Nothing was written, and the call may be repeated.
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
    /// A segment of another cluster.
    #[error(
        "{} belongs to cluster {found:016x}, not to {expected:016x}: the directory or the cluster's name is the wrong one",
        file.display()
    )]
    OtherCluster {
        /// The segment.
        file: PathBuf,
        /// The cluster in its header.
        found: u64,
        /// The expected cluster.
        expected: u64,
    },
    /// A segment of the other stream.
    #[error("{} holds {found}, not {expected}: the directory is the wrong one", file.display())]
    OtherStream {
        /// The segment.
        file: PathBuf,
        /// The stream in its header.
        found: Stream,
        /// The expected stream.
        expected: Stream,
    },
    /// A segment whose file is not as long as its header says.
    #[error(
        "{} has {have} bytes where its header says {need}: it was cut or copied in part; restore it from another logger",
        file.display()
    )]
    Short {
        /// The segment.
        file: PathBuf,
        /// Its length, in bytes.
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
        /// The expected number.
        expected: u64,
        /// The number found.
        found: u64,
    },
    /// An invalid record that is not part of a torn end.
    #[error(
        "{}: damage at offset {offset}, number {number}: {fault}. {why}. Set this directory aside and restore it from \
         another logger; deleting segments by hand would lose history",
        file.display()
    )]
    Damaged {
        /// The segment.
        file: PathBuf,
        /// Offset in it, in bytes.
        offset: u64,
        /// The expected number.
        number: u64,
        /// What is wrong.
        fault: RecordFault,
        /// Why it is not a torn end.
        why: &'static str,
    },
    /// The journal ends before the last synced number.
    #[error(
        "{} ends with number {last}, but {synced} was synced: the disk lost what it had confirmed. Replace the disk and \
         restore this directory from another logger",
        file.display()
    )]
    LostTail {
        /// The last segment.
        file: PathBuf,
        /// The last valid number.
        last: u64,
        /// The last number that the disk had confirmed.
        synced: u64,
    },
    /// A segment does not end where its seal says.
    #[error(
        "{} was sealed with the numbers {first} to {last}, and these are not in one segment any more: it was changed or removed. Set \
         this directory aside and restore it from another logger",
        file.display()
    )]
    Unsealed {
        /// The segment, or its missing file.
        file: PathBuf,
        /// The first sealed number.
        first: u64,
        /// The last sealed number.
        last: u64,
    },
    /// A segment whose records are valid but differ from the sealed ones.
    #[error(
        "{}: numbers {first} to {last} are intact, but not what was sealed: the hash of them is {found} and was {sealed}. This \
         segment was rewritten: compare this directory with another logger's",
        file.display()
    )]
    Rewritten {
        /// The segment.
        file: PathBuf,
        /// Its first number.
        first: u64,
        /// Its last number.
        last: u64,
        /// The hash in the seal.
        sealed: Digest,
        /// The hash of its records.
        found: Digest,
    },
    /// A message that cannot be appended. Nothing was written.
    #[error("number {number} was not appended: {fault}")]
    Refused {
        /// The expected number.
        number: u64,
        /// The fault in the message.
        fault: RecordFault,
    },
    /// A sync or a truncation failed. The contents of the disk are unknown, so nothing is written any more.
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
    /// A truncation to a number that the journal does not hold.
    #[error("cannot truncate after number {number}: the journal holds {first} to {last}")]
    Truncation {
        /// The requested last number.
        number: u64,
        /// The first number held.
        first: u64,
        /// The last number held.
        last: u64,
    },
}

/// Faults of a segment's header.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum HeaderFault {
    /// Only zeros: the header was never written.
    #[error("the header is empty")]
    Empty,
    /// It does not begin with the magic bytes.
    #[error("this is not a journal segment")]
    Magic,
    /// The checksum does not match.
    #[error("the header's checksum is wrong")]
    Corrupt,
    /// A format that this build does not read.
    #[error("the format version is {found}, this build reads 1: use the build that wrote it")]
    Version {
        /// The version in the header.
        found: u16,
    },
    /// No such stream, a length out of range, or a first number of zero.
    #[error("the header names an unknown stream, an impossible length or an impossible first number")]
    Field,
    /// File name and header disagree.
    #[error("the header says that it begins with number {found}, which does not match the file name")]
    Name {
        /// The first number in the header.
        found: u64,
    },
    /// The segment does not continue the previous one.
    #[error("it does not continue the segment before: epoch or chain differ")]
    NotContinued,
}

/// Faults of a record.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RecordFault {
    /// The message itself is not valid.
    #[error("{0}")]
    Message(#[from] FrameError),
    /// The number is not the next one.
    #[error("expected number {expected}, found {found}")]
    Number {
        /// The next number.
        expected: u64,
        /// The number in the message.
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
    /// The frame was not stamped after the previous one.
    #[error("the chain breaks: the frame does not continue {before:?}, another history was stamped here")]
    ChainBreaks {
        /// The previous chain.
        before: Chain,
    },
    /// The record would end beyond its segment.
    #[error("its length runs past the end of the segment")]
    Overrun,
    /// The bytes between the message and the next multiple of eight are not zero.
    #[error("its padding is not zero")]
    Padding,
    /// A length of zero with bytes behind it.
    #[error("there is no record here, but bytes after it")]
    Hole,
    /// The segment ends early, and another one follows.
    #[error("the segment ends here, and the next one begins with number {next_first}")]
    EndsEarly {
        /// The first number of the next segment.
        next_first: u64,
    },
    /// The segment's header was never written.
    #[error("the segment's header is empty")]
    EmptyHeader,
}

impl RecordFault {
    /// Whether this is a complete message of a wire version that this build does not read. A torn write
    /// leaves zeros there.
    pub(crate) fn is_of_another_version(&self) -> bool {
        matches!(self, Self::Message(FrameError::Version { found }) if (1..VERSION).contains(found))
    }
}

/// Adds the attempted action and the path to an error of the system.
pub(crate) fn io_at<'a>(doing: &'static str, path: &'a Path) -> impl FnOnce(io::Error) -> JournalError + 'a {
    move |source| JournalError::Io { doing, path: path.to_path_buf(), source }
}
