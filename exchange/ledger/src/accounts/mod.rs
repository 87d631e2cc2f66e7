//! Participants and accounts. An account has a balance per currency and a *holding* (its position and
//! open-order totals) per instrument.
//!
//! Open orders reserve what they need, so nothing can be spent twice. Money and shares are conserved, which
//! [`crate::Ledger::audit`] verifies.

mod cash;
pub(crate) mod fast_path;
pub(crate) mod positions;
pub(crate) mod settlement;
mod unused_holdings;

use crate::limits::{Capacity, MAX_HOLDINGS, MAX_SHARES};
use crate::{AccountTerms, FIRST_ACCOUNT, LedgerAccounts};
use cash::CashTable;
use collections::{HashIndex, Registry};
use exchange_messages::event::RejectReason;
use exchange_messages::terms::{
    AccountStatus, Checks, Overdraft, Permission, RiskLimits, Trading, Verification,
};
use exchange_messages::{AccountId, CurrencyCode, CurrencyId, InstrumentId, Money, ParticipantId, Qty};
use memory::{ReservedVec, prefetch};
use positions::Contracts;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BinaryHeap};

/// The index of an account's holding in one instrument.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct HoldingId(u32);

impl HoldingId {
    /// No holding: the instrument has no account checks.
    pub const NONE: Self = Self(u32::MAX);

    /// The inverse of [`HoldingId::number`], for snapshots.
    pub fn from_number(number: u32) -> Self {
        Self(number)
    }

    /// The holding's row index. Rows are allocated on first use, and freed rows are reused.
    #[inline]
    pub fn number(self) -> u32 {
        self.0
    }
}

/// An account's money in one currency.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct Cash {
    /// The amount that can be spent or withdrawn. It is negative only after a bust or correction, or if the
    /// account has an overdraft or credit limit.
    pub available: Money,
    /// The amount reserved for open orders and holds.
    pub withheld: Money,
}

impl Cash {
    pub(crate) const NONE: Self = Self { available: Money(0), withheld: Money(0) };
}

/// An account's position and open orders in one instrument.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct Holding {
    /// The number of shares, including those reserved for open sells. A short sale makes it negative; only
    /// instruments that check funds prevent those. Always 0 if the instrument has a base asset, which is held
    /// as a balance instead.
    pub position: i128,
    /// The total open quantity of the account's buy orders.
    pub open_buys: Qty,
    /// The total open quantity of the account's sell orders. It is reserved if the instrument checks funds.
    pub open_sells: Qty,
    /// Quantity bought and sold since the trading day began.
    pub day_volume: u64,
    /// Number of open orders.
    pub open_orders: u32,
}

impl Holding {
    /// The bytes that the ledger stores for a holding, without its index.
    pub const STORED_LEN: usize = size_of::<HoldingRow>();

    /// The holding of an account that has never traded the instrument.
    pub const NONE: Self =
        Self { position: 0, open_buys: Qty(0), open_sells: Qty(0), day_volume: 0, open_orders: 0 };
}

/// A defined currency.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Currency {
    /// The decimal places of its smallest unit.
    pub decimals: u8,
    /// Its code, such as `USD`.
    pub code: CurrencyCode,
    /// Deposits less withdrawals.
    pub moved: Money,
    /// Fees that the exchange has collected.
    pub collected: Money,
}

/// Whether a participant may trade.
#[derive(Clone, Copy, Debug)]
pub struct Participant {
    /// Whether an operator has stopped the participant.
    pub trading: Trading,
    /// Only a verified participant may trade and pay.
    pub verification: Verification,
    /// The participant's own kill switch. It is separate from `trading`, so that a member cannot lift an
    /// operator's stop.
    pub has_stopped_itself: bool,
    /// Selects the participant's fee rates in each instrument.
    pub fee_tier: u8,
    /// Whether an operator has restricted any of the participant's accounts. This stops the participant from
    /// evading the restriction with a new account; see [`crate::opened_trading`].
    pub(crate) is_limited: bool,
    /// If the participant is a customer (one that an operator created at runtime), the account that was
    /// opened along with it. It is 0 for other participants, and before rules version 7.
    pub(crate) first_account: AccountId,
}

