//! Snapshot sections for the state of rules version 10, added in snapshot version 14.

use crate::exchange::Exchange;
use crate::orders::trailed_prices::TrailStart;
use collections::records;
use collections::sections::{SectionError, read_record, read_section, write_section};
use exchange_messages::{OrderId, Price, TradeId};
use std::collections::BTreeMap;
use std::io::{self, Read, Write};
use zerocopy::IntoBytes;

records! {
    TrailStartRecord { order: OrderId, price: Price, after: TradeId, secured: Price, }
}

impl Exchange {
    pub(super) fn write_rules_10(&self, to: &mut dyn Write) -> io::Result<()> {
        to.write_all(self.max_order_age.as_bytes())?;
        let starts = self.stop_index.starts();
        write_section(
            to,
            starts.map(|(order, TrailStart { price, after, secured })| TrailStartRecord {
                order,
                price,
                after,
                secured,
            }),
        )
    }

    pub(super) fn read_rules_10(&mut self, from: &mut dyn Read) -> Result<(), SectionError> {
        const SECTION: &str = "starts of trailing stops";
        self.max_order_age = read_record(from, "maximum order age")?;
        let mut starts = BTreeMap::new();
        read_section(from, SECTION, |TrailStartRecord { order, price, after, secured }| {
            (price.min(secured) > Price(0)
                && starts.insert(order, TrailStart { price, after, secured }).is_none())
            .then_some(())
        })?;
        let restored = self.stop_index.change_starts(|order, _, _| starts.remove(&order));
        restored.filter(|()| starts.is_empty()).ok_or(SectionError::Record { section: SECTION })
    }
}
