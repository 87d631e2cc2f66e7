//! Logon, recovery, limits and logout.

use super::{Peer, executions, logon, logout_text, order, reject, start, start_with};
use crate::cancel_on_disconnect::Ending;
use crate::harness::{Harness, HarnessConfig, UNLIMITED};
use exchange_config::SessionLimits;
use exchange_messages::event::{CancelReason, RejectReason};
use exchange_messages::terms::{CancelOnDisconnect, CancelWhen, Side};
use exchange_messages::{EventData, EventKind, ExchangeEvent};
use sbe::GatewayMessage::{self, ExecutionReport, LogonAccepted, Synchronized};
use sbe::orders::ExecutionKind;
use sbe::session::{Heartbeat, Logon, Logout, RejectCode};
use sbe::{MAX_MESSAGE_LEN, Message};
use wire::SessionId;

#[test]
fn a_logon_that_cannot_be_accepted_says_why() {
    let mut harness = Harness::under(wire::Rules(5));
    let (peer, answers) = Peer::connect(&mut harness, 0, &logon("CLIENT1"));
    assert!(logout_text(&answers).contains("`lockstep rules 10`") && harness.is_closed(peer.0));
    let mut harness = start();
    let (_, answers) = Peer::connect(&mut harness, 0, &Logon { heartbeat_seconds: 1, ..logon("CLIENT1") });
    assert_eq!(logout_text(&answers), "heartbeatSeconds must be 5 to 60");
    let (stranger, answers) = Peer::connect(&mut harness, 0, &logon("UNKNOWN"));
    assert!(answers.is_empty() && harness.is_closed(stranger.0));
    Peer::log_on(&mut harness, 0, "CLIENT1");
}

#[test]
fn a_client_gets_every_report_after_the_one_that_it_names_at_any_gateway() {
    for gateway in [0, 1] {
        let mut harness = start();
        let (peer, position) = Peer::log_on(&mut harness, 0, "CLIENT1");
        // The gateway has sent this report, and the connection loses it.
        peer.ask(&mut harness, &order("a", Side::Buy, 10, 100));
        harness.break_connection(peer.0);
        harness.log_on([2]);
        harness.order(2, "x", 2, 4, "1.00");
        harness.settle();
        let (peer, answers) =
            Peer::connect(&mut harness, gateway, &Logon { last_report: position, ..logon("CLIENT1") });
        let [
            LogonAccepted(_),
            ExecutionReport(accepted),
            ExecutionReport(filled),
            Synchronized(synchronized),
        ] = &answers[..]
        else {
            panic!("{answers:?}")
        };
        assert_eq!(
            (accepted.kind, filled.kind, synchronized.complete),
            (ExecutionKind::Accepted, ExecutionKind::Filled, true)
        );
        assert_eq!(
            executions(peer.ask(&mut harness, &order("b", Side::Buy, 1, 100)))[0].report,
            synchronized.last_report + 1
        );
    }
}

#[test]
fn a_client_that_missed_thousands_of_fills_gets_those_of_the_log() {
    for gateway in [0, 1] {
        let mut harness = start();
        let (peer, position) = Peer::log_on(&mut harness, 0, "CLIENT1");
        let mut iceberg = order("iceberg", Side::Buy, 50_000, 100);
        iceberg.terms.display_quantity = exchange_messages::Qty(1);
        peer.ask(&mut harness, &iceberg);
        harness.break_connection(peer.0);
        harness.log_on([2]);
        for sale in 0..8 {
            harness.order(2, &format!("s{sale}"), 2, 250, "1.00");
            harness.settle();
        }
        let (peer, mut answers) =
            Peer::connect(&mut harness, gateway, &Logon { last_report: position, ..logon("CLIENT1") });
        // `settle` does not count binary messages, so it can return between two fetches.
        harness.run_steps(200);
        answers.extend(peer.receive(&mut harness));
        assert!(answers.iter().any(|answer| matches!(answer, Synchronized(end) if end.complete)));
        let received = answers.iter().filter_map(|answer| match answer {
            ExecutionReport(report) if report.kind == ExecutionKind::Filled => Some(report.event),
            _ => None,
        });
        let headers = harness.events().map(|event| *event.header());
        let fills = headers.filter(|it| it.recipient() == SessionId(1) && it.kind == EventKind::Filled as u8);
        let logged: Vec<_> = fills.map(|header| header.outbound).collect();
        assert_eq!(logged.len(), 2_000);
        assert!(received.eq(logged), "gateway {gateway} has sent {} messages", answers.len());
    }
}

