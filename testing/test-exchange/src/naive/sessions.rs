//! §13: the owner of a session, and the message numbers of both sides.

use super::{Fault, Model};
use exchange_messages::command::{
    BeginNumbers, LogoutReason, NameSession, ResetSeqNums, ResetSession, SequenceNumberRequest, SessionLogon,
    SessionLogout, SessionMark,
};
use exchange_messages::event::{
    AdministrationRefused, RejectReason, SessionClosed, SessionNamed, SessionNumbers, SessionOpened,
    SessionReset,
};
use exchange_messages::{Command, CompId};
use wire::operators::OperatorAction;
use wire::{ReportSeq, SessionId};

/// What a client has received, as its gateways have reported.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Delivery {
    told: u32,
    marked: u64,
    numbered: u64,
    doubtful: u32,
    orphans: u32,
}

impl Model {
    fn last_report(&self, session: SessionId) -> u32 {
        self.reports.get(&session.0).copied().unwrap_or(0)
    }

    /// The next event of the session is for its gateway only.
    fn skip_event(&mut self, session: SessionId) {
        let last = self.last_report(session);
        if let Some(delivery) = self.deliveries.get_mut(&session.0)
            && delivery.told == last
        {
            delivery.told += 1;
            delivery.doubtful = delivery.doubtful.max(delivery.told);
        }
    }

    pub(super) fn log_on(&mut self, c: &SessionLogon) {
        let (session, seq) = (c.session, c.client_seq);
        if !self.is_valid_session(session) {
            let body =
                AdministrationRefused { kind: 0x11, reason: RejectReason::NotLoggedOn, reserved: [0; 6] };
            return self.report(session, body);
        }
        let reset = c.reset == ResetSeqNums::Yes;
        if reset && self.rules >= 2 {
            self.numbers_began.insert(session.0, self.now);
        }
        if reset {
            self.repeat_unconfirmed(session);
        }
        let was_reset = self.rules >= 2 && self.numbers_began.contains_key(&session.0);
        let before = self.owners.insert(session.0, self.sender);
        self.set_disconnect_rule(session, c.cancel);
        let is_binary = self.rules >= 7 && seq == 0;
        if reset || is_binary || seq >= self.expected.get(&session.0).copied().unwrap_or(0) {
            self.disconnects.remove(&session.0);
        }
        let is_first = self.expected.get(&session.0).is_none_or(|expected| *expected <= 1);
        if self.rules >= 6 && is_first && c.numbers == SequenceNumberRequest::Asked {
            self.deliveries.entry(session.0).or_default();
        }
        let expected = self.expected.entry(session.0).or_default();
        if c.numbers == SequenceNumberRequest::Unasked {
            *expected = if reset { seq.saturating_add(1) } else { (*expected).max(seq.saturating_add(1)) };
        } else {
            let awaited = if reset { 1 } else { (*expected).max(1) };
            *expected = if seq == awaited { seq.saturating_add(1) } else { awaited };
            let last = self.last_report(session);
            let delivery = self.deliveries.entry(session.0).or_insert(Delivery {
                told: last,
                doubtful: last,
                ..Delivery::default()
            });
            let taken_over = before.is_some_and(|before| before != self.sender);
            if self.rules >= 7 && delivery.orphans == u32::MAX && !is_binary {
                delivery.orphans = seq;
            }
            if taken_over || delivery.numbered > delivery.marked {
                delivery.orphans = if is_binary { u32::MAX } else { delivery.orphans.max(seq) };
            }
            if taken_over {
                delivery.numbered += u64::from(last - delivery.told) + 65_536;
                delivery.doubtful = last;
            }
            delivery.numbered += u64::from(seq.saturating_sub(awaited));
            if reset {
                (delivery.marked, delivery.numbered, delivery.orphans) = (0, 0, 0);
            }
            if was_reset && awaited == 1 && seq > 1 {
                delivery.orphans = delivery.orphans.max(seq);
            }
            let body = SessionNumbers {
                next_client_seq: awaited,
                told: ReportSeq(delivery.told),
                marked: delivery.marked,
                numbered: delivery.numbered,
                doubtful: ReportSeq(delivery.doubtful),
                orphaned_below: delivery.orphans,
            };
            self.skip_event(session);
            self.report(session, body);
        }
        let (gateway, incarnation) = self.sender;
        self.skip_event(session);
        self.report(session, SessionOpened { gateway, reset: c.reset, reserved: 0, incarnation });
        self.logged_on_once.insert(session.0);
        self.show_token(session);
    }

