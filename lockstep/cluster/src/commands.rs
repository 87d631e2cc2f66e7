//! The command line of a service's program.

use crate::application::Hosted;
use crate::operator::{self, OperatorArgs};
use clap::{CommandFactory as _, FromArgMatches as _};
use cluster::AdminCommand;
use cluster_console::operator::{ApproveArgs, KeyArgs, NodeCommand};
use cluster_console::replay::{ReplayArgs, Replayed};
use cluster_console::{
    Application, backup, check, credential, disk, found, health, host, loggers, quarantine, recover,
    remove_host, status, up,
};
use launcher::stdout;
use sessions::{Service, ServiceMachine, schema_of};
use std::io::Write as _;
use std::marker::PhantomData;
use std::process::ExitCode;
use wire::Rules;
use wire::command::{ResetTime, RulesVersion};

/// A replicated service. Start with `up` in an empty folder.
#[derive(clap::Parser)]
enum Command {
    /// Writes the configuration of a new cluster.
    Init(crate::init::InitArgs),
    /// Lets a new cluster begin. Run it once, on one host. It refuses if the cluster has a log, a backup or an
    /// archive.
    Found(found::FoundArgs),
    /// Writes or renews the certificate of the gateways, and at first an authority that signs it.
    Certificates(cluster_console::init::CertificatesArgs),
    /// Adds hosts to a configuration, growing the cluster from one host to three, or from three to five.
    AddHosts(cluster_console::init::AddHostsArgs),
    /// Shrinks a cluster from five hosts to three. Each host is removed from the voters in turn, and then
    /// from the configuration.
    RemoveHost(remove_host::RemoveHostArgs),
    /// Shows the mistakes and risks in a configuration. With --network, what the network carries.
    Check(check::CheckArgs),
    /// Runs all processes of a cluster on this machine. Without a configuration it writes one.
    Up(up::UpArgs),
    /// Runs one node, or the nodes of one process.
    Node(host::HostArgs),
    #[command(flatten)]
    Client(crate::requests::ClientCommand),
    /// Shows the state of every node.
    Status(status::StatusArgs),
    /// Prints failovers, restarts and silent nodes as they happen.
    Events(status::EventsArgs),
    /// Shows the latency of requests, stage by stage, as the gateways have measured it since their start.
    Hops(status::HopsArgs),
    /// Asks a process whether it is healthy.
    Health(health::HealthArgs),
    #[command(flatten)]
    NodeWork(NodeCommand),
    /// Activates a newer version of the service's behaviour. All running nodes must have it, and it cannot be
    /// undone.
    Rules {
        /// The version.
        #[arg(id = "VERSION")]
        version: u8,
        #[command(flatten)]
        args: OperatorArgs,
    },
    /// Activates this Lockstep release's features in a cluster that an earlier release created. It cannot be
    /// undone.
    Activate(OperatorArgs),
    /// Resets the time of the log to the present, after wrong clocks have moved it ahead. Correct the clocks
    /// first.
    ResetTime(OperatorArgs),
    /// Has the engines take a snapshot now.
    Snapshot(loggers::SnapshotArgs),
    /// Copies the log and the snapshots of the running cluster.
    Backup(backup::BackupArgs),
    /// Replaces the data of a stopped cluster by a backup.
    Restore(backup::RestoreArgs),
    /// Continues after a majority of the logs was lost.
    Recover(recover::RecoverArgs),
    /// Opens a cluster that is closed after a restore or an accepted loss. Repeat the lost decisions before that.
    Open(OperatorArgs),
    /// Skips a command at which the engines stop.
    Quarantine(quarantine::QuarantineArgs),
    /// Executes a log again, or compares two builds over it.
    Replay(ReplayArgs),
    /// Prints or verifies the files of a logger.
    #[command(subcommand)]
    Log(logger::JournalTool),
    /// Shows the logs of the running loggers.
    Wal(loggers::WalArgs),
    /// Shows the disk usage of each node.
    Disk(disk::DiskArgs),
    /// Prints a caller's entry for the file of password hashes.
    Credential(credential::CredentialArgs),
    /// Creates the key of an operator.
    Operator(KeyArgs),
    /// Signs and sends another operator's instruction.
    Approve(ApproveArgs),
}

