//! Processes that host several nodes: which layouts are accepted, and what operators are warned of.

use crate::common::with;
use exchange_config::ExchangeConfiguration as _;

/// Three processes with one node of each role where there are three.
const THREE_HOSTS: &str = r#"
[[process]]
name = "host-1"
threads = [["gateway-1", "sequencer-1", "engine-1", "supervisor-1"], ["logger-1"]]
[[process]]
name = "host-2"
nodes = ["sequencer-2", "engine-2", "supervisor-2", "logger-2"]
"#;

#[test]
fn nodes_share_a_process_and_the_others_have_one_of_their_own() {
    let cluster = with(THREE_HOSTS).unwrap();
    let host = cluster.process("host-1").unwrap();
    assert_eq!(host.threads[1], ["logger-1"]);
    assert_eq!(
        host.nodes().collect::<Vec<_>>(),
        ["gateway-1", "sequencer-1", "engine-1", "supervisor-1", "logger-1"]
    );
    let process_of = |name: &str| {
        let process = cluster.process_of(cluster.node(name).unwrap());
        process.map(|process| process.name.as_str())
    };
    assert_eq!(process_of("logger-1"), Some("host-1"));
    assert_eq!(process_of("logger-2"), Some("host-2"));
    assert_eq!(process_of("logger-3"), None);
    assert_eq!(cluster.process_names(), ["host-1", "host-2", "logger-3", "supervisor-3"]);
    assert_eq!(cluster.process_warnings(), [""; 0]);
}

#[test]
fn local_events_are_recommended_and_used_only_where_an_engine_shares_its_process_with_a_reader() {
    let alone = "[[process]]\nname = \"host-1\"\nnodes = [\"sequencer-1\", \"engine-1\"]\n";
    for (layout, has_readers) in [(THREE_HOSTS, true), (alone, false)] {
        let mut cluster = with(layout).unwrap();
        let engine = cluster.node("engine-1").unwrap().clone();
        assert_eq!(cluster.local_events_warning().is_some(), has_readers);
        assert!(!cluster.is_local_engine(&engine) && cluster.local_timing().is_none());
        cluster.local_events = true;
        assert_eq!(cluster.local_events_warning(), None);
        assert_eq!(
            (cluster.is_local_engine(&engine), cluster.local_timing().is_some()),
            (has_readers, has_readers)
        );
    }
}

#[test]
fn a_process_with_enough_cores_gives_its_engine_a_thread_unless_the_file_says_otherwise() {
    let threads = |text: &str, name, cores| {
        let cluster = with(text).unwrap();
        cluster.threads_of(cluster.process(name).unwrap(), cores)
    };
    // Four processes share this machine.
    assert_eq!(threads(THREE_HOSTS, "host-2", 23).len(), 1);
    assert_eq!(
        threads(THREE_HOSTS, "host-2", 24),
        [vec!["sequencer-2", "supervisor-2", "logger-2"], vec!["engine-2"]]
    );
    assert_eq!(threads(THREE_HOSTS, "host-1", 64)[1], ["logger-1"]);
    assert_eq!(threads(&format!("{THREE_HOSTS}[threads]\nidle = \"spin\"\n"), "host-2", 64).len(), 1);
}

#[test]
fn a_wrong_process_is_refused_with_its_line_and_the_reason() {
    let cases = [
        ("name = \"logger-1\"\nnodes = [\"logger-1\"]", "a node has that name already"),
        ("name = \"a b\"\nnodes = [\"logger-1\"]", "\"a b\" is not a name for a process"),
        ("name = \"p\"", "it needs either nodes = [\"NODE\", ..]"),
        ("name = \"p\"\nnodes = [\"logger-1\"]\nthreads = [[\"logger-2\"]]", "it needs either nodes"),
        ("name = \"p\"\nnodes = []", "each of its threads needs at least one node"),
        ("name = \"p\"\nthreads = [[\"logger-1\"], []]", "each of its threads needs at least one node"),
        ("name = \"p\"\nnodes = [\"logger-9\"]", "no node is called \"logger-9\"; the nodes are sequencer-1"),
        (
            "name = \"p\"\nnodes = [\"logger-1\", \"logger-1\"]",
            "node \"logger-1\" is in process \"p\" already",
        ),
        (
            "name = \"p\"\nnodes = [\"logger-1\"]\n[[process]]\nname = \"p\"\nnodes = [\"logger-2\"]",
            "another process has that name already",
        ),
        (
            "name = \"p\"\nnodes = [\"logger-1\"]\n[[process]]\nname = \"q\"\nnodes = [\"logger-1\"]",
            "node \"logger-1\" is in process \"p\" already",
        ),
        ("name = \"p\"\nnode = [\"logger-1\"]", "did you mean `nodes`?"),
    ];
    for (process, expected) in cases {
        let error = with(&format!("[[process]]\n{process}")).unwrap_err();
        assert!(error.contains(expected) && error.contains("line "), "{process}: {error}");
    }
}

#[test]
fn the_error_for_a_process_where_a_node_is_wanted_says_how_it_is_started() {
    let error = with(THREE_HOSTS).unwrap().node("host-1").unwrap_err().to_string();
    assert!(error.contains("no node is called \"host-1\""), "{error}");
    assert!(error.contains("lockstep node --node host-1"), "{error}");
}

#[test]
fn an_operator_is_warned_of_a_process_whose_end_stops_the_exchange() {
    let all = "[[process]]\nname = \"p\"\nnodes = [\"logger-1\", \"logger-2\", \"supervisor-1\", \"engine-1\", \"gateway-1\"]";
    let warnings = with(all).unwrap().process_warnings();
    assert_eq!(warnings.len(), 1, "{warnings:?}");
    assert!(warnings[0].contains("process \"p\" hosts 2 of the 3 loggers"), "{warnings:?}");
    let engines = "[[process]]\nname = \"p\"\nnodes = [\"engine-1\", \"engine-2\"]";
    let warnings = with(engines).unwrap().process_warnings();
    assert!(warnings[0].contains("hosts 2 of the 2 engines"), "{warnings:?}");
}

#[test]
fn two_loggers_on_different_hosts_must_keep_a_journal_of_events() {
    let without = |nodes: &[&str], more: &str| {
        let text = nodes.iter().fold(
            include_str!("../../../../deploy/examples/one-machine.toml").to_owned(),
            |text, node| {
                let name = format!("name = \"{node}\"");
                text.replace(&name, &format!("events = false\n{name}"))
            },
        );
        node::Configuration::parse(std::path::Path::new("cluster.toml"), &(text + more))
            .map_err(|error| error.to_string())
    };
    assert_eq!(without(&[], "").unwrap().event_loggers().count(), 3);
    assert_eq!(without(&["logger-3"], "").unwrap().event_loggers().count(), 2);
    let rejection = without(&["logger-2", "logger-3"], "").unwrap_err();
    assert!(rejection.contains("node \"logger-3\": two loggers must keep"), "{rejection}");
    assert!(without(&["gateway-1"], "").unwrap_err().contains("events belongs to loggers only"));
    let together = "\n[[process]]\nname = \"both\"\nnodes = [\"logger-1\", \"logger-2\"]\n";
    let warnings = without(&["logger-3"], together).unwrap().process_warnings().join("\n");
    assert!(warnings.contains("all journals of events are on the host of \"logger-1\""), "{warnings}");
}
