//! The client's session state machine. It does no I/O: the driver feeds it bytes and the time, and takes out
//! bytes, responses and reports.
//!
//! Each Logon carries the number of the last report received, and the gateway replays the later ones.
//! Requests are held until the gateway sends `Synchronized`, because only then is it known which earlier
//! requests were executed. A failover therefore never executes a request twice.

use crate::requests::Requests;
use crate::{Answer, Error, OperationResult, Operations, Report, Request};
use exchange_messages::terms::CancelWhen;
use sbe::markets::PhaseSubscription;
use sbe::session::{Heartbeat, Logon, Logout, RejectCode};
use sbe::{Connection, GatewayMessage, Text};
use std::sync::Arc;
use std::time::Duration;
use wire::{Nanos, SessionId};
use zeroize::{Zeroize, Zeroizing};

/// After this much silence with requests in flight, the client asks the gateway for a heartbeat. It
/// disconnects if the silence lasts another `PROBE_TIMEOUT`. This detects a crashed gateway host, whose TCP
/// connections stay open.
const PROBE_AFTER: Nanos = Nanos::from_millis(250);
const PROBE_TIMEOUT: Nanos = Nanos::from_millis(750);

/// The settings of a client. Begin with [`Config::new`].
#[derive(Clone)]
#[non_exhaustive]
pub struct Config {
    /// The CompID of the session.
    pub comp_id: String,
    /// The session's password, or empty if the exchange requires none.
    pub password: Zeroizing<Vec<u8>>,
    /// The secret that lets this session act on behalf of others, or empty for none. The Logon carries only a
    /// proof derived from it.
    pub token: Zeroizing<Vec<u8>>,
    /// Seconds between heartbeats, within the exchange's `fix.heartbeat_min` and `fix.heartbeat_max`.
    pub heartbeat_seconds: u16,
    /// The cancel-on-disconnect trigger and its delay in milliseconds. `None` and `Never` both select the
    /// exchange's configured behaviour.
    pub cancel_on_disconnect: Option<(CancelWhen, u32)>,
    /// The number of the last report that a previous process handled, or 0 to resume where the gateways
    /// stopped delivering.
    pub last_report: u64,
    /// The maximum time from submitting a request to its final result.
    pub timeout: Duration,
    /// The client switches gateways if one leaves the logon or a request unanswered, or rejects every request
    /// as busy, for this long. Such a gateway may be partitioned from the rest of the cluster.
    pub gateway_timeout: Duration,
    /// The maximum number of messages in flight; further requests are queued. Keep this within the
    /// `max_in_flight` that the exchange configures for the session.
    pub max_in_flight: usize,
    /// The maximum number of ledger batches in flight. They also count towards `max_in_flight`.
    pub max_batches: usize,
    /// The maximum number of requests that are queued or in flight. Further requests are rejected.
    pub max_pending: usize,
    /// Whether trading phases are reported.
    pub follows_phases: bool,
    /// Whether this client only looks, as a tool does that borrows another program's session. It gets no reports from
    /// before its logon, and the session's next client gets all that it has missed, those of this connection too.
    pub only_looks: bool,
    /// Whether the usual reports about the session's own orders leave out what it has sent, and so take a third of the
    /// bytes. They arrive as [`Answer::Update`], [`Report::Update`] and [`Report::Fill`]. All other reports stay full.
    /// Gateways of release 0.6.0 do not know this option.
    pub lean_reports: bool,
}

impl Config {
    /// Returns the default settings for the session with this CompID.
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
            only_looks: false,
            lean_reports: false,
        }
    }
}

pub(crate) fn nanos(duration: Duration) -> Nanos {
    Nanos(u64::try_from(duration.as_nanos()).unwrap_or(u64::MAX))
}

