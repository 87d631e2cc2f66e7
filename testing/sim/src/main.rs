//! Runs seeds, one after the other or in parallel, and prints violations and counts.

#![forbid(unsafe_code)]
#![expect(clippy::print_stdout, clippy::print_stderr, reason = "this is a command line's answer")]

use clap::{Parser, Subcommand};
use sim::{plans, run_plan};
use simulator::Outcome;
use simulator::trace::{
    Counts, INTERESTING, OF_CONTRACTS, OF_FLOODS, OF_HOST_FAULTS, OF_MAKERS, OF_NETWORK_FAULTS, OF_OVERLOADS,
    OF_RECOVERIES,
};
use std::process::ExitCode;
use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, Ordering};

/// The cluster's node cores under a seeded network, disks, clocks and faults.
#[derive(Debug, Parser)]
#[command(version)]
struct Arguments {
    /// How many seeds to run.
    #[arg(long, default_value_t = 100)]
    seeds: u64,
    /// The first of them.
    #[arg(long, default_value_t = 0)]
    from: u64,
    /// How many at a time.
    #[arg(long, default_value_t = 1)]
    jobs: u64,
    /// This seed alone.
    #[arg(long)]
    seed: Option<u64>,
    /// Add wrong clocks and bit rot to the faults.
    #[arg(long)]
    host_faults: bool,
    /// Nodes share three processes, and two loggers keep a journal of events.
    #[arg(long, conflicts_with = "host_faults")]
    processes: bool,
    /// A client of the binary protocol trades and transfers money beside those of FIX.
    #[arg(long, conflicts_with_all = ["host_faults", "processes"])]
    binary: bool,
    /// Three hosts with the default timeouts, and one fault between them, during which clients must be served.
    #[arg(long, conflicts_with_all = ["host_faults", "processes", "binary"])]
    network_faults: bool,
    /// The operator removes voters and returns them, beside the faults.
    #[arg(long, conflicts_with_all = ["host_faults", "processes", "binary", "network_faults"])]
    removals: bool,
    /// Market makers exceed their rates, log out and change gateways, in FIX and in the binary protocol.
    #[arg(long, conflicts_with_all = ["host_faults", "processes", "binary", "network_faults", "removals"])]
    makers: bool,
    /// Two of three hosts are lost, an operator recovers from the third, and one of the two returns.
    #[arg(long, conflicts_with_all = ["host_faults", "processes", "binary", "network_faults", "removals", "makers"])]
    recovery: bool,
    /// Instead of exceeding their rates, those in FIX flood the gateways with orders and cancels.
    #[arg(long, requires = "makers")]
    floods: bool,
    /// A greedy member sends more than the log can take. A polite member and the operator must still be served.
    #[arg(long, conflicts_with_all = ["host_faults", "processes", "binary", "network_faults", "removals", "makers", "recovery"])]
    overload: bool,
    /// The operator lists, ends and settles contracts, which clients trade in FIX and in the binary protocol.
    #[arg(long, conflicts_with_all = ["host_faults", "processes", "binary", "network_faults", "removals", "makers", "recovery", "overload"])]
    contracts: bool,
    /// Print everything that happens.
    #[arg(long)]
    trace: bool,
    #[command(subcommand)]
    command: Option<Command>,
}

/// Other commands.
#[derive(Debug, Subcommand)]
enum Command {
    /// Plants each fault of `cluster::planted` in turn, and prints which check finds it and after how many
    /// seeds. Needs a build with `RUSTFLAGS="--cfg lockstep_planted"` and `--profile campaign`.
    Planted {
        /// The most seeds for each fault.
        #[arg(long, default_value_t = 1_000)]
        seeds: u64,
        /// Only the faults whose names hold this.
        #[arg(long, default_value = "")]
        only: String,
    },
}

fn run(seed: u64, arguments: &Arguments) -> Outcome {
    let plan = match (arguments.host_faults, arguments.processes) {
        (true, _) => plans::with_host_faults(seed),
        (_, true) => plans::with_shared_processes(seed),
        _ if arguments.binary => plans::with_binary_client(seed),
        _ if arguments.network_faults => plans::with_network_faults(seed),
        _ if arguments.floods => plans::with_floods(seed),
        _ if arguments.makers => plans::with_makers(seed),
        _ if arguments.recovery => plans::with_recovery(seed),
        _ if arguments.removals => plans::with_removals(seed),
        _ if arguments.overload => plans::with_greedy_member(seed),
        _ if arguments.contracts => plans::with_contracts(seed),
        _ => plans::of(seed),
    };
    run_plan(plan, arguments.trace)
}

fn main() -> ExitCode {
    let arguments = Arguments::parse();
    // A node's panic is a violation like any other, and is printed with its seed.
    if !arguments.trace {
        std::panic::set_hook(Box::new(|_| {}));
    }
    match (&arguments.command, arguments.seed) {
        (Some(Command::Planted { seeds, only }), _) => planted(*seeds, only),
        (None, Some(seed)) => run_seed(seed, &arguments),
        (None, None) => campaign(&arguments),
    }
}

