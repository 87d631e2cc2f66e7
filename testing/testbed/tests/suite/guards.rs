//! What one operator cannot do alone, and what one client cannot take from others.

use crate::access;
use crate::administration::{Venue, instruct, order, post};
use crate::operators::Operator;
use crate::support::web::{HttpClient, WebSocketClient};
use crate::web_bots::list;
use serde_json::{Value, json};
use std::time::{Duration, Instant};
use test_support::wait;

const ALL: &str = "[\"market\", \"money\", \"members\"]";

fn with_two_for_money(operators: &[&Operator]) -> String {
    let entries: Vec<_> = operators.iter().map(|operator| operator.entry.as_str()).collect();
    format!("{}\n[operators]\ntwo = [\"money\"]\n", entries.join("\n"))
}

#[test]
fn where_money_needs_two_operators_so_does_every_way_to_it_but_a_sign_up() {
    let directory = tempfile::tempdir().unwrap();
    let all =
        [("anna", ALL), ("ben", ALL), ("cleo", "[\"market\", \"members\"]"), ("service", "[\"signup\"]")];
    let all = all.map(|(name, may)| Operator::new(name, may, directory.path()));
    let staff = ["market", "money", "members", "nodes", "recovery"]
        .map(|name| Operator::new(name, &format!("[\"{name}\"]"), directory.path()));
    let venue = Venue::start(&with_two_for_money(&all.iter().chain(&staff).collect::<Vec<_>>()));
    let [anna, ben, cleo, service] = all.each_ref().map(|operator| venue.operator(1, &operator.token()));

    for (path, body) in [
        ("trust", json!({})),
        ("keys", json!({ "participant": 1, "scopes": ["withdraw"] })),
        ("keys", json!({ "participant": 1, "scopes": ["trade"] })),
        ("sessions", json!({ "participant": 1, "compId": "NEW1" })),
        ("accounts", json!({ "participant": 1, "account": "users:2" })),
        ("participants", json!({ "account": "users:3", "scopes": ["withdraw"] })),
    ] {
        let refused = instruct(&cleo, path, body.clone());
        assert!(refused.status == 403 && refused.text("detail").contains("\"money\""), "{path}: {refused:?}");
        let waiting = instruct(&anna, path, body);
        let approve = |operator| {
            post(operator, &format!("/admin/v1/approvals/{}", waiting.text("approval")), &json!({}))
        };
        assert_eq!([&anna, &cleo, &ben].map(|operator| approve(operator).status), [403, 403, 200], "{path}");
    }
    // The supervisors decide it, whatever a web node lets through.
    let config = &venue.0.cluster.configuration().path;
    assert!(all[2].fails(config, &["bust", "1"]).contains("\"money\""));
    assert!(all[0].fails(config, &["bust", "1"]).contains("second operator"));

    let reader = instruct(&cleo, "keys", json!({ "participant": 1, "scopes": ["read"] }));
    assert_eq!(instruct(&cleo, "keys/revoke", json!({ "key": reader.text("key") })).status, 200);
    let created = instruct(&service, "participants", json!({ "account": "users:4", "scopes": ["withdraw"] }));
    let keys = exchange_messages::keys::Scopes::NAMED.map(|(scope, _)| {
        let body = json!({ "account": format!("users:{scope}"), "scopes": [scope] });
        (scope, instruct(&service, "participants", body).text("secret").to_owned())
    });
    let customer = venue.customer(
        1,
        instruct(&service, "participants", json!({ "account": "users:5", "scopes": ["read"] }))
            .text("secret"),
    );
    let second_key = json!({ "participant": created.body["participant"], "scopes": ["read"] });
    assert_eq!((created.status, instruct(&service, "keys", second_key).status), (200, 403));

    access::walk_admin_routes(
        &staff.each_ref().map(|it| venue.operator(1, &it.token())),
        &service,
        &customer,
    );
    access::walk_customer_routes(&customer, &keys, [anna.token.as_deref().unwrap(), reader.text("secret")]);
    staff[3].succeeds(config, &["return", "gateway-1"]);
    access::check_audit_trail(&anna, &ben);

    let mut visitor =
        WebSocketClient::open(venue.0.cluster.configuration().node("web-1").unwrap().api.unwrap());
    visitor.send(&json!({ "subscribe": "cluster" }));
    assert_eq!(visitor.receive()["cluster"]["nodes"], json!([]));
}

