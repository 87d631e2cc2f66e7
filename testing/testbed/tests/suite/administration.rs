//! An exchange that is run through the administration API of two web nodes, without an edited file or a restart (docs/guides/administration.md).

use crate::operators::Operator;
use crate::support::Cluster;
use crate::support::client::Client;
use crate::support::web::{HttpClient, Response};
use crate::web_api::code;
use crate::web_bots::{list, operate, place, with};
use launcher::{LocalPlan, Shape, token_of};
use serde_json::{Value, json};
use test_support::wait;

const ALL_SCOPES: [&str; 5] = ["read", "trade", "transfer", "withdraw", "keys"];
/// Ids as other systems make them. 20 bytes hold only the last one.
const IDS: [&str; 5] = [
    "pi_3MtwBwLkdIwHu7ix28a3tqPa_secret_YrKJUKribcBjcG8HVhfZluoGH",
    "users:7f9c2ba4-e88f-4f4e-8d3b-2f1c0a9d6e55:savings",
    "Müller & Söhne",
    "O-20240101-123456-001-EMACross-000-1",
    "no-4711",
];

pub(crate) struct Venue(pub(crate) Cluster);

/// It repeats a request after 503, which says that nothing was done.
pub(crate) fn post(client: &HttpClient, path: &str, body: &Value) -> Response {
    let mut answer = None;
    wait::until(path, || answer.insert(client.request("POST", path, None, &body.to_string())).status != 503);
    answer.unwrap()
}

pub(crate) fn instruct(operator: &HttpClient, path: &str, body: Value) -> Response {
    post(operator, &format!("/admin/v1/{path}"), &with(body, &json!({ "reason": "a test" })))
}

pub(crate) fn order(symbol: &str, side: &str, quantity: &str, price: &str) -> Value {
    json!({ "symbol": symbol, "side": side, "quantity": quantity, "price": price })
}

fn in_path(text: &str) -> String {
    text.bytes().map(|byte| format!("%{byte:02X}")).collect::<Vec<_>>().concat()
}

impl Venue {
    /// `more` ends the configuration. The web nodes are not trusted yet.
    pub(crate) fn start(more: &str) -> Self {
        Self::named(None, more)
    }

    pub(crate) fn named(name: Option<&str>, more: &str) -> Self {
        let rates = if more.contains("[web]") { "" } else { testbed::wallet::NO_RATE_LIMITS };
        let more = format!("{rates}{more}");
        Self(Cluster::start(&LocalPlan {
            webs: 2,
            admin: true,
            sessions: 1,
            name: name.map(str::to_owned),
            more,
            ..LocalPlan::of(Shape::Development)
        }))
    }

    /// With BTC-USD and BTC-EUR under other symbols, since the configuration has the first one.
    fn with_pairs() -> Self {
        let venue = Self::start("");
        for web in [1, 2] {
            assert_eq!(instruct(&venue.operator(web, "anna"), "trust", json!({})).status, 200);
        }
        venue.done("assets", json!({ "code": "BTC", "decimals": 8 }));
        venue.done("assets", json!({ "code": "EUR", "decimals": 6 }));
        for quote in ["USD", "EUR"] {
            let tiers = json!([{ "makerFee": "-0.001", "takerFee": "0.002" }]);
            let terms =
                json!({ "base": "BTC", "quote": quote, "tick": "0.01", "lot": "0.0001", "feeTiers": tiers });
            venue.done("instruments", with(terms, &json!({ "symbol": format!("XBT-{quote}") })));
        }
        venue
    }

    fn wait_until(&self, what: &str, is_so: impl FnMut() -> bool) {
        wait::until(what, is_so);
    }

    fn answering(&self, client: HttpClient, path: &str) -> HttpClient {
        self.wait_until(path, || {
            client.try_request("GET", path, None, "").is_ok_and(|answer| answer.status == 200)
        });
        client
    }

