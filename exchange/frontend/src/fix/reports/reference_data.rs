//! Encodes SecurityList (y), SecurityDefinition (d) and TradingSessionStatus (h) messages. The gateway builds
//! them from its own reference data, and they are not recorded in the log.

use super::dialect::Dialect;
use super::{GatewayReportId, NO_SYMBOL};
use crate::exchange::contracts::ListedContract;
use crate::exchange::reference_data::{Instrument, Instruments};
use crate::fix::requests::{InstrumentFilter, ReferenceDataRequest, SubscriptionType, Topic};
use exchange_messages::auction::{CallReason, Corridor};
use exchange_messages::contracts::{Contract, ContractState};
use exchange_messages::market::TickBand;
use exchange_messages::terms::{Phase, Purpose};
use exchange_messages::{ClOrdId, Price, Symbol};
use fix::tags::{self, msg_type};
use fix::{Fields, Outbox, Session, decimal, timestamp};
use wire::Nanos;

/// The maximum number of instruments per SecurityList (y).
const INSTRUMENTS_PER_LIST: usize = 100;
/// The maximum number of instruments per SecurityList (y) that includes tick tables. This keeps the message
/// under 16 KiB, the limit of many FIX engines.
const TABLES_PER_LIST: usize = 10;
/// The maximum number of instruments per SecurityList (y) that includes contracts, whose descriptions are long.
const CONTRACTS_PER_LIST: usize = 5;

/// SecurityRequestResult (560).
#[derive(Clone, Copy)]
enum RequestResult {
    Valid = 0,
    Unsupported = 1,
    NoneFound = 2,
}

/// An upper bound on the messages in the response to `request`.
pub(crate) fn max_response_messages(request: &ReferenceDataRequest, instruments: &Instruments) -> usize {
    let count =
        if request.instruments == InstrumentFilter::All { instruments.iter().len().max(1) } else { 1 };
    if request.topic == Topic::Securities { count.div_ceil(CONTRACTS_PER_LIST) } else { count }
}

/// Answers a request for reference data.
pub(crate) fn answer<O: Outbox>(
    fix: &mut Session<O>,
    now: Nanos,
    id: &GatewayReportId,
    request: &ReferenceDataRequest,
    instruments: &Instruments,
) {
    let found: Vec<&Instrument> = match request.instruments {
        InstrumentFilter::All => instruments.iter().filter(|found| !found.market.is_delisted).collect(),
        InstrumentFilter::One(instrument) => instruments.get(instrument).into_iter().collect(),
        InstrumentFilter::Unknown(_) | InstrumentFilter::Unsupported => Vec::new(),
    };
    match request.topic {
        Topic::Securities => securities(fix, now, id, request, &found, instruments),
        Topic::Definition => definitions(fix, now, id, request, &found, instruments),
        Topic::Phase(SubscriptionType::Unsubscribe) => {}
        Topic::Phase(_) => {
            for instrument in found {
                report_phase(fix, now, request.id, instrument, false, None);
            }
        }
    }
}

fn securities<O: Outbox>(
    fix: &mut Session<O>,
    now: Nanos,
    id: &GatewayReportId,
    request: &ReferenceDataRequest,
    found: &[&Instrument],
    known: &Instruments,
) {
    let result = match request.instruments {
        InstrumentFilter::Unsupported => RequestResult::Unsupported,
        _ if found.is_empty() => RequestResult::NoneFound,
        _ => RequestResult::Valid,
    };
    let has_tables = request.wants_full_terms || found.iter().any(|found| found.market.ticks().len() > 1);
    let most = if has_tables { TABLES_PER_LIST } else { INSTRUMENTS_PER_LIST };
    // Send at least one message, even if the list is empty.
    let mut rest = found;
    loop {
        let (part, behind) = rest.split_at(rest.len().min(most));
        let has_contracts =
            part.len() > CONTRACTS_PER_LIST && part.iter().any(|found| found.id.is_contract());
        let (part, behind) = if has_contracts { rest.split_at(CONTRACTS_PER_LIST) } else { (part, behind) };
        fix.send(now, msg_type::SECURITY_LIST, |f| {
            write_encoding(f, part, known);
            f.bytes(tags::SECURITY_REQ_ID, request.id.text().as_bytes());
            id.write(f, tags::SECURITY_RESPONSE_ID);
            f.u64(tags::SECURITY_REQUEST_RESULT, result as u64);
            if !part.is_empty() {
                f.u64(tags::TOT_NO_RELATED_SYM, found.len() as u64);
                f.bool(tags::LAST_FRAGMENT, behind.is_empty());
                f.u64(tags::NO_RELATED_SYM, part.len() as u64);
            }
            for instrument in part {
                let listed = known.contract(instrument.id);
                specification(f, instrument, listed);
                f.decimal(tags::ROUND_LOT, instrument.market.lot.0, instrument.decimals.qty);
                terms(f, instrument, listed, request);
            }
        });
        if behind.is_empty() {
            return;
        }
        rest = behind;
    }
}

