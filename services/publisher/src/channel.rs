//! A feed's channel: its multicast group, its retransmission address and its snapshots. It is shared by the
//! thread that publishes and the one that answers requests.

use crate::archive::{ArchiveProgress, MessageArchive};
use crate::blocks::{Blocks, messages};
use crate::checksums::Checksums;
use crate::snapshot_server::{Snapshot, SnapshotHandover};
use anyhow::Context;
use bus::mold::RequestPacket;
use bus::repair::{MAX_DATAGRAMS_PER_REPAIR, MAX_QUEUED_REQUESTS};
use bus::{
    DatagramSocket, MulticastPublication, Publication, Publisher, PublisherConfig, RepairResponder,
    SendOutcome, Session, Socket, SocketOptions, StreamKind, Transmit,
};
use node::{Configuration, Duty, NodeEntry};
use persist::{Bytes, persist};
use std::collections::VecDeque;
use std::io;
use std::net::{SocketAddr, SocketAddrV4};
use std::os::fd::RawFd;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use wire::Nanos;

/// The number of recent messages kept in memory for retransmission. Each takes 256 bytes.
const RING: usize = 1 << 16;

type Shared<T> = Arc<Mutex<T>>;

/// Addresses and storage of a channel.
#[derive(Clone, Debug)]
pub struct ChannelConfig {
    /// Which feed the channel carries.
    pub stream: StreamKind,
    /// The multicast group.
    pub group: SocketAddrV4,
    /// The local address for sending and for retransmission requests; port 0 lets the system choose.
    pub bind: SocketAddrV4,
    /// The file with all messages, for requests that memory cannot serve.
    pub archive: Option<PathBuf>,
}

/// A feed's multicast publication, with retransmission and snapshots. Clones share the same publication.
#[derive(Clone, Debug)]
pub struct FeedChannel {
    tag: [u8; 3],
    stream: StreamKind,
    /// The number of the current MoldUDP64 session.
    session: u32,
    publication: Shared<MulticastPublication<RepairSocket>>,
    archive: Option<Shared<MessageArchive>>,
    snapshots: SnapshotHandover,
}

/// A channel's state in a checkpoint: its session, retransmission buffer and file position.
#[derive(Clone, Debug)]
pub(crate) struct ChannelProgress {
    session: u32,
    /// The sequence number of the first message in `recent`.
    first: u64,
    recent: Bytes,
    archive: Option<ArchiveProgress>,
}

persist!(ChannelProgress { session, first, recent, archive });

impl FeedChannel {
    /// Opens a muted channel whose next message is number 1 of session 1. Feeds are public, so their
    /// datagrams are not authenticated with the cluster's key.
    ///
    /// # Errors
    /// An address or the file is not available.
    pub fn open(
        configuration: &Configuration,
        node: &NodeEntry,
        config: &ChannelConfig,
    ) -> anyhow::Result<Self> {
        let (tag, stream) = (configuration.tag, config.stream);
        let session = session_name(tag, stream, 1);
        let options = SocketOptions { key: None, ..configuration.socket_options(node) };
        let mut socket = DatagramSocket::bind(config.bind, &options)?;
        socket.set_faults(configuration.faults_of(node, 0));
        // Cap the datagram size, because consumers' buffers may hold only a standard Ethernet packet.
        let max_datagram = configuration.network.max_datagram.min(bus::DEFAULT_MAX_DATAGRAM);
        let mut publisher = Publisher::new(&PublisherConfig {
            ring: RING,
            max_datagram,
            heartbeat_ns: configuration.timing.heartbeat.0,
            ..PublisherConfig::new(session)
        });
        publisher.set_max_segments(socket.max_segments());
        publisher.set_muted(true);
        let open = |path: &PathBuf| {
            MessageArchive::open(path, session)
                .with_context(|| format!("cannot open the file of the feed, {}", path.display()))
        };
        let archive =
            config.archive.as_ref().map(open).transpose()?.map(|archive| Arc::new(Mutex::new(archive)));
        let socket = RepairSocket::new(socket, archive.clone(), RING as u64, max_datagram);
        let publication =
            Arc::new(Mutex::new(MulticastPublication::with_socket(socket, config.group, publisher)));
        Ok(Self { tag, stream, session: 1, publication, archive, snapshots: SnapshotHandover::default() })
    }

    /// Assigns sequence numbers to `messages` and stores them for retransmission. They are sent immediately
    /// unless the channel is muted. Sequence numbers do not reset when `session` changes.
    ///
    /// # Errors
    /// The network or the disk has failed permanently.
    pub fn publish(&mut self, messages: &Blocks, session: u32, now: Nanos) -> anyhow::Result<()> {
        if messages.count() == 0 && session == self.session {
            return Ok(());
        }
        let changed = session != std::mem::replace(&mut self.session, session);
        let session = session_name(self.tag, self.stream, session);
        {
            let mut publication = lock(&self.publication);
            if changed {
                let next = publication.next_number();
                publication.begin_session(session, next);
            }
            messages.iter().for_each(|message| {
                publication.publish(message);
            });
            publication.do_work(now).context("cannot send the feed")?;
        }
        if let Some(archive) = &self.archive {
            lock(archive).append(messages, session).context("cannot keep the feed on the disk")?;
        }
        Ok(())
    }

