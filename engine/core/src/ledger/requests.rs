//! What clients ask of the ledger. Each request is executed once: its id is remembered with its outcome, and the same request again gets
//! the same answer.

use super::balances::account_number;
use super::{HOUSE_ACCOUNTS, Hold, HoldKind, Outcome, UsedId, is_valid_name};
use crate::exchange::{CommandContext, Exchange};
use crate::expiry::Timer;
use crate::limits::MAX_MONEY;
use twox_hash::XxHash3_64;
use wire::command::{
    AccountStatus, AmountRule, HoldAction, MAX_LEGS, OpenAccount, Overdraft, ResolveHold, TransferLegs,
    TransferMode, TransferMoney,
};
use wire::event::{
    AccountOpened, HoldResolved, LegPosted, MoneyTransferred, RejectReason, TransferRejected,
    TransferRepeated,
};
use wire::extension::{Extended, LedgerIdCheck};
use wire::{
    AccountId, AccountName, ClOrdId, CommandBody, CommandKind, CurrencyId, Money, Nanos, ParticipantId, Seq,
    SessionId,
};

/// Bytes of session and message number, with which every request begins. They may differ when it is sent again.
const SENDER_LEN: usize = 8;

/// The most holds that expire before one command, so that none waits long.
const EXPIRED_AT_ONCE: usize = 100;

/// A gateway names the first command with an id without saying up to where it has looked. So for this long after a session was moved, it may
/// mean one of the former participant.
const MOVE_SETTLES_AFTER: Nanos = Nanos(60 * Nanos::SECOND.0);

/// What all requests have in common.
pub(super) struct Request {
    session: SessionId,
    client_seq: u32,
    id: ClOrdId,
    kind: CommandKind,
    /// A hash of all fields but the sender's.
    pub(super) fields: u64,
    /// Whether it ends what was promised before. A participant that is stopped may still do that.
    releases: bool,
}

impl Request {
    pub(super) fn new<B: CommandBody>(session: SessionId, client_seq: u32, id: ClOrdId, body: &B) -> Self {
        let fields = XxHash3_64::oneshot_with_seed(B::KIND as u64, &body.as_bytes()[SENDER_LEN..]);
        Self { session, client_seq, id, kind: B::KIND, fields, releases: false }
    }

    /// The same for a participant that is stopped too, if `releases`.
    pub(super) fn releasing(self, releases: bool) -> Self {
        Self { releases, ..self }
    }
}

/// Why a request is refused, and which leg of it: the account that pays is leg 1 of a plain transfer, the other one leg 2.
#[derive(Clone, Copy, Debug)]
pub(super) struct Refusal {
    reason: RejectReason,
    /// 0 for the whole request.
    leg: u8,
    /// The account that stands for the cluster where the account is now; 0 for any other reason.
    moved_to: AccountId,
}

impl From<RejectReason> for Refusal {
    fn from(reason: RejectReason) -> Self {
        of_leg(0)(reason)
    }
}

/// How a hold ends, and who gets the report.
pub(super) struct HoldEnd {
    /// How much is moved. The rest is released.
    pub(super) posted: Money,
    pub(super) action: HoldAction,
    pub(super) session: SessionId,
    /// The id of that session's request; empty if it has sent none.
    pub(super) id: ClOrdId,
    /// Why another cluster has refused the money; 0 if none has.
    pub(super) reason: u8,
}

/// Names the refused leg.
pub(super) fn of_leg(leg: u8) -> impl Fn(RejectReason) -> Refusal {
    move |reason| Refusal { reason, leg, moved_to: AccountId(0) }
}

impl Exchange {
    /// Opens an account for the session's participant.
    pub(crate) fn open_account(
        &mut self,
        command: &OpenAccount,
        check: Option<LedgerIdCheck>,
        context: &mut CommandContext<'_>,
    ) {
        let request = Request::new(command.session, command.client_seq, command.request, command);
        self.execute_request(&request, check, context, |exchange, participant, context| {
            let OpenAccount { session, name, request, .. } = *command;
            exchange.check_new_name(&name)?;
            if !exchange.ledger.accounts.places().has_room(participant) {
                return Err(RejectReason::BookFull.into());
            }
            let account = exchange.ledger.open_account(name, participant);
            exchange.report(context, session, &AccountOpened { account, participant, name, request });
            Ok(Money(0))
        });
    }

