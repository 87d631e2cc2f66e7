//! The configuration: which values are accepted, and that errors name the line and the reason.

use crate::common::{default_text, parse, with};
use bus::GroupTransport;
use cluster::{EngineMode, Role};
use exchange_config::{ExchangeConfiguration as _, SessionLimits};
use exchange_messages::terms::{CancelOnDisconnect, CancelWhen};
use node::Configuration;
use node::configuration::{Destination, Divergence, Durability, Retain};
use std::fmt::Write as _;
use std::net::Ipv4Addr;
use std::path::Path;
use wire::Nanos;

/// More nodes of a role, each with its own address and id.
fn more_nodes(role: &str, count: u16) -> String {
    let mut text = String::new();
    for n in 1..=count {
        let (id, port) = (100 + n, 32_000 + n);
        writeln!(text, "[[node]]\nname = \"{role}-more-{n}\"\nid = {id}\nrole = \"{role}\"").unwrap();
        writeln!(text, "address = \"127.0.0.1:{port}\"").unwrap();
        if role == "sequencer" {
            writeln!(text, "commands = \"127.0.0.1:{}\"", port + 100).unwrap();
        }
    }
    text
}

/// The line of the last node of the text, as errors name it.
fn last_node(more: &str) -> String {
    let text = format!("{}\n{more}", default_text());
    let line = text.lines().enumerate().filter(|(_, line)| *line == "[[node]]").last().unwrap().0 + 1;
    format!("line {line}: ")
}

/// The error for the default cluster with one text replaced.
fn rejection(from: &str, to: &str) -> String {
    let text = default_text();
    assert!(text.contains(from), "the default cluster.toml no longer holds {from:?}");
    parse(&text.replacen(from, to, 1)).expect_err("the configuration should have been refused")
}

#[test]
fn the_default_cluster_is_accepted() {
    let cluster = parse(&default_text()).unwrap();
    assert_eq!(cluster.name, "demo");
    assert_eq!(cluster.data, Path::new("conf/data"));
    assert_eq!(cluster.sequencer().name, "sequencer-1");
    assert_eq!(
        cluster.nodes_of(Role::Engine).map(|e| e.mode).collect::<Vec<_>>(),
        [EngineMode::Hot, EngineMode::Warm]
    );
    assert_eq!({ cluster.venue().instruments[0].tick }.0, 100);
}

#[test]
fn an_unknown_node_is_refused_with_the_names_of_the_configured_nodes() {
    let error = parse(&default_text()).unwrap().node("engine-9").unwrap_err().to_string();
    assert!(error.contains("no node is called \"engine-9\""), "{error}");
    assert!(error.contains("sequencer-1, sequencer-2, engine-1"), "{error}");
}

#[test]
fn the_error_for_a_missing_file_names_it() {
    let error = Configuration::load(Path::new("/nowhere/cluster.toml")).unwrap_err().to_string();
    assert!(error.contains("/nowhere/cluster.toml"), "{error}");
}

#[test]
fn every_error_names_file_line_and_reason() {
    let cases = [
        ("tag = \"DEM\"", "tag = \"demo\"", "line 6: the tag must be three"),
        ("239.255.42.3:31003", "239.255.42.1:31001", "line 11: 239.255.42.1:31001 carries another stream"),
        ("239.255.42.3:31003", "10.0.0.1:31002", "line 11: 10.0.0.1:31002 is not a multicast group"),
        ("id = 2\nrole", "id = 1\nrole", "have the same id 1"),
        ("name = \"engine-2\"", "name = \"engine-1\"", "line 41: two nodes are called \"engine-1\""),
        ("127.0.0.1:31013", "127.0.0.1:31012", "have the same address"),
        ("127.0.0.1:31112", "127.0.0.1:31113", "have the same address"),
        ("127.0.0.1:31115", "127.0.0.1:9878", "metrics needs a port of its own"),
        ("mode = \"warm\"", "mode = \"hot\"", "exactly one engine must have mode = \"hot\", not 2"),
        (
            "role = \"engine\"\nmode = \"hot\"",
            "role = \"engine\"",
            "mode = \"hot\" or \"warm\" belongs to every engine",
        ),
        ("fix = \"127.0.0.1:9878\"", "", "fix = \"address:port\" belongs to every gateway"),
        (
            "address = \"127.0.0.1:31011\"",
            "address = \"127.0.0.1:0\"",
            "node \"sequencer-1\": address must be",
        ),
        ("comp_id = \"CLIENT2\"", "comp_id = \"CLIENT1\"", "two sessions have the CompID"),
        (
            "comp_id = \"CLIENT2\"",
            "comp_id = \"CLIENT2\"\nversion = \"FIX.5.0\"",
            "unknown variant `FIX.5.0`, expected `FIX.4.2` or `FIX.4.4`",
        ),
        ("id = 2\ncomp_id", "id = 4096\ncomp_id", "session id 4096 must be between 1 and 4095"),
        ("comp_id = \"CLIENT2\"", "comp_id = \"CLIENT2\"\ncount = 3", "# stand once in comp_id"),
        ("comp_id = \"CLIENT2\"", "comp_id = \"C#\"\ncount = 4095", "session id 4096 must be between"),
        ("comp_id = \"CLIENT1\"\n", "comp_id = \"CLIENT#\"\ncount = 2\n", "session id 2 is taken"),
        ("hard_rate = 0", "hard_rate = 5", "hard_rate (5) must not be below max_rate"),
        ("id = 2\nsymbol", "id = 9999\nsymbol", "id 9999 must be between 1 and 4095"),
        ("id = 2\nsymbol = \"BTC-USD\"", "id = 2\nsymbol = \"AMZN\"", "the symbol is taken"),
        (
            "id = 2\nsymbol = \"BTC-USD\"",
            "id = 2\nsymbol = \"A-SYMBOL-THAT-IS-TOO-LONG\"",
            "at most 16 are allowed",
        ),
        ("tick = 1\n", "tick = 0\n", "tick and lot must be in"),
        ("role = \"logger\"", "role = \"looger\"", "line 52"),
        ("data = \"data\"", "dta = \"data\"", "unknown field `dta`"),
        ("[streams] ", "[timing]\nheartbeat = \"10\"\n[streams] ", "is not a duration"),
        ("[streams] ", "[rings]\nsequenced = 1000\n[streams] ", "must be a power of two"),
        ("[streams] ", "[faults]\ndrop = \"60%\"\n[streams] ", "more than 50%"),
    ];
    for (from, to, expected) in cases {
        let error = rejection(from, to);
        assert!(error.contains("conf/cluster.toml"), "{error}");
        assert!(error.contains(expected), "expected {expected:?} in: {error}");
    }
}

