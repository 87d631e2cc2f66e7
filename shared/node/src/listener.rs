//! Listeners for clients, over IPv4 and IPv6.

use socket2::{Domain, Socket, Type};
use std::io;
use std::net::{IpAddr, Ipv6Addr, SocketAddr, TcpListener};

/// Connections that wait until they are accepted.
const BACKLOG: i32 = 1_024;
/// The bits of an IPv6 address that a client cannot choose: most get a whole network.
const NETWORK_BITS: u32 = 64;

/// Listens at an address, without blocking. `[::]` takes clients of both families.
///
/// # Errors
/// The address is in use, or not this host's.
pub fn listen(address: SocketAddr) -> io::Result<TcpListener> {
    let socket = Socket::new(Domain::for_address(address), Type::STREAM, None)?;
    if address.is_ipv6() {
        // The system's default may be another one.
        socket.set_only_v6(false)?;
    }
    // Connections of an earlier process may still be closing.
    socket.set_reuse_address(true)?;
    socket.set_nonblocking(true)?;
    socket.bind(&address.into())?;
    socket.listen(BACKLOG)?;
    Ok(socket.into())
}

/// The address of a client as IPv4 if it is one, whichever listener it uses.
#[must_use]
pub fn client_address(peer: IpAddr) -> IpAddr {
    peer.to_canonical()
}

/// The addresses that count as one client for limits: a single one of IPv4, a /64 network of IPv6.
#[must_use]
pub fn client_network(peer: IpAddr) -> IpAddr {
    match client_address(peer) {
        IpAddr::V6(address) => {
            let network =
                address.to_bits() >> (Ipv6Addr::BITS - NETWORK_BITS) << (Ipv6Addr::BITS - NETWORK_BITS);
            Ipv6Addr::from_bits(network).into()
        }
        address @ IpAddr::V4(_) => address,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::net::{Ipv4Addr, TcpStream};

    #[test]
    fn clients_of_both_families_reach_one_listener() {
        let listener = match listen((Ipv6Addr::UNSPECIFIED, 0).into()) {
            Err(error) if error.raw_os_error() == Some(rustix::io::Errno::AFNOSUPPORT.raw_os_error()) => {
                return testing::skip::skip(testing::skip::needs::IPV6);
            }
            listener => listener.unwrap(),
        };
        listener.set_nonblocking(false).unwrap();
        let port = listener.local_addr().unwrap().port();
        let _ipv4 = TcpStream::connect((Ipv4Addr::LOCALHOST, port)).unwrap();
        assert_eq!(client_address(listener.accept().unwrap().1.ip()), IpAddr::from(Ipv4Addr::LOCALHOST));
        if let Ok(_ipv6) = TcpStream::connect((Ipv6Addr::LOCALHOST, port)) {
            assert_eq!(client_address(listener.accept().unwrap().1.ip()), IpAddr::from(Ipv6Addr::LOCALHOST));
        }
    }

    #[test]
    fn an_ipv6_network_counts_as_one_client() {
        let network = |text: &str| client_network(text.parse().unwrap()).to_string();
        assert_eq!(network("2001:db8:1:2:3:4:5:6"), "2001:db8:1:2::");
        assert_eq!(network("::ffff:10.0.0.7"), "10.0.0.7");
        assert_eq!(network("10.0.0.7"), "10.0.0.7");
    }
}
