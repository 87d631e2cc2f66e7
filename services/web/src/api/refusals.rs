//! Maps the engine's order rejections to HTTP errors: status, code, field at fault and message.

use super::problem::{Code, Problem};
use crate::idempotency;
use crate::json::{Decimals, amount, price_limits};
use axum::http::StatusCode;
use exchange_messages::event::RejectReason;
use exchange_messages::terms::{MAX_PRICE, Side, Terms};
use exchange_messages::{InstrumentId, Price};
use orders::Instrument;
use views::ExchangeState;
use wire::Nanos;

/// The error for a request that the engine rejected. If `instrument` is given, the message includes its tick,
/// lot or price limits.
pub(super) fn of(reason: RejectReason, instrument: Option<&Instrument>) -> Problem {
    use RejectReason as R;
    let forbidden = |code, detail: &str| Problem::new(StatusCode::FORBIDDEN, code, detail);
    let conflict = |code, detail: &str| Problem::new(StatusCode::CONFLICT, code, detail);
    match reason {
        R::UnknownInstrument => rule("symbol", Code::UnknownSymbol, "this symbol is not traded here"),
        R::DuplicateClOrdId => idempotency::reused(),
        R::ZeroQuantity => rule("quantity", Code::ZeroQuantity, "the quantity must not be zero"),
        R::OffLot => rule("quantity", Code::OffLot, off_lot(instrument)),
        R::QuantityTooLarge => {
            rule("quantity", Code::QuantityTooLarge, "the quantity is above the exchange's limit")
        }
        R::QuantityBelowFilled => {
            rule("quantity", Code::QuantityBelowFilled, "the quantity is not above what is already filled")
        }
        R::OrderQtyLimit => {
            rule("quantity", Code::OrderQuantityLimit, "the quantity is above the account's limit")
        }
        R::PositionLimit => {
            rule("quantity", Code::PositionLimit, "the position could go above the account's limit, or this customer already has shares, orders or today's trades in as many instruments as its quota allows")
        }
        R::DayVolumeLimit => {
            rule("quantity", Code::DayVolumeLimit, "the day's volume could go above the account's limit")
        }
        R::InsufficientFunds => rule("quantity", Code::InsufficientFunds, "the account has insufficient funds"),
        R::InsufficientShares => {
            rule("quantity", Code::InsufficientShares, "the account has insufficient shares")
        }
        R::PriceNotPositive => rule("price", Code::PriceNotPositive, "the price must be above zero"),
        R::OffTick => rule("price", Code::OffTick, off_tick("price", instrument)),
        R::PriceTooLarge => rule("price", Code::PriceTooLarge, "the price is above the exchange's limit"),
        R::OutsideBands => {
            let detail = format!("the price is outside of the instrument's bands{}", limits(instrument));
            rule("price", Code::OutsideBands, detail)
        }
        R::OutsideCollar => {
            let detail = format!("the price is too far from the market{}", limits(instrument));
            rule("price", Code::OutsideCollar, detail)
        }
        R::OrderValueLimit => {
            rule("price", Code::OrderValueLimit, "the order's value is above the account's limit, or below the instrument's minimumValue")
        }
        R::WouldTake => rule("postOnly", Code::WouldMatch, "the order is post-only and would match on entry"),
        R::StopPriceRefused => {
            let tick = instrument.map(|known| format!(", {},", tick_of(known))).unwrap_or_default();
            let detail = format!(
                "the stop price must be above zero, a multiple of the tick{tick} and within the limit"
            );
            rule("stopPrice", Code::InvalidStopPrice, detail)
        }
        R::DisplayRefused => rule(
            "displayQuantity",
            Code::InvalidDisplayQuantity,
            "the displayed quantity must be a multiple of the lot and not above the quantity",
        ),
        R::UnsupportedOrder => rule(
            "timeInForce",
            Code::UnsupportedOrder,
            "type, time in force and instructions of the order do not go together",
        ),
        R::NotInThisPhase => {
            rule("symbol", Code::TradingPhase, "the instrument's trading phase does not accept this order")
        }
        R::UnknownAccount => forbidden(Code::NotPermitted, "this key's owner has no account that can trade this instrument"),
        R::AccountNotPermitted => forbidden(Code::NotPermitted, "the account is not this key's"),
        R::ParticipantStopped => {
            forbidden(Code::TradingStopped, "trading of this participant was stopped by the exchange, or by its own kill switch")
        }
        R::NotVerified => forbidden(
            Code::NotVerified,
            "this participant is not verified, or no longer is: ask the exchange",
        ),
        R::NotPermitted => forbidden(
            Code::NotPermitted,
            "the account may not trade this instrument, or may only close its position. A wallet account trades only while it is open and has no balance limits",
        )
        .of("symbol"),
        R::DropCopyOnly => forbidden(
            Code::NotPermitted,
            "this key's session only receives drop copies: it cannot enter orders",
        ),
        R::UnknownOrder => {
            conflict(Code::OrderChanged, "another request changed the order in the meantime: query it again")
        }
        R::TooLate => conflict(Code::OrderFinished, "the order is already filled, cancelled or expired"),
        R::OrderMismatch => {
            conflict(Code::OrderChanged, "the order differs from the one in the request: query it again")
        }
        R::BookFull => {
            let detail = "the exchange has no capacity for it at the moment";
            Problem::new(StatusCode::TOO_MANY_REQUESTS, Code::ExchangeBusy, detail).with_retry_after(Nanos::SECOND)
        }
        R::NotLoggedOn => {
            let detail = "the session of this key is not logged on: try again";
            Problem::new(StatusCode::SERVICE_UNAVAILABLE, Code::ExchangeUnreachable, detail)
                .with_retry_after(Nanos::SECOND)
        }
        R::IdUnchecked => {
            let detail = "the exchange could not compare the id with the oldest ones of the day: try again";
            Problem::new(StatusCode::SERVICE_UNAVAILABLE, Code::ExchangeUnreachable, detail)
                .with_retry_after(Nanos::SECOND)
        }
        R::OpenOrdersLimit => {
            rejected(Code::OpenOrdersLimit, "the account has as many open orders as it may have")
        }
        R::MinimumRefused => rejected(
            Code::Rejected,
            "the minimum quantity must be a multiple of the lot and not above the quantity",
        ),
        R::ExpiryRefused => rule("expireTime", Code::InvalidTime, "expireTime must be in the future"),
        R::Quarantined => {
            rejected(Code::Rejected, "the exchange could not execute this request and has skipped it")
        }
        R::InstrumentRefused
        | R::UnknownTrade
        | R::UnknownParticipant
        | R::UnknownCurrency
        | R::AlreadyDefined
        | R::OutOfRange
        | R::PhaseNotReachable
        | R::MarketNotClosed
        | R::IdReused
        | R::AccountStatus
        | R::AccountMoved
        | R::UnknownHold
        | R::AccountInUse
        | R::Unbalanced => rejected(Code::Rejected, "the exchange rejected the request"),
    }
}

