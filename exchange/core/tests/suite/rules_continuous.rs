//! Continuous trading by price and time: matching, cancel, replace, and the rejection of invalid orders.

use exchange::Limits;
use exchange_messages::command::{NewOrder, ReplaceOrder};
use exchange_messages::event::{CancelReason, Liquidity, OrderStatus, RejectReason, ResponseTo};
use exchange_messages::terms::{OrderType, Side, TimeInForce};
use exchange_messages::{ClOrdId, InstrumentId, Notional, OrderId, Price, Qty, TradeId};
use test_exchange::support;
use test_exchange::support::{
    ALICE, BOB, INCARNATION, LIMITS, OwnedEvent, SentEvent, TestVenue, accepted, book, cancel,
    cancel_rejected, cl_ord_id, define, order, reason, rejected, replace, replace_with_terms, with_terms,
};
use wire::{NodeId, Rules, SessionId};

use Side::{Buy, Sell};

/// (session, name, price, quantity, cum, leaves, liquidity) of every fill.
type Fill = (SessionId, ClOrdId, i64, u64, u64, u64, Liquidity);

fn fills(events: &[SentEvent]) -> Vec<Fill> {
    events
        .iter()
        .filter_map(|t| match t.body {
            OwnedEvent::Filled(f) => Some((
                t.session,
                f.order.cl_ord_id,
                { f.last_price }.0,
                { f.last_qty }.0,
                { f.order.cum }.0,
                { f.order.leaves }.0,
                f.liquidity,
            )),
            _ => None,
        })
        .collect()
}

fn queue(venue: &TestVenue, side: Side) -> Vec<ClOrdId> {
    let book = venue.replica.machine().book(support::ACME).expect("defined");
    book.queue(side).map(|order| order.cl_ord_id).collect()
}

fn market(session: SessionId, text: &str, side: Side, qty: u64) -> NewOrder {
    with_terms(order(session, text, side, qty, 0), |t| t.order_type = OrderType::Market)
}

fn immediate(session: SessionId, text: &str, side: Side, qty: u64, price: i64) -> NewOrder {
    with_terms(order(session, text, side, qty, price), |t| t.time_in_force = TimeInForce::ImmediateOrCancel)
}

// Matching.

#[test]
fn an_unmatched_order_rests_and_has_the_number_of_its_command() {
    let mut venue = TestVenue::new();
    let events = venue.send(&order(ALICE, "a", Buy, 30, 100));
    assert_eq!(events.len(), 1);
    assert_eq!(accepted(&events), OrderId(venue.log.last.seq.0));
    assert_eq!(events[0].session, ALICE);
    assert_eq!(book(&venue, Buy), [(100, 30, 1)]);
    assert_eq!(book(&venue, Sell), []);
}

#[test]
fn a_trade_has_the_resting_price_and_is_reported_to_maker_then_taker() {
    let mut venue = TestVenue::new();
    let maker = accepted(&venue.send(&order(ALICE, "a", Sell, 30, 100)));
    let events = venue.send(&order(BOB, "b", Buy, 50, 120));
    let taker = accepted(&events);
    assert_eq!(
        fills(&events),
        [
            (ALICE, cl_ord_id("a"), 100, 30, 30, 0, Liquidity::Maker),
            (BOB, cl_ord_id("b"), 100, 30, 30, 20, Liquidity::Taker)
        ]
    );
    let [_, SentEvent { body: OwnedEvent::Filled(a), .. }, SentEvent { body: OwnedEvent::Filled(b), .. }] =
        events[..]
    else {
        panic!("acceptance and two fills were expected: {events:#?}")
    };
    assert_eq!(({ a.trade }, { b.trade }), (TradeId(1), TradeId(1)));
    assert_eq!(({ a.contra }, { b.contra }), (taker, maker));
    assert_eq!((a.order.status, b.order.status), (OrderStatus::Filled, OrderStatus::PartiallyFilled));
    assert_eq!({ b.order.notional }, Notional(3000));
    assert_eq!(book(&venue, Buy), [(120, 20, 1)], "the rest of a limit order rests at its own price");
}