#[test]
fn an_instruction_counts_in_one_cluster_and_operators_change_without_a_restart() {
    let directory = tempfile::tempdir().unwrap();
    let [anna, ben, dora] = ["anna", "ben", "dora"].map(|name| Operator::new(name, ALL, directory.path()));
    let [rehearsal, real] =
        [(); 2].map(|()| Venue::named(Some("exchange"), &with_two_for_money(&[&anna, &ben])));
    let [for_rehearsal, for_real] = [&rehearsal, &real].map(|venue| &venue.0.cluster.configuration().path);
    let hand_over = |name: &str| {
        let file = directory.path().join(name).to_str().unwrap().to_owned();
        anna.succeeds(for_rehearsal, &["deposit", "1", "500", "USD", "--id", name, "--hand-over", &file]);
        file
    };
    let file = hand_over("first");
    assert!(ben.fails(for_real, &["approve", &file]).contains("another cluster"));
    ben.succeeds(for_rehearsal, &["approve", &file]);

    let text = std::fs::read_to_string(for_rehearsal).unwrap();
    std::fs::write(for_rehearsal, text.replace(&ben.entry, &dora.entry)).unwrap();
    let at_web_node = rehearsal.operator(1, &dora.token());
    wait::until("the supervisor knows dora", || {
        instruct(&at_web_node, "instruments/phase", json!({ "symbol": "AMZN", "phase": "halted" })).status
            == 200
    });
    assert_eq!(HttpClient { token: Some(ben.token()), ..at_web_node }.get("/admin/v1/overview").status, 401);
    let file = hand_over("second");
    assert!(ben.fails(for_rehearsal, &["approve", &file]).contains("no [[operator]] \"ben\""));
    dora.succeeds(for_rehearsal, &["approve", &file]);
    let auditor = rehearsal.operator(1, &dora.token());
    wait::until("the audit trail has both changes", || {
        let trail = auditor.get("/admin/v1/audit?operator=configuration").body.to_string();
        trail.contains("add or change operator dora, with the permissions [market, money,")
            && trail.contains("remove operator ben")
    });
}

#[test]
fn visitors_do_not_use_up_the_rate_of_a_key_at_their_address() {
    let venue = Venue::start("[web]\nmax_rate = 1\n");
    venue.operator(1, "anna");
    venue.done("trust", json!({}));
    let customer = venue.customer(1, &venue.create("users:1", &[("USD", "100000")]).1);
    let (visitor, buy) =
        (HttpClient { token: None, ..customer.clone() }, order("AMZN", "buy", "1", "200.00"));
    for _ in 0..3 {
        wait::until("the address has used its rate", || visitor.get("/v1/time").status == 429);
        assert_eq!(post(&customer, "/v1/order", &buy).status, 201);
    }
}

#[test]
fn the_keys_that_a_customer_creates_share_its_rate() {
    let venue = Venue::start("[web]\nmax_key_rate = 4\nmax_customer_rate = 5\n");
    venue.operator(1, "anna");
    venue.done("trust", json!({}));
    let [first, other] = ["users:1", "users:2"].map(|name| venue.customer(1, &venue.create(name, &[]).1));
    let create = |_| {
        let mut token = None;
        wait::until("a key is created", || {
            token = post(&first, "/v1/keys", &json!({ "scopes": ["read"] })).body["token"]
                .as_str()
                .map(str::to_owned);
            token.is_some()
        });
        HttpClient { token, ..first.clone() }
    };
    let keys: Vec<_> = (0..4).map(create).collect();
    let is_over = |key: &HttpClient| {
        let answer = key.get("/v1/time");
        answer.status == 429 && answer.text("detail").contains("all its keys, may send 5 requests")
    };
    wait::until("the keys have used the customer's rate", || keys.iter().any(is_over));
    assert!(!is_over(&other));
}

#[test]
fn listeners_beyond_the_rate_of_their_key_wait_and_miss_no_order() {
    let venue = Venue::start("[web]\nmax_key_rate = 5\n");
    venue.operator(1, "anna");
    venue.done("trust", json!({}));
    let customer = venue.customer(1, &venue.create("users:1", &[("USD", "100000")]).1);
    let listen = |_| {
        let mut listener = WebSocketClient::open(customer.address);
        wait::until("the subscription is accepted", || {
            listener.send(&json!({ "subscribe": "orders", "token": customer.token }));
            listener.receive()["error"].is_null()
        });
        listener
    };
    // Together they are due four times the 40 updates that the key gets in a second.
    let mut listeners: Vec<_> = (0..16).map(listen).collect();
    let place = |_| {
        let mut id = None;
        wait::until("an order is placed", || {
            id = post(&customer, "/v1/order", &order("AMZN", "buy", "1", "200.00")).body.get("id").cloned();
            id.is_some()
        });
        id.unwrap()
    };
    let placed: Vec<_> = (0..10).map(place).collect();
    for listener in &mut listeners {
        let mut missing = placed.clone();
        while !missing.is_empty() {
            let update = listener.receive();
            missing.retain(|id| {
                !update["orders"].as_array().is_some_and(|all| all.iter().any(|order| order["id"] == *id))
            });
        }
    }
}