    /// Captures the channel's state for a checkpoint.
    pub(crate) fn progress(&self) -> ChannelProgress {
        let (first, recent) = {
            let publication = lock(&self.publication);
            let ring = publication.publisher().ring();
            let mut recent = Blocks::default();
            (ring.oldest()..ring.next_number())
                .filter_map(|number| ring.get(number))
                .for_each(|message| recent.push(message));
            (ring.oldest(), Bytes(recent.bytes().to_vec()))
        };
        let archive = self.archive.as_ref().map(|archive| lock(archive).progress());
        ChannelProgress { session: self.session, first, recent, archive }
    }

    /// Restores the channel's state from a checkpoint. The channel stays muted.
    ///
    /// # Errors
    /// The feed's file cannot be opened or extended.
    pub(crate) fn resume(&mut self, progress: ChannelProgress) -> io::Result<()> {
        let session = session_name(self.tag, self.stream, progress.session);
        if let Some((archive, progress)) = self.archive.as_ref().zip(progress.archive) {
            lock(archive).resume(progress, session)?;
        }
        self.session = progress.session;
        let mut publication = lock(&self.publication);
        publication.begin_session(session, progress.first);
        messages(&progress.recent.0).for_each(|message| {
            publication.publish(message);
        });
        Ok(())
    }

    /// Returns the shared checksum table of the feed's file. Callers may add other files to it.
    pub(crate) fn checksums(&self) -> Checksums {
        self.archive.as_ref().map(|archive| lock(archive).checksums.clone()).unwrap_or_default()
    }

    /// Records, for retention, that no message published so far is newer than `at`.
    pub(crate) fn mark(&self, at: Nanos) {
        if let Some(archive) = &self.archive {
            lock(archive).mark(at);
        }
    }

    /// Returns an offset in the feed's file before which every message is older than `time`.
    pub(crate) fn offset_before(&self, time: Nanos) -> Option<u64> {
        lock(self.archive.as_ref()?).offset_before(time)
    }

    /// Starts multicasting. A muted channel only stores its messages.
    pub fn unmute(&self) {
        lock(&self.publication).set_muted(false);
    }

    /// If a client is waiting for a snapshot, builds one by calling `state`. `next` is the first message
    /// number that it does not cover.
    pub fn provide_snapshot(&self, next: u64, now: Nanos, state: impl FnOnce() -> Blocks) {
        if self.snapshots.is_requested() {
            let session = session_name(self.tag, self.stream, self.session).to_bytes();
            self.snapshots.provide(Snapshot::new(session, &state(), next, now));
        }
    }

    /// The feed's kind, and the handle through which the snapshot server requests and receives snapshots of
    /// this feed.
    #[must_use]
    pub fn snapshot_source(&self) -> (StreamKind, SnapshotHandover) {
        (self.stream, self.snapshots.clone())
    }
}

/// The thread that answers retransmission requests and sends heartbeats.
impl Duty for FeedChannel {
    fn do_work(&mut self, now: Nanos) -> anyhow::Result<usize> {
        lock(&self.publication).do_work(now).context("cannot serve retransmissions of the feed")
    }

    fn next_deadline(&self) -> Option<Nanos> {
        lock(&self.publication).next_deadline()
    }

    fn descriptors(&self, out: &mut Vec<RawFd>) {
        lock(&self.publication).descriptors(out);
    }
}

fn session_name(tag: [u8; 3], stream: StreamKind, session: u32) -> Session {
    Session::new(tag, stream, session)
        .expect("the tag is validated, and sessions never reach two thousand million")
}

/// Locks `shared`, ignoring poisoning. A panic in either thread terminates the process, and the other thread
/// may continue until then.
fn lock<T>(shared: &Mutex<T>) -> MutexGuard<'_, T> {
    shared.lock().unwrap_or_else(PoisonError::into_inner)
}

/// The length of the shortest feed message in bytes. It bounds the number of messages in one retransmission.
const MIN_MESSAGE_LEN: usize = 12;

/// Wraps a channel's socket to intercept retransmission requests that are too old for the in-memory ring, and
/// serves them from the feed's file.
#[derive(Debug)]
pub(crate) struct RepairSocket {
    socket: DatagramSocket,
    archive: Option<Arc<Mutex<MessageArchive>>>,
    /// The number of recent messages that the publication retransmits from memory.
    ring_len: u64,
    max_datagram: usize,
    /// Requests that wait to be served from the file. Any beyond [`MAX_QUEUED_REQUESTS`] are dropped, and
    /// their consumers retry.
    queued: VecDeque<(SocketAddr, RequestPacket)>,
}

