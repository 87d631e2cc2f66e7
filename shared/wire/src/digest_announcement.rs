//! The hot engine's announcement of its digest to the other engines.

use crate::prelude::{self, VERSION};
use crate::{Chain, Digest, Epoch, FrameError, NodeId, Position, Seq};
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout, Unaligned};

/// The kind byte of an announcement.
const KIND: u8 = 0x62;
/// Length of an announcement, in bytes. Each is one datagram.
const LEN: usize = size_of::<Layout>();

const _: () = assert!(LEN == 56);

/// The hot engine's running digest at a position. An engine that computes the same one may give its events up
/// to there to the journal in its process. Since rules version 10.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct DigestAnnouncement {
    /// The cluster's id, as computed by [`crate::cluster_id`].
    pub cluster: u64,
    /// The hot engine.
    pub engine: NodeId,
    /// Identifies the sending engine's process.
    pub token: u64,
    /// The last frame that the sender has executed. It need not be committed.
    pub position: Position,
    /// The sender's running digest after that frame.
    pub digest: Digest,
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
    token: u64,
    chain: Chain,
    digest: u64,
    epoch: Epoch,
    engine: NodeId,
    reserved: [u8; 2],
}

impl DigestAnnouncement {
    /// Encodes the announcement.
    #[must_use]
    pub fn to_bytes(&self) -> [u8; LEN] {
        let Self { cluster, engine, token, position: Position { epoch, seq, chain }, digest } = *self;
        let layout = Layout {
            crc: 0,
            length: LEN as u16, // asserted above: 56
            kind: KIND,
            version: VERSION,
            seq,
            cluster,
            token,
            chain,
            digest: digest.0,
            epoch,
            engine,
            reserved: [0; 2],
        };
        let mut bytes = [0; LEN];
        bytes.copy_from_slice(layout.as_bytes());
        prelude::seal(&mut bytes);
        bytes
    }

    /// Decodes exactly one announcement.
    ///
    /// # Errors
    /// Fails if the length, version, checksum or kind is wrong.
    pub fn read(bytes: &[u8]) -> Result<Self, FrameError> {
        let prelude = prelude::check(bytes)?;
        if prelude.kind != KIND {
            return Err(FrameError::UnknownKind { kind: prelude.kind });
        }
        let Ok(layout) = Layout::ref_from_bytes(bytes) else {
            return Err(FrameError::Truncated { have: bytes.len(), need: LEN });
        };
        let &Layout { seq, cluster, token, chain, digest, epoch, engine, .. } = layout;
        Ok(Self { cluster, engine, token, position: Position { epoch, seq, chain }, digest: Digest(digest) })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_announcement_survives_a_round_trip_but_no_damage_and_is_no_heartbeat() {
        let position = Position { epoch: Epoch(3), seq: Seq(4), chain: Chain(5) };
        let sent =
            DigestAnnouncement { cluster: 1, engine: NodeId(2), token: 7, position, digest: Digest(6) };
        assert_eq!(DigestAnnouncement::read(&sent.to_bytes()), Ok(sent));
        assert!(crate::EngineHeartbeat::read(&sent.to_bytes()).is_err());
        for at in 0..LEN {
            let mut bytes = sent.to_bytes();
            bytes[at] ^= 1;
            assert!(DigestAnnouncement::read(&bytes).is_err(), "byte {at}");
        }
    }
}
