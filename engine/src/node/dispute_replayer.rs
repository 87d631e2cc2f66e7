//! Drivers for dispute replays: one runs in a background thread, the other advances inline each time it is
//! polled.

use super::HistorySource;
use super::dispute_replay::{DisputeReplay, DisputeReplayer, ReplayRequest, ReplayStep};
use app::{Machine, Replica};
use cluster::ReplayFinding;
use node::Clock;
use std::sync::mpsc::{Receiver, Sender, TryRecvError, channel};
use std::time::Duration;
use wire::{Nanos, Position};

/// The number of frames that are executed between two checks for a new request.
const FRAMES_PER_CHECK: usize = 4_096;
/// How often to poll while waiting for history to arrive.
const POLL_INTERVAL: Duration = Duration::from_micros(500);
/// The time before the log is requested again after a failure.
const RETRY_DELAY: Nanos = Nanos::SECOND;
/// How often to log the replay's progress.
const PROGRESS_INTERVAL: Nanos = Nanos::SECOND;

/// A thread that replays the log. It sleeps and holds no state between requests.
#[derive(Debug)]
pub struct DisputeReplayThread {
    requests: Sender<Option<ReplayRequest>>,
    findings: Receiver<ReplayFinding>,
    number: u64,
}

impl DisputeReplayThread {
    /// Starts the thread, which calls `open` to get a history source for each request. The thread exits when
    /// the returned handle is dropped.
    ///
    /// # Errors
    /// The thread cannot be started.
    pub fn start<M: Machine, P: HistorySource<Replica<M>>>(
        open: impl FnMut() -> std::io::Result<P> + Send + 'static,
        config: M::Config,
    ) -> std::io::Result<Self> {
        let (requests, received) = channel();
        let (found, findings) = channel();
        let worker = ReplayWorker::<M, _> { requests: received, found, open, config, clock: Clock::start() };
        std::thread::Builder::new().name("inquiry".to_owned()).spawn(move || worker.work())?;
        Ok(Self { requests, findings, number: 0 })
    }
}

impl DisputeReplayer for DisputeReplayThread {
    fn begin(&mut self, request: ReplayRequest) {
        self.number = request.number;
        // Sending fails only if the worker has panicked. `poll` then never returns a finding.
        let _ = self.requests.send(Some(request));
    }

    fn poll(&mut self, _now: Nanos) -> Option<ReplayFinding> {
        self.findings.try_iter().find(|finding| finding.number == self.number)
    }

    fn cancel_replay(&mut self) {
        self.number = 0;
        let _ = self.requests.send(None);
    }
}

/// The state of the background replay thread.
struct ReplayWorker<M: Machine, F> {
    requests: Receiver<Option<ReplayRequest>>,
    found: Sender<ReplayFinding>,
    open: F,
    config: M::Config,
    clock: Clock,
}

impl<M: Machine, P: HistorySource<Replica<M>>, F: FnMut() -> std::io::Result<P>> ReplayWorker<M, F> {
    fn work(mut self) {
        let _span = tracing::info_span!("inquiry").entered();
        while let Ok(mut next) = self.requests.recv() {
            // A new request preempts the replay in progress.
            while let Some(request) = next.take() {
                next = match (self.open)() {
                    Ok(history) => self.replay(history, DisputeReplay::new(request, self.config.clone())),
                    Err(error) => {
                        tracing::error!(%error, "the log cannot be fetched for this dispute: trying again");
                        self.wait().unwrap_or(Some(request))
                    }
                };
            }
        }
    }

    /// Runs a replay until it finishes, is cancelled or is preempted. Returns the preempting request, if any.
    fn replay(&self, mut history: P, mut replay: DisputeReplay<M>) -> Option<ReplayRequest> {
        let mut progress = ProgressLog { logged_at: self.clock.now(), before: replay.position() };
        loop {
            match self.requests.try_recv() {
                Ok(next) => return next,
                Err(TryRecvError::Disconnected) => return None,
                Err(TryRecvError::Empty) => {}
            }
            match replay.advance(&mut history, FRAMES_PER_CHECK) {
                Ok(ReplayStep::Works) => {}
                Ok(ReplayStep::Waits) => std::thread::park_timeout(POLL_INTERVAL),
                Ok(ReplayStep::Found(finding)) => {
                    // Ignore a closed channel: the engine may have shut down.
                    let _ = self.found.send(finding);
                    return None;
                }
                Ok(ReplayStep::Ended) => {
                    tracing::warn!(
                        executed = %replay.position(),
                        upto = %replay.request().at,
                        "the log cannot be fetched up to where two engines differ: trying again"
                    );
                    if let Some(next) = self.wait() {
                        return next;
                    }
                }
                Err(error) => {
                    tracing::error!(%error, "the log cannot be replayed: trying again");
                    if let Some(next) = self.wait() {
                        return next;
                    }
                }
            }
            progress.log(self.clock.now(), &replay);
        }
    }

