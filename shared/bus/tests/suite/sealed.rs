//! Sealed datagrams over real sockets: only those of nodes with the same key are received, single ones and
//! batches alike.
#![allow(clippy::disallowed_methods, reason = "a test of real sockets waits in real time")]

use bus::{DatagramSocket, Destination, SocketOptions, Transmit};
use seal::Key;
use std::net::{Ipv4Addr, SocketAddr, SocketAddrV4};
use std::time::{Duration, Instant};

/// Time limit of a test; datagrams on one host arrive at once.
const TIME_LIMIT: Duration = test_support::wait::PATIENCE;

fn socket(key: Option<Key>) -> DatagramSocket {
    let options = SocketOptions { key, ..SocketOptions::LOOPBACK };
    DatagramSocket::bind(SocketAddrV4::new(Ipv4Addr::LOCALHOST, 0), &options).unwrap()
}

/// Receives datagrams until this one arrives.
fn receive_until(receiver: &mut DatagramSocket, last: &[u8]) -> Vec<Vec<u8>> {
    let (mut received, begun) = (Vec::new(), Instant::now());
    while received.last().is_none_or(|datagram: &Vec<u8>| datagram != last) {
        assert!(begun.elapsed() < TIME_LIMIT, "only {received:?} came");
        receiver.recv(|_, datagram| received.push(datagram.to_vec())).unwrap();
    }
    received
}

/// The next datagram of a socket without a key, with its seal.
fn as_on_the_network(outsider: &mut DatagramSocket) -> Vec<u8> {
    let (mut sealed, begun) = (Vec::new(), Instant::now());
    while sealed.is_empty() {
        assert!(begun.elapsed() < TIME_LIMIT, "nothing came");
        outsider.recv(|_, datagram| sealed.extend_from_slice(datagram)).unwrap();
    }
    sealed
}

#[test]
fn only_datagrams_sealed_with_the_same_key_are_received() {
    let (key, other) = (Key::new([7; 32]), Key::new([8; 32]));
    let mut receiver = socket(Some(key));
    let to = SocketAddr::V4(receiver.local_addr());
    // Datagrams of equal length and a shorter one, in one batch if the kernel supports it.
    let datagrams: Vec<Vec<u8>> = (0..9).map(|n| vec![n; if n < 8 { 900 } else { 5 }]).collect();
    let bytes = datagrams.concat();
    let transmit = Transmit { to: Destination::Peer(to), bytes: &bytes, segment_len: 900 };
    for outsider in [None, Some(other)] {
        let mut outsider = socket(outsider);
        outsider.send_to(b"from an outsider", to).unwrap();
        outsider.send(&transmit, to).unwrap();
    }
    let mut member = socket(Some(key));
    member.send(&transmit, to).unwrap();
    member.send_to(b"the last one", to).unwrap();
    let mut expected = datagrams.clone();
    expected.push(b"the last one".to_vec());
    assert_eq!(receive_until(&mut receiver, b"the last one"), expected);
    assert_eq!(receiver.rejected(), 2 * (1 + 9));
}

#[test]
fn a_replayed_datagram_is_not_received_again() {
    let key = Some(Key::new([7; 32]));
    let (mut receiver, mut other, mut outsider) = (socket(key), socket(key), socket(None));
    let mut member = socket(key);
    for to in [&receiver, &other, &outsider] {
        member.send_to(b"I am here", SocketAddr::V4(to.local_addr())).unwrap();
    }
    assert_eq!(receive_until(&mut receiver, b"I am here").len(), 1);
    assert_eq!(receive_until(&mut other, b"I am here").len(), 1);
    let sealed = as_on_the_network(&mut outsider);
    assert_eq!(sealed.len(), b"I am here".len() + seal::SEAL_LEN);
    for again in [&receiver, &other] {
        outsider.send_to(&sealed, SocketAddr::V4(again.local_addr())).unwrap();
    }
    for receiver in [&mut receiver, &mut other] {
        member.send_to(b"not a replay", SocketAddr::V4(receiver.local_addr())).unwrap();
        assert_eq!(receive_until(receiver, b"not a replay").len(), 1);
    }
}

#[test]
fn a_socket_encrypts_from_its_first_datagram_on() {
    let key = Some(Key::new([7; 32]));
    let (mut receiver, mut outsider, mut member) = (socket(key), socket(None), socket(key));
    for to in [&receiver, &outsider] {
        member.send_to(b"an order", SocketAddr::V4(to.local_addr())).unwrap();
    }
    assert_eq!(receive_until(&mut receiver, b"an order").len(), 1);
    assert!(!as_on_the_network(&mut outsider).windows(8).any(|bytes| bytes == b"an order"));
}
