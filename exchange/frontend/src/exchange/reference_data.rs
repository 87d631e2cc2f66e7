//! Reference data that the gateway has learned from events: instruments and currencies, and the accounts that
//! sessions trade for.

use super::contracts::{ListedContract, RemovedContracts};
use exchange_messages::auction::PriceControls;
use exchange_messages::contracts::ContractNotation;
use exchange_messages::contracts::ContractState;
use exchange_messages::customers::SessionLogin;
use exchange_messages::event::{
    AccountDefined, ContractChanged, CurrencyDefined, InstrumentDefined, PhaseChanged, SessionAssigned,
};
use exchange_messages::keys::TokenHash;
use exchange_messages::market::MarketTerms;
use exchange_messages::terms::{Bands, Phase, Purpose};
use exchange_messages::{
    AccountId, CompId, CurrencyCode, CurrencyId, InstrumentId, ParticipantId, Price, Symbol,
};
use hashbrown::HashMap;
use rustc_hash::FxBuildHasher;
use std::collections::BTreeMap;
use wire::{Attachments, Nanos, Rules, SessionId};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Currency {
    pub(crate) code: CurrencyCode,
    /// Decimals of an amount.
    pub(crate) decimals: u8,
}

/// The number of decimal places in an instrument's prices and quantities.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Decimals {
    pub(crate) price: u8,
    pub(crate) qty: u8,
}

/// What a FIX report needs to name an instrument and to write its figures.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Notation {
    pub(crate) symbol: Symbol,
    pub(crate) decimals: Decimals,
    pub(crate) currency: Option<Currency>,
}

/// The instrument data needed to encode and decode messages. Validating orders against the terms is left to
/// the engine.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Instrument {
    pub(crate) id: InstrumentId,
    pub(crate) symbol: Symbol,
    pub(crate) decimals: Decimals,
    /// The settlement currency; `None` where trades are not settled here.
    pub(crate) currency: Option<Currency>,
    pub(crate) currency_id: CurrencyId,
    pub(crate) market: MarketTerms,
    /// The price bands, with the reference price zeroed because it changes with every trade.
    pub(crate) bands: Bands,
    pub(crate) controls: PriceControls,
    pub(crate) phase: Phase,
    pub(crate) purpose: Purpose,
}

impl Instrument {
    fn notation(&self) -> Notation {
        Notation { symbol: self.symbol, decimals: self.decimals, currency: self.currency }
    }

    /// Returns the instrument's settlement currency if it differs from `named`, the currency given in an
    /// order or quote.
    pub(crate) fn other_settlement_currency(&self, named: &[u8]) -> Option<CurrencyCode> {
        self.currency.map(|currency| currency.code).filter(|code| code.as_bytes() != named)
    }

    /// The decimal places of an order's cash amount: those of the settlement currency or, without one, those
    /// of price times quantity.
    pub(crate) fn amount_decimals(&self) -> u8 {
        self.currency.map_or(self.decimals.price + self.decimals.qty, |currency| currency.decimals)
    }
}

/// All instruments, by symbol and by number.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Instruments {
    by_symbol: HashMap<Symbol, InstrumentId, FxBuildHasher>,
    by_id: BTreeMap<InstrumentId, Instrument>,
    /// The instruments in `by_id` that are contracts.
    contracts: BTreeMap<InstrumentId, ListedContract>,
    removed: RemovedContracts,
    /// All currencies. The log defines a currency before any instrument that uses it, so `define` finds it
    /// here.
    currencies: BTreeMap<CurrencyId, Currency>,
    /// The version of the rules that engines follow.
    pub(crate) rules: Rules,
    /// The start of the current trading day, or 0 if it is not known.
    pub(crate) day_began: Nanos,
}

