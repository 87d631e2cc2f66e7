//! The provider's rules, each as Stripe documents it.

use super::*;
use serde_json::json;

/// A Wednesday, 08:00 UTC.
const START: i64 = 1_798_012_800;

struct Test {
    provider: Provider,
    now: i64,
}

impl Test {
    fn new() -> Self {
        Self::with_schedule(PayOutSchedule::Manual)
    }

    fn with_schedule(schedule: PayOutSchedule) -> Self {
        let mut test = Self { provider: Provider::new("http://sandbox".to_owned(), schedule), now: START };
        test.wait(0);
        test
    }

    fn wait(&mut self, seconds: i64) {
        self.now += seconds;
        self.provider.advance(Time(self.now * 1000));
    }

    fn send(&mut self, method: &str, path: &str, form: &str, key: Option<&str>) -> Answer {
        let (params, idempotency_key) = (Params::parse(form), key.map(str::to_owned));
        self.provider.answer(&Request { method, path, params, idempotency_key, fails_after_work: false })
    }

    fn get(&mut self, path: &str, query: &str) -> Value {
        body(&self.send("GET", path, query, None))
    }

    fn post(&mut self, path: &str, form: &str) -> Value {
        body(&self.send("POST", path, form, None))
    }

    /// Returns the payment intent of a paid session.
    fn sell(&mut self, amount: i64, method: PaymentMethod) -> String {
        let session = self.post("/v1/checkout/sessions", &session_form(amount, "eur"));
        text(&self.provider.pay(&text(&session["id"]), method).unwrap()["payment_intent"])
    }

    /// The balance, which must be the sum of the listed transactions.
    fn balance(&mut self) -> i64 {
        let listed = self.get("/v1/balance_transactions", "limit=100");
        let sum = listed["data"].as_array().unwrap().iter().map(|line| line["net"].as_i64().unwrap()).sum();
        assert_eq!(self.get("/v1/balance", "")["available"][0]["amount"], sum);
        sum
    }

    fn link(&mut self, account: &str) -> String {
        let form = format!(
            "account={account}&type=account_onboarding&refresh_url=https://a/r&return_url=https://a/ok"
        );
        text(&self.post("/v1/account_links", &form)["url"]).rsplit('/').next().unwrap().to_owned()
    }
}

fn body(answer: &Answer) -> Value {
    serde_json::from_str(&answer.body).unwrap()
}

fn text(value: &Value) -> String {
    value.as_str().unwrap_or_else(|| panic!("{value} is no string")).to_owned()
}

fn session_form(amount: i64, currency: &str) -> String {
    let price = "line_items[0][price_data]";
    format!(
        "mode=payment&line_items[0][quantity]=1&{price}[currency]={currency}&{price}[unit_amount]={amount}\
         &{price}[product_data][name]=Tea"
    )
}

#[test]
fn an_error_is_repeated_under_its_key_for_a_day() {
    let mut test = Test::new();
    let form = "amount=500&currency=eur";
    let first = test.send("POST", "/v1/payouts", form, Some("k"));
    assert_eq!(body(&first)["error"]["code"], "balance_insufficient");
    test.sell(10_000, PaymentMethod::Card);
    test.wait(DAY_SECONDS - 1);
    assert_eq!(test.send("POST", "/v1/payouts", form, Some("k")), Answer { is_replayed: true, ..first });
    let other = test.send("POST", "/v1/payouts", "amount=501&currency=eur", Some("k"));
    assert_eq!(body(&other)["error"]["type"], "idempotency_error");
    test.wait(1);
    assert_eq!(test.send("POST", "/v1/payouts", form, Some("k")).status, 200);
}

#[test]
fn a_request_that_fails_validation_leaves_its_key_unused() {
    let mut test = Test::new();
    let form = session_form(500, "eur");
    let rejected = test.send("POST", "/v1/checkout/sessions", &format!("{form}&colour=red"), Some("k"));
    assert_eq!(body(&rejected)["error"]["code"], "parameter_unknown");
    assert_eq!(test.send("POST", "/v1/checkout/sessions", &form, Some("k")).status, 200);
}

#[test]
fn a_stored_500_does_not_tell_whether_the_work_was_done() {
    for is_executed in [false, true] {
        let mut test = Test::new();
        let form = format!("payment_intent={}&amount=100", test.sell(1000, PaymentMethod::Card));
        test.provider.planned_errors.push(PlannedError { path: "/v1/refunds".to_owned(), is_executed });
        for is_replayed in [false, true] {
            let answer = test.send("POST", "/v1/refunds", &form, Some("k"));
            assert_eq!(
                (answer.status, answer.should_retry, answer.is_replayed),
                (500, Some(false), is_replayed)
            );
        }
        assert_eq!(test.provider.refunds.len(), usize::from(is_executed));
    }
}

