//! What a follower concludes from the loggers' states. The simulator covers whole partitions and recoveries.

use archive::{EventId, Evidence, JournalState, LoggerState, Objection, Survey, VerifiedEvents};
use cluster::{Electorate, Grant, Quorum, Voter};
use std::net::SocketAddr;
use wire::command::{AdoptedHistory, CommitStart};
use wire::{Chain, Epoch, Incarnation, Nanos, NodeId, Outbound, Position, Seq};

const MAX_AGE: Nanos = Nanos::from_millis(2_000);

fn address(logger: u16) -> SocketAddr {
    ([10, 0, 0, 1], logger).into()
}

fn voter(logger: u16) -> Voter {
    Voter { node: NodeId(logger), incarnation: Incarnation(1) }
}

/// The only event of command `seq`.
fn event(epoch: u32, seq: u64) -> EventId {
    let cause = Position { epoch: Epoch(epoch), seq: Seq(seq), chain: Chain(seq) };
    EventId { number: Outbound(seq), cause }
}

/// A logger that has all events up to `last`, in an epoch with these voters. Logger 3 keeps no journal.
fn state(logger: u16, last: EventId, voters: &[u16]) -> LoggerState {
    let (epoch, loggers) = (last.cause.epoch, Electorate::new(voters.iter().copied().map(voter)));
    let grant = Grant {
        epoch,
        sequencer: NodeId(9),
        nonce: 1,
        quorum: Quorum::Majority(loggers.clone()),
        loggers,
        opening: CommitStart::AtStart,
        adopted: AdoptedHistory::Whole,
        started: true,
    };
    let events = VerifiedEvents { epoch, last, covered: last.cause };
    LoggerState {
        voter: voter(logger),
        promised: epoch,
        grant: Some(grant),
        fence: Epoch(0),
        last: last.cause,
        executed: last.cause,
        journal: if logger == 3 { JournalState::Absent } else { JournalState::Verified(events) },
    }
}

struct Follower {
    survey: Survey,
    now: Nanos,
}

impl Follower {
    /// A follower that has read up to `applied` from a logger of that event's epoch.
    fn at(applied: EventId, evidence: Evidence) -> Self {
        let mut survey = Survey::new([1, 2, 3].map(address), evidence, MAX_AGE);
        survey.handle_applied(Nanos::SECOND, applied, applied.cause.epoch);
        Self { survey, now: Nanos::SECOND }
    }

    /// These loggers answer every 100 ms for so many milliseconds.
    fn hear(&mut self, millis: u64, states: &[LoggerState]) {
        for _ in 0..millis / 100 {
            self.now = self.now.saturating_add(Nanos::from_millis(100));
            for state in states {
                self.survey.handle_answer(self.now, address(state.voter.node.0), self.now, state.clone());
            }
        }
    }

    fn is_current(&self) -> bool {
        self.survey.current_as_of().is_some_and(|at| self.now.since(at) <= MAX_AGE)
    }

    fn admit(&self, logger: u16) -> Result<Epoch, Objection> {
        self.survey.admit(self.now, address(logger))
    }
}

/// These loggers of three voters, all with the events up to `last`.
fn level(loggers: &[u16], last: EventId) -> Vec<LoggerState> {
    loggers.iter().map(|logger| state(*logger, last, &[1, 2, 3])).collect()
}

#[test]
fn an_idle_majority_keeps_a_follower_current_and_a_single_logger_does_not() {
    let mut follower = Follower::at(event(1, 50), Evidence::Majority);
    follower.hear(3_600_000, &level(&[1, 3], event(1, 50)));
    assert!(follower.is_current());
    follower.hear(2_100, &level(&[1], event(1, 50)));
    assert!(!follower.is_current());
    assert_eq!(follower.admit(1), Err(Objection::NoMajority));
}

#[test]
fn only_the_voters_in_effect_make_a_majority() {
    let mut follower = Follower::at(event(2, 50), Evidence::Majority);
    follower.hear(100, &[state(1, event(2, 50), &[1])]);
    assert!(follower.is_current(), "the other loggers were removed");

    let (mut follower, mut states) =
        (Follower::at(event(2, 50), Evidence::Majority), level(&[1, 3], event(2, 50)));
    states[1].voter.incarnation = Incarnation(2);
    follower.hear(100, &states);
    assert!(!follower.is_current(), "logger 3 has lost its disk");
    (states[1].voter, states[1].promised) = (voter(3), Epoch(3));
    follower.hear(100, &states);
    assert!(!follower.is_current(), "an unknown epoch may have other voters");
}

