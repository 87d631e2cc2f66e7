//! A publisher and several receivers around a network that loses, duplicates and reorders packets, in virtual
//! time.

use bus::mold::RequestPacket;
use bus::{Delivery, Destination, GapConfig, Publisher, PublisherConfig, Receiver, Session, StreamKind};
use proptest::prelude::*;
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use std::collections::BTreeMap;
use std::net::SocketAddr;
use wire::Nanos;

const RING: usize = 256;
const CYCLE_NS: u64 = 10_000;
const RECEIVERS: usize = 4;
const WINDOWS: [usize; RECEIVERS] = [0, 1, 32, 512];

struct Faults {
    drop: u32,
    duplicate: u32,
    max_delay_ns: u64,
    refuse: u32,
}

enum InFlight {
    ToReceiver(usize, Vec<u8>),
    ToPublisher(usize, Vec<u8>),
}

struct Network {
    random: SmallRng,
    faults: Faults,
    in_flight: BTreeMap<(u64, u64), InFlight>,
    sent: u64,
}

impl Network {
    fn happens(&mut self, percent: u32) -> bool {
        self.random.random_range(0..100) < percent
    }

    fn send(&mut self, now: u64, make: impl Fn() -> InFlight) {
        let copies = 1 + usize::from(self.happens(self.faults.duplicate));
        for _ in 0..copies {
            if !self.happens(self.faults.drop) {
                let at = now + self.random.random_range(1..=self.faults.max_delay_ns);
                self.sent += 1;
                self.in_flight.insert((at, self.sent), make());
            }
        }
    }

    fn next_arrival(&mut self, now: u64) -> Option<InFlight> {
        let entry = self.in_flight.first_entry()?;
        (entry.key().0 <= now).then(|| entry.remove())
    }
}

/// Some frames need several datagrams, up to the longest one.
fn content(number: u64) -> Vec<u8> {
    let length = match number % 97 {
        50 => wire::MAX_MESSAGE_LEN as u64,
        20..23 => 257 + number * 131 % 2_000,
        _ => 1 + number % 256,
    };
    (0..length).map(|i| (number ^ i ^ i >> 8) as u8).collect()
}

fn address(receiver: usize) -> SocketAddr {
    SocketAddr::from(([127, 0, 0, 1], 1000 + receiver as u16))
}

/// Publishes `frames` frames and runs until every receiver has them all. The consumers check order and
/// contents.
fn run(frames: u64, seed: u64, faults: Faults) -> Result<Vec<bus::receiver::ReceiverStats>, TestCaseError> {
    let session = Session::new(*b"SIM", StreamKind::Sequenced, 1).expect("a valid name");
    let config = PublisherConfig {
        ring: RING,
        heartbeat_ns: 20 * CYCLE_NS,
        max_datagram: 600,
        ..PublisherConfig::new(session)
    };
    let mut publisher = Publisher::new(&config);
    let mut receivers: Vec<Receiver> = WINDOWS
        .iter()
        .map(|&window| {
            let gap = GapConfig {
                window,
                request_after_ns: 2 * CYCLE_NS,
                retry_after_ns: 10 * CYCLE_NS,
                ..GapConfig::default()
            };
            Receiver::new(session, 1, gap)
        })
        .collect();
    let mut network =
        Network { random: SmallRng::seed_from_u64(seed), faults, in_flight: BTreeMap::new(), sent: 0 };
    let mut consumers = SmallRng::seed_from_u64(!seed);
    let mut delivered = [0_u64; RECEIVERS];
    let refuse = network.faults.refuse;
    let mut consume = |delivered: &mut u64, number: u64, frame: &[u8]| {
        assert_eq!((number, frame), (*delivered + 1, &content(number)[..]));
        if consumers.random_range(0..100) < refuse {
            return Delivery::Refused;
        }
        *delivered += 1;
        Delivery::Accepted
    };

    for cycle in 0.. {
        let now = cycle * CYCLE_NS;
        prop_assert!(cycle < 200_000, "the run does not end: delivered {delivered:?} of {frames}");
        while let Some(envelope) = network.next_arrival(now) {
            match envelope {
                InFlight::ToPublisher(from, bytes) => {
                    let request = RequestPacket::parse(&bytes).expect("receivers send valid requests");
                    prop_assert_eq!(&request.session, publisher.session());
                    publisher.handle_request(address(from), request.first, request.count);
                }
                InFlight::ToReceiver(to, bytes) => {
                    let taken = &mut delivered[to];
                    receivers[to]
                        .handle_datagram(Nanos(now), &bytes, &mut |n, frame| consume(taken, n, frame));
                }
            }
        }
        // The publisher stays within a ring's length of the slowest receiver, so that every gap can be
        // repaired.
        let slowest = delivered.iter().min().copied().unwrap_or(0);
        for _ in 0..network.random.random_range(0..8) {
            if publisher.next_number() <= frames && publisher.next_number() < slowest + RING as u64 {
                publisher.publish(&content(publisher.next_number()));
            }
        }
        publisher.flush();
        publisher.handle_tick(Nanos(now));
        while let Some(transmit) = publisher.poll_transmit() {
            for datagram in transmit.datagrams() {
                for to in 0..RECEIVERS {
                    if transmit.to == Destination::Group || transmit.to == Destination::Peer(address(to)) {
                        network.send(now, || InFlight::ToReceiver(to, datagram.to_vec()));
                    }
                }
            }
        }
        for (from, receiver) in receivers.iter_mut().enumerate() {
            let taken = &mut delivered[from];
            receiver.drain(Nanos(now), &mut |n, frame| consume(taken, n, frame));
            while let Some((request, _)) = receiver.poll_request(Nanos(now)) {
                network.send(now, || InFlight::ToPublisher(from, request.to_vec()));
            }
        }
        if delivered.iter().all(|&count| count == frames) {
            break;
        }
    }
    prop_assert!(receivers.iter().all(|receiver| receiver.lag() == 0));
    Ok(receivers.iter().map(Receiver::stats).collect())
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 48, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn every_frame_is_delivered_in_order_despite_loss_duplication_and_reordering(
        seed: u64,
        frames in 1..1200_u64,
        drop in 0..40_u32,
        duplicate in 0..30_u32,
        max_delay_ns in 1..8 * CYCLE_NS,
    ) {
        run(frames, seed, Faults { drop, duplicate, max_delay_ns, refuse: 0 })?;
    }

    #[test]
    fn consumers_that_refuse_at_random_receive_every_frame(
        seed: u64,
        frames in 1..400_u64,
        drop in 0..20_u32,
        max_delay_ns in 1..4 * CYCLE_NS,
        refuse in 1..50_u32,
    ) {
        run(frames, seed, Faults { drop, duplicate: 10, max_delay_ns, refuse })?;
    }
}

#[test]
fn a_network_without_loss_and_reordering_needs_no_repair() {
    let stats = run(2000, 1, Faults { drop: 0, duplicate: 0, max_delay_ns: 1, refuse: 0 }).unwrap();
    for stats in stats {
        assert_eq!((stats.gap.requests, stats.gap.duplicates, stats.gap.out_of_order), (0, 0, 0));
    }
}
