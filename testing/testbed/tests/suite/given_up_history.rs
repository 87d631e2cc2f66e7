//! Followers and the payment service, when a logger is cut off or the cluster has given up part of its history.

use crate::support::hosts::Hosts;
use crate::support::marketplace::Process;
use crate::support::wallet::{WalletKey, dollars, terms};
use crate::support::web::HttpClient;
use launcher::token_of;
use rustix::process::Signal;
use serde_json::json;
use test_support::wait;
use testbed::cluster::other_site::OtherSite;
use testbed::wallet::NO_RATE_LIMITS;

const SHOP: &str = "/v1/wallet/accounts/shop";

/// Starts all hosts and one web node, and gives the account `shop` 10.
fn start_with_shop(hosts: &mut Hosts) -> WalletKey {
    hosts.start_web(1);
    hosts.start_all();
    let address = hosts.configuration.node("web-1").unwrap().api.unwrap();
    let key =
        WalletKey { client: HttpClient { address, token: Some(token_of(1)) }, clock: node::Clock::start() };
    key.write("/accounts", &json!({ "account": "shop" }));
    pay(&key, "first", 10);
    key
}

fn pay(key: &WalletKey, id: &str, amount: i64) {
    let accounts = key.client.get("/v1/account").body;
    key.write(
        "/balance_transfer",
        &terms(id, accounts["accounts"][0]["id"].as_str().unwrap(), "shop", amount),
    );
}

fn balance(key: &WalletKey) -> i64 {
    dollars(&key.read("/accounts/shop?consistent=true")["balances"][0]["available"])
}

#[test]
fn a_web_node_that_reaches_only_one_logger_serves_nothing_until_a_majority_answers() {
    let mut hosts = Hosts::with_webs(3, 1, "");
    let key = start_with_shop(&mut hosts);
    for frozen in [1, 2] {
        hosts.signal(frozen, Signal::STOP);
        pay(&key, &format!("without-{frozen}"), 1);
        assert_eq!(balance(&key), 10 + frozen as i64, "a minority is no reason to stop");
        hosts.signal(frozen, Signal::CONT);
        hosts.settle();
    }
    [2, 3].into_iter().for_each(|host| hosts.signal(host, Signal::STOP));
    wait::until("the web node is not ready", || !hosts.is_ready("web-1"));
    assert_eq!(key.client.get_once(SHOP).status, 503);
    [2, 3].into_iter().for_each(|host| hosts.signal(host, Signal::CONT));
    assert_eq!(balance(&key), 12);
}

#[test]
fn a_web_node_that_outlives_a_restore_ends_and_then_serves_the_restored_history() {
    let mut hosts = Hosts::with_webs(1, 1, NO_RATE_LIMITS);
    let key = start_with_shop(&mut hosts);
    hosts.console("backup --to copy");
    (0..40).for_each(|nth| pay(&key, &format!("lost-{nth}"), 1));
    assert_eq!(balance(&key), 50);
    hosts.restore_behind_followers("copy");
    assert!(!hosts.wait_for_web_to_end(1).success());
    assert!(hosts.log(1).contains("has given up events that this node had applied"));
    hosts.start_web(1);
    hosts.settle();
    assert_eq!(balance(&key), 10);
}

#[test]
fn a_reporter_and_a_relay_name_the_files_that_have_lost_events_and_delete_nothing() {
    let mut hosts =
        Hosts::with_plan(1, "[reports]\nevery = \"1s\"\n", |plan| (plan.reporters, plan.relay) = (1, true));
    let mut other_site = OtherSite::of(&hosts.configuration, crate::support::binaries()).unwrap();
    let start = |hosts: &Hosts, node: &str| {
        Process::start(hosts.command(1).args(["node", "--node", node]), &hosts.path("log-1"))
    };
    other_site.start().unwrap();
    let (mut reporter, _relay) = (start(&hosts, "reporter-1"), start(&hosts, "relay-1"));
    hosts.start_all();
    hosts.place(1, "kept", 1);
    hosts.console("backup --to backup");
    let lost = hosts.place(1, "lost", 50).pop().unwrap();
    let copy = other_site.copy().join("log").display().to_string();
    let has_lost_order =
        |hosts: &Hosts| hosts.try_console(&format!("log dump {copy}")).is_ok_and(|log| log.contains(&lost));
    wait::until("the other site has the orders", || has_lost_order(&hosts));
    let written = || hosts.metric("reporter-1", "lockstep_reporter_files_written_total").unwrap_or(0.0);
    // Open orders are not reported, but deposits are. The first write may have begun before the backup.
    for _ in 0..2 {
        let before = written();
        hosts.console("deposit 1 5 USD --by anna --why test --yes");
        wait::until("the reports are written", || written() > before);
    }

    hosts.restore_behind_followers("backup");
    wait::until("the reporter ends", || reporter.0.try_wait().unwrap().is_some());
    reporter = start(&hosts, "reporter-1");
    wait::until("the reporter ends again", || reporter.0.try_wait().unwrap().is_some());
    assert!(hosts.log(1).contains("Remove every file whose name is"));
    wait::until("the status names the copy", || {
        hosts.console("status --once").contains("the other site's copy")
    });
    assert!(has_lost_order(&hosts));

    other_site.kill();
    std::fs::rename(other_site.copy(), hosts.path("abandoned-copy")).unwrap();
    other_site.start().unwrap();
    wait::until("the new copy is written", || {
        hosts.try_console(&format!("log dump {copy}")).is_ok_and(|log| log.contains("kept0"))
            && !hosts.console("status --once").contains("the other site's copy")
    });
    assert!(!has_lost_order(&hosts));
}
