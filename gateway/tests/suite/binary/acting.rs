//! A trusted session that acts for API keys.

use super::{Peer, executions, logon, logout_text, order, reject, start_with};
use crate::exchange::{BACKPRESSURE, act};
use crate::harness::{Harness, HarnessConfig};
use exchange_config::SessionLimits;
use exchange_messages::ParticipantId;
use exchange_messages::batch::RefusalDetail;
use exchange_messages::command::{CreateKey, TrustSession};
use exchange_messages::event::RejectReason;
use exchange_messages::keys::{KeyId, Scopes, TokenHash, token_proof};
use exchange_messages::terms::Side;
use sbe::GatewayMessage::{self, LedgerResults};
use sbe::ledger::{LedgerBatch, Operation};
use sbe::orders::{ExecutionKind, NewOrder};
use sbe::session::{Logon, RejectCode};
use wire::{Nanos, SessionId};

/// Of the first and the second participant.
const KEYS: [SessionId; 2] = [SessionId::FIRST_KEY, SessionId(SessionId::FIRST_KEY.0 + 1)];

fn trusted_logon(last_report: u64) -> Logon {
    Logon { last_report, token_proof: token_proof(b"web"), ..logon("CLIENT1") }
}

fn bid(id: &str, key: SessionId) -> NewOrder {
    NewOrder { on_behalf_of: key, ..order(id, Side::Buy, 1, 100) }
}

/// `CLIENT1` is trusted, and logged on at the first gateway.
fn start(config: HarnessConfig) -> (Harness, Peer) {
    let mut harness = start_with(config);
    for number in 1..=2 {
        let (participant, token) = (ParticipantId(number), TokenHash::of_token(&number.to_le_bytes()));
        let key = CreateKey {
            participant,
            scopes: Scopes::ALL,
            reserved: [0; 3],
            expires: Nanos(0),
            token,
            act: act(),
        };
        harness.core.submit_extra(harness.now, &key);
    }
    let trust = TrustSession {
        session: SessionId(1),
        reserved: [0; 4],
        token: TokenHash::of_token(b"web"),
        act: act(),
    };
    harness.core.submit_extra(harness.now, &trust);
    harness.settle();
    let (peer, _) = Peer::connect(&mut harness, 0, &trusted_logon(0));
    (harness, peer)
}

#[test]
fn answers_for_keys_reach_the_trusted_session_also_after_a_lost_connection() {
    let (mut harness, peer) = start(HarnessConfig::default());
    let first = executions(peer.ask(&mut harness, &bid("a", KEYS[0])));
    assert_eq!(
        (first[0].kind, first[0].on_behalf_of, first[0].account.0),
        (ExecutionKind::Accepted, KEYS[0], 11)
    );
    peer.ask(&mut harness, &bid("a", KEYS[1]));
    harness.break_connection(peer.0);
    harness.settle();

    let without_token = Logon { last_report: first[0].report, ..logon("CLIENT1") };
    let (_, answers) = Peer::connect(&mut harness, 1, &without_token);
    assert!(answers.len() == 1 && logout_text(&answers).contains("lockstep trust"), "{answers:?}");
    let (_, answers) = Peer::connect(&mut harness, 1, &trusted_logon(first[0].report));
    let [_, GatewayMessage::ExecutionReport(missed), _] = &answers[..] else { panic!("{answers:?}") };
    assert_eq!((missed.on_behalf_of, missed.account.0), (KEYS[1], 21));
}

#[test]
fn a_gateway_that_begins_with_a_snapshot_knows_keys_and_trust() {
    let (mut harness, _) = start(HarnessConfig::default());
    harness.take_snapshot();
    harness.restart(1, false);
    harness.settle();
    assert!(logout_text(&Peer::connect(&mut harness, 1, &logon("CLIENT1")).1).contains("lockstep trust"));
    let (peer, _) = Peer::connect(&mut harness, 1, &trusted_logon(0));
    assert_eq!(executions(peer.ask(&mut harness, &bid("a", KEYS[1])))[0].account.0, 21);
}

#[test]
fn quotas_count_by_participant_and_others_cannot_use_them_up() {
    let limits = SessionLimits { rate: 3, hard_rate: 5, in_flight: 100 };
    let (mut harness, peer) = start(HarnessConfig { limits, ..HarnessConfig::default() });
    let (stranger, _) = Peer::log_on(&mut harness, 0, "CLIENT3");
    for id in ["x", "y"] {
        let answers = stranger.ask(&mut harness, &bid(id, KEYS[0]));
        let [GatewayMessage::RequestRejected(rejected)] = &answers[..] else { panic!("{answers:?}") };
        assert_eq!(rejected.reason, RejectReason::NotPermitted);
    }
    ["a", "b", "c"].into_iter().for_each(|id| peer.send(&mut harness, &bid(id, KEYS[0])));
    peer.send(&mut harness, &bid("d", KEYS[0]));
    let open = |name: &str, key| Operation { on_behalf_of: key, ..Operation::open(name, name) };
    peer.send(
        &mut harness,
        &LedgerBatch { token: 1, operations: vec![open("one", KEYS[0]), open("two", KEYS[1])] },
    );
    peer.send(&mut harness, &bid("a", KEYS[1]));
    let mut answers = peer.receive(&mut harness);
    assert_eq!(reject(&[answers.remove(0)]).code, RejectCode::Busy);
    let LedgerResults(batch) = answers.remove(3) else { panic!("{answers:?}") };
    let details: Vec<_> =
        batch.results.iter().map(|result| (result.reason.is_some(), result.detail)).collect();
    assert_eq!(details, [(true, Some(RefusalDetail::OverQuota)), (false, None)]);
    let owners: Vec<_> = executions(answers).iter().map(|report| report.on_behalf_of).collect();
    assert_eq!(owners, [KEYS[0], KEYS[0], KEYS[0], KEYS[1]], "the session's own hard limit does not count");
}

#[test]
fn each_customer_has_its_own_share_of_a_full_window() {
    let backpressure = gateway::BackpressureLimits { max_unanswered: 10, ..BACKPRESSURE };
    let (mut harness, peer) = start(HarnessConfig { backpressure, ..HarnessConfig::default() });
    (0..11).for_each(|n| peer.send(&mut harness, &bid(&format!("n{n}"), KEYS[0])));
    let open = |name: &str, key| Operation { on_behalf_of: key, ..Operation::open(name, name) };
    let batch = LedgerBatch { token: 1, operations: vec![open("one", KEYS[0]), open("two", KEYS[1])] };
    peer.send(&mut harness, &batch);
    peer.send(&mut harness, &bid("a", KEYS[1]));
    let mut answers = peer.receive(&mut harness);
    assert_eq!(reject(&[answers.remove(0)]).code, RejectCode::Busy);
    let LedgerResults(batch) = answers.remove(10) else { panic!("{answers:?}") };
    let details: Vec<_> = batch.results.iter().map(|result| result.detail).collect();
    assert_eq!(details, [Some(RefusalDetail::OverQuota), None]);
    let last = executions(answers).pop().unwrap();
    assert_eq!((last.kind, last.on_behalf_of), (ExecutionKind::Accepted, KEYS[1]));
}