    fn check_new_name(&self, name: &AccountName) -> Result<(), RejectReason> {
        if !is_valid_name(name) || account_number(name).is_some() {
            return Err(RejectReason::OutOfRange);
        }
        if HOUSE_ACCOUNTS.contains(&name.as_bytes()) || self.ledger.find_account(name).is_some() {
            return Err(RejectReason::AlreadyDefined);
        }
        Ok(())
    }

    /// Moves money from one account to another, or withholds it for that.
    pub(crate) fn transfer_money(
        &mut self,
        command: &TransferMoney,
        check: Option<LedgerIdCheck>,
        context: &mut CommandContext<'_>,
    ) {
        let request = Request::new(command.session, command.client_seq, command.id, command);
        let fields = request.fields;
        self.execute_request(&request, check, context, |exchange, participant, context| {
            exchange.execute_transfer(command, fields, participant, context)
        });
    }

    fn execute_transfer(
        &mut self,
        command: &TransferMoney,
        fields: u64,
        participant: ParticipantId,
        context: &mut CommandContext<'_>,
    ) -> Result<Money, Refusal> {
        let TransferMoney { session, id, amount, currency, code, mode, rule, timeout, reference, .. } =
            *command;
        if !(Money(1)..=MAX_MONEY).contains(&amount) {
            return Err(RejectReason::OutOfRange.into());
        }
        if self.accounts.currency(currency).is_none() {
            return Err(RejectReason::UnknownCurrency.into());
        }
        let payer = self.find_payer(&command.debit, participant);
        let (debit, overdraft) = payer.map_err(|reason| self.refuse_payer(1, &command.debit, reason))?;
        let credit = self.find_payee(&command.credit).map_err(of_leg(2))?;
        if debit == credit {
            return Err(of_leg(2)(RejectReason::Unbalanced));
        }
        // Money of a moved account comes from the cluster where this one is now: it would go round for ever.
        if code != 0 && self.ledger.moved.get(&credit) == Some(&debit) {
            return Err(of_leg(2)(RejectReason::AccountStatus));
        }
        let amount = self.payable(debit, overdraft, currency, amount, rule).map_err(of_leg(1))?;
        self.check_places(&[debit, credit], currency)?;
        let is_hold = mode == TransferMode::Hold;
        if is_hold && !self.ledger.holds.shares().has_room(participant) {
            return Err(RejectReason::BookFull.into());
        }
        let withheld = if is_hold { amount.0 } else { 0 };
        let cash = self.cash_mut(debit, currency);
        cash.available.0 -= amount.0;
        cash.withheld.0 += withheld;
        let payer = *cash;
        let cash = self.cash_mut(credit, currency);
        cash.available.0 += amount.0 - withheld;
        let payee = *cash;
        let mut expires = Nanos(0);
        if is_hold {
            if timeout != 0 {
                expires = context.timestamp.saturating_add(Nanos(u64::from(timeout) * Nanos::SECOND.0));
            }
            let (first, timer, kind) = (context.seq, Timer::NONE, HoldKind::Transfer);
            let hold = Hold {
                amount,
                first,
                fields,
                session,
                participant,
                id,
                debit,
                credit,
                currency,
                timer,
                kind,
            };
            self.add_hold(hold, expires);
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
        self.report(context, session, &body);
        if !is_hold {
            self.forward_credit(credit, currency, amount, context);
        }
        Ok(amount)
    }

    /// Adds an open hold, whose money is withheld already.
    pub(crate) fn add_hold(&mut self, hold: Hold, expires: Nanos) {
        *self.incoming_holds(hold.credit) += 1;
        self.ledger.open_hold(hold, expires);
    }

    /// Moves money between several accounts at once.
    pub(crate) fn transfer_legs(
        &mut self,
        command: &TransferLegs,
        check: Option<LedgerIdCheck>,
        context: &mut CommandContext<'_>,
    ) {
        let request = Request::new(command.session, command.client_seq, command.id, command);
        self.execute_request(&request, check, context, |exchange, participant, context| {
            exchange.execute_legs(command, participant, context)
        });
    }

    fn execute_legs(
        &mut self,
        command: &TransferLegs,
        participant: ParticipantId,
        context: &mut CommandContext<'_>,
    ) -> Result<Money, Refusal> {
        let TransferLegs { session, id, currency, count: total, .. } = *command;
        if !(2..=MAX_LEGS).contains(&usize::from(total)) {
            return Err(RejectReason::OutOfRange.into());
        }
        if self.accounts.currency(currency).is_none() {
            return Err(RejectReason::UnknownCurrency.into());
        }
        let mut accounts = [AccountId(0); MAX_LEGS];
        let accounts = &mut accounts[..usize::from(total)];
        for (at, (name, amount)) in command.legs().enumerate() {
            let account = self.check_leg(&name, amount, currency, participant, &accounts[..at]);
            accounts[at] = account.map_err(|reason| self.refuse_payer(at as u8 + 1, &name, reason))?;
        }
        self.check_places(accounts, currency)?;
        let mut received = 0;
        for ((nth, account), (_, amount)) in (1..).zip(accounts.iter()).zip(command.legs()) {
            let cash = self.cash_mut(*account, currency);
            cash.available.0 += amount.0;
            let (account, available, withheld) = (*account, cash.available, cash.withheld);
            received += amount.0.max(0);
            let body = LegPosted { id, account, currency, nth, total, amount, available, withheld };
            self.report(context, session, &body);
        }
        for (account, (_, amount)) in accounts.iter().zip(command.legs()) {
            self.forward_credit(*account, currency, amount, context);
        }
        Ok(Money(received))
    }

    /// `earlier`: the accounts of the legs before this one.
    fn check_leg(
        &self,
        name: &AccountName,
        amount: Money,
        currency: CurrencyId,
        participant: ParticipantId,
        earlier: &[AccountId],
    ) -> Result<AccountId, RejectReason> {
        if amount == Money(0) {
            return Err(RejectReason::OutOfRange);
        }
        let (account, overdraft) = if amount < Money(0) {
            self.find_payer(name, participant)?
        } else {
            (self.find_payee(name)?, Overdraft::Refused)
        };
        if earlier.contains(&account) {
            return Err(RejectReason::Unbalanced);
        }
        if amount < Money(0) {
            self.payable(account, overdraft, currency, Money(-amount.0), AmountRule::Exact)?;
        }
        Ok(account)
    }

    /// The account that pays: one of the participant's, which may send money.
    pub(super) fn find_payer(
        &self,
        name: &AccountName,
        participant: ParticipantId,
    ) -> Result<(AccountId, Overdraft), RejectReason> {
        let account = self.find_account(name).ok_or(RejectReason::UnknownAccount)?;
        let terms = self.account_terms(account).ok_or(RejectReason::UnknownAccount)?;
        if terms.participant != participant {
            return Err(RejectReason::AccountNotPermitted);
        }
        match terms.status {
            AccountStatus::Open => Ok((account, terms.overdraft)),
            _ if self.ledger.moved.contains_key(&account) => Err(RejectReason::AccountMoved),
            _ => Err(RejectReason::AccountStatus),
        }
    }

    /// The refusal of an account that pays. It names the cluster where the account is now, if it has moved.
    pub(super) fn refuse_payer(&self, leg: u8, name: &AccountName, reason: RejectReason) -> Refusal {
        let account = self.find_account(name).filter(|_| reason == RejectReason::AccountMoved);
        let moved_to = account.and_then(|account| self.ledger.moved.get(&account).copied());
        Refusal { reason, leg, moved_to: moved_to.unwrap_or_default() }
    }

    /// The account that receives: any that may.
    pub(super) fn find_payee(&self, name: &AccountName) -> Result<AccountId, RejectReason> {
        let account = self.find_account(name).ok_or(RejectReason::UnknownAccount)?;
        let terms = self.account_terms(account).ok_or(RejectReason::UnknownAccount)?;
        match terms.status {
            // It has moved, and no money can follow it at present.
            AccountStatus::ReceiveOnly
                if self.ledger.moved.get(&account).is_some_and(|via| !self.takes_for_cluster(*via)) =>
            {
                Err(RejectReason::AccountStatus)
            }
            AccountStatus::Open | AccountStatus::ReceiveOnly => Ok(account),
            AccountStatus::Frozen | AccountStatus::Closed => Err(RejectReason::AccountStatus),
        }
    }

    /// The amount that the account can pay of an amount above zero.
    pub(super) fn payable(
        &self,
        account: AccountId,
        overdraft: Overdraft,
        currency: CurrencyId,
        amount: Money,
        rule: AmountRule,
    ) -> Result<Money, RejectReason> {
        let available = self.cash_of(account, currency).available;
        let lowest = if overdraft == Overdraft::Allowed { -MAX_MONEY.0 } else { 0 };
        match rule {
            AmountRule::UpToAvailable if available > Money(0) => Ok(amount.min(available)),
            AmountRule::Exact if available.0 - amount.0 >= lowest => Ok(amount),
            AmountRule::UpToAvailable | AmountRule::Exact => Err(RejectReason::InsufficientFunds),
        }
    }

    /// Whether there is room for the first money of these accounts in a currency.
    #[inline]
    pub(super) fn check_places(&self, accounts: &[AccountId], currency: CurrencyId) -> Result<(), Refusal> {
        for (at, account) in accounts.iter().enumerate() {
            if self.ledger.accounts.lacks_place(*account, currency) {
                return Err(of_leg(at as u8 + 1)(RejectReason::BookFull));
            }
        }
        Ok(())
    }

    /// Posts or voids a hold.
    pub(crate) fn resolve_hold(
        &mut self,
        command: &ResolveHold,
        check: Option<LedgerIdCheck>,
        context: &mut CommandContext<'_>,
    ) {
        let request = Request::new(command.session, command.client_seq, command.id, command);
        let request = request.releasing(command.action == HoldAction::Void);
        self.execute_request(&request, check, context, |exchange, participant, context| {
            let ResolveHold { session, id, hold, amount, action, .. } = *command;
            let is_valid = match action {
                HoldAction::Post => amount >= Money(0),
                HoldAction::Void => amount == Money(0),
                HoldAction::Expire => false,
            };
            if !is_valid {
                return Err(RejectReason::OutOfRange.into());
            }
            let at = exchange.ledger.find_hold(participant, &hold, HoldKind::Transfer, context.timestamp);
            let at = at.ok_or(RejectReason::UnknownHold)?;
            let withheld = exchange.ledger.holds.get(at).amount;
            if amount > withheld {
                return Err(RejectReason::OutOfRange.into());
            }
            let posted = if action == HoldAction::Post && amount == Money(0) { withheld } else { amount };
            exchange.end_hold(at, &HoldEnd { posted, action, session, id, reason: 0 }, context);
            Ok(posted)
        });
    }

    /// Moves a part of a hold's money, releases the rest, and reports it.
    pub(super) fn end_hold(&mut self, at: u32, end: &HoldEnd, context: &mut CommandContext<'_>) {
        let HoldEnd { posted, action, session, id, reason } = *end;
        let hold = self.ledger.remove_hold(at);
        let Hold { amount, id: hold_id, debit, credit, currency, .. } = hold;
        let released = Money(amount.0 - posted.0);
        let cash = self.cash_mut(debit, currency);
        cash.withheld.0 -= amount.0;
        cash.available.0 += released.0;
        let payer = *cash;
        let cash = self.cash_mut(credit, currency);
        cash.available.0 += posted.0;
        let payee = *cash;
        *self.incoming_holds(credit) -= 1;
        let body = HoldResolved {
            id,
            hold: hold_id,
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
        self.report(context, session, &body);
        self.forward_credit(credit, currency, posted, context);
        // What another cluster has refused would be refused there again.
        if hold.session != SessionId(0) {
            self.forward_credit(debit, currency, released, context);
        }
    }

    /// Releases the money of holds whose time is over, the earliest first.
    #[cold]
    pub(crate) fn expire_holds(&mut self, context: &mut CommandContext<'_>) {
        for _ in 0..EXPIRED_AT_ONCE {
            let Some(at) = self.ledger.holds.due(context.timestamp) else { return };
            let session = self.ledger.holds.get(at).session;
            let (posted, action, id) = (Money(0), HoldAction::Expire, ClOrdId::default());
            self.end_hold(at, &HoldEnd { posted, action, session, id, reason: 0 }, context);
        }
    }

    /// Executes a request whose id is new, and remembers its outcome. A refusal for want of room uses up no id.
    pub(super) fn execute_request(
        &mut self,
        request: &Request,
        check: Option<LedgerIdCheck>,
        context: &mut CommandContext<'_>,
        execute: impl FnOnce(&mut Self, ParticipantId, &mut CommandContext<'_>) -> Result<Money, Refusal>,
    ) {
        self.ledger.begin_request(context.seq);
        let Some((participant, id_hash)) = self.admit_request(request, check, context) else { return };
        let (amount, outcome) = match execute(self, participant, context) {
            Ok(amount) => (amount, Outcome::Executed),
            Err(refusal) => {
                self.refuse_request(request, refusal, Seq(0), context);
                if refusal.reason == RejectReason::BookFull {
                    return;
                }
                // A repeated request gets the same answer, with the same cluster.
                (
                    Money(refusal.moved_to.0.into()),
                    Outcome::Refused { reason: refusal.reason, leg: refusal.leg },
                )
            }
        };
        let Request { id, kind, fields, .. } = *request;
        let used = UsedId { amount, first: context.seq, fields, participant, id, kind, outcome };
        self.ledger.use_hashed_id(id_hash, used);
    }

    /// The participant and the id's hash of a request that is to be executed. Else it is answered here, and uses up no id.
    fn admit_request(
        &mut self,
        request: &Request,
        check: Option<LedgerIdCheck>,
        context: &mut CommandContext<'_>,
    ) -> Option<(ParticipantId, u64)> {
        let Request { session, client_seq, id, .. } = *request;
        let participant = self.sessions.participant(session);
        let refused = if !self.sessions.accept_message(session, context.sender, client_seq) {
            Some(RejectReason::NotLoggedOn)
        } else if self.sessions.copies.has_any(session) {
            Some(RejectReason::DropCopyOnly)
        } else if participant == ParticipantId(0) {
            Some(RejectReason::UnknownParticipant)
        } else if id.is_empty() || self.rules.reserves_forwarded_ids() && id.is_forwarded() {
            Some(RejectReason::OutOfRange)
        } else {
            None
        };
        if let Some(reason) = refused {
            self.refuse_request(request, reason.into(), Seq(0), context);
            return None;
        }
        let id_hash = self.ledger.hash_id(participant, &id);
        if let Some(used) = self.ledger.find_hashed_id(id_hash, participant, &id) {
            self.answer_again(request, &used, context);
            return None;
        }
        let checked = self.check_forgotten_id(session, check, context).and_then(|()| {
            if request.releases {
                Ok(())
            } else {
                self.check_participant(participant).map_err(|reason| (reason, Seq(0)))
            }
        });
        if let Err((reason, first)) = checked {
            self.refuse_request(request, reason.into(), first, context);
            return None;
        }
        Some((participant, id_hash))
    }

    /// The same request gets the outcome of the first one.
    fn answer_again(&mut self, request: &Request, used: &UsedId, context: &mut CommandContext<'_>) {
        let Request { session, id, kind, fields, .. } = *request;
        let UsedId { amount, first, outcome, .. } = *used;
        if (used.kind, used.fields) != (kind, fields) {
            return self.refuse_request(request, RejectReason::IdReused.into(), first, context);
        }
        match outcome {
            Outcome::Executed => {
                let body = TransferRepeated { id, kind: kind as u8, reserved: [0; 3], amount, first };
                self.report(context, session, &body);
            }
            Outcome::Refused { reason, leg } => {
                let moved_to = AccountId(u32::try_from(amount.0).unwrap_or(0));
                self.refuse_request(request, Refusal { reason, leg, moved_to }, first, context);
            }
        }
    }

    /// Whether an id that the engine does not know is unused. If it has forgotten some, the gateway must have looked for it among those.
    fn check_forgotten_id(
        &self,
        session: SessionId,
        check: Option<LedgerIdCheck>,
        context: &CommandContext<'_>,
    ) -> Result<(), (RejectReason, Seq)> {
        let forgotten = self.ledger.ids.forgotten;
        if forgotten == Seq(0) {
            return Ok(());
        }
        // Before the session was moved, the gateway looked for the id among those of another participant.
        let moved = self.sessions.moved.get(&session).copied();
        let complete_to = moved.map_or(forgotten, |moved| moved.by.max(forgotten));
        let was_just_moved =
            moved.is_some_and(|moved| context.timestamp < moved.at.saturating_add(MOVE_SETTLES_AFTER));
        match check {
            // What comes after the forgotten ones, the engine knows better.
            Some(check) if check.first().is_some_and(|first| first <= forgotten) => {
                if was_just_moved {
                    Err((RejectReason::IdUnchecked, Seq(0)))
                } else {
                    Err((RejectReason::DuplicateClOrdId, check.checked()))
                }
            }
            Some(check) if check.checked() >= complete_to => Ok(()),
            _ => Err((RejectReason::IdUnchecked, Seq(0))),
        }
    }

    /// `first`: the first request with this id, if this is not the first.
    fn refuse_request(
        &mut self,
        request: &Request,
        refusal: Refusal,
        first: Seq,
        context: &mut CommandContext<'_>,
    ) {
        let Refusal { reason, leg, moved_to } = refusal;
        let Request { session, id, kind, .. } = *request;
        let body = TransferRejected { id, kind: kind as u8, reason, leg, reserved: 0, first };
        match self.ledger.accounts.name(moved_to) {
            Some(extension) => self.report(context, session, &Extended { body, extension }),
            None => self.report(context, session, &body),
        }
    }
}
