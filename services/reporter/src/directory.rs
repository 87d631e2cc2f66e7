//! Reports in a directory. Each file is written and synced under a temporary name, then renamed.

use crate::checksum::Checksum;
use crate::file::EventRange;
use crate::parts::File;
use crate::store::{Storage, StoreError};
use bytes::Bytes;
use exchange_messages::calendar::Date;
use node::Shutdown;
use std::collections::BTreeSet;
use std::fmt;
use std::fs;
use std::io::{self, ErrorKind, Write as _};
use std::panic::resume_unwind;
use std::path::{Path, PathBuf};

/// The number of threads that write and sync files in parallel.
const THREADS: usize = 8;

/// A directory with reports.
#[derive(Debug)]
pub(crate) struct Directory(PathBuf);

impl fmt::Display for Directory {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.display().fmt(f)
    }
}

impl Directory {
    /// Opens the directory, and creates it if necessary.
    pub(crate) fn open(path: &Path) -> Result<Self, StoreError> {
        let failed =
            |source| StoreError::Place { place: path.display().to_string(), source: Box::new(source) };
        fs::create_dir_all(path).map_err(failed)?;
        Ok(Self(path.to_owned()))
    }

    pub(crate) fn path_of(&self, report: &str) -> PathBuf {
        self.0.join(report)
    }

    /// Creates a file's folder if necessary. Returns that folder and all its ancestors within the store for
    /// syncing, because an earlier attempt may have created them without a sync.
    fn create_folder(&self, file: &File) -> io::Result<Vec<PathBuf>> {
        let path = self.0.join(&file.path);
        let folder = path.parent().unwrap_or(&self.0);
        fs::create_dir_all(folder)?;
        Ok(folder.ancestors().take_while(|above| above.starts_with(&self.0)).map(Path::to_owned).collect())
    }

    fn put(&self, file: &File) -> io::Result<()> {
        let path = self.0.join(&file.path);
        let aside = path.with_extension("partial");
        write_synced(&aside, &file.bytes).and_then(|()| fs::rename(&aside, &path)).inspect_err(|_| {
            // Remove the partial file so that it does not waste space on a disk that may be full.
            let _ = fs::remove_file(&aside);
        })
    }

    fn list(&self, folder: &str, found: &mut Vec<String>) -> io::Result<()> {
        for entry in entries(&self.0.join(folder))? {
            let path = format!("{folder}/{}", entry.file_name().to_string_lossy());
            if entry.file_type()?.is_dir() {
                self.list(&path, found)?;
            } else {
                found.push(path);
            }
        }
        Ok(())
    }
}

/// Runs `task` for each item on several threads, so that the file system can combine their syncs.
fn side_by_side<'s, T: Sync>(
    items: &'s [T],
    task: impl Fn(&T) -> Result<(), StoreError> + Sync,
) -> Result<(), StoreError> {
    let (task, share) = (&task, items.len().div_ceil(THREADS).max(1));
    std::thread::scope(|scope| {
        let spawn = |items: &'s [T]| scope.spawn(move || items.iter().try_for_each(task));
        let threads: Vec<_> = items.chunks(share).map(spawn).collect();
        threads.into_iter().try_for_each(|thread| thread.join().unwrap_or_else(|panic| resume_unwind(panic)))
    })
}

fn write_synced(path: &Path, bytes: &Bytes) -> io::Result<()> {
    let mut to = fs::File::create(path)?;
    to.write_all(bytes)?;
    // Ignore a failure to store the checksum. The background scrubber warns about it.
    let _ = Checksum::of(bytes).map(|checksum| checksum.write(&to));
    to.sync_all()
}

fn sync(directory: &Path) -> io::Result<()> {
    fs::File::open(directory)?.sync_all()
}

/// Moves the report folders of all days before `day` to `archive`, which is usually on another disk. Without
/// an archive, deletes them.
pub(crate) fn remove_days_before(reports: &Path, day: Date, archive: Option<&Path>) -> io::Result<()> {
    let first_kept = format!("day={day}");
    for table in entries(reports)? {
        if !table.file_type()?.is_dir() {
            continue;
        }
        for folder in entries(&table.path())? {
            // The names sort by date.
            let name = folder.file_name();
            let is_old = name.to_str().is_some_and(|name| name.starts_with("day=") && *name < *first_kept);
            match archive {
                _ if !is_old => {}
                Some(archive) => move_folder(&folder.path(), &archive.join(table.file_name()).join(name))?,
                None => fs::remove_dir_all(folder.path())?,
            }
        }
    }
    Ok(())
}

