//! One FIX session of the load and its socket.

use super::connection::Connection;
use super::messages::{ExchangeReport, Request, RequestId};
use super::orders::Orders;
use super::plan::Plan;
use super::records::ExecutionLog;
use super::source::Readiness;
use fix::tags::{self, msg_type};
use fix::{Config, DisconnectReason, MemoryOutbox, Message, Output, Session};
use node::Clock;
use std::fmt;
use std::io::{self, Read, Write};
use std::net::SocketAddr;
use std::os::fd::RawFd;
use wire::Nanos;

/// HeartBtInt(108), in seconds.
const HEARTBEAT_SECS: u64 = 30;
/// Limits of the messages that are kept for resends.
const OUTBOX_BYTES: usize = 1 << 20;
const OUTBOX_MESSAGES: usize = 8_192;
/// With more unwritten bytes than this, the session gets no further requests.
const MAX_PENDING_BYTES: usize = 32 << 10;
/// The most reads of one session before the next one is served.
const MAX_READS: u32 = 8;
/// How often the write to a full socket is repeated.
const RETRY: Nanos = Nanos::MILLI;
/// How long the exchange may take to answer our Logout.
const LOGOUT_TIMEOUT: Nanos = Nanos(2 * Nanos::SECOND.0);
/// Marks a MsgSeqNum(34) of a session message in the table of requests.
const NO_REQUEST: u32 = u32::MAX;

/// A session that ended before the run did, or never logged on.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LostSession {
    /// Its CompID.
    pub client: String,
    /// The gateway that it was connected to.
    pub gateway: SocketAddr,
    /// The reason, with the text of the gateway if it sent one.
    pub reason: String,
}

impl fmt::Display for LostSession {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "session {} at {}: {}", self.client, self.gateway, self.reason)
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum State {
    LoggingOn,
    LoggedOn,
    LoggingOut,
    /// The connection has ended; with a reason if the load did not end it.
    Closed(Option<String>),
}

/// The state of all orders, and the log of executions.
#[derive(Debug)]
pub(super) struct RunRecords {
    pub(super) orders: Orders,
    pub(super) log: Option<ExecutionLog>,
}

/// One session with its connection and its unwritten bytes.
#[derive(Debug)]
pub(super) struct ClientSession {
    client: String,
    index: u16,
    gateway: SocketAddr,
    stream: Connection,
    session: Session<MemoryOutbox>,
    state: State,
    /// It was logged on before, so that the exchange knows its sequence numbers.
    was_logged_on: bool,
    /// Bytes that the socket has not accepted yet.
    pending_bytes: Vec<u8>,
    /// A write has failed. The next read gives the reason.
    write_failed: bool,
    /// The request of each MsgSeqNum(34), for rejects that contain no ClOrdID. The first number is 1.
    requests_by_seq: Vec<u32>,
    /// Text(58) of the peer's Logout.
    logout_text: Option<String>,
}

impl ClientSession {
    /// Connects a client of the plan, and sends a Logon with sequence numbers that begin at 1.
    pub(super) fn connect(
        now: Nanos,
        plan: &Plan,
        index: u16,
        gateway: SocketAddr,
    ) -> Result<Self, LostSession> {
        let client = &plan.clients[usize::from(index)];
        let config = Config {
            heartbeat_secs: HEARTBEAT_SECS,
            logon_timeout: plan.logon_timeout,
            logout_timeout: LOGOUT_TIMEOUT,
            password: plan.passwords.get(client).cloned(),
            ..Config::initiator(client, &plan.exchange)
        };
        let stream = Connection::open(gateway, plan.tls.as_ref(), plan.logon_timeout).map_err(|reason| {
            LostSession {
                client: client.clone(),
                gateway,
                reason: format!(
                    "cannot connect ({reason}); is the gateway running, and is this its FIX address?"
                ),
            }
        })?;
        let gap_fills = plan.some_gap_fill && index % 2 == 1;
        let outbox = if gap_fills {
            MemoryOutbox::default()
        } else {
            MemoryOutbox::new(OUTBOX_BYTES, OUTBOX_MESSAGES)
        };
        let mut session = Session::new(config, outbox);
        session.connected_with_reset(now);
        Ok(Self {
            client: client.clone(),
            index,
            gateway,
            stream,
            session,
            state: State::LoggingOn,
            was_logged_on: false,
            pending_bytes: Vec::new(),
            write_failed: false,
            requests_by_seq: Vec::new(),
            logout_text: None,
        })
    }

