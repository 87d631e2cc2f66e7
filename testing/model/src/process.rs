//! A process that was granted an epoch: first a candidate, then a leader.

use crate::log::{Log, ReleasedHistory, StoredFrame};
use crate::logger::CLUSTER;
use crate::properties::{Invariant, Violation};
use cluster::acceptor::LogView;
use cluster::candidacy::CandidateTimeouts;
use cluster::{Candidacy, CandidateAction, CommitTracker, CommittedStream, Grant, PrepareResponse, Voter};
use wire::command::{CommitStart, EpochStart};
use wire::{Ack, Epoch, Nanos, NodeId, Position};

/// Time is counted in steps, and each timeout is one step. Requests are not repeated: the network keeps them.
const TIMEOUTS: CandidateTimeouts =
    CandidateTimeouts { retry: Nanos(1 << 40), linger: Nanos(1), fetch: Nanos(1) };

/// A process that was granted an epoch.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Process {
    /// The grant.
    pub grant: Grant,
    /// The history that it holds: first the one to adopt, then its own stream.
    pub log: Log,
    /// Its phase.
    pub phase: Phase,
    /// A holder has not answered while its log was fetched.
    pub holder_timed_out: bool,
    /// Whether its epoch was reserved for it.
    pub was_reserved: bool,
}

/// The phase of a process.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Phase {
    /// It collects promises, or fetches a log.
    Candidate(Box<Candidate>),
    /// It leads its epoch.
    Leader(Box<Leader>),
}

/// A candidate.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Candidate {
    /// The core.
    pub core: Candidacy,
    /// Its local time.
    pub now: Nanos,
    /// The responses that count: a copy of what the core holds, to distinguish states.
    pub responses: Vec<(Voter, Position)>,
    /// The node whose log is fetched, and the position to fetch.
    pub fetching: Option<(NodeId, Position)>,
    /// The last position that it held from the start. Fetched frames follow it.
    pub base: Position,
    /// The previous leader's log, if it holds that leader's uncommitted frames too.
    pub tail: Option<Log>,
}

/// A leader.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Leader {
    /// The position that its epoch continues.
    pub parent: Position,
    /// Whether its epoch needs no `EpochOpen`, or has one.
    pub opened: bool,
    /// A follower that receives everything of this epoch at once. It releases what any follower of the epoch
    /// could release.
    pub instant_follower: CommittedStream<StoredFrame>,
}

impl Process {
    /// A process that was granted an epoch and holds this committed history.
    #[must_use]
    pub fn new(grant: Grant, log: Log) -> Self {
        let base = log.last();
        let mut core = Candidacy::new(grant.clone(), base, TIMEOUTS, Nanos(0));
        // The core first requests promises. The model's network keeps the request.
        while core.poll(Nanos(0)).is_some() {}
        let candidate =
            Candidate { core, now: Nanos(0), responses: Vec::new(), fetching: None, base, tail: None };
        Self {
            grant,
            log,
            phase: Phase::Candidate(Box::new(candidate)),
            holder_timed_out: false,
            was_reserved: false,
        }
    }

    /// Gives a new candidate the previous leader's whole log.
    pub fn set_tail(&mut self, tail: Log) {
        if let Phase::Candidate(candidate) = &mut self.phase {
            candidate.core = candidate.core.clone().with_tail(tail.last());
            candidate.tail = Some(tail);
        }
    }

    /// The granted epoch.
    #[must_use]
    pub fn epoch(&self) -> Epoch {
        self.grant.epoch
    }

    /// The candidate, if it is one.
    #[must_use]
    pub fn candidate(&self) -> Option<&Candidate> {
        match &self.phase {
            Phase::Candidate(candidate) => Some(candidate),
            Phase::Leader(_) => None,
        }
    }

    /// The leader, if it is one.
    #[must_use]
    pub fn leader(&self) -> Option<&Leader> {
        match &self.phase {
            Phase::Leader(leader) => Some(leader),
            Phase::Candidate(_) => None,
        }
    }

    /// A candidate receives a response.
    pub fn handle_response(&mut self, response: &PrepareResponse) {
        let Phase::Candidate(candidate) = &mut self.phase else { return };
        candidate.core.handle_response(candidate.now, response);
        candidate.responses.retain(|(member, _)| *member != response.member);
        candidate.responses.push((response.member, response.last));
        candidate.responses.sort_unstable_by_key(|(member, _)| *member);
    }

    /// A candidate's timeout passes. True if that changes something.
    pub fn wait(&mut self, released: &ReleasedHistory) -> Result<bool, Violation> {
        let Phase::Candidate(candidate) = &mut self.phase else { return Ok(false) };
        candidate.now = Nanos(candidate.now.0 + 1);
        let silent = candidate.fetching.take();
        if let Some((holder, _)) = silent {
            candidate.responses.retain(|(member, _)| member.node != holder);
            self.holder_timed_out = true;
        }
        let acted = self.poll(released)?;
        Ok(acted || silent.is_some())
    }