#[test]
fn better_prices_are_matched_first_and_older_orders_first_at_one_price() {
    let mut venue = TestVenue::new();
    venue.send(&order(ALICE, "late-price", Sell, 10, 110));
    venue.send(&order(ALICE, "first", Sell, 10, 105));
    venue.send(&order(ALICE, "second", Sell, 10, 105));
    venue.send(&order(ALICE, "best", Sell, 10, 100));
    assert_eq!(queue(&venue, Sell), ["best", "first", "second", "late-price"].map(cl_ord_id));
    let events = venue.send(&order(BOB, "b", Buy, 30, 110));
    let makers: Vec<_> = fills(&events).into_iter().filter(|fill| fill.6 == Liquidity::Maker).collect();
    assert_eq!(
        makers.iter().map(|fill| fill.1).collect::<Vec<_>>(),
        ["best", "first", "second"].map(cl_ord_id)
    );
    assert_eq!(makers.iter().map(|fill| fill.2).collect::<Vec<_>>(), [100, 105, 105]);
    assert_eq!(book(&venue, Sell), [(110, 10, 1)]);
}

#[test]
fn a_partly_filled_maker_keeps_its_priority() {
    let mut venue = TestVenue::new();
    venue.send(&order(ALICE, "first", Buy, 30, 100));
    venue.send(&order(ALICE, "second", Buy, 30, 100));
    venue.send(&order(BOB, "b", Sell, 10, 100));
    assert_eq!(queue(&venue, Buy), ["first", "second"].map(cl_ord_id));
    assert_eq!(book(&venue, Buy), [(100, 50, 2)]);
}

#[test]
fn prices_that_do_not_cross_do_not_match() {
    let mut venue = TestVenue::new();
    venue.send(&order(ALICE, "a", Sell, 10, 105));
    assert_eq!(fills(&venue.send(&order(BOB, "b", Buy, 10, 100))), []);
    assert_eq!((book(&venue, Buy), book(&venue, Sell)), (vec![(100, 10, 1)], vec![(105, 10, 1)]));
}

#[test]
fn the_unfilled_rest_of_a_market_order_is_cancelled() {
    for time_in_force in [TimeInForce::Day, TimeInForce::GoodTillCancel, TimeInForce::ImmediateOrCancel] {
        let mut venue = TestVenue::new();
        venue.send(&order(ALICE, "a", Sell, 10, 105));
        venue.send(&order(ALICE, "b", Sell, 10, 1_000_000));
        let command =
            with_terms(market(BOB, "m", Buy, 50), |t| (t.time_in_force, t.price) = (time_in_force, Price(7)));
        let events = venue.send(&command);
        assert_eq!(fills(&events).len(), 4);
        let Some(SentEvent { body: OwnedEvent::Cancelled(last), .. }) = events.last() else {
            panic!("{events:#?}")
        };
        assert_eq!(last.reason, CancelReason::NoLiquidity);
        assert_eq!(last.order.status, OrderStatus::Cancelled);
        assert_eq!(({ last.order.cum }, { last.order.leaves }), (Qty(20), Qty(0)));
        assert_eq!({ last.order.terms.price }, Price(0), "a market order has no price");
        assert!(last.request.is_empty());
        assert_eq!((book(&venue, Buy), book(&venue, Sell)), (vec![], vec![]));
    }
}

#[test]
fn the_unfilled_rest_of_an_immediate_order_is_cancelled() {
    let mut venue = TestVenue::new();
    venue.send(&order(ALICE, "a", Sell, 10, 100));
    venue.send(&order(ALICE, "b", Sell, 10, 105));
    let events = venue.send(&immediate(BOB, "i", Buy, 30, 100));
    assert_eq!(fills(&events).len(), 2);
    let Some(SentEvent { body: OwnedEvent::Cancelled(last), .. }) = events.last() else {
        panic!("{events:#?}")
    };
    assert_eq!(last.reason, CancelReason::ImmediateRemainder);
    assert_eq!(({ last.order.cum }, { last.order.leaves }), (Qty(10), Qty(0)));
    assert_eq!((book(&venue, Buy), book(&venue, Sell)), (vec![], vec![(105, 10, 1)]));
    let whole = venue.send(&immediate(BOB, "j", Buy, 10, 105));
    assert_eq!(whole.len(), 3, "nothing is left to cancel: {whole:#?}");
}

