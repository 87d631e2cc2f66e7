//! Snapshot errors. Each message names the affected file and what the operator can do.

use crate::snapshot_head::{OLDEST_VERSION, VERSION};
use std::io;
use std::path::{Path, PathBuf};
use wire::{Digest, Seq};

/// Why a snapshot could not be written, stored or read.
#[derive(Debug, thiserror::Error)]
pub enum SnapshotError {
    /// An operation of the file system failed.
    #[error("cannot {doing} {}: {source}", path.display())]
    Io {
        /// The failed operation.
        doing: &'static str,
        /// The path.
        path: PathBuf,
        /// The error of the operating system.
        source: io::Error,
    },
    /// The disk is full.
    #[error(
        "no space to {doing} {}: free space on this disk, or keep fewer snapshots (`snapshot.keep`); nothing was lost, and \
         the next snapshot tries again",
        path.display()
    )]
    NoSpace {
        /// The failed operation.
        doing: &'static str,
        /// The path.
        path: PathBuf,
    },
    /// A damaged file.
    #[error(
        "{}: {fault}. It is ignored and the previous snapshot is used; it may be deleted, or copied again from another node",
        file.display()
    )]
    Bad {
        /// The file.
        file: PathBuf,
        /// The fault.
        fault: SnapshotFault,
    },
    /// An undamaged file in a format that this build does not read.
    #[error(
        "{}: {fault}. It is left alone and the previous snapshot is used; run the build that wrote it to use it",
        file.display()
    )]
    OtherVersion {
        /// The file.
        file: PathBuf,
        /// Which version it has.
        fault: SnapshotFault,
    },
}

/// What is wrong with the bytes of a snapshot.
#[derive(Debug, thiserror::Error)]
pub enum SnapshotFault {
    /// The file cannot be read.
    #[error("it cannot be read: {0}")]
    Unreadable(#[from] io::Error),
    /// The file does not begin with the magic bytes.
    #[error("this is not a snapshot")]
    Magic,
    /// The format is not known to this build.
    #[error("the file has version {found}, this build reads {OLDEST_VERSION} to {VERSION}")]
    Version {
        /// The version in the head.
        found: u32,
    },
    /// The head's hash does not match.
    #[error("the header is damaged: its hash is wrong")]
    Head,
    /// The file has the oldest format, which lacks the section of reference data definitions. Only an engine
    /// can start from it.
    #[error(
        "the file has version {OLDEST_VERSION}, which holds no definitions: only an engine can begin with it"
    )]
    NoDefinitions,
    /// The hash of the snapshot's metadata sections (stream state and reference data definitions) does not
    /// match.
    #[error("it is damaged after its header, in ledger or definitions: their hash is wrong")]
    Metadata,
    /// An impossible length, or reserved bytes that are not zero.
    #[error("the header has an impossible length, or bytes where there should be zeros")]
    Field,
    /// The sequence number in the file's name differs from the one in its header.
    #[error("the header says that it was taken at {found}, which does not match the file name")]
    Name {
        /// The sequence number in the header.
        found: Seq,
    },
    /// The file's length differs from the length in its header.
    #[error("it has {have} bytes where its header says {need}: it was cut, or copied in part")]
    Length {
        /// The found length in bytes.
        have: u64,
        /// The expected length in bytes.
        need: u64,
    },
    /// A section cannot be decompressed.
    #[error("the {section} cannot be unpacked: {reason}")]
    Packed {
        /// The section.
        section: &'static str,
        /// The decompressor's reason.
        reason: String,
    },
    /// A section's uncompressed length differs from the length in the header.
    #[error("the {section} unpacks to {have} bytes where the header says {need}")]
    Unpacked {
        /// The section.
        section: &'static str,
        /// The length found, in bytes. Decompression stops early, so `need + 1` means any longer length.
        have: u64,
        /// The expected length in bytes.
        need: u64,
    },
    /// The hash of everything after the header does not match.
    #[error("it is damaged after its header: the hash is wrong")]
    Body,
    /// The digest of the state is wrong, although the file's hash is right.
    #[error("the digest of its state is {have}, the header says {need}")]
    StateDigest {
        /// The computed digest.
        have: Digest,
        /// The digest in the head.
        need: Digest,
    },
}

impl SnapshotFault {
    /// Adds the file's path.
    pub(crate) fn in_file(self, file: &Path) -> SnapshotError {
        match self {
            Self::Unreadable(source) => io_at("read", file)(source),
            Self::Version { .. } | Self::NoDefinitions => {
                SnapshotError::OtherVersion { file: file.into(), fault: self }
            }
            _ => SnapshotError::Bad { file: file.into(), fault: self },
        }
    }

    /// Extracts the fault that the state reader wrapped in an I/O error. Any other error becomes
    /// `Unreadable`.
    #[must_use]
    pub fn of_io(error: io::Error) -> Self {
        match error.downcast::<Self>() {
            Ok(fault) => fault,
            Err(error) => Self::Unreadable(error),
        }
    }
}

impl From<SnapshotFault> for io::Error {
    fn from(fault: SnapshotFault) -> Self {
        match fault {
            SnapshotFault::Unreadable(error) => error,
            fault => Self::new(io::ErrorKind::InvalidData, fault),
        }
    }
}

/// Adds the operation and the path to an error.
pub(crate) fn io_at<'a>(doing: &'static str, path: &'a Path) -> impl FnOnce(io::Error) -> SnapshotError + 'a {
    move |source| match source.kind() {
        io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded => {
            SnapshotError::NoSpace { doing, path: path.into() }
        }
        _ => SnapshotError::Io { doing, path: path.into(), source },
    }
}
