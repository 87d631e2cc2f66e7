//! A follower that moves from epoch to epoch and receives messages late, like a gateway, an engine or a
//! standby sequencer.

use crate::log::StoredFrame;
use crate::properties::{Coverage, CoveragePoint, Invariant, Violation};
use cluster::CommittedStream;
use cluster::planted::{Fault, planted};
use wire::{Ack, Epoch, Position, Seq};

/// The observer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Observer {
    /// The core.
    pub core: CommittedStream<StoredFrame>,
    /// The next frame of its session.
    pub cursor: Seq,
    /// The acknowledgements that had an effect: a copy of what the core holds, to distinguish states.
    pub acks: Vec<Ack>,
}

impl Default for Observer {
    fn default() -> Self {
        Self { core: CommittedStream::new(Position::GENESIS, 16), cursor: Seq(0), acks: Vec::new() }
    }
}

impl Observer {
    /// Handles a leader's heartbeat. False if the observer follows this epoch already, or a later one.
    pub fn follow(&mut self, epoch: Epoch, parent: Position, coverage: &Coverage) -> bool {
        let held = self.core.uncommitted();
        let Some(from) = self.core.handle_epoch(epoch, parent) else { return false };
        if held > self.core.uncommitted() {
            coverage.record(CoveragePoint::ObserverVoided);
        }
        if !planted(Fault::MixEpochs) {
            self.acks.clear();
        }
        self.cursor = from;
        true
    }

    /// Receives the next frame of the session.
    ///
    /// # Errors
    /// If the frame does not follow the last one.
    pub fn receive(&mut self, frame: &StoredFrame) -> Result<(), Violation> {
        self.cursor = self.cursor.next();
        self.core
            .handle_frame(&frame.frame(), frame.clone())
            .map_err(|mismatch| Violation::new(Invariant::NoFailedAssertion, mismatch.to_string()))
    }

    /// Receives an acknowledgement of any epoch.
    pub fn handle_ack(&mut self, ack: &Ack, coverage: &Coverage) {
        if ack.position.epoch != self.core.epoch() {
            coverage.record(CoveragePoint::ObserverReceivedOtherEpoch);
        }
        let before = self.core.clone();
        self.core.handle_ack(ack);
        if self.core != before {
            let voter = (ack.logger, ack.incarnation);
            self.acks.retain(|known| (known.logger, known.incarnation) != voter);
            self.acks.push(*ack);
            self.acks.sort_unstable_by_key(|known| (known.logger, known.incarnation));
        }
    }

    /// Whether this acknowledgement was received and had an effect.
    #[must_use]
    pub fn has_received(&self, ack: &Ack) -> bool {
        self.acks.contains(ack)
    }
}
