//! Opens and configures UDP sockets, and warns if the kernel grants smaller buffers than requested.

use crate::interfaces;
use crate::unicast::{AnnouncedMembership, Unicast};
use seal::Key;
use socket2::{Domain, Protocol, Socket, Type};
use std::io;
use std::net::{Ipv4Addr, SocketAddr, SocketAddrV4, UdpSocket};
use std::sync::Arc;

/// Options of all sockets of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct SocketOptions {
    /// Address of the interface for multicast, in both directions.
    pub interface: Ipv4Addr,
    /// The maximum number of routers that a multicast datagram may cross; 0 keeps it on the host.
    pub ttl: u32,
    /// Whether processes on the same host receive multicast datagrams of this node.
    pub loopback: bool,
    /// The receive buffer of each socket in bytes; 0 leaves the system's default.
    pub receive_buffer: usize,
    /// The send buffer of each socket in bytes; 0 leaves the system's default.
    pub send_buffer: usize,
    /// The cluster key. If set, outgoing datagrams are authenticated, and incoming ones that fail
    /// authentication are dropped.
    pub key: Option<Key>,
    /// The address to bind, if it differs from the address that peers send to, as behind NAT.
    pub listen: Option<Ipv4Addr>,
    /// If set, groups are emulated with unicast because the network has no multicast.
    pub unicast: Option<Unicast>,
}

impl SocketOptions {
    /// Options that keep all traffic on this host.
    pub const LOOPBACK: Self = Self {
        interface: Ipv4Addr::LOCALHOST,
        ttl: 0,
        loopback: true,
        receive_buffer: 4 << 20,
        send_buffer: 1 << 20,
        key: None,
        listen: None,
        unicast: None,
    };
}

/// Why a socket could not be opened.
#[derive(Debug, thiserror::Error)]
pub enum BusError {
    /// Another socket is bound to the address.
    #[error("port in use: {address} is taken by another process; stop it or configure another port")]
    AddressInUse {
        /// The address to bind.
        address: SocketAddrV4,
    },
    /// No interface of this host has the address.
    #[error(
        "{address} is not an address of this host; check the node's address and interface in the configuration, and set \
         network.listen = \"0.0.0.0\" if the host is behind address translation"
    )]
    AddressNotAvailable {
        /// The address to bind, or the address of the interface.
        address: SocketAddrV4,
    },
    /// The address is not a multicast address.
    #[error("{address} is not a multicast group; groups are 224.0.0.0 to 239.255.255.255")]
    NotAGroup {
        /// The configured address.
        address: SocketAddrV4,
    },
    /// A setting is out of its range.
    #[error("{setting} is {value} for {address}; {expected}")]
    Setting {
        /// The address that the setting is for.
        address: SocketAddrV4,
        /// The name of the setting.
        setting: &'static str,
        /// Its value.
        value: u64,
        /// The allowed range.
        expected: &'static str,
    },
    /// Aeron is configured, and this program was built without it.
    #[error(
        "{address} is to be carried by Aeron, and this program was built without it: build it with `cargo build --release --bins \
         --features aeron`, or set network.transport = \"multicast\""
    )]
    AeronNotBuilt {
        /// The group.
        address: SocketAddrV4,
    },
    /// Aeron cannot carry the group.
    #[cfg(feature = "aeron")]
    #[error("Aeron cannot carry {address}: {reason}")]
    Aeron {
        /// The group.
        address: SocketAddrV4,
        /// The reason and the remedy.
        reason: String,
    },
    /// The kernel refused a system call.
    #[error("cannot {step} for {address}: {source}")]
    Open {
        /// The address that the socket is for.
        address: SocketAddrV4,
        /// What was attempted.
        step: &'static str,
        /// The kernel's error.
        source: io::Error,
    },
}

/// An open socket, and what the kernel granted.
#[derive(Debug)]
pub(crate) struct OpenedSocket {
    /// Shared with the thread that renews group memberships ([`interfaces`]).
    pub(crate) socket: Arc<UdpSocket>,
    /// The address to which others send.
    pub(crate) address: SocketAddrV4,
    /// Size of the receive buffer in bytes, which may be less than requested.
    pub(crate) receive_buffer: usize,
    /// On networks without multicast, keeps the socket's group membership announced until it is dropped.
    pub(crate) announced: Option<AnnouncedMembership>,
}

