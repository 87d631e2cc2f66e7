//! Runs a [`Session`] in a tokio task, and provides the [`Client`] handle to it.
//!
//! The task owns the socket and reconnects to the next gateway whenever the connection ends. Handles pass
//! requests to it over one channel, which preserves their order and lets ledger operations from different
//! callers share a batch.

use crate::session::nanos;
use crate::{
    Answer, Config, Connector, Error, OperationResult, Operations, Output, Report, Request, Session, Stream,
};
use exchange_messages::InstrumentId;
use sbe::contracts::{ContractTerms, ContractsRequest, Question, QuestionsRequest};
use sbe::markets::{Market, MarketsRequest};
use sbe::session::{ReferenceData, ReferenceDataRequest};
use std::future::poll_fn;
use std::io;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::{Duration, SystemTime};
use tokio::io::ReadBuf;
use tokio::sync::{mpsc, oneshot, watch};
use tokio::time::{Instant, Sleep, sleep, timeout};
use wire::Nanos;

/// The timeout for connecting, including the TLS handshake.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(1);
/// The backoff after the second connection attempt in a row that did not complete a logon. The first may have gone
/// to the gateway that has just failed.
const RETRY_PAUSE: Duration = Duration::from_millis(100);
/// Rate-limits the warning about failed connection attempts, which repeats after this many failures.
const LOG_EVERY_FAILURES: u32 = 100;
/// The size of the read buffer.
const READ_BYTES: usize = 64 << 10;

type Results = Vec<Result<OperationResult, Error>>;

enum Command {
    Request(Box<Request>, oneshot::Sender<Result<Answer, Error>>),
    Ledger(Operations, oneshot::Sender<Results>),
    Close,
}

enum Ticket {
    Request(oneshot::Sender<Result<Answer, Error>>),
    Ledger(oneshot::Sender<Results>),
}

/// A handle to a session with the exchange. Clones share the session, which ends on [`Client::close`] or when
/// the last clone is dropped.
///
/// Requests are queued in call order as soon as their method returns, even if the future is never awaited.
#[derive(Clone, Debug)]
pub struct Client {
    commands: mpsc::UnboundedSender<Command>,
    is_ready: watch::Receiver<bool>,
    /// Why the client was never started, if so.
    refusal: Option<Arc<str>>,
}

impl Client {
    /// Spawns a task that keeps the session logged on and calls `on_report` for every report. The callback
    /// must not block.
    ///
    /// If a password or token would cross a network unencrypted, nothing connects, and every request fails with
    /// [`Error::NotSent`]. See [`Gateways::with_authority`](crate::Gateways::with_authority).
    ///
    /// # Panics
    /// If called outside a tokio runtime.
    pub fn start(
        config: Config,
        gateways: impl Connector,
        on_report: impl FnMut(Report) + Send + 'static,
    ) -> Self {
        let (commands, inbox) = mpsc::unbounded_channel();
        let (ready, is_ready) = watch::channel(false);
        let has_secret = !config.password.is_empty() || !config.token.is_empty();
        if has_secret && let Some(address) = gateways.exposed_address() {
            let refusal = format!(
                "the password or token would cross the network to {address} unencrypted: connect to the gateways' fix_tls \
                 addresses, with Gateways::with_authority. On a private link, Gateways::allow_unencrypted sends it anyway"
            );
            tracing::error!(session = config.comp_id, "{refusal}");
            return Self { commands, is_ready, refusal: Some(refusal.into()) };
        }
        #[expect(clippy::disallowed_methods, reason = "tokens must differ from those of earlier processes")]
        let since_1970 = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default();
        let driver = Driver {
            comp_id: config.comp_id.clone(),
            session: Session::new(config, nanos(since_1970).0),
            inbox,
            ready,
            on_report,
            is_ending: false,
            began: Instant::now(),
            timer: Box::pin(sleep(Duration::ZERO)),
        };
        tokio::spawn(driver.run(gateways));
        Self { commands, is_ready, refusal: None }
    }

    /// Sends an order, a cancel or another request.
    pub fn request<R: Into<Request>>(
        &self,
        request: R,
    ) -> impl Future<Output = Result<Answer, Error>> + use<R> {
        let (ticket, answer) = oneshot::channel();
        let failure = self.send(Command::Request(Box::new(request.into()), ticket));
        async move { answer.await.unwrap_or(Err(failure)) }
    }

    /// Sends ledger operations and returns one result per operation. Operations from different calls may
    /// share a batch.
    pub fn ledger<I>(&self, operations: I) -> impl Future<Output = Results> + use<I>
    where
        I: IntoIterator,
        Operations: FromIterator<I::Item>,
    {
        self.send_operations(operations.into_iter().collect())
    }

    /// Like [`Client::ledger`], but takes operations that are already collected into [`Operations`].
    pub fn send_operations(&self, operations: Operations) -> impl Future<Output = Results> + use<> {
        let (len, (ticket, results)) = (operations.len(), oneshot::channel());
        let failure = self.send(Command::Ledger(operations, ticket));
        async move { results.await.unwrap_or_else(|_| vec![Err(failure); len]) }
    }