    pub(crate) fn operator(&self, web: usize, token: &str) -> HttpClient {
        let configuration = self.0.cluster.configuration();
        let address = configuration.node(&format!("web-{web}")).unwrap().listeners.admin.unwrap();
        let operator =
            HttpClient { address: address.to_string().parse().unwrap(), token: Some(token.to_owned()) };
        self.wait_until("the web node has the instruments", || {
            operator
                .try_request("GET", "/admin/v1/instruments", None, "")
                .is_ok_and(|answer| answer.body["instruments"][3].is_object())
        });
        operator
    }

    pub(crate) fn customer(&self, web: usize, token: &str) -> HttpClient {
        let address = self.0.cluster.configuration().node(&format!("web-{web}")).unwrap().api.unwrap();
        self.answering(HttpClient { address, token: Some(token.to_owned()) }, "/v1/account")
    }

    pub(crate) fn done(&self, path: &str, body: Value) -> Value {
        let answer = instruct(&self.operator(1, "anna"), path, body);
        assert_eq!((answer.status, &answer.body["status"]), (200, &json!("done")), "{path}: {answer:?}");
        answer.body
    }

    /// Creates a verified customer with so much of each asset, and returns its number and its token.
    pub(crate) fn create(&self, account: &str, assets: &[(&str, &str)]) -> (Value, String) {
        let created = self.done(
            "participants",
            json!({ "account": account, "verification": "verified", "scopes": ALL_SCOPES }),
        );
        for (asset, amount) in assets {
            let id = format!("{account} {asset}");
            self.done(
                "movements",
                json!({ "type": "deposit", "account": account, "asset": asset, "amount": amount, "id": id }),
            );
        }
        (created["participant"].clone(), created["secret"].as_str().unwrap().to_owned())
    }

    /// Trusts both web nodes, and creates a customer with 1,000 USD.
    pub(crate) fn trust_and_create(&self, account: &str) -> (Value, String) {
        for web in [1, 2] {
            assert_eq!(instruct(&self.operator(web, "anna"), "trust", json!({})).status, 200);
        }
        self.create(account, &[("USD", "1000")])
    }

    fn wait_for_balance(&self, customer: &HttpClient, asset: &str, expected: [&str; 2]) {
        self.wait_until(&format!("{asset} is {expected:?}"), || {
            let accounts = customer.get("/v1/account").body;
            let is_it = |balance: &Value| {
                balance["currency"] == asset && [&balance["available"], &balance["withheld"]] == expected
            };
            accounts["accounts"][0]["balances"].as_array().is_some_and(|balances| balances.iter().any(is_it))
        });
    }

    fn restart_web_node(&mut self, web: usize) {
        let node = self.0.cluster.configuration().node(&format!("web-{web}")).unwrap().clone();
        self.0.cluster.stop_node(&node.name).unwrap();
        self.0.cluster.start_node(&node).unwrap();
    }
}

