//! Trading from ledger accounts, which are opened by name. Since rules version 6.
//!
//! Such an account has no stored trading record: its first orders create its holdings, and risk limits are
//! stored only if an operator sets them. It can trade only instruments that check funds, and contracts. Followers of the log
//! track its balances from events, so every event about one of its orders includes them.

use crate::FIRST_ACCOUNT;
use crate::Market;
use crate::accounts::{Account, Accounts, Cash, Holding};
use crate::{Ledger, Parties};
use exchange_messages::event::RejectReason;
use exchange_messages::market::Balances;
use exchange_messages::terms::{AccountStatus, Overdraft, Permission, RiskLimits};
use exchange_messages::{AccountId, CurrencyId, ExchangeRules, ParticipantId};

impl Ledger {
    /// Builds a temporary `Account` so that the order checks can run on an opened account (one that was
    /// opened by name in the ledger, and has no such record). Returns `None` if the account does not exist or
    /// opened accounts cannot trade this instrument.
    #[inline(never)]
    pub fn opened_trader(&self, number: AccountId, market: &impl Market) -> Option<Account> {
        let terms =
            self.accounts.opened.terms(number).filter(|_| market.moves_money() && self.rules.has_assets())?;
        let rights = self.accounts.opened_rights.get(&number).copied();
        let is_limited = self.accounts.participant(terms.participant).is_some_and(|found| found.is_limited);
        // An account may not trade if its balance has bounds, because a fill cannot be rejected and could
        // breach them. Nor may an account that has moved to another cluster, because the proceeds of its
        // fills would not be forwarded there.
        let has_bounds = |currency| self.settings.bounds.contains_key(&(number, currency));
        let (defaults, fits_defaults) = self.default_limits(number, terms.participant, market.id());
        let may_trade = (terms.status, terms.overdraft) == (AccountStatus::Open, Overdraft::Refused)
            && !market.currencies().any(has_bounds)
            && (rights.is_some() || !is_limited && fits_defaults);
        let (limits, permission) = rights.unwrap_or((RiskLimits::default(), Permission::Trade));
        let limits = if limits == RiskLimits::default() { defaults } else { limits };
        let mut account = Account::new(terms.participant, limits);
        account.permission = permission;
        account.status = if may_trade { AccountStatus::Open } else { AccountStatus::Frozen };
        Some(account)
    }

    /// Checks that an account opened by name has, or can allocate, a balance slot for each currency that its
    /// fills would change.
    #[inline(never)]
    pub fn check_balance_places(&self, number: AccountId, market: &impl Market) -> Result<(), RejectReason> {
        let lacks_place =
            market.currencies().any(|currency| self.accounts.opened.lacks_place(number, currency));
        if lacks_place { Err(RejectReason::BookFull) } else { Ok(()) }
    }

    /// The owner of an account that can be used for trading: a configured account or, since rules version 6,
    /// an opened one.
    #[inline]
    pub fn trading_owner(&self, account: AccountId) -> Option<ParticipantId> {
        let terms =
            self.accounts.terms(account).filter(|_| account < FIRST_ACCOUNT || self.rules.has_assets());
        terms.map(|terms| terms.participant)
    }

    /// Records that an operator has set an account's risk limits or permission. If they differ from the
    /// defaults (`restricts`), also marks the owner as limited, so that it cannot evade the restriction by
    /// trading from a new account.
    pub fn record_rights(&mut self, account: AccountId, restricts: bool) {
        if account >= FIRST_ACCOUNT {
            self.accounts.rights_of_opened(account);
        }
        let owner = self.trading_owner(account).filter(|_| restricts && self.rules.has_assets());
        if let Some(found) = owner.and_then(|owner| self.accounts.participant_mut(owner).ok()) {
            found.is_limited = true;
        }
    }

    /// When rules version 6 is activated, marks a participant as limited if one of its accounts already has
    /// non-default risk limits or a non-default trading permission.
    pub fn find_limited_participants(&mut self) {
        let restricts = |limits: &RiskLimits, permission| {
            *limits != RiskLimits::default() || permission != Permission::Trade
        };
        let accounts = (0..).map(AccountId).zip(self.accounts.accounts.iter());
        let general = accounts
            .filter(|(_, found)| found.is_some_and(|found| restricts(&found.limits, found.permission)));
        let own = self.accounts.rows.iter().filter(|row| {
            let limits = self.accounts.own_limits(row).copied().unwrap_or_default();
            restricts(&limits, row.permission.unwrap_or(Permission::Trade))
        });
        let limited: Vec<_> = general.map(|(account, _)| account).chain(own.map(|row| row.account)).collect();
        limited.into_iter().for_each(|account| self.record_rights(account, true));
    }

    /// Whether the account has open orders or shares in any instrument.
    pub(crate) fn has_orders_or_shares(&self, account: AccountId, parties: &impl Parties) -> bool {
        let is_in_use = |holding: &Holding| holding.open_orders != 0 || holding.position != 0;
        let mut holdings = parties.instruments().filter_map(|id| self.accounts.find_holding(account, id));
        holdings.any(|id| is_in_use(self.accounts.holding(id)))
    }
}

impl Accounts {
    /// An opened account's balances in a market's quote currency and base asset, which may be 0.
    #[inline(always)]
    pub fn balances(&self, account: AccountId, (quote, base): (CurrencyId, CurrencyId)) -> Balances {
        let balance = |currency| {
            let cash = self.opened.cash(account, currency).unwrap_or(Cash::NONE);
            [cash.available, cash.withheld]
        };
        let base = if base == CurrencyId(0) { Default::default() } else { balance(base) };
        Balances { quote: balance(quote), base }
    }
}
