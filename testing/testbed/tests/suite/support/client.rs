//! A minimal FIX client for tests: it sends what the test passes to it and collects what arrives, but answers nothing by itself.

use crate::support::PATIENCE;
use node::Clock;
use std::io::{Read, Write};
use std::net::{SocketAddrV4, TcpStream};
use std::time::Duration;
use test_support::wait;

/// A connection, with or without TLS.
pub(crate) trait Stream: Read + Write {}

impl<T: Read + Write> Stream for T {}

/// A client that is logged on, as CLIENT1 by default.
pub(crate) struct Client {
    comp_id: &'static str,
    stream: Box<dyn Stream>,
    clock: Clock,
    next: u32,
    received: String,
}

impl Client {
    pub(crate) fn log_on(address: SocketAddrV4) -> Self {
        Self::log_on_over(Box::new(Self::connect(address)))
    }

    /// Logs on as soon as the gateway accepts it: after its start it is catching up, and refuses logons.
    pub(crate) fn log_on_when_ready(address: SocketAddrV4) -> Self {
        let until = Clock::start().now().saturating_add(PATIENCE);
        loop {
            let mut stream = None;
            wait::until("the gateway listens", || {
                stream = Self::try_connect(address).ok();
                stream.is_some()
            });
            let mut client = Self::begin_logon("CLIENT1", Box::new(stream.expect("it has connected")), "");
            let mut bytes = [0; 4_096];
            while !client.received.contains("|35=") {
                assert!(client.clock.now() < until, "the gateway accepts no logon: {}", client.received);
                let read = match client.stream.read(&mut bytes) {
                    Ok(0) => break,
                    read => read.unwrap_or(0),
                };
                client.received += &String::from_utf8_lossy(&bytes[..read]).replace('\x01', "|");
            }
            if client.received.contains("|35=A|") {
                client.take_logon();
                return client;
            }
            std::thread::park_timeout(Duration::from_millis(50));
        }
    }

    /// Connects, with a timeout for reads.
    pub(crate) fn connect(address: SocketAddrV4) -> TcpStream {
        Self::try_connect(address).expect("the gateway listens")
    }

    fn try_connect(address: SocketAddrV4) -> std::io::Result<TcpStream> {
        let stream = TcpStream::connect(address)?;
        stream.set_nodelay(true)?;
        stream.set_read_timeout(Some(Duration::from_millis(50)))?;
        Ok(stream)
    }

    pub(crate) fn log_on_over(stream: Box<dyn Stream>) -> Self {
        Self::log_on_as("CLIENT1", stream)
    }

    pub(crate) fn log_on_as(comp_id: &'static str, stream: Box<dyn Stream>) -> Self {
        Self::log_on_with(comp_id, stream, "")
    }

    /// Logs on with more fields in the Logon, such as a password.
    pub(crate) fn log_on_with(comp_id: &'static str, stream: Box<dyn Stream>, fields: &str) -> Self {
        let mut client = Self::begin_logon(comp_id, stream, fields);
        client.take_logon();
        client
    }

    /// Keeps what follows the Logon, since missed reports can arrive in the same read.
    fn take_logon(&mut self) {
        self.take_message(|message| message.contains("|35=A|"));
    }

    fn begin_logon(comp_id: &'static str, stream: Box<dyn Stream>, fields: &str) -> Self {
        let mut client = Self { comp_id, stream, clock: Clock::start(), next: 1, received: String::new() };
        client.send("A", &format!("98=0|108=60|141=Y|{fields}"));
        client
    }

    pub(crate) fn send(&mut self, kind: &str, fields: &str) {
        let message = self.encode(kind, fields);
        self.stream.write_all(message.as_bytes()).expect("the gateway reads");
    }

    fn encode(&mut self, kind: &str, fields: &str) -> String {
        let time = self.time();
        let body = format!("35={kind}|49={}|56=LOCKSTEP|34={}|52={time}|{fields}", self.comp_id, self.next);
        self.next += 1;
        let whole = format!("8=FIX.4.4|9={}|{body}", body.len()).replace('|', "\x01");
        let sum = whole.bytes().fold(0_u8, u8::wrapping_add);
        format!("{whole}10={sum:03}\x01")
    }

    fn time(&self) -> String {
        String::from_utf8_lossy(&fix::timestamp::to_text(self.clock.now())).into_owned()
    }

    /// Sends an order that will not be matched.
    pub(crate) fn order(&mut self, name: &str) {
        self.orders(&[name]);
    }

