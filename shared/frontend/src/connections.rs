//! Accepts, reads, writes and closes the clients' TCP connections.
//!
//! One thread serves all clients, so no operation blocks and each duty cycle does a bounded amount of work.
//! Readable connections take turns within a shared read budget, which keeps a busy client from starving the
//! others. As in fq_codel, a connection that has just become readable goes before those with a backlog, so a
//! client that sends little does not wait for a whole round of busy ones. Output for a slow reader is buffered,
//! and the frontend is notified when that buffer exceeds its limit.
//!
//! Polling is edge-triggered. A socket that was not read to the end raises no new event, so this module keeps
//! its own queue of such sockets.

use crate::channel::{Channel, certified_comp_ids};
use crate::proxied::{Accepted, AwaitingHeader};
use crate::read_budget::{FLOOD_READ_BYTES, READ_BYTES, READS_PER_CYCLE, ReadBudget};
use crate::socket_wait::{SampleTimer, WaitingBytes};
use crate::{ClientEvent, ConnectionId, ConnectionRejection, RejectedConnections};
use anyhow::Context;
use bus::readiness;
use hashbrown::HashMap;
use mio::event::Event;
use mio::net::TcpListener;
use mio::{Events, Interest, Poll, Token};
use node::client_files;
use node::listener::{Proxies, client_network};
use rustc_hash::FxBuildHasher;
use secrets::TlsIdentity;
use std::collections::{BTreeMap, VecDeque};
use std::io::{self, Read, Write};
use std::net::{IpAddr, SocketAddr};
use std::os::fd::{AsRawFd, RawFd};
use std::sync::Arc;
use std::time::Duration;
use wire::Nanos;

/// The first connection's number. Lower poll tokens are those of the listeners.
const FIRST_CONNECTION: u64 = 8;
/// The initial number of reads that a connection gets before the next connection's turn.
const READS_PER_TURN: usize = 2;
/// If a connection's turn leaves data unread, its next turn has twice as many reads, up to this limit.
const MAX_READS_PER_TURN: usize = READS_PER_CYCLE;
/// How long a closing connection waits for the client to read the remaining output.
const CLOSE_TIMEOUT: Nanos = Nanos(5_000_000_000);
/// How many bytes a socket accepts beyond those that the client's window allows it to send. The kernel's own
/// limit of several megabytes would let a slow reader's messages age for minutes.
const KERNEL_UNSENT_BYTES: u32 = 128 << 10;
/// The maximum number of poll events handled per cycle.
const EVENTS_PER_CYCLE: usize = 1_024;
/// The maximum number of connections accepted per listener and cycle.
const ACCEPTS_PER_CYCLE: usize = 16;
/// The maximum number of TLS handshake steps per cycle. Each is slow and delays all other clients.
const HANDSHAKES_PER_CYCLE: usize = 1;

struct Connection {
    stream: Channel,
    address: IpAddr,
    /// A clone of the `Arc` shared by all connections from this IPv4 address or IPv6 /64 network. Its
    /// reference count is used to enforce the limit on connections per address.
    _counter: Arc<()>,
    unsent: VecDeque<u8>,
    /// Whether the client has closed its side. If so, reading must continue after a short read, because no
    /// further poll event will announce the EOF.
    is_peer_closed: bool,
    /// Whether the connection is to be closed once its buffered output has been written.
    is_closing: bool,
    /// Whether `unsent` has exceeded its size limit and the frontend has been notified of that.
    is_limit_reported: bool,
    /// The number of reads in the connection's next turn, or `None` if it is not queued for one.
    next_turn: Option<usize>,
    /// Whether reading is paused to slow the client down; see [`ClientConnections::pause`].
    is_paused: bool,
    waiting_bytes: WaitingBytes,
}

impl Connection {
    /// Whether the connection should be read. A paused connection is still read once the peer has closed it,
    /// because the disconnect may have to cancel orders.
    fn is_read(&self) -> bool {
        !self.is_closing && (!self.is_paused || self.is_peer_closed)
    }
}

/// A change in the state of a connection's send buffer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum SendChange {
    /// The socket accepts no more bytes until the client reads.
    Blocked,
    /// The send buffer has drained.
    Unblocked,
    /// The send buffer has grown beyond [`ConnectionLimits::unsent_bytes`].
    LimitExceeded,
}

/// Limits for the clients' connections.
#[derive(Clone, Copy, Debug)]
pub struct ConnectionLimits {
    /// The maximum number of concurrent connections.
    pub connections: usize,
    /// The maximum number of connections from one address.
    pub per_address: usize,
    /// The maximum bytes of output to buffer for a slow reader.
    pub unsent_bytes: usize,
}

/// An address where clients connect.
struct ListenAddress {
    listener: TcpListener,
    /// The certificate for TLS; `None` without TLS.
    tls: Option<TlsIdentity>,
    /// There may be more connections to accept.
    is_ready: bool,
}

