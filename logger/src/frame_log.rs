//! Replicates the leader's sequenced stream into the write-ahead log, much as a Raft follower does.
//!
//! The log accepts frames only from the stream session of the promised epoch. Each frame's hash chain must
//! continue the local log. If it does not, the logger rewinds its subscription to find the last common frame
//! and truncates the conflicting suffix. Frames known to be committed are copied aside before they are
//! truncated.
//!
//! Nothing is acknowledged until the log contains the epoch's `EpochStart`, whose chain hash proves that the
//! whole prefix matches the leader's. A logger that is far behind fetches frames in bulk from its peers and
//! applies the same checks.

use crate::log::{AsHistory, Log};
use crate::log_rate_limit::LogRateLimit;
use crate::set_aside::Overruled;
use anyhow::Context;
use archive::LastRequest;
use archive::{Action, CatchUp, Held, MAX_ACTIONS_PER_CYCLE, Progress};
use bus::{StreamKind, Subscription};
use cluster::acceptor::{FrameAction, PrepareOutcome, SessionStart};
use cluster::planted::{Fault, planted};
use cluster::{Acceptor, LeaderHeartbeat, Promise};
use journal::JournalError;
use node::SessionNames;
use node::configuration::Durability;
use std::net::SocketAddr;
use std::sync::Arc;
use wire::CommandBody;
use wire::command::{AdoptedHistory, Tick};
use wire::{ClusterCommand, Epoch, Frame, FrameError, Nanos, Position, Seq};

/// The write-ahead log, the subscription that feeds it, and the acceptor that enforces this logger's promise.
#[derive(Debug)]
pub(crate) struct FrameLog<S, L> {
    log: L,
    stream: S,
    /// Decides when to fetch frames from other loggers instead of reading the live stream.
    catch_up: CatchUp,
    acceptor: Acceptor,
    names: SessionNames,
    /// The end of the leader's log, according to its last heartbeat.
    stamped: Position,
    /// The cluster's highest known commit position, which may be ahead of the local log.
    committed: Position,
    /// The highest local position known to be committed. It can be stale after a truncation, so check that
    /// the log still contains it before use.
    held_committed: Position,
    /// The end of the log that the current epoch's leader inherited from earlier epochs.
    parent: Position,
    log_rate_limit: LogRateLimit,
    last_request: Arc<LastRequest>,
}

/// The commit status of the frame from which an event originated.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum CauseStatus {
    /// The frame is in the log and committed.
    Committed,
    /// The frame may still arrive or commit.
    Pending,
    /// The frame was discarded: the current history has a different one at that sequence number.
    Truncated,
}

/// Why a frame was not appended.
enum AppendError {
    /// The local log diverges from the leader's somewhere before frame `at`. Resubscribe starting at `from`.
    Diverged { from: Seq, at: Seq },
    /// The disk is full. The append will be retried.
    DiskFull(JournalError),
    /// The frame is malformed, or the acceptor rejected it.
    Rejected(String),
    /// A fatal error. The process must exit.
    Failed(anyhow::Error),
}

impl<S: Subscription, L: Log> FrameLog<S, L> {
    pub(crate) fn new(log: L, stream: S, catch_up: CatchUp, promise: Promise, names: SessionNames) -> Self {
        let frames = Self {
            log,
            stream,
            catch_up,
            acceptor: Acceptor::new(promise),
            names,
            stamped: Position::GENESIS,
            committed: Position::GENESIS,
            held_committed: Position::GENESIS,
            parent: Position::GENESIS,
            log_rate_limit: LogRateLimit::default(),
            last_request: Arc::default(),
        };
        // After a restart, the last frame other than a tick is unknown. The log's end is a safe upper bound for it.
        frames.last_request.set(frames.last());
        frames
    }

    pub(crate) fn last_request(&self) -> Arc<LastRequest> {
        Arc::clone(&self.last_request)
    }

