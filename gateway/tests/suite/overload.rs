//! New orders are refused while the exchange is overloaded or halted. Cancels pass.

use crate::exchange::BACKPRESSURE;
use crate::harness::{Harness, HarnessConfig};
use cluster::status::Overload;
use cluster::{Dispute, DisputedDigest, Disputes};
use exchange_messages::ExchangeEvent;
use exchange_messages::event::EventData;
use gateway::BackpressureLimits;
use node::configuration::Divergence;
use wire::{Digest, NodeId, Position};

fn with_in_flight_limit(limit: u64) -> Harness {
    Harness::with(HarnessConfig { in_flight_limit: limit, ..HarnessConfig::default() })
}

fn send_orders(harness: &mut Harness, client: usize, from: u64, count: u64) {
    for n in from..from + count {
        harness.order(client, &format!("n{n}"), 1, 1, "1.00");
    }
}

#[test]
fn at_ninety_per_cent_new_orders_are_refused_and_cancels_pass() {
    let mut harness = with_in_flight_limit(20);
    harness.log_on([0, 1]);
    harness.order(1, "rests", 2, 1, "9.00");
    harness.settle();
    harness.expect_message(1, "150=0");
    harness.network.cut = true;
    send_orders(&mut harness, 0, 0, 18);
    harness.run_steps(5);
    harness.expect_nothing(0);
    send_orders(&mut harness, 0, 18, 1);
    harness.send(1, "F", "11=c|41=rests|55=ABC|54=2");
    harness.run_steps(5);
    let refused = harness.expect_message(0, "35=8|150=8|39=8|11=n18|37=NONE|103=0|55=ABC|54=1|38=1");
    assert_eq!(
        refused.get(58),
        "the exchange is too busy for new orders: this gateway has too many requests in flight; cancels still work, try again later"
    );
    assert!(refused.get(17).starts_with('G'), "it stands in no log: {refused}");
    harness.expect_nothing(1);
    assert_eq!((harness.gateway(0).shed().total(), harness.gateway(0).admission().in_flight()), (1, 19));
    harness.network.cut = false;
    harness.settle();
    harness.expect_message(1, "150=4|11=c|41=rests");
    assert_eq!(
        harness.take_messages(0).iter().filter(|message| message.has("150=0")).count(),
        18,
        "what was taken is done"
    );
    send_orders(&mut harness, 0, 30, 1);
    harness.settle();
    harness.expect_message(0, "150=0|11=n30");
}

#[test]
fn a_cancel_that_cannot_be_accepted_is_rejected_with_its_id() {
    let mut harness = with_in_flight_limit(10);
    harness.log_on([0, 1]);
    harness.order(1, "rests", 2, 1, "9.00");
    harness.settle();
    harness.expect_message(1, "150=0");
    harness.network.cut = true;
    send_orders(&mut harness, 0, 0, 9);
    harness.send(0, "F", "11=c0|41=n0|55=ABC|54=1");
    harness.run_steps(5);
    harness.expect_nothing(0);
    harness.send(1, "F", "11=c1|41=rests|55=ABC|54=2");
    harness.send(1, "G", "11=r1|41=rests|55=ABC|54=2|38=2|40=2|44=9");
    harness.run_steps(5);
    let text = "58=the exchange core cannot be reached; nothing was changed, try again later";
    harness.expect_message(1, &format!("35=j|380=4|372=F|379=c1|{text}"));
    harness.expect_message(1, &format!("35=j|380=4|372=G|379=r1|{text}"));
    harness.network.cut = false;
    harness.settle();
    assert_eq!(harness.take_messages(0).len(), 10);
    harness.send(1, "F", "11=c1|41=rests|55=ABC|54=2");
    harness.settle();
    harness.expect_message(1, "150=4|11=c1|41=rests");
}

#[test]
fn a_logon_is_refused_while_no_command_can_be_accepted() {
    let mut harness = with_in_flight_limit(10);
    harness.log_on([0]);
    harness.network.cut = true;
    send_orders(&mut harness, 0, 0, 9);
    harness.send(0, "F", "11=c0|41=n0|55=ABC|54=1");
    harness.run_steps(5);
    harness.connect(1, 0);
    harness.run_seconds(4);
    harness.expect_nothing(1);
    harness.run_seconds(2);
    harness.expect_silent_close(1);
}

