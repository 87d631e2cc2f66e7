//! Random orders of every kind are placed over each protocol, and then changed in one term or sent back unchanged.
//! Whatever the protocol, the participant's list of orders must show exactly the terms that the test has chosen.

use crate::support::client::{Client as FixClient, value};
use crate::support::wallet::{TREASURY, start};
use crate::support::web::HttpClient;
use crate::web_api::buy;
use crate::web_bots::{place, sell};
use client::{
    Answer, AttributeValue, AttributedOrder, AttributedReplace, Client, Config, Gateways, OrderTerms, Party,
    attributes,
};
use exchange_messages::terms::{OrderType, PostOnly, Side, Terms, TimeInForce};
use exchange_messages::{InstrumentId, OrderId, Price, Qty};
use launcher::{LocalPlan, Shape};
use rand::rngs::SmallRng;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::io::{BufRead, BufReader, Write};
use std::process::{Child, Command, Stdio};
use test_support::wait;
use wire::SessionId;

const CASES: usize = 40;
/// The last price, in dollars.
const LAST: i64 = 200;
/// The price units in a dollar.
const DOLLAR: i64 = 10_000;
/// Each term that an order can have, by its name in JSON, with its FIX tag.
const TERMS: [(&str, u32); 7] = [
    ("quantity", 38),
    ("price", 44),
    ("stopPrice", 99),
    ("stopLossPrice", 5054),
    ("stopLossLimit", 5055),
    ("trailingTicks", 5056),
    ("trailingBasisPoints", 5057),
];
const KINDS: [(&str, &[&str]); 7] = [
    ("limit", &["price"]),
    ("stop", &["stopPrice"]),
    ("stopLimit", &["price", "stopPrice"]),
    ("limit", &["price", "stopLossPrice"]),
    ("limit", &["price", "stopLossPrice", "stopLossLimit"]),
    ("stop", &["trailingTicks"]),
    ("stop", &["trailingBasisPoints"]),
];

/// An order, with its prices in dollars.
#[derive(Clone, Debug)]
struct Order {
    is_sell: bool,
    order_type: &'static str,
    is_for_today: bool,
    is_post_only: bool,
    terms: BTreeMap<&'static str, i64>,
}

fn is_price(term: &str) -> bool {
    term.ends_with("rice") || term == "stopLossLimit"
}

fn json_of(term: &str, number: i64) -> Value {
    match term {
        _ if is_price(term) => json!(format!("{number}.0000")),
        "quantity" => json!(number.to_string()),
        _ => json!(number),
    }
}

impl Order {
    fn random(random: &mut SmallRng) -> Self {
        let (order_type, terms) = *KINDS.choose(random).unwrap();
        let is_post_only = order_type == "limit" && random.random();
        let mut order = Self {
            is_sell: random.random(),
            order_type,
            is_for_today: random.random(),
            is_post_only,
            terms: BTreeMap::new(),
        };
        ["quantity"].iter().chain(terms).for_each(|term| order.choose(term, random));
        order
    }

    /// Gives a term a value at which the order neither trades nor triggers.
    fn choose(&mut self, term: &'static str, random: &mut SmallRng) {
        let worse = if self.is_sell { -1 } else { 1 };
        let number = match term {
            "price" => LAST - worse * random.random_range(2..9),
            "stopPrice" | "stopLossPrice" => LAST + worse * random.random_range(2..6),
            "stopLossLimit" => LAST + worse * random.random_range(6..9),
            "quantity" => random.random_range(1..9),
            _ => 100 * random.random_range(1..5),
        };
        self.terms.insert(term, number);
    }

    fn get(&self, term: &str) -> Option<i64> {
        self.terms.get(term).copied()
    }

    fn has_attributes(&self) -> bool {
        attributes::ALL.iter().any(|attribute| self.terms.contains_key(attribute.name))
    }

    /// The stop price that reports show.
    fn stop_price(&self) -> Option<i64> {
        let distance = self.get("trailingTicks").map(|ticks| ticks / 100);
        let distance = distance.or(self.get("trailingBasisPoints").map(|points| LAST * points / 10_000));
        distance
            .map(|distance| if self.is_sell { LAST - distance } else { LAST + distance })
            .or(self.get("stopPrice"))
    }

