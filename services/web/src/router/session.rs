//! A FIX session to the gateways, used before rules version 6. It tries the gateways in turn until it is
//! logged on, and reconnects when the connection is lost.
//!
//! After a reconnect, it queries the outcome of each unanswered order request ([`RequestKind::Status`])
//! instead of blindly repeating it. Ledger requests and mass cancels are simply resent. FIX resend requests
//! are thus unnecessary, so sequence numbers can reset to 1 at every Logon, and the session stores nothing on
//! disk.

use super::ledger::LedgerOutcome;
use super::report::ReportReader;
use super::request::{ExchangeRequest, RequestKind};
use crate::pending::{AveragePrice, OrderReport, PendingRequests, RequestOutcome};
use client::Stream;
use fix::tags::{self, msg_type};
use fix::{Config, MemoryOutbox, Message, Output, Secret, Session};
use node::Clock;
use std::collections::VecDeque;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::sync::mpsc::Receiver;
use tokio::sync::watch::Sender;
use tokio::time::{sleep, timeout};
use tokio_rustls::TlsConnector;
use tokio_rustls::rustls::pki_types::ServerName;
use wire::event::OrderStatus;
use wire::{ClOrdId, Nanos, OrderId, Outbound, Qty, SessionId};

/// HeartBtInt (108), in seconds.
const HEARTBEAT_SECS: u64 = 10;
/// The time limits for connecting to a gateway and for its answer to a Logon.
const CONNECT_TIMEOUT: Duration = Duration::from_millis(500);
const LOGON_TIMEOUT: Nanos = Nanos(2 * Nanos::SECOND.0);
/// Detects a failed gateway host, which does not close its connections. After this much silence with requests
/// outstanding, the session sends a TestRequest (1), and after another `PROBE_TIMEOUT` it fails over. A live
/// gateway replies to a TestRequest even while it is waiting for the cluster.
const PROBE_AFTER: Nanos = Nanos::from_millis(250);
const PROBE_TIMEOUT: Nanos = Nanos::from_millis(750);
/// The time limit for a write.
const WRITE_TIMEOUT: Duration = Duration::from_secs(5);
/// The pause between two connection attempts.
const RECONNECT_PAUSE: Duration = Duration::from_millis(100);
/// A lost session is logged immediately, and then once per this many failed attempts.
const LOG_EVERY_FAILURES: u32 = 100;
/// The size limits of the buffer of sent messages. This session does not rely on FIX resend requests, so the
/// buffer can be small.
const OUTBOX_LIMITS: (usize, usize) = (4 << 10, 16);
/// Some FIX rejections, such as an OrderCancelReject (9), do not show whether the engine or the gateway
/// issued them. The session waits this long before treating one as the gateway's. If it was the engine's, the
/// log's event arrives in the meantime and resolves the request first.
const EVENT_COMES_WITHIN: Duration = Duration::from_millis(300);
/// The BusinessRejectReason (380) for a temporary condition. For orders, the equivalent is OrdRejReason (103)
/// = 0 with a text.
const TEMPORARY_REJECT_REASON: &[u8] = b"4";

/// How a gateway with TLS is authenticated.
#[derive(Clone)]
pub(crate) struct TlsTrust {
    pub(crate) connector: TlsConnector,
    /// The name expected in the gateway's certificate. If `None`, its IP address is used.
    pub(crate) name: Option<ServerName<'static>>,
}

/// The configuration of a session.
#[derive(Clone)]
pub(crate) struct SessionConfig {
    pub(crate) session: SessionId,
    /// SenderCompID (49).
    pub(crate) comp_id: String,
    /// TargetCompID (56).
    pub(crate) exchange: String,
    /// Password (554), if the exchange requires one.
    pub(crate) password: Option<Secret>,
    /// The token presented at a binary logon. It lets the session act for other sessions with the same token
    /// or, if trusted, for all API keys in the log.
    pub(crate) token: Secret,
    /// Whether this session acts on behalf of the API keys stored in the log.
    pub(crate) is_trusted: bool,
    /// The gateways in the order in which they are tried.
    pub(crate) gateways: Vec<SocketAddr>,
    /// The authentication of gateways with TLS.
    pub(crate) trust: Option<TlsTrust>,
}

