//! `lockstep backup` and `lockstep restore`.

use crate::{Application, Time};
use anyhow::{anyhow, ensure};
use backup::{Download, is_url};
use cluster::Role;
use node::{Configuration, Dialect, NodeEntry};
use restore::{Files, Source, Target, Until};
use std::io::Write;
use std::net::{Ipv4Addr, UdpSocket};
use std::path::{Path, PathBuf};
use wire::Seq;

/// The options of `lockstep backup`.
#[derive(Clone, Debug, clap::Args)]
pub struct BackupArgs {
    /// A directory, or s3://bucket/folder. An existing backup there is updated incrementally. The schedule in
    /// `[backup]` only continues a backup that this command has begun.
    #[arg(long, value_name = "PLACE")]
    to: String,
    /// The cluster's configuration.
    #[arg(long, value_name = "FILE", default_value = "cluster.toml")]
    config: PathBuf,
}

impl BackupArgs {
    /// Runs the command.
    ///
    /// # Errors
    /// The backup is not complete, or an earlier part of it is missing.
    pub fn run(&self, dialect: Dialect, out: &mut dyn Write) -> anyhow::Result<()> {
        node::args::keep_new_files_private();
        let configuration = Configuration::load_for(dialect, &self.config)?;
        let taken = progress::show("copying the log and a snapshot", "", out, |_| {
            backup::take(&configuration, &self.to, None)
        })?;
        writeln!(out, "{} {taken}", self.to)?;
        taken.damage.map_or(Ok(()), |damage| Err(anyhow!(damage)))
    }
}

fn parse_until(text: &str) -> Result<Until, String> {
    match text.parse() {
        Ok(number) => Ok(Until::Frame(Seq(number))),
        Err(_) => text.parse().map(|Time(time)| Until::Time(time)),
    }
}

/// The options of `lockstep restore`.
#[derive(Clone, Debug, clap::Args)]
pub struct RestoreArgs {
    /// A backup (a directory, or s3://bucket/folder), an archive directory, or a logger's directory.
    #[arg(long, value_name = "PLACE")]
    from: String,
    /// The last frame to restore, by its number or by a time with its offset, as in 2026-12-19T14:30:00Z. By default
    /// the last one there is.
    #[arg(long, value_name = "FRAME|TIME", value_parser = parse_until)]
    until: Option<Until>,
    /// Restore, and accept losing everything after the restore point. Without this flag, the source is
    /// checked and nothing is changed.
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
    /// The source is damaged or not usable, a node runs, or the data cannot be written.
    pub fn run(&self, application: &dyn Application, out: &mut dyn Write) -> anyhow::Result<()> {
        progress::show("checking and replaying the backup", "commands", out, |out| {
            self.restore(application, out)
        })
    }

    fn restore(&self, application: &dyn Application, out: &mut dyn Write) -> anyhow::Result<()> {
        node::args::keep_new_files_private();
        let configuration = Configuration::load_for(application.dialect(), &self.config)?;
        let loggers = if self.accept_loss { self.local_loggers(&configuration)? } else { Vec::new() };
        let target = Target { configuration: &configuration, loggers: &loggers, interface: self.interface };
        if self.accept_loss {
            target.check_stopped()?;
        }
        let download = if self.accept_loss { Download::for_restore } else { Download::for_check };
        let downloaded = is_url(&self.from).then(|| download(&self.from, &configuration.data)).transpose()?;
        let files = downloaded.as_ref().map_or(Files::Directory(Path::new(&self.from)), Files::Bucket);
        let source = Source::open(files, configuration.cluster_id(), self.until)?;
        let log = &source.log;
        let name = log.directory.strip_prefix(files.root()).unwrap_or(&log.directory).display();
        writeln!(
            out,
            "{}: {name} has the frames {} to {} intact.",
            self.from,
            log.before.seq.next(),
            source.end
        )?;
        if let Some(damage) = &log.damage {
            anyhow::bail!(
                "the log ends early, at DAMAGE: {damage}. Nothing was changed. Use another copy, or add --until {} to restore what is intact",
                source.end
            );
        }
        writeln!(
            out,
            "The restored history ends with frame {}, stamped {}.\n{}",
            log.last.seq,
            cluster::text::Utc(log.time),
            application.restore_warning()
        )?;
        let replayer = application.replayer(&configuration);
        if !self.accept_loss {
            let damage = source.other_damage(configuration.cluster_id(), &replayer)?;
            ensure!(
                damage.is_empty(),
                "the log is intact, but there is other DAMAGE: {}. Nothing was changed",
                damage.join("; ")
            );
            return Ok(writeln!(
                out,
                "Nothing was changed. To restore: stop all nodes, and add --accept-loss."
            )?);
        }
        let marked = restore::install(&source, target, &replayer, out)?;
        for logger in &loggers {
            writeln!(out, "{} has the restored log", logger.name)?;
        }
        Ok(writeln!(
            out,
            "Frame {} marks the loss and begins epoch {}. Run this on the other hosts, or on a majority at least, then start all \
             nodes. The archive continues in new folders; make the next backup in an empty place.\n{}",
            marked.seq,
            marked.epoch,
            node::console_name::apply(cluster::closure::NEXT_STEP.to_owned())
        )?)
    }

    fn local_loggers<'a>(&self, configuration: &'a Configuration) -> anyhow::Result<Vec<&'a NodeEntry>> {
        if let Some(name) = &self.logger {
            let node = configuration.node(name)?;
            ensure!(node.role == Role::Logger, "--logger {name}: that node is not a logger");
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
}
