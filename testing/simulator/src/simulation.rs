//! One run: hosts, processes, network, disks, clocks and clients, and the event queue that drives them.

use crate::catch_up::CatchUpFetch;
use crate::clock::Clock;
use crate::commit_thread::CommitThread;
use crate::connections::{ClientConnection, ClientInput};
use crate::disk::{Disk, SyncInProgress};
use crate::engine_io::{BackgroundWork, EngineFetch, FetchPurpose};
use crate::faults::{self, PlannedFault};
use crate::history::{HistoryChecker, Verdict, broken};
use crate::host_network::HostNetwork;
use crate::net::{self, Network};
use crate::operator::Operator;
use crate::plan::Plan;
use crate::process::Process;
use crate::raft::{SharedRaft, SimulatedRaft};
use crate::random::Random;
use crate::snapshots::SnapshotFiles;
use crate::trace;
use crate::workload::Connection;
use crate::workload::Workload;
use bus::{LocalEvents, Waker};
use cluster::{ControlState, Role};
use engine::{FencedTwice, PoisonInMemory, Poisoned};
use gateway::{ClientEvent, ClientOutput, ConnectionId, Frontend as _};
use logger::Unsynced;
use node::Configuration;
use node::configuration::Durability;
use std::cell::RefCell;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BinaryHeap, VecDeque};
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::rc::Rc;
use std::sync::Arc;
use wire::{Epoch, Nanos, NodeId, Outbound, Position, Seq};

/// The most threads of one process.
pub const THREADS: usize = 2;
/// A thread that always finds work lets others run after so many cycles.
const CYCLES: usize = 4;
/// The shortest time between two runs of a thread.
pub(crate) const PAUSE: Nanos = Nanos::from_micros(2);
/// How soon a thread runs again whose deadline has passed already.
pub(crate) const RETRY: Nanos = Nanos::from_micros(50);

/// The address from which clients connect, as gateways see it.
const CLIENT_ADDRESS: IpAddr = IpAddr::V4(Ipv4Addr::new(10, 0, 0, 1));

/// An entry of the event queue. Hosts are named by their index. `u64` behind a host is the number of its
/// process: the event is void if the process has been started again since.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum SimEvent {
    /// A thread runs.
    RunThread(usize, usize),
    /// A process starts.
    StartProcess(usize, u64),
    /// A disk begins to sync what was written.
    SyncBegins(usize, u64),
    /// The sync of one log is done.
    SyncDone(usize, u64, usize),
    /// The scrubber of a running logger reaches its damage.
    Scrub(usize),
    /// A client runs.
    RunClient(usize),
    /// The next part of an engine's fetch arrives.
    EngineFetch(usize, FetchPurpose, u64),
    /// The next part of another node's fetch arrives.
    CatchUp(usize, u64),
    /// The events that a gateway's clients have missed are read from a logger.
    Recall(usize, u64),
    /// An engine's snapshot is on its disk.
    SnapshotWritten(usize, u64),
    /// An engine's snapshot arrives at a logger.
    SnapshotUploaded(usize, u64, usize, Seq),
    /// Bytes, or the end of a connection, reach a gateway.
    GatewayInput(Connection),
    /// Bytes, or the end of a connection, reach a client.
    ClientInput(Connection),
    /// The supervisors' Raft commits or elects.
    Raft,
    /// The operator looks at the cluster.
    Operator,
    /// A planned fault begins.
    FaultBegins(usize),
    /// A planned fault ends.
    FaultEnds(usize),
    /// A logger's disk is put back to its image.
    RollBack(usize),
    /// What must hold during a fault is checked.
    CheckService,
    /// The followers ask the loggers, and read.
    Followers,
}

