//! Runs a test again in a process of its own. `cargo test` runs all tests of a binary as threads of one process, so a test that
//! changes the process's limits or reads its counters would disturb the others, or be disturbed.

use std::process::Command;

/// Set in the new process.
const MARK: &str = "LOCKSTEP_TEST_OWN_PROCESS";

/// The name by which the test binary selects a test of a module, given as `module_path!()`.
#[must_use]
pub fn test_name(module: &str, test: &str) -> String {
    module.split("::").skip(1).chain([test]).collect::<Vec<_>>().join("::")
}

/// Whether this is the process that [`run`] has started.
#[must_use]
pub fn is_this() -> bool {
    std::env::var_os(MARK).is_some()
}

/// Runs a test of a module in a new process. The words of `wrapper`, such as `unshare --mount`, come before the program.
///
/// # Panics
/// The test has failed, or does not exist.
#[expect(clippy::print_stderr, reason = "the test's output, which says whether it skipped a part")]
pub fn run(wrapper: &[&str], module: &str, test: &str) {
    let program = std::env::current_exe().expect("the path of the test binary is known");
    let done = Command::new("env")
        .args(wrapper)
        .arg(program)
        .args([&test_name(module, test), "--exact", "--nocapture"])
        .env(MARK, "1")
        .output()
        .expect("the test binary starts");
    let (output, errors) = (String::from_utf8_lossy(&done.stdout), String::from_utf8_lossy(&done.stderr));
    eprint!("{errors}");
    assert!(done.status.success() && output.contains("1 passed"), "{test}: {}\n{output}", done.status);
}
