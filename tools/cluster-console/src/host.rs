//! `lockstep node`: runs one node, or all nodes of a `[[process]]`, until the process is asked to stop.
//!
//! Nodes behave the same in a shared process as they do alone: each has its own data directory, metrics and
//! log prefix. To keep latency low, they exchange datagrams through memory ([`local_transport`]), and nodes
//! on the same thread run in the order in which a request passes through them. Failures are isolated: a
//! failed node is restarted with exponential backoff while the others keep running.

use crate::Application;
use crate::restart_delay::RestartDelay;
use anyhow::Context;
use cluster::Role;
use node::configuration::ProcessEntry;
use node::health::Health;
use node::metrics::ProcessProbe;
use node::shared_thread::{EndedService, ServiceFailure, SharedService, SharedThread};
use node::{
    Clock, Configuration, LocalEvents, Metrics, NodeEntry, Service, Shutdown, Started, StatusPublisher,
    health, local_transport,
};
use std::collections::BTreeMap;
use std::io::{BufRead, Write};
use std::net::SocketAddr;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::PathBuf;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use watch::board::StatusBoard;
use wire::Nanos;

/// How long a graceful shutdown may take, not counting the time allowed for the leading sequencer and the hot
/// engine to hand over to their standbys. If nodes are still running after that, the process exits without
/// waiting for them.
const STOP_TIMEOUT: Nanos = Nanos(10 * Nanos::SECOND.0);

/// The order in which roles are stopped. Gateways go first among the core roles, so that clients are logged
/// out. The sequencer and engine hand over while the supervisor and logger are still running. Loggers stop
/// last, so that they store everything that was sequenced.
const STOP_ORDER: [Role; 9] = [
    Role::Web,
    Role::Publisher,
    Role::Reporter,
    Role::Relay,
    Role::Gateway,
    Role::Sequencer,
    Role::Engine,
    Role::Supervisor,
    Role::Logger,
];

/// The options of `lockstep node`.
#[derive(Clone, Debug, clap::Args)]
pub struct HostArgs {
    /// The cluster's configuration.
    #[arg(long, value_name = "FILE", default_value = "cluster.toml")]
    config: PathBuf,
    /// The name of the node, or of the process whose nodes are to run.
    #[arg(long, value_name = "NAME", env = "LOCKSTEP_NODE")]
    node: String,
    /// Answer /healthz and /readyz for all its nodes at this address, as in 0.0.0.0:9464.
    #[arg(long, value_name = "ADDRESS", env = "LOCKSTEP_HEALTH")]
    health: Option<SocketAddr>,
    /// Stop when the process that started this one ends, however it ends.
    #[arg(long, hide = true)]
    with_parent: bool,
    /// Obey lines on standard input, `kill NODE`, `stop NODE` and `start NODE`, and report the end of a node
    /// on standard output instead of starting it again.
    #[arg(long, hide = true)]
    commands: bool,
}

impl HostArgs {
    fn probe<'a>(&self, nodes: impl IntoIterator<Item = &'a NodeEntry>) -> anyhow::Result<ProcessProbe> {
        let probe = ProcessProbe::new(nodes);
        if let Some(address) = self.health {
            probe.serve(address).with_context(|| format!("cannot listen at {address} (--health)"))?;
        }
        Ok(probe)
    }

    /// Fails if the cluster runs an earlier release that `node` must not join. A parent such as `lockstep up` starts all
    /// nodes itself, so its children save the time of listening.
    fn check_floor(&self, configuration: &Configuration, node: &NodeEntry) -> anyhow::Result<()> {
        if self.with_parent {
            return Ok(());
        }
        // If no socket can be opened, the node fails next, with an error that names the setting to correct.
        let board = StatusBoard::open(configuration, Some(configuration.interface_of(node)));
        board.map_or(Ok(()), StatusBoard::check_floor)
    }
}

