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
mod utc;

use journal::Stream;
use std::fmt::{self, Display, Write};
use wire::batch::Action;
use wire::{Command, CommandKind, Event, EventData, ExtraCommandKind, Frame, OPERATORS};

pub use utc::Utc;

/// Shows what a closure writes.
struct FormatWith<F: Fn(&mut fmt::Formatter<'_>) -> fmt::Result>(F);

impl<F: Fn(&mut fmt::Formatter<'_>) -> fmt::Result> Display for FormatWith<F> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        (self.0)(f)
    }
}

/// Appends the text of a record, without a line end. If its body is unknown to this build, only its header is shown.
pub(crate) fn record(to: &mut String, stream: Stream, message: &[u8]) {
    let written = match stream {
        Stream::Frames => {
            Frame::read(message).map(|frame| write!(to, "{}", FormatWith(|f| self::frame(f, &frame))))
        }
        Stream::Events => {
            Event::read(message).map(|event| write!(to, "{}", FormatWith(|f| self::event(f, &event))))
        }
    };
    match written {
        Ok(written) => written.expect("writing to a string cannot fail"),
        Err(error) => write!(to, "unreadable: {error}").expect("writing to a string cannot fail"),
    }
}

/// A frame's line, without the line's end.
#[must_use]
pub fn format_frame(frame: &[u8]) -> String {
    let mut line = String::new();
    record(&mut line, Stream::Frames, frame);
    line
}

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

/// An event's line, without the line's end.
#[must_use]
pub fn format_event(event: &[u8]) -> String {
    let mut line = String::new();
    record(&mut line, Stream::Events, event);
    line
}

/// Why the exchange has rejected a command.
#[must_use]
pub const fn format_rejection(reason: wire::event::RejectReason) -> &'static str {
    tables::reject(reason)
}

fn frame(f: &mut fmt::Formatter<'_>, frame: &Frame<'_>) -> fmt::Result {
    let header = *frame.header();
    let role = match CommandKind::of(header.kind) {
        _ if { header.source } == OPERATORS => "operators",
        None if ExtraCommandKind::of(header.kind).is_some_and(ExtraCommandKind::from_gateway) => "gateway",
        Some(kind) if kind.from_gateway() => "gateway",
        Some(kind) if (kind as u8) < 0x10 => "sequencer",
        _ => "node",
    };
    let (stamp, source, incarnation, number) =
        ({ header.timestamp }, { header.source }, { header.incarnation }, { header.source_seq });
    write!(f, "{} {} {role} ", frame.position(), Utc(stamp))?;
    if source != OPERATORS {
        write!(f, "{source} life {incarnation} ")?;
    }
    write!(f, "number {number}: ")?;
    match frame.any_command() {
        Ok(command) => commands::any_command(f, &command)?,
        Err(error) => return write!(f, "unreadable: {error}"),
    }
    frame.extension().map_or(Ok(()), |extension| commands::extension(f, extension))?;
    attachments::attachments(f, frame.attachments())
}

fn event(f: &mut fmt::Formatter<'_>, event: &Event<'_>) -> fmt::Result {
    let header = *event.header();
    let (number, stamp) = ({ header.outbound }, { header.timestamp });
    let (engine, term, epoch) = ({ header.speaker }, { header.term }, { header.spoken_in });
    let (session, report) = ({ header.session }, { header.report });
    write!(
        f,
        "{number} {} engine {engine} term {term} epoch {epoch} caused by {}",
        Utc(stamp),
        event.cause()
    )?;
    if session.0 != 0 {
        write!(f, " for session {session} report {report}")?;
    }
    if let Some(agent) = header.agent() {
        write!(f, " of its agent {agent}")?;
    }
    if let Some((original, of)) = header.copied() {
        write!(f, ", copy of {original} for session {of}")?;
    }
    f.write_str(": ")?;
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
