//! Starts a sample's cluster with this build, from its data or from a backup.

use super::facts::{Exchange, Facts, LogEnd, Request, ServiceCommand, Upgraded, compare, compare_state};
use super::files::{self, LOG};
use super::installation::{Installation, address_in};
use crate::support::web::HttpClient;
use archive::SnapshotStore;
use serde_json::{Value, json};
use test_support::wait::PATIENCE;

/// An exchange and a service whose engines serve metrics, and whose upgrade has a last step.
const SAMPLES_WITH_OLD_RULES: [&str; 2] = ["0.5.0", "kv-0.3.0"];

/// The samples whose rules or revision serve clients without an activation.
const SAMPLES_AT_THE_FLOOR: [&str; 2] = ["0.6.0", "rfq-0.6.0"];

/// Upgrades the cluster, and compares its answers with the facts.
pub(super) fn upgrade(installation: &mut Installation, facts: &Facts) {
    start_other_site(installation);
    installation.start_nodes();
    let is_watched = SAMPLES_WITH_OLD_RULES.contains(&installation.sample.as_str());
    if is_watched {
        await_reminder(installation, true);
    }
    if !SAMPLES_AT_THE_FLOOR.contains(&installation.sample.as_str()) {
        await_refusals(installation, facts);
    }
    if let (true, Some(Upgraded::Exchange(exchange))) = (is_watched, &facts.upgraded) {
        check_web_node_below_floor(installation, exchange);
    }
    activate(installation, facts);
    if is_watched {
        await_reminder(installation, false);
    }
    let settled = format!("status --until settled {}", patience());
    installation.eventually("all nodes settle", |installation| installation.run(&settled));
    match facts.upgraded.as_ref().expect("the sample has a cluster") {
        Upgraded::Exchange(exchange) => ask_exchange(installation, exchange),
        Upgraded::Service(commands) => ask_service(installation, commands),
    }
    check_new_snapshot(installation, facts);
}

/// Restores a backup after the loss of every other copy. A restored cluster need not serve clients, so only an
/// operator's commands are used. None of them reads a service's state, so only an exchange is started.
pub(super) fn restore(installation: &mut Installation, facts: &Facts, backup: &str, end: &LogEnd) {
    let other_backups = facts.backups.keys().map(String::as_str).filter(|other| *other != backup);
    for lost in ["data", "archive"].into_iter().chain(other_backups).map(|name| installation.path(name)) {
        if lost.exists() {
            std::fs::remove_dir_all(&lost).unwrap();
            std::fs::create_dir(&lost).unwrap();
        }
    }
    installation.expect("the restore", installation.run(&format!("restore --from {backup} --accept-loss")));
    files::check_log(installation, LOG, end);
    if let Some(state) = &end.state {
        installation.start_nodes();
        activate(installation, facts);
        // The present state depends on whether timers have fired, so this asks for the backup's last moment.
        let line = format!("at {}", state["stamped"].as_str().unwrap());
        installation.eventually("the restored books and balances", |installation| {
            compare_state(state, &installation.document(&line)?)
        });
    }
}

fn patience() -> String {
    format!("--patience {}", PATIENCE.as_secs())
}

/// The newest rules of this build, or `None` for a service, whose `activate` takes no number.
fn newest_rules(installation: &Installation, facts: &Facts) -> Option<u32> {
    facts.is_exchange().then(|| {
        let version = installation.expect("the version", installation.run("--version"));
        let (_, rest) = version.split_once("rules ").expect("the version names the rules");
        rest.split(|c: char| !c.is_ascii_digit()).next().unwrap().parse().unwrap()
    })
}

/// The options with which the sample's first operator signs a command. A cluster without operators takes any name.
fn signature(installation: &Installation) -> String {
    let signers = [("anna", "anna.key"), ("admin", "cluster.operator.key")];
    let signer = signers.into_iter().find(|(_, key)| installation.path(key).exists());
    let by = signer.map_or_else(|| "admin".to_owned(), |(name, key)| format!("{name} --key {key}"));
    format!("--by {by} --why upgrade --yes {}", patience())
}

/// The last step of an upgrade. Until then a cluster need not settle or serve clients, so nothing waits for that.
fn activate(installation: &mut Installation, facts: &Facts) {
    let rules = newest_rules(installation, facts);
    let command = rules.map_or_else(|| "activate".to_owned(), |rules| format!("rules {rules}"));
    let line = format!("{command} {}", signature(installation));
    installation.eventually("the activation", |installation| installation.run(&line));
}

