//! What a user implements.

use crate::MAX_BODY_BYTES;
use std::io::{self, Read, Write};
use std::time::Duration;
use wire::Nanos;

/// A replicated state machine. It begins as its default.
///
/// Every engine calls it with the same requests in the same order, also before they are committed, and more than once. So it must be
/// deterministic and have no side effects: no clock but [`Context::now`], no random numbers, no I/O, and no iteration over a `HashMap`.
///
/// A call that panics is undone, and its client gets an error.
pub trait Service: Default + Send + 'static {
    /// No other program opens the files of a cluster that runs it. It never changes.
    const NAME: &'static str;

    /// The newest version of its behaviour, from 1. Raise it when a request gets another outcome, and keep the former behaviour for
    /// lower values of [`Context::version`]: the log is executed again after every restart.
    const VERSION: u8 = 1;

    /// Executes a client's request.
    fn request(&mut self, context: &mut Context, body: &[u8]);

    /// A [scheduled](Context::schedule) timer is due.
    fn timer(&mut self, _context: &mut Context, _id: u64) {}

    /// Writes the whole state. Equal states must give equal bytes. This runs in a forked child, so it must use no lock and no thread.
    fn snapshot(&self, to: &mut impl Write) -> io::Result<()>;

    /// The state that [`Service::snapshot`] has written, in this build or an earlier one.
    fn restore(from: &mut impl Read) -> io::Result<Self>;
}

/// The time and the effects of one call of a [`Service`]. Clients see the effects once its request is committed.
#[derive(Debug, Default)]
pub struct Context {
    now: Nanos,
    version: u8,
    pub(crate) reply: Vec<u8>,
    pub(crate) publications: Vec<Vec<u8>>,
    /// The timers that were set or cancelled, in this order.
    pub(crate) timers: Vec<(u64, Option<Nanos>)>,
}

impl Context {
    pub(crate) fn begin(&mut self, now: Nanos, version: u8) {
        (self.now, self.version) = (now, version);
        self.reply.clear();
        self.publications.clear();
        self.timers.clear();
    }

    /// The time of the log, since 1970 (UTC). Only the command `reset-time` takes it back, which the simulator also gives.
    #[must_use]
    pub fn now(&self) -> Duration {
        Duration::from_nanos(self.now.0)
    }

    /// The [version](Service::VERSION) that the log has activated.
    #[must_use]
    pub fn version(&self) -> u8 {
        self.version
    }

    /// Sets the reply to this request, which is empty otherwise. A timer has no client to reply to.
    ///
    /// # Panics
    /// If it has more than [`MAX_BODY_BYTES`].
    #[track_caller]
    pub fn reply(&mut self, body: impl AsRef<[u8]>) {
        checked(body.as_ref()).clone_into(&mut self.reply);
    }

    /// Sends a message to all clients that follow the service.
    ///
    /// # Panics
    /// If it has more than [`MAX_BODY_BYTES`].
    #[track_caller]
    pub fn publish(&mut self, body: impl AsRef<[u8]>) {
        self.publications.push(checked(body.as_ref()).to_vec());
    }

    /// Has [`Service::timer`] called after this time, before any later request. It replaces a timer with the same id.
    pub fn schedule(&mut self, id: u64, after: Duration) {
        // Not at once, or a timer that schedules itself would never let the next request in.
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
