//! What traders and their programs do with the interface of a web node, and what happens at the limits of its input.

use crate::support::Cluster;
use crate::support::monitoring::{has_metrics, metric};
use crate::support::web::{HttpClient, Response, WebSocketClient};
use cluster::Role;
use exchange_config::ExchangeConfiguration as _;
use launcher::{LocalCluster, LocalPlan, token_of};
use serde_json::{Value, json};
use std::io::{Read, Write};
use std::net::TcpStream;
use std::sync::{Mutex, MutexGuard, PoisonError};
use test_support::wait;
use tungstenite::protocol::frame::coding::CloseCode;
use tungstenite::{Message, client};

/// The tests run one after the other, since each needs the whole machine.
static MACHINE: Mutex<()> = Mutex::new(());

const KEY: &str = "7f9c2ba4-e88f-4f4e-8d3b-2f1c0a9d6e55";

/// A cluster with as many web nodes as traders. The others wait until it has stopped.
pub(crate) struct Exchange {
    pub(crate) cluster: Cluster,
    pub(crate) traders: Vec<HttpClient>,
    pub(crate) _alone: MutexGuard<'static, ()>,
}

pub(crate) fn exchange(traders: usize, more: &str) -> Exchange {
    let alone = MACHINE.lock().unwrap_or_else(PoisonError::into_inner);
    let plan = LocalPlan { webs: traders, more: more.to_owned(), ..LocalPlan::default() };
    let cluster = Cluster::start(&plan);
    let nodes = cluster.cluster.configuration().nodes_of(Role::Web);
    let client = |(at, node): (usize, &node::NodeEntry)| HttpClient {
        address: node.api.unwrap(),
        token: Some(token_of(at + 1)),
    };
    let traders: Vec<_> = nodes.enumerate().map(client).collect();
    for trader in &traders {
        wait::until("the web node knows what is traded", || trader.has_instruments());
    }
    Exchange { cluster, traders, _alone: alone }
}

pub(crate) fn buy(price: &str, quantity: &str) -> Value {
    json!({ "symbol": "AMZN", "side": "buy", "price": price, "quantity": quantity })
}

pub(crate) fn code(response: &Response) -> (u16, &str) {
    (response.status, response.body["code"].as_str().unwrap_or_default())
}

/// Parses an order's id, so that ids can be compared numerically. The API returns ids as strings, and as a
/// string "100" would sort before "99".
pub(crate) fn order_id(order: &Value) -> u64 {
    order["id"].as_str().and_then(|id| id.parse().ok()).unwrap_or_else(|| panic!("{order}"))
}

fn orders(response: &Response) -> Vec<String> {
    let orders = response.body["orders"].as_array().unwrap_or_else(|| panic!("{response:?}"));
    orders.iter().map(|order| order["clientOrderId"].as_str().unwrap().to_owned()).collect()
}

