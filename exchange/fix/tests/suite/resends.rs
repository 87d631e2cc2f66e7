//! Resends: for a session that another process had before, with NextExpectedMsgSeqNum(789), and for peers
//! that queue early messages.

use crate::common::*;
use fix::*;
use proptest::prelude::*;
use std::collections::BTreeMap;
use wire::Nanos;

/// A session that was taken over: another process has sent the numbers up to 39. The peer has logged on and
/// got one message.
fn taken_over() -> TestSession {
    let mut test = TestSession::acceptor();
    test.accepts_logons = false;
    test.peer_sends("35=A|34=7|98=0|108=10");
    test.expect_output("logon 7 false");
    test.session.take_over(7, 40);
    test.session.accept_logon(Nanos(test.now)).unwrap();
    test.session.send(Nanos(test.now), "8", |f| f.str(tags::TEXT, "own"));
    test.poll();
    test.expect("35=A|34=40");
    test.expect("35=8|34=41|58=own");
    test.expect_output("on 10 false");
    test
}

/// The messages that the other process sent as 36 and 38.
fn recalled_messages() -> MemoryOutbox {
    let mut outbox = MemoryOutbox::new(1 << 10, 8);
    for (seq, text) in [(36, "58=a\x01"), (38, "58=b\x01")] {
        let sent = Sent { msg_type: b"8", sending_time: Nanos(START), possible_resend: true };
        outbox.put(seq, sent, text.as_bytes());
    }
    outbox
}

#[test]
fn the_driver_supplies_messages_of_the_former_process_and_the_peer_gets_all_in_order() {
    let mut test = taken_over();
    test.peer_sends("35=2|34=8|7=35|16=0");
    test.expect_output("recall 5 below 40");
    test.expect_nothing();
    test.session.answer_recall(Nanos(test.now), recalled_messages());
    test.poll();
    test.expect("35=4|34=35|43=Y|36=36|123=Y");
    test.expect("35=8|34=36|43=Y|97=Y|58=a");
    test.expect("35=4|34=37|43=Y|36=38|123=Y");
    test.expect("35=8|34=38|43=Y|97=Y|58=b");
    test.expect("35=4|34=39|43=Y|36=41|123=Y");
    test.expect("35=8|34=41|43=Y|58=own");
    test.session.answer_recall(Nanos(test.now), recalled_messages());
    test.poll();
    test.expect_nothing();
}

#[test]
fn the_driver_is_asked_only_for_requested_messages_that_another_process_sent() {
    let mut test = taken_over();
    test.peer_sends("35=2|34=8|7=38|16=38");
    test.expect_output("recall 2 below 40");
    test.session.answer_recall(Nanos(test.now), recalled_messages());
    test.poll();
    test.expect("35=8|34=38|43=Y|97=Y|58=b");
    test.expect_nothing();
    test.peer_sends("35=2|34=9|7=41|16=0");
    test.expect("35=8|34=41|43=Y|58=own");
    test.expect_nothing();
}

#[test]
fn recalled_messages_are_dropped_if_the_peer_has_disconnected() {
    let mut test = taken_over();
    test.peer_sends("35=2|34=8|7=35|16=0");
    test.expect_output("recall 5 below 40");
    test.session.disconnected(Nanos(test.now));
    test.session.answer_recall(Nanos(test.now), recalled_messages());
    test.poll();
    test.expect_nothing();
}

#[test]
fn a_resent_message_keeps_its_poss_resend_flag() {
    let mut test = TestSession::logged_on();
    test.session.set_possible_resend(true);
    test.session.send(Nanos(test.now), "8", |f| f.str(tags::TEXT, "perhaps"));
    test.session.set_possible_resend(false);
    test.poll();
    test.expect("35=8|34=2|97=Y|58=perhaps");
    test.peer_sends("35=2|34=2|7=2|16=0");
    test.expect("35=8|34=2|97=Y|43=Y|58=perhaps");
}

/// The client has disconnected after the Logon, and has not received the messages 2 and 3. Its next number is
/// 2.
fn reconnected() -> TestSession {
    let mut test = TestSession::logged_on();
    test.send("a");
    test.send("b");
    test.sent.clear();
    test.session.disconnected(Nanos(test.now));
    test.session.connected(Nanos(test.now));
    test
}

#[test]
fn next_expected_msg_seq_num_leads_to_a_resend_without_a_request() {
    let mut test = reconnected();
    test.peer_sends("35=A|34=2|98=0|108=10|789=2");
    test.expect("35=A|34=4|789=3");
    test.expect_output("on 10 false");
    test.expect("35=8|34=2|43=Y|11=a");
    test.expect("35=8|34=3|43=Y|11=b");
    test.expect("35=4|34=4|43=Y|123=Y|36=5");
    test.expect_nothing();
}

