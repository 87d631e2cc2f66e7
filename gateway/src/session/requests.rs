//! What clients send: each request goes to the exchange, or is refused here. A new order passes
//! [`ClientSessions::handle_bytes`],
//! [`requests::read_plain`] or [`requests::read`], [`ClientSessions::handle_request`] and [`CommandSender::send`].
//!
//! [`CommandSender::send`]: crate::exchange::admission::CommandSender::send

use crate::binary;
use crate::exchange::admission::Pressure;
use crate::exchange::used_ids::RequestIds;
use crate::fix::reports::{self, GatewayReportId};
use crate::fix::requests::{
    self, InvalidRequest, LedgerRequest, PossResendRequest, Refusal, RefusalReason, RefusedOrder, Request,
};
use crate::session::customers::TrustedSender;
use crate::session::poss_dup::{IdRetention, PossDupRequest, is_of_former_day, refused_upto};
use crate::session::protocol::Obstacle;
use crate::session::quotas::QuotaExceeded;
use crate::session::{ClientSessions, Out, SessionOutput};
use fix::{Message, tags};
use wire::command::NewOrder;
use wire::event::RejectReason;
use wire::extension::Extended;
use wire::{Attachments, Nanos};

/// Before rules 6 a gateway's refusals stand in no log, and one may be what a client has missed. Then so many of the client's messages
/// are asked for again.
const REQUESTS_ASKED_AGAIN: u64 = 128;

/// Text (58) for a new order or a replace while engines differ.
pub const HALTED_TEXT: &str = "trading is halted: the engines disagree, and it is being decided which one is right; cancels still pass, \
                          try again later";

/// The same for a command, which has room for a short text only.
const HALTED_COMMAND_TEXT: &str =
    "trading is halted while the engines disagree; cancels still pass, try again later";

/// Text (58) for a request that was on its way when a gateway died, and comes again.
const ORPHANED: &str = "not executed: the gateway failed while the request was in flight; resend it";

/// Text (58) for an order of a former day that comes again.
const DAY_OVER: &str =
    "its trading day is over: it was sent before the present one began; resend it if it is still wanted";

/// Text (58) for an order of a former day that comes again under another number (97=Y): it may have been
/// executed on that day.
const FORMER_DAY: &str = "it may have been sent before, on a trading day that is over, and is not done now: the reports of that day say what became of it; \
                          send it without PossResend(97) if it is still wanted";

/// Text (58) for a request to the ledger while engines differ.
const LEDGER_HALTED: &str = "no money is moved while it is decided which of two engines is right: nothing was done, send it again later";

/// Text (58) for a request to the ledger while the exchange is overloaded.
const LEDGER_BUSY: &str = "the exchange is too busy for transfers: nothing was done, send it again later";

/// Text (58) for a request to the ledger that comes again after it went to another gateway.
const LEDGER_RESENT: &str = "it went to another gateway, and is not done because of this message; resend it with the same LedgerReqID(5001): \
                             it is executed once, and you learn its outcome";

/// Text (58) for a mass quote while the exchange is overloaded, or engines differ.
const QUOTES_BUSY: &str = "the exchange takes no quotes now: the earlier ones stand, and can be cancelled";

/// Text (58) for a mass quote that comes again after it went to another gateway.
const QUOTES_RESENT: &str =
    "it went to another gateway, and is not executed again: send the current quotes, or cancel them";

/// Bytes that are kept of a client during a pending logout.
const MAX_UNPROCESSED_BYTES: usize = 1 << 20;

/// Whether a request was sent before, and must not be executed as a new one.
pub(super) enum Resubmission {
    No,
    /// Another gateway received it first, or it is older than the session's numbers. The engine knows what
    /// became of it, if it has an id.
    PossDup(Option<PossDupRequest>),
    /// It was on its way to a gateway that died.
    Orphaned,
    /// It is an order for a trading day that is over.
    FormerDay,
    /// It is such an order, and the client may have sent it on that day under another number.
    FormerDayResend,
}

