//! The input of the exchange: a command with its place in the log.

use exchange_messages::Command;
use wire::{Incarnation, Nanos, NodeId, Position};

/// A sequenced command, with everything that the exchange may know about it. The outcome must not depend
/// on anything else, such as a clock, an address, or the epoch in which the command is replayed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Sequenced<'a> {
    /// The command's log position.
    pub at: Position,
    /// The sequencer's timestamp in nanoseconds, which is the exchange's only clock. It goes backwards
    /// only at a `ResetTime`.
    pub timestamp: Nanos,
    /// The node that sent the command: a gateway, or the sequencer itself.
    pub source: NodeId,
    /// The incarnation of the sending gateway.
    pub incarnation: Incarnation,
    /// The command itself.
    pub command: Command<'a>,
}

impl Sequenced<'_> {
    #[inline(always)]
    pub(crate) fn sender(&self) -> crate::Owner {
        crate::Owner { gateway: self.source, incarnation: self.incarnation }
    }
}
