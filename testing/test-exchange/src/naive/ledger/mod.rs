//! The ledger, after `docs/reference/ledger.md`. Section numbers are those of that page. This file has its state, accounts and room.

mod clusters;
mod managing;
mod requests;
mod transfers;

use super::{Fault, Model};
use exchange_messages::batch::{Label, LedgerRights, LinkState, NamedAccount, RecalledId, RefusalDetail};
use exchange_messages::command::{SetAccountStatus, SetLedgerRights};
use exchange_messages::event::{AccountStatusChanged, CancelReason, RejectReason};
use exchange_messages::operators::Unchanged;
use exchange_messages::terms::{AccountStatus, Checks, Overdraft, Permission};
use exchange_messages::{AccountId, AccountName, ClOrdId, CurrencyId, Money, ParticipantId};
use std::collections::{BTreeMap, BTreeSet};
use wire::SessionId;

/// The number of the first account that a client opens.
pub(super) const FIRST: u32 = 1 << 20;
/// The largest amount, and how far an account may go below zero.
const MOST: i128 = 1 << 100;

/// Why a request is refused.
#[derive(Clone, Copy, Debug)]
struct Refusal {
    reason: RejectReason,
    detail: Option<RefusalDetail>,
    /// 0 for the whole request.
    leg: u8,
    /// The account that stands for the cluster where the account is now.
    cluster: Option<AccountName>,
    /// The first command with the id, if this is not the first.
    first: u64,
}

impl Refusal {
    fn after(self, first: u64) -> Self {
        Self { first, ..self }
    }

    /// What the other requests of its chain get.
    fn of_another(self) -> Self {
        Self { detail: Some(RefusalDetail::LinkedFailed), leg: 0, cluster: None, ..self }
    }
}

impl From<RejectReason> for Refusal {
    fn from(reason: RejectReason) -> Self {
        Self { reason, detail: None, leg: 0, cluster: None, first: 0 }
    }
}

impl From<RefusalDetail> for Refusal {
    fn from(detail: RefusalDetail) -> Self {
        let reason = match detail {
            RefusalDetail::InvalidChain | RefusalDetail::UpperBound | RefusalDetail::DateTooLate => {
                RejectReason::OutOfRange
            }
            RefusalDetail::NoCreditRight | RefusalDetail::KeyNotPermitted | RefusalDetail::BooksClosed => {
                RejectReason::NotPermitted
            }
            RefusalDetail::SetByOperator => RejectReason::AccountStatus,
            RefusalDetail::TransitAccount => RejectReason::AccountNotPermitted,
            RefusalDetail::ReservedName => RejectReason::AlreadyDefined,
            RefusalDetail::LinkChanged => RejectReason::IdUnchecked,
            RefusalDetail::OverQuota => RejectReason::BookFull,
            other => panic!("{other:?} has no reason of its own"),
        };
        Self { detail: Some(detail), ..reason.into() }
    }
}

fn of_leg<R: Into<Refusal>>(leg: u8) -> impl Fn(R) -> Refusal {
    move |refusal| Refusal { leg, ..refusal.into() }
}

/// A used id: the amount of the request, or its refusal.
#[derive(Clone, Debug)]
struct Used {
    participant: u32,
    id: ClOrdId,
    kind: u8,
    /// `None` if it was recalled, which only brings the fingerprint.
    fields: Option<Vec<u8>>,
    fingerprint: u64,
    first: u64,
    outcome: Result<i128, Refusal>,
}

#[derive(Clone, Debug)]
struct Hold {
    used: Used,
    session: SessionId,
    debit: u32,
    credit: u32,
    currency: u16,
    amount: i128,
    /// 0 for never.
    expires: u64,
    /// It is for another cluster.
    is_sent: bool,
    /// The balance that receives had bounds when it was made.
    is_bounded: bool,
    /// Code and reference, from rules 6 on.
    label: Label,
}

#[derive(Clone, Copy, Debug)]
struct Bounds {
    lowest: Option<i128>,
    highest: Option<i128>,
}

