//! The sequencer's binary.

#![forbid(unsafe_code)]

use clap::Parser;
use cluster::Role;
use node::NodeArgs;
use std::process::ExitCode;

fn main() -> ExitCode {
    node::exit(node::start(&NodeArgs::parse(), Role::Sequencer).and_then(|started| {
        let agenda = exchange_control::ExchangeAgenda::new(&started.description);
        node::serve(sequencer::open(&started, Box::new(agenda))?, &started)
    }))
}
