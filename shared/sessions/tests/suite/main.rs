//! A service's machine and its client, joined by a log without a cluster.

#![allow(clippy::unwrap_used, reason = "tests")]

mod callers;
mod following;
mod long_messages;
mod mistakes;
mod released;
mod secure_client;

use app::{Divergence, EventSink, Machine, Replica};
use frontend::{ClientEvent, ConnectionId, Frontend, SessionOutput};
use proptest::prelude::*;
use sessions::client::{ClientCore, Error, Follower, Requester};
use sessions::protocol::{self, COMMAND_KIND, Head, Kind, Malformed, MessageReader};
use sessions::{Context, MAX_BODY_BYTES, MAX_SESSIONS, Service, ServiceFrontend, ServiceMachine, schema_of};
use std::io::{self, Read, Write};
use std::time::Duration;
use wire::command::RulesVersion;
use wire::frame::{self, Origin};
use wire::{
    AttachmentBuffer, ClusterAttachmentKind, ClusterCommandKind, Epoch, Event, Frame, Incarnation,
    MAX_FRAME_LEN, Nanos, NodeId, Rules, SourceSeq,
};
use zerocopy::IntoBytes;

const DAY: Duration = Duration::from_secs(86_400);
const NEVER: Nanos = Nanos(u64::MAX);

/// Each request adds the active version.
#[derive(Default)]
struct Sum(u64);

impl Service for Sum {
    const NAME: &'static str = "sum";
    const VERSION: u8 = 2;

    fn request(&mut self, context: &mut Context, body: &[u8]) {
        self.0 += u64::from(context.version());
        context.reply(self.0.to_string());
        match *body {
            [b'+', id, days] => context.schedule(id.into(), DAY * days.into()),
            [b'!', ..] => context.publish(&body[1..]),
            [b'?'] => {
                let name = format!("{:?}", context.caller());
                context.reply(name);
            }
            [b'@', ..] => context.publish_to(str::from_utf8(&body[1..]).unwrap(), body),
            [b'R', ..] => context.reply(pattern(&body[1..])),
            [b'P', ..] => context.publish(pattern(&body[1..])),
            [b'-', id] => context.cancel(id.into()),
            _ => {}
        }
    }

    fn timer(&mut self, context: &mut Context, id: u64) {
        self.0 += 100 * id;
        assert_ne!(id, 9);
        if id == 0 {
            context.schedule(id, Duration::ZERO);
        }
    }

    fn snapshot(&self, to: &mut impl Write) -> io::Result<()> {
        write!(to, "{}", self.0)
    }

    /// Version 2 has another format: it writes a sign.
    fn snapshot_at_version(&self, version: u8, to: &mut impl Write) -> io::Result<()> {
        if version >= 2 { write!(to, "{:+}", self.0) } else { self.snapshot(to) }
    }

    fn restore(from: &mut impl Read) -> io::Result<Self> {
        io::read_to_string(from)?.parse().map(Self).map_err(io::Error::other)
    }
}

/// A text of the length that `digits` give, in which neighbouring parts of a long message differ.
fn pattern(digits: &[u8]) -> String {
    let length: usize = str::from_utf8(digits).unwrap().parse().unwrap();
    "abcdefg".repeat(length.div_ceil(7))[..length].to_owned()
}

struct Log {
    replica: Replica<ServiceMachine<Sum>>,
    now: Nanos,
}

impl Log {
    fn new() -> Self {
        let mut log = Self { replica: Replica::empty(&()).unwrap(), now: Nanos(1) };
        log.activate(1).unwrap();
        log
    }

    fn append(&mut self, kind: u8, body: &[u8], payload: &[u8]) -> Result<(), Divergence> {
        let origin = Origin {
            source: NodeId(1),
            incarnation: Incarnation(0),
            source_seq: SourceSeq(0),
            received: self.now,
        };
        let (mut buffer, mut attached) = ([0; MAX_FRAME_LEN], AttachmentBuffer::default());
        let length = frame::write_body(&mut buffer, origin, kind, body);
        let mut bytes = buffer[..length].to_vec();
        attached.add_bytes(ClusterAttachmentKind::Payload, payload);
        frame::attach(&mut bytes, attached.get());
        self.stamp(bytes)
    }

    fn stamp(&mut self, mut bytes: Vec<u8>) -> Result<(), Divergence> {
        frame::stamp(&mut bytes, self.replica.position(), Epoch(1), self.now);
        self.replica.apply(&Frame::read(&bytes).unwrap())
    }

    fn activate(&mut self, version: u32) -> Result<(), Divergence> {
        let body = RulesVersion { rules: Rules(version), reserved: [7, 0, 0, 0] };
        self.append(ClusterCommandKind::RulesVersion as u8, body.as_bytes(), &[])
    }

    fn activate_revision(&mut self) {
        let body = cluster::schema::service_activation(Rules(1));
        self.append(ClusterCommandKind::RulesVersion as u8, body.as_bytes(), &[]).unwrap();
    }

