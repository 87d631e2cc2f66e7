//! Requests that change the ledger over HTTP: their answers, groups, reversals and limits, at two web nodes and after their ids were
//! forgotten. The recipes of `docs/guides/ledger-recipes.md` are run as they stand there.

use crate::manual::Page;
use crate::support;
use crate::support::web::{HttpClient, Response};
use exchange_config::ExchangeConfiguration as _;
use launcher::{LocalCluster, LocalPlan, Shape, token_of};
use node::{Configuration, Shutdown};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::io::Write;
use test_support::wait;
use testbed::wallet::NO_RATE_LIMITS;

/// The participant of the first web node's key, and its trading account.
const SHOP: &str = "2";
/// The ids that the engines remember.
const REMEMBERED_IDS: usize = 1_024;
/// A key of that participant at the second web node.
const SECOND_TOKEN: &str = "the-shop-at-the-second-web-node--";

/// A client of the wallet.
struct Wallet(HttpClient);

impl Wallet {
    /// Sends a request until its outcome is known.
    fn request(&self, method: &str, path: &str, key: Option<&str>, body: &str) -> Response {
        let mut last = None;
        wait::until(&format!("{method} {path} {body} is answered"), || {
            last = self.0.try_request(method, &format!("/v1/wallet{path}"), key, body).ok();
            let unknown = |status: &Value| [429, 503, 504].iter().any(|unknown| status == unknown);
            last.as_ref().is_some_and(|answer| {
                let mut results = answer.body["results"].as_array().into_iter().flatten();
                !unknown(&answer.status.into()) && !results.any(|result| unknown(&result["status"]))
            })
        });
        last.unwrap()
    }

    fn get(&self, path: &str) -> Value {
        self.request("GET", path, None, "").body
    }

    fn post(&self, path: &str, body: &Value) -> Response {
        self.request("POST", path, None, &body.to_string())
    }

    /// The answer to a request that must be executed.
    #[track_caller]
    fn execute(&self, path: &str, body: &Value) -> Value {
        let answer = self.post(path, body);
        assert!(answer.status < 300, "{path} {body}: {answer:?}");
        answer.body
    }

    #[track_caller]
    fn refuse(&self, path: &str, body: &Value, expected: &str) -> Value {
        let answer = self.post(path, body);
        assert_eq!(outcome(answer.status, &answer.body), expected, "{path} {body}: {answer:?}");
        answer.body
    }

    /// Opens accounts, and gives the first one 100 USD.
    fn open(&self, names: &[&str]) {
        for name in names {
            self.execute("/accounts", &json!({ "account": name }));
        }
        self.execute(TRANSFER, &terms(SHOP, names[0], "100", &format!("fund-{}", names[0])));
    }

    /// The available balances by account and currency.
    fn balances(&self) -> BTreeMap<(String, String), String> {
        let mut found = BTreeMap::new();
        for account in self.get("/accounts?consistent=true")["accounts"].as_array().unwrap() {
            for balance in account["balances"].as_array().unwrap() {
                let key = (text(&account["account"]).to_owned(), text(&balance["currency"]).to_owned());
                found.insert(key, short(&balance["available"]).to_owned());
            }
        }
        found.retain(|_, available| available != "0");
        found
    }

    fn dollars<const N: usize>(&self, accounts: [&str; N]) -> [String; N] {
        let mut balances = self.balances();
        accounts.map(|name| balances.remove(&(name.to_owned(), "USD".to_owned())).unwrap_or("0".to_owned()))
    }
}

const TRANSFER: &str = "/balance_transfer";

#[track_caller]
fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_else(|| panic!("{value} is no string"))
}

#[track_caller]
fn short(amount: &Value) -> &str {
    fix::amount::shortest(text(amount))
}

/// The status, and the code and operation of an error.
fn outcome(status: u16, problem: &Value) -> String {
    let code = problem["code"].as_str().map(|code| format!(" {code}"));
    let operation = problem["operation"].as_u64().map(|number| format!(" in operation {number}"));
    format!("{status}{}{}", code.unwrap_or_default(), operation.unwrap_or_default())
}

fn terms(from: &str, to: &str, amount: &str, id: &str) -> Value {
    json!({ "from_account": from, "to_account": to, "amount": amount, "currency": "USD", "transaction_id": id })
}

fn with(body: &Value, name: &str, value: impl Into<Value>) -> Value {
    let mut body = body.clone();
    body[name] = value.into();
    body
}

