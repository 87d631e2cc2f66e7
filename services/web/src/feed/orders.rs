//! The channel `orders`: every order change and execution of an API key or a participant. Updates are read
//! from the owner's history log, so a client can resume from any position, even after the node has restarted.

use super::order_snapshot::OrderSnapshot;
use crate::api::wallet::position::history_of;
use crate::app::App;
use crate::json::{Fill, Order, OrderCopy};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::io;
use views::ExchangeState;
use views::history::{HistoricExecution, LogKey, OrderUpdate, Owner};

/// The most changes in one update.
const MAX_CHANGES: u64 = 200;
/// The executions in a snapshot.
const SNAPSHOT_FILLS: u64 = 50;

/// What a subscriber gets next.
pub(super) enum NextOrderMessage {
    Update(String),
    Snapshot(OrderSnapshot<OrderCopy>),
}

/// A subscriber's position in an owner's log of order updates.
#[derive(Debug)]
pub(super) struct OrderCursor {
    owner: Owner,
    /// The `seq` of the last message.
    seen: Option<u64>,
    /// The number of the first record after `seen`, cached after the first search.
    next: Option<u64>,
    is_snapshot_due: bool,
}

impl OrderCursor {
    pub(super) fn new(owner: Owner, seen: Option<u64>) -> Self {
        Self { owner, seen, next: None, is_snapshot_due: false }
    }

    /// Schedules a snapshot, to be sent once the client has received all updates.
    pub(super) fn request_snapshot(&mut self) {
        self.is_snapshot_due = true;
    }

    /// The next update or snapshot, or `None` if the client has everything.
    ///
    /// # Errors
    /// The log cannot be read.
    pub(super) fn next_news(&mut self, app: &App) -> io::Result<Option<NextOrderMessage>> {
        let key = LogKey::OrderUpdates(self.owner);
        let (log, seen, logged_after) = {
            let state = app.state();
            let has_all = self.next == Some(state.history.end(key));
            // If the client's position is beyond this node's last event, for example because it dates from
            // before a restore, ignore it and send a snapshot.
            match self.seen.filter(|seen| *seen <= state.place.outbound.0) {
                Some(seen) if !has_all => {
                    // `logged_after` is the event after which this log is known to hold every order update. A
                    // participant's log starts only when the participant gets its first API key, so nothing
                    // is known about the time before its first record.
                    let logged_after =
                        if matches!(self.owner, Owner::Key(_)) { state.updates_after.0 } else { u64::MAX };
                    (state.history.log::<OrderUpdate>(key), seen, logged_after)
                }
                Some(_) if !self.is_snapshot_due => return Ok(None),
                _ => {
                    drop(state);
                    return self.snapshot(app);
                }
            }
        };
        let begin = log.begin();
        let (next, is_kept) = match self.next {
            Some(next) => (next, next >= begin),
            None => {
                let next = log.partition_point(&|update| { update.event }.0 > seen)?;
                (next, next > begin || begin == 0 && seen >= logged_after)
            }
        };
        if !is_kept {
            return self.snapshot(app);
        }
        let updates = log.range(next, MAX_CHANGES)?;
        self.next = Some(next + updates.len() as u64);
        let Some(last) = updates.last() else {
            return if self.is_snapshot_due { self.next_news(app) } else { Ok(None) };
        };
        let seq = { last.event }.0;
        self.seen = Some(seq);
        Ok(Some(NextOrderMessage::Update(self.text(app, update(&updates, seen, seq, app)))))
    }

    /// The `scope` of the messages. It is needed because one connection can subscribe to both a key's and its
    /// participant's orders.
    fn scope(&self) -> Option<&'static str> {
        matches!(self.owner, Owner::Participant(_)).then_some("participant")
    }

    /// Serializes an update, adding the history token and the scope.
    fn text(&self, app: &App, mut message: Value) -> String {
        message["history"] = history_of(&app.state()).into();
        if let Some(scope) = self.scope() {
            message["scope"] = scope.into();
        }
        message.to_string()
    }

    /// The owner's open orders, and its last executions.
    fn snapshot(&mut self, app: &App) -> io::Result<Option<NextOrderMessage>> {
        let (owner, state) = (self.owner, app.state());
        let (seq, next) = (state.place.outbound.0, Some(state.history.end(LogKey::OrderUpdates(owner))));
        let history: Value = history_of(&state).into();
        let orders: Vec<_> = state.open_orders_of(owner).map(OrderCopy::of).collect();
        let log = state.history.log::<HistoricExecution>(LogKey::Executions(owner));
        drop(state);
        let last = log.range(log.end().saturating_sub(SNAPSHOT_FILLS).max(log.begin()), SNAPSHOT_FILLS)?;
        *self = Self { owner, seen: Some(seq), next, is_snapshot_due: false };
        let executions = app.show(&last, Fill::of_record);
        Ok(Some(NextOrderMessage::Snapshot(OrderSnapshot {
            seq,
            history,
            scope: self.scope(),
            orders,
            executions,
        })))
    }
}

/// Conflates order updates into one message, with the latest state of each order and each execution once.
fn update(updates: &[OrderUpdate], after: u64, seq: u64, app: &App) -> Value {
    let (mut orders, mut executions) = (BTreeMap::new(), BTreeMap::new());
    for update in updates {
        if update.has_order() {
            orders.insert(update.view.order, update);
        }
        if update.has_execution() {
            executions.insert((update.execution.trade, update.execution.side as u8), update);
        }
    }
    let order = |update: &&OrderUpdate, state: &ExchangeState| {
        Order::of_record(&{ update.view }, update.entered_as, update.since, state)
    };
    let fill = |update: &&OrderUpdate, state: &ExchangeState| {
        let fill = Fill::of_record(&update.execution, state);
        Fill { order_type: fill.order_type.filter(|_| update.has_order()), ..fill }
    };
    let orders = app.show(&Vec::from_iter(orders.into_values()), order);
    let executions = app.show(&Vec::from_iter(executions.into_values()), fill);
    json!({ "channel": "orders", "after": after, "seq": seq, "orders": orders, "executions": executions })
}