impl SessionConfig {
    pub(super) async fn open_stream(&self, gateway: SocketAddr) -> io::Result<Box<dyn Stream>> {
        let stream = TcpStream::connect(node::names::resolve_to_connect(gateway)?).await?;
        stream.set_nodelay(true)?;
        let Some(TlsTrust { connector, name }) = &self.trust else { return Ok(Box::new(stream)) };
        let name = name.clone().unwrap_or_else(|| gateway.ip().into());
        Ok(Box::new(connector.connect(name, stream).await?))
    }
}

/// A FIX session and its requests.
pub(super) struct FixClient {
    pub(super) config: SessionConfig,
    pub(super) clock: Clock,
    pub(super) requests: Receiver<Vec<ExchangeRequest>>,
    pub(super) pending: Arc<PendingRequests>,
    /// The pending ledger requests.
    pub(super) ledger: Arc<PendingRequests<LedgerOutcome>>,
    pub(super) reports: ReportReader,
    /// Whether the session is logged on.
    pub(super) is_up: Sender<bool>,
    /// The sent requests with their MsgSeqNum (34), starting at the oldest unanswered one.
    sent: VecDeque<(u64, ExchangeRequest)>,
    /// The request whose reports are arriving, and its order's state so far. The reports of different
    /// requests are never interleaved.
    reporting: Option<(ClOrdId, OrderReport)>,
    /// When the gateway's current silence began or, if `is_probed`, when the TestRequest was sent.
    silent_since: Nanos,
    is_probed: bool,
    /// The last reported event of the session.
    last_event: Outbound,
}

/// Why a connection has ended.
enum ConnectionEnd {
    /// It was lost or could not be established.
    Lost(String),
    /// No more requests will come.
    Shutdown,
}

impl From<io::Error> for ConnectionEnd {
    fn from(error: io::Error) -> Self {
        Self::Lost(error.to_string())
    }
}

impl FixClient {
    pub(super) fn new(
        config: SessionConfig,
        clock: Clock,
        requests: Receiver<Vec<ExchangeRequest>>,
        pending: Arc<PendingRequests>,
        is_up: Sender<bool>,
    ) -> Self {
        let ledger = Arc::default();
        Self {
            config,
            clock,
            requests,
            pending,
            ledger,
            reports: ReportReader::default(),
            is_up,
            sent: VecDeque::new(),
            reporting: None,
            silent_since: Nanos(0),
            is_probed: false,
            last_event: Outbound(0),
        }
    }

    /// Stays logged on until no more requests can come.
    pub(super) async fn run(mut self) {
        let gateways = self.config.gateways.clone();
        let mut failed_attempts = 0;
        for gateway in gateways.iter().cycle() {
            let end = match self.connect(*gateway).await {
                Ok(end) | Err(end) => end,
            };
            let was_up = self.is_up.send_replace(false);
            let ConnectionEnd::Lost(why) = end else { return };
            // Stop reconnecting once all handles are dropped. The switch to the binary protocol waits for
            // this client to exit, and a trusted session can no longer log on over FIX.
            if self.requests.is_closed() {
                return;
            }
            failed_attempts = if was_up { 0 } else { failed_attempts + 1 };
            if failed_attempts % LOG_EVERY_FAILURES == 0 {
                tracing::warn!(session = %self.config.comp_id, %gateway, %why, "not logged on; retrying with one gateway after another");
            }
            // The first failed attempt may have gone to another gateway on the host that has just failed.
            if failed_attempts > 1 {
                sleep(RECONNECT_PAUSE).await;
            }
        }
    }

