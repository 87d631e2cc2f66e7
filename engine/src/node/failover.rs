//! Engine failover: tracks which engine is hot (the primary), whether this engine has caught up enough to be
//! hot, and when it should take over. No I/O.
//!
//! The engine with the highest term is hot. If its heartbeats stop, its designated successor claims the next
//! term without a vote. This is safe because engines are deterministic and receivers deduplicate events by
//! number. The timeout can therefore be short; it backs off after false takeovers, in which the replaced
//! engine turns out to be alive. If the successor has also lost the leading sequencer's heartbeats, it
//! assumes that it is itself partitioned, and does not take over.

use cluster::{HotEngine, NodeHeartbeat, SuspicionTimeout};
use wire::{EngineHeartbeat, Epoch, Nanos, NodeId, Outbound, Seq, Term};

/// An engine becomes ready when it lags the cluster by at most this many frames.
const MAX_LAG_TO_BECOME_READY: u64 = 4_096;
/// A ready engine stays ready until it lags by more than this many frames. The hysteresis keeps a burst from
/// triggering a failover. It is the sum of the default `rings.engine` and `rings.uncommitted`, so that gateways shed an
/// overload before any engine gives up its readiness.
const MAX_LAG_WHILE_READY: u64 = 98_304;

const _: () = assert!(MAX_LAG_TO_BECOME_READY < MAX_LAG_WHILE_READY);

/// The upper limit for the backoff of the takeover timeout, in clusters whose standby engine publishes no
/// events. The limit is low because clients of such a cluster receive nothing between the hot engine's
/// failure and the takeover.
pub(crate) const MAX_TAKEOVER_TIMEOUT: Nanos = Nanos::from_millis(200);

/// The heartbeat timeouts of an engine's failure detector.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct FailoverTimeouts {
    /// The successor takes over after the hot engine has been silent this long. The timeout backs off after
    /// repeated false takeovers.
    pub takeover: Nanos,
    /// If the leading sequencer is silent this long, the engine assumes that it is partitioned and does not
    /// take over.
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
    /// The term in which the other engine took over.
    term: Term,
}

/// One engine's failover state machine.
///
/// A successor takes over without a vote. This is safe because all engines produce identical, identically
/// numbered events, and receivers deduplicate them. Two hot engines only waste bandwidth, and the one with
/// the lower term steps down when it hears from the other.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct FailoverState {
    node: NodeId,
    token: u64,
    timeouts: FailoverTimeouts,
    /// The hot engine of the highest known term.
    hot: Option<HotEngine>,
    /// The last heartbeat received from the hot engine.
    last_heartbeat: Option<LastHeartbeat>,
    /// Time of the last heartbeat of the leading sequencer.
    leader_heartbeat_at: Nanos,
    /// When the leading sequencer's heartbeats resumed after timing out. The takeover timeout restarts at
    /// this time.
    reconnected_at: Nanos,
    /// The process replaced by the latest takeover. If it turns out to be alive, the takeover counts as false
    /// and this field is cleared.
    replaced: Option<ReplacedProcess>,
    /// The adaptive timeout after which the successor takes over from a silent hot engine.
    takeover: SuspicionTimeout,
    /// The number of takeovers in which the replaced engine turned out to be alive.
    false_takeovers: u64,
    /// Time of the last check whether this engine must take over.
    checked_at: Nanos,
    ready: bool,
    /// See [`FailoverState::has_been_ready`].
    has_been_ready: bool,
    /// Whether execution cannot proceed, for example because the next command has made the engine panic
    /// before. A blocked engine is not ready.
    is_blocked: bool,
    /// The frame that the engine must execute before it can become ready.
    ready_after: Seq,
}

