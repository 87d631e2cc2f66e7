//! A sample's `facts.json`: what a release said about its data, and a later build must say too.

use serde::Deserialize;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Facts {
    /// The binary that opens the sample: `lockstep`, or an example service.
    pub(super) program: String,
    /// The formats of the snapshots in the sample.
    pub(super) snapshots: BTreeSet<SnapshotFormat>,
    /// The end of the first logger's log.
    pub(super) log: LogEnd,
    /// The end of each backup, by its directory.
    #[serde(default)]
    pub(super) backups: BTreeMap<String, LogEnd>,
    /// What the cluster answers after the upgrade. A sample that has only a log lacks this.
    pub(super) upgraded: Option<Upgraded>,
}

impl Facts {
    pub(super) fn is_exchange(&self) -> bool {
        self.program == "lockstep"
    }
}

#[derive(Debug, Deserialize, PartialEq, Eq, PartialOrd, Ord)]
#[serde(deny_unknown_fields)]
pub(super) struct SnapshotFormat {
    pub(super) state: u32,
    pub(super) rules: u32,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct LogEnd {
    /// The position and the digests, as `replay --state-digest --json` prints them.
    pub(super) replay: Value,
    /// An exchange's books and balances, as `at now --json` prints them.
    pub(super) state: Option<Value>,
}

#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Upgraded {
    Exchange(Exchange),
    Service(Vec<ServiceCommand>),
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Exchange {
    /// Books and balances once everything has happened that fell due since the sample was stopped, such as the
    /// end of its trading day.
    pub(super) state: Value,
    /// The bearer token of each caller.
    pub(super) tokens: BTreeMap<String, String>,
    /// Reads of the web node's own copy of the balances.
    pub(super) balances: Vec<Request>,
    /// Reads and retries that the payment database must answer. Empty if the release had none.
    pub(super) payments: Vec<Request>,
    /// New orders, and reads of their effects.
    pub(super) trades: Vec<Request>,
}

/// An HTTP request that is safe to repeat.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Request {
    pub(super) name: String,
    /// The caller. `shop` calls the payment service, and all others call the web node.
    pub(super) who: String,
    pub(super) method: String,
    pub(super) path: String,
    /// The Idempotency-Key.
    pub(super) key: Option<String>,
    pub(super) body: Option<Value>,
    /// The expected `status` and `body`.
    pub(super) answer: Value,
}

/// A command of a service's program that acts as a client.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct ServiceCommand {
    pub(super) command: String,
    pub(super) prints: Vec<String>,
}

/// Compares the books and balances in two outputs of `at`, whatever their positions are.
pub(super) fn compare_state(recorded: &Value, found: &Value) -> Result<(), String> {
    compare(&json!({"accounts": recorded["accounts"].as_array().unwrap(), "books": recorded["books"]}), found)
}

/// Checks that `found` has everything in `recorded`. A later release may add fields and trailing zeros.
pub(super) fn compare(recorded: &Value, found: &Value) -> Result<(), String> {
    match (recorded, found) {
        (Value::Object(recorded), Value::Object(found)) => recorded.iter().try_for_each(|(key, value)| {
            let found = found.get(key).ok_or_else(|| format!(".{key} is missing"))?;
            compare(value, found).map_err(|difference| format!(".{key}{difference}"))
        }),
        (Value::Array(recorded), Value::Array(found)) if recorded.len() == found.len() => {
            recorded.iter().zip(found).enumerate().try_for_each(|(index, (recorded, found))| {
                compare(recorded, found).map_err(|difference| format!("[{index}]{difference}"))
            })
        }
        (Value::String(recorded), Value::String(found)) if shortest(recorded) == shortest(found) => Ok(()),
        _ if recorded == found => Ok(()),
        _ => Err(format!(" was {recorded}, and is {found}")),
    }
}

/// A decimal without the trailing zeros of its fraction, or any other text as it is.
fn shortest(text: &str) -> &str {
    let is_fraction = text.contains('.') && text.parse::<f64>().is_ok();
    if is_fraction { text.trim_end_matches('0').trim_end_matches('.') } else { text }
}

#[cfg(test)]
mod tests {
    use super::compare;
    use serde_json::json;

    #[test]
    fn only_new_fields_and_trailing_zeros_are_no_difference() {
        let recorded = json!({"accounts": [{"available": "1.50"}]});
        let compared = |found| compare(&recorded, &json!({ "accounts": found }));
        assert_eq!(compared(json!([{"available": "1.5000", "limit": "9"}])), Ok(()));
        assert_eq!(
            compared(json!([{"available": "1.51"}])).unwrap_err(),
            r#".accounts[0].available was "1.50", and is "1.51""#
        );
        assert_eq!(compared(json!([{}])).unwrap_err(), ".accounts[0].available is missing");
        assert!(compared(json!([])).is_err());
        assert!(compare(&json!("10"), &json!("100.0")).is_err());
        assert!(compared(json!([{"available": "1.50"}, {"available": "0"}])).is_err());
    }
}
