//! Every writing route of the web API is repeated with its key, after the state has moved on. The repetition must change
//! nothing. The routes come from the OpenAPI document, so a new one fails this test until it has a case.

use crate::support::wallet::{TREASURY, start, terms};
use crate::web_bots::{place, sell, with};
use launcher::{LocalPlan, Shape};
use serde_json::{Value, json};
use std::cell::RefCell;
use std::collections::BTreeSet;

/// The routes without a case here, by their prefix, with the reason.
const WITHOUT_CASE: [(&str, &str); 6] = [
    ("/v1/funding/", "the payment service answers them, and its tests repeat them with their ids"),
    ("/v1/keys", "a token is shown only once, so a repetition makes another key; a revocation is final"),
    ("/v1/order/cancelAllAfter", "its purpose is to be repeated"),
    ("/v1/wallet/import_check", "it only reads"),
    ("/v1/wallet/links/", "they need a second cluster: see `wallet_links`"),
    ("/v1/wallet/sent/", "they need a second cluster: see `wallet_links`"),
];

#[test]
fn a_repeated_write_changes_nothing() {
    let (_cluster, [key, _]) = start(LocalPlan::of(Shape::Development));
    let http = &key.client;
    let send = |method: &str, path: &str, key: Option<&str>, body: &Value| {
        let body = if body.is_null() { String::new() } else { body.to_string() };
        let answer = http.request(method, path, key, &body);
        assert!(answer.status < 300, "{method} {path} {body}: {answer:?}");
    };
    let state = || {
        let accounts = [TREASURY, "ann"].map(|account| {
            let account = key.read(&format!("/accounts/{account}"));
            json!([account["balances"], account["status"], account["metadata"]])
        });
        json!([http.get("/v1/participant/order").body["orders"], accounts])
    };
    let covered = RefCell::new(BTreeSet::new());
    // Sends a request, lets `between` move the state on, and sends it again. `parameter` is the value in its path.
    let repeat = |route: &str, parameter: &str, has_key: bool, body: Value, between: &dyn Fn()| {
        let (method, template) = route.split_once(' ').unwrap();
        let path: Vec<_> =
            template.split('/').map(|part| if part.starts_with('{') { parameter } else { part }).collect();
        let key = format!("key-{}", covered.borrow().len());
        send(method, &path.join("/"), has_key.then_some(&key), &body);
        between();
        let before = state();
        send(method, &path.join("/"), has_key.then_some(&key), &body);
        assert_eq!(state(), before, "{route}");
        covered.borrow_mut().insert(route.to_owned());
    };
    let order = |name: &str| {
        let placed = place(http, &with(sell("220", "5"), &json!({ "clientOrderId": name })));
        placed["id"].as_str().unwrap().to_owned()
    };
    let newer_order = || _ = place(http, &sell("230", "1"));
    let nothing = || {};
    let account =
        |route: &str, body: Value| send("POST", &format!("/v1/wallet/accounts/ann/{route}"), None, &body);

    repeat("POST /v1/wallet/accounts", "", false, json!({ "account": "ann" }), &nothing);
    repeat("POST /v1/order", "", true, sell("220", "1"), &nothing);
    let placed = json!({ "requests": [{ "place": with(sell("220", "1"), &json!({ "clientOrderId": "in a batch" })) }] });
    repeat("POST /v1/order/batch", "", false, placed, &nothing);
    for (route, is_named) in [("/v1/order/{id}", false), ("/v1/order/byClientOrderId/{clientOrderId}", true)]
    {
        let name = format!("changed-{is_named}");
        let id = order(&name);
        let later_change = || send("PUT", &format!("/v1/order/{id}"), None, &json!({ "quantity": "2" }));
        let parameter = if is_named { &name } else { &id };
        repeat(&format!("PUT {route}"), parameter, true, json!({ "quantity": "3" }), &later_change);
        repeat(&format!("DELETE {route}"), parameter, true, Value::Null, &newer_order);
    }
    repeat("DELETE /v1/participant/order/{id}", &order("one"), true, Value::Null, &newer_order);
    repeat("DELETE /v1/order", "", true, Value::Null, &newer_order);
    repeat("DELETE /v1/participant/order", "", true, Value::Null, &newer_order);
    repeat("POST /v1/participant/killSwitch", "", true, json!({ "on": true }), &|| {
        send("POST", "/v1/participant/killSwitch", None, &json!({ "on": false }));
        newer_order();
    });

    let pay = |id: &str| terms(id, TREASURY, "ann", 10);
    repeat("POST /v1/wallet/balance_transfer", "", false, pay("transfer"), &nothing);
    let legs = json!([{ "account": TREASURY, "amount": "-1" }, { "account": "ann", "amount": "1" }]);
    repeat("POST /v1/wallet/transfers", "", true, json!({ "currency": "USD", "legs": legs }), &nothing);
    repeat("POST /v1/wallet/bulk", "", false, json!({ "requests": [{ "transfer": pay("bulk") }] }), &nothing);
    let operations = json!([{ "transfer": pay("first") }, { "transfer": pay("second") }]);
    repeat("POST /v1/wallet/groups", "", false, json!({ "operations": operations }), &nothing);
    repeat("POST /v1/wallet/transfers/{transaction_id}/reverse", "transfer", false, json!({}), &nothing);
    repeat("DELETE /v1/wallet/transfers/{transaction_id}", "never-sent", false, Value::Null, &nothing);
    repeat("POST /v1/wallet/holds", "", false, pay("posted"), &|| _ = key.write("/holds", &pay("voided")));
    repeat("POST /v1/wallet/holds/{transaction_id}/post", "posted", true, json!({}), &nothing);
    repeat("POST /v1/wallet/holds/{transaction_id}/void", "voided", true, json!({}), &nothing);
    for (route, first, later) in [
        ("status", json!({ "status": "frozen" }), json!({ "status": "open" })),
        ("metadata", json!({ "metadata": { "tier": "1" } }), json!({ "metadata": { "tier": "2" } })),
        (
            "limits",
            json!({ "currency": "USD", "max_balance": "500" }),
            json!({ "currency": "USD", "max_balance": "900" }),
        ),
    ] {
        let later_change =
            || account(route, with(later.clone(), &json!({ "transaction_id": format!("later-{route}") })));
        repeat(&format!("POST /v1/wallet/accounts/{{account}}/{route}"), "ann", true, first, &later_change);
    }

    let document = http.get("/v1/openapi.json").body;
    for (path, methods) in document["paths"].as_object().unwrap() {
        for method in methods.as_object().unwrap().keys().filter(|method| *method != "get") {
            let route = format!("{} {path}", method.to_uppercase());
            let is_excused = WITHOUT_CASE.iter().any(|(prefix, _)| path.starts_with(prefix));
            assert!(covered.borrow().contains(&route) || is_excused, "add a case for {route}");
        }
    }
}
