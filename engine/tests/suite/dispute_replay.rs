//! A replay of the log finds the right digest and the first position at which an engine differs from it.

use crate::harness::archive::Archive;
use crate::harness::{NODE, TOKEN, position};
use app::Replica;
use cluster::{DisputedDigest, DivergencePoint, ReplayFinding};
use engine::dispute_replay::ReplayStep;
use engine::{
    DisputeReplay, DisputeReplayError, DisputeReplayThread, DisputeReplayer, HistorySource,
    RememberedDigests, ReplayRequest,
};
use exchange::Exchange;
use exchange_messages::terms::Side;
use node::Clock;
use std::time::Duration;
use test_exchange::support::{ALICE, BOB, GATEWAY, INCARNATION, LIMITS, Log, TestVenue, order};
use wire::{Digest, Frame, Nanos, Position, Seq};

const FRAMES: usize = 40;

fn history() -> Vec<Vec<u8>> {
    let mut log = Log::new();
    let mut frames = crate::harness::history::opening(&mut log);
    frames.extend((frames.len()..FRAMES).map(|n| {
        let (session, side) = if n.is_multiple_of(2) { (ALICE, Side::Buy) } else { (BOB, Side::Sell) };
        log.stamp(GATEWAY, INCARNATION, &order(session, &format!("o{n}"), side, 30, 100))
    }));
    frames
}

/// The state after these frames, one of which may be left out, and the digest behind each of them.
fn executed(frames: &[Vec<u8>], skipped: Option<usize>) -> (Replica<exchange::Exchange>, Vec<Digest>) {
    let mut replica = TestVenue::blank(LIMITS).replica;
    let mut digests = Vec::new();
    for (at, bytes) in frames.iter().enumerate() {
        let frame = Frame::read(bytes).expect("whole");
        if Some(at) == skipped { replica.skip(&frame) } else { replica.apply(&frame) }.expect("follows");
        digests.push(replica.digest());
    }
    (replica, digests)
}

fn right(frames: &[Vec<u8>]) -> Vec<Digest> {
    executed(frames, None).1
}

/// The digests that an engine remembers, from frame `first` on.
fn remembered(digests: &[Digest], first: usize) -> RememberedDigests {
    (1..).map(Seq).zip(digests.iter().copied()).skip(first - 1).collect()
}

/// Digests that are wrong from this frame on.
fn wrong_from(digests: &[Digest], frame: usize) -> Vec<Digest> {
    digests.iter().enumerate().map(|(at, own)| if at + 1 >= frame { Digest(!own.0) } else { *own }).collect()
}

fn archive(frames: &[Vec<u8>]) -> Archive {
    let archive = Archive::new(LIMITS);
    archive.contents().frames.extend_from_slice(frames);
    archive
}

/// A dispute at the end of this history, for an engine with these digests.
fn request(frames: &[Vec<u8>], digests: &[Digest], first: usize) -> ReplayRequest {
    let digest = *digests.last().expect("not empty");
    ReplayRequest {
        number: 3,
        testimony: DisputedDigest { engine: NODE, token: TOKEN, digest },
        at: position(frames.last().expect("not empty")),
        equal: None,
        kept: remembered(digests, first),
        quarantined: Vec::new(),
    }
}

/// Replays the log in parts until there is a finding.
fn finding(
    request: ReplayRequest,
    history: &mut dyn HistorySource<Replica<Exchange>>,
    frames: usize,
) -> ReplayFinding {
    let mut replay = DisputeReplay::new(request, LIMITS);
    for _ in 0..1_000 {
        let before = replay.position();
        match replay.advance(history, frames).expect("a good log") {
            ReplayStep::Found(finding) => return finding,
            // A snapshot can skip more frames.
            ReplayStep::Works if before == Position::GENESIS => {}
            ReplayStep::Works => assert!(replay.position().seq.0 <= before.seq.0 + frames as u64),
            other => panic!("{other:?}"),
        }
    }
    panic!("it does not come to an end");
}

