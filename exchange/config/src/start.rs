//! The first steps of the binary of one of the exchange's roles.

use clap::{CommandFactory as _, FromArgMatches as _};
use cluster::Role;
use node::{NodeArgs, Started};
use std::sync::OnceLock;

/// The string that a role's binary prints after its name for `--version`.
#[must_use]
pub fn version() -> &'static str {
    static VERSION: OnceLock<String> = OnceLock::new();
    VERSION.get_or_init(|| format!("{} (rules {})", env!("CARGO_PKG_VERSION"), exchange_schema::KNOWN_RULES))
}

/// Parses the command line of a role's binary. Exits after `--help`, `--version` or a mistake.
#[must_use]
pub fn node_arguments() -> NodeArgs {
    let matches = NodeArgs::command().version(version()).get_matches();
    NodeArgs::from_arg_matches(&matches).unwrap_or_else(|error| error.exit())
}

/// Calls [`node::args::start_for`] with the exchange's dialect.
pub fn start(args: &NodeArgs, role: Role) -> anyhow::Result<Started> {
    node::args::start_for(crate::DIALECT, args, role)
}