/// Adapts an error for an order sized by amount, so that it blames `amount` instead of a `quantity` that the
/// client never sent.
pub(super) fn of_order_by_amount(problem: Problem) -> Problem {
    match (problem.field, problem.code) {
        (Some("quantity"), Code::ZeroQuantity) => problem
            .of("amount")
            .saying("the amount pays for less than one lot, or the book is empty: raise it, or give a limit"),
        (Some("quantity"), _) if problem.status == StatusCode::UNPROCESSABLE_ENTITY => problem.of("amount"),
        _ => problem,
    }
}

/// The error for a rejected order, with details from the state: the instrument's tick table, or that it is
/// delisted.
pub(super) fn of_order(reason: RejectReason, state: &ExchangeState, id: InstrumentId) -> Problem {
    let instrument = state.orders.instrument(id);
    let problem = of(reason, instrument);
    let Some(Instrument { terms, .. }) = instrument else { return problem };
    let (market, price) =
        (state.ledger.markets.of(terms), |price: Price| amount(price.0, terms.price_decimals));
    match reason {
        RejectReason::OffTick | RejectReason::StopPriceRefused
            if market.ticks().iter().any(|band| { band.tick } != market.grid) =>
        {
            let bands: Vec<_> = market
                .ticks()
                .iter()
                .map(|band| format!("{} from {}", price(band.tick), price(band.from)))
                .collect();
            problem.saying(format!("the price must be a multiple of its tick: {}", bands.join(", ")))
        }
        RejectReason::NotInThisPhase if market.is_delisted => problem.saying("the instrument is delisted"),
        _ => problem,
    }
}

/// The error for a stop order that would trigger at once, or `None` if it would wait or has an invalid stop
/// price. The engine gives both faults one reason, because programs of earlier releases can read no new one.
pub(super) fn of_reached_stop(state: &ExchangeState, terms: &Terms) -> Option<Problem> {
    let instrument = state.orders.instrument(terms.instrument)?;
    let (stop, market) = (terms.stop_price, state.ledger.markets.of(&instrument.terms));
    let is_valid = (Price(1)..=MAX_PRICE).contains(&stop) && stop.0 % market.tick_at(stop).0 == 0;
    let (side, other) = if terms.side == Side::Buy { ("above", "below") } else { ("below", "above") };
    let detail = format!(
        "the stop price must be {side} the last trade, or the order would trigger at once; to trade {other} it, use a limit order"
    );
    is_valid.then(|| rule("stopPrice", Code::StopPriceReached, detail))
}

fn rule(field: &'static str, code: Code, detail: impl Into<String>) -> Problem {
    Problem::rule(field, code, detail)
}

fn rejected(code: Code, detail: &str) -> Problem {
    Problem::new(StatusCode::UNPROCESSABLE_ENTITY, code, detail)
}

fn tick_of(instrument: &Instrument) -> String {
    amount({ instrument.terms.tick }.0, instrument.terms.price_decimals)
}

pub(super) fn off_tick(what: &str, instrument: Option<&Instrument>) -> String {
    let tick = instrument.map(|known| format!(", {}", tick_of(known))).unwrap_or_default();
    format!("the {what} is not a multiple of the tick{tick}")
}

fn off_lot(instrument: Option<&Instrument>) -> String {
    let lot = instrument
        .map(|known| format!(", {}", Decimals::of(&known.terms).qty_text(known.terms.lot)))
        .unwrap_or_default();
    format!("the quantity is not a multiple of the lot{lot}")
}

/// A message suffix that states the currently allowed prices.
fn limits(instrument: Option<&Instrument>) -> String {
    let Some(instrument) = instrument else { return String::new() };
    let text = |price: Price| amount(price.0, instrument.terms.price_decimals);
    let [lowest, highest] = price_limits(instrument);
    let parts = [
        highest.map(|price| format!("buy at {} or less", text(price))),
        lowest.map(|price| format!("sell at {} or more", text(price))),
    ];
    let parts: Vec<_> = parts.into_iter().flatten().collect();
    if parts.is_empty() { String::new() } else { format!(": at the moment you can {}", parts.join(", and ")) }
}