/// An output of a [`Session`] for its driver to deliver. `T` is the ticket submitted with the request.
#[derive(Debug, PartialEq, Eq)]
pub enum Output<T> {
    /// The final answer to a request.
    Answer(T, Result<Answer, Error>),
    /// The final answers to the operations of a request, in their order.
    Results(T, Vec<Result<OperationResult, Error>>),
    /// The next report. A report that responds to a request follows that request's `Answer`.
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

/// A client session that survives reconnects. It does no I/O, so a driver must:
///
/// 1. Connect to a gateway and call [`Session::connected`].
/// 2. Pass in requests and received bytes ([`Session::handle_bytes`]), and call [`Session::handle_timeout`]
///    at [`Session::next_deadline`].
/// 3. After each of those calls, write the bytes from [`Session::transmit`] and drain [`Session::poll`].
/// 4. If the connection is lost or [`Session::is_closing`], call [`Session::disconnected`] and return to step
///    1 with the next gateway.
pub struct Session<T> {
    config: Config,
    state: State,
    connection: Connection,
    requests: Requests<T>,
    last_report: u64,
    /// Whether the current Logon carried a nonzero `last_report`. If not, the client had no position to
    /// resume from, so an incomplete replay does not produce a `Report::Gap`.
    has_named_report: bool,
    /// Order details and protection notices, held until the report that they precede arrives. If the
    /// connection drops first, the gateway resends them with that report.
    early: Vec<Report>,
    /// When the gateway last accepted the logon or sent a report.
    progress_at: Nanos,
    probed_at: Option<Nanos>,
    /// When the current unbroken run of `Busy` rejections began.
    busy_since: Option<Nanos>,
    /// The reason given in `Error::NotSent` when a request times out before it is sent.
    problem: Arc<str>,
}

impl<T> Session<T> {
    /// Creates a disconnected session. Each ledger batch carries a token, by which its results are matched to
    /// it. Tokens count up from `last_token`, which must exceed every token that the session used in earlier
    /// processes. The current time in nanoseconds is a suitable value.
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

    /// Submits a request. Exactly one [`Output::Answer`] with this ticket follows.
    pub fn request(&mut self, now: Nanos, request: Request, ticket: T) {
        match self.admit(now) {
            Ok(deadline) => self.requests.add(ticket, deadline, request),
            Err(error) => self.requests.outputs.push_back(Output::Answer(ticket, Err(error))),
        }
    }

    /// Submits ledger operations. Exactly one [`Output::Results`] with this ticket follows.
    pub fn ledger(&mut self, now: Nanos, operations: Operations, ticket: T) {
        match self.admit(now) {
            Ok(deadline) => self.requests.add_operations(ticket, deadline, operations),
            Err(error) => {
                self.requests.outputs.push_back(Output::Results(ticket, vec![Err(error); operations.len()]));
            }
        }
    }

    /// Returns the deadline for a new request, or rejects the request if too many are pending.
    fn admit(&self, now: Nanos) -> Result<Nanos, Error> {
        let most = self.config.max_pending;
        if self.requests.len() >= most {
            let text = format!("{most} requests of this client have no answer yet: wait for them").into();
            return Err(Error::Refused { code: RejectCode::Busy, text });
        }
        Ok(now.saturating_add(nanos(self.config.timeout)))
    }

    /// The number of requests that have no final result yet.
    #[must_use]
    pub fn pending(&self) -> usize {
        self.requests.len()
    }

    /// Whether the session is logged on and has caught up on missed reports, so that it can send requests.
    #[must_use]
    pub fn is_ready(&self) -> bool {
        self.state == State::Ready
    }

    /// Whether the driver should close the connection, after trying to write the remaining bytes from
    /// [`Session::transmit`].
    #[must_use]
    pub fn is_closing(&self) -> bool {
        self.state == State::Closing
    }

    /// Why the last connection has ended or failed.
    #[must_use]
    pub fn problem(&self) -> &str {
        &self.problem
    }

    /// The number of the last report received. To resume after a restart, store it and pass it to the next
    /// process as [`Config::last_report`].
    #[must_use]
    pub fn last_report(&self) -> u64 {
        self.last_report
    }

    /// Starts the logon on a newly established connection.
    pub fn connected(&mut self, now: Nanos) {
        self.requests.handle_disconnected();
        (self.state, self.connection) = (State::LoggingOn, Connection::new(now));
        (self.progress_at, self.probed_at, self.busy_since) = (now, None, None);
        self.has_named_report = self.last_report != 0;
        self.early.clear();
        let Config { comp_id, password, token, heartbeat_seconds, cancel_on_disconnect: cancel, .. } =
            &self.config;
        let flag = |is_set, bit| if is_set { bit } else { 0 };
        let flags = flag(self.config.only_looks, Logon::ONLY_LOOKS)
            | flag(self.config.lean_reports, Logon::LEAN_REPORTS);
        let mut logon = Logon {
            last_report: self.last_report | flags,
            heartbeat_seconds: *heartbeat_seconds,
            cancel_when: cancel.map(|(when, _)| when),
            cancel_after_ms: cancel.map_or(0, |(_, after)| after),
            token_proof: if token.is_empty() { [0; 32] } else { exchange_messages::keys::token_proof(token) },
            comp_id: comp_id.as_str().into(),
            password: password.as_slice().into(),
        };
        self.connection.send(now, &logon);
        logon.password.zeroize();
        logon.token_proof.zeroize();
    }

