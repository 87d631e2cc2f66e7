//! Clients with FIX 4.2 trade like those with FIX 4.4, and get reports of their version. The test harness
//! checks every message with a stock data dictionary of the version.

use crate::definitions::{self, Exchange};
use crate::exchange::act;
use crate::harness::{Harness, HarnessConfig};
use exchange_messages::command::*;
use exchange_messages::terms::*;
use exchange_messages::*;
use fix::Version;
use wire::*;

fn with_fix42_clients() -> Harness {
    let mut harness = Harness::with(HarnessConfig { version: Version::Fix42, ..HarnessConfig::default() });
    harness.log_on([0, 2]);
    harness
}

#[track_caller]
fn send(harness: &mut Harness, client: usize, msg_type: &str, line: &str) {
    harness.send(client, msg_type, line);
    harness.settle();
}

#[test]
fn an_order_is_followed_from_its_entry_to_its_end() {
    let mut harness = with_fix42_clients();
    send(&mut harness, 2, "D", "11=s|55=ABC|54=2|38=5|40=2|44=10.00");
    harness.expect_message(2, "8=FIX.4.2|35=8|20=0|150=0|39=0|11=s|38=5|151=5|14=0");
    send(&mut harness, 0, "D", "11=b|55=ABC|54=1|38=8|40=2|44=10.00");
    harness.expect_message(0, "20=0|150=0|39=0|11=b");
    let part = harness.expect_message(0, "20=0|150=1|39=1|11=b|32=5|31=10.00|14=5|151=3|527=|851=");
    let whole = harness.expect_message(2, "20=0|150=2|39=2|11=s|32=5|31=10.00|14=5|151=0");
    assert!(part.get(17).ends_with("-1") && whole.get(17).ends_with("-2"), "{part} {whole}");
    send(&mut harness, 0, "G", "11=c|41=b|55=ABC|54=1|38=9|40=2|44=9.00");
    harness.expect_message(0, "20=0|150=5|39=1|11=c|41=b|38=9|14=5|151=4");
    send(&mut harness, 0, "F", "11=d|41=c|55=ABC|54=1");
    harness.expect_message(0, "20=0|150=4|39=4|11=d|41=c|14=5|151=0");
    send(&mut harness, 0, "F", "11=e|41=c|55=ABC|54=1");
    harness.expect_message(0, "35=9|11=e|41=c|39=4|434=1|102=0");
    harness.expect_nothing(0);
}

#[test]
fn a_reject_reason_without_a_code_in_the_version_has_the_exchanges_own_code() {
    let mut harness = with_fix42_clients();
    for (name, order, answer) in [
        ("a", "55=NIX|54=1|38=1|40=2|44=1", "103=1|58=Symbol(55)=NIX is not traded here"),
        ("b", "55=ABC|54=1|38=0|40=2|44=1", "103=0|58=OrderQty(38) must not be zero"),
        ("c", "55=ABC|54=1|38=1|40=2|44=1|1=21", "103=0|58=Account(1) is not of the session's participant"),
        ("d", "55=ABC|54=1|38=1.5|40=2|44=1", "103=0|58=OrderQty(38) must be a whole number"),
    ] {
        send(&mut harness, 0, "D", &format!("11={name}|{order}"));
        harness.expect_message(0, &format!("35=8|20=0|150=8|39=8|{answer}"));
    }
    send(&mut harness, 0, "F", "11=x|41=y|55=NIX|54=1");
    harness.expect_message(0, "35=9|102=2|58=Symbol(55)=NIX is not traded here");
}

#[test]
fn an_order_for_the_close_is_a_type_of_its_own() {
    let mut harness = with_fix42_clients();
    send(&mut harness, 0, "D", "11=a|55=ABC|54=1|38=1|40=B|44=1");
    harness.expect_message(0, "150=0|39=0|11=a|40=B|44=1.00|59=0");
    assert_eq!({ harness.core.orders()[0].0 }.time_in_force, TimeInForce::AtTheClose);
    send(&mut harness, 0, "D", "11=b|55=ABC|54=1|38=1|40=2|44=1|59=7");
    harness.expect_message(0, "35=3|371=59|373=5");
}

