//! A planted fault for tests: an exchange that misreads some orders, so that its engine diverges from the
//! others. Only in builds with `--cfg lockstep_planted`, like all of `cluster::planted`.

use crate::exchange::Exchange;
pub use app::{Misreading, PlantedMisreading};
use cluster::planted::DOUBLE_QTY;
use exchange_messages::Qty;
use exchange_messages::command::NewOrder;

impl Exchange {
    /// The order as this exchange reads it: a misread one has twice the quantity.
    pub(crate) fn read_order(&self, order: &NewOrder) -> NewOrder {
        let misread = match self.misreading {
            Misreading::None => false,
            Misreading::ById => { order.cl_ord_id }.as_bytes().starts_with(DOUBLE_QTY),
            Misreading::All => true,
        };
        let mut order = *order;
        if misread {
            order.terms.qty = Qty({ order.terms.qty }.0 * 2);
        }
        order
    }

    /// Fault injection: selects which subsequent new orders are executed with twice their quantity.
    pub fn misread_orders(&mut self, misreading: Misreading) {
        self.misreading = misreading;
    }

    /// Fault injection: which new orders this exchange executes with twice their quantity.
    #[must_use]
    pub fn misreading(&self) -> Misreading {
        self.misreading
    }
}
