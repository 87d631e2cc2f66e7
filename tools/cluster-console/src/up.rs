//! `lockstep up` starts all processes of a cluster on this machine and shows the status of its nodes.

use crate::init::{DATA_DIRECTORY, count};
use crate::restart_delay::RestartDelay;
use crate::{Application, program_name};
use anyhow::Context;
use cluster::Role;
use cluster::closure::{EXCHANGE_BELOW_FLOOR, SERVICE_BELOW_FLOOR};
use cluster::status::Detail;
use launcher::{EndedNode, LocalCluster, stdout};
use node::configuration::Durability;
use node::{Configuration, EXIT_MISCONFIGURED, NodeEntry, Shutdown};
use std::collections::{BTreeMap, BTreeSet};
use std::fs::{File, TryLockError};
use std::io::{IsTerminal, Write};
use std::path::{Path, PathBuf};
use std::time::Duration;
use wire::Nanos;

/// How often the table is printed without a terminal.
const PRINT_INTERVAL: Nanos = Nanos(5 * Nanos::SECOND.0);
/// How often the nodes are polled.
const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// How long a quorum loss must persist before it is shown, since supervisors also report one while loggers
/// are still starting.
const LOSS_DELAY: Nanos = Nanos(3 * Nanos::SECOND.0);

/// The default configuration file.
const DEFAULT_FILE: &str = "cluster.toml";
/// The data directory to use if the name `data` is already taken in the current directory.
const OTHER_DATA_DIRECTORY: &str = "lockstep-data";

/// What to do when a node exits by itself.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, clap::ValueEnum)]
pub enum OnExit {
    /// Start it again after a delay, which grows if it keeps exiting.
    #[default]
    Restart,
    /// Leave it stopped.
    Leave,
    /// Stop all nodes.
    Stop,
}

/// The options of `lockstep up`.
#[derive(Clone, Debug, clap::Args)]
pub struct UpArgs {
    /// The cluster's configuration. If there is no cluster.toml, one for development is written.
    #[arg(long, value_name = "FILE", default_value = DEFAULT_FILE)]
    config: PathBuf,
    /// Fail the startup if no node makes progress for this many seconds.
    #[arg(long, value_name = "SECONDS", default_value_t = 20)]
    patience: u64,
    /// What to do when a node exits by itself. A node that refuses its configuration is not started again.
    #[arg(long, value_enum, default_value_t)]
    on_exit: OnExit,
}

impl UpArgs {
    /// Runs the cluster until Ctrl-C.
    ///
    /// # Errors
    /// The cluster did not come up, a node ended with `--on-exit stop`, or a node did not stop cleanly.
    pub fn run(&self, application: &dyn Application) -> anyhow::Result<()> {
        let configuration = self.configuration(application)?;
        configuration.check_exposure(&configuration.nodes)?;
        node::args::keep_new_files_private();
        let _lock = lock(&configuration.data)?;
        // `LocalCluster` founds a cluster that has never run here.
        if !configuration.has_run_here() {
            backup::check_no_earlier_log(&configuration)?;
        }
        let shutdown = Shutdown::on_signals().context("cannot listen for signals")?;
        writeln!(
            stdout(),
            "starting {} nodes of cluster \"{}\" in {}",
            configuration.nodes.len(),
            configuration.name,
            count(configuration.process_names().len(), "process")
        )?;
        for warning in configuration.process_warnings() {
            writeln!(stdout(), "warning: {warning}")?;
        }
        let welcome = application.welcome(&configuration, &self.config);
        let cluster = LocalCluster::start(configuration, &application.binaries()?)?;
        let mut run = LocalRun {
            cluster,
            welcome,
            on_exit: self.on_exit,
            restarts: Restarts::default(),
            not_restarted: BTreeSet::new(),
            last_exit: None,
        };
        let result = run.wait_until_up(self.patience, &shutdown).and_then(|()| run.show(&shutdown));
        // Defer write errors, so that the cluster is stopped cleanly even if standard output is closed.
        let written = writeln!(stdout(), "stopping");
        let stopped = run.cluster.stop();
        let end = if stopped.is_ok() { "stopped; no process is left" } else { "stopped, not cleanly" };
        let written = written.and_then(|()| writeln!(stdout(), "{end}"));
        result.and(stopped).and(written.map_err(Into::into))
    }
}

