//! Frames, commands and events as text, one line each, for `lockstep log dump` and the console.
//!
//! Prices and quantities are shown in stored units, since the number of decimals is only known from the instrument's
//! definition. Strings are in double quotes, with a backslash before a quote or backslash in them.

mod attachments;
mod batches;
mod commands;
mod events;
mod keys;
mod markets;
mod quotes;
mod shared;
mod tables;

use cluster::text::FormatWith;
use cluster::text::Utc;
use std::fmt;
use wire::batch::Action;
use wire::{Command, Event, EventData, Frame};

/// A command by itself, whether it is given or not.
#[must_use]
pub fn format_command(command: &Command<'_>) -> String {
    FormatWith(|f| commands::command(f, command)).to_string()
}

/// The same for a command of any rules.
#[must_use]
pub fn format_any_command(command: &wire::AnyCommand<'_>) -> String {
    FormatWith(|f| commands::any_command(f, command)).to_string()
}

/// The attachments of a command, to follow its text.
#[must_use]
pub fn format_attachments(attached: wire::Attachments<'_>) -> String {
    FormatWith(|f| attachments::attachments(f, attached)).to_string()
}

/// Why the exchange has rejected a command.
#[must_use]
pub const fn format_rejection(reason: wire::event::RejectReason) -> &'static str {
    tables::reject(reason)
}

pub(crate) fn frame(f: &mut fmt::Formatter<'_>, frame: &Frame<'_>) -> fmt::Result {
    match frame.any_command() {
        Ok(command) => commands::any_command(f, &command)?,
        Err(error) => return write!(f, "unreadable: {error}"),
    }
    frame.extension().map_or(Ok(()), |extension| commands::extension(f, extension))?;
    attachments::attachments(f, frame.attachments())
}

pub(crate) fn event(f: &mut fmt::Formatter<'_>, event: &Event<'_>) -> fmt::Result {
    if let Some(transfers) = event.compact_transfers() {
        write!(f, "{} transfers", transfers.count())?;
        return transfers.iter().try_for_each(|(body, step)| {
            f.write_str("\n  ")?;
            events::happening(f, &EventData::MoneyTransferred(&body))?;
            attachments::attachments(f, step.encoded().attachments())
        });
    }
    match event.data() {
        // A participant has caused it: its `act` is empty, and the attachments show the operation.
        Ok(EventData::AccountStatusChanged(body)) if Action::of_event(event.attachments()).is_some() => {
            write!(
                f,
                "account changed: account {} {}",
                { body.account },
                tables::account_status(body.status)
            )?;
        }
        Ok(happening) => events::happening(f, &happening)?,
        Err(error) => return write!(f, "unreadable: {error}"),
    }
    event.extension().map_or(Ok(()), |extension| events::extension(f, extension))?;
    attachments::attachments(f, event.attachments())
}

/// A frame's line, without the line's end.
#[must_use]
pub fn format_frame(frame: &[u8]) -> String {
    cluster::text::frame_line(&crate::ExchangeSchema, frame)
}

/// An event's line, without the line's end.
#[must_use]
pub fn format_event(event: &[u8]) -> String {
    cluster::text::event_line(&crate::ExchangeSchema, event)
}
