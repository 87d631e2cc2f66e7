//! Settings for participants and sessions that operators create at run time, and receipts for operator
//! commands. Since rules version 6.

use crate::keys::TokenHash;
use crate::terms::SelfTrade;
use crate::{AccountId, AttachmentKind};
use wire::attachment::Attachment;
use zerocopy::{Immutable, IntoBytes, KnownLayout, TryFromBytes, Unaligned};

/// The first id for participants and sessions created at run time. It is well above the ids that people
/// assign in the configuration.
pub const FIRST_CREATED: u32 = 100_000;

/// The capacity quotas and default self-trade prevention of a customer, which is a participant created at run
/// time. A field set to 0 uses the default. Since rules version 7.
#[derive(Clone, Copy, Debug, PartialEq, Eq, TryFromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
#[repr(C, packed)]
pub struct CustomerTerms {
    /// The maximum number of accounts. Each additional currency that an account holds also counts as one
    /// account, but adding a currency is allowed even when the quota is exhausted.
    pub accounts: u32,
    /// The maximum number of (account, instrument) pairs that have orders, shares or limits, or had an order
    /// during this trading day.
    pub holdings: u32,
    /// The maximum number of open orders.
    pub open_orders: u32,
    /// The maximum number of open holds.
    pub holds: u32,
    /// The maximum number of API keys, not counting revoked or expired ones.
    pub keys: u32,
    /// The self-trade prevention applied to orders that do not specify any.
    pub self_trade: SelfTrade,
}

impl CustomerTerms {
    /// Terms in which every field falls back to the default.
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

    /// Fills every unset field from `defaults`.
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

/// The logon settings of a session created at run time. Attached to its `SessionNamed` event.
#[derive(Clone, Copy, Debug, PartialEq, Eq, TryFromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
#[repr(C, packed)]
pub struct SessionLogin {
    /// Its version of FIX.
    pub version: FixVersion,
    /// The hash of the password, which is a long random token. [`TokenHash::NONE`] disables logon.
    pub password: TokenHash,
    /// The default account for orders that do not specify one.
    pub account: AccountId,
}

impl Attachment for SessionLogin {
    const KIND: u8 = AttachmentKind::SessionLogin as u8;
}

/// Extracts the owner's id (`12`) from an account name like `participants:12:accounts:main`. The part after
/// `accounts:` must have at least two characters. That makes the name too long for rules versions before 6,
/// so no older account is mistaken for one with an owner in its name.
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
