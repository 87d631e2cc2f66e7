//! The operator of the trial waits for the service to finish its work, and hurries what would otherwise take minutes.

use super::PaymentReport;
use super::progress::Progress;
use super::services::{Service, Services};
use anyhow::ensure;
use launcher::LocalCluster;
use node::Shutdown;
use serde_json::Value;
use std::collections::BTreeSet;
use std::time::Duration;
use wire::Nanos;

/// How long the service works by itself before the operator looks, and between two looks.
const LOOK_INTERVAL: Nanos = Nanos(8 * Nanos::SECOND.0);
/// Looks without progress, after which the rest counts as stuck.
const MAX_IDLE_LOOKS: usize = 15;
/// The idle looks at which the service is restarted. The gaps grow, since reading the provider's lists may take longer than a look.
const RESTART_LOOKS: [usize; 3] = [1, 4, 9];
const POLL_INTERVAL: Duration = Duration::from_millis(200);
/// Ids in one command.
const BATCH: usize = 500;

/// A state that something must reach.
pub(super) struct Awaited {
    /// The id by which an operator resends it.
    pub(super) id: String,
    /// Where the service shows it.
    pub(super) path: String,
    pub(super) is_done: fn(&Value) -> bool,
}

pub(super) struct Operator<'a, 'b> {
    cluster: &'a mut LocalCluster,
    pub(super) services: &'a mut Services,
    shutdown: &'a Shutdown,
    pub(super) progress: &'a mut Progress<'b>,
    alerted: BTreeSet<String>,
    hurried: BTreeSet<String>,
    stuck: Vec<String>,
}

impl<'a, 'b> Operator<'a, 'b> {
    pub(super) fn new(
        cluster: &'a mut LocalCluster,
        services: &'a mut Services,
        shutdown: &'a Shutdown,
        progress: &'a mut Progress<'b>,
    ) -> Self {
        let (alerted, hurried, stuck) = Default::default();
        Self { cluster, services, shutdown, progress, alerted, hurried, stuck }
    }

    /// Kills the service in the middle of its work, and starts it again.
    pub(super) fn restart_service(&mut self) -> anyhow::Result<()> {
        self.services.kill(Service::Payments)?;
        self.services.start(Service::Payments)
    }

    /// Waits until all of it is done. `false` if something is stuck.
    pub(super) fn wait_for(&mut self, what: &str, mut open: Vec<Awaited>) -> anyhow::Result<bool> {
        let (clock, mut shop) = (self.cluster.clock(), self.services.shop());
        let (mut next_look, mut idle_looks, mut last_open) =
            (clock.now().saturating_add(LOOK_INTERVAL), 0, open.len());
        while !open.is_empty() && idle_looks < MAX_IDLE_LOOKS {
            ensure!(!self.shutdown.requested(), "stopped");
            std::thread::park_timeout(POLL_INTERVAL);
            self.cluster.poll()?;
            self.services.check()?;
            for awaited in std::mem::take(&mut open) {
                let answer = shop.insist("GET", &awaited.path, "")?;
                if !(awaited.is_done)(&super::services::json_of(&answer)) {
                    open.push(awaited);
                }
            }
            if clock.now() >= next_look && !open.is_empty() {
                idle_looks = if open.len() < last_open { 0 } else { idle_looks + 1 };
                last_open = open.len();
                self.progress
                    .line(&format!("{last_open} {what} are not done yet: an operator looks at them"))?;
                self.resend(&open)?;
                // After a lost webhook, the service learns of an event from the provider's lists. It reads them at its start.
                if RESTART_LOOKS.contains(&idle_looks) {
                    self.restart_service()?;
                }
                next_look = clock.now().saturating_add(LOOK_INTERVAL);
            }
        }
        self.stuck.extend(open.iter().map(|awaited| awaited.path.clone()));
        Ok(open.is_empty())
    }

    fn resend(&mut self, open: &[Awaited]) -> anyhow::Result<()> {
        let stopped = self.services.run_well(&["list", "--stopped", "--limit", "100000"])?;
        let stopped: BTreeSet<&str> = stopped.split_whitespace().collect();
        let ids: Vec<&str> = open.iter().map(|awaited| awaited.id.as_str()).collect();
        for id in &ids {
            if stopped.contains(id) { &mut self.alerted } else { &mut self.hurried }.insert((*id).to_owned());
        }
        for ids in ids.chunks(BATCH) {
            // It fails for what has ended meanwhile, or is not known yet.
            self.services.run(&[&["resend", "--by", "demo"], ids].concat())?;
        }
        Ok(())
    }

    pub(super) fn finish(self, report: &mut PaymentReport) {
        report.alerts += self.alerted.len();
        report.hurried += self.hurried.difference(&self.alerted).count();
        report.stuck.extend(self.stuck);
    }
}
