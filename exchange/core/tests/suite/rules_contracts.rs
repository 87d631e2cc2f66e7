//! Bounded contracts: `docs/reference/matching.md`, section 17. The tests follow what has gone wrong at other venues.

mod questions;
mod scale;

use exchange::{EventSink, Exchange, Limits, Replica};
use exchange_messages::attachment::KeepPhases;
use exchange_messages::command::{
    DefineAccount, EndContract, EndDay, ListContract, MoveAccount, NewOrder, NextSlice, SetAccountStatus,
    SetMarket, SettleContract,
};
use exchange_messages::contracts::{ContractPosition, ContractState, ReduceOnly};
use exchange_messages::event::RejectReason;
use exchange_messages::market::Fees;
use exchange_messages::terms::Side::{Buy, Sell};
use exchange_messages::terms::{AccountStatus, OrderType, Overdraft, Side, Transfer};
use exchange_messages::{AccountId, AttachmentKind, InstrumentId, Money, Price, Qty, Symbol};
use test_exchange::pair::OwnedCommand;
use test_exchange::support::{
    ACME, ALICE, BOB, CAROL, EUR, GATEWAY, HOUSE, INCARNATION, LIMITS, OwnedEvent, OwnedExtension, SAVINGS,
    SentEvent, TestVenue, VAULT, account_name, act, lines, open_account, order, reason, replace,
    replace_with_terms, venue_under, with_terms,
};
use wire::command::Tick;
use wire::{Nanos, Rules, SessionId};
use zerocopy::IntoBytes;

/// A cent, in the smallest unit of the venue's euro.
const CENT: i128 = 100;
/// What each account begins with.
const FUNDS: i128 = 10_000 * CENT;
const DAY: Nanos = Nanos(86_400 * Nanos::SECOND.0);
/// With these limits, a slice pays four positions.
const SHORT_SLICES: Limits = Limits { resting_orders: 100, ..LIMITS };

type Trader = (SessionId, AccountId);
const ANNA: Trader = (ALICE, SAVINGS);
const BEN: Trader = (BOB, VAULT);

/// A contract with a cap of 1.00 and a tick of a cent.
fn listing(symbol: &str) -> ListContract {
    ListContract {
        symbol: Symbol::new(symbol.as_bytes()).unwrap(),
        currency: EUR,
        price_decimals: 2,
        quantity_decimals: 0,
        tick: Price(1),
        lot: Qty(1),
        cap: Price(100),
        expiry: Nanos(1_000 * DAY.0),
        act: act(),
    }
}

/// A venue, and the contract that was listed last.
struct Market {
    venue: TestVenue,
    id: InstrumentId,
    orders: u32,
}

impl Market {
    fn unlisted(rules: Rules, limits: Limits) -> Self {
        let mut venue = venue_under(rules, limits, |_| {});
        for account in [SAVINGS, VAULT] {
            venue.money(account, Transfer::Deposit, FUNDS);
        }
        Self { venue, id: InstrumentId::of_contract(u16::MAX, 1), orders: 0 }
    }

    fn with_limits(limits: Limits) -> Self {
        let mut market = Self::unlisted(exchange::RULES, limits);
        assert_eq!(market.list(&listing("RAIN")), ["InstrumentDefined", "trading, pool 0"]);
        market
    }

    fn new() -> Self {
        Self::with_limits(LIMITS)
    }

    /// The command's events, without the generic acknowledgement of an operator's command.
    fn send(&mut self, command: OwnedCommand) -> Vec<SentEvent> {
        let frame = command.stamp(&mut self.venue.log, GATEWAY, INCARNATION);
        let mut events = self.venue.apply(&frame);
        events.pop_if(|last| matches!(last.body, OwnedEvent::LimitRaised(_)));
        events
    }

    fn list(&mut self, listing: &ListContract) -> Vec<String> {
        let events =
            self.send(OwnedCommand::extra(listing).with_bytes(AttachmentKind::Description, b"Will it rain?"));
        if let OwnedEvent::InstrumentDefined(defined) = events[0].body {
            self.id = defined.terms.instrument;
        }
        lines(&events)
    }

