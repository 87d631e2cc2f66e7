//! Order types and instructions: stops, icebergs, times in force, post only, minimum quantity, self-trade prevention, protection
//! prices.

use exchange_messages::command::NewOrder;
use exchange_messages::event::RejectReason;
use exchange_messages::terms::{OrderType, Phase, PostOnly, SelfTrade, Side, Terms, TimeInForce};
use exchange_messages::{ParticipantId, Price, Qty};
use test_exchange::support;
use test_exchange::support::{
    ALICE, BOB, CAROL, HOUSE, SAVINGS, TestVenue, VAULT, cancel, cl_ord_id, for_account, order, reason,
    replace, replace_with_terms, venue_with, with_terms,
};
use wire::Nanos;

use OrderType::{Limit, Market, Stop, StopLimit};
use Side::{Buy, Sell};
use TimeInForce::{AtTheClose, AtTheOpen, Day, FillOrKill, GoodTillCancel, GoodTillDate, ImmediateOrCancel};

fn plain() -> TestVenue {
    venue_with(|_| {})
}

fn alice(text: &str, side: Side, qty: u64, price: i64) -> NewOrder {
    for_account(SAVINGS, order(ALICE, text, side, qty, price))
}

fn bob(text: &str, side: Side, qty: u64, price: i64) -> NewOrder {
    for_account(VAULT, order(BOB, text, side, qty, price))
}

fn carol(text: &str, side: Side, qty: u64, price: i64) -> NewOrder {
    for_account(SAVINGS, order(CAROL, text, side, qty, price))
}

fn stop(order: NewOrder, at: i64) -> NewOrder {
    with_terms(order, |t| (t.order_type, t.stop_price) = (Stop, Price(at)))
}

fn stop_limit(order: NewOrder, at: i64) -> NewOrder {
    with_terms(order, |t| (t.order_type, t.stop_price) = (StopLimit, Price(at)))
}

fn shows(order: NewOrder, display: u64) -> NewOrder {
    with_terms(order, |t| t.display = Qty(display))
}

/// One trade of a lot at a price.
fn trade_at(venue: &mut TestVenue, text: &str, price: i64) -> Vec<String> {
    venue.send(&bob(&format!("{text}1"), Sell, 10, price));
    venue.run(&alice(&format!("{text}2"), Buy, 10, price))
}

// Combinations.

/// The rulebook's table, written a second time.
fn goes(kind: OrderType, tif: TimeInForce, shows: bool, post: bool, min: bool) -> bool {
    let lasting = matches!(tif, Day | GoodTillCancel | GoodTillDate);
    let immediate = matches!(tif, ImmediateOrCancel | FillOrKill);
    let in_auctions = matches!(tif, AtTheOpen | AtTheClose);
    match kind {
        Market if tif == GoodTillDate => false,
        Stop | StopLimit if in_auctions => false,
        Market => !shows && !post && (!min || matches!(tif, Day | GoodTillCancel | ImmediateOrCancel)),
        Limit => {
            !(shows && immediate)
                && !(post && (min || !lasting))
                && !(min && !lasting && tif != ImmediateOrCancel)
        }
        Stop => !shows && !post && !min,
        StopLimit => !(post || min || shows && immediate),
    }
}

#[test]
fn order_types_accept_the_combinations_of_the_table() {
    let mut venue = plain();
    let mut refused = 0;
    for kind in OrderType::ALL {
        for tif in TimeInForce::ALL {
            for bits in 0..8_u8 {
                let (display, post, min) = (bits & 1 != 0, bits & 2 != 0, bits & 4 != 0);
                let command =
                    with_terms(alice(&format!("{kind:?}{}{bits}", *tif as u8), Buy, 30, 100), |t| {
                        (t.order_type, t.time_in_force) = (*kind, *tif);
                        t.stop_price = Price(200);
                        t.expire = Nanos(u64::MAX);
                        t.display = Qty(if display { 10 } else { 0 });
                        t.post_only = if post { PostOnly::Yes } else { PostOnly::No };
                        t.min_qty = Qty(if min { 10 } else { 0 });
                    });
                let events = venue.run(&command);
                let unsupported = events[0].ends_with("UnsupportedOrder");
                assert_eq!(!unsupported, goes(*kind, *tif, display, post, min), "{command:?}: {events:?}");
                refused += usize::from(unsupported);
            }
        }
    }
    assert!(refused > 100, "{refused}");
    venue.audit();
}

