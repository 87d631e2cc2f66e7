//! One client's session: its FIX session, who owns it among the gateways, and the delivery of its reports.

use crate::binary::{self, connection::BinaryConnection};
use crate::fix::reports::{self, ReportContext};
use crate::session::delivery::{DeliveryDecision, DeliveryMark, DeliveryMarks, ReportDelivery};
use crate::session::held::HeldRequest;
use crate::session::poss_dup::{PossDupRequests, is_never_reported};
use crate::session::refusal_log::{self, UnrecordedRefusals};
use crate::session::{ClientConfig, ConnectionId};
use archive::ReportRange;
use calendar::{SessionSchedule, SessionState};
use cluster::GatewayInstance;
use fix::{Config, MemoryOutbox, Session};
use std::net::IpAddr;
use wire::command::{CancelOnDisconnect, LogoutReason, SelfTrade, SessionLogon};
use wire::event::SessionNumbers;
use wire::keys::TokenHash;
use wire::{AttachmentBuffer, Event, FrameError, Nanos, NodeId, ReportSeq, SessionId, prelude};

/// A configured session. It outlives the client's connections.
pub(crate) struct ClientSession {
    pub(crate) id: SessionId,
    pub(crate) comp_id: String,
    pub(crate) fix: Session<MemoryOutbox>,
    /// The present connection, if it is of the binary protocol.
    pub(crate) binary: Option<Box<BinaryConnection>>,
    /// Messages that earlier such connections have received.
    pub(crate) binary_messages: u64,
    /// Applies where a Logon says nothing else.
    pub(crate) cancel_on_disconnect: CancelOnDisconnect,
    /// When the session may be logged on, and when its numbers begin at 1.
    pub(crate) schedule: SessionSchedule,
    /// When the schedule ends the session.
    pub(crate) closes_at: Option<Nanos>,

    pub(crate) connection: Option<ConnectionId>,
    pub(crate) address: Option<IpAddr>,
    /// When bytes came over the connection last.
    pub(crate) received_at: Nanos,
    /// The connection accepts no more bytes until the client reads.
    pub(crate) is_send_blocked: bool,

    /// This instance of the gateway owns the session, and `fix` has its numbers. Otherwise they are in the
    /// log.
    pub(crate) is_owned: bool,
    /// When the client sent the Logon that the exchange has not sequenced yet.
    pub(crate) logon_requested_at: Option<Nanos>,
    /// A logon that waits until a command can be sent.
    pub(crate) queued_logon: Option<SessionLogon>,
    /// Logons that were sent and are not sequenced. Only the last one concerns the present connection.
    pub(crate) logons_in_flight: u32,
    /// A logon was sent and no logout after it: for the exchange the session is logged on, or soon will be.
    pub(crate) is_open_at_exchange: bool,
    /// A logout that waits until a command can be sent.
    pub(crate) queued_logout: Option<LogoutReason>,
    /// MsgSeqNum (34) of a Logon that resets both numbers; 0 for any other.
    pub(crate) reset_logon_seq: u64,
    /// Logons that were refused while this gateway did not own the session. Each Logout took a number.
    pub(crate) refused_logons: u64,
    /// How the configuration of the session contradicts the log, as it was logged last.
    pub(crate) config_mismatch: Option<String>,
    /// The gateway through which the session is logged on, as far as the log shows.
    logged_on_through: Option<GatewayInstance>,
    takeovers: TakeoverBackoff,

    /// The session stands in the queue of those with FIX outputs.
    pub(crate) is_queued: bool,
    /// The session stands in the queue of those that resend messages.
    pub(crate) is_queued_to_resend: bool,
    /// The session is counted among those that are logged on.
    pub(crate) is_counted: bool,
    /// The time for which the timer is set.
    pub(crate) timer: Option<Nanos>,

    delivery: ReportDelivery,
    marks: DeliveryMarks,
    /// The client was logged on since this gateway owns the session, so it knows more about the delivery than
    /// the log.
    has_delivered: bool,
    /// The numbers of both sides from the last logon in the log, through this gateway or another one.
    logged_numbers: Option<SessionNumbers>,
    /// How far other gateways had served the client when this one became the owner.
    inherited: DeliveryMark,
    recall: Option<MessageRecall>,
    /// Messages that may wait while others are resent.
    max_waiting: usize,