    fn snapshot(&self) -> Vec<u8> {
        let mut bytes = Vec::new();
        self.replica.machine().snapshot(&mut bytes).unwrap();
        bytes
    }

    /// Executes a client's bytes, and returns the answers.
    fn serve(&mut self, bytes: &[u8]) -> Vec<u8> {
        let (mut reader, mut answers) = (MessageReader::default(), Vec::new());
        reader.extend(bytes);
        while let Some((head, payload)) = reader.poll().unwrap() {
            self.append(COMMAND_KIND, head.as_bytes(), payload).unwrap();
            for bytes in self.replica.events() {
                let (event, payload) = protocol::read_event(&Event::read_verified(bytes).unwrap()).unwrap();
                if event.head.kind != Kind::Publication {
                    event.head.write(payload, &mut answers);
                }
            }
        }
        answers
    }

    fn finish(&mut self, client: &mut Requester) -> Result<String, Error> {
        while !client.unsent().is_empty() {
            let answers = self.serve(&std::mem::take(client.unsent()));
            client.handle_bytes(self.now, &answers);
        }
        client.poll().unwrap().1.map(|reply| String::from_utf8(reply).unwrap())
    }

    fn request(&mut self, client: &mut Requester, body: &[u8]) -> String {
        client.submit(self.now, body, NEVER);
        self.finish(client).unwrap()
    }

    /// Executes a request whose reply is lost with its connection.
    fn lose_reply(&mut self, client: &mut Requester) {
        client.submit(self.now, b"", NEVER);
        self.serve(client.unsent());
        client.handle_connected(self.now);
    }

    fn restart(&mut self) {
        let (bytes, mut stream, mut at) = (self.snapshot(), Vec::new(), self.replica.checkpoint());
        at.ledger.write(&mut stream);
        at.ledger = cluster::StreamState::read(&stream).unwrap();
        self.replica = Replica::restore(
            ServiceMachine::default().restore(&mut &bytes[..]).unwrap(),
            EventSink::with_capacity(1),
            at,
        );
    }

    fn open_sessions(&mut self, count: usize) {
        (0..count).for_each(|_| self.append(COMMAND_KIND, Head::new(Kind::Open, 0).as_bytes(), &[]).unwrap());
    }
}

fn client(token: u64) -> Requester {
    let mut client = Requester::new(token, Nanos::SECOND);
    client.handle_connected(Nanos(0));
    client
}

#[test]
fn a_repetition_gets_the_first_reply_also_after_a_snapshot() {
    let (mut log, [mut one, mut other]) = (Log::new(), [10, 20].map(client));
    log.request(&mut one, b"");
    log.lose_reply(&mut one);
    let late = one.unsent().clone();
    assert_eq!(log.request(&mut other, b""), "3");
    log.restart();
    assert_eq!(log.finish(&mut one).unwrap(), "2");
    assert_eq!(log.request(&mut one, b""), "4");
    log.serve(&late);
    assert_eq!(log.request(&mut one, b""), "5");
}

#[test]
fn an_evicted_session_is_replaced_unless_its_request_may_have_been_executed() {
    let (mut log, [mut active, mut idle, mut in_doubt]) = (Log::new(), [10, 20, 30].map(client));
    for client in [&mut active, &mut idle, &mut in_doubt] {
        log.request(client, b"");
    }
    log.lose_reply(&mut in_doubt);
    log.open_sessions(MAX_SESSIONS - 3);
    log.lose_reply(&mut active);
    log.open_sessions(10);
    assert_eq!(log.finish(&mut in_doubt), Err(Error::Unknown));
    assert_eq!(log.finish(&mut active).unwrap(), "5");
    assert_eq!(log.request(&mut idle, b""), "6");
    idle.close_sessions();
    log.serve(idle.unsent());
    assert_eq!(log.replica.machine().gauges().remembered_ids, MAX_SESSIONS as u64 - 1);
}

#[test]
fn a_timeout_is_unknown_only_if_a_copy_was_not_rejected() {
    for (is_rejected, expected) in [(true, Error::Unavailable), (false, Error::Unknown)] {
        let (mut log, mut client) = (Log::new(), client(10));
        log.request(&mut client, b"");
        client.submit(log.now, b"", Nanos::SECOND);
        let mut answer = std::mem::take(client.unsent());
        answer[3] = Kind::Busy as u8;
        client.handle_bytes(log.now, if is_rejected { &answer } else { &[] });
        assert!(client.handle_time(Nanos(2 * Nanos::SECOND.0)), "it leaves that gateway");
        assert_eq!(log.finish(&mut client), Err(expected));
    }
}

#[test]
fn a_version_takes_effect_where_the_log_activates_it() {
    let (mut log, mut client) = (Log::new(), client(10));
    assert_eq!(log.request(&mut client, b""), "1");
    log.activate(2).unwrap();
    log.activate(1).unwrap();
    log.restart();
    assert_eq!(log.request(&mut client, b""), "3");
    let stream = log.replica.stream_state();
    assert!(stream.rules() == Rules(2) && stream.cluster_rules() >= Rules(6));
    assert!(matches!(log.activate(3), Err(Divergence::UnknownRules { .. })));
}

