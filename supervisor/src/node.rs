//! A supervisor: receives the heartbeats of all nodes, proposes decisions to the control log, and announces
//! and logs what was decided.

use crate::InstructionVerifier;
use crate::denials::Denials;
use crate::founding::Founding;
use crate::notes::AuditNotes;
use anyhow::Context;
use bus::Transport;
use cluster::status::{Detail, Traffic};
use cluster::supervision::{DisputeBlocker, Roster, SupervisorTimeouts};
use cluster::{
    AcceptedInstruction, ControlLog, ControlRecord, Dispute, EngineMode, FencedEngine, Hearing,
    InstructionEffect, LeadershipHistory, Message, NodeOperation, Quarantine, QuorumLoss, Role, Supervisor,
};
use node::status::StatusReport;
use node::{Configuration, ControlGroup, Duty, NodeEntry, StatusPublisher, StreamPosition, Voters};
use std::collections::BTreeMap;
use std::os::fd::RawFd;
use wire::{Digest, Nanos, NodeId, Position, Rules, Seq};

/// The supervisors' Raft leader reports a health problem once it has been cut off from a majority of the
/// loggers for this long. By then it has already tried to transfer leadership.
const DEAFNESS_REPORTED_AFTER: Nanos = Nanos(2 * Nanos::SECOND.0);

/// The restore comes first, because founding a cluster that has lost its data would repeat its opening balances.
const NOT_FOUNDED: &str = "all loggers are empty, so the cluster does not begin. If it has run before, mount its disks or correct \
    cluster.data; if its data is lost, stop all nodes and run `lockstep restore`. Only if it is new, run `lockstep found` on one host";

/// Lists the configured nodes by role. The engine configured as hot is sorted first. That order only breaks
/// ties: when choosing a hot engine, supervisors prefer the one beside the leading sequencer.
#[must_use]
pub fn roster(configuration: &Configuration) -> Roster {
    let ids = |role| -> Vec<NodeId> { configuration.nodes_of(role).map(|node| node.id).collect() };
    let mut engines: Vec<_> = configuration.nodes_of(Role::Engine).collect();
    engines.sort_by_key(|engine| engine.mode != EngineMode::Hot);
    Roster {
        loggers: ids(Role::Logger),
        engines: engines.into_iter().map(|engine| engine.id).collect(),
        sequencers: ids(Role::Sequencer),
        gateways: ids(Role::Gateway),
    }
}

/// The sequencers on this supervisor's host. Empty if all supervisors share that host.
fn local_sequencers(configuration: &Configuration, supervisor: &NodeEntry) -> Vec<NodeId> {
    let share_host = |one: &NodeEntry, other: &NodeEntry| configuration.share_host(one, other);
    let is_local = |sequencer: &&NodeEntry| {
        share_host(supervisor, sequencer)
            && configuration.nodes_of(Role::Supervisor).any(|other| !share_host(other, sequencer))
    };
    configuration.nodes_of(Role::Sequencer).filter(is_local).map(|sequencer| sequencer.id).collect()
}

/// The (sequencer, engine) pairs that share a process.
fn colocated(configuration: &Configuration) -> Vec<(NodeId, NodeId)> {
    let with_engines = |sequencer: &NodeEntry| {
        let (id, process) = (sequencer.id, configuration.process_name(sequencer).to_owned());
        let engines = configuration.nodes_of(Role::Engine);
        engines
            .filter(move |engine| configuration.process_name(engine) == process)
            .map(move |engine| (id, engine.id))
    };
    configuration.nodes_of(Role::Sequencer).flat_map(with_engines).collect()
}

/// The configured timeouts.
#[must_use]
pub fn timeouts(configuration: &Configuration) -> SupervisorTimeouts {
    let timing = configuration.timing;
    SupervisorTimeouts { failover: timing.failover, announce: timing.grant, propose_again: timing.election }
}

