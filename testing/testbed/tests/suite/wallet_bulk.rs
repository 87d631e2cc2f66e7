//! Many requests to the ledger in one HTTP request: their order, their answers and their limits, also while gateways are killed.

use crate::support::Cluster;
use crate::support::web::{HttpClient, Response};
use launcher::{LocalPlan, token_of};
use rustix::process::Signal;
use serde_json::{Value, json};
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use test_support::wait;
use testbed::wallet::NO_RATE_LIMITS;

/// The trading account of the web node's key, behind that of the only client.
const TREASURY: &str = "2";

fn start(more: &str) -> (Cluster, HttpClient) {
    let plan = LocalPlan { webs: 1, gateways: 2, sessions: 1, more: more.to_owned(), ..LocalPlan::default() };
    let cluster = Cluster::start(&plan);
    let address = cluster.cluster.configuration().node("web-1").unwrap().api.unwrap();
    let client = HttpClient { address, token: Some(token_of(1)) };
    wait::until("the web node has the exchange's state", || client.has_instruments());
    (cluster, client)
}

fn bulk(client: &HttpClient, requests: &[Value]) -> Response {
    client.request("POST", "/v1/wallet/bulk", None, &json!({ "requests": requests }).to_string())
}

/// The status of each request, with the code of a refusal.
fn outcomes(response: &Response) -> Vec<String> {
    let results = response.body["results"].as_array().unwrap_or_else(|| panic!("{response:?}"));
    let outcome = |result: &Value| match result["error"]["code"].as_str() {
        Some(code) => format!("{} {code}", result["status"]),
        None => result["status"].to_string(),
    };
    results.iter().map(outcome).collect()
}

fn terms(from: &str, to: &str, amount: &str, id: &str) -> Value {
    json!({ "from_account": from, "to_account": to, "amount": amount, "currency": "USD", "transaction_id": id })
}

fn open(account: &str) -> Value {
    json!({ "open": { "account": account } })
}

fn available(client: &HttpClient, account: &str) -> String {
    let response = client.get(&format!("/v1/wallet/accounts/{account}"));
    response.body["balances"][0]["available"].as_str().unwrap_or_else(|| panic!("{response:?}")).to_owned()
}

#[test]
fn the_requests_of_a_bulk_are_executed_in_order_each_by_itself_and_once() {
    let (cluster, client) = start("[web]\nmax_rate = 100000\nmax_key_rate = 500\n");
    let legs = json!([{ "account": "bob", "amount": "-3" }, { "account": "alice", "amount": "3" }]);
    let requests = [
        open("alice"),
        open("bob"),
        json!({ "transfer": terms(TREASURY, "alice", "100", "fund") }),
        json!({ "hold": terms("alice", "bob", "60", "first") }),
        json!({ "transfer": terms("alice", "bob", "50", "too-much") }),
        json!({ "hold": terms("alice", "bob", "40", "second") }),
        json!({ "post": { "transaction_id": "first", "amount": "10" } }),
        json!({ "void": { "transaction_id": "second" } }),
        json!({ "void": { "transaction_id": "first" } }),
        // Only the posted and the released money pay for these.
        json!({ "legs": { "legs": legs, "currency": "USD", "transaction_id": "back" } }),
        json!({ "transfer": terms("alice", "bob", "93", "all") }),
        json!({ "transfer": terms("alice", "bob", "0.0000001", "too-fine") }),
        json!({ "open": { "account": "carol" }, "void": { "transaction_id": "first" } }),
        json!({ "post_sent": { "credit_id": "none" } }),
    ];
    let mut expected = [
        "201",
        "201",
        "200",
        "200",
        "422 insufficientFunds",
        "200",
        "200",
        "200",
        "409 holdFinished",
        "200",
        "200",
        "422 tooManyDecimals",
        "422 malformedRequest",
        "409 holdFinished",
    ];
    let answer = bulk(&client, &requests);
    assert_eq!(outcomes(&answer), expected, "{answer:?}");
    assert_eq!(answer.body["results"][1]["account"]["account"], "bob");
    let executed = &answer.body["results"][2]["executed"];
    assert_eq!([&executed["Status"], &executed["Transaction_id"]], ["success", "fund"]);
    expected[..2].fill("200");
    assert_eq!(outcomes(&bulk(&client, &requests)), expected, "the same again");
    assert_eq!([available(&client, "alice"), available(&client, "bob")], ["0.000000", "100.000000"]);

    let refusal = |client: &HttpClient, count: usize| {
        let response = bulk(client, &vec![requests[2].clone(); count]);
        (response.status, response.text("detail").to_owned())
    };
    for (count, status, words) in
        [(0, 400, "1 to 1000"), (1_001, 400, "1 to 1000"), (501, 422, "may send 500")]
    {
        let (found, detail) = refusal(&client, count);
        assert!(found == status && detail.contains(words), "{count} requests: {found} {detail}");
    }
    assert_eq!(refusal(&HttpClient { token: None, ..client.clone() }, 1).0, 401);
    cluster.stop();
}

