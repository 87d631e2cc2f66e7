//! Publishes the quantity of market buys that an auction would exclude for lack of funds. Market data
//! services compute the indicative price from their own copy of the book, but only the engine knows who can
//! pay. Since rules version 7.

use crate::auctions::calls::own_action;
use crate::exchange::{CommandContext, Exchange};
use exchange_messages::attachment::UnfundedBuys;
use exchange_messages::{EventData, ExchangeEvent, ExchangeRules, InstrumentId, Qty};
use std::collections::BTreeMap;
use wire::{AttachmentBuffer, Event, Nanos};

/// How often the quantity of market buys that lack funds is recomputed for all running auctions. A periodic
/// check is needed because any command can change an account's funds.
const PERIOD: Nanos = Nanos::from_millis(100);
/// An auction call with more market buys than this is rechecked only once per `PERIOD`, not after each
/// relevant command, because a check visits every one of them.
const MAX_CHECKED_AT_ONCE: u32 = 1_000;

/// The instruments that check funds and have market buys waiting for an auction.
#[derive(Clone, Debug, Default)]
pub(crate) struct WatchedBuys {
    /// For each watched instrument, the last published quantity of market buys that lack the funds to take
    /// part in its auction.
    pub(crate) reported: BTreeMap<InstrumentId, Qty>,
    pub(crate) next_check: Nanos,
}

/// The event's instrument, if this kind of event can change the outcome of an auction.
fn instrument_of(event: &[u8]) -> Option<InstrumentId> {
    Some(match Event::read_verified(event).ok()?.stored().ok()? {
        EventData::Accepted(body) => body.order.terms.instrument,
        EventData::Replaced(body) => body.order.terms.instrument,
        EventData::Cancelled(body) => body.order.terms.instrument,
        EventData::Restated(body) => body.order.terms.instrument,
        EventData::PhaseChanged(body) => body.instrument,
        EventData::BandsChanged(body) => body.instrument,
        _ => return None,
    })
}

impl Exchange {
    /// If market buys that need funds are waiting for this instrument's auction, starts tracking how much of
    /// their quantity the buyers cannot pay for.
    #[cold]
    pub(crate) fn watch_market_buys(&mut self, id: InstrumentId) {
        let has_buys =
            self.instruments.get(id).is_some_and(|found| self.market_buys(&found.market).is_some());
        if has_buys && self.rules.leaves_out_unfunded_buys() {
            self.watched_buys.reported.entry(id).or_default();
        }
    }

    /// For each auction that the current command's events affect, recomputes the quantity of market buys that
    /// lack funds.
    #[inline(always)]
    pub(crate) fn check_changed_calls(&mut self, context: &mut CommandContext<'_>) {
        if !self.watched_buys.reported.is_empty() {
            self.check_calls_of_events(context);
        }
    }

    #[cold]
    fn check_calls_of_events(&mut self, context: &mut CommandContext<'_>) {
        let is_checked = |id: &InstrumentId| {
            let buys = || self.market_buys(&self.instruments.get(*id)?.market);
            self.watched_buys.reported.contains_key(id)
                && buys().is_none_or(|level| level.orders() <= MAX_CHECKED_AT_ONCE)
        };
        let mut changed: Vec<_> =
            context.events.iter().filter_map(instrument_of).filter(is_checked).collect();
        changed.sort_unstable();
        changed.dedup();
        changed.into_iter().for_each(|id| self.check_market_buys(id, context));
        let period_ends = (context.timestamp.0 / PERIOD.0 + 1).saturating_mul(PERIOD.0);
        self.schedule_market_buys(Nanos(period_ends));
    }

    pub(crate) fn schedule_market_buys(&mut self, at: Nanos) {
        self.watched_buys.next_check = at;
        self.next_call_end = self.next_call_end.min(at);
    }

    /// If the periodic check is due, recomputes the quantity of market buys that lack funds in every watched
    /// instrument.
    pub(crate) fn check_due_calls(&mut self, context: &mut CommandContext<'_>) {
        if self.watched_buys.next_check <= context.timestamp {
            let watched: Vec<_> = self.watched_buys.reported.keys().copied().collect();
            watched.into_iter().for_each(|id| self.check_market_buys(id, context));
        }
    }

    /// Recomputes a watched instrument's unfunded market buy quantity, and reports it if it has changed.
    pub(crate) fn check_market_buys(&mut self, id: InstrumentId, context: &mut CommandContext<'_>) {
        let Some((reported, instrument)) =
            self.watched_buys.reported.remove(&id).zip(self.instruments.get(id))
        else {
            return;
        };
        let (is_call, has_buys) =
            (instrument.market.phase.is_call(), self.market_buys(&instrument.market).is_some());
        let unfunded = if is_call { self.auction_outcome(instrument).unfunded } else { Qty(0) };
        if unfunded != reported {
            self.instruments.existing(id).announce_bands(own_action("market buys that cannot pay"), context);
            context.events.attach(AttachmentBuffer::of(&UnfundedBuys(unfunded)).get());
        }
        if has_buys {
            self.watched_buys.reported.insert(id, unfunded);
        }
    }
}
