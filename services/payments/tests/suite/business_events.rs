//! Ordinary business events against a provider with Stripe's rules: other programs and callers, failed refunds, the
//! dashboard, connected accounts, and restored backups. Each ends with the wallet and the database in agreement.

use crate::support::world::{OTHER_TOKEN, PAY_OUT_CALLERS, World, amount, json_of, pause};
use payments::database::Connection;
use serde_json::{Value, json};
use test_support::wait::Deadline;

const PAY_OUTS: &str = "[pay_out]\nafter = \"0d\"\n";

async fn start(settings: &str) -> World {
    let world = World::start(&[], settings).await;
    world.open_accounts(&["alice", "bob", "market"]).await;
    world
}

fn checkout(id: &str, orders: &[(&str, &str, &str)]) -> Value {
    let order = |(id, seller, amount): &(&str, &str, &str)| json!({"payment_order_id": id, "seller_account": seller, "amount": amount, "currency": "EUR"});
    json!({"checkout_id": id, "payment_orders": orders.iter().map(order).collect::<Vec<_>>()})
}

/// Waits for a condition, for a minute at the most.
async fn until(world: &World, what: &str, holds: impl AsyncFn() -> bool) {
    let deadline = Deadline::start();
    while deadline.is_ahead() {
        if holds().await {
            return;
        }
        pause().await;
    }
    panic!("{what} does not happen: {}", world.log());
}

impl World {
    async fn post(&self, path: &str, body: &Value) -> (u16, Value) {
        let response = self.ask("POST", path, &body.to_string()).await;
        (response.status, json_of(&response))
    }

    async fn as_other(&self, method: &str, path: &str, body: &Value) -> (u16, Value) {
        let (url, token) = (format!("http://{}{path}", self.service), format!("Bearer {OTHER_TOKEN}"));
        let response =
            self.http.send(method, &url, &[("authorization", &token)], body.to_string()).await.unwrap();
        (response.status, json_of(&response))
    }

    /// Sends a checkout, and returns the provider's page as Stripe's API shows it.
    async fn open(&self, body: &Value) -> Value {
        let (status, answer) = self.post("/v1/payments", body).await;
        assert_eq!(status, 201, "{answer}");
        let path = self.payment_path(body["checkout_id"].as_str().unwrap()).await;
        until(self, "a page", async || self.ask("GET", &path, "").await.status == 303).await;
        let page = self.location(&path).await;
        self.at_provider(&format!("checkout/sessions/{}", page.rsplit('/').next().unwrap())).await
    }

    async fn location(&self, path: &str) -> String {
        let url = format!("http://{}{path}", self.service);
        let (_, headers) = self.http.send_for_headers("GET", &url, &[], String::new()).await.unwrap();
        headers["location"].to_str().unwrap().to_owned()
    }

    async fn at_provider(&self, path: &str) -> Value {
        let url = format!("http://{}/v1/{path}", self.sandbox);
        let deadline = Deadline::start();
        while deadline.is_ahead() {
            let response = self
                .http
                .send("GET", &url, &[("authorization", "Bearer sandbox-key")], String::new())
                .await
                .unwrap();
            if response.status != 429 {
                return json_of(&response);
            }
            pause().await;
        }
        panic!("the provider stays busy");
    }

    async fn press(&self, page: &Value, form: &str) {
        let answer =
            self.http.send("POST", page["url"].as_str().unwrap(), &[], form.to_owned()).await.unwrap();
        assert_eq!(answer.status, 303);
    }

    async fn refunds(&self, order: &str) -> Vec<String> {
        let order = self.get(&format!("/v1/payment-orders/{order}")).await;
        let text = |refund: &Value| {
            format!("{} {}", refund["amount"].as_str().unwrap(), refund["refund_status"].as_str().unwrap())
        };
        order["refunds"].as_array().unwrap().iter().map(text).collect()
    }

    async fn wait_for_refunds(&self, order: &str, expected: &[&str]) {
        until(self, &format!("{expected:?}"), async || self.refunds(order).await == expected).await;
    }

    async fn last_refund(&self) -> String {
        self.at_provider("refunds").await["data"][0]["id"].as_str().unwrap().to_owned()
    }

