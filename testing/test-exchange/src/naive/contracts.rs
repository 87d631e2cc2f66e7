//! §17: the life of a contract, from its listing to its removal.

use super::prices::by_the_exchange;
use super::{Fault, Instrument, Model};
use crate::support::OwnedExtension;
use exchange_messages::command::{EndContract, ListContract, SetCustomerLimits};
use exchange_messages::contracts::{Announcement, Contract, ContractState, QuestionTerms};
use exchange_messages::event::{CancelReason, ContractChanged, InstrumentDefined, RejectReason};
use exchange_messages::terms::{Checks, InstrumentTerms, Phase, RiskLimits};
use exchange_messages::{AttachmentKind, InstrumentId, Money, Price, Qty, Symbol};
use std::collections::{BTreeMap, BTreeSet};
use wire::operators::OperatorAction;
use wire::{Nanos, Seq, SessionId};

/// The highest price, and the largest quantity.
const MOST: i64 = 1 << 40;
const DAY: u64 = 86_400_000_000_000;

#[derive(Clone, Debug, Default)]
pub(super) struct Contracts {
    listed: BTreeMap<InstrumentId, Listed>,
    /// By contract and account. None is empty.
    pub(super) positions: BTreeMap<(InstrumentId, u32), super::positions::Held>,
    /// How many contracts each slot has had.
    uses: BTreeMap<u32, u32>,
    /// When each symbol's last contract was removed.
    removed: BTreeMap<Symbol, u64>,
    /// Accounts that had limits or a permission in a removed contract. That has unblocked them for good (§7).
    pub(super) unblocked: BTreeSet<u32>,
    /// The command that produced the last slice of a settlement, and its time.
    last_slice: (u64, u64),
}

#[derive(Clone, Debug)]
pub(super) struct Listed {
    pub(super) contract: Contract,
    pub(super) question: QuestionTerms,
    /// Whether it waits for its start.
    pub(super) is_pending: bool,
    pub(super) result: Option<Announcement>,
    description: String,
    pool: i128,
}

fn slot_of(id: u32) -> u32 {
    id % 65_536
}

impl Model {
    /// A contract's terms and state, its pool and its description.
    pub fn contract(&self, id: InstrumentId) -> Option<(Contract, Money, &str)> {
        let listed = self.contracts.listed.get(&id)?;
        Some((listed.contract, Money(listed.pool), &listed.description))
    }

    /// All contracts that exist, by id.
    pub fn contracts(&self) -> impl Iterator<Item = (InstrumentId, Contract)> {
        self.contracts.listed.iter().map(|(id, listed)| (*id, listed.contract))
    }

    /// The cap, if the instrument is a contract.
    pub(super) fn cap(&self, id: InstrumentId) -> Option<i64> {
        self.contracts.listed.get(&id).map(|listed| { listed.contract.cap }.0)
    }

    pub(super) fn is_contract(&self, id: InstrumentId) -> bool {
        self.contracts.listed.contains_key(&id)
    }

    pub(super) fn listed(&self, id: InstrumentId) -> &Listed {
        &self.contracts.listed[&id]
    }

    pub(super) fn listed_mut(&mut self, id: InstrumentId) -> &mut Listed {
        self.contracts.listed.get_mut(&id).expect("a contract")
    }

    /// Pays an account from the pool, and returns what the pool has left. A negative amount is paid in.
    pub(super) fn pay_from_pool(&mut self, id: InstrumentId, account: u32, amount: i128) -> Money {
        let currency = { self.instruments[&id.0].terms.currency }.0;
        *self.money.entry((account, currency)).or_default() += amount;
        self.listed_mut(id).pool -= amount;
        Money(self.listed_mut(id).pool)
    }

    fn contracts_in(&self, state: ContractState) -> Vec<InstrumentId> {
        self.contracts().filter(|(_, contract)| contract.state == state).map(|(id, _)| id).collect()
    }

    pub(super) fn is_slot_taken(&self, slot: u32) -> bool {
        self.instruments.keys().any(|id| slot_of(*id) == slot)
    }

    pub(super) fn is_symbol_taken(&self, symbol: Symbol) -> bool {
        let is_reserved = self.contracts.removed.get(&symbol).is_some_and(|at| self.now < at + 30 * DAY);
        self.instruments.values().any(|known| known.terms.symbol == symbol)
            || is_reserved && self.fault != Some(Fault::SymbolFreeAtOnce)
    }

    pub(super) fn announce_contract(
        &mut self,
        id: InstrumentId,
        act: OperatorAction,
        more: Option<OwnedExtension>,
    ) {
        let Listed { contract, pool, result, .. } = self.contracts.listed[&id];
        let more = more.or(result.map(OwnedExtension::Announced));
        let body = ContractChanged { instrument: id, contract, pool: Money(pool), act };
        self.report_extended(SessionId(0), body, more);
    }

