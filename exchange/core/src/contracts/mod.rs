//! The life of a bounded contract: its start, its end, and its removal (docs/reference/matching.md, section 17). Since
//! rules version 10.
//!
//! To the matcher, a contract is an instrument with risk checks only, so it never takes the fast path. [`orders`] adds its
//! checks and the ledger its money. [`results`] announces the final price, and [`settlement`] pays the positions.

pub(crate) mod audit;
mod drafts;
mod listing;
pub(crate) mod orders;
pub(crate) mod questions;
mod results;
pub(crate) mod settlement;

use crate::auctions::calls::own_action;
use crate::exchange::{CommandContext, Exchange};
use crate::orders::mass_cancel::OrderScope;
use crate::orders::pending_cancels::SLICE_TIMEOUT;
use exchange_messages::command::{Clarify, EndContract};
use exchange_messages::contracts::{Contract, ContractState, Text, WholeEvent};
use exchange_messages::event::{CancelReason, ContractChanged, RejectReason};
use exchange_messages::terms::Phase;
use exchange_messages::{AttachmentKind, ExchangeRules, InstrumentId, Symbol};
use questions::{Questions, Watch};
use std::collections::BTreeSet;
use wire::operators::OperatorAction;
use wire::{AttachmentBuffer, Attachments, Nanos, Seq};

/// Why a list of commands was rejected, and the contract of the first command at fault.
pub(crate) struct Refusal {
    pub(crate) reason: RejectReason,
    symbol: Symbol,
}

/// The timers of contracts: their expiries, and the timeout of the next slice of a settlement. Snapshots store only
/// `last_slice`, because the other fields are rebuilt from the contracts.
#[derive(Clone, Debug)]
pub(crate) struct ContractTimers {
    /// The contracts that still trade, by expiry.
    expiries: BTreeSet<(Nanos, InstrumentId)>,
    settling: BTreeSet<InstrumentId>,
    /// The command that produced the last slice of a running settlement, and its timestamp.
    pub(crate) last_slice: (Seq, Nanos),
    /// The earliest of these timers and those of the [`Questions`], so that each command needs only one comparison.
    pub(crate) next: Nanos,
}

impl ContractTimers {
    pub(crate) fn new() -> Self {
        Self {
            expiries: BTreeSet::new(),
            settling: BTreeSet::new(),
            last_slice: Default::default(),
            next: Nanos(u64::MAX),
        }
    }

    /// Starts the timer that a contract in this state needs.
    pub(crate) fn add(&mut self, id: InstrumentId, contract: Contract) {
        match contract.state {
            ContractState::Trading => _ = self.expiries.insert((contract.expiry, id)),
            ContractState::Settling => _ = self.settling.insert(id),
            _ => {}
        }
    }

    fn remove(&mut self, id: InstrumentId, contract: Contract) {
        self.expiries.remove(&(contract.expiry, id));
        self.settling.remove(&id);
    }

    fn slice_due(&self) -> Option<Nanos> {
        self.settling.first().map(|_| self.last_slice.1.saturating_add(SLICE_TIMEOUT))
    }

    /// Must follow every change of a timer, or of `questions`.
    pub(crate) fn update(&mut self, questions: &Questions) {
        let expiry = self.expiries.first().map(|(at, _)| *at);
        self.next = [expiry, self.slice_due(), questions.next_timer()]
            .into_iter()
            .flatten()
            .min()
            .unwrap_or(Nanos(u64::MAX));
    }
}

impl Exchange {
    fn listed_contract(&self, id: InstrumentId) -> Contract {
        self.ledger.accounts.contracts().get(id).expect("a contract is removed only after it has settled")
    }

    fn contract_state(&self, id: InstrumentId) -> ContractState {
        self.listed_contract(id).state
    }

    fn is_halted(&self, id: InstrumentId) -> bool {
        self.instruments.get(id).is_some_and(|found| found.market.phase == Phase::Halted)
    }

