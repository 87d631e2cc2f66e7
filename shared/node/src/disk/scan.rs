//! Reads the sizes and timestamps of a node's files, without locking or modifying them.
//!
//! An ordinary file is assumed to have grown linearly between its creation and its last modification. Journal
//! segments are preallocated, so each is attributed in full to the time of its last record, and only the
//! written part of the newest segment counts.

use super::usage::{Disk, DiskUsage, FileKind, FileUsage};
use std::collections::BTreeMap;
use std::fs::{File, Metadata};
use std::io::{self, ErrorKind};
use std::os::unix::fs::{FileExt, MetadataExt};
use std::path::{Path, PathBuf};
use std::time::{SystemTime, UNIX_EPOCH};
use wire::Nanos;

/// The period over which the growth rate is averaged.
const GROWTH_WINDOW: Nanos = Nanos(7 * DAY.0);
pub(super) const DAY: Nanos = Nanos(86_400 * Nanos::SECOND.0);
/// The minimum averaging period. A new node creates its first files all at once, which would inflate the rate
/// over a shorter one.
const SHORTEST_WINDOW: Nanos = Nanos(60 * Nanos::SECOND.0);
/// The maximum directory depth to scan, which guards against symlink cycles.
const MAX_DEPTH: usize = 8;
/// The unit of `st_blocks`, in bytes.
const BLOCK_LEN: u64 = 512;
const PAGE_LEN: u64 = 4096;
const SEGMENT_SUFFIX: &str = ".seg";

/// Where a node's files are.
#[derive(Clone, Debug)]
pub struct NodeFiles {
    pub(super) directory: PathBuf,
    /// Directories whose kind of files is stated explicitly, because it cannot be inferred from the
    /// directory's name. They may be outside the node's directory.
    pub(super) placed: Vec<(PathBuf, FileKind)>,
    /// How long each kind of file stays on the local disk, for the kinds that have a retention period.
    pub(super) kept: Vec<(FileKind, Nanos)>,
}

/// Files of one kind on one file system.
#[derive(Clone, Copy, Debug, Default)]
struct Total {
    bytes: u64,
    growth: Written,
    /// Whether some of the files are in an archive, to which no retention limit applies.
    has_archive: bool,
}

/// The bytes written within the growth window.
#[derive(Clone, Copy, Debug)]
struct Written {
    bytes: f64,
    /// The creation time of the oldest file.
    since: Nanos,
}

impl Default for Written {
    fn default() -> Self {
        Self { bytes: 0.0, since: Nanos(u64::MAX) }
    }
}

impl Written {
    fn add(&mut self, other: Self) {
        self.bytes += other.bytes;
        self.since = self.since.min(other.since);
    }

    fn per_day(self, now: Nanos) -> u64 {
        let window = now.since(self.since).clamp(SHORTEST_WINDOW, GROWTH_WINDOW);
        // The cast is harmless: fractions of a byte do not matter, and no disk holds 2^63 bytes.
        (self.bytes * DAY.0 as f64 / window.0 as f64) as u64
    }
}

/// Totals for all segments of a journal, whether live or archived.
#[derive(Debug, Default)]
struct Segments {
    growth: Written,
    /// The oldest segment's number, kind and disk. The journal's growth is attributed to that location,
    /// because every segment eventually moves there.
    oldest: Option<(u64, (FileKind, u64))>,
    newest: Option<(u64, PathBuf, u64)>,
}

struct Scan<'a> {
    files: &'a NodeFiles,
    now: Nanos,
    totals: BTreeMap<(FileKind, u64), Total>,
    /// One path on each file system, by device id, to pass to `statvfs`.
    disks: BTreeMap<u64, PathBuf>,
    /// The segments of the log and of the event journal.
    journals: BTreeMap<FileKind, Segments>,
}

impl NodeFiles {
    /// The files in a node's directory.
    #[must_use]
    pub fn in_directory(directory: PathBuf) -> Self {
        Self { directory, placed: Vec::new(), kept: Vec::new() }
    }

    /// Whether a directory looks like that of a node.
    #[must_use]
    pub fn is_node(directory: &Path) -> bool {
        let known = |name: &str| kind_of(name, None) != FileKind::Other;
        std::fs::read_dir(directory).is_ok_and(|mut all| {
            all.any(|entry| entry.is_ok_and(|entry| entry.file_name().to_str().is_some_and(known)))
        })
    }

