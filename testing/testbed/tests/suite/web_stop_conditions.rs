//! Stop-losses and trailing stops over HTTP.

use crate::support::web::HttpClient;
use crate::web_api::{buy, code, exchange, order_id};
use crate::web_bots::{place, sell, with};
use node::Shutdown;
use serde_json::{Value, json};
use test_support::wait;

fn trade(trader: &HttpClient, price: &str) {
    place(trader, &buy(price, "1"));
    place(trader, &sell(price, "1"));
}

fn trailing(distance: &Value) -> Value {
    with(json!({ "symbol": "AMZN", "side": "sell", "orderType": "stop", "quantity": "1" }), distance)
}

fn path(order: &Value) -> String {
    format!("/v1/order/{}", order_id(order))
}

#[test]
fn a_plain_stop_is_good_till_cancel_unless_it_says_otherwise() {
    let test = exchange(1, "");
    let trader = &test.traders[0];
    trade(trader, "200");
    for (more, expected) in [
        (json!({}), "goodTillCancel"),
        (json!({ "orderType": "stopLimit", "price": "189" }), "goodTillCancel"),
        (json!({ "timeInForce": "day" }), "day"),
    ] {
        let stop = with(trailing(&json!({ "stopPrice": "190" })), &more);
        assert_eq!(place(trader, &stop)["timeInForce"], expected, "{more}");
    }
}

