//! Reads the files of the history again and again, slowly, so that damage is found while the events to repair it still exist.

use crate::history::{CheckedFile, LogKey};
use crate::state::ExchangeState;
use std::ops::Bound;
use std::sync::{PoisonError, RwLock};

/// Bytes that are read at once.
const READ_LEN: u64 = 256 << 10;
/// Logs that are looked at under one lock of the state.
const LOGS_AT_ONCE: usize = 256;

/// One pass. `pace` gets the length of each read, and ends the pass by returning false.
pub(crate) fn check_all(state: &RwLock<ExchangeState>, pace: &mut dyn FnMut(u64) -> bool) {
    let state = || state.read().unwrap_or_else(PoisonError::into_inner);
    let mut check = |file: CheckedFile| {
        let range = file.checked_range();
        range.clone().step_by(READ_LEN as usize).all(|begin| {
            let end = range.end.min(begin + READ_LEN);
            // The read itself reports damage.
            pace(end - begin).then(|| file.read(begin..end)).is_some()
        })
    };
    let index: Vec<_> =
        state().wallet.indexes().into_iter().flat_map(|index| index.files()).cloned().collect();
    let mut after = Bound::Unbounded;
    loop {
        let keys: Vec<LogKey> = state()
            .history
            .logs
            .range((after, Bound::Unbounded))
            .take(LOGS_AT_ONCE)
            .map(|(key, _)| *key)
            .collect();
        let Some(last) = keys.last() else { break };
        after = Bound::Excluded(*last);
        if !keys.into_iter().filter_map(|key| state().history.file(key)).all(&mut check) {
            return;
        }
    }
    index.into_iter().all(check);
}
