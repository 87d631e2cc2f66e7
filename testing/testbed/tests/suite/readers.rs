//! What readers at a web node get after retention, a restore and the end of a trading day (docs/internals/readers.md).

use crate::support::hosts::Hosts;
use crate::support::wallet::{WalletKey, dollars, terms};
use crate::support::web::{HttpClient, Response, WebSocketClient};
use crate::web_api::{buy, code};
use crate::web_bots::{list, next_message};
use crate::webhooks::{Receiver, SECRET};
use exchange_config::ExchangeConfiguration as _;
use node::Clock;
use serde_json::{Value, json};
use std::sync::atomic::Ordering;
use test_support::wait;
use testbed::wallet::NO_RATE_LIMITS;
use wire::Nanos;

const DAY: i64 = 86_400;

fn start(hosts: &mut Hosts) -> WalletKey {
    hosts.start_web(1);
    hosts.start_all();
    let address = hosts.configuration.node("web-1").unwrap().api.unwrap();
    let key = WalletKey {
        client: HttpClient { address, token: Some(launcher::token_of(1)) },
        clock: Clock::start(),
    };
    key.read("/accounts?consistent=true");
    key
}

/// The numbered account of the key's owner.
fn treasury(key: &WalletKey) -> String {
    key.client.get("/v1/account").body["accounts"][0]["id"].as_str().unwrap().to_owned()
}

fn pay(key: &WalletKey, id: &str, to: &str, amount: i64) -> Value {
    let mut transfer = terms(id, &treasury(key), to, amount);
    transfer["reference"] = id.into();
    key.write("/balance_transfer", &transfer)
}

fn first_message(key: &WalletKey, channel: &str, after: &Value, history: &Value) -> Value {
    let mut stream = WebSocketClient::open(key.client.address);
    stream.send(
        &json!({ "subscribe": channel, "token": key.client.token, "after": after, "history": history }),
    );
    stream.receive_until(|message| message["error"]["code"] != "notCurrent")
}

/// Checks that the channel `postings` delivers exactly these transfers to an account, in several messages.
fn assert_channel_has(key: &WalletKey, after: &Value, account: &str, transfers: &[String]) {
    let mut stream = WebSocketClient::open(key.client.address);
    stream.send(&json!({ "subscribe": "postings", "token": key.client.token, "after": after }));
    let (mut seen, mut received) = (after.clone(), Vec::<String>::new());
    while received.len() < transfers.len() {
        let update = next_message(&mut stream);
        assert_eq!(std::mem::replace(&mut seen, update["seq"].clone()), update["after"]);
        let own = list(&update, "postings").iter().filter(|posting| posting["account"] == account);
        assert!(own.clone().count() < transfers.len(), "the transfers do not fit one message");
        received.extend(own.map(|posting| posting["transaction_id"].as_str().unwrap().to_owned()));
    }
    assert_eq!(received, transfers);
}