    fn set_fees(&mut self, maker: i32, taker: i32) {
        let command = OwnedCommand::extra(&SetMarket { instrument: self.id, act: act() });
        self.send(command.with_bytes(AttachmentKind::FeeSchedule, Fees { maker, taker }.as_bytes()));
    }

    /// Another account of Anna's owner, with money.
    fn add_trader(&mut self, number: u32) -> Trader {
        self.venue.send(&DefineAccount { account: AccountId(number), participant: HOUSE });
        self.venue.money(AccountId(number), Transfer::Deposit, FUNDS);
        (CAROL, AccountId(number))
    }

    /// A limit order. Their ClOrdIDs are `o1`, `o2` and so on.
    fn limit(&mut self, (session, account): Trader, side: Side, qty: u64, price: i64) -> NewOrder {
        self.orders += 1;
        let order = NewOrder { account, ..order(session, &format!("o{}", self.orders), side, qty, price) };
        with_terms(order, |terms| terms.instrument = self.id)
    }

    fn place(&mut self, trader: Trader, side: Side, qty: u64, price: i64) -> Vec<SentEvent> {
        let order = self.limit(trader, side, qty, price);
        self.venue.send(&order)
    }

    fn reduce(&mut self, trader: Trader, side: Side, qty: u64, price: i64) -> Vec<SentEvent> {
        let order = self.limit(trader, side, qty, price);
        self.venue.send_with(&order, &ReduceOnly(1))
    }

    /// The seller's order rests, and the buyer's fills it.
    fn trade(&mut self, buyer: Trader, seller: Trader, qty: u64, price: i64) -> Vec<SentEvent> {
        self.place(seller, Sell, qty, price);
        let events = self.place(buyer, Buy, qty, price);
        assert!(
            matches!(events[2].body, OwnedEvent::Filled(fill) if { fill.last_qty } == Qty(qty)),
            "{events:?}"
        );
        events
    }

    fn end(&mut self) -> Vec<String> {
        lines(&self.send(OwnedCommand::extra(&EndContract { instrument: self.id, at: Nanos(0), act: act() })))
    }

    fn settle(&mut self, price: i64) -> Vec<String> {
        let command = SettleContract { instrument: self.id, price: Price(price), act: act() };
        lines(&self.send(OwnedCommand::extra(&command)))
    }

    fn end_day(&mut self) -> Vec<String> {
        lines(&self.venue.send_with(&EndDay { act: act() }, &KeepPhases(1)))
    }

    fn exchange(&self) -> &Exchange {
        self.venue.replica.machine()
    }

    fn position(&self, (_, account): Trader) -> ContractPosition {
        self.exchange().position(account, self.id)
    }

    fn pool(&self) -> i128 {
        self.exchange().contract(self.id).unwrap().pool.0
    }

    /// How much more the trader has available than at the start.
    fn gain(&self, (_, account): Trader) -> i128 {
        self.venue.cash(account).0 - FUNDS
    }

    fn snapshot(&self) -> Vec<u8> {
        let mut bytes = Vec::new();
        self.exchange().snapshot(&mut bytes).unwrap();
        bytes
    }
}

#[test]
fn both_sides_pay_what_they_can_lose_and_the_winner_receives_it_all() {
    let mut market = Market::new();
    market.trade(ANNA, BEN, 10, 62);
    assert_eq!(
        (market.gain(ANNA), market.gain(BEN), market.pool()),
        (-620 * CENT, -380 * CENT, 1_000 * CENT)
    );
    assert_eq!(
        market.position(BEN),
        ContractPosition { size: -10, loan: -1_000, cost: -620, realized: Money(0) }
    );
    market.end();
    assert_eq!(
        market.settle(100),
        [
            "settling, pool 100000",
            "account 1 is paid 100000 for 10",
            "account 2 is paid 0 for -10",
            "settled, pool 0"
        ]
    );
    assert_eq!((market.gain(ANNA), market.gain(BEN)), (380 * CENT, -380 * CENT));
    market.venue.audit();
}