#[test]
fn sessions_have_limits_of_time_and_amount() {
    let mut test = Test::new();
    for (seconds, is_valid) in [(1799, false), (1800, true), (DAY_SECONDS, true), (DAY_SECONDS + 1, false)] {
        let form = format!("{}&expires_at={}", session_form(500, "eur"), START + seconds);
        assert_eq!(test.post("/v1/checkout/sessions", &form)["error"].is_null(), is_valid, "{seconds}");
    }
    test.wait(1800);
    assert_eq!(test.get("/v1/checkout/sessions", "status=expired")["data"].as_array().unwrap().len(), 1);
    for (amount, currency, is_valid) in [
        (49, "eur", false),
        (50, "eur", true),
        (30, "gbp", true),
        (100_000_000, "usd", false),
        (i64::MAX, "usd", false),
        (5124, "kwd", false),
        (5120, "kwd", true),
        (550, "isk", false),
        (500, "xau", false),
    ] {
        let answer = test.post("/v1/checkout/sessions", &session_form(amount, currency));
        assert_eq!(answer["error"].is_null(), is_valid, "{amount} {currency}: {answer}");
    }
}

#[test]
fn a_refund_can_fail_after_it_has_succeeded_and_a_dispute_ends_refunds() {
    let mut test = Test::new();
    let payment = test.sell(10_000, PaymentMethod::Card);
    let refund =
        |test: &mut Test, more: &str| test.post("/v1/refunds", &format!("payment_intent={payment}{more}"));
    let first = refund(&mut test, "&amount=3000");
    assert_eq!(
        (&first["status"], &first["currency"], test.balance()),
        (&json!("succeeded"), &json!("eur"), 6825)
    );
    assert!(refund(&mut test, "&amount=7001")["error"].is_object());
    test.provider.end_refund(&text(&first["id"]), Some("lost_or_stolen_card")).unwrap();
    assert_eq!(test.balance(), 9825);

    test.provider.planned_refund = Some(PlannedRefund::Pending);
    assert_eq!(refund(&mut test, "")["amount"], 10_000);
    let dispute = test.provider.open_dispute(&payment, None).unwrap();
    let listed = test.get("/v1/refunds", &format!("payment_intent={payment}"));
    assert_eq!(listed["data"][0]["failure_reason"], "charge_for_pending_refund_disputed");
    assert_eq!(refund(&mut test, "")["error"]["code"], "charge_disputed");
    assert_eq!(test.balance(), 9825 - 11_500);
    test.provider.close_dispute(&text(&dispute["id"]), true, None).unwrap();
    assert_eq!(test.balance(), 9825 - 1500, "the fee is not returned");
}

#[test]
fn a_bank_transfer_and_its_refund_take_time() {
    let mut test = Test::new();
    let form = format!("payment_intent={}", test.sell(1000, PaymentMethod::BankTransfer));
    assert!(test.post("/v1/refunds", &form)["error"].is_object());
    test.wait(2);
    assert_eq!(test.post("/v1/refunds", &form)["status"], "pending");
    test.wait(2);
    assert_eq!(test.get("/v1/refunds", "")["data"][0]["status"], "succeeded");
}

#[test]
fn sellers_are_paid_by_transfer_after_onboarding() {
    let mut test = Test::new();
    test.sell(10_000, PaymentMethod::Card);
    let account =
        text(&test.post("/v1/accounts", "type=express&capabilities[transfers][requested]=true")["id"]);
    let form = |amount: i64| format!("amount={amount}&currency=eur&destination={account}");
    assert_eq!(
        test.post("/v1/transfers", &form(100))["error"]["code"],
        "insufficient_capabilities_for_transfer"
    );

    let refresh = Ok(Onboarding::Redirect("https://a/r".to_owned()));
    let late = test.link(&account);
    test.wait(300);
    assert_eq!(test.provider.open_link(&late), refresh);
    let link = test.link(&account);
    assert_eq!(test.provider.open_link(&link), Ok(Onboarding::Form { account: account.clone() }));
    assert_eq!(test.provider.open_link(&link), refresh);
    assert_eq!(test.provider.submit_link(&link).unwrap(), "https://a/ok");
    let event = test.provider.take_changes().iter().rev().find_map(Change::webhook_body).unwrap();
    assert_eq!(serde_json::from_str::<Value>(&event).unwrap()["account"], account);

    assert_eq!(test.post("/v1/payouts", &form(100))["error"]["code"], "resource_missing");
    assert_eq!(test.post("/v1/transfers", &form(10_000))["error"]["code"], "balance_insufficient");
    let path = format!("/v1/transfers/{}", text(&test.post("/v1/transfers", &form(9000))["id"]));
    let reversals = format!("{path}/reversals");
    assert_eq!(test.post(&reversals, "amount=1000")["amount"], 1000);
    assert!(test.post(&reversals, "amount=8001")["error"].is_object());
    assert_eq!((test.get(&path, "")["amount_reversed"].as_i64(), test.balance()), (Some(1000), 1825));
    assert_eq!(test.post(&reversals, "")["amount"], 8000);
    assert_eq!(test.get(&path, "")["reversals"]["data"], test.get(&reversals, "")["data"]);
}