    /// Requests below this number went to a gateway that died, and its answers are not known.
    pub(crate) orphaned_below: u64,
    /// Requests below this number came to the exchange, or were refused by another gateway. The engine knows
    /// which.
    pub(crate) uncertain_below: u64,
    pub(crate) poss_dup: PossDupRequests,
    pub(crate) refusals: UnrecordedRefusals,
    /// Since it has owned the session. Its messages from before another owner are gone like those of any other gateway.
    pub(crate) has_recorded_refusals: bool,
    /// The self-trade prevention of orders that name none.
    pub(crate) self_trade: SelfTrade,
    /// What travels beside the last request.
    pub(crate) attached: AttachmentBuffer,
    /// The session or API key for which the last binary request was sent.
    pub(crate) request_owner: SessionId,
    /// The token that the present connection has shown.
    pub(crate) token: TokenHash,
    /// The last request, while it waits for the index of used ids.
    pub(crate) held: Option<HeldRequest>,
    /// MsgSeqNum (34) of the last request.
    pub(crate) last_request: u64,
    /// MsgSeqNum (34) of the last request that was sent to the exchange. The requests after it were refused
    /// here.
    pub(crate) last_forwarded: u64,
    /// Another gateway owns the session, and the log does not know yet that requests up to this number were
    /// refused here.
    pub(crate) refused_upto: Option<u64>,

    /// The client is to be logged out with this text once its requests are answered, at this time at the
    /// latest.
    pub(crate) pending_logout: Option<(&'static str, Nanos)>,
    /// Bytes that came during a pending logout. They are not processed, and so not numbered: the next gateway
    /// asks for them.
    pub(crate) unprocessed: Vec<u8>,
}

/// Makes a client wait that was logged out since another one uses its session through another gateway. If
/// both were accepted at once, they would log each other out in turns. Each wait in a row is longer.
#[derive(Clone, Copy, Debug, Default)]
struct TakeoverBackoff {
    times: u32,
    last: Nanos,
    until: Nanos,
}

impl TakeoverBackoff {
    /// The first wait. It can be in vain: when two Logons cross, the one that was given up may have come
    /// last.
    const FIRST_WAIT: Nanos = Nanos(5_000_000_000);
    /// After this time without a takeover the waits begin anew.
    const RESET_AFTER: Nanos = Nanos(600_000_000_000);

    fn handle_takeover(&mut self, now: Nanos) {
        self.times = if now.since(self.last) < Self::RESET_AFTER { self.times + 1 } else { 1 };
        self.last = now;
        self.until = now.saturating_add(Nanos(Self::FIRST_WAIT.0 << (self.times - 1).min(6)));
    }
}

/// Messages of other gateways that are recalled at most. Older ones are gap-filled.
const MAX_RECALLED: u64 = 16_384;

/// Messages that may wait during a resend. The outbox has room for twice as many.
const MAX_WAITING: usize = 1_024;

/// Messages that the client has missed and another gateway sent. They are written anew from the events in the
/// log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct MessageRecall {
    /// The events that are being fetched.
    events: ReportRange,
    /// The most messages that the client can have missed.
    messages: usize,
}

