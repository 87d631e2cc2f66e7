//! §3 and §4: transfers and holds.

use super::clusters::Received;
use super::requests::Request;
use super::{Hold, MOST, Refusal, of_leg};
use crate::naive::{Fault, Model};
use exchange_messages::batch::{ForwardStep, Label, LedgerRights, RefusalDetail, Resolve, Transfer};
use exchange_messages::command::VoidHold;
use exchange_messages::event::{HoldResolved, LegPosted, MoneyTransferred, RejectReason};
use exchange_messages::keys::Scopes;
use exchange_messages::terms::{AccountStatus, AmountRule, HoldAction, Overdraft, TransferMode};
use exchange_messages::{AccountId, AccountName, ClOrdId, CurrencyId, Money};
use wire::{Nanos, SessionId};

impl Model {
    /// The checks of an account that pays.
    pub(super) fn payer(&self, request: &Request<'_>, name: &AccountName) -> Result<u32, Refusal> {
        let account = self.account_named(name).ok_or(RejectReason::UnknownAccount)?;
        let (status, overdraft) = self.status_of(account);
        if self.account_owner(account.0) != Some(request.participant) {
            let may_take = self.has_right(request.participant, LedgerRights::CUSTODY)
                && overdraft == Overdraft::Refused
                && request.kind != 0x34
                && request.rebook().is_none();
            if !may_take {
                return Err(RejectReason::AccountNotPermitted.into());
            }
            if !request.scopes.includes(Scopes::WITHDRAW) {
                return Err(RefusalDetail::KeyNotPermitted.into());
            }
        }
        if status == AccountStatus::Open || request.rebook().is_some() {
            return Ok(account.0);
        }
        self.check_not_moved(account.0)?;
        Err(RejectReason::AccountStatus.into())
    }

    /// An account whose status lets it receive.
    pub(super) fn receiver(&self, request: &Request<'_>, name: &AccountName) -> Result<u32, Refusal> {
        let account = self.account_named(name).ok_or(RejectReason::UnknownAccount)?.0;
        let moved_to = self.ledger.moved.get(&account);
        let may = self.receives(account) && moved_to.is_none_or(|via| self.is_cluster(*via));
        if may || request.rebook().is_some() { Ok(account) } else { Err(RejectReason::AccountStatus.into()) }
    }

    /// The checks of an account that receives a transfer.
    fn payee(&self, request: &Request<'_>, name: &AccountName) -> Result<u32, Refusal> {
        let account = self.receiver(request, name)?;
        let is_own = self.account_owner(account) == Some(request.participant);
        if !is_own && !request.scopes.includes(Scopes::WITHDRAW) {
            return Err(RefusalDetail::KeyNotPermitted.into());
        }
        if self.is_transit_account(account) && (!is_own || request.partner().is_some()) {
            return Err(RefusalDetail::TransitAccount.into());
        }
        Ok(account)
    }

    pub(super) fn receives(&self, account: u32) -> bool {
        matches!(self.status_of(AccountId(account)).0, AccountStatus::Open | AccountStatus::ReceiveOnly)
    }

    /// How much of an amount the account can pay.
    pub(super) fn payable(
        &self,
        request: &Request<'_>,
        (account, currency): (u32, u16),
        amount: i128,
        rule: AmountRule,
    ) -> Result<i128, RejectReason> {
        let available = self.cash(AccountId(account), CurrencyId(currency)).0.0;
        let has_overdraft = self.status_of(AccountId(account)).1 == Overdraft::Allowed;
        let bound = self.ledger.bounds.get(&(account, currency)).and_then(|bounds| bounds.lowest);
        let mut lowest = bound.unwrap_or(if has_overdraft { -MOST } else { 0 });
        if request.rebook().is_some() {
            lowest = -MOST;
        }
        if rule == AmountRule::UpToAvailable || self.account_owner(account) != Some(request.participant) {
            lowest = lowest.max(0);
        }
        let paid = if rule == AmountRule::Exact { amount } else { amount.min(available - lowest) };
        if paid > 0 && available - paid >= lowest { Ok(paid) } else { Err(RejectReason::InsufficientFunds) }
    }