fn group(operations: &[Value]) -> Value {
    json!({ "operations": operations })
}

/// A cluster with two web nodes.
struct Venue {
    cluster: LocalCluster,
    /// At the first web node, with `manage_accounts`.
    shop: Wallet,
    /// The same participant at the second one, without it.
    shop_elsewhere: Wallet,
    /// Another participant.
    other: Wallet,
    _directory: tempfile::TempDir,
}

impl Venue {
    fn start() -> Self {
        let mut more =
            format!("{NO_RATE_LIMITS}[engine]\nnames = {REMEMBERED_IDS}\n[snapshot]\nfollowers = \"1s\"\n");
        for (id, code, decimals) in [(2, "EUR", 2), (3, "PTS", 0), (4, "XMR", 12)] {
            more += &format!("[[currency]]\nid = {id}\ncode = \"{code}\"\ndecimals = {decimals}\n");
        }
        more += &format!(
            "[[session]]\nid = 9\ncomp_id = \"SHOP\"\nparticipant = {SHOP}\nmax_rate = 0\nhard_rate = 0\n"
        );
        let plan = LocalPlan { webs: 2, sessions: 1, more, ..LocalPlan::of(Shape::Development) };
        let directory = tempfile::tempdir().unwrap();
        let configuration = Configuration::load(&plan.write(directory.path()).unwrap()).unwrap();
        let second_key = format!("[shop]\ncomp_id = \"SHOP\"\ntoken = \"{SECOND_TOKEN}\"");
        for (node, lines) in [("web-1", "manage_accounts = true"), ("web-2", &second_key)] {
            let path = configuration.node(node).unwrap().keys.as_ref().unwrap();
            writeln!(std::fs::File::options().append(true).open(path).unwrap(), "{lines}").unwrap();
        }
        let mut cluster = LocalCluster::start(configuration, support::binaries()).unwrap();
        cluster.wait_until_ready(&Shutdown::default()).unwrap();
        let wallet = |node: &str, token: String| {
            let address = cluster.configuration().node(node).unwrap().api.unwrap();
            let client = HttpClient { address, token: Some(token) };
            wait::until("the web node has the exchange's state", || client.has_instruments());
            Wallet(client)
        };
        let (shop, other) = (wallet("web-1", token_of(1)), wallet("web-2", token_of(2)));
        let shop_elsewhere = wallet("web-2", SECOND_TOKEN.to_owned());
        Self { cluster, shop, shop_elsewhere, other, _directory: directory }
    }

    fn allow_credit(&self) {
        self.cluster
            .console(&[
                "ledger-rights",
                SHOP,
                "--credit",
                "--value-dates",
                "--by",
                "tester",
                "--why",
                "test",
                "--yes",
            ])
            .unwrap();
    }
}

#[test]
fn the_recipes_of_the_manual_work_as_they_stand() {
    let venue = Venue::start();
    venue.allow_credit();
    let (mut expected, mut refusals) = (BTreeMap::new(), 0);
    let blocks = Page::read("docs/guides/ledger-recipes.md").blocks;
    let blocks: Vec<_> = blocks.iter().filter(|block| block.language == "http").collect();
    for step in blocks.iter().flat_map(|block| block.text.trim().split("\n\n")) {
        let (request, result) = step.strip_prefix("POST ").and_then(|it| it.split_once("\n=> ")).expect(step);
        let (path, body) = request.split_once(' ').unwrap_or((request, ""));
        let (status, changes) = result.split_once("; ").unwrap_or((result, ""));
        for change in changes.split_terminator(", ") {
            let [account, amount, currency] = change.split(' ').collect::<Vec<_>>()[..] else {
                panic!("{step}")
            };
            expected
                .insert((account.to_owned(), currency.to_owned()), fix::amount::shortest(amount).to_owned());
        }
        expected.retain(|_, available| available != "0");
        refusals += usize::from(status != "200");
        // The second time nothing changes.
        for _ in 0..2 {
            let answer = venue.shop.request("POST", path, None, body);
            assert_eq!(outcome(answer.status, &answer.body), status, "{step}\n{answer:?}");
            assert_eq!(venue.shop.balances(), expected, "{step}");
        }
    }
    assert!(blocks.len() >= 10 && refusals >= blocks.len(), "{} recipes, {refusals} refusals", blocks.len());
    assert_eq!(venue.shop.request("GET", "/accounts/cleo", None, "").status, 404, "its group was refused");
    assert_eq!(venue.shop.get("/accounts/ann")["metadata"], json!({ "old_number": "4711" }));
    assert_eq!(venue.shop.get("/transfers/import-ann")["value_date"], 1_767_139_200_000_u64);
    venue.cluster.stop().unwrap();
}

