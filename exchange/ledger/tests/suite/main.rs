//! The ledger works without an exchange. Its rules are tested in depth with the crate `exchange`, against a model.

use app::EventSink;
use exchange_messages::batch::Step;
use exchange_messages::command::{MoveMoney, TransferMoney};
use exchange_messages::event::{MoneyTransferred, RejectReason};
use exchange_messages::keys::{ApiKey, Scopes};
use exchange_messages::market::Fees;
use exchange_messages::terms::{AmountRule, Side, Transfer, TransferMode};
use exchange_messages::{
    AccountId, AccountName, ClOrdId, Command, CurrencyCode, CurrencyId, EventKind, InstrumentId, Money,
    ParticipantId, Price, Qty,
};
use ledger::{Capacity, Cash, Context, Exposure, Ledger, Market, MovedSession, Parties, Section, Violation};
use std::collections::BTreeMap;
use wire::operators::OperatorAction;
use wire::{Attachments, Chain, EventBody, Nanos, Position, ReportSeq, Rules, Seq, SessionId};

const CAPACITY: Capacity =
    Capacity { participants: 2, accounts: 3, currencies: 2, instruments: 1, holdings: 4, names: 8 };
const RULES: Rules = Rules(10);
const OWNER: ParticipantId = ParticipantId(1);
const ALICE: AccountId = AccountId(1);
const BOB: AccountId = AccountId(2);
const USD: CurrencyId = CurrencyId(1);

/// One session without API keys or orders, which records the kind of its last event.
#[derive(Default)]
struct Client(Option<EventKind>);

impl Parties for Client {
    fn participant(&self, _: SessionId) -> ParticipantId {
        OWNER
    }
    fn admit(&mut self, _: SessionId, _: u32) -> Result<(), RejectReason> {
        Ok(())
    }
    fn moved(&self, _: SessionId) -> Option<MovedSession> {
        None
    }
    fn report<B: EventBody>(&mut self, _: &mut EventSink, _: SessionId, _: &B, _: Attachments<'_>) {
        self.0 = EventKind::of(B::KIND);
    }
    fn report_compactly(&mut self, _: &mut EventSink, _: SessionId, _: bool, _: &MoneyTransferred, _: Step) {
        unreachable!("it sends no batches")
    }
    fn roll_back_report(&mut self, _: SessionId) {}
    fn allows_fast_path(&self, _: SessionId) -> bool {
        false
    }
    fn next_report(&mut self, _: SessionId) -> ReportSeq {
        unreachable!("it allows no fast path")
    }
    fn key_scopes(&self, _: SessionId, _: SessionId, _: Nanos) -> Scopes {
        Scopes(0)
    }
    fn act_for(&mut self, _: Option<(SessionId, SessionId)>) {}
    fn key(&self, _: SessionId) -> Option<ApiKey> {
        None
    }
    fn add_key(&mut self, _: SessionId, _: ApiKey, _: u32, _: Nanos) -> Result<SessionId, RejectReason> {
        Err(RejectReason::NotPermitted)
    }
    fn revoke_key(&mut self, _: ParticipantId, _: SessionId) -> Result<(), RejectReason> {
        Err(RejectReason::NotPermitted)
    }
    fn announce_key(&self, _: &mut EventSink, _: SessionId) {}
    fn instruments(&self) -> impl Iterator<Item = InstrumentId> {
        [Shares.id()].into_iter()
    }
    fn has_orders(&self, _: AccountId) -> bool {
        false
    }
}

/// A prefunded market of shares.
struct Shares;

impl Market for Shares {
    fn id(&self) -> InstrumentId {
        InstrumentId(0)
    }
    fn currency(&self) -> CurrencyId {
        USD
    }
    fn scale(&self) -> u64 {
        1
    }
    fn base(&self) -> CurrencyId {
        CurrencyId(0)
    }
    fn base_digits(&self) -> u8 {
        0
    }
    fn is_funded(&self) -> bool {
        true
    }
}

