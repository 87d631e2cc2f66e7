//! Brings the instructions that supervisors carry out themselves, such as a drain, into the audit trail.
//!
//! The trail is built from the main log, but these instructions must work while that log is stopped. So each
//! takes effect first, and is followed by an [`AuditNote`] command. Every supervisor that verified the
//! instruction derives the same id for its note, so the note survives a change of leader and is logged once.
//! Changes to the configuration's operators are noted in the same way.

use cluster::{
    AdminCommand, ControlRecord, Instruction, InstructionEffect, NodeOperation, OperatorPermission,
    OperatorRequest, OperatorState, SignedInstruction,
};
use node::Configuration;
use secrets::OperatorChange;
use std::collections::{BTreeMap, VecDeque};
use twox_hash::XxHash3_64;
use wire::command::AuditNote;
use wire::operators::{Approval, ClusterRequest, OperatorAction};
use wire::{Nanos, NodeId, OperatorName, ReasonText};

/// The capacity of the queue of verified instructions, and of the queue of audit notes waiting to be logged.
/// A full queue evicts its oldest entry. Otherwise some entries would stay forever: instructions that were
/// rejected, and notes that cannot be logged because the active rules version does not support them (before
/// version 8).
const CAPACITY: usize = 1_024;
/// The maximum number of audit notes submitted at once. Notes share a queue with operators' instructions, and
/// a backlog of notes must not fill it.
const MAX_SUBMITTED: usize = 4;
/// An audit note is submitted like an operator's instruction, and each submission expires after this long.
const VALIDITY: Nanos = Nanos(60 * Nanos::SECOND.0);

/// Creates an `AuditNote` command for each instruction that the supervisors carry out themselves, such as a
/// drain, and resubmits the note until it is in the control log. Does no I/O.
#[derive(Debug, Default)]
pub(crate) struct AuditNotes {
    names: BTreeMap<NodeId, ReasonText>,
    /// The instructions whose signatures are valid, each with the second operator who approved it, if any.
    /// The audit note needs that name, which the control log does not record.
    verified: VecDeque<(Instruction, Option<OperatorName>)>,
    unlogged: VecDeque<Instruction>,
    /// Whether the leading sequencer has announced that the active rules version allows audit notes. No note
    /// is submitted before then: the sequencer would skip it, so it would never commit and would keep
    /// occupying the queue of operator commands.
    rules_allow_notes: bool,
    is_due: bool,
    /// Like `rules_allow_notes`, for the notes about changed operators, which need a later rules version.
    accepts_operator_notes: bool,
    unlogged_changes: VecDeque<Instruction>,
    /// How often each change has been seen, by its hash. The count gives a repeated change a new id.
    seen_changes: BTreeMap<u64, u64>,
}

impl AuditNotes {
    /// Reads the nodes' names. A node whose name does not fit into a note is identified by its id.
    pub(crate) fn set_names(&mut self, configuration: &Configuration) {
        let nodes = configuration.nodes.iter();
        self.names =
            nodes.filter_map(|node| Some((node.id, ReasonText::new(node.name.as_bytes()).ok()?))).collect();
    }

    /// Remembers an instruction whose signatures are valid, so that an audit note can be created when it
    /// takes effect. An instruction that carries a command needs no note, because the command itself is
    /// logged.
    pub(crate) fn handle_verified(&mut self, instruction: &Instruction, signed: &SignedInstruction) {
        if matches!(instruction.request, OperatorRequest::Command(_)) {
            return;
        }
        let approver =
            signed.signatures.iter().map(|signature| signature.by).find(|by| *by != instruction.by);
        self.verified.retain(|(known, _)| known != instruction);
        push(&mut self.verified, (instruction.clone(), approver));
    }

    /// Handles [`cluster::Message::AcceptsAuditNotes`]. The sequencer sends it periodically, and each one
    /// triggers another attempt to submit the pending notes.
    pub(crate) fn handle_invitation(&mut self) {
        (self.rules_allow_notes, self.is_due) = (true, true);
    }

    /// Handles [`cluster::Message::AcceptsOperatorNotes`].
    pub(crate) fn accept_operator_notes(&mut self) {
        self.accepts_operator_notes = true;
    }