#[test]
fn writes_are_answered_truly_at_any_web_node_and_at_any_age() {
    let mut venue = Venue::start();
    venue.other.execute("/accounts", &json!({ "account": "stranger" }));
    answers_have_position_amount_and_own_balances(&venue);
    a_hold_ends_once_at_any_web_node(&venue);
    errors_of_groups_name_the_operation(&venue.shop);
    a_transfer_is_reversed_once(&venue);
    only_keys_that_may_change_status_and_limits(&venue);
    venue.allow_credit();
    legs_have_the_range_of_other_amounts(&venue.shop);
    forgotten_ids_are_compared_as_strictly_as_recent_ones(&mut venue);
    venue.cluster.stop().unwrap();
}

fn answers_have_position_amount_and_own_balances(venue: &Venue) {
    let shop = &venue.shop;
    shop.open(&["a1", "a2"]);
    let request = terms("a1", "a2", "30", "a-own");
    let first = shop.execute(TRANSFER, &request);
    assert_eq!((short(&first["amount"]), text(&first["currency"])), ("30", "USD"));
    let balances = json!([
        { "account": "a1", "available": "70.000000", "withheld": "0.000000" },
        { "account": "a2", "available": "30.000000" },
    ]);
    assert_eq!(first["balances"], balances);
    let seq = first["seq"].as_u64().unwrap();
    let at = |seq: u64| {
        venue.shop_elsewhere.get(&format!("/accounts/a1?seq={seq}"))["balances"][0]["available"].clone()
    };
    assert_eq!([at(seq - 1), at(seq)], ["100.000000", "70.000000"]);

    let rest =
        shop.execute(TRANSFER, &with(&terms("a1", "stranger", "500", "a-rest"), "up_to_available", true));
    assert_eq!(short(&rest["amount"]), "70");
    assert_eq!(
        rest["balances"],
        json!([{ "account": "a1", "available": "0.000000", "withheld": "0.000000" }])
    );
    assert_eq!(venue.shop_elsewhere.execute(TRANSFER, &request), with(&first, "repeated", true));
    let opened = shop.post("/accounts", &json!({ "account": "a1" }));
    assert_eq!((opened.status, &opened.body["repeated"]), (200, &json!(true)));
}

fn a_hold_ends_once_at_any_web_node(venue: &Venue) {
    let (shop, elsewhere) = (&venue.shop, &venue.shop_elsewhere);
    shop.open(&["h1", "h2"]);
    for number in 0..30 {
        shop.execute("/holds", &terms("h1", "h2", "2", &format!("h-{number}")));
        let (action, body, amount) =
            [("post", Value::Null, "2"), ("post", json!({ "amount": "1" }), "1"), ("void", Value::Null, "0")]
                [number % 3]
                .clone();
        let path = format!("/holds/h-{number}/{action}");
        let ended = elsewhere.execute(&path, &body);
        assert_eq!(short(&ended["amount"]), amount);
        assert_eq!(shop.execute(&path, &body), with(&ended, "repeated", true));
    }
    assert_eq!(shop.dollars(["h1", "h2"]), ["70", "30"]);
    shop.refuse("/holds/h-0/void", &Value::Null, "409 holdFinished");
    shop.refuse("/holds/h-1/post", &Value::Null, "409 holdFinished");
    for body in [Value::Null, json!({ "amount": "1" })] {
        shop.refuse("/holds/never/post", &body, "404 unknownTransfer");
        venue.other.refuse("/holds/h-0/post", &body, "404 unknownTransfer");
    }

    shop.execute("/holds", &terms("h1", "h2", "5", "h-named"));
    let named = json!({ "amount": "4", "transaction_id": "h-capture" });
    let posted = elsewhere.execute("/holds/h-named/post", &named);
    assert_eq!(posted["Transaction_id"], "h-capture");
    assert_eq!(shop.execute("/holds/h-named/post", &named), with(&posted, "repeated", true));
    shop.refuse("/holds/h-named/post", &with(&named, "transaction_id", "h-another"), "409 holdFinished");
    shop.refuse("/holds/h-named/post", &with(&named, "amount", "3"), "422 transactionIdReused");
    for (hold, key) in [("h-keyed", "h-release"), ("h-same", "h-same")] {
        shop.execute("/holds", &terms("h1", "h2", "5", hold));
        assert_eq!(shop.request("POST", &format!("/holds/{hold}/void"), Some(key), "").status, 200);
    }
    assert_eq!(shop.get("/transfers/h-release")["hold_id"], "h-keyed");
}