#[test]
fn the_benchmarks_of_neighbours_and_approvals_know_every_endpoint_and_book_every_deposit() {
    for (options, expected) in [
        (
            "neighbours --pairs 1 --millis 20 --history 200 --sockets 3 --no-control --only place,Web,keys,postings",
            "GOAL neighbour_p99_ratio",
        ),
        ("approvals --deposits 32", "GOAL deposits_booked 32 32 met"),
    ] {
        let mut command = std::process::Command::new(crate::support::lockstep());
        let output = command.arg("bench").args(options.split(' ')).output().unwrap();
        assert!(
            output.status.success() && String::from_utf8_lossy(&output.stdout).contains(expected),
            "{output:?}"
        );
    }
}

#[test]
#[expect(clippy::disallowed_methods, reason = "a client follows Retry-After by its own clock")]
fn a_long_table_counts_as_many_reads() {
    let (venue, buy) = (Venue::start("[web]\nmax_key_rate = 4\n"), order("AMZN", "buy", "1", "200.00"));
    venue.operator(1, "anna");
    venue.done("trust", json!({}));
    let customer = venue.customer(1, &venue.create("users:1", &[("USD", "100000")]).1);
    let place = |number: usize| {
        let id = json!({ "clientOrderId": format!("{number:0>120}") });
        let order = crate::web_bots::with(buy.clone(), &id);
        json!({ "place": order })
    };
    for batch in 0..8 {
        let requests: Vec<_> = (0..20).map(|number| place(20 * batch + number)).collect();
        // It is longer than the rate. Each attempt counts too, so a client must follow Retry-After.
        let mut retry_at = Instant::now();
        wait::until("a batch is accepted", || {
            if Instant::now() < retry_at {
                return false;
            }
            let answer = post(&customer, "/v1/order/batch", &json!({ "requests": requests }));
            let seconds = answer.header("retry-after").map_or(0, |seconds| seconds.parse().unwrap());
            retry_at = Instant::now() + Duration::from_secs(seconds);
            answer.status == 200
        });
    }
    wait::until("an export has cost more than the next second", || {
        let answer = customer.get("/v1/order?format=csv");
        answer.status == 429 && answer.text("detail").contains("has read too much")
    });
}

#[test]
fn an_approval_waits_at_every_web_node_and_the_audit_trail_names_both_operators() {
    let directory = tempfile::tempdir().unwrap();
    let all = ["anna", "ben"].map(|name| Operator::new(name, ALL, directory.path()));
    let venue = Venue::start(&with_two_for_money(&all.each_ref()));
    let (anna, ben) = (venue.operator(1, &all[0].token()), venue.operator(2, &all[1].token()));
    let codes = ["AAA", "BBB", "CCC", "DDD"];
    let ids = codes.map(|code| {
        instruct(&anna, "assets", json!({ "code": code, "decimals": 2 })).text("approval").to_owned()
    });
    wait::until("the other web node lists them", || {
        list(&ben.get("/admin/v1/approvals").body, "approvals").len() == 4
    });
    assert_eq!(anna.request("DELETE", &format!("/admin/v1/approvals/{}", ids[3]), None, "").status, 200);

    let statuses = ids.map(|id| post(&ben, &format!("/admin/v1/approvals/{id}"), &json!({})).status);
    assert!(statuses[..3] == [200; 3] && statuses[3] >= 400, "{statuses:?}");
    wait::until("the audit trail has both names", || {
        let trail = anna.get("/admin/v1/audit").body;
        let by_both = |entry: &&Value| entry["operator"] == "anna" && entry["approver"] == "ben";
        list(&trail, "entries").iter().filter(by_both).count() == 3
    });
}

