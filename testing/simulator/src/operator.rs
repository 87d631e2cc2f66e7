//! The operator. It accepts a loss where votes are gone for good, opens the cluster afterwards, activates rules that serve clients, and quarantines a command that makes
//! engines panic. Where the plan asks for it, it gives further instructions, each until it is accepted:
//! deposits, and nodes to promote, drain, remove and return.
//!
//! The operator makes no random choices, so a run in which it does nothing is the same as without it.

use crate::process::Process;
use crate::simulation::{SimEvent, Simulation, THREADS};
use crate::trace;
use crate::workload::Workload;
use cluster::{
    AdminCommand, Envelope, Instruction, Message, NodeOperation, OperatorRequest, QuorumLoss, Role,
    SignedInstruction, control,
};
use std::net::{SocketAddr, SocketAddrV4};
use wire::command::RulesVersion;
use wire::operators::OperatorAction;
use wire::{Nanos, OPERATORS, OperatorName, Position, ReasonText, Rules};

/// How often the operator looks at the cluster.
const INTERVAL: Nanos = Nanos::from_millis(40);
/// The operator acts when so many looks in a row have shown the same.
const CONFIRMATIONS: u32 = 3;
/// A closed cluster is opened after this many looks, so that clients and faults meet it closed.
const LOOKS_WHILE_CLOSED: u64 = 8;
/// Old rules are replaced after this many looks, so that clients, faults and the calendar meet them.
const LOOKS_BELOW_FLOOR: u64 = 40;
/// The id of the instruction that activates the rules. No other instruction has it.
const ACTIVATION: u64 = FIRST_OPENING - 1;
/// The ids of the instructions that open the cluster begin here, above those of all others.
const FIRST_OPENING: u64 = 1 << 32;
/// Every third instruction is about a node; the others are deposits.
const NODE_OPERATION_EVERY: u64 = 3;

/// What the reason of each instruction begins with.
const INSTRUCTION: &str = "instruction";

/// What the operator has seen and done.
#[derive(Debug, Default)]
pub(crate) struct Operator {
    loss: Option<QuorumLoss>,
    loss_seen: u32,
    /// The command before which an engine has stopped.
    stopped_at: Option<Position>,
    stop_seen: u32,
    /// How many looks have shown a closed cluster.
    closed_seen: u64,
    /// How many looks have shown rules below the floor.
    below_floor_seen: u64,
    /// How many messages with instructions were sent.
    sent: usize,
}

impl<W: Workload> Simulation<W> {
    pub(crate) fn run_operator(&mut self) {
        self.schedule(self.now.saturating_add(INTERVAL), SimEvent::Operator);
        self.quarantine_poison();
        self.open_cluster();
        self.activate_rules();
        self.give_next_instructions();
        W::operate(self);
        // Loggers that are only away may come back with what they hold. To go on without them would make two
        // histories. In a plan with a recovery, the missing one cannot be part of a majority elsewhere.
        let is_final = |short: &QuorumLoss| match self.plan.recovery {
            Some(_) => !short.replaced.is_empty() && short.missing.len() <= 1,
            None => short.missing.is_empty() && !short.may_end_by_itself(),
        };
        let short = self.quorum_loss().filter(|(_, short)| is_final(short));
        let Some((at, short)) = short else {
            (self.operator.loss, self.operator.loss_seen) = (None, 0);
            return;
        };
        let same = self.operator.loss.as_ref() == Some(&short);
        self.operator.loss_seen = if same { self.operator.loss_seen + 1 } else { 1 };
        if self.operator.loss_seen >= CONFIRMATIONS {
            trace::set_context(self.now, "operator");
            trace::log(format_args!("accepts the loss: {short:?}"));
            trace::count("operator accepted a loss");
            self.send_instruction(at, 0, OperatorRequest::Recover(short.accept_loss()));
        }
        self.operator.loss = Some(short);
    }

    /// Opens a cluster that has been closed for a while. Each attempt comes from another host.
    fn open_cluster(&mut self) {
        let Some(closure) = self.checker.closure else { return };
        self.operator.closed_seen += 1;
        let seen = self.operator.closed_seen;
        if seen >= LOOKS_WHILE_CLOSED {
            let id = FIRST_OPENING + seen / LOOKS_WHILE_CLOSED;
            let opening = closure.opening(OperatorAction { by: operator(), why: reason(id) });
            self.send_instruction(seen as usize % self.hosts.len(), id, OperatorRequest::Command(opening));
        }
    }

    /// Activates the floor in a cluster that has been below it for a while. Each attempt comes from another host.
    fn activate_rules(&mut self) {
        self.operator.below_floor_seen += u64::from(self.checker.is_below_floor());
        let seen = self.operator.below_floor_seen;
        if seen >= LOOKS_BELOW_FLOOR && self.checker.is_below_floor() {
            let command = AdminCommand::of(&RulesVersion { rules: Rules::FLOOR, reserved: [0; 4] });
            self.send_instruction(
                seen as usize % self.hosts.len(),
                ACTIVATION,
                OperatorRequest::Command(command),
            );
        }
    }

    /// Quarantines the command before which an engine has stopped.
    fn quarantine_poison(&mut self) {
        let stops = self.hosts.iter().enumerate().find_map(|(at, host)| match &host.process {
            Some(Process::Engine(node)) => Some((at, node.receiver.stopped()?)),
            _ => None,
        });
        let same = stops.is_some() && self.operator.stopped_at == stops.map(|(_, position)| position);
        self.operator.stop_seen = if same { self.operator.stop_seen + 1 } else { 0 };
        self.operator.stopped_at = stops.map(|(_, position)| position);
        if let Some((at, position)) = stops.filter(|_| self.operator.stop_seen >= CONFIRMATIONS) {
            trace::set_context(self.now, "operator");
            trace::log(format_args!("quarantines {position}"));
            trace::count("operator quarantined");
            self.send_instruction(at, 0, OperatorRequest::Quarantine(position));
        }
    }