/// A host and its node. The process comes and goes; the rest outlives it.
pub(crate) struct SimHost<W: Workload> {
    pub(crate) name: String,
    pub(crate) role: Role,
    pub(crate) process: Option<Process<W>>,
    pub(crate) clock: Clock,
    /// How many processes the host has started.
    pub(crate) starts: u64,
    pub(crate) token: u64,
    /// Shared by the hosts whose nodes the configuration puts into one process.
    local_events: LocalEvents,
    /// Set by a node of the same process that has events for this node, or waits for its events.
    waker: Waker,
    /// When each thread runs next. Queue entries for other times are stale.
    next: [Nanos; THREADS],
    pub(crate) frozen_until: Nanos,
    /// A gateway: what its clients have sent and it has not read.
    pub(crate) inbox: VecDeque<(Connection, ClientInput)>,
    pub(crate) syncing: [Option<SyncInProgress>; 2],
    pub(crate) commit_thread: Option<CommitThread>,
    /// Factor on the duration of a sync.
    pub(crate) disk_slowness: u64,
    /// The process is not started again before this time.
    pub(crate) down_until: Nanos,
    pub(crate) leads: Option<Epoch>,
    pub(crate) gateway_incarnation: u32,
    /// The file in which an engine notes the command that made it panic.
    poison: PoisonInMemory,
    pub(crate) snapshot_files: SnapshotFiles,
    pub(crate) background: BackgroundWork<W::Machine>,
    pub(crate) engine_fetches: [Option<EngineFetch>; 2],
    pub(crate) catch_up_fetch: Option<CatchUpFetch>,
    /// The next event of an engine at the time when it was made to diverge, for as long as it does.
    pub(crate) diverged_at: Option<Outbound>,
    /// A logger that has started and waits for the repair of its log. It serves the repairs of others.
    pub(crate) is_repairing: bool,
    /// The disk that a logger had before it was unmounted.
    pub(crate) unmounted: Option<Disk>,
    /// An earlier state of a logger's disk, to which it will be put back.
    pub(crate) image: Option<Disk>,
}

/// One run. The same plan makes the same run.
pub struct Simulation<W: Workload> {
    /// What the seed has decided.
    pub plan: Plan,
    /// See [`Simulation::set_founders`].
    founders: usize,
    pub(crate) configuration: Rc<Configuration>,
    pub(crate) network: net::SharedNetwork,
    pub(crate) raft: SharedRaft,
    pub(crate) hosts: Vec<SimHost<W>>,
    pub(crate) disks: Vec<Option<Disk>>,
    /// The committed history.
    pub checker: HistoryChecker<W>,
    /// The application's clients.
    pub clients: W,
    pub(crate) connections: BTreeMap<Connection, ClientConnection>,
    pub(crate) random: Random,
    /// Decides everything about snapshots, so that they do not shift other choices.
    pub(crate) snapshot_random: Random,
    /// Fetches begun so far; the number names a fetch.
    pub(crate) fetches: u64,
    pub(crate) now: Nanos,
    events: BinaryHeap<Reverse<(Nanos, u64, SimEvent)>>,
    /// Events scheduled so far: orders those of the same time.
    event_count: u64,
    pub(crate) faults: Vec<PlannedFault>,
    pub(crate) zone_fault: Option<crate::zones::ZoneState>,
    pub(crate) recovery: crate::recovery::RecoveryState,
    pub(crate) followers: crate::followers::Followers,
    /// The supervisors' decisions, folded from the records of their log.
    pub(crate) control: ControlState,
    pub(crate) applied_records: usize,
    pub(crate) elections: u64,
    tokens: u64,
    pub(crate) repaired: bool,
    /// The sum of all forward jumps of processes' clocks. Hosts that have jumped alike may confirm each other.
    pub(crate) jumped: Nanos,
    /// Engines that were made to diverge so far.
    pub(crate) diverged_engines: u32,
    pub(crate) operator: Operator,
    /// When each client runs next. Queue entries for other times are stale.
    pub(crate) client_next: Vec<Nanos>,
    /// When the supervisors' Raft runs next. Queue entries for other times are stale.
    pub(crate) raft_next: Nanos,
    /// The last position that each epoch's sequencer has stamped.
    pub(crate) stamped: BTreeMap<Epoch, Position>,
    cycles: u64,
}

