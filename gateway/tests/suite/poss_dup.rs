//! Requests that a client sends again (43=Y) are executed once or refused, and the client learns which.

use crate::exchange::act;
use crate::harness::{Harness, HarnessConfig};
use exchange_messages::InstrumentId;
use exchange_messages::command::{EndDay, SetPhase};
use exchange_messages::terms::Phase;
use fix::Version;

fn two_gateways() -> Harness {
    Harness::with(HarnessConfig { gateways: 2, ..HarnessConfig::default() })
}

/// ExecType (150) of the reports on an order that client 0 has received.
fn report_types(harness: &Harness, name: &str) -> Vec<String> {
    let reports =
        harness.received(0).iter().filter(|message| message.get(35) == "8" && message.get(11) == name);
    reports.map(|message| message.get(150).to_owned()).collect()
}

/// Closes the market, ends the day, and begins the next one.
pub(crate) fn end_day(harness: &mut Harness) {
    let phase = |phase| SetPhase { instrument: InstrumentId::ALL, phase, reserved: [0; 3], act: act() };
    let now = harness.now;
    harness.core.submit(now, &phase(Phase::Closed));
    harness.core.submit(now, &EndDay { act: act() });
    harness.core.submit(now, &phase(Phase::Continuous));
    harness.settle();
}

/// A gateway refuses some orders by itself, and dies before its client gets the refusals. They are in no log.
#[test]
fn refusals_that_were_lost_with_a_gateway_are_sent_by_the_next_one() {
    for gate in [0, 1] {
        let mut harness = two_gateways();
        harness.log_on([0]);
        harness.stop_reading(0);
        harness.send(0, "D", "11=bad|55=NIX|54=1|38=1|40=2|44=1");
        harness.order(0, "good", 1, 1, "1.00");
        harness.send(0, "D", "11=worse|55=NIX|54=1|38=1|40=2|44=1");
        harness.settle();
        harness.restart(0, false);
        harness.settle();
        harness.connect(0, gate);
        harness.settle();
        assert_eq!(report_types(&harness, "bad"), ["8"]);
        assert_eq!(report_types(&harness, "good"), ["0"]);
        assert_eq!(report_types(&harness, "worse"), ["8"]);
        assert_eq!(harness.core.engine.machine().resting_orders(), 1);
    }
}

#[test]
fn refusals_that_were_lost_just_after_a_day_began_are_answered_too() {
    let limits = exchange_config::SessionLimits { in_flight: 1, ..crate::harness::UNLIMITED };
    let mut harness = Harness::with(HarnessConfig { gateways: 2, limits, ..HarnessConfig::default() });
    harness.log_on([0]);
    end_day(&mut harness);
    harness.stop_reading(0);
    harness.order(0, "first", 1, 1, "1.00");
    harness.order(0, "bad", 1, 1, "1.00");
    harness.settle();
    harness.order(0, "good", 1, 1, "1.00");
    harness.settle();
    harness.restart(0, false);
    harness.settle();
    harness.connect(0, 1);
    harness.settle();
    assert_eq!(report_types(&harness, "good"), ["0"]);
    assert_eq!(report_types(&harness, "bad"), ["8"]);
}

#[test]
fn the_engine_is_not_asked_about_requests_of_a_logged_out_client() {
    let mut harness = two_gateways();
    harness.log_on([0]);
    harness.order(0, "a", 1, 1, "1.00");
    harness.settle();
    harness.log_out(0);
    harness.settle();
    harness.connect(0, 1);
    harness.settle();
    harness.expect_message(0, "35=A");
    harness.expect_nothing(0);
}

