//! Snapshots of a feed for consumers that join late. They are sent over TCP, one for each connection, as
//! Nasdaq's GLIMPSE does. A snapshot is taken between two batches of events, at most once a second, and
//! shared by all clients.

use crate::blocks::Blocks;
use crate::soup::{self, Login, LoginReject};
use bus::StreamKind;
use bus::session::SESSION_LEN;
use node::{Clock, Shutdown};
use socket2::SockRef;
use std::io::{self, Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Condvar, Mutex, PoisonError};
use std::thread::JoinHandle;
use std::time::Duration;
use wire::Nanos;

/// The maximum number of concurrent connections.
const MAX_CONNECTIONS: usize = 64;
/// The socket timeout for reading a client's login, and for each write of snapshot data to the client.
const CLIENT_TIMEOUT: Duration = Duration::from_secs(5);
/// The time limit for sending a whole snapshot to one client.
const SNAPSHOT_TIMEOUT: Nanos = Nanos(60 * Nanos::SECOND.0);
/// How often the server checks whether to stop.
const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// The interval between two log lines about the same failure.
const LOG_INTERVAL: Nanos = Nanos(60 * Nanos::SECOND.0);
/// The index, within a session name, of the letter that identifies the feed (order-by-order or depth).
const STREAM_LETTER_INDEX: usize = 3;
/// The size of a write in bytes.
const WRITE_LEN: usize = 1 << 16;

/// The snapshot server.
#[derive(Debug)]
pub struct SnapshotServer {
    listener: TcpListener,
    sources: Arc<[(StreamKind, SnapshotHandover)]>,
    clock: Clock,
}

impl SnapshotServer {
    /// Binds the listening socket. A client whose login leaves the session name blank is served the first
    /// feed in `sources`.
    ///
    /// # Errors
    /// The address is not available.
    pub fn open(
        address: SocketAddr,
        sources: &[(StreamKind, SnapshotHandover)],
        clock: Clock,
    ) -> io::Result<Self> {
        let listener = TcpListener::bind(address)?;
        // On Linux the read timeout also applies to `accept`, which lets the accept loop check for shutdown.
        SockRef::from(&listener).set_read_timeout(Some(POLL_INTERVAL))?;
        Ok(Self { listener, sources: sources.into(), clock })
    }

    /// Accepts clients and sends them snapshots until shutdown is requested.
    ///
    /// # Errors
    /// None: temporary failures are retried.
    pub fn run(&self, shutdown: &Shutdown) -> io::Result<()> {
        let mut open: Vec<JoinHandle<()>> = Vec::new();
        let mut failures = AcceptFailures { clock: self.clock, logged_at: None };
        while !shutdown.requested() {
            let (stream, peer) = match self.listener.accept() {
                Ok(accepted) => accepted,
                Err(error) if matches!(error.kind(), io::ErrorKind::WouldBlock | io::ErrorKind::TimedOut) => {
                    continue;
                }
                Err(error) => {
                    failures.log(&error);
                    std::thread::park_timeout(POLL_INTERVAL);
                    continue;
                }
            };
            open.retain(|thread| !thread.is_finished());
            if open.len() == MAX_CONNECTIONS {
                tracing::warn!(%peer, "{MAX_CONNECTIONS} consumers are receiving a snapshot of the feed; another one is refused");
                continue;
            }
            let (sources, clock) = (Arc::clone(&self.sources), self.clock);
            let served = std::thread::Builder::new().name("snapshot".to_owned()).spawn(move || {
                if let Err(error) = serve(stream, &sources, clock) {
                    tracing::debug!(%peer, %error, "a snapshot of the feed was not sent completely");
                }
            });
            match served {
                Ok(thread) => open.push(thread),
                Err(error) => failures.log(&error),
            }
        }
        Ok(())
    }
}

/// Rate-limits warnings about running out of file descriptors or threads. Such failures are transient and do
/// not stop the feed.
struct AcceptFailures {
    clock: Clock,
    logged_at: Option<Nanos>,
}

impl AcceptFailures {
    /// Logs the failure at most once per `LOG_INTERVAL`.
    fn log(&mut self, error: &io::Error) {
        let now = self.clock.now();
        if self.logged_at.is_none_or(|logged_at| now.since(logged_at) >= LOG_INTERVAL) {
            tracing::warn!(%error, "no snapshot of the feed can be served at the moment; retrying");
            self.logged_at = Some(now);
        }
    }
}