impl Instruments {
    pub(crate) fn define(&mut self, defined: &InstrumentDefined, attached: Attachments<'_>) {
        let terms = defined.terms;
        let instrument = Instrument {
            id: terms.instrument,
            symbol: terms.symbol,
            decimals: Decimals { price: terms.price_decimals, qty: terms.quantity_decimals() },
            currency: self.currencies.get(&{ terms.currency }).copied(),
            currency_id: terms.currency,
            market: MarketTerms::of(&terms),
            bands: Bands { reference: Price(0), ..terms.bands },
            controls: PriceControls::default(),
            phase: terms.phase,
            purpose: terms.purpose,
        };
        self.by_symbol.insert(instrument.symbol, instrument.id);
        self.by_id.insert(instrument.id, instrument);
        self.contracts.extend(ListedContract::attached(attached).map(|listed| (instrument.id, listed)));
    }

    /// Updates a contract's expiry, state and result, or evicts it once the engine has removed it.
    pub(crate) fn change_contract(&mut self, changed: &ContractChanged, attached: Attachments<'_>) {
        let ContractChanged { instrument: id, contract, .. } = *changed;
        if contract.state != ContractState::Removed {
            self.contracts
                .entry(id)
                .and_modify(|listed| (listed.contract, listed.result) = (contract, attached.value()));
        } else if let Some(instrument) = self.by_id.remove(&id) {
            self.by_symbol.remove(&instrument.symbol);
            self.contracts.remove(&id);
            self.removed.add(id, instrument.notation());
        }
    }

    pub(crate) fn contract(&self, id: InstrumentId) -> Option<&ListedContract> {
        self.contracts.get(&id)
    }

    /// Iterates over the contracts whose id is at least `first`, in id order.
    pub(crate) fn contracts_from(
        &self,
        first: InstrumentId,
    ) -> impl Iterator<Item = (&InstrumentId, &ListedContract)> {
        self.contracts.range(first..)
    }

    /// The notation of an instrument that exists, or of a contract that was recently removed.
    #[inline]
    pub(crate) fn notation(&self, id: InstrumentId) -> Option<Notation> {
        self.get(id).map(Instrument::notation).or_else(|| self.removed.get(id))
    }

    /// The notation that an event carries for its contract.
    #[cold]
    pub(crate) fn attached_notation(&self, attached: ContractNotation) -> Notation {
        let ContractNotation { symbol, currency, price_decimals: price, quantity_decimals: qty } = attached;
        Notation {
            symbol,
            decimals: Decimals { price, qty },
            currency: self.currencies.get(&currency).copied(),
        }
    }

    pub(crate) fn define_currency(&mut self, defined: &CurrencyDefined) {
        let CurrencyDefined { currency, decimals, code, .. } = *defined;
        self.currencies.insert(currency, Currency { code, decimals });
    }

    pub(crate) fn currency(&self, id: CurrencyId) -> Option<Currency> {
        self.currencies.get(&id).copied()
    }

    /// All currencies, in the order of their numbers.
    pub(crate) fn currencies(&self) -> impl Iterator<Item = (CurrencyId, Currency)> {
        self.currencies.iter().map(|(id, currency)| (*id, *currency))
    }

    pub(crate) fn find_currency(&self, code: &[u8]) -> Option<(CurrencyId, Currency)> {
        self.currencies().find(|(_, currency)| currency.code.as_bytes() == code)
    }

    /// Updates an instrument's bands, and any market terms or price controls attached to the event.
    pub(crate) fn change_terms(&mut self, id: InstrumentId, bands: Bands, attached: Attachments<'_>) {
        if let Some(instrument) = self.by_id.get_mut(&id) {
            instrument.bands = Bands { reference: Price(0), ..bands };
            instrument.market = MarketTerms::read(attached).unwrap_or(instrument.market);
            instrument.controls = attached.value().unwrap_or(instrument.controls);
        }
    }

    pub(crate) fn change_phase(&mut self, changed: &PhaseChanged) {
        if let Some(instrument) = self.by_id.get_mut(&{ changed.instrument }) {
            instrument.phase = changed.phase;
        }
    }

    pub(crate) fn find_symbol(&self, text: &[u8]) -> Option<&Instrument> {
        self.get(*self.by_symbol.get(&Symbol::new(text).ok()?)?)
    }

