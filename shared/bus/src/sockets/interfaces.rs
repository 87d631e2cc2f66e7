//! Restores multicast settings after a network interface is recreated.
//!
//! When a network manager deletes and recreates an interface, the kernel silently drops sockets' group
//! memberships on it and their choice of outgoing interface. A background thread therefore reapplies both
//! twice a second. This is harmless when nothing has changed, because the kernel rejects a duplicate join.
//!
//! Sockets on the loopback interface are skipped, since it cannot be deleted.

use socket2::SockRef;
use std::collections::BTreeSet;
use std::io;
use std::net::{Ipv4Addr, UdpSocket};
use std::sync::{Arc, Mutex, Once, PoisonError, Weak};
use std::time::Duration;

/// Interval between two checks.
const CHECK_INTERVAL: Duration = Duration::from_millis(500);
/// Linux `EADDRINUSE`: the socket is a member already.
const ALREADY_MEMBER: i32 = 98;
/// Linux `ENODEV` and `EADDRNOTAVAIL`: no interface has the address.
const NO_INTERFACE: [i32; 2] = [19, 99];

/// A socket whose multicast settings are reapplied periodically for as long as it is open, in case its
/// network interface has been recreated.
#[derive(Debug)]
struct CheckedSocket {
    socket: Weak<UdpSocket>,
    /// The joined group; `None` for a socket that only sends.
    group: Option<Ipv4Addr>,
    interface: Ipv4Addr,
}

/// State of one socket at a check.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Membership {
    /// Group and interface are set.
    Intact,
    /// The socket had to join its group again.
    Renewed,
    /// No interface has its address.
    NoInterface,
}

static SOCKETS: Mutex<Vec<CheckedSocket>> = Mutex::new(Vec::new());
/// The IP addresses that this process's sockets use but that are currently not assigned to any interface.
static MISSING: Mutex<BTreeSet<Ipv4Addr>> = Mutex::new(BTreeSet::new());
static START_THREAD: Once = Once::new();

fn lock<T>(cell: &Mutex<T>) -> std::sync::MutexGuard<'_, T> {
    // Poisoning is safe to ignore: a panic cannot leave an entry half-written.
    cell.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Returns the addresses that this process's sockets use but that are currently not assigned to any
/// interface. Those sockets receive no multicast.
#[must_use]
pub fn missing_addresses() -> Vec<Ipv4Addr> {
    lock(&MISSING).iter().copied().collect()
}

/// Registers a socket for periodic checks. `group` is the group that it has joined, if any.
pub(crate) fn check_periodically(socket: &Arc<UdpSocket>, group: Option<Ipv4Addr>, interface: Ipv4Addr) {
    if interface.is_loopback() {
        return;
    }
    lock(&SOCKETS).push(CheckedSocket { socket: Arc::downgrade(socket), group, interface });
    START_THREAD.call_once(|| {
        let started = std::thread::Builder::new().name("interfaces".to_owned()).spawn(|| {
            loop {
                std::thread::park_timeout(CHECK_INTERVAL);
                check();
            }
        });
        if let Err(error) = started {
            tracing::warn!(%error, "no thread watches the network interfaces: if one is deleted and recreated, restart this process");
        }
    });
}

/// Reapplies the multicast settings of every registered socket, and logs any interface that has disappeared
/// or been recreated.
fn check() {
    let mut sockets = lock(&SOCKETS);
    sockets.retain(|checked| checked.socket.strong_count() > 0);
    let (mut missing_now, mut renewed) = (BTreeSet::new(), BTreeSet::new());
    for CheckedSocket { socket, group, interface } in &*sockets {
        let Some(socket) = socket.upgrade() else { continue };
        match renew_membership(&socket, *group, *interface) {
            Ok(Membership::Intact) => {}
            Ok(Membership::Renewed) => {
                renewed.insert((*interface, *group));
            }
            Ok(Membership::NoInterface) => {
                missing_now.insert(*interface);
            }
            Err(error) => tracing::error!(
                %interface,
                %error,
                "a socket could not join its group or use its network interface again: restart this process"
            ),
        }
    }
    drop(sockets);
    let before = std::mem::replace(&mut *lock(&MISSING), missing_now.clone());
    for interface in missing_now.difference(&before) {
        tracing::error!(
            %interface,
            "no network interface of this host has this address any more: this process receives no multicast until one has it again"
        );
    }
    let interfaces: BTreeSet<_> = renewed.iter().map(|(interface, _)| *interface).collect();
    for interface in interfaces {
        let groups = renewed.iter().filter(|(on, _)| *on == interface).count();
        tracing::warn!(%interface, groups, "the network interface with this address was recreated: its groups are joined again");
    }
}

fn renew_membership(
    socket: &UdpSocket,
    group: Option<Ipv4Addr>,
    interface: Ipv4Addr,
) -> io::Result<Membership> {
    let asked = match &group {
        Some(group) => socket.join_multicast_v4(group, &interface),
        None => SockRef::from(socket).set_multicast_if_v4(&interface),
    };
    match asked {
        Ok(()) if group.is_some() => Ok(Membership::Renewed),
        Ok(()) => Ok(Membership::Intact),
        Err(error) if error.raw_os_error() == Some(ALREADY_MEMBER) => Ok(Membership::Intact),
        Err(error) if error.raw_os_error().is_some_and(|code| NO_INTERFACE.contains(&code)) => {
            if let Some(group) = group {
                // Leave the group, because memberships on deleted interfaces still count towards the kernel's
                // limit of 20. On later checks there is nothing to leave, so ignore the error.
                let _ = socket.leave_multicast_v4(&group, &interface);
            }
            Ok(Membership::NoInterface)
        }
        Err(error) => Err(error),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::socket::{SocketOptions, open_group, open_unicast};
    use std::net::SocketAddrV4;

    #[test]
    fn an_existing_membership_is_kept_and_a_lost_one_is_renewed() {
        let group = Ipv4Addr::new(239, 255, 77, 1);
        let socket = open_group(SocketAddrV4::new(group, 0), &SocketOptions::LOOPBACK).unwrap().socket;
        let check = |interface| renew_membership(&socket, Some(group), interface).unwrap();
        assert_eq!(check(Ipv4Addr::LOCALHOST), Membership::Intact);
        // Simulate a deleted interface, for which the kernel drops the membership.
        socket.leave_multicast_v4(&group, &Ipv4Addr::LOCALHOST).unwrap();
        assert_eq!(
            [check(Ipv4Addr::LOCALHOST), check(Ipv4Addr::LOCALHOST)],
            [Membership::Renewed, Membership::Intact]
        );
        assert_eq!(check(Ipv4Addr::new(198, 51, 100, 1)), Membership::NoInterface);
    }

    #[test]
    fn a_socket_that_only_sends_gets_its_interface_again_if_there_is_one() {
        let address = SocketAddrV4::new(Ipv4Addr::LOCALHOST, 0);
        let socket = open_unicast(address, &SocketOptions::LOOPBACK).unwrap().socket;
        assert_eq!(renew_membership(&socket, None, Ipv4Addr::LOCALHOST).unwrap(), Membership::Intact);
        assert_eq!(
            renew_membership(&socket, None, Ipv4Addr::new(198, 51, 100, 1)).unwrap(),
            Membership::NoInterface
        );
    }
}
