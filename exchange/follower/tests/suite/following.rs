//! A follower applies every event once and in order, even if loggers or the follower fail.

use archive::{
    EventId, HistoryServer, HistoryServerSettings, JournalEpoch, JournalState, LoggerState, SnapshotStore,
    VerifiedEvents,
};
use exchange_messages::ExchangeEvent;
use exchange_messages::event::{GatewayOpened, MoneyTransferred, compact};
use exchange_messages::*;
use follower::{EventPosition, FollowError, Follower, Received, View};
use journal::{Journal, Options, Stream};
use seal::Peer;
use std::convert::Infallible;
use std::net::Ipv4Addr;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::thread::JoinHandle;
use std::time::Duration;
use tempfile::TempDir;
use wire::event::{EventMetadata, PublishingEngine, set_publisher, write};
use wire::*;

/// The highest number of polls until something happens. Each takes some hundredths of a second.
const MAX_POLLS: u32 = 500;

/// Histories differ in their chains.
fn metadata(number: u64, history: u64) -> EventMetadata {
    EventMetadata {
        outbound: Outbound(number),
        cause: Position { epoch: Epoch(1), seq: Seq(number), chain: Chain(number * 7 + history) },
        timestamp: Nanos(number),
        session: SessionId(0),
        report: ReportSeq(0),
    }
}

/// An event of a history.
fn event(number: u64, history: u64) -> Vec<u8> {
    let mut to = [0; MAX_FRAME_LEN];
    let body = GatewayOpened { gateway: NodeId(1), reserved: [0; 2], incarnation: Incarnation(2) };
    let length = write(&mut to, metadata(number, history), &body);
    set_publisher(&mut to[..length], PublishingEngine { epoch: Epoch(1), term: Term(1), node: NodeId(9) });
    to[..length].to_vec()
}

/// A logger's journal of events with its history server.
struct Logger {
    peer: Peer,
    journal: Journal,
    events_epoch: JournalEpoch,
    /// The last event that the logger reports in its state.
    last: Arc<Mutex<EventId>>,
    stop: Arc<AtomicBool>,
    thread: Option<JoinHandle<()>>,
    history: u64,
    _dir: TempDir,
}

/// The state of a logger whose log ends in the epoch of its journal, and which has heard of no voters.
fn state_of(events_epoch: JournalEpoch, last: Arc<Mutex<EventId>>) -> archive::StateSource {
    Box::new(move || {
        let (epoch, last) = (events_epoch.epoch(), *last.lock().unwrap());
        let verified = |epoch| JournalState::Verified(VerifiedEvents { epoch, last, covered: last.cause });
        let state = LoggerState {
            voter: cluster::Voter { node: NodeId(1), incarnation: Incarnation(1) },
            promised: epoch.unwrap_or_default(),
            grant: None,
            fence: Epoch(0),
            last: Position { epoch: epoch.unwrap_or_default(), ..last.cause },
            executed: last.cause,
            journal: epoch.map_or(JournalState::Unverified, verified),
        };
        Some((state, Nanos(0)))
    })
}

impl Logger {
    fn start(events: u64, history: u64) -> Self {
        Self::start_with_files_of(4096, events, history)
    }

    fn start_with_files_of(segment_len: u64, events: u64, history: u64) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let options = Options {
            cluster: wire::cluster_id("test"),
            stream: Stream::Events,
            segment_len,
            create: true,
            power_cut: false,
        };
        let (journal, _) = Journal::open(&dir.path().join("events"), &options, &mut |_| {}).unwrap();
        let (events_epoch, stop) = (JournalEpoch::default(), Arc::<AtomicBool>::default());
        events_epoch.set(Some(Epoch(1)));
        let last = Arc::new(Mutex::new(EventId::NONE));
        let settings = HistoryServerSettings {
            damage: Default::default(),
            cluster: wire::cluster_id("test"),
            key: None,
            log: dir.path().join("log"),
            events: Some(dir.path().join("events")),
            events_epoch: events_epoch.clone(),
            state: state_of(events_epoch.clone(), Arc::clone(&last)),
            last_request: Arc::default(),
            events_landmarks: Arc::default(),
            store: SnapshotStore::open(&dir.path().join("snapshots")).unwrap(),
            keep: 1,
            on_stored: Box::new(|_| {}),
        };
        let service = HistoryServer::open((Ipv4Addr::LOCALHOST, 0).into(), settings).unwrap();
        let peer = Peer { address: service.address().unwrap(), key: None };
        let until = Arc::clone(&stop);
        let thread = std::thread::spawn(move || service.run(&|| until.load(Ordering::Acquire)).unwrap());
        let mut logger =
            Self { peer, journal, events_epoch, last, stop, thread: Some(thread), history, _dir: dir };
        logger.append(events);
        logger
    }

    fn append(&mut self, count: u64) {
        for _ in 0..count {
            let EventMetadata { outbound: number, cause, .. } = metadata(self.journal.next(), self.history);
            self.journal.append(&event(number.0, self.history)).unwrap();
            *self.last.lock().unwrap() = EventId { number, cause };
        }
    }
}

