//! Finds out, without writing to the log, how far a follower must have come before it can serve a linearizable read.
//!
//! An acknowledged request is committed, so one voter of any majority has it. If the loggers are asked after a read
//! has arrived, the latest request that a majority names is therefore at or after every request that the read must
//! include. Ticks are left out, because they seldom have an event by which a follower could tell that it has passed
//! them. Reads that arrive during one round of questions share the next.

use crate::logger_state::{LoggerState, StateClient};
use crate::survey::latest_majority;
use seal::Peer;
use std::io;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use wire::{Epoch, Position, Seq};

/// How long a logger is left alone after a question has failed.
const PAUSE_AFTER_FAILURE: Duration = Duration::from_millis(200);

/// Where a logger's last frame other than a tick is. The writing thread sets it before it acknowledges that frame.
#[derive(Debug, Default)]
pub struct LastRequest {
    epoch: AtomicU64,
    seq: AtomicU64,
}

impl LastRequest {
    /// Records a frame.
    #[inline]
    pub fn set(&self, Position { epoch, seq, .. }: Position) {
        self.epoch.store(epoch.0.into(), Ordering::Release);
        self.seq.store(seq.0, Ordering::Release);
    }

    /// A read that overlaps a write may pair the new epoch with the old number. That is still later than the old frame.
    pub(crate) fn get(&self) -> (Epoch, Seq) {
        let seq = Seq(self.seq.load(Ordering::Acquire));
        (Epoch(self.epoch.load(Ordering::Acquire) as _), seq)
    }
}

/// The number of a round of questions.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Round(u64);

/// The result of a round, which also serves all earlier ones.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Verdict {
    /// The round.
    pub round: Round,
    /// The command that the follower must have reached. `None` if no majority of the voters has answered.
    pub target: Option<(Epoch, Seq)>,
}

#[derive(Clone, Debug)]
enum Answer {
    /// The logger has not been asked yet.
    None,
    /// The last question has failed. No round waits for this logger, unless its answer could make a majority.
    Failed(Round),
    /// Its state, in which `last` is its last request.
    State(Round, Box<LoggerState>),
}

/// The rounds and the loggers' answers. It does no I/O.
#[derive(Debug)]
struct Rounds {
    wanted: Round,
    decided: Round,
    answers: Vec<Answer>,
    is_closed: bool,
}

impl Rounds {
    fn new(loggers: usize) -> Self {
        Self { wanted: Round(0), decided: Round(0), answers: vec![Answer::None; loggers], is_closed: false }
    }

    /// Records an answer, and returns the verdict if that decides another round.
    fn handle(&mut self, logger: usize, answer: Answer) -> Option<Verdict> {
        self.answers[logger] = answer;
        let states = self.answers.iter().filter_map(|answer| match answer {
            Answer::State(round, state) => Some((&**state, *round)),
            _ => None,
        });
        let verdict = match latest_majority(&states.collect::<Vec<_>>()) {
            Some((round, last)) if round > self.decided => {
                Verdict { round, target: Some((last.epoch, last.seq)) }
            }
            _ => {
                let asked = |answer: &Answer| match answer {
                    Answer::None => Round(0),
                    Answer::Failed(round) | Answer::State(round, _) => *round,
                };
                let round = self.answers.iter().map(asked).min().filter(|round| *round > self.decided)?;
                Verdict { round, target: None }
            }
        };
        self.decided = verdict.round;
        Some(verdict)
    }
}

#[derive(Debug)]
struct Shared {
    rounds: Mutex<Rounds>,
    changed: Condvar,
}

impl Shared {
    fn lock(&self) -> MutexGuard<'_, Rounds> {
        self.rounds.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Asks the loggers on demand, each in a thread of its own. The threads end when this is dropped.
#[derive(Debug)]
pub struct ReadBarrier(Arc<Shared>);

impl ReadBarrier {
    /// Starts the threads. `on_verdict` is called in the order of the rounds, and must not block.
    ///
    /// # Errors
    /// A thread cannot be started.
    pub fn start(
        loggers: &[Peer],
        on_verdict: impl Fn(Verdict) + Clone + Send + 'static,
    ) -> io::Result<Self> {
        let rounds = Mutex::new(Rounds::new(loggers.len()));
        let barrier = Self(Arc::new(Shared { rounds, changed: Condvar::new() }));
        for (at, logger) in loggers.iter().enumerate() {
            let (shared, client, on_verdict) =
                (Arc::clone(&barrier.0), StateClient::new(*logger), on_verdict.clone());
            let thread = std::thread::Builder::new().name("read-barrier".to_owned());
            thread.spawn(move || ask(&shared, at, client, on_verdict))?;
        }
        Ok(barrier)
    }