#[cfg(not(lockstep_planted))]
fn planted(_: u64, _: &str) -> ExitCode {
    println!(
        "no fault can be planted in this build: it needs RUSTFLAGS=\"--cfg lockstep_planted\" and --profile campaign"
    );
    ExitCode::FAILURE
}

#[cfg(lockstep_planted)]
fn planted(seeds: u64, only: &str) -> ExitCode {
    use cluster::planted::{Fault, plant};
    let mut missed = 0;
    for fault in Fault::ALL.into_iter().filter(|fault| format!("{fault:?}").contains(only)) {
        plant(Some(fault));
        let caught = (0..seeds).find_map(|seed| {
            let plan = match fault {
                _ if Fault::OF_HOSTS.contains(&fault) => plans::with_host_faults(seed),
                _ if Fault::OF_NETWORKS.contains(&fault) => plans::with_network_faults(seed),
                Fault::SkipFence => plans::with_recovery(seed),
                _ => plans::of(seed),
            };
            run_plan(plan, false).violation.map(|violation| (seed, violation))
        });
        match caught {
            Some((seed, violation)) => println!("{fault:?}: caught within {} seeds by {violation}", seed + 1),
            None => {
                missed += 1;
                println!("{fault:?}: NOT CAUGHT within {seeds} seeds");
            }
        }
    }
    plant(None);
    if missed == 0 { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

fn run_seed(seed: u64, arguments: &Arguments) -> ExitCode {
    let outcome = run(seed, arguments);
    let Outcome { took, frames, requests, reports, datagrams, cycles, fingerprint, .. } = outcome;
    println!(
        "seed {seed}: {} ms, {frames} frames, {requests} requests, {reports} reports, {datagrams} datagrams, {cycles} cycles, \
         fingerprint {fingerprint:016x}",
        took.0 / 1_000_000
    );
    for (what, times) in &outcome.counts {
        println!("  {times:>6}  {what}");
    }
    match outcome.violation {
        None => ExitCode::SUCCESS,
        Some(violation) => {
            println!("FAILED {violation}");
            ExitCode::FAILURE
        }
    }
}

/// A long campaign prints its progress after this many seeds.
const PROGRESS_EVERY: u64 = 250;

/// The results of a campaign so far.
#[derive(Default)]
struct Tally {
    counts: Counts,
    requests: u64,
    failed: u64,
    done: u64,
}

fn campaign(arguments: &Arguments) -> ExitCode {
    let next = AtomicU64::new(arguments.from);
    let end = arguments.from + arguments.seeds;
    let option = if arguments.host_faults {
        " --host-faults"
    } else if arguments.processes {
        " --processes"
    } else if arguments.binary {
        " --binary"
    } else if arguments.network_faults {
        " --network-faults"
    } else if arguments.floods {
        " --makers --floods"
    } else if arguments.makers {
        " --makers"
    } else if arguments.recovery {
        " --recovery"
    } else if arguments.removals {
        " --removals"
    } else if arguments.overload {
        " --overload"
    } else if arguments.contracts {
        " --contracts"
    } else {
        ""
    };
    let tally = Mutex::new(Tally::default());
    std::thread::scope(|scope| {
        for _ in 0..arguments.jobs.max(1) {
            scope.spawn(|| {
                loop {
                    let seed = next.fetch_add(1, Ordering::Relaxed);
                    if seed >= end {
                        return;
                    }
                    let outcome = run(seed, arguments);
                    let mut tally = tally.lock().unwrap_or_else(std::sync::PoisonError::into_inner);
                    for (what, times) in &outcome.counts {
                        *tally.counts.entry(what).or_default() += times;
                    }
                    tally.requests += outcome.requests;
                    tally.done += 1;
                    if let Some(violation) = &outcome.violation {
                        tally.failed += 1;
                        println!("seed {seed} FAILED {violation}\n    again: cargo run --release -p sim -- --seed {seed} --trace{option}");
                    }
                    if tally.done.is_multiple_of(PROGRESS_EVERY) && tally.done < arguments.seeds {
                        eprintln!("{} of {} seeds, {} failed", tally.done, arguments.seeds, tally.failed);
                    }
                }
            });
        }
    });
    let Tally { counts, requests, failed, .. } =
        tally.into_inner().unwrap_or_else(std::sync::PoisonError::into_inner);
    println!("{} seeds, {requests} requests, {failed} seeds failed; what happened:", arguments.seeds);
    let mut never = 0;
    let expected = match (arguments.network_faults, arguments.makers) {
        (true, _) => OF_NETWORK_FAULTS,
        _ if arguments.floods => OF_FLOODS,
        _ if arguments.overload => OF_OVERLOADS,
        _ if arguments.recovery => OF_RECOVERIES,
        _ if arguments.contracts => OF_CONTRACTS,
        (_, true) => OF_MAKERS,
        _ => INTERESTING,
    };
    for (what, _) in expected.iter().chain(if arguments.host_faults { OF_HOST_FAULTS } else { &[] }) {
        let times = counts.get(what).copied().unwrap_or_default();
        never += u64::from(times == 0);
        println!(
            "  {times:>9}  {what}{}",
            if times == 0 { "  <- NEVER: this campaign shows less than it seems to" } else { "" }
        );
    }
    if failed == 0 && never == 0 { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}