impl UpArgs {
    /// Loads the configuration. If the default file does not exist, first generates one for development.
    fn configuration(&self, application: &dyn Application) -> anyhow::Result<Configuration> {
        if self.config != Path::new(DEFAULT_FILE) || self.config.exists() {
            return Ok(Configuration::load_for(application.dialect(), &self.config)?);
        }
        let data = new_data_directory(Path::new("."))?;
        let configuration = application.write_development(&self.config, data)?;
        writeln!(
            stdout(),
            "wrote {DEFAULT_FILE}: a cluster for development, with its files in {data}/ (`{} init --help` shows other kinds)",
            program_name()
        )?;
        Ok(configuration)
    }
}

/// Locks the data directory against a second `lockstep up` until the returned file is dropped.
fn lock(data: &Path) -> anyhow::Result<File> {
    let shown = data.display();
    let directory = std::fs::create_dir_all(data).and_then(|()| File::open(data));
    let directory = directory.with_context(|| format!("cannot use {shown}, which is cluster.data"))?;
    // Fail only if the lock is held. On a file system without lock support, detecting the conflict is left to
    // the nodes.
    anyhow::ensure!(
        !matches!(directory.try_lock(), Err(TryLockError::WouldBlock)),
        "another `lockstep up` runs this cluster, with its files in {shown}: see `lockstep status`, or stop that one first"
    );
    Ok(directory)
}

/// The instructions for the operator when the cluster is blocked until a possible data loss is accepted.
fn loss_text(configuration: &Configuration) -> String {
    let cause = match configuration.log.durability {
        Durability::Written => {
            "The machine has stopped without a shutdown, and log.durability is \"written\": requests that were acknowledged in \
             its last moments may be lost."
        }
        Durability::Synced => {
            "Too many loggers are missing, or have lost their logs: acknowledged requests may be lost."
        }
    };
    let recover = format!("{} recover --config {}", program_name(), configuration.path.display());
    format!(
        "{cause}\nThe cluster waits until you accept that. Leave this running, and type in another terminal:\n\n  \
         {recover}    # shows what is left\n  {recover} --accept-loss --by NAME --why TEXT\n"
    )
}

/// Chooses an unused name in `folder` for a new cluster's data directory. Fails if a cluster's data is
/// already there.
fn new_data_directory(folder: &Path) -> anyhow::Result<&'static str> {
    let names = [DATA_DIRECTORY, OTHER_DATA_DIRECTORY];
    for name in names {
        let mut entries = std::fs::read_dir(folder.join(name)).into_iter().flatten().flatten();
        anyhow::ensure!(
            !entries.any(|node| node.path().join("promise").exists()),
            "there is no {DEFAULT_FILE} here, but {name}/ holds the log of a cluster: name its configuration with --config, or move {name}/ away"
        );
    }
    names.into_iter().find(|name| folder.join(name).symlink_metadata().is_err()).with_context(|| {
        format!("{DATA_DIRECTORY} and {OTHER_DATA_DIRECTORY} exist here already: run `lockstep up` in another folder")
    })
}

struct LocalRun {
    cluster: LocalCluster,
    welcome: Option<Welcome>,
    on_exit: OnExit,
    restarts: Restarts,
    /// The nodes that have exited and will not be restarted.
    not_restarted: BTreeSet<String>,
    /// The last message about a node that exited.
    last_exit: Option<String>,
}

