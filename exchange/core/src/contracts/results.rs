//! Announces final prices, and lets them wait, so that an operator can stop a wrong one before it pays.
//!
//! The wait is worth something only while operators can act. It therefore starts again after a halt, a change of leader
//! or a gap in the log. A restore is a change of leader too, and may have lost the command that stopped a result.

use super::Refusal;
use super::questions::Watch;
use crate::auctions::calls::own_action;
use crate::exchange::{CommandContext, Exchange};
use crate::orders::mass_cancel::OrderScope;
use exchange_messages::command::{SettleContract, StopResult};
use exchange_messages::contracts::{
    Announcement, Contract, ContractState, FinalPrice, NoneOfThese, ResultStopped, Void,
};
use exchange_messages::event::RejectReason;
use exchange_messages::{AttachmentKind, ExchangeRules, InstrumentId, Price, Symbol};
use std::collections::{BTreeMap, BTreeSet};
use wire::operators::OperatorAction;
use wire::{Attachments, Epoch, Nanos};

/// A longer gap in the log is an outage. An idle sequencer logs a tick at least twice as often.
const MAX_GAP: Nanos = Nanos(60 * Nanos::SECOND.0);

/// The final prices that a checked `SettleContract` announces. A repetition has none.
struct Verdict {
    prices: BTreeMap<InstrumentId, Price>,
    is_void: bool,
    act: OperatorAction,
}

