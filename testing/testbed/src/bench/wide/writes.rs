//! The rows that change the cluster, and so fill it.

use super::table::Table;
use super::{CONNECTIONS, Filled, MEMBER, Request, send};
use crate::bench::venue::PATIENCE;
use crate::clients::web::WebSocketListeners;
use anyhow::{Context, bail, ensure};
use launcher::token_of;
use rand::random_range;
use serde_json::{Value, json};
use std::net::{Ipv4Addr, SocketAddrV4};
use std::time::Duration;

const BULK: usize = 1_000;
const BATCH: usize = 20;
/// Single requests of each kind.
const SINGLES: usize = 2_000;

/// Sends operators' instructions, and returns the answers.
fn instruct_all(
    filled: &Filled,
    path: &str,
    bodies: impl Iterator<Item = Value>,
) -> anyhow::Result<Vec<Value>> {
    let request = |mut body: Value| {
        body["reason"] = json!("a benchmark");
        Request::post(&format!("/admin/v1/{path}"), &body, "bench")
    };
    send(filled.venue.admin, CONNECTIONS, &bodies.map(request).collect::<Vec<_>>())
}

/// Sends requests of the ledger in bulk, and repeats a bulk of which a part was turned away.
pub(super) fn in_bulk(
    api: SocketAddrV4,
    count: usize,
    item: impl Fn(usize) -> Value,
) -> anyhow::Result<usize> {
    const PAUSE: Duration = Duration::from_millis(100);
    'bulks: for first in (0..count).step_by(BULK) {
        let items: Vec<_> = (first..count.min(first + BULK)).map(&item).collect();
        let request = [Request::post("/v1/wallet/bulk", &json!({ "requests": items }), &token_of(1))];
        let mut answer = String::new();
        for _ in 0..u128::from(PATIENCE.0) / PAUSE.as_nanos() {
            answer = Value::from(send(api, 1, &request)?).to_string();
            if !answer.contains("\"detail\"") {
                continue 'bulks;
            }
            if !answer.contains("try again later") {
                break;
            }
            std::thread::park_timeout(PAUSE);
        }
        bail!("a bulk was rejected: {answer:.400}");
    }
    Ok(count)
}

pub(super) fn transfer(to: &str) -> Value {
    json!({
        "transaction_id": format!("{:032x}", rand::random::<u128>()), "from_account": "treasury", "to_account": to,
        "amount": "1.25", "currency": "USD",
    })
}