    /// The instruments to which an operator's command applies, and whether they are a [`WholeEvent`].
    pub(crate) fn named_contracts(
        &self,
        id: InstrumentId,
        attached: Attachments<'_>,
    ) -> Result<(Vec<InstrumentId>, bool), RejectReason> {
        match attached.value().filter(|_| self.rules.has_questions()) {
            None => Ok((vec![id], false)),
            Some(WholeEvent(event)) if !event.is_empty() && self.questions.terms(id).event == event => {
                Ok((self.questions.outcomes(event).collect(), true))
            }
            Some(_) => Err(RejectReason::UnknownInstrument),
        }
    }

    /// The phase into which an operator's halt or resumption takes a contract that does not trade: one that has not
    /// started, or that waits for its payments. `None` if the command does not apply.
    pub(crate) fn idle_contract_phase(
        &self,
        id: InstrumentId,
        from: Phase,
        to: Phase,
        is_by_name: bool,
    ) -> Option<Phase> {
        let is_idle = self.questions.is_pending(id) || self.contract_state(id) == ContractState::Ended;
        match (from, to) {
            _ if !is_idle || !self.rules.has_questions() => None,
            (Phase::Closed, Phase::Halted) if is_by_name => Some(Phase::Halted),
            (Phase::Halted, Phase::Continuous) => Some(Phase::Closed),
            _ => None,
        }
    }

    fn start_trading(&mut self, id: InstrumentId, context: &mut CommandContext<'_>) {
        if !self.is_halted(id) {
            let is_held = self.general_halt.is_active;
            let phase = if is_held { Phase::Halted } else { Phase::Continuous };
            self.announce_phase(id, phase, own_action("start of the contract"), context);
            self.general_halt.instruments.extend(is_held.then_some(id));
        }
    }

    fn set_last_slice(&mut self, slice: (Seq, Nanos)) {
        self.contract_timers.last_slice = slice;
        self.contract_timers.update(&self.questions);
    }

    pub(crate) fn clarify(
        &mut self,
        &Clarify { instrument: id, act }: &Clarify,
        attached: Attachments<'_>,
        context: &mut CommandContext<'_>,
    ) -> Result<(), RejectReason> {
        let contract = self.ledger.accounts.contracts().get(id).ok_or(RejectReason::UnknownInstrument)?;
        let (_, is_whole) = self.named_contracts(id, attached)?;
        Text::Clarification.check(Text::Clarification.of(attached)).map_err(|_| RejectReason::OutOfRange)?;
        if contract.state >= ContractState::Settling {
            return Err(RejectReason::TooLate);
        }
        self.change_contract(id, contract, act, context);
        context.events.change_last(|to| Text::Clarification.copy(attached, to));
        if is_whole {
            context.events.add_to_last(&WholeEvent(self.questions.terms(id).event));
        }
        Ok(())
    }

    /// Rebuilds the table of each contract's symbol, currency and decimals, which the engine attaches to reports.
    /// Snapshots do not store the table, and it is empty before rules version 11, so call this after loading a
    /// snapshot or activating rules.
    pub(crate) fn derive_notations(&mut self) {
        let named = self
            .instruments
            .iter()
            .map(|found| &found.terms)
            .filter(|terms| self.rules.reports_name_contracts() && { terms.instrument }.is_contract());
        self.sessions.notations = named.map(|terms| (terms.instrument, terms.into())).collect();
    }

    /// Adds what the definition of a contract carries. Does nothing for other instruments.
    pub(crate) fn describe_contract(&self, id: InstrumentId, to: &mut AttachmentBuffer) {
        if let Some(listed) = self.ledger.accounts.contracts().listed(id) {
            to.add(&listed.contract);
            to.add_bytes(AttachmentKind::Description, listed.description.as_bytes());
            self.questions.terms.get(&id).into_iter().for_each(|terms| to.add(terms));
            self.questions.results.get(&id).into_iter().for_each(|result| to.add(result));
        }
    }

    /// Stores and announces the new state of an existing contract.
    fn change_contract(
        &mut self,
        id: InstrumentId,
        contract: Contract,
        act: OperatorAction,
        context: &mut CommandContext<'_>,
    ) {
        let (former, pool) = self.ledger.accounts.change_contract(id, contract);
        self.contract_timers.remove(id, former);
        self.contract_timers.add(id, contract);
        self.contract_timers.update(&self.questions);
        context.events.announce(&ContractChanged { instrument: id, contract, pool, act });
        self.questions.results.get(&id).into_iter().for_each(|result| context.events.add_to_last(result));
    }

