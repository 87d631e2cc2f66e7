//! An acceptor under random messages, timeouts, disconnects and application messages.

use fix::{
    Config, DisconnectReason, MemoryOutbox, Output, SOH, Scan, Session, Version, frame, scan, tags, timestamp,
};
use wire::Nanos;

const START: Nanos = Nanos(1_800_000_000 * Nanos::SECOND.0);
/// The most steps of one input.
const MAX_STEPS: usize = 400;
/// The size of the outbox, in bytes.
const OUTBOX_BYTES: usize = 2_000;
/// The most bytes in other buffers: unread bytes, messages behind a gap, and the answers to one message.
const MAX_BUFFERED_BYTES: usize = 3 * 4_000 + (16 << 10) + 8 * OUTBOX_BYTES;

/// Message types and fields that matter to a session. The messages of the peer consist of these.
const TYPES: [&str; 12] = ["0", "1", "2", "3", "4", "5", "A", "D", "8", "j", "*", "q"];
const FIELDS: [&str; 32] = [
    "43=Y",
    "123=Y",
    "141=Y",
    "97=Y",
    "112=x",
    "98=0",
    "98=1",
    "108=5",
    "108=0",
    "108=30",
    "7=1",
    "7=3",
    "16=0",
    "16=2",
    "36=1",
    "36=4",
    "36=9",
    "36=18446744073709551615",
    "45=1",
    "122=20270115-08:00:00",
    "122=20280101-00:00:00",
    "55=X",
    "55=",
    "0=1",
    "noise",
    "115=q",
    "386=2",
    "336=A",
    "95=3",
    "96=a\u{1}b",
    "95=18446744073709551615",
    "49=OTHER",
];

/// Random choices, taken from the input. Behind its end they are zeros.
struct Choices<'a>(&'a [u8]);

impl<'a> Choices<'a> {
    fn byte(&mut self) -> u8 {
        let (first, rest) = self.0.split_first().unwrap_or((&0, &[]));
        self.0 = rest;
        *first
    }

    fn take(&mut self, most: usize) -> &'a [u8] {
        let (some, rest) = self.0.split_at(most.min(self.0.len()));
        self.0 = rest;
        some
    }
}

/// The session and its driver.
struct Driver {
    session: Session<MemoryOutbox>,
    now: Nanos,
    version: Version,
    /// The highest number sent on this connection, without resent messages.
    sent: u64,
    /// The number of the last application message received.
    received: u64,
}

/// Runs the steps of an input.
pub fn run(bytes: &[u8]) {
    let mut choices = Choices(bytes);
    let version = Version::ALL[usize::from(choices.byte()) % Version::ALL.len()];
    let config = Config {
        version,
        reset_on_logon: choices.byte() & 7 == 0,
        max_message: 1_000,
        max_inbox: 4_000,
        max_queued_messages: 5,
        max_queued_bytes: 2_000,
        ..Config::acceptor("EX", "CLIENT")
    };
    let session = Session::new(config, MemoryOutbox::new(OUTBOX_BYTES, 12));
    let mut driver = Driver { session, now: START, version, sent: 0, received: 0 };
    driver.connect(&mut choices);
    for _ in 0..MAX_STEPS {
        if choices.0.is_empty() {
            break;
        }
        driver.step(&mut choices);
        driver.poll(&mut choices);
        // An input may make something due at once. A driver does it in its next cycle.
        driver.session.handle_timeout(driver.now);
        driver.poll(&mut choices);
        driver.check();
    }
}

impl Driver {
    fn connect(&mut self, choices: &mut Choices<'_>) {
        self.session.connected(self.now);
        self.sent = 0;
        // Most inputs should get beyond the Logon.
        if choices.byte() & 15 != 0 {
            let seq = self.session.next_in();
            self.peer_sends("A", seq, &["98=0", "108=30"]);
            self.poll(choices);
        }
    }

    fn step(&mut self, choices: &mut Choices<'_>) {
        match choices.byte() % 16 {
            0..=7 => {
                let kind = TYPES[usize::from(choices.byte()) % TYPES.len()];
                let offset = i64::from(choices.byte() % 8) - 2;
                // This is mostly the expected number.
                let seq = self.session.next_in().saturating_add_signed(if offset < 3 { offset } else { 0 });
                let count = usize::from(choices.byte() % 5);
                let fields: Vec<_> =
                    (0..count).map(|_| FIELDS[usize::from(choices.byte()) % FIELDS.len()]).collect();
                self.peer_sends(kind, seq, &fields);
            }
            8 => {
                let count = usize::from(choices.byte());
                let bytes = choices.take(count);
                self.session.handle_bytes(self.now, bytes);
            }
            9 | 10 => {
                let wait = u64::from(choices.byte()) * 300_000_000;
                self.now = self.now.saturating_add(Nanos(wait));
                self.session.handle_timeout(self.now);
            }
            11 | 12 => {
                let text = "x".repeat(usize::from(choices.byte()));
                let before = self.session.next_out();
                assert_eq!(self.session.send(self.now, "8", |fields| fields.str(tags::TEXT, &text)), before);
            }
            13 => self.session.logout(self.now, format_args!("enough")),
            14 => {
                self.session.disconnected(self.now);
                self.connect(choices);
            }
            _ if self.session.is_connected() => {}
            _ => self.connect(choices),
        }
    }