#[test]
fn removed_postings_are_an_error_for_every_reader_and_questions_of_today_are_answered() {
    let (receiver, address) = Receiver::start();
    receiver.is_down.store(true, Ordering::SeqCst);
    let mut hosts = Hosts::with_webs(
        1,
        1,
        &format!("{NO_RATE_LIMITS}webhooks = \"webhooks.toml\"\n[archive]\npostings = \"7d\"\n"),
    );
    let owner = hosts
        .configuration
        .venue()
        .sessions
        .iter()
        .find(|session| session.comp_id == "WEB1")
        .unwrap()
        .participant;
    let webhook = format!(
        "[books]\nparticipant = {owner}\nurl = \"http://{address}/\"\nsecrets = [\"{SECRET}\"]\nloopback = true\n"
    );
    secrets::write(&hosts.path("webhooks.toml"), &webhook).unwrap();
    (0..=1).for_each(|host| hosts.set_clock(host, -10 * DAY));
    let key = start(&mut hosts);
    for account in ["shop", "idle", "landlord", "other"] {
        key.write("/accounts", &json!({ "account": account }));
    }
    let paid = pay(&key, "old-invoice", "shop", 250);
    pay(&key, "gift", "idle", 50);
    key.write("/holds", &terms("deposit", &treasury(&key), "landlord", 900));
    key.write("/holds", &terms("advance", &treasury(&key), "landlord", 10));
    pay(&key, "mistake", "landlord", 3);
    pay(&key, "slip", "landlord", 4);
    let fee = json!({"transfer": terms("fee", &treasury(&key), "landlord", 1)});
    let (reverse, post) = (
        json!({"reverse": {"transaction_id": "slip"}}),
        json!({"post": {"hold_id": "advance", "amount": "4"}}),
    );
    key.write("/holds", &terms("bail", &treasury(&key), "landlord", 10));
    let old_writes = [
        ("/transfers/mistake/reverse", json!({})),
        ("/groups", json!({"operations": [reverse, fee, post]})),
        ("/holds/bail/post", json!({"transaction_id": "forfeit", "amount": "6"})),
    ];
    old_writes.iter().for_each(|(path, body)| _ = key.write(path, body));
    let others: Vec<_> = (0..200).map(|nth| format!("other-{nth}")).collect();
    others.iter().for_each(|id| _ = pay(&key, id, "other", 1));
    assert_channel_has(&key, &paid["seq"], "other", &others);
    hosts.stop_all();

    (0..=1).for_each(|host| hosts.set_clock(host, 0));
    let key = start(&mut hosts);
    wait::until("the postings are removed", || key.get("/transfers/other-0").status == 410);
    for path in [
        "/postings?reference=old-invoice",
        "/accounts/shop/history",
        &format!("/postings?after={}", paid["seq"]),
    ] {
        let removed = key.get(path);
        assert_eq!(code(&removed), (410, "historyRemoved"), "{path}");
        assert!(removed.text("detail").contains("the earliest time available is 2"), "{removed:?}");
    }
    assert_eq!(
        first_message(&key, "postings", &paid["seq"], &Value::Null)["error"]["code"],
        "historyRemoved"
    );

    assert_eq!(pay(&key, "old-invoice", "shop", 250)["repeated"], true);
    for (path, body) in &old_writes {
        assert_eq!(key.write(path, body)["repeated"], true, "{path}");
    }
    let never_grouped = json!({"operations": [{"reverse": {"transaction_id": "mistake"}}, fee]}).to_string();
    let never_grouped = key.client.request("POST", "/v1/wallet/groups", None, &never_grouped);
    assert_eq!(code(&never_grouped), (410, "historyRemoved"));
    let never_reversed = key.client.request("POST", "/v1/wallet/transfers/gift/reverse", None, "{}");
    assert_eq!(code(&never_reversed), (410, "historyRemoved"));
    pay(&key, "new-invoice", "shop", 7);
    let post = || key.write("/holds/deposit/post", &json!({ "transaction_id": "damage", "amount": "120" }));
    post();
    let yesterday = key.clock.now().0 / Nanos::MILLI.0 - 1_000 * DAY.cast_unsigned();
    let count = |path: &str| key.all_pages(&format!("{path}&consistent=true"), "postings", "after").len();
    assert_eq!(count("/postings?reference=new-invoice"), 2);
    assert_eq!(count(&format!("/postings?startTime={yesterday}")), 4);
    assert_eq!(count(&format!("/accounts/shop/history?startTime={yesterday}")), 1);
    assert_eq!(post()["repeated"], true);
    for (account, balance) in [("idle", 50), ("shop", 250)] {
        assert_eq!(
            dollars(&key.read(&format!("/accounts/{account}?at={yesterday}"))["balances"][0]["available"]),
            balance
        );
    }

    key.write("/accounts", &json!({ "account": "tenant" }));
    pay(&key, "salary", "tenant", 100);
    for (id, from) in [("rent", "tenant"), ("repair", "tenant"), ("stall", "shop")] {
        key.write("/holds", &terms(id, from, "landlord", 30));
    }
    key.write("/holds/rent/post", &json!({ "amount": "20" }));
    let holds = key.read("/holds?to_account=landlord&account=tenant");
    assert_eq!(
        list(&holds, "holds").iter().map(|hold| &hold["transaction_id"]).collect::<Vec<_>>(),
        ["repair"]
    );
    let table = key.get(&format!("/accounts/tenant/history?format=csv&startTime={yesterday}")).body;
    let table = table.as_str().unwrap();
    let changes = table.lines().skip(1).map(|row| dollars(&row.rsplit(',').next().unwrap().into()));
    assert!(table.contains(",trade_id,balance_change") && changes.sum::<i64>() == 80, "{table}");

    // The restart keeps the node from delivering a page that it read before the removal.
    hosts.stop_all();
    receiver.is_down.store(false, Ordering::SeqCst);
    start(&mut hosts);
    receiver.wait_for("new-invoice", 1);
    assert!(receiver.attempts().iter().any(|attempt| attempt.body["type"] == "wallet.history_removed"));

    // A rebuild replays all events, including expired postings. They must be removed again before a client can read
    // them.
    hosts.stop_all();
    std::fs::remove_dir_all(hosts.path("data/web-1/history")).unwrap();
    let key = start(&mut hosts);
    wait::until("the history is rebuilt", || {
        let status = key.client.get_once("/v1/wallet/transfers/other-0").status;
        assert_ne!(status, 200, "a removed posting is back");
        status == 410
    });
}