/// Below the floor, `status` and the answer to a client both name the command that opens the cluster.
fn await_refusals(installation: &mut Installation, facts: &Facts) {
    let remedy = if facts.is_exchange() { "`lockstep rules 10`" } else { "`activate`" };
    let names_remedy = |text: String| if text.contains(remedy) { Ok(()) } else { Err(text) };
    installation.eventually("the gateways' problem", |installation| {
        let status = installation.document("status --once")?;
        let mut nodes = status["nodes"].as_array().unwrap().iter();
        let gateway = nodes.find(|node| node["role"] == "gateway").unwrap();
        names_remedy(gateway["problems"].to_string())
    });
    match facts.upgraded.as_ref().expect("the sample has a cluster") {
        Upgraded::Exchange(exchange) => {
            let order = exchange.trades.iter().find(|request| request.method == "POST").unwrap();
            installation.eventually("the refusal of an order", |installation| {
                let answer = send(installation, exchange, order)?;
                compare(&json!({"status": 503}), &answer)?;
                names_remedy(answer.to_string())
            });
        }
        Upgraded::Service(commands) => {
            let request = commands.iter().find(|it| it.command.starts_with("request")).unwrap();
            let line = format!("{} --patience 1", request.command);
            installation.eventually("the refusal of a request", |installation| {
                match installation.run(&line) {
                    Ok(printed) => panic!("`{line}` is served below the floor: {printed}"),
                    Err(error) => names_remedy(error),
                }
            });
        }
    }
}

/// Waits until `status` and the alert's metric both say, or both do not say, that the upgrade lacks its last step.
fn await_reminder(installation: &mut Installation, is_due: bool) {
    let settings = installation.settings("cluster.toml");
    let mut nodes = settings["node"].as_array().unwrap().iter();
    let engine = nodes.find(|node| node["role"].as_str() == Some("engine")).unwrap();
    let metrics = address_in(&engine["metrics"]).unwrap();
    installation.eventually("the reminder of the last step", |installation| {
        let notes = installation.document("status --once")?["notes"].to_string();
        let (_, text) = launcher::metrics::get(metrics, "/metrics").map_err(|error| error.to_string())?;
        let gauge = text.lines().find(|line| line.starts_with("lockstep_engine_upgrade_incomplete"));
        let says =
            (notes.contains("waits for its last step"), gauge.is_some_and(|line| line.ends_with(" 1")));
        if says == (is_due, is_due) { Ok(()) } else { Err(format!("{notes}, {gauge:?}")) }
    });
}

/// Starts the receiver of the sample's relay, if it has one, on the copy that the release wrote.
fn start_other_site(installation: &mut Installation) {
    let settings = installation.settings("cluster.toml");
    if let Some(relay) = settings.get("relay") {
        let (address, name) =
            (address_in(&relay["to"]).unwrap(), settings["cluster"]["name"].as_str().unwrap());
        let line = format!(
            "relay keep --listen {address} --data copy --cluster {name} --segment 131072 \
             --certificate site.pem --key site.key --authority authority.pem"
        );
        installation.start("other-site", &line);
    }
}

/// Before the activation, the web node answers reads, and tells writers what is missing.
fn check_web_node_below_floor(installation: &mut Installation, exchange: &Exchange) {
    let settings = installation.settings("cluster.toml");
    let address = settings["node"].as_array().unwrap().iter().find_map(|node| address_in(node.get("api")?));
    let (address, token) = (address.unwrap(), &exchange.tokens["trader"]);
    let client = HttpClient { address, token: Some(token.clone()) };
    installation.eventually("the web node's answers below the floor", |_| {
        let ask =
            |method, path| client.try_request(method, path, None, "").map_err(|error| error.to_string());
        let (read, write) = (ask("GET", "/v1/order")?, ask("DELETE", "/v1/order")?);
        let mut socket = crate::support::web::WebSocketClient::open(address);
        socket.send(&json!({"request": "1", "token": token, "cancelAll": {}}));
        let message = socket.receive();
        let names_remedy = |answer: &Value| answer.to_string().contains("`lockstep rules ");
        let is_refused = write.status == 503 && names_remedy(&write.body) && names_remedy(&message);
        if read.status == 200 && is_refused { Ok(()) } else { Err(format!("{read:?}, {write:?}, {message}")) }
    });
}