impl Participant {
    /// Creates a verified participant.
    pub(crate) const fn new(trading: Trading) -> Self {
        Self {
            trading,
            verification: Verification::Verified,
            has_stopped_itself: false,
            fee_tier: 0,
            is_limited: false,
            first_account: AccountId(0),
        }
    }
}

/// What decides whether an account may enter an order.
#[derive(Clone, Copy, Debug)]
pub struct Account {
    /// The owner.
    pub participant: ParticipantId,
    /// The account-wide risk limits, which apply unless overridden for an instrument.
    pub limits: RiskLimits,
    /// The account-wide trading permission, which applies unless overridden for an instrument.
    pub permission: Permission,
    /// Whether the account may pay and receive money.
    pub(crate) status: AccountStatus,
    pub(crate) overdraft: Overdraft,
    /// The number of open holds that would credit this account.
    incoming: u32,
}

impl Account {
    /// An account without restrictions.
    #[inline]
    pub(crate) fn new(participant: ParticipantId, limits: RiskLimits) -> Self {
        let (permission, status, overdraft) = (Permission::Trade, AccountStatus::Open, Overdraft::Refused);
        Self { participant, limits, permission, status, overdraft, incoming: 0 }
    }
}

/// A holding and its key, in one cache line. Few holdings override the account's risk limits, so overrides
/// are stored separately.
#[derive(Clone, Copy, Debug)]
#[repr(align(64))]
pub(crate) struct HoldingRow {
    pub(crate) holding: Holding,
    pub(crate) account: AccountId,
    pub(crate) instrument: InstrumentId,
    /// The index of this holding's limits in `Accounts::own_limits`, or `ACCOUNT_LIMITS` if it has none.
    own_limits: u32,
    pub(crate) permission: Option<Permission>,
}

const _: () = assert!(size_of::<HoldingRow>() == 64);

impl HoldingRow {
    /// Marks a freed row. No real account has id 0.
    const VACANT: Self = Self::new(AccountId(0), InstrumentId::ALL);

    const fn new(account: AccountId, instrument: InstrumentId) -> Self {
        Self { holding: Holding::NONE, account, instrument, own_limits: ACCOUNT_LIMITS, permission: None }
    }

    #[inline]
    fn is_vacant(&self) -> bool {
        self.account == Self::VACANT.account
    }
}

/// A sentinel for `HoldingRow::own_limits`: the account-wide limits apply.
const ACCOUNT_LIMITS: u32 = u32::MAX;

const RECENT_HOLDINGS: usize = 1 << 11;

/// The tables of participants, accounts and currencies, indexed by id, and the holdings, stored in order of
/// first use.
#[derive(Clone, Debug)]
pub struct Accounts {
    pub(crate) participants: Registry<Option<Participant>>,
    pub(crate) accounts: Registry<Option<Account>>,
    pub(crate) currencies: Vec<Option<Currency>>,
    /// The balances of the configured accounts in `accounts`.
    pub(crate) cash: CashTable,
    /// The accounts that were opened by name, with their money.
    pub(crate) opened: LedgerAccounts,
    /// The account-wide risk limits and permission of opened accounts, where an operator has set them.
    pub(crate) opened_rights: BTreeMap<AccountId, (RiskLimits, Permission)>,
    pub(crate) rows: ReservedVec<HoldingRow>,
    /// Per-instrument overrides of accounts' risk limits.
    own_limits: ReservedVec<RiskLimits>,
    /// The unused indexes of `own_limits`.
    vacant_limits: Vec<u32>,
    index: HashIndex,
    /// A direct-mapped cache of recently used or prefetched holdings. Not part of the replicated state.
    recent: Box<[HoldingId; RECENT_HOLDINGS]>,
    holdings: usize,
    /// The numbers of the free rows. The lowest is reused first. Derived from `rows`.
    vacant: BinaryHeap<Reverse<u32>>,
    /// The holdings that the current command may have left unused. Empty between commands.
    pub(crate) maybe_unused: Vec<HoldingId>,
    /// The number of holdings per participant. Derived from `rows`, and accurate only since rules version 7.
    holdings_by_owner: Registry<u32>,
    /// By instrument: shares deposited less shares withdrawn.
    pub(crate) shares: Vec<i128>,
    pub(crate) contracts: Contracts,
}

