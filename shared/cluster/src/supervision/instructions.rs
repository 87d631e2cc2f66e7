//! Handles operators' instructions: rejects invalid ones, records each valid one exactly once, and announces
//! the outcome.

use super::{Roster, Supervisor};
use crate::clocks::ClockOffset;
use crate::control_log::ControlRecord;
use crate::instruction::{Instruction, InstructionRefusal, NodeOperation, OperatorRequest, Priority};
use crate::message::Message;
use crate::operators::{
    AcceptedInstruction, DATAGRAM_BYTES, InstructionEffect, OperatorCommand, command_len,
};
use crate::quarantine::Quarantine;
use std::collections::{BTreeMap, BTreeSet};
use wire::{Nanos, NodeId, Seq};

/// A pending instruction is dropped this many failover timeouts after it last arrived. The operator's console
/// keeps resending it while it waits.
const REQUEST_VALIDITY: u64 = 4;
/// The maximum number of pending instructions. Urgent ones are admitted up to twice this limit.
const MAX_PENDING_INSTRUCTIONS: usize = 256;
/// With pipelining, the uncommitted commands may fill this many datagrams. A command takes about three of the leader's
/// heartbeat intervals to commit, so this window decides how many can be executed per second.
const WINDOW_DATAGRAMS: usize = 20;
/// The most instructions in one record of the control log, and the most bytes of their commands.
const MAX_RECORD_INSTRUCTIONS: usize = 32;
const MAX_RECORD_COMMAND_BYTES: usize = 8_000;

// An accepted instruction takes less than 128 bytes besides its command.
const _: () =
    assert!(MAX_RECORD_COMMAND_BYTES + MAX_RECORD_INSTRUCTIONS * 128 < crate::control::MAX_RECORD_LEN);

/// An instruction with the times of its first and last arrival.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Received {
    instruction: Instruction,
    is_urgent: bool,
    first: Nanos,
    last: Nanos,
    /// The commit index when the instruction first arrived.
    committed: Seq,
}

/// Recently received instructions that await a decision or a response.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct PendingInstructions {
    /// The instructions by their ids.
    received: BTreeMap<u64, Received>,
    /// The number of the last committed operator command.
    committed: u64,
    /// The offset from this supervisor's clock to the time on which a majority of the hosts agrees.
    clock_offset: ClockOffset,
    /// When the last instruction was applied, by this supervisor's clock.
    applied_at: Nanos,
    /// See [`Supervisor::allow_pipelining`].
    is_pipelined: bool,
}

impl Supervisor {
    /// Handles an instruction whose signatures were verified.
    pub fn handle_instruction(&mut self, now: Nanos, instruction: Instruction, priority: Priority) {
        match instruction.request {
            OperatorRequest::Recover(order) => self.handle_recovery_order(now, &order),
            OperatorRequest::Quarantine(position) => {
                let Instruction { by, why, .. } = instruction;
                self.handle_quarantine_request(now, Quarantine { position, by, why });
            }
            OperatorRequest::Command(_) | OperatorRequest::Node(_) => {
                let failover = self.timeouts.failover.0;
                self.instructions
                    .received
                    .retain(|_, received| now.since(received.last) < Nanos(failover * REQUEST_VALIDITY));
                let known = self.instructions.received.get(&instruction.id);
                let is_urgent = priority == Priority::Urgent;
                let capacity =
                    if is_urgent { 2 * MAX_PENDING_INSTRUCTIONS } else { MAX_PENDING_INSTRUCTIONS };
                if known.is_some() || self.instructions.received.len() < capacity {
                    let (first, committed) =
                        known.map_or((now, self.committed), |known| (known.first, known.committed));
                    let received = Received { instruction, is_urgent, first, last: now, committed };
                    self.instructions.received.insert(received.instruction.id, received);
                    // Announce immediately, because the operator's console is waiting for the response.
                    self.announce_at = now;
                }
            }
        }
    }

    /// Sets the offset from this supervisor's clock to the time on which a majority of the hosts agrees.
    /// Instruction expiry is checked against that time.
    pub fn set_clock_offset(&mut self, offset: ClockOffset) {
        self.instructions.clock_offset = offset;
    }

    /// Allows records with several instructions, and more than one datagram of uncommitted commands. That requires that
    /// no supervisor of an earlier release can ever read the control log again, because it would stop at such a record.
    pub fn allow_pipelining(&mut self) {
        self.instructions.is_pipelined = true;
    }

    /// How many more bytes of commands may be uncommitted. With pipelining, the window's last datagram is reserved for
    /// urgent commands, so that a halt does not wait for sign-ups to commit.
    fn room_for_commands(&self, is_urgent: bool) -> usize {
        let datagrams =
            if self.instructions.is_pipelined { WINDOW_DATAGRAMS - usize::from(!is_urgent) } else { 1 };
        let uncommitted = self.control.operators().uncommitted(self.instructions.committed);
        (datagrams * DATAGRAM_BYTES)
            .saturating_sub(uncommitted.map(|command| command_len(&command.command)).sum())
    }

