//! What trading programs rely on: the order of their requests, an answer to each, and streams and histories without gaps.

use crate::support::web::{HttpClient, WebSocketClient};
use crate::support::{Cluster, binaries};
use crate::web_api::{Exchange, buy, code, exchange, order_id};
use cluster::Role;
use exchange_config::ExchangeConfiguration as _;
use exchange_messages::{EventData, ExchangeEvent};
use follower::{EventPosition, Follower, Received, View};
use launcher::{LocalCluster, LocalPlan, token_of};
use node::Configuration;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::net::TcpStream;
use test_support::wait;
use wire::Event;

const HIGH_RATES: &str = "[web]\nmax_rate = 100000\nmax_key_rate = 100000\n";

pub(crate) fn with(mut order: Value, more: &Value) -> Value {
    order.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
    order
}

pub(crate) fn sell(price: &str, quantity: &str) -> Value {
    with(buy(price, quantity), &json!({ "side": "sell" }))
}

fn named(name: &str) -> Value {
    with(buy("10.00", "5"), &json!({ "clientOrderId": name }))
}

pub(crate) fn place(trader: &HttpClient, order: &Value) -> Value {
    let placed = trader.request_when_current("POST", "/v1/order", &order.to_string());
    assert_eq!(placed.status, 201, "{placed:?}");
    placed.body
}

pub(crate) fn batch(trader: &HttpClient, requests: &[Value]) -> Vec<Value> {
    let answer =
        trader.request_when_current("POST", "/v1/order/batch", &json!({ "requests": requests }).to_string());
    answer.body["results"].as_array().unwrap_or_else(|| panic!("{answer:?}")).clone()
}

/// Places an order so many times.
fn place_many(trader: &HttpClient, order: &Value, count: usize) {
    for requests in vec![json!({ "place": order }); count].chunks(20) {
        let results = batch(trader, requests);
        assert!(results.iter().all(|result| result["status"] == 201), "{results:?}");
    }
}

/// Sends the requests without waiting, and returns the answers in the same order.
fn pipeline(stream: &mut WebSocketClient, trader: &HttpClient, requests: &[Value]) -> Vec<Value> {
    for (at, request) in requests.iter().enumerate() {
        stream.send(&with(json!({ "request": at.to_string(), "token": trader.token }), request));
    }
    let number =
        |answer: &Value| answer["request"].as_str().unwrap_or_else(|| panic!("{answer}")).parse().unwrap();
    let answers: BTreeMap<usize, Value> =
        requests.iter().map(|_| stream.receive()).map(|answer| (number(&answer), answer)).collect();
    assert_eq!(answers.len(), requests.len(), "each request has one answer");
    answers.into_values().collect()
}

fn statuses(answers: &[Value]) -> Vec<u64> {
    answers.iter().map(|answer| answer["status"].as_u64().unwrap()).collect()
}

pub(crate) fn list<'a>(message: &'a Value, name: &str) -> &'a [Value] {
    message[name].as_array().unwrap_or_else(|| panic!("no {name} in {message}"))
}

fn ids(records: &[Value]) -> Vec<String> {
    records.iter().map(|record| record["id"].as_str().unwrap().to_owned()).collect()
}

/// The ids of the trades in the log.
struct LoggedTrades(BTreeSet<u64>);

impl View for LoggedTrades {
    type Error = std::convert::Infallible;

    fn handle(&mut self, event: &Event<'_>) -> Result<(), Self::Error> {
        if let Ok(EventData::Filled(fill)) = event.data() {
            self.0.insert({ fill.trade }.0);
        }
        Ok(())
    }
}

/// Checks that the records have the ids of the log's trades, once each and in order.
fn assert_are_logged_trades(cluster: &Cluster, records: &[Value]) {
    let mut follower = Follower::new(cluster.cluster.configuration().loggers(), EventPosition::default());
    let mut logged = LoggedTrades(BTreeSet::new());
    // The web node may have followed a logger that is ahead of this one.
    wait::until("the logger has as many trades", || {
        follower.receive(&mut logged).unwrap() == Received::Quiet && logged.0.len() >= records.len()
    });
    assert_eq!(ids(records), logged.0.iter().map(u64::to_string).collect::<Vec<_>>());
}

