//! Serialises the reporter's state for checkpoints: the context needed from earlier events, and the rows of
//! the current part (the range of events whose report files are still growing).

use crate::cells::Amount;
use crate::contracts::{ContractChange, ContractContext, PaidTrade};
use crate::days::TradingDay;
use crate::long_ids::Strings;
use crate::parts::{FileRows, Folder, GrowingFile, PartWriter, StoreProgress, Table};
use crate::record_builder::{Entry, RecordBuilder};
use crate::records::{
    AttributedOrder, EndReason, HouseAccount, Movement, OrderOutcome, Queue, Trade, TradeAction, Transfer,
};
use crate::reporter::Reporter;
use exchange_messages::OrderId;
use persist::{Malformed, Persist, Reader, persist, persist_enum, write_map};

/// The version of the reporter's checkpoint format. Increment it whenever a change here, in `records` or in
/// `orders` makes older checkpoints unreadable.
pub(crate) const VERSION: u32 = 1;

persist_enum!(TradeAction { Trade = 1, Correction = 2, Bust = 3 });
persist_enum!(OrderOutcome { Filled = 1, Cancelled = 2, Expired = 3, Refused = 4 });
persist_enum!(Queue { Book = 1, Stops = 2, Close = 3 });
persist_enum!(HouseAccount { Bank = 1, Fees = 2, Pools = 3 });
persist_enum!(Table { Trades = 1, Orders = 2, Transfers = 3, Contracts = 6 });
/// The tag of transfers with their details but no settlements, which only stored checkpoints have. The same goes for
/// the values of [`Table`] other than `Contracts`: they tag rows without any of the additions below.
const DETAILED_TRANSFERS: u8 = 4;
/// The tag of orders with their attributes.
const ATTRIBUTED_ORDERS: u8 = 5;
/// The tags of trades with their payments, and of transfers with their settlements.
const PAID_TRADES: u8 = 7;
const SETTLED_TRANSFERS: u8 = 8;

persist!(Entry { entered, fees });
persist!(AttributedOrder { order, attributes });
persist!(ContractChange { terms, state, description });
persist!(ContractContext { descriptions, payments });
persist!(Folder { table, day, symbol });
persist!(TradingDay { date, begin, end });
persist!(StoreProgress { day, from, upto });

/// A checkpoint normally stores an amount at the scale of a report column, `decimal(38,12)`. An amount that
/// does not fit is stored as this marker, followed by its units and decimals. The marker has more than 38
/// digits, so it cannot be mistaken for an amount.
const LONG_AMOUNT: i128 = i128::MIN;

impl Persist for Amount {
    fn save(&self, to: &mut Vec<u8>) {
        match self.in_column() {
            (units, true) => units.save(to),
            (_, false) => (LONG_AMOUNT, self.units, self.decimals).save(to),
        }
    }

    fn load(from: &mut Reader<'_>) -> Result<Self, Malformed> {
        match from.read()? {
            LONG_AMOUNT => from.read().map(|(units, decimals)| Self { units, decimals }),
            units => Ok(Self::of_column(units)),
        }
    }
}

impl Persist for EndReason {
    fn save(&self, to: &mut Vec<u8>) {
        match self {
            Self::Cancelled(reason) => (1_u8, *reason).save(to),
            Self::Refused(reason) => (2_u8, *reason).save(to),
            Self::PositionShrank => 3_u8.save(to),
        }
    }

    fn load(from: &mut Reader<'_>) -> Result<Self, Malformed> {
        let wrong = from.malformed();
        match from.read::<u8>()? {
            1 => from.read().map(Self::Cancelled),
            2 => from.read().map(Self::Refused),
            3 => Ok(Self::PositionShrank),
            _ => Err(wrong),
        }
    }
}

impl Persist for PaidTrade {
    fn save(&self, to: &mut Vec<u8>) {
        (self.trade, self.payments.as_deref().copied()).save(to);
    }

    fn load(from: &mut Reader<'_>) -> Result<Self, Malformed> {
        Ok(Self { trade: from.read()?, payments: from.read::<Option<_>>()?.map(Box::new) })
    }
}

/// Leaves out the settlement, which [`FileRows`] stores after all rows.
impl Persist for Transfer {
    fn save(&self, to: &mut Vec<u8>) {
        (self.movement, self.details.as_deref().cloned()).save(to);
    }

    fn load(from: &mut Reader<'_>) -> Result<Self, Malformed> {
        Ok(Self {
            movement: from.read()?,
            details: from.read::<Option<_>>()?.map(Box::new),
            settlement: None,
        })
    }
}