    fn side(&self) -> &'static str {
        if self.is_sell { "sell" } else { "buy" }
    }

    /// The terms that a change names: the changed one, or else all as they were reported.
    fn named(&self, changed: Option<&'static str>) -> Vec<(&'static str, i64)> {
        let all = self.terms.clone().into_iter().chain(self.stop_price().map(|price| ("stopPrice", price)));
        all.filter(|(term, _)| changed.is_none_or(|changed| changed == *term))
            .collect::<BTreeMap<_, _>>()
            .into_iter()
            .collect()
    }

    fn json(&self) -> Value {
        let time_in_force = if self.is_for_today { "day" } else { "goodTillCancel" };
        let mut order = json!({
            "symbol": "AMZN", "side": self.side(), "orderType": self.order_type, "timeInForce": time_in_force, "postOnly": self.is_post_only,
        });
        self.terms.iter().for_each(|(term, number)| order[term] = json_of(term, *number));
        order
    }

    /// FIX requires the quantity and the prices in a replace. Only an order with attributes keeps its other terms.
    fn fix(&self, named: &[(&str, i64)], names_all: bool) -> String {
        let order_type =
            2 + ["limit", "stop", "stopLimit"].iter().position(|name| *name == self.order_type).unwrap();
        let mut fields =
            format!("55=AMZN|54={}|60=20270101-00:00:00|40={order_type}|", 1 + u8::from(self.is_sell));
        for (term, tag) in TERMS {
            let is_required = tag < 5_000;
            let number = named.iter().find(|(name, _)| *name == term).map(|(_, number)| *number);
            fields.extend(
                number.or(self.get(term).filter(|_| is_required)).map(|number| format!("{tag}={number}|")),
            );
        }
        if names_all || !self.has_attributes() {
            fields += &format!(
                "59={}|{}",
                u8::from(!self.is_for_today),
                if self.is_post_only { "18=6|" } else { "" }
            );
        }
        fields
    }

    fn binary(&self, named: &[(&str, i64)]) -> (OrderTerms, Vec<AttributeValue>) {
        let price = |dollars: Option<i64>| Price(DOLLAR * dollars.unwrap_or(0));
        let side = if self.is_sell { Side::Sell } else { Side::Buy };
        let terms = Terms {
            order_type: match self.order_type {
                "limit" => OrderType::Limit,
                "stop" => OrderType::Stop,
                _ => OrderType::StopLimit,
            },
            time_in_force: if self.is_for_today { TimeInForce::Day } else { TimeInForce::GoodTillCancel },
            post_only: if self.is_post_only { PostOnly::Yes } else { PostOnly::No },
            stop_price: price(
                named.iter().find(|(term, _)| *term == "stopPrice").map(|it| it.1).or(self.get("stopPrice")),
            ),
            ..Terms::limit(
                InstrumentId(1),
                side,
                price(self.get("price")),
                Qty(self.terms["quantity"].unsigned_abs()),
            )
        };
        let listed = named.iter().filter_map(|(term, number)| {
            let attribute = attributes::ALL.iter().find(|attribute| attribute.name == *term)?;
            Some(AttributeValue::new(attribute, if is_price(term) { DOLLAR * number } else { *number }))
        });
        (terms.into(), listed.collect())
    }

    /// The type, price and params with which ccxt names these terms.
    fn ccxt(&self, named: &[(&str, i64)]) -> (&'static str, Option<i64>, Value) {
        let (has_stop_loss, mut price, mut params) =
            (self.terms.contains_key("stopLossPrice"), None, json!({}));
        for &(term, number) in named {
            match term {
                "price" if has_stop_loss => params["takeProfitPrice"] = json!(number),
                "price" => price = Some(number),
                "stopLossLimit" => {
                    (price, params["takeProfitPrice"]) = (Some(number), json!(self.get("price")));
                }
                "stopPrice" if self.has_attributes() => {}
                "stopPrice" => params["triggerPrice"] = json!(number),
                "stopLossPrice" => params["stopLossPrice"] = json!(number),
                "trailingTicks" => params["trailingAmount"] = json!(number / 100),
                "trailingBasisPoints" => params["trailingPercent"] = json!(number / 100),
                _ => {}
            }
        }
        (if price.is_some() { "limit" } else { "market" }, price, params)
    }
}

/// The ccxt adapter in a Python process.
struct Ccxt(Child);

impl Ccxt {
    fn start(http: &HttpClient) -> Option<Self> {
        if !test_support::skip::has("ccxt (pip install ccxt)", "python3", &["-c", "import ccxt"]) {
            return None;
        }
        let package = concat!(env!("CARGO_MANIFEST_DIR"), "/../../clients/python");
        let mut python = Command::new("python3");
        python.args(["-B", &format!("{package}/tests/ccxt_calls.py")]).env("PYTHONPATH", package);
        python.env("API", format!("http://{}", http.address)).env("TOKEN", http.token.as_ref().unwrap());
        Some(Self(python.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap()))
    }

    fn call(&mut self, call: &Value) -> Value {
        writeln!(self.0.stdin.as_mut().unwrap(), "{call}").unwrap();
        let mut line = String::new();
        BufReader::new(self.0.stdout.as_mut().unwrap()).read_line(&mut line).unwrap();
        serde_json::from_str(&line).unwrap_or_else(|_| panic!("{call} has failed"))
    }
}

impl Drop for Ccxt {
    fn drop(&mut self) {
        _ = self.0.kill();
        _ = self.0.wait();
    }
}

#[track_caller]
fn assert_listed(http: &HttpClient, id: &str, order: &Order, protocol: &str) {
    let mut expected = order.json();
    expected["stopPrice"] = order.stop_price().map_or(Value::Null, |price| json_of("stopPrice", price));
    let names =
        ["side", "orderType", "timeInForce", "postOnly"].into_iter().chain(TERMS.map(|(term, _)| term));
    wait::until(&format!("order {id}, sent over {protocol}, is listed as {expected}"), || {
        let listed = http.get("/v1/participant/order").body;
        let found = listed["orders"].as_array().unwrap().iter().find(|listed| listed["id"] == id);
        found.is_some_and(|found| names.clone().all(|name| found[name] == expected[name]))
    });
}

