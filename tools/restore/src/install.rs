//! Replaces the data of this host's nodes by a restored history.

use crate::rebuild::rebuild;
use crate::source::Source;
use anyhow::{Context, ensure};
use backup::{EVENTS, LOG, Lineage, SNAPSHOTS};
use cluster::Role;
use node::ownership::give_to_owner_of;
use node::{Clock, Configuration, NodeEntry};
use std::fs::File;
use std::io::{ErrorKind, Write};
use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};
use watch::monitor::ClusterMonitor;
use wire::{Nanos, Position};

/// How long to listen for status messages before concluding that the cluster is stopped. Every running node
/// sends one within this time.
const LISTENING_TIME: Nanos = Nanos(1_500 * Nanos::MILLI.0);
/// The name of the directory in which the restored files are built. `SET_ASIDE` is the name prefix of the
/// directory to which a node's old files are moved. Both are inside the node's data directory, so that
/// renames stay on one file system.
const STAGING: &str = "restoring";
const SET_ASIDE: &str = "before-restore-";

/// The cluster and the loggers to restore into.
#[derive(Clone, Copy, Debug)]
pub struct Target<'a> {
    /// The cluster.
    pub configuration: &'a Configuration,
    /// The loggers that get the log on this host.
    pub loggers: &'a [&'a NodeEntry],
    /// This host's address on the cluster's network, if the configuration names none.
    pub interface: Option<Ipv4Addr>,
}

impl Target<'_> {
    /// Checks that the cluster is stopped, by listening briefly for node status messages.
    ///
    /// # Errors
    /// A node of the cluster is running.
    pub fn check_stopped(&self) -> anyhow::Result<()> {
        let mut monitor = ClusterMonitor::open(self.configuration.clone(), self.interface)?;
        let until = monitor.now().saturating_add(LISTENING_TIME);
        while monitor.now() < until {
            monitor.poll(&mut |_, _| {})?;
        }
        let is_heard = |node: &&NodeEntry| monitor.board.status(node.id).is_some();
        let running: Vec<_> =
            self.configuration.nodes.iter().filter(is_heard).map(|node| &*node.name).collect();
        ensure!(
            running.is_empty(),
            "these nodes run: {}. Stop all nodes of the cluster first; nothing was changed",
            running.join(", ")
        );
        Ok(())
    }
}

/// Installs the restored history in the target's loggers, and moves aside the existing data of all nodes on
/// this host. Returns the position of the restore's marker frame.
///
/// # Errors
/// The source is unusable, a node is running, or the data cannot be written.
pub fn install(
    source: &Source<'_>,
    target: Target<'_>,
    replayer: &engine_state::Replayer,
    out: &mut dyn Write,
) -> anyhow::Result<Position> {
    let Target { configuration, loggers, .. } = target;
    let (first, others) = loggers.split_first().context("no logger is to get the log")?;
    // Build the new files before moving the old data aside, because the source may be part of that data.
    let built = empty_directory(&configuration.data_of(first).join(STAGING))?;
    let marked = rebuild(source, configuration, replayer, Clock::start().now(), &built)?;
    for other in others {
        let copy = empty_directory(&configuration.data_of(other).join(STAGING))?;
        copy_files(&built, &copy).with_context(|| format!("cannot write {}", copy.display()))?;
    }
    target.check_stopped()?;
    let aside = format!("{SET_ASIDE}{}", marked.epoch);
    let without_log =
        configuration.nodes.iter().filter(|node| loggers.iter().all(|logger| logger.id != node.id));
    for node in without_log.chain(loggers.iter().copied()) {
        let data = configuration.data_of(node);
        if set_aside(&data, &aside)
            .with_context(|| format!("cannot set aside the files in {}", data.display()))?
        {
            writeln!(out, "{}: its files are kept in {}", node.name, data.join(&aside).display())?;
        }
    }
    for logger in loggers {
        let data = configuration.data_of(logger);
        move_into_place(&data)
            .with_context(|| format!("cannot move the restored files into {}", data.display()))?;
    }
    let is_here = |node: &&NodeEntry| loggers.iter().any(|logger| configuration.share_host(logger, node));
    for supervisor in configuration.nodes_of(Role::Supervisor).filter(is_here) {
        let directory = configuration.data_of(supervisor).join(Lineage::CONTROL_FOLDER);
        let lineage = Lineage { restored: source.log.last, founder: supervisor.id, epoch: marked.epoch };
        lineage.write(&directory).with_context(|| format!("cannot write into {}", directory.display()))?;
    }
    for node in &configuration.nodes {
        let data = configuration.data_of(node);
        // A node's directory belongs to root if this restore has just created it.
        give_to_owner_of(&data, &data)?;
        give_to_owner_of(&configuration.data, &data)?;
    }
    Ok(marked)
}

fn empty_directory(path: &Path) -> anyhow::Result<PathBuf> {
    let create = || match std::fs::remove_dir_all(path) {
        Err(error) if error.kind() != ErrorKind::NotFound => Err(error),
        _ => std::fs::create_dir_all(path),
    };
    create().with_context(|| format!("cannot create {}", path.display()))?;
    Ok(path.into())
}

fn copy_files(from: &Path, to: &Path) -> std::io::Result<()> {
    for entry in std::fs::read_dir(from)? {
        let entry = entry?;
        let copy = to.join(entry.file_name());
        if entry.file_type()?.is_dir() {
            std::fs::create_dir(&copy)?;
            copy_files(&entry.path(), &copy)?;
        } else {
            journal::copy_allocated(&entry.path(), &copy)?;
        }
    }
    File::open(to)?.sync_all()
}

/// Moves a node's files into the subdirectory `name` of its data directory. Returns false if there was
/// nothing to move.
fn set_aside(data: &Path, name: &str) -> std::io::Result<bool> {
    if !data.is_dir() {
        return Ok(false);
    }
    let mut entries = std::fs::read_dir(data)?.collect::<Result<Vec<_>, _>>()?;
    entries.retain(|entry| {
        let name = entry.file_name();
        name != STAGING && name != "lost+found" && !name.to_string_lossy().starts_with(SET_ASIDE)
    });
    for entry in &entries {
        std::fs::create_dir_all(data.join(name))?;
        std::fs::rename(entry.path(), data.join(name).join(entry.file_name()))?;
    }
    File::open(data)?.sync_all()?;
    Ok(!entries.is_empty())
}

/// Moves the staged folders into a logger's data directory. The log goes last, so that an interruption leaves
/// a logger that counts as empty.
fn move_into_place(data: &Path) -> std::io::Result<()> {
    for folder in [SNAPSHOTS, EVENTS, LOG] {
        std::fs::rename(data.join(STAGING).join(folder), data.join(folder))?;
    }
    std::fs::remove_dir(data.join(STAGING))?;
    File::open(data)?.sync_all()
}
