//! Describes the exchange's messages to nodes that handle them without executing them: who may send each
//! command, which rules version it needs, and how to print it.

#![forbid(unsafe_code)]

mod format;
mod permissions;

pub use format::{
    format_any_command, format_attachments, format_command, format_event, format_frame, format_rejection,
};

use cluster::{AdminCommand, InstructionRefusal, Priority, Requirement, Schema};
use std::fmt;
use wire::batch::Operations;
use wire::quotes::QuoteEntry;
use wire::{AnyCommand, AttachmentKind, Command, Event, ExtraCommand, Frame, FrameError, Rules};

/// The newest rules version that this build supports.
pub const KNOWN_RULES: Rules = Rules(10);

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

    fn check_request(&self, frame: &Frame<'_>) -> Result<bool, FrameError> {
        let command = frame.any_command()?;
        let is_complete = match command {
            AnyCommand::Extra(ExtraCommand::LedgerBatch(_)) => Operations::of(frame.attachments()).is_ok(),
            AnyCommand::Extra(ExtraCommand::MassQuote(_)) => {
                QuoteEntry::all_of(frame.attachments()).is_some()
            }
            _ => true,
        };
        if !is_complete {
            return Err(FrameError::Body { kind: frame.header().kind, have: frame.bytes().len() });
        }
        Ok(command.from_gateway())
    }

    fn required_rules(&self, encoded: &AdminCommand) -> Option<Rules> {
        let since = rules_of(encoded).ok()?;
        match encoded.any_command().ok().filter(AnyCommand::from_operator)? {
            AnyCommand::Base(Command::DefineInstrument(body)) if body.terms.quantity_decimals() > 0 => {
                Some(since.max(Rules::QUANTITY_DECIMALS_SINCE))
            }
            command => Some(since.max(command.since())),
        }
    }

    fn requirement(&self, command: &AdminCommand) -> Result<Requirement, InstructionRefusal> {
        permissions::requirement(command)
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

/// The lowest rules version under which engines execute this command in full, including its attachments.
///
/// # Errors
/// The command cannot be decoded; see [`AdminCommand::command`].
pub fn rules_of(encoded: &AdminCommand) -> Result<Rules, FrameError> {
    if encoded.opening().is_some() {
        // Engines need not understand this attachment.
        return Ok(Rules(1));
    }
    let since = match encoded.any_command()? {
        AnyCommand::Base(Command::DefineCurrency(body)) if body.decimals > 12 => Rules(6),
        AnyCommand::Base(Command::MoveShares(_))
            if encoded.parts().1.get(AttachmentKind::MovementId).is_some() =>
        {
            Rules(9)
        }
        _ if [AttachmentKind::MinimumValue, AttachmentKind::UnlessDebt, AttachmentKind::KeepHalts]
            .iter()
            .any(|kind| encoded.parts().1.get(*kind).is_some()) =>
        {
            Rules(7)
        }
        command => command.since(),
    };
    Ok(if encoded.parts().1.is_empty() { since } else { since.max(Rules::ATTACHMENTS_SINCE) })
}