impl ClientSession {
    pub(crate) fn new(
        client: &ClientConfig,
        config: Config,
        outbox: MemoryOutbox,
        self_trade: SelfTrade,
    ) -> Self {
        Self {
            id: client.session,
            comp_id: config.target.clone(),
            cancel_on_disconnect: client.cancel_on_disconnect,
            schedule: client.schedule.clone(),
            closes_at: None,
            max_waiting: MAX_WAITING.min(outbox.capacity() / 2),
            fix: Session::new(config, outbox),
            binary: None,
            binary_messages: 0,
            connection: None,
            address: None,
            received_at: Nanos(0),
            is_send_blocked: false,
            is_owned: false,
            logon_requested_at: None,
            queued_logon: None,
            logons_in_flight: 0,
            is_open_at_exchange: false,
            queued_logout: None,
            reset_logon_seq: 0,
            refused_logons: 0,
            config_mismatch: None,
            logged_on_through: None,
            takeovers: TakeoverBackoff::default(),
            is_queued: false,
            is_queued_to_resend: false,
            is_counted: false,
            timer: None,
            delivery: ReportDelivery::new(client.session),
            marks: DeliveryMarks::default(),
            has_delivered: false,
            logged_numbers: None,
            inherited: DeliveryMark::default(),
            recall: None,
            orphaned_below: 0,
            uncertain_below: 0,
            poss_dup: PossDupRequests::default(),
            refusals: UnrecordedRefusals::default(),
            has_recorded_refusals: false,
            self_trade,
            attached: AttachmentBuffer::default(),
            request_owner: client.session,
            token: TokenHash::NONE,
            held: None,
            last_request: 0,
            last_forwarded: 0,
            refused_upto: None,
            pending_logout: None,
            unprocessed: Vec::new(),
        }
    }

    // -- which gateway owns the session ---------------------------------------------------------------------

    /// The session was logged on through this gateway, or another one.
    pub(crate) fn handle_opened(&mut self, through: GatewayInstance) {
        self.logged_on_through = Some(through);
    }

    /// A gateway has ended the session. A late event of a former owner changes nothing.
    pub(crate) fn handle_closed(&mut self, gateway: NodeId) {
        if self.logged_on_through.is_some_and(|through| through.gateway == gateway) {
            self.logged_on_through = None;
            self.takeovers.until = Nanos(0);
        }
    }

    /// The client has sent or answered a Logout. If another gateway owns the session by then, two clients use
    /// it.
    pub(crate) fn handle_logout(&mut self, now: Nanos, own: GatewayInstance) {
        if self.logged_on_through.is_some_and(|through| through != own) {
            self.takeovers.handle_takeover(now);
        }
    }

    /// The gateway of another client that uses the session, while this client has to wait for it.
    pub(crate) fn competing_gateway(&self, now: Nanos) -> Option<NodeId> {
        self.logged_on_through.filter(|_| now < self.takeovers.until).map(|through| through.gateway)
    }

    /// The log shows both sides' numbers, in this event of the session. A logon follows, through this gateway
    /// or another one.
    pub(crate) fn handle_numbers(&mut self, report: ReportSeq, numbers: &SessionNumbers) {
        let mut numbers = *numbers;
        // This event itself needs no report.
        if { numbers.told }.next() == report {
            numbers.told = report;
        }
        self.logged_numbers = Some(numbers);
    }

    /// This gateway owns the session from here on, and goes on with the numbers that the log shows.
    pub(crate) fn take_ownership(&mut self) {
        let is_new_owner = !std::mem::replace(&mut self.is_owned, true);
        let Some(numbers) = self.logged_numbers else { return };
        if is_new_owner {
            self.has_delivered = false;
            self.poss_dup = PossDupRequests::default();
            self.refused_upto = None;
            let refused_logons = std::mem::take(&mut self.refused_logons);
            self.fix.take_over(u64::from(numbers.next_client_seq), numbers.numbered + refused_logons + 1);
            self.inherited = DeliveryMark { report: numbers.told, seq: numbers.marked };
            self.uncertain_below = numbers.next_client_seq.into();
        } else {
            // The log may count more numbers as used than were. It would ignore lower ones.
            self.fix.resume(self.fix.next_in(), self.fix.next_out().max(numbers.numbered + 1));
        }
        self.orphaned_below = numbers.orphaned_below.into();
        if numbers.next_client_seq == 1 {
            // The numbers were reset. Requests that the client sent before are not new ones.
            self.uncertain_below = self.reset_logon_seq.max(self.orphaned_below);
            self.refusals.clear();
        }
        self.delivery.resume(&numbers, is_new_owner);
        self.marks.reset(&numbers);
    }

    /// Another gateway owns the session.
    pub(crate) fn release_ownership(&mut self) {
        self.is_owned = false;
        self.refused_upto = (self.last_request > self.last_forwarded).then_some(self.last_request);
        (self.last_request, self.last_forwarded) = (0, 0);
        // The new owner asks about them itself.
        self.poss_dup = PossDupRequests::default();
        self.refusals.clear();
        self.has_recorded_refusals = false;
        self.stop_reports();
    }

