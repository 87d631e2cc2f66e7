//! The first weeks of a marketplace: disputes that return in part, money that is not available, sellers' accounts, and debts.

use crate::support::embedded::{DAY, Embedded, KEY, with_databases};
use crate::support::world::amount;
use payments::database::Connection;
use serde_json::{Value, json};

const PAY_OUTS: &str = "[pay_out]\nafter = \"0d\"\n";
const AUTHOR: [&str; 4] = ["--by", "anna", "--why", "the bank's letter"];

async fn start(days_ago: i64) -> Embedded {
    Embedded::start("payments.db", days_ago, "", PAY_OUTS).await
}

async fn pay_out(world: &Embedded, id: &str, euros: &str) -> String {
    let (status, answer) = world
        .request(
            "/v1/pay-outs",
            json!({"pay_out_id": id, "account": "alice", "amount": euros, "currency": "EUR"}),
        )
        .await;
    assert_eq!(status, 201, "{answer}");
    format!("/v1/pay-outs/{id}")
}

fn decide(world: &Embedded, words: &[&str]) -> Result<(), String> {
    let output = world.run(&[words, &AUTHOR].concat());
    if output.status.success() { Ok(()) } else { Err(String::from_utf8(output.stderr).unwrap()) }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_dispute_that_is_partly_won_returns_that_part_with_and_without_conversion() {
    // A fee in another currency stays with the marketplace.
    for (is_converted, lost, won) in [(false, "-15", "15"), (true, "0", "30")] {
        let world = start(0).await;
        if is_converted {
            world.dashboard("rate", "from=eur&to=gbp&rate=0.85").await;
        }
        let payment = world.buy(&Embedded::checkout("c-1", "EUR", &[("alice", "100.00")]), "pay").await;
        let dispute = world.bank(&payment, "result=open").await;
        world.comes_to(&[("alice", lost)]).await;
        world.bank(&dispute, "result=won&amount=3000").await;
        world.comes_to(&[("alice", won)]).await;
        assert_eq!(world.get(&format!("/v1/disputes/{dispute}")).await["returned_amount"], "30.00");
        world.reconcile();
    }
}

/// An event about a lost dispute over 650 EUR, with balance transactions given by amount and currency.
fn lost_dispute(id: &str, payment: &str, transactions: &[(i64, &str)]) -> Value {
    let transaction = |(at, (amount, currency)): (usize, &(i64, &str))| json!({"amount": amount, "currency": currency, "fee": 0, "created": 1_798_000_000 + at});
    json!({"id": format!("evt_{id}_{}", transactions.len()), "type": "charge.dispute.updated", "data": {"object": {
        "id": id, "object": "dispute", "status": "lost", "amount": 65_000, "currency": "eur", "created": 1_798_000_000,
        "payment_intent": payment, "balance_transactions": transactions.iter().enumerate().map(transaction).collect::<Value>(),
    }}})
}

#[test]
fn adjustments_of_a_lost_dispute_move_their_share_and_several_currencies_need_a_person() {
    with_databases(async |database| {
        let world = Embedded::start(database, 0, "", "").await;
        let payment = world.buy(&Embedded::checkout("c-1", "EUR", &[("alice", "650.00")]), "pay").await;
        let all = [(-50_000, "gbp"), (50, "gbp"), (-1050, "gbp"), (20_000, "usd")];
        for (count, expected) in [(1, "0"), (2, "0.65"), (3, "-13"), (2, "-13")] {
            world.send_event(&lost_dispute("dp_1", &payment, &all[..count])).await;
            world.comes_to(&[("alice", expected)]).await;
        }
        assert!(decide(&world, &["dispute", "dp_1", "--returned", "1"]).unwrap_err().contains("already say"));
        world.send_event(&lost_dispute("dp_1", &payment, &all)).await;
        world
            .until("it stops", async || world.output(&["list", "--stopped"]).contains("--returned AMOUNT"))
            .await;
        assert_eq!(world.net("alice", "EUR").await, amount("-13"));
        assert!(
            decide(&world, &["dispute", "dp_1", "--returned", "651"])
                .unwrap_err()
                .contains("at most 650.00 EUR")
        );
        decide(&world, &["dispute", "dp_1", "--returned", "170"]).unwrap();
        world.comes_to(&[("alice", "170"), ("clearing-sandbox", "-170"), ("payments-debts", "0")]).await;
    });
}

#[test]
fn a_dispute_that_is_assigned_to_an_order_is_paid_by_its_seller_and_returns_to_it() {
    with_databases(async |database| {
        let world =
            Embedded::start(database, 0, "", "[commission]\naccount = \"market\"\nshare = \"10%\"\n").await;
        let payment = world
            .buy(&Embedded::checkout("c-1", "EUR", &[("alice", "100.00"), ("bob", "300.00")]), "pay")
            .await;
        let dispute = world.bank(&payment, "result=open&amount=10000").await;
        world.comes_to(&[("alice", "63.75"), ("bob", "191.25"), ("market", "30")]).await;
        assert!(
            decide(&world, &["dispute", &dispute, "--order", "c-1-carol"]).unwrap_err().contains("no order")
        );
        for (order, alice, bob) in
            [("c-1-bob", "90", "165"), ("c-1-alice", "-15", "270"), ("c-1-alice", "-15", "270")]
        {
            decide(&world, &["dispute", &dispute, "--order", order]).unwrap();
            world.comes_to(&[("alice", alice), ("bob", bob), ("market", "30")]).await;
            let shown = world.get(&format!("/v1/disputes/{dispute}")).await["payment_orders"].take();
            assert_eq!((&shown[0]["payment_order_id"], &shown[1]), (&json!(order), &Value::Null));
        }
        world.bank(&dispute, "result=won&amount=5000").await;
        world.comes_to(&[("alice", "30"), ("bob", "270"), ("market", "35"), ("payments-debts", "0")]).await;
        assert!(
            world
                .output(&["show", &dispute])
                .contains("anna assigns it to the order c-1-alice: the bank's letter")
        );
        world.reconcile();
    });
}

#[tokio::test(flavor = "multi_thread")]
async fn a_pay_out_waits_for_days_and_takes_from_the_balance_that_has_the_money() {
    for (button, source) in [("pay", "card"), ("debit", "bank_account")] {
        let world = start(8).await;
        world.dashboard("pending", &format!("seconds={}", 7 * DAY)).await;
        world.buy(&Embedded::checkout("c-1", "EUR", &[("alice", "100.00")]), button).await;
        world.connect("alice", json!({})).await;
        let path = pay_out(&world, "p-1", "60.00").await;
        for _ in 0..14 {
            let mut requests = Vec::new();
            world
                .until("the balance is asked", async || {
                    requests.extend(world.take_requests());
                    let reason = world.get(&path).await["reason"].to_string();
                    requests.iter().any(|line| line == "GET /v1/balance")
                        && reason.contains(&format!("{source} has 0.00 EUR available and 98.25 pending"))
                })
                .await;
            // An answer that is stored after the jump would put the next question an hour beyond it.
            world.until("it waits", async || world.probe("/metrics").await.contains("payments_due 0")).await;
            world.take_requests();
            world.advance(DAY / 2);
        }
        world.wait_for(&path, "pay_out_status", "PAID").await;
        assert_eq!(world.object("transfers").await["data"].as_array().unwrap().len(), 1);
        assert_eq!(world.object("balance").await["available"][0]["source_types"][source], 3825);
    }
}

#[test]
fn a_connected_account_that_is_deleted_or_in_the_wrong_country_is_replaced() {
    with_databases(async |database| {
        let world = Embedded::start(database, 0, "", PAY_OUTS).await;
        world.buy(&Embedded::checkout("c-1", "EUR", &[("alice", "100.00")]), "pay").await;
        let first = world.connect("alice", json!({"country": "US"})).await;
        let (status, problem) = world.onboarding("alice", json!({"country": "FR"})).await;
        assert_eq!((status, &problem["code"]), (422, &json!("wrongCountry")));
        let replace = json!({"country": "FR", "replace": true});
        let second = world.connect("alice", replace.clone()).await;
        assert_ne!(first, second);
        assert_eq!(world.connect("alice", replace).await, second, "a repetition replaces nothing");
        world.dashboard(&format!("accounts/{second}"), "result=delete").await;
        assert_eq!(world.get("/v1/accounts/alice").await["connected_account"], Value::Null);
        let third = world.onboarding("alice", json!({})).await.1["connected_account"].take();
        // The first one is finished and the third is not, but an event does not bring the first back.
        let old = json!({"id": "evt_late", "type": "account.updated", "data": {"object": world.object(&format!("accounts/{first}")).await}});
        assert_eq!(world.send_event(&old).await, 204);
        assert_eq!(world.connect("alice", json!({})).await, third);
        let paid = world.wait_for(&pay_out(&world, "p-1", "60.00").await, "pay_out_status", "PAID").await;
        assert!(paid["destination"] == third && third != first && third != second);
    });
}

#[tokio::test(flavor = "multi_thread")]
async fn the_providers_whole_message_is_passed_on() {
    let world = start(0).await;
    let message =
        format!("{}Enable it in the dashboard.", "This platform cannot create accounts yet. ".repeat(12));
    for status in [400, 403] {
        let error = json!({"error": {"type": "invalid_request_error", "message": message}});
        world.replace_responses(move |line| (line == "POST /v1/accounts").then(|| (status, error.clone())));
        let (status, problem) = world.onboarding("alice", json!({})).await;
        assert!(status == 422 && problem["detail"].as_str().unwrap().ends_with(&message), "{problem}");
    }
}

#[test]
fn a_refund_after_the_pay_out_leaves_a_debt_which_finance_can_write_off() {
    with_databases(async |database| {
        let world = Embedded::start(database, 0, "", PAY_OUTS).await;
        world.buy(&Embedded::checkout("c-1", "EUR", &[("alice", "100.00")]), "pay").await;
        world.connect("alice", json!({})).await;
        world.wait_for(&pay_out(&world, "p-1", "90.00").await, "pay_out_status", "PAID").await;
        for (index, (allow_debt, status)) in [(false, "REFUSED"), (true, "DONE")].into_iter().enumerate() {
            let body = json!({"refund_id": format!("r-{index}"), "allow_debt": allow_debt});
            assert_eq!(world.request("/v1/payments/c-1-alice/refunds", body).await.0, 201);
            world
                .until(status, async || {
                    world.get("/v1/payment-orders/c-1-alice").await["refunds"][index]["refund_status"]
                        == status
                })
                .await;
        }
        world
            .until("it is collected", async || world.output(&["debtors"]).contains("alice owes 90.00 EUR"))
            .await;
        assert!(
            decide(&world, &["write-off", "alice", "--amount", "90.01"])
                .unwrap_err()
                .contains("at most 90.00 EUR")
        );
        assert!(decide(&world, &["write-off", "bob"]).unwrap_err().contains("no such debt"));
        decide(&world, &["write-off", "alice", "--amount", "20"]).unwrap();
        world.comes_to(&[("alice", "-70"), ("payments-fees", "-20")]).await;
        decide(&world, &["write-off", "alice"]).unwrap();
        world.comes_to(&[("alice", "0"), ("payments-fees", "-90"), ("payments-debts", "0")]).await;
        world
            .until("the statement has it", async || {
                world
                    .output(&["statement", "alice"])
                    .contains("closing balance 0.00, held back 0.00, debt 0.00")
            })
            .await;
        let statement = world.output(&["statement", "alice"]);
        assert!(
            statement.contains("write_off") && statement.contains("written off by anna: the bank's letter"),
            "{statement}"
        );
        world.buy(&Embedded::checkout("c-2", "EUR", &[("alice", "5.00")]), "pay").await;
        world.comes_to(&[("alice", "5")]).await;
        world.output(&["compare"]);
    });
}

#[tokio::test(flavor = "multi_thread")]
async fn an_event_of_the_other_mode_is_accepted_ignored_and_counted() {
    let world = start(0).await;
    let payment = world.buy(&Embedded::checkout("c-1", "EUR", &[("alice", "650.00")]), "pay").await;
    let mut event = lost_dispute("dp_1", &payment, &[(-65_000, "eur")]);
    for (is_live, status, found) in [(true, 200, 404), (false, 204, 200)] {
        event["livemode"] = is_live.into();
        assert_eq!(world.send_event(&event).await, status);
        world.comes_to(&[("alice", if is_live { "650" } else { "0" })]).await;
        assert_eq!(world.ask("GET", "/v1/disputes/dp_1", "").await.status, found);
        assert!(world.probe("/metrics").await.contains("\npayments_events_of_other_mode_total 1\n"));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_marketplaces_own_pay_out_explains_the_banks_credit() {
    let world = start(0).await;
    world.buy(&Embedded::checkout("c-1", "EUR", &[("market", "500.00")]), "pay").await;
    let body = json!({"pay_out_id": "p-1", "account": "market", "amount": "50.00", "currency": "EUR", "destination": "ba_1"});
    world.request("/v1/pay-outs", body).await;
    world.wait_for("/v1/pay-outs/p-1", "pay_out_status", "PAID").await;
    world.reconcile();
    let paid = world.object("payouts").await["data"][0].take();
    let day =
        payments::time::Time(paid["created"].as_i64().unwrap() * 1000).date().strftime("%y%m%d").to_string();
    let file = format!(
        ":20:X\n:25:1\n:28C:1\n:60F:C{day}EUR0,00\n:61:{day}C50,00NTRFNONREF\n:86:STRIPE {}\n:62F:C{day}EUR50,00\n-\n",
        paid["id"].as_str().unwrap()
    );
    std::fs::write(world.directory.path().join("bank.sta"), file).unwrap();
    world.output(&["reconcile", "--config", "payments.toml", "bank.sta"]);
    // The provider's fee is 7.75.
    world.comes_to(&[("clearing-sandbox", "-442.25"), ("payments-bank", "0")]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_reserve_that_is_held_and_released_needs_nobody() {
    let world = start(0).await;
    let now = payments::time::Time::parse(world.request("/v1/payments", Embedded::checkout("c-1", "EUR", &[("alice", "1.00")])).await.1["created_at"].as_str().unwrap());
    let line = |(id, amount): (&str, i64)| {
        json!({"id": id, "object": "balance_transaction", "type": "reserve_transaction", "reporting_category": "connect_reserved_funds",
            "amount": amount, "fee": 0, "net": amount, "currency": "eur", "created": now.unwrap().seconds(), "source": null})
    };
    let list =
        json!({"object": "list", "has_more": false, "data": ([("txn_2", 2000), ("txn_1", -2000)].map(line))});
    world.replace_responses(move |request| {
        request.contains("balance_transactions").then(|| (200, list.clone()))
    });
    assert!(world.output(&["reconcile", "--fetch"]).contains("2 lines: 2 explained"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_waiting_pay_out_is_checked_again_unless_an_attempt_has_an_unknown_outcome() {
    for (is_unknown, is_disputed, status, reason) in [
        (false, true, "FAILED", "owes"),
        (false, false, "FAILED", "no longer the connected account"),
        (true, true, "PAID", ""),
    ] {
        let mut world = start(3).await;
        world.dashboard("pending", &format!("seconds={DAY}")).await;
        let payment = world.buy(&Embedded::checkout("c-1", "EUR", &[("alice", "100.00")]), "pay").await;
        world.buy(&Embedded::checkout("c-2", "EUR", &[("bob", "500.00")]), "pay").await;
        world.connect("alice", json!({"country": "US"})).await;
        world.replace_responses(move |line| {
            (is_unknown && line == "POST /v1/transfers").then_some((503, Value::Null))
        });
        let path = pay_out(&world, "p-1", "100.00").await;
        let is_sent = async || world.take_requests().iter().any(|line| line == "POST /v1/transfers");
        world.until("the first attempt", is_sent).await;
        if is_disputed {
            world.bank(&payment, "result=open").await;
            world.comes_to(&[("alice", "-15")]).await;
        } else {
            world.connect("alice", json!({"country": "FR", "replace": true})).await;
        }
        world.until("it waits", async || world.probe("/metrics").await.contains("payments_due 0")).await;
        world.stop_service();
        world.advance(2 * DAY);
        world.replace_responses(|_| None);
        world.serve().await;
        let has_ended = async || {
            // Skip the wait for a retry, but do not let the lease of a step in progress expire.
            if world.probe("/metrics").await.contains("payments_due 0") {
                world.advance(1);
            }
            world.get(&path).await["pay_out_status"] != "PENDING"
        };
        world.until("the pay-out ends", has_ended).await;
        let ended = world.get(&path).await;
        assert!(ended["pay_out_status"] == status && ended["reason"].to_string().contains(reason), "{ended}");
        assert_eq!(
            world.object("transfers").await["data"].as_array().unwrap().len(),
            usize::from(is_unknown)
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_service_uses_no_account_that_another_participant_owns() {
    let mut world = start(0).await;
    world.buy(&Embedded::checkout("c-1", "EUR", &[("alice", "100.00")]), "pay").await;
    world.replace_responses(|line| {
        (line == "POST /v1/wallet/accounts").then(|| (409, json!({"code": "accountExists"})))
    });
    let database = world.directory.path().join("payments.db");
    let conversion = "INSERT INTO ledger_entry (entry_id, transaction_id, debit_account, credit_account, amount, currency, reason, booked_at)
        VALUES ('fx', 'fx', 'clearing-sandbox', 'payments-fx', '5.00', 'EUR', 'a conversion', '2026-03-02T09:00:00.000Z')";
    Connection::open(database.to_str().unwrap()).unwrap().batch(conversion).unwrap();
    world.advance(6);
    let is_reported = async || world.probe("/metrics").await.contains("payments_mismatches 1");
    world.until("the conversion is a mismatch", is_reported).await;
    assert_eq!(world.money("payments-fx", "EUR").await, amount("0"));
    world.stop_service();
    world.serve().await;
    let is_blocked = async || world.probe("/healthz").await.contains("belongs to another participant");
    world.until("the service says why it waits", is_blocked).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_repayment_that_only_the_wallet_remembers_is_not_split_again() {
    let world = start(0).await;
    let checkout = Embedded::checkout("c-1", "EUR", &[("alice", "400.00"), ("bob", "250.00")]);
    let payment = world.buy(&checkout, "pay").await;
    let all = [(-65_000, "eur"), (10_000, "eur"), (55_000, "eur")];
    world.send_event(&lost_dispute("dp_1", &payment, &all[..1])).await;
    world.comes_to(&[("alice", "0"), ("bob", "0")]).await;
    // Before a database restore, Bob received the whole first return because of a refund that has since failed.
    let id = payments::ids::uuid_of(&["dispute", "dp_1", "c-1-bob", "give-back", "0"]);
    let legs =
        json!([{"account": "clearing-sandbox", "amount": "-100.00"}, {"account": "bob", "amount": "100.00"}]);
    let body = json!({"legs": legs, "currency": "EUR", "transaction_id": id}).to_string();
    let (url, key) = (format!("http://{}/v1/wallet/transfers", world.sandbox), format!("Bearer {KEY}"));
    assert_eq!(world.http.send("POST", &url, &[("authorization", &key)], body).await.unwrap().status, 200);
    world.send_event(&lost_dispute("dp_1", &payment, &all)).await;
    world.comes_to(&[("alice", "400"), ("bob", "250"), ("clearing-sandbox", "-650")]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_dispute_follows_the_providers_current_object_backwards_and_an_unreadable_fee_is_a_mismatch() {
    let world = start(0).await;
    let payment = world.buy(&Embedded::checkout("c-1", "EUR", &[("alice", "100.00")]), "pay").await;
    let id = world.bank(&payment, "result=open").await;
    world.comes_to(&[("alice", "-15")]).await;
    let (mut object, path) = (world.object(&format!("disputes/{id}")).await, format!("/v1/disputes/{id}"));
    object["evidence_details"]["due_by"] = 2_000_000_000.into();
    object["balance_transactions"][0]["fee"] = "much".into();
    // The last webhook is an old one that arrives late.
    let steps = [
        ("under_review", "under_review", "UNDER_REVIEW"),
        ("appeal_needs_response", "appeal_needs_response", "EVIDENCE_DUE"),
        ("won", "won", "WON"),
        ("lost", "lost", "LOST"),
        ("won", "lost", "LOST"),
    ];
    for (number, (reported, current, shown)) in steps.into_iter().enumerate() {
        object["status"] = current.into();
        let (request, answer) = (format!("GET {path}"), object.clone());
        world.replace_responses(move |line| line.starts_with(&request).then(|| (200, answer.clone())));
        object["status"] = reported.into();
        let event = json!({"id": format!("evt_late_{number}"), "type": "charge.dispute.updated", "livemode": false, "data": {"object": object}});
        assert_eq!(world.send_event(&event).await, 204);
        let found = world.wait_for(&path, "dispute_status", shown).await;
        assert!(found["evidence_due"].as_str().unwrap().starts_with("2033-05-18"), "{found}");
    }
    assert!(world.output(&["mismatches"]).contains(&format!("the fee of the dispute {id} cannot be read")));
}