fn errors_of_groups_name_the_operation(shop: &Wallet) {
    shop.open(&["g1", "g2"]);
    let pay = |amount: &str, id: &str| json!({ "transfer": terms("g1", "g2", amount, id) });
    let open = json!({ "open": { "account": "g3" } });
    let good = group(&[
        open.clone(),
        json!({ "hold": terms("g1", "g3", "10", "g-hold") }),
        json!({ "post": { "hold_id": "g-hold", "amount": "4" } }),
    ]);
    let far = json!({ "transfer": with(&terms("g1", "g2", "1", "g-far"), "to_cluster", "paris") });
    let many = |count: usize| group(&(0..count).map(|n| pay("1", &format!("g-n{n}"))).collect::<Vec<_>>());
    for (body, expected) in [
        (group(&[open.clone(), pay("60", "g-1"), pay("60", "g-2")]), "422 insufficientFunds in operation 3"),
        (group(&[pay("60", "g-1")]), "422 transactionIdReused in operation 1"),
        (group(&[pay("1", "g-3"), pay("60", "g-2")]), "422 transactionIdReused in operation 2"),
        (group(&[pay("1", "g-3"), pay("0.0000001", "g-4")]), "422 tooManyDecimals in operation 2"),
        (group(&[pay("1", "g-3"), pay("1", "g-3")]), "422 invalidGroup in operation 2"),
        (group(&[pay("1", "g-3"), far]), "422 invalidGroup in operation 2"),
        (
            group(&[pay("1", "g-5"), json!({ "open": { "account": "g2" } })]),
            "409 accountExists in operation 2",
        ),
        (group(&[open]), "400 missingField in operation 1"),
        (many(66), "422 invalidGroup"),
    ] {
        shop.refuse("/groups", &body, expected);
    }
    assert_eq!(shop.dollars(["g1", "g2"]), ["100", "0"]);
    let first = shop.execute("/groups", &good);
    assert!(
        first["results"].as_array().unwrap().iter().all(|result| result["seq"] == first["seq"]),
        "{first}"
    );
    assert_eq!(first["results"][2]["balances"][1], json!({ "account": "g3", "available": "4.000000" }));
    let requests = [
        json!({ "group": good }),
        json!({ "group": many(65) }),
        json!({ "group": group(&[pay("1", "g-6"), pay("99", "g-7")]) }),
    ];
    let results = &shop.execute("/bulk", &json!({ "requests": requests }))["results"];
    assert_eq!(
        [&results[0]["group"]["repeated"], &results[0]["group"]["seq"]],
        [&json!(true), &first["seq"]]
    );
    assert_eq!(outcome(422, &results[2]["error"]), "422 insufficientFunds in operation 2");
    assert_eq!(shop.dollars(["g1", "g2", "g3"]), ["31", "65", "4"]);
}

