//! Ids and account names that 20 bytes cannot hold, in both protocols.

use super::{ABC, Peer, executions, order, reject, start};
use exchange_messages::strings::MAX_ID_LEN;
use exchange_messages::terms::Side;
use exchange_messages::{CurrencyId, Money, OrderId};
use sbe::GatewayMessage::{HoldEnded, LedgerResults};
use sbe::ledger::{LedgerBatch, Operation, OperationKind, Outcome};
use sbe::orders::CancelOrder;

/// The longest id that ends like this.
fn long(end: &str) -> String {
    format!("{end:~>MAX_ID_LEN$}")
}

#[test]
fn every_report_of_an_order_has_its_ids_as_they_were_sent() {
    let mut harness = start();
    harness.log_on([0, 2]);
    let [first, second, third, ask, cancel, late] = ["1", "2", "3", "ask", "cancel", "late"].map(long);
    let mut expect = |kind: &str, fields: String, answer: String| {
        harness.send(0, kind, &fields);
        harness.settle();
        harness.expect_message(0, &answer);
    };
    let terms = "55=ABC|54=1|40=2|44=1.00";
    expect("D", format!("11={first}|{terms}|38=10"), format!("150=0|11={first}"));
    expect("D", format!("11={first}|{terms}|38=10"), format!("150=8|11={first}|103=6"));
    expect("G", format!("11={second}|41={first}|{terms}|38=9"), format!("150=5|11={second}|41={first}"));
    // These name the order by an id that it no longer has.
    expect("G", format!("11={third}|41={first}|{terms}|38=8"), format!("150=5|11={third}|41={second}"));
    expect("G", format!("11={late}|41={first}|{terms}|38=0"), format!("35=9|11={late}|41={third}"));
    expect("H", format!("11={first}|54=1|790={ask}"), format!("150=I|11={third}|41={first}|790={ask}"));
    expect("AF", format!("584={ask}|585=7"), format!("150=I|11={third}|584={ask}"));
    expect("F", format!("11={cancel}|41={first}|55=ABC|54=1"), format!("150=4|11={cancel}|41={third}"));
    expect("F", format!("11={late}|41={third}|55=ABC|54=1"), format!("35=9|11={late}|41={third}"));
    expect("H", format!("11={third}|54=1"), format!("150=I|11={third}|39=4"));
    expect("q", format!("11={late}|530=7"), format!("35=r|11={late}"));
    expect("q", format!("11={late}|530=2"), format!("35=r|11={late}|531=0"));
    expect("D", format!("11={late}x|{terms}|38=10"), "35=3|371=11".to_owned());
}

#[test]
fn an_order_keeps_its_id_at_another_gateway_and_in_the_other_protocol() {
    let mut harness = start();
    let (peer, _) = Peer::log_on(&mut harness, 1, "CLIENT1");
    let (nautilus, unicode) = ("O-20210410-022422-001-001-1:SCALPER/BTCUSDT-PERP", "Müller №1");
    for (id, price) in [(nautilus, 100), (unicode, 90)] {
        assert_eq!(
            *executions(peer.ask(&mut harness, &order(id, Side::Buy, 10, price)))[0].request_id,
            *id.as_bytes()
        );
    }
    let cancel = CancelOrder {
        on_behalf_of: wire::SessionId(0),
        instrument: ABC,
        side: Side::Buy,
        order_id: OrderId(0),
        request_id: "zurück".into(),
        original_id: unicode.into(),
    };
    let [cancelled] = &executions(peer.ask(&mut harness, &cancel))[..] else { panic!() };
    assert_eq!(
        [&cancelled.request_id, &cancelled.client_order_id].map(ToString::to_string),
        ["zurück", unicode]
    );
    assert!(
        reject(&peer.ask(&mut harness, &order("a\nb", Side::Buy, 1, 90)))
            .text
            .ends_with(b"control character")
    );
    peer.ask(&mut harness, &sbe::session::Logout::default());
    harness.log_on([0, 2]);
    harness.order(2, "x", 2, 4, "1.00");
    harness.settle();
    harness.expect_message(0, &format!("150=F|11={nautilus}"));
}

#[test]
fn accounts_and_holds_keep_their_strings_and_a_request_is_the_same_in_both_protocols() {
    let mut harness = start();
    let (peer, _) = Peer::log_on(&mut harness, 0, "CLIENT1");
    let (account, hold) = (long("account"), "pi_3MtwBwLkdIwHu7ix28a3tqPa für Müller");
    let transfer = |id: &str| Operation::transfer(id, "11", account.as_str(), Money(100), CurrencyId(1));
    let mut operations = vec![Operation::open(long("open"), account.as_str())];
    // A chain of 16 fits a batch, whatever its ids.
    operations.extend((1..=16).map(|at| Operation { linked: at < 16, ..transfer(&long(&at.to_string())) }));
    operations.extend([
        transfer(&long("alone")),
        Operation { kind: OperationKind::Hold, timeout_seconds: 1, ..transfer(hold) },
    ]);
    let [LedgerResults(answer)] = &peer.ask(&mut harness, &LedgerBatch { token: 1, operations })[..] else {
        panic!()
    };
    assert!(answer.results.iter().map(|result| result.outcome).eq([Outcome::Done; 19]), "{answer:?}");

    harness.run_seconds(2);
    harness.log_on([1]);
    let [HoldEnded(ended)] = &peer.receive(&mut harness)[..] else { panic!() };
    assert_eq!(ended.operation_id.to_string(), hold);
    for (kind, fields, answer) in [
        (
            "UT",
            format!("5001={}|5003=11|5004={account}|5005=0.01|15=USD", long("alone")),
            format!("5015=1|5001={}", long("alone")),
        ),
        (
            "UA",
            format!("5001={}|5002={}", long("o"), long("other")),
            format!("5015=0|5001={}|5002={}", long("o"), long("other")),
        ),
        (
            "UT",
            format!("5001={}|5003={account}|5004=11|5005=0.01|15=USD|5006=2", long("h")),
            "5015=0".to_owned(),
        ),
        (
            "UR",
            format!("5001={}|5011={}|5012=1", long("p"), long("h")),
            format!("5015=0|5001={}|5011={}", long("p"), long("h")),
        ),
    ] {
        harness.send(1, kind, &fields);
        harness.settle();
        harness.expect_message(1, &answer);
    }
}