#[test]
fn closing_unit_by_unit_loses_no_part_of_an_uneven_cost() {
    let mut market = Market::new();
    market.trade(ANNA, BEN, 1, 10);
    market.trade(ANNA, BEN, 2, 11);
    let results = [(); 3].map(|()| {
        let changes = market.trade(BEN, ANNA, 1, 20).into_iter().filter_map(|event| match event.more {
            Some(OwnedExtension::Position(change)) => Some({ change.realized }.0 / CENT),
            _ => None,
        });
        changes.collect::<Vec<_>>()
    });
    assert_eq!(results, [[10, -10], [9, -9], [9, -9]], "the cost of 32 is shared out as 10, 11 and 11");
    assert_eq!((market.gain(ANNA), market.gain(BEN), market.pool()), (28 * CENT, -28 * CENT, 0));
    assert_eq!([ANNA, BEN].map(|trader| market.position(trader)), [ContractPosition::default(); 2]);
}

#[test]
fn rounded_fees_and_rebates_neither_create_money_nor_leave_any_reserved() {
    let mut market = Market::new();
    market.set_fees(-999, 777);
    market.place(BEN, Sell, 7, 67);
    assert_eq!(market.venue.cash(VAULT).1, 7 * 33 * CENT + 17);
    for _ in 0..7 {
        // 0.0777% of 0.33 is 2.56 units, and the rebate is at most the taker's fee.
        let events = lines(&market.place(ANNA, Buy, 1, 99));
        assert!(
            events[1].ends_with("(Maker, fee -2)") && events[2].ends_with("(Taker, fee 2)"),
            "{events:?}"
        );
    }
    market.end();
    market.settle(33);
    assert_eq!(market.venue.cash(SAVINGS), (FUNDS - 7 * 34 * CENT - 14, 0));
    assert_eq!(market.venue.cash(VAULT), (FUNDS + 7 * 34 * CENT + 14, 0));
    assert_eq!((market.pool(), market.exchange().collected(EUR)), (0, Money(0)));
}

#[test]
fn yes_and_no_cost_the_same_fee() {
    for price in [10, 90] {
        let mut market = Market::new();
        market.set_fees(10_000, 20_000);
        market.trade(ANNA, BEN, 10, price);
        assert_eq!(market.exchange().collected(EUR), Money(3 * CENT), "at {price}");
    }
}

#[test]
fn reduce_only_orders_are_rejected_beyond_the_position_and_need_no_money() {
    let mut market = Market::new();
    assert_eq!(reason(&market.reduce(ANNA, Sell, 1, 70)), RejectReason::InsufficientShares);
    market.trade(ANNA, BEN, 10, 50);
    market.venue.money(SAVINGS, Transfer::Withdrawal, FUNDS - 500 * CENT);
    assert_eq!(reason(&market.reduce(ANNA, Buy, 1, 30)), RejectReason::InsufficientShares);
    assert_eq!(reason(&market.reduce(ANNA, Sell, 11, 70)), RejectReason::InsufficientShares);
    assert_eq!(lines(&market.reduce(ANNA, Sell, 6, 70)), ["o6 accepted"]);
    assert_eq!(reason(&market.reduce(ANNA, Sell, 5, 70)), RejectReason::InsufficientShares);
    let id = market.id;
    let raise =
        |name, qty| replace_with_terms(replace(ALICE, name, "o6", Sell, qty, 70), |t| t.instrument = id);
    assert_eq!(market.venue.run(&raise("r1", 11)), ["r1 refused: InsufficientShares"]);
    assert_eq!(
        lines(&market.venue.send_with(&raise("r2", 6), &ReduceOnly(0))),
        ["r2 refused: OrderMismatch"]
    );
    assert_eq!(market.venue.run(&raise("r3", 10)), ["r3 replaces o6"]);
    market.place(BEN, Buy, 20, 70);
    assert_eq!(({ market.position(ANNA).size }, market.venue.cash(SAVINGS)), (0, (700 * CENT, 0)));
}