#[test]
fn the_order_of_a_bulk_survives_the_death_of_its_gateway() {
    const ACCOUNTS: usize = 1_000;
    let (mut cluster, client) = start(NO_RATE_LIMITS);
    let name = |at: usize| format!("a{}", at % ACCOUNTS);
    let opened = bulk(&client, &(0..ACCOUNTS).map(|at| open(&name(at))).collect::<Vec<_>>());
    assert_eq!(outcomes(&opened), ["201"; ACCOUNTS]);
    assert_eq!(
        outcomes(&bulk(&client, &[json!({ "transfer": terms(TREASURY, "a0", "1", "fund") })])),
        ["200"]
    );

    // One dollar goes round. A transfer that overtakes another one finds no money, and is refused for good.
    let (rounds, stop) = (AtomicUsize::new(0), AtomicBool::new(false));
    let pass_round = || {
        while !stop.load(Ordering::Acquire) {
            let round = rounds.load(Ordering::Acquire);
            let pass =
                |at| json!({ "transfer": terms(&name(at), &name(at + 1), "1", &format!("{round}-{at}")) });
            let answer = bulk(&client, &(0..ACCOUNTS).map(pass).collect::<Vec<_>>());
            if answer.status == 503 {
                continue;
            }
            let outcomes = outcomes(&answer);
            let refused = outcomes.iter().find(|outcome| !["200", "503", "504"].contains(&&outcome[..3]));
            assert_eq!(refused, None, "round {round}");
            rounds.fetch_add(usize::from(outcomes.iter().all(|outcome| outcome == "200")), Ordering::AcqRel);
        }
    };
    std::thread::scope(|scope| {
        let passing = scope.spawn(pass_round);
        let go_on = || {
            let enough = rounds.load(Ordering::Acquire) + 2;
            wait::until("the dollar goes round", || {
                passing.is_finished() || rounds.load(Ordering::Acquire) >= enough
            });
        };
        // The session goes on at the other gateway each time.
        for gateway in ["gateway-1", "gateway-2"].repeat(3) {
            go_on();
            cluster.cluster.kill(gateway).unwrap();
            go_on();
            cluster.cluster.start_process(gateway, None).unwrap();
        }
        go_on();
        stop.store(true, Ordering::Release);
    });
    assert_eq!(available(&client, "a0"), "1.000000");
    cluster.stop();
}

/// A frozen gateway closes no connection, like one whose host has lost its power.
#[test]
fn a_request_goes_to_another_gateway_if_its_own_falls_silent() {
    let (cluster, client) = start(NO_RATE_LIMITS);
    assert_eq!(outcomes(&bulk(&client, &[open("alice")])), ["201"]);
    let data =
        cluster.cluster.configuration().data_of(cluster.cluster.configuration().node("web-1").unwrap());
    // One of them has the session.
    for gateway in ["gateway-1", "gateway-2"] {
        cluster.cluster.signal(gateway, Signal::STOP).unwrap();
        let transfer = [json!({ "transfer": terms(TREASURY, "alice", "1", gateway) })];
        wait::until("the transfer is executed", || {
            bulk(&client, &transfer).body["results"][0]["status"] == 200
        });
        cluster.cluster.signal(gateway, Signal::CONT).unwrap();
    }
    assert_eq!(available(&client, "alice"), "2.000000");
    let log = std::fs::read_to_string(data.join("node.log")).unwrap();
    assert!(log.contains("the gateway is silent"), "it waited for heartbeats: {log}");
    cluster.stop();
}
