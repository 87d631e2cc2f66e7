//! One client's session. It combines the protocol-independent core with the FIX and binary state, and
//! dispatches each operation to the protocol of the current connection. Delivery is tracked in the core, so
//! it carries over when a client switches protocols.

use crate::fix::reports::ReportContext;
use crate::session::Out;
use crate::session::binary::BinarySession;
use crate::session::core::SessionCore;
use crate::session::delivery::{DeliveryDecision, DeliveryMark, events};
use crate::session::fix::FixSession;
use archive::ReportRange;
use exchange_messages::ClOrdId;
use exchange_messages::strings::AttachedStrings;
use fix::session::Counters;
use frontend::CommandSender;
use sbe::session::RejectCode;
use std::fmt;
use wire::{Event, FrameError, Nanos, ReportSeq};

/// The most bytes of FIX reports to queue for a client before writing to its socket. Without this limit, the
/// thousands of fills of one order would all get their SendingTime before the socket is found to be full. Further
/// reports are not lost: they follow as the client reads.
const MAX_PENDING_OUTPUT: usize = 1 << 20;

/// Why a valid request is not sent to the exchange.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Obstacle {
    /// The session has exceeded its quota.
    Quota,
    /// The exchange cannot accept the request at the moment.
    Unavailable,
}

/// A client's session in either protocol. While `binary` has a connection, `fix` is disconnected but keeps
/// its sequence numbers.
pub(crate) struct ClientSession {
    pub(crate) core: SessionCore,
    pub(crate) fix: FixSession,
    pub(crate) binary: BinarySession,
}

impl ClientSession {
    // -- the connection -------------------------------------------------------------------------------------

    /// Attaches a new connection. Its first `bytes` determine the protocol.
    pub(super) fn connected(&mut self, now: Nanos, bytes: &[u8]) {
        if sbe::begins_message(bytes) {
            self.binary.connected(now);
        } else {
            self.fix.session.connected(now);
        }
        self.handle_bytes(now, bytes);
    }

    pub(super) fn disconnected(&mut self, now: Nanos) {
        self.binary.disconnected();
        self.fix.session.disconnected(now);
    }

    pub(super) fn is_binary(&self) -> bool {
        self.binary.connection.is_some()
    }

    pub(super) fn handle_bytes(&mut self, now: Nanos, bytes: &[u8]) {
        match &mut self.binary.connection {
            Some(binary) => binary.handle_bytes(now, bytes),
            None => self.fix.session.handle_bytes(now, bytes),
        }
    }

    pub(super) fn is_logged_on(&self) -> bool {
        self.binary
            .connection
            .as_ref()
            .map_or(self.fix.session.is_logged_on(), |binary| binary.is_logged_on())
    }

    /// The total number of messages received across all connections, including garbled ones.
    pub(super) fn received_messages(&self) -> u64 {
        let Counters { received, garbled, .. } = self.fix.session.counters();
        received + garbled + self.binary.received()
    }

    pub(super) fn next_deadline(&self) -> Option<Nanos> {
        match &self.binary.connection {
            Some(binary) => binary.next_deadline(),
            None => self.fix.session.next_deadline().into_iter().chain(self.fix.receipts.due).min(),
        }
    }

    pub(super) fn handle_timeout(&mut self, now: Nanos) {
        match &mut self.binary.connection {
            Some(binary) => binary.handle_timeout(now),
            None => {
                self.request_due_receipt(now);
                self.fix.session.handle_timeout(now);
            }
        }
    }

    /// Sends a test request to check that the client is still alive.
    pub(super) fn probe(&mut self, now: Nanos) {
        match &mut self.binary.connection {
            Some(binary) => binary.probe(now),
            None => self.fix.session.send_test_request(now),
        }
    }

    /// Accepts the client's Logon and starts delivering reports. `opened` is the report number of the event
    /// that confirmed the logon.
    pub(super) fn accept_logon(&mut self, now: Nanos, opened: ReportSeq) {
        let delivery = &mut self.core.delivery;
        let is_accepted = match &mut self.binary.connection {
            Some(binary) => {
                let after = binary.accept_logon(now, delivery.delivered(), opened);
                after.map(|after| delivery.continue_after(after, binary.only_looks())).is_some()
            }
            None => self.fix.session.accept_logon(now).is_ok(),
        };
        if !is_accepted {
            tracing::debug!(
                client = self.core.comp_id,
                "the client disconnected before its logon was sequenced"
            );
        }
        if self.is_logged_on() {
            self.core.begin(now);
            self.begin_receipts(now);
        }
    }

    /// Rejects the pending Logon, giving `text` as the reason.
    pub(super) fn reject_logon(&mut self, now: Nanos, text: &str) {
        self.core.ownership.queued_logon = None;
        match &mut self.binary.connection {
            Some(binary) => binary.reject_logon(now, text),
            None => self.fix.reject_logon(now, &self.core.ownership, text),
        }
    }