#[test]
fn a_sweep_cancels_the_newest_reduce_only_order_before_that_can_open_a_position() {
    let mut market = Market::new();
    market.trade(ANNA, BEN, 10, 50);
    market.reduce(ANNA, Sell, 4, 62);
    market.reduce(ANNA, Sell, 6, 61);
    market.place(ANNA, Sell, 5, 60);
    let events = market.place(BEN, Buy, 15, 62);
    assert_eq!(
        lines(&events)[1..],
        [
            "o5 filled 5 at 60 (Maker)",
            "o6 filled 5 at 60 (Taker)",
            "o4 Cancelled: NoLiquidity",
            "o3 filled 4 at 62 (Maker)",
            "o6 filled 4 at 62 (Taker)"
        ]
    );
    assert_eq!(events[3].more, Some(OwnedExtension::PositionShrank));
    assert_eq!({ market.position(ANNA).size }, 1);
    market.venue.audit();
}

#[test]
fn a_fill_that_changes_sides_closes_first_and_opens_with_the_rest() {
    let mut market = Market::new();
    market.trade(ANNA, BEN, 10, 40);
    market.reduce(ANNA, Sell, 1, 90);
    let events = market.trade(BEN, ANNA, 15, 70);
    let Some(OwnedExtension::Position(change)) = events[1].more else { panic!("{events:?}") };
    assert_eq!((change.paid, change.realized), (Money((700 - 150) * CENT), Money(300 * CENT)));
    assert_eq!(change.position, ContractPosition { size: -5, loan: -500, cost: -350, realized: Money(0) });
    assert_eq!(market.position(BEN), ContractPosition { size: 5, loan: 0, cost: 350, realized: Money(0) });
    assert_eq!((lines(&events)[3].as_str(), market.pool()), ("o3 Cancelled: NoLiquidity", 500 * CENT));
}

#[test]
fn an_owner_who_trades_with_itself_loses_exactly_the_fees() {
    let mut market = Market::new();
    market.set_fees(-50_000, 20_000);
    let second = market.add_trader(3);
    market.trade(ANNA, ANNA, 10, 99);
    assert_eq!(
        (market.position(ANNA), market.gain(ANNA), market.pool()),
        (ContractPosition::default(), 0, 0)
    );
    market.set_fees(10_000, 20_000);
    market.trade(ANNA, second, 10, 1);
    market.trade(second, ANNA, 4, 99);
    market.end();
    market.settle(100);
    let fees = market.exchange().collected(EUR).0;
    assert_eq!((market.gain(ANNA) + market.gain(second), fees, market.pool()), (-42, 42, 0));
}

#[test]
fn a_retried_settlement_pays_nothing_twice_and_cannot_change_the_price() {
    let mut market = Market::with_limits(SHORT_SLICES);
    for number in 3..9 {
        let trader = market.add_trader(number);
        market.trade(trader, BEN, 1, 50);
    }
    assert_eq!(market.settle(100), ["refused: MarketNotClosed"]);
    market.end();
    assert_eq!([market.settle(101), market.settle(-1)], [["refused: OutOfRange"]; 2]);
    assert_eq!(market.settle(100).len(), 6);
    let next = OwnedCommand::extra(&NextSlice { after: market.venue.log.last.seq });
    assert_eq!(market.settle(100), [""; 0]);
    assert_eq!(market.settle(0), ["refused: AlreadyDefined"]);
    assert_eq!([market.send(next).len(), market.send(next).len()], [4, 0]);
    assert_eq!(market.settle(100), [""; 0]);
    assert_eq!(market.settle(0), ["refused: AlreadyDefined"]);
    assert!((3..9).all(|number| market.gain((CAROL, AccountId(number))) == 50 * CENT));

    let first = market.id;
    assert_eq!(market.end_day()[..2], ["removed, pool 0", "DayEnded"]);
    assert_eq!(market.list(&listing("RAIN")), ["refused: AlreadyDefined"]);
    market.list(&listing("SNOW"));
    market.end();
    assert_eq!(market.id, InstrumentId::of_contract(first.slot(), 2));
    market.id = first;
    assert_eq!(
        market.settle(100),
        ["refused: UnknownInstrument"],
        "a late retry must not settle the successor"
    );
    assert_eq!(reason(&market.place(ANNA, Buy, 1, 50)), RejectReason::UnknownInstrument);
}

