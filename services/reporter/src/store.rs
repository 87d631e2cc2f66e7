//! The report store, which is a directory or a bucket, and how the reporter derives its resume point from the
//! files in it.

use crate::bucket::Bucket;
use crate::directory::Directory;
use crate::file::{EventRange, MetadataError};
use crate::parts::{File, StoreProgress, Table};
use ::bucket::AccessDenied;
use bytes::Bytes;
use exchange_messages::calendar::Date;
use node::Shutdown;
use node::configuration::Destination;
use object_store::ObjectStore;
use std::collections::BTreeSet;
use std::error::Error;
use std::fmt;
use std::io;
use std::sync::Arc;

/// The key under which store failures appear in the node's health status.
pub(crate) const PROBLEM: &str = "store";

/// Why reports cannot be read or written.
#[derive(Debug, thiserror::Error)]
pub enum StoreError {
    /// The store cannot be opened.
    #[error("the reports cannot be kept at {place} (`store` in the section [reports]): {source}")]
    Place {
        /// The configured path or URL.
        place: String,
        /// The reason.
        source: Box<dyn Error + Send + Sync>,
    },
    /// The store refuses an operation.
    #[error("{what} cannot be {done} in the report store: {source}")]
    Refused {
        /// The file or folder.
        what: String,
        /// The operation as a past participle for the error message, such as "written".
        done: &'static str,
        /// The store's error.
        source: Box<dyn Error + Send + Sync>,
    },
    /// A file is named like a report but is not a valid one.
    #[error(
        "{path} in the report store has the name of a report, but is not one: {source}. Move it elsewhere"
    )]
    NotAReport {
        /// Its path.
        path: String,
        /// The reason.
        source: MetadataError,
    },
    /// The reports belong to another cluster.
    #[error(
        "the report store has those of another cluster ({path} is of cluster {found:016x}, this one is {expected:016x}): give each \
         cluster a store of its own (`store` in the section [reports])"
    )]
    OtherCluster {
        /// The path of such a file.
        path: String,
        /// The cluster of the file.
        found: u64,
        /// This cluster.
        expected: u64,
    },
}

impl StoreError {
    pub(crate) fn failed<E: Error + Send + Sync + 'static>(
        what: impl fmt::Display,
        done: &'static str,
    ) -> impl FnOnce(E) -> Self {
        let what = what.to_string();
        move |source| Self::Refused { what, done, source: Box::new(source) }
    }

    /// Whether a retry may succeed without a change by an operator.
    #[must_use]
    pub fn may_pass(&self) -> bool {
        let Self::Refused { source, .. } = self else { return false };
        let mut cause: Option<&(dyn Error + 'static)> = Some(source.as_ref());
        while let Some(error) = cause {
            let io = error.downcast_ref::<io::Error>();
            if error.is::<AccessDenied>() || io.is_some_and(|io| io.kind() == io::ErrorKind::PermissionDenied)
            {
                return false;
            }
            cause = error.source();
        }
        true
    }
}

/// A storage backend for report files. Paths are separated by slashes.
pub(crate) trait Storage: fmt::Debug + fmt::Display + Send {
    /// Sets the shutdown signal, shortly after which pending requests are abandoned.
    fn set_shutdown(&mut self, shutdown: Shutdown);

    /// Writes whole files, replacing those of the same name. After an error any of them may have been
    /// written.
    fn write(&self, files: &[File]) -> Result<(), StoreError>;

    /// Reads a whole file.
    fn read(&self, path: &str) -> Result<Bytes, StoreError>;

    /// A file's event range, if it is stored separately from the contents, which may be corrupt.
    fn stored_range(&self, _path: &str) -> Option<EventRange> {
        None
    }

    /// The names of the subfolders of a folder; none if it does not exist.
    fn folders(&self, folder: &str) -> Result<Vec<String>, StoreError>;

    /// The paths of all files in a folder and its subfolders.
    fn files(&self, folder: &str) -> Result<Vec<String>, StoreError>;
}

/// A store of reports.
#[derive(Debug)]
pub struct Store(Box<dyn Storage>);

