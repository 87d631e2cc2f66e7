//! Positions in the replicated log.
//!
//! A sequence number alone is ambiguous, because a new leader may discard uncommitted frames and reuse their
//! numbers. A [`Position`] therefore adds the epoch (like a Raft term) and a running hash of the log.

use crate::{Chain, Epoch, Seq};
use serde::{Deserialize, Serialize};
use std::fmt;

/// Identifies a command by epoch, sequence number and chain hash. Two logs that contain the same position agree
/// on every command up to it, which equal sequence numbers alone do not guarantee. A frame's position is that
/// of its last command.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Position {
    /// The epoch in which the frame was sequenced.
    pub epoch: Epoch,
    /// The command's sequence number.
    pub seq: Seq,
    /// The running hash of the log up to and including the frame.
    pub chain: Chain,
}

impl Position {
    /// The position before the first frame.
    pub const GENESIS: Self = Self { epoch: Epoch(0), seq: Seq(0), chain: Chain(0) };
}

impl fmt::Display for Position {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}:{:016x}", self.epoch, self.seq, self.chain.0)
    }
}
