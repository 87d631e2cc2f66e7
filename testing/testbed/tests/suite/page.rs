//! The web page in a real browser: the tests in `services/web/page/tests`, which start a demo of their own. They need Node.js, the packages of
//! `services/web/page` and Chromium; without them the test is skipped.

use crate::support;
use crate::support::browser::Browser;
use std::process::Command;

/// The Playwright specs that CI runs for every change. The others run at night, because the whole suite takes seven minutes.
const MAIN_SPECS: &str = r"\b(built|estimate|health|once|trading)\.spec\.ts";

#[test]
fn the_page_works_in_a_browser_while_nodes_are_killed() {
    run_specs("--grep");
}

#[test]
fn the_other_screens_work_in_a_browser() {
    run_specs("--grep-invert");
}

fn run_specs(filter: &str) {
    let Some(Browser { node, chromium, page }) = Browser::find() else { return };
    let tested = Command::new(node)
        .arg(page.join("node_modules/@playwright/test/cli.js"))
        .args(["test", filter, MAIN_SPECS])
        .current_dir(page)
        .env("CHROMIUM", chromium)
        .env("LOCKSTEP", support::lockstep())
        .output()
        .unwrap();
    let [stdout, stderr] =
        [tested.stdout, tested.stderr].map(|text| String::from_utf8_lossy(&text).into_owned());
    assert!(tested.status.success(), "{stdout}\n{stderr}");
}