impl fmt::Display for Store {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl Store {
    /// Opens a store. A directory is created if necessary.
    ///
    /// # Errors
    /// The store cannot be opened.
    pub fn open(destination: &Destination) -> Result<Self, StoreError> {
        Ok(Self(match destination {
            Destination::Directory(path) => Box::new(Directory::open(path)?),
            Destination::Url(url) => Box::new(Bucket::open(url)?),
        }))
    }

    /// Uses an open object store.
    ///
    /// # Errors
    /// The runtime for its requests cannot be created.
    pub fn of(files: Arc<dyn ObjectStore>) -> Result<Self, StoreError> {
        Ok(Self(Box::new(Bucket::of(files)?)))
    }

    /// Makes the store abandon pending requests shortly after `shutdown` is requested.
    #[must_use]
    pub fn until(mut self, shutdown: Shutdown) -> Self {
        self.0.set_shutdown(shutdown);
        self
    }

    /// Writes whole files, replacing those of the same name.
    ///
    /// # Errors
    /// A file could not be written. Any of the others may have been.
    pub fn write(&self, files: &[File]) -> Result<(), StoreError> {
        self.0.write(files)
    }

    /// Finds the point at which to resume writing, from the store's newest files.
    ///
    /// # Errors
    /// The store cannot be read, or holds another cluster's reports.
    pub fn progress(&self, cluster: u64) -> Result<StoreProgress, StoreError> {
        let (mut ranges, mut day) = (Vec::new(), None);
        for path in self.newest_files()? {
            day = day.or_else(|| day_of(&path));
            let range = match self.0.stored_range(&path) {
                Some(range) => range,
                None => EventRange::of(&self.0.read(&path)?)
                    .map_err(|source| StoreError::NotAReport { path: path.clone(), source })?,
            };
            if range.cluster != cluster {
                return Err(StoreError::OtherCluster { path, found: range.cluster, expected: cluster });
            }
            ranges.push(range);
        }
        Ok(StoreProgress::of(day, &ranges).unwrap_or_default())
    }

    /// Lists the files of the newest part: those whose name has the highest starting event number. They are
    /// normally all in the latest day's folders. But if the log's time once ran ahead and was reset, older
    /// files may lie under future dates. So search all future days, and also the two most recent days up to
    /// today that have files.
    fn newest_files(&self) -> Result<Vec<String>, StoreError> {
        // The names sort by date.
        let mut days = BTreeSet::new();
        for table in Table::ALL {
            days.extend(self.0.folders(table.name())?.into_iter().filter(|name| name.starts_with("day=")));
        }
        let today = format!("day={}", Date::of(node::Clock::start().now()));
        let (mut newest, mut past_days) = ((0, Vec::new()), 0);
        for day in days.iter().rev() {
            let mut has_files = false;
            for table in Table::ALL {
                for path in self.0.files(&format!("{}/{day}", table.name()))? {
                    has_files |= part_number(&path).is_some();
                    match part_number(&path) {
                        Some(number) if number > newest.0 => newest = (number, vec![path]),
                        Some(number) if number == newest.0 => newest.1.push(path),
                        _ => {}
                    }
                }
            }
            // Count only days that have files, since an operator may have deleted a day's files but left its
            // folders.
            past_days += usize::from(has_files && *day <= today);
            if past_days == 2 {
                break;
            }
        }
        Ok(newest.1)
    }
}

/// The day of a file, from its folder.
pub(crate) fn day_of(path: &str) -> Option<Date> {
    let date = path.split('/').find_map(|folder| folder.strip_prefix("day="))?;
    let mut parts = date.splitn(3, '-');
    let (year, month, day) = (parts.next()?, parts.next()?, parts.next()?);
    Some(Date { year: year.parse().ok()?, month: month.parse().ok()?, day: day.parse().ok()? })
}

/// Parses a part's first event number from a file name. Returns `None` for any other file.
pub(crate) fn part_number(path: &str) -> Option<u64> {
    let digits = path.rsplit('/').next()?.strip_suffix(".parquet")?;
    (digits.len() == 20).then(|| digits.parse().ok())?
}
