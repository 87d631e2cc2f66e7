//! A logger's promises, and truncating its log where it differs from the history.

use crate::support::{Log, voters};
use cluster::acceptor::{FrameAction, LogView, PrepareOutcome, SessionStart};
use cluster::{Acceptor, Promise};
use proptest::prelude::*;
use wire::command::CommitStart;
use wire::{Epoch, Position, Seq};

const NOTHING: Promise = Promise { epoch: Epoch(0), nonce: 0 };

fn promise(epoch: u32, nonce: u64) -> Promise {
    Promise { epoch: Epoch(epoch), nonce }
}

#[test]
fn a_logger_promises_only_higher_epochs_and_each_to_one_process() {
    let mut acceptor = Acceptor::new(NOTHING);
    assert_eq!(acceptor.handle_prepare(Epoch(3), 30), PrepareOutcome::Promised(promise(3, 30)));
    assert_eq!(acceptor.handle_prepare(Epoch(3), 30), PrepareOutcome::AlreadyPromised);
    assert_eq!(acceptor.handle_prepare(Epoch(3), 31), PrepareOutcome::Refused, "another process");
    assert_eq!(acceptor.handle_prepare(Epoch(2), 20), PrepareOutcome::Refused);
    let again = Acceptor::new(acceptor.promise());
    assert_eq!(again.clone().handle_prepare(Epoch(2), 20), PrepareOutcome::Refused, "after a restart too");
}

#[test]
fn after_a_promise_a_logger_refuses_frames_of_older_sessions() {
    let mut log = Log::default();
    let mut acceptor = Acceptor::new(NOTHING);
    let author = history(&[(1, 5)]);
    acceptor.handle_leader(Epoch(1), 1, Position::GENESIS, &log).unwrap();
    follow(&mut acceptor, &mut log, &author, 3);
    assert_eq!(acceptor.acknowledgeable(log.last()), Some(log.last()));
    acceptor.handle_prepare(Epoch(2), 2);
    assert_eq!(acceptor.acknowledgeable(log.last()), None);
    assert_eq!(acceptor.handle_frame(&author.frame(4), &log), FrameAction::Reject);
    assert_eq!(acceptor.handle_leader(Epoch(1), 1, Position::GENESIS, &log), None);
    assert!(acceptor.may_serve_candidate(Epoch(2)) && !acceptor.may_serve_session(Epoch(1), log.last()));
}

#[test]
fn following_a_leader_requires_a_synced_promise() {
    let log = Log::default();
    let mut acceptor = Acceptor::new(NOTHING);
    let listen = acceptor.handle_leader(Epoch(4), 40, Position::GENESIS, &log).unwrap();
    assert_eq!(listen, SessionStart { epoch: Epoch(4), from: Seq(1), promise: Some(promise(4, 40)) });
    assert_eq!(acceptor.handle_leader(Epoch(4), 40, Position::GENESIS, &log), None, "already followed");
    assert_eq!(acceptor.handle_leader(Epoch(4), 41, Position::GENESIS, &log), None, "another process");
    assert_eq!(acceptor.handle_prepare(Epoch(4), 41), PrepareOutcome::Refused);
}

#[test]
fn a_logger_acknowledges_and_serves_nothing_before_it_holds_the_start_of_the_epoch() {
    let author = history(&[(1, 5), (2, 3)]);
    let mut log = author.fork(2, 0);
    let mut acceptor = Acceptor::new(NOTHING);
    let parent = author.position_of(Seq(6)).unwrap();
    let listen = acceptor.handle_leader(Epoch(2), 2, parent, &log).unwrap();
    assert_eq!(listen.from, Seq(3));
    for seq in 3..=6 {
        assert_eq!(acceptor.handle_frame(&author.frame(seq), &log), FrameAction::Append);
        log.frames.push(author.frames[seq as usize - 1].clone());
        assert_eq!(acceptor.acknowledgeable(log.last()), None, "frame {seq} is of epoch 1");
        assert!(!acceptor.may_serve_session(Epoch(2), log.last()));
    }
    assert_eq!(acceptor.handle_frame(&author.frame(7), &log), FrameAction::Append);
    log.frames.push(author.frames[6].clone());
    assert_eq!(acceptor.acknowledgeable(log.last()), Some(log.last()));
    assert!(acceptor.may_serve_session(Epoch(2), log.last()));
}

