//! Detects a cluster that an earlier release runs under rules below [`Rules::FLOOR`].
//!
//! Such a cluster cannot be upgraded node by node. Each upgraded gateway would refuse its clients, and the other nodes
//! may not read the datagrams of this release.

use super::StatusBoard;
use cluster::Role;
use cluster::schema::FLOOR_REVISION;
use cluster::status::Detail;
use node::{Clock, Supplement};
use std::time::Duration;
use wire::{Nanos, NodeId, Position, Rules};

/// Long enough for two supplements of every running engine.
const LISTEN_TIME: Nanos = Nanos::SECOND;
const POLL_INTERVAL: Duration = Duration::from_millis(10);

impl StatusBoard {
    /// Listens to the engines for up to a second, and fails if nodes of this release must not join them.
    pub fn check_floor(mut self) -> anyhow::Result<()> {
        let clock = Clock::start();
        let until = clock.now().saturating_add(LISTEN_TIME);
        while clock.now() < until && !self.current_engines().any(|(_, engine)| self.reaches_floor(engine)) {
            std::thread::park_timeout(POLL_INTERVAL);
            self.poll(clock.now())?;
        }
        let Some(engine) = self.old_engine_below_floor() else { return Ok(()) };
        let step = match self.configuration.schema().name() {
            Some(_) => "activate".to_owned(),
            None => format!("rules {}", Rules::FLOOR),
        };
        anyhow::bail!(node::console_name::apply(format!(
            "{} runs an earlier release under old rules, and nodes of this release cannot join it. Run `lockstep {step}` \
             under release 0.6.0 first, or stop all nodes before you start any with this release",
            self.name(engine)
        )))
    }

    /// The engines that have executed the whole log. One that is still replaying it passes through old rules.
    fn current_engines(&self) -> impl Iterator<Item = (NodeId, &Supplement)> {
        self.configuration.nodes_of(Role::Engine).filter_map(|node| {
            let status = self.status(node.id)?;
            let is_current = matches!(status.detail, Detail::Engine { ready: true, .. })
                && status.position != Position::GENESIS;
            Some((node.id, self.supplement(node.id).filter(|_| is_current)?))
        })
    }

    /// A service's engine reports only the newest revision that it knows, so that stands in for the active one.
    fn reaches_floor(&self, engine: &Supplement) -> bool {
        match self.configuration.schema().name() {
            Some(_) => engine.revision >= Some(FLOOR_REVISION),
            None => engine.active_rules.is_some_and(Rules::serves_clients),
        }
    }

    /// Below the floor, an engine of this release names the step that ends the upgrade. Earlier releases name none.
    fn old_engine_below_floor(&self) -> Option<NodeId> {
        let is_old = |engine: &Supplement| !self.reaches_floor(engine) && engine.last_upgrade_step.is_none();
        self.current_engines().find(|(_, engine)| is_old(engine)).map(|(node, _)| node)
    }
}