    pub(super) fn enter_state(&mut self, id: InstrumentId, state: ContractState, act: OperatorAction) {
        self.listed_mut(id).contract.state = state;
        self.announce_contract(id, act, None);
    }

    pub(super) fn list_contract(&mut self, c: &ListContract) -> Result<(), RejectReason> {
        let ListContract { symbol, tick, lot, cap, expiry, currency, .. } = *c;
        let text = self.attached.get().get(AttachmentKind::Description).unwrap_or_default();
        let description = String::from_utf8(text.to_vec()).unwrap_or_default();
        let is_valid = Symbol::new(symbol.as_bytes()) == Ok(symbol)
            && tick.0 > 0
            && cap.0 % tick.0 == 0
            && cap.0 / tick.0 >= 2
            && cap.0 <= MOST
            && (1..=MOST as u64).contains(&lot.0)
            && expiry.0 > self.now
            && description.len() <= 500
            && !description.chars().all(char::is_whitespace)
            && !description.chars().any(char::is_control);
        let question: QuestionTerms =
            self.attached.get().value().filter(|_| self.rules >= 11).unwrap_or_default();
        let QuestionTerms { event, start, wait, position_limit } = question;
        let has_title = self.rules >= 11 && self.attached.get().get(AttachmentKind::EventTitle).is_some();
        let is_question = self.is_valid_text(AttachmentKind::EventTitle, 500, false)
            && self.is_valid_text(AttachmentKind::QuestionRules, 7_000, true)
            && self.is_valid_text(AttachmentKind::Source, 500, false)
            && self.is_valid_text(AttachmentKind::Category, 100, false)
            && (!has_title || !event.is_empty())
            && start < expiry
            && wait.0 <= 30 * DAY;
        if !is_valid || self.rules >= 11 && !is_question {
            return Err(RejectReason::OutOfRange);
        }
        let (decimals, _) = *self.currencies.get(&currency.0).ok_or(RejectReason::UnknownCurrency)?;
        if self.is_symbol_taken(symbol) {
            return Err(RejectReason::AlreadyDefined);
        }
        let uses = |slot: u32| self.contracts.uses.get(&slot).copied().unwrap_or(0);
        let is_free = |slot: &u32| !self.is_slot_taken(*slot) && uses(*slot) < 65_534;
        let has_room = self.instruments.len() < self.limits.instruments as usize;
        let slot = (1..65_536).rfind(is_free).filter(|_| has_room).ok_or(RejectReason::BookFull)?;
        let generation = uses(slot) + 1;
        let id = InstrumentId(generation * 65_536 + slot);
        let plain = InstrumentTerms::plain(id, symbol, c.price_decimals, tick, lot);
        let terms = InstrumentTerms { currency, checks: Checks::Risk, ..plain }
            .with_quantity_decimals(c.quantity_decimals);
        let finer = i32::from(decimals) - i32::from(c.price_decimals) - i32::from(c.quantity_decimals);
        let fits = c.price_decimals <= 12 && c.quantity_decimals <= 12 && (0..=12).contains(&finer);
        let (terms, market) =
            self.new_market(terms).filter(|_| fits).ok_or(RejectReason::InstrumentRefused)?;
        if self.rules >= 11 && !market.fits(cap.0) {
            return Err(RejectReason::InstrumentRefused);
        }
        let outcomes = self.outcomes(event);
        let trading: Vec<_> =
            outcomes.iter().copied().filter(|id| self.state(*id) == ContractState::Trading).collect();
        let differs = |id: &InstrumentId| {
            let (theirs, listed) = (self.instruments[&id.0].terms, self.listed(*id));
            (theirs.currency, theirs.price_decimals, listed.contract.cap, listed.question.wait)
                != (currency, c.price_decimals, cap, wait)
        };
        match (outcomes.is_empty(), has_title) {
            _ if event.is_empty() => {}
            (true, true) => {}
            (true, false) => return Err(RejectReason::UnknownInstrument),
            (false, true) => return Err(RejectReason::DuplicateClOrdId),
            (false, false) if trading.is_empty() => return Err(RejectReason::TooLate),
            (false, false) if trading.iter().any(differs) => return Err(RejectReason::OrderMismatch),
            (false, false) => {}
        }
        let (is_pending, has_own_halt) = (start.0 > self.now, |id: &InstrumentId| {
            self.phase(*id) == Phase::Halted && !self.halted_with_all.contains(id)
        });
        let phase = match is_pending {
            _ if !trading.is_empty() && trading.iter().all(has_own_halt) => Phase::Halted,
            true => Phase::Closed,
            false => Phase::Continuous,
        };
        let contract = Contract { cap, expiry, final_price: Price(0), state: ContractState::Trading };
        let terms = self.halt_with_all(InstrumentTerms { phase, ..terms });
        self.contracts.uses.insert(slot, generation);
        self.contracts
            .listed
            .insert(id, Listed { contract, question, is_pending, result: None, description, pool: 0 });
        self.markets.insert(id.0, market);
        self.instruments
            .insert(id.0, Instrument { terms, last: 0, reference: 0, prices: Default::default() });
        self.report_extended(
            SessionId(0),
            InstrumentDefined { terms },
            Some(OwnedExtension::Contract(contract)),
        );
        self.announce_contract(id, c.act, None);
        if position_limit != Qty(0) {
            let general = self.general_customer_limits();
            let position = [general.position, position_limit]
                .into_iter()
                .filter(|limit| limit.0 != 0)
                .min()
                .expect("one is given");
            let limits =
                SetCustomerLimits { instrument: id, limits: RiskLimits { position, ..general }, act: c.act };
            self.execute_rules_7(exchange_messages::Command::SetCustomerLimits(&limits))?;
        }
        Ok(())
    }