    /// Connects again, to this or another gateway. A session that was logged on before continues with its sequence numbers: each side
    /// resends what the other one has missed.
    pub(super) fn reconnect(
        &mut self,
        now: Nanos,
        plan: &Plan,
        gateway: SocketAddr,
        limit: Nanos,
    ) -> io::Result<()> {
        self.stream = Connection::open(gateway, plan.tls.as_ref(), limit)?;
        self.gateway = gateway;
        (self.state, self.write_failed, self.logout_text) = (State::LoggingOn, false, None);
        if self.was_logged_on {
            self.session.connected(now);
        } else {
            self.session.connected_with_reset(now);
        }
        Ok(())
    }

    pub(super) fn descriptor(&self) -> RawFd {
        self.stream.descriptor()
    }

    pub(super) fn is_logged_on(&self) -> bool {
        self.state == State::LoggedOn
    }

    pub(super) fn is_closed(&self) -> bool {
        matches!(self.state, State::Closed(_))
    }

    pub(super) fn readiness(&self) -> Readiness {
        match self.state {
            State::LoggedOn if self.write_failed || self.pending_bytes.len() > MAX_PENDING_BYTES => {
                Readiness::Busy
            }
            State::LoggedOn => Readiness::Ready,
            State::LoggingOn => Readiness::Busy,
            State::LoggingOut | State::Closed(_) => Readiness::Lost,
        }
    }

    /// How it was lost, if it was.
    pub(super) fn loss(&self) -> Option<LostSession> {
        match &self.state {
            State::Closed(Some(reason)) => Some(LostSession {
                client: self.client.clone(),
                gateway: self.gateway,
                reason: reason.clone(),
            }),
            _ => None,
        }
    }

    pub(super) fn sequence_gaps(&self) -> u64 {
        self.session.counters().gaps_asked
    }

    pub(super) fn next_deadline(&self, now: Nanos) -> Option<Nanos> {
        let has_unsent = !self.pending_bytes.is_empty() || (self.stream.has_unsent() && !self.is_closed());
        let retry = has_unsent.then(|| now.saturating_add(RETRY));
        [self.session.next_deadline(), retry].into_iter().flatten().min()
    }

    /// Reads the socket, handles timeouts, and writes. Returns the number of bytes read, 0 once the socket is empty.
    pub(super) fn do_work(&mut self, clock: Clock, records: &mut RunRecords, buffer: &mut [u8]) -> usize {
        if self.is_closed() {
            return 0;
        }
        let mut more = 0;
        for turn in 0..MAX_READS {
            match self.stream.read(buffer) {
                Ok(0) => {
                    let hint = match self.state {
                        State::LoggingOn => {
                            " without a message: does it know this CompID, this TargetCompID and this password?"
                        }
                        _ => "",
                    };
                    self.handle_disconnect(clock.now(), format!("the gateway closed the connection{hint}"));
                    return 0;
                }
                Ok(n) => {
                    let now = clock.now();
                    self.session.handle_bytes(now, &buffer[..n]);
                    self.poll(now, records);
                    // After a short read the socket is empty; new data wakes the thread again.
                    if n < buffer.len() || self.is_closed() {
                        break;
                    }
                    if turn == MAX_READS - 1 {
                        more = n;
                    }
                }
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => break,
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) => {
                    self.handle_disconnect(clock.now(), format!("the connection broke: {error}"));
                    return 0;
                }
            }
        }
        let now = clock.now();
        if self.session.next_deadline().is_some_and(|deadline| deadline <= now) {
            self.session.handle_timeout(now);
        }
        self.poll(now, records);
        self.write_pending();
        more
    }

    /// Sends a request. Its bytes wait for [`ClientSession::flush`]. Returns its number.
    pub(super) fn send(&mut self, now: Nanos, request: &Request, orders: &mut Orders) -> RequestId {
        let (id, orig_cl_ord_id) = orders.send(now, *request);
        let cl_ord_id = orders.cl_ord_id(id);
        let orig_cl_ord_id = orig_cl_ord_id.map(|orig_cl_ord_id| orders.cl_ord_id(orig_cl_ord_id));
        let instrument = &orders.instruments()[usize::from(request.instrument)];
        let account = orders.account(request.session);
        let seq = self.session.send(now, request.action.msg_type(), |fields| {
            request.write(fields, now, instrument, account, &cl_ord_id, orig_cl_ord_id.as_ref());
        });
        let place = usize::try_from(seq).expect("as many messages as fit in memory");
        self.requests_by_seq.resize(place, NO_REQUEST);
        self.requests_by_seq.push(id.0);
        id
    }

    /// Writes the bytes of requests to the socket.
    pub(super) fn flush(&mut self, now: Nanos, records: &mut RunRecords) {
        if !self.is_closed() {
            self.poll(now, records);
        }
    }

    /// Begins to log out, or disconnects if it is not logged on.
    pub(super) fn logout(&mut self, now: Nanos, records: &mut RunRecords) {
        match self.state {
            State::LoggedOn => {
                self.state = State::LoggingOut;
                self.session.logout(now, format_args!("the run is over"));
                self.poll(now, records);
            }
            State::LoggingOn => self.disconnect(now),
            State::LoggingOut | State::Closed(_) => {}
        }
    }

    /// Disconnects without a logout.
    pub(super) fn disconnect(&mut self, now: Nanos) {
        if !self.is_closed() {
            self.close(now, None);
        }
    }

    fn handle_disconnect(&mut self, now: Nanos, what: String) {
        let reason = match (&self.state, &self.logout_text) {
            // The load has ended the session.
            (State::LoggingOut, _) => None,
            (_, None) => Some(what),
            (_, Some(text)) => Some(format!("{what}, it said: {text}")),
        };
        self.close(now, reason);
    }

    fn close(&mut self, now: Nanos, reason: Option<String>) {
        self.session.disconnected(now);
        self.pending_bytes.clear();
        self.state = State::Closed(reason);
        self.stream.close();
    }

    fn write_pending(&mut self) {
        self.write_failed |= self.stream.flush().is_err();
        if !self.pending_bytes.is_empty() && !self.write_failed {
            let written = write(&mut self.stream, &self.pending_bytes, &mut self.write_failed);
            self.pending_bytes.drain(..written);
        }
    }

    fn poll(&mut self, now: Nanos, records: &mut RunRecords) {
        let mut ended: Option<DisconnectReason> = None;
        while let Some(output) = self.session.poll_output() {
            match output {
                Output::Transmit(bytes) => {
                    let written = if self.pending_bytes.is_empty() && !self.write_failed {
                        write(&mut self.stream, bytes, &mut self.write_failed)
                    } else {
                        0
                    };
                    if !self.write_failed {
                        self.pending_bytes.extend_from_slice(&bytes[written..]);
                    }
                }
                Output::LoggedOn { .. } => (self.state, self.was_logged_on) = (State::LoggedOn, true),
                Output::Application(message) => {
                    handle_message(records, now, &self.client, self.index, &self.requests_by_seq, &message);
                }
                Output::PeerRejected(message) => {
                    handle_refusal(
                        records,
                        now,
                        self.index,
                        &self.requests_by_seq,
                        &ExchangeReport::read(&message, 0),
                    );
                }
                Output::LoggedOut { text } => {
                    self.logout_text = text.map(|text| String::from_utf8_lossy(text).into_owned());
                }
                Output::Disconnect(reason) => ended = Some(reason),
                // Only an acceptor gets these.
                Output::LogonRequested(_) | Output::RecallRequested { .. } => {}
            }
        }
        if let Some(reason) = ended {
            self.handle_disconnect(now, reason.to_string());
        }
    }
}

