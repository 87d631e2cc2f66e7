//! What a process of a cluster takes: memory, descriptors, threads, and the files of its nodes.

use anyhow::Context;
use cluster::Role;
use launcher::LocalCluster;
use node::disk::NodeFiles;
use node::{Clock, Configuration};
use rustix::process::Pid;
use std::collections::BTreeMap;
use std::path::Path;

/// What a process and its nodes take.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct ProcessUsage {
    /// The name of the `[[process]]`, or of its only node.
    pub(super) name: String,
    /// Whether it runs a gateway, whose index takes memory for each client order id.
    pub(super) has_gateway: bool,
    /// The number of its loggers: each has two journals, whose segments are allocated in full.
    pub(super) loggers: u64,
    /// Bytes that only this process can free. Pages of files are the kernel's, which takes them back when it needs them.
    pub(super) memory: u64,
    /// All resident bytes.
    pub(super) resident: u64,
    /// Open files and connections.
    pub(super) descriptors: u64,
    /// Threads.
    pub(super) threads: u64,
    /// Bytes of its nodes' files, without what was archived.
    pub(super) files: u64,
    /// Bytes of log and events that were archived since the start. They are removed once they are counted.
    pub(super) archived: u64,
    /// Bytes that are added to the files a day, as `lockstep disk` shows them.
    pub(super) per_day: u64,
}

/// Reads what the processes take, and removes archived segments, which an operator would move to another disk.
pub(super) struct UsageReader {
    configuration: Configuration,
    clock: Clock,
    /// Archived bytes that were removed, by the node.
    removed: BTreeMap<String, u64>,
}

impl UsageReader {
    pub(super) fn new(configuration: &Configuration) -> Self {
        Self { configuration: configuration.clone(), clock: Clock::start(), removed: BTreeMap::new() }
    }

    pub(super) fn read(&mut self, cluster: &LocalCluster) -> anyhow::Result<Vec<ProcessUsage>> {
        let processes = cluster.processes();
        processes.into_iter().map(|(name, pid)| self.process(name, pid)).collect()
    }

    fn process(&mut self, name: &str, pid: Pid) -> anyhow::Result<ProcessUsage> {
        let directory = format!("/proc/{}", pid.as_raw_nonzero());
        let status = std::fs::read_to_string(format!("{directory}/status"))
            .with_context(|| format!("cannot read the status of {name}"))?;
        let descriptors = std::fs::read_dir(format!("{directory}/fd"))
            .with_context(|| format!("cannot list the descriptors of {name}"))?
            .count() as u64;
        let number = |field: &str| {
            number_of(&status, field).with_context(|| format!("{directory}/status has no {field}"))
        };
        let mut usage = ProcessUsage {
            name: name.to_owned(),
            memory: (number("RssAnon")? + number("RssShmem")?) << 10,
            resident: number("VmRSS")? << 10,
            threads: number("Threads")?,
            descriptors,
            ..ProcessUsage::default()
        };
        let configuration = self.configuration.clone();
        for node in configuration.nodes.iter().filter(|node| configuration.process_name(node) == name) {
            usage.has_gateway |= node.role == Role::Gateway;
            let data = configuration.data_of(node);
            // Before anything is removed: the growth follows from all files.
            let found = NodeFiles::of(&configuration, node).measure(self.clock.now())?;
            usage.per_day += found.files.iter().map(|files| files.per_day).sum::<u64>();
            if node.role == Role::Logger {
                usage.loggers += 1;
                let removed = self.removed.entry(node.name.clone()).or_default();
                for journal in
                    std::iter::once("log").chain(configuration.keeps_events(node).then_some("events"))
                {
                    *removed += remove_segments(&data.join(journal).join("archive"))?;
                }
                usage.archived += *removed;
            }
            let left = NodeFiles::of(&configuration, node).measure(self.clock.now())?;
            usage.files += left.files.iter().map(|files| files.bytes).sum::<u64>();
        }
        Ok(usage)
    }
}

/// A number of `/proc/PID/status`.
fn number_of(status: &str, field: &str) -> Option<u64> {
    let rest = status.lines().find_map(|line| line.strip_prefix(field)?.strip_prefix(':'))?;
    rest.split_whitespace().next()?.parse().ok()
}

/// Removes the segments of an archive, and returns their size.
fn remove_segments(archive: &Path) -> anyhow::Result<u64> {
    let Ok(entries) = std::fs::read_dir(archive) else { return Ok(0) };
    let mut bytes = 0;
    for entry in entries {
        let entry = entry?;
        if entry.path().extension().is_some_and(|extension| extension == "seg") {
            bytes += entry.metadata()?.len();
            std::fs::remove_file(entry.path())?;
        }
    }
    Ok(bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_are_read_from_the_status_of_a_process() {
        let status = "Name:\tlockstep\nRssAnon:\t   1234 kB\nThreads:\t7\n";
        assert_eq!(
            ["RssAnon", "Threads", "Rss"].map(|field| number_of(status, field)),
            [Some(1234), Some(7), None]
        );
        let own = std::fs::read_to_string("/proc/self/status").unwrap();
        assert!(
            ["RssAnon", "RssShmem", "VmRSS", "Threads"].iter().all(|field| number_of(&own, field).is_some())
        );
    }

    #[test]
    fn only_segments_are_removed_from_an_archive() {
        let directory = tempfile::tempdir().unwrap();
        std::fs::write(directory.path().join("1.seg"), [0; 100]).unwrap();
        std::fs::write(directory.path().join("notes"), "kept").unwrap();
        assert_eq!(remove_segments(directory.path()).unwrap(), 100);
        assert_eq!(std::fs::read_dir(directory.path()).unwrap().count(), 1);
        assert_eq!(remove_segments(&directory.path().join("missing")).unwrap(), 0);
    }
}