#[test]
fn a_session_has_the_version_of_fix_that_is_configured() {
    let text =
        default_text().replace("comp_id = \"CLIENT2\"", "comp_id = \"CLIENT2\"\nversion = \"FIX.4.2\"");
    let versions: Vec<_> =
        parse(&text).unwrap().venue().sessions.iter().map(|session| session.version).collect();
    assert_eq!(versions, [fix_dictionary::Version::Fix44, fix_dictionary::Version::Fix42]);
}

#[test]
fn orders_survive_a_disconnect_unless_cancel_on_disconnect_is_configured() {
    let with = |more: &str| {
        parse(&default_text().replace("comp_id = \"CLIENT2\"", &format!("comp_id = \"CLIENT2\"\n{more}")))
    };
    let cancels =
        |more| with(more).unwrap().venue().sessions.iter().map(|session| session.cancel).collect::<Vec<_>>();
    let never = CancelOnDisconnect::NEVER;
    assert_eq!(cancels(""), [never, never]);
    let gone = CancelOnDisconnect { when: CancelWhen::Gone, reserved: 0, after_ms: 1_500 };
    assert_eq!(cancels("cancel_when = \"gone\"\ncancel_after = \"1500ms\""), [never, gone]);
    for wrong in ["cancel_after = \"61s\"", "cancel_after = \"1us\""] {
        let rejected = with(wrong).unwrap_err().to_string();
        assert!(
            rejected.contains("session \"CLIENT2\": cancel_after must be a number of milliseconds"),
            "{rejected}"
        );
    }
}

#[test]
fn corridors_extensions_and_random_ends_are_as_configured() {
    let controls = |keys: &str| {
        let instrument = "[[instrument]]\nid = 9\nsymbol = \"NEW\"\nprice_decimals = 2\ntick = 1\nlot = 1\nchecks = \"none\"";
        let cluster = with(&format!("{instrument}\n{keys}"))?;
        Ok::<_, String>(cluster.venue().price_controls.get(&exchange_messages::InstrumentId(9)).copied())
    };
    assert_eq!(controls("dynamic_corridor = \"none\""), Ok(None));
    let set = controls("dynamic_corridor = \"2.5%\"\nextension = \"30s\"").unwrap().unwrap();
    assert_eq!(
        ({ set.dynamic_corridor }.0, set.interruption_ms, set.extensions, set.random_end_ms),
        (250, 120_000, 1, 0)
    );
    for (keys, remedy) in [
        ("static_corridor = \"5\"", "as in \"5%\""),
        ("collar = \"5\"\ninterruption = \"1min\"", "needs a static_corridor or a dynamic_corridor"),
        ("auction_corridor = \"5%\"", "as in extension = \"1min\""),
        ("random_end = \"2h\"", "random_end must be between 1ms and 1h"),
    ] {
        let rejection = controls(keys).unwrap_err();
        assert!(rejection.contains("instrument \"NEW\"") && rejection.contains(remedy), "{rejection}");
    }
}

#[test]
fn one_entry_with_a_count_defines_many_sessions_with_the_same_limits() {
    let more = "[engine]\nsessions = 30000\n\n[[session]]\nid = 100\ncomp_id = \"DESK-#\"\ncount = 20000\nmax_in_flight = 7\n";
    let cluster = with(more).unwrap();
    let [first, .., last] = &cluster.venue().sessions[2..] else { panic!("there are many") };
    assert_eq!((first.id.0, first.comp_id.as_str()), (100, "DESK-100"));
    assert_eq!((last.id.0, last.comp_id.as_str()), (20_099, "DESK-20099"));
    let limits = SessionLimits { rate: 10_000, hard_rate: 50_000, in_flight: 7 };
    assert_eq!((first.limits, last.limits), (limits, limits));
    let none = SessionLimits { rate: u32::MAX, hard_rate: u32::MAX, in_flight: 4_096 };
    assert_eq!(cluster.venue().sessions[0].limits, none, "0 is no limit");
    assert!(cluster.fix.max_connections > cluster.venue().sessions.len());
}

#[test]
fn missing_keys_have_the_documented_defaults() {
    let cluster = parse(&default_text()).unwrap();
    assert_eq!(cluster.log.durability, Durability::Synced);
    assert_eq!((cluster.rings.uncommitted.deep, cluster.rings.reorder), (32_768, 65_536));
    let millis = |ns: wire::Nanos| ns.0 / 1_000_000;
    let timing = cluster.timing;
    assert_eq!([timing.lead, timing.failover, timing.grant, timing.election].map(millis), [5, 250, 50, 500]);
    assert_eq!(cluster.network.interface, None);
}

