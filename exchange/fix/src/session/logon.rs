//! The Logon handshake for acceptors and initiators, including the driver's decision to accept and sequence
//! number resets.

use super::config::Role;
use super::core::{Core, MessageOutcome, ResendRange, State};
use super::output::DisconnectReason;
use super::resend::PendingResendRequest;
use crate::error::{Excerpt, RejectReason};
use crate::message::Message;
use crate::tags::{self, msg_type};
use crate::{FieldError, Outbox, Version};
use std::fmt;
use wire::Nanos;

/// How long to wait for the peer to resend in response to our NextExpectedMsgSeqNum(789) before sending an
/// explicit ResendRequest.
const IMPLICIT_RESEND_TIMEOUT: Nanos = Nanos(1_000_000_000);

/// The fields of a Logon that are needed to answer it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct PendingLogon {
    pub(super) seq: u64,
    pub(super) heartbeat_secs: u64,
    /// Whether the Logon has ResetSeqNumFlag(141)=Y. If so, our response sets the flag too.
    pub(super) reset_requested: bool,
    /// Whether the session was logged on already.
    pub(super) in_session: bool,
    /// NextExpectedMsgSeqNum(789): the number that the peer expects of our Logon.
    pub(super) next_expected: Option<u64>,
}

/// The error from accepting or rejecting a Logon when none is pending, because the peer has disconnected or
/// the Logon was already answered.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("no Logon waits for a decision: the peer disconnected meanwhile, or it was answered before")]
pub struct NoLogonPending;

fn seconds(secs: u64) -> Nanos {
    Nanos(secs.saturating_mul(1_000_000_000))
}

impl<O: Outbox> Core<O> {
    /// Resets both sequence numbers to 1. Earlier messages can no longer be resent.
    pub(super) fn reset_numbers(&mut self) {
        self.next_in = 1;
        self.next_out = 1;
        self.first_own_seq = 1;
        self.read_below = 0;
        self.confirm_below = 0;
        self.recall_range = None;
        self.recall_due = false;
        self.stop_resending();
        self.outbox.clear();
        self.gap.clear();
    }

    pub(super) fn on_connected(&mut self, reset: bool) {
        debug_assert_eq!(self.state, State::Disconnected, "one connection at a time");
        match self.config.role {
            Role::Acceptor => self.state = State::AwaitingLogon { since: self.now },
            Role::Initiator => {
                if reset {
                    self.reset_numbers();
                }
                self.state = State::LogonSent { since: self.now, seq: self.next_out };
                self.send_logon(self.config.heartbeat_secs, reset, None);
            }
        }
    }

    /// Sends our Logon, with `next_expected` as NextExpectedMsgSeqNum(789) if given.
    fn send_logon(&mut self, heartbeat_secs: u64, reset: bool, next_expected: Option<u64>) {
        self.heartbeat_interval = seconds(heartbeat_secs);
        self.logon_seq = self.next_out;
        self.resend_request_seqs = Default::default();
        let password = self.config.password.clone().filter(|_| self.config.role == Role::Initiator);
        self.send_admin(msg_type::LOGON, |fields| {
            fields.u64(tags::ENCRYPT_METHOD, 0);
            fields.u64(tags::HEART_BT_INT, heartbeat_secs);
            if reset {
                fields.bool(tags::RESET_SEQ_NUM_FLAG, true);
            }
            if let Some(password) = &password {
                fields.bytes(tags::PASSWORD, password.expose());
            }
            if let Some(next) = next_expected {
                fields.u64(tags::NEXT_EXPECTED_MSG_SEQ_NUM, next);
            }
        });
    }

    /// Handles an acceptor's first message. A peer that does not match this session is disconnected silently,
    /// unless `explains_rejections` is set.
    pub(super) fn on_first_message(&mut self, message: &Message<'_>) -> MessageOutcome {
        if message.msg_type() != msg_type::LOGON.as_bytes() {
            self.close(DisconnectReason::NotLogon);
            return MessageOutcome::None;
        }
        if self.config.target.is_empty() {
            self.target.clear();
            self.target.extend_from_slice(message.get(tags::SENDER_COMP_ID).unwrap_or_default());
        }
        if !self.has_own_begin_string(message) {
            self.reject_version(message);
            return MessageOutcome::None;
        }
        if self.reject_foreign_logon(message) {
            return MessageOutcome::None;
        }
        let seq = match message.seq() {
            Ok(seq) => seq,
            Err(error) => {
                self.reject_first_message(DisconnectReason::NoSeqNum, format_args!("{error}"));
                return MessageOutcome::None;
            }
        };
        match self.parse_logon(message, seq, false) {
            Ok(pending) => {
                self.state = State::LogonPending(pending);
                MessageOutcome::LogonRequested
            }
            Err(error) => {
                self.logout_and_close(DisconnectReason::BadLogon, format_args!("{error}"));
                MessageOutcome::None
            }
        }
    }

