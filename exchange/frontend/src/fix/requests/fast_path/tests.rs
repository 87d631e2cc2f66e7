//! Differential tests of the fast-path parser against the general one: two sessions receive the same bytes
//! and must behave identically.

use super::*;
use crate::fix::requests::{Rejection, read};
use exchange_messages::event::InstrumentDefined;
use exchange_messages::terms::InstrumentTerms;
use exchange_messages::{InstrumentId, Symbol};
use fix::{Config, MemoryOutbox, Output, Session, Version};
use proptest::prelude::*;
use proptest::sample::{Index, select};
use wire::Nanos;

/// 2027-01-15, 08:00 UTC.
const NOW: Nanos = Nanos(1_800_000_000_000_000_000);
const TIME: &str = "20270115-08:00:00.000";
const SESSION: SessionId = SessionId(3);
const SELF_TRADE: SelfTrade = SelfTrade::CancelOldest;
const UUID: &str = "0b9f6a52-7c1e-4d0a-9a55-3f2b8c7d6e41";

type Fields = Vec<(String, String)>;

/// What a session has done with one output.
#[derive(Debug, PartialEq)]
enum Step {
    Request(Box<Result<Request, Rejection>>, Vec<u8>),
    Transmit(String),
    Other,
}

struct Gateway {
    fix: Session<MemoryOutbox>,
    instruments: Instruments,
    /// The number of messages handled by the fast path, or `None` if it is disabled.
    plain: Option<usize>,
}

fn frame(version: Version, fields: &Fields) -> Vec<u8> {
    let body: String = fields.iter().map(|(tag, value)| format!("{tag}={value}\x01")).collect();
    let text = format!("8={}\x019={}\x01{body}", version.begin_string(), body.len());
    format!("{text}10={:03}\x01", fix::frame::check_sum(text.as_bytes())).into_bytes()
}

fn fields(seq: usize, msg_type: &str, body: &str) -> Fields {
    let text = format!("35={msg_type}|49=C|56=X|34={seq}|52={TIME}|{body}");
    text.split('|')
        .filter_map(|field| field.split_once('='))
        .map(|(tag, value)| (tag.into(), value.into()))
        .collect()
}

fn usual(seq: usize, msg_type: &str) -> Fields {
    let body = match msg_type {
        "D" => format!("11=new|1=7|21=1|55=FND|54=1|60={TIME}|38=5|40=2|44=10.25|59=1"),
        "F" => format!("11=cancel|41={UUID}|55=FND|54=2|60={TIME}|38=5"),
        _ => format!("11={UUID}|41=new|21=1|55=FND|54=2|60=20270115-07:59:59|38=6|40=2|44=9"),
    };
    fields(seq, msg_type, &body)
}

impl Gateway {
    fn new(version: Version, plain: Option<usize>) -> Self {
        let mut instruments = Instruments::default();
        let terms =
            InstrumentTerms::plain(InstrumentId(2), Symbol::new(b"FND").unwrap(), 2, Price(1), Qty(1));
        instruments.define(&InstrumentDefined { terms }, wire::Attachments::NONE);
        instruments.rules = exchange_schema::KNOWN_RULES;
        let mut fix =
            Session::new(Config { version, ..Config::acceptor("X", "C") }, MemoryOutbox::new(1 << 16, 99));
        fix.connected(NOW);
        fix.handle_bytes(NOW, &frame(version, &fields(1, "A", "98=0|108=30")));
        assert!(matches!(fix.poll_output(), Some(Output::LogonRequested(_))));
        fix.accept_logon(NOW).unwrap();
        Self { fix, instruments, plain }
    }

    fn receive(&mut self, now: Nanos, bytes: &[u8]) -> Vec<Step> {
        let (accounts, mut attached, mut steps) =
            (DefaultAccounts::default(), AttachmentBuffer::default(), Vec::new());
        self.fix.handle_bytes(now, bytes);
        loop {
            let plain = self.plain.as_mut().and_then(|count| {
                let read = |order: &PlainOrder<'_>| {
                    read_fast_path(order, SESSION, SELF_TRADE, &self.instruments, &accounts, &mut attached)
                };
                self.fix.poll_plain_order(read).inspect(|_| *count += 1)
            });
            let request = match plain {
                Some(request) => Ok(request),
                None => match self.fix.poll_output() {
                    None => return steps,
                    Some(Output::Application(message)) => {
                        read(&message, SESSION, SELF_TRADE, &self.instruments, &accounts, None, &mut attached)
                    }
                    Some(Output::Transmit(bytes)) => {
                        steps.push(Step::Transmit(bytes.escape_ascii().to_string()));
                        continue;
                    }
                    Some(_) => {
                        steps.push(Step::Other);
                        continue;
                    }
                },
            };
            steps.push(Step::Request(Box::new(request), attached.get().bytes().to_vec()));
            // Both paths must retain the message's fields, which the gateway needs to reject the request
            // later.
            assert!(self.fix.business_reject_current(now, 0, "", format_args!("busy")));
        }
    }
}

