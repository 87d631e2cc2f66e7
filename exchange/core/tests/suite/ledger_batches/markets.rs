//! Customers that operators create, instruments with a base asset, and markets that change (docs/reference/matching.md, sections 7 and 8).

use super::{Books, USD, bounds, end, hold, open, pay, split};
use exchange::{Exchange, Limits};
use exchange_messages::batch::{Custodian, LedgerRights, NO_HIGHEST};
use exchange_messages::command::{
    CancelOrder, CreateCustomer, DefineCurrency, DefineInstrument, MoveMoney, NewOrder, SetFeeTier,
    SetMarket, SetPhase,
};
use exchange_messages::customers::FIRST_CREATED;
use exchange_messages::keys::{Scopes, TokenHash};
use exchange_messages::market::{BaseAsset, Delisted, Fees, HouseFees, Lot, TickBand};
use exchange_messages::terms::{
    AccountStatus, Checks, HoldAction, InstrumentTerms, OrderType, Overdraft, Phase, Side, TimeInForce,
    Transfer, Verification,
};
use exchange_messages::{
    AttachmentKind, CurrencyCode, CurrencyId, InstrumentId, Money, ParticipantId, Price, Qty,
};
use rand::rngs::SmallRng;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use test_exchange::support::{
    ALICE, BANK, BOB, EUR, HOUSE, LIMITS, OwnedEvent, SentEvent, account_name, act, cancel, define, lines,
    order, replace, replace_with_terms, with_terms,
};
use wire::{AttachmentBuffer, Attachments, CommandBody, Nanos, SessionId};
use zerocopy::IntoBytes;

/// It has 8 decimals.
const BTC: CurrencyId = CurrencyId(3);
const COIN: i128 = 100_000_000;
/// Both have prices in cents, whole quantities, a tick of 5 and a lot of 1. Makers pay 1 % and takers 2 %.
const BTC_EUR: InstrumentId = InstrumentId(2);
const BTC_USD: InstrumentId = InstrumentId(3);
/// A cent in the units of each currency.
const EURO_CENT: i128 = 100;
const US_CENT: i128 = 10_i128.pow(16);
const ROOMY: Limits = Limits { accounts: 64, currencies: 8, ..LIMITS };

fn ticks(bands: &[(i64, i64)]) -> AttachmentBuffer {
    let bands: Vec<_> =
        bands.iter().map(|&(from, tick)| TickBand { from: Price(from), tick: Price(tick) }).collect();
    let mut attached = AttachmentBuffer::default();
    attached.add_bytes(AttachmentKind::TickTable, bands.as_bytes());
    attached
}

fn fees(tiers: &[(i32, i32)]) -> AttachmentBuffer {
    let tiers: Vec<_> = tiers.iter().map(|&(maker, taker)| Fees { maker, taker }).collect();
    let mut attached = AttachmentBuffer::default();
    attached.add_bytes(AttachmentKind::FeeSchedule, tiers.as_bytes());
    attached
}

fn session_of(account: &str) -> SessionId {
    if account == "bob" { BOB } else { ALICE }
}

impl Books {
    /// `alice` has 100,000 cents in euros, and `bob` 100 BTC and 100,000 cents in dollars.
    fn with_pairs() -> Self {
        let mut books = Self::with(ROOMY);
        books.0.send(&DefineCurrency {
            currency: BTC,
            decimals: 8,
            reserved: [0; 5],
            code: CurrencyCode::new(b"BTC").unwrap(),
        });
        for (id, symbol, currency, decimals) in [(BTC_EUR, b"BTC-EUR", EUR, 2), (BTC_USD, b"BTC-USD", USD, 6)]
        {
            let (plain, checks) = (define(id, symbol).terms, Checks::Funds);
            let terms = InstrumentTerms {
                checks,
                currency,
                price_decimals: decimals,
                lot: Qty(1),
                maker_fee: 10_000,
                taker_fee: 20_000,
                ..plain
            };
            assert_eq!(
                lines(&books.0.send_with(&DefineInstrument { terms }, &BaseAsset(BTC))),
                ["InstrumentDefined"]
            );
        }
        books.deposit("alice", EUR, 100_000 * EURO_CENT - 1_000, None);
        books.deposit("bob", BTC, 100 * COIN, None);
        books.deposit("bob", USD, 100_000 * US_CENT, None);
        books
    }

    pub(super) fn instruct<B: CommandBody>(&mut self, body: &B, attached: Attachments<'_>) -> Vec<SentEvent> {
        let frame = self.stamp(body, attached);
        let events = self.0.apply(&frame);
        self.0.audit();
        events
    }

