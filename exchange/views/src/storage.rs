//! Keeps a node's state on its disk: opens and migrates the store, writes checkpoints, and starts the threads that check,
//! trim and rebuild the history.

use crate::checkpoint::VERSION;
use crate::history::LogKey;
use crate::rebuild::Rebuilder;
use crate::state::{ExchangeState, limits};
use crate::writes::write_due;
use anyhow::Context;
use exchange_messages::ExchangeRules;
use follower::{Checkpoints, EventPosition, Progress, Received};
use node::Started;
use std::io;
use std::sync::{Arc, PoisonError, RwLock, RwLockReadGuard};
use std::thread::JoinHandle;
use store::{Store, migration};
use wire::Nanos;

/// The disk of one node. Only the thread that applies events uses it.
pub struct Storage {
    state: Arc<RwLock<ExchangeState>>,
    store: Option<Store>,
    checkpoints: Checkpoints,
    rebuilder: Rebuilder,
    old_files: OldFiles,
}

/// The history files of release 0.6.0, which a rollback needs.
enum OldFiles {
    Kept,
    Deleting(JoinHandle<io::Result<()>>),
    /// They are deleted, or the next start will try again.
    Done,
}

impl Storage {
    /// Gives an empty `state` its store, and loads a checkpoint into it if there is one. Also returns the position of the
    /// last event that the state then includes.
    ///
    /// # Errors
    /// The history of an earlier release cannot be migrated, or a thread cannot be started.
    pub fn open(
        started: &Started,
        state: &Arc<RwLock<ExchangeState>>,
        progress: &Progress,
    ) -> anyhow::Result<(Self, EventPosition)> {
        let directory = started.description.data_of(&started.node).join("history");
        let (limits, mut checkpoints) = (limits(&started.description), Checkpoints::of(started, VERSION));
        let store = Store::open(&directory).inspect_err(|error| {
            tracing::warn!(directory = %directory.display(), %error, "cannot store history: only the last trades, executions and movements can be queried");
        }).ok();
        let seen = format!(
            "{:?}",
            checkpoints.visible_to_previous_release().iter().map(|event| event.0).collect::<Vec<_>>()
        );
        let import = |store| migration::import(store, &seen, |name| LogKey::records_of(name).is_some());
        let has_old_files = store.as_ref().map_or(Ok(false), import).with_context(|| {
            format!("cannot migrate the history in {}, which needs disk space for a second copy. Nothing is lost: remove the cause, and start again", directory.display())
        })?;
        checkpoints.spare_previous_release(has_old_files);
        let write = || state.write().unwrap_or_else(PoisonError::into_inner);
        store.iter().for_each(|store| write().use_store(store.clone()));
        let position = checkpoints.restore(&mut |from| {
            let mut restored = write().empty_copy(&limits);
            restored.restore(from)?;
            *write() = restored;
            Ok(())
        });
        crate::retention::start(started, state, progress)
            .context("cannot start the thread that removes old history")?;
        let checked = Arc::clone(state);
        follower::start_scrubber(started, move |pace| crate::scrubber::check_all(&checked, pace))
            .context("cannot start the thread that checks the history")?;
        let old_files = if has_old_files { OldFiles::Kept } else { OldFiles::Done };
        let rebuilder = Rebuilder::new(started, limits);
        Ok((Self { state: Arc::clone(state), store, checkpoints, rebuilder, old_files }, position))
    }

    fn state(&self) -> RwLockReadGuard<'_, ExchangeState> {
        self.state.read().unwrap_or_else(PoisonError::into_inner)
    }

    /// Does the work that is due between events. Returns whether a rebuild has just ended, so that readers may find
    /// records that were missing.
    pub fn poll(&mut self, now: Nanos, received: Received) -> bool {
        let is_rebuilt = self.rebuilder.poll(now, &self.state);
        if is_rebuilt {
            // The last checkpoint describes logs that were just replaced.
            self.checkpoints.invalidate();
        }
        if self.state().has_writes_due() {
            write_due(&self.state);
        }
        self.delete_old_files();
        if self.checkpoints.is_due(now, received) {
            let (position, state) = (self.state().place, self.saved_state());
            self.checkpoints.write(now, position, state, self.sync());
        }
        is_rebuilt
    }

    /// Deletes the old files once no rollback is possible. The checkpoints of their release are spared until the last
    /// file is gone, because a change of those checkpoints would make the next start import the remaining files again.
    fn delete_old_files(&mut self) {
        self.old_files = match (std::mem::replace(&mut self.old_files, OldFiles::Done), &self.store) {
            (OldFiles::Kept, Some(store)) if self.state().rules.has_journal_of_balances() => {
                let store = store.clone();
                OldFiles::Deleting(std::thread::spawn(move || migration::remove_files(&store)))
            }
            (OldFiles::Deleting(thread), _) if thread.is_finished() => {
                match thread.join().unwrap_or_else(|_| Err(io::Error::other("its thread has panicked"))) {
                    Ok(()) => self.checkpoints.spare_previous_release(false),
                    Err(error) => {
                        tracing::warn!(%error, "the history files of the previous release stay until the next start");
                    }
                }
                OldFiles::Done
            }
            (unchanged, _) => unchanged,
        };
    }

    fn saved_state(&self) -> Vec<u8> {
        let mut bytes = Vec::new();
        self.state().save(&mut bytes);
        bytes
    }

    fn sync(&self) -> impl FnOnce() -> io::Result<()> + use<> {
        let store = self.store.clone();
        move || store.as_ref().map_or(Ok(()), Store::sync)
    }

    /// Writes a final checkpoint at shutdown.
    pub fn close(self) {
        let (position, state, sync) = (self.state().place, self.saved_state(), self.sync());
        self.checkpoints.write_last(position, || state, sync);
    }
}