    /// Rejects a Logon with the wrong FIX version. The Logout uses the peer's BeginString, so that the peer
    /// can parse it.
    fn reject_version(&mut self, message: &Message<'_>) {
        let ours = self.config.version;
        let (got, expected) = (Excerpt::new(message.begin_string()), ours.begin_string());
        self.foreign_begin_string = Version::standard_begin_string(message.begin_string());
        let text =
            format_args!("BeginString(8)={got} is not the version of this session: it uses {expected}");
        self.reject_first_message(DisconnectReason::BeginString, text);
        self.foreign_begin_string = None;
    }

    /// Handles a Logon with ResetSeqNumFlag(141)=Y while the session is logged on: it resets both sequence
    /// numbers.
    pub(super) fn on_reset_logon(&mut self, message: &Message<'_>, seq: u64) -> MessageOutcome {
        let logon = if self.config.role == Role::Initiator {
            Err(FieldError::wrong(RejectReason::Other, tags::RESET_SEQ_NUM_FLAG, b"Y"))
        } else {
            self.parse_logon(message, seq, true)
        };
        match logon {
            Ok(pending) => {
                self.state = State::LogonPending(pending);
                MessageOutcome::LogonRequested
            }
            Err(error) => {
                self.logout_and_close(DisconnectReason::BadLogon, format_args!("{error}"));
                MessageOutcome::None
            }
        }
    }

    fn parse_logon(
        &self,
        message: &Message<'_>,
        seq: u64,
        in_session: bool,
    ) -> Result<PendingLogon, FieldError> {
        self.config.dictionary().check(message)?;
        let wrong = |tag: u32| {
            FieldError::wrong(RejectReason::ValueOutOfRange, tag, message.get(tag).unwrap_or_default())
        };
        // Only EncryptMethod(98)=0 (none) is accepted: connections are encrypted by TLS.
        if message.u64(tags::ENCRYPT_METHOD)? != 0 {
            return Err(wrong(tags::ENCRYPT_METHOD));
        }
        let heartbeat_secs = message.u64(tags::HEART_BT_INT).map_err(|_| wrong(tags::HEART_BT_INT))?;
        let (least, most) = self.config.heartbeat_limits_secs;
        if !(least..=most).contains(&heartbeat_secs) {
            return Err(wrong(tags::HEART_BT_INT));
        }
        let reset_requested = message.flag(tags::RESET_SEQ_NUM_FLAG);
        // A reset begins with number 1 (FIX 4.4 volume 2, "ResetSeqNumFlag").
        if reset_requested && seq != 1 {
            return Err(wrong(tags::MSG_SEQ_NUM));
        }
        let next_expected = message.optional(tags::NEXT_EXPECTED_MSG_SEQ_NUM, Message::u64)?;
        // Sequence numbers begin at 1, and after a reset our Logon has number 1.
        if next_expected.is_some_and(|next| next == 0 || reset_requested && next != 1) {
            return Err(wrong(tags::NEXT_EXPECTED_MSG_SEQ_NUM));
        }
        Ok(PendingLogon { seq, heartbeat_secs, reset_requested, in_session, next_expected })
    }