/// The generated list of keys has a row for each key, with its default in the second column.
#[test]
fn the_documented_defaults_are_valid_and_change_nothing() {
    let page =
        Path::new(env!("CARGO_MANIFEST_DIR")).join("../../docs/reference/generated/configuration-keys.md");
    let mut written = String::new();
    for section in std::fs::read_to_string(page).unwrap().split("\n## ").filter(|text| text.starts_with("`["))
    {
        let defaults = section.lines().filter_map(|row| row.strip_prefix("| `")?.split_once("` | `"));
        let keys: Vec<_> =
            defaults.map(|(key, rest)| format!("{key} = {}", rest.split('`').next().unwrap())).collect();
        if !keys.is_empty() {
            writeln!(written, "{}\n{}", section.split('`').nth(1).unwrap(), keys.join("\n")).unwrap();
        }
    }
    assert!(written.lines().count() > 80, "{written}");
    assert_eq!(format!("{:?}", with(&written).unwrap()), format!("{:?}", with("").unwrap()));
}

#[test]
fn mistakes_in_a_network_without_multicast_are_named() {
    let publisher = "[[node]]\nname = \"feed\"\nid = 90\nrole = \"publisher\"\nfeed_format = \"wide\"\naddress = \"127.0.0.1:32090\"\n\
                     feed = \"239.255.42.7:31007\"\nconsumers = [\"10.0.0.7\"]\n";
    let unicast = "[network]\ntransport = \"unicast\"\n";
    assert!(!with(&format!("{unicast}{publisher}")).unwrap().uses_multicast());
    for (more, expected) in [
        (publisher.to_owned(), "consumers belongs to publishers, with network.transport"),
        (format!("{unicast}listen = \"239.1.1.1\"\n"), "listen must be an address of its host"),
        (format!("{unicast}discovery_port = 65530\n"), "above 65535: lower discovery_port"),
        (format!("{unicast}discovery_port = 32000\n{publisher}"), "port 32090, which node \"feed\" has"),
    ] {
        let error = with(&more).unwrap_err();
        assert!(error.contains(expected), "{error}");
    }
}

#[test]
fn the_example_of_ten_hosts_is_valid() {
    // The key's file exists only on the hosts.
    let text =
        include_str!("../../../../deploy/examples/ten-hosts.toml").replace("key = \"cluster.key\"", "");
    let cluster = parse(&text).unwrap();
    let refusals = cluster.refusals(&cluster.nodes);
    assert!(
        cluster.nodes.len() == 13 && refusals.len() == 2 && refusals[1].contains("[[operator]]"),
        "{refusals:?}"
    );
}

/// The default cluster without its nodes of this role, and with more text at its end.
fn without(role: &str, more: &str) -> Result<Configuration, String> {
    let text = default_text();
    let (head, rest) = text.split_at(text.find("[[node]]").unwrap());
    let (nodes, tail) = rest.split_at(rest.find("[[session]]").unwrap());
    let of_role = format!("role = \"{role}\"");
    let kept: String = nodes.split_inclusive("\n\n").filter(|node| !node.contains(&of_role)).collect();
    parse(&format!("{head}{kept}{tail}\n{more}"))
}

#[test]
fn only_odd_numbers_of_supervisors_up_to_five_are_accepted() {
    for count in [1, 3, 5] {
        let cluster = without("supervisor", &more_nodes("supervisor", count)).unwrap();
        assert_eq!(cluster.nodes_of(Role::Supervisor).count(), usize::from(count));
    }
    for count in [2, 4] {
        let error = without("supervisor", &more_nodes("supervisor", count)).unwrap_err();
        let expected = format!("an even number of supervisors ({count}) survives no more");
        assert!(error.contains(&expected), "{error}");
    }
    for count in [6, 7] {
        let error = without("supervisor", &more_nodes("supervisor", count)).unwrap_err();
        assert!(error.contains(&format!("{count} supervisors are too many: at most 5")), "{error}");
    }
    let error = without("supervisor", "").unwrap_err();
    assert!(error.contains("there must be at least one node with role = \"supervisor\""), "{error}");
    let more = more_nodes("supervisor", 1);
    assert!(with(&more).unwrap_err().contains(&last_node(&more)), "the error names the line of the last one");
}

#[test]
fn only_odd_numbers_of_loggers_up_to_seven_are_accepted_and_all_of_them_vote() {
    for count in [1, 3, 5, 7] {
        let cluster = without("logger", &more_nodes("logger", count)).unwrap();
        let voters: Vec<u16> = cluster.voters().into_iter().map(|id| id.0).collect();
        assert_eq!(voters, (101..101 + count).collect::<Vec<_>>());
    }
    for count in [2, 4, 6] {
        let error = without("logger", &more_nodes("logger", count)).unwrap_err();
        let expected = format!("an even number of loggers ({count}) survives no more");
        assert!(error.contains(&expected), "{error}");
    }
    for count in [8, 9] {
        let error = without("logger", &more_nodes("logger", count)).unwrap_err();
        assert!(error.contains("loggers are too many: at most 7"), "{error}");
    }
}

#[test]
fn every_sequencer_needs_an_address_for_commands_that_no_other_node_has() {
    let standby = more_nodes("sequencer", 1);
    assert_eq!(with(&standby).unwrap().nodes_of(Role::Sequencer).count(), 3);
    let error = with(&standby.replace("commands = \"127.0.0.1:32101\"\n", "")).unwrap_err();
    assert!(error.contains("commands = \"address:port\" belongs to every sequencer"), "{error}");
    for taken in ["127.0.0.1:31021", "127.0.0.1:31014"] {
        let error = with(&standby.replace("127.0.0.1:32101", taken)).unwrap_err();
        assert!(error.contains(&format!("have the same address {taken}")), "{error}");
    }
}

