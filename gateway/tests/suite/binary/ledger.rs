//! Batches of operations on the ledger.

use super::{Peer, logon, reject, start, start_with};
use crate::harness::{Harness, HarnessConfig};
use crate::ledger_ids::{FollowedIndex, follow};
use exchange_messages::batch::{MAX_OPERATIONS_LEN, RefusalDetail};
use exchange_messages::event::RejectReason;
use exchange_messages::terms::HoldAction;
use exchange_messages::{CurrencyId, ExchangeEvent, Money};
use sbe::GatewayMessage::{HoldEnded, LedgerResults};
use sbe::ledger::{LedgerBatch, LedgerResult, Leg, Operation, OperationKind, Outcome};
use sbe::session::{Logon, RejectCode};
use wire::Nanos;

const USD: CurrencyId = CurrencyId(1);

fn transfer(id: &str, from: &str, to: &str, amount: i128) -> Operation {
    Operation::transfer(id, from, to, Money(amount), USD)
}

#[track_caller]
fn execute(harness: &mut Harness, peer: Peer, operations: Vec<Operation>) -> Vec<LedgerResult> {
    let results = |message| match message {
        LedgerResults(message) if message.token == 7 => message.results,
        other => panic!("{other:?}"),
    };
    peer.ask(harness, &LedgerBatch { token: 7, operations }).into_iter().flat_map(results).collect()
}

/// Alice belongs to the client and has 1,000 units.
fn with_alice() -> (Harness, Peer) {
    let mut harness = start();
    let (peer, _) = Peer::log_on(&mut harness, 0, "CLIENT1");
    let results = execute(
        &mut harness,
        peer,
        vec![Operation::open("open", "alice"), transfer("fund", "11", "alice", 1_000)],
    );
    assert_eq!((results[1].to_account, results[1].to_available), (results[0].account, Money(1_000)));
    (harness, peer)
}

#[test]
fn each_operation_has_its_result_and_no_balance_of_others() {
    let (mut harness, peer) = with_alice();
    let legs = [("alice", -30), ("11", 10), ("21", 20)]
        .map(|(account, amount)| Leg { leg_amount: Money(amount), leg_account: account.into() });
    let operations = vec![
        transfer("a", "alice", "21", 100),
        transfer("a", "alice", "21", 100),
        Operation { linked: true, ..transfer("b", "alice", "21", 1) },
        transfer("c", "alice", "21", 5_000),
        Operation { kind: OperationKind::Hold, ..transfer("hold", "alice", "21", 200) },
        Operation { target: "hold".into(), amount: Money(50), ..Operation::new(OperationKind::Post, "post") },
        Operation { legs: legs.into(), currency: USD, ..Operation::new(OperationKind::Legs, "legs") },
    ];
    let results = execute(&mut harness, peer, operations);
    let shown = |result: &LedgerResult| {
        (result.number, result.outcome, result.amount.0, result.has_balance.then_some(result.available.0))
    };
    let (done, rejected) = (Outcome::Done, Outcome::Rejected);
    let expected = [
        (1, done, 100, Some(900)),
        (2, Outcome::Repeated, 100, None),
        (3, rejected, 0, None),
        (4, rejected, 0, None),
        (5, done, 200, Some(700)),
        (6, done, 50, Some(850)),
        (7, done, -30, Some(820)),
        (7, done, 10, Some(100_000_000 - 990)),
        (7, done, 20, None),
    ];
    assert_eq!(results.iter().map(shown).collect::<Vec<_>>(), expected);
    assert_eq!(
        (results[2].detail, results[3].reason),
        (Some(RefusalDetail::LinkedFailed), Some(RejectReason::InsufficientFunds))
    );
    assert!(results.iter().all(|result| (result.has_to_balance, result.to_available) == (false, Money(0))));
    assert_eq!(results[8].available, Money(0));
}

#[test]
fn a_transfer_is_the_same_request_in_both_protocols() {
    let (mut harness, peer) = with_alice();
    assert_eq!(
        execute(&mut harness, peer, vec![Operation { code: 7, ..transfer("t", "alice", "21", 100) }])[0]
            .outcome,
        Outcome::Done
    );
    harness.log_on([1]);
    harness.send(1, "UT", "5001=t|5003=alice|5004=21|5005=0.01|15=USD|5009=7");
    harness.settle();
    harness.expect_message(1, "35=UX|5001=t|5015=1");
}

