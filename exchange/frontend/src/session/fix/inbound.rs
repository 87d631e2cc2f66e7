//! Handles a client's inbound FIX messages.
//!
//! New requests are passed to [`crate::session::requests`]. Retransmitted requests are screened here first.
//! Such a request must not be executed if it may already have been executed, if a gateway may have rejected
//! it, or if its trading day has ended.

use super::poss_dup::{IdRetention, PossDupRequest, rejected_upto};
use crate::exchange::used_ids::RequestIds;
use crate::exchange::used_ids::send_checked;
use crate::fix::reports::{self, GatewayReportId};
use crate::fix::requests::{self, ReferenceDataRequest, RejectedOrder, Rejection, RejectionReason, Request};
use crate::session::client::{ClientSession, Obstacle};
use crate::session::{ClientSessions, Out, SessionOutput};
use exchange_messages::ClOrdId;
use exchange_messages::event::RejectReason;
use exchange_messages::strings::AttachedStrings;
use fix::{Message, tags};
use wire::Nanos;

/// Text (58) for a resent request that was in flight when a gateway failed.
const ORPHANED: &str = "not executed: the gateway failed while the request was in flight; resend it";

/// Text (58) for a resent order, replace or mass quote from an earlier trading day.
const DAY_OVER: &str =
    "its trading day is over: it was sent before the present one began; resend it if it is still wanted";

/// Text (58) for a PossResend (97=Y) request from an earlier trading day, on which it may have been executed.
const FORMER_DAY: &str = "it may have been sent before, on a trading day that is over, and is not done now: the reports of that day say what became of it; \
                          send it without PossResend(97) if it is still wanted";

/// Text (58) for a resent ledger request that first went to another gateway.
const LEDGER_RESENT: &str = "it went to another gateway, and is not done because of this message; resend it with the same LedgerReqID(5001): \
                             it is executed once, and you learn its outcome";

/// Text (58) for a resent mass quote that first went to another gateway.
const QUOTES_RESENT: &str =
    "it went to another gateway, and is not executed again: send the current quotes, or cancel them";

/// Whether a request was sent before, and must not be executed as a new one.
enum Resubmission {
    No,
    /// Another gateway received the request first, or it predates the last sequence number reset. If it has
    /// an id, the engine can be asked for its outcome.
    PossDup(Option<PossDupRequest>),
    /// The request was in flight to a gateway that failed.
    Orphaned,
    /// The request is for a trading day that has ended.
    FormerDay,
    /// The request is for a trading day that has ended, and has PossResend (97) set: the client may have sent
    /// it on that day under another sequence number.
    FormerDayResend,
}

impl Resubmission {
    /// Classifies a request. Requests with a MsgSeqNum below `uncertain_below` were already handled by
    /// another gateway. Those below `orphaned_below` were sent to a gateway that failed.
    fn of(
        now: Nanos,
        message: &Message<'_>,
        request: &Result<Request, Rejection>,
        uncertain_below: u64,
        orphaned_below: u64,
        day_began: Nanos,
    ) -> Self {
        let seq = message.seq().unwrap_or(u64::MAX);
        if message.is_poss_dup() && seq < uncertain_below {
            return Self::PossDup(PossDupRequest::read(now, message));
        }
        let Ok(request) = request else { return Self::No };
        if message.is_poss_dup() && seq < orphaned_below && !request.is_query() {
            return Self::Orphaned;
        }
        match (is_of_former_day(request, message, day_began), message.flag(tags::POSS_RESEND)) {
            (false, _) => Self::No,
            (true, false) => Self::FormerDay,
            (true, true) => Self::FormerDayResend,
        }
    }
}

/// Whether this is a resent day order, replace or quote that was first sent before the current trading day
/// began.
fn is_of_former_day(request: &Request, message: &Message<'_>, day_began: Nanos) -> bool {
    let sent_at = match (message.is_poss_dup(), message.flag(tags::POSS_RESEND)) {
        (true, _) => tags::ORIG_SENDING_TIME,
        (_, true) => tags::TRANSACT_TIME,
        _ => return false,
    };
    request.is_for_its_day() && message.timestamp(sent_at).is_ok_and(|at| at < day_began)
}

impl ClientSession {
    /// Whether the gateway has status queries to send, to learn the outcome of the client's PossDup requests,
    /// and the engine would answer them now. The engine answers only while the session is open, so after a
    /// logout the queries wait for the next Logon.
    pub(super) fn has_status_queries(&self) -> bool {
        let ownership = &self.core.ownership;
        self.fix.has_questions() && (ownership.is_open_at_exchange || ownership.queued_logout.is_some())
    }
}

