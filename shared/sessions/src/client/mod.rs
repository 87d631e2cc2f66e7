//! The clients of a service. [`Client`] and [`Subscription`] block; they drive the cores [`Requester`] and [`Follower`], which do no
//! I/O and also run in the simulator.

mod blocking;
mod follower;
mod requester;
mod socket;

pub use blocking::{Client, Subscription};
pub use follower::{Cursor, Follower, Publication};
pub use requester::{Requester, Ticket};

use crate::MAX_BODY_BYTES;
use wire::Nanos;

/// Why there is no reply, or no publication. Only after [`Error::Unknown`] may a request have had an effect.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    /// The request has so many bytes.
    #[error("not executed: the request has {0} bytes, and the limit is {MAX_BODY_BYTES}. Split it")]
    TooLarge(usize),
    /// The service has panicked.
    #[error(
        "not executed: the request made the service panic, and was undone. The log of each engine has the message"
    )]
    Panicked,
    /// No gateway has accepted the request in time.
    #[error(
        "not executed: no gateway has accepted the request in time. Check the addresses and the cluster's `status`, and send it again"
    )]
    Unavailable,
    /// The reply has not come in time, or the cluster has evicted it.
    #[error(
        "the request may have been executed, or may still be, but there is no reply. Read the state before you send it again"
    )]
    Unknown,
    /// A gateway cannot serve a subscription.
    #[error("{0}")]
    Refused(String),
    /// A subscription continues after the publication with this number, but the log has none or a different one.
    #[error(
        "cannot continue after publication {0}: a restore has lost it, or it was never published. Discard what you have derived from the publications, and follow again"
    )]
    HistoryLost(u64),
}

/// A client without I/O. Its driver keeps a connection to one gateway.
pub trait ClientCore {
    /// There is a new connection.
    fn handle_connected(&mut self, now: Nanos);

    /// The connection is lost, or given up.
    fn handle_disconnected(&mut self);

    /// Takes received bytes.
    fn handle_bytes(&mut self, now: Nanos, bytes: &[u8]);

    /// Called every few milliseconds. Returns whether to give up the connection for one to the next gateway.
    fn handle_time(&mut self, now: Nanos) -> bool;

    /// The bytes to send. The driver takes them out.
    fn unsent(&mut self) -> &mut Vec<u8>;
}