/// Runs the node or the process.
pub fn run(application: &'static dyn Application, arguments: &HostArgs) -> anyhow::Result<()> {
    let dialect = application.dialect();
    let mut configuration = Configuration::load_for(dialect, &arguments.config)?;
    if let Some(mut process) = configuration.process(&arguments.node).cloned() {
        let cores = std::thread::available_parallelism().map_or(1, usize::from);
        process.threads = configuration.threads_of(&process, cores);
        // Write the chosen thread layout back into the configuration, because nodes use it to decide whether
        // to bundle their datagrams.
        let own = configuration.processes.iter_mut().filter(|other| other.name == process.name);
        own.for_each(|own| own.clone_from(&process));
        if arguments.with_parent {
            node::args::end_with_parent()?;
        }
        health::this_process().set_node(&process.name);
        let probe = arguments.probe(configuration.nodes.iter().filter(|node| process.hosts(&node.name)))?;
        let host = HostProcess::start(application, configuration, &process, probe, arguments.commands)?;
        if let Some(node) = host.nodes.values().next() {
            arguments.check_floor(&host.configuration, &node.entry)?;
        }
        return host.run();
    }
    let entry = configuration.node(&arguments.node)?;
    let node = node::NodeArgs {
        config: arguments.config.clone(),
        node: arguments.node.clone(),
        with_parent: arguments.with_parent,
    };
    let (probe, started) = (arguments.probe([entry])?, node::args::start_for(dialect, &node, entry.role)?);
    arguments.check_floor(&started.description, &started.node)?;
    probe.watch(&started);
    run_role(application, &started)
}

/// Runs a node with threads of its own until it is asked to stop.
pub fn run_role(application: &'static dyn Application, started: &Started) -> anyhow::Result<()> {
    if started.node.role == Role::Engine {
        return application.run_engine(started);
    }
    match open_service(application, started) {
        Some(service) => node::serve(service?, started),
        None => application.run_follower(started),
    }
}

/// Whether nodes of this role are driven by a polling loop (a duty cycle), so that several can share one
/// thread.
const fn has_duty_cycle(role: Role) -> bool {
    matches!(role, Role::Sequencer | Role::Engine | Role::Logger | Role::Gateway | Role::Supervisor)
}

/// The order in which roles run within one cycle of a shared thread. It follows the path of a client request,
/// so that the request is processed in one cycle and its response is sent in the next. Loggers run before
/// engines, because other processes may be waiting for their acknowledgement.
const fn cycle_order(role: Role) -> u8 {
    match role {
        Role::Gateway => 0,
        Role::Sequencer => 1,
        Role::Logger => 2,
        Role::Engine => 3,
        _ => 4,
    }
}

/// Opens a node as a duty cycle service. Returns `None` for roles that run their own threads.
fn open_service(
    application: &'static dyn Application,
    started: &Started,
) -> Option<anyhow::Result<Box<dyn Service>>> {
    match started.node.role {
        Role::Sequencer => Some(sequencer::open(started, application.agenda(&started.description))),
        Role::Engine => Some(application.open_engine(started)),
        Role::Logger => Some(logger::open(started, application.replayer(&started.description))),
        Role::Gateway => Some(application.open_gateway(started)),
        Role::Supervisor => Some(supervisor::open(started)),
        Role::Web | Role::Publisher | Role::Relay | Role::Reporter => None,
    }
}

/// A notification to the main thread, which supervises the process's nodes.
enum Event {
    /// A node on a shared thread has exited.
    ServiceEnded(EndedService),
    /// A node failed to open, or a node that runs on its own thread has exited.
    Ended { node: String, result: anyhow::Result<()> },
    /// A line of standard input.
    Command(String),
    /// A signal has asked the process to stop.
    Signal,
}

/// The handles for controlling a running node.
#[derive(Clone, Debug, Default)]
struct Running {
    /// Requests a graceful shutdown.
    shutdown: Shutdown,
    /// Requests an immediate stop.
    abort: Shutdown,
    /// The node's metrics, which are set while it is being opened.
    metrics: Arc<OnceLock<Metrics>>,
}

#[derive(Debug)]
enum State {
    /// The node is starting or running.
    Active(Running),
    /// The node has failed and will be restarted at the given time.
    Waiting(Nanos),
    /// The node has exited and will not be restarted automatically.
    Ended,
}

/// Tells the cluster why a node does not run. To the other nodes, a failed node looks like a failed network.
#[derive(Debug)]
struct FailureReport {
    publisher: StatusPublisher,
    text: String,
}

/// A node of this process.
#[derive(Debug)]
struct HostedNode {
    entry: NodeEntry,
    /// The index of the node's shared thread.
    thread: usize,
    health: &'static Health,
    state: State,
    /// Set from the node's failure until its next start.
    failure: Option<FailureReport>,
    /// When the node was last started.
    began: Nanos,
    delay: RestartDelay,
}

