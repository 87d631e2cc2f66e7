//! Clients that read slowly get what they have missed piece by piece. Other clients are served meanwhile, and
//! nothing is lost.

use crate::harness::Harness;

/// Reports that a client misses: several pieces of a fetch.
const MISSED: usize = 300;

/// The fills that a client was told of, by the ids of the other side's orders.
fn fills(harness: &Harness, client: usize) -> usize {
    harness.received(client).iter().filter(|message| message.has("150=F")).count()
}

/// Client 1 sells to client 0 once for each number.
fn sell(harness: &mut Harness, names: std::ops::Range<usize>) {
    for name in names {
        harness.order(1, &format!("s{name}"), 2, 1, "1.00");
        if name % 50 == 0 {
            harness.settle();
        }
    }
    harness.settle();
}

/// No report reached client 0 while its order was filled many times. It comes back over a connection that
/// accepts few bytes, and asks for all of them.
fn with_missed_fills() -> Harness {
    let mut harness = Harness::new();
    harness.log_on([0, 1]);
    harness.order(0, "b", 1, 10_000, "1.00");
    harness.settle();
    harness.stop_reading(0);
    sell(&mut harness, 0..MISSED);
    harness.disconnect(0);
    harness.settle();
    harness.connect(0, 0);
    while !harness.is_logged_on(0) {
        harness.run_steps(1);
    }
    harness.block_sending(0, true);
    harness.settle();
    harness
}

#[test]
fn the_fills_of_one_large_order_are_not_all_stamped_at_once() {
    const FILLS: usize = 12_000;
    let mut harness = Harness::new();
    harness.log_on([0, 1]);
    harness.send(0, "D", &format!("11=b|55=ABC|54=1|38={FILLS}|40=2|44=1.00|111=1"));
    harness.settle();
    harness.order(1, "s", 2, FILLS as u64, "1.00");
    for _ in 0..10_000 {
        let before = harness.received(0).len();
        harness.run_steps(1);
        let at_once = harness.received(0).len() - before;
        assert!(at_once < FILLS / 2, "{at_once} reports were written in one cycle");
    }
    assert_eq!(
        fills(&harness, 0),
        FILLS,
        "{:?}",
        [0, 1].map(|it| harness.received(it).last().map(ToString::to_string))
    );
}

#[test]
fn a_resend_waits_for_its_reader_and_others_do_not() {
    let mut harness = with_missed_fills();
    let early = fills(&harness, 0);
    assert!(early < MISSED / 2, "{early} of {MISSED} were written to a client that does not read");
    harness.take_messages(1);
    harness.order(1, "meanwhile", 2, 1, "1.00");
    harness.settle();
    harness.expect_message(1, "35=8|150=0|11=meanwhile");
    assert_eq!(fills(&harness, 0), early, "what is new stands behind what is older");
    harness.block_sending(0, false);
    harness.settle();
    assert_eq!(fills(&harness, 0), MISSED + 1);
    harness.order(0, "after", 1, 1, "0.50");
    harness.settle();
    assert!(
        harness.received(0).last().is_some_and(|message| message.has("150=0|11=after")),
        "the session goes on"
    );
}

#[test]
fn a_client_that_reads_a_resend_too_slowly_is_disconnected_and_gets_everything_when_it_comes_back() {
    let mut harness = with_missed_fills();
    harness.exceed_send_buffer(0);
    harness.settle();
    let is_logged_out = harness.received(0).iter().any(|message| message.has("35=5"));
    assert!(!is_logged_out, "QuickFIX would count a Logout in place of the next report of the resend");
    assert!(!harness.is_connected(0));
    assert_eq!(harness.gateway(0).logged_on(), 1);
    sell(&mut harness, MISSED..MISSED + 10);
    harness.connect(0, 0);
    harness.settle();
    assert_eq!(fills(&harness, 0), MISSED + 10);
    assert_eq!(harness.gateway(0).logged_on(), 2);
}

#[test]
fn a_client_that_was_away_for_long_gets_missed_reports_as_fast_as_it_reads() {
    let missed = 1_200;
    let mut harness = Harness::new();
    harness.log_on([0, 1]);
    harness.order(0, "b", 1, 10_000, "1.00");
    harness.settle();
    harness.disconnect(0);
    sell(&mut harness, 0..missed);
    harness.connect(0, 0);
    while !harness.is_logged_on(0) {
        harness.run_steps(1);
    }
    harness.block_sending(0, true);
    harness.settle();
    let early = fills(&harness, 0);
    assert!(early < missed / 2, "{early} of {missed} were written to a client that does not read");
    harness.block_sending(0, false);
    harness.settle();
    assert_eq!(fills(&harness, 0), missed);
}

#[test]
fn events_during_an_unread_resend_are_kept_in_any_number() {
    let mut harness = with_missed_fills();
    // This is more than the gateway keeps for resends.
    let meanwhile = 4_500;
    sell(&mut harness, MISSED..MISSED + meanwhile);
    harness.block_sending(0, false);
    harness.settle();
    assert_eq!(fills(&harness, 0), MISSED + meanwhile);
}

#[test]
fn live_reports_wait_in_memory_while_the_socket_is_full() {
    let mut harness = Harness::new();
    harness.log_on([0, 1]);
    harness.order(0, "b", 1, 10_000, "1.00");
    harness.settle();
    harness.block_sending(0, true);
    sell(&mut harness, 0..MISSED);
    assert_eq!(fills(&harness, 0), 0);
    // A busy session would never catch up if it had to fetch them.
    harness.remove_events();
    harness.block_sending(0, false);
    harness.settle();
    assert_eq!(fills(&harness, 0), MISSED);
    assert!(harness.received(0).iter().all(|message| !message.has("43=Y") && !message.has("97=Y")));
}

#[test]
fn a_client_that_sends_heartbeats_but_reads_nothing_is_logged_out() {
    let mut harness = Harness::new();
    harness.log_on([0, 1]);
    // Each repetition tells the gateway that the client has read a little.
    for _ in 0..4 {
        harness.block_sending(0, true);
        harness.run_seconds(60);
        assert!(harness.is_connected(0));
    }
    harness.run_seconds(20);
    assert!(!harness.is_connected(0));
    harness.take_messages(0).pop().filter(|last| last.has("35=5|58=too many messages are unread: read faster, log on again, and ask for what is missing")).unwrap();
}
