//! The binary of the payment service.

#![forbid(unsafe_code)]

use clap::Parser;
use std::process::ExitCode;

fn main() -> ExitCode {
    payments::command::run(payments::command::Arguments::parse())
}