/// Each Logon resets both numbers, but the client does not know: it continues its own, and is asked for all
/// messages from 1 on.
#[test]
fn requests_older_than_the_sessions_numbers_are_not_executed_again() {
    let mut harness = Harness::with(HarnessConfig { reset_on_logon: true, ..HarnessConfig::default() });
    let send = |harness: &mut Harness, to, seq: u64, kind: &str, fields: &str| {
        let stamp = String::from_utf8(fix::timestamp::to_text(harness.now).to_vec()).unwrap();
        let fields = fields.replace("NOW", &stamp);
        let body = format!("35={kind}|34={seq}|49=CLIENT1|56=EXCHANGE|52={stamp}|{fields}|");
        let bytes = crate::logons::framed_in(Version::Fix44.begin_string(), &body);
        harness.send_bytes(to, &bytes);
        harness.settle();
    };
    let first = harness.open_connection(0);
    send(&mut harness, first, 1, "A", "98=0|108=30");
    let order = "11=old|55=ABC|54=1|38=1|40=2|44=1|60=NOW";
    send(&mut harness, first, 2, "D", order);
    assert!(harness.messages_on(first).last().unwrap().has("150=0|11=old"));
    harness.break_connection(first);
    harness.settle();
    let before = harness.now;
    harness.run_seconds(5);
    // Message 3 was lost.
    let second = harness.open_connection(0);
    send(&mut harness, second, 4, "A", "98=0|108=30");
    let asked = harness.transcript(second).pop().unwrap();
    assert!(asked.contains("|35=2|") && asked.contains("|7=1|16=0|"), "{asked}");
    harness.messages_on(second);
    let sent = String::from_utf8(fix::timestamp::to_text(before).to_vec()).unwrap();
    send(&mut harness, second, 1, "4", &format!("43=Y|122={sent}|123=Y|36=2"));
    send(&mut harness, second, 2, "D", &format!("43=Y|122={sent}|{order}"));
    send(&mut harness, second, 3, "D", &format!("43=Y|122={sent}|{}", order.replace("old", "lost")));
    let messages = harness.messages_on(second);
    assert!(messages.len() == 1 && messages[0].has("150=8|39=8|11=lost|37=NONE|97=Y"), "{messages:?}");
    assert_eq!(harness.core.engine.machine().resting_orders(), 1);
    send(&mut harness, second, 5, "D", &order.replace("old", "new"));
    assert!(harness.messages_on(second)[0].has("150=0|11=new"));
}

#[test]
fn an_order_for_a_former_day_is_refused_and_one_that_outlives_its_day_is_accepted() {
    for (gate, terms, taken) in
        [(0, "59=0", "8"), (1, "59=0", "8"), (0, "59=3", "8"), (0, "59=1", "0"), (1, "59=1", "0")]
    {
        let mut harness = two_gateways();
        harness.log_on([0]);
        harness.log_out(0);
        harness.settle();
        harness.send(0, "D", &format!("11=late|55=ABC|54=1|38=1|40=2|44=1|{terms}"));
        harness.run_seconds(60);
        end_day(&mut harness);
        harness.connect(0, gate);
        harness.settle();
        assert_eq!(report_types(&harness, "late"), [taken], "{terms} at gateway {gate}");
        harness.order(0, "today", 1, 1, "1.00");
        harness.settle();
        assert_eq!(report_types(&harness, "today"), ["0"]);
    }
}

/// After the death of a gateway the next one has many requests to ask about. New requests of its clients do
/// not wait for that, and are not refused.
#[test]
fn many_possible_duplicates_leave_room_for_new_requests() {
    const ORDERS: usize = 60;
    let mut harness =
        Harness::with(HarnessConfig { gateways: 2, in_flight_limit: 20, ..HarnessConfig::default() });
    harness.log_on([0]);
    harness.stop_reading(0);
    for n in 0..ORDERS {
        harness.order(0, &format!("o{n}"), 1, 1, "1.00");
        harness.settle();
    }
    // The gateway dies before it can forward these.
    harness.network.cut = true;
    for n in 0..ORDERS {
        harness.send(0, "D", &format!("11=bad{n}|55=NIX|54=1|38=1|40=2|44=1"));
    }
    harness.run_steps(1);
    harness.restart(0, false);
    harness.network.cut = false;
    harness.settle();
    harness.connect(0, 1);
    while !harness.is_logged_on(0) {
        harness.run_steps(1);
    }
    harness.send(0, "H", "11=o1|55=ABC|54=1|790=q1");
    harness.order(0, "new", 1, 1, "1.00");
    harness.send(0, "F", "11=c|41=o1|55=ABC|54=1");
    harness.settle();
    let refused: Vec<_> = harness.received(0).iter().filter(|message| message.get(35) == "j").collect();
    assert!(refused.is_empty(), "{refused:?}");
    let answers = harness.received(0).iter().filter(|message| message.get(790) == "q1");
    assert_eq!(answers.map(|message| message.get(39).to_owned()).collect::<Vec<_>>(), ["0"]);
    assert_eq!(report_types(&harness, "new"), ["0"]);
    assert_eq!(report_types(&harness, "c"), ["4"]);
    for n in 0..ORDERS {
        let asked: &[&str] = if n == 1 { &["0", "I"] } else { &["0"] };
        assert_eq!(report_types(&harness, &format!("o{n}")), asked);
        assert_eq!(report_types(&harness, &format!("bad{n}")), ["8"], "bad{n}");
    }
}

