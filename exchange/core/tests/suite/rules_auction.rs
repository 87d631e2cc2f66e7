//! Phases and auctions: which orders each phase accepts, the auction price, and what happens to unfilled orders.

use exchange_messages::command::{NewOrder, SetPhase};
use exchange_messages::event::RejectReason;
use exchange_messages::terms::{OrderType, Phase, Side, TimeInForce};
use exchange_messages::{InstrumentId, Price, Qty};
use test_exchange::support;
use test_exchange::support::{
    ACME, ALICE, BOB, SAVINGS, TestVenue, VAULT, act, cancel, cl_ord_id, for_account, order, reason, replace,
    venue_with, with_terms,
};
use wire::{Nanos, Rules};

use Phase::{Closed, ClosingAuction, Continuous, Halted, OpeningAuction, PreOpen};
use Side::{Buy, Sell};
use TimeInForce::{AtTheClose, AtTheOpen, FillOrKill, GoodTillCancel, GoodTillDate, ImmediateOrCancel};

/// A venue in the opening auction.
fn call() -> TestVenue {
    venue_with(|t| t.phase = OpeningAuction)
}

fn buy(text: &str, qty: u64, price: i64) -> NewOrder {
    for_account(SAVINGS, order(ALICE, text, Buy, qty, price))
}

fn sell(text: &str, qty: u64, price: i64) -> NewOrder {
    for_account(VAULT, order(BOB, text, Sell, qty, price))
}

fn lasts(order: NewOrder, time_in_force: TimeInForce) -> NewOrder {
    with_terms(order, |t| t.time_in_force = time_in_force)
}

fn market(order: NewOrder) -> NewOrder {
    with_terms(order, |t| t.order_type = OrderType::Market)
}

// Phases.

#[test]
fn a_phase_is_reached_only_from_those_of_the_table() {
    let ways: [(Phase, &[Phase]); 6] = [
        (Closed, &[PreOpen, OpeningAuction, Continuous, Halted]),
        (PreOpen, &[OpeningAuction, Continuous, Closed, Halted]),
        (OpeningAuction, &[Continuous, Closed, Halted]),
        (Continuous, &[ClosingAuction, Closed, Halted]),
        (ClosingAuction, &[Closed, Halted]),
        (Halted, &[Closed, PreOpen, OpeningAuction, Continuous, ClosingAuction]),
    ];
    for (from, allowed) in ways {
        for to in Phase::ALL {
            let mut venue = venue_with(|t| t.phase = from);
            let events = venue.phase(*to);
            if allowed.contains(to) {
                assert_eq!(events, [format!("1 is {to:?} after {from:?}")]);
            } else {
                assert_eq!(events, ["refused: PhaseNotReachable"], "{from:?} to {to:?}");
            }
        }
    }
}

#[test]
fn a_phase_change_for_all_instruments_skips_those_that_cannot_follow() {
    let mut venue = call();
    let mut second = support::define(support::OTHER, b"BOLT");
    second.terms.phase = ClosingAuction;
    venue.send(&second);
    let mut all =
        |phase| venue.run(&SetPhase { instrument: InstrumentId::ALL, phase, reserved: [0; 3], act: act() });
    assert_eq!(all(Continuous), ["1 is Continuous after OpeningAuction"]);
    assert_eq!(all(OpeningAuction), ["refused: PhaseNotReachable"]);
    assert_eq!(all(Halted), ["1 is Halted after Continuous", "2 is Halted after ClosingAuction"]);
    let unknown = SetPhase { instrument: InstrumentId(7), phase: Halted, reserved: [0; 3], act: act() };
    assert_eq!(venue.run(&unknown), ["refused: UnknownInstrument"]);
}