#[test]
fn a_supervisors_tcp_port_conflicts_with_other_tcp_ports_and_not_with_udp_ports() {
    let at = |port: &str| without("supervisor", &more_nodes("supervisor", 1).replace("32001", port));
    assert!(at("31012").is_ok(), "the engine's port is one of UDP");
    for (node, port) in [("gateway-1", "9878"), ("logger-1", "31014")] {
        let error = at(port).unwrap_err();
        let expected = format!("\"{node}\" and \"supervisor-more-1\" have the same address 127.0.0.1:{port}");
        assert!(error.contains(&expected), "{error}");
    }
}

#[test]
fn snapshots_can_be_turned_off_and_at_least_one_is_kept() {
    let snapshot = with("[snapshot]\ncommands = 0\nevery = \"0s\"\nkeep = 1\n").unwrap().snapshot;
    assert_eq!((snapshot.commands, snapshot.every.0, snapshot.keep), (0, 0, 1));
    let defaults = with("").unwrap().snapshot;
    assert_eq!((defaults.commands, defaults.every.0, defaults.keep), (4_000_000, 3_600_000_000_000, 3));
    let line = default_text().lines().count() + 3;
    for (key, value) in [("commands", "99"), ("every", "\"999ms\""), ("keep", "0"), ("keep", "65")] {
        let error = with(&format!("[snapshot]\n{key} = {value}\n")).unwrap_err();
        assert!(error.contains(&format!("line {line}: {key} must ")), "{error}");
    }
}

#[test]
fn a_logger_keeps_all_segments_unless_it_is_configured_to_archive_them() {
    assert_eq!(with("").unwrap().log.retain, Retain::All);
    assert_eq!(with("[log]\nretain = \"since-snapshot\"\n").unwrap().log.retain, Retain::SinceSnapshot);
    let error = with("[log]\nretain = \"some\"\n").unwrap_err();
    assert!(error.contains("expected `all` or `since-snapshot`"), "{error}");
}

#[test]
fn reports_are_stored_in_the_reporters_data_directory_unless_a_store_is_configured() {
    let node = |reports: &str| {
        let reporter =
            "[[node]]\nname = \"reporter-1\"\nid = 99\nrole = \"reporter\"\naddress = \"127.0.0.1:32099\"";
        let cluster = with(&format!("{reporter}\n{reports}"))?;
        Ok(cluster.reports_of(cluster.node("reporter-1").unwrap()))
    };
    let directory = |path: &str| Ok::<_, String>(Destination::Directory(path.into()));
    assert_eq!(node(""), directory("conf/data/reporter-1/reports"));
    assert_eq!(node("[reports]\nstore = \"/srv/reports\""), directory("/srv/reports"));
    let bucket = "s3://venue/reports".to_owned();
    assert_eq!(node("[reports]\nstore = \"s3://venue/reports\""), Ok(Destination::Url(bucket)));
    assert!(node("[reports]\nstore = \"\"").unwrap_err().contains("must be a directory"));
    assert!(node("[reports]\nrows = 5").unwrap_err().contains("rows must be between 100 and"));
    assert!(node("[reports]\nevery = \"1ms\"").unwrap_err().contains("between 100ms and 1h"));
}

#[test]
fn the_default_transport_is_multicast_and_aeron_needs_odd_groups() {
    assert_eq!(with("").unwrap().network.carrier, GroupTransport::Multicast);
    let over_aeron = |more: &str| with(&format!("[network]\ntransport = \"aeron\"\n{more}"));
    let GroupTransport::Aeron(aeron) = over_aeron("").unwrap().network.carrier else {
        panic!("Aeron is configured")
    };
    assert_eq!((aeron.term_length, aeron.poll_interval), (1 << 20, Nanos::from_micros(200)));
    for (more, expected) in [
        ("[network.aeron]\nterm_length = \"100KiB\"\n", "term_length must be a power of two"),
        ("[network.aeron]\nlook_every = \"1s\"\n", "look_every must be between"),
    ] {
        let error = over_aeron(more).unwrap_err();
        assert!(error.contains(expected), "{error}");
    }
    let even = default_text().replace("239.255.42.3:31003", "239.255.42.8:31003");
    assert!(parse(&even).is_ok(), "multicast takes any group");
    let error = parse(&format!("{even}\n[network]\ntransport = \"aeron\"\n")).unwrap_err();
    assert!(error.contains("line 11: 239.255.42.8:31003 cannot be carried by Aeron"), "{error}");
}

#[test]
fn every_stream_needs_a_group_of_its_own() {
    let groups = ["239.255.42.1:31001", "239.255.42.2:31002", "239.255.42.3:31003"];
    for (stream, group) in
        [("acks", "239.255.42.4:31004"), ("control", "239.255.42.5:31005"), ("engines", "239.255.42.6:31006")]
    {
        for taken in groups {
            let error = rejection(group, taken);
            assert!(error.contains(&format!("{taken} carries another stream already")), "{error}");
        }
        let error = rejection(&format!("{stream} = \"{group}\"\n"), "");
        assert!(error.contains(&format!("missing field `{stream}`")), "{error}");
    }
}