    /// Sends such orders in one write, so that the gateway reads them in one duty cycle.
    pub(crate) fn orders(&mut self, names: &[&str]) {
        let time = self.time();
        let encode =
            |name| self.encode("D", &format!("11={name}|55=AMZN|54=1|60={time}|38=10|40=2|44=100.00|"));
        let messages: String = names.iter().map(encode).collect();
        self.stream.write_all(messages.as_bytes()).expect("the gateway reads");
    }

    /// Sends an order that is cancelled at once, since nothing matches it.
    pub(crate) fn immediate_order(&mut self, name: &str) {
        let time = self.time();
        self.send("D", &format!("11={name}|55=AMZN|54=1|60={time}|38=10|40=2|44=100.00|59=3|"));
    }

    pub(crate) fn cancel(&mut self, name: &str, order: &str) {
        let time = self.time();
        self.send("F", &format!("11={name}|41={order}|55=AMZN|54=1|60={time}|"));
    }

    /// Waits for this text. Returns it with everything after it.
    pub(crate) fn wait_for(&mut self, what: &str) -> String {
        let until = self.clock.now().saturating_add(PATIENCE);
        loop {
            if let Some(at) = self.received.find(what) {
                return self.received.split_off(at);
            }
            assert!(self.clock.now() < until, "no {what} in {}", self.received);
            self.read();
        }
    }

    /// Waits for the report with this ClOrdID and ExecType.
    pub(crate) fn wait_for_report(&mut self, name: &str, exec_type: char) -> String {
        let (name, kind) = (format!("|11={name}|"), format!("|150={exec_type}|"));
        self.wait_for_message(|message| message.contains(&name) && message.contains(&kind))
    }

    /// Waits for the first message that matches.
    fn wait_for_message(&mut self, is_match: impl Fn(&str) -> bool) -> String {
        let until = self.clock.now().saturating_add(PATIENCE);
        loop {
            let mut messages = self.received.split("8=FIX.4.4|").filter(|message| is_whole(message));
            if let Some(found) = messages.find(|message| is_match(message)) {
                return found.to_owned();
            }
            assert!(self.clock.now() < until, "no match in {}", self.received);
            self.read();
        }
    }

    /// Takes messages until one matches, and returns that.
    pub(crate) fn take_message(&mut self, is_match: impl Fn(&str) -> bool) -> String {
        let until = self.clock.now().saturating_add(PATIENCE);
        loop {
            let end = self.received.find("|10=").map(|at| at + "|10=000|".len());
            match end.filter(|end| *end <= self.received.len()) {
                Some(end) => {
                    let message: String = self.received.drain(..end).collect();
                    if is_match(&message) {
                        return message;
                    }
                }
                None => {
                    assert!(
                        self.clock.now() < until,
                        "no message matches; the last bytes are {}",
                        self.received
                    );
                    self.read();
                }
            }
        }
    }

    /// Sends orders until one gets a matching answer, and returns that.
    pub(crate) fn order_until(&mut self, name: &str, answered: impl Fn(&str) -> bool) -> String {
        let until = self.clock.now().saturating_add(PATIENCE);
        for nth in 0.. {
            let name = format!("{name}{nth}");
            self.order(&name);
            let named = format!("|11={name}|");
            let answer = self.wait_for_message(|message| message.contains(&named));
            if answered(&answer) {
                return answer;
            }
            assert!(self.clock.now() < until, "the last answer was {answer}");
            std::thread::park_timeout(Duration::from_millis(10));
        }
        unreachable!("there are enough numbers")
    }

    fn read(&mut self) {
        let mut bytes = [0; 4_096];
        if let Ok(read) = self.stream.read(&mut bytes) {
            assert!(read > 0, "the gateway closed the connection; received {}", self.received);
            self.received += &String::from_utf8_lossy(&bytes[..read]).replace('\x01', "|");
        }
    }
}

/// Whether a message is complete, including its checksum.
fn is_whole(message: &str) -> bool {
    message.rfind("|10=").is_some_and(|at| message.len() == at + "|10=000|".len())
}

/// The value of a tag in a message.
pub(crate) fn value(message: &str, tag: u32) -> &str {
    let from = format!("|{tag}=");
    let at = message.find(&from).unwrap_or_else(|| panic!("no {tag} in {message}")) + from.len();
    message[at..].split('|').next().unwrap_or_default()
}