    pub(super) fn end_contract(&mut self, c: &EndContract) -> Result<(), RejectReason> {
        self.cap(c.instrument).ok_or(RejectReason::UnknownInstrument)?;
        let (mut named, is_later) = (self.named_instruments(c.instrument)?, { c.at }.0 > self.now);
        named.retain(|id| self.state(*id) == ContractState::Trading);
        if named.is_empty() && is_later {
            return Err(RejectReason::TooLate);
        }
        for id in named {
            self.listed_mut(id).contract.expiry = c.at.max(Nanos(self.now));
            if is_later {
                self.announce_contract(id, c.act, None);
            } else {
                self.stop_trading(id, c.act);
            }
        }
        Ok(())
    }

    pub(super) fn expire_contracts(&mut self) {
        let trading = self.contracts().filter(|(_, contract)| contract.state == ContractState::Trading);
        let mut due: Vec<_> = trading.map(|(id, contract)| ({ contract.expiry }.0, id)).collect();
        due.retain(|(expiry, _)| *expiry <= self.now);
        due.sort_unstable();
        for (_, id) in due {
            self.stop_trading(id, by_the_exchange("expiry of the contract"));
        }
    }

    fn stop_trading(&mut self, id: InstrumentId, act: OperatorAction) {
        self.listed_mut(id).is_pending = false;
        self.announce_phase(id, Phase::Closed, act);
        self.enter_state(id, ContractState::Ended, act);
        self.cancel_without_result(&self.open_where(|o| o.ask.instrument == id), CancelReason::Expired);
    }

    /// The command that produced the last slice of a settlement, while more follow.
    pub fn last_settlement_slice(&self) -> Option<Seq> {
        (!self.contracts_in(ContractState::Settling).is_empty()).then_some(Seq(self.contracts.last_slice.0))
    }

    /// Runs a slice of the settlements if a gateway asks for it, or if none has for 100 ms.
    pub(super) fn settle_due_slice(&mut self, asked: Option<Seq>) {
        let (seq, at) = self.contracts.last_slice;
        if asked.map_or(self.now >= at + 100_000_000, |after| after.0 == seq) {
            self.settle_slice();
        }
    }

    pub(super) fn settle_slice(&mut self) {
        let (mut left, act) = (self.slice_len(), by_the_exchange("settlement"));
        for id in self.contracts_in(ContractState::Settling) {
            self.contracts.last_slice = (self.seq, self.now);
            let price = { self.contracts.listed[&id].contract.final_price }.0;
            for (account, _) in self.positions_in(id) {
                if left == 0 {
                    return self.announce_contract(id, act, Some(OwnedExtension::EndOfSlice));
                }
                left -= 1;
                self.settle_position(id, account.0, price);
            }
            self.enter_state(id, ContractState::Settled, act);
        }
    }

    /// The time has gone back.
    pub(super) fn reset_contract_times(&mut self) {
        self.forget_running_log();
        let Contracts { removed, last_slice: (_, sliced), .. } = &mut self.contracts;
        removed.values_mut().chain([sliced]).for_each(|at| *at = self.now.min(*at));
    }

    pub(super) fn remove_settled(&mut self) {
        for id in self.contracts_in(ContractState::Settled) {
            self.enter_state(id, ContractState::Removed, by_the_exchange("end of the day"));
            let known = self.instruments.remove(&id.0).expect("a contract is an instrument");
            self.contracts.removed.insert(known.terms.symbol, self.now);
            self.contracts.listed.remove(&id);
            self.markets.remove(&id.0);
            self.forget_protection_in(id);
            self.holdings.retain(|(_, of)| *of != id.0);
            let with_rights = self.risk.keys().chain(self.permissions.keys()).filter(|(_, of)| *of == id.0);
            self.contracts.unblocked.extend(with_rights.map(|(account, _)| *account));
            self.risk.retain(|(_, of), _| *of != id.0);
            self.permissions.retain(|(_, of), _| *of != id.0);
        }
    }
}
