//! Checks of a running cluster as an operator's monitoring makes them.

use crate::support::PATIENCE;
use cluster::Role;
use launcher::LocalCluster;
use launcher::metrics::{OrderLatency, get, samples};
use node::Clock;
use serde_json::Value;
use std::collections::BTreeSet;
use std::path::Path;
use std::process::Command;

/// The beginnings of metrics that only some clusters have. The tests of those clusters look for them.
const OPTIONAL: [&str; 5] =
    ["lockstep_backup_", "lockstep_certificate_", "lockstep_http_", "lockstep_relay_", "lockstep_webhook_"];

/// The metrics that the files in `deploy` use.
fn used_metrics() -> BTreeSet<String> {
    let deploy = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../deploy");
    let files = ["prometheus/lockstep.rules.yml", "grafana/lockstep.json"];
    files.iter().flat_map(|file| metrics_in(&std::fs::read_to_string(deploy.join(file)).unwrap())).collect()
}

/// Waits until a node has all metrics with this beginning that the files in `deploy` use.
pub(crate) fn has_metrics(node: &node::NodeEntry, beginning: &str) {
    let used: Vec<_> = used_metrics().into_iter().filter(|name| name.starts_with(beginning)).collect();
    assert!(!used.is_empty(), "{beginning}");
    test_support::wait::until(&format!("{} has {used:?}", node.name), || {
        let text = get(node.metrics.unwrap(), "/metrics").unwrap_or_default().1;
        used.iter().all(|name| samples(&text).any(|sample| sample.name == name))
    });
}

/// The value of a node's metric that has all these labels, if there is one.
pub(crate) fn metric(node: &node::NodeEntry, name: &str, labels: &[(&str, &str)]) -> Option<f64> {
    let text = get(node.metrics.unwrap(), "/metrics").ok()?.1;
    let mut named = samples(&text).filter(|sample| sample.name == name);
    named
        .find(|sample| labels.iter().all(|(label, value)| sample.label(label) == Some(value)))
        .map(|sample| sample.value)
}

/// All nodes are healthy and ready, and have all other metrics that the files in `deploy` use.
pub(crate) fn all_nodes_are_healthy(cluster: &LocalCluster) {
    let mut names = BTreeSet::new();
    for node in &cluster.configuration().nodes {
        let address = node.metrics.unwrap();
        for path in ["/healthz", "/readyz"] {
            assert_eq!(get(address, path).unwrap().0, 200, "{} {path}", node.name);
        }
        let text = get(address, "/metrics").unwrap().1;
        assert!(samples(&text).all(|sample| sample.label("node") == Some(&node.name)), "{text}");
        names.extend(samples(&text).map(|sample| sample.name.to_owned()));
    }
    let mut asked = used_metrics();
    asked.retain(|name| !OPTIONAL.iter().any(|beginning| name.starts_with(beginning)));
    assert!(asked.len() > 20, "{asked:?}");
    let unknown: Vec<_> = asked.difference(&names).collect();
    assert!(unknown.is_empty(), "no node has {unknown:?}, but {names:?}");
    let latency = OrderLatency::read(cluster.configuration()).unwrap().to_string();
    assert!(latency.contains("client told") && !latency.contains("NaN"), "each stage was counted: {latency}");
}

/// The names of Lockstep's metrics in a text.
fn metrics_in(text: &str) -> Vec<String> {
    let is_name = |c: char| c.is_ascii_lowercase() || c == '_';
    let words = text.split(|c| !is_name(c));
    // Words without a second part are not metrics: they are in a sentence, or are the name of the dashboard.
    words
        .filter(|word| word.starts_with("lockstep_") || word.starts_with("process_"))
        .map(str::to_owned)
        .collect()
}

/// The console prints its status and events as JSON.
pub(crate) fn the_console_prints_json(cluster: &LocalCluster) {
    let config = &cluster.configuration().path;
    let output = |arguments: &[&str]| {
        let output =
            Command::new(super::lockstep()).args(arguments).arg("--config").arg(config).output().unwrap();
        assert!(output.status.success(), "{output:?}");
        String::from_utf8(output.stdout).unwrap()
    };
    let board: Value = serde_json::from_str(&output(&["status", "--json", "--until", "up"])).unwrap();
    let nodes = board["nodes"].as_array().unwrap();
    assert_eq!(nodes.len(), cluster.configuration().nodes.len());
    assert!(nodes.iter().all(|node| node["state"] == "up"), "{board:#}");
    assert!(board["leader"].is_string() && board["hot_engine"].is_string(), "{board:#}");
    // Earlier decisions are in each supervisor's status. On a busy machine, none may arrive within the time.
    let clock = Clock::start();
    let until = clock.now().saturating_add(PATIENCE);
    let all = loop {
        let events = output(&["events", "--json", "--seconds", "2"]);
        let events: Vec<Value> = events.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
        let named = ["epoch_granted", "hot_engine_named"]
            .map(|event| events.iter().find(|found| found["event"] == event).cloned());
        if let [Some(epoch), Some(engine)] = named {
            break [epoch, engine];
        }
        assert!(clock.now() < until, "{events:?}");
    };
    for decision in all {
        assert_eq!(
            (&decision["number"], &decision["why"]),
            (&1.into(), &"there was none before".into()),
            "{decision}"
        );
    }
}

/// The console shows what the files of the nodes take, by their status and by the directory.
pub(crate) fn the_console_shows_what_the_files_take(cluster: &LocalCluster) {
    let configuration = cluster.configuration();
    let data = configuration.data.to_str().unwrap();
    let clock = Clock::start();
    let until = clock.now().saturating_add(PATIENCE);
    for arguments in [&["disk", "--json"][..], &["disk", data, "--json"]] {
        // A node that has just started may not have read the sizes of its files yet.
        let missing = loop {
            let output = Command::new(super::lockstep())
                .args(arguments)
                .arg("--config")
                .arg(&configuration.path)
                .output()
                .unwrap();
            assert!(output.status.success(), "{output:?}");
            let document: Value = serde_json::from_slice(&output.stdout).unwrap();
            let of_loggers = |files: &str| {
                let nodes = document["nodes"].as_array().unwrap().iter();
                let loggers = nodes.filter(|node| node["name"].as_str().unwrap().starts_with("logger"));
                let listed = loggers.flat_map(|logger| logger["files"].as_array().into_iter().flatten());
                listed.filter(|found| found["files"] == files && found["growth_bytes_per_day"] != 0).count()
            };
            let loggers = configuration.nodes_of(Role::Logger).count();
            let disks = document["disks"].as_array().unwrap();
            if of_loggers("log") == loggers && of_loggers("events") == loggers && disks.len() == 1 {
                assert!(disks[0]["full_in_days"].is_f64(), "{document:#}");
                break None;
            }
            if clock.now() >= until {
                break Some(document);
            }
        };
        assert!(missing.is_none(), "{missing:#?}");
    }
}

/// A supervisor without a majority reports that it is not ready.
pub(crate) fn a_supervisor_without_a_majority_is_not_ready(cluster: &mut LocalCluster) {
    cluster.kill("supervisor-2").unwrap();
    cluster.kill("supervisor-3").unwrap();
    let address = cluster.configuration().node("supervisor-1").unwrap().metrics.unwrap();
    let clock = Clock::start();
    let until = clock.now().saturating_add(PATIENCE);
    loop {
        let (status, why) = get(address, "/readyz").unwrap();
        if status == 503 {
            assert!(why.contains("majority"), "{why}");
            return;
        }
        assert!(clock.now() < until, "it still reports: {why}");
        std::thread::park_timeout(std::time::Duration::from_millis(20));
    }
}
