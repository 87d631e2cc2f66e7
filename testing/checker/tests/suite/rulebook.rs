//! Order events besides acceptance and fills: expiry, stop orders, self-trade prevention, busts, the end of
//! the day.

use crate::support::{Log, QTY, TestRun, expected, order, stamp_of, view};
use checker::Promise::{EventsSound, NothingFalse, NothingLost, NothingTwice};
use exchange_messages::command::{EndDay, MassCancel};
use exchange_messages::event::{
    Accepted, CancelReason, Cancelled, DayEnded, DoneReported, Filled, Liquidity, MassStatusRejected,
    MassStatusReported, OrderStatus, OrderView, RejectReason, Replaced, Restated, StatusRejected,
    StatusReported, TradeBusted, TradeCorrected, TradeSide, Triggered,
};
use exchange_messages::terms::{MassScope, Side};
use exchange_messages::{AccountId, ClOrdId, InstrumentId, Money, Notional, OrderId, Price, Qty, TradeId};
use wire::event::EventMetadata;
use wire::operators::OperatorAction;
use wire::{EventBody, Nanos, Outbound, ReportSeq, SessionId};

/// The first order of session 1, which is frame and event 6. Its client's reports continue from 3.
fn one_order() -> TestRun {
    let mut log = Log::started();
    log.order(1, Side::Sell, "a");
    log.tick();
    let mut test_run = TestRun::of(&log);
    test_run.requests = vec!["CLIENT1,a,new,accepted,6".to_owned()];
    test_run
}

/// The order as its events show it.
fn seen(test_run: &TestRun, status: OrderStatus, qty: u64, cum: u64, leaves: u64) -> OrderView {
    let mut order = view(test_run.logs[0].position(6), &order(1, Side::Sell, "a"), status, 0);
    order.terms.qty = Qty(qty);
    OrderView { cum: Qty(cum), leaves: Qty(leaves), ..order }
}

/// Adds an event caused by this frame to all journals.
fn add_event<B: EventBody>(test_run: &mut TestRun, seq: u64, session: u32, report: u32, body: &B) {
    let address = EventMetadata {
        outbound: Outbound(test_run.journals[0].len() as u64 + 1),
        cause: test_run.logs[0].position(seq),
        timestamp: Nanos(stamp_of(seq)),
        session: SessionId(session),
        report: ReportSeq(report),
    };
    let event = expected(address, body);
    test_run.journals.iter_mut().for_each(|journal| journal.push(event.clone()));
}

fn cancelled(order: OrderView, reason: CancelReason) -> Cancelled {
    Cancelled { order, request: ClOrdId::default(), reason, reserved: [0; 3] }
}

fn filled(order: OrderView, qty: u64) -> Filled {
    Filled {
        order,
        last_price: Price(10_050),
        last_qty: Qty(qty),
        trade: TradeId(1),
        contra: OrderId(99),
        fee: Money(0),
        liquidity: Liquidity::Auction,
        reserved: [0; 7],
    }
}

fn trade() -> TradeSide {
    TradeSide {
        trade: TradeId(1),
        order: OrderId(6),
        instrument: InstrumentId(1),
        account: AccountId(0),
        cl_ord_id: ClOrdId::new(b"a").unwrap(),
        side: Side::Sell,
        reserved: [0; 3],
        price: Price(10_050),
        qty: Qty(2),
        fee: Money(0),
    }
}

#[test]
fn a_triggered_restated_filled_and_expired_order_is_consistent_and_reported_correctly() {
    let mut test_run = one_order();
    let order = seen(&test_run, OrderStatus::New, QTY, 0, QTY);
    add_event(&mut test_run, 7, 1, 3, &Triggered { order });
    let order = seen(&test_run, OrderStatus::New, 4, 0, 4);
    add_event(&mut test_run, 7, 1, 4, &Restated { order });
    let order = seen(&test_run, OrderStatus::PartiallyFilled, 4, 2, 2);
    add_event(&mut test_run, 7, 1, 5, &filled(order, 2));
    let order = seen(&test_run, OrderStatus::Expired, 4, 2, 0);
    add_event(&mut test_run, 7, 1, 6, &cancelled(order, CancelReason::Expired));
    add_event(&mut test_run, 7, 1, 7, &TradeBusted { trade: trade(), act: OperatorAction::default() });
    add_event(&mut test_run, 7, 1, 8, &TradeCorrected { trade: trade(), act: OperatorAction::default() });
    for row in [
        "7,D,0,,,0,5",
        "8,D,0,,,0,4",
        "9,F,1,2,100.50,2,2",
        "10,C,C,,,2,0",
        "11,H,4,2,100.50,0,0",
        "12,G,2,2,100.50,2,0",
    ] {
        test_run.executions.push(format!("CLIENT1,99,a,6,{row}"));
    }
    test_run.requests = vec!["CLIENT1,a,new,expired,6".to_owned()];
    assert_eq!(test_run.is_clean().counts.reports, 7);
    // The remainder after an auction expires too, with any of the two statuses.
    let last = test_run.journals[0].len() - 3;
    for journal in &mut test_run.journals {
        journal.truncate(last);
    }
    test_run.executions.truncate(test_run.executions.len() - 3);
    let order = seen(&test_run, OrderStatus::Cancelled, 4, 2, 0);
    add_event(&mut test_run, 7, 1, 6, &cancelled(order, CancelReason::AuctionRemainder));
    test_run.executions.push("CLIENT1,99,a,6,10,C,C,,,2,0".to_owned());
    test_run.is_clean();
    test_run.executions.pop();
    test_run.executions.push("CLIENT1,99,a,6,10,4,4,,,2,0".to_owned());
    test_run.assert_broken(&[NothingFalse], &["exec type 4, status 4"]);
}