/// All connections of the gateway's clients.
pub struct ClientConnections {
    poll: Poll,
    events: Events,
    listeners: Vec<ListenAddress>,
    limits: ConnectionLimits,
    proxies: Proxies,
    awaiting_header: AwaitingHeader,
    /// One counter for each address with connections; each connection holds a clone.
    addresses: BTreeMap<IpAddr, Arc<()>>,
    rejections: RejectedConnections,
    connections: HashMap<ConnectionId, Connection, FxBuildHasher>,
    next: u64,
    /// Connections that have become readable, and wait for their first turn.
    readable: VecDeque<ConnectionId>,
    /// Connections whose last turn left data unread.
    backlogged: VecDeque<ConnectionId>,
    /// How many more TLS handshake steps may run in this duty cycle.
    handshakes: usize,
    budget: ReadBudget,
    paused: Vec<ConnectionId>,
    sample_timer: SampleTimer,
    socket_wait: Nanos,
    /// Whether the last attempt to accept a connection failed.
    is_accept_failing: bool,
    /// Changes in the state of connections' send buffers, to be reported to the frontend by the next poll.
    send_changes: Vec<(ConnectionId, SendChange)>,
    /// Connections that were lost during a write. They are reported with the next poll.
    lost: Vec<ConnectionId>,
    /// Connections that are flushing their output before closing, each with the time at which the close was
    /// requested.
    closing: VecDeque<(Nanos, ConnectionId)>,
    /// The time of the last poll.
    now: Nanos,
    buffer: Vec<u8>,
}

impl ClientConnections {
    /// Creates an empty connection set with no listeners.
    pub fn open(limits: ConnectionLimits) -> anyhow::Result<Self> {
        Ok(Self {
            poll: Poll::new().context("cannot set up waiting for clients")?,
            events: Events::with_capacity(EVENTS_PER_CYCLE),
            listeners: Vec::new(),
            limits,
            proxies: Proxies::default(),
            awaiting_header: AwaitingHeader::default(),
            addresses: BTreeMap::new(),
            rejections: RejectedConnections::default(),
            connections: HashMap::default(),
            next: FIRST_CONNECTION,
            readable: VecDeque::new(),
            backlogged: VecDeque::new(),
            handshakes: 0,
            budget: ReadBudget::default(),
            paused: Vec::new(),
            sample_timer: SampleTimer::default(),
            socket_wait: Nanos(0),
            is_accept_failing: false,
            send_changes: Vec::new(),
            lost: Vec::new(),
            closing: VecDeque::new(),
            now: Nanos(0),
            buffer: vec![0; FLOOD_READ_BYTES],
        })
    }

    /// Connections from these addresses must begin with a header of the PROXY protocol.
    pub fn set_proxies(&mut self, proxies: Proxies) {
        self.proxies = proxies;
    }

    /// Accepts clients at an address, plain or under TLS.
    pub fn listen(&mut self, address: impl Into<SocketAddr>, tls: Option<TlsIdentity>) -> anyhow::Result<()> {
        let address = address.into();
        let listener = node::listen(address).map_err(|error| match error.kind() {
            io::ErrorKind::AddrInUse => anyhow::anyhow!(
                "port in use: cannot listen for clients at {address}; stop the other process or configure another port"
            ),
            _ => anyhow::anyhow!("cannot listen for clients at {address}: {error}"),
        })?;
        let mut listener = TcpListener::from_std(listener);
        self.poll.registry().register(&mut listener, Token(self.listeners.len()), Interest::READABLE)?;
        self.listeners.push(ListenAddress { listener, tls, is_ready: true });
        Ok(())
    }

    /// The address of a listener, in the order of [`ClientConnections::listen`].
    #[cfg(test)]
    pub fn address(&self, listener: usize) -> std::net::SocketAddr {
        self.listeners[listener].listener.local_addr().expect("it listens")
    }

    /// A descriptor that becomes readable when any connection needs work.
    pub fn descriptor(&self) -> RawFd {
        self.poll.as_raw_fd()
    }

    /// The number of open connections.
    pub fn count(&self) -> usize {
        self.connections.len()
    }