impl Accounts {
    /// Creates empty tables sized by `limits`.
    pub(crate) fn new(limits: &Capacity) -> Self {
        let holdings = limits.holdings as usize;
        Self {
            participants: Registry::new(limits.participants, None),
            accounts: Registry::new(limits.accounts, None),
            currencies: vec![None; limits.currencies as usize],
            cash: CashTable::new(limits),
            opened: LedgerAccounts::new(limits.participants, limits.account_slots()),
            opened_rights: BTreeMap::new(),
            rows: ReservedVec::new(holdings, MAX_HOLDINGS as usize),
            own_limits: ReservedVec::new(holdings, MAX_HOLDINGS as usize),
            vacant_limits: Vec::new(),
            index: HashIndex::new(holdings),
            recent: Box::new([HoldingId::NONE; RECENT_HOLDINGS]),
            holdings,
            vacant: BinaryHeap::with_capacity(1024),
            maybe_unused: Vec::with_capacity(1024),
            holdings_by_owner: Registry::new(limits.participants, 0),
            shares: vec![0; limits.instruments as usize],
            contracts: Contracts::default(),
        }
    }

    /// Defines a currency with at most `most_decimals` decimals.
    pub fn define_currency(
        &mut self,
        currency: CurrencyId,
        decimals: u8,
        most_decimals: u8,
        code: CurrencyCode,
    ) -> Result<(), RejectReason> {
        let taken = self.currencies.iter().flatten().any(|other| other.code == code);
        let valid = CurrencyCode::new(code.as_bytes()) == Ok(code) && decimals <= most_decimals;
        let slot = self.currencies.get_mut(usize::from(currency.0)).filter(|_| valid && currency.0 != 0);
        let slot = slot.ok_or(RejectReason::OutOfRange)?;
        if slot.is_some() || taken {
            return Err(RejectReason::AlreadyDefined);
        }
        *slot = Some(Currency { decimals, code, moved: Money(0), collected: Money(0) });
        Ok(())
    }

    /// Defines a verified participant that may trade.
    pub fn define_participant(&mut self, participant: ParticipantId) -> Result<(), RejectReason> {
        let slot = self.participants.get_mut(participant.0 as usize).filter(|_| participant.0 != 0);
        let slot = slot.ok_or(RejectReason::OutOfRange)?;
        if slot.is_some() {
            return Err(RejectReason::AlreadyDefined);
        }
        *slot = Some(Participant::new(Trading::Allowed));
        self.participants.mark_used(participant.0);
        Ok(())
    }

    /// Defines a configured account.
    pub fn define_account(
        &mut self,
        account: AccountId,
        participant: ParticipantId,
    ) -> Result<(), RejectReason> {
        let known = self.participant(participant).is_some();
        let slot = self.accounts.get_mut(account.0 as usize).filter(|_| account.0 != 0);
        let slot = slot.ok_or(RejectReason::OutOfRange)?;
        if !known {
            return Err(RejectReason::UnknownParticipant);
        }
        if slot.is_some() {
            return Err(RejectReason::AlreadyDefined);
        }
        *slot = Some(Account::new(participant, RiskLimits::default()));
        self.accounts.mark_used(account.0);
        Ok(())
    }

    /// A defined currency.
    #[inline]
    pub fn currency(&self, currency: CurrencyId) -> Option<&Currency> {
        self.currencies.get(usize::from(currency.0))?.as_ref()
    }

    /// All currencies, by number.
    pub fn currencies(&self) -> impl Iterator<Item = (CurrencyId, &Currency)> + Clone {
        (0..).map(CurrencyId).zip(&self.currencies).filter_map(|(id, found)| Some((id, found.as_ref()?)))
    }

    /// A defined participant.
    #[inline]
    pub fn participant(&self, participant: ParticipantId) -> Option<Participant> {
        *self.participants.get(participant.0 as usize)?
    }

