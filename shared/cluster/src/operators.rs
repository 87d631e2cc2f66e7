//! The state that results from operators' instructions: their commands for the stream, and the promoted,
//! drained and removed nodes.

use crate::instruction::{AdminCommand, NodeOperation};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use wire::{Nanos, NodeId, OperatorName, ReasonText};

/// The bytes of commands that one datagram to the sequencer holds, and so the maximum size of a command.
pub(crate) const DATAGRAM_BYTES: usize = 1_000;
/// The bytes budgeted for each command in the datagram, in addition to its body.
const COMMAND_OVERHEAD: usize = 16;
/// The minimum number of recent commands to retain, even after they commit. If an operator accepts data loss,
/// the log may lose them, and they must be resent.
const MIN_KEPT: usize = 4_096;

/// The control log record for an accepted instruction. As with every record, duplicate and stale proposals
/// are harmless.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct AcceptedInstruction {
    /// The id of the instruction.
    pub id: u64,
    /// The time at which it expires.
    pub until: Nanos,
    /// The time at which the proposing supervisor accepted it.
    pub at: Nanos,
    /// The operator who gave it.
    pub by: OperatorName,
    /// The operator's reason.
    pub why: ReasonText,
    /// The effect of an accepted instruction.
    pub effect: InstructionEffect,
}

/// The effect of an accepted instruction.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum InstructionEffect {
    /// An operator's command is to be appended to the sequenced log.
    Command {
        /// The command with its number.
        command: OperatorCommand,
        /// Commands up to this number are committed and need not be kept.
        done: u64,
    },
    /// A node is promoted, drained, removed or returned.
    Node(NodeOperation),
}

/// An operator's command, numbered so that the sequencer appends it to the log exactly once.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct OperatorCommand {
    /// The command's number among all operator commands, starting at 1. It becomes the frame's `source_seq`.
    pub number: u64,
    /// The command.
    pub command: AdminCommand,
}

/// The deterministic state that results from applying accepted instructions in order.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct OperatorState {
    /// The latest acceptance time.
    now: Nanos,
    /// Maps each accepted instruction's id to its command number, for deduplication. Expired ids are never
    /// evicted, because the cluster's time can be reset backwards.
    accepted: BTreeMap<u64, Option<u64>>,
    /// The number of the last command.
    last_command: u64,
    /// The latest commands in order. They include all that may be uncommitted.
    commands: VecDeque<OperatorCommand>,
    /// The number of node operations applied so far, which versions the list of drained nodes.
    node_changes: u64,
    drained: BTreeSet<NodeId>,
    /// The loggers and supervisors that an operator has removed from voting.
    removed: BTreeSet<NodeId>,
    /// The node that an operator wants as the next leader or hot engine, and when that preference expires.
    promoted: Option<(NodeId, Nanos)>,
}

impl OperatorState {
    /// Applies an instruction. Returns false if it has expired or is a duplicate, or if its command has an
    /// unexpected number.
    pub fn accept(&mut self, accepted: &AcceptedInstruction) -> bool {
        let AcceptedInstruction { id, until, at, effect, .. } = accepted;
        self.now = self.now.max(*at);
        if *until < self.now || self.accepted.contains_key(id) {
            return false;
        }
        let number = match effect {
            InstructionEffect::Command { command, done } => {
                if command.number != self.next_command(*done) {
                    return false;
                }
                self.commands.push_back(command.clone());
                while self.commands.len() > MIN_KEPT && self.commands[0].number <= *done {
                    self.commands.pop_front();
                }
                self.last_command = command.number;
                Some(command.number)
            }
            InstructionEffect::Node(operation) => {
                self.change_node(*operation, *until);
                None
            }
        };
        self.accepted.insert(*id, number);
        true
    }

    fn change_node(&mut self, operation: NodeOperation, until: Nanos) {
        self.node_changes += 1;
        match operation {
            NodeOperation::Promote(node) => {
                self.drained.remove(&node);
                self.promoted = Some((node, until));
            }
            NodeOperation::Drain(node) => {
                self.drained.insert(node);
                self.clear_promotion(node);
            }
            NodeOperation::Return(node) => {
                self.drained.remove(&node);
                self.removed.remove(&node);
            }
            NodeOperation::Remove(node) => {
                self.removed.insert(node);
            }
        }
    }

    /// Clears a pending promotion of `node`, once the node has taken the lead or been drained.
    pub(crate) fn clear_promotion(&mut self, node: NodeId) {
        self.promoted = self.promoted.filter(|(promoted, _)| *promoted != node);
    }

    /// Whether this instruction was accepted, and the number of its command if it has one.
    #[must_use]
    pub fn accepted(&self, id: u64) -> Option<Option<u64>> {
        self.accepted.get(&id).copied()
    }

    /// The number to assign to the next command, given that commands up to `done` are committed. `done` can
    /// exceed `last_command` after a restore from a backup: the supervisors' Raft log then starts empty,
    /// while the sequenced log already contains operator commands.
    #[must_use]
    pub fn next_command(&self, done: u64) -> u64 {
        self.last_command.max(done) + 1
    }

