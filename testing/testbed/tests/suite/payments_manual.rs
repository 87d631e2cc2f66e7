//! The section "Try it" of docs/PAYMENTS.md is run as a reader pastes it, from `lockstep up` to a reconciled statement; and so is
//! the first customer of docs/ADMIN.md.
//!
//! It needs `bash`, `curl` and `jq`; without them it is skipped.
#![allow(clippy::print_stderr, reason = "why a test was skipped must be seen")]

use crate::manual::{Page, line_shape, repository};
use crate::support;
use crate::support::client::wait_until;
use crate::support::marketplace::{Process, free_address};
use node::Clock;
use rustix::process::{Pid, Signal, kill_process};
use std::collections::BTreeSet;
use std::process::Command;

const PAGE: &str = "docs/PAYMENTS.md";
/// Any command that fails ends the test, and so does a rejected request. Background jobs end with the shell.
const PRELUDE: &str = r#"
set -eo pipefail
trap 'kill $(jobs -p) 2> /dev/null || true' EXIT
curl() { command curl --fail-with-body --silent --show-error "$@"; }
"#;
/// Seconds that the whole section may take. It only ends a run that hangs.
const TIMEOUT: &str = "300";

fn has_tools() -> bool {
    for program in ["bash", "curl", "jq"] {
        if let Err(error) = Command::new(program).arg("--version").output() {
            eprintln!("skipped: the commands of the manual need {program}, which does not start ({error})");
            return false;
        }
    }
    true
}

/// Runs `lockstep up` in an empty folder, and the script in a second terminal there. Returns what that prints.
fn run_beside_cluster(script: &str) -> String {
    let directory = tempfile::tempdir().unwrap();
    let read = |name: &str| std::fs::read_to_string(directory.path().join(name)).unwrap_or_default();
    let mut up = Command::new(support::lockstep());
    let mut cluster = Process::start(up.arg("up").current_dir(&directory), &directory.path().join("up.log"));
    wait_until(Clock::start(), "the cluster is up", || read("up.log").contains("lockstep load"));
    let printed = read("up.log");
    let variables = printed.lines().find(|line| line.trim_start().starts_with("export ")).unwrap();

    let path = format!("{}:{}", support::binaries().display(), std::env::var("PATH").unwrap());
    let mut shell = Command::new("timeout");
    shell.args([TIMEOUT, "bash", "-c", &format!("{variables}{PRELUDE}{script}")]);
    shell.env("PATH", path).current_dir(&directory);
    let status = Process::start(&mut shell, &directory.path().join("shell.log")).0.wait().unwrap();
    kill_process(Pid::from_child(&cluster.0), Signal::INT).unwrap();
    assert!(cluster.0.wait().unwrap().success(), "{}", read("up.log"));
    let printed = read("shell.log");
    assert!(status.success(), "{status}\n{printed}\n{}", read("payments.log"));
    printed
}

#[test]
fn a_reader_gets_from_an_empty_folder_to_the_order_of_a_new_customer() {
    if has_tools() {
        let printed = run_beside_cluster(&Page::read("docs/ADMIN.md").blocks[0].text);
        assert!(printed.contains(r#""status":"new","account":"users:4711""#), "{printed}");
    }
}

#[test]
fn a_reader_gets_from_an_empty_folder_to_a_paid_seller_and_a_reconciled_statement() {
    if !has_tools() {
        return;
    }
    let text = std::fs::read_to_string(repository().join(PAGE)).unwrap();
    let headings: Vec<_> = (1..).zip(text.lines()).filter(|(_, line)| line.starts_with("## ")).collect();
    let section = headings.windows(2).find(|pair| pair[0].1 == "## Try it").unwrap();
    let mut blocks = Page::read(PAGE).blocks;
    blocks.retain(|block| (section[0].0..section[1].0).contains(&block.line));
    let mut commands = blocks.iter().filter(|block| block.language == "sh").map(|block| block.text.as_str());

    // The first terminal.
    assert_eq!(commands.next(), Some("lockstep up\n"));
    // The second one. Other tests run at the same time, so the ports are not the usual ones.
    let script = commands
        .collect::<String>()
        .replace("127.0.0.1:8095", &free_address().to_string())
        .replace("127.0.0.1:8096", &free_address().to_string());
    let printed = run_beside_cluster(&script);

    // Ids and dates differ from the samples, amounts do not.
    let shape = |line: &str| {
        let is_amount = |word: &str| word.contains('.') && !word.contains(':');
        let words = line
            .split_whitespace()
            .map(|word| if is_amount(word) { word.to_owned() } else { line_shape(word) });
        words.collect::<Vec<_>>()
    };
    let real: BTreeSet<_> = printed.lines().map(shape).collect();
    let samples: Vec<_> =
        blocks.iter().filter(|block| block.language == "text").flat_map(|block| block.text.lines()).collect();
    assert!(
        samples.iter().any(|line| line.contains("PAID"))
            && samples.iter().any(|line| line.contains("0 to look at"))
    );
    for line in samples {
        assert!(real.contains(&shape(line)), "nothing prints {line:?}:\n{printed}");
    }
}
