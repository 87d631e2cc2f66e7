//! Resolves client ids that are too long for a 20-byte `ClOrdId`. Rows hold only a hashed key, so each file
//! being built keeps the original strings that its rows need.

use crate::record_builder::RecordBuilder;
use crate::records::Record;
use exchange_messages::ClOrdId;
use exchange_messages::strings::AttachedStrings;
use persist::Bytes;
use std::collections::BTreeMap;
use wire::Event;

/// The original strings of long ids, by hashed key.
pub(crate) type Strings = BTreeMap<ClOrdId, Bytes>;

/// The minimum number of long ids to add before the unused ones are garbage-collected again.
const SLACK: usize = 1_024;

/// The long ids still needed: those of the current event, of open orders, and of trades that can still be
/// corrected or busted.
#[derive(Clone, Debug, Default)]
pub(crate) struct LongIds {
    pub(crate) strings: Strings,
    /// The number of strings at which the unused ones are dropped.
    pub(crate) drop_at: usize,
}

impl LongIds {
    /// Records the long ids attached to `event`. Call this before `records` applies the event.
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
        let traded = records.trades.iter().flat_map(|trade| keys(Record::Trade(trade, None))).flatten();
        self.strings = open.chain(traded).filter_map(|key| all.remove_entry(&key)).collect();
        // This garbage collection scans all open orders and remembered trades. Run the next one only after at
        // least that many new strings, so that the amortised cost per string is constant.
        self.drop_at = self.strings.len() + (records.entries.len() + records.trades.len()).max(SLACK);
    }

    /// Copies the strings of `record`'s long ids into `to`.
    pub(crate) fn copy(&self, record: Record<'_>, to: &mut Strings) {
        for key in keys(record).into_iter().flatten().filter(|key| key.is_hashed()) {
            to.extend(self.strings.get(&key).map(|string| (key, string.clone())));
        }
    }
}

fn keys(record: Record<'_>) -> [Option<ClOrdId>; 3] {
    match record {
        Record::Contract(_) => [None; 3],
        Record::Trade(row, _) => [Some(row.buyer.client_order), Some(row.seller.client_order), None],
        Record::Order(crate::records::AttributedOrder { order: row, .. }) => {
            [Some(row.client_order), row.first_client_order, row.request]
        }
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
