//! The state that a sequencer derives from the committed log so that it can take over as leader: where each
//! gateway's stream resumes, and the application's definitions.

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
    pub(crate) fn from_frame(frame: &Frame<'_>) -> Self {
        Self { entry: StreamUpdate::from_frame(frame), logged: Logged::of(frame) }
    }
}

/// What a sequencer needs in order to take over at a committed position: the state for continuing the log
/// (`stream_state`), and the application's schedule of commands (`agenda`). Built by replaying the log,
/// either from the start or from a snapshot.
#[derive(Debug)]
pub(crate) struct CommittedState {
    pub(crate) stream_state: StreamState,
    pub(crate) agenda: Box<dyn Agenda>,
}

impl CommittedState {
    /// Replaces the state with the given stream state and serialised definitions.
    pub(crate) fn restore(&mut self, stream_state: StreamState, definitions: &[u8]) {
        self.stream_state = stream_state;
        self.agenda.restore(definitions);
    }

    /// Applies the next frame.
    pub(crate) fn apply(&mut self, update: FrameUpdate) {
        self.stream_state.apply(update.entry);
        self.agenda.handle_committed(&update.logged);
    }
}