    /// Gives a seller a connected account that can receive money.
    async fn onboard(&self, account: &str) -> String {
        let urls =
            json!({"return_url": "https://shop.example/done", "refresh_url": "https://shop.example/again"});
        let (status, link) = self.post(&format!("/v1/accounts/{account}/onboarding"), &urls).await;
        assert_eq!(status, 201, "{link}");
        self.press(&link, "").await;
        link["connected_account"].as_str().unwrap().to_owned()
    }

    fn sql(&self, sql: &str) {
        Connection::open(self.directory.path().join("payments.db").to_str().unwrap())
            .unwrap()
            .batch(sql)
            .unwrap();
    }

    fn back_up(&self) {
        self.sql(&format!("VACUUM INTO '{}'", self.directory.path().join("backup.db").display()));
    }

    /// Restores the backup while the service is stopped.
    fn restore(&mut self) {
        self.stop(1);
        let path = |name| self.directory.path().join(name);
        for name in ["payments.db-wal", "payments.db-shm"] {
            let _ = std::fs::remove_file(path(name));
        }
        std::fs::copy(path("backup.db"), path("payments.db")).unwrap();
        self.restart(1);
    }

    fn mismatches(&self) -> usize {
        self.output(&["mismatches"]).lines().skip(1).count()
    }

    /// Nothing waits for an operator, and the wallet has what the database says.
    async fn assert_at_rest(&self) {
        let path = self.directory.path().join("payments.db");
        let is_idle = async || {
            let sql = "SELECT 'x' FROM ledger_entry WHERE confirmed_at IS NULL UNION SELECT 'x' FROM payment_event WHERE due_at <= $1
                UNION SELECT 'x' FROM pay_out WHERE due_at <= $1 UNION SELECT 'x' FROM dispute WHERE due_at <= $1
                UNION SELECT 'x' FROM debtor WHERE due_at <= $1";
            let now = payments::time::Time(
                std::time::UNIX_EPOCH.elapsed().unwrap().as_millis().try_into().unwrap(),
            );
            Connection::open(path.to_str().unwrap()).unwrap().query(sql, &[now.into()]).unwrap().is_empty()
        };
        until(self, "the end of all work", is_idle).await;
        assert_eq!(self.output(&["list", "--stopped"]), "");
        assert!(self.output(&["compare"]).contains(" 0 differences"));
    }
}

#[tokio::test]
async fn pages_of_other_programs_are_neither_credited_nor_refunded() {
    let world = start("").await;
    let page = world.open(&checkout("1001", &[("o-1", "alice", "500.00")])).await;
    let same_ids = "client_reference_id=1001&metadata[checkout_id]=1001&metadata[session]=1";
    for form in ["result=setup", "amount=50000", "amount=7500"] {
        world.dashboard("foreign-session", &format!("{form}&{same_ids}")).await;
    }
    let path = world.directory.path().join("payments.db");
    let sql = "SELECT webhook_id FROM webhook WHERE content LIKE '%checkout.session.completed%' AND handled_at IS NOT NULL";
    let received = || Connection::open(path.to_str().unwrap()).unwrap().query(sql, &[]).unwrap().len();
    until(&world, "their webhooks", async || received() == 3).await;
    world.assert_at_rest().await;
    assert_eq!(world.get("/v1/checkouts/1001").await["checkout_status"], "OPEN");
    world.press(&page, "result=pay").await;
    world.wait_for_balance("alice", "500").await;
    world.assert_at_rest().await;
    assert_eq!(world.at_provider("refunds").await["data"], json!([]));
}

#[tokio::test]
async fn an_id_means_one_thing_at_each_address() {
    let world = start("").await;
    world.open(&checkout("1", &[("1", "alice", "300.00"), ("2", "bob", "200.00")])).await;
    let page = world.open(&checkout("2", &[("3", "bob", "5.00")])).await;
    assert_eq!(page["amount_total"], 500);
    assert_eq!(world.ask("GET", "/pay/3", "").await.status, 404);
    assert_eq!(world.get("/v1/payment-orders/2").await["amount"], "200.00");
    assert_eq!(world.get("/v1/checkouts/2").await["payment_orders"][0]["amount"], "5.00");
    assert_eq!(world.get("/v1/payments/2").await["code"], "ambiguousId");
    assert_eq!(world.get("/v1/payments/1").await["checkout_status"], "OPEN");
    let refusal = world.run(&["give-up", "2"]);
    assert!(String::from_utf8_lossy(&refusal.stderr).contains("checkout/2 or order/2"));
    assert!(world.output(&["show", "order/2"]).starts_with("checkout 1 "));
}