/// Writes as much as the socket accepts.
fn write(stream: &mut Connection, bytes: &[u8], write_failed: &mut bool) -> usize {
    let mut written = 0;
    while written < bytes.len() {
        match stream.write(&bytes[written..]) {
            Ok(0) => break,
            Ok(n) => written += n,
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => break,
            Err(_) => {
                *write_failed = true;
                break;
            }
        }
    }
    written
}

fn handle_message(
    records: &mut RunRecords,
    now: Nanos,
    client: &str,
    session: u16,
    requests_by_seq: &[u32],
    message: &Message<'_>,
) {
    let kind = message.msg_type();
    let decimals = records.orders.qty_decimals(message.get(tags::SYMBOL).unwrap_or_default());
    let report = ExchangeReport::read(message, decimals);
    if kind == msg_type::EXECUTION_REPORT.as_bytes() {
        records.orders.handle_execution(now, session, &report);
        if let Some(log) = &mut records.log {
            log.write(now, client, &report);
        }
    } else if kind == msg_type::ORDER_CANCEL_REJECT.as_bytes() {
        records.orders.handle_cancel_reject(now, session, &report);
    } else if kind == msg_type::BUSINESS_MESSAGE_REJECT.as_bytes() {
        handle_refusal(records, now, session, requests_by_seq, &report);
    }
    // Other messages, such as market data, are ignored.
}

/// Handles a reject. It names the request by its ClOrdID, or by the sequence number of its message.
fn handle_refusal(
    records: &mut RunRecords,
    now: Nanos,
    session: u16,
    requests_by_seq: &[u32],
    report: &ExchangeReport<'_>,
) {
    let by_cl_ord_id = records.orders.request_of(session, report.cl_ord_id);
    let by_ref_seq = || {
        let place = usize::try_from(report.ref_seq?).ok()?;
        requests_by_seq.get(place).filter(|id| **id != NO_REQUEST).map(|id| RequestId(*id))
    };
    match by_cl_ord_id.or_else(by_ref_seq) {
        Some(id) => records.orders.handle_refusal(now, id, report),
        None => records.orders.handle_stray_refusal(report),
    }
}