    /// Whether this is a defined participant, or 0.
    pub fn is_known_or_none(&self, participant: ParticipantId) -> bool {
        participant == ParticipantId(0) || self.participant(participant).is_some()
    }

    /// A defined participant, to change its settings.
    pub fn participant_mut(&mut self, participant: ParticipantId) -> Result<&mut Participant, RejectReason> {
        let found = self.participants.get_mut(participant.0 as usize).and_then(Option::as_mut);
        found.ok_or(RejectReason::UnknownParticipant)
    }

    /// The participant of an account.
    #[inline]
    pub fn owner(&self, account: AccountId) -> Option<ParticipantId> {
        self.account(account).map(|account| account.participant)
    }

    /// A configured account.
    #[inline(always)]
    pub fn account(&self, account: AccountId) -> Option<&Account> {
        self.accounts.get(account.0 as usize)?.as_ref()
    }

    #[inline]
    fn existing_account(&mut self, account: AccountId) -> &mut Account {
        let found = self.accounts.get_mut(account.0 as usize).and_then(Option::as_mut);
        found.expect("the caller has found the account")
    }

    /// The owner, status and overdraft setting of a configured or opened account.
    #[inline]
    pub(crate) fn terms(&self, account: AccountId) -> Option<AccountTerms> {
        if account >= FIRST_ACCOUNT {
            return self.opened.terms(account);
        }
        self.account(account).map(|&Account { participant, status, overdraft, .. }| AccountTerms {
            participant,
            status,
            overdraft,
        })
    }

    /// Sets the status and overdraft of an existing configured account.
    pub(crate) fn set_terms(&mut self, account: AccountId, terms: AccountTerms) {
        let found = self.existing_account(account);
        (found.status, found.overdraft) = (terms.status, terms.overdraft);
    }

    /// The number of open holds that would credit this configured account, which must exist.
    #[inline]
    pub(crate) fn incoming(&mut self, account: AccountId) -> &mut u32 {
        &mut self.existing_account(account).incoming
    }

    /// For each configured account, the number of open holds that would credit it.
    pub(crate) fn all_incoming(&self) -> impl Iterator<Item = (AccountId, u32)> {
        let accounts = (0..).map(AccountId).zip(self.accounts.iter());
        accounts.filter_map(|(account, found)| Some((account, found.as_ref()?.incoming)))
    }

    /// Whether the account has shares in any instrument, or owes some.
    pub(crate) fn has_shares(&self, account: AccountId) -> bool {
        self.rows.iter().any(|row| row.account == account && row.holding.position != 0)
    }

    // Raised limits.

    /// Raises the tables' capacities to match `limits`.
    pub(crate) fn raise(&mut self, limits: &Capacity) {
        self.participants.raise(limits.participants);
        self.holdings_by_owner.raise(limits.participants);
        self.accounts.raise(limits.accounts);
        self.opened.raise(limits.participants, limits.account_slots());
        self.currencies.resize(limits.currencies as usize, None);
        self.shares.resize(limits.instruments as usize, 0);
        let holdings = limits.holdings as usize;
        if holdings != self.holdings {
            self.rows.reserve(holdings);
            self.index.raise(holdings);
            self.holdings = holdings;
        }
    }

    /// Migrates a few entries of the holdings index after a resize. Returns whether any remain.
    pub fn move_index_entries(&mut self) -> bool {
        let Self { index, rows, .. } = self;
        let rows: &[HoldingRow] = rows;
        let hash_of = |number: u32| {
            let row = &rows[number as usize];
            hash(row.account, row.instrument)
        };
        index.move_entries(hash_of, |number| prefetch(rows, number as usize));
        index.is_moving()
    }

    // Balances, holdings, limits and permissions.

    /// An account's money; zero if the account or the currency does not exist.
    #[inline]
    pub fn cash(&self, account: AccountId, currency: CurrencyId) -> Cash {
        if account >= FIRST_ACCOUNT {
            return self.opened.cash(account, currency).unwrap_or_default();
        }
        match (self.account(account), self.currency(currency)) {
            (Some(_), Some(_)) => self.cash[(account, currency)],
            _ => Cash::default(),
        }
    }