    pub(super) fn handle_accepted_instruction(&mut self, now: Nanos) {
        self.instructions.applied_at = now;
    }

    /// The acceptance time to record for an instruction, which is normally the current time. Recorded times
    /// must never go backwards, though. If a wrong clock has left the latest one in the future, this returns
    /// that time plus the time elapsed since it was recorded.
    fn record_time(&self, now: Nanos) -> Nanos {
        let (time, latest) =
            (self.instructions.clock_offset.add_to(now), self.control.operators().latest_time());
        if latest.since(time) <= crate::clocks::CLOCK_TOLERANCE {
            return time;
        }
        latest.saturating_add(now.since(self.instructions.applied_at))
    }

    /// Records the number of the last committed operator command, as reported by the leading sequencer.
    pub(super) fn handle_committed_commands(&mut self, number: u64) {
        self.instructions.committed = number;
    }

    /// The instructions not yet in the control log: urgent ones first, then oldest first. Iterating in the
    /// order of their random ids could starve one with a high id until it expires.
    fn open_instructions(&self, now: Nanos) -> Vec<&Received> {
        let fresh = Nanos(self.timeouts.failover.0 * REQUEST_VALIDITY);
        let is_open = |received: &&Received| {
            now.since(received.last) < fresh
                && self.control.operators().accepted(received.instruction.id).is_none()
        };
        let mut open: Vec<_> = self.instructions.received.values().filter(is_open).collect();
        open.sort_by_key(|received| (!received.is_urgent, received.first));
        open
    }

    /// Proposes the first pending instruction that can be accepted now. With pipelining, a command takes those behind it
    /// along, as far as they fit, so that they share the waits for the supervisors' disks.
    pub(super) fn accept_instructions(&self, now: Nanos) -> Option<ControlRecord> {
        // Each operator command gets the next sequential number. After a restore or a recovery, only the
        // leading sequencer knows which numbers the log has already used, so wait for its heartbeat before
        // assigning one.
        let knows_numbers = self.fence.is_none()
            && (self.control.operators().last_command() > 0 || self.control.epoch().0 <= 1)
            || self.leader_heartbeat().is_some_and(|leading| leading.open);
        let (operators, done, at) =
            (self.control.operators(), self.instructions.committed, self.record_time(now));
        let accepted = |instruction: &Instruction, effect| {
            let Instruction { id, until, by, why, .. } = *instruction;
            let until = at.saturating_add(until.since(self.instructions.clock_offset.add_to(now)));
            AcceptedInstruction { id, until, at, by, why, effect }
        };
        let most = if self.instructions.is_pipelined { MAX_RECORD_INSTRUCTIONS } else { 1 };
        let (mut batch, mut bytes, mut may_add_command) = (Vec::new(), 0, knows_numbers);
        for Received { instruction, is_urgent, .. } in self.open_instructions(now) {
            match &instruction.request {
                _ if self.rejection(now, instruction).is_some() => {}
                OperatorRequest::Command(command) if may_add_command => {
                    bytes += command_len(command);
                    // Once a command is waiting for capacity, hold back later ones, so that shorter commands cannot
                    // starve it.
                    may_add_command = batch.len() < most
                        && bytes <= self.room_for_commands(*is_urgent).min(MAX_RECORD_COMMAND_BYTES);
                    if may_add_command {
                        let number = operators.next_command(done) + batch.len() as u64;
                        let command = OperatorCommand { number, command: command.clone() };
                        batch.push(accepted(instruction, InstructionEffect::Command { command, done }));
                    }
                }
                // An operation on a node changes which others are acceptable, so it gets a record of its own.
                OperatorRequest::Node(operation) if batch.is_empty() => {
                    return Some(ControlRecord::Instruction(accepted(
                        instruction,
                        InstructionEffect::Node(*operation),
                    )));
                }
                OperatorRequest::Node(_) => break,
                _ => {}
            }
        }
        if batch.len() > 1 {
            Some(ControlRecord::Instructions(batch))
        } else {
            batch.pop().map(ControlRecord::Instruction)
        }
    }

