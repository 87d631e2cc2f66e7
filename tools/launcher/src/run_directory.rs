//! The directory that holds the files of one run of a local cluster. A directory that the user named is
//! always kept. A temporary one is removed at the end, unless the run failed.

use anyhow::Context;
use std::io::Write;
use std::path::{Path, PathBuf};

/// A directory for one run.
#[derive(Debug)]
pub enum RunDirectory {
    /// A directory that the user named, which is kept after the run.
    Kept(PathBuf),
    /// A temporary directory, which is removed after a successful run.
    Temporary(tempfile::TempDir),
}

impl RunDirectory {
    /// Creates the directory `keep`, or if that is `None`, a temporary one whose name starts with `prefix`.
    pub fn create(keep: Option<&Path>, prefix: &str) -> anyhow::Result<Self> {
        match keep {
            Some(directory) => {
                std::fs::create_dir_all(directory)
                    .with_context(|| format!("cannot create {}", directory.display()))?;
                Ok(Self::Kept(directory.to_owned()))
            }
            None => {
                let temporary = tempfile::Builder::new().prefix(prefix).tempdir();
                Ok(Self::Temporary(temporary.context("cannot create a directory")?))
            }
        }
    }

    /// Its path.
    #[must_use]
    pub fn path(&self) -> &Path {
        match self {
            Self::Kept(path) => path,
            Self::Temporary(directory) => directory.path(),
        }
    }

    /// Whether the directory is kept even after a successful run.
    #[must_use]
    pub fn is_kept(&self) -> bool {
        matches!(self, Self::Kept(_))
    }

    /// Finishes the run. Prints the directory's path if it is kept, and passes `result` through.
    pub fn finish<T>(self, result: anyhow::Result<T>, out: &mut dyn Write) -> anyhow::Result<T> {
        match self {
            Self::Kept(path) => writeln!(out, "kept in {}", path.display())?,
            Self::Temporary(temporary) if result.is_err() => {
                writeln!(out, "kept in {}", temporary.keep().display())?;
            }
            Self::Temporary(_) => {}
        }
        result
    }
}
