//! An API key is the same at every web node: one in the nodes' files, and one that an operator creates while the cluster runs.

use crate::support::web::{HttpClient, WebSocketClient};
use crate::support::{Cluster, binaries};
use crate::web_api::{buy, code};
use crate::web_bots::{list, operate, place};
use exchange_config::ExchangeConfiguration as _;
use launcher::{LocalCluster, LocalPlan, Shape, token_of};
use node::{Configuration, Shutdown};
use serde_json::{Value, json};
use test_support::wait;

/// Two web nodes. Each has a session for the same token of participant 2, and a trusted one.
pub(crate) fn start() -> Cluster {
    start_with(|_| token_of(1))
}

fn write_keys(directory: &std::path::Path, web: usize, desk: &str) {
    let own = token_of(10 + web);
    let keys = format!(
        "[desk]\ncomp_id = \"WEB{web}\"\ntoken = \"{desk}\"\n[node]\ncomp_id = \"NODE{web}\"\ntoken = \"{own}\"\ntrusted = true\n"
    );
    std::fs::write(directory.join(format!("web-{web}.keys")), keys).unwrap();
}

/// The same with a token for each node.
fn start_with(desk: impl Fn(usize) -> String) -> Cluster {
    let own = |web| format!("[[session]]\nid = 1{web}\ncomp_id = \"NODE{web}\"\n");
    let more = format!("{}{}{}", own(1), own(2), testbed::wallet::NO_RATE_LIMITS);
    let directory = tempfile::tempdir().unwrap();
    let path = LocalPlan { webs: 2, sessions: 1, more, ..LocalPlan::of(Shape::Development) }
        .write(directory.path())
        .unwrap();
    let text = std::fs::read_to_string(&path).unwrap();
    std::fs::write(&path, text.replace("\"WEB2\"\nparticipant = 3", "\"WEB2\"\nparticipant = 2")).unwrap();
    (1..=2).for_each(|web| write_keys(directory.path(), web, &desk(web)));
    let mut cluster = LocalCluster::start(Configuration::load(&path).unwrap(), binaries()).unwrap();
    cluster.wait_until_ready(&Shutdown::default()).unwrap();
    Cluster { cluster, directory }
}

/// The owner of a token at each web node, once they know it.
fn clients(cluster: &Cluster, token: &str) -> [HttpClient; 2] {
    [1, 2].map(|web| client(cluster, web, token))
}

pub(crate) fn client(cluster: &Cluster, web: usize, token: &str) -> HttpClient {
    let address = cluster.cluster.configuration().node(&format!("web-{web}")).unwrap().api.unwrap();
    let client = HttpClient { address, token: Some(token.to_owned()) };
    let is_known = || {
        client.try_request("GET", "/v1/account", None, "").is_ok_and(|it| it.body["accounts"][0].is_object())
    };
    wait::until("the web node knows the key", is_known);
    client
}

/// Creates a key of participant 3, and returns its number and its token.
pub(crate) fn create_key(cluster: &Cluster, scopes: &str) -> (String, String) {
    let command = ["create-key", "3", "--may", scopes, "--by", "test", "--why", "test", "--yes"];
    let output = cluster.cluster.console(&command).unwrap();
    let after = |prefix| {
        let rest =
            output.lines().find_map(|line| line.strip_prefix(prefix)).unwrap_or_else(|| panic!("{output}"));
        rest.split(' ').next().unwrap().to_owned()
    };
    (after("API key "), after("token: "))
}

fn wait_for_orders(client: &HttpClient, expected: &[&Value]) {
    let ids = |orders: &mut dyn Iterator<Item = &Value>| {
        orders.map(|order| order["id"].clone()).collect::<Vec<_>>()
    };
    let has = || {
        let answer = client.get("/v1/order");
        answer.status == 200
            && ids(&mut list(&answer.body, "orders").iter()) == ids(&mut expected.iter().copied())
    };
    wait::until("the web node lists these orders", has);
}

