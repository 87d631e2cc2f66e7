//! Compares the running digests of engines at equal positions.

use crate::status::PositionDigest;
use std::collections::BTreeMap;
use wire::{Digest, NodeId, Position, Seq};

/// The number of positions whose digests are kept for slower engines.
const MAX_KEPT_DIGESTS: usize = 4_096;

/// Two engines with different digests at the same position.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("engines {one} and {other} disagree at position {at}: digests {ours:016x} and {theirs:016x}", ours = digests.0, theirs = digests.1)]
pub struct DigestMismatch {
    /// The engine that reported first.
    pub one: NodeId,
    /// The engine that reported later.
    pub other: NodeId,
    /// The position at which the digests differ.
    pub at: Position,
    /// The digests of `one` and `other`, in that order.
    pub digests: (u64, u64),
}

/// Collects digests of engines and compares them at equal positions.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct DigestComparison {
    seen: BTreeMap<Seq, (Position, u64, NodeId)>,
    last_equal: Option<Position>,
    compared: u64,
}

impl DigestComparison {
    /// Records an engine's digest, or compares it with the one already recorded for that sequence number.
    ///
    /// # Errors
    /// Another engine reported a different digest or position for the same sequence number.
    pub fn handle_digest(&mut self, node: NodeId, reported: PositionDigest) -> Result<(), DigestMismatch> {
        let PositionDigest { position: at, digest: Digest(digest) } = reported;
        let Some(&(position, earlier, one)) = self.seen.get(&at.seq) else {
            self.seen.insert(at.seq, (at, digest, node));
            if self.seen.len() > MAX_KEPT_DIGESTS {
                self.seen.pop_first();
            }
            return Ok(());
        };
        if one == node {
            return Ok(());
        }
        if position != at || earlier != digest {
            return Err(DigestMismatch { one, other: node, at, digests: (earlier, digest) });
        }
        self.compared += 1;
        if self.last_equal.is_none_or(|last| last.seq < position.seq) {
            self.last_equal = Some(position);
        }
        Ok(())
    }

    /// The highest position at which two engines had the same digest.
    #[must_use]
    pub fn last_equal(&self) -> Option<Position> {
        self.last_equal
    }

    /// The number of comparisons with equal digests.
    #[must_use]
    pub fn compared(&self) -> u64 {
        self.compared
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use wire::{Chain, Epoch};

    fn digest(seq: u64, digest: u64) -> PositionDigest {
        let position = Position { epoch: Epoch(1), seq: Seq(seq), chain: Chain(seq * 7) };
        PositionDigest { position, digest: Digest(digest) }
    }

    #[test]
    fn equal_digests_at_equal_positions_agree() {
        let mut comparison = DigestComparison::default();
        comparison.handle_digest(NodeId(1), digest(1024, 5)).unwrap();
        assert_eq!(comparison.last_equal(), None);
        comparison.handle_digest(NodeId(2), digest(1024, 5)).unwrap();
        assert_eq!(comparison.last_equal().map(|p| p.seq), Some(Seq(1024)));
    }

    #[test]
    fn digests_at_different_positions_are_not_compared() {
        let mut comparison = DigestComparison::default();
        comparison.handle_digest(NodeId(1), digest(1024, 5)).unwrap();
        comparison.handle_digest(NodeId(2), digest(2048, 6)).unwrap();
        assert_eq!(comparison.compared(), 0);
    }

    #[test]
    fn a_difference_names_the_position_and_both_engines() {
        let mut comparison = DigestComparison::default();
        comparison.handle_digest(NodeId(1), digest(1024, 5)).unwrap();
        let found = comparison.handle_digest(NodeId(2), digest(1024, 6)).unwrap_err();
        assert_eq!((found.one, found.other, found.at.seq), (NodeId(1), NodeId(2), Seq(1024)));
        assert_eq!(found.digests, (5, 6));
    }

    #[test]
    fn another_history_at_the_same_number_is_a_difference() {
        let mut comparison = DigestComparison::default();
        comparison.handle_digest(NodeId(1), digest(1024, 5)).unwrap();
        let mut other = digest(1024, 5);
        other.position.chain = Chain(99);
        assert!(comparison.handle_digest(NodeId(2), other).is_err());
    }
}