#[test]
fn a_replay_names_the_first_position_that_differs() {
    let frames = history();
    let digests = right(&frames);
    let archive = archive(&frames);
    let replayed = *digests.last().expect("not empty");
    for first in 1..=FRAMES {
        for piece in [1, 7, 1_000] {
            let wrong = wrong_from(&digests, first);
            let found = finding(request(&frames, &wrong, 1), &mut *archive.history(), piece);
            let differs = DivergencePoint::From(position(&frames[first - 1]));
            assert_eq!(
                found,
                ReplayFinding { number: 3, token: TOKEN, from: Seq(0), replayed, differs },
                "{piece}"
            );
        }
    }
    let found = finding(request(&frames, &digests, 1), &mut *archive.history(), 9);
    assert_eq!((found.replayed, found.differs), (replayed, DivergencePoint::Nowhere));
}

#[test]
fn without_older_digests_the_first_remembered_position_is_named() {
    let frames = history();
    let digests = right(&frames);
    let archive = archive(&frames);
    for (first, remembered, expected) in [
        (10, 20, DivergencePoint::Before(position(&frames[19]))),
        (25, 20, DivergencePoint::From(position(&frames[24]))),
    ] {
        let wrong = wrong_from(&digests, first);
        let found = finding(request(&frames, &wrong, remembered), &mut *archive.history(), 9);
        assert_eq!(found.differs, expected);
    }
    // The engine has rebuilt its state since it reported its digest: the remembered digests are right.
    let mut request = request(&frames, &digests, 1);
    request.testimony.digest = Digest(5);
    let at = request.at;
    assert_eq!(finding(request, &mut *archive.history(), 9).differs, DivergencePoint::Before(at));
}

#[test]
fn a_replay_begins_with_the_newest_snapshot_up_to_the_last_equal_position() {
    let frames = history();
    let digests = right(&frames);
    let archive = archive(&frames);
    [5, 15, 25].into_iter().for_each(|upto| archive.keep(&executed(&frames[..upto], None).0));
    let wrong = wrong_from(&digests, 30);
    let replayed = *digests.last().expect("not empty");
    let differs = DivergencePoint::From(position(&frames[29]));
    for (equal, from) in [(None, 25), (Some(20), 15), (Some(25), 25), (Some(29), 25), (Some(3), 0)] {
        let equal = equal.map(|seq: usize| position(&frames[seq - 1]));
        let replay_request = ReplayRequest { equal, ..request(&frames, &wrong, 1) };
        let found = finding(replay_request, &mut *archive.history(), 9);
        assert_eq!((found.from, found.replayed, found.differs), (Seq(from), replayed, differs));
    }
}

#[test]
fn a_snapshot_that_differs_from_the_engine_is_not_used() {
    let frames = history();
    let digests = right(&frames);
    let archive = archive(&frames);
    // An earlier process that had left out a command wrote it.
    let (wrong, _) = executed(&frames[..25], Some(12));
    archive.keep(&wrong);
    let replayed = *digests.last().expect("not empty");
    // The engine remembers all digests, or only the one behind that snapshot.
    let all = request(&frames, &digests, 1);
    let kept = remembered(&digests, 30).with_landmarks([(Seq(25), digests[24])]);
    for replay_request in [ReplayRequest { kept, ..all.clone() }, all] {
        let found = finding(replay_request, &mut *archive.history(), 9);
        assert_eq!((found.from, found.replayed, found.differs), (Seq(0), replayed, DivergencePoint::Nowhere));
    }
}

#[test]
fn quarantined_commands_are_left_out() {
    let frames = history();
    let (_, digests) = executed(&frames, Some(12));
    let archive = archive(&frames);
    let replay_request =
        ReplayRequest { quarantined: vec![position(&frames[12])], ..request(&frames, &digests, 1) };
    assert_eq!(finding(replay_request, &mut *archive.history(), 9).differs, DivergencePoint::Nowhere);
}

