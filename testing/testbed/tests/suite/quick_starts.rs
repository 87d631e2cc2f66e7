//! The pages that begin with `lockstep up` are run as a reader pastes them, and must print what they show.
//!
//! It needs `bash`, `curl`, `jq` and `python3`; without them it is skipped.

use crate::manual::{Page, line_shape, repository};
use crate::support;
use crate::support::marketplace::Process;
use rustix::process::{Pid, Signal, kill_process};
use std::collections::BTreeSet;
use std::process::Command;
use test_support::ports::free_address;
use test_support::skip::{has, needs};
use test_support::wait;

const PAGES: [&str; 9] = [
    "docs/start/trade.md",
    "docs/start/move-money.md",
    "docs/start/predict.md",
    "docs/start/take-a-payment.md",
    "docs/guides/administration.md",
    "docs/guides/election.md",
    "docs/guides/import.md",
    "docs/guides/bot.md",
    "docs/guides/fix-client.md",
];
/// Any command that fails ends the test. Background jobs end with the shell.
const PRELUDE: &str = r#"
set -eo pipefail
trap 'kill $(jobs -p) 2> /dev/null || true' EXIT
curl() { command curl --silent --show-error "$@"; }
"#;
/// Seconds that the whole section may take. It only ends a run that hangs.
const TIMEOUT: &str = "300";

fn has_tools() -> bool {
    let packages = "the Python client's dependencies (pip install aiohttp urllib3 websockets)";
    support::has_tools_of_manual()
        && has(needs::JQ, "jq", &["--version"])
        && has(packages, "python3", &["-c", "import aiohttp, urllib3, websockets"])
}

/// Runs `lockstep up` in an empty folder, and the script in a second terminal there. Returns what that prints.
fn run_beside_cluster(script: &str) -> String {
    run_in(&tempfile::tempdir().unwrap(), script)
}

fn run_in(directory: &tempfile::TempDir, script: &str) -> String {
    let read = |name: &str| std::fs::read_to_string(directory.path().join(name)).unwrap_or_default();
    for folder in ["docs", "examples"].into_iter().filter(|name| !directory.path().join(name).exists()) {
        std::os::unix::fs::symlink(repository().join(folder), directory.path().join(folder)).unwrap();
    }
    // A page may start the cluster twice, and the first start's output must not count for the second.
    for log in ["up.log", "shell.log"] {
        std::fs::write(directory.path().join(log), "").unwrap();
    }
    let mut up = Command::new(support::lockstep());
    let mut cluster = Process::start(up.arg("up").current_dir(directory), &directory.path().join("up.log"));
    wait::until("the cluster is up", || read("up.log").contains("lockstep load"));
    let printed = read("up.log");
    let variables = printed.lines().find(|line| line.trim_start().starts_with("export ")).unwrap();

    let path = format!("{}:{}", support::binaries().display(), std::env::var("PATH").unwrap());
    let mut shell = Command::new("timeout");
    shell.args([TIMEOUT, "bash", "-c", &format!("{variables}{PRELUDE}{script}")]);
    shell.env("PYTHONPATH", repository().join("clients/python"));
    shell.env("PATH", path).env("PYTHONDONTWRITEBYTECODE", "1").current_dir(directory);
    let status = Process::start(&mut shell, &directory.path().join("shell.log")).0.wait().unwrap();
    kill_process(Pid::from_child(&cluster.0), Signal::INT).unwrap();
    assert!(cluster.0.wait().unwrap().success(), "{}", read("up.log"));
    let printed = read("shell.log");
    assert!(status.success(), "{status}\n{printed}\n{}", read("payments.log"));
    printed
}

fn follow(name: &str) {
    // That one is for the first terminal.
    let script: String = blocks_of(name, "sh").into_iter().filter(|text| text != "lockstep up\n").collect();
    // Other tests run at the same time, so the ports are not the usual ones, and answers take longer.
    let script = script
        .replace("127.0.0.1:8095", &free_address().to_string())
        .replace("127.0.0.1:8096", &free_address().to_string())
        .replace("--seconds 2 ", "--seconds 8 ");
    assert_prints_samples(name, &run_beside_cluster(&script));
}

fn assert_prints_samples(name: &str, printed: &str) {
    // Ids and dates differ from the samples, amounts do not.
    let shape = |line: &str| {
        let is_amount = |word: &str| word.contains('.') && !word.contains(':');
        let words = line
            .split_whitespace()
            .map(|word| if is_amount(word) { word.to_owned() } else { line_shape(word) });
        words.collect::<Vec<_>>()
    };
    let real: BTreeSet<_> = printed.lines().map(shape).collect();
    let blocks = blocks_of(name, "text");
    let samples: Vec<_> = blocks.iter().flat_map(|block| block.lines()).collect();
    assert!(!samples.is_empty(), "{name} shows no output");
    for line in samples {
        assert!(real.contains(&shape(line)), "{name}: nothing prints {line:?}:\n{printed}");
    }
}

