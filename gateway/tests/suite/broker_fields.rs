//! What brokers send beside the terms of an order, and expect back.

use crate::harness::{Harness, HarnessConfig};
use fix::Version;

fn harness(version: Version) -> Harness {
    let mut harness = Harness::with(HarnessConfig { gateways: 2, version, ..HarnessConfig::default() });
    harness.log_on([0, 1]);
    harness
}

#[track_caller]
fn expect_answer(
    harness: &mut Harness,
    msg_type: &str,
    line: &str,
    answer: &str,
) -> crate::message::FixMessage {
    harness.send(0, msg_type, line);
    harness.settle();
    harness.expect_message(0, answer)
}

#[test]
fn routing_fields_parties_and_short_sales_come_back_also_through_another_gateway() {
    let long = "x".repeat(900);
    for (version, party) in
        [(Version::Fix44, format!("453=1|448={long}|447=D|452=3")), (Version::Fix42, format!("109={long}"))]
    {
        let mut harness = harness(version);
        let (route, back) = ("115=FUND|116=DESK|50=ANNA", format!("128=FUND|129=DESK|57=ANNA|54=5|{party}"));
        expect_answer(
            &mut harness,
            "D",
            &format!("{route}|11=bad|{party}|55=NIX|54=5|38=5|40=1"),
            &format!("150=8|{back}"),
        );
        expect_answer(
            &mut harness,
            "D",
            &format!("{route}|11=a|{party}|55=ABC|54=5|38=5|40=2|44=10"),
            &format!("150=0|{back}"),
        );
        harness.restart(0, false);
        harness.settle();
        harness.connect(1, 1);
        harness.settle();
        harness.order(1, "b", 1, 2, "10.00");
        harness.settle();
        harness.expect_later(1, "32=2|54=1|128=|448=|109=");
        harness.connect(0, 1);
        harness.settle();
        harness.expect_later(0, &format!("32=2|{back}"));
    }
}

#[test]
fn more_than_the_limit_of_repeated_fields_is_rejected_with_the_limit() {
    let line = format!("11=a|453=1|448={}|447=D|452=3|55=ABC|54=1|38=5|40=1", "x".repeat(1_100));
    let reject = expect_answer(&mut harness(Version::Fix44), "D", &line, "35=3|371=448");
    assert!(reject.get(58).contains("1024 bytes"), "{reject}");
}

#[test]
fn an_order_id_finds_the_order_and_must_agree_with_the_client_order_id() {
    let mut harness = harness(Version::Fix44);
    let [a, b] = ["a", "b"].map(|name| {
        expect_answer(&mut harness, "D", &format!("11={name}|55=ABC|54=1|38=5|40=2|44=10"), "150=0")
            .number(37)
    });
    expect_answer(&mut harness, "F", &format!("37={b}|11=c|41=a|55=ABC|54=1"), &format!("35=9|37={a}|39=0"));
    expect_answer(
        &mut harness,
        "G",
        &format!("37={b}|11=c|41=a|55=ABC|54=1|38=1|40=2|44=10"),
        "35=9|434=2|39=0",
    );
    expect_answer(&mut harness, "F", &format!("37={b}|11=c|41=NONE|55=ABC|54=1"), "150=4|41=b");
    expect_answer(&mut harness, "F", &format!("37={a}|11=d|41=a|55=ABC|54=1"), "150=4|41=a");
}

#[test]
fn an_invalid_order_under_a_used_id_shows_the_live_order() {
    let mut harness = harness(Version::Fix44);
    let number = expect_answer(&mut harness, "D", "11=a|55=ABC|54=1|38=5|40=2|44=10", "150=0").number(37);
    for terms in
        ["55=NIX|54=1|38=5|40=2|44=10", "55=ABC|54=1|38=1.5|40=2|44=10", "55=ABC|54=1|38=5|40=2|44=10.001"]
    {
        expect_answer(&mut harness, "D", &format!("11=a|{terms}"), &format!("150=8|39=0|37={number}|151=5"));
    }
}

#[test]
fn an_amount_buys_whole_lots() {
    let mut harness = harness(Version::Fix44);
    harness.order(1, "s", 2, 100, "10.00");
    harness.settle();
    expect_answer(&mut harness, "D", "11=a|55=ABC|54=1|152=45|40=1", "150=0|38=4");
    harness.expect_message(0, "150=F|39=2|32=4");
    expect_answer(&mut harness, "D", "11=b|55=ABC|54=1|152=45|40=2|44=9", "150=0|38=5");
    for terms in ["152=9|40=1", "152=45|38=4|40=1"] {
        let refusal = expect_answer(&mut harness, "D", &format!("11=c|55=ABC|54=1|{terms}"), "150=8");
        assert!(refusal.get(58).contains("CashOrderQty(152)"), "{refusal}");
    }
}

#[test]
fn a_dead_mans_switch_cancels_unless_it_is_renewed() {
    let mut harness = harness(Version::Fix44);
    expect_answer(&mut harness, "D", "11=a|55=ABC|54=1|38=5|40=2|44=10", "150=0");
    for (nth, seconds, open) in [(1, 1, 1), (2, 1, 1), (3, 3, 0)] {
        expect_answer(&mut harness, "q", &format!("11=q{nth}|530=7|5029=1500"), "35=r|531=7|533=0");
        harness.run_seconds(seconds);
        harness.core.submit(harness.now, &wire::command::Tick {});
        harness.settle();
        assert_eq!(harness.core.engine.machine().resting_orders(), open);
    }
    harness.expect_message(0, "150=4|11=a");
}

#[test]
fn a_session_lists_cancels_and_stops_the_orders_of_its_participant() {
    let mut harness = harness(Version::Fix44);
    let long = "an-id-that-twenty-bytes-cannot-hold";
    harness.send(1, "D", &format!("50=ANNA|11={long}|55=ABC|54=5|38=5|40=2|44=10"));
    harness.settle();
    let number = harness.expect_message(1, "150=0").get(37).to_owned();
    let listed = expect_answer(
        &mut harness,
        "AF",
        "50=RISK|584=all|585=7|5041=Y",
        &format!("150=I|11={long}|54=5|57=RISK"),
    );
    assert_eq!(listed.get(37), number);

    for wrong in
        ["530=7|37=1", "530=7|5042=Y", "530=1|55=ABC|5041=Y", "530=7|5041=Y|37=x", "530=7|5041=Y|5029=10"]
    {
        expect_answer(&mut harness, "q", &format!("11=no|{wrong}"), "35=r|531=0");
    }
    expect_answer(&mut harness, "q", "11=q0|530=7|5041=Y|37=0", "35=r|531=0");
    expect_answer(&mut harness, "q", "11=q1|530=7", "35=r|531=7|533=0");
    expect_answer(&mut harness, "q", &format!("11=q2|530=7|5041=Y|37={number}"), "35=r|531=7|533=1");
    harness.expect_message(1, &format!("150=4|11={long}|57=ANNA"));

    for (switch, id, answer) in [('Y', "a", "150=8"), ('N', "b", "150=0")] {
        expect_answer(&mut harness, "q", &format!("11=k{id}|530=7|5041=Y|5042={switch}"), "35=r|531=7");
        harness.order(1, id, 1, 2, "10.00");
        harness.settle();
        harness.expect_message(1, answer);
    }
}
