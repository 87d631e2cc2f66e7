//! Parses SecurityListRequest (x), SecurityDefinitionRequest (c) and TradingSessionStatusRequest (g)
//! messages.

use super::{RejectedQuery, Rejection, read_short_id};
use crate::exchange::reference_data::Instruments;
use exchange_messages::{ClOrdId, InstrumentId, Symbol};
use fix::{FieldError, Message, session, tags};

/// BusinessRejectReason (380): unknown id.
const UNKNOWN_ID: u64 = 1;

/// A request for reference data.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) struct ReferenceDataRequest {
    /// SecurityReqID (320) or TradSesReqID (335).
    pub(crate) id: ClOrdId,
    pub(crate) topic: Topic,
    pub(crate) instruments: InstrumentFilter,
    /// FullTerms (5048): whether the client also wants the non-standard fields, such as price limits and tick
    /// rules.
    pub(crate) wants_full_terms: bool,
}

/// A reference data request in the binary protocol.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum DefinitionsRequest {
    /// Requests instrument ids and decimal places, starting at this instrument.
    Numbers(InstrumentId),
    /// Requests tick tables, price bands and corridors, starting at this instrument.
    Markets(InstrumentId),
    /// Requests the terms of contracts, starting at this one.
    Contracts(InstrumentId),
    /// A page of prediction-market details, starting at this contract.
    Questions(InstrumentId),
    /// Subscribes to trading phase changes (true) or unsubscribes (false).
    Phases(bool),
}

/// The kind of reference data that a FIX client requests, identified by the message that answers it.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Topic {
    /// SecurityList (y).
    Securities,
    /// SecurityDefinition (d).
    Definition,
    /// TradingSessionStatus (h).
    Phase(SubscriptionType),
}

/// SubscriptionRequestType (263).
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum SubscriptionType {
    /// 263=0: report the current state once.
    Snapshot,
    /// 263=1: report the current state, and then every change.
    Subscribe,
    /// 263=2: end a subscription.
    Unsubscribe,
}

/// The instruments that a client asks for.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum InstrumentFilter {
    All,
    One(InstrumentId),
    /// A symbol that is not traded here; empty if it is not a valid symbol.
    Unknown(Symbol),
    /// A selection that is not supported.
    Unsupported,
}

fn read_symbol(
    message: &Message<'_>,
    tag: u32,
    instruments: &Instruments,
) -> Result<InstrumentFilter, FieldError> {
    let symbol = message.required(tag)?;
    Ok(match instruments.find_symbol(symbol) {
        Some(instrument) => InstrumentFilter::One(instrument.id),
        None => InstrumentFilter::Unknown(Symbol::new(symbol).unwrap_or_default()),
    })
}

pub(super) fn securities(
    message: &Message<'_>,
    instruments: &Instruments,
) -> Result<ReferenceDataRequest, Rejection> {
    let id = read_short_id(message, tags::SECURITY_REQ_ID)?;
    let instruments = match message.required(tags::SECURITY_LIST_REQUEST_TYPE)? {
        b"0" => read_symbol(message, tags::SYMBOL, instruments)?,
        b"4" => InstrumentFilter::All,
        b"1" | b"2" | b"3" => InstrumentFilter::Unsupported,
        _ => return Err(session::out_of_range(message, tags::SECURITY_LIST_REQUEST_TYPE).into()),
    };
    // Subscriptions to the security list are not supported, because new instruments are rare.
    let instruments = if subscription(message)? == Some(SubscriptionType::Subscribe) {
        InstrumentFilter::Unsupported
    } else {
        instruments
    };
    Ok(ReferenceDataRequest {
        id,
        topic: Topic::Securities,
        instruments,
        wants_full_terms: message.flag(tags::FULL_TERMS),
    })
}

pub(super) fn definition(
    message: &Message<'_>,
    instruments: &Instruments,
) -> Result<ReferenceDataRequest, Rejection> {
    let id = read_short_id(message, tags::SECURITY_REQ_ID)?;
    let instruments = match message.required(tags::SECURITY_REQUEST_TYPE)? {
        b"0" | b"1" => read_symbol(message, tags::SYMBOL, instruments)?,
        b"3" => InstrumentFilter::All,
        b"2" => InstrumentFilter::Unsupported,
        _ => return Err(session::out_of_range(message, tags::SECURITY_REQUEST_TYPE).into()),
    };
    Ok(ReferenceDataRequest {
        id,
        topic: Topic::Definition,
        instruments,
        wants_full_terms: message.flag(tags::FULL_TERMS),
    })
}

/// Parses a TradingSessionStatusRequest (g). Each instrument has its own trading session, whose id is its
/// symbol.
pub(super) fn phase(
    message: &Message<'_>,
    instruments: &Instruments,
) -> Result<ReferenceDataRequest, Rejection> {
    let id = read_short_id(message, tags::TRAD_SES_REQ_ID)?;
    let instruments = match message.get(tags::TRADING_SESSION_ID) {
        None => InstrumentFilter::All,
        Some(_) => read_symbol(message, tags::TRADING_SESSION_ID, instruments)?,
    };
    if let InstrumentFilter::Unknown(symbol) = instruments {
        let text = format!("TradingSessionID(336)={symbol} is not a symbol that is traded here");
        return Err(Rejection::Query(RejectedQuery { request: id, reason: UNKNOWN_ID, text }));
    }
    let subscription =
        subscription(message)?.ok_or_else(|| FieldError::missing(tags::SUBSCRIPTION_REQUEST_TYPE))?;
    Ok(ReferenceDataRequest { id, topic: Topic::Phase(subscription), instruments, wants_full_terms: false })
}

fn subscription(message: &Message<'_>) -> Result<Option<SubscriptionType>, FieldError> {
    let tag = tags::SUBSCRIPTION_REQUEST_TYPE;
    message.optional(tag, |message, tag| match message.required(tag)? {
        b"0" => Ok(SubscriptionType::Snapshot),
        b"1" => Ok(SubscriptionType::Subscribe),
        b"2" => Ok(SubscriptionType::Unsubscribe),
        _ => Err(session::out_of_range(message, tag)),
    })
}
