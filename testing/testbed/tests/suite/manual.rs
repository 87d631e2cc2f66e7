//! The manual is tried: every command line in it is one that our programs accept, and the blocks that a reader pastes into a shell work on
//! the cluster of `lockstep demo --keep`.
//!
//! The second test needs `bash`, `curl` and `python3`; without them it is skipped.

use crate::support;
use crate::support::web::HttpClient;
use exchange_config::ExchangeConfiguration as _;
use node::Configuration;
use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;
use std::collections::BTreeSet;
use std::io::{BufRead as _, BufReader};
use std::path::{Path, PathBuf};
use std::process::{Child, ChildStdout, Command, Stdio};
use test_support::wait;

/// The pages whose shell blocks are run, in this order.
const TRIED_PAGES: [&str; 5] = [
    "docs/reference/http.md",
    "docs/reference/runbook.md",
    "docs/guides/audit.md",
    "docs/guides/trading-day.md",
    "docs/guides/security.md",
];
/// What runs before each block: a request that is refused fails, questions are answered, and commands that run until Ctrl-C end.
const PRELUDE: &str = r#"
curl() { command curl --fail --silent --show-error "$@"; }
lockstep() {
    case "$*" in
        status) set -- status --once ;;
        events) set -- events --seconds 1 ;;
    esac
    command lockstep "$@" <<< yes
}
"#;
/// Seconds that a block may take. It only ends a block that hangs.
const BLOCK_TIMEOUT: &str = "300";

pub(crate) fn repository() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../..")
}

/// The paths of all pages in the repository.
pub(crate) fn page_names() -> Vec<String> {
    let (mut names, mut folders) =
        (vec!["README.md".to_owned(), "ARCHITECTURE.md".to_owned()], vec!["docs".to_owned()]);
    while let Some(folder) = folders.pop() {
        for entry in std::fs::read_dir(repository().join(&folder)).unwrap().map(Result::unwrap) {
            let name = format!("{folder}/{}", entry.file_name().display());
            if entry.path().is_dir() {
                folders.push(name);
            } else if name.ends_with(".md") {
                names.push(name);
            }
        }
    }
    names.sort();
    names
}

/// A fenced block of a page.
pub(crate) struct Block {
    /// The number of its first line.
    pub(crate) line: usize,
    pub(crate) language: String,
    pub(crate) text: String,
}

/// A page of the manual.
pub(crate) struct Page {
    name: String,
    pub(crate) blocks: Vec<Block>,
    /// Code within sentences, with line numbers.
    spans: Vec<(usize, String)>,
}

impl Page {
    pub(crate) fn read(name: &str) -> Self {
        let text = std::fs::read_to_string(repository().join(name)).unwrap();
        let (mut blocks, mut spans, mut open) = (Vec::new(), Vec::new(), None::<Block>);
        for (number, line) in (1..).zip(text.lines()) {
            if let Some(language) = line.trim_start().strip_prefix("```") {
                match open.take() {
                    Some(block) => blocks.push(block),
                    None => {
                        let language = language.to_owned();
                        open = Some(Block { line: number + 1, language, text: String::new() });
                    }
                }
            } else if let Some(block) = &mut open {
                block.text += line;
                block.text += "\n";
            } else {
                spans.extend(line.split('`').skip(1).step_by(2).map(|span| (number, span.to_owned())));
            }
        }
        assert!(open.is_none(), "{name}: a block has no end");
        Self { name: name.to_owned(), blocks, spans }
    }

    /// All pages that are written by hand.
    fn all() -> Vec<Self> {
        page_names()
            .iter()
            .filter(|name| !name.contains("/generated/"))
            .map(|name| Self::read(name))
            .collect()
    }

    /// Everything that may be a command line, with line numbers. Lines that end with a backslash are joined.
    fn command_lines(&self) -> Vec<(usize, String)> {
        let mut lines = self.spans.clone();
        for block in self.blocks.iter().filter(|block| ["sh", "text"].contains(&block.language.as_str())) {
            let mut start = None::<(usize, String)>;
            for (number, line) in (block.line..).zip(block.text.lines()) {
                let (first, joined) = start.take().unwrap_or((number, String::new()));
                match line.strip_suffix('\\') {
                    Some(line) => start = Some((first, joined + line)),
                    None => lines.push((first, joined + line)),
                }
            }
        }
        lines
    }
}

