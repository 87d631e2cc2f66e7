//! Handles digest mismatches between engines. The monitor reports a mismatch to the supervisors, replays the
//! log once they open a dispute, and tells the engine to rebuild its state if they fence it.

use super::digest_comparison::DigestComparison;
use super::digest_history::RememberedDigests;
use super::dispute_replay::{DisputeReplayer, ReplayRequest};
use super::shared::{DigestAgreement, Shared};
use app::Machine;
use cluster::text::DIVERGENCE_HINT;
use cluster::{Dispute, Disputes, FencedEngine, Message, NodeHeartbeat, ReplayFinding};
use wire::{DigestAnnouncement, Nanos, NodeId, Position, Seq};

/// How often to poll a running replay for its result.
const POLL_INTERVAL: Nanos = Nanos::from_micros(500);

/// Fatal error: the engine was fenced for diverging, rebuilt its state, and was fenced again.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "this engine was found wrong twice since it was started, in the disputes {first} and {second}: its results differ from a replay \
     of the log, also after a restart. Take this machine out of service, or run the build that the other engines run. {hint}",
    hint = DIVERGENCE_HINT
)]
pub struct FencedTwice {
    /// The dispute in which the engine was first fenced.
    pub first: u64,
    /// The dispute in which the engine was fenced again.
    pub second: u64,
}

/// Compares this engine's digests with those of others, and takes part in disputes about them.
#[derive(Debug)]
pub(super) struct DivergenceMonitor {
    comparison: DigestComparison,
    replayer: Box<dyn DisputeReplayer>,
    /// The digest mismatch involving this engine that the supervisors are currently resolving, with its
    /// dispute number. The log replay for it is running or has finished.
    dispute: Option<(u64, Dispute)>,
    finding: Option<ReplayFinding>,
    poll_at: Option<Nanos>,
    /// The number of the dispute in which the supervisors found this engine's state wrong and fenced it, if
    /// that has happened since startup. Being fenced a second time is fatal.
    fenced: Option<u64>,
}

impl DivergenceMonitor {
    pub(super) fn new(comparison: DigestComparison, replayer: Box<dyn DisputeReplayer>) -> Self {
        Self { comparison, replayer, dispute: None, finding: None, poll_at: None, fenced: None }
    }

    pub(super) fn comparison(&self) -> &DigestComparison {
        &self.comparison
    }

    /// Handles the heartbeat of another node.
    pub(super) fn handle_heartbeat(&mut self, now: Nanos, from: NodeId, heartbeat: &NodeHeartbeat) {
        self.comparison.handle_heartbeat(now, from, heartbeat);
    }

    /// Handles the hot engine's announcement of its digest.
    pub(super) fn handle_announcement(&mut self, announcement: &DigestAnnouncement) {
        self.comparison.handle_announcement(announcement);
    }

    /// Handles the disputes that a supervisor reports. Returns true if this process is fenced, and must
    /// rebuild its state.
    pub(super) fn handle_disputes(&mut self, disputes: &Disputes) -> Result<bool, FencedTwice> {
        self.comparison.handle_disputes(disputes);
        let Some(fence) = self.comparison.fence() else { return Ok(false) };
        self.log_fence(fence);
        let second = fence.number;
        match self.fenced.replace(second) {
            Some(first) => Err(FencedTwice { first, second }),
            None => Ok(true),
        }
    }

    fn log_fence(&self, fence: FencedEngine) {
        let dispute = self.dispute.filter(|(number, _)| *number == fence.number);
        let own = dispute.and_then(|(_, dispute)| self.comparison.own_digest(&dispute));
        let truth = self
            .finding
            .map_or_else(|| "unknown".to_owned(), |finding| format!("{:016x}", finding.replayed.0));
        let digest = own.map_or_else(|| "unknown".to_owned(), |own| format!("{:016x}", own.digest.0));
        tracing::error!(
            dispute = fence.number,
            digest,
            truth,
            differs = %fence.differs,
            "found wrong: this engine's state differs from a replay of the log"
        );
    }

