//! The pages for staff, webhooks to shops, and the comparison with the wallet: with the real processes.

mod bookings;
mod forms;
mod money_out;
mod orders;
mod revocation;

use crate::support::world::free_address;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use http_common::webhooks::Signer;
use payments::database::{Connection, Value};
use serde_json::{Value as Json, json};
use std::io::{Read, Write};
use std::net::{TcpListener, TcpStream};
use std::os::unix::fs::PermissionsExt;
use std::process::{Child, Command, Output, Stdio};
use std::sync::mpsc::{Receiver, channel};
use test_support::wait::{self, PATIENCE};

const TOKEN: &str = "0123456789abcdef0123456789abcdef";
const PASSWORD: &str = "correct horse battery";
const HOSTILE: &str = "<script>alert(1)</script>\"'";

/// An HTTP answer.
#[derive(Debug)]
struct Answer {
    status: u16,
    head: String,
    body: String,
}

impl Answer {
    fn header(&self, name: &str) -> Option<&str> {
        let mut fields = self.head.lines().filter_map(|line| line.split_once(": "));
        fields.find(|(known, _)| known.eq_ignore_ascii_case(name)).map(|(_, value)| value)
    }

    fn json(&self) -> Json {
        serde_json::from_str(&self.body).unwrap_or_default()
    }
}

/// Sends one request over a connection of its own. `None` if nothing answers.
fn send(address: &str, method: &str, path: &str, headers: &str, body: &str) -> Option<Answer> {
    let mut stream = TcpStream::connect(address).ok()?;
    stream.set_read_timeout(Some(PATIENCE)).unwrap();
    let length = body.len();
    let request = format!(
        "{method} {path} HTTP/1.1\r\nHost: {address}\r\nConnection: close\r\nContent-Length: {length}\r\n{headers}\r\n{body}"
    );
    stream.write_all(request.as_bytes()).ok()?;
    let mut text = Vec::new();
    stream.read_to_end(&mut text).ok()?;
    let text = String::from_utf8_lossy(&text).into_owned();
    let (head, body) = text.split_once("\r\n\r\n")?;
    let status = head.split(' ').nth(1)?.parse().ok()?;
    let is_chunked = head.to_lowercase().contains("transfer-encoding: chunked");
    let body = if is_chunked { without_chunks(body) } else { body.to_owned() };
    Some(Answer { status, head: head.to_owned(), body })
}

/// Joins the chunks of a body, which must be complete.
fn without_chunks(mut rest: &str) -> String {
    let mut body = String::new();
    loop {
        let (size, after) = rest.split_once("\r\n").unwrap();
        let size = usize::from_str_radix(size, 16).unwrap();
        if size == 0 {
            return body;
        }
        body += &after[..size];
        rest = &after[size + 2..];
    }
}

/// A service with its sandbox.
struct World {
    directory: tempfile::TempDir,
    service: String,
    sandbox: String,
    staff: String,
    processes: Vec<Child>,
}

impl World {
    fn start(more: &str, more_secrets: &str) -> Self {
        Self::start_on("payments.db", more, more_secrets)
    }

