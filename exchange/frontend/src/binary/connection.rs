//! The session layer of a binary connection: logon, heartbeats and logout.
//!
//! Unlike FIX, it needs no state that outlives the connection. A reconnecting client states its last report
//! number, and the gateway replays the rest from the log.

use fix::DisconnectReason;
use sbe::ledger::{LedgerResult, LedgerResults};
use sbe::session::{Heartbeat, Logon, LogonAccepted, Logout, Reject, RejectCode, Synchronized};
use sbe::{ClientMessage, Connection, FramingError, Header, Message, SCHEMA_VERSION};
use std::fmt;
use wire::{Nanos, ReportSeq};

/// The maximum bytes of input to buffer while a logon or a request is pending.
const MAX_UNREAD_BYTES: usize = 16 << 20;
/// How long to wait for the client's reply to a Logout.
const LOGOUT_TIMEOUT: Nanos = Nanos(5 * Nanos::SECOND.0);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    AwaitingLogon,
    /// The exchange has not sequenced the logon yet. Later messages wait.
    LogonPending,
    Active,
    LogoutSent(Nanos),
    Closing(DisconnectReason),
}

/// An inbound message that the connection passes up to the session.
#[allow(clippy::large_enum_variant, reason = "the large variant is the usual one")]
pub(crate) enum Input {
    Logon(Logon),
    Request(ClientMessage),
    /// The client has sent or answered a Logout.
    LoggedOut,
}

pub(crate) struct BinaryConnection {
    connection: Connection,
    state: State,
    heartbeat_interval: Nanos,
    /// When the client was asked for a heartbeat, if it has sent nothing since.
    probed_at: Option<Nanos>,
    /// The templateId of the last message.
    current: u16,
    /// The last report that the client has received, according to its Logon.
    last_report: u64,
    /// The `Synchronized` message to send once all reports up to the logon have been delivered.
    synchronized: Option<Synchronized>,
    /// Consecutive results of one ledger batch, collected here so that they can be sent in one message.
    results: LedgerResults,
}

impl BinaryConnection {
    pub(crate) fn new(now: Nanos) -> Self {
        Self {
            connection: Connection::new(now),
            state: State::AwaitingLogon,
            heartbeat_interval: Nanos(0),
            probed_at: None,
            current: 0,
            last_report: 0,
            synchronized: None,
            results: LedgerResults::default(),
        }
    }

    pub(crate) fn is_logged_on(&self) -> bool {
        self.state == State::Active
    }

    /// Whether the client's Logon has asked that no report counts as delivered.
    pub(crate) fn only_looks(&self) -> bool {
        self.last_report & Logon::ONLY_LOOKS != 0
    }

    /// Whether the client's Logon has asked for lean reports.
    #[inline]
    pub(crate) fn wants_lean_reports(&self) -> bool {
        self.last_report & Logon::LEAN_REPORTS != 0
    }

    /// Why the connection is to be closed, if it is.
    pub(crate) fn closing(&self) -> Option<DisconnectReason> {
        if let State::Closing(why) = self.state { Some(why) } else { None }
    }

    /// The number of the last message read from the client, counted per connection.
    pub(crate) fn received(&self) -> u64 {
        self.connection.received()
    }

    pub(crate) fn handle_bytes(&mut self, now: Nanos, bytes: &[u8]) {
        self.probed_at = None;
        if self.connection.unread() + bytes.len() > MAX_UNREAD_BYTES {
            let text = "too much was sent without waiting for answers";
            return self.close(now, DisconnectReason::InboxOverflow, text);
        }
        self.connection.handle_bytes(now, bytes);
    }

