//! Writes the audit trail into the node's history. `admin::audit` reads it.
//!
//! An operator's command produces several audit records: one for each effect that its events report, and one
//! for the second operator who approved it, if any. Since rules version 8, the events also carry a copy of
//! the command, for executed and rejected commands alike. That copy adds records with the command's kind and
//! description.

use crate::history::{LogKey, Record};
use crate::state::ExchangeState;
use exchange_control::actions::{describe_command, describe_event, explain_refusal, kind_of};
use exchange_messages::event::{AdministrationRefused, RejectReason};
use exchange_messages::operators::Echo;
use exchange_messages::{Command, EventData};
use wire::operators::{Approval, OperatorAction, Receipt};
use wire::{Attachments, Event, Nanos, Seq};
use zerocopy::{Immutable, IntoBytes, KnownLayout, TryFromBytes, Unaligned};

/// The prefix of the record that names the operator who approved a command.
const APPROVED_BY: &str = "approved by ";
/// The prefix of an audit record's text if the engine rejected the operator's command.
pub const REFUSED: &str = "refused: ";
/// The maximum length of a record's text in bytes. A longer effect is truncated.
const MAX_TEXT_LEN: usize = 440;
/// A long command description is split over several audit records, with this many characters in each. Even at
/// four UTF-8 bytes per character, the command's kind still fits within `MAX_TEXT_LEN`.
const CHARS_PER_RECORD: usize = 100;

/// One fact about an operator's command.
#[derive(Clone, Copy, Debug, TryFromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
#[repr(C, packed)]
pub struct AuditRecord {
    /// The log time of the command.
    pub at: Nanos,
    /// The sequence number of the originating command.
    pub seq: Seq,
    /// The operator who issued the command, and the reason given. Empty if this record's event does not carry
    /// that information; another record of the same command may have it.
    pub attribution: OperatorAction,
    /// The encoded [`Fact`], padded with zeros.
    text: [u8; MAX_TEXT_LEN],
}

/// The decoded content of an audit record.
#[derive(Debug)]
pub enum Fact {
    /// What one event reported, in words.
    Effect(String),
    /// The name of the second operator, who approved the command.
    Approver(String),
    /// The command's kind, and one chunk of its description. A long description spans consecutive records.
    Command {
        /// The name of its kind.
        kind: String,
        /// A part of its description.
        words: String,
    },
}

impl AuditRecord {
    pub(crate) fn new(at: Nanos, seq: Seq, attribution: OperatorAction, fact: Fact) -> Self {
        let text = match fact {
            Fact::Effect(words) => words,
            Fact::Approver(name) => format!("{APPROVED_BY}{name}"),
            // Start the text with a zero byte. Earlier releases, which do not know this kind of record, read
            // the text only up to the first zero and therefore ignore it.
            Fact::Command { kind, words } => format!("\0{kind}\0{words}"),
        };
        let mut record = Self { at, seq, attribution, text: [0; MAX_TEXT_LEN] };
        record.text.iter_mut().zip(text.bytes()).for_each(|(to, byte)| *to = byte);
        record
    }

    /// Decodes the record's text.
    pub fn fact(&self) -> Fact {
        let padded = String::from_utf8_lossy(&self.text);
        let text = padded.trim_end_matches('\0');
        if let Some((kind, words)) = text.strip_prefix('\0').and_then(|rest| rest.split_once('\0')) {
            return Fact::Command { kind: kind.to_owned(), words: words.to_owned() };
        }
        match text.strip_prefix(APPROVED_BY) {
            Some(name) => Fact::Approver(name.to_owned()),
            None => Fact::Effect(text.to_owned()),
        }
    }
}

impl Record for AuditRecord {
    fn at(&self) -> Nanos {
        self.at
    }

    fn set_at(&mut self, at: Nanos) {
        self.at = at;
    }
}

