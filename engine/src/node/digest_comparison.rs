//! Detects divergence by comparing this engine's running digest with those that peer engines report for the
//! same log position. Also tracks the disputes that supervisors open to resolve a mismatch. No I/O.

use cluster::{Dispute, DisputedDigest, Disputes, FencedEngine, NodeHeartbeat, Role};
use std::collections::BTreeMap;
use wire::{Digest, DigestAnnouncement, Nanos, NodeId, Position, Seq};

/// A peer engine is presumed dead after this many missed heartbeats.
const MAX_MISSED_HEARTBEATS: u64 = 8;

/// Compares this engine's digests with those in its peers' heartbeats.
///
/// 1. Pass received messages to [`DigestComparison::handle_heartbeat`] and
///    [`DigestComparison::handle_disputes`].
/// 2. Call [`DigestComparison::compare`] whenever this engine may have executed more frames.
/// 3. Send the [`DigestComparison::unanswered_differences`] with each heartbeat, and replay the log if there
///    is an [`DigestComparison::open_dispute`].
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct DigestComparison {
    node: NodeId,
    token: u64,
    /// The interval of the engines' heartbeats.
    interval: Nanos,
    /// The time of the first call to `compare`. This engine concludes that it has no peers only after a full
    /// heartbeat timeout has passed since then.
    began_at: Option<Nanos>,
    others: BTreeMap<NodeId, OtherEngine>,
    attested: Position,
    disputes: Disputes,
}

/// Liveness and comparison state for one peer engine.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct OtherEngine {
    token: u64,
    heartbeat_at: Nanos,
    ready: bool,
    /// A digest from the peer, waiting for this engine to reach its position. Newer digests do not replace
    /// it, because a lagging engine would then never catch up with one to compare.
    pending: Option<(Position, Digest)>,
    /// The peer's latest announced digest, which follows `pending`. An idle peer announces no further one.
    announced: Option<(Position, Digest)>,
    /// The last position at which the peer's digest matched ours.
    equal: Option<Position>,
    /// An unresolved mismatch with this peer: its position and both digests.
    differs: Option<Dispute>,
}

impl OtherEngine {
    fn new(token: u64) -> Self {
        Self {
            token,
            heartbeat_at: Nanos(0),
            ready: false,
            pending: None,
            announced: None,
            equal: None,
            differs: None,
        }
    }

    /// Discards the pending digest and all comparison results.
    fn reset(&mut self) {
        (self.pending, self.announced, self.equal, self.differs) = (None, None, None, None);
    }
}

impl DigestComparison {
    /// Creates a comparison that knows no peers yet. `interval` is the engines' heartbeat interval.
    #[must_use]
    pub fn new(node: NodeId, token: u64, interval: Nanos) -> Self {
        Self {
            node,
            token,
            interval,
            began_at: None,
            others: BTreeMap::new(),
            attested: Position::GENESIS,
            disputes: Disputes::default(),
        }
    }

    /// Records a peer engine's liveness and digest. Heartbeats from other roles are ignored.
    pub fn handle_heartbeat(&mut self, now: Nanos, from: NodeId, heartbeat: &NodeHeartbeat) {
        if heartbeat.role != Role::Engine || from == self.node {
            return;
        }
        let other = self.others.entry(from).or_insert(OtherEngine::new(heartbeat.token));
        if other.token != heartbeat.token {
            *other = OtherEngine::new(heartbeat.token);
        }
        (other.heartbeat_at, other.ready) = (now, heartbeat.ready);
        if other.pending.is_none() {
            other.pending = heartbeat.digest.map(|digest| (heartbeat.position, digest));
        }
    }

    /// Records a digest that the hot engine has announced between its heartbeats. It is ignored until a
    /// heartbeat has introduced the sender's process.
    pub fn handle_announcement(&mut self, announcement: &DigestAnnouncement) {
        let &DigestAnnouncement { engine, token, position, digest, .. } = announcement;
        let Some(other) = self.others.get_mut(&engine).filter(|other| other.token == token) else { return };
        let slot = if other.pending.is_none() { &mut other.pending } else { &mut other.announced };
        *slot = Some((position, digest));
    }

    /// Stores the dispute state that a supervisor announced. Returns false if the announcement is stale.
    pub fn handle_disputes(&mut self, disputes: &Disputes) -> bool {
        if disputes.rank() < self.disputes.rank() {
            return false;
        }
        if self.disputes != *disputes {
            self.disputes.clone_from(disputes);
        }
        true
    }

