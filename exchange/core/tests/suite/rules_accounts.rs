//! Accounts: ownership, funds, settlement, fees, limits and permissions.

use exchange_messages::command::NewOrder;
use exchange_messages::event::RejectReason;
use exchange_messages::terms::{Checks, OrderType, Permission, Phase, Side, Transfer};
use exchange_messages::{AccountId, InstrumentId, Price, Qty};
use test_exchange::support;
use test_exchange::support::{
    ACME, ALICE, BOB, CAROL, LIMITS, SAVINGS, TestVenue, VAULT, cancel, for_account, funds, lines, order,
    reason, rejected, replace, risk, venue_with, venue_with_limits, with_terms,
};
use wire::Rules;

use Side::{Buy, Sell};
use Transfer::{Deposit, Withdrawal};

/// A quantity of 10 at a price of 1.00 is worth 10.0000.
const TEN: i128 = 100_000;

/// Alice's account has 100 euros, Bob's 100 shares.
fn funded() -> TestVenue {
    funded_under(exchange::RULES)
}

fn funded_under(rules: Rules) -> TestVenue {
    let mut venue = support::venue_under(rules, LIMITS, funds);
    venue.money(SAVINGS, Deposit, 10 * TEN);
    venue.shares(VAULT, Deposit, 100);
    venue
}

fn buy(text: &str, qty: u64, price: i64) -> NewOrder {
    for_account(SAVINGS, order(ALICE, text, Buy, qty, price))
}

fn sell(text: &str, qty: u64, price: i64) -> NewOrder {
    for_account(VAULT, order(BOB, text, Sell, qty, price))
}

// Ownership.

#[test]
fn an_account_must_belong_to_the_sessions_participant() {
    for checks in [Checks::None, Checks::Risk] {
        let mut venue = venue_with(|t| t.checks = checks);
        let events = venue.send(&for_account(AccountId(9), order(ALICE, "a", Buy, 10, 100)));
        match checks {
            Checks::None => assert_eq!(lines(&events), ["a accepted"]),
            _ => assert_eq!(reason(&events), RejectReason::UnknownAccount),
        }
        assert_eq!(
            reason(&venue.send(&for_account(VAULT, order(ALICE, "b", Buy, 10, 100)))),
            RejectReason::AccountNotPermitted
        );
        assert_eq!(venue.run(&for_account(SAVINGS, order(CAROL, "c", Buy, 10, 100))), ["c accepted"]);
    }
}

// Funds.

#[test]
fn an_open_buy_withholds_its_value_and_the_higher_fee_until_it_is_cancelled() {
    let mut venue = funded();
    assert_eq!(venue.run(&buy("a", 40, 100)), ["a accepted"]);
    assert_eq!(venue.cash(SAVINGS), (10 * TEN - 408_000, 408_000));
    assert_eq!(venue.run(&replace(ALICE, "a2", "a", Buy, 20, 150)), ["a2 replaces a"]);
    assert_eq!(venue.cash(SAVINGS), (10 * TEN - 306_000, 306_000));
    venue.send(&cancel(ALICE, "x", "a2", Buy));
    assert_eq!(venue.cash(SAVINGS), (10 * TEN, 0));
    venue.audit();
}

#[test]
fn a_fill_settles_and_releases_the_money_that_a_better_price_saves() {
    let mut venue = funded();
    venue.send(&sell("s", 40, 90));
    let events = venue.run(&buy("b", 60, 100));
    assert_eq!(events[1..], ["s filled 40 at 90 (Maker, fee 3600)", "b filled 40 at 90 (Taker, fee 7200)"]);
    let open = 204_000;
    assert_eq!(venue.cash(SAVINGS), (10 * TEN - 367_200 - open, open));
    assert_eq!(venue.cash(VAULT), (360_000 - 3_600, 0));
    assert_eq!((venue.position(SAVINGS), venue.position(VAULT)), (40, 60));
    assert_eq!(venue.replica.machine().collected(support::EUR).0, 3_600 + 7_200);
    venue.audit();
}

#[test]
fn in_an_auction_both_pay_the_takers_rate() {
    let mut venue = funded();
    venue.phase(Phase::Halted);
    venue.phase(Phase::OpeningAuction);
    venue.send(&buy("b", 10, 100));
    venue.send(&sell("s", 10, 100));
    let events = venue.phase(Phase::Continuous);
    assert_eq!(
        events[2..],
        ["b filled 10 at 100 (Auction, fee 2000)", "s filled 10 at 100 (Auction, fee 2000)"]
    );
}

