//! The closed state in which a cluster waits for its operator after a restore or an accepted loss.

use crate::support::client::value;
use crate::support::hosts::{Hosts, text_of};
use crate::support::web::{HttpClient, Response};
use launcher::token_of;
use serde_json::{Value, json};
use std::io::Write;
use std::process::Stdio;
use test_support::wait;

const OPERATOR: &str = "--by anna --why test --patience 60";
const DAY_SECONDS: i64 = 86_400;

/// Starts the only host and its web node, and returns a client of the wallet.
fn start_with_wallet(hosts: &mut Hosts) -> HttpClient {
    hosts.start_web(1);
    hosts.start_all();
    HttpClient { address: hosts.configuration.node("web-1").unwrap().api.unwrap(), token: Some(token_of(1)) }
}

fn post(wallet: &HttpClient, path: &str, body: &Value) -> Response {
    wallet.request_when_current("POST", &format!("/v1/wallet{path}"), &body.to_string())
}

fn hold_status(wallet: &HttpClient, id: &str) -> Value {
    wallet.get(&format!("/v1/wallet/transfers/{id}?consistent=true")).body["status"].take()
}

#[test]
fn a_restored_cluster_neither_trades_nor_pays_nor_runs_timers_until_it_is_opened() {
    let mut hosts = Hosts::with_webs(1, 1, "");
    // The backup is a day old, so its holds have timed out when it is restored.
    [0, 1].into_iter().for_each(|host| hosts.set_clock(host, -DAY_SECONDS));
    let wallet = start_with_wallet(&mut hosts);
    let own = wallet.get("/v1/account").body["accounts"][0]["id"].take();
    let payment = |id: &str| json!({"transaction_id": id, "from_account": own, "to_account": "shop", "amount": "1", "currency": "USD"});
    assert!(post(&wallet, "/accounts", &json!({"account": "shop"})).status < 300);
    for id in ["expiring", "voided"] {
        let mut hold = payment(id);
        hold["timeout"] = 3_600.into();
        assert!(post(&wallet, "/holds", &hold).status < 300);
    }
    for id in ["cancelled", "resting"] {
        hosts.console(&format!("order --session CLIENT1 --id {id} buy AMZN 10 100"));
    }
    assert!(hosts.console(&format!("open {OPERATOR}")).contains("open already"));
    hosts.console("backup --to copy");
    hosts.stop_all();
    [0, 1].into_iter().for_each(|host| hosts.set_clock(host, 0));
    let restored = hosts.console("restore --from copy --accept-loss");
    assert!(restored.contains("`lockstep open`"), "{restored}");

    start_with_wallet(&mut hosts);
    let closed = hosts.status()["closed"].take();
    let since = closed["since"].as_str().unwrap();
    assert!(closed["reason"] == "restored" && restored.contains(since), "{closed}: {restored}");
    // The nodes start from a snapshot of the closed cluster.
    hosts.console("snapshot --patience 60");
    hosts.stop_all();
    start_with_wallet(&mut hosts);
    let status = hosts.console("status --until settled --patience 60");
    assert!(status.contains(since) && status.contains("`lockstep open`"), "{status}");
    assert_eq!(hosts.metric("sequencer-1", "lockstep_sequencer_cluster_closed"), Some(1.0));

    let mut client = hosts.client(1);
    client.order("early");
    assert!(value(&client.wait_for_report("early", '8'), 58).contains("closed after a restore"));
    client.send("G", "11=changed|41=resting|55=AMZN|54=1|60=20270101-00:00:00|38=20|40=2|44=100.00|");
    assert!(client.take_message(|message| message.contains("|35=j|")).contains("closed after a restore"));
    client.cancel("cancel", "cancelled");
    client.wait_for_report("cancel", '4');
    for refused in [
        post(&wallet, "/balance_transfer", &payment("early")),
        post(&wallet, "/holds/voided/post", &json!({})),
    ] {
        assert!(
            refused.status == 429 && refused.text("detail").contains("closed after a restore"),
            "{}",
            refused.body
        );
    }
    assert_eq!(post(&wallet, "/holds/voided/void", &json!({})).status, 200);
    hosts.console(&format!("deposit 1 5 USD {OPERATOR} --yes"));
    assert_eq!(hold_status(&wallet, "expiring"), "held");

    let undecided = hosts.try_console(&format!("open {OPERATOR} --yes")).unwrap_err();
    assert!(undecided.contains("1 orders rest") && undecided.contains("--cancel-orders"), "{undecided}");
    let mut open = hosts.command(0);
    open.args(format!("open {OPERATOR}").split(' ')).stdin(Stdio::piped()).stdout(Stdio::piped());
    let mut open = open.stderr(Stdio::piped()).spawn().unwrap();
    open.stdin.take().unwrap().write_all(b"cancel\nyes\n").unwrap();
    assert!(text_of(&open.wait_with_output().unwrap()).unwrap().contains("The cluster is open."));
    client.wait_for_report("resting", '4');
    assert_eq!(hold_status(&wallet, "expiring"), "expired");
    // The rejections have consumed no id.
    client.order("early");
    client.wait_for_report("early", '0');
    assert_eq!(post(&wallet, "/balance_transfer", &payment("early")).body["repeated"], false);

    hosts.stop_all();
    start_with_wallet(&mut hosts);
    assert!(hosts.status()["closed"].is_null());
}

