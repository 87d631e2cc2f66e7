//! The gateway's binary.

#![forbid(unsafe_code)]

use cluster::Role;
use std::process::ExitCode;

fn main() -> ExitCode {
    node::exit(
        exchange_config::start(&exchange_config::node_arguments(), Role::Gateway)
            .and_then(|started| node::serve(gateway_bin::open(&started)?, &started)),
    )
}
