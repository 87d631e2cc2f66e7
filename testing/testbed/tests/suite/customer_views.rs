//! What a customer and an operator see of the customer's past, whichever key has traded.

use crate::administration::{Venue, order, post};
use crate::support::web::{HttpClient, WebSocketClient};
use crate::web_bots::{place, with};
use serde_json::{Value, json};
use test_support::wait;

const PAIR: &str = "XBT-USD";

fn number(text: &Value) -> f64 {
    text.as_str().unwrap_or_else(|| panic!("{text} is no number")).parse().unwrap()
}

fn list(client: &HttpClient, path: &str, name: &str) -> Vec<Value> {
    crate::web_bots::list(&client.get(path).body, name).to_vec()
}

/// A venue with the pair, a buyer and its number, and a seller.
fn open(terms: &Value) -> (Venue, (HttpClient, Value), HttpClient) {
    let venue = Venue::start("");
    venue.done("trust", json!({}));
    venue.done("assets", json!({ "code": "BTC", "decimals": 8 }));
    venue.done(
        "instruments",
        with(
            json!({ "symbol": PAIR, "base": "BTC", "quote": "USD", "tick": "0.01", "lot": "0.0001", "corridor": "0" }),
            terms,
        ),
    );
    let (participant, token) = venue.create("users:a", &[("USD", "100000")]);
    let (buyer, seller) =
        (venue.customer(1, &token), venue.customer(1, &venue.create("users:b", &[("BTC", "20")]).1));
    (venue, (buyer, participant), seller)
}

fn trade(seller: &HttpClient, buyer: &HttpClient, quantity: &str, price: &str) {
    place(seller, &order(PAIR, "sell", quantity, price));
    assert_eq!(place(buyer, &order(PAIR, "buy", quantity, price))["status"], "filled");
}

#[test]
fn a_key_that_only_reads_and_an_operator_see_all_orders_fills_and_movements() {
    let (venue, (buyer, participant), seller) = open(&json!({}));
    trade(&seller, &buyer, "0.1", "50000");
    let resting = place(&buyer, &order(PAIR, "buy", "0.1", "100"));
    let reader = venue.customer(1, post(&buyer, "/v1/keys", &json!({ "scopes": ["read"] })).text("token"));
    assert_eq!(
        list(&reader, "/v1/order", "orders"),
        [Value::Null; 0],
        "the released request keeps its scope"
    );
    assert_eq!(
        list(&reader, "/v1/participant/execution", "executions"),
        list(&buyer, "/v1/execution", "executions")
    );
    let (operator, of_customer) =
        (venue.operator(1, "anna"), format!("/admin/v1/participants/{participant}"));
    for status in ["open", "closed"] {
        let own = list(&buyer, &format!("/v1/order?status={status}"), "orders");
        assert_eq!(own.len(), 1);
        assert_eq!(list(&reader, &format!("/v1/participant/order?status={status}"), "orders"), own);
        assert_eq!(list(&operator, &format!("{of_customer}/orders?status={status}"), "orders"), own);
    }
    let movements = list(&reader, "/v1/movement", "movements");
    let sum = |asset: &str| {
        movements.iter().filter(|it| it["asset"] == asset).map(|it| number(&it["amount"])).sum::<f64>()
    };
    assert_eq!([sum("USD"), sum("BTC")], [95_000.0, 0.1]);
    assert_eq!(list(&operator, &format!("{of_customer}/movements"), "movements"), movements);
    assert_eq!(
        list(&seller, "/v1/participant/execution", "executions").len(),
        1,
        "nobody sees those of another"
    );

    let mut stream = WebSocketClient::open(reader.address);
    stream.send(&json!({ "subscribe": "orders", "token": reader.token, "scope": "participant" }));
    let snapshot = stream.receive();
    assert_eq!(
        (&snapshot["orders"][0]["id"], snapshot["executions"].as_array().map(Vec::len)),
        (&resting["id"], Some(1))
    );
    let second = place(&buyer, &order(PAIR, "buy", "0.1", "101"));
    stream.receive_until(|update| update["orders"][0]["id"] == second["id"]);
}

#[test]
fn a_bust_and_a_correction_reach_ticker_candles_and_closed_orders() {
    let (venue, (buyer, _), seller) = open(&json!({}));
    trade(&seller, &buyer, "0.1", "50000");
    trade(&seller, &buyer, "0.1", "500000");
    let [second, first] = <[Value; 2]>::try_from(list(&buyer, "/v1/execution", "executions")).unwrap();
    let wait_for = |price: f64, filled: [f64; 2]| {
        wait::until("all views show it", || {
            let ticker = &list(&buyer, &format!("/v1/marketdata/ticker?symbol={PAIR}"), "tickers")[0];
            let candles =
                list(&buyer, &format!("/v1/marketdata/candles?symbol={PAIR}&resolution=1d"), "candles");
            let closed = list(&buyer, "/v1/order?status=closed", "orders");
            let shown = [
                &ticker["high"],
                &ticker["last"],
                &candles[0]["high"],
                &candles.last().unwrap()["close"],
                &closed[1]["averagePrice"],
            ];
            shown.map(number) == [price; 5]
                && number(&ticker["changePercent"]) == 0.0
                && [1, 0].map(|at| number(&closed[at]["filledQuantity"])) == filled
        });
    };
    venue.done("trades/bust", json!({ "trade": second["id"] }));
    wait_for(50_000.0, [0.1, 0.0]);
    venue.done("trades/correct", json!({ "trade": first["id"], "price": "49000", "quantity": "0.05" }));
    wait_for(49_000.0, [0.05, 0.0]);
}

#[test]
fn what_is_shown_as_reserved_after_a_stop_was_triggered_cannot_be_spent() {
    let (venue, (buyer, _), seller) = open(&json!({ "corridor": "5", "referencePrice": "100" }));
    let stopper = venue.customer(1, &venue.create("users:s", &[("USD", "1000")]).1);
    place(
        &stopper,
        &json!({ "symbol": PAIR, "side": "buy", "orderType": "stop", "stopPrice": "101", "quantity": "9" }),
    );
    place(&seller, &order(PAIR, "sell", "10", "110"));
    trade(&seller, &buyer, "1", "101");
    let shown =
        number(&stopper.get("/v1/wallet/accounts/users:s?consistent=true").body["balances"][0]["available"]);
    assert_eq!(number(&stopper.get("/v1/account").body["accounts"][0]["balances"][0]["available"]), shown);
    let pay = |amount: f64| {
        let body = json!({ "from_account": "users:s", "to_account": "users:a", "currency": "USD", "amount": amount.to_string(), "transaction_id": format!("pay-{amount}") });
        post(&stopper, "/v1/wallet/balance_transfer", &body).status
    };
    assert_eq!([pay(shown + 1.0), pay(shown)], [422, 200]);
}
