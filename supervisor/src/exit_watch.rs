//! Detects a sequencer's exit immediately, using an idle TCP connection. The process has exited if its host
//! closes that connection and then refuses a new one.
//!
//! A frozen or unreachable host does neither, and a refusal from a port that was never open proves nothing.
//! The heartbeat timeout covers those cases.

use node::Clock;
use std::io::{self, ErrorKind, Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::sync::mpsc::{Receiver, Sender, channel};
use std::sync::{Arc, Weak};
use std::time::Duration;
use wire::NodeId;

/// Time between two attempts to connect.
const RETRY_INTERVAL: Duration = Duration::from_millis(200);
/// The connect timeout, and also the interval between keepalive bytes. A keepalive exposes a half-open
/// connection to a host that has rebooted.
const PROBE_INTERVAL: Duration = Duration::from_secs(1);
/// While an exiting sequencer's listening socket closes, about one connection attempt in a hundred is
/// silently dropped instead of refused, which would delay detecting the exit. To limit that delay, a
/// reconnect times out after two round trips plus this margin. A new connection also sends its first
/// keepalive byte after this time.
const SHORT_WAIT: Duration = Duration::from_millis(5);

type Wake = dyn Fn() + Send + Sync;

/// Runs one watcher thread per sequencer. The threads exit soon after this value is dropped.
pub(crate) struct ExitWatch {
    exits: Receiver<NodeId>,
    _wake: Arc<Wake>,
}

impl ExitWatch {
    /// Watches these sequencers, and calls `wake` after each exit.
    pub(crate) fn start(
        sequencers: impl Iterator<Item = (NodeId, SocketAddr)>,
        wake: impl Fn() + Send + Sync + 'static,
    ) -> io::Result<Self> {
        let (sender, exits) = channel();
        let wake: Arc<Wake> = Arc::new(wake);
        for (node, address) in sequencers {
            let watcher = Watcher { node, address, exits: sender.clone(), wake: Arc::downgrade(&wake) };
            std::thread::Builder::new().name("exit-watch".to_owned()).spawn(move || watcher.run())?;
        }
        Ok(Self { exits, _wake: wake })
    }

    /// The sequencers whose processes have ended since the last call.
    pub(crate) fn take(&self) -> impl Iterator<Item = NodeId> {
        self.exits.try_iter()
    }
}

struct Watcher {
    node: NodeId,
    address: SocketAddr,
    exits: Sender<NodeId>,
    wake: Weak<Wake>,
}

impl Watcher {
    fn run(&self) {
        // An exiting sequencer may still accept a connection and then close it, so reconnect immediately the
        // first few times that a connection closes. If many connections in a row are short-lived, another
        // program owns the port.
        let mut closed_in_a_row = 0;
        let (clock, mut timeout) = (Clock::start(), PROBE_INTERVAL);
        while self.wake.strong_count() > 0 {
            let address = seal::names::resolve_to_connect(self.address);
            let began = clock.now();
            match address.and_then(|address| TcpStream::connect_timeout(&address, timeout)) {
                Ok(connection) => {
                    timeout = SHORT_WAIT + 2 * Duration::from_nanos(clock.now().since(began).0);
                    closed_in_a_row = if self.wait_for_end(connection) { 1 } else { closed_in_a_row + 1 };
                    if closed_in_a_row <= 3 {
                        continue;
                    }
                }
                Err(error) if error.kind() == ErrorKind::TimedOut && timeout < PROBE_INTERVAL => {
                    timeout = PROBE_INTERVAL;
                    continue;
                }
                Err(error) => {
                    let is_refused =
                        matches!(error.kind(), ErrorKind::ConnectionRefused | ErrorKind::ConnectionReset);
                    if is_refused && closed_in_a_row > 0 && self.exits.send(self.node).is_ok() {
                        self.wake.upgrade().inspect(|wake| wake());
                    }
                }
            }
            (closed_in_a_row, timeout) = (0, PROBE_INTERVAL);
            std::thread::park_timeout(RETRY_INTERVAL);
        }
    }

    /// Blocks until the connection closes, sending keepalive bytes meanwhile. Returns whether it stayed open
    /// for at least one full probe interval.
    fn wait_for_end(&self, mut connection: TcpStream) -> bool {
        let waits = |error: io::Error| matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::Interrupted);
        let mut probes = 0_u64;
        while self.wake.strong_count() > 0
            && connection
                .set_read_timeout(Some(if probes == 0 { SHORT_WAIT } else { PROBE_INTERVAL }))
                .is_ok()
            && connection.read(&mut [0]).is_err_and(waits)
            && connection.write_all(&[0]).is_ok()
        {
            probes += 1;
        }
        probes > 1
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::net::TcpListener;

    #[test]
    fn only_a_closed_connection_with_a_refused_next_one_is_an_exit() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        // Nothing has ever listened at port 1.
        let sequencers =
            [(NodeId(1), listener.local_addr().unwrap()), (NodeId(2), ([127, 0, 0, 1], 1).into())];
        let (woken, wakes) = channel();
        let watch = ExitWatch::start(sequencers.into_iter(), move || _ = woken.send(())).unwrap();
        drop(listener.accept().unwrap());
        let second = listener.accept().unwrap();
        assert_eq!(watch.take().next(), None, "the process accepts connections");
        drop((listener, second));
        wakes.recv_timeout(Duration::from_secs(60)).unwrap();
        assert_eq!(watch.take().collect::<Vec<_>>(), [NodeId(1)]);
    }
}