#[test]
fn a_fee_is_rounded_down_to_the_currencys_unit() {
    let mut venue = venue_with(|t| {
        funds(t);
        (t.tick, t.lot) = (Price(1), Qty(1));
        (t.maker_fee, t.taker_fee) = (9_999, 19_999);
    });
    venue.money(SAVINGS, Deposit, TEN);
    venue.shares(VAULT, Deposit, 10);
    venue.send(&sell("s", 1, 1));
    let events = venue.run(&buy("b", 1, 1));
    assert_eq!(
        events[1..],
        ["s filled 1 at 1 (Maker)", "b filled 1 at 1 (Taker, fee 1)"],
        "0.9999 and 1.9999"
    );
}

#[test]
fn an_order_without_funds_or_shares_is_rejected() {
    let mut venue = funded();
    assert_eq!(reason(&venue.send(&buy("a", 100, 100))), RejectReason::InsufficientFunds, "the fee counts");
    assert_eq!(venue.run(&buy("a", 90, 100)), ["a accepted"]);
    assert_eq!(venue.run(&replace(ALICE, "a2", "a", Buy, 100, 100)), ["a2 refused: InsufficientFunds"]);
    assert_eq!(reason(&venue.send(&sell("s", 110, 200))), RejectReason::InsufficientShares);
    assert_eq!(venue.run(&sell("s", 60, 200)), ["s accepted"]);
    assert_eq!(reason(&venue.send(&sell("t", 50, 200))), RejectReason::InsufficientShares, "60 are withheld");
    assert_eq!(venue.run(&replace(BOB, "s2", "s", Sell, 110, 200)), ["s2 refused: InsufficientShares"]);
    assert_eq!(venue.run(&replace(BOB, "s2", "s", Sell, 100, 200)), ["s2 replaces s"]);
}

#[test]
fn under_rules_5_a_market_buy_withholds_at_its_protection_price() {
    let mut venue = funded_under(Rules(5));
    let market = |text: &str, qty| with_terms(buy(text, qty, 0), |t| t.order_type = OrderType::Market);
    assert_eq!(
        reason(&venue.send(&market("m", 10))),
        RejectReason::InsufficientFunds,
        "it could cost anything"
    );
    venue.bands(0, 200, 0, 0);
    assert_eq!(reason(&venue.send(&market("m", 50))), RejectReason::InsufficientFunds);
    assert_eq!(venue.run(&market("m", 40)), ["m accepted", "m Cancelled: NoLiquidity"]);
    assert_eq!(venue.cash(SAVINGS), (10 * TEN, 0));
}

#[test]
fn a_waiting_stop_withholds_its_funds() {
    let mut venue = funded();
    let stop =
        with_terms(buy("s", 20, 150), |t| (t.order_type, t.stop_price) = (OrderType::StopLimit, Price(120)));
    venue.send(&stop);
    assert_eq!(venue.cash(SAVINGS).1, 306_000);
    venue.send(&support::mass_cancel(ALICE, "x", exchange_messages::terms::MassScope::Session));
    assert_eq!(venue.cash(SAVINGS), (10 * TEN, 0));
}

// Deposits and withdrawals.

#[test]
fn withheld_money_and_shares_cannot_be_withdrawn() {
    let mut venue = funded();
    venue.send(&buy("a", 90, 100));
    venue.send(&sell("s", 60, 200));
    let refused = |events: Vec<support::SentEvent>| lines(&events)[0].clone();
    assert_eq!(refused(venue.money(SAVINGS, Withdrawal, 82_001)), "refused: InsufficientFunds");
    assert_eq!(refused(venue.money(SAVINGS, Withdrawal, 82_000)), "MoneyMoved");
    assert_eq!(refused(venue.shares(VAULT, Withdrawal, 50)), "refused: InsufficientShares");
    assert_eq!(refused(venue.shares(VAULT, Withdrawal, 40)), "SharesMoved");
    for amount in [0, -1, i128::MAX, (1 << 100) + 1] {
        assert_eq!(refused(venue.money(SAVINGS, Deposit, amount)), "refused: OutOfRange", "{amount}");
    }
    assert_eq!(refused(venue.shares(VAULT, Deposit, 0)), "refused: OutOfRange");
    assert_eq!(refused(venue.shares(VAULT, Deposit, 1 << 60)), "refused: OutOfRange");
    assert_eq!(refused(venue.shares(AccountId(9), Deposit, 1)), "refused: UnknownAccount");
    assert_eq!(refused(venue.money(AccountId(9), Deposit, 1)), "refused: UnknownAccount");
}

#[test]
fn without_checks_of_funds_a_buyer_can_withdraw_shares_that_were_sold_short() {
    let mut venue = venue_with(risk);
    venue.send(&sell("s", 60, 100));
    venue.send(&buy("b", 60, 100));
    assert_eq!(lines(&venue.shares(SAVINGS, Withdrawal, 50)), ["SharesMoved"]);
    assert_eq!((venue.position(SAVINGS), venue.position(VAULT)), (10, -60));
    venue.audit();
}