impl Persist for FileRows {
    fn save(&self, to: &mut Vec<u8>) {
        match self {
            Self::Trades(rows) => {
                PAID_TRADES.save(to);
                rows.save(to);
            }
            Self::Orders(rows) => {
                ATTRIBUTED_ORDERS.save(to);
                rows.save(to);
            }
            Self::Transfers(rows) => {
                SETTLED_TRANSFERS.save(to);
                rows.save(to);
                rows.iter().for_each(|row| row.settlement.as_deref().copied().save(to));
            }
            Self::Contracts(rows) => {
                Table::Contracts.save(to);
                rows.save(to);
            }
        }
    }

    fn load(from: &mut Reader<'_>) -> Result<Self, Malformed> {
        let tag = from.take(1)?;
        if tag == [DETAILED_TRANSFERS] {
            return from.read().map(Self::Transfers);
        } else if tag == [ATTRIBUTED_ORDERS] {
            return from.read().map(Self::Orders);
        } else if tag == [PAID_TRADES] {
            return from.read().map(Self::Trades);
        } else if tag == [SETTLED_TRANSFERS] {
            let mut rows: Vec<Transfer> = from.read()?;
            for row in &mut rows {
                row.settlement = from.read::<Option<_>>()?.map(Box::new);
            }
            return Ok(Self::Transfers(rows));
        }
        match Reader::new(tag).read::<Table>()? {
            Table::Trades => {
                let rows = from.read::<Vec<_>>()?.into_iter();
                Ok(Self::Trades(rows.map(|trade| PaidTrade { trade, payments: None }).collect()))
            }
            Table::Contracts => from.read().map(Self::Contracts),
            Table::Orders => {
                let rows = from.read::<Vec<_>>()?.into_iter();
                Ok(Self::Orders(
                    rows.map(|order| AttributedOrder { order, attributes: Vec::new() }).collect(),
                ))
            }
            Table::Transfers => {
                let rows = from.read::<Vec<Movement>>()?.into_iter();
                Ok(Self::Transfers(
                    rows.map(|movement| Transfer { movement, details: None, settlement: None }).collect(),
                ))
            }
        }
    }
}

impl Persist for GrowingFile {
    fn save(&self, to: &mut Vec<u8>) {
        self.rows.save(to);
    }

    /// Marks the restored file as changed, so that it is rewritten in case it was deleted from the store.
    fn load(from: &mut Reader<'_>) -> Result<Self, Malformed> {
        Ok(Self { rows: from.read()?, strings: Strings::new(), changed: true, requested: false })
    }
}

impl RecordBuilder {
    fn save(&self, to: &mut Vec<u8>) {
        self.orders.save(to);
        write_map(to, self.entries.iter());
        self.trades.save(to);
        (self.currencies.clone(), self.participants.clone()).save(to);
        (self.accounts.clone(), self.sessions.clone()).save(to);
        self.opened.0.save(to);
        self.opened.1.save(to);
    }

    fn restore(&mut self, from: &mut Reader<'_>) -> Result<(), Malformed> {
        self.orders.restore(from)?;
        from.extend::<(OrderId, Entry)>(&mut self.entries)?;
        from.extend::<Trade>(&mut self.trades)?;
        (self.currencies, self.participants) = from.read()?;
        (self.accounts, self.sessions) = from.read()?;
        self.opened = from.read()?;
        Ok(())
    }
}

impl PartWriter {
    fn save(&self, to: &mut Vec<u8>) {
        self.newest.save(to);
        (self.from, self.place).save(to);
        (self.day, self.ended_at).save(to);
        write_map(to, self.files.iter());
        self.rows.save(to);
        self.time.save(to);
    }

    /// Loads a checkpoint into a fresh writer, and checks it against the report files in the store, whose
    /// progress the writer was given when it was created.
    fn restore(&mut self, from: &mut Reader<'_>) -> anyhow::Result<()> {
        let (store, newest) = (self.written, from.read::<StoreProgress>()?);
        (self.from, self.place) = from.read()?;
        (self.day, self.ended_at) = from.read()?;
        self.files = from.read()?;
        self.rows = from.read()?;
        // Checkpoints from earlier releases end here.
        if !from.is_empty() {
            self.time = from.read()?;
        }
        if store.from > self.place.outbound {
            // The store already has files that begin after the checkpoint's last event. So the files that
            // were still growing at the checkpoint have been completed, and their rows can be dropped.
            self.files.clear();
            (self.from, self.rows) = (store.from, 0);
            return Ok(());
        }
        // The store's newest files may cover more events than the checkpoint recorded, provided that they
        // begin at the same event. If they cover fewer, files were deleted, and only a full replay can
        // regenerate them.
        let is_further = store.from == self.from && store.upto.outbound >= newest.upto.outbound;
        anyhow::ensure!(
            store == newest || is_further,
            "the files of the reports have changed since: they cover events up to {}, and covered {}",
            store.upto.outbound,
            newest.upto.outbound
        );
        Ok(())
    }
}