#[test]
fn unused_fields_are_reported_as_zero() {
    let mut venue = plain();
    let events = venue
        .send(&with_terms(alice("a", Buy, 10, 100), |t| (t.stop_price, t.expire) = (Price(7), Nanos(7))));
    let [support::SentEvent { body: support::OwnedEvent::Accepted(body), .. }] = events[..] else {
        panic!("{events:?}")
    };
    let terms: Terms = body.order.terms;
    assert_eq!(({ terms.stop_price }, { terms.expire }, { terms.price }), (Price(0), Nanos(0), Price(100)));
    let events = venue.send(&stop(alice("s", Buy, 10, 3), 200));
    let [support::SentEvent { body: support::OwnedEvent::Accepted(body), .. }] = events[..] else {
        panic!("{events:?}")
    };
    assert_eq!({ body.order.terms.price }, Price(0), "a stop has no limit");
}

#[test]
fn stop_price_display_minimum_and_expiry_are_checked() {
    let mut venue = plain();
    let now = venue.log.now.0;
    for (command, why) in [
        (stop(alice("a", Buy, 10, 0), 0), RejectReason::StopPriceRefused),
        (stop(alice("a", Buy, 10, 0), 101), RejectReason::StopPriceRefused),
        (stop_limit(alice("a", Buy, 10, 100), 5 << 40), RejectReason::StopPriceRefused),
        (stop_limit(alice("a", Buy, 10, 0), 0), RejectReason::PriceNotPositive),
        (shows(alice("a", Buy, 30, 100), 15), RejectReason::DisplayRefused),
        (shows(alice("a", Buy, 30, 100), 40), RejectReason::DisplayRefused),
        (with_terms(alice("a", Buy, 30, 100), |t| t.min_qty = Qty(15)), RejectReason::MinimumRefused),
        (with_terms(alice("a", Buy, 30, 100), |t| t.min_qty = Qty(40)), RejectReason::MinimumRefused),
        (
            with_terms(alice("a", Buy, 30, 100), |t| {
                (t.time_in_force, t.expire) = (GoodTillDate, Nanos(now));
            }),
            RejectReason::ExpiryRefused,
        ),
    ] {
        assert_eq!(reason(&venue.send(&command)), why);
    }
}

// Stops.

#[test]
fn a_stop_waits_out_of_the_book_until_a_trade_at_or_through_its_price() {
    let mut venue = plain();
    venue.send(&bob("offer", Sell, 30, 110));
    assert_eq!(venue.run(&stop(alice("s", Buy, 20, 0), 105)), ["s accepted"]);
    assert_eq!((venue.stops(Buy), venue.queue(Buy)), (vec![cl_ord_id("s")], vec![]));
    assert_eq!(trade_at(&mut venue, "x", 100).len(), 3, "below its price");
    assert_eq!(
        trade_at(&mut venue, "y", 105)[3..],
        ["s triggered", "offer filled 20 at 110 (Maker)", "s filled 20 at 110 (Taker)"]
    );
}

#[test]
fn a_stop_that_the_last_trade_has_reached_is_rejected_in_continuous_trading() {
    let mut venue = plain();
    assert_eq!(venue.run(&stop(alice("untraded", Sell, 20, 0), 5)), ["untraded accepted"]);
    trade_at(&mut venue, "x", 105);
    for order in [stop(alice("s", Buy, 20, 0), 105), stop_limit(alice("s", Sell, 20, 200), 110)] {
        assert_eq!(venue.run(&order), ["s refused: StopPriceRefused"]);
    }
    venue.phase(Phase::ClosingAuction);
    assert_eq!(venue.run(&stop(alice("s", Buy, 20, 0), 105)), ["s accepted"]);
}

