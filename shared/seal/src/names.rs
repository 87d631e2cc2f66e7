//! Aliases for the names of hosts, whose addresses can be unknown or change.
//!
//! Protocol cores keep plain socket addresses. For a host with a name they get an alias, an address in 0.1.0.0/16 that no network uses,
//! and whatever sends or connects calls [`resolve`]. Another part of the process looks the names up.

use std::io;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Mutex, PoisonError};

/// The first two bytes of an alias. The others are its index.
const PREFIX: [u8; 2] = [0, 1];
/// More than the hosts that the nodes of a cluster can have. Further names share the last alias, which has no address.
const MAX_NAMES: usize = 2_048;

static NAMES: Mutex<Vec<String>> = Mutex::new(Vec::new());
/// The address of each name; 0 while it has none.
static ADDRESSES: [AtomicU32; MAX_NAMES] = [const { AtomicU32::new(0) }; MAX_NAMES];

/// The alias of a name. It stays the same while the process runs.
pub fn alias(name: &str) -> Ipv4Addr {
    let mut names = NAMES.lock().unwrap_or_else(PoisonError::into_inner);
    let index = names.iter().position(|known| known == name).unwrap_or_else(|| {
        names.push(name.to_owned());
        names.len() - 1
    });
    let [high, low] = u16::try_from(index).unwrap_or(u16::MAX).to_be_bytes();
    Ipv4Addr::new(PREFIX[0], PREFIX[1], high, low)
}

#[inline]
fn index(address: IpAddr) -> Option<usize> {
    let IpAddr::V4(address) = address else { return None };
    let [first, second, high, low] = address.octets();
    ([first, second] == PREFIX).then(|| u16::from_be_bytes([high, low]).into())
}

/// The name for which this address stands, if it is an alias.
pub fn name_of(address: impl Into<IpAddr>) -> Option<String> {
    let index = index(address.into())?;
    NAMES.lock().unwrap_or_else(PoisonError::into_inner).get(index).cloned()
}

/// Sets the address of an alias. Returns the one before.
pub fn set_address(alias: Ipv4Addr, address: Ipv4Addr) -> Option<Ipv4Addr> {
    let before = ADDRESSES.get(index(alias.into())?)?.swap(address.into(), Ordering::Relaxed);
    (before != 0).then(|| before.into())
}

/// The present address of an alias, if it has one; any other address as it is.
#[inline]
#[must_use]
pub fn resolve(address: SocketAddr) -> Option<SocketAddr> {
    let Some(index) = index(address.ip()) else { return Some(address) };
    let found = ADDRESSES.get(index)?.load(Ordering::Relaxed);
    (found != 0).then(|| (Ipv4Addr::from(found), address.port()).into())
}

/// Like [`resolve`], for a connection.
///
/// # Errors
/// The name has no address.
pub fn resolve_to_connect(address: SocketAddr) -> io::Result<SocketAddr> {
    resolve(address)
        .ok_or_else(|| io::Error::new(io::ErrorKind::HostUnreachable, "its name cannot be resolved"))
}

/// An address for people: an alias is shown as its name.
#[must_use]
pub fn display(address: SocketAddr) -> String {
    name_of(address.ip()).map_or_else(|| address.to_string(), |name| format!("{name}:{}", address.port()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_alias_follows_its_name_and_other_addresses_stay() {
        let (one, other) = (alias("one.test"), alias("other.test"));
        assert_eq!((alias("one.test"), resolve((one, 80).into())), (one, None));
        assert_eq!(set_address(one, Ipv4Addr::new(10, 0, 0, 1)), None);
        assert_eq!(set_address(one, Ipv4Addr::new(10, 0, 0, 2)), Some(Ipv4Addr::new(10, 0, 0, 1)));
        assert_eq!(resolve((one, 80).into()), "10.0.0.2:80".parse().ok());
        assert_eq!(
            (resolve((other, 80).into()), display((other, 80).into())),
            (None, "other.test:80".to_owned())
        );
        assert_eq!(resolve("10.0.0.1:80".parse().unwrap()), "10.0.0.1:80".parse().ok());
    }
}