    /// Reads the sizes and times of all files.
    ///
    /// # Errors
    /// A directory cannot be read.
    pub fn measure(&self, now: Nanos) -> io::Result<DiskUsage> {
        let mut scan = Scan {
            files: self,
            now,
            totals: BTreeMap::new(),
            disks: BTreeMap::new(),
            journals: BTreeMap::new(),
        };
        scan.directory(&self.directory, None, false, 0)?;
        for (path, kind) in &self.placed {
            if !path.starts_with(&self.directory) && path.is_dir() {
                // If `placed` lists two directories for the same kind of file, the first holds the live files
                // and the second is their archive.
                let is_archive = self
                    .placed
                    .iter()
                    .find(|(_, first)| first == kind)
                    .is_some_and(|(first, _)| first != path);
                scan.directory(path, Some(*kind), is_archive, 1)?;
            }
        }
        scan.finish()
    }
}

/// Classifies a directory entry by name. `within` is the kind of its parent, or `None` at the top of the
/// node's directory.
fn kind_of(name: &str, within: Option<FileKind>) -> FileKind {
    match (within, name) {
        (None, "log") => FileKind::Log,
        (None, "events") => FileKind::Events,
        (None, "snapshots") => FileKind::Snapshots,
        (None, "feed.itch" | "feed.wide") => FileKind::Feed,
        (None, "candles") => FileKind::Candles,
        (None, "reports") => FileKind::Reports,
        (None, "control") => FileKind::Control,
        (None, "history") => FileKind::History,
        (None, "ids") => FileKind::Ids,
        (None, "checkpoints") => FileKind::Checkpoints,
        (None, "node.log") => FileKind::NodeLog,
        (None, _) => FileKind::Other,
        (Some(FileKind::Log), "archive") => FileKind::LogArchive,
        (Some(FileKind::Events), "archive") => FileKind::EventsArchive,
        (Some(FileKind::Log | FileKind::Events), "damaged") => FileKind::Damaged,
        (Some(kind), _) => kind,
    }
}

impl Scan<'_> {
    fn directory(
        &mut self,
        directory: &Path,
        within: Option<FileKind>,
        is_archive: bool,
        depth: usize,
    ) -> io::Result<()> {
        let at = |path: &Path, error: &io::Error| {
            io::Error::new(error.kind(), format!("cannot read {}: {error}", path.display()))
        };
        let entries = match std::fs::read_dir(directory) {
            // The directory was removed during the scan.
            Err(error) if depth > 0 && error.kind() == ErrorKind::NotFound => return Ok(()),
            entries => entries.map_err(|error| at(directory, &error))?,
        };
        for entry in entries {
            let entry = entry.map_err(|error| at(directory, &error))?;
            let path = entry.path();
            let placed = self.files.placed.iter().find(|(placed, _)| *placed == path).map(|(_, kind)| *kind);
            let name = entry.file_name();
            let kind = placed.unwrap_or_else(|| kind_of(&name.to_string_lossy(), within));
            let is_archive = is_archive || name == "archive";
            // Follow symlinks, since some of the files may be on another disk.
            let metadata = match std::fs::metadata(&path) {
                Err(error) if error.kind() == ErrorKind::NotFound => continue,
                metadata => metadata.map_err(|error| at(&path, &error))?,
            };
            if !metadata.is_dir() {
                self.file(path, kind, is_archive, &metadata);
            } else if depth < MAX_DEPTH {
                // A top-level archive mirrors the layout of the node's directory, so classify its entries as
                // top-level ones.
                let within = if within.is_none() && is_archive { None } else { Some(kind) };
                self.directory(&path, within, is_archive, depth + 1)?;
            }
        }
        Ok(())
    }

    fn file(&mut self, path: PathBuf, kind: FileKind, is_archive: bool, metadata: &Metadata) {
        let disk = metadata.dev();
        let bytes = metadata.blocks() * BLOCK_LEN;
        let changed = nanos(metadata.modified());
        // A copied file's creation time can be later than its modification time.
        let mut created = metadata.created().map_or(changed, |time| nanos(Ok(time)).min(changed));
        if let Some((_, kept)) = self.files.kept.iter().find(|(limited, _)| *limited == kind && !is_archive) {
            // Retention may have removed the start of the file, so its contents span at most the retention
            // period.
            created = created.max(Nanos(changed.0.saturating_sub(kept.0)));
        }
        let from = Nanos(self.now.0.saturating_sub(GROWTH_WINDOW.0));
        let total = self.totals.entry((kind, disk)).or_default();
        total.bytes += bytes;
        total.has_archive |= is_archive;
        let first =
            path.file_name().and_then(|name| name.to_str()?.strip_suffix(SEGMENT_SUFFIX)?.parse().ok());
        let journal = match kind {
            FileKind::Log | FileKind::LogArchive => Some(FileKind::Log),
            FileKind::Events | FileKind::EventsArchive => Some(FileKind::Events),
            _ => None,
        };
        match (journal, first) {
            (Some(journal), Some(first)) => {
                let written = if changed >= from { bytes } else { 0 };
                let segments = self.journals.entry(journal).or_default();
                segments.growth.add(Written { bytes: written as f64, since: created });
                if segments.oldest.is_none_or(|(oldest, _)| first < oldest) {
                    segments.oldest = Some((first, (kind, disk)));
                }
                if segments.newest.as_ref().is_none_or(|(newest, ..)| first > *newest) {
                    segments.newest = Some((first, path.clone(), written));
                }
            }
            // A preallocated spare segment, or a file that does not grow.
            (Some(_), None) => {}
            (None, _) => {
                let within = if created >= from || changed <= created {
                    f64::from(u8::from(changed >= from))
                } else {
                    changed.since(from).0 as f64 / changed.since(created).0 as f64
                };
                total.growth.add(Written { bytes: bytes as f64 * within, since: created });
            }
        }
        self.disks.entry(disk).or_insert(path);
    }

    fn finish(mut self) -> io::Result<DiskUsage> {
        for (_, Segments { mut growth, oldest, newest }) in std::mem::take(&mut self.journals) {
            if let Some((_, path, written)) = newest {
                // Subtract the unwritten, preallocated part of the active segment.
                growth.bytes -= written.saturating_sub(filled_len(&path).unwrap_or(written)) as f64;
            }
            if let Some((_, place)) = oldest {
                self.totals.entry(place).or_default().growth = growth;
            }
        }
        let mut disks = Vec::new();
        for (id, path) in &self.disks {
            let beside = path.parent().unwrap_or(path);
            let found = rustix::fs::statvfs(beside)?;
            disks.push(Disk {
                id: *id,
                size: found.f_blocks * found.f_frsize,
                free: found.f_bavail * found.f_frsize,
            });
        }
        let (now, kept) = (self.now, &self.files.kept);
        let files = self.totals.into_iter().map(|((kind, disk), Total { bytes, growth, has_archive })| {
            let per_day = if kind.grows() { growth.per_day(now) } else { 0 };
            let limit = kept.iter().find(|(limited, _)| *limited == kind && !has_archive);
            let most = limit.map(|(_, kept)| (per_day as f64 * kept.0 as f64 / DAY.0 as f64) as u64);
            FileUsage { kind, disk, bytes, per_day, most }
        });
        Ok(DiskUsage { files: files.collect(), disks })
    }
}

