//! One fault after the other under load, each until the whole cluster is healthy again, or an error that says what is missing.

use super::fault::{ActiveNodes, Expectation, Fault, FaultKind, Target};
use super::health::{self, EndedProcesses};
use super::injection::Selection;
use super::run::BackgroundLoad;
use super::small_disk::SmallDisk;
use super::target::TestCluster;
use anyhow::{Context, ensure};
use cluster::Role;
use cluster::status::Detail;
use exchange_config::ExchangeConfiguration as _;
use node::{Clock, Configuration, Shutdown};
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use std::io::Write;
use std::path::PathBuf;
use std::time::Duration;
use watch::board::Settling;
use wire::{Nanos, NodeId};

/// The faults of a run, and its times and limits.
#[derive(Clone, Debug)]
pub struct Settings {
    /// The faults, one for each round.
    pub faults: Vec<Fault>,
    /// How often all of them are repeated.
    pub times: u64,
    /// Seed of the times and targets.
    pub seed: u64,
    /// The cluster's failover timeout.
    pub failover: Nanos,
    /// How long the cluster may take for anything before the run has failed.
    pub patience: Nanos,
    /// Sessions of the load: the first ones of the configuration.
    pub sessions: usize,
    /// The session of a client of the binary protocol beside them.
    pub binary_client: Option<String>,
    /// Directories with the records of clients that traded before the run. The checker reads them as well.
    pub earlier_records: Vec<PathBuf>,
    /// The shortest and the longest time of load between two faults.
    pub pause: (Nanos, Nanos),
    /// The shortest and the longest time from the first executed request after a fault until the fault is undone.
    pub outage: (Nanos, Nanos),
    /// One of so many rounds is reported.
    pub report_every: u64,
    /// Repeat the faults for this time, instead of the number in `times`.
    pub duration: Option<Nanos>,
    /// The share of datagrams that is lost during lossy faults.
    pub loss: String,
    /// The binaries from which nodes start after a [`FaultKind::Restart`], if not those of all others.
    pub other_binaries: Option<PathBuf>,
    /// A logger's disk, which can be filled.
    pub disk: Option<SmallDisk>,
}

impl Settings {
    /// Repeats the faults so many times on this cluster, with the load of all its sessions. The first guest uses the binary protocol.
    #[must_use]
    pub fn new(configuration: &Configuration, faults: Vec<Fault>, times: u64) -> Self {
        let guest = configuration.venue().sessions.iter().position(|session| session.comp_id == "GUEST1");
        Self {
            faults,
            times,
            seed: 1,
            failover: configuration.timing.failover,
            patience: Nanos(30 * Nanos::SECOND.0),
            sessions: guest.unwrap_or(configuration.venue().sessions.len()),
            binary_client: guest.map(|at| configuration.venue().sessions[at].comp_id.clone()),
            earlier_records: Vec::new(),
            pause: (Nanos::from_millis(300), Nanos::from_millis(1_500)),
            outage: (Nanos::from_millis(50), Nanos::from_millis(300)),
            report_every: 1,
            duration: None,
            loss: "5%".to_owned(),
            other_binaries: None,
            disk: None,
        }
    }
}

/// What happened in one round. Its times are by the clock of the clients' records.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Round {
    /// From 1.
    pub number: u64,
    /// The fault.
    pub fault: Fault,
    /// The nodes that it struck.
    pub targets: Vec<Target>,
    /// What requests were expected to do meanwhile.
    pub expectation: Expectation,
    /// Just before the first injection; of a full disk, when the logger had no space any more.
    pub began: Nanos,
    /// After the last injection.
    pub injected: Nanos,
    /// When the first target was started, thawed or reconnected.
    pub undone: Nanos,
    /// When the first request was executed that was sent after the fault, or after it was undone if none could be before.
    pub resumed: Nanos,
    /// When the cluster was healthy again.
    pub healthy: Nanos,
    /// A request was executed while [`Expectation::Stall`] allowed none.
    pub unexpected_progress: bool,
}

impl Round {
    /// The fault with the names of its targets.
    #[must_use]
    pub fn words(&self) -> String {
        let mut words = if self.fault.lossy { "loss; ".to_owned() } else { String::new() };
        for (at, target) in self.targets.iter().enumerate() {
            match at.checked_sub(1).map(|before| self.targets[before].kind) {
                Some(kind) if kind == target.kind => words += ", ",
                Some(_) => words += &format!("; {} ", target.kind.word()),
                None => words += &format!("{} ", target.kind.word()),
            }
            words += &target.name;
        }
        words
    }

