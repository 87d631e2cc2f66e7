//! Encodes the bodies of FIX market data messages: snapshots (W), incremental refreshes (X), request rejects
//! (Y) and security status (f). Repeating groups use the standard's field order, which is the same in FIX 4.2
//! and 4.4.

use super::books::{Book, SIDES};
use super::requests::{Rejection, Scope};
use super::updates::{Level, Status};
use crate::calls::CallCause;
use exchange_messages::auction::CallReason;
use exchange_messages::terms::{Phase, Side};
use exchange_messages::{Price, Qty};
use fix::{Fields, Version, tags, timestamp};
use market::{Trade, TradeStatus};

/// MDEntryType(269) of a trade.
const TRADE: char = '2';
/// SecurityTradingStatus(326) of a symbol that does not exist.
const UNKNOWN_OR_INVALID: u64 = 20;

/// MDUpdateAction(279).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[repr(u8)]
pub(super) enum UpdateAction {
    New = b'0',
    Change = b'1',
    Delete = b'2',
}

/// An entry of an incremental refresh.
#[derive(Clone, Copy, Debug)]
pub(super) enum Entry {
    Level(UpdateAction, Side, Level),
    Trade(Trade),
}

fn entry_type(side: Side) -> char {
    if side == Side::Buy { '0' } else { '1' }
}

fn price_and_size(fields: &mut Fields<'_>, status: &Status, price: Price, qty: Qty) {
    fields.decimal(tags::MD_ENTRY_PX, price.0, status.price_decimals);
    fields.decimal(tags::MD_ENTRY_SIZE, qty.0, status.quantity_decimals);
}

fn trade_fields(fields: &mut Fields<'_>, status: &Status, trade: &Trade) {
    price_and_size(fields, status, trade.price, trade.qty);
    // YYYYMMDD-HH:MM:SS.sss
    let time = timestamp::to_text(trade.at);
    fields.bytes(tags::MD_ENTRY_DATE, &time[..8]);
    fields.bytes(tags::MD_ENTRY_TIME, &time[9..]);
}

/// MarketDataSnapshotFullRefresh (W).
pub(super) fn snapshot(fields: &mut Fields<'_>, id: &[u8], book: &Book, scope: &Scope) {
    let (status, last_trade) = (&book.status, book.last_trade.filter(|_| scope.trades));
    let levels = |at: usize| scope.levels(book, at);
    fields.bytes(tags::MD_REQ_ID, id);
    fields.bytes(tags::SYMBOL, status.symbol.as_bytes());
    fields.u64(tags::NO_MD_ENTRIES, (levels(0).len() + levels(1).len() + last_trade.iter().len()) as u64);
    for (at, side) in SIDES.into_iter().enumerate() {
        for (position, level) in (1..).zip(levels(at)) {
            fields.char(tags::MD_ENTRY_TYPE, entry_type(side));
            price_and_size(fields, status, level.price, level.qty);
            fields.u64(tags::NUMBER_OF_ORDERS, level.orders.into());
            fields.u64(tags::MD_ENTRY_POSITION_NO, position);
        }
    }
    if let Some(trade) = last_trade {
        fields.char(tags::MD_ENTRY_TYPE, TRADE);
        trade_fields(fields, status, &trade);
    }
}

/// MarketDataIncrementalRefresh (X).
pub(super) fn incremental(fields: &mut Fields<'_>, id: &[u8], status: &Status, entries: &[Entry]) {
    fields.bytes(tags::MD_REQ_ID, id);
    fields.u64(tags::NO_MD_ENTRIES, entries.len() as u64);
    for entry in entries {
        match *entry {
            Entry::Level(action, side, level) => {
                fields.bytes(tags::MD_UPDATE_ACTION, &[action as u8]);
                fields.char(tags::MD_ENTRY_TYPE, entry_type(side));
                fields.bytes(tags::SYMBOL, status.symbol.as_bytes());
                if action == UpdateAction::Delete {
                    fields.decimal(tags::MD_ENTRY_PX, level.price.0, status.price_decimals);
                } else {
                    price_and_size(fields, status, level.price, level.qty);
                    fields.u64(tags::NUMBER_OF_ORDERS, level.orders.into());
                }
            }
            Entry::Trade(trade) => {
                let action = match trade.standing {
                    TradeStatus::Done => UpdateAction::New,
                    TradeStatus::Corrected => UpdateAction::Change,
                    TradeStatus::Busted => UpdateAction::Delete,
                };
                fields.bytes(tags::MD_UPDATE_ACTION, &[action as u8]);
                if action == UpdateAction::Delete {
                    // Cancellation / trade bust.
                    fields.char(tags::DELETE_REASON, '0');
                }
                fields.char(tags::MD_ENTRY_TYPE, TRADE);
                fields.u64(tags::MD_ENTRY_ID, trade.trade.0);
                fields.bytes(tags::SYMBOL, status.symbol.as_bytes());
                trade_fields(fields, status, &trade);
            }
        }
    }
}