fn nanos(time: io::Result<SystemTime>) -> Nanos {
    let since = time.ok().and_then(|time| time.duration_since(UNIX_EPOCH).ok()).unwrap_or_default();
    Nanos(u64::try_from(since.as_nanos()).unwrap_or(u64::MAX))
}

/// Finds the written length of a segment, rounded up to a page. Segments fill from the front, so this is a
/// binary search for the first all-zero page.
fn filled_len(path: &Path) -> io::Result<u64> {
    let file = File::open(path)?;
    let (mut filled, mut end) = (0, file.metadata()?.len() / PAGE_LEN);
    let mut page = [0; PAGE_LEN as usize];
    while filled < end {
        let middle = filled + (end - filled) / 2;
        file.read_exact_at(&mut page, middle * PAGE_LEN)?;
        if page.iter().any(|byte| *byte != 0) { filled = middle + 1 } else { end = middle }
    }
    Ok(filled * PAGE_LEN)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::fs;
    use std::time::Duration;

    const MIB: u64 = 1 << 20;
    const NOW: Nanos = Nanos(2_000_000_000 * Nanos::SECOND.0);

    /// Writes a file whose modification time is `days` before `NOW`.
    fn write(path: &Path, bytes: u64, days: u64) {
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, vec![7; usize::try_from(bytes).unwrap()]).unwrap();
        let changed = UNIX_EPOCH + Duration::from_nanos(NOW.0 - days * DAY.0);
        File::options().write(true).open(path).unwrap().set_modified(changed).unwrap();
    }

    fn segment(number: u64) -> String {
        format!("{number:020}{SEGMENT_SUFFIX}")
    }

    fn of(usage: &DiskUsage, kind: FileKind) -> FileUsage {
        *usage.files.iter().find(|files| files.kind == kind).unwrap_or_else(|| panic!("{kind}: {usage:?}"))
    }

    #[test]
    fn each_kind_of_files_is_counted_where_it_is() {
        let dir = tempfile::tempdir().unwrap();
        let node = dir.path().join("logger-1");
        let reports = dir.path().join("reports elsewhere");
        for (nth, path) in ["snapshots/1", "feed.itch", "history/trades-1", "control/control.redb", "promise"]
            .into_iter()
            .enumerate()
        {
            write(&node.join(path), (nth as u64 + 1) * MIB, 0);
        }
        write(&node.join("log/damaged/1").join(segment(1)), 9 * MIB, 0);
        write(&reports.join("trades/day=2026-12-24/1.parquet"), 10 * MIB, 0);
        let mut files = NodeFiles::in_directory(node.clone());
        files.placed.push((reports, FileKind::Reports));
        let usage = files.measure(NOW).unwrap();
        for (kind, mib) in [
            (FileKind::Snapshots, 1),
            (FileKind::Feed, 2),
            (FileKind::History, 3),
            (FileKind::Control, 4),
            (FileKind::Other, 5),
            (FileKind::Damaged, 9),
            (FileKind::Reports, 10),
        ] {
            let found = of(&usage, kind).bytes;
            assert!((mib * MIB..(mib + 1) * MIB).contains(&found), "{kind}: {found}");
        }
        assert!(usage.disks[0].free <= usage.disks[0].size && usage.disks[0].size > 0, "{usage:?}");
        assert!(NodeFiles::is_node(&node) && !NodeFiles::is_node(dir.path()));
        assert!(NodeFiles::in_directory(dir.path().join("nowhere")).measure(NOW).is_err());
    }

    #[test]
    fn a_journal_grows_by_the_records_of_the_last_week_where_its_oldest_segment_is() {
        let dir = tempfile::tempdir().unwrap();
        let log = dir.path().join("log");
        // One segment a day. Only a part of the last one is written.
        for day in 0..20 {
            write(&log.join(segment(21 - day)), MIB, day);
        }
        let last = File::options().write(true).open(log.join(segment(21))).unwrap();
        last.write_all_at(&vec![0; (MIB / 2) as usize], MIB / 2).unwrap();
        last.set_modified(UNIX_EPOCH + Duration::from_nanos(NOW.0)).unwrap();
        let measure = || NodeFiles::in_directory(dir.path().to_owned()).measure(NOW).unwrap();
        let expected = (MIB * 15 / 2) / 7;
        let usage = measure();
        assert_eq!(of(&usage, FileKind::Log).per_day, expected);
        // Once segments are archived, the log's growth is attributed to the archive.
        fs::create_dir(log.join("archive")).unwrap();
        for number in 2..=15 {
            fs::rename(log.join(segment(number)), log.join("archive").join(segment(number))).unwrap();
        }
        let usage = measure();
        assert_eq!(of(&usage, FileKind::Log).per_day, 0);
        assert_eq!(of(&usage, FileKind::LogArchive).per_day, expected);
        assert!(of(&usage, FileKind::LogArchive).bytes >= 14 * MIB);
    }

    #[test]
    fn files_with_a_limited_age_grow_up_to_a_size_and_their_archive_for_ever() {
        let dir = tempfile::tempdir().unwrap();
        write(&dir.path().join("feed.itch"), 4 * MIB, 0);
        let mut files = NodeFiles::in_directory(dir.path().to_owned());
        files.kept.push((FileKind::Feed, Nanos(4 * DAY.0)));
        let feed = of(&files.measure(NOW).unwrap(), FileKind::Feed);
        assert!((MIB - 1..=MIB).contains(&feed.per_day), "{feed:?}");
        assert!(feed.most.is_some_and(|most| (4 * MIB - 4..=4 * MIB).contains(&most)), "{feed:?}");
        write(&dir.path().join("archive/feed.itch"), 4 * MIB, 0);
        let feed = of(&files.measure(NOW).unwrap(), FileKind::Feed);
        assert!(feed.most.is_none() && feed.bytes >= 8 * MIB, "{feed:?}");
    }

    #[test]
    fn snapshots_are_replaced_and_do_not_grow() {
        let dir = tempfile::tempdir().unwrap();
        write(&dir.path().join("snapshots/1"), MIB, 0);
        write(&dir.path().join("feed.itch"), MIB, 0);
        let usage = NodeFiles::in_directory(dir.path().to_owned()).measure(NOW).unwrap();
        assert_eq!(of(&usage, FileKind::Snapshots).per_day, 0);
        assert!(of(&usage, FileKind::Feed).per_day > 0);
    }
}
