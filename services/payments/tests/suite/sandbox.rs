//! The sandbox over HTTP: headers, faults, pages and the wallet. The provider's rules have their tests beside its code.

use crate::support::world::pause;
use payments::time::{Time, TimeSource};
use payments_sandbox::{Faults, PayOutSchedule, Settings};
use serde_json::{Value, json};
use std::net::SocketAddr;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};

const SESSIONS: &str = "/v1/checkout/sessions";
const SESSION: &str = "mode=payment&success_url=https://shop.example/{CHECKOUT_SESSION_ID}&cancel_url=https://shop.example/cart?a%22b\
    &line_items[0][quantity]=2&line_items[0][price_data][currency]=eur&line_items[0][price_data][unit_amount]=625\
    &line_items[0][price_data][product_data][name]=<script>Tea";
const JSON: &str = "Accept: application/json\r\n";

#[derive(Debug)]
struct Reply {
    status: u16,
    head: String,
    body: String,
}

impl Reply {
    fn header(&self, name: &str) -> Option<&str> {
        self.head.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(": "))
    }

    fn json(&self) -> Value {
        serde_json::from_str(&self.body).unwrap_or_else(|_| panic!("no JSON: {self:?}"))
    }

    fn text(&self, name: &str) -> String {
        self.json()[name].as_str().unwrap_or_else(|| panic!("no {name}: {self:?}")).to_owned()
    }
}

struct Sandbox {
    address: SocketAddr,
    /// Webhooks go here, and are never read.
    _webhooks: TcpListener,
}

impl Sandbox {
    async fn start(requests_per_second: u32, faults: Faults) -> Self {
        let webhooks = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let settings = Settings {
            key: "key".to_owned(),
            webhook_url: format!("http://{}/", webhooks.local_addr().unwrap()),
            webhook_secret: "secret".to_owned(),
            requests_per_second,
            pay_out_schedule: PayOutSchedule::Manual,
            faults,
        };
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let (address, clock) = (listener.local_addr().unwrap(), node::Clock::start());
        let clock = TimeSource::new(move || Time((clock.now().0 / 1_000_000) as i64));
        let (router, timers) = payments_sandbox::open(address, None, settings, clock).unwrap();
        tokio::spawn(timers);
        tokio::spawn(axum::serve(listener, router).into_future());
        Self { address, _webhooks: webhooks }
    }

    async fn send(&self, method: &str, path: &str, headers: &str, body: &str) -> Reply {
        let mut stream = TcpStream::connect(self.address).await.unwrap();
        let request = format!(
            "{method} {path} HTTP/1.1\r\nHost: sandbox\r\nConnection: close\r\nAuthorization: Bearer key\r\n{headers}\
             Content-Length: {}\r\n\r\n{body}",
            body.len()
        );
        stream.write_all(request.as_bytes()).await.unwrap();
        let mut text = String::new();
        stream.read_to_string(&mut text).await.unwrap();
        let (head, body) = text.split_once("\r\n\r\n").unwrap();
        Reply { status: head[9..12].parse().unwrap(), head: head.to_owned(), body: body.to_owned() }
    }

    async fn get(&self, path: &str) -> Reply {
        self.send("GET", path, "", "").await
    }
}

#[tokio::test]
async fn headers_tell_a_lost_request_from_a_stored_error() {
    let sandbox = Sandbox::start(0, Faults { lose: 1.0, ..Faults::default() }).await;
    let lost = sandbox.send("POST", SESSIONS, "Idempotency-Key: k\r\n", SESSION).await;
    assert_eq!((lost.status, lost.header("stripe-should-retry")), (503, Some("true")));

    let sandbox = Sandbox::start(0, Faults { repeat: 0.5, ..Faults::default() }).await;
    let mut outcomes = std::collections::BTreeSet::new();
    for key in 0..60 {
        let header = format!("Idempotency-Key: {key}\r\n");
        let first = sandbox.send("POST", SESSIONS, &header, SESSION).await;
        let second = loop {
            let reply = sandbox.send("POST", SESSIONS, &header, SESSION).await;
            if reply.status != 504 {
                break reply;
            }
        };
        assert_eq!([&first, &second].map(|reply| reply.header("idempotent-replayed")), [None, Some("true")]);
        assert_eq!(second.header("stripe-should-retry"), (second.status == 500).then_some("false"));
        outcomes.insert((first.status, second.status));
    }
    assert_eq!(Vec::from_iter(outcomes), [(200, 200), (500, 500), (504, 200)]);
}

