//! Web nodes of a cluster: orders over HTTP are executed like all others, exactly once, also during failovers.

use crate::support::Cluster;
use crate::support::client::{Client, value};
use crate::support::web::{HttpClient, WebSocketClient};
use cluster::Role;
use exchange_config::ExchangeConfiguration as _;
use follower::{EventPosition, Follower, Received, View};
use launcher::{LocalPlan, token_of};
use node::process::StopOnDrop;
use node::{Configuration, Shutdown};
use orders::Inconsistent;
use rustix::process::Signal;
use serde_json::json;
use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::net::SocketAddrV4;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use test_support::wait;
use testbed::load::{self, Pace, Plan, RunLength, fix_addresses};
use views::ExchangeState;
use wire::{Event, Nanos, SessionId};

/// The tests run one after the other, since each needs the whole machine.
static MACHINE: Mutex<()> = Mutex::new(());

fn alone() -> MutexGuard<'static, ()> {
    MACHINE.lock().unwrap_or_else(PoisonError::into_inner)
}

/// A request, independent of its protocol.
#[derive(Clone, Debug)]
enum Step {
    Place { side: &'static str, price: u64, qty: u64, lasts: bool },
    Change { of: usize, price: u64, qty: u64 },
    Cancel { of: usize },
}

/// A sequence of requests of two traders. Step *n* has the ClOrdID `sN`. Each is sent after the answer to the last one.
fn flow() -> Vec<(usize, Step)> {
    let mut state = 7_u64;
    let mut draw = |below: u64| {
        state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (state >> 33) % below
    };
    let mut steps: Vec<(usize, Step)> = Vec::new();
    for _ in 0..90 {
        let trader = usize::try_from(draw(2)).unwrap();
        let orders = steps
            .iter()
            .enumerate()
            .filter(|(_, (whose, step))| *whose == trader && matches!(step, Step::Place { .. }));
        let orders: Vec<_> = orders.map(|(at, _)| at).collect();
        let (price, qty) = (22_390 + draw(12), 1 + draw(40));
        let step = match draw(10) {
            0..=5 => Step::Place {
                side: ["buy", "sell"][usize::try_from(draw(2)).unwrap()],
                price,
                qty,
                lasts: draw(4) > 0,
            },
            _ if orders.is_empty() => continue,
            6..=7 => {
                Step::Change { of: orders[usize::try_from(draw(orders.len() as u64)).unwrap()], price, qty }
            }
            _ => Step::Cancel { of: orders[usize::try_from(draw(orders.len() as u64)).unwrap()] },
        };
        steps.push((trader, step));
    }
    steps
}

fn cents(price: u64) -> String {
    format!("{}.{:02}", price / 100, price % 100)
}

/// Sends all requests over HTTP. Each trader has a web node of its own.
fn trade_over_http(cluster: &Cluster) {
    let traders: Vec<_> = browsers(cluster);
    let mut ids = BTreeMap::new();
    for (at, (trader, step)) in flow().into_iter().enumerate() {
        let key = format!("s{at}");
        let ask =
            |method: &str, path: &str, body: &str| traders[trader].request(method, path, Some(&key), body);
        let answer = match step {
            Step::Place { side, price, qty, lasts } => {
                let lasting = if lasts { "day" } else { "immediateOrCancel" };
                let order = json!({ "symbol": "AMZN", "side": side, "price": cents(price), "quantity": qty.to_string(), "timeInForce": lasting });
                let answer = ask("POST", "/v1/order", &order.to_string());
                assert_eq!(answer.status, 201, "{answer:?}");
                ids.insert(at, answer.text("id").to_owned());
                let open = answer.text("remainingQuantity") != "0";
                assert!(
                    lasts || !open,
                    "an answer comes when its command is completely reported: {answer:?}"
                );
                continue;
            }
            Step::Change { of, price, qty } => {
                let change = json!({ "price": cents(price), "quantity": qty.to_string() });
                ask("PUT", &format!("/v1/order/{}", ids[&of]), &change.to_string())
            }
            Step::Cancel { of } => ask("DELETE", &format!("/v1/order/{}", ids[&of]), ""),
        };
        assert!(matches!(answer.status, 200 | 409 | 422), "{answer:?}");
    }
}

/// Sends all requests over FIX.
fn trade_over_fix(cluster: &Cluster) {
    let address = cluster.fix_addresses()[0];
    let log_on = |comp_id| Client::log_on_as(comp_id, Box::new(Client::connect(address)));
    let mut traders = ["CLIENT1", "CLIENT2"].map(log_on);
    // The current ClOrdID and the side of each order.
    let mut orders = BTreeMap::new();
    for (at, (trader, step)) in flow().into_iter().enumerate() {
        let (client, name) = (&mut traders[trader], format!("s{at}"));
        let time = "60=20260101-00:00:00";
        match step {
            Step::Place { side, price, qty, lasts } => {
                let (side, lasting) = (if side == "buy" { 1 } else { 2 }, if lasts { 0 } else { 3 });
                client.send(
                    "D",
                    &format!(
                        "11={name}|55=AMZN|54={side}|{time}|38={qty}|40=2|44={}|59={lasting}|",
                        cents(price)
                    ),
                );
                client.wait_for_report(&name, '0');
                orders.insert(at, (name, side));
            }
            Step::Change { of, price, qty } => {
                let (order, side) = orders[&of].clone();
                client.send(
                    "G",
                    &format!(
                        "11={name}|41={order}|55=AMZN|54={side}|{time}|38={qty}|40=2|44={}|59=0|",
                        cents(price)
                    ),
                );
                let answer = client.wait_for(&format!("|11={name}|"));
                if value(&answer, 11) == name && answer.contains("|150=5|") {
                    orders.insert(of, (name, side));
                }
            }
            Step::Cancel { of } => {
                let (order, side) = orders[&of].clone();
                client.send("F", &format!("11={name}|41={order}|55=AMZN|54={side}|{time}|"));
                client.wait_for(&format!("|11={name}|"));
            }
        }
    }
}

/// The state of the exchange from a running cluster's events.
struct EventReader(ExchangeState);

impl View for EventReader {
    type Error = Inconsistent;