/// Whether the node `name` is among the first `founders` supervisors.
fn is_founder(configuration: &node::Configuration, founders: usize, name: &str) -> bool {
    configuration.nodes_of(cluster::Role::Supervisor).take(founders).any(|founder| founder.name == name)
}

impl<W: Workload> Simulation<W> {
    /// The number of hosts, one for each node.
    #[must_use]
    pub fn host_count(&self) -> usize {
        self.hosts.len()
    }

    /// The run of a plan, before its first event.
    #[must_use]
    pub fn with(mut plan: Plan, clients: impl FnOnce(&Plan, usize, &mut Random) -> W) -> Self {
        let mut random = plan.random.fork();
        let configuration = Rc::new(plan.configuration.clone());
        let host_count = configuration.nodes.len();
        let mut network = Network::new(host_count, plan.quality, random.fork());
        let process_of = |node| {
            configuration
                .nodes
                .iter()
                .position(|first| configuration.process_name(first) == configuration.process_name(node))
        };
        network.processes = configuration.nodes.iter().filter_map(process_of).collect();
        network.record(SocketAddr::V4(configuration.streams.acks));
        network.lossy_group = Some(SocketAddr::V4(configuration.streams.engines));
        let supervisors = configuration.nodes_of(Role::Supervisor).count();
        let gateways = configuration.nodes_of(Role::Gateway).count();
        let local_events: Vec<_> = (0..host_count).map(|_| LocalEvents::default()).collect();
        let hosts = configuration.nodes.iter().zip(&network.processes).map(|(entry, process)| {
            let offset = random.below(60_000_000).cast_signed() - 30_000_000;
            let drift = random.below(400).cast_signed() - 200;
            SimHost {
                name: entry.name.clone(),
                role: entry.role,
                process: None,
                clock: Clock::new(offset, drift),
                starts: 0,
                token: 0,
                local_events: local_events[*process].clone(),
                waker: Waker::new(&Arc::new(bus::Reader::new(|| {}))),
                next: [Nanos(u64::MAX); THREADS],
                frozen_until: Nanos(0),
                inbox: VecDeque::new(),
                syncing: [None; 2],
                commit_thread: None,
                disk_slowness: 1,
                down_until: Nanos(0),
                leads: None,
                gateway_incarnation: 0,
                poison: PoisonInMemory::default(),
                snapshot_files: SnapshotFiles::default(),
                background: BackgroundWork::default(),
                engine_fetches: [None; 2],
                catch_up_fetch: None,
                diverged_at: None,
                is_repairing: false,
                unmounted: None,
                image: None,
            }
        });
        let hosts: Vec<_> = hosts.collect();
        let disks = hosts.iter().map(|host| (host.role == Role::Logger).then(Disk::default)).collect();
        let clients = clients(&plan, gateways, &mut random);
        let faults = faults::schedule(&plan, &mut random.fork());
        let mut simulation = Self {
            checker: HistoryChecker::new(Rc::clone(&configuration), host_count),
            configuration,
            network: Rc::new(RefCell::new(network)),
            raft: Rc::new(RefCell::new(SimulatedRaft::new(supervisors, plan.raft, random.fork()))),
            hosts,
            disks,
            clients,
            connections: BTreeMap::new(),
            random: plan.random.fork(),
            snapshot_random: plan.snapshot_random.fork(),
            fetches: 0,
            now: Nanos(0),
            events: BinaryHeap::new(),
            event_count: 0,
            faults,
            zone_fault: None,
            recovery: crate::recovery::RecoveryState::default(),
            followers: crate::followers::Followers::default(),
            control: ControlState::default(),
            applied_records: 0,
            elections: 0,
            tokens: 0,
            repaired: false,
            jumped: Nanos(0),
            diverged_engines: 0,
            operator: Operator::default(),
            client_next: Vec::new(),
            raft_next: Nanos(u64::MAX),
            stamped: BTreeMap::new(),
            cycles: 0,
            founders: usize::MAX,
            plan,
        };
        for at in 0..host_count {
            let when = simulation.random.time(Nanos(0), Nanos::from_millis(20));
            simulation.schedule(when, SimEvent::StartProcess(at, 0));
        }
        simulation.client_next = vec![Nanos(u64::MAX); simulation.clients.count()];
        for client in 0..simulation.clients.count() {
            simulation.schedule_client(client, Nanos::from_millis(20));
        }
        simulation.schedule(Nanos(0), SimEvent::Operator);
        simulation.start_followers();
        for nth in 0..simulation.faults.len() {
            simulation.schedule(simulation.faults[nth].at, SimEvent::FaultBegins(nth));
        }
        simulation
    }

