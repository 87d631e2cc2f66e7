//! Requests to the ledger, operators' commands for its accounts, and the comparison of its state.

use super::generator::act;
use super::{Draw, Generator, OwnedCommand, Pair, same};
use crate::naive::Model;
use crate::support::cl_ord_id;
use exchange_messages::batch::{LedgerRights, MovementId, NamedAccount};
use exchange_messages::command::*;
use exchange_messages::command::{RecallIds, SetLedgerRights};
use exchange_messages::extension::{Extended, LedgerIdCheck};
use exchange_messages::market::HouseFees;
use exchange_messages::operators::{SCOPED_SINCE, Unchanged};
use exchange_messages::terms::*;
use exchange_messages::{AccountId, AccountName, AttachmentKind, ClOrdId, CurrencyId, Money, ParticipantId};
use wire::{Rules, Seq, SessionId};
use zerocopy::IntoBytes;

/// How many requests are remembered, to send them again.
const RECENT_REQUESTS: usize = 24;

/// What a request to the ledger needs to be sent again.
#[derive(Clone, Debug, Default)]
pub(super) struct SentRequests {
    commands: Vec<OwnedCommand>,
    last_batch: Option<OwnedCommand>,
}

impl Generator {
    /// A request to the ledger, or an operator's command for one of its accounts.
    pub(super) fn ledger(&mut self, model: &Model, d: &mut Draw) -> OwnedCommand {
        if d.one_in(12) {
            return self.ledger_operator(model, d);
        }
        if self.latest >= Rules(7) && d.one_in(if model.recallable_ids().is_empty() { 200 } else { 10 }) {
            let recall = OwnedCommand::extra(&RecallIds { session: SessionId(1) });
            return recall.with_bytes(AttachmentKind::RecalledIds, model.recallable_ids().as_bytes());
        }
        if self.latest >= Rules(6) && d.one_in(3) {
            let again = self.requests.last_batch.filter(|_| d.one_in(8));
            let batch = again.unwrap_or_else(|| self.batch(model, &mut d.fork()));
            return *self.requests.last_batch.insert(batch);
        }
        let command = self.request(model, d);
        checked(command, model, d)
    }

    /// A request that is a command of its own, or can be an operation.
    pub(super) fn request(&mut self, model: &Model, d: &mut Draw) -> OwnedCommand {
        let command = if !self.requests.commands.is_empty() && d.one_in(12) {
            self.sent_again(d)
        } else {
            let of_rules_4 = if self.latest >= Rules(4) { 16 } else { 0 };
            match d.weighed(&[(8, 0), (60, 1), (22, 2), (14, 3), (of_rules_4, 4), (of_rules_4, 5)]) {
                0 => self.opening(d),
                1 => self.transfer(model, d).into(),
                2 => self.resolution(model, d),
                4 => self.sending(model, d),
                5 => self.end_of_sent(model, d),
                _ => self.legs(model, d).into(),
            }
        };
        if self.requests.commands.len() == RECENT_REQUESTS {
            self.requests.commands.remove(0);
        }
        self.requests.commands.push(command);
        command
    }

    /// The same request once more, rarely with another field.
    fn sent_again(&mut self, d: &mut Draw) -> OwnedCommand {
        let mut command = d.of(&self.requests.commands);
        if let OwnedCommand::TransferMoney(body) = &mut command
            && d.one_in(4)
        {
            body.code += 1;
        }
        command
    }

    pub(super) fn request_id(&mut self, d: &mut Draw) -> ClOrdId {
        if d.one_in(80) {
            return ClOrdId::default();
        }
        self.asked += 1;
        let reserved = if d.one_in(200) { "~>" } else { "t" };
        cl_ord_id(&format!("{reserved}{}", self.asked))
    }

    pub(super) fn opening(&mut self, d: &mut Draw) -> OwnedCommand {
        let (session, name) = (self.any_session(d), self.new_account_name(d));
        OpenAccount { session, client_seq: 5, name, request: self.request_id(d) }.into()
    }

    /// Mostly a valid name, which may be taken.
    pub(super) fn new_account_name(&mut self, d: &mut Draw) -> AccountName {
        let number = d.below(60);
        let text = match d.below(40) {
            0 => "bank".to_owned(),
            1 => "123".to_owned(),
            2 => String::new(),
            3..8 if self.latest >= Rules(6) => format!("to-c{}", number % 8),
            8..18 if self.latest >= Rules(7) => format!("w{}:{}", number % 4, number % 7),
            18..22 if self.latest >= Rules(7) => format!("w{}:{}:{}", number % 4, number % 7, number % 3),
            _ => format!("w{number}"),
        };
        AccountName::new(text.as_bytes()).unwrap_or_default()
    }

