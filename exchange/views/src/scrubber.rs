//! Slowly and repeatedly verifies the history files, so that corruption is found while the events needed to
//! repair it still exist.

use crate::state::ExchangeState;
use std::sync::{PoisonError, RwLock};
use store::CheckedStream;

/// Bytes that are read at once.
const READ_LEN: u64 = 256 << 10;

/// Verifies every file once. `pace` is called with the length of each read, and can abort the pass by
/// returning false.
pub(crate) fn check_all(state: &RwLock<ExchangeState>, pace: &mut dyn FnMut(u64) -> bool) {
    let logs = crate::writes::written_logs(state).map(|(_, file)| file);
    let state = || state.read().unwrap_or_else(PoisonError::into_inner);
    let check = |file: CheckedStream| {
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
    logs.chain(index).all(check);
}
