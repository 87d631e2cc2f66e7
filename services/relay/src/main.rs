//! The relay's binary. As a node it sends the log to another site; `relay keep` stores it there, and `relay
//! takeover` starts that site's cluster with it.

#![forbid(unsafe_code)]

use anyhow::Context;
use clap::{Parser, Subcommand};
use cluster::Role;
use node::{Configuration, NodeArgs, Shutdown};
use relay::receiver;
use relay::takeover::{CopyExtent, install_log, receiving_loggers};
use relay::tls::TlsFiles;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::process::ExitCode;

/// Sends the log of a cluster to another site, stores it there, and starts that site with it.
#[derive(Parser)]
#[command(version, args_conflicts_with_subcommands = true)]
struct Arguments {
    #[command(subcommand)]
    command: Option<Command>,
    #[command(flatten)]
    run: Option<NodeArgs>,
}

#[derive(Subcommand)]
enum Command {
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

fn main() -> ExitCode {
    node::logs::to_stderr();
    node::exit(run(Arguments::parse()))
}

fn run(arguments: Arguments) -> anyhow::Result<()> {
    match (arguments.command, arguments.run) {
        (Some(Command::Keep { listen, data, cluster, segment, tls, with_parent }), _) => {
            if with_parent {
                node::args::end_with_parent()?;
            }
            let shutdown = Shutdown::on_signals().context("cannot listen for signals")?;
            receiver::run(&receiver::Settings { listen, data, cluster, segment, tls }, &shutdown)
        }
        (Some(Command::Takeover { data, config, logger, accept_loss }), _) => {
            take_over(&data, &Configuration::load(&config)?, logger.as_deref(), accept_loss)
        }
        (None, Some(run)) => relay::run(&node::start(&run, Role::Relay)?),
        (None, None) => {
            anyhow::bail!("say `--config FILE --node NAME` to ship a log, or `keep`, or `takeover`")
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
        println!("{} goes on with it: {}", logger.name, install_log(data, site, logger)?.display());
    }
    println!("\nStart all nodes of {}. Clients log on with 141=Y.", site.path.display());
    Ok(())
}
