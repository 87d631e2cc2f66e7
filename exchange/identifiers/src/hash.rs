//! Unless an id is appended, the index stores a 127-bit hash of the id and its owner instead of the id itself.
//! The probability of any collision among a billion ids is 3·10⁻²¹.

use crate::answer::StoredAnswer;
use exchange_messages::{ClOrdId, ParticipantId};
use twox_hash::XxHash3_64;
use wire::{Seq, SessionId};
use zerocopy::IntoBytes;

/// The scope in which an id must be unique. Different owners can use the same id.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum IdOwner {
    /// Client order ids belong to a session.
    Session(SessionId),
    /// Ledger ids (idempotency keys) belong to a participant.
    Participant(ParticipantId),
}

impl IdOwner {
    #[inline]
    pub(crate) fn kind(self) -> IdKind {
        match self {
            Self::Session(_) => IdKind::Order,
            Self::Participant(_) => IdKind::Ledger,
        }
    }

    /// The owner's number among the owners of its kind.
    #[inline]
    pub(crate) fn number(self) -> u32 {
        match self {
            Self::Session(SessionId(number)) | Self::Participant(ParticipantId(number)) => number,
        }
    }
}

/// The two kinds of ids, which never share a table or a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum IdKind {
    /// Client order ids, which expire.
    Order,
    /// Ledger ids, which never expire and are stored with an answer.
    Ledger,
}

impl IdKind {
    pub(crate) const ALL: [Self; 2] = [Self::Order, Self::Ledger];

    pub(crate) fn owner(self, number: u32) -> IdOwner {
        match self {
            Self::Order => IdOwner::Session(SessionId(number)),
            Self::Ledger => IdOwner::Participant(ParticipantId(number)),
        }
    }

    /// The number of words in a hashed entry: two of the hash, the command, and three of any answer.
    pub(crate) fn hashed_words(self) -> usize {
        match self {
            Self::Order => 3,
            Self::Ledger => 6,
        }
    }

    /// The number of words in an appended entry. The id takes one word more than its hash.
    pub(crate) fn appended_words(self) -> usize {
        self.hashed_words() + 1
    }
}

/// The bit in a hash's low word that is set for ledger ids and clear for order ids. Filters and tables index
/// by the other bits.
const OF_LEDGER: u64 = 1 << 63;

/// The hash of an id and its owner.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct IdHash {
    pub(crate) high: u64,
    pub(crate) low: u64,
}

impl IdHash {
    #[inline]
    pub(crate) fn kind(self) -> IdKind {
        if self.low & OF_LEDGER == 0 { IdKind::Order } else { IdKind::Ledger }
    }
}

/// An index entry for an id that a client has used.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct UsedId {
    pub(crate) hash: IdHash,
    /// For a ledger id, the sequence number of the first command that used it. For a client order id, that of
    /// the command that created the order, which equals the order id. Never 0.
    pub(crate) command: Seq,
    pub(crate) answer: StoredAnswer,
}

/// The bytes that are hashed: the kind of owner, its number and the id.
///
/// The hash reads them in other pieces than those in which they are written, so hashing a key right away stalls
/// the processor until those writes are complete. Code with many ids therefore builds their keys first.
#[derive(Clone, Copy, Debug)]
pub(crate) struct IdKey([u8; Self::ID_AT + ClOrdId::MAX]);

impl IdKey {
    const OF_SESSION: u8 = 1;
    const OF_PARTICIPANT: u8 = 2;
    const ID_AT: usize = 5;

    #[inline]
    pub(crate) fn new(owner: IdOwner, id: ClOrdId) -> Self {
        let (kind, number) = match owner {
            IdOwner::Session(session) => (Self::OF_SESSION, session.0),
            IdOwner::Participant(participant) => (Self::OF_PARTICIPANT, participant.0),
        };
        let mut bytes = [0; Self::ID_AT + ClOrdId::MAX];
        bytes[0] = kind;
        bytes[1..Self::ID_AT].copy_from_slice(&number.to_le_bytes());
        bytes[Self::ID_AT..].copy_from_slice(IntoBytes::as_bytes(&id));
        Self(bytes)
    }
}

/// Hashes with a secret seed, so that clients cannot choose ids that collide.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct IdHasher {
    pub(crate) seeds: [u64; 2],
}

impl IdHasher {
    #[inline]
    pub(crate) fn hash(&self, owner: IdOwner, id: ClOrdId) -> IdHash {
        self.hash_key(&IdKey::new(owner, id))
    }

    #[inline]
    pub(crate) fn hash_key(&self, IdKey(bytes): &IdKey) -> IdHash {
        let [high, low] = self.seeds.map(|seed| XxHash3_64::oneshot_with_seed(seed, bytes));
        IdHash {
            high,
            low: if bytes[0] == IdKey::OF_PARTICIPANT { low | OF_LEDGER } else { low & !OF_LEDGER },
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_same_id_of_other_owners_has_another_hash() {
        let hasher = IdHasher { seeds: [1, 2] };
        let id = |text: &str| ClOrdId::new(text.as_bytes()).unwrap();
        let session = |number| IdOwner::Session(SessionId(number));
        let hash = hasher.hash(session(1), id("a"));
        assert_eq!(hasher.hash(session(1), id("a")), hash);
        let participant = IdOwner::Participant(ParticipantId(1));
        assert_eq!([hash, hasher.hash(participant, id("a"))].map(IdHash::kind), IdKind::ALL);
        for other in [
            hasher.hash(session(2), id("a")),
            hasher.hash(session(1), id("b")),
            hasher.hash(participant, id("a")),
            IdHasher { seeds: [1, 3] }.hash(session(1), id("a")),
        ] {
            assert_ne!(other, hash);
        }
    }
}
