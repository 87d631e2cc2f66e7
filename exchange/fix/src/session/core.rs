//! The session's state machine, with one inbound message handler per state. Application messages reach the
//! driver only in sequence, and only after identity and dictionary checks.

use super::config::Config;
use super::heartbeat::receipt_number;
use super::logon::PendingLogon;
use super::output::{Counters, DisconnectReason};
use super::resend::{Gap, Queued};
use crate::Outbox;
use crate::error::{Excerpt, FieldError, RejectReason};
use crate::message::Message;
use crate::tags::{self, msg_type};
use std::fmt;
use wire::Nanos;

/// The highest sequence number accepted, low enough that incrementing can never overflow.
pub(super) const MAX_SEQ_NUM: u64 = 1 << 62;

/// How many of our most recent ResendRequests have their sequence numbers remembered.
pub(super) const TRACKED_RESEND_REQUESTS: usize = 4;

/// A range of sequence numbers to resend.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct ResendRange {
    /// The first number.
    pub(super) from: u64,
    /// The last sequence number to resend. `None` means no upper limit, so the range also covers messages
    /// sent while the resend is in progress.
    pub(super) through: Option<u64>,
}

/// The state of the session.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum State {
    /// No connection.
    Disconnected,
    /// Acceptor: connected, nothing received yet.
    AwaitingLogon { since: Nanos },
    /// Acceptor: a Logon has arrived, and the application has yet to accept or reject it. No further input is
    /// processed until then.
    LogonPending(PendingLogon),
    /// Initiator: our Logon, number `seq`, waits for its answer.
    LogonSent { since: Nanos, seq: u64 },
    /// Logged on.
    Active,
    /// We have sent a Logout and await the peer's reply. `why` is the reason to report when the connection
    /// closes.
    LogoutSent { since: Nanos, why: DisconnectReason },
    /// The peer has sent a Logout, and our reply waits for the Heartbeat that confirms that it has read our
    /// messages.
    LogoutReceived { since: Nanos },
    /// The driver is to disconnect once the last bytes are transmitted.
    Closing(DisconnectReason),
}

/// What the session's caller must be told about an inbound message. The message itself stays in the receive
/// buffer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum MessageOutcome {
    None,
    LogonRequested,
    Application,
    PeerRejected,
    LoggedOut,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Core<O> {
    pub(super) config: Config,
    pub(super) state: State,
    /// The latest time that the driver has given.
    pub(super) now: Nanos,
    /// The sequence number expected of the peer's next message.
    pub(super) next_in: u64,
    /// The sequence number of our next message.
    pub(super) next_out: u64,
    /// The peer's CompID. If the configuration has none, it is empty until a Logon.
    pub(super) target: Vec<u8>,
    /// HeartBtInt(108); zero: no heartbeats.
    pub(super) heartbeat_interval: Nanos,
    pub(super) last_sent_at: Nanos,
    pub(super) last_received_at: Nanos,
    /// When the unanswered TestRequest was sent.
    pub(super) test_request_sent_at: Option<Nanos>,
    /// The peer has confirmed that it has read our messages below this sequence number.
    pub(super) read_below: u64,
    /// The application wants a receipt for our messages below this sequence number before the session ends.
    pub(super) confirm_below: u64,
    pub(super) gap: Gap,
    pub(super) outbox: O,
    /// The first number that this process has sent. Messages below it were sent by another process, before
    /// the session was taken over.
    pub(super) first_own_seq: u64,
    /// A range that the peer has asked us to resend, but that starts before the oldest message in the outbox.
    /// The resend waits until the application has rebuilt the older messages.
    pub(super) recall_range: Option<ResendRange>,
    /// Whether the resend in progress is paused until the application supplies more of the messages that the
    /// outbox lacks.
    pub(super) awaits_recall: bool,
    /// Whether a resend needs messages that the outbox lacks, and `Output::RecallRequested` has yet to ask
    /// the application for them.
    pub(super) recall_due: bool,
    /// The messages that the application most recently rebuilt for a resend because the outbox lacks them.
    /// They are kept while they are being resent.
    pub(super) recalled_messages: O,
    /// The sequence numbers that `recalled_messages` covers. Those without a message are gap-filled.
    pub(super) recalled_numbers: std::ops::Range<u64>,
    /// The range that is still to be resent.
    pub(super) resending: Option<ResendRange>,
    /// The first sequence number of the latest resend request, which is the one that the peer is waiting for.
    pub(super) resend_begin: u64,
    /// MsgSeqNum(34) of our Logon on this connection; 0: none.
    pub(super) logon_seq: u64,
    /// The count of received messages when we accepted a Logon that does not show whether the peer has missed
    /// any. Its next message does.
    pub(super) unanswered_logon: Option<u64>,
    /// MsgSeqNum(34) of our last ResendRequests on this connection; 0: none.
    pub(super) resend_request_seqs: [u64; TRACKED_RESEND_REQUESTS],
    /// Whether a peer whose first message is rejected gets a Logout with the reason, instead of a silent
    /// disconnect.
    pub(super) explains_rejections: bool,
    /// Overrides our BeginString(8) while rejecting a peer that uses another FIX version.
    pub(super) foreign_begin_string: Option<&'static str>,
    /// Whether to set PossResend(97)=Y on outgoing messages, because their content may have been sent before
    /// under other sequence numbers.
    pub(super) possible_resend: bool,
    /// Bytes to transmit.
    pub(super) out: Vec<u8>,
    /// `Some` after a logon until the driver has been told. The value says whether the sequence numbers were
    /// reset.
    pub(super) unreported_logon: Option<bool>,
    pub(super) counters: Counters,
}

