//! Public data about an auction's call phase: the indicative price, the reason for the call, and its earliest
//! end.

use crate::json::{Decimals, Side, millis};
use exchange_messages::{InstrumentId, Qty, auction};
use orders::Instrument;
use serde::Serialize;
use utoipa::ToSchema;
use views::ExchangeState;

/// The reason for an auction call phase that ends automatically.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) enum CallReason {
    /// A trade would have left the instrument's price corridor.
    VolatilityInterruption,
    /// The auction is due, and the call ends at a random moment.
    RandomEnd,
    /// The call was extended because the auction price would be far from the reference price.
    PriceExtension,
    /// The call was extended because market orders would stay unfilled.
    MarketOrderExtension,
}

impl CallReason {
    /// The reason for an instrument's auction call, and its earliest end in Unix milliseconds.
    pub(crate) fn of(instrument: InstrumentId, state: &ExchangeState) -> (Option<CallReason>, Option<u64>) {
        const REASONS: [(auction::CallReason, CallReason); 4] = [
            (auction::CallReason::VolatilityInterruption, CallReason::VolatilityInterruption),
            (auction::CallReason::RandomEnd, CallReason::RandomEnd),
            (auction::CallReason::PriceExtension, CallReason::PriceExtension),
            (auction::CallReason::MarketOrderExtension, CallReason::MarketOrderExtension),
        ];
        let Some((code, earliest)) = state.calls.0.get(&instrument) else { return (None, None) };
        let reason = REASONS.into_iter().find(|(known, _)| *known as u8 == *code);
        (reason.map(|(_, reason)| reason), Some(millis(*earliest)))
    }
}

/// The indicative result of an auction if it ended now.
#[derive(Clone, Debug, Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Auction {
    /// The indicative price; null if nothing would trade.
    #[schema(format = "decimal")]
    price: Option<String>,
    /// The quantity that would trade.
    #[schema(format = "decimal")]
    matched_quantity: String,
    /// The quantity executable at the indicative price that would stay unfilled.
    #[schema(format = "decimal")]
    imbalance_quantity: String,
    /// The side of the imbalance.
    imbalance_side: Option<Side>,
    /// The reason for a call phase that ends automatically. Null if the calendar or an operator ends it.
    reason: Option<CallReason>,
    /// The earliest end of the call phase, in Unix milliseconds. Unless extended, it ends then or at a random
    /// moment soon after.
    earliest_end: Option<u64>,
}

impl Auction {
    /// The indicative result of an instrument's auction, or `None` outside a call phase.
    pub(crate) fn of(instrument: &Instrument, state: &ExchangeState) -> Option<Self> {
        if !instrument.phase().is_call() {
            return None;
        }
        let (id, decimals) = (instrument.terms.instrument, Decimals::of(&instrument.terms));
        let found = state.market.books().indicative(id);
        let (reason, earliest_end) = CallReason::of(id, state);
        Some(Self {
            price: found.map(|found| decimals.price_text(found.price)),
            matched_quantity: decimals.qty_text(found.map_or(Qty(0), |found| found.matched())),
            imbalance_quantity: decimals.qty_text(found.map_or(Qty(0), |found| found.surplus())),
            imbalance_side: found.and_then(|found| found.surplus_side()).map(Into::into),
            reason,
            earliest_end,
        })
    }
}