    /// Reads messages up to the next one that the session has to handle.
    pub(crate) fn poll(&mut self, now: Nanos) -> Option<Input> {
        while !matches!(self.state, State::LogonPending | State::Closing(_)) {
            let (header, message) = match self.connection.next_frame() {
                Ok(frame) => frame.map(|frame| (frame.header, ClientMessage::decode(frame)))?,
                Err(error @ FramingError::TooLong(header)) => {
                    self.current = header.template;
                    self.reject(now, RejectCode::TooLong, error);
                    continue;
                }
                Err(error) => {
                    self.close(now, DisconnectReason::NoSeqNum, error);
                    return None;
                }
            };
            self.current = header.template;
            match (self.state, message) {
                (_, Ok(ClientMessage::Logout(_))) => return Some(self.handle_logout(now)),
                (State::LogoutSent(_), _) => {}
                (State::AwaitingLogon, Ok(ClientMessage::Logon(logon))) => {
                    return self.handle_logon(now, header, logon);
                }
                (_, Ok(ClientMessage::Logon(_))) => {
                    self.reject(now, RejectCode::Invalid, "the session is logged on already");
                }
                (_, Ok(ClientMessage::Heartbeat(Heartbeat { reply }))) => {
                    if reply {
                        self.send(now, &Heartbeat { reply: false });
                    }
                }
                (_, Ok(request)) => return Some(Input::Request(request)),
                (_, Err(error)) => self.reject(now, RejectCode::Malformed, error),
            }
        }
        None
    }

    fn handle_logon(&mut self, now: Nanos, Header { version, .. }: Header, logon: Logon) -> Option<Input> {
        // Require the same schema version. Otherwise newer fields that the client relies on would be silently
        // ignored.
        if version != SCHEMA_VERSION {
            let text = format_args!(
                "this gateway has version {SCHEMA_VERSION} of the schema, not {version}: use its schema"
            );
            self.close(now, DisconnectReason::BadLogon, text);
            return None;
        }
        self.heartbeat_interval = Nanos(u64::from(logon.heartbeat_seconds) * Nanos::SECOND.0);
        (self.state, self.last_report) = (State::LogonPending, logon.last_report);
        Some(Input::Logon(logon))
    }

    fn handle_logout(&mut self, now: Nanos) -> Input {
        match self.state {
            State::LogoutSent(_) => self.state = State::Closing(DisconnectReason::LogoutComplete),
            _ => self.close(now, DisconnectReason::PeerLogout, "logged out"),
        }
        Input::LoggedOut
    }

    /// Accepts the pending Logon, which the exchange has confirmed with report number `opened`. `delivered`
    /// is the last report that any gateway has sent. Returns the report after which delivery resumes, or
    /// `None` if no Logon is pending.
    pub(crate) fn accept_logon(
        &mut self,
        now: Nanos,
        delivered: ReportSeq,
        opened: ReportSeq,
    ) -> Option<ReportSeq> {
        if self.state != State::LogonPending {
            return None;
        }
        // The client's Logon names the last report that it received. Ignore that number if it is not below
        // this logon's own report number: it must come from a log history that has since been lost.
        let named = u32::try_from(self.last_report & !(Logon::ONLY_LOOKS | Logon::LEAN_REPORTS)).ok();
        let named = named.map(ReportSeq).filter(|named| *named < opened);
        let delivered = if self.only_looks() { ReportSeq(opened.0.saturating_sub(1)) } else { delivered };
        let after = named.filter(|named| named.0 > 0).unwrap_or(delivered);
        // `complete` tells the client that it has missed no report. A client that gives 0 as its last report
        // may have lost any report sent so far. For such a client, the flag is set only if nothing was ever
        // delivered, or on the session's first logon (which itself uses up to two report numbers).
        let complete = named.is_some_and(|named| named.0 > 0 || delivered.0 == 0 || opened.0 <= 2);
        self.state = State::Active;
        self.synchronized = Some(Synchronized { last_report: opened.0.into(), complete });
        self.send(now, &LogonAccepted { last_report: after.0.into() });
        Some(after)
    }

    pub(crate) fn reject_logon(&mut self, now: Nanos, text: &str) {
        if self.state == State::LogonPending {
            self.close(now, DisconnectReason::Refused, text);
        }
    }

    /// Sends `Synchronized`, which tells the client that it has caught up, once all reports up to its logon
    /// have been sent. `delivered` is the number of the last report sent.
    #[inline]
    pub(crate) fn handle_delivered(&mut self, now: Nanos, delivered: ReportSeq) {
        if let Some(synchronized) =
            self.synchronized.take_if(|message| message.last_report <= delivered.0.into())
        {
            self.send(now, &synchronized);
        }
    }

