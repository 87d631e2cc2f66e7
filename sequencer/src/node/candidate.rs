//! The candidate role: performs the I/O for a `Candidacy` by requesting promises and fetching the log to
//! adopt.

use super::standby::restore;
use super::{SequencerNode, SequencerState};
use crate::committed_state::FrameUpdate;
use anyhow::Context;
use archive::{Action, MAX_ACTIONS_PER_CYCLE, Progress};
use bus::{Delivery, StreamKind, Subscription, Transport};
use cluster::{Candidacy, CandidateAction, Grant, HistoryMismatch, Message};
use std::collections::VecDeque;
use wire::command::AdoptedHistory;
use wire::{Frame, Nanos, NodeId, Position};

/// How long a bulk fetch may deliver nothing before the candidate treats it as stalled. This is several times
/// as long as a connection attempt to a dead logger takes.
const BULK_PATIENCE: Nanos = Nanos::from_millis(2_000);

/// The state that a sequencer keeps between the grant of an epoch and its first frame.
#[derive(Debug)]
pub(super) struct CandidateState {
    pub(super) candidacy: Candidacy,
    pub(super) adopted_log: AdoptedLog,
    /// The uncommitted frames that this process had received as a standby.
    pub(super) tail: AdoptedLog,
    /// The logger whose log is adopted, and the log's last position.
    pub(super) fetch: Option<(NodeId, Position)>,
}

impl CandidateState {
    /// Returns the candidacy's next action.
    fn poll(&mut self, now: Nanos) -> Option<CandidateAction> {
        let action = self.candidacy.poll(now)?;
        let AdoptedLog { committed, tail_limit, .. } = self.adopted_log;
        // The candidate may have fetched frames from a logger that then stopped responding. Starting the next
        // fetch normally discards them. If the log chosen instead ends at the committed position, there is no
        // next fetch, so discard them here.
        if action == (CandidateAction::BeginEpoch { parent: committed }) {
            self.adopted_log = AdoptedLog::new(committed, tail_limit);
        } else if action == (CandidateAction::BeginEpoch { parent: self.tail.last() })
            && self.tail.committed == committed
        {
            std::mem::swap(&mut self.adopted_log, &mut self.tail);
        }
        Some(action)
    }
}

/// The frames that a candidate has fetched beyond its committed position.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct AdoptedLog {
    committed: Position,
    entries: Vec<(Position, FrameUpdate)>,
    /// The bytes of the last frames, which the new leader republishes.
    tail: VecDeque<Box<[u8]>>,
    /// The maximum number of commands in the tail.
    tail_limit: usize,
}

impl AdoptedLog {
    /// Creates an empty log that continues after `committed` and retains the frames of its last
    /// `tail_limit` commands.
    pub(crate) fn new(committed: Position, tail_limit: usize) -> Self {
        Self { committed, entries: Vec::new(), tail: VecDeque::new(), tail_limit }
    }

    /// Returns this log with those `frames` that continue it. If they are too many to republish, it takes none,
    /// because the loggers may have no other source for them.
    pub(crate) fn continued_with<'f>(&self, mut frames: impl Iterator<Item = Frame<'f>>) -> Self {
        let mut log = self.clone();
        // A frame that does not follow only ends the usable ones.
        _ = frames.try_for_each(|frame| log.append(&frame));
        if log.tail.len() == log.entries.len() { log } else { self.clone() }
    }

    /// Appends the next frame.
    pub(crate) fn append(&mut self, frame: &Frame<'_>) -> Result<(), HistoryMismatch> {
        let last = self.last();
        if !frame.follows(last) {
            return Err(HistoryMismatch {
                last,
                committed: self.entries.is_empty(),
                frame: frame.position(),
            });
        }
        self.entries.push((frame.position(), FrameUpdate::from_frame(frame)));
        self.tail.push_back(frame.bytes().into());
        while self.last().seq.0 + 1 - self.tail_begins_at() > self.tail_limit as u64 {
            self.tail.pop_front();
        }
        Ok(())
    }

    /// The position of the last fetched frame, or the committed position if there is none.
    pub(crate) fn last(&self) -> Position {
        self.entries.last().map_or(self.committed, |(position, _)| *position)
    }

    /// The position and state update of each fetched frame, in order.
    pub(crate) fn entries(&self) -> impl Iterator<Item = (Position, FrameUpdate)> + '_ {
        self.entries.iter().cloned()
    }

    /// The number of frames.
    pub(crate) fn len(&self) -> usize {
        self.entries.len()
    }

    /// The bytes of the last frames, in order.
    pub(crate) fn tail(&self) -> impl Iterator<Item = &[u8]> {
        self.tail.iter().map(|bytes| &**bytes)
    }

    /// The sequence number of the first command in the tail, or of the next command if the tail is empty.
    pub(crate) fn tail_begins_at(&self) -> u64 {
        let oldest = self.tail.front().and_then(|frame| wire::frame::header_of(frame));
        oldest.map_or(self.last().seq.next(), wire::FrameHeader::first_seq).0
    }
}