    fn handle(&mut self, event: &Event<'_>) -> Result<(), Inconsistent> {
        self.0.apply(event).map(|_| ())
    }
}

/// The resulting orders, trades and balances as text, with neutral names for the traders.
fn result_text(configuration: &Configuration, traders: [&str; 2]) -> String {
    let loggers = configuration.loggers();
    let mut follower = Follower::new(loggers, EventPosition::default());
    let mut reading = EventReader(ExchangeState::new(&market::Limits::default()));
    while follower.receive(&mut reading).unwrap() != Received::Quiet {}
    let world = reading.0;
    let number = |comp_id: &str| {
        configuration.venue().sessions.iter().find(|session| session.comp_id == comp_id).unwrap().id
    };
    let traders = traders.map(number);
    let who = |session: SessionId| traders.iter().position(|trader| *trader == session).unwrap();
    let mut result = String::new();
    let mut orders: Vec<_> = world.orders.open().chain(world.orders.done()).collect();
    orders.sort_by_key(|order| order.view.order);
    for order in orders {
        let view = order.view;
        let (name, status, cum, notional) = (view.cl_ord_id, view.status, view.cum, view.notional);
        writeln!(result, "{} {name} {:?} {status:?} {cum} {notional}", who(order.session), { view.terms })
            .unwrap();
    }
    for trade in world.orders.executions() {
        let party = |party: Option<orders::Party>| {
            party.map(|party| (who(party.session), party.cl_ord_id, party.fee, party.liquidity))
        };
        writeln!(
            result,
            "{} {} {} {:?} {:?}",
            trade.trade,
            trade.price,
            trade.qty,
            party(trade.buyer),
            party(trade.seller)
        )
        .unwrap();
    }
    for trader in traders {
        for account in world.ledger.accounts_of(trader) {
            let (money, shares): (Vec<_>, Vec<_>) =
                (world.ledger.money_of(account).collect(), world.ledger.shares_of(account).collect());
            writeln!(result, "{} {money:?} {shares:?}", who(trader)).unwrap();
        }
    }
    result
}

/// A client for each web node, at the address for API keys.
fn browsers(cluster: &Cluster) -> Vec<HttpClient> {
    let nodes = cluster.cluster.configuration().nodes_of(Role::Web);
    nodes
        .enumerate()
        .map(|(at, node)| HttpClient { address: node.api.unwrap(), token: Some(token_of(at + 1)) })
        .collect()
}

fn public(cluster: &Cluster) -> SocketAddrV4 {
    cluster.cluster.configuration().nodes_of(Role::Web).next().unwrap().http.unwrap()
}

/// Waits until the web nodes' sessions are logged on and they have the instruments.
fn wait_for_web(cluster: &Cluster) {
    for browser in browsers(cluster) {
        wait::until("the web node knows what is traded", || browser.has_instruments());
    }
}

#[test]
fn the_same_requests_over_http_and_over_fix_have_the_same_result() {
    let _alone = alone();
    let over_http = {
        let cluster = Cluster::start(&LocalPlan { webs: 2, sessions: 0, ..LocalPlan::default() });
        wait_for_web(&cluster);
        trade_over_http(&cluster);
        let result = result_text(cluster.cluster.configuration(), ["WEB1", "WEB2"]);
        cluster.stop();
        result
    };
    let cluster = Cluster::start(&LocalPlan { sessions: 2, ..LocalPlan::default() });
    trade_over_fix(&cluster);
    let over_fix = result_text(cluster.cluster.configuration(), ["CLIENT1", "CLIENT2"]);
    cluster.stop();
    assert!(
        over_http.contains("Filled")
            && over_http.contains("Cancelled")
            && over_http.contains("PartiallyFilled"),
        "{over_http}"
    );
    assert_eq!(over_http, over_fix);
}

#[test]
fn invalid_requests_are_refused_with_a_reason_and_a_repeated_request_is_executed_once() {
    let _alone = alone();
    let cluster = Cluster::start(&LocalPlan { webs: 1, ..LocalPlan::default() });
    wait_for_web(&cluster);
    let trader = &browsers(&cluster)[0];
    let stranger = HttpClient { token: None, ..trader.clone() };
    let order = |symbol: &str, price: &str, quantity: &str| {
        json!({ "symbol": symbol, "side": "buy", "price": price, "quantity": quantity }).to_string()
    };
    for (body, status, field) in [
        (order("AMZN", "ten", "1"), 400, "price"),
        (order("AMZN", "10.00", "-1"), 400, "quantity"),
        (json!({ "symbol": "AMZN", "side": "up" }).to_string(), 400, "side"),
        (json!({ "symbol": "AMZN", "side": "buy", "price": "1" }).to_string(), 400, "quantity"),
        (order("GONE", "10.00", "1"), 422, "symbol"),
        (order("AMZN", "10.005", "1"), 422, "price"),
        (order("AMZN", "10.00", "0"), 422, "quantity"),
        (order("ETH-USD", "10.00", "7"), 422, "quantity"),
        (order("AMZN", "10000000.00", "1000000000"), 422, "quantity"),
    ] {
        let answer = trader.request("POST", "/v1/order", None, &body);
        assert_eq!(
            (answer.status, answer.body["field"].as_str()),
            (status, Some(field)),
            "{body}: {answer:?}"
        );
    }
    assert_eq!(stranger.request("POST", "/v1/order", None, &order("AMZN", "10.00", "1")).status, 401);
    assert_eq!(stranger.get("/v1/account").header("www-authenticate"), Some("Bearer"));
    assert_eq!(trader.get("/v1/order/1").status, 404);
    assert_eq!(trader.get("/v1/marketdata/orderBook/L2?symbol=GONE").status, 404);
    assert_eq!(trader.get("/v1/marketdata/orderBook/L2?symbol=AMZN&depth=0").body["field"], "depth");
    assert_eq!(trader.request("PATCH", "/v1/order", None, "").status, 405);
    let public_client = HttpClient { address: public(&cluster), token: trader.token.clone() };
    assert_eq!(public_client.get("/v1/account").status, 404, "private paths do not exist here");

    let body = order("AMZN", "10.00", "30");
    let key = Some("7f9c2ba4-e88f-4f4e-8d3b-2f1c0a9d6e55");
    let (first, again) =
        (trader.request("POST", "/v1/order", key, &body), trader.request("POST", "/v1/order", key, &body));
    assert_eq!((first.status, again.status), (201, 200), "{again:?}");
    assert_eq!(first.body, again.body);
    assert_eq!(trader.request("POST", "/v1/order", key, &order("AMZN", "10.00", "31")).status, 422);
    let path = first.header("location").unwrap();
    // Reads after an answer include its effect (read your writes).
    assert_eq!(trader.get(path).body, first.body);
    assert_eq!(trader.get("/v1/order").body["orders"].as_array().unwrap().len(), 1);
    assert_eq!(
        public_client.get("/v1/marketdata/orderBook/L2?symbol=AMZN").body["bids"],
        json!([["10.0000", "30"]])
    );
    assert_eq!(trader.get("/v1/account").body["accounts"][0]["balances"][0]["withheld"], "300.015000");
    for _ in 0..2 {
        let changed = trader.request("PUT", path, Some("less"), &json!({ "quantity": "20" }).to_string());
        assert_eq!((changed.status, changed.text("remainingQuantity")), (200, "20"), "{changed:?}");
    }
    for _ in 0..2 {
        let cancelled = trader.request("DELETE", path, Some("away"), "");
        assert_eq!((cancelled.status, cancelled.text("status")), (200, "cancelled"), "{cancelled:?}");
    }
    assert_eq!(trader.request("DELETE", path, None, "").status, 409);
    cluster.stop();
}

#[test]
fn a_channel_begins_with_a_snapshot_continues_with_changes_and_resumes_after_a_reconnect() {
    let _alone = alone();
    let cluster = Cluster::start(&LocalPlan { webs: 1, ..LocalPlan::default() });
    wait_for_web(&cluster);
    let trader = &browsers(&cluster)[0];
    let place = |side: &str, price: &str, quantity: &str| {
        let body = json!({ "symbol": "AMZN", "side": side, "price": price, "quantity": quantity });
        assert_eq!(trader.request("POST", "/v1/order", None, &body.to_string()).status, 201);
    };
    place("buy", "10.00", "5");
    let mut stream = WebSocketClient::open(public(&cluster));
    stream.send(&json!({ "subscribe": "book", "symbol": "AMZN" }));
    let whole = stream.receive_until(|message| message["bids"] == json!([["10.0000", "5"]]));
    place("buy", "10.00", "2");
    place("sell", "11.00", "3");
    let mut seen = whole["seq"].clone();
    let mut news = Vec::new();
    stream.receive_until(|message| {
        assert_eq!(message["after"], seen, "nothing is left out");
        seen = message["seq"].clone();
        news.extend(
            message["bids"].as_array().unwrap().iter().chain(message["asks"].as_array().unwrap()).cloned(),
        );
        news.contains(&json!(["11.0000", "3"]))
    });
    assert_eq!(news, [json!(["10.0000", "7"]), json!(["11.0000", "3"])]);
    drop(stream);
    place("sell", "10.00", "7");
    let mut stream = WebSocketClient::open(public(&cluster));
    stream.send(&json!({ "subscribe": "book", "symbol": "AMZN", "after": seen }));
    let missed = stream.receive_until(|message| message["bids"] == json!([["10.0000", "0"]]));
    assert_eq!((&missed["after"], &missed["asks"]), (&seen, &json!([])), "{missed}");
    stream.send(&json!({ "subscribe": "trades", "symbol": "AMZN" }));
    // The book is published a moment before the trades, which then follow an empty snapshot.
    let trades =
        stream.receive_until(|message| message["channel"] == "trades" && message["trades"] != json!([]));
    assert_eq!(
        (&trades["trades"][0]["quantity"], &trades["trades"][0]["taker"]),
        (&json!("5"), &json!("sell"))
    );
    // Orders are only visible for their owner.
    stream.send(&json!({ "subscribe": "orders", "token": trader.token }));
    assert_eq!(stream.receive_until(|message| !message["error"].is_null())["error"]["status"], 401);
    let mut own = WebSocketClient::open(trader.address);
    own.send(&json!({ "subscribe": "orders", "token": trader.token }));
    let orders = own.receive();
    assert_eq!(
        (&orders["orders"][0]["price"], orders["executions"].as_array().unwrap().len()),
        (&json!("11.0000"), 4)
    );
    stream.send(&json!({ "subscribe": "cluster" }));
    let message = stream.receive_until(|message| message["channel"] == "cluster");
    assert_eq!(message["cluster"]["nodes"].as_array().unwrap().len(), 12, "{message}");
    cluster.stop();
}

/// Sends orders without a pause until the guard is dropped.
fn trade_on(cluster: &Cluster, plan: &LocalPlan) -> StopOnDrop {
    let configuration = cluster.cluster.configuration();
    let gateways = fix_addresses(configuration);
    let flow = Plan {
        pace: Pace::Rate(500),
        amount: RunLength::Time(Nanos(u64::MAX)),
        ..Plan::new(gateways, plan.comp_ids(), plan.instruments.clone()).with_accounts(configuration)
    };
    let shutdown = Shutdown::default();
    let until = shutdown.clone();
    // Other tests check the result of the load.
    std::thread::spawn(move || load::run(&flow, &until, &mut |_| {}));
    StopOnDrop(shutdown)
}

#[test]
fn a_web_node_answers_only_from_the_current_state_and_its_channels_continue_under_steady_flow() {
    let _alone = alone();
    let plan = LocalPlan { webs: 1, ..LocalPlan::default() };
    let mut cluster = Cluster::start(&plan);
    wait_for_web(&cluster);
    let (trader, public_client) =
        (browsers(&cluster).remove(0), HttpClient { address: public(&cluster), token: None });
    let web = cluster.cluster.configuration().node("web-1").unwrap().clone();
    let monitoring = HttpClient { address: web.metrics.unwrap(), token: None };
    // Load balancers ask at the address of the API.
    let is_ready = || {
        let status = |client: &HttpClient| {
            client.try_request("GET", "/readyz", None, "").map(|answer| answer.status).ok()
        };
        [&monitoring, &trader].map(status) == [Some(200); 2]
    };
    let all_loggers = |cluster: &Cluster, signal: Signal| {
        for logger in cluster.cluster.configuration().nodes_of(Role::Logger) {
            cluster.cluster.signal(&logger.name, signal).unwrap();
        }
    };
    let book = "/v1/marketdata/orderBook/L2?symbol=AMZN";
    wait::until("the web node is ready", is_ready);
    let trading = trade_on(&cluster, &plan);
    let event_of_book = || public_client.get(book).body["seq"].as_u64().unwrap_or(0);
    let begun = event_of_book();
    wait::until("the book changes", || event_of_book() > begun + 100);
    let before = event_of_book();

    // It restarts while no logger sends events.
    cluster.cluster.kill("web-1").unwrap();
    all_loggers(&cluster, Signal::STOP);
    cluster.cluster.start_node(&web).unwrap();
    wait::until("the web node listens", || {
        public_client.try_request("GET", "/v1/openapi.json", None, "").is_ok()
    });
    let order = json!({ "symbol": "AMZN", "side": "buy", "price": "10.00", "quantity": "1" }).to_string();
    for answer in [
        public_client.get_once(book),
        public_client.get_once("/v1/marketdata/instruments"),
        trader.get_once("/v1/order"),
        trader.get_once("/v1/account"),
        trader.request("POST", "/v1/order", None, &order),
        trader.request("DELETE", "/v1/order/7", None, ""),
    ] {
        assert_eq!((answer.status, answer.body["status"].as_u64()), (503, Some(503)), "{answer:?}");
        assert!(
            answer.header("retry-after").is_some_and(|seconds| seconds.parse::<u8>().is_ok()),
            "{answer:?}"
        );
        assert_eq!(answer.header("content-type"), Some("application/problem+json"));
    }
    assert!(!is_ready());
    let mut stream = WebSocketClient::open(public(&cluster));
    stream.send(&json!({ "subscribe": "cluster" }));
    stream.receive_until(|message| message["channel"] == "cluster");
    for channel in ["book", "trades"] {
        stream.send(&json!({ "subscribe": channel, "symbol": "AMZN" }));
        let message = stream.receive_error();
        assert_eq!(message["error"]["status"], 503, "{message}");
    }

    // The subscription continues by itself.
    all_loggers(&cluster, Signal::CONT);
    let whole = stream.receive_until(|message| message["channel"] == "book");
    assert!(whole["after"].is_null() && whole["seq"].as_u64().unwrap() >= before, "{before}: {whole}");
    stream.receive_until(|message| message["channel"] == "book" && message["after"].is_u64());
    stream.receive_until(|message| message["channel"] == "trades" && message["after"].is_u64());
    wait::until("the web node is ready again", is_ready);
    wait::until("the book is available again", || public_client.get(book).status == 200);
    assert!(trader.get("/v1/order").status == 200);

    // A running web node that loses the loggers does not answer from its old state.
    all_loggers(&cluster, Signal::STOP);
    wait::until("the book is unavailable", || public_client.get_once(book).status == 503);
    let message = stream.receive_error();
    assert_eq!(message["error"]["status"], 503, "{message}");
    all_loggers(&cluster, Signal::CONT);
    stream.receive_until(|message| message["channel"] == "book" && message["after"].is_null());
    drop(trading);
    cluster.stop();
}

#[test]
fn each_order_is_placed_once_although_engine_sequencer_and_gateway_are_killed() {
    const ORDERS: usize = 120;
    let _alone = alone();
    let mut cluster = Cluster::start(&LocalPlan { webs: 1, gateways: 2, ..LocalPlan::default() });
    wait_for_web(&cluster);
    let trader = browsers(&cluster).remove(0);
    let (sender, receiver) = std::sync::mpsc::channel();
    let placing = std::thread::spawn(move || {
        let mut ids = std::collections::BTreeSet::new();
        for at in 0..ORDERS {
            let key = format!("order-{at}");
            let body =
                json!({ "symbol": "AMZN", "side": "buy", "price": "10.00", "quantity": "1" }).to_string();
            // As clients do: repeat the same request until its outcome is known, but not earlier than the server asks for.
            let ask = |_| {
                let answer = trader.request("POST", "/v1/order", Some(&key), &body);
                if let Some(seconds) = answer.header("retry-after") {
                    std::thread::park_timeout(Duration::from_secs(seconds.parse().unwrap()));
                }
                answer
            };
            let tries = (0..30).map(ask);
            let answer = tries.into_iter().find(|answer| matches!(answer.status, 200 | 201));
            ids.insert(answer.expect("it is taken in the end").text("id").to_owned());
            let _ = sender.send(at);
        }
        (ids, trader)
    });
    let progress = |upto: usize| while receiver.recv().expect("it goes on") < upto {};
    let leader = |cluster: &Cluster| {
        let board = cluster.cluster.board();
        board.leader().map(|status| board.name(status.node)).unwrap()
    };
    progress(20);
    cluster.cluster.kill("engine-1").unwrap();
    progress(50);
    cluster.cluster.poll().unwrap();
    let sequencer = leader(&cluster);
    cluster.cluster.kill(&sequencer).unwrap();
    progress(80);
    // One of the two gateways has the session. If it is killed, the other one takes over.
    cluster.cluster.kill("gateway-1").unwrap();
    progress(95);
    let gateway = cluster.cluster.configuration().node("gateway-1").unwrap().clone();
    cluster.cluster.start_node(&gateway).unwrap();
    let (ids, trader) = placing.join().unwrap();
    assert_eq!(ids.len(), ORDERS, "each has its own order");
    let open = trader.get("/v1/order?limit=1000");
    assert_eq!(open.body["orders"].as_array().unwrap().len(), ORDERS, "and no order was placed twice");
    cluster.stop();
}