    /// Asks for a round that begins after this call.
    #[must_use]
    pub fn request(&self) -> Round {
        let round = {
            let mut rounds = self.0.lock();
            rounds.wanted.0 += 1;
            rounds.wanted
        };
        self.0.changed.notify_all();
        round
    }
}

impl Drop for ReadBarrier {
    fn drop(&mut self) {
        self.0.lock().is_closed = true;
        self.0.changed.notify_all();
    }
}

fn ask(shared: &Shared, logger: usize, mut client: StateClient, on_verdict: impl Fn(Verdict)) {
    loop {
        let is_idle = |rounds: &mut Rounds| {
            let is_asked = matches!(rounds.answers[logger], Answer::Failed(round) | Answer::State(round, _) if round == rounds.wanted);
            !rounds.is_closed && (is_asked || rounds.decided == rounds.wanted)
        };
        let rounds =
            shared.changed.wait_while(shared.lock(), is_idle).unwrap_or_else(PoisonError::into_inner);
        if rounds.is_closed {
            return;
        }
        let round = rounds.wanted;
        drop(rounds);
        // Loggers close idle connections, so retry once on a new connection before counting a failure.
        let is_connected = client.is_connected();
        let answer = client
            .ask_last_request()
            .or_else(|error| if is_connected { client.ask_last_request() } else { Err(error) });
        let has_failed = answer.is_err();
        let mut rounds = shared.lock();
        if let Some(verdict) =
            rounds.handle(logger, answer.map_or(Answer::Failed(round), |state| Answer::State(round, state)))
        {
            on_verdict(verdict);
        }
        drop(rounds);
        if has_failed {
            std::thread::park_timeout(PAUSE_AFTER_FAILURE);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::JournalState;
    use cluster::{Electorate, Grant, Quorum, Voter};
    use wire::command::{AdoptedHistory, CommitStart};
    use wire::{Incarnation, NodeId};

    fn voter(node: u16) -> Voter {
        Voter { node: NodeId(node), incarnation: Incarnation(1) }
    }

    /// The answer of a logger in a cluster whose voters are 0, 1 and 2.
    fn answer(node: u16, round: u64, seq: u64) -> Answer {
        let last = Position { epoch: Epoch(1), seq: Seq(seq), ..Position::GENESIS };
        let loggers = Electorate::new([0, 1, 2].map(voter));
        let grant = Grant {
            epoch: Epoch(1),
            sequencer: NodeId(9),
            nonce: 1,
            quorum: Quorum::Majority(loggers.clone()),
            loggers,
            opening: CommitStart::AtStart,
            adopted: AdoptedHistory::Whole,
            started: true,
        };
        let state = LoggerState {
            voter: voter(node),
            promised: Epoch(1),
            grant: Some(grant),
            fence: Epoch(0),
            last,
            executed: last,
            journal: JournalState::Absent,
        };
        Answer::State(Round(round), Box::new(state))
    }

    fn verdict(round: u64, seq: Option<u64>) -> Option<Verdict> {
        Some(Verdict { round: Round(round), target: seq.map(|seq| (Epoch(1), Seq(seq))) })
    }

    #[test]
    fn a_round_needs_a_majority_of_the_voters_and_takes_the_latest_request() {
        let mut rounds = Rounds::new(4);
        assert_eq!(rounds.handle(3, answer(3, 1, 5)), None, "it does not vote");
        assert_eq!(rounds.handle(0, answer(0, 1, 9)), None);
        assert_eq!(rounds.handle(1, answer(1, 1, 7)), verdict(1, Some(9)));
        assert_eq!(rounds.handle(2, answer(2, 2, 7)), None, "the others were asked before round 2");
        assert_eq!(rounds.handle(1, answer(1, 3, 12)), verdict(2, Some(12)));
    }

    #[test]
    fn a_round_fails_once_every_logger_has_been_asked_in_vain() {
        let mut rounds = Rounds::new(3);
        assert_eq!(rounds.handle(0, answer(0, 1, 9)), None);
        assert_eq!(rounds.handle(1, Answer::Failed(Round(1))), None);
        assert_eq!(rounds.handle(2, Answer::Failed(Round(1))), verdict(1, None));
    }
}