    /// Queues a note for a change that this supervisor found in its configuration at the cluster time `time`.
    /// Nobody signs a configuration, so the note cannot name who made the change.
    pub(crate) fn handle_operator_change(&mut self, time: Nanos, change: &OperatorChange) {
        let text =
            |text: String| ReasonText::new(text.as_bytes()).expect("each text below has at most 32 bytes");
        let (request, subject, why) = match change {
            OperatorChange::Set(operator) => {
                let may =
                    (0..).zip(OperatorPermission::ALL).filter(|(_, known)| operator.may.contains(known));
                let bits: u8 = may.map(|(bit, _)| 1 << bit).sum();
                let key = format!("key {:.28}", secrets::key_digits(operator));
                (ClusterRequest::SetOperator, text(format!("{} {bits}", operator.name)), text(key))
            }
            OperatorChange::Removed(name) => {
                (ClusterRequest::RemoveOperator, text(name.to_string()), text("no longer listed".to_owned()))
            }
        };
        let hash = XxHash3_64::oneshot(&[subject.as_bytes(), why.as_bytes()].concat());
        let count = self.seen_changes.entry(hash).or_default();
        *count += 1;
        let by = OperatorName::new(b"configuration").expect("it has fewer than 16 bytes");
        let note = AuditNote { request, subject, accepted: time, act: OperatorAction { by, why } };
        let request = OperatorRequest::Command(AdminCommand::of(&note));
        // A note is not verified, so it needs no cluster id.
        let note = Instruction { cluster: 0, id: hash.wrapping_add(*count), until: time, by, why, request };
        push(&mut self.unlogged_changes, note);
    }

    /// Queues a note if this record, which took effect at the cluster time `time`, carries out an instruction.
    pub(crate) fn handle_applied(&mut self, time: Nanos, record: &ControlRecord) {
        // A recovery from data loss may drop the command that activated the rules version that allows audit
        // notes, so wait for the sequencer to announce again that it accepts them.
        self.rules_allow_notes &= !matches!(record, ControlRecord::Recover { .. });
        self.accepts_operator_notes &= self.rules_allow_notes;
        let note = self.verified.iter().rev().find_map(|(instruction, approver)| {
            let (request, subject, salt) = self.effect(instruction, record)?;
            let id = XxHash3_64::oneshot_with_seed(salt, &instruction.id.to_le_bytes());
            let act = OperatorAction { by: instruction.by, why: instruction.why };
            let mut command = AdminCommand::of(&AuditNote { request, subject, accepted: time, act });
            if let Some(by) = *approver {
                command = command.with(wire::AttachmentBuffer::of(&Approval { id, by }).get());
            }
            Some(Instruction { id, request: OperatorRequest::Command(command), ..*instruction })
        });
        if let Some(note) = note {
            push(&mut self.unlogged, note);
            self.is_due = true;
        }
    }

    /// If the control log's `record` is the one that carries out the operator's `instruction`, returns the
    /// contents of the audit note: the operation, what it applies to, and a salt for the note's id. The salt
    /// comes from the record, so all supervisors derive the same id.
    fn effect(
        &self,
        instruction: &Instruction,
        record: &ControlRecord,
    ) -> Option<(ClusterRequest, ReasonText, u64)> {
        match (&instruction.request, record) {
            (OperatorRequest::Node(operation), ControlRecord::Instruction(accepted))
                if (accepted.id, accepted.by) == (instruction.id, instruction.by)
                    && accepted.effect == InstructionEffect::Node(*operation) =>
            {
                let (request, node) = match *operation {
                    NodeOperation::Promote(node) => (ClusterRequest::Promote, node),
                    NodeOperation::Drain(node) => (ClusterRequest::Drain, node),
                    NodeOperation::Return(node) => (ClusterRequest::Return, node),
                    NodeOperation::Remove(node) => (ClusterRequest::Remove, node),
                };
                let name = self.names.get(&node).copied().unwrap_or_else(|| digits(node.0.into()));
                Some((request, name, accepted.at.0))
            }
            (OperatorRequest::Recover(order), ControlRecord::Recover { after, .. })
                if order.after == *after =>
            {
                Some((ClusterRequest::Recover, digits(after.0.into()), after.0.into()))
            }
            (OperatorRequest::Quarantine(position), ControlRecord::Quarantine(quarantine))
                if (quarantine.position, quarantine.by) == (*position, instruction.by) =>
            {
                Some((ClusterRequest::Quarantine, digits(position.seq.0), position.chain.0))
            }
            _ => None,
        }
    }

