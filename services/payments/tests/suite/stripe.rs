//! Stripe's protocol: what its answers mean.

use payments::dispute::DisputeStatus;
use payments::money::{Amount, Currency};
use payments::pay_in::{Action, Input, SessionState};
use payments::pay_out::{self, PayOut, ProviderState};
use payments::provider::stripe::Stripe;
use payments::provider::{Answer, Listing, Provider, Report, Response};
use payments::time::Time;
use serde_json::{Value, json};

fn page(checkout: &str, status: &str, payment_status: &str) -> Value {
    json!({
        "id": format!("cs_{checkout}"), "status": status, "payment_status": payment_status, "amount_total": 1250, "currency": "eur",
        "client_reference_id": checkout, "metadata": {"checkout_id": checkout, "session": "1"}, "payment_intent": null, "url": null,
    })
}

fn answer(action: &Action, status: u16, body: &Value) -> Answer {
    let response = Response { status, retry_after: None, body: body.to_string().into_bytes() };
    Stripe::new(Vec::new()).answer("c-1", action, &response)
}

#[test]
fn a_page_of_another_checkout_is_never_taken_for_ours() {
    let other = page("c-2", "complete", "paid");
    let list = json!({"data": [page("c-1", "open", "unpaid"), other], "has_more": true});
    let response = Response { status: 200, retry_after: None, body: list.to_string().into_bytes() };
    let listed = Stripe::new(Vec::new()).read_sweep(Listing::Pages, &response).expect("a list");
    let checkouts: Vec<_> = listed.events.iter().map(|(event, _)| event.checkout.as_deref()).collect();
    assert_eq!((checkouts, listed.next.as_deref()), (vec![Some("c-1"), Some("c-2")], Some("cs_c-2")));
    let ask = Action::AskSession { number: 1, token: "cs_c-1".to_owned() };
    assert!(matches!(answer(&ask, 200, &other), Answer::Input(Input::Unanswered { .. })));
}

#[test]
fn only_the_provider_itself_can_refuse() {
    let ask = Action::AskSession { number: 1, token: "cs_c-1".to_owned() };
    let refusal = json!({"error": {"message": "No such checkout.session"}});
    assert!(matches!(answer(&ask, 404, &refusal), Answer::Input(Input::Refused { .. })));
    // A proxy, a wrong key, too many requests, a fault: the payment may go on.
    for (status, body) in
        [(404, json!("not found")), (401, refusal.clone()), (429, refusal.clone()), (500, refusal)]
    {
        assert!(matches!(answer(&ask, status, &body), Answer::Input(Input::Unanswered { .. })), "{status}");
    }
}

#[test]
fn a_page_that_cannot_be_closed_is_asked_for_its_state() {
    let expire = Action::ExpireSession { number: 1, token: "cs_c-1".to_owned() };
    let refusal = json!({"error": {"message": "Only open sessions can be expired"}});
    assert!(matches!(answer(&expire, 400, &refusal), Answer::Next(next) if next.path.contains("cs_c-1")));
    for (status, paid, state) in
        [("expired", "unpaid", SessionState::Expired), ("complete", "paid", SessionState::Paid)]
    {
        let found = answer(&expire, 200, &page("c-1", status, paid));
        assert!(matches!(found, Answer::Input(Input::Session(report)) if report.state == state));
    }
    assert!(matches!(
        answer(&expire, 200, &page("c-1", "open", "unpaid")),
        Answer::Input(Input::Unanswered { .. })
    ));
}

fn payout(id: &str, status: &str) -> Value {
    json!({
        "id": format!("po_{id}"), "object": "payout", "status": status, "amount": 1250, "currency": "eur", "created": 1_798_000_000,
        "destination": "ba_1", "metadata": {"pay_out_id": id, "account": "alice"}, "failure_message": null, "failure_code": null,
    })
}

