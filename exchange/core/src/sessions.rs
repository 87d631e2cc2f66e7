//! The table of sessions: which gateway instance owns each, and how far the messages in both directions are numbered.

use crate::drop_copies::{DropCopies, DropCopySource};
use crate::keys::Keys;
use crate::registry::Registry;
use crate::sink::{self, EventSink};
use std::collections::BTreeMap;
use wire::batch::Step;
use wire::command::{MOST_UNMARKED, ResetSeqNums, SequenceNumberRequest, SessionLogon, SessionMark};
use wire::customers::SessionLogin;
use wire::event::MoneyTransferred;
use wire::event::{CopyOf, RejectReason, SessionNumbers};
use wire::{
    AccountId, Attachments, CompId, Event, EventBody, EventKind, Incarnation, Nanos, NodeId, ParticipantId,
    ReportSeq, Rules, Seq, SessionId,
};

/// The gateway instance through which a session is logged on.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Owner {
    /// The gateway.
    pub gateway: NodeId,
    /// Its incarnation. After a restart, the gateway does not own the session any more: the client must log on again.
    pub incarnation: Incarnation,
}

/// What gateways have reported about the messages that they sent to a client.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct DeliveryState {
    /// The last event of the session that was certainly sent to the client, or that needs no message.
    pub report: ReportSeq,
    /// The last MsgSeqNum (FIX 34) that was certainly used for events up to `report`; 0 if none was since the last reset.
    pub marked: u64,
    /// The highest MsgSeqNum that may have been used; 0 if none.
    pub numbered: u64,
    /// The events after `report`, up to this one, may have been sent too.
    pub doubtful: ReportSeq,
    /// The client's messages below this MsgSeqNum went to a gateway that has not reported their outcome.
    pub orphaned_below: u32,
}

/// See [`DeliveryState`].
#[deprecated(note = "renamed to `DeliveryState`")]
pub type Told = DeliveryState;

/// The state of a session.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct Session {
    /// The gateway instance that may send its commands; `None` while it is logged out.
    pub owner: Option<Owner>,
    /// The MsgSeqNum (FIX 34) expected next from the client; 0 if it never logged on.
    pub next_client_seq: u32,
    /// The report number of the last event for this session; 0 before the first. It begins again only near its limit: a logon that
    /// resets the FIX numbers has its own report number, from which a gateway counts on.
    pub last_report: ReportSeq,
    /// The participant; 0 for none.
    pub participant: ParticipantId,
    /// What its client has received. Kept from the first logon that asks for it: older logs do not contain it.
    pub told: Option<DeliveryState>,
    /// When both sides' message numbers were last reset to 1 under rules 2; else 0.
    pub numbers_began: Nanos,
    /// Its CompID (FIX 49); empty if the log does not contain it.
    pub comp_id: CompId,
}

/// In [`DeliveryState::orphaned_below`]: all messages before the next logon that has a number.
const UNTIL_NEXT_LOGON: u32 = u32::MAX;

/// A logon of the binary protocol has none, and leaves the numbers of FIX as they are.
pub(crate) fn has_fix_number(logon: &SessionLogon, rules: Rules) -> bool {
    logon.client_seq != 0 || !rules.keeps_fix_numbers()
}

impl Session {
    /// A gateway begins to send events to the client. `taken_over`: another instance owned the session until now, and has not
    /// reported its last number, so as many numbers are skipped as it can have used. The client's messages between `expected` and
    /// its Logon did not arrive here. They may have been Logons that gateways refused by themselves, each with a Logout that took
    /// a number.
    fn begin_delivery(
        &mut self,
        (logon, rules): (&SessionLogon, Rules),
        taken_over: bool,
        expected: u32,
    ) -> DeliveryState {
        let (last, SessionLogon { reset, client_seq, .. }) = (self.last_report, *logon);
        let sent_below = if has_fix_number(logon, rules) { client_seq } else { UNTIL_NEXT_LOGON };
        // What was sent before this was recorded is not known. It is not sent again.
        let unknown =
            DeliveryState { report: last, marked: 0, numbered: 0, doubtful: last, orphaned_below: 0 };
        let mut delivery = self.told.unwrap_or(unknown);
        if delivery.orphaned_below == UNTIL_NEXT_LOGON && rules.keeps_fix_numbers() {
            delivery.orphaned_below = sent_below;
        }
        // Without a mark since then, the last owner has not reported the outcome of the client's messages.
        if taken_over || delivery.numbered > delivery.marked {
            delivery.orphaned_below = delivery.orphaned_below.max(sent_below);
        }
        if taken_over {
            delivery.numbered += u64::from(last.0 - delivery.report.0) + MOST_UNMARKED;
            delivery.doubtful = last;
        }
        delivery.numbered += u64::from(client_seq.saturating_sub(expected));
        if reset == ResetSeqNums::Yes {
            (delivery.marked, delivery.numbered, delivery.orphaned_below) = (0, 0, 0);
        }
        self.told = Some(delivery);
        delivery
    }

