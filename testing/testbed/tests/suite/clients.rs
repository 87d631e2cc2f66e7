//! The example clients in `examples` work against a cluster. Each test is skipped where its tools are absent.

use crate::support::Cluster;
use crate::support::web::HttpClient;
use launcher::{LocalPlan, token_of};
use std::path::PathBuf;
use std::process::Command;
use test_support::skip::{has, needs};
use test_support::wait;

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
fn the_python_client_in_one_file_works() {
    if !has(needs::PYTHON, "python3", &["-c", "import sys; assert sys.version_info >= (3, 11)"]) {
        return;
    }
    try_client("python/try_it.py");
}
