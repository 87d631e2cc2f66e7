//! Runs a follower as a node of the cluster, and publishes its status.

use crate::history_check::AheadReport;
use crate::{FollowError, Follower, Progress, Received, View};
use anyhow::Context;
use cluster::Role;
use cluster::status::{Detail, Traffic};
use node::status::StatusReport;
use node::{Duty, Shutdown, Started, StatusPublisher, StatusSubscription, StreamPosition, ThreadConfig};
use std::error::Error;
use std::os::fd::RawFd;
use std::thread::JoinHandle;
use wire::Nanos;

/// The follower switches loggers once another logger has been ahead for this long.
const CHANGE_LOGGER_AFTER: Nanos = Nanos::SECOND;

/// A `View` (state derived from committed events) that runs as a cluster node, with hooks for doing other
/// work between polls for events.
pub trait FollowerNode: View {
    /// Applies any events that the view has buffered. Called after each poll, before those events are
    /// reported as applied.
    ///
    /// # Errors
    /// See [`View::handle`].
    fn apply_gathered(&mut self) -> Result<(), Self::Error> {
        Ok(())
    }

    /// Called after each poll, so that the node can write files, send data or serve requests.
    ///
    /// # Errors
    /// Any error stops the node.
    fn rest(&mut self, now: Nanos, received: Received) -> anyhow::Result<()>;
}

/// Follows the exchange until shutdown, and publishes the node's status.
///
/// # Errors
/// The follower or the view hit a fatal error.
pub fn run<S: FollowerNode>(started: &Started, follower: &mut Follower, node: &mut S) -> anyhow::Result<()> {
    let progress = Progress::default();
    let status = StatusThread::start(started, &progress)?;
    follow(started, follower, node, &progress, status)
}

/// Like [`run`], for a node that has already started its status thread or shares `progress` with other
/// threads.
///
/// # Errors
/// The follower, the view or the status thread hit a fatal error.
pub fn follow<S: FollowerNode>(
    started: &Started,
    follower: &mut Follower,
    node: &mut S,
    progress: &Progress,
    status: StatusThread,
) -> anyhow::Result<()> {
    follower.require_majority(&started.description);
    progress.set_surveyor(follower.surveyor().clone());
    let followed = run_until_shutdown(started, follower, node, progress, &status);
    followed.and(status.stop())
}

fn run_until_shutdown<S: FollowerNode>(
    Started { clock, shutdown, .. }: &Started,
    follower: &mut Follower,
    node: &mut S,
    progress: &Progress,
    status: &StatusThread,
) -> anyhow::Result<()> {
    let (mut current, mut changed_at) = (false, clock.now());
    let mut ahead = AheadReport::default();
    while !shutdown.requested() && !status.has_ended() {
        let received = follower.receive(node).map_err(explain)?;
        ahead.update(follower);
        node.apply_gathered()?;
        let now = clock.now();
        let events = if let Received::Events(events) = received { events } else { 0 };
        progress.handle_events(now, follower.position(), events, follower.is_complete());
        if progress.is_current(now) != current {
            current = !current;
            log_change(current, follower, progress);
        }
        if follower.is_complete()
            && progress.missing_for(now) >= CHANGE_LOGGER_AFTER
            && now.since(changed_at) >= CHANGE_LOGGER_AFTER
        {
            changed_at = now;
            follower.change_logger();
        }
        node.rest(now, received)?;
    }
    tracing::info!(at = %follower.position(), "stopped");
    Ok(())
}

/// A node needs no operator after its history was given up, unlike a program with a state of its own: the next
/// start skips the checkpoints of that history. The error keeps its type for callers that match on it.
fn explain<E: Error + Send + Sync + 'static>(error: FollowError<E>) -> anyhow::Error {
    match error {
        FollowError::Lost { .. } => anyhow::Error::from(error).context(
            "the exchange has given up events that this node had applied. The node ends, and when it is started again, it \
             rebuilds its state by itself or names the files that must be set aside",
        ),
        other => other.into(),
    }
}

fn log_change(current: bool, follower: &Follower, progress: &Progress) {
    let (behind, events) = (follower.position().outbound, progress.events());
    if current {
        tracing::info!(%behind, events, "caught up with the exchange");
    } else {
        tracing::warn!(%behind, "this node has fallen behind the exchange, or no logger sends events");
    }
}

/// Publishes the status of a follower at an interval until it is stopped. It has its own thread, so that the
/// status is sent even while the following thread waits for a logger or a disk.
#[derive(Debug)]
pub struct StatusThread {
    until: Shutdown,
    thread: JoinHandle<anyhow::Result<()>>,
}

impl StatusThread {
    /// Starts the thread.
    ///
    /// # Errors
    /// The status group cannot be joined, or the thread cannot be started.
    pub fn start(started: &Started, progress: &Progress) -> anyhow::Result<Self> {
        let Started { description: configuration, node, clock, .. } = started;
        let beacon =
            StatusPublisher::open(configuration, node).context("cannot publish the status of this node")?;
        let statuses = StatusSubscription::open(configuration, node)
            .context("cannot receive the status of the loggers")?;
        let mut task = StatusTask { beacon, statuses, role: node.role, progress: progress.clone() };
        let (clock, until) = (*clock, Shutdown::default());
        let stop = until.clone();
        let thread = std::thread::Builder::new()
            .name("status".to_owned())
            .spawn(node::health::inherit(move || node::run(&mut task, clock, ThreadConfig::ORDINARY, &stop)))
            .context("cannot start the status thread")?;
        Ok(Self { until, thread })
    }

    /// Whether the thread has failed. If so, the node must exit, and [`StatusThread::stop`] returns the
    /// reason.
    #[must_use]
    pub fn has_ended(&self) -> bool {
        self.thread.is_finished()
    }

    /// Stops the thread.
    ///
    /// # Errors
    /// The thread has failed before.
    pub fn stop(self) -> anyhow::Result<()> {
        self.until.request();
        let ended = self.thread.join();
        ended.unwrap_or_else(|_| anyhow::bail!("the status thread has panicked"))
    }
}

#[derive(Debug)]
struct StatusTask {
    beacon: StatusPublisher,
    /// Receives the loggers' status reports, which show how far this follower lags.
    statuses: StatusSubscription,
    role: Role,
    progress: Progress,
}

impl Duty for StatusTask {
    fn do_work(&mut self, now: Nanos) -> anyhow::Result<usize> {
        let Self { statuses, progress, .. } = self;
        let received = statuses.poll(&mut |status| progress.handle_status(now, status));
        let received = received.context("cannot receive the status of the loggers")?;
        if !self.beacon.is_due(now) {
            return Ok(received);
        }
        let position = self.progress.position();
        let report = StatusReport {
            epoch: position.cause.epoch,
            position: position.cause,
            lag: 0,
            traffic: Traffic { delivered: self.progress.events(), ..Traffic::default() },
            detail: Detail::Follower {
                role: self.role,
                outbound: position.outbound,
                current: self.progress.is_current(now),
            },
        };
        self.beacon.publish(now, report);
        Ok(received + 1)
    }

    fn next_deadline(&self) -> Option<Nanos> {
        Some(self.beacon.next_deadline())
    }

    fn descriptors(&self, out: &mut Vec<RawFd>) {
        self.statuses.descriptors(out);
    }

    fn position(&self) -> Option<StreamPosition> {
        let cause = self.progress.position().cause;
        Some(StreamPosition { epoch: cause.epoch, seq: cause.seq })
    }
}
