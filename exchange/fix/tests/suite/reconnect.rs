//! Two sessions exchange messages while the connection breaks at any byte, again and again. Each application
//! message still arrives once and in order, and both sides agree on the sequence numbers in the end.

use crate::common;
use crate::common::{SECOND, START};
use fix::*;
use proptest::prelude::*;
use wire::Nanos;

#[derive(Clone, Debug)]
enum Event {
    /// The side (0 or 1) sends an application message.
    Send(usize),
    /// This many bytes arrive at the side.
    Deliver(usize, usize),
    /// The connection breaks, and the bytes in flight are lost.
    Disconnect,
    /// Milliseconds pass.
    Wait(u64),
}

fn event() -> impl Strategy<Value = Event> {
    prop_oneof![
        4 => (0usize..2).prop_map(Event::Send),
        6 => (0usize..2, 1usize..400).prop_map(|(side, n)| Event::Deliver(side, n)),
        1 => Just(Event::Disconnect),
        1 => (0u64..20_000).prop_map(Event::Wait),
    ]
}

struct Pair {
    now: Nanos,
    sides: [Session<MemoryOutbox>; 2],
    /// Bytes in flight to each side.
    in_flight: [Vec<u8>; 2],
    sent: [u64; 2],
    received: [Vec<u64>; 2],
    /// Whether a side has closed the connection.
    closed: bool,
}

impl Pair {
    fn new(queue: usize) -> Pair {
        let limits = |config: Config| Config { max_queued_messages: queue, ..config };
        let outbox = || MemoryOutbox::new(1 << 16, 1000);
        let mut pair = Pair {
            now: Nanos(START),
            sides: [
                Session::new(limits(Config::initiator("I", "A")), outbox()),
                Session::new(limits(Config::acceptor("A", "I")), outbox()),
            ],
            in_flight: Default::default(),
            sent: [0; 2],
            received: Default::default(),
            closed: false,
        };
        pair.connect();
        pair
    }

    fn connect(&mut self) {
        self.in_flight = Default::default();
        self.closed = false;
        for side in 0..2 {
            self.sides[side].disconnected(self.now);
            self.sides[side].connected(self.now);
            self.poll(side);
        }
    }

    fn poll(&mut self, side: usize) {
        loop {
            let before = self.sides[side].next_in();
            match self.sides[side].poll_output() {
                None => return,
                Some(Output::Transmit(bytes)) => self.in_flight[1 - side].extend_from_slice(bytes),
                Some(Output::LogonRequested(_)) => self.sides[side].accept_logon(self.now).unwrap(),
                Some(Output::Application(m)) => {
                    let number = m.u64(tags::CL_ORD_ID).unwrap();
                    assert!(m.seq().unwrap() >= before, "no earlier message is passed on");
                    self.received[side].push(number);
                }
                Some(Output::PeerRejected(m)) => panic!("rejected: {m:?}"),
                Some(Output::Disconnect(
                    DisconnectReason::HeartbeatTimeout | DisconnectReason::LogonTimeout,
                )) => {
                    self.closed = true;
                }
                Some(Output::Disconnect(why)) => panic!("disconnect: {why}"),
                Some(Output::LoggedOn { .. } | Output::LoggedOut { .. }) => {}
                Some(Output::RecallRequested { .. }) => panic!("no other process has had the session"),
            }
        }
    }