#[test]
fn a_new_customer_buys_at_one_web_node_sells_in_another_pair_at_the_other_and_every_asset_adds_up() {
    let mut venue = Venue::with_pairs();
    let maker = venue.customer(2, &venue.create("maker", &[("BTC", "2"), ("EUR", "100000")]).1);
    let created = venue.done("participants", json!({ "account": IDS[1], "scopes": ALL_SCOPES }));
    let (participant, token) = (&created["participant"], created["secret"].as_str().unwrap());
    assert_eq!(
        instruct(&venue.operator(2, "anna"), "participants", json!({ "account": IDS[1] })).status,
        409
    );
    let deposit =
        json!({ "type": "deposit", "account": IDS[1], "asset": "USD", "amount": "30000", "id": IDS[0] });
    venue.done("movements", deposit.clone());
    assert_eq!(instruct(&venue.operator(1, "anna"), "movements", deposit).body["status"], "repeated");

    let (customer, buy) = (venue.customer(1, token), order("XBT-USD", "buy", "0.5", "50000.00"));
    assert_eq!(code(&post(&customer, "/v1/order", &buy)), (403, "notVerified"));
    venue
        .done("participants/verification", json!({ "participant": participant, "verification": "verified" }));
    venue.wait_for_balance(&maker, "EUR", ["100000.000000", "0.000000"]);
    place(&maker, &order("XBT-USD", "sell", "1", "50000.00"));
    place(&maker, &order("XBT-EUR", "buy", "1", "40000.00"));
    assert_eq!(place(&customer, &buy)["status"], "filled");

    venue.0.cluster.kill("web-1").unwrap();
    let customer = venue.customer(2, token);
    venue.wait_for_balance(&customer, "BTC", ["0.50000000", "0.00000000"]);
    venue.wait_for_balance(&customer, "USD", ["4950.000000", "0.000000"]);
    assert_eq!(place(&customer, &order("XBT-EUR", "sell", "0.5", "40000.00"))["status"], "filled");
    venue.wait_for_balance(&customer, "EUR", ["19960.000000", "0.000000"]);
    venue.wait_for_balance(&maker, "USD", ["25025.000000", "0.000000"]);
    let history = customer.get(&format!("/v1/wallet/accounts/{}/history", in_path(IDS[1]))).body;
    let oldest = list(&history, "postings").last().unwrap();
    assert_eq!([&oldest["account"], &oldest["transaction_id"]], [IDS[1], IDS[0]]);

    let operator = venue.operator(2, "ben");
    let trade = operator.get("/admin/v1/trades").body["trades"][0].clone();
    assert_eq!([&trade["buyer"], &trade["seller"], &trade["price"]], ["maker", IDS[1], "40000.00"]);
    let correction = json!({ "trade": trade["id"], "price": "41000.00", "quantity": "0.25" });
    assert_eq!(instruct(&operator, "trades/correct", correction).status, 200);
    venue.wait_for_balance(&customer, "BTC", ["0.25000000", "0.00000000"]);
    let pay_out =
        json!({ "type": "feePayout", "account": "maker", "asset": "USD", "amount": "20", "id": "fees-1" });
    assert_eq!(instruct(&operator, "movements", pay_out).status, 200);
    assert_eq!(
        instruct(&operator, "instruments/change", json!({ "symbol": "XBT-USD", "delisted": true })).status,
        200
    );
    venue.wait_for_balance(&maker, "BTC", ["1.75000000", "0.00000000"]);
    for asset in list(&operator.get("/admin/v1/assets?totals=true").body, "assets") {
        let units = |name: &str| asset[name].as_str().unwrap().replace('.', "").parse::<i128>().unwrap();
        assert_eq!(units("accounts") + units("fees"), units("deposited"), "{asset}");
        assert!(asset["code"] != "USD" || asset["fees"] == "5.000000", "{asset}");
    }
    let audit = operator.get("/admin/v1/audit").body;
    let last = &list(&audit, "entries")[0];
    assert_eq!([&last["operator"], &last["reason"]], ["ben", "a test"]);
    assert!(last["summary"].as_str().unwrap().contains("XBT-USD"), "{last}");
}