#[derive(Clone, Debug)]
enum Change {
    Value(Index, &'static str),
    Insert(Index, &'static str, &'static str),
    Remove(Index),
    Repeat(Index, Index),
    Swap(Index, Index),
}

fn change() -> impl Strategy<Value = Change> {
    let value = select(vec![
        "",
        "0",
        "1",
        "2",
        "3",
        "4",
        "5",
        "6",
        "7",
        "03",
        "-1",
        "+1",
        "1.",
        ".5",
        "1.005",
        "1.2.3",
        "x",
        "Y",
        "C",
        "X",
        "D",
        "F",
        "G",
        "FND",
        "ä",
        "a b",
        "a=b",
        "4294967296",
        "99999999999999999999",
        "twenty-one-characters",
        "an id of many letters: ä",
        UUID,
        TIME,
        "20270115-08:00:00",
        "20270115-09:00:00",
        "20270230-08:00:00",
    ]);
    let tag = select(vec![
        "1", "01", "011", "8", "9", "10", "11", "18", "21", "34", "35", "37", "38", "40", "41", "43", "44",
        "48", "50", "54", "58", "59", "60", "64", "69", "97", "99", "111", "x", "",
    ]);
    let at = any::<Index>;
    prop_oneof![
        4 => (at(), value.clone()).prop_map(|(at, value)| Change::Value(at, value)),
        2 => (at(), tag, value).prop_map(|(at, tag, value)| Change::Insert(at, tag, value)),
        2 => at().prop_map(Change::Remove),
        1 => (at(), at()).prop_map(|(from, to)| Change::Repeat(from, to)),
        2 => (at(), at()).prop_map(|(one, other)| Change::Swap(one, other)),
    ]
}

fn apply(fields: &mut Fields, change: &Change) {
    let len = fields.len();
    match change {
        Change::Value(at, value) => fields[at.index(len)].1 = (*value).into(),
        Change::Insert(at, tag, value) => fields.insert(at.index(len + 1), ((*tag).into(), (*value).into())),
        Change::Remove(at) => _ = fields.remove(at.index(len)),
        Change::Repeat(from, to) => fields.insert(to.index(len + 1), fields[from.index(len)].clone()),
        Change::Swap(one, other) => fields.swap(one.index(len), other.index(len)),
    }
}

#[test]
fn the_usual_requests_are_read_in_one_pass() {
    for version in Version::ALL {
        let mut gateway = Gateway::new(version, Some(0));
        for (seq, msg_type) in (2..).zip(["D", "F", "G"]) {
            gateway.receive(NOW, &[]);
            gateway.receive(NOW, &frame(version, &usual(seq, msg_type)));
        }
        assert_eq!(gateway.plain, Some(3));
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 4_096, rng_seed: proptest::test_runner::RngSeed::Fixed(44), ..ProptestConfig::default() })]

    #[test]
    fn both_readers_do_the_same_with_any_message(
        version in select(Version::ALL.to_vec()),
        messages in prop::collection::vec((select(vec!["D", "F", "G"]), prop::collection::vec(change(), 0..3), any::<Index>()), 1..5),
    ) {
        let (mut quick, mut general) = (Gateway::new(version, Some(0)), Gateway::new(version, None));
        for (seq, (msg_type, changes, cut)) in (2..).zip(messages) {
            let mut fields = usual(seq, msg_type);
            changes.iter().for_each(|change| apply(&mut fields, change));
            let (bytes, now) = (frame(version, &fields), Nanos(NOW.0 + seq as u64));
            for piece in <[_; 2]>::from(bytes.split_at(cut.index(bytes.len()))) {
                prop_assert_eq!(quick.receive(now, piece), general.receive(now, piece), "{}", bytes.escape_ascii());
                prop_assert!(quick.fix == general.fix, "the sessions differ after {}", bytes.escape_ascii());
            }
        }
    }
}
