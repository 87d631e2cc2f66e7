//! Explorations within small bounds: exhaustive, without a violation, and covering the cases that could lead
//! to one.
//!
//! `cargo test -p model -- --nocapture` prints the number of states. Larger bounds: `cargo run --release -p
//! model -- --help`.

#![expect(clippy::print_stdout, reason = "the figures are what one runs it for")]

use model::properties::CoveragePoint;
use model::{Bounds, check};

/// More steps than any of these models has.
const MAX_STEPS: usize = 20_000_000;

#[track_caller]
fn explore(bounds: Bounds, wanted: &[CoveragePoint]) {
    let outcome = check(bounds.validated().expect("valid bounds"), MAX_STEPS, 1);
    println!("{outcome}");
    assert_eq!(outcome.violation, None, "{outcome}");
    assert!(!outcome.cut, "not exhaustive: {outcome}");
    assert_eq!(outcome.uncovered(wanted), [], "the bounds are too small for these cases");
}

/// The cases of a view change.
const VIEW_CHANGE: &[CoveragePoint] = &[
    CoveragePoint::TailDropped,
    CoveragePoint::TailAdopted,
    CoveragePoint::Truncation,
    CoveragePoint::Rewind,
    CoveragePoint::SkippedEpoch,
    CoveragePoint::ReleasedIn1,
    CoveragePoint::ReleasedIn2,
    CoveragePoint::ReleasedIn3,
    CoveragePoint::DeposedLeaderAppended,
];

#[test]
fn three_epochs_with_two_commands_and_a_restart_of_a_logger() {
    let wanted = [VIEW_CHANGE, &[CoveragePoint::Restarted, CoveragePoint::CrashedInTruncation]].concat();
    explore(Bounds { commands: 2, crashes: 1, ..Bounds::default() }, &wanted);
}

#[test]
fn three_epochs_with_three_commands() {
    explore(Bounds { commands: 3, ..Bounds::default() }, VIEW_CHANGE);
}

#[test]
fn two_epochs_from_the_first_grant_on_with_cold_starts() {
    let wanted = [
        CoveragePoint::TailDropped,
        CoveragePoint::TailAdopted,
        CoveragePoint::Truncation,
        CoveragePoint::ReleasedIn1,
        CoveragePoint::ReleasedIn2,
    ];
    explore(
        Bounds { epochs: 2, commands: 2, from_nothing: true, recold: true, ..Bounds::default() },
        &wanted,
    );
}

#[test]
fn a_follower_that_receives_messages_late_releases_the_same_frames() {
    let wanted = [
        CoveragePoint::ObserverVoided,
        CoveragePoint::ObserverReleased,
        CoveragePoint::ObserverReceivedOtherEpoch,
    ];
    explore(Bounds { observer: true, ..Bounds::default() }, &[VIEW_CHANGE, &wanted].concat());
}

#[test]
fn a_candidate_gives_up_a_holder_that_times_out() {
    let wanted =
        [CoveragePoint::HolderSilent, CoveragePoint::HolderSilentHalfway, CoveragePoint::BegunAfterSilence];
    let bounds = Bounds { silences: 1, piecemeal: true, fresh: true, ..Bounds::default() };
    explore(bounds, &[VIEW_CHANGE, &wanted].concat());
}

#[test]
fn a_logger_that_lost_its_disk_returns_as_another_voter() {
    let wanted = [
        CoveragePoint::LearnerPromoted,
        CoveragePoint::LearnerStarted,
        CoveragePoint::Truncation,
        CoveragePoint::ReleasedIn3,
    ];
    explore(Bounds { commands: 0, losses: 1, ..Bounds::default() }, &wanted);
}

#[test]
fn three_voters_become_two_and_one_whatever_the_others_hold() {
    let wanted =
        [CoveragePoint::StartedWithFewerVoters, CoveragePoint::LearnerPromoted, CoveragePoint::ReleasedIn3];
    explore(Bounds { commands: 0, removals: 2, ..Bounds::default() }, &wanted);
}

#[test]
fn a_reserved_epoch_may_start_at_any_time_beside_cold_grants() {
    let wanted = [CoveragePoint::ReleasedBeforeActivation, CoveragePoint::ReservedBegunLate];
    explore(Bounds { reserved: true, recold: true, ..Bounds::default() }, &[VIEW_CHANGE, &wanted].concat());
}

#[test]
fn a_reserved_epoch_may_start_while_a_lost_disk_changes_the_voters() {
    let wanted = [
        CoveragePoint::ReleasedBeforeActivation,
        CoveragePoint::ActivatedBeforeChange,
        CoveragePoint::LearnerStarted,
    ];
    explore(Bounds { reserved: true, commands: 0, losses: 1, ..Bounds::default() }, &wanted);
}

#[test]
fn a_candidate_keeps_the_frames_that_continue_the_adopted_log() {
    explore(Bounds { tails: true, ..Bounds::default() }, &[VIEW_CHANGE, &[CoveragePoint::TailKept]].concat());
}

#[test]
fn every_logger_repairs_damage_at_once() {
    let wanted =
        [CoveragePoint::RepairedBesideDamage, CoveragePoint::TailDropped, CoveragePoint::ReleasedIn2];
    explore(Bounds { epochs: 2, damages: 3, ..Bounds::default() }, &wanted);
}

#[test]
fn a_logger_that_cannot_repair_its_log_returns_as_another_voter() {
    let wanted = [CoveragePoint::DamageGivenUp, CoveragePoint::LearnerPromoted, CoveragePoint::ReleasedIn2];
    explore(Bounds { epochs: 2, damages: 1, losses: 1, ..Bounds::default() }, &wanted);
}

#[test]
fn the_numbers_of_loggers_make_no_difference() {
    let alike = check(Bounds::default(), MAX_STEPS, 1);
    let named = check(Bounds { named: true, ..Bounds::default() }, MAX_STEPS, 1);
    assert!(alike.violation.is_none() && named.violation.is_none() && alike.states < named.states);
    let uncovered = |outcome: &model::Outcome| outcome.uncovered(&CoveragePoint::ALL);
    assert_eq!(uncovered(&alike), uncovered(&named));
    assert_eq!(alike.depth, named.depth);
}

#[test]
fn an_exploration_that_ends_at_its_limit_says_that_it_is_not_exhaustive() {
    let outcome = check(Bounds { epochs: 4, commands: 3, ..Bounds::default() }, 1_000, 1);
    assert!(outcome.cut && outcome.to_string().contains("NOT exhaustive"));
}