    /// A candidate has fetched another frame.
    pub fn fetched(&mut self, frame: &StoredFrame, released: &ReleasedHistory) -> Result<(), Violation> {
        let Phase::Candidate(candidate) = &mut self.phase else { return Ok(()) };
        let held = self.log.last();
        if !frame.frame().follows(held) {
            // The holder has everything committed, and so everything that the candidate held before.
            let how = format!(
                "{} of the best log does not follow {held}, which the candidate holds",
                frame.position
            );
            return Err(Violation::new(Invariant::ServedWasSent, how));
        }
        self.log.append(frame.clone());
        candidate.core.handle_fetched(candidate.now, frame.position);
        self.poll(released).map(|_| ())
    }

    fn poll(&mut self, released: &ReleasedHistory) -> Result<bool, Violation> {
        let Phase::Candidate(candidate) = &mut self.phase else { return Ok(false) };
        let Some(action) = candidate.core.poll(candidate.now) else { return Ok(false) };
        match action {
            // The network keeps the request.
            CandidateAction::RequestPromises => Ok(false),
            CandidateAction::FetchLog { holder, after, upto } => {
                // Frames of an earlier holder are no part of this log.
                self.log.truncate_after(after.seq);
                candidate.fetching = Some((holder, upto));
                Ok(true)
            }
            CandidateAction::BeginEpoch { parent } => {
                if let Some(tail) = candidate.tail.take().filter(|tail| tail.last() == parent) {
                    self.log = tail;
                }
                self.log.truncate_after(parent.seq);
                self.begin(parent, released)?;
                Ok(true)
            }
        }
    }

    fn begin(&mut self, parent: Position, released: &ReleasedHistory) -> Result<(), Violation> {
        if self.log.last() != parent {
            let how = format!("it begins behind {parent} and holds {}", self.log.last());
            return Err(Violation::new(Invariant::ServedWasSent, how));
        }
        if let Some(lost) = released.missing_in(self.epoch(), &self.log) {
            let how = format!("epoch {} begins behind {parent}, without {lost}", self.epoch());
            return Err(Violation::new(Invariant::ReleasedIsFinal, how));
        }
        let (loggers, logger_count) = self.grant.loggers.to_members();
        let start = EpochStart {
            parent_epoch: parent.epoch,
            sequencer: self.grant.sequencer,
            logger_count,
            parent_seq: parent.seq,
            parent_chain: parent.chain,
            nonce: self.grant.nonce,
            cluster: CLUSTER,
            loggers,
            opening: self.grant.opening,
            adopted: self.grant.adopted,
            reserved: [0; 6],
        };
        let mut instant_follower = CommittedStream::new(Position::GENESIS, 1);
        instant_follower.handle_epoch(self.epoch(), Position::GENESIS);
        let opened = self.grant.opening == CommitStart::AtStart;
        let adopted = self.log.frames().to_vec();
        self.phase = Phase::Leader(Box::new(Leader { parent, opened, instant_follower }));
        for frame in adopted {
            self.follower_receives(&frame)?;
        }
        self.stamp(StoredFrame::start(&start, parent, self.epoch()))
    }

    /// Stamps a client's command.
    pub fn stamp_command(&mut self) -> Result<(), Violation> {
        let frame = StoredFrame::command(self.grant.nonce, self.log.last(), self.epoch());
        self.stamp(frame)
    }

    /// Stamps `EpochOpen`.
    pub fn stamp_open(&mut self) -> Result<(), Violation> {
        let frame = StoredFrame::open(self.grant.sequencer, self.log.last(), self.epoch());
        self.stamp(frame)?;
        if let Phase::Leader(leader) = &mut self.phase {
            leader.opened = true;
        }
        Ok(())
    }

    fn stamp(&mut self, frame: StoredFrame) -> Result<(), Violation> {
        self.follower_receives(&frame)?;
        self.log.append(frame);
        Ok(())
    }

    fn follower_receives(&mut self, frame: &StoredFrame) -> Result<(), Violation> {
        let Phase::Leader(leader) = &mut self.phase else { return Ok(()) };
        leader
            .instant_follower
            .handle_frame(&frame.frame(), frame.clone())
            .map_err(|mismatch| Violation::new(Invariant::NoFailedAssertion, mismatch.to_string()))
    }

    /// The epoch's instant follower receives an acknowledgement.
    pub fn handle_ack(&mut self, ack: &Ack) {
        if let Phase::Leader(leader) = &mut self.phase {
            leader.instant_follower.handle_ack(ack);
        }
    }

    /// The next frame that the epoch's instant follower releases.
    pub fn poll_released(&mut self) -> Option<StoredFrame> {
        match &mut self.phase {
            Phase::Leader(leader) => leader.instant_follower.poll_committed().map(|(_, frame)| frame),
            Phase::Candidate(_) => None,
        }
    }

    /// The commit rule of this epoch, applied to everything sent so far.
    #[must_use]
    pub fn commit(&self) -> Option<&CommitTracker> {
        self.leader().map(|leader| leader.instant_follower.commit_tracker())
    }
}