#[test]
fn lists_are_paged_filtered_and_expanded() {
    let mut test = Test::new();
    for amount in [100, 200, 300] {
        test.sell(amount, PaymentMethod::Card);
        test.wait(10);
    }
    let path = "/v1/balance_transactions";
    let first = test.get(path, "limit=2&expand[]=data.source");
    assert_eq!((&first["data"][1]["source"]["amount"], &first["has_more"]), (&json!(200), &json!(true)));
    let rest = test.get(path, &format!("starting_after={}", text(&first["data"][1]["id"])));
    assert_eq!((&rest["data"][0]["amount"], &rest["has_more"]), (&json!(100), &json!(false)));
    let query = format!("created[gte]={}&types[]=charge.succeeded&types[]=refund.created", START + 10);
    assert_eq!(test.get("/v1/events", &query)["data"].as_array().unwrap().len(), 2);
}

#[test]
fn a_schedule_sweeps_the_balance_and_a_report_does_not() {
    for (schedule, days) in
        [(PayOutSchedule::Daily, 1), (PayOutSchedule::Weekly, 5), (PayOutSchedule::Monthly, 9)]
    {
        let mut test = Test::with_schedule(schedule);
        test.sell(10_000, PaymentMethod::Card);
        test.wait((days - 1) * DAY_SECONDS);
        assert_eq!(test.provider.report().unwrap().split(|byte| *byte == b'\n').count(), 3);
        assert_eq!(test.balance(), 9825, "{schedule:?}");
        test.wait(DAY_SECONDS);
        assert_eq!(test.balance(), 0, "{schedule:?}");
    }
}

#[test]
fn the_journal_restores_objects_keys_and_timers() {
    let mut test = Test::new();
    test.sell(10_000, PaymentMethod::Card);
    let form = "amount=500&currency=eur&destination=ba_returned";
    let first = test.send("POST", "/v1/payouts", form, Some("k"));
    let journal = serde_json::to_string(&test.provider.take_changes()).unwrap();

    let mut test = Test::new();
    serde_json::from_str::<Vec<Change>>(&journal)
        .unwrap()
        .into_iter()
        .for_each(|change| test.provider.apply(change));
    assert_eq!(test.send("POST", "/v1/payouts", form, Some("k")).body, first.body);
    assert_eq!(test.balance(), 9325);
    test.wait(3);
    assert_eq!(test.balance(), 9825);
}

#[test]
fn a_journal_of_version_0_2_keeps_its_ids_keys_and_amounts() {
    let form = |form: &str| json!(Params::parse(form));
    let lines = [
        json!({"Session": {
            "id": "cs_1", "key": "c-1/1", "form": form(&session_form(8000, "eur")), "amount": 8000, "created": START,
            "expires_at": START + 3600, "status": "complete", "payment_status": "paid", "bank_pays_at": null,
        }}),
        json!({"Refund": {"id": "re_1", "key": "r", "form": form("payment_intent=pi_1"), "amount": 50, "created": START}}),
        json!({"PayOut": {"id": "po_1", "key": "p", "form": form("amount=1000&currency=eur&destination=ba_1"), "created": START}}),
        json!({"Dispute": {"id": "dp_1", "payment": "pi_1", "amount": 8000, "currency": "eur", "created": START, "status": "won"}}),
    ];
    let mut test = Test::new();
    for line in lines {
        let Ok(crate::Entry::Single(change)) = serde_json::from_value(line) else { panic!("unreadable") };
        test.provider.apply_old(&change);
    }
    test.wait(60);
    assert_eq!(body(&test.send("POST", "/v1/refunds", "payment_intent=pi_1", Some("r")))["id"], "re_1");
    assert_eq!(test.get("/v1/payouts/po_1", "")["status"], "paid");
    assert_eq!(test.get("/v1/balance_transactions/txn_ch_1", "")["fee"], 145);
    assert_eq!(test.balance(), 8000 - 145 - 50 - 1000);
}
