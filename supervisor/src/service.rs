//! Runs the supervisor in a real process: one thread runs the duty cycle, and another runs Raft.

use crate::denials::Denials;
use crate::raft::{RaftLog, RaftLogConfig, Timing};
use crate::tcp_probe::TcpProbe;
use crate::{InstructionVerifier, SupervisorNode, SupervisorPorts, roster, timeouts};
use ::node::configuration::Operators;
use ::node::{Duty, FoundingOrder, Metrics, Service, Started, StatusPublisher, StreamPosition, Waker};
use anyhow::Context;
use backup::{Lineage, Schedule, Waiver};
use bus::Multicast;
use cluster::{ControlRecord, Role};
use secrets::LiveOperators;
use std::collections::BTreeMap;
use std::os::fd::RawFd;
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use wire::{Nanos, NodeId, Position};

/// The ratio of the longest election timeout to the shortest one.
const ELECTION_SPREAD: u32 = 2;
/// How many heartbeats Raft's leader sends within the shortest election timeout.
const HEARTBEATS_PER_ELECTION: u32 = 5;

/// How often a supervisor without a log looks for the order to found the cluster.
const ORDER_INTERVAL: Nanos = Nanos::from_millis(100);

const SHUT_OUT: &str = "a restore or a recovery lies between this supervisor's data and that of the majority, which shuts it out. To make \
    this host a member again, stop it, move everything out of its data directory, and start it. It then copies what it needs from the \
    others, which keep running";

/// Runs a supervisor in this thread until its process is asked to stop.
///
/// # Errors
/// The supervisor failed to start, or hit a fatal error.
pub fn run(started: &Started) -> anyhow::Result<()> {
    ::node::serve(open(started)?, started)
}

/// Opens a supervisor.
///
/// # Errors
/// Its store, one of its sockets or its thread cannot be opened.
pub fn open(started: &Started) -> anyhow::Result<Box<dyn Service>> {
    Ok(Box::new(SupervisorService::open(started)?))
}

/// The supervisor, and the waker through which Raft's thread interrupts its idle waits.
struct SupervisorService {
    node: SupervisorNode<Multicast, RaftLog<ControlRecord>>,
    waker: Arc<OnceLock<Waker>>,
    _tcp_probe: TcpProbe,
    backups: Option<Schedule>,
    founding_order: FoundingOrder,
    /// Whether the order was there at the last look.
    has_founding_order: bool,
    look_for_order_at: Nanos,
    operators: LiveOperators,
    /// The names of all supervisors, for messages.
    names: BTreeMap<NodeId, String>,
    /// The last reported problem.
    problem: Option<String>,
}

impl SupervisorService {
    fn open(started: &Started) -> anyhow::Result<Self> {
        let Started { description: configuration, node, .. } = started;
        let waker = Arc::new(OnceLock::<Waker>::new());
        let wake = {
            let waker = Arc::clone(&waker);
            Arc::new(move || waker.get().into_iter().for_each(Waker::wake))
        };
        let election = Duration::from_nanos(configuration.timing.election.0);
        let config = RaftLogConfig {
            cluster: configuration.cluster_id(),
            key: configuration.network.key,
            node: node.id,
            peers: configuration
                .nodes_of(Role::Supervisor)
                // This supervisor's own entry is the address to listen on. The others are addresses to
                // connect to.
                .map(|peer| {
                    (
                        peer.id,
                        if peer.id == node.id {
                            configuration.listen_address(peer, peer.address)
                        } else {
                            configuration.route(peer, peer.address)
                        },
                    )
                })
                .collect(),
            directory: configuration.data_of(node).join(Lineage::CONTROL_FOLDER),
            timing: Timing {
                heartbeat: election / HEARTBEATS_PER_ELECTION,
                election_min: election,
                election_max: election * ELECTION_SPREAD,
            },
            snapshot_after: RaftLogConfig::SNAPSHOT_AFTER,
        };
        let log = RaftLog::start(config, wake).context("cannot take part in the supervisors' log")?;
        let ports = SupervisorPorts {
            control: started.control_group()?,
            log,
            status_publisher: StatusPublisher::open(configuration, node)?,
        };
        let operators = LiveOperators::watch(configuration, node)?;
        let verifier = InstructionVerifier::new(
            configuration.schema(),
            configuration.cluster_id(),
            Operators::clone(&operators.current()),
        );
        let mut supervisor =
            SupervisorNode::new(roster(configuration), timeouts(configuration), verifier, ports);
        supervisor.set_placement(configuration, node);
        let _tcp_probe = TcpProbe::start(configuration, node, started.clock)
            .context("cannot start the thread that probes TCP")?;
        let backups = Schedule::start(started)?;
        report_operators(&started.metrics, operators.clone(), &supervisor.denials);
        Ok(Self {
            node: supervisor,
            waker,
            _tcp_probe,
            backups,
            founding_order: FoundingOrder::of(configuration),
            has_founding_order: false,
            look_for_order_at: Nanos(0),
            operators,
            names: configuration
                .nodes_of(Role::Supervisor)
                .map(|peer| (peer.id, peer.name.clone()))
                .collect(),
            problem: None,
        })
    }

