//! Appoints the hot engine, its successor and the snapshot writer.

use super::Supervisor;
use crate::control_log::{ChangeReason, ControlRecord};
use crate::message::HotEngine;
use wire::{Nanos, NodeId, Seq, Term};

/// A successor that lags by more committed commands than this gives way to an engine that keeps up. The limit is far
/// below the default `rings.engine`, so the change comes before gateways reject orders for that lag.
const MAX_SUCCESSOR_LAG: u64 = 8_192;
/// The highest lag of an engine that replaces a lagging successor. The margin keeps two engines that lag alike from
/// taking turns.
const MAX_REPLACEMENT_LAG: u64 = MAX_SUCCESSOR_LAG / 2;

impl Supervisor {
    /// Proposes a new hot engine if there is none, or if the current one must be replaced.
    pub(super) fn name_hot_engine(&self, now: Nanos) -> Option<ControlRecord> {
        let (why, failed) = match self.control.hot_engine() {
            None if self.awaits_first_choice(now) => return None,
            None => (ChangeReason::First, None),
            // A fenced engine's events cannot be trusted, so replace it immediately.
            Some(hot) if self.control.is_fenced(hot.engine, hot.token) => {
                (ChangeReason::Diverged, Some((hot.engine, hot.token)))
            }
            // Engines report a term higher than the recorded one: some engine took over, but failed before it
            // could tell the supervisors. Engines that have seen that term ignore the recorded hot engine, so
            // appoint one in a new term.
            Some(_)
                if self.overtaken_since.is_some_and(|since| now.since(since) >= self.timeouts.failover) =>
            {
                (ChangeReason::Silent, None)
            }
            Some(hot) if Some(hot.term) <= self.fencing_term() => (ChangeReason::Requested, None),
            Some(hot) => (self.hot_engine_replacement_reason(now, hot)?, Some((hot.engine, hot.token))),
        };
        let available =
            |node: NodeId| self.available_process(now, node).filter(|token| failed != Some((node, *token)));
        let present = self.roster.engines.iter().filter_map(|node| Some((*node, available(*node)?)));
        let rank = |node: NodeId| (self.candidate_rank(now, node), !self.is_with_leading_sequencer(node));
        let (engine, token) = present.min_by_key(|(node, _)| rank(*node))?;
        let (successor, snapshot_writer) = self.standbys(now, engine, None);
        let after = self.control.hot_engine().map_or(Term(0), |hot| hot.term);
        let term =
            Term(after.max(self.highest_known_term(now)).max(self.fencing_term().unwrap_or_default()).0 + 1);
        Some(ControlRecord::HotEngine {
            after,
            hot: HotEngine { term, engine, token, successor, snapshot_writer },
            why,
        })
    }

    /// A term above those of all abandoned engines. Terms change about as rarely as epochs, so the number of
    /// the fencing epoch serves.
    fn fencing_term(&self) -> Option<Term> {
        self.fence.map(|epoch| Term(epoch.0))
    }

    fn is_with_leading_sequencer(&self, engine: NodeId) -> bool {
        self.control.highest_grant().is_some_and(|grant| self.colocated.contains(&(grant.sequencer, engine)))
    }

    /// Whether to keep waiting for the preferred engine before appointing the first hot engine. Engines that
    /// start together become ready in any order, so the preferred one gets a grace period of one failover
    /// timeout.
    fn awaits_first_choice(&self, now: Nanos) -> bool {
        let choice = self.roster.engines.iter().min_by_key(|node| !self.is_with_leading_sequencer(**node));
        choice.is_some_and(|node| self.available_process(now, *node).is_none())
            && self.engine_ready_since.is_some_and(|since| now.since(since) < self.timeouts.failover)
    }

    /// When an engine first became ready. Returns `None` if none is ready or a hot engine has been appointed.
    pub(super) fn engine_ready_since(&self, now: Nanos) -> Option<Nanos> {
        let is_ready = |node: &NodeId| self.available_process(now, *node).is_some();
        (self.control.hot_engine().is_none() && self.roster.engines.iter().any(is_ready))
            .then(|| self.engine_ready_since.unwrap_or(now))
    }

    /// The highest term that any live engine reports.
    pub(super) fn highest_known_term(&self, now: Nanos) -> Term {
        let engines = self.roster.engines.iter().filter_map(|node| self.heartbeat_of(now, *node));
        engines.map(|heartbeat| heartbeat.term).max().unwrap_or_default()
    }

    /// The engine's process token, if the engine is alive, ready and not fenced, and holds no lost frames.
    fn available_process(&self, now: Nanos, node: NodeId) -> Option<u64> {
        let heartbeat = self.heartbeat_of(now, node)?;
        (heartbeat.ready
            && !self.may_hold_lost_frames(heartbeat)
            && !self.control.is_fenced(node, heartbeat.token))
        .then_some(heartbeat.token)
    }

