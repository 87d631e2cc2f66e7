//! The default `cluster.toml`, and configurations that are made from it.

use exchange_config::ExchangeConfiguration as _;
use node::Configuration;
use std::path::Path;

pub(crate) fn default_text() -> String {
    std::fs::read_to_string(
        Path::new(env!("CARGO_MANIFEST_DIR")).join("../../deploy/examples/one-machine.toml"),
    )
    .unwrap()
}

pub(crate) fn parse(text: &str) -> Result<Configuration, String> {
    Configuration::parse(Path::new("conf/cluster.toml"), text).map_err(|error| error.to_string())
}

/// The default cluster with more text at its end: nodes, or a section.
pub(crate) fn with(more: &str) -> Result<Configuration, String> {
    parse(&format!("{}\n{more}", default_text()))
}

/// The nodes of the default cluster with other currencies, participants, accounts, sessions and instruments.
pub(crate) fn with_market(market: &str) -> Result<Configuration, String> {
    let text = default_text();
    parse(&format!("{}\n{market}", &text[..text.find("[[currency]]").unwrap()]))
}
