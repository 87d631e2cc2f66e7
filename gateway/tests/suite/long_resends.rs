//! A client that asks for more than the outbox holds gets every report from the log, or is told which ones
//! are gone.

use crate::harness::{Harness, HarnessConfig};
use crate::message::FixMessage;
use crate::poss_dup::end_day;
use crate::session_days::with_daily_reset;
use exchange_messages::EventKind;
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use wire::SessionId;

/// The fills of one sale.
const FILLS: usize = 250;

/// Client 0 has a large order that trades one share at a time.
fn with_iceberg(mut harness: Harness) -> Harness {
    harness.log_on([0, 1]);
    harness.send(0, "D", "11=iceberg|55=ABC|54=1|38=50000|40=2|44=1.00|111=1");
    harness.settle();
    harness.expect_message(0, "150=0");
    harness
}

fn two_gateways() -> Harness {
    with_iceberg(Harness::with(HarnessConfig { gateways: 2, ..HarnessConfig::default() }))
}

fn sell(harness: &mut Harness, sales: std::ops::Range<usize>) {
    for sale in sales {
        harness.order(1, &format!("s{sale}"), 2, FILLS as u64, "1.00");
        harness.settle();
    }
}

fn reconnect(harness: &mut Harness, gateway: usize) {
    harness.disconnect(0);
    harness.settle();
    harness.connect(0, gateway);
}

/// The first pass of a recall sends nothing, so `settle` alone would return too early.
fn finish_resend(harness: &mut Harness) {
    harness.run_steps(200);
    harness.settle();
}

fn received(harness: &Harness, fields: &str, tag: u32) -> Vec<String> {
    let messages = harness.received(0).iter().filter(|message| message.has(fields));
    messages.map(|message| message.get(tag).to_owned()).collect()
}

/// Checks that client 0 has received the log's fills except the first `removed`, once each and in order.
fn assert_has_fills(harness: &Harness, removed: usize) {
    let headers = harness.events().map(|event| *event.header());
    let fills = headers.filter(|it| it.recipient() == SessionId(1) && it.kind == EventKind::Filled as u8);
    let logged: Vec<_> = fills.skip(removed).map(|header| { header.outbound }.0.to_string()).collect();
    let received = received(harness, "150=F", 17);
    assert!(logged.len() >= FILLS && received == logged, "{} of {} fills", received.len(), logged.len());
}

#[test]
fn every_fill_and_rejection_is_resent_by_any_gateway() {
    for (gateway, dies) in [(0, false), (1, false), (1, true)] {
        let mut harness = two_gateways();
        harness.stop_reading(0);
        let rejected: Vec<_> = (0..17).map(|round| format!("wrong{round}")).collect();
        for (round, id) in rejected.iter().enumerate() {
            harness.send(0, "D", &format!("11={id}|55=NONE|54=1|38=1|40=2|44=1.00"));
            sell(&mut harness, 4 * round..4 * round + 4);
        }
        harness.run_seconds(1);
        if dies {
            harness.take_snapshot();
            harness.restart(0, false);
        }
        reconnect(&mut harness, gateway);
        finish_resend(&mut harness);
        assert_has_fills(&harness, 0);
        assert_eq!(received(&harness, "150=8", 11), rejected);
        assert_eq!(received(&harness, "35=B", 58), [""; 0]);
    }
}

#[test]
fn a_resend_that_is_interrupted_again_and_again_while_trading_continues_loses_nothing() {
    let mut harness = two_gateways();
    harness.stop_reading(0);
    sell(&mut harness, 0..24);
    for (round, gateway) in [0, 0, 1, 1, 0].into_iter().enumerate() {
        reconnect(&mut harness, gateway);
        let before = harness.received(0).len();
        for _ in 0..1_000 {
            harness.run_steps(usize::from(harness.received(0).len() < before + 1_100));
        }
        harness.stop_reading(0);
        sell(&mut harness, 100 + round..101 + round);
    }
    assert!((5_000..7_000).contains(&harness.received(0).len()), "{}", harness.received(0).len());
    reconnect(&mut harness, 0);
    finish_resend(&mut harness);
    assert_has_fills(&harness, 0);
}

