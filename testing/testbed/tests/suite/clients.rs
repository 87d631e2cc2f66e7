//! The example clients in `examples` work against a cluster. Each test is skipped where its tools are absent.

use crate::support::Cluster;
use crate::support::web::HttpClient;
use launcher::{LocalPlan, token_of};
use std::path::PathBuf;
use std::process::Command;
use testing::skip::{has, needs};
use testing::wait;

fn examples() -> PathBuf {
    PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("../../examples")
}

/// Runs a Python program against a cluster with a web node.
fn try_client(program: &str) {
    let cluster = Cluster::start(&LocalPlan { webs: 1, ..LocalPlan::default() });
    let address = cluster.cluster.configuration().node("web-1").unwrap().api.unwrap();
    let web = HttpClient { address, token: None };
    wait::until("the web node knows what is traded", || web.has_instruments());
    let tried = Command::new("python3")
        .arg(examples().join(program))
        .envs([("API", format!("http://{address}")), ("TOKEN", token_of(1))])
        .output()
        .unwrap();
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    assert!(tried.status.success(), "{}\n{}", text(&tried.stdout), text(&tried.stderr));
    cluster.stop();
}

#[test]
fn the_unified_calls_of_ccxt_work() {
    if has("ccxt (pip install ccxt)", "python3", &["-c", "import ccxt"]) {
        try_client("ccxt/try_it.py");
    }
}

#[test]
fn the_typed_client_works_and_is_the_one_that_the_description_yields() {
    if !has(needs::PYTHON, "python3", &["-c", "import sys; assert sys.version_info >= (3, 11)"]) {
        return;
    }
    let directory = tempfile::tempdir().unwrap();
    let description = directory.path().join("openapi.json");
    std::fs::write(&description, serde_json::to_vec(&web::openapi()).unwrap()).unwrap();
    let generated = Command::new("python3")
        .arg(examples().join("python/generate.py"))
        .arg(&description)
        .output()
        .unwrap();
    assert!(generated.status.success(), "{}", String::from_utf8_lossy(&generated.stderr));
    let committed = std::fs::read_to_string(examples().join("python/lockstep_client.py")).unwrap();
    assert!(
        String::from_utf8_lossy(&generated.stdout) == committed,
        "examples/python/lockstep_client.py is outdated: its first lines say how to write it again"
    );
    try_client("python/try_it.py");
}
