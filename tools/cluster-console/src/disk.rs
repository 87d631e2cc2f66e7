//! `lockstep disk` shows each node's disk usage and growth rate, and when each disk will be full. It uses
//! either the status reports of a running cluster or a scan of a local directory.

use anyhow::{Context, ensure};
use launcher::stdout;
use node::disk::{Disk, DiskUsage, FileUsage, Growth, NodeFiles, days_until_full, retention};
use node::{Clock, Configuration, Dialect, NodeEntry, Shutdown};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::io::Write;
use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};
use watch::columns::align;
use watch::monitor::ClusterMonitor;
use wire::Nanos;

/// How long to wait for the status of each node.
const STATUS_TIMEOUT: Nanos = Nanos(2 * Nanos::SECOND.0);
/// Forecasts beyond this many days are shown as "> 10 years".
const MAX_SHOWN_DAYS: f64 = 3_650.0;

/// The options of the command.
#[derive(Clone, Debug, clap::Args)]
pub struct DiskArgs {
    /// One node's data directory, or the parent of all of them, such as data. By default the running cluster
    /// is queried.
    #[arg(value_name = "DIRECTORY")]
    directory: Option<PathBuf>,
    /// The cluster's configuration; by default cluster.toml. With a directory it is needed only to know how
    /// long files are kept.
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
    /// This host's address on the cluster's network, if the configuration names none.
    #[arg(long, value_name = "ADDRESS", conflicts_with = "directory")]
    interface: Option<Ipv4Addr>,
    /// Print one JSON document.
    #[arg(long)]
    json: bool,
}

/// A node's disk usage, or the reason why it is unknown.
struct NodeUsage {
    name: String,
    /// The host that the node runs on.
    host: String,
    usage: Result<DiskUsage, String>,
}

/// A disk and the nodes that store files on it.
struct SharedDisk<'a> {
    host: &'a str,
    nodes: Vec<&'a str>,
    disk: Disk,
    files: Vec<Growth>,
}

/// Runs the command.
///
/// # Errors
/// The configuration or the directory cannot be read, or no node has sent its status.
pub fn disk(dialect: Dialect, arguments: &DiskArgs) -> anyhow::Result<()> {
    let (nodes, configuration) = match &arguments.directory {
        Some(directory) => {
            let configuration =
                arguments.config.as_deref().map(|path| Configuration::load_for(dialect, path)).transpose()?;
            (in_directory(directory, configuration.as_ref())?, configuration)
        }
        None => {
            let path = arguments.config.clone().unwrap_or_else(|| PathBuf::from("cluster.toml"));
            let configuration = Configuration::load_for(dialect, &path)?;
            (of_cluster(&configuration, arguments.interface)?, Some(configuration))
        }
    };
    let kept = |files: &FileUsage| configuration.as_ref().map(|found| retention(found, files.kind));
    if arguments.json {
        writeln!(stdout(), "{:#}", document(&nodes, &kept))?;
    } else {
        write!(stdout(), "{}", table(&nodes, &kept))?;
    }
    Ok(())
}

/// Collects disk usage from the status reports of a running cluster.
fn of_cluster(configuration: &Configuration, interface: Option<Ipv4Addr>) -> anyhow::Result<Vec<NodeUsage>> {
    let shutdown = Shutdown::on_signals().context("cannot listen for signals")?;
    let mut monitor = ClusterMonitor::open(configuration.clone(), interface)?;
    let until = monitor.now().saturating_add(STATUS_TIMEOUT);
    let usage_of = |monitor: &ClusterMonitor, node: &NodeEntry| {
        monitor.board.supplement(node.id).and_then(|supplement| supplement.disk_usage.clone())
    };
    let nodes = &configuration.nodes;
    while nodes.iter().any(|node| usage_of(&monitor, node).is_none())
        && monitor.now() < until
        && !shutdown.requested()
    {
        monitor.poll(&mut |_, _| {})?;
    }
    let is_silent = |node: &NodeEntry| monitor.board.status(node.id).is_none();
    ensure!(
        !nodes.iter().all(is_silent),
        "no node has sent its status: does the cluster run (`lockstep status`)? `lockstep disk {}` reads this host's files without it",
        configuration.data.display()
    );
    let usage = |node: &NodeEntry| {
        usage_of(&monitor, node).ok_or_else(|| {
            let reason = if is_silent(node) { "no report yet" } else { "it does not report its files" };
            reason.to_owned()
        })
    };
    let known = |node: &NodeEntry| NodeUsage {
        name: node.name.clone(),
        host: node.address.ip().to_string(),
        usage: usage(node),
    };
    Ok(nodes.iter().map(known).collect())
}

