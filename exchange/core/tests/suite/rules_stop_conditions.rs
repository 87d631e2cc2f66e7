//! Stop-losses on limit orders, and trailing stops. `model` compares all other cases with the naive exchange.

use exchange_messages::Price;
use exchange_messages::command::NewOrder;
use exchange_messages::stops::{StopLoss, Trail, Unnamed};
use exchange_messages::terms::{OrderType, Phase, Side, TimeInForce, Transfer};
use test_exchange::support::{
    ALICE, BOB, CAROL, LIMITS, SAVINGS, TestVenue, VAULT, cancel, for_account, funds, lines, order, replace,
    venue_under, venue_with, with_terms,
};
use wire::Rules;

/// Trades a lot at `price`, and returns the events that follow the trade's own three.
fn trade(venue: &mut TestVenue, price: i64) -> Vec<String> {
    let number = venue.log.last.seq.0;
    venue.send(&order(BOB, &format!("b{number}"), Side::Buy, 10, price));
    venue.run(&order(CAROL, &format!("s{number}"), Side::Sell, 10, price)).split_off(3)
}

fn trading_at_100() -> TestVenue {
    let mut venue = venue_with(|_| {});
    trade(&mut venue, 100);
    venue
}

fn protect(venue: &mut TestVenue, limit_order: &NewOrder, stop_price: i64, limit: i64) -> Vec<String> {
    lines(&venue.send_with(limit_order, &StopLoss::new(Price(stop_price), Price(limit))))
}

/// Enters a trailing stop that sells a lot.
fn trail(venue: &mut TestVenue, id: &str, ticks: u32, basis_points: u32) -> Vec<String> {
    let stop = with_terms(order(ALICE, id, Side::Sell, 10, 0), |terms| {
        (terms.order_type, terms.time_in_force) = (OrderType::Stop, TimeInForce::GoodTillCancel);
    });
    lines(&venue.send_with(&stop, &Trail { ticks, basis_points, tick: Price(0) }))
}

#[test]
fn a_partial_fill_leaves_the_rest_protected() {
    let mut venue = trading_at_100();
    assert_eq!(protect(&mut venue, &order(ALICE, "a", Side::Sell, 30, 120), 90, 0), ["a accepted"]);
    venue.send(&order(BOB, "taker", Side::Buy, 10, 120));
    assert_eq!(venue.depth(Side::Sell), [(120, 20, 0)]);
    venue.send(&order(BOB, "bid", Side::Buy, 10, 85));
    assert!(trade(&mut venue, 95).is_empty());
    assert_eq!(
        trade(&mut venue, 90),
        [
            "a triggered",
            "bid filled 10 at 85 (Maker)",
            "a filled 10 at 85 (Taker)",
            "a Cancelled: NoLiquidity"
        ]
    );
    venue.audit();
}

#[test]
fn a_stop_loss_with_a_limit_rests_there_and_triggers_once() {
    let mut venue = trading_at_100();
    protect(&mut venue, &order(ALICE, "a", Side::Sell, 10, 120), 90, 95);
    assert_eq!(trade(&mut venue, 90), ["a triggered"]);
    assert_eq!(venue.depth(Side::Sell), [(95, 10, 0)]);
    assert!(trade(&mut venue, 85).is_empty());
    assert_eq!(venue.run(&cancel(ALICE, "x", "a", Side::Sell)), ["a Cancelled: Requested"]);
}

#[test]
fn the_last_price_must_lie_between_the_two_prices() {
    let mut venue = trading_at_100();
    for (id, limit, stop_price) in [("reached", 120, 100), ("below", 95, 90), ("off tick", 120, 91)] {
        let refused = protect(&mut venue, &order(ALICE, id, Side::Sell, 10, limit), stop_price, 0);
        assert_eq!(refused, [format!("{id} refused: StopPriceRefused")]);
    }
    protect(&mut venue, &order(ALICE, "a", Side::Sell, 10, 120), 90, 0);
    assert_eq!(venue.run(&replace(ALICE, "b", "a", Side::Sell, 10, 95)), ["b refused: StopPriceRefused"]);
    // A replace that does not mention the stop-loss keeps it.
    assert_eq!(venue.run(&replace(ALICE, "c", "a", Side::Sell, 10, 110)), ["c replaces a"]);
    assert_eq!(trade(&mut venue, 90)[0], "c triggered");
}

#[test]
fn a_replace_keeps_the_terms_that_it_does_not_name() {
    let mut venue = trading_at_100();
    let lasting = with_terms(order(ALICE, "a", Side::Sell, 10, 120), |terms| {
        terms.time_in_force = TimeInForce::GoodTillCancel;
    });
    protect(&mut venue, &lasting, 90, 85);
    let mut change = |id, stop_price| {
        let mut request = replace(ALICE, id, "a", Side::Sell, 10, 120);
        Unnamed::TIME_IN_FORCE.add_to(&mut request.terms);
        Unnamed::STOP_LOSS_LIMIT.add_to(&mut request.terms);
        lines(&venue.send_with(&request, &StopLoss::new(Price(stop_price), Price(0))))
    };
    assert_eq!(change("b", 80), ["b refused: StopPriceRefused"], "it would pass its limit");
    assert_eq!(change("c", 95), ["c replaces a"]);
    // This would cancel a day order.
    venue.go_through(&[Phase::Closed, Phase::PreOpen, Phase::Continuous]);
    assert_eq!(trade(&mut venue, 95), ["c triggered"]);
    assert_eq!(venue.depth(Side::Sell), [(85, 10, 0)]);
}

