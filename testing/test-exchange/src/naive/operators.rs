//! §10 under rules 7: proposals, what customers may use, the names that are closed to them, and debts.

use super::Model;
use super::trading::Trade;
use exchange_messages::customers::CustomerTerms;
use exchange_messages::event::{LimitRaised, RejectReason};
use exchange_messages::operators::{NamedCurrency, NamedInstrument};
use exchange_messages::terms::{Checks, EngineLimit, RiskLimits, SelfTrade};
use exchange_messages::{AccountId, AccountName, Command, CurrencyId, InstrumentId};
use std::collections::{BTreeMap, BTreeSet};
use wire::operators::{Approval, OperatorAction};

const HOUR: u64 = 3_600_000_000_000;

#[derive(Clone, Debug, Default)]
pub(super) struct Rules7 {
    /// By id: when it expires, the kind of its command, and whether it is withdrawn.
    proposals: BTreeMap<u64, (u64, u8, bool)>,
    /// The first account of each customer.
    pub(super) customers: BTreeMap<u32, AccountId>,
    terms: BTreeMap<u32, CustomerTerms>,
    limits: BTreeMap<u32, RiskLimits>,
    /// The names that operators have opened, with their owners; 0 for the first account of a customer.
    pub(super) given_names: Vec<(AccountName, u32)>,
}

impl Model {
    /// The event of a command that changes nothing that released readers know.
    pub(super) fn announce_nothing(&mut self, act: OperatorAction) {
        self.announce(LimitRaised {
            limit: EngineLimit::Accounts,
            reserved: [0; 3],
            value: self.limits.accounts,
            act,
        });
    }

    /// Whether the present command is the approval of a withdrawn proposal. Any other proposal ends with its approval.
    pub(super) fn is_withdrawn(&mut self) -> bool {
        let counts = self.rules >= 7 && self.sender.0 == wire::OPERATORS;
        let Some(Approval { id, .. }) = self.attached.get().value().filter(|_| counts) else { return false };
        self.rules_7.proposals.retain(|other, (.., is_withdrawn)| *other != id || *is_withdrawn);
        self.rules_7.proposals.contains_key(&id)
    }

    pub(super) fn misnamed_object(&self) -> Option<RejectReason> {
        let attached = (self.rules >= 11 && self.sender.0 == wire::OPERATORS).then(|| self.attached.get())?;
        let has_other_symbol = |NamedInstrument { instrument, symbol }| {
            self.instruments.iter().any(|(id, found)| *id == instrument.0 && { found.terms.symbol } != symbol)
        };
        let has_other_code = |NamedCurrency { currency, code }| {
            self.currencies.iter().any(|(id, (_, found))| *id == currency.0 && *found != code)
        };
        if attached.value().is_some_and(has_other_symbol) {
            return Some(RejectReason::UnknownInstrument);
        }
        attached.value().is_some_and(has_other_code).then_some(RejectReason::UnknownCurrency)
    }

    pub(super) fn execute_rules_7(&mut self, command: Command<'_>) -> Result<(), RejectReason> {
        let (state, now) = (&mut self.rules_7, self.now);
        let act = match command {
            _ if self.rules < 7 => return Err(RejectReason::OutOfRange),
            Command::Propose(c) => {
                state.proposals.retain(|_, (until, ..)| *until + HOUR >= now);
                if state.proposals.contains_key(&{ c.id }) {
                    return Err(RejectReason::AlreadyDefined);
                }
                state.proposals.insert(c.id, ({ c.until }.0, c.proposed, false));
                c.act
            }
            Command::WithdrawProposal(c) => match state.proposals.get_mut(&{ c.id }) {
                Some((_, kind, is_withdrawn @ false)) if *kind == c.proposed => {
                    *is_withdrawn = true;
                    c.act
                }
                _ => return Err(RejectReason::TooLate),
            },
            Command::SetCustomerTerms(c) => {
                let participant = { c.participant }.0;
                if participant != 0 && !state.customers.contains_key(&participant) {
                    return Err(RejectReason::UnknownParticipant);
                }
                state.terms.insert(participant, c.terms);
                c.act
            }
            Command::SetCustomerLimits(c) => {
                if { c.instrument } != InstrumentId::ALL
                    && !self.instruments.contains_key(&{ c.instrument }.0)
                {
                    return Err(RejectReason::UnknownInstrument);
                }
                if { c.limits.order_value }.0 < 0 {
                    return Err(RejectReason::OutOfRange);
                }
                state.limits.insert({ c.instrument }.0, c.limits);
                c.act
            }
            other => panic!("the model lacks the command {other:?}"),
        };
        self.announce_nothing(act);
        Ok(())
    }

