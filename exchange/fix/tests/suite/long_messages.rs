//! Messages above the size limit are rejected once, and the session goes on.

use crate::common::*;
use fix::*;

const ORDER: &str = "21=1|55=X|54=1|38=1|40=1";

fn order(test: &TestSession, seq: u64, id: &str, text: usize) -> Vec<u8> {
    let fields =
        format!("35=D|34={seq}|11={id}|{ORDER}|60={}|58={}", timestamp_of(test.now), "x".repeat(text));
    framed("FIX.4.4", &test.with_header(&fields))
}

/// Delivers bytes in pieces, as TCP may do.
fn receive_in_pieces(test: &mut TestSession, bytes: &[u8], piece: usize) {
    bytes.chunks(piece).for_each(|bytes| test.receive(bytes));
}

#[test]
fn a_message_above_the_limit_is_rejected_and_the_next_one_is_handled() {
    for (length, piece) in [(17_000, 8_192), (17_000, 7), (16_384, 20_000), (5 << 20, 8_192)] {
        let mut test = TestSession::logged_on();
        let (long, next) = (order(&test, 2, "long", length), order(&test, 3, "next", 1));
        receive_in_pieces(&mut test, &[long, next].concat(), piece);
        test.expect_text("35=3|34=2|45=2|371=9|372=D|373=99", "a message has at most 16384 bytes");
        test.expect_output("app next");
        test.expect_nothing();
        assert_eq!(test.session.next_in(), 4);
        assert!(test.session.buffered_bytes() < 10_000);
    }
}

#[test]
fn a_message_of_exactly_the_limit_is_accepted() {
    let mut test = TestSession::logged_on();
    let spare = 16_384 - order(&test, 2, "fits", 10_000).len();
    let bytes = order(&test, 2, "fits", 10_000 + spare);
    assert_eq!(bytes.len(), 16_384);
    test.receive(&bytes);
    test.expect_output("app fits");
    let bytes = order(&test, 3, "long", 10_001 + spare);
    test.receive(&bytes);
    test.expect("35=3|45=3");
}

#[test]
fn a_message_above_the_limit_counts_if_it_arrives_early_or_twice() {
    let mut test = TestSession::logged_on();
    let long = order(&test, 3, "long", 17_000);
    test.receive(&long);
    test.expect("35=3|34=2|45=3");
    test.expect("35=2|34=3|7=2|16=0");
    let dup = |seq: u64, text: usize| {
        let fields = format!(
            "43=Y|122={}|11=a|{ORDER}|60={}|58={}",
            timestamp_of(START),
            timestamp_of(START),
            "x".repeat(text)
        );
        format!("35=D|34={seq}|{fields}")
    };
    test.peer_sends(&dup(2, 1));
    test.expect_output("app a");
    assert_eq!(test.session.next_in(), 4, "the long one was rejected already");
    test.peer_sends(&dup(3, 17_000));
    test.expect_nothing();
}

#[test]
fn messages_within_a_message_above_the_limit_are_not_handled() {
    let mut test = TestSession::logged_on();
    let inner = order(&test, 3, "inner", 1).repeat(200);
    let head = test.with_header("35=B|34=2|148=log").replace('|', "\x01");
    let body = [head.as_bytes(), format!("95={}\x0196=", inner.len()).as_bytes(), &inner, b"\x01"].concat();
    let mut bytes = [format!("8=FIX.4.4\x019={}\x01", body.len()).as_bytes(), &body].concat();
    let sum = frame::check_sum(&bytes);
    bytes.extend_from_slice(format!("10={sum:03}\x01").as_bytes());
    receive_in_pieces(&mut test, &bytes, 4_096);
    test.expect("35=3|45=2|372=B");
    test.expect_nothing();
}

#[test]
fn a_wrong_body_length_does_not_hide_the_next_message() {
    let mut test = TestSession::logged_on();
    let with_wrong_length = |sum: u8| {
        let body = test.with_header("35=0|34=2").replace('|', "\x01");
        let mut bytes = format!("8=FIX.4.4\x019=999999\x01{body}").into_bytes();
        let right = frame::check_sum(&bytes).wrapping_add(sum);
        bytes.extend_from_slice(format!("10={right:03}\x01").as_bytes());
        bytes
    };
    let (one, other) = (with_wrong_length(0), with_wrong_length(1));
    test.receive(&one);
    test.expect_text("35=3|45=2", "BodyLength(9)=999999");
    test.peer_sends("35=1|34=3|112=a");
    test.expect("35=0|112=a");
    // With a wrong CheckSum the end cannot be found. The messages after it are skipped until the peer counts
    // as silent.
    test.receive(&other);
    test.peer_sends("35=1|34=4|112=b");
    test.expect_nothing();
    test.advance_ms(12_000);
    test.expect("35=0");
    test.expect("35=1|112=TEST");
    test.peer_sends("35=0|34=4|112=TEST");
    test.expect_nothing();
    assert_eq!(test.session.next_in(), 5);
}