    /// The money that an existing account can spend in an existing currency.
    #[inline(always)]
    pub(crate) fn available(&self, account: AccountId, currency: CurrencyId) -> i128 {
        let cash = if account < FIRST_ACCOUNT {
            self.cash[(account, currency)]
        } else {
            self.cash(account, currency)
        };
        cash.available.0
    }

    /// The balance of an existing account in an existing currency.
    #[inline(always)]
    pub(crate) fn cash_mut(&mut self, account: AccountId, currency: CurrencyId) -> &mut Cash {
        if account < FIRST_ACCOUNT {
            &mut self.cash[(account, currency)]
        } else {
            self.opened.cash_mut(account, currency)
        }
    }

    /// Iterates over the balance of every configured account in every currency.
    pub(crate) fn cash_balances(&self) -> impl Iterator<Item = (AccountId, CurrencyId, Cash)> + Clone {
        let accounts = (0..).map(AccountId).zip(self.accounts.iter()).filter(|(_, found)| found.is_some());
        accounts.flat_map(move |(account, _)| {
            self.currencies().map(move |(currency, _)| (account, currency, self.cash[(account, currency)]))
        })
    }

    /// Finds the account's holding in the instrument. Unlike [`Accounts::find_holding`], it first tries the
    /// cache of [recently used holdings](Accounts::set_recent).
    #[inline(always)]
    pub fn find_recent_holding(&self, account: AccountId, instrument: InstrumentId) -> Option<HoldingId> {
        let recent = self.recent[recent_place(account, instrument)];
        match self.rows.get(recent.0 as usize) {
            Some(row) if row.account == account && row.instrument == instrument => Some(recent),
            _ => self.find_holding(account, instrument),
        }
    }

    /// Caches a holding for [`Accounts::find_recent_holding`].
    #[inline(always)]
    pub fn set_recent(&mut self, account: AccountId, instrument: InstrumentId, holding: HoldingId) {
        self.recent[recent_place(account, instrument)] = holding;
    }

    /// Finds the account's holding in the instrument.
    #[inline(never)]
    pub fn find_holding(&self, account: AccountId, instrument: InstrumentId) -> Option<HoldingId> {
        let same = |at: u32| {
            let row = &self.rows[at as usize];
            row.account == account && row.instrument == instrument
        };
        self.index.find(hash(account, instrument), same).map(HoldingId)
    }

    #[inline]
    pub(crate) fn has_capacity_for_holding(&self) -> bool {
        self.free_holdings() > 0
    }

    /// The remaining capacity for holdings.
    #[inline]
    pub(crate) fn free_holdings(&self) -> usize {
        self.holdings - self.holdings_len()
    }

    #[inline]
    pub(crate) fn holdings_of(&self, participant: ParticipantId) -> u32 {
        self.holdings_by_owner[participant.0 as usize]
    }

    /// The counter of holdings (per-instrument positions) of the participant that owns the account. While a
    /// snapshot is loading, the account may not exist yet; its holdings then count towards participant 0.
    #[inline]
    fn holdings_of_owner(&mut self, account: AccountId) -> &mut u32 {
        let owner = self.terms(account).map_or(0, |terms| terms.participant.0);
        &mut self.holdings_by_owner[owner as usize]
    }

    /// Rebuilds the free list and the per-participant counts from `rows`.
    pub(crate) fn count_holdings(&mut self) {
        self.holdings_by_owner.iter_mut().for_each(|(_, count)| *count = 0);
        self.vacant.clear();
        for at in (0..self.rows.len()).rev() {
            match self.rows[at] {
                row if row.is_vacant() => self.vacant.push(Reverse(at as u32)),
                row => *self.holdings_of_owner(row.account) += 1,
            }
        }
    }

    /// Appends the next row from a snapshot, which may be vacant. Call [`Accounts::count_holdings`] after the
    /// last row.
    pub(crate) fn restore_holding(
        &mut self,
        account: AccountId,
        instrument: InstrumentId,
    ) -> Option<HoldingId> {
        if account != HoldingRow::VACANT.account {
            return self.find_or_create_holding(account, instrument).ok();
        }
        self.has_capacity_for_holding().then(|| {
            self.rows.push(HoldingRow::VACANT);
            HoldingId(self.rows.len() as u32 - 1)
        })
    }

