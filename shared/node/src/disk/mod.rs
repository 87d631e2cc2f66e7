//! Measures a node's disk usage and growth rate, and predicts when each disk will be full.
//!
//! ```text
//!   usage   the result, and the time until a disk is full: numbers only
//!   scan    reads sizes and times of the files
//! ```
//!
//! Growth is derived from file timestamps. It is therefore available immediately after startup, and also for
//! the directory of a node that is not running.

mod scan;
mod usage;

use scan::DAY;
pub use scan::NodeFiles;
pub use usage::{Disk, DiskUsage, FileKind, FileUsage, Growth, days_until_full};

use crate::configuration::{Destination, Retain};
use crate::health::{self, Health};
use crate::memory::free_memory;
use crate::metrics::{ByLabel, Gauge, Metrics};
use crate::process::lower_priority;
use crate::{Clock, Configuration, NodeEntry, Shutdown};
use cluster::Role;
use rustix::time::{ClockId, clock_gettime};
use std::path::{Path, PathBuf};
use std::time::Duration;
use wire::Nanos;

/// The shortest time between two scans.
const SCAN_INTERVAL: Nanos = Nanos(10 * Nanos::SECOND.0);
/// The pause after a scan is at least this multiple of the scan's CPU time, which caps scanning at 1/500 of a
/// core.
const SCAN_SHARE: u64 = 500;
/// The `nice` value of the scanning thread.
const NICE: i32 = 15;

impl NodeFiles {
    /// The files of a configured node.
    #[must_use]
    pub fn of(configuration: &Configuration, node: &NodeEntry) -> Self {
        let mut files = Self::in_directory(configuration.data_of(node));
        let archive = &configuration.archive;
        if node.role == Role::Reporter
            && let Destination::Directory(reports) = configuration.reports_of(node)
        {
            files.placed.push((reports, FileKind::Reports));
            if let (Some(_), Some(root)) = (archive.reports, &archive.directory) {
                files.placed.push((archived_reports(root, node), FileKind::Reports));
            }
        }
        files.kept = [
            (FileKind::Feed, archive.feed),
            (FileKind::Candles, archive.feed),
            (FileKind::History, archive.history),
            (FileKind::Reports, archive.reports),
        ]
        .into_iter()
        .filter_map(|(kind, kept)| Some((kind, kept?)))
        .collect();
        files
    }

    /// Points the scan at another directory with the same layout, such as a copy of the node's.
    #[must_use]
    pub fn at(self, directory: PathBuf) -> Self {
        Self { directory, ..self }
    }
}

/// The directory for a node's archived reports under the archive `root`.
#[must_use]
pub fn archived_reports(root: &Path, node: &NodeEntry) -> PathBuf {
    root.join(&node.name).join("reports")
}

/// Describes the retention policy for a kind of file, for display to operators.
#[must_use]
pub fn retention(configuration: &Configuration, kind: FileKind) -> String {
    let archive = &configuration.archive;
    let kept = match kind {
        FileKind::Log | FileKind::Events if configuration.log.retain == Retain::SinceSnapshot => {
            return "since a snapshot, then archived".to_owned();
        }
        FileKind::Snapshots => return format!("newest {}", configuration.snapshot.keep),
        FileKind::Checkpoints => return "the last ones".to_owned(),
        FileKind::Feed | FileKind::Candles => archive.feed,
        FileKind::History => archive.history,
        FileKind::Reports => archive.reports,
        _ => None,
    };
    let Some(kept) = kept else { return "all".to_owned() };
    let days = kept.0 / DAY.0;
    let then = if archive.directory.is_some() { "archived" } else { "removed" };
    format!("{days} days, then {then}")
}

/// Metrics of the files, by their kind.
struct FileMetrics {
    bytes: ByLabel<Gauge>,
    per_day: ByLabel<Gauge>,
}

impl FileMetrics {
    fn register(metrics: &Metrics) -> Self {
        let registered = Self { bytes: ByLabel::default(), per_day: ByLabel::default() };
        let help = "What the node's files take on the disk, by their kind, as in `lockstep disk`";
        metrics.add("lockstep_disk_used_bytes", help, registered.bytes.clone());
        let help = "How fast they grow";
        metrics.add("lockstep_disk_growth_bytes_per_day", help, registered.per_day.clone());
        registered
    }

    fn set(&self, usage: &DiskUsage) {
        let signed = |number: u64| i64::try_from(number).unwrap_or(i64::MAX);
        for kind in FileKind::ALL {
            let files = || usage.files.iter().filter(|files| files.kind == kind);
            let label = [("files", kind.name())];
            // Also update a kind that no longer has files, so that its gauges drop to zero.
            if files().next().is_some() || self.bytes.get(&label).is_some() {
                let (bytes, per_day) = files()
                    .fold((0, 0), |(bytes, per_day), files| (bytes + files.bytes, per_day + files.per_day));
                self.bytes.get_or_create_owned(&label).set(signed(bytes));
                self.per_day.get_or_create_owned(&label).set(signed(per_day));
            }
        }
    }
}

/// Starts a background thread that periodically scans the current node's files until shutdown. The results
/// appear in the node's status and metrics.
pub(crate) fn watch(
    configuration: &Configuration,
    node: &NodeEntry,
    metrics: &Metrics,
    clock: Clock,
    shutdown: &Shutdown,
) -> std::io::Result<()> {
    let (files, shutdown) = (NodeFiles::of(configuration, node), shutdown.clone());
    let (health, metrics) = (health::current(), FileMetrics::register(metrics));
    let work = health::inherit(move || {
        lower_priority(NICE);
        while !shutdown.requested() {
            health.set_free_memory(free_memory().unwrap_or(0));
            let pause = scan_once(&files, health, &metrics, clock);
            std::thread::park_timeout(Duration::from_nanos(pause.0));
        }
    });
    std::thread::Builder::new().name("disk usage".to_owned()).spawn(work).map(drop)
}

/// Runs one scan and returns how long to pause before the next.
fn scan_once(files: &NodeFiles, health: &Health, metrics: &FileMetrics, clock: Clock) -> Nanos {
    // Measure CPU time, not wall time. On a busy host this low-priority thread waits long for a core, and
    // scaling that wait would suspend scans for minutes.
    let processor_time = || Duration::try_from(clock_gettime(ClockId::ThreadCPUTime)).unwrap_or_default();
    let began = processor_time();
    match files.measure(clock.now()) {
        Ok(usage) => {
            metrics.set(&usage);
            health.set_disk_usage(usage);
        }
        Err(error) => tracing::debug!(%error, "the sizes of the node's files are not known"),
    }
    let took = u64::try_from(processor_time().saturating_sub(began).as_nanos()).unwrap_or(u64::MAX);
    SCAN_INTERVAL.max(Nanos(took.saturating_mul(SCAN_SHARE)))
}