impl Drop for Logger {
    fn drop(&mut self) {
        self.stop.store(true, Ordering::Release);
        let ended = self.thread.take().map(JoinHandle::join);
        assert!(ended.is_none_or(|ended| ended.is_ok()) || std::thread::panicking());
    }
}

/// Stores the numbers of the applied events.
#[derive(Default)]
struct Numbers(Vec<u64>);

impl View for Numbers {
    type Error = Infallible;

    fn handle(&mut self, event: &Event<'_>) -> Result<(), Infallible> {
        self.0.push({ event.header().outbound }.0);
        Ok(())
    }
}

/// Polls until the view has this number of events.
fn poll_until(
    follower: &mut Follower,
    numbers: &mut Numbers,
    count: usize,
) -> Result<(), FollowError<Infallible>> {
    for _ in 0..MAX_POLLS {
        if numbers.0.len() >= count {
            return Ok(());
        }
        follower.receive(numbers)?;
    }
    panic!("{} of {count} events came", numbers.0.len())
}

#[test]
fn every_event_is_applied_once_and_in_order_across_failures_and_restarts() {
    let (mut one, mut other) = (Logger::start(300, 0), Logger::start(250, 0));
    let loggers = vec![one.peer, other.peer];
    let (mut follower, mut numbers) =
        (Follower::new(loggers.clone(), EventPosition::default()), Numbers::default());
    poll_until(&mut follower, &mut numbers, 300).unwrap();
    one.append(20);
    poll_until(&mut follower, &mut numbers, 320).unwrap();
    drop(one);
    // The other logger is behind at first. No event is applied twice.
    for _ in 0..3 {
        assert!(matches!(follower.receive(&mut numbers).unwrap(), Received::Nobody | Received::Quiet));
    }
    other.append(100);
    poll_until(&mut follower, &mut numbers, 350).unwrap();
    let mut again = Follower::new(loggers, follower.position());
    drop(follower);
    other.append(7);
    poll_until(&mut again, &mut numbers, 357).unwrap();
    assert_eq!(numbers.0, (1..=357).collect::<Vec<_>>());
    while again.receive(&mut numbers).unwrap() != Received::Quiet {}
}

#[test]
fn a_follower_detects_that_it_is_complete_under_steady_flow() {
    let mut logger = Logger::start_with_files_of(8 << 20, 20_000, 0);
    let (mut follower, mut numbers) =
        (Follower::new(vec![logger.peer], EventPosition::default()), Numbers::default());
    let stop = AtomicBool::new(false);
    std::thread::scope(|scope| {
        let appending = scope.spawn(|| {
            while !stop.load(Ordering::Acquire) {
                logger.append(1);
                std::thread::park_timeout(Duration::from_micros(500));
            }
        });
        let complete = (0..100_000).any(|_| {
            follower.receive(&mut numbers).unwrap();
            follower.is_complete()
        });
        stop.store(true, Ordering::Release);
        appending.join().unwrap();
        assert!(complete && numbers.0.len() >= 20_000, "{} events came", numbers.0.len());
    });
}

#[test]
fn an_exchange_without_events_can_be_followed() {
    let mut logger = Logger::start(0, 0);
    let (mut follower, mut numbers) =
        (Follower::new(vec![logger.peer], EventPosition::default()), Numbers::default());
    let complete = (0..MAX_POLLS).any(|_| {
        follower.receive(&mut numbers).unwrap();
        follower.is_complete()
    });
    assert!(complete && numbers.0.is_empty());
    logger.append(3);
    poll_until(&mut follower, &mut numbers, 3).unwrap();
}

#[test]
fn a_follower_of_another_history_gets_an_error() {
    let (real, mut numbers) = (Logger::start(40, 1), Numbers::default());
    let known = EventPosition::of(&Event::read(&event(30, 0)).unwrap());
    let error = poll_until(&mut Follower::new(vec![real.peer], known), &mut numbers, 1).unwrap_err();
    assert!(matches!(&error, FollowError::Lost { known: at, .. } if *at == known), "{error}");
    assert!(error.to_string().contains("set this follower's data aside"), "{error}");
    assert_eq!(numbers.0, [] as [u64; 0]);
}

#[test]
fn a_logger_behind_another_ones_epoch_is_not_read_although_it_has_more_events() {
    let (abandoned, survivor) = (Logger::start(300, 0), Logger::start(40, 1));
    survivor.events_epoch.set(Some(Epoch(900)));
    let mut follower = Follower::new(vec![abandoned.peer, survivor.peer], EventPosition::default());
    let mut numbers = Numbers::default();
    poll_until(&mut follower, &mut numbers, 40).unwrap();
    assert_eq!(follower.position(), EventPosition::of(&Event::read(&event(40, 1)).unwrap()));
    drop(survivor);
    for _ in 0..6 {
        follower.receive(&mut numbers).unwrap();
    }
    assert_eq!(numbers.0.len(), 40);
}

