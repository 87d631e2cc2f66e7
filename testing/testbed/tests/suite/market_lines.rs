//! A publisher's channel by itself: retransmission of messages that are no longer in its ring, and the format of its packets.

use crate::support::market::{FeedKind, FeedListener};
use bus::{DatagramSocket, SocketOptions, StreamKind};
use exchange_config::ExchangeConfiguration as _;
use launcher::LocalPlan;
use node::process::StopOnDrop;
use node::{Clock, Configuration, NodeEntry, Shutdown};
use publisher::blocks::Blocks;
use publisher::{ChannelConfig, FeedChannel};
use std::net::SocketAddrV4;
use std::process::Command;

/// The longest datagram, and the headers of IPv4 and UDP.
const DATAGRAM: usize = 1_472;
const HEADERS: usize = 28;

/// Messages of many lengths.
fn messages(numbers: std::ops::Range<u64>) -> Blocks {
    let mut blocks = Blocks::default();
    numbers.for_each(|number| blocks.push(&number.to_be_bytes().repeat(2 + number as usize % 4)));
    blocks
}

/// A publisher's configuration and its channel, which answers until the guard is dropped.
fn start_channel(
    directory: &tempfile::TempDir,
    has_archive: bool,
) -> (Configuration, NodeEntry, FeedChannel, StopOnDrop) {
    let plan = LocalPlan { publishers: 1, ..LocalPlan::default() };
    let configuration = Configuration::load(&plan.write(directory.path()).unwrap()).unwrap();
    let node = configuration.node("publisher-1").unwrap().clone();
    let archive = has_archive.then(|| directory.path().join("feed.itch"));
    let ends =
        ChannelConfig { stream: StreamKind::Market, group: node.feed.unwrap(), bind: node.address, archive };
    let channel = FeedChannel::open(&configuration, &node, &ends).unwrap();
    let shutdown = Shutdown::default();
    let (mut answering, thread, until) = (channel.clone(), node.thread(0), shutdown.clone());
    std::thread::spawn(move || node::run(&mut answering, Clock::start(), thread, &until).unwrap());
    (configuration, node, channel, StopOnDrop(shutdown))
}

#[test]
fn messages_that_are_no_longer_in_the_ring_come_from_the_disk() {
    let directory = tempfile::tempdir().unwrap();
    let (configuration, node, mut channel, _stop) = start_channel(&directory, true);
    // Some thousands more than the ring holds. The first of them were never multicast.
    let (clock, all) = (Clock::start(), 75_000);
    for from in (1..all).step_by(1_000) {
        channel.publish(&messages(from..from + 1_000), 1, clock.now()).unwrap();
    }
    channel.unmute();
    let listener = FeedListener::open(&configuration, &node, FeedKind::Orders, 1);
    assert!(listener.receive(all) == messages(1..all + 1).bytes());
}

#[test]
fn a_feed_without_a_file_repeats_its_ring_and_hides_no_older_gap() {
    let directory = tempfile::tempdir().unwrap();
    let (configuration, node, mut channel, _stop) = start_channel(&directory, false);
    let (clock, all, ring) = (Clock::start(), 70_000, 1 << 16);
    for from in (1..all).step_by(1_000) {
        channel.publish(&messages(from..from + 1_000), 1, clock.now()).unwrap();
    }
    channel.unmute();
    let oldest = all + 1 - ring;
    let [beyond, within] =
        [oldest - 1, oldest].map(|from| FeedListener::open(&configuration, &node, FeedKind::Orders, from));
    assert!(within.receive(ring) == messages(oldest..all + 1).bytes());
    assert_eq!(beyond.count(), 0, "this consumer needs a snapshot");
}

#[test]
fn wireshark_recognises_moldudp64_without_errors() {
    if !test_support::skip::has("tshark (apt-get install tshark)", "tshark", &["--version"]) {
        return;
    }
    let directory = tempfile::tempdir().unwrap();
    let (_, node, mut channel, _stop) = start_channel(&directory, true);
    let group = node.feed.unwrap();
    let mut hears = DatagramSocket::join(group, &SocketOptions::LOOPBACK).unwrap();
    channel.unmute();
    channel.publish(&messages(1..1_001), 1, Clock::start().now()).unwrap();
    // A capture of raw IPv4 packets in the format of libpcap.
    let mut capture = [0xa1b2_c3d4_u32, 0x0004_0002, 0, 0, 1 << 16, 101].map(u32::to_le_bytes).concat();
    let (mut packets, mut messages) = (0, 0);
    test_support::wait::until("all messages arrive", || {
        let mut keep = |_, datagram: &[u8]| {
            capture.extend(record(group, datagram));
            packets += 1;
            // MoldUDP64 has the count after the session and the sequence number.
            messages += u16::from_be_bytes([datagram[18], datagram[19]]);
        };
        while hears.recv(&mut keep).unwrap() > 0 {}
        messages >= 1_000
    });
    let path = directory.path().join("feed.pcap");
    std::fs::write(&path, capture).unwrap();
    let read = Command::new("tshark")
        .args(["-d", &format!("udp.port=={},moldudp64", group.port()), "-T", "fields"])
        .args(["-e", "moldudp64.session", "-e", "moldudp64.count", "-e", "_ws.expert.message", "-r"])
        .arg(&path)
        .output()
        .unwrap();
    let output = String::from_utf8(read.stdout).unwrap();
    assert!(read.status.success(), "{}", String::from_utf8_lossy(&read.stderr));
    let rows: Vec<Vec<&str>> = output.lines().map(|line| line.split('\t').collect()).collect();
    assert!(rows.len() == packets && rows.iter().all(|row| row[0] == "LOCM000001"), "{output}");
    assert!(rows.iter().all(|row| !row[2].contains("alformed")), "{output}");
    let messages: u32 = rows.iter().map(|row| row[1].parse::<u32>().unwrap()).sum();
    assert_eq!(messages, 1_000, "{output}");
}

/// A datagram to a group as a record of the capture.
fn record(group: SocketAddrV4, datagram: &[u8]) -> Vec<u8> {
    assert!(datagram.len() <= DATAGRAM);
    let length = (HEADERS + datagram.len()) as u16;
    let mut record = [0, 0, length.into(), length.into()].map(u32::to_le_bytes).concat();
    record.extend([0x45, 0]);
    record.extend(length.to_be_bytes());
    record.extend([0, 0, 0, 0, 1, 17, 0, 0, 127, 0, 0, 1]);
    record.extend(group.ip().octets());
    record.extend([group.port(), group.port(), length - 20, 0].map(u16::to_be_bytes).concat());
    record.extend(datagram);
    record
}