#[test]
fn both_kinds_are_shown_as_they_stand_after_a_restart_and_when_they_have_finished() {
    let mut test = exchange(1, "");
    let trader = &test.traders[0];
    trade(trader, "200");
    let request = with(sell("220", "2"), &json!({ "stopLossPrice": "190", "clientOrderId": "both" }));
    let (both, stop) =
        (place(trader, &request), place(trader, &trailing(&json!({ "trailingBasisPoints": 500 }))));
    assert_eq!(
        [&both["timeInForce"], &both["stopLossPrice"], &stop["stopPrice"]],
        ["goodTillCancel", "190.0000", "190.0000"]
    );
    assert_eq!(trader.request("POST", "/v1/order", None, &request.to_string()).status, 200, "a retry");
    let other = with(request, &json!({ "stopLossPrice": "191" })).to_string();
    assert_eq!(
        trader.request("POST", "/v1/order", None, &other).status,
        422,
        "the same id for another order"
    );
    let changed = trader.request("PUT", &path(&both), None, r#"{"stopLossPrice": "195"}"#).body;
    assert_eq!([&changed["price"], &changed["stopLossPrice"]], ["220.0000", "195.0000"]);
    trade(trader, "210");
    let book = trader.get("/v1/marketdata/orderBook/L2?symbol=AMZN").body;
    assert_eq!(
        (book["asks"].as_array().unwrap().len(), &book["asks"][0][0]),
        (1, &json!("220.0000")),
        "{book}"
    );

    let cluster = &mut test.cluster.cluster;
    let node = cluster.configuration().nodes.iter().find(|node| node.api.is_some()).unwrap().clone();
    cluster.stop_node(&node.name).unwrap();
    cluster.start_node(&node).unwrap();
    cluster.wait_until_ready(&Shutdown::default()).unwrap();
    wait::until("the web node is back", || {
        trader.try_request("GET", &path(&stop), None, "").is_ok_and(|answer| answer.status == 200)
    });
    assert_eq!(trader.get(&path(&stop)).body["stopPrice"], "199.5000");

    place(trader, &buy("194", "3"));
    trade(trader, "195");
    let [both, stop] = [both, stop].map(|order| trader.get(&path(&order)).body);
    assert_eq!([&both["status"], &stop["status"], &stop["stopPrice"]], ["filled", "filled", "199.5000"]);
    assert_eq!((&both["stopLossTriggered"], &both["clientOrderId"]), (&json!(true), &json!("both")));
    let closed = trader.get("/v1/order?status=closed").body;
    assert!(
        [both, stop].iter().all(|order| closed["orders"].as_array().unwrap().contains(order)),
        "{closed}"
    );
    assert_eq!(trader.get("/v1/marketdata/orderBook/L2?symbol=AMZN").body["asks"], json!([]));
}

#[test]
fn errors_name_the_field() {
    let test = exchange(1, "");
    let trader = &test.traders[0];
    trade(trader, "200");
    let protected = |fields| with(sell("220", "1"), &fields);
    for (order, field, expected) in [
        (protected(json!({ "stopLossPrice": "200" })), "stopLossPrice", "stopPriceReached"),
        (protected(json!({ "stopLossPrice": "190.001" })), "stopLossPrice", "invalidStopPrice"),
        (
            protected(json!({ "stopLossPrice": "190", "stopLossLimit": "220" })),
            "stopLossLimit",
            "invalidStopPrice",
        ),
        (protected(json!({ "stopLossLimit": "190" })), "stopLossPrice", "missingField"),
        (
            protected(json!({ "stopLossPrice": "190", "timeInForce": "fillOrKill" })),
            "timeInForce",
            "unsupportedOrder",
        ),
        (protected(json!({ "trailingTicks": 5 })), "trailingTicks", "unsupportedOrder"),
        (trailing(&json!({ "trailingTicks": 5, "stopPrice": "190" })), "stopPrice", "unsupportedOrder"),
        (trailing(&json!({ "trailingTicks": 4_000_000_000_u32 })), "trailingTicks", "invalidStopPrice"),
        (trailing(&json!({ "trailingBasisPoints": 10_000 })), "trailingBasisPoints", "invalidField"),
    ] {
        for order in [with(order.clone(), &json!({ "dryRun": true })), order] {
            let answer = trader.request_when_current("POST", "/v1/order", &order.to_string());
            assert_eq!((code(&answer).1, answer.text("field")), (expected, field), "{order}: {answer:?}");
        }
    }
}

#[test]
fn a_retried_cancel_or_kill_switch_of_a_participant_spares_newer_orders() {
    let test = exchange(1, "");
    let trader = &test.traders[0];
    let send = |method, path: &str, key, body| {
        let answer = trader.request(method, path, Some(key), body);
        assert_eq!(answer.status, 200, "{answer:?}");
        answer.body["cancelled"].clone()
    };
    let one = format!("/v1/participant/order/{}", order_id(&place(trader, &sell("220", "1"))));
    assert_eq!([send("DELETE", &one, "a", ""), send("DELETE", &one, "a", "")], [1, 1]);
    let (all, switch) = ("/v1/participant/order", "/v1/participant/killSwitch");
    for (method, route, body) in [("DELETE", all, ""), ("POST", switch, r#"{"on": true}"#)] {
        place(trader, &sell("220", "1"));
        // The same key with another request is no retry.
        assert_eq!(send(method, route, "a", body), 1);
        send("POST", switch, method, r#"{"on": false}"#);
        let newer = place(trader, &sell("230", "1"));
        assert_eq!(send(method, route, "a", body), 1);
        assert_eq!(trader.request("DELETE", &path(&newer), None, "").status, 200, "it was still open");
    }
}

#[test]
fn a_change_alters_only_what_it_names() {
    let test = exchange(1, "");
    let trader = &test.traders[0];
    trade(trader, "200");
    let both =
        place(trader, &with(sell("220", "2"), &json!({ "stopLossPrice": "190", "stopLossLimit": "189" })));
    let change = |order, fields: Value| trader.request("PUT", &path(order), None, &fields.to_string());
    assert_eq!(change(&both, json!({ "stopLossPrice": "188" })).text("field"), "stopLossLimit");
    assert_eq!(change(&both, json!({ "stopLossPrice": "191" })).body["stopLossLimit"], "189.0000");
    let at_market = change(&both, json!({ "stopLossLimit": "0" })).body;
    assert_eq!(
        (&at_market["stopLossPrice"], &at_market["stopLossLimit"]),
        (&json!("191.0000"), &Value::Null)
    );

    let stop = place(trader, &trailing(&json!({ "trailingBasisPoints": 500 })));
    assert_eq!(change(&stop, json!({ "stopPrice": "195" })).status, 422);
    let repeated = change(&stop, json!({ "stopPrice": "195", "trailingBasisPoints": 500 }));
    assert_eq!(repeated.body["stopPrice"], "190.0000", "{repeated:?}");
}
