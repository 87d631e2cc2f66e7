//! Describes the exchange's messages to nodes that handle them without executing them: who may send each
//! command, which rules version it needs, and how to print it.

#![forbid(unsafe_code)]

mod format;
mod permissions;

pub use format::{format_attachments, format_command, format_event, format_frame, format_rejection};

use cluster::schema::CommandSummary;
use cluster::{AdminCommand, InstructionRefusal, Priority, Requirement, Schema};
use exchange_messages::batch::Operations;
use exchange_messages::operators::SCOPED_SINCE;
use exchange_messages::quotes::QuoteEntry;
use exchange_messages::{Command, ExchangeFrame};
use std::fmt;
use wire::{Attachments, Event, Frame, FrameError, Rules};

/// The newest rules version that this build supports.
pub const KNOWN_RULES: Rules = Rules(11);

/// The schema of the exchange.
#[derive(Clone, Copy, Debug)]
pub struct ExchangeSchema;

impl Schema for ExchangeSchema {
    fn name(&self) -> Option<&'static str> {
        None
    }

    fn newest_rules(&self) -> Rules {
        KNOWN_RULES
    }

    fn check_request(&self, frame: &Frame<'_>) -> Result<Option<usize>, FrameError> {
        let command = frame.command()?;
        let operations = match command {
            Command::LedgerBatch(_) => Operations::count_in(frame.attachments()).ok(),
            Command::MassQuote(_) => QuoteEntry::all_of(frame.attachments()).map(|_| 1),
            _ => Some(1),
        };
        let operations =
            operations.ok_or(FrameError::Body { kind: frame.header().kind, have: frame.bytes().len() })?;
        Ok(command.kind().from_gateway().then_some(operations))
    }

    fn summarize(&self, kind: u8, body: &[u8]) -> Result<CommandSummary, FrameError> {
        let command = Command::read(kind, body)?;
        Ok(CommandSummary { name: command.kind().name(), act: command.act() })
    }

    fn required_rules(&self, encoded: &AdminCommand) -> Option<Rules> {
        encoded.command().ok().filter(|command| command.kind().from_operator())?;
        rules_of(encoded).ok()
    }

    fn requirement(&self, command: &AdminCommand) -> Result<Requirement, InstructionRefusal> {
        permissions::requirement(command)
    }

    fn proposed_kind(&self, encoded: &AdminCommand) -> u8 {
        if let Ok(Command::ExecuteDraft(draft)) = encoded.command() { draft.purpose } else { encoded.kind }
    }

    fn priority(&self, command: &AdminCommand) -> Priority {
        permissions::priority(command)
    }

    fn describe_command(&self, to: &mut fmt::Formatter<'_>, frame: &Frame<'_>) -> fmt::Result {
        format::frame(to, frame)
    }

    fn describe_event(&self, to: &mut fmt::Formatter<'_>, event: &Event<'_>) -> fmt::Result {
        format::event(to, event)
    }
}

/// Reads an operator's command to the exchange.
pub trait ExchangeAdminCommand {
    /// Decodes the command.
    ///
    /// # Errors
    /// This release does not know the command, or it is malformed.
    fn command(&self) -> Result<Command<'_>, FrameError>;

    /// The command's attachments.
    fn attachments(&self) -> Attachments<'_>;
}

impl ExchangeAdminCommand for AdminCommand {
    fn command(&self) -> Result<Command<'_>, FrameError> {
        Command::read(self.kind, self.parts(&ExchangeSchema).0)
    }

    fn attachments(&self) -> Attachments<'_> {
        self.parts(&ExchangeSchema).1
    }
}

/// The rules version that must be active before this command is sequenced. Older rules would silently ignore some
/// attachments and some fields of definitions, so such commands wait for the floor.
///
/// # Errors
/// The command cannot be decoded; see [`ExchangeAdminCommand::command`].
pub fn rules_of(encoded: &AdminCommand) -> Result<Rules, FrameError> {
    let command = encoded.command()?;
    // Attachments that earlier rules would silently ignore.
    let of_rules_11 = {
        use exchange_messages::AttachmentKind::{
            AllKeys, Category, QuestionRules, QuestionTerms, Source, Unchanged, Void, WholeEvent,
        };
        [AllKeys, Unchanged, QuestionTerms, QuestionRules, Source, Category, Void, WholeEvent]
    };
    if of_rules_11.into_iter().any(|kind| encoded.attachments().get(kind).is_some()) {
        return Ok(SCOPED_SINCE);
    }
    let needs_floor = match command {
        Command::DefineCurrency(_) | Command::DefineInstrument(_) => true,
        // An opening and an activation take effect without the engines' reading their attachments. Supervisors send
        // only the notes that the leader asks for.
        Command::Tick(_) | Command::RulesVersion(_) | Command::AuditNote(_) => false,
        _ => !encoded.attachments().is_empty(),
    };
    Ok(if needs_floor { command.since().max(Rules::FLOOR) } else { command.since() })
}
