//! A session's part in FIX: its message numbers, and what it keeps to send messages again.

mod deferred;
mod inbound;
mod poss_dup;
mod recall;
mod refusal_log;

use crate::fix::reports::{self, ReportContext};
use crate::session::core::Ownership;
use crate::session::delivery::DeliveryMark;
use fix::tags::{self, msg_type};
use fix::{Config, MemoryOutbox, Session};
use poss_dup::PossDupRequests;
use recall::MessageRecall;
use refusal_log::RecordingOutbox;
use std::fmt;
use wire::event::SessionNumbers;
use wire::{AttachmentKind, Event, FrameError, Nanos, ReportSeq};

/// Messages that may wait during a resend. The outbox has room for twice as many.
const MAX_WAITING: usize = 1_024;

pub(crate) struct FixSession {
    pub(super) session: Session<RecordingOutbox>,
    /// Messages that may wait while others are resent.
    max_waiting: usize,
    /// MsgSeqNum (34) of a Logon that resets both numbers; 0 for any other.
    pub(super) reset_logon_seq: u64,
    /// Logons that were refused while this gateway did not own the session. Each Logout took a number.
    refused_logons: u64,
    /// How far other gateways had served the client when this one became the owner, and the last report before that.
    inherited: (DeliveryMark, ReportSeq),
    pub(super) recall: Option<MessageRecall>,
    /// Requests below this number went to a gateway that died, and its answers are not known.
    orphaned_below: u64,
    /// Requests below this number came to the exchange, or were refused by another gateway. The engine knows which.
    uncertain_below: u64,
    poss_dup: PossDupRequests,
    /// MsgSeqNum (34) and MsgType (35) of the last request.
    last_request: u64,
    last_type: Vec<u8>,
    /// MsgSeqNum (34) of the last request that was sent to the exchange. The requests after it were refused here.
    last_forwarded: u64,
    /// Another gateway owns the session, and the log does not know yet that requests up to this number were refused here.
    refused_upto: Option<u64>,
}

impl FixSession {
    pub(super) fn new(config: Config, outbox: MemoryOutbox) -> Self {
        Self {
            max_waiting: MAX_WAITING.min(outbox.capacity() / 2),
            session: Session::new(config, outbox.into()),
            reset_logon_seq: 0,
            refused_logons: 0,
            inherited: Default::default(),
            recall: None,
            orphaned_below: 0,
            uncertain_below: 0,
            poss_dup: PossDupRequests::default(),
            last_request: 0,
            last_type: Vec::new(),
            last_forwarded: 0,
            refused_upto: None,
        }
    }

    /// Continues the numbers that the log shows. `taken_over` is the report of the logon, if another gateway had the session.
    pub(super) fn continue_numbers(&mut self, numbers: &SessionNumbers, taken_over: Option<ReportSeq>) {
        if let Some(opened) = taken_over {
            let next_out = numbers.numbered + self.refused_logons + 1;
            self.forget_requests();
            self.session.take_over(numbers.next_client_seq.into(), next_out);
            let mark = DeliveryMark { report: numbers.told, seq: numbers.marked };
            self.inherited = (mark, ReportSeq(opened.0.saturating_sub(1)).max(mark.report));
            self.uncertain_below = numbers.next_client_seq.into();
        } else {
            // The log may count more numbers as used than were. It would ignore lower ones.
            self.session.resume(self.session.next_in(), self.session.next_out().max(numbers.numbered + 1));
        }
        self.orphaned_below = numbers.orphaned_below.into();
        if numbers.next_client_seq == 1 {
            // The numbers were reset. Requests that the client sent before are not new ones.
            self.uncertain_below = self.reset_logon_seq.max(self.orphaned_below);
        }
    }

    /// Another gateway owns the session. It asks for the requests that are open here.
    pub(super) fn release(&mut self) {
        self.refused_upto = (self.last_request > self.last_forwarded).then_some(self.last_request);
        (self.last_request, self.last_forwarded) = (0, 0);
        self.poss_dup = PossDupRequests::default();
    }

    /// What earlier requests have left open is void, since the numbers are others now.
    pub(super) fn forget_requests(&mut self) {
        self.poss_dup = PossDupRequests::default();
        (self.last_request, self.last_forwarded, self.refused_logons, self.refused_upto) = (0, 0, 0, None);
    }

    /// The last request was sent to the exchange.
    pub(super) fn handle_forwarded(&mut self) {
        self.last_forwarded = self.last_request;
    }

    /// Whether the engine is still to be asked about requests that the client has sent again.
    pub(super) fn has_questions(&self) -> bool {
        self.poss_dup.has_queued()
    }

    pub(super) fn refuse_logon(&mut self, now: Nanos, ownership: &Ownership, text: &str) {
        self.refused_logons += u64::from(!ownership.is_owned);
        // An owner whose logon has no answer may be cut off, and may have been replaced.
        let knows_numbers = ownership.is_owned && ownership.logon_requested_at.is_none();
        // This fails if the client is gone, and then needs no answer.
        let _ = if knows_numbers {
            self.session.refuse_logon(now, Some(format_args!("{text}")))
        } else {
            self.session.refuse_roaming_logon(now, format_args!("{text}"))
        };
    }

    /// Answers the last request with a BusinessMessageReject (j), also if it was held until its connection had ended.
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

    /// Whether so many messages wait during a resend that the outbox would soon drop some that the client has
    /// not received.
    pub(super) fn has_backlog(&self) -> bool {
        self.session.resend_backlog() > self.max_waiting
    }

    /// `is_uncertain`: another gateway may have reported the event too.
    pub(super) fn report(
        &mut self,
        now: Nanos,
        event: &Event<'_>,
        is_uncertain: bool,
        context: ReportContext<'_>,
    ) -> Result<(), FrameError> {
        if is_for_fix(event) && !self.poss_dup.handle_event(&event.data()?) {
            self.write_for_event(is_uncertain, |session| reports::report(session, now, event, context))?;
        }
        Ok(())
    }

    /// Writes a message that the next gateway can rebuild from an event, so it is not recorded.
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

/// Compact events and holdings answer requests of the binary protocol. In FIX the transfers of one event would share an ExecID.
fn is_for_fix(event: &Event<'_>) -> bool {
    event.header().kind != wire::event::compact::KIND
        && event.attachments().get(AttachmentKind::FirstHolding).is_none()
}