    /// Sleeps for the retry delay. Returns early with `Some` on a new request (`Some(Some(_))`), or on
    /// cancellation or shutdown (`Some(None)`).
    fn wait(&self) -> Option<Option<ReplayRequest>> {
        use std::sync::mpsc::RecvTimeoutError;
        match self.requests.recv_timeout(Duration::from_nanos(RETRY_DELAY.0)) {
            Ok(next) => Some(next),
            Err(RecvTimeoutError::Timeout) => None,
            Err(RecvTimeoutError::Disconnected) => Some(None),
        }
    }
}

/// Logs the progress of a long replay.
struct ProgressLog {
    logged_at: Nanos,
    before: Position,
}

impl ProgressLog {
    fn log(&mut self, now: Nanos, replay: &DisputeReplay<impl Machine>) {
        if now.since(self.logged_at) < PROGRESS_INTERVAL {
            return;
        }
        let (here, upto) = (replay.position(), replay.request().at);
        let took = now.since(self.logged_at).0.max(1);
        let rate = u128::from(here.seq.0.saturating_sub(self.before.seq.0)) * u128::from(Nanos::SECOND.0)
            / u128::from(took);
        let left = u128::from(upto.seq.0.saturating_sub(here.seq.0));
        let seconds = left.checked_div(rate).map_or("?".to_owned(), |seconds| seconds.to_string());
        tracing::info!(
            dispute = replay.request().number,
            executed = here.seq.0,
            of = upto.seq.0,
            frames_a_second = rate,
            seconds_left = seconds,
            "replaying the log"
        );
        (self.logged_at, self.before) = (now, here);
    }
}

/// Replays a part of the log whenever it is polled, for simulations and tests.
#[derive(Debug)]
pub struct InlineDisputeReplay<M: Machine> {
    history: Box<dyn HistorySource<Replica<M>>>,
    config: M::Config,
    /// The maximum number of frames to execute per poll.
    frames: usize,
    replay: Option<DisputeReplay<M>>,
    /// When to retry after a failure.
    retry_at: Nanos,
}

impl<M: Machine> InlineDisputeReplay<M> {
    /// The time before the log is requested again after a failure.
    const RETRY_DELAY: Nanos = Nanos::from_millis(5);

    /// Creates a replayer that executes at most `frames` frames from `history` per poll.
    #[must_use]
    pub fn new(history: Box<dyn HistorySource<Replica<M>>>, config: M::Config, frames: usize) -> Self {
        Self { history, config, frames, replay: None, retry_at: Nanos(0) }
    }
}

impl<M: Machine> DisputeReplayer for InlineDisputeReplay<M> {
    fn begin(&mut self, request: ReplayRequest) {
        self.replay = Some(DisputeReplay::new(request, self.config.clone()));
    }

    fn poll(&mut self, now: Nanos) -> Option<ReplayFinding> {
        let replay = self.replay.as_mut().filter(|_| now >= self.retry_at)?;
        match replay.advance(&mut *self.history, self.frames) {
            Ok(ReplayStep::Found(finding)) => {
                self.replay = None;
                return Some(finding);
            }
            Ok(ReplayStep::Works | ReplayStep::Waits) => {}
            Ok(ReplayStep::Ended) => {
                tracing::warn!(
                    executed = %replay.position(),
                    "the log cannot be fetched up to where two engines differ: trying again"
                );
                self.retry_at = now.saturating_add(Self::RETRY_DELAY);
            }
            Err(error) => {
                tracing::error!(%error, "the log cannot be replayed: trying again");
                self.retry_at = now.saturating_add(Self::RETRY_DELAY);
            }
        }
        None
    }

    fn cancel_replay(&mut self) {
        self.replay = None;
    }
}
