//! The service with a provider that is not ours: the Stripe part of `emulate`, an npm package. A proxy between the two
//! loses, repeats, delays and reorders. Skipped where npm is not installed or cannot reach its registry.

use crate::support::world;
use crate::support::world::{HOOK_SECRET, World, free_address, json_of, pause};
use axum::Router;
use axum::body::Bytes;
use axum::extract::State;
use axum::http::{HeaderMap, Method, StatusCode, Uri};
use axum::response::{IntoResponse, Response};
use http_common::client::HttpClient;
use payments::money::Amount;
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::sync::{Arc, Mutex};
use std::time::Duration;
use test_support::skip::skip;
use test_support::wait::Deadline;

const PACKAGE: &str = "emulate@0.11.2";
const PAYMENTS: usize = 25;

/// Starts the emulator at a port of this host only, which its own command cannot.
const SCRIPT: &str = r#"
import net from "node:net";
const listen = net.Server.prototype.listen;
net.Server.prototype.listen = function (port) { return listen.call(this, port, "127.0.0.1"); };
const { createEmulator } = await import("emulate");
const [port, url, hook, secret] = process.argv.slice(2);
await createEmulator({
  service: "stripe", port: Number(port), baseUrl: url,
  seed: { stripe: { products: [{ id: "prod_1", name: "an order" }], webhooks: [{ url: hook, events: ["*"], secret }] } },
});
"#;

struct Emulator(Child);

impl Drop for Emulator {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// Installs the package into a folder of this test. Skips the test if that is impossible.
#[expect(clippy::print_stderr, reason = "npm says why it has failed")]
fn install(directory: &Path) -> Option<()> {
    let mut npm = Command::new("npm");
    npm.args(["install", "--no-audit", "--no-fund", "--ignore-scripts", "--prefix", "."]).arg(PACKAGE);
    match npm.current_dir(directory).stdin(Stdio::null()).output() {
        Err(_) => skip("npm (apt-get install npm)"),
        Ok(output) if !output.status.success() => {
            eprintln!("{}", String::from_utf8_lossy(&output.stderr));
            skip(&format!("the npm package {PACKAGE} (npm must reach its registry)"));
        }
        Ok(_) => return Some(()),
    }
    None
}

/// Status and body by idempotency key.
type KnownAnswers = BTreeMap<String, (StatusCode, Vec<u8>)>;

/// Stands between the service and the emulator, in both directions.
#[derive(Clone)]
struct Proxy {
    http: HttpClient,
    emulator: String,
    service: String,
    random: Arc<Mutex<SmallRng>>,
    /// Answers by idempotency key, which the emulator does not know.
    answers: Arc<tokio::sync::Mutex<KnownAnswers>>,
}

impl Proxy {
    fn happens(&self, probability: f64) -> bool {
        self.random.lock().unwrap().random_bool(probability)
    }

    async fn delay(&self) {
        let milliseconds = self.random.lock().unwrap().random_range(0..400);
        tokio::time::sleep(Duration::from_millis(milliseconds)).await;
    }

    async fn forward(&self, method: &Method, path: &str, body: String) -> (StatusCode, Vec<u8>) {
        let headers =
            [("authorization", "Bearer sk_test_1"), ("content-type", "application/x-www-form-urlencoded")];
        let url = format!("http://{}{path}", self.emulator);
        let answer = self.http.send(method.as_str(), &url, &headers, body).await.unwrap();
        (StatusCode::from_u16(answer.status).unwrap(), answer.body)
    }

