//! Payments into the wallet of a real cluster.

use crate::support;
use crate::support::Cluster;
use crate::support::browser::Browser;
use crate::support::marketplace::Process;
use crate::support::web::HttpClient;
use cluster::Role;
use launcher::{LocalPlan, token_of};
use serde_json::{Value, json};
use std::net::SocketAddrV4;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::Command;
use test_support::ports::free_address;
use test_support::wait;

const CALLER: &str = "0123456789abcdef0123456789abcdef";

fn start(directory: &Path, arguments: &[&str]) -> Process {
    let mut command = Command::new(support::binaries().join("payments"));
    Process::start(command.args(arguments).current_dir(directory), &directory.join("log"))
}

fn write_configuration(directory: &Path, [service, provider, wallet]: [SocketAddrV4; 3]) {
    let settings = format!(
        "listen = \"{service}\"\nurl = \"http://{service}\"\ndatabase = \"payments.db\"\nsecrets = \"secrets.toml\"\n\
         [provider]\nname = \"sandbox\"\nurl = \"http://{provider}\"\n[wallet]\nurl = \"http://{wallet}\"\n"
    );
    let secrets = format!(
        "provider_key = \"sandbox-key\"\nwebhook_secrets = [\"hook\"]\nwallet_token = \"{}\"\n[callers]\nshop = \"{CALLER}\"\n",
        token_of(1)
    );
    std::fs::write(directory.join("payments.toml"), settings).unwrap();
    let path = directory.join("secrets.toml");
    std::fs::write(&path, secrets).unwrap();
    std::fs::set_permissions(&path, std::fs::Permissions::from_mode(0o600)).unwrap();
}

/// The available balance of an account; `None` if there is none.
fn balance(wallet: &HttpClient, account: &str) -> Option<String> {
    let response = wallet.get(&format!("/v1/wallet/accounts/{account}"));
    response.body["balances"][0]["available"].as_str().map(str::to_owned)
}

/// Lets an account go below zero.
fn allow_overdraft(cluster: &Cluster, wallet: &HttpClient, account: &str) {
    let path = format!("/v1/wallet/accounts/{account}");
    wait::until(account, || wallet.get(&path).status == 200);
    let number = wallet.get(&path).body["number"].to_string();
    let config = cluster.cluster.configuration().path.clone();
    let output = Command::new(support::lockstep())
        .args([
            "account",
            &number,
            "open",
            "--overdraft",
            "--by",
            "anna",
            "--why",
            "it clears payments",
            "--yes",
        ])
        .arg("--config")
        .arg(config)
        .output()
        .unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
}