    /// The peer sends a message with a correct frame.
    fn peer_sends(&mut self, kind: &str, seq: u64, fields: &[&str]) {
        let stamp = timestamp::to_text(self.now);
        let stamp = std::str::from_utf8(&stamp).expect("digits");
        let mut body = format!("35={kind}|34={seq}|49=CLIENT|56=EX|52={stamp}|").replace('|', "\x01");
        for field in fields {
            body += field;
            body.push('\x01');
        }
        let mut bytes =
            format!("8={}\x019={}\x01{body}", self.version.begin_string(), body.len()).into_bytes();
        let sum = frame::check_sum(&bytes);
        bytes.extend_from_slice(format!("10={sum:03}").as_bytes());
        bytes.push(SOH);
        self.session.handle_bytes(self.now, &bytes);
    }

    /// Carries out all outputs.
    fn poll(&mut self, choices: &mut Choices<'_>) {
        let mut turns = 0;
        loop {
            turns += 1;
            assert!(turns < 5_000, "the session never stops");
            let (next_in, next_out) = (self.session.next_in(), self.session.next_out());
            match self.session.poll_output() {
                None => return,
                Some(Output::Transmit(bytes)) => {
                    let (bytes, next_out) = (bytes.to_vec(), self.session.next_out());
                    self.check_sent(&bytes, next_out);
                }
                // The messages of the former process are lost.
                Some(Output::RecallRequested { .. }) => {
                    self.session.answer_recall(self.now, MemoryOutbox::default());
                }
                Some(Output::LogonRequested(logon)) => {
                    let in_session = logon.in_session;
                    match choices.byte() {
                        0 => self.session.refuse_logon(self.now, None).expect("it is pending"),
                        1 => {
                            let why = Some(format_args!("not now"));
                            self.session.refuse_logon(self.now, why).expect("it is pending");
                        }
                        2 if !in_session => {
                            // The driver keeps the numbers elsewhere, and they are higher.
                            self.session.take_over(next_in + 1, next_out + 1);
                            self.session.accept_logon(self.now).expect("it is pending");
                        }
                        // The decision follows later, or never.
                        3 => return,
                        _ => self.session.accept_logon(self.now).expect("it is pending"),
                    }
                }
                Some(Output::LoggedOn { reset, .. }) => {
                    if reset {
                        (self.sent, self.received) = (0, 0);
                    }
                }
                Some(Output::Application(message)) => {
                    let seq = message.seq().expect("it was checked");
                    assert!(seq > self.received, "{seq} after {}: each once, and in order", self.received);
                    self.received = seq;
                    if choices.byte() & 3 == 0 {
                        assert!(self.session.unsupported_current(self.now));
                    }
                }
                Some(Output::PeerRejected(_) | Output::LoggedOut { .. }) => {}
                Some(Output::Disconnect(why)) => {
                    assert!(why != DisconnectReason::PeerRefused, "an acceptor is not refused");
                    assert!(!self.session.is_connected());
                }
            }
        }
    }

    /// Checks that only complete messages are sent, and each number once but for resent messages.
    fn check_sent(&mut self, mut bytes: &[u8], next_out: u64) {
        let mut table = fix::FieldTable::new();
        while !bytes.is_empty() {
            let Scan::Message { len } = scan(bytes, usize::MAX >> 1) else {
                panic!("not a message: {bytes:?}")
            };
            let message = table.parse(&bytes[..len]);
            assert_eq!(message.check_structure(), Ok(()), "{message:?}");
            let seq = message.seq().expect("every message has a number");
            assert!(seq < next_out, "{seq} was sent before {next_out}");
            if message.flag(tags::RESET_SEQ_NUM_FLAG) || seq == 1 && message.msg_type() == b"A" {
                self.sent = 0;
            }
            if !message.is_poss_dup() {
                assert!(seq > self.sent, "{seq} after {}", self.sent);
                self.sent = seq;
            }
            bytes = &bytes[len..];
        }
    }

    fn check(&mut self) {
        let session = &self.session;
        assert!(session.next_in() > 0 && session.next_out() > 0);
        assert!(
            session.buffered_bytes() <= MAX_BUFFERED_BYTES,
            "it buffers {} bytes",
            session.buffered_bytes()
        );
        assert!(session.next_deadline().is_none_or(|due| due > self.now), "something due was not done");
        assert!(session.outbox().len() <= 12);
    }
}
