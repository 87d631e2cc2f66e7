//! Whether this engine is hot, whether it is ready to be, and when it takes over. No I/O.

use cluster::{HotEngine, NodeHeartbeat, SuspicionTimeout};
use wire::{EngineHeartbeat, Epoch, Nanos, NodeId, Outbound, Seq, Term};

/// An engine becomes ready when it is at most this number of frames behind the cluster.
const MAX_LAG_TO_BECOME_READY: u64 = 4_096;
/// A ready engine stays ready up to this lag. The distance between the two limits keeps a burst from changing
/// engines.
const MAX_LAG_WHILE_READY: u64 = 32_768;

const _: () = assert!(MAX_LAG_TO_BECOME_READY < MAX_LAG_WHILE_READY);

/// The longest silence before a takeover, after repeated takeovers from living engines, where clients wait for it.
pub(crate) const MAX_TAKEOVER_TIMEOUT: Nanos = Nanos::from_millis(200);

/// The silence that an engine takes for a failure.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct FailoverTimeouts {
    /// Of the hot engine: its successor takes over. After repeated false takeovers it waits longer.
    pub takeover: Nanos,
    /// Of the leading sequencer: this engine is itself cut off, and does not take over.
    pub leader: Nanos,
}

/// The last heartbeat of the hot engine, and when it was received.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct LastHeartbeat {
    heartbeat: EngineHeartbeat,
    at: Nanos,
}

/// The process that was hot before another engine took over.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct ReplacedProcess {
    engine: NodeId,
    token: u64,
    /// The term of the other engine.
    term: Term,
}

/// One engine's part in the failover between engines.
///
/// A successor takes over without a vote. Engines are identical, their events have the same numbers, and receivers
/// accept each number once. Two engines that publish at the same time only waste datagrams, and the one with the
/// lower term stops when it receives a message of the other.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct FailoverState {
    node: NodeId,
    token: u64,
    timeouts: FailoverTimeouts,
    /// The hot engine of the highest known term.
    hot: Option<HotEngine>,
    /// Its last heartbeat.
    last_heartbeat: Option<LastHeartbeat>,
    /// Time of the last heartbeat of the leading sequencer.
    leader_heartbeat_at: Nanos,
    /// When those heartbeats came again after this engine had been cut off.
    reconnected_at: Nanos,
    /// The process that was replaced last, until it is known to be alive.
    replaced: Option<ReplacedProcess>,
    /// The silence after which the successor takes over.
    takeover: SuspicionTimeout,
    /// The number of takeovers from living engines.
    false_takeovers: u64,
    /// Time of the last check whether this engine must take over.
    checked_at: Nanos,
    ready: bool,
    /// Whether it cannot execute the log because of a quarantined or panicking command.
    is_blocked: bool,
    /// It becomes ready only after it has executed this frame.
    ready_after: Seq,
}

impl FailoverState {
    /// A warm engine that is not ready.
    #[must_use]
    pub fn new(node: NodeId, token: u64, timeouts: FailoverTimeouts) -> Self {
        Self {
            node,
            token,
            timeouts,
            hot: None,
            last_heartbeat: None,
            leader_heartbeat_at: Nanos(0),
            reconnected_at: Nanos(0),
            replaced: None,
            takeover: SuspicionTimeout::new(timeouts.takeover, MAX_TAKEOVER_TIMEOUT),
            false_takeovers: 0,
            checked_at: Nanos(0),
            ready: false,
            is_blocked: false,
            ready_after: Seq(0),
        }
    }

    /// Lets the timeout grow to so many times the configured one after needless takeovers.
    #[must_use]
    pub fn with_backoff(self, factor: u32) -> Self {
        let shortest = self.timeouts.takeover;
        let longest = Nanos(shortest.0.saturating_mul(factor.into()));
        Self { takeover: SuspicionTimeout::new(shortest, longest), ..self }
    }