impl ClientSessions {
    /// Drains the FIX session's outputs and acts on each. Returns false if the session has sent too many
    /// messages since the last committed delivery watermark.
    pub(in crate::session) fn process_fix(&mut self, now: Nanos, index: usize, out: Out<'_>) -> bool {
        loop {
            if !self.work.deferred.is_empty() && !self.has_capacity_to_defer(index) {
                self.send_deferred(now, index, out);
            }
            let client = &mut self.clients[index];
            let may_send = client.may_send(0, self.commands.admission.committed());
            if !may_send || client.core.held.is_some() {
                self.send_deferred(now, index, out);
                // A cancel can wait for long, and reports must not wait with it.
                let ClientSession { core, fix, .. } = &mut self.clients[index];
                if may_send
                    && let Some(connection) = core.connection_id()
                    && let Some(fix::Output::Transmit(bytes)) = fix.session.poll_transmit()
                {
                    out(SessionOutput::Transmit(connection, bytes));
                }
                return may_send;
            }
            let (ClientSession { core, fix, .. }, exchange) = (&mut *client, &self.exchange);
            let (session, self_trade) = (core.id, core.self_trade);
            let fast_path = fix.session.poll_plain_order(|order| {
                let request = requests::read_fast_path(
                    order,
                    session,
                    self_trade,
                    &exchange.instruments,
                    &exchange.accounts,
                    &mut core.attached,
                );
                Some((order.seq, order.msg_type, request?))
            });
            if let Some((seq, msg_type, request)) = fast_path {
                fix.last_request = seq;
                [msg_type].as_slice().clone_into(&mut fix.last_type);
                self.handle_new_request(now, index, Ok(request), out);
                continue;
            }
            if !self.work.deferred.is_empty() {
                self.send_deferred(now, index, out);
                continue;
            }
            let Some(output) = fix.session.poll_output() else { break };
            match output {
                fix::Output::Transmit(bytes) => {
                    if let Some(connection) = core.connection_id() {
                        out(SessionOutput::Transmit(connection, bytes));
                    }
                }
                fix::Output::Application(message) => {
                    fix.last_request = message.seq().unwrap_or(u64::MAX);
                    message.msg_type().clone_into(&mut fix.last_type);
                    let calendar = self.config.venue.as_ref().and_then(|venue| venue.calendar.as_ref());
                    let request = requests::read(
                        &message,
                        session,
                        self_trade,
                        &exchange.instruments,
                        &exchange.accounts,
                        calendar,
                        &mut core.attached,
                    );
                    let resubmission = Resubmission::of(
                        now,
                        &message,
                        &request,
                        fix.uncertain_below,
                        fix.orphaned_below,
                        exchange.day_began,
                    );
                    self.handle_message(now, index, request, resubmission, out);
                }
                fix::Output::RecallRequested { below, count } => {
                    tracing::debug!(
                        client = core.comp_id,
                        below,
                        count,
                        "the client asks for messages that are not in the outbox"
                    );
                    let events = fix.recall_messages(now, core, below - count..below);
                    self.work.missing_events.extend(events.map(|reports| (reports, exchange.last_event)));
                }
                fix::Output::LogonRequested(logon) => {
                    match requests::cancel_on_disconnect(&logon.message, core.cancel_on_disconnect) {
                        Ok(cancel) => {
                            let (seq, resets) = (logon.seq, logon.reset);
                            self.request_logon(now, index, seq, resets, cancel, out);
                        }
                        Err(error) => client.reject_logon(now, &error.to_string()),
                    }
                }
                fix::Output::LoggedOn { heartbeat_secs, reset } => {
                    tracing::info!(client = core.comp_id, heartbeat_secs, reset, "logged on");
                }
                fix::Output::PeerRejected(message) => {
                    let text = message.get(tags::TEXT).unwrap_or_default().escape_ascii();
                    // The client's FIX engine rejected one of our messages, so its application never saw it.
                    // Log the message's sequence number, which operators need to reconcile.
                    let seq = message.u64(tags::REF_SEQ_NUM).ok();
                    tracing::warn!(client = core.comp_id, seq, %text, "the client rejected a message of ours");
                }
                fix::Output::LoggedOut { text } => {
                    let text = text.unwrap_or_default().escape_ascii();
                    tracing::info!(client = core.comp_id, %text, "the client logs out");
                    core.ownership.handle_logout(now, self.commands.instance);
                }
                fix::Output::Disconnect(why) => {
                    tracing::info!(client = core.comp_id, %why, "closing the connection");
                    self.close(now, index, why, out);
                }
            }
        }
        true
    }