/// What a client does at one node counts at the other one.
fn trade_at_both([one, other]: &[HttpClient; 2]) {
    for (round, [here, there]) in [[one, other], [other, one]].into_iter().enumerate() {
        let (key, body) = (format!("once-{round}"), buy("10.00", "5").to_string());
        let first = here.request("POST", "/v1/order", Some(&key), &body);
        let again = there.request("POST", "/v1/order", Some(&key), &body);
        assert_eq!((first.status, &again.body["id"]), (201, &first.body["id"]), "{first:?} {again:?}");
        let other_order = there.request("POST", "/v1/order", Some(&key), &buy("10.00", "6").to_string());
        assert_eq!(code(&other_order), (422, "idempotencyKeyReused"));
        let second = place(there, &buy("9.00", "1"));
        [here, there].into_iter().for_each(|client| wait_for_orders(client, &[&second, &first.body]));
        let cancelled = there.request("DELETE", &format!("/v1/order/byClientOrderId/{key}"), None, "");
        assert_eq!(cancelled.text("status"), "cancelled");
        assert_eq!(here.request("DELETE", "/v1/order", None, "").status, 200);
        wait_for_orders(there, &[]);
    }
}

#[test]
fn a_key_in_the_files_of_two_web_nodes_has_the_same_orders_at_both() {
    let cluster = start();
    trade_at_both(&clients(&cluster, &token_of(1)));
    cluster.stop();
}

#[test]
fn a_web_node_that_gets_a_key_later_has_its_earlier_orders() {
    let mut cluster = start_with(|web| token_of(web * web));
    let (body, configuration) = (buy("10.00", "5").to_string(), cluster.cluster.configuration().clone());
    let first = client(&cluster, 1, &token_of(1)).request("POST", "/v1/order", Some("early"), &body);
    assert_eq!(first.status, 201, "{first:?}");
    // The other node's last checkpoint is to include the order, which is not yet one of its own keys'.
    let other = client(&cluster, 2, &token_of(4));
    let later_order = place(&other, &buy("9.00", "1"));
    wait_for_orders(&other, &[&later_order]);
    assert_eq!(other.request("DELETE", "/v1/order", None, "").status, 200);

    cluster.cluster.stop().unwrap();
    write_keys(cluster.directory.path(), 2, &token_of(1));
    cluster.cluster = LocalCluster::start(configuration, binaries()).unwrap();
    cluster.cluster.wait_until_ready(&Shutdown::default()).unwrap();
    let [_, later] = clients(&cluster, &token_of(1));
    wait_for_orders(&later, &[&first.body]);
    let again = later.request("POST", "/v1/order", Some("early"), &body);
    assert_eq!((again.status, &again.body["id"]), (200, &first.body["id"]), "{again:?}");
    wait_for_orders(&later, &[&first.body]);
    cluster.stop();
}

#[test]
fn a_key_of_the_log_works_at_every_web_node_within_its_scopes_until_it_is_revoked() {
    let mut cluster = start();
    let (number, token) = create_key(&cluster, "read,trade,transfer");
    let customer = clients(&cluster, &token);
    let too_early = customer[0].request("POST", "/v1/order", None, &buy("10.00", "1").to_string());
    assert_eq!(code(&too_early), (403, "notPermitted"), "the node's session is not trusted yet");
    assert!(too_early.text("detail").contains("`lockstep trust NODE1`"), "{too_early:?}");
    ["NODE1", "NODE2"].into_iter().for_each(|session| operate(&cluster, &["trust", session]));
    trade_at_both(&customer);

    let post =
        |client: &HttpClient, path: &str, body: Value| client.request("POST", path, None, &body.to_string());
    assert_eq!(post(&customer[0], "/v1/wallet/accounts", json!({ "account": "savings" })).status, 201);
    let pay = |client, id: &str, to: &str| {
        let body = json!({ "transaction_id": id, "from_account": "3", "to_account": to, "amount": "1", "currency": "USD" });
        post(client, "/v1/wallet/balance_transfer", body)
    };
    assert_eq!(pay(&customer[1], "own", "savings").status, 200);
    assert_eq!(code(&pay(&customer[1], "out", "1")), (403, "notPermitted"));
    let [payer, _] = clients(&cluster, &create_key(&cluster, "read,withdraw").1);
    assert_eq!(pay(&payer, "out", "1").status, 200);
    assert_eq!(code(&post(&payer, "/v1/order", buy("10.00", "1"))), (403, "notPermitted"));
    let own_token = HttpClient { address: payer.address, token: Some(token_of(11)) };
    assert_eq!(own_token.get("/v1/account").status, 401);

    // A node that starts again has the keys from its checkpoint.
    let open = place(&customer[0], &buy("8.00", "2"));
    let configuration = cluster.cluster.configuration().clone();
    cluster.cluster.stop().unwrap();
    cluster.cluster = LocalCluster::start(configuration, binaries()).unwrap();
    cluster.cluster.wait_until_ready(&Shutdown::default()).unwrap();
    let customer = clients(&cluster, &token);
    wait_for_orders(&customer[1], &[&open]);
    let mut stream = WebSocketClient::open(customer[1].address);
    stream.send(&json!({ "subscribe": "orders", "token": token }));
    stream.receive_until(|message| message["orders"].is_array());

    operate(&cluster, &["revoke-key", &number]);
    for client in &customer {
        wait::until("the key is refused", || client.get("/v1/account").status == 401);
    }
    let [desk, _] = clients(&cluster, &token_of(1));
    let sold = place(&desk, &json!({ "symbol": "AMZN", "side": "sell", "price": "8.00", "quantity": "1" }));
    assert_eq!(sold["status"], "filled", "the orders of a revoked key stay");
    let next =
        stream.receive_until(|message| message["error"].is_object() || message["executions"][0].is_object());
    assert_eq!(next["error"]["status"], 401, "{next}");
    cluster.stop();
}

