//! The clients of the binary protocol that Lockstep has itself: `lockstep order`, `lockstep transfer`, and web nodes.

use crate::passwords::credential;
use crate::support::client::{Client, value};
use crate::support::wallet::{self, TREASURY};
use crate::support::{Cluster, binaries};
use crate::tls::Authority;
use exchange_config::ExchangeConfiguration as _;
use exchange_messages::batch::Operations;
use journal::{Expected, Stream, scan_with_archive};
use launcher::{LocalCluster, LocalPlan};
use node::{Configuration, Shutdown};
use serde_json::json;
use std::ops::ControlFlow;
use wire::{Frame, Nanos};

/// What the command prints, also if it fails.
fn run(cluster: &LocalCluster, line: &str) -> Result<String, String> {
    cluster.console(&line.split(' ').collect::<Vec<_>>()).map_err(|error| error.to_string())
}

#[track_caller]
fn assert_has(text: &str, words: &str) {
    assert!(text.contains(words), "{text}");
}

#[test]
fn orders_and_transfers_from_a_shell_are_done_once_and_need_only_one_gateway() {
    let mut running = Cluster::start(&LocalPlan { gateways: 2, sessions: 2, ..LocalPlan::default() });
    let cluster = &running.cluster;
    let order = "order buy BTC-USD 10 94000.50 --session CLIENT1 --id first";
    assert_has(
        &run(cluster, order).unwrap(),
        "status=new side=buy symbol=BTC-USD price=94000.50 open=10 filled=0",
    );
    assert_has(&run(cluster, order).unwrap_err(), "nothing was done now");
    assert_has(
        &run(cluster, "order sell BTC-USD 4 --session CLIENT2").unwrap(),
        "status=filled side=sell symbol=BTC-USD open=0 filled=4 average=94000.5",
    );
    assert_has(
        &run(cluster, "order buy BTC-USD 1 1.001 --session CLIENT1").unwrap_err(),
        "at most 2 decimals",
    );
    assert_has(&run(cluster, "order list --session UNKNOWN --patience 1").unwrap_err(), "check the CompID");
    let transfer = "transfer 1 alice 12.50 USD --open --session CLIENT1 --id pay";
    assert_has(&run(cluster, transfer).unwrap(), "id=pay status=done amount=12.5");
    test_support::wait::until("the loggers have the transfer", || {
        run(cluster, "balance alice")
            .is_ok_and(|text| text.contains(" 12.500000 available, 0.000000 reserved"))
    });
    assert_has(&run(cluster, "balance 1 --json").unwrap(), "\"open_buys\": 6");
    assert_has(&run(cluster, "balance bob").unwrap_err(), "no account \"bob\"");

    running.cluster.kill("gateway-1").unwrap();
    let cluster = &running.cluster;
    assert_has(&run(cluster, transfer).unwrap(), "status=repeated");
    assert_has(&run(cluster, "transfer alice 2 13 USD --session CLIENT1").unwrap_err(), "insufficient-funds");
    let listed: serde_json::Value =
        serde_json::from_str(&run(cluster, "order list --session CLIENT1 --json").unwrap()).unwrap();
    assert_eq!([&listed["id"], &listed["open"]], ["first", "6"]);
    assert_has(&run(cluster, "order cancel first --session CLIENT1").unwrap(), "status=cancelled");
    assert_eq!(run(cluster, "order list --session CLIENT1").unwrap(), "");
    running.stop();
}

#[test]
fn a_look_at_a_sessions_orders_leaves_its_missed_fills_for_its_own_client() {
    let running = Cluster::start(&LocalPlan { gateways: 2, sessions: 2, ..LocalPlan::default() });
    let (cluster, gateways) = (&running.cluster, running.fix_addresses());
    // The console uses the first gateway, so the client returns once to that and once to the other.
    for (nth, gateway) in gateways.into_iter().enumerate() {
        let (mut client, name) = (Client::log_on_when_ready(gateway), format!("resting-{nth}-"));
        client.order_until(&name, |report| value(report, 150) == "0");
        client.send("5", "");
        client.wait_for("|35=5|");
        drop(client);
        assert_has(&run(cluster, "order sell AMZN 10 100 --session CLIENT2").unwrap(), "status=filled");
        assert_eq!(run(cluster, "order list --session CLIENT1").unwrap(), "");
        let mut client = Client::log_on_when_ready(gateway);
        client.take_message(|report| report.contains(&name) && value(report, 150) == "F");
        client.send("5", "");
        client.wait_for("|35=5|");
    }
    running.stop();
}

