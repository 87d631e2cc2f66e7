//! Publishes the cluster's status and events in the channels `cluster` and `happenings`, based on the nodes'
//! status messages.

use super::channel::SnapshotFn;
use super::{Channels, Topic};
use crate::app::Nodes;
use crate::json::millis;
use follower::Progress;
use node::{Configuration, NodeEntry, Started};
use serde::Serialize;
use serde_json::{Value, json};
use std::collections::VecDeque;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;
use watch::board::StatusBoard;
use watch::events::{ClusterEvent, EventDetector};
use watch::events::{event_json, event_text};
use wire::{Nanos, NodeId};

/// The interval at which status messages are received.
const POLL_INTERVAL: Duration = Duration::from_millis(20);
/// The interval at which the cluster's state is published.
const PUBLISH_INTERVAL: Nanos = Nanos::from_millis(500);
/// The number of past events that new subscribers get.
const EVENTS_KEPT: usize = 50;

/// Publishes the cluster's status until shutdown. This thread also marks the channels as stale when the node
/// falls behind, because the event thread may be blocked waiting for a logger.
pub(crate) fn publish_cluster_state(
    started: &Started,
    channels: &Channels,
    latency: &LatencySamples,
    nodes: &Nodes,
    progress: &Progress,
) -> anyhow::Result<()> {
    let Started { description: configuration, node, clock, shutdown, .. } = started;
    let mut board = StatusBoard::open(configuration, Some(configuration.interface_of(node)))?;
    let mut detector = EventDetector::default();
    let mut recent = RecentEvents::default();
    let shows_nodes = is_for_development(configuration);
    let (mut due, mut seq) = (clock.now(), 0);
    while !shutdown.requested() {
        std::thread::park_timeout(POLL_INTERVAL);
        let now = clock.now();
        board.poll_each(now, &mut |status| {
            detector.handle_status(now, status);
            nodes.lock().unwrap_or_else(PoisonError::into_inner).insert(status.node, status.clone());
        })?;
        if !progress.is_current(now) {
            channels.set_current(false);
        }
        detector.handle_time(now);
        let events = detector.take_events();
        if shows_nodes {
            recent.publish(events, &|node| board.name(node), channels);
        }
        if now >= due {
            due = now.saturating_add(PUBLISH_INTERVAL);
            let channel = channels.channel(Topic::Cluster);
            seq += 1;
            // Node details are shown only in development clusters. Elsewhere, still publish a message without
            // them, because clients use the `cluster` channel as a heartbeat.
            let cluster = if shows_nodes { board.document(now) } else { without_nodes(configuration) };
            let message = json!({
                "channel": "cluster", "seq": seq, "time": millis(now), "cluster": cluster, "delay": latency.summarize(),
            });
            channels.publish_state(&channel, seq, &message.to_string());
        }
    }
    Ok(())
}

/// Whether this is a development cluster: it has no operators, and all nodes listen on loopback only.
fn is_for_development(configuration: &Configuration) -> bool {
    let is_local = |node: &NodeEntry| {
        let addresses =
            [Some(node.address.into()), node.listeners.http, node.listeners.api].into_iter().flatten();
        addresses
            .map(|address| configuration.listen_address(node, address))
            .all(|address| address.ip().is_loopback())
    };
    configuration.operators.entries.is_empty() && configuration.nodes.iter().all(is_local)
}

fn without_nodes(configuration: &Configuration) -> Value {
    let engines = json!({ "agreed_position": null, "comparisons": 0, "differ": null, "open_dispute": null });
    json!({ "cluster": configuration.name, "epoch": null, "leader": null, "hot_engine": null, "engines": engines, "nodes": [] })
}

/// The recent events of the cluster, numbered.
#[derive(Default)]
struct RecentEvents {
    last: VecDeque<Value>,
    count: u64,
}

impl RecentEvents {
    fn publish(
        &mut self,
        new_events: Vec<ClusterEvent>,
        name: &dyn Fn(NodeId) -> String,
        channels: &Channels,
    ) {
        if new_events.is_empty() {
            return;
        }
        let new_events: Vec<Value> = new_events
            .into_iter()
            .map(|ClusterEvent { at, kind: what }| {
                self.count += 1;
                let mut event = event_json(&what, &event_text(&what, name), name);
                event.insert("id".to_owned(), json!(self.count));
                event.insert("time".to_owned(), json!(millis(at)));
                Value::Object(event)
            })
            .collect();
        self.last.extend(new_events.iter().cloned());
        self.last.drain(..self.last.len().saturating_sub(EVENTS_KEPT));
        let (channel, seq, last) = (channels.channel(Topic::ClusterEvents), self.count, self.last.clone());
        let message = json!({ "channel": "happenings", "seq": seq, "happenings": new_events });
        let snapshot: SnapshotFn =
            Arc::new(move || json!({ "channel": "happenings", "seq": seq, "happenings": last }).to_string());
        channels.publish(&channel, seq, &message.to_string(), snapshot);
    }
}

/// The most latency samples per publishing interval. Further events are not measured.
const MAX_SAMPLES: usize = 1 << 14;

/// The delays from sequencing to applying each event, in microseconds, for the current publishing interval.
#[derive(Debug, Default)]
pub(crate) struct LatencySamples(Mutex<Vec<u32>>);

/// The percentiles of an interval.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub(crate) struct Summary {
    /// The number of events.
    pub(crate) events: usize,
    /// The median in microseconds.
    pub(crate) p50: u32,
    /// The 99th percentile in microseconds.
    pub(crate) p99: u32,
}

impl LatencySamples {
    /// Records an event that was just applied.
    pub(crate) fn record(&self, sequenced: Nanos, now: Nanos) {
        let mut latency = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if latency.len() < MAX_SAMPLES {
            latency.push(u32::try_from(now.since(sequenced).0 / 1_000).unwrap_or(u32::MAX));
        }
    }

    /// The percentiles since the last call; `None` without events.
    pub(crate) fn summarize(&self) -> Option<Summary> {
        let mut latency = std::mem::take(&mut *self.0.lock().unwrap_or_else(PoisonError::into_inner));
        latency.sort_unstable();
        let at = |percent: usize| {
            latency.get((latency.len() * percent / 100).min(latency.len().saturating_sub(1))).copied()
        };
        Some(Summary { events: latency.len(), p50: at(50)?, p99: at(99)? })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn percentiles_cover_one_interval() {
        let latency = LatencySamples::default();
        assert_eq!(latency.summarize(), None);
        (1..=200).for_each(|n| latency.record(Nanos(5_000), Nanos(5_000 + n * 1_000)));
        assert_eq!(latency.summarize(), Some(Summary { events: 200, p50: 101, p99: 199 }));
        assert_eq!(latency.summarize(), None);
    }
}
