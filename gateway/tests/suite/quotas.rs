//! A session beyond its quota is refused with a reason, and logged out in the end. Other sessions do not
//! notice.

use crate::harness::{Harness, HarnessConfig, UNLIMITED};
use exchange_config::SessionLimits;

/// Clients 0 and 1 are logged on and have an order `rests` in the book. Their quotas are full again.
fn with_quota(limits: SessionLimits) -> Harness {
    let mut harness = Harness::with(HarnessConfig { limits, ..HarnessConfig::default() });
    harness.log_on([0, 1]);
    for client in [0, 1] {
        harness.order(client, "rests", 2, 1, "9.00");
        harness.settle();
        harness.expect_message(client, "150=0");
    }
    harness.run_seconds(1);
    harness
}

#[test]
fn beyond_its_rate_a_session_is_refused_everything_but_cancels_until_time_has_passed() {
    let mut harness = with_quota(SessionLimits { rate: 5, ..UNLIMITED });
    for n in 0..6 {
        harness.order(0, &format!("n{n}"), 1, 1, "1.00");
    }
    harness.send(0, "G", "11=r|41=rests|55=ABC|54=2|38=2|40=2|44=9");
    harness.send(0, "F", "11=c|41=rests|55=ABC|54=2");
    harness.order(1, "other", 1, 1, "1.00");
    harness.settle();
    let text = "too many messages: this session may send 5 a second; cancels still work, try again later";
    let refused = harness.expect_message(0, &format!("35=8|150=8|39=8|11=n5|37=NONE|103=0|58={text}"));
    assert!(refused.get(17).starts_with('G'), "it stands in no log: {refused}");
    harness.expect_message(0, &format!("35=j|380=0|372=G|379=r|58={text}"));
    for n in 0..5 {
        harness.expect_message(0, &format!("150=0|11=n{n}"));
    }
    harness.expect_message(0, "150=4|11=c|41=rests");
    harness.expect_message(1, "150=0|11=other");
    assert_eq!(harness.gateway(0).shed().total(), 0, "the exchange could have taken it");
    harness.run_seconds(1);
    harness.order(0, "later", 1, 1, "1.00");
    harness.settle();
    harness.expect_message(0, "150=0|11=later");
}

#[test]
fn requests_without_an_answer_are_limited() {
    let mut harness = with_quota(SessionLimits { in_flight: 3, ..UNLIMITED });
    harness.core.engine_runs = false;
    for n in 0..4 {
        harness.order(0, &format!("n{n}"), 1, 1, "1.00");
    }
    harness.order(1, "other", 1, 1, "1.00");
    harness.send(0, "F", "11=c|41=rests|55=ABC|54=2");
    harness.run_steps(100);
    let text =
        "too many requests without an answer: this session may have 3; cancels still work, try again later";
    harness.expect_message(0, &format!("35=8|150=8|11=n3|103=0|58={text}"));
    harness.expect_nothing(0);
    assert_eq!((harness.gateway(0).admission().in_flight(), harness.gateway(0).unanswered()), (0, 5));
    harness.core.engine_runs = true;
    harness.settle();
    assert_eq!(harness.gateway(0).unanswered(), 0);
    harness.expect_message(1, "150=0|11=other");
    assert_eq!(harness.take_messages(0).len(), 4);
    harness.order(0, "again", 1, 1, "1.00");
    harness.settle();
    harness.expect_message(0, "150=0|11=again");
}

