//! Determines which engines give their events to the gateways and loggers of their own process.

use super::{Configuration, NodeEntry};
use bus::{EventReader, LocalEvents, LocalTiming, Subscription};
use cluster::Role;

impl Configuration {
    /// The engine that could serve the process of `node`: its first one, provided that the process also has a
    /// gateway or a journal of events.
    fn engine_beside_readers(&self, node: &NodeEntry) -> Option<&NodeEntry> {
        let process = self.process_of(node)?;
        let mut readers = self.nodes_of(Role::Gateway).chain(self.event_loggers());
        let has_reader = readers.any(|reader| process.hosts(&reader.name));
        self.nodes_of(Role::Engine).find(|engine| has_reader && process.hosts(&engine.name))
    }

    /// The engine that serves the process of `node` with its events, once the rules allow it.
    fn local_engine(&self, node: &NodeEntry) -> Option<&NodeEntry> {
        self.engine_beside_readers(node).filter(|_| self.local_events)
    }

    /// Whether `node` is an engine that serves its process, and multicasts its events only on request.
    #[must_use]
    pub fn is_local_engine(&self, node: &NodeEntry) -> bool {
        self.local_engine(node).is_some_and(|engine| engine.id == node.id)
    }

    /// The intervals of local events, if any engine serves its process.
    #[must_use]
    pub fn local_timing(&self) -> Option<LocalTiming> {
        let is_used = self.nodes_of(Role::Engine).any(|engine| self.is_local_engine(engine));
        is_used.then_some(LocalTiming { lead: self.timing.lead })
    }

    /// Creates the source of events for a gateway or logger, from its subscription and from the `local` events
    /// of its process.
    #[must_use]
    pub fn event_reader<S: Subscription>(
        &self,
        node: &NodeEntry,
        subscription: S,
        local: &LocalEvents,
    ) -> EventReader<S> {
        let engines = self.nodes_of(Role::Engine).map(|engine| self.route(engine, engine.address));
        let local = self.local_engine(node).map(|_| local.clone());
        EventReader::new(subscription, engines.collect(), LocalTiming { lead: self.timing.lead }, local)
    }

    /// Recommends `cluster.local_events` if it is off although the layout would profit from it.
    #[must_use]
    pub fn local_events_warning(&self) -> Option<&'static str> {
        let would_profit = self.nodes.iter().any(|node| self.engine_beside_readers(node).is_some());
        (would_profit && !self.local_events).then_some(
            "engines multicast every event, although gateways or loggers share their processes: set cluster.local_events = true for \
             more throughput, if no program of your own listens to streams.events",
        )
    }
}
