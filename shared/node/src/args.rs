//! The command-line arguments, startup sequence and exit statuses that all node binaries share.

use crate::metrics::Metrics;
use crate::{
    Clock, Configuration, ConfigurationError, Dialect, NodeEntry, Shutdown, disk, health, local_transport,
    logs,
};
use anyhow::Context;
use cluster::Role;
use rustix::fs::Mode;
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::sync::OnceLock;

/// `--config cluster.toml --node NAME`.
#[derive(Clone, Debug, clap::Parser)]
#[command(name = program_name())]
pub struct NodeArgs {
    /// The file that describes the cluster.
    #[arg(long, value_name = "FILE", env = "LOCKSTEP_CONFIG")]
    pub config: PathBuf,
    /// Which of its nodes this is.
    #[arg(long, value_name = "NAME", env = "LOCKSTEP_NODE")]
    pub node: String,
    /// Stop when the process that started this one ends, however it ends.
    #[arg(long)]
    pub with_parent: bool,
}

/// The name of the running program.
#[must_use]
pub fn program_name() -> &'static str {
    static NAME: OnceLock<String> = OnceLock::new();
    NAME.get_or_init(|| {
        let program = std::env::args_os().next().map(PathBuf::from);
        let name = program.as_deref().and_then(Path::file_name);
        name.map_or_else(|| "node".to_owned(), |name| name.to_string_lossy().into_owned())
    })
}

/// A node that is about to run.
#[derive(Clone, Debug)]
pub struct Started {
    /// The cluster's configuration.
    pub description: Configuration,
    /// This node's entry in the configuration.
    pub node: NodeEntry,
    /// The process's clock.
    pub clock: Clock,
    /// Signals that the node should shut down.
    pub shutdown: Shutdown,
    /// The metrics that the node serves.
    pub metrics: Metrics,
    /// The events of the engine in this process, if it has one.
    pub local_events: bus::LocalEvents,
}

impl Started {
    /// Joins the control group, the multicast group on which nodes exchange status and coordination messages.
    /// The node also uses the group to compare its clock with those of other hosts and to probe the links to
    /// them, and learns through it of a sequencer's exit.
    ///
    /// # Errors
    /// A socket cannot be opened.
    pub fn control_group(&self) -> Result<crate::ControlGroup, bus::BusError> {
        let Self { description: configuration, node, clock, .. } = self;
        Ok(configuration
            .control_group(node)?
            .with_clock(configuration, node, *clock)
            .with_probes(configuration, node)
            .with_exit_watch(configuration, node))
    }

    /// Generates a token that distinguishes this process from any earlier, later or concurrent process that
    /// runs as the same node.
    #[must_use]
    pub fn token(&self) -> u64 {
        self.clock.now().0 ^ (u64::from(std::process::id()) << 40)
    }
}

/// Asks the kernel to send SIGTERM to this process when its parent exits for any reason.
///
/// # Errors
/// The kernel rejects the request.
pub fn end_with_parent() -> anyhow::Result<()> {
    rustix::process::set_parent_process_death_signal(Some(rustix::process::Signal::TERM))
        .context("cannot ask the kernel for a signal at the parent's end")
}

/// Denies other users of the host access to the files that this process creates from now on, because they
/// hold customers' orders and balances. The group keeps the rights that the inherited umask gives it, so that
/// operators can still share reports and backups.
pub fn keep_new_files_private() {
    // The umask can be read only by replacing it, so set a strict one in between.
    let inherited = rustix::process::umask(Mode::RWXG | Mode::RWXO);
    rustix::process::umask(inherited | Mode::RWXO);
}

/// Sets up a long-running process and returns its shutdown flag.
///
/// Logging becomes non-blocking. SIGHUP no longer terminates the process, because operators and log rotation
/// send it to request a reload of files.
///
/// # Errors
/// A signal handler cannot be installed, or a thread cannot be started.
pub fn become_service() -> anyhow::Result<Shutdown> {
    keep_new_files_private();
    ::memory::fit_allocator_to_address_space();
    logs::stop_blocking().context("cannot start the thread that writes the log")?;
    signal_hook::flag::register(signal_hook::consts::SIGHUP, std::sync::Arc::default())
        .and_then(|_| Shutdown::on_signals())
        .context("cannot listen for signals")
}

/// Reads the configuration, finds this node in it, and sets up logs, signals, the data directory and metrics.
pub fn start_for(dialect: Dialect, args: &NodeArgs, role: Role) -> anyhow::Result<Started> {
    logs::to_stderr();
    if args.with_parent {
        end_with_parent()?;
    }
    let configuration = Configuration::load_for(dialect, &args.config)?;
    let node = configuration.node(&args.node)?.clone();
    health::this_process().set_node(&node.name);
    if node.role != role {
        let path = args.config.clone();
        return Err(
            ConfigurationError::OtherRole { path, name: node.name, role: node.role, binary: role }.into()
        );
    }
    local_transport::enable(&configuration, |other| other.name == node.name);
    let shutdown = become_service()?;
    let clock = start_process(&configuration, &[&node])?;
    prepare(configuration, node, clock, shutdown, bus::LocalEvents::default())
}

