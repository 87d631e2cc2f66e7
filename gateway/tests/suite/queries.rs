//! Requests that change nothing: how orders stand, and what is traded.

use crate::exchange::act;
use crate::harness::{Harness, HarnessConfig};
use exchange_messages::command::{DefineInstrument, SetPhase};
use exchange_messages::terms::{InstrumentTerms, Phase, Purpose};
use exchange_messages::{InstrumentId, Price, Qty, Symbol};
use fix::Version;

#[test]
fn the_status_of_an_open_order_has_all_its_fields_and_the_requests_id() {
    let mut harness = Harness::new();
    harness.log_on([0, 1]);
    harness.order(1, "s", 2, 4, "10.50");
    harness.send(0, "D", "11=a|55=ABC|54=1|38=10|40=2|44=10.50|59=1|1=12");
    harness.settle();
    let order = harness.expect_message(0, "150=0|11=a").number(37);
    harness.expect_message(0, "150=F|39=1|11=a");
    harness.send(0, "H", "11=a|55=ABC|54=1|790=how is it");
    harness.settle();
    let report = harness.expect_message(
        0,
        "35=8|150=I|39=1|11=a|41=|790=how is it|55=ABC|54=1|38=10|40=2|44=10.50|59=1|1=12|14=4|151=6|32=|58=|911=",
    );
    assert_eq!((report.number(37), report.get(6).parse::<f64>()), (order, Ok(10.5)));
    harness.send(0, "H", "11=a|54=1");
    harness.settle();
    harness.expect_message(0, "35=8|150=I|39=1|11=a|790=|55=ABC|54=1");
    harness.expect_nothing(0);
}

#[test]
fn an_order_is_found_by_its_former_ids_and_those_of_its_requests() {
    let mut harness = Harness::new();
    harness.log_on([0]);
    harness.order(0, "a", 1, 10, "10.00");
    harness.send(0, "G", "11=b|41=a|55=ABC|54=1|38=12|40=2|44=10.00");
    harness.settle();
    harness.expect_message(0, "150=0|11=a");
    let order = harness.expect_message(0, "150=5|11=b").number(37);
    harness.send(0, "H", "11=a|55=ABC|54=1");
    harness.settle();
    assert_eq!(harness.expect_message(0, "150=I|39=0|11=b|41=a|38=12|151=12").number(37), order);
    harness.send(0, "F", "11=c|41=b|55=ABC|54=1");
    harness.settle();
    harness.expect_message(0, "150=4|11=c|41=b");
    for (asked, names) in [("a", "11=b|41=a"), ("b", "11=b|41="), ("c", "11=b|41=c")] {
        harness.send(0, "H", &format!("11={asked}|55=ABC|54=1|790=x"));
        harness.settle();
        let report = harness
            .expect_message(0, &format!("35=8|150=I|39=4|14=0|151=0|6=0.0000|55=ABC|54=1|790=x|{names}"));
        assert_eq!(report.number(37), order);
    }
}

#[test]
fn the_status_of_a_closed_order_says_how_it_ended() {
    let mut harness = Harness::new();
    harness.log_on([0, 1]);
    harness.order(1, "s", 2, 4, "10.50");
    harness.order(0, "a", 1, 4, "10.50");
    harness.settle();
    harness.take_messages(0);
    harness.send(0, "H", "11=a|55=ABC|54=1");
    harness.settle();
    harness.expect_message(0, "150=I|39=2|11=a|14=4|151=0|6=10.5000|55=ABC|54=1|38=");
}

#[test]
fn an_order_that_the_gateway_or_the_engine_refused_is_unknown() {
    let mut harness = Harness::new();
    harness.log_on([0]);
    harness.send(0, "D", "11=edge|55=NIX|54=1|38=1|40=2|44=1");
    harness.send(0, "D", "11=engine|55=ABC|54=1|38=0|40=2|44=1");
    harness.settle();
    harness.expect_message(0, "150=8|11=edge|37=NONE");
    harness.expect_message(0, "150=8|11=engine|37=NONE");
    for (asked, symbol) in [("edge", "[N/A]"), ("engine", "ABC"), ("never", "ABC")] {
        let named = if asked == "edge" { "NIX" } else { symbol };
        harness.send(0, "H", &format!("11={asked}|55={named}|54=2|790=x"));
        harness.settle();
        harness.expect_message(
            0,
            &format!(
                "35=8|150=I|39=8|37=NONE|11={asked}|41=|790=x|55={symbol}|54=2|14=0|151=0|103=5|58=no order of this session has had \
                 this ClOrdID(11) in the trading day"
            ),
        );
    }
}