/// All records of a list, the oldest first. Each request continues after the field `cursor` of the last record.
fn read_forward(trader: &HttpClient, path: &str, name: &str, cursor: &str) -> Vec<Value> {
    let (mut records, mut after) = (Vec::new(), "0".to_owned());
    loop {
        let page = trader.get(&format!("{path}&after={after}")).body;
        let Some(last) = list(&page, name).last() else { return records };
        after = last[cursor].to_string().replace('"', "");
        records.extend_from_slice(list(&page, name));
    }
}

/// Checks that the candles of a second, read in pages of two, add up the log's trades.
fn assert_candles_cover_the_log(cluster: &Cluster, trader: &HttpClient) {
    let trades = read_forward(trader, "/v1/marketdata/trades?symbol=AMZN", "trades", "id");
    assert_are_logged_trades(cluster, &trades);
    let volumes = |records: &[Value], field: &str| {
        let mut by_second = BTreeMap::<u64, u64>::new();
        for record in records {
            let volume: u64 = record[field].as_str().unwrap().parse().unwrap();
            *by_second.entry(record["time"].as_u64().unwrap() / 1_000).or_default() += volume;
        }
        by_second
    };
    let path = "/v1/marketdata/candles?symbol=AMZN&resolution=1s&limit=2";
    let candles = read_forward(trader, path, "candles", "time");
    assert_eq!(volumes(&candles, "volume"), volumes(&trades, "quantity"));
}

pub(crate) fn operate(cluster: &Cluster, command: &[&str]) {
    let options = ["--by", "test", "--why", "test", "--yes", "--patience", "120"];
    cluster.cluster.console(&[command, &options].concat()).unwrap();
}

fn wait_for_node(trader: &HttpClient) {
    let answers =
        || trader.try_request("GET", "/v1/account", None, "").is_ok_and(|answer| answer.status == 200);
    wait::until("the web node answers", answers);
}

pub(crate) fn start_web_node(cluster: &mut Cluster, trader: &HttpClient) {
    let node = cluster.cluster.configuration().node("web-1").unwrap().clone();
    cluster.cluster.start_node(&node).unwrap();
    wait_for_node(trader);
}

fn subscribe_orders(trader: &HttpClient, after: &Value) -> WebSocketClient {
    let mut stream = WebSocketClient::open(trader.address);
    stream.send(&json!({ "subscribe": "orders", "token": trader.token, "after": after }));
    stream
}

/// The next message that is no error. A node of a busy machine can fall behind for a moment.
pub(crate) fn next_message(stream: &mut WebSocketClient) -> Value {
    stream.receive_until(|message| message["error"].is_null())
}

#[test]
fn requests_about_one_order_take_effect_in_the_order_sent() {
    let Exchange { cluster, traders, _alone } = exchange(1, HIGH_RATES);
    let trader = &traders[0];
    let mut stream = WebSocketClient::open(trader.address);
    for round in 0..20 {
        let mut send = |requests: &[Value]| match round % 2 {
            0 => pipeline(&mut stream, trader, requests),
            _ => batch(trader, requests),
        };
        // One request names the order by its id, the other by its clientOrderId.
        let name = format!("changed-{round}");
        let id = place(trader, &named(&name))["id"].clone();
        let answers = send(&[
            json!({ "change": { "id": id, "price": "11.00" } }),
            json!({ "change": { "clientOrderId": name, "quantity": "3" } }),
        ]);
        assert_eq!(statuses(&answers), [200, 200], "{answers:?}");
        let order = trader.get(&format!("/v1/order/byClientOrderId/{name}"));
        assert_eq!((order.text("price"), order.text("quantity")), ("11.0000", "3"), "round {round}");

        let (name, last) = (format!("brief-{round}"), format!("last-{round}"));
        let answers = send(&[
            json!({ "place": named(&name) }),
            json!({ "change": { "clientOrderId": name, "quantity": "4" } }),
            json!({ "cancel": { "clientOrderId": name } }),
            json!({ "cancelAll": {} }),
            json!({ "place": named(&last) }),
            json!({ "cancel": { "clientOrderId": last } }),
        ]);
        assert_eq!(statuses(&answers), [201, 200, 200, 200, 201, 200], "{answers:?}");
        assert_eq!(answers[3]["cancelled"], 1);
        assert_eq!(trader.get("/v1/order").body["orders"], json!([]));
    }
    cluster.stop();
}