    /// Called when some of the reports that the client missed are in no log any more. The pending
    /// `Synchronized` message will tell the client that its replay is incomplete.
    pub(crate) fn handle_lost_reports(&mut self) {
        self.synchronized.iter_mut().for_each(|message| message.complete = false);
    }

    pub(crate) fn logout(&mut self, now: Nanos, text: impl fmt::Display) {
        if self.state == State::Active {
            self.send(now, &Logout { text: text.to_string().into() });
            self.state = State::LogoutSent(now);
        }
    }

    fn close(&mut self, now: Nanos, why: DisconnectReason, text: impl fmt::Display) {
        if !matches!(self.state, State::LogoutSent(_) | State::Closing(_)) {
            self.send(now, &Logout { text: text.to_string().into() });
        }
        self.state = State::Closing(why);
    }

    /// Rejects the most recently read message.
    pub(crate) fn reject(&mut self, now: Nanos, code: RejectCode, text: impl fmt::Display) {
        let (message_number, rejected_template) = (self.received(), self.current);
        self.send(now, &Reject { message_number, rejected_template, code, text: text.to_string().into() });
    }

    #[inline]
    pub(crate) fn send(&mut self, now: Nanos, message: &impl Message) {
        self.write_results(now);
        self.connection.send(now, message);
    }

    /// Queues one result of the batch identified by `token`. Consecutive results of a batch are sent in one
    /// message.
    #[inline]
    pub(crate) fn send_result(
        &mut self,
        now: Nanos,
        report: ReportSeq,
        token: u64,
        time: Nanos,
        result: LedgerResult,
    ) {
        // Each message holds the results of one batch. A changed token shows that a new batch has begun, but
        // consecutive batches may use the same token, so also check for a batch's first result.
        if self.results.token != token || result.number == 1 && result.leg <= 1 {
            self.write_results(now);
        }
        (self.results.report, self.results.token, self.results.transact_time) =
            (report.0.into(), token, time);
        self.results.results.push(result);
    }

    fn write_results(&mut self, now: Nanos) {
        if !self.results.results.is_empty() {
            self.connection.send(now, &self.results);
            self.results.results.clear();
        }
    }

    /// Hands everything that is to be written to `transmit`.
    pub(crate) fn flush(&mut self, now: Nanos, transmit: impl FnOnce(&[u8])) {
        self.write_results(now);
        let bytes = self.connection.output();
        if !bytes.is_empty() {
            transmit(bytes);
            self.connection.advance_output(bytes.len());
        }
    }

    /// Requests a heartbeat to check that the client is still alive.
    pub(crate) fn probe(&mut self, now: Nanos) {
        if self.state == State::Active && self.probed_at.is_none() {
            self.probed_at = Some(now);
            self.send(now, &Heartbeat { reply: true });
        }
    }

    /// The time at which the client is considered unresponsive: one heartbeat interval after its last input
    /// or our heartbeat request, plus 20% for transmission time, as in FIX.
    fn silence_deadline(&self) -> Nanos {
        let since = self.probed_at.unwrap_or(self.connection.received_at());
        since.saturating_add(Nanos(self.heartbeat_interval.0 / 5 * 6))
    }

    pub(crate) fn next_deadline(&self) -> Option<Nanos> {
        match self.state {
            State::Active if self.heartbeat_interval > Nanos(0) => Some(
                self.silence_deadline()
                    .min(self.connection.sent_at().saturating_add(self.heartbeat_interval)),
            ),
            State::LogoutSent(since) => Some(since.saturating_add(LOGOUT_TIMEOUT)),
            _ => None,
        }
    }

    pub(crate) fn handle_timeout(&mut self, now: Nanos) {
        if self.next_deadline().is_none_or(|deadline| now < deadline) {
            return;
        }
        if self.state != State::Active {
            self.state = State::Closing(DisconnectReason::LogoutTimeout);
        } else if now < self.silence_deadline() {
            self.connection.shrink();
            self.results.results.shrink_to_fit();
            self.send(now, &Heartbeat { reply: false });
        } else if self.probed_at.is_none() {
            self.probe(now);
        } else {
            self.close(now, DisconnectReason::HeartbeatTimeout, "the client has sent no heartbeat");
        }
    }
}