fn definitions<O: Outbox>(
    fix: &mut Session<O>,
    now: Nanos,
    id: &GatewayReportId,
    request: &ReferenceDataRequest,
    found: &[&Instrument],
    known: &Instruments,
) {
    let dialect = Dialect::of(fix);
    let is_list = request.instruments == InstrumentFilter::All;
    let rejection = match request.instruments {
        InstrumentFilter::All if !dialect.lists_by_definitions() => {
            Some("SecurityRequestType(321)=3: ask for the list with SecurityListRequest(x)")
        }
        InstrumentFilter::Unsupported => {
            Some("SecurityRequestType(321)=2 is not offered: there are no types of securities")
        }
        InstrumentFilter::Unknown(_) => Some("Symbol(55) is not traded here"),
        InstrumentFilter::All | InstrumentFilter::One(_) if found.is_empty() => {
            Some("nothing is traded here yet")
        }
        InstrumentFilter::All | InstrumentFilter::One(_) => None,
    };
    let mut send = |defined: &[&Instrument], write: &dyn Fn(&mut Fields<'_>)| {
        fix.send(now, msg_type::SECURITY_DEFINITION, |f| {
            write_encoding(f, defined, known);
            f.bytes(tags::SECURITY_REQ_ID, request.id.text().as_bytes());
            id.write(f, tags::SECURITY_RESPONSE_ID);
            write(f);
        });
    };
    if let Some(text) = rejection {
        return send(&[], &|f| {
            dialect.write_no_definition(f, matches!(request.instruments, InstrumentFilter::Unknown(_)));
            if let InstrumentFilter::Unknown(symbol) = request.instruments {
                f.bytes(tags::SYMBOL, symbol_or_none(&symbol));
            }
            f.str(tags::TEXT, text);
        });
    }
    for instrument in found {
        send(&[instrument], &|f| {
            dialect.write_definition(f, is_list, found.len() as u64, instrument);
            let listed = known.contract(instrument.id);
            specification(f, instrument, listed);
            terms(f, instrument, listed, request);
        });
    }
}

/// Writes MessageEncoding (347) if a description of these instruments needs it. It is a header field, so it must come first.
fn write_encoding(f: &mut Fields<'_>, instruments: &[&Instrument], known: &Instruments) {
    if instruments.iter().filter_map(|found| known.contract(found.id)).any(|it| !it.description.is_ascii()) {
        f.str(tags::MESSAGE_ENCODING, "UTF-8");
    }
}

fn symbol_or_none(symbol: &Symbol) -> &[u8] {
    if symbol.is_empty() { NO_SYMBOL.as_bytes() } else { symbol.as_bytes() }
}

/// Writes an instrument's symbol, description and currency, in the standard's field order.
fn specification(f: &mut Fields<'_>, instrument: &Instrument, listed: Option<&ListedContract>) {
    f.bytes(tags::SYMBOL, instrument.symbol.as_bytes());
    if let Some(listed) = listed {
        // FIX allows other characters than ASCII only in its encoded fields.
        f.str(tags::SECURITY_DESC, &listed.description.replace(|letter: char| !letter.is_ascii(), "?"));
        if !listed.description.is_ascii() {
            f.u64(tags::ENCODED_SECURITY_DESC_LEN, listed.description.len() as u64);
            f.str(tags::ENCODED_SECURITY_DESC, &listed.description);
        }
    } else if instrument.purpose == Purpose::Testing {
        f.str(tags::SECURITY_DESC, "test symbol");
    }
    if let Some(currency) = instrument.currency {
        f.bytes(tags::CURRENCY, currency.code.as_bytes());
    }
}

