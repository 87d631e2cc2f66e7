//! The threads that keep a follower's [`Survey`] up to date. Each logger has its own thread, so that a silent
//! logger delays no other's answers.

use crate::{EventPosition, MAX_STALENESS};
use archive::{Contradiction, EventId, Evidence, Hangup, Objection, StateClient, Survey};
use node::Clock;
use seal::Peer;
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError, Weak};
use std::thread::Thread;
use std::time::Duration;
use wire::{Epoch, Nanos};

/// How often each logger is asked for its state.
const INTERVAL: Duration = Duration::from_millis(100);
/// How long a follower that is about to connect waits for the loggers' answers.
const ANSWER_TIMEOUT: Duration = Duration::from_millis(400);

/// A follower's survey with its threads. Clones share both, and the threads end with the last clone.
#[derive(Clone, Debug)]
pub(crate) struct Surveyor(Arc<Shared>);

#[derive(Debug)]
struct Shared {
    clock: Clock,
    state: Mutex<State>,
    has_answer: Condvar,
}

#[derive(Debug)]
struct State {
    survey: Survey,
    loggers: BTreeMap<SocketAddr, Polled>,
    /// The logger that the follower reads, with the epoch in which it was admitted and its connection.
    source: Option<(SocketAddr, Epoch, Hangup)>,
}

/// A logger and the thread that asks it.
#[derive(Debug)]
struct Polled {
    peer: Peer,
    thread: Option<Thread>,
    /// When the last finished request began, and whether it was answered.
    last_request: Option<(Nanos, bool)>,
}

impl Surveyor {
    /// Creates the survey. The threads start when the follower first connects.
    pub(crate) fn new(loggers: &[Peer], evidence: Evidence) -> Self {
        let survey = Survey::new(loggers.iter().map(|logger| logger.address), evidence, MAX_STALENESS);
        let polled = |peer: &Peer| (peer.address, Polled { peer: *peer, thread: None, last_request: None });
        let state = State { survey, loggers: loggers.iter().map(polled).collect(), source: None };
        Self(Arc::new(Shared { clock: Clock::start(), state: Mutex::new(state), has_answer: Condvar::new() }))
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.0.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Requests every logger's state, and decides whether the follower may read `logger`. A cached response from
    /// `logger` is not used, because connecting to one that has frozen since would block for seconds.
    pub(crate) fn admit(&self, logger: SocketAddr) -> Result<Epoch, Objection> {
        let (clock, mut state) = (self.0.clock, self.lock());
        let began = clock.now();
        state.loggers.values_mut().for_each(|polled| self.wake(polled));
        let outcome = |polled: &Polled| Some(polled.last_request.filter(|(at, _)| *at >= began)?.1);
        let is_open = |state: &mut State| {
            let now = clock.now();
            let is_admitted = state.survey.has_majority(now) && state.survey.admit(now, logger).is_ok();
            match state.loggers.get(&logger).and_then(outcome) {
                None => true,
                Some(is_answered) => {
                    is_answered && !is_admitted && state.loggers.values().any(|it| outcome(it).is_none())
                }
            }
        };
        let waited = self.0.has_answer.wait_timeout_while(state, ANSWER_TIMEOUT, is_open);
        let (state, _) = waited.unwrap_or_else(PoisonError::into_inner);
        if state.loggers.get(&logger).and_then(outcome) != Some(true) {
            return Err(Objection::Silent);
        }
        state.survey.admit(clock.now(), logger)
    }

    /// Makes a logger's thread ask at once, and starts the thread if necessary.
    fn wake(&self, polled: &mut Polled) {
        if let Some(thread) = &polled.thread {
            return thread.unpark();
        }
        let (shared, peer) = (Arc::downgrade(&self.0), polled.peer);
        let work = node::health::inherit(move || poll(&shared, peer));
        match std::thread::Builder::new().name("survey".to_owned()).spawn(work) {
            Ok(handle) => polled.thread = Some(handle.thread().clone()),
            Err(error) => tracing::warn!(%error, "cannot start the thread that asks a logger for its state"),
        }
    }

    /// Records the follower's connection. The threads close it when the follower should leave that logger,
    /// since the follower may be blocked in a read.
    pub(crate) fn set_source(&self, source: Option<(SocketAddr, Epoch, Hangup)>) {
        self.lock().source = source;
    }

    /// Whether the follower should go on reading its logger.
    pub(crate) fn keeps_source(&self) -> bool {
        let mut state = self.lock();
        state.check_source(self.0.clock.now());
        state.source.is_some()
    }

    pub(crate) fn handle_applied(&self, position: EventPosition, verified_in: Epoch) {
        let applied = EventId { number: position.outbound, cause: position.cause };
        self.lock().survey.handle_applied(self.0.clock.now(), applied, verified_in);
    }

    /// How long ago the follower was last known to have all committed events.
    pub(crate) fn staleness(&self) -> Option<Nanos> {
        let now = self.0.clock.now();
        self.lock().survey.current_as_of().map(|at| now.since(at))
    }

    /// See [`Survey::contradiction`].
    pub(crate) fn contradiction(&self) -> Option<Contradiction> {
        self.lock().survey.contradiction(self.0.clock.now())
    }

    /// See [`Survey::is_ahead`].
    pub(crate) fn is_ahead(&self) -> bool {
        self.lock().survey.is_ahead(self.0.clock.now())
    }
}

impl State {
    fn check_source(&mut self, now: Nanos) {
        let Self { survey, source, .. } = self;
        if let Some((.., connection)) =
            source.take_if(|(logger, epoch, _)| !survey.keeps(now, *logger, *epoch))
        {
            connection.hang_up();
        }
    }
}

/// Asks one logger for its state until the survey is dropped.
fn poll(shared: &Weak<Shared>, logger: Peer) {
    let mut client = StateClient::new(logger);
    while let Some(clock) = shared.upgrade().map(|shared| shared.clock) {
        let asked_at = clock.now();
        let answer =
            client.ask().inspect_err(|error| tracing::debug!(%error, "a logger does not tell its state"));
        let Some(surveyor) = shared.upgrade().map(Surveyor) else { return };
        let (mut state, now) = (surveyor.lock(), clock.now());
        if let Some(polled) = state.loggers.get_mut(&logger.address) {
            polled.last_request = Some((asked_at, answer.is_ok()));
        }
        if let Ok((answer, age)) = answer {
            state.survey.handle_answer(now, logger.address, asked_at.since(age), answer);
        }
        state.check_source(now);
        drop(state);
        surveyor.0.has_answer.notify_all();
        drop(surveyor);
        std::thread::park_timeout(INTERVAL);
    }
}
