//! Validates the listing of a contract, so that the engine and the operators' tools reject the same input.

use super::{QuestionTerms, Text};
use crate::command::ListContract;
use crate::terms::{Checks, InstrumentTerms, MAX_PRICE, MAX_QTY};
use crate::{InstrumentId, Price, Qty, Symbol};
use wire::{Attachments, Nanos};

/// The maximum length of a contract's description, in bytes. A listing must fit into a signed instruction.
pub const MAX_DESCRIPTION_LEN: usize = 500;
/// For this long after a contract was removed, no instrument can take its symbol.
pub const SYMBOL_RESERVED_FOR: Nanos = Nanos::from_millis(30 * 24 * 60 * 60 * 1_000);

/// Why a contract cannot be listed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{field} {problem}")]
pub struct ListingError {
    /// The name of the invalid field.
    pub field: &'static str,
    /// What is required of it.
    pub problem: &'static str,
}

impl ListContract {
    /// Checks everything that does not depend on the exchange's state.
    ///
    /// # Errors
    /// The first invalid field.
    pub fn check(&self, description: &str, now: Nanos) -> Result<(), ListingError> {
        let Self { symbol, tick, lot, cap, expiry, .. } = *self;
        let (field, problem) = if Symbol::new(symbol.as_bytes()) != Ok(symbol) {
            ("symbol", "must consist of printable ASCII characters")
        } else if tick <= Price(0) {
            ("tick", "must be above 0")
        } else if cap <= tick || cap.0 % tick.0 != 0 {
            ("cap", "must be a multiple of the tick, and at least two ticks")
        } else if cap > MAX_PRICE {
            ("cap", "is too large: without the decimal point, it may be at most 1,099,511,627,776")
        } else if !(Qty(1)..=MAX_QTY).contains(&lot) {
            ("lot", "must be above 0, and no larger than the largest order")
        } else if expiry <= now {
            ("expiry", "must be in the future")
        } else {
            return Text::Description.check(description);
        };
        Err(ListingError { field, problem })
    }

    /// Checks the attachments that rules version 11 has added.
    ///
    /// # Errors
    /// The first invalid field.
    pub fn check_question(&self, attached: Attachments<'_>) -> Result<(), ListingError> {
        for text in [Text::EventTitle, Text::Rules, Text::Source, Text::Category] {
            text.check_attached(attached)?;
        }
        let QuestionTerms { event, start, wait, .. } = attached.value().unwrap_or_default();
        let has_title = !Text::EventTitle.of(attached).is_empty();
        let (field, problem) =
            if (has_title || event != Symbol::default()) && Symbol::new(event.as_bytes()) != Ok(event) {
                ("event", "must consist of printable ASCII characters")
            } else if start >= { self.expiry } {
                ("start", "must be before the expiry")
            } else if wait > QuestionTerms::MAX_WAIT {
                ("wait", "must be at most 30 days")
            } else {
                return Ok(());
            };
        Err(ListingError { field, problem })
    }

    /// The definition of the contract's instrument, if it gets this id.
    #[must_use]
    pub const fn terms(&self, id: InstrumentId) -> InstrumentTerms {
        let plain = InstrumentTerms::plain(id, self.symbol, self.price_decimals, self.tick, self.lot);
        InstrumentTerms { currency: self.currency, checks: Checks::Risk, ..plain }
            .with_quantity_decimals(self.quantity_decimals)
    }
}
