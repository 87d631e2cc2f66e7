//! The customers of the benchmark, and the history of the busy one.

use super::cases::{PAYMENT, SYMBOL, TRADE};
use crate::bench::venue::{Venue, insist, instruct};
use crate::clients::web::HttpConnection;
use anyhow::{Context, anyhow};
use serde_json::json;
use std::net::SocketAddrV4;

const SCOPES: [&str; 6] = ["read", "trade", "transfer", "withdraw", "manage", "keys"];
/// Of each share, so many places stay free for the cases.
const SPARE: usize = 100;

pub(super) struct Customer {
    pub(super) api: SocketAddrV4,
    account: String,
    tokens: Vec<String>,
}

/// Lists the instrument that all trade.
pub(super) fn open_market(venue: &Venue) -> anyhow::Result<()> {
    let operator = &mut venue.operator()?;
    instruct(operator, "assets", json!({ "code": "BTC", "decimals": 8 }))?;
    let terms = json!({ "symbol": SYMBOL, "base": "BTC", "quote": "USD", "tick": "0.01", "lot": "0.0001" });
    instruct(operator, "instruments", terms).map(drop)
}

impl Customer {
    /// With money, a second account, and so many keys.
    pub(super) fn create(venue: &Venue, keys: usize) -> anyhow::Result<Self> {
        let account = format!("users:{:016x}", rand::random::<u64>());
        let token = venue.add_customer(&account, &SCOPES, &["USD", "BTC"])?;
        let mut customer = Self { api: venue.api, account, tokens: vec![token] };
        let connection = &mut customer.connect(0)?;
        insist(connection, "POST", "/v1/wallet/accounts", &customer.fill_in(r#"{"account":"$me:0"}"#, 0))?;
        for _ in 1..keys {
            customer.tokens.push(new_key(connection)?);
        }
        Ok(customer)
    }

    /// A connection with one of its keys, in turn.
    pub(super) fn connect(&self, number: usize) -> anyhow::Result<HttpConnection> {
        HttpConnection::open(self.api, Some(self.token(number)))
    }

    fn token(&self, number: usize) -> &str {
        &self.tokens[number % self.tokens.len()]
    }

    /// Replaces `$me` and `$token` for a connection.
    pub(super) fn fill_in(&self, text: &str, number: usize) -> String {
        text.replace("$me", &self.account).replace("$token", self.token(number))
    }

    /// Gives each key so many executions, and the customer nearly as many open orders and holds, and a tenth as many accounts and keys.
    pub(super) fn make_history(&self, count: usize) -> anyhow::Result<()> {
        let send = |key, path: &str, items: Vec<String>, at_once| {
            let connection = &mut self.connect(key)?;
            items.chunks(at_once).try_for_each(|items| {
                let body = self.fill_in(&format!(r#"{{"requests":[{}]}}"#, items.join(",")), key);
                let answer = insist(connection, "POST", path, &body)?;
                let results = answer["results"].as_array().into_iter().flatten();
                results.filter_map(|result| result.get("error")).try_for_each(|error| {
                    match error["status"].as_u64() {
                        // A busy machine only shortens the history.
                        Some(429 | 503 | 504) => Ok(()),
                        _ => Err(anyhow!("{path}: {error}")),
                    }
                })
            })
        };
        let orders = |key| {
            let open = (0..(count - SPARE) / self.tokens.len()).map(|at| {
                let price = format!("{}.{:02}", 2 + at / 100 % 90, at % 100);
                let order = json!({ "symbol": SYMBOL, "side": "buy", "price": price, "quantity": "0.0001", "clientOrderId": format!("open-{at}") });
                json!({ "place": order }).to_string()
            });
            let trades = TRADE.iter().cycle().take(count).map(|order| format!(r#"{{"place":{order}}}"#));
            send(key, "/v1/order/batch", open.chain(trades).collect(), 20)
        };
        std::thread::scope(|scope| {
            let threads: Vec<_> =
                (0..self.tokens.len()).map(|key| scope.spawn(move || orders(key))).collect();
            threads
                .into_iter()
                .try_for_each(|thread| thread.join().map_err(|_| anyhow!("a client panicked"))?)
        })?;
        let few = (count - SPARE) / 10;
        let accounts = (1..few).map(|at| format!(r#"{{"open":{{"account":"$me:{at}"}}}}"#));
        let holds =
            (0..count - SPARE).map(|at| format!(r#"{{"hold":{{{PAYMENT},"transaction_id":"hold-{at}"}}}}"#));
        send(0, "/v1/wallet/bulk", accounts.chain(holds).collect(), 100)?;
        let connection = &mut self.connect(1)?;
        (0..few).try_for_each(|_| new_key(connection).map(drop))
    }
}

fn new_key(connection: &mut HttpConnection) -> anyhow::Result<String> {
    let key = insist(connection, "POST", "/v1/keys", &json!({ "scopes": SCOPES }).to_string())?;
    Ok(key["token"].as_str().context("the answer has a token")?.to_owned())
}
