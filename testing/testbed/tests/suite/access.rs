//! Walks through the routes of both APIs, as their own descriptions list them, and reads the audit trail.
//! These checks run on a cluster of `guards`.

use crate::administration::{instruct, post};
use crate::support::web::HttpClient;
use crate::web_bots::list;
use serde_json::{Value, json};
use test_support::wait;

/// The method, a path and the name of each operation in an OpenAPI document.
fn routes(client: &HttpClient, document: &str) -> Vec<(String, String, String)> {
    let (document, mut routes) = (client.get(document).body, Vec::new());
    for (path, operations) in document["paths"].as_object().unwrap() {
        let parts: Vec<_> =
            path.split('/').map(|part| if part.starts_with('{') { "1" } else { part }).collect();
        for (method, operation) in operations.as_object().unwrap() {
            let name = operation["operationId"].as_str().unwrap().to_owned();
            routes.push((method.to_uppercase(), parts.join("/"), name));
        }
    }
    routes
}

/// The status with which a request is denied, if it is. The body is empty, so no command is executed.
fn denial(client: &HttpClient, method: &str, path: &str) -> Option<u16> {
    Some(client.request_when_current(method, path, "").status).filter(|status| [401, 403].contains(status))
}

/// Only the operations that are listed here may be open to strangers or to a sign-up service.
pub(crate) fn walk_admin_routes(staff: &[HttpClient], signup: &HttpClient, customer: &HttpClient) {
    let public = ["signIn", "sendInstruction"];
    let for_signup = ["getOverview", "listInstruments", "newCustomer", "approve", "discard", "signOut"];
    let strangers = [None, customer.token.clone()].map(|token| HttpClient { token, ..signup.clone() });
    for (method, path, name) in routes(signup, "/admin/v1/openapi.json") {
        let needs_key = !public.contains(&name.as_str());
        for stranger in &strangers {
            assert_eq!(denial(stranger, &method, &path), needs_key.then_some(401), "{name}");
        }
        let needs_staff = needs_key && !for_signup.contains(&name.as_str());
        assert_eq!(denial(signup, &method, &path), needs_staff.then_some(403), "{name}");
        for operator in staff {
            assert_eq!(denial(operator, &method, &path), None, "{name}");
        }
    }
}

/// The scopes of which a key needs one for this route. A route that needs no key has none.
fn admitted_scopes(method: &str, path: &str) -> &'static [&'static str] {
    match path.split('/').nth(2).unwrap() {
        "marketdata" | "time" => &[],
        _ if method == "GET" => &["read"],
        // It needs two scopes, so no key with a single one is admitted.
        _ if path == "/v1/wallet/import_check" => &["read and transfer"],
        "order" | "participant" => &["trade"],
        "keys" => &["keys"],
        "funding" if path != "/v1/funding/deposits" => &["withdraw"],
        // The engine then checks the exact scope of each operation.
        "wallet" | "funding" => &["transfer", "withdraw", "manage"],
        _ => panic!("decide which scopes may call {method} {path}"),
    }
}

/// Calls every route with one key for each scope, without a token, and with tokens that are no valid keys.
pub(crate) fn walk_customer_routes(client: &HttpClient, keys: &[(&str, String)], invalid: [&str; 2]) {
    let with = |token: Option<&str>| HttpClient { token: token.map(str::to_owned), ..client.clone() };
    for (method, path, name) in routes(client, "/v1/openapi.json") {
        let admitted = admitted_scopes(&method, &path);
        let needs_key = !admitted.is_empty();
        for token in invalid.into_iter().map(Some).chain([None]) {
            assert_eq!(denial(&with(token), &method, &path), needs_key.then_some(401), "{name}");
        }
        for (scope, token) in keys {
            let answer = with(Some(token.as_str())).request_when_current(&method, &path, "");
            // Handlers answer 403 for other reasons too, such as an unverified participant.
            let lacks_scope = answer.status == 403 && answer.text("detail").contains("and this one has");
            assert_ne!(answer.status, 401, "{name} with {scope}");
            assert_eq!(
                lacks_scope,
                needs_key && !admitted.contains(scope),
                "{name} with {scope}: {answer:?}"
            );
        }
    }
}

/// Expects that money needs both operators, and that the operator `nodes` has returned `gateway-1`.
pub(crate) fn check_audit_trail(anna: &HttpClient, ben: &HttpClient) {
    let page = |query: &str| anna.get(&format!("/admin/v1/audit?{query}")).body;
    let command = |entry: &Value| entry["command"].as_str().unwrap().to_owned();
    wait::until("the supervisors have noted the return", || {
        !list(&page("kind=Return"), "entries").is_empty()
    });
    let of_nodes = page("operator=nodes");
    assert_eq!(list(&of_nodes, "entries").len(), 1, "{of_nodes}");
    assert!(command(&of_nodes["entries"][0]).starts_with("return node gateway-1"), "{of_nodes}");

    for (direction, amount, status) in [("deposit", "5", 200), ("withdrawal", "6", 422)] {
        let id = format!("wire-{amount}");
        let body =
            json!({ "type": direction, "account": "users:4", "asset": "USD", "amount": amount, "id": id });
        let path = format!("/admin/v1/approvals/{}", instruct(anna, "movements", body).text("approval"));
        assert_eq!(post(ben, &path, &json!({})).status, status);
    }
    let search = "operator=ben&kind=MoveMoney&limit=1";
    let newer = page(search);
    let older = page(&format!("{search}&before={}", newer["next"].as_str().unwrap()));
    for (found, id, outcome) in [(&newer, "wire-6", "rejected"), (&older, "wire-5", "done")] {
        let entry = &found["entries"][0];
        let fields = ["operator", "approver", "reason", "outcome"].map(|name| entry[name].as_str().unwrap());
        assert_eq!(fields, ["anna", "ben", "a test", outcome]);
        assert!(command(entry).ends_with(id), "{entry}");
    }
    let [first, last] = [&older, &newer].map(|found| found["entries"][0]["time"].as_u64().unwrap());
    for period in [format!("endTime={first}"), format!("startTime={}", last + 1)] {
        assert!(list(&page(&format!("{search}&{period}")), "entries").is_empty(), "{period}");
    }
}