#[test]
fn a_batch_keeps_its_order_while_the_web_node_waits_for_its_first_logon() {
    const BATCHES: usize = 32;
    let directory = tempfile::tempdir().unwrap();
    let plan = LocalPlan { webs: 1, more: HIGH_RATES.to_owned(), ..LocalPlan::default() };
    let configuration = Configuration::load(&plan.write(directory.path()).unwrap()).unwrap();
    let gateways: Vec<_> = configuration.nodes_of(Role::Gateway).cloned().collect();
    let address = configuration.nodes_of(Role::Web).next().unwrap().api.unwrap();
    let trader = HttpClient { address, token: Some(token_of(1)) };
    let mut cluster = LocalCluster::start(configuration, binaries()).unwrap();
    // Kill the gateways before the web node can log on, so that the batches below have to wait for its logon.
    for gateway in &gateways {
        cluster.kill(&gateway.name).unwrap();
    }
    wait::until("the web node listens", || TcpStream::connect(address).is_ok());
    wait::until("the web node knows what is traded", || trader.has_instruments());

    let requests = vec![json!({ "place": buy("10.00", "1") }); 20];
    let place_batch = || {
        let mut results = Vec::new();
        // Retry the batch, because on a slow machine its orders may time out before a gateway has restarted.
        wait::until("a whole batch is placed", || {
            results = batch(&trader, &requests);
            statuses(&results) == [201; 20]
        });
        let ids: Vec<_> = results.iter().map(|result| order_id(&result["order"])).collect();
        assert!(ids.is_sorted(), "an order has overtaken an earlier one: {ids:?}");
    };
    std::thread::scope(|scope| {
        for _ in 0..BATCHES {
            scope.spawn(place_batch);
        }
        for gateway in &gateways {
            cluster.start_node(gateway).unwrap();
        }
    });
    Cluster { cluster, directory }.stop();
}

#[test]
fn changes_over_different_connections_do_not_undo_each_other() {
    let Exchange { cluster, traders, _alone } = exchange(1, HIGH_RATES);
    let trader = &traders[0];
    let mut streams = [(); 2].map(|()| WebSocketClient::open(trader.address));
    for _ in 0..20 {
        let id = place(trader, &buy("10.00", "5"))["id"].clone();
        let changes = [json!({ "id": id, "price": "11.00" }), json!({ "id": id, "quantity": "3" })];
        for (stream, change) in streams.iter_mut().zip(changes) {
            stream.send(&json!({ "token": trader.token, "change": change }));
        }
        assert_eq!(statuses(&streams.each_mut().map(WebSocketClient::receive)), [200, 200]);
        let order = trader.get(&format!("/v1/order/{}", id.as_str().unwrap()));
        assert_eq!((order.text("price"), order.text("quantity")), ("11.0000", "3"));
    }
    cluster.stop();
}

#[test]
fn every_rejection_names_its_request() {
    let Exchange { cluster, traders, _alone } = exchange(1, "[web]\nmax_key_rate = 5\n");
    let trader = &traders[0];
    let mut stream = WebSocketClient::open(trader.address);
    for (request, status) in [
        (json!({ "request": "no token", "cancelAll": {} }), 401),
        (json!({ "request": "wrong token", "token": "x", "cancelAll": {} }), 401),
        (json!({ "request": 7, "cancelAll": {} }), 400),
        (json!({ "request": "misspelt", "plcae": {} }), 400),
        (json!({ "request": "channel", "subscribe": "book", "symbol": "GONE" }), 404),
    ] {
        stream.send(&request);
        let answer = stream.receive();
        assert_eq!(
            (&answer["request"], &answer["status"]),
            (&request["request"], &json!(status)),
            "{answer}"
        );
        assert_eq!((&answer["subscribe"], &answer["symbol"]), (&request["subscribe"], &request["symbol"]));
    }
    let answers = pipeline(&mut stream, trader, &vec![json!({ "place": buy("10.00", "1") }); 200]);
    let limited =
        answers.iter().find(|answer| answer["status"] == 429).expect("200 requests are above the rate");
    assert_eq!(limited["error"]["code"], "tooManyRequests");
    cluster.stop();
}

