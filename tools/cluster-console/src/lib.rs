//! The commands that run and operate a cluster, for any [`Application`]. They are shared by `lockstep` and by
//! the binaries of custom services.

#![forbid(unsafe_code)]

mod application;
pub mod backup;
pub mod check;
pub mod credential;
pub mod disk;
pub mod found;
pub mod health;
pub mod host;
pub mod init;
pub mod loggers;
pub mod operator;
pub mod quarantine;
pub mod recover;
pub mod remove_host;
pub mod replay;
mod restart_delay;
pub mod status;
mod time;
pub mod up;

pub use application::Application;
pub use node::args::program_name;
pub use time::Time;

use launcher::is_output_closed;
use std::process::ExitCode;

/// The exit status when standard output was closed. It matches that of a process killed by SIGPIPE.
const OUTPUT_CLOSED: u8 = 141;

/// Makes `LOCKSTEP_CONFIG` override the default `cluster.toml` in all subcommands.
#[must_use]
pub fn with_environment(command: clap::Command) -> clap::Command {
    let is_configuration = |argument: &clap::Arg| argument.get_default_values().iter().eq(["cluster.toml"]);
    command
        .mut_args(
            |argument| if is_configuration(&argument) { argument.env("LOCKSTEP_CONFIG") } else { argument },
        )
        .mut_subcommands(with_environment)
}

/// Makes the help of all subcommands and arguments name the running program: see [`node::console_name`].
#[must_use]
pub fn with_own_name(mut command: clap::Command) -> clap::Command {
    let renamed = |help: Option<&clap::builder::StyledStr>| {
        help.map(|help| node::console_name::apply(help.to_string()))
    };
    if let Some(about) = renamed(command.get_about()) {
        command = command.about(about);
    }
    let rename_help = |argument: clap::Arg| match renamed(argument.get_help()) {
        Some(help) => argument.help(help),
        None => argument,
    };
    command.mut_args(rename_help).mut_subcommands(with_own_name)
}

/// Reports a command's result. A service logs its error, and other commands print it.
pub fn exit(result: anyhow::Result<()>, is_service: bool) -> ExitCode {
    match result {
        Err(error) if is_output_closed(&error) => ExitCode::from(OUTPUT_CLOSED),
        result if is_service => node::exit(result),
        result => node::args::exit_command(result),
    }
}