fn a_transfer_is_reversed_once(venue: &Venue) {
    let (shop, none) = (&venue.shop, &Value::Null);
    shop.open(&["r1", "r2"]);
    shop.execute(TRANSFER, &with(&terms("r1", "r2", "40", "r-paid"), "code", 7));
    shop.execute("/holds", &terms("r2", "r1", "10", "r-held"));
    shop.refuse("/transfers/r-paid/reverse", none, "422 insufficientFunds");
    shop.refuse("/transfers/r-held/reverse", none, "409 notReversible");
    shop.execute("/holds/r-held/post", &json!({ "amount": "6", "transaction_id": "r-post" }));
    shop.refuse("/transfers/r-post/reverse", none, "409 notReversible");
    assert_eq!(short(&venue.shop_elsewhere.execute("/transfers/r-held/reverse", none)["amount"]), "6");
    let reversal = shop.execute("/transfers/r-paid/reverse", none);
    assert_eq!(
        venue.shop_elsewhere.execute("/transfers/r-paid/reverse", none),
        with(&reversal, "repeated", true)
    );
    shop.refuse("/transfers/r-paid/reverse", &json!({ "code": 8 }), "409 alreadyReversed");
    let shown = shop.get(&format!("/transfers/{}", text(&reversal["Transaction_id"]).replace('>', "%3E")));
    assert_eq!((text(&shown["reverses"]), &shown["code"]), ("r-paid", &json!(7)));

    let legs = json!([{ "account": "r1", "amount": "-3" }, { "account": "r2", "amount": "2" }, { "account": SHOP, "amount": "1" }]);
    let legs = json!({ "legs": { "legs": legs, "currency": "USD", "transaction_id": "r-legs" } });
    let results =
        shop.execute("/bulk", &json!({ "requests": [legs, { "reverse": { "transaction_id": "r-legs" } }] }));
    assert_eq!(short(&results["results"][1]["executed"]["amount"]), "3");
    assert_eq!(shop.dollars(["r1", "r2"]), ["100", "0"]);
    shop.execute(TRANSFER, &terms("r1", "stranger", "1", "r-gift"));
    shop.refuse("/transfers/r-gift/reverse", none, "403 notPermitted");
    shop.refuse("/transfers/never/reverse", none, "404 unknownTransfer");
}

fn only_keys_that_may_change_status_and_limits(venue: &Venue) {
    let (shop, plain) = (&venue.shop, &venue.shop_elsewhere);
    shop.open(&["s1", "s2"]);
    let status =
        |status: &str| json!({ "status": status, "transaction_id": format!("{:x}", rand::random::<u64>()) });
    shop.refuse("/accounts/s1/status", &json!({ "status": "frozen" }), "400 missingField");
    let floor = |amount: &str| json!({ "currency": "USD", "min_balance": amount });
    plain.refuse("/accounts/s1/status", &status("frozen"), "403 notPermitted");
    plain.refuse("/accounts/s1/limits", &floor("1"), "403 notPermitted");
    let in_group =
        group(&[json!({ "status": { "account": "s1", "status": "frozen", "transaction_id": "s-0" } })]);
    plain.refuse("/groups", &in_group, "403 notPermitted in operation 1");
    shop.refuse("/accounts/stranger/status", &status("frozen"), "403 notPermitted");
    shop.refuse("/accounts/s1/limits", &floor("-1"), "403 creditNotPermitted");
    shop.refuse("/accounts/s1/limits", &with(&floor("2"), "max_balance", "1"), "422 invalidField");

    let freeze = with(&status("frozen"), "transaction_id", "s-freeze");
    shop.execute("/accounts/s1/status", &freeze);
    shop.refuse(TRANSFER, &terms("s1", "s2", "1", "s-1"), "422 accountStatus");
    shop.execute("/accounts/s1/status", &status("open"));
    assert_eq!(shop.execute("/accounts/s1/status", &freeze)["repeated"], true);
    shop.execute("/accounts/s1/limits", &floor("90"));
    shop.refuse(TRANSFER, &terms("s1", "s2", "11", "s-2"), "422 insufficientFunds");
    shop.execute(TRANSFER, &terms("s1", "s2", "10", "s-3"));
    let number = shop.get("/accounts/s2")["number"].to_string();
    venue
        .cluster
        .console(&["account", &number, "frozen", "--by", "tester", "--why", "test", "--yes"])
        .unwrap();
    shop.refuse("/accounts/s2/status", &status("open"), "403 statusSetByOperator");

    let metadata = json!({ "metadata": { "name": "o'brien \u{1} \"ü\"" } });
    plain.execute("/accounts/s1/metadata", &metadata);
    assert_eq!(plain.get("/accounts/s1")["metadata"], metadata["metadata"]);
    plain.refuse("/accounts/s1/metadata", &json!({ "metadata": { "a": 1 } }), "400 invalidField");
    plain.refuse(
        "/accounts/s1/metadata",
        &json!({ "metadata": { "a": "x".repeat(1_017) } }),
        "422 invalidField",
    );
    plain.execute("/accounts/s1/metadata", &json!({ "metadata": { "a": "x".repeat(1_016) } }));
}

