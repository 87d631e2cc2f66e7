//! Finds the commit that `lockstep --version` shows. When building outside a git checkout, set the
//! environment variable `LOCKSTEP_COMMIT` to supply it.

use std::path::Path;
use std::process::Command;

fn git(arguments: &[&str]) -> Option<String> {
    // Only the workspace's own repository counts, not one that the sources were unpacked into.
    let output = Command::new("git").arg("--git-dir=../.git").args(arguments).output().ok()?;
    output.status.success().then(|| String::from_utf8_lossy(&output.stdout).trim().to_owned())
}

fn main() {
    println!("cargo::rerun-if-env-changed=LOCKSTEP_COMMIT");
    let branch = git(&["symbolic-ref", "--quiet", "HEAD"]);
    for name in ["HEAD", "logs/HEAD"].into_iter().chain(branch.as_deref()) {
        // Watch only files that exist. Cargo treats a missing file as changed, and would rebuild every time.
        if let Some(path) = git(&["rev-parse", "--git-path", name]).filter(|path| Path::new(path).exists()) {
            println!("cargo::rerun-if-changed={path}");
        }
    }
    let commit = std::env::var("LOCKSTEP_COMMIT").ok().or_else(|| git(&["rev-parse", "--short=8", "HEAD"]));
    println!("cargo::rustc-env=LOCKSTEP_COMMIT={}", commit.as_deref().unwrap_or("unknown"));
}
