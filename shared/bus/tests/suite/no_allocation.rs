//! After start-up, publishing, polling and repair allocate no memory.

use bus::{
    Delivery, GapConfig, GroupTransport, MulticastPublication, MulticastSubscription, Publication,
    PublicationConfig, PublisherConfig, Session, SocketOptions, StreamKind, Subscription,
};
use std::net::{Ipv4Addr, SocketAddrV4};
use test_support::allocations::{self, CountingAllocator};
use wire::Nanos;

#[global_allocator]
static ALLOCATOR: CountingAllocator = CountingAllocator;

#[test]
fn publishing_polling_and_repairing_allocate_nothing() {
    let any = SocketAddrV4::new(Ipv4Addr::LOCALHOST, 0);
    let port = test_support::ports::free_port();
    let [high, low] = port.to_be_bytes();
    let group = SocketAddrV4::new(Ipv4Addr::new(239, 255, high, low), port);
    let session = Session::new(*b"TST", StreamKind::Sequenced, 1).unwrap();
    let options = SocketOptions::LOOPBACK;
    let mut publication = MulticastPublication::open(&PublicationConfig {
        transport: GroupTransport::Multicast,
        destination: group,
        bind: any,
        options,
        publisher: PublisherConfig { ring: 4096, ..PublisherConfig::new(session) },
    })
    .unwrap();
    // Subscribed after the first frames were sent, so that there is something to repair.
    for _ in 0..1000 {
        publication.publish(b"before");
    }
    publication.do_work(Nanos(1)).unwrap();
    let gap = GapConfig { request_after_ns: 0, ..GapConfig::default() };
    let mut subscription =
        MulticastSubscription::open(&GroupTransport::Multicast, group, &options, session, gap, 1, Vec::new())
            .unwrap();

    let before = allocations::count();
    let mut delivered = 0_u64;
    for now in 2..2_000_000 {
        if publication.next_number() <= 3000 {
            publication.publish(&[1; 100]);
        }
        publication.do_work(Nanos(now * 1000)).unwrap();
        subscription
            .poll(Nanos(now * 1000), &mut |_, _| {
                delivered += 1;
                Delivery::Accepted
            })
            .unwrap();
        if delivered == 3000 {
            break;
        }
    }
    let allocated = allocations::count() - before;
    assert_eq!(delivered, 3000);
    assert!(subscription.stats().receiver.gap.requests > 0, "repair was part of it");
    assert_eq!(allocated, 0);
}
