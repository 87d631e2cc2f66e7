//! The publisher's binary.

#![forbid(unsafe_code)]

use clap::Parser;
use cluster::Role;
use node::NodeArgs;
use std::process::ExitCode;

fn main() -> ExitCode {
    node::exit(node::start(&NodeArgs::parse(), Role::Publisher).and_then(|started| publisher::run(&started)))
}
