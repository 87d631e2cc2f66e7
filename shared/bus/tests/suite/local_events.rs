//! A reader that changes between the engine of its process and the multicast.

use bus::local_events::Progress;
use bus::{
    Delivery, EventReader, LocalEvents, LocalTiming, LocalWriter, Session, StreamKind, Subscription,
    SubscriptionStats,
};
use std::io;
use std::net::SocketAddr;
use std::os::fd::RawFd;
use wire::{Nanos, Seq};

/// Event `number` is the only event of the command with the same number.
fn event(number: u64) -> Vec<u8> {
    number.to_le_bytes().repeat(128)
}

fn session(epoch: u32) -> Session {
    Session::new(*b"DEM", StreamKind::Events, epoch).unwrap()
}

/// A multicast that has every event below `end`.
#[derive(Debug, Default)]
struct Network {
    expected: u64,
    end: u64,
    delivered: u64,
    requests: Vec<Option<u64>>,
    is_beyond_window: bool,
}

impl Subscription for Network {
    fn poll(&mut self, _: Nanos, deliver: &mut dyn FnMut(u64, &[u8]) -> Delivery) -> io::Result<usize> {
        while self.expected < self.end && deliver(self.expected, &event(self.expected)).is_accepted() {
            (self.expected, self.delivered) = (self.expected + 1, self.delivered + 1);
        }
        Ok(0)
    }

    fn begin_session(&mut self, _: Session, expected: u64) {
        self.expected = expected;
    }

    fn request_multicast(&mut self, _: SocketAddr, resend_from: Option<u64>) -> io::Result<()> {
        self.requests.push(resend_from);
        Ok(())
    }

    fn expected(&self) -> u64 {
        self.expected
    }

    fn lag(&self) -> u64 {
        self.end.saturating_sub(self.expected)
    }

    fn is_beyond_window(&self) -> bool {
        self.is_beyond_window
    }

    fn expect_below(&mut self, _: Nanos, _: u64) {}

    fn set_repair_sources(&mut self, _: Vec<SocketAddr>) {}

    fn announced_next(&self) -> Option<u64> {
        None
    }

    fn last_received(&self) -> Option<Nanos> {
        None
    }

    fn next_deadline(&self) -> Option<Nanos> {
        None
    }

    fn descriptors(&self, _: &mut Vec<RawFd>) {}

    fn stats(&self) -> SubscriptionStats {
        SubscriptionStats::default()
    }
}

struct Host {
    engine: Option<LocalWriter>,
    reader: EventReader<Network>,
    now: Nanos,
    /// `committed`, `executed` and `taken` are the last command in the log, at the engine and at the reader.
    committed: u64,
    executed: u64,
    taken: u64,
}

impl Host {
    /// A reader that has joined its engine in epoch 1. It stores events permanently.
    fn joined() -> Self {
        let (events, timing) = (LocalEvents::default(), LocalTiming { lead: Nanos::from_millis(5) });
        let engines = vec![SocketAddr::from(([127, 0, 0, 1], 9))];
        let mut reader = EventReader::new(Network::default(), engines, timing, Some(events.clone()));
        reader.require_confirmation();
        reader.set_wakeups(false);
        reader.begin_session(session(1), 1);
        let mut engine = LocalWriter::new(events);
        engine.begin(1);
        let mut host =
            Self { engine: Some(engine), reader, now: Nanos(0), committed: 0, executed: 0, taken: 0 };
        host.execute(1, 0, 0);
        host.run(101, usize::MAX);
        assert_eq!(host.reader.network().requests, [], "no engine has asked for requests");
        host
    }

    fn commit(&mut self, upto: u64) {
        (self.committed, self.reader.network_mut().end) = (upto, upto + 1);
    }

    fn execute(&mut self, epoch: u32, upto: u64, confirmed: u64) {
        let engine = self.engine.as_mut().unwrap();
        (self.executed + 1..=upto).for_each(|number| engine.push(&event(number)));
        engine.flush(Progress { session: session(epoch), executed: Seq(upto), confirmed: Seq(confirmed) });
        self.executed = upto;
    }

    /// Polls once per millisecond, taking at most `most` events of each batch. Checks that each is the next one.
    fn run(&mut self, millis: u64, most: usize) {
        for _ in 0..millis {
            let Self { reader, now, committed, taken, .. } = self;
            *now = now.saturating_add(Nanos::MILLI);
            let polled = reader.poll(*now, Seq(*committed), &mut |batch, confirmed| {
                let storable = batch.iter().zip(batch.first()..=confirmed.0).take(most);
                storable.fold(0, |count, (bytes, number)| {
                    *taken += 1;
                    assert_eq!((number, bytes), (*taken, &event(*taken)[..]));
                    count + 1
                })
            });
            polled.unwrap();
        }
    }

