//! What readers of the wallet see: whole transfers, final past balances, totals, searches, and the same from a node that was replaced.

use crate::support::Cluster;
use crate::support::wallet::{self, TREASURY, WalletKey, dollars, position, terms};
use crate::support::web::WebSocketClient;
use launcher::LocalPlan;
use serde_json::{Value, json};
use test_support::wait;

const REFERENCE: &str = "abababababababababababababababab";
const TRANSFER: &str = "/balance_transfer";

fn with(mut body: Value, more: &Value) -> Value {
    body.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
    body
}

fn column(records: &[Value], field: &str) -> Value {
    records.iter().map(|record| record[field].clone()).collect()
}

fn available(key: &WalletKey, account: &str, query: &str) -> i64 {
    let account = key.read(&format!("/accounts/{account}?{query}"));
    account["balances"].get(0).map_or(0, |balance| dollars(&balance["available"]))
}

fn legs_have_one_position([one, other]: &[WalletKey; 2]) {
    let before = one.write(TRANSFER, &terms("funds", TREASURY, "a", 100))["seq"].as_u64().unwrap();
    let mut stream = WebSocketClient::open(other.client.address);
    stream.send(&json!({ "subscribe": "postings", "token": other.client.token, "after": before }));
    let legs = [("a", "-100"), ("b", "90"), ("c", "10")]
        .map(|(name, amount)| json!({ "account": name, "amount": amount }));
    let seq = one.write("/transfers", &json!({ "transaction_id": "split", "currency": "USD", "legs": legs }))
        ["seq"]
        .clone();
    let at = |seq: u64| ["a", "b", "c"].map(|name| available(other, name, &format!("seq={seq}")));
    assert_eq!((at(seq.as_u64().unwrap() - 1), at(seq.as_u64().unwrap())), ([100, 0, 0], [0, 90, 10]));
    let page = other.read(&format!("/postings?after={before}&limit=1"));
    assert_eq!(column(page["postings"].as_array().unwrap(), "seq"), json!([seq, seq, seq]));
    let update = stream.receive_until(|message| message["postings"][0].is_object());
    assert_eq!(update["postings"], page["postings"]);
}

fn sums_cover_what_a_key_may_read_at_one_position(cluster: &Cluster, [one, other]: &[WalletKey; 2]) {
    let sum = |query: &str| {
        let sums = other.read(&format!("/sums?consistent=true&{query}"))["sums"].clone();
        sums.get(0).map(|sum| (dollars(&sum["balance"]), sum["accounts"].as_u64().unwrap()))
    };
    let write = |path: &str, body: &Value| one.write(path, body)["seq"].clone();
    for account in ["users:1", "users:2", "users-3"] {
        write("/accounts", &json!({ "account": account }));
        write(TRANSFER, &terms(&format!("to-{account}"), TREASURY, account, 10));
    }
    write("/holds", &with(terms("reserved", "users:1", "users-3", 4), &json!({ "timeout": 3600 })));
    let seq = write(TRANSFER, &terms("all", "users:2", "users-3", 10)).as_u64().unwrap();
    write("/holds/reserved/void", &json!({}));
    assert_eq!(
        [sum("prefix=users:"), sum("prefix=users"), sum("prefix=nobody")],
        [Some((10, 1)), Some((30, 2)), None]
    );
    assert_eq!(
        [sum(&format!("prefix=users:&seq={}", seq - 1)), sum("at=2020-01-01T00:00:00Z")],
        [Some((20, 2)), None]
    );

    let run = |line: &str| cluster.cluster.console(&line.split(' ').collect::<Vec<_>>()).unwrap();
    run("transfer 1 users:9 7 USD --open --session CLIENT1");
    assert_eq!(sum("prefix=users:"), Some((10, 1)), "another participant's account does not count");
    run("ledger-rights 2 --custody --by anna --why test --yes");
    assert_eq!(
        [sum("prefix=users:"), sum(&format!("prefix=users:&seq={seq}"))],
        [Some((17, 2)), Some((10, 1))]
    );
    run("ledger-rights 2 --revoke custody --by anna --why test --yes");
    let table = run("trial-balance");
    assert!(
        table.lines().any(|line| line.split_whitespace().eq([
            "USD",
            "users:*",
            "2",
            "0.000000",
            "17.000000",
            "17.000000"
        ])),
        "{table}"
    );
}

