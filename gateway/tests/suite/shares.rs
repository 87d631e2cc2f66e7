//! One member's load costs other members nothing. Clients 0 and 1 belong to one participant, and client 2 to
//! another.

use crate::exchange::BACKPRESSURE;
use crate::harness::{Harness, HarnessConfig, UNLIMITED};
use exchange_config::SessionLimits;
use gateway::BackpressureLimits;
use std::ops::Range;
use wire::Nanos;

fn send_orders(harness: &mut Harness, client: usize, names: Range<u32>) {
    names.for_each(|n| harness.order(client, &format!("n{n}"), 1, 1, "1.00"));
    harness.run_steps(3);
}

fn send_cancels(harness: &mut Harness, client: usize, names: Range<u32>) {
    names.for_each(|n| harness.send(client, "F", &format!("11=c{n}|41=gone|55=ABC|54=1")));
    harness.run_steps(3);
}

/// Takes the client's messages, and counts those with these fields.
fn count(harness: &mut Harness, client: usize, fields: &str) -> usize {
    harness.take_messages(client).iter().filter(|message| message.has(fields)).count()
}

fn start(config: HarnessConfig) -> Harness {
    let mut harness = Harness::with(config);
    harness.log_on([0, 1, 2]);
    harness
}

fn with_max_in_flight(in_flight: u32) -> Harness {
    start(HarnessConfig { limits: SessionLimits { in_flight, ..UNLIMITED }, ..HarnessConfig::default() })
}

#[test]
fn a_full_window_rejects_all_sessions_of_the_greedy_participant_and_no_other() {
    let backpressure = BackpressureLimits { max_unanswered: 100, ..BACKPRESSURE };
    let mut harness = start(HarnessConfig { backpressure, ..HarnessConfig::default() });
    harness.network.hold = true;
    send_orders(&mut harness, 0, 0..130);
    send_orders(&mut harness, 1, 0..5);
    send_orders(&mut harness, 2, 0..60);
    assert_eq!([0, 1, 2].map(|client| count(&mut harness, client, "150=8")), [30, 5, 10]);
    harness.send(0, "G", "11=r|41=n0|55=ABC|54=1|38=2|40=2|44=1");
    (0..55).for_each(|n| harness.send(1, "H", &format!("11=n0|55=ABC|54=1|790=q{n}")));
    harness.run_steps(3);
    assert_eq!([0, 1].map(|client| count(&mut harness, client, "35=j|380=4")), [1, 5]);
    harness.network.hold = false;
    harness.settle();
    send_orders(&mut harness, 0, 200..300);
    harness.settle();
    assert_eq!(count(&mut harness, 0, "150=0"), 200, "the answers have made room");
}

#[test]
fn cancels_beyond_their_budget_wait_in_order_and_delay_no_other_member() {
    let mut harness = with_max_in_flight(300);
    send_orders(&mut harness, 2, 0..1);
    harness.settle();
    harness.network.hold = true;
    send_cancels(&mut harness, 0, 0..1_500);
    assert_eq!(harness.gateway(0).admission().in_flight(), 300);
    assert!(!harness.may_read(0) && harness.may_read(2));
    harness.send(2, "F", "11=c|41=n0|55=ABC|54=1");
    harness.send(1, "q", "11=all|530=7");
    harness.run_steps(3);
    assert_eq!(harness.gateway(0).admission().in_flight(), 302);
    harness.network.hold = false;
    harness.run_seconds(1);
    harness.expect_later(2, "150=4|11=c");
    harness.expect_later(1, "35=r|11=all");
    let answered: Vec<_> = harness.take_messages(0).iter().map(|it| it.get(11).to_owned()).collect();
    assert_eq!(answered, (0..1_500).map(|n| format!("c{n}")).collect::<Vec<_>>());
}

#[test]
fn a_session_whose_cancels_wait_gets_its_messages_and_outlasts_a_long_stall() {
    let mut harness = with_max_in_flight(300);
    harness.core.engine_runs = false;
    harness.order(0, "fits", 1, 1, "1.00");
    send_cancels(&mut harness, 0, 0..300);
    harness.order(0, "excess", 1, 1, "1.00");
    send_cancels(&mut harness, 0, 300..500);
    harness.expect_message(0, "150=8|11=excess");
    harness.run_seconds(100);
    harness.core.engine_runs = true;
    harness.run_seconds(1);
    assert!(harness.is_logged_on(0));
    assert_eq!(count(&mut harness, 0, "35=9"), 500);
}

#[test]
fn replaces_and_status_requests_count_against_the_sessions_limit() {
    let mut harness = with_max_in_flight(2);
    harness.core.engine_runs = false;
    for n in 0..2 {
        harness.send(0, "G", &format!("11=r{n}|41=gone|55=ABC|54=1|38=2|40=2|44=1"));
        harness.send(0, "H", &format!("11=s{n}|55=ABC|54=1"));
    }
    harness.run_steps(3);
    harness.expect_message(0, "35=j|380=0|379=r1");
    harness.expect_message(0, "35=j|380=0|379=s1");
}

#[test]
fn a_request_counts_until_its_answer_is_written_to_the_socket() {
    let mut harness = with_max_in_flight(10);
    harness.block_sending(0, true);
    for n in 0..12 {
        send_orders(&mut harness, 0, n..n + 1);
        harness.settle();
    }
    harness.send(0, "F", "11=c|41=n0|55=ABC|54=1");
    harness.run_seconds(2);
    assert_eq!(harness.core.engine.machine().resting_orders(), 9);
    assert_eq!(harness.gateway(0).admission().overload(), None, "a slow reader is no overload");
    harness.block_sending(0, false);
    harness.settle();
    assert_eq!(count(&mut harness, 0, "150=8"), 2);
    send_orders(&mut harness, 0, 20..30);
    harness.settle();
    assert_eq!(count(&mut harness, 0, "150=0"), 10);
}

#[test]
fn unread_fills_of_a_resting_order_do_not_count() {
    let mut harness = with_max_in_flight(10);
    harness.order(0, "rests", 2, 100, "1.00");
    harness.settle();
    harness.block_sending(0, true);
    for n in 0..12 {
        send_orders(&mut harness, 2, n..n + 1);
        harness.settle();
    }
    harness.order(0, "more", 2, 1, "2.00");
    harness.settle();
    assert_eq!(harness.core.engine.machine().resting_orders(), 2);
}

#[test]
fn the_wait_behind_a_sessions_own_cancels_counts_towards_the_age_of_an_order() {
    let mut harness = with_max_in_flight(300);
    harness.core.set_max_order_age(harness.now, Nanos::from_millis(300));
    harness.settle();
    harness.core.engine_runs = false;
    (0..301).for_each(|n| harness.send(0, "F", &format!("11=c{n}|41=gone|55=ABC|54=1")));
    send_orders(&mut harness, 0, 0..1);
    harness.run_steps(3_000);
    harness.core.engine_runs = true;
    harness.run_seconds(1);
    assert!(harness.expect_later(0, "150=8|11=n0").get(58).starts_with("too old"));
    send_orders(&mut harness, 0, 1..2);
    harness.settle();
    harness.expect_message(0, "150=0|11=n1");
}
