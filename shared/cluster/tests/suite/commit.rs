//! The commit rule, and a follower that applies it.

use crate::support::{Log, ack, voters};
use cluster::acceptor::LogView;
use cluster::{CommitTracker, CommittedStream, EpochInfo, StreamState, StreamUpdate};
use proptest::prelude::*;
use wire::command::CommitStart;
use wire::frame::Origin;
use wire::{Ack, ClusterCommand, Epoch, Incarnation, Nanos, NodeId, Position, Seq, SourceSeq};

/// A log of one epoch with three loggers, and a tracker that has received all of it.
fn one_epoch(opening: CommitStart, ticks: usize) -> (Log, CommitTracker) {
    let mut log = Log::default();
    log.start(1, &voters(&[4, 7, 8]), opening);
    log.ticks(1, ticks);
    let mut commit = CommitTracker::new(Seq(0));
    commit.follow_epoch(Epoch(1));
    (1..=log.frames.len() as u64).for_each(|seq| commit.handle_frame(&log.frame(seq)));
    (log, commit)
}

fn at(log: &Log, seq: u64) -> Position {
    log.position_of(Seq(seq)).unwrap()
}

#[test]
fn a_position_is_committed_once_a_majority_has_acknowledged_it_or_a_later_one() {
    let (log, mut commit) = one_epoch(CommitStart::AtStart, 9);
    assert!(!commit.handle_ack(&ack(4, at(&log, 5))), "one of three is no majority");
    assert!(commit.handle_ack(&ack(7, at(&log, 3))));
    assert_eq!(commit.committed(), Seq(3));
    assert!(commit.handle_ack(&ack(8, at(&log, 10))));
    assert_eq!(commit.committed(), Seq(5));
}

#[test]
fn late_and_repeated_acknowledgements_have_no_effect() {
    let (log, mut commit) = one_epoch(CommitStart::AtStart, 9);
    commit.handle_ack(&ack(4, at(&log, 6)));
    assert!(!commit.handle_ack(&ack(4, at(&log, 6))), "two acknowledgements of one logger are no majority");
    commit.handle_ack(&ack(7, at(&log, 6)));
    commit.handle_ack(&ack(4, at(&log, 2)));
    commit.handle_ack(&ack(8, at(&log, 2)));
    assert_eq!(commit.committed(), Seq(6));
}

#[test]
fn acknowledgements_of_other_loggers_and_incarnations_do_not_count() {
    let (log, mut commit) = one_epoch(CommitStart::AtStart, 9);
    commit.handle_ack(&ack(4, at(&log, 6)));
    assert!(!commit.handle_ack(&ack(9, at(&log, 6))), "9 does not vote");
    assert!(!commit.handle_ack(&Ack { incarnation: Incarnation(2), ..ack(7, at(&log, 6)) }));
    assert_eq!(commit.committed(), Seq(0));
}

#[test]
fn early_acknowledgements_count_once_the_voters_are_known() {
    let (log, _) = one_epoch(CommitStart::AtStart, 3);
    let mut commit = CommitTracker::new(Seq(0));
    commit.follow_epoch(Epoch(1));
    for logger in [4, 7, 9] {
        assert!(!commit.handle_ack(&ack(logger, at(&log, 4))));
    }
    commit.handle_frame(&log.frame(1));
    assert_eq!(commit.committed(), Seq(4));
}

#[test]
fn the_start_of_another_epoch_does_not_name_the_voters() {
    let (mut log, _) = one_epoch(CommitStart::AtStart, 3);
    let start = log.start(2, &voters(&[4, 5, 6]), CommitStart::AtStart);
    let mut commit = CommitTracker::new(Seq(0));
    commit.follow_epoch(Epoch(2));
    // The adopted history begins with the start of epoch 1.
    commit.handle_frame(&log.frame(1));
    assert!(commit.electorate().is_empty());
    assert!(
        !commit.handle_ack(&ack(7, start)) && !commit.handle_ack(&ack(8, start)),
        "they voted in epoch 1 only"
    );
    commit.handle_frame(&log.frame(start.seq.0));
    assert_eq!((commit.electorate(), commit.committed()), (&voters(&[4, 5, 6]), Seq(0)));
}

#[test]
fn only_the_leader_of_the_followed_epoch_can_announce_a_commit() {
    let (_, mut commit) = one_epoch(CommitStart::AtStart, 9);
    assert!(!commit.handle_leader_commit(Epoch(2), Seq(8)), "its frame 8 may be another one");
    assert_eq!(commit.committed(), Seq(0));
    assert!(commit.handle_leader_commit(Epoch(1), Seq(5)));
    assert!(!commit.handle_leader_commit(Epoch(1), Seq(5)), "nothing more is committed");
    assert!(!commit.handle_leader_commit(Epoch(1), Seq(3)), "a late heartbeat");
    assert_eq!(commit.committed(), Seq(5));
}