/// Adds customers, contracts, accounts, transfers and the market maker's orders, up to a size.
pub(super) fn grow(filled: &mut Filled, customers: usize, table: &mut Table<'_>) -> anyhow::Result<()> {
    let (had, had_contracts, api) = (filled.customers.len(), filled.contracts(), filled.venue.api);
    let (added, mut created) = (customers - had, Vec::new());
    table.time("operator: sign up a customer", || {
        let customer = |number| {
            json!({ "account": format!("users:{number}"), "verification": "verified", "scopes": ["read", "trade"] })
        };
        created = instruct_all(filled, "participants", (had..customers).map(customer))?;
        Ok(added)
    })?;
    filled.customers.extend(created.iter().filter_map(|answer| answer["secret"].as_str()).map(str::to_owned));
    ensure!(filled.customers.len() == customers, "the customers could not be created");
    let deposit = |account: &str, asset: &str| json!({ "type": "deposit", "account": account, "asset": asset, "amount": "10000000", "id": "$unique" });
    table.time("operator: deposit", || {
        let deposits = (had..customers).map(|number| deposit(&format!("users:{number}"), "USD"));
        Ok(instruct_all(filled, "movements", deposits)?.len())
    })?;
    table.time("operator: list a contract", || {
        let contract = |number| {
            json!({
                "symbol": format!("Q{number}"), "description": format!("Will team {number} win its next match?"),
                "currency": "USD", "cap": "1", "tick": "0.01", "expiryTime": "2100-05-01",
            })
        };
        Ok(instruct_all(filled, "contracts", (had_contracts..filled.contracts()).map(contract))?.len())
    })?;

    let any_transfer = || transfer(&format!("shop:{}", random_range(0..customers * 10)));
    table.time("bulk: open an account", || {
        in_bulk(api, added * 10, |at| json!({ "open": { "account": format!("shop:{}", had * 10 + at) } }))
    })?;
    table.time("bulk: transfer", || in_bulk(api, added * 90, |_| json!({ "transfer": any_transfer() })))?;
    filled.recently = jiff::Timestamp::from_nanosecond(filled.venue.cluster.clock().now().0.into())?;
    table.time("bulk: transfer with a reference, metadata and a value date", || {
        in_bulk(api, added * 10, |at| {
            let mut transfer = any_transfer();
            transfer["transaction_id"] = json!(format!("dated-{}", had * 10 + at));
            transfer["reference"] = json!(format!("invoice-{}", had * 10 + at));
            transfer["metadata"] = json!({ "till": "7" });
            transfer["value_date"] =
                json!(format!("2026-{:02}-{:02}T00:00:00Z", random_range(1..=12), random_range(1..=28)));
            json!({ "transfer": transfer })
        })
    })?;
    table.time("bulk: hold", || in_bulk(api, added, |_| json!({ "hold": any_transfer() })))?;
    table.time("HTTP: transfer", || {
        let request = |_| Request::post("/v1/wallet/balance_transfer", &any_transfer(), &token_of(1));
        Ok(send(api, CONNECTIONS, &(0..SINGLES).map(request).collect::<Vec<_>>())?.len())
    })?;

    // The market maker quotes 100 orders in each of its shares.
    let shares = || (had / 50..customers / 50).map(|number| format!("S{number}"));
    let share = |symbol| json!({ "symbol": symbol, "quote": "USD", "tick": "0.01", "lot": "1" });
    instruct_all(filled, "instruments", shares().map(share))?;
    instruct_all(filled, "movements", shares().map(|symbol| deposit(MEMBER, &symbol)))?;
    let symbols: Vec<_> = shares().collect();
    table.time("batch: a market maker's resting order", || {
        let quote = || {
            let (side, price) = if rand::random() { ("buy", "19.90") } else { ("sell", "20.10") };
            order(&symbols[random_range(0..symbols.len())], side, price)
        };
        in_batches(filled, symbols.len() * 100, || token_of(1), quote)
    })
}

fn order(symbol: &str, side: &str, price: &str) -> Value {
    json!({
        "symbol": symbol, "side": side, "price": price, "quantity": random_range(1..9).to_string(),
        "timeInForce": "goodTillCancel", "clientOrderId": "$unique",
    })
}

/// An order in one of the first so many contracts. Most of them trade.
pub(super) fn contract_order(contracts: usize) -> Value {
    let side = if rand::random() { "buy" } else { "sell" };
    order(&format!("Q{}", random_range(0..contracts)), side, &format!("0.{}", random_range(40..=60)))
}

pub(super) fn any_customer(filled: &Filled) -> String {
    filled.customers[random_range(0..filled.customers.len())].clone()
}

pub(super) fn in_batches(
    filled: &Filled,
    orders: usize,
    token: impl Fn() -> String,
    order: impl Fn() -> Value,
) -> anyhow::Result<usize> {
    let batch = |_| {
        let requests: Vec<_> = (0..BATCH).map(|_| json!({ "place": order() })).collect();
        Request::post("/v1/order/batch", &json!({ "requests": requests }), &token())
    };
    let answers =
        send(filled.venue.api, CONNECTIONS / 2, &(0..orders / BATCH).map(batch).collect::<Vec<_>>())?;
    let placed = answers.iter().map(|answer| answer.to_string().matches("creationTime").count()).sum();
    let example = answers.first().context("there are too few orders for a batch")?;
    ensure!(
        placed * 10 >= orders * 9,
        "only {placed} of {orders} orders were placed: {:.400}",
        example.to_string()
    );
    Ok(placed)
}

