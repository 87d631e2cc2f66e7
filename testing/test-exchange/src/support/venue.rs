//! A test venue with accounts, participants and an instrument of any kind, and commands of its operators.

use super::{ACME, ALICE, BOB, LIMITS, SentEvent, TestVenue, define, lines, logon};
use exchange_messages::command::*;
use exchange_messages::terms::*;
use exchange_messages::{
    AccountId, AccountName, ClOrdId, CurrencyCode, CurrencyId, InstrumentId, Money, ParticipantId,
    ParticipantName, Price, Qty, TradeId,
};
use wire::operators::OperatorAction;
use wire::{OperatorName, ReasonText, Rules, SessionId};

/// A third session, of Alice's participant.
pub const CAROL: SessionId = SessionId(3);
/// Alice's and Carol's participant.
pub const HOUSE: ParticipantId = ParticipantId(1);
/// Bob's participant.
pub const BANK: ParticipantId = ParticipantId(2);
/// An account of the house.
pub const SAVINGS: AccountId = AccountId(1);
/// An account of the bank.
pub const VAULT: AccountId = AccountId(2);
/// A currency of four decimals.
pub const EUR: CurrencyId = CurrencyId(1);

/// An operator and a reason.
pub fn act() -> OperatorAction {
    OperatorAction {
        by: OperatorName::new(b"warden").expect("short"),
        why: ReasonText::new(b"a test").expect("short"),
    }
}

/// A venue with a currency, two participants with an account each, three sessions that are logged on, and an instrument with the
/// terms that `change` sets.
pub fn venue_with(change: impl FnOnce(&mut InstrumentTerms)) -> TestVenue {
    venue_with_limits(LIMITS, change)
}

/// The same with other limits.
pub fn venue_with_limits(limits: exchange::Limits, change: impl FnOnce(&mut InstrumentTerms)) -> TestVenue {
    venue_under(exchange::RULES, limits, change)
}

/// The same for tests of earlier rules.
pub fn venue_under(
    rules: Rules,
    limits: exchange::Limits,
    change: impl FnOnce(&mut InstrumentTerms),
) -> TestVenue {
    let mut venue = TestVenue::empty_under(rules, limits);
    let code = CurrencyCode::new(b"EUR").expect("short");
    venue.send(&DefineCurrency { currency: EUR, decimals: 4, reserved: [0; 5], code });
    for (participant, account, text) in [(HOUSE, SAVINGS, b"HOUSE"), (BANK, VAULT, b"BANK!")] {
        let name = ParticipantName::new(text).expect("short");
        venue.send(&DefineParticipant { participant, reserved: [0; 4], name });
        venue.send(&DefineAccount { account, participant });
    }
    for (session, participant) in [(ALICE, HOUSE), (BOB, BANK), (CAROL, HOUSE)] {
        venue.send(&AssignSession { session, participant });
        venue.send(&logon(session));
    }
    let mut command = define(ACME, b"ACME");
    let mut terms = command.terms;
    change(&mut terms);
    command.terms = terms;
    assert_eq!(lines(&venue.send(&command)), ["InstrumentDefined"]);
    venue
}

/// Terms with checks of funds in EUR, and fees of 1 % for makers and 2 % for takers.
pub fn funds(terms: &mut InstrumentTerms) {
    terms.checks = Checks::Funds;
    terms.currency = EUR;
    (terms.maker_fee, terms.taker_fee) = (10_000, 20_000);
}

/// Terms with checks of limits.
pub fn risk(terms: &mut InstrumentTerms) {
    terms.checks = Checks::Risk;
}

impl TestVenue {
    /// Executes a command, and returns its events as lines.
    pub fn run<B: wire::CommandBody>(&mut self, body: &B) -> Vec<String> {
        lines(&self.send(body))
    }

    /// Changes the phase of the instrument.
    pub fn phase(&mut self, phase: Phase) -> Vec<String> {
        self.run(&SetPhase { instrument: ACME, phase, reserved: [0; 3], act: act() })
    }

    /// Changes the phase several times, and returns the events of the last change.
    pub fn go_through(&mut self, phases: &[Phase]) -> Vec<String> {
        let mut last = Vec::new();
        for phase in phases {
            last = self.phase(*phase);
        }
        last
    }

    pub fn bands(&mut self, low: i64, high: i64, collar: i64, reference: i64) -> Vec<String> {
        let bands =
            Bands { low: Price(low), high: Price(high), collar: Price(collar), reference: Price(reference) };
        self.run(&SetBands { instrument: ACME, reserved: [0; 4], bands, act: act() })
    }

    pub fn money(&mut self, account: AccountId, direction: Transfer, amount: i128) -> Vec<SentEvent> {
        let amount = Money(amount);
        self.send(&MoveMoney { account, currency: EUR, direction, reserved: 0, amount, act: act() })
    }

    pub fn shares(&mut self, account: AccountId, direction: Transfer, qty: u64) -> Vec<SentEvent> {
        self.send(&MoveShares {
            account,
            instrument: ACME,
            direction,
            reserved: [0; 7],
            qty: Qty(qty),
            act: act(),
        })
    }

    pub fn limits(&mut self, account: AccountId, change: impl FnOnce(&mut RiskLimits)) -> Vec<String> {
        let mut limits = RiskLimits::default();
        change(&mut limits);
        self.run(&SetLimits { account, instrument: ACME, limits, act: act() })
    }

