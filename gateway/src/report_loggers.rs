//! Decides which loggers may supply the reports that a client has missed.
//!
//! A logger that was cut off during a recovery or a restore still serves the events of the abandoned history,
//! and a request for reports does not say which history it means. So the gateway asks only loggers whose log
//! has reached its own side of the last fence (see [`cluster::fence`]).

use std::collections::BTreeMap;
use wire::{Epoch, NodeId};

/// The epoch of each logger's last frame, and the oldest one that is known to be in this history.
#[derive(Debug, Default)]
pub(crate) struct ReportLoggers {
    last_frames: BTreeMap<NodeId, Epoch>,
    followed: Epoch,
    oldest: Epoch,
}

impl ReportLoggers {
    /// Handles a new epoch. A fence skips epochs, so an ordinary failover keeps the loggers, and the clients
    /// of a failed host need not wait for their next heartbeats.
    pub(crate) fn handle_epoch(&mut self, epoch: Epoch) {
        if self.followed == Epoch(0) || epoch.0 != self.followed.0 + 1 {
            self.oldest = epoch;
        }
        self.followed = epoch;
    }

    /// Handles a logger's heartbeat, and returns whether the epoch of its last frame has changed.
    pub(crate) fn handle_heartbeat(&mut self, logger: NodeId, last_frame: Epoch) -> bool {
        self.last_frames.insert(logger, last_frame) != Some(last_frame)
    }

    pub(crate) fn allowed(&self) -> Vec<NodeId> {
        self.last_frames
            .iter()
            .filter(|(_, epoch)| **epoch >= self.oldest)
            .map(|(logger, _)| *logger)
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_logger_is_asked_after_a_failover_but_not_from_behind_a_fence() {
        let (survivor, abandoned, mut loggers) = (NodeId(1), NodeId(2), ReportLoggers::default());
        loggers.handle_epoch(Epoch(4));
        assert!(
            loggers.handle_heartbeat(survivor, Epoch(4)) && loggers.handle_heartbeat(abandoned, Epoch(4))
        );
        loggers.handle_epoch(Epoch(5));
        assert_eq!(loggers.allowed(), [survivor, abandoned]);

        loggers.handle_epoch(Epoch(30_000_000));
        loggers.handle_heartbeat(survivor, Epoch(30_000_000));
        loggers.handle_heartbeat(abandoned, Epoch(9));
        assert_eq!(loggers.allowed(), [survivor]);
    }
}