#[test]
fn one_order_moves_most_of_all_doge_or_a_million_eth_and_no_smallest_unit_is_lost() {
    let venue = Venue::with_pairs();
    // Both balances are beyond 2⁶³ of the asset's smallest units.
    for (asset, decimals, [tick, lot, price], whole, value) in [
        ("DOGE", 8, ["0.00001", "0.1", "0.12345"], "100000000000", "12345000000"),
        ("ETH", 18, ["0.01", "0.0001", "3120.41"], "1000000", "3120410000"),
    ] {
        let symbol = format!("{asset}-EUR");
        venue.done("assets", json!({ "code": asset, "decimals": decimals }));
        venue.done(
            "instruments",
            json!({ "symbol": symbol, "base": asset, "quote": "EUR", "tick": tick, "lot": lot }),
        );
        let amount = |whole: &str, units: u8| format!("{whole}.{units:0decimals$}");
        let seller = venue.create(&format!("sells {asset}"), &[(asset, &amount(whole, 1))]).1;
        let buyer = venue.create(&format!("buys {asset}"), &[("EUR", value)]).1;
        let (seller, buyer) = (venue.customer(1, &seller), venue.customer(1, &buyer));

        place(&seller, &order(&symbol, "sell", whole, price));
        venue.wait_for_balance(&seller, asset, [&amount("0", 1), &amount(whole, 0)]);
        assert_eq!(place(&buyer, &order(&symbol, "buy", whole, price))["status"], "filled");
        venue.wait_for_balance(&buyer, asset, [&amount(whole, 0), &amount("0", 0)]);
        venue.wait_for_balance(&seller, asset, [&amount("0", 1), &amount("0", 0)]);
        venue.wait_for_balance(&seller, "EUR", [&format!("{value}.000000"), "0.000000"]);
    }
}

#[test]
fn ids_and_names_of_other_systems_come_back_unchanged_from_another_web_node_after_its_restart() {
    let mut venue = Venue::with_pairs();
    let (participant, token) = venue.create("main", &[("USD", "1000")]);
    let here = venue.customer(1, &token);
    for id in IDS {
        assert_eq!(post(&here, "/v1/wallet/accounts", &json!({ "account": id })).text("account"), id);
        let transfer = json!({ "from_account": "main", "to_account": id, "amount": "1", "currency": "USD", "transaction_id": id });
        assert_eq!(post(&here, "/v1/wallet/holds", &transfer).text("Transaction_id"), id);
        assert_eq!(
            here.request("POST", &format!("/v1/wallet/holds/{}/post", in_path(id)), None, "")
                .text("Transaction_id"),
            id
        );
        let placed =
            place(&here, &with(order("XBT-USD", "buy", "0.001", "1.00"), &json!({ "clientOrderId": id })));
        assert_eq!(placed["clientOrderId"], id);
        assert_eq!(
            here.request("DELETE", &format!("/v1/order/byClientOrderId/{}", in_path(id)), None, "")
                .text("clientOrderId"),
            id
        );
    }
    let reversal =
        here.request("POST", &format!("/v1/wallet/transfers/{}/reverse", in_path(IDS[0])), None, "");
    assert_eq!(
        here.get(&format!("/v1/wallet/transfers/{}", in_path(reversal.text("Transaction_id"))))
            .text("reverses"),
        IDS[0]
    );
    let open = |owner: &Value| {
        post(
            &here,
            "/v1/wallet/accounts",
            &json!({ "account": format!("participants:{owner}:accounts:main") }),
        )
        .status
    };
    assert_eq!([open(&participant), open(&json!(1))], [201, 409]);
    assert_eq!(post(&here, "/v1/wallet/accounts", &json!({ "account": "x".repeat(129) })).status, 400);

    venue.wait_until("the other node has it all", || {
        list(&venue.customer(2, &token).get("/v1/wallet/accounts").body, "accounts").len() == 7
    });
    venue.restart_web_node(2);
    let there = venue.customer(2, &token);
    let closed = there.get("/v1/order?status=closed&after=0").body;
    assert_eq!(
        list(&closed, "orders")
            .iter()
            .map(|order| order["clientOrderId"].as_str().unwrap())
            .collect::<Vec<_>>(),
        IDS
    );
    for id in IDS {
        let transfer = there.get(&format!("/v1/wallet/transfers/{}", in_path(id))).body;
        assert_eq!(
            [&transfer["transaction_id"], &transfer["legs"][1]["account"], &transfer["status"]],
            [id, id, "posted"]
        );
        let history = there.get(&format!("/v1/wallet/accounts/{}/history", in_path(id))).body;
        assert_eq!(list(&history, "postings").last().unwrap()["hold_id"], id);
        let again = post(
            &there,
            "/v1/order",
            &with(order("XBT-USD", "buy", "0.001", "1.00"), &json!({ "clientOrderId": id })),
        );
        assert_eq!((again.status, again.text("status")), (200, "cancelled"));
    }
    venue.0.stop();
}