#[test]
fn omitted_rings_adapt_to_the_given_ones_and_the_deep_window_waits_for_rules_11() {
    let cases = [
        ("", [65_536, 131_072, 65_536, 65_536, 4_096, 32_768]),
        ("reorder = 8192", [65_536, 131_072, 65_536, 8_192, 4_096, 4_096]),
        ("events = 1024", [65_536, 1_024, 65_536, 1_024, 512, 512]),
        ("engine = 32768", [65_536, 131_072, 32_768, 65_536, 4_096, 16_384]),
        ("reorder = 262144", [262_144, 262_144, 65_536, 262_144, 4_096, 32_768]),
        ("uncommitted = 100000", [131_072, 131_072, 131_072, 131_072, 100_000, 100_000]),
    ];
    for (given, expected) in cases {
        let rings = with(&format!("[rings]\n{given}\n")).unwrap().rings;
        let [before, since] = [10, 11].map(|rules| rings.uncommitted.under(wire::Rules(rules)));
        assert_eq!(
            [rings.sequenced, rings.events, rings.engine, rings.reorder, before, since],
            expected,
            "{given}"
        );
    }
}

#[test]
fn every_ring_of_frames_or_events_must_hold_more_than_the_uncommitted_frames() {
    for ring in ["sequenced", "events", "engine", "reorder"] {
        let error = with(&format!("[rings]\nuncommitted = 4096\n{ring} = 4096\n")).unwrap_err();
        let line = default_text().lines().count() + 4;
        let expected = format!("line {line}: ring \"{ring}\" (4096) must be longer than the 4096 frames");
        assert!(error.contains(&expected), "expected {expected:?} in: {error}");
    }
    let error = with("[rings]\nuncommitted = 0\n").unwrap_err();
    assert!(error.contains("uncommitted must be between 1 and 1048576, not 0"), "{error}");
    assert!(with("[rings]\nuncommitted = 4095\nreorder = 4096\ncommands = 64\n").is_ok());
}

#[test]
fn failover_must_be_at_least_four_heartbeats_of_the_sequencer() {
    let head = default_text().lines().count() + 1;
    for (key, value) in [("lead", "63ms"), ("heartbeat", "63ms")] {
        let error = with(&format!("[timing]\n{key} = \"{value}\"\nfailover = \"250ms\"\n")).unwrap_err();
        let expected = format!("line {}: failover must be at least 4 times {key}", head + 3);
        assert!(error.contains(&expected), "expected {expected:?} in: {error}");
    }
    let cluster = with("[timing]\nlead = \"62ms\"\nheartbeat = \"62ms\"\nfailover = \"248ms\"\n").unwrap();
    assert_eq!(cluster.timing.failover.0, 248_000_000);
    for key in ["lead", "failover", "grant", "election"] {
        let error = with(&format!("[timing]\n{key} = \"61s\"\n")).unwrap_err();
        assert!(error.contains(&format!("line {}: timing \"{key}\" must be between", head + 2)), "{error}");
    }
}

#[test]
fn new_orders_are_halted_while_engines_differ_unless_follow_is_configured() {
    assert_eq!(with("").unwrap().divergence, Divergence::Halt);
    assert_eq!(with("[engine]\ndivergence = \"halt\"\n").unwrap().divergence, Divergence::Halt);
    assert_eq!(with("[engine]\ndivergence = \"follow\"\n").unwrap().divergence, Divergence::Follow);
    let error = with("[engine]\ndivergence = \"ignore\"\n").unwrap_err();
    assert!(error.contains("`halt` or `follow`"), "{error}");
}

#[test]
fn durability_is_either_written_or_synced() {
    let cluster = with("[log]\ndurability = \"written\"\n").unwrap();
    assert_eq!(cluster.log.durability, Durability::Written);
    let error = with("[log]\ndurability = \"hoped\"\n").unwrap_err();
    assert!(error.contains("unknown variant `hoped`, expected `written` or `synced`"), "{error}");
}

#[test]
fn without_an_interface_each_node_uses_that_of_its_own_address() {
    let spread = default_text().replace("127.0.0.1:31014", "10.0.0.4:31014");
    let interface = |text: &str, name: &str| {
        let cluster = parse(text).unwrap();
        cluster.socket_options(cluster.node(name).unwrap()).interface
    };
    assert_eq!(interface(&spread, "logger-1"), Ipv4Addr::new(10, 0, 0, 4));
    assert_eq!(interface(&spread, "engine-1"), Ipv4Addr::LOCALHOST);
    let configured = format!("{spread}\n[network]\ninterface = \"10.0.0.9\"\n");
    assert_eq!(interface(&configured, "logger-1"), Ipv4Addr::new(10, 0, 0, 9));
}

#[test]
fn a_console_uses_the_given_interface_then_the_configured_one_then_that_of_the_nodes() {
    let asked = Ipv4Addr::new(10, 0, 0, 7);
    let together = default_text();
    let spread = together.replace("127.0.0.1:31014", "10.0.0.4:31014");
    let configured = format!("{spread}\n[network]\ninterface = \"10.0.0.9\"\n");
    let interface = |text: &str, asked| parse(text).unwrap().console_options(asked).interface;
    assert_eq!(interface(&configured, Some(asked)), asked);
    assert_eq!(interface(&configured, None), Ipv4Addr::new(10, 0, 0, 9));
    assert_eq!(interface(&together, None), Ipv4Addr::LOCALHOST);
    assert_eq!(interface(&spread, None), Ipv4Addr::UNSPECIFIED);
}

#[test]
fn real_time_threads_that_never_sleep_need_cores_of_their_own() {
    let taken = with("[threads]\npriority = 10").unwrap();
    assert!(taken.nodes.iter().all(|node| node.thread(0).priority == 10));
    let spins = |more: &str| with(&format!("[threads]\nidle = \"spin\"\n{more}"));
    assert!(spins("").is_ok());
    let rejected = spins("priority = 10").expect_err("no other thread would run");
    assert!(rejected.contains("sequencer-1") && rejected.contains("pin = [..]"), "{rejected}");
    let rejected = with("[threads]\npriority = 100").expect_err("there is no such priority");
    assert!(rejected.contains("priority must be between 0"), "{rejected}");
}