    pub(crate) fn get(&self, id: InstrumentId) -> Option<&Instrument> {
        self.by_id.get(&id)
    }

    /// Iterates over the instruments whose id is at least `first`, in id order.
    pub(crate) fn starting_at(&self, first: InstrumentId) -> impl Iterator<Item = &Instrument> {
        self.by_id.range(first..).map(|(_, instrument)| instrument)
    }

    /// All instruments, in the order of their numbers.
    pub(crate) fn iter(&self) -> impl ExactSizeIterator<Item = &Instrument> {
        self.by_id.values()
    }
}

/// Maps each session to its participant and to the default account for orders that name none. The hash maps
/// are only used for lookups, never iterated.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct DefaultAccounts {
    participants: HashMap<SessionId, ParticipantId, FxBuildHasher>,
    /// Each participant's account with the lowest number.
    accounts: HashMap<ParticipantId, AccountId, FxBuildHasher>,
    /// The trusted sessions, which may send requests on behalf of API keys. Each maps to the hash of the
    /// token that it must present at logon.
    trusted: HashMap<SessionId, TokenHash, FxBuildHasher>,
    /// The sessions that operators have created.
    pub(crate) created: BTreeMap<SessionId, (CompId, SessionLogin)>,
}

impl DefaultAccounts {
    pub(crate) fn assign_session(&mut self, assigned: &SessionAssigned) {
        match assigned.participant {
            ParticipantId(0) => self.participants.remove(&{ assigned.session }),
            participant => self.participants.insert(assigned.session, participant),
        };
    }

    pub(crate) fn trust(&mut self, session: SessionId, token: TokenHash) {
        match token {
            TokenHash::NONE => self.trusted.remove(&session),
            token => self.trusted.insert(session, token),
        };
    }

    /// If `session` is trusted to act on behalf of API keys, returns the hash of the token that it must
    /// present at logon.
    #[inline]
    pub(crate) fn trusted_token(&self, session: SessionId) -> Option<TokenHash> {
        self.trusted.get(&session).copied()
    }

    pub(crate) fn define_account(&mut self, defined: &AccountDefined) {
        let account = defined.account;
        let first = self.accounts.entry(defined.participant).or_insert(account);
        *first = account.min(*first);
    }

    /// The session's participant, if it has one.
    pub(crate) fn participant(&self, session: SessionId) -> Option<ParticipantId> {
        self.participants.get(&session).copied()
    }

    /// Returns the session's default account: its participant's lowest-numbered account, or else the account
    /// given when an operator created the session. Returns 0 if there is neither.
    pub(crate) fn get(&self, session: SessionId) -> AccountId {
        let account = self.participants.get(&session).and_then(|participant| self.accounts.get(participant));
        account.copied().or_else(|| Some(self.created.get(&session)?.1.account)).unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_default_account_is_the_lowest_of_the_participant_in_any_order_of_definitions() {
        let mut accounts = DefaultAccounts::default();
        let define = |accounts: &mut DefaultAccounts, account, participant| {
            let (account, participant) = (AccountId(account), ParticipantId(participant));
            accounts.define_account(&AccountDefined { account, participant });
        };
        let assign = |accounts: &mut DefaultAccounts, participant| {
            let (session, participant) = (SessionId(1), ParticipantId(participant));
            accounts.assign_session(&SessionAssigned { session, participant });
        };
        assert_eq!(accounts.get(SessionId(1)), AccountId(0));
        define(&mut accounts, 9, 3);
        assign(&mut accounts, 3);
        assert_eq!(accounts.get(SessionId(1)), AccountId(9));
        define(&mut accounts, 7, 3);
        define(&mut accounts, 8, 3);
        define(&mut accounts, 1, 4);
        assert_eq!(accounts.get(SessionId(1)), AccountId(7));
        assign(&mut accounts, 4);
        assert_eq!(accounts.get(SessionId(1)), AccountId(1));
        assert_eq!(accounts.get(SessionId(2)), AccountId(0));
    }
}
