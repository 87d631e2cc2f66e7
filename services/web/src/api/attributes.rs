//! Reads and documents the [optional attributes](exchange_messages::attributes) of orders, and explains their rejections.

use super::fields::Fields;
use super::problem::{Code, Problem};
use crate::json::Decimals;
use exchange_messages::attributes::{Attribute, Cause, OrderAttributes, Purpose, REDUCE_ONLY, ValueType};
use exchange_messages::event::RejectReason;
use exchange_messages::stops::{StopLoss, Trail};
use exchange_messages::terms::{Side, Terms, TimeInForce};
use exchange_messages::{Price, Qty, attributes};
use serde_json::json;
use utoipa::openapi::{OpenApi, RefOr, Schema};
use views::ExchangeState;
use views::order_attributes::AttributedTerms;
use wire::Rules;

const STOP_LOSS_PRICE: &str = attributes::STOP_LOSS_PRICE.name;
const STOP_LOSS_LIMIT: &str = attributes::STOP_LOSS_LIMIT.name;

/// Adds the attributes to the schemas of orders and of their requests.
pub(super) fn describe(description: &mut OpenApi) {
    let schemas = &mut description.components.get_or_insert_default().schemas;
    for name in ["NewOrder", "Change", "ChangeOf", "Order"] {
        let Some(RefOr::T(Schema::Object(object))) = schemas.get_mut(name) else { continue };
        let is_request = name != "Order";
        for attribute in
            attributes::ALL.iter().filter(|it| !is_request || Attribute::of_requests().any(|own| own == **it))
        {
            let mut schema = match attribute.value_type {
                ValueType::Price if is_request => {
                    json!({ "type": ["string", "null"], "format": "decimal", "pattern": r"^[0-9]+(\.[0-9]+)?$" })
                }
                ValueType::Price => json!({ "type": ["string", "null"], "format": "decimal" }),
                ValueType::Count(max) => {
                    json!({ "type": ["integer", "null"], "format": "int64", "minimum": 1, "maximum": max })
                }
                ValueType::Flag => json!({ "type": ["boolean", "null"] }),
            };
            let remark = if name.starts_with("Change") { " A change that omits it keeps it." } else { "" };
            schema["description"] = format!("{}{remark}", attribute.description).into();
            let schema = serde_json::from_value(schema).expect("these are valid schemas");
            object.properties.insert(attribute.name.to_owned(), RefOr::T(Schema::Object(schema)));
        }
    }
}

/// Reads the attributes that a request names.
pub(super) fn read(fields: &mut Fields, decimals: Decimals) -> Result<OrderAttributes, Problem> {
    let mut named = OrderAttributes::default();
    for attribute in Attribute::of_requests() {
        let value = match attribute.value_type {
            ValueType::Price => fields.price(attribute.name, decimals.price)?.map(|price| price.0),
            ValueType::Count(max) => fields.number(attribute.name, 1..=max.into())?.map(u64::cast_signed),
            ValueType::Flag => fields.optional_flag(attribute.name)?.map(i64::from),
        };
        value.into_iter().for_each(|value| named.set(attribute, value));
    }
    Ok(named)
}

/// Drops the flags that are false. History records cannot tell them from absent ones, so a retry would otherwise
/// differ from its stored order.
pub(super) fn without_false_flags(named: OrderAttributes) -> OrderAttributes {
    named.iter().filter(|(attribute, value)| attribute.value_type != ValueType::Flag || *value != 0).collect()
}

pub(super) fn has_condition(attributes: &OrderAttributes) -> bool {
    attributes.stop_loss().is_some() || attributes.trail().is_some()
}

fn unsupported(field: &'static str, detail: &str) -> Problem {
    Problem::rule(field, Code::UnsupportedOrder, detail)
}