#[test]
fn a_day_by_hand_can_keep_a_halt() {
    let running = Cluster::start(&LocalPlan::of(launcher::Shape::Development));
    let instruct = |line: &str| run(&running.cluster, &format!("{line} --by anna --why test --yes")).unwrap();
    let buy = |symbol: &str| run(&running.cluster, &format!("order buy {symbol} 1 100 --session CLIENT1"));
    for line in ["halt AMZN", "phase closed --all", "end-day", "phase continuous --all"] {
        instruct(line);
    }
    assert!(buy("AMZN").is_err() && buy("BTC-USD").is_ok());
    instruct("phase continuous AMZN");
    buy("AMZN").unwrap();
    running.stop();
}

#[test]
fn a_binary_client_needs_its_certificate_and_its_password() {
    let directory = tempfile::tempdir().unwrap();
    let write = |name: &str, text: &str| secrets::write(&directory.path().join(name), text).unwrap();
    let authority = Authority::new();
    write("ca.pem", &authority.certificate.pem());
    for name in ["127.0.0.1", "CLIENT1", "CLIENT2"] {
        let (certificate, key) = authority.sign(name);
        write(&format!("{name}.pem"), &certificate.pem());
        write(&format!("{name}.key"), &key.serialize_pem());
    }
    write("credentials.toml", &credential("CLIENT1", "correct horse"));
    write("right", "correct horse\r\n");
    write("wrong", "battery staple\n");
    let more = "[fix]\ncredentials = \"credentials.toml\"\n[fix.tls]\ncertificate = \"127.0.0.1.pem\"\nkey = \"127.0.0.1.key\"\nclient_ca = \"ca.pem\"";
    let plan = LocalPlan {
        sequencers: 1,
        engines: 1,
        loggers: 1,
        supervisors: 1,
        sessions: 1,
        more: more.to_owned(),
        ..LocalPlan::default()
    };
    let path = plan.write(directory.path()).unwrap();
    std::fs::write(&path, std::fs::read_to_string(&path).unwrap().replace("\nfix = ", "\nfix_tls = "))
        .unwrap();
    let mut cluster = LocalCluster::start(Configuration::load(&path).unwrap(), binaries()).unwrap();
    cluster.wait_until_ready(&Shutdown::default()).unwrap();
    let at = directory.path().display();
    let list = |certificate: &str, password: &str, patience: u32| {
        let files = format!(
            "--ca {at}/ca.pem --certificate {at}/{certificate}.pem --key {at}/{certificate}.key --password-file {at}/{password}"
        );
        run(&cluster, &format!("order list --session CLIENT1 --patience {patience} {files}"))
    };
    assert_eq!(list("CLIENT1", "right", 60), Ok(String::new()));
    for (certificate, password) in [("CLIENT2", "right"), ("CLIENT1", "wrong")] {
        assert_has(&list(certificate, password, 1).unwrap_err(), "the request was not sent");
    }
    cluster.stop().unwrap();
}

#[test]
fn transfers_that_wait_at_a_web_node_together_travel_in_one_batch() {
    const CALLERS: usize = 32;
    let (mut running, [key, _]) = wallet::start(LocalPlan::default());
    key.write("/accounts", &json!({ "account": "alice" }));
    let data = running.cluster.configuration().data.join("logger-1/log");
    std::thread::scope(|scope| {
        for caller in 0..CALLERS {
            let key = &key;
            scope.spawn(move || {
                (0..20).for_each(|at| {
                    _ = key.write(
                        "/balance_transfer",
                        &wallet::terms(&format!("t-{caller}-{at}"), TREASURY, "alice", 1),
                    );
                });
            });
        }
    });
    assert_eq!(
        wallet::dollars(&key.read("/accounts/alice")["balances"][0]["available"]),
        20 * CALLERS as i64
    );
    running.cluster.wait_until_settled(Nanos::from_millis(60_000), &Shutdown::default()).unwrap();
    let (mut largest, expected) = (0, Expected { stream: Some(Stream::Frames), ..Expected::default() });
    scan_with_archive(&data, expected, 0, &mut |seen| {
        let operations = Operations::of(Frame::read(seen.message).unwrap().attachments());
        largest = largest.max(operations.map_or(0, |operations| operations.iter().count()));
        ControlFlow::Continue(())
    })
    .unwrap();
    assert!(largest > 1);
    running.stop();
}
