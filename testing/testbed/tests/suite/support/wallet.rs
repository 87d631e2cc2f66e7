//! A cluster with two web nodes whose keys belong to one participant, as behind a load balancer.

use super::web::{HttpClient, Response};
use super::{Cluster, binaries};
use exchange_config::ExchangeConfiguration as _;
use launcher::{LocalCluster, LocalPlan, token_of};
use node::{Clock, Configuration, Shutdown};
use serde_json::{Value, json};
use std::path::{Path, PathBuf};
use test_support::wait;

/// The trading account of that participant.
pub(crate) const TREASURY: &str = "2";

/// A key at one web node. It repeats a request until it has an outcome.
#[derive(Clone, Debug)]
pub(crate) struct WalletKey {
    pub(crate) client: HttpClient,
    pub(crate) clock: Clock,
}

/// Starts the cluster, and returns the key at each web node.
pub(crate) fn start(plan: LocalPlan) -> (Cluster, [WalletKey; 2]) {
    let limits = testbed::wallet::NO_RATE_LIMITS;
    let more = if plan.more.contains("[web]\n") {
        plan.more.replace("[web]\n", limits)
    } else {
        plan.more.clone() + limits
    };
    let directory = tempfile::tempdir().unwrap();
    let path = LocalPlan { webs: 2, sessions: 1, more, ..plan }.write(directory.path()).unwrap();
    let text = std::fs::read_to_string(&path).unwrap();
    std::fs::write(&path, text.replace("\"WEB2\"\nparticipant = 3", "\"WEB2\"\nparticipant = 2")).unwrap();
    let keys = directory.path().join("web-1.keys");
    std::fs::write(&keys, std::fs::read_to_string(&keys).unwrap() + "manage_accounts = true\n").unwrap();
    let mut cluster = LocalCluster::start(Configuration::load(&path).unwrap(), binaries()).unwrap();
    cluster.wait_until_ready(&Shutdown::default()).unwrap();
    let keys = [1, 2].map(|web| {
        let address = cluster.configuration().node(&format!("web-{web}")).unwrap().api.unwrap();
        WalletKey { client: HttpClient { address, token: Some(token_of(web)) }, clock: cluster.clock() }
    });
    for key in &keys {
        let has_money = || key.get(&format!("/accounts/{TREASURY}")).body["balances"][0].is_object();
        wait::until("the web node has the accounts", has_money);
    }
    (Cluster { cluster, directory }, keys)
}

/// Removes the history of a stopped web node, so that its checkpoint is like one from the loggers. The node cannot fetch the history
/// until the returned file is removed, which is in the place of its directory.
pub(crate) fn lose_history(data: &Path) -> PathBuf {
    let history = data.join("history");
    std::fs::remove_dir_all(&history).unwrap();
    std::fs::write(&history, "").unwrap();
    history
}

/// The body of a transfer or a hold in USD.
pub(crate) fn terms(id: &str, from: &str, to: &str, amount: i64) -> Value {
    json!({ "transaction_id": id, "from_account": from, "to_account": to, "amount": amount.to_string(), "currency": "USD" })
}

impl WalletKey {
    /// Sends a request below `/v1/wallet` once. `None` if it has no outcome yet.
    pub(crate) fn attempt(&self, method: &str, path: &str, body: &Value) -> Option<Response> {
        let body = if body.is_null() { String::new() } else { body.to_string() };
        let response = self.client.try_request(method, &format!("/v1/wallet{path}"), None, &body).ok()?;
        let must_repeat =
            matches!(response.status, 429 | 503 | 504) || response.body["code"] == "requestInProgress";
        (!must_repeat).then_some(response)
    }

    pub(crate) fn request(&self, method: &str, path: &str, body: &Value) -> Response {
        let mut response = None;
        wait::until(&format!("{method} {path} has an outcome"), || {
            response = self.attempt(method, path, body);
            response.is_some()
        });
        response.unwrap()
    }

    pub(crate) fn get(&self, path: &str) -> Response {
        self.request("GET", path, &Value::Null)
    }

    /// The body of a read that must succeed.
    pub(crate) fn read(&self, path: &str) -> Value {
        let response = self.get(path);
        assert_eq!(response.status, 200, "{path}: {response:?}");
        response.body
    }

    /// The body of a write that must succeed.
    pub(crate) fn write(&self, path: &str, body: &Value) -> Value {
        let response = self.request("POST", path, body);
        assert!(matches!(response.status, 200 | 201), "{path} {body}: {response:?}");
        response.body
    }

    /// The records of all pages of a list. `path` has a query, and `cursor` is the parameter that takes `next`.
    pub(crate) fn all_pages(&self, path: &str, list: &str, cursor: &str) -> Vec<Value> {
        let (mut records, mut query) = (Vec::new(), Some(String::new()));
        while let Some(more) = query {
            let page = self.read(&format!("{path}{more}"));
            records.extend_from_slice(page[list].as_array().unwrap());
            query = page["next"].as_str().map(|next| format!("&{cursor}={next}"));
        }
        records
    }
}

/// An amount in whole dollars.
pub(crate) fn dollars(amount: &Value) -> i64 {
    let text = amount.as_str().unwrap_or_else(|| panic!("{amount} is no amount"));
    text.trim_end_matches(".000000").parse().unwrap_or_else(|_| panic!("{text} has cents"))
}

/// The position of the log that an answer shows.
pub(crate) fn position(response: &Response) -> u64 {
    response.header("lockstep-seq").unwrap_or_else(|| panic!("{response:?}")).parse().unwrap()
}