    /// Starts both, with the database at this address.
    fn start_on(database: &str, more: &str, more_secrets: &str) -> Self {
        let directory = tempfile::tempdir().unwrap();
        let [service, sandbox, staff] = [(); 3].map(|()| free_address());
        let mut world = Self { directory, service, sandbox, staff, processes: Vec::new() };
        let World { service, sandbox, staff, .. } = &world;
        // Tests write invented mismatches into the database, which a reconciliation would close.
        let settings = format!(
            "reconcile_at = \"off\"\nlisten = \"{service}\"\nstaff = \"{staff}\"\nurl = \"http://{service}\"\ndatabase = \"{database}\"\nsecrets = \"secrets.toml\"\n{more}\n\
             [provider]\nname = \"sandbox\"\nurl = \"http://{sandbox}\"\n[wallet]\nurl = \"http://{sandbox}\"\n"
        );
        std::fs::write(world.path("payments.toml"), settings).unwrap();
        let mut members = String::new();
        for (name, role) in [("sue", "support"), ("fred", "finance")] {
            members += &world.run(&["credential", name, "--role", role, "--password"], PASSWORD).0;
        }
        let rita = world.run(&["credential", "rita", "--role", "finance", "--password"], PASSWORD).0;
        members += &rita.replace(" }", ", sellers = [\"alice\"] }");
        let secrets = format!(
            "provider_key = \"sandbox-key\"\nwebhook_secrets = [\"hook\"]\nwallet_token = \"wallet\"\n[callers]\nshop = \"{TOKEN}\"\n{more_secrets}\n[staff]\n{members}"
        );
        std::fs::write(world.path("secrets.toml"), secrets).unwrap();
        std::fs::set_permissions(world.path("secrets.toml"), std::fs::Permissions::from_mode(0o600)).unwrap();
        let hook = format!("http://{service}/v1/webhooks/sandbox");
        let listen = sandbox.clone();
        world.spawn(&["sandbox", "--listen", &listen, "--webhook-url", &hook, "--webhook-secret", "hook"]);
        world.spawn(&["serve"]);
        let (staff, sandbox) = (world.staff.clone(), world.sandbox.clone());
        wait::found("the processes", || {
            let answers = [&staff, &sandbox].map(|address| send(address, "GET", "/", "", ""));
            answers.iter().all(Option::is_some).then_some(())
        });
        world
    }

    fn path(&self, name: &str) -> std::path::PathBuf {
        self.directory.path().join(name)
    }

    /// A connection to the database with this address.
    fn connect(&self, database: &str) -> Connection {
        let file = self.path(database);
        Connection::open(if database.contains("://") { database } else { file.to_str().unwrap() }).unwrap()
    }

    fn command(&self, arguments: &[&str]) -> Command {
        let mut command = Command::new(env!("CARGO_BIN_EXE_payments"));
        command.args(arguments).current_dir(self.directory.path());
        command
    }

    fn spawn(&mut self, arguments: &[&str]) {
        let log = std::fs::File::options().create(true).append(true).open(self.path("log")).unwrap();
        let mut command = self.command(arguments);
        command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(log);
        self.processes.push(command.spawn().unwrap());
    }

    /// Runs a command with this input, and returns its output.
    fn run(&self, arguments: &[&str], input: &str) -> (String, Output) {
        let mut command = self.command(arguments);
        let mut child =
            command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
        child.stdin.take().unwrap().write_all(input.as_bytes()).unwrap();
        let output = child.wait_with_output().unwrap();
        (String::from_utf8_lossy(&output.stdout).into_owned(), output)
    }

    /// What a command prints. It must succeed.
    fn output(&self, arguments: &[&str]) -> String {
        let (text, output) = self.run(arguments, "");
        assert!(output.status.success(), "{arguments:?}: {output:?}");
        text
    }

    /// What an account can spend in the sandbox's wallet.
    fn balance(&self, account: &str) -> String {
        let answer = send(&self.sandbox, "GET", &format!("/v1/wallet/accounts/{account}"), "", "").unwrap();
        answer.json()["balances"][0]["available"].as_str().unwrap_or("0.00").to_owned()
    }

    fn shop(&self, method: &str, path: &str, headers: &str, body: &str) -> Answer {
        let headers = format!("Authorization: Bearer {TOKEN}\r\n{headers}");
        send(&self.service, method, path, &headers, body).unwrap()
    }

    /// A buyer with a hostile name orders from a seller, and pays at the provider's page.
    fn buy(&self, id: &str, seller: &str, amount: &str) {
        let order = json!({"payment_order_id": format!("{id}-o"), "seller_account": seller, "amount": amount, "currency": "EUR"});
        self.buy_orders(id, &[order]);
    }

