//! The state of the committed history, as far as a new leader needs it: how to continue the streams, and what is defined.

use app::{Agenda, Logged};
use cluster::{StreamState, StreamUpdate};
use wire::Frame;

/// What one frame changes in [`CommittedState`].
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct FrameUpdate {
    pub(crate) entry: StreamUpdate,
    pub(crate) logged: Logged,
}

impl FrameUpdate {
    /// The update of this frame.
    pub(crate) fn from_frame(frame: &Frame<'_>) -> Self {
        Self { entry: StreamUpdate::from_frame(frame), logged: Logged::of(frame) }
    }
}

/// It follows from the frames up to some position, or from a snapshot and the frames after it.
#[derive(Debug)]
pub(crate) struct CommittedState {
    pub(crate) ledger: StreamState,
    pub(crate) agenda: Box<dyn Agenda>,
}

impl CommittedState {
    /// Begins again with this state.
    pub(crate) fn restore(&mut self, ledger: StreamState, definitions: &[u8]) {
        self.ledger = ledger;
        self.agenda.restore(definitions);
    }

    /// Applies the next frame.
    pub(crate) fn apply(&mut self, update: FrameUpdate) {
        self.ledger.apply(update.entry);
        self.agenda.handle_committed(&update.logged);
    }
}