#[test]
fn acknowledgements_of_different_epochs_make_no_majority() {
    let (mut log, mut commit) = one_epoch(CommitStart::AtStart, 3);
    commit.handle_ack(&ack(4, at(&log, 4)));
    commit.follow_epoch(Epoch(2));
    let start = log.start(2, &voters(&[4, 7, 8]), CommitStart::AtStart);
    commit.handle_frame(&log.frame(start.seq.0));
    assert!(!commit.handle_ack(&ack(7, start)));
    assert!(!commit.handle_ack(&ack(4, at(&log, 4))), "acknowledged in epoch 1");
    assert_eq!(commit.committed(), Seq(0));
    commit.handle_ack(&ack(8, start));
    assert_eq!(commit.committed(), start.seq, "together with all adopted frames");
}

#[test]
fn adopted_frames_are_committed_only_with_the_first_frame_of_the_new_epoch() {
    // The case of figure 8 in the Raft paper: an old frame can still be replaced though a majority has synced
    // it.
    let mut log = Log::default();
    log.start(1, &voters(&[4, 7, 8]), CommitStart::AtStart);
    let old = log.ticks(1, 5);
    let mut commit = CommitTracker::new(Seq(1));
    commit.follow_epoch(Epoch(2));
    let start = log.start(2, &voters(&[4, 7, 8]), CommitStart::AtStart);
    (2..=start.seq.0).for_each(|seq| commit.handle_frame(&log.frame(seq)));
    // A faulty logger acknowledges the old frame for the new epoch.
    let labelled = Position { epoch: Epoch(2), ..old };
    commit.handle_ack(&ack(4, labelled));
    commit.handle_ack(&ack(7, labelled));
    assert_eq!(commit.committed(), Seq(1));
    commit.handle_ack(&ack(4, start));
    commit.handle_ack(&ack(8, start));
    assert_eq!(commit.committed(), start.seq);
}

#[test]
fn an_epoch_with_other_loggers_commits_nothing_before_its_opening_frame() {
    let (mut log, mut commit) = one_epoch(CommitStart::AtOpen, 4);
    for logger in [4, 7, 8] {
        commit.handle_ack(&ack(logger, at(&log, 5)));
    }
    assert_eq!((commit.committed(), commit.start_is_held(), commit.is_open()), (Seq(0), true, false));
    let open = log.open(1);
    commit.handle_frame(&log.frame(open.seq.0));
    commit.handle_ack(&ack(4, open));
    assert!(commit.handle_ack(&ack(7, open)));
    assert_eq!((commit.committed(), commit.is_open()), (open.seq, true));
}

#[test]
fn a_follower_that_starts_after_the_first_frame_needs_the_start_of_the_epoch_to_count_acknowledgements() {
    let (log, _) = one_epoch(CommitStart::AtStart, 9);
    let Ok(ClusterCommand::EpochStart(start)) = log.frame(1).cluster_command() else {
        panic!("the first frame")
    };
    let started = EpochInfo::from_start(at(&log, 1), start);
    let begin = |started: Option<EpochInfo>, epoch| {
        let mut stream = CommittedStream::resume(at(&log, 4), 100, started);
        stream.handle_epoch(Epoch(epoch), at(&log, 4));
        (5..=9).for_each(|seq| stream.handle_frame(&log.frame(seq), ()).unwrap());
        for logger in [4, 7] {
            stream.handle_ack(&ack(logger, at(&log, 8)));
        }
        stream.commit_tracker().committed()
    };
    assert_eq!(begin(Some(started.clone()), 1), Seq(8));
    assert_eq!(begin(None, 1), Seq(4), "the voters are unknown");
    assert_eq!(
        begin(Some(EpochInfo { epoch: Epoch(2), ..started.clone() }), 1),
        Seq(4),
        "the start of another epoch"
    );
    let later = EpochInfo { opens_at: Some(Seq(9)), ..started.clone() };
    assert_eq!(begin(Some(later), 1), Seq(4), "its opening frame is not acknowledged");
    assert_eq!(
        begin(Some(EpochInfo { opens_at: None, ..started }), 1),
        Seq(4),
        "its opening frame is unknown"
    );
}

