//! Parses large batches on other threads. A megabyte of JSON can take a fifth of a second, during which the
//! thread for writes would serve nobody's orders.

use exchange_messages::ParticipantId;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError, Weak};
use tokio::sync::Semaphore;

/// Limits how many batches are parsed at once, and shares that capacity between the participants.
#[derive(Debug)]
pub(crate) struct BatchParsers {
    threads: Arc<Semaphore>,
    /// A lock for each participant that has a batch in progress. Only its holder waits for a thread, so a
    /// participant with many batches delays the others by at most one of them.
    turns: Mutex<BTreeMap<ParticipantId, Weak<tokio::sync::Mutex<()>>>>,
}

impl BatchParsers {
    pub(crate) fn new(threads: usize) -> Self {
        Self { threads: Arc::new(Semaphore::new(threads)), turns: Mutex::default() }
    }

    /// Calls `parse` on another thread, once it is the participant's turn.
    pub(crate) async fn run<T: Send + 'static>(
        &self,
        sender: ParticipantId,
        parse: impl FnOnce() -> T + Send + 'static,
    ) -> T {
        let turn = self.turn_of(sender).lock_owned().await;
        let thread = Arc::clone(&self.threads).acquire_owned().await;
        // The task owns both guards, because it keeps running if the client disconnects.
        let parsed = tokio::task::spawn_blocking(move || {
            let _guards = (thread, turn);
            parse()
        });
        match parsed.await.map_err(tokio::task::JoinError::try_into_panic) {
            Ok(parsed) => parsed,
            Err(Ok(panic)) => std::panic::resume_unwind(panic),
            // The task was cancelled because the runtime is shutting down, which also drops this request.
            Err(Err(_)) => std::future::pending().await,
        }
    }

    fn turn_of(&self, sender: ParticipantId) -> Arc<tokio::sync::Mutex<()>> {
        let mut turns = self.turns.lock().unwrap_or_else(PoisonError::into_inner);
        turns.get(&sender).and_then(Weak::upgrade).unwrap_or_else(|| {
            turns.retain(|_, turn| turn.strong_count() > 0);
            let turn = Arc::default();
            turns.insert(sender, Arc::downgrade(&turn));
            turn
        })
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a test may fail by panicking")]
    use super::*;
    use std::sync::mpsc;

    #[tokio::test]
    async fn a_slow_batch_leaves_the_calling_thread_free_and_participants_take_turns() {
        let (parsers, (done, order)) = (BatchParsers::new(1), mpsc::channel());
        let (release, released) = mpsc::channel();
        let quick = |sender, name: &'static str| {
            let done = done.clone();
            parsers.run(ParticipantId(sender), move || done.send(name).unwrap())
        };
        // The first batch ends only after this thread has queued the others.
        futures_util::future::join5(
            parsers.run(ParticipantId(1), move || released.recv().unwrap()),
            quick(1, "second of 1"),
            quick(1, "third of 1"),
            quick(2, "first of 2"),
            async { release.send(()).unwrap() },
        )
        .await;
        assert_eq!(order.try_iter().collect::<Vec<_>>(), ["first of 2", "second of 1", "third of 1"]);
    }
}