#[test]
fn a_wrong_symbol_does_not_make_an_order_unknown() {
    let mut harness = Harness::new();
    harness.log_on([0]);
    harness.order(0, "a", 1, 10, "10.00");
    harness.settle();
    harness.expect_message(0, "150=0|11=a");
    harness.send(0, "H", "11=a|55=NIX|54=2");
    harness.settle();
    harness.expect_message(0, "150=I|39=0|11=a|55=ABC|54=1");
}

#[test]
fn an_order_that_was_lost_with_its_gateway_is_reported_as_unknown() {
    let mut harness = Harness::new();
    harness.log_on([0]);
    harness.order(0, "kept", 1, 10, "10.00");
    harness.settle();
    harness.expect_message(0, "150=0|11=kept");
    harness.network.cut = true;
    harness.order(0, "lost", 1, 10, "10.00");
    harness.run_steps(5);
    harness.restart(0, false);
    harness.network.cut = false;
    harness.settle();
    harness.connect_with_reset(0, 0);
    harness.settle();
    harness.take_messages(0);
    harness.send(0, "H", "11=lost|55=ABC|54=1");
    harness.send(0, "H", "11=kept|55=ABC|54=1");
    harness.settle();
    harness.expect_message(0, "150=I|39=8|11=lost|37=NONE|103=5");
    harness.expect_message(0, "150=I|39=0|11=kept|151=10");
}

#[test]
fn a_mass_status_reports_every_open_order_with_their_number() {
    let mut harness = Harness::new();
    harness.log_on([0, 1]);
    for (name, terms) in [("a", "55=ABC|38=1|1=11"), ("b", "55=LOT|38=100|1=12"), ("c", "55=ABC|38=2|1=12")] {
        harness.send(0, "D", &format!("11={name}|54=1|40=2|44=1|{terms}"));
    }
    harness.order(1, "other", 1, 1, "1.00");
    harness.settle();
    harness.take_messages(0);
    harness.take_messages(1);
    for (request, orders) in
        [("585=7", &["a", "b", "c"][..]), ("585=1|55=ABC", &["a", "c"]), ("585=7|1=12", &["b", "c"])]
    {
        harness.send(0, "AF", &format!("584=all|{request}"));
        harness.settle();
        let total = orders.len();
        for (nth, order) in orders.iter().enumerate() {
            let last = if nth + 1 == total { 'Y' } else { 'N' };
            let line = format!("35=8|150=I|39=0|11={order}|41=|584=all|790=|911={total}|912={last}");
            harness.expect_message(0, &line);
        }
        harness.expect_nothing(0);
    }
    harness.expect_nothing(1);
}

#[test]
fn a_mass_status_without_open_orders_is_answered() {
    let mut harness = Harness::new();
    harness.log_on([0]);
    for (request, symbol) in [("585=7", "[N/A]"), ("585=1|55=ABC", "ABC")] {
        harness.send(0, "AF", &format!("584=all|{request}"));
        harness.settle();
        let report = format!("35=8|150=I|39=8|37=NONE|11=|55={symbol}|54=7|584=all|911=0|912=Y|103=5");
        harness.expect_message(0, &format!("{report}|14=0|151=0|58=no such order is open"));
    }
}

#[test]
fn status_requests_are_refused_while_the_exchange_cannot_be_reached() {
    let mut harness =
        Harness::with(crate::harness::HarnessConfig { in_flight_limit: 4, ..Default::default() });
    harness.log_on([0]);
    harness.network.cut = true;
    for name in ["a", "b", "c", "d"] {
        harness.send(0, "F", &format!("11={name}|41=x|55=ABC|54=1"));
    }
    harness.send(0, "H", "11=a|55=ABC|54=1");
    harness.send(0, "AF", "584=all|585=7");
    harness.run_steps(5);
    harness.expect_message(0, "35=j|372=H|380=4|379=a");
    harness.expect_message(0, "35=j|372=AF|380=4|379=all");
}

fn request(harness: &mut Harness, msg_type: &str, line: &str) {
    harness.send(0, msg_type, line);
    harness.settle();
}

fn set_phase(harness: &mut Harness, instrument: u32, phase: Phase) {
    let instrument = InstrumentId(instrument);
    harness
        .core
        .submit_as_operator(harness.now, &SetPhase { instrument, phase, reserved: [0; 3], act: act() });
    harness.settle();
}

/// Defines a test symbol: tick 0.5, lot 10.
fn define_test_symbol(harness: &mut Harness, instrument: u32, symbol: &str) {
    let symbol = Symbol::new(symbol.as_bytes()).unwrap();
    let plain = InstrumentTerms::plain(InstrumentId(instrument), symbol, 1, Price(5), Qty(10));
    harness.core.submit(
        harness.now,
        &DefineInstrument { terms: InstrumentTerms { purpose: Purpose::Testing, ..plain } },
    );
    harness.settle();
}

