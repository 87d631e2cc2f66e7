//! Finds PostgreSQL, for tests that start a server of their own.

use crate::skip::{needs, skip};
use std::path::PathBuf;

/// The directory of its programs: on `PATH`, or where Debian keeps them. Skips the test if there is none.
#[must_use]
pub fn programs() -> Option<PathBuf> {
    let path = std::env::var_os("PATH").unwrap_or_default();
    // Debian puts only the client on `PATH`. Without it there, PostgreSQL counts as absent, so that `PATH` alone can hide it.
    let has_client = std::env::split_paths(&path).any(|directory| directory.join("psql").exists());
    let debian = std::fs::read_dir("/usr/lib/postgresql").into_iter().flatten().flatten();
    let debian = debian.map(|version| version.path().join("bin")).filter(|_| has_client);
    let has_all = |directory: &PathBuf| {
        ["initdb", "pg_ctl", "postgres", "psql"].iter().all(|program| directory.join(program).exists())
    };
    let found = std::env::split_paths(&path).chain(debian).find(has_all);
    if found.is_none() {
        skip(needs::POSTGRESQL);
    }
    found
}