#[test]
fn a_permission_that_needs_two_operators_is_reported_if_fewer_than_two_have_it() {
    let operator = |name: &str, more: &str| format!("[[operator]]\nname = \"{name}\"\n{more}\n");
    let good = format!("key = \"{}\"\nmay = [\"market\", \"nodes\"]", "0a".repeat(32));
    let cluster = with(&operator("anna", &good)).unwrap();
    assert_eq!(cluster.operators.entries[0].key, [10; 32]);
    assert!(cluster.operators.two.is_empty());
    let rejected = |more: &str| with(more).expect_err("it should have been refused");
    let twice = operator("anna", &good) + &operator("anna", &good);
    assert!(
        rejected(&twice).contains("operator \"anna\": another operator has that name"),
        "{}",
        rejected(&twice)
    );
    let short = operator("anna", "key = \"0a\"\nmay = [\"market\"]");
    assert!(rejected(&short).contains("64 hexadecimal digits"), "{}", rejected(&short));
    let idle = operator("anna", &good.replace("\"market\", \"nodes\"", ""));
    assert!(rejected(&idle).contains("at least one permission"), "{}", rejected(&idle));
    let alone = format!("{}[operators]\ntwo = [\"nodes\"]", operator("anna", &good));
    assert!(with(&alone).unwrap().operators.shortage().unwrap().contains("\"nodes\" needs two operators"));
    assert!(rejected("[operators]\ntwo = [\"nodes\"]").contains("there is no [[operator]]"));
    let with_ben = |entry: &str| with(&(operator("ben", entry) + &alone)).unwrap().operators.shortage();
    assert!(with_ben(&good).is_some(), "one key is one operator");
    assert_eq!(with_ben(&good.replace("0a", "0b")), None);
}

#[test]
fn the_clusters_key_must_be_in_a_file_that_other_users_cannot_read() {
    use std::os::unix::fs::PermissionsExt as _;
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("cluster.key");
    let section = format!("[network]\nkey = \"{}\"", path.display());
    assert!(with(&section).expect_err("there is no such file").contains("cannot read"));
    std::fs::write(&path, "0a".repeat(32)).unwrap();
    std::fs::set_permissions(&path, std::fs::Permissions::from_mode(0o644)).unwrap();
    assert!(with(&section).expect_err("other users may read it").contains("chmod o="));
    std::fs::set_permissions(&path, std::fs::Permissions::from_mode(0o640)).unwrap();
    let cluster = with(&section).unwrap();
    assert_eq!(cluster.network.key, Some(seal::Key::new([10; 32])));
    let longest = with("").unwrap().network.max_datagram;
    assert_eq!(cluster.network.max_datagram, longest - seal::SEAL_LEN, "each datagram has a seal");
    std::fs::write(&path, "a word that can be guessed").unwrap();
    assert!(with(&section).expect_err("that is no key").contains("64 hexadecimal digits"));
}

#[test]
fn datagrams_fit_ethernet_by_default_and_are_longer_on_the_loopback_interface() {
    let longest = |section: &str| with(section).unwrap().network.max_datagram;
    assert_eq!(longest(""), 16 << 10);
    assert_eq!(longest("[network]\ninterface = \"10.0.0.1\""), 1_472);
    assert_eq!(longest("[network]\nmax_datagram = \"9000B\""), 9_000);
}

#[test]
fn a_datagram_size_with_which_no_stream_would_open_is_rejected() {
    assert_eq!(with("[network]\nmax_datagram = \"63000B\"").unwrap().network.max_datagram, 63_000);
    assert!(with("[network]\nmax_datagram = \"63001B\"").unwrap_err().contains("use 63000B or less"));
}

#[test]
fn a_publisher_needs_multicast_groups_that_carry_no_other_stream() {
    let publisher = |name: &str, id: u16, more: &str| {
        format!(
            "[[node]]\nname = \"{name}\"\nid = {id}\nrole = \"publisher\"\nfeed_format = \"wide\"\naddress = \"127.0.0.1:{}\"\n{more}\n",
            32_000 + id
        )
    };
    let one = publisher("one", 101, "feed = \"239.255.43.1:32201\"\ndepth = \"239.255.43.2:32202\"");
    let cluster = with(&one).unwrap();
    let node = cluster.node("one").unwrap();
    assert_eq!((node.role, node.levels), (Role::Publisher, 5));
    for (more, reason) in [
        ("", "feed = \"group:port\" belongs to every publisher"),
        ("feed = \"127.0.0.1:32203\"", "127.0.0.1:32203 is not a multicast group"),
        ("feed = \"239.255.42.3:31003\"", "239.255.42.3:31003 carries another stream already"),
        ("feed = \"239.255.43.3:32203\"\ndepth = \"239.255.43.3:32203\"", "carries another stream already"),
        (
            "feed = \"239.255.43.2:32202\"",
            "nodes \"one\" and \"other\" publish in the same group 239.255.43.2:32202",
        ),
        ("feed = \"239.255.43.3:32203\"\nlevels = 9", "levels to those with a depth"),
        (
            "feed = \"239.255.43.3:32203\"\ndepth = \"239.255.43.4:32204\"\nlevels = 0",
            "levels must be between 1 and 100",
        ),
    ] {
        let more = format!("{one}\n{}", publisher("other", 102, more));
        let rejected = with(&more).unwrap_err();
        assert!(rejected.contains(reason) && rejected.contains(&last_node(&more)), "{rejected}");
    }
    let gateway =
        rejection("fix = \"127.0.0.1:9878\"", "fix = \"127.0.0.1:9878\"\nfeed = \"239.255.43.1:32201\"");
    assert!(gateway.contains("publishers only"), "{gateway}");
}