    fn check_upper_bound(&self, request: &Request<'_>, of: (u32, u16), amount: i128) -> Result<(), Refusal> {
        let Some(highest) = self.ledger.bounds.get(&of).and_then(|bounds| bounds.highest) else {
            return Ok(());
        };
        let incoming = if self.fault == Some(Fault::UpperBoundIgnoresHolds) {
            0
        } else {
            self.incoming(of, self.rules >= 7)
        };
        let after = self.money.get(&of).copied().unwrap_or(0) + incoming + amount;
        if after <= highest || request.rebook().is_some() {
            Ok(())
        } else {
            Err(RefusalDetail::UpperBound.into())
        }
    }

    pub(super) fn check_currency(&self, currency: CurrencyId) -> Result<u16, RejectReason> {
        self.currencies.contains_key(&currency.0).then_some(currency.0).ok_or(RejectReason::UnknownCurrency)
    }

    /// Whether each leg has room for money in this currency.
    pub(super) fn check_room_of_legs(&self, accounts: &[u32], currency: u16) -> Result<(), Refusal> {
        let lacking = (1..).zip(accounts).find(|(_, account)| !self.has_room_for(**account, currency));
        lacking.map_or(Ok(()), |(leg, _)| Err(of_leg(leg)(RejectReason::BookFull)))
    }

    pub(super) fn transfer(&mut self, request: &Request<'_>, c: &Transfer) -> Result<i128, Refusal> {
        let (amount, rule) = match request.rebook().map(|rebook| { rebook.amount }.0) {
            Some(moved) if moved != 0 => (moved, AmountRule::Exact),
            _ => ({ c.amount }.0, c.rule),
        };
        if !(1..=MOST).contains(&amount) {
            return Err(RejectReason::OutOfRange.into());
        }
        let currency = self.check_currency(c.currency)?;
        let debit = self.payer(request, &c.debit).map_err(of_leg(1))?;
        let credit = self.payee(request, &c.credit).map_err(of_leg(2))?;
        if debit == credit {
            return Err(of_leg(2)(RejectReason::Unbalanced));
        }
        let is_forwarded = request.partner().map_or(c.code != 0, |partner| partner.is_forwarded != 0);
        if is_forwarded && self.ledger.moved.get(&credit) == Some(&debit) {
            return Err(of_leg(2)(RejectReason::AccountStatus));
        }
        let amount = self.payable(request, (debit, currency), amount, rule).map_err(of_leg(1))?;
        self.check_upper_bound(request, (credit, currency), amount).map_err(of_leg(2))?;
        self.check_room_of_legs(&[debit, credit], currency)?;
        let is_hold = c.mode == TransferMode::Hold;
        if is_hold && !self.may_add_hold(request.participant) {
            return Err(RejectReason::BookFull.into());
        }
        self.use_currency(debit, currency);
        self.use_currency(credit, currency);
        let (label, mut expires) = (self.kept(c.code, c.reference), 0);
        if is_hold {
            if c.timeout != 0 {
                expires = self.now.saturating_add(u64::from(c.timeout) * 1_000_000_000);
            }
            let hold = self.new_hold(request, (debit, credit), (currency, amount), label);
            self.ledger.holds.push(Hold { expires, ..hold });
        } else {
            *self.money.entry((debit, currency)).or_default() -= amount;
            *self.money.entry((credit, currency)).or_default() += amount;
        }
        let (debit_available, debit_withheld) = self.cash(AccountId(debit), c.currency);
        let body = MoneyTransferred {
            id: c.id,
            debit: AccountId(debit),
            credit: AccountId(credit),
            currency: c.currency,
            code: c.code,
            mode: c.mode,
            reserved: [0; 3],
            amount: Money(amount),
            debit_available,
            debit_withheld,
            credit_available: self.cash(AccountId(credit), c.currency).0,
            expires: Nanos(expires),
            reference: c.reference,
        };
        let is_own = self.account_owner(debit) == Some(request.participant);
        match request.compact.filter(|_| is_own && !is_hold) {
            Some(may_join) => self.report_compactly(request.session, body, may_join),
            None => self.report(request.session, body),
        }
        if !is_hold {
            let origin = (request.participant, c.id, ForwardStep::Transfer);
            self.forward(Received { account: credit, currency, amount, origin, label });
        }
        Ok(amount)
    }