/// Moves all files of a folder. Each is complete and synced at its new place before it is removed.
fn move_folder(from: &Path, to: &Path) -> io::Result<()> {
    fs::create_dir_all(to)?;
    for entry in entries(from)? {
        let (path, target) = (entry.path(), to.join(entry.file_name()));
        if entry.file_type()?.is_dir() {
            move_folder(&path, &target)?;
            continue;
        }
        match fs::rename(&path, &target) {
            Err(error) if error.kind() == ErrorKind::CrossesDevices => {
                let aside = target.with_extension("partial");
                fs::copy(&path, &aside)?;
                fs::File::open(&aside)?.sync_all()?;
                atomic_file::rename(&aside, &target)?;
                fs::remove_file(&path)?;
            }
            moved => moved?,
        }
    }
    sync(to)?;
    fs::remove_dir(from)
}

/// The entries of a directory; none if it does not exist.
fn entries(directory: &Path) -> io::Result<Vec<fs::DirEntry>> {
    match fs::read_dir(directory) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(Vec::new()),
        entries => entries?.collect(),
    }
}

impl Storage for Directory {
    fn set_shutdown(&mut self, _: Shutdown) {
        // File system calls cannot be interrupted.
    }

    fn write(&self, files: &[File]) -> Result<(), StoreError> {
        // Sync every file and directory. Reports must survive a power cut, because a later run would not
        // write them again.
        let mut directories = BTreeSet::new();
        for file in files {
            let changed = self.create_folder(file);
            directories.extend(changed.map_err(StoreError::failed(&file.path, "written"))?);
        }
        side_by_side(files, |file| self.put(file).map_err(StoreError::failed(&file.path, "written")))?;
        let directories: Vec<_> = directories.into_iter().collect();
        side_by_side(&directories, |directory| {
            sync(directory).map_err(StoreError::failed(directory.display(), "written"))
        })
    }

    fn read(&self, path: &str) -> Result<Bytes, StoreError> {
        fs::read(self.0.join(path)).map(Bytes::from).map_err(StoreError::failed(path, "read"))
    }

    fn stored_range(&self, path: &str) -> Option<EventRange> {
        Checksum::read(&fs::File::open(self.0.join(path)).ok()?).map(|checksum| checksum.range)
    }

    fn folders(&self, folder: &str) -> Result<Vec<String>, StoreError> {
        let entries = entries(&self.0.join(folder)).map_err(StoreError::failed(folder, "listed"))?;
        let folders = entries.iter().filter(|entry| entry.file_type().is_ok_and(|kind| kind.is_dir()));
        Ok(folders.map(|entry| entry.file_name().to_string_lossy().into_owned()).collect())
    }

    fn files(&self, folder: &str) -> Result<Vec<String>, StoreError> {
        let mut found = Vec::new();
        self.list(folder, &mut found).map_err(StoreError::failed(folder, "listed"))?;
        Ok(found)
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a test may fail by panicking")]
    use super::*;

    #[test]
    fn the_folders_of_old_days_are_archived_or_removed() {
        for has_archive in [true, false] {
            let dir = tempfile::tempdir().unwrap();
            let (reports, archive) = (dir.path().join("reports"), dir.path().join("archive"));
            let path =
                |day: u8, symbol: &str| format!("trades/day=2026-12-{day:02}/symbol={symbol}/1.parquet");
            for day in 1..=9 {
                for symbol in ["A", "B"] {
                    let file = reports.join(path(day, symbol));
                    fs::create_dir_all(file.parent().unwrap()).unwrap();
                    fs::write(file, symbol).unwrap();
                }
            }
            fs::create_dir_all(reports.join("balances/day=2026-12-01")).unwrap();
            fs::write(reports.join("README"), "not ours").unwrap();
            let day = Date { year: 2026, month: 12, day: 5 };
            // Run twice to check that it is idempotent.
            for _ in 0..2 {
                remove_days_before(&reports, day, has_archive.then_some(&*archive)).unwrap();
            }
            for day in 1..=9 {
                for symbol in ["A", "B"] {
                    assert_eq!(reports.join(path(day, symbol)).exists(), day >= 5, "{day}");
                    assert_eq!(archive.join(path(day, symbol)).exists(), has_archive && day < 5, "{day}");
                }
            }
            assert!(reports.join("README").exists() && !reports.join("balances/day=2026-12-01").exists());
        }
    }
}
