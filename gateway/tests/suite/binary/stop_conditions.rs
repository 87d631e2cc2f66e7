//! Stop-losses and trailing stops.

use super::{Peer, order, reject, start};
use crate::harness::Harness;
use exchange_messages::terms::Side;
use exchange_messages::{OrderId, Price};
use sbe::GatewayMessage::{ExecutionReport, OrderCondition, RequestRejected};
use sbe::session::Logout;
use sbe::stops::{ConditionalOrder, ConditionalReplace};

fn trade(harness: &mut Harness, price: &str) {
    harness.order(1, &format!("b{price}"), 1, 1, price);
    harness.order(2, &format!("s{price}"), 2, 1, price);
    harness.settle();
}

#[test]
fn a_condition_comes_with_the_reports_in_both_protocols_and_a_trigger_is_one_report() {
    let mut harness = start();
    harness.log_on([1, 2]);
    trade(&mut harness, "1.00");
    let (peer, _) = Peer::log_on(&mut harness, 0, "CLIENT1");
    let both = ConditionalOrder::with_stop_loss("a", order("", Side::Sell, 10, 120).terms, Price(90));
    let [OrderCondition(condition), ExecutionReport(accepted)] = &peer.ask(&mut harness, &both)[..] else {
        panic!()
    };
    assert_eq!((condition.report, condition.stop_loss_price), (accepted.report, Price(90)));
    let replace = ConditionalReplace {
        terms: both.terms,
        order_id: OrderId(0),
        on_behalf_of: both.on_behalf_of,
        stop_loss_price: Price(95),
        stop_loss_limit: Price(110),
        trail_ticks: 0,
        trail_basis_points: 0,
        request_id: "b".into(),
        original_id: "a".into(),
    };
    let answers = peer.ask(&mut harness, &replace);
    assert!(
        matches!(&answers[..], [OrderCondition(new), _] if new.stop_loss_limit == Price(110)),
        "{answers:?}"
    );
    let reached = ConditionalOrder::with_stop_loss("r", both.terms, Price(100));
    let answers = peer.ask(&mut harness, &reached);
    assert!(
        matches!(answers.last(), Some(RequestRejected(it)) if it.text.starts_with(b"stop reached")),
        "{answers:?}"
    );
    let trailing = ConditionalOrder::trailing("t", both.terms, 4);
    let answers = peer.ask(&mut harness, &trailing);
    assert!(matches!(&answers[..], [OrderCondition(new), _] if new.trail_ticks == 4), "{answers:?}");
    let twice = ConditionalOrder { request_id: "x".into(), trail_basis_points: 5, ..trailing };
    let answers = peer.ask(&mut harness, &twice);
    assert!(reject(&answers).text.to_string().contains("trailTicks"), "{answers:?}");

    trade(&mut harness, "0.95");
    let answers = peer.receive(&mut harness);
    assert!(
        matches!(&answers[..], [OrderCondition(new), ExecutionReport(_)] if new.is_triggered),
        "{answers:?}"
    );
    peer.ask(&mut harness, &Logout::default());
    harness.log_on([0]);
    trade(&mut harness, "0.80");
    harness.expect_message(0, "11=t|150=D|378=8|99=0.80|5056=4");
}
