//! The stamp of a frame: number, epoch, time and chain. A command gets its position here, and nowhere else.

use cluster::ClockOffset;
use node::FoundingCommand;
use wire::frame::{self, Origin};
use wire::{CommandBody, Epoch, Incarnation, MAX_FRAME_LEN, Nanos, NodeId, OPERATORS, Position, SourceSeq};

/// Stamps frames in their order.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Stamper {
    node: NodeId,
    epoch: Epoch,
    last: Position,
    /// The time of the last stamp. The next one is never before it, even if the clock goes back.
    last_time: Nanos,
    /// See [`Stamper::set_time_limit`].
    before: Nanos,
    /// See [`Stamper::set_clock_step`].
    step: ClockOffset,
}

impl Stamper {
    /// Stamps in this epoch, behind `parent`.
    #[must_use]
    pub fn new(node: NodeId, epoch: Epoch, parent: Position, parent_time: Nanos) -> Self {
        assert!(
            epoch > parent.epoch || cluster::planted::planted(cluster::planted::Fault::ContinueEpoch),
            "epoch {epoch} does not come after its parent's {}",
            parent.epoch
        );
        Self {
            node,
            epoch,
            last: parent,
            last_time: parent_time,
            before: Nanos(u64::MAX),
            step: ClockOffset(0),
        }
    }

    /// The position of the last stamped frame; before the first, the epoch's parent.
    #[must_use]
    pub fn position(&self) -> Position {
        self.last
    }

    /// The epoch in which frames are stamped.
    #[must_use]
    pub fn epoch(&self) -> Epoch {
        self.epoch
    }

    /// The time of the last stamp.
    #[must_use]
    pub fn last_time(&self) -> Nanos {
        self.last_time
    }

    /// Keeps every stamp before this time, even if the clock is further: another frame has to be stamped at that time first.
    pub fn set_time_limit(&mut self, before: Nanos) {
        self.before = before;
    }

    /// Sets what is added to the process's clock for a stamp.
    pub fn set_clock_step(&mut self, step: ClockOffset) {
        self.step = step;
    }

    /// Lets the next stamp have the present time, even if the last one is later.
    pub fn reset_time(&mut self, now: Nanos) {
        self.last_time = self.last_time.min(self.step.add_to(now));
    }

    /// Stamps a frame whose bytes were checked.
    pub fn stamp(&mut self, now: Nanos, bytes: &mut [u8]) -> Position {
        self.last_time =
            self.last_time.max(self.step.add_to(now).min(Nanos(self.before.0.saturating_sub(1))));
        self.last = frame::stamp(bytes, self.last, self.epoch, self.last_time);
        self.last
    }

    /// Stamps a command of the sequencer itself, and hands the frame to `out`.
    pub fn stamp_command<B: CommandBody>(
        &mut self,
        now: Nanos,
        body: &B,
        out: &mut dyn FnMut(&[u8]),
    ) -> Position {
        self.write(now, |to, origin| frame::write(to, origin, body), out)
    }

    /// Stamps a command that founds the exchange, or adds an entry of the configuration.
    pub fn stamp_founding(
        &mut self,
        now: Nanos,
        founding: &FoundingCommand,
        out: &mut dyn FnMut(&[u8]),
    ) -> Position {
        self.write(now, |to, origin| founding.write(to, origin), out)
    }

    /// Stamps an operator's command. `body` was parsed as a command of this kind before.
    pub fn stamp_operator_command(
        &mut self,
        now: Nanos,
        number: u64,
        (kind, body): (u8, &[u8]),
        out: &mut dyn FnMut(&[u8]),
    ) -> Position {
        let write = |to: &mut _, origin| {
            let origin = Origin { source: OPERATORS, source_seq: SourceSeq(number), ..origin };
            frame::write_any(to, origin, kind, body)
        };
        self.write(now, write, out)
    }

    fn write(
        &mut self,
        now: Nanos,
        body: impl FnOnce(&mut [u8; MAX_FRAME_LEN], Origin) -> usize,
        out: &mut dyn FnMut(&[u8]),
    ) -> Position {
        let origin = Origin {
            source: self.node,
            incarnation: Incarnation(0),
            source_seq: SourceSeq(0),
            received: now,
        };
        let mut buffer = [0; MAX_FRAME_LEN];
        let length = body(&mut buffer, origin);
        let position = self.stamp(now, &mut buffer[..length]);
        out(&buffer[..length]);
        position
    }
}
