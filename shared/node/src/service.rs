//! The lifecycle of a node within its process: it runs in duty cycles, and then shuts down gracefully. This
//! module runs one node per thread; [`crate::shared_thread`] runs several on one thread.

use crate::health::{self, DutyCycleGuard, Health};
use crate::{Duty, Idle, Shutdown, Started};
use anyhow::Context;
use std::os::fd::RawFd;
use wire::Nanos;

/// During a graceful shutdown, how often to check whether the node has finished.
const FINISH_INTERVAL: Nanos = Nanos::from_millis(1);

/// A node that has been opened and is ready to run. [`Duty::do_work`] is called in every cycle until the node
/// has shut down.
pub trait Service: Duty + Send {
    /// Called in every cycle after shutdown has been requested. Returns true when the node can stop, because
    /// no other node and no client is waiting for it any more.
    ///
    /// # Errors
    /// The node cannot go on.
    fn finish(&mut self, _now: Nanos) -> anyhow::Result<bool> {
        Ok(true)
    }

    /// Closes the node after its last cycle. This may wait for a disk.
    ///
    /// # Errors
    /// The node could not save what it must persist on shutdown, or one of its other threads has failed.
    fn close(self: Box<Self>) -> anyhow::Result<()>;
}

/// A running node, with the shutdown flag and health records that each of its duty cycles uses.
pub(crate) struct RunningService {
    pub(crate) service: Box<dyn Service>,
    shutdown: Shutdown,
    pub(crate) health: &'static Health,
    duty_cycle: DutyCycleGuard,
}

/// The state of a service after a cycle.
pub(crate) enum Cycle {
    /// The service keeps running. The value is the cycle's work count.
    Worked(usize),
    /// It was asked to stop, and has finished.
    Finished,
}

impl RunningService {
    pub(crate) fn new(
        service: Box<dyn Service>,
        shutdown: Shutdown,
        health: &'static Health,
        now: Nanos,
    ) -> Self {
        Self { service, shutdown, health, duty_cycle: health.begin_duty_cycle(now) }
    }

    pub(crate) fn cycle(&mut self, now: Nanos) -> anyhow::Result<Cycle> {
        self.duty_cycle.begin_cycle(now);
        let work = self.service.do_work(now)?;
        if work > 0
            && let Some(position) = self.service.position()
        {
            self.health.set_position(position);
        }
        let has_finished = self.shutdown.requested() && self.service.finish(now)?;
        Ok(if has_finished { Cycle::Finished } else { Cycle::Worked(work) })
    }

    pub(crate) fn next_deadline(&self, now: Nanos) -> Option<Nanos> {
        let finishing = self.shutdown.requested().then(|| now.saturating_add(FINISH_INTERVAL));
        self.service.next_deadline().into_iter().chain(finishing).min()
    }

    pub(crate) fn descriptors(&self) -> Vec<RawFd> {
        let mut descriptors = Vec::new();
        self.service.descriptors(&mut descriptors);
        descriptors
    }
}

/// Runs a node's duty cycle on the calling thread until shutdown is requested and the node has finished, and
/// then closes the node.
///
/// # Errors
/// The service has failed.
pub fn serve(service: Box<dyn Service>, started: &Started) -> anyhow::Result<()> {
    let Started { node, clock, shutdown, .. } = started;
    let thread = node.thread(0);
    thread.apply();
    let mut running = RunningService::new(service, shutdown.clone(), health::current(), clock.now());
    let mut idle =
        Idle::new(thread.idle, &running.descriptors()).context("cannot set up waiting for sockets")?;
    running.service.on_start(idle.waker());
    loop {
        let now = clock.now();
        let Cycle::Worked(work) = running.cycle(now)? else { break };
        idle.idle(work, now, running.next_deadline(now)).context("cannot wait for sockets")?;
    }
    drop(idle);
    running.service.close()
}
