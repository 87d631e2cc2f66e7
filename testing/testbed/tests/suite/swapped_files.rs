//! Single files that nodes derive from the log are replaced by their namesakes from another node and from another cluster.
//! The node may need time, but gives no wrong answer.

use crate::checkpoints::files_below;
use crate::client_order_ids::{SECTIONS, assert_accepted, assert_duplicate};
use crate::support::Cluster;
use crate::support::client::Client;
use crate::support::web::HttpClient;
use launcher::{LocalPlan, token_of};
use serde_json::{Value, json};
use std::path::{Path, PathBuf};
use std::process::Command;
use test_support::wait;

/// More than the engines remember.
const ORDERS: usize = 300;
const READS: [&str; 3] =
    ["/v1/wallet/postings?limit=500", "/v1/wallet/accounts/shop", "/v1/wallet/transfers/pay-0"];

/// The ids descend, so that the index hashes them.
fn order_ids() -> impl Iterator<Item = String> {
    (0..ORDERS).rev().map(|nth| format!("order-{nth:03}"))
}

fn web(running: &Cluster) -> HttpClient {
    HttpClient {
        address: running.cluster.configuration().node("web-1").unwrap().api.unwrap(),
        token: Some(token_of(1)),
    }
}

fn data(running: &Cluster, node: &str) -> PathBuf {
    let configuration = running.cluster.configuration();
    configuration.data_of(configuration.node(node).unwrap())
}

/// A cluster whose transfers have this amount. Its gateways and web nodes have stopped, and so written their files.
fn cluster_with(amount: &str) -> (Cluster, Vec<Value>) {
    let more = format!("{SECTIONS}{}", testbed::wallet::NO_RATE_LIMITS);
    let one_each =
        LocalPlan { sequencers: 1, engines: 1, loggers: 1, supervisors: 1, ..LocalPlan::default() };
    let mut running = Cluster::start(&LocalPlan { gateways: 2, webs: 2, more, ..one_each });
    let mut client = Client::log_on(running.fix_addresses()[0]);
    order_ids().for_each(|name| assert_accepted(&mut client, &name));
    let web = web(&running);
    let owner = web.get("/v1/account").body["accounts"][0]["id"].clone();
    let transfer = |nth| {
        let id = format!("pay-{nth}");
        (
            "balance_transfer",
            json!({ "from_account": owner, "to_account": "shop", "amount": amount, "currency": "USD", "transaction_id": id }),
        )
    };
    for (path, body) in [("accounts", json!({ "account": "shop" }))].into_iter().chain((0..100).map(transfer))
    {
        wait::until(path, || {
            web.request("POST", &format!("/v1/wallet/{path}"), None, &body.to_string()).status < 300
        });
    }
    let answers = READS.map(|path| web.get(path).body).to_vec();
    for node in ["web-1", "web-2", "gateway-1", "gateway-2"] {
        running.cluster.stop_node(node).unwrap();
    }
    (running, answers)
}

fn copy_directory(from: &Path, to: &Path) {
    // It is missing the first time.
    let _ = std::fs::remove_dir_all(to);
    assert!(Command::new("cp").arg("-a").args([from, to]).status().unwrap().success());
}

/// Runs `check` on the node once for each file in which it differs from a donor, with that one file replaced. Returns how often.
fn swap_each_file(running: &mut Cluster, name: &str, donors: &[PathBuf], check: impl Fn(&Cluster)) -> usize {
    let (own, original) = (data(running, name), running.directory.path().join("original"));
    let node = running.cluster.configuration().node(name).unwrap().clone();
    copy_directory(&own, &original);
    let mut swaps = 0;
    for (donor, file) in
        donors.iter().flat_map(|donor| files_below(&original).into_iter().map(move |file| (donor, file)))
    {
        let is_derived =
            ["ids", "history", "checkpoint"].iter().any(|start| file.to_str().unwrap().starts_with(start));
        let Some(other) = std::fs::read(donor.join(&file)).ok().filter(|_| is_derived) else { continue };
        if other == std::fs::read(original.join(&file)).unwrap() {
            continue;
        }
        copy_directory(&original, &own);
        std::fs::write(own.join(&file), other).unwrap();
        running.cluster.start_node(&node).unwrap();
        check(running);
        running.cluster.kill(name).unwrap();
        swaps += 1;
    }
    copy_directory(&original, &own);
    running.cluster.start_node(&node).unwrap();
    swaps
}

#[test]
fn no_file_of_another_node_or_cluster_makes_a_gateway_or_a_web_node_answer_wrongly() {
    let ((other, _), (mut running, answers)) = (cluster_with("2"), cluster_with("1"));
    let donors = ["gateway", "web"]
        .map(|role| [data(&running, &format!("{role}-2")), data(&other, &format!("{role}-1"))]);
    let _other_files = other.stop_and_leave();

    let swaps = swap_each_file(&mut running, "gateway-1", &donors[0], |running| {
        let address = running.fix_addresses()[0];
        wait::until("the gateway listens", || std::net::TcpStream::connect(address).is_ok());
        let mut client = Client::log_on_when_ready(address);
        order_ids().step_by(20).for_each(|name| assert_duplicate(&mut client, &name));
    });
    assert!(swaps >= 6, "{swaps}");

    let swaps = swap_each_file(&mut running, "web-1", &donors[1], |running| {
        for (path, expected) in READS.iter().zip(&answers) {
            wait::until(path, || {
                let Ok(response) = web(running).try_request("GET", path, None, "") else { return false };
                assert!(response.status == 503 || response.body == *expected, "{path}: {response:?}");
                response.status == 200
            });
        }
    });
    assert!(swaps >= 3, "{swaps}");
    running.stop();
}
