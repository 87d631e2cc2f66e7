//! The session protocol (FIX 4.4 volume 2).

use crate::common::*;
use fix::*;
use wire::Nanos;

const ORDER: &str = "21=1|55=X|54=1|38=1|40=1";

fn order(test: &mut TestSession, head: &str, id: &str) {
    let at = timestamp_of(test.now);
    test.peer_sends(&format!("35=D|{head}|11={id}|{ORDER}|60={at}"));
}

#[test]
fn a_logon_is_answered_only_after_the_driver_has_decided() {
    let mut test = TestSession::acceptor();
    test.accepts_logons = false;
    test.peer_sends("35=A|34=1|98=0|108=10");
    order(&mut test, "34=2", "early");
    test.expect_output("logon 1 false");
    test.expect_nothing();
    test.session.accept_logon(Nanos(test.now)).unwrap();
    test.poll();
    test.expect("35=A|34=1|98=0|108=10");
    test.expect_output("on 10 false");
    test.expect_output("app early");
    assert_eq!(test.session.accept_logon(Nanos(test.now)), Err(session::NoLogonPending));
}

#[test]
fn a_logon_is_checked_against_the_numbers_that_the_driver_sets_before_it_accepts() {
    let mut test = TestSession::acceptor();
    test.accepts_logons = false;
    test.peer_sends("35=A|34=9|98=0|108=10");
    test.expect_output("logon 9 false");
    test.session.resume(7, 40);
    test.session.accept_logon(Nanos(test.now)).unwrap();
    test.poll();
    test.expect("35=A|34=40");
    test.expect("35=2|34=41|7=7|16=0");
    test.expect_output("on 10 false");
}

#[test]
fn a_refused_logon_is_answered_with_the_drivers_text_or_not_at_all() {
    for text in [Some("not today"), None] {
        let mut test = TestSession::acceptor();
        test.accepts_logons = false;
        test.peer_sends("35=A|34=1|98=0|108=10");
        test.expect_output("logon 1 false");
        match text {
            Some(text) => test.session.refuse_logon(Nanos(test.now), Some(format_args!("{text}"))).unwrap(),
            None => test.session.refuse_logon(Nanos(test.now), None).unwrap(),
        }
        test.poll();
        if text.is_some() {
            test.expect("35=5|34=1|58=not today");
        }
        test.expect_output("disconnect Refused");
        test.expect_nothing();
        assert!(!test.session.is_connected());
    }
}

#[test]
fn a_peer_that_is_not_of_this_session_is_disconnected_without_an_answer() {
    for (logon, why) in [
        ("35=A|34=1|49=OTHER|98=0|108=10", "CompId"),
        ("35=A|34=1|56=OTHER|98=0|108=10", "CompId"),
        ("35=A|34=1|52=20010101-00:00:00|98=0|108=10", "SendingTime"),
        ("35=0|34=1", "NotLogon"),
        ("35=A|98=0|108=10", "NoSeqNum"),
    ] {
        let mut test = TestSession::acceptor();
        test.peer_sends(logon);
        test.expect_output(&format!("disconnect {why}"));
        test.expect_nothing();
    }
    let mut test = TestSession::acceptor();
    test.receive(b"GET / HTTP/1.1\r\n\r\n");
    test.expect_output("disconnect GarbledLogon");
    let mut test = TestSession::acceptor();
    test.advance_ms(10_000);
    test.expect_output("disconnect LogonTimeout");
}

#[test]
fn a_malformed_logon_is_answered_with_the_wrong_field() {
    for (logon, words) in [
        ("35=A|34=1|98=0", "HeartBtInt(108)"),
        ("35=A|34=1|98=0|108=0", "HeartBtInt(108)=0"),
        ("35=A|34=1|98=1|108=10", "EncryptMethod(98)=1"),
        ("35=A|34=2|98=0|108=10|141=Y", "MsgSeqNum(34)=2"),
        ("35=A|34=1|98=0|108=10|9999=1", "tag 9999=1"),
    ] {
        let mut test = TestSession::acceptor();
        test.peer_sends(logon);
        test.expect_text("35=5", words);
        test.expect_output("disconnect BadLogon");
        test.expect_nothing();
    }
}