    fn buy_orders(&self, id: &str, orders: &[Json]) {
        self.pay_at(&self.open_page(id, orders));
    }

    /// A payment whose seller loses the account while the buyer is at the page.
    fn buy_of_lost_seller(&self, id: &str, amount: &str) {
        let order = json!({"payment_order_id": format!("{id}-o"), "seller_account": "alice", "amount": amount, "currency": "EUR"});
        let page = self.open_page(id, &[order]);
        let path = self.directory.path().join("payments.db");
        let mut database = payments::database::Connection::open(path.to_str().unwrap()).unwrap();
        let sql = "UPDATE payment_order SET seller_account = 'nobody' WHERE checkout_id = $1";
        database.execute(sql, &[id.into()]).unwrap();
        self.pay_at(&page);
    }

    fn open_page(&self, id: &str, orders: &[Json]) -> String {
        let body = json!({"checkout_id": id, "buyer_info": {"name": HOSTILE, "email": "=1+1@example.com"}, "credit_card_info": null, "payment_orders": orders});
        let created = self.shop("POST", "/v1/payments", "", &body.to_string());
        assert_eq!(created.status, 201, "{created:?}");
        wait::found("a page of the provider", || {
            self.shop("GET", &format!("/pay/{id}"), "", "").header("location").map(str::to_owned)
        })
    }

    fn pay_at(&self, page: &str) {
        let path = page.strip_prefix(&format!("http://{}", self.sandbox)).unwrap();
        for (button, status) in [("decline", 200), ("pay", 303)] {
            let answer = send(&self.sandbox, "POST", path, "", &format!("result={button}")).unwrap();
            assert_eq!(answer.status, status, "{answer:?}");
        }
    }

    fn open_account(&self, account: &str) {
        let body = json!({ "account": account }).to_string();
        assert_eq!(send(&self.sandbox, "POST", "/v1/wallet/accounts", "", &body).unwrap().status, 200);
    }

    fn log_in(&self, name: &str, password: &str) -> Answer {
        let body = format!("name={name}&password={}&next=%2Fslow", password.replace(' ', "+"));
        send(&self.staff, "POST", "/login", "", &body).unwrap()
    }

    /// The header with the session of a member.
    fn session(&self, name: &str) -> String {
        let answer = self.log_in(name, PASSWORD);
        assert_eq!((answer.status, answer.header("location")), (303, Some("/slow")), "{answer:?}");
        let cookie = answer.header("set-cookie").unwrap();
        assert!(cookie.contains("HttpOnly") && cookie.contains("SameSite=Lax"), "{cookie}");
        format!("Cookie: other=1; {}\r\n", cookie.split(';').next().unwrap())
    }