fn check(named: &OrderAttributes, terms: &Terms, purpose: Purpose, rules: Rules) -> Result<(), Problem> {
    named.check(terms.order_type, purpose, rules, |attribute| attribute.name.to_owned()).map_err(|error| {
        let code = match error.cause {
            Cause::TooNew => Code::Rejected,
            Cause::Unsupported => Code::UnsupportedOrder,
            Cause::Invalid => Code::InvalidField,
            Cause::Missing => Code::MissingField,
        };
        Problem::rule(error.attribute.name, code, error.text)
    })
}

/// Checks the attributes of a new order.
pub(super) fn of_new_order(
    named: OrderAttributes,
    terms: Terms,
    rules: Rules,
) -> Result<AttributedTerms, Problem> {
    use TimeInForce::{Day, GoodTillCancel, GoodTillDate};
    check(&named, &terms, Purpose::New, rules)?;
    match has_condition(&named) {
        true if !matches!(terms.time_in_force, Day | GoodTillCancel | GoodTillDate) => {
            Err(unsupported("timeInForce", "this order must be goodTillCancel, goodTillDate or day"))
        }
        true if { terms.display } != Qty(0) => {
            Err(unsupported("displayQuantity", "this order cannot be an iceberg"))
        }
        true if { terms.qty } == Qty(0) => {
            Err(unsupported("quantity", "this order needs a quantity above 0"))
        }
        _ => Ok(AttributedTerms { terms, attributes: OrderAttributes::default().changed_by(named) }),
    }
}

/// Fails unless the order has the condition that `named` changes.
pub(super) fn check_change(
    named: &OrderAttributes,
    AttributedTerms { terms, attributes: own }: &AttributedTerms,
    changes_stop_price: bool,
    rules: Rules,
) -> Result<(), Problem> {
    if named.get(REDUCE_ONLY).is_some_and(|flag| flag != own.get(REDUCE_ONLY).unwrap_or(0)) {
        return Err(unsupported(
            REDUCE_ONLY.name,
            "reduceOnly cannot change: cancel the order, and place a new one",
        ));
    }
    let named = &without_false_flags(*named);
    // A client may send a trailing stop back as it was reported. Its stop price then moves nothing.
    if changes_stop_price && has_condition(own) && named.trail().is_none() {
        return Err(unsupported(
            "stopPrice",
            "change this order's stopLossPrice, trailingTicks or trailingBasisPoints instead",
        ));
    }
    let lacks = named.stop_loss().is_some() && own.stop_loss().is_none_or(|own| own.is_triggered != 0)
        || named.trail().is_some() && own.trail().is_none();
    match named.iter().next() {
        Some((attribute, _)) if lacks => Err(unsupported(
            attribute.name,
            "this order has no such condition that waits: cancel it, and place a new one",
        )),
        // The replace restates all of the order's attributes, so check them as they will be sent.
        Some(_) => check(&own.changed_by(*named).restated(), terms, Purpose::Replace, rules),
        None => Ok(()),
    }
}

/// Whether an order's limit and its stop-loss lie on the proper sides of the last price.
fn surrounds_last_price(terms: &Terms, stop_loss: StopLoss, last: Price) -> bool {
    let (limit, stop) = (terms.price, stop_loss.stop_price);
    let last = if last == Price(0) { limit } else { last };
    if terms.side == Side::Sell { stop < last && last <= limit } else { limit <= last && last < stop }
}

