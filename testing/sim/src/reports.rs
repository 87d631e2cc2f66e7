//! Reports to clients: each report must be what the committed history has caused for its session.

use crate::HistoryChecker;
use exchange_messages::event::{CancelReason, DoneReported, EventData, RejectReason, StatusRejected};
use exchange_messages::{AttachmentKind, ClOrdId, Command, EventExtension, ExchangeEvent, ExchangeFrame};
use simulator::history::{Verdict, broken};
use simulator::trace;
use std::collections::{BTreeMap, BTreeSet};
use wire::{Event, Frame, SessionId};

/// An ExecutionReport or OrderCancelReject, as far as it is checked.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClientReport {
    /// The session that received it.
    pub session: SessionId,
    /// ExecID (17); empty for a cancel reject.
    pub exec_id: String,
    /// ExecType (150), or `9` for a cancel reject.
    pub exec_type: char,
    /// ClOrdID (11).
    pub cl_ord_id: String,
    /// CumQty (14).
    pub cum: u64,
    /// LeavesQty (151).
    pub leaves: u64,
    /// PossResend (97).
    pub possible_resend: bool,
}

/// What the checks remember of the committed history.
#[derive(Debug, Default)]
pub struct Record {
    /// Cancel rejects in the history.
    cancel_rejects: BTreeMap<(SessionId, ClOrdId), u64>,
    /// Mass cancels in the history, each with the number of cancelled orders.
    mass_cancels: BTreeSet<(SessionId, ClOrdId, u64)>,
    /// New orders that were accepted in the current trading day, and how often.
    accepted: BTreeMap<(SessionId, ClOrdId), u64>,
    /// Client requests in the history, and how often each one is there.
    requests: BTreeMap<(SessionId, ClOrdId), u64>,
    /// Those among them that were rejected because their gateway had lost the session.
    late: BTreeMap<(SessionId, ClOrdId), u64>,
    pub(crate) symbols: crate::lookups::ListedSymbols,
}

impl Record {
    pub(super) fn handle_command(&mut self, frame: &Frame<'_>) {
        let request = match frame.command() {
            Ok(Command::NewOrder(order)) => Some((order.session, order.cl_ord_id)),
            Ok(Command::CancelOrder(cancel)) => Some((cancel.session, cancel.cl_ord_id)),
            Ok(Command::ReplaceOrder(replace)) => Some((replace.session, replace.cl_ord_id)),
            Ok(Command::MassCancel(cancel)) => Some((cancel.session, cancel.cl_ord_id)),
            _ => None,
        };
        if let Some(request) = request {
            *self.requests.entry(request).or_default() += 1;
        }
    }

    pub(super) fn handle_event(&mut self, event: &Event<'_>) -> Verdict {
        let Self { cancel_rejects, mass_cancels, accepted, late, .. } = self;
        let (header, here) = (event.header(), event.cause());
        let session = header.session;
        let rejection = match event.data() {
            Ok(EventData::Rejected(body)) => Some((body.order.cl_ord_id, body.reason)),
            Ok(EventData::CancelRejected(body)) => Some((body.request, body.reason)),
            Ok(EventData::MassCancelRejected(body)) => Some((body.request, body.reason)),
            _ => None,
        };
        if let Some((name, RejectReason::NotLoggedOn)) = rejection {
            *late.entry((session, name)).or_default() += 1;
        }
        match event.data() {
            Ok(EventData::Accepted(taken)) => {
                let times = accepted.entry((session, taken.order.cl_ord_id)).or_default();
                *times += 1;
                if *times > 1 {
                    let name = { taken.order.cl_ord_id };
                    return Err(broken(
                        "exactly once",
                        format_args!("session {session}'s order {name:?} was taken twice, at {here}"),
                    ));
                }
            }
            // Ids are unique within a trading day. The simulated clients retry without PossResend and with a new
            // TransactTime, which on a later day is a new order.
            Ok(EventData::DayEnded(_)) => accepted.clear(),
            Ok(EventData::Cancelled(cancelled)) if cancelled.reason == CancelReason::ClientGone => {
                trace::count("order cancelled since its client was gone");
            }
            Ok(EventData::CancelRejected(rejected)) => {
                *cancel_rejects.entry((session, rejected.request)).or_default() += 1;
            }
            Ok(EventData::MassCancelled(done)) => {
                mass_cancels.insert((session, done.request, u64::from(done.count)));
            }
            // Clients get the same report as for a mass cancel that found no order.
            Ok(EventData::MassCancelRejected(rejected)) => {
                mass_cancels.insert((session, rejected.request, 0));
            }
            _ => {}
        }
        Ok(())
    }
}

/// What the committed history says of requests and their reports.
pub(crate) trait ReportHistory {
    /// How often a request is in the history.
    #[must_use]
    fn times_requested(&self, session: SessionId, name: ClOrdId) -> u64;

    /// How often it came from a gateway that had lost the session, and was rejected for that.
    #[must_use]
    fn times_late(&self, session: SessionId, name: ClOrdId) -> u64;

    /// Whether a request became an order.
    #[must_use]
    fn is_accepted(&self, session: SessionId, name: ClOrdId) -> bool;

    /// The events that an ExecutionReport or a settlement must tell a session's client. None once an engine has diverged:
    /// what it published first counts as reported.
    fn reports_of(&self, session: SessionId) -> impl Iterator<Item = u64>;

