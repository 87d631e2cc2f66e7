//! Clients are told only what is committed, also after a change of sequencers.

use crate::exchange::{ACKS, LOGGERS};
use crate::harness::{Harness, HarnessConfig};
use exchange_messages::ExchangeEvent;
use exchange_messages::event::EventData;
use wire::{Epoch, Event, Nanos, Outbound, Position};

/// Client 0 is logged on, and has sent an order that is sequenced and executed, but not committed.
fn with_an_uncommitted_order() -> Harness {
    let mut harness = Harness::new();
    harness.log_on([0]);
    harness.core.loggers_write = false;
    harness.order(0, "a", 1, 1, "1.00");
    harness.run_steps(50);
    assert_eq!((harness.core.uncommitted(), harness.core.engine.machine().resting_orders()), (1, 1));
    harness
}

#[test]
fn no_report_is_sent_before_its_frame_is_committed() {
    let mut harness = with_an_uncommitted_order();
    assert_eq!(harness.node(0).position(), harness.core.last(), "the gateway has seen it");
    harness.expect_nothing(0);
    harness.core.loggers_write = true;
    harness.settle();
    harness.expect_message(0, "150=0|11=a");
    assert_eq!(harness.node(0).committed(), harness.core.last());
}

#[test]
fn acknowledgements_wake_only_the_gateways_whose_clients_wait_for_a_report() {
    let mut harness = Harness::with(HarnessConfig { gateways: 2, ..HarnessConfig::default() });
    harness.connect(0, 0);
    harness.connect(1, 1);
    harness.settle();
    harness.order(1, "resting", 2, 1, "2.00");
    harness.settle();
    assert_eq!(harness.hub.woken_by(ACKS), [false, false]);
    harness.core.loggers_write = false;
    harness.order(0, "low", 1, 1, "1.00");
    harness.run_steps(10);
    assert_eq!(harness.hub.woken_by(ACKS), [true, false]);
    harness.order(0, "crossing", 1, 1, "2.00");
    harness.run_steps(10);
    assert_eq!(harness.hub.woken_by(ACKS), [true, true], "a fill waits behind another client's events");
    harness.core.loggers_write = true;
    harness.settle();
    assert_eq!(harness.hub.woken_by(ACKS), [false, false]);
}

#[test]
fn a_logon_is_answered_only_after_it_is_committed() {
    let mut harness = Harness::new();
    harness.core.loggers_write = false;
    harness.connect(0, 0);
    harness.run_steps(50);
    assert!(harness.core.uncommitted() > 0);
    harness.expect_nothing(0);
    harness.core.loggers_write = true;
    harness.settle();
    harness.expect_message(0, "35=A");
}

#[test]
fn acknowledgements_of_another_epoch_or_incarnation_commit_nothing() {
    let mut harness = with_an_uncommitted_order();
    let last = harness.core.last();
    let [one, two, three] = LOGGERS;
    harness.core.acknowledge(one, 1, last);
    for incarnation in [0, 2, 9] {
        harness.core.acknowledge(two, incarnation, last);
        harness.core.acknowledge(three, incarnation, last);
    }
    for epoch in [Epoch(0), Epoch(2)] {
        harness.core.acknowledge(two, 1, Position { epoch, ..last });
        harness.core.acknowledge(three, 1, Position { epoch, ..last });
    }
    harness.run_steps(50);
    harness.expect_nothing(0);
    harness.core.acknowledge(three, 1, last);
    harness.run_steps(5);
    harness.expect_message(0, "150=0|11=a");
}

#[test]
fn an_acknowledgement_that_overtakes_its_frame_counts_when_the_frame_arrives() {
    let mut harness = Harness::new();
    harness.log_on([0]);
    harness.core.loggers_write = false;
    let next = Position { seq: harness.core.last().seq.next(), ..harness.core.last() };
    harness.core.acknowledge(LOGGERS[0], 1, next);
    harness.core.acknowledge(LOGGERS[1], 1, next);
    harness.run_steps(5);
    harness.order(0, "a", 1, 1, "1.00");
    harness.run_steps(5);
    harness.expect_message(0, "150=0|11=a");
}

/// A command counts as in flight until it is committed: it may have to be sent again.
#[test]
fn a_command_counts_as_in_flight_until_it_is_committed() {
    let mut harness = with_an_uncommitted_order();
    assert_eq!(harness.gateway(0).admission().in_flight(), 1);
    harness.core.loggers_write = true;
    harness.settle();
    assert_eq!(harness.gateway(0).admission().in_flight(), 0);
}

