//! Lean reports.

use super::{ABC, Peer, executions, logon, order, start};
use exchange_messages::terms::{MassScope, Side, TimeInForce};
use exchange_messages::{OrderId, Price, Qty};
use sbe::GatewayMessage::{self, ExecutionReport, OrderFill, OrderUpdate};
use sbe::orders::{CancelOrder, ExecutionKind, OpenOrdersRequest, ReplaceOrder};
use sbe::session::Logon;
use wire::SessionId;

fn lean_logon(last_report: u64) -> Logon {
    Logon { last_report: last_report | Logon::LEAN_REPORTS, ..logon("CLIENT1") }
}

/// The reports among the answers to a Logon.
fn replayed(mut answers: Vec<GatewayMessage>) -> Vec<GatewayMessage> {
    assert!(matches!(answers.pop(), Some(GatewayMessage::Synchronized(it)) if it.complete));
    answers.split_off(1)
}

#[test]
fn lean_reports_agree_with_the_full_ones_and_are_resent_in_the_form_that_a_logon_asks_for() {
    let mut harness = start();
    let (peer, answers) = Peer::connect(&mut harness, 0, &lean_logon(0));
    let Some(GatewayMessage::Synchronized(start)) = answers.last().cloned() else { panic!("{answers:?}") };
    harness.log_on([2]);
    harness.order(2, "offer", 2, 4, "1.00");
    harness.settle();
    let (on_behalf_of, order_id, side) = (SessionId(0), OrderId(0), Side::Buy);
    let mut lean = peer.ask(&mut harness, &order("a", side, 10, 105));
    let (terms, request_id, original_id) = (order("", side, 9, 95).terms, "b".into(), "a".into());
    lean.extend(
        peer.ask(&mut harness, &ReplaceOrder { terms, order_id, on_behalf_of, request_id, original_id }),
    );
    let (request_id, original_id) = ("c".into(), "b".into());
    let cancel = CancelOrder { instrument: ABC, side, order_id, on_behalf_of, request_id, original_id };
    lean.extend(peer.ask(&mut harness, &cancel));
    let [OrderUpdate(accepted), OrderFill(fill), OrderUpdate(replaced), OrderUpdate(cancelled)] = &lean[..]
    else {
        panic!("{lean:?}")
    };

    peer.ask(&mut harness, &sbe::session::Logout::default());
    let (peer, answers) = Peer::connect(&mut harness, 1, &lean_logon(start.last_report));
    assert_eq!(replayed(answers), lean);
    peer.ask(&mut harness, &sbe::session::Logout::default());
    let full_logon = Logon { last_report: start.last_report, ..logon("CLIENT1") };
    let full = executions(replayed(Peer::connect(&mut harness, 0, &full_logon).1));
    for (lean, full) in [accepted, replaced, cancelled].into_iter().zip([&full[0], &full[2], &full[3]]) {
        assert_eq!(
            (lean.report, lean.event, lean.transact_time),
            (full.report, full.event, full.transact_time)
        );
        assert_eq!((lean.kind, lean.status, lean.last), (full.kind, full.status, full.last));
        assert_eq!(
            (lean.order_id, lean.open_quantity, &lean.request_id),
            (full.order_id, full.open_quantity, &full.request_id)
        );
    }
    let full = &full[1];
    assert_eq!((fill.trade_price, fill.trade_quantity, fill.open_quantity), (Price(100), Qty(4), Qty(6)));
    assert_eq!(
        (fill.report, fill.trade_id, fill.fee, Some(fill.liquidity)),
        (full.report, full.trade_id, full.fee, full.liquidity)
    );
    assert_eq!((fill.order_id, &fill.client_order_id), (full.order_id, &full.client_order_id));
}

#[test]
fn lists_of_orders_and_cancellations_without_a_request_stay_full() {
    let mut harness = start();
    let (peer, _) = Peer::connect(&mut harness, 0, &lean_logon(0));
    peer.ask(&mut harness, &order("a", Side::Buy, 10, 100));
    let list = OpenOrdersRequest {
        on_behalf_of: SessionId(0),
        scope: MassScope::Session,
        subject: 0,
        request_id: "list".into(),
    };
    assert_eq!(executions(peer.ask(&mut harness, &list))[0].terms.price, Price(100));
    let mut immediate = order("b", Side::Buy, 10, 100);
    immediate.terms.time_in_force = TimeInForce::ImmediateOrCancel;
    let reports = peer.ask(&mut harness, &immediate);
    assert!(
        matches!(&reports[..], [OrderUpdate(_), ExecutionReport(rest)] if rest.kind == ExecutionKind::Cancelled),
        "{reports:?}"
    );
}
