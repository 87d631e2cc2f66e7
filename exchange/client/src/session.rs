//! A client's session without I/O: time and bytes go in; bytes, answers and reports come out.

use crate::requests::Requests;
use crate::{Answer, Error, OperationResult, Operations, Report, Request};
use sbe::markets::PhaseSubscription;
use sbe::session::{Heartbeat, Logon, Logout, RejectCode};
use sbe::{Connection, GatewayMessage, Text};
use std::sync::Arc;
use std::time::Duration;
use wire::terms::CancelWhen;
use wire::{Nanos, SessionId};
use zeroize::{Zeroize, Zeroizing};

/// A gateway whose host has failed closes no connection. If it is silent for this time while requests wait, it is asked for a
/// heartbeat; if it stays silent for the second time, it is given up.
const PROBE_AFTER: Nanos = Nanos::from_millis(250);
const PROBE_TIMEOUT: Nanos = Nanos::from_millis(750);

/// The settings of a client. Begin with [`Config::new`].
#[derive(Clone)]
#[non_exhaustive]
pub struct Config {
    /// The CompID of the session.
    pub comp_id: String,
    /// Empty if the exchange requires none.
    pub password: Zeroizing<Vec<u8>>,
    /// The token by which the session may act for others; empty for none. It is not sent itself.
    pub token: Zeroizing<Vec<u8>>,
    /// Seconds between heartbeats, within the exchange's `fix.heartbeat_min` and `fix.heartbeat_max`.
    pub heartbeat_seconds: u16,
    /// When the session's orders are cancelled, and after how many milliseconds. `None` and `Never`: as the exchange has configured it.
    pub cancel_on_disconnect: Option<(CancelWhen, u32)>,
    /// The last report that an earlier process has handled; 0 to continue where the gateways have stopped.
    pub last_report: u64,
    /// The time from a request to its final answer, at most.
    pub timeout: Duration,
    /// A gateway is given up if it leaves the logon or a request unanswered, or is too busy for all requests, for this long. It may be
    /// cut off from the rest of the cluster.
    pub gateway_timeout: Duration,
    /// Messages without an answer; later requests wait. Keep it within the session's `max_in_flight`.
    pub max_in_flight: usize,
    /// How many of those may be ledger batches.
    pub max_batches: usize,
    /// Requests without a final answer; later ones are refused.
    pub max_pending: usize,
    /// Whether trading phases are reported.
    pub follows_phases: bool,
}

impl Config {
    /// The defaults.
    pub fn new(comp_id: impl Into<String>) -> Self {
        Self {
            comp_id: comp_id.into(),
            password: Zeroizing::default(),
            token: Zeroizing::default(),
            heartbeat_seconds: 10,
            cancel_on_disconnect: None,
            last_report: 0,
            timeout: Duration::from_secs(10),
            gateway_timeout: Duration::from_secs(3),
            max_in_flight: 256,
            max_batches: 64,
            max_pending: 65_536,
            follows_phases: false,
        }
    }
}

pub(crate) fn nanos(duration: Duration) -> Nanos {
    Nanos(u64::try_from(duration.as_nanos()).unwrap_or(u64::MAX))
}

/// What a [`Session`] has for its driver. `T` is the ticket that came with the request.
#[derive(Debug, PartialEq, Eq)]
pub enum Output<T> {
    /// The final answer to a request.
    Answer(T, Result<Answer, Error>),
    /// The final answers to the operations of a request, in their order.
    Results(T, Vec<Result<OperationResult, Error>>),
    /// The next report. One that answers a request comes after the answer.
    Report(Report),
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum State {
    Disconnected,
    /// The Logon is sent, and missed reports may be arriving.
    LoggingOn,
    Ready,
    LogoutSent,
    /// The connection is to be closed once the output is written.
    Closing,
}

/// A session that outlives its connections. Its driver
///
/// 1. connects to a gateway and calls [`Session::connected`];
/// 2. hands in requests, bytes ([`Session::handle_bytes`]) and, at [`Session::next_deadline`], the time ([`Session::handle_timeout`]);
/// 3. after each of these writes [`Session::transmit`], and takes all of [`Session::poll`];
/// 4. if the connection is lost or [`Session::is_closing`], calls [`Session::disconnected`] and continues at 1 with the next gateway.
pub struct Session<T> {
    config: Config,
    state: State,
    connection: Connection,
    requests: Requests<T>,
    last_report: u64,
    /// Whether the present Logon has named a report. Without one, none can be missing.
    has_named_report: bool,
    /// What has come before its report. If that is lost with the connection, both come again.
    early: Vec<Report>,
    /// When the gateway last accepted the logon or sent a report.
    progress_at: Nanos,
    probed_at: Option<Nanos>,
    /// Since when the gateway has been too busy for every request.
    busy_since: Option<Nanos>,
    /// Why there is no gateway, for requests that are not sent.
    problem: Arc<str>,
}

impl<T> Session<T> {
    /// A session without a connection. Batches get the tokens after `last_token`, which must be above all that the session has used:
    /// take the time in nanoseconds.
    #[must_use]
    pub fn new(config: Config, last_token: u64) -> Self {
        Self {
            last_report: config.last_report,
            has_named_report: false,
            early: Vec::new(),
            config,
            state: State::Disconnected,
            connection: Connection::default(),
            requests: Requests::new(last_token),
            progress_at: Nanos(0),
            probed_at: None,
            busy_since: None,
            problem: "no gateway has answered yet".into(),
        }
    }

