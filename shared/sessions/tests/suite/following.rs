//! A follower gets exactly what was published, or an error, across restores, retention and lagging gateways.

use crate::{Log, client};
use archive::{FetchedReports, ReportRange};
use cluster::status::Overload;
use frontend::{ClientEvent, ConnectionId, Frontend, Out, SessionOutput};
use sessions::ServiceFrontend;
use sessions::client::{ClientCore, Cursor, Error, Follower, Requester};
use sessions::protocol::{Head, Kind};
use wire::{Event, Incarnation, Nanos, NodeId};

const NOW: Nanos = Nanos(1);
const CONNECTION: ConnectionId = ConnectionId(1);
/// More publications than a gateway keeps in memory.
const MANY: usize = 4_200;

/// A log, its journal and one gateway. Clusters that begin with the same calls share that part of their
/// history, as a restored cluster does with the original.
struct Cluster {
    log: Log,
    publisher: Requester,
    published: Vec<String>,
    gateway: ServiceFrontend,
    journal: Vec<Vec<u8>>,
    /// The number of events that the gateway has received.
    delivered: usize,
    /// The number of publications that retention has removed.
    removed: u32,
    transmitted: Vec<u8>,
}

fn with_checksum(event: &[u8]) -> Vec<u8> {
    let mut event = event.to_vec();
    wire::prelude::seal(&mut event);
    event
}

impl Cluster {
    fn from_backup() -> Self {
        let mut cluster = Self {
            log: Log::new(),
            publisher: client(10),
            published: Vec::new(),
            gateway: ServiceFrontend::new(NodeId(5), 64),
            journal: Vec::new(),
            delivered: 0,
            removed: 0,
            transmitted: Vec::new(),
        };
        cluster.log.activate_revision();
        cluster.journal.extend(cluster.log.replica.events().map(with_checksum));
        cluster.step(|gateway, out| gateway.commands_mut().begin(NOW, Incarnation(1), out).unwrap());
        cluster.publish("kept", 3);
        cluster.deliver();
        cluster
    }

    fn publish(&mut self, name: &str, count: usize) {
        for nth in 0..count {
            self.log.request(&mut self.publisher, format!("!{name}{nth}").as_bytes());
            self.journal.extend(self.log.replica.events().map(with_checksum));
            self.published.push(format!("{name}{nth}"));
        }
    }

    fn deliver(&mut self) {
        for event in &self.journal[self.delivered..] {
            self.gateway.handle_event(NOW, &Event::read(event).unwrap()).unwrap();
        }
        self.delivered = self.journal.len();
    }

    fn fetch(&self, wanted: ReportRange) -> FetchedReports {
        let found = self.journal.iter().filter(|event| {
            let report = Event::read(event).unwrap().header().report;
            report.0 > wanted.behind.0.max(self.removed) && report <= wanted.upto
        });
        FetchedReports { wanted, events: found.flatten().copied().collect() }
    }

    fn step(&mut self, call: impl FnOnce(&mut ServiceFrontend, Out<'_>)) {
        let mut ranges = Vec::new();
        call(&mut self.gateway, &mut |output: SessionOutput<'_>| match output {
            SessionOutput::Command(frame) => {
                self.log.stamp(frame.to_vec()).unwrap();
                self.journal.extend(self.log.replica.events().map(with_checksum));
            }
            SessionOutput::Transmit(_, bytes) => self.transmitted.extend_from_slice(bytes),
            SessionOutput::Fetch(range, _) => ranges.push(range),
            SessionOutput::Close(_) => {}
        });
        for range in ranges {
            let fetched = self.fetch(range);
            self.gateway.handle_fetched(NOW, &fetched).unwrap();
        }
    }

    /// Sends `message` on a new connection, and returns all bytes received. To simulate lag, the gateway gets
    /// the latest events only after the message.
    fn answer(&mut self, message: &[u8]) -> Vec<u8> {
        for event in [ClientEvent::Connected([127, 0, 0, 1].into()), ClientEvent::Received(message)] {
            self.step(|gateway, out| gateway.handle_client(NOW, CONNECTION, event, out));
        }
        for _ in 0..10 {
            self.step(|gateway, out| _ = gateway.do_work(NOW, 0, out));
            self.deliver();
        }
        self.step(|gateway, out| gateway.handle_client(NOW, CONNECTION, ClientEvent::Disconnected, out));
        std::mem::take(&mut self.transmitted)
    }

