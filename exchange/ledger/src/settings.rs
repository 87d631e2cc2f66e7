//! Ledger settings that only a few accounts and participants have, and the operations by which an owner
//! manages its accounts. Since rules version 6.

use super::responses::{Rejection, Request, Response};
use super::{AccountTerms, FIRST_ACCOUNT, Hold};
use crate::limits::MAX_MONEY;
use crate::{Context, Ledger, Parties};
use exchange_messages::batch::{
    Describe, HistoryId, LedgerRights, LinkState, NO_HIGHEST, NO_LOWEST, RefusalDetail, SetBounds, SetStatus,
};
use exchange_messages::event::{AccountStatusChanged, RejectReason};
use exchange_messages::terms::{AccountStatus, Overdraft};
use exchange_messages::{AccountId, AccountName, ClOrdId, CurrencyId, Money, ParticipantId};
use std::collections::{BTreeMap, BTreeSet};
use wire::SessionId;
use wire::operators::OperatorAction;

/// The bounds of a balance.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Bounds {
    pub(crate) lowest: Money,
    pub(crate) highest: Money,
    /// The total of the open incoming holds that were placed while the balance had bounds. Before rules
    /// version 7, only these count towards the upper bound.
    pub(crate) incoming: Money,
}

/// Ledger state that only a few accounts, participants or sessions have, and that is therefore kept in maps.
#[derive(Clone, Debug, Default)]
pub(crate) struct Settings {
    pub(crate) bounds: BTreeMap<(AccountId, CurrencyId), Bounds>,
    /// The total of all open incoming holds, for each balance that has any.
    pub(crate) incoming: BTreeMap<(AccountId, CurrencyId), Money>,
    /// Preserves the order of batches that are sent with `InOrder`. For each session, this is the token
    /// (batch number) of the latest such batch whose last operation was not rejected as retryable. If the
    /// next batch does not find its predecessor here, its operations that must follow the predecessor are
    /// rejected as retryable too.
    pub(crate) passed_batches: BTreeMap<SessionId, u64>,
    /// Accounts that their owner has frozen, or made receive only.
    pub(crate) restricted_by_owner: BTreeSet<AccountId>,
    pub(crate) rights: BTreeMap<ParticipantId, LedgerRights>,
    /// The transit accounts and their owners. Derived from account names and overdraft settings.
    pub(crate) transit: BTreeMap<AccountId, ParticipantId>,
    pub(crate) history: HistoryId,
    /// For each other cluster, the point in its history that this cluster's books depend on. The key is the
    /// transit account that represents that cluster.
    pub(crate) links: BTreeMap<AccountId, LinkState>,
    /// How many times a `MoveAccount` command has forwarded each balance to another cluster. The forwarded
    /// transfer's id derives from this count.
    pub(crate) moves: BTreeMap<(AccountId, CurrencyId), u32>,
    /// The amounts of forwarded transfers that a coordinator has rebooked, keyed by owner and transfer id. A
    /// restore from backup can lose both a client's payment to a moved account and the transfer that
    /// forwarded it to the account's new cluster. The coordinator then books that transfer again. If the
    /// client repeats its payment, this table keeps the money from being forwarded a second time.
    pub(crate) rebooked: BTreeMap<(ParticipantId, ClOrdId), Money>,
    /// The idempotency keys of operators' deposits and withdrawals, each with a hash of its command.
    pub(crate) movements: BTreeMap<ClOrdId, u64>,
}

impl Settings {
    #[inline]
    pub(super) fn has_right(&self, participant: ParticipantId, right: u8) -> bool {
        self.rights.get(&participant).is_some_and(|rights| rights.has(right))
    }

    #[inline]
    pub(super) fn count_incoming(&mut self, hold: &Hold, more: i128) {
        let balance = (hold.credit, hold.currency);
        let sum = self.incoming.entry(balance).or_default();
        sum.0 += more;
        if *sum == Money(0) {
            self.incoming.remove(&balance);
        }
        if hold.is_bounded
            && let Some(bounds) = self.bounds.get_mut(&balance)
        {
            bounds.incoming.0 += more;
        }
    }
}

impl Ledger {
    pub(super) fn set_own_status(
        &mut self,
        &SetStatus { account, status, .. }: &SetStatus,
        request: &Request<'_>,
        context: &mut Context<'_, impl Parties>,
    ) -> Result<(), Rejection> {
        let (account, terms) = self.find_managed(&account, request)?;
        if terms.status != AccountStatus::Open && !self.settings.restricted_by_owner.contains(&account) {
            return Err(RefusalDetail::SetByOperator.into());
        }
        if status == AccountStatus::Closed && self.is_in_use(account, &context.parties) {
            return Err(RejectReason::AccountInUse.into());
        }
        self.change_status(account, status, status.is_restricted());
        self.scratch.changed_statuses.push(account);
        self.respond_to_change(account, request, context);
        Ok(())
    }

