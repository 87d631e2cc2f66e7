//! The one way in which a test says that this machine lacks something that it needs.
//!
//! Rust's test runners cannot skip a test that has started: one that returns early counts as passed, and its output is hidden. So
//! [`skip`] also writes a line to a file, from which `scripts/test` prints its summary. In CI it fails the test.

use std::fs::OpenOptions;
use std::io::Write;
use std::process::{Command, Output, Stdio};

/// Names the file that gets a line for each skip: the test, a tab, and what it needs.
pub const LOG_VARIABLE: &str = "LOCKSTEP_TEST_SKIP_LOG";
/// If this is set, a skip fails the test.
pub const FORBID_VARIABLE: &str = "LOCKSTEP_TEST_NO_SKIPS";

/// What several tests need, and how to get it. The summary has one line for each distinct string.
pub mod needs {
    #![allow(missing_docs, reason = "each string describes itself")]

    pub const AERON: &str = "Aeron's media driver (.ci/install-aeron)";
    pub const BROWSER: &str = "Chromium, Node.js and the page's packages (apt-get install chromium npm; npm ci --prefix services/web/page)";
    pub const CURL: &str = "curl (apt-get install curl)";
    pub const DUCKDB: &str = "DuckDB (pip install duckdb)";
    pub const IPV6: &str = "IPv6 on the loopback interface";
    pub const JQ: &str = "jq (apt-get install jq)";
    pub const POSTGRESQL: &str = "PostgreSQL (apt-get install postgresql)";
    pub const PYTHON: &str = "Python 3.11 or later (apt-get install python3)";
    pub const QUICKFIX: &str = "QuickFIX and a C++ compiler (apt-get install libquickfix-dev g++)";
    pub const ROOT: &str = "root, with namespaces and mounts (run the tests with sudo)";
    pub const SCHEMATHESIS: &str = "Schemathesis (pip install schemathesis)";
}

/// Records that the calling test, or a part of it, does not run. `need` names what is missing and, in parentheses, how to get it.
///
/// # Panics
/// Skips are forbidden, or the log cannot be written.
#[expect(clippy::print_stderr, reason = "the test's output")]
#[track_caller]
pub fn skip(need: &str) {
    let need = need.split_whitespace().collect::<Vec<_>>().join(" ");
    assert!(
        std::env::var_os(FORBID_VARIABLE).is_none(),
        "this test needs {need}, and {FORBID_VARIABLE} forbids skipping it"
    );
    eprintln!("skipped: this test needs {need}");
    if let Some(path) = std::env::var_os(LOG_VARIABLE) {
        let mut log =
            OpenOptions::new().create(true).append(true).open(path).expect("the log of skips opens");
        // One write, so that the lines of tests that run in parallel stay whole.
        log.write_all(format!("{}\t{need}\n", current_test()).as_bytes())
            .expect("the log of skips is written");
    }
}

/// Whether a command starts and succeeds. If not, this [skips](skip).
#[must_use]
#[track_caller]
pub fn has(need: &str, program: &str, arguments: &[&str]) -> bool {
    let output = Command::new(program).args(arguments).stdin(Stdio::null()).output();
    let succeeds = output.is_ok_and(|output| output.status.success());
    if !succeeds {
        skip(need);
    }
    succeeds
}

/// Whether `python3` starts. If not, this [skips](skip).
#[must_use]
#[track_caller]
pub fn has_python() -> bool {
    has(needs::PYTHON, "python3", &["--version"])
}

/// The exit status of a script that this machine cannot run. A line with `skipped:` on standard error gives the reason.
pub const SKIP_STATUS: i32 = 77;

/// Whether a script has exited with [`SKIP_STATUS`]. If so, this [skips](skip).
#[must_use]
#[track_caller]
pub fn script_skipped(output: &Output) -> bool {
    let is_skipped = output.status.code() == Some(SKIP_STATUS);
    if is_skipped {
        let errors = String::from_utf8_lossy(&output.stderr);
        let line = errors.lines().rfind(|line| line.contains("skipped")).unwrap_or(&errors);
        let reason = line.rsplit("skipped: ").next().unwrap_or(line);
        skip(&format!("what its script asks for ({reason})"));
    }
    is_skipped
}

/// The package and name of the calling test. The test harness names each test's thread after the test.
fn current_test() -> String {
    let package = std::env::var("CARGO_PKG_NAME").unwrap_or_default();
    let thread = || std::thread::current().name().unwrap_or_default().to_owned();
    format!("{package} {}", std::env::var("NEXTEST_TEST_NAME").unwrap_or_else(|_| thread()))
}

#[cfg(test)]
mod tests {
    use super::*;

    const CHILD_VARIABLE: &str = "LOCKSTEP_TEST_SKIP_CHILD";

    /// Runs a test of this module again, in a process in which it skips.
    fn run_skipping(test: &str, variable: &str, value: &std::ffi::OsStr) -> Output {
        let mut command = Command::new(std::env::current_exe().unwrap());
        command.args([&crate::own_process::test_name(module_path!(), test), "--exact", "--nocapture"]);
        command.env_remove(LOG_VARIABLE).env_remove(FORBID_VARIABLE);
        command.env(CHILD_VARIABLE, "1").env(variable, value).output().unwrap()
    }

    #[test]
    fn a_skip_is_logged_with_its_test_and_need() {
        if std::env::var_os(CHILD_VARIABLE).is_some() {
            return skip("a tool\n(install it)");
        }
        let log = tempfile::NamedTempFile::new().unwrap();
        let output =
            run_skipping("a_skip_is_logged_with_its_test_and_need", LOG_VARIABLE, log.path().as_ref());
        assert!(output.status.success());
        assert_eq!(
            std::fs::read_to_string(log.path()).unwrap(),
            "test-support skip::tests::a_skip_is_logged_with_its_test_and_need\ta tool (install it)\n"
        );
    }

    #[test]
    fn a_forbidden_skip_fails_the_test() {
        if std::env::var_os(CHILD_VARIABLE).is_some() {
            return skip(needs::POSTGRESQL);
        }
        let output = run_skipping("a_forbidden_skip_fails_the_test", FORBID_VARIABLE, "1".as_ref());
        assert!(!output.status.success());
        assert!(String::from_utf8_lossy(&output.stderr).contains(needs::POSTGRESQL));
    }
}
