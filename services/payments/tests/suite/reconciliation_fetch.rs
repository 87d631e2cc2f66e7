//! Balance transactions from the provider's API: on demand, and every night.

use crate::support::world::{World, free_address, pause};
use axum::extract::{Request, State};
use axum::http::StatusCode;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use test_support::wait::Deadline;

const DAY: i64 = 86_400;

fn json_output(world: &World, arguments: &[&str]) -> Value {
    serde_json::from_str(&world.output(&[&["reconcile", "--output", "json"], arguments].concat())).unwrap()
}

#[tokio::test]
async fn lines_of_the_api_and_of_a_report_are_the_same_lines() {
    let world = World::start(&[], "").await;
    world.open_accounts(&["alice"]).await;
    world.sell("c-1", "alice", "100.00", Value::Null).await;
    let fetched = json_output(&world, &["--fetch"]);
    assert_eq!(
        (&fetched["explained"], fetched["postings"].as_array().unwrap().len()),
        (&json!(1), 1),
        "{fetched:#}"
    );

    world.sell("c-2", "alice", "50.00", Value::Null).await;
    let url = format!("http://{}/settlement.csv", world.sandbox);
    let report = world.http.send("GET", &url, &[], String::new()).await.unwrap().body;
    std::fs::write(world.directory.path().join("report.csv"), report).unwrap();
    let read = json_output(&world, &["--config", "payments.toml", "report.csv"]);
    assert_eq!((&read["explained"], &read["lines_read_before"]), (&json!(1), &json!(1)), "{read:#}");
    let again = json_output(&world, &["--fetch"]);
    assert_eq!((&again["explained"], &again["postings"]), (&json!(0), &json!([])), "{again:#}");
}

/// A provider that has nothing but fees of one cent, the newest first.
#[derive(Default)]
struct Fees {
    created: Vec<i64>,
    is_forbidden: bool,
    /// The start of each period that was asked for.
    asked_since: Vec<i64>,
}

async fn answer(State(fees): State<Arc<Mutex<Fees>>>, request: Request) -> (StatusCode, String) {
    if request.uri().path() != "/v1/balance_transactions" {
        return (StatusCode::OK, json!({"data": [], "has_more": false}).to_string());
    }
    let mut fees = fees.lock().unwrap();
    if fees.is_forbidden {
        return (StatusCode::FORBIDDEN, json!({"error": {"message": "no permission"}}).to_string());
    }
    let query: BTreeMap<_, _> = form_urlencoded::parse(request.uri().query().unwrap().as_bytes()).collect();
    let period = query["created[gte]"].parse::<i64>().unwrap()..query["created[lt]"].parse().unwrap();
    fees.asked_since.push(period.start);
    let after = query.get("starting_after").map_or(0, |id| id[4..].parse::<usize>().unwrap() + 1);
    let listed = fees.created.iter().enumerate().skip(after).filter(|(_, created)| period.contains(created));
    let mut data: Vec<Value> = listed
        .map(|(n, created)| json!({"id": format!("txn_{n}"), "created": created, "type": "stripe_fee", "currency": "eur", "amount": -1, "fee": 0, "net": -1}))
        .collect();
    let has_more = data.len() > 100;
    data.truncate(100);
    (StatusCode::OK, json!({"data": data, "has_more": has_more}).to_string())
}

/// Waits until the metrics have this line.
async fn wait_for_metric(world: &World, address: &str, line: &str) {
    let deadline = Deadline::start();
    while deadline.is_ahead() {
        let response = world.http.send("GET", &format!("http://{address}/metrics"), &[], String::new()).await;
        if response.is_ok_and(|response| String::from_utf8_lossy(&response.body).lines().any(|it| it == line))
        {
            return;
        }
        pause().await;
    }
    panic!("no metric {line}: {}", world.log());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_service_fetches_the_past_days_and_continues_where_it_stopped() {
    let now = i64::try_from(node::Clock::start().now().0 / 1_000_000_000).unwrap();
    let created = [[now - DAY; 150], [now - 40 * DAY; 150]].concat();
    let fees = Arc::new(Mutex::new(Fees { created, is_forbidden: true, ..Fees::default() }));
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let addresses = [free_address(), free_address(), format!("http://{}", listener.local_addr().unwrap())];
    let router = axum::Router::new().fallback(answer).with_state(Arc::clone(&fees));
    tokio::spawn(async { axum::serve(listener, router).await });
    let mut world = World::start_with(addresses, "payments.db", &[], "").await;
    world.stop(1);
    let mut books =
        crate::support::books::Books::open(world.directory.path().join("payments.db").to_str().unwrap());
    books.sell(1, 1, 100, "EUR");
    let first_payment = payments::time::Time((now - 40 * DAY) * 1000);
    books
        .run(&format!("UPDATE payment_event SET created_at = '{first_payment}'; DELETE FROM hosted_session"));
    let (path, metrics) = (world.directory.path().join("payments.toml"), free_address());
    let settings = std::fs::read_to_string(&path).unwrap();
    std::fs::write(&path, format!("reconcile_at = \"00:00\"\nmetrics = \"{metrics}\"\n{settings}")).unwrap();

    let refused = world.run(&["reconcile", "--fetch"]);
    assert!(
        refused.status.code() == Some(2) && String::from_utf8_lossy(&refused.stderr).contains("provider_key"),
        "{refused:?}"
    );
    world.restart(1);
    wait_for_metric(&world, &metrics, "payments_reconciled 0").await;
    world.stop(1);
    fees.lock().unwrap().is_forbidden = false;
    world.restart(1);
    wait_for_metric(&world, &metrics, "payments_reconciled 1").await;
    world.wait_for_balance("payments-fees", "-3").await;

    fees.lock().unwrap().asked_since.clear();
    assert_eq!(json_output(&world, &["--fetch"])["postings"], json!([]));
    assert!(fees.lock().unwrap().asked_since.iter().all(|since| *since > now - 3 * DAY));
}
