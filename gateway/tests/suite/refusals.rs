//! Every invalid message gets the right answer, and other clients trade on.

use crate::harness::Harness;

/// Client 0 sends an invalid message and gets this answer. Client 1 trades before and after, and gets nothing
/// of it.
#[track_caller]
fn expect_refusal(msg_type: &str, line: &str, answer: &str) -> Harness {
    let mut harness = Harness::new();
    harness.log_on([0, 1]);
    harness.order(1, "before", 2, 5, "10.00");
    harness.settle();
    harness.expect_message(1, "150=0");
    harness.send(0, msg_type, line);
    harness.settle();
    harness.expect_message(0, answer);
    harness.expect_nothing(0);
    harness.expect_nothing(1);
    assert_eq!(harness.core.engine.machine().resting_orders(), 1, "it changed nothing");
    harness.order(0, "good", 1, 5, "10.00");
    harness.settle();
    harness.expect_message(0, "150=0|11=good");
    harness.expect_message(0, "150=F|11=good");
    harness.expect_message(1, "150=F|11=before");
    harness
}

#[test]
fn an_unknown_symbol_is_refused_by_the_order() {
    expect_refusal(
        "D",
        "11=x|55=NIX|54=1|38=1|40=2|44=1",
        "35=8|150=8|39=8|103=1|11=x|37=NONE|55=NIX|58=Symbol(55)=NIX is not traded here",
    );
    expect_refusal(
        "F",
        "11=x|41=y|55=NIX|54=1",
        "35=9|11=x|41=y|37=NONE|39=8|434=1|102=99|58=Symbol(55)=NIX is not traded here",
    );
    expect_refusal("G", "11=x|41=y|55=NIX|54=1|38=1|40=1", "35=9|11=x|41=y|434=2|102=99");
}

#[test]
fn a_quantity_must_be_a_whole_number_of_lots_above_zero() {
    expect_refusal(
        "D",
        "11=x|55=ABC|54=1|38=0|40=2|44=1",
        "150=8|103=13|11=x|38=0|58=OrderQty(38) must not be zero",
    );
    expect_refusal(
        "D",
        "11=x|55=ABC|54=1|38=1.5|40=2|44=1",
        "150=8|103=13|38=1.5|58=OrderQty(38) must be a whole number",
    );
    expect_refusal(
        "D",
        "11=x|55=LOT|54=1|38=150|40=2|44=1",
        "150=8|103=13|58=OrderQty(38) is not a multiple of the lot size",
    );
    expect_refusal(
        "D",
        "11=x|55=ABC|54=1|38=2000000000000|40=2|44=1",
        "150=8|103=3|58=OrderQty(38) is above the limit",
    );
    expect_refusal(
        "D",
        "11=x|55=ABC|54=1|38=99999999999999999999|40=2|44=1",
        "150=8|103=3|58=OrderQty(38) is too large",
    );
    expect_refusal("D", "11=x|55=ABC|54=1|38=-1|40=2|44=1", "35=3|371=38|373=5");
    expect_refusal("D", "11=x|55=ABC|54=1|38=ten|40=2|44=1", "35=3|371=38|373=6|372=D");
    expect_refusal(
        "D",
        "11=x|55=ABC|54=1|40=2|44=1",
        "150=8|103=13|58=OrderQty(38) is missing: this kind of order needs it",
    );
}

#[test]
fn a_whole_number_may_be_written_with_decimals() {
    let mut harness = Harness::new();
    harness.log_on([0]);
    harness.send(0, "D", "11=x|55=ABC|54=1|38=7.00|40=2|44=1.0500");
    harness.settle();
    harness.expect_message(0, "150=0|38=7|44=1.05");
}

#[test]
fn a_price_must_fit_the_instrument() {
    expect_refusal(
        "D",
        "11=x|55=ABC|54=1|38=1|40=2|44=10.03",
        "150=8|103=99|44=10.03|58=Price(44) is not a multiple of the tick size",
    );
    expect_refusal(
        "D",
        "11=x|55=ABC|54=1|38=1|40=2|44=10.005",
        "150=8|103=99|58=Price(44)=10.005 has more than the 2 decimals of ABC",
    );
    expect_refusal("D", "11=x|55=ABC|54=1|38=1|40=2|44=0", "150=8|103=99|58=Price(44) must be above zero");
    expect_refusal("D", "11=x|55=ABC|54=1|38=1|40=2|44=-1", "150=8|103=99|58=Price(44) must be above zero");
    expect_refusal(
        "D",
        "11=x|55=ABC|54=1|38=1|40=2|44=99999999999.00",
        "150=8|103=3|58=Price(44) is above the limit",
    );
    expect_refusal("D", "11=x|55=ABC|54=1|38=1|40=2|44=1e3", "35=3|371=44|373=6");
    expect_refusal(
        "D",
        "11=x|55=ABC|54=1|38=1|40=2",
        "150=8|103=99|58=Price(44) is missing: this kind of order needs it",
    );
}

