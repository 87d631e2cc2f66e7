//! Searches of postings and accounts by metadata.

use crate::support::wallet::{self, TREASURY, WalletKey, terms};
use launcher::LocalPlan;
use serde_json::{Value, json};
use test_support::wait;

fn pay(key: &WalletKey, path: &str, id: &str, to: &str, order: &str) {
    let mut body = terms(id, TREASURY, to, 1);
    body["metadata"] = json!({ "order": order, "shop": "s" });
    key.write(path, &body);
}

/// The type and account of each posting that a search finds.
fn postings(key: &WalletKey, search: &str) -> Vec<String> {
    let found = key.all_pages(&format!("/postings?consistent=true&limit=1&{search}"), "postings", "after");
    found.iter().map(|it| format!("{} {}", it["type"], it["account"]).replace('"', "")).collect()
}

fn accounts(key: &WalletKey, tier: &str) -> Value {
    let path = format!("/accounts?consistent=true&limit=1&metadata_key=tier&metadata_value={tier}");
    key.all_pages(&path, "accounts", "before").iter().map(|it| it["account"].clone()).collect()
}

#[test]
fn a_search_finds_what_its_caller_sees_also_after_a_restart() {
    let plan = LocalPlan { sequencers: 1, engines: 1, loggers: 1, supervisors: 1, ..LocalPlan::default() };
    let (mut cluster, [key, second]) = wallet::start(plan);
    for (account, tier) in [("ann", "gold"), ("bob", "gold"), ("cid", "gold"), ("dan", "golden")] {
        key.write("/accounts", &json!({ "account": account, "metadata": { "tier": tier } }));
    }
    key.write("/accounts/bob/metadata", &json!({ "metadata": { "tier": "tin" } }));
    pay(&key, "/balance_transfer", "old", "ann", "7");
    pay(&key, "/holds", "old-hold", "bob", "7");
    pay(&key, "/holds", "other-hold", "bob", "8");
    let since = wallet::position(&key.get("/accounts/ann?consistent=true"));
    pay(&key, "/holds", "new-hold", "cid", "7");
    pay(&key, "/balance_transfer", "other", "dan", "77");
    pay(&key, "/balance_transfer", "foreign", "1", "7");
    assert_eq!(postings(&second, "metadata_key=order&metadata_value=77").len(), 2);
    let node = cluster.cluster.configuration().node("web-2").unwrap().clone();
    cluster.cluster.stop_node("web-2").unwrap();
    cluster.cluster.start_node(&node).unwrap();
    wait::until("the node has the account", || second.get("/accounts/ann").status == 200);
    for hold in ["old-hold", "other-hold", "new-hold"] {
        key.write(&format!("/holds/{hold}/post"), &json!({}));
    }

    let all = [
        "transfer 2",
        "transfer ann",
        "hold 2",
        "hold 2",
        "transfer 2",
        "post 2",
        "post bob",
        "post 2",
        "post cid",
    ];
    for key in [&key, &second] {
        let search = "metadata_key=order&metadata_value=7";
        assert_eq!(postings(key, search), all);
        assert_eq!(postings(key, &format!("{search}&account=cid")), ["post cid"]);
        let indexed = key.read(&format!("/postings?{search}&after={since}"));
        assert_eq!(indexed["postings"].as_array().unwrap().len(), all.len() - 3, "{indexed}");
        assert!(postings(key, "metadata_key=orde&metadata_value=r7").is_empty());
        assert_eq!([accounts(key, "gold"), accounts(key, "tin")], [json!(["cid", "ann"]), json!(["bob"])]);
    }
    assert_eq!(key.get("/postings?metadata_key=order").body["field"], "metadata_value");
    cluster.stop();
}
