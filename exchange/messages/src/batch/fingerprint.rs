//! Request fingerprints: 64-bit hashes that let the engine tell a retry from a different request with the
//! same idempotency key, without storing the request.
//!
//! A standalone command and the equivalent unlinked batch operation have the same fingerprint, whichever
//! session sends them.

use super::actions::SENDER_LEN;
use super::{Action, ActionKind, Legs, Operation};
use crate::AttachmentKind;
use crate::command::TransferLegs;
use crate::terms::{MAX_LEGS, TransferLeg};
use twox_hash::XxHash3_64;
use wire::SessionId;
use zerocopy::IntoBytes;

/// The attachments that are included in a request's fingerprint, the hash by which the engine recognises a
/// retry. Other attachments only describe how the request is delivered, and may differ in a retry.
pub const REQUEST_ATTACHMENTS: [AttachmentKind; 4] =
    [AttachmentKind::Legs, AttachmentKind::Metadata, AttachmentKind::ValueDate, AttachmentKind::Reverses];

/// Hashes a string into a transfer's 16-byte `reference` field.
#[must_use]
pub fn reference_of(text: &str) -> [u8; 16] {
    zerocopy::transmute!(
        [1, 2].map(|seed| XxHash3_64::oneshot_with_seed(seed, text.as_bytes()).to_le_bytes())
    )
}

impl TransferLegs {
    /// Hashes the request's fields, excluding the session and client sequence number.
    #[must_use]
    pub fn fingerprint(&self) -> u64 {
        XxHash3_64::oneshot_with_seed(ActionKind::Legs as u64, &self.as_bytes()[SENDER_LEN..])
    }
}

impl super::Transfer {
    /// The [fingerprint](Operation::fingerprint) of this transfer without attachments.
    #[inline]
    #[must_use]
    pub fn fingerprint(&self) -> u64 {
        XxHash3_64::oneshot_with_seed(ActionKind::Transfer as u64, self.as_bytes())
    }
}

impl Operation<'_> {
    /// Hashes the operation's fields. The result equals the fingerprint of the equivalent standalone command,
    /// if one exists.
    #[must_use]
    pub fn fingerprint(&self) -> u64 {
        let mut hash = XxHash3_64::oneshot_with_seed(self.action.kind() as u64, self.action.bytes());
        if self.attachments.is_empty() {
            return hash;
        }
        let mut compared = &REQUEST_ATTACHMENTS[..];
        if let Some(command) = self.as_legs_command() {
            (hash, compared) = (command.fingerprint(), &REQUEST_ATTACHMENTS[1..]);
        }
        for kind in compared {
            if let Some(value) = self.attachments.get(*kind) {
                hash = XxHash3_64::oneshot_with_seed(hash ^ *kind as u64, value);
            }
        }
        hash
    }

    /// Converts a multi-leg operation to the equivalent standalone command, with session and sequence
    /// number 0. Returns `None` if that command cannot represent it.
    #[must_use]
    pub fn as_legs_command(&self) -> Option<TransferLegs> {
        let Action::Legs(&Legs { id, currency, code: 0, reference }) = self.action else { return None };
        let mut short = [TransferLeg { account: Default::default(), amount: 0 }; MAX_LEGS];
        let short = short.get_mut(..self.legs().len()).filter(|_| reference == [0; 16])?;
        for (short, leg) in short.iter_mut().zip(self.legs()) {
            *short = TransferLeg { account: leg.account, amount: i64::try_from({ leg.amount }.0).ok()? };
        }
        TransferLegs::new(SessionId(0), 0, id, currency, short)
    }
}

/// The fingerprints of a chain of linked operations. Each depends on the whole chain and on the operation's
/// index in it.
#[derive(Clone, Copy, Debug)]
pub struct Fingerprints {
    chain: u64,
    is_single: bool,
}

impl Fingerprints {
    /// Hashes a chain of linked operations.
    pub fn of<'a>(chain: impl IntoIterator<Item = Operation<'a>>) -> Self {
        let mut hashes = chain.into_iter().map(|operation| operation.fingerprint());
        let first = Self { chain: hashes.next().unwrap_or(0), is_single: true };
        hashes.fold(first, |before, hash| Self {
            chain: XxHash3_64::oneshot_with_seed(before.chain, &hash.to_le_bytes()),
            is_single: false,
        })
    }

    /// The fingerprint of the operation at 0-based index `place`. For an unlinked operation, it equals
    /// [`Operation::fingerprint`].
    #[must_use]
    pub fn at(self, place: usize) -> u64 {
        if self.is_single {
            self.chain
        } else {
            XxHash3_64::oneshot_with_seed(self.chain, &(place as u64).to_le_bytes())
        }
    }
}
