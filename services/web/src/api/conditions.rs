//! Reads the stop-loss or the trailing distance of a new or changed order, and explains their rejections.

use super::fields::Fields;
use super::problem::{Code, Problem};
use crate::json::Decimals;
use crate::state::ExchangeState;
use crate::stop_conditions::Condition;
use wire::Price;
use wire::event::RejectReason;
use wire::stops::{StopLoss, Trail};
use wire::terms::{OrderType, Side, Terms, TimeInForce};

const STOP_LOSS_PRICE: &str = "stopLossPrice";
const STOP_LOSS_LIMIT: &str = "stopLossLimit";
const TICKS: &str = "trailingTicks";
const BASIS_POINTS: &str = "trailingBasisPoints";

/// The first field of a condition that a request has.
pub(super) fn first_field(fields: &Fields) -> Option<&'static str> {
    [STOP_LOSS_PRICE, STOP_LOSS_LIMIT, TICKS, BASIS_POINTS].into_iter().find(|name| fields.has(name))
}

/// The fields of a request that describe a condition.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct ConditionFields {
    stop_price: Option<Price>,
    limit: Option<Price>,
    trail: Option<Trail>,
}

fn unsupported(field: &'static str, detail: &str) -> Problem {
    Problem::rule(field, Code::UnsupportedOrder, detail)
}

impl ConditionFields {
    pub(super) fn read(fields: &mut Fields, decimals: Decimals) -> Result<Self, Problem> {
        let stop_price = fields.price(STOP_LOSS_PRICE, decimals.price)?;
        let limit = fields.price(STOP_LOSS_LIMIT, decimals.price)?;
        // The ranges make the casts lossless.
        let ticks = fields.number(TICKS, 1..=u32::MAX.into())?.unwrap_or(0) as u32;
        let basis_points = fields.number(BASIS_POINTS, 1..=(Trail::WHOLE - 1).into())?.unwrap_or(0) as u32;
        if ticks > 0 && basis_points > 0 {
            return Err(Problem::rule(
                TICKS,
                Code::InvalidField,
                "give either trailingTicks or trailingBasisPoints",
            ));
        }
        let trail = Some(Trail { ticks, basis_points, tick: Price(0) }).filter(|trail| trail.is_valid());
        Ok(Self { stop_price, limit, trail })
    }

    pub(super) fn is_empty(self) -> bool {
        self == Self::default()
    }

    pub(super) fn is_trailing(self) -> bool {
        self.trail.is_some()
    }

    fn has_stop_loss(self) -> bool {
        self.stop_price.or(self.limit).is_some()
    }

    fn field(self) -> &'static str {
        match (self.stop_price, self.limit, self.trail) {
            (_, _, Some(Trail { ticks: 0, .. })) => BASIS_POINTS,
            (_, _, Some(_)) => TICKS,
            (None, Some(_), None) => STOP_LOSS_LIMIT,
            _ => STOP_LOSS_PRICE,
        }
    }

    /// Folds the condition into the terms of a new order.
    pub(super) fn of_new_order(self, state: &ExchangeState, terms: Terms) -> Result<Terms, Problem> {
        use TimeInForce::{Day, GoodTillCancel, GoodTillDate};
        if self.is_empty() {
            Ok(terms)
        } else if !state.rules.has_stop_conditions() {
            let detail = "this needs the exchange's rules 9, which are not active yet: ask the exchange";
            Err(Problem::rule(self.field(), Code::Rejected, detail))
        } else if self.has_stop_loss() && terms.order_type != OrderType::Limit {
            Err(unsupported(STOP_LOSS_PRICE, "only a limit order can have a stop-loss"))
        } else if self.is_trailing() && terms.order_type != OrderType::Stop {
            Err(unsupported(self.field(), "only an order of the type stop can trail"))
        } else if !matches!(terms.time_in_force, Day | GoodTillCancel | GoodTillDate) {
            Err(unsupported("timeInForce", "this order must be goodTillCancel, goodTillDate or day"))
        } else if { terms.display }.0 != 0 {
            Err(unsupported("displayQuantity", "this order cannot be an iceberg"))
        } else if { terms.qty }.0 == 0 {
            Err(unsupported("quantity", "this order needs a quantity above 0"))
        } else if let Some(trail) = self.trail {
            Ok(Condition::Trail(trail).fold(terms))
        } else {
            let stop_price = Fields::required(STOP_LOSS_PRICE, self.stop_price)?;
            Ok(Condition::StopLoss(StopLoss::new(stop_price, self.limit.unwrap_or_default())).fold(terms))
        }
    }

    /// Fails unless an order with these folded terms has the condition that these fields change.
    pub(super) fn check_change(self, terms: &Terms, changes_stop_price: bool) -> Result<(), Problem> {
        match Condition::of(terms) {
            // A client may send a trailing stop back as it was reported. Its stop price then moves nothing.
            Some(Condition::Trail(_)) if self.is_trailing() && !self.has_stop_loss() => Ok(()),
            Some(_) if changes_stop_price => Err(unsupported(
                "stopPrice",
                "change this order's stopLossPrice, trailingTicks or trailingBasisPoints instead",
            )),
            _ if self.is_empty() => Ok(()),
            Some(Condition::StopLoss(StopLoss { is_triggered: 0, .. })) if !self.is_trailing() => Ok(()),
            Some(Condition::Trail(_)) if !self.has_stop_loss() => Ok(()),
            _ => Err(unsupported(
                self.field(),
                "this order has no such condition that waits: cancel it, and place a new one",
            )),
        }
    }

    /// The folded terms with these changes.
    pub(super) fn apply(self, folded: Terms) -> Terms {
        match Condition::unfold(folded) {
            (terms, Some(Condition::StopLoss(own))) => {
                let (stop_price, limit) =
                    (self.stop_price.unwrap_or(own.stop_price), self.limit.unwrap_or(own.limit));
                Condition::StopLoss(StopLoss { stop_price, limit, ..own }).fold(terms)
            }
            (terms, Some(Condition::Trail(own))) => Condition::Trail(self.trail.unwrap_or(own)).fold(terms),
            (terms, None) => terms,
        }
    }
}