#[test]
fn the_security_list_has_every_instrument_and_marks_test_symbols() {
    let mut harness = Harness::new();
    harness.log_on([0]);
    define_test_symbol(&mut harness, 9, "ZTEST");
    let frames = harness.core.frames.len();
    request(&mut harness, "x", "320=all|559=4");
    let list = harness.expect_message(0, "35=y|320=all|560=0|393=4|893=Y|146=4");
    for fields in ["55=ABC|", "55=LOT|", "55=FND|15=", "55=ZTEST|107=test symbol|561=10|58=tick 0.5|"] {
        assert!(list.to_string().contains(fields), "{fields} in {list}");
    }
    request(&mut harness, "x", "320=one|559=0|55=ZTEST");
    harness.expect_message(0, "35=y|320=one|560=0|393=1|893=Y|146=1|55=ZTEST|107=test symbol");
    request(&mut harness, "x", "320=none|559=0|55=NIX");
    harness.expect_message(0, "35=y|320=none|560=2|146=");
    for not_offered in ["559=1", "559=3", "559=4|263=1"] {
        request(&mut harness, "x", &format!("320=x|{not_offered}"));
        harness.expect_message(0, "35=y|320=x|560=1|146=");
    }
    assert_eq!(harness.core.frames.len(), frames, "the exchange was not asked");
}

#[test]
fn a_long_security_list_is_split_and_the_last_part_is_marked() {
    let mut harness = Harness::new();
    harness.log_on([0]);
    for number in 0..120 {
        define_test_symbol(&mut harness, 100 + number, &format!("T{number}"));
    }
    request(&mut harness, "x", "320=all|559=4");
    harness.expect_message(0, "35=y|320=all|560=0|393=123|893=N|146=100");
    harness.expect_message(0, "35=y|320=all|560=0|393=123|893=Y|146=23");
    harness.expect_nothing(0);
}

#[test]
fn a_security_definition_has_the_fields_of_the_version() {
    for (version, one, all, unknown) in [
        (Version::Fix44, "323=1|561=100", "323=5|55=", "323=6|55=NIX"),
        (Version::Fix42, "323=1|393=1", "323=4|393=3", "323=6|393=0|55=NIX"),
    ] {
        let mut harness = Harness::with(HarnessConfig { version, ..HarnessConfig::default() });
        harness.log_on([0]);
        request(&mut harness, "c", "320=a|321=0|55=LOT");
        harness.expect_message(0, &format!("35=d|320=a|55=LOT|{one}"));
        request(&mut harness, "c", "320=b|321=3");
        harness.expect_message(0, &format!("35=d|320=b|{all}"));
        harness.take_messages(0);
        request(&mut harness, "c", "320=c|321=0|55=NIX");
        harness.expect_message(0, &format!("35=d|320=c|{unknown}"));
    }
}

#[test]
fn trading_phases_are_reported_once_or_at_each_change_until_the_client_unsubscribes() {
    for version in Version::ALL {
        let mut harness = Harness::with(HarnessConfig { version, ..HarnessConfig::default() });
        harness.log_on([0, 1]);
        request(&mut harness, "g", "335=once|336=ABC|263=0");
        harness.expect_message(0, "35=h|335=once|336=ABC|325=N|340=2|58=continuous trading");
        set_phase(&mut harness, 1, Phase::Halted);
        harness.expect_nothing(0);
        request(&mut harness, "g", "335=all|263=1");
        harness.expect_message(0, "35=h|335=all|336=ABC|325=N|340=1");
        assert_eq!(harness.take_messages(0).len(), 2, "and the other two");
        set_phase(&mut harness, 1, Phase::Closed);
        harness.expect_message(0, "35=h|335=all|336=ABC|325=Y|340=3|58=closed");
        request(&mut harness, "g", "335=all|263=2");
        set_phase(&mut harness, 1, Phase::PreOpen);
        harness.expect_nothing(0);
        harness.expect_nothing(1);
        request(&mut harness, "g", "335=x|336=NIX|263=0");
        harness.expect_message(
            0,
            "35=j|372=g|379=x|380=1|58=TradingSessionID(336)=NIX is not a symbol that is traded here",
        );
    }
}

#[test]
fn a_client_that_comes_back_has_no_phase_subscriptions() {
    let mut harness = Harness::new();
    harness.log_on([0]);
    request(&mut harness, "g", "335=w|336=ABC|263=1");
    harness.take_messages(0);
    harness.disconnect(0);
    harness.settle();
    set_phase(&mut harness, 1, Phase::Halted);
    harness.connect(0, 0);
    harness.settle();
    harness.expect_message(0, "35=A");
    set_phase(&mut harness, 1, Phase::Continuous);
    harness.expect_nothing(0);
}
