//! Webhooks for postings, against receivers on this machine: order, signatures, retries, two web nodes, a restart, and lost history.

use crate::support::monitoring::{has_metrics, metric};
use crate::support::wallet;
use crate::support::web::{HttpClient, WebSocketClient};
use crate::support::{self, Cluster};
use http_common::webhooks::Signer;
use launcher::{LocalCluster, LocalPlan, Shape, token_of};
use node::Shutdown;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::process::Command;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use test_support::wait;

pub(crate) const SECRET: &str = "whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw";
/// The participant of the key at web-1, and the number of its trading account.
const OWNER: &str = "2";

#[derive(Clone, Debug)]
pub(crate) struct Attempt {
    id: String,
    pub(crate) body: Value,
    is_signed: bool,
    is_confirmed: bool,
}

/// Records every request, and answers 500 while it is down.
#[derive(Default)]
pub(crate) struct Receiver {
    attempts: Mutex<Vec<Attempt>>,
    pub(crate) is_down: AtomicBool,
}

impl Receiver {
    pub(crate) fn start() -> (Arc<Self>, SocketAddr) {
        let (receiver, listener) = (Arc::<Self>::default(), TcpListener::bind("127.0.0.1:0").unwrap());
        let started = (Arc::clone(&receiver), listener.local_addr().unwrap());
        // A killed node leaves a request unfinished.
        std::thread::spawn(move || {
            listener.incoming().flatten().for_each(|stream| _ = receiver.answer(&stream));
        });
        started
    }

    fn answer(&self, mut stream: &TcpStream) -> Option<()> {
        let mut reader = BufReader::new(stream);
        let lines = reader.by_ref().lines().map_while(Result::ok).take_while(|line| !line.is_empty());
        let headers: BTreeMap<_, _> = lines
            .filter_map(|line| line.split_once(": ").map(|(name, value)| (name.to_owned(), value.to_owned())))
            .collect();
        let mut body = vec![0; headers.get("content-length")?.parse().ok()?];
        reader.read_exact(&mut body).ok()?;
        let (id, body) = (headers["webhook-id"].clone(), String::from_utf8(body).unwrap());
        let signature = Signer::new(&[SECRET.to_owned()]).unwrap().sign(
            &id,
            headers["webhook-timestamp"].parse().unwrap(),
            &body,
        );
        let (is_signed, is_confirmed) =
            (headers["webhook-signature"] == signature, !self.is_down.load(Ordering::SeqCst));
        self.attempts.lock().unwrap().push(Attempt {
            id,
            body: serde_json::from_str(&body).unwrap(),
            is_signed,
            is_confirmed,
        });
        let status = if is_confirmed { "204 No Content" } else { "500 Internal Server Error" };
        write!(stream, "HTTP/1.1 {status}\r\nconnection: close\r\n\r\n").ok()
    }

    pub(crate) fn attempts(&self) -> Vec<Attempt> {
        self.attempts.lock().unwrap().clone()
    }

    /// The attempts with this transfer.
    fn attempts_of(&self, transfer: &str) -> Vec<Attempt> {
        let has_it = |attempt: &Attempt| {
            attempt.body["data"]["postings"]
                .as_array()
                .into_iter()
                .flatten()
                .any(|it| it["transaction_id"] == transfer)
        };
        self.attempts().into_iter().filter(has_it).collect()
    }

    pub(crate) fn wait_for(&self, transfer: &str, confirmations: usize) {
        wait::until(transfer, || {
            self.attempts_of(transfer).iter().filter(|attempt| attempt.is_confirmed).count() >= confirmations
        });
    }

    /// The postings of each message, as a receiver keeps them that drops duplicates by their id.
    fn messages(&self) -> Vec<Vec<Value>> {
        let mut bodies = BTreeMap::new();
        let mut messages = Vec::new();
        for Attempt { id, body, is_signed, is_confirmed } in self.attempts() {
            assert!(is_signed && body["type"] == "wallet.postings", "{body}");
            assert_eq!(bodies.get(&id).unwrap_or(&body), &body, "one id has one content");
            if is_confirmed && bodies.insert(id, body.clone()).is_none() {
                messages.push(body["data"]["postings"].as_array().unwrap().clone());
            }
        }
        messages
    }
}

/// Sends a request until it is executed.
fn execute(client: &HttpClient, path: &str, body: &Value) {
    wait::until(path, || {
        let response = client.try_request("POST", &format!("/v1/wallet/{path}"), None, &body.to_string());
        response.is_ok_and(|response| response.status < 300)
    });
}

