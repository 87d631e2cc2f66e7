//! Formats frames, commands and events as one line of text each, for `lockstep log dump` and the console.
//!
//! Prices and quantities are shown as raw integers, because only the instrument's definition gives their
//! decimals. Strings are double-quoted, with quotes and backslashes escaped.

mod attachments;
mod batches;
mod commands;
mod contracts;
mod events;
mod keys;
mod markets;
mod quotes;
mod shared;
mod tables;

use cluster::text::FormatWith;
use cluster::text::Utc;
use exchange_messages::batch::Action;
use exchange_messages::{Command, EventData, ExchangeEvent, ExchangeFrame};
use std::fmt;
use wire::{Event, Frame};

/// Formats a command without a frame header, so it also works for commands that are not sequenced yet.
#[must_use]
pub fn format_command(command: &Command<'_>) -> String {
    FormatWith(|f| commands::command(f, command)).to_string()
}

/// Formats a command's attachments, for appending to the command's text.
#[must_use]
pub fn format_attachments(attached: wire::Attachments<'_>) -> String {
    FormatWith(|f| attachments::attachments(f, attached)).to_string()
}

/// A short description of a reject reason.
#[must_use]
pub const fn format_rejection(reason: exchange_messages::event::RejectReason) -> &'static str {
    tables::reject(reason)
}

pub(crate) fn frame(f: &mut fmt::Formatter<'_>, frame: &Frame<'_>) -> fmt::Result {
    match frame.command() {
        Ok(command) => commands::command(f, &command)?,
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
            events::event_data(f, &EventData::MoneyTransferred(&body))?;
            attachments::attachments(f, wire::SingleAttachment::new(step).attachments())
        });
    }
    match event.stored() {
        // A participant's ledger operation made this change, so there is no operator (`act`) to print. The
        // attachments show the operation.
        Ok(EventData::AccountStatusChanged(body)) if Action::of_event(event.attachments()).is_some() => {
            write!(
                f,
                "account changed: account {} {}",
                { body.account },
                tables::account_status(body.status)
            )?;
        }
        Ok(data) => events::event_data(f, &data)?,
        Err(_) if event.is_skippable() => {
            return write!(
                f,
                "an event of a later release, of kind {:#04x}, which is safe to skip",
                event.header().kind
            );
        }
        Err(error) => return write!(f, "unreadable: {error}"),
    }
    event.extension().map_or(Ok(()), |extension| events::extension(f, extension))?;
    attachments::attachments(f, event.attachments())
}

/// Formats a frame for a log dump, without a trailing newline.
#[must_use]
pub fn format_frame(frame: &[u8]) -> String {
    cluster::text::frame_line(&crate::ExchangeSchema, frame)
}

/// Formats an event for a log dump, without a trailing newline.
#[must_use]
pub fn format_event(event: &[u8]) -> String {
    cluster::text::event_line(&crate::ExchangeSchema, event)
}