#[test]
fn trades_are_counted_over_the_whole_exchange() {
    let mut venue = TestVenue::new();
    let bolt = InstrumentId(2);
    venue.send(&define(bolt, b"BOLT"));
    venue.send(&order(ALICE, "a", Sell, 10, 100));
    venue.send(&order(BOB, "b", Buy, 10, 100));
    venue.send(&with_terms(order(ALICE, "c", Sell, 10, 100), |t| t.instrument = bolt));
    let events = venue.send(&with_terms(order(BOB, "d", Buy, 10, 100), |t| t.instrument = bolt));
    let Some(SentEvent { body: OwnedEvent::Filled(last), .. }) = events.last() else { panic!("{events:#?}") };
    assert_eq!({ last.trade }, TradeId(2));
}

#[test]
fn the_largest_orders_at_the_highest_price_do_not_overflow() {
    let mut venue = TestVenue::new();
    let (most, highest) = (1 << 40, 1 << 40);
    let mut big = define(InstrumentId(2), b"BIG");
    (big.terms.tick, big.terms.lot) = (Price(1), Qty(1));
    venue.send(&big);
    for (session, text, side) in [(ALICE, "a", Sell), (ALICE, "b", Sell), (BOB, "c", Buy), (BOB, "d", Buy)] {
        let big = with_terms(order(session, text, side, most, highest), |t| t.instrument = InstrumentId(2));
        accepted(&venue.send(&big));
    }
    venue.audit();
    assert_eq!(venue.replica.machine().resting_orders(), 0);
}

// Cancel.

#[test]
fn a_cancel_removes_the_order_and_names_the_request() {
    let mut venue = TestVenue::new();
    let id = accepted(&venue.send(&order(ALICE, "a", Buy, 30, 100)));
    let events = venue.send(&cancel(ALICE, "x", "a", Buy));
    let [SentEvent { body: OwnedEvent::Cancelled(body), session: ALICE, .. }] = events[..] else {
        panic!("{events:#?}")
    };
    assert_eq!(
        ({ body.order.order }, body.reason, body.request),
        (id, CancelReason::Requested, cl_ord_id("x"))
    );
    assert_eq!((body.order.cl_ord_id, { body.order.leaves }), (cl_ord_id("a"), Qty(0)));
    assert_eq!(book(&venue, Buy), []);
}

#[test]
fn a_cancel_in_the_middle_of_a_level_leaves_the_others_in_order() {
    let mut venue = TestVenue::new();
    for text in ["a", "b", "c"] {
        venue.send(&order(ALICE, text, Buy, 10, 100));
    }
    venue.send(&cancel(ALICE, "x", "b", Buy));
    assert_eq!(queue(&venue, Buy), ["a", "c"].map(cl_ord_id));
    venue.send(&cancel(ALICE, "y", "c", Buy));
    venue.send(&order(ALICE, "d", Buy, 10, 100));
    assert_eq!(queue(&venue, Buy), ["a", "d"].map(cl_ord_id));
    venue.audit();
}

#[test]
fn a_cancel_of_an_unknown_cl_ord_id_is_rejected() {
    let mut venue = TestVenue::new();
    venue.send(&order(ALICE, "a", Buy, 30, 100));
    let unknown = (RejectReason::UnknownOrder, OrderId(0), OrderStatus::Rejected, ResponseTo::Cancel);
    assert_eq!(cancel_rejected(&venue.send(&cancel(ALICE, "x", "nope", Buy))), unknown);
    assert_eq!(cancel_rejected(&venue.send(&cancel(BOB, "x", "a", Buy))), unknown, "another session's order");
    assert_eq!(book(&venue, Buy), [(100, 30, 1)]);
}

#[test]
fn a_cancel_of_a_filled_or_cancelled_order_is_too_late_and_tells_its_status() {
    let mut venue = TestVenue::new();
    let a = accepted(&venue.send(&order(ALICE, "a", Buy, 10, 100)));
    let b = accepted(&venue.send(&order(BOB, "b", Sell, 10, 100)));
    let late = |order, status| (RejectReason::TooLate, order, status, ResponseTo::Cancel);
    let filled = OrderStatus::Filled;
    assert_eq!(cancel_rejected(&venue.send(&cancel(ALICE, "x", "a", Buy))), late(a, filled));
    assert_eq!(cancel_rejected(&venue.send(&cancel(BOB, "x", "b", Sell))), late(b, filled));
    let c = accepted(&venue.send(&order(ALICE, "c", Buy, 10, 100)));
    venue.send(&cancel(ALICE, "y", "c", Buy));
    assert_eq!(cancel_rejected(&venue.send(&cancel(ALICE, "z", "c", Buy))), late(c, OrderStatus::Cancelled));
}