fn transfer(client: &HttpClient, id: &str) {
    let body = json!({ "from_account": OWNER, "to_account": "alice", "amount": "1", "currency": "USD", "transaction_id": id });
    execute(client, "balance_transfer", &body);
}

#[test]
fn postings_arrive_in_order_through_failures_of_receivers_web_nodes_and_history() {
    let (receiver, address) = Receiver::start();
    // It accepts connections and never answers.
    let silent = TcpListener::bind("127.0.0.1:0").unwrap();
    let entry = |name: &str, address: SocketAddr| {
        format!(
            "[{name}]\nparticipant = {OWNER}\nurl = \"http://{address}/hook\"\nsecrets = [\"{SECRET}\"]\nloopback = true\n"
        )
    };
    let files = tempfile::tempdir().unwrap();
    let file = files.path().join("webhooks.toml");
    secrets::write(
        &file,
        &[entry("a-silent-one", silent.local_addr().unwrap()), entry("books", address)].concat(),
    )
    .unwrap();
    let more = format!("[web]\nwebhooks = \"{}\"\n", file.display());
    let mut running =
        Cluster::start(&LocalPlan { webs: 2, sessions: 1, more, ..LocalPlan::of(Shape::Development) });
    let configuration = running.cluster.configuration().clone();
    let web = configuration.node("web-1").unwrap();
    let client = HttpClient { address: web.api.unwrap(), token: Some(token_of(1)) };

    // Both web nodes deliver, under the same id. A refused transfer is no posting.
    for account in ["alice", "o'brien"] {
        execute(&client, "accounts", &json!({ "account": account }));
    }
    let too_much = json!({ "from_account": "alice", "to_account": OWNER, "amount": "1", "currency": "USD", "transaction_id": "no" });
    assert_eq!(
        client.request("POST", "/v1/wallet/balance_transfer", None, &too_much.to_string()).status,
        422
    );
    let legs = [(OWNER, "-3"), ("alice", "1"), ("o'brien", "2")]
        .map(|(account, amount)| json!({ "account": account, "amount": amount }));
    execute(&client, "transfers", &json!({ "legs": legs, "currency": "USD", "transaction_id": "legs" }));
    receiver.wait_for("legs", 2);
    let (messages, attempts) = (receiver.messages(), receiver.attempts());
    assert_eq!(attempts.len(), 2 * messages.len(), "web-2 has no key of the owner, but its deposits too");
    assert_eq!(messages.last().unwrap().len(), 3, "all legs are in one message: {attempts:#?}");
    running.cluster.stop_node("web-2").unwrap();

    // A message is retried, later ones wait for it, and a restart continues with it.
    receiver.is_down.store(true, Ordering::SeqCst);
    transfer(&client, "first");
    transfer(&client, "second");
    wait::until("a retry", || receiver.attempts_of("first").len() >= 2);
    let of_books = |name: &str| metric(web, &format!("lockstep_webhook_{name}"), &[("webhook", "books")]);
    wait::until("the postings of both transfers wait, and age", || {
        of_books("backlog") == Some(4.0) && of_books("backlog_age_seconds") >= Some(1.0)
    });
    assert!(of_books("failures_total") >= Some(1.0));
    has_metrics(web, "lockstep_webhook_");
    running.cluster.kill("web-1").unwrap();
    assert!(receiver.attempts_of("second").is_empty());
    receiver.is_down.store(false, Ordering::SeqCst);
    running.cluster.start_node(web).unwrap();
    receiver.wait_for("second", 1);
    assert_eq!(receiver.attempts_of("legs").len(), 2, "what was confirmed is not sent again");
    wait::until("nothing waits", || [of_books("backlog"), of_books("backlog_age_seconds")] == [Some(0.0); 2]);
    let listed = client.get("/v1/wallet/postings");
    assert_eq!(&receiver.messages().concat(), listed.body["postings"].as_array().unwrap());

    // The cluster returns to an earlier copy of its data, and the web node keeps its cursor.
    let directory = running.stop_and_leave();
    let start = || {
        let mut cluster = LocalCluster::start(configuration.clone(), support::binaries()).unwrap();
        cluster.wait_until_ready(&Shutdown::default()).unwrap();
        cluster
    };
    let (cursors, copy) = (configuration.data_of(web).join("webhooks"), directory.path().join("copy"));
    let data = cursors.ancestors().nth(2).unwrap();
    assert!(Command::new("cp").arg("-a").args([data, &copy]).status().unwrap().success());
    let cluster = start();
    (0..20).for_each(|nth| transfer(&client, &format!("lost-{nth}")));
    receiver.wait_for("lost-19", 2);
    cluster.stop().unwrap();
    std::fs::rename(&cursors, files.path().join("cursors")).unwrap();
    std::fs::remove_dir_all(data).unwrap();
    std::fs::rename(&copy, data).unwrap();
    std::fs::remove_dir_all(&cursors).unwrap();
    std::fs::rename(files.path().join("cursors"), &cursors).unwrap();
    let cluster = start();
    transfer(&client, "after-the-loss");
    receiver.wait_for("after-the-loss", 2);
    let seq = |transfer| receiver.attempts_of(transfer)[0].body["data"]["seq"].as_u64().unwrap();
    assert!(seq("after-the-loss") < seq("lost-19"), "the position is before the cursor");
    assert_eq!(receiver.messages().last().unwrap()[0]["transaction_id"], "after-the-loss");
    cluster.stop().unwrap();
}

