//! Verifies the report files in a directory in the background, and regenerates corrupt ones from the events.
//! Buckets do their own integrity checking.

use crate::checksum::Checksum;
use crate::directory::Directory;
use crate::end_of_day;
use crate::file::EventRange;
use crate::parts::{File, PartWriter, StoreProgress, Task};
use crate::record_builder::RecordBuilder;
use crate::reporter::{ReportError, Settings, apply};
use crate::service::{point_in_time, settings, trading_days};
use crate::store::{Storage, day_of, part_number};
use anyhow::Context;
use follower::View;
use node::Started;
use std::fs::OpenOptions;
use std::io::{self, Read};
use std::os::unix::fs::FileExt;
use wire::{Event, Nanos};

/// The maximum number of damaged files to repair in one batch, limited because their rows are held in memory.
/// Each batch replays all events from the start, so damaged files are collected for up to `COLLECT_FOR`
/// first.
const FILES_PER_REPAIR: usize = 16;
const COLLECT_FOR: Nanos = Nanos(60 * Nanos::SECOND.0);

/// Checks and repairs the reports of one reporter.
pub(crate) struct Scrubber {
    pub(crate) started: Started,
    pub(crate) directory: Directory,
    /// Whether the warning that checksums cannot be stored has been logged.
    pub(crate) has_warned: bool,
}

/// A corrupt report. It is repaired through the open handle, so that a newer version renamed over it
/// meanwhile is not overwritten.
struct Damaged {
    path: String,
    file: std::fs::File,
    range: EventRange,
}

impl Scrubber {
    /// Verifies every report once and repairs any damage. See [`follower::start_scrubber`].
    pub(crate) fn pass(&mut self, pace: &mut dyn FnMut(u64) -> bool) {
        // Ignore listing errors. Either the folder was just removed, or the reporter will hit the same
        // problem when writing and report it.
        let (mut damaged, mut found_at) = (Vec::new(), self.started.clock.now());
        for table in self.directory.folders(".").unwrap_or_default() {
            for day in self.directory.folders(&table).unwrap_or_default() {
                let files = self.directory.files(&format!("{table}/{day}")).unwrap_or_default();
                for path in files
                    .into_iter()
                    .filter(|path| part_number(path).is_some() || path.ends_with(end_of_day::FILE_NAME))
                {
                    let Ok(metadata) = self.directory.path_of(&path).metadata() else { continue };
                    if !pace(metadata.len()) {
                        return;
                    }
                    let now = self.started.clock.now();
                    found_at = if damaged.is_empty() { now } else { found_at };
                    match self.check(&path) {
                        Ok(found) => damaged.extend(found),
                        Err(error) => tracing::error!(file = path, "a report cannot be checked: {error:#}"),
                    }
                    if damaged.len() == FILES_PER_REPAIR || now.since(found_at) >= COLLECT_FOR {
                        self.repair(std::mem::take(&mut damaged));
                    }
                }
            }
        }
        self.repair(damaged);
    }

    fn check(&mut self, path: &str) -> anyhow::Result<Option<Damaged>> {
        let mut file = match OpenOptions::new().read(true).write(true).open(self.directory.path_of(path)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            opened => opened?,
        };
        let mut bytes = Vec::new();
        let read = file.read_to_end(&mut bytes);
        let Some(checksum) = Checksum::read(&file) else {
            // The file predates checksums or was copied without its attributes. Trust its contents and add a
            // checksum.
            read?;
            let stored = Checksum::of(&bytes.into()).context("it is not a report")?.write(&file);
            if let Some(error) = stored.err().filter(|_| !std::mem::replace(&mut self.has_warned, true)) {
                tracing::warn!(%error, "damage in the reports will not be found: keep them on a file system with extended attributes");
            }
            return Ok(None);
        };
        if read.is_ok() && checksum.matches(&bytes) {
            return Ok(None);
        }
        tracing::warn!(file = path, "a report is damaged; it is written again from the events");
        Ok(Some(Damaged { path: path.to_owned(), file, range: checksum.range }))
    }

    fn repair(&self, damaged: Vec<Damaged>) {
        if damaged.is_empty() {
            return;
        }
        let configuration = &self.started.description;
        let Settings { cluster, open_orders, trades, .. } = settings(configuration);
        let with_writer = |damaged: Damaged| {
            let EventRange { from, upto, .. } = damaged.range;
            let progress = match part_number(&damaged.path) {
                Some(_) => StoreProgress { day: day_of(&damaged.path), from, upto },
                // An end-of-day file is rebuilt from the engine's state, not from rows. Make the writer start
                // after the file's last event, so that it collects no rows during the replay.
                None => StoreProgress { from: upto.outbound.next(), ..StoreProgress::default() },
            };
            (damaged, PartWriter::new(cluster, usize::MAX, progress).with_days(trading_days(configuration)))
        };
        let mut replay = Replay {
            records: RecordBuilder::new(open_orders, trades),
            files: damaged.into_iter().map(with_writer).collect(),
        };
        let write_complete = |Replay { records, files }: &mut Replay| {
            for (damaged, writer) in files.extract_if(.., |(damaged, writer)| is_complete(damaged, writer)) {
                match self.rewrite(&damaged, writer, records) {
                    Ok(()) => tracing::info!(file = damaged.path, "the report is repaired"),
                    Err(error) => {
                        tracing::error!(file = damaged.path, "the report cannot be repaired now: {error:#}");
                    }
                }
            }
            Ok(files.is_empty())
        };
        if let Err(error) = follower::replay(&self.started, &mut replay, write_complete) {
            tracing::error!(
                "damaged reports cannot be repaired now; if their events are gone, bring an archive back or copy them from another reporter: {error:#}"
            );
        }
    }

    fn rewrite(
        &self,
        Damaged { path, file, range }: &Damaged,
        mut writer: PartWriter,
        records: &RecordBuilder,
    ) -> anyhow::Result<()> {
        let mut made = Vec::new();
        if part_number(path).is_some() {
            writer.files.retain(|folder, _| path.starts_with(&format!("{folder}/")));
            writer.request_write();
            if let Some(Task::Files(files)) = writer.next_task() {
                made.clone_from(files);
            }
        } else {
            let (day, mut past) = (
                writer.day.context("its day has no event")?,
                point_in_time(&self.started, "snapshots-for-repair")?,
            );
            made =
                end_of_day::files(past.state_at(day.last(), range.upto.cause)?, records, day, range.cluster);
        }
        let File { bytes, .. } =
            made.into_iter().find(|made| made.path == *path).context("the events yield no such file")?;
        file.write_all_at(&bytes, 0)?;
        file.set_len(bytes.len() as u64)?;
        // Recompute the checksum, because this release may encode the same rows differently from the one that
        // wrote the file.
        Checksum::of(&bytes).context("it is not a report")?.write(file)?;
        Ok(file.sync_all()?)
    }
}

fn is_complete(damaged: &Damaged, writer: &PartWriter) -> bool {
    writer.place().outbound >= damaged.range.upto.outbound
}

/// Collects the rows of each damaged file.
struct Replay {
    records: RecordBuilder,
    files: Vec<(Damaged, PartWriter)>,
}

impl View for Replay {
    type Error = ReportError;

    fn handle(&mut self, event: &Event<'_>) -> Result<(), ReportError> {
        let open = self.files.iter_mut().filter(|(damaged, writer)| !is_complete(damaged, writer));
        apply(event, &mut self.records, &mut open.map(|(_, writer)| writer).collect::<Vec<_>>())
    }

    fn reads_compact_events(&self) -> bool {
        true
    }
}