    fn page(&self, session: &str, path: &str) -> Answer {
        let answer = send(&self.staff, "GET", path, session, "").unwrap();
        let is_page = answer.header("content-type").is_some_and(|kind| kind.starts_with("text/html"));
        let others = answer.body.replace(r#"<script type="module" src="/freshness.js">"#, "");
        assert!(!is_page || !others.contains("<script"), "{path} runs a script: {}", answer.body);
        answer
    }

    /// Sends these fields as a new form, with the token that the page holds.
    fn form(&self, session: &str, page: &str, path: &str, fields: &str) -> Answer {
        let page = self.page(session, page).body;
        let (_, rest) = page.split_once("name=\"token\" value=\"").unwrap();
        let token = rest.split('"').next().unwrap();
        let body = format!("token={token}&form_id={}&{fields}", rand::random::<u64>());
        send(&self.staff, "POST", path, session, &body).unwrap()
    }
}

impl Drop for World {
    fn drop(&mut self) {
        for process in &mut self.processes {
            let _ = process.kill();
            let _ = process.wait();
        }
    }
}

/// Runs a test with the address of a new database of each kind. The file is relative to the world's directory.
fn with_databases(test: impl Fn(&str)) {
    test("payments.db");
    if let Some(server) = crate::support::Server::start() {
        test(&server.address());
    }
}

#[test]
fn staff_see_the_story_of_a_payment_and_decide_by_their_roles() {
    let world = World::start("", "");
    world.open_account("alice");
    world.buy("c-1", "alice", "12.50");
    world.buy_of_lost_seller("c-2", "7.00");

    // Nothing without a password.
    for path in ["/", "/payments/c-1", "/payments.csv", "/mismatches"] {
        let answer = world.page("", path);
        assert_eq!(answer.status, 303, "{path}");
        assert!(answer.header("location").unwrap().starts_with("/login?next=%2F"), "{answer:?}");
    }
    for (name, password) in [("sue", "wrong password"), ("eve", PASSWORD), ("", "")] {
        assert_eq!(world.log_in(name, password).status, 401);
    }
    let (support, finance) = (world.session("sue"), world.session("fred"));

    // Each payment is found by all of its ids and by its parties.
    let story = wait::found("the seller is paid", || {
        let answer = world.page(&support, "/payments/c-1");
        // The provider reports each try of the buyer by itself.
        let words = ["The sellers have their money", "insufficient funds", "accepted the payment (card)"];
        words.iter().all(|words| answer.body.contains(words)).then_some(answer)
    });
    assert!(story.header("content-security-policy").unwrap().contains("default-src 'none'"));
    for words in [
        "The shop sent the payment.",
        "declined (card): insufficient funds",
        "the buyer has paid",
        "&lt;script&gt;",
        "Booked: 12.50 EUR",
    ] {
        assert!(story.body.contains(words), "{words}: {}", story.body);
    }
    let provider_id = story.body.split("pi_").nth(1).unwrap().split('<').next().unwrap();
    for query in [
        "q=c-1-o",
        &format!("q=pi_{provider_id}"),
        "q=ALERT&amount=12,5",
        "q=alice",
        "amount=12.50&state=paid",
    ] {
        let found = world.page(&support, &format!("/?{query}")).body;
        assert!(found.contains("/payments/c-1\"") && !found.contains("/payments/c-2\""), "{query}: {found}");
    }
    for (query, note) in [
        ("q=100%25", "No payment was found"),
        ("amount=much", "is not an amount"),
        ("from=24.12.", "is not a day"),
    ] {
        assert!(world.page(&support, &format!("/?{query}")).body.contains(note), "{query}");
    }
    for page in ["/slow", "/webhooks", "/acceptance"] {
        assert_eq!(world.page(&support, page).status, 200, "{page}");
    }
    wait::found("half of the tries were accepted", || {
        world.page(&support, "/acceptance").body.contains("50.0 %").then_some(())
    });

    // A seller without an account: the payment waits for finance, who must say why they give it up.
    wait::found("a payment is stopped", || {
        world.page(&support, "/stopped").body.contains("/payments/c-2\"").then_some(())
    });
    for forbidden in ["/payments.csv", "/mismatches", "/mismatches.csv"] {
        assert_eq!(world.page(&support, forbidden).status, 403, "{forbidden}");
    }
    let stale = world.form(&finance, "/payments/c-2", "/payments/c-1/give-up", "reason=an+old+page");
    assert!(stale.status == 409 && stale.body.contains("not stopped any more"), "{}", stale.body);
    let give_up = "/payments/c-2/give-up";
    assert_eq!(world.form(&support, "/payments/c-2", give_up, "reason=no").status, 403);
    assert_eq!(world.form(&finance, "/payments/c-2", give_up, "reason=+").status, 400);
    assert_eq!(send(&world.staff, "POST", give_up, &finance, "reason=no&token=1").unwrap().status, 403);
    assert_eq!(world.form(&finance, "/payments/c-2", give_up, "reason=the+seller+left").status, 303);
    let story = world.page(&support, "/payments/c-2").body;
    assert!(
        story.contains("fred gives it up: the seller left") && story.contains("Why it failed"),
        "{story}"
    );

    // A spreadsheet shows texts.
    let file = world.page(&finance, "/payments.csv");
    assert!(file.header("content-disposition").unwrap().contains("payments.csv"));
    assert!(file.body.contains(",alice,12.50,EUR,SUCCESS,sandbox"), "{}", file.body);

    // Guessing is slow.
    let answers: Vec<_> = (0..12).map(|_| world.log_in("sue", "wrong password").status).collect();
    assert_eq!(answers.last(), Some(&429));
}

/// A shop that answers the first webhook with an error. Each request is passed on.
fn shop_server() -> (String, Receiver<String>) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap().to_string();
    let (sender, requests) = channel();
    std::thread::spawn(move || {
        for (count, stream) in listener.incoming().enumerate() {
            let mut stream = stream.unwrap();
            let (mut text, mut buffer) = (String::new(), [0; 4096]);
            loop {
                let read = stream.read(&mut buffer).unwrap();
                text += &String::from_utf8_lossy(&buffer[..read]);
                let length = text
                    .to_lowercase()
                    .split("content-length: ")
                    .nth(1)
                    .map(|rest| rest.split("\r\n").next().unwrap().parse::<usize>().unwrap());
                let body = text.split_once("\r\n\r\n").map(|(_, body)| body.len());
                if read == 0 || (body.is_some() && body >= length) {
                    break;
                }
            }
            let status = if count == 0 { "500 Error" } else { "204 No Content" };
            let answer = format!("HTTP/1.1 {status}\r\nContent-Length: 0\r\nConnection: close\r\n\r\n");
            stream.write_all(answer.as_bytes()).unwrap();
            if sender.send(text).is_err() {
                return;
            }
        }
    });
    (address, requests)
}

