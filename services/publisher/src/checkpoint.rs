//! Serialises the feeds' state for checkpoints.

use crate::blocks::Blocks;
use crate::calls::{CallCause, PublicCall};
use crate::depth::{DepthFeed, LevelsMessage};
use crate::feed::{DisplayedOrder, Feed, ReferenceKind};
use crate::itch::{ITCH_STOCK_LEN, Stock};
use crate::listing::{Listing, ReportedLimitations};
use exchange_messages::{InstrumentId, OrderId, Price, Symbol};
use node::configuration::FeedFormat;
use persist::{Malformed, Persist, Reader, persist, persist_bytes, persist_enum};

/// The version of the publisher's checkpoint format. Increment it whenever the serialised state changes here
/// or in `channel`, `archive`, `market` or `orders`.
const VERSION: u32 = 1;

/// The checkpoint version for a feed format. ITCH and wide feeds use different values, so that neither loads
/// the other's checkpoints.
pub(crate) fn version(format: FeedFormat) -> u32 {
    match format {
        FeedFormat::Itch => VERSION,
        FeedFormat::Wide => VERSION | 1 << 16,
    }
}

persist_enum!(ReferenceKind { OrderId = 1, Assigned = 2 });
persist!(ReportedLimitations { price, quantity });
persist_enum!(CallCause { Phase = 0, VolatilityInterruption = 1, PriceExtension = 2, MarketOrderExtension = 3 });
persist!(PublicCall { cross, cause, extensions, earliest_end, price, bid, offered });
persist_bytes!(LevelsMessage);

impl DisplayedOrder {
    fn save(&self, format: FeedFormat, to: &mut Vec<u8>) {
        self.reference.save(to);
        match format {
            FeedFormat::Itch => u32::try_from(self.shares).expect("it is what ITCH displays").save(to),
            FeedFormat::Wide => self.shares.save(to),
        }
    }

    fn load(from: &mut Reader<'_>, format: FeedFormat) -> Result<Self, Malformed> {
        let reference = from.read()?;
        let shares = match format {
            FeedFormat::Itch => from.read::<u32>()?.into(),
            FeedFormat::Wide => from.read()?,
        };
        Ok(Self { reference, shares })
    }
}

impl Listing {
    fn save(&self, to: &mut Vec<u8>) {
        let stock: [u8; ITCH_STOCK_LEN] = std::array::from_fn(|at| self.stock.0[at]);
        (self.locate, stock, self.decimals).save(to);
        (self.scale, self.symbol, self.reported).save(to);
    }

    fn load(from: &mut Reader<'_>, format: FeedFormat) -> Result<Self, Malformed> {
        let (locate, stock, decimals) = from.read::<(_, [u8; ITCH_STOCK_LEN], _)>()?;
        let (scale, symbol, reported) = from.read::<(_, Symbol, _)>()?;
        let stock = Stock::of(if format == FeedFormat::Wide { symbol.as_bytes() } else { &stock });
        Ok(Self { format, locate, stock, decimals, scale, symbol, reported })
    }
}

impl Feed {
    /// Writes the state. All messages must have been sent.
    pub fn save(&self, to: &mut Vec<u8>) {
        self.market.save(to);
        self.listings.len().save(to);
        for (instrument, listing) in &self.listings {
            instrument.save(to);
            listing.save(to);
        }
        self.displayed.len().save(to);
        for (order, displayed) in &self.displayed {
            order.save(to);
            displayed.save(self.format, to);
        }
        self.to_display.save(to);
        (self.to_display_in, self.defined_count, self.time).save(to);
        (self.day_has_begun, self.cross, self.session).save(to);
        self.last.save(to);
        // The two optional sections have no marker, and others follow them. A reader infers from the state so far
        // whether each is present, so `restore` must have the same conditions.
        if self.market.books().market_orders_name_no_price() {
            self.calls.running.save(to);
        }
        if self.lists_contracts() {
            self.final_prices.save(to);
        }
    }

    fn lists_contracts(&self) -> bool {
        self.listings.keys().any(|id| id.is_contract())
    }

    /// Loads a saved state into a feed that has not applied any event.
    ///
    /// # Errors
    /// The bytes are malformed. The feed is then partly overwritten and must be discarded.
    pub fn restore(&mut self, from: &mut Reader<'_>) -> Result<(), Malformed> {
        self.market.restore(from)?;
        for _ in 0..from.read::<usize>()? {
            self.listings.insert(from.read()?, Listing::load(from, self.format)?);
        }
        for _ in 0..from.read::<usize>()? {
            self.displayed.insert(from.read()?, DisplayedOrder::load(from, self.format)?);
        }
        from.extend::<(OrderId, ReferenceKind)>(&mut self.to_display)?;
        (self.to_display_in, self.defined_count, self.time) = from.read()?;
        (self.day_has_begun, self.cross, self.session) = from.read()?;
        self.last = from.read()?;
        if self.market.books().market_orders_name_no_price() {
            self.calls.running = from.read()?;
        }
        if self.lists_contracts() {
            from.extend::<(InstrumentId, Price)>(&mut self.final_prices)?;
        }
        self.locates = self.listings.values().map(|listing| listing.locate).collect();
        self.pending = Blocks::default();
        Ok(())
    }
}

impl DepthFeed {
    /// Writes the state. All messages must have been sent.
    pub fn save(&self, to: &mut Vec<u8>) {
        self.levels.save(to);
        self.published.save(to);
        (self.changed, self.last, self.at).save(to);
    }

    /// Loads a saved state into a feed that has not applied any event.
    ///
    /// # Errors
    /// The bytes are malformed, or were saved with a different number of levels. The feed must then be
    /// discarded.
    pub fn restore(&mut self, from: &mut Reader<'_>) -> Result<(), Malformed> {
        let wrong = from.malformed();
        if from.read::<usize>()? != self.levels {
            return Err(wrong);
        }
        from.extend::<(InstrumentId, Vec<LevelsMessage>)>(&mut self.published)?;
        (self.changed, self.last, self.at) = from.read()?;
        Ok(())
    }
}