    /// Both sides' numbers begin at 1 with the next logon. Until then the session has no owner, so that a late command of the
    /// last owner does not bring the old numbers back.
    fn begin_numbers(&mut self, now: Nanos) {
        let (last, was_owned) = (self.last_report, self.owner.take().is_some());
        if let Some(delivery) = &mut self.told {
            (delivery.marked, delivery.numbered, delivery.orphaned_below) = (0, 0, 0);
            if was_owned {
                delivery.doubtful = last;
            }
        }
        (self.next_client_seq, self.numbers_began) = (1, now);
    }
}

/// The command that took a session from a participant.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct MovedSession {
    pub(crate) by: Seq,
    pub(crate) at: Nanos,
}

/// Events for gateways only, of which the client receives nothing.
const fn is_for_gateways(kind: EventKind) -> bool {
    matches!(
        kind,
        EventKind::SessionOpened
            | EventKind::SessionClosed
            | EventKind::SessionNumbers
            | EventKind::SessionReset
    )
}

/// All sessions, indexed by number. Number 0 is no session. A number that is out of range is never logged on, and events that
/// answer it have report number 0. So have those of an API key that go to no agent.
#[derive(Clone, Debug)]
pub(crate) struct Sessions {
    sessions: Registry<Session>,
    /// Sessions that were taken from a participant under rules 4: when that happened last.
    pub(crate) moved: BTreeMap<SessionId, MovedSession>,
    /// Which sessions receive copies of others' reports.
    pub(crate) copies: DropCopies,
    pub(crate) keys: Keys,
    /// How the sessions log on that operators have created.
    pub(crate) logins: BTreeMap<SessionId, SessionLogin>,
    /// During a request that an agent has sent: whose request it is, and the agent.
    acting: Option<(SessionId, SessionId)>,
}

impl Sessions {
    pub(crate) fn new(limit: u32) -> Self {
        let sessions = Registry::new(limit, Session::default());
        Self {
            sessions,
            moved: BTreeMap::new(),
            copies: DropCopies::new(),
            keys: Keys::default(),
            logins: BTreeMap::new(),
            acting: None,
        }
    }

    /// Raises the limit of the numbers.
    pub(crate) fn raise(&mut self, limit: u32) {
        self.sessions.raise(limit);
    }

    /// One more than the highest number in use.
    pub(crate) fn used(&self) -> usize {
        self.sessions.used()
    }

    /// `None` if the number is out of range.
    pub(crate) fn get(&self, session: SessionId) -> Option<&Session> {
        if session.0 == 0 { None } else { self.sessions.get(session.0 as usize) }
    }

    /// Whether a session or an API key has this number.
    pub(crate) fn can_own(&self, owner: SessionId) -> bool {
        self.get(owner).is_some() || self.keys.get(owner).is_some()
    }

    /// From here on the requests of the first session are accepted, and the second one gets its reports. The caller has checked that
    /// it may.
    #[inline]
    pub(crate) fn act_for(&mut self, acting: Option<(SessionId, SessionId)>) {
        self.acting = acting;
    }

    /// The session that sends the present request for this one, if another one does.
    #[inline]
    pub(crate) fn agent_of(&self, session: SessionId) -> Option<SessionId> {
        self.acting.filter(|(owner, _)| *owner == session).map(|(_, agent)| agent)
    }

