//! Slowly and repeatedly verifies the history files, so that corruption is found while the events needed to
//! repair it still exist.

use crate::history::{CheckedFile, LogKey};
use crate::state::ExchangeState;
use std::ops::Bound;
use std::sync::{PoisonError, RwLock};

/// Bytes that are read at once.
const READ_LEN: u64 = 256 << 10;
/// The number of logs listed per acquisition of the state lock.
const LOGS_AT_ONCE: usize = 256;

/// Verifies every file once. `pace` is called with the length of each read, and can abort the pass by
/// returning false.
pub(crate) fn check_all(state: &RwLock<ExchangeState>, pace: &mut dyn FnMut(u64) -> bool) {
    let state = || state.read().unwrap_or_else(PoisonError::into_inner);
    let mut check = |file: CheckedFile| {
        let range = file.checked_range();
        range.clone().step_by(READ_LEN as usize).all(|begin| {
            let end = range.end.min(begin + READ_LEN);
            // The result can be ignored, because `read` itself reports corruption.
            pace(end - begin).then(|| file.read(begin..end)).is_some()
        })
    };
    // An index that this node never had in full is being rebuilt. Its missing files are not damaged.
    let index: Vec<_> = (state().wallet.indexes().into_iter().filter(|index| !index.is_incomplete()))
        .flat_map(|index| index.files())
        .cloned()
        .collect();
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
