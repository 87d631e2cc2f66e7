//! The web node's binary.

#![forbid(unsafe_code)]

use clap::Parser;
use cluster::Role;
use node::NodeArgs;
use std::process::ExitCode;

fn main() -> ExitCode {
    node::exit(node::start(&NodeArgs::parse(), Role::Web).and_then(|started| web::run(&started)))
}