    pub(super) fn change(&mut self, instrument: InstrumentId, attached: &AttachmentBuffer) -> Vec<String> {
        lines(&self.instruct(&SetMarket { instrument, act: act() }, attached.get()))
    }

    fn new_order(
        &self,
        (account, instrument): (&str, InstrumentId),
        id: &str,
        side: Side,
        qty: u64,
        price: i64,
    ) -> NewOrder {
        let order = with_terms(order(session_of(account), id, side, qty, price), |terms| {
            terms.instrument = instrument;
        });
        NewOrder { account: self.account(account), ..order }
    }

    fn place(&mut self, at: (&str, InstrumentId), id: &str, side: Side, qty: u64, price: i64) -> Vec<String> {
        let events = self.0.run(&self.new_order(at, id, side, qty, price));
        self.0.audit();
        events
    }

    fn balance(&self, account: &str, currency: CurrencyId) -> (i128, i128) {
        let cash = self.exchange().cash(self.account(account), currency);
        (cash.available.0, cash.withheld.0)
    }

    pub(super) fn assert_survives_a_snapshot(&self) {
        let mut bytes = Vec::new();
        self.exchange().snapshot(&mut bytes).unwrap();
        let restored = Exchange::new(LIMITS).unwrap().restore(&mut &bytes[..]).unwrap();
        restored.audit().unwrap();
        assert_eq!(restored.digest(), self.exchange().digest());
    }
}

#[test]
fn what_is_bought_in_one_pair_can_be_transferred_and_sold_in_another() {
    let mut books = Books::with_pairs();
    books.place(("bob", BTC_EUR), "s", Side::Sell, 10, 1_000);
    assert_eq!(books.balance("bob", BTC), (90 * COIN, 10 * COIN));
    assert_eq!(
        books.run(BOB, &[split("all", BTC, &[("bob", -91 * COIN), ("shop", 91 * COIN)])]),
        ["all refused: InsufficientFunds (leg 1)"]
    );
    books.place(("alice", BTC_EUR), "b", Side::Buy, 10, 1_000);
    assert_eq!(books.balance("alice", EUR), ((100_000 - 10_200) * EURO_CENT, 0));
    assert_eq!(books.balance("bob", EUR), (9_900 * EURO_CENT, 0));

    books.run(ALICE, &[split("move", BTC, &[("alice", -4 * COIN), ("shop", 4 * COIN)])]);
    assert_eq!(
        books.place(("alice", BTC_USD), "much", Side::Sell, 7, 10_000_000),
        ["much refused: InsufficientFunds"]
    );
    books.place(("bob", BTC_USD), "b", Side::Buy, 4, 10_000_000);
    books.place(("shop", BTC_USD), "s", Side::Sell, 4, 10_000_000);
    assert_eq!([BTC, USD].map(|asset| books.balance("shop", asset)), [(0, 0), (3_920 * US_CENT, 0)]);
    assert_eq!((books.balance("alice", BTC), books.balance("bob", BTC)), ((6 * COIN, 0), (94 * COIN, 0)));

    books.0.bust(2);
    assert_eq!([BTC, USD].map(|asset| books.balance("shop", asset)), [(4 * COIN, 0), (0, 0)]);
    books.assert_survives_a_snapshot();
}

#[test]
fn an_order_keeps_its_fees_and_a_rebate_is_no_more_than_the_takers_fee() {
    let mut books = Books::with_pairs();
    books.place(("bob", BTC_EUR), "old", Side::Sell, 1, 1_000);
    books.change(BTC_EUR, &fees(&[(-30_000, 50_000), (0, 5_000)]));
    books.place(("bob", BTC_EUR), "new", Side::Sell, 2, 1_000);
    let charged =
        |events: Vec<String>| events.into_iter().filter(|line| line.contains("filled")).collect::<Vec<_>>();
    let mut first = charged(books.place(("alice", BTC_EUR), "b1", Side::Buy, 2, 1_000));
    first.sort();
    let taker = "b1 filled 1 at 1000 (Taker, fee 5000)";
    assert_eq!(
        first,
        [taker, taker, "new filled 1 at 1000 (Maker, fee -3000)", "old filled 1 at 1000 (Maker, fee 1000)"]
    );

    books.instruct(&SetFeeTier { participant: HOUSE, tier: 1, act: act() }, Attachments::NONE);
    let mut second = charged(books.place(("alice", BTC_EUR), "b2", Side::Buy, 1, 1_000));
    second.sort();
    assert_eq!(second, ["b2 filled 1 at 1000 (Taker, fee 500)", "new filled 1 at 1000 (Maker, fee -500)"]);

    let (account, direction) = (books.account("shop"), Transfer::Deposit);
    let mut pay_fees = |amount| {
        let body =
            MoveMoney { account, currency: EUR, direction, reserved: 0, amount: Money(amount), act: act() };
        lines(&books.0.send_with(&body, &HouseFees(1)))
    };
    assert_eq!([pay_fees(8_001), pay_fees(8_000)], [["refused: InsufficientFunds"], ["MoneyMoved"]]);
    assert_eq!((books.cash("shop"), books.exchange().collected(EUR)), ((8_000, 0), Money(0)));
    books.0.audit();
}