fn ask_exchange(installation: &mut Installation, exchange: &Exchange) {
    installation.eventually("books and balances", |installation| {
        compare_state(&exchange.state, &installation.document("at now")?)
    });
    ask(installation, exchange, &exchange.balances);
    assert_eq!(installation.path("payments.db").exists(), !exchange.payments.is_empty());
    if !exchange.payments.is_empty() {
        start_payments(installation);
        ask(installation, exchange, &exchange.payments);
        installation
            .eventually("payments and wallet agree", |installation| installation.run("payments compare"));
    }
    let is_fill = |order: &Request| order.method == "POST" && order.answer["body"]["status"] == "filled";
    assert!(exchange.trades.iter().any(is_fill), "the facts have no trade");
    ask(installation, exchange, &exchange.trades);
}

/// Starts the sandbox provider, and the payment service, which migrates its database.
fn start_payments(installation: &mut Installation) {
    let mut settings = installation.settings("payments.toml");
    // The changelog's step for a service with several callers.
    let callers = installation.settings("secrets.toml")["callers"].as_table().unwrap().clone();
    if callers.len() > 1 {
        let names: Vec<_> = callers.keys().cloned().collect();
        settings["pay_out"].as_table_mut().unwrap().insert("callers".to_owned(), names.into());
        std::fs::write(installation.path("payments.toml"), settings.to_string()).unwrap();
    }
    let (provider, url) =
        (address_in(&settings["provider"]["url"]).unwrap(), settings["url"].as_str().unwrap());
    let line = format!(
        "payments sandbox --listen {provider} --journal sandbox.journal --webhook-url {url}/v1/webhooks/sandbox"
    );
    installation.start("sandbox", &line);
    installation.start("payments", "payments serve");
}

/// Repeats each request until it gets the recorded answer, because a node may be starting or catching up.
fn ask(installation: &mut Installation, exchange: &Exchange, requests: &[Request]) {
    for request in requests {
        installation.eventually(&request.name, |installation| {
            let answer = send(installation, exchange, request)?;
            compare(&request.answer, &answer).map_err(|difference| format!("{difference}, in {answer}"))
        });
    }
}

/// Returns the status and the body of the response.
fn send(installation: &Installation, exchange: &Exchange, request: &Request) -> Result<Value, String> {
    let Request { who, method, path, key, body, .. } = request;
    let address = if who == "shop" {
        address_in(&installation.settings("payments.toml")["listen"])
    } else {
        let settings = installation.settings("cluster.toml");
        settings["node"].as_array().unwrap().iter().find_map(|node| address_in(node.get("api")?))
    };
    let client = HttpClient { address: address.unwrap(), token: Some(exchange.tokens[who].clone()) };
    let body = body.as_ref().map_or_else(String::new, Value::to_string);
    let response =
        client.try_request(method, path, key.as_deref(), &body).map_err(|error| error.to_string())?;
    Ok(json!({"status": response.status, "body": response.body}))
}

fn ask_service(installation: &Installation, commands: &[ServiceCommand]) {
    assert!(!commands.is_empty(), "the facts have no request");
    for ServiceCommand { command, prints } in commands {
        let printed = installation.expect(command, installation.run(&format!("{command} {}", patience())));
        assert_eq!(printed.lines().collect::<Vec<_>>(), *prints, "{command}");
    }
}

/// The engines began with the release's snapshot. If loading it lost or changed anything, their next snapshot
/// differs from a replay of the whole log.
fn check_new_snapshot(installation: &mut Installation, facts: &Facts) {
    let store = SnapshotStore::open_read_only(&installation.path("data/logger-1/snapshots"));
    let head = installation.eventually("a new snapshot", |installation| {
        installation.run(&format!("snapshot {}", patience()))?;
        let newest = store.list().map_err(|error| error.to_string())?.pop().ok_or("the logger has none")?;
        store.verify(newest).map_err(|error| error.to_string())
    });
    assert!(head.info.position.seq.0 > facts.log.replay["seq"].as_u64().unwrap(), "{head:?}");
    if let Some(rules) = newest_rules(installation, facts) {
        assert_eq!(head.info.rules.0, rules);
    }
    installation.eventually("the replay up to the new snapshot", |installation| {
        files::replay_reaches(installation, &head)
    });
}
