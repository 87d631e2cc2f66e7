//! A logger: the acceptor core and its disk, driven as a logger's process drives them.

use crate::log::{Log, StoredFrame};
use crate::properties::{Coverage, CoveragePoint, Invariant, Violation};
use cluster::acceptor::{FrameAction, LogView, PrepareOutcome};
use cluster::planted::{Fault, planted};
use cluster::{Acceptor, PrepareResponse, Promise, Voter};
use wire::{Ack, Epoch, Incarnation, NodeId, Position, Seq};

/// The cluster's number in every message.
pub const CLUSTER: u64 = 7;

/// One logger.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Logger {
    /// The node, and the incarnation of its log.
    pub voter: Voter,
    /// The core.
    pub acceptor: Acceptor,
    /// The promise on its disk.
    pub promise: Promise,
    /// The log on its disk.
    pub log: Log,
    /// A frame of that log which it cannot read.
    pub damaged: Option<Seq>,
    /// The next frame of its session.
    pub cursor: Seq,
    /// Its acknowledgements in the network: the highest of each incarnation in each epoch.
    pub sent_acks: Vec<Ack>,
}

/// What a logger has received of a session.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Received {
    /// A frame that it has appended.
    Appended,
    /// Nothing new.
    NothingNew,
}

impl Logger {
    /// A logger with an empty disk.
    #[must_use]
    pub fn new(voter: Voter) -> Self {
        let promise = Promise::default();
        let (acceptor, log) = (Acceptor::new(promise), Log::default());
        Self { voter, acceptor, promise, log, damaged: None, cursor: Seq(0), sent_acks: Vec::new() }
    }

    /// Handles a candidate's request. The response is sent once the promise is on the disk.
    pub fn prepare(&mut self, epoch: Epoch, nonce: u64) -> Option<PrepareResponse> {
        match self.acceptor.handle_prepare(epoch, nonce) {
            PrepareOutcome::Promised(_) if planted(Fault::PromiseWithFirstFrame) => {}
            PrepareOutcome::Promised(promise) => self.promise = promise,
            PrepareOutcome::AlreadyPromised => {}
            PrepareOutcome::Refused => return None,
        }
        Some(PrepareResponse { epoch, nonce, member: self.voter, last: self.log.last() })
    }

    /// Handles a leader's heartbeat. True if the logger begins to follow its session.
    pub fn follow(&mut self, epoch: Epoch, nonce: u64, parent: Position) -> bool {
        let Some(start) = self.acceptor.handle_leader(epoch, nonce, parent, &self.log) else {
            return false;
        };
        if let Some(promise) = start.promise {
            self.promise = promise;
        }
        self.cursor = start.from;
        true
    }

    /// The acknowledgement of what the log holds, if it is a new one.
    ///
    /// # Errors
    /// If the log does not hold what the session has sent.
    pub fn acknowledge(&mut self, stream: &Log, parent: Position) -> Result<Option<Ack>, Violation> {
        let Some(position) = self.acceptor.acknowledgeable(self.log.last()) else { return Ok(None) };
        let ack =
            Ack { cluster: CLUSTER, logger: self.voter.node, incarnation: self.voter.incarnation, position };
        let same = |one: &Ack| one.incarnation == ack.incarnation && one.position.epoch == position.epoch;
        match self.sent_acks.iter_mut().find(|sent| same(sent)) {
            Some(sent) if sent.position.seq >= position.seq => return Ok(None),
            Some(sent) => *sent = ack,
            None => {
                self.sent_acks.push(ack);
                self.sent_acks.sort_unstable_by_key(|sent| (sent.incarnation, sent.position.epoch));
            }
        }
        let start = stream.position_of(parent.seq.next());
        let held = self.log.holds(parent)
            && start.is_some_and(|start| self.log.holds(start))
            && self.log.position_of(position.seq).is_some_and(|own| stream.holds(own));
        // With this fault planted, the model must find the consequence. This sign of it alone is harmless.
        if held || planted(Fault::CommitBeforeStart) {
            return Ok(Some(ack));
        }
        let how = format!("{} acknowledges {position}, and its log ends at {}", self.voter, self.log.last());
        Err(Violation::new(Invariant::AcknowledgedIsHeld, how))
    }

    /// Receives frames of its session until one is appended. `crashes_in_truncation`: the process crashes
    /// after a truncation, and the frame is not appended.
    ///
    /// # Errors
    /// If it rejects the frames, or rewinds for ever.
    pub fn receive(
        &mut self,
        stream: &Log,
        coverage: &Coverage,
        crashes_in_truncation: bool,
    ) -> Result<Received, Violation> {
        let epoch = self.acceptor.session();
        if epoch.is_none() {
            return Ok(Received::NothingNew);
        }
        for _ in 0..4 * (stream.frames().len() + 1) {
            let Some(frame) = stream.get(self.cursor) else { return Ok(Received::NothingNew) };
            self.cursor = self.cursor.next();
            match self.acceptor.handle_frame(&frame.frame(), &self.log) {
                FrameAction::Append => {
                    // This changes nothing unless the promise was postponed by a planted fault.
                    self.promise = self.acceptor.promise();
                    self.log.append(frame.clone());
                    return Ok(Received::Appended);
                }
                FrameAction::Skip => {}
                FrameAction::RewindTo(from) => {
                    coverage.record(CoveragePoint::Rewind);
                    self.cursor = from;
                }
                FrameAction::TruncateAfter(seq) => {
                    coverage.record(CoveragePoint::Truncation);
                    self.log.truncate_after(seq);
                    if crashes_in_truncation {
                        self.restart();
                    } else {
                        self.log.append(frame.clone());
                    }
                    return Ok(Received::Appended);
                }
                FrameAction::Reject => {
                    let how = format!("{} rejects {} of {epoch:?}", self.voter, frame.position);
                    return Err(Violation::new(Invariant::SessionExtendsLog, how));
                }
            }
        }
        let how =
            format!("{} rewinds for ever in {epoch:?}, its log ends at {}", self.voter, self.log.last());
        Err(Violation::new(Invariant::SessionExtendsLog, how))
    }

    /// Whether the next change of the log would be a truncation.
    #[must_use]
    pub fn would_truncate(&self, stream: &Log) -> bool {
        let mut trial = self.clone();
        let before = trial.log.frames().len();
        matches!(trial.receive(stream, &Coverage::default(), false), Ok(Received::Appended))
            && trial.log.frames().len() <= before
    }

    /// The process restarts with what is on the disk.
    pub fn restart(&mut self) {
        if planted(Fault::ForgetPromise) {
            self.promise = Promise::default();
        }
        self.acceptor = Acceptor::new(self.promise);
        self.cursor = Seq(0);
    }

    /// The disk is lost, and another incarnation begins.
    pub fn lose_disk(&mut self, incarnation: Incarnation) {
        let sent_acks = std::mem::take(&mut self.sent_acks);
        *self = Self { sent_acks, ..Self::new(Voter { incarnation, ..self.voter }) };
    }

    /// The logger's node.
    #[must_use]
    pub fn node(&self) -> NodeId {
        self.voter.node
    }

    /// The frame after this number, if the log may be served to the candidate of this epoch.
    #[must_use]
    pub fn serve(&self, epoch: Epoch, after: Seq) -> Option<&StoredFrame> {
        (self.damaged.is_none() && self.acceptor.may_serve_candidate(epoch))
            .then(|| self.log.get(after.next()))
            .flatten()
    }
}