#[test]
fn a_peer_that_misses_nothing_gets_only_the_logon() {
    let mut test = reconnected();
    test.peer_sends("35=A|34=2|98=0|108=10|789=4");
    test.expect("35=A|34=4|789=3");
    test.expect_output("on 10 false");
    test.expect_nothing();
    test.send("c");
    test.expect("35=8|34=5|11=c");
}

#[test]
fn only_a_logon_with_next_expected_msg_seq_num_is_answered_with_one() {
    let mut test = reconnected();
    test.peer_sends("35=A|34=2|98=0|108=10");
    assert!(!test.expect("35=A|34=4").contains("|789="));
}

#[test]
fn next_expected_msg_seq_num_can_ask_for_messages_of_the_former_process() {
    let mut test = TestSession::acceptor();
    test.accepts_logons = false;
    test.peer_sends("35=A|34=7|98=0|108=10|789=38");
    test.expect_output("logon 7 false");
    test.session.take_over(7, 40);
    test.session.accept_logon(Nanos(test.now)).unwrap();
    test.poll();
    test.expect("35=A|34=40|789=8");
    test.expect_output("on 10 false");
    test.expect_output("recall 2 below 40");
    let mut recalled = MemoryOutbox::new(1 << 10, 8);
    let sent = Sent { msg_type: b"8", sending_time: Nanos(START), possible_resend: true };
    recalled.put(38, sent, b"58=recalled\x01");
    test.session.answer_recall(Nanos(test.now), recalled);
    test.poll();
    test.expect("35=8|34=38|43=Y|58=recalled");
    test.expect("35=4|34=39|43=Y|123=Y|36=41");
    test.expect_nothing();
}

/// Our Logon shows which number is missing. The peer has one second to resend it.
#[test]
fn a_resend_request_follows_only_if_the_peer_does_not_resend_by_itself() {
    for resends in [true, false] {
        let mut test = reconnected();
        test.peer_sends("35=A|34=5|98=0|108=10|789=4");
        test.expect("35=A|34=4|789=2");
        test.expect_output("on 10 false");
        if resends {
            test.peer_sends(&format!("35=4|34=2|43=Y|122={}|123=Y|36=6", timestamp_of(test.now)));
            assert_eq!(test.session.next_in(), 6);
        }
        test.advance_ms(999);
        test.expect_nothing();
        test.advance_ms(1);
        if !resends {
            test.expect("35=2|34=5|7=2|16=0");
        }
        test.expect_nothing();
    }
}

#[test]
fn impossible_values_of_next_expected_msg_seq_num_are_refused_by_name() {
    for (logon, words) in [
        ("34=2|98=0|108=10|789=5", "NextExpectedMsgSeqNum(789)=5 is too high: our next number is 4"),
        ("34=2|98=0|108=10|789=0", "NextExpectedMsgSeqNum(789)=0"),
        ("34=2|98=0|108=10|789=two", "NextExpectedMsgSeqNum(789)=two"),
        ("34=1|98=0|108=10|789=4|141=Y", "NextExpectedMsgSeqNum(789)=4"),
    ] {
        let mut test = reconnected();
        test.peer_sends(&format!("35=A|{logon}"));
        test.expect_text("35=5", words);
        test.expect_output("disconnect BadLogon");
        test.expect_nothing();
    }
    let mut test = reconnected();
    test.peer_sends("35=A|34=1|98=0|108=10|789=1|141=Y");
    test.expect("35=A|34=1|789=2|141=Y");
}

#[test]
fn fix_4_2_has_no_next_expected_msg_seq_num() {
    let mut test = TestSession::with(Config { version: Version::Fix42, ..Config::acceptor("EX", "CLIENT") });
    test.peer_sends("35=A|34=1|98=0|108=10|789=1");
    test.expect_text("35=5", "789");
}

/// Which messages a peer queues if they arrive before missing ones.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Queues {
    Nothing,
    Logons,
    /// As QuickFIX does: a ResendRequest is answered at once and not queued, so its number must be filled
    /// again.
    AllButRequests,
    Everything,
}

const PEERS: [Queues; 4] = [Queues::Nothing, Queues::Logons, Queues::AllButRequests, Queues::Everything];

fn field<'a>(line: &'a str, tag: &str) -> &'a str {
    line.split('|').find_map(|field| field.strip_prefix(tag)?.strip_prefix('=')).unwrap_or_default()
}