    /// Returns the account's holding in the instrument, creating it if needed. Fails with `BookFull` if there
    /// is no capacity for a new one.
    #[inline]
    pub fn find_or_create_holding(
        &mut self,
        account: AccountId,
        instrument: InstrumentId,
    ) -> Result<HoldingId, RejectReason> {
        if let Some(found) = self.find_holding(account, instrument) {
            return Ok(found);
        }
        if !self.has_capacity_for_holding() {
            return Err(RejectReason::BookFull);
        }
        let id = self.vacant.pop().map(|Reverse(at)| HoldingId(at)).unwrap_or_else(|| {
            self.rows.push(HoldingRow::VACANT);
            HoldingId(u32::try_from(self.rows.len() - 1).expect("the limit is a u32"))
        });
        self.rows[id.0 as usize] = HoldingRow::new(account, instrument);
        self.index.insert(hash(account, instrument), id.0);
        *self.holdings_of_owner(account) += 1;
        Ok(id)
    }

    /// The holding with this index, which must be in use.
    #[inline]
    pub fn holding(&self, id: HoldingId) -> &Holding {
        &self.rows[id.0 as usize].holding
    }

    /// All holdings with their accounts and instruments.
    pub fn holdings(&self) -> impl Iterator<Item = (HoldingId, AccountId, InstrumentId, &Holding)> {
        (0..)
            .map(HoldingId)
            .zip(&self.rows)
            .filter(|(_, row)| !row.is_vacant())
            .map(|(id, row)| (id, row.account, row.instrument, &row.holding))
    }

    /// The number of holdings.
    #[inline]
    pub fn holdings_len(&self) -> usize {
        self.rows.len() - self.vacant.len()
    }

    /// The effective risk limits: the holding's override if it has one, otherwise the account-wide limits.
    #[inline]
    pub fn limits<'a>(&'a self, account: &'a Account, holding: Option<HoldingId>) -> &'a RiskLimits {
        let own = holding.and_then(|id| self.own_limits(&self.rows[id.0 as usize]));
        own.unwrap_or(&account.limits)
    }

    /// Sets an account's risk limits in one instrument, or in all.
    pub fn set_limits(
        &mut self,
        account: AccountId,
        instrument: InstrumentId,
        limits: RiskLimits,
    ) -> Result<(), RejectReason> {
        if instrument == InstrumentId::ALL && account >= FIRST_ACCOUNT {
            self.rights_of_opened(account).0 = limits;
        } else if instrument == InstrumentId::ALL {
            let found = self.accounts.get_mut(account.0 as usize).and_then(Option::as_mut);
            found.ok_or(RejectReason::UnknownAccount)?.limits = limits;
        } else {
            let HoldingId(at) = self.find_or_create_holding(account, instrument)?;
            self.set_own_limits(HoldingId(at), limits);
        }
        Ok(())
    }

    /// The account-wide risk limits and permission of an opened account. Inserts an unrestricted entry if
    /// there is none yet.
    pub(crate) fn rights_of_opened(&mut self, account: AccountId) -> &mut (RiskLimits, Permission) {
        self.opened_rights.entry(account).or_insert((RiskLimits::default(), Permission::Trade))
    }

    /// The risk limits that override the account-wide ones for this row's instrument, if any.
    #[inline]
    pub(crate) fn own_limits(&self, row: &HoldingRow) -> Option<&RiskLimits> {
        (row.own_limits != ACCOUNT_LIMITS).then(|| &self.own_limits[row.own_limits as usize])
    }

    pub(crate) fn set_own_limits(&mut self, id: HoldingId, limits: RiskLimits) {
        let row = &mut self.rows[id.0 as usize];
        if row.own_limits == ACCOUNT_LIMITS {
            row.own_limits = self.vacant_limits.pop().unwrap_or(ACCOUNT_LIMITS);
        }
        if row.own_limits == ACCOUNT_LIMITS {
            row.own_limits = u32::try_from(self.own_limits.len()).expect("as many as holdings at most");
            self.own_limits.push(limits);
        } else {
            self.own_limits[row.own_limits as usize] = limits;
        }
    }