#[test]
fn an_acceptor_without_a_target_takes_it_from_the_logon() {
    let mut test = TestSession::with(Config::acceptor("EX", ""));
    test.peer_sends("35=A|34=1|49=CLIENT7|98=0|108=10");
    test.expect("35=A|34=1|56=CLIENT7");
    test.peer_sends("35=1|34=2|49=ANOTHER|112=x");
    test.expect("35=3|34=2|45=2|373=9");
}

#[test]
fn a_reset_sets_both_numbers_to_1_and_empties_the_outbox() {
    let mut test = TestSession::logged_on();
    test.send("old");
    test.expect("35=8|34=2");
    test.peer_sends("35=A|34=1|98=0|108=20|141=Y");
    test.expect("35=A|34=1|108=20|141=Y");
    test.expect_output("on 20 true");
    assert_eq!((test.session.next_in(), test.session.next_out()), (2, 2));
    assert!(test.session.outbox().is_empty());
}

#[test]
fn a_logon_with_a_number_too_low_is_answered_with_both_numbers() {
    let mut test = TestSession::logged_on();
    test.session.disconnected(Nanos(test.now));
    test.session.connected(Nanos(test.now));
    test.peer_sends("35=A|34=1|98=0|108=10");
    test.expect("35=5|34=2|58=MsgSeqNum too low, expecting 2 but received 1");
    test.expect_output("disconnect SeqTooLow");
}

#[test]
fn a_number_too_low_ends_the_session_unless_it_is_a_possible_duplicate() {
    let mut test = TestSession::logged_on();
    test.peer_sends("35=0|34=2");
    test.peer_sends(&format!("35=0|34=2|43=Y|122={}", timestamp_of(START - SECOND)));
    test.expect_nothing();
    assert_eq!(test.session.counters().duplicates, 1);
    test.peer_sends("35=0|34=2");
    test.expect("35=5|58=MsgSeqNum too low, expecting 3 but received 2");
    test.expect_output("disconnect SeqTooLow");
}

#[test]
fn messages_behind_a_gap_wait_until_it_is_filled() {
    let mut test = TestSession::logged_on();
    order(&mut test, "34=4", "four");
    test.expect("35=2|34=2|7=2|16=0");
    order(&mut test, "34=5", "five");
    order(&mut test, "34=7", "seven");
    test.expect_nothing();
    let dup = format!("43=Y|122={}", timestamp_of(test.now));
    order(&mut test, &format!("34=2|{dup}"), "two");
    test.expect_output("app two");
    order(&mut test, &format!("34=3|{dup}"), "three");
    for id in ["three", "four", "five"] {
        test.expect_output(&format!("app {id}"));
    }
    test.peer_sends(&format!("35=4|34=6|{dup}|123=Y|36=7"));
    test.expect_output("app seven");
    test.expect_nothing();
    assert_eq!(test.session.next_in(), 8);
}

#[test]
fn missing_messages_are_requested_again_after_the_timeout() {
    let mut test = TestSession::logged_on();
    order(&mut test, "34=4", "four");
    test.expect("35=2|34=2|7=2|16=0");
    test.advance_ms(9_999);
    assert!(!test.sent.iter().any(|m| m.contains("|35=2|")));
    test.advance_ms(1);
    assert!(test.sent.iter().any(|m| m.contains("|35=2|") && m.contains("|7=2|16=0|")));
}

#[test]
fn messages_that_the_queue_could_not_hold_are_requested_once_it_is_empty() {
    let mut test = TestSession::with(Config { max_queued_messages: 1, ..Config::acceptor("EX", "CLIENT") });
    test.peer_sends("35=A|34=1|98=0|108=10");
    test.expect_output("on 10 false");
    test.sent.clear();
    for seq in 3..6 {
        order(&mut test, &format!("34={seq}"), "x");
    }
    test.expect("35=2|7=2|16=0");
    test.expect_nothing();
    let dup = format!("43=Y|122={}", timestamp_of(test.now));
    order(&mut test, &format!("34=2|{dup}"), "x");
    test.expect("35=2|7=4|16=0");
    assert_eq!(test.session.counters().queue_overflows, 2);
}

