//! What a market does when a request leaves something out: it executes nothing twice, shows nothing stale, and changes
//! nothing else.

use crate::administration::{Venue, order, post};
use crate::support::web::HttpClient;
use crate::web_api::code;
use crate::web_bots::with;
use launcher::token_of;
use serde_json::{Value, json};

fn console(venue: &Venue, command: &str) -> String {
    let words: Vec<_> =
        command.split(' ').chain(["--by", "anna", "--why", "test", "--yes", "--patience", "60"]).collect();
    venue.0.cluster.console(&words).unwrap()
}

#[test]
fn an_order_needs_an_id_which_outlasts_the_day_at_every_node() {
    let venue = Venue::start("");
    let (_, token) = venue.trust_and_create("ann");
    let [here, there] = [1, 2].map(|web| venue.customer(web, &token));
    let bid = order("AMZN", "buy", "1", "10");
    let unnamed = here.try_verbatim("POST", "/v1/order", None, &bid.to_string()).unwrap();
    assert_eq!((code(&unnamed), unnamed.text("field")), ((400, "missingField"), "clientOrderId"));

    let named = with(bid.clone(), &json!({ "clientOrderId": "once" }));
    let first = post(&here, "/v1/order", &named);
    for command in ["phase closed --all", "end-day", "phase continuous --all"] {
        console(&venue, command);
    }
    for client in [&here, &there] {
        let again = post(client, "/v1/order", &named);
        assert_eq!(
            (again.status, again.text("id"), again.text("status")),
            (200, first.text("id"), "expired")
        );
    }
    assert_eq!(post(&there, "/v1/order", &bid).status, 201);
}

#[test]
fn a_read_at_one_node_includes_what_another_has_acknowledged() {
    let venue = Venue::start("");
    let (_, token) = venue.trust_and_create("ann");
    venue.create("bob", &[]);
    let [here, there] = [1, 2].map(|web| venue.customer(web, &token));
    for paid in 1..=50 {
        let transfer = json!({ "from_account": "ann", "to_account": "bob", "amount": "1", "currency": "USD", "transaction_id": format!("t{paid}") });
        assert!(post(&here, "/v1/wallet/balance_transfer", &transfer).status < 300);
        let account = there.get("/v1/wallet/accounts/ann").body;
        assert_eq!(account["balances"][0]["available"], format!("{}.000000", 1_000 - paid));
    }
    assert_eq!(post(&here, "/v1/order", &order("AMZN", "buy", "1", "10")).status, 201);
    assert_eq!(there.get("/v1/order").body["orders"].as_array().unwrap().len(), 1);
    assert_eq!(there.get("/v1/order?consistent=false").status, 200);
    assert_eq!(code(&there.get("/v1/order?consistent=maybe")), (400, "invalidField"));
}

#[test]
fn postings_list_deposits_and_a_date_that_would_not_count_is_rejected() {
    let venue = Venue::start("");
    let member = venue.customer(1, &token_of(1));
    let count =
        |query| member.get(&format!("/v1/wallet/postings{query}")).body["postings"].as_array().unwrap().len();
    assert!(count("") > 0 && count("?include=transfers") == 0);

    post(&member, "/v1/wallet/accounts", &json!({ "account": "shop" }));
    let dated = json!({
        "from_account": "2", "to_account": "shop", "amount": "1", "currency": "USD", "transaction_id": "t", "value_date": "2025-12-31",
    });
    let pay = || post(&member, "/v1/wallet/balance_transfer", &dated);
    assert_eq!((code(&pay()), pay().text("field")), ((403, "notPermitted"), "value_date"));
    console(&venue, "ledger-rights 2 --value-dates --custody");
    console(&venue, "ledger-rights 2 --credit");
    let rights = console(&venue, "ledger-rights 2 --revoke custody");
    assert!(rights.contains("take the ledger right custody"), "{rights}");
    assert!(pay().status < 300);
}

/// Sets all `fields` with their first values. Then gives each its second value alone, and checks that `shown` changes
/// in that field only.
fn walk(venue: &Venue, path: &str, required: &Value, fields: &Value, shown: impl Fn(&HttpClient) -> Value) {
    let fields = fields.as_object().unwrap();
    let operator = venue.operator(1, "anna");
    let all = fields.iter().map(|(name, values)| (name.clone(), values[0].clone())).collect();
    venue.done(path, with(required.clone(), &all));
    for (name, values) in fields {
        let mut expected = shown(&operator);
        venue.done(path, with(required.clone(), &json!({ name: values[1] })));
        let after = shown(&operator);
        assert_ne!(after[name], expected[name], "{path}: {name}");
        expected[name] = after[name].clone();
        assert_eq!(after, expected, "{path}: {name}");
    }
}

#[test]
fn an_optional_field_changes_only_itself() {
    let venue = Venue::start("");
    let (ann, _) = venue.trust_and_create("ann");
    let get = |operator: &HttpClient, path: &str| operator.get(&format!("/admin/v1/{path}")).body;
    let limits = json!({
        "orderQuantity": ["1", "2"], "orderValue": ["3", "4"], "position": ["5", "0"], "dayVolume": ["7", "8"], "openOrders": [9, 10],
    });
    walk(&venue, "accounts/limits", &json!({ "account": "ann", "symbol": "AMZN" }), &limits, |operator| {
        get(operator, &format!("participants/{ann}"))["accounts"][0]["limits"][0].clone()
    });
    walk(&venue, "customers/limits", &json!({ "symbol": "AMZN" }), &limits, |operator| {
        get(operator, "customers/terms")["limits"][0].clone()
    });
    let terms = json!({
        "accounts": [11, 12], "holdings": [13, 14], "openOrders": [15, 0], "holds": [17, 18], "keys": [19, 20],
        "selfTrade": ["decrement", "cancelBoth"],
    });
    walk(&venue, "customers/terms", &json!({}), &terms, |operator| {
        get(operator, "customers/terms")["terms"].clone()
    });

    let instrument = |operator: &HttpClient| {
        let all = get(operator, "instruments")["instruments"].as_array().unwrap().clone();
        all.into_iter().find(|found| found["symbol"] == "NEW").unwrap()
    };
    let fees = json!([{ "makerFee": "0.001", "takerFee": "0.002" }]);
    venue.done("instruments", json!({ "symbol": "NEW", "quote": "USD", "tick": "0.01", "lot": "1", "feeTiers": fees, "collar": "5" }));
    venue.done("instruments/change", json!({ "symbol": "NEW", "delisted": true }));
    let before = instrument(&venue.operator(1, "anna"));
    console(&venue, "market NEW");
    console(&venue, "bands NEW");
    // Its response shows that the web node has the console's commands.
    venue.done("customers/terms", json!({}));
    assert_eq!(instrument(&venue.operator(1, "anna")), before);
}
