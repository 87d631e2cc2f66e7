//! Validates the operators and the permissions that require approval by a second operator.

use super::ConfigurationError;
use super::raw::File;
use super::source::{SourceFile, ascii};
use cluster::{OperatorPermission, Signer};
use std::collections::BTreeSet;
use wire::OperatorName;

/// The length of a public key, in bytes.
pub const KEY_LEN: usize = 32;

/// The configured operators. Without any, every process that reaches the control group can operate the
/// cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Operators {
    /// The operators, each with a unique name.
    pub entries: Vec<OperatorEntry>,
    /// Permissions whose use a second operator must confirm.
    pub two: Vec<OperatorPermission>,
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

pub(super) fn operators(source: &SourceFile<'_>, file: &File) -> Result<Operators, ConfigurationError> {
    let mut names = BTreeSet::new();
    let mut entries = Vec::new();
    for entry in &file.operator {
        let raw = entry.get_ref();
        let reject = |reason: String| source.error_at(entry, format!("operator \"{}\": {reason}", raw.name));
        let name = ascii(&raw.name, OperatorName::new).map_err(|why| reject(format!("the name {why}")))?;
        if !names.insert(name) {
            return Err(reject("another operator has that name already".to_owned()));
        }
        let key = wire::hexadecimal(&raw.key).ok_or_else(|| {
            reject("key must be the 64 hexadecimal digits that `lockstep operator` printed".to_owned())
        })?;
        if raw.may.is_empty() {
            return Err(reject(
                "may must name at least one permission, or the operator can do nothing".to_owned(),
            ));
        }
        entries.push(OperatorEntry { name, key, may: raw.may.clone() });
    }
    let two = file.operators.two.clone();
    for permission in &two {
        if entries.iter().filter(|entry| entry.may.contains(permission)).count() < 2 {
            let reason = format!("\"{permission}\" needs two operators, and fewer than two may do that");
            return Err(source.error_in("operators", "two", reason));
        }
    }
    Ok(Operators { entries, two })
}