#[test]
fn before_rules_9_a_stop_that_the_last_trade_has_reached_is_triggered_at_once() {
    let mut venue = support::venue_under(wire::Rules(8), support::LIMITS, |_| {});
    trade_at(&mut venue, "x", 105);
    assert_eq!(
        venue.run(&stop(alice("s", Buy, 20, 0), 105)),
        ["s accepted", "s triggered", "s Cancelled: NoLiquidity"]
    );
    let events = venue.run(&stop_limit(alice("t", Sell, 20, 200), 110));
    assert_eq!(events, ["t accepted", "t triggered"]);
    assert_eq!(venue.queue(Sell), [cl_ord_id("t")], "a stop limit rests at its limit");
}

#[test]
fn one_stop_triggers_the_next_and_buys_follow_price_then_time() {
    let mut venue = plain();
    for (text, at) in [("third", 110), ("first", 100), ("second", 100)] {
        venue.send(&stop(alice(text, Buy, 10, 0), at));
    }
    venue.send(&bob("sold", Sell, 10, 110));
    assert_eq!(venue.stops(Buy), ["first", "second", "third"].map(cl_ord_id));
    assert_eq!(
        trade_at(&mut venue, "x", 100)[3..],
        [
            "first triggered",
            "sold filled 10 at 110 (Maker)",
            "first filled 10 at 110 (Taker)",
            "second triggered",
            "second Cancelled: NoLiquidity",
            "third triggered",
            "third Cancelled: NoLiquidity",
        ]
    );
    venue.audit();
}

#[test]
fn of_a_buy_and_a_sell_stop_triggered_together_the_older_one_is_first() {
    let mut venue = plain();
    venue.send(&stop(alice("sell", Sell, 10, 0), 100));
    venue.send(&stop(alice("buy", Buy, 10, 0), 100));
    let events = trade_at(&mut venue, "x", 100);
    assert_eq!(
        events[3..],
        ["sell triggered", "sell Cancelled: NoLiquidity", "buy triggered", "buy Cancelled: NoLiquidity"]
    );
}

#[test]
fn a_replaced_stop_keeps_its_priority_only_if_just_its_quantity_falls() {
    let mut venue = plain();
    for text in ["a", "b"] {
        venue.send(&stop(alice(text, Buy, 30, 0), 100));
    }
    let stop =
        |r, at| replace_with_terms(r, |t: &mut Terms| (t.order_type, t.stop_price) = (Stop, Price(at)));
    assert_eq!(venue.run(&stop(replace(ALICE, "a2", "a", Buy, 20, 0), 100)), ["a2 replaces a"]);
    assert_eq!(venue.stops(Buy), ["a2", "b"].map(cl_ord_id));
    venue.send(&stop(replace(ALICE, "a3", "a2", Buy, 30, 0), 100));
    assert_eq!(venue.stops(Buy), ["b", "a3"].map(cl_ord_id));
    trade_at(&mut venue, "x", 90);
    assert_eq!(venue.run(&stop(replace(ALICE, "b2", "b", Buy, 30, 0), 90)), ["b2 refused: StopPriceRefused"]);
    assert_eq!(venue.stops(Buy), ["b", "a3"].map(cl_ord_id), "a rejected replace leaves the order as it was");
}

#[test]
fn a_triggered_stop_limit_order_keeps_its_stop_price_after_a_replace() {
    let mut venue = plain();
    venue.send(&stop_limit(alice("s", Buy, 30, 90), 100));
    trade_at(&mut venue, "x", 100);
    let command = replace_with_terms(replace(ALICE, "s2", "s", Buy, 30, 95), |t| {
        (t.order_type, t.stop_price) = (StopLimit, Price(200));
    });
    let events = venue.send(&command);
    let [support::SentEvent { body: support::OwnedEvent::Replaced(body), .. }] = events[..] else {
        panic!("{events:?}")
    };
    assert_eq!({ body.order.terms.stop_price }, Price(100));
    assert_eq!(venue.queue(Buy), [cl_ord_id("s2")]);
}

