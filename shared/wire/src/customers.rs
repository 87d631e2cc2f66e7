//! Participants and sessions that operators create while the exchange runs, and what comes back of an operator's command. Rules 6.

use crate::attachment::Attachment;
use crate::keys::TokenHash;
use crate::terms::OperatorAction;
use crate::{AccountId, AttachmentKind};
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout, TryFromBytes, Unaligned};

/// Such participants and sessions are numbered from here on, far from the numbers that people give in the configuration.
pub const FIRST_CREATED: u32 = 100_000;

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

/// Comes back in the last event of an operator's command. So its sender finds the result among the events, and the audit trail has the
/// operator also for commands whose body names none.
#[derive(Clone, Copy, Debug, PartialEq, Eq, FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
#[repr(C, packed)]
pub struct Receipt {
    /// A random number.
    pub id: u64,
    /// The operator, and the reason.
    pub act: OperatorAction,
}

impl Attachment for Receipt {
    const KIND: AttachmentKind = AttachmentKind::Receipt;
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
