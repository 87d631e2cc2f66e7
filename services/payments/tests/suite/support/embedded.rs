//! The service and a sandbox inside the test's process. They share a clock that the test advances, and the provider's responses
//! can be replaced.

use super::world::{HOOK_SECRET, World, amount, free_address, json_of, pause};
use axum::extract::{Request, State};
use axum::http::{HeaderMap, StatusCode};
use axum::middleware::{Next, from_fn_with_state};
use axum::response::{IntoResponse, Response};
use axum::routing::{MethodRouter, post};
use node::{Clock, Shutdown};
use payments::configuration::Configuration;
use payments::money::Amount;
use payments::time::{Time, TimeSource};
use payments_sandbox::{Faults, Settings};
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use ring::hmac;
use serde_json::{Value, json};
use std::sync::atomic::{AtomicI64, Ordering};
use std::sync::{Arc, Mutex};
use std::thread::JoinHandle;
use std::time::Duration;
use test_support::wait::Deadline;

pub(crate) const DAY: i64 = 86_400;
pub(crate) const KEY: &str = "sk_test_1";
/// The longest delays of [`Embedded::interleave`]: of the wallet's answers, and of transactions.
pub(crate) const MAX_WALLET_PAUSE: Duration = Duration::from_millis(400);
const MAX_TRANSACTION_PAUSE: Duration = Duration::from_millis(4);

type Replacement = Box<dyn Fn(&str) -> Option<(u16, Value)> + Send>;

#[derive(Default)]
struct Interception {
    replace: Option<Replacement>,
    requests: Vec<String>,
    /// Whether the wallet executes writes without answering them.
    loses_answers: bool,
    /// Whether the provider's webhooks are dropped.
    loses_webhooks: bool,
    /// The source of random pauses, and their probability.
    pauses: Option<(SmallRng, f64)>,
}

impl Interception {
    /// Sometimes returns a time of up to `longest`.
    fn pause(&mut self, longest: Duration) -> Option<Duration> {
        let (random, share) = self.pauses.as_mut()?;
        random.random_bool(*share).then(|| longest.mul_f64(random.random()))
    }
}

/// One instance of the service.
struct Instance {
    /// The name of its configuration file.
    settings: &'static str,
    metrics: String,
    /// How far its clock is ahead of the test's.
    lead: Duration,
}

pub(crate) struct Embedded {
    world: World,
    instances: Vec<Instance>,
    seconds_ahead: Arc<AtomicI64>,
    pub(crate) clock: TimeSource,
    interception: Arc<Mutex<Interception>>,
    running: Vec<(Shutdown, JoinHandle<()>)>,
}

impl std::ops::Deref for Embedded {
    type Target = World;

    fn deref(&self) -> &World {
        &self.world
    }
}

async fn intercept(State(state): State<Arc<Mutex<Interception>>>, request: Request, next: Next) -> Response {
    let line = format!("{} {}", request.method(), request.uri());
    let replaced = {
        let mut state = state.lock().unwrap();
        state.requests.push(line.clone());
        state.replace.as_ref().and_then(|replace| replace(&line))
    };
    match replaced {
        Some((status, body)) => (StatusCode::from_u16(status).unwrap(), body.to_string()).into_response(),
        None => {
            let response = next.run(request).await;
            let pause =
                state.lock().unwrap().pause(MAX_WALLET_PAUSE).filter(|_| line.contains(" /v1/wallet/"));
            if let Some(pause) = pause {
                tokio::time::sleep(pause).await;
            }
            let is_lost = line.starts_with("POST /v1/wallet/") && state.lock().unwrap().loses_answers;
            if is_lost { StatusCode::GATEWAY_TIMEOUT.into_response() } else { response }
        }
    }
}

/// The route through which the sandbox's webhooks reach the service, unless they are to be lost.
fn webhook_relay(world: &World, interception: Arc<Mutex<Interception>>) -> MethodRouter {
    let (http, url) = (world.http.clone(), format!("http://{}/v1/webhooks/sandbox", world.service));
    post(async move |headers: HeaderMap, body: String| {
        if interception.lock().unwrap().loses_webhooks {
            return StatusCode::OK;
        }
        let signature = [("stripe-signature", headers["stripe-signature"].to_str().unwrap())];
        let answer = http.send("POST", &url, &signature, body).await;
        answer.map_or(StatusCode::BAD_GATEWAY, |answer| StatusCode::from_u16(answer.status).unwrap())
    })
}

