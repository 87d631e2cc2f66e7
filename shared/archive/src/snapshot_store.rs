//! A directory of snapshots: their names, unpublished files, and the removal of old ones.

use crate::error::{SnapshotError, SnapshotFault, io_at};
use crate::snapshot_head::{HEAD_LEN, SnapshotHead, SnapshotInfo};
use crate::snapshot_reader::{SnapshotMetadata, SnapshotReader, verify_into};
use crate::snapshot_writer::SnapshotFileWriter;
use crate::throttled_writer::ThrottledWriter;
use std::fs::File;
use std::io::{self, Read, Write};
use std::path::{Path, PathBuf};
use wire::Seq;

const SUFFIX: &str = ".snapshot";
const PARTIAL_SUFFIX: &str = ".partial";

/// A directory of snapshots, named by their last command's number. It can be cloned and used by many threads.
#[derive(Clone, Debug)]
pub struct SnapshotStore {
    dir: PathBuf,
}

impl SnapshotStore {
    /// Creates the directory if it is missing, and removes incomplete files of an earlier process. Only one
    /// process may write to a directory, and it must call this only once, since a second call would delete
    /// files that are still being written.
    pub fn open(dir: &Path) -> Result<Self, SnapshotError> {
        std::fs::create_dir_all(dir).map_err(io_at("create the directory", dir))?;
        let store = Self::open_read_only(dir);
        store.remove_partials("")?;
        Ok(store)
    }

    /// Removes an incomplete snapshot whose writer was stopped.
    pub fn remove_partial(&self, seq: Seq) -> Result<(), SnapshotError> {
        self.remove_partials(&format!("{:020}.", seq.0))
    }

    fn remove_partials(&self, prefix: &str) -> Result<(), SnapshotError> {
        for path in self.files()? {
            let name = path.file_name().and_then(|name| name.to_str()).unwrap_or_default();
            if name.starts_with(prefix) && name.ends_with(PARTIAL_SUFFIX) {
                std::fs::remove_file(&path).map_err(io_at("remove", &path))?;
            }
        }
        Ok(())
    }

    /// Opens the store without creating or cleaning its directory, so another process may be writing to it.
    /// The directory need not exist.
    #[must_use]
    pub fn open_read_only(dir: &Path) -> Self {
        Self { dir: dir.to_path_buf() }
    }

    /// The path of the directory.
    #[must_use]
    pub fn dir(&self) -> &Path {
        &self.dir
    }

    /// The path of a snapshot, whether it exists or not.
    #[must_use]
    pub fn path(&self, seq: Seq) -> PathBuf {
        self.dir.join(format!("{:020}{SUFFIX}", seq.0))
    }

    /// The numbers of all published snapshots, ascending. They are not checked.
    pub fn list(&self) -> Result<Vec<Seq>, SnapshotError> {
        let names = self.files()?;
        let numbers = names.iter().filter_map(|path| {
            let digits = path.file_name()?.to_str()?.strip_suffix(SUFFIX)?;
            (digits.len() == 20).then(|| digits.parse().ok().map(Seq)).flatten()
        });
        let mut all: Vec<_> = numbers.collect();
        all.sort_unstable();
        Ok(all)
    }