// Limits.

#[test]
fn the_limits_of_an_account_are_checked_in_their_order() {
    let mut venue = venue_with(risk);
    venue.limits(SAVINGS, |l| {
        l.order_qty = Qty(50);
        l.order_value = exchange_messages::Money(4_000);
        l.position = Qty(60);
        l.day_volume = Qty(80);
        l.open_orders = 2;
    });
    for (command, why) in
        [(buy("a", 60, 100), RejectReason::OrderQtyLimit), (buy("a", 50, 100), RejectReason::OrderValueLimit)]
    {
        assert_eq!(reason(&venue.send(&command)), why);
    }
    assert_eq!(venue.run(&buy("a", 40, 100)), ["a accepted"]);
    assert_eq!(reason(&venue.send(&buy("b", 30, 100))), RejectReason::PositionLimit, "what is open counts");
    let short = |text: &str, qty| for_account(SAVINGS, order(ALICE, text, Sell, qty, 110));
    assert_eq!(reason(&venue.send(&short("c", 50))), RejectReason::OrderValueLimit);
    assert_eq!(venue.run(&short("c", 30)), ["c accepted"], "a short position has its own room");
    assert_eq!(reason(&venue.send(&short("d", 20))), RejectReason::DayVolumeLimit);
    assert_eq!(reason(&venue.send(&short("d", 10))), RejectReason::OpenOrdersLimit);
    assert_eq!(
        venue.run(&replace(ALICE, "a2", "a", Buy, 50, 75)),
        ["a2 replaces a"],
        "its own openness is left out"
    );
    assert_eq!(venue.run(&replace(ALICE, "a3", "a2", Buy, 60, 50)), ["a3 refused: OrderQtyLimit"]);
}

#[test]
fn the_day_volume_counts_both_sides_and_is_reset_at_the_end_of_the_day() {
    let mut venue = venue_with(risk);
    venue.limits(SAVINGS, |l| l.day_volume = Qty(30));
    venue.send(&sell("s", 20, 100));
    venue.send(&buy("b", 20, 100));
    assert_eq!(reason(&venue.send(&buy("c", 20, 100))), RejectReason::DayVolumeLimit);
    venue.phase(Phase::Closed);
    assert_eq!(venue.end_day(), ["DayEnded", "TradingDayBegan"]);
    venue.phase(Phase::Continuous);
    assert_eq!(venue.run(&buy("c", 20, 100)), ["c accepted"]);
}

#[test]
fn general_limits_apply_to_instruments_without_limits_of_their_own() {
    let mut venue = venue_with(risk);
    let all = exchange_messages::command::SetLimits {
        account: SAVINGS,
        instrument: exchange_messages::InstrumentId::ALL,
        limits: exchange_messages::terms::RiskLimits { order_qty: Qty(20), ..Default::default() },
        act: support::act(),
    };
    assert_eq!(venue.run(&all), ["LimitsChanged"]);
    assert_eq!(reason(&venue.send(&buy("a", 30, 100))), RejectReason::OrderQtyLimit);
    venue.limits(SAVINGS, |l| l.order_qty = Qty(40));
    assert_eq!(venue.run(&buy("a", 30, 100)), ["a accepted"]);
}

#[test]
fn without_free_holdings_an_account_cannot_trade_another_instrument() {
    let mut venue = venue_with_limits(exchange::Limits { holdings: 1, ..LIMITS }, risk);
    assert_eq!(venue.run(&buy("a", 10, 100)), ["a accepted"]);
    assert_eq!(reason(&venue.send(&sell("s", 10, 200))), RejectReason::BookFull);
    assert_eq!(lines(&venue.shares(VAULT, Deposit, 10)), ["refused: BookFull"]);
    assert_eq!(venue.limits(VAULT, |_| {}), ["refused: BookFull"]);
    assert_eq!(venue.run(&buy("b", 10, 100)), ["b accepted"]);
}

#[test]
fn account_checks_follow_those_of_the_order_in_a_fixed_order() {
    let mut venue = funded();
    venue.limits(SAVINGS, |l| l.order_qty = Qty(10));
    venue.send(&sell("s", 10, 300));
    let post = with_terms(buy("a", 20, 500), |t| t.post_only = exchange_messages::terms::PostOnly::Yes);
    let ask = |venue: &mut TestVenue, order: NewOrder| rejected(&venue.send(&order)).0;
    assert_eq!(ask(&mut venue, for_account(AccountId(9), post)), RejectReason::UnknownAccount);
    assert_eq!(ask(&mut venue, for_account(VAULT, post)), RejectReason::AccountNotPermitted);
    venue.kill_switch(support::HOUSE, exchange_messages::terms::Trading::Stopped);
    assert_eq!(ask(&mut venue, post), RejectReason::ParticipantStopped);
    venue.kill_switch(support::HOUSE, exchange_messages::terms::Trading::Allowed);
    assert_eq!(ask(&mut venue, post), RejectReason::OrderQtyLimit);
    venue.limits(SAVINGS, |_| {});
    assert_eq!(ask(&mut venue, post), RejectReason::InsufficientFunds);
    venue.money(SAVINGS, Deposit, 100 * TEN);
    assert_eq!(ask(&mut venue, post), RejectReason::WouldTake);
}