#[test]
fn the_largest_prices_and_sizes_are_paid_exactly() {
    const MOST: i64 = 1 << 40;
    let mut market = Market::unlisted(exchange::RULES, LIMITS);
    for account in [SAVINGS, VAULT] {
        market.venue.money(account, Transfer::Deposit, (1 << 99) - FUNDS);
    }
    market.list(&ListContract { cap: Price(MOST), price_decimals: 4, ..listing("HUGE") });
    market.set_fees(1_000_000, 1_000_000);
    assert_eq!(reason(&market.place(ANNA, Buy, 1, MOST)), RejectReason::PriceTooLarge);
    assert_eq!(reason(&market.place(ANNA, Buy, MOST as u64 + 1, 1)), RejectReason::QuantityTooLarge);
    // The cost times the closed quantity needs more than 128 bits.
    for _ in 0..300 {
        market.trade(ANNA, BEN, MOST as u64, MOST - 1);
    }
    market.trade(BEN, ANNA, MOST as u64, 1);
    let most = i128::from(MOST);
    assert_eq!(
        (market.pool(), market.position(ANNA).realized),
        (299 * most * most, Money((2 - most) * most))
    );
    market.venue.audit();
    market.end();
    market.settle(MOST);
    let (result, fees) = (301 * most - most * most, 301 * most);
    assert_eq!(market.venue.cash(SAVINGS), ((1 << 99) + result - fees, 0));
    assert_eq!(market.venue.cash(VAULT), ((1 << 99) - result - fees, 0));
    market.venue.audit();
}

#[test]
fn the_largest_order_at_the_largest_scale_is_rejected_without_an_overflow() {
    let (mut market, currency) =
        (Market::unlisted(exchange::RULES, LIMITS), exchange_messages::CurrencyId(2));
    let code = exchange_messages::CurrencyCode::new(b"WEI").unwrap();
    market.venue.send(&exchange_messages::command::DefineCurrency {
        currency,
        decimals: 14,
        reserved: [0; 5],
        code,
    });
    assert_eq!(market.list(&ListContract { cap: Price(1 << 40), currency, ..listing("HUGE") }).len(), 2);
    market.set_fees(1_000_000, 1_000_000);
    for (side, price) in [(Buy, (1 << 40) - 1), (Buy, 1 << 39), (Sell, 1)] {
        assert_eq!(reason(&market.place(ANNA, side, 1 << 40, price)), RejectReason::InsufficientFunds);
    }
}

#[test]
fn a_market_order_reserves_at_the_worst_level_that_it_needs() {
    let mut market = Market::new();
    market.place(BEN, Buy, 5, 80);
    market.place(BEN, Buy, 5, 60);
    market.venue.money(SAVINGS, Transfer::Withdrawal, FUNDS - 399 * CENT);
    let sell = with_terms(market.limit(ANNA, Sell, 10, 0), |terms| terms.order_type = OrderType::Market);
    assert_eq!(reason(&market.venue.send(&sell)), RejectReason::InsufficientFunds);
    market.venue.money(SAVINGS, Transfer::Deposit, CENT);
    assert_eq!(market.venue.send(&sell).len(), 5);
    assert_eq!(market.venue.cash(SAVINGS), (100 * CENT, 0));
}

#[test]
fn a_market_order_trades_within_a_quarter_of_the_cap() {
    let mut market = Market::new();
    market.trade(ANNA, BEN, 1, 60);
    for price in [35, 34] {
        market.place(BEN, Buy, 5, price);
    }
    let sell = with_terms(market.limit(ANNA, Sell, 10, 0), |terms| terms.order_type = OrderType::Market);
    let events = lines(&market.venue.send(&sell));
    assert!(events.iter().any(|event| event.starts_with("o5 filled 5 at 35")), "{events:?}");
    assert_eq!(events.last().unwrap(), "o5 Cancelled: NoLiquidity");
}

