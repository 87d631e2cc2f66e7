//! The OpenAPI document agrees with the service. The checks that need `jsonschema` or `schemathesis` (both from PyPI) are skipped
//! without them.

use crate::support::world::{TOKEN, World, json_of, pause};
use payments::database::Connection;
use serde_json::{Value, json};
use std::cell::RefCell;
use std::collections::BTreeSet;
use std::process::Command;
use test_support::skip::{has, needs};
use test_support::wait::Deadline;

/// Reads the components and a list of `[name, schema, instance]`, and prints every violation.
const VALIDATOR: &str = r#"
import json, sys
from jsonschema import Draft202012Validator as Validator
components, cases = json.load(open(sys.argv[1]))
for name, schema, instance in cases:
    Validator.check_schema(schema)
    validator = Validator({**schema, "components": components}, format_checker=Validator.FORMAT_CHECKER)
    for error in validator.iter_errors(instance):
        print(f"{name}: {error.json_path}: {error.message}")
"#;

/// A request that fits its schema can still break a rule between fields (400), such as the decimals of a currency.
const SCHEMATHESIS_RULES: &str = r#"
max-redirects = 0
[checks]
positive_data_acceptance.expected-statuses = ["2xx", "400", "404", "422"]
"#;

/// The service, and the exchanges that are to be validated against its document.
struct Session {
    world: World,
    document: Value,
    cases: RefCell<Vec<Value>>,
    /// The operations that have succeeded.
    covered: RefCell<BTreeSet<String>>,
}

fn entries(object: &Value) -> impl Iterator<Item = (&String, &Value)> {
    object.as_object().into_iter().flatten()
}

fn operations(document: &Value) -> impl Iterator<Item = (String, &Value)> {
    entries(&document["paths"]).flat_map(|(path, methods)| {
        entries(methods)
            .map(move |(method, operation)| (format!("{} {path}", method.to_uppercase()), operation))
    })
}

/// The published schemas allow new fields. These do not, so that an undocumented field is noticed.
fn close(schema: &mut Value) {
    match schema {
        Value::Object(fields) => {
            fields.values_mut().for_each(close);
            if fields.contains_key("properties") && fields.contains_key("required") {
                fields.insert("additionalProperties".to_owned(), false.into());
            }
        }
        Value::Array(items) => items.iter_mut().for_each(close),
        _ => {}
    }
}

impl Session {
    async fn start() -> Self {
        let settings = "[pay_out]\nafter = \"0d\"\n[commission]\naccount = \"market\"\nshare = \"10%\"\n";
        let mut world = World::start(&[], settings).await;
        world.stop(1);
        let path = world.directory.path().join("payments.toml");
        let settings = std::fs::read_to_string(&path).unwrap();
        std::fs::write(&path, format!("admin_callers = [\"shop\"]\n{settings}")).unwrap();
        world.restart(1);
        world.open_accounts(&["alice", "bob", "market"]).await;
        let document = world.get("/v1/openapi.json").await;
        Self { world, document, cases: RefCell::default(), covered: RefCell::default() }
    }

    fn expect(&self, name: &str, schema: &Value, instance: &Value) {
        assert!(schema.is_object(), "{name} is not documented: {instance}");
        self.cases.borrow_mut().push(json!([name, schema, instance]));
    }

    /// Sends a request to an operation such as `GET /v1/checkouts/{id}`, and records its response for validation.
    async fn send(&self, name: &str, id: &str, headers: &[(&str, &str)], body: String) -> (u16, Value) {
        let (method, target) = name.split_once(' ').unwrap();
        let template = target.split('?').next().unwrap();
        let path = ["{id}", "{account}", "{provider}"]
            .iter()
            .fold(target.to_owned(), |path, slot| path.replace(slot, id));
        let url = format!("http://{}{path}", self.world.service);
        let (response, headers) =
            self.world.http.send_for_headers(method, &url, headers, body).await.unwrap();
        let (status, body) = (response.status, json_of(&response));
        let documented =
            &self.document["paths"][template][method.to_lowercase()]["responses"][status.to_string()];
        assert!(documented.is_object(), "{name} has no response {status}: {body}");
        for (header, _) in entries(&documented["headers"]) {
            assert!(headers.contains_key(header), "{name}: {status} lacks {header}");
        }
        if !response.body.is_empty() {
            let media_type = headers["content-type"].to_str().unwrap().split(';').next().unwrap();
            let instance = if media_type.ends_with("json") {
                body.clone()
            } else {
                String::from_utf8_lossy(&response.body).into()
            };
            self.expect(
                &format!("{name}: {status} {media_type}"),
                &documented["content"][media_type]["schema"],
                &instance,
            );
        }
        if status < 400 {
            self.covered.borrow_mut().insert(format!("{method} {template}"));
        }
        (status, body)
    }

