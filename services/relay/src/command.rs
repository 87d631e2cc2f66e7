//! The commands of the other site: `lockstep relay ...`, and the same in the relay's binary.

use crate::receiver;
use crate::takeover::{CopyExtent, install_log, receiving_loggers};
use crate::tls::TlsFiles;
use clap::Subcommand;
use node::Configuration;
use std::net::SocketAddr;
use std::path::PathBuf;

/// A command of the site that keeps the copy.
#[derive(Debug, Subcommand)]
pub enum SiteCommand {
    /// At the other site: stores what the relay of the first site sends.
    Keep {
        /// The address to which the relay of the first site connects.
        #[arg(long, value_name = "ADDRESS")]
        listen: SocketAddr,
        /// The directory of the copy.
        #[arg(long, value_name = "DIR")]
        data: PathBuf,
        /// The name of the cluster (`[cluster] name`).
        #[arg(long)]
        cluster: String,
        /// The size of a segment in bytes, as `[log] segment` of the cluster that may take over.
        #[arg(long, default_value_t = journal::DEFAULT_SEGMENT_LEN)]
        segment: u64,
        /// The certificates of this site.
        #[command(flatten)]
        tls: TlsFiles,
        /// Stop when the process that started this one ends.
        #[arg(long)]
        with_parent: bool,
    },
    /// At the other site, when the first one has failed: reports what is lost, and gives the copy to this site's loggers.
    Takeover {
        /// The directory of the copy.
        #[arg(long, value_name = "DIR")]
        data: PathBuf,
        /// The configuration of the cluster that takes over, with the name of the failed one.
        #[arg(long, value_name = "FILE")]
        config: PathBuf,
        /// Write only this logger's log, if each logger has a host of its own.
        #[arg(long, value_name = "NAME")]
        logger: Option<String>,
        /// Accept the loss. Without this flag nothing is changed.
        #[arg(long)]
        accept_loss: bool,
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
            Self::Takeover { data, config, logger, accept_loss } => {
                take_over(&data, &Configuration::load(&config)?, logger.as_deref(), accept_loss)
            }
        }
    }
}

#[expect(clippy::print_stdout, reason = "this command's output")]
fn take_over(
    data: &std::path::Path,
    site: &Configuration,
    logger: Option<&str>,
    accepted: bool,
) -> anyhow::Result<()> {
    let receiving_loggers = receiving_loggers(site, logger)?;
    println!("{}", CopyExtent::of(data, site.cluster_id())?);
    if !accepted {
        println!(
            "\nNothing was changed. Make sure that the other site takes no orders any more, then say --accept-loss."
        );
        return Ok(());
    }
    for logger in receiving_loggers {
        println!("{} continues with it: {}", logger.name, install_log(data, site, logger)?.display());
    }
    println!("\nStart all nodes of {}. Clients log on with 141=Y.", site.path.display());
    Ok(())
}