    async fn connect(&mut self, gateway: SocketAddr) -> Result<ConnectionEnd, ConnectionEnd> {
        let connected = timeout(CONNECT_TIMEOUT, self.config.open_stream(gateway)).await;
        let mut stream = connected.map_err(|_| ConnectionEnd::Lost("it does not answer".to_owned()))??;
        let config = Config {
            heartbeat_secs: HEARTBEAT_SECS,
            logon_timeout: LOGON_TIMEOUT,
            password: self.config.password.clone(),
            ..Config::initiator(&self.config.comp_id, &self.config.exchange)
        };
        let mut session = Session::new(config, MemoryOutbox::new(OUTBOX_LIMITS.0, OUTBOX_LIMITS.1));
        session.connected_with_reset(self.clock.now());
        self.reporting = None;
        self.restart_silence();
        let mut buffer = vec![0; 64 << 10];
        loop {
            self.run_outputs(&mut session, &mut *stream, gateway).await?;
            let now = self.clock.now();
            let deadline = session.next_deadline().into_iter().chain(self.silence_deadline(&session)).min();
            let due = deadline.map_or(Duration::from_secs(1), |at| Duration::from_nanos(at.since(now).0));
            tokio::select! {
                // Read before checking timers, so that a stall of this process is not mistaken for a silent
                // gateway.
                biased;
                read = stream.read(&mut buffer) => match read? {
                    0 => return Err(ConnectionEnd::Lost("it closed the connection; does it know this CompID and password?".to_owned())),
                    read => {
                        self.restart_silence();
                        session.handle_bytes(self.silent_since, &buffer[..read]);
                    }
                },
                requests = self.requests.recv(), if session.is_logged_on() => match requests {
                    Some(requests) => {
                        self.send_waiting(&mut session, requests);
                        // Check here too, because a steady stream of requests would starve the timer branch
                        // below.
                        self.check_silence(&mut session)?;
                    }
                    None => return Ok(ConnectionEnd::Shutdown),
                },
                () = sleep(due) => {
                    session.handle_timeout(self.clock.now());
                    self.check_silence(&mut session)?;
                }
            }
        }
    }

    fn restart_silence(&mut self) {
        (self.silent_since, self.is_probed) = (self.clock.now(), false);
    }

    /// When to probe a silent gateway or, if it has been probed already, to disconnect from it.
    fn silence_deadline(&self, session: &Session<MemoryOutbox>) -> Option<Nanos> {
        let limit = if self.is_probed { PROBE_TIMEOUT } else { PROBE_AFTER };
        let is_awaited = self.is_probed || self.has_unanswered();
        (session.is_logged_on() && is_awaited).then(|| self.silent_since.saturating_add(limit))
    }

    fn check_silence(&mut self, session: &mut Session<MemoryOutbox>) -> Result<(), ConnectionEnd> {
        self.evict_answered();
        let now = self.clock.now();
        if self.silence_deadline(session).is_none_or(|at| now < at) {
            return Ok(());
        }
        if self.is_probed {
            return Err(ConnectionEnd::Lost("it answers neither requests nor a TestRequest".to_owned()));
        }
        session.send_test_request(now);
        (self.silent_since, self.is_probed) = (now, true);
        Ok(())
    }

    fn has_unanswered(&self) -> bool {
        !self.sent.is_empty()
    }

    fn evict_answered(&mut self) {
        while self.sent.front().is_some_and(|(_, request)| !self.is_pending(request)) {
            self.sent.pop_front();
        }
    }

    /// Whether a client waits for the outcome of this request.
    fn is_pending(&self, request: &ExchangeRequest) -> bool {
        match request.kind {
            RequestKind::Ledger(_) => self.ledger.is_pending(self.config.session, request.cl_ord_id),
            _ => self.pending.is_pending(self.config.session, request.cl_ord_id),
        }
    }

    /// Sends these requests and all others in the queue, so that they share one socket write.
    fn send_waiting(&mut self, session: &mut Session<MemoryOutbox>, first: Vec<ExchangeRequest>) {
        self.evict_answered();
        if !self.has_unanswered() && !self.is_probed {
            self.restart_silence();
        }
        let mut next = Some(first);
        while let Some(requests) = next {
            requests.into_iter().for_each(|request| self.send(session, request));
            next = self.requests.try_recv().ok();
        }
    }

    /// Sends a request, unless its client has stopped waiting.
    fn send(&mut self, session: &mut Session<MemoryOutbox>, request: ExchangeRequest) {
        if !self.is_pending(&request) {
            return;
        }
        let now = self.clock.now();
        let number = session.send(now, request.msg_type(), |fields| request.write(fields, now));
        self.sent.push_back((number, request));
    }