fn serve(mut stream: TcpStream, sources: &[(StreamKind, SnapshotHandover)], clock: Clock) -> io::Result<()> {
    stream.set_read_timeout(Some(CLIENT_TIMEOUT))?;
    stream.set_write_timeout(Some(CLIENT_TIMEOUT))?;
    let login = Login::read(&mut stream)?;
    let mut answer = Vec::new();
    let wanted = login.session.trim_ascii().get(STREAM_LETTER_INDEX);
    let source = sources.iter().find(|(stream, _)| wanted.is_none_or(|letter| *letter == stream.letter()));
    let snapshot = source.and_then(|(_, snapshots)| snapshots.get(clock.now(), CLIENT_TIMEOUT));
    let snapshot = snapshot.filter(|snapshot| login.wants(snapshot.session()));
    let Some(snapshot) = snapshot else {
        soup::write(&mut answer, b'J', &[&[LoginReject::NoSession as u8]]);
        return stream.write_all(&answer);
    };
    soup::write(&mut answer, b'A', &[snapshot.session(), &soup::digits(1)]);
    stream.write_all(&answer)?;
    let until = clock.now().saturating_add(SNAPSHOT_TIMEOUT);
    for chunk in snapshot.packets().chunks(WRITE_LEN) {
        if clock.now() > until {
            return Err(io::ErrorKind::TimedOut.into());
        }
        stream.write_all(chunk)?;
    }
    // Drain input until the client closes. Closing with unread input would reset the connection and discard
    // data in flight.
    stream.shutdown(std::net::Shutdown::Write)?;
    io::copy(&mut stream.take(WRITE_LEN as u64), &mut io::sink()).map(|_| ())
}

/// How long a snapshot is reused. Clients recover the messages published since then through normal
/// retransmission.
const MAX_AGE: Nanos = Nanos::SECOND;

/// A feed's state, encoded as SoupBinTCP packets: the messages that rebuild the current books, followed by
/// the next sequence number.
#[derive(Clone, Debug)]
pub struct Snapshot {
    session: [u8; SESSION_LEN],
    taken: Nanos,
    packets: Vec<u8>,
}

impl Snapshot {
    /// A snapshot from the messages that describe the state before message `next`.
    #[must_use]
    pub fn new(session: [u8; SESSION_LEN], state: &Blocks, next: u64, now: Nanos) -> Self {
        let mut packets = Vec::with_capacity(state.bytes().len() + state.count() as usize + 64);
        state.iter().for_each(|message| soup::write(&mut packets, b'S', &[message]));
        // End of Snapshot, as in Nasdaq's GLIMPSE.
        soup::write(&mut packets, b'S', &[b"G", &soup::digits(next)]);
        soup::write(&mut packets, b'Z', &[]);
        Self { session, taken: now, packets }
    }

    /// The MoldUDP64 session that the snapshot belongs to.
    #[must_use]
    pub fn session(&self) -> &[u8; SESSION_LEN] {
        &self.session
    }

    /// The packets to send after Login Accepted.
    #[must_use]
    pub fn packets(&self) -> &[u8] {
        &self.packets
    }
}

/// Hands snapshots from the publishing thread to the threads that serve them. Clones share its state.
#[derive(Clone, Debug, Default)]
pub struct SnapshotHandover(Arc<HandoverState>);

#[derive(Debug, Default)]
struct HandoverState {
    is_requested: AtomicBool,
    last: Mutex<Option<Arc<Snapshot>>>,
    taken: Condvar,
}

impl SnapshotHandover {
    /// Whether a client waits for a snapshot.
    #[must_use]
    pub fn is_requested(&self) -> bool {
        self.0.is_requested.load(Ordering::Acquire)
    }

    /// Provides a snapshot to all waiting clients.
    pub fn provide(&self, snapshot: Snapshot) {
        let mut last = self.0.last.lock().unwrap_or_else(PoisonError::into_inner);
        *last = Some(Arc::new(snapshot));
        self.0.is_requested.store(false, Ordering::Release);
        self.0.taken.notify_all();
    }

    /// Waits for a snapshot that is recent enough. Returns `None` if the publishing thread provides none
    /// within `timeout`, which happens while the feed is still catching up.
    #[must_use]
    pub fn get(&self, now: Nanos, timeout: Duration) -> Option<Arc<Snapshot>> {
        let old =
            |last: &Option<Arc<Snapshot>>| last.as_ref().is_none_or(|last| now.since(last.taken) >= MAX_AGE);
        let last = self.0.last.lock().unwrap_or_else(PoisonError::into_inner);
        if old(&last) {
            self.0.is_requested.store(true, Ordering::Release);
        }
        let waited = self.0.taken.wait_timeout_while(last, timeout, |last| old(last));
        let (last, _) = waited.unwrap_or_else(PoisonError::into_inner);
        last.clone().filter(|_| !old(&last))
    }
}
