//! Reports to clients: each report must be what the committed history has caused for its session.

use crate::history::{HistoryChecker, Verdict, broken};
use wire::event::{CancelReason, DoneReported, EventData, StatusRejected};
use wire::{AttachmentKind, ClOrdId, Event, EventExtension, SessionId};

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

impl HistoryChecker {
    /// The events that an ExecutionReport must tell a session's client. None once an engine has diverged:
    /// what it published first counts as reported.
    pub fn reports_of(&self, session: SessionId) -> impl Iterator<Item = u64> {
        let events = self.events.iter().filter(|_| self.excused.is_empty());
        events.filter_map(move |bytes| {
            let event = Event::read(bytes).ok()?;
            let is_report = matches!(
                event.data(),
                Ok(EventData::Accepted(_)
                    | EventData::Rejected(_)
                    | EventData::Filled(_)
                    | EventData::Cancelled(_)
                    | EventData::Replaced(_)
                    | EventData::Triggered(_)
                    | EventData::Restated(_))
            );
            // The answer to its mass quote stands for such an event.
            let is_report = is_report && event.attachments().get(AttachmentKind::Requoted).is_none();
            (event.header().recipient() == session && is_report).then_some({ event.header().outbound }.0)
        })
    }

    /// Checks a report that a client has received.
    pub fn check_report(&self, report: &ClientReport) -> Verdict {
        let received = || format!("session {} received {report:?}", report.session);
        let name = ClOrdId::new(report.cl_ord_id.as_bytes());
        let name = name.map_err(|error| broken("report", format_args!("{}: {error}", received())))?;
        let number = report.exec_id.parse::<u64>().ok();
        // A cancel reject does not name its event, so it is excused if its request is in the history.
        let excused = match number {
            Some(number) => self.is_excused(number),
            None => !self.excused.is_empty() && self.times_requested(report.session, name) > 0,
        };
        if excused {
            return Ok(());
        }
        if report.exec_type == '9' {
            if self.cancel_rejects.contains_key(&(report.session, name)) {
                return Ok(());
            }
            return Err(broken(
                "report",
                format_args!("{}, the committed history has no such reject", received()),
            ));
        }
        if report.exec_type == 'r' {
            if self.mass_cancels.contains(&(report.session, name, report.cum)) {
                return Ok(());
            }
            return Err(broken(
                "report",
                format_args!("{}, the committed history has no such mass cancel", received()),
            ));
        }
        let event = number.and_then(|number| self.events.get(usize::try_from(number.checked_sub(1)?).ok()?));
        let Some(bytes) = event else {
            let have = self.events.len();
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
            && wire::quotes::reported_id(reported_name, event.attachments()) == name
            && (cum.0, leaves.0) == (report.cum, report.leaves);
        if same {
            Ok(())
        } else {
            Err(broken("report", format_args!("{}, the history has {event:?}", received())))
        }
    }
}