#[test]
fn a_client_that_knows_more_reports_than_the_log_learns_that_it_is_not_complete() {
    let mut harness = start();
    let (_, answers) = Peer::connect(&mut harness, 0, &Logon { last_report: 1_000, ..logon("CLIENT1") });
    assert!(
        matches!(answers[..], [LogonAccepted(_), Synchronized(last)] if !last.complete && last.last_report < 1_000),
        "{answers:?}"
    );
}

#[test]
fn a_request_that_an_earlier_gateway_delivers_late_is_neither_executed_nor_reported() {
    let mut harness = start();
    let (old, position) = Peer::log_on(&mut harness, 0, "CLIENT1");
    harness.network.lose_all_of = Some(wire::NodeId(10));
    old.send(&mut harness, &order("a", Side::Buy, 1, 100));
    harness.run_steps(10);
    let new = Peer(harness.open_binary_connection(1));
    new.send(&mut harness, &Logon { last_report: position, ..logon("CLIENT1") });
    harness.run_steps(100);
    harness.network.lose_all_of = None;
    assert!(matches!(new.receive(&mut harness)[..], [LogonAccepted(_), Synchronized(_)]));
    let is_late = |data: EventData<'_>| matches!(data, EventData::Rejected(rejected) if rejected.reason == RejectReason::NotLoggedOn);
    assert!(harness.events().any(|event| is_late(event.data().unwrap())));
    assert_eq!(
        executions(new.ask(&mut harness, &order("a", Side::Buy, 1, 100)))[0].kind,
        ExecutionKind::Accepted
    );
}

#[test]
fn a_session_can_change_between_the_protocols_and_keeps_its_fix_numbers() {
    [0, 1].into_iter().for_each(change_protocols);
}

fn change_protocols(gateway: usize) {
    let mut harness = start();
    harness.log_on([0, 2]);
    harness.order(0, "by-fix", 1, 10, "1.00");
    harness.settle();
    harness.expect_message(0, "11=by-fix|150=0");
    harness.log_out(0);
    harness.settle();
    harness.order(2, "x", 2, 4, "1.00");
    harness.settle();
    let (peer, answers) = Peer::connect(&mut harness, 0, &logon("CLIENT1"));
    assert!(
        matches!(&answers[..], [_, ExecutionReport(fill), _] if *fill.client_order_id == *b"by-fix"),
        "{answers:?}"
    );
    assert_eq!(logout_text(&peer.ask(&mut harness, &Logout::default())), "logged out");
    harness.order(2, "y", 2, 1, "1.00");
    harness.connect(0, gateway);
    harness.settle();
    harness.expect_message(0, "35=A|34=4");
    harness.expect_message(0, "11=by-fix|150=F|14=5");
    harness.expect_nothing(0);
}

#[test]
fn a_logon_without_a_report_number_is_complete_only_if_no_report_was_sent_before() {
    let mut harness = start();
    let (peer, answers) = Peer::connect(&mut harness, 0, &logon("CLIENT1"));
    assert!(matches!(answers[..], [_, Synchronized(first)] if first.complete), "{answers:?}");
    peer.ask(&mut harness, &order("lost", Side::Buy, 1, 100));
    harness.break_connection(peer.0);
    harness.settle();
    let (_, answers) = Peer::connect(&mut harness, 1, &logon("CLIENT1"));
    assert!(matches!(answers[..], [_, Synchronized(next)] if !next.complete), "{answers:?}");
}