#[test]
fn a_shop_gets_signed_webhooks_until_it_takes_them_and_again_by_hand() {
    let (address, requests) = shop_server();
    let secrets = [[1; 32], [2; 32]].map(|key| format!("whsec_{}", STANDARD.encode(key)));
    let more =
        format!("webhooks = [{{ caller = \"shop\", url = \"http://{address}/hook\", loopback = true }}]");
    let world = World::start(&more, &format!("[shop_webhook_secrets]\nshop = {secrets:?}"));
    world.open_account("alice");
    world.buy("c-1", "alice", "12.50");
    let read = |request: &str| {
        let header = |name: &str| {
            let mut fields = request.lines().filter_map(|line| line.split_once(": "));
            fields.find(|(known, _)| known.eq_ignore_ascii_case(name)).unwrap().1.trim().to_owned()
        };
        let body = request.split_once("\r\n\r\n").unwrap().1.to_owned();
        let (id, seconds) = (header("webhook-id"), header("webhook-timestamp"));
        let time = seconds.parse().unwrap();
        // Either key verifies it.
        let signatures = secrets
            .each_ref()
            .map(|secret| Signer::new(std::slice::from_ref(secret)).unwrap().sign(&id, time, &body));
        assert_eq!(header("webhook-signature"), signatures.join(" "));
        (id, serde_json::from_str::<Json>(&body).unwrap())
    };
    let (first, event) = read(&requests.recv_timeout(PATIENCE).unwrap());
    assert_eq!(
        (&event["type"], &event["data"]["payment_order_id"]),
        (&json!("payment_order.succeeded"), &json!("c-1-o"))
    );
    let session = world.session("sue");
    wait::found("the page shows the failure", || {
        world.page(&session, "/webhooks").body.contains("500").then_some(())
    });
    assert_eq!(read(&requests.recv_timeout(PATIENCE).unwrap()), (first.clone(), event.clone()));
    wait::found("the shop has it", || {
        world.page(&session, "/payments/c-1").body.contains("The shop shop took the webhook").then_some(())
    });
    world.open_form(&session, "/payments/c-1", "Resend").carry_out();
    assert_eq!(read(&requests.recv_timeout(PATIENCE).unwrap()), (first, event));
}

