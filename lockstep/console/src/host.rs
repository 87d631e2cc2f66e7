//! `lockstep node`: runs one node, or all nodes of a `[[process]]`, until the process is asked to stop.
//!
//! The nodes of a process are the same as alone: each has its directory, its metrics and its lines in the log. They exchange
//! datagrams through memory ([`local_transport`]). A node that fails ends alone, and is started again while the others go on.

use crate::Application;
use anyhow::Context;
use cluster::Role;
use node::configuration::ProcessEntry;
use node::health::Health;
use node::metrics::ProcessProbe;
use node::shared_thread::{EndedService, ServiceFailure, SharedService, SharedThread};
use node::{Clock, Configuration, Metrics, NodeEntry, Service, Shutdown, Started, health, local_transport};
use std::collections::BTreeMap;
use std::io::{BufRead, Write};
use std::net::SocketAddr;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::PathBuf;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use wire::Nanos;

/// The delay before a node that has failed is started again. It doubles with each further failure, up to the longest one, and
/// restarts after a run of that length.
const FIRST_DELAY: Nanos = Nanos::SECOND;
const LONGEST_DELAY: Nanos = Nanos(60 * Nanos::SECOND.0);
/// Nodes that have not ended so long after the request are left behind.
const STOP_TIMEOUT: Nanos = Nanos(10 * Nanos::SECOND.0);

/// Gateways end first, so that clients are logged out. Sequencer and engine hand over while supervisor and logger
/// still run. Loggers end last, so that they keep everything that was sequenced.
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
    /// Obey lines on standard input, `kill NODE`, `stop NODE` and `start NODE`, and report the end of a node on standard output
    /// instead of starting it again.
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
}

/// Runs the node or the process.
pub fn run(application: &'static dyn Application, arguments: &HostArgs) -> anyhow::Result<()> {
    let schema = application.schema();
    let mut configuration = Configuration::load_for(schema, &arguments.config)?;
    if let Some(mut process) = configuration.process(&arguments.node).cloned() {
        let cores = std::thread::available_parallelism().map_or(1, usize::from);
        process.threads = configuration.threads_of(&process, cores);
        // Nodes bundle their datagrams with those of their thread.
        let own = configuration.processes.iter_mut().filter(|other| other.name == process.name);
        own.for_each(|own| own.clone_from(&process));
        if arguments.with_parent {
            node::args::end_with_parent()?;
        }
        health::this_process().set_node(&process.name);
        let probe = arguments.probe(configuration.nodes.iter().filter(|node| process.hosts(&node.name)))?;
        return HostProcess::start(application, configuration, &process, probe, arguments.commands)?.run();
    }
    let entry = configuration.node(&arguments.node)?;
    let node = node::NodeArgs {
        config: arguments.config.clone(),
        node: arguments.node.clone(),
        with_parent: arguments.with_parent,
    };
    let (probe, started) = (arguments.probe([entry])?, node::args::start_for(schema, &node, entry.role)?);
    probe.watch(&started);
    run_role(application, &started)
}

/// Runs a node with threads of its own until it is asked to stop.
fn run_role(application: &'static dyn Application, started: &Started) -> anyhow::Result<()> {
    if started.node.role == Role::Engine {
        return application.run_engine(started);
    }
    match open_service(application, started) {
        Some(service) => node::serve(service?, started),
        None => application.run_follower(started),
    }
}

/// Whether nodes of this role can share a thread. Others have threads of their own.
const fn has_duty_cycle(role: Role) -> bool {
    matches!(role, Role::Sequencer | Role::Engine | Role::Logger | Role::Gateway | Role::Supervisor)
}

/// The place of a node in each cycle of a shared thread: in the order in which the nodes pass a client's request on, so that it
/// needs one cycle, and its answer the next. Loggers come before engines, since other processes may wait for the acknowledgement.
const fn cycle_order(role: Role) -> u8 {
    match role {
        Role::Gateway => 0,
        Role::Sequencer => 1,
        Role::Logger => 2,
        Role::Engine => 3,
        _ => 4,
    }
}

/// Opens a node that works in duty cycles; `None` for a role that has threads of its own.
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

/// What happens to the nodes of the process.
enum Event {
    /// The service of a shared thread has ended.
    ServiceEnded(EndedService),
    /// A node could not be opened, or has ended with its own thread.
    Ended { node: String, result: anyhow::Result<()> },
    /// A line of standard input.
    Command(String),
    /// A signal has asked the process to stop.
    Signal,
}

/// What a node that runs is reached by.
#[derive(Clone, Debug, Default)]
struct Running {
    /// The request to finish and to end.
    shutdown: Shutdown,
    /// The request to end at once.
    abort: Shutdown,
    /// Its metrics, once it is being opened.
    metrics: Arc<OnceLock<Metrics>>,
}