#[test]
fn a_script_sets_bands_keeps_a_halt_repeats_a_deposit_of_shares_and_reads_why_it_was_rejected() {
    let venue = Venue::start("");
    let operator = venue.operator(1, "anna");
    venue.done("trust", json!({}));
    let customer = venue.customer(1, &venue.create("users:1", &[("USD", "100000")]).1);
    let place = |order| post(&customer, "/v1/order", &order);
    venue.done("instruments/bands", json!({ "symbol": "AMZN", "low": "100", "high": "300", "collar": "0" }));
    assert_eq!(place(order("AMZN", "buy", "1", "99.00")).body["code"], "outsideBands");

    let shares = |kind, id, amount| {
        let movement =
            json!({ "type": kind, "account": "users:1", "asset": "AMZN", "amount": amount, "id": id });
        instruct(&operator, "movements", movement)
    };
    (0..2).for_each(|_| assert_eq!(shares("deposit", "gift", "5").status, 200));
    assert_eq!(shares("deposit", "gift", "6").body["reason"], "idReused");
    assert_eq!(shares("withdrawal", "all", "6").body["reason"], "insufficientShares");

    let seller = venue.customer(1, &venue.create("users:2", &[("USD", "100000")]).1);
    assert_eq!(post(&seller, "/v1/order", &order("AMZN", "buy", "1", "200.00")).status, 201);
    assert_eq!(place(order("AMZN", "sell", "1", "200.00")).body["filledQuantity"], "1");
    let take_profit = json!({ "symbol": "AMZN", "side": "sell", "quantity": "1", "orderType": "stop", "stopPrice": "250.00" });
    assert_eq!(place(take_profit).body["code"], "stopPriceReached");

    venue.done("instruments/phase", json!({ "symbol": "AMZN", "phase": "halted" }));
    instruct(&operator, "instruments/phase", json!({ "phase": "continuous", "keepHalts": true }));
    assert_eq!(place(order("AMZN", "buy", "1", "200.00")).body["code"], "tradingPhase");
}

#[test]
fn a_bot_retries_a_mass_cancel_elsewhere_and_sees_reasons_and_listed_instruments() {
    let venue = Venue::start("");
    for web in [1, 2] {
        assert_eq!(instruct(&venue.operator(web, "anna"), "trust", json!({})).status, 200);
    }
    let token = venue.create("users:1", &[("USD", "100000")]).1;
    let (here, there) = (venue.customer(1, &token), venue.customer(2, &token));
    let bid = || {
        post(&here, "/v1/order", &order("AMZN", "buy", "1", "200.00")).body["id"].as_str().unwrap().to_owned()
    };
    let cancel_all = |node: &HttpClient, query: &str| {
        let mut answer = None;
        wait::until("an answer", || {
            answer.insert(node.request("DELETE", &format!("/v1/order{query}"), Some("once"), "")).status
                != 503
        });
        answer.unwrap().body
    };
    let old = bid();
    assert_eq!(cancel_all(&here, "?symbol=AMZN")["cancelled"], 1);
    let new = bid();
    assert_eq!(cancel_all(&there, "?symbol=AMZN")["cancelled"], 1);
    assert_eq!(cancel_all(&there, "")["code"], "idempotencyKeyReused");
    assert_eq!(here.get(&format!("/v1/order/{old}")).body["cancelReason"], "massCancel");
    assert_eq!(here.get(&format!("/v1/order/{new}")).body["status"], "new");
    let market = json!({ "symbol": "AMZN", "side": "buy", "quantity": "1", "price": "200.00", "timeInForce": "immediateOrCancel" });
    assert_eq!(post(&here, "/v1/order", &market).body["cancelReason"], "immediateRemainder");

    venue.done("instruments/change", json!({ "symbol": "AMZN", "delisted": true }));
    for (path, field) in [("instruments", "instruments"), ("ticker", "tickers")] {
        let count = |query: &str| list(&here.get(&format!("/v1/marketdata/{path}{query}")).body, field).len();
        wait::until("AMZN is left out", || count("?includeDelisted=false") + 1 == count(""));
    }
    let instruments =
        |query: &str| here.get(&format!("/v1/marketdata/instruments?includeDelisted=false{query}"));
    assert_eq!(instruments("&unknown=1&unknown=2").body, instruments("").body);
    assert_eq!(instruments("&includeDelisted=true").body["code"], "repeatedField");
    let overview = venue.operator(1, "anna").get("/admin/v1/overview").body;
    let participants =
        list(&overview, "limits").iter().find(|limit| limit["name"] == "participants").cloned();
    assert!(participants.is_none_or(|limit| limit["used"].as_u64() < Some(100)), "{overview}");
}
