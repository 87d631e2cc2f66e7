//! Reads the files of the history again and again, slowly, so that damage is found while the events to repair it still exist.

use crate::history::{CheckedFile, LogKey};
use crate::state::ExchangeState;
use node::Started;
use std::io;
use std::ops::Bound;
use std::sync::{Arc, PoisonError, RwLock};
use std::time::Duration;

/// The `nice` value of the thread.
const NICE: i32 = 15;
/// Bytes that are read at once. A shorter file counts as long as its disk access takes.
const READ_LEN: u64 = 256 << 10;
const MIN_COST: u64 = 16 << 10;
/// Logs that are looked at under one lock of the state.
const LOGS_AT_ONCE: usize = 256;
/// The pause between two passes.
const PAUSE: Duration = Duration::from_secs(60);

/// Starts the thread, unless `log.scrub_rate` is 0.
///
/// # Errors
/// It cannot be started.
pub(crate) fn start(started: &Started, state: Arc<RwLock<ExchangeState>>) -> io::Result<()> {
    let (rate, shutdown) = (started.description.extensions.scrub_rate, started.shutdown.clone());
    let work = node::health::inherit(move || {
        node::process::lower_priority(NICE);
        while rate > 0 && !shutdown.requested() {
            check_all(&state, &mut |bytes| {
                std::thread::park_timeout(Duration::from_secs_f64(bytes.max(MIN_COST) as f64 / rate as f64));
                !shutdown.requested()
            });
            std::thread::park_timeout(PAUSE);
        }
    });
    std::thread::Builder::new().name("scrubber".to_owned()).spawn(work).map(drop)
}

/// One pass. `pace` gets the length of each read, and ends the pass by returning false.
pub(crate) fn check_all(state: &RwLock<ExchangeState>, pace: &mut dyn FnMut(u64) -> bool) {
    let state = || state.read().unwrap_or_else(PoisonError::into_inner);
    let mut check = |file: CheckedFile| {
        let range = file.checked_range();
        range.clone().step_by(READ_LEN as usize).all(|begin| {
            let end = range.end.min(begin + READ_LEN);
            // The read itself reports damage.
            let _ = file.read(begin..end);
            pace(end - begin)
        })
    };
    let index: Vec<_> = state().wallet.transfers.files().cloned().collect();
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