#[test]
fn each_phase_accepts_the_orders_of_its_row_in_the_table() {
    let refused = |phase, command: &NewOrder| {
        let mut venue = venue_with(|t| t.phase = phase);
        let events = venue.send(command);
        support::lines(&events)[0].contains("refused") && reason(&events) == RejectReason::NotInThisPhase
    };
    let plain = buy("a", 20, 100);
    let minimum = with_terms(plain, |t| t.min_qty = Qty(10));
    for (command, takers) in [
        (plain, &[PreOpen, OpeningAuction, Continuous, ClosingAuction][..]),
        (lasts(plain, ImmediateOrCancel), &[Continuous]),
        (lasts(plain, FillOrKill), &[Continuous]),
        (minimum, &[Continuous]),
        (lasts(plain, AtTheOpen), &[PreOpen, OpeningAuction]),
        (lasts(plain, AtTheClose), &[PreOpen, OpeningAuction, Continuous, ClosingAuction]),
    ] {
        for phase in Phase::ALL {
            assert_eq!(refused(*phase, &command), !takers.contains(phase), "{phase:?}: {command:?}");
        }
    }
}

#[test]
fn cancels_pass_in_every_phase_and_replaces_in_all_but_two() {
    for phase in [PreOpen, OpeningAuction, Continuous, ClosingAuction, Halted, Closed] {
        let mut venue = venue_with(|_| {});
        venue.send(&lasts(buy("a", 20, 100), GoodTillCancel));
        venue.phase(Halted);
        if phase != Halted {
            venue.phase(phase);
        }
        let command = support::replace_with_terms(replace(ALICE, "b", "a", Buy, 10, 100), |t| {
            t.time_in_force = GoodTillCancel;
        });
        let events = venue.run(&command);
        let stands = matches!(phase, Closed | Halted);
        assert_eq!(events, [if stands { "b refused: NotInThisPhase" } else { "b replaces a" }], "{phase:?}");
        let events = venue.run(&cancel(ALICE, "x", if stands { "a" } else { "b" }, Buy));
        assert!(events[0].ends_with("Cancelled: Requested"), "{phase:?}: {events:?}");
    }
}

// The price.

/// Bids and offers as (quantity, price). Returns price and quantity of the auction, if it trades.
fn uncrossed(bids: &[(u64, i64)], offers: &[(u64, i64)], reference: i64) -> Option<String> {
    uncrossed_under(exchange::RULES, bids, offers, reference)
}

fn uncrossed_under(
    rules: Rules,
    bids: &[(u64, i64)],
    offers: &[(u64, i64)],
    reference: i64,
) -> Option<String> {
    let mut venue = support::venue_under(rules, support::LIMITS, |t| t.phase = OpeningAuction);
    if reference != 0 {
        venue.bands(0, 0, 0, reference);
    }
    for (at, (qty, price)) in bids.iter().enumerate() {
        venue.send(&buy(&format!("b{at}"), *qty, *price));
    }
    for (at, (qty, price)) in offers.iter().enumerate() {
        venue.send(&sell(&format!("s{at}"), *qty, *price));
    }
    let events = venue.phase(Continuous);
    venue.audit();
    events.get(1).cloned()
}

#[test]
fn the_price_executes_the_most_with_the_least_surplus() {
    let most = uncrossed(&[(30, 110), (20, 105)], &[(10, 100), (40, 105)], 0);
    assert_eq!(most.as_deref(), Some("uncrossed: 50 at 105"));
    let least = uncrossed(&[(30, 110), (20, 100)], &[(30, 95), (10, 105)], 0);
    assert_eq!(
        least.as_deref(),
        Some("uncrossed: 30 at 105"),
        "a surplus of 10 offers there, of 20 bids at 100"
    );
}

#[test]
fn a_surplus_of_bids_takes_the_highest_price_and_one_of_offers_the_lowest() {
    let bids = uncrossed(&[(50, 110)], &[(30, 100)], 0);
    assert_eq!(bids.as_deref(), Some("uncrossed: 30 at 110"));
    let offers = uncrossed(&[(30, 110)], &[(50, 100)], 0);
    assert_eq!(offers.as_deref(), Some("uncrossed: 30 at 100"));
}

#[test]
fn otherwise_the_reference_price_decides_as_far_as_the_limits_allow() {
    for (reference, price) in [(0, 100), (90, 100), (104, 100), (105, 105), (106, 105), (500, 110)] {
        let events = uncrossed(&[(30, 110)], &[(30, 100)], reference);
        assert_eq!(events, Some(format!("uncrossed: 30 at {price}")), "reference {reference}");
    }
}