fn legs_have_the_range_of_other_amounts(shop: &Wallet) {
    let names: Vec<_> = (0..32).map(|number| format!("l{number}")).collect();
    let opens: Vec<_> = names.iter().map(|name| json!({ "open": { "account": name } })).collect();
    shop.execute("/bulk", &json!({ "requests": opens }));
    shop.execute("/accounts/l0/limits", &json!({ "currency": "XMR", "min_balance": "-1000000000000" }));
    let leg = |name: &String| json!({ "account": name, "amount": if name == "l0" { "-310000000000" } else { "10000000000" } });
    let legs: Vec<_> = names.iter().map(leg).collect();
    let reference = "0123456789abcdef0123456789abcdef";
    let body = json!({ "legs": legs, "currency": "XMR", "transaction_id": "l-all", "code": 3, "reference": reference });
    let answer = shop.execute("/transfers", &body);
    assert_eq!(
        (short(&answer["amount"]), answer["balances"].as_array().unwrap().len()),
        ("310000000000", 32)
    );
    assert_eq!(shop.execute("/transfers", &body), with(&answer, "repeated", true));
    assert_eq!(shop.get("/transfers/l-all")["reference"], reference);
    let huge = json!({ "account": "l1", "amount": "1".repeat(27) });
    shop.refuse("/transfers", &with(&body, "legs", vec![huge; 32]), "422 invalidField");
}

fn forgotten_ids_are_compared_as_strictly_as_recent_ones(venue: &mut Venue) {
    let shop = &venue.shop;
    shop.open(&["f1", "f2"]);
    let (paid, refused) = (terms("f1", "f2", "10", "f-paid"), terms("f1", "f2", "1000", "f-refused"));
    let pay = |amount: &str, id: &str| json!({ "transfer": terms("f1", "f2", amount, id) });
    let good = group(&[json!({ "open": { "account": "f3" } }), pay("1", "f-1")]);
    let bad = group(&[pay("1", "f-2"), pay("1000", "f-3")]);
    let describe = json!({ "metadata": { "a": "b" }, "transaction_id": "f-describe" });
    shop.execute("/holds", &terms("f1", "f2", "5", "f-open"));
    let requests = [
        (TRANSFER, paid.clone(), "200"),
        (TRANSFER, with(&paid, "up_to_available", true), "422 transactionIdReused"),
        (TRANSFER, with(&with(&paid, "up_to_available", true), "amount", "5000"), "422 transactionIdReused"),
        (TRANSFER, with(&paid, "metadata", json!({ "a": "b" })), "422 transactionIdReused"),
        (TRANSFER, refused.clone(), "422 insufficientFunds"),
        (TRANSFER, with(&refused, "amount", "1"), "422 transactionIdReused"),
        ("/groups", good, "200"),
        (TRANSFER, terms("f1", "f2", "1", "f-1"), "422 transactionIdReused"),
        ("/groups", bad, "422 insufficientFunds in operation 2"),
        (
            "/groups",
            group(&[pay("1", "f-new"), pay("10", "f-paid")]),
            "422 transactionIdReused in operation 2",
        ),
        ("/accounts/f1/metadata", describe.clone(), "200"),
        ("/accounts/f2/metadata", describe, "422 transactionIdReused"),
    ];
    let answers = |wallet: &Wallet| {
        let answer = |(path, body, expected): &(&str, Value, &str)| {
            let answer = wallet.refuse(path, body, expected);
            ["seq", "amount", "balances", "detail", "field"].map(|name| answer[name].clone())
        };
        requests.iter().map(answer).collect::<Vec<_>>()
    };
    let recent = answers(shop);
    for round in 0..3 {
        let filler = |n| json!({ "transfer": terms(SHOP, "stranger", "1", &format!("filler-{round}-{n}")) });
        shop.execute(
            "/bulk",
            &json!({ "requests": (0..REMEMBERED_IDS / 2).map(filler).collect::<Vec<_>>() }),
        );
    }
    assert_eq!(answers(&venue.shop_elsewhere), recent);

    // On a new host the node has no history at first. Meanwhile it may only ask the client to wait.
    let configuration = venue.cluster.configuration();
    let data = configuration.data_of(configuration.node("web-1").unwrap());
    venue.cluster.stop_node("web-1").unwrap();
    std::fs::remove_dir_all(data).unwrap();
    venue.cluster.start_process("web-1", None).unwrap();
    shop.execute("/holds/f-open/void", &Value::Null);
    assert_eq!(answers(shop), recent);
    assert_eq!(shop.dollars(["f1", "f2"]), ["89", "11"]);
}