#[test]
fn triggered_stops_and_self_trade_prevention_are_reported_as_restatements() {
    let mut harness = with_fix42_clients();
    send(&mut harness, 0, "D", "11=stop|55=ABC|54=1|38=5|40=4|44=10.50|99=10.00");
    harness.expect_message(0, "150=0|11=stop|99=10.00");
    send(&mut harness, 2, "D", "11=s|55=ABC|54=2|38=1|40=2|44=10.00");
    send(&mut harness, 0, "D", "11=b|55=ABC|54=1|38=1|40=2|44=10.00");
    harness.expect_message(0, "150=0|11=b");
    harness.expect_message(0, "150=2|11=b");
    harness.expect_message(0, "20=0|150=D|378=4|39=0|11=stop");
}

#[test]
fn a_corrected_or_busted_trade_refers_to_its_fill() {
    let mut harness = with_fix42_clients();
    send(&mut harness, 2, "D", "11=s|55=ABC|54=2|38=5|40=2|44=10.00");
    send(&mut harness, 0, "D", "11=b|55=ABC|54=1|38=5|40=2|44=10.00");
    harness.expect_message(0, "150=0");
    let fill = harness.expect_message(0, "150=2").get(17).to_owned();
    let trade = TradeId(fill.trim_start_matches('T').trim_end_matches("-1").parse().unwrap());
    let (price, qty) = (Price(900), Qty(4));
    harness.core.submit(harness.now, &CorrectTrade { trade, price, qty, act: act() });
    harness.settle();
    // The order is no longer filled, and does not return to the book.
    let correction =
        harness.expect_message(0, &format!("20=2|19={fill}|150=4|39=4|32=4|31=9.00|14=4|151=0")).number(17);
    harness.core.submit(harness.now, &BustTrade { trade, act: act() });
    harness.settle();
    harness.expect_message(0, &format!("20=1|19={correction}|150=4|39=4|32=4|31=9.00"));
}

#[test]
fn a_status_request_is_answered_by_a_status_report() {
    let mut harness = with_fix42_clients();
    send(&mut harness, 0, "D", "11=a|55=ABC|54=1|38=5|40=2|44=10.00");
    send(&mut harness, 2, "D", "11=s|55=ABC|54=2|38=2|40=2|44=10.00");
    harness.take_messages(0);
    send(&mut harness, 0, "H", "11=a|55=ABC|54=1");
    harness.expect_message(0, "35=8|20=3|150=1|39=1|11=a|38=5|14=2|151=3");
    send(&mut harness, 0, "H", "11=never|55=ABC|54=1");
    harness.expect_message(0, "35=8|20=3|150=8|39=8|37=NONE|11=never|103=5");
}

#[test]
fn messages_of_later_versions_are_not_supported() {
    let mut harness = with_fix42_clients();
    send(&mut harness, 0, "q", "11=x|530=7");
    harness.expect_message(0, "35=j|372=q|380=3");
    send(&mut harness, 0, "AF", "584=x|585=7");
    harness.expect_message(0, "35=j|372=AF|380=3");
    harness.expect_nothing(0);
}

#[test]
fn missed_reports_are_sent_in_the_clients_version() {
    let mut harness = with_fix42_clients();
    send(&mut harness, 2, "D", "11=s|55=ABC|54=2|38=5|40=2|44=10.00");
    harness.expect_message(2, "150=0");
    harness.disconnect(2);
    send(&mut harness, 0, "D", "11=b|55=ABC|54=1|38=5|40=2|44=10.00");
    harness.connect(2, 0);
    harness.settle();
    harness.expect_message(2, "35=A");
    harness.expect_message(2, "35=8|20=0|150=2|39=2|11=s");
}

/// A connection to the gateway of a whole exchange.
struct GatewayConnection {
    harness: Harness,
    connection: gateway::ConnectionId,
}

impl Exchange for GatewayConnection {
    fn now(&self) -> Nanos {
        self.harness.now
    }

    fn receive(&mut self, bytes: &[u8]) {
        self.harness.send_bytes(self.connection, bytes);
        self.harness.settle();
    }

    fn sent_messages(&mut self) -> Vec<String> {
        self.harness.transcript(self.connection)
    }

    fn advance(&mut self, seconds: u64) {
        self.harness.run_seconds(seconds);
    }

    fn is_closed(&self) -> bool {
        self.harness.is_closed(self.connection)
    }
}

#[test]
fn the_gateway_passes_the_fix_acceptance_definitions_of_every_version() {
    for version in Version::ALL {
        definitions::run(version, || {
            let mut harness =
                Harness::with(HarnessConfig { version, reset_on_logon: true, ..HarnessConfig::default() });
            let connection = harness.open_connection(0);
            GatewayConnection { harness, connection }
        });
    }
}
