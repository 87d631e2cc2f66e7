//! Gives access to the segments and snapshots of the source of a restore, whether they are on this disk or
//! still in a bucket.

use archive::SnapshotStore;
use backup::{Download, FetchError, FetchedFile};
use journal::{Expected, JournalError, Scanned, ScannedRecord};
use std::collections::BTreeSet;
use std::ops::ControlFlow;
use std::path::Path;
use wire::Seq;

/// The number of digits in the name of a segment or a snapshot.
const NAME_DIGITS: usize = 20;

/// The location of the files from which a cluster is restored.
#[derive(Clone, Copy, Debug)]
pub enum Files<'a> {
    /// All files are below this directory.
    Directory(&'a Path),
    /// Some files are fetched from a bucket when they are read.
    Bucket(&'a Download),
}

impl<'a> Files<'a> {
    /// The local directory of the source.
    #[must_use]
    pub fn root(self) -> &'a Path {
        match self {
            Self::Directory(root) => root,
            Self::Bucket(download) => download.path(),
        }
    }

    /// Downloads the file at `path` if it is still in the bucket, and returns a guard that deletes the local
    /// copy when dropped. Returns `None` if no download is needed.
    pub(super) fn fetch(self, path: &Path) -> Result<Option<FetchedFile>, FetchError> {
        match self {
            Self::Directory(_) => Ok(None),
            Self::Bucket(download) => download.fetch(path),
        }
    }

    /// Lists the numbers and paths of a directory's files that are still in the bucket, ascending.
    fn deferred(self, directory: &Path, suffix: &str) -> Vec<(Seq, &'a Path)> {
        let Self::Bucket(download) = self else { return Vec::new() };
        let numbered = |path: &'a Path| {
            let digits = path.strip_prefix(directory).ok()?.to_str()?.strip_suffix(suffix)?;
            (digits.len() == NAME_DIGITS).then_some((Seq(digits.parse().ok()?), path))
        };
        download.deferred().filter_map(numbered).collect()
    }

    /// Lists the snapshots of a store without fetching them.
    pub(super) fn snapshots(self, store: &SnapshotStore) -> anyhow::Result<BTreeSet<Seq>> {
        let deferred = self.deferred(store.dir(), ".snapshot").into_iter().map(|(seq, _)| seq);
        Ok(deferred.chain(store.list()?).collect())
    }

    pub(super) fn has_segments(self, directory: &Path) -> bool {
        let mut entries = std::fs::read_dir(directory).into_iter().flatten().flatten();
        entries.any(|entry| entry.path().extension().is_some_and(|extension| extension == "seg"))
            || !self.deferred(directory, ".seg").is_empty()
    }

    /// Scans a whole journal. Segments that are still in the bucket are downloaded one by one, and at most
    /// two are kept on disk at a time. Each is scanned together with its predecessor, which verifies that it
    /// continues that one. In that case, the counts in the result cover only the last two segments.
    pub(super) fn scan(
        self,
        directory: &Path,
        expected: Expected,
        visit: &mut dyn FnMut(ScannedRecord<'_>) -> ControlFlow<()>,
    ) -> Result<Result<Scanned, JournalError>, FetchError> {
        let mut segments = self.deferred(directory, ".seg").into_iter();
        let (mut previous, mut before, mut visited) = (None, None, Seq(0));
        loop {
            let current = segments.next().map(|(_, path)| self.fetch(path)).transpose()?;
            let mut flow = ControlFlow::Continue(());
            let scanned = journal::scan_with_archive(directory, expected, 0, &mut |record| {
                if record.position.seq > visited {
                    flow = visit(record);
                }
                flow
            });
            let mut scanned = match scanned {
                Ok(scanned) => scanned,
                Err(error) => return Ok(Err(error)),
            };
            scanned.before = *before.get_or_insert(scanned.before);
            if flow.is_break() || scanned.stop.is_some() || segments.as_slice().is_empty() {
                return Ok(Ok(scanned));
            }
            visited = scanned.last.seq;
            drop(previous);
            previous = current;
        }
    }
}