    /// Queues a command. Returns the error to report if the background task exits without a result: once the
    /// command is queued, it may have been sent.
    fn send(&self, command: Command) -> Error {
        match self.commands.send(command) {
            Ok(()) => Error::Unknown,
            Err(_) => Error::NotSent(self.refusal.clone().unwrap_or_else(|| "the client is closed".into())),
        }
    }

    /// All currencies and instruments.
    ///
    /// # Errors
    /// No gateway has answered.
    pub async fn reference_data(&self) -> Result<ReferenceData, Error> {
        let mut all = ReferenceData::default();
        loop {
            let request =
                Request::ReferenceData(ReferenceDataRequest { first_instrument: all.next_instrument });
            let Answer::ReferenceData(page) = self.request(request).await? else {
                return Err(Error::Unknown);
            };
            all.instruments.extend(page.instruments);
            (all.currencies, all.next_instrument) = (page.currencies, page.next_instrument);
            if all.next_instrument == InstrumentId(0) {
                return Ok(all);
            }
        }
    }

    /// The tick table, bands, corridors and currency of each instrument.
    ///
    /// # Errors
    /// No gateway has answered.
    pub async fn markets(&self) -> Result<Vec<Market>, Error> {
        let (mut all, mut request) = (Vec::new(), MarketsRequest::default());
        loop {
            let Answer::Markets(page) = self.request(Request::Markets(request)).await? else {
                return Err(Error::Unknown);
            };
            all.extend(page.markets);
            request.first_instrument = page.next_instrument;
            if page.next_instrument == InstrumentId(0) {
                return Ok(all);
            }
        }
    }

    /// The cap, expiry, state and description of each contract.
    ///
    /// # Errors
    /// No gateway has answered.
    pub async fn contracts(&self) -> Result<Vec<ContractTerms>, Error> {
        let (mut all, mut request) = (Vec::new(), ContractsRequest::default());
        loop {
            let Answer::Contracts(page) = self.request(Request::Contracts(request)).await? else {
                return Err(Error::Unknown);
            };
            all.extend(page.contract_list);
            request.first_instrument = page.next_instrument;
            if page.next_instrument == InstrumentId(0) {
                return Ok(all);
            }
        }
    }

    /// Fetches the prediction-market details of every contract, such as a final price that is announced but not yet paid.
    /// Gateways before 0.7.0 do not support this request.
    ///
    /// # Errors
    /// No gateway has answered.
    pub async fn questions(&self) -> Result<Vec<Question>, Error> {
        let (mut all, mut request) = (Vec::new(), QuestionsRequest::default());
        loop {
            let Answer::Questions(page) = self.request(Request::Questions(request)).await? else {
                return Err(Error::Unknown);
            };
            all.extend(page.question_list);
            request.first_instrument = page.next_instrument;
            if page.next_instrument == InstrumentId(0) {
                return Ok(all);
            }
        }
    }

    /// Whether the session is logged on and has caught up on missed reports. Requests made before then are
    /// queued.
    #[must_use]
    pub fn is_ready(&self) -> bool {
        *self.is_ready.borrow()
    }

    /// Waits for the answers to all requests so far, and logs out.
    pub async fn close(mut self) {
        if self.commands.send(Command::Close).is_ok() {
            // Wait for the task to exit, which drops the sender of this channel.
            while self.is_ready.changed().await.is_ok() {}
        }
    }
}

struct Driver<F> {
    comp_id: String,
    session: Session<Ticket>,
    inbox: mpsc::UnboundedReceiver<Command>,
    ready: watch::Sender<bool>,
    on_report: F,
    /// Whether the inbox is closed and drained, so that no more requests can arrive.
    is_ending: bool,
    began: Instant,
    timer: Pin<Box<Sleep>>,
}

impl<F: FnMut(Report)> Driver<F> {
    async fn run(mut self, gateways: impl Connector) {
        let (mut failures, mut buffer) = (0, vec![0; READ_BYTES]);
        for attempt in 0.. {
            let pause = if failures <= 1 { Duration::ZERO } else { RETRY_PAUSE };
            let connecting = timeout(pause + CONNECT_TIMEOUT, after(pause, gateways.connect(attempt)));
            let why = match self.meanwhile(connecting).await {
                None => return,
                Some(Ok(Ok(mut stream))) => {
                    self.session.connected(self.now());
                    poll_fn(|context| self.poll_connection(context, &mut *stream, &mut buffer))
                        .await
                        .to_string()
                }
                Some(Ok(Err(error))) => error.to_string(),
                Some(Err(_)) => "a gateway does not accept the connection in time".to_owned(),
            };
            self.session.disconnected(&why);
            failures = if self.ready.send_replace(false) { 0 } else { failures + 1 };
            if self.is_done() {
                return;
            }
            if failures % LOG_EVERY_FAILURES <= 1 {
                tracing::warn!(
                    session = self.comp_id,
                    why = self.session.problem(),
                    "not logged on; trying the next gateway"
                );
            }
        }
    }