#[test]
fn a_change_alters_only_what_it_names_on_every_path() {
    let session = |id, name| {
        format!(
            "[[session]]\nid = {id}\ncomp_id = \"{name}\"\nparticipant = {TREASURY}\nmax_rate = 0\nhard_rate = 0\n"
        )
    };
    let more = [session(11, "BYFIX"), session(12, "BINARY")].concat();
    let (cluster, [key, _]) = start(LocalPlan { more, ..LocalPlan::of(Shape::Development) });
    let (http, gateway) = (&key.client, cluster.fix_addresses()[0]);
    let mut ccxt = Ccxt::start(http);
    let mut fix = FixClient::log_on_as("BYFIX", Box::new(FixClient::connect(gateway)));
    let driver = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    let runtime = driver.handle().clone();
    std::thread::spawn(move || driver.block_on(std::future::pending::<()>()));
    let mut config = Config::new("BINARY");
    config.timeout = wait::PATIENCE;
    let binary = runtime.block_on(async { Client::start(config, Gateways::new([gateway]), |_| {}) });
    let over_binary =
        |request: client::Request| match runtime.block_on(async { binary.request(request).await }) {
            Ok(Answer::Order(report)) => report.order_id,
            other => panic!("{other:?}"),
        };
    place(http, &buy("200", "1"));
    place(http, &sell("200", "1"));

    let mut random = SmallRng::seed_from_u64(1);
    for case in 0..CASES {
        let order = Order::random(&mut random);
        let all: Vec<_> = order.terms.clone().into_iter().collect();
        let term = all.get(random.random_range(0..=all.len())).map(|(term, _)| *term);
        let mut changed = order.clone();
        term.into_iter().for_each(|term| changed.choose(term, &mut random));
        let named = changed.named(term);

        let id = place(http, &order.json())["id"].as_str().unwrap().to_owned();
        assert_listed(http, &id, &order, "HTTP");
        let change: Value = named.iter().map(|(term, number)| (*term, json_of(term, *number))).collect();
        let answer = http.request("PUT", &format!("/v1/order/{id}"), None, &change.to_string());
        assert_eq!(answer.status, 200, "{order:?} {change}: {answer:?}");
        assert_listed(http, &id, &changed, "HTTP");

        let mut over_fix = |kind, ids: String, fields: String| {
            fix.send(kind, &format!("{ids}{fields}"));
            let report =
                fix.take_message(|message| message.contains(ids.split_inclusive('|').next().unwrap()));
            assert!(["0", "5"].contains(&value(&report, 150)), "{fields}: {report}");
            value(&report, 37).to_owned()
        };
        let id = over_fix("D", format!("11=new{case}|"), order.fix(&all, true));
        assert_listed(http, &id, &order, "FIX");
        over_fix("G", format!("11=change{case}|41=new{case}|"), changed.fix(&named, term.is_none()));
        assert_listed(http, &id, &changed, "FIX");

        let ((terms, listed), parties) =
            (order.binary(&all), vec![Party { role: 3, source: b'D', party_id: "ann".into() }]);
        let new = AttributedOrder {
            parties: parties.clone(),
            ..AttributedOrder::new(format!("new{case}").as_str(), terms, listed)
        };
        let order_id: OrderId = over_binary(new.into());
        assert_listed(http, &order_id.to_string(), &order, "the binary protocol");
        let (terms, attributes) = changed.binary(&named);
        let (request_id, original_id) = (format!("change{case}").as_str().into(), "".into());
        let on_behalf_of = SessionId(0);
        over_binary(
            AttributedReplace {
                terms,
                order_id,
                on_behalf_of,
                short_sale: None,
                attributes,
                parties,
                request_id,
                original_id,
            }
            .into(),
        );
        assert_listed(http, &order_id.to_string(), &changed, "the binary protocol");

        if let Some(ccxt) = &mut ccxt {
            let (kind, price, mut params) = order.ccxt(&all);
            params["timeInForce"] = json!(if order.is_for_today { "day" } else { "GTC" });
            params["postOnly"] = json!(order.is_post_only);
            let placed = ccxt.call(&json!([
                "create_order",
                "AMZN/USD",
                kind,
                order.side(),
                order.get("quantity"),
                price,
                params
            ]));
            let id = placed["id"].as_str().unwrap();
            assert_listed(http, id, &order, "ccxt");
            let (kind, price, params) = changed.ccxt(&named);
            // Without a change, the bot repeats the type and the price that the adapter has returned.
            let (kind, price) = if term.is_none() {
                (placed["type"].clone(), placed["price"].clone())
            } else {
                (json!(kind), json!(price))
            };
            ccxt.call(&json!([
                "edit_order",
                id,
                "AMZN/USD",
                kind,
                order.side(),
                changed.get("quantity"),
                price,
                params
            ]));
            assert_listed(http, id, &changed, "ccxt");
        }
        assert_eq!(http.request("DELETE", "/v1/participant/order", None, "").status, 200);
    }
}