/// The number that a peer expects after it has received these messages.
fn expected_after(mut expected: u64, sent: &[String], queues: Queues) -> u64 {
    let mut queue = BTreeMap::new();
    for line in sent {
        let (seq, kind): (u64, _) = (field(line, "34").parse().unwrap(), field(line, "35"));
        let next = if kind == "4" { field(line, "36").parse().unwrap() } else { seq + 1 };
        if seq == expected {
            expected = next;
        } else if seq < expected {
            assert_eq!(field(line, "43"), "Y", "{line} is too low for a peer that waits for {expected}");
        } else if match queues {
            Queues::Nothing => false,
            Queues::Logons => kind == "A",
            Queues::AllButRequests => kind != "2",
            Queues::Everything => true,
        } {
            queue.insert(seq, next);
        }
        while let Some(next) = queue.remove(&expected) {
            expected = next;
        }
    }
    expected
}

/// A client logs on to a session that was taken over, and has missed `missed` messages. `steps` are the
/// events before its ResendRequest, before the driver supplies the messages of the former process, and after
/// that: `true` for an application message, `false` for a TestRequest. Returns the first requested number,
/// all messages sent, and the next number.
fn resend_after_takeover(
    recalled: &[u64],
    missed: u64,
    has_gap: bool,
    steps: [&[bool]; 3],
) -> (u64, Vec<String>, u64) {
    let mut test = TestSession::acceptor();
    test.accepts_logons = false;
    test.peer_sends("35=A|34=7|98=0|108=10");
    test.expect_output("logon 7 false");
    test.session.take_over(if has_gap { 5 } else { 7 }, 40);
    test.session.accept_logon(Nanos(test.now)).unwrap();
    test.poll();
    let mut next = 8;
    let mut run = |test: &mut TestSession, steps: &[bool]| {
        for is_report in steps {
            if *is_report {
                test.send("own");
            } else {
                test.peer_sends(&format!("35=1|34={next}|112=x"));
                next += 1;
            }
        }
    };
    if has_gap {
        // The client fills its own gap first, or its later messages would be queued.
        test.peer_sends(&format!("35=4|34=5|43=Y|122={}|123=Y|36=8", timestamp_of(START)));
    }
    run(&mut test, steps[0]);
    let from = 40 - missed;
    let seq = test.session.next_in();
    test.peer_sends(&format!("35=2|34={seq}|7={from}|16=0"));
    let send = |test: &mut TestSession, steps: &[bool]| steps.iter().for_each(|_| _ = test.send("own"));
    send(&mut test, steps[1]);
    if missed > 0 {
        let mut outbox = MemoryOutbox::new(1 << 12, 40);
        for seq in recalled {
            let sent = Sent { msg_type: b"8", sending_time: Nanos(START), possible_resend: true };
            outbox.put(*seq, sent, b"58=recalled\x01");
        }
        test.session.answer_recall(Nanos(test.now), outbox);
        test.poll();
    }
    send(&mut test, steps[2]);
    (from, test.sent.into(), test.session.next_out())
}

#[test]
fn adjacent_numbers_are_filled_with_one_gap_fill() {
    let (_, sent, next) = resend_after_takeover(&[], 5, true, [&[], &[], &[]]);
    let fills: Vec<_> = sent.iter().filter(|line| field(line, "35") == "4").collect();
    assert_eq!(fills.len(), 1, "{sent:?}");
    assert_eq!((field(fills[0], "34"), field(fills[0], "36")), ("35", next.to_string().as_str()));
}

/// The last message of the former connection came right before the Logon: a client that has queued the Logon
/// handles it right after that one.
#[test]
fn gap_fills_also_reach_peers_that_have_queued_the_logon() {
    let (from, sent, next) = resend_after_takeover(&[39], 1, true, [&[], &[], &[]]);
    for queues in PEERS {
        assert_eq!(expected_after(from, &sent, queues), next, "{queues:?} {sent:?}");
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 400, ..ProptestConfig::default() })]

    #[test]
    fn after_one_resend_no_peer_has_a_gap(
        recalled in proptest::collection::btree_set(20_u64..40, 0..10), missed in 0_u64..20, has_gap: bool,
        first in proptest::collection::vec(any::<bool>(), 0..5),
        second in proptest::collection::vec(Just(true), 0..3),
        third in proptest::collection::vec(Just(true), 0..3),
    ) {
        let recalled: Vec<_> = recalled.into_iter().collect();
        let (from, sent, next) = resend_after_takeover(&recalled, missed, has_gap, [&first, &second, &third]);
        for queues in PEERS {
            prop_assert_eq!(expected_after(from, &sent, queues), next, "{:?} from {} {:?}", queues, from, sent);
        }
    }
}