/// The connections of a supervisor.
#[derive(Debug)]
pub struct SupervisorPorts<T: Transport, L> {
    /// Heartbeats and instructions arrive here, grants and other decisions are announced here.
    pub control: ControlGroup<T::Socket>,
    /// The replicated log of decisions.
    pub log: L,
    /// Publishes this supervisor's status.
    pub status_publisher: StatusPublisher<T::Socket>,
}

/// Connects a supervisor's decision logic to the control group and the control log.
#[derive(Debug)]
pub struct SupervisorNode<T: Transport, L> {
    ports: SupervisorPorts<T, L>,
    core: Supervisor,
    verifier: InstructionVerifier,
    pub(crate) denials: Denials,
    notes: AuditNotes,
    founding: Founding,
    received: u64,
    applied: u64,
    decisions: LeadershipHistory,
    /// The loggers and supervisors of the configuration.
    configured: Vec<NodeId>,
    /// This supervisor's id.
    own: NodeId,
    /// The active rules as each leading sequencer and other supervisor has announced them.
    active_rules: BTreeMap<NodeId, Rules>,
    problem: Option<String>,
}

impl<T: Transport, L: ControlLog> SupervisorNode<T, L> {
    /// Creates a supervisor with empty state. It recovers earlier decisions by replaying the control log.
    pub fn new(
        roster: Roster,
        timeouts: SupervisorTimeouts,
        verifier: InstructionVerifier,
        ports: SupervisorPorts<T, L>,
    ) -> Self {
        Self {
            ports,
            core: Supervisor::new(roster, timeouts),
            verifier,
            denials: Denials::new(),
            notes: AuditNotes::default(),
            founding: Founding::default(),
            received: 0,
            applied: 0,
            decisions: LeadershipHistory::default(),
            configured: Vec::new(),
            own: NodeId(0),
            active_rules: BTreeMap::new(),
            problem: None,
        }
    }

    /// Reads from the configuration which nodes share hosts and processes. `own` is this supervisor's entry.
    pub fn set_placement(&mut self, configuration: &Configuration, own: &NodeEntry) {
        self.core.set_local_sequencers(local_sequencers(configuration, own));
        self.own = own.id;
        self.notes.set_names(configuration);
        self.core.set_colocated(colocated(configuration));
        let voters = configuration.nodes_of(Role::Logger).chain(configuration.nodes_of(Role::Supervisor));
        self.configured = voters.map(|node| node.id).collect();
    }

    /// Replaces the set of operators who are authorised to issue instructions.
    pub fn set_operators(&mut self, operators: std::sync::Arc<node::configuration::Operators>) {
        self.verifier.set_operators(operators);
    }

    /// Records a change of the configuration's operators in the audit trail.
    pub fn handle_operator_change(&mut self, now: Nanos, change: &secrets::OperatorChange) {
        self.notes.handle_operator_change(self.ports.control.cluster_time().add_to(now), change);
    }

    /// See [`Supervisor::set_restored_at`].
    pub fn set_restored_at(&mut self, last: Option<Seq>) {
        self.core.set_restored_at(last);
    }

    /// Sets whether this supervisor's host has an operator's order to found the cluster.
    pub fn set_founding_order(&mut self, is_given: bool) {
        self.founding.is_ordered_here = is_given;
    }

    /// Sets why this supervisor's last scheduled backup has failed, for its status.
    pub fn set_backup_failure(&mut self, reason: Option<&str>) {
        self.ports.status_publisher.set_backup_failure(reason);
    }

    /// A message for operators that describes this supervisor's current problem, if it has one.
    #[must_use]
    pub fn problem(&self) -> Option<&str> {
        self.problem.as_deref()
    }

    /// See [`ControlGroup::link_problem`].
    #[must_use]
    pub fn link_problem(&self) -> Option<&str> {
        self.ports.control.link_problem()
    }

    fn voters(&self) -> Voters {
        let control = self.core.control();
        Voters {
            loggers: control.current_voters().iter().map(|voter| voter.node).collect(),
            supervisors: self.ports.log.voters(),
            removed: control.operators().removed().iter().copied().collect(),
        }
    }