    /// The audit notes to submit at the cluster time `time`. Each is returned again after every
    /// `AcceptsAuditNotes` message from the sequencer, until `operators` shows that the control log has
    /// accepted it.
    pub(crate) fn poll(&mut self, time: Nanos, operators: &OperatorState) -> Vec<Instruction> {
        if !self.rules_allow_notes || !std::mem::take(&mut self.is_due) {
            return Vec::new();
        }
        self.unlogged.retain(|note| operators.accepted(note.id).is_none());
        self.unlogged_changes.retain(|note| operators.accepted(note.id).is_none());
        let changes = self.unlogged_changes.iter().filter(|_| self.accepts_operator_notes);
        let until = time.saturating_add(VALIDITY);
        changes
            .chain(&self.unlogged)
            .take(MAX_SUBMITTED)
            .map(|note| Instruction { until, ..note.clone() })
            .collect()
    }
}

fn push<T>(queue: &mut VecDeque<T>, entry: T) {
    if queue.len() == CAPACITY {
        queue.pop_front();
    }
    queue.push_back(entry);
}

fn digits(number: u64) -> ReasonText {
    ReasonText::new(number.to_string().as_bytes()).expect("a u64 has at most 20 digits")
}

#[cfg(test)]
mod tests {
    use super::*;
    use cluster::{AcceptedInstruction, OperatorSignature};

    #[test]
    fn a_drain_is_noted_with_both_operators_once_the_log_accepts_notes() {
        let [by, second] = ["anna", "ben"].map(|name| OperatorName::new(name.as_bytes()).expect("short"));
        let (why, at, until, drain) = (digits(1), Nanos(5), Nanos(9), NodeOperation::Drain(NodeId(3)));
        let instruction =
            Instruction { cluster: 1, id: 7, until, by, why, request: OperatorRequest::Node(drain) };
        let mut signed = SignedInstruction::new(&instruction).expect("short");
        signed.signatures.extend([by, second].map(|by| OperatorSignature { by, signature: Vec::new() }));
        let accepted =
            |id| AcceptedInstruction { id, until, at, by, why, effect: InstructionEffect::Node(drain) };
        let (mut notes, mut operators) = (AuditNotes::default(), OperatorState::default());
        notes.handle_verified(&instruction, &signed);
        notes.handle_applied(at, &ControlRecord::Instruction(accepted(6)));
        notes.handle_applied(at, &ControlRecord::Instruction(accepted(7)));
        assert!(notes.poll(at, &operators).is_empty());

        notes.handle_invitation();
        let submitted = notes.poll(at, &operators);
        let [Instruction { id, request, .. }] = &submitted[..] else { panic!("{submitted:?}") };
        let act = OperatorAction { by, why };
        let note = AuditNote { request: ClusterRequest::Drain, subject: digits(3), accepted: at, act };
        let command = AdminCommand::of_with(&note, &Approval { id: *id, by: second });
        assert_eq!(*request, OperatorRequest::Command(command));

        notes.handle_invitation();
        assert_eq!(notes.poll(at, &operators), submitted);
        assert!(operators.accept(&accepted(*id)));
        notes.handle_invitation();
        assert!(notes.poll(at, &operators).is_empty());
    }

    #[test]
    fn a_changed_operator_is_noted_only_under_its_rules_and_each_time() {
        let (mut notes, operators) = (AuditNotes::default(), OperatorState::default());
        let removed = OperatorChange::Removed(OperatorName::new(b"ben").expect("short"));
        (0..2).for_each(|_| notes.handle_operator_change(Nanos(5), &removed));
        notes.handle_invitation();
        assert!(notes.poll(Nanos(6), &operators).is_empty(), "a node of the last release could not read it");

        notes.accept_operator_notes();
        notes.handle_invitation();
        let submitted = notes.poll(Nanos(6), &operators);
        assert!(matches!(&submitted[..], [first, second] if first.id != second.id), "{submitted:?}");
    }
}
