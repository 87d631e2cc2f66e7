//! The orders of a program that has died are cancelled, also if its web node has died too. An order that
//! waits too long on its way is rejected.

use crate::support::web::{HttpClient, WebSocketClient};
use crate::web_api::{Exchange, buy, code, exchange};
use crate::web_bots::{batch, list, place};
use rustix::process::Signal;
use serde_json::{Value, json};
use test_support::wait;

/// Longer than any test.
const HOUR_MS: u64 = 3_600_000;

fn cancel_after(trader: &HttpClient, timeout: u64) -> Value {
    let body = json!({ "timeout": timeout }).to_string();
    let answer = trader.request("POST", "/v1/order/cancelAllAfter", None, &body);
    assert_eq!(answer.status, 200, "{answer:?}");
    answer.body["cancelTime"].clone()
}

fn cancel_on_disconnect(stream: &mut WebSocketClient, trader: &HttpClient, timeout: u64) -> Value {
    stream.send(
        &json!({ "request": "c", "token": trader.token, "cancelOnDisconnect": { "timeout": timeout } }),
    );
    stream.receive()
}

fn guarded(trader: &HttpClient, timeout: u64) -> WebSocketClient {
    let mut stream = WebSocketClient::open(trader.address);
    let answer = cancel_on_disconnect(&mut stream, trader, timeout);
    assert!(answer["status"] == 200 && answer["cancelTime"].is_u64(), "{answer}");
    stream
}

fn wait_for_bids(observer: &HttpClient, bids: &Value) {
    let has = || observer.get("/v1/marketdata/orderBook/L2?symbol=AMZN").body["bids"] == *bids;
    wait::until("the book has these bids", has);
}

fn wait_past(trader: &HttpClient, time: &Value) {
    let is_past = || trader.get("/v1/time").body["time"].as_u64() > time.as_u64().map(|time| time + 500);
    wait::until("the deadline has passed", is_past);
}

#[test]
fn a_dead_mans_switch_cancels_without_a_web_node_unless_it_is_renewed_or_turned_off() {
    let Exchange { mut cluster, traders, _alone } = exchange(2, "");
    let [trader, other] = &traders[..] else { panic!("two were planned") };
    place(other, &buy("9.00", "1"));
    // The orders come after the second request, so no delay of this test can cancel them.
    for then in [0, HOUR_MS] {
        let first = cancel_after(trader, 1_000);
        let renewed = batch(trader, &[json!({ "cancelAllAfter": { "timeout": then } })]);
        assert_eq!((&renewed[0]["status"], renewed[0]["cancelTime"].is_null()), (&json!(200), then == 0));
        let order = place(trader, &buy("10.00", "1"));
        wait_past(trader, &first);
        assert_eq!(trader.get("/v1/order").body["orders"][0], order);
    }
    let too_long = trader.request("POST", "/v1/order/cancelAllAfter", None, r#"{"timeout": 86400001}"#);
    assert_eq!((code(&too_long), too_long.text("field")), ((400, "invalidField"), "timeout"));
    cancel_after(trader, 1_500);
    cluster.cluster.kill("web-1").unwrap();
    wait_for_bids(other, &json!([["9.0000", "1"]]));
    cluster.stop();
}

#[test]
fn orders_are_cancelled_when_their_websocket_or_its_node_is_gone() {
    let Exchange { cluster, traders, _alone } = exchange(2, "");
    let [trader, other] = &traders[..] else { panic!("two were planned") };
    let (none, one) = (json!([]), json!([["10.0000", "1"]]));
    let rest = || {
        place(trader, &buy("10.00", "1"));
        wait_for_bids(other, &one);
    };
    rest();
    let mut stream = guarded(trader, 40_000);
    assert_eq!(cancel_on_disconnect(&mut stream, trader, 5)["error"]["field"], "timeout");
    assert_eq!(cancel_on_disconnect(&mut stream, trader, 0)["status"], 200);
    drop(stream);
    // Pongs keep the orders for longer than the timeout.
    let mut stream = guarded(trader, 12_000);
    (0..5).for_each(|_| stream.answer_ping());
    assert_eq!(list(&trader.get("/v1/order").body, "orders").len(), 1);
    // The last order is in flight when the connection ends.
    stream.send(&json!({ "place": buy("10.00", "1") }));
    drop(stream);
    wait_for_bids(other, &none);

    // A client that answers no ping.
    rest();
    let _silent = guarded(trader, 1_000);
    wait_for_bids(other, &none);
    cluster.stop();
}

#[test]
fn the_earlier_of_both_deadlines_counts() {
    let Exchange { cluster, traders, _alone } = exchange(2, "");
    let [trader, other] = &traders[..] else { panic!("two were planned") };
    let rest = || {
        place(trader, &buy("10.00", "1"));
        wait_for_bids(other, &json!([["10.0000", "1"]]));
    };
    // The connection's renewals do not put off the key's switch.
    rest();
    let mut stream = guarded(trader, 12_000);
    cancel_after(trader, 4_000);
    wait::until("the switch has cancelled the order", || {
        stream.answer_ping();
        trader.get("/v1/order").body["orders"] == json!([])
    });
    // Nor does the key's switch put off the connection's deadline, which needs no web node.
    rest();
    cancel_after(trader, HOUR_MS);
    cluster.cluster.signal("web-1", Signal::STOP).unwrap();
    wait_for_bids(other, &json!([]));
    cluster.cluster.signal("web-1", Signal::CONT).unwrap();
    cluster.stop();
}

#[test]
fn an_order_that_has_waited_for_a_stalled_sequencer_is_rejected_as_too_old() {
    let Exchange { cluster, traders, _alone } =
        exchange(1, "[timing]\nfailover = \"5s\"\nmax_order_age = \"1s\"\n");
    let signal_sequencers = |signal| {
        for sequencer in cluster.cluster.configuration().nodes_of(cluster::Role::Sequencer) {
            cluster.cluster.signal(&sequencer.name, signal).unwrap();
        }
    };
    let post = |key: &str| traders[0].request("POST", "/v1/order", Some(key), &buy("10.00", "1").to_string());
    wait::until("an order is accepted", || post("first").status == 201);
    // On a slow machine, an order can miss the stall or time out.
    let rejected = (0..5).map(|attempt| format!("late-{attempt}")).find(|key| {
        signal_sequencers(Signal::STOP);
        let response = std::thread::scope(|scope| {
            let posting = scope.spawn(|| post(key));
            wait_past(&traders[0], &json!(node::Clock::start().now().0 / 1_000_000 + 1_500));
            signal_sequencers(Signal::CONT);
            posting.join().unwrap()
        });
        code(&response) == (429, "orderTooOld") && response.text("detail").starts_with("too old")
    });
    let key = rejected.expect("an order is rejected as too old");
    // A retry that times out on a slow machine may have executed, so the next one finds the order.
    let mut may_have_executed = false;
    wait::until("the same request is accepted if it is sent again", || {
        let status = post(&key).status;
        assert!(status != 200 || may_have_executed, "an attempt that was reported as rejected has executed");
        may_have_executed |= status == 504;
        status < 300
    });
    cluster.stop();
}
