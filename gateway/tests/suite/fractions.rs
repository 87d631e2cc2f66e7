//! Quantities with decimals, under rules 3.

use crate::harness::Harness;
use exchange_messages::command::DefineInstrument;
use exchange_messages::terms::InstrumentTerms;
use exchange_messages::{InstrumentId, Price, Qty, Symbol};

/// BTC has prices in cents, and quantities with four decimals in steps of 0.0100.
fn with_bitcoin() -> Harness {
    let mut harness = Harness::new();
    let symbol = Symbol::new(b"BTC").unwrap();
    let terms = InstrumentTerms::plain(InstrumentId(9), symbol, 2, Price(1), Qty(100));
    harness.core.submit(harness.now, &DefineInstrument { terms: terms.with_quantity_decimals(4) });
    harness.log_on([0, 1]);
    harness
}

#[test]
fn quantities_have_the_decimals_of_their_instrument() {
    let mut harness = with_bitcoin();
    harness.send(0, "D", "11=a|55=BTC|54=1|38=.5|40=2|44=90000|110=0.0");
    harness.settle();
    harness.expect_message(0, "150=0|38=0.5000|151=0.5000|14=0.0000|6=0.0000");
    harness.send(1, "D", "11=b|55=BTC|54=2|38=0.2000|40=2|44=90000.00");
    harness.settle();
    harness.expect_message(0, "150=F|32=0.2000|31=90000.00|38=0.5000|151=0.3000|14=0.2000|6=90000.0000");
    harness.send(0, "G", "11=c|41=a|55=BTC|54=1|38=1|40=2|44=90000|111=0.10");
    harness.settle();
    harness.expect_message(0, "150=5|38=1.0000|151=0.8000|111=0.1000");
    harness.send(0, "x", "320=q|559=0|55=BTC");
    harness.settle();
    harness.expect_message(0, "35=y|561=0.0100|58=tick 0.01");
}

#[test]
fn surplus_decimals_are_refused_with_the_field() {
    let mut harness = with_bitcoin();
    let mut expect = |fields: &str, answer: &str| {
        harness.send(0, "D", &format!("11=x|55=BTC|54=1|40=2|44=90000|{fields}"));
        harness.settle();
        harness.expect_message(0, &format!("35=8|150=8|{answer}"));
    };
    expect("38=0.50001", "103=13|38=0.50001|58=OrderQty(38)=0.50001 has more than the 4 decimals of BTC");
    expect("38=0.505", "103=13|58=OrderQty(38) is not a multiple of the lot size");
    expect("38=1|111=0.00001", "103=13|58=MaxFloor(111)=0.00001 has more than the 4 decimals of BTC");
}
