//! The TypeScript client inside the programs that people put around it. `clients/typescript/tests/programs` has the checks.

use crate::client_packages::start_market;
use crate::manual::repository;
use crate::support::browser::Browser;
use std::process::Command;
use test_support::skip::has;

fn has_packages() -> bool {
    let jest = repository().join("clients/typescript/node_modules/.bin/jest");
    has("TypeScript (npm ci --prefix clients/typescript)", jest.to_str().unwrap(), &["--version"])
}

fn programs(name: &str) -> Command {
    let mut command = Command::new(repository().join("clients/typescript/tests/programs/run"));
    command.arg(name);
    command
}

#[test]
fn the_client_works_in_jest() {
    if has_packages() && has("OpenSSL (apt-get install openssl)", "openssl", &["version"]) {
        assert!(programs("mocks").status().unwrap().success());
    }
}

#[test]
fn node_and_chromium_make_each_transfer_once_through_a_faulty_proxy() {
    if has_packages()
        && let Some(browser) = Browser::find()
    {
        let (_market, variables) = start_market();
        let status = programs("transfers").envs(variables).env("CHROMIUM", browser.chromium).status();
        assert!(status.unwrap().success());
    }
}