    /// Sends the first instructions that are not accepted yet.
    fn give_next_instructions(&mut self) {
        let open = self.open_instructions().take(self.plan.instructions_at_once as usize);
        for number in open.collect::<Vec<_>>() {
            self.give_instruction(number);
        }
    }

    fn open_instructions(&self) -> impl Iterator<Item = u64> {
        (1..=self.plan.instructions).filter(|id| self.control.operators().accepted(*id).is_none())
    }

    /// Sends an instruction, each time from another host, because some are cut off.
    fn give_instruction(&mut self, number: u64) {
        let what = if number.is_multiple_of(NODE_OPERATION_EVERY) && self.plan.removes_loggers {
            let (turn, loggers) = (number / NODE_OPERATION_EVERY - 1, self.configuration.voters());
            let node = loggers[(self.plan.seed + turn % 2) as usize % loggers.len()];
            OperatorRequest::Node(if turn % 4 < 2 {
                NodeOperation::Remove(node)
            } else {
                NodeOperation::Return(node)
            })
        } else if number.is_multiple_of(NODE_OPERATION_EVERY) {
            let role = if number.is_multiple_of(2) { Role::Engine } else { Role::Sequencer };
            let nodes: Vec<_> = self.configuration.nodes_of(role).map(|node| node.id).collect();
            let turn = number / NODE_OPERATION_EVERY;
            let node = nodes[turn as usize % nodes.len()]; // there are two of each
            OperatorRequest::Node(match turn / 2 % 3 {
                0 => NodeOperation::Promote(node),
                1 => NodeOperation::Drain(node),
                _ => NodeOperation::Return(node),
            })
        } else {
            OperatorRequest::Command(W::operator_command(OperatorAction {
                by: operator(),
                why: reason(number),
            }))
        };
        self.operator.sent += 1;
        trace::count("operator's instruction given");
        self.send_instruction(self.operator.sent % self.hosts.len(), number, what);
    }

    /// What the history lacks of the operator's instructions. It must hold each command once, in the order of
    /// their acceptance.
    pub(crate) fn missing_instruction(&self) -> Option<String> {
        if let Some(closure) = self.checker.closure {
            return Some(format!("the cluster is still {closure}"));
        }
        if let Some(number) = self.open_instructions().next() {
            return Some(format!("the operator's instruction {number} is not accepted"));
        }
        let commands = (1..=self.plan.instructions).filter(|id| !id.is_multiple_of(NODE_OPERATION_EVERY));
        let mut commands: Vec<_> = commands.collect();
        commands.sort_by_key(|id| self.control.operators().accepted(*id));
        let expected: Vec<_> = commands.into_iter().map(reason).collect();
        let mut ordered = self.checker.operator_commands();
        // Tests give commands of their own.
        ordered.retain(|why| why.as_bytes().starts_with(INSTRUCTION.as_bytes()));
        (ordered != expected)
            .then(|| format!("operators have ordered {expected:?}, the history holds {ordered:?}"))
    }

    /// The loss of votes that the leading supervisor reports, and that supervisor's host.
    fn quorum_loss(&self) -> Option<(usize, QuorumLoss)> {
        let leader = self.nth(cluster::Role::Supervisor, self.raft.borrow().leader()?)?;
        match &self.hosts[leader].process {
            Some(Process::Supervisor(node)) => Some((leader, node.core().quorum_loss()?.clone())),
            _ => None,
        }
    }

    /// Searches the journal of the `nth` logger from its end, whatever history it holds. The loggers take turns.
    pub fn find_last_in_journal<T>(
        &self,
        nth: usize,
        find: impl Fn(&wire::Event<'_>) -> Option<T>,
    ) -> Option<T> {
        let loggers = self.loggers();
        let journal = self.disks[loggers[nth % loggers.len()]].as_ref()?.events.borrow();
        journal.written().iter().rev().find_map(|bytes| find(&wire::Event::read_verified(bytes).ok()?))
    }

    /// Multicasts an instruction in the control group, from the host of this node.
    pub fn send_instruction(&mut self, at: usize, id: u64, what: OperatorRequest) {
        let cluster = self.configuration.cluster_id();
        let until = crate::clock::START.saturating_add(Nanos(self.now.0 + 3_600 * Nanos::SECOND.0));
        let instruction = Instruction { cluster, id, until, by: operator(), why: reason(id), request: what };
        let Ok(signed) = SignedInstruction::new(&instruction) else { return };
        let envelope = Envelope { cluster, from: OPERATORS, message: Message::Instruction(signed) };
        let Ok(bytes) = control::encode(&envelope) else { return };
        let from = SocketAddrV4::new(*self.configuration.nodes[at].address.ip(), 0);
        let group = SocketAddr::V4(self.configuration.streams.control);
        let mut network = self.network.borrow_mut();
        let socket = network.open(at, at * THREADS, from);
        // A lost instruction is sent again at the next look.
        let _ = network.send(socket, group, &bytes);
        network.close(socket);
    }
}

/// The operator's name.
pub fn operator() -> OperatorName {
    OperatorName::new(b"operator").expect("short")
}

/// The reason that the log shows, by which an instruction is recognised.
fn reason(number: u64) -> ReasonText {
    ReasonText::new(format!("{INSTRUCTION} {number}").as_bytes()).expect("short")
}