    /// Repeats the active rules, and allows their records once every supervisor has shown that it can read them.
    /// Those rules also rule out a rollback to a release that cannot.
    fn confirm_rules(&mut self) {
        let Some(&rules) = self.active_rules.values().max() else { return };
        self.ports.control.send(Message::ActiveRules(rules));
        self.active_rules.insert(self.own, rules);
        let supervisors = self.ports.log.voters();
        // A supervisor that has confirmed nothing is `None`, which is the minimum.
        let Some(Some(confirmed)) = supervisors.iter().map(|node| self.active_rules.get(node)).min() else {
            return;
        };
        if confirmed.reserves_epochs() {
            self.core.set_may_reserve(true);
        }
        if confirmed.pipelines_instructions() {
            self.core.allow_pipelining();
        }
    }

    fn may_begin_log(&self, now: Nanos) -> bool {
        self.founding.is_ordered(now, self.ports.status_publisher.interval())
    }

    fn find_problem(&self, now: Nanos, is_deaf: bool, voters: &Voters) -> Option<String> {
        if self.core.is_about_to_begin_log(now) && !self.may_begin_log(now) {
            return Some(NOT_FOUNDED.to_owned());
        }
        if is_deaf && self.ports.log.may_propose() && !voters.loggers.is_empty() {
            let problem = "no supervisor hears a majority of the loggers: start them, see why they have ended, or let UDP pass between the hosts (`lockstep status --network`)";
            return Some(problem.to_owned());
        }
        let all = voters.loggers.iter().chain(&voters.supervisors);
        let unknown = all.filter(|node| !self.configured.is_empty() && !self.configured.contains(node));
        let unknown: Vec<_> = unknown.map(ToString::to_string).collect();
        (!unknown.is_empty()).then(|| {
            format!(
                "the nodes {} vote, but this configuration lacks them, so fewer failures are survived than it shows: put them back, or \
                 run `lockstep remove-host` with the earlier file",
                unknown.join(", ")
            )
        })
    }

    /// The supervisor's decision logic and state.
    #[must_use]
    pub fn core(&self) -> &Supervisor {
        &self.core
    }

    /// Handles the exit of a sequencer's process, detected through its closed TCP connection.
    pub fn handle_exit(&mut self, sequencer: NodeId) {
        tracing::info!(%sequencer, "the process of this sequencer has ended: its connection is closed");
        self.core.handle_exit(sequencer);
    }

    /// The control log.
    #[must_use]
    pub fn log(&self) -> &L {
        &self.ports.log
    }

    fn apply(&mut self, now: Nanos) -> usize {
        let mut work = 0;
        while let Some(record) = self.ports.log.poll_applied() {
            work += 1;
            self.applied += 1;
            if self.core.handle_applied(now, &record) {
                if let ControlRecord::Grant { nonce, .. } = record {
                    self.ports.status_publisher.set_instance(self.verifier.handle_grant(nonce));
                }
                self.decisions.record(now, &record);
                self.notes.handle_applied(self.ports.control.cluster_time().add_to(now), &record);
                if !self.ports.log.is_replaying() {
                    log_decision(&record, &self.core, self.verifier.schema);
                }
            } else {
                tracing::debug!(?record, "without effect: another decision came first");
            }
        }
        work
    }

    fn decide(&mut self, now: Nanos) -> usize {
        let mut work = 0;
        while self.ports.log.may_propose()
            && let Some(record) = self.core.poll_proposal(now)
        {
            // An instruction is logged when it is applied.
            if record.instructions().is_empty() {
                tracing::info!(?record, "proposing");
            }
            self.ports.log.propose(record);
            work += 1;
        }
        if self.ports.log.may_propose()
            && let Some(short) = self.core.poll_quorum_warning(now)
        {
            warn_of_quorum_loss(&short);
        }
        if self.ports.log.may_propose()
            && let Some(why) = self.core.poll_dispute_warning(now)
        {
            warn_of_open_dispute(&why, &self.core);
        }
        while let Some(message) = self.core.poll_announcement(now) {
            match &message {
                Message::QuarantineRefused { position, why } => {
                    tracing::warn!(%position, "an operator asked to leave this command out, and it is not done: {why}");
                }
                Message::InstructionRefused { id, why } => {
                    tracing::warn!(id, "an operator's instruction is rejected: {why}");
                }
                _ => {}
            }
            self.ports.control.send(message);
            work += 1;
        }
        work
    }

