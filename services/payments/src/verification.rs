//! Identity checks (KYC): what an account may do at each verification level.
//!
//! | level | receives payments | pays and trades | is paid out |
//! |---|---|---|---|
//! | `unverified` | up to a limit | no | no |
//! | `basic` | up to a higher limit | yes | no |
//! | `full` | yes | yes | yes |
//! | `rejected` | no | no | no |
//!
//! This service enforces the rules on incoming payments and pay-outs. The exchange enforces those on paying
//! and trading, and learns the level from an operator command in its log.

use crate::money::{Amount, Currency};
use crate::time::Time;

/// How thoroughly an account owner's identity has been verified.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Level {
    /// The check has failed.
    Rejected,
    /// There was no check yet.
    Unverified,
    /// The account owner's name is known.
    Basic,
    /// The identity was checked.
    Full,
}

impl Level {
    /// All levels with their names.
    pub const NAMES: [(Self, &'static str); 4] = [
        (Self::Unverified, "unverified"),
        (Self::Basic, "basic"),
        (Self::Full, "full"),
        (Self::Rejected, "rejected"),
    ];

    /// The level's name in the database and the API.
    #[must_use]
    pub fn name(self) -> &'static str {
        Self::NAMES.iter().find(|(level, _)| *level == self).map_or("", |(_, name)| name)
    }

    /// The exchange account status that corresponds to this level, as a console argument.
    #[must_use]
    pub fn account_status(self) -> &'static str {
        match self {
            Self::Rejected => "frozen",
            Self::Unverified => "receive-only",
            Self::Basic | Self::Full => "open",
        }
    }

    /// The exchange participant state that corresponds to this level, as a console argument.
    #[must_use]
    pub fn participant_state(self) -> &'static str {
        match self {
            Self::Rejected => "suspended",
            Self::Unverified => "pending",
            Self::Basic | Self::Full => "verified",
        }
    }
}

/// The result of an account's identity check, with its audit details.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Check {
    /// The level.
    pub level: Level,
    /// When the level was set.
    pub changed_at: Time,
    /// Who set the level.
    pub changed_by: String,
    /// The reason given for the change.
    pub reason: String,
}

/// Lifetime limits, per currency, on what an account may receive from buyers before it is fully verified.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Limits {
    /// The limit at the level `unverified`.
    pub unverified: Amount,
    /// The limit at the level `basic`.
    pub basic: Amount,
}

impl Limits {
    /// The limit at `level`, or `None` if it is unlimited.
    #[must_use]
    pub fn of(&self, level: Level) -> Option<Amount> {
        match level {
            Level::Rejected => Some(Amount::ZERO),
            Level::Unverified => Some(self.unverified),
            Level::Basic => Some(self.basic),
            Level::Full => None,
        }
    }

    /// Returns the reason for rejection if `more`, added to `received`, would exceed the account's limit.
    #[must_use]
    pub fn rejection(
        &self,
        check: Option<&Check>,
        received: Amount,
        more: Amount,
        currency: Currency,
    ) -> Option<String> {
        let level = check.map_or(Level::Unverified, |check| check.level);
        let limit = self.of(level).filter(|limit| received + more > *limit)?;
        let because = check.map_or(String::new(), |check| format!(" ({})", check.reason));
        Some(if level == Level::Rejected {
            format!("may receive nothing: its owner's identity check has failed{because}")
        } else {
            format!(
                "is {}{because} and may receive up to {} {currency} in all; it has {}: verify its owner first",
                level.name(),
                limit.to_text(currency),
                received.to_text(currency)
            )
        })
    }

    /// Returns the reason for rejecting a pay-out if the account is not fully verified.
    #[must_use]
    pub fn pay_out_rejection(check: Option<&Check>) -> Option<String> {
        let level = check.map_or(Level::Unverified, |check| check.level);
        let because = check.map_or(String::new(), |check| format!(" ({})", check.reason));
        (level != Level::Full)
            .then(|| format!("is {}{because}: only accounts of the level full are paid out", level.name()))
    }
}