/// Why a message fails the CompID and SendingTime checks.
#[derive(Clone, Copy)]
enum IdentityError {
    /// A field is missing or malformed: reject the message and go on.
    Field(FieldError),
    /// Another CompID: reject the message and log out.
    CompId { tag: u32, got: Excerpt },
    /// Too far from our clock: reject the message and log out.
    SendingTime { got: Excerpt },
}

impl IdentityError {
    fn reason(&self) -> DisconnectReason {
        match self {
            IdentityError::Field(_) => DisconnectReason::BadLogon,
            IdentityError::CompId { .. } => DisconnectReason::CompId,
            IdentityError::SendingTime { .. } => DisconnectReason::SendingTime,
        }
    }
}

impl<O: Outbox> Core<O> {
    pub(super) fn on_message(&mut self, message: &Message<'_>) -> MessageOutcome {
        self.counters.received += 1;
        match self.state {
            State::AwaitingLogon { .. } => self.on_first_message(message),
            State::LogonSent { seq, .. } => self.on_logon_response(message, seq),
            State::Active => self.on_active(message),
            State::LogoutSent { why, .. } => self.on_message_after_logout(message, why),
            State::LogoutReceived { .. } => self.on_message_after_peer_logout(message),
            // The poll loop reads no message in these states.
            State::Disconnected | State::LogonPending(_) | State::Closing(_) => {
                unreachable!("no message is read in {:?}", self.state)
            }
        }
    }

    pub(super) fn close(&mut self, why: DisconnectReason) {
        self.state = State::Closing(why);
    }

    /// Advances the inbound sequence number if `seq` is the expected one.
    pub(super) fn count_received(&mut self, seq: u64) {
        if seq == self.next_in {
            self.next_in += 1;
        }
    }

    /// Whether the message has the session's BeginString(8).
    pub(super) fn has_own_begin_string(&self, message: &Message<'_>) -> bool {
        message.begin_string() == self.config.begin_string().as_bytes()
    }

    /// Checks SenderCompID(49), TargetCompID(56) and SendingTime(52).
    fn check_identity(&self, message: &Message<'_>) -> Result<(), IdentityError> {
        let sender = message.required(tags::SENDER_COMP_ID).map_err(IdentityError::Field)?;
        let target = message.required(tags::TARGET_COMP_ID).map_err(IdentityError::Field)?;
        if !self.target.is_empty() && sender != self.target {
            return Err(IdentityError::CompId { tag: tags::SENDER_COMP_ID, got: Excerpt::new(sender) });
        }
        if target != self.config.sender.as_bytes() {
            return Err(IdentityError::CompId { tag: tags::TARGET_COMP_ID, got: Excerpt::new(target) });
        }
        let at = message.timestamp(tags::SENDING_TIME).map_err(IdentityError::Field)?;
        match self.config.sending_time_tolerance {
            Some(tolerance) if at.0.abs_diff(self.now.0) > tolerance.0 => {
                let got = Excerpt::new(message.get(tags::SENDING_TIME).unwrap_or_default());
                Err(IdentityError::SendingTime { got })
            }
            _ => Ok(()),
        }
    }

