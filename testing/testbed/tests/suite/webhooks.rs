//! Webhooks for postings, against receivers on this machine: order, signatures, retries, two web nodes, a restart, and lost history.

use crate::support::web::HttpClient;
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
use testing::wait;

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
        let has_it = |attempt: &Attempt| attempt.body["data"]["postings"][0]["transaction_id"] == transfer;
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
    assert_eq!(receiver.messages().last().unwrap().len(), 3, "all legs are in one message");
    running.cluster.stop_node("web-2").unwrap();

    // A message is retried, later ones wait for it, and a restart continues with it.
    receiver.is_down.store(true, Ordering::SeqCst);
    transfer(&client, "first");
    transfer(&client, "second");
    wait::until("a retry", || receiver.attempts_of("first").len() >= 2);
    running.cluster.kill("web-1").unwrap();
    assert!(receiver.attempts_of("second").is_empty());
    receiver.is_down.store(false, Ordering::SeqCst);
    running.cluster.start_node(web).unwrap();
    receiver.wait_for("second", 1);
    assert_eq!(receiver.attempts_of("legs").len(), 2, "what was confirmed is not sent again");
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