impl LocalRun {
    /// Waits until all nodes are up. Fails after `patience` seconds without progress.
    fn wait_until_up(&mut self, patience: u64, shutdown: &Shutdown) -> anyhow::Result<()> {
        let patience = Nanos(patience.saturating_mul(Nanos::SECOND.0));
        let mut progressed = self.cluster.clock().now();
        let (mut waits_since, mut is_loss_reported) = (None, false);
        loop {
            self.handle_ended_nodes()?;
            let mut missing = self.cluster.board().not_ready();
            // Also wait for the web node to be ready, so that the example commands in the welcome text work
            // immediately.
            if let Some(Welcome { web, .. }) = &self.welcome
                && self.cluster.board().status(web.id).is_some_and(|status| status.unready().is_some())
            {
                missing.push(web.name.clone());
            }
            missing.retain(|name| !self.not_restarted.contains(name));
            if missing.is_empty() && !self.cluster.is_empty() {
                break;
            }
            let now = self.cluster.clock().now();
            waits_since = self.supervisors_wait().then(|| waits_since.unwrap_or(now));
            if self.cluster.has_progressed() || waits_since.is_some() {
                progressed = now;
            }
            if !is_loss_reported && waits_since.is_some_and(|since| now.since(since) >= LOSS_DELAY) {
                is_loss_reported = true;
                writeln!(stdout(), "{}", loss_text(self.cluster.configuration()))?;
            }
            anyhow::ensure!(!shutdown.requested(), "stopped while the cluster came up");
            anyhow::ensure!(
                now.since(progressed) < patience && !self.cluster.is_empty(),
                "the cluster does not come up: {} not up, and no node has made progress for {} s{}{}",
                if missing.is_empty() {
                    "all nodes have exited, none is".to_owned()
                } else {
                    missing.join(", ")
                },
                now.since(progressed).0 / Nanos::SECOND.0,
                self.last_exit.as_ref().map_or_else(String::new, |message| format!("; {message}")),
                self.first_problem().map_or_else(String::new, |problem| format!("; {problem}"))
            );
            std::thread::park_timeout(POLL_INTERVAL);
        }
        let clients =
            if self.cluster.configuration().schema().name().is_some() { "clients" } else { "FIX clients" };
        for node in &self.cluster.configuration().nodes {
            if let Some(fix) = node.listeners.fix.filter(|_| !self.not_restarted.contains(&node.name)) {
                writeln!(stdout(), "{} takes {clients} at {fix}", node.name)?;
            }
            if let Some(tls) = node.listeners.fix_tls.filter(|_| !self.not_restarted.contains(&node.name)) {
                writeln!(stdout(), "{} takes {clients} over TLS at {tls}", node.name)?;
            }
        }
        if let Some(closure) = self.cluster.board().closure() {
            let next = node::console_name::apply(cluster::closure::NEXT_STEP.to_owned());
            writeln!(stdout(), "The cluster is {closure}. {next}")?;
        }
        let is_below_floor =
            |problem: &String| [EXCHANGE_BELOW_FLOOR, SERVICE_BELOW_FLOOR].contains(&problem.as_str());
        let nodes = self.cluster.configuration().nodes.iter();
        if let Some(problem) =
            nodes.flat_map(|node| self.cluster.board().problems(node.id)).find(is_below_floor)
        {
            writeln!(stdout(), "PROBLEM: {problem}")?;
        }
        Ok(())
    }

    /// A problem that some node reports, with that node's name.
    fn first_problem(&self) -> Option<String> {
        let problem = |node: &NodeEntry| {
            Some(format!("{}: {}", node.name, self.cluster.board().problems(node.id).into_iter().next()?))
        };
        self.cluster.configuration().nodes.iter().find_map(problem)
    }

    /// Whether all loggers are running but the supervisors still lack a quorum of voters.
    fn supervisors_wait(&self) -> bool {
        let (configuration, board) = (self.cluster.configuration(), self.cluster.board());
        let detail = |node: &NodeEntry| board.status(node.id).map(|status| &status.detail);
        configuration.nodes_of(Role::Logger).all(|logger| detail(logger).is_some())
            && configuration
                .nodes
                .iter()
                .any(|node| matches!(detail(node), Some(Detail::Supervisor { waits: true, .. })))
    }

    /// Supervises the cluster until Ctrl-C. The periodic status table is omitted on a terminal, where it
    /// would scroll away the example commands.
    fn show(&mut self, shutdown: &Shutdown) -> anyhow::Result<()> {
        let is_terminal = std::io::stdout().is_terminal();
        if let Some(welcome) = self.welcome.take() {
            writeln!(stdout(), "{}", welcome.text)?;
        }
        if is_terminal {
            writeln!(stdout(), "Ctrl-C stops the cluster. `{} status` shows its nodes.", program_name())?;
        }
        let mut print_at = Nanos(0);
        while !shutdown.requested() {
            self.handle_ended_nodes()?;
            let now = self.cluster.clock().now();
            if !is_terminal && now >= print_at {
                print_at = now.saturating_add(PRINT_INTERVAL);
                writeln!(stdout(), "{}", node::console_name::apply(self.cluster.board().table(now)))?;
            }
            std::thread::park_timeout(POLL_INTERVAL);
        }
        Ok(())
    }

