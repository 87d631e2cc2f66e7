//! `lockstep check` finds mistakes in a configuration before any node loads it, or probes the network.

mod network;

use authentication::credentials::CredentialStore;
use node::configuration::BackupSchedule;
use node::{Configuration, Dialect, NodeEntry};
use std::io::Write;
use std::net::UdpSocket;
use std::path::PathBuf;
use watch::board::StatusBoard;
use wire::Nanos;

/// The options of `lockstep check`.
#[derive(Clone, Debug, clap::Args)]
pub struct CheckArgs {
    /// The cluster's configuration.
    #[arg(long, value_name = "FILE", default_value = "cluster.toml")]
    config: PathBuf,
    /// Test the network instead, and recommend a transport. Run this on all hosts at the same time.
    #[arg(long)]
    network: bool,
    /// Seconds that `--network` waits for the other hosts.
    #[arg(long, default_value_t = 60, requires = "network")]
    patience: u64,
}

impl CheckArgs {
    /// Prints the warnings that apply to every application, fails with all that its nodes would refuse, and then calls `conclude`, which adds the
    /// application's own checks and prints the verdict. With `--network`, only the network is checked.
    pub fn run(
        &self,
        dialect: Dialect,
        conclude: fn(&Configuration) -> anyhow::Result<()>,
    ) -> anyhow::Result<()> {
        let configuration = Configuration::load_for(dialect, &self.config)?;
        if self.network {
            return network::check(&configuration, Nanos(self.patience.saturating_mul(Nanos::SECOND.0)));
        }
        print_warnings(&configuration, &mut launcher::stdout())?;
        configuration.check_exposure(&configuration.nodes)?;
        check_running_nodes(&configuration)?;
        conclude(&configuration)
    }
}

/// Fails if nodes of this release could not join the nodes that are running. A machine that is none of the cluster's
/// hosts, such as the one on which the file is written, sends them nothing.
fn check_running_nodes(configuration: &Configuration) -> anyhow::Result<()> {
    let may_be_here =
        |node: &NodeEntry| node.known_host().is_none_or(|host| UdpSocket::bind((host, 0)).is_ok());
    if !configuration.nodes.iter().any(may_be_here) {
        return Ok(());
    }
    configuration.follow_names(&[])?;
    // A host whose network is not set up yet cannot listen, and has no running nodes either.
    StatusBoard::open(configuration, None).map_or(Ok(()), StatusBoard::check_floor)
}

fn print_warnings(configuration: &Configuration, out: &mut impl Write) -> std::io::Result<()> {
    let unresolved = configuration.unresolved_names(&configuration.nodes.iter().collect::<Vec<_>>());
    let local_events = configuration.local_events_warning().map(str::to_owned);
    for warning in configuration.process_warnings().into_iter().chain(local_events).chain(unresolved) {
        writeln!(out, "warning: {warning}")?;
    }
    if let Some(BackupSchedule { to, .. }) = &configuration.backup {
        // A bucket's credentials are often only in the environment of the nodes.
        let lacks_backup = !backup::is_url(to) && !backup::holds_log(to).unwrap_or(false);
        if lacks_backup {
            let text = format!(
                "warning: backup.to is {to}, and this host sees no backup there. Mount its storage, or begin one: `lockstep backup --to {to}`"
            );
            writeln!(out, "{}", node::console_name::apply(text))?;
        }
    }
    // The file may exist only on the gateways' hosts, and a gateway reports what is wrong with it.
    let credentials =
        configuration.fix.credentials.as_ref().and_then(|file| CredentialStore::read(file, None).ok());
    if let Some(count @ 1..) = credentials.map(|credentials| credentials.count_slow()) {
        writeln!(
            out,
            "warning: fix.credentials has {count} chosen passwords. A gateway checks about ten of them a second, so after a failover \
             those clients wait for each other. Passwords from `credential --random` take about a millisecond"
        )?;
    }
    Ok(())
}
