//! The acknowledgement with which a logger (a log replica) reports how much of the log it holds.
//!
//! Gateways and the sequencer derive the commit index from these. Acknowledgements are cumulative, so the
//! next one makes up for a lost datagram.

use crate::prelude::{self, VERSION};
use crate::{Chain, Epoch, FrameError, Incarnation, NodeId, Position, Seq};
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout, Unaligned};

/// The kind byte of an acknowledgement.
pub const ACK_KIND: u8 = 0x60;
/// Length of an acknowledgement, in bytes. Each is one datagram.
pub const ACK_LEN: usize = size_of::<Layout>();

const _: () = assert!(ACK_LEN == 48);

/// A logger's cumulative acknowledgement of the log up to `position`.
///
/// The logger sends it only once its log holds the epoch's `EpochStart` and every frame up to and including
/// `position` (on disk, if the cluster requires that). The position's epoch is always the epoch of the leader
/// that the logger follows: a logger acknowledges nothing to a leader until it holds a frame of that leader's
/// epoch.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Ack {
    /// The cluster's id, as computed by [`crate::cluster_id`].
    pub cluster: u64,
    /// The logger.
    pub logger: NodeId,
    /// Identifies this copy of the logger's log. A logger that loses its log gets a new incarnation number.
    pub incarnation: Incarnation,
    /// The position of the last frame that the logger holds.
    pub position: Position,
}

#[derive(Clone, Copy, FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
#[repr(C, packed)]
struct Layout {
    crc: u32,
    length: u16,
    kind: u8,
    version: u8,
    seq: Seq,
    cluster: u64,
    chain: Chain,
    epoch: Epoch,
    incarnation: Incarnation,
    logger: NodeId,
    reserved: [u8; 6],
}

impl Ack {
    /// Encodes the acknowledgement.
    #[must_use]
    pub fn to_bytes(&self) -> [u8; ACK_LEN] {
        let layout = Layout {
            crc: 0,
            length: ACK_LEN as u16, // asserted above: 48
            kind: ACK_KIND,
            version: VERSION,
            seq: self.position.seq,
            cluster: self.cluster,
            chain: self.position.chain,
            epoch: self.position.epoch,
            incarnation: self.incarnation,
            logger: self.logger,
            reserved: [0; 6],
        };
        let mut bytes = [0; ACK_LEN];
        bytes.copy_from_slice(layout.as_bytes());
        prelude::seal(&mut bytes);
        bytes
    }

    /// Decodes exactly one acknowledgement.
    ///
    /// # Errors
    /// Fails if the length, version, checksum or kind is wrong.
    pub fn read(bytes: &[u8]) -> Result<Self, FrameError> {
        let prelude = prelude::check(bytes)?;
        if prelude.kind != ACK_KIND {
            return Err(FrameError::UnknownKind { kind: prelude.kind });
        }
        let Ok(layout) = Layout::ref_from_bytes(bytes) else {
            return Err(FrameError::Truncated { have: bytes.len(), need: ACK_LEN });
        };
        let position = Position { epoch: layout.epoch, seq: layout.seq, chain: layout.chain };
        Ok(Self { cluster: layout.cluster, logger: layout.logger, incarnation: layout.incarnation, position })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ack() -> Ack {
        Ack {
            cluster: 77,
            logger: NodeId(4),
            incarnation: Incarnation(2),
            position: Position { epoch: Epoch(3), seq: Seq(1 << 40), chain: Chain(u64::MAX) },
        }
    }

    #[test]
    fn an_acknowledgement_survives_a_round_trip() {
        assert_eq!(Ack::read(&ack().to_bytes()), Ok(ack()));
    }

    #[test]
    fn a_damaged_or_cut_acknowledgement_is_refused() {
        let bytes = ack().to_bytes();
        for at in 0..bytes.len() {
            assert!(Ack::read(&bytes[..at]).is_err(), "cut at {at}");
            let mut flipped = bytes;
            flipped[at] ^= 1;
            assert!(Ack::read(&flipped).is_err(), "flipped at {at}");
        }
    }
}