    /// Takes a request. Exactly one [`Output::Answer`] with this ticket follows.
    pub fn request(&mut self, now: Nanos, request: Request, ticket: T) {
        match self.admit(now) {
            Ok(deadline) => self.requests.add(ticket, deadline, request),
            Err(error) => self.requests.outputs.push_back(Output::Answer(ticket, Err(error))),
        }
    }

    /// Takes operations on the ledger. Exactly one [`Output::Results`] with this ticket follows.
    pub fn ledger(&mut self, now: Nanos, operations: Operations, ticket: T) {
        match self.admit(now) {
            Ok(deadline) => self.requests.add_operations(ticket, deadline, operations),
            Err(error) => {
                self.requests.outputs.push_back(Output::Results(ticket, vec![Err(error); operations.len()]));
            }
        }
    }

    /// The deadline of a new request.
    fn admit(&self, now: Nanos) -> Result<Nanos, Error> {
        let most = self.config.max_pending;
        if self.requests.len() >= most {
            let text = format!("{most} requests of this client have no answer yet: wait for them").into();
            return Err(Error::Refused { code: RejectCode::Busy, text });
        }
        Ok(now.saturating_add(nanos(self.config.timeout)))
    }

    /// Requests without a final answer.
    #[must_use]
    pub fn pending(&self) -> usize {
        self.requests.len()
    }

    /// Whether requests are sent: the session is logged on, and has all reports.
    #[must_use]
    pub fn is_ready(&self) -> bool {
        self.state == State::Ready
    }

    /// Whether the connection is to be closed, after an attempt to write what [`Session::transmit`] has.
    #[must_use]
    pub fn is_closing(&self) -> bool {
        self.state == State::Closing
    }

    /// Why the last connection has ended or failed.
    #[must_use]
    pub fn problem(&self) -> &str {
        &self.problem
    }

    /// The number of the last report, for [`Config::last_report`] of the next process.
    #[must_use]
    pub fn last_report(&self) -> u64 {
        self.last_report
    }

    /// A connection is established: the Logon is sent.
    pub fn connected(&mut self, now: Nanos) {
        self.requests.handle_disconnected();
        (self.state, self.connection) = (State::LoggingOn, Connection::new(now));
        (self.progress_at, self.probed_at, self.busy_since) = (now, None, None);
        self.has_named_report = self.last_report != 0;
        self.early.clear();
        let Config { comp_id, password, token, heartbeat_seconds, cancel_on_disconnect: cancel, .. } =
            &self.config;
        let mut logon = Logon {
            last_report: self.last_report,
            heartbeat_seconds: *heartbeat_seconds,
            cancel_when: cancel.map(|(when, _)| when),
            cancel_after_ms: cancel.map_or(0, |(_, after)| after),
            token_proof: if token.is_empty() { [0; 32] } else { wire::keys::token_proof(token) },
            comp_id: comp_id.as_str().into(),
            password: password.as_slice().into(),
        };
        self.connection.send(now, &logon);
        logon.password.zeroize();
        logon.token_proof.zeroize();
    }