impl<T: Transport> SequencerNode<T> {
    /// Receives frames of the log to adopt from the logger that holds it, unless a bulk fetch is running.
    pub(super) fn receive_from_holder(&mut self, now: Nanos) -> anyhow::Result<usize> {
        let Self { state: SequencerState::Candidate(candidate), ports, .. } = self else { return Ok(0) };
        let CandidateState { candidacy, adopted_log, .. } = &mut **candidate;
        let in_bulk = ports.catch_up.is_fetching();
        let mut mismatch = None;
        let work = ports.subscription.poll(now, &mut |_, bytes| {
            let Ok(frame) = Frame::read(bytes) else { return Delivery::Refused };
            if in_bulk {
                return Delivery::Refused;
            }
            match adopted_log.append(&frame) {
                Ok(()) => Delivery::Accepted,
                Err(error) => {
                    mismatch = Some(error);
                    Delivery::Refused
                }
            }
        });
        let work = work.context("cannot receive the sequenced stream")?;
        if let Some(error) = mismatch {
            return Err(error.into());
        }
        if adopted_log.last() != candidacy.held() {
            candidacy.handle_fetched(now, adopted_log.last());
        }
        Ok(work)
    }

    /// Fetches the log to adopt in bulk, from any logger whose log contains its last position.
    pub(super) fn fetch_best_log(&mut self, now: Nanos) -> anyhow::Result<usize> {
        let mut work = 0;
        while work < MAX_ACTIONS_PER_CYCLE {
            let Self {
                state: SequencerState::Candidate(candidate),
                ports,
                following,
                committed_state,
                is_unproven,
                settings,
                ..
            } = self
            else {
                break;
            };
            let CandidateState { candidacy, adopted_log, fetch: Some((holder, upto)), .. } = &mut **candidate
            else {
                break;
            };
            // Pass `None` for the time since which frames have been missing, so that `catch_up` does not time
            // out the retransmission. `Candidacy` has its own timeout for the logger that it fetches from.
            let progress = Progress::behind(adopted_log.last(), *upto, None);
            let Some(action) = ports.catch_up.poll(now, &progress) else { break };
            work += 1;
            match action {
                Action::Subscribe => {
                    let (holder, after, upto) = (*holder, adopted_log.last(), *upto);
                    self.subscribe_to_holder(now, holder, after, upto);
                }
                Action::Unsubscribe => {
                    let session = settings.names.of(StreamKind::History, self.highest_epoch);
                    ports.subscription.begin_session(session, adopted_log.last().seq.next().0);
                }
                Action::Restore(snapshot) => {
                    *following = restore(&snapshot, committed_state)?;
                    *adopted_log = AdoptedLog::new(following.committed(), settings.max_uncommitted.deep);
                    *is_unproven = candidacy.grant().adopted == AdoptedHistory::MayLack;
                }
                Action::Apply(bytes) => {
                    adopted_log.append(&Frame::read(bytes)?)?;
                    ports.catch_up.handle_applied(now);
                }
            }
        }
        if let SequencerState::Candidate(candidate) = &mut self.state
            // A bulk fetch takes longer to start than a retransmission. Report progress meanwhile, so that
            // the candidacy's shorter timeout does not fire.
            && self.ports.catch_up.silence(now).is_some_and(|silence| silence < BULK_PATIENCE)
        {
            candidate.candidacy.handle_fetched(now, candidate.adopted_log.last());
        }
        Ok(work)
    }

    /// Requests the missing frames from the logger that holds the best log.
    fn subscribe_to_holder(&mut self, now: Nanos, holder: NodeId, after: Position, upto: Position) {
        let session = self.settings.names.of(StreamKind::History, self.highest_epoch);
        self.ports.subscription.begin_session(session, after.seq.next().0);
        let holders = self.settings.loggers.get(&holder).copied();
        self.ports.subscription.set_repair_sources(holders.into_iter().collect());
        self.ports.subscription.expect_below(now, upto.seq.next().0);
    }

