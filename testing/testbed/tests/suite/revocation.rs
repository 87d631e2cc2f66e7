//! Removing a password or a key from its file ends its sessions while the nodes run, and nobody else's.

use crate::passwords::place;
use crate::support::Cluster;
use crate::support::client::Client;
use crate::support::web::WebSocketClient;
use crate::web_api::buy;
use crate::web_bots::{operate, place as place_order};
use crate::{market_fix, web_keys};
use client::{Config, Gateways};
use exchange_frontend::REVOKED_TEXT;
use exchange_frontend::credentials::{HashingCost, line};
use launcher::{LocalPlan, log_of, token_of};
use node::Configuration;
use serde_json::json;
use test_support::wait;

const PASSWORD: &str = "554=correct horse|";

fn credential(comp_id: &str, password: &str) -> String {
    line(comp_id, &password.to_owned().into(), HashingCost::LIGHT).unwrap()
}

fn wait_for_log(configuration: &Configuration, node: &str, text: &str) {
    let node = configuration.node(node).unwrap();
    wait::until(text, || log_of(configuration, node).unwrap().contains(text));
}

#[test]
fn a_removed_password_ends_fix_binary_and_market_data_sessions_and_a_changed_one_does_not() {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("credentials.toml");
    place(&file, &["CLIENT1", "CLIENT2", "CLIENT3"].map(|name| credential(name, "correct horse")).concat());
    let plan = LocalPlan { sessions: 3, ..market_fix::plan("[fix]\ncredentials = \"credentials.toml\"") };
    let (cluster, publisher) = market_fix::start(&plan, directory.path(), "market_fix", "");
    let cluster = Cluster { cluster, directory };
    let (configuration, gateway) = (cluster.cluster.configuration(), cluster.fix_addresses()[0]);
    let log_on =
        |comp_id, address| Client::log_on_with(comp_id, Box::new(Client::connect(address)), PASSWORD);
    market_fix::wait_for_publisher(|| Client::connect(publisher), PASSWORD);
    let (mut removed, mut kept) = (log_on("CLIENT1", gateway), log_on("CLIENT2", gateway));
    let (mut removed_reader, mut kept_reader) = (log_on("CLIENT1", publisher), log_on("CLIENT2", publisher));
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    let mut config = Config::new("CLIENT3");
    config.password.extend(b"correct horse");
    let binary = runtime.block_on(async { client::Client::start(config, Gateways::new([gateway]), |_| {}) });
    let is_binary_ready = || {
        runtime.block_on(async { tokio::time::sleep(std::time::Duration::from_millis(10)).await });
        binary.is_ready()
    };
    wait::until("the binary client is logged on", is_binary_ready);

    for (text, error) in [("", "the file is empty"), ("CLIENT1 = \"$argon2id$v=1", "line 1")] {
        place(&file, text);
        wait_for_log(configuration, "gateway-1", error);
        removed.order(&format!("after-{}", text.len()));
        removed.wait_for_report(&format!("after-{}", text.len()), '0');
    }

    place(&file, &credential("CLIENT2", "battery staple"));
    removed.wait_for(REVOKED_TEXT);
    removed_reader.wait_for(REVOKED_TEXT);
    wait::until("the binary client is logged out", || !is_binary_ready());
    assert_eq!(market_fix::answer_to_logon(Client::connect(gateway), "CLIENT1", PASSWORD), "");
    kept.order("kept");
    kept.wait_for_report("kept", '0');
    kept_reader.send("1", "112=kept|");
    kept_reader.wait_for("|112=kept|");

    place(&file, "");
    kept.wait_for(REVOKED_TEXT);
    kept_reader.wait_for(REVOKED_TEXT);
    assert_eq!(market_fix::answer_to_logon(Client::connect(gateway), "CLIENT2", "554=battery staple|"), "");
    cluster.stop();
}

#[test]
fn a_key_that_leaves_the_key_file_loses_its_access_until_it_is_put_back() {
    let cluster = web_keys::start();
    let configuration = cluster.cluster.configuration();
    operate(&cluster, &["trust", "NODE1"]);
    let (_, token) = web_keys::create_key(&cluster, "read,trade");
    let [desk, customer] = [token_of(1), token].map(|token| web_keys::client(&cluster, 1, &token));
    let [mut desk_socket, mut customer_socket] = [&desk, &customer].map(|owner| {
        let mut socket = WebSocketClient::open(owner.address);
        socket.send(&json!({ "subscribe": "orders", "token": owner.token }));
        socket.receive_until(|message| message["channel"] == "orders");
        socket.send(&json!({ "request": "1", "token": owner.token, "place": buy("10.00", "1") }));
        assert_eq!(socket.receive_until(|message| message["request"] == "1")["status"], 201);
        socket
    });
    let assert_ended = |socket: &mut WebSocketClient| {
        socket.receive_until(|message| message["error"]["code"] == "unauthorized");
        socket.send(&json!({ "request": "2", "place": buy("10.00", "1") }));
        let answer =
            socket.receive_until(|message| message["error"].is_object() || message["request"] == "2");
        assert_eq!(answer["error"]["code"], "unauthorized", "{answer}");
    };
    let file = cluster.directory.path().join("web-1.keys");
    let whole = std::fs::read_to_string(&file).unwrap();

    place(&file, &whole[..whole.len() / 2]);
    wait_for_log(configuration, "web-1", "the keys that were read before stay in force");
    assert_eq!([&desk, &customer].map(|owner| owner.get("/v1/account").status), [200, 200]);

    place(&file, &whole.replace(&token_of(1), &token_of(7)));
    assert_ended(&mut desk_socket);
    assert_eq!(desk.get("/v1/account").status, 401);
    wait_for_log(configuration, "web-1", "only after a restart");
    let is_logged_out = |gateway: &node::NodeEntry| {
        let log = log_of(configuration, gateway).unwrap();
        log.lines().any(|line| line.contains("session ended") && line.contains("WEB1"))
    };
    wait::until("the key's session is free", || {
        configuration.nodes_of(cluster::Role::Gateway).any(is_logged_out)
    });
    place_order(&customer, &buy("10.00", "1"));

    place(&file, whole.split("[node]").next().unwrap());
    assert_ended(&mut customer_socket);
    assert_eq!(customer.get("/v1/account").status, 401);
    place_order(&desk, &buy("10.00", "1"));
    cluster.stop();
}
