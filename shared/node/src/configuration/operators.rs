//! Validates the operators and the permissions that require approval by a second operator.

use super::ConfigurationError;
use super::raw::{self, File};
use super::source::{self, SourceFile, ascii};
use cluster::{OperatorPermission, Signer};
use std::collections::BTreeSet;
use std::path::Path;
use wire::OperatorName;

/// The length of a public key, in bytes.
pub const KEY_LEN: usize = 32;

/// The configured operators.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Operators {
    /// The operators, each with a unique name.
    pub entries: Vec<OperatorEntry>,
    /// Permissions whose use a second operator must confirm.
    pub two: Vec<OperatorPermission>,
}

impl Operators {
    /// Whether operator commands need no signature, so that any process that can reach the control group may
    /// operate the cluster. This requires that no operators are configured and that no permission needs two
    /// operators. If a reload has removed the last operator while `two` is still set, the cluster is not
    /// open, and nobody can operate it.
    #[must_use]
    pub fn is_open(&self) -> bool {
        self.entries.is_empty() && self.two.is_empty()
    }

    /// Returns a warning if some permission requires two operators but fewer than two hold it, so that its
    /// commands cannot be given.
    #[must_use]
    pub fn shortage(&self) -> Option<String> {
        let permission = self.two.iter().copied().find(|permission| {
            let holders = self.entries.iter().filter(|entry| entry.may.contains(permission));
            let keys: BTreeSet<_> = holders.map(|entry| entry.key).collect();
            keys.len() < 2
        })?;
        Some(if self.entries.is_empty() {
            "no [[operator]] is left, so no one can give a command: add one. On loopback, operators.open admits everyone".to_owned()
        } else {
            format!(
                "\"{permission}\" needs two operators, and fewer than two may do that: its commands wait until you add an [[operator]]"
            )
        })
    }

    /// Reads the valid operators of a configuration file, even if other values in it are invalid.
    ///
    /// # Errors
    /// The file cannot be read or parsed.
    pub fn listed_in(path: &Path) -> Result<Self, ConfigurationError> {
        let file: File = source::read(path)?;
        let entries = file.operator.iter().filter_map(|listed| entry_of(listed.get_ref()).ok()).collect();
        Ok(Self { entries, two: file.operators.two })
    }
}

/// One operator.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OperatorEntry {
    /// The operator's name as recorded in the log.
    pub name: OperatorName,
    /// The Ed25519 public key that verifies this operator's signatures.
    pub key: [u8; KEY_LEN],
    /// What this operator may do.
    pub may: Vec<OperatorPermission>,
}

impl OperatorEntry {
    /// Returns the operator as a `Signer`. Use this only after verifying the operator's signature.
    #[must_use]
    pub fn signer(&self) -> Signer<'_> {
        Signer { name: self.name, key: &self.key, may: &self.may }
    }
}

fn entry_of(raw: &raw::Operator) -> Result<OperatorEntry, String> {
    let name = ascii(&raw.name, OperatorName::new).map_err(|why| format!("the name {why}"))?;
    let key = hex::FromHex::from_hex(&raw.key)
        .map_err(|_| "key must be the 64 hexadecimal digits that `lockstep operator` printed")?;
    if raw.may.is_empty() {
        return Err("may must name at least one permission, or the operator can do nothing".to_owned());
    }
    Ok(OperatorEntry { name, key, may: raw.may.clone() })
}

pub(super) fn operators(source: &SourceFile<'_>, file: &File) -> Result<Operators, ConfigurationError> {
    let mut names = BTreeSet::new();
    let mut entries = Vec::new();
    for listed in &file.operator {
        let raw = listed.get_ref();
        let reject = |reason: String| source.error_at(listed, format!("operator \"{}\": {reason}", raw.name));
        let entry = entry_of(raw).map_err(reject)?;
        if !names.insert(entry.name) {
            return Err(reject("another operator has that name already".to_owned()));
        }
        entries.push(entry);
    }
    // `two` lists the permissions that need a second operator's approval. Accept the file even if fewer than
    // two operators hold such a permission: after an operator has left, nodes must still start, and the
    // remaining operators must still be able to halt the market. Reject it only if there are no operators at
    // all.
    let two = file.operators.two.clone();
    if let Some(permission) = two.first().filter(|_| entries.is_empty()) {
        let reason = format!("\"{permission}\" needs two operators, and there is no [[operator]]: add them");
        return Err(source.error_in("operators", "two", reason));
    }
    if file.operators.open && !entries.is_empty() {
        let reason = "it would admit everyone as soon as the last [[operator]] is removed: remove it, or the operators";
        return Err(source.error_in("operators", "open", reason.to_owned()));
    }
    Ok(Operators { entries, two })
}