fn a_past_balance_is_final([one, other]: &[WalletKey; 2]) {
    let ahead = position(&one.get("/accounts/b?consistent=true")) + 20;
    let early = std::thread::scope(|scope| {
        let early = scope.spawn(|| available(other, "b", &format!("seq={ahead}")));
        for number in 0..30 {
            one.write(TRANSFER, &terms(&format!("more-{number}"), TREASURY, "b", 1));
        }
        early.join().unwrap()
    });
    assert_eq!(early, available(one, "b", &format!("seq={ahead}")));
    let never = one.client.get_once("/v1/wallet/accounts/b?min_seq=999999999");
    assert_eq!((never.status, never.text("code")), (503, "notCurrent"));
    assert_eq!(one.get("/accounts/b?at=2200-01-01").text("code"), "invalidTime");
    // No event follows this time, until the read causes one.
    let now = one.clock.now().0 / 1_000_000;
    assert_eq!(available(other, "b", &format!("at={}", now + 200)), 120);
}

fn holds_are_listed_and_keep_their_reference([one, other]: &[WalletKey; 2]) {
    let label = json!({ "code": 7, "reference": REFERENCE, "metadata": { "order": "o'1" } });
    one.write("/holds", &with(terms("card-1", "b", "a", 5), &label));
    one.write("/holds", &terms("card-2", "c", "a", 5));
    one.write("/holds", &terms("card-3", "b", "a", 5));
    let open =
        |query: &str| other.all_pages(&format!("/holds?consistent=true&limit=1{query}"), "holds", "before");
    assert_eq!(column(&open(""), "transaction_id"), json!(["card-3", "card-2", "card-1"]));
    assert_eq!(column(&open("&account=b"), "metadata"), json!([null, label["metadata"]]));
    one.write("/holds/card-1/post", &json!({ "amount": "3", "transaction_id": "capture" }));
    one.write("/holds/card-2/void", &Value::Null);
    assert_eq!(column(&open(""), "transaction_id"), json!(["card-3"]));
    let search = |query: &str| other.all_pages(&format!("/postings?limit=1&{query}"), "postings", "after");
    let found = search(&format!("reference={REFERENCE}"));
    assert_eq!(
        (column(&found, "type"), column(&found, "account")),
        (json!(["hold", "post", "post"]), json!(["b", "b", "a"]))
    );
    assert_eq!(search("code=7"), found);
    assert_eq!(search("code=7&account=a"), found[2..]);
    let time = |posting: &Value| posting["time"].as_u64().unwrap();
    assert_eq!(search(&format!("code=7&endTime={}", time(&found[0]))), [Value::Null; 0]);
    assert!(search(&format!("code=7&startTime={}", time(&found[1]))).ends_with(&found[1..]));
    assert_eq!(other.read("/transfers/card-1")["resolved_by"], "capture");
    let balance = &other.read("/accounts/b")["balances"][0];
    assert_eq!(
        ["available", "withheld", "debits", "credits"].map(|field| dollars(&balance[field])),
        [112, 5, 3, 120]
    );
}

fn a_table_that_is_cut_off_says_so(key: &WalletKey) {
    let first = key.get("/accounts/b/history?format=csv&limit=30");
    assert!(first.header("content-disposition").unwrap().contains("history-incomplete.csv"), "{first:?}");
    let rest =
        key.get(&format!("/accounts/b/history?format=csv&before={}", first.header("lockstep-next").unwrap()));
    assert!(rest.header("lockstep-next").is_none() && rest.head.contains("history.csv"), "{rest:?}");
}

