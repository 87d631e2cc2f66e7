//! Validation of an order's terms and of its account's risk limits. The checks have no side effects and run
//! in a fixed order, because the first failure determines the reject reason.

use crate::instruments::Instrument;
use OrderType::{Limit, Market, Stop, StopLimit};
use TimeInForce::{AtTheClose, AtTheOpen, Day, FillOrKill, GoodTillCancel, GoodTillDate, ImmediateOrCancel};
use exchange_messages::event::RejectReason;
use exchange_messages::market::MarketTerms;
use exchange_messages::stops::StopLoss;
use exchange_messages::terms::{
    InstrumentTerms, MAX_PRICE, MAX_QTY, OrderType, Phase, PostOnly, RiskLimits, Side, Terms, TimeInForce,
};
use exchange_messages::{ExchangeRules, Money, Price, Qty};
use ledger::{Holding, RiskRequest, notional_value};
use std::hint::select_unpredictable;
use wire::{Nanos, Rules};

/// An instrument's terms, as known to a program that follows the event stream. With them, that program can
/// run the engine's own checks on an order without sending the order.
#[derive(Clone, Copy, Debug)]
pub struct InstrumentChecks {
    instrument: Instrument,
    market: MarketTerms,
}

impl InstrumentChecks {
    /// Takes the current terms and reference price, as the engine's events report them. `scale` is the factor
    /// that converts price × quantity into the currency's smallest unit.
    #[must_use]
    pub fn new(terms: &InstrumentTerms, market: &MarketTerms, reference: Price, scale: u64) -> Self {
        // Placeholders are enough for the order book's id, the rules version (which sets up the price
        // history) and the base asset's decimals, because the checks read none of them.
        let mut instrument = Instrument { reference, ..Instrument::new(terms, scale, 0, crate::RULES) };
        instrument.set_market_terms(market, 0);
        Self { instrument, market: *market }
    }

    /// Runs those checks on a new order that depend only on its instrument and on the time.
    ///
    /// # Errors
    /// Returns the reason with which the engine would reject the order.
    pub fn check_new_order(&self, terms: &Terms, now: Nanos) -> Result<(), RejectReason> {
        let terms = &normalize(terms);
        check_against_instrument(&self.instrument, terms, now, || {
            check_further_terms(&self.instrument, &self.market, terms, None)
        })
    }

    /// Runs the checks on the stop-loss of a new limit order. `last` is the instrument's last price.
    ///
    /// # Errors
    /// Returns the reason with which the engine would reject the order.
    pub fn check_stop_loss(
        &self,
        stop_loss: StopLoss,
        terms: &Terms,
        last: Price,
    ) -> Result<(), RejectReason> {
        let instrument = &Instrument { last, ..self.instrument };
        check_stop_loss(instrument, stop_loss, terms, |stop| {
            check_further_terms(instrument, &self.market, stop, None)
        })
    }
}

/// Checks a new order's normalized terms against its instrument. `check_further` must run
/// [`check_further_terms`]. It is a callback so that most orders avoid looking up the tick table.
#[inline(always)]
pub(crate) fn check_against_instrument(
    instrument: &Instrument,
    terms: &Terms,
    now: Nanos,
    check_further: impl FnOnce() -> Result<(), RejectReason>,
) -> Result<(), RejectReason> {
    if !is_supported_combination(terms) {
        return Err(RejectReason::UnsupportedOrder);
    }
    check_numbers(instrument, terms, now)?;
    if instrument.market.has_further_checks {
        check_further()?;
    }
    if !phase_accepts(instrument.market.phase, terms) {
        return Err(RejectReason::NotInThisPhase);
    }
    check_bands(instrument, terms)
}

/// Zeroes the fields that the order type and time in force do not use.
pub(crate) fn normalize(requested: &Terms) -> Terms {
    let mut terms = *requested;
    terms.reserved = [0; 3];
    if matches!(terms.order_type, Market | Stop) {
        terms.price = Price(0);
    }
    if !is_stop(&terms) {
        terms.stop_price = Price(0);
    }
    if terms.time_in_force != GoodTillDate {
        terms.expire = Nanos(0);
    }
    terms
}

/// True for an order that waits for its stop price.
pub(crate) fn is_stop(terms: &Terms) -> bool {
    matches!(terms.order_type, Stop | StopLimit)
}

/// True for an order that never rests in the book.
pub(crate) fn is_immediate(terms: &Terms) -> bool {
    matches!(terms.time_in_force, ImmediateOrCancel | FillOrKill)
}

/// True for a market order, and for a stop that becomes one.
pub(crate) fn is_unpriced(terms: &Terms) -> bool {
    is_unpriced_type(terms.order_type)
}

pub(crate) fn is_unpriced_type(order_type: exchange_messages::terms::OrderType) -> bool {
    matches!(order_type, Market | Stop)
}