    fn account(&self) -> StatusReport {
        let control = self.core.control();
        let leading = self.core.leader_heartbeat();
        StatusReport {
            epoch: control.epoch(),
            position: leading.map_or(Position::GENESIS, |leading| leading.committed),
            lag: 0,
            traffic: Traffic {
                datagrams: self.received,
                delivered: self.applied,
                unusable: self.ports.control.unusable(),
                ..Traffic::default()
            },
            detail: Detail::Supervisor {
                leads: self.ports.log.may_propose(),
                knows_leader: self.ports.log.knows_leader(),
                sequencer: control.highest_grant().map(|grant| grant.sequencer),
                hot: control.hot_engine().map(|hot| hot.engine),
                successor: control.hot_engine().and_then(|hot| hot.successor),
                waits: self.ports.log.may_propose() && self.core.quorum_loss().is_some(),
                disputes: control.disputes().clone(),
                decisions: self.decisions.to_vec(),
            },
        }
    }
}

impl<T: Transport, L: ControlLog> Duty for SupervisorNode<T, L> {
    fn do_work(&mut self, now: Nanos) -> anyhow::Result<usize> {
        let Self { ports, core, verifier, denials, notes, founding, received, active_rules, .. } = self;
        let (mut rejections, known_rules) = (Vec::new(), active_rules.len());
        let cluster_time = ports.control.cluster_time();
        core.set_clock_offset(cluster_time);
        core.set_fence(ports.log.fence());
        let mut work = ports
            .control
            .poll(now, &mut |from, message: Message| {
                *received += 1;
                match message {
                    Message::Instruction(signed) => {
                        match verifier.verify(cluster_time.add_to(now), &signed, core.control().operators()) {
                            Ok(instruction) => {
                                notes.handle_verified(&instruction, &signed);
                                let priority = instruction.request.priority(verifier.schema);
                                core.handle_instruction(now, instruction, priority);
                            }
                            Err((id, why)) => rejections.push((signed, id, why)),
                        }
                    }
                    Message::Founding => founding.handle_announcement(now),
                    Message::AcceptsAuditNotes => notes.handle_invitation(),
                    Message::AcceptsOperatorNotes => notes.accept_operator_notes(),
                    Message::ActiveRules(rules) => _ = active_rules.insert(from, rules),
                    message => core.handle_message(now, from, &message),
                }
            })
            .context("cannot receive from the control group")?;
        // Every supervisor receives the instruction, but only the leader answers.
        for (signed, id, why) in rejections.into_iter().filter(|_| ports.log.may_propose()) {
            denials.record(now, verifier.schema, &signed, &why);
            ports.control.send(Message::InstructionRefused { id, why });
        }
        for sequencer in self.ports.control.exits().to_vec() {
            self.handle_exit(sequencer);
        }
        work += self.apply(now);
        for note in self.notes.poll(cluster_time.add_to(now), self.core.control().operators()) {
            self.core.handle_instruction(now, note, cluster::Priority::Normal);
        }
        let (hearing, lasted) = self.core.poll_hearing(now);
        self.ports.log.set_hearing(hearing);
        self.core.set_may_begin_log(self.may_begin_log(now));
        work += self.decide(now);
        let is_status_due = self.ports.status_publisher.is_due(now);
        if is_status_due || self.active_rules.len() > known_rules {
            self.confirm_rules();
        }
        if is_status_due {
            if self.founding.is_ordered_here && self.core.awaits_cold_start() {
                self.ports.control.send(Message::Founding);
            }
            let voters = self.voters();
            self.problem = self.find_problem(
                now,
                hearing == Hearing::Minority && lasted >= DEAFNESS_REPORTED_AFTER,
                &voters,
            );
            self.ports.status_publisher.set_voters(voters);
            let account = self.account();
            self.ports.status_publisher.publish(now, account);
            work += 1;
        }
        Ok(work)
    }

