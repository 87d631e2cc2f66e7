//! Every view of the ledger says what the log says: also after a lost answer, and with a damaged disk.

use crate::support;
use crate::support::wallet::{TREASURY, WalletKey, start, terms};
use crate::support::web::HttpClient;
use crate::web_bots::with;
use exchange_config::ExchangeConfiguration as _;
use launcher::{LocalCluster, LocalPlan, Shape, token_of};
use node::{Configuration, Shutdown};
use serde_json::{Value, json};
use test_support::wait;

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
    let path = cluster.cluster.configuration().data_of(&node).join("history/blocks-0");
    for is_asked in [false, true] {
        cluster.cluster.stop_node(&node.name).unwrap();
        let (bytes, file) =
            (std::fs::read(&path).unwrap(), std::fs::File::options().write(true).open(&path).unwrap());
        for (at, _) in bytes.windows(8).enumerate().filter(|(_, id)| id == b"order-77") {
            // The amount follows two ids.
            std::os::unix::fs::FileExt::write_all_at(&file, &[bytes[at + 42] ^ 0x10], at as u64 + 42)
                .unwrap();
        }
        let log = || std::fs::read_to_string(path.with_file_name("../node.log")).unwrap();
        let before = log().len();
        cluster.cluster.start_node(&node).unwrap();
        if is_asked {
            let moved = post(&key, "/transfers/order-77/reverse", &Value::Null);
            assert_eq!(moved["amount"].as_str().unwrap().parse(), Ok(1_234.0));
        }
        wait::until("the history is replaced", || log()[before..].contains("the history is complete"));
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
    assert_eq!(other.get("/transfers/capture").body["refusal"], first.body["code"]);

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
    crate::web_bots::operate(&cluster, &["ledger-rights", TREASURY, "--value-dates"]);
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

#[test]
fn postings_are_found_by_any_reference_and_accounts_by_a_prefix() {
    let (cluster, [key, _]) = start(LocalPlan::of(Shape::Development));
    for account in ["shop", "users:1", "users:2:a-name-that-20-bytes-cannot-hold", "user"] {
        post(&key, "/accounts", &json!({ "account": account }));
    }
    let named = key.all_pages("/accounts?prefix=users:&limit=1", "accounts", "before");
    assert_eq!(
        Vec::from_iter(named.iter().map(|it| &it["account"])),
        ["users:2:a-name-that-20-bytes-cannot-hold", "users:1"]
    );

    let uuid = "3f2b8c1e-e88f-4f4e-8d3b-2f1c0a9d6e55";
    let with_reference =
        |id: &str, reference: &str| with(terms(id, TREASURY, "shop", 1), &json!({ "reference": reference }));
    post(&key, "/holds", &with_reference("held", "INV-2026-0001"));
    post(&key, "/balance_transfer", &with_reference("by-uuid", uuid));
    fill(&key, "between");
    post(&key, "/holds/held/post", &Value::Null);
    post(&key, "/balance_transfer", &with_reference("similar", "INV-2026-0002"));
    let search = |reference: &str| {
        let found = key.all_pages(&format!("/postings?limit=1&reference={reference}"), "postings", "after");
        Vec::from_iter(found.iter().map(|it| format!("{} {}", it["type"], it["reference"]).replace('"', "")))
    };
    assert_eq!(search("INV-2026-0001"), ["hold INV-2026-0001", "post INV-2026-0001", "post INV-2026-0001"]);
    assert_eq!(search(uuid), vec![format!("transfer {}", uuid.replace('-', "")); 2]);
    assert_eq!(search("INV-2026-0003"), [""; 0]);
    assert_eq!(key.read("/transfers/similar")["reference"], "INV-2026-0002");
    let other_text = key.request("POST", "/balance_transfer", &with_reference("similar", "INV-2026-0003"));
    assert_eq!(other_text.body["code"], "transactionIdReused");
    cluster.stop();
}

#[test]
fn a_batch_that_is_sent_again_after_its_rate_ran_out_loses_no_transfer() {
    let directory = tempfile::tempdir().unwrap();
    let more = testbed::wallet::NO_RATE_LIMITS.to_owned();
    let path = LocalPlan { webs: 1, sessions: 1, more, ..LocalPlan::of(Shape::Development) }
        .write(directory.path())
        .unwrap();
    let limited = std::fs::read_to_string(&path)
        .unwrap()
        .replace("max_rate = 0\nhard_rate = 0", "max_rate = 150\nhard_rate = 1000000");
    std::fs::write(&path, limited).unwrap();
    let mut cluster = LocalCluster::start(Configuration::load(&path).unwrap(), support::binaries()).unwrap();
    cluster.wait_until_ready(&Shutdown::default()).unwrap();
    let client = HttpClient {
        address: cluster.configuration().node("web-1").unwrap().api.unwrap(),
        token: Some(token_of(1)),
    };
    let key = WalletKey { client, clock: cluster.clock() };
    let names: Vec<_> =
        std::iter::once(TREASURY.to_owned()).chain((0..140).map(|number| format!("stop-{number}"))).collect();
    let send_until_done = |requests: Vec<Value>| {
        wait::until("all are executed", || {
            let results = post(&key, "/bulk", &json!({ "requests": requests }))["results"].take();
            let statuses = Vec::from_iter(
                results.as_array().unwrap().iter().map(|result| result["status"].as_u64().unwrap()),
            );
            assert!(
                statuses.iter().all(|status| matches!(status, 200 | 201 | 429 | 503 | 504)),
                "{statuses:?}"
            );
            let is_done = statuses.iter().all(|status| *status < 300);
            if !is_done {
                // As Retry-After asks. Repetitions count for the rate too.
                std::thread::park_timeout(std::time::Duration::from_secs(1));
            }
            is_done
        });
    };
    for part in names[1..].chunks(70) {
        send_until_done(part.iter().map(|name| json!({ "open": { "account": name } })).collect());
    }
    // Each passes on the money of the one before, and the openings have left too little of the rate for all.
    send_until_done(
        names
            .windows(2)
            .map(|pair| json!({ "transfer": terms(&format!("to-{}", pair[1]), &pair[0], &pair[1], 1) }))
            .collect(),
    );
    cluster.stop().unwrap();
}

#[test]
fn a_web_node_with_a_new_key_begins_with_its_checkpoint_and_fetches_the_past_of_the_owner() {
    const TOKEN: &str = "the-token-of-another-participant";
    let (mut cluster, [key, _]) = start(LocalPlan::of(Shape::Development));
    post(&key, "/balance_transfer", &terms("before", TREASURY, "1", 5));
    let node = cluster.cluster.configuration().node("web-1").unwrap().clone();
    cluster.cluster.stop_node(&node.name).unwrap();
    let keys = node.keys.as_ref().unwrap();
    let more = format!("[new]\ncomp_id = \"CLIENT1\"\ntoken = \"{TOKEN}\"\n");
    std::fs::write(keys, std::fs::read_to_string(keys).unwrap() + more.as_str()).unwrap();
    cluster.cluster.start_node(&node).unwrap();
    let new = WalletKey { client: HttpClient { token: Some(TOKEN.to_owned()), ..key.client }, ..key };
    let postings = new.all_pages("/postings?include=all", "postings", "after");
    assert_eq!(Vec::from_iter(postings.iter().map(|posting| &posting["type"])), ["deposit", "transfer"]);
    let log =
        std::fs::read_to_string(cluster.cluster.configuration().data_of(&node).join("node.log")).unwrap();
    assert!(log.contains("restored from this node's own checkpoint"), "{log}");
    cluster.stop();
}
