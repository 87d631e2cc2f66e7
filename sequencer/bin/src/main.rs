//! The sequencer's binary.

#![forbid(unsafe_code)]

use cluster::Role;
use std::process::ExitCode;

fn main() -> ExitCode {
    node::exit(exchange_config::start(&exchange_config::node_arguments(), Role::Sequencer).and_then(
        |started| {
            let agenda = exchange_control::ExchangeAgenda::new(&started.description);
            node::serve(sequencer::open(&started, Box::new(agenda))?, &started)
        },
    ))
}