#[test]
fn a_pay_out_is_found_by_our_reference_and_sent_with_its_key() {
    let eur = Currency::from_code("EUR").expect("a currency");
    let amount = Amount::parse("12.50").expect("an amount");
    let names = ["p-1", "alice", "ba_1"].map(str::to_owned);
    let [id, account, destination] = names;
    let pay_out = PayOut::new(id, account, amount, eur, destination, Time(1_798_000_000_000));
    let stripe = Stripe::new(Vec::new());
    let send = pay_out::Action::Send { key: "pay-out/p-1".to_owned() };
    let request = stripe.pay_out_request(&pay_out, &send);
    assert!(request.headers.contains(&("Idempotency-Key", "pay-out/p-1".to_owned())));
    assert_eq!(
        request.form,
        "amount=1250&currency=eur&destination=ba_1&metadata%5Bpay_out_id%5D=p-1&metadata%5Baccount%5D=alice"
    );
    let answer = |action: &pay_out::Action, status, body: &Value| {
        let response = Response { status, retry_after: None, body: body.to_string().into_bytes() };
        stripe.pay_out_answer(&pay_out, action, &response)
    };
    let list = |items: &[Value], has_more| json!({"data": items, "has_more": has_more});
    let find = pay_out::Action::Find;
    // The provider's account has pay-outs of others, and some without our metadata.
    let others = [payout("p-2", "paid"), json!({"id": "po_x", "status": "paid", "metadata": {}})];
    assert_eq!(answer(&find, 200, &list(&others, false)), Answer::Input(pay_out::Input::Unknown));
    assert!(
        matches!(answer(&find, 200, &list(&others, true)), Answer::Next(next) if next.path.contains("starting_after=po_x"))
    );
    for (status, state) in [
        ("pending", ProviderState::Pending),
        ("in_transit", ProviderState::Pending),
        ("paid", ProviderState::Paid),
        ("canceled", ProviderState::Failed),
        ("failed", ProviderState::Failed),
    ] {
        let found = answer(&find, 200, &list(&[others[0].clone(), payout("p-1", status)], true));
        let Answer::Input(pay_out::Input::Report(report)) = found else { panic!("it is known") };
        assert_eq!((report.state, report.token.as_str(), report.amount), (state, "po_p-1", amount));
    }
    let refusal =
        |code: &str| json!({"error": {"type": "invalid_request_error", "code": code, "message": "no"}});
    let refused = answer(&send, 400, &refusal("resource_missing"));
    assert!(matches!(refused, Answer::Input(pay_out::Input::SendRefused(_))));
    // The provider's balance may suffice tomorrow.
    let later = answer(&send, 400, &refusal("balance_insufficient"));
    assert!(matches!(later, Answer::Input(pay_out::Input::Unanswered { .. })));
}

#[test]
fn a_dispute_has_its_fee_once_the_money_was_withdrawn() {
    let stripe = Stripe::new(Vec::new());
    let event = |status: &str, transactions: &Value| {
        let object = json!({
            "id": "dp_1", "object": "dispute", "status": status, "amount": 1250, "currency": "eur", "created": 1_798_000_000,
            "payment_intent": "pi_1", "charge": "ch_1", "reason": "fraudulent", "metadata": {},
            "evidence_details": {"due_by": 1_799_000_000}, "balance_transactions": transactions,
        });
        let event = json!({"id": "evt_1", "type": "charge.dispute.updated", "data": {"object": object}});
        match stripe.read_event(event.to_string().as_bytes()).map(|event| event.report) {
            Ok(Some(Report::Dispute(report))) => report,
            other => panic!("{other:?}"),
        }
    };
    let withdrawn = json!([{"amount": -1250, "fee": 1500, "currency": "eur"}]);
    let returned = json!([{"amount": -1250, "fee": 1500, "currency": "eur"}, {"amount": 1250, "fee": -1500, "currency": "eur"}]);
    let foreign = json!([{"amount": -1400, "fee": 1500, "currency": "usd"}]);
    for (status, transactions, state, fee) in [
        ("warning_needs_response", &json!([]), DisputeStatus::Inquiry, None),
        ("warning_closed", &json!([]), DisputeStatus::InquiryClosed, None),
        ("needs_response", &withdrawn, DisputeStatus::EvidenceDue, Some("15")),
        ("under_review", &foreign, DisputeStatus::UnderReview, Some("0")),
        ("lost", &withdrawn, DisputeStatus::Lost, Some("15")),
        ("won", &returned, DisputeStatus::Won, Some("15")),
    ] {
        let report = event(status, transactions);
        let fee = fee.map(|fee| Amount::parse(fee).expect("an amount"));
        assert_eq!((report.status, report.fee), (state, fee), "{status}");
        assert_eq!((report.payment.as_str(), report.evidence_due), ("pi_1", Some(Time(1_799_000_000_000))));
    }
    let request = stripe.sweep(Listing::Disputes, Time(1_798_000_000_000), Some("dp_1"));
    assert!(request.path.starts_with("/v1/disputes?created%5Bgte%5D=1797999700"), "{}", request.path);
}
