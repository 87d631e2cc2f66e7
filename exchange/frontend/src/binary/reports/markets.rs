//! Encodes ReferenceData, Markets and PhaseChange messages. The gateway builds them from its own reference
//! data, and they are not recorded in the log.

use crate::binary::connection::BinaryConnection;
use crate::exchange::reference_data::{Instrument, Instruments};
use crate::fix::requests::DefinitionsRequest;
use exchange_messages::auction::Call;
use exchange_messages::{InstrumentId, Price};
use sbe::markets::{Market, Markets, PhaseChange, Tick};
use sbe::session::{self, Currency, ReferenceData};
use wire::Nanos;

/// The maximum number of instruments per ReferenceData message.
const MAX_INSTRUMENTS: usize = 500;
/// The maximum number of instruments per Markets message.
const MAX_MARKETS: usize = 100;

/// Responds to a reference data request, which must be the last message read from the connection.
pub(crate) fn answer(
    connection: &mut BinaryConnection,
    now: Nanos,
    request: DefinitionsRequest,
    known: &Instruments,
) {
    let message_number = connection.received();
    match request {
        DefinitionsRequest::Numbers(first) => {
            let currencies = known.currencies().map(|(currency, found)| Currency {
                currency,
                decimals: found.decimals,
                code: found.code.as_bytes().into(),
            });
            let (instruments, next_instrument) = page(known.starting_at(first), MAX_INSTRUMENTS, numbers);
            connection.send(
                now,
                &ReferenceData {
                    message_number,
                    next_instrument,
                    currencies: currencies.collect(),
                    instruments,
                },
            );
        }
        DefinitionsRequest::Markets(first) => {
            let (markets, next_instrument) = page(known.starting_at(first), MAX_MARKETS, market);
            connection.send(now, &Markets { message_number, next_instrument, markets });
        }
        DefinitionsRequest::Contracts(first) => {
            connection.send(now, &super::contracts::terms(message_number, first, known));
        }
        DefinitionsRequest::Questions(first) => {
            connection.send(now, &super::contracts::questions(message_number, first, known));
        }
        DefinitionsRequest::Phases(true) => {
            known.iter().for_each(|found| report_phase(connection, now, found, None));
        }
        DefinitionsRequest::Phases(false) => {}
    }
}

/// Returns one page of up to `most` entries, and the first instrument of the next page (0 if there is none).
fn page<'a, T>(
    mut rest: impl Iterator<Item = &'a Instrument>,
    most: usize,
    entry: fn(&Instrument) -> T,
) -> (Vec<T>, InstrumentId) {
    (rest.by_ref().take(most).map(entry).collect(), rest.next().map_or(InstrumentId(0), |next| next.id))
}

fn numbers(found: &Instrument) -> session::Instrument {
    session::Instrument {
        instrument: found.id,
        price_decimals: found.decimals.price,
        quantity_decimals: found.decimals.qty,
        amount_decimals: found.amount_decimals(),
        tick: found.market.tick_at(Price(0)),
        lot: found.market.lot,
        phase: found.phase,
        symbol: found.symbol.as_bytes().into(),
    }
}

fn market(found: &Instrument) -> Market {
    let Instrument { market, bands, controls, .. } = found;
    Market {
        instrument: found.id,
        currency: found.currency_id,
        delisted: market.is_delisted,
        lot: market.lot,
        minimum_value: market.minimum_value,
        lowest_price: bands.low,
        highest_price: bands.high,
        collar: bands.collar,
        static_corridor: controls.static_corridor,
        dynamic_corridor: controls.dynamic_corridor,
        auction_corridor: controls.auction_corridor,
        ticks: market.ticks().iter().map(|band| Tick { from_price: band.from, tick: band.tick }).collect(),
    }
}

pub(crate) fn report_phase(
    connection: &mut BinaryConnection,
    now: Nanos,
    instrument: &Instrument,
    call: Option<Call>,
) {
    let (call_reason, earliest_end) =
        (call.map(|call| call.reason), call.map_or(Nanos(0), |call| call.earliest));
    connection.send(
        now,
        &PhaseChange { instrument: instrument.id, phase: instrument.phase, call_reason, earliest_end },
    );
}
