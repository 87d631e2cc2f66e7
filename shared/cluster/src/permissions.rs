//! What each instruction needs of the operators who sign it. That goes by its effect: where money needs two operators, so does whatever
//! moves money under another name, or hands out the means to.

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
    /// Instruments, trading phases, trades, and orders of participants.
    Market,
    /// Money, shares, limits, and rights in the ledger.
    Money,
    /// Participants, accounts, sessions, API keys.
    Members,
    /// The work of nodes, and the version of the exchange's rules.
    Nodes,
    /// Instructions that give up data: accepting a loss, skipping a command, taking the time back.
    Recovery,
    /// New customers with their first key, also where `members` or `money` need two operators.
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
    /// Its public key. Operators with the same one count once.
    pub key: &'a [u8],
    /// Its permissions.
    pub may: &'a [OperatorPermission],
}

/// What a request needs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Requirement {
    /// Its own permission.
    pub permission: OperatorPermission,
    /// Where `money` needs two operators, it needs that permission too.
    pub reaches_money: bool,
    /// The permission `signup` is enough for it.
    pub is_signup: bool,
    /// It only prevents something, so one operator is always enough.
    pub is_withdrawal: bool,
}

impl OperatorRequest {
    /// What the request needs.
    ///
    /// # Errors
    /// Operators cannot give this command.
    pub fn requirement(&self, schema: &dyn Schema) -> Result<Requirement, InstructionRefusal> {
        match self {
            Self::Command(command) => schema.requirement(command),
            Self::Node(_) => Ok(Requirement::of(Nodes)),
            Self::Recover(_) | Self::Quarantine(_) => Ok(Requirement::of(Recovery)),
        }
    }
}

impl Requirement {
    /// This permission and nothing else.
    #[must_use]
    pub const fn of(permission: OperatorPermission) -> Self {
        Self { permission, reaches_money: false, is_signup: false, is_withdrawal: false }
    }

    /// Checks the operators who have signed, at least one. `two` are the permissions that need a second operator.
    ///
    /// # Errors
    /// One of them lacks a permission, or a second one is needed.
    pub fn check(self, two: &[OperatorPermission], signers: &[Signer<'_>]) -> Result<(), InstructionRefusal> {
        let needed: &[_] = if self.is_signup && signers.iter().all(|signer| signer.may.contains(&Signup)) {
            &[Signup]
        } else if self.reaches_money && two.contains(&Money) {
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
