//! Sending: application messages, administrative messages, rejects and logouts.

use super::core::{Core, ResendRange, State};
use super::output::DisconnectReason;
use crate::error::{FieldError, RejectReason};
use crate::message::Message;
use crate::tags::{self, msg_type};
use crate::{Fields, Header, Outbox, Sent};
use std::fmt;
use wire::Nanos;

/// How long after our Logon a peer that has missed messages is expected to ask for them.
const RESEND_REQUEST_WAIT: Nanos = Nanos::SECOND;

/// Maps each routing tag of an inbound message to the tag that carries its value in the response (FIX 4.4
/// volume 1, "Third party message routing").
const RETURN_ROUTES: [(u32, u32); 6] = [
    (tags::DELIVER_TO_COMP_ID, tags::ON_BEHALF_OF_COMP_ID),
    (tags::DELIVER_TO_SUB_ID, tags::ON_BEHALF_OF_SUB_ID),
    (tags::ON_BEHALF_OF_COMP_ID, tags::DELIVER_TO_COMP_ID),
    (tags::ON_BEHALF_OF_SUB_ID, tags::DELIVER_TO_SUB_ID),
    (tags::DELIVER_TO_LOCATION_ID, tags::ON_BEHALF_OF_LOCATION_ID),
    (tags::ON_BEHALF_OF_LOCATION_ID, tags::DELIVER_TO_LOCATION_ID),
];

fn write_return_route(to: &Message<'_>, fields: &mut Fields<'_>) {
    for (from_tag, to_tag) in RETURN_ROUTES {
        fields.bytes(to_tag, to.get(from_tag).unwrap_or_default());
    }
}

impl<O: Outbox> Core<O> {
    /// Encodes a message with the next outbound sequence number, and returns that number. `keep` stores the
    /// message in the outbox for resends, and `transmit` queues it for sending now.
    fn write_message(
        &mut self,
        kind: &[u8],
        keep: bool,
        transmit: bool,
        body: impl FnOnce(&mut Fields<'_>),
    ) -> u64 {
        let seq = self.next_out;
        self.next_out += 1;
        let header = Header {
            begin_string: self.foreign_begin_string.unwrap_or(self.config.begin_string()),
            msg_type: kind,
            sender: self.config.sender.as_bytes(),
            target: &self.target,
            seq,
            sending_time: self.now,
            original_sending_time: None,
            possible_resend: keep && self.possible_resend,
        };
        let before = self.out.len();
        let written = crate::writer::write_message(&mut self.out, &header, body);
        if keep {
            let possible_resend = self.possible_resend;
            self.outbox.put(
                seq,
                Sent { msg_type: kind, sending_time: self.now, possible_resend },
                &self.out[written],
            );
        }
        if transmit {
            self.last_sent_at = self.now;
            self.counters.sent += 1;
        } else {
            self.out.truncate(before);
        }
        seq
    }

    pub(super) fn send_application(&mut self, kind: &str, body: impl FnOnce(&mut Fields<'_>)) -> u64 {
        debug_assert!(
            !msg_type::is_admin(kind.as_bytes()),
            "35={kind} is an administrative message, which the session sends itself"
        );
        let is_active = self.state == State::Active;
        let transmits_now = is_active && self.resending.is_none();
        let seq = self.write_message(kind.as_bytes(), true, transmits_now, body);
        if let Some(ResendRange { through: Some(last), .. }) = self.resending.as_mut().filter(|_| is_active) {
            // Extend the resend in progress, so that this message follows the older ones.
            *last = seq;
        }
        seq
    }

    pub(super) fn send_admin(&mut self, kind: &str, body: impl FnOnce(&mut Fields<'_>)) {
        self.write_message(kind.as_bytes(), false, true, body);
    }

    /// Whether the peer has asked for messages that are not written yet. QuickFIX counts a Logout or a Reject
    /// as its next expected message, whatever its MsgSeqNum, and would never ask again for the message that
    /// really has that number. So neither may overtake a resend.
    pub(super) fn owes_resend(&self) -> bool {
        self.resending.is_some() || self.recall_range.is_some()
    }

    /// Sends a Logout and starts waiting for the peer's reply, or just closes the connection if a resend is
    /// owed or may be about to be requested. Callers omit `text` if they have just sent a Reject that gives the reason.
    pub(super) fn logout(&mut self, why: DisconnectReason, text: Option<fmt::Arguments<'_>>) {
        let may_yet_ask = self.unanswered_logon == Some(self.counters.received)
            && self.now.since(self.last_received_at) < RESEND_REQUEST_WAIT;
        if self.owes_resend() || may_yet_ask {
            return self.close(why);
        }
        self.send_admin(msg_type::LOGOUT, |fields| {
            if let Some(text) = text {
                fields.text(tags::TEXT, text);
            }
        });
        self.state = State::LogoutSent { since: self.now, why };
    }

    pub(super) fn logout_and_close(&mut self, why: DisconnectReason, text: fmt::Arguments<'_>) {
        self.logout(why, Some(text));
        self.close(why);
    }

    pub(super) fn reject_field(&mut self, message: &Message<'_>, error: &FieldError) {
        self.reject(message, error.reason, error.tag, format_args!("{error}"));
    }

    /// Sends a session Reject(3) for `message`, whose sequence number the caller has already handled. As FIX
    /// 4.4 volume 2 specifies, the Reject is kept for resends, because it may be the only response to a
    /// request.
    pub(super) fn reject(
        &mut self,
        message: &Message<'_>,
        reason: RejectReason,
        tag: Option<i64>,
        text: fmt::Arguments<'_>,
    ) {
        self.counters.rejects += 1;
        let last_reason = self.config.dictionary().last_reject_reason;
        let waits = self.owes_resend();
        let seq = self.write_message(msg_type::REJECT.as_bytes(), true, !waits, |fields| {
            write_return_route(message, fields);
            fields.u64(tags::REF_SEQ_NUM, message.seq().unwrap_or(0));
            fields.text(tags::TEXT, text);
            if let Some(tag) = tag {
                fields.i64(tags::REF_TAG_ID, tag);
            }
            fields.bytes(tags::REF_MSG_TYPE, message.msg_type());
            if reason.code() <= last_reason {
                fields.u64(tags::SESSION_REJECT_REASON, reason.code());
            }
        });
        // Extend the resend that is owed, so that the Reject follows it.
        for range in [&mut self.resending, &mut self.recall_range].into_iter().flatten() {
            range.through = range.through.map(|_| seq);
        }
    }

    /// Sends a BusinessMessageReject(j) of `message`. It is an application message, so it is kept for
    /// resends.
    pub(super) fn business_reject(
        &mut self,
        message: &Message<'_>,
        reason: u64,
        ref_id: &[u8],
        text: fmt::Arguments<'_>,
    ) {
        self.send_application(msg_type::BUSINESS_MESSAGE_REJECT, |fields| {
            write_return_route(message, fields);
            fields.u64(tags::REF_SEQ_NUM, message.seq().unwrap_or(0));
            fields.text(tags::TEXT, text);
            fields.bytes(tags::REF_MSG_TYPE, message.msg_type());
            fields.bytes(tags::BUSINESS_REJECT_REF_ID, ref_id);
            fields.u64(tags::BUSINESS_REJECT_REASON, reason);
        });
    }
}
