//! The ledger, written from `docs/internals/ledger.md` alone. Section numbers are those of that page.

use super::{Fault, Model};
use crate::support::{OwnedExtension, cl_ord_id};
use std::collections::{BTreeMap, BTreeSet};
use wire::batch::{ForwardStep, Label, Origin};
use wire::command::{
    AccountStatus, AmountRule, HoldAction, MoveAccount, OpenAccount, Overdraft, Permission, ResolveHold,
    ResolveSent, SendMoney, SetAccountStatus, TransferLegs, TransferMode, TransferMoney,
};
use wire::event::{
    AccountMoved, AccountOpened, AccountStatusChanged, HoldResolved, LegPosted, MoneySent, MoneyTransferred,
    RejectReason, SentResolved, TransferRejected, TransferRepeated,
};
use wire::extension::LedgerIdCheck;
use wire::{
    AccountId, AccountName, ClOrdId, Command, CurrencyId, Money, Nanos, ParticipantId, Seq, SessionId,
};
use zerocopy::IntoBytes;

/// The number of the first account that a client opens.
const FIRST: u32 = 1 << 20;
/// The largest amount, and how far an account may go below zero.
const MOST: i128 = 1 << 100;

/// Why a request is refused, and which leg of it.
type Refusal = (RejectReason, u8);

/// A request: who sends it, its id, its kind and all its other fields.
struct Request {
    session: SessionId,
    seq: u32,
    id: ClOrdId,
    kind: u8,
    fields: Vec<u8>,
    /// It voids a hold, or ends money for another cluster.
    ends: bool,
}

/// A used id: the amount of the request, or its refusal.
#[derive(Clone, Debug)]
struct Used {
    participant: u32,
    id: ClOrdId,
    kind: u8,
    fields: Vec<u8>,
    first: u64,
    outcome: Result<i128, Refusal>,
    /// The account that stands for the cluster where the account that pays is now.
    cluster: Option<AccountName>,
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
    /// Code and reference, from rules 6 on.
    label: Label,
}

/// What the model keeps for the ledger. Money is with that of the trading accounts.
#[derive(Clone, Debug, Default)]
pub(super) struct Ledger {
    /// Name and participant, in the order of opening.
    opened: Vec<(AccountName, u32)>,
    status: BTreeMap<u32, (AccountStatus, Overdraft)>,
    /// Accounts that have moved, with the account that stands for their cluster.
    moved: BTreeMap<u32, u32>,
    /// The currencies in which opened accounts had money or a hold.
    currencies: BTreeSet<(u32, u16)>,
    /// The oldest first.
    ids: Vec<Used>,
    forgotten: u64,
    holds: Vec<Hold>,
    /// How often an account has moved money of a currency, from rules 6 on.
    moves: BTreeMap<(u32, u16), u32>,
}

/// An open hold: participant, id, accounts, currency, amount, expiry.
pub type HoldState = (u32, ClOrdId, u32, u32, u16, i128, u64);

impl Model {
    // §1: accounts.