    /// The latest time at which an instruction was accepted.
    #[must_use]
    pub fn latest_time(&self) -> Nanos {
        self.now
    }

    /// The number of the last command.
    #[must_use]
    pub fn last_command(&self) -> u64 {
        self.last_command
    }

    /// The commands after number `done`, in order.
    pub fn uncommitted(&self, done: u64) -> impl Iterator<Item = &OperatorCommand> {
        self.commands.range(self.commands.partition_point(|command| command.number <= done)..)
    }

    /// The drained nodes; `None` if no operator has ever promoted, drained, removed or returned a node.
    #[must_use]
    pub fn drained(&self) -> Option<&BTreeSet<NodeId>> {
        (self.node_changes > 0).then_some(&self.drained)
    }

    /// The loggers and supervisors that an operator has removed. Each keeps voting until the others can form
    /// a quorum without it.
    #[must_use]
    pub fn removed(&self) -> &BTreeSet<NodeId> {
        &self.removed
    }

    /// The number of node operations applied so far, which versions the list of drained nodes.
    #[must_use]
    pub fn node_changes(&self) -> u64 {
        self.node_changes
    }

    /// Whether this node is drained.
    #[must_use]
    pub fn is_drained(&self, node: NodeId) -> bool {
        self.drained.contains(&node)
    }

    /// The promoted node, unless the promotion has expired.
    #[must_use]
    pub fn promoted(&self, now: Nanos) -> Option<NodeId> {
        self.promoted.filter(|(_, until)| *until >= now).map(|(node, _)| node)
    }
}

/// The size of a command in a datagram.
pub(crate) fn command_len(command: &AdminCommand) -> usize {
    command.body.len() + COMMAND_OVERHEAD
}

#[cfg(test)]
mod tests {
    use super::*;

    fn accepted(id: u64, until: u64, at: u64, effect: InstructionEffect) -> AcceptedInstruction {
        let by = OperatorName::new(b"anna").expect("short");
        AcceptedInstruction {
            id,
            until: Nanos(until),
            at: Nanos(at),
            by,
            why: ReasonText::new(b"a test").expect("short"),
            effect,
        }
    }

    fn command(number: u64, done: u64) -> InstructionEffect {
        let command = AdminCommand { kind: 0x50, body: vec![0; 48] };
        InstructionEffect::Command { command: OperatorCommand { number, command }, done }
    }

    #[test]
    fn an_instruction_is_accepted_once_and_only_before_it_expires() {
        let mut state = OperatorState::default();
        assert!(state.accept(&accepted(7, 100, 50, command(1, 0))));
        assert!(!state.accept(&accepted(7, 100, 50, command(2, 0))), "a repetition");
        assert_eq!(state.accepted(7), Some(Some(1)));
        assert!(state.accept(&accepted(8, 200, 101, command(2, 0))));
        assert!(
            !state.accept(&accepted(7, 300, 102, command(3, 0))),
            "a clock that went back does not revive it"
        );
        assert!(!state.accept(&accepted(6, 100, 60, command(3, 0))), "nor does a slow one accept another");
        assert!(!state.accept(&accepted(9, 100, 101, command(3, 0))), "expired");
    }

    #[test]
    fn commands_are_numbered_without_gaps_and_kept_until_they_are_committed() {
        let mut state = OperatorState::default();
        assert!(!state.accept(&accepted(1, 100, 1, command(2, 0))), "assumes another state");
        for number in 1..=15 {
            assert!(state.accept(&accepted(number, 100, 1, command(number, 0))));
        }
        assert!(state.accept(&accepted(16, 100, 1, command(16, 3))));
        let numbers: Vec<_> = state.uncommitted(5).map(|command| command.number).collect();
        assert_eq!(numbers, (6..=16).collect::<Vec<_>>());
        // Commands that the log has lost are resent.
        let numbers: Vec<_> = state.uncommitted(0).map(|command| command.number).collect();
        assert_eq!(numbers, (1..=16).collect::<Vec<_>>());
    }

    #[test]
    fn a_node_is_drained_until_it_returns_or_is_promoted() {
        let (mut state, node, other) = (OperatorState::default(), NodeId(3), NodeId(4));
        assert_eq!(state.drained(), None);
        let mut id = 0;
        let mut change = |state: &mut OperatorState, operation| {
            id += 1;
            assert!(state.accept(&accepted(id, 100, 1, InstructionEffect::Node(operation))));
        };
        change(&mut state, NodeOperation::Promote(node));
        assert_eq!(state.promoted(Nanos(100)), Some(node));
        assert_eq!(state.promoted(Nanos(101)), None, "the promotion has expired");
        change(&mut state, NodeOperation::Drain(node));
        assert_eq!((state.promoted(Nanos(1)), state.is_drained(node)), (None, true));
        change(&mut state, NodeOperation::Return(node));
        assert_eq!(state.drained(), Some(&BTreeSet::new()));
        change(&mut state, NodeOperation::Drain(other));
        change(&mut state, NodeOperation::Promote(other));
        assert!(!state.is_drained(other));
        state.clear_promotion(other);
        assert_eq!(state.promoted(Nanos(1)), None);
    }
}