#[test]
fn one_key_lists_and_cancels_the_orders_of_another_and_stops_their_participant() {
    const ORDERS: &str = "/v1/participant/order";
    let cluster = start();
    ["NODE1", "NODE2"].into_iter().for_each(|session| operate(&cluster, &["trust", session]));
    let [bot, _] = clients(&cluster, &create_key(&cluster, "read,trade").1);
    let [_, risk] = clients(&cluster, &create_key(&cluster, "read,trade").1);
    let [reader, _] = clients(&cluster, &create_key(&cluster, "read").1);
    let [stranger, _] = clients(&cluster, &token_of(1));
    let orders = ["8.00", "9.00", "10.00"].map(|price| place(&bot, &buy(price, "1")));
    let foreign = place(&stranger, &buy("7.00", "1"));
    let listed = |path: &str| {
        list(&risk.get(path).body, "orders").iter().map(|order| order["id"].clone()).collect::<Vec<_>>()
    };
    wait::until("the other node has the orders", || listed(ORDERS).len() == 3);
    let next = risk.get(&format!("{ORDERS}?limit=2")).text("next").to_owned();
    assert_eq!(listed(&format!("{ORDERS}?before={next}")), [orders[0]["id"].clone()]);
    assert!(listed("/v1/order").is_empty(), "a key's own orders stay apart");

    let delete =
        |client: &HttpClient, rest: &str| client.request("DELETE", &format!("{ORDERS}{rest}"), None, "");
    let path = |order: &Value| format!("/{}", order["id"].as_str().unwrap());
    assert_eq!(code(&delete(&reader, "")), (403, "notPermitted"));
    assert_eq!(delete(&risk, "?symbol=AMZN").status, 400);
    for unknown in [path(&foreign), "/0".to_owned()] {
        assert_eq!(code(&delete(&risk, &unknown)), (404, "unknownOrder"));
    }
    assert_eq!(delete(&risk, &path(&orders[1])).body["cancelled"], 1);
    wait_for_orders(&bot, &[&orders[2], &orders[0]]);
    assert_eq!(delete(&risk, "").body["cancelled"], 2);

    let turn = |body: Value| risk.request("POST", "/v1/participant/killSwitch", None, &body.to_string());
    place(&bot, &buy("8.00", "1"));
    assert_eq!(turn(json!({})).status, 400);
    assert_eq!(turn(json!({ "on": true })).body["cancelled"], 1);
    assert_eq!(
        code(&bot.request("POST", "/v1/order", None, &buy("8.00", "1").to_string())),
        (403, "tradingStopped")
    );
    assert_eq!(turn(json!({ "on": false })).body["cancelled"], 0);
    place(&bot, &buy("8.00", "1"));
    wait_for_orders(&stranger, &[&foreign]);
    cluster.stop();
}