    /// After another gateway has taken over the session, records in the log the last MsgSeqNum that this
    /// gateway rejected. The rejected requests are then not executed if the client resends them.
    #[inline]
    pub(in crate::session) fn send_rejected_upto(&mut self, now: Nanos, index: usize, out: Out<'_>) {
        let ClientSession { core, fix, .. } = &mut self.clients[index];
        if let Some(upto) = fix.rejected_upto
            && self.commands.try_send(now, &rejected_upto(core.id, upto), out)
        {
            fix.rejected_upto = None;
        }
    }

    #[inline(always)]
    fn handle_new_request(
        &mut self,
        now: Nanos,
        index: usize,
        request: Result<Request, Rejection>,
        out: Out<'_>,
    ) {
        match request {
            Ok(request) => {
                if !request.is_query() && !matches!(request, Request::Ledger(_) | Request::Quote(_)) {
                    self.clients[index].fix.poss_dup.supersede(request.id());
                }
                self.admit(now, index, request, out);
            }
            rejection => self.handle_request(now, index, &rejection, RequestIds::Unchecked, out),
        }
    }

    fn handle_message(
        &mut self,
        now: Nanos,
        index: usize,
        request: Result<Request, Rejection>,
        resubmission: Resubmission,
        out: Out<'_>,
    ) {
        match (resubmission, request) {
            (Resubmission::PossDup(None), Ok(request @ (Request::Ledger(_) | Request::Quote(_)))) => {
                let text = if matches!(request, Request::Quote(_)) { QUOTES_RESENT } else { LEDGER_RESENT };
                self.clients[index].reject_as_retryable(now, Obstacle::Unavailable, request.id(), text);
            }
            (Resubmission::PossDup(request), _) => {
                request.into_iter().for_each(|request| self.queue_poss_dup(now, index, request));
            }
            // The failed gateway may already have rejected this request, so it must not be executed now.
            (Resubmission::Orphaned, Ok(request)) => {
                self.reject_too_late(now, index, &request, 4, ORPHANED);
            }
            (Resubmission::FormerDay, Ok(request)) => {
                self.reject_too_late(now, index, &request, 0, DAY_OVER);
            }
            (Resubmission::FormerDayResend, Ok(request)) => {
                self.business_reject(now, index, request.id(), 0, FORMER_DAY);
            }
            (_, request) => self.handle_new_request(now, index, request, out),
        }
    }

    // -- answers of the gateway -----------------------------------------------------------------------------

    pub(in crate::session) fn reject(&mut self, now: Nanos, index: usize, rejection: &Rejection) {
        let ClientSession { core, fix, .. } = &mut self.clients[index];
        let (fix, attached) = (&mut fix.session, core.attached.get());
        match rejection {
            Rejection::Unsupported => _ = fix.unsupported_current(now),
            Rejection::Field(error) => _ = fix.reject_current(now, error),
            Rejection::Id(error, why) => _ = fix.reject_current_because(now, error, format_args!("{why}")),
            Rejection::Order(rejected) => self.reject_order(now, index, rejected),
            Rejection::MassCancel(rejected) => reports::reject_mass_cancel(fix, now, rejected, attached),
            Rejection::Query(rejected) => reports::reject_query(fix, now, rejected, attached),
        }
    }

    pub(in crate::session) fn reject_order(&mut self, now: Nanos, index: usize, rejected: &RejectedOrder) {
        let id = self.next_report_id();
        let ClientSession { core, fix, .. } = &mut self.clients[index];
        reports::reject_order(&mut fix.session, now, &id, rejected, core.attached.get());
    }

    /// Rejects a resent request that is too late to execute. `code` is the BusinessRejectReason (380), which
    /// new orders do not use.
    fn reject_too_late(
        &mut self,
        now: Nanos,
        index: usize,
        request: &Request,
        code: u64,
        text: &'static str,
    ) {
        let Some(order) = request.new_order() else {
            return self.business_reject(now, index, request.id(), code, text);
        };
        let (attached, reason) =
            (self.clients[index].core.attached.get(), RejectionReason::Invalid(RejectReason::TooLate));
        let rejected =
            reports::rejected_order(order, attached, &self.exchange.instruments, reason, text.into());
        self.reject_order(now, index, &rejected);
    }

    fn business_reject(&mut self, now: Nanos, index: usize, id: ClOrdId, reason: u64, text: &str) {
        let ClientSession { core, fix, .. } = &mut self.clients[index];
        fix.reject_request(now, reason, &core.attached.get().string_of(id), text);
    }

    fn next_report_id(&mut self) -> GatewayReportId {
        self.own_reports += 1;
        GatewayReportId { instance: self.commands.instance, count: self.own_reports }
    }

