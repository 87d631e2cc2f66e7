//! The life of a contract, through the administration API and the traders' API (docs/reference/http.md).

use crate::administration::{Venue, instruct, order, post};
use crate::operators::Operator;
use crate::support::web::{HttpClient, Response, WebSocketClient};
use crate::web_bots::{list, place, with};
use serde_json::{Value, json};
use test_support::wait;

const RAIN: &str = "RAIN";
const QUESTION: &str = "Will it rain in <b>Zürich</b>?";

fn listing() -> Value {
    json!({
        "symbol": RAIN, "description": QUESTION, "currency": "USD", "cap": "1", "tick": "0.01",
        "waitSeconds": 0, "expiryTime": "2200-01-01T00:00:00Z", "feeTiers": [{ "makerFee": "0", "takerFee": "0.01" }],
    })
}

fn rejected_field(answer: &Response) -> &str {
    assert!((400..500).contains(&answer.status), "{answer:?}");
    answer.text("field")
}

fn fields<const N: usize>(object: &Value, names: [&str; N]) -> Value {
    names.iter().map(|name| object[name].clone()).collect()
}

fn balance(customer: &HttpClient) -> Value {
    fields(&customer.get("/v1/account").body["accounts"][0]["balances"][0], ["available", "withheld"])
}

/// Two operators, who need each other to move money.
struct Desk([HttpClient; 2]);

impl Desk {
    fn done(&self, path: &str, body: Value) -> Value {
        let answer = instruct(&self.0[0], path, body);
        assert_eq!(answer.status, 200, "{answer:?}");
        answer.body
    }

    /// Returns the answer to the second operator.
    fn approved(&self, path: &str, body: Value) -> Response {
        self.approve(&instruct(&self.0[0], path, body))
    }

    fn approve(&self, waiting: &Response) -> Response {
        assert_eq!((waiting.status, waiting.text("status")), (202, "needsApproval"));
        self.0[1].request_when_current(
            "POST",
            &format!("/admin/v1/approvals/{}", waiting.text("approval")),
            "",
        )
    }

    fn customer(&self, venue: &Venue, account: &str) -> HttpClient {
        let terms = json!({ "account": account, "verification": "verified", "scopes": ["read", "trade"] });
        let created = instruct(&self.0[0], "participants", terms);
        assert_eq!(self.approve(&created).status, 200);
        let deposit =
            json!({ "type": "deposit", "account": account, "asset": "USD", "amount": "100", "id": account });
        assert_eq!(self.approved("movements", deposit).status, 200);
        venue.customer(1, created.text("secret"))
    }

    /// Checks that the books balance, and returns the pools' row of a table in the trial balance.
    fn pools(&self, query: &str, table: &str) -> Option<Value> {
        let report = self.0[0].get(&format!("/admin/v1/trialBalance?{query}")).body;
        assert_eq!(report["balanced"], true, "{report}");
        list(&report, table).iter().find(|row| row["group"] == "contract pools").cloned()
    }

    fn list_contract(&self) {
        for (field, value) in
            [("cap", "0.01"), ("description", " "), ("expiryTime", "2020-01-01"), ("currency", "XYZ")]
        {
            let answer = instruct(&self.0[0], "contracts", with(listing(), &json!({ field: value })));
            assert_eq!(rejected_field(&answer), field);
        }
        // Setting fees needs the permission for money.
        assert_eq!(self.approved("contracts", listing()).status, 200);
        let free = |symbol: &str| {
            with(listing(), &json!({ "symbol": symbol, "description": "Snow?", "feeTiers": null }))
        };
        assert_eq!(rejected_field(&instruct(&self.0[0], "contracts", free(RAIN))), "symbol");
        self.done("contracts", free("SNOW"));
        self.done("instruments", json!({ "symbol": "LATER", "quote": "USD", "tick": "0.01", "lot": "1" }));
        let past = json!({ "symbol": RAIN, "expiryTime": "2020-01-01" });
        assert_eq!(rejected_field(&instruct(&self.0[0], "contracts/end", past)), "expiryTime");
        self.done("contracts/end", json!({ "symbol": RAIN, "expiryTime": 7_000_000_000_000_u64 }));
    }
}