/// An engine with another history than the followed one publishes an event.
#[test]
fn an_event_of_a_void_frame_is_never_reported_and_the_right_one_is() {
    let mut harness = Harness::new();
    harness.log_on([0]);
    harness.order(0, "a", 1, 1, "1.00");
    harness.settle();
    harness.expect_message(0, "150=0|11=a");
    let next = Outbound(harness.core.events.len() as u64 + 1);
    let mut wrong = harness.core.events.last().unwrap().clone();
    wrong[8..16].copy_from_slice(&next.0.to_le_bytes());
    wrong[40] ^= 1;
    let speaker = wire::event::PublishingEngine { epoch: Epoch(1), ..Default::default() };
    wire::event::set_publisher(&mut wrong, speaker);
    let event = Event::read(&wrong).unwrap();
    assert_eq!((event.header().outbound, event.cause().seq), (next, harness.core.last().seq));
    harness.core.publish_foreign_event(next, &wrong);
    harness.run_steps(10);
    harness.expect_nothing(0);
    assert!(harness.node(0).void_events() > 0);
    harness.order(0, "b", 1, 1, "1.00");
    harness.settle();
    harness.expect_message(0, &format!("150=0|11=b|17={next}"));
    harness.expect_nothing(0);
}

/// All frames come before the first one of the epoch, and are more than a gateway holds back.
#[test]
fn a_late_gateway_learns_from_the_sequencer_what_is_committed() {
    let mut harness = Harness::with(HarnessConfig { remembered: 64, ..HarnessConfig::default() });
    harness.log_on([0]);
    for n in 0..300 {
        harness.order(0, &format!("n{n}"), 1, 1, "1.00");
    }
    harness.settle();
    harness.core.loggers_write = false;
    harness.fail_over(0);
    harness.restart(0, false);
    harness.run_steps(500);
    let committed = harness.node(0).committed();
    assert!(committed == harness.core.committed && committed.seq.0 > 300, "{committed}");
    assert!(!harness.gateway(0).is_open(), "its opening is not committed");
    harness.core.loggers_write = true;
    harness.settle();
    assert!(harness.gateway(0).is_open());
}

#[test]
fn without_the_commit_gate_reports_are_sent_at_once() {
    let mut harness = Harness::with(HarnessConfig { commit_gate: false, ..HarnessConfig::default() });
    harness.log_on([0]);
    harness.core.loggers_write = false;
    harness.order(0, "a", 1, 1, "1.00");
    harness.run_steps(5);
    harness.expect_message(0, "150=0|11=a");
    assert_eq!(harness.core.uncommitted(), 1);
}

#[test]
fn while_nothing_is_committed_new_orders_are_refused_at_ninety_per_cent() {
    let mut harness = Harness::with(HarnessConfig { in_flight_limit: 20, ..HarnessConfig::default() });
    harness.log_on([0]);
    harness.core.loggers_write = false;
    for n in 0..19 {
        harness.order(0, &format!("n{n}"), 1, 1, "1.00");
    }
    harness.run_steps(10);
    harness.expect_message(0, "150=8|11=n18|103=0");
    harness.expect_nothing(0);
    harness.core.loggers_write = true;
    harness.settle();
    assert_eq!(harness.take_messages(0).iter().filter(|message| message.has("150=0")).count(), 18);
}

/// Other nodes wait for a gateway's report that it is alive. It is repeated, and sent at once when something
/// changes.
#[test]
fn a_gateway_wakes_in_time_to_report_that_it_is_alive() {
    let harness = Harness::new();
    let due = harness.node(0).next_deadline().unwrap();
    assert!(due <= harness.now.saturating_add(Nanos(10_000_000)), "{due}");
}

/// The number of orders that the engine has accepted.
fn accepted_orders(harness: &Harness) -> usize {
    harness.events().filter(|event| matches!(event.data().unwrap(), EventData::Accepted(_))).count()
}

/// Client 0 has sent an order that is executed and not committed, and that the next sequencer does not know.
#[test]
fn an_uncommitted_event_is_dropped_and_its_number_is_used_for_another_one() {
    let mut harness = Harness::new();
    harness.log_on([0]);
    harness.core.loggers_write = false;
    harness.order(0, "a", 1, 1, "1.00");
    harness.run_steps(20);
    let lost = harness.core.events.len() as u64;
    assert_eq!(accepted_orders(&harness), 1);
    harness.fail_over(1);
    harness.core.loggers_write = true;
    harness.settle();
    let event = harness.events().nth(lost as usize - 1).unwrap().data().unwrap();
    assert!(matches!(event, EventData::EpochStarted(_)), "{event:?}");
    let report = harness.expect_message(0, "150=0|11=a|34=2");
    assert!(report.number(17) > lost, "{report}");
    assert_eq!(
        report.number(37),
        harness.core.frames.len() as u64,
        "it has another place in the history that stands"
    );
    harness.expect_nothing(0);
}