    fn connect(&mut self, cursor: Cursor) -> Follower {
        let mut follower = Follower::resume(cursor);
        follower.handle_connected(NOW);
        let answer = self.answer(follower.unsent());
        follower.handle_bytes(NOW, &answer);
        follower
    }

    fn read(&mut self, cursor: Cursor) -> Result<Vec<String>, Error> {
        let mut follower = self.connect(cursor);
        let received = std::iter::from_fn(|| follower.poll());
        received.map(|next| next.map(|it| String::from_utf8(it.body).unwrap())).collect()
    }

    /// The cursor of a follower that has received everything, and has consumed this many publications.
    fn cursor_after(&mut self, count: usize) -> Cursor {
        let mut follower = self.connect(Cursor { next: 1, history: 0 });
        for expected in &self.published[..count] {
            assert_eq!(follower.poll().unwrap().unwrap().body, expected.as_bytes());
        }
        follower.cursor()
    }
}

fn with(name: &str, count: usize) -> Cluster {
    let mut cluster = Cluster::from_backup();
    cluster.publish(name, count);
    cluster
}

#[test]
fn after_a_restore_only_followers_that_have_seen_lost_publications_get_an_error() {
    let mut original = with("lost", 5);
    let [kept, lost] = [3, 8].map(|count| original.cursor_after(count));
    assert_eq!(original.connect(Cursor::default()).cursor(), lost, "a new follower learns the history too");
    for later in [0, 4, 5, 8, MANY] {
        let mut restored = with("later", later);
        assert_eq!(restored.read(lost), Err(Error::HistoryLost(8)), "{later} later publications");
        assert_eq!(restored.read(kept).unwrap(), restored.published[3..]);
    }
}

#[test]
fn a_gateway_that_is_cut_off_neither_serves_its_history_nor_contradicts_another() {
    let (surviving, mut abandoned) = (with("new", 5).cursor_after(8), with("lost", 7));
    for overload in [Overload::Leaderless, Overload::Loggers] {
        abandoned.gateway.commands_mut().admission.set_exchange_overload(Some(overload));
        for cursor in [surviving, Cursor { next: 1, history: 0 }] {
            assert_eq!(abandoned.read(cursor).unwrap(), [""; 0]);
        }
    }
}

#[test]
fn a_lagging_gateway_is_not_mistaken_for_a_restored_one() {
    let (cursor, mut lagging) = (with("same", 5).cursor_after(8), with("same", 7));
    assert_eq!(lagging.read(cursor).unwrap(), ["same5", "same6"]);
}

#[test]
fn a_follower_gets_every_retained_publication_and_an_error_for_a_removed_one() {
    let [late, at_the_edge, retained] = [9, 10, 11].map(|count| with("same", 8).cursor_after(count));
    let mut cluster = with("same", MANY);
    cluster.removed = 10;
    assert!(matches!(cluster.read(late), Err(Error::Refused(text)) if text.contains("publication 10 ")));
    assert_eq!(cluster.read(at_the_edge).unwrap(), cluster.published[10..]);
    assert_eq!(cluster.read(retained).unwrap(), cluster.published[11..]);
    assert_eq!(cluster.read(with("lost", 8).cursor_after(11)), Err(Error::HistoryLost(11)));
}

#[test]
fn a_bare_number_gets_the_released_messages_or_an_error_if_it_is_beyond_the_log() {
    let message = |kind: Kind, number: u64, payload: &str| {
        let mut bytes = Vec::new();
        Head::new(kind, number).write(payload.as_bytes(), &mut bytes);
        bytes
    };
    let mut cluster = Cluster::from_backup();
    let error = message(Kind::Error, 5, &Error::HistoryLost(4).to_string());
    assert!(cluster.answer(&message(Kind::Follow, 5, "")).ends_with(&error));
    let released = [message(Kind::Following, 3, ""), message(Kind::Publication, 3, "kept2")].concat();
    assert_eq!(cluster.answer(&message(Kind::Follow, 3, "")), released);
}
