//! Which ids still count after a trading day has ended: those of orders that were open then, and all of the ledger.

use std::sync::Arc;
use wire::Seq;

/// The orders that were open when the last trading day ended.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct OpenOrders(Vec<Seq>);

impl OpenOrders {
    pub(crate) fn new(mut orders: Vec<Seq>) -> Self {
        orders.sort_unstable();
        Self(orders)
    }

    pub(crate) fn contains(&self, order: Seq) -> bool {
        self.0.binary_search(&order).is_ok()
    }

    pub(crate) fn numbers(&self) -> &[Seq] {
        &self.0
    }
}

/// The age of the ids in a table or file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Age {
    /// They are of the present trading day, and all count.
    Present,
    /// They are of former days. Those of [`OpenOrders`] count.
    Former,
    /// The same, and there are no others among them any more.
    Reduced,
    /// They are of requests to the ledger, and count for good.
    Lasting,
}

impl Age {
    /// The age after the end of a trading day.
    pub(crate) fn after_day(self) -> Self {
        if self == Self::Lasting { self } else { Self::Former }
    }

    /// Whether an id of this age counts, which stands for this order.
    pub(crate) fn counts(self, order: Seq, open: &OpenOrders) -> bool {
        self != Self::Former || open.contains(order)
    }
}

/// Ids of one age.
pub(crate) struct Aged<T> {
    pub(crate) ids: Arc<T>,
    pub(crate) age: Age,
}

impl<T> Clone for Aged<T> {
    fn clone(&self) -> Self {
        Self { ids: Arc::clone(&self.ids), age: self.age }
    }
}
