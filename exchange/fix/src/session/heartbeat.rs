//! Heartbeats, test requests, and the timeouts of logon, logout and resend requests.

use super::core::{Core, State};
use super::output::DisconnectReason;
use crate::Outbox;
use crate::message::Message;
use crate::tags::{self, msg_type};
use wire::Nanos;

/// TestReqID(112) of our TestRequests. Any message of the peer answers one, so the id need not be unique.
const TEST_REQ_ID: &str = "TEST";

/// The start of the TestReqID(112) of a request for a receipt. The request's own MsgSeqNum(34) follows.
const RECEIPT_PREFIX: &str = "READ-";

/// How long the reply to a Logout waits for a receipt. QuickFIX waits two seconds for that reply.
const LAST_RECEIPT_TIMEOUT: Nanos = Nanos::SECOND;

/// The MsgSeqNum(34) in the TestReqID(112) of a request for a receipt, or of its answer.
pub(super) fn receipt_number(message: &Message<'_>) -> Option<u64> {
    message.str(tags::TEST_REQ_ID).ok()?.strip_prefix(RECEIPT_PREFIX)?.parse().ok()
}

fn after(at: Nanos, wait: Nanos) -> Nanos {
    Nanos(at.0.saturating_add(wait.0))
}

impl<O: Outbox> Core<O> {
    /// How long the peer may stay silent: the heartbeat interval plus 20% for transmission time.
    pub(super) fn heartbeat_timeout(&self) -> Nanos {
        Nanos(self.heartbeat_interval.0.saturating_add(self.heartbeat_interval.0 / 5))
    }

    /// When to send a TestRequest to a silent peer or, if one is already outstanding, when to disconnect.
    fn silence_deadline(&self) -> Nanos {
        after(self.test_request_sent_at.unwrap_or(self.last_received_at), self.heartbeat_timeout())
    }

    /// When our next heartbeat is due, one interval after our last message. `None` while a TestRequest is
    /// unanswered: no heartbeats are sent until the peer responds, or is disconnected 1.2 intervals after the
    /// TestRequest.
    fn heartbeat_deadline(&self) -> Option<Nanos> {
        self.test_request_sent_at.is_none().then(|| after(self.last_sent_at, self.heartbeat_interval))
    }

    fn gap_deadline(&self) -> Option<Nanos> {
        self.gap.requested.map(|requested| after(requested.at, self.config.gap_timeout))
    }

    pub(super) fn next_deadline(&self) -> Option<Nanos> {
        match self.state {
            State::AwaitingLogon { since } | State::LogonSent { since, .. } => {
                Some(after(since, self.config.logon_timeout))
            }
            State::LogoutSent { since, .. } => Some(after(since, self.config.logout_timeout)),
            State::LogoutReceived { since } => Some(after(since, LAST_RECEIPT_TIMEOUT)),
            State::Active => {
                let has_heartbeats = self.heartbeat_interval.0 > 0;
                let silence = has_heartbeats.then(|| self.silence_deadline());
                let heartbeat = if has_heartbeats { self.heartbeat_deadline() } else { None };
                [silence, heartbeat, self.gap_deadline()].into_iter().flatten().min()
            }
            State::Disconnected | State::LogonPending(_) | State::Closing(_) => None,
        }
    }

    /// Handles expired timers. Returns true if a heartbeat was sent, which means that the session has sent
    /// nothing else for a full interval.
    pub(super) fn on_timeout(&mut self) -> bool {
        if self.next_deadline().is_none_or(|deadline| deadline > self.now) {
            return false;
        }
        match self.state {
            State::AwaitingLogon { .. } | State::LogonSent { .. } => {
                self.close(DisconnectReason::LogonTimeout);
            }
            State::LogoutSent { why, .. } => self.close(match why {
                DisconnectReason::LogoutComplete => DisconnectReason::LogoutTimeout,
                other => other,
            }),
            State::LogoutReceived { .. } => self.answer_logout(),
            State::Active => return self.on_active_timeout(),
            State::Disconnected | State::LogonPending(_) | State::Closing(_) => {}
        }
        false
    }

    pub(super) fn send_test_request(&mut self) {
        self.send_admin(msg_type::TEST_REQUEST, |fields| fields.str(tags::TEST_REQ_ID, TEST_REQ_ID));
        self.test_request_sent_at = Some(self.now);
    }

    pub(super) fn request_receipt(&mut self) {
        let seq = self.next_out;
        self.send_admin(msg_type::TEST_REQUEST, |fields| {
            fields.text(tags::TEST_REQ_ID, format_args!("{RECEIPT_PREFIX}{seq}"));
        });
    }

    /// Records a receipt. FIX engines process messages in sequence, so a peer that answers a TestRequest has
    /// read everything before it.
    pub(super) fn on_heartbeat(&mut self, message: &Message<'_>) {
        if let Some(seq) = receipt_number(message).filter(|seq| *seq < self.next_out) {
            self.read_below = self.read_below.max(seq);
        }
    }

    fn on_active_timeout(&mut self) -> bool {
        let mut is_idle = false;
        if self.heartbeat_interval.0 > 0 {
            if self.silence_deadline() <= self.now {
                if self.test_request_sent_at.is_some() {
                    self.close(DisconnectReason::HeartbeatTimeout);
                    return false;
                }
                self.send_test_request();
            }
            if self.heartbeat_deadline().is_some_and(|deadline| deadline <= self.now) {
                self.send_admin(msg_type::HEARTBEAT, |_| {});
                is_idle = true;
            }
        }
        if self.gap_deadline().is_some_and(|deadline| deadline <= self.now) {
            self.send_resend_request();
        }
        is_idle
    }
}
