//! *Stamping* turns a command into a log frame by assigning its sequence number, epoch, timestamp and chain
//! hash. This is the only place where a command gets its position.
//!
//! Sequence numbers have no gaps, and timestamps never decrease unless an operator resets the time. Engines
//! take the time from the frame instead of a clock, which keeps execution deterministic. The chain hash
//! covers all earlier frames, so two logs that share a position also share everything before it.

use app::OwnCommand;
use cluster::{AdminCommand, ClockOffset};
use wire::frame::{self, Origin};
use wire::{
    Attachments, CommandBody, Epoch, Incarnation, MAX_FRAME_LEN, Nanos, NodeId, OPERATORS, Position,
    SourceSeq,
};

/// Assigns consecutive positions and monotonic timestamps to the frames of one epoch.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Stamper {
    node: NodeId,
    epoch: Epoch,
    last: Position,
    /// The last frame's timestamp, which is a lower bound for the next one even if the clock goes backwards.
    last_time: Nanos,
    /// See [`Stamper::set_time_limit`].
    before: Nanos,
    /// See [`Stamper::set_clock_step`].
    step: ClockOffset,
    /// While the log's time is [stopped](Stamper::stop_time), the clock's time at the last frame.
    stopped: Option<Nanos>,
    /// Reusable scratch space for the frame being stamped.
    buffer: Buffer,
}

/// A scratch buffer whose contents are ignored by `Eq` and `Hash`.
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
    /// Creates a stamper for `epoch` whose first frame follows `parent`.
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
            stopped: None,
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

    /// The timestamp of the last stamped frame.
    #[must_use]
    pub fn last_time(&self) -> Nanos {
        self.last_time
    }

    /// Keeps frame timestamps below `before`, even if the clock has passed that time. `before` is the time of
    /// the next scheduled command, such as a market open, and no frame may carry that time or a later one
    /// until that command has been sequenced.
    pub fn set_time_limit(&mut self, before: Nanos) {
        self.before = before;
    }

    /// See [`Stamper::set_time_limit`]. While the log's time is stopped, no scheduled command becomes due.
    #[must_use]
    pub fn time_limit(&self) -> Nanos {
        if self.stopped.is_some() { Nanos(u64::MAX) } else { self.before }
    }

    /// Gives all further frames the timestamp of the last one, so that no timer of an engine fires.
    pub fn stop_time(&mut self) {
        self.stopped = Some(Nanos(0));
    }

    /// Lets the log's time run again. Other nodes recognise that by a later timestamp, so the next frame gets one
    /// even if the log is ahead of the clock.
    pub fn resume_time(&mut self) {
        if self.stopped.take().is_some() && self.last_time.0 + 1 < self.before.0 {
            self.last_time.0 += 1;
        }
    }

    /// The time from which the log counts as idle.
    #[must_use]
    pub fn idle_since(&self) -> Nanos {
        self.stopped.unwrap_or(self.last_time)
    }

    /// Sets the offset that is added to the process's monotonic clock to produce timestamps.
    pub fn set_clock_step(&mut self, step: ClockOffset) {
        self.step = step;
    }

    /// Allows the next frame to carry the current time, even if the previous timestamp is later.
    pub fn reset_time(&mut self, now: Nanos) {
        self.last_time = self.last_time.min(self.step.add_to(now));
    }

    /// Stamps an already validated frame in place.
    pub fn stamp(&mut self, now: Nanos, bytes: &mut [u8]) -> Position {
        let time = self.step.add_to(now);
        match &mut self.stopped {
            Some(stamped_at) => *stamped_at = time,
            None => self.last_time = self.last_time.max(time.min(Nanos(self.before.0.saturating_sub(1)))),
        }
        self.last = frame::stamp(bytes, self.last, self.epoch, self.last_time);
        self.last
    }

    /// Copies an already validated frame, stamps the copy and returns it.
    pub fn stamp_copy(&mut self, now: Nanos, bytes: &[u8]) -> &[u8] {
        let mut frame = std::mem::take(&mut self.buffer.0);
        frame.clear();
        frame.extend_from_slice(bytes);
        self.stamp(now, &mut frame);
        self.buffer.0 = frame;
        &self.buffer.0
    }

    /// Stamps a command that the sequencer itself originates, and passes the frame to `out`.
    pub fn stamp_command<B: CommandBody>(
        &mut self,
        now: Nanos,
        body: &B,
        out: &mut dyn FnMut(&[u8]),
    ) -> Position {
        self.write(now, |to, origin| frame::write(to, origin, body), Attachments::NONE, out)
    }

    /// Sequences an already encoded command that the sequencer originates for the application, and passes the
    /// frame to `out`.
    pub fn stamp_encoded(
        &mut self,
        now: Nanos,
        command: &OwnCommand,
        out: &mut dyn FnMut(&[u8]),
    ) -> Position {
        let write = |to: &mut _, origin| frame::write_body(to, origin, command.kind, &command.body);
        self.write(now, write, command.attachments.get(), out)
    }

    /// Stamps an operator's command under its operator command number. The caller must have checked that it
    /// decodes.
    pub fn stamp_operator_command(
        &mut self,
        now: Nanos,
        number: u64,
        command: &AdminCommand,
        schema: &dyn cluster::Schema,
        out: &mut dyn FnMut(&[u8]),
    ) -> Position {
        let (body, attachments) = command.parts(schema);
        let write = |to: &mut _, origin| {
            let origin = Origin { source: OPERATORS, source_seq: SourceSeq(number), ..origin };
            frame::write_body(to, origin, command.kind, body)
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