/// MarketDataRequestReject (Y).
pub(super) fn reject(fields: &mut Fields<'_>, id: &[u8], Rejection(code, text): &Rejection) {
    fields.bytes(tags::MD_REQ_ID, id);
    if let Some(code) = code {
        fields.bytes(tags::MD_REQ_REJ_REASON, &[*code as u8]);
    }
    fields.str(tags::TEXT, text);
}

/// SecurityStatus (f). `is_update`: it is sent because the status has changed, not in answer to a request.
pub(super) fn status(fields: &mut Fields<'_>, version: Version, id: &[u8], book: &Book, is_update: bool) {
    let status = &book.status;
    let is_fix44 = version == Version::Fix44;
    // FIX 4.2 has no SecurityTradingStatus(326) for pre-open or opening rotation, so it reports all auction
    // phases as 5 (price indication).
    let (code, name) = match status.phase {
        Phase::Closed if status.final_price.is_some() => (18, "settled"),
        Phase::Closed => (18, "closed"),
        Phase::PreOpen => (if is_fix44 { 21 } else { 5 }, "pre-open"),
        Phase::OpeningAuction => (if is_fix44 { 22 } else { 5 }, "opening auction"),
        Phase::Continuous => (17, "continuous"),
        Phase::ClosingAuction => (5, "closing auction"),
        Phase::Halted => (2, "halted"),
    };
    let (code, name) = match status.call.map_or(CallCause::Phase, |call| call.cause) {
        CallCause::Phase => (code, name),
        // SecurityTradingStatus(326) 6 means "trading range indication".
        CallCause::VolatilityInterruption => (6, CallReason::VolatilityInterruption.text()),
        // SecurityTradingStatus(326) 1 means "opening delay".
        CallCause::PriceExtension => (1, CallReason::PriceExtension.text()),
        CallCause::MarketOrderExtension => (1, CallReason::MarketOrderExtension.text()),
    };
    fields.bytes(tags::SECURITY_STATUS_REQ_ID, id);
    fields.bytes(tags::SYMBOL, status.symbol.as_bytes());
    fields.bool(tags::UNSOLICITED_INDICATOR, is_update);
    fields.u64(tags::SECURITY_TRADING_STATUS, code);
    if let Some(call) = status.call.filter(|call| call.price != Price(0)) {
        fields.decimal(tags::BUY_VOLUME, call.bid.0, status.quantity_decimals);
        fields.decimal(tags::SELL_VOLUME, call.offered.0, status.quantity_decimals);
        // FIX expresses an indicative price as a range, so send the same price as both bounds.
        fields.decimal(tags::HIGH_PX, call.price.0, status.price_decimals);
        fields.decimal(tags::LOW_PX, call.price.0, status.price_decimals);
    }
    if let Some(price) = status.final_price {
        fields.decimal(tags::LAST_PX, price.0, status.price_decimals);
    }
    fields.timestamp(tags::TRANSACT_TIME, book.status_at);
    if is_fix44 {
        fields.str(tags::TEXT, name);
    }
}

/// SecurityStatus (f) of a symbol that does not exist, or no longer does.
pub(super) fn unknown_status(fields: &mut Fields<'_>, id: &[u8], symbol: &[u8], is_update: bool) {
    fields.bytes(tags::SECURITY_STATUS_REQ_ID, id);
    fields.bytes(tags::SYMBOL, symbol);
    fields.bool(tags::UNSOLICITED_INDICATOR, is_update);
    fields.u64(tags::SECURITY_TRADING_STATUS, UNKNOWN_OR_INVALID);
}
