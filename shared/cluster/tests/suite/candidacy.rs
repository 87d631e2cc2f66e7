//! How a sequencer collects promises, fetches the best log and begins its epoch.

use crate::support::{voter, voters};
use cluster::candidacy::CandidateTimeouts;
use cluster::{Candidacy, CandidateAction, Electorate, Grant, PrepareResponse, Quorum, Voter};
use wire::command::{AdoptedHistory, CommitStart};
use wire::{Chain, Epoch, Incarnation, Nanos, NodeId, Position, Seq};

const PATIENCE: CandidateTimeouts =
    CandidateTimeouts { retry: Nanos(100), linger: Nanos(0), fetch: Nanos(50) };

fn position(epoch: u32, seq: u64) -> Position {
    Position { epoch: Epoch(epoch), seq: Seq(seq), chain: Chain(seq * 1_000 + u64::from(epoch)) }
}

fn grant(quorum: Quorum) -> Grant {
    Grant {
        epoch: Epoch(9),
        sequencer: NodeId(1),
        nonce: 90,
        loggers: voters(&[4, 7, 8]),
        quorum,
        opening: CommitStart::AtStart,
        adopted: AdoptedHistory::Whole,
        started: true,
    }
}

fn candidate(committed: Position, timeouts: CandidateTimeouts) -> Candidacy {
    Candidacy::new(grant(Quorum::Majority(voters(&[4, 7, 8]))), committed, timeouts, Nanos(0))
}

fn response(member: Voter, last: Position) -> PrepareResponse {
    PrepareResponse { epoch: Epoch(9), nonce: 90, member, last }
}

/// All actions that the candidate requests now.
fn actions(candidacy: &mut Candidacy, now: u64) -> Vec<CandidateAction> {
    std::iter::from_fn(|| candidacy.poll(Nanos(now))).collect()
}

#[test]
fn a_candidate_repeats_its_request_until_a_majority_has_promised() {
    let mut candidacy = candidate(Position::GENESIS, PATIENCE);
    assert_eq!(actions(&mut candidacy, 0), [CandidateAction::RequestPromises]);
    assert_eq!(actions(&mut candidacy, 99), []);
    candidacy.handle_response(Nanos(99), &response(voter(4), Position::GENESIS));
    assert_eq!(actions(&mut candidacy, 100), [CandidateAction::RequestPromises]);
    candidacy.handle_response(Nanos(101), &response(voter(4), Position::GENESIS));
    assert_eq!(actions(&mut candidacy, 101), [], "two promises of one logger are no majority");
    candidacy.handle_response(Nanos(102), &response(voter(7), Position::GENESIS));
    assert_eq!(actions(&mut candidacy, 102), [CandidateAction::BeginEpoch { parent: Position::GENESIS }]);
    assert_eq!((actions(&mut candidacy, 900), candidacy.next_deadline()), (vec![], None));
}

#[test]
fn a_candidate_with_a_quorum_waits_for_the_other_promises_only_until_they_come_or_its_time_is_over() {
    let begin = [CandidateAction::BeginEpoch { parent: Position::GENESIS }];
    let mut candidacy = candidate(Position::GENESIS, CandidateTimeouts { linger: Nanos(20), ..PATIENCE });
    actions(&mut candidacy, 0);
    candidacy.handle_response(Nanos(1), &response(voter(4), Position::GENESIS));
    candidacy.handle_response(Nanos(2), &response(voter(7), Position::GENESIS));
    assert_eq!((actions(&mut candidacy, 3), candidacy.next_deadline()), (vec![], Some(Nanos(22))));
    assert_eq!(actions(&mut candidacy.clone(), 22), begin);
    candidacy.handle_response(Nanos(4), &response(voter(8), Position::GENESIS));
    assert_eq!(actions(&mut candidacy, 4), begin);
}

#[test]
fn promises_for_another_epoch_or_process_or_of_another_incarnation_do_not_count() {
    let mut candidacy = candidate(Position::GENESIS, PATIENCE);
    actions(&mut candidacy, 0);
    candidacy.handle_response(Nanos(1), &response(voter(4), Position::GENESIS));
    let strangers = [
        PrepareResponse { epoch: Epoch(8), ..response(voter(7), Position::GENESIS) },
        PrepareResponse { nonce: 91, ..response(voter(7), Position::GENESIS) },
        response(Voter { node: NodeId(7), incarnation: Incarnation(2) }, Position::GENESIS),
        response(voter(5), Position::GENESIS),
    ];
    for stranger in strangers {
        candidacy.handle_response(Nanos(2), &stranger);
        assert_eq!(actions(&mut candidacy, 2), [], "{stranger:?}");
    }
}