    fn account_owner(&self, account: u32) -> Option<u32> {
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

    pub(super) fn set_account_status(&mut self, c: &SetAccountStatus) -> Result<(), RejectReason> {
        let (account, status, overdraft, act) = (c.account, c.status, c.overdraft, c.act);
        if !self.is_account(account) {
            return Err(RejectReason::UnknownAccount);
        }
        if self.status_of(account).0 == AccountStatus::Closed {
            return Err(RejectReason::AccountStatus);
        }
        let has_money = self.money.iter().any(|((of, _), money)| *of == account.0 && *money != 0)
            || self.currencies.keys().any(|currency| self.cash(account, CurrencyId(*currency)).1 != Money(0));
        let has_shares = self.positions.iter().any(|((of, _), shares)| *of == account.0 && *shares != 0);
        let has_orders = self.orders.iter().any(|o| o.account == account.0);
        let has_holds = self.ledger.holds.iter().any(|hold| [hold.debit, hold.credit].contains(&account.0));
        let in_use = has_money || has_shares || has_orders || has_holds;
        if status == AccountStatus::Closed && in_use && self.fault != Some(Fault::AccountInUseCloses) {
            return Err(RejectReason::AccountInUse);
        }
        self.ledger.status.insert(account.0, (status, overdraft));
        self.ledger.moved.remove(&account.0);
        self.announce(AccountStatusChanged { account, status, overdraft, reserved: [0; 2], act });
        Ok(())
    }

    // §5: room.

    fn places_of(&self, account: u32) -> u32 {
        let currencies = self.ledger.currencies.iter().filter(|(of, _)| *of == account).count();
        u32::try_from(currencies.max(1)).expect("few")
    }

    /// Whether the participant may take another place.
    fn has_place(&self, participant: u32) -> bool {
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

    fn has_room_for_hold(&self, participant: u32) -> bool {
        let all = u32::try_from(self.ledger.holds.len()).expect("few");
        let own = self.ledger.holds.iter().filter(|hold| hold.used.participant == participant).count();
        u32::try_from(own).expect("few") < self.limits.names - all
    }

    // §2: requests.

    /// Executes a request to the ledger.
    pub(super) fn ask_ledger(&mut self, command: &Command<'_>, check: Option<LedgerIdCheck>) {
        let request = match command {
            Command::OpenAccount(c) => request(c.session, c.client_seq, c.request, 0x30, c.as_bytes()),
            Command::TransferMoney(c) => request(c.session, c.client_seq, c.id, 0x31, c.as_bytes()),
            Command::SendMoney(c) => request(c.session, c.client_seq, c.id, 0x34, c.as_bytes()),
            Command::ResolveSent(c) => {
                Request { ends: true, ..request(c.session, c.client_seq, c.id, 0x35, c.as_bytes()) }
            }
            Command::ResolveHold(c) => Request {
                ends: c.action == HoldAction::Void,
                ..request(c.session, c.client_seq, c.id, 0x32, c.as_bytes())
            },
            Command::TransferLegs(c) => request(c.session, c.client_seq, c.id, 0x33, c.as_bytes()),
            other => panic!("no request to the ledger: {other:?}"),
        };
        let Request { session, seq, id, kind, .. } = request;
        self.note(session, seq);
        let participant = self.participant_of(session);
        if let Err((reason, first)) = self.admit(&request, participant) {
            return self.refuse_ledger_request(&request, (reason, 0), first, None);
        }
        let used = self.find_used(participant, id);
        if let Some(used) = used.filter(|_| self.fault != Some(Fault::RepeatedRequestExecuted)) {
            return self.answer_again(&request, &used);
        }
        if let Err((reason, first)) = self.check_new_id(participant, session, check, request.ends) {
            return self.refuse_ledger_request(&request, (reason, 0), first, None);
        }
        let fields = request.fields.clone();
        let mut used = Used { participant, id, kind, fields, first: self.seq, outcome: Ok(0), cluster: None };
        used.outcome = match command {
            Command::OpenAccount(c) => self.open_account(c, participant),
            Command::TransferMoney(c) => self.transfer(c, &used),
            Command::ResolveHold(c) => self.resolve(c, participant),
            Command::TransferLegs(c) => self.transfer_legs(c, participant),
            Command::SendMoney(c) => self.send_money(c, &used),
            Command::ResolveSent(c) => self.resolve_sent(c, participant),
            _ => unreachable!("matched above"),
        };
        if let Err(refusal) = used.outcome {
            used.cluster = self.cluster_of_payer(command, refusal);
            self.refuse_ledger_request(&request, refusal, 0, used.cluster);
            if refusal.0 == RejectReason::BookFull {
                return;
            }
        }
        self.ledger.ids.push(used);
        if self.ledger.ids.len() > self.limits.names as usize {
            self.ledger.forgotten = self.ledger.ids.remove(0).first;
        }
    }

    /// Checks 1 and 2.
    fn admit(&self, request: &Request, participant: u32) -> Result<(), (RejectReason, u64)> {
        let reason = if !self.is_logged_on(request.session) {
            RejectReason::NotLoggedOn
        } else if self.receives_copies(request.session) {
            RejectReason::DropCopyOnly
        } else if participant == 0 {
            RejectReason::UnknownParticipant
        } else if request.id.is_empty() || self.rules >= 5 && request.id.to_string().starts_with("~>") {
            RejectReason::OutOfRange
        } else {
            return Ok(());
        };
        Err((reason, 0))
    }

    /// Check 3: the latest ids, and those of open holds.
    fn find_used(&self, participant: u32, id: ClOrdId) -> Option<Used> {
        let holds = self.ledger.holds.iter().map(|hold| &hold.used);
        let mut known = self.ledger.ids.iter().chain(holds);
        known.find(|used| (used.participant, used.id) == (participant, id)).cloned()
    }

    fn answer_again(&mut self, request: &Request, used: &Used) {
        let Request { session, id, kind, .. } = *request;
        if (kind, &request.fields) != (used.kind, &used.fields) {
            return self.refuse_ledger_request(request, (RejectReason::IdReused, 0), used.first, None);
        }
        match used.outcome {
            Ok(amount) => {
                let (amount, first) = (Money(amount), Seq(used.first));
                self.report(session, TransferRepeated { id, kind, reserved: [0; 3], amount, first });
            }
            Err(refusal) => self.refuse_ledger_request(request, refusal, used.first, used.cluster),
        }
    }

    /// Checks 4 and 5.
    fn check_new_id(
        &self,
        participant: u32,
        session: SessionId,
        check: Option<LedgerIdCheck>,
        ends: bool,
    ) -> Result<(), (RejectReason, u64)> {
        let forgotten = self.ledger.forgotten;
        if forgotten != 0 {
            let Some(check) = check else { return Err((RejectReason::IdUnchecked, 0)) };
            let (moved, at) = self.moved.get(&session.0).copied().unwrap_or_default();
            if let Some(first) = check.first().filter(|first| first.0 <= forgotten) {
                let is_settled = moved == 0 || self.now >= at + 60_000_000_000;
                let found = (RejectReason::DuplicateClOrdId, first.0);
                return Err(if is_settled { found } else { (RejectReason::IdUnchecked, 0) });
            }
            if check.checked().0 < forgotten.max(moved) {
                return Err((RejectReason::IdUnchecked, 0));
            }
        }
        if self.participants.get(&participant) == Some(&true) && !ends {
            return Err((RejectReason::ParticipantStopped, 0));
        }
        if self.unverified.contains(&participant) && !ends {
            return Err((RejectReason::NotVerified, 0));
        }
        Ok(())
    }

    fn refuse_ledger_request(
        &mut self,
        request: &Request,
        (reason, leg): Refusal,
        first: u64,
        cluster: Option<AccountName>,
    ) {
        let Request { session, id, kind, .. } = *request;
        let body = TransferRejected { id, kind, reason, leg, reserved: 0, first: Seq(first) };
        self.report_extended(session, body, cluster.map(OwnedExtension::MovedTo));
    }

    /// The name of the account for the cluster where the refused account is now.
    fn cluster_of_payer(&self, command: &Command<'_>, (reason, leg): Refusal) -> Option<AccountName> {
        let payer = match command {
            Command::TransferMoney(c) => c.debit,
            Command::SendMoney(c) => c.debit,
            Command::TransferLegs(c) => c.legs().nth(usize::from(leg.max(1)) - 1)?.0,
            _ => return None,
        };
        let account = self.account_named(&payer).filter(|_| reason == RejectReason::AccountMoved)?;
        let via = self.ledger.moved.get(&account.0)?.checked_sub(FIRST)?;
        Some(self.ledger.opened[via as usize].0)
    }

    fn open_account(&mut self, c: &OpenAccount, participant: u32) -> Result<i128, Refusal> {
        let (name, request) = (c.name, c.request);
        let text = std::str::from_utf8(name.as_bytes()).unwrap_or("?");
        if AccountName::new(text.as_bytes()) != Ok(name) || is_number(text) {
            return Err((RejectReason::OutOfRange, 0));
        }
        if ["bank", "fees"].contains(&text) || self.account_named(&name).is_some() {
            return Err((RejectReason::AlreadyDefined, 0));
        }
        if !self.has_place(participant) {
            return Err((RejectReason::BookFull, 0));
        }
        let account = AccountId(FIRST + u32::try_from(self.ledger.opened.len()).expect("few"));
        self.ledger.opened.push((name, participant));
        let participant = ParticipantId(participant);
        self.report(c.session, AccountOpened { account, participant, name, request });
        Ok(0)
    }

    // §3: transfers.

    /// The checks of an account that pays.
    fn payer(&self, name: &AccountName, participant: u32) -> Result<u32, RejectReason> {
        let account = self.account_named(name).ok_or(RejectReason::UnknownAccount)?;
        if self.account_owner(account.0) != Some(participant) {
            return Err(RejectReason::AccountNotPermitted);
        }
        match self.status_of(account).0 {
            AccountStatus::Open => Ok(account.0),
            _ if self.ledger.moved.contains_key(&account.0) => Err(RejectReason::AccountMoved),
            _ => Err(RejectReason::AccountStatus),
        }
    }

    /// The checks of an account that receives.
    fn payee(&self, name: &AccountName) -> Result<u32, RejectReason> {
        let account = self.account_named(name).ok_or(RejectReason::UnknownAccount)?;
        let moved_to = self.ledger.moved.get(&account.0);
        let may = self.receives(account.0) && moved_to.is_none_or(|via| self.is_cluster(*via));
        if may { Ok(account.0) } else { Err(RejectReason::AccountStatus) }
    }

    fn receives(&self, account: u32) -> bool {
        matches!(self.status_of(AccountId(account)).0, AccountStatus::Open | AccountStatus::ReceiveOnly)
    }

    /// Whether money for another cluster can be sent through this account.
    fn is_cluster(&self, account: u32) -> bool {
        self.receives(account) && self.status_of(AccountId(account)).1 == Overdraft::Allowed
    }

    /// How much of an amount the account can pay.
    fn payable(&self, account: u32, currency: u16, amount: i128, exact: bool) -> Result<i128, RejectReason> {
        let available = self.cash(AccountId(account), CurrencyId(currency)).0.0;
        let below_zero = self.status_of(AccountId(account)).1 == Overdraft::Allowed;
        let paid = if exact { amount } else { amount.min(available) };
        let left = available - paid;
        let can = paid > 0 && (left >= 0 || (exact && below_zero && left >= -MOST));
        if can { Ok(paid) } else { Err(RejectReason::InsufficientFunds) }
    }

    fn transfer(&mut self, c: &TransferMoney, used: &Used) -> Result<i128, Refusal> {
        let (currency, participant) = ({ c.currency }.0, used.participant);
        if !(1..=MOST).contains(&{ c.amount }.0) {
            return Err((RejectReason::OutOfRange, 0));
        }
        if !self.currencies.contains_key(&currency) {
            return Err((RejectReason::UnknownCurrency, 0));
        }
        let debit = self.payer(&c.debit, participant).map_err(|reason| (reason, 1))?;
        let credit = self.payee(&c.credit).map_err(|reason| (reason, 2))?;
        if debit == credit {
            return Err((RejectReason::Unbalanced, 2));
        }
        if { c.code } != 0 && self.ledger.moved.get(&credit) == Some(&debit) {
            return Err((RejectReason::AccountStatus, 2));
        }
        let exact = c.rule == AmountRule::Exact;
        let amount = self.payable(debit, currency, { c.amount }.0, exact).map_err(|reason| (reason, 1))?;
        for (leg, account) in [(1, debit), (2, credit)] {
            if !self.has_room_for(account, currency) {
                return Err((RejectReason::BookFull, leg));
            }
        }
        let is_hold = c.mode == TransferMode::Hold;
        if is_hold && !self.has_room_for_hold(participant) {
            return Err((RejectReason::BookFull, 0));
        }
        self.use_currency(debit, currency);
        self.use_currency(credit, currency);
        let mut expires = 0;
        let label = self.kept(c.code, c.reference);
        if is_hold {
            if c.timeout != 0 {
                expires = self.now.saturating_add(u64::from(c.timeout) * 1_000_000_000);
            }
            let used = Used { outcome: Ok(amount), ..used.clone() };
            self.ledger.holds.push(Hold {
                used,
                session: c.session,
                debit,
                credit,
                currency,
                amount,
                expires,
                is_sent: false,
                label,
            });
        } else {
            *self.money.entry((debit, currency)).or_default() -= amount;
            *self.money.entry((credit, currency)).or_default() += amount;
        }
        let (debit, credit) = (AccountId(debit), AccountId(credit));
        let (debit_available, debit_withheld) = self.cash(debit, c.currency);
        self.report(
            c.session,
            MoneyTransferred {
                id: c.id,
                debit,
                credit,
                currency: c.currency,
                code: c.code,
                mode: c.mode,
                reserved: [0; 3],
                amount: Money(amount),
                debit_available,
                debit_withheld,
                credit_available: self.cash(credit, c.currency).0,
                expires: Nanos(expires),
                reference: c.reference,
            },
        );
        if !is_hold {
            self.forward((credit.0, currency, amount), (participant, c.id, ForwardStep::Transfer), label);
        }
        Ok(amount)
    }

    fn transfer_legs(&mut self, c: &TransferLegs, participant: u32) -> Result<i128, Refusal> {
        let currency = { c.currency }.0;
        if !(2..=6).contains(&c.count) {
            return Err((RejectReason::OutOfRange, 0));
        }
        if !self.currencies.contains_key(&currency) {
            return Err((RejectReason::UnknownCurrency, 0));
        }
        let mut legs: Vec<(u32, i128)> = Vec::new();
        for (leg, (name, Money(amount))) in (1..).zip(c.legs()) {
            let refused = |reason| (reason, leg);
            let account = match amount {
                0 => Err(RejectReason::OutOfRange),
                ..0 => self.payer(&name, participant),
                1.. => self.payee(&name),
            };
            let account = account.map_err(refused)?;
            if legs.iter().any(|(earlier, _)| *earlier == account) {
                return Err(refused(RejectReason::Unbalanced));
            }
            if amount < 0 {
                self.payable(account, currency, -amount, true).map_err(refused)?;
            }
            legs.push((account, amount));
        }
        for (leg, (account, _)) in (1..).zip(&legs) {
            if !self.has_room_for(*account, currency) {
                return Err((RejectReason::BookFull, leg));
            }
        }
        for (nth, (account, amount)) in (1..).zip(&legs) {
            self.use_currency(*account, currency);
            *self.money.entry((*account, currency)).or_default() += amount;
            let (account, amount) = (AccountId(*account), Money(*amount));
            let (available, withheld) = self.cash(account, c.currency);
            let (id, currency, total) = (c.id, c.currency, c.count);
            self.report(
                c.session,
                LegPosted { id, account, currency, nth, total, amount, available, withheld },
            );
        }
        for (account, amount) in &legs {
            self.forward(
                (*account, currency, *amount),
                (participant, c.id, ForwardStep::Transfer),
                Label::default(),
            );
        }
        Ok(legs.iter().map(|(_, amount)| amount.max(&0)).sum())
    }

    // §4: holds.

    /// Money that holds withhold.
    pub(super) fn held(&self, account: u32, currency: u16) -> i128 {
        let holds = self.ledger.holds.iter();
        holds.filter(|hold| (hold.debit, hold.currency) == (account, currency)).map(|hold| hold.amount).sum()
    }

    fn resolve(&mut self, c: &ResolveHold, participant: u32) -> Result<i128, Refusal> {
        let amount = { c.amount }.0;
        let valid = match c.action {
            HoldAction::Post => amount >= 0,
            HoldAction::Void => amount == 0,
            HoldAction::Expire => false,
        };
        if !valid {
            return Err((RejectReason::OutOfRange, 0));
        }
        let (now, late) = (self.now, self.hold_delay());
        let found = self.ledger.holds.iter().position(|hold| {
            (hold.used.participant, hold.used.id, hold.is_sent) == (participant, c.hold, false)
                && (hold.expires == 0 || hold.expires.saturating_add(late) > now)
        });
        let at = found.ok_or((RejectReason::UnknownHold, 0))?;
        let held = self.ledger.holds[at].amount;
        if amount > held {
            return Err((RejectReason::OutOfRange, 0));
        }
        let posted = if c.action == HoldAction::Post && amount == 0 { held } else { amount };
        self.end_hold(at, posted, c.action, c.session, c.id, 0);
        Ok(posted)
    }

    fn end_hold(
        &mut self,
        at: usize,
        posted: i128,
        action: HoldAction,
        session: SessionId,
        id: ClOrdId,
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
        let origin = |step| (hold.used.participant, hold.used.id, step);
        self.forward((hold.credit, hold.currency, posted), origin(ForwardStep::Post), hold.label);
        // The exchange itself had sent it on.
        if hold.session.0 != 0 {
            self.forward(
                (hold.debit, hold.currency, hold.amount - posted),
                origin(ForwardStep::Release),
                hold.label,
            );
        }
    }

    /// A planted fault: how late holds expire, in nanoseconds.
    fn hold_delay(&self) -> u64 {
        if self.fault == Some(Fault::HoldExpiresLate) { 100_000_000 } else { 0 }
    }

    /// Before each command.
    pub(super) fn expire_holds(&mut self) {
        let late = self.hold_delay();
        for _ in 0..if self.rules >= 6 { 10_000 } else { 100 } {
            let due = self.ledger.holds.iter().enumerate();
            let due =
                due.filter(|(_, hold)| hold.expires != 0 && hold.expires.saturating_add(late) <= self.now);
            let next = due.min_by_key(|(_, hold)| (hold.expires, hold.used.first));
            let Some((at, session)) = next.map(|(at, hold)| (at, hold.session)) else { return };
            self.end_hold(at, 0, HoldAction::Expire, session, ClOrdId::default(), 0);
        }
    }

    // §6: other clusters.

    fn send_money(&mut self, c: &SendMoney, used: &Used) -> Result<i128, Refusal> {
        let (currency, participant, amount) = ({ c.currency }.0, used.participant, { c.amount }.0);
        if !(1..=MOST).contains(&amount) || { c.credit }.is_empty() {
            return Err((RejectReason::OutOfRange, 0));
        }
        if !self.currencies.contains_key(&currency) {
            return Err((RejectReason::UnknownCurrency, 0));
        }
        let debit = self.payer(&c.debit, participant).map_err(|reason| (reason, 1))?;
        let via = self.payee(&c.via).map_err(|reason| (reason, 2))?;
        if self.status_of(AccountId(via)).1 != Overdraft::Allowed {
            return Err((RejectReason::AccountNotPermitted, 2));
        }
        if debit == via {
            return Err((RejectReason::Unbalanced, 2));
        }
        self.payable(debit, currency, amount, true).map_err(|reason| (reason, 1))?;
        for (leg, account) in [(1, debit), (2, via)] {
            if !self.has_room_for(account, currency) {
                return Err((RejectReason::BookFull, leg));
            }
        }
        if !self.has_room_for_hold(participant) {
            return Err((RejectReason::BookFull, 0));
        }
        self.use_currency(debit, currency);
        self.use_currency(via, currency);
        self.ledger.holds.push(Hold {
            used: Used { outcome: Ok(amount), ..used.clone() },
            session: c.session,
            debit,
            credit: via,
            currency,
            amount,
            expires: 0,
            is_sent: true,
            label: self.kept(c.code, c.reference),
        });
        let (debit_available, debit_withheld) = self.cash(AccountId(debit), c.currency);
        self.report(
            c.session,
            MoneySent {
                id: c.id,
                debit: AccountId(debit),
                via: AccountId(via),
                participant: ParticipantId(participant),
                credit: c.credit,
                currency: c.currency,
                code: c.code,
                amount: c.amount,
                debit_available,
                debit_withheld,
                reference: c.reference,
            },
        );
        Ok(amount)
    }

    fn resolve_sent(&mut self, c: &ResolveSent, participant: u32) -> Result<i128, Refusal> {
        let valid = c.action == HoldAction::Void || c.action == HoldAction::Post && c.reason == 0;
        if !valid {
            return Err((RejectReason::OutOfRange, 0));
        }
        let found = self.ledger.holds.iter().position(|hold| {
            (hold.used.participant, hold.used.id, hold.is_sent) == ({ c.participant }.0, c.sent, true)
        });
        let at = found.ok_or((RejectReason::UnknownHold, 0))?;
        let Hold { session, credit, currency, amount, .. } = self.ledger.holds[at].clone();
        if self.account_owner(credit) != Some(participant) && self.fault != Some(Fault::AnyoneEndsSentMoney) {
            return Err((RejectReason::AccountNotPermitted, 0));
        }
        let posted = if c.action == HoldAction::Post { amount } else { 0 };
        self.end_hold(at, posted, c.action, session, ClOrdId::default(), c.reason);
        let (id, sent, participant, action) = (c.id, c.sent, c.participant, c.action);
        let (currency, amount) = (CurrencyId(currency), Money(amount));
        self.report(c.session, SentResolved { id, sent, participant, action, reserved: 0, currency, amount });
        Ok({ amount }.0)
    }

    // §7: accounts that move to another cluster.

    pub(super) fn move_account(&mut self, c: &MoveAccount) -> Result<(), RejectReason> {
        let (account, act) = (c.account, c.act);
        if !self.is_account(account) {
            return Err(RejectReason::UnknownAccount);
        }
        let (status, overdraft) = self.status_of(account);
        if account.0 < FIRST || overdraft == Overdraft::Allowed {
            return Err(RejectReason::NotPermitted);
        }
        if status == AccountStatus::Closed {
            return Err(RejectReason::AccountStatus);
        }
        let currencies = self.ledger.currencies.iter().filter(|(of, _)| *of == account.0);
        let currencies: Vec<u16> = currencies.map(|(_, currency)| *currency).collect();
        if currencies.iter().any(|currency| self.cash(account, CurrencyId(*currency)).0 < Money(0)) {
            return Err(RejectReason::InsufficientFunds);
        }
        let via = self.account_named(&c.via).filter(|via| self.is_cluster(via.0));
        let via = via.ok_or(RejectReason::AccountNotPermitted)?;
        self.ledger.status.insert(account.0, (AccountStatus::ReceiveOnly, Overdraft::Refused));
        self.ledger.moved.insert(account.0, via.0);
        for currency in &currencies {
            let moves = self.ledger.moves.get(&(account.0, *currency)).unwrap_or(&0) + 1;
            let origin = (0, cl_ord_id(&moves.to_string()), ForwardStep::Move);
            let money = (account.0, *currency, self.cash(account, CurrencyId(*currency)).0.0);
            if self.forward(money, origin, Label::default()) && self.rules >= 6 {
                self.ledger.moves.insert((account.0, *currency), moves);
            }
        }
        for currency in if currencies.is_empty() { vec![0] } else { currencies } {
            let currency = CurrencyId(currency);
            let (available, withheld) = self.cash(account, currency);
            self.announce(AccountMoved {
                account,
                via,
                currency,
                reserved: [0; 2],
                available,
                withheld,
                act,
            });
        }
        Ok(())
    }

    /// What is kept of a request's code and reference.
    fn kept(&self, code: u16, reference: [u8; 16]) -> Label {
        if self.rules >= 6 { Label { code, reference } } else { Label::default() }
    }

    /// An operator's deposit without an id has arrived.
    pub(super) fn forward_deposit(&mut self, account: u32, currency: u16, amount: i128) {
        let origin = (0, cl_ord_id(&format!("{:x}", self.chain.0)), ForwardStep::Deposit);
        self.forward((account, currency, amount), origin, Label::default());
    }

    /// Money that a moved account has received follows it, if there is room and its cluster takes money. Returns whether it does.
    fn forward(
        &mut self,
        (account, currency, amount): (u32, u16, i128),
        (payer, request, step): (u32, ClOrdId, ForwardStep),
        label: Label,
    ) -> bool {
        let Some(via) = self.ledger.moved.get(&account).copied() else { return false };
        let (credit, participant) = self.ledger.opened[(account - FIRST) as usize];
        let has_room = self.has_room_for_hold(participant) && self.has_room_for(via, currency);
        if amount <= 0
            || !has_room
            || !self.is_cluster(via)
            || self.fault == Some(Fault::MovedAccountKeepsMoney)
        {
            return false;
        }
        let id = |nth: u32| {
            if self.rules >= 6 {
                let origin =
                    Origin { participant: ParticipantId(payer), request, step, amount: Money(amount) };
                return origin.forwarded_id(credit, CurrencyId(currency), nth);
            }
            let more = if nth == 0 { String::new() } else { format!(".{nth:x}") };
            ClOrdId::new(format!("~>{:x}{more}", self.seq).as_bytes()).expect("short")
        };
        let id = (0..256).map(id).find(|id| self.find_used(participant, *id).is_none()).expect("few");
        self.use_currency(via, currency);
        let (kind, fields, first) = (0x34, Vec::new(), self.seq);
        self.ledger.holds.push(Hold {
            used: Used { participant, id, kind, fields, first, outcome: Ok(amount), cluster: None },
            session: SessionId(0),
            debit: account,
            credit: via,
            currency,
            amount,
            expires: 0,
            is_sent: true,
            label,
        });
        let (debit_available, debit_withheld) = self.cash(AccountId(account), CurrencyId(currency));
        self.announce(MoneySent {
            id,
            debit: AccountId(account),
            via: AccountId(via),
            participant: ParticipantId(participant),
            credit,
            currency: CurrencyId(currency),
            code: label.code,
            amount: Money(amount),
            debit_available,
            debit_withheld,
            reference: label.reference,
        });
        true
    }

    // For the generator and the comparison.

    /// The account that stands for the cluster where an account is now.
    pub fn moved_to(&self, account: AccountId) -> Option<AccountId> {
        self.ledger.moved.get(&account.0).copied().map(AccountId)
    }

    /// Money for other clusters: its participant, its id, and the owner of the account that receives it here.
    pub fn sent_money(&self) -> Vec<(u32, ClOrdId, u32)> {
        let sent = self.ledger.holds.iter().filter(|hold| hold.is_sent);
        let owner = |hold: &Hold| self.account_owner(hold.credit).unwrap_or(0);
        sent.map(|hold| (hold.used.participant, hold.used.id, owner(hold))).collect()
    }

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

    /// The last request whose id is forgotten; 0 if none is.
    pub fn forgotten_request(&self) -> u64 {
        self.ledger.forgotten
    }
}

fn is_number(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit())
}

fn request(session: SessionId, seq: u32, id: ClOrdId, kind: u8, bytes: &[u8]) -> Request {
    // Session and message number come first.
    Request { session, seq, id, kind, fields: bytes[8..].to_vec(), ends: false }
}
