//! Requests with an idempotency key that are being worked at. A second one with the same key is refused until the first
//! has its answer.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

type Keys = Arc<Mutex<BTreeSet<(String, String)>>>;

fn lock(keys: &Keys) -> MutexGuard<'_, BTreeSet<(String, String)>> {
    keys.lock().unwrap_or_else(PoisonError::into_inner)
}

/// The keys in use, each with its caller.
#[derive(Clone, Debug, Default)]
pub(super) struct InProgress(Keys);

/// A request in progress, until it is dropped.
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