    /// Records that the connection was lost or could not be established, and why.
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

    /// Sends a Logout. [`Session::is_closing`] becomes true when the gateway responds.
    pub fn log_out(&mut self, now: Nanos) {
        if matches!(self.state, State::LoggingOn | State::Ready) {
            self.connection.send(now, &Logout::default());
            (self.state, self.progress_at) = (State::LogoutSent, now);
        }
    }

    fn close(&mut self, why: impl Into<Arc<str>>) {
        (self.state, self.problem) = (State::Closing, why.into());
    }

    /// Encodes queued requests and returns all pending output. Call [`Session::transmitted`] with the number
    /// of bytes actually written.
    pub fn transmit(&mut self, now: Nanos) -> &[u8] {
        if self.state == State::Ready {
            self.requests.send(now, &mut self.connection, &self.config);
        }
        self.connection.output()
    }

    /// Marks the first `len` bytes returned by [`Session::transmit`] as written.
    pub fn transmitted(&mut self, len: usize) {
        self.connection.advance_output(len);
    }

    /// The next answer or report.
    pub fn poll(&mut self) -> Option<Output<T>> {
        self.requests.outputs.pop_front()
    }

    /// Processes bytes received from the gateway.
    pub fn handle_bytes(&mut self, now: Nanos, bytes: &[u8]) {
        self.connection.handle_bytes(now, bytes);
        self.probed_at = None;
        while !matches!(self.state, State::Disconnected | State::Closing) {
            match self.connection.next_frame().map(|frame| frame.map(GatewayMessage::decode)) {
                Ok(None) => return,
                Ok(Some(Ok(message))) => self.handle_message(now, message),
                // Ignore unknown messages, which a newer protocol version may have added.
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
            GatewayMessage::Questions(page) => {
                self.requests.handle_direct_answer(page.message_number, Ok(Answer::Questions(page)));
            }
            GatewayMessage::Contracts(page) => {
                self.requests.handle_direct_answer(page.message_number, Ok(Answer::Contracts(page)));
            }
            GatewayMessage::PositionsReport(report) => {
                self.advance(now, report.report);
                self.answer(&report.request_id, SessionId(0), || Answer::Positions(report.clone()));
            }
            GatewayMessage::PositionUpdate(update) => self.early.push(Report::Position(update)),
            GatewayMessage::ReduceOnlyNotice(notice) => self.early.push(Report::ReduceOnly(notice)),
            GatewayMessage::Settlement(report) => self.report(now, report.report, Report::Settlement(report)),
            GatewayMessage::PhaseChange(change) => {
                self.requests.outputs.push_back(Output::Report(Report::Phase(change)));
            }
            GatewayMessage::OrderDetails(details) => self.early.push(Report::Details(details)),
            GatewayMessage::OrderCondition(condition) => self.early.push(Report::Condition(condition)),
            GatewayMessage::ProtectionNotice(notice) => self.early.push(Report::Protection(notice)),
            GatewayMessage::LedgerResults(results) => {
                self.advance(now, results.report);
                self.requests.handle_results(&results);
            }
            GatewayMessage::ExecutionReport(report) => {
                self.answer(&report.request_id, report.copy_of, || Answer::Order(report.clone()));
                self.report(now, report.report, Report::Execution(report));
            }
            GatewayMessage::OrderUpdate(report) => {
                self.answer(&report.request_id, SessionId(0), || Answer::Update(report.clone()));
                self.report(now, report.report, Report::Update(report));
            }
            GatewayMessage::OrderFill(report) => self.report(now, report.report, Report::Fill(report)),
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

    /// When to probe a silent gateway with a heartbeat request, or to disconnect if it was already probed.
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

    /// When to disconnect from a gateway that makes no progress, even if it still sends heartbeats.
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

    /// Expires requests, checks the gateway's liveness and sends any due heartbeat. Calling this early is
    /// harmless.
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
