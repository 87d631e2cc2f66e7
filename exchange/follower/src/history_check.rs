//! Checks that a stored position, such as a checkpoint's, belongs to the cluster's history.

use crate::{EventPosition, FollowError, Follower, View};
use node::{Started, health};
use std::convert::Infallible;
use wire::{Event, Position};

/// The subject of the problem that a node reports while it is ahead of the log.
const AHEAD: &str = "ahead";

/// Why a position is not known to belong to the cluster's history.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NotInHistory {
    /// The cluster has another history, with this command in the position's place.
    #[error("it is of another history: the exchange has frame {0} in its place")]
    Other(Position),
    /// Retention has removed the event.
    #[error("no logger has its last event any more, so its history cannot be compared")]
    Removed,
    /// The process was asked to stop.
    #[error("stopped before a logger has confirmed it")]
    Stopped,
}

/// Waits until a logger that speaks for the cluster has confirmed or contradicted `position`.
///
/// # Errors
/// The position is not in the cluster's history, or that cannot be decided.
pub fn check_history(started: &Started, position: EventPosition) -> Result<(), NotInHistory> {
    let mut follower = Follower::of_node(started, position);
    let mut ahead = AheadReport::default();
    while position.outbound.0 > 0 && !follower.is_verified() {
        if started.shutdown.requested() {
            return Err(NotInHistory::Stopped);
        }
        match follower.receive(&mut Unread) {
            Ok(_) => ahead.update(&follower),
            Err(FollowError::Lost { found, .. }) => return Err(NotInHistory::Other(found)),
            Err(FollowError::Gone { .. }) => return Err(NotInHistory::Removed),
            Err(FollowError::View { source, .. }) => match source {},
        }
    }
    Ok(())
}

/// Discards events.
struct Unread;

impl View for Unread {
    type Error = Infallible;

    fn handle(&mut self, _event: &Event<'_>) -> Result<(), Infallible> {
        Ok(())
    }

    fn reads_compact_events(&self) -> bool {
        true
    }
}

/// Reports a problem of the node while its follower is ahead of the log, and until it is dropped.
#[derive(Debug, Default)]
pub(crate) struct AheadReport {
    is_reported: bool,
}

impl AheadReport {
    pub(crate) fn update(&mut self, follower: &Follower) {
        if follower.is_ahead() == self.is_reported {
            return;
        }
        self.is_reported = !self.is_reported;
        let problem = self.is_reported.then(|| {
            format!(
                "this node is ahead of the log: it has {}, and the loggers that answer have fewer events. Start all loggers. If the \
                 cluster has begun a new log on purpose, set this node's data directory aside and restart it",
                follower.position()
            )
        });
        problem.iter().for_each(|problem| tracing::error!("{problem}"));
        health::current().set_problem(AHEAD, problem);
    }
}

impl Drop for AheadReport {
    fn drop(&mut self) {
        if self.is_reported {
            health::current().set_problem(AHEAD, None);
        }
    }
}
