//! Sessions whose numbers begin with the day, whose hours end, and whose numbers an operator resets.

use crate::exchange::act;
use crate::harness::{Harness, HarnessConfig};
use crate::logons::logon;
use crate::message::FixMessage;
use crate::poss_dup::end_day;
use calendar::{ResetPolicy, SessionSchedule};
use exchange_messages::ExchangeEvent;
use exchange_messages::command::{LogoutReason, ResetSession};
use gateway::ConnectionId;
use wire::SessionId;

/// Two gateways, and clients whose numbers begin at 1 with the trading day.
pub(crate) fn with_daily_reset() -> Harness {
    let schedule = SessionSchedule { reset: ResetPolicy::Period, hours: None };
    Harness::with(HarnessConfig { gateways: 2, schedule, ..HarnessConfig::default() })
}

/// A Logon of client 1 with MsgSeqNum 1 and without ResetSeqNumFlag, as FIX engines with a daily schedule
/// send it.
fn log_on_at_one(harness: &mut Harness, gate: usize) -> ConnectionId {
    let bytes = logon(harness, "CLIENT1", |_| {});
    let connection = harness.open_connection(gate);
    harness.send_bytes(connection, &bytes);
    harness.settle();
    connection
}

#[test]
fn numbers_begin_at_one_once_a_day_through_any_gateway() {
    for (gate, restarts) in [(0, false), (1, false), (0, true)] {
        let mut harness = with_daily_reset();
        harness.log_on([0]);
        harness.order(0, "a", 1, 1, "1.00");
        harness.settle();
        harness.log_out(0);
        harness.settle();
        let within = log_on_at_one(&mut harness, gate);
        assert!(
            harness.messages_on(within)[0].get(58).contains("MsgSeqNum too low"),
            "the day is still the same"
        );
        end_day(&mut harness);
        if restarts {
            harness.take_snapshot();
            harness.restart(0, false);
            harness.settle();
        }
        let today = log_on_at_one(&mut harness, gate);
        let messages = harness.messages_on(today);
        assert!(messages[0].has("35=A|34=1|141="), "{messages:?}");
        harness.break_connection(today);
        harness.settle();
        let again = log_on_at_one(&mut harness, 1 - gate);
        let messages = harness.messages_on(again);
        assert!(messages[0].get(58).contains("MsgSeqNum too low"), "once a day: {messages:?}");
    }
}

#[test]
fn a_client_can_continue_its_numbers_on_a_new_day() {
    let mut harness = with_daily_reset();
    harness.log_on([0]);
    harness.order(0, "a", 1, 1, "1.00");
    harness.settle();
    harness.log_out(0);
    harness.settle();
    end_day(&mut harness);
    harness.connect(0, 1);
    harness.settle();
    let logon = harness.expect_message(0, "35=A");
    assert!(logon.number(34) > 1, "{logon}");
    harness.order(0, "b", 1, 1, "1.00");
    harness.settle();
    harness.expect_later(0, "150=0|11=b");
}

/// A FIX engine begins its day, and numbers orders before its first Logon. They come as possible duplicates.
#[test]
fn an_order_that_was_sent_before_the_first_logon_of_a_day_is_refused() {
    for (gate, seconds, answer) in [
        (0, 0, "35=j|372=D|379=early|380=0"),
        (1, 1, "35=j|372=D|379=early|380=0"),
        (0, 121, "150=8|11=early|103=4"),
    ] {
        let mut harness = with_daily_reset();
        harness.log_on([0]);
        harness.order(0, "a", 1, 1, "1.00");
        harness.settle();
        harness.log_out(0);
        harness.settle();
        end_day(&mut harness);
        harness.run_seconds(seconds);
        harness.begin_client_day(0);
        harness.order(0, "early", 1, 1, "1.00");
        harness.connect(0, gate);
        harness.settle();
        harness.order(0, "b", 1, 1, "1.00");
        harness.settle();
        harness.expect_message(0, "35=A|34=2");
        harness.expect_later(0, answer);
        harness.expect_later(0, "150=0|11=b");
        harness.expect_nothing(0);
    }
}