    fn apply(&mut self, event: &Event) {
        match *event {
            Event::Send(side) => {
                self.sent[side] += 1;
                let number = self.sent[side];
                self.sides[side].send(self.now, "U1", |b| b.u64(tags::CL_ORD_ID, number));
                self.poll(side);
            }
            Event::Deliver(side, n) => {
                let n = n.min(self.in_flight[side].len());
                let bytes: Vec<u8> = self.in_flight[side].drain(..n).collect();
                self.sides[side].handle_bytes(self.now, &bytes);
                self.poll(side);
            }
            Event::Disconnect => self.connect(),
            Event::Wait(ms) => {
                self.now.0 += ms * 1_000_000;
                for side in 0..2 {
                    self.sides[side].handle_timeout(self.now);
                    self.poll(side);
                }
            }
        }
        for side in 0..2 {
            let expected: Vec<u64> = (1..=self.received[side].len() as u64).collect();
            assert_eq!(self.received[side], expected, "each once, in order");
            assert!(self.received[side].len() as u64 <= self.sent[1 - side]);
            assert!(
                self.sides[side].next_in() <= self.sides[1 - side].next_out(),
                "no message is received that was not sent"
            );
        }
        if self.closed {
            self.connect();
        }
    }

    /// Connects both sides without faults for some heartbeat intervals, so that everything arrives.
    fn heal(&mut self) {
        self.connect();
        for _ in 0..40 {
            for _ in 0..20 {
                self.apply(&Event::Deliver(0, usize::MAX));
                self.apply(&Event::Deliver(1, usize::MAX));
            }
            self.apply(&Event::Wait(5_000));
        }
        for _ in 0..4 {
            self.apply(&Event::Deliver(0, usize::MAX));
            self.apply(&Event::Deliver(1, usize::MAX));
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 300, ..ProptestConfig::default() })]

    #[test]
    fn every_message_arrives_once_and_in_order(events in proptest::collection::vec(event(), 1..120), queue in 0usize..20) {
        let mut pair = Pair::new(queue);
        for event in &events {
            pair.apply(event);
        }
        pair.heal();
        for side in 0..2 {
            prop_assert_eq!(pair.received[side].len() as u64, pair.sent[1 - side]);
            prop_assert_eq!(pair.sides[side].next_in(), pair.sides[1 - side].next_out());
        }
    }

    #[test]
    fn no_peer_can_corrupt_the_state_of_a_session(
        lines in proptest::collection::vec(
            (
                prop_oneof![Just("0"), Just("1"), Just("2"), Just("3"), Just("4"), Just("5"), Just("A"), Just("D"), Just("*"), Just("j")],
                prop_oneof![4 => 0u64..12, 1 => any::<u64>()],
                proptest::collection::vec(
                    prop_oneof![
                        Just("43=Y|"), Just("123=Y|"), Just("141=Y|"), Just("112=x|"), Just("98=0|108=5|"), Just("7=1|16=0|"),
                        Just("7=3|16=2|"), Just("36=4|"), Just("36=9|"), Just("36=18446744073709551615|"), Just("45=1|"),
                        Just("122=20270115-08:00:00|"), Just("55=|"), Just("0=1|"), Just("noise|"), Just("116=q|"),
                    ],
                    0..4,
                ),
                0u64..8,
            ),
            0..40,
        ),
    ) {
        let mut test = common::TestSession::acceptor();
        for (kind, seq, fields, seconds) in lines {
            if !test.session.is_connected() {
                let before = (test.session.next_in(), test.session.next_out());
                test.session.connected(Nanos(test.now));
                prop_assert_eq!(before, (test.session.next_in(), test.session.next_out()));
                let seq = before.0;
                test.peer_sends(&format!("35=A|34={seq}|98=0|108=5"));
            }
            let before = test.session.next_in();
            let reset = kind == "A" && fields.contains(&"141=Y|");
            test.peer_sends(format!("35={kind}|34={seq}|{}", fields.concat()).trim_end_matches('|'));
            test.advance_ms(seconds * 1000);
            let session = &test.session;
            prop_assert!(session.next_in() >= 1 && session.next_out() >= 1);
            prop_assert!(reset || session.next_in() >= before, "the number expected never goes back");
            prop_assert!(session.next_deadline().is_none_or(|d| d.0 > test.now), "everything that is due is done");
            prop_assert!(test.now < START + 400 * SECOND);
            prop_assert_eq!(session, &session.clone());
        }
    }
}
