//! `lockstep restore`: replaces the data of this host's nodes by a history from a backup or an archive.

use super::place::{self, is_url};
use super::rebuild::rebuild;
use super::source::{Source, Until};
use super::{EVENTS, LOG, SNAPSHOTS};
use crate::at::document::moment;
use anyhow::{Context, bail, ensure};
use cluster::Role;
use node::{Clock, Configuration, NodeEntry};
use std::fs::File;
use std::io::{ErrorKind, Write};
use std::net::{Ipv4Addr, UdpSocket};
use std::path::{Path, PathBuf};
use watch::monitor::ClusterMonitor;
use wire::Nanos;

/// Every running node sends its status within this time.
const LISTENING_TIME: Nanos = Nanos(1_500 * Nanos::MILLI.0);
/// Directories within a node's, so that they are on its file system.
const STAGING: &str = "restoring";
const SET_ASIDE: &str = "before-restore-";

const CONSEQUENCES: &str = "\
Everything after that frame is lost: orders, fills and transfers that were reported to clients. Their numbers will be used again.
Later decisions of operators are undone too: a session, key or token that was revoked is valid again, and halts and limits are as they were.
Transfers with other clusters stop until `lockstep coordinate --repair` has run. Payment services that know of later transfers must be
reconciled, and reports must go to a new place.";

/// The options of the command.
#[derive(Clone, Debug, clap::Args)]
pub struct RestoreArgs {
    /// A backup (a directory, or s3://bucket/folder), the directory of the archive, or that of a logger.
    #[arg(long, value_name = "PLACE")]
    from: String,
    /// The last frame to restore, by its number or by a time in UTC, as in 2026-12-19T14:30:00Z. By default the last one there is.
    #[arg(long, value_name = "FRAME|TIME")]
    until: Option<Until>,
    /// Restore, and accept the loss of all that came later. Without it the source is checked, and nothing is changed.
    #[arg(long)]
    accept_loss: bool,
    /// The logger that gets the log. By default each one whose address is on this host.
    #[arg(long, value_name = "NAME")]
    logger: Option<String>,
    /// The cluster's configuration.
    #[arg(long, value_name = "FILE", default_value = "cluster.toml")]
    config: PathBuf,
    /// This host's address on the cluster's network, if the configuration names none.
    #[arg(long, value_name = "ADDRESS")]
    interface: Option<Ipv4Addr>,
}

impl RestoreArgs {
    /// Runs the command.
    ///
    /// # Errors
    /// The source is not usable, a node runs, or the data cannot be written.
    pub fn run(&self, out: &mut dyn Write) -> anyhow::Result<()> {
        let configuration = Configuration::load(&self.config)?;
        let loggers = if self.accept_loss { self.local_loggers(&configuration)? } else { Vec::new() };
        if self.accept_loss {
            self.check_stopped(&configuration)?;
        }
        let downloaded = is_url(&self.from).then(|| download(&self.from, &configuration.data)).transpose()?;
        let root = downloaded.as_ref().map_or(Path::new(&self.from), |copy| copy.path());
        let source = Source::open(root, configuration.cluster_id(), self.until)?;
        let log = &source.log;
        let name = log.directory.strip_prefix(root).unwrap_or(&log.directory).display();
        writeln!(
            out,
            "{}: {name} has the frames {} to {} intact.",
            self.from,
            log.before.seq.next(),
            source.end
        )?;
        if let Some(damage) = &log.damage {
            writeln!(out, "It ends early, at DAMAGE: {damage}. Another copy may reach further.")?;
        }
        writeln!(
            out,
            "The restored history ends with frame {}, stamped {}.\n{CONSEQUENCES}",
            log.last.seq,
            moment(log.time)
        )?;
        let Some(first) = loggers.first() else {
            return Ok(writeln!(
                out,
                "Nothing was changed. To restore: stop all nodes, and add --accept-loss."
            )?);
        };

        // The source may be among the data that is set aside, so that happens last.
        let now = Clock::start().now();
        let built = empty_directory(&configuration.data_of(first).join(STAGING))?;
        let marked = rebuild(&source, &configuration, now, &built)?;
        for other in &loggers[1..] {
            let copy = empty_directory(&configuration.data_of(other).join(STAGING))?;
            copy_files(&built, &copy).with_context(|| format!("cannot write {}", copy.display()))?;
        }
        self.check_stopped(&configuration)?;
        let aside = format!("{SET_ASIDE}{}", marked.epoch);
        let (with_log, others): (Vec<_>, Vec<_>) =
            configuration.nodes.iter().partition(|node| loggers.iter().any(|logger| logger.id == node.id));
        for node in others.iter().chain(&with_log) {
            let data = configuration.data_of(node);
            if set_aside(&data, &aside)
                .with_context(|| format!("cannot set aside the files in {}", data.display()))?
            {
                writeln!(out, "{}: its files are kept in {}", node.name, data.join(&aside).display())?;
            }
        }
        for logger in with_log {
            let data = configuration.data_of(logger);
            install(&data)
                .with_context(|| format!("cannot move the restored files into {}", data.display()))?;
            writeln!(out, "{} has the restored log", logger.name)?;
        }
        Ok(writeln!(
            out,
            "Frame {} marks the loss and begins epoch {}. Run this on every host that has data of the old cluster, then start all \
             nodes. The archive continues in new folders; make the next backup in an empty place.",
            marked.seq, marked.epoch
        )?)
    }