    /// Proposes recording in the control log that a standby engine has taken over as the hot engine by
    /// itself.
    pub(super) fn record_takeover(&self) -> Option<ControlRecord> {
        let known = self.control.hot_engine()?;
        let hot = self.takeover.filter(|taken| taken.rank() > known.rank())?;
        Some(ControlRecord::HotEngine { after: known.term, hot, why: ChangeReason::TookOver })
    }

    /// Proposes a new successor and snapshot writer if the best choice differs from the recorded one.
    pub(super) fn name_standbys(&self, now: Nanos) -> Option<ControlRecord> {
        let hot = self.control.hot_engine()?;
        let (successor, snapshot_writer) = self.standbys(now, hot.engine, hot.successor);
        let HotEngine { term, engine, .. } = hot;
        ((successor, snapshot_writer) != (hot.successor, hot.snapshot_writer))
            .then_some(ControlRecord::Standbys { term, engine, successor, snapshot_writer })
    }

    /// Chooses the successor (the standby that takes over if `hot` fails) and the engine that writes
    /// snapshots. The `current` successor is kept as long as it is available and not drained, unless it
    /// lags or has fallen silent while another engine keeps up.
    fn standbys(&self, now: Nanos, hot: NodeId, current: Option<NodeId>) -> (Option<NodeId>, Option<NodeId>) {
        let engines = self.roster.engines.iter().copied();
        let mut available: Vec<_> =
            engines.filter(|node| *node != hot && self.available_process(now, *node).is_some()).collect();
        available.sort_by_key(|node| self.control.operators().is_drained(*node));
        let stays = |node: &NodeId| available.contains(node) && !self.control.operators().is_drained(*node);
        let keeps_up = |node: NodeId, max_lag| self.is_heard(now, node) && self.lag_of(node) <= max_lag;
        let replacement =
            available.iter().copied().find(|node| stays(node) && keeps_up(*node, MAX_REPLACEMENT_LAG));
        let successor = match current.filter(stays).or(available.first().copied()) {
            Some(lagging) if !keeps_up(lagging, MAX_SUCCESSOR_LAG) => replacement.or(Some(lagging)),
            choice => choice,
        };
        let other = available.iter().copied().find(|node| Some(*node) != successor);
        let wrong =
            self.heartbeat_of(now, hot).is_some_and(|heartbeat| self.control.is_fenced(hot, heartbeat.token));
        (successor, other.or(successor).or((!wrong).then_some(hot)))
    }

    /// If another ready engine is ahead of the hot engine, returns the hot engine's sequence number and the
    /// time since which it has been stuck there.
    pub(super) fn lagging_since(&self, now: Nanos) -> Option<(Seq, Nanos)> {
        let hot = self.control.hot_engine()?.engine;
        let position = |node| self.heartbeat_of(now, node).map(|heartbeat| heartbeat.position.seq);
        let own = position(hot)?;
        let engines = self.roster.engines.iter().filter(|node| self.available_process(now, **node).is_some());
        let passed = engines.filter_map(|node| position(*node)).any(|other| other > own);
        passed.then(|| self.lagging_since.filter(|(before, _)| *before == own).unwrap_or((own, now)))
    }

    /// Why the hot engine must be replaced, if it must.
    fn hot_engine_replacement_reason(&self, now: Nanos, hot: HotEngine) -> Option<ChangeReason> {
        if now.since(self.hot_engine_since) < self.timeouts.failover {
            return None;
        }
        let patience = self.engine_detector.timeout.at(now);
        let last =
            self.heartbeats.get(&hot.engine).filter(|last| !self.engine_detector.has_failed(now, last.at));
        match last.map(|last| last.heartbeat) {
            None => Some(ChangeReason::Silent),
            Some(heartbeat) if heartbeat.token != hot.token => Some(ChangeReason::Restarted),
            Some(heartbeat) if !heartbeat.ready => {
                // An engine that is shutting down reports that it is not ready, in order to be replaced, so
                // do not wait for the full failover timeout. Wait only for the extra time, if any, that was
                // added to the timeout after engines were replaced needlessly.
                let delay = patience.since(self.timeouts.failover);
                let ready_at = self.hot_engine_ready_at.max(self.hot_engine_since);
                (now.since(ready_at) >= delay).then_some(ChangeReason::Stalled)
            }
            // An engine that receives no frames believes it is caught up and reports ready. Only its lag
            // behind another engine reveals the stall.
            Some(_)
                if self
                    .lagging_since
                    .is_some_and(|(_, since)| self.engine_detector.has_failed(now, since)) =>
            {
                Some(ChangeReason::Stalled)
            }
            Some(_) => {
                let own = self.candidate_rank(now, hot.engine);
                let available = |node: &&NodeId| {
                    self.candidate_rank(now, **node) < own && self.available_process(now, **node).is_some()
                };
                self.roster.engines.iter().find(available).map(|_| ChangeReason::Requested)
            }
        }
    }
}