#[tokio::test]
async fn the_rate_limit_applies_to_the_api_only() {
    let sandbox = Sandbox::start(1, Faults::default()).await;
    let limited = loop {
        let reply = sandbox.get("/v1/balance").await;
        if reply.status != 200 {
            break reply;
        }
    };
    assert_eq!((limited.status, &limited.json()["error"]["code"]), (429, &json!("rate_limit")));
    assert_eq!(sandbox.get("/dashboard").await.status, 200);
}

#[tokio::test]
async fn pages_show_names_as_text_and_lead_back_to_the_shop() {
    let sandbox = Sandbox::start(0, Faults::default()).await;
    let id = sandbox.send("POST", SESSIONS, "", SESSION).await.text("id");
    let path = format!("/hosted/{id}");
    let page = sandbox.get(&path).await.body;
    assert!(page.contains("&lt;script&gt;Tea<td>12.50 EUR"), "{page}");
    assert!(page.contains("<a href=\"https://shop.example/cart?a&quot;b\">Back</a>"), "{page}");
    let paid = sandbox.send("POST", &path, "", "result=pay").await;
    assert_eq!(paid.header("location"), Some(&*format!("https://shop.example/{id}")));
    let again = sandbox.send("POST", &path, "", "result=pay").await;
    assert_eq!(again.header("location"), paid.header("location"));
    assert!(sandbox.get(&path).await.body.contains("You have completed this page"));

    let form = "client_reference_id=<script>&amount=5000";
    let payment = sandbox.send("POST", "/dashboard/foreign-session", JSON, form).await.text("payment_intent");
    let refund = format!("/dashboard/payments/{payment}/refund");
    assert_eq!(sandbox.send("POST", &refund, "", "amount=1000").await.status, 303);
    assert_eq!(sandbox.send("POST", &refund, "", "amount=4001").await.status, 409);
    let page = sandbox.get("/dashboard").await.body;
    assert!(page.contains("&lt;script&gt; 50.00 EUR") && !page.contains("<script>"), "{page}");
    let paid_out = sandbox.send("POST", "/dashboard/pay-out", JSON, "").await.json();
    assert_eq!(paid_out["data"][0]["amount"], 1250 - 43 + 5000 - 100 - 1000);
}

#[tokio::test]
async fn a_hold_expires_as_in_a_cluster() {
    let sandbox = Sandbox::start(0, Faults::default()).await;
    for (account, overdraft) in [("clearing-sandbox", true), ("payments-held", false), ("alice", false)] {
        sandbox.send("POST", "/v1/wallet/accounts", "", &json!({"account": account}).to_string()).await;
        assert_eq!(
            sandbox.get(&format!("/v1/wallet/accounts/{account}")).await.json()["overdraft"],
            overdraft
        );
    }
    let hold = json!({
        "from_account": "clearing-sandbox", "to_account": "alice", "amount": "5.00", "currency": "EUR",
        "transaction_id": "h-1", "timeout": 1,
    });
    assert_eq!(sandbox.send("POST", "/v1/wallet/holds", "", &hold.to_string()).await.status, 200);
    while sandbox.get("/v1/wallet/transfers/h-1").await.text("status") != "expired" {
        pause().await;
    }
    assert_eq!(sandbox.send("POST", "/v1/wallet/holds/h-1/post", "", "").await.text("code"), "holdFinished");
    let postings = sandbox.get("/v1/wallet/postings").await.json();
    let summary = |posting: &Value| {
        json!([posting["type"], posting["amount"], posting["withheld"], posting["hold_id"]])
    };
    assert_eq!(
        postings["postings"].as_array().unwrap().iter().map(summary).collect::<Value>(),
        json!([["hold", "-5.00", "5.00", null], ["expire", "5.00", "0.00", "h-1"]])
    );
}