/// The simple commands of a shell line, each as its words. The target of a redirection counts as a command of its own. Signs of a usage
/// line, as in `[--json]` and `DIR...`, are left out.
fn simple_commands(line: &str) -> Vec<Vec<String>> {
    let (mut commands, mut word, mut quote) = (vec![Vec::new()], None::<String>, None);
    let mut characters = line.chars();
    loop {
        let character = characters.next();
        match (character, quote) {
            (Some(found), Some(expected)) if found == expected => quote = None,
            (Some(found), Some(_)) => word.get_or_insert_default().push(found),
            (Some('\\'), None) => word.get_or_insert_default().extend(characters.next()),
            (Some(found @ ('"' | '\'')), None) => {
                word.get_or_insert_default();
                quote = Some(found);
            }
            (Some(found), None) if !" ;|&()<>[]".contains(found) && (found != '#' || word.is_some()) => {
                word.get_or_insert_default().push(found);
            }
            (end, _) => {
                let complete = word.take().map(|word| word.trim_end_matches("...").to_owned());
                commands.last_mut().unwrap().extend(complete.filter(|word| !word.is_empty()));
                match end {
                    None | Some('#') => return commands,
                    Some(' ' | '[' | ']') => {}
                    Some(_) => commands.push(Vec::new()),
                }
            }
        }
    }
}

/// What a command of the manual starts.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Program {
    /// A binary of the workspace.
    Binary(String),
    /// A script of the repository.
    Script(String),
}

/// The program of a command and its arguments. `None` if it is not ours, or the text is no command.
fn resolve(words: &[String]) -> Option<(Program, Vec<String>)> {
    let (first, arguments) = words.split_first()?;
    let lockstep = |command: &str, arguments: &[String]| {
        let arguments = [&[command.to_owned()], arguments].concat();
        Some((Program::Binary("lockstep".to_owned()), arguments))
    };
    let second = arguments.first().map(String::as_str);
    // Neither a sentence about a node, as in `supervisor N at ADDRESS`, nor a general form, as in `lockstep COMMAND`, can be tried.
    if second.is_some_and(|word| !word.starts_with(|first: char| first == '-' || first.is_ascii_lowercase()))
    {
        return None;
    }
    match first.strip_prefix("target/release/").unwrap_or(first) {
        "sudo" => resolve(arguments),
        variable if variable.contains('=') => resolve(arguments),
        // Examples have no arguments.
        "cargo" if second == Some("run") && !arguments.iter().any(|word| word == "--example") => {
            let package = arguments.iter().position(|word| word == "-p")? + 1;
            let end = arguments.iter().position(|word| word == "--").map_or(arguments.len(), |at| at + 1);
            Some((Program::Binary(arguments.get(package)?.clone()), arguments[end..].to_vec()))
        }
        // The name of a crate, which the script looks up.
        "scripts/test"
            if second.is_some_and(|word| {
                !["changed", "cores", "long", "planted", "slow", "system"].contains(&word)
            }) =>
        {
            None
        }
        "scripts/demo" => lockstep("demo", arguments),
        "scripts/chaos" => {
            let arguments: Vec<_> = arguments.iter().filter(|word| *word != "--lab").cloned().collect();
            lockstep("chaos", &arguments)
        }
        "scripts/bench" => match second? {
            // Benchmarks of cargo.
            "day" | "ledger" | "matching" | "raise-limit" | "replay" => None,
            script @ ("all" | "edit" | "judge" | "reconcile" | "release" | "service") => {
                Some((Program::Script(format!("scripts/bench.d/{script}")), arguments[1..].to_vec()))
            }
            _ => lockstep("bench", arguments),
        },
        "scripts/lab" if second == Some("exec") => resolve(arguments.get(2..)?),
        script
            if script.starts_with("scripts/") || (script.starts_with("docs/") && script.ends_with(".py")) =>
        {
            Some((Program::Script(script.to_owned()), arguments.to_vec()))
        }
        binary => {
            let is_ours =
                second.is_some() && !binary.contains('/') && support::binaries().join(binary).is_file();
            is_ours.then(|| (Program::Binary(binary.to_owned()), arguments.to_vec()))
        }
    }
}