#[test]
fn a_cancel_that_names_another_instrument_or_side_is_a_mismatch() {
    let mut venue = TestVenue::new();
    let id = accepted(&venue.send(&order(ALICE, "a", Buy, 10, 100)));
    let mismatch = (RejectReason::OrderMismatch, id, OrderStatus::New, ResponseTo::Cancel);
    assert_eq!(cancel_rejected(&venue.send(&cancel(ALICE, "x", "a", Sell))), mismatch);
    let mut other = cancel(ALICE, "x", "a", Buy);
    other.instrument = InstrumentId(2);
    assert_eq!(cancel_rejected(&venue.send(&other)), mismatch);
}

// Replace.

#[test]
fn a_smaller_quantity_at_the_same_price_keeps_its_priority() {
    let mut venue = TestVenue::new();
    let id = accepted(&venue.send(&order(ALICE, "a", Buy, 30, 100)));
    venue.send(&order(ALICE, "b", Buy, 30, 100));
    let events = venue.send(&replace(ALICE, "a2", "a", Buy, 20, 100));
    let [SentEvent { body: OwnedEvent::Replaced(body), .. }] = events[..] else { panic!("{events:#?}") };
    assert_eq!(
        ({ body.order.order }, body.order.cl_ord_id, body.orig_cl_ord_id),
        (id, cl_ord_id("a2"), cl_ord_id("a"))
    );
    assert_eq!(({ body.order.terms.qty }, { body.order.leaves }), (Qty(20), Qty(20)));
    assert_eq!(queue(&venue, Buy), ["a2", "b"].map(cl_ord_id));
    assert_eq!(book(&venue, Buy), [(100, 50, 2)]);
}

#[test]
fn a_larger_or_equal_quantity_or_another_price_loses_priority() {
    for (qty, price) in [(40, 100), (30, 100), (20, 105)] {
        let mut venue = TestVenue::new();
        venue.send(&order(ALICE, "b", Buy, 30, price));
        venue.send(&order(ALICE, "a", Buy, 30, 100));
        venue.send(&order(ALICE, "c", Buy, 30, price));
        venue.send(&replace(ALICE, "a2", "a", Buy, qty, price));
        assert_eq!(queue(&venue, Buy), ["b", "c", "a2"].map(cl_ord_id));
        venue.audit();
    }
}

#[test]
fn a_replaced_order_that_crosses_matches_after_the_replace_is_reported() {
    let mut venue = TestVenue::new();
    venue.send(&order(BOB, "b", Sell, 20, 105));
    venue.send(&order(ALICE, "a", Buy, 30, 100));
    let events = venue.send(&replace(ALICE, "a2", "a", Buy, 30, 105));
    assert!(matches!(events[0].body, OwnedEvent::Replaced(body) if body.order.status == OrderStatus::New));
    assert_eq!(
        fills(&events),
        [
            (BOB, cl_ord_id("b"), 105, 20, 20, 0, Liquidity::Maker),
            (ALICE, cl_ord_id("a2"), 105, 20, 20, 10, Liquidity::Taker)
        ]
    );
    assert_eq!(book(&venue, Buy), [(105, 10, 1)]);
}

#[test]
fn a_replaced_quantity_counts_what_is_filled_and_ends_the_order_if_it_is_not_above_it() {
    for (qty, open) in [(30, &[(100, 10, 1)][..]), (20, &[]), (10, &[])] {
        let mut venue = TestVenue::new();
        venue.send(&order(ALICE, "a", Buy, 50, 100));
        venue.send(&order(BOB, "b", Sell, 20, 100));
        let events = venue.send(&replace(ALICE, "x", "a", Buy, qty, 100));
        let leaves = Qty(qty.saturating_sub(20));
        assert!(
            matches!(events[0].body, OwnedEvent::Replaced(b) if { b.order.leaves } == leaves),
            "{events:#?}"
        );
        assert_eq!(book(&venue, Buy), open);
    }
}

