//! The FIX state of a session: its sequence numbers, its resend store, and what it needs to continue a
//! session that another gateway served. The `fix` crate implements the session protocol; this module adds
//! failover between gateways.

mod deferred;
mod inbound;
mod poss_dup;
mod recall;
mod receipts;
mod rejection_log;
mod report_numbers;

use crate::fix::reports::{self, ReportContext};
use crate::session::core::Ownership;
use crate::session::delivery::DeliveryMark;
use exchange_messages::event::SessionNumbers;
use exchange_messages::{AttachmentKind, ExchangeEvent};
use fix::tags::{self, msg_type};
use fix::{Config, MemoryOutbox, Session};
use poss_dup::PossDupRequests;
use recall::MessageRecall;
use receipts::Receipts;
use rejection_log::RecordingOutbox;
use std::fmt;
use wire::{Event, FrameError, Nanos, ReportSeq};

/// The maximum number of new messages that may queue up during a resend. The effective limit is at most half
/// of the outbox's capacity.
const MAX_WAITING: usize = 1_024;

pub(crate) struct FixSession {
    pub(super) session: Session<RecordingOutbox>,
    /// How many new messages may queue up during a resend before report delivery pauses.
    max_waiting: usize,
    /// The MsgSeqNum (34) of the latest Logon if it reset the sequence numbers, otherwise 0.
    pub(super) reset_logon_seq: u64,
    /// The number of Logons rejected while this gateway did not own the session. Each rejection's Logout
    /// consumed an outbound sequence number.
    rejected_logons: u64,
    /// The session's last event before this gateway took it over.
    last_inherited: ReportSeq,
    pub(super) recall: Option<Box<MessageRecall>>,
    pub(super) receipts: Receipts,
    /// Requests below this MsgSeqNum were sent to a gateway that failed, so its responses are unknown.
    orphaned_below: u64,
    /// Requests below this MsgSeqNum either reached the exchange or were rejected by another gateway. Only
    /// the engine can tell which.
    uncertain_below: u64,
    poss_dup: PossDupRequests,
    /// MsgSeqNum (34) and MsgType (35) of the last request.
    last_request: u64,
    last_type: Vec<u8>,
    /// MsgSeqNum (34) of the last request that was sent to the exchange. The requests after it were rejected
    /// here.
    last_forwarded: u64,
    /// Set after losing the session to another gateway: the MsgSeqNum up to which requests were rejected
    /// here, still to be recorded in the log.
    rejected_upto: Option<u64>,
}

impl FixSession {
    pub(super) fn new(config: Config, outbox: MemoryOutbox) -> Self {
        Self {
            max_waiting: MAX_WAITING.min(outbox.capacity() / 2),
            session: Session::new(config, outbox.into()),
            reset_logon_seq: 0,
            rejected_logons: 0,
            last_inherited: ReportSeq(0),
            recall: None,
            receipts: Receipts::default(),
            orphaned_below: 0,
            uncertain_below: 0,
            poss_dup: PossDupRequests::default(),
            last_request: 0,
            last_type: Vec::new(),
            last_forwarded: 0,
            rejected_upto: None,
        }
    }

    /// Resumes from the sequence numbers recorded in the log. `taken_over` is the logon's report number if
    /// the session's owner has changed.
    pub(super) fn continue_numbers(&mut self, numbers: &SessionNumbers, taken_over: Option<ReportSeq>) {
        if let Some(opened) = taken_over {
            let next_out = numbers.numbered + self.rejected_logons + 1;
            self.clear_requests();
            self.session.take_over(numbers.next_client_seq.into(), next_out);
            let mark = DeliveryMark { report: numbers.told, seq: numbers.marked };
            self.session.outbox_mut().note_report(mark);
            self.last_inherited = ReportSeq(opened.0.saturating_sub(1)).max(mark.report);
            self.uncertain_below = numbers.next_client_seq.into();
        } else {
            // This gateway already owned the session, but the log's count of outbound sequence numbers may be
            // higher than its own. The log ignores updates below that count, so skip ahead to match it.
            self.session.resume(self.session.next_in(), self.session.next_out().max(numbers.numbered + 1));
        }
        self.orphaned_below = numbers.orphaned_below.into();
        if numbers.next_client_seq == 1 {
            // The sequence numbers were reset. Requests sent before the reset must not be treated as new.
            self.uncertain_below = self.reset_logon_seq.max(self.orphaned_below);
        }
    }

    /// Drops the request state when this gateway loses the session. The new owner asks the client to resend
    /// the unresolved requests.
    pub(super) fn release(&mut self) {
        self.rejected_upto = (self.last_request > self.last_forwarded).then_some(self.last_request);
        (self.last_request, self.last_forwarded) = (0, 0);
        self.poss_dup = PossDupRequests::default();
    }

    /// Discards the state of earlier requests, because their sequence numbers no longer apply.
    pub(super) fn clear_requests(&mut self) {
        self.poss_dup = PossDupRequests::default();
        (self.last_request, self.last_forwarded, self.rejected_logons, self.rejected_upto) = (0, 0, 0, None);
    }

