//! The session protocol in both versions, by the cases of `support/definitions.txt`.

use crate::common::{SECOND, START, lines};
use crate::support::definitions;
use crate::support::definitions::{COMP_IDS, Exchange};
use crate::support::stock;
use fix::*;
use wire::Nanos;

/// A session without a gateway. Its application answers each order, and supports no other message.
struct SessionOnly {
    session: Session<MemoryOutbox>,
    now: u64,
    sent: Vec<String>,
    closed: bool,
}

impl SessionOnly {
    fn new(version: Version) -> SessionOnly {
        let config = Config { version, ..Config::acceptor(COMP_IDS[1], COMP_IDS[0]) };
        let mut session = Session::new(config, MemoryOutbox::new(1 << 16, 100));
        session.connected(Nanos(START));
        SessionOnly { session, now: START, sent: Vec::new(), closed: false }
    }

    fn poll(&mut self) {
        let now = Nanos(self.now);
        loop {
            let order = match self.session.poll_output() {
                None => return,
                Some(Output::Transmit(bytes)) => {
                    self.sent.extend(lines(bytes));
                    continue;
                }
                Some(Output::LogonRequested(_)) => {
                    self.session.accept_logon(now).unwrap();
                    continue;
                }
                Some(Output::Application(message)) if message.msg_type() == b"D" => {
                    message.str(tags::CL_ORD_ID).unwrap().to_owned()
                }
                Some(Output::Application(_)) => {
                    self.session.unsupported_current(now);
                    continue;
                }
                Some(Output::Disconnect(_)) => {
                    self.closed = true;
                    continue;
                }
                Some(_) => continue,
            };
            self.session.send(now, "8", |fields| fields.str(tags::CL_ORD_ID, &order));
        }
    }
}

impl Exchange for SessionOnly {
    fn now(&self) -> Nanos {
        Nanos(self.now)
    }

    fn receive(&mut self, bytes: &[u8]) {
        self.session.handle_bytes(Nanos(self.now), bytes);
        self.poll();
    }

    fn sent_messages(&mut self) -> Vec<String> {
        let sent = std::mem::take(&mut self.sent);
        let version = self.session.config().version;
        // The application's answers are incomplete reports. The messages of the session itself are checked.
        for line in sent.iter().filter(|line| !line.contains("|35=8|")) {
            let fields: Vec<_> =
                line.split_terminator('|').map(|field| field.split_once('=').unwrap()).collect();
            let fields: Vec<_> =
                fields.into_iter().map(|(tag, value)| (tag.parse().unwrap(), value)).collect();
            stock::judge(version, &fields).unwrap_or_else(|why| panic!("{why}: {line}"));
        }
        sent
    }

    fn advance(&mut self, seconds: u64) {
        let end = self.now + seconds * SECOND;
        while let Some(deadline) = self.session.next_deadline().filter(|deadline| deadline.0 <= end) {
            self.now = deadline.0;
            self.session.handle_timeout(deadline);
            self.poll();
        }
        self.now = end;
    }

    fn is_closed(&self) -> bool {
        self.closed
    }
}

#[test]
fn the_session_passes_all_cases_in_every_version() {
    for version in Version::ALL {
        definitions::run(version, || SessionOnly::new(version));
    }
}