    /// For an initiator: returns the reason to disconnect if the peer's Logon fails the CompID or SendingTime
    /// check.
    pub(super) fn logon_identity_error(&self, message: &Message<'_>) -> Option<DisconnectReason> {
        self.check_identity(message).err().map(|error| error.reason())
    }

    /// For an acceptor: rejects a Logon that fails the CompID or SendingTime check. Returns whether it was
    /// rejected.
    pub(super) fn reject_foreign_logon(&mut self, message: &Message<'_>) -> bool {
        let Err(error) = self.check_identity(message) else { return false };
        let why = error.reason();
        match error {
            IdentityError::Field(error) => self.reject_first_message(why, format_args!("{error}")),
            IdentityError::CompId { tag, got } => {
                let name = tags::name(tag).unwrap_or_default();
                self.reject_first_message(
                    why,
                    format_args!("{name}({tag})={got} is not the one of this session"),
                );
            }
            IdentityError::SendingTime { got } => {
                let clock = crate::timestamp::to_text(self.now);
                let clock = Excerpt::new(&clock);
                let text = format_args!(
                    "SendingTime(52)={got} is too far from our clock {clock}: set the clock, or the time zone (52 is in UTC)"
                );
                self.reject_first_message(why, text);
            }
        }
        true
    }

    /// Disconnects a peer whose first message is rejected. If `explains_rejections` is set, first sends a
    /// Logout with `text`.
    pub(super) fn reject_first_message(&mut self, why: DisconnectReason, text: fmt::Arguments<'_>) {
        if self.explains_rejections {
            self.logout_and_close(why, text);
        } else {
            self.close(why);
        }
    }

    /// Whether the fast path may be used: the session is logged on, has no sequence gap, and has no pending
    /// notification for the driver.
    #[inline]
    pub(super) fn awaits_only_messages(&self) -> bool {
        self.state == State::Active
            && self.unreported_logon.is_none()
            && !self.recall_due
            && self.gap.is_closed()
    }

    /// Whether `order` has the expected sequence number, this session's CompIDs and an acceptable
    /// SendingTime.
    #[inline]
    pub(super) fn is_next(&self, order: &crate::PlainOrder<'_>) -> bool {
        let is_in_time = |tolerance: Nanos| order.sending_time.0.abs_diff(self.now.0) <= tolerance.0;
        order.seq == self.next_in
            && (self.target.is_empty() || order.sender == self.target)
            && order.target == self.config.sender.as_bytes()
            && self.config.sending_time_tolerance.is_none_or(is_in_time)
    }

    /// Records the receipt of a fast-path message, and advances the inbound sequence number.
    pub(super) fn count_plain_order(&mut self) {
        self.counters.received += 1;
        self.next_in += 1;
        (self.last_received_at, self.test_request_sent_at) = (self.now, None);
    }

    fn on_active(&mut self, message: &Message<'_>) -> MessageOutcome {
        self.last_received_at = self.now;
        self.test_request_sent_at = None;
        if !self.has_own_begin_string(message) {
            let got = Excerpt::new(message.begin_string());
            let expected = Excerpt::new(self.config.begin_string().as_bytes());
            self.logout(
                DisconnectReason::BeginString,
                Some(format_args!(
                    "Incorrect BeginString: expected BeginString(8)={expected} but received {got}"
                )),
            );
            return MessageOutcome::None;
        }
        let seq = match message.seq() {
            Ok(seq) => seq,
            Err(error) => {
                // Per FIX 4.4 volume 2, a missing MsgSeqNum is fatal. A Reject could not refer to the
                // message, so log out instead.
                self.logout(DisconnectReason::NoSeqNum, Some(format_args!("{error}")));
                self.close(DisconnectReason::NoSeqNum);
                return MessageOutcome::None;
            }
        };
        if let Err(error) = self.check_identity(message) {
            self.count_received(seq);
            self.reject_foreign_message(message, error);
            return MessageOutcome::None;
        }
        let kind = message.msg_type();
        if kind == msg_type::LOGOUT.as_bytes() {
            return self.on_logout(seq);
        }
        if kind == msg_type::SEQUENCE_RESET.as_bytes() && !message.flag(tags::GAP_FILL_FLAG) {
            return self.on_sequence_reset(message);
        }
        if kind == msg_type::LOGON.as_bytes() && message.flag(tags::RESET_SEQ_NUM_FLAG) {
            return self.on_reset_logon(message, seq);
        }
        if message.is_poss_dup()
            && kind != msg_type::SEQUENCE_RESET.as_bytes()
            && !self.check_original_time(message, seq)
        {
            return MessageOutcome::None;
        }
        if seq < self.next_in && message.is_poss_dup() {
            self.counters.duplicates += 1;
            return MessageOutcome::None;
        }
        if kind == msg_type::RESEND_REQUEST.as_bytes() {
            return self.on_resend_request(message, seq);
        }
        if seq < self.next_in {
            self.logout_seq_too_low(seq);
            return MessageOutcome::None;
        }
        if seq > self.next_in {
            let (messages, bytes) = (self.config.max_queued_messages, self.config.max_queued_bytes);
            if !self.gap.enqueue(seq, message.bytes(), messages, bytes) {
                self.counters.queue_overflows += 1;
            }
            self.on_early_message(seq);
            return MessageOutcome::None;
        }
        self.handle_in_sequence(message)
    }

