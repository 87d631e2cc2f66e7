//! The thread that removes history older than the retention periods in `[archive]`.

use crate::history::{self, LogKey, Retention};
use crate::state::ExchangeState;
use crate::wallet::remove_postings;
use follower::Progress;
use market::archived;
use node::Started;
use std::io;
use std::path::Path;
use std::sync::{Arc, PoisonError, RwLock};
use std::time::Duration;
use wire::Nanos;

const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Starts the retention thread, if any retention period is configured.
pub(crate) fn start(
    started: &Started,
    state: &Arc<RwLock<ExchangeState>>,
    progress: &Progress,
) -> io::Result<()> {
    let archive = &started.description.archive;
    let (kept_history, kept_postings, root) = (archive.history, archive.postings, archive.directory.clone());
    let directory =
        state.read().unwrap_or_else(PoisonError::into_inner).history.directory().map(Path::to_owned);
    let Some(directory) = directory.filter(|_| kept_history.or(kept_postings).is_some()) else {
        return Ok(());
    };
    let name = Path::new(&started.node.name).join("history");
    let (state, progress, clock, shutdown) =
        (Arc::clone(state), progress.clone(), started.clock, started.shutdown.clone());
    node::retention::start(started, Nanos(0), move |now| {
        if let Some(root) = &root {
            archived::link(&directory, root, &name)?;
        }
        if let Some(kept) = kept_history {
            history::remove_before(&directory, Retention::History, now.since(kept))?;
        }
        let Some(before) = kept_postings.map(|kept| now.since(kept)) else { return Ok(()) };
        // With an archive, postings removed here can still be read from it, so simply remove them all.
        // Without one, `remove_old_postings` below must first save the old postings that later queries depend
        // on.
        if directory.join(archived::ARCHIVE).symlink_metadata().is_ok() {
            return history::remove_before(&directory, Retention::Postings, before);
        }
        // Wait until the node has caught up. Before that, its files may belong to a history that a restore
        // has replaced.
        while !progress.is_current(clock.now()) {
            if shutdown.requested() {
                return Ok(());
            }
            std::thread::park_timeout(POLL_INTERVAL);
        }
        remove_old_postings(&state, before)
    })
}

/// Removes expired records from a history that has been rebuilt from the events, before any client can read it.
/// Does nothing if an archive is configured: expired records then stay readable, and the retention thread must copy
/// them to the archive before it removes them.
pub(crate) fn trim_rebuilt(started: &Started, state: &RwLock<ExchangeState>) -> io::Result<()> {
    let (archive, now) = (&started.description.archive, started.clock.now());
    let directory =
        state.read().unwrap_or_else(PoisonError::into_inner).history.directory().map(Path::to_owned);
    let Some(directory) = directory.filter(|_| archive.directory.is_none()) else { return Ok(()) };
    if let Some(kept) = archive.history {
        history::remove_before(&directory, Retention::History, now.since(kept))?;
    }
    archive.postings.map_or(Ok(()), |kept| remove_old_postings(state, now.since(kept)))
}

/// Removes the postings older than `before` from each participant's history log. An error in one log does not
/// keep the others from being trimmed.
fn remove_old_postings(state: &RwLock<ExchangeState>, before: Nanos) -> io::Result<()> {
    let read = || state.read().unwrap_or_else(PoisonError::into_inner);
    let is_transit =
        |account| read().wallet.accounts.name(account).is_some_and(|name| name.cluster().is_some());
    let owner_of = |key: &LogKey| if let LogKey::Postings(owner) = *key { Some(owner) } else { None };
    let owners: Vec<_> = read().history.logs.keys().filter_map(owner_of).collect();
    let mut result = Ok(());
    for owner in owners {
        let log = read().history.log(LogKey::Postings(owner));
        result = result.and(remove_postings(&log, owner, before, &is_transit));
    }
    result
}
