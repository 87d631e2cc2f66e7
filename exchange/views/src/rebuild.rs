//! Rebuilds history that a node lacks, for example because it started from the loggers' checkpoint. Files
//! that are damaged, or that an earlier release wrote without checksums, are replaced in the same way.
//!
//! A background thread replays all events into a second state, whose logs are a draft in the same store. The
//! replay never overtakes the live state. When both have applied the same events, the live state adopts the
//! rebuilt wallet and the missing logs. Meanwhile the node serves requests as usual, and returns 503 for the
//! history that it lacks.

use crate::state::ExchangeState;
use crate::writes::write_due;
use follower::{EventPosition, FollowError, Follower, View};
use node::{Shutdown, Started};
use orders::Inconsistent;
use std::io;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, RwLock};
use std::time::Duration;
use wire::{Event, Nanos};

/// Once the rebuild is within this many events of the live state, the node pauses applying events to let it
/// catch up.
const NEAR_EVENTS: u64 = 10_000;
/// The longest that the node pauses for the rebuild to catch up. Pauses are at least `PAUSE_INTERVAL` apart.
const MAX_PAUSE: Nanos = Nanos(50 * Nanos::MILLI.0);
const PAUSE_INTERVAL: Nanos = Nanos(500 * Nanos::MILLI.0);
const POLL_INTERVAL: Duration = Duration::from_millis(1);
/// The delay before retrying a failed rebuild. It is retried even if no logger has the early events, because
/// an operator may restore an archive.
const RETRY_INTERVAL: Duration = Duration::from_secs(60);
/// How often the node checks whether a read has found a corrupt history file, which calls for a rebuild.
const CHECK_INTERVAL: Nanos = Nanos::SECOND;

/// Starts a rebuild whenever the history needs one.
pub(crate) struct Rebuilder {
    started: Started,
    limits: market::Limits,
    running: Option<Rebuild>,
    /// The earliest time at which the next rebuild may start.
    due: Nanos,
    /// Whether the history may still have gaps or files without checksums. Checking for them is slow, and
    /// they can only come from the checkpoint loaded at startup. The check is therefore not repeated once it
    /// has found none.
    may_be_incomplete: bool,
}

impl Rebuilder {
    pub(crate) fn new(started: &Started, limits: market::Limits) -> Self {
        Self { started: started.clone(), limits, running: None, due: Nanos(0), may_be_incomplete: true }
    }

    /// Starts or advances a rebuild, and returns whether one has just ended. The thread that applies events
    /// to the live state must call this between events.
    pub(crate) fn poll(&mut self, now: Nanos, state: &RwLock<ExchangeState>) -> bool {
        let read = || state.read().unwrap_or_else(PoisonError::into_inner);
        let after_failure = now.saturating_add(Nanos(RETRY_INTERVAL.as_secs() * Nanos::SECOND.0));
        if self.running.take_if(|rebuild| rebuild.poll(state)).is_some() {
            self.due = if read().needs_rebuild() { after_failure } else { now };
            return true;
        }
        if self.running.is_none() && now >= self.due {
            self.due = now.saturating_add(CHECK_INTERVAL);
            let state = read();
            if self.may_be_incomplete || state.is_damaged() {
                self.running = Rebuild::start(&self.started, &state, &self.limits);
                self.may_be_incomplete = state.needs_rebuild();
                if self.may_be_incomplete {
                    self.due = after_failure;
                }
            }
        }
        false
    }
}

/// State shared between the event thread and the rebuild thread.
#[derive(Debug)]
struct Shared {
    /// The state being rebuilt. `None` once the node has adopted it, or the rebuild has failed.
    state: Mutex<Option<RwLock<ExchangeState>>>,
    /// The last event that the rebuild has applied. It must not pass `limit`, the last event of the live
    /// state.
    reached: AtomicU64,
    limit: AtomicU64,
    /// Whether records older than the retention period have been removed from the rebuilt files. The replay
    /// recreates them, so the live state must not switch to these files before that, or clients would see expired
    /// records again.
    is_trimmed: AtomicBool,
    shutdown: Shutdown,
}

impl Shared {
    fn state(&self) -> MutexGuard<'_, Option<RwLock<ExchangeState>>> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn is_over(&self) -> bool {
        self.shutdown.requested() || self.state().is_none()
    }
}