#[test]
fn a_resend_repeats_application_messages_and_fills_the_rest_with_gap_fills() {
    let mut test = TestSession::logged_on();
    test.send("a"); // 2
    test.peer_sends("35=1|34=2|112=t"); // 3
    test.peer_sends("35=1|34=3|112=t"); // 4
    test.send("b"); // 5
    test.peer_sends("35=1|34=4|112=t"); // 6
    let first_sent = timestamp_of(test.now);
    test.sent.clear();
    test.advance_ms(1_000);
    test.peer_sends("35=2|34=5|7=1|16=0");
    test.expect("35=4|34=1|43=Y|123=Y|36=2");
    test.expect(&format!("35=8|34=2|43=Y|11=a|122={first_sent}|52={}", timestamp_of(test.now)));
    test.expect("35=4|34=3|43=Y|123=Y|36=5");
    test.expect("35=8|34=5|43=Y|11=b");
    test.expect("35=4|34=6|43=Y|123=Y|36=7");
    test.expect_nothing();
    test.peer_sends("35=2|34=6|7=2|16=2");
    test.expect("35=8|34=2|43=Y|11=a");
    test.peer_sends("35=2|34=7|7=7|16=0");
    test.expect_text("35=3|34=7|45=7|371=7|373=5", "BeginSeqNo(7)=7");
    test.expect_nothing();
}

#[test]
fn messages_that_were_evicted_from_the_outbox_are_gap_filled() {
    let mut test = TestSession::logged_on();
    for i in 0..101 {
        test.send(&format!("m{i}"));
    }
    test.sent.clear();
    test.peer_sends("35=2|34=2|7=2|16=3");
    test.expect("35=4|34=2|43=Y|123=Y|36=3");
    test.expect("35=8|34=3|43=Y|11=m1");
    assert_eq!(test.session.outbox().forgotten(), 1);
    assert_eq!(test.session.counters().gap_filled, 1);
}

#[test]
fn a_resend_request_is_answered_before_our_own_is_sent() {
    let mut test = TestSession::logged_on();
    test.send("a");
    test.sent.clear();
    test.peer_sends("35=2|34=5|7=2|16=0");
    test.expect("35=8|34=2|43=Y");
    test.expect("35=2|34=3|7=2|16=0");
    test.peer_sends("35=4|34=2|43=Y|123=Y|36=6");
    assert_eq!(test.session.next_in(), 6);
    test.expect_nothing();
}

#[test]
fn a_silent_peer_gets_heartbeats_then_a_test_request_and_is_then_disconnected() {
    let mut test = TestSession::logged_on();
    test.advance_ms(9_999);
    test.expect_nothing();
    test.advance_ms(1);
    test.expect("35=0|34=2");
    test.advance_ms(2_000);
    test.expect("35=1|34=3|112=TEST");
    test.peer_sends("35=0|34=2|112=TEST");
    test.advance_ms(12_000);
    test.expect("35=0|34=4");
    test.expect("35=1|34=5");
    test.advance_ms(11_999);
    test.expect_nothing();
    test.advance_ms(1);
    test.expect_output("disconnect HeartbeatTimeout");
    assert_eq!(test.session.next_deadline(), None);
}

#[test]
fn a_logout_is_answered_and_the_connection_closed() {
    let mut test = TestSession::logged_on();
    test.peer_sends("35=5|34=2|58=bye");
    test.expect("35=5|34=2");
    test.expect_output("out bye");
    test.expect_output("disconnect PeerLogout");
    test.expect_nothing();
}

#[test]
fn our_logout_waits_for_its_answer_until_the_timeout() {
    for answers in [true, false] {
        let mut test = TestSession::logged_on();
        test.session.logout(Nanos(test.now), format_args!("end of day"));
        test.poll();
        test.expect("35=5|34=2|58=end of day");
        order(&mut test, "34=2", "late");
        test.expect_nothing();
        assert_eq!(test.session.next_in(), 2, "a message not handled is not counted");
        if answers {
            test.peer_sends("35=5|34=3");
            test.expect_output("out ");
            test.expect_output("disconnect LogoutComplete");
        } else {
            test.advance_ms(5_000);
            test.expect_output("disconnect LogoutTimeout");
        }
    }
}