    /// Lets the report numbers begin at 1, unless a gateway has yet to fetch reports by their numbers.
    pub(crate) fn renumber(&mut self, session: SessionId) {
        if let Some(entry) = self.get_mut(session)
            && entry.told.is_some_and(|delivery| delivery.report == entry.last_report)
        {
            (entry.last_report, entry.told) = (ReportSeq(0), Some(DeliveryState::default()));
        }
    }

    /// Prefetches a session; see [`crate::lookahead`].
    #[inline]
    pub(crate) fn prefetch(&self, session: SessionId) {
        self.sessions.prefetch(session.0 as usize);
    }

    /// By number, from 0.
    pub(crate) fn iter(&self) -> impl Iterator<Item = &Session> + Clone {
        self.sessions.iter()
    }

    /// Takes a session from a snapshot; `None` if the number is out of range.
    pub(crate) fn restore(&mut self, session: SessionId, known: Session) -> Option<()> {
        *self.get_mut(session)? = known;
        self.sessions.mark_used(session.0);
        Some(())
    }

    /// Takes the delivery state from a snapshot; `None` if it is inconsistent.
    pub(crate) fn restore_delivery(&mut self, session: SessionId, delivery: DeliveryState) -> Option<()> {
        let entry = self.get_mut(session)?;
        let valid = delivery.report <= delivery.doubtful && delivery.doubtful <= entry.last_report;
        valid.then(|| entry.told = Some(delivery))
    }

    fn get_mut(&mut self, session: SessionId) -> Option<&mut Session> {
        if session.0 == 0 { None } else { self.sessions.get_mut(session.0 as usize) }
    }

    /// Makes this gateway instance the owner of the session: the last logon wins. Reports the numbers of both sides if the logon
    /// asks for them. False if the session number is out of range.
    pub(crate) fn log_on(
        &mut self,
        command: &SessionLogon,
        owner: Owner,
        (rules, now): (Rules, Nanos),
        events: &mut EventSink,
    ) -> bool {
        let SessionLogon { session, client_seq, reset, numbers, .. } = *command;
        if self.get(session).is_some() {
            self.sessions.mark_used(session.0);
        }
        let Some(entry) = self.get_mut(session) else { return false };
        let next = client_seq.saturating_add(1);
        let now = rules.sessions_record_their_reset().then_some(now);
        if rules.delivers_before_first_logon()
            && entry.next_client_seq <= 1
            && numbers == SequenceNumberRequest::Asked
        {
            // It was never logged on, or that is recorded: nothing has reached its client.
            entry.told.get_or_insert_default();
        }
        let before = entry.owner.replace(owner);
        if let Some(now) = now.filter(|_| reset == ResetSeqNums::Yes) {
            entry.numbers_began = now;
        }
        if numbers == SequenceNumberRequest::Unasked {
            entry.next_client_seq = match reset {
                ResetSeqNums::Yes => next,
                ResetSeqNums::No => next.max(entry.next_client_seq),
            };
            return true;
        }
        let expected = match reset {
            ResetSeqNums::Yes => 1,
            ResetSeqNums::No => entry.next_client_seq.max(1),
        };
        // The gateway will request the messages in between again.
        entry.next_client_seq = if client_seq == expected { next } else { expected };
        let taken_over = before.is_some_and(|before| before != owner);
        let mut delivery = entry.begin_delivery((command, rules), taken_over, expected);
        // The client has not reset its numbers with ours: a message that it resends from before must not count as new.
        if now.is_some() && entry.numbers_began != Nanos(0) && expected == 1 && client_seq > 1 {
            delivery.orphaned_below = delivery.orphaned_below.max(client_seq);
            entry.told = Some(delivery);
        }
        let body = SessionNumbers {
            next_client_seq: expected,
            told: delivery.report,
            marked: delivery.marked,
            numbered: delivery.numbered,
            doubtful: delivery.doubtful,
            orphaned_below: delivery.orphaned_below,
        };
        self.report(events, session, &body);
        true
    }

