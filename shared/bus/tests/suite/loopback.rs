//! Publications and subscriptions over UDP multicast on this host: the conformance tests, and what is special
//! to UDP.
#![allow(clippy::unwrap_used)] // helpers of tests may fail like tests

use crate::conformance;
use crate::conformance::{ANY_PORT, Clock, Consumer, content, group, publication, session, subscription};
use bus::mold::{self, Packet, RequestPacket};
use bus::{
    DatagramSocket, Delivery, Faults, GapConfig, GroupTransport, MulticastPublication, Publication,
    PublicationConfig, PublisherConfig, SocketOptions, Subscription,
};
use std::net::SocketAddr;

const OVER_UDP: &GroupTransport = &GroupTransport::Multicast;

#[test]
fn subscribers_with_loss_a_late_start_or_a_slow_consumer_receive_every_frame() {
    conformance::subscribers_with_loss_a_late_start_or_a_slow_consumer_receive_every_frame(OVER_UDP);
}

#[test]
fn frames_of_another_session_are_counted_and_not_delivered() {
    conformance::frames_of_another_session_are_counted_and_not_delivered(OVER_UDP);
}

#[test]
fn frames_that_the_publisher_no_longer_has_are_repaired_by_a_logger() {
    conformance::frames_that_the_publisher_no_longer_has_are_repaired_by_a_logger(OVER_UDP);
}

#[test]
fn a_publication_to_a_single_peer_answers_its_repair_requests() {
    const FRAMES: u64 = 500;
    let clock = Clock::start();
    let mut intake = DatagramSocket::bind(ANY_PORT, &SocketOptions::LOOPBACK).unwrap();
    intake.set_faults(Faults { drop_per_mille: 100, seed: 5, ..Faults::default() });
    let mut gateway = publication(OVER_UDP, intake.local_addr(), 1024);
    let mut gap = bus::GapRepair::new(1, GapConfig::default());
    let mut consumer = Consumer::with_room(u64::MAX);
    let (mut work, mut from) = (1, None);
    while consumer.delivered < FRAMES {
        let now = clock.now();
        if gateway.next_number() <= FRAMES {
            gateway.publish(&content(gateway.next_number()));
        }
        gateway.do_work(now).unwrap();
        while work > 0 {
            work = intake
                .recv(|peer, bytes| {
                    let packet = Packet::parse(bytes).unwrap();
                    from = Some(peer);
                    match packet.kind() {
                        mold::PacketKind::Blocks(_) => {
                            let mut deliver = |number: u64, frame: &[u8]| consumer.accept(number, frame);
                            gap.handle_packet(now, packet.first(), packet.blocks(), &mut deliver);
                        }
                        _ => gap.handle_heartbeat(now, packet.first()),
                    }
                })
                .unwrap();
        }
        work = 1;
        while let Some(request) = gap.poll_request(now) {
            let packet =
                RequestPacket { session: session(1).to_bytes(), first: request.first, count: request.count };
            intake.send_to(&packet.to_bytes(), from.unwrap()).unwrap();
        }
        std::thread::yield_now();
    }
    assert!(gap.stats().requests > 0);
    assert_eq!(from, Some(SocketAddr::V4(gateway.local_addr())));
}

#[test]
fn a_batch_of_equal_datagrams_arrives_as_single_datagrams() {
    let (clock, group) = (Clock::start(), group());
    let mut publication = publication(OVER_UDP, group, 4096);
    let mut subscription = subscription(OVER_UDP, group, 64, Vec::new());
    for _ in 0..1400 {
        publication.publish(&[7; 100]);
    }
    publication.do_work(clock.now()).unwrap();
    let mut frames = 0;
    while frames < 1400 {
        subscription
            .poll(clock.now(), &mut |_, frame| {
                assert_eq!(frame, [7; 100]);
                frames += 1;
                Delivery::Accepted
            })
            .unwrap();
    }
    assert_eq!(publication.stats().publisher.datagrams, 100);
    assert_eq!(subscription.stats().receiver.gap.requests, 0);
}

#[test]
fn a_datagram_that_is_too_long_for_the_interface_is_an_error_with_its_length() {
    // The loopback interface accepts 65,536 bytes, so only a datagram above UDP's own limit is too long.
    let mut socket = DatagramSocket::bind(ANY_PORT, &SocketOptions::LOOPBACK).unwrap();
    let to = SocketAddr::V4(socket.local_addr());
    let error = socket.send_to(&[0; 65_508], to).unwrap_err();
    assert!(error.to_string().contains("65508 bytes to"), "{error}");
}

#[test]
fn a_setting_out_of_its_range_is_refused_by_name() {
    let mut config = PublicationConfig {
        transport: GroupTransport::Multicast,
        destination: group(),
        bind: ANY_PORT,
        options: SocketOptions::LOOPBACK,
        publisher: PublisherConfig { max_datagram: 100, ..PublisherConfig::new(session(1)) },
    };
    let error = MulticastPublication::open(&config).unwrap_err();
    assert!(error.to_string().contains("the longest datagram is 100"), "{error}");
    config.publisher = PublisherConfig { ring: 0, ..PublisherConfig::new(session(1)) };
    assert!(MulticastPublication::open(&config).unwrap_err().to_string().contains("ring"));
}