    /// An account of a participant (0: of any), by name; rarely one that does not exist.
    pub(super) fn account_name(&mut self, model: &Model, d: &mut Draw, participant: u32) -> AccountName {
        let mut names: Vec<AccountName> = model
            .opened_accounts()
            .into_iter()
            .filter(|(_, _, owner)| participant == 0 || owner.0 == participant)
            .map(|(_, name, _)| name)
            .collect();
        let trading = [(1, "1"), (1, "02"), (2, "3"), (2, "5"), (3, "4")];
        names.extend(
            trading
                .iter()
                .filter(|(owner, _)| participant == 0 || *owner == participant)
                .map(|(_, number)| account_name(number)),
        );
        if names.is_empty() || d.one_in(60) { account_name("nobody") } else { d.of(&names) }
    }

    fn any_amount(&mut self, d: &mut Draw) -> i64 {
        d.weighed(&[(40, 5_000), (30, 70_000), (10, 900_000), (6, 40_000_000)]) + d.below(1_000) as i64
    }

    pub(super) fn any_currency(&mut self, d: &mut Draw) -> CurrencyId {
        CurrencyId(d.weighed(&[(60, 1), (40, 2), (1, 3), (1, 0)]))
    }

    pub(super) fn transfer(&mut self, model: &Model, d: &mut Draw) -> TransferMoney {
        let session = self.any_session(d);
        let own = if d.one_in(20) { 0 } else { usual_participant(model, session) };
        let amount = i128::from(self.any_amount(d));
        let mode = if d.one_in(3) { TransferMode::Hold } else { TransferMode::Immediate };
        TransferMoney {
            session,
            client_seq: 5,
            id: self.request_id(d),
            debit: self.account_name(model, d, own),
            credit: self.account_name(model, d, 0),
            amount: Money(d.weighed(&[(120, amount), (1, 0), (1, -5), (1, (1 << 100) + 1), (2, 1 << 99)])),
            currency: self.any_currency(d),
            code: 7,
            mode,
            rule: if d.one_in(5) { AmountRule::UpToAvailable } else { AmountRule::Exact },
            reserved: [0; 2],
            timeout: d.weighed(&[(3, 0), (3, 1), (1, 2), (1, u32::MAX)]),
            reference: [9; 16],
        }
    }

    fn resolution(&mut self, model: &Model, d: &mut Draw) -> OwnedCommand {
        let mut holds = model.holds();
        holds.retain(|hold| self.sender.is_none_or(|sender| model.participant_of(sender) == hold.0));
        let (participant, hold, held) = if holds.is_empty() || d.one_in(20) {
            (1, cl_ord_id("t1"), 100)
        } else {
            let (participant, id, _, _, _, amount, _) = d.of(&holds);
            (participant, id, amount)
        };
        let session = if d.one_in(30) { self.any_session(d) } else { SessionId(participant) };
        let action = d.weighed(&[(50, HoldAction::Post), (20, HoldAction::Void), (1, HoldAction::Expire)]);
        let part = d.weighed(&[(5, 0), (3, held / 2), (2, held), (1, held + 1)]);
        let amount = if action == HoldAction::Void && !d.one_in(20) { 0 } else { part };
        let (id, amount) = (self.request_id(d), Money(amount));
        ResolveHold { session, client_seq: 5, id, hold, amount, action, reserved: [0; 7] }.into()
    }

    pub(super) fn sending(&mut self, model: &Model, d: &mut Draw) -> OwnedCommand {
        let TransferMoney { session, client_seq, id, debit, amount, currency, code, reference, .. } =
            self.transfer(model, d);
        let via = self.cluster_account(model, d);
        let credit = if d.one_in(60) { AccountName::default() } else { account_name("abroad") };
        SendMoney {
            session,
            client_seq,
            id,
            debit,
            via,
            credit,
            amount,
            currency,
            code,
            reserved: [0; 4],
            reference,
        }
        .into()
    }

    /// Mostly an account that may go below zero, as those of other clusters.
    fn cluster_account(&mut self, model: &Model, d: &mut Draw) -> AccountName {
        let is_marked = |name: &AccountName| {
            let account = model.account_named(name);
            account.is_some_and(|account| model.status_of(account).1 == Overdraft::Allowed)
        };
        let mut marked: Vec<AccountName> =
            model.opened_accounts().into_iter().map(|(_, name, _)| name).filter(is_marked).collect();
        marked.extend(["1", "2", "3", "4", "5"].map(account_name).iter().filter(|name| is_marked(name)));
        if marked.is_empty() || d.one_in(10) { self.account_name(model, d, 0) } else { d.of(&marked) }
    }

