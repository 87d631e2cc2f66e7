//! The session table: which gateway instance owns each session, and its sequence numbers in both directions.
//!
//! This state is replicated so that any gateway can take over a session after a failover, continue its FIX
//! sequence numbers and deliver the reports that the client missed. The last logon wins, and requests from a
//! previous owner are rejected.
//!
//! Each event for a session gets that session's next *report number*. The owning gateway commits delivery
//! watermarks (`SessionMark`) that say which reports it has sent and which MsgSeqNums it has used. See
//! docs/reference/matching.md, section 13.

pub(crate) mod disconnects;
pub(crate) mod drop_copies;
pub(crate) mod keys;
pub(crate) mod rejections;

use crate::sessions::drop_copies::{DropCopies, DropCopySource};
use crate::sessions::keys::Keys;
use crate::sink;
use app::EventSink;
use collections::Registry;
use exchange_messages::InstrumentId;
use exchange_messages::attachment::ConfirmedReport;
use exchange_messages::batch::Step;
use exchange_messages::command::{
    MOST_UNMARKED, ResetSeqNums, SequenceNumberRequest, SessionLogon, SessionMark,
};
use exchange_messages::contracts::ContractNotation;
use exchange_messages::customers::SessionLogin;
use exchange_messages::event::{MoneyTransferred, PositionSettled, RejectReason, SessionNumbers};
use exchange_messages::{AccountId, CompId, EventKind, ExchangeEvent, ExchangeRules, ParticipantId};
pub(crate) use ledger::MovedSession;
use std::collections::BTreeMap;
use wire::event::CopyOf;
use wire::{Attachments, Event, EventBody, Incarnation, Nanos, NodeId, ReportSeq, Rules, SessionId};

/// The gateway instance through which a session is logged on.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Owner {
    /// The gateway.
    pub gateway: NodeId,
    /// The gateway's incarnation number, which increases when it restarts. A restarted gateway therefore does
    /// not own the session, and the client must log on again.
    pub incarnation: Incarnation,
}

/// How far delivery to a client has progressed, according to the gateways' delivery watermarks.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct DeliveryState {
    /// The last event of the session that was certainly sent to the client, or that needs no message.
    pub report: ReportSeq,
    /// The outbound MsgSeqNum (FIX 34) that the gateway had reached at its latest delivery watermark, which
    /// covers the events up to `report`. 0 if none was recorded since the sequence numbers were last reset.
    pub marked: u64,
    /// The highest outbound MsgSeqNum that any gateway may have used for this session; 0 if none. It exceeds
    /// `marked` after a failover, when numbers are skipped to avoid reusing one.
    pub numbered: u64,
    /// Delivery is uncertain for the events after `report`, up to and including this one: a previous gateway
    /// may have sent them without recording it.
    pub doubtful: ReportSeq,
    /// Client messages with a MsgSeqNum below this one may be *orphaned*: sent to a gateway that never
    /// reported their outcome. If the client resends them, they must not be executed as new.
    pub orphaned_below: u32,
}

/// The state of a session.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct Session {
    /// The gateway instance that may send this session's commands; `None` while the session is logged out.
    pub owner: Option<Owner>,
    /// The MsgSeqNum (FIX 34) expected next from the client; 0 if it never logged on.
    pub next_client_seq: u32,
    /// The number of the last event addressed to this session (its *report number*); 0 before the first. This
    /// per-session counter is independent of the FIX sequence numbers and keeps counting when they are reset.
    /// It restarts only when it nears its limit.
    pub last_report: ReportSeq,
    /// The participant; 0 for none.
    pub participant: ParticipantId,
    /// How far delivery to the client has progressed. Tracked from the first logon that requests the
    /// session's sequence numbers, because older logs lack this information.
    pub told: Option<DeliveryState>,
    /// When both sequence numbers were last reset to 1. Recorded since rules version 2; otherwise 0.
    pub numbers_began: Nanos,
    /// Its CompID (FIX 49); empty if the log does not contain it.
    pub comp_id: CompId,
}

/// A sentinel for [`DeliveryState::orphaned_below`], the MsgSeqNum below which a client's messages have an
/// unknown outcome. A binary logon has no MsgSeqNum to set that bound, so all messages count as unknown until
/// the next FIX logon supplies one.
const UNTIL_NEXT_LOGON: u32 = u32::MAX;