#[test]
fn lists_of_open_orders_are_sent_one_at_a_time_and_no_faster_than_the_message_rate() {
    let mut harness = with_quota(SessionLimits { rate: 2, ..UNLIMITED });
    for n in 0..5 {
        harness.order(0, &format!("n{n}"), 1, 1, "1.00");
        harness.settle();
        harness.expect_message(0, "150=0");
        harness.run_seconds(1);
    }
    // The list has six orders, and takes three seconds.
    harness.core.engine_runs = false;
    harness.send(0, "AF", "584=a|585=7");
    harness.run_steps(100);
    harness.run_seconds(1);
    harness.send(0, "AF", "584=b|585=7");
    harness.send(1, "AF", "584=c|585=7");
    harness.run_steps(100);
    let text = "the open orders that were asked for before are still being reported: one such request at a time, and 2 orders a second";
    harness.expect_message(0, &format!("35=j|380=0|372=AF|379=b|58={text}"));
    harness.core.engine_runs = true;
    harness.settle();
    for _ in 0..6 {
        harness.expect_message(0, "150=I|584=a|911=6");
    }
    harness.expect_message(1, "150=I|584=c|911=1");
    harness.run_seconds(1);
    harness.order(0, "meanwhile", 1, 1, "1.00");
    harness.settle();
    harness.expect_message(0, "150=0|11=meanwhile");
    harness.run_seconds(1);
    harness.send(0, "AF", "584=d|585=7");
    harness.run_steps(3);
    harness.expect_message(0, &format!("35=j|380=0|372=AF|379=d|58={text}"));
    harness.run_seconds(1);
    harness.send(0, "AF", "584=e|585=7");
    harness.settle();
    harness.expect_message(0, "150=I|584=e|911=7");
}

#[test]
fn a_client_that_repeats_mass_cancels_soon_reaches_its_hard_limit() {
    let mut harness = with_quota(SessionLimits { hard_rate: 1_000, ..UNLIMITED });
    for n in 0..22 {
        harness.send(0, "q", &format!("11=n{n}|530=7"));
        harness.run_steps(1);
    }
    harness.run_steps(3);
    let messages = harness.take_messages(0);
    let text = "too many messages: more than 1000 a second end a session; log on again, and send less";
    assert!(messages.last().is_some_and(|last| last.has(&format!("35=5|58={text}"))), "{messages:?}");
    assert!(!harness.is_connected(0) && harness.is_logged_on(1));
}

#[test]
fn beyond_its_hard_limit_a_session_is_logged_out_with_the_reason_and_may_come_back() {
    let mut harness = with_quota(SessionLimits { rate: 5, hard_rate: 20, ..UNLIMITED });
    for n in 0..21 {
        harness.order(0, &format!("n{n}"), 1, 1, "1.00");
    }
    harness.run_steps(3);
    let messages = harness.take_messages(0);
    let text = "too many messages: more than 20 a second end a session; log on again, and send less";
    assert!(messages.last().is_some_and(|last| last.has(&format!("35=5|58={text}"))), "{messages:?}");
    assert!(!harness.is_connected(0) && harness.is_logged_on(1));
    harness.run_seconds(1);
    harness.log_on([0]);
    assert!(harness.is_logged_on(0));
}

#[test]
fn a_client_that_was_logged_out_for_too_many_messages_is_locked_out_for_a_moment() {
    let mut harness = with_quota(SessionLimits { hard_rate: 20, ..UNLIMITED });
    let noisy = harness.connection_of(0);
    harness.send_bytes(noisy, &[b'x'; 11 << 10]);
    harness.settle();
    assert!(harness.is_closed(noisy));
    let frames = harness.core.frames.len();
    for _ in 0..10 {
        harness.connect(0, 0);
        harness.run_steps(3);
        assert!(!harness.is_connected(0), "it was taken a moment after it was logged out");
    }
    assert_eq!(harness.core.frames.len(), frames, "its logons were sequenced");
    harness.run_seconds(1);
    harness.log_on([0]);
    assert!(harness.is_logged_on(0) && harness.is_logged_on(1));
}

#[test]
fn bytes_without_messages_count_and_end_a_session_too() {
    let mut harness = with_quota(SessionLimits { hard_rate: 20, ..UNLIMITED });
    let connection = harness.connection_of(0);
    harness.send_bytes(connection, &[b'x'; 10 << 10]);
    harness.run_steps(3);
    assert!(!harness.is_closed(connection), "so much is forgiven");
    harness.send_bytes(connection, &[b'x'; 1 << 10]);
    harness.run_steps(3);
    assert!(harness.is_closed(connection));
    assert!(harness.is_logged_on(1));
}