    /// Handles a candidate's request for a promise. Granting it stops the logger from accepting frames from
    /// earlier leaders.
    pub(crate) fn handle_prepare(&mut self, epoch: Epoch, nonce: u64) -> PrepareOutcome {
        let promised = self.acceptor.handle_prepare(epoch, nonce);
        if self.acceptor.session().is_none() {
            self.catch_up.stop();
            self.stream.begin_session(self.names.of(StreamKind::Sequenced, Epoch(0)), 1);
        }
        promised
    }

    /// Updates the commit position from a leader's heartbeat. If the heartbeat starts a new epoch, returns
    /// the details of that epoch's stream. The caller must then persist the logger's promise before following
    /// the stream with [`FrameLog::subscribe`].
    pub(crate) fn handle_leading(&mut self, leading: &LeaderHeartbeat) -> Option<SessionStart> {
        let LeaderHeartbeat { epoch, nonce, parent, .. } = *leading;
        let listen = self.acceptor.handle_leader(epoch, nonce, parent, &AsHistory(&self.log));
        let promise = Promise { epoch, nonce };
        if self.acceptor.session() == Some(epoch) && self.acceptor.promise() == promise {
            (self.stamped, self.parent) = (leading.last, parent);
            // The commit position normally only advances. If the new epoch starts below it, the cluster has
            // lost committed frames, so adopt the new leader's position even if it is lower.
            let is_lost = self.committed.epoch < epoch && self.committed.seq > parent.seq;
            if leading.committed.seq > self.committed.seq || is_lost {
                self.committed = leading.committed;
            }
            if self.is_ready()
                && let Some(held) = self.log.position_of(self.committed.seq.min(self.last().seq).0)
                && (held.seq > self.held_committed.seq || !holds(&self.log, self.held_committed))
            {
                self.held_committed = held;
            }
        }
        listen
    }

    /// The highest position of this log that is known to be committed.
    pub(crate) fn held_committed(&self) -> Position {
        self.held_committed
    }

    /// Restores the local commit position that the previous process saved.
    pub(crate) fn set_held_committed(&mut self, position: Position) {
        self.held_committed = position;
    }

    /// Starts following the promised epoch, sending retransmit requests to the `repair` addresses. Missing
    /// frames are requested immediately, or fetched in bulk if there are many.
    pub(crate) fn subscribe(&mut self, now: Nanos, repair: Vec<SocketAddr>) {
        self.stream.set_repair_sources(repair);
        if let Some(next) = self.acceptor.next_expected() {
            let target = self.fetch_target(next);
            let held = || sample_positions(&self.log, next, target);
            self.catch_up
                .follow(now, &Progress { next, held: Held::Log(&held), target, requested_since: None });
        }
    }

    /// Returns the position up to which a lagging logger fetches frames in bulk from its peers. That is
    /// normally the commit position. Once the log has reached it, the target becomes the end of the log that
    /// the leader inherited from earlier epochs (`parent`), if that is later. A new leader may not know of
    /// any commit yet, and may need this logger to catch up before anything can commit.
    fn fetch_target(&self, next: Seq) -> Position {
        if next > self.committed.seq && self.parent.seq > self.committed.seq {
            self.parent
        } else {
            self.committed
        }
    }