#[test]
fn a_news_message_names_the_numbers_that_retention_has_removed() {
    for gateway in [0, 1] {
        let mut harness = two_gateways();
        harness.stop_reading(0);
        sell(&mut harness, 0..8);
        let last_removed = harness.take_messages(0).last().unwrap().get(34).to_owned();
        harness.remove_events();
        sell(&mut harness, 8..28);
        reconnect(&mut harness, gateway);
        finish_resend(&mut harness);
        assert_has_fills(&harness, 8 * FILLS);
        let news = received(&harness, "35=B", 58);
        let range = format!("MsgSeqNum(34) 3 to {last_removed};");
        assert!(matches!(&news[..], [text] if text.contains(&range)), "{range} {news:?}");
    }
}

#[test]
fn a_news_message_replaces_reports_that_were_removed_while_the_client_was_away() {
    let mut harness = two_gateways();
    harness.disconnect(0);
    harness.settle();
    sell(&mut harness, 0..1);
    harness.remove_events();
    sell(&mut harness, 1..2);
    reconnect(&mut harness, 1);
    finish_resend(&mut harness);
    assert_has_fills(&harness, FILLS);
    let news = received(&harness, "35=B", 58);
    assert!(matches!(&news[..], [text] if text.contains("due after MsgSeqNum(34) 3;")), "{news:?}");
}

#[test]
fn after_a_reset_only_reports_that_had_one_of_the_new_numbers_are_resent() {
    let mut harness = with_iceberg(with_daily_reset());
    sell(&mut harness, 0..1);
    // The client confirms these fills, so that the reset does not repeat them.
    harness.run_seconds(2);
    harness.log_out(0);
    harness.settle();
    // This fill happens yesterday, but is first sent today.
    harness.order(1, "late", 2, 1, "1.00");
    harness.settle();
    end_day(&mut harness);
    harness.begin_client_day(0);
    harness.connect(0, 0);
    harness.stop_reading(0);
    harness.settle();
    reconnect(&mut harness, 1);
    finish_resend(&mut harness);
    assert_has_fills(&harness, 0);
    let resent = harness.take_messages(0).into_iter().filter(|message| message.has("150=F"));
    assert_eq!(resent.count(), 1);
}

/// QuickFIX takes a Logout or a Reject for its next expected message, whatever its MsgSeqNum. If one of them
/// overtook a resend, QuickFIX would never ask for the report that has the expected number.
#[test]
fn no_session_message_that_interrupts_a_resend_hides_a_fill() {
    let interruptions: [fn(&mut Harness); 7] = [
        |harness| harness.send_test_request(0),
        // Both sides send heartbeats and test requests.
        |harness| harness.run_seconds(40),
        // The gateway answers these two with a Reject.
        |harness| harness.send(0, "D", "11=a|55=ABC|54=1|38=one|40=1"),
        |harness| harness.send(0, "ZZ", "58=an unknown type"),
        |harness| harness.log_out(0),
        |harness| harness.exceed_send_buffer(0),
        |harness| harness.shut_down(0),
    ];
    for seed in 0..3 * interruptions.len() {
        let mut random = SmallRng::seed_from_u64(seed as u64);
        let mut harness = two_gateways();
        harness.stop_reading(0);
        sell(&mut harness, 0..random.random_range(3..7));
        reconnect(&mut harness, 0);
        let connection = harness.connection_of(0);
        for _ in 0..1_000 {
            harness.run_steps(usize::from(!harness.is_logged_on(0)));
        }
        harness.block_sending(0, true);
        harness.run_steps(random.random_range(0..8));
        interruptions[seed % interruptions.len()](&mut harness);
        harness.run_steps(random.random_range(1..8));
        if harness.is_connected(0) {
            harness.block_sending(0, false);
        }
        harness.run_seconds(3);
        let written = harness.messages_on(connection);
        let last_resent = written.iter().rposition(|message| message.has("43=Y|150=F")).unwrap_or(0);
        let overtakes =
            |message: &&FixMessage| (message.has("35=5") || message.has("35=3")) && !message.has("43=Y");
        assert_eq!(
            written[..last_resent].iter().find(overtakes).map(ToString::to_string),
            None,
            "seed {seed}"
        );
        let all = harness
            .events()
            .filter(|it| {
                it.header().recipient() == SessionId(1) && it.header().kind == EventKind::Filled as u8
            })
            .count();
        if written.iter().any(|message| message.has("35=5")) {
            assert_eq!(
                received(&harness, "150=F", 17).len(),
                all,
                "seed {seed}: a Logout follows the whole resend"
            );
        }
        if !harness.is_connected(0) {
            harness.connect(0, 1);
        }
        finish_resend(&mut harness);
        assert_has_fills(&harness, 0);
    }
}