struct HostProcess {
    application: &'static dyn Application,
    configuration: Configuration,
    clock: Clock,
    shutdown: Shutdown,
    threads: Vec<SharedThread>,
    nodes: BTreeMap<String, HostedNode>,
    events: Receiver<Event>,
    sender: Sender<Event>,
    /// Whether nodes are restarted by commands on standard input (`--commands`) instead of automatically.
    commands: bool,
    failed_to_stop: bool,
    local_events: LocalEvents,
    probe: ProcessProbe,
}

impl HostProcess {
    fn start(
        application: &'static dyn Application,
        configuration: Configuration,
        process: &ProcessEntry,
        probe: ProcessProbe,
        commands: bool,
    ) -> anyhow::Result<Self> {
        local_transport::enable(&configuration, |node| process.hosts(&node.name));
        let shutdown = node::args::become_service()?;
        let hosted: Vec<_> = configuration.nodes.iter().filter(|node| process.hosts(&node.name)).collect();
        let clock = node::args::start_process(&configuration, &hosted)?;
        let (sender, events) = channel();
        let signals = sender.clone();
        node::process::notify_on_stop_signals(move || drop(signals.send(Event::Signal)))
            .context("cannot listen for signals")?;
        let mut host = Self {
            application,
            clock,
            shutdown,
            threads: Vec::new(),
            nodes: BTreeMap::new(),
            events,
            sender,
            commands,
            failed_to_stop: false,
            local_events: LocalEvents::default(),
            probe,
            configuration,
        };
        for (thread, names) in process.threads.iter().enumerate() {
            let entries: Vec<_> =
                names.iter().map(|name| host.configuration.node(name).cloned()).collect::<Result<_, _>>()?;
            // The thread takes its idle strategy, affinity and priority from its first node that has a duty
            // cycle.
            let config = entries.iter().find(|entry| has_duty_cycle(entry.role));
            let ended = host.sender.clone();
            host.threads.push(
                SharedThread::start(
                    &format!("nodes-{}", thread + 1),
                    config.map_or(node::ThreadConfig::ORDINARY, |entry| entry.thread(0)),
                    clock,
                    move |service| drop(ended.send(Event::ServiceEnded(service))),
                )
                .context("cannot start a thread for nodes")?,
            );
            for entry in entries {
                let health: &'static Health = Box::leak(Box::new(Health::of_node(&entry.name)));
                let hosted = HostedNode {
                    thread,
                    health,
                    state: State::Ended,
                    failure: None,
                    began: Nanos(0),
                    delay: RestartDelay::default(),
                    entry,
                };
                host.nodes.insert(hosted.entry.name.clone(), hosted);
            }
        }
        if commands {
            let sender = host.sender.clone();
            std::thread::Builder::new().name("commands".to_owned()).spawn(move || {
                for line in std::io::stdin().lock().lines().map_while(Result::ok) {
                    if sender.send(Event::Command(line)).is_err() {
                        return;
                    }
                }
            })?;
        }
        Ok(host)
    }

    fn run(mut self) -> anyhow::Result<()> {
        let names: Vec<_> = self.nodes.keys().cloned().collect();
        for name in &names {
            self.start_node(name)?;
        }
        let mut last_error = None;
        while !self.shutdown.requested() {
            let restarts = self.nodes.values().filter_map(|node| match node.state {
                State::Waiting(at) => Some(at),
                State::Active(_) | State::Ended => None,
            });
            let has_failures = self.nodes.values().any(|node| node.failure.is_some());
            let report =
                has_failures.then(|| self.clock.now().saturating_add(self.configuration.timing.status));
            if let Some(event) = self.next_event(restarts.chain(report).min().unwrap_or(Nanos(u64::MAX))) {
                last_error = self.handle(event)?.or(last_error);
            }
            let now = self.clock.now();
            for FailureReport { publisher, text } in
                self.nodes.values_mut().flat_map(|node| &mut node.failure)
            {
                publisher.publish_failure(now, text);
            }
            let due = |node: &&HostedNode| matches!(node.state, State::Waiting(at) if at <= now);
            let due: Vec<_> = self.nodes.values().filter(due).map(|node| node.entry.name.clone()).collect();
            for name in due {
                self.start_node(&name)?;
            }
            let all_ended = self.nodes.values().all(|node| matches!(node.state, State::Ended));
            if all_ended && !self.commands {
                return Err(
                    last_error.unwrap_or_else(|| anyhow::anyhow!("all nodes of this process have exited"))
                );
            }
        }
        self.stop()
    }

