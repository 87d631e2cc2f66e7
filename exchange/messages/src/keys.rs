//! API keys, and sessions that act on behalf of others. Since rules version 6; see
//! `docs/reference/binary-protocol.md`.
//!
//! A key is identified by a `SessionId` and, like a session, owns its orders and client order ids. It never
//! logs on. Instead a real session, the *agent*, sends its requests and receives the responses. Changes to
//! keys are published as `SessionAssigned` events with one of this module's attachments.

use crate::AttachmentKind;
use std::fmt;
use wire::attachment::Attachment;
use wire::{Nanos, SessionId};
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout, Unaligned};

/// The range of session ids that identify API keys.
#[allow(
    clippy::wrong_self_convention,
    reason = "ids are often fields of packed structs, which cannot be borrowed"
)]
pub trait KeyId {
    /// The lowest API key id. Real sessions have lower ids.
    const FIRST_KEY: SessionId = SessionId(1 << 20);
    /// The highest API key id. It must fit in three bytes, because a drop copy's event header has only that
    /// much space for the session id of the original event.
    const LAST_KEY: SessionId = SessionId((1 << 24) - 1);

    /// Whether this id refers to an API key rather than a real session.
    #[must_use]
    fn is_key(self) -> bool;
}

impl KeyId for SessionId {
    #[inline]
    fn is_key(self) -> bool {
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
    /// The hash of a token, which the log stores in place of the secret. Tokens are long and random, so a
    /// fast hash is sufficient.
    pub struct TokenHash(pub [u8; 32]);

    /// An API key's permissions, as a bit set.
    pub struct Scopes(pub u8);

    /// The state of a key, in the event that creates or revokes it.
    pub struct ApiKey {
        /// The hash of the key's token.
        pub token: TokenHash,
        /// When the key expires; 0 if it never does.
        pub expires: Nanos,
        /// The key's permissions.
        pub scopes: Scopes,
        /// 1 once it is revoked, else 0.
        pub is_revoked: u8,
    }

    /// Announces that a session may act for any API key while logged on with this token. [`TokenHash::NONE`]
    /// revokes that right.
    pub struct Trusted(pub TokenHash);

    /// The hash of the secret token with which a session logged on. An event carries it only if the token
    /// differs from that of the previous logon. Sessions of the same participant that logged on with the same
    /// token may send requests on each other's behalf.
    pub struct LogonToken(pub TokenHash);

    /// The session that sends an order request on behalf of the session or key in the command's body.
    pub struct Agent(pub SessionId);

    /// The API key on whose behalf a batch operation is sent.
    pub struct ActsFor {
        /// The key.
        pub key: SessionId,
        /// 1 if the gateway found the key's participant over its quota, otherwise 0. The gateway cannot
        /// reject part of a batch, so it leaves the rejection to the engine.
        pub is_over_quota: u8,
    }
}

macro_rules! attached {
    ($($name:ident)*) => {
        $(impl Attachment for $name {
            const KIND: u8 = AttachmentKind::$name as u8;
        })*
    };
}
attached!(ApiKey Trusted LogonToken Agent ActsFor);

/// Derives the value that a client sends at logon to prove that it has `token`. The proof cannot be used as
/// the token, or computed from the hash in the log.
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
    /// Query orders, balances and history.
    pub const READ: Self = Self(1);
    /// Enter, change and cancel orders.
    pub const TRADE: Self = Self(2);
    /// Open accounts and transfer between the participant's own accounts.
    pub const TRANSFER: Self = Self(4);
    /// With [`Scopes::TRANSFER`]: pay accounts of others, and send money to other clusters.
    pub const WITHDRAW: Self = Self(8);
    /// Set the status and the bounds of accounts.
    pub const MANAGE: Self = Self(16);
    /// Revoke the participant's keys, and create keys that may do no more than this one.
    pub const KEYS: Self = Self(32);
    /// Every scope, paired with its name.
    pub const NAMED: [(&str, Self); 6] = [
        ("read", Self::READ),
        ("trade", Self::TRADE),
        ("transfer", Self::TRANSFER),
        ("withdraw", Self::WITHDRAW),
        ("manage", Self::MANAGE),
        ("keys", Self::KEYS),
    ];
    /// The union of all scopes.
    pub const ALL: Self = Self(63);

    /// Whether every scope in `needed` is granted.
    #[must_use]
    pub const fn includes(self, needed: Self) -> bool {
        self.0 & needed.0 == needed.0
    }

    /// Returns the union of both sets of scopes.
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
