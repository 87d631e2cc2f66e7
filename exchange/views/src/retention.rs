//! The thread that removes history older than the retention periods in `[archive]`.

use crate::history::{LogKey, Retention};
use crate::state::ExchangeState;
use crate::wallet::remove_postings;
use crate::writes::written_logs;
use follower::Progress;
use node::Started;
use std::io;
use std::path::Path;
use std::sync::{Arc, PoisonError, RwLock};
use std::time::Duration;
use store::archived;
use wire::Nanos;

const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Starts the retention thread, if any retention period is configured.
pub(crate) fn start(
    started: &Started,
    state: &Arc<RwLock<ExchangeState>>,
    progress: &Progress,
) -> io::Result<()> {
    let archive = &started.description.archive;
    let store = state.read().unwrap_or_else(PoisonError::into_inner).history.store().cloned();
    let Some(store) = store.filter(|_| archive.history.or(archive.postings).is_some()) else { return Ok(()) };
    let (state, progress, node) = (Arc::clone(state), progress.clone(), started.clone());
    node::retention::start(started, Nanos(0), move |_| {
        if let Some(root) = &node.description.archive.directory {
            archived::link(store.directory(), root, &Path::new(&node.node.name).join("history"))?;
        }
        // Wait until the node has caught up. Before that, its logs may belong to a history that a restore has replaced.
        while !progress.is_current(node.clock.now()) {
            if node.shutdown.requested() {
                return Ok(());
            }
            std::thread::park_timeout(POLL_INTERVAL);
        }
        let has_archive = store.directory().join(archived::ARCHIVE).symlink_metadata().is_ok();
        let removed = remove_expired(&node, &state, has_archive);
        if store.has_garbage() { removed.and(store.sync()) } else { removed }
    })
}

/// Removes expired records from a history that has been rebuilt from the events, before any client can read it.
/// Does nothing if an archive is configured: expired records then stay readable, and the retention thread must copy
/// them to the archive before it removes them.
pub(crate) fn trim_rebuilt(started: &Started, state: &RwLock<ExchangeState>) -> io::Result<()> {
    if started.description.archive.directory.is_none() {
        remove_expired(started, state, false)
    } else {
        Ok(())
    }
}

/// Trims every log. An error in one log does not keep the others from being trimmed.
fn remove_expired(started: &Started, state: &RwLock<ExchangeState>, has_archive: bool) -> io::Result<()> {
    let (archive, now) = (&started.description.archive, started.clock.now());
    let read = || state.read().unwrap_or_else(PoisonError::into_inner);
    let is_transit =
        |account| read().wallet.accounts.name(account).is_some_and(|name| name.cluster().is_some());
    let trim = |(key, file): (LogKey, store::CheckedStream)| {
        let before = now.since(match LogKey::records_of(&file.name)?.retention {
            Retention::History => archive.history?,
            Retention::Postings => archive.postings?,
        });
        Some(match key {
            // Without an archive, the old postings on which later queries depend must first be set aside.
            LogKey::Postings(owner) if !has_archive => {
                let log = read().history.log(key);
                remove_postings(&log, owner, before, &is_transit)
            }
            _ => key.remove_before(&file, before, now),
        })
    };
    let mut result = Ok(());
    for trimmed in written_logs(state).filter_map(trim) {
        result = result.and(trimmed);
    }
    result
}