#[test]
fn a_logger_that_lacks_frames_or_only_events_leaves_its_follower_stale() {
    for log in [event(1, 50), event(1, 60)] {
        let mut follower = Follower::at(event(1, 50), Evidence::Majority);
        let mut states = [level(&[1], event(1, 50)), level(&[3], event(1, 60))].concat();
        states[0].last = log.cause;
        follower.hear(3_000, &states);
        assert!(!follower.is_current());
        assert!(follower.survey.keeps(follower.now, address(1), Epoch(1)), "no other journal answers");
        states.extend(level(&[2], event(1, 60)));
        follower.hear(100, &states);
        assert!(!follower.survey.keeps(follower.now, address(1), Epoch(1)));
    }
}

#[test]
fn a_failover_leaves_a_follower_current_and_an_accepted_loss_does_not() {
    for (fence, is_current) in [(0, true), (2, false)] {
        let mut follower = Follower::at(event(1, 50), Evidence::Majority);
        follower.hear(100, &level(&[1, 2, 3], event(1, 50)));
        follower.hear(100, &[LoggerState { fence: Epoch(fence), ..state(2, event(2, 51), &[1, 2, 3]) }]);
        assert_eq!(follower.is_current(), is_current);
    }
}

#[test]
fn a_logger_behind_a_known_epoch_is_never_read_again() {
    let mut follower = Follower::at(EventId::NONE, Evidence::NoLaterEpoch);
    follower.hear(100, &level(&[2], event(900, 31)));
    follower.hear(60_000, &level(&[1], event(1, 50)));
    assert_eq!(follower.admit(1), Err(Objection::Outdated(Epoch(900))));
}

#[test]
fn a_follower_is_contradicted_by_a_later_history_but_not_by_a_lagging_logger() {
    let mut follower = Follower::at(event(1, 50), Evidence::Majority);
    follower.hear(5_000, &[level(&[1], event(1, 30)), level(&[3], event(1, 50))].concat());
    assert_eq!(follower.survey.contradiction(follower.now), None);
    follower.hear(100, &level(&[1, 3], event(900, 31)));
    assert_eq!(follower.survey.contradiction(follower.now).map(|it| it.found), Some(event(900, 31).cause));
}

#[test]
fn a_follower_beside_a_new_log_is_ahead_until_all_loggers_have_answered() {
    let mut follower = Follower::at(event(7, 50), Evidence::Majority);
    follower.survey.handle_applied(follower.now, event(7, 50), Epoch(0));
    follower.hear(2_200, &level(&[1, 2], event(1, 5)));
    assert!(follower.survey.is_ahead(follower.now) && !follower.is_current());
    assert_eq!(follower.survey.contradiction(follower.now), None);
    follower.hear(100, &level(&[1, 2, 3], event(1, 5)));
    assert!(follower.survey.contradiction(follower.now).is_some());
}

#[test]
fn a_majority_tells_the_latest_epoch_although_the_third_logger_is_frozen() {
    use std::sync::atomic::{AtomicBool, Ordering};
    let (dir, stop) = (tempfile::tempdir().unwrap(), AtomicBool::new(false));
    let servers = [1, 2]
        .map(|logger| crate::serving_support::with_state(dir.path(), state(logger, event(4, 9), &[1, 2, 3])));
    let frozen = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let loggers = [frozen.local_addr(), servers[0].address(), servers[1].address()]
        .map(|address| seal::Peer { address: address.unwrap(), key: None });
    let (of_all, of_two) = std::thread::scope(|scope| {
        for server in servers {
            scope.spawn(|| server.run(&|| stop.load(Ordering::Acquire)).unwrap());
        }
        let answers = (archive::latest_epoch(&loggers), archive::latest_epoch(&loggers[..2]));
        stop.store(true, Ordering::Release);
        answers
    });
    assert_eq!((of_all, of_two), ((Epoch(4), true), (Epoch(4), false)));
}