#[test]
fn under_rules_1_a_replaced_quantity_must_be_above_what_is_filled() {
    let mut venue = TestVenue::under(Rules(1), LIMITS);
    let id = accepted(&venue.send(&order(ALICE, "a", Buy, 50, 100)));
    venue.send(&order(BOB, "b", Sell, 20, 100));
    let below = (RejectReason::QuantityBelowFilled, id, OrderStatus::PartiallyFilled, ResponseTo::Replace);
    assert_eq!(cancel_rejected(&venue.send(&replace(ALICE, "x", "a", Buy, 20, 100))), below);
    assert_eq!(cancel_rejected(&venue.send(&replace(ALICE, "x", "a", Buy, 10, 100))), below);
    let events = venue.send(&replace(ALICE, "x", "a", Buy, 30, 100));
    assert!(matches!(events[0].body, OwnedEvent::Replaced(b) if { b.order.leaves } == Qty(10)));
    assert_eq!(book(&venue, Buy), [(100, 10, 1)]);
}

#[test]
fn after_a_replace_both_cl_ord_ids_name_the_order() {
    for name in ["a", "a2"] {
        let mut venue = TestVenue::new();
        let id = accepted(&venue.send(&order(ALICE, "a", Buy, 30, 100)));
        venue.send(&replace(ALICE, "a2", "a", Buy, 20, 100));
        assert_eq!(
            rejected(&venue.send(&order(ALICE, name, Buy, 30, 100))),
            (RejectReason::DuplicateClOrdId, id)
        );
        assert!(matches!(venue.send(&cancel(ALICE, "x", name, Buy))[0].body, OwnedEvent::Cancelled(_)));
    }
}

#[test]
fn under_rules_1_only_the_new_cl_ord_id_names_a_replaced_order() {
    let mut venue = TestVenue::under(Rules(1), LIMITS);
    let id = accepted(&venue.send(&order(ALICE, "a", Buy, 30, 100)));
    venue.send(&replace(ALICE, "a2", "a", Buy, 20, 100));
    assert_eq!(cancel_rejected(&venue.send(&cancel(ALICE, "x", "a", Buy))).0, RejectReason::UnknownOrder);
    let again = rejected(&venue.send(&order(ALICE, "a", Buy, 30, 100)));
    assert_eq!(again, (RejectReason::DuplicateClOrdId, id), "the old name stays used");
    assert!(matches!(venue.send(&cancel(ALICE, "x", "a2", Buy))[0].body, OwnedEvent::Cancelled(_)));
}

#[test]
fn a_replace_is_checked_like_a_cancel_and_like_a_new_order() {
    let mut venue = TestVenue::new();
    venue.send(&order(ALICE, "a", Buy, 30, 100));
    venue.send(&order(ALICE, "done", Buy, 30, 100));
    venue.send(&cancel(ALICE, "gone", "done", Buy));
    let good = replace(ALICE, "x", "a", Buy, 20, 100);
    for (wrong, reason) in [
        (ReplaceOrder { cl_ord_id: cl_ord_id("a"), ..good }, RejectReason::DuplicateClOrdId),
        (ReplaceOrder { cl_ord_id: cl_ord_id("gone"), ..good }, RejectReason::DuplicateClOrdId),
        (ReplaceOrder { orig_cl_ord_id: cl_ord_id("b"), ..good }, RejectReason::UnknownOrder),
        (ReplaceOrder { orig_cl_ord_id: cl_ord_id("gone"), ..good }, RejectReason::TooLate),
        (ReplaceOrder { orig_cl_ord_id: cl_ord_id("done"), ..good }, RejectReason::TooLate),
        (replace_with_terms(good, |t| t.side = Sell), RejectReason::OrderMismatch),
        (replace_with_terms(good, |t| t.instrument = InstrumentId(2)), RejectReason::OrderMismatch),
        (replace_with_terms(good, |t| t.order_type = OrderType::Market), RejectReason::OrderMismatch),
        (replace_with_terms(good, |t| t.qty = Qty(0)), RejectReason::ZeroQuantity),
        (replace_with_terms(good, |t| t.qty = Qty(15)), RejectReason::OffLot),
        (replace_with_terms(good, |t| t.qty = Qty(u64::MAX / 10 * 10)), RejectReason::QuantityTooLarge),
        (replace_with_terms(good, |t| t.price = Price(-5)), RejectReason::PriceNotPositive),
        (replace_with_terms(good, |t| t.price = Price(101)), RejectReason::OffTick),
        (replace_with_terms(good, |t| t.price = Price(1 << 41)), RejectReason::OffTick),
        (replace_with_terms(good, |t| t.price = Price(5 << 40)), RejectReason::PriceTooLarge),
        (
            replace_with_terms(good, |t| t.time_in_force = TimeInForce::ImmediateOrCancel),
            RejectReason::OrderMismatch,
        ),
    ] {
        let events = cancel_rejected(&venue.send(&wrong));
        assert_eq!((events.0, events.3), (reason, ResponseTo::Replace));
    }
    let events = venue.send(&replace_with_terms(good, |t| t.time_in_force = TimeInForce::GoodTillCancel));
    assert!(
        matches!(events[0].body, OwnedEvent::Replaced(b) if b.order.terms.time_in_force == TimeInForce::GoodTillCancel),
        "what was refused left no trace: {events:#?}"
    );
}

