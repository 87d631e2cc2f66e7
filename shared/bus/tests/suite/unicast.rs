//! Groups without multicast. Each [`Unicast`] with a configuration of its own stands for a process.

use crate::conformance::{Clock, group};
use bus::{DatagramSocket, SocketOptions, Unicast, UnicastConfig};
use seal::Key;
use std::net::{Ipv4Addr, SocketAddr, SocketAddrV4, UdpSocket};
use std::time::Duration;
use wire::NodeId;

/// The configuration of a cluster with one node, at a loopback address that no other test has.
fn cluster(test: u8, key: Option<Key>) -> (UnicastConfig, SocketAddrV4) {
    let [_, _, high, low] = std::process::id().to_be_bytes();
    let node = SocketAddrV4::new(Ipv4Addr::new(127, 32 * test + high % 32, low, 9), 20_500);
    (
        UnicastConfig { cluster: 1, key, nodes: vec![(NodeId(1), node.into())], fixed_members: Vec::new() },
        node,
    )
}

fn options(config: UnicastConfig) -> SocketOptions {
    SocketOptions { key: config.key, unicast: Some(Unicast::of(config)), ..SocketOptions::LOOPBACK }
}

/// The node's process, which has no entry for any other one.
fn node(config: &UnicastConfig, address: SocketAddrV4) -> SocketOptions {
    let options = options(UnicastConfig { nodes: Vec::new(), ..config.clone() });
    options.unicast.unwrap().serve(address, vec![NodeId(1)]);
    options
}

fn sender(options: &SocketOptions) -> DatagramSocket {
    DatagramSocket::bind(SocketAddrV4::new(Ipv4Addr::LOCALHOST, 0), options).unwrap()
}

fn has_received(socket: &mut DatagramSocket, expected: &[u8]) -> bool {
    let mut found = false;
    while socket.recv(|_, bytes| found |= bytes == expected).unwrap() > 0 {}
    found
}

fn send_until_received(
    from: &mut DatagramSocket,
    group: SocketAddrV4,
    to: &mut DatagramSocket,
    bytes: &[u8],
) {
    let clock = Clock::start();
    while !has_received(to, bytes) {
        clock.now();
        from.send_to(bytes, group.into()).unwrap();
        std::thread::park_timeout(Duration::from_millis(5));
    }
}

#[test]
fn a_node_and_a_console_reach_each_others_groups_and_a_process_without_the_key_gets_nothing() {
    let (config, address) = cluster(1, Some(Key::new([1; 32])));
    let (status, control) = (group(), group());
    // The console is there first.
    let (console, stranger) =
        (options(config.clone()), options(UnicastConfig { key: None, ..config.clone() }));
    let [mut watching, mut spying] =
        [console, stranger].map(|options| DatagramSocket::join(status, &options).unwrap());
    let node = node(&config, address);
    let mut obeying = DatagramSocket::join(control, &node).unwrap();
    send_until_received(&mut sender(&node), status, &mut watching, b"status");
    send_until_received(&mut sender(&console), control, &mut obeying, b"halt");
    send_until_received(&mut sender(&node), control, &mut obeying, b"own");
    assert!(!has_received(&mut watching, b"own"), "it is no member of that group");
    assert_eq!(spying.recv(|_, _| {}).unwrap(), 0);
}

#[test]
fn a_member_that_cannot_be_reached_does_not_keep_datagrams_from_the_others() {
    let (mut config, address) = cluster(2, None);
    let (feed, consumer) = (group(), UdpSocket::bind((*address.ip(), 0)).unwrap());
    let SocketAddr::V4(consumer_address) = consumer.local_addr().unwrap() else { panic!("it is IPv4") };
    // The kernel refuses port 0, and this one sorts first.
    config.fixed_members = vec![(feed, consumer_address), (feed, SocketAddrV4::new(Ipv4Addr::LOCALHOST, 0))];
    sender(&node(&config, address)).send_to(b"trade", feed.into()).unwrap();
    consumer.set_read_timeout(Some(test_support::wait::PATIENCE)).unwrap();
    assert_eq!(consumer.recv(&mut [0; 16]).unwrap(), 5);
}