    /// A hash of every choice so far: equal runs have equal ones.
    #[must_use]
    pub fn fingerprint(&self) -> u64 {
        self.network.borrow().fingerprint() ^ self.cycles ^ self.checker.last().chain.0.rotate_left(17)
    }

    /// Counts of datagrams so far.
    #[must_use]
    pub fn tally(&self) -> net::Tally {
        self.network.borrow().tally
    }

    /// Reports that clients have received so far.
    #[must_use]
    pub fn reports(&self) -> u64 {
        self.clients.reports()
    }

    /// The true time, which no node's clock shows.
    #[must_use]
    pub fn now(&self) -> Nanos {
        self.now
    }

    /// The last position that any node has claimed to be committed.
    #[must_use]
    pub fn last_committed(&self) -> wire::Position {
        self.checker.last()
    }

    /// What the supervisors have decided, as far as the first one that runs knows.
    #[must_use]
    pub fn decisions(&self) -> Option<&cluster::ControlState> {
        self.hosts.iter().find_map(|host| match &host.process {
            Some(Process::Supervisor(node)) => Some(node.core().control()),
            _ => None,
        })
    }

    /// Gives an operator's order to found the cluster to the first `count` supervisors only, including those
    /// that start later. By default all have it.
    pub fn set_founders(&mut self, count: usize) {
        self.founders = count;
        for host in &mut self.hosts {
            if let Some(Process::Supervisor(node)) = &mut host.process {
                node.set_founding_order(is_founder(&self.plan.configuration, count, &host.name));
            }
        }
    }

    /// Duty cycles of all threads so far.
    #[must_use]
    pub fn cycles(&self) -> u64 {
        self.cycles
    }

    pub(crate) fn schedule(&mut self, at: Nanos, event: SimEvent) {
        self.event_count += 1;
        self.events.push(Reverse((at, self.event_count, event)));
    }

    /// Handles all events up to this time.
    pub fn advance_to(&mut self, end: Nanos) -> Verdict {
        loop {
            let due = self.events.peek().map_or(Nanos(u64::MAX), |Reverse((at, ..))| *at);
            let arrival = self.network.borrow().next_arrival().unwrap_or(Nanos(u64::MAX));
            let next = due.min(arrival);
            if next > end {
                self.set_now(end);
                return Ok(());
            }
            self.set_now(next);
            if arrival <= due {
                let reader = self.network.borrow_mut().arrive();
                if let Some(reader) = reader {
                    let reaction = self.random.tailed(Nanos::from_micros(4));
                    self.wake(reader / THREADS, reader % THREADS, reaction);
                }
            } else if let Some(Reverse((_, _, event))) = self.events.pop() {
                self.handle_event(event)?;
                self.run_woken_nodes();
            }
        }
    }

    /// Gives a cycle to the nodes that another node of their process has woken.
    fn run_woken_nodes(&mut self) {
        if !self.configuration.local_events {
            return;
        }
        for at in 0..self.hosts.len() {
            if self.hosts[at].waker.take() {
                self.wake(at, 0, PAUSE);
            }
        }
    }

    fn set_now(&mut self, now: Nanos) {
        self.now = self.now.max(now);
        self.network.borrow_mut().now = self.now;
    }

    /// Runs a thread after this time, unless it runs earlier anyway.
    pub(crate) fn wake(&mut self, at: usize, thread: usize, after: Nanos) {
        let when = self.now.saturating_add(after).max(self.hosts[at].frozen_until);
        if when < self.hosts[at].next[thread] && self.hosts[at].process.is_some() {
            self.hosts[at].next[thread] = when;
            self.schedule(when, SimEvent::RunThread(at, thread));
        }
    }