#[test]
fn a_follower_returns_committed_frames_in_order_and_drops_the_others_at_an_epoch_change() {
    let (mut log, _) = one_epoch(CommitStart::AtStart, 5);
    let mut stream = CommittedStream::new(Position::GENESIS, 100);
    assert_eq!(stream.handle_epoch(Epoch(1), Position::GENESIS), Some(Seq(1)));
    for seq in 1..=6 {
        stream.handle_frame(&log.frame(seq), seq).unwrap();
    }
    let void = at(&log, 6);
    stream.handle_ack(&ack(4, at(&log, 3)));
    stream.handle_ack(&ack(7, at(&log, 6)));
    let out: Vec<_> = std::iter::from_fn(|| stream.poll_committed()).map(|(_, item)| item).collect();
    assert_eq!(out, [1, 2, 3]);
    assert_eq!((stream.uncommitted(), stream.holds(void)), (3, Some(true)));

    // Epoch 2 is based on frame 4. Frames 5 and 6 are void, and their numbers are used again.
    let parent = at(&log, 4);
    log = log.fork(4, 9);
    log.start(2, &voters(&[4, 7, 8]), CommitStart::AtStart);
    let new = log.tick(2);
    assert_eq!(
        stream.handle_epoch(Epoch(2), parent),
        Some(Seq(5)),
        "4 is held, and stands for all before it"
    );
    assert_eq!(stream.handle_epoch(Epoch(1), parent), None, "an older epoch");
    assert_eq!(stream.holds(void), None);
    for seq in 5..=6 {
        stream.handle_frame(&log.frame(seq), 10 + seq).unwrap();
    }
    assert_eq!((stream.holds(void), stream.holds(new)), (Some(false), Some(true)));
    stream.handle_ack(&ack(4, new));
    stream.handle_ack(&ack(8, new));
    let out: Vec<_> = std::iter::from_fn(|| stream.poll_committed()).map(|(_, item)| item).collect();
    assert_eq!(out, [4, 15, 16]);
}

proptest! {
    #[test]
    fn frames_that_are_committed_together_give_the_state_of_single_ones(
        commands in prop::collection::vec((2_u16..4, 0_usize..8), 1..60),
        batch: prop::sample::Index,
        acknowledged: prop::sample::Index,
    ) {
        use exchange_messages::CommandKind::{CancelOrder, NewOrder, SessionLogon, Snapshot, TransferMoney};
        let (mut log, _) = one_epoch(CommitStart::AtStart, 0);
        let mut numbers = [0; 4];
        for (gateway, kind) in commands {
            let number = &mut numbers[usize::from(gateway)];
            *number += 1;
            let (source, source_seq) = (NodeId(gateway), SourceSeq(*number));
            let origin = Origin { source, incarnation: Incarnation(1), source_seq, received: Nanos(0) };
            let kind = *[CancelOrder, TransferMoney, SessionLogon, Snapshot].get(kind).unwrap_or(&NewOrder);
            log.stamp_from(origin, 1, kind as u8, &[]);
        }
        let frames: Vec<_> = (1..=log.last().seq.0).map(|seq| log.frame(seq)).collect();
        let mut stream = CommittedStream::new(Position::GENESIS, 100);
        stream.handle_epoch(Epoch(1), Position::GENESIS);
        for batch in frames.chunks(1 + batch.index(frames.len())) {
            stream.handle_frames(batch.iter().copied(), StreamUpdate::from_frame).unwrap();
        }
        prop_assert!(frames.iter().all(|frame| stream.holds(frame.position()) == Some(true)));
        let mut state = StreamState::default();
        for upto in [acknowledged.get(&frames).position(), log.last()] {
            stream.handle_ack(&ack(4, upto));
            stream.handle_ack(&ack(7, upto));
            while let Some((_, update)) = stream.poll_committed() {
                state.apply(update);
            }
            let committed = stream.committed().seq.0 as usize;
            prop_assert!(committed as u64 <= upto.seq.0, "more is committed than a majority holds");
            prop_assert_eq!(stream.uncommitted(), frames.len() - committed);
            let mut single = StreamState::default();
            frames[..committed].iter().for_each(|frame| single.apply(StreamUpdate::from_frame(frame)));
            prop_assert_eq!(&state, &single);
        }
        prop_assert_eq!(stream.committed(), log.last());
    }
}

#[test]
fn a_follower_without_the_parent_of_an_epoch_continues_after_its_last_committed_frame() {
    let (log, _) = one_epoch(CommitStart::AtStart, 5);
    let mut stream = CommittedStream::new(Position::GENESIS, 100);
    stream.handle_epoch(Epoch(1), Position::GENESIS);
    for seq in 1..=4 {
        stream.handle_frame(&log.frame(seq), seq).unwrap();
    }
    let mut other = log.fork(2, 7);
    let strange = other.ticks(1, 1);
    assert_eq!(strange.seq, Seq(3), "another frame with the same number");
    assert_eq!(stream.handle_epoch(Epoch(2), strange), Some(Seq(1)));
    assert_eq!(stream.uncommitted(), 0);
}

#[test]
fn a_follower_refuses_a_history_without_its_committed_frames() {
    let (log, _) = one_epoch(CommitStart::AtStart, 5);
    let mut stream = CommittedStream::new(Position::GENESIS, 100);
    stream.handle_epoch(Epoch(1), Position::GENESIS);
    stream.handle_frame(&log.frame(1), ()).unwrap();
    stream.handle_frame(&log.frame(2), ()).unwrap();
    for logger in [4, 7] {
        stream.handle_ack(&ack(logger, at(&log, 2)));
    }
    while stream.poll_committed().is_some() {}
    let mut other = log.fork(1, 7);
    other.ticks(1, 3);
    stream.handle_epoch(Epoch(2), at(&other, 2));
    let astray = stream.handle_frame(&other.frame(3), ()).unwrap_err();
    assert!(astray.committed);
    assert_eq!(astray.last, at(&log, 2));
}