#[tokio::test]
async fn callers_touch_neither_the_services_accounts_nor_each_others_payments() {
    let mut world = start(PAY_OUTS).await;
    world.sell("c-1", "alice", "100.00", Value::Null).await;
    let pay_out = |account| json!({"pay_out_id": "p-1", "account": account, "amount": "5.00", "currency": "EUR", "destination": "ba_1"});
    for account in ["payments-fees", "payments-bank", "payments-debts", "payments-held", "clearing-sandbox"] {
        assert_eq!(world.post("/v1/pay-outs", &pay_out(account)).await.1["code"], "reservedAccount");
        assert_eq!(
            world.post("/v1/payments", &checkout("c-2", &[("o-2", account, "5.00")])).await.1["code"],
            "reservedAccount"
        );
    }
    assert_eq!(world.post("/v1/pay-outs", &pay_out("alice")).await.0, 201);
    let refund = json!({"refund_id": "r-1", "amount": "1.00"});
    for (method, path, body, status) in [
        ("GET", "/v1/payments/c-1", &Value::Null, 404),
        ("GET", &format!("/v1/payments/{}", world.payment_of("c-1")), &Value::Null, 404),
        ("GET", "/v1/payment-orders/c-1-0", &Value::Null, 404),
        ("GET", "/v1/pay-outs/p-1", &Value::Null, 404),
        ("POST", "/v1/checkouts/c-1/cancel", &Value::Null, 404),
        ("POST", "/v1/payments/c-1-0/refunds", &refund, 404),
        ("POST", "/v1/pay-outs/p-1/reversals", &json!({"reversal_id": "v-1"}), 404),
        ("POST", "/v1/payments", &checkout("c-1", &[("c-1-0", "alice", "100.00")]), 422),
        ("POST", "/v1/pay-outs", &pay_out("alice"), 422),
    ] {
        assert_eq!(world.as_other(method, path, body).await.0, status, "{path}");
    }
    assert_eq!(world.as_other("GET", "/v1/checkouts", &Value::Null).await.1["checkouts"], json!([]));

    world.stop(1);
    let path = world.directory.path().join("payments.toml");
    std::fs::write(
        &path,
        format!("admin_callers = [\"other\"]\n{}", std::fs::read_to_string(&path).unwrap()),
    )
    .unwrap();
    world.restart(1);
    world.get("/v1/checkouts").await;
    assert_eq!(world.as_other("POST", "/v1/payments/c-1-0/refunds", &refund).await.0, 201);
}

#[tokio::test]
async fn of_several_callers_only_named_ones_link_read_and_pay_out_sellers() {
    let mut world = start(PAY_OUTS).await;
    world.sell("c-1", "alice", "100.00", Value::Null).await;
    world.stop(1);
    world.edit("payments.toml", |text| text.replace(PAY_OUT_CALLERS, ""));
    for command in ["check", "serve"] {
        let output = world.run(&[command]);
        let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        assert!(!output.status.success() && text.contains("callers = [\"NAME\"]"), "{command}: {text}");
    }

    let link =
        json!({"return_url": "https://shop.example/done", "refresh_url": "https://shop.example/again"});
    let pay_out = json!({"pay_out_id": "p-1", "account": "alice", "amount": "5.00", "currency": "EUR", "destination": "ba_1"});
    let statuses = async |world: &World| {
        [
            world.as_other("GET", "/v1/accounts/alice", &Value::Null).await.0,
            world.as_other("POST", "/v1/pay-outs", &pay_out).await.0,
            world.as_other("POST", "/v1/accounts/alice/onboarding", &link).await.0,
        ]
    };
    world.edit("payments.toml", |text| format!("{text}callers = [\"shop\"]\n"));
    world.restart(1);
    world.get("/v1/accounts/alice").await;
    assert_eq!(statuses(&world).await, [403; 3]);

    world.stop(1);
    world.edit("payments.toml", |text| format!("admin_callers = [\"other\"]\n{text}"));
    world.restart(1);
    world.get("/v1/accounts/alice").await;
    assert_eq!(statuses(&world).await, [200, 201, 201]);
}

