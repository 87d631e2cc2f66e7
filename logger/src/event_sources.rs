//! From whom a journal takes events: from the hot engine, and from the other loggers.
//!
//! Its successor publishes too, and may be the one of the two that is wrong. What a journal has stored stays for good.

use bus::Subscription;
use cluster::{Disputes, HotEngine, Message};
use std::collections::BTreeMap;
use std::net::SocketAddr;
use wire::NodeId;

/// What a logger knows of the engines.
#[derive(Debug)]
pub(crate) struct EventSources {
    engines: BTreeMap<NodeId, SocketAddr>,
    loggers: Vec<SocketAddr>,
    hot: Option<HotEngine>,
    /// The next message counts whatever its term.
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

    /// Another epoch has begun. If the supervisors began with an empty control log, its terms begin at 1 again.
    pub(crate) fn handle_epoch(&mut self) {
        self.is_outdated = true;
    }

    /// Returns whether the sources may have changed.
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

    /// Sets whether the other engines are asked too. Returns whether that is a change.
    ///
    /// That is for an event that neither the hot engine nor a logger has had for a second: an engine that began with a snapshot lacks
    /// the events before it. By then the engines have compared their digests many times.
    pub(crate) fn set_last_resort(&mut self, is_last_resort: bool) -> bool {
        std::mem::replace(&mut self.is_last_resort, is_last_resort) != is_last_resort
    }

    /// Restricts the subscription to these sources.
    pub(crate) fn apply(&self, stream: &mut impl Subscription) {
        // No engine has the number 0.
        let hot = self.hot.map_or(NodeId(0), |hot| hot.engine);
        let asks_all = self.is_last_resort && self.disputes.open.is_none();
        let others = self.engines.iter().filter(|(engine, _)| asks_all && **engine != hot);
        let sources = self.engines.get(&hot).into_iter().chain(&self.loggers).chain(others.map(|(_, at)| at));
        stream.follow_only(hot);
        stream.set_repair_sources(sources.copied().collect());
    }
}