    /// Notes which messages the owner has sent. A late mark of an earlier owner is ignored. So is one with lower numbers than are
    /// known: the owner has not received yet what others did with the session in the meantime.
    pub(crate) fn mark(&mut self, command: &SessionMark, owner: Owner) {
        if let Some(entry) = self.get_mut(command.session)
            && entry.owner == Some(owner)
            && let Some(delivery) = &mut entry.told
            && delivery.numbered <= command.numbered
        {
            // An event that does not exist yet cannot have been sent.
            let report = { command.told }.min(entry.last_report);
            let (marked, numbered) = (command.numbered, command.numbered);
            *delivery = DeliveryState {
                report,
                marked,
                numbered,
                doubtful: delivery.doubtful.max(report),
                ..*delivery
            };
        }
    }

    /// Ends the session if this gateway instance owns it. A late logout of an earlier owner is ignored: then it returns false.
    pub(crate) fn log_out(&mut self, session: SessionId, owner: Owner, next_client_seq: u32) -> bool {
        match self.get_mut(session) {
            Some(entry) if entry.owner == Some(owner) => {
                entry.owner = None;
                entry.next_client_seq = entry.next_client_seq.max(next_client_seq);
                true
            }
            _ => false,
        }
    }

    /// Whether a logon with this number may reset the numbers, in a session day that began `since`: only once a day, and only if
    /// the client has reset its own.
    pub(crate) fn may_begin_numbers(&self, session: SessionId, client_seq: u32, since: Nanos) -> bool {
        let known = self.get(session);
        known.is_some_and(|known| client_seq < known.next_client_seq && known.numbers_began < since)
    }

    /// `None` if the session number is out of range.
    pub(crate) fn begin_numbers(&mut self, session: SessionId, now: Nanos) -> Option<()> {
        self.get_mut(session)?.begin_numbers(now);
        Some(())
    }

    /// See [`crate::Exchange::reset_time`].
    pub(crate) fn reset_time(&mut self, now: Nanos) {
        self.sessions
            .iter_mut()
            .for_each(|(_, session)| session.numbers_began = session.numbers_began.min(now));
        self.moved.values_mut().for_each(|moved| moved.at = moved.at.min(now));
    }

    /// Sets or clears the CompID; refused if another session has it.
    pub(crate) fn name(&mut self, session: SessionId, comp_id: CompId) -> Result<(), RejectReason> {
        let taken = !comp_id.is_empty()
            && (0..)
                .zip(self.sessions.iter())
                .any(|(other, entry)| other != session.0 && entry.comp_id == comp_id);
        let entry = self.get_mut(session).ok_or(RejectReason::OutOfRange)?;
        if taken {
            return Err(RejectReason::AlreadyDefined);
        }
        entry.comp_id = comp_id;
        self.sessions.mark_used(session.0);
        Ok(())
    }

    /// Gives an existing session to a participant. `now` is the command under rules 4.
    pub(crate) fn assign(
        &mut self,
        session: SessionId,
        participant: ParticipantId,
        now: Option<MovedSession>,
    ) {
        let Some(entry) = self.get_mut(session) else { return };
        let before = std::mem::replace(&mut entry.participant, participant);
        if let Some(now) = now.filter(|_| before != ParticipantId(0) && before != participant) {
            self.moved.insert(session, now);
        }
        self.sessions.mark_used(session.0);
    }

    /// Whether no session was ever used.
    pub(crate) fn are_unused(&self) -> bool {
        self.copies.is_empty() && self.iter().all(|session| *session == Session::default())
    }

    /// 0 for none.
    #[inline(always)]
    pub(crate) fn participant(&self, session: SessionId) -> ParticipantId {
        match self.get(session) {
            Some(entry) => entry.participant,
            None => self.keys.get(session).map_or(ParticipantId(0), |key| key.participant),
        }
    }

    /// Whether this gateway instance owns the session; its message number is noted then. Otherwise the request is rejected, and
    /// must not be accepted later.
    #[inline(always)]
    pub(crate) fn accept_message(&mut self, session: SessionId, from: Owner, client_seq: u32) -> bool {
        if self.agent_of(session).is_some() {
            return true;
        }
        match self.get_mut(session) {
            Some(entry) if entry.owner == Some(from) => {
                entry.next_client_seq = entry.next_client_seq.max(client_seq.saturating_add(1));
                true
            }
            Some(Session { told: Some(delivery), .. }) => {
                delivery.orphaned_below = delivery.orphaned_below.max(client_seq.saturating_add(1));
                false
            }
            _ => false,
        }
    }

