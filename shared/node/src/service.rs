//! A node as a service of its process: driven in duty cycles, and ended well. [`crate::shared_thread`] drives several.

use crate::health::{self, DutyCycleGuard, Health};
use crate::{Duty, Idle, Shutdown, Started};
use anyhow::Context;
use std::os::fd::RawFd;
use wire::Nanos;

/// A service that was asked to stop is asked this often whether it has finished.
const FINISH_INTERVAL: Nanos = Nanos::from_millis(1);

/// An open node. [`Duty::do_work`] is called in each cycle until the end.
pub trait Service: Duty + Send {
    /// Called once a cycle after the request to stop. Returns true once no other node and no client waits for this one.
    ///
    /// # Errors
    /// The node cannot go on.
    fn finish(&mut self, _now: Nanos) -> anyhow::Result<bool> {
        Ok(true)
    }

    /// Closes the node after its last cycle. This may wait for a disk.
    ///
    /// # Errors
    /// Something that the node has to leave behind is missing, or one of its other threads has failed.
    fn close(self: Box<Self>) -> anyhow::Result<()>;
}

/// A service with what its cycles need.
pub(crate) struct RunningService {
    pub(crate) service: Box<dyn Service>,
    shutdown: Shutdown,
    pub(crate) health: &'static Health,
    duty_cycle: DutyCycleGuard,
}

/// The state of a service after a cycle.
pub(crate) enum Cycle {
    /// It did this much work, and goes on.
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

/// Drives a service in this thread until its process is asked to stop, and ends it.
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