#[test]
fn a_custodians_requests_are_found_under_its_ids_and_leave_the_owners_alone() {
    let venue = Venue::with_pairs();
    let owner = venue.customer(1, &venue.create("main", &[("USD", "100")]).1);
    let service = venue.customer(1, &token_of(1));
    let transfer = |amount| json!({ "from_account": "main", "to_account": "2", "amount": amount, "currency": "USD", "transaction_id": "same" });
    assert_eq!(service.get("/v1/wallet/accounts/main").status, 404);
    operate(&venue.0, &["ledger-rights", "2", "--custody"]);
    let service = venue.answering(service, "/v1/wallet/accounts/main");
    assert_eq!(post(&service, "/v1/wallet/holds", &transfer("30")).status, 200);
    venue.wait_for_balance(&owner, "USD", ["70.000000", "30.000000"]);
    assert_eq!(owner.get("/v1/wallet/transfers/same").status, 404);
    assert_eq!(post(&owner, "/v1/wallet/holds", &transfer("5")).status, 200);
    assert_eq!(post(&service, "/v1/wallet/holds/same/post", &json!({ "amount": "20" })).status, 200);

    venue.wait_for_balance(&owner, "USD", ["75.000000", "5.000000"]);
    assert_eq!(
        [&service, &owner].map(|client| client.get("/v1/wallet/transfers/same").body["status"].clone()),
        ["posted", "held"]
    );
    let accounts = |client: &HttpClient| {
        list(&client.get("/v1/wallet/postings?include=transfers").body, "postings")
            .iter()
            .map(|posting| posting["account"].clone())
            .collect::<Vec<_>>()
    };
    assert_eq!((accounts(&service), accounts(&owner)), (vec![json!("2")], vec![json!("main"); 4]));
    a_strangers_holds_are_shown_and_voided(&venue, &owner);
    running_balances_add_up_after_a_self_trade_is_busted(&venue);
    venue.0.stop();
}

/// The stranger has money in its account `main`.
fn a_strangers_holds_are_shown_and_voided(venue: &Venue, stranger: &HttpClient) {
    let (payee, operator) = (venue.customer(1, &venue.create("leaving", &[]).1), venue.operator(1, "anna"));
    for id in [IDS[0], "for-good"] {
        let hold = json!({ "from_account": "main", "to_account": "leaving", "amount": "0.000001", "currency": "USD", "transaction_id": id, "metadata": { "private": "yes" } });
        assert_eq!(post(stranger, "/v1/wallet/holds", &hold).status, 200);
    }
    let path = "/v1/wallet/holds?to_account=leaving";
    venue.wait_until("the payee sees both holds", || {
        payee.get(path).body["holds"][1]["transaction_id"] == IDS[0]
    });
    let shown = payee.get(path).body;
    assert!(!shown.to_string().contains("private"), "{shown}");
    assert_eq!(operator.get("/admin/v1/holds?account=leaving").body, shown);
    assert_eq!(stranger.get(path).status, 404);

    let close = json!({ "account": "leaving", "status": "closed" });
    let rejected = instruct(&operator, "accounts/status", close.clone());
    assert!(rejected.text("detail").contains("for-good"), "{rejected:?}");
    let voided = venue.done("holds/void", json!({ "account": "main", "hold": IDS[0] }));
    assert!(voided["summary"].as_str().unwrap().contains(IDS[0]), "{voided}");
    operate(&venue.0, &["void-hold", "main", "for-good"]);
    venue.done("accounts/status", close);
    assert_eq!(stranger.get("/v1/wallet/transfers/for-good").body["status"], "voided");
}

