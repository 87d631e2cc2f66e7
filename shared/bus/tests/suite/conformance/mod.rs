//! The behaviour that publications and subscriptions have over every transport of a group: loss, late
//! joiners, consumers without room.

use bus::mold::RequestPacket;
use bus::{
    DatagramSocket, Delivery, Faults, GapConfig, GroupTransport, MulticastPublication, MulticastSubscription,
    Publication, PublicationConfig, PublisherConfig, RepairResponder, Session, SocketOptions, StreamKind,
    Subscription,
};
use std::net::{Ipv4Addr, SocketAddr, SocketAddrV4};
use std::time::Instant;
use wire::Nanos;

pub(crate) const ANY_PORT: SocketAddrV4 = SocketAddrV4::new(Ipv4Addr::LOCALHOST, 0);
/// Limit on the duration of a test, far above what any of them takes.
const TIME_LIMIT: Nanos = Nanos(test_support::wait::PATIENCE.as_nanos() as u64);

pub(crate) struct Clock(Instant);

impl Clock {
    #[expect(clippy::disallowed_methods, reason = "real sockets need a real clock, and a bound on waiting")]
    pub(crate) fn start() -> Self {
        Self(Instant::now())
    }

    pub(crate) fn now(&self) -> Nanos {
        let now = Nanos(1 + self.0.elapsed().as_nanos() as u64);
        assert!(now < TIME_LIMIT, "the test does not end");
        now
    }
}

/// A group for one test: the system chooses a free port, and the port determines the address, an odd one.
pub(crate) fn group() -> SocketAddrV4 {
    let port = test_support::ports::free_port();
    let [high, low] = port.to_be_bytes();
    SocketAddrV4::new(Ipv4Addr::new(239, 255, high, low | 1), port)
}

pub(crate) fn session(number: u32) -> Session {
    Session::new(*b"TST", StreamKind::Sequenced, number).unwrap()
}

pub(crate) fn publication(
    transport: &GroupTransport,
    destination: SocketAddrV4,
    ring: usize,
) -> MulticastPublication {
    MulticastPublication::open(&PublicationConfig {
        transport: transport.clone(),
        destination,
        bind: ANY_PORT,
        options: SocketOptions::LOOPBACK,
        publisher: PublisherConfig { ring, heartbeat_ns: 1_000_000, ..PublisherConfig::new(session(1)) },
    })
    .unwrap()
}

pub(crate) fn subscription(
    transport: &GroupTransport,
    group: SocketAddrV4,
    window: usize,
    repair: Vec<SocketAddr>,
) -> MulticastSubscription {
    let gap = GapConfig { window, ..GapConfig::default() };
    MulticastSubscription::open(transport, group, &SocketOptions::LOOPBACK, session(1), gap, 1, repair)
        .unwrap()
}

pub(crate) fn content(number: u64) -> Vec<u8> {
    (0..1 + number * 7 % 256).map(|i| (number ^ i) as u8).collect()
}

/// Asserts order and content of everything that it accepts.
pub(crate) struct Consumer {
    pub(crate) delivered: u64,
    pub(crate) room: u64,
}

impl Consumer {
    pub(crate) fn with_room(room: u64) -> Self {
        Self { delivered: 0, room }
    }

    pub(crate) fn accept(&mut self, number: u64, frame: &[u8]) -> Delivery {
        assert_eq!((number, frame), (self.delivered + 1, &content(number)[..]));
        if self.room == 0 {
            return Delivery::Refused;
        }
        self.room -= 1;
        self.delivered = number;
        Delivery::Accepted
    }
}