#[test]
fn a_webhook_is_listed_until_the_shop_has_taken_it() {
    // It accepts connections and never answers, so no attempt has ended when the page is loaded.
    let shop = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}/", shop.local_addr().unwrap());
    let secret = format!("[shop_webhook_secrets]\nshop = [\"whsec_{}\"]", STANDARD.encode([7; 32]));
    let world = World::start(
        &format!("webhooks = [{{ caller = \"shop\", url = \"{url}\", loopback = true }}]"),
        &secret,
    );
    world.open_account("alice");
    world.buy("c-1", "alice", "12.50");
    let session = world.session("sue");
    world.wait_for_words(&session, "/payments/c-1", "is being sent to the shop");
    for _ in 0..2 {
        let page = world.page(&session, "/webhooks").body;
        assert!(page.contains("payment_order.succeeded") && !page.contains("have taken all"), "{page}");
        world.open_form(&session, "/webhooks", "Resend").carry_out();
    }
}

#[test]
fn a_shop_is_told_about_its_pay_outs_and_disputes() {
    let (address, requests) = shop_server();
    let secret = format!("whsec_{}", STANDARD.encode([1; 32]));
    let more = format!(
        "webhooks = [{{ caller = \"shop\", url = \"http://{address}/hook\", loopback = true }}]\n[pay_out]\nafter = \"0d\""
    );
    let world = World::start(&more, &format!("[shop_webhook_secrets]\nshop = [{secret:?}]"));
    world.open_account("alice");
    world.buy("c-1", "alice", "12.50");
    // What the shop has taken, by the type of the event. Events come in any order, and the first one comes twice.
    let mut taken = std::collections::BTreeMap::new();
    let mut wait_for_event = |wanted: &str| -> Json {
        while !taken.contains_key(wanted) {
            let request = requests.recv_timeout(PATIENCE);
            let request = request.unwrap_or_else(|_| panic!("no {wanted} among {taken:?}"));
            let event: Json = serde_json::from_str(request.split_once("\r\n\r\n").unwrap().1).unwrap();
            taken.insert(event["type"].as_str().unwrap().to_owned(), event["data"].clone());
        }
        taken[wanted].clone()
    };
    wait_for_event("payment_order.succeeded");
    for (id, amount, destination, kind, status) in [
        ("p-1", "1.00", "ba_1", "pay_out.paid", "PAID"),
        ("p-2", "1.00", "ba_failed", "pay_out.failed", "FAILED"),
        ("p-3", "99.00", "ba_1", "pay_out.refused", "REFUSED"),
    ] {
        let body = json!({"pay_out_id": id, "account": "alice", "amount": amount, "currency": "EUR", "destination": destination});
        assert_eq!(world.shop("POST", "/v1/pay-outs", "", &body.to_string()).status, 201);
        let data = wait_for_event(kind);
        assert_eq!((&data["pay_out_id"], &data["pay_out_status"]), (&json!(id), &json!(status)));
    }

    let shown = world.run(&["show", "c-1"], "").0;
    let payment = shown.split_whitespace().find(|word| word.starts_with("pi_")).unwrap();
    let decide = |id: &str, result: &str| {
        let answer =
            send(&world.sandbox, "POST", &format!("/disputes/{id}"), "", &format!("result={result}"));
        assert_eq!(answer.unwrap().status, 303);
    };
    decide(payment, "open");
    let opened = wait_for_event("dispute.evidence_due");
    assert_eq!((&opened["checkout_id"], &opened["amount"]), (&json!("c-1"), &json!("12.50")));
    decide(opened["dispute_id"].as_str().unwrap(), "won");
    assert_eq!(wait_for_event("dispute.won")["dispute_id"], opened["dispute_id"]);
}