/// Returns a mapper that adds the address and the failed step to an OS error.
pub(crate) fn open_error(address: SocketAddrV4, step: &'static str) -> impl FnOnce(io::Error) -> BusError {
    move |source| match source.kind() {
        io::ErrorKind::AddrInUse => BusError::AddressInUse { address },
        io::ErrorKind::AddrNotAvailable => BusError::AddressNotAvailable { address },
        _ => BusError::Open { address, step, source },
    }
}

/// Opens a socket bound to a node's own address. It receives unicast, and can send to both peers and groups.
pub(crate) fn open_unicast(address: SocketAddrV4, options: &SocketOptions) -> Result<OpenedSocket, BusError> {
    let socket = open(address, options)?;
    if options.unicast.is_none() {
        // These options affect only datagrams sent to multicast groups.
        socket
            .set_multicast_if_v4(&options.interface)
            .map_err(open_error(address, "choose the multicast interface"))?;
        socket.set_multicast_ttl_v4(options.ttl).map_err(open_error(address, "set the multicast TTL"))?;
        socket
            .set_multicast_loop_v4(options.loopback)
            .map_err(open_error(address, "set the multicast loopback"))?;
    }
    let local = SocketAddrV4::new(options.listen.unwrap_or(*address.ip()), address.port());
    let mut opened = bind(socket, local, options)?;
    opened.address.set_ip(*address.ip());
    if options.unicast.is_none() {
        interfaces::check_periodically(&opened.socket, None, options.interface);
    }
    Ok(opened)
}

/// Opens a socket that receives a group's traffic on a network without multicast. A process that runs nodes
/// tries the group's own port first, so that the ports are predictable on a host with a single process. If
/// that port is taken, or the process runs no nodes, the system chooses one.
fn open_member(
    group: SocketAddrV4,
    unicast: Unicast,
    options: &SocketOptions,
) -> Result<OpenedSocket, BusError> {
    let (opened, announced) = unicast.join(group, options, |preferred, has_nodes| {
        let open_at = |port| bind(open(group, options)?, SocketAddrV4::new(*preferred.ip(), port), options);
        let opened = match open_at(if has_nodes { preferred.port() } else { 0 }) {
            Err(BusError::AddressInUse { .. }) => open_at(0)?,
            opened => opened?,
        };
        let port = opened.address.port();
        Ok((opened, port))
    })?;
    Ok(OpenedSocket { address: group, announced: Some(announced), ..opened })
}

/// Opens a socket that receives one group.
pub(crate) fn open_group(group: SocketAddrV4, options: &SocketOptions) -> Result<OpenedSocket, BusError> {
    if !group.ip().is_multicast() {
        return Err(BusError::NotAGroup { address: group });
    }
    if let Some(unicast) = options.unicast {
        return open_member(group, unicast, options);
    }
    let socket = open(group, options)?;
    // Several members on one host bind the same group and port.
    socket.set_reuse_address(true).map_err(open_error(group, "share the port"))?;
    // Turn off `IP_MULTICAST_ALL`, or Linux would also deliver the traffic of groups that other sockets on
    // this host have joined.
    socket.set_multicast_all_v4(false).map_err(open_error(group, "switch off other groups"))?;
    // Bound to the group's address, so that unicast datagrams to the port are not received.
    let opened = bind(socket, group, options)?;
    opened.socket.join_multicast_v4(group.ip(), &options.interface).map_err(|source| {
        if source.raw_os_error() == Some(NO_SUCH_DEVICE) {
            BusError::AddressNotAvailable { address: SocketAddrV4::new(options.interface, group.port()) }
        } else {
            BusError::Open { address: group, step: "join the group", source }
        }
    })?;
    interfaces::check_periodically(&opened.socket, Some(*group.ip()), options.interface);
    Ok(opened)
}

/// Linux `ENODEV`: no interface has the address that a group was to be joined on.
const NO_SUCH_DEVICE: i32 = 19;

