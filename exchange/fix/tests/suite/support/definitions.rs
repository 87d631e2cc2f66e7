//! Runs the cases of `definitions.txt` against an exchange: a session core alone, or a whole gateway.
#![allow(unreachable_pub, reason = "included by tests of more than one crate")]

use fix::{Version, frame, timestamp};
use std::collections::VecDeque;
use wire::Nanos;

const TEXT: &str = include_str!("definitions.txt");
/// The client's CompID, and the exchange's.
pub const COMP_IDS: [&str; 2] = ["CLIENT1", "EXCHANGE"];
/// The body of an order that the exchange answers with one ExecutionReport: the instrument does not exist.
const ORDER: &str = "21=1|55=NIX|54=1|38=1|40=1|60={0}";

/// The exchange's side of a connection, in virtual time.
pub trait Exchange {
    /// The time.
    fn now(&self) -> Nanos;
    /// Receives bytes of the client.
    fn receive(&mut self, bytes: &[u8]);
    /// The messages sent to the client since the last call, with `|` for the separator.
    fn sent_messages(&mut self) -> Vec<String>;
    /// Lets seconds pass.
    fn advance(&mut self, seconds: u64);
    /// Whether the exchange has closed the connection.
    fn is_closed(&self) -> bool;
}

/// Runs every case in one version. `connected` makes a new exchange to which the client has just connected.
pub fn run<E: Exchange>(version: Version, mut connected: impl FnMut() -> E) {
    let cases = TEXT.split("\n# ").skip(1);
    let mut count = 0;
    for case in cases {
        let (name, steps) = case.split_once('\n').unwrap();
        let exchange = connected();
        let mut client = Client { version, exchange, next: 1, received: VecDeque::new(), name };
        client.run(steps);
        count += 1;
    }
    assert!(count > 50, "{count} cases");
}

struct Client<'a, E> {
    version: Version,
    exchange: E,
    /// The next MsgSeqNum(34), for messages without one.
    next: u64,
    received: VecDeque<String>,
    name: &'a str,
}

impl<E: Exchange> Client<'_, E> {
    fn run(&mut self, steps: &str) {
        let mut steps = steps.lines().filter(|step| !step.is_empty()).peekable();
        if steps.next_if_eq(&"connect").is_none() {
            self.step("< 35=A|98=0|108=30");
            self.step("> 35=A|34=1");
        }
        for step in steps {
            match step.split_once(": ") {
                Some(("42", step)) if self.version == Version::Fix42 => self.step(step),
                Some(("44", step)) if self.version == Version::Fix44 => self.step(step),
                Some(("42" | "44", _)) => {}
                _ => self.step(step),
            }
        }
        self.expect_no_message("the end");
    }

    fn fail(&self, why: &str) -> ! {
        panic!("{}: {}\n{why}", self.version.begin_string(), self.name);
    }

    /// Checks that no unexpected message was sent.
    fn expect_no_message(&mut self, before: &str) {
        self.receive();
        if let Some(message) = self.received.front() {
            self.fail(&format!("before {before} it sent {message}"));
        }
    }

    fn receive(&mut self) {
        self.received.extend(self.exchange.sent_messages());
    }

    fn step(&mut self, step: &str) {
        let (action, rest) = step.split_once(' ').unwrap_or((step, ""));
        if action != ">" {
            self.expect_no_message(step);
        }
        match action {
            ">" => self.expect(rest),
            "wait" => self.exchange.advance(rest.parse().unwrap()),
            "closed" if self.exchange.is_closed() => {}
            "closed" => self.fail("the connection is still open"),
            _ if self.exchange.is_closed() => self.fail(&format!("closed before {step}")),
            "<raw" => self.exchange.receive(rest.replace('|', "\x01").as_bytes()),
            _ => {
                let bytes = self.message(rest, action);
                self.exchange.receive(&bytes);
            }
        }
    }

    /// Builds a message with these fields. `action` is the first word of the step.
    fn message(&mut self, fields: &str, action: &str) -> Vec<u8> {
        let fields = fields.replace("$order", ORDER);
        let (begin, fields) = match fields.strip_prefix("8=").and_then(|rest| rest.split_once('|')) {
            Some((begin, rest)) => (begin.to_owned(), rest.to_owned()),
            None => (self.version.begin_string().to_owned(), fields),
        };
        let (kind, rest) = fields.split_once('|').unwrap_or((&fields, ""));
        let mut body = format!("{kind}|");
        let value_of =
            |tag: &str| rest.split('|').find_map(|field| field.strip_prefix(tag)?.strip_prefix('='));
        let number = match value_of("34") {
            None => Some(self.next),
            Some(number) => number.parse().ok(),
        };
        let number_text = self.next.to_string();
        for (tag, value) in
            [("34", number_text.as_str()), ("49", COMP_IDS[0]), ("56", COMP_IDS[1]), ("52", "{0}")]
        {
            if value_of(tag).is_none() {
                body += &format!("{tag}={value}|");
            }
        }
        self.next = self.next.max(number.map_or(0, |number| number + 1));
        if !rest.is_empty() {
            body += &format!("{rest}|");
        }
        while let Some((before, (seconds, after))) =
            body.split_once('{').map(|(before, rest)| (before, rest.split_once('}').unwrap()))
        {
            let at = self
                .exchange
                .now()
                .0
                .checked_add_signed(seconds.parse::<i64>().unwrap() * 1_000_000_000)
                .unwrap();
            let text = timestamp::to_text(Nanos(at));
            body = format!("{before}{}{after}", std::str::from_utf8(&text).unwrap());
        }
        let body = body.replace('|', "\x01");
        let length = body.len() + usize::from(action == "<long");
        let mut out = format!("8={begin}\x019={length}\x01{body}").into_bytes();
        let sum = frame::check_sum(&out).wrapping_add(u8::from(action == "<sum"));
        out.extend_from_slice(format!("10={sum:03}\x01").as_bytes());
        out
    }

    fn expect(&mut self, expected: &str) {
        self.receive();
        let Some(message) = self.received.pop_front() else {
            self.fail(&format!("it sent nothing, expected {expected}"))
        };
        let value = |tag: &str| {
            let mut fields = message.split('|').filter_map(|field| field.split_once('='));
            fields.find(|(have, _)| *have == tag).map(|(_, value)| value)
        };
        for field in expected.split('|') {
            let good = match (field.split_once('='), field.split_once('~')) {
                (Some((tag, "")), _) => value(tag).is_none(),
                (Some((tag, want)), None) => value(tag) == Some(want),
                (_, Some((tag, words))) => value(tag).is_some_and(|value| value.contains(words)),
                _ => self.fail(&format!("not a field: {field}")),
            };
            if !good {
                self.fail(&format!("expected {expected}\n    sent {message}"));
            }
        }
    }
}