    /// The emulator takes stored prices only, where Stripe also takes the price itself.
    async fn with_prices(&self, body: &str) -> String {
        let form: BTreeMap<String, String> = form_urlencoded::parse(body.as_bytes()).into_owned().collect();
        let is_item = |name: &str| name.starts_with("line_items");
        let mut pairs: Vec<(String, String)> = form
            .iter()
            .filter(|(name, _)| !is_item(name))
            .map(|(name, value)| (name.clone(), value.clone()))
            .collect();
        for index in 0.. {
            let field = |name: &str| form.get(&format!("line_items[{index}][price_data][{name}]"));
            let (Some(currency), Some(amount)) = (field("currency"), field("unit_amount")) else { break };
            let price = format!("product=prod_1&currency={currency}&unit_amount={amount}");
            let (_, price) = self.forward(&Method::POST, "/v1/prices", price).await;
            let price: Value = serde_json::from_slice(&price).unwrap();
            let item = format!("line_items[{index}]");
            pairs.push((format!("{item}[price]"), price["id"].as_str().unwrap().to_owned()));
            pairs.push((format!("{item}[quantity]"), "1".to_owned()));
        }
        form_urlencoded::Serializer::new(String::new()).extend_pairs(pairs).finish()
    }

    async fn execute(
        &self,
        method: &Method,
        path: &str,
        key: Option<&str>,
        body: &str,
    ) -> (StatusCode, Vec<u8>) {
        let mut answers = self.answers.lock().await;
        if let Some(known) = key.and_then(|key| answers.get(key)) {
            return known.clone();
        }
        let is_session = *method == Method::POST && path == "/v1/checkout/sessions";
        let body = if is_session { self.with_prices(body).await } else { body.to_owned() };
        let answer = self.forward(method, path, body).await;
        if let Some(key) = key {
            answers.insert(key.to_owned(), answer.clone());
        }
        answer
    }
}

/// A request of the service.
async fn request(
    State(proxy): State<Proxy>,
    method: Method,
    uri: Uri,
    headers: HeaderMap,
    body: Bytes,
) -> Response {
    let path = uri.path_and_query().map_or("/", |path| path.as_str());
    if proxy.happens(0.1) {
        return StatusCode::BAD_GATEWAY.into_response();
    }
    let key = headers.get("Idempotency-Key").and_then(|key| key.to_str().ok());
    let body = String::from_utf8_lossy(&body).into_owned();
    if proxy.happens(0.2) {
        proxy.delay().await;
    }
    let times = if proxy.happens(0.1) { 2 } else { 1 };
    let mut answer = (StatusCode::BAD_GATEWAY, Vec::new());
    for _ in 0..times {
        answer = proxy.execute(&method, path, key, &body).await;
    }
    if proxy.happens(0.1) { StatusCode::GATEWAY_TIMEOUT.into_response() } else { answer.into_response() }
}

/// A webhook of the emulator. They are delayed each by itself, so they come in another order.
async fn webhook(State(proxy): State<Proxy>, headers: HeaderMap, body: Bytes) -> StatusCode {
    let signature = headers.get("Stripe-Signature").and_then(|value| value.to_str().ok()).unwrap_or_default();
    let (signature, body) = (signature.to_owned(), String::from_utf8_lossy(&body).into_owned());
    let times = match proxy.random.lock().unwrap().random_range(0..10) {
        0 | 1 => 0,
        2 | 3 => 2,
        _ => 1,
    };
    for _ in 0..times {
        let (proxy, signature, body) = (proxy.clone(), signature.clone(), body.clone());
        tokio::spawn(async move {
            proxy.delay().await;
            let url = format!("http://{}/v1/webhooks/sandbox", proxy.service);
            let headers = [("stripe-signature", signature.as_str()), ("content-type", "application/json")];
            if let Ok(answer) = proxy.http.send("POST", &url, &headers, body).await {
                assert!(matches!(answer.status, 204 | 503), "{} {}", answer.status, json_of(&answer));
            }
        });
    }
    StatusCode::OK
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_foreign_provider_behind_a_bad_network_charges_each_buyer_once() {
    let directory = tempfile::tempdir().unwrap();
    if install(directory.path()).is_none() {
        return;
    }
    let [emulator, service, sandbox] = [free_address(), free_address(), free_address()];
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    let proxy = Proxy {
        http: HttpClient::new().unwrap(),
        emulator: emulator.clone(),
        service: service.clone(),
        random: Arc::new(Mutex::new(SmallRng::seed_from_u64(1))),
        answers: Arc::default(),
    };
    let router =
        Router::new().route("/hook", axum::routing::post(webhook)).fallback(request).with_state(proxy);
    tokio::spawn(async move { axum::serve(listener, router).await });

    std::fs::write(directory.path().join("start.mjs"), SCRIPT).unwrap();
    let port = emulator.rsplit(':').next().unwrap();
    let (url, hook) = (format!("http://{emulator}"), format!("http://{address}/hook"));
    let node = Command::new("node")
        .args(["start.mjs", port, &url, &hook, HOOK_SECRET])
        .current_dir(directory.path())
        .stdin(Stdio::null())
        .spawn();
    let _emulator = Emulator(node.unwrap());
    let http = HttpClient::new().unwrap();
    let deadline = Deadline::start();
    loop {
        if http.send("GET", &format!("{url}/v1/prices"), &[], String::new()).await.is_ok() {
            break;
        }
        assert!(deadline.is_ahead(), "the emulator does not start");
        pause().await;
    }

    let mut world =
        World::start_with([service, sandbox, format!("http://{address}")], "payments.db", &[], "").await;
    world.open_accounts(&["alice", "bob"]).await;
    for index in 0..PAYMENTS {
        let order = |name: &str, seller: &str, price: String| json!({"payment_order_id": format!("c-{index}-{name}"), "seller_account": seller, "amount": price, "currency": "EUR"});
        let orders = [order("a", "alice", format!("{}.50", index + 1)), order("b", "bob", "1.00".to_owned())];
        let body = json!({"checkout_id": format!("c-{index}"), "payment_orders": orders}).to_string();
        assert_eq!(world.ask("POST", "/v1/payments", &body).await.status, 201);
    }
    let mut open: Vec<usize> = (0..PAYMENTS).collect();
    let mut pages = BTreeMap::new();
    let deadline = Deadline::start();
    for round in 0.. {
        assert!(
            deadline.is_ahead(),
            "{open:?} are stuck: {}",
            world.output(&["show", &format!("c-{}", open[0])])
        );
        if round == 3 {
            world.stop(1);
            world.restart(1);
        }
        for index in open.clone() {
            let id = format!("c-{index}");
            if world.get(&format!("/v1/payments/{id}")).await["is_payment_done"] == true {
                open.retain(|other| *other != index);
                continue;
            }
            if let Entry::Vacant(page_of) = pages.entry(index) {
                // The buyer goes to the hosted page that the service names, and presses its button.
                let shown = world.output(&["show", &id]);
                let open = shown.lines().find(|line| line.contains(" OPEN cs_")).unwrap_or_default();
                if let Some(token) =
                    open.split_whitespace().find(|word| word.starts_with("cs_")).map(str::to_owned)
                {
                    let page = format!("{url}/checkout/{token}");
                    let answer =
                        http.send("POST", &format!("{page}/complete"), &[], String::new()).await.unwrap();
                    assert_eq!(answer.status, 302, "{}", String::from_utf8_lossy(&answer.body));
                    page_of.insert(token);
                }
            }
            if round % 5 == 4 {
                // An operator does not wait for the next attempt.
                world.output(&["resend", &id]);
            }
        }
        if open.is_empty() {
            break;
        }
        pause().await;
    }
    let expected: Amount = (0..PAYMENTS).map(|index| world::amount(&format!("{}.50", index + 1))).sum();
    assert_eq!(world.balance("alice").await, expected);
    assert_eq!(world.balance("bob").await, world::amount(&PAYMENTS.to_string()));
    // Each buyer could pay at one page only.
    let answer = http.send("GET", &format!("{url}/v1/checkout/sessions?limit=100"), &[], String::new()).await;
    let sessions = json_of(&answer.unwrap());
    let paid =
        sessions["data"].as_array().unwrap().iter().filter(|session| session["payment_status"] == "paid");
    assert_eq!(paid.count(), PAYMENTS, "{sessions:#}");
}
