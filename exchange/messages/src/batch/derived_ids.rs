//! Idempotency keys for forwarded transfers, reversals and repairs.
//!
//! They are derived from other ids, never from a log position. Even after a cluster loses part of its log and
//! reuses positions, the same request gets the same key and different requests get different keys.

use crate::strings::DIGITS;
use crate::{AccountName, ClOrdId, CurrencyId, Money, ParticipantId};
use zerocopy::{Immutable, IntoBytes, KnownLayout, TryFromBytes, Unaligned};

/// What triggered a cross-cluster transfer: either a direct request, or money that reached an account that
/// has moved to another cluster and must be forwarded there.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, Hash, TryFromBytes, IntoBytes, KnownLayout, Immutable, Unaligned,
)]
#[non_exhaustive]
#[repr(u8)]
pub enum ForwardStep {
    /// A client requested the cross-cluster transfer directly.
    Sent = 1,
    /// A transfer, or a leg of one, credited the moved account.
    Transfer = 2,
    /// A hold was posted to the moved account.
    Post = 3,
    /// A hold on the moved account released its funds.
    Release = 4,
    /// An operator deposited money into the moved account.
    Deposit = 5,
    /// The account held the money when it was moved.
    Move = 6,
}

/// Identifies the request that led to a `MoneySent` event.
#[derive(Clone, Copy, Debug, PartialEq, Eq, TryFromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
#[repr(C, packed)]
pub struct Origin {
    /// The participant that pays; 0 for an operator.
    pub participant: ParticipantId,
    /// The payer's id for the transfer, hold or deposit. If the money is sent because the account itself
    /// moves to another cluster, this is instead a counter of the account's moves in this currency, written
    /// as digits.
    pub request: ClOrdId,
    /// How the request triggered the cross-cluster transfer.
    pub step: ForwardStep,
    /// The amount that the request credited to the account.
    pub amount: Money,
}

/// Builds an id from the reserved prefix `~>`, `letter` and 102 bits of a hash of `parts`. The hash is
/// cryptographic so that clients cannot craft collisions. The result also cannot collide with the `~>` ids
/// generated under rules version 5, which have a lowercase hexadecimal digit where these have an uppercase
/// `letter`.
fn derive(letter: u8, parts: &[&[u8]]) -> ClOrdId {
    let mut hasher = blake3::Hasher::new();
    for part in parts {
        hasher.update(part);
    }
    let mut text = [0; ClOrdId::MAX];
    text[..3].copy_from_slice(&[b'~', b'>', letter]);
    for (digit, byte) in text[3..].iter_mut().zip(hasher.finalize().as_bytes()) {
        *digit = DIGITS[usize::from(byte % 64)];
    }
    zerocopy::transmute!(text)
}

impl Origin {
    /// The id of the transfer that forwards this money to a moved account. Pass 0 for `attempt` unless the
    /// resulting id is already taken.
    #[must_use]
    pub fn forwarded_id(&self, account: AccountName, currency: CurrencyId, attempt: u32) -> ClOrdId {
        let Self { participant, request, step, .. } = *self;
        let (request, account) = (IntoBytes::as_bytes(&request), IntoBytes::as_bytes(&account));
        derive(
            b'F',
            &[
                participant.as_bytes(),
                request,
                step.as_bytes(),
                account,
                currency.as_bytes(),
                attempt.as_bytes(),
            ],
        )
    }
}

impl ClOrdId {
    /// The id of the transfer that reverses `original`. Because it is deterministic, a transfer can be
    /// reversed only once.
    #[must_use]
    pub fn of_reversal(original: Self) -> Self {
        derive(b'R', &[IntoBytes::as_bytes(&original)])
    }

    /// Derives, from an arbitrary `name`, the idempotency key of a transfer that is made to repair a mismatch
    /// between two clusters' ledgers. Clients cannot use such ids.
    #[must_use]
    pub fn of_repair(name: &[u8]) -> Self {
        derive(b'X', &[name])
    }
}