fn running_balances_add_up_after_a_self_trade_is_busted(venue: &Venue) {
    let customer = venue.customer(1, &venue.create("both", &[("BTC", "3"), ("EUR", "200")]).1);
    for side in ["sell", "buy"] {
        place(&customer, &order("XBT-EUR", side, "1", "100.00"));
    }
    let operator = venue.operator(1, "anna");
    let trade = || operator.get("/admin/v1/trades").body["trades"][0]["id"].clone();
    venue.wait_until("the trade is listed", || !trade().is_null());
    venue.done("trades/bust", json!({ "trade": trade() }));
    let history = customer.get("/v1/wallet/accounts/both/history").body;
    let coins = list(&history, "postings").iter().filter(|posting| posting["currency"] == "BTC");
    let newest: Vec<_> = coins.take(2).map(|posting| [&posting["amount"], &posting["available"]]).collect();
    assert_eq!(newest, [["1.00000000", "3.00000000"], ["-1.00000000", "2.00000000"]]);
}

#[test]
fn sessions_and_keys_work_as_soon_as_they_are_created_and_until_they_are_revoked() {
    let venue = Venue::with_pairs();
    let (participant, token) = venue.create("main", &[("USD", "100000")]);
    let customer = venue.customer(2, &token);
    let reader = post(&customer, "/v1/keys", &json!({ "scopes": ["read"] }));
    assert_eq!(code(&post(&customer, "/v1/keys", &json!({ "scopes": ["manage"] }))), (403, "notPermitted"));
    let reading = venue.customer(1, reader.text("token"));
    assert_eq!(code(&post(&reading, "/v1/keys", &json!({ "scopes": ["read"] }))), (403, "notPermitted"));
    assert_eq!(customer.request("DELETE", &format!("/v1/keys/{}", reader.text("id")), None, "").status, 200);
    venue.wait_until("the key is refused", || reading.get("/v1/account").status == 401);

    let session = json!({ "participant": participant, "compId": "NEW1" });
    let password = venue.done("sessions", session.clone())["secret"].as_str().unwrap().to_owned();
    let connect = || Box::new(Client::connect(venue.0.fix_addresses()[0]));
    let mut client = Client::log_on_with("NEW1", connect(), &format!("553=NEW1|554={password}|"));
    client.order(IDS[0]);
    client.wait_for_report(IDS[0], '0');
    venue.wait_until("the key sees the session's order", || {
        customer.get("/v1/participant/order").body["orders"][0]["clientOrderId"] == IDS[0]
    });
    venue.done("sessions", with(session, &json!({ "disabled": true })));
    client.wait_for("|35=5|");
    let details = venue.operator(1, "anna").get(&format!("/admin/v1/participants/{participant}")).body;
    assert_eq!(
        (&details["sessions"][0]["disabled"], list(&details, "keys").len()),
        (&json!(true), 2),
        "{details}"
    );
    venue.0.stop();
}

#[test]
fn a_bust_or_a_correction_leaves_a_debt_only_on_request() {
    let venue = Venue::with_pairs();
    let seller = venue.customer(1, &venue.create("seller", &[("BTC", "1")]).1);
    let buyer = venue.customer(1, &venue.create("buyer", &[("EUR", "200")]).1);
    place(&seller, &order("XBT-EUR", "sell", "1", "100.00"));
    place(&buyer, &order("XBT-EUR", "buy", "1", "100.00"));
    let withdrawal =
        json!({ "type": "withdrawal", "account": "seller", "asset": "EUR", "amount": "90", "id": "out" });
    venue.done("movements", withdrawal);
    let operator = venue.operator(1, "anna");
    let trade = || operator.get("/admin/v1/trades").body["trades"][0]["id"].clone();
    venue.wait_until("the trade is listed", || !trade().is_null());

    let (bust, correction) =
        (json!({ "trade": trade() }), json!({ "trade": trade(), "price": "50", "quantity": "1" }));
    for (path, body) in [("trades/bust", &bust), ("trades/correct", &correction)] {
        let rejected = instruct(&operator, path, body.clone());
        assert_eq!((rejected.status, rejected.text("field")), (422, "allowDebt"), "{rejected:?}");
    }
    let config = venue.0.cluster.configuration().path.to_str().unwrap();
    let number = trade().as_str().unwrap().to_owned();
    let at_console = |more: &[&str]| {
        let line = ["bust", &number, "--by", "anna", "--why", "a test", "--yes", "--config", config];
        std::process::Command::new(crate::support::lockstep()).args(line).args(more).output().unwrap()
    };
    let rejected = at_console(&[]);
    assert!(String::from_utf8_lossy(&rejected.stderr).contains("--allow-debt"), "{rejected:?}");
    assert!(list(&operator.get("/admin/v1/debts").body, "debts").is_empty());
    assert!(at_console(&["--allow-debt"]).status.success());
    venue
        .wait_until("the debt is listed", || list(&operator.get("/admin/v1/debts").body, "debts").len() == 1);
}

