//! The events that webhooks deliver and `/v1/events` lists. Each holds a snapshot of its object.

use super::params::listed;
use super::{ApiResult, Change, DAY_SECONDS, Params, Provider};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::collections::BTreeMap;

const API_VERSION: &str = "2024-11-20.acacia";
const RETENTION_DAYS: i64 = 30;

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Event {
    id: String,
    kind: String,
    created: i64,
    /// The connected account that the event belongs to.
    account: Option<String>,
    object: Value,
}
listed!(Event);

impl Event {
    pub(super) fn json(&self) -> Value {
        let mut event = json!({
            "id": self.id, "object": "event", "api_version": API_VERSION, "livemode": false, "type": self.kind,
            "created": self.created, "data": {"object": self.object},
        });
        if let Some(account) = &self.account {
            event["account"] = account.as_str().into();
        }
        event
    }

    /// Whether the event's type matches `pattern`, which may end in a wildcard, as in `refund.*`.
    fn has_type(&self, pattern: &str) -> bool {
        pattern.strip_suffix('*').map_or(self.kind == pattern, |group| self.kind.starts_with(group))
    }
}

#[derive(Debug, Default)]
pub(super) struct Events {
    all: Vec<Event>,
    positions: BTreeMap<String, usize>,
}

impl Events {
    pub(super) fn add(&mut self, event: Event) {
        self.positions.insert(event.id.clone(), self.all.len());
        self.all.push(event);
    }

    pub(super) fn get(&self, id: &str) -> Option<&Event> {
        self.all.get(*self.positions.get(id)?)
    }
}

impl Provider {
    pub(super) fn emit(&mut self, kind: &str, object: Value) {
        self.emit_for(None, kind, object);
    }

    pub(super) fn emit_for(&mut self, account: Option<&str>, kind: &str, object: Value) {
        let mut id = format!("evt_{}_{}", object["id"].as_str().unwrap_or_default(), kind.replace('.', "_"));
        if self.events.get(&id).is_some() {
            id = format!("{id}_{}", self.events.all.len());
        }
        let (kind, account) = (kind.to_owned(), account.map(str::to_owned));
        self.record(Change::Event(Event { id, kind, created: self.seconds(), account, object }));
    }

    /// Lists the platform's own events. Events of connected accounts are left out, and are delivered only by
    /// webhook.
    pub(super) fn list_events(&self, params: &Params) -> ApiResult {
        let types: Vec<&str> = params.array("types").collect();
        let oldest = self.seconds() - RETENTION_DAYS * DAY_SECONDS;
        let is_wanted = |event: &Event| {
            event.account.is_none()
                && event.created >= oldest
                && (types.is_empty() || types.contains(&event.kind.as_str()))
                && params.get("type").is_none_or(|pattern| event.has_type(pattern))
        };
        params.page("type types", self.events.all.iter(), is_wanted, Event::json)
    }
}
