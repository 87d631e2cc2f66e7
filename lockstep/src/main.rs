//! The all-in-one `lockstep` binary: every node role, the operator console, the services' tools and the
//! testbed's programs.

#![forbid(unsafe_code)]

mod application;
mod commands;
mod help;
mod role_command;

use application::TheExchange;
use clap::{CommandFactory as _, FromArgMatches as _, Parser, Subcommand};
use cluster_console::{
    backup, check, credential, disk, found, health, host, loggers, quarantine, recover, remove_host, replay,
    status, up, with_environment,
};
use commands::{configuration, copy_ids, gateway, init, operator};
use launcher::stdout;
use std::process::ExitCode;
use testbed::{bench, demo, load};

#[derive(Parser)]
struct Arguments {
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand)]
enum Command {
    /// Runs a whole cluster for some seconds under order flow, and reports the result.
    Demo(demo::DemoArgs),
    /// Drives order flow through a running cluster, as FIX clients, and reports the result.
    Load(load::command::LoadArgs),
    /// Injects faults into a cluster under load, and checks its guarantees.
    Chaos(testbed::chaos::ChaosArgs),
    /// Replays a log at full speed, or finds the first position at which two builds produce different
    /// results.
    Replay(replay::ReplayArgs),
    /// Shows books, money and positions as they were at any time.
    At(lockstep::at::AtArgs),
    /// Shows the money and shares of an account. It loads the whole state from the loggers, so programs
    /// should use the API.
    Balance(lockstep::at::balance::BalanceArgs),
    /// Checks the owner of an account in the cluster to which it is to move, and prints the code for `move-account`.
    ConfirmAccount(lockstep::at::confirmation::ConfirmAccountArgs),
    /// Prints completions for a shell. For bash, add `source <(lockstep completions bash)` to ~/.bashrc.
    Completions {
        /// The shell.
        shell: clap_complete::Shell,
    },
    /// Shows every change of an account's balance with its place in the log, for an auditor.
    Statement(lockstep::statement::StatementArgs),
    /// Lists every currency and asset by group of accounts, at a time or over a period, and fails unless each total is zero.
    TrialBalance(lockstep::at::trial_balance::TrialBalanceArgs),
    /// Writes every change of a balance that counts in a period as CSV, by value date.
    Journal(lockstep::at::books::JournalArgs),
    /// Benchmarks a cluster, pairing each run with a baseline run on the same machine.
    Bench {
        #[command(subcommand)]
        bench: bench::Bench,
    },
    /// One process of a baseline (started by `bench`).
    #[command(hide = true)]
    Baseline {
        #[command(subcommand)]
        process: load::baseline::BaselineProcess,
    },
    /// One process of idle clients (started by `bench`).
    #[command(hide = true)]
    Crowd(testbed::clients::idle::IdleClientsArgs),
    /// Writes a commented configuration: an exchange or a wallet, for development or for several hosts.
    Init(init::InitArgs),
    /// Lets a new cluster begin. Run it once, on one host. It refuses if the cluster has a log, a backup or an
    /// archive.
    Found(found::FoundArgs),
    /// Writes or renews the certificate of the gateways and web nodes, and at first an authority that signs it.
    Certificates(cluster_console::init::CertificatesArgs),
    /// Adds hosts to a configuration, growing the cluster from one host to three, or from three to five.
    AddHosts(cluster_console::init::AddHostsArgs),
    /// Shrinks a cluster from five hosts to three. Each host is removed from the voters in turn, and then
    /// from the configuration.
    RemoveHost(remove_host::RemoveHostArgs),
    /// Runs a cluster on this machine until Ctrl-C. Without a configuration, it writes one for development. It
    /// founds a cluster that has never run here.
    Up(up::UpArgs),
    /// Runs one node of a cluster, or all nodes of a process, until it is stopped. For service managers.
    Node(host::HostArgs),
    /// Enters, cancels or shows orders, as a client of the binary protocol.
    Order(commands::client::OrderArgs),
    /// Moves money between two accounts, as a client of the binary protocol.
    Transfer(commands::client::TransferArgs),
    /// Imports accounts and dated transfers from CSV files. It sends nothing if a row would be rejected, and can be
    /// repeated after an interruption.
    Import(lockstep::import::ImportArgs),
    /// Shows the status of a running cluster.
    Status(status::StatusArgs),
    /// Prints the events of a running cluster, one per line: elections with their reasons, silent nodes,
    /// nodes that are back.
    Events(status::EventsArgs),
    /// Prints the address of the gateway with the fewest unanswered requests, which is the best one for a new
    /// client.
    Gateway(gateway::GatewayArgs),
    /// Shows the latency of client orders, stage by stage, as the gateways have measured it since their
    /// start.
    Hops(status::HopsArgs),
    /// Says whether a process is ready, and fails if it is not. For the health check of a container.
    Health(health::HealthArgs),
    /// Shows the next steps of the trading calendar.
    Calendar(configuration::CalendarArgs),
    /// Lists what nodes would refuse in the configuration. Then compares it with the running cluster's log, and shows conflicts and new entries. With
    /// --network, tests the network instead.
    Check(check::CheckArgs),
    /// Recovers from a total outage in which voters lost data. Shows the surviving logs and what may be lost,
    /// and resumes from them on request.
    Recover(recover::RecoverArgs),
    /// Backs up a running cluster's log, events and a snapshot to a directory or bucket, or updates an
    /// existing backup.
    Backup(backup::BackupArgs),
    /// Replaces the data of a stopped cluster by a backup or the archive, up to a chosen frame or time.
    Restore(backup::RestoreArgs),
    /// Shows a command that makes engines panic, and makes all engines skip it.
    Quarantine(quarantine::QuarantineArgs),
    #[command(flatten)]
    Exchange(operator::ExchangeCommand),
    #[command(flatten)]
    NodeWork(operator::NodeCommand),
    /// Approves the instruction of another operator, if two are required.
    Approve(operator::ApproveArgs),
    /// Creates an operator's key, and prints its entry for the configuration.
    Operator(operator::KeyArgs),
    /// Takes a snapshot now, and waits until the loggers have it.
    Snapshot(loggers::SnapshotArgs),
    /// Shows the logs and snapshots of all loggers, or frames of the log, over the network.
    Wal(loggers::WalArgs),
    /// Shows the disk usage of all nodes, how fast it grows, and when each disk is full.
    Disk(disk::DiskArgs),
    /// Copies a gateway's index of used ids for another gateway. The source gateway may keep running.
    CopyIds(copy_ids::CopyIdsArgs),
    /// Coordinates transfers between clusters, or compares their books.
    #[cfg(feature = "coordinator")]
    Coordinate(coordinator::command::CoordinateArgs),
    /// Runs and operates the payment service: money in and out through providers, and reconciliation.
    #[cfg(feature = "payments")]
    Payments(payments::command::Arguments),
    /// Keeps a copy of the log at a second site, or starts that site from it.
    #[cfg(feature = "relay")]
    #[command(subcommand)]
    Relay(relay::SiteCommand),
    /// Verifies or prints the log or the events in a logger's directory.
    #[command(subcommand)]
    Log(logger::JournalTool),
    /// Compares what clients received with the loggers' files, after a run.
    Checker(checker::command::CheckerArgs),
    /// Prints a client's entry for the password file that `fix.credentials` names.
    Credential(credential::CredentialArgs),
    /// Prints the configuration and the hosts of a lab (called by `scripts/lab`).
    #[command(hide = true)]
    LabPlan(testbed::cluster::lab::LabPlanArgs),
}