    /// Both numbers begin at 1 with the next Logon, through this gateway or another one.
    pub(crate) fn handle_reset(&mut self) {
        self.release_ownership();
        // The refused requests had the former numbers.
        self.refused_upto = None;
        self.refused_logons = 0;
        self.is_open_at_exchange = self.logon_requested_at.is_some();
        self.logged_on_through = None;
        self.takeovers.until = Nanos(0);
    }

    /// A binary logon was sent, which resets the numbers of FIX. What its earlier requests have left open is void.
    pub(crate) fn reset_fix(&mut self) {
        self.fix.reset();
        self.poss_dup = PossDupRequests::default();
        (self.last_request, self.last_forwarded, self.refused_logons, self.refused_upto) = (0, 0, 0, None);
    }

    /// Answers the Logon that the exchange has sequenced as report `opened`, and starts the reports.
    pub(crate) fn accept_logon(&mut self, now: Nanos, opened: ReportSeq) {
        let is_accepted = match &mut self.binary {
            Some(binary) => {
                let after = binary.accept_logon(now, self.delivery.delivered(), opened);
                after.map(|after| self.delivery.continue_after(after)).is_some()
            }
            None => self.fix.accept_logon(now).is_ok(),
        };
        if !is_accepted {
            tracing::debug!(client = self.comp_id, "the client was gone before its logon was sequenced");
        }
        if self.is_logged_on() {
            self.has_delivered = true;
            self.delivery.start();
            self.begin_hours(now);
        }
    }

    // -- the session's schedule -----------------------------------------------------------------------------

    /// Returns why the client cannot be logged on at this time of the day, if it cannot.
    pub(crate) fn closed_text(&self, now: Nanos) -> Option<String> {
        let SessionState::Closed { opens } = self.schedule.state(now) else { return None };
        let opens =
            self.schedule.hours.as_ref().map_or_else(String::new, |hours| hours.zone.show(opens).to_string());
        Some(format!("this session is closed at this time: it opens at {opens}"))
    }

    /// The session is logged on: its schedule says until when.
    fn begin_hours(&mut self, now: Nanos) {
        self.closes_at = match self.schedule.state(now) {
            SessionState::Open(Some(period)) => Some(period.ends),
            SessionState::Closed { .. } => Some(now),
            SessionState::Open(None) => None,
        };
    }

    // -- reports --------------------------------------------------------------------------------------------

    pub(crate) fn stop_reports(&mut self) {
        self.delivery.pause();
        self.recall = None;
    }

    /// Whether so many messages wait during a resend that the outbox would soon drop some that the client has
    /// not received.
    fn has_backlog(&self) -> bool {
        self.fix.resend_backlog() > self.max_waiting
    }

    /// Returns missing events that are to be fetched now, if there is room for their reports.
    pub(crate) fn fetch_missing(&mut self) -> Option<ReportRange> {
        if self.has_backlog() { None } else { self.delivery.fetch_missing() }
    }

    /// Notes an event of the session that has just come, whichever gateway owns the session.
    pub(crate) fn note_event(&mut self, event: &Event<'_>) {
        self.delivery.note_event(event.cause().seq, event.header().report);
    }

    /// The number of the session's last event, as far as this gateway has seen them.
    pub(super) fn latest_report(&self) -> ReportSeq {
        self.delivery.latest()
    }

    /// Whether the client has got all events of the session.
    pub(super) fn has_all_reports(&self) -> bool {
        self.delivery.delivered() >= self.delivery.latest()
    }