    /// The last event taken, and how many events came from the network.
    fn tally(&self) -> (u64, u64) {
        (self.taken, self.reader.network().delivered)
    }
}

#[test]
fn a_reader_takes_local_events_at_its_own_pace_and_only_confirmed_ones() {
    let mut host = Host::joined();
    host.commit(100);
    host.execute(1, 100, 40);
    host.run(10, 7);
    assert_eq!((host.tally(), host.reader.lag()), ((40, 0), 60));
    host.execute(1, 100, 100);
    host.run(500, 7);
    assert_eq!((host.tally(), host.reader.network().requests.len()), ((100, 0), 0));
}

#[test]
fn a_reader_requests_the_multicast_while_its_engine_stalls_and_then_returns() {
    let mut host = Host::joined();
    host.commit(10);
    host.execute(1, 4, 4);
    host.run(30, usize::MAX);
    assert_eq!(host.tally(), (10, 6));
    assert_eq!(host.reader.network().requests[..2], [Some(11), None]);
    host.execute(1, 10, 10);
    host.run(110, usize::MAX);
    let requests = host.reader.network().requests.len();
    host.commit(20);
    host.execute(1, 20, 20);
    host.run(100, usize::MAX);
    assert_eq!((host.tally(), host.reader.network().requests.len()), ((20, 6), requests));
}

#[test]
fn the_last_events_of_an_engine_that_ends_are_used_but_not_those_that_it_withdraws() {
    for (withdraws, from_network) in [(false, 4), (true, 10)] {
        let mut host = Host::joined();
        host.commit(10);
        host.execute(1, 6, 6);
        if withdraws {
            host.engine.as_mut().unwrap().withdraw();
        } else {
            host.engine = None;
        }
        host.run(1, usize::MAX);
        assert_eq!((host.tally(), host.reader.network().requests.len()), ((10, from_network), 1));
    }
}

#[test]
fn local_events_wait_until_the_engine_has_entered_the_epoch_of_the_reader() {
    let mut host = Host::joined();
    host.commit(5);
    host.execute(1, 5, 5);
    host.reader.begin_session(session(2), 1);
    host.run(2, usize::MAX);
    assert_eq!(host.tally(), (0, 0));
    host.execute(2, 6, 6);
    host.run(1, usize::MAX);
    assert_eq!(host.tally(), (6, 0));
}

#[test]
fn a_burst_beyond_the_memory_for_local_events_comes_from_the_network() {
    const BURST: u64 = 40_000;
    let mut host = Host::joined();
    host.commit(BURST);
    host.execute(1, BURST, BURST);
    host.run(1, usize::MAX);
    assert_eq!(host.tally(), (BURST, BURST));
}

#[test]
fn a_reader_returns_to_a_slow_engine_that_is_ahead_of_the_network() {
    let mut host = Host::joined();
    // For a second, the log grows by 60 commands each millisecond. The engine trails by 100 ms, and the network
    // repairs only 10 events each millisecond.
    for millis in 1..=1_000_u64 {
        host.committed = 60 * millis;
        host.reader.handle_engine_heartbeat(Seq(host.committed));
        host.reader.network_mut().end = host.taken + 11;
        let executed = 60 * millis.saturating_sub(100);
        host.execute(1, executed, executed);
        host.run(1, usize::MAX);
        assert!(host.taken + 60 * 25 >= executed, "at {millis} ms: {} of {executed}", host.taken);
    }
    assert!(host.reader.network().delivered > 0, "the reader has never left its engine");
}

#[test]
fn a_reader_stays_with_an_engine_that_has_a_tenth_of_the_needed_speed() {
    let mut host = Host::joined();
    for millis in 1..=3_000 {
        host.commit(10 * millis);
        host.execute(1, millis, millis);
        host.run(1, usize::MAX);
    }
    assert_eq!((host.tally(), host.reader.network().requests.len()), ((3_000, 0), 0));
}

#[test]
fn a_reader_requests_no_multicast_while_it_is_too_far_behind_to_use_it() {
    let mut host = Host::joined();
    host.engine = None;
    host.run(1, usize::MAX);
    host.reader.network_mut().is_beyond_window = true;
    host.run(500, usize::MAX);
    assert_eq!(host.reader.network().requests.len(), 1);
    host.reader.network_mut().is_beyond_window = false;
    host.run(10, usize::MAX);
    assert_eq!(host.reader.network().requests.len(), 2);
}

#[test]
fn a_reader_that_has_rejected_an_event_of_its_engine_gives_the_network_its_full_time() {
    let mut host = Host::joined();
    host.committed = 10;
    host.execute(1, 10, 10);
    host.reader.begin_session(session(1), 1);
    host.run(99, usize::MAX);
    assert_eq!(host.tally(), (0, 0));
}
