//! How a sequencer becomes the leader of an epoch that it was granted (phase 1 of Paxos).
//!
//! The candidate collects promises from a quorum of loggers, which fences the previous leader. It then adopts
//! the most up-to-date log among the responses, comparing the last frame's epoch first and the length second,
//! as Raft does. Because quorums intersect, that log contains every committed frame, unless an operator has
//! accepted a loss.
//!
//! Sequencers store nothing on disk, so the candidate fetches any missing frames from the logger that holds
//! the adopted log. If that logger stops responding, the candidate discards its response and chooses again
//! once it has a quorum.

use crate::electorate::{Electorate, Voter};
use crate::planted::{Fault, planted};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use wire::command::{AdoptedHistory, CommitStart};
use wire::{Epoch, Nanos, NodeId, Position};

/// The supervisors' grant of an epoch to one sequencer process.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Grant {
    /// The epoch.
    pub epoch: Epoch,
    /// The sequencer that leads the epoch.
    pub sequencer: NodeId,
    /// Identifies the process of the sequencer.
    pub nonce: u64,
    /// The loggers that vote in the epoch.
    pub loggers: Electorate,
    /// The loggers whose promises are needed before the epoch can begin.
    pub quorum: Quorum,
    /// Which frame opens the epoch, `EpochStart` or `EpochOpen`. Nothing commits in the epoch until a
    /// majority has acknowledged that frame.
    pub opening: CommitStart,
    /// Whether the adopted log is known to contain all acknowledged frames.
    pub adopted: AdoptedHistory,
    /// Whether the supervisors have recorded the start of the epoch in their Raft log (the control log).
    pub started: bool,
}

/// The promises that an epoch needs.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Quorum {
    /// A majority of these loggers must promise. They are the voters of the last started epoch.
    Majority(Electorate),
    /// All of these loggers must promise. This applies to a cold start, where no earlier voter set is known
    /// and any of them could have the most up-to-date log.
    All(Electorate),
}

impl Quorum {
    /// The loggers whose promises count towards the quorum.
    #[must_use]
    pub fn voters(&self) -> &Electorate {
        match self {
            Self::Majority(voters) | Self::All(voters) => voters,
        }
    }

    /// The number of promises needed.
    #[must_use]
    pub fn required(&self) -> usize {
        match self {
            Self::Majority(_) if planted(Fault::SinglePromiseQuorum) => 1,
            Self::Majority(voters) => voters.majority(),
            Self::All(voters) => voters.len(),
        }
    }
}

/// A logger's promise to a candidate, with the end of its log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct PrepareResponse {
    /// The promised epoch.
    pub epoch: Epoch,
    /// Identifies the sequencer process to which the promise was made.
    pub nonce: u64,
    /// The logger that responds.
    pub member: Voter,
    /// The last position of its log.
    pub last: Position,
}

/// An action that the candidate requests from its driver.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CandidateAction {
    /// Request the promises of all loggers.
    RequestPromises,
    /// Fetch a logger's log between two positions.
    FetchLog {
        /// The logger that has the log.
        holder: NodeId,
        /// The last position that the candidate holds.
        after: Position,
        /// The last position to fetch.
        upto: Position,
    },
    /// Begin the epoch. The candidate has every frame of the log that it chose to continue.
    BeginEpoch {
        /// The last position of the adopted history.
        parent: Position,
    },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum CandidateState {
    /// Waiting for a quorum of promises, and then briefly for any stragglers.
    Requesting,
    /// Fetching the adopted log from `holder`.
    Fetching { holder: Voter, upto: Position, last_frame: Nanos },
    /// The epoch has begun.
    Begun,
}

/// The timeouts of a candidate.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct CandidateTimeouts {
    /// After this time the candidate requests missing promises again.
    pub retry: Nanos,
    /// How long the candidate waits for further promises once it has a quorum: another logger may have a
    /// longer log.
    pub linger: Nanos,
    /// How long the candidate waits for the next frames of the adopted log before it discards that logger's
    /// response and chooses again.
    pub fetch: Nanos,
}