pub(super) fn orders(filled: &Filled, table: &mut Table<'_>) -> anyhow::Result<()> {
    let (size, contracts, api) = (filled.customers.len(), filled.contracts(), filled.venue.api);
    let customer = || any_customer(filled);
    table.time("batch: a customer's order in any contract", || {
        in_batches(filled, size * 15, customer, || contract_order(contracts))
    })?;
    table.time("batch: a customer's order in one contract", || {
        in_batches(filled, size * 10, customer, || contract_order(1))
    })?;
    table.time("batch: one customer's order in any contract", || {
        in_batches(filled, size * 5, || filled.customers[0].clone(), || contract_order(contracts))
    })?;
    let mut singly = |name, count, connections, request: &dyn Fn(usize) -> Request| {
        let requests: Vec<_> = (0..count).map(request).collect();
        table.time(name, || Ok(send(api, connections, &requests)?.len()))
    };
    let place = |order: Value, token: String| Request::post("/v1/order", &order, &token);
    let anywhere = |_| place(contract_order(contracts), customer());
    singly("HTTP: a customer's order in any contract", SINGLES, CONNECTIONS, &anywhere)?;
    singly("HTTP: the same, one at a time", SINGLES / 10, 1, &anywhere)?;
    let of_member = |_| place(order("AMZN", "buy", "1.00"), token_of(1));
    singly("HTTP: a member's order in one instrument", SINGLES, CONNECTIONS, &of_member)?;
    singly("HTTP: dry run of the market maker", 20, 1, &|_| {
        let mut order = order("S0", "buy", "19.90");
        order["dryRun"] = json!(true);
        place(order, token_of(1))
    })?;
    singly("HTTP: cancel all orders of a customer", 50, 1, &|at| Request {
        method: "DELETE",
        path: "/v1/order".to_owned(),
        body: String::new(),
        token: filled.customers[size - 1 - at].clone(),
    })
}

pub(super) fn subscribers(filled: &Filled, table: &mut Table<'_>) -> anyhow::Result<()> {
    const ROUNDS: usize = 20;
    let (api, clock, count) =
        (filled.venue.api, filled.venue.cluster.clock(), filled.customers.len().min(200));
    let connect = |message: &dyn Fn(&String) -> Value| {
        let messages = filled.customers[..count].iter().map(|token| message(token).to_string());
        let mut sockets = WebSocketListeners::connect_each(api, Ipv4Addr::LOCALHOST, messages)?;
        sockets.wait_for_all(clock, &mut |_| {})?;
        ensure!(!sockets.has_error(), "a message was rejected");
        Ok(sockets)
    };
    for channel in ["book", "trades", "ticker"] {
        table.time(&format!("WebSocket: subscribe to {channel}"), || {
            connect(&|_| json!({ "subscribe": channel, "symbol": "Q0" })).map(|_| count)
        })?;
    }
    for channel in ["orders", "positions"] {
        table.time(&format!("WebSocket: subscribe to {channel}"), || {
            connect(&|token| json!({ "subscribe": channel, "token": token })).map(|_| count)
        })?;
    }
    let place = || json!({ "place": contract_order(filled.contracts()) });
    table.time("WebSocket: a customer's order in any contract", || {
        let mut sockets = connect(&|token| json!({ "token": token, "place": contract_order(1) }))?;
        for _ in 1..ROUNDS {
            (0..count).try_for_each(|socket| sockets.send(socket, &place().to_string()))?;
            sockets.wait_for_all(clock, &mut |_| {})?;
        }
        ensure!(!sockets.has_error(), "an order was rejected");
        Ok(count * ROUNDS)
    })
}