// Rejected orders.

#[test]
fn a_new_order_with_a_bad_number_is_rejected_with_the_reason() {
    let mut venue = TestVenue::new();
    let good = order(ALICE, "a", Buy, 30, 100);
    for (wrong, why) in [
        (with_terms(good, |t| t.instrument = InstrumentId(2)), RejectReason::UnknownInstrument),
        (with_terms(good, |t| t.instrument = InstrumentId(u32::MAX)), RejectReason::UnknownInstrument),
        (with_terms(good, |t| t.qty = Qty(0)), RejectReason::ZeroQuantity),
        (with_terms(good, |t| t.qty = Qty(15)), RejectReason::OffLot),
        (with_terms(good, |t| t.qty = Qty((1 << 40) + 4)), RejectReason::QuantityTooLarge),
        (with_terms(good, |t| t.price = Price(0)), RejectReason::PriceNotPositive),
        (with_terms(good, |t| t.price = Price(i64::MIN)), RejectReason::PriceNotPositive),
        (with_terms(good, |t| t.price = Price(101)), RejectReason::OffTick),
        (with_terms(good, |t| t.price = Price((1 << 40) + 4)), RejectReason::PriceTooLarge),
    ] {
        assert_eq!(rejected(&venue.send(&wrong)), (why, OrderId(0)));
    }
    accepted(&venue.send(&good));
}

#[test]
fn checks_come_in_a_fixed_order() {
    let mut venue = TestVenue::new();
    venue.send(&order(ALICE, "a", Buy, 30, 100));
    let mut worst = with_terms(order(ALICE, "a", Buy, 0, 0), |t| t.instrument = InstrumentId(2));
    let stranger = venue.send_from(NodeId(99), INCARNATION, &worst);
    assert_eq!(reason(&stranger), RejectReason::NotLoggedOn);
    assert_eq!(reason(&venue.send(&worst)), RejectReason::DuplicateClOrdId);
    worst.cl_ord_id = cl_ord_id("b");
    assert_eq!(reason(&venue.send(&worst)), RejectReason::UnknownInstrument);
    worst.terms.instrument = support::ACME;
    assert_eq!(reason(&venue.send(&worst)), RejectReason::ZeroQuantity);
    worst.terms.qty = Qty((1 << 41) + 1);
    assert_eq!(reason(&venue.send(&worst)), RejectReason::OffLot);
    worst.terms.qty = Qty(10 << 40);
    assert_eq!(reason(&venue.send(&worst)), RejectReason::QuantityTooLarge);
    worst.terms.qty = Qty(10);
    assert_eq!(reason(&venue.send(&worst)), RejectReason::PriceNotPositive);
    worst.terms.price = Price((1 << 41) + 1);
    assert_eq!(reason(&venue.send(&worst)), RejectReason::OffTick);
    worst.terms.price = Price(5 << 40);
    assert_eq!(reason(&venue.send(&worst)), RejectReason::PriceTooLarge);
}

#[test]
fn a_duplicate_cl_ord_id_is_rejected_with_the_number_of_the_first_order() {
    let mut venue = TestVenue::new();
    let id = accepted(&venue.send(&order(ALICE, "a", Buy, 30, 100)));
    let again = order(ALICE, "a", Sell, 10, 200);
    let duplicate = (RejectReason::DuplicateClOrdId, id);
    assert_eq!(rejected(&venue.send(&again)), duplicate);
    venue.send(&order(BOB, "a", Sell, 30, 100));
    assert_eq!(rejected(&venue.send(&again)), duplicate, "filled");
    let gone = accepted(&venue.send(&order(ALICE, "b", Buy, 30, 100)));
    venue.send(&cancel(ALICE, "x", "b", Buy));
    let second = rejected(&venue.send(&order(ALICE, "b", Buy, 10, 100)));
    assert_eq!(second, (RejectReason::DuplicateClOrdId, gone), "cancelled");
    let request = rejected(&venue.send(&order(ALICE, "x", Buy, 10, 100)));
    assert_eq!(request, (RejectReason::DuplicateClOrdId, gone), "the name of a cancel");
    let immediate = accepted(&venue.send(&market(ALICE, "m", Buy, 10)));
    assert_eq!(rejected(&venue.send(&market(ALICE, "m", Buy, 10))).1, immediate, "never rested");
}

