//! Sockets of one process exchange datagrams without the kernel, and reach others through it.

use bus::{DatagramSocket, Destination, SendOutcome, Socket, SocketOptions, Transmit};
use bus::{Reader, Waker, in_process};
use std::net::{Ipv4Addr, SocketAddr, SocketAddrV4, UdpSocket};
use std::os::fd::AsRawFd;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;
use test_support::own_process;
use test_support::ports::free_port;
use test_support::wait::{self, PATIENCE};

const ANY_PORT: SocketAddrV4 = SocketAddrV4::new(Ipv4Addr::LOCALHOST, 0);
/// Groups of this test, on ports that the kernel has just given to it.
const GROUP: Ipv4Addr = Ipv4Addr::new(239, 255, 78, 1);
const INTERNAL_GROUP: Ipv4Addr = Ipv4Addr::new(239, 255, 78, 2);

/// A member of the group that is no socket of `bus`, as in another process.
fn member_elsewhere(group: SocketAddrV4) -> UdpSocket {
    let socket = socket2::Socket::new(socket2::Domain::IPV4, socket2::Type::DGRAM, None).unwrap();
    socket.set_reuse_address(true).unwrap();
    socket.bind(&SocketAddr::V4(group).into()).unwrap();
    let socket = UdpSocket::from(socket);
    socket.join_multicast_v4(group.ip(), &Ipv4Addr::LOCALHOST).unwrap();
    socket.set_read_timeout(Some(PATIENCE)).unwrap();
    socket
}

/// Waits for so many datagrams, and returns them with all others that are there.
fn receive(socket: &mut DatagramSocket, count: usize) -> Vec<(SocketAddr, Vec<u8>)> {
    let mut received = Vec::new();
    wait::until("the datagrams arrive", || {
        while socket.recv(|from, bytes| received.push((from, bytes.to_vec()))).unwrap() > 0 {}
        received.len() >= count
    });
    received
}

#[test]
fn each_datagram_arrives_once_and_other_processes_receive_groups_that_are_not_internal() {
    if !own_process::is_this() {
        let test = "each_datagram_arrives_once_and_other_processes_receive_groups_that_are_not_internal";
        return own_process::run(&[], module_path!(), test);
    }
    let group = SocketAddrV4::new(GROUP, free_port());
    let internal = SocketAddrV4::new(INTERNAL_GROUP, free_port());
    in_process::enable(&[internal]);
    let options = &SocketOptions::LOOPBACK;
    let mut members = [group, internal].map(|group| DatagramSocket::join(group, options).unwrap());
    let elsewhere = [group, internal].map(member_elsewhere);
    // The kernel returns datagrams of senders that are opened later, too.
    let mut sender = DatagramSocket::bind(ANY_PORT, options).unwrap();
    let from = SocketAddr::V4(sender.local_addr());

    for group in [group, internal] {
        assert_eq!(sender.send_to(b"hello", group.into()).unwrap(), SendOutcome::Sent);
        let batch = Transmit { to: Destination::Group, bytes: b"aaabbbcc", segment_len: 3 };
        assert_eq!(sender.send(&batch, group.into()).unwrap(), SendOutcome::Sent);
    }
    let expected = [&b"hello"[..], b"aaa", b"bbb", b"cc"].map(|bytes| (from, bytes.to_vec()));
    let mut buffer = [0; 100];
    // When the kernel has delivered them elsewhere, it has also delivered the copies that the members must drop.
    for (_, bytes) in &expected {
        let length = elsewhere[0].recv(&mut buffer).unwrap();
        assert_eq!(&buffer[..length], bytes);
    }
    for member in &mut members {
        assert_eq!(receive(member, expected.len()), expected);
    }
    elsewhere[1].set_nonblocking(true).unwrap();
    assert!(elsewhere[1].recv(&mut buffer).is_err(), "all members of this group are in the process");

    // A peer of this process, then one elsewhere, and an answer from there.
    let mut peer = DatagramSocket::bind(ANY_PORT, options).unwrap();
    sender.send_to(b"near", peer.local_addr().into()).unwrap();
    assert_eq!(receive(&mut peer, 1), [(from, b"near".to_vec())]);
    let far = UdpSocket::bind(ANY_PORT).unwrap();
    sender.send_to(b"far", far.local_addr().unwrap()).unwrap();
    let (length, back) = far.recv_from(&mut buffer).unwrap();
    assert_eq!((&buffer[..length], back), (&b"far"[..], from));
    far.send_to(b"answer", back).unwrap();
    assert_eq!(receive(&mut sender, 1), [(far.local_addr().unwrap(), b"answer".to_vec())]);

    // A closed socket is no destination any more, though several senders know it, and its port can be used again.
    let address = peer.local_addr();
    let mut other_sender = DatagramSocket::bind(ANY_PORT, options).unwrap();
    sender.send_to(b"one", address.into()).unwrap();
    other_sender.send_to(b"other", address.into()).unwrap();
    drop(peer);
    let again = UdpSocket::bind(address).unwrap();
    again.set_read_timeout(Some(PATIENCE)).unwrap();
    sender.send_to(b"again", address.into()).unwrap();
    assert_eq!(again.recv(&mut buffer).unwrap(), 5);

    a_sleeping_reader_is_woken(&mut sender);
}