impl RepairSocket {
    pub(crate) fn new(
        socket: DatagramSocket,
        archive: Option<Arc<Mutex<MessageArchive>>>,
        ring_len: u64,
        max_datagram: usize,
    ) -> Self {
        Self { socket, archive, ring_len, max_datagram, queued: VecDeque::new() }
    }

    /// Sends the requested messages from the file.
    fn answer(&mut self, peer: SocketAddr, request: &RequestPacket) -> io::Result<()> {
        let Some(archive) = &self.archive else { return Ok(()) };
        let limit = (MAX_DATAGRAMS_PER_REPAIR * self.max_datagram / MIN_MESSAGE_LEN) as u64;
        let found = {
            let archive = archive.lock().unwrap_or_else(PoisonError::into_inner);
            archive.read(request.first, u64::from(request.count).min(limit))?
        };
        let messages: Vec<&[u8]> = found.iter().collect();
        let mut responder = RepairResponder::new(self.max_datagram);
        responder.handle_request(peer, request);
        let lookup = |number: u64| messages.get(usize::try_from(number - request.first).ok()?).copied();
        while let Some(transmit) = responder.poll_transmit(lookup) {
            if self.socket.send(&transmit, peer)? != SendOutcome::Sent {
                break;
            }
        }
        Ok(())
    }
}

impl Socket for RepairSocket {
    fn recv(&mut self, show: &mut dyn FnMut(SocketAddr, &[u8])) -> io::Result<usize> {
        let (session, first_in_ring) = match &self.archive {
            Some(archive) => {
                let archive = archive.lock().unwrap_or_else(PoisonError::into_inner);
                (archive.session(), archive.next().saturating_sub(self.ring_len))
            }
            None => Default::default(),
        };
        let queued = &mut self.queued;
        let received = self.socket.recv(|from, bytes| match RequestPacket::parse(bytes) {
            Ok(request) if request.session == session && request.first < first_in_ring => {
                if queued.len() < MAX_QUEUED_REQUESTS && !queued.contains(&(from, request)) {
                    queued.push_back((from, request));
                }
            }
            _ => show(from, bytes),
        })?;
        // Serve only one request per call, because the live feed waits while the file is read.
        let Some((peer, request)) = self.queued.pop_front() else { return Ok(received) };
        self.answer(peer, &request)?;
        // Count the response as work, so that the caller comes back for the rest of the queue.
        Ok(received.max(1))
    }

    fn send_to(&mut self, bytes: &[u8], to: SocketAddr) -> io::Result<SendOutcome> {
        self.socket.send_to(bytes, to)
    }

    fn send(&mut self, transmit: &Transmit<'_>, group: SocketAddr) -> io::Result<SendOutcome> {
        self.socket.send(transmit, group)
    }

    fn descriptors(&self, out: &mut Vec<RawFd>) {
        Socket::descriptors(&self.socket, out);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::net::{Ipv4Addr, UdpSocket};
    use std::time::Duration;

    #[test]
    fn all_requests_of_one_batch_are_served_from_the_file() {
        let dir = tempfile::tempdir().unwrap();
        let session = session_name(*b"TST", StreamKind::Market, 1);
        let mut archive = MessageArchive::open(&dir.path().join("feed.itch"), session).unwrap();
        let mut blocks = Blocks::default();
        (1..=9_u8).for_each(|number| blocks.push(&[number; MIN_MESSAGE_LEN]));
        archive.append(&blocks, session).unwrap();

        let any_port = SocketAddrV4::new(Ipv4Addr::LOCALHOST, 0);
        let socket = DatagramSocket::bind(any_port, &SocketOptions::LOOPBACK).unwrap();
        let consumer = UdpSocket::bind(any_port).unwrap();
        consumer.set_read_timeout(Some(Duration::from_millis(10))).unwrap();
        for first in 1..=3 {
            let request = RequestPacket { session: session.to_bytes(), first, count: 1 };
            consumer.send_to(&request.to_bytes(), socket.local_addr()).unwrap();
        }

        let archive = Some(Arc::new(Mutex::new(archive)));
        let mut socket = RepairSocket::new(socket, archive, 1, bus::DEFAULT_MAX_DATAGRAM);
        let mut datagram = [0_u8; 256];
        let responses = (0..3_000).filter_map(|_| {
            socket.recv(&mut |_, _| {}).unwrap();
            let len = consumer.recv(&mut datagram).ok()?;
            Some(datagram[len - 1])
        });
        let mut served: Vec<u8> = responses.take(3).collect();
        served.sort_unstable();
        assert_eq!(served, [1, 2, 3]);
    }
}
