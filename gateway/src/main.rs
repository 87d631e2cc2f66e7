//! The gateway's binary.

#![forbid(unsafe_code)]

use clap::Parser;
use cluster::Role;
use node::NodeArgs;
use std::process::ExitCode;

fn main() -> ExitCode {
    node::exit(
        node::start(&NodeArgs::parse(), Role::Gateway)
            .and_then(|started| node::serve(gateway::open_exchange(&started)?, &started)),
    )
}