/// In the same test, since `enable` holds for the whole process.
fn a_sleeping_reader_is_woken(sender: &mut DatagramSocket) {
    let woken = Arc::new(AtomicU32::new(0));
    let reader = {
        let woken = Arc::clone(&woken);
        Arc::new(Reader::new(move || {
            woken.fetch_add(1, Ordering::SeqCst);
        }))
    };
    let mut socket = DatagramSocket::bind(ANY_PORT, &SocketOptions::LOOPBACK).unwrap();
    in_process::set_waker(&[socket.as_raw_fd()], Some(&Waker::new(&reader)));
    let mut send = || sender.send_to(b"x", socket.local_addr().into()).unwrap();
    send();
    assert!(!reader.may_sleep(), "a datagram came while the thread was awake");
    assert!(reader.may_sleep());
    send();
    send();
    assert_eq!(woken.load(Ordering::SeqCst), 1, "one wake-up is enough");
    reader.awake();
    assert_eq!(receive(&mut socket, 1).len(), 3);
}

#[test]
fn the_members_of_a_group_share_one_socket_and_one_check_and_do_not_wait_for_each_other() {
    if !own_process::is_this() {
        let test = "the_members_of_a_group_share_one_socket_and_one_check_and_do_not_wait_for_each_other";
        return own_process::run(&[], module_path!(), test);
    }
    const DATAGRAMS: usize = 600;
    let group = SocketAddrV4::new(GROUP, free_port());
    in_process::enable(&[]);
    let join = || DatagramSocket::join(group, &SocketOptions::LOOPBACK).unwrap();
    let (first, mut quick, mut slow) = ([join(), join()], join(), join());
    let socket_of = |member: &DatagramSocket| {
        std::fs::read_link(format!("/proc/self/fd/{}", member.as_raw_fd())).unwrap()
    };
    assert!(first.iter().chain([&slow]).all(|member| socket_of(member) == socket_of(&quick)));
    drop(first);

    let elsewhere = UdpSocket::bind(ANY_PORT).unwrap();
    socket2::SockRef::from(&elsewhere).set_multicast_if_v4(&Ipv4Addr::LOCALHOST).unwrap();
    elsewhere.set_multicast_ttl_v4(0).unwrap();
    let mut checks = 0;
    let mut read = |member: &mut DatagramSocket| {
        let mut received = Vec::new();
        let mut show = |_, bytes: &[u8], verdict: &bus::Verdict| {
            let is_damaged = verdict.is_damaged(|| {
                checks += 1;
                bytes[0] % 2 == 1
            });
            received.push((bytes[0], is_damaged));
        };
        while member.recv_shared(&mut show).unwrap() > 0 {}
        received
    };
    let expected: Vec<_> = (0..DATAGRAMS).map(|nth| (nth as u8, nth % 2 == 1)).collect();
    for datagram in &expected {
        elsewhere.send_to(&[datagram.0; 60_000], group).unwrap();
        let received = (0..60_000).map(|_| read(&mut quick)).find(|received| {
            std::thread::park_timeout(Duration::from_millis(received.is_empty().into()));
            !received.is_empty()
        });
        assert_eq!(received.unwrap(), [*datagram]);
    }
    let late = read(&mut slow);
    assert!(late.len() > 100 && late.len() < DATAGRAMS, "its mailbox has a limit: {}", late.len());
    assert_eq!((&late[..], checks), (&expected[..late.len()], DATAGRAMS));
}

#[test]
fn another_process_is_heard_from_the_port_of_a_closed_socket() {
    if !own_process::is_this() {
        let test = "another_process_is_heard_from_the_port_of_a_closed_socket";
        return own_process::run(&[], module_path!(), test);
    }
    in_process::enable(&[]);
    let (group, options) = (SocketAddrV4::new(GROUP, free_port()), &SocketOptions::LOOPBACK);
    let mut member = DatagramSocket::join(group, options).unwrap();
    let address = SocketAddrV4::new(Ipv4Addr::LOCALHOST, free_port());
    let mut open = DatagramSocket::bind(ANY_PORT, options).unwrap();
    drop(DatagramSocket::bind(address, options).unwrap());

    let successor = UdpSocket::bind(address).unwrap();
    socket2::SockRef::from(&successor).set_multicast_if_v4(&Ipv4Addr::LOCALHOST).unwrap();
    open.send_to(b"once", group.into()).unwrap();
    successor.send_to(b"heard", group).unwrap();
    let expected = [(open.local_addr().into(), b"once".to_vec()), (address.into(), b"heard".to_vec())];
    assert_eq!(receive(&mut member, 2), expected);
}