    /// Rules 2: a client can reset its numbers once in its session day.
    pub(super) fn begin_numbers(&mut self, c: &BeginNumbers) {
        let session = c.session;
        let since = if c.since.0 == 0 { self.day_began } else { { c.since }.0 };
        let began = self.numbers_began.get(&session.0).copied().unwrap_or(0);
        let often = self.fault == Some(Fault::NumbersResetTooOften);
        let expected = self.expected.get(&session.0).copied().unwrap_or(0);
        if self.is_valid_session(session) && c.client_seq < expected && (began < since || often) {
            self.reset_numbers(session, OperatorAction::default());
        }
    }

    pub(super) fn reset_session(&mut self, c: &ResetSession) {
        let session = c.session;
        if !self.is_valid_session(session) {
            return self.refuse(0x54, RejectReason::OutOfRange);
        }
        let was_owned = self.owners.contains_key(&session.0);
        self.reset_numbers(session, c.act);
        if was_owned {
            self.end_session(session, LogoutReason::Gateway);
        }
    }

    /// Rules 9: what the client has not confirmed counts as not delivered.
    fn repeat_unconfirmed(&mut self, session: SessionId) {
        if let Some((read, delivery)) =
            self.confirmed.remove(&session.0).zip(self.deliveries.get_mut(&session.0))
        {
            delivery.told = delivery.told.min(read);
        }
    }

    fn reset_numbers(&mut self, session: SessionId, act: OperatorAction) {
        self.repeat_unconfirmed(session);
        let last = self.last_report(session);
        let was_owned = self.owners.remove(&session.0).is_some();
        if let Some(delivery) = self.deliveries.get_mut(&session.0) {
            (delivery.marked, delivery.numbered, delivery.orphans) = (0, 0, 0);
            if was_owned {
                delivery.doubtful = last;
            }
        }
        self.expected.insert(session.0, 1);
        self.numbers_began.insert(session.0, self.now);
        self.skip_event(session);
        self.report(session, SessionReset { session, act });
    }

    pub(super) fn name_session(&mut self, c: &NameSession) {
        let (session, comp_id) = (c.session, c.comp_id);
        let valid = comp_id.is_empty() || CompId::new(comp_id.as_bytes()) == Ok(comp_id);
        if !valid || !self.is_valid_session(session) {
            return self.refuse(0x55, RejectReason::OutOfRange);
        }
        if !comp_id.is_empty()
            && self.comp_ids.iter().any(|(other, name)| *other != session.0 && *name == comp_id)
        {
            return self.refuse(0x55, RejectReason::AlreadyDefined);
        }
        self.comp_ids.insert(session.0, comp_id);
        self.announce(SessionNamed { session, comp_id });
    }

    pub(super) fn log_out(&mut self, c: &SessionLogout) {
        if self.is_logged_on(c.session) {
            self.owners.remove(&{ c.session }.0);
            let expected = self.expected.entry({ c.session }.0).or_default();
            *expected = (*expected).max(c.client_seq);
            self.end_session(c.session, c.reason);
        }
        self.skip_event(c.session);
        self.report(c.session, SessionClosed { gateway: self.sender.0, reason: c.reason, reserved: [0; 5] });
    }

    pub(super) fn mark(&mut self, c: &SessionMark) {
        let last = self.last_report(c.session);
        if self.is_logged_on(c.session)
            && let Some(delivery) = self.deliveries.get_mut(&{ c.session }.0)
            && c.numbered >= delivery.numbered
        {
            let known = self.confirmed.remove(&{ c.session }.0).unwrap_or(delivery.told);
            delivery.told = { c.told }.0.min(last);
            if let Some(exchange_messages::attachment::ConfirmedReport(read)) =
                self.attached.get().value().filter(|_| self.rules >= 9)
            {
                self.confirmed.insert({ c.session }.0, known.max(read.0).min(delivery.told));
            }
            (delivery.marked, delivery.numbered) = (c.numbered, c.numbered);
            delivery.doubtful = delivery.doubtful.max(delivery.told);
        }
    }

    /// Notes the message number of a request, whatever its outcome.
    pub(super) fn note_message(&mut self, command: &Command<'_>) {
        let (session, seq) = match command {
            Command::NewOrder(c) => (c.session, c.client_seq),
            Command::CancelOrder(c) => (c.session, c.client_seq),
            Command::ReplaceOrder(c) => (c.session, c.client_seq),
            Command::MassCancel(c) => (c.session, c.client_seq),
            Command::StatusRequest(c) => (c.session, c.client_seq),
            Command::MassStatusRequest(c) => (c.session, c.client_seq),
            _ => return,
        };
        self.note(session, seq);
    }

    pub(super) fn note(&mut self, session: SessionId, seq: u32) {
        if self.agent_of(session).is_some() {
            return;
        }
        if self.is_logged_on(session) {
            let expected = self.expected.entry(session.0).or_default();
            *expected = (*expected).max(seq.saturating_add(1));
        } else if let Some(delivery) = self.deliveries.get_mut(&session.0) {
            delivery.orphans = delivery.orphans.max(seq.saturating_add(1));
        }
    }
}