    /// Sends an event to a session under its next report number.
    #[inline(never)]
    pub(crate) fn report<B: EventBody>(&mut self, events: &mut EventSink, session: SessionId, body: &B) {
        self.report_with(events, session, body, Attachments::NONE);
    }

    /// The same with attachments.
    pub(crate) fn report_with<B: EventBody>(
        &mut self,
        events: &mut EventSink,
        session: SessionId,
        body: &B,
        attached: Attachments<'_>,
    ) {
        let agent = self.agent_of(session);
        let report = match self.get_mut(agent.unwrap_or(session)) {
            Some(entry) => {
                let before = entry.last_report;
                entry.last_report = before.next();
                // If only such events have come since the last delivery, the client has missed nothing.
                if let Some(delivery) = &mut entry.told
                    && is_for_gateways(B::KIND)
                    && delivery.report == before
                {
                    delivery.report = entry.last_report;
                    delivery.doubtful = delivery.doubtful.max(delivery.report);
                }
                entry.last_report
            }
            None => ReportSeq(0),
        };
        events.emit(session, report, body);
        if let Some(agent) = agent {
            sink::mark_last_for(events, agent);
        }
        events.attach(attached);
        self.copy_last(events, session);
    }

    /// Reports a transfer in a compact event: in the last event, if that is one of this session and the same request.
    #[inline]
    pub(crate) fn report_compactly(
        &mut self,
        events: &mut EventSink,
        (session, begins_request): (SessionId, bool),
        body: &MoneyTransferred,
        step: Step,
    ) {
        if begins_request || !sink::ends_with_compact(events, session) {
            self.begin_compact_report(events, session, step.token);
        }
        sink::add_transfer(events, body, step);
    }

    #[inline(never)]
    fn begin_compact_report(&mut self, events: &mut EventSink, session: SessionId, token: u64) {
        let agent = self.agent_of(session);
        let report = self.get_mut(agent.unwrap_or(session)).map_or(ReportSeq(0), |entry| {
            entry.last_report = entry.last_report.next();
            entry.last_report
        });
        sink::begin_compact(events, session, report, token);
        agent.into_iter().for_each(|agent| sink::mark_last_for(events, agent));
    }

    // For the short path; see [`crate::plain`].

    /// A session that this gateway instance owns. Number 0 has no owner.
    #[inline(always)]
    pub(crate) fn owned(&self, session: SessionId, by: Owner) -> Option<&Session> {
        self.sessions.near(session.0).filter(|entry| entry.owner == Some(by))
    }

    /// Whether the owner of an order is a session that there was room for at first.
    #[inline(always)]
    pub(crate) fn is_near(&self, session: SessionId) -> bool {
        self.sessions.near(session.0).is_some()
    }

    #[inline(always)]
    pub(crate) fn acts_for_none(&self) -> bool {
        self.acting.is_none()
    }

    /// Notes the message of an [owned](Sessions::owned) session, and numbers the report that answers it.
    #[inline(always)]
    pub(crate) fn answer(&mut self, session: SessionId, client_seq: u32) -> ReportSeq {
        let entry = self.sessions.near_mut(session.0).expect("the caller has found the session");
        entry.next_client_seq = entry.next_client_seq.max(client_seq.saturating_add(1));
        self.next_report(session)
    }

    /// Sends drop copies of the last event, which is one of this session, to all subscribers.
    #[inline(always)]
    pub(crate) fn copy_last(&mut self, events: &mut EventSink, session: SessionId) {
        if !self.copies.is_empty() {
            self.send_drop_copies(events, session);
        }
    }

    /// Numbers the next report of a [near](Sessions::is_near) session.
    #[inline(always)]
    pub(crate) fn next_report(&mut self, session: SessionId) -> ReportSeq {
        let entry = self.sessions.near_mut(session.0).expect("the caller has found the session");
        entry.last_report = entry.last_report.next();
        entry.last_report
    }