#[test]
fn an_instrument_without_checks_takes_no_limits_and_no_shares() {
    let venue = Venue::start(
        "[[instrument]]\nid = 9\nsymbol = \"FREE\"\nprice_decimals = 2\ntick = 1\nchecks = \"none\"\n",
    );
    let operator = venue.operator(1, "anna");
    venue.wait_until("it is listed", || {
        operator.get("/admin/v1/instruments").body.to_string().contains("FREE")
    });
    for (path, body) in [
        ("accounts/limits", json!({ "account": "1", "symbol": "FREE", "position": "5" })),
        ("customers/limits", json!({ "symbol": "FREE", "position": "5" })),
        (
            "movements",
            json!({ "type": "deposit", "account": "1", "asset": "FREE", "amount": "5", "id": "in" }),
        ),
    ] {
        let rejected = instruct(&operator, path, body);
        assert!(rejected.text("detail").contains("have no effect in FREE"), "{path}: {rejected:?}");
    }
}

#[test]
fn operators_do_only_what_they_may_and_money_needs_a_second_one() {
    let directory = tempfile::tempdir().unwrap();
    let all = [("anna", "[\"money\", \"members\"]"), ("ben", "[\"money\"]"), ("carla", "[\"market\"]")];
    let all = all.map(|(name, may)| Operator::new(name, may, directory.path()));
    let entries = all.each_ref().map(|operator| operator.entry.as_str()).join("\n");
    let venue = Venue::start(&format!("{entries}\n[operators]\ntwo = [\"money\"]\n"));
    let [anna, ben, carla] = all.map(|operator| venue.operator(1, &operator.token()));
    assert_eq!(
        HttpClient { token: Some("anna".to_owned()), ..anna.clone() }.get("/admin/v1/overview").status,
        401
    );
    assert_eq!(instruct(&anna, "instruments/phase", json!({ "phase": "halted" })).status, 403);
    assert_eq!(
        instruct(&carla, "instruments/phase", json!({ "symbol": "AMZN", "phase": "halted" })).status,
        200
    );
    assert!(carla.get("/admin/v1/overview").body["alerts"].to_string().contains("AMZN is halted"));
    let participant =
        instruct(&anna, "participants", json!({ "account": "main" })).body["participant"].clone();

    let waiting = instruct(
        &anna,
        "movements",
        json!({ "type": "deposit", "account": "main", "asset": "USD", "amount": "12.5", "id": "wire-1" }),
    );
    assert_eq!((waiting.status, waiting.text("status")), (202, "needsApproval"));
    let shown = ben.get("/admin/v1/approvals").body["approvals"][0].clone();
    assert!(
        ["12.5", "USD", "main"].iter().all(|part| shown["summary"].as_str().unwrap().contains(part)),
        "{shown}"
    );
    let approve = |operator: &HttpClient| {
        operator
            .request("POST", &format!("/admin/v1/approvals/{}", waiting.text("approval")), None, "")
            .status
    };
    assert_eq!([approve(&anna), approve(&carla)], [403, 403]);
    // The supervisors count the signatures, whatever a web node is sent.
    let forwarded = post(&anna, "/admin/v1/instructions", &json!({ "instruction": shown["instruction"] }));
    assert_eq!(forwarded.text("status"), "needsApproval");
    let balances =
        || anna.get(&format!("/admin/v1/participants/{participant}")).body["accounts"][0]["balances"].clone();
    assert_eq!(balances(), json!([]));
    assert_eq!([approve(&ben), approve(&ben), approve(&carla)], [200, 200, 403]);
    let again = post(&anna, "/admin/v1/instructions", &json!({ "instruction": shown["instruction"] }));
    assert_eq!(again.status, 422, "an approved instruction does not wait again");
    assert_eq!(balances()[0]["available"], "12.500000");
    venue.0.stop();
}