fn main() -> ExitCode {
    node::logs::to_stderr();
    if let Some(role) = role_command::role_of(node::args::program_name()) {
        let started = exchange_config::start(&exchange_config::node_arguments(), role);
        return node::exit(started.and_then(|started| host::run_role(&TheExchange, &started)));
    }
    let mut matches = help::describe(with_environment(Arguments::command())).get_matches();
    let arguments = Arguments::from_arg_matches_mut(&mut matches).unwrap_or_else(|error| error.exit());
    run(arguments.command)
}

/// Runs the demo. It spawns this program again for each service, so first check that all required services
/// are compiled in.
fn run_demo(args: &demo::DemoArgs) -> anyhow::Result<()> {
    let built = [
        ("web", cfg!(feature = "web")),
        ("coordinator", cfg!(feature = "coordinator")),
        ("payments", cfg!(feature = "payments")),
    ];
    for (service, is_built) in built {
        anyhow::ensure!(
            is_built || !args.services().contains(&service),
            "this program was built without {service}: use scripts/demo, or build it with its default features"
        );
    }
    demo::run(args)
}

fn run(command: Command) -> ExitCode {
    let is_service = match &command {
        Command::Node(_) => true,
        #[cfg(feature = "relay")]
        Command::Relay(relay::SiteCommand::Keep { .. }) => true,
        _ => false,
    };
    let dialect = exchange_config::DIALECT;
    let result = match command {
        // `payments` and `checker` choose their own exit statuses.
        #[cfg(feature = "payments")]
        Command::Payments(args) => return payments::command::run(args),
        Command::Checker(args) => return checker::command::run(&args),
        #[cfg(feature = "relay")]
        Command::Relay(command) => command.run(),
        Command::Log(tool) => tool.run(dialect.schema),
        Command::Bench { bench } => bench::run(&bench),
        Command::Baseline { process } => process.run(),
        Command::Crowd(args) => args.run(),
        Command::Load(args) => load::command::load(&args),
        Command::Chaos(args) => args.run(),
        Command::Replay(args) => application::replay(&args),
        Command::At(args) => args.run(&mut stdout()),
        Command::Balance(args) => args.run(&mut stdout()),
        Command::ConfirmAccount(args) => args.run(&mut stdout()),
        Command::TrialBalance(args) => args.run(&mut stdout()),
        Command::Journal(args) => args.run(&mut stdout()),
        Command::Completions { shell } => help::completions(shell, Arguments::command()),
        Command::Statement(args) => args.run(&mut stdout()),
        Command::Demo(args) => run_demo(&args),
        Command::Init(args) => init::init(&args),
        Command::Found(args) => args.run(dialect, &mut stdout()),
        Command::Certificates(args) => args.run(dialect, &mut stdout()),
        Command::AddHosts(args) => args.run(dialect),
        Command::RemoveHost(args) => args.run(dialect),
        Command::Health(args) => health::health(&args),
        Command::Up(args) => args.run(&TheExchange),
        Command::Node(args) => host::run(&TheExchange, &args),
        Command::Status(args) => args.run(dialect),
        Command::Order(args) => args.run(),
        Command::Transfer(args) => args.run(),
        Command::Import(args) => args.run(&mut stdout()),
        Command::Hops(args) => status::hops(dialect, &args),
        Command::Calendar(args) => configuration::calendar(&args),
        Command::Check(args) => args.run(dialect, configuration::check),
        Command::Events(args) => status::events(dialect, &args),
        Command::Gateway(args) => gateway::gateway(&args),
        Command::Recover(args) => recover::recover(dialect, &args),
        Command::Backup(args) => args.run(dialect, &mut stdout()),
        Command::Restore(args) => args.run(&TheExchange, &mut stdout()),
        Command::Quarantine(args) => quarantine::quarantine(dialect, &args),
        Command::Exchange(command) => command.run(),
        Command::NodeWork(command) => command.run(dialect),
        Command::Approve(args) => operator::approve(&args),
        Command::Operator(args) => operator::make(&args),
        Command::Snapshot(args) => loggers::snapshot(dialect, &args),
        Command::Wal(args) => loggers::wal(dialect, &args),
        Command::Disk(args) => disk::disk(dialect, &args),
        Command::CopyIds(args) => copy_ids::copy_ids(&args),
        #[cfg(feature = "coordinator")]
        Command::Coordinate(args) => args.run(&mut stdout()),
        Command::Credential(args) => credential::credential(dialect.schema, &args),
        Command::LabPlan(args) => testbed::cluster::lab::run(&args),
    };
    cluster_console::exit(result, is_service)
}

