//! Validates the `[archive]` and `[backup]` sections, including retention periods.

use super::raw::{File, Kept};
use super::source::SourceFile;
use super::{Archive, BackupSchedule, ConfigurationError};
use wire::Nanos;

/// The minimum retention period. It covers the current and the previous trading day in any time zone.
const MIN_KEPT: Nanos = Nanos(48 * 3_600 * Nanos::SECOND.0);

pub(super) fn archive(source: &SourceFile<'_>, file: &File) -> Result<Archive, ConfigurationError> {
    let raw = &file.archive;
    for (key, Kept(kept)) in
        [("feed", raw.feed), ("history", raw.history), ("postings", raw.postings), ("reports", raw.reports)]
    {
        if kept.is_some_and(|kept| kept < MIN_KEPT) {
            let reason = format!("{key} must be \"all\" or at least 2d");
            return Err(source.error_in("archive", key, reason));
        }
    }
    if raw.reports.0.is_some() && file.reports.store.contains("://") {
        let reason = "the reports are in a bucket: let a lifecycle rule of the bucket archive them, and leave this out";
        return Err(source.error_in("archive", "reports", reason));
    }
    Ok(Archive {
        directory: raw.directory.as_ref().map(|path| source.resolve(path)),
        feed: raw.feed.0,
        history: raw.history.0,
        postings: raw.postings.0,
        reports: raw.reports.0,
    })
}

pub(super) fn backup(
    source: &SourceFile<'_>,
    file: &File,
) -> Result<Option<BackupSchedule>, ConfigurationError> {
    let every = file.backup.every.0;
    if every < Nanos::SECOND {
        return Err(source.error_in("backup", "every", "every must be 1s or more"));
    }
    let Some(to) = &file.backup.to else { return Ok(None) };
    if to.is_empty() || to.contains("://") && !to.starts_with("s3://") {
        return Err(source.error_in("backup", "to", "to must be a directory, or \"s3://bucket/folder\""));
    }
    let to = if to.contains("://") {
        to.clone()
    } else {
        source.resolve(std::path::Path::new(to)).display().to_string()
    };
    Ok(Some(BackupSchedule { to, every }))
}