#[test]
fn a_queued_logout_is_sent_as_soon_as_there_is_room_and_before_the_next_logon() {
    let mut harness = with_in_flight_limit(10);
    harness.log_on([0, 1]);
    harness.network.hold = true;
    send_orders(&mut harness, 0, 0, 9);
    harness.send(0, "F", "11=c0|41=n0|55=ABC|54=1");
    harness.run_steps(5);
    harness.disconnect(0);
    harness.disconnect(1);
    harness.run_steps(5);
    // Client 0 is back in the very step in which there is room.
    harness.network.hold = false;
    harness.connect(0, 0);
    harness.settle();
    let comings: Vec<_> = harness
        .events()
        .filter_map(|event| match event.data().unwrap() {
            EventData::SessionOpened(_) => Some(({ event.header().session }.0, "on")),
            EventData::SessionClosed(_) => Some(({ event.header().session }.0, "off")),
            _ => None,
        })
        .collect();
    assert_eq!(comings[..4], [(1, "on"), (2, "on"), (1, "off"), (2, "off")]);
    if !harness.is_logged_on(0) {
        harness.connect(0, 0);
        harness.settle();
    }
    harness.order(0, "on", 1, 1, "1.00");
    harness.settle();
    let last = harness.received(0).last().unwrap();
    assert!(last.has("150=0|11=on"), "{last}");
}

/// Client 1 has an order in the book, and gateways have these limits.
fn with_limits(backpressure: BackpressureLimits) -> Harness {
    let mut harness = Harness::with(HarnessConfig { backpressure, ..HarnessConfig::default() });
    harness.log_on([0, 1]);
    harness.order(1, "rests", 2, 1, "9.00");
    harness.settle();
    harness.expect_message(1, "150=0");
    harness
}

/// A new order of client 0 is refused at once with this text; a cancel of client 1 is accepted, though its
/// answer may take long.
fn expect_refusal_but_cancels_pass(harness: &mut Harness, text: &str) {
    harness.order(0, "late", 1, 1, "1.00");
    harness.send(1, "F", "11=c|41=rests|55=ABC|54=2");
    harness.run_steps(2);
    let refused = harness.expect_message(0, "35=8|150=8|39=8|11=late|37=NONE|103=0");
    assert_eq!(refused.get(58), text);
}

#[test]
fn new_orders_are_refused_while_the_engine_is_behind() {
    let mut harness = with_limits(BackpressureLimits { engine_backlog: 100, ..BACKPRESSURE });
    harness.core.engine_runs = false;
    send_orders(&mut harness, 0, 0, 89);
    harness.run_steps(100);
    send_orders(&mut harness, 0, 89, 1);
    harness.run_steps(100);
    assert_eq!(harness.gateway(0).admission().overload(), Some(Overload::Engine));
    harness.expect_nothing(0);
    expect_refusal_but_cancels_pass(
        &mut harness,
        "the exchange is too busy for new orders: its engine is behind; cancels still work, try again later",
    );
    harness.core.engine_runs = true;
    harness.settle();
    harness.expect_message(1, "150=4|11=c|41=rests");
    let done = harness.take_messages(0).iter().filter(|message| message.has("150=0")).count();
    assert_eq!(done, 90, "what was taken is done");
    send_orders(&mut harness, 0, 100, 1);
    harness.settle();
    harness.expect_message(0, "150=0|11=n100");
}

#[test]
fn a_successor_that_stays_behind_stops_new_orders_for_a_second_only() {
    let mut harness = with_limits(BackpressureLimits { engine_backlog: 100, ..BACKPRESSURE });
    // There are enough frames for the successor to lag behind.
    send_orders(&mut harness, 0, 0, 100);
    harness.settle();
    harness.take_messages(0);
    harness.core.successor_lags = 95;
    harness.run_steps(100);
    expect_refusal_but_cancels_pass(
        &mut harness,
        "the exchange is too busy for new orders: its second engine is behind; cancels still work, try again later",
    );
    harness.run_seconds(1);
    send_orders(&mut harness, 0, 100, 1);
    harness.settle();
    harness.expect_message(0, "150=0|11=n100");
}