    /// A request of the shop, which must get this status.
    async fn call(&self, name: &str, id: &str, body: &Value, expected: u16) -> Value {
        let text = if body.is_null() { String::new() } else { body.to_string() };
        let (status, answer) =
            self.send(name, id, &[("authorization", &format!("Bearer {TOKEN}"))], text).await;
        assert_eq!(status, expected, "{name}: {answer}");
        answer
    }

    async fn get(&self, path: &str, id: &str) -> Value {
        self.call(&format!("GET {path}"), id, &Value::Null, 200).await
    }

    fn example(&self, path: &str) -> Value {
        self.document["paths"][path]["post"]["requestBody"]["content"]["application/json"]["example"].clone()
    }

    /// Posts the document's own example.
    async fn post(&self, path: &str, id: &str, expected: u16) -> Value {
        self.call(&format!("POST {path}"), id, &self.example(path), expected).await
    }

    /// The bodies of the webhooks for shops.
    fn events(&self) -> Vec<Value> {
        let mut database =
            Connection::open(self.world.directory.path().join("payments.db").to_str().unwrap()).unwrap();
        let rows = database.query("SELECT content FROM shop_event", &[]).unwrap();
        rows.iter().map(|row| serde_json::from_str(&row.get::<String>("content").unwrap()).unwrap()).collect()
    }

    async fn wait_for_event(&self, kind: &str) -> Value {
        let deadline = Deadline::start();
        while deadline.is_ahead() {
            if let Some(event) = self.events().into_iter().find(|event| event["type"] == kind) {
                return event["data"].clone();
            }
            pause().await;
        }
        panic!("there is no event {kind}: {}", self.world.log());
    }

    /// Runs the examples of the document: a payment, a refund, onboarding, a pay-out and a reversal.
    async fn run_examples(&self) {
        self.post("/v1/payments", "", 201).await;
        let path = self.world.payment_path("c-1").await;
        while self.world.ask("GET", &path, "").await.status != 303 {
            pause().await;
        }
        self.call("GET /pay/{id}", &path["/pay/".len()..], &Value::Null, 303).await;
        while !self.world.pay("c-1").await {
            pause().await;
        }
        self.wait_for_event("payment_order.succeeded").await;
        self.post("/v1/payments/{id}/refunds", "o-1", 201).await;
        self.wait_for_event("refund.done").await;
        let link = self.post("/v1/accounts/{account}/onboarding", "alice", 201).await;
        self.get("/v1/accounts/{account}", "alice").await;
        self.world.http.send("POST", link["url"].as_str().unwrap(), &[], String::new()).await.unwrap();
        self.wait_for_event("account.updated").await;
        self.post("/v1/pay-outs", "", 201).await;
        self.wait_for_event("pay_out.paid").await;
        self.post("/v1/pay-outs/{id}/reversals", "p-1", 201).await;
        self.wait_for_event("reversal.done").await;
    }

    fn validate(&self) {
        if !has("jsonschema (pip install jsonschema)", "python3", &["-c", "import jsonschema"]) {
            return;
        }
        let mut components = self.document["components"].clone();
        close(&mut components);
        let path = self.world.directory.path().join("cases.json");
        std::fs::write(&path, json!([components, *self.cases.borrow()]).to_string()).unwrap();
        let output = Command::new("python3").args(["-c", VALIDATOR]).arg(path).output().unwrap();
        let violations = String::from_utf8_lossy(&output.stdout);
        assert!(
            output.status.success() && violations.is_empty(),
            "{violations}{}",
            String::from_utf8_lossy(&output.stderr)
        );
    }
}