/// The state machine that takes a sequencer from the grant of an epoch to the epoch's first frame.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Candidacy {
    grant: Grant,
    timeouts: CandidateTimeouts,
    responses: BTreeMap<Voter, Position>,
    /// The last position that the candidate knows to be committed.
    committed: Position,
    /// The last position of the adopted log that the candidate has so far.
    held: Position,
    /// The end of the uncommitted frames that the candidate has received from the previous leader.
    tail: Option<Position>,
    state: CandidateState,
    request_at: Nanos,
    quorum_since: Option<Nanos>,
}

impl Candidacy {
    /// Creates a candidate that already has the log up to `committed`. Those frames are committed, so they
    /// are part of whichever logger's log the candidate chooses to continue.
    #[must_use]
    pub fn new(grant: Grant, committed: Position, timeouts: CandidateTimeouts, now: Nanos) -> Self {
        Self {
            grant,
            timeouts,
            responses: BTreeMap::new(),
            committed,
            held: committed,
            tail: None,
            state: CandidateState::Requesting,
            request_at: now,
            quorum_since: None,
        }
    }

    /// Records that the candidate also has the previous leader's uncommitted frames up to `last`. If they
    /// contain or extend the adopted log, the epoch begins after them, and nothing is fetched or dropped.
    ///
    /// They are ignored after a cold grant or if epochs were skipped, because an operator may have given them up.
    #[must_use]
    pub fn with_tail(self, last: Position) -> Self {
        let is_ordinary = matches!(self.grant.quorum, Quorum::Majority(_))
            && self.grant.adopted == AdoptedHistory::Whole
            && self.grant.epoch.0 == last.epoch.0 + 1;
        Self { tail: is_ordinary.then_some(last), ..self }
    }

    /// The grant of the epoch that this candidate prepares.
    #[must_use]
    pub fn grant(&self) -> &Grant {
        &self.grant
    }

    /// The last position of the adopted log that the candidate has so far.
    #[must_use]
    pub fn held(&self) -> Position {
        self.held
    }

    /// Handles a logger's promise.
    pub fn handle_response(&mut self, now: Nanos, response: &PrepareResponse) {
        let mine = response.epoch == self.grant.epoch && response.nonce == self.grant.nonce;
        if !mine || self.state == CandidateState::Begun {
            return;
        }
        self.responses.insert(response.member, response.last);
        if self.quorum_since.is_none() && self.has_quorum() {
            self.quorum_since = Some(now);
        }
    }

    /// Records that the adopted log has been fetched up to `held`. The caller must have checked that the
    /// fetched frames extend the hash chain.
    pub fn handle_fetched(&mut self, now: Nanos, held: Position) {
        if let CandidateState::Fetching { last_frame, .. } = &mut self.state {
            *last_frame = now;
            self.held = held;
        }
    }

    /// The next action. Call it until it returns `None`.
    pub fn poll(&mut self, now: Nanos) -> Option<CandidateAction> {
        match self.state {
            CandidateState::Begun => None,
            CandidateState::Requesting => self.poll_requesting(now),
            CandidateState::Fetching { upto, .. } if self.held == upto => {
                self.state = CandidateState::Begun;
                Some(CandidateAction::BeginEpoch { parent: upto })
            }
            CandidateState::Fetching { holder, last_frame, .. }
                if now.since(last_frame) >= self.timeouts.fetch =>
            {
                // The logger whose log is being fetched has stopped responding. Discard its promise and wait
                // for a quorum without it. Also roll back the frames fetched so far, because the log chosen
                // next may not contain them.
                self.responses.remove(&holder);
                self.held = self.committed;
                self.state = CandidateState::Requesting;
                self.quorum_since = self.has_quorum().then_some(now);
                self.request_at = now;
                self.poll_requesting(now)
            }
            CandidateState::Fetching { .. } => None,
        }
    }

    /// When to poll again if no message arrives earlier.
    #[must_use]
    pub fn next_deadline(&self) -> Option<Nanos> {
        match self.state {
            CandidateState::Begun => None,
            CandidateState::Requesting => {
                let lingered = self.quorum_since.map(|since| since.saturating_add(self.timeouts.linger));
                Some(lingered.map_or(self.request_at, |at| at.min(self.request_at)))
            }
            CandidateState::Fetching { last_frame, .. } => {
                Some(last_frame.saturating_add(self.timeouts.fetch))
            }
        }
    }

