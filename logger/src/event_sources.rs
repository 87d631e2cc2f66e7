//! Chooses where the event journal gets its events: from the hot engine and the other loggers.
//!
//! The hot engine's successor publishes too, but is used only as a last resort. It could be the engine that
//! has diverged, and journaled events are permanent.

use bus::Subscription;
use cluster::{Disputes, HotEngine, Message};
use std::collections::BTreeMap;
use std::net::SocketAddr;
use wire::NodeId;

/// Decides which nodes the event journal may take events from. That depends on which engine is hot, and on
/// whether there is an open dispute (an unresolved divergence between engines).
#[derive(Debug)]
pub(crate) struct EventSources {
    engines: BTreeMap<NodeId, SocketAddr>,
    loggers: Vec<SocketAddr>,
    hot: Option<HotEngine>,
    /// Whether to accept the next `HotEngine` announcement even if its term is not higher.
    is_outdated: bool,
    disputes: Disputes,
    is_last_resort: bool,
}

impl EventSources {
    pub(crate) fn new(engines: BTreeMap<NodeId, SocketAddr>, loggers: Vec<SocketAddr>) -> Self {
        Self {
            engines,
            loggers,
            hot: None,
            is_outdated: false,
            disputes: Disputes::default(),
            is_last_resort: false,
        }
    }

    /// Called at the start of an epoch. Makes the logger accept the next announcement of a hot engine even if
    /// its term is not higher than the known one. Terms restart at 1 if the supervisors have lost their Raft
    /// log.
    pub(crate) fn handle_epoch(&mut self) {
        self.is_outdated = true;
    }

    /// Processes `HotEngine` and `Disputes` messages. Returns whether the sources may have changed.
    pub(crate) fn handle_message(&mut self, message: &Message) -> bool {
        match message {
            Message::HotEngine(hot) => {
                let is_outdated = std::mem::take(&mut self.is_outdated);
                let is_new = is_outdated || self.hot.is_none_or(|known| hot.rank() > known.rank());
                self.hot = if is_new { Some(*hot) } else { self.hot };
                is_new
            }
            Message::Disputes(disputes) if disputes.rank() > self.disputes.rank() => {
                self.disputes.clone_from(disputes);
                true
            }
            _ => false,
        }
    }

    /// Whether the process `token` of `engine` is the hot engine. A restarted engine publishes nothing until it is chosen
    /// again, although the last announcement still names its node.
    pub(crate) fn is_hot(&self, engine: NodeId, token: u64) -> bool {
        self.hot.is_some_and(|hot| (hot.engine, hot.token) == (engine, token))
    }

    /// Sets whether retransmit requests also go to engines that are not hot. Returns whether the setting
    /// changed.
    ///
    /// This is enabled when neither the hot engine nor any logger has supplied an event for a second, as can
    /// happen if the hot engine started from a later snapshot. By then the engines have compared digests many
    /// times, so a divergence would be known.
    pub(crate) fn set_last_resort(&mut self, is_last_resort: bool) -> bool {
        std::mem::replace(&mut self.is_last_resort, is_last_resort) != is_last_resort
    }

    /// Restricts the subscription to the hot engine's live events, and sets where it sends retransmit
    /// requests.
    pub(crate) fn apply(&self, stream: &mut impl Subscription) {
        // No engine has node id 0, so no live events are accepted until the hot engine is known.
        let hot = self.hot.map_or(NodeId(0), |hot| hot.engine);
        let asks_all = self.is_last_resort && self.disputes.open.is_none();
        let others = self.engines.iter().filter(|(engine, _)| asks_all && **engine != hot);
        let sources = self.engines.get(&hot).into_iter().chain(&self.loggers).chain(others.map(|(_, at)| at));
        stream.follow_only(hot);
        stream.set_repair_sources(sources.copied().collect());
    }
}