    /// Runs one cycle of nonblocking accepts, reads and writes, and calls `handle` for each client event.
    /// Returns the amount of work done, which is 0 when idle.
    pub fn poll(
        &mut self,
        now: Nanos,
        mut handle: impl FnMut(&mut Self, ConnectionId, ClientEvent<'_>),
    ) -> anyhow::Result<usize> {
        self.now = now;
        // After a stall, this cycle's sample must cover every socket that has received bytes meanwhile. What the
        // thread knows of their readiness dates from before the stall.
        let mut work = if self.sample_timer.has_stalled(now) {
            self.poll_all_sockets()?
        } else if readiness::may_be_readable(self.descriptor()) {
            self.poll_sockets()?
        } else {
            0
        };
        for listener in 0..self.listeners.len() {
            work += self.accept(listener, &mut handle);
        }
        self.sample_unread_bytes(now);
        self.handshakes = HANDSHAKES_PER_CYCLE;
        self.budget.begin_cycle(now);
        work += self.take_turns(&mut handle);
        self.awaiting_header.expire(now, &mut self.rejections);
        for (connection, change) in std::mem::take(&mut self.send_changes) {
            work += 1;
            let event = match change {
                SendChange::Blocked => ClientEvent::SendBlocked(true),
                SendChange::Unblocked => ClientEvent::SendBlocked(false),
                SendChange::LimitExceeded => ClientEvent::SendBufferExceeded,
            };
            if self.connections.get(&connection).is_some_and(|entry| !entry.is_closing) {
                handle(self, connection, event);
            }
        }
        while let Some(connection) = self.lost.pop() {
            work += 1;
            handle(self, connection, ClientEvent::Disconnected);
        }
        while let Some(&(since, connection)) = self.closing.front()
            && now.since(since) >= CLOSE_TIMEOUT
        {
            self.closing.pop_front();
            self.connections.remove(&connection);
        }
        Ok(work)
    }

    /// Reads from the newly readable connections and then from the backlogged ones, until this cycle's read
    /// budget is spent. Each connection gets at most one turn. Returns the number of connections served.
    fn take_turns(&mut self, handle: &mut impl FnMut(&mut Self, ConnectionId, ClientEvent<'_>)) -> usize {
        let (backlogged, mut turns) = (self.backlogged.len(), 0);
        for _ in 0..self.readable.len() {
            if self.budget.is_spent() {
                break;
            }
            let Some(connection) = self.readable.pop_front() else { break };
            turns += 1;
            if self.awaiting_header.contains(connection) {
                self.read_header(connection, handle);
            } else {
                self.read(connection, READ_BYTES, handle);
            }
        }
        for served in 0..backlogged {
            // Serve one backlogged connection even if the budget is spent. Otherwise many clients that each send
            // little could starve the backlogged ones.
            if served > 0 && self.budget.is_spent() {
                break;
            }
            let Some(connection) = self.backlogged.pop_front() else { break };
            turns += 1;
            self.read(connection, self.budget.read_len(), handle);
        }
        turns
    }

    /// How long the bytes of the last [`ClientEvent::Received`] had waited in their socket.
    pub fn socket_wait(&self) -> Nanos {
        self.socket_wait
    }

    fn sample_unread_bytes(&mut self, now: Nanos) {
        let Some(arrived) = self.sample_timer.poll(now) else { return };
        for connection in self.readable.iter().chain(&self.backlogged).chain(&self.paused) {
            // If the socket is broken, its next read reports that.
            if let Some(entry) = self.connections.get_mut(connection)
                && let Ok(unread) = node::listener::unread_bytes(&*entry.stream.socket())
            {
                entry.waiting_bytes.handle_sample(arrived, unread);
            }
        }
    }

    /// Handles the readiness of every socket, however many there are.
    fn poll_all_sockets(&mut self) -> anyhow::Result<usize> {
        let rounds = (self.connections.len() + self.listeners.len()) / EVENTS_PER_CYCLE;
        (0..=rounds).map(|_| self.poll_sockets()).sum()
    }

    /// Handles pending readiness events without blocking. Returns how many there were.
    fn poll_sockets(&mut self) -> anyhow::Result<usize> {
        let descriptor = self.descriptor();
        let mut events = std::mem::replace(&mut self.events, Events::with_capacity(0));
        match self.poll.poll(&mut events, Some(Duration::ZERO)) {
            Ok(()) => {}
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            Err(error) => return Err(error).context("cannot wait for clients"),
        }
        let mut count = 0;
        for event in &events {
            count += 1;
            self.handle_socket_event(event);
        }
        self.events = events;
        if count < EVENTS_PER_CYCLE {
            readiness::mark_drained(descriptor);
        }
        Ok(count)
    }

    fn handle_socket_event(&mut self, event: &Event) {
        if let Some(listener) = self.listeners.get_mut(event.token().0) {
            listener.is_ready = true;
            return;
        }
        let connection = ConnectionId(event.token().0 as u64);
        if event.is_readable() || event.is_read_closed() || event.is_error() {
            let has_turn = self.connections.get_mut(&connection).is_some_and(|entry| {
                entry.is_peer_closed |= event.is_read_closed() || event.is_error();
                let has_turn = entry.next_turn.is_some();
                entry.next_turn.get_or_insert(READS_PER_TURN);
                has_turn
            });
            if !has_turn {
                self.readable.push_back(connection);
            }
        }
        if event.is_writable() {
            self.flush(connection);
        }
    }

    fn accept(
        &mut self,
        listener: usize,
        handle: &mut impl FnMut(&mut Self, ConnectionId, ClientEvent<'_>),
    ) -> usize {
        let mut accepted = 0;
        while self.listeners[listener].is_ready && accepted < ACCEPTS_PER_CYCLE {
            match self.listeners[listener].listener.accept() {
                Ok((stream, peer)) => {
                    accepted += 1;
                    self.is_accept_failing = false;
                    if client_files::is_reserved(&stream) {
                        self.rejections.log_rejection(
                            self.now,
                            ConnectionRejection::TooFewFiles,
                            peer.ip(),
                            &[],
                        );
                        continue;
                    }
                    let new = Accepted { stream, listener, address: peer.ip() };
                    let added = if self.proxies.contains(peer.ip()) {
                        self.await_header(new)
                    } else {
                        self.add(new, handle)
                    };
                    if let Err(error) = added {
                        tracing::warn!(%peer, %error, "a connection could not be set up");
                    }
                }
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => {
                    self.listeners[listener].is_ready = false;
                }
                Err(error) if error.kind() == io::ErrorKind::ConnectionAborted => {}
                Err(error) => {
                    // The process has most likely run out of file descriptors. Keep serving existing clients,
                    // and retry every cycle, because no event signals that descriptors are available again.
                    if !std::mem::replace(&mut self.is_accept_failing, true) {
                        tracing::error!(%error, "cannot accept clients; trying again until it works");
                    }
                    break;
                }
            }
        }
        accepted
    }

    /// Registers a socket for polling under the next connection id.
    fn register(&mut self, stream: &mut mio::net::TcpStream) -> io::Result<ConnectionId> {
        let connection = ConnectionId(self.next);
        self.next += 1;
        let token = Token(usize::try_from(connection.0).unwrap_or(usize::MAX));
        self.poll.registry().register(stream, token, Interest::READABLE | Interest::WRITABLE)?;
        Ok(connection)
    }

    fn await_header(&mut self, mut accepted: Accepted) -> io::Result<()> {
        let connection = self.register(&mut accepted.stream)?;
        self.awaiting_header.add(self.now, connection, accepted);
        Ok(())
    }

    /// Reads a connection's PROXY header. Once it is complete, re-registers the connection under a new id,
    /// because the frontend must see connection ids in increasing order.
    fn read_header(
        &mut self,
        connection: ConnectionId,
        handle: &mut impl FnMut(&mut Self, ConnectionId, ClientEvent<'_>),
    ) {
        let Some(mut accepted) = self.awaiting_header.read(self.now, connection, &mut self.rejections) else {
            return;
        };
        let peer = accepted.address;
        let added =
            self.poll.registry().deregister(&mut accepted.stream).and_then(|()| self.add(accepted, handle));
        if let Err(error) = added {
            tracing::warn!(%peer, %error, "a connection could not be set up");
        }
    }

    fn add(
        &mut self,
        Accepted { stream, listener, address }: Accepted,
        handle: &mut impl FnMut(&mut Self, ConnectionId, ClientEvent<'_>),
    ) -> io::Result<()> {
        let address = client_network(address);
        if self.addresses.len() > 2 * self.connections.len() {
            self.addresses.retain(|_, counter| Arc::strong_count(counter) > 1);
        }
        let counter = Arc::clone(self.addresses.entry(address).or_default());
        // The reference count gives the number of open connections from this address, after subtracting the
        // two references held by the map and by `counter`.
        if Arc::strong_count(&counter) - 2 >= self.limits.per_address {
            self.rejections.log_rejection(self.now, ConnectionRejection::TooManyFromAddress, address, &[]);
            return Ok(());
        }
        stream.set_nodelay(true)?;
        // Some sandboxes lack this option. Their clients only get older messages.
        let _ = socket2::SockRef::from(&stream).set_tcp_notsent_lowat(KERNEL_UNSENT_BYTES);
        let mut stream = match &self.listeners[listener].tls {
            None => Channel::Plain(stream),
            Some(papers) => Channel::tls(stream, papers.current()).map_err(io::Error::other)?,
        };
        let connection = self.register(stream.socket())?;
        self.connections.insert(
            connection,
            Connection {
                stream,
                address,
                _counter: counter,
                unsent: VecDeque::new(),
                is_peer_closed: false,
                is_closing: false,
                is_limit_reported: false,
                next_turn: None,
                is_paused: false,
                waiting_bytes: WaitingBytes::default(),
            },
        );
        handle(self, connection, ClientEvent::Connected(address));
        if self.connections.len() > self.limits.connections {
            handle(self, connection, ClientEvent::ConnectionLimitExceeded);
        }
        // If the limit was exceeded, the event above let the frontend close another connection. If it is
        // still exceeded, drop the new one.
        if self.connections.len() > self.limits.connections {
            self.rejections.log_rejection(self.now, ConnectionRejection::TooManyConnections, address, &[]);
            self.drop_lost(connection);
        }
        Ok(())
    }

    /// Gives a connection its turn, in reads of at most `read_len` bytes.
    fn read(
        &mut self,
        connection: ConnectionId,
        read_len: usize,
        handle: &mut impl FnMut(&mut Self, ConnectionId, ClientEvent<'_>),
    ) {
        let mut buffer = std::mem::take(&mut self.buffer);
        let mut is_readable = true;
        let turn = self.connections.get_mut(&connection).and_then(|entry| entry.next_turn.take());
        let turn = turn.unwrap_or(READS_PER_TURN);
        for _ in 0..turn {
            let Some(entry) = self.connections.get_mut(&connection).filter(|entry| entry.is_read()) else {
                is_readable = false;
                break;
            };
            if entry.stream.is_handshaking() {
                if self.handshakes == 0 {
                    break;
                }
                self.handshakes -= 1;
            }
            let read = entry.stream.read(&mut buffer[..read_len]);
            let (address, has_more) = (entry.address, entry.is_peer_closed || entry.stream.has_more());
            let taken = read.as_ref().map_or(0, |count| *count);
            let is_interrupted = read.as_ref().is_err_and(|error| error.kind() == io::ErrorKind::Interrupted);
            let is_drained = taken < read_len && !has_more && !is_interrupted;
            self.socket_wait = entry.waiting_bytes.handle_read(self.now, taken, is_drained);
            if let Some(certificate) = entry.stream.take_certificate() {
                handle(self, connection, ClientEvent::Certified(certified_comp_ids(&certificate)));
            }
            match read {
                Ok(0) => {
                    self.drop_lost(connection);
                    is_readable = false;
                    break;
                }
                Ok(count) => {
                    self.budget.spent += count;
                    handle(self, connection, ClientEvent::Received(&buffer[..count]));
                    // Wipe the buffer, which may have contained a password.
                    buffer[..count].fill(0);
                    if count < read_len && !has_more {
                        // A short read has drained the socket, so new data will raise a new event.
                        is_readable = false;
                        break;
                    }
                }
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => {
                    is_readable = false;
                    break;
                }
                Err(error) => {
                    if error.kind() == io::ErrorKind::InvalidData {
                        self.rejections.log_tls_error(self.now, address, &error);
                    }
                    self.drop_lost(connection);
                    is_readable = false;
                    break;
                }
            }
        }
        self.buffer = buffer;
        if is_readable && let Some(entry) = self.connections.get_mut(&connection) {
            entry.next_turn = Some((2 * turn).min(MAX_READS_PER_TURN));
            self.backlogged.push_back(connection);
        }
    }

    /// Stops reading from a connection, so that TCP flow control slows the client down.
    pub fn pause(&mut self, connection: ConnectionId) {
        if let Some(entry) = self.connections.get_mut(&connection)
            && !std::mem::replace(&mut entry.is_paused, true)
        {
            self.paused.push(connection);
        }
    }

    /// Resumes each paused connection for which `may_read` returns true. Returns how many were resumed.
    pub fn resume(&mut self, mut may_read: impl FnMut(ConnectionId) -> bool) -> usize {
        let mut resumed = 0;
        for connection in self.paused.extract_if(.., |connection| may_read(*connection)) {
            let Some(entry) = self.connections.get_mut(&connection) else { continue };
            entry.is_paused = false;
            // Queue a read, because edge-triggered polling will not report again the data that arrived during
            // the pause.
            if entry.next_turn.replace(READS_PER_TURN).is_none() {
                self.readable.push_back(connection);
            }
            resumed += 1;
        }
        resumed
    }

    /// Writes bytes to a client, buffering whatever the socket does not accept immediately.
    pub fn transmit(&mut self, connection: ConnectionId, bytes: &[u8]) {
        let Some(entry) = self.connections.get_mut(&connection) else { return };
        let mut rest = bytes;
        while entry.unsent.is_empty() && !rest.is_empty() {
            match entry.stream.write(rest) {
                Ok(count) => rest = &rest[count..],
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => break,
                Err(_) => return self.drop_lost(connection),
            }
        }
        if rest.is_empty() {
            return;
        }
        if entry.unsent.is_empty() {
            self.send_changes.push((connection, SendChange::Blocked));
        }
        entry.unsent.extend(rest);
        if entry.unsent.len() > self.limits.unsent_bytes
            && !std::mem::replace(&mut entry.is_limit_reported, true)
        {
            self.send_changes.push((connection, SendChange::LimitExceeded));
        }
    }

    /// Writes as much buffered output as the socket accepts.
    fn flush(&mut self, connection: ConnectionId) {
        let Some(entry) = self.connections.get_mut(&connection) else { return };
        let (was_blocked, before) = (!entry.unsent.is_empty(), entry.unsent.len());
        while !entry.unsent.is_empty() {
            let (front, _) = entry.unsent.as_slices();
            match entry.stream.write(front) {
                Ok(count) => {
                    entry.unsent.drain(..count);
                }
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => {
                    if entry.unsent.len() < before {
                        self.send_changes.push((connection, SendChange::Blocked));
                    }
                    return;
                }
                Err(_) => return self.drop_lost(connection),
            }
        }
        if was_blocked {
            // Free the memory that the send buffer grew to during the burst.
            entry.unsent = VecDeque::new();
            self.send_changes.push((connection, SendChange::Unblocked));
        }
        match entry.stream.flush() {
            Ok(()) if entry.is_closing => {
                entry.stream.send_close_notify();
                self.connections.remove(&connection);
            }
            Err(error) if error.kind() != io::ErrorKind::WouldBlock => self.drop_lost(connection),
            _ => {}
        }
    }

    /// Closes a connection once its buffered output has been written. No further events are reported for it.
    pub fn close(&mut self, connection: ConnectionId) {
        if let Some(entry) = self.connections.get_mut(&connection) {
            entry.is_closing = true;
            self.flush(connection);
            if self.connections.contains_key(&connection) {
                self.closing.push_back((self.now, connection));
            }
        }
    }

    fn drop_lost(&mut self, connection: ConnectionId) {
        if let Some(entry) = self.connections.remove(&connection)
            && !entry.is_closing
        {
            self.lost.push(connection);
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a test may fail by panicking")]
    use super::*;
    use std::net::{Ipv4Addr, SocketAddrV4};

    const ANY_PORT: SocketAddrV4 = SocketAddrV4::new(Ipv4Addr::LOCALHOST, 0);
    const LIMITS: ConnectionLimits =
        ConnectionLimits { connections: 1, per_address: 1, unsent_bytes: 64 << 20 };

    /// Connections with a listener at a free port of this host, and its address.
    fn listening(limits: ConnectionLimits) -> (ClientConnections, SocketAddr) {
        let mut connections = ClientConnections::open(limits).unwrap();
        connections.listen(ANY_PORT, None).unwrap();
        let address = connections.address(0);
        (connections, address)
    }

    #[test]
    fn a_slow_reader_is_reported_when_it_blocks_when_too_much_waits_and_when_it_has_read() {
        const SENT: usize = 40 << 20;
        for (limit, is_exceeded) in [(64 << 20, false), (1 << 20, true)] {
            let (mut connections, address) = listening(ConnectionLimits { unsent_bytes: limit, ..LIMITS });
            let mut client = std::net::TcpStream::connect(address).unwrap();
            let mut connection = None;
            while connection.is_none() {
                connections.poll(Nanos(0), |_, id, _| connection = Some(id)).unwrap();
            }
            let mut events = Vec::new();
            let mut poll = |connections: &mut ClientConnections| {
                connections
                    .poll(Nanos(0), |_, _, event| match event {
                        ClientEvent::SendBlocked(blocked) => {
                            events.push(if blocked { "blocked" } else { "unblocked" });
                        }
                        ClientEvent::SendBufferExceeded => events.push("exceeded"),
                        _ => {}
                    })
                    .unwrap();
            };
            for _ in 0..2 {
                connections.transmit(connection.unwrap(), &vec![b'x'; SENT / 2]);
                poll(&mut connections);
            }
            let reader = std::thread::spawn(move || client.read_exact(&mut vec![0; SENT]).map(|()| client));
            while !reader.is_finished() {
                poll(&mut connections);
            }
            poll(&mut connections);
            assert!(reader.join().unwrap().is_ok(), "everything arrives in the end");
            let expected: &[_] =
                if is_exceeded { &["blocked", "exceeded", "unblocked"] } else { &["blocked", "unblocked"] };
            // How often the reader's progress is reported depends on the threads' timing.
            events.retain({
                let mut is_first = true;
                move |event| *event != "blocked" || std::mem::take(&mut is_first)
            });
            assert_eq!(events, expected);
        }
    }

    #[test]
    fn the_time_that_bytes_spend_in_a_paused_connections_socket_is_measured() {
        let (mut connections, address) = listening(LIMITS);
        let mut client = std::net::TcpStream::connect(address).unwrap();
        let mut connection = None;
        while connection.is_none() {
            connections.poll(Nanos(0), |_, id, _| connection = Some(id)).unwrap();
        }
        let connection = connection.unwrap();
        connections.pause(connection);
        client.write_all(b"order").unwrap();
        let socket = connections.connections.get_mut(&connection).unwrap().stream.socket();
        while socket.peek(&mut [0]).is_err() {}
        for tenth in 1..30 {
            connections.poll(Nanos::from_millis(100 * tenth), |_, _, _| {}).unwrap();
        }
        connections.resume(|_| true);
        let mut wait = None;
        let note = |connections: &mut ClientConnections, _, _: ClientEvent<'_>| {
            wait = Some(connections.socket_wait());
        };
        connections.poll(Nanos::from_millis(3_000), note).unwrap();
        assert_eq!(wait, Some(Nanos::from_millis(2_900)));
    }

    #[test]
    fn bytes_that_arrive_during_a_stall_count_from_its_start_although_the_sockets_were_drained() {
        let (mut connections, address) = listening(LIMITS);
        let mut client = std::net::TcpStream::connect(address).unwrap();
        let mut connection = None;
        while connection.is_none() {
            connections.poll(Nanos(0), |_, id, _| connection = Some(id)).unwrap();
        }
        readiness::watch(connections.descriptor());
        connections.poll(Nanos::from_millis(100), |_, _, _| {}).unwrap();
        client.write_all(b"order").unwrap();
        let socket = connections.connections.get_mut(&connection.unwrap()).unwrap().stream.socket();
        while socket.peek(&mut [0]).is_err() {}
        let mut wait = None;
        let note = |connections: &mut ClientConnections, _, _: ClientEvent<'_>| {
            wait = Some(connections.socket_wait());
        };
        connections.poll(Nanos::from_millis(6_000), note).unwrap();
        readiness::unwatch(connections.descriptor());
        assert_eq!(wait, Some(Nanos::from_millis(5_900)));
    }

    #[test]
    fn a_client_that_sends_faster_than_it_is_read_has_one_turn_in_a_cycle() {
        let (mut connections, address) = listening(LIMITS);
        let mut client = std::net::TcpStream::connect(address).unwrap();
        client.set_nonblocking(true).unwrap();
        for _ in 0..100 {
            while client.write(&[b'x'; 64 << 10]).is_ok() {}
            let mut read = 0;
            let count = |_: &mut _, _, event: ClientEvent<'_>| {
                if let ClientEvent::Received(bytes) = event {
                    read += bytes.len();
                }
            };
            connections.poll(Nanos(0), count).unwrap();
            assert!(
                read <= MAX_READS_PER_TURN * READ_BYTES && connections.backlogged.len() <= 1,
                "{read} bytes"
            );
        }
    }

    #[test]
    fn a_client_that_sends_little_does_not_wait_for_a_round_of_those_with_a_backlog() {
        const BUSY: usize = 12;
        let limits = ConnectionLimits { connections: BUSY + 1, per_address: BUSY + 1, ..LIMITS };
        let (mut connections, address) = listening(limits);
        let mut clients: Vec<_> =
            (0..=BUSY).map(|_| std::net::TcpStream::connect(address).unwrap()).collect();
        let mut polite = clients.pop().unwrap();
        let mut last = None;
        while connections.count() <= BUSY {
            connections.poll(Nanos(0), |_, id, _| last = Some(id)).unwrap();
        }
        // Send more than a first turn reads, so that every busy client ends up with a backlog.
        for client in &mut clients {
            client.write_all(&[b'x'; 7 * READ_BYTES]).unwrap();
        }
        let unread = |connections: &mut ClientConnections, id| {
            node::listener::unread_bytes(&*connections.connections.get_mut(&id).unwrap().stream.socket())
                .unwrap()
        };
        let polite_id = last.unwrap();
        for id in FIRST_CONNECTION..polite_id.0 {
            while unread(&mut connections, ConnectionId(id)) < 7 * READ_BYTES {}
        }
        let cycle = |connections: &mut ClientConnections| {
            let mut read = Vec::new();
            connections.poll(Nanos(0), |_, id, _| read.push(id)).unwrap();
            read
        };
        let mut served = std::collections::BTreeSet::new();
        while served.len() < BUSY {
            served.extend(cycle(&mut connections));
        }
        polite.write_all(b"order").unwrap();
        while unread(&mut connections, polite_id) == 0 {}
        let read = cycle(&mut connections);
        assert!(read[0] == polite_id && read.len() > 1, "{read:?}");
    }

    #[test]
    fn a_closing_connection_waits_for_its_reader_only_for_a_limited_time() {
        let (mut connections, address) = listening(LIMITS);
        let client = std::net::TcpStream::connect(address).unwrap();
        let mut connection = None;
        while connection.is_none() {
            connections.poll(Nanos(0), |_, id, _| connection = Some(id)).unwrap();
        }
        connections.transmit(connection.unwrap(), &vec![b'x'; 40 << 20]);
        connections.close(connection.unwrap());
        connections.poll(Nanos(CLOSE_TIMEOUT.0 - 1), |_, _, _| {}).unwrap();
        assert_eq!(connections.count(), 1, "it may still read");
        connections.poll(Nanos(CLOSE_TIMEOUT.0), |_, _, _| {}).unwrap();
        assert_eq!(connections.count(), 0);
        drop(client);
    }

    #[test]
    fn a_connection_with_a_reserved_descriptor_is_closed() {
        const IS_CHILD: &str = "HAS_FEW_FILES";
        // Using up the descriptors would disturb other tests, so this one repeats itself in a child process.
        if std::env::var_os(IS_CHILD).is_none() {
            let mut child = std::process::Command::new("sh");
            child.args(["-c", r#"ulimit -Sn 128 && exec "$0" with_a_reserved_descriptor"#]);
            let output = child.arg(std::env::current_exe().unwrap()).env(IS_CHILD, "1").output().unwrap();
            assert!(String::from_utf8_lossy(&output.stdout).contains("ok. 1 passed"), "{output:?}");
            return;
        }
        let (mut connections, address) = listening(LIMITS);
        let mut client = std::net::TcpStream::connect(address).unwrap();
        client.set_nonblocking(true).unwrap();
        let copies = std::iter::repeat_with(|| client.try_clone().unwrap());
        let copies: Vec<_> = copies.take_while(|copy| !client_files::is_reserved(copy)).collect();
        poll_until(&mut connections, |connections| {
            connections.count() > 0 || matches!(client.read(&mut [0]), Ok(0))
        });
        assert_eq!(connections.count(), 0);
        drop(copies);
        let _served = std::net::TcpStream::connect(address).unwrap();
        poll_until(&mut connections, |connections| connections.count() == 1);
    }

    /// Polls until the condition holds. Returns how often the limit of connections was exceeded.
    fn poll_until(
        connections: &mut ClientConnections,
        mut condition: impl FnMut(&ClientConnections) -> bool,
    ) -> usize {
        let mut full = 0;
        while !condition(connections) {
            connections
                .poll(Nanos(0), |_, _, event| {
                    full += usize::from(matches!(event, ClientEvent::ConnectionLimitExceeded));
                })
                .unwrap();
        }
        full
    }

    #[test]
    fn a_load_balancer_names_its_clients_in_either_version_of_the_proxy_protocol() {
        // These headers follow sections 2.1 and 2.2 of HAProxy's specification. The last one is the LOCAL
        // command.
        let signature = b"\r\n\r\n\0\r\nQUIT\n";
        let binary =
            [&signature[..], &[0x21, 0x11, 0, 12, 203, 0, 113, 9, 10, 0, 0, 1, 0xDC, 4, 1, 0xBB]].concat();
        let headers = [
            (b"PROXY TCP4 192.168.0.1 192.168.0.11 56324 443\r\n".to_vec(), "192.168.0.1"),
            (binary, "203.0.113.9"),
            ([&signature[..], &[0x20, 0, 0, 0]].concat(), "127.0.0.1"),
        ];
        let (mut connections, address) = listening(ConnectionLimits { connections: 9, ..LIMITS });
        connections.set_proxies(Proxies::parse(&["127.0.0.0/8"]).unwrap());
        let mut clients = Vec::new();
        for (header, expected) in headers {
            let mut client = std::net::TcpStream::connect(address).unwrap();
            client.write_all(&header[..9]).unwrap();
            while connections.poll(Nanos(0), |_, _, _| panic!("half a header")).unwrap() > 0 {}
            client.write_all(&[&header[9..], b"8=FIX"].concat()).unwrap();
            let (mut from, mut received) = (None, Vec::new());
            while received.is_empty() {
                let polled = connections.poll(Nanos(0), |_, _, event| match event {
                    ClientEvent::Connected(address) => from = Some(address.to_string()),
                    ClientEvent::Received(bytes) => received.extend_from_slice(bytes),
                    _ => {}
                });
                polled.unwrap();
            }
            assert_eq!((from.as_deref(), &received[..]), (Some(expected), &b"8=FIX"[..]));
            clients.push(client);
        }
        for sent in ["8=FIX.4.4", "PROXY TCP4"] {
            let (mut refused, mut now) = (std::net::TcpStream::connect(address).unwrap(), Nanos(0));
            refused.write_all(sent.as_bytes()).unwrap();
            refused.set_nonblocking(true).unwrap();
            while refused.read(&mut [0]).is_err_and(|error| error.kind() == io::ErrorKind::WouldBlock) {
                now = now.saturating_add(Nanos::SECOND);
                connections.poll(now, |_, _, _| panic!("{sent}")).unwrap();
            }
        }
    }

    #[test]
    fn connections_are_limited_without_the_frontend_and_closed_ones_make_room() {
        for (in_all, per_address, reported) in [(9, 3, 0), (3, 9, 2)] {
            let (mut connections, address) =
                listening(ConnectionLimits { connections: in_all, per_address, ..LIMITS });
            for _ in 0..2 {
                let mut clients = [(); 5].map(|()| std::net::TcpStream::connect(address).unwrap());
                let mut full = 0;
                for refused in &mut clients[3..] {
                    refused.set_nonblocking(true).unwrap();
                    full += poll_until(&mut connections, |connections| {
                        connections.count() > 3 || matches!(refused.read(&mut [0]), Ok(0))
                    });
                }
                assert_eq!((connections.count(), full), (3, reported));
                drop(clients);
                poll_until(&mut connections, |connections| connections.count() == 0);
            }
        }
    }

    /// The bytes that one cycle reads.
    fn read_once(connections: &mut ClientConnections) -> usize {
        connections.poll(Nanos(0), |_, _, _| {}).unwrap();
        connections.budget.spent
    }

    #[test]
    fn many_busy_clients_share_the_bytes_of_a_cycle() {
        const CLIENTS: usize = 32;
        let (mut connections, address) =
            listening(ConnectionLimits { connections: CLIENTS, per_address: CLIENTS, ..LIMITS });
        let mut clients = [(); CLIENTS].map(|()| std::net::TcpStream::connect(address).unwrap());
        poll_until(&mut connections, |connections| connections.count() == CLIENTS);
        clients.iter_mut().for_each(|client| client.write_all(&[0; 2 * READ_BYTES]).unwrap());
        let mut left = CLIENTS * 2 * READ_BYTES;
        while left > 0 {
            let read = read_once(&mut connections);
            assert!(read < (READS_PER_CYCLE + MAX_READS_PER_TURN) * READ_BYTES, "{read} bytes");
            left -= read;
        }
    }

    #[test]
    fn a_paused_connection_is_read_when_it_is_resumed_or_has_ended() {
        let ((mut connections, address), id) = (listening(LIMITS), ConnectionId(FIRST_CONNECTION));
        let mut client = std::net::TcpStream::connect(address).unwrap();
        poll_until(&mut connections, |connections| connections.count() == 1);
        connections.pause(id);
        client.write_all(b"order").unwrap();
        for _ in 0..100 {
            assert_eq!((connections.resume(|_| false), read_once(&mut connections)), (0, 0));
        }
        assert_eq!(connections.resume(|_| true), 1);
        poll_until(&mut connections, |connections| connections.budget.spent == 5);
        connections.pause(id);
        drop(client);
        poll_until(&mut connections, |connections| connections.count() == 0);
    }
}
