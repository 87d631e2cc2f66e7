//! Lets other nodes detect this process's exit without waiting for a heartbeat timeout. Each of their processes holds
//! an idle TCP connection, which the kernel closes however the process exits.
//!
//! Linux frees a killed process's memory before it closes the process's sockets, which takes tens of
//! milliseconds. The connections therefore belong to a thread with a file table of its own. That table is
//! closed as soon as the thread exits, and the memory is freed only by the last thread to exit. Where the
//! system call is missing or forbidden, or if this thread happens to be the last, the sockets close with all
//! the others. Unlike a gateway's `memory::MemoryKeeper`, this also works when the OOM killer strikes.

#![allow(unsafe_code, reason = "a thread leaves the process's file table")]

use std::collections::VecDeque;
use std::io::{self, ErrorKind, Read};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, channel};
use std::thread::JoinHandle;
use std::time::Duration;

/// How often to accept connections. This can be infrequent, because a connection in the kernel's backlog
/// already signals an exit.
const ACCEPT_INTERVAL: Duration = Duration::from_secs(1);
/// The maximum number of connections kept open, and accepted at a time. A watcher whose connection is
/// evicted reconnects.
const MAX_CONNECTIONS: usize = 256;

/// A handle to the thread that holds the sockets. They are closed when it is dropped.
#[derive(Debug)]
pub(crate) struct ExitSignal {
    stop: Sender<()>,
    thread: Option<JoinHandle<()>>,
}

impl ExitSignal {
    /// Listens on the sequencer's address. On failure, logs a warning and returns `None`.
    pub(crate) fn open(address: SocketAddr) -> Option<Self> {
        let opened = Self::start(address).inspect_err(|error| {
            tracing::warn!(%address, %error, "cannot listen at this TCP port, so the other nodes notice the end of this process only after `timing.failover`: free the port");
        });
        opened.ok()
    }

    fn start(address: SocketAddr) -> io::Result<Self> {
        let ((stop, stopped), (report, listening)) = (channel(), channel());
        let serve = move || {
            // SAFETY: this replaces the calling thread's file table by one with only the three standard
            // streams, and closes nothing for other threads. From here on the thread uses only descriptors
            // that it opens itself, and passes none to another thread. It does not log, and its channels
            // need no descriptors. If the call fails, the thread keeps the shared table.
            unsafe { libc::syscall(libc::SYS_close_range, 3_u32, u32::MAX, libc::CLOSE_RANGE_UNSHARE) };
            // The sends cannot fail, because `start` waits for one of them.
            match node::listen(address) {
                Ok(listener) => {
                    _ = report.send(Ok(()));
                    hold_connections(listener, &stopped);
                }
                Err(error) => _ = report.send(Err(error)),
            }
        };
        let thread = std::thread::Builder::new().name("exit-signal".to_owned()).spawn(serve)?;
        listening.recv().map_err(io::Error::other)??;
        Ok(Self { stop, thread: Some(thread) })
    }
}

impl Drop for ExitSignal {
    fn drop(&mut self) {
        // Wait until the port is free, since the sequencer may be started again in this process. Errors mean
        // that the thread has already ended.
        _ = self.stop.send(());
        _ = self.thread.take().map(JoinHandle::join);
    }
}

/// Accepts new connections and drops closed ones, until `stopped` receives a message.
fn hold_connections(listener: TcpListener, stopped: &Receiver<()>) {
    let mut connections = VecDeque::<TcpStream>::new();
    while stopped.recv_timeout(ACCEPT_INTERVAL) == Err(RecvTimeoutError::Timeout) {
        let accepted = listener.incoming().map_while(Result::ok).take(MAX_CONNECTIONS);
        connections.extend(accepted.filter(|connection| connection.set_nonblocking(true).is_ok()));
        connections.retain_mut(|connection| match connection.read(&mut [0; 256]) {
            Ok(read) => read > 0,
            Err(error) => error.kind() == ErrorKind::WouldBlock,
        });
        connections.drain(..connections.len().saturating_sub(MAX_CONNECTIONS));
    }
    // Close the listener before the connections. A watcher whose connection closes tries to reconnect, and
    // concludes that the sequencer has exited only if that attempt is refused.
    drop(listener);
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::Write;

    #[test]
    fn the_thread_keeps_no_other_descriptor_open_and_closes_its_own_when_dropped() {
        let (mut reader, mut writer) = io::pipe().unwrap();
        let address = SocketAddr::from(([127, 0, 0, 1], test_support::ports::free_port()));
        let signal = ExitSignal::open(address).unwrap();
        assert!(ExitSignal::open(address).is_none(), "the port is in use");
        writer.write_all(b"still open").unwrap();
        drop(writer);
        assert_eq!(io::read_to_string(&mut reader).unwrap(), "still open");

        let mut connection = TcpStream::connect(address).unwrap();
        drop(signal);
        assert!(!connection.read(&mut [0]).is_ok_and(|read| read > 0));
        assert_eq!(TcpStream::connect(address).unwrap_err().kind(), ErrorKind::ConnectionRefused);
    }
}