/// Scans `directory`, which is either one node's directory or the parent of several.
fn in_directory(directory: &Path, configuration: Option<&Configuration>) -> anyhow::Result<Vec<NodeUsage>> {
    let list = || -> std::io::Result<Vec<PathBuf>> {
        std::fs::read_dir(directory)?.map(|entry| entry.map(|entry| entry.path())).collect()
    };
    let mut inside = list().with_context(|| format!("cannot read {}", directory.display()))?;
    inside.retain(|path| NodeFiles::is_node(path));
    inside.sort_unstable();
    let directories = if NodeFiles::is_node(directory) { vec![directory.to_owned()] } else { inside };
    ensure!(
        !directories.is_empty(),
        "{} has no files of a node: give the directory of a node, such as data/logger-1, or the one above it",
        directory.display()
    );
    let now = Clock::start().now();
    let of_node = |directory: PathBuf| {
        let absolute = directory.canonicalize().unwrap_or_else(|_| directory.clone());
        let name = absolute.file_name().unwrap_or(absolute.as_os_str()).to_string_lossy().into_owned();
        let configured = configuration.and_then(|found| Some((found, found.node(&name).ok()?)));
        let files = match configured {
            Some((configuration, node)) => NodeFiles::of(configuration, node).at(directory),
            None => NodeFiles::in_directory(directory),
        };
        Ok(NodeUsage { usage: Ok(files.measure(now)?), name, host: "this host".to_owned() })
    };
    directories.into_iter().map(of_node).collect()
}

/// Groups the nodes' usage by disk, since nodes on the same host may share one.
fn disks(nodes: &[NodeUsage]) -> Vec<SharedDisk<'_>> {
    let mut all: BTreeMap<(&str, u64), SharedDisk<'_>> = BTreeMap::new();
    for NodeUsage { name, host, usage } in nodes {
        for disk in usage.iter().flat_map(|usage| &usage.disks) {
            let new = || SharedDisk { host, nodes: Vec::new(), disk: *disk, files: Vec::new() };
            let shared = all.entry((host, disk.id)).or_insert_with(new);
            shared.nodes.push(name);
            let files = usage.iter().flat_map(|usage| &usage.files).filter(|files| files.disk == disk.id);
            shared.files.extend(files.map(|files| Growth::from(*files)));
        }
    }
    all.into_values().collect()
}

impl SharedDisk<'_> {
    fn per_day(&self) -> u64 {
        self.files.iter().map(|files| files.per_day).fold(0, u64::saturating_add)
    }

    fn days_until_full(&self) -> Option<f64> {
        days_until_full(self.disk.free, &self.files)
    }
}

type Kept<'a> = &'a dyn Fn(&FileUsage) -> Option<String>;

fn table(nodes: &[NodeUsage], kept: Kept<'_>) -> String {
    let mut of_nodes = vec!["NODE\tFILES\tSIZE\tGROWTH A DAY\tKEPT".to_owned()];
    for NodeUsage { name, usage, .. } in nodes {
        match usage {
            Ok(usage) if usage.files.is_empty() => of_nodes.push(format!("{name}\t\t\t\tno files")),
            Ok(usage) => of_nodes.extend(usage.files.iter().map(|files| {
                let (bytes, per_day, kept) =
                    (size(files.bytes), size(files.per_day), kept(files).unwrap_or_default());
                format!("{name}\t{}\t{bytes}\t{per_day}\t{kept}", files.kind)
            })),
            Err(reason) => of_nodes.push(format!("{name}\t\t\t\t{reason}")),
        }
    }
    let mut of_disks = vec!["DISK OF\tSIZE\tFREE\tGROWTH A DAY\tFULL IN\tNODES".to_owned()];
    for shared in disks(nodes) {
        let [total, free, per_day] = [shared.disk.size, shared.disk.free, shared.per_day()].map(size);
        let (full_in, names) = (time(shared.days_until_full()), shared.nodes.join(", "));
        of_disks.push(format!("{}\t{total}\t{free}\t{per_day}\t{full_in}\t{names}", shared.host));
    }
    format!("{}\n{}", align(of_nodes), align(of_disks))
}