impl Embedded {
    /// Starts both, so many days in the past. `settings` are further lines at the top of `payments.toml`, and `tables` at its end.
    pub(crate) async fn start(database: &str, days_ago: i64, settings: &str, tables: &str) -> Self {
        let (service, sandbox, metrics) = (free_address(), free_address(), free_address());
        let world =
            World::prepare([service, sandbox.clone(), format!("http://{sandbox}")], database, &[], tables);
        // Tests move the clock by days, so the nightly jobs would book fees at moments that no test chooses.
        let nightly = "compare_at = \"off\"\nreconcile_at = \"off\"";
        world.edit("payments.toml", |text| {
            format!(
                "metrics = \"{metrics}\"\n{nightly}\n{settings}\n{}",
                text.replace("[wallet]", "requests_per_second = 1000\n[wallet]")
            )
        });
        // As the sole caller, the shop may read its sellers also without `[pay_out]`.
        world.edit("secrets.toml", |text| {
            text.replace("sandbox-key", KEY).replace("\nother =", "\n# other =")
        });
        let seconds_ahead = Arc::new(AtomicI64::new(-days_ago * DAY));
        let (system, ahead) = (Clock::start(), Arc::clone(&seconds_ahead));
        let clock = TimeSource::new(move || {
            Time((system.now().0 / 1_000_000) as i64 + 1000 * ahead.load(Ordering::SeqCst))
        });
        let settings = Settings {
            key: KEY.to_owned(),
            webhook_url: format!("http://{sandbox}/relay"),
            webhook_secret: HOOK_SECRET.to_owned(),
            requests_per_second: 0,
            pay_out_schedule: Default::default(),
            faults: Faults { lose: 0.0, repeat: 0.0, delay: 0.0, longest_delay: Duration::ZERO, seed: 0 },
        };
        let listener = tokio::net::TcpListener::bind(&sandbox).await.unwrap();
        let (router, timers) =
            payments_sandbox::open(listener.local_addr().unwrap(), None, settings, clock.clone()).unwrap();
        let interception = Arc::default();
        tokio::spawn(timers);
        let router = router
            .layer(from_fn_with_state(Arc::clone(&interception), intercept))
            .route("/relay", webhook_relay(&world, Arc::clone(&interception)));
        tokio::spawn(axum::serve(listener, router).into_future());
        let instances = vec![Instance { settings: "payments.toml", metrics, lead: Duration::ZERO }];
        let mut embedded = Self { world, instances, seconds_ahead, clock, interception, running: Vec::new() };
        embedded.open_accounts(&["alice", "bob", "carol", "market"]).await;
        embedded.serve().await;
        embedded
    }

    /// Starts all instances of the service.
    pub(crate) async fn serve(&mut self) {
        for Instance { settings, lead, .. } in &self.instances {
            let (settings, secrets) = Configuration::load(&self.directory.path().join(settings)).unwrap();
            let (shared, lead, interception) = (self.clock.clone(), *lead, Arc::clone(&self.interception));
            // The service reads its clock before each transaction, so a pause here lets another instance come first.
            let clock = TimeSource::new(move || {
                let pause = interception.lock().unwrap().pause(MAX_TRANSACTION_PAUSE);
                pause.into_iter().for_each(std::thread::park_timeout);
                shared.now().after(lead)
            });
            let shutdown = Shutdown::default();
            let own = shutdown.clone();
            let thread =
                std::thread::spawn(move || payments::service::run(&settings, &secrets, clock, &own).unwrap());
            self.running.push((shutdown, thread));
        }
        let have_started =
            async || self.probe_all("/healthz").await.iter().all(|text| text.starts_with("ok"));
        self.until("the service starts", have_started).await;
    }

    /// Adds an instance on the same database. Its clock is ahead by more than a lease, so it also takes up the work that
    /// the first one is doing.
    pub(crate) async fn add_instance(&mut self) {
        self.stop_service();
        let (folder, metrics) = (self.directory.path(), free_address());
        let settings = std::fs::read_to_string(folder.join("payments.toml")).unwrap();
        let settings = settings.replace(&self.instances[0].metrics, &metrics);
        let [listen, own] = [&self.service, &free_address()].map(|address| format!("listen = \"{address}\""));
        std::fs::write(folder.join("second.toml"), settings.replace(&listen, &own)).unwrap();
        self.instances.push(Instance { settings: "second.toml", metrics, lead: Duration::from_secs(11) });
        self.serve().await;
    }

    /// From now on this share of the service's transactions, and of the wallet's answers, is delayed.
    pub(crate) fn interleave(&self, seed: u64, share: f64) {
        self.interception.lock().unwrap().pauses = Some((SmallRng::seed_from_u64(seed), share));
    }

    pub(crate) fn lose_webhooks(&self, are_lost: bool) {
        self.interception.lock().unwrap().loses_webhooks = are_lost;
    }

    /// From now on the wallet's answers to writes are lost, until [`Self::kill_service`].
    pub(crate) fn lose_answers(&self) {
        self.interception.lock().unwrap().loses_answers = true;
    }