    /// The accounts whose status their owners have set in the last batch, and that may not pay now. Each is listed
    /// once, in id order.
    #[inline]
    pub fn take_restricted_accounts(&mut self) -> Vec<AccountId> {
        let mut accounts = std::mem::take(&mut self.scratch.changed_statuses);
        if !accounts.is_empty() {
            accounts.retain(|it| self.accounts.terms(*it).is_some_and(|terms| terms.status.is_restricted()));
            accounts.sort_unstable();
            accounts.dedup();
        }
        accounts
    }

    /// Sets a balance's lower and upper bound. They restrict only later operations, so the balance may
    /// already be outside them.
    pub(super) fn set_bounds(
        &mut self,
        &SetBounds { account, currency, lowest, highest, .. }: &SetBounds,
        request: &Request<'_>,
        context: &mut Context<'_, impl Parties>,
    ) -> Result<(), Rejection> {
        let is_valid = |bound: Money, none| bound == none || (-MAX_MONEY.0..=MAX_MONEY.0).contains(&bound.0);
        if !is_valid(lowest, NO_LOWEST) || !is_valid(highest, NO_HIGHEST) || lowest > highest {
            return Err(RejectReason::OutOfRange.into());
        }
        self.check_currency(currency)?;
        let (account, _) = self.find_managed(&account, request)?;
        let gives_credit = lowest != NO_LOWEST && lowest < Money(0);
        if gives_credit && !self.settings.has_right(request.participant, LedgerRights::CREDIT) {
            return Err(RefusalDetail::NoCreditRight.into());
        }
        // Create the balance in this currency if the account has none yet. Every stored pair of bounds then
        // uses a balance slot, so the limit on those slots also caps the memory used for bounds.
        self.check_places(&[account], currency)?;
        self.change_cash(account, currency, 0, 0);
        let key = (account, currency);
        let incoming = self.settings.bounds.get(&key).map_or(Money(0), |bounds| bounds.incoming);
        let is_needed = (lowest, highest, incoming) != (NO_LOWEST, NO_HIGHEST, Money(0));
        self.change_bounds(key, is_needed.then_some(Bounds { lowest, highest, incoming }));
        self.respond_to_change(account, request, context);
        Ok(())
    }

    /// Replaces an account's metadata. The engine does not store metadata, and only echoes it in the response
    /// event.
    pub(super) fn describe_account(
        &mut self,
        &Describe { account, .. }: &Describe,
        request: &Request<'_>,
        context: &mut Context<'_, impl Parties>,
    ) -> Result<(), Rejection> {
        let (account, _) = self.find_managed(&account, request)?;
        self.respond_to_change(account, request, context);
        Ok(())
    }

    /// Finds an account and checks that the requesting participant may change its settings.
    fn find_managed(
        &self,
        name: &AccountName,
        request: &Request<'_>,
    ) -> Result<(AccountId, AccountTerms), Rejection> {
        let account = self.find_account(name).ok_or(RejectReason::UnknownAccount)?;
        let terms = self.accounts.terms(account).ok_or(RejectReason::UnknownAccount)?;
        if terms.participant != request.participant {
            return Err(RejectReason::AccountNotPermitted.into());
        }
        if account < FIRST_ACCOUNT || self.is_transit_account(account) {
            return Err(RejectReason::NotPermitted.into());
        }
        if let Some(&moved_to) = self.moved.get(&account) {
            return Err(Rejection { moved_to, ..RejectReason::AccountMoved.into() });
        }
        if terms.status == AccountStatus::Closed {
            return Err(RejectReason::AccountStatus.into());
        }
        Ok((account, terms))
    }

    /// Responds to an operation that moves no money, reporting the account's current status. `account` is 0
    /// for API key operations.
    pub(super) fn respond_to_change(
        &mut self,
        account: AccountId,
        request: &Request<'_>,
        context: &mut Context<'_, impl Parties>,
    ) {
        let terms = self.accounts.terms(account).map(|terms| (terms.status, terms.overdraft));
        let (status, overdraft) = terms.unwrap_or((AccountStatus::Open, Overdraft::Refused));
        let body = AccountStatusChanged {
            account,
            status,
            overdraft,
            reserved: [0; 2],
            act: OperatorAction::default(),
        };
        let action = request.operation.action;
        self.respond(context, request, Response::Executed, None, &body, |attached| {
            super::responses::add_action(attached, action);
        });
    }
}
