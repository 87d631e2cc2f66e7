//! The replica of a [`StateMachine`]: a thin wrapper around [`app::Replica`] that preserves this crate's
//! released API.

use crate::exchange::Exchange;
use crate::executor::ByKind;
use crate::machine::StateMachine;
use app::{Decoded, EventSink, Executor};
pub use app::{Divergence, MARK_EVERY, MARKS_KEPT, Mark, ReplicaCheckpoint};
use cluster::StreamState;
use wire::event::PublishingEngine;
use wire::{Command, Digest, Frame, Outbound, Position};

/// See [`ReplicaCheckpoint`].
#[deprecated(note = "renamed to `ReplicaCheckpoint`")]
pub type Behind = ReplicaCheckpoint;

/// A frame with its decoded command, so that prefetching and execution share one decode.
#[derive(Clone, Copy, Debug)]
pub struct DecodedFrame<'a>(Decoded<'a, Option<Command<'a>>>);

impl<'a> DecodedFrame<'a> {
    /// Decodes a frame. A decoding error is reported later, when the frame is applied.
    #[inline]
    #[must_use]
    pub fn new(frame: Frame<'a>) -> Self {
        Self(Decoded { frame, command: Exchange::decode(&frame) })
    }

    /// The frame.
    #[must_use]
    pub fn frame(&self) -> &Frame<'a> {
        &self.0.frame
    }
}

/// Applies the log to a state machine. It checks that each frame continues the log, and maintains the running
/// digest and the periodic samples of it (marks) that engines compare.
#[derive(Clone, Debug)]
pub struct Replica<S>(app::Replica<ByKind<S>>);

impl<S: StateMachine> Replica<S> {
    /// See [`app::Replica::new`].
    #[must_use]
    pub fn new(machine: S, events: EventSink) -> Self {
        Self(app::Replica::new(ByKind(machine), events))
    }

    /// See [`app::Replica::restore`].
    #[must_use]
    pub fn restore(machine: S, events: EventSink, checkpoint: ReplicaCheckpoint) -> Self {
        Self(app::Replica::restore(ByKind(machine), events, checkpoint))
    }

    /// See [`app::Replica::announce`].
    pub fn announce(&mut self, frame: &Frame<'_>) {
        self.0.announce(frame);
    }

    /// See [`app::Replica::announce_decoded`].
    #[inline]
    pub fn announce_decoded(&mut self, decoded: &DecodedFrame<'_>) {
        self.0.announce_decoded(&decoded.0);
    }

    /// See [`app::Replica::apply`].
    pub fn apply(&mut self, frame: &Frame<'_>) -> Result<(), Divergence> {
        self.0.apply(frame)
    }

    /// See [`app::Replica::apply_behind`].
    pub fn apply_behind(&mut self, before: Position, frame: &Frame<'_>) -> Result<(), Divergence> {
        self.0.apply_behind(before, frame)
    }

    /// See [`app::Replica::apply_decoded`].
    #[inline(always)]
    pub fn apply_decoded(
        &mut self,
        before: Option<Position>,
        decoded: &DecodedFrame<'_>,
    ) -> Result<(), Divergence> {
        self.0.apply_decoded(before, &decoded.0)
    }

    /// See [`app::Replica::skip`].
    pub fn skip(&mut self, frame: &Frame<'_>) -> Result<(), Divergence> {
        self.0.skip(frame)
    }

    /// See [`app::Replica::events_mut`].
    pub fn events_mut(&mut self) -> impl ExactSizeIterator<Item = &mut [u8]> {
        self.0.events_mut()
    }

    /// See [`app::Replica::finish_events`].
    #[inline]
    pub fn finish_events(&mut self, publisher: PublishingEngine, to: impl FnMut(&[u8])) {
        self.0.finish_events(publisher, to);
    }

    /// See [`app::Replica::finish_headers`].
    #[inline]
    pub fn finish_headers(&mut self, publisher: PublishingEngine, to: impl FnMut(&mut [u8])) {
        self.0.finish_headers(publisher, to);
    }

    /// See [`app::Replica::position`].
    #[must_use]
    pub fn position(&self) -> Position {
        self.0.position()
    }

    /// See [`app::Replica::digest`].
    #[must_use]
    pub fn digest(&self) -> Digest {
        self.0.digest()
    }

    /// See [`app::Replica::stream_state`].
    #[must_use]
    pub fn stream_state(&self) -> &StreamState {
        self.0.stream_state()
    }

    /// See [`app::Replica::checkpoint`].
    #[must_use]
    pub fn checkpoint(&self) -> ReplicaCheckpoint {
        self.0.checkpoint()
    }

    /// See [`app::Replica::outbound`].
    #[must_use]
    pub fn outbound(&self) -> Outbound {
        self.0.outbound()
    }

    /// See [`app::Replica::events`].
    pub fn events(&self) -> impl ExactSizeIterator<Item = &[u8]> {
        self.0.events()
    }

    /// See [`app::Replica::marks`].
    pub fn marks(&self) -> impl Iterator<Item = Mark> {
        self.0.marks()
    }

    /// See [`Replica::stream_state`].
    #[deprecated(note = "renamed to `stream_state`")]
    #[must_use]
    pub fn ledger(&self) -> &StreamState {
        self.stream_state()
    }

    /// The state machine.
    #[must_use]
    pub fn machine(&self) -> &S {
        &self.0.machine().0
    }
}

impl Replica<Exchange> {
    /// See [`Exchange::prefault`].
    pub fn prefault(&mut self) {
        self.0.machine_mut().0.prefault();
    }

    /// Disables the fast path, so that tests can compare it with the general path.
    #[doc(hidden)]
    pub fn use_general_path_only(&mut self) {
        self.0.machine_mut().0.is_general_only = true;
    }

    /// See [`Exchange::misread_orders`].
    #[cfg(lockstep_planted)]
    pub fn misread_orders(&mut self, misreading: crate::misreading::Misreading) {
        self.0.machine_mut().0.misread_orders(misreading);
    }
}

impl From<app::Replica<Exchange>> for Replica<Exchange> {
    fn from(replica: app::Replica<Exchange>) -> Self {
        Self(replica.map(ByKind))
    }
}

impl From<Replica<Exchange>> for app::Replica<Exchange> {
    fn from(Replica(replica): Replica<Exchange>) -> Self {
        replica.map(|ByKind(exchange)| exchange)
    }
}