    fn next_event(&self, deadline: Nanos) -> Option<Event> {
        self.events.recv_timeout(Duration::from_nanos(deadline.since(self.clock.now()).0)).ok()
    }

    /// Starts a node. Opening it can be slow, so that happens on a new thread. Once open, a node with a duty
    /// cycle moves to the thread that it shares with other nodes.
    fn start_node(&mut self, name: &str) -> anyhow::Result<()> {
        let Some(node) = self.nodes.get_mut(name) else { return Ok(()) };
        if node.began != Nanos(0) {
            node.health.restart();
        }
        (node.began, node.failure) = (self.clock.now(), None);
        let running = Running::default();
        node.state = State::Active(running.clone());
        let opening = Opening {
            application: self.application,
            configuration: self.configuration.clone(),
            entry: node.entry.clone(),
            clock: self.clock,
            health: node.health,
            running,
            thread: self.threads[node.thread].clone(),
            events: self.sender.clone(),
            probe: self.probe.clone(),
            local_events: self.local_events.clone(),
        };
        std::thread::Builder::new()
            .name(name.to_owned())
            .spawn(move || opening.run())
            .with_context(|| format!("cannot start a thread for {name}"))?;
        Ok(())
    }

    /// Handles one event. Returns `Some` with the node's error if a node has failed and will not be
    /// restarted.
    fn handle(&mut self, event: Event) -> anyhow::Result<Option<anyhow::Error>> {
        match event {
            Event::ServiceEnded(EndedService { node, service, result }) => {
                if let Some(node) = self.nodes.get(&node) {
                    health::set_current(node.health);
                }
                let result = match result {
                    Ok(()) => service.close(),
                    Err(failure) => {
                        // Request shutdown before dropping the service, so that its helper threads exit.
                        self.running(&node).iter().for_each(|running| running.shutdown.request());
                        drop(service);
                        Err(failure.into())
                    }
                };
                Ok(self.handle_end(&node, result))
            }
            Event::Ended { node, result } => Ok(self.handle_end(&node, result)),
            Event::Command(line) => self.obey(&line).map(|()| None),
            Event::Signal => Ok(None),
        }
    }

    fn running(&self, name: &str) -> Option<Running> {
        match &self.nodes.get(name)?.state {
            State::Active(running) => Some(running.clone()),
            State::Waiting(_) | State::Ended => None,
        }
    }

    /// Handles a node's exit: reports it, schedules a restart, or leaves the node stopped.
    fn handle_end(&mut self, name: &str, result: anyhow::Result<()>) -> Option<anyhow::Error> {
        let (now, commands, stopping) = (self.clock.now(), self.commands, self.shutdown.requested());
        let node = self.nodes.get_mut(name)?;
        health::set_current(node.health);
        let asked = match &node.state {
            State::Active(running) => {
                running.metrics.get().into_iter().for_each(Metrics::stop_serving);
                running.shutdown.requested()
            }
            State::Waiting(_) | State::Ended => false,
        };
        let error = match result {
            Ok(()) if stopping || asked => {
                node.state = State::Ended;
                if commands {
                    report_end(name, "0");
                }
                return None;
            }
            Ok(()) => anyhow::anyhow!("it has exited without a request"),
            Err(error) => error,
        };
        let code = node::exit_code(&error);
        if commands {
            tracing::error!("{name} has ended: {error:#}");
            node.state = State::Ended;
            report_end(name, &code.to_string());
            return None;
        }
        let text = format!("this node has ended: {error:#}");
        node.health.set_problem("ended", Some(text.clone()));
        // If no socket can be opened, the log and `/readyz` still give the reason.
        let publisher = StatusPublisher::open(&self.configuration, &node.entry).ok();
        node.failure = publisher.map(|publisher| FailureReport { publisher, text });
        if stopping || code == node::EXIT_MISCONFIGURED {
            tracing::error!("{name} has exited, and the others continue without it: {error:#}");
            self.failed_to_stop |= stopping;
            node.state = State::Ended;
            return Some(error);
        }
        let delay = node.delay.after_failure(now);
        node.state = State::Waiting(now.saturating_add(delay));
        let seconds = delay.0 / Nanos::SECOND.0;
        tracing::error!(
            "{name} has ended and is started again in {seconds} s; the others continue: {error:#}"
        );
        None
    }

