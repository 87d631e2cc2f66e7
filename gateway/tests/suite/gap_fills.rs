//! Clients that answer a ResendRequest with a gap fill lose no request that has reached a gateway, and no answer.

use crate::harness::{Harness, HarnessConfig};
use crate::message::FixMessage;
use std::collections::BTreeSet;

fn gap_filling_client(config: HarnessConfig) -> Harness {
    let mut harness = Harness::with(HarnessConfig { gateways: 2, ..config });
    harness.gap_fill(0);
    harness.log_on([0]);
    harness
}

/// The client sends an order as soon as it is logged on again. Returns the types of the gateway's messages.
fn reconnect_and_order(harness: &mut Harness, name: &str) -> Vec<String> {
    harness.restart(0, false);
    harness.settle();
    harness.connect(0, 1);
    harness.order_at_logon(0, name);
    harness.settle();
    let transcript = harness.transcript(harness.connection_of(0));
    transcript.iter().map(|message| message.split('|').nth(2).unwrap().to_owned()).collect()
}

fn answers(harness: &Harness) -> Vec<String> {
    harness.received(0).iter().map(|report| format!("{} {}", report.get(11), report.get(150))).collect()
}

#[test]
fn a_gateway_asks_for_nothing_that_is_not_missing() {
    let mut harness = gap_filling_client(HarnessConfig::default());
    harness.stop_reading(0);
    harness.order(0, "before", 1, 1, "1.00");
    harness.settle();
    harness.restart(0, false);
    harness.settle();
    harness.connect(0, 1);
    harness.settle();
    harness.order(0, "after", 1, 1, "1.00");
    harness.settle();
    let transcript = harness.transcript(harness.connection_of(0));
    assert!(!transcript.iter().any(|message| message.contains("|35=2|")), "{transcript:?}");
    assert_eq!(answers(&harness), ["before 0", "after 0"]);
}

#[test]
fn a_request_behind_a_real_gap_is_answered_although_the_gap_fill_covers_it() {
    let mut harness = gap_filling_client(HarnessConfig::default());
    harness.disconnect(0);
    harness.order(0, "never-sent", 1, 1, "1.00");
    harness.settle();
    assert!(reconnect_and_order(&mut harness, "after").contains(&"35=2".to_owned()));
    assert_eq!(answers(&harness), ["after 0"]);
}

#[test]
fn a_refusal_for_overload_that_was_lost_with_its_gateway_comes_from_the_next_one() {
    // The second makes ids that 20 bytes cannot hold.
    ["o".to_owned(), "o".repeat(100)].iter().for_each(|prefix| lose_refusals_for_overload(prefix));
}

fn lose_refusals_for_overload(prefix: &str) {
    let mut harness = gap_filling_client(HarnessConfig { in_flight_limit: 10, ..HarnessConfig::default() });
    harness.stop_reading(0);
    for nth in 0..12 {
        harness.order(0, &format!("{prefix}{nth}"), 1, 1, "1.00");
    }
    harness.settle();
    harness.order(0, "later", 1, 1, "1.00");
    harness.settle();
    reconnect_and_order(&mut harness, "after");
    let answers = answers(&harness);
    assert!(answers.contains(&format!("{prefix}11 8")), "{answers:?}");
    let names: BTreeSet<_> = harness.received(0).iter().map(|report| report.get(11)).collect();
    assert_eq!((answers.len(), names.len()), (14, 14), "{answers:?}");
}

/// How a client comes to another gateway.
#[derive(Clone, Copy, Debug)]
enum Change {
    Disconnect,
    /// The gateway dies after it has had time for its records.
    Death,
    /// The second gateway's messages are lost too, and the client comes back to the first one.
    Twice,
}

#[test]
fn every_answer_of_a_gateway_comes_from_the_next_one_as_it_was() {
    let limits = exchange_config::SessionLimits { rate: 5, ..crate::harness::UNLIMITED };
    for change in [Change::Disconnect, Change::Death, Change::Twice] {
        let mut harness = gap_filling_client(HarnessConfig { limits, ..HarnessConfig::default() });
        harness.stop_reading(0);
        for nth in 0..1_000 {
            harness.order(0, &format!("o{nth}"), 1, 1, "1.00");
            harness.send(0, "i", &format!("117=q{nth}|296=1|302=s|304=1|295=1|299=e|55=ABC|132=0.05|134=1"));
            harness.send(0, "UT", &format!("5001=t{nth}|5003=11|5004=21|5005=1|15=USD"));
            match nth % 100 {
                0 => harness.send(0, "F", &format!("11=c{nth}|41=unknown|55=ABC|54=1")),
                1 => harness.send(0, "D", "11=no-side|55=ABC|38=1|40=2|44=1"),
                _ => continue,
            }
            harness.settle();
        }
        harness.run_seconds(1);
        let content = |messages: Vec<FixMessage>| {
            let answers = messages.into_iter().filter(|message| !matches!(message.get(35), "A" | "4"));
            answers.map(|message| message.without(&[9, 10, 34, 43, 52, 97, 122])).collect::<BTreeSet<_>>()
        };
        let lost = content(harness.take_messages(0));
        assert_eq!(lost.len(), 3_020);
        match change {
            Change::Death => harness.restart(0, false),
            Change::Disconnect | Change::Twice => harness.disconnect(0),
        }
        harness.settle();
        harness.connect(0, 1);
        if let Change::Twice = change {
            harness.stop_reading(0);
            harness.settle();
            harness.disconnect(0);
            harness.connect(0, 0);
        }
        harness.settle();
        let again = content(harness.take_messages(0));
        assert!(again == lost, "{change:?}: {:?}", again.symmetric_difference(&lost).next());
    }
}

