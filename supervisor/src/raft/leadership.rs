//! Mirrors the Raft leader and this supervisor's lease from openraft's metrics, so that the duty cycle can
//! read them without blocking. Also steers elections away from supervisors that would make poor leaders.

use super::agreement::Agreement;
use super::client::{Client, Peers};
use super::config::Timing;
use super::log::Wake;
use super::rejoin::Stage;
use super::types::Raft;
use cluster::Hearing;
use node::Clock;
use openraft::ServerState;
use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, AtomicU8, AtomicU32, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::sync::watch;
use wire::{Epoch, Nanos, NodeId};

/// The delay before a leader beside the sequencer hands over doubles at most this many times.
const MAX_DOUBLINGS: u32 = 9;

/// The leadership state shared between Raft's tasks and the duty cycle.
pub(super) struct LeadershipView {
    clock: Clock,
    pub(super) stage: watch::Sender<Stage>,
    /// If this supervisor has a newly created store, the voters that have not responded and from which it
    /// must hear before it may vote.
    awaited: Mutex<BTreeSet<u64>>,
    /// What keeps an operator's waiver from taking effect.
    obstacle: Mutex<Option<String>>,
    /// The highest epoch that the control log or any logger knows. Set by the duty cycle.
    known_epoch: AtomicU32,
    agreement: Mutex<Agreement>,
    term: AtomicU64,
    /// The Raft leader's node id, or 0 if it is unknown.
    leader: AtomicU64,
    /// When this supervisor's leader lease expires, in nanoseconds on `clock`; 0 if it is not the leader.
    lease_until: AtomicU64,
    /// `is_leader` stays false until the duty cycle has been handed all records up to this index, which
    /// include everything that earlier leaders committed.
    barrier: AtomicU64,
    /// The duty cycle's queue has received all records up to this index.
    delivered: AtomicU64,
    /// When the last AppendEntries request arrived, in nanoseconds on `clock`.
    appended_at: AtomicU64,
    /// Whether the leading sequencer is on this supervisor's host. Set by the duty cycle.
    is_beside_sequencer: AtomicBool,
    /// Whether a majority of the loggers is reachable, as an encoded [`Hearing`]. Set by the duty cycle.
    hearing: AtomicU8,
    /// Whether this process has ever been the leader or received an AppendEntries request.
    has_met_leader: AtomicBool,
    is_voter: AtomicBool,
    voters: Mutex<Vec<NodeId>>,
    /// The supervisors that operators have removed, or `None` while the list may be incomplete. Set by the
    /// duty cycle.
    removed: Mutex<Option<BTreeSet<NodeId>>>,
    failed: AtomicBool,
    failure: Mutex<Option<String>>,
}

impl LeadershipView {
    pub(super) fn new(stage: Stage) -> Self {
        Self {
            clock: Clock::start(),
            stage: watch::Sender::new(stage),
            awaited: Mutex::default(),
            obstacle: Mutex::default(),
            known_epoch: AtomicU32::new(0),
            agreement: Mutex::default(),
            term: AtomicU64::new(0),
            leader: AtomicU64::new(0),
            lease_until: AtomicU64::new(0),
            barrier: AtomicU64::new(0),
            delivered: AtomicU64::new(0),
            appended_at: AtomicU64::new(0),
            is_beside_sequencer: AtomicBool::new(false),
            hearing: AtomicU8::new(Hearing::Uncertain as u8),
            has_met_leader: AtomicBool::new(false),
            is_voter: AtomicBool::new(false),
            voters: Mutex::default(),
            removed: Mutex::default(),
            failed: AtomicBool::new(false),
            failure: Mutex::new(None),
        }
    }

    pub(super) fn term(&self) -> u64 {
        self.term.load(Ordering::Acquire)
    }

    pub(super) fn leader(&self) -> Option<NodeId> {
        match u16::try_from(self.leader.load(Ordering::Acquire)) {
            Ok(node) if node != 0 => Some(NodeId(node)),
            _ => None,
        }
    }

    pub(super) fn is_leader(&self) -> bool {
        let lease = self.lease_until.load(Ordering::Acquire);
        lease > self.clock.now().0
            && self.delivered.load(Ordering::Acquire) >= self.barrier.load(Ordering::Acquire)
            && !self.failed.load(Ordering::Acquire)
    }

    pub(super) fn is_voter(&self) -> bool {
        self.is_voter.load(Ordering::Acquire) && self.has_joined()
    }

    pub(super) fn has_joined(&self) -> bool {
        *self.stage.borrow() == Stage::Joined
    }

    pub(super) fn awaited(&self) -> MutexGuard<'_, BTreeSet<u64>> {
        self.awaited.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn obstacle(&self) -> MutexGuard<'_, Option<String>> {
        self.obstacle.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn now(&self) -> Nanos {
        self.clock.now()
    }