#[tokio::test]
async fn amounts_that_the_provider_cannot_move_are_refused_before_money_moves() {
    let world = start("").await;
    assert_eq!(
        world.post("/v1/payments", &checkout("c-0", &[("o", "alice", "0.49")])).await.1["code"],
        "amountTooSmall"
    );
    for (id, currency, price, part) in
        [("c-1", "MGA", "50000.00", "100.50"), ("c-2", "KWD", "50.000", "1.005"), ("c-3", "EUR", "5.00", "")]
    {
        world.sell(id, "alice", price, json!({"currency": currency})).await;
        let (status, answer) = world
            .post(&format!("/v1/payments/{id}-0/refunds"), &json!({"refund_id": "r-1", "amount": part}))
            .await;
        assert_eq!((status, &answer["field"]), (400, &json!("amount")), "{currency}");
        assert!(world.refunds(&format!("{id}-0")).await.is_empty());
    }
}

#[tokio::test]
async fn a_refund_that_fails_ends_and_its_money_returns_to_those_who_paid() {
    let settings = "[pay_out]\nafter = \"7d\"\nheld_above = \"70\"\n[commission]\naccount = \"market\"\nshare = \"10%\"\n";
    let world = start(settings).await;
    world.sell("c-1", "alice", "100.00", Value::Null).await;
    let refund = async |id: &str| world.post("/v1/payments/c-1-0/refunds", &json!({"refund_id": id})).await.0;
    let has_all_back = async || {
        for (account, balance) in [("alice", "70"), ("market", "10"), ("payments-held", "20")] {
            world.wait_for_balance(account, balance).await;
        }
        world.assert_at_rest().await;
        assert_eq!(world.get("/v1/payments/c-1-0").await["held_amount"], "20.00");
    };
    world.dashboard("next-refund", "result=refuse").await;
    assert_eq!(refund("r-1").await, 201);
    world.wait_for_refunds("c-1-0", &["100.00 FAILED"]).await;
    has_all_back().await;
    assert!(world.get("/v1/payments/c-1-0").await["refunds"][0]["failure_reason"].is_string());

    // The shop tries again. The buyer's bank returns this one later.
    assert_eq!(refund("r-2").await, 201);
    world.wait_for_refunds("c-1-0", &["100.00 FAILED", "100.00 DONE"]).await;
    assert_eq!(world.balance("alice").await, amount("0"));
    world.dashboard(&format!("refunds/{}", world.last_refund().await), "result=fail").await;
    world.wait_for_refunds("c-1-0", &["100.00 FAILED", "100.00 FAILED"]).await;
    has_all_back().await;
    for (command, expected) in [("resend", "c-1 is resumed\n"), ("give-up", "c-1 is given up\n")] {
        assert_eq!(world.output(&[command, "c-1"]), expected);
        has_all_back().await;
    }
    assert_eq!(world.at_provider("refunds").await["data"].as_array().unwrap().len(), 1);
    // The money is as recent as before.
    let pay_out = json!({"pay_out_id": "p-1", "account": "alice", "amount": "1.00", "currency": "EUR", "destination": "ba_1"});
    world.post("/v1/pay-outs", &pay_out).await;
    world.wait_for("/v1/pay-outs/p-1", "pay_out_status", "REFUSED").await;
    world.output(&["reconcile", "--fetch"]);
}

#[tokio::test]
async fn a_refund_that_crosses_a_dispute_is_paid_once() {
    let world = start("").await;
    world.sell("c-0", "alice", "500.00", Value::Null).await;
    world.sell("c-1", "alice", "100.00", Value::Null).await;
    world.dashboard("next-refund", "result=pending").await;
    world.post("/v1/payments/c-1-0/refunds", &json!({"refund_id": "r-1"})).await;
    world.wait_for_refunds("c-1-0", &["100.00 PENDING"]).await;
    world.decide(&world.payment_of("c-1"), "open").await;
    world.wait_for_refunds("c-1-0", &["100.00 FAILED"]).await;
    world.wait_for_balance("payments-fees", "15").await;
    world.assert_at_rest().await;
    assert_eq!(world.balance("alice").await, amount("485"));
}

