//! Participants and sessions that operators create while the exchange runs, and what comes back of an operator's command. Rules 6.

use crate::attachment::Attachment;
use crate::keys::TokenHash;
pub use crate::operators::Receipt;
use crate::terms::SelfTrade;
use crate::{AccountId, AttachmentKind};
use zerocopy::{Immutable, IntoBytes, KnownLayout, TryFromBytes, Unaligned};

/// Such participants and sessions are numbered from here on, far from the numbers that people give in the configuration.
pub const FIRST_CREATED: u32 = 100_000;

/// How much of each table a customer may have, and its self-trade prevention. A customer is a participant that an operator has created
/// while the exchange ran. 0 stands for the default. Rules 7.
#[derive(Clone, Copy, Debug, PartialEq, Eq, TryFromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
#[repr(C, packed)]
pub struct CustomerTerms {
    /// Accounts. Each currency of an account beyond its first counts as another one, but is not rejected for that.
    pub accounts: u32,
    /// Pairs of an account and an instrument in which it has orders, shares or limits, or has had an order on this trading day.
    pub holdings: u32,
    /// Open orders.
    pub open_orders: u32,
    /// Open holds.
    pub holds: u32,
    /// API keys that are neither revoked nor expired.
    pub keys: u32,
    /// For its orders that ask for none.
    pub self_trade: SelfTrade,
}

impl CustomerTerms {
    /// Only defaults.
    pub const UNSET: Self =
        Self { accounts: 0, holdings: 0, open_orders: 0, holds: 0, keys: 0, self_trade: SelfTrade::Allow };
    /// The defaults until an operator sets others.
    pub const INITIAL: Self = Self {
        accounts: 1_000,
        holdings: 1_000,
        open_orders: 10_000,
        holds: 10_000,
        keys: 1_000,
        ..Self::UNSET
    };

    /// These terms, completed by the defaults.
    #[must_use]
    pub fn or(self, defaults: Self) -> Self {
        let or = |own: u32, default| if own == 0 { default } else { own };
        Self {
            accounts: or(self.accounts, defaults.accounts),
            holdings: or(self.holdings, defaults.holdings),
            open_orders: or(self.open_orders, defaults.open_orders),
            holds: or(self.holds, defaults.holds),
            keys: or(self.keys, defaults.keys),
            self_trade: if self.self_trade == SelfTrade::Allow {
                defaults.self_trade
            } else {
                self.self_trade
            },
        }
    }
}

/// The version of FIX that a session speaks.
#[derive(Clone, Copy, Debug, PartialEq, Eq, TryFromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
#[non_exhaustive]
#[repr(u8)]
pub enum FixVersion {
    /// FIX 4.2.
    Fix42 = 2,
    /// FIX 4.4.
    Fix44 = 4,
}

/// How a created session logs on. It is attached to the session's `SessionNamed`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, TryFromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
#[repr(C, packed)]
pub struct SessionLogin {
    /// Its version of FIX.
    pub version: FixVersion,
    /// Its password, which is a long random token; [`TokenHash::NONE`] if it cannot log on.
    pub password: TokenHash,
    /// The account of its orders that name none.
    pub account: AccountId,
}

impl Attachment for SessionLogin {
    const KIND: AttachmentKind = AttachmentKind::SessionLogin;
}

/// The owner that an account name of the form `participants:12:accounts:main` names, as digits. With two characters or more
/// in its last part, it is longer than any such name before rules 6.
#[must_use]
pub fn owner_in_name(name: &str) -> Option<&str> {
    let (owner, own_name) = name.strip_prefix("participants:")?.split_once(":accounts:")?;
    (!owner.is_empty() && own_name.len() >= 2 && owner.bytes().all(|byte| byte.is_ascii_digit()))
        .then_some(owner)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::AccountName;

    #[test]
    fn no_released_name_has_an_owner_in_it() {
        for owner in ["1", "100000"] {
            for len in 2..40 {
                for letter in ["a", "7", "F"] {
                    let name = format!("participants:{owner}:accounts:{}", letter.repeat(len));
                    assert_eq!(owner_in_name(&name), Some(owner));
                    assert!(AccountName::encode(name.as_bytes()).is_err(), "{name}");
                }
            }
        }
        assert_eq!(owner_in_name("participants:bob:accounts:main"), None);
    }
}