    /// Executes a `start`, `stop` or `kill` command from standard input.
    fn obey(&mut self, line: &str) -> anyhow::Result<()> {
        let (verb, name) = line.split_once(' ').unwrap_or((line, ""));
        if !self.nodes.contains_key(name) {
            tracing::warn!("no node of this process is called \"{name}\"");
            return Ok(());
        }
        match (verb, self.running(name)) {
            ("start", None) => self.start_node(name)?,
            ("kill", Some(running)) => {
                running.abort.request();
                // A node that runs its own threads cannot be aborted, so also request a graceful shutdown.
                running.shutdown.request();
            }
            ("stop", Some(running)) => running.shutdown.request(),
            _ => tracing::warn!("cannot {line}"),
        }
        self.wake_threads();
        Ok(())
    }

    fn wake_threads(&self) {
        self.threads.iter().for_each(SharedThread::wake);
    }

    /// Stops all nodes, one role at a time.
    fn stop(mut self) -> anyhow::Result<()> {
        // Before it stops, a leading sequencer waits up to `timing.failover` for a standby to take over. A hot
        // engine then does the same. Extend the deadline by these two waits. Otherwise they could use it up,
        // and the process would exit before the logger, which stops last, has synced its log to disk.
        let handovers = Nanos(2 * self.configuration.timing.failover.0);
        let until = self.clock.now().saturating_add(handovers).saturating_add(STOP_TIMEOUT);
        for role in STOP_ORDER {
            let nodes = self.nodes.values().filter(|node| node.entry.role == role);
            let names: Vec<_> = nodes.map(|node| node.entry.name.clone()).collect();
            for name in &names {
                if let Some(running) = self.running(name) {
                    running.shutdown.request();
                }
            }
            self.wake_threads();
            while names.iter().any(|name| self.running(name).is_some()) {
                anyhow::ensure!(
                    self.clock.now() < until,
                    "{} did not stop in time, so the process exits without stopping its remaining nodes",
                    names.join(", ")
                );
                if let Some(event) = self.next_event(until) {
                    self.handle(event)?;
                }
            }
        }
        anyhow::ensure!(!self.failed_to_stop, "not all nodes have exited cleanly");
        Ok(())
    }
}

/// Everything that a new thread needs to open a node.
struct Opening {
    application: &'static dyn Application,
    configuration: Configuration,
    entry: NodeEntry,
    clock: Clock,
    health: &'static Health,
    running: Running,
    thread: SharedThread,
    events: Sender<Event>,
    probe: ProcessProbe,
    local_events: LocalEvents,
}

impl Opening {
    fn run(self) {
        health::set_current(self.health);
        let (events, node) = (self.events.clone(), self.entry.name.clone());
        // Confine a panic to this node. The panic hook has already logged the message.
        let opened = catch_unwind(AssertUnwindSafe(|| self.open()))
            .unwrap_or_else(|_| Err(ServiceFailure::Panic.into()));
        if let Some(result) = opened.transpose() {
            // The send fails only if the process is already exiting.
            let _ = events.send(Event::Ended { node, result });
        }
    }

    /// Opens the node. A node with a duty cycle is handed to its shared thread, and the result is `None`. Any
    /// other node runs here until it exits.
    fn open(self) -> anyhow::Result<Option<()>> {
        let Self {
            application,
            configuration,
            entry,
            clock,
            health,
            running,
            thread,
            probe,
            local_events,
            ..
        } = self;
        let Running { shutdown, abort, metrics } = running;
        let (node, order) = (entry.name.clone(), cycle_order(entry.role));
        let started = node::args::prepare(configuration, entry, clock, shutdown.clone(), local_events)?;
        probe.watch(&started);
        // Setting the `OnceLock` cannot fail, because every start or restart of a node gets a new one.
        let _ = metrics.set(started.metrics.clone());
        let Some(service) = open_service(application, &started) else {
            return run_role(application, &started).map(Some);
        };
        thread.add(SharedService {
            node,
            order,
            may_block: started.node.role == Role::Logger,
            service: service?,
            shutdown,
            abort,
            health,
        });
        Ok(None)
    }
}

/// Reports a node's exit to the parent process on standard output.
fn report_end(node: &str, code: &str) {
    let mut out = std::io::stdout().lock();
    // Ignore errors, since the parent may already have exited.
    let _ = writeln!(out, "ended {node} {code}").and_then(|()| out.flush());
}