#[derive(Debug)]
enum State {
    /// It is being opened or runs.
    Active(Running),
    /// It has failed, and is started again then.
    Waiting(Nanos),
    /// It has ended, and stays so.
    Ended,
}

/// A node of this process.
#[derive(Debug)]
struct HostedNode {
    entry: NodeEntry,
    /// The index of its thread.
    thread: usize,
    health: &'static Health,
    state: State,
    /// When it was started last, and the delay before that.
    began: Nanos,
    delay: Nanos,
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
    /// Standard input decides what is started again.
    commands: bool,
    failed_to_stop: bool,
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
            probe,
            configuration,
        };
        for (thread, names) in process.threads.iter().enumerate() {
            let entries: Vec<_> =
                names.iter().map(|name| host.configuration.node(name).cloned()).collect::<Result<_, _>>()?;
            // The first node that works in duty cycles says how their thread waits, and where it runs.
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
                    began: Nanos(0),
                    delay: Nanos(0),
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
            if let Some(event) = self.next_event(restarts.min().unwrap_or(Nanos(u64::MAX))) {
                last_error = self.handle(event)?.or(last_error);
            }
            let now = self.clock.now();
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

    /// Opens a node in a thread of its own, since that may take long. Then it works in its shared thread.
    fn start_node(&mut self, name: &str) -> anyhow::Result<()> {
        let Some(node) = self.nodes.get_mut(name) else { return Ok(()) };
        if node.began != Nanos(0) {
            node.health.restart();
        }
        node.began = self.clock.now();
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
        };
        std::thread::Builder::new()
            .name(name.to_owned())
            .spawn(move || opening.run())
            .with_context(|| format!("cannot start a thread for {name}"))?;
        Ok(())
    }

    /// Returns the error if a node has ended and is not started again.
    fn handle(&mut self, event: Event) -> anyhow::Result<Option<anyhow::Error>> {
        match event {
            Event::ServiceEnded(EndedService { node, service, result }) => {
                if let Some(node) = self.nodes.get(&node) {
                    health::set_current(node.health);
                }
                let result = match result {
                    Ok(()) => service.close(),
                    Err(failure) => {
                        // Its threads end with its drop.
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

    /// Decides what happens after the end of a node.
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
        if stopping || code == node::EXIT_MISCONFIGURED {
            tracing::error!("{name} has exited, and the others continue without it: {error:#}");
            self.failed_to_stop |= stopping;
            node.state = State::Ended;
            return Some(error);
        }
        let ran_long = now.since(node.began) >= LONGEST_DELAY;
        node.delay = if ran_long || node.delay == Nanos(0) {
            FIRST_DELAY
        } else {
            Nanos(node.delay.0 * 2).min(LONGEST_DELAY)
        };
        node.state = State::Waiting(now.saturating_add(node.delay));
        let seconds = node.delay.0 / Nanos::SECOND.0;
        tracing::error!(
            "{name} has ended and is started again in {seconds} s; the others continue: {error:#}"
        );
        None
    }

    /// Carries out a line of standard input.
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
                // A node with threads of its own cannot be interrupted. It ends as soon as it can.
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

    /// Ends all nodes, one role after the other.
    fn stop(mut self) -> anyhow::Result<()> {
        let until = self.clock.now().saturating_add(STOP_TIMEOUT);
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
                    "{} do not stop: the process exits without them",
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

/// A node that is being opened, in a thread of its own.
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
}

impl Opening {
    fn run(self) {
        health::set_current(self.health);
        let (events, node) = (self.events.clone(), self.entry.name.clone());
        // A panic ends this node and no other. Its message stands in the log.
        let opened = catch_unwind(AssertUnwindSafe(|| self.open()))
            .unwrap_or_else(|_| Err(ServiceFailure::Panic.into()));
        if let Some(result) = opened.transpose() {
            // The process may have ended.
            let _ = events.send(Event::Ended { node, result });
        }
    }

    /// Gives the node to its shared thread, and returns `None`; or runs it to its end.
    fn open(self) -> anyhow::Result<Option<()>> {
        let Self { application, configuration, entry, clock, health, running, thread, probe, .. } = self;
        let Running { shutdown, abort, metrics } = running;
        let (node, order) = (entry.name.clone(), cycle_order(entry.role));
        let started = node::args::prepare(configuration, entry, clock, shutdown.clone())?;
        probe.watch(&started);
        // This thread opens it only once.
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

/// Writes a line for the program that has started this one.
fn report_end(node: &str, code: &str) {
    let mut out = std::io::stdout().lock();
    // That program may be gone.
    let _ = writeln!(out, "ended {node} {code}").and_then(|()| out.flush());
}