#[tokio::test]
async fn a_dispute_is_taken_from_those_who_received_the_money() {
    for (setting, seller, marketplace) in [("", "435", "50"), ("kept_after_dispute = true", "425", "60")] {
        let world = start(&format!("[commission]\naccount = \"market\"\nshare = \"10%\"\n{setting}\n")).await;
        world.sell("c-0", "alice", "500.00", Value::Null).await;
        let page =
            world.open(&checkout("c-1", &[("o-1", "alice", "100.00"), ("o-2", "bob", "100.00")])).await;
        world.press(&page, "result=pay").await;
        world.wait_for_balance("bob", "90").await;
        world.post("/v1/payments/o-2/refunds", &json!({"refund_id": "r-1"})).await;
        world.wait_for_refunds("o-2", &["100.00 DONE"]).await;
        // The buyer disputes what was not refunded.
        world.decide(&world.payment_of("c-1"), "open&amount=10000").await;
        world.wait_for_balance("payments-fees", "15").await;
        world.assert_at_rest().await;
        let expected = [amount(seller), amount("0"), amount(marketplace)];
        assert_eq!(
            [world.balance("alice").await, world.balance("bob").await, world.balance("market").await],
            expected
        );

        let dispute = world.at_provider("disputes").await["data"][0]["id"].as_str().unwrap().to_owned();
        world.decide(&dispute, "won").await;
        world.wait_for_balance("alice", "525").await;
        world.wait_for_balance("market", "60").await;
        world.assert_at_rest().await;
    }
}

#[tokio::test]
async fn a_dashboard_refund_is_taken_from_the_sellers_and_what_they_lack_is_a_debt() {
    let world = start(PAY_OUTS).await;
    let page = world.open(&checkout("c-1", &[("o-1", "alice", "75.00"), ("o-2", "bob", "25.00")])).await;
    world.press(&page, "result=pay").await;
    world.wait_for_balance("bob", "25").await;
    let connected = world.onboard("bob").await;
    assert_eq!(
        world
            .post(
                "/v1/pay-outs",
                &json!({"pay_out_id": "p-1", "account": "bob", "amount": "21.00", "currency": "EUR"})
            )
            .await
            .1["destination"],
        connected
    );
    world.wait_for("/v1/pay-outs/p-1", "pay_out_status", "PAID").await;

    world.dashboard(&format!("payments/{}/refund", world.payment_of("c-1")), "amount=4000").await;
    world.wait_for_balance("alice", "45").await;
    world.wait_for_balance("payments-debts", "-6").await;
    assert_eq!([world.refunds("o-1").await, world.refunds("o-2").await], [["30.00 DONE"], ["10.00 DONE"]]);
    let too_much = json!({"refund_id": "r-1", "amount": "45.01"});
    assert_eq!(world.post("/v1/payments/o-1/refunds", &too_much).await.1["code"], "refundTooLarge");

    // The operator takes the debt back from the connected account.
    assert_eq!(
        world.post("/v1/pay-outs/p-1/reversals", &json!({"reversal_id": "v-1", "amount": "6.00"})).await.0,
        201
    );
    world.wait_for_balance("payments-debts", "0").await;
    world.assert_at_rest().await;
    assert_eq!(
        [world.balance("bob").await, world.balance("clearing-sandbox").await],
        [amount("0"), amount("-45")]
    );
    world.output(&["reconcile", "--fetch"]);
}

#[tokio::test]
async fn money_that_no_seller_received_is_kept_for_the_buyer_and_a_dispute_spares_the_seller() {
    let mut world = start("").await;
    world.sell("c-0", "alice", "500.00", Value::Null).await;
    // The buyer pays a checkout that has failed, before its page is closed.
    let page = world.open(&checkout("c-1", &[("o-1", "alice", "100.00")])).await;
    world.assert_at_rest().await;
    world.stop(1);
    world.output(&["give-up", "c-1"]);
    world.press(&page, "result=pay").await;
    world.dashboard("next-refund", "result=refuse").await;
    world.restart(1);
    world.wait_for_balance("payments-held", "100").await;
    assert!(world.output(&["mismatches"]).contains("pay the buyer in another way"));

    world.decide(&world.payment_of("c-1"), "open").await;
    world.wait_for_balance("payments-fees", "-100").await;
    world.assert_at_rest().await;
    assert_eq!((world.balance("alice").await, world.output(&["debtors"])), (amount("500"), String::new()));
}