    /// Carries out the outputs of the session.
    async fn run_outputs(
        &mut self,
        session: &mut Session<MemoryOutbox>,
        stream: &mut dyn Stream,
        gateway: SocketAddr,
    ) -> Result<(), ConnectionEnd> {
        let mut logout_text = None;
        let mut up = false;
        loop {
            match session.poll_output() {
                Some(Output::Transmit(bytes)) => {
                    let write = async {
                        stream.write_all(bytes).await?;
                        // TLS may have buffered a part.
                        stream.flush().await
                    };
                    let written = timeout(WRITE_TIMEOUT, write).await;
                    written.map_err(|_| ConnectionEnd::Lost("it does not read".to_owned()))??;
                }
                Some(Output::LoggedOn { .. }) => up = true,
                Some(Output::Application(message)) => self.handle_application(&message),
                Some(Output::PeerRejected(message)) => self.handle_reject(&message),
                Some(Output::LoggedOut { text }) => {
                    logout_text = text.map(|text| format!("it said: {}", String::from_utf8_lossy(text)));
                }
                Some(Output::Disconnect(why)) => {
                    return Err(ConnectionEnd::Lost(logout_text.unwrap_or_else(|| why.to_string())));
                }
                // Only acceptors get these.
                Some(Output::LogonRequested(_) | Output::RecallRequested { .. }) => {}
                None if std::mem::take(&mut up) => {
                    tracing::info!(session = %self.config.comp_id, %gateway, "logged on");
                    self.request_outcomes(session);
                    self.is_up.send_replace(true);
                }
                None => return Ok(()),
            }
        }
    }

    /// Asks for the outcomes of all unanswered requests of the last connection.
    fn request_outcomes(&mut self, session: &mut Session<MemoryOutbox>) {
        for (_, request) in std::mem::take(&mut self.sent) {
            if matches!(request.kind, RequestKind::Ledger(_)) {
                // Have the router resend it. Ledger requests are idempotent.
                self.ledger.resolve(self.config.session, request.cl_ord_id, LedgerOutcome::Lost);
            } else if matches!(request.kind, RequestKind::CancelAll(_)) {
                // Have the router resend it. A mass cancel may be repeated, and has no status request.
                self.pending.resolve(self.config.session, request.cl_ord_id, RequestOutcome::Lost);
            } else {
                self.send(session, ExchangeRequest { kind: RequestKind::Status, ..request });
            }
        }
    }

    /// Handles the outcomes of requests.
    fn handle_application(&mut self, message: &Message<'_>) {
        let get = |tag| message.get(tag).unwrap_or_default();
        let reason = || String::from_utf8_lossy(get(tags::TEXT)).into_owned();
        let kind = message.msg_type();
        if self.handle_ledger_message(message) {
            return;
        }
        if kind == msg_type::EXECUTION_REPORT.as_bytes() && get(tags::EXEC_ID).starts_with(b"G") {
            let retryable = get(tags::ORD_REJ_REASON) == b"0";
            self.gateway_rejected(get(tags::CL_ORD_ID), reason(), retryable, Duration::ZERO);
        } else if kind == msg_type::EXECUTION_REPORT.as_bytes() {
            self.handle_report(message);
        } else if kind == msg_type::ORDER_CANCEL_REJECT.as_bytes() && !self.handle_engine_reject(message) {
            let retryable = get(tags::CXL_REJ_REASON) == b"2";
            self.gateway_rejected(get(tags::CL_ORD_ID), reason(), retryable, EVENT_COMES_WITHIN);
        } else if kind == msg_type::ORDER_MASS_CANCEL_REPORT.as_bytes() {
            match message.u64(tags::TOTAL_AFFECTED_ORDERS).map(u32::try_from) {
                Ok(Ok(orders)) => self.handle_mass_cancel(message, orders),
                _ => self.gateway_rejected(get(tags::CL_ORD_ID), reason(), false, EVENT_COMES_WITHIN),
            }
        } else if kind == msg_type::BUSINESS_MESSAGE_REJECT.as_bytes()
            // A rejected status request says nothing about the order.
            && get(tags::REF_MSG_TYPE) != msg_type::ORDER_STATUS_REQUEST.as_bytes()
        {
            let retryable = matches!(get(tags::BUSINESS_REJECT_REASON), TEMPORARY_REJECT_REASON | b"0");
            self.gateway_rejected(get(tags::BUSINESS_REJECT_REF_ID), reason(), retryable, EVENT_COMES_WITHIN);
        }
    }

    /// Handles an ExecutionReport (8) from the engine. A request is resolved on its last report.
    fn handle_report(&mut self, message: &Message<'_>) {
        let Some(report) = read_report(message) else { return };
        self.last_event = self.last_event.max(report.event);
        match message.get(tags::EXEC_TYPE) {
            Some(b"8") => {
                self.handle_engine_reject(message);
                return;
            }
            Some(b"0" | b"5") => self.reporting = cl_ord_id(message).map(|name| (name, report)),
            Some(b"4") if message.get(tags::ORIG_CL_ORD_ID).is_some() => {
                self.reporting = cl_ord_id(message).map(|name| (name, report));
            }
            _ => {
                if let Some((_, known)) = &mut self.reporting
                    && known.order == report.order
                {
                    *known = OrderReport { at: known.at, ..report };
                }
            }
        }
        if message.get(tags::LAST_RPT_REQUESTED) == Some(b"Y")
            && let Some((name, report)) = self.reporting.take()
        {
            self.pending.resolve_reported(self.config.session, name, None, RequestOutcome::Reported(report));
        }
    }