/// The default cluster with a web node that has these keys.
fn with_web(fields: &str, section: &str) -> Result<Configuration, String> {
    let node = "[[node]]\nname = \"web-1\"\nid = 200\nrole = \"web\"\naddress = \"127.0.0.1:32500\"\n";
    with(&format!("{node}{fields}\n{section}"))
}

#[test]
fn a_web_node_needs_a_public_address_or_one_for_api_keys() {
    let api = "api = \"127.0.0.1:8081\"\nkeys = \"web.keys\"";
    let cluster = with_web(&format!("http = \"127.0.0.1:8080\"\n{api}"), "").unwrap();
    let node = cluster.node("web-1").unwrap();
    assert_eq!(node.keys.as_deref(), Some(Path::new("conf/web.keys")));
    assert!(with_web(api, "[web]\ndemo = true\norigins = [\"https://desk.example\"]").is_ok());
    for (fields, section, why) in [
        ("", "", "http = \"address:port\" belongs to every web node"),
        ("api = \"127.0.0.1:8081\"", "", "api needs keys"),
        ("http = \"127.0.0.1:9878\"", "", "have the same address 127.0.0.1:9878"),
        ("http = \"0.0.0.0:8080\"", "[web]\ndemo = true", "must be 127.0.0.1"),
        ("http = \"127.0.0.1:8080\"", "[web]\norigins = [\"*\"]", "an origin is a scheme and a host"),
        ("http = \"127.0.0.1:8080\"", "[web]\nmax_rate = 0", "at least 1"),
        (api, "[web]\ngateway_ca = \"exchange.pem\"", "there is none"),
        (api, "[web]\ngateway_name = \"fix.exchange.example\"", "gateway_name needs gateway_ca"),
    ] {
        let error = with_web(fields, section).unwrap_err();
        assert!(error.contains(why), "{why:?} is not in {error}");
    }
}

#[test]
fn byte_order_marks_line_ends_and_blanks_change_nothing() {
    let clean = format!("{:?}", parse(&default_text()).unwrap());
    let text = default_text();
    for (how, saved) in [
        ("a byte order mark", format!("\u{feff}{text}")),
        ("line ends of Windows", text.replace('\n', "\r\n")),
        (
            "blanks behind symbols, names and codes",
            text.replace("\"AMZN\"", "\"AMZN \"")
                .replace("\"Client One\"", "\" Client One\\t\"")
                .replace("\"USD\"", "\"USD \""),
        ),
        (
            "blanks behind CompIDs and times",
            text.replace("\"CLIENT1\"", "\"CLIENT1 \"").replace("\"demo\"", "\"demo  \""),
        ),
        ("no line end behind the last line", text.trim_end().to_owned()),
        ("carriage returns alone", text.replace('\n', "\r")),
        ("no-break spaces in names", text.replace("\"Client One\"", "\"Client\u{a0}One\"")),
    ] {
        assert_ne!(saved, text, "{how}");
        assert_eq!(format!("{:?}", parse(&saved).unwrap()), clean, "{how}");
    }
}

#[test]
fn a_path_may_begin_in_the_home_directory() {
    let home = std::env::var("HOME").unwrap();
    let text = default_text().replace("data = \"data\"", "data = \"~/exchange\"");
    assert_eq!(parse(&text).unwrap().data, Path::new(&home).join("exchange"));
    let text = default_text().replace("data = \"data\"", "data = \"~old\"");
    assert_eq!(parse(&text).unwrap().data, Path::new("conf/~old"));
}

#[test]
fn a_misspelt_word_is_refused_with_the_one_that_was_probably_meant() {
    for (from, to, hint) in [
        ("comp_id = \"CLIENT1\"", "compid = \"CLIENT1\"", "did you mean `comp_id`?"),
        ("[[session]]\nid = 1\n", "[[sesion]]\nid = 1\n", "did you mean `session`?"),
        ("data = \"data\"", "dta = \"data\"", "did you mean `data`?"),
        ("role = \"logger\"", "role = \"looger\"", "did you mean `logger`?"),
        ("name = \"demo\"", "name = \u{201c}demo\u{201d}", "write \" instead of \u{201c}"),
        ("name = \"demo\"", "name =\u{a0}\"demo\"", "no-break space"),
        ("[cluster]", "```toml\n[cluster]", "take this line out"),
        ("id = 1\nrole", "id = \"1\"\nrole", "write the number without quotation marks"),
        (
            "symbol = \"AMZN\"\nprice",
            "symbol = \"ZÜRI\"\nprice",
            "the symbol holds \"Ü\": only ASCII is allowed",
        ),
        (
            "name = \"Client One\"",
            "name = \"Kundin Müller & Co\"",
            "the name holds \"ü\": only ASCII is allowed",
        ),
        (
            "comp_id = \"CLIENT1\"",
            "comp_id = \"MÜLLER\"",
            "session \"MÜLLER\": a CompID must have 1 to 32 printable ASCII characters",
        ),
    ] {
        let error = rejection(from, to);
        assert!(error.contains(hint), "expected {hint:?} in: {error}");
        assert!(error.contains("line "), "{error}");
    }
}