impl Exchange {
    /// Announces the results of all of these commands, or of none.
    pub(crate) fn settle_contracts(
        &mut self,
        commands: &[(&SettleContract, Attachments<'_>)],
        context: &mut CommandContext<'_>,
    ) -> Result<(), Refusal> {
        let (mut verdicts, mut named) = (Vec::new(), BTreeSet::new());
        for &(command, attached) in commands {
            let attached = if self.rules.has_questions() { attached } else { Attachments::NONE };
            let symbol = self.symbol_of(command.instrument);
            let verdict =
                self.check_verdict(command, attached).map_err(|reason| Refusal { reason, symbol })?;
            // Each was checked against the present state, so two about one event could together break its sum.
            if !named.insert(self.questions.with_siblings(command.instrument)[0]) {
                return Err(Refusal { reason: RejectReason::DuplicateClOrdId, symbol });
            }
            verdicts.push(verdict);
        }
        let was_idle = self.contract_timers.settling.is_empty();
        for Verdict { prices, is_void, act } in verdicts {
            for (id, price) in prices {
                let result =
                    Announcement { price, pays_at: self.payment_time(id, context), is_void: is_void.into() };
                if { result.pays_at } <= context.timestamp {
                    self.begin_payments(id, result, act, context);
                } else {
                    self.announce_result(id, Some(result), act, context);
                }
            }
        }
        self.settle_first_slice(was_idle, context);
        Ok(())
    }

    fn check_verdict(
        &self,
        command: &SettleContract,
        attached: Attachments<'_>,
    ) -> Result<Verdict, RejectReason> {
        let (id, contracts) = (command.instrument, self.ledger.accounts.contracts());
        let cap = contracts.get(id).ok_or(RejectReason::UnknownInstrument)?.cap;
        let (outcomes, is_whole) = self.named_contracts(id, attached)?;
        if outcomes.iter().any(|id| self.contract_state(*id) == ContractState::Trading) {
            return Err(RejectReason::MarketNotClosed);
        }
        let mut prices = BTreeMap::from([(id, command.price)]);
        let further = if is_whole { attached.list(AttachmentKind::FinalPrices) } else { &[] };
        for &FinalPrice { symbol, price } in further {
            let found = outcomes.iter().find(|id| self.symbol_of(**id) == symbol);
            if prices.insert(*found.ok_or(RejectReason::UnknownInstrument)?, price).is_some() {
                return Err(RejectReason::OutOfRange);
            }
        }
        if prices.values().any(|price| !(Price(0)..=cap).contains(price)) {
            return Err(RejectReason::OutOfRange);
        }
        let sum: i128 = prices.values().map(|price| i128::from(price.0)).sum();
        let mut prices: BTreeMap<_, _> =
            outcomes.iter().map(|id| (*id, prices.get(id).copied().unwrap_or(Price(0)))).collect();

        let paid =
            |id| contracts.get(id).filter(|it| it.state >= ContractState::Settling).map(|it| it.final_price);
        if prices.iter().any(|(id, price)| paid(*id).is_some_and(|paid| paid != *price)) {
            return Err(RejectReason::AlreadyDefined);
        }
        prices.retain(|id, _| paid(*id).is_none());
        let is_void = attached.value::<Void>().is_some();
        let announced =
            |id: &InstrumentId| self.questions.results.get(id).map(|it| (it.price, it.is_void != 0));
        if prices.iter().all(|(id, price)| announced(id) == Some((*price, is_void))) {
            return Ok(Verdict { prices: BTreeMap::new(), is_void, act: command.act });
        }
        let is_balanced = if is_whole {
            sum == cap.0.into() || sum < cap.0.into() && attached.value::<NoneOfThese>().is_some()
        } else {
            // An outcome alone can only lose, and only while another can still win. The other's result comes with its own.
            let can_win =
                |other: &InstrumentId| *other != id && paid(*other).is_none() && announced(other).is_none();
            self.questions.terms(id).event.is_empty()
                || sum == 0 && self.questions.with_siblings(id).iter().any(can_win)
        };
        is_balanced.then_some(Verdict { prices, is_void, act: command.act }).ok_or(RejectReason::Unbalanced)
    }

    /// Withdraws the announced results of a contract and of the other outcomes of its event.
    pub(crate) fn stop_result(
        &mut self,
        &StopResult { instrument, act }: &StopResult,
        context: &mut CommandContext<'_>,
    ) -> Result<(), RejectReason> {
        let contract =
            self.ledger.accounts.contracts().get(instrument).ok_or(RejectReason::UnknownInstrument)?;
        let mut waiting = self.questions.with_siblings(instrument);
        waiting.retain(|id| {
            self.contract_state(*id) == ContractState::Ended && self.questions.results.contains_key(id)
        });
        if waiting.is_empty() && contract.state >= ContractState::Settling {
            return Err(RejectReason::TooLate);
        }
        for id in waiting {
            self.announce_result(id, None, act, context);
            context.events.add_to_last(&ResultStopped(1));
        }
        Ok(())
    }

    /// When a result pays whose wait starts now.
    fn payment_time(&self, id: InstrumentId, context: &CommandContext<'_>) -> Nanos {
        let is_closed = self.questions.closed_at == Some(context.timestamp);
        let wait = self.questions.terms(id).wait.max(Nanos(is_closed.into()));
        if self.is_held(id) { Announcement::HELD } else { context.timestamp.saturating_add(wait) }
    }

    /// Whether a halt holds the payments of a contract. The ended outcomes of an event are held together.
    fn is_held(&self, id: InstrumentId) -> bool {
        let holds =
            |id: &InstrumentId| self.is_halted(*id) && self.contract_state(*id) == ContractState::Ended;
        self.general_halt.is_active || self.questions.with_siblings(id).iter().any(holds)
    }

    fn watch_now(&mut self, context: &CommandContext<'_>) {
        let is_closed = self.questions.closed_at == Some(context.timestamp);
        let epoch = if is_closed { Epoch(0) } else { context.events.cause().epoch };
        self.questions.watch = Watch { epoch, at: context.timestamp };
    }

    fn announce_result(
        &mut self,
        id: InstrumentId,
        result: Option<Announcement>,
        act: OperatorAction,
        context: &mut CommandContext<'_>,
    ) {
        if self.questions.next_payment().is_none() {
            self.watch_now(context);
        }
        self.questions.set_result(id, result, true);
        self.change_contract(id, self.listed_contract(id), act, context);
    }

    fn begin_payments(
        &mut self,
        id: InstrumentId,
        result: Announcement,
        act: OperatorAction,
        context: &mut CommandContext<'_>,
    ) {
        self.report_pending_in(OrderScope::Instrument(id), context);
        self.questions.set_result(id, Some(result), false);
        let contract = Contract {
            final_price: result.price,
            state: ContractState::Settling,
            ..self.listed_contract(id)
        };
        self.change_contract(id, contract, act, context);
    }

    fn settle_first_slice(&mut self, was_idle: bool, context: &mut CommandContext<'_>) {
        if was_idle && !self.contract_timers.settling.is_empty() {
            self.settle_slice(context);
        }
    }

    /// Starts the wait of each result again for which `restarts` holds, given whether it was held so far and is now.
    fn restart_waits(
        &mut self,
        restarts: fn(bool, bool) -> bool,
        act: OperatorAction,
        context: &mut CommandContext<'_>,
    ) {
        let waiting: BTreeSet<_> = self.questions.waiting.iter().map(|(_, id)| *id).collect();
        for id in waiting {
            let (result, pays_at) = (self.questions.results[&id], self.payment_time(id, context));
            if restarts({ result.pays_at } == Announcement::HELD, pays_at == Announcement::HELD) {
                self.announce_result(id, Some(Announcement { pays_at, ..result }), act, context);
            }
        }
    }

    /// Must follow an operator's change of phases.
    pub(crate) fn hold_or_release_results(&mut self, act: OperatorAction, context: &mut CommandContext<'_>) {
        self.restart_waits(|was_held, is_held| was_held != is_held, act, context);
    }

    /// Begins the payments that are due, unless the log was interrupted since the last look.
    pub(super) fn pay_due_results(&mut self, context: &mut CommandContext<'_>) {
        let (now, Watch { epoch, at }) = (context.timestamp, self.questions.watch);
        self.watch_now(context);
        if epoch != context.events.cause().epoch || now.since(at) > MAX_GAP {
            self.restart_waits(|was_held, _| !was_held, own_action("the log was interrupted"), context);
        }
        let was_idle = self.contract_timers.settling.is_empty();
        while let Some(&(_, id)) = self.questions.waiting.first().filter(|(at, _)| *at <= now) {
            self.begin_payments(id, self.questions.results[&id], own_action("settlement"), context);
        }
        self.settle_first_slice(was_idle, context);
    }

    /// The symbol of an instrument; empty if there is none.
    pub(super) fn symbol_of(&self, id: InstrumentId) -> Symbol {
        self.instruments.get(id).map_or_else(Symbol::default, |found| found.terms.symbol)
    }
}