fn blocks_of(page: &str, language: &str) -> Vec<String> {
    let blocks = Page::read(page).blocks.into_iter();
    blocks.filter(|block| block.language == language).map(|block| block.text).collect()
}

/// `wallet_writes` checks their balances.
fn follow_ledger_recipes() {
    let page = "docs/guides/ledger-recipes.md";
    let (mut script, steps) = (blocks_of(page, "sh").concat(), blocks_of(page, "http").join("\n"));
    // A reader pastes the first request later than the web node learns of the key.
    script += "until curl -f \"$API/v1/account\" -H \"Authorization: Bearer $key\"; do sleep 0.1; done\n";
    for step in steps.split("\n\n") {
        let (request, _) = step.strip_prefix("POST ").unwrap().split_once("\n=> ").unwrap();
        let (path, body) = request.split_once(' ').unwrap_or((request, ""));
        script += &format!("POST {path} '{body}'\n");
    }
    let statuses =
        |text: &str| text.split("\n=> ").skip(1).map(|rest| rest[..3].to_owned()).collect::<Vec<_>>();
    let printed = run_beside_cluster(&script);
    assert_eq!(statuses(&printed), statuses(&steps), "{printed}");
}

/// The guide stops the cluster for its restore.
fn follow_closing() {
    let (page, directory) = ("docs/guides/closing.md", tempfile::tempdir().unwrap());
    let script = blocks_of(page, "sh").concat();
    let (before, rest) = script.split_once("lockstep restore ").unwrap();
    let (options, after) = rest.split_once("\nlockstep up\n").unwrap();
    let printed = run_in(&directory, before);
    let mut restore = Command::new(support::lockstep());
    let restored = restore.arg("restore").args(options.split(' ')).current_dir(&directory).output().unwrap();
    assert!(restored.status.success(), "{restored:?}");
    assert_prints_samples(page, &(printed + &*run_in(&directory, after)));
}

fn follow_market_data() {
    let (page, directory) = ("docs/reference/market-data.md", tempfile::tempdir().unwrap());
    let address = free_address().to_string();
    let block = |language, word| {
        let found = blocks_of(page, language).into_iter().find(|text| text.contains(word));
        found.unwrap().trim().replace("127.0.0.1:31023", &address)
    };
    assert!(
        Command::new(support::lockstep()).arg("init").current_dir(&directory).status().unwrap().success()
    );
    let file = directory.path().join("cluster.toml");
    std::fs::write(&file, std::fs::read_to_string(&file).unwrap() + &*block("toml", "publisher-1")).unwrap();
    let load = block("sh", "lockstep load").replace('#', "> load.log & #");
    let printed = run_in(
        &directory,
        &format!(
            "lockstep status --until settled --patience 120\n{load}\n{} --messages 200",
            block("sh", "listen.py")
        ),
    );
    assert!(printed.contains("AMZN"), "{printed}");
}

fn the_first_screen_fits_a_small_terminal() {
    let directory = tempfile::tempdir().unwrap();
    let (screen, mut terminal) = (directory.path().join("screen"), Command::new("python3"));
    let script = "
import os, pty, sys
child, terminal = pty.fork()
if not child: os.execv(sys.argv[1], ['lockstep', 'up'])
shown = b''
while b'its nodes.' not in shown: shown += os.read(terminal, 4096)
os.write(terminal, b'\\x03')
sys.stdout.buffer.write(shown)
sys.exit(os.waitpid(child, 0)[1] != 0)";
    terminal.args(["-c", script]).arg(support::lockstep()).current_dir(&directory);
    let status = Process::start(&mut terminal, &screen).0.wait().unwrap();
    let shown = std::fs::read_to_string(screen).unwrap();
    let rows: usize = shown.lines().map(|line| line.len().div_ceil(80).max(1)).sum();
    assert!(
        status.success() && rows < 24 && shown.contains("export ") && !shown.contains("\x1b[2J"),
        "{rows}: {shown}"
    );
}

#[test]
fn bash_completes_commands() {
    if has_tools() {
        let script = r#"source <("$0" completions bash); COMP_WORDS=(lockstep bal) COMP_CWORD=1; _lockstep lockstep bal lockstep; echo "${COMPREPLY[@]}""#;
        let done = Command::new("bash").args(["-c", script]).arg(support::lockstep()).output().unwrap();
        assert_eq!(String::from_utf8_lossy(&done.stdout), "balance\n");
    }
}

/// One after the other, since each `lockstep up` takes the first ports that are free.
#[test]
fn each_quick_start_works_from_an_empty_folder() {
    if has_tools() {
        PAGES.into_iter().for_each(follow);
        follow_ledger_recipes();
        follow_closing();
        follow_market_data();
        the_first_screen_fits_a_small_terminal();
    }
}