    /// Reports an event of the session. Returns events that are to be fetched first, if some are missing.
    pub(crate) fn handle_event(
        &mut self,
        now: Nanos,
        event: &Event<'_>,
        context: ReportContext<'_>,
    ) -> Result<Option<ReportRange>, FrameError> {
        if self.has_backlog() {
            self.delivery.defer(event.header().report);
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
        let header = *event.header();
        match self.delivery.handle_event(header.report, event.bytes()) {
            DeliveryDecision::Deliver => {
                if let Some(connection) = &mut self.binary {
                    binary::reports::report(connection, now, event)?;
                    connection.handle_delivered(now, header.report);
                    return Ok(None);
                }
                if !is_for_fix(event) {
                    return Ok(None);
                }
                self.inherit_refusals(event, self.has_recorded_refusals, context);
                if !self.poss_dup.handle_event(&event.data()?) {
                    self.fix.set_possible_resend(self.delivery.is_uncertain());
                    reports::report(&mut self.fix, now, event, context)?;
                    self.fix.set_possible_resend(false);
                }
                Ok(None)
            }
            DeliveryDecision::Skip => Ok(None),
            DeliveryDecision::Fetch(reports) => Ok(Some(reports)),
        }
    }

    fn inherit_refusals(&mut self, event: &Event<'_>, may_be_own: bool, context: ReportContext<'_>) {
        self.poss_dup.inherit(
            refusal_log::recorded(event.attachments(), may_be_own.then_some(context.instance)),
            context.instruments,
        );
    }

    /// Takes fetched events, for the delivery or for a recall. Returns the events that are to be fetched
    /// next.
    pub(crate) fn handle_fetched(
        &mut self,
        now: Nanos,
        wanted: &ReportRange,
        fetched: &[u8],
        context: ReportContext<'_>,
    ) -> Result<Option<ReportRange>, FrameError> {
        if let Some(recall) = self.recall.take_if(|recall| recall.events == *wanted) {
            return self.answer_recall(now, recall, fetched, context);
        }
        let Some(held) = self.delivery.end_fetch(wanted) else { return Ok(None) };
        if self.has_backlog() {
            // The events are fetched again when there is room.
            return Ok(None);
        }
        for event in events(fetched) {
            let event = event?;
            self.skip_lost(now, ReportSeq({ event.header().report }.0 - 1));
            self.report(now, &event, context)?;
        }
        self.skip_lost(now, wanted.upto);
        let mut missing = None;
        for event in events(&held) {
            missing = missing.or(self.handle_event(now, &event?, context)?);
        }
        Ok(missing.or_else(|| self.fetch_missing()))
    }

    /// Skips events up to this one that no log has any more.
    fn skip_lost(&mut self, now: Nanos, upto: ReportSeq) {
        let delivered = self.delivery.delivered();
        if delivered < upto {
            let (client, missing) = (&self.comp_id, upto.0 - delivered.0);
            tracing::error!(
                client,
                missing,
                from = delivered.0 + 1,
                "events of this session are in no log any more: its client gets no reports of them"
            );
            self.delivery.skip_to(upto);
            if let Some(connection) = &mut self.binary {
                connection.handle_lost_reports();
                connection.handle_delivered(now, upto);
            }
        }
    }

    /// The client asks for `count` messages below number `below`, which another gateway sent. Returns the
    /// events from which they are written anew. Without any, the client is answered at once.
    pub(crate) fn recall_messages(&mut self, now: Nanos, below: u64, count: u64) -> Option<ReportRange> {
        self.poss_dup.handle_recall();
        let DeliveryMark { report, seq } = self.inherited;
        // At most one event stands behind each number, and the client misses the last ones.
        let count = (seq + 1).saturating_sub(below - count).min(MAX_RECALLED);
        let messages = usize::try_from(count).unwrap_or(usize::MAX);
        if let Some(recall) = &mut self.recall {
            // The recall under way answers this request too.
            recall.messages = recall.messages.max(messages);
            return None;
        }
        let events = self.last_events(report, count);
        if events.behind == report {
            self.fix.answer_recall(now, MemoryOutbox::default());
            return None;
        }
        self.recall = Some(MessageRecall { events, messages });
        Some(events)
    }

    /// The last `count` events up to `upto`.
    fn last_events(&self, upto: ReportSeq, count: u64) -> ReportRange {
        let behind = u64::from(upto.0).saturating_sub(count);
        ReportRange { session: self.id, behind: ReportSeq(u32::try_from(behind).expect("below a u32")), upto }
    }

    /// Writes reports anew, with the highest numbers that they can have had. Returns more events to fetch if
    /// too many of these needed no report.
    fn answer_recall(
        &mut self,
        now: Nanos,
        recall: MessageRecall,
        fetched: &[u8],
        context: ReportContext<'_>,
    ) -> Result<Option<ReportRange>, FrameError> {
        let write = |to: &mut Session<MemoryOutbox>, event: &Event<'_>| {
            reports::report(to, event.header().timestamp, event, context)
        };
        let config = self.fix.config().clone();
        let mut scratch = Session::new(config.clone(), MemoryOutbox::default());
        let mut reported = Vec::new();
        for event in events(fetched) {
            let event = event?;
            // An event that had no message would take the number of one that had, and the client would never get that one.
            if is_for_fix(&event) && !is_never_reported(&event.data()?) && write(&mut scratch, &event)? {
                reported.push(event);
            }
        }
        let MessageRecall { events, messages } = recall;
        let examined = u64::from(events.upto.0 - events.behind.0);
        if reported.len() < messages && events.behind.0 > 0 && !fetched.is_empty() && examined <= MAX_RECALLED
        {
            let events = self.last_events(events.upto, 2 * examined);
            self.recall = Some(MessageRecall { events, messages });
            return Ok(Some(events));
        }
        self::events(fetched).flatten().for_each(|event| self.inherit_refusals(&event, false, context));
        let missed = &reported[reported.len().saturating_sub(messages)..];
        let room = fetched.len().saturating_mul(4) + 1_024;
        let mut past = Session::new(config, MemoryOutbox::new(room, messages.max(1)));
        past.resume(1, self.inherited.seq + 1 - missed.len() as u64);
        past.set_possible_resend(true);
        for event in missed {
            write(&mut past, event)?;
        }
        self.fix.answer_recall(now, std::mem::take(past.outbox_mut()));
        Ok(None)
    }