/// Leaves `yes` long and `no` short by 30. Returns the id of a reduce-only order that the exchange has cancelled.
fn trade(yes: &HttpClient, no: &HttpClient) -> String {
    place(no, &order(RAIN, "sell", "100", "0.60"));
    assert_eq!(balance(no), json!(["59.600000", "40.400000"]));
    let buy = json!({ "symbol": RAIN, "side": "buy", "quantity": "100", "orderType": "market" });
    let preview =
        |order: &Value| post(yes, "/v1/order", &with(order.clone(), &json!({ "dryRun": true }))).body;
    assert_eq!(
        fields(&preview(&buy), ["required", "fee", "contract"]),
        json!(["60.400000", "0.400000", { "cost": "60.400000", "payout": "100.000000", "proceeds": "0.000000" }])
    );
    let buy = with(buy, &json!({ "reduceOnly": false, "clientOrderId": "first" }));
    assert_eq!(place(yes, &buy)["status"], "filled");
    assert_eq!(post(yes, "/v1/order", &buy).status, 200, "a retry is recognised");

    let reducing = with(order(RAIN, "sell", "60", "0.80"), &json!({ "reduceOnly": true }));
    assert_eq!(
        fields(&preview(&reducing)["contract"], ["payout", "proceeds"]),
        json!(["0.000000", "48.000000"])
    );
    let path = format!("/v1/order/{}", place(yes, &reducing)["id"].as_str().unwrap());
    let change = |body: Value| yes.request_when_current("PUT", &path, &body.to_string());
    assert_eq!(
        fields(&change(json!({ "quantity": "50" })).body, ["quantity", "reduceOnly"]),
        json!(["50", true])
    );
    assert_eq!(rejected_field(&change(json!({ "reduceOnly": false }))), "reduceOnly");
    assert_eq!(balance(yes), json!(["39.600000", "0.000000"]));
    for (field, wrong, text) in [
        ("quantity", json!({}), "exceeds the position"),
        ("price", json!({ "price": "1" }), "below the contract's cap"),
        ("timeInForce", json!({ "timeInForce": "fillOrKill" }), "a contract supports"),
        ("amount", json!({ "quantity": null, "amount": "5" }), "a contract supports"),
        ("reduceOnly", json!({ "symbol": "LATER" }), "only an order in a contract"),
    ] {
        for is_dry_run in [false, true] {
            let answer = post(
                yes,
                "/v1/order",
                &with(with(reducing.clone(), &wrong), &json!({ "dryRun": is_dry_run })),
            );
            assert!(rejected_field(&answer) == field && answer.text("detail").contains(text), "{answer:?}");
        }
    }
    place(no, &order(RAIN, "buy", "70", "0.70"));
    place(yes, &order(RAIN, "sell", "70", "0.70"));
    path
}

/// Checks that `balance` and `contract show` print the same output with `--key`, which queries a web node, as without
/// it, which replays the log.
fn assert_console_agrees(venue: &Venue, desk: &Desk, operator: &Operator) {
    let run = |line: &str| venue.0.cluster.console(&line.split(' ').collect::<Vec<_>>());
    let printed =
        |line: &str| serde_json::from_str::<Value>(&run(&format!("{line} --json")).unwrap()).unwrap();
    let key = operator.key.display();
    for (line, path) in [
        ("balance yes", "balance?account=yes"),
        ("balance no", "balance?account=no"),
        ("balance 1", "balance?account=1"),
        ("contract show RAIN", "contracts?symbol=RAIN"),
        ("contract show", "contracts"),
    ] {
        // A web node that has not heard the loggers in time leaves the answer to the replay.
        wait::until("the web node answers", || {
            desk.0[0].get(&format!("/admin/v1/documents/{path}")).status == 200
        });
        assert_eq!(printed(&format!("{line} --key {key}")), printed(line), "{line}");
    }
    let directory = tempfile::tempdir().unwrap();
    let stranger = Operator::new("eve", "[]", directory.path());
    let line = format!("balance yes --key {}", stranger.key.display());
    wait::until("a web node rejects the key", || {
        run(&line).is_err_and(|error| format!("{error:#}").contains("--key"))
    });
}

fn subscribe(customer: &HttpClient, after: &Value) -> WebSocketClient {
    let mut stream = WebSocketClient::open(customer.address);
    stream.send(&json!({ "subscribe": "positions", "token": customer.token, "after": after }));
    stream
}

fn next_positions(stream: &mut WebSocketClient) -> Value {
    stream.receive_until(|message| message["channel"] == "positions")
}