impl Reporter {
    /// Serialises the state. Call this only when no writes to the store are pending.
    pub fn save(&self, to: &mut Vec<u8>) {
        self.record_builder.save(to);
        self.parts.save(to);
        self.record_builder.transfers.save(to);
        self.parts.long_ids.strings.save(to);
        self.parts.long_ids.drop_at.save(to);
        let of_files = self.parts.files.iter().map(|(folder, file)| (*folder, file.strings.clone()));
        of_files.collect::<Vec<_>>().save(to);
        self.record_builder.contracts.save(to);
        // Write the flag only when it is set, because release 0.6.0 rejects a checkpoint with trailing
        // bytes. It is set under rules version 11, after which a rollback to 0.6.0 is impossible anyway.
        if self.parts.contracts_share_a_folder {
            true.save(to);
        }
    }

    /// Loads a checkpoint into a reporter that was created with the store's progress and has not applied any
    /// event.
    ///
    /// # Errors
    /// The bytes are malformed or disagree with the store. The reporter must then be discarded.
    pub fn restore(&mut self, from: &mut Reader<'_>) -> anyhow::Result<()> {
        self.record_builder.restore(from)?;
        self.parts.restore(from)?;
        // Checkpoints from earlier releases end here.
        if !from.is_empty() {
            self.record_builder.transfers = from.read()?;
            (self.parts.long_ids.strings, self.parts.long_ids.drop_at) = from.read()?;
            for (folder, strings) in from.read::<Vec<(Folder, Strings)>>()? {
                self.parts.files.entry(folder).and_modify(|file| file.strings = strings);
            }
        }
        if !from.is_empty() {
            self.record_builder.contracts = from.read()?;
        }
        self.parts.contracts_share_a_folder = !from.is_empty() && from.read()?;
        from.finish()?;
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::reporter::Settings;
    use std::collections::BTreeSet;

    /// Restores a state beside the report files with which it was saved.
    fn restored(state: &[u8]) -> Reporter {
        let settings = Settings { cluster: 7, open_orders: 1 << 10, trades: 1 << 10, rows: 1_000 };
        let mut from = Reader::new(state);
        RecordBuilder::new(settings.open_orders, settings.trades).restore(&mut from).unwrap();
        let mut reporter = Reporter::new(&settings, from.read().unwrap());
        reporter.restore(&mut Reader::new(state)).unwrap();
        reporter
    }

    #[test]
    fn the_rows_in_a_checkpoint_of_release_0_5_0_are_read_and_survive_the_next_checkpoint() {
        let file = include_bytes!("../tests/data/0.5.0.checkpoint");
        let (_, state) =
            archive::decode_checkpoint(wire::cluster_id("released-8f8ecb67"), cluster::Role::Reporter, file)
                .unwrap();
        let first = restored(&state);
        let tables: BTreeSet<_> = first.parts.files.keys().map(|folder| folder.table.name()).collect();
        assert_eq!(tables, BTreeSet::from(["orders", "trades", "transfers"]));
        let mut saved = Vec::new();
        first.save(&mut saved);
        let rows = |reporter: &Reporter| {
            format!("{:?}", reporter.parts.files.values().map(|file| &file.rows).collect::<Vec<_>>())
        };
        assert_eq!(rows(&restored(&saved)), rows(&first));
    }

    #[test]
    fn the_transfers_in_a_checkpoint_of_an_earlier_release_are_read() {
        // One row: time and account; no participant, name, currency and symbol; the amount; no operator and
        // reason; event, frame and epoch; no other account and id.
        let mut bytes = vec![3];
        (1_u64, 5_u64, 7_u32).save(&mut bytes);
        ([false; 4], 12_i128, [false; 2]).save(&mut bytes);
        ((9_u64, 8_u64, wire::Epoch(1)), [false; 2]).save(&mut bytes);
        let mut from = Reader::new(&bytes);
        let FileRows::Transfers(rows) = from.read().unwrap() else { panic!("another table") };
        from.finish().unwrap();
        let [Transfer { movement, details: None, .. }] = &rows[..] else { panic!("{rows:?}") };
        assert_eq!(
            (movement.account.0, movement.amount, movement.log.event.0),
            (7, Amount::of_column(12), 9)
        );
    }
}
