//! Two clusters with a coordinator that is never stopped. Each is restored from an earlier backup, and `--repair` settles what it has lost.

use crate::support::web::HttpClient;
use crate::support::{binaries, lockstep};
use exchange_config::ExchangeConfiguration as _;
use launcher::{LocalCluster, LocalPlan, Shape, token_of};
use node::{Configuration, Shutdown};
use serde_json::{Value, json};
use std::fs::File;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use test_support::wait;
use testbed::wallet::{COORDINATORS_TOKEN, NO_RATE_LIMITS, start_clusters};

const OPERATOR: [&str; 7] = ["--by", "test", "--why", "test", "--yes", "--patience", "60"];
/// The trading account of the web node's participant.
const TREASURY: &str = "2";

/// The exit status and the output of a command.
fn run(arguments: &[&str], config: &Path) -> (bool, String) {
    let output =
        Command::new(lockstep()).args(arguments).arg("--config").arg(config).stdin(Stdio::null()).output();
    let output = output.unwrap();
    (output.status.success(), String::from_utf8([output.stdout, output.stderr].concat()).unwrap())
}

struct Site {
    cluster: Option<LocalCluster>,
    configuration: Configuration,
}

impl Site {
    fn client(&self, token: &str) -> HttpClient {
        HttpClient {
            address: self.configuration.node("web-1").unwrap().api.unwrap(),
            token: Some(token.to_owned()),
        }
    }

    /// Repeats a request until it has an outcome, which must be a success.
    fn request(&self, token: &str, method: &str, path: &str, body: &str) -> Value {
        let mut answer = None;
        wait::until(path, || {
            let response = self.client(token).try_request(method, &format!("/v1/wallet{path}"), None, body);
            answer = response.ok().filter(|response| !matches!(response.status, 429 | 503 | 504));
            answer.is_some()
        });
        let answer = answer.unwrap();
        assert!(answer.status < 300, "{path} {body}: {}", answer.body);
        answer.body
    }

    fn get(&self, path: &str) -> Value {
        self.request(&token_of(1), "GET", path, "")
    }

    fn open(&self, token: &str, account: &str) {
        self.request(token, "POST", "/accounts", &json!({ "account": account }).to_string());
    }

    fn pay(&self, id: &str, [from, to]: [&str; 2], amount: u32, to_cluster: Option<&Self>) -> Value {
        let body = json!({
            "transaction_id": id, "from_account": from, "to_account": to, "amount": amount.to_string(), "currency": "USD",
            "code": 7, "reference": "ab".repeat(16), "to_cluster": to_cluster.map(|site| &site.configuration.name),
        });
        self.request(&token_of(1), "POST", "/balance_transfer", &body.to_string())
    }

    fn balance(&self, account: &str) -> f64 {
        let account = self.get(&format!("/accounts/{account}?consistent=true"));
        let of = |field: &str| {
            account["balances"][0][field].as_str().map_or(0.0, |text| text.parse::<f64>().unwrap())
        };
        of("available") + of("withheld")
    }

    fn wait_until_carried(&self) {
        let is_empty = || self.request(COORDINATORS_TOKEN, "GET", "/sent", "")["sent"] == json!([]);
        wait::until("all transfers have ended", is_empty);
    }

    fn console(&self, arguments: &[&str]) -> String {
        let (is_done, output) = run(arguments, &self.configuration.path);
        assert!(is_done, "{arguments:?}: {output}");
        output
    }

    fn backup_path(&self) -> String {
        self.configuration.path.with_file_name("backup").display().to_string()
    }

    fn back_up(&self) {
        self.console(&["backup", "--to", &self.backup_path()]);
    }

    /// Stops the cluster, and starts it again: from its backup, or with all its data.
    fn restart(&mut self, from_backup: bool) {
        self.cluster.take().unwrap().stop().unwrap();
        if from_backup {
            std::fs::remove_dir_all(&self.configuration.data).unwrap();
            self.console(&["restore", "--from", &self.backup_path(), "--accept-loss"]);
        }
        let cluster =
            self.cluster.insert(LocalCluster::start(self.configuration.clone(), binaries()).unwrap());
        cluster.wait_until_ready(&Shutdown::default()).unwrap();
    }
}

/// It is killed on drop.
struct Coordinator(Child);

impl Drop for Coordinator {
    fn drop(&mut self) {
        // An error means that it has ended.
        let _ = self.0.kill().and_then(|()| self.0.wait());
    }
}