    // -- delivery marks -------------------------------------------------------------------------------------

    /// Whether this gateway knows more than the log about the delivery. One that never had the client logged
    /// on must not write a mark: it would settle what is uncertain.
    pub(crate) fn has_mark(&self) -> bool {
        self.is_owned && self.has_delivered
    }

    pub(crate) fn mark(&self) -> DeliveryMark {
        DeliveryMark { report: self.delivery.delivered(), seq: self.fix.next_out() - 1 }
    }

    /// Whether the client may get more messages: see [`DeliveryMarks`]. `committed` is the last committed
    /// command of this gateway.
    pub(crate) fn may_send_more(&mut self, committed: u64) -> bool {
        let mark = self.mark();
        !self.is_owned || self.marks.allow_more(mark, committed)
    }

    /// Whether this many messages without an event may be sent at once.
    pub(crate) fn may_send(&mut self, messages: usize, committed: u64) -> bool {
        let DeliveryMark { report, seq } = self.mark();
        self.marks.allow_more(DeliveryMark { report, seq: seq + messages as u64 }, committed)
    }

    /// Whether the log needs a new mark.
    pub(crate) fn is_mark_due(&mut self, committed: u64) -> bool {
        let mark = self.mark();
        // After a pending logon the numbers may be others.
        self.is_owned && self.logon_requested_at.is_none() && self.marks.is_due(mark, committed)
    }

    /// The present mark was sent as the command of this number.
    pub(crate) fn handle_mark_sent(&mut self, number: u64) {
        let mark = self.mark();
        self.marks.handle_sent(number, mark);
    }
}

/// Compact events answer batches of the binary protocol. In FIX their transfers would share an ExecID.
fn is_for_fix(event: &Event<'_>) -> bool {
    event.header().kind != wire::event::compact::KIND
}

/// Splits bytes into events, which stand back to back.
fn events(mut bytes: &[u8]) -> impl Iterator<Item = Result<Event<'_>, FrameError>> {
    std::iter::from_fn(move || {
        if bytes.is_empty() {
            return None;
        }
        let length = match prelude::peek(bytes) {
            Ok(prelude) => usize::from(prelude.length).min(bytes.len()),
            Err(error) => {
                bytes = &[];
                return Some(Err(error));
            }
        };
        let (event, rest) = bytes.split_at(length);
        bytes = rest;
        Some(Event::read(event))
    })
}
