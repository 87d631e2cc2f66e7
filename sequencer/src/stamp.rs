//! The stamp of a frame: number, epoch, time and chain. A command gets its position here, and nowhere else.

use app::OwnCommand;
use cluster::{AdminCommand, ClockOffset};
use wire::frame::{self, Origin};
use wire::{
    Attachments, CommandBody, Epoch, Incarnation, MAX_FRAME_LEN, Nanos, NodeId, OPERATORS, Position,
    SourceSeq,
};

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
    /// Where a frame is stamped.
    buffer: Buffer,
}

/// Memory whose content is no part of the state.
#[derive(Clone, Debug)]
struct Buffer(Vec<u8>);

impl PartialEq for Buffer {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl Eq for Buffer {}

impl std::hash::Hash for Buffer {
    fn hash<H: std::hash::Hasher>(&self, _: &mut H) {}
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
            buffer: Buffer(Vec::with_capacity(MAX_FRAME_LEN)),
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

    /// See [`Stamper::set_time_limit`].
    #[must_use]
    pub fn time_limit(&self) -> Nanos {
        self.before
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

    /// Stamps a copy of a frame whose bytes were checked, and returns it.
    pub fn stamp_copy(&mut self, now: Nanos, bytes: &[u8]) -> &[u8] {
        let mut frame = std::mem::take(&mut self.buffer.0);
        frame.clear();
        frame.extend_from_slice(bytes);
        self.stamp(now, &mut frame);
        self.buffer.0 = frame;
        &self.buffer.0
    }

    /// Stamps a command of the sequencer itself, and hands the frame to `out`.
    pub fn stamp_command<B: CommandBody>(
        &mut self,
        now: Nanos,
        body: &B,
        out: &mut dyn FnMut(&[u8]),
    ) -> Position {
        self.write(now, |to, origin| frame::write(to, origin, body), Attachments::NONE, out)
    }

    /// Stamps a command of the application's agenda.
    pub fn stamp_encoded(
        &mut self,
        now: Nanos,
        command: &OwnCommand,
        out: &mut dyn FnMut(&[u8]),
    ) -> Position {
        let write = |to: &mut _, origin| frame::write_any(to, origin, command.kind, &command.body);
        self.write(now, write, command.attachments.get(), out)
    }

    /// Stamps an operator's command. It was parsed before.
    pub fn stamp_operator_command(
        &mut self,
        now: Nanos,
        number: u64,
        command: &AdminCommand,
        out: &mut dyn FnMut(&[u8]),
    ) -> Position {
        let (body, attachments) = command.parts();
        let write = |to: &mut _, origin| {
            let origin = Origin { source: OPERATORS, source_seq: SourceSeq(number), ..origin };
            frame::write_any(to, origin, command.kind, body)
        };
        self.write(now, write, attachments, out)
    }

    fn write(
        &mut self,
        now: Nanos,
        body: impl FnOnce(&mut [u8; MAX_FRAME_LEN], Origin) -> usize,
        attachments: Attachments<'_>,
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
        if attachments.is_empty() {
            out(self.stamp_copy(now, &buffer[..length]));
        } else {
            let mut attached = buffer[..length].to_vec();
            frame::attach(&mut attached, attachments);
            out(self.stamp_copy(now, &attached));
        }
        self.last
    }
}
