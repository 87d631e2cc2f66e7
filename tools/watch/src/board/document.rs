//! The status of a cluster as a JSON document, for programs.

use super::{NodeState, SILENCE_TIMEOUT, StatusBoard};
use cluster::status::{Detail, Overload};
use node::NodeEntry;
use serde_json::{Map, Value, json};
use wire::{Nanos, NodeId};

impl StatusBoard {
    /// The output of `lockstep status --json`, as described in docs/reference/runbook.md. The field names are
    /// part of the released interface.
    #[must_use]
    pub fn document(&self, now: Nanos) -> Value {
        let leader = self.leader();
        let disputes = self.disputes();
        json!({
            "cluster": self.configuration.name,
            "epoch": leader.map(|status| status.epoch),
            "leader": leader.map(|status| self.name(status.node)),
            "hot_engine": self.hot_engine().map(|hot| self.name(hot.status.node)),
            "closed": self.closure().map(|closure| json!({
                "reason": closure.reason,
                "since": cluster::text::Utc(closure.since).to_string(),
                "last_frame": closure.after,
            })),
            "engines": {
                "agreed_position": self.agreed().map(|agreed| agreed.seq),
                "comparisons": self.compared(),
                "differ": self.disagreement().map(|found| found.to_string()),
                "open_dispute": disputes.and_then(|disputes| disputes.open.map(|_| disputes.number)),
            },
            "voters": self.voters().map(|voters| {
                let names = |nodes: &[NodeId]| nodes.iter().map(|node| self.name(*node)).collect::<Vec<_>>();
                json!({ "loggers": names(&voters.loggers), "supervisors": names(&voters.supervisors) })
            }),
            "notes": self.notices(),
            "network": self.network_document(now),
            "nodes": self.configuration.nodes.iter().map(|node| self.node(node, now)).collect::<Vec<_>>(),
        })
    }

    fn node(&self, node: &NodeEntry, now: Nanos) -> Value {
        let mut document = json!({ "name": node.name, "id": node.id, "role": node.role });
        let state = match self.nodes.get(&node.id) {
            None => json!({ "state": "unheard", "ready": false }),
            Some(NodeState { status, heard_at, rate, .. }) => {
                let silent = now.since(*heard_at);
                let supplement = self.supplement(node.id);
                let problems = self.problems(node.id);
                let unready = status.unready().map(|why| why.to_string());
                let unready = unready.or_else(|| (!problems.is_empty()).then(|| problems.join("; ")));
                json!({
                    "state": if silent > SILENCE_TIMEOUT { "silent" } else { "up" },
                    "ready": silent <= SILENCE_TIMEOUT && unready.is_none(),
                    "unready": unready,
                    "problems": problems,
                    "warnings": self.warnings(node.id),
                    "version": supplement.map(|supplement| &supplement.version),
                    "rules": supplement.map(|supplement| supplement.rules),
                    "votes": supplement.and_then(|supplement| supplement.votes),
                    "clock_offset_seconds": supplement.and_then(|supplement| supplement.clock_offset_ms).map(|millis| millis as f64 / 1e3),
                    "heard_seconds_ago": silent.0 as f64 / 1e9,
                    "process": status.process,
                    "epoch": status.epoch,
                    "position": status.position.seq,
                    "positions_per_second": rate,
                    "lag": status.lag,
                    "behind": self.behind(node.id),
                    "traffic": status.traffic,
                    "detail": of_role(&status.detail),
                })
            }
        };
        if let (Some(document), Value::Object(state)) = (document.as_object_mut(), state) {
            document.extend(state);
        }
        document
    }
}

/// The role-specific fields of a node. Digests and disputes are omitted because the document's `engines`
/// object covers them, and decisions because `lockstep events` shows them.
fn of_role(detail: &Detail) -> Map<String, Value> {
    let Ok(Value::Object(of_role)) = serde_json::to_value(detail) else { return Map::new() };
    let fields = of_role.into_iter().next().map(|(_, fields)| fields);
    let Some(Value::Object(mut fields)) = fields else { return Map::new() };
    for hidden in ["marks", "disputes", "decisions"] {
        fields.remove(hidden);
    }
    // Reduce positions to their sequence number, and format enums as in the status table.
    match detail {
        Detail::Logger { acknowledged, .. } => {
            fields.insert("acknowledged".to_owned(), json!(acknowledged.seq))
        }
        Detail::Engine { mode, .. } => fields.insert("mode".to_owned(), json!(mode.to_string())),
        Detail::Gateway { overload, .. } => {
            fields.insert("overload".to_owned(), json!(overload.as_ref().map(Overload::to_string)))
        }
        Detail::Sequencer { .. }
        | Detail::Supervisor { .. }
        | Detail::Follower { .. }
        | Detail::Relay { .. } => None,
    };
    fields
}