#[test]
fn answers_from_before_a_reset_are_not_sent_under_the_new_numbers() {
    let limits = exchange_config::SessionLimits { rate: 1, ..crate::harness::UNLIMITED };
    let mut harness = gap_filling_client(HarnessConfig { limits, ..HarnessConfig::default() });
    (0..9).for_each(|nth| harness.order(0, &format!("old{nth}"), 1, 1, "1.00"));
    harness.settle();
    harness.disconnect(0);
    harness.connect_with_reset(0, 0);
    harness.settle();
    harness.stop_reading(0);
    harness.order(0, "new", 1, 1, "1.00");
    harness.run_seconds(1);
    harness.restart(0, false);
    harness.settle();
    harness.connect(0, 1);
    harness.settle();
    let refused = harness.take_messages(0).into_iter().filter(|message| message.has("150=8"));
    assert_eq!(refused.map(|message| message.get(11).to_owned()).collect::<Vec<_>>(), ["new"]);
}

/// A client whose rate is used up sends twenty cancels of its orders at once, each between two new orders.
fn cancels_between_rejections(in_flight_limit: u64) -> Harness {
    let limits = exchange_config::SessionLimits { rate: 20, ..crate::harness::UNLIMITED };
    let mut harness =
        Harness::with(HarnessConfig { gateways: 2, limits, in_flight_limit, ..HarnessConfig::default() });
    harness.log_on([0]);
    for nth in 0..20 {
        harness.order(0, &format!("rests{nth}"), 1, 1, "1.00");
        harness.settle();
    }
    assert!(harness.take_messages(0).iter().all(|message| message.has("150=0")));
    for nth in 0..20 {
        // Longer ids travel as attachments.
        let id = "c".repeat(1 + 5 * nth);
        harness.send(0, "F", &format!("11={id}|41=rests{nth}|55=ABC|54=1"));
        (0..2).for_each(|second| harness.order(0, &format!("o{nth}-{second}"), 1, 1, "1.00"));
    }
    harness
}

/// The next gateway also repeats reports that the client has, with PossResend (97).
fn take_new_messages(harness: &mut Harness) -> Vec<FixMessage> {
    let mut messages = harness.take_messages(0);
    messages.retain(|message| !(message.has("97=Y|150=0") && message.get(11).starts_with("rests")));
    messages
}

/// The ids that these messages answer.
fn answered_ids(messages: &[FixMessage]) -> Vec<String> {
    let answers = messages.iter().filter(|message| matches!(message.get(35), "8" | "9" | "j"));
    answers.map(|answer| answer.get(if answer.has("35=j") { 379 } else { 11 }).to_owned()).collect()
}

#[test]
fn cancels_that_arrive_together_share_the_record_of_the_rejections_between_them() {
    let mut harness = cancels_between_rejections(1_000);
    harness.run_seconds(1);
    let messages = harness.take_messages(0);
    assert_eq!(messages.iter().filter(|message| message.has("150=4")).count(), 20);
    assert!(messages.iter().filter(|message| message.has("150=8")).count() > 20);
    let records = harness.events().filter(|event| {
        event.attachments().get(exchange_messages::AttachmentKind::RefusedRequests).is_some()
    });
    assert!(records.count() <= 3);
}

#[test]
fn each_of_those_requests_has_one_answer_from_the_next_gateway_however_little_room_there_was() {
    for limit in (5..50).chain([1_000]) {
        let mut harness = cancels_between_rejections(limit);
        harness.stop_reading(0);
        harness.run_seconds(2);
        let mut lost = answered_ids(&harness.take_messages(0));
        harness.restart(0, false);
        harness.settle();
        harness.connect(0, 1);
        harness.settle();
        let mut again = answered_ids(&take_new_messages(&mut harness));
        lost.sort();
        again.sort();
        assert_eq!((again.len(), again), (60, lost), "{limit}");
    }
}

#[test]
fn each_is_answered_truly_wherever_the_commands_of_their_gateway_break_off() {
    let mut executed = BTreeSet::new();
    for lacks in 0..=20 {
        let mut harness = cancels_between_rejections(1_000);
        harness.stop_reading(0);
        harness.core.loggers_write = false;
        harness.run_steps(5);
        harness.restart(0, false);
        harness.fail_over(lacks);
        harness.core.loggers_write = true;
        harness.settle();
        harness.take_messages(0);
        harness.connect(0, 1);
        harness.run_seconds(1);
        let messages = take_new_messages(&mut harness);
        assert_eq!(BTreeSet::from_iter(answered_ids(&messages)).len(), 60, "{lacks}");
        let count = |kind| messages.iter().filter(|message| message.has(kind)).count();
        assert_eq!(
            harness.core.engine.machine().resting_orders(),
            20 + count("150=0") - count("150=4"),
            "{lacks}"
        );
        executed.insert(count("150=4"));
    }
    assert!(executed.len() > 1, "the commands must break off between several of their frames");
}
