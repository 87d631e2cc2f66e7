//! Fetches the reports that client sessions missed from the loggers' event journals, on a background thread.

use crate::history_client::{ClientError, HistoryClient};
use crate::history_server::MAX_SESSIONS;
use journal::ReportRange;
use seal::Peer;
use std::collections::{BTreeMap, VecDeque};
use std::fmt::Debug;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;
use wire::{NodeId, Outbound, SessionId, prelude};

/// The timeout for connecting to a logger.
const CONNECT_TIMEOUT: Duration = Duration::from_millis(300);
/// The connections are closed after this long without a request. Until then, each logger remembers where the
/// sessions' last ranges ended, and reads on from there.
const KEEP_CONNECTIONS: Duration = Duration::from_secs(2);
/// The delay before a failed request is retried at the next logger.
const RETRY_INTERVAL: Duration = Duration::from_millis(2);
/// One message is logged per this many consecutive failures.
const FAILURES_PER_WARNING: u32 = 1_000;

/// The fetched reports of a session.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FetchedReports {
    /// The request.
    pub wanted: ReportRange,
    /// Whole events, back to back and in order.
    pub events: Vec<u8>,
}

/// A source of missed reports. Its methods do not block.
pub trait ReportSource: Debug + Send {
    /// Sets the loggers that are known to hold the caller's history. No other is asked, and at first none is.
    fn allow_only(&mut self, loggers: Vec<NodeId>);

    /// Requests a range of one session's reports. None of them may be later than event `upto`.
    fn request(&mut self, wanted: ReportRange, upto: Outbound);

    /// The next fetched reports. Their order may differ from that of the requests.
    fn poll(&mut self) -> Option<FetchedReports>;
}

/// A source without reports.
#[derive(Clone, Copy, Debug, Default)]
pub struct NoReportSource;

impl ReportSource for NoReportSource {
    fn allow_only(&mut self, _loggers: Vec<NodeId>) {}

    fn request(&mut self, _wanted: ReportRange, _upto: Outbound) {}

    fn poll(&mut self) -> Option<FetchedReports> {
        None
    }
}

/// The node's non-blocking handle to the thread that fetches reports from the loggers.
#[derive(Debug)]
pub struct ReportFetcher {
    allowed: Arc<Mutex<Vec<NodeId>>>,
    requests: Sender<(ReportRange, Outbound)>,
    found: Receiver<FetchedReports>,
}

impl ReportFetcher {
    /// Starts the thread. It ends when this is dropped.
    ///
    /// # Errors
    /// The thread cannot be started.
    pub fn start(loggers: Vec<(NodeId, Peer)>) -> std::io::Result<Self> {
        let (requests, wanted) = channel();
        let (finds, found) = channel();
        let allowed = Arc::default();
        let thread = ReportThread {
            loggers,
            allowed: Arc::clone(&allowed),
            wanted,
            finds,
            waiting: VecDeque::new(),
            connections: BTreeMap::new(),
        };
        std::thread::Builder::new().name("recall".to_owned()).spawn(move || thread.run())?;
        Ok(Self { allowed, requests, found })
    }
}

impl ReportSource for ReportFetcher {
    fn allow_only(&mut self, loggers: Vec<NodeId>) {
        *self.allowed.lock().unwrap_or_else(PoisonError::into_inner) = loggers;
    }

    fn request(&mut self, wanted: ReportRange, upto: Outbound) {
        // If the fetch thread has exited, the request is never answered.
        let _ = self.requests.send((wanted, upto));
    }

    fn poll(&mut self) -> Option<FetchedReports> {
        self.found.try_recv().ok()
    }
}

/// The state of the background thread that serves a `ReportFetcher`.
struct ReportThread {
    loggers: Vec<(NodeId, Peer)>,
    allowed: Arc<Mutex<Vec<NodeId>>>,
    wanted: Receiver<(ReportRange, Outbound)>,
    finds: Sender<FetchedReports>,
    waiting: VecDeque<(ReportRange, Outbound)>,
    /// The open connections, by index in `loggers`.
    connections: BTreeMap<usize, HistoryClient>,
}