/// Whether an order's limit and its stop-loss lie on the proper sides of the last price.
fn surrounds_last_price(terms: &Terms, stop_loss: StopLoss, last: Price) -> bool {
    let (limit, stop) = (terms.price, stop_loss.stop_price);
    let last = if last == Price(0) { limit } else { last };
    if terms.side == Side::Sell { stop < last && last <= limit } else { limit <= last && last < stop }
}

/// The error for an order with a condition that the engine has rejected, if the condition is the likely cause.
pub(super) fn explain(state: &ExchangeState, folded: &Terms, reason: RejectReason) -> Option<Problem> {
    let instrument = state.orders.instrument(folded.instrument)?;
    let market = state.ledger.markets.of(&instrument.terms);
    let is_valid = |price: Price| price.0 > 0 && price.0 % market.tick_at(price).0 == 0;
    let last = Decimals::of(&instrument.terms).price_text(instrument.last);
    let (field, code, detail) = match (Condition::of(folded)?, reason) {
        (Condition::Trail(trail), RejectReason::StopPriceRefused) => {
            let field = if trail.ticks == 0 { BASIS_POINTS } else { TICKS };
            let detail = match instrument.last {
                Price(0) => "the instrument has not traded yet, so there is no price to follow".to_owned(),
                _ => format!(
                    "at this distance, the stop price is out of range or reached by the last trade at {last}"
                ),
            };
            (field, Code::InvalidStopPrice, detail)
        }
        (Condition::StopLoss(stop_loss), RejectReason::StopPriceRefused)
            if !is_valid(stop_loss.stop_price) =>
        {
            (
                STOP_LOSS_PRICE,
                Code::InvalidStopPrice,
                "stopLossPrice must be above zero and a multiple of the tick".to_owned(),
            )
        }
        (Condition::StopLoss(stop_loss), RejectReason::StopPriceRefused)
            if state.rules.keeps_unnamed_terms()
                && { stop_loss.limit } != Price(0)
                && surrounds_last_price(folded, stop_loss, instrument.last) =>
        {
            let side = if folded.side == Side::Sell { "below" } else { "above" };
            let detail = format!(
                "stopLossLimit must be {side} price, and a change must not move stopLossPrice past it: give another stopLossLimit, or 0 for none"
            );
            (STOP_LOSS_LIMIT, Code::InvalidStopPrice, detail)
        }
        (Condition::StopLoss(_), RejectReason::StopPriceRefused) => {
            let (stop, limit) =
                if folded.side == Side::Sell { ("below", "above") } else { ("above", "below") };
            let detail =
                format!("stopLossPrice must be {stop} the last trade at {last}, and price {limit} it");
            (STOP_LOSS_PRICE, Code::StopPriceReached, detail)
        }
        (Condition::StopLoss(stop_loss), RejectReason::OffTick)
            if is_valid(folded.price) && !is_valid(stop_loss.limit) =>
        {
            (STOP_LOSS_LIMIT, Code::OffTick, "stopLossLimit must be a multiple of the tick".to_owned())
        }
        _ => return None,
    };
    Some(Problem::rule(field, code, detail))
}

/// Repeats the engine's treatment of a new order's condition for a preview. Returns the engine's terms, and the
/// price at which a buy reserves funds if that is not the usual one.
pub(super) fn preview(state: &ExchangeState, folded: &Terms) -> Result<(Terms, Option<Price>), Problem> {
    let (terms, Some(condition)) = Condition::unfold(*folded) else { return Ok((*folded, None)) };
    let Some(instrument) = state.orders.instrument(terms.instrument) else { return Ok((terms, None)) };
    let (market, last) = (state.ledger.markets.of(&instrument.terms), instrument.last);
    let scale = u64::try_from(state.ledger.value(&instrument.terms, Price(1), wire::Qty(1))).unwrap_or(1);
    let checks = exchange::InstrumentChecks::new(&instrument.terms, &market, instrument.reference, scale);
    let checked = match condition {
        Condition::StopLoss(stop_loss)
            if state.rules.keeps_unnamed_terms() && stop_loss.has_unreachable_limit(&terms) =>
        {
            checks.check_stop_loss(stop_loss, &terms, last).and(Err(RejectReason::StopPriceRefused))
        }
        Condition::StopLoss(stop_loss) => checks
            .check_stop_loss(stop_loss, &terms, last)
            .map(|()| (terms, Some(stop_loss.highest_price(terms.price)))),
        Condition::Trail(trail) => Trail { tick: market.tick_at(last), ..trail }
            .first_stop_price(terms.side, last, &market)
            .map(|stop_price| (Terms { stop_price, ..terms }, None))
            .ok_or(RejectReason::StopPriceRefused),
    };
    checked.map_err(|reason| {
        explain(state, folded, reason)
            .unwrap_or_else(|| super::refusals::of_order(reason, state, terms.instrument))
    })
}
