//! Reads datagrams from the kernel in batches, to save system calls. If the cluster has a key, only datagrams
//! with a valid seal (authentication trailer) reach the caller.

use crate::bundle;
use crate::socket::BusError;
use quinn_udp::{RecvMeta, UdpSockRef, UdpSocketState};
use seal::{DatagramError, DatagramVerifier, Key};
use std::io::{self, IoSliceMut};
use std::net::{SocketAddr, SocketAddrV4, UdpSocket};
use std::time::{SystemTime, UNIX_EPOCH};
use wire::Nanos;

/// Number of receive buffers that one system call fills.
const RECEIVE_BUFFERS: usize = 16;
/// Length of a receive buffer, in bytes. With GRO the kernel joins datagrams of equal length from one sender,
/// up to the length of an IP packet.
const RECEIVE_BUFFER_LEN: usize = 65_536;
/// The maximum number of pending network errors that one call skips.
const MAX_PENDING_ERRORS: usize = 4;

const _: () = assert!(RECEIVE_BUFFERS <= quinn_udp::BATCH_SIZE);

/// The wall-clock time used to timestamp and verify authenticated datagrams. It follows clock adjustments.
#[expect(clippy::disallowed_methods, reason = "the protocol cores never see this time")]
pub(crate) fn system_time() -> Nanos {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    Nanos(u64::try_from(since.as_nanos()).unwrap_or(u64::MAX))
}

/// Configures a socket for batched sends and receives.
pub(crate) fn prepare(socket: &UdpSocket, address: SocketAddrV4) -> Result<UdpSocketState, BusError> {
    let failed = |source| BusError::Open { address, step: "prepare the socket for batches", source };
    UdpSocketState::new(UdpSockRef::from(socket)).map_err(failed)
}

/// The result of one batched read.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Read {
    /// The number of datagrams, dropped ones included.
    pub(crate) datagrams: usize,
    /// Whether more may be waiting.
    pub(crate) has_more: bool,
}

/// The receive side of a kernel socket.
#[derive(Debug)]
pub(crate) struct KernelReader {
    address: SocketAddrV4,
    buffers: Box<[u8]>,
    metas: [RecvMeta; RECEIVE_BUFFERS],
    verifier: Option<Box<DatagramVerifier>>,
    /// The number of datagrams that failed authentication.
    pub(crate) rejected: u64,
}

impl KernelReader {
    pub(crate) fn new(address: SocketAddrV4, key: Option<Key>) -> Self {
        Self {
            address,
            buffers: vec![0; RECEIVE_BUFFERS * RECEIVE_BUFFER_LEN].into_boxed_slice(),
            metas: [RecvMeta::default(); RECEIVE_BUFFERS],
            verifier: key.map(|key| Box::new(DatagramVerifier::new(key, address.port(), system_time()))),
            rejected: 0,
        }
    }

    /// Receives one batch, and passes each authentic datagram to `show`.
    pub(crate) fn read(
        &mut self,
        socket: &UdpSocket,
        state: &UdpSocketState,
        mut show: impl FnMut(SocketAddr, &[u8]),
    ) -> io::Result<Read> {
        let filled = self.fill(socket, state)?;
        let now = if self.verifier.is_some() && filled > 0 { system_time() } else { Nanos(0) };
        let mut datagrams = 0;
        for (meta, buffer) in
            self.metas[..filled].iter().zip(self.buffers.as_chunks_mut::<RECEIVE_BUFFER_LEN>().0)
        {
            // Count an empty datagram here, since the loop below skips it. None of our protocols sends one.
            datagrams += usize::from(meta.len == 0);
            for datagram in buffer[..meta.len].chunks_mut(meta.stride.max(1)) {
                datagrams += 1;
                let opened = match &mut self.verifier {
                    Some(verifier) => verifier.open(now, datagram),
                    None => Ok(&*datagram),
                };
                match opened {
                    Ok(datagram) => bundle::unpack(datagram, |datagram| show(meta.addr, datagram)),
                    // Networks duplicate datagrams, so this needs no warning.
                    Err(DatagramError::Replayed) => {}
                    Err(why) => {
                        self.rejected += 1;
                        if self.rejected.is_power_of_two() {
                            let (address, from, times) = (self.address, meta.addr, self.rejected);
                            tracing::warn!(%address, %from, times, "a datagram is dropped: {why}");
                        }
                    }
                }
            }
        }
        Ok(Read { datagrams, has_more: filled == RECEIVE_BUFFERS })
    }

    /// Returns the number of buffers that the kernel has filled.
    fn fill(&mut self, socket: &UdpSocket, state: &UdpSocketState) -> io::Result<usize> {
        let mut chunks = self.buffers.as_chunks_mut::<RECEIVE_BUFFER_LEN>().0.iter_mut();
        let mut slices: [IoSliceMut<'_>; RECEIVE_BUFFERS] =
            std::array::from_fn(|_| IoSliceMut::new(chunks.next().expect("one buffer for each slice")));
        let mut result = state.recv(UdpSockRef::from(socket), &mut slices, &mut self.metas);
        for _ in 0..MAX_PENDING_ERRORS {
            match &result {
                Err(error) if is_pending_error(error) => {
                    tracing::debug!(address = %self.address, %error, "the network reported an error");
                    result = state.recv(UdpSockRef::from(socket), &mut slices, &mut self.metas);
                }
                _ => break,
            }
        }
        match result {
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => Ok(0),
            other => other,
        }
    }
}

/// Whether `error` is an asynchronous network error, caused by an earlier datagram or an interface rather
/// than by this call. The kernel reports each only once.
fn is_pending_error(error: &io::Error) -> bool {
    use io::ErrorKind::{
        ConnectionRefused, ConnectionReset, HostUnreachable, NetworkDown, NetworkUnreachable,
    };
    matches!(
        error.kind(),
        ConnectionRefused | ConnectionReset | HostUnreachable | NetworkDown | NetworkUnreachable
    )
}