    /// Checks a report that a client has received.
    fn check_report(&self, report: &ClientReport) -> Verdict;
}

impl ReportHistory for HistoryChecker {
    fn times_requested(&self, session: SessionId, name: ClOrdId) -> u64 {
        self.record.requests.get(&(session, name)).copied().unwrap_or_default()
    }

    fn times_late(&self, session: SessionId, name: ClOrdId) -> u64 {
        self.record.late.get(&(session, name)).copied().unwrap_or_default()
    }

    fn is_accepted(&self, session: SessionId, name: ClOrdId) -> bool {
        self.all_events().iter().filter_map(|bytes| Event::read(bytes).ok()).any(|event| {
            let accepted =
                matches!(event.data(), Ok(EventData::Accepted(e)) if { e.order.cl_ord_id } == name);
            accepted && { event.header().session } == session
        })
    }

    fn reports_of(&self, session: SessionId) -> impl Iterator<Item = u64> {
        let events = self.all_events().iter().filter(|_| !self.has_diverged());
        events.filter_map(move |bytes| {
            let event = Event::read(bytes).ok()?;
            let is_report = matches!(
                event.data().ok()?,
                EventData::PositionSettled(_)
                    | EventData::Accepted(_)
                    | EventData::Rejected(_)
                    | EventData::Filled(_)
                    | EventData::Cancelled(_)
                    | EventData::Replaced(_)
                    | EventData::Triggered(_)
                    | EventData::Restated(_)
            );
            // The answer to its mass quote stands for such an event.
            let is_report = is_report && event.attachments().get(AttachmentKind::Requoted).is_none();
            (event.header().recipient() == session && is_report).then_some({ event.header().outbound }.0)
        })
    }

    fn check_report(&self, report: &ClientReport) -> Verdict {
        let received = || format!("session {} received {report:?}", report.session);
        let name = ClOrdId::new(report.cl_ord_id.as_bytes());
        let name = name.map_err(|error| broken("report", format_args!("{}: {error}", received())))?;
        let number = report.exec_id.parse::<u64>().ok();
        // A cancel reject does not name its event, so it is excused if its request is in the history.
        let excused = match number {
            Some(number) => self.is_excused(number),
            None => self.has_diverged() && self.times_requested(report.session, name) > 0,
        };
        if excused {
            return Ok(());
        }
        if report.exec_type == '9' {
            if self.record.cancel_rejects.contains_key(&(report.session, name)) {
                return Ok(());
            }
            return Err(broken(
                "report",
                format_args!("{}, the committed history has no such reject", received()),
            ));
        }
        if report.exec_type == 'r' {
            if self.record.mass_cancels.contains(&(report.session, name, report.cum)) {
                return Ok(());
            }
            return Err(broken(
                "report",
                format_args!("{}, the committed history has no such mass cancel", received()),
            ));
        }
        let event =
            number.and_then(|number| self.all_events().get(usize::try_from(number.checked_sub(1)?).ok()?));
        let Some(bytes) = event else {
            let have = self.all_events().len();
            return Err(broken(
                "report",
                format_args!("{}, the committed history has {have} events", received()),
            ));
        };
        let event = Event::read(bytes).map_err(|error| broken("event", format_args!("{error}")))?;
        let (kind, order, reported_name) = match event.data() {
            Ok(
                EventData::DoneReported(DoneReported { cl_ord_id, .. })
                | EventData::StatusRejected(StatusRejected { asked: cl_ord_id, .. }),
            ) if report.exec_type == 'I'
                && { event.header().session } == report.session
                && (*cl_ord_id, report.leaves) == (name, 0) =>
            {
                return Ok(());
            }
            Ok(EventData::StatusReported(e)) => ('I', e.order, e.order.cl_ord_id),
            Ok(EventData::Accepted(e)) => ('0', e.order, e.order.cl_ord_id),
            Ok(EventData::Rejected(e)) => ('8', e.order, e.order.cl_ord_id),
            Ok(EventData::Filled(e)) => ('F', e.order, e.order.cl_ord_id),
            Ok(EventData::Replaced(e)) => ('5', e.order, e.order.cl_ord_id),
            Ok(EventData::Triggered(e)) => ('D', e.order, e.order.cl_ord_id),
            Ok(EventData::Restated(e)) => ('D', e.order, e.order.cl_ord_id),
            Ok(EventData::Cancelled(e)) => {
                let request = e.request;
                let ran_out = matches!(e.reason, CancelReason::Expired | CancelReason::AuctionRemainder);
                (
                    if ran_out { 'C' } else { '4' },
                    e.order,
                    if request.is_empty() { e.order.cl_ord_id } else { request },
                )
            }
            other => {
                return Err(broken(
                    "report",
                    format_args!("{}, which the history has as {other:?}", received()),
                ));
            }
        };
        // An order that is refused because its ClOrdID is taken gets the state of the first order.
        let (cum, leaves) = match event.extension() {
            Some(EventExtension::Order(state)) => (state.cum, state.leaves),
            _ => (order.cum, order.leaves),
        };
        let same = kind == report.exec_type
            && { event.header().session } == report.session
            && exchange_messages::quotes::reported_id(reported_name, event.attachments()) == name
            && (cum.0, leaves.0) == (report.cum, report.leaves);
        if same {
            Ok(())
        } else {
            Err(broken("report", format_args!("{}, the history has {event:?}", received())))
        }
    }
}