    /// Handles the end of a mass cancel. The reports of the cancelled orders precede it.
    fn handle_mass_cancel(&self, message: &Message<'_>, orders: u32) {
        if let Some(name) = cl_ord_id(message) {
            let outcome = RequestOutcome::CancelledAll { orders, event: self.last_event.next() };
            self.pending.resolve_reported(self.config.session, name, None, outcome);
        }
    }

    /// Resolves a request that the engine rejected, recognising the reason from Text (58). Returns false if
    /// the text is not one of the engine's.
    fn handle_engine_reject(&self, message: &Message<'_>) -> bool {
        let text = message.get(tags::TEXT).and_then(|text| std::str::from_utf8(text).ok());
        let Some((name, reason)) = cl_ord_id(message).zip(text.and_then(fix::reject_texts::reject_reason))
        else {
            return false;
        };
        let order = OrderId(message.u64(tags::ORDER_ID).unwrap_or(0));
        let outcome = RequestOutcome::EngineRejected { reason, order };
        self.pending.resolve_reported(self.config.session, name, None, outcome);
        true
    }

    /// Handles a session-level Reject (3), which identifies the request only by its MsgSeqNum.
    fn handle_reject(&mut self, message: &Message<'_>) {
        let number = message.u64(tags::REF_SEQ_NUM).ok();
        let reason = String::from_utf8_lossy(message.get(tags::TEXT).unwrap_or_default()).into_owned();
        tracing::error!(session = %self.config.comp_id, %reason, "a gateway rejected a request as malformed");
        let Some((_, request)) = self.sent.iter().find(|(sent, _)| Some(*sent) == number) else { return };
        if matches!(request.kind, RequestKind::Ledger(_)) {
            let outcome = LedgerOutcome::GatewayRejected { reason, retryable: false };
            self.ledger.resolve(self.config.session, request.cl_ord_id, outcome);
        } else {
            self.gateway_rejected(request.cl_ord_id.text().as_bytes(), reason, false, Duration::ZERO);
        }
    }

    fn gateway_rejected(&self, name: &[u8], reason: String, retryable: bool, after: Duration) {
        let Ok(name) = ClOrdId::key_of(name) else { return };
        let (session, pending) = (self.config.session, Arc::clone(&self.pending));
        let outcome = RequestOutcome::GatewayRejected { reason, retryable };
        if after.is_zero() {
            return pending.resolve(session, name, outcome);
        }
        tokio::spawn(async move {
            sleep(after).await;
            pending.resolve(session, name, outcome);
        });
    }
}

fn cl_ord_id(message: &Message<'_>) -> Option<ClOrdId> {
    ClOrdId::key_of(message.get(tags::CL_ORD_ID)?).ok()
}

/// Parses the order's state from an ExecutionReport (8). A rejected order has no id, and gets 0.
fn read_report(message: &Message<'_>) -> Option<OrderReport> {
    let number = |tag| message.u64(tag).ok();
    let quantity = |tag| message.get(tag).and_then(units).map(Qty);
    Some(OrderReport {
        order: OrderId(number(tags::ORDER_ID).unwrap_or(0)),
        event: Outbound(number(tags::EXEC_ID)?),
        at: message.timestamp(tags::TRANSACT_TIME).ok()?,
        cancel_reason: None,
        status: match message.get(tags::ORD_STATUS)? {
            b"0" => OrderStatus::New,
            b"1" => OrderStatus::PartiallyFilled,
            b"2" => OrderStatus::Filled,
            b"4" => OrderStatus::Cancelled,
            b"8" => OrderStatus::Rejected,
            b"C" => OrderStatus::Expired,
            _ => return None,
        },
        qty: quantity(tags::ORDER_QTY).unwrap_or_default(),
        filled: quantity(tags::CUM_QTY)?,
        open: quantity(tags::LEAVES_QTY)?,
        average: AveragePrice::Text(String::from_utf8_lossy(message.get(tags::AVG_PX)?).into_owned()),
    })
}