/// A bookmark that covers everything that was answered so far.
fn bookmark(key: &WalletKey) -> String {
    key.get("/accounts/shop/history?consistent=true").header("lockstep-bookmark").unwrap().to_owned()
}

/// Checks each list with a bookmark that has survived a restore, and with one that the restore has undone.
fn assert_lists_check_bookmarks(key: &WalletKey, kept: &str, lost: &str) {
    let get_once = |client: &HttpClient, path: &str, bookmark: &str| {
        client.try_with_header("GET", path, Some(("Lockstep-Bookmark", bookmark)), "").unwrap()
    };
    let public = HttpClient { address: key.client.address, token: None };
    for (client, path) in [
        (&key.client, "/v1/order?status=all&after=1"),
        (&key.client, "/v1/execution?after=1&format=csv"),
        (&key.client, "/v1/movement?after=1"),
        (&key.client, "/v1/wallet/accounts/shop/history?before=1000"),
        (&public, "/v1/marketdata/trades?symbol=AMZN&after=1"),
    ] {
        let get = |bookmark: &str| {
            wait::found(path, || {
                let response = get_once(client, path, bookmark);
                (!matches!(response.status, 429 | 503)).then_some(response)
            })
        };
        assert_eq!(code(&get(lost)), (409, "historyLost"), "{path}");
        assert_eq!(code(&get("17")), (400, "invalidField"), "{path}");
        let continued = get(kept);
        assert_eq!((continued.status, continued.header("vary")), (200, Some("lockstep-bookmark")), "{path}");
        assert_eq!(get(continued.header("lockstep-bookmark").unwrap()).status, 200, "{path}");
    }
    // A node must not report a loss when the bookmark comes from a node that is ahead of it.
    let ahead = format!("0123456789abcdef-1000000-{}", key.clock.now().0 + 3_600 * Nanos::SECOND.0);
    assert_eq!(code(&get_once(&key.client, "/v1/execution", &ahead)), (503, "notCurrent"));
}

