//! Files with one secret for each client: password hashes for a gateway, or passwords for the load generator.

use crate::SecretsError;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use toml::Spanned;

/// Why a credentials file was rejected.
#[derive(Debug, thiserror::Error)]
pub enum CredentialsError {
    /// The file cannot be read, or others may read it.
    #[error(transparent)]
    File(#[from] SecretsError),
    /// A line is not valid.
    #[error("{}, line {line}: {reason}", path.display())]
    Refused {
        /// The file.
        path: PathBuf,
        /// The line number, starting at 1.
        line: usize,
        /// The reason.
        reason: String,
    },
}

/// Parses lines of the form `COMPID = "…"`, and returns each value with its line number. Whitespace around a
/// CompID and a byte order mark are ignored. The TOML parser's own messages are dropped, because they quote
/// the line, which may contain a password.
pub fn read_credentials<Secret: From<String>>(
    path: &Path,
    text: &str,
) -> Result<BTreeMap<String, (usize, Secret)>, CredentialsError> {
    let text = text.strip_prefix('\u{feff}').unwrap_or(text);
    let line = |at: usize| text[..at.min(text.len())].matches('\n').count() + 1;
    let reject = |line: usize| {
        let reason = "this is no line of the form COMPID = \"…\", or the CompID has one already (one with other characters than letters, \
                      digits, - and _ stands in quotes)";
        CredentialsError::Refused { path: path.to_owned(), line, reason: reason.to_owned() }
    };
    let entries: BTreeMap<String, Spanned<String>> =
        toml::from_str(text).map_err(|error| reject(line(error.span().map_or(0, |span| span.start))))?;
    let mut lines = BTreeMap::new();
    for (comp_id, value) in entries {
        let line = line(value.span().start);
        if lines.insert(comp_id.trim().to_owned(), (line, value.into_inner().into())).is_some() {
            return Err(reject(line));
        }
    }
    Ok(lines)
}