#[test]
fn batches_hold_the_messages_and_ids_of_single_webhooks_in_their_order() {
    const MANY: usize = 300;
    let (receivers, files) = ([Receiver::start(), Receiver::start()], tempfile::tempdir().unwrap());
    let [(single, _), (batched, _)] = &receivers;
    let entry = |nth: usize| {
        format!(
            "[receiver-{nth}]\nparticipant = {OWNER}\nurl = \"http://{}/\"\nsecrets = [\"{SECRET}\"]\nloopback = true\nbatches = {}\n",
            receivers[nth].1,
            nth == 1
        )
    };
    let file = files.path().join("webhooks.toml");
    secrets::write(&file, &[0, 1].map(entry).concat()).unwrap();
    batched.is_down.store(true, Ordering::SeqCst);
    let more = format!("[web]\nwebhooks = \"{}\"\n", file.display());
    let (running, [key, _]) = wallet::start(LocalPlan { more, ..LocalPlan::of(Shape::Development) });
    let open = |name| json!({ "open": { "account": name } });
    let pay = |nth| json!({ "transfer": wallet::terms(&format!("t{nth}"), OWNER, ["ann", "bob", "cy"][nth % 3], 1) });
    let requests: Vec<_> = ["ann", "bob", "cy"].map(open).into_iter().chain((0..MANY).map(pay)).collect();
    assert_eq!(key.request("POST", "/bulk", &json!({ "requests": requests })).status, 200);
    single.wait_for(&format!("t{}", MANY - 1), 1);
    batched.is_down.store(false, Ordering::SeqCst);

    let without_duplicates = |mut messages: Vec<(Value, Value)>| {
        let mut ids = std::collections::BTreeSet::new();
        messages.retain(|(id, _)| ids.insert(id.to_string()));
        messages
    };
    let expected =
        without_duplicates(single.attempts().into_iter().map(|it| (it.id.into(), it.body)).collect());
    let confirmed = || batched.attempts().into_iter().filter(|it| it.is_confirmed && it.is_signed);
    let unpacked = || {
        let items = confirmed().flat_map(|it| it.body["data"].as_array().unwrap().clone());
        without_duplicates(items.map(|item| (item["id"].clone(), item["message"].clone())).collect())
    };
    wait::until("all batches", || unpacked().len() >= expected.len());
    assert_eq!(unpacked(), expected);
    assert!(confirmed().all(|it| it.body["type"] == "wallet.batch") && confirmed().count() < MANY / 10);

    let postings = key.all_pages("/postings?accounts=ann,cy&limit=70", "postings", "after");
    assert_eq!(postings.len(), MANY / 3 * 2);
    assert!(postings.iter().all(|posting| ["ann", "cy"].contains(&posting["account"].as_str().unwrap())));
    running.stop();
}

/// Reads the channel `accounts` until it has this many changes.
fn receive_changes(socket: &mut WebSocketClient, count: usize) -> Vec<Value> {
    let mut changes = Vec::new();
    while changes.len() < count {
        let message = socket.receive();
        changes.extend(message["changes"].as_array().unwrap_or_else(|| panic!("{message}")).clone());
    }
    changes
}

