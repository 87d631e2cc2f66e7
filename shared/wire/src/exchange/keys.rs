//! API keys, and sessions that act for others. Rules 6; `docs/reference/binary-protocol.md` has the rules.
//!
//! A key has the number of a session, and owns its orders and client order ids as one does. It never logs on: another session, the
//! agent, sends its requests and gets the answers. Events about keys are `SessionAssigned` with an attachment of this module.

use crate::attachment::Attachment;
use crate::{AttachmentKind, Nanos, SessionId};
use std::fmt;
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout, Unaligned};

impl SessionId {
    /// The number of the first API key. Sessions have lower ones.
    pub const FIRST_KEY: Self = Self(1 << 20);
    /// The number of the last one: a drop copy names its origin in three bytes.
    pub const LAST_KEY: Self = Self((1 << 24) - 1);

    /// Whether it is the number of an API key.
    #[inline]
    #[must_use]
    pub const fn is_key(self) -> bool {
        self.0 >= Self::FIRST_KEY.0
    }
}

macro_rules! layouts {
    ($($layout:item)*) => {$(
        #[derive(
            Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned,
        )]
        #[repr(C, packed)]
        $layout
    )*};
}

layouts! {
    /// What the log has of a token. Tokens are long and random, so a fast hash is enough.
    pub struct TokenHash(pub [u8; 32]);

    /// What a key may do.
    pub struct Scopes(pub u8);

    /// The state of a key, in the event that creates or revokes it.
    pub struct ApiKey {
        /// Its token.
        pub token: TokenHash,
        /// It is valid before this time; 0 for ever.
        pub expires: Nanos,
        /// What it may do.
        pub scopes: Scopes,
        /// 1 once it is revoked, else 0.
        pub is_revoked: u8,
    }

    /// In an event: the session may act for all API keys while it is logged on with this token. [`TokenHash::NONE`] ends that.
    pub struct Trusted(pub TokenHash);

    /// The token that a logon has shown; in an event, that it is another one than before. Sessions of one participant with the same
    /// token may act for each other.
    pub struct LogonToken(pub TokenHash);

    /// The session that sends a request about orders for the one that the command names.
    pub struct Agent(pub SessionId);

    /// The key for which the batch's session sends an operation.
    pub struct ActsFor {
        /// The key.
        pub key: SessionId,
        /// 1 if the gateway has found the key's participant above its quota, else 0. It cannot refuse a part of a batch by itself.
        pub is_over_quota: u8,
    }
}

macro_rules! attached {
    ($($name:ident)*) => {
        $(impl Attachment for $name {
            const KIND: AttachmentKind = AttachmentKind::$name;
        })*
    };
}
attached!(ApiKey Trusted LogonToken Agent ActsFor);

/// What a logon shows of a token. It cannot be used as the token, and does not follow from the log.
#[must_use]
pub fn token_proof(token: &[u8]) -> [u8; 32] {
    blake3::derive_key("lockstep token proof", token)
}

impl TokenHash {
    /// No token.
    pub const NONE: Self = Self([0; 32]);

    /// The hash of a token.
    #[must_use]
    pub fn of_token(token: &[u8]) -> Self {
        Self::of_proof(&token_proof(token))
    }

    /// The hash of the token with this [`token_proof`]; [`TokenHash::NONE`] for all zeros.
    #[must_use]
    pub fn of_proof(proof: &[u8; 32]) -> Self {
        if *proof == [0; 32] { Self::NONE } else { Self(blake3::hash(proof).into()) }
    }
}

impl fmt::Display for TokenHash {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.iter().try_for_each(|byte| write!(f, "{byte:02x}"))
    }
}

impl Scopes {
    /// Ask for orders, balances and history.
    pub const READ: Self = Self(1);
    /// Enter, change and cancel orders.
    pub const TRADE: Self = Self(2);
    /// Open accounts, and move money between the participant's own.
    pub const TRANSFER: Self = Self(4);
    /// With [`Scopes::TRANSFER`]: pay accounts of others, and send money to other clusters.
    pub const WITHDRAW: Self = Self(8);
    /// Set the status and the bounds of accounts.
    pub const MANAGE: Self = Self(16);
    /// Revoke the participant's keys, and create keys that may do no more than this one.
    pub const KEYS: Self = Self(32);
    /// Each with its name.
    pub const NAMED: [(&str, Self); 6] = [
        ("read", Self::READ),
        ("trade", Self::TRADE),
        ("transfer", Self::TRANSFER),
        ("withdraw", Self::WITHDRAW),
        ("manage", Self::MANAGE),
        ("keys", Self::KEYS),
    ];
    /// All of them.
    pub const ALL: Self = Self(63);

    /// Whether it has all of these.
    #[must_use]
    pub const fn includes(self, needed: Self) -> bool {
        self.0 & needed.0 == needed.0
    }

    /// These and those.
    #[must_use]
    pub const fn with(self, more: Self) -> Self {
        Self(self.0 | more.0)
    }
}

impl fmt::Display for Scopes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let names = Self::NAMED.into_iter().filter(|(_, scope)| self.includes(*scope));
        names
            .enumerate()
            .try_for_each(|(at, (name, _))| write!(f, "{}{name}", if at == 0 { "" } else { "," }))
    }
}

impl ApiKey {
    /// Whether it is neither revoked nor expired.
    #[must_use]
    pub fn is_valid_at(&self, now: Nanos) -> bool {
        self.is_revoked == 0 && ({ self.expires } == Nanos(0) || now < { self.expires })
    }
}
