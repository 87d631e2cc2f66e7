//! What the busy customer does, in turn.
//!
//! A step is a method, a path and a body. `$me` stands for its account, `$n` for a number that no other round of the steps has, `$id` for
//! the last `id` that was answered, and `$token` for a key.

use anyhow::ensure;
use serde_json::Value;

pub(super) const SYMBOL: &str = "XBT-USD";
/// Below all other orders.
const BID: &str = r#""symbol":"XBT-USD","side":"buy","price":"1.00","quantity":"0.0002""#;
/// A trade with itself, above all other orders.
pub(super) const TRADE: [&str; 2] = [
    r#"{"symbol":"XBT-USD","side":"sell","price":"200.00","quantity":"0.0001","clientOrderId":"$unique"}"#,
    r#"{"symbol":"XBT-USD","side":"buy","price":"200.00","quantity":"0.01","timeInForce":"immediateOrCancel","clientOrderId":"$unique"}"#,
];
pub(super) const PAYMENT: &str =
    r#""from_account":"$me","to_account":"$me:0","currency":"USD","amount":"0.01""#;

/// Endpoints that need the payment service, or another cluster.
const LEFT_OUT: [&str; 3] = ["/v1/funding", "/v1/wallet/links/", "/v1/wallet/sent"];

const READS: [&str; 33] = [
    "account",
    "execution?limit=1000",
    "execution?format=csv",
    "keys",
    "movement?limit=1000",
    "movement?format=csv",
    "marketdata/candles?symbol=XBT-USD&resolution=1s",
    "marketdata/instruments",
    "marketdata/instruments?search=nothing",
    "marketdata/orderBook/L2?symbol=XBT-USD&depth=500",
    "marketdata/ticker",
    "marketdata/trades?symbol=XBT-USD&limit=1000",
    "time",
    "openapi.json",
    "order?limit=1000",
    "order?format=csv",
    "order?status=closed&limit=1000",
    "order?status=closed&format=csv",
    "participant/execution?limit=1000",
    "participant/order?limit=1000",
    "position?limit=1000",
    "position/closed?limit=1000",
    "wallet/accounts?prefix=nobody",
    "wallet/accounts?limit=1000",
    "wallet/accounts/$me",
    "wallet/accounts/$me?consistent=true",
    "wallet/accounts/$me/history?limit=1000",
    "wallet/holds?limit=1000",
    "wallet/postings?limit=1000",
    "wallet/postings?reference=00000000-0000-4000-8000-000000000001",
    "wallet/sums",
    "wallet/sums?seq=1",
    "wallet/transfers/hold-0",
];