#[test]
fn orders_keep_their_prices_and_places_when_ticks_and_lots_change_and_end_with_a_delisting() {
    let mut books = Books::with_pairs();
    for (id, price) in [("a", 1_005), ("b", 1_000), ("c", 1_005)] {
        books.place(("alice", BTC_EUR), id, Side::Buy, 3, price);
    }
    books.change(BTC_EUR, &ticks(&[(0, 2), (1_000, 100)]));
    books.change(BTC_EUR, &AttachmentBuffer::of(&Lot(Qty(2))));
    assert_eq!(books.change(BTC_EUR, &ticks(&[(5, 5)])), ["refused: OutOfRange"]);
    assert_eq!(books.place(("alice", BTC_EUR), "d", Side::Buy, 2, 1_002), ["d refused: OffTick"]);
    assert_eq!(books.place(("alice", BTC_EUR), "e", Side::Buy, 3, 998), ["e refused: OffLot"]);
    assert_eq!(books.place(("alice", BTC_EUR), "f", Side::Buy, 2, 998), ["f accepted"]);
    books.assert_survives_a_snapshot();
    let fills = books.place(("bob", BTC_EUR), "s", Side::Sell, 8, 1_000);
    let makers: Vec<_> = fills
        .iter()
        .filter(|line| line.contains("Maker"))
        .filter_map(|line| line.split(" (").next())
        .collect();
    assert_eq!(makers, ["a filled 3 at 1005", "c filled 3 at 1005", "b filled 2 at 1000"]);

    books.change(BTC_EUR, &AttachmentBuffer::of(&Delisted(1)));
    assert_eq!((books.exchange().resting_orders(), books.cash("alice").1), (0, 0));
    books.0.run(&SetPhase { instrument: BTC_EUR, phase: Phase::PreOpen, reserved: [0; 3], act: act() });
    assert_eq!(books.place(("alice", BTC_EUR), "g", Side::Buy, 2, 998), ["g refused: NotInThisPhase"]);
}

#[test]
fn whatever_happens_each_asset_sums_to_zero_and_open_orders_are_covered() {
    let mut fills = 0;
    for seed in 0..20 {
        let (mut books, mut random) = (Books::with_pairs(), SmallRng::seed_from_u64(seed));
        for step in 0..300 {
            let account = *["alice", "shop", "bob"].choose(&mut random).unwrap();
            let instrument = *[BTC_EUR, BTC_USD].choose(&mut random).unwrap();
            let side = *[Side::Buy, Side::Sell].choose(&mut random).unwrap();
            let (qty, price) = (random.random_range(1..8), random.random_range(95..105) * 10);
            let (id, earlier) = (format!("n{step}"), format!("n{}", step - random.random_range(0..12)));
            let session = session_of(account);
            let events = match random.random_range(0..20) {
                0 => books.change(
                    instrument,
                    &ticks(&[
                        (0, random.random_range(1..6)),
                        (1_000, *[2, 5, 20].choose(&mut random).unwrap()),
                    ]),
                ),
                1 => books.change(instrument, &AttachmentBuffer::of(&Lot(Qty(random.random_range(1..3))))),
                2 => books.change(
                    instrument,
                    &fees(
                        &[(); 2]
                            .map(|()| (random.random_range(-90_000..50_000), random.random_range(0..50_000))),
                    ),
                ),
                3 => {
                    let participant = *[HOUSE, BANK].choose(&mut random).unwrap();
                    lines(&books.instruct(
                        &SetFeeTier { participant, tier: random.random_range(0..3), act: act() },
                        Attachments::NONE,
                    ))
                }
                4 => {
                    let phase = *[Phase::Halted, Phase::OpeningAuction, Phase::Continuous, Phase::Continuous]
                        .choose(&mut random)
                        .unwrap();
                    books.0.run(&SetPhase { instrument, phase, reserved: [0; 3], act: act() })
                }
                5 => books.0.run(&CancelOrder { instrument, ..cancel(session, &id, &earlier, side) }),
                6 | 7 => books.0.run(&replace_with_terms(
                    replace(session, &id, &earlier, side, qty, price),
                    |terms| {
                        terms.instrument = instrument;
                    },
                )),
                8 => books.run(session, &[split(&id, BTC, &[(account, -COIN), ("shop", COIN)])]),
                9 => books.run(session, &[hold(&id, account, "shop", 50_000)]),
                10 => books.0.run(&with_terms(
                    books.new_order((account, instrument), &id, side, qty, 0),
                    |terms| {
                        (terms.order_type, terms.time_in_force) =
                            (OrderType::Market, TimeInForce::ImmediateOrCancel);
                    },
                )),
                _ => books.place((account, instrument), &id, side, qty, price),
            };
            fills += events.iter().filter(|line| line.contains("filled")).count();
            books.0.audit();
            let exchange = books.exchange();
            for asset in [EUR, USD, BTC] {
                let all: Vec<_> = exchange
                    .cash_balances()
                    .filter(|(_, of, _)| *of == asset)
                    .map(|(.., cash)| cash)
                    .collect();
                assert!(
                    all.iter().all(|cash| cash.available.0 >= 0 && cash.withheld.0 >= 0),
                    "seed {seed}, step {step}: {all:?}"
                );
                let (owned, fees) = (
                    all.iter().map(|cash| cash.available.0 + cash.withheld.0).sum::<i128>(),
                    exchange.collected(asset).0,
                );
                assert!(fees >= 0 && owned + fees == exchange.deposited(asset).0, "seed {seed}, step {step}");
            }
        }
        books.assert_survives_a_snapshot();
        for instrument in [BTC_EUR, BTC_USD] {
            books.change(instrument, &AttachmentBuffer::of(&Delisted(1)));
        }
        let held: i128 = books.exchange().holds().map(|hold| hold.amount.0).sum();
        assert_eq!(
            books.exchange().cash_balances().map(|(.., cash)| cash.withheld.0).sum::<i128>(),
            held,
            "seed {seed}"
        );
    }
    assert!(fills > 500, "{fills}");
}