    pub(super) fn known_epoch(&self) -> Epoch {
        Epoch(self.known_epoch.load(Ordering::Acquire))
    }

    pub(super) fn set_known_epoch(&self, epoch: Epoch) {
        self.known_epoch.store(epoch.0, Ordering::Release);
    }

    pub(super) fn agreement(&self) -> MutexGuard<'_, Agreement> {
        self.agreement.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn failure(&self) -> Option<String> {
        if !self.failed.load(Ordering::Acquire) {
            return None;
        }
        self.failure.lock().ok().and_then(|failure| failure.clone())
    }

    /// Marks Raft as failed. Only the first reason is kept, because later ones are consequences of it.
    pub(super) fn fail(&self, reason: String) {
        if let Ok(mut failure) = self.failure.lock()
            && failure.is_none()
        {
            tracing::error!("the supervisors' log has stopped: {reason}");
            *failure = Some(reason);
        }
        self.failed.store(true, Ordering::Release);
    }

    pub(super) fn set_delivered(&self, index: u64) {
        self.delivered.store(index, Ordering::Release);
    }

    /// Records that an AppendEntries request has arrived from a leader. A supervisor that lets the others
    /// stand for election first measures its extra delay from this time.
    pub(super) fn handle_append(&self) {
        self.appended_at.store(self.clock.now().0, Ordering::Release);
        self.has_met_leader.store(true, Ordering::Release);
    }

    pub(super) fn has_met_leader(&self) -> bool {
        self.has_met_leader.load(Ordering::Acquire)
    }

    pub(super) fn hearing(&self) -> Hearing {
        let stored = self.hearing.load(Ordering::Acquire);
        [Hearing::Majority, Hearing::Minority]
            .into_iter()
            .find(|hearing| *hearing as u8 == stored)
            .unwrap_or_default()
    }

    pub(super) fn set_hearing(&self, hearing: Hearing) {
        self.hearing.store(hearing as u8, Ordering::Release);
    }

    /// Locks the list of voters. This lock and the one in `removed` are held only to copy a few ids, so
    /// neither blocks for long.
    pub(super) fn voters(&self) -> MutexGuard<'_, Vec<NodeId>> {
        self.voters.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn removed(&self) -> MutexGuard<'_, Option<BTreeSet<NodeId>>> {
        self.removed.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn is_beside_sequencer(&self) -> bool {
        self.is_beside_sequencer.load(Ordering::Acquire)
    }

    pub(super) fn set_beside_sequencer(&self, is_beside: bool) {
        self.is_beside_sequencer.store(is_beside, Ordering::Release);
    }
}

/// Suppresses elections on a supervisor that would make a poor leader, until the others have had time to elect a
/// leader.
pub(super) async fn control_candidacy(raft: Raft, view: Arc<LeadershipView>, timing: Timing) {
    // Defer for longer than the others need: they wait for the leader's lease to expire, and then for their
    // election timeout.
    let deferral = 2 * timing.election_max + timing.election_min;
    loop {
        let silence = view.clock.now().0.saturating_sub(view.appended_at.load(Ordering::Acquire));
        let turns = match view.hearing() {
            // A supervisor that is cut off from the loggers waits twice as long before it stands for
            // election, so that it is the last to do so. This applies only once there has been a leader,
            // because at startup the loggers may simply not be running yet.
            Hearing::Minority if view.has_met_leader() => 2,
            _ => u32::from(view.is_beside_sequencer()),
        };
        raft.runtime_config().elect(view.has_joined() && Duration::from_nanos(silence) >= turns * deferral);
        tokio::time::sleep(timing.heartbeat).await;
    }
}

/// Offers leadership to the other supervisors while this one leads but is cut off from a majority of the
/// loggers. If none of them can reach a majority either, it stays leader, so that it can carry out an
/// operator's recovery.
pub(super) async fn hand_over_while_deaf(peers: Arc<Peers>, view: Arc<LeadershipView>, timing: Timing) {
    loop {
        tokio::time::sleep(timing.heartbeat).await;
        if !view.is_leader() || view.hearing() != Hearing::Minority {
            continue;
        }
        let others = view.voters().clone();
        for other in others.into_iter().filter(|other| u64::from(other.0) != peers.node) {
            if Client::new(Arc::clone(&peers), other.0.into()).offer_lead().await {
                tracing::warn!(supervisor = %other, "this supervisor hears no majority of the loggers, so another one takes the lead");
                // Restart the delay before this supervisor may stand for election, so that it does not win
                // leadership straight back. A process picks its random election timeout only once, so if it
                // won that race once, it would win it every time.
                view.handle_append();
                tokio::time::sleep(timing.election_max).await;
                break;
            }
        }
    }
}