    fn position(&self) -> Option<StreamPosition> {
        let committed = self.core.leader_heartbeat().map(|leading| leading.committed.seq);
        Some(StreamPosition { epoch: self.core.control().epoch(), seq: committed.unwrap_or_default() })
    }

    fn next_deadline(&self) -> Option<Nanos> {
        let own = self
            .core
            .next_deadline(self.ports.log.may_propose())
            .min(self.ports.status_publisher.next_deadline());
        Some(self.ports.control.next_deadline().map_or(own, |control| control.min(own)))
    }

    fn descriptors(&self, out: &mut Vec<RawFd>) {
        self.ports.control.descriptors(out);
    }
}

/// Logs that no majority of loggers is present, and what the operator can do.
fn warn_of_quorum_loss(short: &QuorumLoss) {
    let list = |list: &mut dyn Iterator<Item = String>| list.collect::<Vec<_>>().join(" ");
    let here =
        list(&mut short.present.iter().map(|survivor| format!("{}@{}", survivor.voter, survivor.last.seq)));
    let missing = list(&mut short.missing.iter().map(ToString::to_string));
    let over = list(&mut short.replaced.iter().map(ToString::to_string));
    let voting = &short.voters;
    if short.may_end_by_itself() {
        tracing::warn!(%voting, %over, %here, %missing, "no majority of the loggers that vote is here: waiting for them; if they are gone permanently, run: lockstep recover --config cluster.toml");
    } else {
        tracing::warn!(%voting, %over, %here, %missing, "a majority of the loggers that voted has lost what was not synced: acknowledged requests may be gone, so the cluster waits for an operator; run: lockstep recover --config cluster.toml");
    }
}

/// Logs why a dispute is still open, and what the operator can do.
fn warn_of_open_dispute(why: &DisputeBlocker, core: &Supervisor) {
    let number = core.control().disputes().number;
    match why {
        DisputeBlocker::AwaitingFindings(engines) => {
            let engines = engines.iter().map(ToString::to_string).collect::<Vec<_>>().join(" ");
            tracing::warn!(
                dispute = number,
                waits_for = engines,
                "the dispute is open until these engines have replayed the log and reported the result: see their logs. Stop one that cannot, and it is no longer waited for"
            );
        }
        DisputeBlocker::ConflictingFindings([(one, found), (other, also_found)]) => {
            let (found, also_found) = (format_digest(found.replayed), format_digest(also_found.replayed));
            tracing::error!(
                dispute = number, %one, found, %other, also_found,
                "TWO EXECUTIONS OF THE SAME LOG DIFFER: another build, other [engine] limits, or a machine that is broken. It cannot be known from here which engine is right. Stop the one that you trust less: the other one's finding decides then"
            );
        }
    }
}

/// A digest in the form that all log messages use.
fn format_digest(digest: Digest) -> String {
    format!("{:016x}", digest.0)
}

fn log_settlement(number: u64, wrong: &[FencedEngine]) {
    for FencedEngine { engine, differs, .. } in wrong {
        tracing::error!(dispute = number, %engine, "this engine differs from a replay of the log, {differs}: it stops publishing, and rebuilds its state. Find out why: another build, other [engine] limits, memory?");
    }
    if wrong.is_empty() {
        tracing::info!(
            dispute = number,
            "the dispute is over: the processes that differed are gone, and it is not known which was wrong"
        );
    }
}