    pub(super) fn on_accepted(&mut self) -> Result<(), NoLogonPending> {
        let State::LogonPending(pending) = self.state else { return Err(NoLogonPending) };
        let reset = pending.reset_requested || self.config.reset_on_logon;
        if reset {
            self.reset_numbers();
        }
        if pending.seq < self.next_in {
            self.logout_seq_too_low(pending.seq);
            return Ok(());
        }
        let (own, expected) = (self.next_out, pending.next_expected);
        if let Some(expected) = expected.filter(|expected| *expected > own && !reset) {
            self.count_received(pending.seq);
            let text = format_args!(
                "NextExpectedMsgSeqNum(789)={expected} is too high: our next number is {own}; if yours are lost, log on with \
                 ResetSeqNumFlag(141)=Y"
            );
            self.logout_and_close(DisconnectReason::BadLogon, text);
            return Ok(());
        }
        let next_in = self.next_in + u64::from(pending.seq == self.next_in);
        self.send_logon(pending.heartbeat_secs, pending.reset_requested, expected.map(|_| next_in));
        if expected.is_some() && pending.seq > self.next_in {
            // The NextExpectedMsgSeqNum in our Logon acts as an implicit resend request. Backdate the gap
            // timer, so that an explicit ResendRequest follows soon if the peer ignores it.
            let wait = self.config.gap_timeout.0.saturating_sub(IMPLICIT_RESEND_TIMEOUT.0);
            self.gap.requested = Some(PendingResendRequest {
                through: pending.seq - 1,
                at: Nanos(self.now.0.saturating_sub(wait)),
            });
        }
        self.unanswered_logon = (own > 1 && expected.is_none()).then_some(self.counters.received);
        self.become_active(pending.seq, reset);
        if let Some(from) = expected.filter(|expected| *expected < own) {
            self.answer_resend_request(ResendRange { from, through: None });
        }
        Ok(())
    }

    pub(super) fn on_rejected(&mut self, text: Option<fmt::Arguments<'_>>) -> Result<(), NoLogonPending> {
        let State::LogonPending(pending) = self.state else { return Err(NoLogonPending) };
        // A rejected reset leaves the sequence numbers unchanged. Any other rejected Logon consumes its
        // number, if that is the expected one.
        if !pending.reset_requested {
            self.count_received(pending.seq);
        }
        match text {
            Some(text) => self.logout_and_close(DisconnectReason::Refused, text),
            None => self.close(DisconnectReason::Refused),
        }
        Ok(())
    }

    /// Initiator: handles the answer to our Logon, which had the number `sent`.
    pub(super) fn on_logon_response(&mut self, message: &Message<'_>, sent: u64) -> MessageOutcome {
        if !self.has_own_begin_string(message) {
            self.close(DisconnectReason::BeginString);
            return MessageOutcome::None;
        }
        if let Some(why) = self.logon_identity_error(message) {
            let got = Excerpt::new(message.bytes());
            self.logout_and_close(why, format_args!("{why}: {got}"));
            return MessageOutcome::None;
        }
        let Ok(seq) = message.seq() else {
            self.close(DisconnectReason::NoSeqNum);
            return MessageOutcome::None;
        };
        if message.msg_type() == msg_type::LOGOUT.as_bytes() {
            self.count_received(seq);
            self.close(DisconnectReason::PeerRefused);
            return MessageOutcome::LoggedOut;
        }
        if message.msg_type() != msg_type::LOGON.as_bytes() {
            self.close(DisconnectReason::NotLogon);
            return MessageOutcome::None;
        }
        if seq < self.next_in {
            self.logout_seq_too_low(seq);
            return MessageOutcome::None;
        }
        match message.u64(tags::HEART_BT_INT) {
            Ok(secs) => self.heartbeat_interval = seconds(secs),
            Err(error) => {
                self.logout_and_close(DisconnectReason::BadLogon, format_args!("{error}"));
                return MessageOutcome::None;
            }
        }
        // The peer's response may set ResetSeqNumFlag(141) only if our Logon had sequence number 1. Otherwise
        // the peer has reset and we have not, so the two sides would disagree on the numbers.
        let reset = message.flag(tags::RESET_SEQ_NUM_FLAG);
        if reset && sent != 1 {
            let text =
                format_args!("ResetSeqNumFlag(141)=Y was not asked for: our Logon had MsgSeqNum(34)={sent}");
            self.logout_and_close(DisconnectReason::BadLogon, text);
            return MessageOutcome::None;
        }
        self.become_active(seq, reset);
        // Messages submitted while our Logon was unanswered were only stored in the outbox. Transmit them
        // now.
        if self.next_out > sent + 1 {
            self.resend(ResendRange { from: sent + 1, through: None });
        }
        MessageOutcome::None
    }

    fn become_active(&mut self, seq: u64, reset: bool) {
        self.state = State::Active;
        self.last_received_at = self.now;
        self.test_request_sent_at = None;
        self.unreported_logon = Some(reset);
        if seq > self.next_in {
            self.gap.mark_handled(seq, self.config.max_queued_messages);
            self.on_early_message(seq);
        } else {
            self.count_received(seq);
        }
    }
}
