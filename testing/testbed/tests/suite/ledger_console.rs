//! The console's commands for the ledger: names, ids and rights; and a currency with 18 decimals from the deposit to the statement.

use crate::support::web::HttpClient;
use crate::support::{self, Cluster};
use launcher::{LocalPlan, Shape, token_of};
use serde_json::{Value, json};
use std::process::Command;
use test_support::wait;

const ETHER: &str = "[[currency]]\nid = 2\ncode = \"ETH\"\ndecimals = 18\n";
const NAME: &str = r#"o'brien "\"#;
const NAME_IN_URL: &str = "o%27brien%20%22%5C";
const AMOUNT: &str = "1000000.000000000000000001";

#[test]
fn deposits_are_executed_once_and_amounts_keep_18_decimals() {
    let plan =
        LocalPlan { webs: 1, sessions: 1, more: ETHER.to_owned(), ..LocalPlan::of(Shape::Development) };
    let running = Cluster::start(&plan);
    let configuration = running.cluster.configuration().clone();
    let client =
        HttpClient { address: configuration.node("web-1").unwrap().api.unwrap(), token: Some(token_of(1)) };
    let post = |path: &str, body: Value| {
        wait::until(path, || {
            client.request("POST", &format!("/v1/wallet/{path}"), None, &body.to_string()).status < 300
        });
    };
    let wait_for = |account: &str, pointer: &str, expected: &str| {
        wait::until(expected, || {
            client.get(&format!("/v1/wallet/accounts/{account}")).body.pointer(pointer)
                == Some(&json!(expected))
        });
    };
    let run_as = |by: &str, words: &[&str]| {
        let output = running
            .cluster
            .console(&[words, &["--by", by, "--why", "a test", "--yes", "--patience", "60"]].concat());
        output.map_err(|error| error.to_string())
    };
    let run = |words: &[&str]| run_as("anna", words);
    post("accounts", json!({ "account": NAME }));
    post("accounts", json!({ "account": "bob" }));

    // A generated id is printed, and another operator can repeat the command with it.
    let deposit = ["deposit", NAME, "2000000", "ETH"];
    let first = run(&deposit).unwrap();
    assert!(
        first.contains(r#"account "o'brien \"\\" has 2000000.000000000000000000 ETH available"#),
        "{first}"
    );
    let id = first.split_once("--id ").unwrap().1.lines().next().unwrap();
    let again = run_as("ben", &[&deposit[..], &["--id", id]].concat()).unwrap();
    assert!(again.contains("done before") && !again.contains("money moved"), "{again}");
    for other in [
        ["deposit", NAME, "1", "ETH"],
        ["withdraw", NAME, "2000000", "ETH"],
        ["deposit", "bob", "2000000", "ETH"],
    ] {
        let refused = run(&[&other[..], &["--id", id]].concat()).unwrap_err();
        assert!(refused.contains("Choose another --id"), "{refused}");
    }
    let withdrawn = run(&["withdraw", "2", "12.5", "USD", "--id", "wire-17"]).unwrap();
    assert!(withdrawn.contains("withdraw 12.500000 USD from account 2, id \"wire-17\""), "{withdrawn}");
    let deposit_shares = || run(&["deposit", "bob", "1", "AMZN", "--id", "shares"]).unwrap();
    assert!(deposit_shares().contains("shares moved") && !deposit_shares().contains("shares moved"));
    for (words, expected) in [
        (&["deposit", "carol", "1", "USD"][..], "unknown account"),
        (&["deposit", "bob", "0.0000000000000000001", "ETH"], "at most 18 decimals"),
        (&["deposit", "bob", "2", "AMZN", "--id", "shares"], "Choose another --id"),
        (&["move-account", "bob", "paris"], "a stranger may own this name in paris"),
        (&["move-account", "bob", "paris", "--confirmation", "00000000"], "lockstep confirm-account"),
        (&["ledger-rights", "99", "--credit"], "the exchange rejects it"),
    ] {
        let refused = run(words).unwrap_err();
        assert!(refused.contains(expected), "{refused}");
    }

    for (account, expected) in
        [("bob", "belongs to participant 2 and not to 1"), ("carol", "must open it first")]
    {
        let refused =
            running.cluster.console(&["confirm-account", account, "--owner", "1"]).unwrap_err().to_string();
        assert!(refused.contains(expected), "{refused}");
    }

    post(
        "balance_transfer",
        json!({ "from_account": NAME, "to_account": "bob", "amount": AMOUNT, "currency": "ETH", "transaction_id": "t" }),
    );
    wait_for("bob", "/balances/0/available", AMOUNT);
    wait_for(NAME_IN_URL, "/balances/0/available", "999999.999999999999999999");
    wait_for(NAME_IN_URL, "/account", NAME);
    run(&["account", "bob", "frozen"]).unwrap();
    wait_for("bob", "/status", "frozen");
    let granted = run(&["ledger-rights", "2", "--credit"]).unwrap();
    assert!(granted.contains("it has the ledger right credit"), "{granted}");

    let _directory = running.stop_and_leave();
    let log = configuration.data_of(configuration.node("logger-1").unwrap()).join("log");
    let output = Command::new(support::lockstep())
        .args(["statement", "bob", "ETH", "--json"])
        .arg(log)
        .output()
        .unwrap();
    let statement: Value = serde_json::from_slice(&output.stdout).unwrap_or_else(|_| panic!("{output:?}"));
    assert_eq!(statement["closing"]["balance"], AMOUNT);
    assert_eq!(statement["postings"][0]["causes"], json!([format!("transfer t from {NAME}")]));
}
