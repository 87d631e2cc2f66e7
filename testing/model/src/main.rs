//! Explores the view change within bounds given on the command line.

#![forbid(unsafe_code)]
#![expect(clippy::print_stdout, reason = "a command's answer")]

use clap::Parser;
use model::{Bounds, check};
use std::process::ExitCode;

/// Explores every order of events in the view change, within these bounds, on the cores that the binaries
/// run.
#[derive(Debug, Parser)]
#[command(version)]
struct Arguments {
    /// Loggers of the cluster.
    #[arg(long, default_value_t = 3)]
    loggers: u16,
    /// Hosts of sequencers.
    #[arg(long, default_value_t = 2)]
    sequencers: u16,
    /// Epochs that may be granted, the first included.
    #[arg(long, default_value_t = 3)]
    epochs: u32,
    /// Clients' commands that may be stamped.
    #[arg(long, default_value_t = 2)]
    commands: u8,
    /// Restarts of loggers' processes.
    #[arg(long, default_value_t = 0)]
    crashes: u8,
    /// Loggers that lose their disk.
    #[arg(long, default_value_t = 0)]
    losses: u8,
    /// Loggers whose votes an operator takes.
    #[arg(long, default_value_t = 0)]
    removals: u8,
    /// Frames that are found damaged.
    #[arg(long, default_value_t = 0)]
    damages: u8,
    /// Times that a holder does not answer while it is fetched.
    #[arg(long, default_value_t = 0)]
    silences: u8,
    /// Fetch frame by frame.
    #[arg(long)]
    piecemeal: bool,
    /// A candidate may hold nothing.
    #[arg(long)]
    fresh: bool,
    /// An observer that moves between epochs and receives messages late.
    #[arg(long)]
    observer: bool,
    /// Begin before the first epoch instead of with epoch 1 open on all loggers.
    #[arg(long)]
    from_nothing: bool,
    /// A cold start may be granted at any time.
    #[arg(long)]
    recold: bool,
    /// The next epoch may be reserved.
    #[arg(long)]
    reserved: bool,
    /// A candidate may hold the previous leader's uncommitted frames.
    #[arg(long)]
    tails: bool,
    /// Distinguish loggers by their numbers.
    #[arg(long)]
    named: bool,
    /// Stop after about this many steps (35 million need some 6 GB). The output then says that the
    /// exploration is not exhaustive.
    #[arg(long, default_value_t = 35_000_000)]
    max_steps: usize,
    /// Threads.
    #[arg(long, default_value_t = 1)]
    threads: usize,
}

fn main() -> anyhow::Result<ExitCode> {
    let arguments = Arguments::parse();
    let bounds = Bounds {
        loggers: arguments.loggers,
        sequencers: arguments.sequencers,
        epochs: arguments.epochs,
        commands: arguments.commands,
        crashes: arguments.crashes,
        losses: arguments.losses,
        removals: arguments.removals,
        damages: arguments.damages,
        silences: arguments.silences,
        piecemeal: arguments.piecemeal,
        fresh: arguments.fresh,
        observer: arguments.observer,
        from_nothing: arguments.from_nothing,
        recold: arguments.recold,
        reserved: arguments.reserved,
        tails: arguments.tails,
        named: arguments.named,
    };
    let bounds = bounds.validated().map_err(anyhow::Error::msg)?;
    #[expect(clippy::disallowed_methods, reason = "the duration is printed, and nothing depends on it")]
    let begun = std::time::Instant::now();
    let outcome = check(bounds, arguments.max_steps, arguments.threads);
    print!("{outcome}");
    println!("{:.1} s", begun.elapsed().as_secs_f64());
    Ok(if outcome.violation.is_some() {
        ExitCode::FAILURE
    } else if outcome.cut {
        ExitCode::from(2)
    } else {
        ExitCode::SUCCESS
    })
}