    /// The reason to reject an instruction, or `None` if it is acceptable once there is room for it.
    fn rejection(&self, now: Nanos, instruction: &Instruction) -> Option<InstructionRefusal> {
        let named = |nodes: &[NodeId], node| nodes.contains(&node);
        match &instruction.request {
            _ if instruction.until < self.instructions.clock_offset.add_to(now) => {
                Some(InstructionRefusal::Expired)
            }
            OperatorRequest::Command(command) => {
                (command_len(command) > DATAGRAM_BYTES).then_some(InstructionRefusal::TooLong)
            }
            OperatorRequest::Node(NodeOperation::Remove(node)) => {
                self.removal_rejection(now, instruction.id, *node)
            }
            OperatorRequest::Node(NodeOperation::Return(node))
                if self.control.operators().removed().contains(node) =>
            {
                None
            }
            OperatorRequest::Node(operation) => {
                let node = operation.node();
                let Self { roster, .. } = self;
                if named(&roster.gateways, node) {
                    return matches!(operation, NodeOperation::Promote(_))
                        .then_some(InstructionRefusal::GatewayNotPromotable(node));
                }
                let is_movable = named(&roster.sequencers, node) || named(&roster.engines, node);
                (!is_movable).then_some(InstructionRefusal::NoSuchNode(node))
            }
            OperatorRequest::Recover(_) | OperatorRequest::Quarantine(_) => None,
        }
    }

    /// The reason why `node` cannot be removed from voting now, if any. The node may already be gone from the
    /// configuration.
    fn removal_rejection(&self, now: Nanos, id: u64, node: NodeId) -> Option<InstructionRefusal> {
        let Roster { sequencers, engines, gateways, .. } = &self.roster;
        if [sequencers, engines, gateways].iter().any(|nodes| nodes.contains(&node)) {
            return Some(InstructionRefusal::NoVoter(node));
        }
        let upto = self.instructions.received.get(&id).map_or(self.committed, |received| received.committed);
        let votes = self.control.current_voters().incarnation_of(node).is_some();
        (votes && !self.others_hold(now, node, upto)).then_some(InstructionRefusal::VoteNeeded(node))
    }

    /// The uncommitted commands for the sequencer, in datagrams. Every supervisor sends the first datagram, so that
    /// commands advance even without a Raft leader. The rest comes from the leader alone, since every node has to read it.
    fn command_announcements(&self, leads: bool) -> Vec<Message> {
        let mut commands = self.control.operators().uncommitted(self.instructions.committed).peekable();
        let mut datagrams = std::iter::from_fn(|| {
            let mut bytes = 0;
            let mut fits = |command: &&OperatorCommand| {
                bytes += command_len(&command.command);
                bytes <= DATAGRAM_BYTES
            };
            let list: Vec<_> = std::iter::from_fn(|| commands.next_if(&mut fits)).cloned().collect();
            (!list.is_empty()).then_some(list)
        });
        let first = datagrams.next().map(Message::OperatorCommands);
        // Any two neighbouring datagrams hold more than one full one, so twice their nominal number covers the window.
        let later = if leads && self.instructions.is_pipelined { 2 * WINDOW_DATAGRAMS } else { 0 };
        first.into_iter().chain(datagrams.take(later).map(Message::LaterOperatorCommands)).collect()
    }

    /// The announcements for operators: uncommitted commands, drained nodes, and responses to instructions.
    pub(super) fn operator_announcements(&mut self, now: Nanos, leads: bool) -> Vec<Message> {
        let mut messages = self.command_announcements(leads);
        let operators = self.control.operators();
        let moves = operators.node_changes();
        let drained =
            |nodes: &BTreeSet<NodeId>| Message::Drained { moves, nodes: nodes.iter().copied().collect() };
        messages.extend(operators.drained().map(drained));
        // Each acceptance is announced once. An operator who misses it resends the instruction, and gets it again.
        self.instructions.received.retain(|&id, _| {
            let number = operators.accepted(id);
            messages.extend(number.map(|number| Message::InstructionAccepted { id, number }));
            number.is_none()
        });
        if leads {
            let rejections = self.open_instructions(now).into_iter().filter_map(|received| {
                let Received { instruction, is_urgent, first, last, .. } = received;
                // A full window is routine under load. Report it only to an operator who has had to resend.
                let lacks_room = *last == now
                    && first < last
                    && matches!(&instruction.request, OperatorRequest::Command(command)
                        if command_len(command) > self.room_for_commands(*is_urgent));
                let why = self
                    .rejection(now, instruction)
                    .or(lacks_room.then_some(InstructionRefusal::TooManyPending))?;
                // Wait before rejecting a logger's removal on the grounds that the other voters are not
                // caught up (`VoteNeeded`). Their heartbeats lag slightly behind the commit index, so they
                // may turn out to be caught up after all.
                let age = now.since(*first);
                let is_early =
                    matches!(why, InstructionRefusal::VoteNeeded(_)) && age.0 < 2 * self.timeouts.failover.0;
                (!is_early).then_some(Message::InstructionRefused { id: instruction.id, why })
            });
            messages.extend(rejections);
        }
        messages
    }

    /// Ranks a node as a candidate for leader or hot engine; lower is better. The promoted node gets 0, a
    /// drained node 2, and any other node 1.
    pub(super) fn candidate_rank(&self, now: Nanos, node: NodeId) -> u8 {
        let operators = self.control.operators();
        match operators.promoted(self.record_time(now)) == Some(node) {
            true => 0,
            false => 1 + u8::from(operators.is_drained(node)),
        }
    }
}
