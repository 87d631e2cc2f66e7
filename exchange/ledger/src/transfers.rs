//! The basic ledger operations: opening accounts, transfers and holds (docs/reference/ledger.md, sections 3
//! and 4).
//!
//! A transfer's debits and credits always sum to zero. A hold is a two-phase transfer: it reserves the
//! payer's money until it is posted, is voided or expires. Each operation runs all its checks before it
//! changes anything, so a single rejected operation needs no rollback. The caller, `requests`, handles
//! idempotency.

use super::balances::account_number;
use super::changes::Movement;
use super::moved_accounts::Received;
use super::responses::{Rejection, Request, Response, add_label, of_leg};
use super::{HOUSE_ACCOUNTS, Hold, HoldKind, is_valid_name, strings};
use crate::limits::MAX_MONEY;
use crate::{Context, Ledger, Parties};
use exchange_messages::batch::{
    Custodian, ForwardStep, Label, Leg, Legs, MAX_BATCH_LEGS, Open, Origin, Partner, RefusalDetail, Resolve,
    Transfer,
};
use exchange_messages::customers::owner_in_name;
use exchange_messages::event::{AccountOpened, HoldResolved, LegPosted, MoneyTransferred, RejectReason};
use exchange_messages::strings::{AddString, AttachedStrings, IdString};
use exchange_messages::terms::{AmountRule, HoldAction, TransferMode};
use exchange_messages::{
    AccountId, AccountName, AttachmentKind, ClOrdId, CurrencyId, ExchangeRules, Money, ParticipantId,
};
use wire::{AttachmentBuffer, Attachments, Nanos, SessionId};

/// The maximum number of holds to expire before any one command. This bounds the delay to a few milliseconds.
const EXPIRED_AT_ONCE: usize = 10_000;
/// The value of `EXPIRED_AT_ONCE` before rules version 6.
const EXPIRED_AT_ONCE_BEFORE: usize = 100;

/// How a hold ends.
pub(super) struct HoldEnd<'a> {
    /// The amount moved to the credit account. The remainder is released to the debit account.
    pub(super) posted: Money,
    pub(super) action: HoldAction,
    /// The request by which the hold's participant posts or voids it. If `None`, the report goes to the
    /// session that placed the hold.
    pub(super) request: Option<&'a Request<'a>>,
    /// The reason code with which another cluster rejected the transfer; otherwise 0.
    pub(super) reason: u8,
}

impl Ledger {
    pub(crate) fn check_unused_name(&self, name: &AccountName) -> Result<(), RejectReason> {
        if !is_valid_name(name) || account_number(name).is_some() {
            return Err(RejectReason::OutOfRange);
        }
        if HOUSE_ACCOUNTS.contains(&name.as_bytes()) || self.find_opened(name).is_some() {
            return Err(RejectReason::AlreadyDefined);
        }
        Ok(())
    }

