//! Checks whether an account may pay or receive an amount (docs/reference/ledger.md, section 3). The checks
//! only read, so an operation can run all of them before it changes anything.

use super::Hold;
use super::responses::{Rejection, Request, of_leg};
use crate::Ledger;
use crate::limits::MAX_MONEY;
use exchange_messages::batch::{Action, LedgerRights, NO_HIGHEST, NO_LOWEST, RefusalDetail};
use exchange_messages::event::RejectReason;
use exchange_messages::keys::Scopes;
use exchange_messages::terms::{AccountStatus, AmountRule, Overdraft};
use exchange_messages::{
    AccountId, AccountName, AttachmentKind, CurrencyId, ExchangeRules, Money, ParticipantId,
};

/// A debit account that has passed the ownership and status checks.
#[derive(Clone, Copy, Debug)]
pub(super) struct Payer {
    pub(super) account: AccountId,
    overdraft: Overdraft,
    /// Set when the debit repairs a cross-cluster transfer that this cluster's books are missing. The money
    /// has already left, so the debit ignores the account's status and lower bound.
    is_forced: bool,
    /// Set if a custodian is debiting another participant's account. A custodian cannot use the owner's
    /// credit limit.
    pub(super) is_foreign: bool,
}

impl Ledger {
    #[inline]
    pub(super) fn check_currency(&self, currency: CurrencyId) -> Result<(), RejectReason> {
        self.accounts.currency(currency).map(|_| ()).ok_or(RejectReason::UnknownCurrency)
    }

    /// Finds and checks the debit account. It must belong to the requesting participant, unless that
    /// participant is a custodian. If the account has moved, the rejection identifies its new cluster.
    #[inline]
    pub(super) fn find_payer(&self, name: &AccountName, request: &Request<'_>) -> Result<Payer, Rejection> {
        let account = self.find_account(name).ok_or(RejectReason::UnknownAccount)?;
        let terms = self.accounts.terms(account).ok_or(RejectReason::UnknownAccount)?;
        let is_foreign = terms.participant != request.participant;
        if is_foreign {
            self.check_custody(terms.overdraft, request)?;
        }
        let is_forced = request.rebook.is_some();
        if terms.status == AccountStatus::Open || is_forced {
            return Ok(Payer { account, overdraft: terms.overdraft, is_forced, is_foreign });
        }
        Err(match self.moved.get(&account) {
            Some(&moved_to) => Rejection { moved_to, ..RejectReason::AccountMoved.into() },
            None => RejectReason::AccountStatus.into(),
        })
    }

    /// Checks that a request may debit another participant's account. Even a custodian may not debit an
    /// account with an overdraft, such as a clearing or transit account.
    #[cold]
    fn check_custody(&self, overdraft: Overdraft, request: &Request<'_>) -> Result<(), Rejection> {
        let is_plain = !matches!(request.operation.action, Action::Remit(_)) && request.rebook.is_none();
        let is_custodian = self.settings.has_right(request.participant, LedgerRights::CUSTODY);
        if !is_custodian || !is_plain || overdraft == Overdraft::Allowed {
            Err(RejectReason::AccountNotPermitted.into())
        } else if !request.sender.scopes.includes(Scopes::WITHDRAW) {
            Err(RefusalDetail::KeyNotPermitted.into())
        } else {
            Ok(())
        }
    }

    /// Finds and checks the credit account of a transfer.
    #[inline]
    pub(super) fn find_payee(
        &self,
        name: &AccountName,
        request: &Request<'_>,
    ) -> Result<AccountId, Rejection> {
        let (account, terms) = self.find_receiver(name, request)?;
        if terms.participant != request.participant && !request.sender.scopes.includes(Scopes::WITHDRAW) {
            return Err(RefusalDetail::KeyNotPermitted.into());
        }
        if terms.overdraft == Overdraft::Allowed && self.is_transit_account(account) {
            // A transit account tracks the money exchanged with another cluster, and only its owner may pay
            // into it. The owner also books credits on behalf of other clusters' clients (marked by
            // `Partner`), and those must not reach a transit account either.
            let is_for_client = request.operation.attachments.get(AttachmentKind::Partner).is_some();
            if terms.participant != request.participant || is_for_client {
                return Err(RefusalDetail::TransitAccount.into());
            }
        }
        Ok(account)
    }

    /// Checks that the request's API key may post this hold. Posting is what moves the money, so it needs
    /// `WITHDRAW` if either account belongs to another participant.
    #[inline]
    pub(super) fn check_scopes_of_post(
        &self,
        hold: &Hold,
        request: &Request<'_>,
    ) -> Result<(), RefusalDetail> {
        let is_permitted = request.sender.scopes.includes(Scopes::WITHDRAW)
            || !self.rules.checks_scopes_of_posts()
            || self.owns_account(hold.participant, hold.debit)
                && self.owns_account(hold.participant, hold.credit);
        if is_permitted { Ok(()) } else { Err(RefusalDetail::KeyNotPermitted) }
    }

