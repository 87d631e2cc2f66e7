//! `lockstep found` lets a new cluster begin its log, after looking for any sign that the cluster is not new.

use anyhow::{Context, bail, ensure};
use cluster::Role;
use journal::{Expected, JournalError};
use node::{Configuration, Dialect, FoundingOrder, NodeEntry, console_name};
use std::io::Write;
use std::net::{Ipv4Addr, UdpSocket};
use std::ops::ControlFlow;
use std::path::PathBuf;
use watch::monitor::ClusterMonitor;
use wire::{Nanos, Seq};

/// How long to listen for running loggers. Each sends its status several times within this time.
const LISTENING_TIME: Nanos = Nanos::from_millis(1_500);

/// The options of `lockstep found`.
#[derive(Clone, Debug, clap::Args)]
pub struct FoundArgs {
    /// The cluster's configuration.
    #[arg(long, value_name = "FILE", default_value = "cluster.toml")]
    config: PathBuf,
    /// This host's address on the cluster's network, if the configuration names none.
    #[arg(long, value_name = "ADDRESS")]
    interface: Option<Ipv4Addr>,
}

impl FoundArgs {
    /// Gives the order to found the cluster. The nodes may already run, or start later.
    ///
    /// # Errors
    /// The cluster has a log, a backup or an archive, or this host has no supervisor to carry out the order.
    pub fn run(&self, dialect: Dialect, out: &mut dyn Write) -> anyhow::Result<()> {
        let configuration = Configuration::load_for(dialect, &self.config)?;
        let may_run_here = |node: &NodeEntry| {
            let host = configuration.listen_host(node).or(node.known_host());
            host.is_some_and(|host| UdpSocket::bind((host, 0)).is_ok())
        };
        ensure!(
            configuration.nodes_of(Role::Supervisor).any(may_run_here),
            "no supervisor has its address on this host: run this command on the host of one"
        );
        for logger in configuration.nodes_of(Role::Logger) {
            check_empty_on_disk(&configuration, logger)?;
        }
        check_running_loggers_empty(&configuration, self.interface)?;
        backup::check_no_earlier_log(&configuration)?;
        FoundingOrder::of(&configuration).give()?;
        let text = format!(
            "Cluster \"{}\" is founded, and begins as soon as all its nodes run: see `lockstep status --until settled`.",
            configuration.name
        );
        Ok(writeln!(out, "{}", console_name::apply(text))?)
    }
}

fn check_empty_on_disk(configuration: &Configuration, logger: &NodeEntry) -> anyhow::Result<()> {
    let (log, mut has_frame) = (configuration.data_of(logger).join(backup::LOG), false);
    let scanned = journal::scan_with_archive(&log, Expected { cluster: None, stream: None }, 0, &mut |_| {
        has_frame = true;
        ControlFlow::Break(())
    });
    ensure!(
        !has_frame,
        "this cluster has been founded already, and has a log in {}. Nothing was changed",
        log.display()
    );
    match scanned {
        Ok(_) | Err(JournalError::NotFound { .. }) => Ok(()),
        Err(error) => Err(error)
            .with_context(|| format!("no cluster was founded, since {} may hold a log", log.display())),
    }
}

fn check_running_loggers_empty(
    configuration: &Configuration,
    interface: Option<Ipv4Addr>,
) -> anyhow::Result<()> {
    let mut monitor = ClusterMonitor::open(configuration.clone(), interface)?;
    let until = monitor.now().saturating_add(LISTENING_TIME);
    while monitor.now() < until {
        monitor.poll(&mut |_, _| {})?;
    }
    let has_log = |logger: &&NodeEntry| {
        monitor.board.status(logger.id).is_some_and(|status| status.position.seq > Seq(0))
    };
    match configuration.nodes_of(Role::Logger).find(has_log) {
        Some(logger) => bail!(
            "this cluster has been founded already, and {} has its log. An empty host joins it by itself. Nothing was changed",
            logger.name
        ),
        None => Ok(()),
    }
}