    /// Restarts the service once it has tried what is due. After [`Self::lose_answers`], it then knows as little
    /// as a process that was killed between a transfer and the storing of its result.
    pub(crate) async fn kill_service(&mut self) {
        for _ in 0..5 {
            pause().await;
        }
        self.stop_service();
        self.interception.lock().unwrap().loses_answers = false;
        self.serve().await;
    }

    pub(crate) fn stop_service(&mut self) {
        self.running.iter().for_each(|(shutdown, _)| shutdown.request());
        for (_, thread) in self.running.drain(..) {
            let _ = thread.join();
        }
    }

    pub(crate) fn advance(&self, seconds: i64) {
        self.seconds_ahead.fetch_add(seconds, Ordering::SeqCst);
    }

    /// Commands run by the system's clock, so this comes before them.
    pub(crate) fn advance_to_present(&self) {
        assert!(self.seconds_ahead.swap(0, Ordering::SeqCst) <= 0);
    }

    /// From now on this function can answer in place of the provider. It gets the method and the URI.
    pub(crate) fn replace_responses(&self, replace: impl Fn(&str) -> Option<(u16, Value)> + Send + 'static) {
        self.interception.lock().unwrap().replace = Some(Box::new(replace));
    }

    /// The provider's requests since the last call.
    pub(crate) fn take_requests(&self) -> Vec<String> {
        std::mem::take(&mut self.interception.lock().unwrap().requests)
    }

    pub(crate) async fn until(&self, what: &str, mut holds: impl AsyncFnMut() -> bool) {
        let deadline = Deadline::start();
        while !holds().await {
            assert!(deadline.is_ahead(), "never: {what}\n{}", self.output(&["list", "--stopped"]));
            pause().await;
        }
    }

    /// What the first instance answers at its address for metrics.
    pub(crate) async fn probe(&self, path: &str) -> String {
        self.probe_all(path).await.remove(0)
    }

    pub(crate) async fn probe_all(&self, path: &str) -> Vec<String> {
        let mut texts = Vec::new();
        for Instance { metrics, .. } in &self.instances {
            let response =
                self.http.send("GET", &format!("http://{metrics}{path}"), &[], String::new()).await;
            // An instance that does not answer yet says nothing.
            texts.push(
                response
                    .map(|response| String::from_utf8_lossy(&response.body).into_owned())
                    .unwrap_or_default(),
            );
        }
        texts
    }

    /// Sends a request to the wallet that does not come from the service. Returns whether it has succeeded.
    pub(crate) async fn ask_wallet(&self, path: &str, body: Value) -> bool {
        let url = format!("http://{}/v1/wallet/{path}", self.sandbox);
        self.http.send("POST", &url, &[], body.to_string()).await.unwrap().status == 200
    }

    pub(crate) async fn set_status(&self, account: &str, status: &str) {
        // The answer may be one of those that are lost.
        self.ask_wallet(&format!("accounts/{account}/status"), json!({"status": status})).await;
        assert_eq!(self.object(&format!("wallet/accounts/{account}")).await["status"], status);
    }

    /// The sum of the list of held money, which must all be euros.
    pub(crate) fn listed_as_held(&self) -> Amount {
        self.output(&["held"]).lines().skip(1).map(|row| amount(row.split(',').nth(3).unwrap())).sum()
    }

    pub(crate) async fn request(&self, path: &str, body: Value) -> (u16, Value) {
        let response = self.ask("POST", path, &body.to_string()).await;
        (response.status, json_of(&response))
    }

    /// An object of the provider's API, or of the wallet's.
    pub(crate) async fn object(&self, path: &str) -> Value {
        let (url, key) = (format!("http://{}/v1/{path}", self.sandbox), format!("Bearer {KEY}"));
        json_of(&self.http.send("GET", &url, &[("authorization", &key)], String::new()).await.unwrap())
    }

    /// Sends a signed event, and returns the status.
    pub(crate) async fn send_event(&self, event: &Value) -> u16 {
        let (body, seconds) = (event.to_string(), self.clock.now().seconds());
        let tag = hmac::sign(
            &hmac::Key::new(hmac::HMAC_SHA256, HOOK_SECRET.as_bytes()),
            format!("{seconds}.{body}").as_bytes(),
        );
        let signature = format!("t={seconds},v1={}", hex::encode(tag));
        let url = format!("http://{}/v1/webhooks/sandbox", self.service);
        self.http.send("POST", &url, &[("stripe-signature", &signature)], body).await.unwrap().status
    }

    /// A checkout with an order `ID-SELLER` for each seller and amount.
    pub(crate) fn checkout(id: &str, currency: &str, orders: &[(&str, &str)]) -> Value {
        let order = |(seller, amount): &(&str, &str)| json!({"payment_order_id": format!("{id}-{seller}"), "seller_account": seller, "amount": amount, "currency": currency});
        json!({"checkout_id": id, "payment_orders": orders.iter().map(order).collect::<Value>()})
    }