    fn handle_event(&mut self, event: SimEvent) -> Verdict {
        match event {
            SimEvent::RunThread(at, thread) => return self.run_thread(at, thread),
            SimEvent::StartProcess(at, starts) => {
                if self.hosts[at].process.is_none() && self.hosts[at].starts == starts {
                    return self.start_process(at);
                }
            }
            SimEvent::SyncBegins(at, starts) => self.begin_sync(at, starts),
            SimEvent::SyncDone(at, starts, log) => {
                self.finish_sync(at, starts, log);
                self.check_acks()?;
            }
            SimEvent::EngineFetch(at, purpose, nth) => return self.continue_engine_fetch(at, purpose, nth),
            SimEvent::CatchUp(at, nth) => self.continue_catch_up(at, nth),
            SimEvent::Recall(at, starts) => self.recall_events(at, starts),
            SimEvent::SnapshotWritten(at, starts) => self.finish_snapshot(at, starts),
            SimEvent::SnapshotUploaded(from, starts, logger, seq) => {
                self.deliver_snapshot(from, starts, logger, seq);
            }
            SimEvent::Scrub(at) => return self.scrub(at),
            SimEvent::RunClient(client) => return self.run_client(client),
            SimEvent::GatewayInput(connection) => self.deliver_to_gateway(connection),
            SimEvent::ClientInput(connection) => return self.deliver_to_client(connection),
            SimEvent::Raft if self.raft_next == self.now => {
                self.raft_next = Nanos(u64::MAX);
                self.advance_raft();
            }
            SimEvent::Raft => {}
            SimEvent::Operator => self.run_operator(),
            SimEvent::FaultBegins(nth) => return self.begin_fault(nth),
            SimEvent::FaultEnds(nth) => self.end_fault(nth),
            SimEvent::RollBack(at) => self.roll_back(at),
            SimEvent::CheckService => return self.check_service(),
            SimEvent::Followers => return self.run_followers(),
        }
        Ok(())
    }

    /// The host of the nth node of a role.
    pub(crate) fn nth(&self, role: Role, nth: usize) -> Option<usize> {
        (0..self.hosts.len()).filter(|at| self.hosts[*at].role == role).nth(nth)
    }

    pub(crate) fn host_of(&self, node: NodeId) -> Option<usize> {
        self.configuration.nodes.iter().position(|entry| entry.id == node)
    }

    /// The host of the sequencer that leads in the highest epoch.
    pub(crate) fn leader(&self) -> Option<usize> {
        let leads = |at: &usize| match &self.hosts[*at].process {
            Some(Process::Sequencer(node)) if node.leads() => Some(node.epoch()),
            _ => None,
        };
        (0..self.hosts.len()).filter(|at| leads(at).is_some()).max_by_key(leads)
    }

