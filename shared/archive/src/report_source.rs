//! Fetches the reports that client sessions missed from the loggers' event journals, on a background thread.

use crate::history_client::{ClientError, HistoryClient};
use crate::history_server::MAX_SESSIONS;
use journal::ReportRange;
use seal::Peer;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::fmt::Debug;
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, channel};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;
use wire::{NodeId, Outbound, SessionId, prelude};

/// The timeout for connecting to a logger.
const CONNECT_TIMEOUT: Duration = Duration::from_millis(300);
/// The connections are closed after this long without a request. Until then, each logger remembers where the
/// sessions' last ranges ended, and reads on from there.
const KEEP_CONNECTIONS: Duration = Duration::from_secs(2);
/// If a logger has not replied within this time, the next one is asked too.
const PATIENCE: Duration = Duration::from_millis(5);
/// The delay before a logger that could not supply the reports is asked again.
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
    /// Starts the threads. They end when this is dropped.
    ///
    /// # Errors
    /// A thread cannot be started.
    pub fn start(loggers: Vec<(NodeId, Peer)>) -> std::io::Result<Self> {
        let (requests, wanted) = channel();
        let (finds, found) = channel();
        let allowed = Arc::default();
        let (reply, replies) = channel();
        let mut lines = Vec::new();
        for (logger, (id, peer)) in loggers.into_iter().enumerate() {
            let ((batches, asked), reply) = (channel(), reply.clone());
            let serve = move || serve_line(logger, peer, &asked, &reply);
            std::thread::Builder::new().name("recall-line".to_owned()).spawn(serve)?;
            lines.push(LoggerLine { id, batches, is_busy: false });
        }
        let thread = ReportThread {
            lines,
            allowed: Arc::clone(&allowed),
            wanted,
            finds,
            waiting: VecDeque::new(),
            replies,
            preferred: 0,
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
    lines: Vec<LoggerLine>,
    allowed: Arc<Mutex<Vec<NodeId>>>,
    wanted: Receiver<(ReportRange, Outbound)>,
    finds: Sender<FetchedReports>,
    waiting: VecDeque<(ReportRange, Outbound)>,
    replies: Receiver<Reply>,
    /// The logger that has supplied the last batch. It is asked first, because it is known to be alive.
    preferred: usize,
}

/// The handle to a thread that talks to one logger. A frozen logger thus blocks nothing but its own thread.
struct LoggerLine {
    id: NodeId,
    batches: Sender<Arc<Batch>>,
    is_busy: bool,
}

/// Requests with at most one for each session.
type Batch = Vec<(ReportRange, Outbound)>;

struct Reply {
    logger: usize,
    batch: Arc<Batch>,
    /// `None` if the logger's journal does not reach far enough yet.
    events: Result<Option<Vec<u8>>, ClientError>,
}

/// Fetches each batch from one logger, until the `ReportThread` ends.
fn serve_line(logger: usize, peer: Peer, batches: &Receiver<Arc<Batch>>, replies: &Sender<Reply>) {
    let mut connection: Option<HistoryClient> = None;
    loop {
        let next = batches.recv_timeout(KEEP_CONNECTIONS).or_else(|_| {
            connection = None;
            batches.recv()
        });
        let Ok(batch) = next else { return };
        let upto = batch.iter().map(|(_, upto)| *upto).max().unwrap_or_default();
        let wanted: Vec<ReportRange> = batch.iter().map(|(reports, _)| *reports).collect();
        let fetch = |mut client: HistoryClient| Ok((client.fetch_reports(upto, &wanted)?, client));
        // Reports that no logger sends count as lost, so do not rely on a connection that may have ended.
        let kept = connection.take().map(fetch).filter(Result::is_ok);
        let fetched = kept.unwrap_or_else(|| HistoryClient::connect(peer, CONNECT_TIMEOUT).and_then(fetch));
        let events = fetched.map(|(events, client)| {
            connection = Some(client);
            events
        });
        if replies.send(Reply { logger, batch, events }).is_err() {
            return;
        }
    }
}

impl ReportThread {
    /// Serves requests until the `ReportFetcher` is dropped. Requests are batched, because thousands of
    /// clients may reconnect at once after a gateway fails.
    fn run(mut self) {
        loop {
            if self.waiting.is_empty() {
                let Ok(ask) = self.wanted.recv() else { return };
                self.waiting.push_back(ask);
            }
            self.waiting.extend(self.wanted.try_iter());
            let batch = Arc::new(self.batch());
            if self.fetch(&batch).is_none_or(|found| self.hand_over(&batch, &found).is_err()) {
                return;
            }
        }
    }

    /// The next requests, at most one for each session.
    fn batch(&mut self) -> Batch {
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

    /// Asks the loggers in turn, without waiting long for any, until one sends all events. If a response lacks
    /// events, returns the fullest one once every logger has replied: one journal may begin later than the others,
    /// or have a damaged event. Returns `None` if the `ReportFetcher` was dropped.
    fn fetch(&mut self, batch: &Arc<Batch>) -> Option<Vec<u8>> {
        let wanted: usize = batch.iter().map(|(it, _)| it.upto.0.saturating_sub(it.behind.0) as usize).sum();
        let (mut next, mut fruitless, mut last_error) = (self.preferred, 0_u32, None);
        let (mut replied, mut fullest) = (BTreeSet::new(), None::<Vec<u8>>);
        loop {
            let allowed = self.allowed.lock().unwrap_or_else(PoisonError::into_inner).clone();
            let turns = (0..self.lines.len()).map(|turn| (next + turn) % self.lines.len());
            let mut open: Vec<_> = turns.filter(|at| allowed.contains(&self.lines[*at].id)).collect();
            let is_repeat = open.iter().all(|at| replied.contains(at) || self.lines[*at].is_busy);
            open.retain(|at| fullest.is_none() || !replied.contains(at));
            if open.is_empty() && fullest.is_some() {
                return fullest;
            }
            if is_repeat {
                match self.wanted.recv_timeout(RETRY_INTERVAL) {
                    Err(RecvTimeoutError::Disconnected) => return None,
                    ask => self.waiting.extend(ask.ok()),
                }
                fruitless += 1;
                if fruitless.is_multiple_of(FAILURES_PER_WARNING) {
                    let (sessions, error) = (batch.len(), last_error.take());
                    tracing::error!(
                        sessions,
                        error,
                        "no logger sends the reports that clients have missed; retrying while they wait"
                    );
                }
            }
            if let Some(&at) = open.iter().find(|at| !self.lines[**at].is_busy) {
                self.lines[at].is_busy = self.lines[at].batches.send(Arc::clone(batch)).is_ok();
                next = at + 1;
            }
            let Ok(reply) = self.replies.recv_timeout(PATIENCE) else { continue };
            self.lines[reply.logger].is_busy = false;
            if !Arc::ptr_eq(&reply.batch, batch) {
                continue;
            }
            replied.insert(reply.logger);
            match reply.events {
                Ok(Some(found)) if events(&found).count() >= wanted => {
                    self.preferred = reply.logger;
                    return Some(found);
                }
                Ok(found) => fullest = fullest.into_iter().chain(found).max_by_key(Vec::len),
                Err(error) => last_error = Some(error.to_string()),
            }
        }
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
