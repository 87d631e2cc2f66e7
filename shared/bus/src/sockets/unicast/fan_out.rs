//! Sends one batch of datagrams to many addresses with a single `sendmmsg`. It calls libc directly, because
//! no safe wrapper can pass the GSO segment length without allocating.
#![allow(unsafe_code)] // the system call

use std::net::{SocketAddrV4, UdpSocket};
use std::os::fd::AsRawFd;
use std::ptr;

/// The maximum number of destinations per system call.
const MAX_ADDRESSES: usize = 16;

/// The control message `UDP_SEGMENT`: the kernel splits the bytes into datagrams of this length.
#[repr(C)]
struct SegmentLength {
    header: libc::cmsghdr,
    length: u16,
}

/// Sends `bytes` to the addresses in `to`, in order and up to `MAX_ADDRESSES`, and returns how many sends
/// succeeded. The kernel stops at the first failure, so 0 means that `to[0]` failed.
pub(crate) fn send_to_each(
    socket: &UdpSocket,
    bytes: &[u8],
    segment_len: usize,
    to: &[SocketAddrV4],
) -> usize {
    let to = &to[..to.len().min(MAX_ADDRESSES)];
    // SAFETY: these C structs contain only integers and raw pointers, for which all-zero bytes are valid.
    let (mut names, mut messages, mut segments): (
        [libc::sockaddr_in; MAX_ADDRESSES],
        [libc::mmsghdr; MAX_ADDRESSES],
        SegmentLength,
    ) = unsafe { std::mem::zeroed() };
    segments.header.cmsg_level = libc::SOL_UDP;
    segments.header.cmsg_type = libc::UDP_SEGMENT;
    segments.header.cmsg_len = (std::mem::offset_of!(SegmentLength, length) + size_of::<u16>()) as _;
    segments.length = u16::try_from(segment_len).unwrap_or(u16::MAX);
    let contents = libc::iovec { iov_base: bytes.as_ptr().cast_mut().cast(), iov_len: bytes.len() };
    for ((address, name), message) in to.iter().zip(&mut names).zip(&mut messages) {
        name.sin_family = libc::AF_INET as libc::sa_family_t;
        name.sin_port = address.port().to_be();
        name.sin_addr.s_addr = u32::from_ne_bytes(address.ip().octets());
        let header = &mut message.msg_hdr;
        header.msg_name = ptr::from_mut(name).cast();
        header.msg_namelen = size_of::<libc::sockaddr_in>() as libc::socklen_t;
        header.msg_iov = ptr::from_ref(&contents).cast_mut();
        header.msg_iovlen = 1;
        if bytes.len() > segment_len {
            header.msg_control = ptr::from_ref(&segments).cast_mut().cast();
            header.msg_controllen = size_of::<SegmentLength>() as _;
        }
    }
    // SAFETY: the first `to.len()` messages point to `names`, `contents`, `bytes` and `segments` with their
    // true lengths, and all of these outlive the call. The kernel only reads them, and writes `msg_len` of
    // each message. The socket is borrowed, so it stays open.
    let sent =
        unsafe { libc::sendmmsg(socket.as_raw_fd(), messages.as_mut_ptr(), to.len() as libc::c_uint, 0) };
    usize::try_from(sent).unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::net::{Ipv4Addr, SocketAddr};

    #[test]
    fn each_address_gets_each_datagram_and_the_call_stops_at_a_refused_one() {
        let open = || UdpSocket::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
        let (sender, receivers) = (open(), [open(), open()]);
        let [one, other] = receivers.each_ref().map(|socket| match socket.local_addr().unwrap() {
            SocketAddr::V4(address) => address,
            SocketAddr::V6(_) => unreachable!("it is bound to IPv4"),
        });
        let refused = SocketAddrV4::new(Ipv4Addr::LOCALHOST, 0);
        assert_eq!(send_to_each(&sender, b"aaabbbc", 3, &[one, other, refused, one]), 2);
        assert_eq!(send_to_each(&sender, b"x", 1, &[refused, one]), 0);
        for receiver in &receivers {
            let mut buffer = [0; 8];
            let mut next = || receiver.recv(&mut buffer).map(|length| buffer[..length].to_vec()).unwrap();
            assert_eq!([next(), next(), next()], [&b"aaa"[..], b"bbb", b"c"]);
        }
    }
}