#[test]
fn an_unsupported_order_type_is_refused_with_the_supported_ones() {
    expect_refusal(
        "D",
        "11=x|55=ABC|54=1|38=1|40=P|44=1",
        "150=8|103=11|58=OrdType(40)=P is not supported: use 1 (market), 2 (limit), 3 (stop) or 4 (stop limit)",
    );
    expect_refusal(
        "D",
        "11=x|55=ABC|54=1|38=1|40=2|44=1|59=5",
        "150=8|103=11|58=TimeInForce(59)=5 is not supported: use 0 (day), 1 (GTC), 2 (at the open), 3 (IOC), 4 (FOK), 6 (GTD) or 7 (at the close)",
    );
}

#[test]
fn a_field_that_an_order_type_needs_is_named_when_it_is_missing() {
    for (terms, missing) in [
        ("40=2", "Price(44)"),
        ("40=3", "StopPx(99)"),
        ("40=4|99=1", "Price(44)"),
        ("40=4|44=1", "StopPx(99)"),
    ] {
        let answer = format!("35=8|150=8|39=8|103=99|58={missing} is missing: this kind of order needs it");
        expect_refusal("D", &format!("11=x|55=ABC|54=1|38=1|{terms}"), &answer);
    }
    expect_refusal(
        "D",
        "11=x|55=ABC|54=1|38=1|40=2|44=1|59=6",
        "150=8|103=99|58=ExpireTime(126) or ExpireDate(432) is missing: TimeInForce(59)=6 needs it",
    );
}

#[test]
fn an_invalid_number_of_an_order_is_refused_by_the_fields_name() {
    let order = |terms: &str| format!("11=x|55=ABC|54=1|38=10|{terms}");
    for (terms, answer) in [
        ("40=3|99=1.001", "150=8|103=99|58=StopPx(99)=1.001 has more than the 2 decimals of ABC"),
        ("40=3|99=99999999999999999999", "150=8|103=99|58=StopPx(99) is too large"),
        (
            "40=3|99=1.01",
            "150=8|103=99|58=StopPx(99) must be above zero, a multiple of the tick size, within the limit, and not reached by the last trade",
        ),
        ("40=3|99=one", "35=3|371=99|373=6"),
        ("40=2|44=1|111=1.5", "150=8|103=13|58=MaxFloor(111) must be a whole number"),
        ("40=2|44=1|111=-1", "35=3|371=111|373=5"),
        (
            "40=2|44=1|111=11",
            "150=8|103=13|58=MaxFloor(111) must be a multiple of the lot size and not above OrderQty(38)",
        ),
        ("40=2|44=1|110=99999999999999999999", "150=8|103=13|58=MinQty(110) is too large"),
        (
            "40=2|44=1|110=11",
            "150=8|103=13|58=MinQty(110) must be a multiple of the lot size and not above OrderQty(38)",
        ),
        (
            "40=2|44=1|59=6|126=20240101-00:00:00",
            "150=8|103=99|58=ExpireTime(126) or ExpireDate(432) is not in the future",
        ),
        ("40=2|44=1|59=6|126=tomorrow", "35=3|371=126|373=6"),
        ("40=2|44=1|59=6|432=20240230", "35=3|371=432|373=6"),
        ("40=2|44=1|2964=5", "35=3|371=2964|373=5"),
        ("40=2|44=1|1=mine", "150=8|103=15|58=Account(1)=mine is not an account: send the account's number"),
        ("40=2|44=1|1=0", "150=8|103=15|58=Account(1)=0 is not an account: send the account's number"),
        ("40=2|44=1|1=21", "150=8|103=15|58=Account(1) is not of the session's participant"),
        ("40=1|18=6", "150=8|103=11"),
        ("40=2|44=1|59=2", "150=8|103=2|58=the instrument's trading phase does not allow it"),
    ] {
        expect_refusal("D", &order(terms), answer);
    }
}