    /// Rejects the pending Logon for a temporary reason. A FIX client is disconnected without a message:
    /// QuickFIX counts every Logout as its next expected message, whatever the Logout's MsgSeqNum, and would
    /// then never ask for the report that really had that number.
    pub(super) fn reject_logon_as_retryable(&mut self, now: Nanos, text: &str) {
        if self.is_binary() {
            return self.reject_logon(now, text);
        }
        self.core.ownership.queued_logon = None;
        // This fails only if the client has already disconnected.
        let _ = self.fix.session.refuse_logon(now, None);
    }

    /// Sends a Logout with `text`. Does nothing unless the client is logged on.
    pub(super) fn logout(&mut self, now: Nanos, text: fmt::Arguments<'_>) {
        match &mut self.binary.connection {
            Some(binary) => binary.logout(now, text),
            None => self.fix.session.logout(now, text),
        }
    }

    /// Rejects the most recent request as retryable. `id` is that request's id.
    pub(super) fn reject_as_retryable(
        &mut self,
        now: Nanos,
        obstacle: Obstacle,
        id: ClOrdId,
        text: impl fmt::Display,
    ) {
        if let Some(binary) = &mut self.binary.connection {
            return binary.reject(now, RejectCode::Busy, text);
        }
        // BusinessRejectReason (380): other, or application not available.
        let reason = if obstacle == Obstacle::Quota { 0 } else { 4 };
        self.fix.reject_request(now, reason, &self.core.attached.get().string_of(id), text);
    }

    // -- which gateway owns the session ---------------------------------------------------------------------

    /// Makes this gateway the session's owner as of report number `opened`, and resumes from the sequence
    /// numbers recorded in the log.
    pub(super) fn take_ownership(&mut self, opened: ReportSeq) {
        if let Some((numbers, is_new_owner)) = self.core.take_ownership() {
            self.fix.continue_numbers(&numbers, is_new_owner.then_some(opened));
        }
    }

    /// Gives up ownership of the session and stops delivering its reports.
    pub(super) fn release_ownership(&mut self) {
        let ownership = &mut self.core.ownership;
        (ownership.is_owned, ownership.is_open_at_exchange) = (false, ownership.logon_requested_at.is_some());
        self.fix.release();
        self.stop_reports();
    }

    /// Handles a session reset: both FIX sequence numbers restart at 1 with the next Logon, at any gateway.
    pub(super) fn handle_reset(&mut self) {
        self.release_ownership();
        self.core.ownership.handle_reset();
        self.fix.clear_requests();
    }

    // -- reports --------------------------------------------------------------------------------------------

    pub(super) fn stop_reports(&mut self) {
        self.core.delivery.pause();
        self.fix.recall = None;
    }

    /// Whether new reports must wait, because a FIX client has yet to read earlier messages. A
    /// FIX message is stamped when it is written, and engines discard one that has waited too long.
    fn holds_reports_back(&self) -> bool {
        let is_full =
            self.core.is_send_blocked() || self.fix.session.pending_output_len() >= MAX_PENDING_OUTPUT;
        self.fix.has_backlog() || is_full && !self.is_binary()
    }

    /// When a FIX client that reads nothing more is logged out. Its reports are held back, so it would never
    /// exceed the limit on unsent bytes.
    pub(super) fn stall_deadline(&self) -> Option<Nanos> {
        let since = self.core.connection.as_ref()?.blocked_since?;
        Some(since.saturating_add(self.fix.session.silence_timeout()?))
    }

    /// Returns the next range of missed events to fetch, unless reports are held back.
    pub(super) fn fetch_missing(&mut self) -> Option<ReportRange> {
        if self.holds_reports_back() { None } else { self.core.delivery.fetch_missing() }
    }

    /// Reports an event to the client. If earlier events are missing, returns the range to fetch first.
    pub(super) fn handle_event(
        &mut self,
        now: Nanos,
        event: &Event<'_>,
        context: ReportContext<'_>,
    ) -> Result<Option<ReportRange>, FrameError> {
        if self.holds_reports_back() {
            self.core.delivery.defer(event.header().report, event.bytes());
            return Ok(None);
        }
        self.report(now, event, context)
    }

    fn report(
        &mut self,
        now: Nanos,
        event: &Event<'_>,
        context: ReportContext<'_>,
    ) -> Result<Option<ReportRange>, FrameError> {
        let report = event.header().report;
        match (self.core.delivery.handle_event(report, event.bytes()), &mut self.binary.connection) {
            (DeliveryDecision::Deliver, Some(connection)) => {
                crate::binary::reports::report(connection, now, event)?;
                connection.handle_delivered(now, report);
            }
            (DeliveryDecision::Deliver, None) => {
                self.fix.report(now, event, self.core.delivery.is_uncertain(), context)?;
            }
            (DeliveryDecision::Skip, _) => {}
            (DeliveryDecision::Fetch(reports), _) => return Ok(Some(reports)),
        }
        Ok(None)
    }

