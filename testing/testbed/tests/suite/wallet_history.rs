//! Every view of the ledger says what the log says: also after a lost answer, and with a damaged disk.

use crate::support;
use crate::support::wallet::{TREASURY, WalletKey, start, terms};
use crate::web_bots::with;
use launcher::{LocalPlan, Shape};
use serde_json::{Value, json};
use testing::wait;

fn post(key: &WalletKey, path: &str, body: &Value) -> Value {
    let answer = key.request("POST", path, body);
    assert!(answer.status < 300, "{path}: {answer:?}");
    answer.body
}

fn fill(key: &WalletKey, prefix: &str) {
    for number in 0..60 {
        post(key, "/balance_transfer", &terms(&format!("{prefix}-{number}"), TREASURY, "shop", 1));
    }
}

#[test]
fn a_web_node_replaces_a_damaged_file_unasked_and_then_reverses_what_was_transferred() {
    let (mut cluster, [key, _]) = start(LocalPlan::of(Shape::Development));
    post(&key, "/accounts", &json!({ "account": "shop" }));
    fill(&key, "before");
    post(&key, "/balance_transfer", &terms("order-77", TREASURY, "shop", 1_234));
    fill(&key, "after");
    let node = cluster.cluster.configuration().node("web-1").unwrap().clone();
    let path = cluster.cluster.configuration().data_of(&node).join("history/ledger-2");
    for is_asked in [false, true] {
        cluster.cluster.stop_node(&node.name).unwrap();
        let mut bytes = std::fs::read(&path).unwrap();
        let at = bytes.windows(8).position(|id| id == b"order-77").unwrap();
        // The amount follows two ids.
        let (place, right) = (at + 42, bytes[at + 42]);
        bytes[place] ^= 0x10;
        std::fs::write(&path, bytes).unwrap();
        cluster.cluster.start_node(&node).unwrap();
        if is_asked {
            let moved = post(&key, "/transfers/order-77/reverse", &Value::Null);
            assert_eq!(moved["amount"].as_str().unwrap().parse(), Ok(1_234.0));
        }
        wait::until("the file is right again", || std::fs::read(&path).unwrap().get(place) == Some(&right));
    }
    cluster.stop();
}

#[test]
fn a_lookup_and_a_repetition_give_the_first_answer() {
    let (cluster, [key, other]) = start(LocalPlan::of(Shape::Development));
    let long = "invoice/2026/12/customer-000017/line-1";
    post(&key, "/accounts", &json!({ "account": "shop", "transaction_id": long }));
    post(
        &key,
        "/accounts/shop/limits",
        &json!({ "currency": "USD", "max_balance": "100", "transaction_id": "limit" }),
    );
    for (method, id) in [("GET", "limit"), ("GET", long), ("DELETE", "limit")] {
        let found =
            other.request(method, &format!("/transfers/{}", id.replace('/', "%2F")), &Value::Null).body;
        assert_eq!([&found["status"], &found["transaction_id"]], ["done", id], "{found}");
    }

    let refused = key.request("POST", "/balance_transfer", &terms("gift", TREASURY, "shop", 101)).body;
    assert_eq!([&refused["code"], &other.get("/transfers/gift").body["refusal"]], ["maxBalanceExceeded"; 2]);

    let capture = || key.request("POST", "/holds/order-2/post", &json!({ "transaction_id": "capture" }));
    let first = capture();
    post(&key, "/holds", &terms("order-2", TREASURY, "shop", 30));
    let again = capture();
    assert_eq!((again.status, &again.body["code"]), (first.status, &first.body["code"]));
    assert_eq!(other.get("/transfers/order-2").body["status"], "held");

    let twice = json!({ "requests": vec![json!({ "transfer": terms("pay-1", TREASURY, "shop", 1) }); 2] });
    wait::until("both copies have an answer", || {
        let results = &post(&key, "/bulk", &twice)["results"];
        assert!(results[1]["status"] != 409, "{results}");
        results[0]["status"] == 200 && results[1]["executed"]["repeated"] == true
    });
    cluster.stop();
}

#[test]
fn postings_and_statements_have_the_details_of_the_request_and_the_balances_of_the_engine() {
    let (cluster, [key, _]) = start(LocalPlan::of(Shape::Development));
    let (shop, id) = ("customers:0000017:wallet:main:usd", "invoice-2026-12-customer-000017-line-1");
    post(&key, "/accounts", &json!({ "account": shop }));
    let details = json!({ "metadata": { "order": "4711" }, "value_date": "2026-01-02" });
    post(&key, "/holds", &with(terms(id, TREASURY, shop, 30), &details));
    post(&key, &format!("/holds/{id}/post"), &Value::Null);
    let posting = &key.get(&format!("/accounts/{shop}/history")).body["postings"][0];
    assert_eq!(
        (&posting["metadata"], &posting["value_date"]),
        (&details["metadata"], &json!(1_767_312_000_000_u64))
    );

    post(&key, "/holds", &terms("open", TREASURY, shop, 50));
    let back = |id| json!({ "transfer": terms(id, shop, TREASURY, 4) });
    post(&key, "/bulk", &json!({ "requests": [back("back-1"), back("back-2")] }));
    let withheld = key.get(&format!("/accounts/{TREASURY}")).body["balances"][0]["withheld"].clone();
    let postings =
        key.get(&format!("/postings?account={TREASURY}")).body["postings"].as_array().unwrap().clone();
    assert!(postings.iter().rev().take(3).all(|posting| posting["withheld"] == withheld), "{postings:?}");

    let log = cluster.cluster.configuration().data.join("logger-1/log");
    cluster.cluster.stop().unwrap();
    let mut command = std::process::Command::new(support::lockstep());
    let output = command.args(["statement", shop, "USD", "--json"]).arg(log).output().unwrap();
    let statement: Value = serde_json::from_slice(&output.stdout).unwrap_or_else(|_| panic!("{output:?}"));
    assert_eq!([&statement["account"], &statement["postings"][0]["transaction_id"]], [shop, id]);
}
