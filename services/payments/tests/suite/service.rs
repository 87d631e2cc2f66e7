//! The service with the sandbox: processes, sockets, a hosted page, and kills.

use crate::support::world::free_address;
use http_common::client::HttpClient;
use payments::money::{Amount, Currency};
use payments::provider::{Response, signature};
use payments::time::Time;
use serde_json::{Value, json};
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::{Child, Command, Output, Stdio};
use std::time::Duration;
use test_support::wait::Deadline;

const TOKEN: &str = "0123456789abcdef0123456789abcdef";

/// A service and a sandbox in a directory of their own.
struct World {
    directory: tempfile::TempDir,
    http: HttpClient,
    service: String,
    sandbox: String,
    faults: Vec<&'static str>,
    processes: [Option<Child>; 2],
}

impl World {
    async fn start(faults: &[&'static str]) -> Self {
        let directory = tempfile::tempdir().unwrap();
        let (service, sandbox) = (free_address(), free_address());
        let settings = format!(
            "listen = \"{service}\"\nurl = \"http://{service}\"\ndatabase = \"payments.db\"\nsecrets = \"secrets.toml\"\n\
             [provider]\nname = \"sandbox\"\nurl = \"http://{sandbox}\"\n[wallet]\nurl = \"http://{sandbox}\"\n"
        );
        let secrets = format!(
            "provider_key = \"sandbox-key\"\nwebhook_secrets = [\"old\", \"hook\"]\nwallet_token = \"wallet\"\n[callers]\nshop = \"{TOKEN}\"\n"
        );
        std::fs::write(directory.path().join("payments.toml"), settings).unwrap();
        let path = directory.path().join("secrets.toml");
        std::fs::write(&path, secrets).unwrap();
        std::fs::set_permissions(&path, std::fs::Permissions::from_mode(0o600)).unwrap();
        let http = HttpClient::new().unwrap();
        let mut world =
            Self { directory, http, service, sandbox, faults: faults.to_vec(), processes: [None, None] };
        world.start_sandbox();
        world.start_service();
        world.wait_until_ready().await;
        world
    }

    fn command(&self, arguments: &[&str]) -> Command {
        let mut command = Command::new(env!("CARGO_BIN_EXE_payments"));
        command.args(arguments).current_dir(self.directory.path()).stdin(Stdio::null());
        command
    }

    fn spawn(&self, arguments: &[&str]) -> Child {
        let log = std::fs::File::options()
            .create(true)
            .append(true)
            .open(self.directory.path().join("log"))
            .unwrap();
        self.command(arguments).stdout(Stdio::null()).stderr(log).spawn().unwrap()
    }

    fn start_sandbox(&mut self) {
        let hook = format!("http://{}/v1/webhooks/sandbox", self.service);
        let mut arguments =
            vec!["sandbox", "--listen", &self.sandbox, "--journal", "journal", "--webhook-url", &hook];
        arguments.extend(["--webhook-secret", "hook"]);
        arguments.extend(&self.faults);
        self.processes[0] = Some(self.spawn(&arguments));
    }

    fn start_service(&mut self) {
        self.processes[1] = Some(self.spawn(&["serve"]));
    }

    /// Kills a process without warning, and starts it again.
    fn kill(&mut self, index: usize) {
        let mut process = self.processes[index].take().unwrap();
        process.kill().unwrap();
        process.wait().unwrap();
        if index == 0 { self.start_sandbox() } else { self.start_service() }
    }

    async fn wait_until_ready(&self) {
        let deadline = Deadline::start();
        while deadline.is_ahead() {
            let both = [format!("http://{}/", self.service), format!("http://{}/", self.sandbox)];
            let mut answers = 0;
            for url in &both {
                answers += usize::from(self.http.send("GET", url, &[], String::new()).await.is_ok());
            }
            if answers == 2 {
                return;
            }
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
        panic!("the processes do not answer: {}", self.log());
    }

    fn log(&self) -> String {
        std::fs::read_to_string(self.directory.path().join("log")).unwrap_or_default()
    }

    /// A request to the service, repeated while it is down.
    async fn ask(&self, method: &str, path: &str, headers: &[(&str, &str)], body: &str) -> Response {
        let authorization = format!("Bearer {TOKEN}");
        let mut all = vec![("authorization", authorization.as_str())];
        all.extend(headers);
        let url = format!("http://{}{path}", self.service);
        let deadline = Deadline::start();
        while deadline.is_ahead() {
            match self.http.send(method, &url, &all, body.to_owned()).await {
                Ok(response) if response.status != 503 => return response,
                _ => tokio::time::sleep(Duration::from_millis(50)).await,
            }
        }
        panic!("the service does not answer: {}", self.log());
    }

    async fn get(&self, id: &str) -> Value {
        json_of(&self.ask("GET", &format!("/v1/payments/{id}"), &[], "").await)
    }

    /// Opens accounts in the sandbox's wallet.
    async fn open_accounts(&self, accounts: &[&str]) {
        for account in accounts {
            let url = format!("http://{}/v1/wallet/accounts", self.sandbox);
            let body = json!({"account": account}).to_string();
            assert_eq!(self.http.send("POST", &url, &[], body).await.unwrap().status, 200);
        }
    }

    async fn balance(&self, account: &str) -> Amount {
        let url = format!("http://{}/v1/wallet/accounts/{account}", self.sandbox);
        let account = json_of(&self.http.send("GET", &url, &[], String::new()).await.unwrap());
        account["balances"][0]["available"].as_str().map_or(Amount::ZERO, |text| Amount::parse(text).unwrap())
    }

    /// The buyer goes to the hosted page and presses a button. `false` if there is no page yet.
    async fn pay(&self, checkout: &str, result: &str) -> bool {
        let response = self.ask("GET", &format!("/pay/{checkout}"), &[], "").await;
        if response.status != 303 {
            return false;
        }
        // Only the token is needed: the page's address is the sandbox's.
        let shown = self.run(&["show", checkout]);
        let text = String::from_utf8(shown.stdout).unwrap();
        let page = text.lines().rfind(|line| line.contains("OPEN cs_"));
        let Some(token) = page.and_then(|line| line.split_whitespace().find(|word| word.starts_with("cs_")))
        else {
            return false;
        };
        let url = format!("http://{}/hosted/{token}", self.sandbox);
        self.http
            .send("POST", &url, &[], format!("result={result}"))
            .await
            .is_ok_and(|answer| answer.status < 400)
    }

    fn run(&self, arguments: &[&str]) -> Output {
        self.command(arguments).output().unwrap()
    }

    async fn wait_for(&self, order: &str, status: &str) {
        let deadline = Deadline::start();
        while deadline.is_ahead() {
            if self.get(order).await["payment_order_status"] == status {
                return;
            }
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
        let story = String::from_utf8_lossy(&self.run(&["show", order]).stdout).into_owned();
        panic!("{order} is not {status}: {story}\n{}", self.log());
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

fn json_of(response: &Response) -> Value {
    serde_json::from_slice(&response.body).unwrap_or_default()
}

fn payment(id: &str, orders: &[(&str, &str)]) -> String {
    let order = |(index, (seller, amount)): (usize, &(&str, &str))| json!({"payment_order_id": format!("{id}-{index}"), "seller_account": seller, "amount": amount, "currency": "EUR"});
    let orders: Vec<Value> = orders.iter().enumerate().map(order).collect();
    json!({"checkout_id": id, "buyer_info": {"name": "Anna"}, "credit_card_info": "tok_1", "payment_orders": orders}).to_string()
}

#[tokio::test]
async fn a_buyer_pays_at_the_hosted_page_and_the_sellers_have_the_money() {
    let world = World::start(&[]).await;
    world.open_accounts(&["alice", "bob"]).await;
    let body = payment("c-1", &[("alice", "12.50"), ("bob", "7.50")]);
    let key = [("idempotency-key", "key-1")];
    let created = world.ask("POST", "/v1/payments", &key, &body).await;
    assert_eq!(created.status, 201, "{}", json_of(&created));
    // Repeated with its key, without one, and with other fields.
    assert_eq!(world.ask("POST", "/v1/payments", &key, &body).await, created);
    assert_eq!(world.ask("POST", "/v1/payments", &[], &body).await.status, 200);
    for headers in [&key[..], &[]] {
        let other = world.ask("POST", "/v1/payments", headers, &body.replace("7.50", "7.51")).await;
        assert_eq!(other.status, 422, "{}", json_of(&other));
    }
    let card = world.ask("POST", "/v1/payments", &[], &body.replace("tok_1", "4242 4242 4242 4242")).await;
    assert_eq!((card.status, &json_of(&card)["code"]), (422, &json!("cardNumber")));
    let url = format!("http://{}/v1/payments/c-1", world.service);
    assert_eq!(world.http.send("GET", &url, &[], String::new()).await.unwrap().status, 401);

    while !world.pay("c-1", "decline").await {
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    assert_eq!(world.get("c-1-0").await["payment_order_status"], "EXECUTING");
    assert!(world.pay("c-1", "pay").await);
    world.wait_for("c-1-0", "SUCCESS").await;
    world.wait_for("c-1-1", "SUCCESS").await;
    assert_eq!(world.balance("alice").await, Amount::parse("12.50").unwrap());
    assert_eq!(world.balance("clearing-sandbox").await, Amount::parse("-20").unwrap());
    let page = world.ask("GET", "/return/c-1", &[], "").await;
    assert!(String::from_utf8_lossy(&page.body).contains("Thank you"));

    // A part of the money goes back, once, and never more than was paid.
    let refund = |id: &str, amount: &str| json!({"refund_id": id, "amount": amount}).to_string();
    let path = "/v1/payments/c-1-0/refunds";
    assert_eq!(world.ask("POST", path, &[], &refund("r-1", "2.50")).await.status, 201);
    assert_eq!(world.ask("POST", path, &[], &refund("r-1", "2.50")).await.status, 200);
    for (id, amount, code) in [("r-1", "2.51", "refundExists"), ("r-2", "10.01", "refundTooLarge")] {
        assert_eq!(json_of(&world.ask("POST", path, &[], &refund(id, amount)).await)["code"], code);
    }
    let deadline = Deadline::start();
    while deadline.is_ahead() {
        if world.get("c-1-0").await["refunds"][0]["refund_status"] == "DONE" {
            break;
        }
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    assert_eq!(world.get("c-1-0").await["refunds"][0]["refund_status"], "DONE", "{}", world.log());
    assert_eq!(world.balance("alice").await, Amount::parse("10").unwrap());

    // A seller without an account: no buyer gets a page.
    let body = payment("c-2", &[("unknown", "5.00")]);
    assert_eq!(world.ask("POST", "/v1/payments", &[], &body).await.status, 201);
    world.wait_for("c-2-0", "FAILED").await;
    let order = world.get("c-2-0").await;
    assert_eq!(order["failure_code"], "walletRefused");
    assert!(order["failure_reason"].as_str().unwrap().contains("open the account unknown"), "{order}");
    assert!(!String::from_utf8(world.run(&["show", "c-2"]).stdout).unwrap().contains("cs_"));

    // Only the provider's secret makes a webhook.
    let now = Time(i64::try_from(std::time::UNIX_EPOCH.elapsed().unwrap().as_millis()).unwrap());
    let event = "{\"id\": \"evt_x\", \"type\": \"other\", \"data\": {\"object\": {}}}";
    for (secret, status) in [("old", 204), ("hook", 204), ("guess", 400)] {
        let signature = signature::sign(secret, event.as_bytes(), now);
        let headers = [("stripe-signature", signature.as_str())];
        assert_eq!(
            world.ask("POST", "/v1/webhooks/sandbox", &headers, event).await.status,
            status,
            "{secret}"
        );
    }
    // Four digits alone also occur in times, ports and ids.
    assert!(!world.log().replace(' ', "").contains("424242424242"), "{}", world.log());
}

#[tokio::test]
async fn every_cent_is_explained_after_kills_losses_and_repetitions() {
    const PAYMENTS: usize = 40;
    let mut world = World::start(&["--lose", "4", "--repeat", "4", "--delay", "5"]).await;
    world.open_accounts(&["alice", "bob"]).await;
    for index in 0..PAYMENTS {
        let amount = format!("{}.{:02}", index + 1, index * 7 % 100);
        let body = payment(&format!("c-{index}"), &[("alice", &amount), ("bob", "1.00")]);
        let response = world.ask("POST", "/v1/payments", &[], &body).await;
        assert!(matches!(response.status, 200 | 201), "{}", json_of(&response));
        if index % 13 == 12 {
            world.kill(1);
        }
    }
    let mut open: Vec<usize> = (0..PAYMENTS).collect();
    let mut is_paid = [false; PAYMENTS];
    let deadline = Deadline::start();
    for round in 0.. {
        assert!(
            deadline.is_ahead(),
            "{open:?} are stuck: {}",
            String::from_utf8_lossy(&world.run(&["show", &format!("c-{}", open[0])]).stdout)
        );
        for index in open.clone() {
            let id = format!("c-{index}");
            if !is_paid[index] {
                is_paid[index] = world.pay(&id, if index % 9 == 8 { "bank" } else { "pay" }).await;
            }
        }
        if round < 4 {
            world.kill(round % 2);
        }
        tokio::time::sleep(Duration::from_millis(500)).await;
        let mut still = Vec::new();
        for index in open {
            if world.get(&format!("c-{index}")).await["is_payment_done"] != true {
                still.push(index);
                // An operator does not wait for the next attempt.
                if round % 4 == 3 {
                    assert!(world.run(&["resend", &format!("c-{index}")]).status.success());
                }
            }
        }
        open = still;
        if open.is_empty() {
            break;
        }
    }
    let expected: Amount = (0..PAYMENTS)
        .map(|index| Amount::parse(&format!("{}.{:02}", index + 1, index * 7 % 100)).unwrap())
        .sum();
    assert_eq!(world.balance("alice").await, expected);
    assert_eq!(world.balance("bob").await, Amount::parse(&PAYMENTS.to_string()).unwrap());

    // The provider's file, then the bank's.
    let url = format!("http://{}/dashboard/pay-out", world.sandbox);
    assert_eq!(world.http.send("POST", &url, &[], String::new()).await.unwrap().status, 303);
    let url = format!("http://{}/settlement.csv", world.sandbox);
    let file = world.http.send("GET", &url, &[], String::new()).await.unwrap().body;
    std::fs::write(world.directory.path().join("settlement.csv"), &file).unwrap();
    let reconciled = reconcile(&world, "settlement.csv");
    assert_eq!(reconciled["explained"], PAYMENTS + 1, "{reconciled:#}");
    let text = String::from_utf8(file).unwrap();
    let pay_out: Vec<&str> = text.lines().last().unwrap().split(',').collect();
    let (day, amount) =
        (pay_out[1][2..10].replace('-', ""), pay_out[5].trim_start_matches('-').replace('.', ","));
    let bank = format!(
        ":20:X\n:25:1\n:28C:1\n:60F:C{day}EUR0,00\n:61:{day}C{amount}NTRFNONREF\n:86:STRIPE PAYOUT\n:62F:C{day}EUR{amount}\n-\n"
    );
    std::fs::write(world.directory.path().join("bank.sta"), bank).unwrap();
    assert_eq!(reconcile(&world, "bank.sta")["explained"], 1);
    let deadline = Deadline::start();
    while deadline.is_ahead() {
        if world.balance("clearing-sandbox").await.is_zero() {
            break;
        }
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
    let eur = Currency::from_code("EUR").unwrap();
    assert_eq!(world.balance("clearing-sandbox").await.to_text(eur), "0.00", "{}", world.log());
}

/// Reconciles a file, and fails if people would have something to do.
fn reconcile(world: &World, file: &str) -> Value {
    assert!(world.directory.path().join(file).exists() && Path::new(file).is_relative());
    let output = world.run(&["reconcile", "--config", "payments.toml", "--output", "json", file]);
    let text = String::from_utf8_lossy(&output.stdout).into_owned();
    assert!(output.status.success(), "{text}{}", String::from_utf8_lossy(&output.stderr));
    serde_json::from_str(&text).unwrap()
}