#[test]
fn a_restarted_logger_continues_after_the_end_of_its_log_in_the_same_epoch() {
    let author = history(&[(1, 50)]);
    let log = author.fork(40, 0);
    let mut acceptor = Acceptor::new(promise(1, 1));
    let listen = acceptor.handle_leader(Epoch(1), 1, Position::GENESIS, &log).unwrap();
    assert_eq!((listen.from, listen.promise), (Seq(41), None));
}

/// A history of these epochs, each with this many ticks after its start.
fn history(epochs: &[(u32, usize)]) -> Log {
    let mut log = Log::default();
    for (epoch, ticks) in epochs {
        log.start(*epoch, &voters(&[4, 7, 8]), CommitStart::AtStart);
        log.ticks(*epoch, *ticks);
    }
    log
}

/// Delivers the leader's frames up to `upto`, in order from the frame on that the logger requests. Returns
/// the positions at which the logger truncated its log.
fn follow(acceptor: &mut Acceptor, log: &mut Log, author: &Log, upto: u64) -> Vec<Seq> {
    let mut cuts = Vec::new();
    let last = log.last().seq.0;
    let mut next = 1;
    // The acceptor does not report the first requested frame, so find the one that it accepts.
    while acceptor.clone().handle_frame(&author.frame(next), log) == FrameAction::Reject {
        next += 1;
        assert!(next <= last + 1 && next <= upto, "no frame is expected");
    }
    for _ in 0..10_000 {
        if next > upto {
            return cuts;
        }
        match acceptor.handle_frame(&author.frame(next), log) {
            FrameAction::Append => log.frames.push(author.frames[next as usize - 1].clone()),
            FrameAction::Skip => {}
            FrameAction::TruncateAfter(after) => {
                cuts.push(after);
                log.frames.truncate(usize::try_from(after.0).unwrap());
                log.frames.push(author.frames[next as usize - 1].clone());
            }
            FrameAction::RewindTo(from) => {
                next = from.0;
                continue;
            }
            FrameAction::Reject => panic!("frame {next} was refused"),
        }
        next += 1;
    }
    panic!("the logger never reaches the end");
}

proptest! {
    /// Whatever log a logger has, it ends up with the leader's history. It truncates its log exactly where
    /// the two differ, and never loses a frame that both have.
    #[test]
    fn a_log_is_truncated_exactly_where_it_differs_from_the_history(
        common in 0usize..40, own in 0usize..40, adopted in 0usize..40, new in 0usize..10,
    ) {
        let mut base = history(&[(1, 0)]);
        base.ticks(1, common);
        let fork = base.frames.len() as u64;
        let mut log = base.fork(fork, 5);
        log.ticks(1, own);
        let mut author = base.fork(fork, 6);
        author.start(2, &voters(&[4, 7, 8]), CommitStart::AtStart);
        let parent = author.ticks(2, adopted);
        author.start(3, &voters(&[4, 7, 8]), CommitStart::AtStart);
        author.ticks(3, new);

        let mut acceptor = Acceptor::new(promise(3, 3));
        acceptor.handle_leader(Epoch(3), 3, parent, &log).unwrap();
        let cuts = follow(&mut acceptor, &mut log, &author, author.frames.len() as u64);
        prop_assert_eq!(&log.frames, &author.frames);
        let expected = if own > 0 { vec![Seq(fork)] } else { Vec::new() };
        prop_assert_eq!(cuts, expected);
    }
}
