//! Stops this process from starting if another one already runs as the same gateway, possibly on another
//! host. Two such processes would keep superseding each other, disconnecting clients each time. A new process
//! therefore listens for the other's heartbeats first.

use anyhow::Context;
use node::{ConfigurationConflict, ControlGroup, Duty, Shutdown, Started};
use std::net::SocketAddr;
use std::os::fd::RawFd;
use wire::Nanos;

/// How many heartbeat intervals to listen for another process. Waiting for several tolerates lost datagrams.
const SILENT_INTERVALS: u64 = 3;
/// How long to wait for the other process to exit. It may be shutting down and still responding to its
/// clients.
const SHUTDOWN_TIMEOUT: Nanos = Nanos(2 * Nanos::SECOND.0);

/// Listens for another process of this gateway. The check overlaps with initialisation to shorten startup.
pub(crate) struct DuplicateProcessCheck {
    control: ControlGroup,
    /// How long without a heartbeat before concluding that no other process is running.
    heartbeat_timeout: Nanos,
    until: Nanos,
    /// The other process's address, and when it was first seen.
    other: Option<(SocketAddr, Nanos)>,
    /// Whether the other process was still running after `SHUTDOWN_TIMEOUT`.
    is_still_running: bool,
    /// Signals that this process has been asked to shut down.
    shutdown: Shutdown,
    /// Signals that the check is finished, which stops its duty cycle.
    done: Shutdown,
}

impl Duty for DuplicateProcessCheck {
    fn do_work(&mut self, now: Nanos) -> anyhow::Result<usize> {
        let work = self.control.poll(now, &mut |_, _| {}).context("cannot receive from the control group")?;
        if let Some((address, _)) = self.control.take_duplicate_process() {
            if self.other.is_none() {
                tracing::warn!(%address, "another process runs as this gateway: waiting for it to end");
            }
            let (_, first) = *self.other.get_or_insert((address, now));
            self.is_still_running = now.since(first) >= SHUTDOWN_TIMEOUT;
            self.until = now.saturating_add(self.heartbeat_timeout);
        }
        // Drain the messages that queued up during initialisation before concluding that there is no other
        // process.
        let is_silent = work == 0 && self.until <= now;
        if self.is_still_running || is_silent || self.shutdown.requested() {
            self.done.request();
        }
        Ok(work)
    }

    fn next_deadline(&self) -> Option<Nanos> {
        self.control.next_deadline().into_iter().chain([self.until]).min()
    }

    fn descriptors(&self, out: &mut Vec<RawFd>) {
        self.control.descriptors(out);
    }
}

impl DuplicateProcessCheck {
    /// Begins to listen for another process of this gateway.
    pub(crate) fn begin(started: &Started) -> anyhow::Result<Self> {
        let Started { description: configuration, node, clock, shutdown, .. } = started;
        let control = configuration.control_group(node)?;
        let heartbeat_timeout = Nanos(SILENT_INTERVALS * configuration.timing.present().0);
        Ok(Self {
            control,
            heartbeat_timeout,
            until: clock.now().saturating_add(heartbeat_timeout),
            other: None,
            is_still_running: false,
            shutdown: shutdown.clone(),
            done: Shutdown::default(),
        })
    }

    /// Blocks until no other process runs as this gateway, allowing time for one that is shutting down.
    ///
    /// # Errors
    /// The other process keeps running.
    pub(crate) fn finish(mut self, started: &Started) -> anyhow::Result<()> {
        let Started { node, clock, .. } = started;
        let done = self.done.clone();
        node::run(&mut self, *clock, node.thread(0), &done)?;
        let Some((address, _)) = self.other else { return Ok(()) };
        if !self.is_still_running {
            tracing::info!(%address, "the other process has ended");
            return Ok(());
        }
        let text = format!(
            "another process runs as {} (node {}) at {address}, so this one exits. If this host is to have that gateway, stop the other \
             one first; if both are wanted, give this one a `[[node]]` with a name and an id of its own",
            node.name, node.id
        );
        Err(ConfigurationConflict(text).into())
    }
}
