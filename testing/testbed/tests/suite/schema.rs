//! The web node conforms to the schema of its interface: schemathesis (PyPI) sends valid and invalid requests, and checks each response
//! against the schema. Without `schemathesis` the test is skipped.

use crate::support::Cluster;
use crate::support::web::HttpClient;
use launcher::{LocalPlan, token_of};
use std::process::Command;
use test_support::skip::{has, needs};
use test_support::wait;

/// A valid request can still violate a rule of the exchange, or exceed a limit of rate or size. A batch or bulk is answered though some of its
/// requests are malformed. The schema does not say which operations of a group need ids, nor that an order needs
/// `quantity` or `amount`. A poll takes positions of 64 bits, where the schema has 63. A random bookmark names an event that the
/// node waits for, and a random trading day would keep every order from the engine. The list of instruments ignores unknown parameters,
/// as it has in every release.
const RULES: &str = r#"
hooks = "hooks.py"
[parameters]
"header.Lockstep-Bookmark" = "0000000000000000-0-0"
"header.First-Attempt-Day" = "TODAY"
[checks]
positive_data_acceptance.expected-statuses = ["2xx", "401", "403", "404", "409", "413", "422", "429"]
negative_data_rejection.expected-statuses = ["400", "401", "403", "404", "405", "409", "413", "422", "429", "5xx"]
[[operations]]
include-name = "POST /v1/order/batch"
checks.negative_data_rejection.enabled = false
[[operations]]
include-name = "POST /v1/wallet/bulk"
checks.negative_data_rejection.enabled = false
[[operations]]
include-name = "POST /v1/wallet/links/poll"
checks.negative_data_rejection.enabled = false
[[operations]]
include-name = "POST /v1/order"
checks.positive_data_acceptance.enabled = false
[[operations]]
include-name = "POST /v1/wallet/groups"
checks.positive_data_acceptance.enabled = false
[[operations]]
include-name = "GET /v1/marketdata/instruments"
generation.allow-extra-parameters = false
"#;

/// A read waits for a position that the log has not reached, and then answers 503, so valid positions are replaced. A fixed value in
/// [`RULES`] would also replace the invalid ones, whose rejection schemathesis still expects.
const HOOKS: &str = r#"
import re, schemathesis

@schemathesis.hook
def map_case(context, case):
    for name in ("min_seq", "seq"):
        if re.fullmatch("[0-9]{1,19}", str((case.query or {}).get(name))):
            case.query[name] = "1"
    return case
"#;

#[test]
fn the_web_node_conforms_to_the_schema_of_its_interface() {
    if !has(needs::SCHEMATHESIS, "schemathesis", &["--version"]) {
        return;
    }
    let cluster = Cluster::start(&LocalPlan { webs: 1, ..LocalPlan::default() });
    let address = cluster.cluster.configuration().node("web-1").unwrap().api.unwrap();
    let browser = HttpClient { address, token: None };
    wait::until("the web node knows what is traded", || {
        browser.get("/v1/marketdata/instruments").body["instruments"]
            .as_array()
            .is_some_and(|all| !all.is_empty())
    });
    let home = tempfile::tempdir().unwrap();
    let rules = RULES.replace("TODAY", browser.get("/v1/time").header("trading-day").unwrap());
    std::fs::write(home.path().join("rules.toml"), rules).unwrap();
    std::fs::write(home.path().join("hooks.py"), HOOKS).unwrap();
    let tested = Command::new("schemathesis")
        .current_dir(home.path())
        .args(["--config-file", "rules.toml", "run", &format!("http://{address}/v1/openapi.json")])
        .args(["--header", &format!("Authorization: Bearer {}", token_of(1))])
        .args(["--max-examples", "10", "--seed", "1", "--phases", "coverage,fuzzing"])
        // The web node refuses an address that asks 200 times a second, whatever the request is.
        .args(["--rate-limit", "100/s"])
        .output()
        .unwrap();
    assert!(tested.status.success(), "{}", String::from_utf8_lossy(&tested.stdout));
    cluster.stop();
}