/// Runs one command, and returns the kind of its last event.
fn run(command: impl FnOnce(&mut Context<'_, Client>)) -> Option<EventKind> {
    let (events, timestamp) = (&mut EventSink::with_capacity(4), Nanos(1));
    events.begin(Position::GENESIS, timestamp);
    let (attachments, parties) = (Attachments::NONE, Client::default());
    let mut context = Context { seq: Seq(1), timestamp, chain: Chain(1), attachments, events, parties };
    command(&mut context);
    context.parties.0
}

fn empty() -> Ledger {
    let mut ledger = Ledger::new(&CAPACITY);
    ledger.set_rules(RULES);
    ledger
}

/// Alice has 100, and Bob has nothing.
fn funded() -> Ledger {
    let mut ledger = empty();
    ledger.accounts.define_currency(USD, 0, 0, CurrencyCode::new(b"USD").expect("short")).expect("new");
    ledger.accounts.define_participant(OWNER).expect("new");
    for account in [ALICE, BOB] {
        ledger.accounts.define_account(account, OWNER).expect("new");
    }
    let (direction, amount, act) = (Transfer::Deposit, Money(100), OperatorAction::default());
    let deposit = MoveMoney { account: ALICE, currency: USD, direction, reserved: 0, amount, act };
    run(|context| ledger.move_money(&deposit, context).expect("the account exists"));
    ledger
}

/// Alice pays Bob.
fn pay(ledger: &mut Ledger, id: &[u8], amount: i128, mode: TransferMode) -> Option<EventKind> {
    let transfer = TransferMoney {
        session: SessionId(1),
        client_seq: 1,
        id: ClOrdId::new(id).expect("short"),
        debit: AccountName::new(b"1").expect("short"),
        credit: AccountName::new(b"2").expect("short"),
        amount: Money(amount),
        currency: USD,
        code: 0,
        mode,
        rule: AmountRule::Exact,
        reserved: [0; 2],
        timeout: 0,
        reference: [0; 16],
    };
    run(|context| ledger.execute(SessionId(1), 1, &Command::TransferMoney(&transfer), None, context))
}

fn cash(available: i128, withheld: i128) -> Cash {
    Cash { available: Money(available), withheld: Money(withheld) }
}

#[test]
fn money_that_an_order_reserves_can_be_transferred_only_after_its_release() {
    let mut ledger = funded();
    let holding = ledger.accounts.find_or_create_holding(ALICE, Shares.id()).unwrap();
    let order = Exposure { holding, side: Side::Buy, limit: Price(8), fees: Fees::default() };
    ledger.accounts.open_order(&Shares, order, Qty(10), 80);
    assert_eq!(pay(&mut ledger, b"a", 30, TransferMode::Immediate), Some(EventKind::TransferRejected));
    assert_eq!(ledger.audit(BTreeMap::from([((ALICE, USD), 80)]), |_| USD), Ok(()));
    assert!(matches!(
        ledger.audit(BTreeMap::new(), |_| USD),
        Err(Violation::Withheld { account: ALICE, .. })
    ));

    ledger.accounts.close_order(&Shares, order, Qty(10));
    assert_eq!(pay(&mut ledger, b"b", 30, TransferMode::Immediate), Some(EventKind::MoneyTransferred));
    assert_eq!([ALICE, BOB].map(|account| ledger.accounts.cash(account, USD)), [cash(70, 0), cash(30, 0)]);
}

#[test]
fn a_restored_ledger_has_its_holds_and_recognises_a_retry() {
    let mut ledger = funded();
    assert_eq!(pay(&mut ledger, b"a", 30, TransferMode::Hold), Some(EventKind::MoneyTransferred));
    let mut restored = empty();
    for section in [Section::Accounts, Section::Transfers, Section::Settings] {
        let mut bytes = Vec::new();
        ledger.write(section, &mut bytes).unwrap();
        restored.read(section, &mut bytes.as_slice()).unwrap();
    }
    restored.finish_restoring();
    assert_eq!(restored.audit(BTreeMap::new(), |_| USD), Ok(()));
    assert_eq!(pay(&mut restored, b"a", 30, TransferMode::Hold), Some(EventKind::TransferRepeated));
    assert_eq!((restored.open_holds(), restored.accounts.cash(ALICE, USD)), (1, cash(70, 30)));
}