/// Offers leadership to the supervisors on other hosts while this one leads beside the leading sequencer. If
/// that host failed, the sequencer's failover would have to wait for an election.
///
/// The sequencer is never moved for this reason, and the delay doubles whenever leadership comes back to this
/// host, so the two roles cannot chase each other.
pub(super) async fn hand_over_beside_sequencer(
    raft: Raft,
    peers: Arc<Peers>,
    view: Arc<LeadershipView>,
    timing: Timing,
) {
    let (mut waited, mut handovers) = (Duration::ZERO, 0);
    loop {
        tokio::time::sleep(timing.heartbeat).await;
        if !view.is_beside_sequencer() {
            handovers = 0;
        }
        let is_exposed =
            view.is_leader() && view.is_beside_sequencer() && view.hearing() == Hearing::Majority;
        waited = if is_exposed { waited + timing.heartbeat } else { Duration::ZERO };
        // The wait lets a new epoch start first. Also, openraft grants no vote this soon after an election.
        if waited <= timing.election_max * (1 << handovers) {
            continue;
        }
        waited = Duration::ZERO;
        let others = view.voters().clone();
        for other in others.into_iter().filter(|other| u64::from(other.0) != peers.node) {
            let last = raft.metrics().borrow().last_log_index;
            if Client::new(Arc::clone(&peers), other.0.into()).offer_lead_if_apart(last).await {
                tracing::info!(supervisor = %other, "the leading sequencer is on this host, so another supervisor takes the lead");
                // Restart the delay before this supervisor may stand for election.
                view.handle_append();
                handovers = (handovers + 1).min(MAX_DOUBLINGS);
                break;
            }
        }
    }
}

/// Copies openraft's metrics to the view and wakes the duty cycle after changes, until Raft ends.
pub(super) async fn update_view(raft: Raft, view: Arc<LeadershipView>, lease: Duration, wake: Wake) {
    let mut metrics = raft.metrics();
    // The term in which `view.barrier` was last set. That is the index up to which a new leader must have
    // delivered records before it may propose.
    let mut barrier_of = 0;
    loop {
        let before = (view.leader(), view.term(), view.is_leader());
        {
            let metrics = metrics.borrow_and_update();
            if let Err(fatal) = &metrics.running_state {
                view.lease_until.store(0, Ordering::Release);
                if !matches!(fatal, openraft::error::Fatal::Stopped) {
                    view.fail(fatal.to_string());
                }
                wake();
                return;
            }
            let leads = metrics.state == ServerState::Leader && metrics.current_leader == Some(metrics.id);
            // A leader that has applied an entry of its own term has applied all entries that its
            // predecessors committed.
            let own = metrics.last_applied.filter(|last| last.leader_id.term == metrics.current_term);
            let until = match (leads, metrics.millis_since_quorum_ack, own) {
                (true, Some(millis), Some(last)) => {
                    if barrier_of != metrics.current_term {
                        barrier_of = metrics.current_term;
                        view.barrier.store(last.index, Ordering::Release);
                    }
                    // openraft rounds the age down to whole milliseconds.
                    let left = lease.saturating_sub(Duration::from_millis(millis.saturating_add(1)));
                    let left = u64::try_from(left.as_nanos()).unwrap_or(0);
                    view.clock.now().0 + left
                }
                _ => 0,
            };
            let voters = metrics.membership_config.membership().get_joint_config();
            let is_voter = matches!(&voters[..], [only] if only.contains(&metrics.id));
            view.is_voter.store(is_voter, Ordering::Release);
            let ids = metrics.membership_config.voter_ids().filter_map(|id| u16::try_from(id).ok());
            *view.voters() = ids.map(NodeId).collect();
            view.has_met_leader.fetch_or(until != 0, Ordering::AcqRel);
            view.term.store(metrics.current_term, Ordering::Release);
            view.leader.store(metrics.current_leader.unwrap_or(0), Ordering::Release);
            view.lease_until.store(until, Ordering::Release);
        }
        if (view.leader(), view.term(), view.is_leader()) != before {
            wake();
        }
        let lease_left = view.lease_until.load(Ordering::Acquire).saturating_sub(view.clock.now().0);
        let changed = tokio::select! {
            changed = metrics.changed() => changed,
            // Also wake the duty cycle when the lease expires, which does not change the metrics.
            () = tokio::time::sleep(Duration::from_nanos(lease_left)), if lease_left > 0 => {
                wake();
                metrics.changed().await
            }
        };
        if changed.is_err() {
            // The channel closed without a final state. An orderly stop publishes one and returns above, so
            // Raft must have panicked.
            view.lease_until.store(0, Ordering::Release);
            view.fail("Raft ended unexpectedly; its panic message is further up in this log".into());
            wake();
            return;
        }
    }
}