    /// The connection is lost, or could not be established, for this reason.
    pub fn disconnected(&mut self, why: &str) {
        match self.state {
            State::Closing => {}
            State::LoggingOn if self.connection.received() == 0 => {
                self.problem =
                    format!("{why} before it answered the logon: check the CompID, the password and TLS")
                        .into();
            }
            _ => self.problem = why.into(),
        }
        (self.state, self.connection) = (State::Disconnected, Connection::default());
    }

    /// Ends the session. [`Session::is_closing`] follows when the gateway has answered.
    pub fn log_out(&mut self, now: Nanos) {
        if matches!(self.state, State::LoggingOn | State::Ready) {
            self.connection.send(now, &Logout::default());
            (self.state, self.progress_at) = (State::LogoutSent, now);
        }
    }

    fn close(&mut self, why: impl Into<Arc<str>>) {
        (self.state, self.problem) = (State::Closing, why.into());
    }

    /// Sends the requests that wait, and returns all bytes that are to be written. Call [`Session::transmitted`] for those that were.
    pub fn transmit(&mut self, now: Nanos) -> &[u8] {
        if self.state == State::Ready {
            self.requests.send(now, &mut self.connection, &self.config);
        }
        self.connection.output()
    }

    /// So many bytes of [`Session::transmit`] are written.
    pub fn transmitted(&mut self, len: usize) {
        self.connection.advance_output(len);
    }

    /// The next answer or report.
    pub fn poll(&mut self) -> Option<Output<T>> {
        self.requests.outputs.pop_front()
    }

    /// Takes bytes from the gateway.
    pub fn handle_bytes(&mut self, now: Nanos, bytes: &[u8]) {
        self.connection.handle_bytes(now, bytes);
        self.probed_at = None;
        while !matches!(self.state, State::Disconnected | State::Closing) {
            match self.connection.next_frame().map(|frame| frame.map(GatewayMessage::decode)) {
                Ok(None) => return,
                Ok(Some(Ok(message))) => self.handle_message(now, message),
                // A later version has more messages.
                Ok(Some(Err(error))) if error.is_unknown_template() => {}
                Ok(Some(Err(error))) => {
                    self.close(format!("a message of the gateway cannot be read: {error}"));
                }
                Err(error) => self.close(format!("this is not a gateway of the binary protocol: {error}")),
            }
        }
    }

    fn handle_message(&mut self, now: Nanos, message: GatewayMessage) {
        match message {
            GatewayMessage::LogonAccepted(_) => self.progress_at = now,
            GatewayMessage::Synchronized(synchronized) if self.state == State::LoggingOn => {
                self.advance(now, synchronized.last_report);
                (self.state, self.problem) = (State::Ready, "too many requests were queued before it".into());
                if self.config.follows_phases {
                    self.connection.send(now, &PhaseSubscription { subscribe: true });
                }
                if !synchronized.complete && self.has_named_report {
                    self.requests.outputs.push_back(Output::Report(Report::Gap));
                }
                self.requests.handle_synchronized(now, synchronized.complete, &mut self.connection);
            }
            GatewayMessage::Heartbeat(Heartbeat { reply: true }) => {
                _ = self.connection.send(now, &Heartbeat { reply: false });
            }
            GatewayMessage::Logout(logout) => {
                if self.state != State::LogoutSent {
                    self.connection.send(now, &Logout::default());
                }
                self.close(format!("the gateway has ended the session: {}", logout.text));
            }
            GatewayMessage::Reject(reject) => {
                self.requests.handle_reject(&reject);
                if reject.code == RejectCode::Busy
                    && now.since(*self.busy_since.get_or_insert(now)) >= nanos(self.config.gateway_timeout)
                {
                    self.close(reject.text.to_string());
                }
            }
            GatewayMessage::ReferenceData(data) => {
                self.requests.handle_direct_answer(data.message_number, Ok(Answer::ReferenceData(data)));
            }
            GatewayMessage::Markets(markets) => {
                self.requests.handle_direct_answer(markets.message_number, Ok(Answer::Markets(markets)));
            }
            GatewayMessage::AccountReport(report) => {
                self.advance(now, report.report);
                self.answer(&report.request_id, SessionId(0), || Answer::Account(report.clone()));
            }
            GatewayMessage::PhaseChange(change) => {
                self.requests.outputs.push_back(Output::Report(Report::Phase(change)));
            }
            GatewayMessage::OrderDetails(details) => self.early.push(Report::Details(details)),
            GatewayMessage::ProtectionNotice(notice) => self.early.push(Report::Protection(notice)),
            GatewayMessage::LedgerResults(results) => {
                self.advance(now, results.report);
                self.requests.handle_results(&results);
            }
            GatewayMessage::ExecutionReport(report) => {
                self.answer(&report.request_id, report.copy_of, || Answer::Order(report.clone()));
                self.report(now, report.report, Report::Execution(report));
            }
            GatewayMessage::RequestRejected(report) => {
                self.answer(&report.request_id, report.copy_of, || Answer::Rejected(report.clone()));
                self.report(now, report.report, Report::Rejected(report));
            }
            GatewayMessage::MassCancelReport(report) => {
                self.answer(&report.request_id, SessionId(0), || Answer::MassCancelled(report.clone()));
                self.report(now, report.report, Report::MassCancelled(report));
            }
            GatewayMessage::QuoteReport(report) => {
                self.answer(&report.request_id, SessionId(0), || Answer::Quotes(report.clone()));
                self.report(now, report.report, Report::Quotes(report));
            }
            GatewayMessage::HoldEnded(report) => self.report(now, report.report, Report::HoldEnded(report)),
            _ => {}
        }
    }