    /// Checks the peers' pending digests up to the committed position `here`, and returns a newly found
    /// mismatch. `digest` looks up this engine's digest after a frame executed since the last rebuild.
    ///
    /// Only positions from the same epoch as `here` are compared. Within an epoch a sequence number
    /// identifies exactly one frame, whereas a later epoch may reuse it after an operator has accepted data
    /// loss. Digests from fenced processes are ignored.
    pub fn compare(
        &mut self,
        now: Nanos,
        here: Position,
        digest: &dyn Fn(Seq) -> Option<Digest>,
    ) -> Option<Dispute> {
        self.began_at = self.began_at.or(Some(now));
        let Self { node, token, others, attested, disputes, .. } = self;
        let mut new_difference = None;
        for (engine, other) in others {
            let Some((at, theirs)) =
                other.pending.filter(|(at, _)| (at.epoch, at.seq) <= (here.epoch, here.seq))
            else {
                continue;
            };
            other.pending = other.announced.take();
            let counts = at.epoch == here.epoch && disputes.fence_of(*engine, other.token).is_none();
            match if counts { digest(at.seq) } else { None } {
                None => {}
                Some(own) if own == theirs => {
                    (other.equal, other.differs) = (Some(at), None);
                    if at.seq > attested.seq {
                        *attested = at;
                    }
                }
                Some(_) if other.differs.is_some() => {}
                Some(own) => {
                    let own = DisputedDigest { engine: *node, token: *token, digest: own };
                    let theirs = DisputedDigest { engine: *engine, token: other.token, digest: theirs };
                    let between = if *node < *engine { [own, theirs] } else { [theirs, own] };
                    other.differs = Some(Dispute { at, between });
                    new_difference = other.differs;
                }
            }
        }
        new_difference
    }

    /// Returns the mismatches that must still be reported to the supervisors. Mismatches with a fenced or
    /// dead process are dropped. Yields nothing while a dispute is open, because supervisors handle one at a
    /// time.
    pub fn unanswered_differences(&mut self, now: Nanos) -> impl Iterator<Item = Dispute> {
        let silence_timeout = self.silence_timeout();
        let Self { others, disputes, .. } = self;
        for other in others.values_mut() {
            let answered = other.differs.is_some_and(|dispute| {
                dispute.between.iter().any(|digest| disputes.fence_of(digest.engine, digest.token).is_some())
            });
            if answered || now.since(other.heartbeat_at) >= silence_timeout {
                other.differs = None;
            }
        }
        let silent = disputes.open.is_some();
        others.values().filter_map(move |other| other.differs.filter(|_| !silent))
    }

    /// Returns the dispute (a digest mismatch that the supervisors are resolving) and its number, if one is
    /// open and this process is one of its two engines.
    #[must_use]
    pub fn open_dispute(&self) -> Option<(u64, Dispute)> {
        let open = self.disputes.open.filter(|open| self.own_digest(open).is_some());
        open.map(|open| (self.disputes.number, open))
    }

    /// Returns this process's digest in `dispute`, or `None` if it is not a party.
    #[must_use]
    pub fn own_digest(&self, dispute: &Dispute) -> Option<DisputedDigest> {
        dispute.digest_of(self.node, self.token)
    }

    /// Returns the supervisors' decision to fence this process, if they have found its state wrong.
    #[must_use]
    pub fn fence(&self) -> Option<FencedEngine> {
        self.disputes.fence_of(self.node, self.token)
    }

    /// Whether this engine is a party to an open dispute or has an unresolved digest mismatch.
    #[must_use]
    pub fn is_disputed(&self) -> bool {
        self.open_dispute().is_some() || self.others.values().any(|other| other.differs.is_some())
    }

    /// Returns the last position at which this engine's digest matched that of the other party to `dispute`.
    /// Matches from before the last state rebuild do not count.
    #[must_use]
    pub fn equal_before(&self, dispute: &Dispute) -> Option<Position> {
        let theirs = dispute.between.iter().find(|digest| digest.engine != self.node)?;
        self.others.get(&theirs.engine).filter(|other| other.token == theirs.token)?.equal
    }

    /// The highest position at which another engine had the same digest, since this engine's state was last
    /// rebuilt.
    #[must_use]
    pub fn attested(&self) -> Position {
        self.attested
    }

    /// Whether no other engine is ready, so that none can confirm a digest.
    #[must_use]
    pub fn is_alone(&self, now: Nanos) -> bool {
        let silent = |since: Nanos| now.since(since) >= self.silence_timeout();
        let absent = |(engine, other): (&NodeId, &OtherEngine)| {
            !other.ready
                || silent(other.heartbeat_at)
                || self.disputes.fence_of(*engine, other.token).is_some()
        };
        self.began_at.is_some_and(silent) && self.others.iter().all(absent)
    }

    /// Discards all comparison results. Call this when the engine rebuilds its state.
    pub fn reset(&mut self) {
        self.attested = Position::GENESIS;
        self.others.values_mut().for_each(OtherEngine::reset);
    }

    /// Switches to a new process token, and discards all comparison results. The supervisors have permanently
    /// fenced the old token because this engine's state diverged.
    pub fn restart_as(&mut self, token: u64) {
        self.token = token;
        self.reset();
    }

    fn silence_timeout(&self) -> Nanos {
        Nanos(MAX_MISSED_HEARTBEATS * self.interval.0)
    }
}