    fn now(&self) -> Nanos {
        nanos(self.began.elapsed())
    }

    fn is_done(&self) -> bool {
        self.is_ending && self.session.pending() == 0
    }

    /// Awaits `future` while still accepting new requests and timing out overdue ones. Returns `None` if the
    /// client shuts down first.
    async fn meanwhile<T>(&mut self, future: impl Future<Output = T>) -> Option<T> {
        let mut future = pin!(future);
        poll_fn(|context| {
            self.work(context);
            if self.is_done() {
                return Poll::Ready(None);
            }
            self.set_timer(context);
            future.as_mut().poll(context).map(Some)
        })
        .await
    }

    /// Drives a connection until it ends, and returns the reason.
    fn poll_connection(
        &mut self,
        context: &mut Context<'_>,
        stream: &mut dyn Stream,
        buffer: &mut [u8],
    ) -> Poll<io::Error> {
        // Read before checking timeouts. If this process was stalled, responses that arrived in the meantime
        // must not be treated as late.
        let read = self.poll_read(context, stream, buffer);
        self.work(context);
        if self.is_done() {
            self.session.log_out(self.now());
        }
        if self.session.is_ready() && !*self.ready.borrow() {
            tracing::info!(session = self.comp_id, "logged on");
            self.ready.send_replace(true);
        }
        match (read, self.poll_write(context, stream)) {
            (Poll::Ready(Err(error)), _) | (_, Poll::Ready(Err(error))) => Poll::Ready(error),
            _ if self.session.is_closing() => Poll::Ready(io::ErrorKind::ConnectionAborted.into()),
            (read, _) => {
                if read.is_ready() {
                    // More input may be waiting. Yield first, so that tasks that just got their responses can
                    // run.
                    context.waker().wake_by_ref();
                }
                self.set_timer(context);
                Poll::Pending
            }
        }
    }

    fn poll_read(
        &mut self,
        context: &mut Context<'_>,
        stream: &mut dyn Stream,
        buffer: &mut [u8],
    ) -> Poll<io::Result<()>> {
        let mut buffer = ReadBuf::new(buffer);
        ready!(Pin::new(stream).poll_read(context, &mut buffer))?;
        if buffer.filled().is_empty() {
            return Poll::Ready(Err(io::Error::other("the gateway has closed the connection")));
        }
        self.session.handle_bytes(self.now(), buffer.filled());
        Poll::Ready(Ok(()))
    }

    fn poll_write(&mut self, context: &mut Context<'_>, stream: &mut dyn Stream) -> Poll<io::Result<()>> {
        let now = self.now();
        loop {
            let bytes = self.session.transmit(now);
            if bytes.is_empty() {
                self.deliver();
                // The TLS layer may still have buffered output.
                return Pin::new(stream).poll_flush(context);
            }
            match ready!(Pin::new(&mut *stream).poll_write(context, bytes))? {
                0 => return Poll::Ready(Err(io::ErrorKind::WriteZero.into())),
                written => self.session.transmitted(written),
            }
        }
    }

    /// Passes new requests to the session, runs its timeouts, and delivers its responses to the callers.
    fn work(&mut self, context: &mut Context<'_>) {
        let now = self.now();
        while !self.is_ending
            && let Poll::Ready(command) = self.inbox.poll_recv(context)
        {
            match command {
                Some(Command::Request(request, ticket)) => {
                    self.session.request(now, *request, Ticket::Request(ticket));
                }
                Some(Command::Ledger(operations, ticket)) => {
                    self.session.ledger(now, operations, Ticket::Ledger(ticket));
                }
                // Closing the channel still lets the loop drain the requests already queued.
                Some(Command::Close) => self.inbox.close(),
                None => self.is_ending = true,
            }
        }
        self.session.handle_timeout(now);
        self.deliver();
    }

    fn deliver(&mut self) {
        while let Some(output) = self.session.poll() {
            // Ignore send errors: the caller may have dropped its future.
            match output {
                Output::Answer(Ticket::Request(ticket), answer) => _ = ticket.send(answer),
                Output::Results(Ticket::Ledger(ticket), results) => _ = ticket.send(results),
                Output::Report(report) => (self.on_report)(report),
                Output::Answer(..) | Output::Results(..) => {
                    unreachable!("a ticket comes back with the kind of its request")
                }
            }
        }
    }

    /// Arms the timer for the session's next deadline. A running timer is only ever moved earlier, which
    /// avoids a reset per message. If it fires too early, it is simply rearmed.
    fn set_timer(&mut self, context: &mut Context<'_>) {
        let due =
            self.session.next_deadline().and_then(|due| self.began.checked_add(Duration::from_nanos(due.0)));
        let Some(due) = due else { return };
        if due < self.timer.deadline() || self.timer.is_elapsed() {
            self.timer.as_mut().reset(due);
        }
        if self.timer.as_mut().poll(context).is_ready() {
            context.waker().wake_by_ref();
        }
    }
}

async fn after<T>(pause: Duration, future: impl Future<Output = T>) -> T {
    if !pause.is_zero() {
        sleep(pause).await;
    }
    future.await
}