    pub(super) fn advance_candidacy(&mut self, now: Nanos) -> anyhow::Result<usize> {
        let mut work = 0;
        while let SequencerState::Candidate(candidate) = &mut self.state
            && self.ports.control.is_clock_confirmed()
            && let Some(action) = candidate.poll(now)
        {
            work += 1;
            let &Grant { epoch, nonce, .. } = candidate.candidacy.grant();
            match action {
                CandidateAction::RequestPromises => {
                    self.ports.control.send(Message::Prepare { epoch, nonce });
                }
                CandidateAction::FetchLog { holder, after, upto } => {
                    tracing::info!(%epoch, %holder, %after, %upto, "adopting the best log");
                    let is_first = candidate.fetch.replace((holder, upto)).is_none();
                    self.fetch(now, after, upto, is_first);
                }
                CandidateAction::BeginEpoch { parent } => self.begin(now, parent)?,
            }
        }
        Ok(work)
    }

    /// Starts fetching the log that the new epoch will continue, normally by requesting retransmission from
    /// the logger that has it. A bulk fetch over TCP is used instead if the gap is large or this sequencer
    /// has no history. It is also used after a logger has failed to respond, because the frames may have
    /// moved to the archive.
    fn fetch(&mut self, now: Nanos, after: Position, upto: Position, is_first: bool) {
        if after == Position::GENESIS {
            self.discard_state();
        }
        // Re-read the committed position, which loading a snapshot may have advanced since the grant.
        let after = self.following.committed();
        let Self { state: SequencerState::Candidate(candidate), ports, settings, .. } = self else { return };
        // Discard any frames fetched from a previously chosen logger, because the newly chosen logger's log
        // may have a different tail.
        candidate.adopted_log = AdoptedLog::new(after, settings.max_uncommitted.deep);
        let progress = Progress::behind(after, upto, None);
        if is_first {
            ports.catch_up.follow(now, &progress);
        } else {
            ports.catch_up.fetch(now, &progress);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use cluster::candidacy::CandidateTimeouts;
    use cluster::{Electorate, PrepareResponse, Quorum, Voter};
    use wire::command::{CommitStart, Tick};
    use wire::frame::{self, Origin};
    use wire::{Epoch, Incarnation, MAX_FRAME_LEN, Seq, SourceSeq};

    #[test]
    fn frames_of_a_silent_holder_are_discarded_if_the_next_best_log_needs_no_fetch() {
        let voters = [4, 5, 6].map(|node| Voter { node: NodeId(node), incarnation: Incarnation(1) });
        let (epoch, nonce, committed) = (Epoch(2), 7, Position::GENESIS);
        let grant = Grant {
            epoch,
            sequencer: NodeId(1),
            nonce,
            loggers: Electorate::new(voters),
            quorum: Quorum::Majority(Electorate::new(voters)),
            opening: CommitStart::AtStart,
            adopted: AdoptedHistory::Whole,
            started: false,
        };
        let timeouts = CandidateTimeouts { retry: Nanos(100), linger: Nanos(0), fetch: Nanos(50) };
        let mut candidacy = Candidacy::new(grant, committed, timeouts, Nanos(0));
        let longest = Position { epoch: Epoch(1), seq: Seq(2), ..committed };
        for (member, last) in voters.into_iter().zip([longest, committed, committed]) {
            candidacy.handle_response(Nanos(0), &PrepareResponse { epoch, nonce, member, last });
        }
        let adopted_log = AdoptedLog::new(committed, 8);
        let mut state = CandidateState { candidacy, tail: adopted_log.clone(), adopted_log, fetch: None };
        assert!(matches!(state.poll(Nanos(0)), Some(CandidateAction::FetchLog { .. })));

        let origin = Origin {
            source: NodeId(1),
            incarnation: Incarnation(0),
            source_seq: SourceSeq(0),
            received: Nanos(0),
        };
        let mut bytes = [0; MAX_FRAME_LEN];
        let length = frame::write(&mut bytes, origin, &Tick {});
        let fetched = frame::stamp(&mut bytes[..length], committed, Epoch(1), Nanos(1));
        state.adopted_log.append(&Frame::read(&bytes[..length]).unwrap()).unwrap();
        state.candidacy.handle_fetched(Nanos(1), fetched);

        assert_eq!(state.poll(Nanos(51)), Some(CandidateAction::BeginEpoch { parent: committed }));
        assert_eq!(state.adopted_log, AdoptedLog::new(committed, 8));
    }
}