    /// Whether the account name lies in another participant's namespace. Only long names, which are stored as
    /// hashes, are checked here. If the full string is not attached, the namespace cannot be verified, so the
    /// result is true.
    pub(crate) fn is_name_of_another(
        &self,
        name: AccountName,
        participant: ParticipantId,
        attached: [Attachments<'_>; 2],
    ) -> bool {
        let key = name.to_id();
        let is_foreign = |string| owner_in_name(string).is_some_and(|owner| owner != participant.to_string());
        self.rules.allows_any_id()
            && key.is_hashed()
            && attached.into_iter().find_map(|attached| attached.attached_string(key)).is_none_or(is_foreign)
    }

    pub(super) fn open_account(
        &mut self,
        &Open { name, id }: &Open,
        request: &Request<'_>,
        context: &mut Context<'_, impl Parties>,
    ) -> Result<(), Rejection> {
        let participant = request.participant;
        self.check_unused_name(&name)?;
        let attached = request.operation.attachments.attached_string(name.to_id());
        let string = attached.map_or_else(|| context.attachments.string_of(name.to_id()), IdString::Attached);
        if self.is_deceptive_name(&string) && request.rebook.is_none() {
            return Err(RejectReason::OutOfRange.into());
        }
        let is_reserved = self.is_reserved_name(&name, participant)
            || self.is_ordinary_customer(participant) && self.is_service_name(&string)
            || self.is_closed_name(&string, participant)
            || self.is_name_of_another(
                name,
                participant,
                [request.operation.attachments, context.attachments],
            );
        if is_reserved && request.rebook.is_none() {
            return Err(RefusalDetail::ReservedName.into());
        }
        if !self.has_share_of_accounts(participant) {
            return Err(RejectReason::BookFull.into());
        }
        let account = self.add_account(name, participant);
        self.strings.keep(strings::of_account(name), request, context.attachments);
        let body = AccountOpened { account, participant, name, request: id };
        self.respond(context, request, Response::Executed, None, &body, |_| {});
        Ok(())
    }

    /// Transfers money between two accounts or, in hold mode, reserves it for a later post. Returns the
    /// amount.
    pub(super) fn transfer(
        &mut self,
        transfer: &Transfer,
        request: &Request<'_>,
        context: &mut Context<'_, impl Parties>,
    ) -> Result<Money, Rejection> {
        let Transfer { id, amount, currency, code, mode, rule, timeout, reference, .. } = *transfer;
        let (amount, rule) = match request.rebook.map(|rebook| rebook.amount) {
            Some(moved) if moved != Money(0) => (moved, AmountRule::Exact),
            _ => (amount, rule),
        };
        if !(Money(1)..=MAX_MONEY).contains(&amount) {
            return Err(RejectReason::OutOfRange.into());
        }
        self.check_currency(currency)?;
        let payer = self.find_payer(&transfer.debit, request).map_err(of_leg(1))?;
        let (debit, credit) = (payer.account, self.find_payee(&transfer.credit, request).map_err(of_leg(2))?);
        if debit == credit {
            return Err(of_leg(2)(RejectReason::Unbalanced));
        }
        // Prevent a forwarding loop: reject forwarded money if the credit account has itself moved to the
        // cluster that the money comes from.
        let partner = request.operation.attachments.value::<Partner>();
        let is_forwarded = partner.map_or(code != 0, |partner| partner.is_forwarded != 0);
        if is_forwarded && self.moved.get(&credit) == Some(&debit) {
            return Err(of_leg(2)(RejectReason::AccountStatus));
        }
        let amount = self.payable(payer, currency, amount, rule).map_err(of_leg(1))?;
        self.check_upper_bound(credit, currency, amount, request).map_err(of_leg(2))?;
        self.check_places(&[debit, credit], currency)?;
        let is_hold = mode == TransferMode::Hold;
        if is_hold && !self.has_share_of_holds(request.participant) {
            return Err(RejectReason::BookFull.into());
        }
        let custodian = payer.is_foreign.then_some(Custodian { participant: request.participant });
        let withheld = if is_hold { amount.0 } else { 0 };
        let payer = self.change_cash(debit, currency, -amount.0, withheld);
        let payee = self.change_cash(credit, currency, amount.0 - withheld, 0);
        let label = Label { code, reference };
        let mut expires = Nanos(0);
        if is_hold {
            if timeout != 0 {
                expires = context.timestamp.saturating_add(Nanos(u64::from(timeout) * Nanos::SECOND.0));
            }
            let hold = self.new_hold(
                request,
                HoldKind::Transfer,
                Movement { debit, credit, currency, amount },
                context.seq,
            );
            self.add_hold(hold.labelled(label, self.rules), expires);
            self.strings.keep((request.participant, id), request, context.attachments);
        }
        let body = MoneyTransferred {
            id,
            debit,
            credit,
            currency,
            code,
            mode,
            reserved: [0; 3],
            amount,
            debit_available: payer.available,
            debit_withheld: payer.withheld,
            credit_available: payee.available,
            expires,
            reference,
        };
        // A compact event packs several transfers together and has no room for extra details. Use it only for
        // an immediate, unlinked transfer from the sender's own account, with no attachments to echo.
        let is_compact = request.sender.is_compact
            && !(is_hold || custodian.is_some() || self.scratch.is_in_chain)
            && request.operation.attachments.iter().all(|(kind, _)| kind == AttachmentKind::ActsFor as u8);
        if is_compact {
            let step = self.step_of(request, Response::Executed, Some(credit));
            let (session, begins_request) = (request.sender.session, request.operation.begins_request);
            context.parties.report_compactly(context.events, session, begins_request, &body, step);
        } else {
            self.respond(context, request, Response::Executed, Some(credit), &body, |to| {
                custodian.iter().for_each(|custodian| to.add(custodian));
            });
        }
        if !is_hold {
            self.forward_transfer(request, credit, currency, amount, label, context);
        }
        Ok(amount)
    }

    /// Executes a multi-leg transfer atomically. Returns the sum of the credits.
    pub(super) fn transfer_legs(
        &mut self,
        &Legs { id, currency, code, reference }: &Legs,
        request: &Request<'_>,
        context: &mut Context<'_, impl Parties>,
    ) -> Result<Money, Rejection> {
        let legs = request.operation.legs();
        let mut accounts = [AccountId(0); MAX_BATCH_LEGS];
        let accounts =
            accounts.get_mut(..legs.len()).filter(|_| legs.len() >= 2).ok_or(RejectReason::OutOfRange)?;
        self.check_currency(currency)?;
        for (at, leg) in legs.iter().enumerate() {
            accounts[at] =
                self.check_leg(leg, currency, request, &accounts[..at]).map_err(of_leg(at as u8 + 1))?;
        }
        if legs.iter().map(|leg| { leg.amount }.0).sum::<i128>() != 0 {
            return Err(RejectReason::Unbalanced.into());
        }
        self.check_places(accounts, currency)?;
        let (label, total) = (Label { code, reference }, legs.len() as u8);
        let mut received = 0;
        for ((nth, &account), &Leg { amount, .. }) in (1..).zip(accounts.iter()).zip(legs) {
            let cash = self.change_cash(account, currency, amount.0, 0);
            let (available, withheld) = (cash.available, cash.withheld);
            received += amount.0.max(0);
            let body = LegPosted { id, account, currency, nth, total, amount, available, withheld };
            let response = if nth == 1 { Response::Executed } else { Response::Further };
            self.respond(context, request, response, Some(account), &body, |to| add_label(to, label));
        }
        for (&account, &Leg { amount, .. }) in accounts.iter().zip(legs) {
            self.forward_transfer(request, account, currency, amount, label, context);
        }
        Ok(Money(received))
    }

    /// Validates one leg and returns its account. `earlier` lists the accounts of the preceding legs, since
    /// no account may appear twice.
    #[inline]
    fn check_leg(
        &self,
        &Leg { account: name, amount }: &Leg,
        currency: CurrencyId,
        request: &Request<'_>,
        earlier: &[AccountId],
    ) -> Result<AccountId, Rejection> {
        if !(1..=MAX_MONEY.0.unsigned_abs()).contains(&amount.0.unsigned_abs()) {
            return Err(RejectReason::OutOfRange.into());
        }
        let once =
            |account| if earlier.contains(&account) { Err(RejectReason::Unbalanced) } else { Ok(account) };
        if amount < Money(0) {
            let payer = self.find_payer(&name, request)?;
            once(payer.account)?;
            self.payable(payer, currency, Money(-amount.0), AmountRule::Exact)?;
            Ok(payer.account)
        } else {
            let account = once(self.find_payee(&name, request)?)?;
            self.check_upper_bound(account, currency, amount, request)?;
            Ok(account)
        }
    }

    /// Posts or voids a hold. Returns what was posted.
    pub(super) fn resolve_hold(
        &mut self,
        &Resolve { hold, amount, action, .. }: &Resolve,
        request: &Request<'_>,
        context: &mut Context<'_, impl Parties>,
    ) -> Result<Money, Rejection> {
        let is_valid = match action {
            HoldAction::Post => amount >= Money(0),
            HoldAction::Void => amount == Money(0),
            HoldAction::Expire => false,
        };
        if !is_valid {
            return Err(RejectReason::OutOfRange.into());
        }
        let at = self.find_hold(request.participant, &hold, HoldKind::Transfer, context.timestamp);
        let at = at.ok_or(RejectReason::UnknownHold)?;
        let found = self.holds.get(at);
        if action == HoldAction::Post {
            self.check_scopes_of_post(found, request)?;
        }
        let withheld = found.amount;
        if amount > withheld {
            return Err(RejectReason::OutOfRange.into());
        }
        let posted = if action == HoldAction::Post && amount == Money(0) { withheld } else { amount };
        self.end_hold(at, &HoldEnd { posted, action, request: Some(request), reason: 0 }, context);
        Ok(posted)
    }

    /// Removes a hold, credits `end.posted` to the payee, releases the remainder to the payer, and reports
    /// the result.
    pub(super) fn end_hold(&mut self, at: u32, end: &HoldEnd<'_>, context: &mut Context<'_, impl Parties>) {
        let HoldEnd { posted, action, request, reason } = *end;
        let Hold { amount, id, participant, session, debit, credit, currency, label, .. } =
            self.remove_hold(at);
        let released = Money(amount.0 - posted.0);
        let payer = self.change_cash(debit, currency, released.0, -amount.0);
        let payee = self.change_cash(credit, currency, posted.0, 0);
        let body = HoldResolved {
            id: request.map_or_else(ClOrdId::default, Request::id),
            hold: id,
            debit,
            credit,
            currency,
            action,
            reserved: [reason, 0, 0, 0, 0],
            posted,
            released,
            debit_available: payer.available,
            debit_withheld: payer.withheld,
            credit_available: payee.available,
        };
        let string = self.strings.release((participant, id));
        let is_foreign = self.accounts.terms(debit).is_some_and(|terms| terms.participant != participant);
        let closed_before = self.closed_before().filter(|_| action == HoldAction::Post);
        let details = |to: &mut AttachmentBuffer| {
            add_label(to, label);
            closed_before.iter().for_each(|closed_before| to.add(closed_before));
            if is_foreign {
                to.add(&Custodian { participant });
            }
            string.iter().for_each(|string| _ = to.add_string(string.as_bytes()));
        };
        match request {
            Some(request) => {
                self.respond(context, request, Response::Executed, Some(credit), &body, details);
            }
            None => self.report_detailed(context, session, &body, details),
        }
        let received = |step, account, amount| Received {
            account,
            currency,
            origin: Origin { participant, request: id, step, amount },
            label,
        };
        self.forward(received(ForwardStep::Post, credit, posted), None, context);
        // If the payer's account has moved to another cluster, forward the released money there too. Skip
        // this if the hold has no session, as when it was itself a forwarding transfer: the other cluster has
        // just rejected that money, and would do so again.
        if session != SessionId(0) {
            self.forward(received(ForwardStep::Release, debit, released), None, context);
        }
    }

    /// Releases expired holds, earliest first, up to a limit per command.
    #[cold]
    pub fn expire_holds(&mut self, context: &mut Context<'_, impl Parties>) {
        let most = if self.rules.expires_holds_promptly() { EXPIRED_AT_ONCE } else { EXPIRED_AT_ONCE_BEFORE };
        for _ in 0..most {
            let Some(at) = self.holds.due(context.timestamp) else { break };
            let end = HoldEnd { posted: Money(0), action: HoldAction::Expire, request: None, reason: 0 };
            self.end_hold(at, &end, context);
        }
        self.drop_unused_strings();
    }
}