/// Does the once-per-process setup for hosting `nodes` and returns the process clock. This starts host name
/// resolution and peer discovery. If all the nodes are followers, which only consume the cluster's output, it
/// also starts a thread that restarts the process after a large step of the system clock.
///
/// # Errors
/// The host name of one of the nodes does not resolve, a node would be open to the network, or a thread cannot
/// be started.
pub fn start_process(configuration: &Configuration, nodes: &[&NodeEntry]) -> anyhow::Result<Clock> {
    configuration.follow_names(nodes)?;
    configuration.check_exposure(nodes.iter().copied())?;
    configuration.serve_discovery(nodes);
    let clock = Clock::start();
    if nodes.iter().all(|node| node.role.follows()) {
        clock.restart_after_step().context("cannot start the thread that watches the clock")?;
    }
    Ok(clock)
}

/// Sets up a node's data directory and metrics. Call this on the thread that starts the node, since the
/// metrics use [`health::current`].
///
/// # Errors
/// The directory is not writable, or the metrics address cannot be bound.
pub fn prepare(
    configuration: Configuration,
    node: NodeEntry,
    clock: Clock,
    shutdown: Shutdown,
    local_events: bus::LocalEvents,
) -> anyhow::Result<Started> {
    let data = configuration.data_of(&node);
    std::fs::create_dir_all(&data).with_context(|| {
        format!("cannot create the directory {} of node \"{}\"", data.display(), node.name)
    })?;
    let probe = data.join(".writable");
    std::fs::write(&probe, b"").and_then(|()| std::fs::remove_file(&probe)).with_context(|| {
        format!("cannot write into the directory {} of node \"{}\"", data.display(), node.name)
    })?;
    tracing::info!(node = %node.name, role = %node.role, cluster = %configuration.name, address = %node.address, "starting");
    let metrics = Metrics::of(&configuration, &node, health::current(), clock);
    if let Some(address) = node.listeners.metrics {
        metrics.serve(configuration.listen_address(&node, address)).with_context(|| {
            format!("cannot serve the metrics of node \"{}\" at {address} (its field `metrics`)", node.name)
        })?;
    }
    disk::watch(&configuration, &node, &metrics, clock, &shutdown)
        .context("cannot start the thread that reads the sizes of the node's files")?;
    Ok(Started { description: configuration, node, clock, shutdown, metrics, local_events })
}

/// The exit status for an unusable configuration (`EX_CONFIG` in sysexits.h). A service manager need not
/// restart the process, which would fail the same way until an operator changes the configuration.
pub const EXIT_MISCONFIGURED: u8 = 78;
/// The exit status with which a process asks its service manager for a restart (`EX_TEMPFAIL`).
const EXIT_RESTART: u8 = 75;

/// The error for a configuration that is valid by itself but conflicts with the rest of the cluster. The
/// message includes the remedy.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct ConfigurationConflict(pub String);

/// Cleans up before a binary exits and converts its result to an exit status. An error is logged on one line
/// with all its causes.
pub fn exit(result: anyhow::Result<()>) -> ExitCode {
    bus::shared_memory::close();
    let code = match result {
        Ok(()) if crate::clock::is_restarting() => ExitCode::from(EXIT_RESTART),
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            tracing::error!("{error:#}");
            ExitCode::from(exit_code(&error))
        }
    };
    crate::log_queue::flush();
    code
}

/// Like [`exit`], but for interactive commands: the error is printed as the last line, without the log
/// prefix.
pub fn exit_command(result: anyhow::Result<()>) -> ExitCode {
    let error = match result {
        Err(error) if !logs::is_json() => error,
        result => return exit(result),
    };
    bus::shared_memory::close();
    crate::log_queue::flush();
    // If stderr cannot be written, the exit status still reports the failure.
    let _ = writeln!(std::io::stderr(), "{}", crate::console_name::apply(format!("error: {error:#}")));
    ExitCode::from(exit_code(&error))
}

/// Maps a fatal error to the exit status of the process.
pub fn exit_code(error: &anyhow::Error) -> u8 {
    let is_misconfiguration = |cause: &(dyn std::error::Error + 'static)| {
        cause.downcast_ref::<ConfigurationError>().is_some_and(|error| !error.is_unresolved_name())
            || cause.is::<ConfigurationConflict>()
    };
    if error.chain().any(is_misconfiguration) { EXIT_MISCONFIGURED } else { 1 }
}