/// A rebuild in progress.
#[derive(Debug)]
struct Rebuild {
    shared: Arc<Shared>,
    clock: node::Clock,
    paused_at: Nanos,
}

impl Rebuild {
    /// Starts a rebuild if the state needs one. Returns `None` if it does not, if the node stores no history
    /// on disk, or if the rebuild cannot be started.
    fn start(started: &Started, state: &ExchangeState, limits: &market::Limits) -> Option<Self> {
        let draft = state.history.store().filter(|_| state.needs_rebuild())?.draft();
        let why = match (state.lacks_history(), state.is_damaged()) {
            (true, _) => "lacks earlier history",
            (false, true) => "has damaged history",
            (false, false) => "has history without checksums",
        };
        tracing::info!(until = %state.place.outbound, "this node {why}, and fetches it from the loggers");
        let shared = Arc::new(Shared {
            state: Mutex::new(Some(RwLock::new(state.for_rebuild(limits, draft)))),
            reached: AtomicU64::new(0),
            limit: AtomicU64::new(state.place.outbound.0),
            is_trimmed: AtomicBool::new(false),
            shutdown: started.shutdown.clone(),
        });
        let (replay, node) = (Replay(Arc::clone(&shared)), started.clone());
        let work = node::health::inherit(move || replay.run(&node));
        if let Err(error) = std::thread::Builder::new().name("rebuild".to_owned()).spawn(work) {
            tracing::error!(%error, "the earlier history cannot be fetched; this is tried again in a minute");
            return None;
        }
        Some(Self { shared, clock: started.clock, paused_at: Nanos(0) })
    }

    /// Lets the replay advance to the live state's position, and adopts the rebuilt history once the replay
    /// has caught up. Returns whether the rebuild is over, successfully or not.
    fn poll(&mut self, state: &RwLock<ExchangeState>) -> bool {
        let place = state.read().unwrap_or_else(PoisonError::into_inner).place;
        self.shared.limit.store(place.outbound.0, Ordering::Release);
        let lag = || place.outbound.0.saturating_sub(self.shared.reached.load(Ordering::Acquire));
        let now = self.clock.now();
        let is_trimmed = self.shared.is_trimmed.load(Ordering::Acquire);
        if !is_trimmed || lag() > NEAR_EVENTS || now.since(self.paused_at) < PAUSE_INTERVAL {
            return false;
        }
        self.paused_at = now;
        while lag() > 0 {
            if self.shared.reached.load(Ordering::Acquire) == 0 || self.clock.now().since(now) >= MAX_PAUSE {
                return false;
            }
            std::thread::park_timeout(POLL_INTERVAL);
        }
        let Some(rebuilt) = self.shared.state().take() else { return true };
        let rebuilt = rebuilt.into_inner().unwrap_or_else(PoisonError::into_inner);
        let taken = state.write().unwrap_or_else(PoisonError::into_inner).take_history(rebuilt);
        match taken {
            Ok(_former) => tracing::info!(at = %place.outbound, "the history is complete"),
            Err(error) => {
                tracing::error!(%error, "the earlier history cannot be fetched; this is tried again in a minute");
            }
        }
        true
    }
}

/// Replays the events into the state being rebuilt.
struct Replay(Arc<Shared>);

impl Replay {
    fn run(mut self, started: &Started) {
        let mut follower = Follower::of_node(started, EventPosition::default());
        let began_at = self.0.limit.load(Ordering::Acquire);
        while !self.0.is_over() {
            let stepped = match follower.receive(&mut self) {
                Ok(_) => self.write(started, began_at).map_err(|error| error.to_string()),
                Err(FollowError::Gone { next, first }) => {
                    tracing::warn!(%next, %first, "no logger has the early events, so this node keeps its files as they are, and answers 503 for what is lacking or damaged: bring an archive back, or copy the data directory of another web node");
                    std::thread::park_timeout(RETRY_INTERVAL);
                    follower = Follower::of_node(started, follower.position());
                    Ok(())
                }
                Err(error) => Err(error.to_string()),
            };
            if let Err(error) = stepped {
                tracing::error!(%error, "the earlier history cannot be fetched; this is tried again in a minute");
                *self.0.state() = None;
                self.0.reached.store(u64::MAX, Ordering::Release);
                self.0.is_trimmed.store(true, Ordering::Release);
            }
        }
    }

