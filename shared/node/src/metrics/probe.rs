//! The liveness (`/healthz`) and readiness (`/readyz`) checks of a single node.

use crate::Clock;
use crate::health::{Health, SlowestThread};
use cluster::Status;
use std::sync::{Mutex, PoisonError};
use wire::Nanos;

/// A thread is considered hung if it has not started a duty cycle for this long.
const HANG_TIMEOUT: Nanos = Nanos::SECOND;

/// A node is considered isolated if it has received nothing from other nodes for this long.
const ISOLATION_TIMEOUT: Nanos = Nanos(3 * Nanos::SECOND.0);

/// Reads the health of a process without ever making its duty cycles wait.
#[derive(Debug)]
pub(super) struct Probe {
    pub(super) health: &'static Health,
    clock: Clock,
    /// A cache of the last status, since reading a status from `Health` consumes it.
    last_status: Mutex<Option<Status>>,
}

impl Probe {
    pub(super) fn new(health: &'static Health, clock: Clock) -> Self {
        Self { health, clock, last_status: Mutex::new(None) }
    }

    /// The node's last status, if there is one.
    pub(super) fn status(&self) -> Option<Status> {
        let mut last = self.last_status.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(status) = self.health.take_status() {
            *last = Some(status);
        }
        last.clone()
    }

    pub(super) fn slowest_thread(&self) -> Option<SlowestThread> {
        self.health.slowest_thread(self.clock.now())
    }

    /// The liveness check. It fails, with the reason, if a thread hangs or the node is isolated.
    ///
    /// A starting process counts as live: it may have a long log to verify, and a restart would not help.
    pub(super) fn liveness(&self) -> Result<&'static str, String> {
        if let Some(interface) = bus::interfaces::missing_addresses().first() {
            return Err(format!(
                "no network interface of this host has the address {interface}: no multicast reaches this node"
            ));
        }
        match self.slowest_thread() {
            None => Ok("starting, or stopping"),
            Some(SlowestThread { age, .. }) if age < HANG_TIMEOUT => self.connectivity(),
            Some(SlowestThread { thread, age }) => {
                let seconds = age.0 as f64 / 1e9;
                Err(format!("the thread \"{thread}\" hangs: its last duty cycle began {seconds:.1} s ago"))
            }
        }
    }

    /// Checks that messages from other nodes are arriving.
    fn connectivity(&self) -> Result<&'static str, String> {
        match self.health.isolated_for(self.clock.now()) {
            Some(isolated) if isolated >= ISOLATION_TIMEOUT => Err(format!(
                "nothing has been received from another node for {:.1} s: either none runs, or their datagrams do not reach this one (its interface, a switch, a \
                 firewall)",
                isolated.0 as f64 / 1e9
            )),
            _ => Ok("it works"),
        }
    }

    /// Whether the node can do its work, or why not.
    pub(super) fn readiness(&self) -> Result<&'static str, String> {
        self.liveness()?;
        let problems = self.health.problems();
        if self.slowest_thread().is_none() {
            let why = Some(problems.join("; ")).filter(|problems| !problems.is_empty());
            return Err(why.unwrap_or_else(|| "this node is starting, or stopping".to_owned()));
        }
        match self.status().map(|status| status.unready()) {
            Some(None) if !problems.is_empty() => Err(problems.join("; ")),
            Some(None) => Ok("ready"),
            Some(Some(why)) => Err(why.to_string()),
            None => Err("this node is starting".to_owned()),
        }
    }
}