#[test]
fn a_wrong_result_does_not_pay_when_a_restore_has_lost_its_stop() {
    let mut hosts = Hosts::new(1, "");
    // The backup is a day old, so the result's waiting time of an hour has passed when it is restored.
    [0, 1].into_iter().for_each(|host| hosts.set_clock(host, -DAY_SECONDS));
    hosts.start_all();
    let operate = |hosts: &Hosts, words: &str| hosts.console(&format!("{words} {OPERATOR} --yes"));
    let rain = |hosts: &Hosts| {
        serde_json::from_str::<Value>(&hosts.console("contract show RAIN --json")).unwrap()["contracts"][0]
            .take()
    };
    operate(&hosts, "contract list RAIN --description Rain? --currency USD --expiry 7d");
    operate(&hosts, "contract end RAIN");
    operate(&hosts, "contract settle RAIN --price 1");
    hosts.console("backup --to copy");
    operate(&hosts, "contract stop RAIN");
    assert_eq!(rain(&hosts)["state"], "ended");
    hosts.stop_all();

    [0, 1].into_iter().for_each(|host| hosts.set_clock(host, 0));
    hosts.console("restore --from copy --accept-loss");
    hosts.start_all();
    assert_eq!(rain(&hosts)["state"], "announced");
    hosts.open();
    // This command is logged after the opening, at the present time, so an overdue payment would have begun.
    operate(&hosts, "deposit 1 5 USD");
    assert_eq!(rain(&hosts)["state"], "announced");
    operate(&hosts, "contract stop RAIN");
    let stopped = rain(&hosts);
    assert_eq!((&stopped["state"], &stopped["final_price"]), (&json!("ended"), &Value::Null));
}

#[test]
fn an_accepted_loss_closes_a_running_cluster_and_a_failover_neither_closes_nor_opens_it() {
    let mut hosts = Hosts::new(3, "");
    hosts.start_all();
    let fail_over = |hosts: &mut Hosts| {
        hosts.kill(hosts.leader());
        hosts.start_all();
    };
    fail_over(&mut hosts);
    let kept = hosts.place(1, "kept", 2);
    hosts.settle();
    for host in [2, 3] {
        hosts.stop(host);
        std::fs::remove_dir_all(hosts.path(&format!("data/logger-{host}"))).unwrap();
    }
    [2, 3].into_iter().for_each(|host| hosts.start(host));
    wait::until("the loss is accepted", || {
        let output = hosts.try_console("recover --patience 10 --accept-loss --by anna --why fire");
        output.is_ok_and(|output| output.contains("has started") && output.contains("`lockstep open`"))
    });
    hosts.wait_for_log(1, "This gateway exits to drop its requests in flight");
    hosts.settle();
    fail_over(&mut hosts);
    assert_eq!(hosts.status()["closed"]["reason"], "loss_accepted");
    let refused = hosts.client(1).order_until("early", |report| value(report, 58).contains("is closed"));
    assert!(refused.contains("closed after a data loss"), "{refused}");

    hosts.open();
    fail_over(&mut hosts);
    hosts.place(1, "later", 1);
    assert_eq!(hosts.count_open(1, &kept), 2);
}