fn details_and_links_are_shown([one, other]: &[WalletKey; 2]) {
    let details = json!({ "metadata": { "invoice": "17" }, "value_date": 1_700_000_000_000_u64 });
    let legs = [("c", "-4"), ("a", "4")].map(|(name, amount)| json!({ "account": name, "amount": amount }));
    let request = json!({ "transaction_id": "mistake", "currency": "USD", "legs": legs, "code": 9 });
    one.write("/transfers", &with(request, &details));
    for date in ["2023-01-15", "2205-01-15"] {
        let answer = one.request("POST", "/transfers/mistake/reverse", &json!({ "value_date": date }));
        assert_eq!((answer.status, &answer.body["field"]), (422, &json!("value_date")), "{date}");
    }
    let reversal = one.write("/transfers/mistake/reverse", &json!({}))["Transaction_id"].clone();
    let original = other.read("/transfers/mistake?consistent=true");
    assert_eq!(original, with(original.clone(), &details));
    assert_eq!((&original["code"], &original["reversed_by"]), (&json!(9), &reversal));
    let history = other.read("/accounts/a/history?limit=2");
    let postings = history["postings"].as_array().unwrap();
    assert_eq!(column(postings, "reverses"), json!(["mistake", null]));
    assert_eq!(column(postings, "reversed_by"), json!([null, reversal]));
    assert_eq!(postings[1], with(postings[1].clone(), &details));
    let post = other.read("/transfers/capture");
    assert_eq!((&post["hold_id"], &post["reference"]), (&json!("card-1"), &json!(REFERENCE)));

    one.write("/accounts/c/metadata", &json!({ "metadata": { "tier": "gold" } }));
    one.write("/accounts/c/limits", &json!({ "currency": "USD", "max_balance": "50" }));
    let account = other.read("/accounts/c?consistent=true");
    assert_eq!(account["metadata"], json!({ "tier": "gold" }));
    assert_eq!(
        account["limits"],
        json!([{ "currency": "USD", "min_balance": null, "max_balance": "50.000000" }])
    );
}

fn a_replaced_node_denies_nothing(Cluster { cluster, .. }: &mut Cluster, [one, other]: &[WalletKey; 2]) {
    let node = cluster.configuration().node("web-2").unwrap().clone();
    let data = cluster.configuration().data_of(&node);
    let log = || std::fs::read_to_string(data.join("node.log")).unwrap();
    let past = ["/postings?limit=1000", "/transfers/funds", "/accounts/b/history", "/accounts/b?seq=1"];
    cluster.stop_node("web-2").unwrap();
    let obstacle = wallet::lose_history(&data);
    cluster.start_node(&node).unwrap();
    assert_eq!(other.read("/accounts"), one.read("/accounts"));
    for path in past {
        let answer = other.client.get(&format!("/v1/wallet{path}")).body;
        assert_eq!(answer["code"], "historyUnavailable", "{path}: {answer}");
    }
    assert_eq!(other.get("/transfers/never").status, 404);
    assert_eq!(other.read("/holds"), one.read("/holds"));
    other.write("/holds/card-3/post", &json!({ "amount": "1" }));

    cluster.stop_node("web-2").unwrap();
    std::fs::remove_file(obstacle).unwrap();
    cluster.start_node(&node).unwrap();
    wait::until("the node has fetched the history", || log().contains("the history is complete"));
    one.read("/accounts?consistent=true");
    let expected = past.map(|path| one.read(path));
    assert_eq!(past.map(|path| other.read(path)), expected);
    assert_eq!(other.write(TRANSFER, &terms("funds", TREASURY, "a", 100))["repeated"], true);

    // What it has fetched is kept.
    cluster.stop_node("web-2").unwrap();
    cluster.start_node(&node).unwrap();
    assert_eq!(past.map(|path| other.read(path)), expected);
    assert_eq!(log().matches("lacks earlier history").count(), 1);
}

#[test]
fn readers_are_never_misled() {
    let plan = LocalPlan { sequencers: 1, engines: 1, loggers: 1, supervisors: 1, ..LocalPlan::default() };
    let (mut cluster, keys) = wallet::start(plan);
    for account in ["a", "b", "c"] {
        keys[0].write("/accounts", &json!({ "account": account }));
    }
    legs_have_one_position(&keys);
    a_past_balance_is_final(&keys);
    sums_cover_what_a_key_may_read_at_one_position(&cluster, &keys);
    holds_are_listed_and_keep_their_reference(&keys);
    crate::web_bots::operate(&cluster, &["ledger-rights", "2", "--value-dates"]);
    details_and_links_are_shown(&keys);
    a_table_that_is_cut_off_says_so(&keys[0]);
    a_replaced_node_denies_nothing(&mut cluster, &keys);
    cluster.stop();
}
