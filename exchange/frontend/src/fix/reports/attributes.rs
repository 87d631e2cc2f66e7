//! Shows an order's [optional attributes](exchange_messages::attributes) in its reports.

use super::dialect::ReportKind;
use crate::exchange::reference_data::Decimals;
use exchange_messages::Price;
use exchange_messages::attributes::{OrderAttributes, ValueType};
use exchange_messages::contracts::ReduceOnly;
use exchange_messages::stops::{StopLoss, Trail, TrailedStop};
use exchange_messages::terms::{OrderType, Terms};
use fix::{Fields, tags};
use wire::Attachments;

/// The terms with the current stop price of a trailing stop, if the event gives it.
pub(super) fn with_current_stop(terms: Terms, attached: Attachments<'_>) -> Terms {
    attached.value().map_or(terms, |TrailedStop(stop_price)| Terms { stop_price, ..terms })
}

/// Writes the attributes' fields. The recipient of a drop copy may validate against a dictionary that lacks
/// them, and would reject the report. It gets StopPx (99), and a Text (58) in reports that have no other.
pub(super) fn write(
    f: &mut Fields<'_>,
    terms: &Terms,
    attached: Attachments<'_>,
    decimals: Decimals,
    kind: ReportKind,
    is_copy: bool,
) {
    let attributes = OrderAttributes::of(attached);
    // Once a stop-loss has triggered at the market, its order has the type Stop, and the caller has already written
    // StopPx (99). Writing it here too would duplicate the tag.
    if let (OrderType::Limit, Some(StopLoss { stop_price, .. })) = (terms.order_type, attributes.stop_loss())
    {
        f.decimal(tags::STOP_PX, stop_price.0, decimals.price);
    }
    if !is_copy {
        for (attribute, value) in attributes.iter() {
            match (attribute.fix, attribute.value_type) {
                (Some((tag, _)), ValueType::Price) => f.decimal(tag, value, decimals.price),
                (Some((tag, _)), ValueType::Count(_)) => f.u64(tag, value.unsigned_abs()),
                (Some((tag, _)), ValueType::Flag) => f.char(tag, if value == 0 { 'N' } else { 'Y' }),
                (None, _) => {}
            }
        }
    } else if matches!(kind, ReportKind::Accepted | ReportKind::Replaced) {
        match (attributes.stop_loss(), attributes.trail()) {
            (Some(StopLoss { limit: Price(0), .. }), _) => f.str(tags::TEXT, "stop-loss at the market"),
            (Some(StopLoss { limit: Price(limit), .. }), _) => {
                let limit = fix::amount::format(limit, decimals.price);
                f.text(tags::TEXT, format_args!("stop-loss with the limit {limit}"));
            }
            (None, Some(Trail { ticks, basis_points, .. })) => {
                let (distance, unit) =
                    if ticks == 0 { (basis_points, "basis points") } else { (ticks, "ticks") };
                f.text(tags::TEXT, format_args!("trailing stop at a distance of {distance} {unit}"));
            }
            (None, None) if ReduceOnly::is_in(attached) => f.str(tags::TEXT, "reduce-only"),
            (None, None) => {}
        }
    }
}