    /// Handles the message of a supervisor, or of an engine that has taken over, that names the hot engine. Returns
    /// true if another engine or process is hot than before, or in a later term.
    pub fn handle_hot_engine(&mut self, now: Nanos, hot: HotEngine) -> bool {
        let known = self.hot;
        if known.is_some_and(|known| hot.rank() < known.rank()) {
            return false;
        }
        let is_new = known.is_none_or(|known| hot.rank() > known.rank());
        if is_new {
            self.last_heartbeat =
                self.last_heartbeat.filter(|last| (last.heartbeat.term, last.heartbeat.engine) == hot.rank());
        }
        // Only supervisors name a snapshot writer. Their successor replaces the one that the hot engine has named.
        let was_self_named =
            known.is_some_and(|known| known.successor.is_none() && known.snapshot_writer.is_none());
        if is_new || hot.snapshot_writer.is_some() || was_self_named {
            self.hot = Some(hot);
        }
        if is_new && let Some(before) = known {
            self.record_change(now, before, hot);
        }
        is_new
    }

    /// Records a change of the hot engine. After a takeover the former process may be alive. If it is this very
    /// process, it is.
    fn record_change(&mut self, now: Nanos, before: HotEngine, hot: HotEngine) {
        // An engine that takes over is alive, even if it had been replaced itself.
        self.check_takeover(now, hot.engine, hot.token, hot.term);
        let HotEngine { engine, token, .. } = before;
        // A change by the supervisors, which name a snapshot writer too, can have other reasons than silence.
        let taken_over = hot.snapshot_writer.is_none() && (engine, token) != (hot.engine, hot.token);
        self.replaced = taken_over.then_some(ReplacedProcess { engine, token, term: hot.term });
        if (engine, token) == (self.node, self.token) {
            self.check_takeover(now, engine, token, hot.term);
        }
    }

    /// Handles a heartbeat of another engine. If that engine was replaced and knows it, the takeover was false.
    pub fn handle_heartbeat(&mut self, now: Nanos, from: NodeId, heartbeat: &NodeHeartbeat) {
        self.check_takeover(now, from, heartbeat.token, heartbeat.term);
    }

    /// This process is alive and knows this term. If it was replaced, the takeover was false.
    fn check_takeover(&mut self, now: Nanos, engine: NodeId, token: u64, term: Term) {
        let was_false = self.replaced.take_if(|replaced| {
            (replaced.engine, replaced.token) == (engine, token) && term >= replaced.term
        });
        if was_false.is_some() {
            self.takeover.handle_false_alarm(now);
            self.false_takeovers += 1;
        }
    }

    /// The number of takeovers from living engines, as far as this engine knows.
    #[must_use]
    pub fn false_takeovers(&self) -> u64 {
        self.false_takeovers
    }

    /// The silence after which a successor takes over, if it begins now.
    #[must_use]
    pub fn takeover_after(&self, now: Nanos) -> Nanos {
        self.takeover.at(now)
    }

    /// Handles a heartbeat of the hot engine. Returns true if it reveals that another engine is hot.
    pub fn handle_hot_heartbeat(&mut self, now: Nanos, heartbeat: EngineHeartbeat) -> bool {
        let EngineHeartbeat { term, engine, token, .. } = heartbeat;
        let is_new = self.handle_hot_engine(
            now,
            HotEngine { term, engine, token, successor: None, snapshot_writer: None },
        );
        if self.hot.is_some_and(|hot| hot.rank() == (term, engine)) {
            self.last_heartbeat = Some(LastHeartbeat { heartbeat, at: now });
        }
        is_new
    }

    /// Handles a heartbeat of the leading sequencer.
    pub fn handle_leader(&mut self, now: Nanos) {
        // Whatever has silenced the leader, a stalled host or network, may have silenced the hot engine too. It gets its whole time
        // again, or the takeover would depend on which of their next heartbeats arrives first.
        if now.since(self.leader_heartbeat_at) > self.timeouts.leader {
            self.reconnected_at = now;
        }
        self.leader_heartbeat_at = now;
    }

    /// When this engine takes over unless it receives another heartbeat of the hot one. `None` if it is not the
    /// successor, is not ready, has received no heartbeat of this term, or is cut off itself.
    #[must_use]
    pub fn takeover_at(&self) -> Option<Nanos> {
        let last = self.last_heartbeat.filter(|_| self.ready && !self.is_hot())?;
        let cut_off = self.checked_at > self.leader_heartbeat_at.saturating_add(self.timeouts.leader);
        let silent_since = last.at.max(self.reconnected_at);
        (self.is_successor() && !cut_off).then(|| silent_since.saturating_add(self.takeover.at(last.at)))
    }

