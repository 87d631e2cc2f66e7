//! Saves and restores the market's state.

use crate::{Candle, Candles, Market, RecentTrades, Resolution, Trade, TradeStatus};
use exchange_messages::InstrumentId;
use persist::{Malformed, Persist, Reader, persist, persist_bytes, persist_enum};
use std::collections::VecDeque;

persist_enum!(TradeStatus { Done = 1, Corrected = 2, Busted = 3 });
persist_enum!(Resolution { Second = 0, Minute = 1, FiveMinutes = 2, Hour = 3, Day = 4, Week = 5, Month = 6 });
persist_bytes!(Candle);
persist!(Trade { trade, instrument, at, price, qty, taker, standing });

type Rings = [VecDeque<Candle>; Resolution::ALL.len()];

impl RecentTrades {
    fn save(&self, to: &mut Vec<u8>) {
        self.trades.save(to);
        self.last.save(to);
    }

    fn restore(&mut self, from: &mut Reader<'_>) -> Result<(), Malformed> {
        from.extend::<Trade>(&mut self.trades)?;
        let excess = self.trades.len().saturating_sub(self.capacity);
        self.trades.drain(..excess);
        self.last = from.read()?;
        Ok(())
    }
}

impl Candles {
    fn restore(&mut self, from: &mut Reader<'_>) -> Result<(), Malformed> {
        from.extend::<(InstrumentId, Rings)>(&mut self.rings)
    }
}

impl Market {
    /// Writes the state.
    pub fn save(&self, to: &mut Vec<u8>) {
        self.books.save(to);
        self.trades.save(to);
        self.candles.rings.save(to);
    }

    /// Restores saved state into a market that has not applied any events.
    ///
    /// # Errors
    /// The bytes are malformed. The market may then be partly restored, and must be discarded.
    pub fn restore(&mut self, from: &mut Reader<'_>) -> Result<(), Malformed> {
        self.books.restore(from)?;
        self.trades.restore(from)?;
        self.candles.restore(from)
    }
}