#[test]
fn after_a_second_without_any_answer_orders_and_replaces_are_rejected_and_cancels_are_queued() {
    for (loggers_write, culprit) in [(false, "log"), (true, "engine")] {
        let mut harness = with_limits(BACKPRESSURE);
        (harness.core.loggers_write, harness.core.engine_runs) = (loggers_write, !loggers_write);
        send_orders(&mut harness, 0, 0, 1);
        harness.run_steps(4_500);
        send_orders(&mut harness, 0, 1, 1);
        harness.run_steps(600);
        harness.send(1, "G", "11=r|41=rests|55=ABC|54=2|38=2|40=2|44=9");
        let text = format!(
            "the exchange is too busy for new orders: its {culprit} is behind; cancels still work, try again later"
        );
        expect_refusal_but_cancels_pass(&mut harness, &text);
        harness.expect_message(1, "35=j|380=4|372=G|379=r");
        (harness.core.loggers_write, harness.core.engine_runs) = (true, true);
        harness.settle();
        harness.expect_message(1, "150=4|11=c|41=rests");
        send_orders(&mut harness, 0, 2, 1);
        harness.settle();
        (0..3).for_each(|n| _ = harness.expect_message(0, &format!("150=0|11=n{n}")));
    }
}

#[test]
fn clients_do_not_notice_a_failover_but_are_told_when_no_sequencer_leads() {
    let mut harness = with_limits(BACKPRESSURE);
    harness.core.leads = false;
    harness.run_steps(2_000);
    send_orders(&mut harness, 0, 0, 1);
    harness.run_steps(400);
    harness.expect_nothing(0);
    harness.run_steps(200);
    expect_refusal_but_cancels_pass(
        &mut harness,
        "the exchange accepts no new orders: no sequencer leads; cancels are kept until one does, try again later",
    );
    harness.fail_over(0);
    harness.settle();
    harness.expect_message(0, "150=0|11=n0");
    harness.expect_message(1, "150=4|11=c|41=rests");
}

const TEXT: &str = "58=trading is halted: the engines disagree, and it is being decided which one is right; cancels still work, try again later";

/// The state of the cluster while dispute `number` is open, or after it.
fn disputes(number: u64, open: bool) -> Disputes {
    let testimony =
        |engine| DisputedDigest { engine: NodeId(engine), token: 1, digest: Digest(u64::from(engine)) };
    let dispute = Dispute { at: Position::GENESIS, between: [testimony(2), testimony(3)] };
    Disputes { number, open: open.then_some(dispute), fenced: Vec::new() }
}

/// Clients 0 and 1 have an order `rests` in the book each.
fn with_resting_orders(divergence: Divergence) -> Harness {
    let mut harness = Harness::with(HarnessConfig { divergence, ..HarnessConfig::default() });
    harness.log_on([0, 1]);
    for client in [0, 1] {
        harness.order(client, "rests", 2, 5, "9.00");
        harness.settle();
        harness.expect_message(client, "150=0");
    }
    harness
}

#[test]
fn while_a_dispute_is_open_new_orders_and_replaces_are_refused_with_the_reason_and_cancels_pass() {
    let mut harness = with_resting_orders(Divergence::Halt);
    harness.core.report_disputes(disputes(1, true));
    harness.settle();
    harness.order(0, "new", 1, 5, "9.00");
    harness.send(0, "G", "11=more|41=rests|55=ABC|54=2|38=7|40=2|44=9");
    harness.settle();
    let refused =
        harness.expect_message(0, &format!("35=8|150=8|39=8|11=new|37=NONE|103=0|55=ABC|54=1|38=5|{TEXT}"));
    assert!(refused.get(17).starts_with('G'), "it stands in no log: {refused}");
    // The rejection of a replace passes through the log, which knows the order's status.
    let text = "58=trading is halted while the engines disagree; cancels still work, try again later";
    harness.expect_message(0, &format!("35=9|11=more|41=rests|39=0|434=2|102=2|{text}"));
    assert_eq!((harness.gateway(0).shed().total(), harness.gateway(0).is_halted()), (1, true));
    // The order is unchanged.
    harness.send(0, "F", "11=c|41=rests|55=ABC|54=2");
    harness.send(1, "q", "11=all|530=7");
    harness.settle();
    harness.expect_message(0, "150=4|11=c|41=rests|38=5|14=0");
    harness.expect_message(1, "150=4|11=rests|38=5|14=0");
    harness.expect_message(1, "35=r|11=all|531=7|533=1");
    assert_eq!(harness.core.engine.machine().resting_orders(), 0);
    harness.expect_nothing(0);
}

