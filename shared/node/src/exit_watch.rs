//! Detects a sequencer's exit immediately, using an idle TCP connection. The process has exited if its host
//! closes that connection and then refuses a new one.
//!
//! A frozen or unreachable host does neither, and a refusal from a port that was never open proves nothing.
//! The heartbeat timeout covers those cases.

use crate::Clock;
use bus::readiness;
use std::io::{self, ErrorKind, Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::os::fd::{AsRawFd, RawFd};
use std::os::unix::net::UnixDatagram;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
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

/// The watchers of this process. Its nodes share them, so that each sequencer gets one connection per process.
static WATCHERS: Mutex<Vec<Weak<Watcher>>> = Mutex::new(Vec::new());

/// One node's subscription to the exits of some sequencers. A watcher's thread ends soon after its last
/// subscription is dropped.
#[derive(Debug)]
pub(crate) struct ExitWatch {
    /// Receives the node id of each sequencer that exits. A socket can wake the node like any other input.
    exits: UnixDatagram,
    _sender: Arc<UnixDatagram>,
}

impl ExitWatch {
    /// Watches these sequencers.
    pub(crate) fn start(sequencers: impl Iterator<Item = (NodeId, SocketAddr)>) -> io::Result<Self> {
        let (sender, exits) = UnixDatagram::pair()?;
        sender.set_nonblocking(true)?;
        exits.set_nonblocking(true)?;
        let sender = Arc::new(sender);
        let mut watchers = lock(&WATCHERS);
        for (node, address) in sequencers {
            let mut running = watchers.iter().filter_map(Weak::upgrade);
            if let Some(watcher) = running.find(|it| (it.node, it.address) == (node, address)) {
                lock(&watcher.subscribers).push(Arc::downgrade(&sender));
                continue;
            }
            let watcher =
                Arc::new(Watcher { node, address, subscribers: vec![Arc::downgrade(&sender)].into() });
            watchers.push(Arc::downgrade(&watcher));
            std::thread::Builder::new().name("exit-watch".to_owned()).spawn(move || watcher.run())?;
        }
        Ok(Self { exits, _sender: sender })
    }

    pub(crate) fn descriptor(&self) -> RawFd {
        self.exits.as_raw_fd()
    }

    pub(crate) fn may_have_exits(&self) -> bool {
        readiness::may_be_readable(self.descriptor())
    }

    /// Appends the sequencers whose processes have ended since the last call.
    pub(crate) fn receive(&self, exits: &mut Vec<NodeId>) {
        if self.may_have_exits() {
            readiness::mark_drained(self.descriptor());
            let mut node = [0; 2];
            while self.exits.recv(&mut node).is_ok() {
                exits.push(NodeId(u16::from_le_bytes(node)));
            }
        }
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Watches one sequencer, on a thread of its own.
struct Watcher {
    node: NodeId,
    address: SocketAddr,
    subscribers: Mutex<Vec<Weak<UnixDatagram>>>,
}

impl Watcher {
    /// Whether any node still watches this sequencer. If not, the watcher is unregistered, so that no new node
    /// subscribes to a thread that is ending.
    fn is_wanted(&self) -> bool {
        let (mut watchers, mut subscribers) = (lock(&WATCHERS), lock(&self.subscribers));
        subscribers.retain(|subscriber| subscriber.strong_count() > 0);
        if subscribers.is_empty() {
            watchers.retain(|watcher| !std::ptr::eq(watcher.as_ptr(), self));
        }
        !subscribers.is_empty()
    }

    fn report_exit(&self) {
        for subscriber in lock(&self.subscribers).iter().filter_map(Weak::upgrade) {
            // A node whose socket is full has stopped running. It will notice the missed heartbeats instead.
            _ = subscriber.send(&self.node.0.to_le_bytes());
        }
    }

    fn run(&self) {
        // An exiting sequencer may still accept a connection and then close it, so reconnect immediately the
        // first few times that a connection closes. If many connections in a row are short-lived, another
        // program owns the port.
        let mut closed_in_a_row = 0;
        let (clock, mut timeout) = (Clock::start(), PROBE_INTERVAL);
        while self.is_wanted() {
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
                    if is_refused && closed_in_a_row > 0 {
                        self.report_exit();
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
        while self.is_wanted()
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
        let watches = [(); 2].map(|()| ExitWatch::start(sequencers.into_iter()).unwrap());
        drop(listener.accept().unwrap());
        let second = listener.accept().unwrap();
        let mut exits = Vec::new();
        watches[0].receive(&mut exits);
        assert_eq!(exits, [], "the process accepts connections");
        drop((listener, second));
        for watch in watches {
            watch.exits.set_nonblocking(false).unwrap();
            watch.exits.set_read_timeout(Some(Duration::from_secs(60))).unwrap();
            let mut node = [0; 2];
            watch.exits.recv(&mut node).unwrap();
            assert_eq!(u16::from_le_bytes(node), 1, "both nodes learn of it through one connection");
        }
    }
}
