//! Determines which loggers keep an event journal. Events can be recomputed from the log, so they need fewer
//! replicas than the log does.

use super::raw::File;
use super::source::SourceFile;
use super::{Configuration, ConfigurationError, NodeEntry};
use cluster::Role;
use seal::Peer;
use std::collections::BTreeSet;
use wire::NodeId;

/// The minimum number of event journals. With only one, losing its host would stall the nodes that follow the
/// events, and the delivery of reports that clients have missed.
const MIN_JOURNALS: usize = 2;

/// The loggers with `events = false`.
pub(super) fn loggers_without(
    source: &SourceFile<'_>,
    file: &File,
) -> Result<BTreeSet<NodeId>, ConfigurationError> {
    let loggers = file.node.iter().filter(|entry| entry.get_ref().role == Role::Logger).count();
    let mut without = BTreeSet::new();
    for entry in &file.node {
        let node = entry.get_ref();
        let reject = |reason| Err(source.error_at(entry, format!("node \"{}\": {reason}", node.name)));
        if node.events.is_some() && node.role != Role::Logger {
            return reject("events belongs to loggers only");
        }
        if node.events == Some(false) {
            without.insert(NodeId(node.id));
            if loggers - without.len() < MIN_JOURNALS {
                return reject(
                    "two loggers must keep a journal of events, or the only one: remove events = false",
                );
            }
        }
    }
    Ok(without)
}

impl Configuration {
    /// Whether `node` is a logger that keeps an event journal.
    #[must_use]
    pub fn keeps_events(&self, node: &NodeEntry) -> bool {
        node.role == Role::Logger && !self.loggers_without_events.contains(&node.id)
    }

    /// The loggers with a journal of events, in the order of the file.
    pub fn event_loggers(&self) -> impl Iterator<Item = &NodeEntry> {
        self.nodes.iter().filter(|node| self.keeps_events(node))
    }

    /// The TCP endpoints of the loggers that serve events.
    #[must_use]
    pub fn event_peers(&self) -> Vec<Peer> {
        self.event_loggers().map(|logger| self.peer(logger)).collect()
    }

    /// Returns a warning if host failures that the log tolerates could make every event journal unavailable.
    pub(super) fn event_journal_warning(&self) -> Option<String> {
        let hosts = |loggers: Vec<&NodeEntry>| {
            let is_first =
                |at: &usize| !loggers[..*at].iter().any(|other| self.share_host(other, loggers[*at]));
            (0..loggers.len()).filter(is_first).count()
        };
        let first = self.event_loggers().next()?;
        let elsewhere =
            |logger: &&NodeEntry| !self.event_loggers().any(|other| self.share_host(other, logger));
        let other = self.nodes_of(Role::Logger).find(elsewhere)?;
        let place = match hosts(self.event_loggers().collect()) {
            1 => format!("the host of \"{}\": while it is down,", first.name),
            count if count <= hosts(self.nodes_of(Role::Logger).collect()) / 2 => {
                format!("{count} hosts: while these are down, requests are served, but")
            }
            _ => return None,
        };
        Some(format!(
            "all journals of events are on {place} followers and missed reports wait; remove events = false from \"{}\"",
            other.name
        ))
    }
}