#[test]
fn under_rules_5_the_limit_nearest_to_the_reference_price_decides_and_the_higher_of_two() {
    for (reference, price) in [(0, 100), (90, 100), (104, 100), (105, 110), (106, 110), (500, 110)] {
        let events = uncrossed_under(Rules(5), &[(30, 110)], &[(30, 100)], reference);
        assert_eq!(events, Some(format!("uncrossed: 30 at {price}")), "reference {reference}");
    }
}

#[test]
fn an_uncrossed_book_does_not_trade() {
    assert_eq!(uncrossed(&[(30, 100)], &[(30, 105)], 0), None);
    assert_eq!(uncrossed(&[(30, 100)], &[], 0), None);
}

// Matching in the auction.

#[test]
fn bids_and_offers_match_by_price_and_time_and_the_buyer_is_told_first() {
    let mut venue = call();
    venue.send(&sell("late", 10, 100));
    venue.send(&sell("cheap", 20, 95));
    venue.send(&buy("b", 20, 100));
    venue.send(&buy("c", 10, 105));
    assert_eq!(
        venue.phase(Continuous)[1..],
        [
            "uncrossed: 30 at 100",
            "c filled 10 at 100 (Auction)",
            "cheap filled 10 at 100 (Auction)",
            "b filled 10 at 100 (Auction)",
            "cheap filled 10 at 100 (Auction)",
            "b filled 10 at 100 (Auction)",
            "late filled 10 at 100 (Auction)",
        ]
    );
    assert_eq!(
        venue.replica.machine().instrument(ACME).map(|i| (i.last, i.reference)),
        Some((Price(100), Price(100)))
    );
}

#[test]
fn icebergs_trade_their_whole_quantity_and_keep_their_priority() {
    let mut venue = call();
    venue.send(&with_terms(sell("ice", 50, 100), |t| t.display = Qty(20)));
    venue.send(&sell("s", 10, 100));
    venue.send(&buy("b", 30, 100));
    assert_eq!(venue.phase(Continuous)[1], "uncrossed: 30 at 100");
    assert_eq!(venue.queue(Sell), ["ice", "s"].map(cl_ord_id));
    assert_eq!(venue.depth(Sell), [(100, 30, 0)]);
    venue.audit();
}

#[test]
fn under_rules_5_a_market_order_stands_in_the_book_at_its_protection_price_until_trading_begins() {
    let mut venue = support::venue_under(Rules(5), support::LIMITS, |t| t.phase = OpeningAuction);
    venue.bands(0, 120, 0, 0);
    venue.send(&market(buy("m", 30, 0)));
    assert_eq!(venue.depth(Buy), [(120, 30, 0)]);
    venue.send(&sell("s", 10, 100));
    assert_eq!(
        venue.phase(Continuous)[1..],
        [
            "uncrossed: 10 at 120",
            "m filled 10 at 120 (Auction)",
            "s filled 10 at 120 (Auction)",
            "m Cancelled: NoLiquidity"
        ]
    );
}

#[test]
fn at_the_open_orders_that_are_left_are_cancelled_by_their_numbers() {
    let mut venue = call();
    venue.send(&lasts(buy("open", 30, 90), AtTheOpen));
    venue.send(&market(buy("m", 30, 0)));
    venue.send(&market(lasts(buy("both", 30, 0), AtTheOpen)));
    venue.send(&buy("day", 30, 90));
    assert_eq!(
        venue.phase(Continuous)[1..],
        ["open Expired: AuctionRemainder", "m Cancelled: NoLiquidity", "both Expired: AuctionRemainder"]
    );
    assert_eq!(venue.queue(Buy), [cl_ord_id("day")]);
}

#[test]
fn the_opening_price_triggers_stops() {
    let mut venue = call();
    venue
        .send(&with_terms(buy("s", 10, 0), |t| (t.order_type, t.stop_price) = (OrderType::Stop, Price(100))));
    venue.send(&buy("b", 10, 100));
    venue.send(&sell("a", 10, 100));
    assert_eq!(venue.phase(Continuous)[4..], ["s triggered", "s Cancelled: NoLiquidity"]);
}