impl FailoverState {
    /// Creates the initial state: warm and not ready.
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
            has_been_ready: false,
            is_blocked: false,
            ready_after: Seq(0),
        }
    }

    /// Lets the takeover timeout grow to `factor` times its configured value after false takeovers.
    #[must_use]
    pub fn with_backoff(self, factor: u32) -> Self {
        let shortest = self.timeouts.takeover;
        let longest = Nanos(shortest.0.saturating_mul(factor.into()));
        Self { takeover: SuspicionTimeout::new(shortest, longest), ..self }
    }

    /// Handles an announcement of the hot engine, sent by a supervisor or by an engine that has taken over.
    /// Returns true if its (term, engine) rank is higher than any seen before.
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
        // Both the supervisors and an engine that has taken over announce a successor for the term, and the
        // supervisors' choice wins. Their announcements can be recognised because only they name a snapshot
        // writer.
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

    /// Remembers which process a takeover replaced, so that a false takeover can be detected. If this process
    /// was the one replaced, the takeover is counted as false immediately.
    fn record_change(&mut self, now: Nanos, before: HotEngine, hot: HotEngine) {
        // The new hot engine is evidently alive. If it is the engine that the previous takeover replaced,
        // that takeover was a false alarm.
        self.check_takeover(now, hot.engine, hot.token, hot.term);
        let HotEngine { engine, token, .. } = before;
        // Do not count changes made by the supervisors (which name a snapshot writer): they may replace a
        // live engine on purpose.
        let taken_over = hot.snapshot_writer.is_none() && (engine, token) != (hot.engine, hot.token);
        self.replaced = taken_over.then_some(ReplacedProcess { engine, token, term: hot.term });
        if (engine, token) == (self.node, self.token) {
            self.check_takeover(now, engine, token, hot.term);
        }
    }

    /// Checks a peer's heartbeat for evidence of a false takeover: the replaced engine is alive and has seen
    /// the new term.
    pub fn handle_heartbeat(&mut self, now: Nanos, from: NodeId, heartbeat: &NodeHeartbeat) {
        self.check_takeover(now, from, heartbeat.token, heartbeat.term);
    }

    /// Counts a false takeover and backs off the timeout if the given process, seen alive in `term`, is the
    /// one that was last replaced.
    fn check_takeover(&mut self, now: Nanos, engine: NodeId, token: u64, term: Term) {
        let was_false = self.replaced.take_if(|replaced| {
            (replaced.engine, replaced.token) == (engine, token) && term >= replaced.term
        });
        if was_false.is_some() {
            self.takeover.handle_false_alarm(now);
            self.false_takeovers += 1;
        }
    }

    /// The number of takeovers in which this engine saw that the replaced engine was still alive.
    #[must_use]
    pub fn false_takeovers(&self) -> u64 {
        self.false_takeovers
    }

    /// Returns the takeover timeout, including backoff, for a silence that starts at `now`.
    #[must_use]
    pub fn takeover_after(&self, now: Nanos) -> Nanos {
        self.takeover.at(now)
    }

    /// Handles a heartbeat from the hot engine. Returns true if it reveals a new hot engine or term.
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

    /// Records a duty cycle. If the previous one was more than `usual_gap` ago, this engine may have executed a
    /// long command, so the hot engine gets extra time to finish it too.
    #[inline]
    pub fn handle_cycle(&mut self, now: Nanos, usual_gap: Nanos) {
        self.takeover.observe(now, usual_gap);
    }

    /// Handles a heartbeat of the leading sequencer.
    #[inline]
    pub fn handle_leader(&mut self, now: Nanos) {
        // A host or network stall that silenced the sequencer may have silenced the hot engine too. Restart
        // the takeover timeout; otherwise a takeover would depend on whose heartbeat arrives first after the
        // stall.
        if now.since(self.leader_heartbeat_at) > self.timeouts.leader {
            self.reconnected_at = now;
        }
        self.leader_heartbeat_at = now;
    }

    /// Returns the time at which this engine takes over unless the hot engine sends another heartbeat.
    /// Returns `None` if this engine is not the successor, is not ready, has seen no heartbeat in this term,
    /// or is partitioned from the sequencer.
    #[must_use]
    #[inline]
    pub fn takeover_at(&self) -> Option<Nanos> {
        let last = self.last_heartbeat.filter(|_| self.ready && !self.is_hot())?;
        let cut_off = self.checked_at > self.leader_heartbeat_at.saturating_add(self.timeouts.leader);
        let silent_since = last.at.max(self.reconnected_at);
        (self.is_successor() && !cut_off).then(|| silent_since.saturating_add(self.takeover.at(last.at)))
    }

    /// Takes over if the hot engine has timed out, and returns the announcement to broadcast. The caller must
    /// first handle all messages received by `now`, so that no heartbeat is overlooked.
    #[inline]
    pub fn poll_takeover(&mut self, now: Nanos) -> Option<HotEngine> {
        self.checked_at = now;
        if self.takeover_at().is_none_or(|takeover_at| now < takeover_at) {
            return None;
        }
        let term = Term(self.term().0 + 1);
        // The replaced engine may still be alive, so name it as successor until the supervisors choose one.
        let before = self.hot;
        let successor = before.map(|before| before.engine);
        let hot = HotEngine { term, engine: self.node, token: self.token, successor, snapshot_writer: None };
        self.hot = Some(hot);
        if let Some(before) = before {
            self.record_change(now, before, hot);
        }
        Some(hot)
    }

    /// Returns the next event number from the previous hot engine's last heartbeat, if that heartbeat was
    /// sent in `epoch`. Publishing can resume there: receivers already have the earlier events or will
    /// request them.
    #[must_use]
    pub fn published_before(&self, epoch: Epoch) -> Option<Outbound> {
        self.last_heartbeat.filter(|last| last.heartbeat.epoch == epoch).map(|last| last.heartbeat.next)
    }

    /// Whether this engine writes the snapshots.
    #[must_use]
    pub fn writes_snapshots(&self) -> bool {
        self.hot.is_some_and(|hot| hot.snapshot_writer == Some(self.node))
    }

    /// Returns this engine's announcement if it is hot. The announcement is repeated for nodes that missed
    /// it.
    #[must_use]
    pub fn claim(&self) -> Option<HotEngine> {
        self.hot.filter(|_| self.is_hot())
    }

    /// The token that currently identifies this process to the cluster.
    #[must_use]
    pub fn token(&self) -> u64 {
        self.token
    }

    /// Switches to a new process token, because the supervisors have permanently fenced the old one for
    /// diverging. The cluster treats the engine as a new process, so it is not hot until it is chosen again
    /// in a new term.
    pub fn restart_as(&mut self, token: u64) {
        self.token = token;
    }

    /// Whether this process is the hot engine in the highest known term.
    #[must_use]
    #[inline]
    pub fn is_hot(&self) -> bool {
        self.hot.is_some_and(|hot| (hot.engine, hot.token) == (self.node, self.token))
    }

    /// Whether this engine is designated to take over if the hot engine fails.
    #[must_use]
    #[inline]
    pub fn is_successor(&self) -> bool {
        self.hot.is_some_and(|hot| hot.successor == Some(self.node))
    }

    /// The highest known term.
    #[must_use]
    #[inline]
    pub fn term(&self) -> Term {
        self.hot.map_or(Term(0), |hot| hot.term)
    }

    /// The hot engine and its successor, in the highest known term.
    #[must_use]
    pub fn hot_engine(&self) -> Option<HotEngine> {
        self.hot
    }

    /// Handles the start of a new epoch. An engine that is not ready must execute up to `known`, the last
    /// frame known to be in the cluster's log, before it becomes ready.
    pub fn handle_epoch(&mut self, known: Seq) {
        // The takeover timeout normally restarts when leader heartbeats resume after a gap. Here they come
        // from a new leader, so the gap was a failure and not a stall. A hot engine that fell silent at the
        // same time is presumed dead too, so cancel that restart.
        self.reconnected_at = Nanos(0);
        if !self.ready {
            self.ready_after = known;
        }
    }

    /// Marks the engine as not ready during a state rebuild, until it has executed frame `known`.
    pub fn reset(&mut self, known: Seq) {
        (self.ready, self.has_been_ready, self.ready_after) = (false, false, known);
    }

    /// Sets whether execution is blocked, either by the check for commands that make engines panic or because
    /// no logger has the next frame. A blocked engine becomes not ready at the next `handle_progress`.
    #[inline]
    pub fn set_blocked(&mut self, is_blocked: bool) {
        self.is_blocked = is_blocked;
    }

    /// Updates readiness from the lag between `applied`, the last executed frame, and `known`, the last frame
    /// known to be in the cluster's log. Returns true if readiness changed.
    #[inline]
    pub fn handle_progress(&mut self, applied: Seq, known: Seq) -> bool {
        let bound = if self.ready { MAX_LAG_WHILE_READY } else { MAX_LAG_TO_BECOME_READY };
        let ready =
            !self.is_blocked && applied >= self.ready_after && applied.0.saturating_add(bound) >= known.0;
        if ready {
            self.ready_after = Seq(0);
        }
        self.has_been_ready = ready || self.has_been_ready && !self.is_blocked;
        std::mem::replace(&mut self.ready, ready) != ready
    }

    /// Whether the engine has caught up enough to take over.
    #[must_use]
    #[inline]
    pub fn is_ready(&self) -> bool {
        self.ready
    }

    /// Whether the engine is ready, or has merely fallen behind since it was.
    #[must_use]
    pub fn has_been_ready(&self) -> bool {
        self.has_been_ready
    }
}
