//! The [`Service`] trait that users implement, and the [`Context`] passed to its calls.

use crate::MAX_BODY_BYTES;
use std::io::{self, Read, Write};
use std::time::Duration;
use wire::Nanos;

/// A replicated state machine whose initial state is its `Default` value.
///
/// Every engine calls the service with the same requests in the same order. A request can be executed before
/// it commits, and more than once. The service must therefore be deterministic and free of side effects: no
/// clock except [`Context::now`], no random numbers, no I/O, and no iteration over a `HashMap`.
///
/// A call that panics is rolled back, and its client gets an error.
pub trait Service: Default + Send + 'static {
    /// Identifies the service, so that a different program cannot open its cluster's files. The name must
    /// never change.
    const NAME: &'static str;

    /// The newest version of the service's behaviour, starting at 1. Increment it whenever a change alters
    /// the outcome of a request. Keep the old behaviour for lower values of [`Context::version`], because the
    /// log is replayed after every restart.
    const VERSION: u8 = 1;

    /// Executes a client's request.
    fn request(&mut self, context: &mut Context, body: &[u8]);

    /// Called when a [scheduled](Context::schedule) timer is due.
    fn timer(&mut self, _context: &mut Context, _id: u64) {}

    /// Writes the whole state. Equal states must give equal bytes. This runs in a forked child, so it must
    /// use no lock and no thread.
    fn snapshot(&self, to: &mut impl Write) -> io::Result<()>;

    /// Restores the state that [`Service::snapshot`] wrote, whether in this build or an earlier one.
    fn restore(from: &mut impl Read) -> io::Result<Self>;
}

/// Gives one call of a [`Service`] the current time, and collects the call's effects. Clients see the effects
/// only once the request has committed.
#[derive(Debug, Default)]
pub struct Context {
    now: Nanos,
    version: u8,
    pub(crate) reply: Vec<u8>,
    pub(crate) publications: Vec<Vec<u8>>,
    /// Timer changes in call order: the timer id and its due time, or `None` for a cancellation.
    pub(crate) timers: Vec<(u64, Option<Nanos>)>,
}

impl Context {
    pub(crate) fn begin(&mut self, now: Nanos, version: u8) {
        (self.now, self.version) = (now, version);
        self.reply.clear();
        self.publications.clear();
        self.timers.clear();
    }

    /// The log's current time, measured from the Unix epoch. It moves backwards only on the operator command
    /// `reset-time`, which the simulator also issues.
    #[must_use]
    pub fn now(&self) -> Duration {
        Duration::from_nanos(self.now.0)
    }

    /// The [version](Service::VERSION) that the log has activated.
    #[must_use]
    pub fn version(&self) -> u8 {
        self.version
    }

    /// Sets the reply to the current request. The default reply is empty. A reply set from a timer is
    /// discarded.
    ///
    /// # Panics
    /// If `body` is longer than [`MAX_BODY_BYTES`].
    #[track_caller]
    pub fn reply(&mut self, body: impl AsRef<[u8]>) {
        checked(body.as_ref()).clone_into(&mut self.reply);
    }

    /// Sends a message to all clients that follow the service.
    ///
    /// # Panics
    /// If `body` is longer than [`MAX_BODY_BYTES`].
    #[track_caller]
    pub fn publish(&mut self, body: impl AsRef<[u8]>) {
        self.publications.push(checked(body.as_ref()).to_vec());
    }

    /// Schedules a call to [`Service::timer`] once `after` has elapsed, replacing any timer with the same id.
    /// The timer fires before any request that is sequenced after its due time.
    pub fn schedule(&mut self, id: u64, after: Duration) {
        // Wait at least 1 ns. Otherwise a timer that reschedules itself would starve all requests.
        let after = u64::try_from(after.as_nanos()).unwrap_or(u64::MAX).max(1);
        self.timers.push((id, Some(self.now.saturating_add(Nanos(after)))));
    }

    /// Cancels a timer, if there is one with this id.
    pub fn cancel(&mut self, id: u64) {
        self.timers.push((id, None));
    }
}

#[track_caller]
fn checked(body: &[u8]) -> &[u8] {
    assert!(
        body.len() <= MAX_BODY_BYTES,
        "a message of {} bytes is too large: the limit is {MAX_BODY_BYTES}",
        body.len()
    );
    body
}
