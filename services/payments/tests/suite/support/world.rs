//! The service and a sandbox as processes, for tests that pay and are paid.

#![allow(dead_code, reason = "each test uses a part of it")]

use http_common::client::HttpClient;
use payments::money::Amount;
use payments::provider::Response;
use serde_json::{Value, json};
use std::os::unix::fs::PermissionsExt;
use std::process::{Child, Command, Output, Stdio};
use std::time::Duration;
use test_support::wait::Deadline;

pub(crate) const TOKEN: &str = "0123456789abcdef0123456789abcdef";
/// The token of a second caller.
/// The line that every `[pay_out]` gets, since the secrets file has two callers.
pub(crate) const PAY_OUT_CALLERS: &str = "callers = [\"shop\", \"other\"]\n";
pub(crate) const OTHER_TOKEN: &str = "fedcba9876543210fedcba9876543210";
pub(crate) const HOOK_SECRET: &str = "hook";

/// An address that is reserved for a process which is about to start.
pub(crate) fn free_address() -> String {
    test_support::ports::free_address().to_string()
}

pub(crate) fn json_of(response: &Response) -> Value {
    serde_json::from_slice(&response.body).unwrap_or_default()
}

pub(crate) fn amount(text: &str) -> Amount {
    Amount::parse(text).unwrap()
}

pub(crate) async fn pause() {
    tokio::time::sleep(Duration::from_millis(50)).await;
}