    /// Flushes the rebuilt state's buffers. Once the replay has reached event `began_at`, where the live state was
    /// when the rebuild started, this also removes the expired records.
    fn write(&self, started: &Started, began_at: u64) -> io::Result<()> {
        let Some(state) = &*self.0.state() else { return Ok(()) };
        write_due(state);
        if self.0.reached.load(Ordering::Acquire) >= began_at && !self.0.is_trimmed.load(Ordering::Acquire) {
            crate::retention::trim_rebuilt(started, state)?;
            self.0.is_trimmed.store(true, Ordering::Release);
        }
        Ok(())
    }
}

impl View for Replay {
    type Error = Inconsistent;

    fn handle(&mut self, event: &Event<'_>) -> Result<(), Inconsistent> {
        let number = event.header().outbound.0;
        while number > self.0.limit.load(Ordering::Acquire) {
            if self.0.is_over() {
                return Ok(());
            }
            std::thread::park_timeout(POLL_INTERVAL);
        }
        if let Some(state) = self.0.state().as_mut() {
            state.get_mut().unwrap_or_else(PoisonError::into_inner).apply(event)?;
            self.0.reached.store(number, Ordering::Release);
        }
        Ok(())
    }

    fn reads_compact_events(&self) -> bool {
        true
    }
}

impl ExchangeState {
    pub(crate) fn lacks_history(&self) -> bool {
        self.history.has_gaps()
            || self.wallet.is_partial
            || self.wallet.indexes().iter().any(|index| index.is_incomplete())
    }

    pub(crate) fn is_damaged(&self) -> bool {
        self.history.is_damaged() || self.wallet.indexes().iter().any(|index| index.is_damaged())
    }

    pub(crate) fn needs_rebuild(&self) -> bool {
        self.lacks_history()
            || self.is_damaged()
            || self.history.has_unchecked_files()
            || self.wallet.transfers.has_unchecked_files()
    }

    /// Creates the empty state that a rebuild replays the events into. It records history for the same API
    /// keys and participants as `self`, but writes to `draft`.
    pub(crate) fn for_rebuild(&self, limits: &market::Limits, draft: store::Store) -> Self {
        let (traders, participants) = (self.traders.clone(), self.participants.clone());
        let mut state =
            Self { traders, participants, serves_customers: self.serves_customers, ..Self::new(limits) }
                .with_history(draft);
        state.own_tokens = self.own_tokens.clone();
        // Reuse the hash seed of the live transfer index, so that the rebuilt index files are identical to
        // the originals and earlier checkpoints stay valid.
        state.wallet.set_seed(self.wallet.transfers.seed());
        state.wallet.set_cluster(self.wallet.sent.cluster());
        state
    }

    /// Adopts the wallet and the missing logs from `rebuilt`, which must have replayed all events up to the
    /// same position. Returns the leftover state, so that the caller can drop it after releasing the lock.
    pub(crate) fn take_history(&mut self, mut rebuilt: Self) -> io::Result<Self> {
        if rebuilt.place != self.place {
            return Err(io::Error::other("the loggers have sent the events of another history"));
        }
        rebuilt.amendments = rebuilt.amend_candles();
        let is_whole = rebuilt.history.store().is_some() && !rebuilt.lacks_history();
        let store = self
            .history
            .store()
            .filter(|_| is_whole)
            .ok_or_else(|| io::Error::other("the history cannot be written"))?;
        rebuilt.wallet.indexes_mut().into_iter().for_each(|index| index.move_to(store));
        self.history.fill_from(std::mem::take(&mut rebuilt.history), self.place.outbound);
        std::mem::swap(&mut self.wallet, &mut rebuilt.wallet);
        std::mem::swap(&mut self.amendments, &mut rebuilt.amendments);
        std::mem::swap(&mut self.sessions_with_orders, &mut rebuilt.sessions_with_orders);
        Ok(rebuilt)
    }

    /// Stops reading and writing the history and index files.
    pub(crate) fn stop_using_files(&mut self) {
        self.wallet.indexes_mut().into_iter().for_each(|index| index.stop_using_files());
        self.history.stop_using_files();
    }
}