/// Whether the rulebook allows this combination of order type, time in force and instructions.
#[inline(always)]
pub(crate) fn is_supported_combination(terms: &Terms) -> bool {
    let time = terms.time_in_force;
    let (display, minimum) = ({ terms.display } != Qty(0), { terms.min_qty } != Qty(0));
    let post_only = terms.post_only == PostOnly::Yes;
    let displays = !display || !is_immediate(terms);
    match terms.order_type {
        Market => {
            let least = !minimum || matches!(time, Day | GoodTillCancel | ImmediateOrCancel);
            time != GoodTillDate && !display && !post_only && least
        }
        Limit => {
            let least = !minimum || matches!(time, Day | GoodTillCancel | GoodTillDate | ImmediateOrCancel);
            let posts = !post_only || (matches!(time, Day | GoodTillCancel | GoodTillDate) && !minimum);
            displays && least && posts
        }
        Stop => !matches!(time, AtTheOpen | AtTheClose) && !display && !post_only && !minimum,
        StopLimit => !matches!(time, AtTheOpen | AtTheClose) && displays && !post_only && !minimum,
    }
}

/// Checks quantity, price, stop price, displayed and minimum quantity, and expiry.
#[inline(always)]
pub(crate) fn check_numbers(instrument: &Instrument, terms: &Terms, now: Nanos) -> Result<(), RejectReason> {
    let lot = instrument.market.lot;
    let is_lots = |qty: Qty| lot == 1 || qty.0.is_multiple_of(lot);
    let qty = terms.qty;
    if qty == Qty(0) {
        return Err(RejectReason::ZeroQuantity);
    }
    if !is_lots(qty) {
        return Err(RejectReason::OffLot);
    }
    if qty > MAX_QTY {
        return Err(RejectReason::QuantityTooLarge);
    }
    let tick = instrument.market.tick;
    if matches!(terms.order_type, Limit | StopLimit) {
        let price = terms.price;
        if price.0 <= 0 {
            return Err(RejectReason::PriceNotPositive);
        }
        if !tick.divides(price) {
            return Err(RejectReason::OffTick);
        }
        if price > MAX_PRICE {
            return Err(RejectReason::PriceTooLarge);
        }
    }
    if is_stop(terms) {
        let stop = terms.stop_price;
        if stop.0 <= 0 || !tick.divides(stop) || stop > MAX_PRICE {
            return Err(RejectReason::StopPriceRefused);
        }
    }
    let is_part = |part: Qty| part == Qty(0) || is_lots(part) && part <= qty;
    if !is_part(terms.display) {
        return Err(RejectReason::DisplayRefused);
    }
    if !is_part(terms.min_qty) {
        return Err(RejectReason::MinimumRefused);
    }
    if terms.time_in_force == GoodTillDate && { terms.expire } <= now {
        return Err(RejectReason::ExpiryRefused);
    }
    Ok(())
}

/// Checks an order's prices against the tick table, and its value against the minimum. For a replace,
/// `before` holds the old terms: an unchanged price passes, as does a value that is not lowered.
#[inline(always)]
pub(crate) fn check_further_terms(
    instrument: &Instrument,
    table: &MarketTerms,
    terms: &Terms,
    before: Option<&Terms>,
) -> Result<(), RejectReason> {
    let fits = |price: Price, before| Some(price) == before || price.0 % table.tick_at(price).0 == 0;
    if !fits(terms.price, before.map(|before| before.price)) {
        return Err(RejectReason::OffTick);
    }
    if !fits(terms.stop_price, before.map(|before| before.stop_price)) {
        return Err(RejectReason::StopPriceRefused);
    }
    // Value an order without a limit or stop price at the reference price. If there is none, the value is
    // unknown and the order passes.
    let value = |terms: &Terms| {
        let price = [terms.price, terms.stop_price, instrument.reference]
            .into_iter()
            .find(|price| *price != Price(0));
        price.map_or(i128::MAX, |price| notional_value(&instrument.market, price, terms.qty))
    };
    let least = before.map_or(i128::MAX, value).min(table.minimum_value.0);
    if value(terms) < least { Err(RejectReason::OrderValueLimit) } else { Ok(()) }
}

/// Whether a new order is accepted in this phase.
#[inline(always)]
pub(crate) fn phase_accepts(phase: Phase, terms: &Terms) -> bool {
    let at_once = is_immediate(terms) || { terms.min_qty } != Qty(0);
    match phase {
        Phase::Closed | Phase::Halted => false,
        Phase::PreOpen | Phase::OpeningAuction => !at_once,
        Phase::Continuous => terms.time_in_force != AtTheOpen,
        Phase::ClosingAuction => !at_once && terms.time_in_force != AtTheOpen,
    }
}

/// Checks the price against the instrument's bands and collar.
#[inline(always)]
pub(crate) fn check_bands(instrument: &Instrument, terms: &Terms) -> Result<(), RejectReason> {
    let base = match terms.order_type {
        Market | Stop => return Ok(()),
        Limit => instrument.reference,
        StopLimit => terms.stop_price,
    };
    check_bands_of(instrument, terms.side, terms.price, base)
}