/// The entry point for a service's binary. It provides subcommands to run nodes, operate the cluster and send
/// client requests; `--help` lists them.
pub fn main<S: Service>() -> ExitCode {
    run(&Hosted::<S>(PhantomData), |args| {
        let replayed = Replayed::<ServiceMachine<S>> {
            dialect: node::Dialect::plain(schema_of::<S>()),
            config: |_| (),
            show_event: |event, out| {
                Ok(writeln!(out, "{}", cluster::text::event_line(schema_of::<S>(), event.bytes()))?)
            },
        };
        args.run(&replayed, &mut stdout())
    })
}

/// The last step of the `check` command: prints a shortage of operators, and declares the configuration valid.
/// The cluster need not be running, because a service's log, unlike the exchange's, holds no definitions that
/// the configuration could contradict.
fn conclude_check(configuration: &node::Configuration) -> anyhow::Result<()> {
    let mut out = stdout();
    if let Some(shortage) = configuration.operators.shortage() {
        writeln!(out, "warning: {shortage}")?;
    }
    Ok(writeln!(out, "{} is valid", configuration.path.display())?)
}

fn run(application: &'static dyn Application, replay: fn(&ReplayArgs) -> anyhow::Result<()>) -> ExitCode {
    node::console_name::use_this_program();
    node::logs::to_stderr();
    let dialect = application.dialect();
    let version = format!("{} (Lockstep {})", dialect.schema.newest_rules(), env!("CARGO_PKG_VERSION"));
    let parser = Command::command().name(cluster_console::program_name()).version(&*version.leak());
    let parser = cluster_console::with_own_name(parser);
    let command = Command::from_arg_matches(&cluster_console::with_environment(parser).get_matches());
    let command = command.unwrap_or_else(|error| error.exit());
    let result = match &command {
        Command::Init(args) => args.run(dialect),
        Command::Found(args) => args.run(dialect, &mut stdout()),
        Command::Certificates(args) => args.run(dialect, &mut stdout()),
        Command::AddHosts(args) => args.run(dialect),
        Command::RemoveHost(args) => args.run(dialect),
        Command::Check(args) => args.run(dialect, conclude_check),
        Command::Up(args) => args.run(application),
        Command::Node(args) => host::run(application, args),
        Command::Client(command) => command.run(dialect),
        Command::Status(args) => args.run(dialect),
        Command::Events(args) => status::events(dialect, args),
        Command::Hops(args) => status::hops(dialect, args),
        Command::Health(args) => health::health(args),
        Command::NodeWork(command) => command.run(dialect),
        Command::Rules { version, args } => args.give(
            dialect,
            &AdminCommand::of(&RulesVersion { rules: Rules((*version).into()), reserved: [0; 4] }),
        ),
        Command::Activate(args) => args.give(dialect, &operator::activation()),
        Command::ResetTime(args) => {
            args.give(dialect, &AdminCommand::of(&ResetTime { act: args.identity.act() }))
        }
        Command::Snapshot(args) => loggers::snapshot(dialect, args),
        Command::Backup(args) => args.run(dialect, &mut stdout()),
        Command::Restore(args) => args.run(application, &mut stdout()),
        Command::Recover(args) => recover::recover(dialect, args),
        Command::Open(args) => args.open(dialect),
        Command::Quarantine(args) => quarantine::quarantine(dialect, args),
        Command::Replay(args) => replay(args),
        Command::Log(tool) => tool.run(dialect.schema),
        Command::Wal(args) => loggers::wal(dialect, args),
        Command::Disk(args) => disk::disk(dialect, args),
        Command::Credential(args) => credential::credential(dialect.schema, args),
        Command::Operator(args) => cluster_console::operator::make(args),
        Command::Approve(args) => args.run(dialect, operator::describe, operator::send),
    };
    cluster_console::exit(result, matches!(command, Command::Node(_)))
}
