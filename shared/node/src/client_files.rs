//! Keeps clients from taking the file descriptors that the nodes of a process need.
//!
//! All nodes of a process share one limit of open files, and a logger that cannot open a file exits. The
//! kernel always hands out the lowest free descriptor. So if every listener closes the connections that get
//! one of the highest descriptors, these stay available to the nodes, and no count has to be shared.

use crate::process::raise_file_limit;
use std::os::fd::AsRawFd;
use std::sync::atomic::{AtomicU64, Ordering};

/// The number of file descriptors that are reserved for the nodes and never given to client connections. For
/// comparison, the five nodes of one host use about 110 in total.
const RESERVED: u64 = 512;
/// The number of file descriptors that a process needs in addition to its client connections. It covers the
/// reserved descriptors and those that the nodes open before any client connects.
pub const NODE_FILES: u64 = 2 * RESERVED;

/// Raises the process's open-file limit to allow for a listener with up to `connections` clients, on top of
/// what earlier calls asked for. Warns if the system's hard limit is too low. `setting` is the configuration
/// key that `connections` comes from.
pub fn provide(connections: usize, setting: &str) {
    static NEEDED: AtomicU64 = AtomicU64::new(NODE_FILES);
    // No system allows more descriptors than this, and the bound keeps the sum from overflowing.
    let connections = (connections as u64).min(u32::MAX.into());
    let needed = NEEDED.fetch_add(connections, Ordering::Relaxed) + connections;
    let limit = raise_file_limit(needed);
    if limit < needed {
        tracing::warn!(
            "this process may open {limit} files, and needs {needed} with all its clients: those that do not fit are \
             rejected. Raise the hard limit (`ulimit -Hn`, or LimitNOFILE= of the service), or lower {setting}"
        );
    }
}

/// Whether a newly accepted client connection got one of the highest file descriptors, which are reserved for
/// the nodes. The caller must then close the connection.
#[must_use]
pub fn is_reserved(socket: &impl AsRawFd) -> bool {
    u64::from(socket.as_raw_fd().unsigned_abs()) >= first_reserved(raise_file_limit(0))
}

/// The lowest file descriptor that is reserved for the nodes, given the open-file limit. At most a quarter of
/// the limit is reserved, so that clients can still connect when the limit is low.
fn first_reserved(limit: u64) -> u64 {
    limit - RESERVED.min(limit / 4)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_highest_descriptors_are_kept_from_clients() {
        assert_eq!([256, 1_024, 65_536].map(first_reserved), [192, 768, 65_024]);
        assert!(is_reserved(&i32::MAX) && !is_reserved(&std::io::stderr()));
    }
}
