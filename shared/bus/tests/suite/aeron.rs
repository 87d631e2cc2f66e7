//! The conformance tests over Aeron, and what is special to it. They need a media driver: without one each
//! test prints that it was skipped, and how to install a driver.
#![allow(clippy::unwrap_used)] // helpers of tests may fail like tests

use crate::conformance;
use crate::conformance::{Clock, Consumer, content, group, publication, subscription};
use bus::aeron::MediaDriver;
use bus::{AeronOptions, Delivery, GroupTransport, Publication, Subscription};
use rustix::process::{Pid, Signal, kill_process};
use std::net::SocketAddr;
use test_support::skip::{needs, skip};
use wire::Nanos;

/// Starts a driver for one test; `None` if there is none on this machine.
fn driver() -> Option<(MediaDriver, GroupTransport)> {
    let Ok(program) = MediaDriver::find() else {
        skip(needs::AERON);
        return None;
    };
    let driver = MediaDriver::start(&program).unwrap();
    let directory = driver.directory().to_owned();
    let options = AeronOptions { directory, term_length: 1 << 20, poll_interval: Nanos::from_micros(200) };
    Some((driver, GroupTransport::Aeron(options)))
}

#[test]
fn subscribers_with_loss_a_late_start_or_a_slow_consumer_receive_every_frame() {
    let Some((_driver, transport)) = driver() else { return };
    conformance::subscribers_with_loss_a_late_start_or_a_slow_consumer_receive_every_frame(&transport);
}

#[test]
fn frames_of_another_session_are_counted_and_not_delivered() {
    let Some((_driver, transport)) = driver() else { return };
    conformance::frames_of_another_session_are_counted_and_not_delivered(&transport);
}

#[test]
fn frames_that_the_publisher_no_longer_has_are_repaired_by_a_logger() {
    let Some((_driver, transport)) = driver() else { return };
    conformance::frames_that_the_publisher_no_longer_has_are_repaired_by_a_logger(&transport);
}

/// A killed or stopped subscriber keeps its position in the driver's buffer for all subscribers of a host.
/// Unless Aeron drops it, the others receive nothing once that buffer is full, until the driver gives up the
/// whole client.
#[test]
fn a_stopped_subscriber_does_not_block_the_others_and_catches_up_later() {
    const FRAMES: u64 = 8_000;
    const ROUNDS: u64 = 10;
    let Some((_driver, transport)) = driver() else { return };
    let (clock, group) = (Clock::start(), group());
    let mut publication = publication(&transport, group, 1 << 16);
    let repair = vec![SocketAddr::V4(publication.local_addr())];
    let mut readers: Vec<_> = (0..2)
        .map(|_| (subscription(&transport, group, 4_096, repair.clone()), Consumer::with_room(u64::MAX)))
        .collect();
    let mut run = |readers: &mut [(bus::MulticastSubscription, Consumer)], until: u64| {
        while readers.iter().any(|(_, consumer)| consumer.delivered < until) {
            let now = clock.now();
            for _ in 0..50 {
                if publication.next_number() <= until {
                    publication.publish(&content(publication.next_number()));
                }
            }
            publication.do_work(now).unwrap();
            for (reader, consumer) in &mut *readers {
                reader.poll(now, &mut |number, frame| consumer.accept(number, frame)).unwrap();
            }
            std::thread::yield_now();
        }
        clock.now()
    };
    // A busy machine may hold up some rounds. A driver that keeps the position holds up each for the whole timeout.
    let is_released = (0..ROUNDS).any(|round| {
        let stopped = run(&mut readers, round * FRAMES + 100);
        let finished = run(&mut readers[1..], (round + 1) * FRAMES);
        run(&mut readers, (round + 1) * FRAMES);
        finished.since(stopped).0 < CLIENT_TIMEOUT.0 / 2
    });
    assert!(is_released, "they waited for the stopped subscriber");
    assert!(readers[0].0.stats().receiver.gap.requests > 0, "it requested the frames that it had missed");
}