#[test]
fn answers_to_status_requests_are_checked_too() {
    let mut test_run = one_order();
    let (a, b) = (ClOrdId::new(b"a").unwrap(), ClOrdId::new(b"b").unwrap());
    let (request, instrument, side, reserved) = (ClOrdId::default(), InstrumentId(1), Side::Sell, [0; 2]);
    let order = seen(&test_run, OrderStatus::New, QTY, 0, QTY);
    add_event(&mut test_run, 7, 1, 3, &StatusReported { order, asked: a, request });
    add_event(&mut test_run, 7, 1, 4, &MassStatusReported { order, request: b, total: 1, nth: 1 });
    let status = OrderStatus::Cancelled;
    let done = DoneReported {
        order: OrderId(6),
        instrument,
        side,
        status,
        reserved,
        cum: Qty(3),
        notional: Notional(0),
        cl_ord_id: a,
        asked: a,
        request,
    };
    add_event(&mut test_run, 7, 1, 5, &done);
    let reason = RejectReason::UnknownOrder;
    add_event(
        &mut test_run,
        7,
        1,
        6,
        &StatusRejected { instrument, side, reason, reserved, asked: b, request },
    );
    let scope = MassScope::Session;
    add_event(
        &mut test_run,
        7,
        1,
        7,
        &MassStatusRejected { request: b, instrument, scope, reason, reserved },
    );
    let rows = [
        "a,6,7,I,0,,,0,5",
        "a,6,8,I,0,,,0,5",
        "a,6,9,I,4,,,3,0",
        "b,NONE,10,I,8,,,0,0",
        ",NONE,11,I,8,,,0,0",
    ];
    test_run.executions.extend(rows.map(|row| format!("CLIENT1,99,{row}")));
    assert_eq!(test_run.is_clean().counts.reports, 6);
    test_run.executions.pop();
    test_run.executions.push("CLIENT1,99,,NONE,11,I,4,,,0,0".to_owned());
    test_run.assert_broken(&[NothingFalse], &["exec type I, status 4"]);
}

