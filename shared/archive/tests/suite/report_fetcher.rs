//! Missed reports of many sessions are fetched from any logger that has them.

use crate::serving_support::{Logger, frames, wait_until};
use archive::{FetchedReports, ReportFetcher, ReportRange, ReportSource};
use journal::{Journal, Options, Stream};
use seal::Peer;
use std::path::Path;
use wire::event::{EventHeader, PublishingEngine, set_publisher};
use wire::*;
use zerocopy::{FromZeros, IntoBytes};

/// Events for sessions 1 to 3 in turn.
fn event(number: u64) -> Vec<u8> {
    event_at(number, Nanos(7))
}

fn event_at(number: u64, timestamp: Nanos) -> Vec<u8> {
    let body = [1; 8];
    let header = EventHeader {
        length: (size_of::<EventHeader>() + body.len()) as u16,
        kind: prelude::FIRST_EVENT_KIND,
        version: prelude::VERSION,
        outbound: Outbound(number),
        timestamp,
        session: SessionId((number - 1) as u32 % 3 + 1),
        report: ReportSeq((number - 1) as u32 / 3 + 1),
        ..EventHeader::new_zeroed()
    };
    let mut bytes = [header.as_bytes(), &body].concat();
    set_publisher(&mut bytes, PublishingEngine::default());
    bytes
}

fn journal(logger: &Logger) -> Journal {
    let dir: &Path = &logger.log.with_file_name("events");
    let options = Options {
        cluster: wire::cluster_id("test"),
        stream: Stream::Events,
        segment_len: 64 << 10,
        create: true,
        power_cut: false,
    };
    Journal::open(dir, &options, &mut |_| {}).unwrap().0
}

fn wait(recalling: &mut ReportFetcher) -> FetchedReports {
    let mut found = None;
    wait_until(|| {
        found = found.take().or_else(|| recalling.poll());
        found.is_some()
    });
    found.unwrap()
}

fn wanted(session: u32, behind: u32, upto: u32) -> ReportRange {
    ReportRange { session: SessionId(session), behind: ReportSeq(behind), upto: ReportSeq(upto) }
}

#[test]
fn a_long_backlog_arrives_complete_in_small_ranges_while_the_journal_grows() {
    let logger = Logger::start(&frames(1));
    let mut journal = journal(&logger);
    (1..=3_000).for_each(|number| journal.append(&event(number)).unwrap());
    let mut fetcher = ReportFetcher::start(vec![(NodeId(1), logger.peer)]).unwrap();
    fetcher.allow_only(vec![NodeId(1)]);
    let mut backlog = Vec::new();
    for chunk in 0..10 {
        let last = 3_001 + u64::from(chunk);
        journal.append(&event(last)).unwrap();
        fetcher.request(wanted(1, 100 * chunk, 100 * (chunk + 1)), Outbound(last));
        backlog.extend(wait(&mut fetcher).events);
    }
    assert!(backlog.into_iter().eq((1..3_000).step_by(3).flat_map(event)));
}

#[test]
fn each_session_gets_its_own_events_once_the_journal_holds_all() {
    let logger = Logger::start(&frames(1));
    let mut journal = journal(&logger);
    (1..=30).for_each(|number| journal.append(&event(number)).unwrap());
    // The first logger is not reachable.
    let gone = Peer { address: "127.0.0.1:9".parse().unwrap(), key: None };
    // The second one has other events under the same numbers.
    let abandoned = Logger::start(&frames(1));
    let mut lost = self::journal(&abandoned);
    (1..=40).for_each(|number| lost.append(&event_at(number, Nanos(8))).unwrap());
    let loggers = vec![(NodeId(1), gone), (NodeId(2), abandoned.peer), (NodeId(3), logger.peer)];
    let mut recalling = ReportFetcher::start(loggers).unwrap();
    recalling.allow_only(vec![NodeId(1), NodeId(3)]);
    recalling.request(wanted(1, 2, 4), Outbound(30));
    recalling.request(wanted(3, 0, 1), Outbound(30));
    recalling.request(wanted(1, 0, 1), Outbound(30));
    let mut found = [0; 3].map(|_| wait(&mut recalling));
    found.sort_by_key(|found| found.wanted);
    let of = |wanted, numbers: &[u64]| FetchedReports {
        wanted,
        events: numbers.iter().flat_map(|n| event(*n)).collect(),
    };
    assert_eq!(found, [of(wanted(1, 0, 1), &[1]), of(wanted(1, 2, 4), &[7, 10]), of(wanted(3, 0, 1), &[3])]);

    recalling.request(wanted(2, 9, 12), Outbound(35));
    (31..=34).for_each(|number| journal.append(&event(number)).unwrap());
    std::thread::yield_now();
    assert_eq!(recalling.poll(), None, "one more can come");
    journal.append(&event(35)).unwrap();
    assert_eq!(wait(&mut recalling), of(wanted(2, 9, 12), &[29, 32, 35]));
}

#[test]
fn a_frozen_logger_is_not_waited_for() {
    let logger = Logger::start(&frames(1));
    let mut journal = journal(&logger);
    (1..=3).for_each(|number| journal.append(&event(number)).unwrap());
    let frozen = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let peer = Peer { address: frozen.local_addr().unwrap(), key: None };
    let mut fetcher = ReportFetcher::start(vec![(NodeId(1), peer), (NodeId(2), logger.peer)]).unwrap();
    fetcher.allow_only(vec![NodeId(1), NodeId(2)]);
    fetcher.request(wanted(1, 0, 1), Outbound(3));
    assert_eq!(wait(&mut fetcher).events, event(1));

    // The fetcher closes a connection when it gives up on it, so the first logger is still being waited for.
    let (mut connection, _) = frozen.accept().unwrap();
    connection.set_nonblocking(true).unwrap();
    let end = std::io::Read::read_to_end(&mut connection, &mut Vec::new());
    assert_eq!(end.map_err(|error| error.kind()), Err(std::io::ErrorKind::WouldBlock));
}
