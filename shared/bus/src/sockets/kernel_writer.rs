//! Sends batches of datagrams through the kernel, using GSO where available. If the cluster has a key, each
//! datagram is encrypted, and gets a seal (authentication trailer).

use crate::batch::{MAX_BATCH_BYTES, MAX_BATCH_SEGMENTS, Transmit};
use crate::kernel_reader::system_time;
use crate::udp::SendOutcome;
use crate::unicast::{Members, send_to_each};
use quinn_udp::{UdpSockRef, UdpSocketState};
use seal::{DatagramSealer, Key, SEAL_LEN, SenderId};
use std::io;
use std::net::{SocketAddr, UdpSocket};
use std::sync::Arc;

/// The maximum size of a batch, including its authentication trailers.
const MAX_SEALED_BATCH_BYTES: usize = MAX_BATCH_BYTES + MAX_BATCH_SEGMENTS * SEAL_LEN;

const _: () = assert!(MAX_SEALED_BATCH_BYTES <= crate::mold::MAX_UDP_PAYLOAD);

/// The send side of a kernel socket.
#[derive(Debug)]
pub(crate) struct KernelWriter {
    socket: Arc<UdpSocket>,
    state: Arc<UdpSocketState>,
    /// Encrypts and authenticates outgoing datagrams; `None` if the cluster has no key.
    sealer: Option<Box<DatagramSealer>>,
    /// On a network without multicast, the group's members, each of which is sent its own copy of a datagram.
    members: Option<Members>,
}

impl KernelWriter {
    pub(crate) fn new(
        socket: Arc<UdpSocket>,
        state: Arc<UdpSocketState>,
        key: Option<Key>,
        members: Option<Members>,
    ) -> Self {
        let sealer = key.map(|key| {
            let sender = SenderId::new(rand::random());
            Box::new(DatagramSealer::encrypting(key, sender, MAX_SEALED_BATCH_BYTES))
        });
        Self { socket, state, sealer, members }
    }

    pub(crate) fn send(&mut self, transmit: &Transmit<'_>, to: SocketAddr) -> io::Result<SendOutcome> {
        let Some(mut sealer) = self.sealer.take() else { return self.send_to_all(transmit, to) };
        let bytes = sealer.seal(system_time(), to.port(), transmit.datagrams());
        let sealed = Transmit { bytes, segment_len: transmit.segment_len + SEAL_LEN, ..*transmit };
        let sent = self.send_to_all(&sealed, to);
        self.sealer = Some(sealer);
        sent
    }

    /// Sends to `to`. If that is a group and the network has no multicast, sends to each member instead.
    fn send_to_all(&mut self, transmit: &Transmit<'_>, to: SocketAddr) -> io::Result<SendOutcome> {
        match (&mut self.members, to) {
            (Some(members), SocketAddr::V4(group)) if group.ip().is_multicast() => members.update(group),
            _ => return self.send_batch(transmit, to),
        };
        let mut left = self.members.as_ref().map_or(&[][..], Members::addresses);
        let is_one_call = transmit.bytes.len() <= transmit.segment_len || self.state.max_gso_segments() > 1;
        while let Some(&first) = left.first() {
            let sent = if is_one_call {
                send_to_each(&self.socket, transmit.bytes, transmit.segment_len, left)
            } else {
                0
            };
            // If `sendmmsg` sent nothing, send to the first member alone to get the actual error. An
            // unreachable member is then skipped, so that the others still get the datagrams.
            if sent == 0 && self.send_batch(transmit, first.into())? == SendOutcome::WouldBlock {
                return Ok(SendOutcome::WouldBlock);
            }
            left = &left[sent.max(1)..];
        }
        Ok(SendOutcome::Sent)
    }

    fn send_batch(&self, transmit: &Transmit<'_>, to: SocketAddr) -> io::Result<SendOutcome> {
        let many = transmit.bytes.len() > transmit.segment_len;
        if many && self.state.max_gso_segments() > 1 {
            let sent = self.send_segments(transmit.bytes, Some(transmit.segment_len), to)?;
            // A failed send may reveal that the device lacks GSO, which lowers `max_gso_segments` to 1. In
            // that case, fall through and send the datagrams individually.
            if sent != SendOutcome::Lost || self.state.max_gso_segments() > 1 {
                return Ok(sent);
            }
        }
        for datagram in transmit.datagrams() {
            let sent = self.send_segments(datagram, None, to)?;
            if sent != SendOutcome::Sent {
                return Ok(sent);
            }
        }
        Ok(SendOutcome::Sent)
    }

    fn send_segments(
        &self,
        contents: &[u8],
        segment_size: Option<usize>,
        destination: SocketAddr,
    ) -> io::Result<SendOutcome> {
        let transmit = quinn_udp::Transmit { destination, ecn: None, contents, segment_size, src_ip: None };
        match self.state.try_send(UdpSockRef::from(&self.socket), &transmit) {
            Ok(()) => Ok(SendOutcome::Sent),
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => Ok(SendOutcome::WouldBlock),
            Err(error) if quinn_udp::is_msg_size_err(&error) => Err(io::Error::new(
                error.kind(),
                format!(
                    "{} bytes to {destination} are more than the interface takes in one datagram; \
                     configure shorter datagrams",
                    segment_size.unwrap_or(contents.len())
                ),
            )),
            Err(error) => {
                tracing::debug!(%destination, %error, "a datagram could not be sent");
                Ok(SendOutcome::Lost)
            }
        }
    }
}