#[test]
fn a_rejected_request_does_not_use_up_its_cl_ord_id() {
    let mut venue = TestVenue::new();
    venue.send(&order(ALICE, "a", Buy, 15, 100));
    accepted(&venue.send(&order(ALICE, "a", Buy, 10, 100)));
    venue.send(&cancel(ALICE, "x", "nope", Buy));
    assert!(matches!(venue.send(&cancel(ALICE, "x", "a", Buy))[0].body, OwnedEvent::Cancelled(_)));
}

#[test]
fn a_cancel_with_a_used_cl_ord_id_is_rejected() {
    let mut venue = TestVenue::new();
    let id = accepted(&venue.send(&order(ALICE, "a", Buy, 10, 100)));
    let events = cancel_rejected(&venue.send(&cancel(ALICE, "a", "a", Buy)));
    assert_eq!(events, (RejectReason::DuplicateClOrdId, id, OrderStatus::New, ResponseTo::Cancel));
    venue.send(&cancel(ALICE, "x", "a", Buy));
    let events = cancel_rejected(&venue.send(&cancel(ALICE, "x", "a", Buy)));
    assert_eq!(events, (RejectReason::DuplicateClOrdId, id, OrderStatus::Cancelled, ResponseTo::Cancel));
}

#[test]
fn a_session_without_room_cannot_rest_orders_but_still_trades() {
    // One owner gets half of the places.
    let mut venue = TestVenue::with_limits(Limits { resting_orders: 4, ..LIMITS });
    accepted(&venue.send(&order(ALICE, "a", Sell, 10, 100)));
    accepted(&venue.send(&order(ALICE, "b", Sell, 10, 105)));
    let third = order(ALICE, "c", Sell, 10, 110);
    assert_eq!(reason(&venue.send(&third)), RejectReason::OpenOrdersLimit);
    assert!(matches!(venue.send(&replace(ALICE, "a2", "a", Sell, 10, 110))[0].body, OwnedEvent::Replaced(_)));
    assert_eq!(fills(&venue.send(&immediate(BOB, "d", Buy, 10, 105))).len(), 2);
    accepted(&venue.send(&third));
}

#[test]
fn under_rules_2_a_full_book_rejects_resting_orders_but_still_trades() {
    let mut venue = TestVenue::under(Rules(2), Limits { resting_orders: 2, ..LIMITS });
    venue.send(&order(ALICE, "a", Sell, 10, 100));
    venue.send(&order(ALICE, "b", Sell, 10, 105));
    let would_fill = order(BOB, "c", Buy, 10, 100);
    assert_eq!(reason(&venue.send(&would_fill)), RejectReason::BookFull);
    assert!(matches!(venue.send(&replace(ALICE, "a2", "a", Sell, 10, 110))[0].body, OwnedEvent::Replaced(_)));
    assert_eq!(fills(&venue.send(&immediate(BOB, "d", Buy, 10, 105))).len(), 2);
    accepted(&venue.send(&would_fill));
}

#[test]
fn under_rules_2_every_open_order_can_be_cancelled_when_cl_ord_ids_run_out() {
    let mut venue = TestVenue::under(Rules(2), Limits { names: 6, ..LIMITS });
    for text in ["a", "b", "c"] {
        accepted(&venue.send(&order(ALICE, text, Buy, 20, 100)));
    }
    assert_eq!(reason(&venue.send(&order(ALICE, "d", Buy, 20, 100))), RejectReason::BookFull);
    assert_eq!(reason(&venue.send(&market(BOB, "m", Sell, 20))), RejectReason::BookFull);
    let events = cancel_rejected(&venue.send(&replace(ALICE, "a2", "a", Buy, 10, 100)));
    assert_eq!((events.0, events.3), (RejectReason::BookFull, ResponseTo::Replace));
    for (request, text) in [("x", "a"), ("y", "b"), ("z", "c")] {
        assert!(matches!(venue.send(&cancel(ALICE, request, text, Buy))[0].body, OwnedEvent::Cancelled(_)));
    }
    venue.audit();
}
