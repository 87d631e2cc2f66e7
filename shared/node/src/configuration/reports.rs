//! Validates `[reports]`: where reporters store reports, and how they are split into files.

use super::ConfigurationError;
use super::raw::File;
use super::source::{SourceFile, expand_home};
use std::path::{Path, PathBuf};
use wire::Nanos;

/// Limits of `rows`: fewer rows make many small files, more take too much memory.
const ROW_LIMITS: std::ops::RangeInclusive<usize> = 100..=10_000_000;
/// The allowed range of `reports.every`, the longest delay before a record is written.
const INTERVAL_LIMITS: std::ops::RangeInclusive<Nanos> =
    Nanos::from_millis(100)..=Nanos(3_600 * Nanos::SECOND.0);

/// Where and how often reporters write.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Reports {
    /// A directory or a bucket URL. A relative path is resolved against the node's data directory.
    pub store: String,
    /// The row count at which the reporter rolls over to new files. A file may slightly exceed it.
    pub rows: usize,
    /// The maximum delay before an event is written to the report files.
    pub every: Nanos,
}

/// Where reports are stored.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Destination {
    /// A directory.
    Directory(PathBuf),
    /// The URL of a bucket.
    Url(String),
}

pub(super) fn reports(source: &SourceFile<'_>, file: &File) -> Result<Reports, ConfigurationError> {
    let raw = &file.reports;
    let reject = |key, reason: String| Err(source.error_in("reports", key, reason));
    if raw.store.is_empty() {
        return reject(
            "store",
            "store must be a directory, or a URL as in \"s3://bucket/folder\"".to_owned(),
        );
    }
    if !ROW_LIMITS.contains(&raw.rows) {
        return reject(
            "rows",
            format!("rows must be between {} and {}, not {}", ROW_LIMITS.start(), ROW_LIMITS.end(), raw.rows),
        );
    }
    if !INTERVAL_LIMITS.contains(&raw.every.0) {
        return reject("every", "every must be between 100ms and 1h".to_owned());
    }
    let store = match expand_home(Path::new(&raw.store)).to_str() {
        Some(store) => store.to_owned(),
        None => return reject("store", "the path of the home directory in store is not UTF-8".to_owned()),
    };
    Ok(Reports { store, rows: raw.rows, every: raw.every.0 })
}