    /// Whether it struck a node of this role.
    #[must_use]
    pub fn struck(&self, role: Role) -> bool {
        self.targets.iter().any(|target| target.role == role)
    }

    /// Whether clients lose their connections.
    #[must_use]
    pub fn disconnects_clients(&self) -> bool {
        // Giving up loggers closes the cluster, which ends every gateway.
        self.targets.iter().any(|target| {
            target.kind == FaultKind::AbandonLoggers
                || target.role == Role::Gateway && target.kind.ends_processes()
        })
    }

    /// Whether clients stay connected to a gateway that cannot answer meanwhile.
    #[must_use]
    pub fn keeps_clients_waiting(&self) -> bool {
        self.targets.iter().any(|target| target.role == Role::Gateway && !target.kind.ends_processes())
    }
}

/// A frozen process stands still for so many hundredths of the failover timeout: some wake before the supervisors miss them, some during
/// the takeover, some long after it.
const FREEZE_PERCENT: (u64, u64) = (50, 300);
/// The same of a gateway. The sequencer waits eight timeouts before it counts the gateway's clients as gone.
const GATEWAY_FREEZE_PERCENT: (u64, u64) = (50, 1_200);
/// Between the end of a process that is restarted, and its start.
const RESTART_PAUSE: (Nanos, Nanos) = (Nanos(0), Nanos::from_millis(100));
/// How long a fault lasts under which no request can be executed.
const STALL_TIME: (Nanos, Nanos) = (Nanos::from_millis(400), Nanos::from_millis(900));
const POLL_INTERVAL: Duration = Duration::from_millis(2);
/// The cluster is healthy once nothing has been missing for so long: the status messages of its nodes come one after the other.
const HEALTHY_FOR: Nanos = Nanos::from_millis(150);

/// A run of rounds on one cluster.
pub struct Rounds<'a> {
    pub(super) cluster: &'a mut dyn TestCluster,
    load: &'a mut BackgroundLoad,
    pub(super) settings: &'a Settings,
    shutdown: &'a Shutdown,
    pub(super) clock: Clock,
    rng: SmallRng,
    pub(super) ended: EndedProcesses,
}

impl<'a> Rounds<'a> {
    /// No round yet.
    pub fn new(
        cluster: &'a mut dyn TestCluster,
        load: &'a mut BackgroundLoad,
        settings: &'a Settings,
        shutdown: &'a Shutdown,
    ) -> Self {
        let rng = SmallRng::seed_from_u64(settings.seed);
        Self { cluster, load, settings, shutdown, clock: Clock::start(), rng, ended: EndedProcesses::new() }
    }

    /// Runs all rounds. `done` has those that ended well, even if a later one fails.
    pub fn run(&mut self, done: &mut Vec<Round>, out: &mut dyn Write) -> anyhow::Result<()> {
        self.wait_until_healthy()?;
        self.move_logger_to_small_disk()?;
        let settings = self.settings;
        let all = settings.times * settings.faults.len() as u64;
        let until = settings.duration.map(|time| self.clock.now().saturating_add(time));
        let goes_on = |number, now| until.map_or(number <= all, |until| now < until);
        let of = if until.is_some() { String::new() } else { format!("/{all}") };
        for number in 1.. {
            if !goes_on(number, self.clock.now()) {
                break;
            }
            let at = usize::try_from((number - 1) % settings.faults.len() as u64)?;
            let fault = settings.faults[at].clone();
            let words = fault.words();
            let round = self.round(number, fault).with_context(|| format!("round {number}, {words}"))?;
            let ms = |from: Nanos, to: Nanos| to.since(from).0 / Nanos::MILLI.0;
            if number.is_multiple_of(settings.report_every) {
                writeln!(
                    out,
                    "round {number:>3}{of}  {:<40} serving again after {:>5} ms, healthy after {:>5} ms",
                    round.words(),
                    ms(round.began, round.resumed),
                    ms(round.began, round.healthy),
                )?;
            }
            done.push(round);
        }
        Ok(())
    }

    fn move_logger_to_small_disk(&mut self) -> anyhow::Result<()> {
        let settings = self.settings;
        let Some(disk) = &settings.disk else { return Ok(()) };
        let logger = disk.logger();
        self.mark_ended(logger.id);
        self.cluster.stop_node(&logger.name)?;
        disk.move_in()?;
        self.cluster.start(&logger.name, None)?;
        self.wait_until_healthy().map(|_| ())
    }