pub(crate) fn subscribers_with_loss_a_late_start_or_a_slow_consumer_receive_every_frame(
    transport: &GroupTransport,
) {
    const FRAMES: u64 = 20_000;
    let (clock, group) = (Clock::start(), group());
    let mut publication = publication(transport, group, 1 << 16);
    let repair = vec![SocketAddr::V4(publication.local_addr())];
    let faults = |seed| Faults { drop_per_mille: 50, duplicate_per_mille: 20, reorder_per_mille: 50, seed };
    let mut subscribers = Vec::new();
    for (seed, window) in [(1, 0), (2, 64), (3, 4096)] {
        let mut subscription = subscription(transport, group, window, repair.clone());
        subscription.set_faults(faults(seed));
        subscribers.push((subscription, Consumer::with_room(u64::MAX)));
    }
    // The last subscriber's consumer repeatedly gets room for ten frames.
    subscribers.push((subscription(transport, group, 64, repair.clone()), Consumer::with_room(0)));

    while subscribers.iter().any(|(_, consumer)| consumer.delivered < FRAMES) {
        let now = clock.now();
        for _ in 0..20 {
            if publication.next_number() <= FRAMES {
                publication.publish(&content(publication.next_number()));
            }
        }
        publication.do_work(now).unwrap();
        if publication.next_number() > FRAMES / 2 && subscribers.len() == 4 {
            subscribers
                .push((subscription(transport, group, 4096, repair.clone()), Consumer::with_room(u64::MAX)));
        }
        subscribers[3].1.room = subscribers[3].1.room.max(10);
        for (subscription, consumer) in &mut subscribers {
            subscription.poll(now, &mut |number, frame| consumer.accept(number, frame)).unwrap();
        }
        std::thread::yield_now();
    }
    for (subscription, _) in &subscribers[..3] {
        let stats = subscription.stats().receiver;
        assert!(stats.gap.requests > 0 && stats.gap.duplicates > 0, "{stats:?}");
        assert_eq!(stats.malformed, 0);
    }
    assert!(subscribers[3].0.stats().receiver.gap.refused > 0);
    assert_eq!(publication.stats().publisher.repair.repair_missed, 0);
}

pub(crate) fn frames_of_another_session_are_counted_and_not_delivered(transport: &GroupTransport) {
    let (clock, group) = (Clock::start(), group());
    let mut publication = publication(transport, group, 64);
    publication.publisher_mut().begin_session(session(2), 1);
    let mut subscription = subscription(transport, group, 16, Vec::new());
    publication.publish(b"frame");
    while subscription.stats().receiver.foreign == 0 {
        publication.do_work(clock.now()).unwrap();
        subscription.poll(clock.now(), &mut |_, _| panic!("it is another session")).unwrap();
    }
    subscription.begin_session(session(2), 1);
    let mut got = Vec::new();
    while got.is_empty() {
        publication.do_work(clock.now()).unwrap();
        // The heartbeats reveal the missing frame, which is then requested from their sender.
        subscription
            .poll(clock.now(), &mut |_, frame| {
                got.extend_from_slice(frame);
                Delivery::Accepted
            })
            .unwrap();
        std::thread::yield_now();
    }
    assert_eq!(got, b"frame");
}

pub(crate) fn frames_that_the_publisher_no_longer_has_are_repaired_by_a_logger(transport: &GroupTransport) {
    const FRAMES: u64 = 5_000;
    let (clock, group) = (Clock::start(), group());
    let mut publication = publication(transport, group, 256);
    while publication.next_number() <= FRAMES {
        publication.publish(&content(publication.next_number()));
    }
    let log: Vec<Vec<u8>> = (0..=FRAMES).map(content).collect();
    let lookup = |number: u64| log.get(number as usize).map(Vec::as_slice);
    let mut logger = DatagramSocket::bind(ANY_PORT, &SocketOptions::LOOPBACK).unwrap();
    let mut responder = RepairResponder::new(bus::DEFAULT_MAX_DATAGRAM);
    let repair = vec![SocketAddr::V4(publication.local_addr()), SocketAddr::V4(logger.local_addr())];
    // Retries late, so that a slow machine does not make a source look silent.
    let gap = GapConfig { window: 512, retry_after_ns: 100_000_000, ..GapConfig::default() };
    let mut late =
        MulticastSubscription::open(transport, group, &SocketOptions::LOOPBACK, session(1), gap, 1, repair)
            .unwrap();
    let mut consumer = Consumer::with_room(u64::MAX);
    while consumer.delivered < FRAMES {
        publication.do_work(clock.now()).unwrap();
        logger
            .recv(|from, bytes| {
                let request = RequestPacket::parse(bytes).unwrap();
                assert_eq!(request.session, session(1).to_bytes());
                responder.handle_request(from, &request);
            })
            .unwrap();
        responder.begin_cycle();
        while let Some(transmit) = responder.poll_transmit(lookup) {
            logger.send(&transmit, SocketAddr::V4(group)).unwrap();
        }
        late.poll(clock.now(), &mut |number, frame| consumer.accept(number, frame)).unwrap();
        std::thread::yield_now();
    }
    assert!(publication.stats().publisher.repair.repair_missed > 0);
    assert!(responder.stats().repaired_frames >= FRAMES - 256);
    assert!(late.stats().receiver.gap.requests < 60, "it stays with the source that answers");
}