#[test]
fn the_orders_channel_resumes_from_any_position_without_losing_a_fill() {
    const FILLS: usize = 300;
    let Exchange { mut cluster, traders, _alone } = exchange(2, HIGH_RATES);
    let [buyer, seller] = &traders[..] else { panic!("two were planned") };
    place(buyer, &buy("10.00", "1000"));
    let cancelled = place(buyer, &named("cancelled"));
    let seen = next_message(&mut subscribe_orders(buyer, &Value::Null))["seq"].clone();
    buyer.request("DELETE", "/v1/order/byClientOrderId/cancelled", None, "");
    place_many(seller, &sell("10.00", "1"), FILLS);
    // Returns the `seq` of each update, with its executions.
    let resume = |after: &Value, fills: usize| {
        let (mut stream, mut seen, mut updates) = (subscribe_orders(buyer, after), after.clone(), Vec::new());
        let mut found = BTreeSet::new();
        while found.len() < fills {
            let update = next_message(&mut stream);
            assert_eq!(update["after"], seen, "{update}");
            seen = update["seq"].clone();
            found.extend(ids(list(&update, "executions")));
            updates.push(update);
        }
        assert_eq!(found.len(), fills);
        updates
    };
    resume(&seen, FILLS);
    // With its checkpoint, and after a crash.
    cluster.cluster.stop_node("web-1").unwrap();
    start_web_node(&mut cluster, buyer);
    resume(&json!(0), FILLS);
    cluster.cluster.kill("web-1").unwrap();
    start_web_node(&mut cluster, buyer);
    let updates = resume(&seen, FILLS);
    let fills: Vec<_> = updates.iter().flat_map(|update| list(update, "executions")).cloned().collect();
    assert!(updates.len() > 1, "the fills do not fit one message");
    assert_are_logged_trades(&cluster, &fills);
    let ended = list(&updates[0], "orders").iter().find(|order| order["id"] == cancelled["id"]);
    assert_eq!(ended.unwrap()["status"], "cancelled");
    resume(&updates[0]["seq"], FILLS - list(&updates[0], "executions").len());

    // A trade that is busted comes again.
    let last = updates.last().unwrap();
    let trade = ids(list(last, "executions")).pop().unwrap();
    operate(&cluster, &["bust", &trade]);
    let busted = &resume(&last["seq"], 1)[0]["executions"][0];
    assert_eq!((busted["id"].as_str(), &busted["state"]), (Some(&*trade), &json!("busted")));

    // A node that lacks the past says so with a snapshot.
    cluster.cluster.stop_node("web-1").unwrap();
    let configuration = cluster.cluster.configuration();
    crate::support::wallet::lose_history(&configuration.data_of(configuration.node("web-1").unwrap()));
    start_web_node(&mut cluster, buyer);
    assert_eq!(next_message(&mut subscribe_orders(buyer, &seen))["after"], Value::Null);
    cluster.stop();
}

#[test]
fn a_snapshot_has_thousands_of_open_orders() {
    const ORDERS: usize = 4_500;
    let Exchange { cluster, traders, _alone } = exchange(1, HIGH_RATES);
    place_many(&traders[0], &buy("10.00", "1"), ORDERS);
    let (mut stream, mut orders) = (subscribe_orders(&traders[0], &Value::Null), BTreeSet::new());
    stream.receive_until(|message| {
        orders.extend(message["orders"].as_array().map(|found| ids(found)).unwrap_or_default());
        message["channel"] == "orders" && message["more"].is_null()
    });
    assert_eq!(orders.len(), ORDERS);
    cluster.stop();
}