#[tokio::test]
async fn a_seller_is_onboarded_paid_and_reversed() {
    let world = start(PAY_OUTS).await;
    world.sell("c-1", "alice", "100.00", Value::Null).await;
    let pay_out =
        |id, amount| json!({"pay_out_id": id, "account": "alice", "amount": amount, "currency": "EUR"});
    assert_eq!(world.post("/v1/pay-outs", &pay_out("p-0", "1.00")).await.1["code"], "notConnected");
    let urls =
        json!({"return_url": "https://shop.example/done", "refresh_url": "https://shop.example/again"});
    assert_eq!(world.post("/v1/accounts/carol/onboarding", &urls).await.1["code"], "unknownAccount");
    let first = world.post("/v1/accounts/alice/onboarding", &urls).await.1;
    assert_eq!(world.get("/v1/accounts/alice").await["connected_account"]["transfers_enabled"], false);
    world.post("/v1/pay-outs", &pay_out("p-0", "1.00")).await;
    assert!(world.wait_for("/v1/pay-outs/p-0", "pay_out_status", "FAILED").await["reason"].is_string());
    assert_eq!(first["connected_account"], world.onboard("alice").await);
    assert_eq!(world.get("/v1/accounts/alice").await["connected_account"]["transfers_enabled"], true);
    let mut astray = pay_out("p-1", "1.00");
    astray["destination"] = world.onboard("bob").await.into();
    assert_eq!(world.post("/v1/pay-outs", &astray).await.1["code"], "wrongDestination");

    // The provider has kept its fee, so its balance is too low at first. It repeats that error under the first key.
    world.post("/v1/pay-outs", &pay_out("p-1", "100.00")).await;
    until(&world, "the refusal", async || world.get("/v1/pay-outs/p-1").await["reason"].is_string()).await;
    world.dashboard("balance", "amount=1000&currency=eur").await;
    world.output(&["resend", "p-1"]);
    world.wait_for("/v1/pay-outs/p-1", "pay_out_status", "PAID").await;
    let transfers = world.at_provider("transfers").await["data"].clone();
    assert_eq!(
        (transfers.as_array().unwrap().len(), &transfers[0]["destination"]),
        (1, &first["connected_account"])
    );

    let reversal = json!({"reversal_id": "v-1", "amount": "30.00"});
    for status in [201, 200] {
        assert_eq!(world.post("/v1/pay-outs/p-1/reversals", &reversal).await.0, status);
        world.wait_for_balance("alice", "30").await;
    }
    let too_much = json!({"reversal_id": "v-2", "amount": "70.01"});
    assert_eq!(world.post("/v1/pay-outs/p-1/reversals", &too_much).await.1["code"], "reversalTooLarge");
    world.dashboard(&format!("transfers/{}/reverse", transfers[0]["id"].as_str().unwrap()), "").await;
    world.wait_for("/v1/pay-outs/p-1", "pay_out_status", "RETURNED").await;
    world.assert_at_rest().await;
    assert_eq!(world.balance("alice").await, amount("100"));
    // Only the top-up is not in the ledger.
    let found = String::from_utf8(world.run(&["reconcile", "--fetch"]).stdout).unwrap();
    assert!(found.ends_with("5 lines: 4 explained, 0 read before, 0 corrected, 1 to look at\n"), "{found}");
}

#[tokio::test]
async fn an_automatic_pay_out_schedule_is_warned_of() {
    let world = World::start(&["--pay-out-schedule", "daily"], PAY_OUTS).await;
    until(&world, "the warning", async || world.log().contains("set its payout schedule to manual")).await;
}