#[test]
fn a_log_of_a_higher_epoch_is_preferred_to_a_longer_one() {
    let mut candidacy = candidate(position(1, 3), PATIENCE);
    actions(&mut candidacy, 0);
    candidacy.handle_response(Nanos(1), &response(voter(4), position(2, 90)));
    candidacy.handle_response(Nanos(1), &response(voter(8), position(3, 20)));
    let fetch = CandidateAction::FetchLog { holder: NodeId(8), after: position(1, 3), upto: position(3, 20) };
    assert_eq!(actions(&mut candidacy, 1), [fetch]);
    candidacy.handle_fetched(Nanos(2), position(3, 11));
    assert_eq!(actions(&mut candidacy, 2), []);
    candidacy.handle_fetched(Nanos(3), position(3, 20));
    assert_eq!(actions(&mut candidacy, 3), [CandidateAction::BeginEpoch { parent: position(3, 20) }]);
}

#[test]
fn the_best_log_may_be_that_of_a_logger_without_a_vote() {
    let engine = Voter { node: NodeId(2), incarnation: Incarnation(0) };
    let mut candidacy = candidate(position(1, 3), CandidateTimeouts { linger: Nanos(20), ..PATIENCE });
    actions(&mut candidacy, 0);
    candidacy.handle_response(Nanos(1), &response(engine, position(1, 9)));
    candidacy.handle_response(Nanos(2), &response(voter(4), position(1, 5)));
    assert_eq!(actions(&mut candidacy, 2), []);
    candidacy.handle_response(Nanos(3), &response(voter(7), position(1, 6)));
    assert_eq!(actions(&mut candidacy, 3), [], "it waits for further promises");
    let fetch = CandidateAction::FetchLog { holder: NodeId(2), after: position(1, 3), upto: position(1, 9) };
    assert_eq!(actions(&mut candidacy, 23), [fetch]);
}

#[test]
fn if_the_holder_of_the_best_log_fails_its_promise_and_frames_are_discarded() {
    let mut candidacy = candidate(position(1, 3), PATIENCE);
    actions(&mut candidacy, 0);
    candidacy.handle_response(Nanos(1), &response(voter(4), position(1, 5)));
    candidacy.handle_response(Nanos(1), &response(voter(7), position(2, 30)));
    actions(&mut candidacy, 1);
    candidacy.handle_fetched(Nanos(10), position(2, 17));
    assert_eq!(actions(&mut candidacy, 59), []);
    assert_eq!(actions(&mut candidacy, 60), [CandidateAction::RequestPromises], "one response is left");
    candidacy.handle_response(Nanos(61), &response(voter(8), position(1, 6)));
    let fetch = CandidateAction::FetchLog { holder: NodeId(8), after: position(1, 3), upto: position(1, 6) };
    assert_eq!(actions(&mut candidacy, 61), [fetch]);
}

#[test]
fn a_cold_start_needs_promises_of_all_loggers() {
    let all = Quorum::All(voters(&[4, 7, 8]));
    let mut candidacy = Candidacy::new(grant(all), Position::GENESIS, PATIENCE, Nanos(0));
    actions(&mut candidacy, 0);
    candidacy.handle_response(Nanos(1), &response(voter(4), position(1, 5)));
    candidacy.handle_response(Nanos(1), &response(voter(7), position(1, 4)));
    assert_eq!(actions(&mut candidacy, 1), []);
    candidacy.handle_response(Nanos(2), &response(voter(8), position(1, 2)));
    let fetch =
        CandidateAction::FetchLog { holder: NodeId(4), after: Position::GENESIS, upto: position(1, 5) };
    assert_eq!(actions(&mut candidacy, 2), [fetch]);
}

#[test]
#[should_panic(expected = "before the committed")]
fn a_quorum_without_a_committed_frame_stops_the_candidate() {
    let mut candidacy = candidate(position(1, 30), PATIENCE);
    candidacy.handle_response(Nanos(1), &response(voter(4), position(1, 5)));
    candidacy.handle_response(Nanos(1), &response(voter(7), position(1, 6)));
    actions(&mut candidacy, 1);
}

#[test]
fn an_electorate_has_the_latest_incarnation_of_a_logger() {
    let later = Voter { node: NodeId(7), incarnation: Incarnation(3) };
    let electorate = Electorate::new([later, voter(7), voter(4)]);
    assert_eq!(electorate.iter().collect::<Vec<_>>(), [voter(4), later]);
    assert_eq!((electorate.majority(), electorate.contains(voter(7))), (2, false));
    assert_eq!(Electorate::default().majority(), 1);
}
