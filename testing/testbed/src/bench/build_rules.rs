//! Finds out what a build supports, so that a benchmark gives an earlier release only settings that it knows.

use launcher::LocalPlan;
use std::path::{Path, PathBuf};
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

/// Writes a configuration that the build in `binaries` accepts. Release 0.6.0 does not know `by_hand` or a corridor of
/// `"none"`, so it gets a UTC calendar and a corridor of 100% instead.
pub(crate) fn write_plan(plan: &LocalPlan, directory: &Path, binaries: &Path) -> anyhow::Result<PathBuf> {
    let path = plan.write(directory)?;
    if of(binaries)? <= Rules(10) {
        let text = std::fs::read_to_string(&path)?.replace("by_hand = true", "zone = \"UTC\"");
        std::fs::write(&path, text.replace("corridor = \"none\"", "corridor = \"100%\""))?;
    }
    Ok(path)
}
