//! Writes events as messages of the binary protocol.
//!
//! A rejection because the session is not logged on is left out. Its request came over an earlier connection, and reached the exchange
//! after the client's next logon. By then the client has learnt that the request has no answer, and may have sent it again.

mod ledger;
mod orders;

use super::connection::BinaryConnection;
use crate::exchange::reference_data::Instruments;
use crate::fix::reports::is_unreported;
use sbe::Text;
use sbe::session::{Currency, Instrument, ReferenceData};
use wire::{Attachments, ClOrdId, Event, FrameError, InstrumentId, Nanos};

/// Instruments in one message.
const MAX_INSTRUMENTS: usize = 500;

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
    let data = event.data()?;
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

/// Answers the connection's last message with all currencies, and the instruments from `first` on.
pub(crate) fn send_reference_data(
    connection: &mut BinaryConnection,
    now: Nanos,
    first: InstrumentId,
    known: &Instruments,
) {
    let currencies = known.currencies().map(|(currency, found)| Currency {
        currency,
        decimals: found.decimals,
        code: found.code.as_bytes().into(),
    });
    let mut rest = known.starting_at(first);
    let instruments = rest.by_ref().take(MAX_INSTRUMENTS).map(|found| Instrument {
        instrument: found.id,
        price_decimals: found.decimals.price,
        quantity_decimals: found.decimals.qty,
        amount_decimals: found.amount_decimals(),
        tick: found.tick,
        lot: found.lot,
        phase: found.phase,
        symbol: found.symbol.as_bytes().into(),
    });
    let message = ReferenceData {
        message_number: connection.received(),
        currencies: currencies.collect(),
        instruments: instruments.collect(),
        next_instrument: rest.next().map_or(InstrumentId(0), |next| next.id),
    };
    connection.send(now, &message);
}