/// What the model keeps for the ledger. Money is with that of the trading accounts.
#[derive(Clone, Debug, Default)]
pub(super) struct Ledger {
    /// Name and participant, in the order of opening.
    opened: Vec<(AccountName, u32)>,
    status: BTreeMap<u32, (AccountStatus, Overdraft)>,
    /// Accounts whose status their owner has set last.
    restricted_by_owner: BTreeSet<u32>,
    bounds: BTreeMap<(u32, u16), Bounds>,
    rights: BTreeMap<u32, LedgerRights>,
    /// The start of the open period.
    pub(super) closed_before: u64,
    /// Accounts that have moved, with the account that stands for their cluster.
    moved: BTreeMap<u32, u32>,
    /// By transit account.
    links: BTreeMap<u32, LinkState>,
    /// The currencies in which opened accounts had money or a hold.
    currencies: BTreeSet<(u32, u16)>,
    /// The oldest first.
    ids: Vec<Used>,
    forgotten: u64,
    /// The last ones that were forgotten, as a gateway's index has them.
    recallable: Vec<RecalledId>,
    /// By session: the token of the last batch in order whose last operation was not turned away.
    passed_batches: BTreeMap<u32, u64>,
    holds: Vec<Hold>,
    /// How often an account has moved money of a currency, from rules 6 on.
    moves: BTreeMap<(u32, u16), u32>,
    /// During a chain of several requests: what follows moved accounts after it.
    to_forward: Option<Vec<clusters::Received>>,
}

/// An open hold: participant, id, accounts, currency, amount, expiry.
pub type HoldState = (u32, ClOrdId, u32, u32, u16, i128, u64);

impl Model {
    // §1: accounts.

    pub(super) fn account_owner(&self, account: u32) -> Option<u32> {
        match account.checked_sub(FIRST) {
            Some(at) => self.ledger.opened.get(at as usize).map(|(_, participant)| *participant),
            None => self.accounts.get(&account).copied(),
        }
    }

    pub fn is_account(&self, account: AccountId) -> bool {
        self.account_owner(account.0).is_some()
    }

    /// The account of this name.
    pub fn account_named(&self, name: &AccountName) -> Option<AccountId> {
        let text = std::str::from_utf8(name.as_bytes()).unwrap_or("?");
        let found = if is_number(text) {
            text.parse().ok().filter(|number| *number < FIRST && self.accounts.contains_key(number))
        } else {
            (FIRST..).zip(&self.ledger.opened).find(|(_, (other, _))| other == name).map(|(number, _)| number)
        };
        found.map(AccountId)
    }

    /// Status, and whether transfers may take it below zero.
    pub fn status_of(&self, account: AccountId) -> (AccountStatus, Overdraft) {
        let set = self.ledger.status.get(&account.0);
        set.copied().unwrap_or((AccountStatus::Open, Overdraft::Refused))
    }

    /// What the status allows an account to trade.
    pub(super) fn permission_by_status(&self, account: u32) -> Permission {
        match self.status_of(AccountId(account)).0 {
            AccountStatus::Open => Permission::Trade,
            AccountStatus::ReceiveOnly => Permission::CloseOnly,
            AccountStatus::Frozen | AccountStatus::Closed => Permission::Nothing,
        }
    }

    /// Under rules 11: cancels the orders of the selected accounts that may not pay.
    pub(super) fn cancel_if_restricted(&mut self, is_selected: impl Fn(u32) -> bool, reason: CancelReason) {
        let orders = self.open_where(|o| {
            is_selected(o.account)
                && matches!(
                    self.status_of(AccountId(o.account)).0,
                    AccountStatus::Frozen | AccountStatus::ReceiveOnly
                )
        });
        if self.rules >= 11 {
            self.cancel_without_result(&orders, reason);
        }
    }