#[test]
fn a_sequence_reset_never_lowers_the_expected_number() {
    let mut test = TestSession::logged_on();
    test.peer_sends("35=4|34=0|36=25");
    assert_eq!(test.session.next_in(), 25);
    test.peer_sends("35=4|34=0|36=24");
    test.expect_text("35=3|45=0|372=4|373=5", "NewSeqNo(36)=24, expecting 25");
    test.peer_sends(&format!("35=4|34=0|36={}", u64::MAX));
    test.expect("35=3|373=5");
    test.peer_sends("35=4|34=25|123=Y|36=25");
    test.expect_text("35=3|45=25|373=5", "NewSeqNo(36)=25, expecting 26");
    assert_eq!(test.session.next_in(), 26);
}

#[test]
fn garbled_bytes_are_skipped_and_counted() {
    let mut test = TestSession::logged_on();
    let mut bytes = framed("FIX.4.4", &test.with_header("35=0|34=2"));
    let at = bytes.len() - 2;
    bytes[at] = if bytes[at] == b'9' { b'0' } else { bytes[at] + 1 };
    test.receive(&bytes);
    test.peer_sends("35=1|34=2|112=still here");
    test.expect("35=0|34=2|112=still here");
    assert_eq!(test.session.counters().garbled, 1);
}

#[test]
fn every_reject_names_the_tag_and_the_value() {
    for (sent, fields, text) in [
        ("35=0|0=HI", "371=0|373=0|372=0", "Invalid tag number: tag 0=HI"),
        ("35=0|-1=HI", "371=-1|373=0", "tag -1=HI"),
        ("35=0|junk", "373=0", "junk"),
        ("35=0|55=X", "371=55|373=2", "Symbol(55)=X"),
        ("35=0|112=", "371=112|373=4", "TestReqID(112)="),
        ("35=1", "371=112|373=1", "Required tag missing: TestReqID(112)"),
        ("35=*", "372=*|373=11", "Invalid MsgType: *"),
        ("35=0|112=a|112=b", "371=112|373=13", "TestReqID(112)=b"),
        ("35=0|112=a|50=late", "371=50|373=14", "SenderSubID(50)=late"),
        ("35=D|55=X|54=1|40=1|60=x|11=i", "371=60|373=6", "TransactTime(60)=x"),
        ("35=D|55=X|54=1|40=w|11=i", "371=40|373=5", "OrdType(40)=w"),
        ("35=D|55=X|54=1|40=1|60=20270101-00:00:00|11=i|38=+2", "371=38|373=6", "OrderQty(38)=+2"),
        (
            "35=D|55=X|54=1|40=1|60=20270101-00:00:00|11=i|386=2|336=A",
            "371=386|373=16",
            "NoTradingSessions(386)=2",
        ),
    ] {
        let mut test = TestSession::logged_on();
        let (kind, rest) = sent.split_at(sent.find('|').unwrap_or(sent.len()));
        test.peer_sends(&format!("{kind}|34=2{rest}"));
        test.expect_text(&format!("35=3|34=2|45=2|{fields}"), text);
        test.expect_nothing();
        assert_eq!(test.session.next_in(), 3, "a rejected message counts");
    }
}

#[test]
fn a_message_of_another_version_leads_to_a_logout_with_the_reason() {
    let mut test = TestSession::logged_on();
    let bytes = framed("FIX.4.1", &test.with_header("35=0|34=2"));
    test.receive(&bytes);
    test.expect_text(
        "35=5|34=2",
        "Incorrect BeginString: expected BeginString(8)=FIX.4.4 but received FIX.4.1",
    );
    test.advance_ms(5_000);
    test.expect_output("disconnect BeginString");
}