/// Whether to treat `client_seq` as a FIX MsgSeqNum. Binary logons send 0 and, since rules version 7, leave
/// the FIX sequence numbers untouched.
pub(crate) fn has_fix_number(logon: &SessionLogon, rules: Rules) -> bool {
    logon.client_seq != 0 || !rules.keeps_fix_numbers()
}

impl Session {
    /// Updates the delivery state at a logon, so that the gateway never reuses an outbound MsgSeqNum.
    ///
    /// `taken_over` means that another gateway instance still owned the session and has not reported its last
    /// MsgSeqNum. In that case, skip as many numbers as it could have used.
    ///
    /// Also skip one number for each client message between `expected` and this Logon. Those messages never
    /// reached the engine, and each may have been a Logon that a gateway rejected locally with a Logout,
    /// which consumed a number.
    fn begin_delivery(
        &mut self,
        logon: &SessionLogon,
        rules: Rules,
        taken_over: bool,
        expected: u32,
    ) -> DeliveryState {
        let (last, SessionLogon { reset, client_seq, .. }) = (self.last_report, *logon);
        let sent_below = if has_fix_number(logon, rules) { client_seq } else { UNTIL_NEXT_LOGON };
        // If delivery was not tracked before, we cannot know what the client received. Treat all earlier
        // reports as delivered instead of resending them.
        let unknown =
            DeliveryState { report: last, marked: 0, numbered: 0, doubtful: last, orphaned_below: 0 };
        let mut delivery = self.told.unwrap_or(unknown);
        if delivery.orphaned_below == UNTIL_NEXT_LOGON && rules.keeps_fix_numbers() {
            delivery.orphaned_below = sent_below;
        }
        // Mark the client's earlier messages as orphaned (outcome unknown) if the previous gateway never
        // reported on them. That is so if this logon takes the session over from it, or if no delivery
        // watermark has been committed since an earlier logon skipped MsgSeqNums.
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

    /// Resets both sequence numbers to 1 for the next logon. Also takes the session away from the gateway
    /// that owns it, so that a late command from that gateway cannot restore the old numbers.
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

/// Whether events of this kind are consumed by the gateway and never forwarded to the client.
const fn is_for_gateways(kind: u8) -> bool {
    matches!(
        EventKind::of(kind),
        Some(
            EventKind::SessionOpened
                | EventKind::SessionClosed
                | EventKind::SessionNumbers
                | EventKind::SessionReset
        )
    )
}

/// All sessions, indexed by session id. Id 0 means no session, and an out-of-range id can never log on. Each
/// session numbers its events from 1. An event gets the number 0 if its session id is not in this table,
/// which includes an API key's events unless they go to the session that acts for the key.
#[derive(Clone, Debug)]
pub(crate) struct Sessions {
    sessions: Registry<Session>,
    /// For each session that was reassigned away from a participant, the latest reassignment. Tracked since
    /// rules version 4.
    pub(crate) moved: BTreeMap<SessionId, MovedSession>,
    /// The last report that each session's client is known to have read. It has entries only for sessions
    /// whose gateway asks for such confirmations.
    pub(crate) confirmed: BTreeMap<SessionId, ReportSeq>,
    /// Which sessions receive copies of others' reports.
    pub(crate) copies: DropCopies,
    pub(crate) keys: Keys,
    /// The logon settings of sessions that operators created at runtime.
    pub(crate) logins: BTreeMap<SessionId, SessionLogin>,
    /// Each contract's symbol, currency and decimals, to attach to its reports. Derived from the instruments, and
    /// empty before rules version 11.
    pub(crate) notations: BTreeMap<InstrumentId, ContractNotation>,
    /// `(owner, agent)` while executing a request that the session `agent` sent on behalf of `owner`.
    acting: Option<(SessionId, SessionId)>,
}

impl Sessions {
    pub(crate) fn new(limit: u32) -> Self {
        let sessions = Registry::new(limit, Session::default());
        Self {
            sessions,
            moved: BTreeMap::new(),
            confirmed: BTreeMap::new(),
            copies: DropCopies::new(),
            keys: Keys::default(),
            logins: BTreeMap::new(),
            notations: BTreeMap::new(),
            acting: None,
        }
    }

    /// Raises the upper limit on session ids.
    pub(crate) fn raise(&mut self, limit: u32) {
        self.sessions.raise(limit);
    }

    /// One more than the highest session id in use.
    pub(crate) fn used(&self) -> usize {
        self.sessions.used()
    }

    /// Returns `None` if the session id is 0 or out of range.
    pub(crate) fn get(&self, session: SessionId) -> Option<&Session> {
        if session.0 == 0 { None } else { self.sessions.get(session.0 as usize) }
    }

    /// Whether this id belongs to a session or an API key.
    pub(crate) fn can_own(&self, owner: SessionId) -> bool {
        self.get(owner).is_some() || self.keys.get(owner).is_some()
    }

    /// Sets or clears the `(owner, agent)` pair. While it is set, the owner's requests are accepted and its
    /// reports go to the agent. The caller must have authorised the agent. Returns the previous pair.
    #[inline]
    pub(crate) fn act_for(
        &mut self,
        acting: Option<(SessionId, SessionId)>,
    ) -> Option<(SessionId, SessionId)> {
        std::mem::replace(&mut self.acting, acting)
    }

    /// The agent that sent the current request on behalf of `session`, if any.
    #[inline]
    pub(crate) fn agent_of(&self, session: SessionId) -> Option<SessionId> {
        self.acting.filter(|(owner, _)| *owner == session).map(|(_, agent)| agent)
    }

    /// Restarts the session's report numbers at 1. Does nothing while reports are undelivered, because a
    /// gateway would fetch those by report number.
    pub(crate) fn renumber(&mut self, session: SessionId) {
        if let Some(entry) = self.get_mut(session)
            && entry.told.is_some_and(|delivery| delivery.report == entry.last_report)
        {
            (entry.last_report, entry.told) = (ReportSeq(0), Some(DeliveryState::default()));
            self.confirmed.remove(&session);
        }
    }

    /// Moves a session's delivery watermark back to the last report that its client has confirmed. This
    /// precedes a reset of the sequence numbers, after which the client could no longer ask for a resend.
    fn repeat_unconfirmed(&mut self, session: SessionId) {
        if let Some(confirmed) = self.confirmed.remove(&session)
            && let Some(delivery) = self.get_mut(session).and_then(|entry| entry.told.as_mut())
        {
            // `doubtful` already covers the reports up to the watermark, so they get PossResend.
            delivery.report = delivery.report.min(confirmed);
        }
    }

    /// Prefetches a session; see [`crate::lookahead`].
    #[inline]
    pub(crate) fn prefetch(&self, session: SessionId) {
        self.sessions.prefetch(session.0 as usize);
    }

    /// Iterates over the sessions in id order, starting at 0.
    pub(crate) fn iter(&self) -> impl Iterator<Item = &Session> + Clone {
        self.sessions.iter()
    }

    /// Restores a session from a snapshot. Returns `None` if the id is out of range.
    pub(crate) fn restore(&mut self, session: SessionId, known: Session) -> Option<()> {
        *self.get_mut(session)? = known;
        self.sessions.mark_used(session.0);
        Some(())
    }

    /// Restores a session's delivery state from a snapshot. Returns `None` if that state is inconsistent.
    pub(crate) fn restore_delivery(&mut self, session: SessionId, delivery: DeliveryState) -> Option<()> {
        let entry = self.get_mut(session)?;
        let valid = delivery.report <= delivery.doubtful && delivery.doubtful <= entry.last_report;
        valid.then(|| entry.told = Some(delivery))
    }

    fn get_mut(&mut self, session: SessionId) -> Option<&mut Session> {
        if session.0 == 0 { None } else { self.sessions.get_mut(session.0 as usize) }
    }

    /// Makes this gateway instance the session's owner; the last logon wins. Reports both sequence numbers if
    /// the logon requests them. Returns false if the session id is out of range.
    pub(crate) fn log_on(
        &mut self,
        command: &SessionLogon,
        owner: Owner,
        rules: Rules,
        now: Nanos,
        events: &mut EventSink,
    ) -> bool {
        let SessionLogon { session, client_seq, reset, numbers, .. } = *command;
        if self.get(session).is_some() {
            self.sessions.mark_used(session.0);
        }
        if reset == ResetSeqNums::Yes {
            self.repeat_unconfirmed(session);
        }
        let Some(entry) = self.get_mut(session) else { return false };
        let next = client_seq.saturating_add(1);
        let now = rules.sessions_record_their_reset().then_some(now);
        if rules.delivers_before_first_logon()
            && entry.next_client_seq <= 1
            && numbers == SequenceNumberRequest::Asked
        {
            // If the session has no delivery state yet, this is its first logon. The client has then received
            // nothing, so deliver every report from the first one on.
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
        // Do not advance past a sequence gap: the gateway will ask the client to resend the missing messages.
        entry.next_client_seq = if client_seq == expected { next } else { expected };
        let taken_over = before.is_some_and(|before| before != owner);
        let mut delivery = entry.begin_delivery(command, rules, taken_over, expected);
        // The exchange has reset the sequence numbers, but the client has not, so the gateway will see a gap
        // and ask for a resend. Mark the messages before this Logon as orphaned, so that they are not
        // executed again as new.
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

    /// Records a delivery watermark: how far the gateway has sent this session's reports, and the outbound
    /// MsgSeqNum that it has reached. The watermark is ignored if that gateway does not own the session. It
    /// is also ignored if its MsgSeqNum is below the highest known one, which happens when the gateway has
    /// regained the session but has not yet learned that others held it in between.
    pub(crate) fn mark(&mut self, command: &SessionMark, confirmed: Option<ConfirmedReport>, owner: Owner) {
        let session = command.session;
        if let Some(entry) = self.get_mut(session)
            && entry.owner == Some(owner)
            && let Some(delivery) = &mut entry.told
            && delivery.numbered <= command.numbered
        {
            // Cap the watermark at the session's last report, since the gateway cannot have sent a later one.
            let report = { command.told }.min(entry.last_report);
            let (marked, numbered, before) = (command.numbered, command.numbered, delivery.report);
            *delivery = DeliveryState {
                report,
                marked,
                numbered,
                doubtful: delivery.doubtful.max(report),
                ..*delivery
            };
            match confirmed {
                // A gateway that has just taken the session over knows of no confirmation yet, so keep the
                // highest. Reports from before the first such watermark count as confirmed.
                Some(ConfirmedReport(read)) => {
                    let confirmed = self.confirmed.entry(session).or_insert(before);
                    *confirmed = read.max(*confirmed).min(report);
                }
                None => _ = self.confirmed.remove(&session),
            }
        }
    }

    /// Logs the session out if this gateway instance owns it. A late logout from a previous owner is ignored
    /// and returns false.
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

    /// Whether a logon may trigger the daily reset of the session's sequence numbers. They must not have been
    /// reset since the day began at `since`, and the client must have reset its own, which shows as a
    /// `client_seq` lower than expected.
    pub(crate) fn may_begin_numbers(&self, session: SessionId, client_seq: u32, since: Nanos) -> bool {
        let known = self.get(session);
        known.is_some_and(|known| client_seq < known.next_client_seq && known.numbers_began < since)
    }

    /// Resets both sequence numbers to 1. Returns `None` if the session id is out of range.
    pub(crate) fn begin_numbers(&mut self, session: SessionId, now: Nanos) -> Option<()> {
        self.repeat_unconfirmed(session);
        self.get_mut(session)?.begin_numbers(now);
        Some(())
    }

    /// Clamps stored timestamps to `now` after the clock was set back; see [`crate::Exchange::reset_time`].
    pub(crate) fn reset_time(&mut self, now: Nanos) {
        self.sessions
            .iter_mut()
            .for_each(|(_, session)| session.numbers_began = session.numbers_began.min(now));
        self.moved.values_mut().for_each(|moved| moved.at = moved.at.min(now));
    }

    /// Sets or clears the CompID. Fails if another session already has it.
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

    /// Assigns an existing session to a participant. `now` identifies the assigning command (since rules
    /// version 4), and is recorded if the session belonged to a different participant.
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

    /// The participant of a session or API key; 0 if it has none.
    #[inline(always)]
    pub(crate) fn participant(&self, session: SessionId) -> ParticipantId {
        match self.get(session) {
            Some(entry) => entry.participant,
            None => self.keys.get(session).map_or(ParticipantId(0), |key| key.participant),
        }
    }

    /// If the gateway instance `from` owns the session, records the request's MsgSeqNum and returns true.
    /// Otherwise returns false, and the caller must reject the request. Its MsgSeqNum is then recorded in
    /// `orphaned_below`, so that the request is not executed if the client resends it later.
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

    /// Sends an event with attachments to a session under its next report number, followed by any drop
    /// copies.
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
                // Some events are meant only for the gateway and never reach the client. If all earlier
                // events have been delivered, count such an event as delivered too.
                if let Some(delivery) = &mut entry.told
                    && const { is_for_gateways(B::KIND) }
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
        if !self.notations.is_empty() {
            self.attach_notation(events);
        }
        self.copy_last(events, session);
    }

    /// Adds the notation to the last event, if that is a report about a contract.
    #[inline(never)]
    fn attach_notation(&self, events: &mut EventSink) {
        let contract =
            |last| Event::read_verified(events.bytes(last)).ok()?.stored().ok()?.reported_contract();
        if let Some(notation) = events.last().and_then(contract).and_then(|id| self.notations.get(&id)) {
            events.add_to_last(notation);
        }
    }

    /// Emits a `PositionSettled` event to `session`, followed by its drop copies. Copies go to the subscribers of
    /// that session, of the account and of `owner`, the account's participant. If `session` is 0, no client receives
    /// the original event, but followers and drop copies still do.
    pub(crate) fn report_settlement(
        &mut self,
        events: &mut EventSink,
        session: SessionId,
        owner: ParticipantId,
        body: &PositionSettled,
        attached: Attachments<'_>,
    ) {
        let report = self.get_mut(session).map_or(ReportSeq(0), |entry| {
            entry.last_report = entry.last_report.next();
            entry.last_report
        });
        events.emit(session, report, body);
        events.attach(attached);
        self.attach_notation(events);
        self.send_drop_copies(events, session, Some(&(body.account, owner)));
    }

    /// Reports a transfer in a compact event, which packs several transfers together. Appends to the last
    /// event if that is a compact event for the same session and client request, and otherwise starts a new
    /// one.
    #[inline]
    pub(crate) fn report_compactly(
        &mut self,
        events: &mut EventSink,
        session: SessionId,
        begins_request: bool,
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
        sink::begin_compact(events, session, self.next_report_of_any(session), token);
        self.agent_of(session).into_iter().for_each(|agent| sink::mark_last_for(events, agent));
    }

    // Helpers for the fast path; see [`crate::fast_path`].

    /// The session's participant, if the gateway instance `by` owns the session or an agent acts for it. Id 0 needs no
    /// special case, because it never has an owner.
    #[inline(always)]
    pub(crate) fn requester<const ANY: bool>(&self, session: SessionId, by: Owner) -> Option<ParticipantId> {
        if ANY && self.acting.is_some() {
            return Some(self.participant(session));
        }
        let entry = if ANY { self.get(session) } else { self.sessions.near(session.0) };
        entry.filter(|entry| entry.owner == Some(by)).map(|entry| entry.participant)
    }

    /// Whether the id is within the table's initial capacity. Such sessions take the fewest instructions.
    #[inline(always)]
    pub(crate) fn is_near(&self, session: SessionId) -> bool {
        self.sessions.near(session.0).is_some()
    }

    #[inline(always)]
    pub(crate) fn acts_for_none(&self) -> bool {
        self.acting.is_none()
    }

    /// Records the MsgSeqNum of a request that has a [requester](Sessions::requester), and allocates the report
    /// number for the response.
    #[inline(always)]
    pub(crate) fn answer<const ANY: bool>(&mut self, session: SessionId, client_seq: u32) -> ReportSeq {
        let entry = if ANY { self.recipient_mut(session) } else { self.sessions.near_mut(session.0) };
        let entry = entry.expect("the caller has found the session or its agent");
        entry.next_client_seq = entry.next_client_seq.max(client_seq.saturating_add(1));
        entry.last_report = entry.last_report.next();
        entry.last_report
    }

    /// The session that gets the reports for `session`. An API key has none unless an agent acts for it.
    #[inline(always)]
    fn recipient_mut(&mut self, session: SessionId) -> Option<&mut Session> {
        self.get_mut(self.agent_of(session).unwrap_or(session))
    }

    /// Allocates the next report number for any session or API key; 0 if no session gets the report.
    #[inline(always)]
    pub(crate) fn next_report_of_any(&mut self, session: SessionId) -> ReportSeq {
        self.recipient_mut(session).map_or(ReportSeq(0), |entry| {
            entry.last_report = entry.last_report.next();
            entry.last_report
        })
    }

    /// Sends drop copies of the last event, which must belong to `session`, to all subscribers.
    #[inline(always)]
    pub(crate) fn copy_last(&mut self, events: &mut EventSink, session: SessionId) {
        if !self.copies.is_empty() {
            self.send_drop_copies(events, session, None);
        }
    }

    /// Allocates the next report number of a session that is [within the initial
    /// capacity](Sessions::is_near).
    #[inline(always)]
    pub(crate) fn next_report(&mut self, session: SessionId) -> ReportSeq {
        let entry = self.sessions.near_mut(session.0).expect("the caller has found the session");
        entry.last_report = entry.last_report.next();
        entry.last_report
    }

    /// Frees the session's last report number, because the ledger event that used it was rolled back.
    pub(crate) fn roll_back_report(&mut self, session: SessionId) {
        if let Some(entry) = self.get_mut(session) {
            entry.last_report.0 -= 1;
        }
    }

    /// Copies the last event, if it is an execution report or a settlement, to each subscriber in session id order. For a
    /// settlement, `settled` has the account and its owner.
    #[inline(never)]
    fn send_drop_copies(
        &mut self,
        events: &mut EventSink,
        session: SessionId,
        settled: Option<&(AccountId, ParticipantId)>,
    ) {
        let Some(original) = events.last() else { return };
        let executed = || {
            let data = Event::read_verified(events.bytes(original)).and_then(|event| event.stored());
            Some((data.ok()?.execution()?, self.participant(session)))
        };
        let Some((account, participant)) = settled.copied().or_else(executed) else { return };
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

    fn instance(incarnation: u32) -> Owner {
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
        sessions.log_on(&command, owner, crate::RULES, Nanos(0), &mut EventSink::with_capacity(1))
    }

    #[test]
    fn a_session_accepts_messages_only_from_the_gateway_instance_that_owns_it() {
        let mut sessions = Sessions::new(4);
        assert!(!sessions.accept_message(ALICE, instance(1), 1));
        assert!(log_on(&mut sessions, ALICE, instance(1), 1, ResetSeqNums::No));
        assert!(sessions.accept_message(ALICE, instance(1), 2));
        assert!(!sessions.accept_message(ALICE, instance(2), 3));
        assert!(log_on(&mut sessions, ALICE, instance(2), 3, ResetSeqNums::No));
        assert!(!sessions.accept_message(ALICE, instance(1), 4));
        sessions.log_out(ALICE, instance(1), 9);
        assert!(
            sessions.accept_message(ALICE, instance(2), 4),
            "a late logout of the former owner changes nothing"
        );
        sessions.log_out(ALICE, instance(2), 5);
        assert!(!sessions.accept_message(ALICE, instance(2), 5));
    }

    #[test]
    fn the_clients_message_number_continues_unless_a_logon_resets_it() {
        let mut sessions = Sessions::new(4);
        log_on(&mut sessions, ALICE, instance(1), 1, ResetSeqNums::No);
        sessions.accept_message(ALICE, instance(1), 7);
        sessions.accept_message(ALICE, instance(1), 5);
        assert_eq!(sessions.get(ALICE).map(|s| s.next_client_seq), Some(8));
        sessions.accept_message(ALICE, instance(1), u32::MAX);
        assert_eq!(sessions.get(ALICE).map(|s| s.next_client_seq), Some(u32::MAX));
        log_on(&mut sessions, ALICE, instance(1), 1, ResetSeqNums::Yes);
        assert_eq!(sessions.get(ALICE).map(|s| s.next_client_seq), Some(2));
    }

    #[test]
    fn session_numbers_zero_and_above_the_limit_are_never_logged_on() {
        let mut sessions = Sessions::new(4);
        assert!(!log_on(&mut sessions, SessionId(0), instance(1), 1, ResetSeqNums::No));
        assert!(!log_on(&mut sessions, SessionId(4), instance(1), 1, ResetSeqNums::No));
        assert!(log_on(&mut sessions, SessionId(3), instance(1), 1, ResetSeqNums::No));
    }
}