    /// The status of a URL, and where it leads.
    pub(crate) async fn visit(&self, url: &str) -> (u16, Option<String>) {
        let (response, headers) = self.http.send_for_headers("GET", url, &[], String::new()).await.unwrap();
        (response.status, headers.get("location").map(|value| value.to_str().unwrap().to_owned()))
    }

    /// Sends a checkout, and returns the provider's page.
    pub(crate) async fn page_for(&self, checkout: &Value) -> String {
        let (_, created) = self.request("/v1/payments", checkout.clone()).await;
        let mut page = None;
        self.until("a page", async || {
            page = self.visit(created["payment_url"].as_str().unwrap()).await.1;
            page.is_some()
        })
        .await;
        page.unwrap()
    }

    /// A buyer pays with this button of the provider's page. Returns the provider's id of the payment once the sellers have it.
    pub(crate) async fn buy(&self, checkout: &Value, button: &str) -> String {
        let page = self.page_for(checkout).await;
        self.http.send("POST", &page, &[], format!("result={button}")).await.unwrap();
        if button != "pay" {
            self.advance(2);
        }
        let path = format!("/v1/checkouts/{}", checkout["checkout_id"].as_str().unwrap());
        self.until(&path, async || self.get(&path).await["is_payment_done"] == true).await;
        page.rsplit('/').next().unwrap().replace("cs_", "pi_")
    }

    /// What the buyer's bank does. Returns the dispute's id.
    pub(crate) async fn bank(&self, id: &str, form: &str) -> String {
        let url = format!("http://{}/disputes/{id}", self.sandbox);
        let answer =
            self.http.send("POST", &url, &[("accept", "application/json")], form.to_owned()).await.unwrap();
        json_of(&answer)["id"].as_str().unwrap().to_owned()
    }

    pub(crate) async fn onboarding(&self, seller: &str, mut fields: Value) -> (u16, Value) {
        (fields["return_url"], fields["refresh_url"]) =
            ("https://shop.example/done".into(), "https://shop.example/again".into());
        self.request(&format!("/v1/accounts/{seller}/onboarding"), fields).await
    }

    /// A seller finishes the provider's form. Returns the connected account.
    pub(crate) async fn connect(&self, seller: &str, fields: Value) -> String {
        let (status, link) = self.onboarding(seller, fields).await;
        assert_eq!(status, 201, "{link}");
        self.http.send("POST", link["url"].as_str().unwrap(), &[], String::new()).await.unwrap();
        link["connected_account"].as_str().unwrap().to_owned()
    }

    /// What an account has in the wallet, with what is withheld.
    pub(crate) async fn money(&self, account: &str, currency: &str) -> Amount {
        let found = self.object(&format!("wallet/accounts/{account}")).await;
        let balances = found["balances"]
            .as_array()
            .into_iter()
            .flatten()
            .filter(|balance| balance["currency"] == currency);
        balances
            .flat_map(|balance| {
                ["available", "withheld"].map(|part| balance[part].as_str().map_or(Amount::ZERO, amount))
            })
            .sum()
    }

    /// The same, less its debt.
    pub(crate) async fn net(&self, account: &str, currency: &str) -> Amount {
        let found = self.get(&format!("/v1/accounts/{account}")).await;
        let debts = found["debts"].as_array().unwrap().iter().filter(|debt| debt["currency"] == currency);
        self.money(account, currency).await - debts.map(|debt| amount(debt["amount"].as_str().unwrap())).sum()
    }

    /// Waits until accounts have these euros, less their debts.
    pub(crate) async fn comes_to(&self, expected: &[(&str, &str)]) {
        let deadline = Deadline::start();
        for (account, euros) in expected {
            loop {
                let net = self.net(account, "EUR").await;
                if net == amount(euros) {
                    break;
                }
                assert!(deadline.is_ahead(), "{account} has {}, not {euros}", net.to_plain_text());
                pause().await;
            }
        }
    }

    /// Reconciles with the provider's API, which must explain everything.
    pub(crate) fn reconcile(&self) {
        let output = self.run(&["reconcile", "--fetch"]);
        assert!(
            output.status.success(),
            "{}",
            String::from_utf8_lossy(&[output.stdout, output.stderr].concat())
        );
    }
}

impl Drop for Embedded {
    fn drop(&mut self) {
        self.stop_service();
    }
}

/// Runs a test with SQLite, and with PostgreSQL where it is installed.
pub(crate) fn with_databases(test: impl AsyncFn(&str) + Copy) {
    let server = super::Server::start();
    for database in ["payments.db".to_owned()].into_iter().chain(server.as_ref().map(super::Server::address))
    {
        tokio::runtime::Runtime::new().unwrap().block_on(test(&database));
    }
}