    pub(super) fn general_customer_limits(&self) -> RiskLimits {
        self.rules_7.limits.get(&InstrumentId::ALL.0).copied().unwrap_or_default()
    }

    /// Rules 7 begin. No generated customer has half of a default share.
    pub(super) fn find_customers(&mut self) {
        let configured: BTreeSet<u32> = self.accounts.values().copied().collect();
        for (account, name, owner) in self.opened_accounts() {
            if owner.0 >= 100_000
                && !configured.contains(&owner.0)
                && !self.rules_7.customers.contains_key(&owner.0)
            {
                self.rules_7.customers.insert(owner.0, account);
                self.rules_7.given_names.push((name, 0));
            }
        }
    }

    /// Whether a participant that has so many rows of a table may have another one. `of` selects the share from the terms.
    pub(super) fn is_within_share(
        &self,
        participant: u32,
        taken: usize,
        of: fn(&CustomerTerms) -> u32,
    ) -> bool {
        let set = [participant, 0].into_iter().filter_map(|whose| self.rules_7.terms.get(&whose));
        let share = set.chain([&CustomerTerms::INITIAL]).map(of).find(|share| *share != 0);
        !self.rules_7.customers.contains_key(&participant) || Some(taken) < share.map(|share| share as usize)
    }

    pub(super) fn check_new_holding(&self, participant: u32) -> Result<(), RejectReason> {
        let own =
            self.holdings.iter().filter(|(account, _)| self.account_owner(*account) == Some(participant));
        let taken = if self.rules_7.customers.contains_key(&participant) { own.count() } else { 0 };
        if !self.is_within_share(participant, taken, |terms| terms.holdings) {
            return Err(if self.rules >= 9 { RejectReason::PositionLimit } else { RejectReason::BookFull });
        }
        if taken + self.holdings.len() < self.limits.holdings as usize {
            Ok(())
        } else {
            Err(RejectReason::BookFull)
        }
    }

    pub(super) fn self_trade_of(&self, order: &super::Order) -> SelfTrade {
        let is_customer = self.rules_7.customers.contains_key(&order.participant);
        let set = [order.participant, 0]
            .into_iter()
            .filter_map(|whose| self.rules_7.terms.get(&whose))
            .filter(|_| is_customer);
        let mut modes = [order.ask.self_trade].into_iter().chain(set.map(|terms| terms.self_trade));
        modes.find(|mode| *mode != SelfTrade::Allow).unwrap_or(SelfTrade::Allow)
    }

    /// The limits that an opened account of a customer has by default.
    pub(super) fn default_limits(&self, account: u32, instrument: InstrumentId) -> Option<RiskLimits> {
        self.rules_7
            .customers
            .get(&self.account_owner(account).filter(|_| account >= super::ledger::FIRST)?)?;
        [instrument.0, InstrumentId::ALL.0].into_iter().find_map(|id| self.rules_7.limits.get(&id).copied())
    }

    /// Generated names have at most 20 characters.
    pub(super) fn is_closed_name(&self, name: &AccountName, participant: u32) -> bool {
        let text = name.to_string();
        let Some((prefix, _)) =
            text.split_once(':').filter(|_| self.rules_7.customers.contains_key(&participant))
        else {
            return false;
        };
        let is_reserved = self.rules_7.given_names.iter().any(|(given, owner)| {
            *owner != participant && given.to_string().starts_with(&format!("{prefix}:"))
        });
        let above =
            self.opened_accounts().into_iter().filter(|(_, other, _)| text.starts_with(&format!("{other}:")));
        match above.max_by_key(|(_, other, _)| other.as_bytes().len()) {
            Some((_, other, owner)) => owner.0 != participant || is_reserved && other.to_string() == prefix,
            None => is_reserved,
        }
    }

    /// What both accounts of a trade have available of all that it moves.
    pub(super) fn available_around(&self, trade: &Trade) -> Vec<i128> {
        let mut all = Vec::new();
        for account in [trade.buyer.account, trade.seller.account] {
            if self.rules >= 7 && self.checks(trade.instrument) == Checks::Funds {
                let held = self.holding(account, trade.instrument);
                all.extend(
                    self.currencies_of(trade.instrument)
                        .into_iter()
                        .map(|currency| self.cash(account, CurrencyId(currency)).0.0),
                );
                all.extend(
                    self.base_of(trade.instrument)
                        .is_none()
                        .then_some(held.position - i128::from(held.open_sells)),
                );
            }
        }
        all
    }

    pub(super) fn leaves_debt(&self, trade: &Trade, before: &[i128]) -> bool {
        self.available_around(trade).iter().zip(before).any(|(after, before)| *after < 0 && after < before)
    }
}
