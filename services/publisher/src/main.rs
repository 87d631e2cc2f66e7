//! The publisher's binary.

#![forbid(unsafe_code)]

use cluster::Role;
use std::process::ExitCode;

fn main() -> ExitCode {
    node::exit(
        exchange_config::start(&exchange_config::node_arguments(), Role::Publisher)
            .and_then(|started| publisher::run(&started)),
    )
}
