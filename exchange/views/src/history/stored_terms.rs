//! Stores an order's attributes in the space of its [`Terms`], as release 0.5.0 does in history records and checkpoints.
//!
//! Those records have a fixed size, must be read forever, and must stay readable for 0.5.0 until a rollback is no longer
//! possible. A stop-loss and a trailing distance take the fields of icebergs and minimum quantities, which such orders
//! cannot use. Every later flag has a bit of its own. Nothing outside this module knows that layout.

use crate::order_attributes::AttributedTerms;
use exchange_messages::attributes::{Attribute, OrderAttributes, ValueType};
use exchange_messages::stops::{StopLoss, Trail};
use exchange_messages::terms::{OrderType, Terms};
use exchange_messages::{Price, Qty, attributes};
use persist::{Malformed, Persist, Reader};

/// The values of the first reserved byte. The second is 1 if a stop-loss has triggered, and the third has the flags.
const STOP_LOSS: u8 = 1;
const TRAIL: u8 = 2;

/// The flags that 0.5.0 does not know, each with its bit.
fn later_flags() -> impl Iterator<Item = (&'static Attribute, u8)> {
    let is_later = |attribute: &&Attribute| attribute.value_type == ValueType::Flag && attribute.since.0 > 9;
    attributes::ALL.iter().copied().filter(is_later).zip((0..u8::BITS).map(|bit| 1 << bit))
}

impl AttributedTerms {
    /// The form in which records hold these terms.
    pub(crate) fn stored(self) -> Terms {
        let Self { terms, attributes } = self;
        let flags =
            later_flags().filter(|(flag, _)| attributes.get(flag) == Some(1)).map(|(_, bit)| bit).sum();
        if let Some(StopLoss { stop_price, limit, is_triggered }) = attributes.stop_loss() {
            let display = Qty(limit.0.cast_unsigned());
            Terms { reserved: [STOP_LOSS, is_triggered, flags], stop_price, display, ..terms }
        } else if let Some(Trail { ticks, basis_points, .. }) = attributes.trail() {
            Terms {
                reserved: [TRAIL, 0, flags],
                display: Qty(ticks.into()),
                min_qty: Qty(basis_points.into()),
                ..terms
            }
        } else {
            Terms { reserved: [0, 0, flags], ..terms }
        }
    }

    /// Reads what [`AttributedTerms::stored`] returns.
    pub fn of_stored(stored: Terms) -> Self {
        let ([kind, is_triggered, flags], mut terms) =
            (stored.reserved, Terms { reserved: [0; 3], ..stored });
        let mut named: OrderAttributes =
            later_flags().filter(|(_, bit)| flags & bit != 0).map(|(flag, _)| (flag, 1)).collect();
        let take = |field: Qty| field.0.cast_signed();
        if kind == STOP_LOSS {
            named.set(attributes::STOP_LOSS_PRICE, { stored.stop_price }.0);
            named.set(attributes::STOP_LOSS_LIMIT, take(stored.display));
            named.set(attributes::STOP_LOSS_TRIGGERED, is_triggered.into());
            terms.display = Qty(0);
            // A stop-loss that has triggered at the market has made it a stop order.
            if terms.order_type == OrderType::Limit {
                terms.stop_price = Price(0);
            }
        } else if kind == TRAIL {
            named.set(attributes::TRAILING_TICKS, take(stored.display));
            named.set(attributes::TRAILING_BASIS_POINTS, take(stored.min_qty));
            (terms.display, terms.min_qty) = (Qty(0), Qty(0));
        }
        Self { terms, attributes: OrderAttributes::default().changed_by(named) }
    }
}

/// [`AttributedTerms`] in their stored form, which takes half the memory.
#[derive(Clone, Copy, Debug)]
pub struct StoredTerms(Terms);

impl StoredTerms {
    pub fn get(self) -> AttributedTerms {
        AttributedTerms::of_stored(self.0)
    }
}

impl From<AttributedTerms> for StoredTerms {
    fn from(terms: AttributedTerms) -> Self {
        Self(terms.stored())
    }
}

impl Persist for StoredTerms {
    fn save(&self, to: &mut Vec<u8>) {
        self.0.save(to);
    }

    fn load(from: &mut Reader<'_>) -> Result<Self, Malformed> {
        from.read().map(Self)
    }
}

impl Persist for AttributedTerms {
    fn save(&self, to: &mut Vec<u8>) {
        self.stored().save(to);
    }

    fn load(from: &mut Reader<'_>) -> Result<Self, Malformed> {
        from.read().map(Self::of_stored)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use exchange_messages::InstrumentId;
    use exchange_messages::terms::Side;

    /// This fails if the table gains an attribute for which the records have no room.
    #[test]
    fn every_attribute_of_the_table_survives_storage() {
        let terms = Terms::limit(InstrumentId(1), Side::Sell, Price(120), Qty(10));
        for attribute in attributes::ALL {
            let attributes = OrderAttributes::default().changed_by([(*attribute, 1)].into_iter().collect());
            let order = AttributedTerms { terms, attributes };
            assert_eq!(AttributedTerms::of_stored(order.stored()), order, "{}", attribute.name);
        }
    }
}
