//! Trading phases: the allowed transitions, and their effect on open orders.

use crate::auctions::calls::phase_after;
use crate::exchange::{CommandContext, Exchange};
use crate::orders::LadderKind;
use crate::orders::mass_cancel::OrderScope;
use book::Slot;
use exchange_messages::command::SetPhase;
use exchange_messages::event::{PhaseChanged, RejectReason};
use exchange_messages::operators::KeepHalts;
use exchange_messages::terms::{Phase, TimeInForce};
use exchange_messages::{CommandKind, ExchangeRules, InstrumentId};
use wire::operators::OperatorAction;

/// Whether the rulebook allows an instrument to go from phase `from` to phase `to`.
fn is_reachable(from: Phase, to: Phase) -> bool {
    use Phase::{Closed, ClosingAuction, Continuous, Halted, OpeningAuction, PreOpen};
    match from {
        Closed => matches!(to, PreOpen | OpeningAuction | Continuous | Halted),
        PreOpen => matches!(to, OpeningAuction | Continuous | Closed | Halted),
        OpeningAuction => matches!(to, Continuous | Closed | Halted),
        Continuous => matches!(to, ClosingAuction | Closed | Halted),
        ClosingAuction => matches!(to, Closed | Halted),
        Halted => to != Halted,
    }
}

impl Exchange {
    /// Changes the phase of one instrument, or of all that allow this change.
    pub(crate) fn set_phase(&mut self, command: &SetPhase, context: &mut CommandContext<'_>) {
        let SetPhase { instrument, phase, .. } = *command;
        let is_kept = context.is_from_calendar() && self.rules.halts_outlast_the_calendar()
            || self.rules.can_keep_halts() && context.attachments.value::<KeepHalts>().is_some();
        let has_moved = if instrument == InstrumentId::ALL {
            let is_general = self.rules.has_general_halts();
            let was_active = self.general_halt.is_active;
            if is_general && (phase == Phase::Halted || !is_kept) {
                self.general_halt.is_active = phase == Phase::Halted;
            }
            // Closing all instruments begins with a list of their orders, which must not have pending ones.
            if phase == Phase::Closed {
                self.report_pending_in(OrderScope::All, context);
            }
            let mut move_all = |exchange: &mut Self| {
                let all = exchange.instruments.numbers();
                all.fold(exchange.general_halt.is_active != was_active, |moved, id| {
                    let is_halted = |exchange: &mut Self| {
                        exchange.instruments.get(id).is_some_and(|found| found.market.phase == Phase::Halted)
                    };
                    let was_halted = is_halted(exchange);
                    let is_own_halt = is_general
                        && phase != Phase::Halted
                        && !exchange.general_halt.instruments.contains(&id);
                    let has_moved = exchange.move_instrument(id, command, is_kept || is_own_halt, context);
                    if is_general && !was_halted && is_halted(exchange) {
                        exchange.general_halt.instruments.insert(id);
                    }
                    moved | has_moved
                })
            };
            if phase == Phase::Closed { self.closing_all(move_all) } else { move_all(self) }
        } else if self.instruments.get(instrument).is_some()
            && let Ok((named, _)) = self.named_contracts(instrument, context.attachments)
        {
            named.into_iter().fold(false, |moved, id| {
                // An instrument that is halted by name during a general halt stays halted after it.
                let was_general = phase == Phase::Halted && self.general_halt.instruments.remove(&id);
                moved | (was_general || self.move_instrument(id, command, is_kept, context))
            })
        } else {
            return reject_command(CommandKind::SetPhase, RejectReason::UnknownInstrument, context);
        };
        if !has_moved {
            reject_command(CommandKind::SetPhase, RejectReason::PhaseNotReachable, context);
        }
        self.hold_or_release_results(command.act, context);
    }

