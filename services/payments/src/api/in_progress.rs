//! Tracks the idempotency keys of this process's in-flight requests. A second request with the same key is
//! rejected until the first completes.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

type Keys = Arc<Mutex<BTreeSet<(String, String)>>>;

fn lock(keys: &Keys) -> MutexGuard<'_, BTreeSet<(String, String)>> {
    keys.lock().unwrap_or_else(PoisonError::into_inner)
}

/// The (caller, idempotency key) pairs of in-flight requests.
#[derive(Clone, Debug, Default)]
pub(super) struct InProgress(Keys);

/// A guard that marks an idempotency key as in flight until it is dropped.
#[derive(Debug)]
pub(super) struct Begun {
    keys: Keys,
    key: (String, String),
}

impl InProgress {
    /// Begins a request. `None` if one with this key is in progress.
    pub(super) fn begin(&self, caller: &str, key: &str) -> Option<Begun> {
        let key = (caller.to_owned(), key.to_owned());
        let is_first = lock(&self.0).insert(key.clone());
        is_first.then(|| Begun { keys: Arc::clone(&self.0), key })
    }
}

impl Drop for Begun {
    fn drop(&mut self) {
        lock(&self.keys).remove(&self.key);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_key_is_in_use_until_its_request_ends() {
        let requests = InProgress::default();
        let first = requests.begin("shop", "key");
        assert!(first.is_some() && requests.begin("shop", "key").is_none());
        assert!(requests.begin("other", "key").is_some() && requests.begin("shop", "other").is_some());
        drop(first);
        assert!(requests.begin("shop", "key").is_some());
    }
}