    /// Records that the most recent request was forwarded to the exchange.
    pub(super) fn handle_forwarded(&mut self) {
        self.last_forwarded = self.last_request;
    }

    /// Whether any resent request still needs a status query to the engine.
    pub(super) fn has_questions(&self) -> bool {
        self.poss_dup.has_queued()
    }

    pub(super) fn reject_logon(&mut self, now: Nanos, ownership: &Ownership, text: &str) {
        self.rejected_logons += u64::from(!ownership.is_owned);
        // The rejection is a Logout, which needs a sequence number. If the exchange has not answered the
        // logon command, this gateway may be partitioned and may have lost the session, so its numbers cannot
        // be trusted.
        let knows_numbers = ownership.is_owned && ownership.logon_requested_at.is_none();
        // This fails only if the client has disconnected, in which case no reply is needed.
        let _ = if knows_numbers {
            self.session.refuse_logon(now, Some(format_args!("{text}")))
        } else {
            self.session.refuse_roaming_logon(now, format_args!("{text}"))
        };
    }

    /// Rejects the most recent request with a BusinessMessageReject (j). This works even if the connection
    /// closed while the request was held.
    pub(super) fn reject_request(&mut self, now: Nanos, reason: u64, id: &str, text: impl fmt::Display) {
        if !self.session.business_reject_current(now, reason, id, format_args!("{text}")) {
            self.session.send(now, msg_type::BUSINESS_MESSAGE_REJECT, |f| {
                f.u64(tags::REF_SEQ_NUM, self.last_request);
                f.text(tags::TEXT, format_args!("{text}"));
                f.bytes(tags::REF_MSG_TYPE, &self.last_type);
                f.str(tags::BUSINESS_REJECT_REF_ID, id);
                f.u64(tags::BUSINESS_REJECT_REASON, reason);
            });
        }
    }

    /// Sends a News message (B) that tells the client which reports it will never receive.
    pub(super) fn announce_loss(&mut self, now: Nanos, lost: fmt::Arguments<'_>) {
        let client = &self.session.config().target;
        tracing::warn!(client, "told the client that these are no longer available: {lost}");
        self.session.send(now, msg_type::NEWS, |f| {
            f.str(tags::HEADLINE, "Reports are missing");
            f.u64(tags::NO_LINES_OF_TEXT, 1);
            f.text(
                tags::TEXT,
                format_args!(
                    "no longer available: {lost}; reconcile your orders and fills with the exchange"
                ),
            );
        });
    }

    /// Whether a long resend is under way. New reports are held back until it ends. The client could only queue
    /// them until its gap is filled, and they would push messages that it still needs out of the outbox.
    pub(super) fn has_backlog(&self) -> bool {
        self.session.resend_backlog() > self.max_waiting
            || self.recall.as_ref().is_some_and(|recall| recall.is_long_search())
    }

    /// Writes the FIX report for an event, if it needs one. `is_uncertain` sets PossResend (97), for events
    /// that another gateway may already have reported.
    pub(super) fn report(
        &mut self,
        now: Nanos,
        event: &Event<'_>,
        is_uncertain: bool,
        context: ReportContext<'_>,
    ) -> Result<(), FrameError> {
        if !is_for_fix(event) {
            self.write_for_event(is_uncertain, |session| {
                reports::report_positions(session, now, event, context);
            });
        } else if !event.known_data()?.is_some_and(|data| self.poss_dup.handle_event(&data))
            && self.write_for_event(is_uncertain, |session| reports::report(session, now, event, context))?
        {
            let sent = DeliveryMark { report: event.header().report, seq: self.session.next_out() - 1 };
            self.session.outbox_mut().note_report(sent);
            self.schedule_receipt(now);
        }
        Ok(())
    }

    /// Runs `write`, which sends messages derived from an event. Unlike the gateway's own rejections, these
    /// are not recorded in the log, because any gateway can rebuild them. `is_uncertain` sets PossResend (97)
    /// on them.
    #[inline]
    fn write_for_event<R>(
        &mut self,
        is_uncertain: bool,
        write: impl FnOnce(&mut Session<RecordingOutbox>) -> R,
    ) -> R {
        self.session.set_possible_resend(is_uncertain);
        self.session.outbox_mut().is_paused = true;
        let result = write(&mut self.session);
        self.session.outbox_mut().is_paused = false;
        self.session.set_possible_resend(false);
        result
    }
}

/// Whether the event can be a FIX report, which is one message that a recall can rebuild.
///
/// Compact events (several transfers in one event) only answer binary requests. In FIX, all their transfers would share
/// one ExecID. An account's holdings take several messages, which therefore count as the gateway's own, like reference
/// data: a client that misses them asks again.
fn is_for_fix(event: &Event<'_>) -> bool {
    event.header().kind != exchange_messages::event::compact::KIND
        && event.attachments().get(AttachmentKind::FirstHolding).is_none()
}