/// Why a program does not accept these arguments. Nothing is executed: with `--help` a binary only checks the arguments before it.
fn refusal(program: &Program, arguments: &[String], directory: &Path) -> Option<String> {
    match program {
        Program::Binary(name) => {
            // Placeholders of numbers.
            let arguments = arguments.iter().map(|word| match word.as_str() {
                "N" | "SEQ" | "ACCOUNT" => "1",
                word => word,
            });
            let mut command = Command::new(support::binaries().join(name));
            command.args(arguments).arg("--help").current_dir(directory).stdin(Stdio::null());
            match command.output() {
                Ok(done) if done.status.success() => None,
                Ok(done) => {
                    let error = String::from_utf8_lossy(&done.stderr);
                    Some(error.lines().next().unwrap_or("it fails").to_owned())
                }
                Err(error) => Some(format!("{name} does not start: {error}")),
            }
        }
        Program::Script(path) => {
            let path = repository().join(path);
            if !path.exists() {
                return Some("there is no such script".to_owned());
            }
            // A directory of scripts has no arguments.
            let (command, options) = arguments.split_first()?;
            let mut names =
                std::iter::once(command).chain(options.iter().filter(|word| word.starts_with("--")));
            let script = std::fs::read_to_string(path).unwrap();
            names.find(|name| !script.contains(*name)).map(|name| format!("the script does not know {name}"))
        }
    }
}

#[test]
fn our_programs_accept_every_command_line_of_the_manual() {
    let empty = tempfile::tempdir().unwrap();
    let (mut tried, mut wrong) = (BTreeSet::new(), Vec::new());
    for page in Page::all() {
        for (number, line) in page.command_lines() {
            for (program, arguments) in simple_commands(&line).iter().filter_map(|words| resolve(words)) {
                if let Some(why) = refusal(&program, &arguments, empty.path()) {
                    wrong.push(format!("{}:{number}: {}: {why}", page.name, line.trim()));
                }
                tried.insert((program, arguments));
            }
        }
    }
    assert!(wrong.is_empty(), "{} lines are wrong:\n{}", wrong.len(), wrong.join("\n"));
    assert!(tried.len() > 100, "only these commands were found: {tried:?}");
}

/// A running `lockstep demo --keep`. It is killed on drop, and its nodes end with it.
struct Demo {
    process: Child,
    output: BufReader<ChildStdout>,
    /// The lines that it has printed.
    printed: String,
    /// Its files. The blocks run here, beside a link to `docs`.
    directory: tempfile::TempDir,
}

impl Demo {
    fn start() -> Self {
        let directory = tempfile::tempdir().unwrap();
        std::os::unix::fs::symlink(repository().join("docs"), directory.path().join("docs")).unwrap();
        let mut command = Command::new(support::lockstep());
        command.args(["demo", "--keep", "--directory"]).arg(directory.path());
        let mut process = command.stdin(Stdio::null()).stdout(Stdio::piped()).spawn().unwrap();
        let output = BufReader::new(process.stdout.take().unwrap());
        let mut demo = Self { process, output, printed: String::new(), directory };
        while !demo.printed.contains("Ctrl-C stops it") {
            let read = demo.output.read_line(&mut demo.printed).unwrap();
            assert!(read > 0, "the demo has ended: {}", demo.printed);
        }
        demo
    }

    /// The line with the variables that the reader pastes into a shell.
    fn variables(&self) -> &str {
        self.printed.lines().find(|line| line.starts_with("export ")).unwrap()
    }

    /// Runs a block in a shell of its own, and returns its output.
    fn run(&self, place: &str, block: &str) -> String {
        let path = std::env::var("PATH").unwrap();
        let done = Command::new("timeout")
            .args([BLOCK_TIMEOUT, "bash", "-e", "-c", &format!("{}{PRELUDE}{block}", self.variables())])
            .env("PATH", format!("{}:{path}", support::binaries().display()))
            .current_dir(self.directory.path())
            .stdin(Stdio::null())
            .output()
            .unwrap();
        let output = String::from_utf8_lossy(&done.stdout).into_owned();
        let errors = String::from_utf8_lossy(&done.stderr);
        assert!(done.status.success(), "{place}: {}\n{block}\n{output}\n{errors}", done.status);
        output
    }