    pub(crate) fn end_contract(
        &mut self,
        &EndContract { instrument: id, at, act }: &EndContract,
        context: &mut CommandContext<'_>,
    ) -> Result<(), RejectReason> {
        self.ledger.accounts.contracts().get(id).ok_or(RejectReason::UnknownInstrument)?;
        let ((mut trading, _), now) = (self.named_contracts(id, context.attachments)?, context.timestamp);
        trading.retain(|id| self.contract_state(*id) == ContractState::Trading);
        if trading.is_empty() && at > now {
            return Err(RejectReason::TooLate);
        }
        for id in trading {
            if at > now {
                self.change_contract(id, Contract { expiry: at, ..self.listed_contract(id) }, act, context);
            } else {
                self.stop_trading(id, now, act, context);
            }
        }
        Ok(())
    }

    fn stop_trading(
        &mut self,
        id: InstrumentId,
        expiry: Nanos,
        act: OperatorAction,
        context: &mut CommandContext<'_>,
    ) {
        self.announce_phase(id, Phase::Closed, act, context);
        self.questions.starts.remove(&(self.questions.terms(id).start, id));
        let contract = self.listed_contract(id);
        self.change_contract(id, Contract { expiry, state: ContractState::Ended, ..contract }, act, context);
        self.cancel_without_result(OrderScope::Instrument(id), CancelReason::Expired, context, |_| true);
    }

    /// Starts and ends the contracts that are due, runs a slice of settlement for which no gateway has asked in time, and
    /// begins the payments that are due.
    #[cold]
    pub(crate) fn end_due_contracts(&mut self, context: &mut CommandContext<'_>) {
        let now = context.timestamp;
        while let Some(&(start, id)) = self.questions.starts.first().filter(|(at, _)| *at <= now) {
            self.questions.starts.remove(&(start, id));
            self.start_trading(id, context);
        }
        while let Some(&(expiry, id)) = self.contract_timers.expiries.first().filter(|(at, _)| *at <= now) {
            self.stop_trading(id, expiry, own_action("expiry of the contract"), context);
        }
        if self.contract_timers.slice_due().is_some_and(|due| due <= now) {
            self.settle_slice(context);
        }
        if self.questions.next_watch().is_some_and(|due| due <= now) {
            self.pay_due_results(context);
        }
        self.contract_timers.update(&self.questions);
    }

    /// Clamps the times that would lie too far ahead after the log's clock was set back. Contracts keep their expiries.
    pub(crate) fn reset_contract_times(&mut self, now: Nanos) {
        let (seq, at) = self.contract_timers.last_slice;
        // The results then start their wait again.
        self.questions.watch = Watch::default();
        self.questions.closed_at = self.questions.closed_at.map(|at| at.min(now));
        self.set_last_slice((seq, at.min(now)));
        self.instruments.contracts.reset_time(now);
    }

    /// Evicts the settled contracts at the end of a day. The caller then frees their holdings.
    pub(crate) fn remove_settled_contracts(&mut self, context: &mut CommandContext<'_>) {
        self.instruments.contracts.release_symbols(context.timestamp);
        let listed = self.ledger.accounts.contracts().iter().map(|(id, listed)| (id, listed.contract));
        let settled: Vec<_> =
            listed.filter(|(_, contract)| contract.state == ContractState::Settled).collect();
        for &(id, contract) in &settled {
            let removed = Contract { state: ContractState::Removed, ..contract };
            self.change_contract(id, removed, own_action("end of the day"), context);
            self.instruments.remove_contract(id, context.timestamp);
            self.sessions.notations.remove(&id);
            self.questions.remove(id);
        }
        self.protections.retain(|id| self.instruments.get(id).is_some());
        self.ledger.remove_contracts(&settled.iter().map(|(id, _)| *id).collect::<Vec<_>>());
    }
}