    fn round(&mut self, number: u64, fault: Fault) -> anyhow::Result<Round> {
        let pause = self.random_time(self.settings.pause);
        self.poll_for(pause)?;
        let active = [Role::Sequencer, Role::Engine].map(|role| (role, self.active(role)));
        let before = self.active_nodes();
        let began = self.clock.now();
        if fault.lossy {
            self.cluster.set_loss(&self.settings.loss)?;
        }
        let targets = self.inject_all(number, &fault)?;
        let injected = self.clock.now();
        // A full disk strikes its logger once the space is used up that it had allocated in advance.
        let is_disk_full = targets.iter().any(|target| target.kind == FaultKind::FillDisk);
        let began = if is_disk_full { injected } else { began };
        let is_target = |id| targets.iter().any(|target| target.id == id && target.kind.stops_work());
        let missing_successors = |rounds: &Self| -> Vec<String> {
            let is_unchanged = |(role, process): &&(Role, Option<(NodeId, u32)>)| {
                process.is_some_and(|(id, _)| is_target(id))
                    && [None, *process].contains(&rounds.active(*role))
            };
            active.iter().filter(is_unchanged).map(|(role, _)| format!("no other {role} is active")).collect()
        };
        let expectation = Expectation::of(self.cluster.configuration(), &targets, &before);
        let outage = self.outage_of(&targets, expectation);
        let mut unexpected_progress = false;
        let (undone, resumed);
        match expectation {
            _ if targets.iter().all(|target| target.kind.is_restart()) => {
                self.poll_for(outage)?;
                undone = self.clock.now();
                self.undo(number, &targets)?;
                resumed = self.wait_for_request(undone, |_| Vec::new())?;
            }
            Expectation::Progress => {
                resumed = self.wait_for_request(injected, missing_successors)?;
                self.poll_for(outage)?;
                undone = self.clock.now();
                self.undo(number, &targets)?;
            }
            Expectation::Stall => {
                let stall = self.random_time(STALL_TIME);
                self.poll_for(stall)?;
                undone = self.clock.now();
                // A request that was sent before the last injection may have been executed before it.
                unexpected_progress = self.load.newest_executed() > injected;
                // A partition is healed as a whole; other targets come back one after the other.
                let first = if targets[0].kind == FaultKind::Partition { targets.len() } else { 1 };
                self.undo(number, &targets[..first])?;
                resumed = self.wait_for_request(undone, |_| Vec::new())?;
                self.undo(number, &targets[first..])?;
            }
            Expectation::Either => {
                self.poll_for(outage)?;
                undone = self.clock.now();
                self.undo(number, &targets)?;
                resumed = self.wait_for_request(undone, |_| Vec::new())?;
            }
        }
        if fault.lossy {
            self.cluster.set_loss("0%")?;
        }
        let healthy = self.wait_until_healthy()?;
        Ok(Round {
            number,
            fault,
            targets,
            expectation,
            began,
            injected,
            undone,
            resumed,
            healthy,
            unexpected_progress,
        })
    }

    /// Injects all parts of a fault, with random times between them.
    fn inject_all(&mut self, number: u64, fault: &Fault) -> anyhow::Result<Vec<Target>> {
        let mut targets: Vec<Target> = Vec::new();
        for (at, injection) in fault.injections.iter().enumerate() {
            if at > 0 {
                let apart = self.random_time((Nanos(0), Nanos(self.settings.failover.0 * 2)));
                self.poll_for(apart)?;
            }
            let Self { cluster, settings, ended, rng, clock, .. } = &mut *self;
            let selection = Selection {
                cluster: &**cluster,
                ended,
                now: clock.now(),
                round: number,
                small_disk: settings.disk.as_ref().map(SmallDisk::logger),
            };
            let chosen = selection.choose(injection, &targets, rng)?;
            self.inject(injection.kind, &chosen)?;
            targets.extend(chosen);
        }
        Ok(targets)
    }

    /// How long the targets stay as they are, once requests are executed again if they can be.
    fn outage_of(&mut self, targets: &[Target], expectation: Expectation) -> Nanos {
        if targets.iter().all(|target| target.kind.is_restart()) {
            return self.random_time(RESTART_PAUSE);
        }
        let frozen = targets.iter().any(|target| target.kind == FaultKind::Freeze);
        if expectation == Expectation::Progress && !frozen {
            return self.random_time(self.settings.outage);
        }
        let gateway = targets.iter().any(|target| target.role == Role::Gateway);
        let (least, most) = if gateway { GATEWAY_FREEZE_PERCENT } else { FREEZE_PERCENT };
        Nanos(self.settings.failover.0 / 100 * self.rng.random_range(least..most))
    }