#[test]
fn a_waiting_stop_can_be_cancelled() {
    let mut venue = plain();
    venue.send(&stop(alice("s", Sell, 30, 0), 100));
    assert_eq!(venue.run(&cancel(ALICE, "x", "s", Sell)), ["s Cancelled: Requested"]);
    assert_eq!(venue.stops(Sell), []);
}

// Icebergs.

#[test]
fn an_iceberg_is_replenished_behind_the_others_of_its_price() {
    let mut venue = plain();
    venue.send(&shows(bob("ice", Sell, 50, 100), 20));
    venue.send(&bob("b", Sell, 10, 100));
    assert_eq!(venue.depth(Sell), [(100, 30, 30)]);
    assert_eq!(
        venue.run(&alice("a", Buy, 30, 100))[1..],
        [
            "ice filled 20 at 100 (Maker)",
            "a filled 20 at 100 (Taker)",
            "b filled 10 at 100 (Maker)",
            "a filled 10 at 100 (Taker)"
        ]
    );
    assert_eq!(venue.depth(Sell), [(100, 20, 10)]);
    venue.send(&bob("c", Sell, 10, 100));
    venue.send(&alice("d", Buy, 10, 100));
    assert_eq!(venue.queue(Sell), ["ice", "c"].map(cl_ord_id), "partly filled, it keeps its place");
    venue.send(&alice("e", Buy, 10, 100));
    assert_eq!(venue.queue(Sell), ["c", "ice"].map(cl_ord_id));
    assert_eq!(venue.depth(Sell), [(100, 20, 0)]);
    venue.audit();
}

#[test]
fn a_replaced_iceberg_keeps_its_priority_only_if_its_display_quantity_stays() {
    for (display, expected) in [(20, ["i2", "b"]), (10, ["b", "i2"])] {
        let mut venue = plain();
        venue.send(&shows(bob("i", Sell, 50, 100), 20));
        venue.send(&bob("b", Sell, 10, 100));
        let command =
            replace_with_terms(replace(BOB, "i2", "i", Sell, 40, 100), |t| t.display = Qty(display));
        venue.send(&command);
        assert_eq!(venue.queue(Sell), expected.map(cl_ord_id));
    }
}

// Times in force.

#[test]
fn fill_or_kill_counts_hidden_quantity_and_is_filled_completely_or_not_at_all() {
    let mut venue = plain();
    venue.send(&shows(bob("ice", Sell, 30, 100), 10));
    venue.send(&bob("b", Sell, 10, 105));
    let kill =
        |text: &str, qty, price| with_terms(alice(text, Buy, qty, price), |t| t.time_in_force = FillOrKill);
    assert_eq!(venue.run(&kill("k", 40, 100)), ["k accepted", "k Cancelled: FillOrKill"]);
    assert_eq!(venue.run(&kill("l", 40, 105)).len(), 1 + 2 * 4);
    assert_eq!(venue.queue(Sell), []);
}

#[test]
fn a_good_till_date_order_expires_with_the_first_command_at_or_after_its_time() {
    let mut venue = plain();
    let until = |venue: &TestVenue, after: u64| Nanos(venue.log.now.0 + after);
    let (later, sooner) = (until(&venue, 9), until(&venue, 7));
    venue.send(&with_terms(alice("later", Buy, 10, 100), |t| {
        (t.time_in_force, t.expire) = (GoodTillDate, later);
    }));
    venue.send(&with_terms(alice("sooner", Buy, 10, 100), |t| {
        (t.time_in_force, t.expire) = (GoodTillDate, sooner);
    }));
    venue.send(&stop(
        with_terms(alice("stop", Buy, 10, 0), |t| (t.time_in_force, t.expire) = (GoodTillDate, later)),
        200,
    ));
    let tick = wire::command::Tick {};
    venue.log.now = Nanos(sooner.0 - 2);
    assert_eq!(venue.run(&tick), [""; 0]);
    assert_eq!(venue.run(&tick), ["sooner Expired: Expired"]);
    venue.phase(Phase::Halted);
    venue.log.now = Nanos(later.0 + 1_000);
    assert_eq!(
        venue.run(&cancel(ALICE, "x", "later", Buy)),
        ["later Expired: Expired", "stop Expired: Expired", "x refused: TooLate"],
        "before the command is looked at, in every phase"
    );
}