#[test]
fn a_file_in_another_encoding_is_refused_with_the_remedy() {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("cluster.toml");
    let utf16: Vec<u8> = "\u{feff}[cluster]".encode_utf16().flat_map(u16::to_le_bytes).collect();
    for (bytes, why) in [
        (utf16, "it is saved as UTF-16; save the file as UTF-8"),
        (b"[cluster]\nname = \"Z\xfcrich\"".to_vec(), "line 2 holds a character of another encoding"),
    ] {
        std::fs::write(&file, bytes).unwrap();
        let error = Configuration::load(&file).unwrap_err().to_string();
        assert!(error.contains(why), "expected {why:?} in: {error}");
    }
}

#[test]
fn clients_are_listened_for_in_either_family_and_names_become_addresses() {
    let gateway = |fix: &str| {
        let text = default_text().replace("fix = \"127.0.0.1:9878\"", &format!("fix = \"{fix}\""));
        parse(&text)
            .map(|cluster| cluster.nodes.iter().find(|node| node.role == Role::Gateway).unwrap().clone())
    };
    for (written, listener, ipv4) in [
        ("[::1]:9878", "[::1]:9878", None),
        ("[::]:9878", "[::]:9878", Some("0.0.0.0:9878")),
        ("localhost:9878", "127.0.0.1:9878", Some("127.0.0.1:9878")),
    ] {
        let node = gateway(written).unwrap();
        assert_eq!(node.listeners.fix, Some(listener.parse().unwrap()), "{written}");
        assert_eq!(node.fix, ipv4.map(|address| address.parse().unwrap()), "{written}");
    }
    let all = gateway("[::]:9878").unwrap();
    assert_eq!(all.reachable(all.listeners.fix.unwrap()), "127.0.0.1:9878".parse().unwrap());
    for (written, reason) in [("::1:9878", "[::1:9878]:8080"), ("127.0.0.1", "no port")] {
        let rejected = gateway(written).unwrap_err();
        assert!(rejected.contains(reason) && rejected.contains("line "), "{rejected}");
    }
}

#[test]
fn the_clusters_own_addresses_are_ipv4_and_mean_the_same_on_every_host() {
    let sequencer = |address: &str| default_text().replace("127.0.0.1:31011", address);
    assert!(parse(&sequencer("localhost:31011")).is_ok());
    let rejected = parse(&sequencer("[::1]:31011")).unwrap_err();
    assert!(
        rejected.contains("node \"sequencer-1\": address:") && rejected.contains("IPv4 multicast"),
        "{rejected}"
    );
    let elsewhere = sequencer("localhost:31011").replace("127.0.0.1:31014", "10.0.0.4:31014");
    let rejected = parse(&elsewhere).unwrap_err();
    assert!(rejected.contains("other hosts do not reach"), "{rejected}");
}

#[test]
fn a_publisher_may_have_a_wide_feed_and_addresses_for_fix() {
    let node = |role: &str, fields: &str| {
        with(&format!(
            "[[node]]\nname = \"p\"\nid = 77\nrole = \"{role}\"\naddress = \"127.0.0.1:31777\"\n{fields}"
        ))
    };
    let publisher = |fields: &str| {
        node("publisher", &format!("feed = \"239.255.42.77:31077\"\nfeed_format = \"wide\"\n{fields}"))
    };
    let cluster = publisher("market_fix = \"[::]:9880\"").unwrap();
    let settings = cluster.node("p").unwrap().publisher;
    assert_eq!(settings.feed_format, node::configuration::FeedFormat::Wide);
    assert_eq!((settings.market_fix, settings.market_fix_tls), ("[::]:9880".parse().ok(), None));
    for (rejected, why) in [
        (node("publisher", "feed_format = \"long\""), "`itch` or `wide`"),
        (publisher("market_fix = \"127.0.0.1:0\""), "need a port each"),
        (publisher("market_fix = \"127.0.0.1:31777\""), "need a port each"),
        (publisher("market_fix = \"127.0.0.1:9878\""), "have the same address 127.0.0.1:9878"),
        (publisher("market_fix_tls = \"127.0.0.1:9880\""), "needs a section [fix.tls]"),
        (node("reporter", "market_fix = \"127.0.0.1:9880\""), "belong to publishers only"),
    ] {
        let error = rejected.unwrap_err();
        assert!(error.contains(why), "{error}");
    }
}

#[test]
fn the_maximum_age_of_an_order_follows_the_failover_timeout_unless_it_is_given() {
    let limit =
        |timing: &str| with(&format!("[timing]\n{timing}")).map(|cluster| cluster.timing.max_order_age);
    assert_eq!(limit(""), Ok(Nanos::from_millis(2_000)));
    assert_eq!(limit("failover = \"1s\""), Ok(Nanos::from_millis(5_000)));
    assert_eq!(limit("max_order_age = \"300ms\""), Ok(Nanos::from_millis(300)));
    assert!(limit("max_order_age = \"1ms\"").unwrap_err().contains("max_order_age must be at least 10ms"));
}

#[test]
fn a_misspelt_key_of_the_exchange_is_named_with_its_line_and_the_right_spelling() {
    for (more, right) in [
        ("[web]\nmax_key_rat = 5", "max_key_rate"),
        ("[ids]\nmemry = \"2MiB\"", "memory"),
        ("[[instrumnt]]", "instrument"),
    ] {
        let line = format!("{}\n{more}", default_text()).lines().count();
        let error = with(more).unwrap_err();
        assert!(
            error.contains(&format!("line {line}")) && error.contains(&format!("did you mean `{right}`?")),
            "{error}"
        );
    }
}

#[test]
fn a_change_of_the_venue_leaves_the_clones_of_the_configuration_alone() {
    let original = with("").unwrap();
    let mut changed = original.clone();
    changed.venue_mut().instruments.clear();
    assert!(changed.venue().instruments.is_empty() && !original.venue().instruments.is_empty());
}
