//! Disputes: opens one when engines report different states, and settles it by the results of their replays.

use super::Supervisor;
use crate::control_log::ControlRecord;
use crate::divergence::{Dispute, DisputedDigest, Disputes, DivergencePoint, FencedEngine, ReplayFinding};
use crate::message::Message;
use std::collections::BTreeMap;
use wire::{Nanos, NodeId};

/// The interval of warnings about an open dispute.
const WARNING_INTERVAL: Nanos = Nanos(5 * Nanos::SECOND.0);

/// Why the supervisors cannot yet decide which of two diverged engines is wrong.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum DisputeBlocker {
    /// These live engines have not yet reported the result of their replay.
    AwaitingFindings(Vec<NodeId>),
    /// The replays of the same log had different results, so they prove nothing. An operator must stop one of
    /// the engines; then the other one's result counts.
    ConflictingFindings([(NodeId, ReplayFinding); 2]),
}

/// What engines have reported about disputes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct DisputeState {
    /// The last dispute that each engine reported, and when.
    reported: BTreeMap<NodeId, (Dispute, Nanos)>,
    /// The results of replays for the open dispute.
    findings: BTreeMap<NodeId, ReplayFinding>,
    /// When this supervisor learned of the open dispute.
    since: Nanos,
    /// The time of the next warning about the open dispute.
    warn_at: Nanos,
    /// Whether the operator has already been warned about conflicting replay results.
    conflict_reported: bool,
}

impl DisputeState {
    /// Discards the replay results and restarts the warning timer when a dispute is opened or settled.
    pub(super) fn reset(&mut self, now: Nanos) {
        self.findings.clear();
        self.since = now;
        self.warn_at = now.saturating_add(WARNING_INTERVAL);
        self.conflict_reported = false;
    }
}

impl Supervisor {
    /// Handles an engine's report that two engines differ.
    pub(super) fn handle_reported_dispute(&mut self, now: Nanos, from: NodeId, dispute: Dispute) {
        if self.roster.engines.contains(&from) {
            self.disputes.reported.insert(from, (dispute, now));
        }
    }

    /// Handles the result of an engine's replay, if it is for the open dispute. Engines repeat it.
    pub(super) fn handle_finding(&mut self, from: NodeId, finding: ReplayFinding) {
        let Disputes { number, open: Some(open), .. } = self.control.disputes() else { return };
        if finding.number == *number && open.digest_of(from, finding.token).is_some() {
            self.disputes.findings.insert(from, finding);
        }
    }

    /// The announcement of all disputes, once there has been one.
    pub(super) fn dispute_announcement(&self) -> Option<Message> {
        let disputes = self.control.disputes();
        (disputes.number > 0).then(|| Message::Disputes(disputes.clone()))
    }

    /// Proposes opening a dispute when an engine has recently reported that two engines' states differ. No
    /// other dispute may be open, and both engine processes must be alive.
    pub(super) fn open_dispute(&self, now: Nanos) -> Option<ControlRecord> {
        let Disputes { number, open: None, .. } = self.control.disputes() else { return None };
        let fresh = |at: Nanos| now.since(at) < self.timeouts.failover;
        let disputes =
            self.disputes.reported.values().filter(|(_, at)| fresh(*at)).map(|(dispute, _)| *dispute);
        let counts = |dispute: &Dispute| {
            dispute.is_sound() && dispute.between.iter().all(|process| self.is_disputable(now, process))
        };
        let dispute = disputes.filter(counts).min_by_key(|dispute| dispute.at.seq)?;
        Some(ControlRecord::Dispute { number: number + 1, dispute })
    }

    /// Whether the engine process is alive and not fenced.
    fn is_disputable(&self, now: Nanos, process: &DisputedDigest) -> bool {
        let here =
            self.heartbeat_of(now, process.engine).is_some_and(|heartbeat| heartbeat.token == process.token);
        here && self.roster.engines.contains(&process.engine)
            && !self.control.is_fenced(process.engine, process.token)
    }

    /// Settles the open dispute if it can be decided.
    pub(super) fn settle_dispute(&self, now: Nanos) -> Option<ControlRecord> {
        let wrong = self.decide_dispute(now)?.ok()?;
        Some(ControlRecord::Settle { number: self.control.disputes().number, wrong })
    }

    /// Why the open dispute cannot be settled yet, if there is one.
    #[must_use]
    pub fn dispute_blocker(&self, now: Nanos) -> Option<DisputeBlocker> {
        self.decide_dispute(now)?.err()
    }

    /// Returns a warning for the operator if one is due. Conflicting replay results are reported immediately,
    /// and any other open dispute after `WARNING_INTERVAL`. Both warnings repeat at that interval.
    pub fn poll_dispute_warning(&mut self, now: Nanos) -> Option<DisputeBlocker> {
        let why = self.dispute_blocker(now)?;
        let news = matches!(why, DisputeBlocker::ConflictingFindings(_))
            && !std::mem::replace(&mut self.disputes.conflict_reported, true);
        if !news && now < self.disputes.warn_at {
            return None;
        }
        self.disputes.warn_at = now.saturating_add(WARNING_INTERVAL);
        Some(why)
    }

    /// Decides which of the two diverged engine processes to fence, by comparing their digests with the
    /// result of replaying the log. Only the replays of live processes count, so an operator can exclude an
    /// engine by stopping it. A process that appears dead is still fenced if its digest is wrong, because it
    /// might come back.
    fn decide_dispute(&self, now: Nanos) -> Option<Result<Vec<FencedEngine>, DisputeBlocker>> {
        let Disputes { number, open: Some(open), .. } = self.control.disputes() else { return None };
        let here =
            open.between.iter().filter(|process| !self.has_ended(now, process)).map(|process| process.engine);
        let (mut found, mut missing) = (Vec::new(), Vec::new());
        for engine in here {
            match self.disputes.findings.get(&engine) {
                Some(finding) => found.push((engine, *finding)),
                None => missing.push(engine),
            }
        }
        Some(match found[..] {
            _ if !missing.is_empty() => Err(DisputeBlocker::AwaitingFindings(missing)),
            [one, other] if one.1.replayed != other.1.replayed => {
                Err(DisputeBlocker::ConflictingFindings([one, other]))
            }
            [(_, ReplayFinding { replayed, .. }), ..] => {
                let wrong = open.between.iter().filter(|process| process.digest != replayed);
                Ok(wrong.map(|process| self.fence(*number, open, process)).collect())
            }
            [] => Ok(Vec::new()),
        })
    }

    /// Whether one of the diverged engine processes has restarted or stopped sending heartbeats. Missing
    /// heartbeats count only once this supervisor has known of the dispute for a full failover timeout.
    fn has_ended(&self, now: Nanos, process: &DisputedDigest) -> bool {
        match self.heartbeat_of(now, process.engine) {
            Some(heartbeat) => heartbeat.token != process.token,
            None => now.since(self.disputes.since) >= self.timeouts.failover,
        }
    }

    /// Builds the record that fences an engine process whose state is wrong. If that engine's own replay of
    /// the log found where it diverged, the record gives that position.
    fn fence(&self, number: u64, open: &Dispute, process: &DisputedDigest) -> FencedEngine {
        let own = self.disputes.findings.get(&process.engine).map(|finding| finding.differs);
        let differs = own
            .filter(|differs| *differs != DivergencePoint::Nowhere)
            .unwrap_or(DivergencePoint::Before(open.at));
        FencedEngine { engine: process.engine, token: process.token, number, differs }
    }
}
