//! Tracks the auction calls in progress: the reason for each, and its indicative price and volume.
//!
//! All feeds read this state, so the indicative price is computed only once. Calls are tracked only since
//! rules version 6, so that replaying older events still yields the same message numbers.

use exchange_messages::auction::{Call, CallReason};
use exchange_messages::event::PhaseChanged;
use exchange_messages::terms::Phase;
use exchange_messages::{EventData, ExchangeEvent, ExchangeRules, InstrumentId, Price, Qty};
use orders::Books;
use std::collections::BTreeMap;
use wire::{Event, Nanos};

/// Why an auction call is in progress. The discriminants are the depth feed's wire values.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum CallCause {
    /// A regular phase change, by the trading calendar or an operator.
    Phase = 0,
    VolatilityInterruption = 1,
    PriceExtension = 2,
    MarketOrderExtension = 3,
}

/// The published state of an auction call.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct PublicCall {
    /// The ITCH cross type of the auction that will end the call.
    pub(crate) cross: u8,
    pub(crate) cause: CallCause,
    pub(crate) extensions: u8,
    /// The earliest time at which the call can end, or 0 if none is scheduled. The randomised actual end is
    /// never published.
    pub(crate) earliest_end: Nanos,
    /// The indicative price; 0 if nothing can be executed.
    pub(crate) price: Price,
    /// The quantity bid at or above the indicative price. `offered` is the quantity offered at or below it.
    pub(crate) bid: Qty,
    pub(crate) offered: Qty,
}

impl PublicCall {
    fn new(cross: u8) -> Self {
        Self {
            cross,
            cause: CallCause::Phase,
            extensions: 0,
            earliest_end: Nanos(0),
            price: Price(0),
            bid: Qty(0),
            offered: Qty(0),
        }
    }

    /// Computes the call's state after a phase change. `before` is the call that was in progress, if any.
    fn after(before: Option<Self>, body: &PhaseChanged, timing: Option<Call>) -> Self {
        let call = match (before, body.before, body.phase) {
            (Some(call), was, is) if was == is => call,
            (_, _, Phase::ClosingAuction) => Self::new(b'C'),
            (Some(call), ..) => Self::new(call.cross),
            // As at Nasdaq, a volatility pause ends with a halt cross, just like a halt.
            (None, Phase::Halted | Phase::Continuous, _) => Self::new(b'H'),
            (None, ..) => Self::new(b'O'),
        };
        let Some(Call { reason, extensions, earliest, .. }) = timing else { return call };
        let cause = match reason {
            CallReason::VolatilityInterruption => CallCause::VolatilityInterruption,
            CallReason::PriceExtension => CallCause::PriceExtension,
            CallReason::MarketOrderExtension => CallCause::MarketOrderExtension,
            _ => call.cause,
        };
        Self { cause, extensions, earliest_end: earliest, ..call }
    }
}

/// The auction calls in progress, and how the last event changed them.
#[derive(Clone, Debug, Default)]
pub(crate) struct Calls {
    pub(crate) running: BTreeMap<InstrumentId, PublicCall>,
    /// The instruments whose auction call (the order collection before an auction) was started or changed by
    /// the most recent event.
    changed: Vec<InstrumentId>,
    /// The auction call that the most recent event ended, if any.
    pub(crate) ended: Option<PublicCall>,
}

impl Calls {
    pub(crate) fn get(&self, id: InstrumentId) -> Option<PublicCall> {
        self.running.get(&id).copied()
    }

    /// The auction calls that the most recent event started or changed.
    pub(crate) fn changed(&self) -> impl Iterator<Item = (InstrumentId, PublicCall)> {
        self.changed.iter().filter_map(|id| Some((*id, self.get(*id)?)))
    }

    /// Updates the calls for an event. `books` must already reflect that event.
    pub(crate) fn apply(&mut self, event: &Event<'_>, books: &Books) {
        self.changed.clear();
        self.ended = None;
        let (true, None, Ok(data)) =
            (books.market_orders_name_no_price(), event.header().copied(), event.data())
        else {
            return;
        };
        let id = match data {
            EventData::RulesActivated(_) => {
                return books
                    .instruments()
                    .for_each(|instrument| self.update(instrument.terms.instrument, None, books));
            }
            EventData::PhaseChanged(body) if body.phase.is_call() => {
                let call = PublicCall::after(self.get(body.instrument), body, event.attachments().value());
                return self.update(body.instrument, Some(call), books);
            }
            EventData::PhaseChanged(body) => {
                self.ended = self.running.remove(&{ body.instrument });
                return;
            }
            EventData::InstrumentDefined(body) => body.terms.instrument,
            _ if self.running.is_empty() => return,
            EventData::BandsChanged(body)
            | EventData::MarketChanged(body)
            | EventData::UnfundedBuysChanged(body, _) => body.instrument,
            EventData::Accepted(body) => body.order.terms.instrument,
            EventData::Replaced(body) | EventData::TriggerFollows(body) => body.order.terms.instrument,
            EventData::Cancelled(body) => body.order.terms.instrument,
            EventData::Restated(body) => body.order.terms.instrument,
            EventData::Triggered(body) => body.order.terms.instrument,
            _ => return,
        };
        self.update(id, None, books);
    }

    /// Recomputes an instrument's indicative price and volume if it is in a call phase. If given, `call`
    /// replaces the tracked call.
    fn update(&mut self, id: InstrumentId, call: Option<PublicCall>, books: &Books) {
        let Some(phase) =
            books.instrument(id).map(|instrument| instrument.phase()).filter(|phase| phase.is_call())
        else {
            return;
        };
        let first = || PublicCall::new(if phase == Phase::ClosingAuction { b'C' } else { b'O' });
        let call = call.or_else(|| self.get(id)).unwrap_or_else(first);
        let (price, bid, offered) = books
            .indicative(id)
            .map_or((Price(0), Qty(0), Qty(0)), |found| (found.price, found.bid, found.offered));
        let call = PublicCall { price, bid, offered, ..call };
        if self.running.insert(id, call) != Some(call) {
            self.changed.push(id);
        }
    }
}

/// Whether the event activates a rules version in which market orders no longer sit on a price level.
/// Existing market orders then leave their levels without events of their own, so callers must refresh every
/// book.
pub(crate) fn moves_market_orders(event: &Event<'_>) -> bool {
    matches!(event.data(), Ok(EventData::RulesActivated(body)) if { body.rules }.market_orders_name_no_price())
}