/// The error for an order with a condition that the engine has rejected, if the condition is the likely cause.
pub(super) fn explain(
    state: &ExchangeState,
    order: &AttributedTerms,
    reason: RejectReason,
) -> Option<Problem> {
    let terms = &order.terms;
    let instrument = state.orders.instrument(terms.instrument)?;
    let market = state.ledger.markets.of(&instrument.terms);
    let is_valid = |price: Price| price.0 > 0 && price.0 % market.tick_at(price).0 == 0;
    let last = Decimals::of(&instrument.terms).price_text(instrument.last);
    let (field, code, detail) = match (order.attributes.stop_loss(), order.attributes.trail(), reason) {
        (_, Some(trail), RejectReason::StopPriceRefused) => {
            let field =
                if trail.ticks == 0 { attributes::TRAILING_BASIS_POINTS } else { attributes::TRAILING_TICKS }
                    .name;
            let detail = match instrument.last {
                Price(0) => "the instrument has not traded yet, so there is no price to follow".to_owned(),
                _ => format!(
                    "at this distance, the stop price is out of range or reached by the last trade at {last}"
                ),
            };
            (field, Code::InvalidStopPrice, detail)
        }
        (Some(stop_loss), _, RejectReason::StopPriceRefused) if !is_valid(stop_loss.stop_price) => (
            STOP_LOSS_PRICE,
            Code::InvalidStopPrice,
            "stopLossPrice must be above zero and a multiple of the tick".to_owned(),
        ),
        (Some(stop_loss), _, RejectReason::StopPriceRefused)
            if { stop_loss.limit } != Price(0) && surrounds_last_price(terms, stop_loss, instrument.last) =>
        {
            let side = if terms.side == Side::Sell { "below" } else { "above" };
            let detail = format!(
                "stopLossLimit must be {side} price, and a change must not move stopLossPrice past it: give another stopLossLimit, or 0 for none"
            );
            (STOP_LOSS_LIMIT, Code::InvalidStopPrice, detail)
        }
        (Some(_), _, RejectReason::StopPriceRefused) => {
            let (stop, limit) =
                if terms.side == Side::Sell { ("below", "above") } else { ("above", "below") };
            let detail =
                format!("stopLossPrice must be {stop} the last trade at {last}, and price {limit} it");
            (STOP_LOSS_PRICE, Code::StopPriceReached, detail)
        }
        (Some(stop_loss), _, RejectReason::OffTick)
            if is_valid(terms.price) && !is_valid(stop_loss.limit) =>
        {
            (STOP_LOSS_LIMIT, Code::OffTick, "stopLossLimit must be a multiple of the tick".to_owned())
        }
        _ => return None,
    };
    Some(Problem::rule(field, code, detail))
}

/// Repeats the engine's treatment of a new order's condition for a preview. Returns the engine's terms, and the
/// price at which a buy reserves funds if that is not the usual one.
pub(super) fn preview(
    state: &ExchangeState,
    order: &AttributedTerms,
) -> Result<(Terms, Option<Price>), Problem> {
    let terms = order.terms;
    let Some(instrument) = state.orders.instrument(terms.instrument) else { return Ok((terms, None)) };
    let (market, last) = (state.ledger.markets.of(&instrument.terms), instrument.last);
    let scale = u64::try_from(state.ledger.value(&instrument.terms, Price(1), exchange_messages::Qty(1)))
        .unwrap_or(1);
    let checks = exchange::InstrumentChecks::new(&instrument.terms, &market, instrument.reference, scale);
    let checked = match (order.attributes.stop_loss(), order.attributes.trail()) {
        (None, None) => Ok((terms, None)),
        (Some(stop_loss), _) if stop_loss.has_unreachable_limit(&terms) => {
            checks.check_stop_loss(stop_loss, &terms, last).and(Err(RejectReason::StopPriceRefused))
        }
        (Some(stop_loss), _) => checks
            .check_stop_loss(stop_loss, &terms, last)
            .map(|()| (terms, Some(stop_loss.highest_price(terms.price)))),
        (None, Some(trail)) => Trail { tick: market.tick_at(last), ..trail }
            .first_stop_price(terms.side, last, &market)
            .map(|stop_price| (Terms { stop_price, ..terms }, None))
            .ok_or(RejectReason::StopPriceRefused),
    };
    checked.map_err(|reason| {
        explain(state, order, reason)
            .unwrap_or_else(|| super::refusals::of_order(reason, state, terms.instrument))
    })
}
