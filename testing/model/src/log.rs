//! Logs of real frames, and the history of all released frames.

use crate::properties::{Invariant, Violation};
use cluster::acceptor::LogView;
use std::hash::{Hash, Hasher};
use std::sync::Arc;
use wire::command::{CommandBody, EpochOpen, EpochStart, GatewayOpen};
use wire::frame::{self, Origin};
use wire::{Epoch, Frame, Incarnation, MAX_FRAME_LEN, Nanos, NodeId, Position, Seq, SourceSeq};

/// A stamped frame.
#[derive(Clone, Debug)]
pub struct StoredFrame {
    /// The frame's position.
    pub position: Position,
    bytes: Arc<[u8]>,
}

/// The position's chain covers the bytes.
impl PartialEq for StoredFrame {
    fn eq(&self, other: &Self) -> bool {
        self.position == other.position
    }
}

impl Eq for StoredFrame {}

impl Hash for StoredFrame {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.position.hash(state);
    }
}

impl StoredFrame {
    /// The frame.
    #[must_use]
    pub fn frame(&self) -> Frame<'_> {
        Frame::read(&self.bytes).expect("it was written by `stamped`")
    }

    /// Its bytes.
    #[must_use]
    pub fn bytes(&self) -> &[u8] {
        &self.bytes
    }

    /// Stamps a frame after this position.
    #[must_use]
    pub fn stamped<B: CommandBody>(
        body: &B,
        source: NodeId,
        number: u64,
        after: Position,
        epoch: Epoch,
    ) -> Self {
        let mut bytes = [0; MAX_FRAME_LEN];
        let origin =
            Origin { source, incarnation: Incarnation(1), source_seq: SourceSeq(number), received: Nanos(0) };
        let length = frame::write(&mut bytes, origin, body);
        let position = frame::stamp(&mut bytes[..length], after, epoch, Nanos(0));
        Self { position, bytes: bytes[..length].into() }
    }

    /// A client's command. `number` distinguishes it from others.
    #[must_use]
    pub fn command(number: u64, after: Position, epoch: Epoch) -> Self {
        Self::stamped(&GatewayOpen { version: 1, reserved: [0; 4] }, NodeId(20), number, after, epoch)
    }

    /// The frame that opens an epoch whose loggers have changed.
    #[must_use]
    pub fn open(source: NodeId, after: Position, epoch: Epoch) -> Self {
        Self::stamped(&EpochOpen {}, source, 0, after, epoch)
    }

    /// The first frame of an epoch.
    #[must_use]
    pub fn start(start: &EpochStart, after: Position, epoch: Epoch) -> Self {
        Self::stamped(start, start.sequencer, 0, after, epoch)
    }
}

/// A log. Its first frame has number 1.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Log {
    frames: Vec<StoredFrame>,
}

impl Log {
    /// All frames in order.
    #[must_use]
    pub fn frames(&self) -> &[StoredFrame] {
        &self.frames
    }

    /// The frame with this number.
    #[must_use]
    pub fn get(&self, seq: Seq) -> Option<&StoredFrame> {
        self.frames.get(usize::try_from(seq.0.checked_sub(1)?).ok()?)
    }

    /// Appends the next frame.
    ///
    /// # Panics
    /// If the frame does not follow the last one.
    pub fn append(&mut self, frame: StoredFrame) {
        assert!(frame.frame().follows(self.last()), "{} does not follow {}", frame.position, self.last());
        self.frames.push(frame);
    }

    /// Removes all frames after this number.
    pub fn truncate_after(&mut self, seq: Seq) {
        self.frames.truncate(usize::try_from(seq.0).expect("a model's log is short"));
    }

    /// Whether the log has a frame at this position.
    #[must_use]
    pub fn holds(&self, position: Position) -> bool {
        self.position_of(position.seq) == Some(position)
    }
}

impl LogView for Log {
    fn last(&self) -> Position {
        self.frames.last().map_or(Position::GENESIS, |frame| frame.position)
    }

    fn position_of(&self, seq: Seq) -> Option<Position> {
        if seq.0 == 0 { Some(Position::GENESIS) } else { self.get(seq).map(|frame| frame.position) }
    }
}

/// All released frames, each with the first epoch in which it was released.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct ReleasedHistory {
    log: Log,
    epochs: Vec<Epoch>,
}

impl ReleasedHistory {
    /// The released frames.
    #[must_use]
    pub fn log(&self) -> &Log {
        &self.log
    }

    /// Adds a frame that a follower of this epoch has released. True if it is the first to do so.
    ///
    /// # Errors
    /// If another frame was released with this number, or the frame does not follow the last released one.
    pub fn add(&mut self, frame: &StoredFrame, epoch: Epoch) -> Result<bool, Violation> {
        let position = frame.position;
        match self.log.position_of(position.seq) {
            Some(before) if before != position => Err(Violation::new(
                Invariant::ReleasedIsFinal,
                format!("{before} was released, and {position} in epoch {epoch}"),
            )),
            Some(_) => {
                let first = &mut self.epochs[position.seq.0 as usize - 1];
                *first = epoch.min(*first);
                Ok(false)
            }
            None if !frame.frame().follows(self.log.last()) => Err(Violation::new(
                Invariant::ReleasedIsFinal,
                format!("{position} was released in epoch {epoch}, and does not follow {}", self.log.last()),
            )),
            None => {
                self.log.append(frame.clone());
                self.epochs.push(epoch);
                Ok(true)
            }
        }
    }

    /// The first frame that was released in an earlier epoch and is missing in this history.
    #[must_use]
    pub fn missing_in(&self, epoch: Epoch, history: &Log) -> Option<Position> {
        let below = self.log.frames().iter().zip(&self.epochs).filter(|(_, released)| **released < epoch);
        below.map(|(frame, _)| frame.position).find(|position| !history.holds(*position))
    }
}
