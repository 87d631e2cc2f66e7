//! Moves what the state has buffered into its store, and lists what is there. The state's lock is never held during I/O.

use crate::history::LogKey;
use crate::state::ExchangeState;
use std::ops::Bound;
use std::sync::{PoisonError, RwLock};
use store::CheckedStream;

/// The written part of every log, each as it is when the iterator reaches it.
pub(crate) fn written_logs(state: &RwLock<ExchangeState>) -> impl Iterator<Item = (LogKey, CheckedStream)> {
    let read = || state.read().unwrap_or_else(PoisonError::into_inner);
    let key_after =
        move |bound| read().history.logs.range((bound, Bound::Unbounded)).next().map(|(key, _)| *key);
    std::iter::successors(key_after(Bound::Unbounded), move |key| key_after(Bound::Excluded(*key)))
        .filter_map(move |key| Some((key, read().history.stream(key)?)))
}

impl ExchangeState {
    /// Whether [`write_due`] has anything to do.
    pub(crate) fn has_writes_due(&self) -> bool {
        self.history.is_due()
            || self.amendments.has_stale_candles()
            || self.wallet.indexes().iter().any(|index| index.is_due())
    }
}

/// Writes buffered history records and transfer index entries to disk if they are due, without holding the
/// state lock during the writes. Also recomputes the candles that a trade bust or correction has made stale.
pub(crate) fn write_due(state: &RwLock<ExchangeState>) {
    let mut pending = state.read().unwrap_or_else(PoisonError::into_inner).history.pending_writes();
    if !pending.is_empty() {
        let written = pending.iter_mut().try_for_each(|write| write.write());
        let mut state = state.write().unwrap_or_else(PoisonError::into_inner);
        if let Err(error) = written {
            tracing::error!(%error, "the history cannot be written: only the last trades, executions and movements can be asked for until this node is started again");
            return state.stop_using_files();
        }
        pending.iter().for_each(|write| state.history.handle_written(write));
    }
    let read = || state.read().unwrap_or_else(PoisonError::into_inner);
    let runs = read().wallet.indexes().map(|index| index.pending_run());
    for (at, mut run) in runs.into_iter().enumerate().filter_map(|(at, run)| Some((at, run?))) {
        let written = run.write();
        let mut state = state.write().unwrap_or_else(PoisonError::into_inner);
        let index = &mut state.wallet.indexes_mut()[at];
        match written {
            Ok(()) => index.handle_written(run),
            Err(error) => {
                tracing::error!(%error, "the index of transfers cannot be written: only the last ones can be asked for until this node is started again");
                index.stop_using_files();
            }
        }
    }
    let amendments =
        Some(read()).filter(|state| state.amendments.has_stale_candles()).map(|state| state.amend_candles());
    if let Some(amendments) = amendments {
        state.write().unwrap_or_else(PoisonError::into_inner).amendments = amendments;
    }
}
