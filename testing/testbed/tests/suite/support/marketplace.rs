//! A real cluster, the payment service and the sandbox as its provider, on a clock that a test advances by days.

use super::hosts::{Hosts, text_of};
use super::web::{HttpClient, Response};
use launcher::token_of;
use serde_json::{Value, json};
use std::fs::File;
use std::io::Write;
use std::net::{SocketAddrV4, TcpStream};
use std::path::Path;
use std::process::{Child, Command, Stdio};
use test_support::ports::free_address;
use test_support::wait;

const CALLER: &str = "0123456789abcdef0123456789abcdef";
const DAY_SECONDS: i64 = 86_400;

/// A process that ends with its test.
pub(crate) struct Process(pub(crate) Child);

impl Process {
    pub(crate) fn start(command: &mut Command, log: &Path) -> Self {
        let log = File::options().create(true).append(true).open(log).unwrap();
        Self(command.stdin(Stdio::null()).stdout(log.try_clone().unwrap()).stderr(log).spawn().unwrap())
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        // An error means that it has ended.
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

fn cents(amount: &Value) -> i128 {
    fix::amount::parse(amount.as_str().unwrap_or("0").as_bytes(), 6).unwrap() / 10_000
}

/// All processes are on host 1, and have its clock.
pub(crate) struct Marketplace {
    /// The web nodes, the sandbox and the service.
    processes: Vec<Process>,
    hosts: Hosts,
    days: i64,
    metrics: SocketAddrV4,
    pub(crate) shop: HttpClient,
    /// With the platform's key.
    pub(crate) provider: HttpClient,
    /// The service's key, then that of another participant.
    pub(crate) wallets: [HttpClient; 2],
}

impl Marketplace {
    /// Starts everything, and opens the account `alice`. `settings` are further sections of `payments.toml`.
    pub(crate) fn start(settings: &str) -> Self {
        Self::start_with("", settings)
    }

    /// The same with further sections of `cluster.toml`.
    pub(crate) fn start_with(cluster: &str, settings: &str) -> Self {
        let hosts = Hosts::with_webs(1, 2, cluster);
        let wallets = [1, 2].map(|web| HttpClient {
            address: hosts.configuration.node(&format!("web-{web}")).unwrap().api.unwrap(),
            token: Some(token_of(web)),
        });
        let (service, provider, wallet) = (free_address(), free_address(), wallets[0].address);
        let metrics = free_address();
        // With the default time, the hour at which a test runs would decide whether a new day books the provider's fees.
        let settings = format!(
            "reconcile_at = \"00:00\"\nmetrics = \"{metrics}\"\nlisten = \"{service}\"\nurl = \"http://{service}\"\ndatabase = \"payments.db\"\nsecrets = \"secrets.toml\"\n\
             [provider]\nname = \"sandbox\"\nurl = \"http://{provider}\"\n[wallet]\nurl = \"http://{wallet}\"\n{settings}"
        );
        std::fs::write(hosts.path("payments.toml"), settings).unwrap();
        let secrets = format!(
            "provider_key = \"sandbox-key\"\nwebhook_secrets = [\"sandbox-webhook-secret\"]\nwallet_token = \"{}\"\n\
             [callers]\nshop = \"{CALLER}\"\n",
            token_of(1)
        );
        secrets::write(&hosts.path("secrets.toml"), &secrets).unwrap();
        let shop = HttpClient { address: service, token: Some(CALLER.to_owned()) };
        let provider = HttpClient { address: provider, token: Some("sandbox-key".to_owned()) };
        let mut market = Self { processes: Vec::new(), hosts, days: 0, metrics, shop, provider, wallets };
        market.start_all();
        for account in ["clearing-sandbox", "payments-fees", "payments-bank", "payments-debts"] {
            market.set_overdraft(account, true);
        }
        market.open_account(0, "alice");
        market
    }

    fn spawn(&mut self, line: &str) {
        let process =
            Process::start(self.hosts.command(1).args(line.split(' ')), &self.hosts.path("log-services"));
        self.processes.push(process);
    }

    fn start_all(&mut self) {
        self.hosts.start(1);
        self.spawn("node --node web-1");
        self.spawn("node --node web-2");
        let (service, provider) = (self.shop.address, self.provider.address);
        self.spawn(&format!(
            "payments sandbox --listen {provider} --journal journal --webhook-url http://{service}/v1/webhooks/sandbox"
        ));
        self.hosts.settle();
        let answers = |client: &HttpClient, path: &str| {
            wait::until(path, || client.try_request("GET", path, None, "").is_ok_and(|it| it.status < 500));
        };
        self.wallets.iter().for_each(|wallet| answers(wallet, "/v1/wallet/accounts"));
        answers(&self.provider, "/dashboard");
        self.spawn("payments serve");
        answers(&self.shop, "/v1/payments/none");
    }

    /// Whether the service's metrics have this line.
    pub(crate) fn has_metric(&self, line: &str) -> bool {
        let read = || {
            let mut stream = TcpStream::connect(self.metrics)?;
            stream.write_all(b"GET /metrics HTTP/1.0\r\n\r\n")?;
            std::io::read_to_string(stream)
        };
        read().is_ok_and(|metrics| metrics.lines().any(|found| found == line))
    }

    fn stop_all(&mut self) {
        // A test may see a transfer in the wallet before the service has recorded it.
        wait::until("the service is idle", || self.has_metric("payments_due 0"));
        self.processes.clear();
        self.hosts.stop_all();
    }

    pub(crate) fn back_up_cluster(&self) {
        self.hosts.console("backup --to copy");
    }

    pub(crate) fn restore_cluster(&mut self) {
        self.restore_cluster_later(0);
    }

    /// Stops everything, and restores the cluster so many days later.
    pub(crate) fn restore_cluster_later(&mut self, days: i64) {
        self.stop_all();
        self.set_clocks_ahead(days);
        self.hosts.console("restore --from copy --accept-loss");
        self.start_all();
    }

    /// What the web nodes, the sandbox and the service have logged.
    pub(crate) fn service_log(&self) -> String {
        std::fs::read_to_string(self.hosts.path("log-services")).unwrap()
    }

    pub(crate) fn open_cluster(&self) {
        self.hosts.open();
    }

    /// Restores the cluster while the web nodes and the service keep running, and waits until the web nodes have
    /// ended. `meanwhile` runs while they still hold the history that was given up, and the cluster is back.
    pub(crate) fn restore_cluster_unnoticed(&mut self, meanwhile: impl FnOnce(&Self)) {
        wait::until("the service is idle", || self.has_metric("payments_due 0"));
        self.hosts.restore_behind_followers("copy");
        self.open_cluster();
        meanwhile(self);
        for mut web in self.processes.drain(..2).collect::<Vec<_>>() {
            wait::until("the web node ends", || web.0.try_wait().unwrap().is_some());
        }
        self.spawn("node --node web-1");
        self.spawn("node --node web-2");
        self.hosts.settle();
    }

    fn copy_database(&mut self, from: &str, to: &str) {
        self.stop_all();
        for ending in ["", "-wal", "-shm"] {
            let [from, to] = [from, to].map(|name| self.hosts.path(&format!("{name}{ending}")));
            let _ = std::fs::remove_file(&to);
            assert!(std::fs::copy(from, to).is_ok() || !ending.is_empty());
        }
        self.start_all();
    }

    pub(crate) fn back_up_database(&mut self) {
        self.copy_database("payments.db", "backup.db");
    }

    pub(crate) fn restore_database(&mut self) {
        self.copy_database("backup.db", "payments.db");
    }

    pub(crate) fn set_status(&self, account: &str, status: &str) {
        self.hosts.console(&format!(
            "account {} {status} --by test --why test --yes",
            self.open_account(0, account)
        ));
    }

    /// Stops everything, and starts it again so many days later.
    pub(crate) fn advance(&mut self, days: i64) {
        self.stop_all();
        self.set_clocks_ahead(days);
        self.start_all();
    }

    fn set_clocks_ahead(&mut self, days: i64) {
        self.days += days;
        for host in [0, 1] {
            self.hosts.set_clock(host, self.days * DAY_SECONDS);
        }
    }

    /// Opens an account with one of the two keys, unless it exists, and returns its number.
    pub(crate) fn open_account(&self, key: usize, account: &str) -> String {
        let (body, mut number) = (json!({"account": account}).to_string(), Value::Null);
        wait::until(account, || {
            number =
                self.wallets[key].request("POST", "/v1/wallet/accounts", None, &body).body["number"].clone();
            number.is_number()
        });
        number.to_string()
    }

    pub(crate) fn set_overdraft(&self, account: &str, is_allowed: bool) {
        let (number, flag) =
            (self.open_account(0, account), if is_allowed { " --overdraft" } else { " --no-overdraft" });
        self.hosts.console(&format!("account {number} open{flag} --by test --why test --yes"));
        let path = format!("/v1/wallet/accounts/{account}");
        wait::until(account, || self.wallets[0].get(&path).body["overdraft"] == is_allowed);
    }

    /// What an account of either key can spend, and what is on hold, in cents.
    pub(crate) fn funds(&self, account: &str) -> [i128; 2] {
        let path = format!("/v1/wallet/accounts/{account}");
        let mut found = None;
        wait::until(account, || {
            found = self.wallets.iter().map(|wallet| wallet.get(&path)).find(|answer| answer.status == 200);
            found.is_some()
        });
        let balance = &found.unwrap().body["balances"][0];
        ["available", "withheld"].map(|name| cents(&balance[name]))
    }

    pub(crate) fn wait_for_funds(&self, account: &str, expected: [i128; 2]) {
        wait::until(&format!("{account} has {expected:?}"), || self.funds(account) == expected);
    }

    pub(crate) fn post(&self, path: &str, body: &Value) -> Response {
        self.shop.request("POST", path, None, &body.to_string())
    }

    /// Waits until the service shows this value at a JSON pointer, and returns the whole object.
    pub(crate) fn wait_for(&self, path: &str, pointer: &str, value: &str) -> Value {
        let mut found = Value::Null;
        wait::until(&format!("{path} has {value} at {pointer}"), || {
            found = self.shop.get(path).body;
            found.pointer(pointer).is_some_and(|it| it == value)
        });
        found
    }

    /// Submits a form at the provider.
    pub(crate) fn submit(&self, url: &str, form: &str) {
        let path = url.trim_start_matches(&format!("http://{}", self.provider.address));
        assert_eq!(self.provider.request("POST", path, None, form).status, 303, "{url} {form}");
    }

    /// Creates the checkout `c-N` with the order `o-N`.
    pub(crate) fn order(&self, number: u32, seller: &str, amount: &str, currency: &str) -> Response {
        let order = json!({
            "payment_order_id": format!("o-{number}"), "seller_account": seller, "amount": amount, "currency": currency,
        });
        self.post("/v1/payments", &json!({"checkout_id": format!("c-{number}"), "payment_orders": [order]}))
    }

    /// A buyer orders and pays. Returns the provider's id of the payment once the seller is credited.
    pub(crate) fn sell(&self, number: u32, seller: &str, amount: &str) -> String {
        let created = self.order(number, seller, amount, "USD");
        assert_eq!(created.status, 201, "{created:?}");
        let mut page = String::new();
        wait::until("the provider has a page", || {
            page =
                self.shop.get(&format!("/pay/c-{number}")).header("location").unwrap_or_default().to_owned();
            page.contains("/hosted/")
        });
        self.submit(&page, "result=pay");
        self.wait_for(&format!("/v1/payments/o-{number}"), "/payment_order_status", "SUCCESS");
        page.rsplit('/').next().unwrap().replace("cs_", "pi_")
    }

    pub(crate) fn onboard(&self, account: &str) {
        let urls =
            json!({"return_url": "https://shop.example/done", "refresh_url": "https://shop.example/again"});
        self.submit(self.post(&format!("/v1/accounts/{account}/onboarding"), &urls).text("url"), "");
    }

    pub(crate) fn pay_out(&self, id: &str, account: &str, amount: &str) -> Response {
        self.post(
            "/v1/pay-outs",
            &json!({"pay_out_id": id, "account": account, "amount": amount, "currency": "USD"}),
        )
    }

    /// The objects in a list of the provider, such as `refunds`.
    pub(crate) fn provider_list(&self, name: &str) -> Vec<Value> {
        let mut list = None;
        // It may be over its rate limit.
        wait::until(name, || {
            list = self.provider.get(&format!("/v1/{name}?limit=100")).body["data"].as_array().cloned();
            list.is_some()
        });
        list.unwrap()
    }

    /// Runs a command of `lockstep payments`.
    pub(crate) fn try_run(&self, line: &str) -> Result<String, String> {
        text_of(&self.hosts.command(1).arg("payments").args(line.split(' ')).output().unwrap())
    }

    /// A day later, when nothing can still be in flight, the database and the wallet must agree.
    pub(crate) fn assert_books_agree(mut self) {
        self.advance(1);
        let compared = self.try_run("compare").unwrap_or_else(|differences| panic!("{differences}"));
        assert!(compared.contains(" 0 differences"), "{compared}");
    }
}

impl Drop for Marketplace {
    #[expect(clippy::print_stderr, reason = "the log explains a failure")]
    fn drop(&mut self) {
        if std::thread::panicking() {
            let log = std::fs::read_to_string(self.hosts.path("log-services")).unwrap_or_default();
            let list = self.try_run("list").unwrap_or_else(|error| error);
            eprintln!("== services\n{log}\n== payments\n{list}");
        }
    }
}