    /// Looks for the order while the cluster has no log, and removes it once it has one. A cluster that serves
    /// clients therefore never waits for this file.
    fn follow_founding_order(&mut self, now: Nanos) -> anyhow::Result<()> {
        if !self.node.core().awaits_cold_start() {
            if std::mem::take(&mut self.has_founding_order) {
                self.founding_order.remove()?;
            }
        } else if now >= self.look_for_order_at {
            self.look_for_order_at = now.saturating_add(ORDER_INTERVAL);
            self.has_founding_order = self.founding_order.is_given();
        }
        self.node.set_founding_order(self.has_founding_order);
        Ok(())
    }

    fn problem_of_log(&self) -> Option<String> {
        let log = self.node.log();
        let names = |peers: Vec<NodeId>| {
            let name = |id: &NodeId| self.names.get(id).cloned().unwrap_or_else(|| format!("node {id}"));
            (!peers.is_empty()).then(|| peers.iter().map(name).collect::<Vec<_>>().join(", "))
        };
        let waits = Waiver::PROBLEM;
        if log.is_shut_out() {
            return Some(SHUT_OUT.to_owned());
        }
        if let Some(obstacle) = log.waiver_obstacle() {
            return Some(format!("{waits}: {obstacle}"));
        }
        if let Some(awaited) = names(log.awaited_peers()) {
            return Some(format!(
                "{waits}: it must first hear from {awaited}. If that data is gone for good, run `lockstep recover` on this host"
            ));
        }
        names(log.differing_peers()).map(|differing| {
            format!(
                "this supervisor has applied other decisions than {differing}. Stop the supervisor that differs from the leading one, \
                 move its folder `control` away, and start it again"
            )
        })
    }

    fn report_problem(&mut self) {
        let own = self.problem_of_log();
        let problem = own.as_deref().or(self.node.problem());
        if problem != self.problem.as_deref() {
            problem.inspect(|problem| tracing::error!("{problem}"));
            self.problem = problem.map(str::to_owned);
            ::node::health::current().set_problem("supervision", self.problem.clone());
        }
    }
}

fn report_operators(metrics: &Metrics, operators: LiveOperators, denials: &Denials) {
    metrics.add(
        "lockstep_instructions_denied",
        "Operators' instructions that this supervisor rejected, as the leader, for lack of a valid signature or a permission",
        denials.count.clone(),
    );
    metrics.add_computed(
        "lockstep_operators_missing",
        "1 while a permission in `operators.two` has fewer than two operators, or the last operator has been removed.",
        move || Some(f64::from(u8::from(operators.current().shortage().is_some()))),
    );
}

impl Duty for SupervisorService {
    fn on_start(&mut self, waker: &Waker) {
        // Setting the waker cannot fail, because there is only one duty cycle and it starts once.
        let _ = self.waker.set(waker.clone());
    }

    fn do_work(&mut self, now: Nanos) -> anyhow::Result<usize> {
        if let Some(error) = self.node.log().failure() {
            return Err(error).context("this supervisor has stopped participating; restart it");
        }
        self.node.set_operators(self.operators.current());
        self.operators.take_changes().iter().for_each(|change| self.node.handle_operator_change(now, change));
        let restored = self.node.log().lineage().map(|lineage| lineage.restored);
        self.node
            .set_restored_at(restored.filter(|last| *last != Position::GENESIS).map(|last| last.seq.next()));
        // Read `is_leader` before calling `do_work`. If it is true at this point, `do_work` is guaranteed to
        // apply all records of earlier leaders, so the list of removed nodes that is read afterwards is
        // complete.
        let leads = self.node.log().is_leader();
        self.follow_founding_order(now)?;
        if let Some(failure) = self.backups.as_ref().and_then(Schedule::poll_outcome) {
            self.node.set_backup_failure(failure.as_deref());
        }
        let work = self.node.do_work(now)?;
        let (log, core) = (self.node.log(), self.node.core());
        log.set_beside_sequencer(core.is_beside_leading_sequencer());
        log.set_known_epoch(core.highest_known_epoch());
        log.set_removed(leads.then(|| core.control().operators().removed()));
        self.backups.iter().for_each(|backups| backups.set_active(leads && !core.awaits_cold_start()));
        self.report_problem();
        Ok(work)
    }

    fn position(&self) -> Option<StreamPosition> {
        self.node.position()
    }

    fn next_deadline(&self) -> Option<Nanos> {
        self.node.next_deadline()
    }

    fn descriptors(&self, out: &mut Vec<RawFd>) {
        self.node.descriptors(out);
    }
}

impl Service for SupervisorService {
    fn close(self: Box<Self>) -> anyhow::Result<()> {
        tracing::info!(epoch = %self.node.core().control().epoch(), "stopped");
        Ok(())
    }
}
