//! A configuration that changes during operation: `lockstep check` names contradictions to the log, and new entries take effect.

use crate::support;
use crate::support::client::{Client, value};
use crate::support::{Cluster, binaries};
use exchange_config::ExchangeConfiguration as _;
use launcher::{LocalCluster, LocalPlan};
use node::{Configuration, Shutdown};
use std::path::Path;
use std::process::{Command, Output};
use test_support::wait;

/// Long enough that a slow node on a busy test machine does not count as failed.
const TIMING: &str = "[timing]\nfailover = \"600ms\"\ntakeover = \"400ms\"\nstatus = \"20ms\"\n";
/// A member that joins later.
const NEW_MEMBER: &str = r#"
[[participant]]
id = 50
name = "New member"
self_trade = "allow"

[[account]]
id = 50
participant = 50
money = [{ currency = "USD", amount = "100000" }]

[[session]]
id = 50
comp_id = "NEWCOMER"
participant = 50
"#;

fn check(config: &Path) -> Output {
    Command::new(support::lockstep()).args(["check", "--config"]).arg(config).output().unwrap()
}

fn text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

#[test]
fn a_new_member_trades_after_a_restart_and_swapped_session_ids_are_reported() {
    let running = Cluster::start(&LocalPlan { more: TIMING.to_owned(), ..LocalPlan::default() });
    let path = running.cluster.configuration().path.clone();
    // The loggers store events a moment after clients have received them.
    wait::until("the log defines what the configuration says", || {
        let same = check(&path);
        same.status.success() && text(&same.stdout).contains("says the same as the log")
    });

    // The ids of two members are swapped.
    let original = std::fs::read_to_string(&path).unwrap();
    let with_id = |text: &str, id: u32, comp_id: &str, other: u32| {
        let (from, to) =
            (format!("id = {id}\ncomp_id = \"{comp_id}\""), format!("id = {other}\ncomp_id = \"{comp_id}\""));
        assert!(text.contains(&from), "{from}");
        text.replace(&from, &to)
    };
    let swapped = with_id(&with_id(&original, 1, "CLIENT1", 2), 2, "CLIENT2", 1);
    let other = path.with_file_name("swapped.toml");
    std::fs::write(&other, swapped).unwrap();
    let refused = check(&other);
    assert!(!refused.status.success(), "{refused:?}");
    let output = text(&refused.stdout);
    assert!(
        output.contains("[[session]] \"CLIENT1\": id = 2")
            && output.contains("[[session]] \"CLIENT2\": id = 1"),
        "{output}"
    );
    assert!(
        !output.contains("CLIENT3") && text(&refused.stderr).contains("contradicts the log (2 times)"),
        "{refused:?}"
    );

    let name = format!("name = \"{}\"", running.cluster.configuration().name);
    std::fs::write(&other, original.replacen(&name, "name = \"renamed\"", 1)).unwrap();
    let renamed = check(&other);
    assert!(!renamed.status.success() && text(&renamed.stderr).contains("another name"), "{renamed:?}");

    // A new member.
    std::fs::write(&path, original + NEW_MEMBER).unwrap();
    let new = check(&path);
    assert!(new.status.success(), "{new:?}");
    for entry in ["[[participant]] \"New member\"", "[[account]] 50", "[[session]] \"NEWCOMER\""] {
        assert!(text(&new.stdout).contains(entry), "{new:?}");
    }
    let directory = running.stop_and_leave();
    let mut cluster = LocalCluster::start(Configuration::load(&path).unwrap(), binaries()).unwrap();
    cluster.wait_until_ready(&Shutdown::default()).unwrap();
    let gateway = cluster.configuration().nodes.iter().find_map(|node| node.fix).unwrap();
    let mut client = Client::log_on_as("NEWCOMER", Box::new(Client::connect(gateway)));
    let answer = client.order_until("first", |answer| value(answer, 150) == "0");
    assert_eq!(value(&answer, 1), "50", "it trades for its own account: {answer}");
    cluster.stop().unwrap();
    drop(directory);
}

#[test]
fn a_drop_copy_follows_the_file_after_define() {
    let copy =
        |sources: &str| format!("[[session]]\nid = 60\ncomp_id = \"COPY\"\ndrop_copy = {{ {sources} }}\n");
    let more = format!("{TIMING}{}", copy("participants = [1]"));
    let running = Cluster::start(&LocalPlan { more, ..LocalPlan::of(launcher::Shape::Development) });
    let path = running.cluster.configuration().path.clone();
    let original = std::fs::read_to_string(&path).unwrap();
    std::fs::write(&path, original.replace(&copy("participants = [1]"), &copy("participants = [2]")))
        .unwrap();
    assert!(text(&check(&path).stdout).contains("its drop_copy differs"));
    for _ in 0..2 {
        running
            .cluster
            .console(&["define", "--session", "COPY", "--by", "anna", "--why", "test", "--yes"])
            .unwrap();
    }
    assert!(text(&check(&path).stdout).contains("says the same as the log"));

    let log_on = |comp_id| Client::log_on_as(comp_id, Box::new(Client::connect(running.fix_addresses()[0])));
    let mut reader = log_on("COPY");
    for member in ["CLIENT1", "CLIENT2"] {
        log_on(member).order_until(member, |answer| value(answer, 150) == "0");
    }
    let first = reader.take_message(|message| message.contains("|35=8|"));
    assert_eq!(value(&first, 115), "CLIENT2", "{first}");
    running.stop();
}