    /// Takes over if it is time to, and returns the new hot engine. All messages received by `now` must have been
    /// handled.
    pub fn poll_takeover(&mut self, now: Nanos) -> Option<HotEngine> {
        self.checked_at = now;
        if self.takeover_at().is_none_or(|takeover_at| now < takeover_at) {
            return None;
        }
        let term = Term(self.term().0 + 1);
        // If the former engine is alive after all, it is the successor until the supervisors name one.
        let before = self.hot;
        let successor = before.map(|before| before.engine);
        let hot = HotEngine { term, engine: self.node, token: self.token, successor, snapshot_writer: None };
        self.hot = Some(hot);
        if let Some(before) = before {
            self.record_change(now, before, hot);
        }
        Some(hot)
    }

    /// The first event that the former hot engine had not published by its last heartbeat, if that was in this epoch.
    /// Receivers have all earlier events, or request them.
    #[must_use]
    pub fn published_before(&self, epoch: Epoch) -> Option<Outbound> {
        self.last_heartbeat.filter(|last| last.heartbeat.epoch == epoch).map(|last| last.heartbeat.next)
    }

    /// Whether this engine writes the snapshots.
    #[must_use]
    pub fn writes_snapshots(&self) -> bool {
        self.hot.is_some_and(|hot| hot.snapshot_writer == Some(self.node))
    }

    /// The message that this engine is hot, for nodes that may have missed it.
    #[must_use]
    pub fn claim(&self) -> Option<HotEngine> {
        self.hot.filter(|_| self.is_hot())
    }

    /// The token of the process that this engine counts as.
    #[must_use]
    pub fn token(&self) -> u64 {
        self.token
    }

    /// This engine counts as another process from here on, which is not hot before it is named.
    pub fn restart_as(&mut self, token: u64) {
        self.token = token;
    }

    /// Whether this process is the hot one of the highest known term.
    #[must_use]
    pub fn is_hot(&self) -> bool {
        self.hot.is_some_and(|hot| (hot.engine, hot.token) == (self.node, self.token))
    }

    /// Whether this engine is the one that takes over from the hot one.
    #[must_use]
    pub fn is_successor(&self) -> bool {
        self.hot.is_some_and(|hot| hot.successor == Some(self.node))
    }

    /// The highest known term.
    #[must_use]
    pub fn term(&self) -> Term {
        self.hot.map_or(Term(0), |hot| hot.term)
    }

    /// The hot engine and its successor, in the highest known term.
    #[must_use]
    pub fn hot_engine(&self) -> Option<HotEngine> {
        self.hot
    }

    /// Follows a new epoch. The cluster is known to have reached this frame.
    pub fn handle_epoch(&mut self, known: Seq) {
        // The former leader has not come back, so a hot engine that fell silent with it has failed.
        self.reconnected_at = Nanos(0);
        if !self.ready {
            self.ready_after = known;
        }
    }

    /// The state is rebuilt. This engine is ready again after it has executed this frame.
    pub fn reset(&mut self, known: Seq) {
        (self.ready, self.ready_after) = (false, known);
    }

    /// Sets whether it cannot execute the log, because of a quarantined or panicking command or because no log has the
    /// next frame. It is then not ready from the next progress on.
    pub fn set_blocked(&mut self, is_blocked: bool) {
        self.is_blocked = is_blocked;
    }

    /// Updates the readiness from the last executed frame and the last known one of the cluster. Returns true if it
    /// has changed.
    pub fn handle_progress(&mut self, applied: Seq, known: Seq) -> bool {
        let bound = if self.ready { MAX_LAG_WHILE_READY } else { MAX_LAG_TO_BECOME_READY };
        let ready =
            !self.is_blocked && applied >= self.ready_after && applied.0.saturating_add(bound) >= known.0;
        if ready {
            self.ready_after = Seq(0);
        }
        std::mem::replace(&mut self.ready, ready) != ready
    }

    /// Whether it has executed all known frames except the latest ones.
    #[must_use]
    pub fn is_ready(&self) -> bool {
        self.ready
    }
}