    #[inline]
    pub(super) fn owns_account(&self, participant: ParticipantId, account: AccountId) -> bool {
        self.accounts.terms(account).is_some_and(|terms| terms.participant == participant)
    }

    /// Whether the participant is a customer (created at runtime) that has neither of the ledger rights meant
    /// for services, `CUSTODY` and `COORDINATE`.
    pub(super) fn is_ordinary_customer(&self, participant: ParticipantId) -> bool {
        let has = |right| self.settings.has_right(participant, right);
        self.first_account(participant).is_some()
            && !has(LedgerRights::CUSTODY)
            && !has(LedgerRights::COORDINATE)
    }

    /// Finds an account and checks that its status allows credits.
    #[inline]
    pub(super) fn find_receiver(
        &self,
        name: &AccountName,
        request: &Request<'_>,
    ) -> Result<(AccountId, super::AccountTerms), RejectReason> {
        let account = self.find_account(name).ok_or(RejectReason::UnknownAccount)?;
        let terms = self.accounts.terms(account).ok_or(RejectReason::UnknownAccount)?;
        let receives = match terms.status {
            AccountStatus::Open => true,
            // A moved account accepts money only if it can be forwarded to the account's new cluster.
            AccountStatus::ReceiveOnly => {
                self.moved.get(&account).is_none_or(|via| self.takes_for_cluster(*via))
            }
            AccountStatus::Frozen | AccountStatus::Closed => false,
        };
        if receives || request.rebook.is_some() {
            Ok((account, terms))
        } else {
            Err(RejectReason::AccountStatus)
        }
    }

    /// Checks a positive `amount` against the payer's available balance and lower bound. Returns the amount
    /// to debit, which `UpToAvailable` may reduce.
    #[inline]
    pub(super) fn payable(
        &self,
        payer: Payer,
        currency: CurrencyId,
        amount: Money,
        rule: AmountRule,
    ) -> Result<Money, RejectReason> {
        let available = self.accounts.cash(payer.account, currency).available.0;
        let lowest = match self.settings.bounds.get(&(payer.account, currency)) {
            _ if payer.is_forced => -MAX_MONEY.0,
            Some(bounds) if payer.is_foreign => bounds.lowest.0.max(0),
            Some(bounds) if bounds.lowest != NO_LOWEST => bounds.lowest.0,
            _ if payer.overdraft == Overdraft::Allowed => -MAX_MONEY.0,
            _ => 0,
        };
        match rule {
            AmountRule::UpToAvailable if available > lowest.max(0) => {
                Ok(amount.min(Money(available - lowest.max(0))))
            }
            AmountRule::Exact if available - amount.0 >= lowest => Ok(amount),
            AmountRule::UpToAvailable | AmountRule::Exact => Err(RejectReason::InsufficientFunds),
        }
    }

    /// Checks that a credit keeps the balance within its upper bound. Incoming holds count too, because
    /// posting a hold is never rejected for exceeding the bound.
    #[inline]
    pub(super) fn check_upper_bound(
        &self,
        account: AccountId,
        currency: CurrencyId,
        amount: Money,
        request: &Request<'_>,
    ) -> Result<(), RefusalDetail> {
        let Some(bounds) = self.settings.bounds.get(&(account, currency)) else { return Ok(()) };
        let cash = self.accounts.cash(account, currency);
        let incoming = if self.rules.bounds_count_all_holds() {
            self.settings.incoming.get(&(account, currency)).copied().unwrap_or_default()
        } else {
            bounds.incoming
        };
        let after = [cash.withheld, incoming, amount]
            .iter()
            .fold(cash.available.0, |sum, more| sum.saturating_add(more.0));
        let is_within = bounds.highest == NO_HIGHEST || after <= bounds.highest.0;
        if is_within || request.rebook.is_some() { Ok(()) } else { Err(RefusalDetail::UpperBound) }
    }

    /// Checks that each account has a balance slot for this currency, or can get one.
    #[inline]
    pub(super) fn check_places(&self, accounts: &[AccountId], currency: CurrencyId) -> Result<(), Rejection> {
        for (at, account) in accounts.iter().enumerate() {
            if self.accounts.opened.lacks_place(*account, currency) {
                return Err(of_leg(at as u8 + 1)(RejectReason::BookFull));
            }
        }
        Ok(())
    }
}
