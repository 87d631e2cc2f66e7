//! `lockstep credential`: hashes a password into an entry for the gateways' credentials file.

use anyhow::Context;
use authentication::Secret;
use authentication::credentials::{self, HashingCost};
use cluster::Schema;
use node::configuration::{COMP_ID_RULE, is_comp_id};
use rustix::termios::{LocalModes, OptionalActions, tcgetattr, tcsetattr};
use std::io::{self, IsTerminal, Write};
use zeroize::Zeroizing;

/// The preallocated size of the password buffer. A reallocation would leave an unzeroed copy of the password
/// in memory.
const PASSWORD_CAPACITY: usize = 4 << 10;

/// The options of the command.
#[derive(Clone, Debug, clap::Args)]
pub struct CredentialArgs {
    /// The name with which the client logs on. Its password is read from standard input, one line.
    #[arg(value_name = "NAME")]
    name: String,
    /// Generate a random password, and print it on standard error. Random passwords need no slow hash, which
    /// speeds up logons at gateways with thousands of clients.
    #[arg(long)]
    random: bool,
}

/// Parses the name of a service's caller.
pub fn caller_name(name: &str) -> anyhow::Result<String> {
    anyhow::ensure!(
        (1..=64).contains(&name.len()) && !name.contains(char::is_control),
        "a caller's name must have 1 to 64 bytes, and no control characters"
    );
    Ok(name.to_owned())
}

/// Prints the client's line for the credentials file.
pub fn credential(schema: &dyn Schema, args: &CredentialArgs) -> anyhow::Result<()> {
    if schema.name().is_some() {
        caller_name(&args.name)?;
    } else {
        anyhow::ensure!(is_comp_id(&args.name), "\"{}\": {COMP_ID_RULE}", args.name);
    }
    let line = if args.random {
        let password = credentials::random_password();
        writeln!(io::stderr(), "{} logs on with {}", args.name, password.expose().escape_ascii())?;
        credentials::line(&args.name, &password, HashingCost::LIGHT)?
    } else {
        let password = password(&args.name).context("cannot read a password from standard input")?;
        credentials::line(&args.name, &password, HashingCost::default())?
    };
    write!(launcher::stdout(), "{line}")?;
    Ok(())
}

/// Reads a password from standard input. On a terminal, prompts for it and disables echo.
fn password(name: &str) -> io::Result<Secret> {
    let stdin = io::stdin();
    let mut text = Zeroizing::new(String::with_capacity(PASSWORD_CAPACITY));
    if stdin.is_terminal() {
        let visible = tcgetattr(&stdin)?;
        let mut hidden = visible.clone();
        hidden.local_modes.remove(LocalModes::ECHO);
        write!(io::stderr(), "password of {name}: ")?;
        tcsetattr(&stdin, OptionalActions::Flush, &hidden)?;
        let read = stdin.read_line(&mut text);
        tcsetattr(&stdin, OptionalActions::Now, &visible)?;
        writeln!(io::stderr())?;
        read?;
    } else {
        stdin.read_line(&mut text)?;
    }
    // A piped file may begin with a byte order mark.
    Ok(Secret::new(text.trim_start_matches('\u{feff}').trim_end_matches(['\n', '\r']).as_bytes()))
}
