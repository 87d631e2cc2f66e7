//! A small disk of a logger's own, which can be filled. `--disk` names a directory on it.
//!
//! While the logger is stopped, its directory is moved to the disk, and a link takes its place. At the end of the run it is moved back, so
//! that later readers do not need the disk.

use anyhow::{Context, ensure};
use cluster::Role;
use node::{Configuration, NodeEntry};
use std::fs::{self, File};
use std::io::{ErrorKind, Write};
use std::path::{Path, PathBuf};

/// Filling a larger disk would take the space of the machine itself.
const MAX_DISK_BYTES: u64 = 1 << 30;
/// Sizes of the writes that fill the disk: large ones first, then small ones for the rest.
const WRITE_SIZES_BYTES: [usize; 2] = [1 << 20, 4 << 10];

/// A small disk, and the logger that has it.
#[derive(Clone, Debug)]
pub struct SmallDisk {
    /// Its mount point.
    disk: PathBuf,
    /// The logger that has it.
    logger: NodeEntry,
    /// The logger's directory under its usual path: a link, while the data is on the disk.
    link: PathBuf,
}

impl SmallDisk {
    /// Gives this disk to the first logger of a cluster.
    pub fn new(disk: &Path, configuration: &Configuration) -> anyhow::Result<Self> {
        let size = rustix::fs::statvfs(disk).with_context(|| format!("no disk at {}", disk.display()))?;
        let bytes = size.f_blocks.saturating_mul(size.f_frsize);
        ensure!(
            bytes <= MAX_DISK_BYTES,
            "{} is on a disk of {} MiB: the test fills --disk, so give it a small disk",
            disk.display(),
            bytes >> 20
        );
        let logger = configuration.nodes_of(Role::Logger).next().context("there is no logger")?.clone();
        let link = configuration.data_of(&logger);
        Ok(Self { disk: disk.to_owned(), logger, link })
    }

    /// The logger that has it.
    #[must_use]
    pub fn logger(&self) -> &NodeEntry {
        &self.logger
    }

    fn own_directory(&self) -> PathBuf {
        self.disk.join(&self.logger.name)
    }

    fn ballast(&self) -> PathBuf {
        self.disk.join("ballast")
    }

    /// Moves the directory of the stopped logger to the disk.
    pub fn move_in(&self) -> anyhow::Result<()> {
        copy_directory(&self.link, &self.own_directory())?;
        fs::remove_dir_all(&self.link).with_context(|| format!("cannot remove {}", self.link.display()))?;
        std::os::unix::fs::symlink(self.own_directory(), &self.link)
            .with_context(|| format!("cannot make the link {}", self.link.display()))
    }

    /// Moves the directory back, once the logger is stopped. Does nothing if it was never moved.
    pub fn move_out(&self) -> anyhow::Result<()> {
        if !self.link.is_symlink() {
            return Ok(());
        }
        fs::remove_file(&self.link).with_context(|| format!("cannot remove {}", self.link.display()))?;
        copy_directory(&self.own_directory(), &self.link)
    }

    /// Fills the disk.
    pub fn fill(&self) -> anyhow::Result<()> {
        let path = self.ballast();
        let mut file = File::create(&path).with_context(|| format!("cannot create {}", path.display()))?;
        for size in WRITE_SIZES_BYTES {
            let piece = vec![0; size];
            loop {
                match file.write(&piece) {
                    Ok(_) => {}
                    Err(error) if error.kind() == ErrorKind::StorageFull => break,
                    Err(error) => {
                        return Err(error).with_context(|| format!("cannot fill {}", path.display()));
                    }
                }
            }
        }
        Ok(())
    }

    /// Frees the space that [`SmallDisk::fill`] has taken.
    pub fn free(&self) -> anyhow::Result<()> {
        let path = self.ballast();
        fs::remove_file(&path).with_context(|| format!("cannot remove {}", path.display()))
    }
}

/// Copies a directory. A file that its node removes meanwhile is left out.
pub(super) fn copy_directory(from: &Path, to: &Path) -> anyhow::Result<()> {
    let failed = || format!("cannot copy {} to {}", from.display(), to.display());
    fs::create_dir_all(to).with_context(failed)?;
    for entry in fs::read_dir(from).with_context(failed)? {
        let entry = entry.with_context(failed)?;
        let (from, to) = (entry.path(), to.join(entry.file_name()));
        match entry.file_type() {
            Ok(kind) if kind.is_dir() => copy_directory(&from, &to)?,
            Ok(_) => match fs::copy(&from, &to) {
                Err(error) if error.kind() != std::io::ErrorKind::NotFound => {
                    return Err(error).with_context(|| format!("cannot copy {}", from.display()));
                }
                _ => {}
            },
            Err(_) => {}
        }
    }
    Ok(())
}