    fn reject_foreign_message(&mut self, message: &Message<'_>, error: IdentityError) {
        match error {
            IdentityError::Field(error) => self.reject_field(message, &error),
            IdentityError::CompId { tag, got } => {
                let name = tags::name(tag).unwrap_or_default();
                let words = RejectReason::CompIdProblem.words();
                let text = format_args!("{words}: {name}({tag})={got} is not of this session");
                self.reject(message, RejectReason::CompIdProblem, None, text);
                self.logout(DisconnectReason::CompId, None);
            }
            IdentityError::SendingTime { got } => {
                let words = RejectReason::SendingTimeAccuracy.words();
                let clock = crate::timestamp::to_text(self.now);
                let clock = Excerpt::new(&clock);
                let text = format_args!("{words}: SendingTime(52)={got} is too far from our clock {clock}");
                self.reject(message, RejectReason::SendingTimeAccuracy, None, text);
                self.logout(DisconnectReason::SendingTime, None);
            }
        }
    }

    /// Checks that a possible duplicate has an OrigSendingTime(122) that is not after its SendingTime(52).
    /// Returns false if it was rejected.
    fn check_original_time(&mut self, message: &Message<'_>, seq: u64) -> bool {
        let original = match message.timestamp(tags::ORIG_SENDING_TIME) {
            Ok(at) => at,
            Err(error) => {
                self.count_received(seq);
                self.reject_field(message, &error);
                return false;
            }
        };
        // `check_identity` has checked that SendingTime(52) is well formed.
        if message.timestamp(tags::SENDING_TIME).is_ok_and(|at| original <= at) {
            return true;
        }
        self.count_received(seq);
        let words = RejectReason::SendingTimeAccuracy.words();
        let got = Excerpt::new(message.get(tags::ORIG_SENDING_TIME).unwrap_or_default());
        let text = format_args!("{words}: OrigSendingTime(122)={got} is after SendingTime(52)");
        self.reject(message, RejectReason::SendingTimeAccuracy, None, text);
        self.logout(DisconnectReason::SendingTime, None);
        false
    }

    /// Sends a Logout that states the expected and received sequence numbers, then disconnects.
    pub(super) fn logout_seq_too_low(&mut self, seq: u64) {
        let expected = self.next_in;
        self.logout(
            DisconnectReason::SeqTooLow,
            Some(format_args!("MsgSeqNum too low, expecting {expected} but received {seq}")),
        );
        self.close(DisconnectReason::SeqTooLow);
    }

    /// Handles a message that has the expected sequence number. It has either just arrived, or was queued
    /// during a sequence gap.
    pub(super) fn handle_in_sequence(&mut self, message: &Message<'_>) -> MessageOutcome {
        self.next_in += 1;
        let outcome = self.dispatch(message);
        self.gap.close_if_filled(self.next_in);
        outcome
    }

    fn dispatch(&mut self, message: &Message<'_>) -> MessageOutcome {
        if let Err(error) = self.config.dictionary().check(message) {
            self.reject_field(message, &error);
            return MessageOutcome::None;
        }
        match message.msg_type() {
            b"0" => {
                self.on_heartbeat(message);
                MessageOutcome::None
            }
            b"1" => {
                let id = message.get(tags::TEST_REQ_ID).unwrap_or_default();
                self.send_admin(msg_type::HEARTBEAT, |fields| fields.bytes(tags::TEST_REQ_ID, id));
                MessageOutcome::None
            }
            b"3" => MessageOutcome::PeerRejected,
            b"4" => self.on_gap_fill(message),
            b"A" => {
                let text =
                    format_args!("Message refused: Logon while logged on, without ResetSeqNumFlag(141)=Y");
                self.reject(message, RejectReason::Other, None, text);
                MessageOutcome::None
            }
            _ => MessageOutcome::Application,
        }
    }