    pub(super) fn transfer_legs(
        &mut self,
        request: &Request<'_>,
        currency_id: CurrencyId,
        legs: &[(AccountName, Money)],
        label: Label,
    ) -> Result<i128, Refusal> {
        let currency = self.check_currency(currency_id)?;
        let mut accounts: Vec<u32> = Vec::new();
        for (leg, (name, Money(amount))) in (1..).zip(legs) {
            let account =
                self.check_leg(request, (name, currency, *amount), &accounts).map_err(of_leg(leg))?;
            accounts.push(account);
        }
        let amounts: Vec<i128> = legs.iter().map(|(_, amount)| amount.0).collect();
        if amounts.iter().sum::<i128>() != 0 {
            return Err(RejectReason::Unbalanced.into());
        }
        self.check_room_of_legs(&accounts, currency)?;
        for (nth, (account, amount)) in (1..).zip(accounts.iter().zip(&amounts)) {
            self.use_currency(*account, currency);
            *self.money.entry((*account, currency)).or_default() += amount;
            let (account, amount) = (AccountId(*account), Money(*amount));
            let (available, withheld) = self.cash(account, currency_id);
            let (id, currency, total) = (request.id, currency_id, legs.len() as u8);
            let body = LegPosted { id, account, currency, nth, total, amount, available, withheld };
            self.report(request.session, body);
        }
        let origin = (request.participant, request.id, ForwardStep::Transfer);
        for (&account, &amount) in accounts.iter().zip(&amounts) {
            self.forward(Received { account, currency, amount, origin, label });
        }
        Ok(amounts.iter().map(|amount| amount.max(&0)).sum())
    }

    fn check_leg(
        &self,
        request: &Request<'_>,
        (name, currency, amount): (&AccountName, u16, i128),
        earlier: &[u32],
    ) -> Result<u32, Refusal> {
        if amount == 0 || !(-MOST..=MOST).contains(&amount) {
            return Err(RejectReason::OutOfRange.into());
        }
        let account = if amount < 0 { self.payer(request, name)? } else { self.payee(request, name)? };
        if earlier.contains(&account) {
            return Err(RejectReason::Unbalanced.into());
        }
        if amount < 0 {
            self.payable(request, (account, currency), -amount, AmountRule::Exact)?;
        } else {
            self.check_upper_bound(request, (account, currency), amount)?;
        }
        Ok(account)
    }

    /// A hold without a timeout.
    pub(super) fn new_hold(
        &self,
        request: &Request<'_>,
        (debit, credit): (u32, u32),
        (currency, amount): (u16, i128),
        label: Label,
    ) -> Hold {
        Hold {
            used: request.used(self.seq, Ok(amount)),
            session: if request.rebook().is_some() { SessionId(0) } else { request.session },
            debit,
            credit,
            currency,
            amount,
            expires: 0,
            is_sent: false,
            is_bounded: self.ledger.bounds.contains_key(&(credit, currency)),
            label,
        }
    }

    /// What is kept of a request's code and reference.
    pub(super) fn kept(&self, code: u16, reference: [u8; 16]) -> Label {
        if self.rules >= 6 { Label { code, reference } } else { Label::default() }
    }

    /// Money that holds withhold.
    pub(in crate::naive) fn held(&self, account: u32, currency: u16) -> i128 {
        let holds = self.ledger.holds.iter();
        holds.filter(|hold| (hold.debit, hold.currency) == (account, currency)).map(|hold| hold.amount).sum()
    }

    /// The open holds for a balance that were made while it had bounds, or `all` of them.
    pub(super) fn incoming(&self, of: (u32, u16), all: bool) -> i128 {
        let holds = self.ledger.holds.iter();
        holds
            .filter(|hold| (all || hold.is_bounded) && (hold.credit, hold.currency) == of)
            .map(|hold| hold.amount)
            .sum()
    }