/// A leading sequencer does not poll its subscription. Meanwhile the driver drops its client.
#[test]
fn a_subscriber_that_was_not_polled_for_long_continues() {
    const BEFORE: u64 = 10;
    let Some((_driver, transport)) = driver() else { return };
    let (clock, group) = (Clock::start(), group());
    let mut reader = subscription(&transport, group, 64, Vec::new());
    let mut consumer = Consumer::with_room(u64::MAX);
    let mut read = |publication: &mut bus::MulticastPublication, until: u64| {
        while consumer.delivered < until {
            if publication.next_number() <= until {
                publication.publish(&content(publication.next_number()));
            }
            publication.do_work(clock.now()).unwrap();
            reader.poll(clock.now(), &mut |number, frame| consumer.accept(number, frame)).unwrap();
        }
    };
    let mut first = publication(&transport, group, 64);
    read(&mut first, BEFORE);
    drop(first);
    let forgotten = clock.now().saturating_add(CLIENT_TIMEOUT).saturating_add(Nanos(2 * Nanos::SECOND.0));
    while clock.now() < forgotten {
        std::thread::park_timeout(std::time::Duration::from_millis(50));
    }
    let mut second = publication(&transport, group, 64);
    while second.next_number() <= BEFORE {
        second.publish(&content(second.next_number()));
    }
    read(&mut second, BEFORE + 10);
    assert_eq!(reader.stats().receiver.malformed, 0);
}

fn send_signal(driver: &MediaDriver, signal: Signal) {
    let process = Pid::from_raw(driver.id().try_into().unwrap()).unwrap();
    kill_process(process, signal).unwrap();
}

/// Time without a sign of life after which the driver drops a client (`MediaDriver`'s settings).
const CLIENT_TIMEOUT: Nanos = Nanos(5 * Nanos::SECOND.0);

#[test]
fn publications_and_subscriptions_report_the_end_of_the_driver() {
    for signal in [Signal::TERM, Signal::KILL] {
        let Some((driver, transport)) = driver() else { return };
        let (clock, group) = (Clock::start(), group());
        let mut publication = publication(&transport, group, 64);
        let mut subscription = subscription(&transport, group, 64, Vec::new());
        for _ in 0..100 {
            publication.do_work(clock.now()).unwrap();
            subscription.poll(clock.now(), &mut |_, _| Delivery::Accepted).unwrap();
        }
        send_signal(&driver, signal);
        let first_error = |cycle: &mut dyn FnMut(Nanos) -> std::io::Result<usize>| loop {
            match cycle(clock.now()) {
                Ok(_) => std::thread::yield_now(),
                Err(error) => return error.to_string(),
            }
        };
        let expected = format!("the media driver in {} has exited", driver.directory().display());
        let error = first_error(&mut |now| publication.do_work(now));
        assert!(error.contains(&expected), "{signal:?}: {error}");
        let error = first_error(&mut |now| subscription.poll(now, &mut |_, _| Delivery::Accepted));
        assert!(error.contains(&expected), "{signal:?}: {error}");
    }
}

#[test]
fn a_missing_driver_is_reported_with_its_directory() {
    let directory = std::env::temp_dir().join("no-driver-here");
    let options = AeronOptions { directory, term_length: 1 << 20, poll_interval: Nanos::from_micros(200) };
    let opened = bus::MulticastSubscription::open(
        &GroupTransport::Aeron(options),
        group(),
        &bus::SocketOptions::LOOPBACK,
        conformance::session(1),
        bus::GapConfig::default(),
        1,
        Vec::new(),
    );
    let error = opened.unwrap_err().to_string();
    assert!(error.contains("no media driver answers in") && error.contains("no-driver-here"), "{error}");
}

/// The subscriber's driver gives a silent publication up after a second, as it does when the network is cut.
#[test]
fn a_subscriber_receives_a_publication_again_that_was_silent_for_long() {
    let Some(((frozen, sending), (_driver, receiving))) = driver().zip(driver()) else { return };
    let (clock, group) = (Clock::start(), group());
    let mut publication = publication(&sending, group, 1 << 16);
    let mut reader = subscription(&receiving, group, 4_096, vec![SocketAddr::V4(publication.local_addr())]);
    let mut consumer = Consumer::with_room(u64::MAX);
    let mut deliver = |until: u64, not_before: Nanos| {
        while consumer.delivered < until || clock.now() < not_before {
            if publication.next_number() <= until {
                publication.publish(&content(publication.next_number()));
            }
            publication.do_work(clock.now()).unwrap();
            reader.poll(clock.now(), &mut |number, frame| consumer.accept(number, frame)).unwrap();
            std::thread::park_timeout(std::time::Duration::from_millis(1));
        }
    };
    deliver(10, Nanos(0));
    send_signal(&frozen, Signal::STOP);
    deliver(10, clock.now().saturating_add(Nanos::from_millis(1_600)));
    send_signal(&frozen, Signal::CONT);
    deliver(20, Nanos(0));
}
