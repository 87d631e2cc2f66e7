//! The checker's binary.

#![forbid(unsafe_code)]

use checker::command::{self, CheckerArgs};
use clap::Parser;
use std::process::ExitCode;

fn main() -> ExitCode {
    command::run(&CheckerArgs::parse())
}