#[test]
fn trading_goes_on_once_the_dispute_is_decided_though_late_messages_report_it() {
    let mut harness = with_resting_orders(Divergence::Halt);
    for disputed in [disputes(1, true), disputes(1, false), disputes(1, true), disputes(1, false)] {
        harness.core.report_disputes(disputed);
        harness.settle();
    }
    harness.order(0, "first", 1, 1, "1.00");
    harness.settle();
    harness.expect_message(0, "150=0|11=first");
    harness.core.report_disputes(disputes(2, true));
    harness.core.report_disputes(disputes(1, false));
    harness.settle();
    harness.order(0, "second", 1, 1, "1.00");
    harness.settle();
    harness.expect_message(0, &format!("150=8|11=second|{TEXT}"));
    // The messages about the end of dispute 2 and the beginning of dispute 3 are lost.
    harness.core.report_disputes(disputes(3, false));
    harness.settle();
    harness.order(0, "third", 1, 1, "1.00");
    harness.send(0, "G", "11=more|41=rests|55=ABC|54=2|38=7|40=2|44=9");
    harness.settle();
    harness.expect_message(0, "150=0|11=third");
    harness.expect_message(0, "150=5|11=more|41=rests|38=7");
}

#[test]
fn clients_may_come_and_go_while_trading_is_halted() {
    let mut harness = with_resting_orders(Divergence::Halt);
    harness.core.report_disputes(disputes(1, true));
    harness.settle();
    harness.log_on([2]);
    harness.order(2, "new", 1, 1, "1.00");
    harness.settle();
    harness.expect_message(2, &format!("150=8|11=new|{TEXT}"));
    harness.log_out(2);
    harness.settle();
    assert!(!harness.is_connected(2));
}

#[test]
fn a_configuration_can_follow_the_hot_engine_instead_of_halting() {
    let mut harness = with_resting_orders(Divergence::Follow);
    harness.core.report_disputes(disputes(1, true));
    harness.settle();
    harness.order(0, "new", 1, 1, "1.00");
    harness.send(0, "G", "11=more|41=rests|55=ABC|54=2|38=7|40=2|44=9");
    harness.settle();
    harness.expect_message(0, "150=0|11=new");
    harness.expect_message(0, "150=5|11=more|41=rests|38=7");
    assert!(!harness.gateway(0).is_halted());
}

#[test]
fn a_client_whose_rejections_outrun_the_log_waits_and_keeps_its_connection() {
    // With the lower limit, not even its delivery mark finds room.
    for limit in [10, 4_096] {
        let mut harness = with_in_flight_limit(limit);
        harness.log_on([0, 1]);
        harness.network.cut = true;
        let mut sent = 0;
        while harness.may_read(0) {
            assert!(harness.is_connected(0), "it was closed after {sent} orders");
            send_orders(&mut harness, 0, sent, 1_000);
            harness.send(0, "F", &format!("11=c{sent}|41=n0|55=ABC|54=1"));
            sent += 1_001;
            harness.run_steps(1);
        }
        assert!(harness.may_read(1), "the other client need not wait");
        harness.network.cut = false;
        let is_read_again = (0..10).any(|_| {
            harness.settle();
            harness.may_read(0)
        });
        assert!(is_read_again && harness.is_logged_on(0));
        assert_eq!(harness.take_messages(0).len() as u64, sent, "each request has one answer");
    }
}

#[test]
fn a_resent_replace_that_was_executed_gets_the_orders_state_although_replaces_are_rejected() {
    let mut harness = with_limits(BACKPRESSURE);
    let replace = "11=r|41=rests|55=ABC|54=2|38=2|40=2|44=9";
    harness.send(1, "G", replace);
    harness.settle();
    harness.expect_message(1, "150=5|11=r");
    harness.core.engine_runs = false;
    send_orders(&mut harness, 0, 0, 1);
    harness.run_seconds(2);
    harness.send(1, "G", &format!("97=Y|{replace}"));
    harness.run_steps(5);
    harness.core.engine_runs = true;
    harness.settle();
    harness.expect_message(1, "35=8|11=r|38=2");
}