#[test]
fn a_mass_cancel_that_would_cancel_more_than_was_asked_for_is_refused() {
    for (request, answer) in [
        (
            "530=2|55=ABC",
            "530=2|532=0|58=MassCancelRequestType(530) must be 1 (one security) or 7 (all orders)",
        ),
        ("530=7|54=1", "530=7|532=0|58=Side(54) is not supported: both sides are meant"),
        ("530=7|55=ABC", "530=7|532=0|58=Symbol(55) is allowed with MassCancelRequestType(530)=1 only"),
        ("530=1|55=ABC|1=11", "530=1|532=0|58=Account(1) is allowed with MassCancelRequestType(530)=7 only"),
        ("530=1|55=NIX", "530=1|532=1|58=Symbol(55)=NIX is not traded here"),
        ("530=7|1=mine", "530=7|532=0|58=Account(1)=mine is not an account: send the account's number"),
    ] {
        expect_refusal("q", &format!("11=x|{request}"), &format!("35=r|11=x|37=NONE|531=0|{answer}"));
    }
    expect_refusal("q", "11=x|530=1", "35=3|371=55|373=1|372=q");
    expect_refusal("q", "11=x", "35=3|371=530|373=1|372=q");
    expect_refusal("q", "11=x|530=9", "35=3|371=530|373=5|372=q");
}

#[test]
fn a_status_request_with_an_unsupported_selection_is_refused() {
    for (request, answer) in [
        ("585=3|460=5", "380=0|58=MassStatusReqType(585) must be 1 (one security) or 7 (all orders)"),
        ("585=7|54=1", "380=0|58=Side(54) is not supported: both sides are meant"),
        ("585=7|55=ABC", "380=0|58=Symbol(55) is allowed with MassStatusReqType(585)=1 only"),
        ("585=1|55=NIX", "380=2|58=Symbol(55)=NIX is not traded here"),
    ] {
        expect_refusal("AF", &format!("584=x|{request}"), &format!("35=j|372=AF|379=x|{answer}"));
    }
    expect_refusal("AF", "584=x|585=1", "35=3|371=55|373=1|372=AF");
    expect_refusal("AF", "585=7", "35=3|371=584|373=1|372=AF");
    expect_refusal("AF", "584=x|585=9", "35=3|371=585|373=5|372=AF");
    expect_refusal("H", "11=x|55=ABC", "35=3|371=54|373=1|372=H");
    expect_refusal("H", &format!("11=x|55=ABC|54=1|790={}", "n".repeat(300)), "35=3|371=790|373=5|372=H");
    expect_refusal("H", "11=x|55=ABC|54=8|790=q", "35=j|372=H|379=x|380=0");
}

#[test]
fn a_side_that_is_not_supported_is_refused() {
    expect_refusal("D", "11=x|55=ABC|54=8|38=1|40=2|44=1", "35=8|150=8|39=8|103=11");
    expect_refusal("D", "11=x|55=ABC|54=Z|38=1|40=2|44=1", "35=3|371=54|373=5");
    expect_refusal("F", "11=x|41=y|55=ABC|54=8", "35=9|11=x|41=y|434=1");
}

#[test]
fn a_missing_field_is_named() {
    expect_refusal("D", "55=ABC|54=1|38=1|40=2|44=1", "35=3|371=11|373=1|372=D");
    expect_refusal("D", "11=x|54=1|38=1|40=2|44=1", "35=3|371=55|373=1|372=D");
    expect_refusal("F", "11=x|55=ABC|54=1", "35=3|371=41|373=1|372=F");
    expect_refusal("G", "11=x|41=y|55=ABC|54=1|38=1", "35=3|371=40|373=1|372=G");
}

#[test]
fn an_unsupported_message_type_gets_a_business_reject() {
    expect_refusal("R", "131=x", "35=j|380=3|372=R");
    expect_refusal("AE", "571=x", "35=j|380=3|372=AE");
}

#[test]
fn a_cancel_for_no_order_or_another_one_is_refused() {
    expect_refusal("F", "11=x|41=nix|55=ABC|54=1", "35=9|11=x|41=nix|37=NONE|39=8|434=1|102=1");
    let mut harness = expect_refusal("F", "11=x|41=before|55=ABC|54=2", "35=9|102=1|11=x");
    harness.order(0, "mine", 1, 1, "1.00");
    harness.send(0, "F", "11=y|41=mine|55=ABC|54=2");
    harness.send(0, "F", "11=z|41=mine|55=LOT|54=1");
    harness.send(0, "F", "11=good|41=mine|55=ABC|54=1");
    harness.settle();
    harness.expect_message(0, "150=0|11=mine");
    harness.expect_message(0, "35=9|11=y|41=mine|39=0|102=99");
    harness.expect_message(0, "35=9|11=z|41=mine|39=0|102=99");
    harness.expect_message(0, "35=9|11=good|41=mine|39=0|102=6");
}