    /// Runs [`CatchUp`], which switches between the live stream and bulk fetches from other loggers. Fetched
    /// frames get the same checks as live ones.
    fn poll_catch_up(&mut self, now: Nanos) -> anyhow::Result<usize> {
        let mut work = 0;
        while work < MAX_ACTIONS_PER_CYCLE {
            let (Some(epoch), Some(next)) = (self.acceptor.session(), self.acceptor.next_expected()) else {
                break;
            };
            let target = self.fetch_target(next);
            let Self {
                log, stream, catch_up, acceptor, names, stamped, held_committed, last_request, ..
            } = self;
            let held = || sample_positions(log, next, target);
            let requested_since = stream.missing_since();
            let progress = Progress { next, held: Held::Log(&held), target, requested_since };
            let Some(action) = catch_up.poll(now, &progress) else { break };
            work += 1;
            let applied = match action {
                Action::Subscribe => {
                    stream.begin_session(names.of(StreamKind::Sequenced, epoch), next.0);
                    stream.expect_below(now, stamped.seq.next().0);
                    Ok(())
                }
                Action::Unsubscribe => {
                    stream.begin_session(names.of(StreamKind::Sequenced, Epoch(0)), 1);
                    Ok(())
                }
                Action::Restore(_) => unreachable!("no snapshot replaces a log"),
                Action::Apply(bytes) => {
                    let frame = Frame::read(bytes);
                    if let Ok(frame) = frame
                        && frame.header().first_seq() != next
                    {
                        // We sent the peer a sample of our log's positions, and it resumes after the latest
                        // one that its log shares. That can be earlier than `next`, so rewind the acceptor to
                        // expect this frame.
                        acceptor.expect_again(frame.header().first_seq());
                    }
                    append_frame(acceptor, log, frame, None, held_committed, last_request)
                        .map(|()| catch_up.handle_applied(now))
                }
            };
            if let Err(error) = applied {
                self.handle_append_error(now, error)?;
                break;
            }
        }
        Ok(work)
    }

    /// Handles a frame that was not appended.
    fn handle_append_error(&mut self, now: Nanos, error: AppendError) -> anyhow::Result<()> {
        match error {
            AppendError::Failed(error) => return Err(error),
            AppendError::Diverged { from, at } => self.resubscribe_from(now, from, at),
            AppendError::Rejected(what) => {
                self.report_rejected(now, &what);
                if self.catch_up.is_fetching() {
                    self.catch_up.return_to_stream();
                }
            }
            AppendError::DiskFull(error) if self.log_rate_limit.is_due(now) => {
                tracing::error!(%error, "cannot write the log; trying again");
            }
            AppendError::DiskFull(_) => {}
        }
        Ok(())
    }

    fn report_rejected(&mut self, now: Nanos, what: &str) {
        if self.log_rate_limit.is_due(now) {
            let epoch = self.session().unwrap_or_default();
            let last = self.log.last_position();
            tracing::error!(%epoch, %last, "{what}; this logger accepts no more frames in this epoch");
        }
    }

    /// Makes the next poll read the stream even if no datagram has woken the thread.
    pub(crate) fn schedule_read(&mut self) {
        self.stream.schedule_read();
    }

    /// Appends the received frames and writes them as one batch.
    pub(crate) fn poll(&mut self, now: Nanos) -> anyhow::Result<usize> {
        let work = self.stage_received(now);
        self.log.write_staged();
        work
    }

    fn stage_received(&mut self, now: Nanos) -> anyhow::Result<usize> {
        let fetched = self.poll_catch_up(now)?;
        let Self { log, stream, acceptor, held_committed, last_request, .. } = self;
        let mut failed = None;
        let received = stream.poll_batches(now, &mut |batch| {
            let mut taken = 0;
            if failed.is_none() {
                let append = |(frame, packed)| {
                    append_frame(acceptor, log, frame, packed, held_committed, last_request)
                        .map(|()| taken += 1)
                };
                failed = batch.sequenced().zip(batch.packed()).try_for_each(append).err();
            }
            taken
        })?;
        let diverged = matches!(failed, Some(AppendError::Diverged { .. }));
        if let Some(error) = failed {
            self.handle_append_error(now, error)?;
        }
        Ok(fetched + received + usize::from(diverged))
    }

