//! The strings of ids that 20 bytes cannot hold. Rows have only the keys, so each file keeps the strings of its rows.

use crate::record_builder::RecordBuilder;
use crate::records::Record;
use persist::Bytes;
use std::collections::BTreeMap;
use wire::{ClOrdId, Event};

/// Strings by their keys.
pub(crate) type Strings = BTreeMap<ClOrdId, Bytes>;

/// Unused strings are kept until there are at least so many.
const SLACK: usize = 1_024;

/// The strings of the present event, of open orders, and of trades that can still be changed.
#[derive(Clone, Debug, Default)]
pub(crate) struct LongIds {
    pub(crate) strings: Strings,
    /// The number of strings at which the unused ones are dropped.
    pub(crate) drop_at: usize,
}

impl LongIds {
    /// Takes an event that `records` has yet to apply.
    pub(crate) fn apply(&mut self, event: &Event<'_>, records: &RecordBuilder) {
        for (nth, string) in event.attachments().strings().enumerate() {
            if nth == 0 && self.strings.len() >= self.drop_at {
                self.drop_unused(records);
            }
            if let Ok(key) = ClOrdId::key_of(string.as_bytes()) {
                self.strings.entry(key).or_insert_with(|| Bytes(string.into()));
            }
        }
    }

    fn drop_unused(&mut self, records: &RecordBuilder) {
        let mut all = std::mem::take(&mut self.strings);
        let open = records
            .orders
            .open()
            .flat_map(|order| order.former_names.first().copied().into_iter().chain([order.view.cl_ord_id]));
        let traded = records.trades.iter().flat_map(|trade| keys(Record::Trade(trade))).flatten();
        self.strings = open.chain(traded).filter_map(|key| all.remove_entry(&key)).collect();
        // The next search is as far away as this one was long.
        self.drop_at = self.strings.len() + (records.entries.len() + records.trades.len()).max(SLACK);
    }

    /// Copies those of a record.
    pub(crate) fn copy(&self, record: Record<'_>, to: &mut Strings) {
        for key in keys(record).into_iter().flatten().filter(|key| key.is_hashed()) {
            to.extend(self.strings.get(&key).map(|string| (key, string.clone())));
        }
    }
}

fn keys(record: Record<'_>) -> [Option<ClOrdId>; 3] {
    match record {
        Record::Trade(row) => [Some(row.buyer.client_order), Some(row.seller.client_order), None],
        Record::Order(row) => [Some(row.client_order), row.first_client_order, row.request],
        Record::Transfer(row) => {
            let details = row.details.as_deref();
            [
                row.movement.client_transfer,
                details.and_then(|it| it.reverses),
                details.and_then(|it| it.movement_id),
            ]
        }
    }
}
