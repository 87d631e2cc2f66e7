//! Identity checks: what an account may do at its level.
//!
//! | level | receives payments | pays and trades | is paid out |
//! |---|---|---|---|
//! | `unverified` | up to a limit | no | no |
//! | `basic` | up to a higher limit | yes | no |
//! | `full` | yes | yes | yes |
//! | `rejected` | no | no | no |
//!
//! The service refuses payments and pay-outs. That an account pays and trades is refused by the exchange, which learns
//! the level by an operator's command in its log.

use crate::money::{Amount, Currency};
use crate::time::Time;

/// How far an account's owner is known.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Level {
    /// The check has failed.
    Rejected,
    /// There was no check yet.
    Unverified,
    /// The name is known.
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

    /// Its name.
    #[must_use]
    pub fn name(self) -> &'static str {
        Self::NAMES.iter().find(|(level, _)| *level == self).map_or("", |(_, name)| name)
    }

    /// The status of the account at the exchange, as operators type it.
    #[must_use]
    pub fn account_status(self) -> &'static str {
        match self {
            Self::Rejected => "frozen",
            Self::Unverified => "receive-only",
            Self::Basic | Self::Full => "open",
        }
    }

    /// The state of a participant whose accounts have this level, as operators type it.
    #[must_use]
    pub fn participant_state(self) -> &'static str {
        match self {
            Self::Rejected => "suspended",
            Self::Unverified => "pending",
            Self::Basic | Self::Full => "verified",
        }
    }
}

/// The state of an account's check, and who has decided it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Check {
    /// The level.
    pub level: Level,
    /// Since when.
    pub changed_at: Time,
    /// Who has decided it.
    pub changed_by: String,
    /// Why.
    pub reason: String,
}

/// What accounts may receive from buyers in all, in each currency, before their owners are known.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Limits {
    /// Without a check.
    pub unverified: Amount,
    /// At the level `basic`.
    pub basic: Amount,
}

impl Limits {
    /// The limit of a level. `None`: there is none.
    #[must_use]
    pub fn of(&self, level: Level) -> Option<Amount> {
        match level {
            Level::Rejected => Some(Amount::ZERO),
            Level::Unverified => Some(self.unverified),
            Level::Basic => Some(self.basic),
            Level::Full => None,
        }
    }

    /// Why an account cannot receive this much more.
    #[must_use]
    pub fn refusal(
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

    /// Why an account cannot be paid out.
    #[must_use]
    pub fn pay_out_refusal(check: Option<&Check>) -> Option<String> {
        let level = check.map_or(Level::Unverified, |check| check.level);
        let because = check.map_or(String::new(), |check| format!(" ({})", check.reason));
        (level != Level::Full)
            .then(|| format!("is {}{because}: only accounts of the level full are paid out", level.name()))
    }
}