    /// Compares digests up to the committed position `here`. Returns true if a new mismatch must be reported
    /// immediately.
    pub(super) fn compare(
        &mut self,
        now: Nanos,
        generation: u32,
        here: Position,
        shared: &Shared<impl Machine>,
    ) -> bool {
        let difference = self.comparison.compare(now, here, &|seq| shared.digest_at(generation, seq));
        if let Some(Dispute { at, between: [one, other] }) = difference {
            tracing::error!(
                %at,
                engine = %one.engine,
                digest = format!("{:016x}", one.digest.0),
                other = %other.engine,
                other_digest = format!("{:016x}", other.digest.0),
                hint = DIVERGENCE_HINT,
                "two engines differ: they have executed the same commands, but have different states"
            );
        }
        difference.is_some()
    }

    /// Starts, polls or cancels the replay, depending on whether this engine is a party to an open dispute.
    /// Returns true if the replay has just produced a finding, which must be reported immediately.
    pub(super) fn replay_dispute(
        &mut self,
        now: Nanos,
        quarantined: &[Position],
        remembered: impl FnOnce(Seq) -> RememberedDigests,
    ) -> bool {
        let open_dispute = self.comparison.open_dispute();
        if open_dispute != self.dispute {
            (self.dispute, self.finding) = (open_dispute, None);
            match open_dispute {
                None => self.replayer.cancel_replay(),
                Some((number, dispute)) => self.start_replay(number, dispute, quarantined, remembered),
            }
        }
        self.poll_at = None;
        if self.dispute.is_some() && self.finding.is_none() {
            self.finding = self.replayer.poll(now);
            match &self.finding {
                None => self.poll_at = Some(now.saturating_add(POLL_INTERVAL)),
                Some(ReplayFinding { number, from, replayed: truth, differs, .. }) => tracing::warn!(
                    dispute = number,
                    truth = format!("{:016x}", truth.0),
                    %from,
                    %differs,
                    "replayed the log: this is the result, and the first position at which this engine differs"
                ),
            }
            return self.finding.is_some();
        }
        false
    }

    fn start_replay(
        &mut self,
        number: u64,
        dispute: Dispute,
        quarantined: &[Position],
        remembered: impl FnOnce(Seq) -> RememberedDigests,
    ) {
        // Only the two engines of a dispute replay the log.
        let Some(own_digest) = self.comparison.own_digest(&dispute) else { return };
        let (at, digests) = (dispute.at, remembered(dispute.at.seq));
        tracing::warn!(dispute = number, %at, remembered = digests.len(), "in a dispute: replaying the log to check this engine's state");
        self.replayer.begin(ReplayRequest {
            number,
            testimony: own_digest,
            at,
            equal: self.comparison.equal_before(&dispute),
            kept: digests,
            quarantined: quarantined.to_vec(),
        });
    }

    /// Returns the unresolved mismatches and the replay's finding, which are repeated with every heartbeat.
    pub(super) fn messages(&mut self, now: Nanos) -> Vec<Message> {
        let differences = self.comparison.unanswered_differences(now).map(Message::EnginesDiffer);
        differences.chain(self.finding.map(Message::DisputeFinding)).collect()
    }

    /// Reports how far a peer engine has confirmed this engine's digest.
    pub(super) fn attested(&self, now: Nanos) -> DigestAgreement {
        if self.comparison.is_disputed() {
            DigestAgreement::Disputed
        } else if self.comparison.is_alone(now) {
            DigestAgreement::NoPeer
        } else {
            DigestAgreement::Upto(self.comparison.attested())
        }
    }

    /// Discards all comparison results. Call this when the engine rebuilds its state.
    pub(super) fn reset(&mut self) {
        self.comparison.reset();
    }

    /// Switches to a new process token, because the supervisors have permanently fenced the old one for
    /// diverging.
    pub(super) fn restart_as(&mut self, token: u64) {
        self.comparison.restart_as(token);
    }

    /// When the running replay must next be polled.
    #[inline]
    pub(super) fn next_deadline(&self) -> Option<Nanos> {
        self.poll_at
    }
}
