//! Ids that follow from other ids, and never from a position in the log: a cluster that has lost history gives the same request the same
//! id again, and another request another one.

use crate::strings::DIGITS;
use crate::{AccountName, ClOrdId, CurrencyId, Money, ParticipantId};
use zerocopy::{Immutable, IntoBytes, KnownLayout, TryFromBytes, Unaligned};

/// What has given an account the money that is sent to another cluster.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, Hash, TryFromBytes, IntoBytes, KnownLayout, Immutable, Unaligned,
)]
#[non_exhaustive]
#[repr(u8)]
pub enum ForwardStep {
    /// Nothing: a client has sent it there.
    Sent = 1,
    /// A transfer, or a leg.
    Transfer = 2,
    /// The post of a hold.
    Post = 3,
    /// What a hold has released.
    Release = 4,
    /// An operator's deposit.
    Deposit = 5,
    /// The account has moved with it.
    Move = 6,
}

/// The request behind a `MoneySent`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, TryFromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
#[repr(C, packed)]
pub struct Origin {
    /// The participant that pays; 0 for an operator.
    pub participant: ParticipantId,
    /// Its id for the transfer, the hold or the deposit. For a move: how often the account has moved money of the currency, in digits.
    pub request: ClOrdId,
    /// What the request did.
    pub step: ForwardStep,
    /// What the account has received by it.
    pub amount: Money,
}

/// `~>`, the letter and 102 bits of a cryptographic hash, so that clients cannot choose requests with the same id. Ids of rules 5 have a
/// lowercase hexadecimal digit in the letter's place.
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
    /// The id under which the money follows an account that has moved. `attempt` is 0 unless that id is taken.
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
    /// The id of the transfer that reverses the one with this id. So a transfer is reversed once.
    #[must_use]
    pub fn of_reversal(original: Self) -> Self {
        derive(b'R', &[IntoBytes::as_bytes(&original)])
    }

    /// An id that no client can use, for what a repair books under a name of its choice.
    #[must_use]
    pub fn of_repair(name: &[u8]) -> Self {
        derive(b'X', &[name])
    }
}