    fn local_loggers<'a>(&self, configuration: &'a Configuration) -> anyhow::Result<Vec<&'a NodeEntry>> {
        if let Some(name) = &self.logger {
            let node = configuration.node(name)?;
            ensure!(node.role == Role::Logger, "--logger {name}: that node is no logger");
            return Ok(vec![node]);
        }
        let is_here =
            |node: &&NodeEntry| node.known_host().is_some_and(|host| UdpSocket::bind((host, 0)).is_ok());
        let loggers: Vec<_> = configuration.nodes_of(Role::Logger).filter(is_here).collect();
        ensure!(
            !loggers.is_empty(),
            "no logger has its address on this host: name one with --logger. On a host without a logger, move {} away instead",
            configuration.data.display()
        );
        Ok(loggers)
    }

    fn check_stopped(&self, configuration: &Configuration) -> anyhow::Result<()> {
        let mut monitor = ClusterMonitor::open(configuration.clone(), self.interface)?;
        let until = monitor.now().saturating_add(LISTENING_TIME);
        while monitor.now() < until {
            monitor.poll(&mut |_, _| {})?;
        }
        let is_heard = |node: &&NodeEntry| monitor.board.status(node.id).is_some();
        let running: Vec<_> = configuration.nodes.iter().filter(is_heard).map(|node| &*node.name).collect();
        if running.is_empty() {
            return Ok(());
        }
        bail!(
            "these nodes run: {}. Stop all nodes of the cluster first; nothing was changed",
            running.join(", ")
        )
    }
}

/// Copies a backup from a bucket into a temporary directory, on the disk of the data if there is one.
fn download(url: &str, data: &Path) -> anyhow::Result<tempfile::TempDir> {
    let place = place::open(url)?;
    let directory = tempfile::tempdir_in(data).or_else(|_| tempfile::tempdir());
    let directory = directory.context("cannot create a temporary directory: see TMPDIR")?;
    for folder in [LOG, EVENTS, SNAPSHOTS] {
        let to = empty_directory(&directory.path().join(folder))?;
        let names = place.list(folder)?;
        ensure!(folder != LOG || !names.is_empty(), "{url} has no backup");
        for name in names {
            place.download(folder, &name, &to.join(&name))?;
        }
    }
    Ok(directory)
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

/// Moves what a node has stored into a directory within its own. False if there was nothing.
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

/// The log comes last: a logger without it is an empty one.
fn install(data: &Path) -> std::io::Result<()> {
    for folder in [SNAPSHOTS, EVENTS, LOG] {
        std::fs::rename(data.join(STAGING).join(folder), data.join(folder))?;
    }
    std::fs::remove_dir(data.join(STAGING))?;
    File::open(data)?.sync_all()
}