impl ExchangeState {
    /// Adds what an event says about an operator's command to the audit trail.
    pub(crate) fn record_audit(&mut self, event: &Event<'_>, data: &EventData<'_>) {
        let (header, attached) = (event.header(), event.attachments());
        let (receipt, echo) = (attached.value::<Receipt>(), Echo::of(attached));
        // The parts of a draft have no effect. The entry of its execution says what it did.
        if let (EventData::Executed(_, Command::AddToDraft(body)), Some(echo)) = (data, echo) {
            _ = self.drafts.add(body, echo.attached, header.timestamp);
            return;
        }
        let (effect, reported) = match (describe_event(event, self), data) {
            (Some(described), _) => described,
            (None, _) if receipt.is_none() && echo.is_none() => return,
            (None, EventData::AdministrationRefused(body)) => {
                (refusal(body, attached), OperatorAction::default())
            }
            (None, _) => (String::new(), OperatorAction::default()),
        };
        let attribution =
            receipt.map(|receipt| receipt.act).or_else(|| echo?.command.act()).unwrap_or(reported);
        let mut facts = vec![Fact::Effect(effect)];
        facts.extend(attached.value().map(|Approval { by, .. }| Fact::Approver(by.to_string())));
        if let Some(Echo { command, attached }) = echo {
            let kind = kind_of(&command);
            let words = describe_command(&command, attached, self).unwrap_or_else(|| kind.clone());
            let piece = |piece: &[char]| Fact::Command { kind: kind.clone(), words: piece.iter().collect() };
            facts.extend(words.chars().collect::<Vec<_>>().chunks(CHARS_PER_RECORD).map(piece));
        }
        for fact in facts {
            self.history.push(
                LogKey::Audit,
                &AuditRecord::new(header.timestamp, header.cause_seq, attribution, fact),
            );
        }
        if let EventData::Executed(_, Command::ExecuteDraft(body)) = data {
            self.drafts.0.remove(&body.draft);
        }
    }
}

fn refusal(refused: &AdministrationRefused, attached: Attachments<'_>) -> String {
    match refused.reason {
        _ if let Some((_, text)) = explain_refusal(refused, attached) => format!("{REFUSED}{text}"),
        RejectReason::DuplicateClOrdId => format!("{REFUSED}it was done before under this id"),
        reason => format!("{REFUSED}{}", exchange_schema::format_rejection(reason)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use cluster::{AdminCommand, OperatorPermission, OperatorRequest, Signer};
    use exchange_control::actions::kinds;
    use exchange_messages::{Command, CommandKind};
    use exchange_schema::ExchangeAdminCommand;
    use exchange_schema::ExchangeSchema;
    use wire::{AttachmentBuffer, Attachments, OperatorName};

    /// One command of each kind that is neither a client's nor a sequencer's.
    fn operator_commands() -> impl Iterator<Item = AdminCommand> {
        CommandKind::ALL.iter().filter(|kind| kind.from_operator()).map(|kind| *kind as u8).map(|kind| {
            let mut bodies =
                (1..=u8::MAX).flat_map(|byte| (0..wire::MAX_FRAME_LEN).map(move |len| vec![byte; len]));
            let body = bodies.find(|body| Command::read(kind, body).is_ok());
            AdminCommand { kind, body: body.unwrap_or_else(|| panic!("no body of kind {kind:#x} is valid")) }
        })
    }

    #[test]
    fn every_command_of_an_operator_is_echoed_and_described_in_words() {
        let state = ExchangeState::new(&market::Limits::default());
        for encoded in operator_commands() {
            let command = encoded.command().expect("it is valid");
            let (echo, mut event) =
                (Echo { command, attached: Attachments::NONE }, AttachmentBuffer::default());
            echo.add_to(&mut event);
            assert_eq!(Echo::of(event.get()), Some(echo));
            let words = describe_command(&command, Attachments::NONE, &state);
            assert!(words.is_some_and(|words| !words.contains(" { ")), "{}", command.kind().name());
            assert!(kinds().contains(&kind_of(&command)), "{}", command.kind().name());
        }
    }

    #[test]
    fn every_command_is_open_to_exactly_one_kind_of_staff_and_only_one_to_a_sign_up_service() {
        use CommandKind::{AuditNote, CreateCustomer, Propose, WithdrawProposal};
        for command in operator_commands() {
            let (byte, kind) = (command.kind, CommandKind::of(command.kind));
            let requirement = OperatorRequest::Command(command).requirement(&ExchangeSchema);
            let reaches_money = requirement.as_ref().is_ok_and(|needed| needed.reaches_money);
            let suffices = |permission: &OperatorPermission| {
                let may = [*permission, if reaches_money { OperatorPermission::Money } else { *permission }];
                let alone = [Signer { name: OperatorName::default(), key: &[], may: &may }];
                requirement.clone().is_ok_and(|needed| needed.check(&[], &alone).is_ok())
            };
            let expected = match kind {
                // Only supervisors write notes. The others need the permission of the command that they wrap.
                Some(AuditNote | Propose | WithdrawProposal) => 0,
                // A draft needs the permission of its commands, and this one names none.
                Some(CommandKind::AddToDraft | CommandKind::ExecuteDraft) => 0,
                Some(CreateCustomer) => 2,
                _ => 1,
            };
            assert_eq!(suffices(&OperatorPermission::Signup), kind == Some(CreateCustomer), "{byte:#x}");
            assert_eq!(OperatorPermission::ALL.into_iter().filter(suffices).count(), expected, "{byte:#x}");
        }
    }
}