#[tokio::test]
async fn a_stored_error_blocks_no_page_and_doubles_no_refund() {
    let world = start("").await;
    world.dashboard("next-error", "path=/v1/checkout/sessions").await;
    world.sell("c-1", "alice", "100.00", Value::Null).await;
    world.dashboard("next-error", "path=/v1/refunds&result=executed").await;
    world.post("/v1/payments/c-1-0/refunds", &json!({"refund_id": "r-1", "amount": "10.00"})).await;
    world.wait_for_refunds("c-1-0", &["10.00 DONE"]).await;

    // Nothing says that this one was not made, so it waits. The next one does not wait for it.
    world.dashboard("next-error", "path=/v1/refunds").await;
    for (id, amount) in [("r-2", "20.00"), ("r-3", "30.00")] {
        world.post("/v1/payments/c-1-0/refunds", &json!({"refund_id": id, "amount": amount})).await;
    }
    world.wait_for_refunds("c-1-0", &["10.00 DONE", "20.00 REQUESTED", "30.00 DONE"]).await;
    world.assert_at_rest().await;
    world.sql("UPDATE refund SET sent_at = '2020-01-01T00:00:00.000Z'");
    world.output(&["resend", "c-1"]);
    world.wait_for_refunds("c-1-0", &["10.00 DONE", "20.00 DONE", "30.00 DONE"]).await;
    assert_eq!(world.at_provider("refunds").await["data"].as_array().unwrap().len(), 3);
}

#[tokio::test]
async fn after_a_restore_every_movement_is_booked_or_listed() {
    let mut world = start(PAY_OUTS).await;
    for id in ["c-1", "c-2"] {
        world.sell(id, "alice", "100.00", Value::Null).await;
    }
    world.post("/v1/payments/c-2-0/refunds", &json!({"refund_id": "old", "amount": "7.00"})).await;
    world.wait_for_refunds("c-2-0", &["7.00 DONE"]).await;
    let old = world.last_refund().await;
    world.assert_at_rest().await;
    world.back_up();

    world.dashboard(&format!("refunds/{old}"), "result=fail").await;
    world.post("/v1/payments/c-1-0/refunds", &json!({"refund_id": "r-1", "amount": "40.00"})).await;
    world.wait_for_refunds("c-1-0", &["40.00 DONE"]).await;
    world.dashboard(&format!("payments/{}/refund", world.payment_of("c-1")), "amount=500").await;
    world.dashboard("next-refund", "result=refuse").await;
    let refused = json!({"refund_id": "r-2", "amount": "3.00"});
    world.post("/v1/payments/c-2-0/refunds", &refused).await;
    world.wait_for_refunds("c-2-0", &["7.00 FAILED", "3.00 FAILED"]).await;
    let connected = world.onboard("alice").await;
    world
        .post(
            "/v1/pay-outs",
            &json!({"pay_out_id": "p-1", "account": "alice", "amount": "50.00", "currency": "EUR"}),
        )
        .await;
    world.wait_for("/v1/pay-outs/p-1", "pay_out_status", "PAID").await;
    world.post("/v1/pay-outs/p-1/reversals", &json!({"reversal_id": "v-1", "amount": "20.00"})).await;
    let lost = checkout("c-3", &[("o-3", "bob", "9.00")]);
    let page = world.open(&lost).await;
    world.wait_for_balance("alice", "125").await;
    world.assert_at_rest().await;

    world.restore();
    world.press(&page, "result=pay").await;
    world.wait_for_refunds("c-1-0", &["40.00 DONE", "5.00 DONE"]).await;
    assert_eq!(world.get("/v1/payments/c-1-0").await["refunds"][0]["refund_id"], "r-1");
    until(&world, "the reversal", async || {
        world.get("/v1/pay-outs/p-1").await["reversals"][0]["reversal_status"] == "DONE"
    })
    .await;
    assert_eq!(world.get("/v1/accounts/alice").await["connected_account"]["id"], connected);
    until(&world, "the alert", async || world.mismatches() == 1).await;

    // The shop repeats its requests. The refund whose money has returned to the seller is not sent again.
    assert_eq!(world.post("/v1/payments", &lost).await.0, 201);
    world.post("/v1/payments/c-2-0/refunds", &refused).await;
    world.wait_for_refunds("c-2-0", &["7.00 FAILED", "3.00 FAILED"]).await;
    world.wait_for_balance("bob", "9").await;
    world.assert_at_rest().await;
    assert_eq!((world.balance("alice").await, world.mismatches()), (amount("125"), 0));
}