    pub(in crate::session) fn answer_reference_data(
        &mut self,
        now: Nanos,
        index: usize,
        request: &ReferenceDataRequest,
    ) {
        let messages = reports::max_response_messages(request, &self.exchange.instruments);
        if !self.clients[index].may_send(messages, self.commands.admission.committed()) {
            let text = "answers to earlier requests of this kind are still in flight: retry in a moment";
            return self.business_reject(now, index, request.id, 0, text);
        }
        let id = self.next_report_id();
        reports::answer(&mut self.clients[index].fix.session, now, &id, request, &self.exchange.instruments);
        self.subscriptions.handle_request(index, request);
    }

    // -- possible duplicates --------------------------------------------------------------------------------

    /// Queues a status query that asks the engine whether a resent request was already executed. If the
    /// request is from an earlier trading day, the engine has dropped its id and cannot tell, so the request
    /// is ignored.
    fn queue_poss_dup(&mut self, now: Nanos, index: usize, request: PossDupRequest) {
        if request.id_retention(self.exchange.ids_known_since) != IdRetention::Dropped {
            let fix = &mut self.clients[index].fix;
            fix.poss_dup
                .add(request)
                .into_iter()
                .for_each(|oldest| oldest.reject_unchecked(&mut fix.session, now));
            self.work.poss_dups.insert(index);
        }
    }

    /// Sends the queued status queries for resent requests. A gateway failure produces many, so they are
    /// limited to a quarter of the command window.
    pub(in crate::session) fn ask_about_poss_dups(&mut self, now: Nanos, out: Out<'_>) -> usize {
        let mut work = 0;
        while self.commands.admission.in_flight() * 4 < self.commands.admission.limit()
            && let Some(&index) = self.work.poss_dups.first()
        {
            if self.clients[index].has_status_queries() {
                self.send_record_or_question(now, index, false, out);
            } else {
                self.work.poss_dups.pop_first();
            }
            work += 1;
        }
        work
    }

    /// Sends one command: a record of rejections that the gateway issued itself or, if none is waiting, a
    /// status query for a resent request. Records go first because a query marks the client's earlier
    /// messages as received, after which no gateway would ask for them again.
    #[cold]
    pub(super) fn send_record_or_question(&mut self, now: Nanos, index: usize, counts: bool, out: Out<'_>) {
        let ClientSession { core, fix, .. } = &mut self.clients[index];
        if fix.session.outbox().waiting_records() > 0 {
            return self.send_record(now, index, counts, out);
        }
        let Some(question) = fix.poss_dup.poll_status_request(core.id) else { return };
        let (request, exchange) = (Request::Status(question), &self.exchange);
        let ids = self.used_ids.check(&request, &exchange.accounts, &mut self.commands.attached);
        send_checked(&mut self.commands, now, question, ids, out);
        self.quotas.handle_sent(self.commands.admission.numbered(), index, false);
    }

    /// Rejects the resent requests that the engine does not know or could not look up.
    pub(in crate::session) fn reject_unknown_poss_dups(&mut self, now: Nanos, index: usize) {
        while let Some(request) = self.clients[index].fix.poss_dup.poll_unknown() {
            // The engine does not know this request's id. If the trading day ended before the query ran, that
            // proves nothing, because the engine then dropped the ids of executed orders too. Send no
            // rejection in that case.
            let retention = request.id_retention(self.exchange.ids_known_since);
            if retention == IdRetention::Dropped {
                continue;
            }
            let (id, order) =
                (self.next_report_id(), request.rejected_order().filter(|_| retention == IdRetention::Kept));
            // Set PossResend, because another gateway may already have rejected this request.
            self.clients[index].fix.write_for_event(true, |session| match order {
                Some(rejected) => reports::reject_order(session, now, &id, &rejected, request.strings.get()),
                None => request.reject(session, now, retention),
            });
        }
        let fix = &mut self.clients[index].fix;
        while let Some(request) = fix.poss_dup.poll_unchecked() {
            fix.write_for_event(false, |session| request.reject_unchecked(session, now));
        }
    }

    // -- resends --------------------------------------------------------------------------------------------

    /// Schedules the next chunk of a resend for the next duty cycle, so that other clients are served in
    /// between. The resend pauses while sending is blocked or messages are being fetched.
    #[inline]
    pub(in crate::session) fn queue_resend(&mut self, index: usize) {
        let client = &self.clients[index];
        if client.fix.session.is_resending()
            && !client.fix.session.awaits_recall()
            && !client.core.is_send_blocked()
        {
            self.work.resends.insert(index);
        }
    }

    pub(in crate::session) fn continue_resends(&mut self, now: Nanos, out: Out<'_>) -> usize {
        let mut work = 0;
        for index in std::mem::take(&mut self.work.resends) {
            let client = &mut self.clients[index];
            if !client.core.is_send_blocked() {
                client.fix.session.go_on_resending(now);
                self.process_outputs(now, index, out);
                work += 1;
            }
        }
        work
    }
}