    /// Rewinds the subscription to `from` to search for the point where the local log diverges from the
    /// leader's.
    ///
    /// If the log contains the commit position, the search does not go back past it. Committed frames are the
    /// same in every history, and the leader may not have them to send.
    fn resubscribe_from(&mut self, now: Nanos, from: Seq, at: Seq) {
        let Some(epoch) = self.acceptor.session() else { return };
        let from = if holds(&self.log, self.committed) { from.max(self.committed.seq.next()) } else { from };
        self.acceptor.expect_again(from);
        self.catch_up.handle_subscribed();
        tracing::info!(%epoch, frame = %at, from = %from, "the log left this epoch's history before this frame; looking further back");
        self.stream.begin_session(self.names.of(StreamKind::Sequenced, epoch), from.0);
        self.stream.expect_below(now, self.stamped.seq.max(at).next().0);
    }

    /// Returns the position to acknowledge: the last written or synced frame, depending on `durability`.
    /// Returns `None` until that frame belongs to the current epoch.
    pub(crate) fn acknowledgement(&self, durability: Durability) -> Option<Position> {
        let last = self.log.last_position();
        let position = if planted(Fault::AcknowledgeBeforeWriting) {
            self.stamped
        } else {
            match durability {
                Durability::Written => last,
                Durability::Synced => self.log.position_of(self.log.synced().min(last.seq.0))?,
            }
        };
        self.acceptor.acknowledgeable(position)
    }

    /// Returns the commit status of an event's originating frame. The result is `Pending` until the log
    /// contains the current `EpochStart`, because only then is it known to match the leader's history.
    pub(crate) fn cause_status(&self, cause: Position) -> CauseStatus {
        if !self.is_ready() {
            return CauseStatus::Pending;
        }
        match self.log.position_of(cause.seq.0) {
            // The frame is archived and therefore committed. It need not be compared, because an engine that
            // publishes in this epoch shares that history.
            None if cause.seq.0 < self.log.first() => CauseStatus::Committed,
            // All future frames belong to the current epoch, so a missing frame from an older one will never
            // arrive.
            None if cause.epoch < self.last().epoch => CauseStatus::Truncated,
            None => CauseStatus::Pending,
            Some(own) if own != cause => CauseStatus::Truncated,
            Some(_) if cause.seq <= self.committed.seq => CauseStatus::Committed,
            Some(_) => CauseStatus::Pending,
        }
    }

    /// Whether the log contains the current epoch's `EpochStart`, and therefore matches the leader's history.
    pub(crate) fn is_ready(&self) -> bool {
        self.session().is_some_and(|epoch| self.may_serve(epoch))
    }

    /// Whether this log may serve retransmit requests for `epoch`: the logger follows that epoch and has its
    /// `EpochStart`.
    pub(crate) fn may_serve(&self, epoch: Epoch) -> bool {
        self.acceptor.may_serve_session(epoch, self.last())
    }

    /// Whether the sequencer that is a candidate for `epoch` may fetch frames from this log. It may if this
    /// logger has given it its promise (vote) and the log has not changed since.
    pub(crate) fn may_serve_candidate(&self, epoch: Epoch) -> bool {
        self.acceptor.may_serve_candidate(epoch)
    }

    /// The epoch whose stream the logger is following, if any.
    pub(crate) fn session(&self) -> Option<Epoch> {
        self.acceptor.session()
    }

    /// The latest promise that this logger has given.
    pub(crate) fn promise(&self) -> Promise {
        self.acceptor.promise()
    }

    /// The last position of the log.
    pub(crate) fn last(&self) -> Position {
        self.log.last_position()
    }

    pub(crate) fn log(&self) -> &L {
        &self.log
    }

    pub(crate) fn log_mut(&mut self) -> &mut L {
        &mut self.log
    }

    pub(crate) fn stream(&self) -> &S {
        &self.stream
    }

    /// When to poll again if nothing is received.
    pub(crate) fn next_deadline(&self) -> Option<Nanos> {
        self.stream.next_deadline().into_iter().chain(self.catch_up.next_deadline()).min()
    }
}

fn holds(log: &impl Log, position: Position) -> bool {
    log.position_of(position.seq.0) == Some(position)
}