    pub(super) fn set_account_status(&mut self, c: &SetAccountStatus) -> Result<(), RejectReason> {
        let (account, status, overdraft, act) = (self.named_account(c.account), c.status, c.overdraft, c.act);
        if !self.is_account(account) {
            return Err(RejectReason::UnknownAccount);
        }
        if self.status_of(account).0 == AccountStatus::Closed {
            return Err(RejectReason::AccountStatus);
        }
        if status == AccountStatus::Closed && self.is_in_use(account.0) {
            return Err(RejectReason::AccountInUse);
        }
        let overdraft = if self.unchanged() == 0 { overdraft } else { self.status_of(account).1 };
        self.ledger.status.insert(account.0, (status, overdraft));
        self.cancel_if_restricted(|other| other == account.0, CancelReason::Operator);
        self.ledger.moved.remove(&account.0);
        self.ledger.restricted_by_owner.remove(&account.0);
        self.announce(AccountStatusChanged { account, status, overdraft, reserved: [0; 2], act });
        Ok(())
    }

    /// The account that an operator's command names: by an attachment, or else by this number.
    pub(super) fn named_account(&self, number: AccountId) -> AccountId {
        let named = self.attached.get().value::<NamedAccount>();
        named.map_or(number, |named| self.account_named(&named.name).unwrap_or(AccountId(0)))
    }

    /// That of an opened account.
    fn name_of(&self, account: u32) -> Option<AccountName> {
        self.ledger.opened.get(account.checked_sub(FIRST)? as usize).map(|(name, _)| *name)
    }

    pub(super) fn check_unused_name(&self, name: &AccountName) -> Result<(), RejectReason> {
        let text = std::str::from_utf8(name.as_bytes()).unwrap_or("?");
        if AccountName::new(text.as_bytes()) != Ok(*name) || is_number(text) {
            return Err(RejectReason::OutOfRange);
        }
        if ["bank", "fees"].contains(&text) || self.account_named(name).is_some() {
            return Err(RejectReason::AlreadyDefined);
        }
        Ok(())
    }

    /// The model's names are printable ASCII, so only blanks can be invisible.
    pub(super) fn is_deceptive_name(&self, name: &AccountName) -> bool {
        self.rules >= 8 && (name.as_bytes().starts_with(b" ") || name.as_bytes().ends_with(b" "))
    }

    pub(super) fn is_service_name(&self, name: &AccountName) -> bool {
        self.rules >= 8 && matches!(name.to_string().split_once('-'), Some(("payments" | "clearing", _)))
    }

    fn is_ordinary_customer(&self, participant: u32) -> bool {
        self.rules_7.customers.contains_key(&participant)
            && !self.has_right(participant, LedgerRights::CUSTODY | LedgerRights::COORDINATE)
    }

    pub(super) fn add_account(&mut self, name: AccountName, participant: u32) -> AccountId {
        self.ledger.opened.push((name, participant));
        AccountId(FIRST + u32::try_from(self.ledger.opened.len() - 1).expect("few"))
    }

    /// Where nothing is checked an order may name any number, so it is not an opened account's.
    fn has_orders_or_shares(&self, account: u32) -> bool {
        let mut orders = self.orders.iter().filter(|o| o.account == account);
        orders.any(|o| account < FIRST || self.checks(o.ask.instrument) != Checks::None)
            || self.positions.iter().any(|((of, _), shares)| *of == account && *shares != 0)
    }

    fn is_in_use(&self, account: u32) -> bool {
        let cash = |currency: &u16| self.cash(AccountId(account), CurrencyId(*currency));
        let has_money = self.currencies.keys().any(|currency| cash(currency) != (Money(0), Money(0)));
        let has_holds = self.ledger.holds.iter().any(|hold| [hold.debit, hold.credit].contains(&account));
        (has_money || has_holds || self.has_orders_or_shares(account))
            && self.fault != Some(Fault::AccountInUseCloses)
    }

    pub(super) fn has_bounds(&self, account: u32, currency: u16) -> bool {
        self.ledger.bounds.contains_key(&(account, currency))
    }

