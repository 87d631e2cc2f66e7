//! The [`Service`] trait that users implement, and the [`Context`] passed to its calls.

use crate::protocol::{MAX_BODY_BYTES, MAX_CALLER_BYTES, MAX_REPLY_BYTES};
use crate::revision::Revision;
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

    /// Whether a request may be executed while the cluster is closed: after a restore or an accepted loss, until an
    /// operator opens it. Return true for reads, and for requests that only take something back. The default rejects
    /// every request. No timer fires meanwhile, and [`Context::now`] stands still.
    #[must_use]
    fn accepts_while_closed(_body: &[u8]) -> bool {
        false
    }

    /// Writes the whole state. Equal states must give equal bytes. This runs in a forked child, so it must
    /// use no lock and no thread.
    fn snapshot(&self, to: &mut impl Write) -> io::Result<()>;

    /// Like [`Service::snapshot`], but is also given the active [version](Context::version). Engines call only
    /// this method. Override it to write the former format until a new version is activated, so that engines
    /// with the former build can still read the snapshots during an upgrade.
    fn snapshot_at_version(&self, _version: u8, to: &mut impl Write) -> io::Result<()> {
        self.snapshot(to)
    }

    /// Restores the state that [`Service::snapshot`] wrote, whether in this build or an earlier one. Each new
    /// snapshot is checked with this function in a forked child, so it must use no lock and no thread pool.
    fn restore(from: &mut impl Read) -> io::Result<Self>;
}

/// Gives one call of a [`Service`] the current time, and collects the call's effects. Clients see the effects
/// only once the request has committed.
#[derive(Debug, Default)]
pub struct Context {
    now: Nanos,
    version: u8,
    revision: Revision,
    /// The name of the caller, which is empty if there is none.
    caller: Vec<u8>,
    pub(crate) reply: Vec<u8>,
    pub(crate) publications: Vec<Published>,
    /// Timer changes in call order: the timer id and its due time, or `None` for a cancellation.
    pub(crate) timers: Vec<(u64, Option<Nanos>)>,
}

/// A message that a call has published.
#[derive(Debug)]
pub(crate) struct Published {
    /// The only caller that may read the message. It is empty if all may.
    pub(crate) recipient: Vec<u8>,
    pub(crate) body: Vec<u8>,
}

impl Context {
    pub(crate) fn begin(&mut self, now: Nanos, version: u8, revision: Revision, caller: &[u8]) {
        (self.now, self.version, self.revision) = (now, version, revision);
        caller.clone_into(&mut self.caller);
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

    /// The name of the client that sent the current request, as authenticated by password or certificate. It
    /// is `None` in a timer callback, and if the client's gateway does not authenticate clients.
    #[must_use]
    pub fn caller(&self) -> Option<&str> {
        // Gateways accept only names in UTF-8.
        str::from_utf8(&self.caller).ok().filter(|name| !name.is_empty())
    }

    /// Sets the reply to the current request. The default reply is empty. A reply set from a timer is
    /// discarded.
    ///
    /// # Panics
    /// If `body` is longer than [`MAX_REPLY_BYTES`].
    #[track_caller]
    pub fn reply(&mut self, body: impl AsRef<[u8]>) {
        checked(body.as_ref(), self.revision).clone_into(&mut self.reply);
    }

    /// Sends a message to all clients that follow the service.
    ///
    /// # Panics
    /// If `body` is longer than [`MAX_REPLY_BYTES`].
    #[track_caller]
    pub fn publish(&mut self, body: impl AsRef<[u8]>) {
        let body = checked(body.as_ref(), self.revision).to_vec();
        self.publications.push(Published { recipient: Vec::new(), body });
    }

    /// Sends a message only to the followers that have logged on as `caller`. They need not be connected now.
    ///
    /// # Panics
    /// If `body` is longer than [`MAX_REPLY_BYTES`], or if release 0.3.0 created the cluster and no operator
    /// has run `activate` yet.
    #[track_caller]
    pub fn publish_to(&mut self, caller: &str, body: impl AsRef<[u8]>) {
        assert!(self.revision.has_callers(), "this cluster cannot publish to one caller yet: run `activate`");
        let body = checked(body.as_ref(), self.revision).to_vec();
        // Drop the message if `caller` is empty or too long. No client can log on under such a name, so no
        // one could receive it.
        if (1..=MAX_CALLER_BYTES).contains(&caller.len()) {
            self.publications.push(Published { recipient: caller.into(), body });
        }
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
fn checked(body: &[u8], revision: Revision) -> &[u8] {
    let length = body.len();
    assert!(
        length <= MAX_REPLY_BYTES,
        "a message of {length} bytes is too large: the limit is {MAX_REPLY_BYTES}"
    );
    assert!(
        length <= MAX_BODY_BYTES || revision.has_long_messages(),
        "a message of {length} bytes is too large: the limit is {MAX_BODY_BYTES} until an operator runs `activate`"
    );
    body
}