#[test]
fn a_repeated_request_must_wait_for_the_first_and_payments_agree_with_the_wallet() {
    let world = World::start("", "");
    world.open_account("alice");
    world.buy("c-1", "alice", "12.50");
    let status = || world.shop("GET", "/v1/payments/c-1-o", "", "").json()["payment_order_status"].take();
    wait::found("the seller is paid", || (status() == "SUCCESS").then_some(()));
    let (text, output) = world.run(&["compare"], "");
    assert!(
        output.status.success() && text.contains("1 postings compared, 0 differences"),
        "{text}{output:?}"
    );

    // The first request cannot finish while this connection writes.
    let mut writer = Connection::open(world.path("payments.db").to_str().unwrap()).unwrap();
    writer.batch("BEGIN IMMEDIATE").unwrap();
    let order =
        json!({"payment_order_id": "c-2-o", "seller_account": "alice", "amount": "1.00", "currency": "EUR"});
    let body = json!({"checkout_id": "c-2", "buyer_info": null, "credit_card_info": null, "payment_orders": [order]}).to_string();
    let post = || world.shop("POST", "/v1/payments", "Idempotency-Key: k-1\r\n", &body);
    std::thread::scope(|scope| {
        let (sender, answers) = std::sync::mpsc::channel();
        for sender in [sender.clone(), sender] {
            scope.spawn(move || sender.send(post()));
        }
        // Whichever arrives second is answered first.
        let answer = answers.recv().unwrap();
        assert_eq!((answer.status, answer.header("retry-after")), (429, Some("1")), "{answer:?}");
        assert_eq!(answer.json()["code"], "requestInProgress");
        writer.batch("COMMIT").unwrap();
        let first = answers.recv().unwrap();
        assert_eq!(first.status, 201, "{first:?}");
        let again = post();
        assert_eq!((again.status, again.body), (201, first.body));
    });

    // What the database has lost, and what it has too much, are differences.
    writer.execute("DELETE FROM comparison", &[]).unwrap();
    writer.execute("UPDATE ledger_entry SET amount = $1", &[Value::from("12.51")]).unwrap();
    let (text, output) = world.run(&["compare"], "");
    assert_eq!(output.status.code(), Some(1), "{text}");
    assert!(text.contains("another amount"), "{text}");
    let page = world.page(&world.session("fred"), "/mismatches").body;
    assert!(page.contains("another amount") && page.contains("To do"), "{page}");
    let id = page.split("name=\"id\" value=\"").nth(1).unwrap().split('"').next().unwrap().to_owned();
    let session = world.session("fred");
    assert_eq!(
        world.form(&session, "/mismatches", "/mismatches/close", &format!("id={id}&reason=corrected")).status,
        303
    );
    assert!(world.page(&session, "/mismatches").body.contains("Everything is explained"));
}

