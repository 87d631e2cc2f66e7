//! Parses an order's [optional attributes](exchange_messages::attributes). For a replace request, also flags
//! the terms whose tags are absent, so that the engine can tell "unchanged" from a default value.

use super::OrderProblem;
use super::order::{NumberError, NumberField, NumberReader, STOP_PRICE};
use crate::exchange::reference_data::Instruments;
use exchange_messages::attributes::{Attribute, OrderAttributes, Purpose, ValueType};
use exchange_messages::event::RejectReason;
use exchange_messages::stops::Unnamed;
use exchange_messages::terms::{OrderType, Terms};
use exchange_messages::{ExchangeRules, attributes};
use fix::{FieldError, Message, tags};
use wire::AttachmentBuffer;

fn has_any(message: &Message<'_>, attributes: [&Attribute; 2]) -> bool {
    attributes.iter().filter_map(|attribute| attribute.fix).any(|(tag, _)| message.get(tag).is_some())
}

pub(super) fn is_trailing(message: &Message<'_>) -> bool {
    has_any(message, [attributes::TRAILING_TICKS, attributes::TRAILING_BASIS_POINTS])
}

/// Whether the order has a stop-loss, or trails.
pub(super) fn has_condition(message: &Message<'_>) -> bool {
    is_trailing(message) || has_any(message, [attributes::STOP_LOSS_PRICE, attributes::STOP_LOSS_LIMIT])
}

pub(super) fn is_replace(message: &Message<'_>) -> bool {
    message.msg_type() == b"G"
}

/// Marks the terms whose tags a replace lacks, and the attributes that are not among `named`.
#[inline]
pub(super) fn mark_unnamed(terms: &mut Terms, named: &OrderAttributes, has_tag: impl Fn(u32) -> bool) {
    for (tag, term) in [
        (tags::TIME_IN_FORCE, Unnamed::TIME_IN_FORCE),
        (tags::EXEC_INST, Unnamed::POST_ONLY),
        (tags::SELF_MATCH_PREVENTION_INSTRUCTION, Unnamed::SELF_TRADE),
    ] {
        if !has_tag(tag) {
            term.add_to(terms);
        }
    }
    named.mark_unnamed(terms);
}

/// Attaches the attributes of an order with these terms, and returns them.
pub(super) fn read(
    message: &Message<'_>,
    terms: &Terms,
    instruments: &Instruments,
    attached: &mut AttachmentBuffer,
) -> Result<Result<OrderAttributes, OrderProblem>, FieldError> {
    let mut named = OrderAttributes::default();
    let Some(instrument) = instruments.get(terms.instrument) else { return Ok(Ok(named)) };
    for attribute in Attribute::of_requests() {
        let Some((tag, name)) = attribute.fix.filter(|(tag, _)| message.get(*tag).is_some()) else {
            continue;
        };
        let value = match attribute.value_type {
            ValueType::Price => {
                match (NumberReader { message, instrument }).price(&NumberField::of_stop(tag, name)) {
                    Ok(price) => price.0,
                    Err(NumberError::Field(error)) => return Err(error),
                    Err(NumberError::Order(problem)) => return Ok(Err(problem)),
                }
            }
            ValueType::Count(_) => i64::try_from(message.u64(tag)?).unwrap_or(i64::MAX),
            ValueType::Flag => message.bool(tag)?.into(),
        };
        named.set(attribute, value);
    }
    let unsupported = |text: String| Ok(Err((RejectReason::UnsupportedOrder, text)));
    let purpose = if is_replace(message) { Purpose::Replace } else { Purpose::New };
    // Execution reports show a limit order's stop-loss in StopPx (99), so a replace may move it through that tag.
    // A zero counts as absent, because some clients send zeros in unused price tags.
    let has_stop_px =
        message.get(tags::STOP_PX).is_some_and(|text| text.iter().any(|byte| !b"0.".contains(byte)));
    if has_stop_px && purpose == Purpose::Replace && terms.order_type == OrderType::Limit {
        let price = match (NumberReader { message, instrument }).price(&STOP_PRICE) {
            Ok(price) => price.0,
            Err(NumberError::Field(error)) => return Err(error),
            Err(NumberError::Order(problem)) => return Ok(Err(problem)),
        };
        match named.get(attributes::STOP_LOSS_PRICE) {
            None if instruments.rules.keeps_unnamed_terms() => named.set(attributes::STOP_LOSS_PRICE, price),
            Some(other) if other == price => {}
            _ => return unsupported("StopPx(99) differs from StopLossPx(5054): send only 5054".to_owned()),
        }
    }
    let name = |attribute: &Attribute| match attribute.fix {
        Some((tag, name)) => format!("{name}({tag})"),
        None => attribute.name.to_owned(),
    };
    if let Err(error) = named.check(terms.order_type, purpose, instruments.rules, name) {
        return unsupported(error.text);
    }
    // A replace may repeat the StopPx of the order's report, which moves nothing.
    if purpose == Purpose::New && named.trail().is_some() && message.get(tags::STOP_PX).is_some() {
        return unsupported("a trailing stop has no StopPx(99) of its own: leave it out".to_owned());
    }
    // Some venues use ExecInst E for reduce-only. Ignoring it, as for other instruments, could open a position that the
    // client believes impossible.
    if instrument.id.is_contract()
        && message.get(tags::EXEC_INST).is_some_and(|values| values.contains(&b'E'))
        && named.get(attributes::REDUCE_ONLY) != Some(1)
    {
        return unsupported("ExecInst(18)=E is not reduce-only: send ReduceOnly(5058)=Y".to_owned());
    }
    named.attach(attached);
    Ok(Ok(named))
}