#[test]
fn a_logon_cannot_switch_off_the_configured_cancel_on_disconnect_by_a_field_left_at_0() {
    let cancel = CancelOnDisconnect { when: CancelWhen::Disconnected, reserved: 0, after_ms: 700 };
    let mut harness = start_with(HarnessConfig { cancel, ..HarnessConfig::default() });
    Peer::connect(&mut harness, 0, &Logon { cancel_when: Some(CancelWhen::Never), ..logon("CLIENT1") });
    assert_eq!(harness.core.engine.machine().cancel_on_disconnect(wire::SessionId(1)).unwrap().rule, cancel);
}

#[test]
fn who_ends_a_session_and_its_setting_decide_whether_its_orders_are_cancelled() {
    for (when, ending, is_cancelled) in crate::cancel_on_disconnect::table() {
        let cancel = CancelOnDisconnect { when, reserved: 0, after_ms: 0 };
        let mut harness = start_with(HarnessConfig { cancel, ..HarnessConfig::default() });
        let (peer, _) = Peer::log_on(&mut harness, 0, "CLIENT1");
        peer.ask(&mut harness, &order("a", Side::Buy, 1, 100));
        match ending {
            Ending::ClientLogsOut => _ = peer.ask(&mut harness, &Logout::default()),
            Ending::ConnectionBreaks => harness.break_connection(peer.0),
            Ending::ClientFallsSilent => harness.run_seconds(80),
            Ending::ExchangeLogsOut { is_answered } => {
                harness.core.report_drained(1, &[wire::NodeId(10)]);
                logout_text(&peer.receive(&mut harness));
                if is_answered { peer.send(&mut harness, &Logout::default()) } else { harness.run_seconds(6) }
            }
            Ending::GatewayStops => harness.shut_down(0),
            Ending::GatewayDies => harness.restart(0, false),
        }
        harness.settle();
        assert!(harness.is_closed(peer.0), "{ending:?}");
        assert_eq!(harness.core.engine.machine().resting_orders() == 0, is_cancelled, "{when:?}, {ending:?}");
    }
}

#[test]
fn a_second_connection_is_refused_while_the_first_one_answers() {
    let mut harness = start();
    let (first, _) = Peer::log_on(&mut harness, 0, "CLIENT1");
    harness.run_seconds(3);
    let (second, answers) = Peer::connect(&mut harness, 0, &logon("CLIENT1"));
    assert_eq!(
        (answers, first.receive(&mut harness)),
        (vec![], vec![GatewayMessage::Heartbeat(Heartbeat { reply: true })])
    );
    first.ask(&mut harness, &Heartbeat { reply: false });
    assert!(
        logout_text(&second.receive(&mut harness)).contains("connected already")
            && !harness.is_closed(first.0)
    );
}

#[test]
fn a_silent_client_is_disconnected_and_its_orders_are_cancelled_as_its_logon_says() {
    let mut harness = start();
    let logon =
        Logon { heartbeat_seconds: 5, cancel_when: Some(CancelWhen::Disconnected), ..logon("CLIENT1") };
    let (peer, _) = Peer::connect(&mut harness, 0, &logon);
    peer.ask(&mut harness, &order("a", Side::Buy, 1, 100));
    harness.run_seconds(13);
    let messages = peer.receive(&mut harness);
    assert!(messages.contains(&GatewayMessage::Heartbeat(Heartbeat { reply: true })), "{messages:?}");
    assert!(logout_text(&messages).contains("no heartbeat") && harness.is_closed(peer.0));
    let (_, answers) = Peer::connect(&mut harness, 1, &logon);
    assert!(
        matches!(&answers[..], [_, ExecutionReport(gone), _] if gone.cancel_reason == Some(CancelReason::ClientGone)),
        "{answers:?}"
    );
}