/// Writes an instrument's tick table and price limits, and a contract's terms. FIX has no fields for these before 5.0,
/// so the tick table and the contract's terms go into Text (58). The non-standard fields are sent only on request, because the client's
/// dictionary may lack them.
fn terms(
    f: &mut Fields<'_>,
    instrument: &Instrument,
    listed: Option<&ListedContract>,
    request: &ReferenceDataRequest,
) {
    let (Instrument { market, bands, controls, .. }, decimals) = (instrument, instrument.decimals.price);
    let mut text = Vec::new();
    for &TickBand { from, tick } in market.ticks() {
        text.extend_from_slice(if text.is_empty() { b"tick " } else { b", " });
        decimal::write_scaled(&mut text, tick.0, decimals);
        if from != Price(0) {
            text.extend_from_slice(b" from ");
            decimal::write_scaled(&mut text, from.0, decimals);
        }
    }
    let contract = listed.map(|listed| listed.contract);
    let final_price = contract.filter(|it| it.state >= ContractState::Settling).map(|it| it.final_price);
    if let Some(Contract { cap, expiry, .. }) = contract {
        text.extend_from_slice(b"; cap ");
        decimal::write_scaled(&mut text, cap.0, decimals);
        text.extend_from_slice(b"; expiry ");
        timestamp::write(&mut text, expiry);
    }
    if let Some(listed) = listed {
        write_question(&mut text, listed, decimals);
    }
    if let Some(price) = final_price {
        text.extend_from_slice(b"; final price ");
        decimal::write_scaled(&mut text, price.0, decimals);
    }
    f.bytes(tags::TEXT, &text);
    if !request.wants_full_terms {
        return;
    }
    let (price, percent) =
        (|price: Price| (price.0.into(), decimals), |corridor: Corridor| (corridor.0.into(), 2));
    for (tag, (value, decimals)) in [
        (tags::LOW_LIMIT_PRICE, price(bands.low)),
        (tags::HIGH_LIMIT_PRICE, price(bands.high)),
        (tags::PRICE_COLLAR, price(bands.collar)),
        (tags::STATIC_CORRIDOR, percent(controls.static_corridor)),
        (tags::DYNAMIC_CORRIDOR, percent(controls.dynamic_corridor)),
        (tags::AUCTION_CORRIDOR, percent(controls.auction_corridor)),
        (tags::MINIMUM_VALUE, (market.minimum_value.0, instrument.amount_decimals())),
    ] {
        if value != 0 {
            f.decimal(tag, value, decimals);
        }
    }
    if let Some(Contract { cap, expiry, .. }) = contract {
        f.decimal(tags::CONTRACT_CAP, cap.0, decimals);
        f.timestamp(tags::CONTRACT_EXPIRY, expiry);
    }
    if let Some(price) = final_price {
        f.decimal(tags::FINAL_PRICE, price.0, decimals);
    }
    f.u64(tags::NO_TICK_RULES, market.ticks().len() as u64);
    for &TickBand { from, tick } in market.ticks() {
        f.decimal(tags::START_TICK_PRICE_RANGE, from.0, decimals);
        f.decimal(tags::TICK_INCREMENT, tick.0, decimals);
    }
}

/// Appends a contract's prediction-market details to Text (58): its group of outcomes (`event`), its start time, and any
/// final price that is announced but not yet paid.
fn write_question(text: &mut Vec<u8>, listed: &ListedContract, decimals: u8) {
    if let Some(question) = listed.question.filter(|question| !question.event.is_empty()) {
        text.extend_from_slice(b"; event ");
        text.extend_from_slice(question.event.as_bytes());
    }
    if let Some(start) = listed.question.map(|question| question.start).filter(|start| *start != Nanos(0)) {
        text.extend_from_slice(b"; start ");
        timestamp::write(text, start);
    }
    let Some(result) = listed.result else { return };
    if result.is_void != 0 {
        text.extend_from_slice(b"; void");
    }
    if listed.contract.state == ContractState::Ended {
        text.extend_from_slice(b"; announced price ");
        decimal::write_scaled(text, { result.price }.0, decimals);
        text.extend_from_slice(b"; payment ");
        match result.payment_time() {
            Some(time) => timestamp::write(text, time),
            None => text.extend_from_slice(b"held"),
        }
    }
}

/// Reports an instrument's trading phase, using its symbol as the TradingSessionID (336).
pub(crate) fn report_phase<O: Outbox>(
    fix: &mut Session<O>,
    now: Nanos,
    request: ClOrdId,
    instrument: &Instrument,
    unsolicited: bool,
    call: Option<CallReason>,
) {
    let (status, text) = match instrument.phase {
        Phase::Halted => (1, "halted"),
        Phase::Continuous => (2, "continuous trading"),
        Phase::Closed => (3, "closed"),
        Phase::PreOpen => (4, "pre-open"),
        Phase::OpeningAuction => (4, "opening auction"),
        Phase::ClosingAuction => (5, "closing auction"),
    };
    fix.send(now, msg_type::TRADING_SESSION_STATUS, |f| {
        f.bytes(tags::TRAD_SES_REQ_ID, request.text().as_bytes());
        f.bytes(tags::TRADING_SESSION_ID, instrument.symbol.as_bytes());
        f.bool(tags::UNSOLICITED_INDICATOR, unsolicited);
        f.u64(tags::TRAD_SES_STATUS, status);
        f.str(tags::TEXT, call.map_or(text, CallReason::text));
    });
}
