//! A snapshot of the channel `orders`. It is sent in several messages ("parts"). Serializing orders costs far
//! more than copying them, so each part is serialized only after the previous one has been sent. A client
//! that stops reading therefore causes no further work.

use crate::json::Fill;
use serde::Serialize;
use serde_json::Value;

/// The most orders in one part, so that it fits a connection's write buffer.
const MAX_ORDERS: usize = 1_000;
/// A snapshot is charged to the API key's rate limit for channel updates. This many orders count as one
/// update.
const ORDERS_PER_UPDATE: usize = 5;

/// The open orders and the last executions of an owner, as they were at the event `seq`.
pub(super) struct OrderSnapshot<R> {
    pub(super) seq: u64,
    pub(super) history: Value,
    pub(super) scope: Option<&'static str>,
    pub(super) orders: Vec<R>,
    pub(super) executions: Vec<Fill>,
}

#[derive(Serialize)]
struct Part<'a, T> {
    #[serde(skip_serializing_if = "Option::is_none")]
    after: Option<u64>,
    channel: &'static str,
    executions: &'a [Fill],
    history: &'a Value,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    more: bool,
    orders: Vec<T>,
    #[serde(skip_serializing_if = "Option::is_none")]
    scope: Option<&'static str>,
    seq: u64,
}

impl<R> OrderSnapshot<R> {
    /// The number of updates that the whole snapshot counts as.
    pub(super) fn cost(&self) -> usize {
        1 + (self.orders.len() + self.executions.len()) / ORDERS_PER_UPDATE
    }

    /// The number of messages. A snapshot without orders has one too.
    pub(super) fn parts(&self) -> usize {
        self.orders.len().div_ceil(MAX_ORDERS).max(1)
    }

    /// Writes the `nth` message, counted from 0. `show` converts its orders to their form in the API.
    pub(super) fn part<T: Serialize>(&self, nth: usize, show: impl FnOnce(&[R]) -> Vec<T>) -> String {
        let end = self.orders.len().min((nth + 1) * MAX_ORDERS);
        let part = Part {
            after: (nth > 0).then_some(self.seq),
            channel: "orders",
            executions: if nth == 0 { self.executions.as_slice() } else { &[] },
            history: &self.history,
            more: end < self.orders.len(),
            orders: show(&self.orders[nth * MAX_ORDERS..end]),
            scope: self.scope,
            seq: self.seq,
        };
        serde_json::to_string(&part).expect("a part has only texts, numbers and lists of them")
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn snapshot(orders: usize) -> OrderSnapshot<usize> {
        OrderSnapshot {
            seq: 7,
            history: "h".into(),
            scope: None,
            orders: (0..orders).collect(),
            executions: Vec::new(),
        }
    }

    #[test]
    fn a_snapshot_is_priced_as_a_whole_and_written_part_by_part() {
        let written = |orders: usize, nth: usize| -> Value {
            serde_json::from_str(&snapshot(orders).part(nth, |shown| vec![shown.len()])).unwrap()
        };
        assert_eq!([0, 1_000, 10_001].map(|orders| snapshot(orders).parts()), [1, 1, 11]);
        assert_eq!(snapshot(10_000).cost(), 2_001);
        assert_eq!(
            written(0, 0),
            json!({ "channel": "orders", "executions": [], "history": "h", "orders": [0], "seq": 7 })
        );
        let outline = |part: Value| json!([part["after"], part["more"], part["orders"]]);
        assert_eq!(outline(written(10_001, 0)), json!([null, true, [1_000]]));
        assert_eq!(outline(written(10_001, 10)), json!([7, null, [1]]));
    }
}