#[test]
fn the_trades_channel_has_every_trade_of_a_large_order() {
    const ORDERS: usize = 1_200;
    let Exchange { cluster, traders, _alone } = exchange(1, HIGH_RATES);
    place_many(&traders[0], &buy("10.00", "1"), ORDERS);
    let mut stream = WebSocketClient::open(traders[0].address);
    stream.send(&json!({ "subscribe": "trades", "symbol": "AMZN" }));
    let (mut seq, mut trades) = (next_message(&mut stream)["seq"].clone(), Vec::new());
    place(&traders[0], &sell("10.00", &ORDERS.to_string()));
    while trades.len() < ORDERS {
        let update = next_message(&mut stream);
        assert_eq!(std::mem::replace(&mut seq, update["seq"].clone()), update["after"]);
        trades.extend_from_slice(list(&update, "trades"));
    }
    assert_are_logged_trades(&cluster, &trades);
    cluster.stop();
}

#[test]
fn after_continues_seq_in_every_channel() {
    let Exchange { cluster, traders, _alone } = exchange(1, HIGH_RATES);
    let trader = &traders[0];
    // Events that concern none of the market's channels.
    place(trader, &with(buy("10.00", "1"), &json!({ "symbol": "BTC-USD" })));
    let mut stream = WebSocketClient::open(trader.address);
    for channel in ["book", "ticker", "trades"] {
        stream.send(&json!({ "subscribe": channel, "symbol": "AMZN" }));
    }
    stream.send(&json!({ "subscribe": "candles", "symbol": "AMZN", "resolution": "1m" }));
    stream.send(&json!({ "subscribe": "orders", "token": trader.token }));
    let channel = |message: &Value| message["channel"].as_str().unwrap().to_owned();
    let mut seen = BTreeMap::new();
    while seen.len() < 5 {
        let snapshot = next_message(&mut stream);
        seen.insert(channel(&snapshot), snapshot["seq"].clone());
    }
    let book_before = seen["book"].as_u64().unwrap();
    place(trader, &buy("10.00", "2"));
    place(trader, &sell("10.00", "1"));
    let mut updated = BTreeSet::new();
    while updated.len() < 5 {
        let update = next_message(&mut stream);
        assert_eq!(
            seen.insert(channel(&update), update["seq"].clone()).unwrap(),
            update["after"],
            "{update}"
        );
        updated.insert(channel(&update));
    }
    // Another node divides its updates at other positions.
    stream = WebSocketClient::open(trader.address);
    stream.send(&json!({ "subscribe": "book", "symbol": "AMZN", "after": book_before + 1 }));
    assert_eq!(next_message(&mut stream)["after"], book_before + 1);
    cluster.stop();
}

#[test]
fn histories_page_forward() {
    let Exchange { cluster, traders, _alone } = exchange(1, HIGH_RATES);
    let trader = &traders[0];
    place(trader, &buy("10.00", "100"));
    place_many(trader, &sell("10.00", "1"), 20);
    place_many(trader, &buy("9.00", "1"), 6);
    for (path, name) in [
        ("/v1/execution?symbol=AMZN", "executions"),
        ("/v1/movement?type=fee", "movements"),
        ("/v1/marketdata/trades?symbol=AMZN", "trades"),
        ("/v1/order?status=open", "orders"),
        ("/v1/order?status=closed", "orders"),
        ("/v1/order?status=all", "orders"),
    ] {
        let mut all = list(&trader.get(&format!("{path}&limit=1000")).body, name).to_vec();
        all.reverse();
        assert!(all.len() >= 7, "{path}");
        for limit in [3, 5] {
            let (mut found, mut next) = (Vec::new(), Some("0".to_owned()));
            while let Some(after) = next.filter(|_| found.len() <= all.len()) {
                let page = trader.get(&format!("{path}&limit={limit}&after={after}")).body;
                found.extend_from_slice(list(&page, name));
                next = page["next"].as_str().map(str::to_owned);
            }
            assert_eq!(found, all, "{path}");
        }
        if name != "orders" {
            let rest = trader.get(&format!("{path}&after={}", ids(&all)[5])).body;
            assert_eq!(list(&rest, name), &all[6..], "{path} continues after an id");
        }
    }
    assert_eq!(code(&trader.get("/v1/execution?after=1&before=9")), (422, "invalidField"));

    let candles =
        |more: &str| trader.get(&format!("/v1/marketdata/candles?symbol=AMZN&resolution=1s{more}")).body;
    wait::until("trades have made three candles", || {
        place(trader, &sell("10.00", "1"));
        place(trader, &buy("10.00", "1"));
        list(&candles(""), "candles").len() >= 3
    });
    let all = candles("");
    let all = list(&all, "candles");
    assert_eq!(list(&candles("&after=0&limit=2"), "candles"), &all[..2]);
    assert_eq!(list(&candles(&format!("&after={}&limit=1", all[0]["time"])), "candles"), &all[1..2]);
    assert_candles_cover_the_log(&cluster, trader);
    cluster.stop();
}