fn open(address: SocketAddrV4, options: &SocketOptions) -> Result<Socket, BusError> {
    let socket = Socket::new(Domain::IPV4, Type::DGRAM, Some(Protocol::UDP))
        .map_err(open_error(address, "open a socket"))?;
    socket.set_nonblocking(true).map_err(open_error(address, "make the socket nonblocking"))?;
    if options.receive_buffer > 0 {
        socket
            .set_recv_buffer_size(options.receive_buffer)
            .map_err(open_error(address, "set the receive buffer"))?;
    }
    if options.send_buffer > 0 {
        socket
            .set_send_buffer_size(options.send_buffer)
            .map_err(open_error(address, "set the send buffer"))?;
    }
    Ok(socket)
}

fn bind(socket: Socket, address: SocketAddrV4, options: &SocketOptions) -> Result<OpenedSocket, BusError> {
    socket.bind(&SocketAddr::V4(address).into()).map_err(open_error(address, "bind"))?;
    // Linux reports twice the usable size: the other half is for its own bookkeeping.
    let receive_buffer =
        socket.recv_buffer_size().map_err(open_error(address, "read the receive buffer"))? / 2;
    if receive_buffer < options.receive_buffer {
        tracing::warn!(
            %address,
            asked = options.receive_buffer,
            granted = receive_buffer,
            "the receive buffer is smaller than asked for and bursts may be lost: raise it with \
             `sysctl -w net.core.rmem_max={}`",
            options.receive_buffer
        );
    }
    let send_buffer = socket.send_buffer_size().map_err(open_error(address, "read the send buffer"))? / 2;
    if send_buffer < options.send_buffer {
        tracing::warn!(
            %address,
            asked = options.send_buffer,
            granted = send_buffer,
            "the send buffer is smaller than asked for: raise it with `sysctl -w net.core.wmem_max={}`",
            options.send_buffer
        );
    }
    let socket = Arc::new(UdpSocket::from(socket));
    let address = match socket.local_addr().map_err(open_error(address, "read the local address"))? {
        SocketAddr::V4(address) => address,
        SocketAddr::V6(_) => address, // cannot be: the socket is IPv4
    };
    Ok(OpenedSocket { socket, address, receive_buffer, announced: None })
}

#[cfg(test)]
mod tests {
    use super::*;

    const ANY_PORT: SocketAddrV4 = SocketAddrV4::new(Ipv4Addr::LOCALHOST, 0);

    #[test]
    fn a_port_in_use_is_reported_with_its_address() {
        let first = open_unicast(ANY_PORT, &SocketOptions::LOOPBACK).unwrap();
        let error = open_unicast(first.address, &SocketOptions::LOOPBACK).unwrap_err();
        assert!(matches!(error, BusError::AddressInUse { address } if address == first.address));
        assert!(error.to_string().contains(&format!("port in use: {}", first.address)));
    }

    #[test]
    fn an_address_of_another_host_is_reported() {
        let elsewhere = SocketAddrV4::new(Ipv4Addr::new(198, 51, 100, 1), 0);
        let error = open_unicast(elsewhere, &SocketOptions::LOOPBACK).unwrap_err();
        assert!(matches!(error, BusError::AddressNotAvailable { address } if address == elsewhere));
        let group = SocketAddrV4::new(Ipv4Addr::new(239, 255, 1, 1), 0);
        let options = SocketOptions { interface: *elsewhere.ip(), ..SocketOptions::LOOPBACK };
        let error = open_group(group, &options).unwrap_err();
        assert!(matches!(error, BusError::AddressNotAvailable { address } if address.ip() == elsewhere.ip()));
    }

    #[test]
    fn a_group_address_must_be_a_multicast_address() {
        let error = open_group(ANY_PORT, &SocketOptions::LOOPBACK).unwrap_err();
        assert!(matches!(error, BusError::NotAGroup { address } if address == ANY_PORT));
    }

    #[test]
    fn the_granted_receive_buffer_is_read_back() {
        let options = SocketOptions { receive_buffer: 64 << 10, ..SocketOptions::LOOPBACK };
        assert_eq!(open_unicast(ANY_PORT, &options).unwrap().receive_buffer, 64 << 10);
        let greedy = SocketOptions { receive_buffer: 1 << 30, ..SocketOptions::LOOPBACK };
        assert!(open_unicast(ANY_PORT, &greedy).unwrap().receive_buffer < 1 << 30);
    }
}
