//! The logger binary, including its `logger verify` and `logger dump` subcommands.

#![forbid(unsafe_code)]

use clap::Parser;
use cluster::Role;
use logger::JournalTool;
use node::NodeArgs;
use std::process::ExitCode;

/// Keeps the sequenced stream and the events, and shows what is kept.
#[derive(Parser)]
#[command(name = "logger", version = exchange_config::version(), args_conflicts_with_subcommands = true)]
struct Arguments {
    #[command(subcommand)]
    tool: Option<JournalTool>,
    #[command(flatten)]
    run: Option<NodeArgs>,
}

fn main() -> ExitCode {
    node::logs::to_stderr();
    node::exit(run(Arguments::parse()))
}

fn run(arguments: Arguments) -> anyhow::Result<()> {
    match (arguments.tool, arguments.run) {
        (Some(tool), _) => tool.run(&exchange_schema::ExchangeSchema),
        (None, Some(run)) => {
            let started = exchange_config::start(&run, Role::Logger)?;
            node::serve(
                logger::open(&started, exchange_state::exchange_replayer(&started.description))?,
                &started,
            )
        }
        (None, None) => anyhow::bail!(
            "pass `--config FILE --node NAME` to run a logger, or `verify` or `dump` and a directory"
        ),
    }
}
