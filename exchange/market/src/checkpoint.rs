//! The market as bytes, and how far the files of candles are written.

use crate::candle_store::CandleFile;
use crate::{Candle, CandleStore, Candles, Market, RecentTrades, Resolution, Trade, TradeStatus};
use persist::{Malformed, Persist, Reader, persist, persist_bytes, persist_enum};
use std::collections::VecDeque;
use wire::InstrumentId;

persist_enum!(TradeStatus { Done = 1, Corrected = 2, Busted = 3 });
persist_enum!(Resolution { Second = 0, Minute = 1, FiveMinutes = 2, Hour = 3, Day = 4, Week = 5, Month = 6 });
persist_bytes!(Candle);
persist!(Trade { trade, instrument, at, price, qty, taker, standing });
persist!(CandleFile { written, first, waiting });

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

    /// Reads the state into a market that has applied no event.
    ///
    /// # Errors
    /// The bytes are no such state. Then this one must not be used.
    pub fn restore(&mut self, from: &mut Reader<'_>) -> Result<(), Malformed> {
        self.books.restore(from)?;
        self.trades.restore(from)?;
        self.candles.restore(from)
    }
}

impl CandleStore {
    /// Writes how far the files are written, and the candles that wait for them.
    pub fn save(&self, to: &mut Vec<u8>) {
        self.files.save(to);
    }

    /// Reads what [`CandleStore::save`] has written. Candles of files that this directory does not have, since another node has written
    /// them, are left out.
    ///
    /// # Errors
    /// The bytes are no such state. Then this store must not be used.
    pub fn restore(&mut self, from: &mut Reader<'_>) -> Result<(), Malformed> {
        from.extend::<((InstrumentId, Resolution), CandleFile)>(&mut self.files)?;
        self.leave_out_missing();
        Ok(())
    }
}