#[test]
fn a_replay_continues_where_the_log_had_ended() {
    let frames = history();
    let archive = archive(&frames[..30]);
    let digests = right(&frames);
    let mut replay = DisputeReplay::new(request(&frames, &digests, 1), LIMITS);
    let mut source = archive.history();
    for _ in 0..3 {
        assert_eq!(replay.advance(&mut *source, 1_000).expect("good"), ReplayStep::Ended);
        assert_eq!(replay.position(), position(&frames[29]));
    }
    archive.contents().frames.clone_from(&frames);
    let step = replay.advance(&mut *source, 1_000).expect("good");
    assert!(
        matches!(step, ReplayStep::Found(ReplayFinding { differs: DivergencePoint::Nowhere, .. })),
        "{step:?}"
    );
}

#[test]
fn a_log_of_another_history_is_refused() {
    let frames = history();
    let digests = right(&frames);
    let archive = archive(&frames);
    let request = request(&frames, &digests, 1);
    let elsewhere = Position { chain: wire::Chain(1), ..request.at };
    let mut replay = DisputeReplay::new(ReplayRequest { at: elsewhere, ..request.clone() }, LIMITS);
    let mut source = archive.history();
    for _ in 0..2 {
        let error = replay.advance(&mut *source, 1_000).expect_err("another position");
        assert!(
            matches!(error, DisputeReplayError::OtherHistory { found, .. } if found == request.at),
            "{error}"
        );
        assert_eq!(replay.position(), Position::GENESIS, "it begins again");
    }
    // A log with a gap is refused too.
    archive.contents().frames.remove(20);
    let mut replay = DisputeReplay::new(request, LIMITS);
    let error = replay.advance(&mut *source, 1_000).expect_err("a gap");
    assert!(matches!(error, DisputeReplayError::Divergence(_)), "{error}");
}

/// Waits for the finding of the thread.
fn wait(thread: &mut DisputeReplayThread) -> ReplayFinding {
    let clock = Clock::start();
    let until = clock.now().saturating_add(Nanos(60 * Nanos::SECOND.0));
    loop {
        if let Some(finding) = thread.poll(clock.now()) {
            return finding;
        }
        assert!(clock.now() < until, "the thread finds nothing");
        std::thread::park_timeout(Duration::from_millis(1));
    }
}

#[test]
fn a_replay_thread_answers_only_the_last_request() {
    let frames = history();
    let digests = right(&frames);
    let archive = archive(&frames[..30]);
    let replayed = *digests.last().expect("not empty");
    let source = archive.clone();
    let mut thread = DisputeReplayThread::start(move || Ok(source.source()), LIMITS).expect("a thread");
    let numbered = |number| ReplayRequest { number, ..request(&frames, &digests, 1) };
    // The log ends too early for this request, which is then dropped.
    thread.begin(numbered(1));
    let wait_for_requests = |count: usize| {
        let clock = Clock::start();
        let until = clock.now().saturating_add(Nanos(60 * Nanos::SECOND.0));
        while archive.contents().requests.len() < count {
            assert!(clock.now() < until, "the thread does not look");
            std::thread::park_timeout(Duration::from_millis(1));
        }
    };
    wait_for_requests(1);
    thread.cancel_replay();
    assert_eq!(thread.poll(Nanos(0)), None);
    // The next request replaces this one.
    thread.begin(numbered(2));
    wait_for_requests(2);
    archive.contents().frames.clone_from(&frames);
    thread.begin(numbered(3));
    let found = wait(&mut thread);
    assert_eq!((found.number, found.replayed, found.differs), (3, replayed, DivergencePoint::Nowhere));
    assert_eq!(thread.poll(Nanos(0)), None, "it is returned once");
    thread.begin(numbered(4));
    assert_eq!(wait(&mut thread).number, 4, "the thread continues");
}