#[test]
fn restored_clusters_stop_their_transfers_until_one_command_has_repaired_them() {
    let directory = tempfile::tempdir().unwrap();
    let plan = LocalPlan {
        webs: 1,
        sessions: 1,
        more: NO_RATE_LIMITS.to_owned(),
        ..LocalPlan::of(Shape::Development)
    };
    let names = ["london", "paris"].map(|name| format!("{name}-{}", std::process::id()));
    let clusters =
        start_clusters(&plan, &names, (binaries(), directory.path()), &Shutdown::default()).unwrap();
    let mut sites =
        clusters.into_iter().map(|it| Site { configuration: it.configuration().clone(), cluster: Some(it) });
    let (mut london, mut paris) = (sites.next().unwrap(), sites.next().unwrap());
    let mut text = String::new();
    for (site, other) in [(&london, &names[1]), (&paris, &names[0])] {
        let transit = format!("to-{other}");
        site.open(COORDINATORS_TOKEN, &transit);
        site.console(&[&["account", &transit, "open", "--overdraft"], &OPERATOR[..]].concat());
        ["alice", "bob", "o'brien", r"o\'brien"]
            .into_iter()
            .for_each(|account| site.open(&token_of(1), account));
        site.pay("funds", [TREASURY, "alice"], 1_000, None);
        let address = site.client("").address;
        text += &format!("[[cluster]]\nurls = [\"http://{address}\"]\ntoken = \"{COORDINATORS_TOKEN}\"\n");
    }
    let (config, log) = (directory.path().join("coordinator.toml"), directory.path().join("coordinator.log"));
    secrets::write(&config, &text).unwrap();
    let mut command = Command::new(lockstep());
    command
        .args(["coordinate", "--with-parent", "--config"])
        .arg(&config)
        .stderr(File::create(&log).unwrap());
    let _coordinator = Coordinator(command.stdin(Stdio::null()).spawn().unwrap());
    let wait_for_stop = |lost: &str| {
        let is_logged =
            || std::fs::read_to_string(&log).unwrap().contains(&format!("{lost} has lost history"));
        wait::until("the coordinator reports the loss", is_logged);
    };
    let coordinate = |flag: &str, succeeds: bool, expected: &[&str]| {
        let (is_done, output) = run(&["coordinate", flag], &config);
        assert!(is_done == succeeds && expected.iter().all(|text| output.contains(text)), "{flag}: {output}");
    };

    // Strings arrive as they were sent, with code and reference.
    london.pay("O'Neil's rent Dec 2026", ["alice", "o'brien"], 25, Some(&paris));
    london.wait_until_carried();
    assert_eq!(paris.balance("o'brien"), 25.0);
    let posting = &paris.get("/accounts/o'brien/history")["postings"][0];
    assert_eq!((&posting["code"], &posting["reference"]), (&json!(7), &json!("ab".repeat(16))));

    // So do names and ids that no key of 20 bytes holds.
    let (payer, receiver) =
        ("users:3f2b8c1e-e88f-4f4e-8d3b-2f1c0a9d6e55", "Familie Müller-Lüdenscheidt & Söhne");
    let id = "pi_3MtwBwLkdIwHu7ix28a3tqPa_secret_YrKJUKribcBjcG8HVhfZluoGH";
    london.open(&token_of(1), payer);
    paris.open(&token_of(1), receiver);
    london.pay("for the long names", [TREASURY, payer], 3, None);
    let answer = london.pay(id, [payer, receiver], 3, Some(&paris));
    assert_eq!((&answer["Transaction_id"], &answer["balances"][0]["account"]), (&json!(id), &json!(payer)));
    london.wait_until_carried();
    let sent = london.get(&format!("/transfers/{id}"));
    let strings = [&sent["transaction_id"], &sent["legs"][0]["account"], &sent["legs"][1]["account"]];
    assert_eq!(strings, [id, payer, receiver], "{sent}");
    let history = paris.get("/accounts/Familie%20M%C3%BCller-L%C3%BCdenscheidt%20%26%20S%C3%B6hne/history");
    assert_eq!(history["postings"][0]["account"], receiver, "{history}");
    assert_eq!(history["postings"][0]["amount"].as_str().unwrap().parse(), Ok(3.0), "{history}");

    // So does a text as a reference.
    let with_text = json!({
        "transaction_id": "with a text", "from_account": TREASURY, "to_account": receiver, "amount": "1", "currency": "USD",
        "reference": "INV-2026-0001", "to_cluster": names[1],
    });
    london.request(&token_of(1), "POST", "/balance_transfer", &with_text.to_string());
    london.wait_until_carried();
    assert_eq!(paris.get("/postings?reference=INV-2026-0001")["postings"][0]["reference"], "INV-2026-0001");

    // A restart without a loss needs nothing.
    let keys = paris.configuration.path.with_file_name("web-1.keys");
    let managing = std::fs::read_to_string(&keys)
        .unwrap()
        .replace("\n[coordinators]", "manage_accounts = true\n[coordinators]");
    std::fs::write(keys, managing).unwrap();
    paris.restart(false);
    paris.open(&token_of(1), "full");
    paris.request(
        &token_of(1),
        "POST",
        "/accounts/full/limits",
        r#"{"currency": "USD", "max_balance": "1"}"#,
    );
    london.pay("too-much", [TREASURY, "full"], 2, Some(&paris));
    london.pay("refused", ["alice", "nobody"], 5, Some(&paris));
    let owner = paris
        .configuration
        .venue()
        .sessions
        .iter()
        .find(|entry| entry.comp_id == "WEB1")
        .unwrap()
        .participant;
    let code = paris.console(&["confirm-account", "bob", "--owner", &owner.to_string()]);
    london.console(
        &[&["move-account", "bob", &names[1], "--confirmation", code.trim()], &OPERATOR[..]].concat(),
    );
    london.wait_until_carried();
    assert_eq!(london.get("/transfers/refused")["refusal"], "unknownAccount");
    assert_eq!(london.get("/transfers/too-much")["refusal"], "maxBalanceExceeded");

    // A credit is lost.
    paris.back_up();
    london.pay("lost", ["alice", "o'brien"], 100, Some(&paris));
    paris.open(&token_of(1), "lost too");
    london.pay("returned", ["alice", "lost too"], 7, Some(&paris));
    london.wait_until_carried();
    paris.restart(true);
    wait_for_stop(&names[1]);
    london.pay("next", ["alice", "o'brien"], 1, Some(&paris));
    let lost = "100 USD from alice to o'brien (id lost of participant 2) is posted, but not credited there";
    coordinate("--compare", false, &[lost, "run `lockstep coordinate --repair`"]);
    assert_eq!(
        (paris.balance("o'brien"), &london.get("/transfers/next")["status"]),
        (25.0, &json!("pending"))
    );
    coordinate("--repair", true, &[lost, "0 still differ"]);
    assert_eq!(
        (paris.balance("o'brien"), &london.get("/transfers/next")["status"]),
        (125.0, &json!("pending")),
        "a closed cluster takes the repair, but no new transfer"
    );
    paris.console(&crate::support::OPEN);
    london.wait_until_carried();
    assert_eq!(paris.balance("o'brien"), 126.0);
    assert_eq!(
        ["lost", "returned"].map(|id| london.get(&format!("/transfers/{id}"))["status"].take()),
        ["success", "failed"]
    );

    // Debits are lost: one is repeated before the repair, two after it, and one id is used for something else.
    london.back_up();
    let payments = |london: &Site| {
        [
            london.pay("sent", ["alice", "bob"], 10, Some(&paris)),
            london.pay("invoice-8", ["alice", "bob"], 20, None),
        ]
    };
    payments(&london);
    london.pay("invoice-7", ["alice", "bob"], 100, None);
    london.pay("reused", ["alice", "bob"], 200, Some(&paris));
    london.wait_until_carried();
    london.restart(true);
    london.console(&crate::support::OPEN);
    wait_for_stop(&names[0]);
    london.pay("invoice-7", ["alice", "bob"], 100, None);
    london.pay("reused", ["alice", "bob"], 3, Some(&paris));
    coordinate(
        "--repair",
        true,
        &["20 USD from alice to bob (id invoice-8 of participant 2)", "0 still differ"],
    );
    assert_eq!(payments(&london).map(|answer| answer["repeated"] == true), [true; 2]);
    london.wait_until_carried();
    assert_eq!(
        [london.balance("alice"), london.balance("bob"), paris.balance("bob")],
        [1_000.0 - 126.0 - 333.0, 0.0, 333.0]
    );
    coordinate("--repair", true, &["0 differed"]);
    coordinate("--compare", true, &[", 0 differ"]);
    [london, paris].into_iter().for_each(|site| site.cluster.unwrap().stop().unwrap());
}