#[test]
fn the_trial_balance_is_the_same_from_an_engine_and_a_web_node_and_the_overview_has_todays_business() {
    let mut venue = Venue::with_pairs();
    let seller = venue.customer(1, &venue.create("users:1", &[("BTC", "2"), ("AMZN", "5")]).1);
    let buyer = venue.customer(1, &venue.create("=users:2", &[("EUR", "30000")]).1);
    venue.wait_for_balance(&buyer, "EUR", ["30000.000000", "0.000000"]);
    place(&seller, &order("XBT-EUR", "sell", "1", "40000.00"));
    place(&buyer, &order("XBT-EUR", "buy", "0.5", "40000.00"));
    venue.restart_web_node(1);
    let operator = venue.operator(1, "anna");
    let of_engine = |flag| venue.0.cluster.console(&["trial-balance", flag]).unwrap();
    let rows = || serde_json::from_str::<Value>(&of_engine("--json")).unwrap()["rows"].clone();
    venue.wait_until("both agree", || operator.get("/admin/v1/trialBalance").body["rows"] == rows());
    assert_eq!(operator.get("/admin/v1/trialBalance").body["balanced"], true);
    let table = of_engine("--csv");
    for line in [
        "EUR,'=users:*,1,0.000000,9960.000000,9960.000000",
        "EUR,fees,1,0.000000,20.000000,20.000000",
        "EUR,bank,1,30000.000000,0.000000,-30000.000000",
        "EUR,total,4,30000.000000,30000.000000,0.000000",
        "AMZN,users:*,1,0,5,5",
    ] {
        assert!(table.contains(&format!("{line},")), "{line}: {table}");
    }
    let period = operator.get("/admin/v1/trialBalance?startTime=2020-01-01").body;
    assert_eq!(
        (&period["rows"], &period["balanced"]),
        (&rows(), &json!(true)),
        "the postings add up to the engine's state"
    );
    let seq = period["seq"].as_str().unwrap();
    let table =
        venue.0.cluster.console(&["trial-balance", "--csv", "--from", "2020-01-01", "--seq", seq]).unwrap();
    for line in [
        "EUR,'=users:*,0.000000,20040.000000,30000.000000,9960.000000,0,",
        "EUR,bank,0.000000,30000.000000,0.000000,-30000.000000,0,",
    ] {
        assert!(table.contains(line), "{line}: {table}");
    }
    let business = operator.get("/admin/v1/business").body;
    let euros =
        business["currencies"].as_array().unwrap().iter().find(|figures| figures["code"] == "EUR").unwrap();
    assert_eq!(euros["customerFunds"], "29980.000000");
    // The day may have ended since the trade.
    let today = json!([euros["trades"], euros["volume"], euros["fees"]]);
    let is_past_midnight = venue.0.cluster.clock().now().0 / wire::Nanos::SECOND.0 % 86_400 < 600;
    assert!(today == json!([1, "20000.000000", "20.000000"]) || is_past_midnight, "{today}");
}
