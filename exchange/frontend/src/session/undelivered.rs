//! Counts the answers that have reached the gateway, but not yet the client's socket.
//!
//! They still count against the session's `max_in_flight`. Otherwise a client that is far behind its reports
//! could keep trading blindly, and would never catch up. They do not count towards the gateway's delay, because
//! a slow reader says nothing about the cluster.

use crate::session::core::SessionCore;
use std::collections::VecDeque;
use wire::ReportSeq;

/// For each undelivered answer of a connection, a report number at or after it, oldest first.
#[derive(Debug, Default)]
pub(crate) struct UndeliveredAnswers(VecDeque<ReportSeq>);

impl SessionCore {
    /// Records that the exchange has answered one of the session's requests. `limit` is its `max_in_flight`.
    #[inline]
    pub(super) fn handle_answer(&mut self, limit: u32) {
        let latest = self.delivery.latest();
        let is_undelivered = self.delivery.delivered() < latest || self.is_send_blocked();
        if let Some(connection) = self.connection.as_mut().filter(|_| is_undelivered && limit < u32::MAX) {
            let answers = &mut connection.undelivered.0;
            // Cancels pass beyond the limit. The newest answers suffice to tell whether it is reached.
            if answers.len() >= limit as usize {
                answers.pop_front();
            }
            answers.push_back(latest);
        }
    }

    /// Drops the answers that have been handed to the connection. Call it only if the socket accepts bytes.
    #[inline]
    pub(super) fn release_delivered(&mut self) {
        let (delivered, latest) = (self.delivery.delivered(), self.delivery.latest());
        let Some(connection) = &mut self.connection else { return };
        // Report numbers can go back, for example after a reset.
        while connection.undelivered.0.front().is_some_and(|report| latest.min(*report) <= delivered) {
            connection.undelivered.0.pop_front();
        }
    }

    /// The number of answers that have not been written to the socket.
    #[inline]
    pub(super) fn undelivered(&mut self) -> u32 {
        if !self.is_send_blocked() {
            self.release_delivered();
        }
        // The cast cannot truncate, because the length is at most the session's limit.
        self.connection.as_ref().map_or(0, |connection| connection.undelivered.0.len() as u32)
    }
}
