//! Shows an order's stop-loss or trailing distance in its reports.

use super::dialect::ReportKind;
use crate::exchange::reference_data::Decimals;
use fix::{Fields, tags};
use wire::command::Terms;
use wire::stops::{StopLoss, Trail, TrailedStop};
use wire::{Attachments, Price};

/// The terms with the current stop price of a trailing stop, if the event gives it.
pub(super) fn with_current_stop(terms: Terms, attached: Attachments<'_>) -> Terms {
    attached.value().map_or(terms, |TrailedStop(stop_price)| Terms { stop_price, ..terms })
}

/// Writes the condition's fields. The recipient of a drop copy may validate against a dictionary that lacks
/// them, and would reject the report. It gets StopPx (99), and a Text (58) in reports that have no other.
pub(super) fn write(
    f: &mut Fields<'_>,
    attached: Attachments<'_>,
    decimals: Decimals,
    kind: ReportKind,
    is_copy: bool,
) {
    let explains = is_copy && matches!(kind, ReportKind::Accepted | ReportKind::Replaced);
    if let Some(StopLoss { stop_price, limit, .. }) = attached.value() {
        f.decimal(tags::STOP_PX, stop_price.0, decimals.price);
        if !is_copy {
            f.decimal(tags::STOP_LOSS_PX, stop_price.0, decimals.price);
        }
        match limit {
            Price(0) if explains => f.str(tags::TEXT, "stop-loss at the market"),
            Price(0) => {}
            Price(limit) if explains => {
                let limit = fix::amount::format(limit, decimals.price);
                f.text(tags::TEXT, format_args!("stop-loss with the limit {limit}"));
            }
            Price(limit) if !is_copy => f.decimal(tags::STOP_LOSS_LIMIT_PX, limit, decimals.price),
            Price(_) => {}
        }
    } else if let Some(Trail { ticks, basis_points, .. }) = attached.value() {
        let (tag, distance, unit) = match ticks {
            0 => (tags::TRAIL_BASIS_POINTS, basis_points, "basis points"),
            _ => (tags::TRAIL_TICKS, ticks, "ticks"),
        };
        if explains {
            f.text(tags::TEXT, format_args!("trailing stop at a distance of {distance} {unit}"));
        } else if !is_copy {
            f.u64(tag, distance.into());
        }
    }
}
