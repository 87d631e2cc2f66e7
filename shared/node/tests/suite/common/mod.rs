//! The default `cluster.toml`, and configurations that are made from it.
#![allow(clippy::unwrap_used, reason = "a test may fail by panicking")]
#![allow(dead_code, unreachable_pub, reason = "each test file uses its part")]

use node::Configuration;
use std::path::Path;

pub fn default_text() -> String {
    std::fs::read_to_string(
        Path::new(env!("CARGO_MANIFEST_DIR")).join("../../deploy/examples/one-machine.toml"),
    )
    .unwrap()
}

pub fn parse(text: &str) -> Result<Configuration, String> {
    Configuration::parse(Path::new("conf/cluster.toml"), text).map_err(|error| error.to_string())
}

/// The default cluster with more text at its end: nodes, or a section.
pub fn with(more: &str) -> Result<Configuration, String> {
    parse(&format!("{}\n{more}", default_text()))
}

/// The nodes of the default cluster with other currencies, participants, accounts, sessions and instruments.
pub fn with_market(market: &str) -> Result<Configuration, String> {
    let text = default_text();
    parse(&format!("{}\n{market}", &text[..text.find("[[currency]]").unwrap()]))
}