const CHANNELS: [(&str, &str); 10] = [
    ("book", r#","symbol":"XBT-USD""#),
    ("ticker", r#","symbol":"XBT-USD""#),
    ("trades", r#","symbol":"XBT-USD""#),
    ("candles", r#","symbol":"XBT-USD","resolution":"1s""#),
    ("phases", ""),
    ("orders", r#","token":"$token""#),
    ("positions", r#","token":"$token""#),
    ("postings", r#","token":"$token""#),
    ("cluster", ""),
    ("happenings", ""),
];

pub(super) struct Step {
    pub(super) method: &'static str,
    pub(super) path: String,
    pub(super) body: String,
    /// As how many requests it counts.
    pub(super) cost: u64,
}

/// What is sent over WebSockets.
pub(super) enum Messages {
    /// Over as many connections as an address may have, again and again at the rate of an address.
    Subscription(String),
    /// At the rate of the customer.
    Order(String),
}

pub(super) struct Case {
    pub(super) name: String,
    /// Whether it is done by the customer with a long history and full shares. Otherwise a new one has room for it.
    pub(super) has_history: bool,
    /// They are repeated at the rate of the customer.
    pub(super) steps: Vec<Step>,
    pub(super) messages: Option<Messages>,
}

fn step(method: &'static str, path: &str, fields: &str) -> Step {
    let body = if ["POST", "PUT"].contains(&method) { format!("{{{fields}}}") } else { String::new() };
    Step { method, path: format!("/v1/{path}"), body, cost: 1 }
}

/// A request with a list of so many items.
fn list(path: &str, field: &str, count: u64, item: impl Fn(u64) -> String) -> Step {
    let items: Vec<_> = (0..count).map(item).collect();
    Step { cost: count, ..step("POST", path, &format!(r#""{field}":[{}]"#, items.join(","))) }
}

fn trade() -> Vec<Step> {
    TRADE.map(|order| Step { body: order.to_owned(), ..step("POST", "order", "") }).into()
}

fn writes() -> Vec<(&'static str, Vec<Step>)> {
    let (bid, smaller) =
        (|| step("POST", "order", &format!(r#"{BID},"clientOrderId":"$unique""#)), r#""quantity":"0.0001""#);
    let named = "order/byClientOrderId/c$n";
    let pay = |path: &str| step("POST", path, &format!(r#"{PAYMENT},"transaction_id":"t$n""#));
    let transfer = |at| format!(r#"{{"transfer":{{{PAYMENT},"transaction_id":"t$n-{at}"}}}}"#);
    let in_batch = |at| match at {
        ..10 => format!(r#"{{"place":{{{BID},"clientOrderId":"c$n-{at}"}}}}"#),
        _ => format!(r#"{{"cancel":{{"clientOrderId":"c$n-{}"}}}}"#, at - 10),
    };
    let legs = r#""currency":"USD","transaction_id":"t$n","legs":[{"account":"$me","amount":"-1"},{"account":"$me:0","amount":"1"}]"#;
    let account = |what: &str, fields: &str| step("POST", &format!("wallet/accounts/$me:0/{what}"), fields);
    let switch = |on: bool| step("POST", "participant/killSwitch", &format!(r#""on":{on}"#));
    vec![
        (
            "place, change, cancel",
            vec![bid(), step("PUT", "order/$id", smaller), step("DELETE", "order/$id", "")],
        ),
        (
            "the same by the client's id",
            vec![
                step("POST", "order", &format!(r#"{BID},"clientOrderId":"c$n""#)),
                step("PUT", named, smaller),
                step("DELETE", named, ""),
            ],
        ),
        ("trades with itself", trade()),
        ("dry runs", vec![step("POST", "order", &format!(r#"{BID},"dryRun":true"#))]),
        ("batches of orders", vec![list("order/batch", "requests", 20, in_batch)]),
        ("cancel all", vec![bid(), step("DELETE", "order", "")]),
        ("dead man's switch", vec![step("POST", "order/cancelAllAfter", r#""timeout":60000"#)]),
        ("cancel as the participant", vec![bid(), step("DELETE", "participant/order/$id", "")]),
        ("cancel all as the participant", vec![bid(), step("DELETE", "participant/order", "")]),
        ("kill switch", vec![switch(true), switch(false)]),
        (
            "create and revoke keys",
            vec![step("POST", "keys", r#""scopes":["read"]"#), step("DELETE", "keys/$id", "")],
        ),
        ("open accounts", vec![step("POST", "wallet/accounts", r#""account":"$me:a$n""#)]),
        (
            "change an account",
            vec![
                account("limits", r#""currency":"USD","max_balance":"1000000""#),
                account("metadata", r#""metadata":{"number":"$n"}"#),
                account("status", r#""status":"open""#),
            ],
        ),
        (
            "transfer and reverse",
            vec![pay("wallet/balance_transfer"), step("POST", "wallet/transfers/t$n/reverse", "")],
        ),
        ("transfers with legs", vec![step("POST", "wallet/transfers", legs)]),
        ("check an import", vec![step("POST", "wallet/import_check", r#""transaction_ids":["t$n"]"#)]),
        ("withdraw unused ids", vec![step("DELETE", "wallet/transfers/t$n", "")]),
        ("hold and post", vec![pay("wallet/holds"), step("POST", "wallet/holds/t$n/post", "")]),
        ("hold and void", vec![pay("wallet/holds"), step("POST", "wallet/holds/t$n/void", "")]),
        ("groups of transfers", vec![list("wallet/groups", "operations", 50, transfer)]),
        ("batches of transfers", vec![list("wallet/bulk", "requests", 1_000, transfer)]),
    ]
}

pub(super) fn all() -> Vec<Case> {
    let case = |name: &str, has_history, steps, messages| Case {
        name: name.to_owned(),
        has_history,
        steps,
        messages,
    };
    let mut cases: Vec<_> = READS.map(|path| case(path, true, vec![step("GET", path, "")], None)).into();
    let by_both_ids = vec![step("GET", "order/byClientOrderId/open-0", ""), step("GET", "order/$id", "")];
    cases.push(case("order/ID", true, by_both_ids, None));
    cases.extend(writes().into_iter().map(|(name, steps)| case(name, false, steps, None)));
    let order = format!(
        r#"{{"token":"$token","place":{{{BID},"timeInForce":"immediateOrCancel","clientOrderId":"$unique"}}}}"#
    );
    cases.push(case("orders over WebSockets", false, Vec::new(), Some(Messages::Order(order))));
    cases.extend(CHANNELS.map(|(channel, fields)| {
        let subscription = Messages::Subscription(format!(r#"{{"subscribe":"{channel}"{fields}}}"#));
        case(&format!("channel {channel}, and trades"), true, trade(), Some(subscription))
    }));
    cases
}

/// Fails if the API has an endpoint that no case uses.
pub(super) fn check_coverage(cases: &[Case], openapi: &Value) -> anyhow::Result<()> {
    let fits = |step: &Step, pattern: &str| {
        let path = step.path.split('?').next().unwrap_or_default();
        path.split('/').count() == pattern.split('/').count()
            && path.split('/').zip(pattern.split('/')).all(|(part, of)| part == of || of.starts_with('{'))
    };
    let paths = openapi["paths"].as_object().into_iter().flatten();
    for (pattern, methods) in paths.filter(|(path, _)| !LEFT_OUT.iter().any(|start| path.starts_with(start)))
    {
        for (method, _) in methods.as_object().into_iter().flatten() {
            let mut steps = cases.iter().flat_map(|case| &case.steps);
            let is_used = steps.any(|step| step.method.eq_ignore_ascii_case(method) && fits(step, pattern));
            ensure!(is_used, "no case has {method} {pattern}: add one");
        }
    }
    Ok(())
}