    fn answer(&mut self, id: &Text, copy_of: SessionId, answer: impl FnOnce() -> Answer) {
        if !id.is_empty() && copy_of == SessionId(0) {
            self.requests.handle_answer(id, answer);
        }
    }

    fn report(&mut self, now: Nanos, number: u64, report: Report) {
        self.advance(now, number);
        self.requests.outputs.extend(self.early.drain(..).chain([report]).map(Output::Report));
    }

    fn advance(&mut self, now: Nanos, report: u64) {
        (self.last_report, self.progress_at, self.busy_since) = (report, now, None);
    }

    // -- time -----------------------------------------------------------------------------------------------

    fn heartbeat_interval(&self) -> Nanos {
        Nanos(u64::from(self.config.heartbeat_seconds.max(1)) * Nanos::SECOND.0)
    }

    /// When the gateway is asked for a heartbeat or, after that, given up.
    fn silence_deadline(&self) -> Nanos {
        let received_at = self.connection.received_at();
        match (self.probed_at, self.requests.oldest_sent()) {
            (Some(at), _) => at.saturating_add(PROBE_TIMEOUT),
            (None, Some(sent_at)) => received_at.max(sent_at).saturating_add(PROBE_AFTER),
            (None, None) => {
                received_at.saturating_add(self.heartbeat_interval()).saturating_add(Nanos::SECOND)
            }
        }
    }

    /// When a gateway that shows signs of life is given up nevertheless.
    fn progress_deadline(&self) -> Option<Nanos> {
        let since = match self.state {
            State::Disconnected | State::Closing => return None,
            State::LoggingOn | State::LogoutSent => self.progress_at,
            State::Ready => self.requests.oldest_sent()?.max(self.progress_at),
        };
        Some(since.saturating_add(nanos(self.config.gateway_timeout)))
    }

    fn heartbeat_deadline(&self) -> Option<Nanos> {
        matches!(self.state, State::LoggingOn | State::Ready)
            .then(|| self.connection.sent_at().saturating_add(self.heartbeat_interval()))
    }

    /// When [`Session::handle_timeout`] has something to do.
    #[must_use]
    pub fn next_deadline(&self) -> Option<Nanos> {
        let silence = self.is_ready().then(|| self.silence_deadline());
        [silence, self.heartbeat_deadline(), self.progress_deadline(), self.requests.next_deadline()]
            .into_iter()
            .flatten()
            .min()
    }

    /// Does what is due. It may be called at any time.
    pub fn handle_timeout(&mut self, now: Nanos) {
        self.requests.expire(now, &self.problem);
        if self.progress_deadline().is_some_and(|deadline| deadline <= now) {
            self.close("the gateway has not answered in time");
        } else if self.is_ready() && self.silence_deadline() <= now {
            match self.probed_at.replace(now) {
                Some(_) => self.close("the gateway is silent"),
                None => _ = self.connection.send(now, &Heartbeat { reply: true }),
            }
        } else if self.heartbeat_deadline().is_some_and(|deadline| deadline <= now) {
            self.connection.send(now, &Heartbeat { reply: false });
        }
    }
}
