//! Remembers the ids of requests that this node has sent without learning their outcome.
//!
//! Such an attempt may still be on its way. If its retry is turned away before it reaches the engine, the client must
//! not be told that nothing was done. Once the engine answers a later attempt, no earlier one can follow: a session's
//! requests execute in order, and a logon elsewhere shuts out those that the previous gateway still holds.

use exchange_messages::ClOrdId;
use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};
use wire::SessionId;

/// The size of each of the two generations of ids. When the newer one is full, the older one is evicted. That
/// bounds the memory, and is far more than can be in flight.
const GENERATION_LEN: usize = 1 << 17;

type Generations = [BTreeSet<(SessionId, ClOrdId)>; 2];

#[derive(Debug, Default)]
pub(crate) struct Doubts {
    generations: Mutex<Generations>,
    /// Spares the lock while no request is in doubt.
    has_any: AtomicBool,
}

/// A request that is being sent. It is in doubt if this is dropped before its end is known, as when the client leaves.
pub(crate) struct Attempt<'a> {
    doubts: Option<&'a Doubts>,
    key: (SessionId, ClOrdId),
}

impl Doubts {
    pub(crate) fn attempt(&self, owner: SessionId, id: ClOrdId) -> Attempt<'_> {
        Attempt { doubts: Some(self), key: (owner, id) }
    }

    fn lock(&self) -> MutexGuard<'_, Generations> {
        self.generations.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Attempt<'_> {
    /// The engine has answered this attempt.
    pub(crate) fn answered(mut self) {
        if let Some(doubts) = self.doubts.take().filter(|doubts| doubts.has_any.load(Ordering::Acquire)) {
            let mut generations = doubts.lock();
            generations.iter_mut().for_each(|ids| _ = ids.remove(&self.key));
            doubts.has_any.store(generations.iter().any(|ids| !ids.is_empty()), Ordering::Release);
        }
    }

    /// This attempt has not reached the engine. Returns whether an earlier one may still execute.
    pub(crate) fn turned_away(mut self) -> bool {
        self.doubts.take().is_some_and(|doubts| doubts.lock().iter().any(|ids| ids.contains(&self.key)))
    }
}

impl Drop for Attempt<'_> {
    fn drop(&mut self) {
        let Some(doubts) = self.doubts else { return };
        let [newer, older] = &mut *doubts.lock();
        if newer.len() == GENERATION_LEN {
            *older = std::mem::take(newer);
        }
        newer.insert(self.key);
        doubts.has_any.store(true, Ordering::Release);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_retry_that_is_turned_away_is_in_doubt_until_the_engine_answers_one() {
        let (doubts, id) = (Doubts::default(), ClOrdId::new(b"a").expect("short"));
        let attempt = |owner| doubts.attempt(SessionId(owner), id);
        assert!(!attempt(1).turned_away());
        drop(attempt(1));
        assert!(attempt(1).turned_away() && attempt(1).turned_away());
        assert!(!attempt(2).turned_away(), "another owner's id is another request");
        attempt(1).answered();
        assert!(!attempt(1).turned_away());
    }
}