    fn files(&self) -> Result<Vec<PathBuf>, SnapshotError> {
        let entries = match std::fs::read_dir(&self.dir) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
            entries => entries.map_err(io_at("list", &self.dir))?,
        };
        entries.map(|entry| entry.map(|entry| entry.path()).map_err(io_at("list", &self.dir))).collect()
    }

    /// The head of a snapshot. Only the head, the length and the name are checked.
    pub fn head(&self, seq: Seq) -> Result<SnapshotHead, SnapshotError> {
        let path = self.path(seq);
        let (mut file, have) = self.open_file(seq)?;
        let mut bytes = [0; HEAD_LEN];
        if have < HEAD_LEN as u64 {
            return Err(SnapshotFault::Length { have, need: HEAD_LEN as u64 }.in_file(&path));
        }
        file.read_exact(&mut bytes).map_err(io_at("read", &path))?;
        let head = SnapshotHead::parse(&bytes).map_err(|fault| fault.in_file(&path))?;
        fits(&head, seq, have).map_err(|fault| fault.in_file(&path))?;
        Ok(head)
    }

    /// Opens a snapshot. The head, the length and the name are checked now, the rest during the reading.
    pub fn read(&self, seq: Seq) -> Result<SnapshotReader<File>, SnapshotError> {
        let (file, have) = self.open_file(seq)?;
        let open = SnapshotReader::open(file).and_then(|snapshot| {
            fits(snapshot.head(), seq, have)?;
            Ok(snapshot)
        });
        open.map_err(|fault| fault.in_file(&self.path(seq)))
    }

    fn open_file(&self, seq: Seq) -> Result<(File, u64), SnapshotError> {
        let path = self.path(seq);
        let file = File::open(&path).map_err(io_at("open", &path))?;
        let have = file.metadata().map_err(io_at("read", &path))?.len();
        Ok((file, have))
    }

    /// Checks a whole snapshot and its name.
    pub fn verify(&self, seq: Seq) -> Result<SnapshotHead, SnapshotError> {
        self.read(seq)?.verify().map_err(|fault| fault.in_file(&self.path(seq)))
    }

    /// Tries `open` on each snapshot, newest first, and returns the first success. Each failure is passed to
    /// `report`.
    pub fn newest<T, E>(
        &self,
        report: &mut dyn FnMut(Seq, &E),
        mut open: impl FnMut(Seq) -> Result<T, E>,
    ) -> Result<Option<T>, SnapshotError> {
        for seq in self.list()?.into_iter().rev() {
            match open(seq) {
                Ok(opened) => return Ok(Some(opened)),
                Err(error) => report(seq, &error),
            }
        }
        Ok(None)
    }

    /// Opens the newest snapshot without damage. Every byte of it was checked.
    pub fn newest_good(
        &self,
        report: &mut dyn FnMut(Seq, &SnapshotError),
    ) -> Result<Option<SnapshotReader<File>>, SnapshotError> {
        self.newest(report, |seq| {
            self.verify(seq)?;
            self.read(seq)
        })
    }

    /// Deletes all snapshots older than the newest `keep` (at least one) and returns their sequence numbers.
    /// Files with a damaged header do not count towards `keep`, so they cannot displace a good snapshot.
    pub fn retire(&self, keep: usize) -> Result<Vec<Seq>, SnapshotError> {
        let mut kept = 0;
        let mut gone = Vec::new();
        for seq in self.list()?.into_iter().rev() {
            if kept >= keep.max(1) {
                let path = self.path(seq);
                std::fs::remove_file(&path).map_err(io_at("remove", &path))?;
                gone.push(seq);
            } else if self.head(seq).is_ok() {
                kept += 1;
            }
        }
        Ok(gone)
    }

    /// The checked bytes of a snapshot's metadata.
    pub fn metadata_bytes(&self, seq: Seq) -> Result<Vec<u8>, SnapshotError> {
        let (path, head) = (self.path(seq), self.head(seq)?);
        let (file, _) = self.open_file(seq)?;
        let mut bytes = Vec::new();
        file.take(head.metadata_len()).read_to_end(&mut bytes).map_err(io_at("read", &path))?;
        SnapshotMetadata::read(&bytes[..]).map_err(|fault| fault.in_file(&path))?;
        Ok(bytes)
    }

    /// Creates a temporary snapshot file, and writes the sequencer's stream state (`ledger`) and the
    /// reference data (`definitions`) to it. The caller writes the engine's state to the returned draft.
    pub fn begin(
        &self,
        about: SnapshotInfo,
        ledger: &[u8],
        definitions: &[u8],
    ) -> Result<SnapshotDraft, SnapshotError> {
        let aside = self.aside(about.position.seq)?;
        let file = aside.file.try_clone().map_err(io_at("write", &aside.path))?;
        let to = SnapshotFileWriter::begin(file, about, ledger, definitions)
            .map_err(io_at("write", &aside.path))?;
        Ok(SnapshotDraft { to, aside })
    }

    /// Adds the snapshot's path to an error of reading it.
    pub(crate) fn cannot_read(&self, seq: Seq, error: io::Error) -> SnapshotError {
        io_at("read", &self.path(seq))(error)
    }

    /// Adds the snapshot's path to an error of writing it.
    pub(crate) fn cannot_keep(&self, seq: Seq, error: io::Error) -> SnapshotError {
        io_at("write", &self.path(seq))(error)
    }

    /// Begins to store a file of `length` bytes from another node.
    pub fn receive(&self, seq: Seq, length: u64) -> Result<SnapshotUpload, SnapshotError> {
        Ok(SnapshotUpload { aside: self.aside(seq)?, seq, length, have: 0 })
    }

    fn aside(&self, seq: Seq) -> Result<UnpublishedFile, SnapshotError> {
        let shown = self.path(seq);
        for n in 0.. {
            let path = self.dir.join(format!("{:020}.{n}{PARTIAL_SUFFIX}", seq.0));
            match File::options().read(true).write(true).create_new(true).open(&path) {
                Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {}
                file => {
                    let file = file.map_err(io_at("create", &path))?;
                    return Ok(UnpublishedFile { path, shown, dir: self.dir.clone(), file, is_shown: false });
                }
            }
        }
        unreachable!("there are fewer files than numbers")
    }
}

