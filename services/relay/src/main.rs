//! The relay's binary. As a node it sends the log to another site; `relay keep` stores it there, and `relay
//! takeover` starts that site's cluster with it.

#![forbid(unsafe_code)]

use clap::Parser;
use cluster::Role;
use node::NodeArgs;
use relay::SiteCommand;
use std::process::ExitCode;

/// Sends the log of a cluster to another site, stores it there, and starts that site with it.
#[derive(Parser)]
#[command(version = exchange_config::version(), args_conflicts_with_subcommands = true)]
struct Arguments {
    #[command(subcommand)]
    command: Option<SiteCommand>,
    #[command(flatten)]
    run: Option<NodeArgs>,
}

fn main() -> ExitCode {
    node::logs::to_stderr();
    node::exit(run(Arguments::parse()))
}

fn run(arguments: Arguments) -> anyhow::Result<()> {
    match (arguments.command, arguments.run) {
        (Some(command), _) => command.run(),
        (None, Some(run)) => relay::run(&exchange_config::start(&run, Role::Relay)?),
        (None, None) => {
            anyhow::bail!("pass `--config FILE --node NAME` to ship a log, or `keep`, or `takeover`")
        }
    }
}
