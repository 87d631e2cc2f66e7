//! The background thread that exchanges group membership announcements with the cluster's other processes.

use super::UnicastConfig;
use crate::directory::{Directory, Membership, QUICK_INTERVAL};
use crate::in_process::lock;
use crate::kernel_reader::system_time;
use crate::socket::{BusError, open_error};
use seal::{DatagramError, DatagramSealer, DatagramVerifier, SenderId};
use std::net::{IpAddr, Ipv4Addr, SocketAddr, SocketAddrV4, UdpSocket};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, Weak};
use std::time::{Duration, Instant};
use wire::{Nanos, NodeId};

/// A buffer size that fits the longest announcement and its authentication trailer.
const MAX_DATAGRAM: usize = 1_024;
/// A datagram's authentication tag covers its destination port, but the same announcement is sent to many
/// ports. Announcements are therefore authenticated with this placeholder port, which no other datagram uses.
const SEALED_PORT: u16 = 0;
const TICK: Duration = Duration::from_nanos(QUICK_INTERVAL.0);

/// Announces this process's group memberships and tracks those of its peers.
#[derive(Debug)]
pub(super) struct Discovery {
    config: &'static UnicastConfig,
    host: Ipv4Addr,
    socket: Arc<UdpSocket>,
    directory: Mutex<Directory>,
    /// A copy of [`Directory::changes`] that senders can read without locking.
    changes: AtomicU64,
    /// The directory's clock: how long the discovery thread has run, in nanoseconds, excluding long pauses.
    now: AtomicU64,
    sealer: Mutex<Option<DatagramSealer>>,
}

impl Discovery {
    pub(super) fn start(
        config: &'static UnicastConfig,
        address: SocketAddrV4,
        nodes: Vec<NodeId>,
    ) -> Result<Arc<Self>, BusError> {
        let socket = Arc::new(UdpSocket::bind(address).map_err(open_error(address, "bind"))?);
        socket
            .set_read_timeout(Some(TICK))
            .and_then(|()| socket.set_write_timeout(Some(TICK)))
            .map_err(open_error(address, "set a timeout"))?;
        let sealer =
            config.key.map(|key| DatagramSealer::new(key, SenderId::new(rand::random()), MAX_DATAGRAM));
        let discovery = Arc::new(Self {
            config,
            host: *address.ip(),
            socket: Arc::clone(&socket),
            directory: Mutex::new(Directory::new(config.cluster, rand::random(), nodes)),
            changes: AtomicU64::new(0),
            now: AtomicU64::new(0),
            sealer: Mutex::new(sealer),
        });
        let verifier = config.key.map(|key| DatagramVerifier::new(key, SEALED_PORT, system_time()));
        let weak = Arc::downgrade(&discovery);
        std::thread::Builder::new()
            .name("discovery".to_owned())
            .spawn(move || receive(&weak, &socket, verifier))
            .map_err(open_error(address, "start a thread"))?;
        discovery.change(|_| {});
        Ok(discovery)
    }

    /// The local IP address on which this process listens. Peers do not use this value: they send to the
    /// source address that they see on its announcements.
    pub(super) const fn host(&self) -> Ipv4Addr {
        self.host
    }

    pub(super) fn changes(&self) -> u64 {
        self.changes.load(Ordering::Acquire)
    }

    pub(super) fn list(&self, group: SocketAddrV4, includes_own: bool, to: &mut Vec<SocketAddrV4>) {
        let directory = lock(&self.directory);
        to.extend(directory.members(group));
        if includes_own {
            let host = if self.host.is_unspecified() { Ipv4Addr::LOCALHOST } else { self.host };
            to.extend(directory.own_ports(group).map(|port| SocketAddrV4::new(host, port)));
        }
        to.extend(self.config.fixed_members.iter().filter(|(of, _)| *of == group).map(|(_, member)| *member));
    }

    pub(super) fn join(self: Arc<Self>, group: SocketAddrV4, port: u16) -> AnnouncedMembership {
        let membership = Membership { group, port };
        self.change(|directory| directory.join(membership));
        AnnouncedMembership { discovery: self, membership }
    }

    /// Applies `change` to the directory, then sends an announcement if one is due.
    fn change(&self, change: impl FnOnce(&mut Directory)) {
        let mut directory = lock(&self.directory);
        change(&mut directory);
        let announcement = directory.poll_announcement(Nanos(self.now.load(Ordering::Relaxed)));
        self.changes.store(directory.changes(), Ordering::Release);
        let Some(announcement) = announcement else { return };
        let missing = self.config.nodes.iter().filter_map(|(node, address)| {
            let address = seal::names::resolve(*address)?;
            matches!(address.ip(), IpAddr::V4(host) if !directory.is_found(*node, host)).then_some(address)
        });
        let receivers: Vec<_> = directory.peers().map(SocketAddr::V4).chain(missing).collect();
        drop(directory);
        let mut sealer = lock(&self.sealer);
        let bytes = match sealer.as_mut() {
            Some(sealer) => sealer.seal(system_time(), SEALED_PORT, std::iter::once(&announcement[..])),
            None => &announcement,
        };
        for receiver in receivers {
            if let Err(error) = self.socket.send_to(bytes, receiver) {
                tracing::debug!(%receiver, %error, "an announcement could not be sent");
            }
        }
    }
}

impl Drop for Discovery {
    fn drop(&mut self) {
        self.change(Directory::close);
    }
}

/// The discovery thread's main loop. It exits when the last reference to the `Discovery` is dropped.
#[expect(clippy::disallowed_methods, reason = "the directory gets the time as an input")]
fn receive(discovery: &Weak<Discovery>, socket: &UdpSocket, mut verifier: Option<DatagramVerifier>) {
    let (mut buffer, mut before, mut now, mut rejected) =
        ([0; MAX_DATAGRAM], Instant::now(), Nanos(0), 0_u64);
    loop {
        let received = socket.recv_from(&mut buffer);
        let Some(discovery) = discovery.upgrade() else { return };
        // Cap each clock step, so that a pause of this process does not make healthy peers time out.
        let instant = Instant::now();
        now.0 += (instant - std::mem::replace(&mut before, instant)).min(2 * TICK).as_nanos() as u64;
        discovery.now.store(now.0, Ordering::Relaxed);
        let authentic = received.ok().and_then(|(length, from)| {
            let bytes = &buffer[..length];
            match verifier.as_mut().map_or(Ok(bytes), |verifier| verifier.verify(system_time(), bytes)) {
                Ok(bytes) => Some((from, bytes)),
                Err(DatagramError::Replayed) => None,
                Err(why) => {
                    rejected += 1;
                    if rejected.is_power_of_two() {
                        tracing::warn!(%from, times = rejected, "an announcement is dropped: {why}");
                    }
                    None
                }
            }
        });
        discovery.change(|directory| {
            if let Some((SocketAddr::V4(from), bytes)) = authentic {
                directory.handle_datagram(now, from, bytes);
            }
        });
    }
}

/// A membership that is announced until it is dropped.
#[derive(Debug)]
pub(crate) struct AnnouncedMembership {
    discovery: Arc<Discovery>,
    membership: Membership,
}

impl Drop for AnnouncedMembership {
    fn drop(&mut self) {
        self.discovery.change(|directory| directory.leave(self.membership));
    }
}
