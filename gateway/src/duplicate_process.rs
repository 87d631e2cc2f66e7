//! Ends this process if another one already runs as the same gateway, perhaps on another host. Two such
//! processes would supersede each other in turns, and each time clients would lose their connections. So a
//! process listens for the other one before it starts.

use anyhow::Context;
use node::{ConfigurationConflict, ControlGroup, Duty, Shutdown, Started};
use std::net::SocketAddr;
use std::os::fd::RawFd;
use wire::Nanos;

/// A running gateway reports itself once in each interval. Some of the datagrams may be lost.
const SILENT_INTERVALS: u64 = 3;
/// Time for a gateway that is shutting down. It answers its clients first.
const SHUTDOWN_TIMEOUT: Nanos = Nanos(2 * Nanos::SECOND.0);

/// Listens while the gateway is opened, so that this costs the start less time.
pub(crate) struct DuplicateProcessCheck {
    control: ControlGroup,
    /// After this silence there is no other process.
    silence: Nanos,
    until: Nanos,
    /// The other process, and when it was first received.
    other: Option<(SocketAddr, Nanos)>,
    /// The other process goes on.
    goes_on: bool,
    /// This process is to end.
    shutdown: Shutdown,
    /// Ends the listening.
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
            self.goes_on = now.since(first) >= SHUTDOWN_TIMEOUT;
            self.until = now.saturating_add(self.silence);
        }
        // Messages that came while the gateway was opened are received first.
        let is_silent = work == 0 && self.until <= now;
        if self.goes_on || is_silent || self.shutdown.requested() {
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
        let silence = Nanos(SILENT_INTERVALS * configuration.timing.present().0);
        Ok(Self {
            control,
            silence,
            until: clock.now().saturating_add(silence),
            other: None,
            goes_on: false,
            shutdown: shutdown.clone(),
            done: Shutdown::default(),
        })
    }

    /// Returns once there is no other process. One that is shutting down is waited for.
    ///
    /// # Errors
    /// There is another process, and it goes on.
    pub(crate) fn finish(mut self, started: &Started) -> anyhow::Result<()> {
        let Started { node, clock, .. } = started;
        let done = self.done.clone();
        node::run(&mut self, *clock, node.thread(0), &done)?;
        let Some((address, _)) = self.other else { return Ok(()) };
        if !self.goes_on {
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
