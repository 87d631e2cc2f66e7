//! Encodes events as binary-protocol reports.
//!
//! `NotLoggedOn` rejections are suppressed. Such a request was sent on an earlier connection and reached the
//! exchange after the client's next logon. By then the client knows that the request went unanswered, and may
//! have resent it.

mod contracts;
mod lean;
mod ledger;
pub(crate) mod markets;
mod orders;

use super::connection::BinaryConnection;
use crate::fix::reports::is_unreported;
use exchange_messages::strings::AttachedStrings;
use exchange_messages::{ClOrdId, EventData, ExchangeEvent};
use sbe::Text;
use wire::{Attachments, Event, FrameError, Nanos};

/// Sends the report of an event, if it has one.
///
/// # Errors
/// The event cannot be read.
pub(crate) fn report(
    connection: &mut BinaryConnection,
    now: Nanos,
    event: &Event<'_>,
) -> Result<(), FrameError> {
    if connection.wants_lean_reports() && lean::report(connection, now, event) {
        return Ok(());
    }
    if let Some(transfers) = event.compact_transfers() {
        ledger::report_transfers(connection, now, event.header(), transfers);
        return Ok(());
    }
    let Some(data) = event.known_data()? else { return Ok(()) };
    if let EventData::PositionSettled(settled) = data {
        connection.send(now, &contracts::settlement(event.header(), settled));
    } else if !ledger::report(connection, now, event, &data) && !is_unreported(event) {
        orders::report(connection, now, event, &data);
    }
    Ok(())
}

#[inline]
fn text(id: ClOrdId, attached: Attachments<'_>) -> Text {
    if id.is_encoded() || id.is_hashed() {
        attached.string_of(id).as_bytes().into()
    } else {
        id.as_bytes().into()
    }
}