#[test]
fn an_order_keeps_its_identity_and_a_repeated_request_is_done_once() {
    let Exchange { cluster, traders, _alone } = exchange(1, "");
    let trader = &traders[0];
    let post = |key: Option<&str>, body: &Value| trader.request("POST", "/v1/order", key, &body.to_string());
    let placed = post(Some(KEY), &buy("10.00", "5"));
    assert_eq!((placed.status, placed.text("clientOrderId")), (201, KEY), "{placed:?}");
    let path = format!("/v1/order/{}", placed.text("id"));

    // A change without a key has a name of its own, which does not become the order's.
    let changed = trader.request("PUT", &path, None, &json!({ "price": "11.00" }).to_string());
    assert_eq!((changed.status, changed.text("clientOrderId")), (200, KEY), "{changed:?}");
    assert_eq!(changed.text("price"), "11.0000");
    for key in [KEY.to_owned(), format!("\"{KEY}\"")] {
        let again = post(Some(&key), &buy("10.00", "5"));
        assert_eq!((again.status, &again.body), (200, &changed.body), "{again:?}");
    }
    assert_eq!(code(&post(Some(KEY), &buy("10.00", "6"))), (422, "idempotencyKeyReused"));
    let other = trader.request("DELETE", &path, Some(KEY), "");
    assert_eq!(code(&other), (422, "idempotencyKeyReused"), "another method is another request");
    let twice = trader.request("PUT", &path, Some("c1"), &json!({ "quantity": "4" }).to_string());
    let again = trader.request("PUT", &path, Some("c1"), &json!({ "quantity": "4" }).to_string());
    assert_eq!((again.status, &again.body), (200, &twice.body), "{again:?}");
    let other = trader.request("PUT", &path, Some("c1"), &json!({ "quantity": "3" }).to_string());
    assert_eq!(code(&other), (422, "idempotencyKeyReused"));

    // The key can stand in the body, and names the order from then on.
    let named = |name: &str| {
        let mut order = buy("9.00", "1");
        order["clientOrderId"] = name.into();
        order
    };
    let long = "my strategy/7/2026-12-24/00001".replace(' ', "-");
    for name in [&long, "plain", "=1+1", "a\"b\\c"] {
        let placed = post(None, &named(name));
        assert_eq!((placed.status, placed.text("clientOrderId")), (201, name), "{placed:?}");
        assert_eq!(post(Some(name), &buy("9.00", "1")).status, 200);
    }
    assert_eq!(code(&post(Some("x"), &named("y"))), (422, "invalidField"));
    let by_name = "/v1/order/byClientOrderId/";
    let found = trader.get(&format!("{by_name}{KEY}"));
    assert_eq!((found.status, found.text("id")), (200, placed.text("id")));
    let less = trader.request("PUT", &format!("{by_name}plain"), None, r#"{"price":"8.50"}"#);
    assert_eq!((less.status, less.text("price")), (200, "8.5000"), "{less:?}");
    assert_eq!(trader.request("DELETE", &format!("{by_name}plain"), None, "").text("status"), "cancelled");
    assert_eq!(code(&trader.get(&format!("{by_name}nobody"))), (404, "unknownOrder"));
    cluster.stop();
}

#[test]
fn orders_are_listed_batched_checked_and_cancelled_together() {
    let Exchange { cluster, traders, _alone } = exchange(1, "");
    let trader = &traders[0];
    let batch = json!({ "requests": [
        { "place": { "symbol": "AMZN", "side": "buy", "price": "10.00", "quantity": "1", "clientOrderId": "a" } },
        { "place": { "symbol": "AMZN", "side": "buy", "price": "10.005", "quantity": "1" } },
        { "place": { "symbol": "BTC-USD", "side": "buy", "price": "10.00", "quantity": "1", "clientOrderId": "b" } },
        { "cancel": { "id": "1" } },
        { "place": {}, "cancel": {} },
    ]});
    let answer = trader.request("POST", "/v1/order/batch", None, &batch.to_string());
    let results = answer.body["results"].as_array().unwrap_or_else(|| panic!("{answer:?}"));
    let statuses: Vec<_> = results.iter().map(|result| result["status"].as_u64().unwrap()).collect();
    assert_eq!(statuses, [201, 422, 201, 404, 422], "{answer:?}");
    assert_eq!(results[1]["error"]["code"], "offTick");
    assert_eq!(results[1]["error"]["detail"], "the price is not a multiple of the tick, 0.0100");
    assert!(order_id(&results[0]["order"]) < order_id(&results[2]["order"]), "in their order: {answer:?}");

    // Checked only.
    let mut order = buy("10.00", "3");
    order["dryRun"] = true.into();
    let preview = trader.request("POST", "/v1/order", None, &order.to_string());
    assert_eq!((preview.status, preview.text("required")), (200, "30.001500"), "{preview:?}");
    order["price"] = "99999999.00".into();
    order["quantity"] = "1000000000".into();
    let preview = trader.request("POST", "/v1/order", None, &order.to_string());
    assert_eq!(code(&preview), (422, "insufficientFunds"), "{preview:?}");
    assert_eq!(orders(&trader.get("/v1/order")), ["b", "a"], "nothing was placed");

    assert_eq!(orders(&trader.get("/v1/order?symbol=AMZN")), ["a"]);
    let one = trader.request("DELETE", "/v1/order?symbol=BTC-USD", None, "");
    assert_eq!((one.status, &one.body), (200, &json!({ "cancelled": 1 })), "{one:?}");
    assert_eq!(trader.request("DELETE", "/v1/order", Some("all"), "").body, json!({ "cancelled": 1 }));
    assert_eq!(
        trader.request("DELETE", "/v1/order", Some("all"), "").body,
        json!({ "cancelled": 1 }),
        "once"
    );
    assert_eq!(trader.request("DELETE", "/v1/order", None, "").body, json!({ "cancelled": 0 }));
    assert_eq!(orders(&trader.get("/v1/order")), [""; 0]);
    assert_eq!(orders(&trader.get("/v1/order?status=closed")), ["a", "b"]);
    trader.request("POST", "/v1/order", Some("c"), &buy("10.00", "1").to_string());
    let (mut all, mut path) = (Vec::new(), "/v1/order?status=all&limit=1".to_owned());
    for _ in 0..5 {
        let page = trader.get(&path);
        all.extend(orders(&page));
        let Some(next) = page.body["next"].as_str() else { break };
        path = format!("/v1/order?status=all&limit=1&before={next}");
    }
    assert_eq!(all, ["c", "a", "b"], "page by page");
    assert_eq!(code(&trader.get("/v1/order?startTime=1798113600")), (422, "invalidTime"), "seconds");
    assert_eq!(orders(&trader.get("/v1/order?status=all&startTime=2030-01-01")), [""; 0]);
    let time = trader.get("/v1/time");
    assert!(
        time.body["time"].as_u64() > Some(1_700_000_000_000) && time.text("iso").ends_with('Z'),
        "{time:?}"
    );
    cluster.stop();
}

#[test]
fn executions_and_movements_add_up_and_open_as_text_in_spreadsheets() {
    let Exchange { cluster, traders, _alone } = exchange(2, "");
    let [buyer, seller] = &traders[..] else { panic!("two were planned") };
    let sale = json!({ "symbol": "AMZN", "side": "sell", "price": "20.00", "quantity": "7" });
    assert_eq!(seller.request("POST", "/v1/order", Some("=1+1"), &sale.to_string()).status, 201);
    let bought = buyer.request("POST", "/v1/order", None, &buy("20.00", "5").to_string());
    assert_eq!(
        (bought.status, bought.text("status")),
        (201, "filled"),
        "an answer has all fills: {bought:?}"
    );
    assert_eq!(bought.text("averagePrice"), "20.000000");
    assert_eq!(buyer.get(&format!("/v1/order/{}", bought.text("id"))).body, bought.body);

    let executions = buyer.get("/v1/execution?startTime=2026-01-01&endTime=2040-01-01T00:00:00Z");
    let [execution] = &executions.body["executions"].as_array().unwrap()[..] else {
        panic!("{executions:?}")
    };
    assert_eq!((&execution["quantity"], &execution["maker"]), (&json!("5"), &json!(false)));
    let movements = buyer.get("/v1/movement");
    let movements = movements.body["movements"].as_array().unwrap();
    let of = |kind: &str| movements.iter().find(|movement| movement["type"] == kind).unwrap();
    assert_eq!((&of("fee")["amount"], &of("trade")["amount"]), (&json!("-0.005000"), &json!("-100.000000")));
    assert_eq!(of("deposit")["amount"].as_str().unwrap().parse::<f64>().unwrap(), 1e12);
    let account = buyer.get("/v1/account");
    let money = &account.body["accounts"][0]["balances"][0];
    assert_eq!((&of("fee")["balance"], &of("fee")["asset"]), (&money["available"], &money["currency"]));
    let deposits = buyer.get("/v1/movement?type=deposit");
    assert_eq!(deposits.body["movements"].as_array().unwrap().len(), 5, "money and four kinds of shares");

    wait::until("the seller's node has the trade", || {
        !seller.get("/v1/execution").body["executions"].as_array().unwrap().is_empty()
    });
    let table = raw(seller, "GET /v1/order?status=all&format=csv HTTP/1.1\r\n");
    assert!(table.contains("\r\nid,clientOrderId,") && table.contains(",'=1+1,"), "{table}");
    assert!(table.contains("content-type: text/csv"), "{table}");

    let ticker = seller.get("/v1/marketdata/ticker?symbol=AMZN");
    let ticker = &ticker.body["tickers"][0];
    assert_eq!((&ticker["last"], &ticker["volume"]), (&json!("20.0000"), &json!("5")));
    assert_eq!(ticker["ask"], json!(["20.0000", "2"]));
    for resolution in ["1m", "15m", "4h"] {
        let path = format!("/v1/marketdata/candles?symbol=AMZN&resolution={resolution}");
        assert_eq!(seller.get(&path).body["candles"][0]["volume"], "5", "{resolution}");
    }
    cluster.stop();
}

#[test]
fn orders_can_be_entered_over_a_websocket() {
    let Exchange { cluster, traders, _alone } = exchange(1, "");
    let trader = &traders[0];
    let mut stream = WebSocketClient::open(trader.address);
    let order =
        json!({ "symbol": "AMZN", "side": "buy", "price": "10.00", "quantity": "1", "clientOrderId": "ws" });
    stream.send(&json!({ "place": order }));
    assert_eq!(stream.receive()["error"]["code"], "unauthorized");
    stream.send(&json!({ "request": "1", "token": trader.token, "place": order }));
    let placed = stream.receive();
    assert_eq!((&placed["request"], &placed["status"]), (&json!("1"), &json!(201)), "{placed}");
    // The token of the connection is known from here on.
    stream.send(&json!({ "request": "2", "change": { "clientOrderId": "ws", "quantity": "2" } }));
    assert_eq!(stream.receive()["order"]["quantity"], "2");
    stream.send(&json!({ "request": "3", "change": { "clientOrderId": "ws", "quantity": "0" } }));
    assert_eq!(stream.receive()["error"]["code"], "zeroQuantity");
    stream.send(&json!({ "request": "4", "cancel": { "clientOrderId": "ws" } }));
    assert_eq!(stream.receive()["order"]["status"], "cancelled");
    stream.send(&json!({ "subscribe": "ticker", "symbol": "AMZN" }));
    assert_eq!(stream.receive()["ticker"]["symbol"], "AMZN");
    cluster.stop();
}

/// Sends a request as it is, with the rest of a head, and returns everything that comes back.
fn raw(client: &HttpClient, request: &str) -> String {
    let mut stream = TcpStream::connect(client.address).unwrap();
    stream.set_read_timeout(Some(test_support::wait::PATIENCE)).unwrap();
    let token = client.token.as_deref().unwrap_or_default();
    let head = format!("{request}Host: here\r\nConnection: close\r\nAuthorization: Bearer {token}\r\n\r\n");
    // The server may have answered and closed before everything is sent.
    let _ = stream.write_all(head.as_bytes());
    let mut answer = Vec::new();
    let _ = stream.read_to_end(&mut answer);
    String::from_utf8_lossy(&answer).into_owned()
}

#[test]
fn input_beyond_the_limits_is_refused_with_a_description() {
    let Exchange { cluster, traders, _alone } = exchange(1, "[web]\nmax_key_rate = 50\n");
    let trader = traders[0].clone();
    // A body that never comes to its end takes the longest.
    let slow = std::thread::spawn({
        let trader = trader.clone();
        move || raw(&trader, "POST /v1/order HTTP/1.1\r\nContent-Length: 100\r\n")
    });
    let twice = r#"{"symbol": "AMZN", "side": "buy", "price": "10.00", "quantity": "1", "quantity": "500"}"#;
    assert_eq!(code(&trader.request("POST", "/v1/order", Some("twice"), twice)), (400, "repeatedField"));
    let long = format!("{{\"symbol\": \"{}\"}}", "x".repeat(20_000));
    let refused = trader.request("POST", "/v1/order", None, &long);
    assert_eq!(code(&refused), (413, "bodyTooLarge"));
    assert_eq!(refused.header("content-type"), Some("application/problem+json"));
    for (request, status, code) in [
        (format!("GET /v1/time HTTP/1.1\r\nx: {}\r\n", "y".repeat(20_000)), 431, "headTooLarge"),
        ("GET /v1/time HTTP/1.1\r\nno colon\r\n".to_owned(), 400, "malformedRequest"),
    ] {
        let answer = raw(&trader, &request);
        assert!(answer.starts_with(&format!("HTTP/1.1 {status} ")), "{answer}");
        assert!(answer.contains("application/problem+json") && answer.contains(code), "{answer}");
    }

    let limited = trader.get("/v1/order");
    let quota = |name| limited.header(name).and_then(|value| value.parse::<u32>().ok());
    assert_eq!((quota("ratelimit-limit"), quota("ratelimit-reset")), (Some(50), Some(1)), "{limited:?}");
    assert!(quota("ratelimit-remaining") < Some(50));
    let book = "GET /v1/openapi.json HTTP/1.1\r\nAccept-Encoding: gzip\r\n";
    assert!(raw(&trader, book).contains("content-encoding: gzip"));

    // A closed WebSocket is answered, and a message that is too long says so.
    let open = || {
        let stream = TcpStream::connect(trader.address).unwrap();
        stream.set_read_timeout(Some(test_support::wait::PATIENCE)).unwrap();
        client(format!("ws://{}/v1/stream", trader.address), stream).unwrap().0
    };
    let mut closed = open();
    closed.close(None).unwrap();
    assert!(matches!(closed.read(), Ok(Message::Close(_))), "the server answers");
    for length in [3_000, 100_000] {
        let mut stream = open();
        let _ = stream.send(Message::text("x".repeat(length)));
        let Ok(Message::Close(Some(frame))) = stream.read() else { panic!("it is closed") };
        assert_eq!(frame.code, CloseCode::Size, "{length}");
    }
    let slow = slow.join().unwrap();
    assert!(slow.starts_with("HTTP/1.1 408 ") && slow.contains("requestTimeout"), "{slow}");
    cluster.stop();
}

#[test]
fn requests_are_counted_and_logged_without_their_secrets() {
    const PARENT: &str = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01";
    let directory = tempfile::tempdir().unwrap();
    let plan = LocalPlan { webs: 1, sessions: 1, admin: true, ..LocalPlan::default() };
    let configuration = node::Configuration::load(&plan.write(directory.path()).unwrap()).unwrap();
    let environment = |_: &str| vec![("LOCKSTEP_LOG", "info,openraft=off,access=debug")];
    let mut cluster =
        LocalCluster::start_with(configuration.clone(), crate::support::binaries(), environment).unwrap();
    cluster.wait_until_ready(&node::Shutdown::default()).unwrap();
    let web = configuration.node("web-1").unwrap();
    let client = HttpClient { address: web.api.unwrap(), token: Some(token_of(1)) };
    wait::until("the web node has the exchange's state", || client.has_instruments());

    let get = |client: &HttpClient, path: &str, header| {
        client.try_with_header("GET", path, Some(header), "").unwrap()
    };
    let missing = get(&client, "/v1/order/4711?hunter2", ("X-Request-Id", "shop-1"));
    assert_eq!(missing.header("x-request-id"), Some("shop-1"));
    let lost = get(&client, "/hunter2", ("traceparent", PARENT));
    let address = web.listeners.admin.unwrap().to_string().parse().unwrap();
    get(&HttpClient { address, token: None }, "/admin/v1/openapi.json", ("X-Request-Id", "staff-1"));

    for (listener, route, status) in [
        ("api", "/v1/order/{id}", missing.status),
        ("api", "other", 404),
        ("admin", "/admin/v1/openapi.json", 200),
    ] {
        let labels =
            [("listener", listener), ("method", "GET"), ("route", route), ("status", &status.to_string())];
        assert_eq!(metric(web, "lockstep_http_requests_total", &labels), Some(1.0), "{labels:?}");
        assert_eq!(metric(web, "lockstep_http_request_seconds_count", &labels[..3]), Some(1.0), "{labels:?}");
    }
    has_metrics(web, "lockstep_http_");
    let log = wait::found("the last request is logged", || {
        launcher::log_of(&configuration, web).ok().filter(|log| log.contains("staff-1"))
    });
    let line = |id: &str| log.lines().find(|line| line.contains(id)).unwrap_or_else(|| panic!("{id}: {log}"));
    for part in ["client=127.", "key=", "route=\"/v1/order/{id}\"", &format!("status={}", missing.status)] {
        assert!(line("shop-1").contains(part), "{part}: {log}");
    }
    assert!(line(lost.header("x-request-id").unwrap()).contains(PARENT), "{log}");
    assert!(!log.contains("hunter2") && !log.contains(&token_of(1)), "{log}");
    cluster.stop().unwrap();
}