#[test]
fn a_message_above_the_limit_is_rejected_and_the_session_continues() {
    let mut harness = start();
    let (peer, _) = Peer::log_on(&mut harness, 0, "CLIENT1");
    let answers = peer.ask(&mut harness, &order(&"x".repeat(MAX_MESSAGE_LEN), Side::Buy, 1, 100));
    let refusal = reject(&answers);
    assert_eq!(
        (refusal.message_number, refusal.rejected_template, refusal.code),
        (2, 10, RejectCode::TooLong)
    );
    assert!(refusal.text.to_string().contains("65536 is the limit"), "{refusal:?}");
    assert_eq!(executions(peer.ask(&mut harness, &order("a", Side::Buy, 1, 100))).len(), 1);
}

#[test]
fn a_malformed_message_is_rejected_by_its_field_and_wrong_framing_ends_the_session() {
    let mut harness = start();
    let (peer, _) = Peer::log_on(&mut harness, 0, "CLIENT1");
    let mut bytes = Vec::new();
    order("a", Side::Buy, 1, 100).encode(&mut bytes);
    bytes[14 + 4] = 9;
    harness.send_bytes(peer.0, &bytes);
    assert!(reject(&peer.receive(&mut harness)).text.starts_with(b"side is 9"));
    harness.send_bytes(peer.0, &bytes[1..]);
    assert!(logout_text(&peer.receive(&mut harness)).contains("framing header") && harness.is_closed(peer.0));
}

#[test]
fn the_quotas_of_the_session_hold() {
    let mut harness = start_with(HarnessConfig {
        limits: SessionLimits { rate: 5, hard_rate: 20, ..UNLIMITED },
        ..HarnessConfig::default()
    });
    let (peer, _) = Peer::log_on(&mut harness, 0, "CLIENT1");
    let send = |harness: &mut Harness, ids: std::ops::Range<u32>| {
        ids.for_each(|id| peer.send(harness, &order(&id.to_string(), Side::Buy, 1, 100)));
    };
    send(&mut harness, 0..6);
    let answers = peer.receive(&mut harness);
    assert_eq!((reject(&answers[..1]).code, reject(&answers[..1]).message_number), (RejectCode::Busy, 7));
    assert_eq!(executions(answers[1..].to_vec()).len(), 5);
    send(&mut harness, 6..40);
    assert!(
        logout_text(&peer.receive(&mut harness)).starts_with("too many messages")
            && harness.is_closed(peer.0)
    );
}

#[test]
fn report_numbers_begin_again_before_they_overflow_and_no_report_is_lost() {
    let mut harness =
        start_with(HarnessConfig { max_report: wire::ReportSeq(8), ..HarnessConfig::default() });
    let (other, _) = Peer::log_on(&mut harness, 0, "CLIENT3");
    let (peer, position) = Peer::log_on(&mut harness, 0, "CLIENT1");
    (position..8).for_each(|id| peer.send(&mut harness, &order(&id.to_string(), Side::Buy, 1, 100)));
    let answers = peer.receive(&mut harness);
    assert!(
        logout_text(&answers).contains("used up") && answers.len() as u64 == 8 - position + 1,
        "{answers:?}"
    );
    peer.ask(&mut harness, &Logout::default());
    other.ask(&mut harness, &order("sell", Side::Sell, 1, 100));

    // The fill comes under the old numbers.
    let (peer, answers) = Peer::connect(&mut harness, 1, &Logon { last_report: 8, ..logon("CLIENT1") });
    let [LogonAccepted(_), ExecutionReport(fill), Synchronized(synchronized), _] = &answers[..] else {
        panic!("{answers:?}")
    };
    assert!(
        fill.kind == ExecutionKind::Filled
            && synchronized.complete
            && logout_text(&answers).contains("used up")
    );
    peer.ask(&mut harness, &Logout::default());

    let last_report = synchronized.last_report;
    let (peer, answers) = Peer::connect(&mut harness, 1, &Logon { last_report, ..logon("CLIENT1") });
    let [LogonAccepted(_), Synchronized(synchronized)] = &answers[..] else { panic!("{answers:?}") };
    assert_eq!(synchronized.last_report, 2);
    assert_eq!(executions(peer.ask(&mut harness, &order("next", Side::Buy, 1, 100)))[0].report, 3);
}