#[test]
fn a_customer_is_created_whole_or_not_at_all_whatever_the_limit_of_participants_was() {
    let mut books = Books::with_pairs();
    let mut create = |account: &str, token: &str| {
        let (token, verification) = (TokenHash::of_token(token.as_bytes()), Verification::Pending);
        let (account, name) = (account_name(account), Default::default());
        let body = CreateCustomer {
            name,
            account,
            verification,
            scopes: Scopes::ALL,
            expires: Nanos(0),
            token,
            act: act(),
        };
        books.instruct(&body, Attachments::NONE).iter().find_map(|event| match event.body {
            OwnedEvent::ParticipantDefined(body) => Some(body.participant),
            _ => None,
        })
    };
    assert_eq!(create("anna", "a"), Some(ParticipantId(FIRST_CREATED)));
    assert_eq!(
        [create("anna", "b"), create("ben", "a"), create("17", "c")],
        [None; 3],
        "a used name, a used token, a number"
    );
    assert_eq!(create("ben", "b"), Some(ParticipantId(FIRST_CREATED + 1)));
    books.assert_survives_a_snapshot();
}

#[test]
fn a_custodian_pays_from_the_accounts_of_others_but_never_on_their_credit() {
    let mut books = Books::new();
    assert_eq!(
        books.run(BOB, &[pay("early", "alice", "bob", 1)]),
        ["early refused: AccountNotPermitted (leg 1)"]
    );
    books.grant(BANK, LedgerRights::CUSTODY);
    books.grant(HOUSE, LedgerRights::CREDIT);
    books.run(ALICE, &[bounds("credit", "alice", Money(-500), NO_HIGHEST), open("o3", "clearing")]);
    books.set_status("clearing", AccountStatus::Open, Overdraft::Allowed);
    assert_eq!(
        books.run(BOB, &[pay("much", "alice", "bob", 1_001)]),
        ["much refused: InsufficientFunds (leg 1)"]
    );
    assert_eq!(
        books.run(BOB, &[pay("any", "clearing", "bob", 1)]),
        ["any refused: AccountNotPermitted (leg 1)"]
    );

    assert_eq!(books.run(BOB, &[hold("out", "alice", "bob", 400)]), ["out Hold: 400, 600 left"]);
    assert_eq!(books.run(ALICE, &[end("mine", "out", HoldAction::Void)]), ["mine refused: UnknownHold"]);
    // What it has begun can be ended without the right.
    books.grant(BANK, 0);
    assert_eq!(books.run(BOB, &[end("paid", "out", HoldAction::Post)]), ["out Post: 400 moved, 0 released"]);
    assert_eq!(books.attached::<Custodian>(), [Some(Custodian { participant: BANK })]);
    assert_eq!(
        books.run(BOB, &[pay("late", "alice", "bob", 1)]),
        ["late refused: AccountNotPermitted (leg 1)"]
    );
}
