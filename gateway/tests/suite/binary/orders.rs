//! Requests about orders.

use super::{ABC, Peer, executions, order, reject, start};
use exchange_messages::event::{Liquidity, OrderStatus, RejectReason};
use exchange_messages::terms::{MassScope, OrderType, Side};
use exchange_messages::{AccountId, InstrumentId, OrderId, Price, Qty};
use sbe::GatewayMessage::{ExecutionReport, MassCancelReport, ReferenceData, RequestRejected};
use sbe::orders::*;
use sbe::session::ReferenceDataRequest;

#[test]
fn an_order_trades_with_one_of_fix_and_both_clients_see_the_same_trade() {
    let mut harness = start();
    let (peer, _) = Peer::log_on(&mut harness, 1, "CLIENT1");
    harness.log_on([2]);
    harness.order(2, "offer", 2, 4, "1.00");
    harness.settle();
    let id = "01589980-2664-11ec-9621-0242ac130002";
    let [accepted, filled] = &executions(peer.ask(&mut harness, &order(id, Side::Buy, 10, 105)))[..] else {
        panic!()
    };
    assert_eq!(
        (accepted.request_id.to_string(), accepted.account, accepted.last),
        (id.to_owned(), AccountId(11), false)
    );
    assert_eq!(
        (filled.trade_price, filled.trade_quantity, filled.open_quantity),
        (Price(100), Qty(4), Qty(6))
    );
    assert_eq!((filled.liquidity, filled.request_id.len()), (Some(Liquidity::Taker), 0));
    harness.expect_later(2, "11=offer|150=F|32=4|31=1.00");
}

#[test]
fn every_answer_names_its_request() {
    let mut harness = start();
    let (peer, _) = Peer::log_on(&mut harness, 0, "CLIENT1");
    let order_id = executions(peer.ask(&mut harness, &order("a", Side::Buy, 10, 100)))[0].order_id;
    let terms = order("", Side::Buy, 7, 95).terms;
    peer.send(&mut harness, &order("b", Side::Buy, 1, 90));
    peer.send(
        &mut harness,
        &ReplaceOrder {
            on_behalf_of: wire::SessionId(0),
            terms,
            order_id: OrderId(0),
            request_id: "a2".into(),
            original_id: "a".into(),
        },
    );
    peer.send(
        &mut harness,
        &OpenOrdersRequest {
            on_behalf_of: wire::SessionId(0),
            scope: MassScope::Session,
            subject: 0,
            request_id: "list".into(),
        },
    );
    peer.send(
        &mut harness,
        &CancelOrder {
            on_behalf_of: wire::SessionId(0),
            instrument: ABC,
            side: Side::Buy,
            order_id,
            request_id: "a3".into(),
            original_id: "".into(),
        },
    );
    peer.send(
        &mut harness,
        &OrderStatusRequest {
            on_behalf_of: wire::SessionId(0),
            request_id: "ask".into(),
            original_id: "a".into(),
        },
    );
    let shown = |report: &sbe::orders::ExecutionReport| {
        format!("{} {:?} {:?} {}", report.request_id, report.kind, report.status, report.remaining)
    };
    let answers: Vec<_> = executions(peer.receive(&mut harness)).iter().map(shown).collect();
    let expected = [
        "b Accepted New 0",
        "a2 Replaced New 0",
        "list Status New 1",
        "list Status New 0",
        "a3 Cancelled Cancelled 0",
        "ask Status Cancelled 0",
    ];
    assert_eq!(answers, expected);

    let all = MassCancel { subject: ABC.0, ..MassCancel::new("all", MassScope::Instrument) };
    let answers = peer.ask(&mut harness, &all);
    assert!(
        matches!(&answers[..], [ExecutionReport(b), MassCancelReport(done)] if b.request_id.is_empty() && done.cancelled == 1),
        "{answers:?}"
    );
    let [RequestRejected(again)] = &peer.ask(&mut harness, &order("a", Side::Buy, 10, 100))[..] else {
        panic!()
    };
    assert_eq!(
        (again.reason, again.order_id, again.status),
        (RejectReason::DuplicateClOrdId, order_id, Some(OrderStatus::Cancelled))
    );
}

#[test]
fn a_value_that_the_engine_would_ignore_is_refused() {
    let mut harness = start();
    let (peer, _) = Peer::log_on(&mut harness, 0, "CLIENT1");
    let mut market = order("a", Side::Buy, 1, 100);
    market.terms.order_type = OrderType::Market;
    assert!(reject(&peer.ask(&mut harness, &market)).text.starts_with(b"price must be 0"));
    assert_eq!(*reject(&peer.ask(&mut harness, &order("", Side::Buy, 1, 100))).text, *b"requestId is empty");
    assert_eq!(harness.core.orders(), []);
}

#[test]
fn reference_data_has_numbers_and_decimals() {
    let mut harness = start();
    let (peer, _) = Peer::log_on(&mut harness, 0, "CLIENT1");
    let [ReferenceData(data)] =
        &peer.ask(&mut harness, &ReferenceDataRequest { first_instrument: InstrumentId(2) })[..]
    else {
        panic!()
    };
    let instruments: Vec<_> = data
        .instruments
        .iter()
        .map(|found| (found.symbol.to_string(), found.price_decimals, found.lot.0))
        .collect();
    assert_eq!(instruments, [("LOT".to_owned(), 0, 100), ("FND".to_owned(), 2, 1)]);
    assert_eq!(
        (data.message_number, data.currencies[0].decimals, data.next_instrument),
        (2, 4, InstrumentId(0))
    );
}