/// The gateway of the former day has refused the last orders by itself. Their numbers say nothing about the
/// new day.
#[test]
fn an_order_that_was_sent_without_a_connection_is_executed_after_a_reset() {
    let mut harness = with_daily_reset();
    harness.log_on([0]);
    for name in ["a", "b", "c", "d"] {
        harness.send(0, "D", &format!("11={name}|55=NIX|54=1|38=1|40=2|44=1"));
    }
    harness.settle();
    harness.log_out(0);
    harness.settle();
    end_day(&mut harness);
    harness.begin_client_day(0);
    harness.connect(0, 1);
    harness.settle();
    harness.disconnect(0);
    harness.settle();
    harness.order(0, "kept", 1, 1, "1.00");
    harness.connect(0, 1);
    harness.settle();
    harness.expect_later(0, "150=0|11=kept");
}

#[test]
fn an_operator_resets_the_numbers_of_a_session_and_its_client_is_logged_out() {
    let mut harness = with_daily_reset();
    harness.log_on([0, 1]);
    let (now, session) = (harness.now, SessionId(1));
    harness.core.submit(now, &ResetSession { session, act: act() });
    harness.settle();
    let logout = harness.expect_message(0, "35=5");
    assert!(logout.get(58).contains("(desk: because)"), "{logout}");
    assert!(!harness.is_connected(0) && harness.is_logged_on(1));
    for gate in [0, 1] {
        let back = log_on_at_one(&mut harness, gate);
        let messages = harness.messages_on(back);
        let expected = if gate == 0 { "35=A|34=1" } else { "35=5" };
        assert!(messages[0].has(expected), "{messages:?}");
        harness.break_connection(back);
        harness.settle();
    }
}

#[test]
fn reports_that_were_written_but_not_read_are_repeated_after_the_daily_reset() {
    for (gateway, with_flag) in [(0, false), (1, false), (0, true), (1, true)] {
        let mut harness = with_daily_reset();
        harness.log_on([0, 1]);
        harness.send(0, "D", "11=iceberg|55=ABC|54=1|38=5000|40=2|44=1.00|111=1");
        harness.order(1, "read", 2, 100, "1.00");
        harness.run_seconds(2);
        harness.stop_reading(0);
        harness.order(1, "unread", 2, 400, "1.00");
        harness.run_seconds(2);
        harness.disconnect(0);
        harness.settle();
        end_day(&mut harness);
        harness.begin_client_day(0);
        if with_flag {
            harness.connect_with_reset(0, gateway);
        } else {
            harness.connect(0, gateway);
        }
        harness.run_seconds(1);
        let fills = |messages: &[FixMessage], fields| messages.iter().filter(|it| it.has(fields)).count();
        assert_eq!(fills(harness.received(0), "150=F"), 500);
        let written = harness.messages_on(harness.connection_of(0));
        assert_eq!(
            (fills(&written, "150=F"), fills(&written, "150=F|97=Y")),
            (400, 400),
            "only the unconfirmed ones"
        );
    }
}

#[test]
fn a_client_that_logs_out_gets_only_unread_reports_again_after_the_daily_reset() {
    // Each case is whether the client reads on after its Logout, and whether it keeps the connection open.
    for (reads, waits) in [(true, true), (false, true), (false, false)] {
        let mut harness = with_daily_reset();
        harness.log_on([0]);
        harness.order(0, "yesterday", 1, 1, "1.00");
        harness.settle();
        if !reads {
            harness.stop_reading(0);
        }
        harness.log_out(0);
        harness.settle();
        assert_eq!(harness.is_connected(0), !reads, "the Logout is answered as soon as the receipt is there");
        if !waits {
            harness.disconnect(0);
        }
        harness.run_seconds(2);
        assert!(!harness.is_connected(0));
        assert_eq!(logout_reasons(&harness), [LogoutReason::Requested]);
        end_day(&mut harness);
        harness.begin_client_day(0);
        harness.connect(0, 1);
        harness.run_seconds(1);
        let written = harness.messages_on(harness.connection_of(0));
        assert_eq!(written.iter().any(|message| message.has("150=0|11=yesterday|97=Y")), !reads);
    }
}

fn logout_reasons(harness: &Harness) -> Vec<LogoutReason> {
    let reason = |event: wire::Event<'_>| match event.data().unwrap() {
        exchange_messages::EventData::SessionClosed(closed) => Some(closed.reason),
        _ => None,
    };
    harness.events().filter_map(reason).collect()
}
