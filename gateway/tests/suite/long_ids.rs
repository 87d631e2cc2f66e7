//! Ids of more than 20 characters, under rules 3.

use crate::harness::{Harness, HarnessConfig};
use exchange_messages::ClOrdId;

const ORDER: &str = "3f0e6f0a-2d57-4f7b-9c54-0a1b2c3d4e5f";
const CHANGED: &str = "01ARZ3NDEKTSV4RRFFQ69G5FAV";
const CANCEL: &str = "web_3f0e6f0a2d574f7b9c540a1b2c3d4e5f";

fn logged_on(gateways: usize) -> Harness {
    let mut harness = Harness::with(HarnessConfig { gateways, ..HarnessConfig::default() });
    harness.log_on([0]);
    harness
}

#[test]
fn every_answer_has_the_id_as_it_was_sent() {
    let mut harness = logged_on(1);
    let mut expect = |msg_type: &str, line: String, answer: String| {
        harness.send(0, msg_type, &line);
        harness.settle();
        harness.expect_message(0, &answer);
        harness.expect_nothing(0);
    };
    let order = "55=ABC|54=1|38=1|40=2|44=1";
    expect("D", format!("11={ORDER}|{order}"), format!("35=8|150=0|11={ORDER}"));
    expect("D", format!("11={ORDER}|{order}"), format!("35=8|150=8|103=6|11={ORDER}"));
    expect("D", format!("11={CANCEL}|55=NIX|54=1|38=1|40=2|44=1"), format!("35=8|150=8|103=1|11={CANCEL}"));
    expect("G", format!("11={CHANGED}|41={ORDER}|{order}"), format!("150=5|11={CHANGED}|41={ORDER}"));
    expect(
        "H",
        format!("11={CHANGED}|55=ABC|54=1|790={ORDER}"),
        format!("150=I|39=0|11={CHANGED}|790={ORDER}"),
    );
    expect("AF", format!("584={ORDER}|585=7"), format!("150=I|11={CHANGED}|584={ORDER}"));
    expect("F", format!("11={CANCEL}|41=nix|55=ABC|54=1"), format!("35=9|102=1|11={CANCEL}|41=nix"));
    expect("F", format!("11={CANCEL}|41={CHANGED}|55=ABC|54=1"), format!("150=4|11={CANCEL}|41={CHANGED}"));
    expect("q", format!("11={ORDER}|530=7"), format!("35=r|11={ORDER}|531=7|533=0"));
    expect("x", format!("320={ORDER}|559=0|55=ABC"), format!("35=y|320={ORDER}|560=0"));
}

#[test]
fn an_id_that_does_not_fit_is_refused_with_what_would() {
    let mut harness = logged_on(1);
    let id = "a".repeat(40);
    // No string travels with the id of a request that the gateway answers.
    harness.send(0, "x", &format!("320={id}|559=0|55=ABC"));
    harness.settle();
    let refusal = harness.expect_message(0, "35=3|371=320|373=5|372=x");
    assert!(refusal.get(58).contains(&format!("SecurityReqID(320)={id}: it has 40 characters")), "{refusal}");
    assert!(refusal.get(58).contains("UUIDs"), "{refusal}");
}

#[test]
fn a_refusal_that_was_lost_with_a_gateway_is_sent_by_the_next_one() {
    let mut harness = logged_on(2);
    harness.stop_reading(0);
    harness.send(0, "D", &format!("11={ORDER}|55=NIX|54=1|38=1|40=2|44=1"));
    harness.settle();
    harness.restart(0, false);
    harness.settle();
    harness.connect(0, 1);
    harness.settle();
    let refused: Vec<_> = harness.received(0).iter().filter(|message| message.get(150) == "8").collect();
    assert!(refused.len() == 1 && refused[0].get(11) == ORDER, "{refused:?}");
    assert!(ClOrdId::encode(ORDER.as_bytes()).unwrap().is_encoded());
}