fn log_instruction(instruction: &AcceptedInstruction, core: &Supervisor, schema: &dyn cluster::Schema) {
    let AcceptedInstruction { by, why, effect, .. } = instruction;
    match effect {
        InstructionEffect::Command { command, .. } => {
            let kind = command.command.name(schema);
            tracing::warn!(%by, %why, kind, number = command.number, "an operator's command is passed to the sequencer");
        }
        InstructionEffect::Node(operation) => {
            let drained = core.control().operators().drained().into_iter().flatten();
            let drained = drained.map(ToString::to_string).collect::<Vec<_>>().join(" ");
            let node = operation.node();
            match operation {
                NodeOperation::Promote(_) => {
                    tracing::warn!(%by, %why, %node, drained, "an operator promotes this node: it gets the work of its role as soon as it can");
                }
                NodeOperation::Drain(_) => {
                    tracing::warn!(%by, %why, %node, drained, "an operator drains this node: it hands its work to other nodes");
                }
                NodeOperation::Remove(_) => {
                    tracing::warn!(%by, %why, %node, "an operator removes this node: it loses its vote as soon as the others can do without it");
                }
                NodeOperation::Return(_) => {
                    tracing::warn!(%by, %why, %node, drained, "an operator returns this node to service");
                }
            }
        }
    }
}

/// Logs a decision for the operator.
fn log_decision(record: &ControlRecord, core: &Supervisor, schema: &dyn cluster::Schema) {
    match record {
        ControlRecord::Grant { epoch, sequencer, why, cold_start_voters, .. } => {
            let loggers = core.control().next_voters();
            let cold = !cold_start_voters.is_empty();
            tracing::warn!(%epoch, %sequencer, %loggers, cold, "epoch granted: {why}");
        }
        ControlRecord::Reserve { epoch, sequencer, .. } => {
            tracing::info!(%epoch, %sequencer, "epoch reserved: this sequencer starts it if the leader's process ends");
        }
        ControlRecord::Started { epoch, .. } => {
            tracing::info!(%epoch, loggers = %core.control().current_voters(), "epoch started: its loggers are the voters from here on");
        }
        ControlRecord::IssueIncarnation { node, logger, .. } => {
            let incarnation =
                core.control().issued_incarnation(*node).map_or(0, |issued| issued.incarnation.0);
            tracing::info!(%node, logger, life = incarnation, "a process was admitted");
        }
        ControlRecord::Promote { voter, epoch } => {
            tracing::warn!(%voter, %epoch, "a logger has caught up: it votes from the next epoch on");
        }
        ControlRecord::Demote { voter, epoch } => {
            tracing::warn!(%voter, %epoch, "a removed logger does not vote from the next epoch on");
        }
        ControlRecord::Recover { after, loggers } => {
            let loggers = loggers.iter().map(|logger| format!("{}@{}", logger.voter, logger.last.seq));
            let loggers = loggers.collect::<Vec<_>>().join(" ");
            tracing::warn!(%after, %loggers, "an operator accepts the loss: the next epoch continues with these logs");
        }
        ControlRecord::Quarantine(Quarantine { position, by, why }) => {
            tracing::warn!(%position, %by, %why, "quarantined: no engine executes this command");
        }
        ControlRecord::Instruction(_) | ControlRecord::Instructions(_) => {
            let is_accepted =
                |given: &&AcceptedInstruction| core.control().operators().accepted(given.id).is_some();
            for instruction in record.instructions().iter().filter(is_accepted) {
                log_instruction(instruction, core, schema);
            }
        }
        ControlRecord::Dispute { number, dispute: Dispute { at, between: [one, other] } } => {
            tracing::warn!(
                dispute = number, %at, one = %one.engine, other = %other.engine,
                "two engines differ: both replay the log to find out which one is wrong; until then gateways take no new requests (engine.divergence = \"halt\") or continue (\"follow\")"
            );
        }
        ControlRecord::Settle { number, wrong } => log_settlement(*number, wrong),
        ControlRecord::HotEngine { hot, why, .. } => {
            tracing::warn!(engine = %hot.engine, term = %hot.term, "hot engine named: {why}");
        }
        ControlRecord::Standbys { term, successor, snapshot_writer, .. } => {
            let name =
                |node: &Option<NodeId>| node.map_or_else(|| "nobody".to_owned(), |node| node.to_string());
            let (successor, scribe) = (name(successor), name(snapshot_writer));
            tracing::info!(%term, successor, scribe, "the successor of the hot engine is chosen");
        }
    }
}