#[test]
fn what_a_buyer_pays_is_in_the_sellers_account_of_the_cluster() {
    let plan = LocalPlan { webs: 1, gateways: 1, sessions: 1, ..LocalPlan::default() };
    let cluster = Cluster::start(&plan);
    let web = cluster.cluster.configuration().nodes_of(Role::Web).find_map(|node| node.api).unwrap();
    let directory = tempfile::tempdir().unwrap();
    let (service, provider) = (free_address(), free_address());
    write_configuration(directory.path(), [service, provider, web]);
    // A part of the money is held back for a while.
    let path = directory.path().join("payments.toml");
    let settings =
        std::fs::read_to_string(&path).unwrap() + "[pay_out]\nafter = \"15s\"\nheld_above = \"10\"\n";
    std::fs::write(&path, settings).unwrap();
    let hook = format!("http://{service}/v1/webhooks/sandbox");
    let listen = provider.to_string();
    let sandbox = ["sandbox", "--listen", &listen, "--webhook-url", &hook, "--webhook-secret", "hook"];
    let _sandbox = start(directory.path(), &sandbox);
    let mut payments = start(directory.path(), &["serve"]);

    let wallet = HttpClient { address: web, token: Some(token_of(1)) };
    let shop = HttpClient { address: service, token: Some(CALLER.to_owned()) };
    allow_overdraft(&cluster, &wallet, "clearing-sandbox");
    assert_eq!(wallet.request("POST", "/v1/wallet/accounts", None, r#"{"account": "alice"}"#).status, 201);
    let order =
        json!({"payment_order_id": "o-1", "seller_account": "alice", "amount": "12.50", "currency": "USD"});
    let body = json!({"checkout_id": "c-1", "buyer_info": {"name": "Anna"}, "credit_card_info": null, "payment_orders": [order]});
    let created = shop.request("POST", "/v1/payments", None, &body.to_string());
    assert_eq!(created.status, 201, "{created:?}");

    // The buyer is sent to the provider's page, and pays there.
    let page = || shop.get("/pay/c-1").header("location").map(str::to_owned);
    wait::until("the provider has a page", || page().is_some());
    let url = page().unwrap();
    let path = url.strip_prefix(&format!("http://{provider}")).unwrap();
    let buyer = HttpClient { address: provider, token: None };
    drop(payments);
    assert!(buyer.request("POST", path, None, "result=pay").status < 400);
    payments = start(directory.path(), &["serve"]);

    let state =
        || shop.try_request("GET", "/v1/payments/o-1", None, "").map_or(Value::Null, |answer| answer.body);
    wait::until("the seller is paid", || state()["payment_order_status"] == "SUCCESS");
    wait::until("the seller has all of it", || state()["held_amount"] == "0.00");
    let amounts =
        ["alice", "clearing-sandbox", "payments-held"].map(|account| balance(&wallet, account).unwrap());
    let cents = amounts.map(|text| (text.parse::<f64>().unwrap() * 100.0).round() as i64);
    assert_eq!(cents, [1_250, -1_250, 0]);
    drop(payments);
    cluster.stop();
}

#[test]
fn a_buyer_pays_in_a_browser_and_the_seller_trades_with_the_money() {
    let Some(Browser { node, chromium, page }) = Browser::find() else { return };
    let plan = LocalPlan { webs: 1, gateways: 1, sessions: 1, ..LocalPlan::default() };
    let cluster = Cluster::start(&plan);
    let web = cluster.cluster.configuration().nodes_of(Role::Web).find_map(|node| node.api).unwrap();
    let directory = tempfile::tempdir().unwrap();
    let (service, provider) = (free_address(), free_address());
    write_configuration(directory.path(), [service, provider, web]);
    let hook = format!("http://{service}/v1/webhooks/sandbox");
    let listen = provider.to_string();
    let sandbox = ["sandbox", "--listen", &listen, "--webhook-url", &hook, "--webhook-secret", "hook"];
    let _sandbox = start(directory.path(), &sandbox);
    let _payments = start(directory.path(), &["serve"]);
    let wallet = HttpClient { address: web, token: Some(token_of(1)) };
    let shop = HttpClient { address: service, token: Some(CALLER.to_owned()) };
    allow_overdraft(&cluster, &wallet, "clearing-sandbox");
    assert_eq!(wallet.request("POST", "/v1/wallet/accounts", None, r#"{"account": "alice"}"#).status, 201);
    let order =
        json!({"payment_order_id": "o-1", "seller_account": "alice", "amount": "12.50", "currency": "USD"});
    let body = json!({"checkout_id": "c-1", "payment_orders": [order]}).to_string();
    let created = shop.request("POST", "/v1/payments", None, &body);
    assert_eq!(created.status, 201, "{created:?}");

    // From the shop to the provider's page, and back.
    let paid = Command::new(node)
        .arg(page.join("tests/pay.mjs"))
        .arg(format!("http://{service}/pay/c-1"))
        .env("CHROMIUM", chromium)
        .output()
        .unwrap();
    assert!(paid.status.success(), "{}", String::from_utf8_lossy(&paid.stderr));
    let cents = |account: &str| -> i128 {
        let text = balance(&wallet, account).unwrap_or_default();
        let (whole, fraction) = text.split_once('.').unwrap_or((&text, ""));
        format!("{whole}{:0<2.2}", fraction).parse().unwrap_or_default()
    };
    wait::until("the seller is paid", || cents("alice") == 1_250);

    // The seller's trading account gets the money, and buys.
    let trading = wallet.get("/v1/account").body["accounts"][0]["id"].as_str().unwrap().to_owned();
    let before = cents(&trading);
    let transfer = json!({"from_account": "alice", "to_account": trading, "amount": "12.50", "currency": "USD", "transaction_id": "t-1"});
    let transferred = wallet.request("POST", "/v1/wallet/balance_transfer", None, &transfer.to_string());
    assert_eq!(transferred.status, 200, "{transferred:?}");
    wait::until("the money can be traded with", || cents(&trading) == before + 1_250);
    let order = json!({"symbol": "AMZN", "side": "buy", "price": "10.00", "quantity": "1"}).to_string();
    assert_eq!(wallet.request("POST", "/v1/order", None, &order).status, 201);
    wait::until("the order withholds money", || cents(&trading) < before + 1_250);
    cluster.stop();
}

#[test]
fn money_leaves_the_cluster_only_with_its_permission() {
    let plan = LocalPlan { webs: 1, gateways: 1, sessions: 1, ..LocalPlan::default() };
    let cluster = Cluster::start(&plan);
    let web = cluster.cluster.configuration().nodes_of(Role::Web).find_map(|node| node.api).unwrap();
    let directory = tempfile::tempdir().unwrap();
    let (service, provider) = (free_address(), free_address());
    write_configuration(directory.path(), [service, provider, web]);
    let path = directory.path().join("payments.toml");
    let settings = std::fs::read_to_string(&path).unwrap()
        + &*format!(
            "[pay_out]\nafter = \"0d\"\n[commission]\naccount = \"market\"\nshare = \"10%\"\n\
             [verification]\nunverified = \"20\"\nbasic = \"20\"\n[operator]\ncommand = {:?}\nconfig = {:?}\n",
            support::lockstep(),
            cluster.cluster.configuration().path
        );
    std::fs::write(&path, settings).unwrap();
    let hook = format!("http://{service}/v1/webhooks/sandbox");
    let listen = provider.to_string();
    let sandbox = ["sandbox", "--listen", &listen, "--webhook-url", &hook, "--webhook-secret", "hook"];
    let _sandbox = start(directory.path(), &sandbox);
    let _payments = start(directory.path(), &["serve"]);
    let wallet = HttpClient { address: web, token: Some(token_of(1)) };
    let shop = HttpClient { address: service, token: Some(CALLER.to_owned()) };
    for account in ["clearing-sandbox", "payments-fees", "payments-debts"] {
        allow_overdraft(&cluster, &wallet, account);
    }
    for account in ["alice", "market"] {
        let body = json!({"account": account}).to_string();
        assert_eq!(wallet.request("POST", "/v1/wallet/accounts", None, &body).status, 201);
    }
    let state =
        |path: &str| shop.try_request("GET", path, None, "").map_or(Value::Null, |answer| answer.body);
    let has = |account: &str, cents: i64| {
        let text = balance(&wallet, account).unwrap_or_default();
        text.parse::<f64>().is_ok_and(|amount| (amount * 100.0).round() as i64 == cents)
    };

    let order =
        json!({"payment_order_id": "o-1", "seller_account": "alice", "amount": "20.00", "currency": "USD"});
    let body = json!({"checkout_id": "c-1", "payment_orders": [order]}).to_string();
    assert_eq!(shop.request("POST", "/v1/payments", None, &body).status, 201);
    let page = || shop.get("/pay/c-1").header("location").map(str::to_owned);
    wait::until("the provider has a page", || page().is_some());
    let url = page().unwrap();
    let buyer = HttpClient { address: provider, token: None };
    let path = url.strip_prefix(&format!("http://{provider}")).unwrap();
    assert!(buyer.request("POST", path, None, "result=pay").status < 400);
    wait::until("the seller and the marketplace are paid", || has("alice", 1800) && has("market", 200));

    // The exchange learns who may be paid out, and by whom that was decided.
    let pay_out = |id: &str, cents: &str, destination: &str| {
        let body = json!({"pay_out_id": id, "account": "alice", "amount": cents, "currency": "USD", "destination": destination});
        shop.request("POST", "/v1/pay-outs", None, &body.to_string())
    };
    assert_eq!(pay_out("p-1", "5.00", "ba_1").body["code"], "notPayable");
    let verify = |level: &str| {
        let mut command = Command::new(support::binaries().join("payments"));
        command.args(["verify", "alice", "--level", level, "--by", "anna", "--why", "passport seen"]);
        let output = command.current_dir(directory.path()).output().unwrap();
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    };
    let status = || wallet.get("/v1/wallet/accounts/alice").body["status"].clone();
    verify("unverified");
    wait::until("alice only receives", || status() == "receive_only");
    verify("full");
    wait::until("alice pays too", || status() == "open");
    for (id, destination, end) in
        [("p-1", "ba_1", "PAID"), ("p-2", "ba_failed", "FAILED"), ("p-3", "ba_returned", "RETURNED")]
    {
        assert_eq!(pay_out(id, "5.00", destination).status, 201);
        wait::until(end, || state(&format!("/v1/pay-outs/{id}"))["pay_out_status"] == end);
    }
    assert!(has("alice", 1300) && has("clearing-sandbox", -1500));

    // The buyer's bank takes 20.00 back, and the provider 15.00 for it.
    let payment = url.rsplit('/').next().unwrap().replace("cs_", "pi_");
    assert!(buyer.request("POST", &format!("/disputes/{payment}"), None, "result=open").status < 400);
    wait::until("the seller owes the rest", || has("alice", 0) && has("payments-debts", -2000));
    wait::until("the marketplace returns its commission", || has("market", 0));
    assert_eq!(state("/v1/accounts/alice")["debts"][0]["amount"], "20.00");
    assert!(has("clearing-sandbox", 500) && has("payments-fees", 1500));
    cluster.stop();
}