// The close.

#[test]
fn at_the_close_orders_join_the_closing_auction_in_the_order_of_their_queue() {
    let mut venue = venue_with(|_| {});
    venue.send(&lasts(buy("a", 10, 100), AtTheClose));
    venue.send(&lasts(buy("b", 20, 100), AtTheClose));
    let later = support::replace_with_terms(replace(ALICE, "a2", "a", Buy, 20, 100), |t| {
        t.time_in_force = AtTheClose;
    });
    venue.send(&later);
    assert_eq!((venue.waiting(), venue.queue(Buy)), (["b", "a2"].map(cl_ord_id).to_vec(), vec![]));
    venue.phase(ClosingAuction);
    assert_eq!((venue.waiting(), venue.queue(Buy)), (vec![], ["b", "a2"].map(cl_ord_id).to_vec()));
    venue.send(&lasts(buy("c", 10, 100), AtTheClose));
    assert_eq!(venue.queue(Buy), ["b", "a2", "c"].map(cl_ord_id), "in the closing auction they join at once");
    venue.send(&sell("s", 30, 95));
    let events = venue.phase(Closed);
    assert_eq!(events[1], "uncrossed: 30 at 100");
    assert_eq!(events[6..], ["a2 Expired: AuctionRemainder", "c Expired: AuctionRemainder"]);
}

#[test]
fn when_the_closing_auction_is_halted_its_orders_wait_again() {
    let mut venue = venue_with(|_| {});
    venue.send(&lasts(buy("a", 10, 100), AtTheClose));
    venue.phase(ClosingAuction);
    venue.send(&buy("day", 10, 100));
    venue.phase(Halted);
    assert_eq!((venue.waiting(), venue.queue(Buy)), (vec![cl_ord_id("a")], vec![cl_ord_id("day")]));
    venue.phase(ClosingAuction);
    assert_eq!(venue.queue(Buy), ["day", "a"].map(cl_ord_id));
    venue.audit();
}

#[test]
fn a_close_cancels_auction_orders_then_day_orders_then_market_orders() {
    let mut venue = venue_with(|t| t.phase = PreOpen);
    venue.send(&buy("day", 10, 90));
    venue.send(&market(lasts(buy("market", 10, 0), GoodTillCancel)));
    venue.send(&lasts(buy("close", 10, 90), AtTheClose));
    venue.send(&lasts(buy("open", 10, 90), AtTheOpen));
    venue.send(&lasts(buy("stays", 10, 90), GoodTillCancel));
    venue.send(&with_terms(buy("date", 10, 90), |t| {
        (t.time_in_force, t.expire) = (GoodTillDate, Nanos(u64::MAX));
    }));
    let stop =
        with_terms(buy("stop", 10, 0), |t| (t.order_type, t.stop_price) = (OrderType::Stop, Price(100)));
    venue.send(&stop);
    venue.send(&lasts(with_terms(stop, |t| t.qty = Qty(20)), GoodTillCancel));
    venue.send(&NewOrder { cl_ord_id: cl_ord_id("sleeps"), ..lasts(stop, GoodTillCancel) });
    assert_eq!(
        venue.phase(Closed)[1..],
        [
            "close Expired: AuctionRemainder",
            "open Expired: AuctionRemainder",
            "day Expired: Expired",
            "stop Expired: Expired",
            "market Cancelled: NoLiquidity"
        ]
    );
    assert_eq!(venue.queue(Buy), ["stays", "date"].map(cl_ord_id));
    assert_eq!(venue.stops(Buy), [cl_ord_id("sleeps")]);
}

#[test]
fn a_close_from_continuous_trading_has_no_auction() {
    let mut venue = call();
    venue.send(&lasts(buy("b", 10, 105), GoodTillCancel));
    venue.send(&lasts(sell("s", 10, 100), GoodTillCancel));
    assert_eq!(venue.phase(Closed).len(), 1);
    venue.audit();
    assert_eq!(venue.phase(Continuous)[1], "uncrossed: 10 at 100");
}
