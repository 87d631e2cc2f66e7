//! Handles operators' instructions: rejects invalid ones, records each valid one exactly once, and announces
//! the outcome.

use super::{Roster, Supervisor};
use crate::clocks::ClockOffset;
use crate::control_log::ControlRecord;
use crate::instruction::{Instruction, InstructionRefusal, NodeOperation, OperatorRequest, Priority};
use crate::message::Message;
use crate::operators::{AcceptedInstruction, InstructionEffect, OperatorCommand};
use crate::quarantine::Quarantine;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use wire::{Nanos, NodeId, Seq};

/// A pending instruction is dropped this many failover timeouts after it last arrived. The operator's console
/// keeps resending it while it waits.
const REQUEST_VALIDITY: u64 = 4;
/// The maximum number of pending instructions. Urgent ones are admitted up to twice this limit.
const MAX_PENDING_INSTRUCTIONS: usize = 64;

/// Once the table of received instructions reaches this size, those already accepted are evicted. The
/// supervisor periodically resends a response for each accepted instruction in the table, so this limits that
/// traffic.
const EVICTION_THRESHOLD: usize = 16;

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

/// Recently received instructions that await a decision, or whose response is still being repeated.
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
    /// The rest of the records that are proposed together.
    pub(super) to_propose: VecDeque<ControlRecord>,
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
                // Accepted instructions are kept only to repeat their response. Evicting them is safe,
                // because a resent instruction gets its response again.
                if self.instructions.received.len() >= EVICTION_THRESHOLD {
                    let operators = self.control.operators();
                    self.instructions.received.retain(|id, _| operators.accepted(*id).is_none());
                }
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
    fn open_instructions(&self, now: Nanos) -> impl Iterator<Item = &Instruction> {
        let fresh = Nanos(self.timeouts.failover.0 * REQUEST_VALIDITY);
        let is_open = |received: &&Received| {
            now.since(received.last) < fresh
                && self.control.operators().accepted(received.instruction.id).is_none()
        };
        let mut open: Vec<_> = self.instructions.received.values().filter(is_open).collect();
        open.sort_by_key(|received| (!received.is_urgent, received.first));
        open.into_iter().map(|received| &received.instruction)
    }

    /// Proposes the first pending instruction that can be accepted now. A command takes those behind it along, as far
    /// as they fit, so that they share the waits for the supervisors' disks and for the commit.
    pub(super) fn accept_instructions(&mut self, now: Nanos) -> Option<ControlRecord> {
        // Each operator command gets the next sequential number. After a restore or a recovery, only the
        // leading sequencer knows which numbers the log has already used, so wait for its heartbeat before
        // assigning one.
        let knows_numbers = self.fence.is_none()
            && (self.control.operators().last_command() > 0 || self.control.epoch().0 <= 1)
            || self.leader_heartbeat().is_some_and(|leading| leading.open);
        let mut may_add_command = knows_numbers;
        let mut acceptable = self.open_instructions(now).filter(|instruction| {
            let is_command = matches!(instruction.request, OperatorRequest::Command(_));
            let rejection = self.rejection(now, instruction);
            // Once a command is waiting for capacity, hold back later ones, so that shorter commands cannot
            // starve it.
            may_add_command &= rejection != Some(InstructionRefusal::TooManyPending);
            (may_add_command || !is_command) && rejection.is_none()
        });
        let (operators, done, at) =
            (self.control.operators(), self.instructions.committed, self.record_time(now));
        let (mut commands, mut records) = (Vec::new(), VecDeque::new());
        for Instruction { id, until, by, why, request, .. } in &mut acceptable {
            let effect = match request {
                OperatorRequest::Command(command) => {
                    let number = operators.next_command(done) + commands.len() as u64;
                    commands.push(command);
                    if !operators.has_room(commands.iter().copied(), done) {
                        break;
                    }
                    InstructionEffect::Command {
                        command: OperatorCommand { number, command: command.clone() },
                        done,
                    }
                }
                OperatorRequest::Node(operation) if records.is_empty() => InstructionEffect::Node(*operation),
                _ => break,
            };
            let until = at.saturating_add(until.since(self.instructions.clock_offset.add_to(now)));
            let accepted = AcceptedInstruction { id: *id, until, at, by: *by, why: *why, effect };
            records.push_back(ControlRecord::Instruction(accepted));
            // An operation on a node changes which others are acceptable.
            if commands.is_empty() {
                break;
            }
        }
        drop(acceptable);
        self.instructions.to_propose = records;
        self.instructions.to_propose.pop_front()
    }

    /// The reason to reject an instruction, or `None` if it is acceptable.
    fn rejection(&self, now: Nanos, instruction: &Instruction) -> Option<InstructionRefusal> {
        let named = |nodes: &[NodeId], node| nodes.contains(&node);
        match &instruction.request {
            _ if instruction.until < self.instructions.clock_offset.add_to(now) => {
                Some(InstructionRefusal::Expired)
            }
            OperatorRequest::Command(command) if !self.control.operators().has_room([command], u64::MAX) => {
                Some(InstructionRefusal::TooLong)
            }
            OperatorRequest::Command(command) => {
                (!self.control.operators().has_room([command], self.instructions.committed))
                    .then_some(InstructionRefusal::TooManyPending)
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

    /// The announcements for operators: uncommitted commands, drained nodes, and responses to instructions.
    pub(super) fn operator_announcements(&self, now: Nanos, leads: bool) -> Vec<Message> {
        let operators = self.control.operators();
        let commands: Vec<_> = operators.uncommitted(self.instructions.committed).cloned().collect();
        let mut messages = Vec::new();
        messages.extend((!commands.is_empty()).then_some(Message::OperatorCommands(commands)));
        let moves = operators.node_changes();
        let drained =
            |nodes: &BTreeSet<NodeId>| Message::Drained { moves, nodes: nodes.iter().copied().collect() };
        messages.extend(operators.drained().map(drained));
        messages.extend(self.instructions.received.keys().filter_map(|id| {
            let number = operators.accepted(*id)?;
            Some(Message::InstructionAccepted { id: *id, number })
        }));
        if leads {
            let rejections = self.open_instructions(now).filter_map(|instruction| {
                let why = self.rejection(now, instruction)?;
                // Wait before rejecting a logger's removal on the grounds that the other voters are not
                // caught up (`VoteNeeded`). Their heartbeats lag slightly behind the commit index, so they
                // may turn out to be caught up after all.
                let age = now.since(self.instructions.received.get(&instruction.id)?.first);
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
