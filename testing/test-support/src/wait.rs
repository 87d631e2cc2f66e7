//! Waits for conditions. A test never waits for a time in the hope that something has happened by then: on a slow machine it has not.

use std::time::{Duration, Instant};

/// The limit of every wait. It only ends a test that hangs, so it is far above what a busy machine needs.
pub const PATIENCE: Duration = Duration::from_secs(120);

const POLL_INTERVAL: Duration = Duration::from_millis(5);

/// The end of a wait, for loops that [`until`] cannot express, such as asynchronous ones.
#[derive(Clone, Copy, Debug)]
pub struct Deadline(Instant);

#[expect(clippy::disallowed_methods, reason = "a test's watchdog is no core")]
impl Deadline {
    /// [`PATIENCE`] from now.
    #[must_use]
    pub fn start() -> Self {
        Self(Instant::now() + PATIENCE)
    }

    /// Whether the wait may continue.
    #[must_use]
    pub fn is_ahead(self) -> bool {
        Instant::now() < self.0
    }
}

/// Polls until `find` has a result.
///
/// # Panics
/// There is none within [`PATIENCE`].
#[track_caller]
pub fn found<T>(what: &str, mut find: impl FnMut() -> Option<T>) -> T {
    let deadline = Deadline::start();
    loop {
        // Read before the attempt: a process that was not scheduled for a long time gets another one.
        let may_continue = deadline.is_ahead();
        if let Some(result) = find() {
            return result;
        }
        assert!(may_continue, "timeout after {PATIENCE:?}: {what}");
        std::thread::park_timeout(POLL_INTERVAL);
    }
}

/// Polls until a condition holds.
///
/// # Panics
/// It does not within [`PATIENCE`].
#[track_caller]
pub fn until(what: &str, mut holds: impl FnMut() -> bool) {
    found(what, || holds().then_some(()));
}