    /// Reports the nodes that have exited, and restarts those whose backoff has elapsed.
    fn handle_ended_nodes(&mut self) -> anyhow::Result<()> {
        let mut reported = BTreeSet::new();
        for ended in self.cluster.take_ended()? {
            let now = self.cluster.clock().now();
            let delay = match self.on_exit {
                OnExit::Stop => anyhow::bail!("{}", ended.words),
                OnExit::Leave => None,
                OnExit::Restart => self.restarts.handle(now, &ended),
            };
            let next = match delay {
                Some(delay) => format!("it is started again in {} s", delay.0 / Nanos::SECOND.0),
                None => {
                    self.not_restarted.insert(ended.node.name.clone());
                    "the others continue without it".to_owned()
                }
            };
            // When a shared process exits, print one message rather than one per node.
            if ended.process.as_ref().is_some_and(|process| !reported.insert(process.clone())) {
                continue;
            }
            let message = format!("{}\n    {next}", ended.words);
            writeln!(stdout(), "{message}")?;
            self.last_exit = Some(message);
        }
        for node in self.restarts.due(self.cluster.clock().now()) {
            self.cluster.start_node(&node)?;
        }
        Ok(())
    }
}

/// Schedules the restarts of exited nodes, with exponential backoff.
#[derive(Debug, Default)]
struct Restarts {
    delays: BTreeMap<String, RestartDelay>,
    waiting: Vec<(Nanos, NodeEntry)>,
}

impl Restarts {
    /// Schedules the restart of an exited node and returns the delay. Returns `None` for a configuration
    /// error, which a restart would not fix.
    fn handle(&mut self, now: Nanos, ended: &EndedNode) -> Option<Nanos> {
        if ended.status.code() == Some(i32::from(EXIT_MISCONFIGURED)) {
            return None;
        }
        let delay = self.delays.entry(ended.node.name.clone()).or_default().after_failure(now);
        self.waiting.push((now.saturating_add(delay), ended.node.clone()));
        Some(delay)
    }

    /// Removes and returns the nodes whose restart is due.
    fn due(&mut self, now: Nanos) -> Vec<NodeEntry> {
        let (due, waiting) = std::mem::take(&mut self.waiting).into_iter().partition(|(at, _)| *at <= now);
        self.waiting = waiting;
        let due: Vec<(Nanos, NodeEntry)> = due;
        due.into_iter().map(|(_, node)| node).collect()
    }
}

/// The getting-started message for a cluster that has the API key generated by `lockstep init`. The tokens of
/// other keys are never printed.
pub struct Welcome {
    /// The web node that the example commands use.
    pub web: NodeEntry,
    /// The message to print.
    pub text: String,
}

#[cfg(test)]
mod tests {
    use super::*;
    use exchange_config::ExchangeConfiguration as _;
    use launcher::LocalPlan;
    use std::os::unix::process::ExitStatusExt as _;
    use std::path::Path;
    use std::process::ExitStatus;

    #[test]
    fn the_delay_before_a_restart_grows_and_a_node_that_refuses_its_configuration_is_not_restarted() {
        let text = LocalPlan::default().text().unwrap();
        let configuration = Configuration::parse(Path::new("cluster.toml"), &text).unwrap();
        let node = configuration.node("logger-1").unwrap();
        let ended = |code: u8| EndedNode {
            node: node.clone(),
            status: ExitStatus::from_raw(i32::from(code) << 8),
            words: String::new(),
            process: None,
        };
        let (mut restarts, mut now) = (Restarts::default(), Nanos(5 * Nanos::SECOND.0));
        let mut delays = Vec::new();
        for _ in 0..8 {
            let delay = restarts.handle(now, &ended(1)).unwrap();
            delays.push(delay.0 / Nanos::SECOND.0);
            assert!(restarts.due(Nanos(now.0 + delay.0 - 1)).is_empty());
            now = now.saturating_add(delay);
            assert_eq!(restarts.due(now).len(), 1);
        }
        assert_eq!(delays, [1, 2, 4, 8, 16, 32, 60, 60]);
        now = now.saturating_add(Nanos(60 * Nanos::SECOND.0));
        assert_eq!(restarts.handle(now, &ended(1)), Some(Nanos::SECOND));
        assert_eq!(restarts.handle(now, &ended(EXIT_MISCONFIGURED)), None);
    }
}