#[tokio::test]
async fn a_shop_shapes_the_page_and_cancels_and_lists_its_checkouts() {
    let world = start("").await;
    let mut body = checkout("c-1", &[("o-1", "alice", "20.00")]);
    body["payment_orders"][0]["name"] = "Tea <pot> für zwei".into();
    for (name, value) in [
        ("return_url", "https://shop.example/thanks?a=1&b=2"),
        ("cancel_url", "https://shop.example/cart"),
        ("buyer_email", "anna@example.com"),
    ] {
        body[name] = value.into();
    }
    let page = world.open(&body).await;
    assert_eq!([&page["cancel_url"], &page["customer_email"]], [&body["cancel_url"], &body["buyer_email"]]);
    let shown = world.http.send("GET", page["url"].as_str().unwrap(), &[], String::new()).await.unwrap();
    assert!(String::from_utf8_lossy(&shown.body).contains("Tea &lt;pot&gt; für zwei"));
    world.press(&page, "result=pay").await;
    assert_eq!(
        world.location(&world.payment_path("c-1").await.replace("/pay/", "/return/")).await,
        body["return_url"]
    );
    world.wait_for_balance("alice", "20").await;
    assert_eq!(world.post("/v1/checkouts/c-1/cancel", &Value::Null).await.1["code"], "alreadyPaid");

    // Without the shop's address, the back link leads to a page with a way to pay.
    let page = world.open(&checkout("c-2", &[("o-2", "alice", "20.00")])).await;
    let back =
        world.http.send("GET", page["cancel_url"].as_str().unwrap(), &[], String::new()).await.unwrap();
    let back = String::from_utf8(back.body).unwrap();
    assert!(
        back.contains(&format!("{}\">Pay now", world.payment_path("c-2").await)) && !back.contains("refresh"),
        "{back}"
    );
    for _ in 0..2 {
        let (status, cancelled) = world.post("/v1/checkouts/c-2/cancel", &Value::Null).await;
        assert_eq!((status, &cancelled["payment_orders"][0]["failure_code"]), (200, &json!("cancelled")));
    }
    let path = format!("checkout/sessions/{}", page["id"].as_str().unwrap());
    until(&world, "the end of the page", async || world.at_provider(&path).await["status"] == "expired")
        .await;

    world.open(&checkout("c-3", &[("o-3", "alice", "20.00")])).await;
    for (query, ids, next) in [
        ("limit=2", json!(["c-3", "c-2"]), json!("c-2")),
        ("limit=2&before=c-2", json!(["c-1"]), Value::Null),
        ("status=FAILED", json!(["c-2"]), Value::Null),
        ("status=OPEN", json!(["c-3"]), Value::Null),
    ] {
        let list = world.get(&format!("/v1/checkouts?{query}")).await;
        let found: Value =
            list["checkouts"].as_array().unwrap().iter().map(|found| found["checkout_id"].clone()).collect();
        assert_eq!((found, &list["next"]), (ids, &next), "{query}");
    }
}

#[tokio::test]
async fn an_abandoned_checkout_counts_against_no_limit() {
    let world = start("[verification]\nunverified = \"1000\"\nbasic = \"10000\"\n").await;
    world.open(&checkout("c-1", &[("o-1", "alice", "900.00")])).await;
    let next = checkout("c-2", &[("o-2", "alice", "900.00")]);
    assert_eq!(world.post("/v1/payments", &next).await.1["code"], "notVerified", "the buyer may be paying");
    world.sql("UPDATE payment_event SET created_at = '2020-01-01T00:00:00.000Z'; UPDATE hosted_session SET requested_at = '2020-01-01T00:00:00.000Z'");
    assert_eq!(world.post("/v1/payments", &checkout("c-3", &[("o-3", "alice", "1000.01")])).await.0, 422);
    assert_eq!(
        world.get("/v1/checkouts/c-1").await["checkout_status"],
        "OPEN",
        "cancelling it would not have helped"
    );
    assert_eq!(world.post("/v1/payments", &next).await.0, 201);
    assert_eq!(world.get("/v1/payments/o-1").await["failure_code"], "abandoned");
}