    /// Deletes the per-instrument risk limits and trading permissions that accounts have in removed contracts. Each
    /// of these settings keeps a holding allocated, so those holdings could otherwise never be freed.
    pub(crate) fn clear_rights(&mut self, is_removed: impl Fn(InstrumentId) -> bool) {
        for row in
            self.rows.iter_mut().filter(|row| row.instrument.is_contract() && is_removed(row.instrument))
        {
            self.vacant_limits.extend(Some(row.own_limits).filter(|at| *at != ACCOUNT_LIMITS));
            (row.own_limits, row.permission) = (ACCOUNT_LIMITS, None);
        }
    }

    // Prefetching.

    /// Prefetches what [`Accounts::find_holding`] reads first.
    #[inline]
    pub fn prefetch_index(&self, account: AccountId, instrument: InstrumentId) {
        self.index.prefetch(hash(account, instrument));
    }

    /// Prefetches the row that probably contains the account's holding in the instrument. Call
    /// `prefetch_index` earlier, so that the index entry is already cached.
    #[inline]
    pub fn prefetch_probable_holding(&mut self, account: AccountId, instrument: InstrumentId) {
        let found = HoldingId(self.index.guess(hash(account, instrument)));
        self.prefetch_holding(found);
        self.set_recent(account, instrument, found);
    }

    /// Prefetches a holding. The index may be out of bounds.
    #[inline]
    pub fn prefetch_holding(&self, id: HoldingId) {
        prefetch(&self.rows, id.0 as usize);
    }

    /// Prefetches a configured account and its balance.
    #[inline]
    pub fn prefetch_cash(&self, account: AccountId, currency: CurrencyId) {
        self.accounts.prefetch(account.0 as usize);
        self.cash.prefetch(account, currency);
    }

    /// The effective trading permission: the holding's override or the account-wide permission, further
    /// restricted by the account's status.
    #[inline(always)]
    pub fn permission(&self, account: &Account, holding: Option<HoldingId>) -> Permission {
        let own = holding.and_then(|id| self.rows[id.0 as usize].permission);
        own.unwrap_or(account.permission).max(match account.status {
            AccountStatus::Open => Permission::Trade,
            // A receive-only account may still close positions, since that either brings money in or buys
            // back shares that it owes.
            AccountStatus::ReceiveOnly => Permission::CloseOnly,
            AccountStatus::Frozen | AccountStatus::Closed => Permission::Nothing,
        })
    }

    /// Whether all participants are verified, and all accounts have the default permission.
    pub fn is_unrestricted(&self) -> bool {
        self.participants.iter().flatten().all(|found| found.verification == Verification::Verified)
            && self.accounts.iter().flatten().all(|found| found.permission == Permission::Trade)
            && self.rows.iter().all(|row| row.permission.is_none())
    }

    /// Sets an account's trading permission in one instrument, or in all.
    pub fn set_permission(
        &mut self,
        account: AccountId,
        instrument: InstrumentId,
        permission: Permission,
    ) -> Result<(), RejectReason> {
        if instrument == InstrumentId::ALL && account >= FIRST_ACCOUNT {
            self.rights_of_opened(account).1 = permission;
        } else if instrument == InstrumentId::ALL {
            let found = self.accounts.get_mut(account.0 as usize).and_then(Option::as_mut);
            found.ok_or(RejectReason::UnknownAccount)?.permission = permission;
        } else {
            let HoldingId(at) = self.find_or_create_holding(account, instrument)?;
            self.rows[at as usize].permission = Some(permission);
        }
        Ok(())
    }

    /// Shares deposited less shares withdrawn; below zero only where short sales are possible.
    pub fn shares(&self, instrument: InstrumentId) -> i128 {
        self.shares.get(instrument.0 as usize).copied().unwrap_or(0)
    }

    // Deposits and withdrawals of shares. They return the new holding.