#[tokio::test]
async fn examples_responses_and_webhooks_fit_their_schemas() {
    let session = Session::start().await;
    let world = &session.world;
    session.run_examples().await;
    for (path, id) in [
        ("/v1/payments", ""),
        ("/v1/payments/{id}/refunds", "o-1"),
        ("/v1/pay-outs", ""),
        ("/v1/pay-outs/{id}/reversals", "p-1"),
    ] {
        session.post(path, id, 200).await;
    }
    assert_eq!(session.post("/v1/checkouts/{id}/cancel", "c-1", 422).await["code"], "alreadyPaid");
    let order =
        json!({"payment_order_id": "o-2", "seller_account": "bob", "amount": "500", "currency": "JPY"});
    session
        .call("POST /v1/payments", "", &json!({"checkout_id": "c-2", "payment_orders": [order]}), 201)
        .await;
    session.post("/v1/checkouts/{id}/cancel", "c-2", 200).await;
    world.sell("c-3", "bob", "5.00", json!({"hold": true})).await;
    for status in [201, 200] {
        session.post("/v1/payments/{id}/releases", "c-3-0", status).await;
    }
    session.wait_for_event("payment_order.released").await;
    let path = session.world.payment_path("c-1").await;
    session.call("GET /return/{id}", &path["/pay/".len()..], &Value::Null, 303).await;
    let too_much = json!({"pay_out_id": "p-2", "account": "alice", "amount": "900", "currency": "EUR"});
    session.call("POST /v1/pay-outs", "", &too_much, 201).await;
    session.wait_for_event("pay_out.refused").await;

    // The dispute exceeds what the seller has left.
    world.decide(&world.payment_of("c-1"), "open").await;
    let dispute = session.wait_for_event("dispute.evidence_due").await;
    let dispute = dispute["dispute_id"].as_str().unwrap();
    while session.get("/v1/accounts/{account}", "alice").await["debts"] == json!([]) {
        pause().await;
    }
    session.get("/v1/disputes/{id}", dispute).await;
    world.decide(dispute, "won").await;
    session.wait_for_event("dispute.won").await;
    for (path, id) in [
        ("/v1/checkouts?limit=1", ""),
        ("/v1/checkouts?status=PAID&before=c-2", ""),
        ("/v1/checkouts/{id}", "c-1"),
        ("/v1/payments/{id}", "c-2"),
        ("/v1/payments/{id}", "o-1"),
        ("/v1/payment-orders/{id}", "o-1"),
        ("/v1/pay-outs/{id}", "p-1"),
        ("/v1/disputes/{id}", dispute),
        ("/v1/accounts/{account}", "bob"),
        ("/v1/accounts/{account}/statement", "alice"),
        ("/v1/accounts/{account}/statement?currency=EUR&from=2020-01-01&limit=1", "alice"),
        ("/pay/{id}", "c-2"),
        ("/v1/openapi.json", ""),
    ] {
        session.get(path, id).await;
    }
    let event = json!({"id": "evt_x", "type": "other", "data": {"object": {}}}).to_string();
    let now = payments::time::Time(std::time::UNIX_EPOCH.elapsed().unwrap().as_millis().try_into().unwrap());
    let signature =
        payments::provider::signature::sign(crate::support::world::HOOK_SECRET, event.as_bytes(), now);
    session.send("POST /v1/webhooks/{provider}", "sandbox", &[("stripe-signature", &signature)], event).await;

    for (name, operation) in operations(&session.document) {
        assert!(session.covered.borrow().contains(&name), "{name} has never succeeded in this test");
        let parts =
            entries(&operation["responses"]).map(|(_, response)| response).chain([&operation["requestBody"]]);
        for (_, content) in parts.flat_map(|part| entries(&part["content"])) {
            if let Some(example) = content.get("example") {
                session.expect(&format!("{name}: example"), &content["schema"], example);
            }
        }
    }
    for event in session.events() {
        let kind = event["type"].as_str().unwrap();
        let mut schema = session.document["webhooks"][kind]["post"]["requestBody"]["content"]["application/json"]["schema"].clone();
        close(&mut schema);
        session.expect(kind, &schema, &event);
    }
    session.validate();
}

#[tokio::test]
async fn every_operation_rejects_bad_requests_with_a_documented_problem() {
    let session = Session::start().await;
    let token = format!("Bearer {TOKEN}");
    for (name, operation) in operations(&session.document) {
        let code = async |id: &str, headers: &[(&str, &str)], body: String| {
            session.send(&name, id, headers, body).await.1["code"].as_str().map(str::to_owned)
        };
        let (shop, needs_token) = ([("authorization", token.as_str())], operation.get("security").is_none());
        assert_eq!(
            code("x", &[], String::new()).await.as_deref() == Some("unauthorized"),
            needs_token,
            "{name}"
        );
        code("x", &shop, "{}".to_owned()).await;
        if name.contains('{') {
            assert_eq!(
                code("%FF", &shop, String::new()).await.as_deref(),
                Some("malformedRequest"),
                "{name}"
            );
        }
        if operation.get("requestBody").is_some() {
            assert_eq!(
                code("x", &shop, " ".repeat((256 << 10) + 1)).await.as_deref(),
                Some("bodyTooLarge"),
                "{name}"
            );
        }
    }
    session.validate();
}

#[tokio::test]
async fn schemathesis_finds_no_difference() {
    if !has(needs::SCHEMATHESIS, "schemathesis", &["--version"]) {
        return;
    }
    let session = Session::start().await;
    session.run_examples().await;
    let home = session.world.directory.path();
    std::fs::write(home.join("rules.toml"), SCHEMATHESIS_RULES).unwrap();
    let tested = Command::new("schemathesis")
        .current_dir(home)
        .args([
            "--config-file",
            "rules.toml",
            "run",
            &format!("http://{}/v1/openapi.json", session.world.service),
        ])
        .args(["--header", &format!("Authorization: Bearer {TOKEN}")])
        .args(["--max-examples", "10", "--seed", "1", "--phases", "examples,coverage,fuzzing"])
        // The buyers' pages redirect to other hosts.
        .args(["--include-path-regex", "^/v1/"])
        .output()
        .unwrap();
    assert!(
        tested.status.success(),
        "{}{}",
        String::from_utf8_lossy(&tested.stdout),
        String::from_utf8_lossy(&tested.stderr)
    );
}