    /// The session's last report, which was one of the ledger, is not sent after all.
    pub(crate) fn take_back_report(&mut self, session: SessionId) {
        if let Some(entry) = self.get_mut(session) {
            entry.last_report.0 -= 1;
        }
    }

    /// In the order of the recipients' numbers.
    #[inline(never)]
    fn send_drop_copies(&mut self, events: &mut EventSink, session: SessionId) {
        let Some(original) = events.last() else { return };
        let data = Event::read_verified(events.bytes(original)).and_then(|event| event.data());
        let Some(account) = data.ok().and_then(|data| data.execution()) else { return };
        let participant = self.participant(session);
        let account = (account != AccountId(0)).then_some(DropCopySource::Account(account));
        let participant =
            (participant != ParticipantId(0)).then_some(DropCopySource::Participant(participant));
        let recipients =
            self.copies.recipients_of([Some(DropCopySource::Session(session)), account, participant]);
        for (back, recipient) in (1..).zip(recipients.iter().filter(|recipient| **recipient != session)) {
            let Some(entry) = self.get_mut(*recipient).filter(|entry| entry.last_report < ReportSeq::LIMIT)
            else {
                continue;
            };
            entry.last_report = entry.last_report.next();
            events.copy(original, *recipient, entry.last_report, CopyOf::new(back, session));
        }
        self.copies.return_buffer(recipients);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ALICE: SessionId = SessionId(1);

    fn life(incarnation: u32) -> Owner {
        Owner { gateway: NodeId(5), incarnation: Incarnation(incarnation) }
    }

    fn log_on(
        sessions: &mut Sessions,
        session: SessionId,
        owner: Owner,
        client_seq: u32,
        reset: ResetSeqNums,
    ) -> bool {
        let numbers = SequenceNumberRequest::Unasked;
        let command = SessionLogon { session, client_seq, reset, numbers, cancel: Default::default() };
        sessions.log_on(&command, owner, (crate::RULES, Nanos(0)), &mut EventSink::with_capacity(1))
    }

    #[test]
    fn a_session_accepts_messages_only_from_the_gateway_instance_that_owns_it() {
        let mut sessions = Sessions::new(4);
        assert!(!sessions.accept_message(ALICE, life(1), 1));
        assert!(log_on(&mut sessions, ALICE, life(1), 1, ResetSeqNums::No));
        assert!(sessions.accept_message(ALICE, life(1), 2));
        assert!(!sessions.accept_message(ALICE, life(2), 3));
        assert!(log_on(&mut sessions, ALICE, life(2), 3, ResetSeqNums::No));
        assert!(!sessions.accept_message(ALICE, life(1), 4));
        sessions.log_out(ALICE, life(1), 9);
        assert!(
            sessions.accept_message(ALICE, life(2), 4),
            "a late logout of the former owner changes nothing"
        );
        sessions.log_out(ALICE, life(2), 5);
        assert!(!sessions.accept_message(ALICE, life(2), 5));
    }

    #[test]
    fn the_clients_message_number_continues_unless_a_logon_resets_it() {
        let mut sessions = Sessions::new(4);
        log_on(&mut sessions, ALICE, life(1), 1, ResetSeqNums::No);
        sessions.accept_message(ALICE, life(1), 7);
        sessions.accept_message(ALICE, life(1), 5);
        assert_eq!(sessions.get(ALICE).map(|s| s.next_client_seq), Some(8));
        sessions.accept_message(ALICE, life(1), u32::MAX);
        assert_eq!(sessions.get(ALICE).map(|s| s.next_client_seq), Some(u32::MAX));
        log_on(&mut sessions, ALICE, life(1), 1, ResetSeqNums::Yes);
        assert_eq!(sessions.get(ALICE).map(|s| s.next_client_seq), Some(2));
    }

    #[test]
    fn session_numbers_zero_and_above_the_limit_are_never_logged_on() {
        let mut sessions = Sessions::new(4);
        assert!(!log_on(&mut sessions, SessionId(0), life(1), 1, ResetSeqNums::No));
        assert!(!log_on(&mut sessions, SessionId(4), life(1), 1, ResetSeqNums::No));
        assert!(log_on(&mut sessions, SessionId(3), life(1), 1, ResetSeqNums::No));
    }
}