impl Resubmission {
    /// `uncertain_below` and `orphaned_below` are those of the client's session.
    fn of(
        now: Nanos,
        message: &Message<'_>,
        request: &Result<Request, Refusal>,
        (uncertain_below, orphaned_below): (u64, u64),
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

impl ClientSessions {
    /// Takes bytes of a client that has a session.
    pub(super) fn handle_bytes(&mut self, now: Nanos, index: usize, bytes: &[u8], out: Out<'_>) {
        let client = &mut self.clients[index];
        client.received_at = now;
        if client.pending_logout.is_some() && client.unprocessed.len() < MAX_UNPROCESSED_BYTES {
            client.unprocessed.extend_from_slice(bytes);
            return;
        }
        client.handle_bytes(now, bytes);
        self.process_outputs(now, index, out);
        self.enforce_hard_limit(now, index, bytes.len(), out);
    }

    /// Handles what a client has sent, and sends what waits for it.
    pub(super) fn process_outputs(&mut self, now: Nanos, index: usize, out: Out<'_>) {
        let client = &mut self.clients[index];
        if let Some(upto) = client.refused_upto
            && self.commands.try_send(now, &refused_upto(client.id, upto), out)
        {
            client.refused_upto = None;
        }
        if client.binary.is_some() {
            self.process_binary(now, index, out);
        } else if !self.process_fix(now, index, out) {
            return self.close_unmarked(now, index, out);
        }
        let missing = self.clients[index].fetch_missing();
        self.missing_events.extend(missing.map(|reports| (reports, self.last_event)));
        self.send_mark_if_due(now, index, out);
        self.set_timer(index);
        self.update_count(index);
        self.queue_resend(index);
    }

    /// Carries out what a client's FIX session wants done. Returns false if it has sent too much since the last delivery mark.
    fn process_fix(&mut self, now: Nanos, index: usize, out: Out<'_>) -> bool {
        loop {
            let client = &mut self.clients[index];
            if !client.may_send_more(self.commands.admission.committed()) {
                return false;
            }
            if client.held.is_some() {
                break;
            }
            let plain = client.fix.poll_plain_order(|order| {
                let session = (client.id, client.self_trade);
                let request = requests::read_plain(
                    order,
                    session,
                    &self.instruments,
                    &self.accounts,
                    &mut client.attached,
                );
                Some((order.seq, request?))
            });
            if let Some((seq, request)) = plain {
                client.last_request = seq;
                self.check_ids_and_handle(now, index, Ok(request), Resubmission::No, out);
                continue;
            }
            let Some(output) = client.fix.poll_output() else { break };
            match output {
                fix::Output::Transmit(bytes) => {
                    if let Some(connection) = client.connection {
                        out(SessionOutput::Transmit(connection, bytes));
                    }
                }
                fix::Output::Application(message) => {
                    client.last_request = message.seq().unwrap_or(u64::MAX);
                    let calendar = self.cluster.as_ref().and_then(|cluster| cluster.calendar.as_ref());
                    let request = requests::read(
                        &message,
                        (client.id, client.self_trade),
                        &self.instruments,
                        &self.accounts,
                        calendar,
                        &mut client.attached,
                    );
                    let limits = (client.uncertain_below, client.orphaned_below);
                    let resubmission = Resubmission::of(now, &message, &request, limits, self.day_began);
                    self.check_ids_and_handle(now, index, request, resubmission, out);
                }
                fix::Output::RecallRequested { below, count } => {
                    tracing::debug!(
                        client = client.comp_id,
                        below,
                        count,
                        "the client asks for messages that another gateway sent"
                    );
                    if !self.instruments.rules.has_attachments() {
                        client.fix.request_resend(now, REQUESTS_ASKED_AGAIN);
                    }
                    let events = client.recall_messages(now, below, count);
                    self.missing_events.extend(events.map(|reports| (reports, self.last_event)));
                    self.refuse_unknown_poss_dups(now, index);
                }
                fix::Output::LogonRequested(logon) => {
                    match requests::cancel_on_disconnect(&logon.message, client.cancel_on_disconnect) {
                        Ok(cancel) => {
                            let (seq, resets) = (logon.seq, logon.reset);
                            self.request_logon(now, index, (seq, resets), cancel, out);
                        }
                        Err(error) => client.refuse_logon(now, &error.to_string()),
                    }
                }
                fix::Output::LoggedOn { heartbeat_secs, reset } => {
                    tracing::info!(client = client.comp_id, heartbeat_secs, reset, "logged on");
                }
                fix::Output::PeerRejected(message) => {
                    let text = message.get(tags::TEXT).unwrap_or_default().escape_ascii();
                    tracing::warn!(client = client.comp_id, %text, "the client rejected a message of ours");
                }
                fix::Output::LoggedOut { text } => {
                    let text = text.unwrap_or_default().escape_ascii();
                    tracing::info!(client = client.comp_id, %text, "the client logs out");
                    client.handle_logout(now, self.commands.instance);
                }
                fix::Output::Disconnect(why) => {
                    tracing::info!(client = client.comp_id, %why, "closing the connection");
                    self.close(now, index, why, out);
                }
            }
        }
        true
    }

    /// Handles a request once the index has answered for its ids.
    #[inline(always)]
    fn check_ids_and_handle(
        &mut self,
        now: Nanos,
        index: usize,
        request: Result<Request, Refusal>,
        resubmission: Resubmission,
        out: Out<'_>,
    ) {
        let ids = match (&request, &resubmission) {
            (Ok(request), Resubmission::No) => self.used_ids.check(
                request,
                self.instruments.rules,
                &self.accounts,
                &mut self.clients[index].attached,
            ),
            _ => RequestIds::Unchecked,
        };
        match request {
            Ok(request) if ids == RequestIds::Loading => self.hold(now, index, request),
            request => self.handle_message(now, index, request, resubmission, ids, out),
        }
    }

    pub(super) fn handle_message(
        &mut self,
        now: Nanos,
        index: usize,
        request: Result<Request, Refusal>,
        resubmission: Resubmission,
        ids: RequestIds,
        out: Out<'_>,
    ) {
        if let (Resubmission::Orphaned | Resubmission::FormerDay, Ok(request)) = (&resubmission, &request) {
            self.note_refusal(now, index, request);
        }
        match (resubmission, request) {
            (Resubmission::PossDup(None), Ok(request @ (Request::Ledger(_) | Request::Quote(_)))) => {
                let text = if matches!(request, Request::Quote(_)) { QUOTES_RESENT } else { LEDGER_RESENT };
                self.clients[index].refuse_for_now(now, Obstacle::Unavailable, request.id(), text);
            }
            (Resubmission::PossDup(request), _) => {
                if let Some(request) = request {
                    self.queue_poss_dup(index, request);
                }
            }
            (Resubmission::Orphaned, Ok(request)) => self.refuse_orphaned(now, index, &request),
            (Resubmission::FormerDay, Ok(request)) => self.refuse_former_day(now, index, &request),
            (Resubmission::FormerDayResend, Ok(request)) => {
                let client = &mut self.clients[index];
                client.fix.business_reject_current(
                    now,
                    0,
                    &client.attached.get().string_of(request.id()),
                    format_args!("{FORMER_DAY}"),
                );
            }
            (_, request) => {
                if let Ok(request) = &request
                    && !request.is_query()
                    && !matches!(request, Request::Ledger(_) | Request::Quote(_))
                {
                    self.clients[index].poss_dup.supersede(request.id());
                }
                self.handle_request(now, index, &request, ids, out);
            }
        }
    }

    /// Sends a request to the exchange, or refuses it.
    fn handle_request(
        &mut self,
        now: Nanos,
        index: usize,
        request: &Result<Request, Refusal>,
        ids: RequestIds,
        out: Out<'_>,
    ) {
        let is_trusted = self.is_trusted(index);
        let exceeded = if is_trusted {
            let client = &mut self.clients[index];
            let (limits, accounts) = (self.quotas.limits(index), &self.accounts);
            let sender = TrustedSender { session: client.id, limits, owner: client.request_owner, accounts };
            self.customers.check(now, &sender, request, &mut client.attached)
        } else {
            self.quotas.check(now, index, request)
        };
        let lists_orders = matches!(request, Ok(Request::MassStatus(_)));
        let is_shed = matches!(request, Ok(Request::New(_)))
            && (self.is_halted || self.commands.admission.overload().is_some());
        if exceeded.is_none() && request.is_ok() && (!is_shed || ids.is_reused()) {
            self.record_refusals(now, index, out);
        }
        let numbered = self.commands.admission.numbered();
        self.commands.attached.set(self.clients[index].attached.get());
        match request {
            Ok(Request::New(order)) => self.handle_new_order(now, index, order, (exceeded, ids), out),
            Ok(request) => match exceeded {
                None => self.forward(now, index, *request, ids, out),
                Some(exceeded) => {
                    self.clients[index].refuse_for_now(now, Obstacle::Quota, request.id(), exceeded);
                }
            },
            Err(refusal) => self.refuse(now, index, refusal),
        }
        self.commands.attached.clear();
        let client = &mut self.clients[index];
        if self.commands.admission.numbered() > numbered {
            client.last_forwarded = client.last_request;
            self.quotas.handle_sent(self.commands.admission.numbered(), index, lists_orders);
            if is_trusted {
                self.customers.handle_sent(self.commands.admission.numbered(), lists_orders);
            }
        } else if let Ok(request) = request {
            self.note_refusal(now, index, request);
        }
    }

    /// Sends a new order to the exchange. An overload of the exchange is a reason to refuse it before the
    /// client's own quota is.
    fn handle_new_order(
        &mut self,
        now: Nanos,
        index: usize,
        order: &NewOrder,
        (exceeded, ids): (Option<QuotaExceeded>, RequestIds),
        out: Out<'_>,
    ) {
        let overload = self.commands.admission.overload();
        let unavailable =
            if self.is_halted { Some(HALTED_TEXT) } else { overload.map(reports::overload_text) };
        if unavailable.is_some() {
            self.shed.add(overload.filter(|_| !self.is_halted));
        }
        let is_within_quota = exceeded.is_none();
        let Some(text) = unavailable.map(str::to_owned).or(exceeded.map(|exceeded| exceeded.to_string()))
        else {
            return self.commands.send_checked(now, *order, ids, out);
        };
        let attached = self.clients[index].attached.get();
        let invalid = RefusedOrder::attached(order.cl_ord_id, attached);
        let is_invalid = invalid.is_some();
        let refused = invalid.unwrap_or_else(|| {
            reports::refused_order((order, attached), &self.instruments, RefusalReason::Temporary, &text)
        });
        if !ids.is_reused() {
            return self.refuse_order(now, index, &refused, None);
        }
        // A report under this ClOrdID must show the order that has it, which only the engine knows.
        let has_room = !matches!(self.commands.admission.pressure(), Pressure::Full(_));
        if is_within_quota && has_room && self.instruments.rules.has_attachments() {
            if !is_invalid {
                refused.attach_to(&mut self.commands.attached);
            }
            self.commands.send_checked(now, *order, ids, out);
        } else {
            let text = format_args!("{text}. An earlier order has this ClOrdID(11), and is not affected");
            self.clients[index].refuse_for_now(now, Obstacle::Quota, order.cl_ord_id, text);
        }
    }

    /// Sends any other request to the exchange as far as it accepts requests now, or answers it here.
    fn forward(&mut self, now: Nanos, index: usize, request: Request, ids: RequestIds, out: Out<'_>) {
        let is_full = matches!(self.commands.admission.pressure(), Pressure::Full(_));
        let (commands, client) = (&mut self.commands, &mut self.clients[index]);
        match request {
            // Engines with older rules cannot refuse it for the gateway.
            Request::Replace(replace)
                if self.is_halted && !self.instruments.rules.commands_have_extensions() =>
            {
                reports::refuse_cancel(
                    &mut client.fix,
                    now,
                    &reports::refused_replace(&replace, HALTED_TEXT),
                    Attachments::NONE,
                );
            }
            Request::ReferenceData(request) => {
                if !client.may_send(reports::max_answers(&self.instruments), commands.admission.committed()) {
                    let text = format_args!(
                        "answers to earlier requests of this kind are still in flight: ask again in a moment"
                    );
                    client.fix.business_reject_current(now, 0, request.id.text().as_str(), text);
                    return;
                }
                let id = self.next_report_id();
                let client = &mut self.clients[index];
                reports::answer(&mut client.fix, now, &id, &request, &self.instruments);
                self.subscriptions.handle_request(index, &request);
            }
            Request::Definitions(first) => {
                if let Some(connection) = &mut client.binary {
                    binary::reports::send_reference_data(connection, now, first, &self.instruments);
                }
            }
            Request::Ledger(ledger)
                if self.is_halted || commands.admission.overload().is_some() && !ledger.ends_hold() =>
            {
                let text = if self.is_halted { LEDGER_HALTED } else { LEDGER_BUSY };
                client.refuse_for_now(now, Obstacle::Unavailable, request.id(), text);
            }
            Request::Quote(quote)
                if !quote.is_cancel() && (self.is_halted || commands.admission.overload().is_some()) =>
            {
                client.refuse_for_now(now, Obstacle::Unavailable, request.id(), QUOTES_BUSY);
            }
            _ if is_full => {
                let text = if request.is_query() {
                    "the exchange core cannot be reached; this is no answer to the question, ask again later"
                } else {
                    "the exchange core cannot be reached; nothing was changed, try again later"
                };
                client.refuse_for_now(now, Obstacle::Unavailable, request.id(), text);
            }
            // The engine refuses it, and reports how the order stands.
            Request::Replace(body)
            | Request::PossResend(PossResendRequest::Replace(Extended { body, .. }))
                if self.is_halted =>
            {
                let refused = requests::refuse(body, RefusalReason::Temporary, HALTED_COMMAND_TEXT);
                commands.send(now, &refused, out);
            }
            // No new order is accepted now; but this one may have come before, and be live.
            Request::PossResend(PossResendRequest::New(order))
                if self.is_halted || commands.admission.overload().is_some() =>
            {
                let question = PossResendRequest::status_request(&{ order.body });
                commands.send_checked(now, question, ids, out);
            }
            Request::Ledger(request) => {
                self.used_ids.recall(now, client.id, commands, out);
                match request {
                    LedgerRequest::Open(body) => commands.send_checked(now, body, ids, out),
                    LedgerRequest::Transfer(body) => commands.send_checked(now, body, ids, out),
                    LedgerRequest::Resolve(body) => commands.send_checked(now, body, ids, out),
                    LedgerRequest::Legs(body) => commands.send_checked(now, body, ids, out),
                    LedgerRequest::Send(body) => commands.send_checked(now, body, ids, out),
                    LedgerRequest::ResolveSent(body) => commands.send_checked(now, body, ids, out),
                    LedgerRequest::Batch(batch) => commands.send_extra(now, &batch.command, out),
                }
            }
            Request::Quote(quote) => commands.send_extra(now, &quote.command, out),
            Request::New(order) => commands.send_checked(now, order, ids, out),
            Request::Cancel(cancel) => commands.send_checked(now, cancel, ids, out),
            Request::Replace(replace) => commands.send_checked(now, replace, ids, out),
            Request::MassCancel(cancel) => commands.send(now, &cancel, out),
            Request::Status(query) => commands.send_checked(now, query, ids, out),
            Request::MassStatus(query) => commands.send(now, &query, out),
            Request::PossResend(PossResendRequest::New(order)) => {
                commands.send_possible_resend(now, order, ids, out);
            }
            Request::PossResend(PossResendRequest::Cancel(cancel)) => {
                commands.send_possible_resend(now, cancel, ids, out);
            }
            Request::PossResend(PossResendRequest::Replace(replace)) => {
                commands.send_possible_resend(now, replace, ids, out);
            }
            Request::Invalid(InvalidRequest::Cancel(cancel)) => commands.send(now, &cancel, out),
            Request::Invalid(InvalidRequest::Replace(replace)) => commands.send(now, &replace, out),
        }
    }

    // -- refusals -------------------------------------------------------------------------------------------

    fn refuse(&mut self, now: Nanos, index: usize, refusal: &Refusal) {
        let client = &mut self.clients[index];
        let (fix, attached) = (&mut client.fix, client.attached.get());
        match refusal {
            Refusal::Unsupported => _ = fix.unsupported_current(now),
            Refusal::Field(error) => _ = fix.reject_current(now, error),
            Refusal::Id(error, why) => _ = fix.reject_current_because(now, error, format_args!("{why}")),
            Refusal::Order(refused) => self.refuse_order(now, index, refused, None),
            Refusal::Cancel(refused) => reports::refuse_cancel(fix, now, refused, attached),
            Refusal::MassCancel(refused) => reports::refuse_mass_cancel(fix, now, refused, attached),
            Refusal::Query(refused) => reports::refuse_query(fix, now, refused, attached),
        }
    }

    /// `earlier`: what is kept of the order's attachments, if it is not the client's last request.
    fn refuse_order(
        &mut self,
        now: Nanos,
        index: usize,
        refused: &RefusedOrder,
        earlier: Option<Attachments<'_>>,
    ) {
        let id = self.next_report_id();
        let client = &mut self.clients[index];
        if client.binary.is_some() {
            return client.refuse_for_now(now, Obstacle::Unavailable, refused.cl_ord_id, &refused.text);
        }
        let attached = earlier.unwrap_or(client.attached.get());
        reports::refuse_order(&mut client.fix, now, &id, refused, attached);
    }

    fn next_report_id(&mut self) -> GatewayReportId {
        self.own_reports += 1;
        GatewayReportId { instance: self.commands.instance, count: self.own_reports }
    }

    /// Refuses an order for a trading day that is over.
    fn refuse_former_day(&mut self, now: Nanos, index: usize, request: &Request) {
        if let Request::New(order)
        | Request::PossResend(PossResendRequest::New(Extended { body: order, .. })) = request
        {
            self.refuse_too_late(now, index, order, DAY_OVER);
        }
    }

    /// Refuses a request that a dead gateway may have answered by itself. It is not executed late.
    fn refuse_orphaned(&mut self, now: Nanos, index: usize, request: &Request) {
        match request {
            Request::New(order)
            | Request::PossResend(PossResendRequest::New(Extended { body: order, .. })) => {
                self.refuse_too_late(now, index, order, ORPHANED);
            }
            other => self.clients[index].refuse_for_now(now, Obstacle::Unavailable, other.id(), ORPHANED),
        }
    }

    fn refuse_too_late(&mut self, now: Nanos, index: usize, order: &NewOrder, text: &str) {
        let reason = RefusalReason::Invalid(RejectReason::TooLate);
        let refused = reports::refused_order(
            (order, self.clients[index].attached.get()),
            &self.instruments,
            reason,
            text,
        );
        self.refuse_order(now, index, &refused, None);
    }

    // -- possible duplicates --------------------------------------------------------------------------------

    /// Queues a question about a request that the client has sent again. Without the ids of that time the
    /// engine cannot answer.
    fn queue_poss_dup(&mut self, index: usize, request: PossDupRequest) {
        // No gateway has sent an id to the exchange that other nodes cannot read.
        let is_known = request.is_allowed_by(self.instruments.rules);
        if is_known && request.id_retention(self.ids_known_since) != IdRetention::Dropped {
            self.clients[index].poss_dup.add(request);
            self.queued_poss_dups.insert(index);
        }
    }

    /// Asks the engine about requests that clients have sent again. After the death of a gateway there are
    /// many, so the questions take no more than a quarter of the commands in flight.
    pub(super) fn ask_about_poss_dups(&mut self, now: Nanos, out: Out<'_>) -> usize {
        let mut work = 0;
        while self.commands.admission.in_flight() * 4 < self.commands.admission.limit()
            && let Some(&index) = self.queued_poss_dups.first()
        {
            let client = &mut self.clients[index];
            // The engine does not answer after the session's end. It is asked after the next Logon.
            let question =
                client.is_open_at_exchange.then(|| client.poss_dup.poll_status_request(client.id)).flatten();
            if let Some(question) = question {
                let request = Request::Status(question);
                let ids = self.used_ids.check(
                    &request,
                    self.instruments.rules,
                    &self.accounts,
                    &mut self.commands.attached,
                );
                self.commands.send_checked(now, question, ids, out);
                self.quotas.handle_sent(self.commands.admission.numbered(), index, false);
            } else {
                self.queued_poss_dups.pop_first();
            }
            work += 1;
        }
        work
    }

    /// Refuses the requests that the client has sent again and the engine does not know, and has the engine asked about further ones.
    pub(super) fn refuse_unknown_poss_dups(&mut self, now: Nanos, index: usize) {
        if self.clients[index].poss_dup.has_queued() {
            self.queued_poss_dups.insert(index);
        }
        while let Some(request) = self.clients[index].poss_dup.poll_unknown() {
            // If the day has ended before the engine was asked, it has dropped the ids of executed orders
            // too.
            let retention = request.id_retention(self.ids_known_since);
            if retention == IdRetention::Dropped {
                continue;
            }
            // Another gateway may have sent the client a refusal.
            self.clients[index].fix.set_possible_resend(true);
            match request.refused_order().filter(|_| retention == IdRetention::Kept) {
                Some(refused) => self.refuse_order(now, index, &refused, Some(request.strings.get())),
                None => request.refuse(&mut self.clients[index].fix, now, retention),
            }
            self.clients[index].fix.set_possible_resend(false);
        }
        while let Some(request) = self.clients[index].poss_dup.poll_unchecked() {
            request.refuse_unchecked(&mut self.clients[index].fix, now);
        }
    }

    // -- marks and resends ----------------------------------------------------------------------------------

    /// Writes a delivery mark into the log if much was sent since the last one.
    fn send_mark_if_due(&mut self, now: Nanos, index: usize, out: Out<'_>) {
        let client = &mut self.clients[index];
        if client.is_mark_due(self.commands.admission.committed())
            && self.commands.try_send(now, &client.mark().to_command(client.id), out)
        {
            client.handle_mark_sent(self.commands.admission.numbered());
        }
    }

    /// Goes on with a resend in the next cycle: other clients are served in between, and a client that does
    /// not read gets no more.
    pub(super) fn queue_resend(&mut self, index: usize) {
        let client = &mut self.clients[index];
        if !client.is_send_blocked
            && client.fix.is_resending()
            && !std::mem::replace(&mut client.is_queued_to_resend, true)
        {
            self.resend_queue.push(index);
        }
    }

    pub(super) fn continue_resends(&mut self, now: Nanos, out: Out<'_>) -> usize {
        let mut work = 0;
        for index in std::mem::take(&mut self.resend_queue) {
            let client = &mut self.clients[index];
            client.is_queued_to_resend = false;
            if !client.is_send_blocked {
                client.fix.go_on_resending(now);
                self.process_outputs(now, index, out);
                work += 1;
            }
        }
        work
    }
}