#[test]
fn a_contract_is_listed_traded_settled_by_two_operators_and_stays_in_the_history() {
    let directory = tempfile::tempdir().unwrap();
    let operators = ["anna", "ben"]
        .map(|name| Operator::new(name, r#"["market", "money", "members", "nodes"]"#, directory.path()));
    let entries = operators.each_ref().map(|operator| operator.entry.as_str()).join("\n");
    let mut venue = Venue::start(&format!("{entries}\n[operators]\ntwo = [\"money\"]\n"));
    let desk = Desk(operators.each_ref().map(|operator| venue.operator(1, &operator.token())));
    assert_eq!(desk.approved("trust", json!({})).status, 200);
    desk.list_contract();
    let [yes, no] = ["yes", "no"].map(|account| desk.customer(&venue, account));
    let instruments =
        |query: &str| yes.get(&format!("/v1/marketdata/instruments?{query}")).body["instruments"].clone();
    assert_eq!(
        instruments("search=RAIN+IN")[0]["contract"],
        json!({ "description": QUESTION, "cap": "1.00", "expiryTime": 7_000_000_000_000_u64, "state": "trading", "finalPrice": null, "pool": "0.000000",
            "waitSeconds": 0, "openInterest": "0", "volume": "0" })
    );
    let start = next_positions(&mut subscribe(&yes, &Value::Null));
    assert_eq!(start["positions"], json!([]));

    let cancelled = trade(&yes, &no);
    for line in ["buy AMZN 7 100", "sell AMZN 3 100", "sell AMZN 5 300", "buy RAIN 4 0.10"] {
        let words: Vec<_> =
            ["order"].into_iter().chain(line.split(' ')).chain(["--session", "CLIENT1"]).collect();
        venue.0.cluster.console(&words).unwrap();
    }
    let figures = ["quantity", "entryPrice", "markPrice", "cost", "realized", "unrealized"];
    assert_eq!(
        [&yes, &no].map(|customer| fields(&customer.get("/v1/position").body["positions"][0], figures)),
        [
            json!(["30", "0.6000", "0.70", "18.000000", "7.000000", "3.000000"]),
            json!(["-30", "0.6000", "0.70", "12.000000", "-7.000000", "-3.000000"]),
        ]
    );
    assert_eq!(yes.get("/v1/position?symbol=SNOW").body["positions"], json!([]));
    assert_eq!(desk.pools("", "rows").unwrap()["balance"], "30.000000");
    assert_eq!(desk.0[0].get("/admin/v1/business").body["currencies"][0]["contractPools"], "30.000000");

    assert_console_agrees(&venue, &desk, &operators[0]);

    let settle = |price: &str| json!({ "symbol": RAIN, "price": price });
    assert_eq!(rejected_field(&instruct(&desk.0[0], "contracts/settle", settle("1.01"))), "price");
    assert_eq!(rejected_field(&desk.approved("contracts/settle", settle("1"))), "symbol");
    desk.done("contracts/end", json!({ "symbol": RAIN }));
    let mut stream = subscribe(&yes, &Value::Null);
    assert_eq!(next_positions(&mut stream)["positions"][0]["quantity"], "30");
    assert_eq!(
        ["1", "1", "0"].map(|price| desk.approved("contracts/settle", settle(price)).status),
        [200, 200, 409]
    );
    assert_eq!(
        fields(&next_positions(&mut stream)["positions"][0], ["quantity", "realized", "settlement"]),
        json!(["0", "19.000000", { "price": "1.00", "quantity": "30", "paid": "30.000000" }])
    );
    assert_eq!(desk.0[0].get("/admin/v1/approvals").body["approvals"], json!([]));
    let audit = desk.0[0].get("/admin/v1/audit").body.to_string();
    assert!(audit.contains("settle RAIN at 1.00"), "{audit}");

    assert_console_agrees(&venue, &desk, &operators[0]);

    let config = venue.0.cluster.configuration().path.clone();
    stream.send(&json!({ "subscribe": "phases" }));
    stream.receive_until(|message| message["channel"] == "phases");
    operators[0].succeeds(&config, &["phase", "--all", "closed"]);
    operators[0].succeeds(&config, &["end-day"]);
    let is_removal = |entry: &Value| fields(entry, ["symbol", "contractState"]) == json!([RAIN, "removed"]);
    stream
        .receive_until(|message| message["phases"].as_array().is_some_and(|all| all.iter().any(is_removal)));
    stream.send(&json!({ "subscribe": "book", "symbol": RAIN }));
    stream.receive_until(|message| message["error"]["code"] == "unknownSymbol");
    let node = venue.0.cluster.configuration().node("web-1").unwrap().clone();
    venue.0.cluster.stop_node(&node.name).unwrap();
    venue.0.cluster.start_node(&node).unwrap();
    venue.customer(1, yes.token.as_ref().unwrap());

    assert_eq!(
        [&yes, &no].map(balance),
        [json!(["118.390000", "0.000000"]), json!(["81.000000", "0.000000"])]
    );
    assert_eq!(
        instruments("kind=contract").as_array().unwrap().iter().map(|it| &it["symbol"]).collect::<Vec<_>>(),
        ["SNOW"]
    );
    assert_eq!(
        fields(&instruments("symbol=RAIN")[0]["contract"], ["state", "finalPrice"]),
        json!(["removed", "1.00"])
    );
    let closed = |customer: &HttpClient| {
        let all = customer.get("/v1/position/closed").body;
        list(&all, "positions")
            .iter()
            .map(|it| fields(it, ["closedBy", "side", "quantity", "cost", "payment", "result"]))
            .collect::<Value>()
    };
    assert_eq!(
        closed(&no),
        json!([
            ["settlement", "no", "30", "12.000000", "0.000000", "-12.000000"],
            ["trade", "no", "70", "28.000000", "21.000000", "-7.000000"]
        ])
    );
    let old = yes.get(&cancelled).body;
    assert_eq!(fields(&old, ["symbol", "reduceOnly", "status"]), json!([RAIN, true, "cancelled"]));
    assert!(old["cancelText"].as_str().unwrap().contains("position"));
    assert_eq!(list(&yes.get("/v1/execution?symbol=RAIN").body, "executions").len(), 2);
    let candles = yes.get("/v1/marketdata/candles?symbol=RAIN&resolution=1d").body;
    assert_eq!(list(&candles, "candles").last().unwrap()["close"], "0.70");
    let paid = json!(["settlement", RAIN, "30.000000"]);
    assert_eq!(
        fields(&yes.get("/v1/movement?type=settlement").body["movements"][0], ["type", "symbol", "amount"]),
        paid
    );
    assert_eq!(
        fields(&yes.get("/v1/wallet/accounts/yes/history").body["postings"][0], ["type", "symbol", "amount"]),
        paid
    );
    let missed = next_positions(&mut subscribe(&yes, &start["seq"]));
    assert_eq!(
        list(&missed, "positions").iter().map(|it| &it["quantity"]).collect::<Vec<_>>(),
        ["100", "30", "0"]
    );
    assert_eq!(rejected_field(&post(&yes, "/v1/order", &order(RAIN, "buy", "1", "0.50"))), "symbol");
    assert_eq!(desk.pools("", "rows"), None);
    let period = desk.pools("startTime=2020-01-01", "period").unwrap();
    assert_eq!(
        fields(&period, ["debits", "credits", "closing"]),
        json!(["100.000000", "100.000000", "0.000000"])
    );
    venue.0.stop();
}

#[test]
fn an_event_with_200_outcomes_and_long_rules_is_listed_and_settled_through_a_failover() {
    let directory = tempfile::tempdir().unwrap();
    let operators = ["anna", "ben"]
        .map(|name| Operator::new(name, r#"["market", "money", "members", "nodes"]"#, directory.path()));
    let entries = operators.each_ref().map(|operator| operator.entry.as_str()).join("\n");
    let mut venue = Venue::start(&format!("{entries}\n[operators]\ntwo = [\"money\"]\n"));
    let desk = Desk(operators.each_ref().map(|operator| venue.operator(1, &operator.token())));
    assert_eq!(desk.approved("trust", json!({})).status, 200);
    let [yes, no] = ["yes", "no"].map(|account| desk.customer(&venue, account));
    let rules = "Le résultat officiel décide.\n".repeat(200);
    let outcomes: Vec<_> = (0..200)
        .map(|nth| json!({ "symbol": format!("C{nth}"), "description": format!("Candidate {nth}") }))
        .collect();
    let own = json!({ "event": "VOTE", "title": "Élection: who wins?", "outcomes": outcomes, "rules": rules, "category": "Politics" });
    let mut event = with(with(listing(), &own), &json!({ "waitSeconds": 3_600, "positionLimit": "50" }));
    event.as_object_mut().unwrap().retain(|field, _| !["symbol", "description"].contains(&&field[..]));
    for (field, value) in [
        ("title", json!(" ")),
        ("rules", json!("x".repeat(7_001))),
        ("outcomes", json!([])),
        ("startTime", json!("2300-01-01")),
    ] {
        assert_eq!(
            rejected_field(&instruct(
                &desk.0[0],
                "contracts/events",
                with(event.clone(), &json!({ field: value }))
            )),
            field
        );
    }

    // Fees need an approval. The draft waits in the log, through a failover and a web node's restart.
    let waiting = instruct(&desk.0[0], "contracts/events", event);
    let nodes =
        ["sequencer-1", "web-1"].map(|name| venue.0.cluster.configuration().node(name).unwrap().clone());
    venue.0.cluster.kill(&nodes[0].name).unwrap();
    venue.0.cluster.stop_node(&nodes[1].name).unwrap();
    nodes.iter().for_each(|node| venue.0.cluster.start_node(node).unwrap());
    venue.customer(1, yes.token.as_ref().unwrap());
    let shown = desk.0[1].get("/admin/v1/approvals").body.to_string();
    assert!(shown.contains("Candidate 199") && shown.contains("officiel"), "the approver sees all of it");
    assert_eq!(desk.approve(&waiting).status, 200);

    let instruments =
        |query: &str| yes.get(&format!("/v1/marketdata/instruments?{query}")).body["instruments"].clone();
    let symbols = |query| {
        instruments(query).as_array().unwrap().iter().map(|it| it["symbol"].clone()).collect::<Value>()
    };
    desk.done("contracts/clarify", json!({ "event": "VOTE", "text": "A recount counts." }));
    let last = &instruments("symbol=C199")[0]["contract"];
    assert_eq!(
        fields(last, ["eventTitle", "rules", "category"]),
        json!(["Élection: who wins?", rules.trim(), "Politics"])
    );
    assert_eq!(last["clarifications"][0]["text"], "A recount counts.");
    assert_eq!(symbols("search=177+ELECTION&category=Politics"), json!(["C177"]));
    assert_eq!(post(&yes, "/v1/order", &order("C7", "buy", "51", "0.60")).text("code"), "positionLimit");
    place(&yes, &order("C7", "buy", "10", "0.60"));
    place(&no, &order("C7", "sell", "10", "0.60"));
    assert_eq!(symbols("event=VOTE&sort=volume&limit=2"), json!(["C7", "C0"]));
    assert_eq!(instruments("symbol=C7")[0]["contract"]["openInterest"], "10");
    let held = desk.0[0].get("/admin/v1/contracts/positions?symbol=C7&limit=1").body;
    let rest = desk.0[0]
        .get(&format!("/admin/v1/contracts/positions?symbol=C7&after={}", held["next"].as_str().unwrap()))
        .body;
    assert_eq!(
        [held, rest].map(|page| fields(&page["positions"][0], ["account", "quantity"])),
        [json!(["yes", "10"]), json!(["no", "-10"])]
    );

    desk.done("contracts/end", json!({ "event": "VOTE" }));
    let too_little = json!({ "event": "VOTE", "prices": [{ "symbol": "C7", "price": "0.5" }] });
    assert_eq!(rejected_field(&instruct(&desk.0[0], "contracts/settle", too_little)), "prices");
    assert_eq!(desk.approved("contracts/settle", json!({ "event": "VOTE", "winner": "C7" })).status, 200);
    let announced = &instruments("symbol=C7")[0]["contract"];
    assert_eq!(
        json!([announced["state"], announced["result"]["price"], announced["finalPrice"]]),
        json!(["announced", "1.00", null])
    );
    assert!(announced["result"]["paymentTime"].is_u64());
    desk.done("contracts/halt", json!({ "symbol": "C8" }));
    assert!(instruments("symbol=C7")[0]["contract"]["result"]["paymentTime"].is_null());
    desk.done("contracts/stop", json!({ "symbol": "C9" }));
    assert_eq!(symbols("state=announced"), json!([]));
    venue.0.stop();
}