    pub(super) fn resolve(&mut self, request: &Request<'_>, c: &Resolve) -> Result<i128, Refusal> {
        let amount = { c.amount }.0;
        let valid = match c.action {
            HoldAction::Post => amount >= 0,
            HoldAction::Void => amount == 0,
            HoldAction::Expire => false,
        };
        if !valid {
            return Err(RejectReason::OutOfRange.into());
        }
        let (now, late) = (self.now, self.hold_delay());
        let found = self.ledger.holds.iter().position(|hold| {
            (hold.used.participant, hold.used.id, hold.is_sent) == (request.participant, c.hold, false)
                && (hold.expires == 0 || hold.expires.saturating_add(late) > now)
        });
        let at = found.ok_or(RejectReason::UnknownHold)?;
        let Hold { amount: held, debit, credit, .. } = self.ledger.holds[at];
        let is_own =
            [debit, credit].map(|account| self.account_owner(account)) == [Some(request.participant); 2];
        if self.rules >= 8
            && c.action == HoldAction::Post
            && !is_own
            && !request.scopes.includes(Scopes::WITHDRAW)
        {
            return Err(RefusalDetail::KeyNotPermitted.into());
        }
        if amount > held {
            return Err(RejectReason::OutOfRange.into());
        }
        let posted = if c.action == HoldAction::Post && amount == 0 { held } else { amount };
        self.end_hold(at, posted, c.action, Some(request), 0);
        Ok(posted)
    }

    pub(in crate::naive) fn void_hold(&mut self, c: &VoidHold) -> Result<(), RejectReason> {
        if self.rules < 8 {
            return Err(RejectReason::OutOfRange);
        }
        let debit = self.account_named(&c.account).ok_or(RejectReason::UnknownAccount)?.0;
        let owner = self.account_owner(debit).expect("the account exists");
        let found = self.ledger.holds.iter().position(|hold| {
            (hold.used.participant, hold.used.id, hold.debit, hold.is_sent) == (owner, c.hold, debit, false)
        });
        let at = found.ok_or(RejectReason::UnknownHold)?;
        let is_of_service = [debit, self.ledger.holds[at].credit].into_iter().any(|account| {
            self.account_owner(account) == Some(owner)
                && self.name_of(account).is_some_and(|name| self.is_service_name(&name))
        });
        if is_of_service || !self.is_ordinary_customer(owner) {
            return Err(RejectReason::NotPermitted);
        }
        self.end_hold(at, 0, HoldAction::Void, None, 0);
        self.announce_nothing(c.act);
        Ok(())
    }

    /// Without a request, the session that has asked for the hold gets the report.
    pub(super) fn end_hold(
        &mut self,
        at: usize,
        posted: i128,
        action: HoldAction,
        request: Option<&Request<'_>>,
        reason: u8,
    ) {
        let hold = self.ledger.holds.remove(at);
        let moved =
            if self.fault == Some(Fault::PartialPostMovesAll) && posted != 0 { hold.amount } else { posted };
        *self.money.entry((hold.debit, hold.currency)).or_default() -= moved;
        *self.money.entry((hold.credit, hold.currency)).or_default() += moved;
        let (debit, credit, currency) =
            (AccountId(hold.debit), AccountId(hold.credit), CurrencyId(hold.currency));
        let (debit_available, debit_withheld) = self.cash(debit, currency);
        let (session, id) = request.map_or((hold.session, ClOrdId::default()), |r| (r.session, r.id));
        self.report(
            session,
            HoldResolved {
                id,
                hold: hold.used.id,
                debit,
                credit,
                currency,
                action,
                reserved: [reason, 0, 0, 0, 0],
                posted: Money(posted),
                released: Money(hold.amount - posted),
                debit_available,
                debit_withheld,
                credit_available: self.cash(credit, currency).0,
            },
        );
        let received = |account, amount, step| Received {
            account,
            currency: hold.currency,
            amount,
            origin: (hold.used.participant, hold.used.id, step),
            label: hold.label,
        };
        self.forward(received(hold.credit, posted, ForwardStep::Post));
        // The exchange itself had sent it on.
        if hold.session.0 != 0 {
            self.forward(received(hold.debit, hold.amount - posted, ForwardStep::Release));
        }
    }

    /// A planted fault: how late holds expire, in nanoseconds.
    fn hold_delay(&self) -> u64 {
        if self.fault == Some(Fault::HoldExpiresLate) { 100_000_000 } else { 0 }
    }

    /// Before each command.
    pub(in crate::naive) fn expire_holds(&mut self) {
        let late = self.hold_delay();
        for _ in 0..if self.rules >= 6 { 10_000 } else { 100 } {
            let due = self.ledger.holds.iter().enumerate();
            let due =
                due.filter(|(_, hold)| hold.expires != 0 && hold.expires.saturating_add(late) <= self.now);
            let Some((at, _)) = due.min_by_key(|(_, hold)| (hold.expires, hold.used.first)) else { return };
            self.end_hold(at, 0, HoldAction::Expire, None, 0);
        }
    }
}
