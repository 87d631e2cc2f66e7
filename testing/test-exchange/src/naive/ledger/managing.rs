//! §1 and §8: what owners do with their accounts and keys.

use super::requests::Request;
use super::{Bounds, FIRST, MOST, Refusal};
use crate::naive::Model;
use crate::naive::keys::Key;
use exchange_messages::batch::{
    AddKey, LedgerRights, NO_HIGHEST, NO_LOWEST, RefusalDetail, SetBounds, SetStatus,
};
use exchange_messages::event::{AccountOpened, AccountStatusChanged, RejectReason};
use exchange_messages::terms::AccountStatus;
use exchange_messages::{AccountId, AccountName, ParticipantId};
use wire::SessionId;
use wire::operators::OperatorAction;

impl Model {
    pub(super) fn open_account(&mut self, request: &Request<'_>, name: AccountName) -> Result<(), Refusal> {
        self.check_unused_name(&name)?;
        if self.is_deceptive_name(&name) && request.rebook().is_none() {
            return Err(RejectReason::OutOfRange.into());
        }
        let is_closed = self.is_closed_name(&name, request.participant)
            || self.is_service_name(&name) && self.is_ordinary_customer(request.participant);
        if (is_closed || self.is_reserved_name(&name, request.participant)) && request.rebook().is_none() {
            return Err(RefusalDetail::ReservedName.into());
        }
        let own = self.opened_accounts().into_iter().filter(|(.., owner)| owner.0 == request.participant);
        let taken = own.map(|(account, ..)| self.places_of(account.0) as usize).sum();
        if !self.has_place(request.participant)
            || !self.is_within_share(request.participant, taken, |terms| terms.accounts)
        {
            return Err(RejectReason::BookFull.into());
        }
        let account = self.add_account(name, request.participant);
        let participant = ParticipantId(request.participant);
        self.report(request.session, AccountOpened { account, participant, name, request: request.id });
        Ok(())
    }

    /// An account that the participant may manage.
    fn managed(&self, request: &Request<'_>, name: &AccountName) -> Result<u32, Refusal> {
        let account = self.account_named(name).ok_or(RejectReason::UnknownAccount)?;
        if self.account_owner(account.0) != Some(request.participant) {
            return Err(RejectReason::AccountNotPermitted.into());
        }
        if account.0 < FIRST || self.is_transit_account(account.0) {
            return Err(RejectReason::NotPermitted.into());
        }
        self.check_not_moved(account.0)?;
        if self.status_of(account).0 == AccountStatus::Closed {
            return Err(RejectReason::AccountStatus.into());
        }
        Ok(account.0)
    }

    /// The answer to an operation that moves no money. Those about keys name account 0.
    pub(super) fn answer_change(&mut self, request: &Request<'_>, account: u32) {
        let (account, act) = (AccountId(account), OperatorAction::default());
        let (status, overdraft) = self.status_of(account);
        self.report(
            request.session,
            AccountStatusChanged { account, status, overdraft, reserved: [0; 2], act },
        );
    }

    pub(super) fn set_own_status(&mut self, request: &Request<'_>, c: &SetStatus) -> Result<(), Refusal> {
        let account = self.managed(request, &c.account)?;
        let (before, overdraft) = self.status_of(AccountId(account));
        if before != AccountStatus::Open && !self.ledger.restricted_by_owner.contains(&account) {
            return Err(RefusalDetail::SetByOperator.into());
        }
        if c.status == AccountStatus::Closed && self.is_in_use(account) {
            return Err(RejectReason::AccountInUse.into());
        }
        self.ledger.status.insert(account, (c.status, overdraft));
        self.ledger.restricted_by_owner.insert(account);
        self.changed_statuses.insert(account);
        self.answer_change(request, account);
        Ok(())
    }

    pub(super) fn set_bounds(&mut self, request: &Request<'_>, c: &SetBounds) -> Result<(), Refusal> {
        let lowest = Some(c.lowest).filter(|bound| *bound != NO_LOWEST).map(|bound| bound.0);
        let highest = Some(c.highest).filter(|bound| *bound != NO_HIGHEST).map(|bound| bound.0);
        let is_in_range = [lowest, highest].iter().flatten().all(|bound| (-MOST..=MOST).contains(bound));
        if !is_in_range || { c.lowest } > { c.highest } {
            return Err(RejectReason::OutOfRange.into());
        }
        let currency = self.check_currency(c.currency)?;
        let account = self.managed(request, &c.account)?;
        if lowest.is_some_and(|bound| bound < 0) && !self.has_right(request.participant, LedgerRights::CREDIT)
        {
            return Err(RefusalDetail::NoCreditRight.into());
        }
        self.check_room_of_legs(&[account], currency)?;
        self.use_currency(account, currency);
        if lowest.is_none() && highest.is_none() && self.incoming((account, currency), false) == 0 {
            self.ledger.bounds.remove(&(account, currency));
        } else {
            self.ledger.bounds.insert((account, currency), Bounds { lowest, highest });
        }
        self.answer_change(request, account);
        Ok(())
    }

    pub(super) fn describe(&mut self, request: &Request<'_>, name: &AccountName) -> Result<(), Refusal> {
        let account = self.managed(request, name)?;
        self.answer_change(request, account);
        Ok(())
    }

    pub(super) fn add_own_key(&mut self, request: &Request<'_>, c: &AddKey) -> Result<(), Refusal> {
        let own = *self.key(request.session).ok_or(RefusalDetail::KeyNotPermitted)?;
        let key = Key::new(request.participant, c.scopes, c.expires, c.token);
        let end = |key: &Key| if key.expires == 0 { u64::MAX } else { key.expires };
        if end(&key) > end(&own) || !own.scopes.includes(key.scopes) {
            return Err(RefusalDetail::KeyNotPermitted.into());
        }
        let count = self
            .keys
            .iter()
            .zip(self.keys())
            .filter(|(other, (_, is_valid))| {
                other.participant == key.participant && (*is_valid || self.rules < 7)
            })
            .count();
        if count >= 1_000 || !self.is_within_share(key.participant, count, |terms| terms.keys) {
            return Err(RejectReason::OpenOrdersLimit.into());
        }
        self.check_key(&key)?;
        self.answer_change(request, 0);
        self.add_key(Key { maker: (self.rules >= 11).then_some(request.session), ..key });
        Ok(())
    }

    pub(super) fn remove_own_key(&mut self, request: &Request<'_>, key: SessionId) -> Result<(), Refusal> {
        self.key(request.session).ok_or(RefusalDetail::KeyNotPermitted)?;
        self.key(key).filter(|key| key.participant == request.participant).ok_or(RejectReason::OutOfRange)?;
        self.answer_change(request, 0);
        Ok(self.revoke_key(key)?)
    }
}
