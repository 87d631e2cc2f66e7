//! Dual-stack TCP listeners for clients, and the rules for identifying a client by its address.

use ipnet::IpNet;
use serde::de::{Deserialize, Deserializer, Error as _};
use socket2::{Domain, Socket, Type};
use std::io;
use std::net::{IpAddr, Ipv6Addr, SocketAddr, TcpListener};

/// The length of the accept queue.
const BACKLOG: i32 = 1_024;
/// The IPv6 prefix length that identifies a client. Most clients get a whole /64 and can choose the remaining
/// bits freely.
const NETWORK_BITS: u32 = 64;

/// Opens a non-blocking listener. `[::]` accepts both IPv4 and IPv6 clients.
///
/// # Errors
/// The address is in use or does not belong to this host.
pub fn listen(address: SocketAddr) -> io::Result<TcpListener> {
    let socket = Socket::new(Domain::for_address(address), Type::STREAM, None)?;
    if address.is_ipv6() {
        // Enable dual-stack explicitly, since the system default varies.
        socket.set_only_v6(false)?;
    }
    // Allow binding while the connections of a previous process are still closing.
    socket.set_reuse_address(true)?;
    socket.set_nonblocking(true)?;
    socket.bind(&address.into())?;
    socket.listen(BACKLOG)?;
    Ok(socket.into())
}

/// Normalizes a peer's address: an IPv4-mapped address from a dual-stack listener becomes plain IPv4.
#[must_use]
pub fn client_address(peer: IpAddr) -> IpAddr {
    peer.to_canonical()
}

/// The key for per-client limits: the address itself for IPv4, or its /64 network for IPv6.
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

/// The load balancers that are trusted to report a client's real address.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Proxies(Vec<IpNet>);

impl Proxies {
    /// Parses a list of IP addresses and CIDR networks.
    ///
    /// # Errors
    /// An entry is neither an address nor a network.
    pub fn parse(texts: &[impl AsRef<str>]) -> Result<Self, String> {
        let parse = |text: &str| {
            let address = text.parse().map(|address: IpAddr| address.to_canonical().into());
            address.or_else(|_| text.parse()).map_err(|_| {
                format!(
                    "\"{text}\" is neither an address nor a network, as in \"10.0.3.7\" or \"10.0.3.0/24\""
                )
            })
        };
        texts.iter().map(|text| parse(text.as_ref().trim())).collect::<Result<_, _>>().map(Self)
    }

    /// Whether `peer` is a trusted load balancer.
    #[must_use]
    pub fn contains(&self, peer: IpAddr) -> bool {
        self.0.iter().any(|network| network.contains(&client_address(peer)))
    }
}

impl<'de> Deserialize<'de> for Proxies {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        Self::parse(&Vec::<String>::deserialize(from)?).map_err(D::Error::custom)
    }
}

/// The number of bytes that have arrived at a socket and have not been read.
pub fn unread_bytes(socket: impl std::os::fd::AsFd) -> std::io::Result<usize> {
    Ok(usize::try_from(rustix::io::ioctl_fionread(socket)?).unwrap_or(usize::MAX))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::net::{Ipv4Addr, TcpStream};

    #[test]
    fn clients_of_both_families_reach_one_listener() {
        let listener = match listen((Ipv6Addr::UNSPECIFIED, 0).into()) {
            Err(error) if error.raw_os_error() == Some(rustix::io::Errno::AFNOSUPPORT.raw_os_error()) => {
                return test_support::skip::skip(test_support::skip::needs::IPV6);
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
    fn proxies_are_addresses_or_networks_of_either_family() {
        let proxies = Proxies::parse(&["10.0.3.0/24", " 10.9.9.9", "2001:db8::/32"]).unwrap();
        let peers = ["10.0.3.200", "::ffff:10.9.9.9", "2001:db8::1", "10.0.4.1", "10.9.9.8"];
        assert_eq!(
            peers.map(|peer| proxies.contains(peer.parse().unwrap())),
            [true, true, true, false, false]
        );
        assert!(Proxies::parse(&["balancer"]).is_err_and(|error| error.contains("\"balancer\" is neither")));
    }

    #[test]
    fn an_ipv6_network_counts_as_one_client() {
        let network = |text: &str| client_network(text.parse().unwrap()).to_string();
        assert_eq!(network("2001:db8:1:2:3:4:5:6"), "2001:db8:1:2::");
        assert_eq!(network("::ffff:10.0.0.7"), "10.0.0.7");
        assert_eq!(network("10.0.0.7"), "10.0.0.7");
    }
}