    fn end_of_sent(&mut self, model: &Model, d: &mut Draw) -> OwnedCommand {
        let sent = model.sent_money();
        let (participant, sent, owner) =
            if sent.is_empty() || d.one_in(20) { (1, cl_ord_id("t1"), 2) } else { d.of(&sent) };
        let session = if d.one_in(12) { self.any_session(d) } else { SessionId(owner) };
        let action = d.weighed(&[(40, HoldAction::Post), (30, HoldAction::Void), (1, HoldAction::Expire)]);
        let reason = if action == HoldAction::Void || d.one_in(30) { d.of(&[0, 25, 48]) } else { 0 };
        let (id, participant) = (self.request_id(d), ParticipantId(participant));
        ResolveSent { session, client_seq: 5, id, participant, sent, action, reason, reserved: [0; 2] }.into()
    }

    pub(super) fn legs(&mut self, model: &Model, d: &mut Draw) -> TransferLegs {
        let session = self.any_session(d);
        let count = d.weighed(&[(10, 2), (20, 3), (10, 4), (5, 5), (5, 6), (1, 1), (1, 0), (1, 7)]);
        let mut accounts = [AccountName::default(); MAX_LEGS];
        let mut amounts = [0; MAX_LEGS - 1];
        for (leg, account) in accounts.iter_mut().take(usize::from(count)).enumerate() {
            let pays = leg == 0 || d.one_in(6);
            *account = self.account_name(model, d, if pays { usual_participant(model, session) } else { 0 });
            if let Some(amount) = amounts.get_mut(leg) {
                let part = if d.one_in(60) { 0 } else { self.any_amount(d) };
                *amount = if pays { -6 * part } else { part };
            }
        }
        let (id, currency) = (self.request_id(d), self.any_currency(d));
        TransferLegs { session, client_seq: 5, id, currency, count, reserved: 0, accounts, amounts }
    }

    fn ledger_operator(&mut self, model: &Model, d: &mut Draw) -> OwnedCommand {
        let mut accounts: Vec<AccountId> =
            model.opened_accounts().iter().map(|(account, ..)| *account).collect();
        accounts.extend([AccountId(2), AccountId(4), AccountId(5), AccountId(9), AccountId(1 << 21)]);
        let account = d.of(&accounts);
        if self.latest < Rules(6) {
            return self.for_account(model, d, account);
        }
        if self.latest >= Rules(11) && d.one_in(12) {
            let at = wire::Nanos(d.of(&[0, 2, 3, u64::MAX]));
            return if d.one_in(2) {
                OwnedCommand::extra(&CloseBooks { before: at, act: act() })
            } else {
                OwnedCommand::extra(&ReopenBooks { from: at, act: act() })
            };
        }
        if d.one_in(10) {
            let (participant, rights) = (self.any_participant(d), LedgerRights { bits: d.below(17) as u8 });
            let command =
                OwnedCommand::extra(&SetLedgerRights { participant, rights, reserved: [0; 3], act: act() });
            return self.partly_named(command, d);
        }
        let mut command = self.for_account(model, d, account);
        if let OwnedCommand::MoveMoney(body) = command {
            if d.one_in(4) {
                // Few ids and amounts, so that some are the same again.
                let id = cl_ord_id(&format!("m{}", self.asked / 400));
                let same = MoveMoney { account: AccountId(2), amount: Money(d.of(&[500, 600])), ..body };
                command = OwnedCommand::from(same).with(&MovementId { id });
            }
            if d.one_in(8) {
                command = command.with(&HouseFees(1));
            }
        }
        if d.one_in(8) {
            command.with(&NamedAccount { name: self.account_name(model, d, 0) })
        } else {
            command
        }
    }

    fn for_account(&mut self, model: &Model, d: &mut Draw, account: AccountId) -> OwnedCommand {
        if d.one_in(2) {
            let direction = d.weighed(&[(5, Transfer::Deposit), (2, Transfer::Withdrawal)]);
            let (currency, amount) = (self.any_currency(d), Money(i128::from(self.any_amount(d))));
            return MoveMoney { account, currency, direction, reserved: 0, amount, act: act() }.into();
        }
        if self.latest >= Rules(5) && d.one_in(4) {
            let via = self.cluster_account(model, d);
            return MoveAccount { account, via, act: act() }.into();
        }
        // Most are open again soon; a trading account that closes would end its trading.
        let closing = if account.0 < 1 << 20 { 0 } else { 3 };
        let status = d.weighed(&[
            (12, AccountStatus::Open),
            (2, AccountStatus::ReceiveOnly),
            (2, AccountStatus::Frozen),
            (closing, AccountStatus::Closed),
        ]);
        let is_for_cluster =
            |(of, name, _): &(AccountId, AccountName, _)| *of == account && name.cluster().is_some();
        let allowed = if model.opened_accounts().iter().any(is_for_cluster) { 30 } else { 1 };
        let overdraft = d.weighed(&[(3, Overdraft::Refused), (allowed, Overdraft::Allowed)]);
        self.partly_named(
            SetAccountStatus { account, status, overdraft, reserved: [0; 2], act: act() }.into(),
            d,
        )
    }