#[test]
fn a_command_that_a_new_sequencer_does_not_have_is_sent_again_and_executed_once() {
    let mut harness = Harness::new();
    harness.log_on([0]);
    harness.core.loggers_write = false;
    for n in 0..20 {
        harness.order(0, &format!("n{n}"), 1, 1, "1.00");
        if n % 4 == 3 {
            harness.run_steps(4);
        }
    }
    let frames = harness.core.frames.len() - harness.core.committed.seq.0 as usize;
    assert_eq!((harness.core.uncommitted(), frames), (20, 5), "the orders of a duty cycle share a frame");
    harness.fail_over(8);
    assert_eq!(harness.core.uncommitted(), 13);
    harness.core.loggers_write = true;
    harness.settle();
    assert_eq!((accepted_orders(&harness), harness.core.engine.machine().resting_orders()), (20, 20));
    let names: Vec<_> = harness.take_messages(0).iter().map(|message| message.get(11).to_owned()).collect();
    assert_eq!(names, (0..20).map(|n| format!("n{n}")).collect::<Vec<_>>());
}

#[test]
fn requests_sent_while_no_sequencer_leads_are_executed_under_the_next_one() {
    let mut harness = Harness::new();
    harness.log_on([0, 1]);
    harness.core.leads = false;
    harness.order(0, "a", 1, 1, "1.00");
    harness.send(1, "F", "11=c|41=nix|55=ABC|54=2");
    harness.run_seconds(1);
    harness.expect_nothing(0);
    harness.expect_nothing(1);
    assert_eq!(harness.gateway(0).admission().in_flight(), 2);
    harness.fail_over(0);
    harness.settle();
    harness.expect_message(0, "150=0|11=a");
    harness.expect_message(1, "35=9|11=c");
}

#[test]
fn a_clients_session_survives_a_change_of_sequencer() {
    let mut harness = Harness::new();
    harness.log_on([0]);
    let connection = harness.connection_of(0);
    let mut messages = Vec::new();
    for epoch in 2..6 {
        harness.order(0, &format!("before{epoch}"), 1, 1, "1.00");
        harness.settle();
        harness.core.loggers_write = false;
        harness.order(0, &format!("during{epoch}"), 1, 1, "1.00");
        harness.run_steps(20);
        harness.core.leads = false;
        harness.order(0, &format!("without{epoch}"), 1, 1, "1.00");
        harness.run_steps(20);
        harness.fail_over(harness.core.uncommitted());
        assert_eq!(harness.core.epoch(), Epoch(epoch));
        harness.core.loggers_write = true;
        harness.settle();
        messages.extend(harness.messages_on(connection));
    }
    assert!(harness.is_logged_on(0) && !harness.is_closed(connection));
    let numbers: Vec<_> = messages.iter().map(|message| message.number(34)).collect();
    assert_eq!(numbers, (2..14).collect::<Vec<_>>(), "nothing is left out or reported twice");
    assert!(messages.iter().all(|message| message.has("35=8|150=0|43=")), "{messages:?}");
}

/// The first message of the next leader comes before any frame of its epoch, and its log is shorter than the
/// former one.
#[test]
fn events_of_the_old_epoch_are_reported_only_as_the_new_history_has_them() {
    let mut harness = Harness::with(HarnessConfig { gateways: 2, ..HarnessConfig::default() });
    harness.log_on([0]);
    harness.connect(1, 1);
    harness.settle();
    harness.take_messages(1);
    harness.core.loggers_write = false;
    // Client 0 had the first order in the old history, and will have the second in the new one.
    harness.order(0, "first", 2, 1, "1.00");
    harness.run_steps(10);
    harness.order(1, "second", 2, 1, "1.00");
    harness.run_steps(10);
    harness.fail_over(2);
    harness.network.lose_all_of = Some(wire::NodeId(10));
    harness.run_steps(20);
    harness.network.lose_all_of = None;
    harness.core.loggers_write = true;
    harness.settle();
    let second = harness.expect_message(1, "150=0|11=second");
    let first = harness.expect_message(0, "150=0|11=first");
    assert!(first.number(37) > second.number(37) && first.number(17) > second.number(17), "{first} {second}");
    harness.expect_nothing(0);
    harness.expect_nothing(1);
}

#[test]
fn a_gateway_whose_opening_was_lost_opens_in_the_next_epoch() {
    let mut harness = Harness::new();
    harness.core.loggers_write = false;
    harness.restart(0, false);
    harness.run_steps(50);
    assert!(harness.core.uncommitted() > 0 && !harness.gateway(0).is_open());
    harness.fail_over(harness.core.uncommitted());
    harness.core.loggers_write = true;
    harness.settle();
    assert!(harness.gateway(0).is_open());
}
