//! Finds out what a build supports, so that a benchmark gives an earlier release only settings that it knows.

use std::path::Path;
use std::process::Command;
use wire::Rules;

/// The newest rules version of the build in the directory `binaries`. The first releases do not report one,
/// and yield version 0.
pub(super) fn of(binaries: &Path) -> anyhow::Result<Rules> {
    let version = Command::new(binaries.join("lockstep")).arg("--version").output()?.stdout;
    let rules = String::from_utf8_lossy(&version)
        .split_once("rules ")
        .and_then(|(_, rest)| rest.split(|c: char| !c.is_ascii_digit()).next()?.parse().ok());
    Ok(Rules(rules.unwrap_or(0)))
}