    /// Applies a phase command to one instrument. Returns false if the instrument is unknown or delisted, or
    /// the transition is not allowed.
    fn move_instrument(
        &mut self,
        id: InstrumentId,
        &SetPhase { instrument: named, phase, act, .. }: &SetPhase,
        keeps_halt: bool,
        context: &mut CommandContext<'_>,
    ) -> bool {
        let is_listed = |_: &_| !self.instruments.is_delisted(id);
        let Some(instrument) = self.instruments.get(id).filter(is_listed) else { return false };
        let (from, is_ending) = (instrument.market.phase, instrument.prices.call.is_some());
        let is_scheduled = context.is_from_calendar() && self.rules.halts_outlast_the_calendar();
        let is_halt =
            matches!((from, phase), (Phase::Continuous, Phase::Halted) | (Phase::Halted, Phase::Continuous));
        if id.is_contract()
            && !is_scheduled
            && !(keeps_halt && from == Phase::Halted)
            && let Some(phase) = self.idle_contract_phase(id, from, phase, named != InstrumentId::ALL)
        {
            self.announce_phase(id, phase, act, context);
            return true;
        }
        if id.is_contract() && (is_scheduled || !is_halt) {
            return false;
        }
        // If the closing auction is due to start while another auction call (such as a volatility
        // interruption) is still running, that call turns into the closing auction.
        let merges = is_ending && from != Phase::ClosingAuction && phase == Phase::ClosingAuction;
        if keeps_halt && from == Phase::Halted {
            if phase == Phase::Closed {
                self.cancel_after_close(id, context);
            }
        } else if is_scheduled && from.is_call() && phase == phase_after(from) {
            if !is_ending {
                self.begin_call_end(id, act, context);
            }
        } else if is_reachable(from, phase) || merges {
            self.change_phase(id, phase, act, context);
        } else {
            return false;
        }
        true
    }

    pub(crate) fn change_phase(
        &mut self,
        id: InstrumentId,
        phase: Phase,
        act: OperatorAction,
        context: &mut CommandContext<'_>,
    ) {
        if matches!(phase, Phase::Continuous | Phase::Closed) {
            self.report_pending_in(OrderScope::Instrument(id), context);
        }
        let before = self.announce_phase(id, phase, act, context);
        match phase {
            Phase::Continuous => {
                self.uncross(id, context);
                self.cancel_after_opening(id, context);
                let instrument = *self.instruments.existing(id);
                context.traded_range = (instrument.last.0 != 0).then_some((instrument.last, instrument.last));
                if instrument.last.0 != 0 {
                    self.stop_index.fix_reached(id, instrument.last);
                }
                self.trigger_stops(&instrument.market, context);
            }
            Phase::ClosingAuction => self.join_closing_auction(id),
            Phase::Halted => {
                self.pull_at_halt(id, context);
                if before == Phase::ClosingAuction {
                    self.leave_closing_auction(id);
                }
            }
            Phase::Closed => {
                if before == Phase::ClosingAuction {
                    self.uncross(id, context);
                }
                self.cancel_after_close(id, context);
            }
            Phase::PreOpen | Phase::OpeningAuction => {}
        }
    }

    /// Sets the phase without touching any order. Returns the previous phase.
    pub(crate) fn announce_phase(
        &mut self,
        id: InstrumentId,
        phase: Phase,
        act: OperatorAction,
        context: &mut CommandContext<'_>,
    ) -> Phase {
        self.check_market_buys(id, context);
        self.general_halt.instruments.remove(&id);
        let instrument = self.instruments.existing(id);
        let before = std::mem::replace(&mut instrument.market.phase, phase);
        instrument.terms.phase = phase;
        instrument.prices.call = None;
        context.events.announce(&PhaseChanged { instrument: id, phase, before, reserved: [0; 2], act });
        before
    }

    /// Moves the orders for the closing auction into the book, in the order of their queue.
    fn join_closing_auction(&mut self, id: InstrumentId) {
        let market = self.instruments.existing(id).market;
        while let Some(level) = self.orders.level_at(market.at_close(), 0) {
            self.move_order(level.first(), LadderKind::Book, &market);
        }
    }

    /// Moves at-the-close orders from the book back to their waiting queue, by ascending order id.
    fn leave_closing_auction(&mut self, id: InstrumentId) {
        let market = self.instruments.existing(id).market;
        let levels = market.ladders().flat_map(|ladder| self.orders.levels(ladder));
        let slots = levels.flat_map(|level| self.orders.queue(level));
        let mut leaving: Vec<_> = slots
            .filter(|slot: &Slot| {
                let order = self.orders.order(*slot);
                order.ladder == LadderKind::Book && order.terms().time_in_force == TimeInForce::AtTheClose
            })
            .map(|slot| (self.orders.record(slot).id(), slot))
            .collect();
        leaving.sort_unstable();
        for (_, slot) in leaving {
            self.move_order(slot, LadderKind::AtClose, &market);
        }
    }
}

/// Emits the rejection of an administrative command.
pub(crate) fn reject_command(kind: CommandKind, reason: RejectReason, context: &mut CommandContext<'_>) {
    let body = exchange_messages::event::AdministrationRefused { kind: kind as u8, reason, reserved: [0; 6] };
    context.events.announce(&body);
}