    /// Rejects an oversized message, of which only the header was kept. Its sequence number is consumed,
    /// because a resend would be just as long.
    pub(super) fn on_oversized_message(&mut self, message: &Message<'_>) {
        self.counters.received += 1;
        self.last_received_at = self.now;
        self.test_request_sent_at = None;
        if self.state != State::Active {
            return;
        }
        let most = self.config.max_message;
        let length = Excerpt::new(message.get(tags::BODY_LENGTH).unwrap_or_default());
        let Ok(seq) = message.seq() else {
            let text = format_args!(
                "Message too long: BodyLength(9)={length}, a message has at most {most} bytes; its MsgSeqNum(34) is not in its header"
            );
            return self.logout_and_close(DisconnectReason::NoSeqNum, text);
        };
        if seq < self.next_in {
            if message.is_poss_dup() {
                self.counters.duplicates += 1;
            } else {
                self.logout_seq_too_low(seq);
            }
            return;
        }
        self.count_received(seq);
        self.gap.close_if_filled(self.next_in);
        let text =
            format_args!("Message too long: BodyLength(9)={length}, a message has at most {most} bytes");
        self.reject(message, RejectReason::Other, Some(i64::from(tags::BODY_LENGTH)), text);
        if seq >= self.next_in {
            self.gap.mark_handled(seq, self.config.max_queued_messages);
            self.on_early_message(seq);
        }
    }

    /// Handles the peer's Logout whatever its sequence number, since the peer may always log out. Any gap is
    /// detected at the next Logon.
    fn on_logout(&mut self, seq: u64) -> MessageOutcome {
        self.count_received(seq);
        if self.read_below < self.confirm_below && !self.owes_resend() {
            self.request_receipt();
            self.state = State::LogoutReceived { since: self.now };
        } else {
            self.answer_logout();
        }
        MessageOutcome::LoggedOut
    }

    pub(super) fn answer_logout(&mut self) {
        if !self.owes_resend() {
            self.send_admin(msg_type::LOGOUT, |_| {});
        }
        self.close(DisconnectReason::PeerLogout);
    }

    /// Handles a message that arrives after the peer's Logout. Only Heartbeats are processed.
    fn on_message_after_peer_logout(&mut self, message: &Message<'_>) -> MessageOutcome {
        if let Ok(seq) = message.seq()
            && message.msg_type() == msg_type::HEARTBEAT.as_bytes()
            && self.has_own_begin_string(message)
            && self.check_identity(message).is_ok()
        {
            self.count_received(seq);
            self.on_heartbeat(message);
            if self.read_below >= self.confirm_below {
                self.answer_logout();
            }
        }
        MessageOutcome::None
    }

    /// Handles a message that arrives after our Logout. Only three kinds are processed: the Logout reply,
    /// ResendRequests, and a TestRequest by which the peer checks that we have read its messages. Other
    /// messages do not advance the sequence number, so they are requested again after the next Logon.
    fn on_message_after_logout(&mut self, message: &Message<'_>, why: DisconnectReason) -> MessageOutcome {
        let Ok(seq) = message.seq() else { return MessageOutcome::None };
        if !self.has_own_begin_string(message) || self.check_identity(message).is_err() {
            return MessageOutcome::None;
        }
        match message.msg_type() {
            b"5" => {
                self.count_received(seq);
                self.close(why);
                MessageOutcome::LoggedOut
            }
            b"1" if seq == self.next_in && receipt_number(message).is_some() => {
                self.handle_in_sequence(message)
            }
            b"2" if !message.is_poss_dup() => self.on_resend_request(message, seq),
            _ => MessageOutcome::None,
        }
    }

    /// Takes the message with the expected sequence number from the queue of out-of-order messages, if it is
    /// there.
    pub(super) fn take_queued(&mut self) -> Option<Vec<u8>> {
        if self.state != State::Active {
            return None;
        }
        loop {
            self.pass_filled();
            match self.gap.take(self.next_in) {
                Some(Queued::Message(bytes)) => return Some(bytes),
                Some(Queued::Handled) => {
                    self.next_in += 1;
                    self.gap.close_if_filled(self.next_in);
                }
                None => break,
            }
        }
        if self.gap.dropped && self.gap.is_empty() && self.gap.requested.is_some() {
            self.send_resend_request();
        }
        None
    }
}