/// The engine drops the ids when the day ends. A client's clock is fast, so that an order of the former day
/// seems to be one of today.
#[test]
fn an_order_that_was_executed_before_the_day_ended_is_not_reported_as_unknown() {
    let mut harness = Harness::with(HarnessConfig { reset_on_logon: true, ..HarnessConfig::default() });
    let send = |harness: &mut Harness, to, seq: u64, kind: &str, fields: &str| {
        let clock = harness.now.saturating_add(wire::Nanos(60 * wire::Nanos::SECOND.0));
        let stamp = String::from_utf8(fix::timestamp::to_text(clock).to_vec()).unwrap();
        let body = format!("35={kind}|34={seq}|49=CLIENT1|56=EXCHANGE|52={stamp}|{fields}|");
        let bytes = crate::logons::framed_in(Version::Fix44.begin_string(), &body.replace("NOW", &stamp));
        harness.send_bytes(to, &bytes);
        harness.settle();
        stamp
    };
    harness.log_on([1]);
    harness.order(1, "s", 2, 1, "1.00");
    let first = harness.open_connection(0);
    send(&mut harness, first, 1, "A", "98=0|108=30");
    let sent = send(&mut harness, first, 2, "D", "11=old|55=ABC|54=1|38=1|40=2|44=1|60=NOW");
    assert!(harness.messages_on(first).last().unwrap().has("150=F|11=old"));
    harness.break_connection(first);
    harness.run_seconds(2);
    end_day(&mut harness);
    let second = harness.open_connection(0);
    send(&mut harness, second, 3, "A", "98=0|108=30");
    harness.messages_on(second);
    send(&mut harness, second, 1, "4", &format!("43=Y|122={sent}|123=Y|36=2"));
    send(
        &mut harness,
        second,
        2,
        "D",
        &format!("43=Y|122={sent}|11=old|55=ABC|54=1|38=1|40=2|44=1|60={sent}"),
    );
    let messages = harness.messages_on(second);
    assert!(messages.is_empty(), "{messages:?}");
}

#[test]
fn an_order_that_may_have_been_executed_on_a_former_day_is_not_reported_as_refused() {
    let mut harness = two_gateways();
    harness.log_on([0, 1]);
    harness.order(1, "s", 2, 1, "1.00");
    harness.order(0, "old", 1, 1, "1.00");
    harness.settle();
    assert_eq!(report_types(&harness, "old"), ["0", "F"]);
    harness.log_out(0);
    harness.settle();
    harness.send(0, "D", "11=old|55=ABC|54=1|38=1|40=2|44=1|97=Y");
    harness.run_seconds(60);
    end_day(&mut harness);
    harness.connect(0, 1);
    harness.settle();
    assert_eq!(report_types(&harness, "old"), ["0", "F"]);
    harness.expect_later(0, "35=j|372=D|379=old|380=0");
    assert_eq!(harness.core.engine.machine().resting_orders(), 0);
}

#[test]
fn a_mass_quote_or_replace_of_a_former_day_is_refused_and_a_cancel_is_not() {
    let mut harness = two_gateways();
    harness.log_on([0]);
    harness.send(0, "D", "11=kept|55=ABC|54=1|38=1|40=2|44=1|59=1");
    harness.settle();
    harness.log_out(0);
    harness.settle();
    harness.send(0, "i", "117=quote|296=1|302=s|304=1|295=1|299=e|55=ABC|133=1.05|135=10");
    harness.send(0, "G", "11=more|41=kept|55=ABC|54=1|38=9|40=2|44=1");
    harness.send(0, "Z", "117=pull|298=4");
    harness.send(0, "F", "11=cancel|41=kept|55=ABC|54=1");
    harness.run_seconds(60);
    end_day(&mut harness);
    harness.connect(0, 1);
    harness.settle();
    for answer in
        ["35=j|372=i|379=quote", "35=j|372=G|379=more", "35=b|117=pull|297=4", "11=cancel|150=4|38=1"]
    {
        harness.expect_later(0, answer);
    }
    assert_eq!(harness.core.engine.machine().resting_orders(), 0);
}
