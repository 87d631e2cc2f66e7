//! A real browser, driven by the packages of `services/web/page`.

use std::path::{Path, PathBuf};
use test_support::skip::{needs, skip};

/// What drives it.
pub(crate) struct Browser {
    pub(crate) node: PathBuf,
    pub(crate) chromium: PathBuf,
    /// The directory `services/web/page`.
    pub(crate) page: PathBuf,
}

/// A program of `PATH`.
fn program(name: &str) -> Option<PathBuf> {
    let path = std::env::var_os("PATH")?;
    std::env::split_paths(&path).map(|directory| directory.join(name)).find(|program| program.is_file())
}

impl Browser {
    /// Says that the test is skipped, and returns `None`, where something is missing.
    pub(crate) fn find() -> Option<Self> {
        let page = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../services/web/page");
        let has_packages = page.join("node_modules/@playwright/test/cli.js").exists();
        let found = program("node").zip(program("chromium")).filter(|_| has_packages);
        if found.is_none() {
            skip(needs::BROWSER);
        }
        found.map(|(node, chromium)| Self { node, chromium, page })
    }
}