/// Checks a positive price against the instrument's bands, and against the collar around `base`.
#[inline(always)]
pub(crate) fn check_bands_of(
    instrument: &Instrument,
    side: Side,
    price: Price,
    base: Price,
) -> Result<(), RejectReason> {
    let bands = &instrument.terms.bands;
    let (low, high, collar) = (bands.low, bands.high, bands.collar);
    if price < low || (high != Price(0) && price > high) {
        return Err(RejectReason::OutsideBands);
    }
    let beyond = || select_unpredictable(side == Side::Buy, price.0 - base.0, base.0 - price.0);
    if collar != Price(0) && base != Price(0) && beyond() > collar.0 {
        return Err(RejectReason::OutsideCollar);
    }
    Ok(())
}

/// The worst price at which the order may trade: its limit, or the protection price of an order without one.
#[inline(always)]
pub(crate) fn worst_price(instrument: &Instrument, terms: &Terms) -> Price {
    match terms.order_type {
        Limit | StopLimit => terms.price,
        Market => instrument.protection(terms.side, instrument.reference),
        Stop => instrument.protection(terms.side, terms.stop_price),
    }
}

/// Whether the order can only bring the position nearer to zero, even if all other open orders of the account
/// are filled.
pub(crate) fn only_closes(holding: &Holding, request: &RiskRequest) -> bool {
    let before = i128::from(request.before.unwrap_or_default().0);
    let left = match request.side {
        Side::Buy => -holding.position - (i128::from(holding.open_buys.0) - before),
        Side::Sell => holding.position - (i128::from(holding.open_sells.0) - before),
    };
    i128::from(request.open.0) <= left
}

/// Checks the order against the account's risk limits. A limit of 0 means unlimited.
#[inline(always)]
pub(crate) fn check_risk_limits(
    limits: &RiskLimits,
    holding: &Holding,
    request: &RiskRequest,
) -> Result<(), RejectReason> {
    let RiskLimits { order_qty, order_value, position, day_volume, open_orders, .. } = *limits;
    if order_qty != Qty(0) && request.qty > order_qty {
        return Err(RejectReason::OrderQtyLimit);
    }
    if order_value != Money(0) && request.value > order_value.0 {
        return Err(RejectReason::OrderValueLimit);
    }
    let (buys, sells) = (i128::from(holding.open_buys.0), i128::from(holding.open_sells.0));
    let more = i128::from(request.open.0) - i128::from(request.before.unwrap_or_default().0);
    if position != Qty(0) {
        let reached = match request.side {
            Side::Buy => holding.position + buys + more,
            Side::Sell => -(holding.position - sells - more),
        };
        if reached > i128::from(position.0) {
            return Err(RejectReason::PositionLimit);
        }
    }
    if day_volume != Qty(0) {
        let volume = i128::from(holding.day_volume) + buys + sells + more;
        if volume > i128::from(day_volume.0) {
            return Err(RejectReason::DayVolumeLimit);
        }
    }
    if open_orders != 0 && request.before.is_none() && holding.open_orders >= open_orders {
        return Err(RejectReason::OpenOrdersLimit);
    }
    Ok(())
}

/// Whether a trade at `last` reaches the order's stop price. `last` is 0 if the instrument has never traded.
pub(crate) fn is_stop_reached(terms: &Terms, last: Price) -> bool {
    let stop = terms.stop_price;
    last != Price(0)
        && match terms.side {
            Side::Buy => last >= stop,
            Side::Sell => last <= stop,
        }
}

/// Rejects an untriggered stop that would trigger at once. Its owner has most likely mistaken it for a limit
/// order, and would trade at the market.
#[inline(always)]
pub(crate) fn check_stop_waits(
    instrument: &Instrument,
    terms: &Terms,
    rules: Rules,
) -> Result<(), RejectReason> {
    let is_rejected = rules.rejects_reached_stops()
        && instrument.market.phase == Phase::Continuous
        && is_stop_reached(terms, instrument.last);
    if is_rejected { Err(RejectReason::StopPriceRefused) } else { Ok(()) }
}

/// Checks a stop-loss like a stop order, and that the last price lies between its stop price and the order's
/// limit. `check_further` must run [`check_further_terms`] on the stop order's terms.
pub(crate) fn check_stop_loss(
    instrument: &Instrument,
    stop_loss: StopLoss,
    terms: &Terms,
    check_further: impl FnOnce(&Terms) -> Result<(), RejectReason>,
) -> Result<(), RejectReason> {
    let stop = stop_loss.as_stop(terms);
    // The expiry is that of the order, which has passed its own check.
    check_numbers(instrument, &stop, Nanos(0))?;
    if instrument.market.has_further_checks {
        check_further(&stop)?;
    }
    check_bands(instrument, &stop)?;
    // The last price may equal the limit, as it does after a partial fill.
    let last = Some(instrument.last).filter(|last| *last != Price(0)).unwrap_or(terms.price);
    let is_past_limit = last != { terms.price } && super::accepts(terms.side, terms.price, last);
    if is_past_limit || is_stop_reached(&stop, last) { Err(RejectReason::StopPriceRefused) } else { Ok(()) }
}
