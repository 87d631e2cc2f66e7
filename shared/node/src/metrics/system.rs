//! Metrics read from the kernel: this process's CPU time, memory and open files, and disk space.

use crate::process::raise_file_limit;
use prometheus_client::collector::Collector;
use prometheus_client::encoding::{DescriptorEncoder, EncodeMetric};
use prometheus_client::metrics::counter::ConstCounter;
use prometheus_client::metrics::gauge::ConstGauge;
use rustix::param::{clock_ticks_per_second, page_size};
use std::fmt;
use std::path::{Path, PathBuf};
use wire::Nanos;

/// The metrics of this process, under the names that Prometheus exporters use for them. They are read from
/// `/proc/self` at each scrape; one that cannot be read is left out.
#[derive(Debug)]
pub(super) struct ProcessCollector {
    pub(super) started: Nanos,
}

/// Processor time of all threads.
fn cpu_seconds() -> Option<f64> {
    let stat = std::fs::read_to_string("/proc/self/stat").ok()?;
    // Field 2 is the command name in parentheses, and may itself contain spaces and parentheses. So split at
    // the last `)`, after which field 3 begins.
    let (_, behind) = stat.rsplit_once(')')?;
    let mut fields = behind.split_whitespace().skip(11);
    let (user, system): (u64, u64) = (fields.next()?.parse().ok()?, fields.next()?.parse().ok()?);
    Some((user + system) as f64 / clock_ticks_per_second() as f64)
}

fn resident_bytes() -> Option<u64> {
    let statm = std::fs::read_to_string("/proc/self/statm").ok()?;
    let pages: u64 = statm.split_whitespace().nth(1)?.parse().ok()?;
    Some(pages * page_size() as u64)
}

fn open_files() -> Option<u64> {
    // Exclude the descriptor that is used to list the directory.
    Some((std::fs::read_dir("/proc/self/fd").ok()?.count() as u64).saturating_sub(1))
}

/// A gauge whose value is computed by a callback at each scrape.
pub(super) struct ComputedGauge {
    pub(super) name: &'static str,
    pub(super) help: &'static str,
    pub(super) value: Box<dyn Fn() -> Option<f64> + Send + Sync>,
}

impl fmt::Debug for ComputedGauge {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name)
    }
}

impl Collector for ComputedGauge {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> fmt::Result {
        encode_gauges(&mut encoder, [(self.name, self.help, (self.value)())])
    }
}

fn encode_gauges<'a>(
    encoder: &mut DescriptorEncoder<'_>,
    gauges: impl IntoIterator<Item = (&'a str, &'a str, Option<f64>)>,
) -> fmt::Result {
    for (name, help, value) in gauges {
        let Some(value) = value else { continue };
        let metric = ConstGauge::new(value);
        metric.encode(encoder.encode_descriptor(name, help, None, metric.metric_type())?)?;
    }
    Ok(())
}

impl Collector for ProcessCollector {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> fmt::Result {
        if let Some(seconds) = cpu_seconds() {
            let metric = ConstCounter::new(seconds);
            metric.encode(encoder.encode_descriptor(
                "process_cpu_seconds",
                "Processor time of all threads, in seconds.",
                None,
                metric.metric_type(),
            )?)?;
        }
        let dropped = ConstCounter::new(crate::log_queue::dropped_lines());
        let help =
            "Log lines of the process that were dropped, because standard error did not accept them in time.";
        dropped.encode(encoder.encode_descriptor(
            "lockstep_log_lines_dropped",
            help,
            None,
            dropped.metric_type(),
        )?)?;
        let started = self.started.0 as f64 / 1e9;
        encode_gauges(
            &mut encoder,
            [
                (
                    "process_start_time_seconds",
                    "When the process was started, in seconds since 1970.",
                    Some(started),
                ),
                (
                    "process_resident_memory_bytes",
                    "Memory that the process holds.",
                    resident_bytes().map(|bytes| bytes as f64),
                ),
                (
                    "process_open_fds",
                    "Files and connections that are open.",
                    open_files().map(|files| files as f64),
                ),
                (
                    "process_max_fds",
                    "The most files and connections that may be open.",
                    Some(raise_file_limit(0) as f64),
                ),
            ],
        )
    }
}

/// Reports the size and free space of a directory's file system at each scrape. Reports nothing if the
/// directory does not exist.
#[derive(Debug)]
pub(super) struct DiskCollector(pub(super) PathBuf);

/// A file system's size and free space, in bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct DiskSpace {
    size: u64,
    /// The space available to this process, excluding blocks reserved for root.
    free: u64,
}

fn disk_space(directory: &Path) -> Option<DiskSpace> {
    let found = rustix::fs::statvfs(directory).ok()?;
    Some(DiskSpace { size: found.f_blocks * found.f_frsize, free: found.f_bavail * found.f_frsize })
}

impl Collector for DiskCollector {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> fmt::Result {
        let space = disk_space(&self.0);
        let size = space.map(|space| space.size as f64);
        let free = space.map(|space| space.free as f64);
        encode_gauges(
            &mut encoder,
            [
                (
                    "lockstep_disk_size_bytes",
                    "The size of the file system with the node's data directory.",
                    size,
                ),
                ("lockstep_disk_free_bytes", "What the node may still use of it.", free),
            ],
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_kernel_reports_time_memory_and_files_of_this_process() {
        assert!(cpu_seconds().is_some_and(|seconds| seconds < 1e6));
        assert!(resident_bytes().is_some_and(|bytes| bytes > 100_000));
        assert!(open_files().is_some_and(|files| files >= 3));
    }

    #[test]
    fn a_directory_that_does_not_exist_has_no_disk_space() {
        let here = disk_space(Path::new(".")).unwrap();
        assert!(here.free <= here.size && here.size > 1 << 20, "{here:?}");
        assert_eq!(disk_space(Path::new("/nowhere/at/all")), None);
    }
}
