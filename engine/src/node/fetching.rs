//! Fetches snapshots and log frames from the loggers over TCP.

use super::{HistoryRequest, HistorySource};
use app::{Machine, Replica};
use archive::{HistoryClient, SnapshotLoader, SnapshotStore};
use engine_state::snapshots::{self, Unusable};
use seal::Peer;
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use wire::{Outbound, Position, Seq};

/// The timeout for connecting to a logger.
const CONNECT_TIMEOUT: Duration = Duration::from_millis(300);

/// The result of polling a history fetch, such as a snapshot or a frame.
pub type Fetched<'a, M> = archive::Fetched<'a, Replica<M>>;

/// What the fetched history will be used for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FetchPurpose {
    /// To rebuild the engine's live state.
    Restore,
    /// To replay the log into a separate replica and locate a divergence.
    DisputeReplay,
}

/// Fetches snapshots and log frames for an engine in a background thread.
#[derive(Debug)]
pub struct StateFetcher<M> {
    thread: archive::HistoryFetcher<Replica<M>>,
    config_conflict: Arc<OnceLock<String>>,
}

/// Finds a usable snapshot, locally or at a logger, and loads it into a replica.
struct StateLoader<M: Machine> {
    store: SnapshotStore,
    cluster: u64,
    config: M::Config,
    /// The number of snapshots to retain in the local store.
    snapshots_to_retain: usize,
    purpose: FetchPurpose,
    /// Set to the reason if a snapshot conflicts with the configuration, which is fatal for the engine.
    config_conflict: Arc<OnceLock<String>>,
}

impl<M: Machine> StateFetcher<M> {
    /// Starts the fetcher thread, which exits when the returned handle is dropped.
    ///
    /// # Errors
    /// The thread cannot be started.
    pub fn start(
        store: SnapshotStore,
        cluster: u64,
        config: M::Config,
        loggers: Vec<Peer>,
        snapshots_to_retain: usize,
        purpose: FetchPurpose,
    ) -> std::io::Result<Self> {
        let config_conflict = Arc::new(OnceLock::new());
        let loader = StateLoader::<M> {
            store,
            cluster,
            config,
            snapshots_to_retain,
            purpose,
            config_conflict: Arc::clone(&config_conflict),
        };
        let span =
            (purpose == FetchPurpose::DisputeReplay).then(|| tracing::info_span!(parent: None, "inquiry"));
        Ok(Self { thread: archive::HistoryFetcher::start_within(span, loader, loggers)?, config_conflict })
    }
}

impl<M: Machine> HistorySource<Replica<M>> for StateFetcher<M> {
    fn request(&mut self, request: HistoryRequest) {
        self.thread.request(request);
    }

    fn poll(&mut self) -> Fetched<'_, M> {
        self.thread.poll()
    }

    fn advance(&mut self) {
        self.thread.advance();
    }

    fn refusal(&self) -> Option<&str> {
        self.config_conflict.get().map(String::as_str)
    }
}

impl<M: Machine> SnapshotLoader for StateLoader<M> {
    type Snapshot = Replica<M>;

    /// Loads the newest usable snapshot whose position is in the log at or before `upto`.
    fn load_newest(&mut self, loggers: &[Peer], upto: Position) -> Option<(Position, Replica<M>)> {
        for (seq, from) in self.available_snapshots(loggers, upto.seq) {
            match self.load(loggers, upto, seq, from) {
                Ok(replica) => {
                    let at = replica.position();
                    tracing::info!(snapshot = %at, "begun with a snapshot");
                    return Some((at, replica));
                }
                Err(reason) => {
                    tracing::warn!(snapshot = %seq, "not begun with this snapshot: {reason}");
                }
            }
        }
        None
    }
}

impl<M: Machine> StateLoader<M> {
    /// Lists the snapshots at or before `upto`, newest first, each with the logger that holds it (`None` if
    /// local). A local copy sorts before remote copies of the same snapshot.
    fn available_snapshots(&self, loggers: &[Peer], upto: Seq) -> Vec<(Seq, Option<Peer>)> {
        let mut snapshots = Vec::new();
        match self.store.list() {
            Ok(here) => snapshots.extend(here.into_iter().map(|seq| (seq, None))),
            Err(error) => tracing::warn!(%error, "the snapshots of this engine cannot be listed"),
        }
        for logger in loggers {
            match HistoryClient::connect(*logger, CONNECT_TIMEOUT)
                .and_then(|mut client| client.list_snapshots())
            {
                Ok(listed) => {
                    snapshots.extend(listed.iter().map(|entry| (entry.seq, Some(*logger))));
                }
                Err(error) => tracing::debug!(%logger, %error, "this logger lists no snapshots"),
            }
        }
        snapshots.retain(|(seq, _)| *seq <= upto);
        snapshots.sort_by_key(|(seq, from)| (std::cmp::Reverse(*seq), from.is_some()));
        snapshots
    }

    fn load(
        &self,
        loggers: &[Peer],
        upto: Position,
        seq: Seq,
        from: Option<Peer>,
    ) -> Result<Replica<M>, String> {
        if let Some(logger) = from {
            let mut client = HistoryClient::connect(logger, CONNECT_TIMEOUT).map_err(text)?;
            client.fetch_snapshot(seq, &self.store).map_err(text)?;
            let _ = self.store.retire(self.snapshots_to_retain.max(1));
        }
        let info = self.store.head(seq).map_err(text)?.info;
        check_position(loggers, info.position, upto)?;
        if self.purpose == FetchPurpose::Restore {
            check_events_before(loggers, info.outbound)?;
        }
        let snapshot = self.store.read(seq).map_err(text)?;
        snapshots::read(snapshot, &self.config, self.cluster).map_err(|unfit| self.reason(&unfit))
    }

    /// Describes why a snapshot is unusable. If the engine is rebuilding its live state and the snapshot was
    /// written with other capacity limits than this engine's, this also records a fatal error. Replaying the
    /// log under different limits could contradict results that clients have received.
    fn reason(&self, unfit: &Unusable<M>) -> String {
        if self.purpose == FetchPurpose::Restore && matches!(unfit, Unusable::OtherConfig(_)) {
            let _ = self.config_conflict.set(unfit.to_string());
        }
        unfit.to_string()
    }
}

/// Checks that some logger's log contains the snapshot position `at`. An operator's recovery may have dropped
/// that position from the history.
fn check_position(loggers: &[Peer], at: Position, upto: Position) -> Result<(), String> {
    let mut reason = "no logger can check whether its log holds this position".to_owned();
    for logger in loggers {
        let response = HistoryClient::connect(*logger, CONNECT_TIMEOUT)
            .and_then(|mut client| client.fetch_log(at, upto).map(|_frames| ()));
        match response {
            Ok(()) => return Ok(()),
            Err(error) => reason = error.to_string(),
        }
    }
    Err(reason)
}

/// Checks that some logger has synced all events before `next`. An engine restored from the snapshot cannot
/// regenerate those events, so they would otherwise be lost.
fn check_events_before(loggers: &[Peer], next: Outbound) -> Result<(), String> {
    let last_event =
        |logger: &Peer| HistoryClient::connect(*logger, CONNECT_TIMEOUT).ok()?.last_synced_event().ok();
    let most = loggers.iter().filter_map(last_event).max().unwrap_or_default();
    if most.next() >= next {
        return Ok(());
    }
    Err(format!(
        "the next event after it is {next}, and no logger has all events before that: they end at {most}"
    ))
}

fn text(error: impl std::fmt::Display) -> String {
    error.to_string()
}
