//! Serves history and snapshots over TCP, and uses the stored snapshots to decide how much of the journals
//! may be archived.

use anyhow::Context;
use archive::{HistoryServer, HistoryServerSettings, JournalEpoch, SnapshotInfo, SnapshotStore, StateSource};
use node::configuration::{Configuration, Retain};
use node::{NodeEntry, Shutdown};
use std::path::Path;
use std::sync::{Arc, Mutex, OnceLock, PoisonError};

/// Passes the oldest retained snapshot to the maintenance thread. Segments that end before it may be
/// archived.
#[derive(Clone, Debug, Default)]
pub(super) struct ArchiveLimit(Arc<Mutex<Option<SnapshotInfo>>>);

impl ArchiveLimit {
    fn set(&self, oldest: Option<SnapshotInfo>) {
        *self.0.lock().unwrap_or_else(PoisonError::into_inner) = oldest;
    }

    /// Takes the limit, if it has been updated since the last call.
    pub(super) fn take(&self) -> Option<SnapshotInfo> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).take()
    }
}

/// The archive limits for the log and the event journal.
#[derive(Clone, Debug, Default)]
pub(super) struct ArchiveLimits {
    pub(super) log: ArchiveLimit,
    pub(super) events: ArchiveLimit,
}

/// Opens the history server at the node's address. The returned archive limits are updated only with
/// `retain = "since-snapshot"`.
pub(super) fn open(
    configuration: &Configuration,
    node: &NodeEntry,
    event_epoch: JournalEpoch,
    state: StateSource,
    last_request: Arc<OnceLock<Arc<archive::LastRequest>>>,
    events_landmarks: Arc<OnceLock<journal::Landmarks>>,
    damage: archive::DamageReports,
) -> anyhow::Result<(HistoryServer, ArchiveLimits)> {
    let data = configuration.data_of(node);
    let (log, snapshots) = (data.join("log"), data.join("snapshots"));
    let keep = configuration.snapshot.keep;
    let store = SnapshotStore::open(&snapshots)?;
    let limits = ArchiveLimits::default();
    let update_limits = {
        let (store, limits, retain) = (store.clone(), limits.clone(), configuration.log.retain);
        move || {
            if retain == Retain::SinceSnapshot {
                let oldest = oldest_retained(&store, keep);
                limits.log.set(oldest);
                limits.events.set(oldest);
            }
        }
    };
    update_limits();
    let settings = HistoryServerSettings {
        cluster: configuration.cluster_id(),
        key: configuration.network.key,
        log: log.clone(),
        events: configuration.keeps_events(node).then(|| data.join("events")),
        events_epoch: event_epoch,
        state,
        last_request,
        events_landmarks,
        store,
        keep,
        damage,
        on_stored: Box::new(move |head| {
            update_limits();
            tracing::info!("snapshot {} kept; {}", head.info.position.seq, seal_summary(&log));
        }),
    };
    let service = HistoryServer::open(configuration.listen_address(node, node.address), settings)
        .with_context(|| {
            format!("cannot listen on TCP at {}, where this logger serves history", node.address)
        })?;
    Ok((service, limits))
}

/// Serves until the shutdown.
pub(super) fn serve(service: HistoryServer, shutdown: &Shutdown) -> anyhow::Result<()> {
    service.run(&|| shutdown.requested()).context("cannot serve history any more")
}

/// Returns the oldest of the newest `keep` snapshots, or `None` if there are fewer. Archiving only before
/// that one leaves fallbacks in case a snapshot is damaged.
fn oldest_retained(store: &SnapshotStore, keep: usize) -> Option<SnapshotInfo> {
    let newest = store.list().ok()?.into_iter().rev();
    newest.filter_map(|seq| store.head(seq).ok()).nth(keep - 1).map(|head| head.info)
}

/// Formats the log's latest chain hash, so that an operator can record it for later verification.
fn seal_summary(log: &Path) -> String {
    match journal::read_seals(log) {
        Ok(seals) => match seals.head() {
            Some(seal) => format!("log sealed up to {}: chain {}", seal.last, seal.chain),
            None => "nothing of the log is sealed yet".to_owned(),
        },
        Err(error) => format!("how far the log is sealed is not known: {error}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use wire::{Digest, Nanos, Outbound, Position, Rules, Seq};

    #[test]
    fn the_log_may_be_archived_before_the_oldest_retained_snapshot() {
        let dir = tempfile::tempdir().unwrap();
        let store = SnapshotStore::open(dir.path()).unwrap();
        let put = |seq| {
            let about = SnapshotInfo {
                cluster: 1,
                machine: 1,
                position: Position { seq: Seq(seq), ..Position::GENESIS },
                rules: Rules(1),
                timestamp: Nanos(0),
                outbound: Outbound(1),
                digest: Digest(0),
            };
            store.begin(about, b"", b"").unwrap().commit().unwrap();
        };
        let oldest = || oldest_retained(&store, 3).map(|oldest| oldest.position.seq.0);
        for (seq, expected) in [(10, None), (20, None), (30, Some(10)), (40, Some(20))] {
            put(seq);
            assert_eq!(oldest(), expected);
        }
        // A snapshot with a damaged head does not count.
        let path = store.path(Seq(40));
        let mut bytes = std::fs::read(&path).unwrap();
        bytes[30] ^= 1;
        std::fs::write(&path, bytes).unwrap();
        assert_eq!(oldest(), Some(10));
    }
}