/// A service and a sandbox in a directory of their own.
pub(crate) struct World {
    pub(crate) directory: tempfile::TempDir,
    pub(crate) http: HttpClient,
    pub(crate) service: String,
    pub(crate) sandbox: String,
    /// Variables for the commands and processes that start from now on.
    pub(crate) environment: Vec<(&'static str, String)>,
    faults: Vec<&'static str>,
    processes: [Option<Child>; 2],
}

impl World {
    /// Starts both. `settings` are further lines of `payments.toml`.
    pub(crate) async fn start(faults: &[&'static str], settings: &str) -> Self {
        Self::start_on("payments.db", faults, settings).await
    }

    /// Starts both, with the database at this address.
    pub(crate) async fn start_on(database: &str, faults: &[&'static str], settings: &str) -> Self {
        let (service, sandbox) = (free_address(), free_address());
        let provider = format!("http://{sandbox}");
        Self::start_with([service, sandbox, provider], database, faults, settings).await
    }

    /// Starts both, with another provider than the sandbox, whose wallet is used all the same.
    pub(crate) async fn start_with(
        addresses: [String; 3],
        database: &str,
        faults: &[&'static str],
        settings: &str,
    ) -> Self {
        let mut world = Self::prepare(addresses, database, faults, settings);
        world.start_sandbox();
        world.processes[1] = Some(world.spawn(&["serve"]));
        world.wait_until_ready().await;
        world
    }

    /// Writes the files, and starts nothing.
    pub(crate) fn prepare(
        [service, sandbox, provider]: [String; 3],
        database: &str,
        faults: &[&'static str],
        settings: &str,
    ) -> Self {
        let directory = tempfile::tempdir().unwrap();
        let settings = settings.replace("[pay_out]\n", &format!("[pay_out]\n{PAY_OUT_CALLERS}"));
        let settings = format!(
            "listen = \"{service}\"\nurl = \"http://{service}\"\ndatabase = \"{database}\"\nsecrets = \"secrets.toml\"\n\
             [provider]\nname = \"sandbox\"\nurl = \"{provider}\"\n[wallet]\nurl = \"http://{sandbox}\"\n{settings}"
        );
        let secrets = format!(
            "provider_key = \"sandbox-key\"\nwebhook_secrets = [\"{HOOK_SECRET}\"]\nwallet_token = \"wallet\"\n[callers]\nshop = \"{TOKEN}\"\nother = \"{OTHER_TOKEN}\"\n"
        );
        std::fs::write(directory.path().join("payments.toml"), settings).unwrap();
        let path = directory.path().join("secrets.toml");
        std::fs::write(&path, secrets).unwrap();
        std::fs::set_permissions(&path, std::fs::Permissions::from_mode(0o600)).unwrap();
        let http = HttpClient::new().unwrap();
        Self {
            directory,
            http,
            service,
            sandbox,
            environment: Vec::new(),
            faults: faults.to_vec(),
            processes: [None, None],
        }
    }

    /// Changes a file in the directory, and keeps its mode.
    pub(crate) fn edit(&self, name: &str, change: impl FnOnce(&str) -> String) {
        let path = self.directory.path().join(name);
        std::fs::write(&path, change(&std::fs::read_to_string(&path).unwrap())).unwrap();
    }

    pub(crate) fn command(&self, arguments: &[&str]) -> Command {
        let mut command = Command::new(env!("CARGO_BIN_EXE_payments"));
        command.args(arguments).current_dir(self.directory.path()).stdin(Stdio::null());
        command.envs(self.environment.iter().cloned());
        command
    }

    fn spawn(&self, arguments: &[&str]) -> Child {
        let log = self.directory.path().join("log");
        let log = std::fs::File::options().create(true).append(true).open(log).unwrap();
        self.command(arguments).stdout(Stdio::null()).stderr(log).spawn().unwrap()
    }

    fn start_sandbox(&mut self) {
        let hook = format!("http://{}/v1/webhooks/sandbox", self.service);
        let mut arguments = vec!["sandbox", "--listen", &self.sandbox, "--journal", "journal"];
        arguments.extend(["--webhook-url", &hook, "--webhook-secret", HOOK_SECRET]);
        arguments.extend(&self.faults);
        self.processes[0] = Some(self.spawn(&arguments));
    }

    /// Ends a process without warning: the sandbox (0) or the service (1).
    pub(crate) fn stop(&mut self, index: usize) {
        let mut process = self.processes[index].take().unwrap();
        process.kill().unwrap();
        process.wait().unwrap();
    }

    /// Starts it again.
    pub(crate) fn restart(&mut self, index: usize) {
        if index == 0 {
            self.start_sandbox();
        } else {
            self.processes[1] = Some(self.spawn(&["serve"]));
        }
    }

    async fn wait_until_ready(&self) {
        for url in [&self.service, &self.sandbox].map(|address| format!("http://{address}/")) {
            let deadline = Deadline::start();
            while self.http.send("GET", &url, &[], String::new()).await.is_err() {
                assert!(deadline.is_ahead(), "{url} does not answer: {}", self.log());
                pause().await;
            }
        }
    }

    pub(crate) fn log(&self) -> String {
        std::fs::read_to_string(self.directory.path().join("log")).unwrap_or_default()
    }

    /// A request to the service, repeated while it is down.
    pub(crate) async fn ask(&self, method: &str, path: &str, body: &str) -> Response {
        let authorization = format!("Bearer {TOKEN}");
        let url = format!("http://{}{path}", self.service);
        let deadline = Deadline::start();
        while deadline.is_ahead() {
            let headers = [("authorization", authorization.as_str())];
            match self.http.send(method, &url, &headers, body.to_owned()).await {
                Ok(response) if response.status != 503 => return response,
                _ => pause().await,
            }
        }
        panic!("the service does not answer: {}", self.log());
    }

    pub(crate) async fn get(&self, path: &str) -> Value {
        json_of(&self.ask("GET", path, "").await)
    }

    /// Waits until a field has this value, and returns all of it.
    pub(crate) async fn wait_for(&self, path: &str, field: &str, value: &str) -> Value {
        let deadline = Deadline::start();
        while deadline.is_ahead() {
            let found = self.get(path).await;
            if found[field] == value {
                return found;
            }
            pause().await;
        }
        let id = path.rsplit('/').next().unwrap();
        let story = String::from_utf8_lossy(&self.run(&["show", id]).stdout).into_owned();
        panic!("{path}: {field} is not {value}: {story}\n{}", self.log());
    }

    pub(crate) fn run(&self, arguments: &[&str]) -> Output {
        self.command(arguments).output().unwrap()
    }

    /// What a command prints. It must succeed.
    pub(crate) fn output(&self, arguments: &[&str]) -> String {
        let output = self.run(arguments);
        assert!(output.status.success(), "{arguments:?}: {}", String::from_utf8_lossy(&output.stderr));
        String::from_utf8(output.stdout).unwrap()
    }

    /// Opens accounts in the sandbox's wallet.
    pub(crate) async fn open_accounts(&self, accounts: &[&str]) {
        for account in accounts {
            let url = format!("http://{}/v1/wallet/accounts", self.sandbox);
            let body = json!({"account": account}).to_string();
            assert_eq!(self.http.send("POST", &url, &[], body).await.unwrap().status, 200);
        }
    }

    pub(crate) async fn balance(&self, account: &str) -> Amount {
        let url = format!("http://{}/v1/wallet/accounts/{account}", self.sandbox);
        let account = json_of(&self.http.send("GET", &url, &[], String::new()).await.unwrap());
        account["balances"][0]["available"].as_str().map_or(Amount::ZERO, amount)
    }

    pub(crate) async fn wait_for_balance(&self, account: &str, expected: &str) {
        let deadline = Deadline::start();
        while deadline.is_ahead() {
            if self.balance(account).await == amount(expected) {
                return;
            }
            pause().await;
        }
        let balance = self.balance(account).await.to_plain_text();
        panic!("{account} has {balance}, not {expected}: {}", self.log());
    }

    /// Sends a payment of one order with these further fields, and pays it at the sandbox's page.
    pub(crate) async fn sell(&self, id: &str, seller: &str, price: &str, further: Value) {
        let mut order = json!({"payment_order_id": format!("{id}-0"), "seller_account": seller, "amount": price, "currency": "EUR"});
        if let Value::Object(further) = further {
            order.as_object_mut().unwrap().extend(further);
        }
        let body = json!({"checkout_id": id, "payment_orders": [order]}).to_string();
        let created = self.ask("POST", "/v1/payments", &body).await;
        assert!(matches!(created.status, 200 | 201), "{}", json_of(&created));
        while !self.pay(id).await {
            pause().await;
        }
        self.wait_for(&format!("/v1/payments/{id}-0"), "payment_order_status", "SUCCESS").await;
    }

    /// The path and query of a checkout's `payment_url`.
    pub(crate) async fn payment_path(&self, checkout: &str) -> String {
        let found = self.get(&format!("/v1/checkouts/{checkout}")).await;
        let path = found["payment_url"].as_str().and_then(|url| url.split_once(&self.service));
        path.map_or_else(|| format!("/pay/{checkout}"), |(_, path)| path.to_owned())
    }

    /// The buyer pays. `false` if there is no page yet.
    pub(crate) async fn pay(&self, checkout: &str) -> bool {
        if self.ask("GET", &self.payment_path(checkout).await, "").await.status != 303 {
            return false;
        }
        let shown = self.output(&["show", checkout]);
        let page = shown.lines().rfind(|line| line.contains("OPEN cs_"));
        let token = page.and_then(|line| line.split_whitespace().find(|word| word.starts_with("cs_")));
        let Some(token) = token else { return false };
        let url = format!("http://{}/hosted/{token}", self.sandbox);
        self.http
            .send("POST", &url, &[], "result=pay".to_owned())
            .await
            .is_ok_and(|answer| answer.status < 400)
    }

    /// The provider's id of a payment.
    pub(crate) fn payment_of(&self, checkout: &str) -> String {
        let shown = self.output(&["show", checkout]);
        shown.split_whitespace().find(|word| word.starts_with("pi_")).unwrap().to_owned()
    }

    /// Submits a form of the provider's dashboard, and returns the provider's object.
    pub(crate) async fn dashboard(&self, action: &str, form: &str) -> Value {
        let url = format!("http://{}/dashboard/{action}", self.sandbox);
        let headers = [("accept", "application/json")];
        let answer = self.http.send("POST", &url, &headers, form.to_owned()).await.unwrap();
        assert_eq!(answer.status, 200, "{}", json_of(&answer));
        json_of(&answer)
    }

    /// What the buyer's bank does: `open`, `won` or `lost`.
    pub(crate) async fn decide(&self, id: &str, result: &str) {
        let url = format!("http://{}/disputes/{id}", self.sandbox);
        let answer = self.http.send("POST", &url, &[], format!("result={result}")).await.unwrap();
        assert_eq!(answer.status, 303, "{}", String::from_utf8_lossy(&answer.body));
    }
}

impl Drop for World {
    fn drop(&mut self) {
        for process in self.processes.iter_mut().flatten() {
            let _ = process.kill();
            let _ = process.wait();
        }
    }
}