    fn start_process(&mut self, at: usize) -> Verdict {
        trace::set_context(self.now, &self.hosts[at].name);
        if !self.open_damaged_log(at)? {
            return Ok(());
        }
        // An engine that was found wrong goes on with the next token, so every second one stays free.
        self.tokens += 2;
        let host = &mut self.hosts[at];
        host.starts += 1;
        host.token = self.tokens;
        host.clock.restart();
        host.leads = None;
        (host.background, host.engine_fetches, host.diverged_at) =
            (BackgroundWork::default(), [None; 2], None);
        host.catch_up_fetch = None;
        if self.plan.hide_losses
            && let Some(disk) = &mut self.disks[at]
        {
            disk.unsynced = Unsynced::Intact;
        }
        let configuration = Rc::clone(&self.configuration);
        let network = HostNetwork {
            configuration: &configuration,
            entry: &configuration.nodes[at],
            network: &self.network,
            clock: &host.clock.system,
            local_events: &host.local_events,
            id: at,
            probes: self.plan.has_network_faults,
            reader: at * THREADS,
        };
        let member = (host.role == Role::Supervisor).then(|| (&self.raft, member(&configuration, at)));
        let process = Process::start(
            &self.clients,
            network,
            host.token,
            self.disks[at].as_ref(),
            &host.poison,
            &host.background,
            member,
        );
        let mut process =
            process.map_err(|error| broken("start", format_args!("{}: {error:#}", host.name)))?;
        process.set_waker(&host.waker);
        if let Process::Logger(node) = &mut process
            && configuration.log.durability == Durability::Synced
        {
            host.commit_thread = Some(CommitThread::new(node.delegate_acks(), network));
        }
        if let Process::Gateway(node) = &mut process
            && self.plan.has_floods
        {
            let window = &mut node.frontend_mut().commands_mut().admission.window;
            window.set_max_len(configuration.rings.uncommitted.deep as u64);
        }
        if let Process::Supervisor(node) = &mut process {
            node.set_founding_order(is_founder(&configuration, self.founders, &host.name));
        }
        trace::log(format_args!("starts, token {}", host.token));
        if let Some(disk) = &mut self.disks[at] {
            disk.opened();
        }
        let (threads, starts) = (process.threads(), host.starts);
        host.process = Some(process);
        host.next = [Nanos(u64::MAX); THREADS];
        host.syncing = [None; 2];
        (0..threads).for_each(|thread| self.wake(at, thread, PAUSE));
        if self.hosts[at].role == Role::Logger {
            self.schedule(self.now.saturating_add(self.plan.disks.every), SimEvent::SyncBegins(at, starts));
        }
        self.update_reachability();
        Ok(())
    }

    /// Ends the process of a host at once. Its clients notice a little later.
    pub(crate) fn crash(&mut self, at: usize) {
        let host = &mut self.hosts[at];
        host.process = None;
        host.commit_thread = None;
        host.is_repairing = false;
        host.engine_fetches = [None; 2];
        host.catch_up_fetch = None;
        host.inbox.clear();
        host.frozen_until = Nanos(0);
        self.checker.forget(at);
        let token = host.token;
        let lost: Vec<_> = self
            .connections
            .iter()
            .filter(|(_, connection)| connection.gateway == at && connection.token == token)
            .map(|(id, _)| *id)
            .collect();
        for connection in lost {
            self.send_to_client(connection, None);
        }
        self.update_reachability();
        // In the other cases the host fails with its process, and closes no connection.
        if self.hosts[at].role == Role::Sequencer
            && (self.plan.seed + self.hosts[at].starts).is_multiple_of(2)
        {
            // Each node misses the notice with a probability of 1 in 8.
            let mut random = Random::new(self.plan.seed ^ self.now.0);
            self.report_exit(at, random.next() | random.next() | random.next());
        }
    }

    /// Tells the supervisors and sequencers among `hosts`, a bit each, that this sequencer's process has exited.
    pub(crate) fn report_exit(&mut self, sequencer: usize, hosts: u64) {
        trace::count("sequencer's connection closed");
        let exited = self.configuration.nodes[sequencer].id;
        for at in (0..self.hosts.len()).filter(|at| hosts >> at & 1 == 1) {
            let host = &mut self.hosts[at];
            match &mut host.process {
                Some(Process::Supervisor(node)) => node.handle_exit(exited),
                Some(Process::Sequencer(node)) => node.handle_exit(host.clock.read(self.now), exited),
                _ => continue,
            }
            self.wake(at, 0, RETRY);
        }
    }

