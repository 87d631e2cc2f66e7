//! Checks that this engine's configured limits match the hot engine's, for as long as the machine [depends on
//! them](app::Machine::depends_on_config). Engines with different limits would diverge as soon as one of them
//! hit a limit.

use cluster::{EngineLimits, HotEngine, LimitDifference, Message};
use node::ConfigurationConflict;
use std::collections::BTreeMap;
use wire::{Nanos, NodeId};

/// How often an engine broadcasts its limits.
const SEND_INTERVAL: Nanos = Nanos::SECOND;

/// Builds the fatal error for limits that differ from the hot engine's.
fn conflict(hot: NodeId, differences: &[LimitDifference]) -> ConfigurationConflict {
    let differences: Vec<_> = differences.iter().map(ToString::to_string).collect();
    ConfigurationConflict(format!(
        "the section [engine] of this node's configuration is not that of the hot engine (node {hot}), so the two would reject different \
         orders: {}. Give this node the configuration that the others have, and start it again; trading continues without it",
        differences.join(", ")
    ))
}

/// The limits of this engine, and those that others have sent.
#[derive(Clone, Debug)]
pub(super) struct LimitsComparison {
    own: EngineLimits,
    others: BTreeMap<NodeId, EngineLimits>,
    /// The last process token seen from each peer engine. A new token triggers an immediate broadcast of our
    /// limits.
    known_processes: BTreeMap<NodeId, u64>,
    next_send_at: Nanos,
}

impl LimitsComparison {
    pub(super) fn new(token: u64, limits: Vec<(String, u64)>) -> Self {
        let own = EngineLimits { token, limits };
        Self { own, others: BTreeMap::new(), known_processes: BTreeMap::new(), next_send_at: Nanos(0) }
    }

    /// Switches to a new process token, because the supervisors have permanently fenced the old one for
    /// diverging.
    pub(super) fn restart_as(&mut self, token: u64) {
        self.own.token = token;
    }

    /// Handles a peer engine's heartbeat. If its process is new, schedules an immediate broadcast of our
    /// limits.
    pub(super) fn handle_engine(&mut self, engine: NodeId, token: u64) {
        if self.known_processes.insert(engine, token) != Some(token) {
            self.next_send_at = Nanos(0);
        }
    }

    /// Handles the limits of another engine.
    pub(super) fn handle_limits(&mut self, engine: NodeId, limits: EngineLimits) {
        self.others.insert(engine, limits);
    }

    /// Fails if the hot engine has announced limits that differ from ours.
    pub(super) fn check(&self, hot: &HotEngine) -> Result<(), ConfigurationConflict> {
        let Some(theirs) = self.others.get(&hot.engine).filter(|theirs| theirs.token == hot.token) else {
            return Ok(());
        };
        let differences = self.own.differences(theirs);
        if differences.is_empty() { Ok(()) } else { Err(conflict(hot.engine, &differences)) }
    }

    /// Returns the message that announces this engine's limits, if a broadcast is due.
    pub(super) fn poll(&mut self, now: Nanos) -> Option<Message> {
        if now < self.next_send_at {
            return None;
        }
        self.next_send_at = now.saturating_add(SEND_INTERVAL);
        Some(Message::EngineLimits(self.own.clone()))
    }
}