// Post only, minimum quantity.

#[test]
fn a_post_only_order_is_rejected_if_it_would_match_any_order() {
    let mut venue = plain();
    venue.send(&alice("own", Sell, 10, 100));
    let post = |order| with_terms(order, |t| t.post_only = PostOnly::Yes);
    assert_eq!(venue.run(&post(alice("p", Buy, 10, 100))), ["p refused: WouldTake"]);
    assert_eq!(venue.run(&post(alice("p", Buy, 10, 95))), ["p accepted"]);
    let command = replace_with_terms(replace(ALICE, "q", "p", Buy, 10, 100), |t| t.post_only = PostOnly::Yes);
    assert_eq!(venue.run(&command), ["q refused: WouldTake"]);
    assert_eq!(venue.queue(Buy), [cl_ord_id("p")]);
}

#[test]
fn a_minimum_quantity_counts_only_on_entry() {
    let mut venue = plain();
    venue.send(&bob("b", Sell, 10, 100));
    let least = |text: &str| with_terms(alice(text, Buy, 50, 100), |t| t.min_qty = Qty(20));
    assert_eq!(venue.run(&least("m")), ["m accepted", "m Cancelled: MinimumQuantity"]);
    venue.send(&bob("c", Sell, 10, 100));
    assert_eq!(venue.run(&least("n")).len(), 5);
    assert_eq!(venue.depth(Buy), [(100, 30, 0)], "then it is an ordinary order");
    assert_eq!(venue.run(&replace(ALICE, "o", "n", Buy, 60, 105)), ["o replaces n"]);
}

// Self-trade prevention.

fn crossing(self_trade: SelfTrade, qty: u64) -> (TestVenue, Vec<String>) {
    let mut venue = plain();
    venue.send(&carol("own", Sell, 30, 100));
    venue.send(&bob("b", Sell, 10, 100));
    let events = venue.run(&with_terms(alice("a", Buy, qty, 100), |t| t.self_trade = self_trade));
    venue.audit();
    (venue, events)
}

#[test]
fn the_incoming_order_chooses_the_self_trade_prevention() {
    let (_, events) = crossing(SelfTrade::Allow, 30);
    assert_eq!(events[1], "own filled 30 at 100 (Maker)");
    let (venue, events) = crossing(SelfTrade::CancelNewest, 30);
    assert_eq!(events, ["a accepted", "a Cancelled: SelfTrade"]);
    assert_eq!(venue.queue(Sell), ["own", "b"].map(cl_ord_id));
    let (venue, events) = crossing(SelfTrade::CancelOldest, 30);
    assert_eq!(
        events[1..],
        ["own Cancelled: SelfTrade", "b filled 10 at 100 (Maker)", "a filled 10 at 100 (Taker)"]
    );
    assert_eq!(venue.queue(Buy), [cl_ord_id("a")]);
    let (venue, events) = crossing(SelfTrade::CancelBoth, 30);
    assert_eq!(events[1..], ["own Cancelled: SelfTrade", "a Cancelled: SelfTrade"]);
    assert_eq!(venue.queue(Sell), [cl_ord_id("b")]);
}

#[test]
fn a_decrement_reduces_both_orders_and_the_resting_one_is_told_first() {
    let (venue, events) = crossing(SelfTrade::Decrement, 20);
    assert_eq!(events[1..], ["own restated to 10", "a Cancelled: SelfTrade"]);
    assert_eq!(venue.queue(Sell), ["own", "b"].map(cl_ord_id), "it keeps its place");
    let (_, events) = crossing(SelfTrade::Decrement, 40);
    assert_eq!(
        events[1..],
        [
            "own Cancelled: SelfTrade",
            "a restated to 10",
            "b filled 10 at 100 (Maker)",
            "a filled 10 at 100 (Taker)"
        ]
    );
    let (_, events) = crossing(SelfTrade::Decrement, 30);
    assert_eq!(events[1..], ["own Cancelled: SelfTrade", "a Cancelled: SelfTrade"]);
}

