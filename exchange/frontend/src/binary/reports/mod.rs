//! Encodes events as binary-protocol reports.
//!
//! `NotLoggedOn` rejections are suppressed. Such a request was sent on an earlier connection and reached the
//! exchange after the client's next logon. By then the client knows that the request went unanswered, and may
//! have resent it.

mod contracts;
mod ledger;
pub(crate) mod markets;
mod orders;

use super::connection::BinaryConnection;
use crate::fix::reports::is_unreported;
use sbe::Text;
use wire::contracts::ContractEvent;
use wire::{Attachments, ClOrdId, Event, FrameError, Nanos};

/// Sends the report of an event, if it has one.
///
/// # Errors
/// The event cannot be read.
pub(crate) fn report(
    connection: &mut BinaryConnection,
    now: Nanos,
    event: &Event<'_>,
) -> Result<(), FrameError> {
    if let Some(transfers) = event.compact_transfers() {
        ledger::report_transfers(connection, now, event.header(), transfers);
        return Ok(());
    }
    let Some(data) = event.base_data()? else {
        if let Some(ContractEvent::PositionSettled(settled)) = event.contract() {
            connection.send(now, &contracts::settlement(event.header(), settled));
        }
        return Ok(());
    };
    if !ledger::report(connection, now, event, &data) && !is_unreported(event) {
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