    /// Handles events fetched from the log, either to fill a delivery gap or to rebuild messages for a FIX
    /// resend. Returns the next range to fetch, if any.
    pub(super) fn handle_fetched(
        &mut self,
        now: Nanos,
        wanted: &ReportRange,
        fetched: &[u8],
        context: ReportContext<'_>,
    ) -> Result<Option<ReportRange>, FrameError> {
        if self.fix.recall.as_ref().is_some_and(|recall| recall.is_fetching(wanted)) {
            return self.fix.handle_recalled_events(now, *wanted, fetched, context);
        }
        if !self.core.delivery.end_fetch(wanted) {
            return Ok(None);
        }
        if self.fix.has_backlog() {
            // Drop the events. They are fetched again once the resend backlog has drained.
            return Ok(None);
        }
        for event in events(fetched) {
            let event = event?;
            self.skip_lost(now, ReportSeq({ event.header().report }.0 - 1));
            self.report(now, &event, context)?;
        }
        self.skip_lost(now, wanted.upto);
        self.report_waiting(now, context)?;
        Ok(self.fetch_missing())
    }

    /// Whether [`ClientSession::report_waiting`] has something to report.
    #[inline]
    pub(super) fn can_report_waiting(&mut self) -> bool {
        self.core.delivery.is_next_waiting() && !self.holds_reports_back()
    }

    /// Writes the reports for buffered events, in order. Stops at a gap, or when the client's output is full or a
    /// long resend is under way.
    pub(super) fn report_waiting(
        &mut self,
        now: Nanos,
        context: ReportContext<'_>,
    ) -> Result<(), FrameError> {
        while !self.holds_reports_back()
            && let Some(event) = self.core.delivery.take_waiting()
        {
            self.report(now, &Event::read_verified(&event)?, context)?;
        }
        Ok(())
    }

    /// Skips any undelivered events up to `upto`, because no log retains them, and tells the client.
    fn skip_lost(&mut self, now: Nanos, upto: ReportSeq) {
        let delivered = self.core.delivery.delivered();
        if delivered < upto {
            let (client, missing) = (&self.core.comp_id, upto.0 - delivered.0);
            tracing::error!(
                client,
                missing,
                from = delivered.0 + 1,
                "events of this session are in no log any more: its client gets no reports of them"
            );
            self.core.delivery.skip_to(upto);
            self.announce_lost(now, missing);
        }
    }

    /// Tells the client that it gets no reports of the last `missing` events that count as delivered.
    pub(super) fn announce_lost(&mut self, now: Nanos, missing: u32) {
        if let Some(connection) = &mut self.binary.connection {
            connection.handle_lost_reports();
            connection.handle_delivered(now, self.core.delivery.delivered());
        } else {
            let after = self.fix.session.next_out() - 1;
            self.fix.announce_loss(
                now,
                format_args!("up to {missing} reports that were due after MsgSeqNum(34) {after}"),
            );
        }
    }

    // -- delivery marks -------------------------------------------------------------------------------------

    pub(super) fn mark(&self) -> DeliveryMark {
        DeliveryMark { report: self.core.delivery.watermark(), seq: self.fix.session.next_out() - 1 }
    }

    /// Whether the gateway may send the client `messages` more messages that have no event in the log, such
    /// as heartbeats and its own rejections. Only a limited number may follow the last committed delivery
    /// watermark, or a gateway that takes over could reuse their sequence numbers; see
    /// [`super::delivery::DeliveryMarks`]. `committed` is the number of this gateway's last committed
    /// command.
    pub(super) fn may_send(&mut self, messages: usize, committed: u64) -> bool {
        let DeliveryMark { report, seq } = self.mark();
        !self.core.ownership.is_owned
            || self.core.marks.allow_more(DeliveryMark { report, seq: seq + messages as u64 }, committed)
    }

    /// Sends the current delivery watermark to the log. Returns false if no command can be sent now.
    pub(super) fn send_mark(&mut self, now: Nanos, commands: &mut CommandSender, out: Out<'_>) -> bool {
        let mark = self.mark();
        if let Some(confirmed) = self.confirmed_report() {
            commands.attached.add(&confirmed);
        }
        let is_sent = commands.try_send(now, &mark.to_command(self.core.id), out);
        commands.attached.clear();
        if is_sent {
            self.core.marks.handle_sent(commands.admission.numbered(), mark);
        }
        is_sent
    }
}