#[test]
fn the_driver_can_reject_the_current_message_only() {
    let mut test = TestSession::logged_on();
    test.session
        .handle_bytes(Nanos(START), &framed("FIX.4.4", &test.with_header("35=B|34=2|115=DESK|148=news")));
    assert!(!test.session.unsupported_current(Nanos(START)), "there is no current message yet");
    assert!(matches!(test.session.poll_output(), Some(Output::Application(_))));
    assert!(test.session.unsupported_current(Nanos(START)));
    test.poll();
    test.expect_text("35=j|34=2|128=DESK|45=2|372=B|380=3", "Unsupported Message Type: MsgType(35)=B");
    assert!(!test.session.unsupported_current(Nanos(START)), "it is not current any more");
}

#[test]
fn a_data_field_may_contain_the_separator() {
    let mut table = FieldTable::new();
    let bytes = framed("FIX.4.4", "35=A|95=7|96=a|b=c|d|98=0|");
    let message = table.parse(&bytes);
    assert_eq!(message.get(tags::RAW_DATA), Some(&b"a\x01b=c\x01d"[..]));
    assert_eq!(message.u64(tags::ENCRYPT_METHOD), Ok(0));
}

#[test]
fn an_initiator_sends_after_its_logon_what_the_application_sent_before() {
    let mut test = TestSession::with(Config { reset_on_logon: true, ..Config::initiator("CLIENT", "EX") });
    test.expect("35=A|34=1|49=CLIENT|56=EX|98=0|108=30|141=Y");
    assert_eq!(test.send("eager"), 2);
    test.expect_nothing();
    test.peer_sends("35=A|34=1|98=0|108=30|141=Y");
    test.expect_output("on 30 true");
    test.expect("35=8|34=2|43=Y|11=eager");
    test.expect_nothing();
}

#[test]
fn an_initiator_that_is_refused_reports_the_text_of_the_logout() {
    let mut test = TestSession::with(Config::initiator("CLIENT", "EX"));
    test.expect("35=A|34=1");
    test.peer_sends("35=5|34=1|58=unknown");
    test.expect_output("out unknown");
    test.expect_output("disconnect PeerRefused");
}

#[test]
fn a_refused_logon_is_explained_only_if_the_driver_allows_it() {
    for (logon, why, words) in [
        ("35=A|34=1|49=OTHER|98=0|108=10", "CompId", "SenderCompID(49)=OTHER"),
        ("35=A|34=1|56=OTHER|98=0|108=10", "CompId", "TargetCompID(56)=OTHER"),
        ("35=A|34=1|52=20010101-00:00:00|98=0|108=10", "SendingTime", "our clock 20270115-08:00:00.000"),
        ("35=A|98=0|108=10", "NoSeqNum", "MsgSeqNum(34)"),
    ] {
        for explains in [true, false] {
            let mut test = TestSession::acceptor();
            test.session.set_explains_refusals(explains);
            test.peer_sends(logon);
            if explains {
                test.expect_text("35=5|34=1", words);
            }
            test.expect_output(&format!("disconnect {why}"));
            test.expect_nothing();
        }
    }
}

#[test]
fn a_logon_of_another_version_is_refused_in_that_version() {
    for (begin, answer) in [
        ("FIX.4.2", "8=FIX.4.2"),
        ("FIX.4.0", "8=FIX.4.0"),
        ("FIXT.1.1", "8=FIXT.1.1"),
        ("FIX.3.9", "8=FIX.4.4"),
    ] {
        let mut test = TestSession::acceptor();
        test.session.set_explains_refusals(true);
        let logon = framed(begin, &test.with_header("35=A|34=1|98=0|108=10"));
        test.receive(&logon);
        test.expect_text(&format!("{answer}|35=5"), "it uses FIX.4.4");
        test.expect_output("disconnect BeginString");
    }
}

#[test]
fn a_first_message_that_is_no_logon_is_never_answered() {
    let mut test = TestSession::acceptor();
    test.session.set_explains_refusals(true);
    test.peer_sends("35=0|34=1");
    test.expect_output("disconnect NotLogon");
    test.expect_nothing();
}
