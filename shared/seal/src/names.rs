//! Stable placeholder addresses (aliases) for host names, whose real addresses may be unknown or may change.
//!
//! The protocol state machines store plain socket addresses. For a named host they get an alias in
//! 0.1.0.0/16, a range that no network uses. Code that sends or connects translates the alias with
//! [`resolve`]. The DNS lookups themselves happen elsewhere in the process.

use std::io;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Mutex, PoisonError};

/// The first two bytes of an alias. The last two are the name's index.
const PREFIX: [u8; 2] = [0, 1];
/// The size of the address table, which exceeds the number of hosts that a cluster can have. Aliases of
/// further names never resolve.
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

/// Sets the address that an alias resolves to, and returns the previous one.
pub fn set_address(alias: Ipv4Addr, address: Ipv4Addr) -> Option<Ipv4Addr> {
    let before = ADDRESSES.get(index(alias.into())?)?.swap(address.into(), Ordering::Relaxed);
    (before != 0).then(|| before.into())
}

/// Translates an alias to its current address, or returns `None` if its name is unresolved. Other addresses
/// are returned unchanged.
#[inline]
#[must_use]
pub fn resolve(address: SocketAddr) -> Option<SocketAddr> {
    let Some(index) = index(address.ip()) else { return Some(address) };
    let found = ADDRESSES.get(index)?.load(Ordering::Relaxed);
    (found != 0).then(|| (Ipv4Addr::from(found), address.port()).into())
}

/// Like [`resolve`], but returns an I/O error, for use when connecting.
///
/// # Errors
/// The name is unresolved.
pub fn resolve_to_connect(address: SocketAddr) -> io::Result<SocketAddr> {
    resolve(address)
        .ok_or_else(|| io::Error::new(io::ErrorKind::HostUnreachable, "its name cannot be resolved"))
}

/// Formats an address for display, showing an alias as its host name.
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
