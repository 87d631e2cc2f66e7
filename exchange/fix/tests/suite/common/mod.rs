//! A session in virtual time. The test plays the peer, in plain text with `|` for SOH.
#![allow(clippy::unwrap_used, reason = "a test may panic")]
#![allow(dead_code, unreachable_pub, reason = "each test file uses its part")]

use fix::*;
use std::collections::VecDeque;
use wire::Nanos;

pub const SECOND: u64 = 1_000_000_000;
pub const START: u64 = 1_800_000_000 * SECOND;

/// Adds BeginString, BodyLength and CheckSum to `35=...|...|`.
pub fn framed(begin: &str, body: &str) -> Vec<u8> {
    let body = body.replace('|', "\x01");
    let mut out = format!("8={begin}\x019={}\x01{body}", body.len()).into_bytes();
    let sum = frame::check_sum(&out);
    out.extend_from_slice(format!("10={sum:03}\x01").as_bytes());
    out
}

pub fn timestamp_of(at: u64) -> String {
    String::from_utf8(timestamp::to_text(Nanos(at)).to_vec()).unwrap()
}

/// Splits a stream of well-formed messages into lines.
pub fn lines(mut bytes: &[u8]) -> Vec<String> {
    let mut found = Vec::new();
    while !bytes.is_empty() {
        let Scan::Message { len } = scan(bytes, 1 << 20) else { panic!("not a message: {bytes:?}") };
        found.push(String::from_utf8_lossy(&bytes[..len]).replace('\x01', "|"));
        bytes = &bytes[len..];
    }
    found
}

/// A session and its driver, which records all outputs.
pub struct TestSession {
    pub session: Session<MemoryOutbox>,
    pub now: u64,
    /// Whether Logons are accepted at once.
    pub accepts_logons: bool,
    /// Messages that the session has sent, and the test has not checked yet.
    pub sent: VecDeque<String>,
    /// All other outputs, as text.
    pub outputs: VecDeque<String>,
}

impl TestSession {
    pub fn with(config: Config) -> TestSession {
        let session = Session::new(config, MemoryOutbox::new(1 << 16, 100));
        let (sent, outputs) = (VecDeque::new(), VecDeque::new());
        let mut test = TestSession { session, now: START, accepts_logons: true, sent, outputs };
        test.session.connected(Nanos(START));
        test.poll();
        test
    }

    pub fn acceptor() -> TestSession {
        TestSession::with(Config::acceptor("EX", "CLIENT"))
    }

    /// An acceptor with its client logged on, HeartBtInt 10, next numbers 2 and 2.
    pub fn logged_on() -> TestSession {
        let mut test = TestSession::acceptor();
        test.peer_sends("35=A|34=1|98=0|108=10");
        test.expect("35=A|34=1|98=0|108=10");
        test.expect_output("on 10 false");
        test
    }

    pub fn poll(&mut self) {
        loop {
            match self.session.poll_output() {
                None => return,
                Some(Output::Transmit(bytes)) => self.sent.extend(lines(bytes)),
                Some(Output::LogonRequested(logon)) => {
                    self.outputs.push_back(format!("logon {} {}", logon.seq, logon.reset));
                    if self.accepts_logons {
                        self.outputs.pop_back();
                        self.session.accept_logon(Nanos(self.now)).unwrap();
                    }
                }
                Some(Output::LoggedOn { heartbeat_secs, reset }) => {
                    self.outputs.push_back(format!("on {heartbeat_secs} {reset}"));
                }
                Some(Output::Application(m)) => {
                    let text = format!("app {}", m.str(tags::CL_ORD_ID).unwrap_or("?"));
                    self.outputs.push_back(text);
                }
                Some(Output::PeerRejected(m)) => {
                    let text = format!("rejected {}", m.u64(tags::REF_SEQ_NUM).unwrap());
                    self.outputs.push_back(text);
                }
                Some(Output::LoggedOut { text }) => {
                    let text = String::from_utf8_lossy(text.unwrap_or_default()).into_owned();
                    self.outputs.push_back(format!("out {text}"));
                }
                Some(Output::RecallRequested { below, count }) => {
                    self.outputs.push_back(format!("recall {count} below {below}"));
                }
                Some(Output::Disconnect(why)) => self.outputs.push_back(format!("disconnect {why:?}")),
            }
        }
    }

    /// Adds the other header fields to `35=...|...`, unless they are there.
    pub fn with_header(&self, text: &str) -> String {
        let mut body = format!("{text}|");
        let config = self.session.config();
        for (tag, value) in [("49", &config.target), ("56", &config.sender), ("52", &timestamp_of(self.now))]
        {
            if !format!("|{body}").contains(&format!("|{tag}=")) {
                let at = body.find('|').unwrap() + 1;
                body.insert_str(at, &format!("{tag}={value}|"));
            }
        }
        body
    }

    pub fn peer_sends(&mut self, text: &str) {
        let bytes = framed(self.session.config().version.begin_string(), &self.with_header(text));
        self.receive(&bytes);
    }

    pub fn receive(&mut self, bytes: &[u8]) {
        self.session.handle_bytes(Nanos(self.now), bytes);
        self.poll();
    }

    /// Checks that the next message sent has these fields, and returns it.
    pub fn expect(&mut self, fields: &str) -> String {
        let line = self.sent.pop_front().unwrap_or_else(|| panic!("no message was sent, expected {fields}"));
        for field in fields.split('|') {
            assert!(format!("|{line}").contains(&format!("|{field}|")), "expected {fields}\n    sent {line}");
        }
        line
    }

    /// As `expect`, and Text(58) contains this text.
    pub fn expect_text(&mut self, fields: &str, expected: &str) {
        let line = self.expect(fields);
        let text = line.split('|').find(|f| f.starts_with("58=")).unwrap_or_default();
        assert!(text.contains(expected), "expected the text {expected}\n    sent {line}");
    }

    /// Checks the next output that is no transmission.
    pub fn expect_output(&mut self, expected: &str) {
        assert_eq!(self.outputs.pop_front().as_deref(), Some(expected), "and then {:?}", self.outputs);
    }

    /// Checks that there was no other message or output.
    pub fn expect_nothing(&self) {
        assert!(self.sent.is_empty() && self.outputs.is_empty(), "{:?} {:?}", self.sent, self.outputs);
    }

    /// Lets time pass, and serves each deadline on the way.
    pub fn advance_ms(&mut self, ms: u64) {
        let end = self.now + ms * 1_000_000;
        while let Some(deadline) = self.session.next_deadline().filter(|d| d.0 <= end) {
            assert!(deadline.0 >= self.now, "an earlier deadline was not served");
            self.now = deadline.0;
            self.session.handle_timeout(deadline);
            self.poll();
        }
        self.now = end;
        self.session.handle_timeout(Nanos(end));
        self.poll();
    }

    pub fn send(&mut self, id: &str) -> u64 {
        let seq = self.session.send(Nanos(self.now), "8", |b| b.str(tags::CL_ORD_ID, id));
        self.poll();
        seq
    }
}