// Permissions.

/// Both accounts have money and 100 shares.
fn rich() -> TestVenue {
    let mut venue = venue_with(funds);
    for account in [SAVINGS, VAULT] {
        venue.money(account, Deposit, 1_000 * TEN);
        venue.shares(account, Deposit, 100);
    }
    venue
}

#[test]
fn an_account_without_permission_cannot_enter_orders_but_keeps_its_open_ones() {
    let mut venue = rich();
    venue.send(&buy("a", 10, 50));
    assert_eq!(venue.permit(SAVINGS, ACME, Permission::Nothing), ["PermissionChanged"]);
    assert_eq!(reason(&venue.send(&buy("b", 10, 50))), RejectReason::NotPermitted);
    assert_eq!(venue.run(&replace(ALICE, "a2", "a", Buy, 5, 50)), ["a2 refused: OffLot"]);
    assert_eq!(venue.run(&replace(ALICE, "a2", "a", Buy, 20, 50)), ["a2 refused: NotPermitted"]);
    assert_eq!(venue.run(&sell("s", 10, 200)), ["s accepted"], "others trade on");
    assert_eq!(venue.run(&cancel(ALICE, "x", "a", Buy)).len(), 1, "cancels pass");
    venue.permit(SAVINGS, ACME, Permission::Trade);
    assert_eq!(venue.run(&buy("b", 10, 50)), ["b accepted"]);
}

#[test]
fn a_permission_for_one_instrument_overrides_the_general_one() {
    let mut venue = rich();
    venue.permit(SAVINGS, InstrumentId::ALL, Permission::Nothing);
    assert_eq!(reason(&venue.send(&buy("a", 10, 50))), RejectReason::NotPermitted);
    venue.permit(SAVINGS, ACME, Permission::Trade);
    assert_eq!(venue.run(&buy("a", 10, 50)), ["a accepted"]);
    assert_eq!(venue.permit(AccountId(9), ACME, Permission::Trade), ["refused: UnknownAccount"]);
    assert_eq!(venue.permit(SAVINGS, support::OTHER, Permission::Trade), ["refused: UnknownInstrument"]);
}

#[test]
fn a_close_only_account_cannot_sell_more_than_its_position() {
    let mut venue = rich();
    venue.permit(VAULT, ACME, Permission::CloseOnly);
    assert_eq!(
        reason(&venue.send(&for_account(VAULT, order(BOB, "b", Buy, 10, 50)))),
        RejectReason::NotPermitted
    );
    assert_eq!(venue.run(&sell("s", 60, 200)), ["s accepted"]);
    assert_eq!(reason(&venue.send(&sell("t", 50, 200))), RejectReason::NotPermitted, "60 of 100 are open");
    assert_eq!(venue.run(&sell("t", 40, 200)), ["t accepted"]);
    assert_eq!(venue.run(&replace(BOB, "s2", "s", Sell, 70, 200)), ["s2 refused: NotPermitted"]);
    assert_eq!(venue.run(&replace(BOB, "s2", "s", Sell, 50, 200)), ["s2 replaces s"]);
    venue.audit();
}

#[test]
fn a_close_only_account_can_buy_back_a_short_position() {
    let mut venue = venue_with(|t| t.checks = Checks::Risk);
    venue.send(&sell("s", 30, 50));
    venue.send(&buy("b", 30, 50));
    assert_eq!(venue.position(VAULT), -30);
    venue.permit(VAULT, InstrumentId::ALL, Permission::CloseOnly);
    assert_eq!(reason(&venue.send(&sell("t", 10, 50))), RejectReason::NotPermitted);
    assert_eq!(
        reason(&venue.send(&for_account(VAULT, order(BOB, "c", Buy, 40, 50)))),
        RejectReason::NotPermitted
    );
    assert_eq!(venue.run(&for_account(VAULT, order(BOB, "c", Buy, 30, 50))), ["c accepted"]);

    let mut venue = venue_with(|t| t.checks = Checks::None);
    venue.shares(VAULT, Deposit, 100);
    venue.permit(VAULT, ACME, Permission::CloseOnly);
    assert_eq!(reason(&venue.send(&sell("s", 10, 50))), RejectReason::NotPermitted);
}