/// Checks the name and the length of a file against its head.
fn fits(head: &SnapshotHead, seq: Seq, have: u64) -> Result<(), SnapshotFault> {
    let (found, need) = (head.info.position.seq, head.file_len());
    if found != seq {
        return Err(SnapshotFault::Name { found });
    }
    if have == need { Ok(()) } else { Err(SnapshotFault::Length { have, need }) }
}

/// A snapshot file that still has its temporary name. It is deleted on drop unless it was published.
#[derive(Debug)]
pub struct UnpublishedFile {
    path: PathBuf,
    shown: PathBuf,
    dir: PathBuf,
    file: File,
    is_shown: bool,
}

impl UnpublishedFile {
    /// Gives the file its final name, and syncs the directory.
    pub fn publish(mut self) -> Result<(), SnapshotError> {
        std::fs::rename(&self.path, &self.shown).map_err(io_at("rename to its name", &self.path))?;
        self.is_shown = true;
        File::open(&self.dir).and_then(|dir| dir.sync_all()).map_err(io_at("sync the directory", &self.dir))
    }

    /// The path of the unpublished file.
    #[must_use]
    pub fn path(&self) -> &Path {
        &self.path
    }

    fn sync(&self) -> Result<(), SnapshotError> {
        self.file.sync_all().map_err(io_at("sync", &self.path))
    }
}

impl Drop for UnpublishedFile {
    fn drop(&mut self) {
        if !self.is_shown {
            // If this fails, the next `SnapshotStore::open` deletes the file.
            let _ = std::fs::remove_file(&self.path);
        }
    }
}

/// A snapshot being created. [`Write`] the engine's state to it.
pub struct SnapshotDraft {
    to: SnapshotFileWriter<File>,
    aside: UnpublishedFile,
}

impl SnapshotDraft {
    /// Writes the head and syncs the file, which is not published yet.
    pub fn finish(self) -> Result<(SnapshotHead, UnpublishedFile), SnapshotError> {
        let Self { to, aside } = self;
        let (head, _) = to.finish().map_err(io_at("write", &aside.path))?;
        aside.sync()?;
        Ok((head, aside))
    }

    /// Finishes and publishes the snapshot.
    pub fn commit(self) -> Result<SnapshotHead, SnapshotError> {
        let (head, aside) = self.finish()?;
        aside.publish()?;
        Ok(head)
    }

    /// Adds the file's path to an error of writing the state.
    #[must_use]
    pub fn failed(&self, error: io::Error) -> SnapshotError {
        io_at("write", &self.aside.path)(error)
    }
}

impl Write for SnapshotDraft {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.to.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.to.flush()
    }
}

/// A snapshot being received from another node. [`Write`] the file's bytes to it.
#[derive(Debug)]
pub struct SnapshotUpload {
    aside: UnpublishedFile,
    seq: Seq,
    length: u64,
    have: u64,
}

impl SnapshotUpload {
    /// The number of missing bytes.
    #[must_use]
    pub fn missing(&self) -> u64 {
        self.length - self.have
    }

    /// Checks, syncs and publishes the file.
    pub fn publish(self) -> Result<SnapshotHead, SnapshotError> {
        self.publish_with(io::sink())
    }

    /// Like [`Self::publish`], but pauses during verification. Use it on threads that run alongside real-time
    /// threads.
    pub fn publish_throttled(self) -> Result<SnapshotHead, SnapshotError> {
        self.publish_with(ThrottledWriter::new(io::sink()))
    }

    /// Verifies, syncs and publishes the received file. Verification decompresses the engine's state into
    /// `to`, which lets the caller throttle it.
    fn publish_with(self, to: impl Write) -> Result<SnapshotHead, SnapshotError> {
        let Self { aside, seq, length, have } = self;
        if have < length {
            return Err(SnapshotFault::Length { have, need: length }.in_file(&aside.path));
        }
        let head = verify_into(&aside.path, to)?;
        fits(&head, seq, have).map_err(|fault| fault.in_file(&aside.path))?;
        aside.sync()?;
        aside.publish()?;
        Ok(head)
    }
}

impl Write for SnapshotUpload {
    /// Accepts no more bytes than announced.
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let some = usize::try_from(self.missing()).unwrap_or(usize::MAX).min(bytes.len());
        if some == 0 && !bytes.is_empty() {
            return Err(io::Error::new(io::ErrorKind::InvalidInput, "more bytes than were announced"));
        }
        let written = self.aside.file.write(&bytes[..some])?;
        self.have += written as u64;
        Ok(written)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