#[test]
fn fills_that_do_not_add_up_are_found() {
    type Wrong = (fn(&mut TestRun), &'static str);
    let cases: [Wrong; 7] = [
        (
            |test_run| {
                let order = seen(test_run, OrderStatus::PartiallyFilled, QTY, 2, QTY - 2);
                add_event(test_run, 7, 1, 3, &filled(order, 3));
            },
            "it was filled 0 and 3 more, and now it is 2",
        ),
        (
            |test_run| {
                let order = seen(test_run, OrderStatus::PartiallyFilled, QTY, 2, QTY);
                add_event(test_run, 7, 1, 3, &filled(order, 2));
            },
            "of 5 it is filled 2 and open 5, which does not add up",
        ),
        (
            |test_run| {
                let order = seen(test_run, OrderStatus::Cancelled, QTY, 1, 0);
                add_event(test_run, 7, 1, 3, &cancelled(order, CancelReason::SelfTrade));
            },
            "it was filled 0 and 0 more, and now it is 1",
        ),
        (
            |test_run| {
                let order = seen(test_run, OrderStatus::Cancelled, QTY, 0, 1);
                add_event(test_run, 7, 1, 3, &cancelled(order, CancelReason::Operator));
            },
            "filled 0 and open 1",
        ),
        (
            |test_run| {
                let order = seen(test_run, OrderStatus::New, QTY, 0, QTY);
                add_event(test_run, 7, 1, 3, &Restated { order });
            },
            "its quantity went from 5 to 5",
        ),
        (
            |test_run| {
                let order = seen(test_run, OrderStatus::New, 4, 0, 4);
                add_event(test_run, 7, 1, 3, &Triggered { order });
            },
            "its quantity went from 5 to 4",
        ),
        (
            |test_run| {
                let order = seen(test_run, OrderStatus::New, 9, 1, 8);
                add_event(
                    test_run,
                    7,
                    1,
                    3,
                    &Replaced { order, orig_cl_ord_id: order.cl_ord_id, reserved: [0; 4] },
                );
            },
            "it was filled 0 and 0 more, and now it is 1",
        ),
    ];
    for (plant, words) in cases {
        let mut test_run = one_order();
        plant(&mut test_run);
        test_run.assert_broken(&[EventsSound], &["event 7 on order 6: ", words]);
    }
}

#[test]
fn an_event_of_any_kind_on_an_order_that_the_history_did_not_make_is_found() {
    let stray =
        |test_run: &TestRun| OrderView { order: OrderId(7), ..seen(test_run, OrderStatus::New, QTY, 0, QTY) };
    let mut test_run = one_order();
    let order = stray(&test_run);
    add_event(&mut test_run, 7, 1, 3, &Triggered { order });
    add_event(&mut test_run, 7, 1, 4, &Restated { order: OrderView { order: OrderId(8), ..order } });
    let trade = TradeSide { order: OrderId(9), ..trade() };
    add_event(&mut test_run, 7, 1, 5, &TradeBusted { trade, act: OperatorAction::default() });
    add_event(&mut test_run, 7, 1, 6, &TradeCorrected { trade, act: OperatorAction::default() });
    let (asked, request) = (ClOrdId::default(), ClOrdId::default());
    let order = OrderView { order: OrderId(10), ..order };
    add_event(&mut test_run, 7, 1, 7, &StatusReported { order, asked, request });
    let order = OrderView { order: OrderId(11), ..order };
    add_event(&mut test_run, 7, 1, 8, &MassStatusReported { order, request, total: 1, nth: 1 });
    let verdict =
        test_run.assert_broken(&[EventsSound], &["order 7", "order 8", "order 9", "order 10", "order 11"]);
    assert_eq!(verdict.count(EventsSound), 6);
}

/// Two orders with the same ClOrdID. If `ends`, the trading day ends between them.
fn same_name_twice(ends: bool) -> TestRun {
    let mut log = Log::started();
    log.order(1, Side::Sell, "a");
    log.sequencer_sends(&EndDay { act: OperatorAction::default() });
    log.order(1, Side::Sell, "a");
    let mut test_run = TestRun::of(&log);
    // The simplified engine knows no trading days, so it rejected the second one.
    test_run.executions.pop();
    test_run.journals.iter_mut().for_each(|journal| {
        journal.pop();
    });
    let order = seen(&test_run, OrderStatus::Expired, QTY, 0, 0);
    add_event(&mut test_run, 7, 1, 3, &cancelled(order, CancelReason::Expired));
    if ends {
        add_event(&mut test_run, 7, 0, 0, &DayEnded { act: OperatorAction::default() });
    }
    let order = OrderView { order: OrderId(8), ..seen(&test_run, OrderStatus::New, QTY, 0, QTY) };
    add_event(&mut test_run, 8, 1, 4, &Accepted { order });
    test_run
}

#[test]
fn a_cl_ord_id_is_free_again_after_the_end_of_the_day() {
    let mut test_run = same_name_twice(true);
    test_run.requests = ["6", "8"].map(|order| format!("CLIENT1,a,new,expired,{order}")).to_vec();
    assert_eq!(test_run.is_clean().counts.accepted, 2);
    test_run.requests.push("CLIENT1,a,new,accepted,7".to_owned());
    test_run.assert_broken(&[NothingLost], &["as order 7; the journal of events has it as 8"]);
    same_name_twice(false).assert_broken(&[NothingTwice], &["accepted 2 times"]);
}

#[test]
fn an_unanswered_mass_cancel_is_found_in_the_history() {
    let mut log = Log::started();
    log.order(1, Side::Sell, "a");
    log.gateway_sends(&MassCancel {
        session: SessionId(1),
        client_seq: 3,
        scope: MassScope::Session,
        reserved: [0; 3],
        instrument: InstrumentId(0),
        account: AccountId(0),
        cl_ord_id: ClOrdId::new(b"m").unwrap(),
    });
    let mut test_run = TestRun::of(&log);
    test_run.requests = vec!["CLIENT1,m,mass_cancel,unanswered,".to_owned()];
    assert_eq!(test_run.is_clean().counts.unknown_in_history, 1);
}