/// Parses a quantity into the instrument's smallest unit. The gateway always writes all decimals, so dropping
/// the point is enough.
fn units(text: &[u8]) -> Option<u64> {
    std::str::from_utf8(text).ok()?.replacen('.', "", 1).parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::sync::{mpsc, watch};

    const SESSION: SessionId = SessionId(3);

    /// Feeds reports to a client with the pending requests `a` and `b`, and returns their outcomes.
    fn reported(reports: &[&str]) -> Vec<Option<RequestOutcome>> {
        let pending = Arc::<PendingRequests>::default();
        let name = |text: &str| ClOrdId::new(text.as_bytes()).expect("short");
        let waiting = ["a", "b"].map(|text| pending.register(SESSION, name(text)).expect("new"));
        let config = SessionConfig {
            session: SESSION,
            comp_id: "WEB1".to_owned(),
            exchange: "X".to_owned(),
            password: None,
            token: String::new().into(),
            is_trusted: false,
            gateways: Vec::new(),
            trust: None,
        };
        let (requests, up) = (mpsc::channel(1).1, watch::channel(false).0);
        let mut client = FixClient::new(config, Clock::start(), requests, Arc::clone(&pending), up);
        let mut fields = fix::FieldTable::new();
        for report in reports {
            let bytes = format!("8=FIX.4.4|9=1|{report}|10=000|").replace('|', "\x01");
            client.handle_application(&fields.parse(bytes.as_bytes()));
        }
        waiting.map(|mut request| request.try_outcome()).into()
    }

    fn report(id: &str, kind: &str, order: u64, filled: u64, more: &str) -> String {
        format!(
            "35=8|37={order}|11={id}|17={}|150={kind}|39=1|38=9|151={}|14={filled}|6=5.00|60=20261224-00:00:00.000{more}",
            70 + filled,
            9 - filled
        )
    }

    #[test]
    fn a_request_is_answered_with_its_last_report() {
        let own_fill = report("a", "F", 50, 4, "");
        let other_order = report("old", "F", 12, 1, "|912=Y");
        let outcomes = reported(&[&report("a", "0", 50, 0, ""), &own_fill]);
        assert_eq!(outcomes, [None, None], "more may follow");
        let outcomes = reported(&[&report("a", "0", 50, 0, ""), &own_fill, &other_order]);
        let [Some(RequestOutcome::Reported(answer)), None] = &outcomes[..] else { panic!("{outcomes:?}") };
        assert_eq!((answer.order, answer.filled, answer.open), (OrderId(50), Qty(4), Qty(5)));
        assert_eq!((answer.event, &answer.average), (Outbound(74), &AveragePrice::Text("5.00".to_owned())));
    }

    #[test]
    fn a_mass_cancel_is_answered_by_its_report() {
        let cancelled = report("old", "4", 12, 1, "");
        let done = "35=r|37=50|11=a|530=7|531=7|533=1|60=20261224-00:00:00.000";
        let expected = RequestOutcome::CancelledAll { orders: 1, event: Outbound(72) };
        assert_eq!(reported(&[&cancelled, done]), [Some(expected), None]);
    }

    #[test]
    fn quantities_are_read_in_the_smallest_unit() {
        assert_eq!(
            [&b"7"[..], b"0.50000000", b"0", b"1.x"].map(units),
            [Some(7), Some(50_000_000), Some(0), None]
        );
    }

    #[test]
    fn reports_of_other_commands_answer_nothing() {
        let by_others = [report("old", "F", 12, 1, ""), report("old", "4", 12, 1, "|912=Y")];
        assert_eq!(reported(&[&by_others[0], &by_others[1]]), [None, None]);
    }

    #[test]
    fn rejects_have_the_reason_of_the_engine() {
        let duplicate = "35=8|37=7|11=b|17=9|150=8|39=0|14=0|151=5|6=0|60=20261224-00:00:00.000|58=ClOrdID(11) was used before in this session: it names order 7";
        let late = "35=9|37=7|11=a|39=2|58=the order is already filled or cancelled";
        let rejected = |reason| Some(RequestOutcome::EngineRejected { reason, order: OrderId(7) });
        use wire::event::RejectReason::{DuplicateClOrdId, TooLate};
        assert_eq!(reported(&[duplicate, late]), [rejected(TooLate), rejected(DuplicateClOrdId)]);
    }
}