#[test]
fn the_end_of_a_hold_is_reported() {
    let (mut harness, peer) = with_alice();
    execute(
        &mut harness,
        peer,
        vec![Operation {
            kind: OperationKind::Hold,
            timeout_seconds: 1,
            ..transfer("hold", "alice", "21", 200)
        }],
    );
    harness.run_seconds(2);
    harness.log_on([1]);
    let [HoldEnded(ended)] = &peer.receive(&mut harness)[..] else { panic!() };
    assert_eq!(
        (ended.operation_id.to_string().as_str(), ended.action, ended.released),
        ("hold", HoldAction::Expire, Money(200))
    );
}

#[test]
fn the_results_of_a_compact_event_are_sent_again_by_another_gateway_but_not_over_fix() {
    let (mut harness, _) = with_alice();
    let (peer, last_report) = Peer::log_on(&mut harness, 1, "CLIENT2");
    let operations = (0..60).map(|at| transfer(&format!("t{at}"), "alice", "21", 1)).collect();
    let results = execute(&mut harness, peer, operations);
    assert!(
        results.iter().map(|result| (result.number, result.available.0)).eq((1..=60).zip((0..1_000).rev()))
    );
    assert!(
        results.iter().all(|result| (result.event, result.position) == (results[0].event, results[0].event))
    );

    let (peer, answers) = Peer::connect(&mut harness, 0, &Logon { last_report, ..logon("CLIENT2") });
    let again = |message| if let LedgerResults(message) = message { message.results } else { Vec::new() };
    assert_eq!(answers.into_iter().flat_map(again).collect::<Vec<_>>(), results);

    // The connection breaks before the next results, and the session continues over FIX.
    let operations = vec![transfer("a", "alice", "21", 1), transfer("b", "alice", "21", 1)];
    peer.send(&mut harness, &LedgerBatch { token: 8, operations });
    harness.break_connection(peer.0);
    harness.settle();
    assert_eq!(harness.events().filter_map(|event| event.compact_transfers()).last().unwrap().count(), 2);
    harness.log_on([1]);
    harness.send(1, "D", "11=after|55=ABC|54=1|40=2|44=1.00|38=10");
    harness.settle();
    harness.expect_message(1, "150=0|11=after");
}

#[test]
fn every_id_of_a_compact_event_stays_used_after_the_engine_has_forgotten_it() {
    let index = FollowedIndex::default();
    let mut ids = index.open();
    let engine = ::exchange::Limits { resting_orders: 64, names: 128, ..Default::default() };
    let mut harness =
        start_with(HarnessConfig { followed_ids: Some(index), engine, ..HarnessConfig::default() });
    let (peer, _) = Peer::log_on(&mut harness, 0, "CLIENT1");
    let mut send = |round: u32| {
        follow(&mut ids, &harness);
        let operations = (0..50).map(|at| transfer(&format!("t{round}-{at}"), "11", "21", 1)).collect();
        execute(&mut harness, peer, operations)
            .iter()
            .map(|result| (result.outcome, result.amount.0))
            .collect::<Vec<_>>()
    };
    (0..6).for_each(|round| assert_eq!(send(round), [(Outcome::Done, 1); 50]));
    assert_eq!(send(0), [(Outcome::Repeated, 1); 50]);
}

#[test]
fn a_batch_is_accepted_exactly_if_the_lengths_that_clients_compute_fit() {
    let (mut harness, peer) = with_alice();
    let detailed = |at: usize| Operation {
        // With this code, a date needs no right.
        code: exchange_messages::batch::PAYMENT_CODE,
        value_date: Nanos(5),
        metadata: [b'x'; 500][..].into(),
        ..transfer(&at.to_string(), "alice", "21", 1)
    };
    let mut operations: Vec<_> = (0..12).map(detailed).collect();
    let room = MAX_OPERATIONS_LEN - operations.iter().map(Operation::log_len).sum::<usize>();
    operations[0].metadata = vec![b'x'; 500 + room + 1][..].into();
    let answers = peer.ask(&mut harness, &LedgerBatch { token: 7, operations: operations.clone() });
    assert!(
        reject(&answers).code == RejectCode::TooLong && reject(&answers).text.ends_with(b"split it"),
        "{answers:?}"
    );
    operations[0].metadata = vec![b'x'; 500 + room][..].into();
    assert!(
        execute(&mut harness, peer, operations).iter().map(|result| result.outcome).eq([Outcome::Done; 12])
    );
}

#[test]
fn a_field_that_its_kind_does_not_use_refuses_the_batch() {
    let (mut harness, peer) = with_alice();
    let operations = vec![
        transfer("a", "alice", "21", 1),
        Operation { timeout_seconds: 5, ..transfer("b", "alice", "21", 1) },
    ];
    let answers = peer.ask(&mut harness, &LedgerBatch { token: 7, operations });
    assert_eq!(
        reject(&answers).text.to_string(),
        "operation 2: timeoutSeconds is not allowed with the kind Transfer"
    );
}