    /// Runs a thread for a cycle, or for a few while it finds work.
    fn run_thread(&mut self, at: usize, thread: usize) -> Verdict {
        let host = &mut self.hosts[at];
        if host.next[thread] != self.now {
            return Ok(()); // a stale entry
        }
        host.next[thread] = Nanos(u64::MAX);
        if self.now < host.frozen_until {
            let until = Nanos(host.frozen_until.0 - self.now.0);
            self.wake(at, thread, until);
            return Ok(());
        }
        let Some(mut process) = host.process.take() else { return Ok(()) };
        trace::set_context(self.now, &host.name);
        let local_time = host.clock.read(self.now);
        if host.role == Role::Supervisor {
            self.raft.borrow_mut().now = self.now;
        }
        let mut sent = Vec::new();
        let inbox = std::mem::take(&mut self.hosts[at].inbox);
        if let Process::Gateway(node) = &mut process {
            for (connection, input) in inbox {
                let id = ConnectionId(connection);
                let mut keep = |output: ClientOutput<'_>| keep(&mut sent, output);
                let event = match &input {
                    ClientInput::Connected => ClientEvent::Connected(CLIENT_ADDRESS),
                    ClientInput::Bytes(bytes) => ClientEvent::Received(bytes),
                    ClientInput::Closed => ClientEvent::Disconnected,
                };
                node.handle_client(local_time, id, event, &mut keep);
            }
        }
        let mut more = false;
        let mut result = Ok(0);
        for _ in 0..CYCLES {
            self.cycles += 1;
            result = process.do_work(thread, local_time, &mut |output| keep(&mut sent, output));
            more = matches!(result, Ok(work) if work > 0);
            self.check_acks()?;
            if !more {
                break;
            }
        }
        let deadline = process.next_deadline(thread);
        let wakes_matcher = thread == 0 && process.threads() > 1;
        self.hosts[at].process = Some(process);
        self.check_host(at)?;
        self.start_engine_io(at);
        self.start_catch_up(at);
        self.schedule_recall(at);
        for (connection, bytes) in sent {
            self.send_to_client(connection, bytes);
        }
        if let Err(error) = result {
            let expected = if error.is::<Poisoned>() {
                Some("engine panicked")
            } else if self.may_hold_lost_frames(at) && format!("{error:#}").contains("another history") {
                Some("abandoned process ended")
            } else if error.is::<gateway::FencedByClosure>() {
                Some("gateway ended at a closure")
            } else if error.to_string().contains("of this log is damaged") {
                Some("logger ended at its damage")
            } else {
                (error.is::<FencedTwice>() && self.diverged_engines > 1)
                    .then_some("engine diverged twice in one process")
            };
            if let Some(why) = expected {
                trace::log(format_args!("ends itself: {error:#}"));
                self.restart(at, why);
                return Ok(());
            }
            return Err(broken("ended", format_args!("{} ended itself: {error:#}", self.hosts[at].name)));
        }
        if self.hosts[at].clock.system.asks_for_restart() {
            self.restart(at, "process restarted after a step of its clock");
            return Ok(());
        }
        if wakes_matcher {
            let reaction = self.random.tailed(Nanos::from_micros(3));
            self.wake(at, crate::process::MATCHER, reaction);
        }
        if self.hosts[at].role == Role::Supervisor {
            self.advance_raft();
        }
        if more {
            self.wake(at, thread, PAUSE);
        } else if let Some(deadline) = deadline {
            let due = self.hosts[at].clock.true_time_of(deadline);
            let after = if due <= self.now { RETRY } else { due.since(self.now) };
            self.wake(at, thread, after);
        }
        Ok(())
    }

    /// A process has ended itself, as it should. The host's process manager starts it again.
    fn restart(&mut self, at: usize, why: &'static str) {
        trace::log(format_args!("{why}"));
        trace::count(why);
        self.crash(at);
        let (back, starts) =
            (self.random.time(Nanos::from_millis(5), Nanos::from_millis(100)), self.hosts[at].starts);
        self.schedule(self.now.saturating_add(back), SimEvent::StartProcess(at, starts));
    }
}

/// Which member of the supervisors' Raft the node of this host is.
fn member(configuration: &Configuration, at: usize) -> usize {
    configuration.nodes[..at].iter().filter(|node| node.role == Role::Supervisor).count()
}

fn keep(sent: &mut Vec<(Connection, Option<Vec<u8>>)>, output: ClientOutput<'_>) {
    match output {
        ClientOutput::Transmit(connection, bytes) => sent.push((connection.0, Some(bytes.to_vec()))),
        ClientOutput::Close(connection) => sent.push((connection.0, None)),
    }
}