#[test]
fn a_buy_reserves_funds_at_the_highest_of_its_prices() {
    let mut venue = venue_with(funds);
    venue.money(VAULT, Transfer::Deposit, 10_000_000);
    venue.shares(SAVINGS, Transfer::Deposit, 100);
    venue.send(&for_account(VAULT, order(BOB, "b", Side::Buy, 10, 100)));
    venue.send(&for_account(SAVINGS, order(CAROL, "s", Side::Sell, 10, 100)));
    venue.money(SAVINGS, Transfer::Deposit, 10_000_000);
    assert_eq!(
        venue.run(&for_account(SAVINGS, order(ALICE, "plain", Side::Buy, 10, 130))),
        ["plain accepted"]
    );
    let (_, expected) = venue.cash(SAVINGS);
    venue.send(&cancel(ALICE, "x", "plain", Side::Buy));
    assert_eq!(
        protect(&mut venue, &for_account(SAVINGS, order(ALICE, "a", Side::Buy, 10, 80)), 120, 130),
        ["a accepted"]
    );
    assert_eq!(venue.cash(SAVINGS).1, expected);
    venue.send(&cancel(ALICE, "y", "a", Side::Buy));
    assert_eq!(venue.cash(SAVINGS).1, 0);
}

#[test]
fn a_trailing_stop_follows_the_best_price_since_its_entry_without_events() {
    let mut venue = trading_at_100();
    assert_eq!(trail(&mut venue, "old", 6, 0), ["old accepted"]);
    assert!(trade(&mut venue, 200).is_empty() && trade(&mut venue, 180).is_empty());
    trail(&mut venue, "new", 0, 1_000);
    assert!(trade(&mut venue, 175).is_empty());
    assert_eq!(trade(&mut venue, 170), ["old triggered", "old Cancelled: NoLiquidity"]);
    assert!(trade(&mut venue, 165).is_empty());
    assert_eq!(trade(&mut venue, 160)[0], "new triggered");
}

#[test]
fn a_bust_moves_a_stop_back_to_the_best_trade_that_stands() {
    let mut venue = trading_at_100();
    trail(&mut venue, "a", 4, 0);
    trade(&mut venue, 120);
    trade(&mut venue, 500);
    // The order is replaced while it trails the price of 500. The bust must still move it back.
    let mut request = replace(ALICE, "b", "a", Side::Sell, 10, 0);
    (request.terms.order_type, request.terms.time_in_force) = (OrderType::Stop, TimeInForce::GoodTillCancel);
    assert_eq!(venue.run(&request), ["b replaces a"]);
    venue.bust(3);
    assert!(trade(&mut venue, 105).is_empty());
    venue.send(&order(BOB, "bid", Side::Buy, 10, 95));
    assert_eq!(
        trade(&mut venue, 100),
        ["b triggered", "bid filled 10 at 95 (Maker)", "b filled 10 at 95 (Taker)"]
    );
    venue.audit();
}

#[test]
fn the_bust_of_an_earlier_trade_moves_no_stop() {
    let mut venue = trading_at_100();
    trail(&mut venue, "old", 4, 0);
    trade(&mut venue, 150);
    trail(&mut venue, "new", 4, 0);
    venue.bust(2);
    assert_eq!(trade(&mut venue, 130), ["new triggered", "new Cancelled: NoLiquidity"]);
}

#[test]
fn under_rules_9_a_bust_does_not_move_a_stop_back() {
    let mut venue = venue_under(Rules(9), LIMITS, |_| {});
    trade(&mut venue, 100);
    trail(&mut venue, "a", 4, 0);
    trade(&mut venue, 150);
    venue.bust(2);
    assert_eq!(trade(&mut venue, 130)[0], "a triggered");
}

#[test]
fn one_trigger_causes_the_next() {
    let mut venue = trading_at_100();
    venue.send(&order(BOB, "bid", Side::Buy, 10, 80));
    protect(&mut venue, &order(ALICE, "a", Side::Sell, 10, 120), 90, 0);
    trail(&mut venue, "t", 4, 0);
    let events = trade(&mut venue, 90);
    assert_eq!([&events[0], &events[3]], ["a triggered", "t triggered"]);
}

#[test]
fn the_price_of_an_opening_auction_triggers_both_kinds() {
    let mut venue = trading_at_100();
    let lasting = with_terms(order(ALICE, "a", Side::Sell, 10, 120), |terms| {
        terms.time_in_force = TimeInForce::GoodTillCancel;
    });
    protect(&mut venue, &lasting, 90, 90);
    trail(&mut venue, "t", 4, 0);
    venue.go_through(&[Phase::Closed, Phase::PreOpen]);
    venue.send(&order(BOB, "b", Side::Buy, 10, 80));
    venue.send(&order(CAROL, "s", Side::Sell, 10, 80));
    let events = venue.phase(Phase::Continuous);
    assert!(
        ["a triggered", "t triggered"].iter().all(|line| events.iter().any(|event| event == line)),
        "{events:?}"
    );
}

#[test]
fn earlier_rules_reject_both_kinds() {
    let mut venue = venue_under(Rules(8), LIMITS, |_| {});
    trade(&mut venue, 100);
    assert!(protect(&mut venue, &order(ALICE, "a", Side::Sell, 10, 120), 90, 0)[0].starts_with("a refused"));
    assert!(trail(&mut venue, "t", 4, 0)[0].starts_with("t refused"));
}