    fn stop(mut self) {
        kill_process(Pid::from_child(&self.process), Signal::INT).unwrap();
        let mut status = None;
        wait::until("the demo ends", || {
            status = self.process.try_wait().unwrap();
            status.is_some()
        });
        assert!(status.unwrap().success(), "the demo had errors: {status:?}");
    }
}

impl Drop for Demo {
    fn drop(&mut self) {
        // An error means that the process has ended already.
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

/// The names and types in a JSON text.
fn json_shape(value: &Value) -> String {
    match value {
        Value::Object(fields) => {
            let fields: Vec<_> =
                fields.iter().map(|(name, value)| format!("{name}: {}", json_shape(value))).collect();
            format!("{{{}}}", fields.join(", "))
        }
        Value::Array(values) => format!("[{}]", values.first().map(json_shape).unwrap_or_default()),
        Value::String(_) => "text".to_owned(),
        Value::Number(_) => "number".to_owned(),
        Value::Bool(_) => "bool".to_owned(),
        Value::Null => "null".to_owned(),
    }
}

/// A line without its numbers.
pub(crate) fn line_shape(line: &str) -> String {
    let mut shape = line.replace(|character: char| character.is_ascii_digit(), "0");
    while shape.contains("00") {
        shape = shape.replace("00", "0");
    }
    shape
}

/// Runs the shell blocks of a page, compares the JSON below a block with the real answer, and returns everything that was printed.
fn run_page(demo: &Demo, page: &Page) -> String {
    let configuration = Configuration::load(&demo.directory.path().join("cluster.toml")).unwrap();
    let metrics = configuration.nodes.iter().find_map(|node| node.metrics).unwrap();
    // Values of the samples, and what stands for them here.
    let mut real_values = vec![("127.0.0.1:31112".to_owned(), metrics.to_string())];
    let mut printed = String::new();
    for (at, block) in page.blocks.iter().enumerate() {
        // The scripts build and start whole clusters.
        if block.language != "sh" || ["scripts/", "openssl"].iter().any(|word| block.text.contains(word)) {
            continue;
        }
        let place = format!("{}:{}", page.name, block.line);
        let text =
            real_values.iter().fold(block.text.clone(), |text, (sample, real)| text.replace(sample, real));
        let output = demo.run(&place, &text);
        let end = block.line + block.text.lines().count();
        if let Some(sample) = page.blocks.get(at + 1)
            && sample.language == "json"
            && sample.line <= end + 3
        {
            let sample: Value = serde_json::from_str(&sample.text).unwrap();
            let real: Value = serde_json::from_str(&output).unwrap();
            assert_eq!(
                json_shape(&sample),
                json_shape(&real),
                "{place}: the sample below is not like {output}"
            );
            if let (Some(sample), Some(real)) = (sample["id"].as_str(), real["id"].as_str()) {
                real_values.push((sample.to_owned(), real.to_owned()));
            }
        }
        printed += &output;
        printed += "\n";
    }
    printed
}

#[test]
fn clients_and_operators_can_paste_the_commands_of_the_manual() {
    if !support::has_tools_of_manual() {
        return;
    }
    let demo = Demo::start();
    let api = demo.variables().split_once("API=http://").unwrap().1.split(' ').next().unwrap();
    let web = HttpClient { address: api.parse().unwrap(), token: None };
    wait::until("others want to trade", || {
        let book = web.get("/v1/marketdata/orderBook/L2?symbol=AMZN&depth=5").body;
        ["bids", "asks"].iter().all(|side| book[side].as_array().is_some_and(|levels| levels.len() == 5))
    });

    for name in TRIED_PAGES {
        let printed = run_page(&demo, &Page::read(name));
        assert!(!printed.trim().is_empty(), "{name} has no commands");
    }
    demo.stop();
}
