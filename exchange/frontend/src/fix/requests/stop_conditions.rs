//! Parses the stop-loss of a limit order, and the distance of a trailing stop.

use super::OrderProblem;
use super::order::{NumberError, NumberField, NumberReader};
use crate::exchange::reference_data::Instruments;
use fix::{FieldError, Message, tags};
use wire::command::{OrderType, Terms};
use wire::event::RejectReason;
use wire::stops::{StopLoss, Trail, Unnamed};
use wire::{AttachmentBuffer, Price, Rules};

const STOP_LOSS: NumberField = NumberField::of_stop(tags::STOP_LOSS_PX, "StopLossPx(5054)");
const STOP_LOSS_LIMIT: NumberField = NumberField::of_stop(tags::STOP_LOSS_LIMIT_PX, "StopLossLimitPx(5055)");

pub(super) fn is_trailing(message: &Message<'_>) -> bool {
    message.get(tags::TRAIL_TICKS).or_else(|| message.get(tags::TRAIL_BASIS_POINTS)).is_some()
}

fn has_stop_loss(message: &Message<'_>) -> bool {
    message.get(tags::STOP_LOSS_PX).or_else(|| message.get(tags::STOP_LOSS_LIMIT_PX)).is_some()
}

pub(super) fn has_condition(message: &Message<'_>) -> bool {
    is_trailing(message) || has_stop_loss(message)
}

fn is_replace(message: &Message<'_>) -> bool {
    message.msg_type() == b"G"
}

/// Whether this is a replace, for which the engine fills in the order's own terms where it names none.
pub(super) fn keeps_unnamed(message: &Message<'_>, rules: Rules) -> bool {
    is_replace(message) && rules.keeps_unnamed_terms()
}

/// Marks the terms whose tags a replace lacks.
#[inline]
pub(super) fn mark_unnamed(terms: &mut Terms, has_tag: impl Fn(u32) -> bool) {
    for (tag, term) in [
        (tags::TIME_IN_FORCE, Unnamed::TIME_IN_FORCE),
        (tags::EXEC_INST, Unnamed::POST_ONLY),
        (tags::SELF_MATCH_PREVENTION_INSTRUCTION, Unnamed::SELF_TRADE),
        (tags::STOP_LOSS_PX, Unnamed::STOP_LOSS_PRICE),
        (tags::STOP_LOSS_LIMIT_PX, Unnamed::STOP_LOSS_LIMIT),
    ] {
        if !has_tag(tag) {
            term.add_to(terms);
        }
    }
}

/// Attaches the condition of an order with these terms, if it has one.
pub(super) fn read(
    message: &Message<'_>,
    terms: &Terms,
    instruments: &Instruments,
    attached: &mut AttachmentBuffer,
) -> Result<Result<(), OrderProblem>, FieldError> {
    let unsupported = |text: &str| Ok(Err((RejectReason::UnsupportedOrder, text.to_owned())));
    let Some(instrument) = instruments.get(terms.instrument).filter(|_| has_condition(message)) else {
        return Ok(Ok(()));
    };
    if !instruments.rules.has_stop_conditions() {
        return unsupported("stop-losses and trailing stops (5054 to 5057) need the exchange's rules 9");
    }
    if has_stop_loss(message) && terms.order_type != OrderType::Limit {
        return unsupported("StopLossPx(5054) and StopLossLimitPx(5055) need OrdType(40)=2");
    }
    if is_trailing(message) {
        let distance =
            |tag| message.optional(tag, |message, tag| message.u64(tag)).map(Option::unwrap_or_default);
        let [ticks, basis_points] = [distance(tags::TRAIL_TICKS)?, distance(tags::TRAIL_BASIS_POINTS)?];
        let trail = u32::try_from(ticks).ok().zip(u32::try_from(basis_points).ok());
        match trail.map(|(ticks, basis_points)| Trail { ticks, basis_points, tick: Price(0) }) {
            // A replace may repeat the StopPx of the order's report, which moves nothing.
            _ if terms.order_type != OrderType::Stop
                || message.get(tags::STOP_PX).is_some() && !is_replace(message) =>
            {
                return unsupported(
                    "TrailTicks(5056) and TrailBasisPoints(5057) need OrdType(40)=3 without StopPx(99)",
                );
            }
            Some(trail) if trail.is_valid() => attached.add(&trail),
            _ => {
                return unsupported(
                    "give either TrailTicks(5056) above 0, or TrailBasisPoints(5057) from 1 to 9999",
                );
            }
        }
        return Ok(Ok(()));
    }
    let fields = NumberReader { message, instrument };
    let limit = message.get(tags::STOP_LOSS_LIMIT_PX).map(|_| fields.price(&STOP_LOSS_LIMIT)).transpose();
    let keeps_stop_price =
        keeps_unnamed(message, instruments.rules) && message.get(tags::STOP_LOSS_PX).is_none();
    let stop_price = if keeps_stop_price { Ok(Price(0)) } else { fields.price(&STOP_LOSS) };
    match stop_price.and_then(|stop_price| Ok((stop_price, limit?))) {
        // In a replace, 0 removes the limit.
        Ok((_, Some(Price(limit)))) if limit < 0 || limit == 0 && !is_replace(message) => {
            Ok(Err((RejectReason::PriceNotPositive, "StopLossLimitPx(5055) must be above 0".to_owned())))
        }
        Ok((stop_price, limit)) => {
            attached.add(&StopLoss::new(stop_price, limit.unwrap_or_default()));
            Ok(Ok(()))
        }
        Err(NumberError::Field(error)) => Err(error),
        Err(NumberError::Order(problem)) => Ok(Err(problem)),
    }
}