#[test]
fn a_follower_beyond_a_recovered_log_gets_an_error_although_the_log_is_shorter() {
    let (recovered, known) = (Logger::start(20, 0), EventPosition::of(&Event::read(&event(30, 0)).unwrap()));
    recovered.events_epoch.set(Some(Epoch(900)));
    recovered.last.lock().unwrap().cause.epoch = Epoch(900);
    let error =
        poll_until(&mut Follower::new(vec![recovered.peer], known), &mut Numbers::default(), 1).unwrap_err();
    assert!(matches!(error, FollowError::Lost { .. }), "{error}");
}

#[test]
fn no_event_is_sent_before_the_journals_epoch_is_known() {
    let (mut logger, mut numbers) = (Logger::start(5, 0), Numbers::default());
    let mut follower = Follower::new(vec![logger.peer], EventPosition::default());
    logger.events_epoch.set(None);
    assert_eq!(follower.receive(&mut numbers).unwrap(), Received::Nobody);
    logger.events_epoch.set(Some(Epoch(2)));
    poll_until(&mut follower, &mut numbers, 5).unwrap();
    // Another epoch ends the connection. The next one continues behind the last event.
    logger.events_epoch.set(Some(Epoch(3)));
    logger.append(3);
    poll_until(&mut follower, &mut numbers, 8).unwrap();
    assert_eq!(numbers.0, (1..=8).collect::<Vec<_>>());
}

#[test]
fn an_event_that_no_logger_has_is_an_error() {
    let logger = Logger::start(300, 0);
    let first = std::fs::read_dir(logger.journal.dir()).unwrap().map(|entry| entry.unwrap().path());
    let first = first.filter(|path| path.extension().is_some_and(|ending| ending == "seg")).min().unwrap();
    std::fs::remove_file(first).unwrap();
    let error = poll_until(
        &mut Follower::new(vec![logger.peer], EventPosition::default()),
        &mut Numbers::default(),
        1,
    )
    .unwrap_err();
    assert!(
        matches!(error, FollowError::Gone { next: Outbound(1), first } if first > Outbound(1)),
        "{error}"
    );
}

/// A program that knows no compact events, and stores its position with each transfer.
#[derive(Default)]
struct Transfers(Vec<(i128, EventPosition)>);

impl View for Transfers {
    type Error = FrameError;

    fn handle(&mut self, event: &Event<'_>) -> Result<(), FrameError> {
        if let EventData::MoneyTransferred(body) = event.data()? {
            self.0.push(({ body.amount }.0, EventPosition::of(event)));
        }
        Ok(())
    }
}

#[test]
fn a_view_gets_each_transfer_of_a_compact_event_once_wherever_it_has_stopped() {
    let mut logger = Logger::start(1, 0);
    for (number, amounts) in [(2, 1..=4), (3, 5..=6)] {
        logger.journal.append(&compact_event(number, amounts)).unwrap();
    }
    let follow = |position| {
        let (mut follower, mut view) = (Follower::new(vec![logger.peer], position), Transfers::default());
        for _ in 0..MAX_POLLS {
            if follower.receive(&mut view)? == Received::Quiet {
                break;
            }
        }
        Ok::<_, FollowError<FrameError>>(view.0)
    };
    let all = follow(EventPosition::default()).unwrap();
    assert!(all.iter().map(|(amount, _)| *amount).eq(1..=6));
    for (at, (_, position)) in all.iter().enumerate() {
        assert_eq!(follow(*position).unwrap(), all[at + 1..]);
    }
    let (_, mut other) = all[3];
    other.cause.chain.0 ^= 4;
    assert!(matches!(follow(other), Err(FollowError::Lost { .. })), "the event has no such part");
}

fn compact_event(number: u64, amounts: impl Iterator<Item = i128>) -> Vec<u8> {
    let mut bytes = vec![0; MAX_MESSAGE_LEN];
    compact::begin(bytes.first_chunk_mut().unwrap(), metadata(number, 0), 1);
    let step = batch::Step { flags: batch::Step::USES_ID, ..Default::default() };
    let append = |_, amount| {
        let body = MoneyTransferred {
            id: ClOrdId::default(),
            debit: AccountId(1),
            credit: AccountId(2),
            currency: CurrencyId(1),
            code: 0,
            mode: terms::TransferMode::Immediate,
            reserved: [0; 3],
            amount: Money(amount),
            debit_available: Money(0),
            debit_withheld: Money(0),
            credit_available: Money(0),
            expires: Nanos(0),
            reference: [0; 16],
        };
        compact::append(&mut bytes, &body, step)
    };
    let length = amounts.fold(0, append);
    bytes.truncate(length);
    set_publisher(&mut bytes, PublishingEngine::default());
    bytes
}