#[test]
fn an_order_has_the_self_trade_prevention_of_its_participant_unless_it_names_one() {
    let Exchange { mut cluster, traders, _alone } = exchange(1, "");
    let trader = &traders[0];
    let earlier = place(trader, &named("earlier"));
    cluster.cluster.stop_node("web-1").unwrap();
    let path = cluster.cluster.configuration().path.clone();
    let text = std::fs::read_to_string(&path).unwrap();
    std::fs::write(&path, text.replace("self_trade = \"allow\"", "self_trade = \"cancel-newest\"")).unwrap();
    start_web_node(&mut cluster, trader);
    let again = trader.request("POST", "/v1/order", None, &named("earlier").to_string());
    assert_eq!((again.status, again.body), (200, earlier), "the request is the same");
    let sale = place(trader, &sell("10.00", "1"));
    assert_eq!(
        (&sale["selfTradePrevention"], &sale["status"]),
        (&json!("cancelNewest"), &json!("cancelled"))
    );
    assert_eq!(
        place(trader, &with(sell("10.00", "1"), &json!({ "selfTradePrevention": "allow" })))["status"],
        "filled"
    );
    cluster.stop();
}

#[test]
fn an_order_can_prevent_self_trades_and_expire() {
    let Exchange { cluster, traders, _alone } = exchange(1, "");
    let trader = &traders[0];
    let show = |order: &Value| trader.get(&format!("/v1/order/{}", order["id"].as_str().unwrap())).body;
    for (prevention, open) in [
        ("cancelNewest", ["5", "0"]),
        ("cancelOldest", ["0", "2"]),
        ("cancelBoth", ["0", "0"]),
        ("decrement", ["3", "0"]),
    ] {
        let resting = place(trader, &buy("10.00", "5"));
        let incoming =
            place(trader, &with(sell("10.00", "2"), &json!({ "selfTradePrevention": prevention })));
        assert_eq!((&incoming["selfTradePrevention"], &incoming), (&json!(prevention), &show(&incoming)));
        assert_eq!([&resting, &incoming].map(|order| show(order)["remainingQuantity"].clone()), open);
        trader.request("DELETE", "/v1/order", None, "");
    }
    assert_eq!(trader.get("/v1/execution").body["executions"], json!([]));

    let tomorrow = trader.get("/v1/time").body["time"].as_u64().unwrap() + 86_400_000;
    let until =
        |time: Value| with(buy("10.00", "5"), &json!({ "timeInForce": "goodTillDate", "expireTime": time }));
    let order = place(trader, &until(tomorrow.into()));
    assert_eq!(show(&order)["expireTime"], tomorrow);
    for time in [Value::Null, json!("2001-01-01")] {
        let rejected = trader.request("POST", "/v1/order", None, &until(time).to_string());
        assert_eq!((rejected.status, rejected.text("field")), (422, "expireTime"), "{rejected:?}");
    }
    cluster.stop();
}
