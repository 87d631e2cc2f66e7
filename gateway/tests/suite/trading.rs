//! The reports of simple orders, replaces and cancels.

use crate::harness::Harness;

#[test]
fn a_new_order_is_acknowledged_with_its_order_id() {
    let mut harness = Harness::new();
    harness.log_on([0]);
    harness.order(0, "a1", 1, 10, "10.05");
    harness.settle();
    let ack = harness.expect_message(
        0,
        "35=8|150=0|39=0|11=a1|55=ABC|54=1|38=10|40=2|44=10.05|59=0|151=10|14=0|49=EXCHANGE|56=CLIENT1",
    );
    assert_eq!(ack.get(6).parse::<f64>(), Ok(0.0));
    assert_eq!(ack.number(37), harness.core.frames.len() as u64, "an order is named by its sequence number");
    harness.expect_nothing(0);
}

#[test]
fn a_fill_is_reported_to_both_sides_under_one_trade() {
    let mut harness = Harness::new();
    harness.log_on([0, 1]);
    harness.order(0, "sell", 2, 10, "10.05");
    harness.settle();
    harness.expect_message(0, "150=0|11=sell");
    harness.order(1, "buy", 1, 4, "10.10");
    harness.settle();
    harness.expect_message(1, "150=0|39=0|11=buy|151=4|14=0");
    let taker =
        harness.expect_message(1, "35=8|150=F|39=2|11=buy|31=10.05|32=4|14=4|151=0|44=10.10|38=4|54=1|851=2");
    let maker = harness
        .expect_message(0, "35=8|150=F|39=1|11=sell|31=10.05|32=4|14=4|151=6|44=10.05|38=10|54=2|851=1");
    assert_eq!(maker.get(6).parse::<f64>(), Ok(10.05));
    assert_eq!(taker.get(6).parse::<f64>(), Ok(10.05));
    assert_eq!(maker.get(527), taker.get(527), "both sides name the same trade");
    assert_ne!(maker.get(17), taker.get(17), "but each report has its own ExecID");
    assert_ne!(maker.get(37), taker.get(37));
    harness.expect_nothing(0);
    harness.expect_nothing(1);
}

#[test]
fn an_order_filled_at_several_prices_is_reported_with_the_average() {
    let mut harness = Harness::new();
    harness.log_on([0, 1]);
    harness.order(0, "s1", 2, 1, "10.00");
    harness.order(0, "s2", 2, 3, "10.10");
    harness.order(1, "buy", 1, 9, "10.20");
    harness.settle();
    harness.expect_message(1, "150=0|11=buy|151=9");
    harness.expect_message(1, "150=F|39=1|31=10.00|32=1|14=1|151=8");
    let last = harness.expect_message(1, "150=F|39=1|31=10.10|32=3|14=4|151=5");
    assert_eq!(last.get(6).parse::<f64>(), Ok(10.075));
    harness.expect_nothing(1);
}

#[test]
fn a_market_order_is_filled_and_its_rest_is_cancelled_with_the_reason() {
    let mut harness = Harness::new();
    harness.log_on([0, 1]);
    harness.order(0, "sell", 2, 3, "10.00");
    harness.send(1, "D", "11=m|55=ABC|54=1|38=5|40=1|59=3");
    harness.settle();
    harness.expect_message(1, "150=0|11=m|40=1|44=|59=3");
    harness.expect_message(1, "150=F|39=1|32=3|31=10.00|151=2");
    harness.expect_message(1, "150=4|39=4|11=m|41=|14=3|151=0|58=market order: no more counterparties");
}

#[test]
fn a_cancel_is_confirmed_with_its_own_id_and_the_orders() {
    let mut harness = Harness::new();
    harness.log_on([0]);
    harness.order(0, "a1", 1, 10, "10.00");
    harness.settle();
    let order = harness.expect_message(0, "150=0").number(37);
    harness.send(0, "F", "11=c1|41=a1|55=ABC|54=1|38=10");
    harness.settle();
    let cancelled = harness.expect_message(0, "35=8|150=4|39=4|11=c1|41=a1|151=0|14=0|38=10|58=");
    assert_eq!(cancelled.number(37), order);
    assert_eq!(harness.core.engine.machine().resting_orders(), 0);
    harness.send(0, "F", "11=c2|41=a1|55=ABC|54=1");
    harness.settle();
    harness
        .expect_message(0, "35=9|11=c2|41=a1|39=4|434=1|102=0|58=the order is already filled or cancelled");
}

#[test]
fn a_replace_is_confirmed_with_the_new_id_and_can_match() {
    let mut harness = Harness::new();
    harness.log_on([0, 1]);
    harness.order(0, "a1", 1, 10, "10.00");
    harness.order(1, "b1", 2, 4, "10.50");
    harness.settle();
    let order = harness.expect_message(0, "150=0").number(37);
    harness.expect_message(1, "150=0");
    harness.send(0, "G", "11=a2|41=a1|55=ABC|54=1|38=12|40=2|44=10.50");
    harness.settle();
    let replaced = harness.expect_message(0, "35=8|150=5|11=a2|41=a1|38=12|44=10.50|151=12|14=0");
    assert_eq!(replaced.number(37), order, "it stays the same order");
    harness.expect_message(0, "150=F|39=1|11=a2|32=4|31=10.50|14=4|151=8");
    harness.expect_message(1, "150=F|39=2|11=b1|32=4|14=4|151=0");
    harness.send(0, "G", "11=a3|41=a2|55=ABC|54=1|38=4|40=2|44=10.50");
    harness.settle();
    harness.expect_message(0, "35=8|150=5|39=2|11=a3|41=a2|38=4|14=4|151=0");
}

#[test]
fn a_duplicate_id_is_refused_and_the_order_that_has_it_is_named() {
    let mut harness = Harness::new();
    harness.log_on([0, 1]);
    harness.order(0, "same", 1, 10, "10.00");
    harness.settle();
    let order = harness.expect_message(0, "150=0").number(37);
    harness.order(0, "same", 1, 10, "10.00");
    harness.settle();
    let refused = harness.expect_message(0, &format!("35=8|150=8|39=0|103=6|11=same|37={order}|14=0|151=10"));
    assert!(refused.get(58).ends_with(&format!("it names order {order}")), "{refused}");
    assert_eq!(harness.core.engine.machine().resting_orders(), 1);
    harness.order(1, "same", 1, 10, "10.00");
    harness.settle();
    harness.expect_message(1, "150=0|11=same");
}