    fn poll_requesting(&mut self, now: Nanos) -> Option<CandidateAction> {
        if let Some(since) = self.quorum_since
            && (now.since(since) >= self.timeouts.linger || self.has_all_responses())
        {
            return Some(self.adopt(now));
        }
        if now < self.request_at {
            return None;
        }
        self.request_at = now.saturating_add(self.timeouts.retry);
        Some(CandidateAction::RequestPromises)
    }

    /// Adopts the most up-to-date log among the responses: highest epoch of the last frame first, then
    /// greatest length. That log contains every frame that a quorum can have committed.
    fn adopt(&mut self, now: Nanos) -> CandidateAction {
        crate::invariant!(self.has_quorum(), "epoch {} adopts a log without a quorum", self.grant.epoch);
        // A logger without a vote may hold a longer copy of the voters' log. But if its log ends in a later
        // epoch than any of theirs, it can be an abandoned history, which lacks what they have committed.
        let votes = |member: &Voter| self.grant.quorum.voters().contains(*member);
        let of_voters = self.responses.iter().filter(|(member, _)| votes(member));
        let latest = of_voters.map(|(_, last)| last.epoch).max();
        let eligible = self.responses.iter().filter(|(_, last)| Some(last.epoch) <= latest);
        let best = eligible.max_by_key(|(_, last)| {
            let epoch = if planted(Fault::AdoptLongest) { Epoch(0) } else { last.epoch };
            (epoch, last.seq)
        });
        let (&holder, &upto) = best.expect("enough have answered, and enough is at least one");
        assert!(
            upto.seq >= self.held.seq || planted(Fault::AdoptLongest) || planted(Fault::SinglePromiseQuorum),
            "the best log of a quorum ends at {upto}, before the committed {}",
            self.held
        );
        // An epoch has one writer, so of two logs that end in the same epoch, the shorter is a prefix of the other.
        if let Some(tail) = self.tail.filter(|tail| tail.epoch == upto.epoch && tail.seq >= upto.seq) {
            self.state = CandidateState::Begun;
            return CandidateAction::BeginEpoch { parent: tail };
        }
        if upto == self.held {
            self.state = CandidateState::Begun;
            return CandidateAction::BeginEpoch { parent: upto };
        }
        self.state = CandidateState::Fetching { holder, upto, last_frame: now };
        CandidateAction::FetchLog { holder: holder.node, after: self.held, upto }
    }

    fn has_quorum(&self) -> bool {
        let quorum = &self.grant.quorum;
        self.responses.keys().filter(|member| quorum.voters().contains(**member)).count() >= quorum.required()
    }

    fn has_all_responses(&self) -> bool {
        self.grant.quorum.voters().iter().all(|voter| self.responses.contains_key(&voter))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use wire::{Incarnation, Seq};

    #[test]
    fn a_logger_without_a_vote_may_extend_the_voters_log_but_not_replace_it() {
        let [voter, other] = [4, 5].map(|node| Voter { node: NodeId(node), incarnation: Incarnation(1) });
        let at = |epoch, seq| Position { epoch: Epoch(epoch), seq: Seq(seq), ..Position::GENESIS };
        for (offered, holder, upto) in [(at(3, 60), other, at(3, 60)), (at(8, 60), voter, at(3, 50))] {
            let (epoch, nonce, loggers) = (Epoch(9), 1, Electorate::new([voter]));
            let grant = Grant {
                epoch,
                sequencer: NodeId(1),
                nonce,
                quorum: Quorum::Majority(loggers.clone()),
                loggers,
                opening: CommitStart::AtStart,
                adopted: AdoptedHistory::Whole,
                started: true,
            };
            let timeouts = CandidateTimeouts { retry: Nanos(10), linger: Nanos(0), fetch: Nanos(10) };
            let mut candidacy = Candidacy::new(grant, Position::GENESIS, timeouts, Nanos(0));
            for (member, last) in [(other, offered), (voter, at(3, 50))] {
                candidacy.handle_response(Nanos(0), &PrepareResponse { epoch, nonce, member, last });
            }
            let fetch = CandidateAction::FetchLog { holder: holder.node, after: Position::GENESIS, upto };
            assert_eq!(candidacy.poll(Nanos(0)), Some(fetch));
        }
    }
}