#[test]
fn an_account_with_a_position_can_be_neither_closed_nor_moved() {
    let mut market = Market::new();
    let [long, short, cluster] = ["long", "short", "to-paris"].map(|name| {
        let events = market.venue.send(&open_account(ALICE, name, name));
        let OwnedEvent::AccountOpened(opened) = events[0].body else { panic!("{events:?}") };
        opened.account
    });
    let status = |account, status, overdraft| SetAccountStatus {
        account,
        status,
        overdraft,
        reserved: [0; 2],
        act: act(),
    };
    market.venue.send(&status(cluster, AccountStatus::Open, Overdraft::Allowed));
    for account in [long, short] {
        market.venue.money(account, Transfer::Deposit, 50 * CENT);
    }
    market.trade((ALICE, long), (ALICE, short), 1, 50);
    market.end();
    let close = |account| status(account, AccountStatus::Closed, Overdraft::Refused);
    let move_away = |account| MoveAccount { account, via: account_name("to-paris"), act: act() };
    for account in [long, short] {
        assert_eq!(market.venue.cash(account), (0, 0), "only the position is in the way");
        assert_eq!(market.venue.run(&close(account)), ["refused: AccountInUse"]);
        assert_eq!(market.venue.run(&move_away(account)), ["refused: AccountInUse"]);
    }
    market.settle(100);
    assert_eq!(market.venue.run(&close(short)), ["AccountStatusChanged"]);
    assert!(market.venue.run(&move_away(long)).contains(&"AccountMoved".to_owned()));
}

#[test]
fn a_settlement_continues_from_a_snapshot_between_two_slices() {
    let mut market = Market::with_limits(SHORT_SLICES);
    for number in 3..13 {
        let trader = market.add_trader(number);
        market.trade(trader, BEN, number.into(), 50);
    }
    market.end();
    assert_eq!(
        market
            .send(OwnedCommand::extra(&SettleContract {
                instrument: market.id,
                price: Price(75),
                act: act()
            }))
            .last()
            .unwrap()
            .more,
        Some(OwnedExtension::EndOfSlice)
    );
    let next = OwnedCommand::extra(&NextSlice { after: market.venue.log.last.seq });
    for (pause, command, paid) in
        [(Nanos(0), Tick {}.into(), 0), (Nanos(0), next, 4), (Nanos::SECOND, Tick {}.into(), 3)]
    {
        let restored = Exchange::new(LIMITS).unwrap().restore(&mut &market.snapshot()[..]).unwrap();
        let checkpoint = market.venue.replica.checkpoint();
        let mut restored = TestVenue::of(Replica::restore(restored, EventSink::with_capacity(8), checkpoint));
        market.venue.log.now = market.venue.log.now.saturating_add(pause);
        let frame = command.stamp(&mut market.venue.log, GATEWAY, INCARNATION);
        let events = market.venue.apply(&frame);
        assert_eq!(restored.apply(&frame), events);
        assert_eq!(
            events.iter().filter(|event| matches!(event.body, OwnedEvent::PositionSettled(_))).count(),
            paid
        );
        assert_eq!(restored.replica.machine().digest(), market.exchange().digest());
    }
    assert_eq!(market.exchange().contract(market.id).unwrap().contract.state, ContractState::Settled);
    assert!((3..13).all(|number| market.gain((CAROL, AccountId(number))) == i128::from(number) * 25 * CENT));
}

#[test]
fn rules_9_reject_the_commands_of_contracts() {
    let mut market = Market::unlisted(Rules(9), LIMITS);
    let answers = [market.list(&listing("RAIN")), market.end(), market.settle(100)];
    assert_eq!(answers, [["refused: OutOfRange"]; 3]);
    assert_eq!(reason(&market.reduce(ANNA, Buy, 10, 50)), RejectReason::UnknownInstrument);
    assert_eq!(market.exchange().contracts().count(), 0);
}

#[test]
fn only_an_order_in_a_contract_can_be_reduce_only() {
    let mut market = Market::new();
    market.id = ACME;
    assert_eq!(reason(&market.reduce(ANNA, Sell, 10, 50)), RejectReason::UnsupportedOrder);
}