    fn partly_named(&self, command: OwnedCommand, d: &mut Draw) -> OwnedCommand {
        if self.latest >= SCOPED_SINCE && d.one_in(4) {
            command.with(&Unchanged(d.below(16) as u8))
        } else {
            command
        }
    }
}

fn account_name(text: &str) -> AccountName {
    AccountName::new(text.as_bytes()).expect("short and printable")
}

/// The sessions of the prologue begin with the participant of their own number.
fn usual_participant(model: &Model, session: SessionId) -> u32 {
    if session.0 <= 4 { session.0 } else { model.participant_of(session) }
}

/// What a gateway's index says of an id: mostly that it is unused.
pub(super) fn id_check(model: &Model, d: &mut Draw) -> LedgerIdCheck {
    let forgotten = model.forgotten_request();
    match d.below(20) {
        0 => LedgerIdCheck::unused_up_to(Seq(forgotten.saturating_sub(1))),
        1 => LedgerIdCheck::first_used_by(Seq(forgotten.max(1))),
        2 => LedgerIdCheck::first_used_by(Seq(forgotten + 1)),
        _ => LedgerIdCheck::unused_up_to(Seq(forgotten + d.below(3))),
    }
}

/// Adds that to a command, unless its gateway has no index.
fn checked(command: OwnedCommand, model: &Model, d: &mut Draw) -> OwnedCommand {
    let forgotten = model.forgotten_request();
    if forgotten == 0 && !d.one_in(10) || d.one_in(40) {
        return command;
    }
    let extension = id_check(model, d);
    match command {
        OwnedCommand::OpenAccount(body) => Extended { body, extension }.into(),
        OwnedCommand::TransferMoney(body) => Extended { body, extension }.into(),
        OwnedCommand::ResolveHold(body) => Extended { body, extension }.into(),
        OwnedCommand::TransferLegs(body) => Extended { body, extension }.into(),
        OwnedCommand::SendMoney(body) => Extended { body, extension }.into(),
        OwnedCommand::ResolveSent(body) => Extended { body, extension }.into(),
        other => other,
    }
}

impl Pair {
    /// Compares opened accounts, their balances, every account's status, and the holds.
    pub(super) fn compare_ledger(&self) -> Result<(), String> {
        let exchange = self.venue.replica.machine();
        let opened = self.model.opened_accounts();
        same("opened accounts", "", &exchange.opened_accounts().collect::<Vec<_>>(), &opened)?;
        let trading = (1..super::ACCOUNTS).map(AccountId).filter(|account| self.model.is_account(*account));
        for account in trading.chain(opened.iter().map(|(account, ..)| *account)) {
            same("status", account, &exchange.account_status(account), &Some(self.model.status_of(account)))?;
        }
        for (account, name, _) in &opened {
            same("account named", name, &exchange.account(name), &Some(*account))?;
            same("cluster", name, &exchange.moved_to(*account), &self.model.moved_to(*account))?;
            for currency in (1..super::CURRENCIES).map(CurrencyId) {
                let cash = exchange.cash(*account, currency);
                let got = (cash.available, cash.withheld);
                same("cash", (account, currency), &got, &self.model.cash(*account, currency))?;
            }
        }
        let mut holds: Vec<_> = exchange
            .holds()
            .map(|hold| {
                let (debit, credit) = (hold.debit.0, hold.credit.0);
                let (participant, currency) = (hold.participant.0, hold.currency.0);
                (participant, hold.id, debit, credit, currency, hold.amount.0, hold.expires.0)
            })
            .collect();
        let mut expected = self.model.holds();
        holds.sort_unstable();
        expected.sort_unstable();
        same("holds", "", &holds, &expected)
    }

    /// All money of opened accounts in a currency.
    pub(super) fn opened_money(&self, currency: CurrencyId) -> i128 {
        let exchange = self.venue.replica.machine();
        let cash = exchange.opened_accounts().map(|(account, ..)| exchange.cash(account, currency));
        cash.map(|cash| cash.available.0 + cash.withheld.0).sum()
    }
}