    fn random_time(&mut self, (least, most): (Nanos, Nanos)) -> Nanos {
        Nanos(self.rng.random_range(least.0..=most.0))
    }

    fn active(&self, role: Role) -> Option<(NodeId, u32)> {
        health::active(
            self.cluster.configuration(),
            self.cluster.board(),
            role,
            &self.ended,
            self.clock.now(),
        )
    }

    fn active_nodes(&self) -> ActiveNodes {
        let (configuration, board) = (self.cluster.configuration(), self.cluster.board());
        let has_sessions = |id: &NodeId| {
            matches!(
                board.status(*id).map(|status| &status.detail),
                Some(Detail::Gateway { sessions: 1.., .. })
            )
        };
        let gateways = configuration.nodes_of(Role::Gateway).map(|node| node.id);
        ActiveNodes {
            leader: self.active(Role::Sequencer).map(|(id, _)| id),
            gateways: gateways.filter(has_sessions).collect(),
        }
    }

    fn poll(&mut self) -> anyhow::Result<()> {
        self.cluster.poll()?;
        self.load.check()?;
        ensure!(!self.shutdown.requested(), "stopped");
        if let Some(found) = self.cluster.board().disagreement() {
            anyhow::bail!("engines differ: {found}");
        }
        Ok(())
    }

    pub(super) fn poll_for(&mut self, time: Nanos) -> anyhow::Result<()> {
        let until = self.clock.now().saturating_add(time);
        while self.clock.now() < until {
            self.poll()?;
            std::thread::park_timeout(POLL_INTERVAL);
        }
        Ok(())
    }

    /// Waits until nothing is missing, and returns that time.
    pub(super) fn wait(
        &mut self,
        what: &str,
        mut missing: impl FnMut(&Self) -> Vec<String>,
    ) -> anyhow::Result<Nanos> {
        let began = self.clock.now();
        loop {
            self.poll()?;
            let (missing, now) = (missing(self), self.clock.now());
            if missing.is_empty() {
                return Ok(now);
            }
            if now.since(began) >= self.settings.patience {
                let unhealthy = self.missing();
                anyhow::bail!(
                    "waited {} s for {what}: {}; the cluster's problems: {}\n{}",
                    self.settings.patience.0 / Nanos::SECOND.0,
                    missing.join("; "),
                    if unhealthy.is_empty() { "nothing".to_owned() } else { unhealthy.join("; ") },
                    self.cluster.board().table(now)
                );
            }
            std::thread::park_timeout(POLL_INTERVAL);
        }
    }

    /// Waits until a request is executed that was sent after this time, and nothing else is missing.
    pub(super) fn wait_for_request(
        &mut self,
        after: Nanos,
        mut other: impl FnMut(&Self) -> Vec<String>,
    ) -> anyhow::Result<Nanos> {
        self.wait("requests to be executed again", |rounds| {
            let mut missing = other(rounds);
            if rounds.load.newest_executed() <= after {
                missing.push("no later request was executed".to_owned());
            }
            missing
        })
    }

    fn missing(&self) -> Vec<String> {
        let (configuration, board) = (self.cluster.configuration(), self.cluster.board());
        health::missing(configuration, board, &self.ended, self.settings.sessions, self.clock.now())
    }

    /// Waits until the cluster is healthy and stays so for [`HEALTHY_FOR`]. Gives the beginning of that time.
    fn wait_until_healthy(&mut self) -> anyhow::Result<Nanos> {
        let mut since = None;
        self.wait("the cluster to be healthy again", |rounds| {
            let mut missing = rounds.missing();
            let now = rounds.clock.now();
            if missing.is_empty() {
                let since = *since.get_or_insert(now);
                if now.since(since) < HEALTHY_FOR {
                    missing.push("it has only just recovered".to_owned());
                }
            } else {
                since = None;
            }
            missing
        })?;
        since.context("the cluster was healthy at some time")
    }
}

/// Waits until every node has received all that was sequenced, once the load has ended.
pub fn settle(cluster: &mut dyn TestCluster, patience: Nanos, shutdown: &Shutdown) -> anyhow::Result<()> {
    let clock = Clock::start();
    let began = clock.now();
    let mut settling = Settling::default();
    loop {
        cluster.poll()?;
        let missing = settling.missing(cluster.board());
        if missing.is_empty() {
            return Ok(());
        }
        ensure!(!shutdown.requested(), "stopped");
        ensure!(
            clock.now().since(began) < patience,
            "waited {} s for all nodes to catch up: {}",
            patience.0 / Nanos::SECOND.0,
            missing.join("; ")
        );
        std::thread::park_timeout(POLL_INTERVAL);
    }
}
