//! The permissions and number of signatures that each instruction requires.
//!
//! Requirements depend on an instruction's effect. One that moves money indirectly, or grants the ability to
//! move it, needs what a deposit needs: the permission `money`, and a second operator if that is configured.

use crate::Schema;
use crate::instruction::{InstructionRefusal, OperatorRequest};
use OperatorPermission::{Market, Members, Money, Nodes, Recovery, Signup};
use serde::{Deserialize, Serialize};
use std::fmt;
use wire::OperatorName;

/// A permission of an operator. The `may` lists of the configuration use the lowercase names.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum OperatorPermission {
    /// Manage instruments, trading phases, trades, and participants' orders.
    Market,
    /// Manage money, shares, limits, and ledger rights.
    Money,
    /// Manage participants, accounts, sessions and API keys.
    Members,
    /// Promote, drain and remove nodes, and activate rules versions.
    Nodes,
    /// Issue destructive instructions: accept data loss, skip a command, or reset the time backwards.
    Recovery,
    /// Create new customers with their first API key. One operator with this permission is enough, even if
    /// the `members` or `money` permission is configured to need two operators.
    Signup,
}

impl OperatorPermission {
    /// All permissions.
    pub const ALL: [Self; 6] = [Market, Money, Members, Nodes, Recovery, Signup];
}

impl fmt::Display for OperatorPermission {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Market => "market",
            Money => "money",
            Members => "members",
            Nodes => "nodes",
            Recovery => "recovery",
            Signup => "signup",
        })
    }
}

/// An operator whose signature is valid.
#[derive(Clone, Copy, Debug)]
pub struct Signer<'a> {
    /// Its name.
    pub name: OperatorName,
    /// The operator's public key. Operators who share a key count as one signer.
    pub key: &'a [u8],
    /// Its permissions.
    pub may: &'a [OperatorPermission],
}

/// The authorisation that an operator request requires.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Requirement {
    /// The permission that normally covers the request.
    pub permission: OperatorPermission,
    /// Whether the request can move money indirectly. If so, it also requires the `money` permission.
    pub reaches_money: bool,
    /// Whether the `signup` permission alone is sufficient.
    pub is_signup: bool,
    /// Whether the request only blocks or revokes something, in which case one operator is always enough.
    pub is_withdrawal: bool,
}

impl OperatorRequest {
    /// The authorisation that this request requires.
    ///
    /// # Errors
    /// The command is not one that operators can issue.
    pub fn requirement(&self, schema: &dyn Schema) -> Result<Requirement, InstructionRefusal> {
        match self {
            Self::Command(command) if command.opening().is_some() => Ok(Requirement::of(Recovery)),
            Self::Command(command) => schema.requirement(command),
            Self::Node(_) => Ok(Requirement::of(Nodes)),
            Self::Recover(_) | Self::Quarantine(_) => Ok(Requirement::of(Recovery)),
        }
    }
}

impl Requirement {
    /// A requirement for `permission` alone, with no special cases.
    #[must_use]
    pub const fn of(permission: OperatorPermission) -> Self {
        Self { permission, reaches_money: false, is_signup: false, is_withdrawal: false }
    }

    /// Checks that `signers`, which must not be empty, satisfy the requirement. `two` lists the permissions
    /// that need a second operator.
    ///
    /// # Errors
    /// A signer lacks a permission, or a second signer is needed.
    pub fn check(self, two: &[OperatorPermission], signers: &[Signer<'_>]) -> Result<(), InstructionRefusal> {
        let needed: &[_] = if self.is_signup && signers.iter().all(|signer| signer.may.contains(&Signup)) {
            &[Signup]
        } else if self.reaches_money {
            &[self.permission, Money]
        } else {
            &[self.permission]
        };
        for Signer { name, may, .. } in signers {
            if let Some(&permission) = needed.iter().find(|permission| !may.contains(permission)) {
                return Err(InstructionRefusal::NotAllowed { by: *name, permission });
            }
        }
        let has_two_keys = signers.iter().any(|signer| signer.key != signers[0].key);
        match needed.iter().find(|permission| two.contains(permission)) {
            Some(&permission) if !has_two_keys && !self.is_withdrawal => {
                Err(InstructionRefusal::NeedsSecondOperator(permission))
            }
            _ => Ok(()),
        }
    }
}