    pub fn kill_switch(&mut self, participant: ParticipantId, trading: Trading) -> Vec<String> {
        self.run(&SetTrading { participant, trading, reserved: [0; 3], act: act() })
    }

    pub fn verify(&mut self, participant: ParticipantId, verification: Verification) -> Vec<String> {
        self.run(&SetVerification { participant, verification, reserved: [0; 3], act: act() })
    }

    pub fn permit(
        &mut self,
        account: AccountId,
        instrument: InstrumentId,
        permission: Permission,
    ) -> Vec<String> {
        self.run(&SetPermission { account, instrument, permission, reserved: [0; 7], act: act() })
    }

    pub fn bust(&mut self, trade: u64) -> Vec<String> {
        self.run(&BustTrade { trade: TradeId(trade), act: act() })
    }

    pub fn correct(&mut self, trade: u64, qty: u64, price: i64) -> Vec<String> {
        self.run(&CorrectTrade { trade: TradeId(trade), price: Price(price), qty: Qty(qty), act: act() })
    }

    pub fn end_day(&mut self) -> Vec<String> {
        self.run(&EndDay { act: act() })
    }

    /// Available and withheld money, in ten-thousandths of a euro.
    pub fn cash(&self, account: AccountId) -> (i128, i128) {
        let cash = self.replica.machine().cash(account, EUR);
        (cash.available.0, cash.withheld.0)
    }

    pub fn position(&self, account: AccountId) -> i128 {
        self.replica.machine().holding(account, ACME).position
    }

    /// The ClOrdIDs of one side of the book, in matching order.
    pub fn queue(&self, side: Side) -> Vec<ClOrdId> {
        self.replica.machine().book(ACME).expect("defined").queue(side).map(|o| o.cl_ord_id).collect()
    }

    /// Price, shown and hidden quantity of every level.
    pub fn depth(&self, side: Side) -> Vec<(i64, u64, u64)> {
        let book = self.replica.machine().book(ACME).expect("defined");
        book.levels(side).map(|l| (l.price.0, l.qty.0, l.hidden.0)).collect()
    }

    /// The ClOrdIDs of the stops of one side, in the order in which they would be triggered.
    pub fn stops(&self, side: Side) -> Vec<ClOrdId> {
        self.replica.machine().stops(ACME, side).map(|o| o.cl_ord_id).collect()
    }

    /// The ClOrdIDs of orders that wait for the closing auction.
    pub fn waiting(&self) -> Vec<ClOrdId> {
        self.replica.machine().waiting(ACME).map(|o| o.cl_ord_id).collect()
    }
}

/// The same order for this account.
pub fn for_account(account: AccountId, order: NewOrder) -> NewOrder {
    NewOrder { account, ..order }
}

pub fn mass_cancel(session: SessionId, text: &str, scope: MassScope) -> MassCancel {
    MassCancel {
        session,
        client_seq: 9,
        scope,
        reserved: [0; 3],
        instrument: ACME,
        account: SAVINGS,
        cl_ord_id: super::cl_ord_id(text),
    }
}

/// A status request for one order, with the identifier `please`.
pub fn status(session: SessionId, text: &str) -> StatusRequest {
    StatusRequest {
        session,
        client_seq: 9,
        instrument: ACME,
        side: Side::Buy,
        reserved: [0; 3],
        cl_ord_id: super::cl_ord_id(text),
        request: super::cl_ord_id("please"),
    }
}

/// A status request for many orders, with the identifier `all`.
pub fn mass_status(session: SessionId, scope: MassScope) -> MassStatusRequest {
    MassStatusRequest {
        session,
        client_seq: 9,
        scope,
        reserved: [0; 3],
        instrument: ACME,
        account: SAVINGS,
        request: super::cl_ord_id("all"),
    }
}

/// A request to open an account of the ledger.
pub fn open_account(session: SessionId, name: &str, request: &str) -> OpenAccount {
    OpenAccount { session, client_seq: 9, name: account_name(name), request: super::cl_ord_id(request) }
}

pub fn account_name(text: &str) -> AccountName {
    AccountName::new(text.as_bytes()).expect("the test's names are short and printable")
}

/// A transfer in EUR.
pub fn transfer(session: SessionId, id: &str, debit: &str, credit: &str, amount: i128) -> TransferMoney {
    TransferMoney {
        session,
        client_seq: 9,
        id: super::cl_ord_id(id),
        debit: account_name(debit),
        credit: account_name(credit),
        amount: Money(amount),
        currency: EUR,
        code: 0,
        mode: TransferMode::Immediate,
        rule: AmountRule::Exact,
        reserved: [0; 2],
        timeout: 0,
        reference: [0; 16],
    }
}

/// The same as a hold that expires after so many seconds.
pub fn hold(transfer: TransferMoney, timeout: u32) -> TransferMoney {
    TransferMoney { mode: TransferMode::Hold, timeout, ..transfer }
}

/// The end of a hold.
pub fn resolve(session: SessionId, id: &str, hold: &str, action: HoldAction, amount: i128) -> ResolveHold {
    let (id, hold) = (super::cl_ord_id(id), super::cl_ord_id(hold));
    ResolveHold { session, client_seq: 9, id, hold, amount: Money(amount), action, reserved: [0; 7] }
}

/// An operator's mass cancel.
pub fn mass_cancel_for(scope: MassScope, subject: u32) -> MassCancelFor {
    MassCancelFor { scope, reserved: [0; 3], subject, act: act() }
}

/// The number of another instrument.
pub const OTHER: InstrumentId = InstrumentId(2);
