//! The life of a bounded contract: its listing, its end, and its removal (docs/internals/matching.md, section 17). Since
//! rules version 10.
//!
//! To the matcher, a contract is an instrument with risk checks only, so it never takes the fast path. [`orders`] adds its
//! checks and the ledger its money. [`settlement`] pays the positions at the end.

pub(crate) mod audit;
pub(crate) mod orders;
pub(crate) mod settlement;

use crate::auctions::calls::own_action;
use crate::exchange::{CommandContext, Exchange};
use crate::orders::mass_cancel::OrderScope;
use crate::orders::pending_cancels::SLICE_TIMEOUT;
use exchange_messages::ExchangeRules;
use exchange_messages::command::{EndContract, ListContract};
use exchange_messages::contracts::{Contract, ContractState};
use exchange_messages::event::{CancelReason, ContractChanged, InstrumentDefined, RejectReason};
use exchange_messages::market::MarketTerms;
use exchange_messages::terms::Phase;
use exchange_messages::{AttachmentKind, InstrumentId, Price, contracts};
use std::collections::BTreeSet;
use wire::operators::OperatorAction;
use wire::{AttachmentBuffer, Nanos, Seq};

/// The timers of contracts: their expiries, and the timeout of the next slice of a settlement. Snapshots store only
/// `last_slice`, because the other fields are rebuilt from the contracts.
#[derive(Clone, Debug)]
pub(crate) struct ContractTimers {
    /// The contracts that still trade, by expiry.
    expiries: BTreeSet<(Nanos, InstrumentId)>,
    settling: BTreeSet<InstrumentId>,
    /// The command that produced the last slice of a running settlement, and its timestamp.
    pub(crate) last_slice: (Seq, Nanos),
    /// The earliest of these timers, so that each command needs only one comparison.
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
        self.update();
    }

    fn remove(&mut self, id: InstrumentId, contract: Contract) {
        self.expiries.remove(&(contract.expiry, id));
        self.settling.remove(&id);
    }

    fn slice_due(&self) -> Option<Nanos> {
        self.settling.first().map(|_| self.last_slice.1.saturating_add(SLICE_TIMEOUT))
    }

    pub(crate) fn set_last_slice(&mut self, slice: (Seq, Nanos)) {
        self.last_slice = slice;
        self.update();
    }

    fn update(&mut self) {
        let expiry = self.expiries.first().map(|(at, _)| *at);
        self.next = expiry.into_iter().chain(self.slice_due()).min().unwrap_or(Nanos(u64::MAX));
    }
}

impl Exchange {
    pub(crate) fn list_contract(
        &mut self,
        command: &ListContract,
        context: &mut CommandContext<'_>,
    ) -> Result<(), RejectReason> {
        let description = contracts::description(context.attachments);
        command.check(description, context.timestamp).map_err(|_| RejectReason::OutOfRange)?;
        self.ledger.accounts.currency(command.currency).ok_or(RejectReason::UnknownCurrency)?;
        if self.instruments.is_symbol_taken(command.symbol, context.timestamp) {
            return Err(RejectReason::AlreadyDefined);
        }
        let id = self.instruments.next_contract_id(self.limits.instruments).ok_or(RejectReason::BookFull)?;
        let terms = command.terms(id);
        let market =
            self.changed_terms(&MarketTerms::of(&terms), context).filter(|market| !market.is_delisted);
        let market = market.ok_or(RejectReason::InstrumentRefused)?;
        self.add_instrument(&terms).ok_or(RejectReason::InstrumentRefused)?;
        self.instruments.set_market_terms(id, &market, 0);

        let state = ContractState::Trading;
        let contract = Contract { cap: command.cap, expiry: command.expiry, final_price: Price(0), state };
        self.ledger.accounts.list_contract(id, contract, description);
        if self.rules.reports_name_contracts() {
            self.sessions.notations.insert(id, (&terms).into());
        }
        let mut attached = AttachmentBuffer::default();
        self.instruments.markets.get(&id).into_iter().for_each(|market| market.write(&mut attached));
        self.describe_contract(id, &mut attached);
        context.events.announce(&InstrumentDefined { terms: self.instruments.existing(id).terms });
        context.events.attach(attached.get());
        self.change_contract(id, contract, command.act, context);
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
        context.events.announce(&ContractChanged { instrument: id, contract, pool, act });
    }

    pub(crate) fn end_contract(
        &mut self,
        &EndContract { instrument: id, at, act }: &EndContract,
        context: &mut CommandContext<'_>,
    ) -> Result<(), RejectReason> {
        let contract = self.ledger.accounts.contracts().get(id).ok_or(RejectReason::UnknownInstrument)?;
        let now = context.timestamp;
        match (contract.state == ContractState::Trading, at > now) {
            (true, true) => self.change_contract(id, Contract { expiry: at, ..contract }, act, context),
            (true, false) => self.stop_trading(id, now, act, context),
            (false, true) => return Err(RejectReason::TooLate),
            (false, false) => {}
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
        let contract = self
            .ledger
            .accounts
            .contracts()
            .get(id)
            .expect("a contract is removed only after it has settled");
        self.change_contract(id, Contract { expiry, state: ContractState::Ended, ..contract }, act, context);
        self.cancel_without_result(OrderScope::Instrument(id), CancelReason::Expired, context, |_| true);
    }

    /// Ends the contracts that have expired, and runs a slice of settlement for which no gateway has asked in time.
    #[cold]
    pub(crate) fn end_due_contracts(&mut self, context: &mut CommandContext<'_>) {
        let now = context.timestamp;
        while let Some(&(expiry, id)) = self.contract_timers.expiries.first().filter(|(at, _)| *at <= now) {
            self.stop_trading(id, expiry, own_action("expiry of the contract"), context);
        }
        if self.contract_timers.slice_due().is_some_and(|due| due <= now) {
            self.settle_slice(context);
        }
    }

    /// Clamps the times that would lie too far ahead after the log's clock was set back. Contracts keep their expiries.
    pub(crate) fn reset_contract_times(&mut self, now: Nanos) {
        let (seq, at) = self.contract_timers.last_slice;
        self.contract_timers.set_last_slice((seq, at.min(now)));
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
        }
        self.ledger.remove_contracts(&settled.iter().map(|(id, _)| *id).collect::<Vec<_>>());
    }
}