impl ReportThread {
    /// Serves requests until the `ReportFetcher` is dropped. Requests are batched, because thousands of
    /// clients may reconnect at once after a gateway fails.
    fn run(mut self) {
        let (mut logger, mut fruitless) = (0, 0_u32);
        loop {
            if self.waiting.is_empty() {
                let next = self.wanted.recv_timeout(KEEP_CONNECTIONS).or_else(|_| {
                    self.connections.clear();
                    self.wanted.recv()
                });
                let Ok(ask) = next else { return };
                self.waiting.push_back(ask);
            }
            self.waiting.extend(self.wanted.try_iter());
            let batch = self.batch();
            match self.fetch(logger, &batch) {
                Ok(Some(found)) => {
                    fruitless = 0;
                    let found = self.complete(logger, &batch, found);
                    if self.hand_over(&batch, &found).is_err() {
                        return;
                    }
                }
                late_or_gone => {
                    fruitless += 1;
                    if fruitless.is_multiple_of(FAILURES_PER_WARNING) {
                        let (sessions, error) =
                            (batch.len(), late_or_gone.err().map(|error| error.to_string()));
                        tracing::error!(
                            sessions,
                            error,
                            "no logger sends the reports that clients have missed; retrying while they wait"
                        );
                    }
                    self.waiting.extend(batch);
                    logger = (logger + 1) % self.loggers.len().max(1);
                    match self.wanted.recv_timeout(RETRY_INTERVAL) {
                        Ok(ask) => self.waiting.push_back(ask),
                        Err(std::sync::mpsc::RecvTimeoutError::Timeout) => {}
                        Err(std::sync::mpsc::RecvTimeoutError::Disconnected) => return,
                    }
                }
            }
        }
    }

    /// The next requests, at most one for each session.
    fn batch(&mut self) -> Vec<(ReportRange, Outbound)> {
        let mut batch: BTreeMap<SessionId, (ReportRange, Outbound)> = BTreeMap::new();
        let mut later = VecDeque::new();
        for ask in self.waiting.drain(..) {
            if batch.len() == MAX_SESSIONS || batch.contains_key(&ask.0.session) {
                later.push_back(ask);
            } else {
                batch.insert(ask.0.session, ask);
            }
        }
        self.waiting = later;
        batch.into_values().collect()
    }

    fn fetch(
        &mut self,
        logger: usize,
        batch: &[(ReportRange, Outbound)],
    ) -> Result<Option<Vec<u8>>, ClientError> {
        let is_allowed = |id| self.allowed.lock().unwrap_or_else(PoisonError::into_inner).contains(id);
        let Some((_, peer)) = self.loggers.get(logger).filter(|(id, _)| is_allowed(id)) else {
            return Ok(None);
        };
        let upto = batch.iter().map(|(_, upto)| *upto).max().unwrap_or_default();
        let wanted: Vec<ReportRange> = batch.iter().map(|(reports, _)| *reports).collect();
        let kept = self.connections.remove(&logger);
        let mut client = kept.map_or_else(|| HistoryClient::connect(*peer, CONNECT_TIMEOUT), Ok)?;
        let found = client.fetch_reports(upto, &wanted)?;
        self.connections.insert(logger, client);
        Ok(found)
    }

    /// Asks the other loggers if the response of logger `asked` lacks events, and returns the fullest
    /// response. One journal may begin later than the others, or have a damaged event.
    fn complete(&mut self, asked: usize, batch: &[(ReportRange, Outbound)], found: Vec<u8>) -> Vec<u8> {
        let wanted = batch.iter().map(|(range, _)| range.upto.0.saturating_sub(range.behind.0) as usize);
        if events(&found).count() >= wanted.sum() {
            return found;
        }
        // Reports that no logger sends count as lost, so do not rely on a connection that may have ended.
        self.connections.retain(|logger, _| *logger == asked);
        let others = (0..self.loggers.len()).filter(|logger| *logger != asked);
        let responses = others.filter_map(|logger| self.fetch(logger, batch).ok()?);
        responses.fold(found, |best, other| if other.len() > best.len() { other } else { best })
    }

    /// Splits the fetched events by session and sends them to the node. Fails if the `ReportFetcher` was
    /// dropped.
    fn hand_over(&self, batch: &[(ReportRange, Outbound)], found: &[u8]) -> Result<(), ()> {
        let mut of: BTreeMap<SessionId, Vec<u8>> = BTreeMap::new();
        for event in events(found) {
            of.entry(wire::event::addressee(event).0).or_default().extend_from_slice(event);
        }
        for (wanted, _) in batch {
            let events = of.remove(&wanted.session).unwrap_or_default();
            self.finds.send(FetchedReports { wanted: *wanted, events }).map_err(|_| ())?;
        }
        Ok(())
    }
}

/// Splits concatenated events.
fn events(mut bytes: &[u8]) -> impl Iterator<Item = &[u8]> {
    std::iter::from_fn(move || bytes.split_off(..usize::from(prelude::peek(bytes).ok()?.length)))
}