/// Follows every link from the first page, and sends hostile text in every query parameter too.
#[test]
fn customers_text_stays_text_on_every_page() {
    const TEXT: &str = "x\"><x-injected a='\u{202e}";
    let encoded: String = form_urlencoded::byte_serialize(TEXT.as_bytes()).collect();
    let hook = format!(
        "webhooks = [{{ caller = \"shop\", url = \"http://{}/\", loopback = true }}]",
        free_address()
    );
    let secret = format!("[shop_webhook_secrets]\nshop = [\"whsec_{}\"]", STANDARD.encode([7; 32]));
    let world = World::start(&format!("{hook}\n[pay_out]\nafter = \"0d\""), &secret);
    let seller = TEXT.trim_end_matches('\u{202e}');
    for account in [seller, "alice", "other"] {
        world.open_account(account);
    }
    let order = json!({"payment_order_id": "o-1", "seller_account": seller, "amount": "100.00", "currency": "EUR", "name": seller});
    world.buy_orders("c-1", &[order]);
    let post = |path: &str, body: Json, shown: &str, state: &str| {
        assert_eq!(world.shop("POST", path, "", &body.to_string()).status, 201, "{path}");
        wait::until(state, || world.shop("GET", shown, "", "").body.contains(state));
    };
    wait::until("the sale", || world.shop("GET", "/v1/payments/o-1", "", "").body.contains("SUCCESS"));
    post(
        "/v1/payments/o-1/refunds",
        json!({"refund_id": "r-1", "amount": "10.00"}),
        "/v1/payments/o-1",
        "\"DONE\"",
    );
    let pay_out = json!({"pay_out_id": "p-1", "account": seller, "amount": "50.00", "currency": "EUR", "destination": "ba_1"});
    post("/v1/pay-outs", pay_out, "/v1/pay-outs/p-1", "PAID");
    let shown = world.output(&["show", "c-1"]);
    let payment = shown.split_whitespace().find(|word| word.starts_with("pi_")).unwrap();
    send(&world.sandbox, "POST", &format!("/disputes/{payment}"), "", "result=open").unwrap();
    wait::until("a debt", || world.output(&["debtors"]).contains("owes"));
    world.buy_of_lost_seller("c-2", "7.00");
    let report = format!(
        "balance_transaction_id,created_utc,currency,gross,fee,net,reporting_category,source_id\n\
         txn_1,2026-12-13 10:15:00,eur,5.00,0.00,5.00,charge,\"{0}\"\ntxn_2,2026-12-13 10:16:00,eur,6.00,0.00,6.00,charge,\"{0}2\"\n",
        seller.replace('"', "\"\"")
    );
    std::fs::write(world.path("file"), report).unwrap();
    world.run(&["reconcile", "--config", "payments.toml", "file"], "");
    let finance = world.session("fred");
    let mismatches = world.page(&finance, "/mismatches").body;
    let id = mismatches.split("name=\"id\" value=\"").nth(1).unwrap().split('"').next().unwrap();
    let booking = format!("id={id}&from=clearing-sandbox&to=other&amount=1&reason={encoded}");
    assert_eq!(world.form(&finance, "/", "/mismatches/book", &booking).status, 303);

    let (mut waiting, mut pages) =
        (vec!["/".to_owned(), "/login".to_owned()], std::collections::BTreeMap::new());
    while let Some(path) = waiting.pop() {
        let body = world.page(&finance, &path).body;
        let links =
            body.split("<a ").skip(1).filter_map(|link| link.split("href=\"").nth(1)?.split('"').next());
        let links: Vec<_> =
            links.map(|link| link.replace("&amp;", "&")).filter(|link| !link.contains(".csv")).collect();
        pages.insert(path, body);
        waiting.extend(links.into_iter().filter(|link| !pages.contains_key(link)));
        assert!(pages.len() < 100, "{:?}", pages.keys());
    }
    for (path, body) in &pages {
        let names =
            ["q", "amount", "from", "until", "state", "account", "currency", "after", "next", "booking"];
        let bare = path.split('?').next().unwrap();
        let echoes = names.map(|name| world.page(&finance, &format!("{bare}?{name}={encoded}")).body);
        for body in echoes.iter().chain([body]) {
            assert!(
                !["<x-injected", "x\">&lt;", "\u{202e}"].iter().any(|raw| body.contains(raw)),
                "{path}: {body}"
            );
        }
    }
    for start in [
        "/",
        "/payments/c-1",
        "/refunds",
        "/refunds/c-1",
        "/pay-outs",
        "/pay-outs/p-1",
        "/disputes",
        "/disputes/",
    ]
    .into_iter()
    .chain(["/statement?", "/debts", "/mismatches", "/bookings"])
    {
        let (path, body) = pages.iter().find(|(path, _)| path.starts_with(start)).expect(start);
        assert!(body.contains("x&quot;&gt;&lt;x-injected"), "{path} shows the text: {body}");
    }
}