#[test]
fn a_snapshot_keeps_its_former_format_until_the_log_activates_another() {
    let (mut log, mut client) = (Log::new(), client(10));
    log.request(&mut client, b"");
    // In the layout of release 0.3.0: one session, its place in the LRU order, the runner's state, the service.
    assert_eq!(log.snapshot(), [1, 2, 10, 3, 2, 1, 0, 1, b'1', 1, 2, 2, 1, 0, 0, 0, b'1']);
    log.activate(2).unwrap();
    assert!(log.snapshot().ends_with(b"+1") && log.replica.machine().snapshot_version() == 1);
    log.activate_revision();
    log.restart();
    assert_eq!(log.replica.machine().snapshot_version(), 2);
    assert_eq!(log.request(&mut client, b""), "3");
}

#[test]
fn timers_survive_a_snapshot_and_fire_before_the_next_request() {
    let (mut log, mut client) = (Log::new(), client(10));
    // Timer 0 sets itself again at once, 2 is cancelled, 4 is postponed, and 9 panics.
    for body in
        [&b"+\x00\x01"[..], b"+\x01\x02", b"+\x02\x02", b"-\x02", b"+\x04\x01", b"+\x04\x05", b"+\x09\x01"]
    {
        log.request(&mut client, body);
    }
    log.restart();
    for (days, sum) in [(1, "8"), (2, "109"), (30, "510")] {
        log.now = Nanos(1 + (DAY * days).as_nanos() as u64);
        assert_eq!(log.request(&mut client, b""), sum);
    }
}

#[test]
fn a_message_that_is_too_large_is_rejected_by_its_head() {
    let (mut bytes, mut reader) = (Vec::new(), MessageReader::default());
    Head::new(Kind::Request, 1).write(&[0; MAX_BODY_BYTES + 1], &mut bytes);
    reader.extend(&bytes[..size_of::<Head>()]);
    assert_eq!(reader.poll(), Err(Malformed::TooLarge(MAX_BODY_BYTES + 1)));
}

/// Messages of any kind with extreme numbers, of which some are damaged.
fn any_stream() -> impl Strategy<Value = Vec<u8>> {
    let number = || prop_oneof![0..5_u64, Just(u64::MAX)];
    let kind = prop_oneof![9 => 1..5_u8, 1 => 5..35_u8];
    let message = (kind, number(), number(), number(), 0..9_usize, 0..400_usize).prop_map(
        |(kind, session, token, number, length, damaged)| {
            let mut bytes = Vec::new();
            Head::new(Kind::Open, number).in_session(session, token).write(&vec![7; length], &mut bytes);
            bytes[3] = kind;
            bytes.get_mut(damaged).into_iter().for_each(|byte| *byte ^= 0x11);
            bytes
        },
    );
    prop::collection::vec(message, 0..20).prop_map(|messages| messages.concat())
}

proptest! {
    #[test]
    fn whatever_a_peer_sends_becomes_valid_commands_that_are_all_answered(stream in any_stream(), piece in 1..80_usize) {
        let (mut log, mut gateway, now) = (Log::new(), ServiceFrontend::new(NodeId(5), 64), Nanos(1));
        log.activate_revision();
        for event in log.replica.events() {
            gateway.handle_event(now, &Event::read_verified(event).unwrap()).unwrap();
        }
        let mut cycle = |step: &mut dyn FnMut(&mut ServiceFrontend, frontend::Out<'_>)| {
            let mut commands = Vec::new();
            step(&mut gateway, &mut |output| {
                if let SessionOutput::Command(frame) = output {
                    commands.push(frame.to_vec());
                }
            });
            for command in commands {
                assert_eq!(schema_of::<Sum>().check_request(&Frame::read(&command).unwrap()), Ok(Some(1)));
                log.stamp(command).unwrap();
                for event in log.replica.events() {
                    gateway.handle_event(now, &Event::read_verified(event).unwrap()).unwrap();
                }
            }
            gateway.do_work(now, 0, &mut |_| {});
            assert!(gateway.status().is_open && gateway.status().unanswered == 0);
        };
        cycle(&mut |gateway, out| gateway.commands_mut().begin(now, Incarnation(1), out).unwrap());
        let connected = ClientEvent::Connected([127, 0, 0, 1].into());
        for event in [connected].into_iter().chain(stream.chunks(piece).map(ClientEvent::Received)) {
            cycle(&mut |gateway, out| gateway.handle_client(now, ConnectionId(1), event.clone(), out));
        }
        let (mut requester, mut follower) = (client(0), Follower::new(1));
        requester.submit(now, b"", NEVER);
        requester.handle_bytes(now, &stream);
        follower.handle_connected(now);
        follower.handle_bytes(now, &stream);
    }
}
