//! The passwords that `init` writes for the callers of a service.

use super::secure::{Secrets, write_private};
use node::Configuration;
use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::io;
use std::path::{Path, PathBuf};
use zeroize::Zeroizing;

/// The file of the callers' passwords, where the commands that send requests look by default.
const PASSWORDS: &str = "passwords.toml";

/// The file that [`write()`] creates beside the configuration.
#[must_use]
pub fn file(config: &Path) -> PathBuf {
    config.with_file_name(PASSWORDS)
}

/// Writes a password for each caller and the certificates, and prints who needs which file.
pub fn write(
    begun: &Secrets,
    configuration: &Configuration,
    callers: &[String],
    out: &mut impl io::Write,
) -> anyhow::Result<()> {
    let mut lines = Zeroizing::new(String::new());
    // A name that is given twice would make both TOML files invalid.
    let callers: BTreeSet<&String> = callers.iter().collect();
    begun.write_credentials(callers, |name, password| {
        let entry = toml::Table::from_iter([(name.to_owned(), toml::Value::from(password))]);
        Ok(write!(lines, "{entry}")?)
    })?;
    let passwords = file(&configuration.path);
    write_private(&passwords, &lines)?;
    begun.finish(configuration, &passwords, out)
}