#[test]
fn a_position_that_a_restore_has_lost_is_an_error_and_an_earlier_one_continues() {
    let mut hosts = Hosts::with_webs(1, 1, NO_RATE_LIMITS);
    let key = start(&mut hosts);
    key.write("/accounts", &json!({ "account": "shop" }));
    let kept = pay(&key, "kept", "shop", 1)["seq"].clone();
    let kept_bookmark = bookmark(&key);
    hosts.settle();
    hosts.console("backup --to copy");
    let lost = pay(&key, "lost", "shop", 1)["seq"].clone();
    let lost_bookmark = bookmark(&key);
    let history = first_message(&key, "postings", &kept, &Value::Null)["history"].clone();
    hosts.stop_all();
    hosts.console("restore --from copy --accept-loss");

    let key = start(&mut hosts);
    hosts.open();
    let ids = (0..).map(|nth| format!("new-{nth}")).take(200);
    let new = 1 + ids.take_while(|id| pay(&key, id, "shop", 1)["seq"].as_u64() <= lost.as_u64()).count();
    let after = |seq: &Value| {
        key.get(&format!(
            "/postings?consistent=true&limit=1000&after={seq}&history={}",
            history.as_str().unwrap()
        ))
    };
    assert_eq!(code(&after(&lost)), (409, "historyLost"));
    assert_eq!(
        key.read(&format!("/postings?consistent=true&limit=1000&after={kept}"))["postings"]
            .as_array()
            .unwrap()
            .len(),
        2 * new
    );
    assert_eq!(code(&key.get("/postings?after=1000000")), (409, "historyLost"));
    for channel in ["postings", "orders"] {
        assert_eq!(first_message(&key, channel, &lost, &history)["error"]["code"], "historyLost");
    }
    assert_lists_check_bookmarks(&key, &kept_bookmark, &lost_bookmark);
}

/// Sends a request of this trading day until it has an outcome.
fn on_day(key: &WalletKey, day: &str, method: &str, path: &str, body: &str) -> Response {
    wait::found(path, || {
        let response = key.client.try_with_header(method, path, Some(("First-Attempt-Day", day)), body).ok();
        response.filter(|response| !matches!(response.status, 429 | 503 | 504))
    })
}

#[test]
fn a_retry_or_lookup_after_the_end_of_the_day_is_unknown_and_executes_nothing() {
    let mut hosts = Hosts::with_webs(1, 1, NO_RATE_LIMITS);
    let key = start(&mut hosts);
    let today = || key.client.get("/v1/time").header("trading-day").unwrap().to_owned();
    let mut order = buy("10.00", "5");
    order["clientOrderId"] = "once".into();
    let place = |day: &str| on_day(&key, day, "POST", "/v1/order", &order.to_string());
    let first_day = today();
    let first = place(&first_day);
    assert_eq!(place(&first_day).text("id"), first.text("id"));
    for command in ["phase --all closed", "end-day", "phase --all continuous"] {
        hosts.console(&format!("{command} --by test --why test --yes --patience 60"));
    }
    for is_restarted in [false, true] {
        if is_restarted {
            hosts.stop_all();
            start(&mut hosts);
        }
        key.read("/accounts?consistent=true");
        assert_eq!(code(&place(&first_day)), (409, "tradingDayEnded"));
        for (method, path) in [("GET", "/v1/order/byClientOrderId/once"), ("DELETE", "/v1/order")] {
            assert_eq!(code(&on_day(&key, &first_day, method, path, "")), (409, "tradingDayEnded"));
        }
    }
    assert_eq!(key.client.get("/v1/order").body["orders"], json!([]));
    assert_eq!(code(&place("yesterday")), (400, "invalidField"));
    assert_eq!(place(&today()).text("id"), first.text("id"), "the id holds for another day");

    // A repeated batch leaves the quote that its first attempt has placed.
    let mut quote = buy("9.00", "1");
    quote["clientOrderId"] = "quote".into();
    let batch = json!({ "requests": [{ "cancelAll": { "idempotencyKey": "pull" } }, { "place": quote }] })
        .to_string();
    for _ in 0..2 {
        on_day(&key, &today(), "POST", "/v1/order/batch", &batch);
    }
    let open = key.client.get("/v1/order").body["orders"].clone();
    assert!(open[0]["clientOrderId"] == "quote" && open[1].is_null(), "{open}");
}