    /// Deposits shares.
    pub fn deposit_shares(
        &mut self,
        account: AccountId,
        instrument: InstrumentId,
        qty: Qty,
    ) -> Result<Holding, RejectReason> {
        if i128::from(qty.0) > i128::from(MAX_SHARES.0) - self.shares(instrument) {
            return Err(RejectReason::OutOfRange);
        }
        let HoldingId(at) = self.find_or_create_holding(account, instrument)?;
        let holding = &mut self.rows[at as usize].holding;
        holding.position += i128::from(qty.0);
        self.shares[instrument.0 as usize] += i128::from(qty.0);
        Ok(*holding)
    }

    /// Withdraws shares. If the instrument checks funds (`funded`), shares reserved for open sells cannot be
    /// withdrawn.
    pub fn withdraw_shares(
        &mut self,
        account: AccountId,
        instrument: InstrumentId,
        qty: Qty,
        funded: bool,
    ) -> Result<Holding, RejectReason> {
        let Some(HoldingId(at)) = self.find_holding(account, instrument) else {
            let rejected = if self.has_capacity_for_holding() {
                RejectReason::InsufficientShares
            } else {
                RejectReason::BookFull
            };
            return Err(rejected);
        };
        let holding = &mut self.rows[at as usize].holding;
        let withheld = if funded { holding.open_sells.0 } else { 0 };
        if holding.position - i128::from(withheld) < i128::from(qty.0) {
            return Err(RejectReason::InsufficientShares);
        }
        holding.position -= i128::from(qty.0);
        self.shares[instrument.0 as usize] -= i128::from(qty.0);
        self.maybe_unused.push(HoldingId(at));
        Ok(*holding)
    }

    /// Resets the day volumes.
    pub fn end_day(&mut self) {
        for row in &mut self.rows {
            row.holding.day_volume = 0;
        }
    }

    /// Whether orders must name an account in an instrument that is configured with these pre-trade checks.
    #[inline]
    pub fn require_account(checks: Checks) -> bool {
        checks != Checks::None
    }

    /// Sets the total of an instrument's shares from a snapshot, which stores it with the instrument.
    pub fn restore_shares(&mut self, instrument: InstrumentId, shares: i128) {
        self.shares[instrument.0 as usize] = shares;
    }

    /// The contracts and their positions.
    #[inline]
    pub fn contracts(&self) -> &Contracts {
        &self.contracts
    }

    /// All participants, by id.
    pub fn participants(&self) -> impl Iterator<Item = (ParticipantId, Participant)> {
        (0..).map(ParticipantId).zip(self.participants.iter()).filter_map(|(id, found)| Some((id, (*found)?)))
    }

    /// All configured accounts, by id.
    pub fn configured(&self) -> impl Iterator<Item = (AccountId, &Account)> {
        (0..).map(AccountId).zip(self.accounts.iter()).filter_map(|(id, found)| Some((id, found.as_ref()?)))
    }

    /// For each holding, the risk limits and the permission that override its account's.
    pub fn overrides(
        &self,
    ) -> impl Iterator<Item = (AccountId, InstrumentId, Option<RiskLimits>, Option<Permission>)> {
        self.rows
            .iter()
            .map(|row| (row.account, row.instrument, self.own_limits(row).copied(), row.permission))
    }

    /// One more than the highest participant id in use; 0 if none is.
    pub fn participants_used(&self) -> usize {
        self.participants.used()
    }

    /// One more than the highest id of a configured account; 0 if there is none.
    pub fn accounts_used(&self) -> usize {
        self.accounts.used()
    }
}

/// Hashes an account and instrument pair. Both ids are small, so the multiplication spreads them over all 64
/// bits.
#[inline]
pub(crate) fn hash(account: AccountId, instrument: InstrumentId) -> u64 {
    let both = u64::from(account.0) << 32 | u64::from(instrument.0);
    let spread = both.wrapping_mul(0x9E37_79B9_7F4A_7C15);
    spread ^ (spread >> 32)
}

#[inline(always)]
fn recent_place(account: AccountId, instrument: InstrumentId) -> usize {
    (hash(account, instrument) >> (u64::BITS - RECENT_HOLDINGS.ilog2())) as usize
}
