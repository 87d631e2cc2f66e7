//! Auction calls that end automatically: volatility interruptions, random ends and extensions. Since rules
//! version 6.

use crate::auctions::AuctionOutcome;
use crate::exchange::{CommandContext, Exchange};
use crate::orders::mass_cancel::OrderScope;
use exchange_messages::auction::{Call, CallReason};
use exchange_messages::event::PhaseChanged;
use exchange_messages::terms::{Phase, Side};
use exchange_messages::{InstrumentId, Qty};
use wire::operators::OperatorAction;
use wire::{AttachmentBuffer, Nanos, OperatorName, ReasonText};

/// An auction call whose end is scheduled.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct RunningCall {
    pub(crate) ends: Nanos,
    /// How many times the call has been extended.
    pub(crate) extensions: u8,
}

/// The trading phase that follows the auction phase `call`.
pub(crate) fn phase_after(call: Phase) -> Phase {
    if call == Phase::ClosingAuction { Phase::Closed } else { Phase::Continuous }
}

/// The audit record for an action that the exchange takes automatically, attributed to the operator
/// `exchange`.
pub(crate) fn own_action(why: &str) -> OperatorAction {
    OperatorAction {
        by: OperatorName::new(b"exchange").expect("eight printable characters"),
        why: ReasonText::new(why.as_bytes()).expect("the callers' reasons are short and printable"),
    }
}

impl Exchange {
    /// Starts a volatility interruption, because a trade would have been outside the price corridor. Orders
    /// are collected for an auction instead.
    #[cold]
    pub(crate) fn interrupt(&mut self, id: InstrumentId, context: &mut CommandContext<'_>) {
        let length_ms = self.instruments.existing(id).prices.controls.interruption_ms;
        self.schedule_call_end(id, CallReason::VolatilityInterruption, length_ms, 0, context);
    }

    /// Called when the trading calendar says that an auction call is due to end. If the instrument has a
    /// random end configured, schedules the end after a random delay. Otherwise ends or extends the call
    /// immediately.
    pub(crate) fn begin_call_end(
        &mut self,
        id: InstrumentId,
        act: OperatorAction,
        context: &mut CommandContext<'_>,
    ) {
        if self.instruments.existing(id).prices.controls.random_end_ms > 0 {
            self.schedule_call_end(id, CallReason::RandomEnd, 0, 0, context);
        } else {
            self.end_or_extend_call(id, 0, act, context);
        }
    }

    /// Ends or extends the auction calls that are due, in instrument id order.
    #[cold]
    pub(crate) fn end_due_calls(&mut self, context: &mut CommandContext<'_>) {
        self.next_call_end = Nanos(u64::MAX);
        self.check_due_calls(context);
        for id in self.instruments.numbers() {
            match self.instruments.get(id).and_then(|instrument| instrument.prices.call) {
                Some(call) if call.ends <= context.timestamp => {
                    self.end_or_extend_call(id, call.extensions, own_action("end of the call"), context);
                }
                Some(call) => self.next_call_end = self.next_call_end.min(call.ends),
                None => {}
            }
        }
    }

    fn end_or_extend_call(
        &mut self,
        id: InstrumentId,
        extensions: u8,
        act: OperatorAction,
        context: &mut CommandContext<'_>,
    ) {
        self.report_pending_in(OrderScope::Instrument(id), context);
        let instrument = self.instruments.existing(id);
        let (controls, phase) = (instrument.prices.controls, instrument.market.phase);
        match (extensions < controls.extensions).then(|| self.reason_to_extend(id)).flatten() {
            Some(reason) => {
                self.schedule_call_end(id, reason, controls.extension_ms, extensions + 1, context);
            }
            None => self.change_phase(id, phase_after(phase), act, context),
        }
    }

    fn reason_to_extend(&self, id: InstrumentId) -> Option<CallReason> {
        let instrument = self.instruments.get(id)?;
        let AuctionOutcome { found, unfunded, .. } = self.auction_outcome(instrument);
        let (low, high) = { instrument.prices.controls.auction_corridor }.around(instrument.reference);
        if found.is_some_and(|found| found.price < low || found.price > high) {
            return Some(CallReason::PriceExtension);
        }
        let matched = found.map_or(Qty(0), |found| found.matched());
        let quantity = |side| self.orders.market_quantity(instrument.market.at_close(), side).0;
        let most = quantity(Side::Sell).max(quantity(Side::Buy) - unfunded.0);
        (most > matched.0).then_some(CallReason::MarketOrderExtension)
    }

    /// Schedules the auction call to end after `length_ms` plus a random delay. If the instrument is in
    /// continuous trading, this also starts the call.
    fn schedule_call_end(
        &mut self,
        id: InstrumentId,
        reason: CallReason,
        length_ms: u32,
        extensions: u8,
        context: &mut CommandContext<'_>,
    ) {
        let instrument = self.instruments.existing(id);
        let earliest = context.timestamp.saturating_add(Nanos::from_millis(length_ms.into()));
        let ends = earliest.saturating_add(instrument.prices.controls.random_delay(context.chain, id));
        instrument.prices.call = Some(RunningCall { ends, extensions });
        self.next_call_end = self.next_call_end.min(ends);

        let before = instrument.market.phase;
        let phase = if before == Phase::Continuous { Phase::OpeningAuction } else { before };
        (instrument.market.phase, instrument.terms.phase) = (phase, phase);
        let act = own_action(reason.text());
        context.events.announce(&PhaseChanged { instrument: id, phase, before, reserved: [0; 2], act });
        context.events.attach(AttachmentBuffer::of(&Call { reason, extensions, earliest, ends }).get());
    }

    /// After the clock was set back to `now`, caps each auction call's remaining time at the longest that its
    /// settings allow.
    pub(crate) fn reset_call_times(&mut self, now: Nanos) {
        self.schedule_market_buys(now);
        for instrument in self.instruments.iter_mut() {
            let controls = instrument.prices.controls;
            let longest_ms = controls.interruption_ms.max(controls.extension_ms) + controls.random_end_ms;
            if let Some(call) = &mut instrument.prices.call {
                call.ends = call.ends.min(now.saturating_add(Nanos::from_millis(longest_ms.into())));
                self.next_call_end = self.next_call_end.min(call.ends);
            }
        }
    }
}