#[cfg(test)]
mod tests {
    use super::Arguments;
    use clap::{Command, CommandFactory as _};

    /// Collects the usage lines that show positional arguments in a different order from the one in which
    /// they are parsed.
    fn find_misplaced(command: &mut Command, wrong: &mut Vec<String>) {
        let usage = command.render_usage().to_string();
        let mut positionals: Vec<_> = command.get_positionals().collect();
        positionals.sort_by_key(|argument| argument.get_index());
        let shown = positionals
            .iter()
            .filter_map(|argument| usage.find(argument.get_value_names()?.first()?.as_str()));
        if !shown.is_sorted() {
            wrong.push(usage);
        }
        command.get_subcommands_mut().for_each(|inner| find_misplaced(inner, wrong));
    }

    #[test]
    fn each_usage_shows_its_arguments_in_the_order_in_which_they_are_parsed() {
        let mut command = Arguments::command();
        command.build();
        let mut wrong = Vec::new();
        find_misplaced(&mut command, &mut wrong);
        assert_eq!(wrong, [""; 0]);
    }

    #[test]
    fn the_phase_is_parsed_before_the_instrument() {
        let parse = |typed: &str| {
            let act = ["--by", "desk", "--why", "it is time"];
            clap::Parser::try_parse_from(typed.split(' ').chain(act)).map(|_: Arguments| ())
        };
        for typed in [
            "lockstep phase halted ACME",
            "lockstep phase halted --all",
            "lockstep halt ACME",
            "lockstep halt --all",
        ] {
            assert!(parse(typed).is_ok(), "{typed}");
        }
        for typed in [
            "lockstep phase halted",
            "lockstep phase halted ACME --all",
            "lockstep halt",
            "lockstep phase ACME halted",
        ] {
            assert!(parse(typed).is_err(), "{typed}");
        }
    }
}
