//! Copies the index of a running gateway, to seed a gateway that has none.
//!
//! The index consists of data files and a state file that lists them. Sorted runs never change, and a file of
//! appended ids only grows beyond the length that the state file records. A data file is deleted only after
//! the state file stops listing it. So if the state file is unchanged after all its files have been opened,
//! those files form a consistent index, even though the gateway keeps writing.

use crate::appended::AppendedIds;
use crate::binding::{self, BINDING, Digest};
use crate::index::{STATE, file_name};
use crate::run::Run;
use crate::state::{AppliedEvents, SavedState};
use crate::storage::replace;
use crate::{Directory, DiskFile, IdFile, IdStorage};
use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

/// The size of the copy buffer.
const CHUNK: usize = 1 << 20;
/// The destination file is synced after this many bytes.
const BYTES_PER_SYNC: u64 = 64 << 20;
/// How many times to retry if the index's state file changes while the data files that it lists are being
/// opened. A gateway rewrites it at most every few seconds.
const ATTEMPTS: usize = 100;

/// A summary of a completed copy.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CopiedIndex {
    /// The number of ids copied.
    pub ids: u64,
    /// The number of data files copied.
    pub files: usize,
    /// The total size of the copied data files.
    pub bytes: u64,
    /// The last event that the copy covers. A gateway that opens the copy resumes after it.
    pub applied: AppliedEvents,
}

/// Why an index was not copied.
#[derive(Debug, thiserror::Error)]
pub enum CopyError {
    /// The source directory has no index.
    #[error(
        "{} has no index of used ids yet: the gateway writes it a minute after its start, and when it stops",
        .0.display()
    )]
    NoIndex(PathBuf),
    /// The destination directory is not empty.
    #[error("{} is not empty: name a new directory, or remove the files in it if its gateway has stopped", .0.display())]
    NotEmpty(PathBuf),
    /// A running gateway has locked the destination directory.
    #[error("{} belongs to a gateway that runs: stop that gateway first", .0.display())]
    InUse(PathBuf),
    /// The source's state file changed during every attempt.
    #[error("the index in {} changes all the time: try again", .0.display())]
    Changing(PathBuf),
    /// A file cannot be read or written, or is damaged.
    #[error("{}: {source}", .path.display())]
    File {
        /// The file.
        path: PathBuf,
        /// The reason.
        source: io::Error,
    },
}

fn failed(path: PathBuf) -> impl FnOnce(io::Error) -> CopyError {
    move |source| CopyError::File { path, source }
}

/// Copies an index into a new or empty directory. The source gateway may keep running.
///
/// # Errors
/// The source has no index, the destination is in use, or a file cannot be copied. A failed copy has no state
/// file, so a gateway that opens it rebuilds the index from the events.
pub fn copy_index(from: &Path, to: &Path) -> Result<CopiedIndex, CopyError> {
    let OpenFiles { bytes, state, binding, files } = open_files(from)?;
    let mut directory = Directory::open(to).map_err(|error| match error.kind() {
        io::ErrorKind::WouldBlock => CopyError::InUse(to.into()),
        _ => failed(to.into())(error),
    })?;
    if !directory.names().map_err(failed(to.into()))?.is_empty() {
        return Err(CopyError::NotEmpty(to.into()));
    }
    let mut copied = CopiedIndex { ids: 0, files: files.len(), bytes: 0, applied: state.applied };
    let mut fingerprints = Vec::new();
    for (number, file) in files {
        let name = file_name(number);
        let appended = state.appended.iter().find(|entry| entry.file.number == number);
        let length = match appended {
            Some(entry) => entry.length,
            None => file.metadata().map_err(failed(from.join(&name)))?.len(),
        };
        copy_file(&file, length, &mut directory, &name).map_err(failed(to.join(&name)))?;
        let opened = directory.open(&name).and_then(|copy| match appended {
            Some(entry) => AppendedIds::open(number, entry.file.age.kind(), copy, length)
                .map(|it| (it.ids(), it.fingerprint)),
            None => Run::open(number, copy).map(|it| (it.ids(), it.fingerprint)),
        });
        let (ids, fingerprint) = opened.map_err(failed(from.join(&name)))?;
        fingerprints.push(fingerprint);
        copied.ids += ids;
        copied.bytes += length;
    }
    if let Some(binding) = binding {
        let digest = Digest::of(&bytes, fingerprints);
        digest.check(&binding).map_err(failed(from.into()))?;
        binding::write(&mut directory, [digest]).map_err(failed(to.join(BINDING)))?;
    }
    replace(&mut directory, STATE, &bytes).map_err(failed(to.join(STATE)))?;
    Ok(copied)
}

struct OpenFiles {
    /// The contents of the state file.
    bytes: Vec<u8>,
    state: SavedState,
    binding: Option<Vec<u8>>,
    files: Vec<(u32, File)>,
}

/// Reads the state file and opens every file that it lists, retrying if the state changes meanwhile.
fn open_files(from: &Path) -> Result<OpenFiles, CopyError> {
    let path = from.join(STATE);
    let read_state = || match std::fs::read(&path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Err(CopyError::NoIndex(from.into())),
        read => read.map_err(failed(path.clone())),
    };
    let mut bytes = read_state()?;
    for _ in 0..ATTEMPTS {
        let state = SavedState::from_bytes(&bytes).map_err(failed(path.clone()))?;
        let open = |number: u32| Ok((number, File::open(from.join(file_name(number)))?));
        let files: io::Result<Vec<_>> = state.file_numbers().map(open).collect();
        let binding = match std::fs::read(from.join(BINDING)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => None,
            read => Some(read.map_err(failed(from.join(BINDING)))?),
        };
        let now = read_state()?;
        if now == bytes {
            return Ok(OpenFiles { bytes, state, binding, files: files.map_err(failed(from.into()))? });
        }
        bytes = now;
    }
    Err(CopyError::Changing(from.into()))
}

/// Copies the first `length` bytes of a file. It uses the open handle, because the gateway may have unlinked
/// the file since.
fn copy_file(from: &File, length: u64, directory: &mut Directory, name: &str) -> io::Result<()> {
    let mut copied = 0;
    let mut to: DiskFile = directory.create(name)?;
    let mut chunk = vec![0; CHUNK];
    while copied < length {
        let next = &mut chunk[..usize::try_from(length - copied).unwrap_or(CHUNK).min(CHUNK)];
        from.read_exact_at(next, copied)?;
        to.append(next)?;
        copied += next.len() as u64;
        if copied.is_multiple_of(BYTES_PER_SYNC) {
            to.sync()?;
        }
    }
    to.sync()
}