/// Picks positions of the local log before frame `next` and no later than `upto`, so that a peer can find a
/// point up to which both logs agree. They are listed newest first, at doubling distances. The list ends with
/// the very start of the local log, so a peer that has none of them has nothing in common with this log.
fn sample_positions(log: &impl Log, next: Seq, upto: Position) -> Vec<Position> {
    let lowest = log.first() - 1;
    let mut number = next.0.saturating_sub(1).min(log.last_position().seq.0).min(upto.seq.0).max(lowest);
    let mut positions = Vec::new();
    let mut step = 1;
    loop {
        positions.extend(log.position_of(number));
        if number == lowest {
            return positions;
        }
        number = number.saturating_sub(step).max(lowest);
        step *= 2;
    }
}

/// Appends the leader's next frame, first truncating any conflicting suffix. A frame that the log already has
/// is skipped.
#[inline(always)]
fn append_frame<L: Log>(
    acceptor: &mut Acceptor,
    log: &mut L,
    frame: Result<Frame<'_>, FrameError>,
    packed: Option<&[u8]>,
    committed: &Position,
    last_request: &LastRequest,
) -> Result<(), AppendError> {
    let frame = frame.map_err(|error| AppendError::Rejected(format!("a message is not a frame: {error}")))?;
    let at = frame.position();
    match acceptor.handle_frame(&frame, &AsHistory(&*log)) {
        FrameAction::Append => {}
        FrameAction::Skip => return Ok(()),
        FrameAction::TruncateAfter(last_common) => {
            truncate(log, last_common, &frame, *committed).map_err(AppendError::Failed)?;
        }
        FrameAction::RewindTo(from) => return Err(AppendError::Diverged { from, at: at.seq }),
        FrameAction::Reject => {
            return Err(AppendError::Rejected(format!(
                "frame {at} belongs to no history that this logger may follow"
            )));
        }
    }
    if frame.header().kind != <Tick as CommandBody>::KIND {
        last_request.set(at);
    }
    log.stage_frame(&frame, packed).map_err(|error| match error {
        JournalError::NoSpace { .. } => {
            acceptor.expect_again(frame.header().first_seq());
            AppendError::DiskFull(error)
        }
        other => AppendError::Failed(other.into()),
    })
}

/// Truncates the log after `last_common`, because the leader's frame `overruling` conflicts with the local
/// frames. If any of the frames to be removed is committed, they are all copied to a separate journal first.
fn truncate<L: Log>(
    log: &mut L,
    last_common: Seq,
    overruling: &Frame<'_>,
    committed: Position,
) -> anyhow::Result<()> {
    let by = Position { seq: last_common.next(), ..overruling.position() };
    // A corrupt local frame can look like a conflict. Exit instead of truncating; the next startup repairs
    // it.
    let is_intact = |bytes| Frame::read(bytes).is_ok_and(|own| own.header().first_seq() == by.seq);
    anyhow::ensure!(
        log.get(by.seq.0).is_none_or(is_intact),
        "frame {} of this log is damaged: start this logger again",
        by.seq
    );
    let own = log.position_of(by.seq.0).map_or_else(String::new, |own| own.to_string());
    let (from, to) = (last_common.next().0, log.next() - 1);
    let why = if committed.seq > last_common && holds(log, committed) {
        let is_accepted = matches!(overruling.cluster_command(), Ok(ClusterCommand::EpochStart(start)) if start.adopted == AdoptedHistory::MayLack);
        log.set_aside(last_common.0, if is_accepted { Overruled::Knowingly } else { Overruled::Unnoticed })?;
        "the history has lost these frames, which are set aside"
    } else {
        "these frames were stamped in an epoch that was abandoned before a majority held them"
    };
    log.truncate_after(last_common.0)
        .with_context(|| format!("cannot cut the log after frame {last_common}"))?;
    tracing::warn!(from, to, %own, overruled_by = %by, "log cut: {why}");
    Ok(())
}
