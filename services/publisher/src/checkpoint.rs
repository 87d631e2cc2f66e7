//! The state of the feeds as bytes.

use crate::blocks::Blocks;
use crate::depth::{DepthFeed, LevelsMessage};
use crate::feed::{DisplayedOrder, Feed, ReferenceKind};
use crate::listing::{Listing, ReportedLimitations};
use persist::{Malformed, Persist, Reader, persist, persist_bytes, persist_enum};
use wire::{InstrumentId, OrderId};

/// The version of the publisher's state. It rises with every change of what is written here, in `channel`, `archive`, `market` and
/// `orders`.
pub(crate) const VERSION: u32 = 1;

persist!(DisplayedOrder { reference, shares });
persist_enum!(ReferenceKind { OrderId = 1, Assigned = 2 });
persist!(ReportedLimitations { price, quantity });
persist!(Listing { locate, stock, decimals, scale, symbol, reported });
persist_bytes!(LevelsMessage);

impl Feed {
    /// Writes the state. All messages must have been sent.
    pub fn save(&self, to: &mut Vec<u8>) {
        self.market.save(to);
        self.listings.save(to);
        self.displayed.save(to);
        self.to_display.save(to);
        (self.to_display_in, self.defined_count, self.time).save(to);
        (self.day_has_begun, self.cross, self.session).save(to);
        self.last.save(to);
    }

    /// Reads the state into a feed that has applied no event.
    ///
    /// # Errors
    /// The bytes are no such state. Then this feed must not be used.
    pub fn restore(&mut self, from: &mut Reader<'_>) -> Result<(), Malformed> {
        self.market.restore(from)?;
        from.extend::<(InstrumentId, Listing)>(&mut self.listings)?;
        from.extend::<(OrderId, DisplayedOrder)>(&mut self.displayed)?;
        from.extend::<(OrderId, ReferenceKind)>(&mut self.to_display)?;
        (self.to_display_in, self.defined_count, self.time) = from.read()?;
        (self.day_has_begun, self.cross, self.session) = from.read()?;
        self.last = from.read()?;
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

    /// Reads the state into a feed that has applied no event.
    ///
    /// # Errors
    /// The bytes are no such state, or of a feed with another number of levels. Then this feed must not be used.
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