#[test]
fn changes_of_accounts_arrive_by_webhook_and_on_the_websocket() {
    const MANY: usize = 250;
    let ((receiver, address), files) = (Receiver::start(), tempfile::tempdir().unwrap());
    let file = files.path().join("webhooks.toml");
    let entry = format!(
        "[copy]\nparticipant = {OWNER}\nurl = \"http://{address}/\"\nsecrets = [\"{SECRET}\"]\nloopback = true\naccounts = true\ninclude = \"transfers\"\n"
    );
    secrets::write(&file, &entry).unwrap();
    // Each node then finds more than a page of both kinds of record when the receiver returns.
    receiver.is_down.store(true, Ordering::SeqCst);
    let more = format!("[web]\nwebhooks = \"{}\"\n", file.display());
    let (mut running, [key, other]) = wallet::start(LocalPlan { more, ..LocalPlan::of(Shape::Development) });
    let subscribe = |key: &wallet::WalletKey, after: &Value| {
        let mut socket = WebSocketClient::open(key.client.address);
        socket.send(&json!({ "subscribe": "accounts", "token": key.client.token, "after": after }));
        socket
    };
    let mut live = subscribe(&key, &Value::Null);
    let start = live.receive_until(|message| message["channel"] == "accounts");
    assert_eq!(start["changes"], json!([]));

    let post = |path: &str, body: Value| key.request("POST", path, &body);
    let open = |name: &str| json!({ "open": { "account": name, "metadata": { "tier": "gold" } } });
    let pay = |id: &str, to: &str| json!({ "transfer": wallet::terms(id, OWNER, to, 1) });
    let name = "a customer whose name is longer than 20 bytes";
    assert_eq!(post("/groups", json!({ "operations": [open(name), pay("first", name)] })).status, 200);
    let failing = json!({ "operations": [open("never"), pay("to nobody", "nobody")] });
    assert!(post("/groups", failing).status >= 400);
    let requests = [
        open("bob"),
        open("bob"),
        json!({ "limits": { "account": "bob", "currency": "USD", "max_balance": "50" } }),
        json!({ "metadata": { "account": "bob", "metadata": { "tier": "silver" } } }),
        json!({ "status": { "account": "bob", "status": "closed", "transaction_id": "close" } }),
    ];
    post("/bulk", json!({ "requests": requests }));
    let mut changes = receive_changes(&mut live, 5);
    let number = changes[0]["number"].to_string();
    running
        .cluster
        .console(&["account", &number, "frozen", "--by", "tester", "--why", "test", "--yes"])
        .unwrap();
    changes.extend(receive_changes(&mut live, 1));
    let fields = ["type", "account", "status", "metadata", "limits"];
    let limits = json!({ "currency": "USD", "min_balance": null, "max_balance": "50.000000" });
    let expected = json!([
        ["opened", name, "open", { "tier": "gold" }, null],
        ["opened", "bob", "open", { "tier": "gold" }, null],
        ["limits", "bob", "open", null, limits],
        ["metadata", "bob", "open", { "tier": "silver" }, null],
        ["status", "bob", "closed", null, null],
        ["status", name, "frozen", null, null],
    ]);
    assert_eq!(
        changes.iter().map(|change| json!(fields.map(|field| &change[field]))).collect::<Value>(),
        expected
    );

    let customer = |nth| format!("customer-{nth}");
    let requests: Vec<_> =
        (0..MANY).flat_map(|nth| [open(&customer(nth)), pay(&customer(nth), &customer(nth))]).collect();
    assert_eq!(post("/bulk", json!({ "requests": requests })).status, 200);
    changes.extend(receive_changes(&mut live, MANY));

    // Another node has the same changes, also after a restart.
    let second = running.cluster.configuration().node("web-2").unwrap().clone();
    running.cluster.stop_node("web-2").unwrap();
    running.cluster.start_node(&second).unwrap();
    other.get(&format!("/accounts/{}?consistent=true", customer(MANY - 1)));
    assert_eq!(receive_changes(&mut subscribe(&other, &json!(0)), changes.len()), changes);

    receiver.is_down.store(false, Ordering::SeqCst);
    receiver.wait_for(&customer(MANY - 1), 1);
    let mut ids = std::collections::BTreeSet::new();
    let mut attempts = receiver.attempts();
    attempts.retain(|attempt| attempt.is_confirmed && attempt.is_signed && ids.insert(attempt.id.clone()));
    let order =
        |attempt: &Attempt| (attempt.body["data"]["seq"].as_u64(), attempt.body["type"] == "wallet.postings");
    assert!(attempts.is_sorted_by_key(order), "an account is opened before its first posting");
    let all = |field: &str| -> Vec<Value> {
        attempts
            .iter()
            .filter_map(|attempt| attempt.body["data"][field].as_array())
            .flatten()
            .cloned()
            .collect()
    };
    assert_eq!(all("changes"), changes);
    assert_eq!(all("postings").len(), 2 * (MANY + 1));
    running.stop();
}