/// Builds the `--json` output. The field names are part of the released interface.
fn document(nodes: &[NodeUsage], kept: Kept<'_>) -> Value {
    let of_files = |files: &FileUsage| {
        json!({
            "files": files.kind,
            "bytes": files.bytes,
            "growth_bytes_per_day": files.per_day,
            "most_bytes": files.most,
            "kept": kept(files),
            "disk": files.disk,
        })
    };
    let of_node = |node: &NodeUsage| match &node.usage {
        Ok(usage) => {
            json!({ "name": node.name, "files": usage.files.iter().map(of_files).collect::<Vec<_>>() })
        }
        Err(reason) => json!({ "name": node.name, "files": null, "unknown": reason }),
    };
    let of_disk = |shared: SharedDisk<'_>| {
        json!({
            "host": shared.host,
            "disk": shared.disk.id,
            "nodes": shared.nodes,
            "size_bytes": shared.disk.size,
            "free_bytes": shared.disk.free,
            "growth_bytes_per_day": shared.per_day(),
            "full_in_days": shared.days_until_full(),
        })
    };
    json!({
        "nodes": nodes.iter().map(of_node).collect::<Vec<_>>(),
        "disks": disks(nodes).into_iter().map(of_disk).collect::<Vec<_>>(),
    })
}

/// Formats a size in the largest binary unit that gives a value of at least 1.
pub fn size(bytes: u64) -> String {
    let units = [("TiB", 1_u64 << 40), ("GiB", 1 << 30), ("MiB", 1 << 20), ("KiB", 1 << 10)];
    match units.into_iter().find(|(_, unit)| bytes >= *unit) {
        Some((name, unit)) => format!("{:.1} {name}", bytes as f64 / unit as f64),
        None => format!("{bytes} B"),
    }
}

fn time(days: Option<f64>) -> String {
    match days {
        None => "never".to_owned(),
        Some(days) if days > MAX_SHOWN_DAYS => "> 10 years".to_owned(),
        Some(days) if days >= 2.0 => format!("{days:.0} days"),
        Some(days) => format!("{:.0} h", days * 24.0),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use node::disk::FileKind;

    fn node(name: &str, host: &str, disk: u64, per_day: u64) -> NodeUsage {
        let files = |kind, per_day| FileUsage { kind, disk, bytes: 3 << 30, per_day, most: None };
        let usage = DiskUsage {
            disks: vec![Disk { id: disk, size: 100 << 30, free: 50 << 30 }],
            files: vec![files(FileKind::Log, per_day), files(FileKind::Snapshots, 0)],
        };
        NodeUsage { name: name.to_owned(), host: host.to_owned(), usage: Ok(usage) }
    }

    #[test]
    fn nodes_that_share_a_disk_fill_it_together() {
        let nodes = [
            node("logger-1", "10.0.0.1", 1, 4 << 30),
            node("engine-1", "10.0.0.1", 1, 1 << 30),
            node("logger-2", "10.0.0.2", 1, 5 << 30),
            NodeUsage { usage: Err("no report yet".to_owned()), ..node("web-1", "10.0.0.2", 1, 0) },
        ];
        let kept = |_: &FileUsage| Some("all".to_owned());
        let document = document(&nodes, &kept);
        let disks = document["disks"].as_array().unwrap();
        assert_eq!(disks.len(), 2, "{document:#}");
        assert_eq!(disks[0]["nodes"], json!(["logger-1", "engine-1"]));
        for disk in disks {
            assert_eq!(
                (&disk["full_in_days"], &disk["growth_bytes_per_day"]),
                (&json!(10.0), &json!(5_u64 << 30))
            );
        }
        assert_eq!(document["nodes"][3]["unknown"], "no report yet");
        let table = table(&nodes, &kept);
        assert!(table.contains("10 days  logger-1, engine-1\n"), "{table}");
        let has_row = |row: &str| table.lines().any(|line| line.split_whitespace().eq(row.split(' ')));
        assert!(has_row("logger-1 log 3.0 GiB 4.0 GiB all") && has_row("web-1 no report yet"), "{table}");
    }

    #[test]
    fn sizes_and_times_have_a_unit_that_suits_them() {
        assert_eq!([0, 1_023, 1_536, 5 << 40].map(size), ["0 B", "1023 B", "1.5 KiB", "5.0 TiB"]);
        let days = [None, Some(0.5), Some(1.9), Some(2.4), Some(1e9)];
        assert_eq!(days.map(time), ["never", "12 h", "46 h", "2 days", "> 10 years"]);
    }
}