#[test]
fn a_decrement_reduces_the_hidden_quantity_of_an_iceberg_first() {
    let mut venue = plain();
    venue.send(&shows(carol("own", Sell, 50, 100), 20));
    venue.send(&with_terms(alice("a", Buy, 40, 100), |t| t.self_trade = SelfTrade::Decrement));
    assert_eq!(venue.depth(Sell), [(100, 10, 0)]);
    venue.audit();
}

#[test]
fn sessions_without_a_participant_have_no_self_trade_prevention() {
    let mut venue = plain();
    let without_participant =
        exchange_messages::command::AssignSession { session: ALICE, participant: ParticipantId(0) };
    venue.send(&without_participant);
    venue.send(&order(ALICE, "one", Sell, 10, 100));
    let command = with_terms(order(ALICE, "two", Buy, 10, 100), |t| t.self_trade = SelfTrade::CancelBoth);
    assert_eq!(venue.run(&command)[1], "one filled 10 at 100 (Maker)");
    assert_ne!(HOUSE, ParticipantId(0));
}

// Protection, bands and collar.

#[test]
fn a_market_order_stops_at_its_protection_price() {
    let mut venue = venue_with(|t| {
        t.bands.collar = Price(12);
        t.bands.reference = Price(100);
    });
    venue.send(&bob("b", Sell, 10, 110));
    venue.send(&bob("c", Sell, 10, 115));
    let market = |text: &str| with_terms(alice(text, Buy, 20, 0), |t| t.order_type = Market);
    assert_eq!(
        venue.run(&market("m"))[1..],
        ["b filled 10 at 110 (Maker)", "m filled 10 at 110 (Taker)", "m Cancelled: NoLiquidity"],
        "112 is no price, 110 is the next"
    );
    assert_eq!(venue.run(&market("n"))[1..3], ["c filled 10 at 115 (Maker)", "n filled 10 at 115 (Taker)"]);
}

#[test]
fn a_stops_protection_is_measured_from_its_stop_price() {
    let mut venue = venue_with(|t| {
        t.bands.collar = Price(10);
        t.bands.reference = Price(100);
    });
    venue.send(&bob("b", Sell, 10, 115));
    venue.send(&stop(alice("s", Buy, 20, 0), 105));
    assert_eq!(trade_at(&mut venue, "x", 105)[3..5], ["s triggered", "b filled 10 at 115 (Maker)"]);
}

#[test]
fn a_limit_outside_the_bands_or_the_collar_is_rejected() {
    let mut venue = plain();
    assert_eq!(venue.bands(50, 200, 30, 100), ["BandsChanged"]);
    for (command, why) in [
        (alice("a", Buy, 10, 45), RejectReason::OutsideBands),
        (alice("a", Sell, 10, 205), RejectReason::OutsideBands),
        (alice("a", Buy, 10, 135), RejectReason::OutsideCollar),
        (alice("a", Sell, 10, 65), RejectReason::OutsideCollar),
        (stop_limit(alice("a", Buy, 10, 165), 130), RejectReason::OutsideCollar),
    ] {
        assert_eq!(reason(&venue.send(&command)), why);
    }
    for command in
        [alice("b", Buy, 10, 50), alice("c", Sell, 10, 200), stop_limit(alice("d", Buy, 10, 160), 130)]
    {
        assert!(venue.run(&command)[0].ends_with("accepted"), "{command:?}");
    }
}

#[test]
fn the_reference_price_is_the_last_one_set_or_traded() {
    let mut venue = plain();
    venue.bands(0, 0, 20, 100);
    trade_at(&mut venue, "x", 120);
    assert_eq!(venue.run(&alice("a", Buy, 10, 140)), ["a accepted"], "measured from the trade");
    venue.bands(0, 0, 20, 0);
    assert_eq!(venue.run(&alice("b", Buy, 10, 140)), ["b accepted"], "0 leaves it as it is");
    venue.bands(0, 0, 20, 200);
    assert_eq!(venue.run(&alice("c", Buy, 10, 220)), ["c accepted"]);
}
