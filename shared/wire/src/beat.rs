//! The hot engine's heartbeat to the standby engines.

use crate::prelude::{self, VERSION};
use crate::{Epoch, FrameError, NodeId, Outbound, Term};
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout, Unaligned};

/// The kind byte of a heartbeat.
pub const BEAT_KIND: u8 = 0x61;
/// Length of a heartbeat, in bytes. Each is one datagram.
pub const BEAT_LEN: usize = size_of::<Layout>();

const _: () = assert!(BEAT_LEN == 48);

/// A heartbeat from the hot (active) engine. If its term is higher than the receiver's, it also announces
/// that the sender has taken over.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct EngineHeartbeat {
    /// The cluster's id, as computed by [`crate::cluster_id`].
    pub cluster: u64,
    /// The hot engine.
    pub engine: NodeId,
    /// Identifies the sending engine's process.
    pub token: u64,
    /// The sending engine's term.
    pub term: Term,
    /// The current epoch.
    pub epoch: Epoch,
    /// The sequence number of the next event that the sender will publish. All earlier events have been
    /// published.
    pub next: Outbound,
}

#[derive(Clone, Copy, FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
#[repr(C, packed)]
struct Layout {
    crc: u32,
    length: u16,
    kind: u8,
    version: u8,
    next: Outbound,
    cluster: u64,
    token: u64,
    epoch: Epoch,
    term: Term,
    engine: NodeId,
    reserved: [u8; 6],
}

impl EngineHeartbeat {
    /// Encodes the heartbeat.
    #[must_use]
    pub fn to_bytes(&self) -> [u8; BEAT_LEN] {
        let layout = Layout {
            crc: 0,
            length: BEAT_LEN as u16, // asserted above: 48
            kind: BEAT_KIND,
            version: VERSION,
            next: self.next,
            cluster: self.cluster,
            token: self.token,
            epoch: self.epoch,
            term: self.term,
            engine: self.engine,
            reserved: [0; 6],
        };
        let mut bytes = [0; BEAT_LEN];
        bytes.copy_from_slice(layout.as_bytes());
        prelude::seal(&mut bytes);
        bytes
    }

    /// Decodes exactly one heartbeat.
    ///
    /// # Errors
    /// Fails if the length, version, checksum or kind is wrong.
    pub fn read(bytes: &[u8]) -> Result<Self, FrameError> {
        let prelude = prelude::check(bytes)?;
        if prelude.kind != BEAT_KIND {
            return Err(FrameError::UnknownKind { kind: prelude.kind });
        }
        let Ok(layout) = Layout::ref_from_bytes(bytes) else {
            return Err(FrameError::Truncated { have: bytes.len(), need: BEAT_LEN });
        };
        let &Layout { next, cluster, token, epoch, term, engine, .. } = layout;
        Ok(Self { cluster, engine, token, term, epoch, next })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn beat() -> EngineHeartbeat {
        EngineHeartbeat {
            cluster: 77,
            engine: NodeId(2),
            token: u64::MAX,
            term: Term(9),
            epoch: Epoch(3),
            next: Outbound(1 << 40),
        }
    }

    #[test]
    fn a_heartbeat_survives_a_round_trip() {
        assert_eq!(EngineHeartbeat::read(&beat().to_bytes()), Ok(beat()));
    }

    #[test]
    fn a_damaged_or_cut_heartbeat_is_refused() {
        let bytes = beat().to_bytes();
        for at in 0..bytes.len() {
            assert!(EngineHeartbeat::read(&bytes[..at]).is_err(), "cut at {at}");
            let mut flipped = bytes;
            flipped[at] ^= 1;
            assert!(EngineHeartbeat::read(&flipped).is_err(), "flipped at {at}");
        }
    }
}