    fn has_right(&self, participant: u32, right: u8) -> bool {
        self.ledger.rights.get(&participant).is_some_and(|rights| rights.bits & right != 0)
    }

    pub(super) fn set_ledger_rights(&mut self, c: &SetLedgerRights) -> Result<(), RejectReason> {
        let before = self.ledger.rights.get(&{ c.participant }.0).map_or(0, |rights| rights.bits);
        let source = |bit: u8| if self.unchanged() & bit == 0 { c.rights.bits } else { before };
        let rights = LedgerRights { bits: (0..8).map(|place| source(1 << place) & 1 << place).sum() };
        if rights.bits >= if self.rules >= 10 { 16 } else { 8 } {
            return Err(RejectReason::OutOfRange);
        }
        self.announce_participant(c.participant, c.act)?;
        self.ledger.rights.insert({ c.participant }.0, rights);
        Ok(())
    }

    fn unchanged(&self) -> u8 {
        self.attached.get().value().filter(|_| self.rules >= 11).map_or(0, |Unchanged(bits)| bits)
    }

    // §5: room.

    fn places_of(&self, account: u32) -> u32 {
        let currencies = self.ledger.currencies.iter().filter(|(of, _)| *of == account).count();
        u32::try_from(currencies.max(1)).expect("few")
    }

    /// Whether the participant may take another place.
    pub(super) fn has_place(&self, participant: u32) -> bool {
        let (mut own, mut all) = (0, 0);
        for (account, (_, owner)) in (FIRST..).zip(&self.ledger.opened) {
            let places = self.places_of(account);
            own += if *owner == participant { places } else { 0 };
            all += places;
        }
        let places = self.limits.names.saturating_mul(16).min(1 << 27);
        own < places.saturating_sub(all)
    }

    /// Whether there is room for money in this currency.
    pub(super) fn has_room_for(&self, account: u32, currency: u16) -> bool {
        let is_first = !self.ledger.currencies.iter().any(|(of, _)| *of == account);
        match account.checked_sub(FIRST) {
            None => true,
            Some(_) if is_first || self.ledger.currencies.contains(&(account, currency)) => true,
            Some(at) => self.has_place(self.ledger.opened[at as usize].1),
        }
    }

    /// The account uses the currency from now on.
    pub(super) fn use_currency(&mut self, account: u32, currency: u16) {
        if account >= FIRST {
            self.ledger.currencies.insert((account, currency));
        }
    }

    fn may_add_hold(&self, participant: u32) -> bool {
        let taken = self.ledger.holds.iter().filter(|hold| hold.used.participant == participant).count();
        self.has_room_for_hold(participant) && self.is_within_share(participant, taken, |terms| terms.holds)
    }

    fn has_room_for_hold(&self, participant: u32) -> bool {
        let all = u32::try_from(self.ledger.holds.len()).expect("few");
        let own = self.ledger.holds.iter().filter(|hold| hold.used.participant == participant).count();
        u32::try_from(own).expect("few") < self.limits.names - all
    }

    // For the generator and the comparison.

    /// The accounts that clients have opened, with their participants.
    pub fn opened_accounts(&self) -> Vec<(AccountId, AccountName, ParticipantId)> {
        let opened = (FIRST..).zip(&self.ledger.opened);
        opened.map(|(number, (name, owner))| (AccountId(number), *name, ParticipantId(*owner))).collect()
    }

    /// All open holds, by request.
    pub fn holds(&self) -> Vec<HoldState> {
        let holds = self.ledger.holds.iter().map(|hold| {
            let Hold { debit, credit, currency, amount, expires, .. } = *hold;
            (hold.used.participant, hold.used.id, debit, credit, currency, amount, expires)
        });
        holds.collect()
    }

    pub fn recallable_ids(&self) -> &[RecalledId] {
        &self.ledger.recallable
    }

    /// The last request whose id is forgotten; 0 if none is.
    pub fn forgotten_request(&self) -> u64 {
        self.ledger.forgotten
    }
}

fn is_number(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit())
}
