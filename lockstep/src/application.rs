//! The exchange as an application of the cluster.

use crate::commands::init::{self, NewCluster};
use crate::commands::welcome;
use anyhow::Context;
use app::Agenda;
use cluster::Role;
use cluster_console::Application;
use cluster_console::replay::{ReplayArgs, Replayed};
use cluster_console::up::Welcome;
use engine_state::Replayer;
use exchange_control::ExchangeAgenda;
use exchange_messages::ExchangeEvent;
use node::{Configuration, Dialect, Service, Started};
use std::path::{Path, PathBuf};
use std::time::Duration;

const POLL_INTERVAL: Duration = Duration::from_millis(20);

const CONSEQUENCES: &str = "\
Everything after that frame is lost: orders, fills and transfers that were reported to clients. Their numbers will be used again.
Later decisions of operators are undone too: a session, key or token that was revoked is valid again, and halts and limits are as they were.
Transfers with other clusters stop until `lockstep coordinate --repair` has run. Payment services that know of later transfers must be
reconciled, and reports must go to a new place.";

pub(crate) struct TheExchange;

impl Application for TheExchange {
    fn dialect(&self) -> Dialect {
        exchange_config::DIALECT
    }

    fn agenda(&self, configuration: &Configuration) -> Box<dyn Agenda> {
        Box::new(ExchangeAgenda::new(configuration))
    }

    fn replayer(&self, configuration: &Configuration) -> Replayer {
        exchange_state::exchange_replayer(configuration)
    }

    fn open_gateway(&self, started: &Started) -> anyhow::Result<Box<dyn Service>> {
        gateway_bin::open(started)
    }

    fn open_engine(&self, started: &Started) -> anyhow::Result<Box<dyn Service>> {
        engine_bin::open(started)
    }

    fn run_engine(&self, started: &Started) -> anyhow::Result<()> {
        engine_bin::run(started)
    }

    fn run_follower(&self, started: &Started) -> anyhow::Result<()> {
        match started.node.role {
            #[cfg(feature = "web")]
            Role::Web => web::run(started),
            #[cfg(feature = "publisher")]
            Role::Publisher => publisher::run(started),
            #[cfg(feature = "relay")]
            Role::Relay => relay::run(started),
            #[cfg(feature = "reporter")]
            Role::Reporter => reporter::run(started),
            role => run_binary(started, role),
        }
    }

    fn binaries(&self) -> anyhow::Result<PathBuf> {
        launcher::binaries_beside_this_one()
    }

    fn write_development(&self, path: &Path, data: &str) -> anyhow::Result<Configuration> {
        init::write(path, NewCluster { data, ..NewCluster::DEVELOPMENT })
    }

    fn welcome(&self, configuration: &Configuration, path: &Path) -> Option<Welcome> {
        welcome::of(configuration, path)
    }

    fn restore_warning(&self) -> &'static str {
        CONSEQUENCES
    }
}

/// Runs a role that was not compiled into this program, by spawning the role's own binary from the same
/// directory.
fn run_binary(started: &Started, role: Role) -> anyhow::Result<()> {
    let binary = launcher::binaries_beside_this_one()?.join(role.name());
    let mut command = std::process::Command::new(&binary);
    command.arg("--config").arg(&started.description.path).args(["--node", &started.node.name]);
    let missing = || {
        format!(
            "this program was built without the role {role}, and {} cannot be run: build with `--features {role}`",
            binary.display()
        )
    };
    // Release the metrics port, which the child process will bind.
    started.metrics.stop_serving();
    let mut child = command.arg("--with-parent").spawn().with_context(missing)?;
    let status = loop {
        if let Some(status) = child.try_wait()? {
            break status;
        }
        if started.shutdown.requested() {
            let pid = rustix::process::Pid::from_child(&child);
            // Ignore errors, since the child may already have exited.
            let _ = rustix::process::kill_process(pid, rustix::process::Signal::TERM);
            break child.wait()?;
        }
        std::thread::park_timeout(POLL_INTERVAL);
    };
    anyhow::ensure!(status.success(), "{} has exited: {status}", binary.display());
    Ok(())
}

/// `lockstep replay`.
pub(crate) fn replay(args: &ReplayArgs) -> anyhow::Result<()> {
    let replayed = Replayed::<exchange::Exchange> {
        dialect: exchange_config::DIALECT,
        config: |configuration| configuration.map(exchange_state::limits_of).unwrap_or_default(),
        show_event: |event, out| {
            let header = *event.header();
            let (number, session) = ({ header.outbound }, { header.session });
            event.try_for_each_part(|part| {
                anyhow::Ok(writeln!(out, "event {number} to session {session}: {:?}", part.stored()?)?)
            })
        },
    };
    args.run(&replayed, &mut launcher::stdout())
}
