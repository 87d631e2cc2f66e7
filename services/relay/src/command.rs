//! The secondary site's commands, available as `lockstep relay ...` and in the relay's own binary.

use crate::receiver;
use crate::takeover::{CopyExtent, receiving_loggers};
use crate::tls::TlsFiles;
use clap::Subcommand;
use exchange_config::ExchangeConfiguration as _;
use node::Configuration;
use restore::{Files, Source, Target, Until};
use std::net::{Ipv4Addr, SocketAddr};
use std::path::PathBuf;

/// A command of the site that keeps the copy.
#[derive(Debug, Subcommand)]
pub enum SiteCommand {
    /// Runs at the standby site, and stores the log that the primary site's relay sends.
    Keep {
        /// The address to which the primary site's relay connects.
        #[arg(long, value_name = "ADDRESS")]
        listen: SocketAddr,
        /// The directory of the copy.
        #[arg(long, value_name = "DIR")]
        data: PathBuf,
        /// The name of the cluster (`[cluster] name`).
        #[arg(long)]
        cluster: String,
        /// The segment size in bytes. Use the standby cluster's `[log] segment`.
        #[arg(long, default_value_t = journal::DEFAULT_SEGMENT_LEN)]
        segment: u64,
        /// The certificates of this site.
        #[command(flatten)]
        tls: TlsFiles,
        /// Stop when the process that started this one ends.
        #[arg(long)]
        with_parent: bool,
    },
    /// Fails over to the standby site, where you run it: reports what is lost, and gives the copied log to
    /// the local loggers.
    Takeover {
        /// The directory of the copy.
        #[arg(long, value_name = "DIR")]
        data: PathBuf,
        /// The standby cluster's configuration. It must use the failed cluster's name.
        #[arg(long, value_name = "FILE")]
        config: PathBuf,
        /// Write only this logger's log, if each logger has a host of its own.
        #[arg(long, value_name = "NAME")]
        logger: Option<String>,
        /// Accept the loss. Without this flag nothing is changed.
        #[arg(long)]
        accept_loss: bool,
        /// This host's address on the cluster's network, if the configuration names none.
        #[arg(long, value_name = "ADDRESS")]
        interface: Option<Ipv4Addr>,
    },
}

impl SiteCommand {
    /// Runs the command.
    ///
    /// # Errors
    /// The copy cannot be stored, or does not fit the cluster that is to take over.
    pub fn run(self) -> anyhow::Result<()> {
        match self {
            Self::Keep { listen, data, cluster, segment, tls, with_parent } => {
                if with_parent {
                    node::args::end_with_parent()?;
                }
                let shutdown = node::args::become_service()?;
                receiver::run(&receiver::Settings { listen, data, cluster, segment, tls }, &shutdown)
            }
            Self::Takeover { data, config, logger, accept_loss, interface } => {
                let configuration = &Configuration::load(&config)?;
                let loggers = &receiving_loggers(configuration, logger.as_deref())?;
                take_over(&data, Target { configuration, loggers, interface }, accept_loss)
            }
        }
    }
}

#[expect(clippy::print_stdout, reason = "this command's output")]
fn take_over(data: &std::path::Path, target: Target<'_>, accepted: bool) -> anyhow::Result<()> {
    let site = target.configuration;
    let extent = CopyExtent::of(data, site.cluster_id())?;
    println!("{extent}");
    if !accepted {
        println!(
            "\nNothing was changed. Make sure that the other site takes no orders any more, then say --accept-loss."
        );
        return Ok(());
    }
    node::args::keep_new_files_private();
    let source =
        Source::open(Files::Directory(data), site.cluster_id(), Some(Until::Frame(extent.last.seq)))?;
    let replayer = exchange_state::exchange_replayer(target.configuration);
    restore::install(&source, target, &replayer, &mut std::io::stdout())?;
    for logger in target.loggers {
        println!("{} continues with it: {}", logger.name, site.data_of(logger).display());
    }
    println!("\nStart all nodes of {}. Clients log on with 141=Y.", site.path.display());
    println!("{}", cluster::closure::NEXT_STEP);
    Ok(())
}
